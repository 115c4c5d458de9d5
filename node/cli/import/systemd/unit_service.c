#include "node/cli/import/systemd/unit_service.h"

#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>

#include "node/cli/import/systemd/unit_command.h"
#include "node/cli/import/systemd/unit_condition.h"
#include "node/cli/import/systemd/unit_value.h"
#include "node/cli/output/arena_text.h"
#include "proto/base/text.h"

enum { STOP_MS_DEFAULT = 90 * 1000 };

// ---- settings with a single value: each function returns true if the job can do the same ----

static bool set_nice(struct import_result_job *job, const char *value)
{
    uint64_t nice;
    if (!arena_text_number(value, 19, &nice))
        return false;
    job->definition.nice = (uint32_t)nice;
    return true;
}

static bool set_io_class(struct import_result_job *job, const char *value)
{
    if (arena_text_is_among(value, "idle 3"))
        job->definition.ionice = DEFINITION_IONICE_IDLE;
    return arena_text_is_among(value, "idle 3 best-effort 2");
}

static bool set_io_priority(struct import_result_job *job, const char *value)
{
    if (strcmp(value, "7") == 0 && !job->definition.ionice)
        job->definition.ionice = DEFINITION_IONICE_LOW;
    return job->definition.ionice || strcmp(value, "4") == 0;
}

static bool set_memory(struct import_result_job *job, const char *value)
{
    return strcmp(value, "infinity") == 0 ||
           import_result_read_size(value, 1024, &job->definition.memory_limit_bytes);
}

static bool set_quota(struct import_result_job *job, const char *value)
{
    uint64_t percent;
    if (!arena_text_ends_with(value, "%") ||
        !arena_text_number(arena_text_trim(job->arena, value, strlen(value) - 1), 102400, &percent))
        return false;
    job->definition.cpu_limit_milli = (uint32_t)percent * 10;
    return true;
}

static bool set_tasks(struct import_result_job *job, const char *value)
{
    uint64_t count = 0;
    bool is_read = strcmp(value, "infinity") == 0 || arena_text_number(value, 1000000, &count);
    job->definition.process_limit = (uint32_t)count;
    return is_read;
}

static bool set_directory(struct import_result_job *job, const char *value)
{
    job->definition.directory = *value == '/' ? value : NULL;
    return *value == '/' || arena_text_is_among(value, "~ -~");
}

static bool set_kill_mode(struct import_result_job *job, const char *value)
{
    if (arena_text_is_among(value, "process none"))
        job->definition.background = DEFINITION_BACKGROUND_KEEP;
    if (arena_text_is_among(value, "mixed process none"))
        job->definition.kill_mode = DEFINITION_KILL_MODE_MIXED;
    return arena_text_is_among(value, "control-group mixed process");
}

static bool set_kill_signal(struct import_result_job *job, const char *value)
{
    static const char *const NAMES[] = {
        [DEFINITION_KILL_SIGNAL_TERM] = "SIGTERM TERM 15", [DEFINITION_KILL_SIGNAL_INT] = "SIGINT INT 2",
        [DEFINITION_KILL_SIGNAL_QUIT] = "SIGQUIT QUIT 3",  [DEFINITION_KILL_SIGNAL_HUP] = "SIGHUP HUP 1",
        [DEFINITION_KILL_SIGNAL_USR1] = "SIGUSR1 USR1",    [DEFINITION_KILL_SIGNAL_USR2] = "SIGUSR2 USR2",
        [DEFINITION_KILL_SIGNAL_WINCH] = "SIGWINCH WINCH", [DEFINITION_KILL_SIGNAL_KILL] = "SIGKILL KILL 9",
    };
    for (size_t i = 0; i < COUNT_OF(NAMES); i++)
        if (arena_text_is_among(value, NAMES[i])) {
            job->definition.kill_signal = (enum definition_kill_signal)i;
            return true;
        }
    return false;
}

static bool set_privileges(struct import_result_job *job, const char *value)
{
    if (unit_value_is_on(value))
        job->definition.privileges = DEFINITION_PRIVILEGES_FIXED;
    return true;
}

static bool set_grace(struct import_result_job *job, const char *value)
{
    return unit_value_span(value, &job->definition.grace_ms);
}

