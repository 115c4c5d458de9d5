#include "node/cli/job/crontab_import.h"

#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/cli/job/crontab_name.h"
#include "node/cli/job/run_parts.h"
#include "node/cli/job/wording.h"
#include "node/cli/output/print.h"
#include "node/core/calendar/trigger_error.h"
#include "node/io/clock.h"
#include "proto/name.h"
#include "proto/text.h"

enum {
    LINE_SHOWN_MAX = 500, // of a line, in bytes
    SENTENCE_ROOM = 1024,
    LINE_COUNT_MAX = 10000, // as crontab(1) of Debian has it
};

struct reading { // of one crontab
    struct crontab_import *import;
    const struct crontab_job_source *source;
    const struct crontab_item *item;
};

void crontab_import_deinit(struct crontab_import *import)
{
    carried_deinit(&import->result);
    free(import->jobs);
    free(import->files);
    *import = (struct crontab_import){0};
}

// ---- what is said ----

// As much of a line as is worth showing.
static const char *shorten(struct crontab_import *import, const char *text)
{
    size_t size = strlen(text);
    if (size <= LINE_SHOWN_MAX)
        return text;
    return wording_format(&import->result.arena, "%.*s... (%zu bytes)",
                          trigger_error_quoted(text, size, LINE_SHOWN_MAX), text, size);
}

static void map_line(const struct reading *reading, const char *became)
{
    struct crontab_import *import = reading->import;
    if (reading->item->line)
        buffer_add_format(&import->result.map, "%s:%zu: ", reading->source->path, reading->item->line);
    buffer_add_format(&import->result.map, "%s\n    -> %s\n", shorten(import, reading->item->text), became);
}

// Of the line that was just mapped.
PRINTF_LIKE(2, 3) static void remark(const struct reading *reading, const char *format, ...)
{
    char text[SENTENCE_ROOM];
    FORMAT_TEXT(text, format);
    carried_comment(&reading->import->result, text);
    buffer_add_format(&reading->import->result.map, "       %s\n", text);
}

static void note_line(const struct reading *reading, const char *text)
{
    remark(reading, "%s", text);
    carried_advise(&reading->import->result, "%s:%zu: %s", reading->source->path, reading->item->line, text);
}

static void leave(const struct reading *reading, const char *why)
{
    const struct crontab_item *item = reading->item;
    struct arena *arena = &reading->import->result.arena;
    const char *became = item->column
                             ? wording_format(arena, "not carried over: column %zu: %s", item->column, why)
                             : wording_format(arena, "not carried over: %s", why);
    map_line(reading, became);
    carried_comment(&reading->import->result, wording_format(arena, "line %zu, %s: %s", item->line, became,
                                                             shorten(reading->import, item->text)));
    reading->import->result.left_count++;
}

void crontab_import_leave(struct crontab_import *import, const char *what, const char *why)
{
    buffer_add_format(&import->result.map, "%s\n    -> not carried over: %s\n", what, why);
    carried_advise(&import->result, "%s is not carried over: %s", what, why);
    import->result.left_count++;
    import->line_count++;
}

// ---- names ----

// What follows the machine in the name. A user chooses the program alone, and so never the name of another's
// job.
static const char *hint_of(const struct reading *reading, const char *program)
{
    struct arena *arena = &reading->import->result.arena;
    const char *path = reading->source->path, *user = reading->source->user;
    const char *file = strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
    if (!reading->item->line) // cron.daily and cron.weekly have programs of the same name
        return wording_format(arena, "%s.%s.%s", wording_name(arena, user, false),
                              reading->item->expression + 1, file);
    if (user || wording_is_among(file, "crontab -"))
        return wording_format(arena, "%s.%s", user ? wording_name(arena, user, false) : "etc", program);
    return text_starts_with(program, file) ? program : wording_format(arena, "%s-%s", file, program);
}

// ---- jobs ----

// A folder whose programs run one after another stays one job: so what is put there later runs as well.
static void tell_parts(const struct reading *reading, const char *folder)
{
    char programs[512] = "";
    if (reading->source->machine->is_here)
        run_parts_list(folder, programs, sizeof programs);
    remark(reading, "one job for every program of %s%s%s; `katydid import crontab %s` makes a job of each",
           folder, programs[0] ? ", now " : "", programs, folder);
}

