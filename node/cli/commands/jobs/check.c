// the `check` command: validates and explains job files. Shows each trigger in plain words, the next due
// times, the effect of daylight saving time (DST) changes in the coming year, and times at which many jobs
// start at once. Needs no agent and changes nothing.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/calendar/instant.h"
#include "node/calendar/text/dst_note.h"
#include "node/calendar/text/explain.h"
#include "node/calendar/text/job_text.h"
#include "node/calendar/text/phrase.h"
#include "node/cli/client/directory_location.h"
#include "node/cli/client/trigger_view.h"
#include "node/cli/commands.h"
#include "node/cli/jobfile/due_time_preview.h"
#include "node/cli/jobfile/job_set_loader.h"
#include "node/cli/jobfile/job_spread_syntax.h"
#include "node/cli/jobfile/job_time.h"
#include "node/cli/jobfile/json_schema.h"
#include "node/cli/options/option.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/cli/output/wrap.h"
#include "node/cli/validate/dependency_cycle.h"
#include "node/cli/validate/join_key.h"
#include "node/cli/validate/secret_warnings.h"
#include "node/os/clock.h"
#include "proto/base/text.h"
#include "proto/base/time_units.h"

enum {
    CHECK_NEXT_COUNT = 5,
    CHECK_CLASH_DEFAULT = 5,
    CHECK_CLASH_MAX = 5,
    CHECK_CLASH_DAYS = 7,
    // Maximum number of due times, over all jobs, examined to find jobs that start together
    CHECK_TIME_COUNT_MAX = 500000,
    CHECK_NAMES_MAX = 4,
};

// ---- DST changes ----

// Returns the number of due times within three hours of a DST change, or SIZE_MAX if they cannot be computed.
static size_t count_around(const struct definition *definition, const struct dst_note_change *change)
{
    struct preview preview;
    struct preview_error error;
    int64_t jump_ms = change->at_s * 1000, hours_ms = 3 * 3600 * 1000LL, due_ms = jump_ms - hours_ms;
    size_t count = 0;
    if (preview_open_definition(definition, NULL, &preview, &error))
        return SIZE_MAX;
    while (preview_next(&preview, due_ms, &due_ms) && due_ms < jump_ms + hours_ms)
        count++;
    preview_close(&preview);
    return count;
}

// Describes how one daylight saving time change affects the job. The job counts as affected if it would run a
// different number of times with the opposite settings for local times that the change skips or repeats.
static const char *describe_change(const struct definition *definition, const struct dst_note_change *change)
{
    struct definition other = *definition;
    bool skips = definition->gap == DEFINITION_GAP_SKIP,
         repeats = definition->overlap == DEFINITION_OVERLAP_TWICE;
    other.gap = skips ? DEFINITION_GAP_RUN_AFTER : DEFINITION_GAP_SKIP;
    other.overlap = repeats ? DEFINITION_OVERLAP_ONCE : DEFINITION_OVERLAP_TWICE;
    size_t as_is = count_around(definition, change), otherwise = count_around(&other, change);
    if (as_is == otherwise || otherwise == SIZE_MAX)
        return "no due time is affected";
    if (change->after.utc_offset_s > change->before.utc_offset_s)
        return skips ? "runs in the skipped interval are dropped (gap: skip)"
                     : "runs in the skipped interval start right after the jump (gap: run-after)";
    return repeats ? "runs in the repeated interval happen twice (overlap: twice)"
                   : "runs in the repeated interval happen only once (overlap: once)";
}

// Returns true if DST changes can affect the job, that is, if it has a cron trigger or a blackout. Intervals
// are not affected.
static bool follows_clock(const struct definition *definition)
{
    return due_count_kind(definition, DEFINITION_CRON) || definition->blackout_count;
}

static json_t *list_changes(const struct definition *definition, const struct zone *zone, int64_t now_ms)
{
    json_t *list = json_array();
    struct dst_note_change change;
    int64_t at_s = now_ms / 1000;
    while (dst_note_next_change(zone, at_s, &change) && change.at_s < now_ms / 1000 + 366 * 24 * 3600) {
        char when[DST_NOTE_TEXT_SIZE];
        const char *what = describe_change(definition, &change);
        dst_note_print_change(&change, when);
        json_array_append_new(list, json_pack("{s:o, s:s, s:s}", "at", document_time(change.at_s * 1000),
                                              "change", when, "effect", what));
        at_s = change.at_s;
    }
    return list;
}

// ---- one job ----

