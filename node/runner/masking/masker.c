#include "node/runner/masking/masker.h"

#include "node/runner/masking/secret_forms.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

_Static_assert(sizeof MASKER_MARK - 1 <= MASKER_SIZE_MIN, "masker_apply relies on text never growing");

// A node of the trie, which stands for a prefix of a pattern. Links are indexes, and 0 is the root.
struct prefix {
    uint32_t child, sibling; // 0 for none
    uint32_t fallback;       // longest proper suffix that is a prefix too (the paper's failure function)
    uint32_t match_size;     // size of the longest suffix that is a whole pattern, or 0
    uint32_t open_size;      // size of the longest suffix that further bytes can extend to a pattern
    uint8_t last_byte;
};

struct masker {
    struct buffer values;    // owned; count u32, then {size u32, bytes} for each
    struct prefix *prefixes; // owned
    uint32_t count;
    size_t capacity;
    uint32_t first[UINT8_MAX + 1]; // children of the root, where most bytes of a stream are looked up
};

struct range {
    size_t begin, end;
};

struct ranges {          // sorted, with a gap between any two
    struct range *items; // owned
    size_t count, capacity;
};

static void erase_buffer(struct buffer *buffer)
{
    if (buffer->data)
        sodium_memzero(buffer->data, buffer->capacity);
    buffer_deinit(buffer);
}

// --- the automaton ---

static uint32_t find_child(const struct masker *masker, uint32_t parent, uint8_t byte)
{
    if (!parent)
        return masker->first[byte];
    uint32_t at = masker->prefixes[parent].child;
    while (at && masker->prefixes[at].last_byte != byte)
        at = masker->prefixes[at].sibling;
    return at;
}

static uint32_t advance(const struct masker *masker, uint32_t at, uint8_t byte)
{
    for (; at; at = masker->prefixes[at].fallback) {
        const uint32_t child = find_child(masker, at, byte);
        if (child)
            return child;
    }
    return masker->first[byte];
}

// Makes room for `count` more prefixes. realloc() would leave a copy that nothing erases.
static void reserve_prefixes(struct masker *masker, size_t count)
{
    if (masker->count + count <= masker->capacity)
        return;
    struct prefix *old = masker->prefixes;
    masker->capacity = 2 * (masker->count + count);
    masker->prefixes = base_alloc(masker->capacity, sizeof *old);
    memcpy(masker->prefixes, old, masker->count * sizeof *old);
    sodium_memzero(old, masker->count * sizeof *old);
    free(old);
}

static void add_pattern(void *context, struct bytes text)
{
    struct masker *masker = context;
    reserve_prefixes(masker, text.size);
    uint32_t at = 0;
    for (size_t i = 0; i < text.size; i++) {
        struct prefix *parent = &masker->prefixes[at];
        uint32_t child = find_child(masker, at, text.data[i]);
        if (!child) {
            child = masker->count++;
            masker->prefixes[child] = (struct prefix){.sibling = parent->child, .last_byte = text.data[i]};
            parent->child = child;
        }
        if (!at)
            masker->first[text.data[i]] = child;
        parent->open_size = (uint32_t)i;
        at = child;
    }
    masker->prefixes[at].match_size = (uint32_t)text.size;
}

// Computes the fallbacks breadth first, so that all shorter prefixes are complete when one is visited.
static void link_prefixes(struct masker *masker)
{
    struct prefix *prefixes = masker->prefixes;
    AUTO_FREE uint32_t *queue = base_alloc(masker->count, sizeof *queue);
    for (size_t next = 0, count = 1; next < count; next++) {
        const uint32_t parent = queue[next];
        for (uint32_t at = prefixes[parent].child; at; at = prefixes[at].sibling) {
            struct prefix *prefix = &prefixes[at];
            prefix->fallback = parent ? advance(masker, prefixes[parent].fallback, prefix->last_byte) : 0;
            prefix->match_size = MAX_OF(prefix->match_size, prefixes[prefix->fallback].match_size);
            prefix->open_size = MAX_OF(prefix->open_size, prefixes[prefix->fallback].open_size);
            queue[count++] = at;
        }
    }
}