static bool set_time_limit(struct import_result_job *job, const char *value)
{
    uint64_t limit_ms;
    if (!unit_value_span(value, &limit_ms))
        return false;
    job->definition.time_limit_ms = limit_ms ? limit_ms : DEFINITION_TIME_LIMIT_MS_NONE;
    return true;
}

static bool is_own_group(struct import_result_job *job, const char *value)
{
    const struct passwd *user = getpwnam(job->definition.user);
    const struct group *group = getgrnam(value);
    return user && group ? user->pw_gid == group->gr_gid : strcmp(value, job->definition.user) == 0;
}

static bool is_plain_type(struct import_result_job *job, const char *value)
{
    (void)job;
    return arena_text_is_among(value, "oneshot simple exec idle");
}

// Returns true if the service's output goes to the journal or is discarded. In both cases it is enough that
// katydid stores the output in the run's log.
static bool is_logged(struct import_result_job *job, const char *value)
{
    (void)job;
    return arena_text_is_among(value, "journal syslog inherit null");
}

static void set_values(struct import_result_job *job, struct unit_file *service, bool is_oneshot)
{
    const struct {
        const char *key;
        bool (*set)(struct import_result_job *job, const char *value);
    } rows[] = {
        {"Type", is_plain_type},
        {"Group", is_own_group},
        {"WorkingDirectory", set_directory},
        {"Nice", set_nice},
        {"IOSchedulingClass", set_io_class},
        {"IOSchedulingPriority", set_io_priority},
        {"MemoryMax", set_memory},
        {"CPUQuota", set_quota},
        {"TasksMax", set_tasks},
        {"KillMode", set_kill_mode},
        {"KillSignal", set_kill_signal},
        {"NoNewPrivileges", set_privileges},
        {"TimeoutSec", set_grace},
        {"TimeoutStopSec", set_grace},
        {is_oneshot ? "TimeoutSec" : "RuntimeMaxSec", set_time_limit},
        {is_oneshot ? "TimeoutStartSec" : "RuntimeMaxSec", set_time_limit},
        {"StandardOutput", is_logged},
        {"StandardError", is_logged},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        struct unit_file_setting *setting = unit_file_find(service, rows[i].key);
        const char *value = setting ? unit_file_expand(service, setting->value) : NULL;
        if (setting)
            setting->is_used = value && rows[i].set(job, value);
    }
    // Mark the timeout that systemd ignores for this service type as used, so that it is not reported as
    // dropped.
    (void)unit_file_find(service, is_oneshot ? "RuntimeMaxSec" : "TimeoutStartSec");
}

// ---- list settings ----

// Returns NULL, or an error message if the job would lack a variable that the service has.
static const char *set_environment(struct import_result_job *job, struct unit_file *service)
{
    for (struct unit_file_setting *setting = NULL;
         (setting = unit_file_next(service, "Environment", setting));) {
        const char *text = setting->value, *word;
        while (unit_value_word(job->arena, &text, &word) == 0) {
            const char *pair = unit_file_expand(service, word), *equals = pair ? strchr(pair, '=') : NULL;
            if (pair && (!equals || equals == pair))
                import_result_note(job, "systemd ignores Environment=%s, which is not an assignment", word);
            else if (!pair ||
                     !import_result_set_variable(
                         job, arena_text_trim(job->arena, pair, (size_t)(equals - pair)), equals + 1))
                return arena_text_format(job->arena, "a job cannot set Environment=%s", word);
        }
    }
    return NULL;
}

// Returns the exit code for a number or a sysexits name, or -1 for anything else, such as a signal name.
static int exit_code_of(const char *word)
{
    static const char *const SYSEXITS[] = {"USAGE",       "DATAERR",  "NOINPUT",  "NOUSER", "NOHOST",
                                           "UNAVAILABLE", "SOFTWARE", "OSERR",    "OSFILE", "CANTCREAT",
                                           "IOERR",       "TEMPFAIL", "PROTOCOL", "NOPERM", "CONFIG"};
    uint64_t code;
    for (size_t i = 0; i < COUNT_OF(SYSEXITS); i++)
        if (strcmp(word, SYSEXITS[i]) == 0)
            return 64 + (int)i;
    return arena_text_number(word, UINT8_MAX, &code) ? (int)code : -1;
}

