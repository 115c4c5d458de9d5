// anti_entropy.h - old records and new keepers: what was written before is offered to whoever keeps it now.
//
//   a node with records of the job                       a keeper of it
//   COMPARE  digests of what is here of 64 jobs ------>  looks at its own disk
//            <------------------------------- COMPARED   those of which it has something else; digests by age
//   OFFER    the ids of records that are no older ----->
//            <----------------------------------- LACK   those that are not there
//   KEEP     the records ------------------------------> stored, as new ones are (replication.h)
//
// The asker says from which due time on it compares, so that both look at the same part of a history that
// each trims when it comes to it. Where the other has dropped some of that part, it says from where it has
// all, and nothing older is offered: what was dropped stays so.
//
// A node walks over all names that its ledger speaks of, and does this with every keeper of each, until the
// keeper lacked nothing. It walks when it comes itself, when a node came, went or began anew (a power cut may
// have cost it what it had not yet on disk, its own word too, or its disk was replaced), and when the keepers
// of a job may be others for another reason. Nothing is said of names that were settled under the same
// keepers, none of which came, went or began anew. Whoever has records does so, keeper or not: it may be the
// only one. While nobody comes or goes, nothing is sent.
//
// A copy that stands aside (inbox/twin.h) does this with the node it is a copy of, and nobody else.
//
// Bounded: what is kept of a job's history (jobs_history), and its newest ANTI_ENTROPY_ITEM_COUNT_MAX items;
// one message of each kind under way per pair of nodes; who does not answer is passed over, and asked again
// in a later walk, ever less often.
#ifndef NODE_CORE_REPLICATION_ANTI_ENTROPY_H
#define NODE_CORE_REPLICATION_ANTI_ENTROPY_H

#include "node/core/effect.h"
#include "node/core/job/owner.h"
#include "node/core/replication/anti_entropy_settled.h"
#include "proto/bytes.h"
#include "proto/ids.h"
#include "proto/message.h"
#include "proto/name.h"

struct ledger;

enum {
    ANTI_ENTROPY_ITEM_COUNT_MAX = 8192,
    ANTI_ENTROPY_SETTLE_MS = 2000,    // changes come together
    ANTI_ENTROPY_SPREAD_MS = 10,      // for each member
    ANTI_ENTROPY_PATIENCE_MS = 10000, // without any answer
    ANTI_ENTROPY_AGAIN_MS = 5000,     // until the next walk when something was lacking; doubled each time
    ANTI_ENTROPY_AGAIN_MS_MAX = 5 * 60 * 1000,
    ANTI_ENTROPY_LOOK_COUNT_MAX = 4,    // offers and wants of one node that are being answered
    ANTI_ENTROPY_HELD_SIZE = 48 * 1024, // of records gathered for one message
};

struct anti_entropy_job { // one of the page
    char name[NAME_JOB_ROOM];
    struct node_id keepers[OWNER_KEEPER_COUNT]; // the others
    bool differs[OWNER_KEEPER_COUNT];
    size_t keeper_count;
    struct anti_entropy_settled_keepers keys;
    struct message_windows windows;
};

struct anti_entropy_peer { // a keeper of some job of the page
    struct node_id id;
    bool has_compared, is_offered, has_lacked;
    size_t reading;      // jobs whose ids are being read for it
    struct buffer ids;   // owned; to be offered
    size_t offered_size; // of them
};

struct anti_entropy_page {         // jobs that are compared together
    struct anti_entropy_job *jobs; // owned
    size_t job_count;
    struct anti_entropy_peer *peers; // owned
    size_t peer_count, peer_capacity;
    size_t reading;       // jobs whose ids are being read
    uint64_t number;      // in the messages
    uint64_t serial;      // of the changes when it began
    uint64_t deadline_ms; // monotonic; 0: no page is under way
    int64_t moment_ms;    // wall time from which windows are counted back
    char last[NAME_JOB_ROOM];
    bool has_more;
};

