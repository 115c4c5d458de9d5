#include "node/cli/import/kubernetes/cronjob.h"

#include <stdlib.h>
#include <string.h>

#include "node/cli/import/kubernetes/cronjob_schedule.h"
#include "node/cli/jobfile/job_file_yaml_tree.h"
#include "node/cli/output/arena_text.h"
#include "proto/base/text.h"

enum {
    BACKOFF_COUNT_DEFAULT = 6,
    BACKOFF_MS = 10 * 1000, // delay before the first retry; doubled for each further one
    GRACE_MS_DEFAULT = 30 * 1000,
};

struct importer {
    struct import_result *imported;
    const char *path, *user;
};

// ---- YAML tree access ----

static const char *text_of(const struct job_file_node *map, const char *key, const char *fallback)
{
    const struct job_file_node *node = job_file_find(map, key);
    return node && node->kind == JOB_FILE_SCALAR && !arena_text_is_among(node->text, "null ~") ? node->text
                                                                                               : fallback;
}

static size_t count_of(const struct job_file_node *list)
{
    return list && list->kind == JOB_FILE_LIST ? list->count : 0;
}

// Tells the user that each key of `map` was not imported, unless it is listed in `handled`. That list has the
// keys that are imported or have no meaning outside a cluster.
static void report_dropped_keys(struct import_result_job *job, const struct job_file_node *map,
                                const char *handled)
{
    for (size_t i = 0; map && map->kind == JOB_FILE_MAP && i < map->count; i++) {
        const struct job_file_entry *entry = &map->entries[i];
        bool is_empty = entry->value->kind != JOB_FILE_SCALAR && entry->value->count == 0;
        bool is_one = arena_text_is_among(entry->key, "parallelism completions") &&
                      strcmp(text_of(map, entry->key, ""), "1") == 0;
        if (!is_empty && !is_one && !arena_text_is_among(entry->key, handled))
            import_result_note_dropped(job, "line %zu: %s", entry->place.line, entry->key);
    }
}

static uint64_t number_of(struct import_result_job *job, const struct job_file_node *map, const char *key,
                          uint64_t max, uint64_t fallback)
{
    const char *text = text_of(map, key, NULL);
    if (text && !arena_text_number(text, max, &fallback))
        import_result_note_dropped(job, "%s: %s is not a number from 0 to %llu", key, text,
                                   (unsigned long long)max);
    return fallback;
}

static uint64_t span_ms_of(struct import_result_job *job, const struct job_file_node *map, const char *key,
                           uint64_t fallback_ms)
{
    return number_of(job, map, key, LIMIT_PERIOD_MS_MAX / 1000, fallback_ms / 1000) * 1000;
}

// ---- schedule ----

static const char *set_schedule(struct import_result_job *job, const struct job_file_node *spec)
{
    struct definition_trigger trigger = {0};
    const char *text = text_of(spec, "schedule", "");
    job->definition.zone = text_of(spec, "timeZone", job->machine->zone);
    if (text_starts_with(text, "TZ=") || text_starts_with(text, "CRON_TZ=")) {
        text = strchr(text, '=') + 1;
        job->definition.zone = arena_text_trim(job->arena, text, strcspn(text, " "));
        text += strcspn(text, " ");
    }
    const char *why =
        cronjob_schedule_convert(job->arena, arena_text_trim(job->arena, text, strlen(text)), &trigger);
    return why ? why : import_result_add_trigger(job, trigger);
}

