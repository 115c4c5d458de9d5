// place.h - where a command is typed and by whom: the agent's directory, the person's keys and login.
#ifndef NODE_CLI_AGENT_PLACE_H
#define NODE_CLI_AGENT_PLACE_H

#include "node/cli/command_line.h"
#include "proto/ids.h"

#define PLACE_SYSTEM_DIR  "/var/lib/katydid"
#define PLACE_OPENWRT_DIR "/etc/katydid/node" // its /var is in memory

// --dir, else $KATYDID_DIR, else one of those for root, else ~/.local/share/katydid. free() it.
char *place_dir(const struct command_line *line);
// Whom a command asks: the same; but who has named no place and has no node asks that of root, if there is
// one.
char *place_agent(const struct command_line *line);
// --keys, else $KATYDID_KEYS, else ~/.config/katydid/<first 16 hexadecimal digits of the fleet id>. free()
// it.
char *place_keys(const struct command_line *line, const struct fleet_id *fleet);
// The login somebody types under: of the process's user. Its number when the system does not know it.
const char *place_login(void);

// Whose rights a job gets when nobody says so: the caller's login; under sudo, who called it. NULL for root
// itself: that must be written out.
const char *place_user(void);

#endif
