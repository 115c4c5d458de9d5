// `import`: converts crontabs, systemd timers, anacrontabs or CronJobs. Prints a job file on stdout, and on
// stderr what could not be converted.
#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/cli/client/directory_location.h"
#include "node/cli/client/trust_verification.h"
#include "node/cli/commands.h"
#include "node/cli/commands/jobs/import_switch.h"
#include "node/cli/files/safe_path.h"
#include "node/cli/import/cron/anacrontab.h"
#include "node/cli/import/cron/crontab_location.h"
#include "node/cli/import/cron/run_parts.h"
#include "node/cli/import/kubernetes/cronjob.h"
#include "node/cli/import/systemd/unit_import.h"
#include "node/cli/jobfile/job_defaults_export.h"
#include "node/cli/jobfile/zone_file.h"
#include "node/cli/options/option.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/output/print.h"
#include "node/os/path_owner.h"
#include "proto/base/name_validation.h"
#include "proto/base/text.h"

enum { NOTE_COUNT_MAX = 20 };

struct task {
    const struct command_line *line;
    struct crontab_import import;
    struct crontab_job_source source; // describes the file being read
    char path[PATH_MAX];              // path argument, or "" if none
    char machine[NAME_SIZE];
    struct zone_file zone;
    const char *evidence; // file from which the cron dialect was detected, or NULL
    bool is_toggle;       // --disable-old or --enable-old was given
    bool is_copy;         // the input is a copy, not a file that cron reads
};

// ---- files and folders ----

static int import_file(struct task *task, const char *path)
{
    struct crontab_job_source source = task->source;
    enum crontab_location_kind place = crontab_location_of(path);
    const char *why = crontab_location_why_ignored(source.dialect, path);
    CLEANUP(buffer_deinit) struct buffer text = {0};
    if (why && !command_line_has(task->line, "enable-old")) {
        crontab_import_skip(&task->import, path, why);
        return COMMAND_DONE;
    }
    source.path = path;
    source.is_installed = place != CRONTAB_LOCATION_ELSEWHERE || strcmp(path, CRONTAB_LOCATION_OWN) == 0;
    if (place == CRONTAB_LOCATION_OF_USER)
        source.user = strrchr(path, '/') + 1;
    if (!source.user && !source.is_installed && !command_line_has(task->line, "user-field") &&
        path_owner_find_other(path))
        return print_usage("another user controls %s, and its lines could run as root; review it, then pass "
                           "--user-field",
                           path);
    RETURN_IF_ERROR(crontab_location_read(path, &text));
    crontab_import_text(&task->import, &source, buffer_view(&text));
    return COMMAND_DONE;
}

// If `directory` holds scripts that cron runs periodically through run-parts, returns their schedule
// ("@daily" for /etc/cron.daily). Returns NULL for any other directory.
static const char *run_parts_schedule(const char *directory)
{
    static const char *const EXPRESSIONS[] = {"@hourly", "@daily", "@weekly", "@monthly", "@yearly"};
    const char *dot = strrchr(directory, '.');
    for (size_t i = 0; dot && i < COUNT_OF(EXPRESSIONS); i++)
        if (strcmp(dot + 1, EXPRESSIONS[i] + 1) == 0)
            return EXPRESSIONS[i];
    return NULL;
}

// Filters scandir() entries. Skips ".", "..", Debian's .placeholder and busybox's cron.update, which are not
// crontabs.
static int is_listed(const struct dirent *entry)
{
    return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 &&
           strcmp(entry->d_name, ".placeholder") != 0 && strcmp(entry->d_name, "cron.update") != 0;
}

// Returns the reason why cron or run-parts would ignore the file, or NULL if it would be used.
static const char *why_ignored(const struct task *task, const char *path, bool is_program)
{
    const char *name = strrchr(path, '/') + 1;
    struct stat status;
    if (is_program ? !run_parts_is_name(name)
                   : crontab_location_of(path) != CRONTAB_LOCATION_OF_USER &&
                         !crontab_dialect_reads(task->source.dialect, name))
        return "cron ignores files with such names";
    if (stat(path, &status) != 0 || !S_ISREG(status.st_mode))
        return "not a regular file";
    return is_program && access(path, X_OK) != 0 ? "not executable, so run-parts does not run it" : NULL;
}

