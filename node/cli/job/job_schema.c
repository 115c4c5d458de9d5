#include "node/cli/job/job_schema.h"

#include <stdio.h>
#include <string.h>

#include "node/cli/job/job_plain.h"
#include "node/cli/job/job_reading.h"
#include "node/cli/job/job_trigger.h"
#include "node/cli/job/preview.h"
#include "node/core/calendar/due.h"
#include "node/core/calendar/zone.h"

enum {
    KEEP_RUNS_MAX = 100000,
};

// ---- the zone ----

static bool read_zone(struct job_reading *reading, const struct job_file_node *node)
{
    char why[ZONE_FILE_WHY_ROOM];
    if (!job_value_text(&reading->value, node, ZONE_FILE_NAME_ROOM - 1, &reading->definition->zone))
        return false;
    reading->job->has_zone = true;
    if (strcmp(node->text, "local") == 0)
        return true;
    return zone_file_open(node->text, &reading->zone, why) ||
           job_file_refuse(reading->value.error, node->place, "`%.60s`: %s", node->text, why);
}

// ---- what bends due times: catching up, bounds, blackouts ----

static bool read_catch_up_word(struct job_reading *reading, const struct job_file_node *node)
{
    unsigned index;
    if (!job_value_choice(&reading->value, node, definition_catch_ups, DEFINITION_CATCH_UP_COUNT, &index))
        return false;
    reading->definition->catch_up = (enum definition_catch_up)index;
    return true;
}

// `last`, `last:12h`, or {run: last, within: 12h, spread: 10m}.
static bool read_catch_up(struct job_reading *reading, const struct job_file_node *node)
{
    static const char *const KEYS[] = {"run", "within", "spread"};
    uint64_t *within_ms = &reading->definition->catch_up_within_ms;
    if (node->kind == JOB_FILE_MAP) {
        const struct job_file_node *run = job_file_find(node, "run"), *within = job_file_find(node, "within");
        return job_value_check_keys(&reading->value, node, KEYS, COUNT_OF(KEYS)) &&
               (!run || read_catch_up_word(reading, run)) &&
               (!within || job_value_duration(&reading->value, within, within_ms)) &&
               job_reading_span(reading, node, "spread", &reading->definition->catch_up_spread_ms);
    }
    if (!job_value_is(&reading->value, node, JOB_FILE_SCALAR, "none, last or all"))
        return false;
    const char *colon = strchr(node->text, ':');
    if (!colon)
        return read_catch_up_word(reading, node);
    struct job_file_node word = *node, within = *node;
    word.text = arena_text(reading->value.arena, bytes_of(node->text, (size_t)(colon - node->text)));
    within.text = colon + 1;
    return read_catch_up_word(reading, &word) && job_value_duration(&reading->value, &within, within_ms);
}

static bool read_not_before(struct job_reading *reading, const struct job_file_node *node)
{
    return job_reading_instant(reading, node, &reading->definition->not_before_ms);
}

static bool read_not_after(struct job_reading *reading, const struct job_file_node *node)
{
    int64_t *until_ms = &reading->definition->not_after_ms;
    if (!job_reading_instant(reading, node, until_ms))
        return false;
    return *until_ms >= reading->definition->not_before_ms ||
           job_file_refuse(reading->value.error, node->place, "it lies before `not_before`: never due");
}

static bool read_count(struct job_reading *reading, const struct job_file_node *node)
{
    return job_value_number(&reading->value, node, INT64_MAX, &reading->definition->due_count) &&
           (reading->definition->due_count ||
            job_file_refuse(reading->value.error, node->place, "`0`: never due; pause the job instead"));
}

static bool check_blackout(struct job_reading *reading, const struct job_file_node *node,
                           const char *expression)
{
    struct preview preview;
    struct preview_error error;
    if (!expression || preview_open_cron(expression, "UTC", &preview, &error) == 0) {
        if (expression)
            preview_close(&preview);
        return true;
    }
    return job_file_refuse(reading->value.error, node->place, "column %zu: %s", error.error.column,
                           error.error.text);
}

