#include "node/cli/client/directory_location.h"

#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/cli/output/print.h"
#include "proto/base/name_validation.h"

static const char *home(void)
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
    return print_new("%s/.local/share/katydid", home());
}

static bool has_node(const char *directory)
{
    AUTO_FREE char *path = print_new("%s/runner", directory);
    return access(path, F_OK) == 0;
}

char *location_agent(const struct command_line *line)
{
    char *directory = location_dir(line);
    if (find_chosen(line, "dir", "KATYDID_DIR") || has_node(directory) || !has_node(system_dir()))
        return directory;
    free(directory);
    return base_copy_text(system_dir());
}

char *location_keys(const struct command_line *line, const struct fleet_id *fleet)
{
    const char *chosen = find_chosen(line, "keys", "KATYDID_KEYS");
    return chosen ? base_copy_text(chosen)
                  : print_new("%s/.config/katydid/%s", home(), print_hex(fleet, 8).text);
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
