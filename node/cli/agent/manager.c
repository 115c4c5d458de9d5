#include "node/cli/agent/manager.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/cli/agent/place.h"
#include "node/cli/output/print.h"
#include "node/io/file.h"
#include "proto/text.h"

enum { FILE_SIZE_MAX = 64 * 1024 };

#define HEAD         MANAGER_MARK ". Options of the agent: KATYDID_OPTIONS in " MANAGER_OPTIONS_FILE ".\n"
#define READ_OPTIONS "[ -r " MANAGER_OPTIONS_FILE " ] && . " MANAGER_OPTIONS_FILE
#define RELOAD       "@PROGRAM@ restart --dir @DIR@ -- $KATYDID_OPTIONS"

// A restart of systemd cannot leave jobs alone. It waits for the end of the main process, which is their
// parent, and 252 takes no other one meanwhile (MAINPID). Nor can it start a process in a cgroup that hands
// controllers down.
static const char SYSTEMD[] =
    HEAD "[Unit]\n"
         "Description=katydid, one schedule on many machines\n"
         "Documentation=man:katydid(1)\n"
         "After=network.target remote-fs.target nss-user-lookup.target time-set.target\n"
         "RequiresMountsFor=@DIR@\n"
         "# Not before katydid init or join, and not after katydid leave.\n"
         "ConditionPathExists=@DIR@/runner/pin\n"
         "ConditionPathExists=!@DIR@/runner/left\n"
         "StartLimitIntervalSec=0\n"
         "\n"
         "[Service]\n"
         "Type=notify\n"
         "EnvironmentFile=-" MANAGER_OPTIONS_FILE "\n"
         "ExecStart=@PROGRAM@ agent --dir @DIR@ $KATYDID_OPTIONS\n"
         "# A reload goes over to the program and the options of now, and running jobs go on.\n"
         "# Options that are added to ExecStart belong here as well.\n"
         "ExecReload=" RELOAD "\n"
         "# A restart waits until no job runs, for five minutes at most. A stop ends them.\n"
         "RestartKillSignal=SIGUSR1\n"
         "Restart=on-failure\n"
         "RestartSec=3\n"
         "RestartPreventExitStatus=2 3\n"
         "# The agent limits, freezes and ends its jobs itself.\n"
         "Delegate=yes\n"
         "KillMode=process\n"
         "OOMPolicy=continue\n"
         "TasksMax=infinity\n"
         "# Every job would inherit a Protect, Private or Restrict from here, and fail where it worked\n"
         "# under cron. The process that talks to the network confines itself instead: a user of its\n"
         "# own, no capabilities, Landlock, a system call filter.\n"
         "\n"
         "[Install]\n"
         "WantedBy=multi-user.target\n";