static void set_policies(struct import_result_job *job, const struct job_file_node *spec,
                         const struct job_file_node *batch)
{
    struct definition *definition = &job->definition;
    const char *policy = text_of(spec, "concurrencyPolicy", "Allow");
    definition->busy = strcmp(policy, "Forbid") == 0    ? DEFINITION_BUSY_SKIP
                       : strcmp(policy, "Replace") == 0 ? DEFINITION_BUSY_REPLACE
                                                        : DEFINITION_BUSY_ALLOW;
    if (!arena_text_is_among(policy, "Allow Forbid Replace"))
        import_result_note_dropped(job, "concurrencyPolicy: %s", policy);
    definition->catch_up_within_ms =
        span_ms_of(job, spec, "startingDeadlineSeconds", IMPORT_RESULT_CATCH_UP_MS);
    definition->catch_up =
        definition->catch_up_within_ms ? DEFINITION_CATCH_UP_LAST : DEFINITION_CATCH_UP_NONE;
    definition->total_limit_ms = span_ms_of(job, batch, "activeDeadlineSeconds", 0);
    definition->retry_times =
        (uint32_t)number_of(job, batch, "backoffLimit", LIMIT_RETRY_COUNT_MAX, BACKOFF_COUNT_DEFAULT);
    definition->retry_delay_ms = definition->retry_times ? BACKOFF_MS : 0;
    definition->retry_growth_milli = definition->retry_times ? 2000 : 0;
    definition->on_lost = DEFINITION_ON_LOST_RERUN;
    report_dropped_keys(job, spec,
                        "schedule timeZone suspend concurrencyPolicy startingDeadlineSeconds jobTemplate "
                        "successfulJobsHistoryLimit failedJobsHistoryLimit");
    report_dropped_keys(job, batch, "template activeDeadlineSeconds backoffLimit ttlSecondsAfterFinished");
}

// ---- the container ----

// Expands $(NAME) for defined variables, and $$ to a dollar sign. Nested variables can grow exponentially, so
// expansion stops at the size limit of a job.
static const char *expand(struct import_result_job *job, const char *text)
{
    struct buffer out = {0};
    while (*text && out.size <= LIMIT_DEFINITION_SIZE_MAX) {
        size_t size = text_starts_with(text, "$(") ? strcspn(text + 2, ")") : 0;
        const char *value =
            size && text[2 + size]
                ? import_result_find_variable(job, arena_text_trim(job->arena, text + 2, size))
                : NULL;
        buffer_add(&out, value ? value : text, value ? strlen(value) : 1);
        text += value ? size + 3 : text_starts_with(text, "$$") ? 2 : 1;
    }
    return arena_text_from_buffer(job->arena, &out);
}

// Takes the variable from the secret "NAMESPACE.NAME.KEY". Returns false unless `reference` is a secretKeyRef
// that gives a valid name.
static bool add_secret(struct import_result_job *job, const char *space, const char *variable,
                       const struct job_file_node *reference)
{
    struct definition *definition = &job->definition;
    const char *name = text_of(reference, "name", NULL), *key = text_of(reference, "key", NULL);
    if (!name || !key || definition->secret_count == LIMIT_JOB_SECRET_COUNT_MAX)
        return false;
    const struct definition_secret secret = {
        .variable = variable, .name = arena_text_format(job->arena, "%s.%s.%s", space, name, key)};
    definition->secrets =
        job_file_extend(job->arena, definition->secrets, &definition->secret_count, &secret, sizeof secret);
    return name_is_valid(bytes_of_text(secret.name));
}

// Returns an error message if an argument or variable refers to a secret as $(NAME), which only Kubernetes
// expands.
static const char *check_secret_references(const struct import_result_job *job)
{
    const struct definition *definition = &job->definition;
    for (size_t i = 0; i < definition->secret_count; i++) {
        const char *reference = arena_text_format(job->arena, "$(%s)", definition->secrets[i].variable);
        bool is_used = false;
        for (size_t k = 0; k < definition->argument_count; k++)
            is_used |= strstr(definition->argv[k], reference) != NULL;
        for (size_t k = 0; k < definition->environment_count; k++)
            is_used |= strstr(definition->environment[k].value, reference) != NULL;
        if (is_used)
            return arena_text_format(
                job->arena, "%s stands for a secret; let a shell read the variable, and import again",
                reference);
    }
    return NULL;
}

