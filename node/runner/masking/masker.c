#include "node/runner/masking/masker.h"

#include "node/runner/masking/secret_forms.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

static_assert(sizeof MASKER_MARK - 1 <= MASKER_SIZE_MIN, "masker_apply relies on text never growing");

struct pattern {   // followed by its bytes, and padding to a multiple of this struct
    uint32_t next; // in the list of a prefix, or 0
    uint32_t size;
};

// A node of the trie, which stands for a prefix of a pattern. Links are indexes, and 0 is the root. A prefix
// gets its children, fallback and the sizes of its suffixes when a text first reaches it.
struct prefix {
    uint32_t patterns;       // list of those that begin with the prefix; 0 once it has been reached
    uint32_t child, sibling; // 0 for none
    uint32_t fallback;       // longest proper suffix that is a prefix too (the paper's failure function)
    uint32_t match_size;     // size of the longest suffix that is a whole pattern, or 0
    uint32_t open_size;      // size of the longest suffix that further bytes can extend to a pattern
    uint32_t size;
    uint8_t last_byte;
};

struct masker {
    struct buffer values;     // owned; count u32, then {size u32, bytes} for each
    struct pattern *patterns; // owned; index 0 is unused
    struct prefix *prefixes;  // owned; NULL until there is a text to mask
    size_t pattern_end, pattern_capacity, count, capacity;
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

static void erase(void *memory, size_t size)
{
    if (memory)
        sodium_memzero(memory, size);
    free(memory);
}

// Returns `items` with room for `added` more. realloc() would leave a copy that nothing erases.
static void *reserve(void *items, size_t item_size, size_t count, size_t added, size_t *capacity)
{
    if (count + added <= *capacity)
        return items;
    *capacity = 2 * (count + added);
    void *moved = memcpy(base_alloc(*capacity, item_size), items, count * item_size);
    erase(items, count * item_size);
    return moved;
}

// Lists a pattern under the child of `parent` for its next byte. `children` indexes these by that byte.
static void pass_down(struct masker *masker, uint32_t pattern, uint32_t parent, uint32_t *children)
{
    const uint32_t size = masker->prefixes[parent].size;
    const uint8_t byte = ((const uint8_t *)&masker->patterns[pattern + 1])[size];
    if (!children[byte]) {
        masker->prefixes =
            reserve(masker->prefixes, sizeof(struct prefix), masker->count, 1, &masker->capacity);
        masker->prefixes[masker->count] =
            (struct prefix){.sibling = masker->prefixes[parent].child, .size = size + 1, .last_byte = byte};
        masker->prefixes[parent].child = children[byte] = (uint32_t)masker->count++;
    }
    masker->patterns[pattern].next = masker->prefixes[children[byte]].patterns;
    masker->prefixes[children[byte]].patterns = pattern;
}

// Completes a prefix that is reached for the first time. `fallback` is complete.
static void complete(struct masker *masker, uint32_t at, uint32_t fallback)
{
    uint32_t children[UINT8_MAX + 1] = {0}, match_size = masker->prefixes[fallback].match_size;
    const uint32_t size = masker->prefixes[at].size;
    for (uint32_t pattern = masker->prefixes[at].patterns, next; pattern; pattern = next) {
        next = masker->patterns[pattern].next;
        if (masker->patterns[pattern].size == size)
            match_size = size;
        else
            pass_down(masker, pattern, at, children);
    }
    struct prefix *prefix = &masker->prefixes[at];
    prefix->patterns = 0;
    prefix->fallback = fallback;
    prefix->match_size = match_size;
    prefix->open_size = prefix->child ? size : masker->prefixes[fallback].open_size;
}

// Returns the longest prefix that ends the text after `byte`. Completes it and its fallbacks, shortest first.
static uint32_t advance(struct masker *masker, uint32_t at, uint8_t byte)
{
    uint32_t reached = 0, stack = 0; // of incomplete prefixes, linked through `fallback`
    for (bool is_root = false; !reached && !is_root; at = masker->prefixes[at].fallback) {
        const uint32_t child = find_child(masker, at, byte);
        is_root = !at;
        if (masker->prefixes[child].patterns) {
            masker->prefixes[child].fallback = stack;
            stack = child;
        } else {
            reached = child;
        }
    }
    while (stack) {
        const uint32_t longer = masker->prefixes[stack].fallback;
        complete(masker, stack, reached);
        reached = stack;
        stack = longer;
    }
    return reached;
}

static void add_pattern(void *context, struct bytes text)
{
    struct masker *masker = context;
    const size_t unit = sizeof(struct pattern), at = masker->pattern_end,
                 added = 1 + (text.size + unit - 1) / unit;
    masker->patterns = reserve(masker->patterns, unit, at, added, &masker->pattern_capacity);
    masker->patterns[at].size = (uint32_t)text.size;
    memcpy(&masker->patterns[at + 1], text.data, text.size);
    masker->pattern_end += added;
    pass_down(masker, (uint32_t)at, 0, masker->first);
}

static void start_automaton(struct masker *masker)
{
    struct reader values = reader_of(buffer_view(&masker->values));
    masker->patterns = base_alloc(1, sizeof *masker->patterns);
    masker->prefixes = base_alloc(1, sizeof *masker->prefixes);
    masker->pattern_end = masker->count = 1;
    for (uint32_t left = reader_u32(&values); left; left--)
        secret_forms_list(reader_bytes(&values, reader_u32(&values)), MASKER_SIZE_MIN, add_pattern, masker);
}

static void erase_automaton(struct masker *masker)
{
    erase(masker->patterns, masker->pattern_end * sizeof *masker->patterns);
    erase(masker->prefixes, masker->count * sizeof *masker->prefixes);
    *masker = (struct masker){.values = masker->values};
}

void masker_trim(struct masker *masker)
{
    if (masker && masker->count * sizeof *masker->prefixes > MASKER_KEPT_SIZE_MAX)
        erase_automaton(masker);
}

struct masker *masker_new(const struct bytes *values, size_t count)
{
    struct masker *masker = base_alloc(1, sizeof *masker);
    size_t size = 0;
    for (size_t i = 0; i < count; i++)
        size += values[i].size;
    // Allocated at its full size, because growing would leave copies that nothing erases.
    GROW(masker->values.data, size + 4 * (count + 1), masker->values.capacity);
    buffer_add_u32(&masker->values, (uint32_t)count);
    for (size_t i = 0; i < count; i++)
        buffer_add_blob(&masker->values, values[i]);
    return masker;
}

void masker_free(struct masker *masker)
{
    if (!masker)
        return;
    erase_buffer(&masker->values);
    erase_automaton(masker);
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
static size_t find_matches(struct masker *masker, struct bytes text, struct ranges *hidden)
{
    uint32_t at = 0;
    if (!text.size)
        return 0;
    if (!masker->prefixes)
        start_automaton(masker);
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
void masker_feed(struct masker *masker, struct masker_stream *stream, struct bytes input, bool is_last,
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

size_t masker_apply(struct masker *masker, void *text, size_t size)
{
    CLEANUP(buffer_deinit) struct buffer masked = {0};
    struct masker_stream stream = {0};
    if (!masker)
        return size;
    masker_feed(masker, &stream, bytes_of(text, size), true, &masked);
    assert(masked.size <= size);
    if (masked.size)
        memcpy(text, masked.data, masked.size);
    return masked.size;
}