static bool add_blackout(struct job_reading *reading, const struct job_file_node *node,
                         struct definition_blackout blackout)
{
    if (!check_blackout(reading, node, blackout.expression))
        return false;
    struct definition *definition = reading->definition;
    size_t count = definition->blackout_count;
    if (count == LIMIT_BLACKOUT_COUNT_MAX)
        return job_file_refuse(reading->value.error, node->place, "more than %d blackouts",
                               LIMIT_BLACKOUT_COUNT_MAX);
    struct definition_blackout *all = arena_take(reading->value.arena, count + 1, sizeof *all);
    if (count)
        memcpy(all, definition->blackouts, count * sizeof *all);
    all[count] = blackout;
    definition->blackouts = all;
    definition->blackout_count++;
    return true;
}

// From one point in time to another.
static bool read_stretch(struct job_reading *reading, const struct job_file_node *from,
                         const struct job_file_node *until, struct definition_blackout *ret)
{
    int64_t until_ms;
    if (!job_reading_instant(reading, from, &ret->from_ms) || !job_reading_instant(reading, until, &until_ms))
        return false;
    ret->length_ms = (uint64_t)(until_ms - ret->from_ms);
    if (until_ms <= ret->from_ms || ret->length_ms > LIMIT_PERIOD_MS_MAX)
        return job_file_refuse(reading->value.error, until->place,
                               "`%.40s`: after the beginning, and at most ten years later", until->text);
    return true;
}

// {cron: "0 8 * * MON-FRI", for: 10h} or {from: TIME, until: TIME}.
static bool read_blackout_map(struct job_reading *reading, const struct job_file_node *node)
{
    static const char *const KEYS[] = {"cron", "for", "from", "until"};
    struct definition_blackout blackout = {0};
    const struct job_file_node *cron = job_file_find(node, "cron"), *span = job_file_find(node, "for"),
                               *from = job_file_find(node, "from"), *until = job_file_find(node, "until");
    if (!job_value_check_keys(&reading->value, node, KEYS, COUNT_OF(KEYS)))
        return false;
    if (!cron != !span || !from != !until || !cron == !from)
        return job_file_refuse(reading->value.error, node->place,
                               "{cron: EXPR, for: DUR} or {from: TIME, until: TIME} belongs here");
    if (from && !read_stretch(reading, from, until, &blackout))
        return false;
    if (cron && (!job_value_text(&reading->value, cron, LIMIT_CRON_SIZE_MAX, &blackout.expression) ||
                 !job_value_duration(&reading->value, span, &blackout.length_ms)))
        return false;
    reading->job->needs_zone = true;
    return add_blackout(reading, node, blackout);
}

// The same on one line: "0 8 * * MON-FRI for 10h", "2026-12-24T00:00 until 2026-12-27T00:00".
static bool read_one_blackout(struct job_reading *reading, const struct job_file_node *node)
{
    static const struct {
        const char *word, *first, *second;
    } FORMS[] = {{" for ", "cron", "for"}, {" until ", "from", "until"}};
    struct arena *arena = reading->value.arena;
    if (node->kind == JOB_FILE_MAP)
        return read_blackout_map(reading, node);
    for (size_t i = 0; node->kind == JOB_FILE_SCALAR && i < COUNT_OF(FORMS); i++) {
        const char *word = strstr(node->text, FORMS[i].word);
        if (!word)
            continue;
        struct job_file_node first = *node, second = *node, *map = job_file_map(arena);
        first.text = arena_text(arena, bytes_of(node->text, (size_t)(word - node->text)));
        second.text = word + strlen(FORMS[i].word);
        second.place.column += second.place.line ? (size_t)(second.text - node->text) : 0;
        map->place = node->place;
        job_file_set(arena, map, FORMS[i].first, &first);
        job_file_set(arena, map, FORMS[i].second, &second);
        return read_blackout_map(reading, map);
    }
    return job_file_refuse(reading->value.error, node->place,
                           "\"EXPR for DUR\" or \"TIME until TIME\" belongs here");
}

static bool read_blackout(struct job_reading *reading, const struct job_file_node *node)
{
    return job_reading_each(reading, node, read_one_blackout);
}

// ---- the command ----

