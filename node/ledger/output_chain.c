#include "node/ledger/output_chain.h"

#include "proto/base/sorted_array.h"
#include "proto/reason/reason.h"
#include "proto/record/ledger_records.h"

#include <stdlib.h>
#include <string.h>

enum {
    LINK_COUNT_MAX = 2 * OUTPUT_CHAIN_PAGE_COUNT, // bounds the memory, whatever peers send
    RANK_END = 2 * LINK_COUNT_MAX,                // above the length of any branch
};

struct output_chain_link {
    struct ledger_segment segment; // its data points into `copy`
    struct buffer copy;            // owned
    size_t rank;         // length of the longest branch from here, plus RANK_END if that leads to the result
    uint32_t last_index; // of that branch
};

static void clear_page(struct output_chain *chain)
{
    for (size_t i = 0; i < chain->count; i++)
        buffer_deinit(&chain->links[i].copy);
    chain->count = 0;
}

void output_chain_deinit(struct output_chain *chain)
{
    clear_page(chain);
    free(chain->links);
    *chain = (struct output_chain){0};
}

void output_chain_expect(struct output_chain *chain, const struct hash *end, uint64_t size_bytes)
{
    chain->end = *end;
    chain->end_bytes = size_bytes;
    chain->has_reached_end = !hash_is_zero(end) && hash_equal(end, &chain->last);
}

void output_chain_add(struct output_chain *chain, const struct ledger_segment *segment)
{
    size_t at = chain->count;
    if (segment->cut.until > chain->cut.until)
        chain->cut = segment->cut;
    if (segment->index < chain->next_index || segment->index == UINT32_MAX)
        return;
    while (at > 0 && chain->links[at - 1].segment.index > segment->index)
        at--;
    for (size_t i = at; i > 0 && chain->links[i - 1].segment.index == segment->index; i--)
        if (hash_equal(&chain->links[i - 1].segment.hash, &segment->hash))
            return;
    struct output_chain_link *link = SORTED_INSERT(chain->links, chain->count, chain->capacity, at);
    *link = (struct output_chain_link){.segment = *segment};
    buffer_add(&link->copy, segment->data.data, segment->data.size);
    link->segment.data = buffer_view(&link->copy);
    if (chain->count > LINK_COUNT_MAX)
        buffer_deinit(&chain->links[--chain->count].copy);
}

// Returns true if all segments from the index `from` up to `segment` are cut, and there is at least one.
static bool is_cut(const struct output_chain *chain, uint32_t from, const struct ledger_segment *segment)
{
    return chain->cut.from <= from && from < segment->index && segment->index <= chain->cut.until;
}

static void rank_links(struct output_chain *chain)
{
    const struct output_chain_link *end = chain->links + chain->count;
    for (size_t i = chain->count; i-- > 0;) {
        struct output_chain_link *link = &chain->links[i];
        link->rank = hash_equal(&link->segment.hash, &chain->end) ? RANK_END : 1;
        link->last_index = link->segment.index;
        for (const struct output_chain_link *next = link + 1; next < end; next++) {
            const bool follows = next->segment.index == link->segment.index + 1
                                     ? hash_equal(&next->segment.previous, &link->segment.hash)
                                     : is_cut(chain, link->segment.index + 1, &next->segment);
            if (follows && next->rank >= link->rank) {
                link->rank = next->rank + 1;
                link->last_index = next->last_index;
            }
        }
    }
}

static bool continues(const struct output_chain *chain, const struct ledger_segment *segment)
{
    return segment->index == chain->next_index ? hash_equal(&segment->previous, &chain->last)
                                               : is_cut(chain, chain->next_index, segment);
}

static bool is_better(const struct output_chain *chain, const struct output_chain_link *link,
                      const struct output_chain_link *than)
{
    bool fits = continues(chain, &link->segment);
    return fits != continues(chain, &than->segment) ? fits : link->rank > than->rank;
}