// Imports one file of a directory. In one like /etc/cron.daily it is a script to run on that schedule;
// otherwise it is a crontab.
static int import_entry(struct task *task, const char *folder, const char *path)
{
    const char *expression = run_parts_schedule(folder);
    struct crontab_job_source source = task->source;
    const char *why = why_ignored(task, path, expression != NULL);
    source.path = path;
    if (!why && crontab_location_of(path) == CRONTAB_LOCATION_ELSEWHERE) // cron's own spool is sticky too
        RETURN_IF_ERROR(safe_path_check_found(folder, path, "name the files that you mean"));
    if (why)
        crontab_import_skip(&task->import, path, why);
    else if (expression)
        crontab_import_script(&task->import, &source, expression);
    return why || expression ? COMMAND_DONE : import_file(task, path);
}

static int import_folder(struct task *task, const char *folder)
{
    struct dirent **entries;
    int count = scandir(folder, &entries, is_listed, alphasort), status = COMMAND_DONE;
    if (count < 0)
        return print_failure("%s: %s", folder, strerror(errno));
    for (int i = 0; i < count; i++) {
        AUTO_FREE char *path = print_new("%s/%s", folder, entries[i]->d_name);
        if (status == COMMAND_DONE)
            status = import_entry(task, folder, path);
        free(entries[i]);
    }
    free(entries);
    return status;
}

// ---- selecting crontabs ----

static void advise_user_crontabs(struct task *task, const char *spool)
{
    struct dirent **entries;
    int count = spool ? scandir(spool, &entries, is_listed, alphasort) : -1;
    if (count > 0)
        import_result_advise(
            &task->import.result,
            "some users also have crontabs, such as %s: `katydid import crontab %s` imports them all",
            entries[0]->d_name, spool);
    for (int i = 0; i < count; i++)
        free(entries[i]);
    if (count >= 0)
        free(entries);
}

static int import_system(struct task *task)
{
    const char *spool = crontab_location_spool();
    int status = COMMAND_DONE;
    if (access(CRONTAB_LOCATION_SYSTEM, F_OK) == 0)
        status = import_file(task, CRONTAB_LOCATION_SYSTEM);
    if (status == COMMAND_DONE && access(CRONTAB_LOCATION_CRON_D, F_OK) == 0)
        status = import_folder(task, CRONTAB_LOCATION_CRON_D);
    if (status == COMMAND_DONE && spool && task->source.dialect->kind == CRONTAB_DIALECT_BUSYBOX)
        // BusyBox cron keeps all its crontabs in the spool directory, so import that too.
        return import_folder(task, spool);
    advise_user_crontabs(task, spool);
    return status;
}

static int import_user(struct task *task, const char *user)
{
    const char *spool = crontab_location_spool();
    if (!spool)
        return print_failure("%s has no crontab here: there is no crontab spool directory", user);
    snprintf(task->path, sizeof task->path, "%s/%s", spool, user);
    task->source.user = user;
    if (access(task->path, R_OK) == 0)
        return import_file(task, task->path);
    if (errno != EACCES)
        return print_failure("%s has no crontab here (%s: %s)", user, task->path, strerror(errno));
    if (strcmp(user, location_login()) != 0)
        return print_failure("you do not have permission to read the crontab of %s; run this as root", user);
    return import_file(task, CRONTAB_LOCATION_OWN);
}

// Returns true if the crontab's lines have a user field. This is never guessed from the content: if a
// personal crontab were mistaken for one with a user field, its owner could run jobs as any user.
static bool has_user_field(const struct task *task, bool is_folder)
{
    if (command_line_has(task->line, "user-field"))
        return true;
    return is_folder ? name_glob("*/cron.d", task->path) || strcmp(task->path, "cron.d") == 0
                     : name_glob("/etc/cron*", task->path) && !strchr(task->path + strlen("/etc/"), '/');
}

