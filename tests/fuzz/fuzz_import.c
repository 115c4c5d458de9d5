// fuzz_import.c - checks that whatever an importer reads, it prints a valid job file with the jobs that it
// has counted, and that the file of one user yields no job of another.
//
// Input: a line with the format or the cron dialect, then the file. For systemd: the timer, its service and
// an environment file, which the service can name as ENV, separated by form feeds.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/import/cron/anacrontab.h"
#include "node/cli/import/cron/crontab_import.h"
#include "node/cli/import/kubernetes/cronjob.h"
#include "node/cli/import/systemd/unit_import.h"
#include "node/cli/jobfile/job_defaults_export.h"
#include "node/cli/jobfile/job_set_loader.h"
#include "node/os/clock.h"
#include "proto/base/text.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/scratch.h"

#define OWNER "ops"

static void import_units(struct import_result *result, struct reader *reader)
{
    CLEANUP(buffer_deinit) struct buffer service = {0};
    const char *timer = scratch_write("a@b.timer", scratch_split(reader, '\f'));
    const char *text = scratch_text(scratch_split(reader, '\f')), *name = strstr(text, "ENV");
    if (name)
        buffer_add_format(&service, "%.*s%s", (int)(name - text), text, scratch_write("env", reader->rest));
    buffer_add_text(&service, name ? name + strlen("ENV") : text);
    scratch_write("a@.service", buffer_view(&service));
    setenv("SYSTEMD_UNIT_PATH", "/nonexistent", true);
    (void)unit_import_timers(result, &(struct unit_import){.is_direct = true}, timer);
}

// Imports the input. Returns the user that all jobs must have, or NULL if the file may choose.
static const char *import_any(struct crontab_import *import, struct reader *reader)
{
    const char *format = scratch_text(scratch_split(reader, '\n')),
               *of_system = text_after(format, "system ");
    const struct crontab_job_source source = {.dialect = crontab_dialect_find(of_system ? of_system : format),
                                              .path = "crontab",
                                              .user = of_system ? NULL : OWNER,
                                              .machine = &import->result.machine};
    if (strcmp(format, "systemd") == 0) {
        import_units(&import->result, reader);
        return NULL;
    }
    if (source.dialect)
        crontab_import_text(import, &source, reader->rest);
    else if (strcmp(format, "anacron") == 0)
        (void)anacrontab_import(&import->result, scratch_write("anacrontab", reader->rest), OWNER);
    else if (strcmp(format, "kubernetes") == 0)
        (void)cronjob_import(&import->result, scratch_write("cronjob", reader->rest), OWNER);
    return source.user;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    CLEANUP(crontab_import_deinit) struct crontab_import import = {0};
    CLEANUP(job_set_deinit) struct job_set set = {0};
    CLEANUP(buffer_deinit) struct buffer file = {0};
    const struct job_schema_context context = {.user_hint = "", .now_ms = clock_wall_ms()};
    struct reader reader = reader_of(bytes_of(data, size));
    struct job_file_error error;
    scratch_reset();
    import_result_init(&import.result,
                       (struct import_result_machine){.name = "pi", .node = "pi", .zone = "UTC"});
    const char *user = import_any(&import, &reader);
    job_defaults_print_file(buffer_view(&import.result.yaml), &file);
    assert(!memchr(file.data, '\033', file.size));
    if (!job_set_add(&set, buffer_view(&file), &context, &error) && import.result.job_count)
        fprintf(stderr, "%.*s%s\n", (int)file.size, (const char *)file.data, error.text);
    assert(set.job_count == import.result.job_count);
    for (size_t i = 0; user && i < set.job_count; i++)
        assert(strcmp(set.jobs[i].definition.user, user) == 0);
    return 0;
}
