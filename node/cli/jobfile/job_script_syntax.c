#include "node/cli/jobfile/job_script_syntax.h"

#include <string.h>

#include "node/cli/files/safe_path.h"
#include "node/cli/jobfile/yaml_writer.h"
#include "node/cli/output/arena_text.h"
#include "node/os/file.h"
#include "proto/base/text.h"
#include "proto/record/shebang.h"

static const char *copy_checked(struct bytes text, struct arena *arena, const char **ret_script)
{
    struct shebang shebang;
    if (text.size > JOB_SCRIPT_SIZE_MAX)
        return arena_text_format(
            arena, "the script is larger than %d KiB; install it on the nodes and run it by its path",
            JOB_SCRIPT_SIZE_MAX / 1024);
    if (!name_is_text(text, JOB_SCRIPT_SIZE_MAX))
        return "the script is not UTF-8 text; install it on the nodes and run it by its path";
    const char *script = text.size ? arena_text(arena, text) : "", *error = shebang_parse(script, &shebang);
    if (!error)
        *ret_script = script;
    return error;
}

const char *job_script_load(const char *path, struct arena *arena, const char **ret_script)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    const char *refusal = safe_path_refuse_download(path);
    if (refusal)
        return refusal;
    const int r = safe_path_load(path, JOB_SCRIPT_SIZE_MAX, &text);
    if (r == 0 && name_glob("*.py", path) && text.size >= 2 && memcmp(text.data, "#!", 2) != 0) {
        CLEANUP(buffer_deinit) struct buffer whole = {0};
        buffer_add_text(&whole, "#!/usr/bin/env python3\n");
        buffer_add(&whole, text.data, text.size);
        return copy_checked(buffer_view(&whole), arena, ret_script);
    }
    return r != 0 ? strerror(-r) : copy_checked(buffer_view(&text), arena, ret_script);
}

static bool read_path(struct job_reading *reading, const struct job_file_node *node)
{
    const char *file = reading->context->file, *path = node->text;
    if (!file)
        return job_reading_fail(reading, node,
                                "only a job file on disk can name a script by its path; write the script "
                                "itself here, beginning with its #! line");
    const char *slash = strrchr(file, '/');
    if (slash && path[0] != '/')
        path = arena_text_format(reading->value.arena, "%.*s/%s", (int)(slash - file), file, path);
    const char *error = job_script_load(path, reading->value.arena, &reading->definition->script);
    return !error || job_reading_fail(reading, node, "%.200s: %s", path, error);
}

bool job_script_read(struct job_reading *reading, const struct job_file_node *node)
{
    const char *text;
    reading->definition->script = ""; // so that an error here causes no second one about `args`
    if (reading->definition->shell || reading->definition->argument_count)
        return job_reading_fail(
            reading, node, "script cannot be used together with run or shell; its arguments go in `args`");
    if (!job_value_text(&reading->value, node, LIMIT_JOB_FILE_SIZE_MAX, &text))
        return false;
    if (!text_starts_with(text, "#!") && !strchr(text, '\n'))
        return read_path(reading, node);
    const char *error = copy_checked(bytes_of_text(text), reading->value.arena, &reading->definition->script);
    return !error || job_reading_fail(reading, node, "%s", error);
}

bool job_script_read_arguments(struct job_reading *reading, const struct job_file_node *node)
{
    struct definition *definition = reading->definition;
    if (!definition->script)
        return job_reading_fail(reading, node, "`args` requires `script`; a program's arguments go in `run`");
    return job_value_texts(&reading->value, node, LIMIT_ARGUMENT_COUNT_MAX, &definition->argv,
                           &definition->argument_count);
}

void job_script_print(struct buffer *out, const void *record)
{
    yaml_writer_lines(out, ((const struct definition *)record)->script);
}

void job_script_print_arguments(struct buffer *out, const void *record)
{
    const struct definition *definition = record;
    if (definition->script)
        yaml_writer_values(out, definition->argv, definition->argument_count);
}