// Determines the user to run the jobs as, if neither the lines nor the file's location specify one.
static int find_owner(struct task *task, enum crontab_location_kind place, bool is_folder)
{
    const char *user = command_line_find(task->line, "user"), *path = task->path;
    bool is_run_parts = is_folder && run_parts_schedule(path);
    if (place == CRONTAB_LOCATION_OF_USER)
        return !user || (!is_folder && strcmp(user, strrchr(path, '/') + 1) == 0)
                   ? COMMAND_DONE
                   : print_usage(
                         "a crontab in that directory belongs to the user it is named after; omit --user");
    if (is_run_parts && task->is_toggle)
        return print_usage("these are programs, not crontab lines; disable one with `chmod -x`");
    if (!is_run_parts && (place == CRONTAB_LOCATION_OF_SYSTEM || has_user_field(task, is_folder)))
        return user ? print_usage("--user cannot be used: the lines of this crontab have a user field")
                    : COMMAND_DONE;
    if (!user && is_folder && !(is_run_parts && text_starts_with(path, "/etc/cron.")))
        return print_usage(
            "specify whose files these are: --user NAME%s",
            is_run_parts ? "" : ", or --user-field if they are root's and their lines name the user");
    task->source.user = user           ? user
                        : is_run_parts ? "root"
                                       : location_user(); // cron runs run-parts directories as root
    return task->source.user ? COMMAND_DONE
                             : print_usage("when running as root, specify whose crontab this is: --user "
                                           "NAME, or --user-field if its lines name the user");
}

// Returns the `import` options that select the installed crontab instead of a copy.
static struct print_text original_of(const struct task *task)
{
    return task->source.user ? print_format("--user %s", task->source.user) : print_format("--system");
}

static int import_path(struct task *task)
{
    struct stat info = {0};
    bool is_input = strcmp(task->path, "-") == 0;
    if (!is_input && stat(task->path, &info) != 0)
        return print_failure("%s: %s", task->path, strerror(errno));
    bool is_folder = S_ISDIR(info.st_mode);
    AUTO_FREE char *file = print_new("%s%s", task->path, is_folder ? "/file" : "");
    enum crontab_location_kind place = crontab_location_of(file);
    task->is_copy = is_input || (place == CRONTAB_LOCATION_ELSEWHERE &&
                                 task->source.dialect->kind != CRONTAB_DIALECT_SUPERCRONIC);
    RETURN_IF_ERROR(find_owner(task, place, is_folder));
    if (task->is_copy && task->is_toggle)
        return print_usage(
            "cron does not read %s, so changing it has no effect; specify the installed file, or use %s",
            is_input ? "standard input" : task->path, original_of(task).text);
    return is_folder ? import_folder(task, task->path) : import_file(task, task->path);
}

static int import_sources(struct task *task)
{
    const char *user = command_line_find(task->line, "user");
    if (user && !name_is_user(bytes_of_text(user)))
        return print_usage("--user %s: not a valid user name", user);
    if (command_line_has(task->line, "system"))
        return task->path[0] ? print_usage("a file cannot be combined with --system") : import_system(task);
    if (task->path[0])
        return import_path(task);
    return user ? import_user(task, user) : print_usage("specify a crontab: FILE, --user NAME or --system");
}

// ---- reporting ----

static bool has_running_lines(const struct crontab_import *import)
{
    for (size_t i = 0; i < import->job_count; i++)
        if (!import->jobs[i].item->is_disabled)
            return true;
    return false;
}

static void warn_still_in_cron(const struct task *task)
{
    if (!has_running_lines(&task->import))
        return;
    if (!task->import.jobs[0].item->line)
        print_notice("run-parts still runs these programs; after `katydid apply`, remove the line or job "
                     "that calls it");
    else if (task->is_copy)
        print_notice("cron still runs these lines; after `katydid apply`, disable them with `katydid import "
                     "crontab %s "
                     "--disable-old`",
                     original_of(task).text);
    else
        print_notice(
            "cron still runs these lines; after `katydid apply`, repeat this command with --disable-old");
}

