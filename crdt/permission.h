// permission.h - may this signer say this? The one answer that table, directory and runner share.
//
// A record tells at which authority number its author signed it (`authority_number`). What the author
// was allowed is judged at that number, so a record is accepted or not whatever arrived first; a number
// this log has not reached asks for the log. What may still run is judged at the present head: what a
// signer said whose scope no longer covers it keeps its place in the table and runs nothing. The same holds
// for the records of a revoked key that its revocation names; all others of that key are void, of whatever
// kind and date. No clock is read: stamps are compared with stamps. (Stamps and numbers can be backdated by a
// signer whose scope was narrowed or whose term has ended; against a signer who lies there is revocation.)
#ifndef CRDT_PERMISSION_H
#define CRDT_PERMISSION_H

#include "crdt/authority_log.h"

enum permission {
    PERMISSION_GRANTED = 0,
    // Accepted, but without the power to run anything:
    PERMISSION_REVOKED,  // the signer was revoked later
    PERMISSION_ENDED,    // the signer's term is over: only from permission_judge_at
    PERMISSION_NARROWED, // the signer's present scope no longer covers it
    // Not accepted:
    PERMISSION_VOID,         // the signer is revoked, and its revocation does not name this record
    PERMISSION_OUT_OF_SCOPE, // never covered
    PERMISSION_UNKNOWN,      // no operator of this log: perhaps the sender has a newer one
    PERMISSION_BEHIND,       // signed at an authority number this log has not reached
};

struct permission_request {
    const struct hash *record; // its id; NULL: not signed yet
    const char *action;
    const char *other_action;    // that is needed as well; NULL: none
    const char *namespace_name;  // NULL: none concerned
    const char *user;            // NULL: none concerned
    const struct labels *labels; // of the node that is invited or relabelled; NULL: none concerned
    uint64_t stamp;              // 0: the record has none, only its number counts
    uint64_t authority_number;
};

// What the signer of an order needs. Who changes the command can run anything, and so needs what a definition
// needs, too. `user` is the order's.
struct permission_request permission_order_request(const char *namespace_name, const char *user,
                                                   uint64_t stamp, uint64_t authority_number);

enum permission permission_judge(const struct authority_log *log, const struct node_id *signer,
                                 const struct permission_request *request);

// Whether the signer, operator or node, is revoked and this record of it does not stay.
bool permission_is_void(const struct authority_log *log, const struct node_id *signer,
                        const struct hash *record);
// Whether the signer's present term is over at this time. No merge asks this: a node that takes something
// from a person does, by its clock, and the runner before each start, by its own.
bool permission_has_ended(const struct authority_log *log, const struct node_id *signer, int64_t wall_ms);
// Whether a term, of a key or a token, was begun under a clock so far ahead that it would last more than
// twice as long as was meant. Such a term does not hold. Only who is sure of its own clock asks this.
bool permission_term_is_postdated(int64_t begin_ms, int64_t end_ms, int64_t wall_ms);
bool permission_is_postdated(const struct authority_log *log, const struct node_id *signer, int64_t wall_ms);
// May it run at this time?
enum permission permission_judge_at(const struct authority_log *log, const struct node_id *signer,
                                    const struct permission_request *request, int64_t wall_ms);
// Where the definitions of a signer may run: both its scope of today and that of the number it signed under
// reach the node. Borrowed from the log.
struct permission_reach {
    const struct scope *then, *now; // NULL: nowhere
};
struct permission_reach permission_reach_of(const struct authority_log *log, const struct node_id *signer,
                                            uint64_t authority_number);
bool permission_reaches(const struct permission_reach *reach, const struct labels *labels);

// Granted, revoked, ended or narrowed.
bool permission_is_accepted(enum permission permission);
// "signer revoked": for `denied: ...` and for refusals.
const char *permission_text(enum permission permission);

#endif
