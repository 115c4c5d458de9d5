// change_text.h - says what a record of the audit log or of the authority log has changed.
#ifndef NODE_CLI_COMMANDS_AUDIT_CHANGE_TEXT_H
#define NODE_CLI_COMMANDS_AUDIT_CHANGE_TEXT_H

#include "node/cli/commands/audit/change_list.h"

struct change_text {    // starts zeroed, except for the first member
    bool lists_tasks;   // a batch gets a diff, with the arguments of each task
    const char *action; // a stable word, as listed in docs/guides/history.md
    char subject[NAME_JOB_SIZE];
    uint64_t version;     // of a job or secret, or 0
    uint64_t submission;  // equal for the records of one `submit`, `invite` or `secret`, otherwise 0
    struct buffer detail; // one line for people
    char *diff;           // owned; lines that start with - or +, or NULL
    size_t diff_size;
};

void change_text_deinit(struct change_text *text);
// May ask the agent for the previous version. Returns a command_status.
int change_text_of(struct change_list *list, const struct change *change,
                   struct change_text *out) WARN_UNUSED;
// Returns true if `change` only names the nodes for the command that `older` defines. Both then go into one
// text.
bool change_text_continues(const struct change *change, const struct change *older);
void change_text_of_authority(struct session *session, const struct authority_entry *entry,
                              struct change_text *out);

#endif
