// leave.h - giving up the node that lives at DIR: `leave`, and `join --anew` before it makes another one.
#ifndef NODE_CLI_COMMANDS_LEAVE_H
#define NODE_CLI_COMMANDS_LEAVE_H

#include "node/cli/command_line.h"
#include "proto/name.h"

// Does the agent at DIR say that it is a copy of another node, and of which?
bool leave_is_copy(const struct command_line *line, const char *directory, char ret_name[NAME_ROOM]);
// Clears DIR away, whoever lived there: a node whose agent runs leaves first. One that does not run is put
// beside it, at *ret_former, which is the caller's and to be given to leave_settle; else that is NULL.
int leave_make_room(const struct command_line *line, const char *directory, char **ret_former) WARN_UNUSED;
// Somebody else lives at DIR now, or nobody does: then the former node is put back.
void leave_settle(const char *directory, const char *former, bool is_taken);

#endif
