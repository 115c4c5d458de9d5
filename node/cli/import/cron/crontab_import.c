#include "node/cli/import/cron/crontab_import.h"

#include <errno.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/calendar/trigger_error.h"
#include "node/cli/import/cron/crontab_name.h"
#include "node/cli/import/cron/run_parts.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/output/print.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "proto/base/name_validation.h"
#include "proto/base/text.h"

enum {
    LINE_SHOWN_MAX = 500, // bytes of a line to show in the report
    SENTENCE_SIZE = 1024,
    LINE_COUNT_MAX = 10000, // same limit as Debian's crontab(1)
};

struct cursor { // position in the crontab being imported
    struct crontab_import *import;
    const struct crontab_job_source *source;
    const struct crontab_item *item;
    const json_t *word_counts; // of the file (crontab_name_count), or NULL
};

void crontab_import_deinit(struct crontab_import *import)
{
    import_result_deinit(&import->result);
    free(import->jobs);
    free(import->files);
    *import = (struct crontab_import){0};
}

// ---- report ----

// Truncates a line to LINE_SHOWN_MAX bytes for display.
static const char *shorten(struct crontab_import *import, const char *text)
{
    size_t size = strlen(text);
    if (size <= LINE_SHOWN_MAX)
        return text;
    return arena_text_format(&import->result.arena, "%.*s... (%zu bytes)",
                             trigger_error_quoted(text, size, LINE_SHOWN_MAX), text, size);
}

static void report_line(const struct cursor *cursor, const char *outcome)
{
    struct crontab_import *import = cursor->import;
    if (cursor->item->line)
        buffer_add_format(&import->result.report, "%s:%zu: ", cursor->source->path, cursor->item->line);
    buffer_add_format(&import->result.report, "%s\n    -> %s\n", shorten(import, cursor->item->text),
                      outcome);
}

// Adds a note about the line just reported, to both the job file and the report.
PRINTF_LIKE(2, 3) static void add_note(const struct cursor *cursor, const char *format, ...)
{
    char text[SENTENCE_SIZE];
    FORMAT_TEXT(text, format);
    import_result_comment(&cursor->import->result, text);
    buffer_add_format(&cursor->import->result.report, "       %s\n", text);
}

static void note_line(const struct cursor *cursor, const char *text)
{
    add_note(cursor, "%s", text);
    import_result_advise(&cursor->import->result, "%s:%zu: %s", cursor->source->path, cursor->item->line,
                         text);
}

static void skip_line(const struct cursor *cursor, const char *why)
{
    const struct crontab_item *item = cursor->item;
    struct arena *arena = &cursor->import->result.arena;
    const char *outcome =
        item->column ? arena_text_format(arena, "not carried over: column %zu: %s", item->column, why)
                     : arena_text_format(arena, "not carried over: %s", why);
    report_line(cursor, outcome);
    import_result_comment(&cursor->import->result,
                          arena_text_format(arena, "line %zu, %s: %s", item->line, outcome,
                                            shorten(cursor->import, item->text)));
    cursor->import->result.skipped_count++;
}

void crontab_import_skip(struct crontab_import *import, const char *what, const char *why)
{
    buffer_add_format(&import->result.report, "%s\n    -> not carried over: %s\n", what, why);
    import_result_advise(&import->result, "%s is not carried over: %s", what, why);
    import->result.skipped_count++;
    import->line_count++;
}

// ---- names ----

// Returns the imported job's name without the machine prefix, such as "ops.backup". A crontab's author
// controls only the last component (the program), and so cannot take the name of another user's job.
static const char *hint_of(const struct cursor *cursor, const char *program)
{
    struct arena *arena = &cursor->import->result.arena;
    const char *path = cursor->source->path, *user = cursor->source->user;
    const char *file = strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
    // An item without a line number is a script from a directory such as /etc/cron.daily. Include the period
    // in the job's name, because cron.daily and cron.weekly may hold scripts of the same name.
    if (!cursor->item->line)
        return arena_text_format(arena, "%s.%s.%s", arena_text_name(arena, user, false),
                                 cursor->item->expression + 1, file);
    if (user || arena_text_is_among(file, "crontab -"))
        return arena_text_format(arena, "%s.%s", user ? arena_text_name(arena, user, false) : "etc", program);
    return text_starts_with(program, file) ? program : arena_text_format(arena, "%s-%s", file, program);
}

// ---- jobs ----

// Tells the user that a line that runs a whole directory through run-parts became a single job, which also
// runs any scripts added to the directory later.
static void note_run_parts(const struct cursor *cursor, const char *folder)
{
    char programs[512] = "";
    if (cursor->source->machine->is_local)
        run_parts_list(folder, programs, sizeof programs);
    add_note(cursor,
             "one job runs all programs in %s%s%s; `katydid import crontab %s` creates a job for each",
             folder, programs[0] ? ", now " : "", programs, folder);
}

