#include "node/cli/job/crontab_import.h"

#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/job/job_yaml.h"
#include "node/cli/job/run_parts.h"
#include "node/cli/job/zone_file.h"
#include "node/cli/output/print.h"
#include "node/core/calendar/shorthand.h"
#include "node/core/calendar/trigger_error.h"
#include "proto/name.h"

enum {
    LINE_SHOWN_MAX = 500, // of a line, in bytes
};

void crontab_import_deinit(struct crontab_import *import)
{
    arena_deinit(&import->arena);
    buffer_deinit(&import->yaml);
    buffer_deinit(&import->map);
    free(import->names);
    *import = (struct crontab_import){0};
}

// What YAML could not hold in a comment becomes a question mark.
static void add_comment(struct buffer *out, const char *text)
{
    bool is_text = name_is_text(bytes_of_text(text), SIZE_MAX);
    for (const char *c = text; *c; c++) {
        unsigned char byte = (unsigned char)*c;
        bool is_fine =
            byte >= 0x80 ? is_text && byte != 0xef : (byte >= 0x20 && byte != 0x7f) || byte == '\t';
        buffer_add_u8(out, is_fine ? byte : '?');
    }
}

// As much of a line as is worth showing.
static const char *shorten(struct crontab_import *import, const char *text)
{
    size_t size = strlen(text);
    if (size <= LINE_SHOWN_MAX)
        return text;
    char *shown = arena_take(&import->arena, LINE_SHOWN_MAX + 64, 1);
    int kept = trigger_error_quoted(text, size, LINE_SHOWN_MAX);
    snprintf(shown, LINE_SHOWN_MAX + 64, "%.*s... (%zu bytes)", kept, text, size);
    return shown;
}

// ---- what is said ----

static void map_line(struct crontab_import *import, const struct crontab_import_source *source,
                     const struct crontab_item *item, const char *became)
{
    if (item->line)
        print_append(&import->map, "%s:%zu: ", source->path, item->line);
    buffer_add_text(&import->map, shorten(import, item->text));
    print_append(&import->map, "\n    -> %s\n", became);
}

// Returns false.
PRINTF_LIKE(4, 5)
static bool leave(struct crontab_import *import, const struct crontab_import_source *source,
                  const struct crontab_item *item, const char *format, ...)
{
    char why[CRONTAB_REASON_ROOM], became[CRONTAB_REASON_ROOM + 64];
    FORMAT_TEXT(why, format);
    if (item->column)
        snprintf(became, sizeof became, "not carried over: column %zu: %s", item->column, why);
    else
        snprintf(became, sizeof became, "not carried over: %s", why);
    map_line(import, source, item, became);
    print_append(&import->yaml, "  # line %zu, %s: ", item->line, became);
    add_comment(&import->yaml, shorten(import, item->text));
    buffer_add_text(&import->yaml, "\n");
    import->left_count++;
    return false;
}

// A folder whose programs run one after another stays one job: so what is put there later runs as well.
static void tell_parts(struct crontab_import *import, const struct crontab_import_source *source,
                       const char *folder)
{
    char programs[512] = "";
    if (source->checks_users) // else it is not this machine's folder that counts
        run_parts_list(folder, programs, sizeof programs);
    print_append(&import->yaml,
                 "  # one job for every program of %s%s%s; `katydid import crontab %s` makes a job of each\n",
                 folder, programs[0] ? ", now " : "", programs, folder);
    print_append(&import->map,
                 "       for every program of %s%s%s; `katydid import crontab %s` makes a job of each\n",
                 folder, programs[0] ? ", now " : "", programs, folder);
}

void crontab_import_leave(struct crontab_import *import, const char *what, const char *why)
{
    print_append(&import->map, "%s\n    -> not carried over: %s\n", what, why);
    import->left_count++;
    import->line_count++;
}

// ---- names ----

static bool is_given(const struct crontab_import *import, const char *name)
{
    for (size_t i = 0; i < import->name_count; i++)
        if (strcmp(import->names[i], name) == 0)
            return true;
    return false;
}

// The hint and the program, with a number where that is taken.
static void give_name(struct crontab_import *import, const char *hint, const char *command,
                      char ret_name[NAME_ROOM])
{
    char program[NAME_ROOM], base[NAME_ROOM];
    crontab_name(command, program, sizeof program - 8);
    if (hint && strcmp(hint, program) != 0)
        snprintf(base, sizeof base - 8, "%.25s-%.28s", hint, program);
    else
        snprintf(base, sizeof base - 8, "%.54s", program);
    snprintf(ret_name, NAME_ROOM, "%s", base);
    for (size_t i = 2; is_given(import, ret_name); i++)
        snprintf(ret_name, NAME_ROOM, "%.55s-%zu", base, i);
    memcpy(APPEND(import->names, import->name_count, import->name_capacity), ret_name, NAME_ROOM);
}

// ---- one job ----