// Returns NULL, or an error message if the job would lack a variable. Any program may read its environment,
// so it does not matter whether the command line mentions the variable.
static const char *set_variables(struct import_result_job *job, const char *space,
                                 const struct job_file_node *container)
{
    const struct job_file_node *list = job_file_find(container, "env");
    if (count_of(job_file_find(container, "envFrom")))
        return "`envFrom` takes variables from the cluster; list them under `env` with a `value` or "
               "`secretKeyRef` and import again";
    for (size_t i = 0; i < count_of(list); i++) {
        const struct job_file_node *item = list->items[i], *source = job_file_find(item, "valueFrom");
        const char *name = text_of(item, "name", "");
        if (add_secret(job, space, name, job_file_find(source, "secretKeyRef")))
            continue;
        if (source && source->kind == JOB_FILE_MAP && source->count)
            return arena_text_format(
                job->arena,
                "line %zu: the variable %s comes from the cluster; replace `valueFrom` with "
                "`value`, which every node can read, or with a short `secretKeyRef`, and import again",
                item->place.line, name);
        if (!import_result_set_variable(job, name, expand(job, text_of(item, "value", ""))))
            return import_result_explain_variable(job, name);
    }
    return NULL;
}

static const char *set_command(struct import_result_job *job, const struct job_file_node *container)
{
    const struct job_file_node *command = job_file_find(container, "command"),
                               *arguments = job_file_find(container, "args");
    size_t first_count = count_of(command), count = first_count + count_of(arguments);
    if (!first_count && command && command->kind != JOB_FILE_LIST)
        return "`command` must be a list";
    if (!first_count && !*text_of(container, "image", ""))
        return "neither `command` nor `image` is set";
    const char **argv = arena_alloc(job->arena, count, sizeof *argv);
    for (size_t i = 0; i < count; i++) {
        const struct job_file_node *word =
            i < first_count ? command->items[i] : arguments->items[i - first_count];
        if (word->kind != JOB_FILE_SCALAR)
            return arena_text_format(job->arena, "line %zu: an argument must be a string", word->place.line);
        argv[i] = expand(job, word->text);
    }
    job->definition.argv = argv;
    job->definition.argument_count = count;
    return arguments && arguments->kind != JOB_FILE_LIST ? "`args` must be a list" : NULL;
}

static void set_limits(struct import_result_job *job, const struct job_file_node *limits)
{
    const char *memory = text_of(limits, "memory", NULL), *cpu = text_of(limits, "cpu", NULL);
    bool is_binary = memory && arena_text_ends_with(memory, "i");
    char *unit;
    if (memory && !import_result_read_size(arena_text_trim(job->arena, memory, strlen(memory) - is_binary),
                                           is_binary ? 1024 : 1000, &job->definition.memory_limit_bytes))
        import_result_note_dropped(job, "the memory limit %s", memory);
    double milli = cpu ? strtod(cpu, &unit) * (arena_text_ends_with(cpu, "m") ? 1 : 1000) : 0;
    if (cpu && milli >= 10 && milli <= 1024000 && (!*unit || strcmp(unit, "m") == 0))
        job->definition.cpu_limit_milli = (uint32_t)(milli + 0.5);
    else if (cpu)
        import_result_note_dropped(job, "the cpu limit %s", cpu);
    report_dropped_keys(job, limits, "memory cpu");
}

// Names the registry that Kubernetes assumes, because podman assumes none.
static const char *qualify_image(struct arena *arena, const char *image)
{
    const size_t size = strcspn(image, "/");
    const bool has_registry =
        image[size] && (strcspn(image, ".:") < size || text_starts_with(image, "localhost/"));
    return has_registry ? image : arena_text_format(arena, "docker.io/%s", image);
}

