#include "node/cli/job/job_schema.h"

#include <stdio.h>
#include <string.h>

#include "node/cli/job/job_daily.h"
#include "node/cli/job/job_plain.h"
#include "node/cli/job/job_reading.h"
#include "node/cli/job/job_spread.h"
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
           job_reading_refuse(reading, node, "`%.60s`: %s", node->text, why);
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
        const struct job_file_node *run = job_file_find(node, "run");
        return job_value_check_keys(&reading->value, node, KEYS, COUNT_OF(KEYS)) &&
               (!run || read_catch_up_word(reading, run)) &&
               job_reading_span(reading, node, "within", within_ms) &&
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
           job_reading_refuse(reading, node, "it lies before `not_before`: never due");
}

static bool read_count(struct job_reading *reading, const struct job_file_node *node)
{
    return job_value_number(&reading->value, node, INT64_MAX, &reading->definition->due_count) &&
           (reading->definition->due_count ||
            job_reading_refuse(reading, node, "`0`: never due; pause the job instead"));
}

static bool add_blackout(struct job_reading *reading, const struct job_file_node *node,
                         struct definition_blackout blackout)
{
    struct preview preview = {0};
    struct preview_error error;
    if (blackout.expression && preview_open_cron(blackout.expression, "UTC", &preview, &error))
        return job_reading_refuse(reading, node, "column %zu: %s", error.error.column, error.error.text);
    preview_close(&preview);
    struct definition *definition = reading->definition;
    size_t count = definition->blackout_count;
    if (count == LIMIT_BLACKOUT_COUNT_MAX)
        return job_reading_refuse(reading, node, "more than %d blackouts", LIMIT_BLACKOUT_COUNT_MAX);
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
        return job_reading_refuse(reading, until, "`%.40s`: after the beginning, and at most ten years later",
                                  until->text);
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
        return job_reading_refuse(reading, node,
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
static bool read_blackout(struct job_reading *reading, const struct job_file_node *node)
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
    return job_reading_refuse(reading, node, "\"EXPR for DUR\" or \"TIME until TIME\" belongs here");
}

// ---- the command ----

static bool read_run(struct job_reading *reading, const struct job_file_node *node)
{
    struct definition *definition = reading->definition;
    if (node->kind == JOB_FILE_SCALAR)
        return job_reading_refuse(
            reading, node, "a list belongs here, like [ls, -l]; a line for the shell goes under `shell`");
    if (!job_value_texts(&reading->value, node, LIMIT_ARGUMENT_COUNT_MAX, &definition->argv,
                         &definition->argument_count))
        return false;
    return definition->argv[0][0] || job_reading_refuse(reading, node, "the command is empty");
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
    if (node->kind == JOB_FILE_SCALAR && strcmp(node->text, "event") == 0) {
        reading->definition->event_input = true;
        return true;
    }
    const struct job_file_node *text = job_reading_main(reading, node, KEYS, COUNT_OF(KEYS));
    return text && job_value_text(&reading->value, text, LIMIT_DEFINITION_SIZE_MAX,
                                  &reading->definition->standard_input);
}

// ---- where, how often, what then ----

// {battery: 30, link: eth0}. In the order of their kinds, so that the same job is the same record.
static bool read_when(struct job_reading *reading, const struct job_file_node *node)
{
    if (!job_value_is(&reading->value, node, JOB_FILE_MAP, "a map like {battery: 30, load_below: 2}") ||
        !job_value_check_keys(&reading->value, node, conditions_keys, CONDITIONS_COUNT_MAX))
        return false;
    struct conditions_item *items = arena_take(reading->value.arena, CONDITIONS_COUNT_MAX, sizeof *items);
    size_t count = 0;
    for (unsigned i = 0; i < CONDITIONS_COUNT_MAX; i++) {
        const struct job_file_node *value = job_file_find(node, conditions_keys[i]);
        if (!value)
            continue;
        if (!job_value_is(&reading->value, value, JOB_FILE_SCALAR, "one value"))
            return false;
        const char *why = conditions_parse((enum conditions_kind)(i + 1), value->text, &items[count++]);
        if (why)
            return job_reading_refuse(reading, value, "`%s=%.40s`: %s", conditions_keys[i], value->text, why);
    }
    reading->definition->when = (struct conditions){items, count};
    return true;
}

static bool read_where(struct job_reading *reading, const struct job_file_node *node)
{
    return job_value_labels(&reading->value, node, &reading->definition->where);
}

static bool read_not_node(struct job_reading *reading, const struct job_file_node *node)
{
    struct definition *definition = reading->definition;
    size_t count = definition->not_node_count;
    char name[NAME_ROOM];
    if (!job_value_name(&reading->value, node, name))
        return false;
    if (count == LIMIT_NOT_NODE_COUNT_MAX)
        return job_reading_refuse(reading, node, "more than %d nodes; choose by a label, with `where`",
                                  LIMIT_NOT_NODE_COUNT_MAX);
    const char **all = arena_take(reading->value.arena, count + 1, sizeof *all);
    if (count)
        memcpy(all, definition->not_nodes, count * sizeof *all);
    all[count] = arena_text(reading->value.arena, bytes_of_text(name));
    definition->not_nodes = all;
    definition->not_node_count++;
    return true;
}

// {gpu: 1, cpu: 0.5, memory: 64M}
static bool read_demand(struct job_reading *reading, const struct job_file_node *node)
{
    if (!job_value_is(&reading->value, node, JOB_FILE_MAP, "a map like {gpu: 1, cpu: 0.5, memory: 64M}"))
        return false;
    if (node->count > RESOURCES_COUNT_MAX)
        return job_reading_refuse(reading, node, "more than %d resources", RESOURCES_COUNT_MAX);
    struct resources_item *items = arena_take(reading->value.arena, node->count + 1, sizeof *items);
    for (size_t i = 0; i < node->count; i++) {
        const struct job_file_entry *entry = &node->entries[i];
        if (!job_value_is(&reading->value, entry->value, JOB_FILE_SCALAR, "an amount"))
            return false;
        const char *why = resources_parse(entry->key, entry->value->text, &items[i]);
        if (why)
            return job_reading_refuse(reading, entry->value, "`%.40s=%.40s`: %s", entry->key,
                                      entry->value->text, why);
    }
    reading->definition->demand = (struct resources){items, node->count};
    return true;
}

static bool read_growth(struct job_reading *reading, const struct job_file_node *node)
{
    bool is_word = node->kind == JOB_FILE_SCALAR && node->text[0] >= 'A';
    if (!is_word)
        return job_value_factor(&reading->value, node, &reading->definition->retry_growth_milli);
    reading->definition->retry_is_linear = strcmp(node->text, "linear") == 0;
    return reading->definition->retry_is_linear ||
           job_reading_refuse(reading, node, "`%.40s`: write linear, or a factor from 1 to 100 like 2 or 1.5",
                              node->text);
}

// `5`, or {times: 5, delay: 1m, growth: 2, jitter: 10s}.
static bool read_retry(struct job_reading *reading, const struct job_file_node *node)
{
    static const char *const KEYS[] = {"times", "delay", "growth", "jitter"};
    const struct job_file_node *times = job_reading_main(reading, node, KEYS, COUNT_OF(KEYS)),
                               *growth = job_file_find(node, "growth");
    uint64_t count;
    if (!times || !job_value_number(&reading->value, times, LIMIT_RETRY_COUNT_MAX, &count))
        return false;
    reading->definition->retry_times = (uint32_t)count;
    return job_reading_span(reading, node, "delay", &reading->definition->retry_delay_ms) &&
           job_reading_span(reading, node, "jitter", &reading->definition->retry_jitter_ms) &&
           (!growth || read_growth(reading, growth));
}

// `backups`, or {name: backups, limit: 2, per: site}.
static bool read_group(struct job_reading *reading, const struct job_file_node *node)
{
    static const char *const KEYS[] = {"name", "limit", "per"};
    const struct job_file_node *name = job_reading_main(reading, node, KEYS, COUNT_OF(KEYS)),
                               *limit = job_file_find(node, "limit"), *per = job_file_find(node, "per");
    struct definition_group *group = &reading->definition->group;
    uint64_t count = 1;
    if (!name || !job_value_name(&reading->value, name, group->name) ||
        (per && !job_value_name(&reading->value, per, group->per)) ||
        (limit && !job_value_number(&reading->value, limit, LIMIT_GROUP_COUNT_MAX, &count)))
        return false;
    group->limit = (uint32_t)count;
    return count || job_reading_refuse(reading, limit,
                                       "`0`: no job of the group would ever run; allow 1 or more at a time, "
                                       "or pause the jobs");
}

static bool read_keep(struct job_reading *reading, const struct job_file_node *node)
{
    static const char *const KEYS[] = {"for", "runs"};
    const struct job_file_node *count = job_file_find(node, "runs");
    uint64_t runs = 0;
    if (!job_value_is(&reading->value, node, JOB_FILE_MAP, "a map like {for: 30d, runs: 100}") ||
        !job_value_check_keys(&reading->value, node, KEYS, COUNT_OF(KEYS)) ||
        !job_reading_span(reading, node, "for", &reading->definition->keep_ms) ||
        (count && !job_value_number(&reading->value, count, KEEP_RUNS_MAX, &runs)))
        return false;
    reading->definition->keep_runs = (uint32_t)runs;
    return true;
}

// ---- the whole ----

// Those that are more than one value (job_plain.h), in the order in which they are read: times need the zone,
// `expires` needs `at`, `rolling` needs `spread`.
static const struct {
    const char *name;
    job_reading_key *read;
    bool is_own;  // cannot be a default for many jobs
    bool is_each; // a list may stand there: each of it is read
} KEYS[] = {
    {"zone", .read = read_zone},
    {"cron", .read = job_trigger_cron, .is_own = true, .is_each = true},
    {"daily", .read = job_daily_read, .is_own = true, .is_each = true},
    {"weekly", .read = job_daily_read_weekly, .is_own = true, .is_each = true},
    {"every", .read = job_trigger_every, .is_own = true, .is_each = true},
    {"at", .read = job_trigger_at, .is_own = true},
    {"expires", .read = job_trigger_expires, .is_own = true},
    {"event", .read = job_trigger_event, .is_own = true, .is_each = true},
    {"file", .read = job_trigger_file, .is_own = true, .is_each = true},
    {"after", .read = job_trigger_after, .is_own = true, .is_each = true},
    {"boot", .read = job_trigger_boot, .is_own = true},
    {"member", .read = job_trigger_member, .is_own = true},
    {"news", .read = job_trigger_news, .is_own = true},
    {"catch_up", .read = read_catch_up},
    {"not_before", .read = read_not_before},
    {"not_after", .read = read_not_after},
    {"count", .read = read_count},
    {"blackout", .read = read_blackout, .is_each = true},
    {"run", .read = read_run, .is_own = true},
    {"shell", .read = read_shell, .is_own = true},
    {"env", .read = read_env},
    {"stdin", .read = read_stdin, .is_own = true},
    {"when", .read = read_when},
    {"where", .read = read_where},
    {"not_node", .read = read_not_node, .is_each = true},
    {"spread", .read = job_spread_read},
    {"rolling", .read = job_spread_read_rolling},
    {"demand", .read = read_demand},
    {"group", .read = read_group},
    {"retry", .read = read_retry},
    {"keep", .read = read_keep},
};

static bool check_keys(const struct job_value *value, const struct job_file_node *map, bool are_defaults)
{
    const char *names[96];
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

static bool check_pattern(struct job_reading *reading, const struct job_file_node *map, const char *key)
{
    const struct job_file_node *node = find_key(reading, map, key);
    return !node || !strchr(node->text, '\n') ||
           job_reading_refuse(
               reading, node,
               "it is looked for in each line, so it can hold no line break; write a part of one line");
}

// A single value stands for a list of one.
static bool read_each(struct job_reading *reading, const struct job_file_node *node, job_reading_key *read)
{
    if (node->kind != JOB_FILE_LIST)
        return read(reading, node);
    for (size_t i = 0; i < node->count; i++) {
        if (!read(reading, node->items[i]))
            return false;
    }
    return node->count > 0 || job_reading_refuse(reading, node, "an empty list says nothing");
}

static bool read_keys(struct job_reading *reading, const struct job_file_node *map)
{
    const struct job_file_node *node;
    for (size_t i = 0; i < COUNT_OF(KEYS); i++)
        if ((node = find_key(reading, map, KEYS[i].name)) &&
            !(KEYS[i].is_each ? read_each(reading, node, KEYS[i].read) : KEYS[i].read(reading, node)))
            return false;
    for (size_t i = 0; i < job_plain_count(); i++)
        if ((node = find_key(reading, map, job_plain_get(i)->key)) &&
            !job_plain_read(reading, job_plain_get(i), node))
            return false;
    if (!check_pattern(reading, map, "success_pattern") || !check_pattern(reading, map, "failure_pattern"))
        return false;
    reading->value.error->key = NULL;
    return true;
}

static bool check_triggers(struct job_reading *reading, const struct job_file_node *map)
{
    struct preview preview;
    struct preview_error error;
    if (reading->definition->trigger_count == 0)
        return job_reading_refuse(
            reading, map,
            "no trigger: say when with cron, daily, weekly, every, at, event, file, after, boot or member");
    int outcome = preview_open_definition(reading->definition, NULL, &preview, &error);
    if (outcome == 0) {
        preview_close(&preview);
        return true;
    }
    reading->value.error->key = job_trigger_name(reading->triggers[error.index].kind);
    return job_trigger_refuse(reading, reading->trigger_places[error.index], &error.error);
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

// What is missing or does not go together; NULL: nothing.
static const char *find_fault(const struct definition *definition)
{
    bool is_anywhere = definition->spread != DEFINITION_SPREAD_ALL && !definition->node[0];
    if (!definition->argument_count && !definition->shell)
        return "no command: say what with run or shell";
    if (definition->argument_count && definition->shell)
        return "run and shell together; choose one";
    if (job_spread_find_fault(definition))
        return job_spread_find_fault(definition);
    if (strcmp(definition->zone, "local") == 0 && is_anywhere)
        return "zone local needs `spread: all` or `node`, or nobody knows whose clock counts";
    if (definition->event_input && !due_count_kind(definition, DEFINITION_EVENT))
        return "`stdin: event` goes with an event trigger, which is missing";
    if ((due_count_kind(definition, DEFINITION_BOOT) || due_count_kind(definition, DEFINITION_FILE)) &&
        is_anywhere)
        return "a boot or file trigger needs `spread: all` or `node`: it happens on one machine";
    // What happens has no number that everybody knows.
    if (definition->due_count && !due_count_calendars(definition))
        return "`count` counts due times: it goes with cron, at, and every from an anchor";
    return NULL;
}

static bool check_whole(struct job_reading *reading, const struct job_file_node *map)
{
    const struct definition *definition = reading->definition;
    const char *fault = find_fault(definition);
    struct buffer encoded = {0};
    if (fault)
        return job_reading_refuse(reading, map, "%s", fault);
    if (weight_of(map) + weight_of(reading->context->defaults) > LIMIT_DEFINITION_SIZE_MAX / 2)
        definition_encode(definition, &encoded);
    size_t size = encoded.size;
    buffer_deinit(&encoded);
    if (size > LIMIT_DEFINITION_SIZE_MAX - 1024) // room for ids, stamps and the signature
        return job_reading_refuse(reading, map, "the job takes %zu bytes; %d is the most", size,
                                  LIMIT_DEFINITION_SIZE_MAX - 1024);
    return true;
}

static bool fill_user(struct job_reading *reading, const struct job_file_node *map)
{
    if (reading->definition->user[0])
        return true;
    if (!reading->context->user)
        return job_reading_refuse(reading, map, "%s", reading->context->user_hint);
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
                   fill_user(&reading, map) && check_triggers(&reading, map);
    if (!job->has_zone && !job->needs_zone) // it looks at no wall clock: the same wherever it was typed
        job->definition.zone = "UTC";
    is_read = is_read && check_whole(&reading, map);
    job->triggers = arena_take(arena, job->definition.trigger_count, sizeof *triggers);
    memcpy(job->triggers, triggers, job->definition.trigger_count * sizeof *triggers);
    job->definition.triggers = job->triggers;
    return is_read;
}

bool job_schema_may_be_default(const char *key)
{
    for (size_t i = 0; i < COUNT_OF(KEYS); i++)
        if (strcmp(KEYS[i].name, key) == 0)
            return !KEYS[i].is_own;
    for (size_t i = 0; i < job_plain_count(); i++)
        if (strcmp(job_plain_get(i)->key, key) == 0)
            return job_plain_get(i)->place != JOB_PLAIN_FIRST;
    return false;
}

bool job_schema_check_defaults(const struct job_file_node *defaults, struct arena *arena,
                               struct job_file_error *ret_error)
{
    struct job_value value = {arena, ret_error};
    return job_value_is(&value, defaults, JOB_FILE_MAP, "a map of keys") &&
           check_keys(&value, defaults, true);
}