struct masker *masker_new(const struct bytes *values, size_t count)
{
    struct masker *masker = base_alloc(1, sizeof *masker);
    size_t size = 0;
    for (size_t i = 0; i < count; i++)
        size += values[i].size;
    // Allocated at its full size, because growing would leave copies that nothing erases.
    GROW(masker->values.data, size + 4 * (count + 1), masker->values.capacity);
    masker->prefixes = base_alloc(1, sizeof *masker->prefixes);
    masker->count = 1;
    buffer_add_u32(&masker->values, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        buffer_add_u32(&masker->values, (uint32_t)values[i].size);
        buffer_add(&masker->values, values[i].data, values[i].size);
        secret_forms_list(values[i], MASKER_SIZE_MIN, add_pattern, masker);
    }
    link_prefixes(masker);
    return masker;
}

void masker_free(struct masker *masker)
{
    if (!masker)
        return;
    erase_buffer(&masker->values);
    sodium_memzero(masker->prefixes, masker->count * sizeof *masker->prefixes);
    free(masker->prefixes);
    free(masker);
}

void masker_encode(const struct masker *masker, struct buffer *out)
{
    buffer_add(out, masker->values.data, masker->values.size);
}

struct masker *masker_decode(struct reader *reader)
{
    AUTO_FREE struct bytes *values = NULL;
    size_t count = 0, capacity = 0;
    for (uint32_t left = reader_u32(reader); left && !reader->failed; left--)
        *APPEND(values, count, capacity) = reader_bytes(reader, reader_u32(reader));
    return masker_new(values, count);
}

// --- streams ---

// Adds a range that ends no earlier than any but the first, and merges it with those that it touches.
static void hide(struct ranges *hidden, size_t begin, size_t end)
{
    for (; hidden->count && hidden->items[hidden->count - 1].end >= begin; hidden->count--) {
        begin = MIN_OF(begin, hidden->items[hidden->count - 1].begin);
        end = MAX_OF(end, hidden->items[hidden->count - 1].end);
    }
    *APPEND(hidden->items, hidden->count, hidden->capacity) = (struct range){begin, end};
}

// Adds all matches in `text` to `hidden`. Returns the size of the longest ending that may begin another.
static size_t find_matches(const struct masker *masker, struct bytes text, struct ranges *hidden)
{
    uint32_t at = 0;
    for (size_t i = 0; i < text.size; i++) {
        at = advance(masker, at, text.data[i]);
        if (at && masker->prefixes[at].match_size)
            hide(hidden, i + 1 - masker->prefixes[at].match_size, i + 1);
    }
    return masker->prefixes[at].open_size;
}

// Moves the first `size` held bytes to `out`, with a mark for each hidden range.
static void release(struct masker_stream *stream, const struct ranges *hidden, size_t size,
                    struct buffer *out)
{
    size_t at = 0;
    if (!size)
        return;
    for (size_t i = 0; i < hidden->count && hidden->items[i].begin < size; i++) {
        const struct range *range = &hidden->items[i];
        buffer_add(out, stream->held.data + at, range->begin - at);
        if (range->begin || !stream->is_in_mark)
            buffer_add_text(out, MASKER_MARK);
        at = range->end;
    }
    if (at < size)
        buffer_add(out, stream->held.data + at, size - at);
    stream->is_in_mark = at >= size;
    stream->hidden_size = at > size ? (uint32_t)(at - size) : 0;
    buffer_drop_front(&stream->held, size);
}

// The held bytes are scanned again with each piece. That costs at most one pattern's size, and leaves no
// state of the automaton to be carried through a hot upgrade.
void masker_feed(const struct masker *masker, struct masker_stream *stream, struct bytes input, bool is_last,
                 struct buffer *out)
{
    struct ranges hidden = {0};
    buffer_add(&stream->held, input.data, input.size);
    if (stream->hidden_size)
        hide(&hidden, 0, stream->hidden_size);
    const size_t size = stream->held.size;
    const size_t open_size = find_matches(masker, buffer_view(&stream->held), &hidden);
    if (is_last && open_size >= MASKER_CUT_SIZE_MIN)
        hide(&hidden, size - open_size, size);
    release(stream, &hidden, is_last ? size : size - open_size, out);
    free(hidden.items);
    if (is_last)
        masker_deinit_stream(stream);
}

void masker_deinit_stream(struct masker_stream *stream)
{
    erase_buffer(&stream->held);
    *stream = (struct masker_stream){0};
}

size_t masker_apply(const struct masker *masker, void *text, size_t size)
{
    CLEANUP(buffer_deinit) struct buffer masked = {0};
    struct masker_stream stream = {0};
    masker_feed(masker, &stream, bytes_of(text, size), true, &masked);
    assert(masked.size <= size);
    if (masked.size)
        memcpy(text, masked.data, masked.size);
    return masked.size;
}
