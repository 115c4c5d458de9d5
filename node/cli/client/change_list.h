// change_list.h - reads the audit log (ledger/audit_entry.h) from the agent, and verifies its signatures.
//
// Functions that return int return a command_status and print errors to stderr.
#ifndef NODE_CLI_CLIENT_CHANGE_LIST_H
#define NODE_CLI_CLIENT_CHANGE_LIST_H

#include "node/cli/client/session.h"
#include "node/cli/output/print.h"
#include "node/ledger/audit_entry.h"

enum { CHANGE_LIST_OPAQUE = AUDIT_UNSTORED + 1 }; // the class of a gap for entries that cannot be read

struct change {
    struct audit_entry entry;
    struct record_id id; // zero if the entry is redacted
    int64_t arrived_ms;  // Unix time; 0 unless the list is by arrival
    bool is_verified;
    const struct change *start; // of one-off work: the run request that shares its row, or NULL
};

struct change_list { // set the members before `items`, and zero the rest
    struct session *session;
    const char *subject;    // a job, or "" for everything
    bool is_by_arrival;     // instead of by the time that the signer claims
    bool is_search;         // pages start with one entry and double, as the reader may stop early
    bool prints_all_opaque; // the legible text of each entry that this version cannot read
    // Selects the entries, before they are verified; NULL takes all
    bool (*is_wanted)(void *context, const struct change *change);
    void *context;
    struct change **items; // newest first
    size_t count, capacity;
    struct audit_key cursor; // the agent has sent all from this one on; zero at first
    int64_t cursor_ms;       // the `arrived_ms` of that entry
    bool is_complete;
    size_t searched_bytes; // that change_text.h has read in vain, in search of earlier versions
    struct change_list_cost {
        struct node_id signer;
        size_t comparison_count; // of lines, in the diffs that change_text.h has made
        size_t searched_bytes;   // for the hidden fields of those versions
    } * costs;                   // owned; sorted by signer
    size_t cost_count, cost_capacity;
    struct buffer gaps; // of struct audit_gap
    struct arena arena;
};

void change_list_deinit(struct change_list *list);
int change_list_refresh(struct change_list *list)
    WARN_UNUSED; // has the agent ask other peers; call first, if at all
// Gets the change at `index`, or NULL past the last. It lives as long as the list.
int change_list_get(struct change_list *list, size_t index, const struct change **ret_change) WARN_UNUSED;

// Names a key without a valid grant by its id, because a thief can sign void grants with any name at any
// time.
struct print_text change_signer_name(const struct trust *trust, const struct node_id *signer);
// Returns true if another key, which may be revoked, has the same name.
bool change_signer_has_namesake(const struct authority_log *log, const struct node_id *signer);
// Returns true for a present or former root or recovery key of the active chain.
bool change_signer_is_root(const struct authority_log *log, const struct node_id *signer);
// Returns true if `signer` is, or has been, the fleet's recovery key.
bool change_signer_is_recovery(const struct authority_log *log, const struct node_id *signer);
// Returns true if `text` is the first 4 or more hexadecimal digits of the id.
bool change_signer_has_prefix(const struct node_id *signer, const char *text);

#endif