// Moves the job's arguments, variables, directory and limits into a container of `image`.
static void run_in_container(struct import_result_job *job, const char *image)
{
    static const char ENGINE[] = "\"$(command -v podman || echo docker)\"";
    struct definition *definition = &job->definition;
    struct arena *arena = job->arena;
    struct buffer out = {0};
    buffer_add_format(&out, "exec %s run --rm --name katydid-$KATYDID_RUN", ENGINE);
    for (size_t i = 0; i < definition->environment_count; i++)
        buffer_add_format(&out, " --env %s=%s", arena_text_quote(arena, definition->environment[i].key),
                          arena_text_quote(arena, definition->environment[i].value));
    for (size_t i = 0; i < definition->secret_count; i++)
        buffer_add_format(&out, " --env %s", arena_text_quote(arena, definition->secrets[i].variable));
    if (definition->directory)
        buffer_add_format(&out, " --workdir %s", arena_text_quote(arena, definition->directory));
    if (definition->memory_limit_bytes)
        buffer_add_format(&out, " --memory %llu", (unsigned long long)definition->memory_limit_bytes);
    if (definition->cpu_limit_milli)
        buffer_add_format(&out, " --cpus %g", definition->cpu_limit_milli / 1000.0);
    buffer_add_format(&out, " -- %s", arena_text_quote(arena, qualify_image(arena, image)));
    for (size_t i = 0; i < definition->argument_count; i++)
        buffer_add_format(&out, " %s", arena_text_quote(arena, definition->argv[i]));
    definition->shell = arena_text_from_buffer(arena, &out);
    definition->finally = arena_text_format(arena, "%s rm -f katydid-$KATYDID_RUN", ENGINE);
    definition->argument_count = definition->environment_count = 0;
    definition->memory_limit_bytes = definition->cpu_limit_milli = 0;
    definition->directory = NULL;
    if (strcmp(definition->user, "root") != 0) // rootless podman needs newuidmap
        definition->privileges = DEFINITION_PRIVILEGES_GAIN;
    import_result_note(job, "the node needs podman or docker, and access to the image's registry");
}

static const char *set_pod(struct import_result_job *job, const char *space, const struct job_file_node *pod)
{
    const struct job_file_node *containers = job_file_find(pod, "containers");
    if (count_of(containers) != 1 || count_of(job_file_find(pod, "initContainers")))
        return "the pod must have exactly one container, because a job has one command";
    const struct job_file_node *container = containers->items[0];
    const char *why = set_variables(job, space, container);
    if (why || (why = set_command(job, container)) || (why = check_secret_references(job)))
        return why;
    job->definition.directory = text_of(container, "workingDir", NULL);
    job->definition.time_limit_ms =
        span_ms_of(job, pod, "activeDeadlineSeconds", DEFINITION_TIME_LIMIT_MS_NONE);
    job->definition.grace_ms = span_ms_of(job, pod, "terminationGracePeriodSeconds", GRACE_MS_DEFAULT);
    set_limits(job, job_file_find(job_file_find(container, "resources"), "limits"));
    job->definition.privileges = DEFINITION_PRIVILEGES_FIXED;
    if (count_of(job_file_find(container, "command")))
        import_result_note_dropped(job,
                                   "the image %s: the command runs directly on the host and sees its files",
                                   text_of(container, "image", "(none)"));
    else
        run_in_container(job, text_of(container, "image", ""));
    report_dropped_keys(
        job, container,
        "name image imagePullPolicy command args env workingDir resources terminationMessagePath "
        "terminationMessagePolicy");
    report_dropped_keys(
        job, pod,
        "containers restartPolicy activeDeadlineSeconds terminationGracePeriodSeconds imagePullSecrets "
        "dnsPolicy schedulerName");
    return NULL;
}

// ---- documents ----

static const char *make_job(const struct importer *importer, struct import_result_job *job, const char *space,
                            const struct job_file_node *spec)
{
    const struct job_file_node *batch = job_file_find(job_file_find(spec, "jobTemplate"), "spec");
    if (arena_text_is_among(text_of(spec, "suspend", ""), "true True TRUE yes on"))
        return "it is suspended";
    const char *why = import_result_set_user(job, importer->user);
    if (why || (why = set_schedule(job, spec)) ||
        (why = set_pod(job, space, job_file_find(job_file_find(batch, "template"), "spec"))))
        return why;
    set_policies(job, spec, batch);
    return NULL;
}