// Settings that cron itself uses, or that every process has anyway.
static const char *const USED[] = {"SHELL", "CRON_TZ", "HOME", NULL};
static const char *const MAIL[] = {"MAILTO", "MAILFROM", "CONTENT_TYPE", "CONTENT_TRANSFER_ENCODING", NULL};
static const char *const ANACRON[] = {"RANDOM_DELAY", "START_HOURS_RANGE", NULL};
static const char *const FIXED[] = {"LOGNAME", "USER", NULL};

static bool is_one_of(const char *name, const char *const *names)
{
    while (*names && strcmp(*names, name) != 0)
        names++;
    return *names != NULL;
}

static bool is_ours(const char *name)
{
    return strcmp(name, "KATYDID") == 0 || strncmp(name, "KATYDID_", strlen("KATYDID_")) == 0;
}

static bool is_for_cron(const char *name)
{
    return is_one_of(name, USED) || is_one_of(name, MAIL) || is_one_of(name, ANACRON) ||
           is_one_of(name, FIXED) || is_ours(name);
}

static bool set_environment(struct crontab_import *import, const struct crontab_item *item,
                            struct definition *definition)
{
    struct definition_pair *pairs = arena_take(&import->arena, LIMIT_ENVIRONMENT_COUNT_MAX, sizeof *pairs);
    size_t count = 0;
    for (const struct crontab_setting *setting = item->settings; setting; setting = setting->before) {
        bool is_newest = crontab_setting(item, setting->name) == setting->value;
        if (!is_newest || is_for_cron(setting->name))
            continue;
        if (count == LIMIT_ENVIRONMENT_COUNT_MAX)
            return false;
        pairs[count++] = (struct definition_pair){setting->name, setting->value};
    }
    definition->environment = pairs;
    definition->environment_count = count;
    return true;
}

static void set_command(struct crontab_import *import, const struct crontab_item *item,
                        struct definition *definition)
{
    const char *shell = crontab_setting(item, "SHELL"), *home = crontab_setting(item, "HOME");
    definition->standard_input = item->input;
    definition->directory = home && home[0] == '/' ? home : NULL;
    if (!shell || strcmp(shell, "/bin/sh") == 0) {
        definition->shell = item->command;
        return;
    }
    const char **argv = arena_take(&import->arena, 3, sizeof *argv);
    argv[0] = shell;
    argv[1] = "-c";
    argv[2] = item->command;
    definition->argv = argv;
    definition->argument_count = 3;
}

static void set_trigger(struct crontab_import *import, const struct crontab_import_source *source,
                        const struct crontab_item *item, struct definition *definition)
{
    struct definition_trigger *trigger = arena_take(&import->arena, 1, sizeof *trigger);
    struct trigger_error error;
    int shorthand = shorthand_read(item->expression, &trigger->period_ms, &error);
    trigger->kind = shorthand == SHORTHAND_EVERY  ? DEFINITION_EVERY
                    : shorthand == SHORTHAND_BOOT ? DEFINITION_BOOT
                                                  : DEFINITION_CRON;
    trigger->expression = shorthand ? NULL : item->expression;
    definition->triggers = trigger;
    definition->trigger_count = 1;
    definition->time_limit_ms = trigger->kind == DEFINITION_BOOT ? DEFINITION_TIME_LIMIT_MS_NONE : 0;
    if (trigger->kind == DEFINITION_BOOT && !source->node)
        definition->spread = DEFINITION_SPREAD_ALL;
}

// A definition that no codec would take is not written down as a job.
static bool fits(const struct definition *definition)
{
    struct buffer body = {0};
    struct arena arena = {0};
    struct definition signed_ = *definition, again;
    signed_.life = signed_.version = 1;
    definition_encode(&signed_, &body);
    bool is_fine = body.size < LIMIT_DEFINITION_SIZE_MAX - 1024 &&
                   definition_decode(buffer_view(&body), &arena, &again) == 0;
    buffer_deinit(&body);
    arena_deinit(&arena);
    return is_fine;
}

// A job's command keeps the rights it starts with (no_new_privs); root needs no others.
static const char *find_gaining(const struct definition *definition, const char *command)
{
    static const char *const PROGRAMS[] = {"sudo", "doas", "pkexec"}, GAPS[] = " \t\n;&|()";
    for (const char *word = command + strspn(command, GAPS);
         *word && strcmp(definition->user, "root") != 0;) {
        size_t size = strcspn(word, GAPS);
        for (size_t i = 0; i < COUNT_OF(PROGRAMS); i++)
            if (size == strlen(PROGRAMS[i]) && strncmp(word, PROGRAMS[i], size) == 0)
                return PROGRAMS[i];
        word += size + strspn(word + size, GAPS);
    }
    return NULL;
}

