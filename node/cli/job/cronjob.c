#include "node/cli/job/cronjob.h"

#include <stdlib.h>
#include <string.h>

#include "node/cli/job/job_file.h"
#include "node/cli/job/wording.h"
#include "node/core/calendar/shorthand.h"
#include "proto/text.h"

enum {
    BACKOFF_COUNT_DEFAULT = 6,
    BACKOFF_MS = 10 * 1000, // doubled each time
    GRACE_MS_DEFAULT = 30 * 1000,
};

struct reading {
    struct carried *carried;
    const char *path, *user;
};

// ---- the tree ----

static const char *text_of(const struct job_file_node *map, const char *key, const char *fallback)
{
    const struct job_file_node *node = job_file_find(map, key);
    return node && node->kind == JOB_FILE_SCALAR && !wording_is_among(node->text, "null ~") ? node->text
                                                                                            : fallback;
}

static size_t count_of(const struct job_file_node *list)
{
    return list && list->kind == JOB_FILE_LIST ? list->count : 0;
}

// `known`: keys that are carried over, or mean nothing outside a cluster.
static void lose_rest(struct carried_job *job, const struct job_file_node *map, const char *known)
{
    for (size_t i = 0; map && map->kind == JOB_FILE_MAP && i < map->count; i++) {
        const struct job_file_entry *entry = &map->entries[i];
        bool is_empty = entry->value->kind != JOB_FILE_SCALAR && entry->value->count == 0;
        bool is_one = wording_is_among(entry->key, "parallelism completions") &&
                      strcmp(text_of(map, entry->key, ""), "1") == 0;
        if (!is_empty && !is_one && !wording_is_among(entry->key, known))
            carried_lose(job, "line %zu: %s", entry->place.line, entry->key);
    }
}

static uint64_t number_of(struct carried_job *job, const struct job_file_node *map, const char *key,
                          uint64_t most, uint64_t fallback)
{
    const char *text = text_of(map, key, NULL);
    if (text && !wording_number(text, most, &fallback))
        carried_lose(job, "%s: %s is no number up to %llu", key, text, (unsigned long long)most);
    return fallback;
}

static uint64_t span_ms_of(struct carried_job *job, const struct job_file_node *map, const char *key,
                           uint64_t fallback_ms)
{
    return number_of(job, map, key, LIMIT_PERIOD_MS_MAX / 1000, fallback_ms / 1000) * 1000;
}

// ---- when ----

// There a star with a step restricts a day field like any range, and the week ends at 6.
static const char *spell_days(struct arena *arena, const char *field, const char *all, const char *end)
{
    struct buffer out = {0};
    while (*field) {
        const char *item = wording_trim(arena, field, strcspn(field, ",")), *step = strchr(item, '/');
        field += strcspn(field, ",");
        if (step && strchr("*?", *item))
            item = strcmp(step, "/1") == 0 ? "*" : wording_format(arena, "%s%s", all, step);
        else if (step && !strchr(item, '-'))
            item = wording_format(arena, "%.*s%s%s", (int)(step - item), item, end, step);
        buffer_add_text(&out, item);
        buffer_add_text(&out, *field ? "," : "");
        field += *field == ',';
    }
    return wording_of(arena, &out);
}

// NULL: it has not five fields.
static const char *spell_expression(struct arena *arena, const char *text)
{
    const char *fields[5];
    for (size_t i = 0; i < COUNT_OF(fields); i++)
        fields[i] = wording_take_word(arena, &text);
    if (*text || !*fields[4])
        return NULL;
    return wording_format(arena, "%s %s %s %s %s", fields[0], fields[1],
                          spell_days(arena, fields[2], "1-31", ""), fields[3],
                          spell_days(arena, fields[4], "0-6", "-6"));
}

static const char *set_schedule(struct carried_job *job, const struct job_file_node *spec)
{
    struct definition_trigger trigger = {.kind = DEFINITION_EVERY};
    struct trigger_error error;
    const char *text = text_of(spec, "schedule", "");
    job->definition.zone = text_of(spec, "timeZone", job->machine->zone);
    if (text_starts_with(text, "TZ=") || text_starts_with(text, "CRON_TZ=")) {
        text = strchr(text, '=') + 1;
        job->definition.zone = wording_trim(job->arena, text, strcspn(text, " "));
        text += strcspn(text, " ");
    }
    text = wording_trim(job->arena, text, strlen(text));
    if (shorthand_read(text, &trigger.period_ms, &error) == SHORTHAND_EVERY)
        return carried_add_trigger(job, trigger);
    trigger = (struct definition_trigger){
        .kind = DEFINITION_CRON, .expression = *text == '@' ? text : spell_expression(job->arena, text)};
    return trigger.expression ? carried_add_trigger(job, trigger) : "a schedule has five fields";
}

