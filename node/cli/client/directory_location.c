#include "node/cli/client/directory_location.h"

#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/cli/client/ssh_tunnel.h"
#include "node/cli/keys/keystore.h"
#include "node/cli/keys/sudo_caller.h"
#include "node/cli/output/print.h"
#include "proto/base/name_validation.h"
#include "proto/base/text.h"

const char *location_home(void)
{
    const char *home = getenv("HOME");
    if (home && *home)
        return home;
    const struct passwd *user = getpwuid(geteuid());
    return user && user->pw_dir ? user->pw_dir : "";
}

static const char *find_chosen(const struct command_line *line, const char *option, const char *variable)
{
    const char *chosen = command_line_find(line, option);
    if (!chosen)
        chosen = getenv(variable);
    return chosen && *chosen ? chosen : NULL;
}

static const char *system_dir(void)
{
    return access("/etc/openwrt_release", F_OK) == 0 ? LOCATION_OPENWRT_DIR : LOCATION_SYSTEM_DIR;
}

char *location_dir(const struct command_line *line)
{
    const char *chosen = find_chosen(line, "dir", "KATYDID_DIR");
    if (chosen)
        return base_copy_text(chosen);
    if (geteuid() == 0)
        return base_copy_text(system_dir());
    return print_new("%s" LOCATION_USER_DIR, location_home());
}

static bool has_node(const char *directory)
{
    AUTO_FREE char *path = print_new("%s/runner", directory);
    return access(path, F_OK) == 0;
}

char *location_local_agent(const struct command_line *line)
{
    char *directory = location_dir(line);
    if (find_chosen(line, "dir", "KATYDID_DIR") || has_node(directory) || !has_node(system_dir()))
        return directory;
    free(directory);
    return base_copy_text(system_dir());
}

const char *location_url(const struct command_line *line)
{
    return command_line_has(line, "dir") && !command_line_has(line, "url")
               ? NULL
               : find_chosen(line, "url", "KATYDID_URL");
}

int location_require_local(const struct command_line *line, const char *what)
{
    return location_url(line) ? print_usage("`%s` is about this machine, but --url or KATYDID_URL names "
                                            "another; run it there, or with --url ''",
                                            what)
                              : COMMAND_DONE;
}

int location_check(const struct command_line *line)
{
    const char *url = location_url(line);
    if (line->command->reach == COMMAND_LOCAL)
        return location_require_local(line, line->command->name);
    if (!url || tunnel_url_is_valid(url) ||
        (line->command->reach == COMMAND_SSH_OR_HTTP && !text_starts_with(url, TUNNEL_SCHEME)))
        return COMMAND_DONE;
    return print_usage("--url or KATYDID_URL: expected ssh://[USER@]HOST[:PORT][/DIR]; only `apply` also "
                       "takes http:// and https://");
}

char *location_agent(const struct command_line *line)
{
    const char *url = location_url(line);
    if (!url)
        return location_local_agent(line);
    AUTO_FREE char *known = print_new("%s/.config/katydid/.hosts", location_home());
    return base_copy_text(tunnel_url_is_valid(url) ? tunnel_open(url, known) : "");
}

const char *location_owner(const char *directory)
{
    static struct tunnel_host host;
    struct stat status;
    if (tunnel_find(directory, &host))
        return host.owner;
    const struct passwd *owner = stat(directory, &status) == 0 ? getpwuid(status.st_uid) : NULL;
    return owner ? owner->pw_name : location_login();
}

char *location_keys(const struct command_line *line, const struct fleet_id *fleet)
{
    const char *chosen = find_chosen(line, "keys", "KATYDID_KEYS");
    if (chosen)
        return base_copy_text(chosen);
    AUTO_FREE char *own = print_new("%s" SUDO_KEYS_DIR "%s", location_home(), print_hex(fleet, 8).text);
    const struct sudo_caller *caller = access(own, F_OK) == 0 ? NULL : sudo_find_caller();
    return caller ? print_new("%s" SUDO_KEYS_DIR "%s", caller->home, print_hex(fleet, 8).text)
                  : base_copy_text(own);
}

const char *location_login(void)
{
    static char number[16];
    const struct passwd *user = getpwuid(geteuid());
    snprintf(number, sizeof number, "%lu", (unsigned long)geteuid());
    return user ? user->pw_name : geteuid() == 0 ? "root" : number;
}

const char *location_user(void)
{
    const char *caller = getenv("SUDO_USER");
    if (geteuid() != 0) {
        const char *login = location_login();
        return name_is_user(bytes_of_text(login)) ? login : NULL;
    }
    if (!caller || strcmp(caller, "root") == 0 || !name_is_user(bytes_of_text(caller)))
        return NULL;
    return caller;
}

char *location_operator_key(const struct command_line *line, const char *keys)
{
    const char *chosen = command_line_find(line, "operator");
    return chosen ? base_copy_text(chosen) : keystore_path(keys, KEYSTORE_OPERATOR_FILE);
}