static void set_success(struct import_result_job *job, struct unit_file *service)
{
    struct definition *definition = &job->definition;
    for (struct unit_file_setting *setting = NULL;
         (setting = unit_file_next(service, "SuccessExitStatus", setting));) {
        const char *text = setting->value, *word;
        while (unit_value_word(job->arena, &text, &word) == 0) {
            int code = exit_code_of(word);
            if (code > 0)
                definition->success_codes = arena_text_format(
                    job->arena, "%s,%d", definition->success_codes ? definition->success_codes : "0", code);
            setting->is_used &= code >= 0;
        }
    }
    if (definition->success_codes && definition->shell)
        import_result_note_dropped(
            job, "SuccessExitStatus= applies to every line of the command, and such an exit "
                 "skips the remaining lines");
}

// ---- remaining settings ----

static bool has_only_boot_targets(struct arena *arena, const char *names)
{
    static const char TARGETS[] =
        "network.target network-online.target network-pre.target nss-lookup.target nss-user-lookup.target "
        "local-fs.target remote-fs.target time-set.target time-sync.target sysinit.target basic.target "
        "multi-user.target shutdown.target initrd-switch-root.target";
    const char *name;
    while (unit_value_word(arena, &names, &name) == 0)
        if (!arena_text_is_among(name, TARGETS))
            return false;
    return true;
}

static bool changes_nothing(const struct unit_file_setting *setting)
{
    static const char FOR_SYSTEMD[] =
        "Description Documentation DefaultDependencies SyslogIdentifier SyslogFacility SyslogLevel "
        "LogRateLimitIntervalSec LogRateLimitBurst RefuseManualStart RefuseManualStop SourcePath CollectMode "
        "RemainAfterElapse FixedRandomDelay IgnoreSIGPIPE";
    const char *key = setting->key;
    bool is_off_by_default =
        text_starts_with(key, "Private") || text_starts_with(key, "Protect") ||
        text_starts_with(key, "Restrict") ||
        arena_text_is_among(
            key, "Restart RemainAfterExit DynamicUser LockPersonality MemoryDenyWriteExecute WakeSystem");
    return arena_text_is_among(key, FOR_SYSTEMD) || text_starts_with(key, "X-") ||
           (is_off_by_default && unit_value_is_off(setting->value));
}

// Returns true if the setting only affects the order of units at boot or shutdown. That order rarely matters
// to a job, because the machine is already up when the job is due.
static bool is_ordering(struct arena *arena, const struct unit_file_setting *setting)
{
    return arena_text_is_among(setting->key, "After Before") ||
           (arena_text_is_among(setting->key, "Wants Requires Conflicts") &&
            has_only_boot_targets(arena, setting->value));
}

static void add_key(struct buffer *list, const struct unit_file *unit,
                    const struct unit_file_setting *setting)
{
    for (const struct unit_file_setting *other = unit->settings; other != setting; other = other->next)
        if (!other->is_used && strcmp(other->key, setting->key) == 0)
            return;
    buffer_add_format(list, "%s%s=", list->size ? " " : "", setting->key);
}

void unit_service_report_unused(struct import_result_job *job, struct unit_file *unit)
{
    struct buffer dropped = {0}, order = {0};
    for (struct unit_file_setting *setting = unit->settings; setting; setting = setting->next) {
        setting->is_used |= changes_nothing(setting);
        if (!setting->is_used && is_ordering(job->arena, setting)) {
            buffer_add_format(&order, " %s=%s", setting->key, setting->value);
            setting->is_used = true;
        }
        if (!setting->is_used)
            add_key(&dropped, unit, setting);
    }
    if (dropped.size)
        import_result_note_dropped(job, "%s", arena_text_from_buffer(job->arena, &dropped));
    if (order.size)
        import_result_note(
            job,
            "jobs cannot be ordered before or after systemd units, so these settings of %s are ignored:%s",
            unit->name, arena_text_from_buffer(job->arena, &order));
}

// ---- services ----

static bool is_oneshot(struct unit_file *service)
{
    return strcmp(unit_file_value(service, "Type", "simple"), "oneshot") == 0;
}