static json_t *list_triggers(const struct job_schema_job *job, const struct preview *preview)
{
    const struct definition *definition = &job->definition;
    json_t *list = json_array();
    for (size_t i = 0; i < definition->trigger_count; i++) {
        char words[EXPLAIN_TEXT_SIZE] = "";
        trigger_view_explain(definition, i, preview->zone.zone, words);
        char *matching = job->is_join_undecided ? strstr(words, ", once per run") : NULL;
        if (matching)
            snprintf(matching, sizeof words - (size_t)(matching - words), "%s",
                     "; `apply` decides how their runs are paired, because not all are in these files");
        json_array_append_new(list, document_text(words));
    }
    return list;
}

static json_t *describe_job(const struct job_schema_job *given, const struct preview *preview, int64_t now_ms)
{
    const struct definition *definition = &given->definition;
    CLEANUP(buffer_deinit) struct buffer where = {0};
    char job[NAME_JOB_SIZE], modifiers[EXPLAIN_TEXT_SIZE], fanout[JOB_SPREAD_TEXT_SIZE];
    char buffer[PREVIEW_WHY_SIZE], catch_up[EXPLAIN_TEXT_SIZE];
    json_t *times = json_array(), *blackouts = json_array();
    int64_t due_ms = now_ms;
    name_join_job(definition->namespace_name, definition->name, job);
    trigger_view_modifiers(definition, modifiers);
    trigger_view_catch_up(definition, preview_period_ms(preview, now_ms), catch_up);
    job_spread_explain(definition, fanout);
    if (definition_chooses_nodes(definition))
        job_text_where(definition, &where);
    for (int i = 0; i < CHECK_NEXT_COUNT && preview_next(preview, due_ms, &due_ms); i++) {
        json_array_append_new(times, document_time(due_ms));
        if (preview_blackout_end_ms(preview, due_ms))
            json_array_append_new(blackouts, document_time(due_ms));
    }
    return json_pack(
        "{s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "job", name_short_job(job), "when",
        list_triggers(given, preview), "but", document_text_or_null(modifiers), "runs",
        document_text_or_null(
            definition->spread == DEFINITION_SPREAD_ALL && !fanout[0] ? "on every matching node" : fanout),
        "next", times, "in_blackout", blackouts, "catch_up", document_text_or_null(catch_up), "never",
        document_text_or_null(preview_why_never(preview, definition, now_ms, buffer)), "clock_changes",
        preview->due_count && job_time_has_zone(definition)
            ? list_changes(definition, preview->zone.zone, now_ms)
            : json_array(),
        "where", document_text_or_null((const char *)where.data));
}

static void print_field(const char *title, const json_t *job, const char *key)
{
    if (result_text(job, key))
        wrap_field(title, "%s", result_text(job, key));
}

static void print_job(const json_t *job, const struct definition *definition, const struct preview *preview,
                      int64_t now_ms)
{
    const json_t *when = json_object_get(job, "when"), *changes = json_object_get(job, "clock_changes");
    const size_t count = json_array_size(json_object_get(job, "next"));
    int64_t due_ms = now_ms;
    print_line("%s", result_text(job, "job"));
    if (!json_array_size(when))
        wrap_field("  when    ", "no trigger; only `katydid run` starts it");
    for (size_t i = 0; i < json_array_size(when); i++) {
        const char *words = json_string_value(json_array_get(when, i));
        wrap_field(i ? "  or      " : "  when    ", "%s",
                   !i && text_after(words, "when ") ? text_after(words, "when ") : words);
    }
    print_field("  but     ", job, "but");
    print_field("  runs    ", job, "runs");
    print_field("  where   ", job, "where");
    for (size_t i = 0; i < count && preview_next(preview, due_ms, &due_ms); i++)
        preview_print(preview, i ? "        " : "  next  ", due_ms, now_ms);
    if (result_text(job, "never"))
        wrap_field(count ? "  but     " : "  next    ", "never: %s", result_text(job, "never"));
    else if (count && count == json_array_size(json_object_get(job, "in_blackout")))
        wrap_field("          ", "%s", preview_outside(preview, preview->zone.zone, due_ms).text);
    print_field("  late    ", job, "catch_up");
    for (size_t i = 0; follows_clock(definition) && i < json_array_size(changes); i++)
        wrap_field("  clock   ", "%s: %s", result_text(json_array_get(changes, i), "change"),
                   result_text(json_array_get(changes, i), "effect"));
    putchar('\n');
}

