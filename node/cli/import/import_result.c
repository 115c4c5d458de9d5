#include "node/cli/import/import_result.h"

#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/calendar/ascii.h"
#include "node/calendar/due_times.h"
#include "node/cli/jobfile/job_set_loader.h"
#include "node/cli/jobfile/job_yaml_export.h"
#include "node/cli/jobfile/yaml_writer.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/output/password_hint.h"
#include "node/cli/output/print.h"
#include "node/os/clock.h"
#include "proto/base/name_validation.h"
#include "proto/base/text.h"

// 2023-01-01, the time from which imported interval triggers count. It is fixed so that importing twice gives
// the same jobs.
#define ANCHOR_MS 1672531200000LL

enum { SUFFIX_SIZE = sizeof "-3fa2" - 1, NOTE_SIZE = 1024, NAME_ATTEMPT_COUNT_MAX = 100 };

void import_result_init(struct import_result *imported, struct import_result_machine machine)
{
    *imported = (struct import_result){.machine = machine, .arena = {.ceiling = SIZE_MAX}};
}

void import_result_deinit(struct import_result *imported)
{
    arena_deinit(&imported->arena);
    buffer_deinit(&imported->yaml);
    buffer_deinit(&imported->report);
    buffer_deinit(&imported->advice);
    free(imported->names);
    free(imported->known);
    *imported = (struct import_result){0};
}

// ---- notes and advice ----

void import_result_advise(struct import_result *imported, const char *format, ...)
{
    char text[8 * NOTE_SIZE];
    FORMAT_TEXT(text, format);
    const char *line = arena_text_format(&imported->arena, "%s\n", text);
    if (!imported->advice.size || !memmem(imported->advice.data, imported->advice.size, line, strlen(line)))
        buffer_add_text(&imported->advice, line);
}

void import_result_comment(struct import_result *imported, const char *text)
{
    buffer_add_text(&imported->yaml, *text == '#' ? "  " : "  # ");
    yaml_writer_comment(&imported->yaml, text);
    buffer_add_text(&imported->yaml, "\n");
}

static void add_note(struct import_result_job *job, const char *title, const char *text)
{
    const char *note = arena_text_format(job->arena, "%s: %s", title, text);
    job->notes = job_file_extend(job->arena, job->notes, &job->note_count, &note, sizeof note);
}

void import_result_note_dropped(struct import_result_job *job, const char *format, ...)
{
    char text[NOTE_SIZE];
    FORMAT_TEXT(text, format);
    add_note(job, "not carried over", text);
    job->last_dropped = arena_text_format(job->arena, "%s", text);
    job->dropped_count++;
}

void import_result_note(struct import_result_job *job, const char *format, ...)
{
    char text[NOTE_SIZE];
    FORMAT_TEXT(text, format);
    add_note(job, "note", text);
}

static void report_line(struct import_result *imported, const char *indent, const char *text)
{
    buffer_add_format(&imported->report, "%s%s\n", indent, text);
    import_result_comment(imported, text);
}

// ---- job fields ----

// Returns a copy of the array with space for one more item. The original is left unchanged, because a saved
// copy of the job may still point to it.
static void *copy_with_spare(struct arena *arena, const void *items, size_t count, size_t size)
{
    void *copy = arena_alloc(arena, count + 1, size);
    return count ? memcpy(copy, items, count * size) : copy;
}

const char *import_result_add_trigger(struct import_result_job *job, struct definition_trigger trigger)
{
    struct definition *definition = &job->definition;
    if (definition->trigger_count == LIMIT_TRIGGER_COUNT_MAX)
        return "too many triggers for one job";
    definition->triggers = job_file_extend(job->arena, definition->triggers, &definition->trigger_count,
                                           &trigger, sizeof trigger);
    return NULL;
}

const char *import_result_set_user(struct import_result_job *job, const char *user)
{
    if (!name_is_user(bytes_of_text(user)))
        return arena_text_format(job->arena, "invalid user name %s", user);
    if (job->machine->is_local && !getpwnam(user))
        return arena_text_format(job->arena, "there is no user %s on this machine", user);
    snprintf(job->definition.user, sizeof job->definition.user, "%s", user);
    return NULL;
}

void import_result_set_shell(struct import_result_job *job, const char *shell, const char *command)
{
    const char *const argv[] = {shell, "-c", command};
    if (strcmp(shell, "/bin/sh") == 0) {
        job->definition.shell = command;
        return;
    }
    job->definition.argv = memcpy(arena_alloc(job->arena, 1, sizeof argv), argv, sizeof argv);
    job->definition.argument_count = COUNT_OF(argv);
}

void import_result_set_condition(struct import_result_job *job, enum conditions_kind kind, const char *text)
{
    struct conditions *when = &job->definition.when;
    struct conditions_item *items = copy_with_spare(job->arena, when->items, when->count, sizeof *items);
    size_t at = 0;
    while (at < when->count && items[at].kind != kind)
        at++;
    items[at] = (struct conditions_item){.kind = kind, .text = text};
    *when = (struct conditions){items, MAX_OF(when->count, at + 1)};
}