static void print_jobs(const struct command_line *line, const struct import_result *result)
{
    CLEANUP(buffer_deinit) struct buffer file = {0};
    if (command_line_has(line, "diff")) {
        print_lines(buffer_view(&result->report));
    } else {
        job_defaults_print_file(buffer_view(&result->yaml), &file);
        fwrite(file.data, 1, file.size, stdout);
    }
    fflush(stdout);
}

static void print_advice(struct import_result *result, size_t line_count_max)
{
    const char *advice = arena_text_from_buffer(&result->arena, &result->advice);
    for (size_t count = 0; *advice && count < line_count_max; count++)
        print_notice("%s", arena_text_next_line(&result->arena, &advice));
    if (*advice)
        print_notice("there are more such notes; --diff shows each one next to the line it refers to");
}

// Prints the counts on stderr, where they are seen even if the job file is piped into `apply -`. Returns the
// exit code.
static int print_summary(const struct crontab_import *import, bool counts_lines)
{
    size_t lost_count = import->result.skipped_count + import->result.dropped_count;
    print_notice("%s%s%s, %s%s%zu not carried over%s",
                 counts_lines ? print_count(import->line_count, "line").text : "", counts_lines ? ": " : "",
                 print_count(import->result.job_count, "job").text,
                 import->setting_count ? print_count(import->setting_count, "setting").text : "",
                 import->setting_count ? ", " : "", lost_count,
                 lost_count ? "; --diff shows each with its reason" : "");
    return lost_count ? COMMAND_PARTIAL : COMMAND_DONE;
}

static int print_crontab_result(struct task *task)
{
    print_jobs(task->line, &task->import.result);
    if (!command_line_has(task->line, "dialect"))
        print_notice("parsed with the rules of %s (%s%s); use --dialect to override",
                     task->source.dialect->daemon, task->evidence ? "found " : "no cron daemon is installed",
                     task->evidence ? task->evidence : "");
    if (crontab_dialect_has_systemd_cron())
        print_notice("this machine has systemd-cron, whose own rules are not carried over: there, @weekly is "
                     "on Monday, @daily and the like are caught up, and TZ, PERSISTENT, DELAY, RANDOM_DELAY "
                     "and START_HOURS_RANGE affect the schedule; compare `katydid check` with `systemctl "
                     "list-timers 'cron-*'`");
    if (task->import.job_count && task->source.machine->is_local &&
        crontab_job_loses_limits(task->source.dialect))
        print_notice("the limits in /etc/security do not apply to jobs; use `ulimit` in any command that "
                     "needs a limit");
    print_advice(&task->import.result, NOTE_COUNT_MAX);
    int status = print_summary(&task->import, true);
    warn_still_in_cron(task);
    return status;
}

// ---- properties of this machine ----

// Copies this node's name to `ret_name`, or the host name if the machine has not joined a fleet.
static void find_own_name(const struct command_line *line, char ret_name[NAME_SIZE])
{
    struct pin pin;
    AUTO_FREE char *directory = location_local_agent(line);
    option_host_name(ret_name);
    if (trust_read_pin(directory, &pin) == 0)
        memcpy(ret_name, pin.node_name, NAME_SIZE);
    else if (location_url(line) && !command_line_has(line, "node") && !command_line_has(line, "anywhere"))
        print_notice("`import` reads this machine, %s, which is no node; choose where the jobs run with "
                     "--node or --anywhere",
                     ret_name);
}