static void check_job(const struct job_schema_job *given, json_t *jobs)
{
    const struct definition *definition = &given->definition;
    const int64_t now_ms = clock_wall_ms();
    CLEANUP(preview_close) struct preview preview = {0};
    struct preview_error error;
    if (preview_open_definition(definition, job_time_zone_name(definition), &preview, &error))
        return; // the error was reported when the file was read
    json_auto_t *job = describe_job(given, &preview, now_ms);
    RESULT_ADD(jobs, json_incref(job), print_job(job, definition, &preview, now_ms));
}

// ---- clashes: many jobs due at the same time ----

struct instant_of_job {
    int64_t due_ms;
    size_t job;
};

struct clash {
    int64_t due_ms;
    size_t first, count; // position in the sorted list of due times of the jobs that are due together
    size_t times;        // how often this set of jobs is due together
};

static int compare_instants(const void *a, const void *b)
{
    const struct instant_of_job *left = a, *right = b;
    if (left->due_ms != right->due_ms)
        return left->due_ms < right->due_ms ? -1 : 1;
    return (left->job > right->job) - (left->job < right->job);
}

static size_t collect_times(const struct job_set *set, struct instant_of_job *instants)
{
    int64_t now_ms = clock_wall_ms();
    size_t count = 0, share = CHECK_TIME_COUNT_MAX / MAX_OF(set->job_count, (size_t)1);
    for (size_t i = 0; i < set->job_count; i++) {
        struct preview preview;
        struct preview_error error;
        int64_t due_ms = now_ms;
        if (set->jobs[i].definition.jitter_ms ||
            preview_open_definition(&set->jobs[i].definition, NULL, &preview, &error))
            continue; // Skip jobs with jitter, because their start times are already spread out.
        for (size_t k = 0; k < share && preview_next(&preview, due_ms, &due_ms) &&
                           due_ms < now_ms + CHECK_CLASH_DAYS * DAY_MS;
             k++)
            instants[count++] = (struct instant_of_job){due_ms, i};
        preview_close(&preview);
    }
    qsort(instants, count, sizeof *instants, compare_instants);
    return count;
}

static bool is_same_clash(const struct instant_of_job *instants, const struct clash *a, const struct clash *b)
{
    for (size_t i = 0; i < a->count; i++)
        if (a->count != b->count || instants[a->first + i].job != instants[b->first + i].job)
            return false;
    return true;
}

// Finds times at which more than `max` jobs are due, counting each set of jobs once. Returns how many were
// found, at most CHECK_CLASH_MAX.
static size_t find_clashes(const struct instant_of_job *instants, size_t count, size_t max,
                           struct clash clashes[CHECK_CLASH_MAX])
{
    size_t found = 0;
    for (size_t first = 0, end; first < count; first = end) {
        size_t index = 0;
        for (end = first; end < count && instants[end].due_ms == instants[first].due_ms;)
            end++;
        struct clash clash = {instants[first].due_ms, first, end - first, 1};
        while (index < found && !is_same_clash(instants, &clashes[index], &clash))
            index++;
        if (clash.count <= max)
            continue;
        if (index < found)
            clashes[index].times++;
        else if (found < CHECK_CLASH_MAX)
            clashes[found++] = clash;
    }
    return found;
}

static json_t *list_clash(const struct job_set *set, const struct instant_of_job *instants,
                          const struct clash *clash)
{
    json_t *names = json_array();
    for (size_t i = 0; i < clash->count; i++) {
        const struct definition *definition = &set->jobs[instants[clash->first + i].job].definition;
        char job[NAME_JOB_SIZE];
        name_join_job(definition->namespace_name, definition->name, job);
        json_array_append_new(names, json_string(name_short_job(job)));
    }
    return names;
}

static void print_clash(const struct clash *clash, const json_t *names)
{
    char utc[INSTANT_TEXT_SIZE], some[CHECK_NAMES_MAX * (NAME_JOB_SIZE + 2) + 8] = "";
    struct phrase phrase;
    phrase_init(&phrase, some, sizeof some);
    for (size_t i = 0; i < MIN_OF(json_array_size(names), (size_t)CHECK_NAMES_MAX); i++)
        phrase_add(&phrase, "%s%s", i ? ", " : "", json_string_value(json_array_get(names, i)));
    instant_print(clash->due_ms, utc);
    wrap_field("clash: ", "%zu jobs are due at the same time, at %s and %zu more times within %d days: %s%s",
               clash->count, utc, clash->times - 1, (int)CHECK_CLASH_DAYS, some,
               clash->count > CHECK_NAMES_MAX ? " ..." : "");
}