enum anti_entropy_look_mode {
    ANTI_ENTROPY_NAMING,    // the next names
    ANTI_ENTROPY_READING,   // the ids of a job of the page
    ANTI_ENTROPY_OFFERING,  // the same, for somebody who has others
    ANTI_ENTROPY_SENDING,   // records that somebody lacks
    ANTI_ENTROPY_COMPARING, // the ids of a job that somebody asks about
    ANTI_ENTROPY_CHECKING,  // what of an offer is here
};

struct anti_entropy_look { // at this disk
    enum anti_entropy_look_mode mode;
    uint64_t query;
    struct node_id peer;
    uint64_t number; // of the peer's message, or of the page
    uint16_t index;  // of the job
    uint8_t digest[MESSAGE_DIGEST_SIZE];
    struct bytes *held; // owned, and what they point to; SENDING: until there is enough for a message
    size_t held_count, held_capacity, held_size;
};

struct anti_entropy_question { // somebody else's comparison, being answered
    struct node_id from;
    size_t reading;
    struct message_compared *compared; // owned
};

struct anti_entropy {
    bool is_wanted;    // a walk
    uint64_t start_ms; // monotonic: not before
    uint64_t again_ms;
    uint64_t serial; // of changes
    bool is_walking, is_unsettled;
    struct anti_entropy_page page;
    struct anti_entropy_settled settled;
    struct anti_entropy_look *looks; // owned
    size_t look_count, look_capacity;
    struct anti_entropy_question *questions; // owned
    size_t question_count, question_capacity;
    uint64_t number; // of the last page
};

void anti_entropy_deinit(struct anti_entropy *anti_entropy);

// This node came, went or began anew: what it kept, and what was written about by it, is looked at again.
void anti_entropy_changed(struct ledger *ledger, const struct node_id *node);
// The same of everything.
void anti_entropy_forget(struct ledger *ledger);
// The keepers of some job may be others now.
void anti_entropy_look_again(struct ledger *ledger);
// A record about this job was handed to these, which may keep it for a moment only.
void anti_entropy_written(struct ledger *ledger, const char *name, const struct owner_rank *rank);
// The node told a record about this job that it had signed. If it does not keep the job, or has left, it may
// go before it has told anybody else, and nobody would look there.
void anti_entropy_told(struct ledger *ledger, const char *name, const struct node_id *signer);

void anti_entropy_tick(struct ledger *ledger); // each second
// This node is about to go. True: others have all that it keeps, as far as it knows; else it makes haste.
bool anti_entropy_are_made(struct ledger *ledger);
// What this disk says. False: the query is somebody else's.
bool anti_entropy_row(struct ledger *ledger, uint64_t query, const struct event_row *row);
bool anti_entropy_rows_done(struct ledger *ledger, uint64_t query, bool more);

// Messages COMPARE, COMPARED, OFFER and LACK; false: malformed.
bool anti_entropy_asked(struct ledger *ledger, const struct node_id *from, struct bytes body);
bool anti_entropy_compared(struct ledger *ledger, const struct node_id *from, struct bytes body);
bool anti_entropy_offered(struct ledger *ledger, const struct node_id *from, struct bytes body);
bool anti_entropy_lacked(struct ledger *ledger, const struct node_id *from, struct bytes body);

// --- for the files anti_entropy*.c ---

// Numbers the query, asks this disk, and remembers what for.
void anti_entropy_begin(struct ledger *ledger, const struct anti_entropy_look *shape,
                        struct effect_query *query);
// IDS or DIGESTS of what two nodes compare of a job; borrows the name. from_ms: as the other named it; 0: it
// is for this node to say.
struct effect_query anti_entropy_query(const struct ledger *ledger, enum effect_query_kind kind,
                                       const char *name, int64_t from_ms, int64_t moment_ms);
// What it says for somebody who asked: COMPARING and CHECKING.
void anti_entropy_answer_row(struct ledger *ledger, const struct anti_entropy_look *look,
                             const struct event_row *row);
void anti_entropy_answer_done(struct ledger *ledger, const struct anti_entropy_look *look);
bool anti_entropy_is_each(const struct ledger *ledger, const char *name); // every node writes about the job
void anti_entropy_look_deinit(struct anti_entropy_look *look);
void anti_entropy_page_clear(struct anti_entropy_page *page); // keeps its memory for the next

#endif