bool output_chain_find_gap(struct output_chain *chain, struct output_chain_gap *ret_gap)
{
    size_t length = 0, at = 0;
    uint32_t index = chain->next_index;
    if (chain->count)
        rank_links(chain);
    for (size_t i = 0; i < chain->count; i++)
        if (continues(chain, &chain->links[i].segment) && chain->links[i].rank > length) {
            length = chain->links[i].rank;
            index = chain->links[i].last_index + 1;
        }
    if (chain->has_reached_end || length >= OUTPUT_CHAIN_PAGE_COUNT)
        return false;
    struct output_chain_gap gap = {.index = index, .count = OUTPUT_CHAIN_PAGE_COUNT - (uint32_t)length};
    while (at < chain->count && chain->links[at].segment.index < gap.index)
        at++;
    gap.may_be_cut = at < chain->count;
    gap.is_certain = gap.may_be_cut || !hash_is_zero(&chain->end);
    if (at < chain->count)
        gap.count = MIN_OF(gap.count, MAX_OF(chain->links[at].segment.index - gap.index, 1U));
    *ret_gap = gap;
    return true;
}

// Moves on by `size` bytes, and delivers the reason for that.
static void skip_bytes(struct output_chain *chain, uint64_t size, const char *reason,
                       output_chain_visit *visit, void *context)
{
    chain->offset += size;
    visit(context, &(struct output_chain_piece){
                       .offset = chain->offset, .is_gap = true, .data = bytes_of_text(reason)});
}

// Notes that the chain is broken between the current position and `until`, and moves on to there.
static void report_gap(struct output_chain *chain, uint64_t until, output_chain_visit *visit, void *context)
{
    uint64_t size = until > chain->offset ? until - chain->offset : 0;
    const struct reason reason = size ? reason_make(REASON_OUTPUT_MISSING, size, chain->offset)
                                      : reason_make(REASON_OUTPUT_UNVERIFIED, chain->offset);
    chain->has_gap = true;
    chain->missing_bytes += size;
    skip_bytes(chain, size, reason.packed, visit, context);
}

static void deliver(struct output_chain *chain, const struct ledger_segment *segment,
                    output_chain_visit *visit, void *context)
{
    struct output_chain_piece piece = {
        .offset = segment->offset, .at_ms = segment->at_ms, .stream = segment->stream, .data = segment->data};
    bool is_loss =
        !segment->stream && bytes_equal(segment->data, bytes_of_text(REASON_CONST(OUTPUT_LOST_IN_RESTART)));
    if (is_loss || !continues(chain, segment))
        report_gap(chain, segment->offset, visit, context);
    if (segment->stream && segment->offset > chain->offset) {
        const uint64_t size = segment->offset - chain->offset;
        chain->omitted_bytes += size;
        skip_bytes(chain, size, reason_make(REASON_OUTPUT_OMITTED, size).packed, visit, context);
    }
    chain->next_index = segment->index + 1;
    chain->last = segment->hash;
    chain->has_reached_end |= hash_equal(&segment->hash, &chain->end);
    if (segment->stream && chain->offset > piece.offset) { // skip what another branch has delivered
        size_t known = (size_t)MIN_OF(chain->offset - piece.offset, (uint64_t)piece.data.size);
        piece.offset += known;
        piece.data = known < piece.data.size ? bytes_of(piece.data.data + known, piece.data.size - known)
                                             : (struct bytes){0};
    }
    if (segment->stream)
        chain->offset = MAX_OF(chain->offset, piece.offset + piece.data.size);
    if (piece.data.size)
        visit(context, &piece);
}

void output_chain_read(struct output_chain *chain, output_chain_visit *visit, void *context)
{
    if (!chain->count)
        return;
    rank_links(chain);
    for (size_t i = 0; i < MIN_OF(chain->count, (size_t)OUTPUT_CHAIN_PAGE_COUNT);) {
        const struct output_chain_link *best = &chain->links[i];
        for (i++; i < chain->count && chain->links[i].segment.index == best->segment.index; i++)
            if (is_better(chain, &chain->links[i], best))
                best = &chain->links[i];
        if (chain->has_reached_end && !continues(chain, &best->segment))
            chain->next_index = best->segment.index + 1; // the rest of an abandoned branch
        else
            deliver(chain, &best->segment, visit, context);
    }
    clear_page(chain);
}

void output_chain_finish(struct output_chain *chain, output_chain_visit *visit, void *context)
{
    if (hash_is_zero(&chain->end) ? chain->offset < chain->end_bytes : !chain->has_reached_end)
        report_gap(chain, chain->end_bytes, visit, context);
}