static void set_policies(struct carried_job *job, const struct job_file_node *spec,
                         const struct job_file_node *batch)
{
    struct definition *definition = &job->definition;
    const char *policy = text_of(spec, "concurrencyPolicy", "Allow");
    definition->busy = strcmp(policy, "Forbid") == 0    ? DEFINITION_BUSY_SKIP
                       : strcmp(policy, "Replace") == 0 ? DEFINITION_BUSY_REPLACE
                                                        : DEFINITION_BUSY_ALLOW;
    if (!wording_is_among(policy, "Allow Forbid Replace"))
        carried_lose(job, "concurrencyPolicy: %s", policy);
    definition->catch_up_within_ms = span_ms_of(job, spec, "startingDeadlineSeconds", CARRIED_CATCH_UP_MS);
    definition->catch_up =
        definition->catch_up_within_ms ? DEFINITION_CATCH_UP_LAST : DEFINITION_CATCH_UP_NONE;
    definition->total_limit_ms = span_ms_of(job, batch, "activeDeadlineSeconds", 0);
    definition->retry_times =
        (uint32_t)number_of(job, batch, "backoffLimit", LIMIT_RETRY_COUNT_MAX, BACKOFF_COUNT_DEFAULT);
    definition->retry_delay_ms = definition->retry_times ? BACKOFF_MS : 0;
    definition->retry_growth_milli = definition->retry_times ? 2000 : 0;
    definition->on_lost = DEFINITION_ON_LOST_RERUN;
    definition->privileges = DEFINITION_PRIVILEGES_FIXED;
    lose_rest(job, spec,
              "schedule timeZone suspend concurrencyPolicy startingDeadlineSeconds jobTemplate "
              "successfulJobsHistoryLimit failedJobsHistoryLimit");
    lose_rest(job, batch, "template activeDeadlineSeconds backoffLimit ttlSecondsAfterFinished");
}

// ---- the container ----

// $(NAME) is a variable that is set; $$ is a dollar. Variables can double each other: it ends where no job
// could hold it.
static const char *expand(struct carried_job *job, const char *text)
{
    struct buffer out = {0};
    while (*text && out.size <= LIMIT_DEFINITION_SIZE_MAX) {
        size_t size = text_starts_with(text, "$(") ? strcspn(text + 2, ")") : 0;
        const char *value = size && text[2 + size]
                                ? carried_find_variable(job, wording_trim(job->arena, text + 2, size))
                                : NULL;
        buffer_add(&out, value ? value : text, value ? strlen(value) : 1);
        text += value ? size + 3 : text_starts_with(text, "$$") ? 2 : 1;
    }
    return wording_of(job->arena, &out);
}

static void set_variables(struct carried_job *job, const struct job_file_node *list)
{
    for (size_t i = 0; i < count_of(list); i++) {
        const struct job_file_node *item = list->items[i];
        const char *name = text_of(item, "name", "");
        if (job_file_find(item, "valueFrom") ||
            !carried_set_variable(job, name, expand(job, text_of(item, "value", ""))))
            carried_lose(job, "line %zu: the variable %s", item->place.line, name);
    }
}

static const char *set_command(struct carried_job *job, const struct job_file_node *container)
{
    const struct job_file_node *command = job_file_find(container, "command"),
                               *arguments = job_file_find(container, "args");
    size_t first_count = count_of(command), count = first_count + count_of(arguments);
    if (!first_count)
        return wording_format(job->arena, "it has no `command`: what it runs is written in its image, %s",
                              text_of(container, "image", "which is missing"));
    const char **argv = arena_take(job->arena, count, sizeof *argv);
    for (size_t i = 0; i < count; i++) {
        const struct job_file_node *word =
            i < first_count ? command->items[i] : arguments->items[i - first_count];
        if (word->kind != JOB_FILE_SCALAR)
            return wording_format(job->arena, "line %zu: an argument is a text", word->place.line);
        argv[i] = expand(job, word->text);
    }
    job->definition.argv = argv;
    job->definition.argument_count = count;
    return arguments && arguments->kind != JOB_FILE_LIST ? "`args` is a list" : NULL;
}

static void set_limits(struct carried_job *job, const struct job_file_node *limits)
{
    const char *memory = text_of(limits, "memory", NULL), *cpu = text_of(limits, "cpu", NULL);
    bool is_binary = memory && wording_ends(memory, "i");
    char *unit;
    if (memory && !carried_read_size(wording_trim(job->arena, memory, strlen(memory) - is_binary),
                                     is_binary ? 1024 : 1000, &job->definition.memory_limit_bytes))
        carried_lose(job, "the limit of memory, %s", memory);
    double milli = cpu ? strtod(cpu, &unit) * (wording_ends(cpu, "m") ? 1 : 1000) : 0;
    if (cpu && milli >= 10 && milli <= 1024000 && (!*unit || strcmp(unit, "m") == 0))
        job->definition.cpu_limit_milli = (uint32_t)(milli + 0.5);
    else if (cpu)
        carried_lose(job, "the limit of cpu, %s", cpu);
    lose_rest(job, limits, "memory cpu");
}