// Sets `task->path` from the argument. The path is canonicalized only if it leads to one of cron's own
// locations, or to a run-parts directory, whose jobs need absolute paths.
static int find_path(struct task *task)
{
    const char *typed = command_line_argument(task->line, 1);
    size_t size = typed ? strnlen(typed, sizeof task->path - 1) : 0;
    while (size > 1 && typed[size - 1] == '/')
        size--;
    snprintf(task->path, sizeof task->path, "%.*s", (int)size, typed ? typed : "");
    AUTO_FREE char *real = strcmp(task->path, "-") != 0 ? realpath(task->path, NULL) : NULL;
    if (!real || crontab_location_of(task->path) != CRONTAB_LOCATION_ELSEWHERE ||
        (crontab_location_of(real) == CRONTAB_LOCATION_ELSEWHERE && !run_parts_schedule(real)))
        return COMMAND_DONE;
    const uid_t other = path_owner_find_other(task->path);
    if (other && other != path_owner_find_other(real))
        return print_failure("another user controls %s, which leads to %s; if you mean that, name it",
                             task->path, real);
    snprintf(task->path, sizeof task->path, "%s", real);
    return COMMAND_DONE;
}

static int find_dialect(struct task *task)
{
    const char *word = command_line_find(task->line, "dialect");
    task->source.dialect =
        word ? crontab_dialect_find(word) : crontab_dialect_detect(task->path, &task->evidence);
    return task->source.dialect ? COMMAND_DONE
                                : print_usage("--dialect %s: expected one of " CRONTAB_DIALECT_WORDS, word);
}

// Determines the time zone of the imported jobs. The caller's $TZ does not apply to a system cron daemon, but
// it does apply to a cron daemon in the same container.
static int find_zone(struct task *task, bool is_of_system)
{
    const char *typed = command_line_find(task->line, "zone"), *variable = getenv("TZ");
    char why[ZONE_FILE_WHY_SIZE];
    if (typed && !zone_file_open_typed(typed, &task->zone, why))
        return print_usage("--zone %s: %s", typed, why);
    if (!typed && !zone_file_find_own(is_of_system ? NULL : variable, &task->zone, why) && !task->is_toggle)
        return print_failure("%s; specify the crontab's time zone with --zone", why);
    if (!task->source.machine->node && strcmp(task->zone.name, "local") == 0 && !task->is_toggle)
        return print_failure("cannot determine the name of this machine's time zone, which other nodes need; "
                             "specify it with --zone");
    if (!typed && variable && *variable && is_of_system && strcmp(variable, task->zone.name) != 0)
        import_result_advise(&task->import.result,
                             "cron uses the system time zone, %s, not your TZ; use --zone to override",
                             task->zone.name);
    task->import.result.machine.zone = task->zone.name;
    return COMMAND_DONE;
}

static int find_machine(struct task *task)
{
    char own[NAME_SIZE];
    find_own_name(task->line, own);
    memcpy(task->machine, own, sizeof own);
    int status = option_name(task->line, "node", task->machine);
    bool is_pinned = !command_line_has(task->line, "anywhere");
    import_result_init(&task->import.result,
                       (struct import_result_machine){task->machine, is_pinned ? task->machine : NULL, "UTC",
                                                      is_pinned && strcmp(own, task->machine) == 0});
    task->source.machine = &task->import.result.machine;
    return status;
}

static int check_options(const struct command_line *line, const char *format)
{
    static const char *const CONFLICTS[][2] = {{"node", "anywhere"},
                                               {"user", "system"},
                                               {"disable-old", "enable-old"},
                                               {"disable-old", "diff"},
                                               {"enable-old", "diff"}};
    static const char *const FORMAT_OF[][2] = {{"system", "crontab"},     {"user-field", "crontab"},
                                               {"dialect", "crontab"},    {"disable-old", "crontab"},
                                               {"enable-old", "crontab"}, {"direct", "systemd"}};
    if (!arena_text_is_among(format, "crontab systemd anacron kubernetes"))
        return print_usage("import %s: expected crontab, systemd, anacron or kubernetes", format);
    for (size_t i = 0; i < COUNT_OF(CONFLICTS); i++)
        if (command_line_has(line, CONFLICTS[i][0]) && command_line_has(line, CONFLICTS[i][1]))
            return print_usage("--%s cannot be combined with --%s", CONFLICTS[i][0], CONFLICTS[i][1]);
    for (size_t i = 0; i < COUNT_OF(FORMAT_OF); i++)
        if (command_line_has(line, FORMAT_OF[i][0]) && strcmp(format, FORMAT_OF[i][1]) != 0)
            return print_usage("--%s applies only to `import %s`", FORMAT_OF[i][0], FORMAT_OF[i][1]);
    return COMMAND_DONE;
}

