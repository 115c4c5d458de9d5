#include "tests/sim/world/job_samples.h"

#include "node/cli/jobfile/job_keys.h"
#include "tests/sim/world/scenario.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *const VALUES[] = {"n2",
                                     "2",
                                     "9s",
                                     "3s",
                                     "1m",
                                     "yes",
                                     "true",
                                     "all",
                                     "INT",
                                     "mixed",
                                     "shards 3",
                                     "50%",
                                     "64M",
                                     "/tmp",
                                     "Asia/Tokyo",
                                     "'*/5 * * * * *'",
                                     "'1 * * * *'",
                                     "'10:02'",
                                     "tue 10:02",
                                     "'2026-09-22T10:02Z'",
                                     "'2026-09-22T10:03Z'",
                                     "'1 * * * * for 20s'",
                                     "[work]",
                                     "{number: 2}",
                                     "{A: up.key}",
                                     "up.key",
                                     "{mains: yes}",
                                     "{runs: 50}",
                                     "abababababababababababababababababababababababababababababababab-9",
                                     "\"#!/bin/sh\\ntrue\\n\""};
// Other keys that a key may depend on
static const char *const CONTEXTS[] = {"",
                                       "every: 5s\n",
                                       "spread: all\n",
                                       "after: up\nenv: {A: x}\n",
                                       "retry: 1\n",
                                       "check: work\n",
                                       "finally: work\n",
                                       "ensure: true\n",
                                       "attach: work\n",
                                       "at: '2026-09-22T10:02Z'\n",
                                       "script: \"#!/bin/sh\\ntrue\\n\"\n"};

static bool read_map(const struct job_file_node *map, struct arena *arena, struct definition *ret)
{
    const struct job_schema_context context = {
        .file = "jobs.yaml", .user = "root", .now_ms = scenario_time(JOB_SAMPLES_TIME)};
    struct job_schema_job job = {.definition = {.namespace_name = "main", .name = "job"}};
    struct job_file_error error;
    arena_allow(arena, LIMIT_DEFINITION_SIZE_MAX);
    if (!job_schema_read(map, &context, arena, &job, &error))
        return false;
    *ret = job.definition;
    return true;
}

// Adds each key of `text` with which `map` is a valid job.
static void add_valid_keys(struct job_file_node *map, const char *text, struct arena *arena)
{
    struct job_file_node *more;
    struct job_file_error error;
    struct definition definition;
    if (!*text)
        return;
    assert_true(job_file_parse(bytes_of_text(text), arena, &more, &error));
    for (size_t i = 0; i < more->count; i++) {
        if (job_file_find(map, more->entries[i].key))
            continue;
        job_file_set(arena, map, more->entries[i].key, more->entries[i].value);
        map->count -= !read_map(map, arena, &definition);
    }
}

bool job_samples_read(const char *text, const char *base, struct arena *arena, struct definition *ret)
{
    struct job_file_node *map;
    struct job_file_error error;
    if (!job_file_parse(bytes_of_text(text), arena, &map, &error))
        return false;
    add_valid_keys(map, "run: [work, for=300]", arena);
    add_valid_keys(map, base, arena);
    return read_map(map, arena, ret);
}

static void offer(struct job_samples_row *row, const char *prefix, struct bytes value, const char *suffix)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct definition definition;
    if (row->count == JOB_SAMPLES_PER_ROW_MAX)
        return;
    snprintf(row->texts[row->count], JOB_SAMPLES_TEXT_SIZE, "%s%.*s%s", prefix, (int)value.size,
             (const char *)value.data, suffix);
    row->count += job_samples_read(row->texts[row->count], "", &arena, &definition);
}

// Offers the choices that the key's option lists, and then the pool. `sibling` precedes a nested key.
static void offer_values(struct job_samples_row *row, const struct job_key *key, const char *context,
                         const char *sibling)
{
    char prefix[JOB_SAMPLES_TEXT_SIZE / 2];
    const char *suffix = key->subkey ? "}" : "";
    if (key->subkey)
        snprintf(prefix, sizeof prefix, "%s%s: {%s%s: ", context, key->name, sibling, key->subkey);
    else
        snprintf(prefix, sizeof prefix, "%s%s: ", context, key->name);
    const char *choices = key->option.argument ? key->option.argument : "at-most-once";
    for (size_t size; (size = strspn(choices, "abcdefghijklmnopqrstuvwxyz-"));
         choices += size + (choices[size] == '|'))
        offer(row, prefix, bytes_of(choices, size), suffix);
    for (size_t i = 0; i < COUNT_OF(VALUES); i++)
        offer(row, prefix, bytes_of_text(VALUES[i]), suffix);
}

static void offer_with_siblings(struct job_samples_row *row, const struct job_key *key, const char *context)
{
    const struct job_key *first = job_keys_find(key->name);
    for (const struct job_key *other = first; other < job_keys_next(first); other++)
        for (size_t i = 0; other->subkey && !row->count && i <= COUNT_OF(VALUES); i++) {
            char sibling[48];
            snprintf(sibling, sizeof sibling, "%s: %s, ", other->subkey, i ? VALUES[i - 1] : "[up, down]");
            offer_values(row, key, context, sibling);
        }
}

void job_samples_init(struct job_samples *samples)
{
    *samples = (struct job_samples){0};
    for (const struct job_key *key = job_keys; key->name; key++) {
        struct job_samples_row *row = APPEND(samples->rows, samples->count, samples->capacity);
        row->count = 0;
        for (size_t i = 0; !row->count && i < COUNT_OF(CONTEXTS); i++) {
            offer_values(row, key, CONTEXTS[i], "");
            if (key->subkey)
                offer_with_siblings(row, key, CONTEXTS[i]);
        }
        if (!row->count)
            fail_msg("no sample suits the job key %s %s; add a value or a context", key->name,
                     key->subkey ? key->subkey : "");
    }
}

void job_samples_deinit(struct job_samples *samples)
{
    free(samples->rows);
}