// False: it is left, and that was said.
static bool make_job(struct crontab_import *import, const struct crontab_import_source *source,
                     const struct crontab_item *item, struct definition *definition)
{
    const char *user = item->user ? item->user : source->user, *zone = crontab_setting(item, "CRON_TZ");
    struct zone_file file;
    char why[ZONE_FILE_WHY_ROOM];
    if (source->checks_users && !getpwnam(user))
        return leave(import, source, item, "there is no user %.63s on this machine", user);
    if (zone && !zone_file_open(zone, &file, why))
        return leave(import, source, item, "CRON_TZ=%.60s: %s", zone, why);
    snprintf(definition->user, sizeof definition->user, "%s", user);
    snprintf(definition->node, sizeof definition->node, "%s", source->node ? source->node : "");
    definition->zone = zone ? zone : source->zone;
    const char *gaining = find_gaining(definition, item->command);
    if (gaining)
        return leave(import, source, item, "%s gains no rights in a job: a job of `user: root` needs none",
                     gaining);
    set_trigger(import, source, item, definition);
    set_command(import, item, definition);
    if (!set_environment(import, item, definition))
        return leave(import, source, item, "more variables are set for it than a job may have");
    return fits(definition) ||
           leave(import, source, item, "it does not fit a job: too long, or its shell is missing");
}

static void take_job(struct crontab_import *import, const struct crontab_import_source *source,
                     const struct crontab_item *item)
{
    struct definition definition = {.namespace_name = "main",
                                    .name = "x",
                                    .busy = DEFINITION_BUSY_ALLOW,
                                    .catch_up = DEFINITION_CATCH_UP_NONE};
    char folder[RUN_PARTS_PATH_ROOM];
    if (!make_job(import, source, item, &definition))
        return;
    bool has_folder = item->line && run_parts_folder(item->command, folder);
    give_name(import, source->name_hint, has_folder ? folder : item->command, definition.name);
    map_line(import, source, item, print_format("job %s", definition.name).text);
    if (has_folder)
        tell_parts(import, source, folder);
    job_yaml_print(&definition, definition.name, &import->yaml);
    import->job_count++;
}

// ---- whole sources ----

// Why the setting has no effect on the jobs below it; NULL: it has.
static const char *judge_setting(const char *name, const char *value)
{
    if (is_one_of(name, MAIL) && value[0])
        return "katydid keeps output instead of mailing it (`katydid logs`); to be told of failures add a "
               "job "
               "after: {job: \"*\", outcome: not-ok}";
    if (is_one_of(name, ANACRON))
        return "a setting of anacron; `jitter` of a job does the like";
    if (is_one_of(name, FIXED))
        return "cron itself sets it to the user of the job, and so does katydid";
    if (is_ours(name))
        return "variables of this name are katydid's own";
    if (strcmp(name, "HOME") == 0 && value[0] != '/')
        return "a path from / on belongs here; the jobs below start in the home of their user";
    if (strcmp(name, "SHELL") == 0 && !value[0])
        return "a shell is missing; the jobs below are left as well";
    return NULL;
}

static void take_setting(struct crontab_import *import, const struct crontab_import_source *source,
                         const struct crontab_item *item)
{
    const char *name = item->settings->name, *value = item->settings->value,
               *why = judge_setting(name, value);
    struct zone_file zone;
    char unknown[ZONE_FILE_WHY_ROOM];
    if (why) {
        leave(import, source, item, "%s", why);
    } else if (strcmp(name, "CRON_TZ") == 0 && !zone_file_open(value, &zone, unknown)) {
        leave(import, source, item, "%s; the jobs below are left as well", unknown);
    } else {
        map_line(import, source, item,
                 is_for_cron(name) ? "used for the jobs below" : "env of the jobs below");
        import->setting_count++;
    }
}

void crontab_import_text(struct crontab_import *import, const struct crontab_import_source *source,
                         struct bytes text)
{
    struct crontab crontab;
    import->arena.ceiling = SIZE_MAX; // the size of the file bounds it
    crontab_parse(text, !source->user, &import->arena, &crontab);
    print_append(&import->yaml, "\n  # %s\n", source->path);
    for (size_t i = 0; i < crontab.count; i++) {
        const struct crontab_item *item = &crontab.items[i];
        import->line_count += item->kind != CRONTAB_BLANK && item->kind != CRONTAB_COMMENT;
        switch (item->kind) {
        case CRONTAB_BLANK:
            buffer_add_text(&import->yaml, "\n");
            break;
        case CRONTAB_COMMENT:
            buffer_add_text(&import->yaml, "  ");
            add_comment(&import->yaml, item->text + strspn(item->text, " \t"));
            buffer_add_text(&import->yaml, "\n");
            break;
        case CRONTAB_SETTING:
            take_setting(import, source, item);
            break;
        case CRONTAB_JOB:
            take_job(import, source, item);
            break;
        case CRONTAB_REFUSED:
            leave(import, source, item, "%s", item->reason);
            break;
        }
    }
}

void crontab_import_part(struct crontab_import *import, const struct crontab_import_source *source,
                         const char *program, const char *expression)
{
    import->arena.ceiling = SIZE_MAX;
    const struct crontab_item item = {
        .kind = CRONTAB_JOB, .text = program, .expression = expression, .command = program};
    import->line_count++;
    take_job(import, source, &item);
}
