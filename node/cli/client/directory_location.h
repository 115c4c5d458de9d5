// directory_location.h - finds the node's data directory, the user's key directory and the user's login name.
#ifndef NODE_CLI_CLIENT_DIRECTORY_LOCATION_H
#define NODE_CLI_CLIENT_DIRECTORY_LOCATION_H

#include "node/cli/command_line_parser.h"
#include "proto/base/ids.h"

#define LOCATION_USER_DIR   "/.local/share/katydid" // in the home directory
#define LOCATION_SYSTEM_DIR "/var/lib/katydid"
// Data directory on OpenWrt, where /var does not survive a reboot
#define LOCATION_OPENWRT_DIR "/etc/katydid/node"

// Returns the node's data directory: --dir, else $KATYDID_DIR, else the system directory for root, else
// ~/.local/share/katydid. The caller frees it.
char *location_dir(const struct command_line *line);
// Like location_dir(), but falls back to the system-wide node if the user chose no directory and has no node
// of their own.
char *location_local_agent(const struct command_line *line);
const char *location_url(
    const struct command_line *line); // --url, else $KATYDID_URL; --dir overrides the latter. May be NULL.
// These check that the URL suits the command, or that there is none. They return a command_status and print
// errors.
int location_check(const struct command_line *line) WARN_UNUSED;
int location_require_local(const struct command_line *line, const char *what) WARN_UNUSED;
// Returns the directory of the agent to connect to: the local one, or with a URL that of tunnel_open(). The
// caller frees it.
char *location_agent(const struct command_line *line);
const char *location_owner(const char *directory); // the user who owns an agent's directory, in static memory
// Returns the key directory: --keys, else $KATYDID_KEYS, else ~/.config/katydid/<first 16 hexadecimal digits
// of the fleet id>. Under sudo that is in the caller's home, unless root has this directory. The caller frees
// it.
char *location_keys(const struct command_line *line, const struct fleet_id *fleet);
// Returns the operator key's path: --operator, else the file in the key directory `keys`. The caller frees
// it.
char *location_operator_key(const struct command_line *line, const char *keys);
// Returns the login name of the effective user, or the numeric uid if the user has no passwd entry.
const char *location_login(void);

const char *location_home(void);

// Returns the default Unix user for new jobs: the caller's login, or under sudo the user who ran sudo.
// Returns NULL if that is root, because a job runs as root only if this is requested explicitly.
const char *location_user(void);

#endif
