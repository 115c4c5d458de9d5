#include "node/cli/setup/service_manager.h"

#include <string.h>
#include <unistd.h>

#include "node/cli/client/directory_location.h"
#include "node/cli/output/print.h"
#include "node/os/file.h"
#include "node/os/zone_source.h"
#include "proto/base/text.h"

enum { FILE_SIZE_MAX = 64 * 1024 };

#define HEAD         MANAGER_MARK ". Options of the agent: KATYDID_OPTIONS in @OPTIONS@.\n"
#define READ_OPTIONS "[ -r " MANAGER_OPTIONS_FILE " ] && . " MANAGER_OPTIONS_FILE
#define RELOAD       "@PROGRAM@ restart --dir @DIR@ -- $KATYDID_OPTIONS"

// Template of the systemd unit. Running jobs survive a reload, but they cannot survive `systemctl restart`,
// for two reasons. First, systemd waits for the main process, which is the jobs' parent, to exit, and version
// 252 does not let another process become the main one meanwhile. Second, systemd cannot start the new agent
// in a cgroup that has delegated its controllers to the jobs' cgroups.
static const char SYSTEMD[] =
    HEAD "[Unit]\n"
         "Description=katydid, one schedule on many machines\n"
         "Documentation=man:katydid(1)\n"
         "After=network.target remote-fs.target nss-user-lookup.target time-set.target\n"
         "RequiresMountsFor=@DIR@\n"
         "# Start only with a node or a token for one, and not after katydid leave.\n"
         "ConditionPathExists=|@DIR@/runner/pin\n"
         "ConditionPathExists=|@DIR@/runner/enrolment\n"
         "ConditionPathExists=!@DIR@/runner/left\n"
         "StartLimitIntervalSec=0\n"
         "\n"
         "[Service]\n"
         "Type=notify\n"
         "@ZONE_UNIT@"
         "EnvironmentFile=-@OPTIONS@\n"
         "ExecStart=@PROGRAM@ agent --dir @DIR@ $KATYDID_OPTIONS\n"
         "# A reload switches to the current binary and options without stopping running jobs.\n"
         "# If you add options to ExecStart, add them here as well.\n"
         "ExecReload=" RELOAD "\n"
         "# A restart waits up to five minutes for running jobs. A stop terminates them.\n"
         "# The agent extends TimeoutStopSec by their grace periods.\n"
         "RestartKillSignal=SIGUSR1\n"
         "Restart=on-failure\n"
         "RestartSec=3\n"
         "RestartPreventExitStatus=2 3\n"
         "# The agent limits, freezes and ends its jobs itself.\n"
         "Delegate=yes\n"
         "LimitNOFILE=524288\n"
         "KillMode=process\n"
         "OOMPolicy=continue\n"
         "TasksMax=infinity\n"
         "# Jobs would inherit Protect*, Private* and Restrict* settings and fail where they worked\n"
         "# under cron. Instead, the network process sandboxes itself with a dedicated user,\n"
         "# no capabilities, Landlock and a system call filter.\n"
         "\n"
         "[Install]\n"
         "WantedBy=@TARGET@\n";

static const char OPENRC[] =
    "#!/sbin/openrc-run\n" HEAD "\n"
    "@ZONE_SHELL@"
    "description=\"katydid, one schedule on many machines\"\n"
    "supervisor=supervise-daemon\n"
    "# The supervisor caches this command, so the options are read at each start.\n"
    "command=/bin/sh\n"
    "command_args=\"-c '" READ_OPTIONS
    "; export TZDIR; exec @PROGRAM@ agent --dir @DIR@ \\$KATYDID_OPTIONS'\"\n"
    "error_log=/var/log/katydid.log\n"
    "respawn_delay=3\n"
    "respawn_max=0\n"
    "retry=TERM/1830/KILL/5\n"
    "[ -e @DIR@/runner/enrolment ] || required_files=@DIR@/runner/pin\n"
    "extra_started_commands=reload\n"
    "description_reload=\"Switch to the current binary and options without stopping jobs\"\n"
    "\n"
    "depend() {\n"
    "\tafter localmount netmount net networking hwclock swclock\n"
    "}\n"
    "\n"
    "start_pre() {\n"
    "\t[ ! -e @DIR@/runner/left ] || { eerror \"this node has left its fleet\"; return 1; }\n"
    "}\n"
    "\n"
    "# A restart waits up to five minutes for running jobs. A stop terminates them.\n"
    "stop_pre() {\n"
    "\t[ \"$RC_CMD\" = restart ] && supervise-daemon \"$RC_SVCNAME\" --signal USR1 &&\n"
    "\t\ttimeout 2130 flock @DIR@/lock true\n"
    "\treturn 0\n"
    "}\n"
    "\n"
    "reload() {\n"
    "\t" READ_OPTIONS "\n"
    "\t" RELOAD "\n"
    "}\n";