static bool read_run(struct job_reading *reading, const struct job_file_node *node)
{
    struct definition *definition = reading->definition;
    if (node->kind == JOB_FILE_SCALAR)
        return job_file_refuse(reading->value.error, node->place,
                               "a list belongs here, like [ls, -l]; a line for the shell goes under `shell`");
    if (!job_value_texts(&reading->value, node, LIMIT_ARGUMENT_COUNT_MAX, &definition->argv,
                         &definition->argument_count))
        return false;
    return definition->argv[0][0] ||
           job_file_refuse(reading->value.error, node->place, "the command is empty");
}

static bool read_shell(struct job_reading *reading, const struct job_file_node *node)
{
    return job_value_text(&reading->value, node, LIMIT_DEFINITION_SIZE_MAX, &reading->definition->shell);
}

static bool read_env(struct job_reading *reading, const struct job_file_node *node)
{
    return job_value_variables(&reading->value, node, &reading->definition->environment,
                               &reading->definition->environment_count);
}

// A text, or the word `event`: the data of the event that the job runs for. {text: event}: that word.
static bool read_stdin(struct job_reading *reading, const struct job_file_node *node)
{
    static const char *const KEYS[] = {"text"};
    if (node->kind == JOB_FILE_MAP) {
        if (!job_value_check_keys(&reading->value, node, KEYS, COUNT_OF(KEYS)))
            return false;
        const struct job_file_node *text = job_file_find(node, "text");
        if (!text)
            return job_file_refuse(reading->value.error, node->place, "`text` is missing");
        node = text;
    } else if (node->kind == JOB_FILE_SCALAR && strcmp(node->text, "event") == 0) {
        reading->definition->event_input = true;
        return true;
    }
    return job_value_text(&reading->value, node, LIMIT_DEFINITION_SIZE_MAX,
                          &reading->definition->standard_input);
}

// ---- where, how often, what then ----

static bool read_where(struct job_reading *reading, const struct job_file_node *node)
{
    return job_value_labels(&reading->value, node, &reading->definition->where);
}

static bool read_retry_times(struct job_reading *reading, const struct job_file_node *node)
{
    uint64_t times;
    if (!job_value_number(&reading->value, node, LIMIT_RETRY_COUNT_MAX, &times))
        return false;
    reading->definition->retry_times = (uint32_t)times;
    return true;
}

// `5`, or {times: 5, delay: 1m, growth: 2}.
static bool read_retry(struct job_reading *reading, const struct job_file_node *node)
{
    static const char *const KEYS[] = {"times", "delay", "growth"};
    if (node->kind != JOB_FILE_MAP)
        return read_retry_times(reading, node);
    const struct job_file_node *times = job_file_find(node, "times"), *delay = job_file_find(node, "delay"),
                               *growth = job_file_find(node, "growth");
    if (!job_value_check_keys(&reading->value, node, KEYS, COUNT_OF(KEYS)))
        return false;
    if (!times)
        return job_file_refuse(reading->value.error, node->place, "`times` is missing");
    return read_retry_times(reading, times) &&
           (!delay || job_value_duration(&reading->value, delay, &reading->definition->retry_delay_ms)) &&
           (!growth || job_value_factor(&reading->value, growth, &reading->definition->retry_growth_milli));
}

static bool read_keep(struct job_reading *reading, const struct job_file_node *node)
{
    static const char *const KEYS[] = {"for", "runs"};
    uint64_t runs = 0;
    if (!job_value_is(&reading->value, node, JOB_FILE_MAP, "a map like {for: 30d, runs: 100}") ||
        !job_value_check_keys(&reading->value, node, KEYS, COUNT_OF(KEYS)))
        return false;
    const struct job_file_node *span = job_file_find(node, "for"), *count = job_file_find(node, "runs");
    if ((span && !job_value_duration(&reading->value, span, &reading->definition->keep_ms)) ||
        (count && !job_value_number(&reading->value, count, KEEP_RUNS_MAX, &runs)))
        return false;
    reading->definition->keep_runs = (uint32_t)runs;
    return true;
}

// ---- the whole ----