// Returns the number of clashes.
static size_t check_clashes(const struct job_set *set, size_t max, json_t *list)
{
    struct clash clashes[CHECK_CLASH_MAX];
    AUTO_FREE struct instant_of_job *instants = base_alloc(CHECK_TIME_COUNT_MAX, sizeof *instants);
    size_t found = find_clashes(instants, collect_times(set, instants), max, clashes);
    for (size_t i = 0; i < found; i++) {
        json_auto_t *jobs = list_clash(set, instants, &clashes[i]);
        RESULT_ADD(list,
                   json_pack("{s:o, s:O, s:I}", "at", document_time(clashes[i].due_ms), "jobs", jobs, "times",
                             (json_int_t)clashes[i].times),
                   print_clash(&clashes[i], jobs));
    }
    if (found)
        RESULT_HINT(
            print_line("       to spread them out, use H as the minute (`H 3 * * *`) or `jitter: 5m`"));
    return found;
}

// ---- the command ----

// Fails if the jobs in the files form a dependency cycle. Jobs already in the fleet are not considered.
static int check_cycles(const struct job_set *set)
{
    CLEANUP(cycle_deinit) struct cycle cycle = {0};
    char chain[CYCLE_TEXT_SIZE];
    const char *job;
    for (size_t i = 0; i < set->job_count; i++)
        cycle_add(&cycle, &set->jobs[i].definition);
    int status = cycle_check_guarantees(&cycle);
    while (cycle_find_any(&cycle, &job, chain)) {
        status = cycle_refuse(job, chain);
        cycle_remove(&cycle, job);
    }
    return status;
}

// Warns of secrets that the fleet cannot supply, if an agent runs here. Returns true if there was a warning.
static bool warn_of_secrets(const struct command_line *line, const struct job_set *set)
{
    CLEANUP(session_close) struct session session = {0};
    CLEANUP(secrets_deinit) struct verified_secrets secrets = {0};
    size_t secret_count = 0, warning_count = 0;
    for (size_t i = 0; i < set->job_count; i++)
        secret_count += set->jobs[i].definition.secret_count;
    if (!secret_count)
        return false;
    AUTO_FREE char *directory = location_agent(line);
    if (!client_open_quietly(directory, &session.client) ||
        trust_open(line, &session.client, &session.trust) != COMMAND_DONE ||
        secrets_load(&session, &secrets) != COMMAND_DONE) {
        print_notice("secrets were not checked, because that needs a running agent");
        return false;
    }
    for (size_t i = 0; i < set->job_count; i++)
        warning_count += secret_warnings_check(&session, &secrets, &set->jobs[i].definition);
    return warning_count > 0;
}

static void check_all(const struct job_set *set, size_t max, bool lacks_secrets)
{
    static const char *const EXCEPT[2][2] = {
        {"", " except for the secrets"}, {" except for the clashes", " except for the clashes and secrets"}};
    json_auto_t *jobs = json_array(), *clashes = json_array();
    for (size_t i = 0; i < set->job_count; i++)
        check_job(&set->jobs[i], jobs);
    const bool has_clash = check_clashes(set, max, clashes) > 0;
    RESULT_SHOW(json_pack("{s:O, s:O}", "items", jobs, "clashes", clashes),
                print_line("%s, all fine%s", print_count(set->job_count, "job").text,
                           EXCEPT[has_clash][lacks_secrets]));
}

int commands_check(const struct command_line *line)
{
    const struct job_schema_context context = {.user = "nobody", .now_ms = clock_wall_ms()};
    CLEANUP(job_set_deinit) struct job_set set = {0};
    uint32_t max = CHECK_CLASH_DEFAULT;
    RETURN_IF_ERROR(option_count(line, "clash", 1000000, &max));
    const int file_status = job_set_add_files(&set, line->arguments, line->argument_count, &context);
    const int cycle_status = check_cycles(&set);
    RETURN_IF_ERROR(join_key_choose(set.jobs, set.job_count, NULL, &set.arena));
    RETURN_IF_ERROR(file_status);
    RETURN_IF_ERROR(cycle_status);
    job_set_warn_of_groups(&set);
    check_all(&set, max, warn_of_secrets(line, &set));
    return COMMAND_DONE;
}

int commands_schema(const struct command_line *line)
{
    (void)line;
    json_schema_print();
    return COMMAND_DONE;
}
