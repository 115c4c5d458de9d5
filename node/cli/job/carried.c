#include "node/cli/job/carried.h"

#include <pwd.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/job/job_set.h"
#include "node/cli/job/job_yaml.h"
#include "node/cli/job/wording.h"
#include "node/cli/job/yaml_writer.h"
#include "node/core/calendar/ascii.h"
#include "node/core/calendar/due.h"
#include "node/io/clock.h"
#include "proto/name.h"

#define ANCHOR_MS 1672531200000LL // 2023-01-01; not now, so that a second import says the same

enum { NOTE_ROOM = 1024 };

struct carried_note {
    const char *text;
    const struct carried_note *before;
};

void carried_init(struct carried *carried, struct carried_machine machine)
{
    *carried = (struct carried){.machine = machine, .arena = {.ceiling = SIZE_MAX}};
}

void carried_deinit(struct carried *carried)
{
    arena_deinit(&carried->arena);
    buffer_deinit(&carried->yaml);
    buffer_deinit(&carried->map);
    buffer_deinit(&carried->advice);
    free(carried->names);
    *carried = (struct carried){0};
}

// ---- what is said ----

void carried_advise(struct carried *carried, const char *format, ...)
{
    char text[8 * NOTE_ROOM];
    FORMAT_TEXT(text, format);
    buffer_add_text(&carried->advice, text);
    buffer_add_text(&carried->advice, "\n");
}

static void add_note(struct carried_job *job, const char *title, const char *text)
{
    struct carried_note *note = arena_take(job->arena, 1, sizeof *note);
    *note = (struct carried_note){wording_format(job->arena, "%s: %s", title, text), job->notes};
    job->notes = note;
}

void carried_lose(struct carried_job *job, const char *format, ...)
{
    char text[NOTE_ROOM];
    FORMAT_TEXT(text, format);
    add_note(job, "not carried over", text);
    job->last_lost = wording_format(job->arena, "%s", text);
    job->lost_count++;
}

void carried_remark(struct carried_job *job, const char *format, ...)
{
    char text[NOTE_ROOM];
    FORMAT_TEXT(text, format);
    add_note(job, "note", text);
}

static void say(struct carried *carried, const char *indent, const char *text)
{
    buffer_add_text(&carried->map, wording_format(&carried->arena, "%s%s\n", indent, text));
    buffer_add_text(&carried->yaml, "  # ");
    yaml_writer_comment(&carried->yaml, text);
    buffer_add_text(&carried->yaml, "\n");
}

static void say_notes(struct carried *carried, const struct carried_job *job)
{
    const char **texts = NULL;
    size_t count = 0, capacity = 0;
    for (const struct carried_note *note = job->notes; note; note = note->before)
        *APPEND(texts, count, capacity) = note->text;
    while (count)
        say(carried, "       ", texts[--count]);
    free(texts);
}

// ---- parts of a job ----

// A copy with room for one more, so that earlier states of the job keep theirs.
static void *longer(struct arena *arena, const void *items, size_t count, size_t size)
{
    void *copy = arena_take(arena, count + 1, size);
    return count ? memcpy(copy, items, count * size) : copy;
}

const char *carried_add_trigger(struct carried_job *job, struct definition_trigger trigger)
{
    struct definition *definition = &job->definition;
    if (definition->trigger_count == LIMIT_TRIGGER_COUNT_MAX)
        return "it has more times than a job may have";
    struct definition_trigger *triggers =
        longer(job->arena, definition->triggers, definition->trigger_count, sizeof trigger);
    triggers[definition->trigger_count++] = trigger;
    definition->triggers = triggers;
    return NULL;
}

const char *carried_set_user(struct carried_job *job, const char *user)
{
    if (!name_is_user(bytes_of_text(user)))
        return wording_format(job->arena, "a job cannot have the user %s", user);
    if (job->machine->is_here && !getpwnam(user))
        return wording_format(job->arena, "there is no user %s on this machine", user);
    snprintf(job->definition.user, sizeof job->definition.user, "%s", user);
    return NULL;
}