static void import_object(struct importer *importer, const struct job_file_node *object)
{
    struct arena *arena = &importer->imported->arena;
    const struct job_file_node *items = job_file_find(object, "items"),
                               *metadata = job_file_find(object, "metadata");
    for (size_t i = 0; i < count_of(items); i++)
        import_object(importer, items->items[i]);
    if (strcmp(text_of(object, "kind", ""), "CronJob") != 0)
        return;
    const char *name = text_of(metadata, "name", "cronjob"), *space = text_of(metadata, "namespace", NULL);
    struct import_result_job job =
        import_result_begin(importer->imported, arena_text_format(arena, "%s:%zu: CronJob %s", importer->path,
                                                                  object->place.line, name));
    const char *hint = arena_text_format(arena, "%s.cronjob.%s", space ? space : "default", name);
    const char *why = make_job(importer, &job, space ? space : "default", job_file_find(object, "spec"));
    if (!import_result_end(importer->imported, &job, hint, why))
        return;
    for (size_t i = 0; i < job.definition.secret_count; i++)
        import_result_advise(importer->imported,
                             "copy a secret from the cluster before its job is due: `katydid secret set %s`",
                             job.definition.secrets[i].name);
    import_result_advise(importer->imported,
                         "after `katydid apply`, suspend the old CronJob, or the command will run twice: "
                         "kubectl%s%s patch cronjob %s -p '{\"spec\":{\"suspend\":true}}'",
                         space ? " -n " : "", space ? arena_text_quote(arena, space) : "",
                         arena_text_quote(arena, name));
}

static void shift_lines(struct job_file_node *node, size_t by)
{
    node->place.line += by;
    for (size_t i = 0; node->kind != JOB_FILE_SCALAR && i < node->count; i++) {
        if (node->kind == JOB_FILE_MAP)
            node->entries[i].place.line += by;
        shift_lines(node->kind == JOB_FILE_MAP ? node->entries[i].value : node->items[i], by);
    }
}

// Imports one YAML document. `lines_before` is the number of lines that precede it in the file. A parse error
// is reported only if the text mentions CronJob.
static void import_document(struct importer *importer, const char *text, size_t lines_before)
{
    struct arena *arena = &importer->imported->arena;
    struct job_file_node *root;
    struct job_file_error error;
    if (!strstr(text, "CronJob"))
        return;
    if (job_file_parse(bytes_of_text(text), arena, &root, &error)) {
        shift_lines(root, lines_before);
        import_object(importer, root);
        return;
    }
    struct import_result_job job =
        import_result_begin(importer->imported, arena_text_format(arena, "%s:%zu", importer->path,
                                                                  lines_before + error.place.line));
    (void)import_result_end(
        importer->imported, &job, "",
        arena_text_format(arena, "%s; import the output of `kubectl get cronjobs -o yaml` instead",
                          error.text));
}

const char *cronjob_import(struct import_result *imported, const char *path, const char *user)
{
    struct importer importer = {.imported = imported, .path = path, .user = user};
    struct buffer document = {0};
    const char *text, *why = arena_text_read_file(&imported->arena, path, &text);
    if (why)
        return arena_text_format(&imported->arena, "%s: %s", path, why);
    for (size_t number = 1, before = 0; *text; number++) {
        const char *line = arena_text_next_line(&imported->arena, &text);
        bool is_separator = text_starts_with(line, "---") && strchr(" \t", line[3]);
        buffer_add_text(&document, is_separator ? "" : line);
        buffer_add_text(&document, "\n");
        if (!is_separator && *text)
            continue;
        import_document(&importer, arena_text_from_buffer(&imported->arena, &document), before);
        before = number;
    }
    return NULL;
}
