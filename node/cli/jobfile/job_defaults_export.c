#include "node/cli/jobfile/job_defaults_export.h"

#include <stdlib.h>
#include <string.h>

#include "node/cli/output/arena_text.h"
#include "proto/base/name_validation.h"

// None of these decides what runs. A default such as `env` would give the author of a crontab a say in the
// jobs that root adds to the file later.
#define DEFAULT_KEYS "user,node,zone,catch_up,time_limit,background,privileges,busy,on_lost"

enum {
    NAME_INDENT = 2,
    KEY_INDENT = 4,
    KEY_TEXT_SIZE = 32,
};

// A block of YAML text: either a job key with all lines of its value, or a single other line.
struct block {
    struct bytes text;
    char key[KEY_TEXT_SIZE]; // empty if the block is not a job key
    bool is_default;
};

struct blocks {
    struct block *items; // owned
    size_t count, capacity;
    size_t job_count;
};

// Returns the indentation of a line, or 0 for a blank line or a comment.
static size_t indent_of(struct bytes line)
{
    size_t count = 0;
    while (count < line.size && line.data[count] == ' ')
        count++;
    return count < line.size && line.data[count] != '#' && line.data[count] != '\n' ? count : 0;
}

static void add_line(struct blocks *blocks, struct bytes line)
{
    size_t indent = indent_of(line);
    if (indent > KEY_INDENT && blocks->count) {
        blocks->items[blocks->count - 1].text.size += line.size;
        return;
    }
    struct block block = {.text = line};
    const uint8_t *key = line.data + indent, *colon = memchr(key, ':', line.size - indent);
    if (indent == KEY_INDENT && colon && colon - key < KEY_TEXT_SIZE)
        memcpy(block.key, key, (size_t)(colon - key));
    blocks->job_count += indent == NAME_INDENT;
    *APPEND(blocks->items, blocks->count, blocks->capacity) = block;
}

// Returns the majority value of `key`, or an arbitrary one if there is no majority. Source: Boyer and Moore's
// majority vote.
static struct bytes find_majority(const struct blocks *blocks, const char *key)
{
    struct bytes candidate = {0};
    size_t lead = 0;
    for (size_t i = 0; i < blocks->count; i++) {
        if (strcmp(blocks->items[i].key, key) != 0)
            continue;
        if (!lead)
            candidate = blocks->items[i].text;
        lead = bytes_equal(candidate, blocks->items[i].text) ? lead + 1 : lead - 1;
    }
    return candidate;
}

static bool is_common(const struct blocks *blocks, const char *key, struct bytes text)
{
    size_t having = 0, same = 0;
    for (size_t i = 0; i < blocks->count; i++) {
        having += strcmp(blocks->items[i].key, key) == 0;
        same += bytes_equal(blocks->items[i].text, text);
    }
    return having == blocks->job_count && same >= 2 && 2 * same > having;
}

static void extract_default(struct blocks *blocks, const char *key, struct buffer *defaults)
{
    struct bytes text = find_majority(blocks, key);
    if (!name_is_listed(key, DEFAULT_KEYS) || !is_common(blocks, key, text))
        return;
    for (size_t i = 0; i < blocks->count; i++)
        blocks->items[i].is_default |= bytes_equal(blocks->items[i].text, text);
    while (text.size) {
        struct bytes line = arena_text_next_raw_line(&text);
        buffer_add(defaults, line.data + NAME_INDENT, line.size - NAME_INDENT);
    }
}

// Moves the values that most jobs share to `defaults`. Only the first job's keys are tried, because a key can
// become a default only if every job has it.
static void extract_defaults(struct blocks *blocks, struct buffer *defaults)
{
    size_t i = 0;
    while (i < blocks->count && !blocks->items[i].key[0])
        i++;
    for (; i < blocks->count && blocks->items[i].key[0]; i++)
        extract_default(blocks, blocks->items[i].key, defaults);
}

void job_defaults_print_file(struct bytes jobs, struct buffer *out)
{
    struct blocks blocks = {0};
    CLEANUP(buffer_deinit) struct buffer defaults = {0};
    while (jobs.size)
        add_line(&blocks, arena_text_next_raw_line(&jobs));
    extract_defaults(&blocks, &defaults);
    buffer_add_text(out, defaults.size ? "katydid: 1\ndefaults:\n" : "katydid: 1\n");
    buffer_add(out, defaults.data, defaults.size);
    buffer_add_text(out, blocks.job_count ? "jobs:\n" : "jobs: {}\n");
    for (size_t i = 0; i < blocks.count; i++)
        if (!blocks.items[i].is_default)
            buffer_add(out, blocks.items[i].text.data, blocks.items[i].text.size);
    free(blocks.items);
}