static void tell_missing_home(const struct reading *reading, const struct definition *definition)
{
    const struct passwd *user = reading->source->machine->is_here ? getpwnam(definition->user) : NULL;
    const char *home = !user ? NULL : definition->directory ? definition->directory : user->pw_dir;
    if (!home || !*home || (home == user->pw_dir && strcmp(home, "/nonexistent") == 0) ||
        access(home, F_OK) == 0 || errno != ENOENT)
        return;
    note_line(reading,
              wording_format(
                  &reading->import->result.arena,
                  "its home %.200s is missing: it fails until that is made, or it gets a `directory`", home));
}

// Of all habits this one gives the most away, so it is said where a line is seen to live on it.
static void tell_sudo(const struct reading *reading, const struct definition *definition)
{
    if (strcmp(definition->user, "root") != 0 && name_fits("*sudo *", reading->item->command))
        carried_advise(
            &reading->import->result,
            "sudo works in these jobs by `privileges: gain`, which the policy of a machine may deny");
}

static void take_job(const struct reading *reading)
{
    struct crontab_import *import = reading->import;
    const struct crontab_item *item = reading->item;
    struct carried_job job = carried_begin(&import->result, reading->source->path);
    char folder[RUN_PARTS_PATH_ROOM], program[NAME_ROOM];
    const char *why = crontab_job_make(reading->source, item, &job);
    bool has_folder = item->line && run_parts_folder(item->command, folder);
    crontab_name(has_folder ? folder : item->command, program, sizeof program);
    if (why || !carried_name(&import->result, hint_of(reading, program), item->command,
                             item->expression ? item->expression : "", job.definition.name)) {
        leave(reading,
              why ? why : "a hundred lines before it are the same; one job can run them as `shards`");
        return;
    }
    map_line(reading, print_format("job %s", job.definition.name).text);
    if (item->note)
        note_line(reading, item->note);
    if (crontab_job_merges_starts(reading->source->dialect, &job.definition, clock_wall_ms()))
        note_line(reading,
                  "when summer time begins cron starts it more than once at a time, and katydid once");
    if (has_folder)
        tell_parts(reading, folder);
    if (job.definition.triggers[0].kind == DEFINITION_BOOT)
        carried_advise(&import->result,
                       "@reboot: it starts with the next boot, and keeps a slot while it runs "
                       "(four a core; `agent --slots`)");
    tell_missing_home(reading, &job.definition);
    tell_sudo(reading, &job.definition);
    carried_keep(&import->result, &job.definition);
    *APPEND(import->jobs, import->job_count, import->job_capacity) =
        (struct crontab_import_job){job.definition, reading->source->path, item};
}

// ---- settings ----

static void tell_setting(const struct reading *reading, const char *name, const char *value)
{
    const struct crontab_dialect *dialect = reading->source->dialect;
    if (strcmp(name, "MAILTO") == 0 && *value)
        carried_advise(&reading->import->result,
                       "MAILTO: output is kept and not mailed (`katydid logs`); `katydid notify add "
                       "mail mailto:%s` tells of failures",
                       strchr(value, '@') && !strpbrk(value, ", ") ? value : "ADDRESS");
    else if (strcmp(name, "CRON_TZ") == 0 && !dialect->has_zone)
        note_line(reading, "Debian's cron ignores CRON_TZ, so the jobs keep the time zone of the machine");
    else if (strcmp(name, "HOME") == 0 && *value != '/')
        note_line(reading, "that is no path from / on: the jobs below start in the home of their user");
    else if (strcmp(name, "PATH") == 0 && dialect->kind == CRONTAB_DIALECT_BUSYBOX)
        note_line(reading, "the jobs below get this PATH; busybox before 1.36 ignored it");
}

static void take_setting(const struct reading *reading)
{
    const struct crontab_setting *setting = reading->item->settings;
    const char *why = crontab_job_judge_setting(reading->source->dialect, setting);
    if (why) {
        leave(reading, why);
        return;
    }
    map_line(reading, "for the jobs below");
    if (reading->item->note)
        note_line(reading, reading->item->note);
    tell_setting(reading, setting->name, setting->value);
    reading->import->setting_count++;
}

// ---- whole sources ----

