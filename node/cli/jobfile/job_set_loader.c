#include "node/cli/jobfile/job_set_loader.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/cli/files/safe_path.h"
#include "node/cli/jobfile/job_change.h"
#include "node/cli/jobfile/job_keys.h"
#include "node/cli/jobfile/job_yaml_export.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/output/print.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "proto/base/text.h"

void job_set_deinit(struct job_set *set)
{
    arena_deinit(&set->arena);
    free(set->jobs);
    *set = (struct job_set){0};
}

struct named {
    struct tree_node by_name; // must be first: tree nodes are cast to this struct
    char name[];
};

static int compare_named(const struct tree_node *node, const void *name)
{
    return strcmp(((const struct named *)(const void *)node)->name, name);
}

// Adds a name to the set. Returns false if it is already present.
static bool add_name(struct job_set *set, const char *name)
{
    if (tree_find(&set->names, name))
        return false;
    size_t size = strlen(name) + 1;
    // Cannot fail, because the parser removed the arena's size limit
    struct named *named = arena_alloc(&set->arena, 1, sizeof *named + size);
    assert(named);
    memcpy(named->name, name, size);
    set->names.compare = compare_named;
    tree_add(&set->names, &named->by_name, named->name);
    return true;
}

bool job_set_has_namespace(const struct job_set *set, const char *namespace_name)
{
    return tree_find(&set->names, namespace_name) != NULL;
}

bool job_set_has_job(const struct job_set *set, const char *namespace_name, const char *name)
{
    char job[NAME_JOB_SIZE];
    name_join_job(namespace_name, name, job);
    return tree_find(&set->names, job) != NULL;
}

// Parses a job name: either "namespace/name", or "name" in the file's namespace.
static bool read_name(const struct job_file_entry *entry, const char *namespace_name,
                      struct definition *definition, struct job_file_error *error)
{
    char prefix[NAME_SIZE];
    if (!name_split_job(entry->key, prefix, definition->name))
        return job_file_fail(error, entry->place,
                             "`%.80s` is not a valid job name: use at most %d letters, digits, `.`, `_` and "
                             "`-`, starting with a letter or digit",
                             entry->key, LIMIT_NAME_SIZE_MAX);
    snprintf(definition->namespace_name, NAME_SIZE, "%s", strchr(entry->key, '/') ? prefix : namespace_name);
    return true;
}

static bool add_job(struct job_set *set, const struct job_file_entry *entry, const char *namespace_name,
                    const struct job_schema_context *context, struct job_file_error *error)
{
    struct job_schema_job job = {.place = entry->place};
    char name[NAME_JOB_SIZE];
    if (!read_name(entry, namespace_name, &job.definition, error))
        return false;
    name_join_job(job.definition.namespace_name, job.definition.name, name);
    if (!add_name(set, name))
        return job_file_fail(error, entry->place, "job %s is defined twice", name);
    if (!job_schema_read(entry->value, context, &set->arena, &job, error))
        return false;
    *APPEND(set->jobs, set->job_count, set->job_capacity) = job;
    if (strcmp(job.definition.namespace_name, namespace_name) != 0)
        add_name(set, job.definition.namespace_name);
    return true;
}

static bool check_head(const struct job_value *value, const struct job_file_node *root,
                       const struct job_schema_context *context, char ret_namespace[NAME_SIZE])
{
    const char *keys[JOB_KEYS_TOP_LEVEL_COUNT];
    for (size_t i = 0; i < COUNT_OF(keys); i++)
        keys[i] = job_keys_top_level[i].name;
    if (!job_value_is(value, root, JOB_FILE_MAP, "a map that begins with `katydid: 1`"))
        return false;
    for (size_t i = 0; i < root->count; i++) {
        const struct job_file_node one = {.kind = JOB_FILE_MAP, .entries = &root->entries[i], .count = 1};
        // As in Compose files, keys that begin with x- only hold anchors.
        if (!text_starts_with(one.entries->key, "x-") &&
            !job_schema_check_names(context, &one, keys, COUNT_OF(keys), value->error))
            return false;
    }
    const struct job_file_node *version = job_file_find(root, "katydid"),
                               *name = job_file_find(root, "namespace"),
                               *defaults = job_file_find(root, "defaults");
    if (!version)
        return job_file_fail(value->error, root->place,
                             "`katydid: 1` is missing: it declares the format version");
    if (version->kind != JOB_FILE_SCALAR || strcmp(version->text, "1") != 0)
        return job_file_fail(value->error, version->place, "this version reads job files of version 1 only");
    snprintf(ret_namespace, NAME_SIZE, "main");
    return (!name || job_value_name(value, name, ret_namespace) ||
            job_schema_recover(context, value->error)) &&
           (!defaults || job_schema_check_defaults(defaults, context, value->error));
}