static const char OPENRC[] =
    "#!/sbin/openrc-run\n" HEAD "\n"
    "description=\"katydid, one schedule on many machines\"\n"
    "supervisor=supervise-daemon\n"
    "# The supervisor keeps this line for good, and the options may change.\n"
    "command=/bin/sh\n"
    "command_args=\"-c '" READ_OPTIONS "; exec @PROGRAM@ agent --dir @DIR@ \\$KATYDID_OPTIONS'\"\n"
    "error_log=/var/log/katydid.log\n"
    "respawn_delay=3\n"
    "respawn_max=0\n"
    "retry=TERM/20/KILL/5\n"
    "required_files=@DIR@/runner/pin\n"
    "extra_started_commands=reload\n"
    "description_reload=\"Go over to the program and the options of now; running jobs go on\"\n"
    "\n"
    "depend() {\n"
    "\tafter localmount netmount net networking hwclock swclock\n"
    "}\n"
    "\n"
    "start_pre() {\n"
    "\t[ ! -e @DIR@/runner/left ] || { eerror \"this node has left its fleet\"; return 1; }\n"
    "}\n"
    "\n"
    "# A restart waits until no job runs, for five minutes at most. A stop ends them.\n"
    "stop_pre() {\n"
    "\t[ \"$RC_CMD\" = restart ] && supervise-daemon \"$RC_SVCNAME\" --signal USR1 &&\n"
    "\t\ttimeout 330 flock @DIR@/lock true\n"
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
    "\n"
    "start_service() {\n"
    "\t[ -e @DIR@/runner/pin ] && [ ! -e @DIR@/runner/left ] || return 0\n"
    "\t" READ_OPTIONS "\n"
    "\tprocd_open_instance\n"
    "\tprocd_set_param command @PROGRAM@ agent --dir @DIR@ $KATYDID_OPTIONS\n"
    "\tprocd_set_param respawn 3600 3 0\n"
    "\tprocd_set_param term_timeout 20\n"
    "\tprocd_set_param stderr 1\n"
    "\t# Which changes nothing. Without it procd ends an agent whose options have changed.\n"
    "\tprocd_set_param reload_signal HUP\n"
    "\tprocd_close_instance\n"
    "}\n"
    "\n"
    "# Goes over to the program and the options of now; running jobs go on. The start tells procd.\n"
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
        .sign = "/run/systemd/system",
        .file = "/etc/systemd/system/katydid.service",
        .mode = 0644,
        .text = SYSTEMD,
        .program = "/usr/local/bin/katydid",
        .enable = "systemctl enable katydid.service",
        .start = "systemctl start katydid.service",
        .is_active = "systemctl is-active katydid.service",
        .disable = "systemctl disable katydid.service",
        .stop = "systemctl stop katydid.service",
        .notice = "[ ! -d /run/systemd/system ] || systemctl daemon-reload",
        .boot_link = "/etc/systemd/system/multi-user.target.wants/katydid.service",
        .log = "journalctl -u katydid",
    },
    {
        .name = "openrc",
        .sign = "/run/openrc/softlevel",
        .file = "/etc/init.d/katydid",
        .mode = 0755,
        .text = OPENRC,
        .program = "/usr/local/bin/katydid",
        .enable = "rc-update add katydid default",
        .start = "rc-service katydid start",
        .is_active = "rc-service katydid status",
        .disable = "[ ! -L /etc/runlevels/default/katydid ] || rc-update del katydid default",
        .stop = "rc-service katydid stop",
        .notice = "true",
        .boot_link = "/etc/runlevels/default/katydid",
        .log = "tail /var/log/katydid.log",
    },
    {
        .name = "procd",
        .sign = "/lib/functions/procd.sh",
        .file = "/etc/init.d/katydid",
        .mode = 0755,
        .text = PROCD,
        .program = "/usr/bin/katydid",
        .enable = "/etc/init.d/katydid enable",
        .start = "/etc/init.d/katydid start",
        .is_active = "/etc/init.d/katydid running",
        .disable = "/etc/init.d/katydid disable",
        .stop = "/etc/init.d/katydid stop; true",
        .notice = "true",
        .boot_link = "/etc/rc.d/S95katydid",
        .log = "logread -e katydid",
        // It could keep the node, but without its folders' modes, in memory, and copied while in use.
        .warning =
            "sysupgrade erases this node, the program and ~/.config/katydid: keep keys elsewhere too, and "
            "come back by `katydid invite --replace`",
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
        if (access(MANAGERS[i].sign, F_OK) == 0)
            return &MANAGERS[i];
    return NULL;
}

bool manager_has_package(const struct manager *manager)
{
    return manager == manager_find("systemd") &&
           (access("/usr/lib/systemd/system/katydid.service", F_OK) == 0 ||
            access("/lib/systemd/system/katydid.service", F_OK) == 0);
}

static bool has_words(const char *path, const char *words)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    (void)file_load(path, FILE_SIZE_MAX, &text);
    buffer_add_u8(&text, 0);
    return strstr((const char *)text.data, words) != NULL;
}

bool manager_has_foreign_file(const struct manager *manager)
{
    return access(manager->file, F_OK) == 0 && !has_words(manager->file, MANAGER_MARK);
}

bool manager_serves(const struct manager *manager, const char *directory)
{
    if (access(manager->file, F_OK) != 0)
        return manager_has_package(manager) && strcmp(directory, PLACE_SYSTEM_DIR) == 0;
    AUTO_FREE char *words = print_new("--dir %s ", directory);
    return has_words(manager->file, words);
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
    for (const char *text = manager->text; *text;)
        if (!replace(&text, "@PROGRAM@", program, out) && !replace(&text, "@DIR@", directory, out))
            buffer_add_u8(out, (uint8_t)*text++);
}