// Those that are more than one value (job_plain.h), in the order in which they are read: times need the zone,
// `expires` needs `at`.
static const struct {
    const char *name;
    job_reading_key *read;
    bool is_own; // cannot be a default for many jobs
} KEYS[] = {
    {"zone", read_zone, false},
    {"cron", job_trigger_cron, true},
    {"every", job_trigger_every, true},
    {"at", job_trigger_at, true},
    {"expires", job_trigger_expires, true},
    {"event", job_trigger_event, true},
    {"file", job_trigger_file, true},
    {"after", job_trigger_after, true},
    {"boot", job_trigger_boot, true},
    {"member", job_trigger_member, true},
    {"catch_up", read_catch_up, false},
    {"not_before", read_not_before, false},
    {"not_after", read_not_after, false},
    {"count", read_count, false},
    {"blackout", read_blackout, false},
    {"run", read_run, true},
    {"shell", read_shell, true},
    {"env", read_env, false},
    {"stdin", read_stdin, true},
    {"where", read_where, false},
    {"retry", read_retry, false},
    {"keep", read_keep, false},
};

static bool check_keys(const struct job_value *value, const struct job_file_node *map, bool are_defaults)
{
    const char *names[64];
    size_t count = 0;
    assert(COUNT_OF(KEYS) + job_plain_count() <= COUNT_OF(names));
    for (size_t i = 0; i < COUNT_OF(KEYS); i++)
        if (!are_defaults || !KEYS[i].is_own)
            names[count++] = KEYS[i].name;
    for (size_t i = 0; i < job_plain_count(); i++)
        if (!are_defaults || job_plain_get(i)->place != JOB_PLAIN_FIRST)
            names[count++] = job_plain_get(i)->key;
    return job_value_check_keys(value, map, names, count);
}

// What stands under the key, or is the default for it; NULL: nothing.
static const struct job_file_node *find_key(struct job_reading *reading, const struct job_file_node *map,
                                            const char *key)
{
    const struct job_file_node *node = job_file_find(map, key);
    reading->value.error->key = key;
    return node ? node : job_file_find(reading->context->defaults, key);
}

static bool read_keys(struct job_reading *reading, const struct job_file_node *map)
{
    const struct job_file_node *node;
    for (size_t i = 0; i < COUNT_OF(KEYS); i++)
        if ((node = find_key(reading, map, KEYS[i].name)) && !KEYS[i].read(reading, node))
            return false;
    for (size_t i = 0; i < job_plain_count(); i++)
        if ((node = find_key(reading, map, job_plain_get(i)->key)) &&
            !job_plain_read(reading, job_plain_get(i), node))
            return false;
    reading->value.error->key = NULL;
    return true;
}

// A job that looks at no wall clock says the same wherever it was typed.
static void settle_zone(struct job_reading *reading)
{
    if (!reading->job->has_zone && !reading->job->needs_zone)
        reading->definition->zone = "UTC";
}

static bool check_triggers(struct job_reading *reading, const struct job_file_node *map)
{
    struct preview preview;
    struct preview_error error;
    if (reading->definition->trigger_count == 0)
        return job_file_refuse(
            reading->value.error, map->place,
            "no trigger: say when with cron, every, at, event, file, after, boot or member");
    int outcome = preview_open_definition(reading->definition, NULL, &preview, &error);
    if (outcome == 0) {
        preview_close(&preview);
        return true;
    }
    struct job_file_place place = reading->trigger_places[error.index];
    reading->value.error->key = job_trigger_name(reading->triggers[error.index].kind);
    if (place.line && error.error.column)
        place.column += error.error.column - 1;
    else if (error.error.column)
        return job_file_refuse(reading->value.error, place, "column %zu: %s", error.error.column,
                               error.error.text);
    return job_file_refuse(reading->value.error, place, "%s", error.error.text);
}

// More than all this can take in a record. Recursion ends: the depth of a file is bounded.
static size_t weight_of(const struct job_file_node *node)
{
    size_t weight = 2 * NAME_ROOM; // a value may be given a namespace
    if (!node || node->kind == JOB_FILE_SCALAR)
        return node ? weight + strlen(node->text) : 0;
    for (size_t i = 0; i < node->count; i++)
        weight += node->kind == JOB_FILE_LIST
                      ? weight_of(node->items[i])
                      : strlen(node->entries[i].key) + weight_of(node->entries[i].value);
    return weight;
}