bool job_set_add(struct job_set *set, struct bytes text, const struct job_schema_context *context,
                 struct job_file_error *ret_error)
{
    struct job_file_node *root;
    struct job_value value = {&set->arena, ret_error};
    char namespace_name[NAME_SIZE];
    if (!job_file_parse(text, &set->arena, &root, ret_error) ||
        !check_head(&value, root, context, namespace_name))
        return false;
    const struct job_file_node *jobs = job_file_find(root, "jobs");
    struct job_schema_context with_defaults = *context;
    with_defaults.defaults = job_file_find(root, "defaults");
    with_defaults.namespace_name = namespace_name;
    add_name(set, namespace_name);
    if (!jobs)
        return job_file_fail(ret_error, root->place, "`jobs` is missing");
    if (jobs->kind == JOB_FILE_SCALAR && !jobs->text[0]) // an empty `jobs:` means no jobs
        return true;
    if (!job_value_is(&value, jobs, JOB_FILE_MAP, "a map from names to jobs"))
        return false;
    for (size_t i = 0; i < jobs->count; i++) {
        if (!add_job(set, &jobs->entries[i], namespace_name, &with_defaults, ret_error) &&
            !job_schema_recover(context, ret_error))
            return false;
    }
    return true;
}

int job_set_read_text(const char *path, struct buffer *ret_text)
{
    int error = strcmp(path, "-") == 0 ? file_read(STDIN_FILENO, LIMIT_JOB_FILE_SIZE_MAX, ret_text)
                                       : safe_path_load(path, LIMIT_JOB_FILE_SIZE_MAX, ret_text);
    return error ? print_failure("%s: %s", path, strerror(-error)) : COMMAND_DONE;
}

static void warn_default_zone(const struct job_set *set, size_t first, const char *path)
{
    char names[256] = "";
    size_t count = 0;
    for (size_t i = first; i < set->job_count; i++) {
        const struct job_schema_job *job = &set->jobs[i];
        if (job->has_zone || !job->needs_zone)
            continue;
        size_t used = strlen(names);
        if (count++ < 3)
            snprintf(names + used, sizeof names - used, "%s%s", used ? ", " : "", job->definition.name);
    }
    if (count)
        print_notice("%s: no zone for %s%s: using UTC; set `zone:` to change this", path, names,
                     count > 3 ? " and others" : "");
}

static void warn_dst_times(const struct job_set *set, size_t first, const char *path)
{
    for (size_t i = first; i < set->job_count; i++) {
        const struct job_schema_job *job = &set->jobs[i];
        if (job->dst_note[0])
            print_notice("%s:%zu:%zu: %s (%s)", path, job->dst_place.line, job->dst_place.column,
                         job->dst_note, job->definition.zone);
    }
}

static void print_errors(const struct job_schema_errors *errors, const char *path)
{
    for (size_t i = 0; i < errors->count; i++) {
        const struct job_file_error *error = &errors->items[i];
        if (error->place.line)
            print_failure("%s:%zu:%zu: %s", path, error->place.line, error->place.column, error->text);
        else
            print_failure("%s: %s", path, error->text);
    }
    if (errors->count == JOB_SCHEMA_ERROR_COUNT_MAX)
        print_failure("%s: only the first %d errors are listed", path, JOB_SCHEMA_ERROR_COUNT_MAX);
}

int job_set_add_file(struct job_set *set, const char *path, const struct job_schema_context *context)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    struct job_file_error error;
    size_t first = set->job_count;
    const char *name = strcmp(path, "-") == 0 ? "stdin" : path;
    const char *refusal = name == path ? safe_path_refuse_download(path) : NULL;
    if (refusal)
        return print_failure("%s: %s", path, refusal);
    RETURN_IF_ERROR(job_set_read_text(path, &text));
    struct job_schema_errors errors = {0};
    struct job_schema_context collecting = *context;
    collecting.errors = &errors;
    if (!collecting.file && strcmp(path, "-") != 0)
        collecting.file = path;
    if (!job_set_add(set, buffer_view(&text), &collecting, &error))
        job_schema_recover(&collecting, &error);
    print_errors(&errors, name);
    free(errors.items);
    if (errors.count)
        return COMMAND_FAILED;
    warn_default_zone(set, first, name);
    warn_dst_times(set, first, name);
    return COMMAND_DONE;
}