static size_t variable_index(const struct definition *definition, const char *name)
{
    size_t at = 0;
    while (at < definition->environment_count && strcmp(definition->environment[at].key, name) != 0)
        at++;
    return at;
}

bool import_result_set_variable(struct import_result_job *job, const char *name, const char *value)
{
    struct definition *definition = &job->definition;
    size_t at = variable_index(definition, name);
    if (at == LIMIT_ENVIRONMENT_COUNT_MAX || !*name || strchr(name, '=') ||
        text_starts_with(name, "KATYDID_"))
        return false;
    struct definition_pair *pairs =
        copy_with_spare(job->arena, definition->environment, definition->environment_count, sizeof *pairs);
    pairs[at] = (struct definition_pair){name, value};
    definition->environment = pairs;
    definition->environment_count = MAX_OF(definition->environment_count, at + 1);
    return true;
}

const char *import_result_explain_variable(const struct import_result_job *job, const char *name)
{
    return arena_text_format(
        job->arena,
        "the command would run without the variable %.100s, which a job cannot set; rename "
        "or remove the variable and import again",
        name);
}

const char *import_result_find_variable(const struct import_result_job *job, const char *name)
{
    size_t at = variable_index(&job->definition, name);
    return at < job->definition.environment_count ? job->definition.environment[at].value : NULL;
}

bool import_result_read_size(const char *text, uint64_t base, uint64_t *ret_bytes)
{
    const uint64_t max_bytes = UINT64_C(1) << 44;
    char *end = NULL;
    double plain = ascii_is_digit(*text) ? strtod(text, &end) : 0; // Kubernetes allows "129e6"
    bool is_plain = end && !*end && plain >= 1 && plain <= (double)max_bytes;
    uint64_t bytes = is_plain ? (uint64_t)plain : resources_parse_size(text, base, max_bytes);
    if (bytes)
        *ret_bytes = bytes;
    return bytes != 0;
}

// ---- starting and finishing a job ----

struct import_result_job import_result_begin(struct import_result *imported, const char *source)
{
    struct import_result_job job = {.machine = &imported->machine,
                                    .arena = &imported->arena,
                                    .source = source,
                                    .definition = {.namespace_name = "main",
                                                   .zone = imported->machine.zone,
                                                   .time_limit_ms = DEFINITION_TIME_LIMIT_MS_NONE,
                                                   .privileges = DEFINITION_PRIVILEGES_GAIN,
                                                   .on_lost = DEFINITION_ON_LOST_REPORT}};
    snprintf(job.definition.node, sizeof job.definition.node, "%s",
             imported->machine.node ? imported->machine.node : "");
    return job;
}

static bool is_name_used(const struct import_result *imported, const char *name)
{
    for (size_t i = 0; i < imported->job_count; i++)
        if (strcmp(imported->names[i], name) == 0)
            return true;
    return false;
}

static int rank_match(const struct import_result_known *known, const char *command, const char *schedule)
{
    return 2 * (strcmp(known->command, command) == 0) + (strcmp(known->schedule, schedule) == 0);
}

void import_result_reserve(struct import_result *imported, const char *command, const char *schedule)
{
    for (size_t i = 0; i < imported->known_count; i++) {
        struct import_result_known *known = &imported->known[i];
        if (strcmp(known->command, command) == 0)
            known->rank = MAX_OF(known->rank, rank_match(known, command, schedule));
    }
}

static bool is_name_reserved(const struct import_result *imported, const char *name)
{
    for (size_t i = 0; i < imported->known_count; i++)
        if (imported->known[i].rank && strcmp(imported->known[i].name, name) == 0)
            return true;
    return false;
}

// Returns true if `name` is `full_name`, with or without a task or a hashed suffix.
static bool is_variant(const char *name, const char *full_name)
{
    const size_t size = strnlen(full_name, LIMIT_NAME_SIZE_MAX - SUFFIX_SIZE);
    const char *rest = text_after(name, full_name);
    return (rest && (!rest[0] || text_starts_with(rest, "--"))) ||
           (strncmp(name, full_name, size) == 0 && name_glob("-????", name + size) &&
            strspn(name + size + 1, "0123456789abcdef") == SUFFIX_SIZE - 1);
}

static const char *find_known_name(const struct import_result *imported, const char *full_name,
                                   const char *command, const char *schedule)
{
    const char *name = NULL;
    int best = 0;
    for (size_t i = 0; i < imported->known_count; i++) {
        const struct import_result_known *known = &imported->known[i];
        const int rank = rank_match(known, command, schedule);
        if (rank > best && rank >= known->rank && is_variant(known->name, full_name) &&
            !is_name_used(imported, known->name)) {
            name = known->name;
            best = rank;
        }
    }
    return name;
}