static bool check_whole(struct job_reading *reading, const struct job_file_node *map)
{
    struct definition *definition = reading->definition;
    struct buffer encoded = {0};
    if (!definition->argument_count && !definition->shell)
        return job_file_refuse(reading->value.error, map->place, "no command: say what with run or shell");
    if (definition->argument_count && definition->shell)
        return job_file_refuse(reading->value.error, map->place, "run and shell together; choose one");
    if (strcmp(definition->zone, "local") == 0 && definition->spread != DEFINITION_SPREAD_ALL &&
        !definition->node[0])
        return job_file_refuse(
            reading->value.error, map->place,
            "zone local needs `spread: all` or `node`, or nobody knows whose clock counts");
    if (definition->event_input && !due_count_kind(definition, DEFINITION_EVENT))
        return job_file_refuse(reading->value.error, map->place,
                               "`stdin: event` goes with an event trigger, which is missing");
    if ((due_count_kind(definition, DEFINITION_BOOT) || due_count_kind(definition, DEFINITION_FILE)) &&
        definition->spread != DEFINITION_SPREAD_ALL && !definition->node[0])
        return job_file_refuse(
            reading->value.error, map->place,
            "a boot or file trigger needs `spread: all` or `node`: it happens on one machine");
    // What happens has no number that everybody knows.
    if (definition->due_count && !due_count_calendars(definition))
        return job_file_refuse(reading->value.error, map->place,
                               "`count` counts due times: it goes with cron, at, and every from an anchor");
    if (weight_of(map) + weight_of(reading->context->defaults) > LIMIT_DEFINITION_SIZE_MAX / 2)
        definition_encode(definition, &encoded);
    size_t size = encoded.size;
    buffer_deinit(&encoded);
    if (size > LIMIT_DEFINITION_SIZE_MAX - 1024) // room for ids, stamps and the signature
        return job_file_refuse(reading->value.error, map->place, "the job takes %zu bytes; %d is the most",
                               size, LIMIT_DEFINITION_SIZE_MAX - 1024);
    return true;
}

static bool fill_user(struct job_reading *reading, const struct job_file_node *map)
{
    if (reading->definition->user[0])
        return true;
    if (!reading->context->user)
        return job_file_refuse(reading->value.error, map->place, "%s", reading->context->user_hint);
    snprintf(reading->definition->user, NAME_ROOM, "%s", reading->context->user);
    return true;
}

// Times that are read need a zone before the key `zone` has been seen.
static void begin_zone(struct job_reading *reading)
{
    char why[ZONE_FILE_WHY_ROOM];
    const char *zone = reading->context->zone ? reading->context->zone : "UTC";
    reading->definition->zone = zone;
    if (!zone_file_open(zone, &reading->zone, why)) {
        reading->zone = (struct zone_file){"UTC", zone_utc()};
        reading->definition->zone = "UTC";
    }
}

bool job_schema_read(const struct job_file_node *map, const struct job_schema_context *context,
                     struct arena *arena, struct job_schema_job *job, struct job_file_error *ret_error)
{
    struct definition_trigger triggers[LIMIT_TRIGGER_COUNT_MAX]; // until it is known how many there are
    struct job_reading reading = {.value = {arena, ret_error},
                                  .context = context,
                                  .job = job,
                                  .definition = &job->definition,
                                  .triggers = triggers};
    if (!job_value_is(&reading.value, map, JOB_FILE_MAP, "a map of keys"))
        return false;
    arena->ceiling = SIZE_MAX;
    job->definition.triggers = triggers;
    begin_zone(&reading);
    bool is_read = check_keys(&reading.value, map, false) && read_keys(&reading, map) &&
                   fill_user(&reading, map) && check_triggers(&reading, map) && check_whole(&reading, map);
    settle_zone(&reading);
    job->triggers = arena_take(arena, job->definition.trigger_count, sizeof *triggers);
    memcpy(job->triggers, triggers, job->definition.trigger_count * sizeof *triggers);
    job->definition.triggers = job->triggers;
    return is_read;
}

bool job_schema_check_defaults(const struct job_file_node *defaults, struct arena *arena,
                               struct job_file_error *ret_error)
{
    struct job_value value = {arena, ret_error};
    return job_value_is(&value, defaults, JOB_FILE_MAP, "a map of keys") &&
           check_keys(&value, defaults, true);
}