bool job_set_is_folder(const char *path)
{
    struct stat status;
    return strcmp(path, "-") != 0 && stat(path, &status) == 0 && S_ISDIR(status.st_mode);
}

static int is_job_file(const struct dirent *entry)
{
    return entry->d_name[0] != '.' &&
           (name_glob("*.yaml", entry->d_name) || name_glob("*.yml", entry->d_name));
}

static int add_folder(struct job_set *set, const char *folder, const struct job_schema_context *context)
{
    struct dirent **entries;
    RETURN_IF_ERROR(safe_path_check_found(folder, folder, "name the files that you mean"));
    const int count = scandir(folder, &entries, is_job_file, alphasort);
    int status = COMMAND_DONE;
    if (count < 0)
        return print_failure("%s: %s", folder, strerror(errno));
    if (!count)
        print_notice("%s has no *.yaml or *.yml files", folder);
    set->arena.ceiling = SIZE_MAX;
    for (int i = 0; i < count; i++) {
        const char *path = arena_text_format(&set->arena, "%s%s%s", folder,
                                             name_glob("*/", folder) ? "" : "/", entries[i]->d_name);
        if (safe_path_check_found(folder, path, "name the files that you mean") != COMMAND_DONE ||
            job_set_add_file(set, path, context) != COMMAND_DONE)
            status = COMMAND_FAILED;
        free(entries[i]);
    }
    free(entries);
    return status;
}

struct job_set_nested {
    const struct job_set_nested *next;
    const char *path, *job; // `job` is NULL if the file cannot be parsed
};

const char *job_set_find_nested(const struct job_set *set, const char *job)
{
    for (const struct job_set_nested *nested = set->nested; nested; nested = nested->next)
        if (!nested->job || strcmp(nested->job, job) == 0)
            return nested->path;
    return NULL;
}

static void add_nested(struct job_set *set, const char *path, const char *job)
{
    if (!set->nested || strcmp(set->nested->path, path) != 0)
        print_notice("%s is left out, because it is in a subfolder; if it is yours, name that folder too",
                     path);
    const struct job_set_nested nested = {set->nested, arena_text(&set->arena, bytes_of_text(path)), job};
    set->nested = arena_keep(&set->arena, &nested, sizeof nested);
}

// Notes the names of the jobs in a YAML file, if it is a job file. Opens nothing that those jobs refer to.
static void scan_file(struct job_set *set, const char *path)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    struct job_file_error error;
    struct job_file_node *root;
    const int failure = safe_path_load(path, LIMIT_JOB_FILE_SIZE_MAX, &text);
    if (failure) {
        print_notice("%s is not searched for jobs: %s", path, strerror(-failure));
        return;
    }
    if (!job_file_parse(buffer_view(&text), &arena, &root, &error)) {
        const char *lines = arena_text(&arena, buffer_view(&text));
        if (text_starts_with(lines, "katydid: 1") || strstr(lines, "\nkatydid: 1"))
            add_nested(set, path, NULL);
        return;
    }
    if (root->kind != JOB_FILE_MAP || !job_file_find(root, "katydid"))
        return;
    const struct job_file_node *jobs = job_file_find(root, "jobs"), *name = job_file_find(root, "namespace");
    for (size_t i = 0; jobs && jobs->kind == JOB_FILE_MAP && i < jobs->count; i++) {
        struct definition job;
        if (read_name(&jobs->entries[i], name && name->text ? name->text : "main", &job, &error) &&
            !job_set_has_job(set, job.namespace_name, job.name))
            add_nested(set, path, arena_text_format(&set->arena, "%s/%s", job.namespace_name, job.name));
    }
}

// Scans the files below `folder`. Leaves out hidden names, links to folders, and shared folders like /tmp.
static void scan_folder(struct job_set *set, const char *folder)
{
    DIR *entries = opendir(folder);
    if (!entries) {
        print_notice("%s is not searched for jobs: %s", folder, strerror(errno));
        return;
    }
    const bool is_shared = safe_path_is_drop_folder(dirfd(entries));
    for (const struct dirent *entry; !is_shared && (entry = readdir(entries));) {
        AUTO_FREE char *path = print_new("%s%s%s", folder, name_glob("*/", folder) ? "" : "/", entry->d_name);
        struct stat file;
        if (is_job_file(entry) && stat(path, &file) == 0 && S_ISREG(file.st_mode))
            scan_file(set, path);
        else if (entry->d_name[0] != '.' && entry->d_type != DT_REG && lstat(path, &file) == 0 &&
                 S_ISDIR(file.st_mode))
            scan_folder(set, path);
    }
    closedir(entries);
}

