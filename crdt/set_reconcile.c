#include "crdt/set_reconcile.h"

#include "crdt/reconcile_wire.h"
#include "crdt/set_fingerprint.h"
#include "proto/base/sorted_array.h"

#include <string.h>

enum {
    // Maximum reply size for one incoming range, including a preceding skip range.
    PIECE_SIZE_MAX = (RECONCILE_FANOUT + 1) * RECONCILE_WIRE_RANGE_SIZE_MAX + RECONCILE_WIRE_LIST_SIZE_MAX,
};

// A range of the sorted set: the items with an index in [first, last), and the lower and upper bound of the
// range.
struct slice {
    struct reconcile_wire_bound lower, upper;
    size_t first, last;
};

struct answer {
    const struct reconcile_view *view;
    uint64_t salt;
    struct reconcile_wire_writer writer;
    struct record_queue *missing;
    bool is_empty; // only the header has been written so far
};

int reconcile_item_compare(const void *left, const void *right)
{
    const struct reconcile_item *a = left, *b = right;
    if (a->stamp != b->stamp)
        return a->stamp < b->stamp ? -1 : 1;
    return memcmp(&a->id, &b->id, sizeof a->id);
}

// --- writing ranges ----------------------------------------------------------

// Hashes `of` with the salt of this exchange and writes the first `size` bytes to `out`.
static void salted_hash(const struct answer *answer, const char *tag, const struct hash *of, uint8_t *out,
                        size_t size)
{
    struct hasher hasher;
    hasher_start(&hasher, tag);
    hasher_add_u64(&hasher, answer->salt);
    hasher_add(&hasher, of->b, sizeof of->b);
    struct hash hash = hasher_finish(&hasher);
    memcpy(out, hash.b, size);
}

static void range_fingerprint(const struct answer *answer, const struct slice *slice,
                              uint8_t out[RECONCILE_WIRE_FINGERPRINT_SIZE])
{
    struct fingerprint sum = {0};
    for (size_t i = slice->first; i < slice->last; i++)
        fingerprint_add(&sum, &answer->view->items[i].id);
    struct hash digest = fingerprint_hash(&sum);
    salted_hash(answer, "katydid-range-1", &digest, out, RECONCILE_WIRE_FINGERPRINT_SIZE);
}

static void short_id(const struct answer *answer, const struct hash *id,
                     uint8_t out[RECONCILE_WIRE_SHORT_SIZE])
{
    salted_hash(answer, "katydid-short-1", id, out, RECONCILE_WIRE_SHORT_SIZE);
}

static void write_range(struct answer *answer, const struct slice *slice, enum reconcile_wire_mode mode,
                        struct bytes payload, size_t count)
{
    struct reconcile_wire_range range = {mode, slice->upper, payload, count};
    reconcile_wire_write(&answer->writer, &slice->lower, &range);
    answer->is_empty = false;
}

static void write_fingerprint(struct answer *answer, const struct slice *slice)
{
    uint8_t fingerprint[RECONCILE_WIRE_FINGERPRINT_SIZE];
    range_fingerprint(answer, slice, fingerprint);
    write_range(answer, slice, RECONCILE_WIRE_FINGERPRINT, bytes_of(fingerprint, sizeof fingerprint), 0);
}

static void write_list(struct answer *answer, const struct slice *slice)
{
    uint8_t names[RECONCILE_LIST_COUNT * RECONCILE_WIRE_SHORT_SIZE];
    size_t count = slice->last - slice->first;
    assert(count < RECONCILE_LIST_COUNT);
    for (size_t i = 0; i < count; i++)
        short_id(answer, &answer->view->items[slice->first + i].id, names + i * RECONCILE_WIRE_SHORT_SIZE);
    write_range(answer, slice, RECONCILE_WIRE_LIST, bytes_of(names, count * RECONCILE_WIRE_SHORT_SIZE),
                count);
}

// Splits off the first of `parts` equal parts of the slice and writes its fingerprint. Some items must remain
// in the slice afterwards.
static void write_part(struct answer *answer, struct slice *slice, size_t parts)
{
    const struct reconcile_item *items = answer->view->items;
    struct slice head = *slice;
    size_t end = slice->first + (slice->last - slice->first) / parts;
    assert(end > slice->first && end < slice->last);
    head.last = slice->first = end;
    head.upper = slice->lower = reconcile_wire_between(&items[end - 1], &items[end]);
    write_fingerprint(answer, &head);
}

static void write_split(struct answer *answer, struct slice slice)
{
    for (size_t parts = RECONCILE_FANOUT; parts > 1; parts--)
        write_part(answer, &slice, parts);
    write_fingerprint(answer, &slice);
}

// --- the first message -------------------------------------------------------

// Builds the opening message. It splits the set into RECONCILE_FANOUT ranges, then halves the last range
// repeatedly and lists the newest items, because most differences are among recent records.
void reconcile_start(const struct reconcile_view *view, uint64_t salt, struct buffer *out)
{
    struct answer answer = {.view = view, .salt = salt};
    struct slice slice = {.upper = {.is_end = true}, .last = view->count};
    reconcile_wire_start(&answer.writer, out, salt);
    for (size_t parts = RECONCILE_FANOUT; parts > 1 && view->count >= RECONCILE_LIST_COUNT; parts--)
        write_part(&answer, &slice, parts);
    while (slice.last - slice.first >= RECONCILE_LIST_COUNT)
        write_part(&answer, &slice, 2);
    write_list(&answer, &slice);
}