// The line for which the daemon runs none; NULL: there is none.
static const struct crontab_item *find_fatal(const struct crontab_job_source *source,
                                             const struct crontab *crontab, const char **ret_why)
{
    for (size_t i = 0; source->dialect->is_strict && i < crontab->count; i++) {
        const struct crontab_item *item = &crontab->items[i];
        *ret_why = item->is_bad ? item->reason : "there is no such user on this machine";
        if (item->is_off)
            continue;
        if (item->is_bad || (item->user && source->machine->is_here && !getpwnam(item->user)))
            return item;
    }
    *ret_why = "it has no line end";
    bool is_fatal =
        crontab->lacks_line_end && source->is_installed && source->dialect->kind == CRONTAB_DIALECT_DEBIAN;
    return is_fatal ? &crontab->items[crontab->count - 1] : NULL;
}

// True: none of its lines is to become a job.
static bool judge_file(struct crontab_import *import, const struct crontab_job_source *source,
                       struct crontab *crontab)
{
    const char *why;
    const struct crontab_item *fatal = find_fatal(source, crontab, &why);
    if (fatal)
        carried_advise(&import->result, "%s:%zu: %s; for that %s ignores the whole file, so %s", source->path,
                       fatal->line, why, source->dialect->daemon,
                       source->is_installed ? "it stays behind; mend the line and import again"
                                            : "its jobs may never have run");
    if (crontab->lacks_line_end && source->is_installed && source->dialect->kind == CRONTAB_DIALECT_CRONIE) {
        crontab->items[crontab->count - 1].kind = CRONTAB_REFUSED;
        crontab->items[crontab->count - 1].reason = "cronie ignores a last line that has no line end";
    }
    return fatal && source->is_installed;
}

static void take_item(const struct reading *reading, bool is_ignored)
{
    const struct crontab_item *item = reading->item;
    reading->import->line_count += item->kind != CRONTAB_BLANK && item->kind != CRONTAB_COMMENT;
    if (item->kind == CRONTAB_BLANK)
        buffer_add_text(&reading->import->result.yaml, "\n");
    else if (item->kind == CRONTAB_COMMENT)
        carried_comment(&reading->import->result, item->text + strspn(item->text, " \t"));
    else if (item->kind == CRONTAB_REFUSED)
        leave(reading, item->reason);
    else if (item->kind == CRONTAB_SETTING)
        take_setting(reading);
    else if (is_ignored && !item->is_off)
        leave(reading, "cron ignores the whole file, so it never ran");
    else
        take_job(reading);
}

// With a path that lives as long as the import.
static struct crontab_job_source keep_source(struct crontab_import *import,
                                             const struct crontab_job_source *source)
{
    struct crontab_job_source kept = *source;
    kept.path = arena_text(&import->result.arena, bytes_of_text(source->path));
    return kept;
}

// What is larger was not read to its end, and must not be written back.
static bool is_too_large(struct bytes text)
{
    size_t count = 0;
    for (size_t i = 0; i < text.size; i++)
        count += text.data[i] == '\n';
    return text.size > LIMIT_JOB_FILE_SIZE_MAX || count > LINE_COUNT_MAX;
}

void crontab_import_text(struct crontab_import *import, const struct crontab_job_source *source,
                         struct bytes text)
{
    const struct crontab_job_source kept = keep_source(import, source);
    struct crontab crontab;
    if (is_too_large(text)) {
        crontab_import_leave(import, kept.path, "it is larger than 1 MiB or 10,000 lines; cut it in parts");
        return;
    }
    uint8_t *copy = arena_take(&import->result.arena, text.size + 1, 1);
    if (text.size)
        memcpy(copy, text.data, text.size);
    *APPEND(import->files, import->file_count, import->file_capacity) =
        (struct crontab_import_file){kept.path, bytes_of(copy, text.size)};
    crontab_parse(text, (struct crontab_form){source->dialect, !source->user}, &import->result.arena,
                  &crontab);
    bool is_ignored = judge_file(import, &kept, &crontab);
    buffer_add_text(&import->result.yaml, "\n");
    carried_comment(&import->result, kept.path);
    for (size_t i = 0; i < crontab.count; i++)
        take_item(&(struct reading){import, &kept, &crontab.items[i]}, is_ignored);
}

void crontab_import_part(struct crontab_import *import, const struct crontab_job_source *source,
                         const char *expression)
{
    const struct crontab_job_source kept = keep_source(import, source);
    struct crontab_item *item = arena_take(&import->result.arena, 1, sizeof *item);
    *item = (struct crontab_item){.kind = CRONTAB_JOB,
                                  .text = kept.path,
                                  .expression = expression,
                                  .command = wording_quote(&import->result.arena, kept.path)};
    take_item(&(struct reading){import, &kept, item}, false);
}