static void warn_missing_home(const struct cursor *cursor, const struct definition *definition)
{
    const struct passwd *user = cursor->source->machine->is_local ? getpwnam(definition->user) : NULL;
    const char *home = !user ? NULL : definition->directory ? definition->directory : user->pw_dir;
    if (!home || !*home || (home == user->pw_dir && strcmp(home, "/nonexistent") == 0) ||
        access(home, F_OK) == 0 || errno != ENOENT)
        return;
    note_line(cursor,
              arena_text_format(
                  &cursor->import->result.arena,
                  "home directory %.200s is missing: the job fails until you create it or set `directory`",
                  home));
}

// Warns if a non-root job uses sudo. Such a job depends on `privileges: gain`, the riskiest of the imported
// settings.
static void warn_sudo(const struct cursor *cursor, const struct definition *definition)
{
    if (strcmp(definition->user, "root") != 0 && name_glob("*sudo *", cursor->item->command))
        import_result_advise(&cursor->import->result,
                             "sudo in these jobs needs `privileges: gain`, which a node's policy may deny");
}

// Warns if a command begins with the name of a user that is no program, unlike `mail` or `git`.
static void warn_user_field(const struct cursor *cursor)
{
    struct import_result *result = &cursor->import->result;
    const char *rest = cursor->item->command, *word = arena_text_next_word(&result->arena, &rest);
    const char *owner = cursor->source->user;
    if (!owner || cursor->source->is_installed || !rest[0] || strchr(word, '/') ||
        (strcmp(word, owner) != 0 && !getpwnam(word)))
        return;
    AUTO_FREE char *program = file_find_program(word);
    if (!program)
        import_result_advise(result,
                             "%s: commands begin with `%s`, which is a user; if this is a system crontab, as "
                             "in /etc/cron.d, import it with --user-field instead of --user",
                             cursor->source->path, word);
}

static void import_job(const struct cursor *cursor)
{
    struct crontab_import *import = cursor->import;
    const struct crontab_item *item = cursor->item;
    struct import_result_job job = import_result_begin(&import->result, cursor->source->path);
    char folder[RUN_PARTS_PATH_SIZE], program[NAME_SIZE], task[NAME_SIZE];
    const char *why = crontab_job_make(cursor->source, item, &job);
    bool has_folder = item->line && run_parts_folder(item->command, folder);
    crontab_name(has_folder ? folder : item->command, program, sizeof program);
    crontab_name_task(has_folder ? "" : item->command, cursor->word_counts, task, sizeof task);
    const struct import_result_hint hint = {hint_of(cursor, program), task};
    if (why || !import_result_name(&import->result, hint, item->command,
                                   item->expression ? item->expression : "", job.definition.name)) {
        skip_line(cursor, why ? why : "100 earlier lines are identical; use one job with `shards` instead");
        return;
    }
    report_line(cursor, print_format("job %s", job.definition.name).text);
    if (item->note)
        note_line(cursor, item->note);
    if (crontab_job_merges_starts(cursor->source->dialect, &job.definition, clock_wall_ms()))
        note_line(cursor, "when daylight saving time begins, cron starts this command several times "
                          "simultaneously; katydid starts it once");
    if (has_folder)
        note_run_parts(cursor, folder);
    if (job.definition.triggers[0].kind == DEFINITION_BOOT)
        import_result_advise(&import->result,
                             "@reboot: the job starts at the next boot and occupies one of the node's run "
                             "slots while it runs (four per core; see `agent --slots`)");
    warn_missing_home(cursor, &job.definition);
    warn_sudo(cursor, &job.definition);
    warn_user_field(cursor);
    import_result_append(&import->result, &job.definition);
    *APPEND(import->jobs, import->job_count, import->job_capacity) =
        (struct crontab_import_job){job.definition, cursor->source->path, item};
}

// ---- settings ----

static void warn_setting(const struct cursor *cursor, const char *name, const char *value)
{
    const struct crontab_dialect *dialect = cursor->source->dialect;
    if (strcmp(name, "MAILTO") == 0 && *value)
        import_result_advise(&cursor->import->result,
                             "MAILTO: output is stored, not mailed (`katydid logs`); for failure alerts run "
                             "`katydid notify add mail mailto:%s`",
                             strchr(value, '@') && !strpbrk(value, ", ") ? value : "ADDRESS");
    else if (strcmp(name, "CRON_TZ") == 0 && !dialect->has_zone)
        note_line(cursor, "Debian's cron ignores CRON_TZ, so the jobs keep the time zone of the machine");
    else if (strcmp(name, "HOME") == 0 && *value != '/')
        note_line(cursor,
                  "HOME is not an absolute path, so the jobs below start in their user's home directory");
    else if (strcmp(name, "PATH") == 0 && dialect->kind == CRONTAB_DIALECT_BUSYBOX)
        note_line(cursor, "the jobs below get this PATH; busybox before 1.36 ignored it");
}

static void import_setting(const struct cursor *cursor)
{
    const struct crontab_setting *setting = cursor->item->settings;
    const char *why = crontab_job_check_setting(cursor->source->dialect, setting);
    if (why) {
        skip_line(cursor, why);
        return;
    }
    report_line(cursor, "for the jobs below");
    if (cursor->item->note)
        note_line(cursor, cursor->item->note);
    warn_setting(cursor, setting->name, setting->value);
    cursor->import->setting_count++;
}