// --- replies -----------------------------------------------------------------

static void answer_fingerprint(struct answer *answer, const struct slice *slice, struct bytes theirs)
{
    uint8_t ours[RECONCILE_WIRE_FINGERPRINT_SIZE];
    range_fingerprint(answer, slice, ours);
    if (bytes_equal(theirs, bytes_of(ours, sizeof ours)))
        return;
    if (slice->last - slice->first < RECONCILE_LIST_COUNT)
        write_list(answer, slice);
    else
        write_split(answer, *slice);
}

// Returns the index of `name` in `names`, or `count` if it is absent.
static size_t name_find(struct bytes names, size_t count, const uint8_t name[RECONCILE_WIRE_SHORT_SIZE])
{
    size_t i = 0;
    while (i < count &&
           memcmp(names.data + i * RECONCILE_WIRE_SHORT_SIZE, name, RECONCILE_WIRE_SHORT_SIZE) != 0)
        i++;
    return i;
}

static void answer_list(struct answer *answer, const struct slice *slice, struct bytes names, size_t count)
{
    bool is_here[RECONCILE_LIST_COUNT] = {false};
    uint8_t name[RECONCILE_WIRE_SHORT_SIZE], wants[RECONCILE_LIST_COUNT * RECONCILE_WIRE_SHORT_SIZE];
    for (size_t i = slice->first; i < slice->last; i++) {
        short_id(answer, &answer->view->items[i].id, name);
        size_t index = name_find(names, count, name);
        if (index < count)
            is_here[index] = true;
        else
            record_queue_add(answer->missing, &(struct record_id){answer->view->items[i].id});
    }
    size_t wanted = 0;
    for (size_t i = 0; i < count; i++) {
        if (is_here[i])
            continue;
        memcpy(wants + wanted * sizeof name, names.data + i * sizeof name, sizeof name);
        wanted++;
    }
    if (wanted)
        write_range(answer, slice, RECONCILE_WIRE_WANT, bytes_of(wants, wanted * sizeof name), wanted);
}

static void answer_want(struct answer *answer, const struct slice *slice, struct bytes names, size_t count)
{
    uint8_t name[RECONCILE_WIRE_SHORT_SIZE];
    for (size_t i = slice->first; i < slice->last; i++) {
        short_id(answer, &answer->view->items[i].id, name);
        if (name_find(names, count, name) < count)
            record_queue_add(answer->missing, &(struct record_id){answer->view->items[i].id});
    }
}

static void answer_range(struct answer *answer, const struct slice *slice,
                         const struct reconcile_wire_range *range)
{
    switch (range->mode) {
    case RECONCILE_WIRE_SKIP:
        break;
    case RECONCILE_WIRE_FINGERPRINT:
        answer_fingerprint(answer, slice, range->payload);
        break;
    case RECONCILE_WIRE_LIST:
        answer_list(answer, slice, range->payload, range->count);
        break;
    case RECONCILE_WIRE_WANT:
        answer_want(answer, slice, range->payload, range->count);
        break;
    }
}

// Returns the index of the first item at or after `from` that is not below `bound`.
static size_t item_index(const struct reconcile_view *view, size_t from,
                         const struct reconcile_wire_bound *bound)
{
    size_t at;
    if (bound->is_end || from == view->count)
        return view->count;
    (void)sorted_find(SORTED(view->items + from, view->count - from, reconcile_item_compare), &bound->item,
                      &at);
    return from + at;
}

static bool is_well_formed(struct bytes message)
{
    struct reconcile_wire_reader reader;
    struct reconcile_wire_range range;
    uint64_t salt;
    if (!reconcile_wire_open(&reader, message, &salt))
        return false;
    while (reconcile_wire_has_more(&reader))
        if (!reconcile_wire_read(&reader, &range))
            return false;
    return true;
}

// Replies to each range of items in the peer's message until the reply is nearly full. All remaining items
// are then summarized by one fingerprint, so that they are compared in the next round.
static void answer_all(struct answer *answer, struct reconcile_wire_reader *reader, size_t size_max)
{
    struct slice slice = {0};
    struct reconcile_wire_range range;
    while (reconcile_wire_has_more(reader)) {
        bool is_read = reconcile_wire_read(reader, &range);
        assert(is_read); // already validated by is_well_formed()
        slice.lower = slice.upper;
        slice.first = slice.last;
        if (answer->writer.out->size + PIECE_SIZE_MAX > size_max) {
            slice.upper = (struct reconcile_wire_bound){.is_end = true};
            slice.last = answer->view->count;
            write_fingerprint(answer, &slice);
            return;
        }
        slice.upper = range.upper;
        slice.last = item_index(answer->view, slice.first, &range.upper);
        answer_range(answer, &slice, &range);
    }
}

int reconcile_answer(const struct reconcile_view *view, struct bytes message, struct buffer *out,
                     struct record_queue *missing)
{
    struct reconcile_wire_reader reader;
    struct answer answer = {.view = view, .missing = missing, .is_empty = true};
    size_t start = out->size;
    if (!is_well_formed(message) || !reconcile_wire_open(&reader, message, &answer.salt))
        return RECONCILE_MALFORMED;
    reconcile_wire_start(&answer.writer, out, answer.salt);
    answer_all(&answer, &reader, start + LIMIT_STREAM_FRAME_SIZE_MAX - RECONCILE_WIRE_RANGE_SIZE_MAX);
    if (!answer.is_empty)
        return 0;
    out->size = start;
    return RECONCILE_DONE;
}