bool import_result_name(struct import_result *imported, struct import_result_hint hint, const char *command,
                        const char *schedule, char ret_name[NAME_SIZE])
{
    struct arena *arena = &imported->arena;
    const char *full_name =
        arena_text_format(arena, "%s.%s", imported->machine.name, arena_text_name(arena, hint.stem, true));
    const char *known = find_known_name(imported, full_name, command, schedule);
    if (known) {
        snprintf(ret_name, NAME_SIZE, "%s", known);
        return true;
    }
    if (hint.task[0])
        full_name = arena_text_format(arena, "%s--%s", full_name, arena_text_name(arena, hint.task, true));
    bool is_truncated = snprintf(ret_name, NAME_SIZE, "%s", full_name) >= NAME_SIZE;
    for (size_t round = 0;
         is_truncated || is_name_used(imported, ret_name) || is_name_reserved(imported, ret_name);
         round++, is_truncated = false) {
        if (round == NAME_ATTEMPT_COUNT_MAX)
            return false;
        AUTO_FREE char *seed = print_new("%s %s %s %zu", full_name, command, round ? schedule : "", round);
        const struct hash hash = hash_tagged("katydid-import-name-1", bytes_of_text(seed));
        snprintf(ret_name, NAME_SIZE, "%.*s-%02x%02x", LIMIT_NAME_SIZE_MAX - SUFFIX_SIZE, full_name,
                 hash.b[0], hash.b[1]);
    }
    return true;
}

void import_result_append(struct import_result *imported, const struct definition *definition)
{
    char hint[PASSWORD_HINT_SIZE];
    if (password_hint_find(definition, hint))
        import_result_advise(imported, "%s", hint);
    job_yaml_print(definition, definition->name, &imported->yaml);
    memcpy(APPEND(imported->names, imported->job_count, imported->name_capacity), definition->name,
           NAME_SIZE);
}

// Fills in the fields that the importer left unset. Interval triggers get the time from which they count, and
// a job that runs at boot and is not restricted to a node is set to run on all nodes.
static void complete(struct import_result_job *job)
{
    static const struct node_id everywhere;
    struct definition *definition = &job->definition;
    struct definition_trigger *triggers =
        copy_with_spare(job->arena, definition->triggers, definition->trigger_count, sizeof *triggers);
    for (size_t i = 0; i < definition->trigger_count; i++) {
        if (triggers[i].kind == DEFINITION_EVERY && !triggers[i].from_end && !triggers[i].anchor_ms)
            triggers[i].anchor_ms =
                ANCHOR_MS + due_offset_ms(triggers[i].period_ms, definition->name, &everywhere) / 1000 * 1000;
        if (triggers[i].kind == DEFINITION_BOOT && !job->machine->node)
            definition->spread = DEFINITION_SPREAD_ALL;
    }
    definition->triggers = triggers;
    definition->note = definition->note && *definition->note ? definition->note : NULL;
}

// Validates the job. Returns NULL, or the error that `apply` would report.
static const char *validate_job(const struct import_result_job *job)
{
    const struct job_schema_context context = {.now_ms = clock_wall_ms()};
    struct job_file_error error = {0};
    CLEANUP(job_set_deinit) struct job_set set = {0};
    CLEANUP(buffer_deinit) struct buffer file = {0};
    if (!job_yaml_can_print(&job->definition))
        return "not a valid job: it is too long, is not UTF-8, or has an invalid name, time zone or path";
    buffer_add_text(&file, "katydid: 1\njobs:\n");
    job_yaml_print(&job->definition, job->definition.name, &file);
    bool is_valid = job_set_add(&set, buffer_view(&file), &context, &error);
    return is_valid ? NULL : arena_text_format(job->arena, "%s", error.text);
}

bool import_result_end(struct import_result *imported, struct import_result_job *job, const char *hint,
                       const char *why)
{
    if (!why && !import_result_name(imported, (struct import_result_hint){hint, ""}, hint, job->source,
                                    job->definition.name))
        why = "too many jobs would have the same name";
    if (!why) {
        complete(job);
        why = validate_job(job);
    }
    buffer_add_text(&imported->yaml, "\n");
    report_line(imported, "", job->source);
    if (why)
        report_line(imported, "    -> ", arena_text_format(job->arena, "not carried over: %s", why));
    else
        buffer_add_format(&imported->report, "    -> job %s\n", job->definition.name);
    // Add the job's notes to the report. For a rejected job, add them only if it was left without a trigger,
    // because the notes then explain the rejection.
    for (size_t i = 0; (!why || !job->definition.trigger_count) && i < job->note_count; i++)
        report_line(imported, "       ", job->notes[i]);
    imported->skipped_count += why != NULL;
    if (why)
        return false;
    import_result_append(imported, &job->definition);
    imported->dropped_count += job->dropped_count;
    return true;
}