// ---- files ----

// Returns the line that makes the cron daemon ignore the entire file, or NULL if there is none.
static const struct crontab_item *find_fatal(const struct crontab_job_source *source,
                                             const struct crontab *crontab, const char **ret_why)
{
    for (size_t i = 0; source->dialect->is_strict && i < crontab->count; i++) {
        const struct crontab_item *item = &crontab->items[i];
        *ret_why = item->is_bad ? item->reason : "there is no such user on this machine";
        if (item->is_disabled)
            continue;
        if (item->is_bad || (item->user && source->machine->is_local && !getpwnam(item->user)))
            return item;
    }
    *ret_why = "the final newline is missing";
    bool is_fatal = crontab->lacks_newline && source->dialect->kind == CRONTAB_DIALECT_DEBIAN;
    return is_fatal ? &crontab->items[crontab->count - 1] : NULL;
}

// Reports errors that make cron ignore the file or its last line. Returns true if the file must not be
// imported.
static bool check_file(struct crontab_import *import, const struct crontab_job_source *source,
                       struct crontab *crontab)
{
    const char *why;
    const struct crontab_item *fatal = find_fatal(source, crontab, &why);
    if (fatal)
        import_result_advise(&import->result, "%s:%zu: %s; as a result %s ignores the whole file, so %s",
                             source->path, fatal->line, why, source->dialect->daemon,
                             source->is_installed ? "it is not imported; fix the line and import again"
                                                  : "its jobs may never have run");
    if (crontab->lacks_newline && source->is_installed && source->dialect->kind == CRONTAB_DIALECT_CRONIE) {
        crontab->items[crontab->count - 1].kind = CRONTAB_REFUSED;
        crontab->items[crontab->count - 1].reason = "cronie ignores a last line without a newline";
    }
    return fatal && source->is_installed;
}

static void import_item(const struct cursor *cursor, bool is_ignored)
{
    const struct crontab_item *item = cursor->item;
    cursor->import->line_count += item->kind != CRONTAB_BLANK && item->kind != CRONTAB_COMMENT;
    if (item->kind == CRONTAB_BLANK)
        buffer_add_text(&cursor->import->result.yaml, "\n");
    else if (item->kind == CRONTAB_COMMENT)
        import_result_comment(&cursor->import->result, item->text + strspn(item->text, " \t"));
    else if (item->kind == CRONTAB_REFUSED)
        skip_line(cursor, item->reason);
    else if (item->kind == CRONTAB_SETTING)
        import_setting(cursor);
    else if (is_ignored && !item->is_disabled)
        skip_line(cursor, "cron ignores the whole file, so this line never ran");
    else
        import_job(cursor);
}

// Returns a copy of `source` whose path is owned by the import's arena.
static struct crontab_job_source copy_source(struct crontab_import *import,
                                             const struct crontab_job_source *source)
{
    struct crontab_job_source owned = *source;
    owned.path = arena_text(&import->result.arena, bytes_of_text(source->path));
    return owned;
}

// Returns true if the text exceeds the size or line limit. Such a file may have been read only in part and
// must not be written back.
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
    const struct crontab_job_source owned = copy_source(import, source);
    struct crontab crontab;
    json_auto_t *word_counts = json_object();
    if (is_too_large(text)) {
        crontab_import_skip(import, owned.path,
                            "it is larger than 1 MiB or 10,000 lines; split it into smaller files");
        return;
    }
    uint8_t *copy = arena_alloc(&import->result.arena, text.size + 1, 1);
    if (text.size)
        memcpy(copy, text.data, text.size);
    *APPEND(import->files, import->file_count, import->file_capacity) =
        (struct crontab_import_file){owned.path, bytes_of(copy, text.size)};
    crontab_parse(text, (struct crontab_form){source->dialect, !source->user}, &import->result.arena,
                  &crontab);
    bool is_ignored = check_file(import, &owned, &crontab);
    buffer_add_text(&import->result.yaml, "\n");
    import_result_comment(&import->result, owned.path);
    for (size_t i = 0; i < crontab.count; i++) {
        const struct crontab_item *item = &crontab.items[i];
        if (item->kind != CRONTAB_JOB)
            continue;
        crontab_name_count(item->command, word_counts);
        import_result_reserve(&import->result, item->command, item->expression ? item->expression : "");
    }
    for (size_t i = 0; i < crontab.count; i++)
        import_item(&(struct cursor){import, &owned, &crontab.items[i], word_counts}, is_ignored);
}

void crontab_import_script(struct crontab_import *import, const struct crontab_job_source *source,
                           const char *expression)
{
    const struct crontab_job_source owned = copy_source(import, source);
    struct crontab_item *item = arena_alloc(&import->result.arena, 1, sizeof *item);
    *item = (struct crontab_item){.kind = CRONTAB_JOB,
                                  .text = owned.path,
                                  .expression = expression,
                                  .command = arena_text_quote(&import->result.arena, owned.path)};
    import_item(&(struct cursor){import, &owned, item, NULL}, false);
}