static const char *find_user(struct unit_file *service)
{
    const struct unit_file_manager *manager = service->manager;
    const char *user =
        unit_file_expand(service, unit_file_value(service, "User", manager->user ? manager->user : "root"));
    uint64_t id;
    if (!user || !arena_text_number(user, UINT32_MAX, &id))
        return user;
    const struct passwd *entry = getpwuid((uid_t)id);
    return entry ? arena_text_format(manager->arena, "%s", entry->pw_name) : user;
}

// Returns the shell code for UMask= and Assert...= that precedes the commands, or NULL if there is none.
static const char *first_lines(struct import_result_job *job, struct unit_file *service)
{
    struct unit_file_setting *mask = unit_file_find(service, "UMask");
    const char *asserts = unit_condition_line(service, "Assert"), *lines = "";
    if (mask)
        mask->is_used = strspn(mask->value, "01234567") == strlen(mask->value);
    if (mask && mask->is_used)
        lines = arena_text_format(job->arena, "umask %s\n", mask->value);
    if (asserts)
        lines = arena_text_format(job->arena,
                                  "%s%s || { echo 'an assertion of the service does not hold'; exit 1; }\n",
                                  lines, asserts);
    return *lines ? lines : NULL;
}

const char *unit_service_translate(struct import_result_job *job, struct unit_file *service)
{
    struct definition *definition = &job->definition;
    const char *user = find_user(service);
    if (!arena_text_ends_with(service->name, ".service"))
        return arena_text_format(job->arena, "%s is not a service", service->name);
    // Refuse to convert a service with these settings, because without them its command would run as root or
    // on the wrong files.
    if (unit_file_is_on(service, "DynamicUser") || unit_file_find(service, "RootDirectory") ||
        unit_file_find(service, "RootImage"))
        return "jobs do not support DynamicUser=, RootDirectory= or RootImage=";
    const char *owner = service->manager->user;
    if (owner && (!user || strcmp(user, owner) != 0))
        return arena_text_format(job->arena,
                                 "User=%s: the systemd instance of %s cannot switch users, so it never ran",
                                 unit_file_value(service, "User", ""), owner);
    const char *why = import_result_set_user(job, user ? user : unit_file_value(service, "User", ""));
    if (why)
        return why;
    definition->directory = service->manager->user ? NULL : "/";
    definition->grace_ms = STOP_MS_DEFAULT;
    definition->kill_mode = DEFINITION_KILL_MODE_CONTROL_GROUP; // systemd's default
    set_values(job, service, is_oneshot(service));
    if ((why = set_environment(job, service)))
        return why;
    unit_condition_add(job, service);
    if (!is_oneshot(service) && unit_file_find(service, "ExecStartPost"))
        import_result_note_dropped(job, "ExecStartPost= runs after the command has ended, not alongside it");
    why = unit_command_set(job, service, first_lines(job, service));
    if (why)
        return why;
    // The service's main process is a child of the shell that the import has added.
    if (definition->shell && definition->kill_mode == DEFINITION_KILL_MODE_MIXED)
        definition->kill_mode = DEFINITION_KILL_MODE_AUTO;
    set_success(job, service);
    unit_service_report_unused(job, service);
    return NULL;
}

// Makes the job start the service with systemctl. The job polls until the service has ended, because
// `systemctl start --wait` needs D-Bus, which small machines may not have.
void unit_service_delegate(struct import_result_job *job, struct unit_file *service)
{
    const char *name = arena_text_quote(job->arena, service->name), *wait = "";
    if (arena_text_ends_with(service->name, ".service") && !is_oneshot(service))
        wait = "until systemctl is-active \"$unit\" | grep -qx -e inactive -e failed; do sleep 1; done\n"
               "! systemctl -q is-failed \"$unit\" || status=1\n";
    snprintf(job->definition.user, sizeof job->definition.user, "root");
    job->definition.directory = "/";
    job->definition.grace_ms = STOP_MS_DEFAULT;
    job->definition.shell =
        arena_text_format(job->arena,
                          "unit=%s since=$(date +%%s.%%6N) status=0\n"
                          "trap 'systemctl stop \"$unit\"; exit 1' TERM\n"
                          "systemctl start \"$unit\" || status=$?\n"
                          "%s"
                          "journalctl --sync && journalctl -q -o cat -u \"$unit\" --since \"@$since\"\n"
                          "exit $status\n",
                          name, wait);
    unit_condition_add(job, service);
}