int job_set_add_files(struct job_set *set, const char *const *paths, size_t count,
                      const struct job_schema_context *context)
{
    int status = COMMAND_DONE;
    for (size_t i = 0; i < count; i++)
        if ((job_set_is_folder(paths[i]) ? add_folder : job_set_add_file)(set, paths[i], context) !=
            COMMAND_DONE)
            status = COMMAND_FAILED;
    for (size_t i = 0; status == COMMAND_DONE && i < count; i++)
        if (job_set_is_folder(paths[i]))
            scan_folder(set, paths[i]);
    return status;
}

static int compare_group_names(const struct definition *a, const struct definition *b)
{
    int order = strcmp(a->namespace_name, b->namespace_name);
    return order ? order : strcmp(a->group.name, b->group.name);
}

static int compare_grouped(const void *left, const void *right)
{
    const struct definition *a = *(const struct definition *const *)left,
                            *b = *(const struct definition *const *)right;
    int order = compare_group_names(a, b);
    return order ? order : strcmp(a->name, b->name);
}

// Prints a warning and returns true if two jobs give different settings for the same concurrency group.
static bool warn_of_pair(const struct definition *a, const struct definition *b)
{
    if (strcmp(a->group.per, b->group.per) != 0)
        print_notice("group %s: %s and %s have different `per` values, so they are counted separately; use "
                     "the same value",
                     a->group.name, a->name, b->name);
    else if (a->group.limit != b->group.limit)
        print_notice("group %s: %s allows %u at a time but %s allows %u; the lower limit applies while the "
                     "job that sets it is running",
                     a->group.name, a->name, (unsigned)a->group.limit, b->name, (unsigned)b->group.limit);
    else
        return false;
    return true;
}

void job_set_warn_of_groups(const struct job_set *set)
{
    const struct definition **jobs = base_alloc(set->job_count + 1, sizeof *jobs), *warned = NULL;
    size_t count = 0;
    for (size_t i = 0; i < set->job_count; i++)
        if (set->jobs[i].definition.group.limit)
            jobs[count++] = &set->jobs[i].definition;
    qsort(jobs, count, sizeof *jobs, compare_grouped);
    for (size_t i = 1; i < count; i++)
        if (compare_group_names(jobs[i - 1], jobs[i]) == 0 &&
            (!warned || compare_group_names(warned, jobs[i])) && warn_of_pair(jobs[i - 1], jobs[i]))
            warned = jobs[i];
    free(jobs);
}

typedef void job_printer(const struct definition *definition, const char *name, struct buffer *out);

static bool add_printed(struct job_set *set, const struct definition *job, job_printer *print,
                        struct job_file_error *ret_error)
{
    const struct job_schema_context context = {.user = "", .now_ms = clock_wall_ms()};
    CLEANUP(buffer_deinit) struct buffer yaml = {0};
    char name[NAME_JOB_SIZE];
    name_join_job(job->namespace_name, job->name, name);
    buffer_add_text(&yaml, "katydid: 1\njobs:\n");
    print(job, name_short_job(name), &yaml);
    return job_set_add(set, buffer_view(&yaml), &context, ret_error);
}

bool job_set_add_exported(struct job_set *set, const struct definition *job, struct job_file_error *ret_error)
{
    return add_printed(set, job, job_yaml_print_brief, ret_error);
}

static bool is_print_of(const struct job_schema_job *wanted, const struct definition *job, job_printer *print)
{
    CLEANUP(job_set_deinit) struct job_set set = {0};
    struct job_file_error error;
    return add_printed(&set, job, print, &error) && set.job_count == 1 &&
           hash_equal(&set.jobs->as_read, &wanted->as_read);
}

bool job_set_is_export_of(const struct job_schema_job *wanted, const struct definition *job)
{
    if (wanted->attach_prefix) // those files may have changed
        return false;
    return is_print_of(wanted, job, job_yaml_print_brief) || is_print_of(wanted, job, job_yaml_print);
}