static const char PROCD[] =
    "#!/bin/sh /etc/rc.common\n" HEAD "USE_PROCD=1\n"
    "START=95\n"
    "STOP=10\n"
    "@ZONE_SHELL@"
    "\n"
    "start_service() {\n"
    "\t[ -e @DIR@/runner/pin ] || [ -e @DIR@/runner/enrolment ] || return 0\n"
    "\t[ ! -e @DIR@/runner/left ] || return 0\n"
    "\t" READ_OPTIONS "\n"
    "\tprocd_open_instance\n"
    "\tprocd_set_param command @PROGRAM@ agent --dir @DIR@ $KATYDID_OPTIONS\n"
    "\t[ -z \"$TZDIR\" ] || procd_set_param env TZDIR=\"$TZDIR\"\n"
    "\tprocd_set_param respawn 3600 3 0\n"
    "\tprocd_set_param term_timeout 1830\n"
    "\tprocd_set_param stderr 1\n"
    "\t# HUP has no effect. Without it, procd would stop an agent whose options have changed.\n"
    "\tprocd_set_param reload_signal HUP\n"
    "\tprocd_close_instance\n"
    "}\n"
    "\n"
    "# Switches to the current binary and options without stopping jobs; start updates procd.\n"
    "reload_service() {\n"
    "\t" READ_OPTIONS "\n"
    "\t" RELOAD " && start\n"
    "}\n"
    "\n"
    "restart() {\n"
    "\tif running; then reload_service; else start; fi\n"
    "}\n"
    "\n"
    "# procd does not wait, and a shutdown would kill the agent while it ends its jobs.\n"
    "service_stopped() {\n"
    "\tlocal second\n"
    "\tfor second in $(seq 25); do\n"
    "\t\t[ -e @DIR@/lock ] && ! flock -n @DIR@/lock true || return 0\n"
    "\t\tsleep 1\n"
    "\tdone\n"
    "}\n";

static const struct manager MANAGERS[] = {
    {
        .name = "systemd",
        .marker = "/run/systemd/system",
        .installed = "/lib/systemd/systemd",
        .file = "/etc/systemd/system/katydid.service",
        .mode = 0644,
        .text = SYSTEMD,
        .options = MANAGER_OPTIONS_FILE,
        .program = "/usr/local/bin/katydid",
        .enable = "systemctl enable katydid.service",
        .start = "systemctl start katydid.service",
        .is_active = "systemctl is-active katydid.service",
        .disable = "systemctl disable katydid.service",
        .stop = "systemctl stop katydid.service",
        .reload = "[ ! -d /run/systemd/system ] || systemctl daemon-reload",
        .boot_link = "/etc/systemd/system/multi-user.target.wants/katydid.service",
        .log = "journalctl -u katydid",
    },
    {
        .name = "openrc",
        .marker = "/run/openrc/softlevel",
        .installed = "/sbin/openrc-run",
        .file = "/etc/init.d/katydid",
        .mode = 0755,
        .text = OPENRC,
        .options = MANAGER_OPTIONS_FILE,
        .program = "/usr/local/bin/katydid",
        .enable = "rc-update add katydid default",
        .start = "rc-service katydid start",
        .is_active = "rc-service katydid status",
        .disable = "[ ! -L /etc/runlevels/default/katydid ] || rc-update del katydid default",
        .stop = "rc-service katydid stop",
        .reload = "true",
        .boot_link = "/etc/runlevels/default/katydid",
        .log = "tail /var/log/katydid.log",
    },
    {
        .name = "procd",
        .marker = "/lib/functions/procd.sh",
        .installed = "/sbin/procd",
        .file = "/etc/init.d/katydid",
        .mode = 0755,
        .text = PROCD,
        .options = MANAGER_OPTIONS_FILE,
        .program = "/usr/bin/katydid",
        .enable = "/etc/init.d/katydid enable",
        .start = "/etc/init.d/katydid start",
        .is_active = "/etc/init.d/katydid running",
        .disable = "/etc/init.d/katydid disable",
        .stop = "/etc/init.d/katydid stop; true",
        .reload = "true",
        .boot_link = "/etc/rc.d/S95katydid",
        .log = "logread -e katydid",
        // We do not ask OpenWrt's sysupgrade to preserve the node's files, because it would drop directory
        // permissions, hold the files in memory and copy them while they are in use.
        .warning = "sysupgrade erases this node, the program and ~/.config/katydid: keep a copy of the keys "
                   "elsewhere, and rejoin with `katydid invite --replace`",
    },
};