static int import_crontabs(struct task *task)
{
    struct crontab_import *import = &task->import;
    RETURN_IF_ERROR(find_path(task));
    RETURN_IF_ERROR(find_dialect(task));
    RETURN_IF_ERROR(find_zone(task, task->source.dialect->path != NULL));
    task->source.session =
        crontab_job_read_session(task->source.dialect, task->source.machine->is_local, &import->result.arena);
    // --enable-old is the way back from a broken agent, so it must not wait for one.
    if (!command_line_has(task->line, "enable-old") &&
        import_switch_load_known(task->line, &import->result) != COMMAND_DONE)
        print_notice(
            "the fleet's jobs could not be read, so names may differ from those of an earlier import");
    int status = import_sources(task);
    if (status == COMMAND_DONE)
        status = !task->is_toggle                              ? print_crontab_result(task)
                 : command_line_has(task->line, "disable-old") ? import_switch_disable(task->line, import)
                                                               : import_switch_enable(import);
    if (task->is_toggle && import->result.skipped_count)
        print_notice(
            "entries that were not carried over (%zu) are unchanged; --diff shows each with its reason",
            import->result.skipped_count);
    if (task->is_toggle && import->file_count && task->source.dialect->kind == CRONTAB_DIALECT_SUPERCRONIC)
        print_notice("supercronic sees a change only after a restart or SIGUSR2, or with -inotify");
    return status;
}

// Reports an import of timers, an anacrontab or CronJobs. `error` is NULL if reading succeeded.
static int finish_import(struct task *task, const char *error, const char *source_noun)
{
    struct import_result *result = &task->import.result;
    if (error)
        return print_failure("%s", error);
    if (!result->job_count && !result->skipped_count)
        return print_status(COMMAND_NOT_FOUND, "nothing to import: there is no %s", source_noun);
    print_jobs(task->line, result);
    int status = print_summary(&task->import, false);
    print_advice(result, SIZE_MAX);
    return status;
}

static int import_other_format(struct task *task, const char *format)
{
    struct import_result *result = &task->import.result;
    const char *path = command_line_argument(task->line, 1), *user = command_line_find(task->line, "user");
    const struct unit_import units = {.user = user, .is_direct = command_line_has(task->line, "direct")};
    // Kubernetes schedules default to UTC, so this machine's time zone is not looked up for them.
    bool is_kubernetes = strcmp(format, "kubernetes") == 0;
    if (!is_kubernetes || command_line_has(task->line, "zone"))
        RETURN_IF_ERROR(find_zone(task, true));
    if (strcmp(format, "systemd") == 0)
        return finish_import(task, unit_import_timers(result, &units, path), "enabled timer");
    if (is_kubernetes && !path)
        return print_usage("specify a FILE that contains CronJobs, or run `kubectl get cronjobs -A -o yaml | "
                           "katydid import kubernetes -`");
    path = path ? path : ANACRONTAB_PATH;
    if (!user)
        user = is_kubernetes || strcmp(path, ANACRONTAB_PATH) != 0 ? location_user() : "root";
    if (!user)
        return print_usage("the imported jobs would run as root; specify their user with --user NAME");
    return is_kubernetes ? finish_import(task, cronjob_import(result, path, user), "CronJob")
                         : finish_import(task, anacrontab_import(result, path, user), "line with a command");
}

int commands_import(const struct command_line *line)
{
    const char *format = command_line_argument(line, 0);
    struct task task = {line, .is_toggle = command_line_has(line, "disable-old") ||
                                           command_line_has(line, "enable-old")};
    int status = check_options(line, format);
    if (status == COMMAND_DONE)
        status = find_machine(&task);
    if (status == COMMAND_DONE)
        status = strcmp(format, "crontab") == 0 ? import_crontabs(&task) : import_other_format(&task, format);
    crontab_import_deinit(&task.import);
    return status;
}