static const char *set_pod(struct carried_job *job, const struct job_file_node *pod)
{
    const struct job_file_node *containers = job_file_find(pod, "containers");
    if (count_of(containers) != 1 || count_of(job_file_find(pod, "initContainers")))
        return "a job has one command, and its pod has not exactly one container";
    const struct job_file_node *container = containers->items[0];
    set_variables(job, job_file_find(container, "env"));
    const char *why = set_command(job, container);
    if (why)
        return why;
    carried_lose(job, "the image %s: the command runs on the machine itself and sees its files",
                 text_of(container, "image", "(none)"));
    job->definition.directory = text_of(container, "workingDir", NULL);
    job->definition.time_limit_ms =
        span_ms_of(job, pod, "activeDeadlineSeconds", DEFINITION_TIME_LIMIT_MS_NONE);
    job->definition.grace_ms = span_ms_of(job, pod, "terminationGracePeriodSeconds", GRACE_MS_DEFAULT);
    set_limits(job, job_file_find(job_file_find(container, "resources"), "limits"));
    lose_rest(job, container,
              "name image imagePullPolicy command args env workingDir resources terminationMessagePath "
              "terminationMessagePolicy");
    lose_rest(job, pod,
              "containers restartPolicy activeDeadlineSeconds terminationGracePeriodSeconds imagePullSecrets "
              "dnsPolicy schedulerName");
    return NULL;
}

// ---- documents ----

static const char *make_job(const struct reading *reading, struct carried_job *job,
                            const struct job_file_node *spec)
{
    const struct job_file_node *batch = job_file_find(job_file_find(spec, "jobTemplate"), "spec");
    if (wording_is_among(text_of(spec, "suspend", ""), "true True TRUE yes on"))
        return "it is suspended";
    const char *why = carried_set_user(job, reading->user);
    if (why || (why = set_schedule(job, spec)) ||
        (why = set_pod(job, job_file_find(job_file_find(batch, "template"), "spec"))))
        return why;
    set_policies(job, spec, batch);
    return NULL;
}

static void take_object(struct reading *reading, const struct job_file_node *object)
{
    struct arena *arena = &reading->carried->arena;
    const struct job_file_node *items = job_file_find(object, "items"),
                               *about = job_file_find(object, "metadata");
    for (size_t i = 0; i < count_of(items); i++)
        take_object(reading, items->items[i]);
    if (strcmp(text_of(object, "kind", ""), "CronJob") != 0)
        return;
    const char *name = text_of(about, "name", "cronjob"), *space = text_of(about, "namespace", NULL);
    struct carried_job job =
        carried_begin(reading->carried,
                      wording_format(arena, "%s:%zu: CronJob %s", reading->path, object->place.line, name));
    const char *hint = wording_format(arena, "%s.cronjob.%s", space ? space : "default", name);
    if (carried_end(reading->carried, &job, hint, make_job(reading, &job, job_file_find(object, "spec"))))
        carried_advise(reading->carried,
                       "after apply, suspend the old one or it runs twice: kubectl%s%s patch cronjob %s -p "
                       "'{\"spec\":{\"suspend\":true}}'",
                       space ? " -n " : "", space ? wording_quote(arena, space) : "",
                       wording_quote(arena, name));
}

static void move_lines(struct job_file_node *node, size_t by)
{
    node->place.line += by;
    for (size_t i = 0; node->kind != JOB_FILE_SCALAR && i < node->count; i++) {
        if (node->kind == JOB_FILE_MAP)
            node->entries[i].place.line += by;
        move_lines(node->kind == JOB_FILE_MAP ? node->entries[i].value : node->items[i], by);
    }
}

// A document that cannot be read matters only if it may be a CronJob. `lines_before`: of the file.
static void take_document(struct reading *reading, const char *text, size_t lines_before)
{
    struct arena *arena = &reading->carried->arena;
    struct job_file_node *root;
    struct job_file_error error;
    if (!strstr(text, "CronJob"))
        return;
    if (job_file_parse(bytes_of_text(text), arena, &root, &error)) {
        move_lines(root, lines_before);
        take_object(reading, root);
        return;
    }
    struct carried_job job = carried_begin(
        reading->carried, wording_format(arena, "%s:%zu", reading->path, lines_before + error.place.line));
    (void)carried_end(
        reading->carried, &job, "",
        wording_format(arena, "%s; `kubectl get cronjobs -o yaml` prints what can be read", error.text));
}

const char *cronjob_import(struct carried *carried, const char *path, const char *user)
{
    struct reading reading = {.carried = carried, .path = path, .user = user};
    struct buffer document = {0};
    const char *text, *why = wording_read_file(&carried->arena, path, &text);
    if (why)
        return wording_format(&carried->arena, "%s: %s", path, why);
    for (size_t number = 1, before = 0; *text; number++) {
        const char *line = wording_take_line(&carried->arena, &text);
        bool is_border = text_starts_with(line, "---") && strchr(" \t", line[3]);
        buffer_add_text(&document, is_border ? "" : line);
        buffer_add_text(&document, "\n");
        if (!is_border && *text)
            continue;
        take_document(&reading, wording_of(&carried->arena, &document), before);
        before = number;
    }
    return NULL;
}