const struct manager *manager_find(const char *name)
{
    for (size_t i = 0; i < COUNT_OF(MANAGERS); i++)
        if (strcmp(MANAGERS[i].name, name) == 0)
            return &MANAGERS[i];
    return NULL;
}

const struct manager *manager_find_running(void)
{
    for (size_t i = 0; i < COUNT_OF(MANAGERS); i++)
        if (access(MANAGERS[i].marker, F_OK) == 0)
            return &MANAGERS[i];
    return NULL;
}

const struct manager *manager_find_installed(void)
{
    for (size_t i = 0; i < COUNT_OF(MANAGERS); i++)
        if (access(MANAGERS[i].installed, F_OK) == 0)
            return &MANAGERS[i];
    return NULL;
}

const struct manager *manager_find_own(void)
{
    static struct manager own = {
        .name = "systemd",
        .mode = 0644,
        .text = SYSTEMD,
        .enable = "systemctl --user enable katydid.service",
        .start = "systemctl --user start katydid.service",
        .is_active = "systemctl --user is-active katydid.service",
        .disable = "systemctl --user disable katydid.service",
        .stop = "systemctl --user stop katydid.service",
        .reload = "systemctl --user daemon-reload",
        .log = "journalctl --user-unit katydid",
    };
    if (geteuid() == 0 || manager_find_running() != manager_find("systemd"))
        return NULL;
    if (!own.file) {
        own.marker = print_new("/run/user/%lu/systemd/private", (unsigned long)geteuid());
        own.file = print_new("%s/.config/systemd/user/katydid.service", location_home());
        own.boot_link =
            print_new("%s/.config/systemd/user/default.target.wants/katydid.service", location_home());
        own.program = print_new("%s/.local/bin/katydid", location_home());
        own.options = print_new("%s/.config/katydid/options", location_home());
        own.linger = print_new("/var/lib/systemd/linger/%s", location_login());
    }
    return &own;
}

const struct manager *manager_find_serving(const char *directory)
{
    const struct manager *managers[] = {manager_find_running(), manager_find_own()};
    for (size_t i = 0; i < COUNT_OF(managers); i++)
        if (managers[i] && manager_serves(managers[i], directory))
            return managers[i];
    return NULL;
}

bool manager_has_package(const struct manager *manager)
{
    return manager == manager_find("systemd") &&
           (access("/usr/lib/systemd/system/katydid.service", F_OK) == 0 ||
            access("/lib/systemd/system/katydid.service", F_OK) == 0);
}

static bool file_contains(const char *path, const char *needle)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    (void)file_load(path, FILE_SIZE_MAX, &text);
    buffer_add_u8(&text, 0);
    return strstr((const char *)text.data, needle) != NULL;
}

bool manager_has_foreign_file(const struct manager *manager)
{
    return access(manager->file, F_OK) == 0 && !file_contains(manager->file, MANAGER_MARK);
}

bool manager_serves(const struct manager *manager, const char *directory)
{
    if (access(manager->file, F_OK) != 0)
        return manager_has_package(manager) && strcmp(directory, LOCATION_SYSTEM_DIR) == 0;
    AUTO_FREE char *needle = print_new("--dir %s ", directory);
    return file_contains(manager->file, needle);
}

bool manager_is_plain_path(const char *path)
{
    static const char PLAIN[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._+-";
    return path[0] == '/' && path[strspn(path, PLAIN)] == '\0';
}

static bool replace(const char **text, const char *word, const char *by, struct buffer *out)
{
    if (!text_starts_with(*text, word))
        return false;
    buffer_add_text(out, by);
    *text += strlen(word);
    return true;
}

void manager_write(const struct manager *manager, const char *program, const char *directory,
                   struct buffer *out)
{
    const char *zones = zone_source_chosen_folder();
    bool has_zones = zones && manager_is_plain_path(zones);
    AUTO_FREE char *unit = has_zones ? print_new("Environment=TZDIR=%s\n", zones) : NULL;
    AUTO_FREE char *shell = has_zones ? print_new("export TZDIR=%s\n", zones) : NULL;
    for (const char *text = manager->text; *text;)
        if (!replace(&text, "@PROGRAM@", program, out) &&
            !replace(&text, "@OPTIONS@", manager->options, out) &&
            !replace(&text, "@TARGET@", manager->linger ? "default.target" : "multi-user.target", out) &&
            !replace(&text, "@DIR@", directory, out) &&
            !replace(&text, "@ZONE_UNIT@", unit ? unit : "", out) &&
            !replace(&text, "@ZONE_SHELL@", shell ? shell : "", out))
            buffer_add_u8(out, (uint8_t)*text++);
}