void carried_set_condition(struct carried_job *job, enum conditions_kind kind, const char *text)
{
    struct conditions *when = &job->definition.when;
    struct conditions_item *items = longer(job->arena, when->items, when->count, sizeof *items);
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

bool carried_set_variable(struct carried_job *job, const char *name, const char *value)
{
    struct definition *definition = &job->definition;
    size_t at = variable_index(definition, name);
    if (at == LIMIT_ENVIRONMENT_COUNT_MAX || !*name || strchr(name, '=') || wording_begins(name, "KATYDID_"))
        return false;
    struct definition_pair *pairs =
        longer(job->arena, definition->environment, definition->environment_count, sizeof *pairs);
    pairs[at] = (struct definition_pair){name, value};
    definition->environment = pairs;
    definition->environment_count = MAX_OF(definition->environment_count, at + 1);
    return true;
}

const char *carried_find_variable(const struct carried_job *job, const char *name)
{
    size_t at = variable_index(&job->definition, name);
    return at < job->definition.environment_count ? job->definition.environment[at].value : NULL;
}

bool carried_read_size(const char *text, uint64_t base, uint64_t *ret_bytes)
{
    const uint64_t max_bytes = UINT64_C(1) << 44;
    char *end;
    double plain = ascii_is_digit(*text) ? strtod(text, &end) : 0; // Kubernetes allows "129e6"
    bool is_plain = plain >= 1 && !*end && plain <= (double)max_bytes;
    uint64_t bytes = is_plain ? (uint64_t)plain : resources_parse_size(text, base, max_bytes);
    if (bytes)
        *ret_bytes = bytes;
    return bytes != 0;
}

// ---- whole jobs ----

struct carried_job carried_begin(struct carried *carried, const char *source)
{
    struct carried_job job = {.machine = &carried->machine,
                              .arena = &carried->arena,
                              .source = source,
                              .definition = {.namespace_name = "main",
                                             .zone = carried->machine.zone,
                                             .time_limit_ms = DEFINITION_TIME_LIMIT_MS_NONE,
                                             .privileges = DEFINITION_PRIVILEGES_GAIN,
                                             .on_lost = DEFINITION_ON_LOST_REPORT}};
    snprintf(job.definition.node, sizeof job.definition.node, "%s",
             carried->machine.node ? carried->machine.node : "");
    return job;
}

static bool is_given(const struct carried *carried, const char *name)
{
    for (size_t i = 0; i < carried->job_count; i++)
        if (strcmp(carried->names[i], name) == 0)
            return true;
    return false;
}

// One that is too long or taken ends in digits made of the whole, which stay when other jobs come and go.
static void give_name(struct carried *carried, const char *hint, char ret_name[NAME_ROOM])
{
    const char *whole = wording_format(&carried->arena, "%s.%s", carried->machine.name, hint);
    const char *plain = wording_name(&carried->arena, whole, true);
    bool is_cut = snprintf(ret_name, NAME_ROOM, "%s", plain) >= NAME_ROOM;
    for (struct hash hash = hash_tagged("katydid-import-name-1", bytes_of_text(whole));
         is_cut || is_given(carried, ret_name); is_cut = false) {
        snprintf(ret_name, NAME_ROOM, "%.54s-%02x%02x%02x%02x", plain, hash.b[0], hash.b[1], hash.b[2],
                 hash.b[3]);
        hash = hash_tagged("katydid-import-name-1", bytes_of(hash.b, sizeof hash.b));
    }
}

// Periods get their phase, and what happens on one machine its place.
static void complete(struct carried_job *job)
{
    static const struct node_id everywhere;
    struct definition *definition = &job->definition;
    struct definition_trigger *triggers =
        longer(job->arena, definition->triggers, definition->trigger_count, sizeof *triggers);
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

// NULL, or what `apply` would say of it.
static const char *find_fault(const struct carried_job *job)
{
    const struct job_schema_context context = {.now_ms = clock_wall_ms()};
    struct job_file_error error = {0};
    struct job_set set = {0};
    struct buffer file = {0};
    if (!job_yaml_can_print(&job->definition))
        return "it does not fit a job: too long, not UTF-8, or with a name, zone or path that a job cannot "
               "have";
    buffer_add_text(&file, "katydid: 1\njobs:\n");
    job_yaml_print(&job->definition, job->definition.name, &file);
    bool is_fine = job_set_add(&set, buffer_view(&file), &context, &error);
    const char *fault = is_fine ? NULL : wording_format(job->arena, "%s", error.text);
    job_set_deinit(&set);
    buffer_deinit(&file);
    return fault;
}

bool carried_end(struct carried *carried, struct carried_job *job, const char *hint, const char *why)
{
    if (!why) {
        give_name(carried, hint, job->definition.name);
        complete(job);
        why = find_fault(job);
    }
    buffer_add_text(&carried->yaml, "\n");
    say(carried, "", job->source);
    if (why)
        say(carried, "    -> ", wording_format(job->arena, "not carried over: %s", why));
    else
        buffer_add_text(&carried->map, wording_format(job->arena, "    -> job %s\n", job->definition.name));
    if (!why || !job->definition.trigger_count) // else they speak of a job that is not there
        say_notes(carried, job);
    carried->left_count += why != NULL;
    if (why)
        return false;
    job_yaml_print(&job->definition, job->definition.name, &carried->yaml);
    memcpy(APPEND(carried->names, carried->job_count, carried->name_capacity), job->definition.name,
           NAME_ROOM);
    carried->lost_count += job->lost_count;
    return true;
}
