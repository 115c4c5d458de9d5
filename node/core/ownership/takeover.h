// takeover.h - `take`, the only way to become the owner of a job (rules 6 to 8): epochs fence off who had it.
//
//                 named first, fleet settled             all asked have answered or are dead
//   NOT_MINE ------------------------------> TAKING --------------------------------------> OWNER
//      ^                                       |  refused: a higher epoch is known             |
//      '---------------------------------------+-----------------------------------------------'
//                            answered somebody's take; slept; the job went; a node returned
//
// The taker asks the keepers of its view, the previous owner and whom that handed attempts over to, with an
// epoch above any it has seen. Who answers first makes its promise durable, gives up every attempt it is not
// running, and from then on refuses epochs that are not higher. There is no time-out but death. Who is
// refused tries again after one to two seconds, if it is still the first. A node whose disk keeps nothing any
// more answers all the same, with all that it did not keep, and owns nothing until it is started again.
//
// A taker says up to where it knows the job and which due times it knows no end of. The answer hands over
// what the rules need: all about due times without an end, here or there, and live orders; and from the
// previous owner, or from everybody where that is dead, what has ended beyond what the taker knows, as far as
// it fits. Older history follows by replication/anti_entropy.h. One message asks for many jobs, so that a
// node that goes or comes costs few of them; a record that speaks of many jobs is handed over once.
//
// What only an answer tells of, others may know the end of, but were not asked: one keeper was away when the
// run ended, another was not told to speak of it. So when all have answered and there is such news of due
// times without an end, the job is taken once more, with all of them named. News that comes later, with a
// history that is caught up record by record, is left alone until the owner has done the same.
//
// A wire that is missing between two nodes which both reach a third makes neither of them dead, so a take
// that has to ask over it would wait until it is there again. Letting the second in rank go ahead instead
// would need agreement on who cannot be reached, and a time-out would break rule 6. So after a few questions
// in vain the taker makes a link by way of another member (transport/links.h), and is answered over that.
//
// What a taker may raise is bounded, for it may lie:
//  - only a job and a life that the table has can be taken, each-node jobs by nobody; who asks earlier than
//    the table tells is answered when it does, if that is soon.
//  - while the owner before is there, only who is named first in the view of the asked one, too. Views differ
//    for a while, so others that take work may as well for TAKEOVER_EARLY_MS, and then not again for
//    TAKEOVER_EARLY_AGAIN_MS. They get no answer, and ask again.
//  - an epoch may be TAKEOVER_LEAP_MAX above the highest known. One take a second makes as many in 194
//    days, and a node that was away for longer is forgotten (gossip/members.h), so nobody honest brings more
//    at once. Who has to, because a liar went before it, is told how far it may go, and gets there in steps.
//
// Model: shared rules 6-8; checked with three nodes, crashes, cuts and lost messages.
#ifndef NODE_CORE_OWNERSHIP_TAKEOVER_H
#define NODE_CORE_OWNERSHIP_TAKEOVER_H

#include "crdt/tree.h"
#include "proto/bytes.h"
#include "proto/ids.h"
#include "proto/ledger.h"
#include "proto/message.h"
#include "proto/name.h"

struct event_row;
struct job;
struct known_due;

enum {
    TAKEOVER_AGAIN_MS = 1000,             // an unanswered question is repeated
    TAKEOVER_SILENT_TRIES = 60,           // questions in vain before a person is told
    TAKEOVER_GATHER_MS = 100,             // questions about many jobs go together: so long they wait for more
    TAKEOVER_UNANSWERED_MAX = 4096,       // jobs that one node is asked about; others wait for its answers
    TAKEOVER_ROUND_MAX = 4,               // times that a job is asked about again because of the answers
    TAKEOVER_HISTORY_MS = 15 * 60 * 1000, // what has ended is handed over no further back
    TAKEOVER_HISTORY_SIZE_MAX = 1024 * 1024,
    TAKEOVER_ANSWER_SIZE_MAX = 2 * 1024 * 1024, // of records; jobs beyond it are asked for again
    TAKEOVER_LEAP_MAX = 1 << 24,
    TAKEOVER_HEARD_MAX = 1 << 10, // by what a claim may raise the highest epoch known
    TAKEOVER_EARLY_MS = 10 * 1000,
    TAKEOVER_EARLY_AGAIN_MS = 5 * 60 * 1000,
    TAKEOVER_EARLY_COUNT_MAX = 16,
    TAKEOVER_WAITING_COUNT_MAX = 1024, // questions about lives that are not known yet
    TAKEOVER_WAITING_OF_ONE_MAX = 256, // of one node
    TAKEOVER_WAITING_FEW = 64, // are looked at whenever a member changes; of more it is done once a second
};

enum takeover_anew { TAKEOVER_ANEW_NOT, TAKEOVER_ANEW_RETURN, TAKEOVER_ANEW_NEWS };

struct takeover_item { // one job of an answer
    struct message_take_job asked;
    struct node_id previous_owner;
    bool is_left_out; // the answer is full: the taker asks again
};

struct takeover_query { // a look at this disk
    size_t item;
    bool is_history; // what it finds may be left out
};

struct takeover_record {   // to be handed over
    struct tree_node node; // by id; first
    struct hash id;
    struct buffer envelope; // owned
};

struct takeover_answer { // to one message, in the making: waits for the disk
    struct node_id to;
    struct takeover_item *items; // owned
    size_t item_count;
    struct takeover_query *queries; // owned; numbered from first_query on
    size_t query_count, query_capacity;
    uint64_t first_query;
    size_t unfinished;   // queries
    struct tree records; // owned
    size_t records_size, history_size;
    uint64_t ticket; // of the promises
};

struct takeover_promise { // from the disk, about a life that the table does not have again yet
    char job[NAME_JOB_ROOM];
    uint64_t life;
    struct ledger_epoch epoch;
};

struct takeover_waiting { // a question that comes before what allows it: a definition, a word of some member
    struct node_id from;
    struct message_take_job asked;
    uint64_t until_ms; // it is asked again then
    bool has_come;     // the life it is about
};

struct takeovers {
    struct self *self;
    struct fleet *fleet;
    struct net *net;
    struct jobs *jobs;
    struct ledger *ledger;
    struct runs *runs;
    struct schedule *schedule;
    struct takeover_promise *promises; // owned, by job
    size_t promise_count, promise_capacity;
    struct takeover_waiting *waiting; // owned, as they came
    size_t waiting_count, waiting_capacity;
    bool has_come;                    // one of them has
    uint64_t looked_members;          // how often members had changed when all were looked at
    struct takeover_answer **answers; // owned
    size_t count, capacity;
    uint32_t *unsent; // owned: jobs about which somebody is to be asked, by their index
    size_t unsent_count, unsent_capacity;
    bool is_urgent;    // one of them has had an owner before
    uint64_t flush_ms; // monotonic: they are asked at the latest then, however many jobs are still in line
    uint64_t
        resume_ms; // monotonic: some wait for answers to others, and nobody is asked until then; 0: none do
};

void takeovers_deinit(struct takeovers *takeovers);

// --- taking (takeover.c) ---

// This node is named first: asks all who may know more of the job than it does.
void takeover_start(struct takeovers *takeovers, struct job *job);
void takeover_flush(struct takeovers *takeovers); // sends the questions; at the end of every step
// Completes when nobody who matters is left unanswered. To be called when the view changed.
void takeover_check(struct takeovers *takeovers, struct job *job);
// This node neither owns nor takes the job any more, and gives up for ever what waits for a run here.
void takeover_drop(struct takeovers *takeovers, struct job *job);
void takeover_anew(struct takeovers *takeovers, struct job *job); // drops it and takes it again
// Forgets why the takeover was to be repeated: the job has gone to another node instead.
void takeover_cancel_repeat(struct job *job);
// Drops all jobs: this node is owner of nothing until it has taken again.
void takeover_drop_all(struct takeovers *takeovers);
// A node returned, and may have promised to others: what is owned or being taken is taken anew.
void takeover_again(struct takeovers *takeovers);
void takeover_tick(struct takeovers *takeovers); // each second
// Each second too, and not for all jobs in one step: asks again, tries again, looks again.
void takeover_keep_job(struct takeovers *takeovers, struct job *job);
// It is asked about the job, which this node is taking.
bool takeover_asks(const struct job *job, const struct node_id *id);
// Message TAKEN; false: malformed.
bool takeover_answered(struct takeovers *takeovers, const struct node_id *from, struct bytes body);

// --- answering (takeover_answer.c) ---

// Message TAKE; false: malformed.
bool takeover_asked(struct takeovers *takeovers, const struct node_id *from, struct bytes body);
// Answers who asked too early, where that has changed: of all, or of those whose life has come.
void takeover_answer_waiting(struct takeovers *takeovers, bool all);
// More writes are durable, or the disk broke: sends the answers that wait for nothing else.
void takeover_settled(struct takeovers *takeovers);
// What this disk says. False: the query is somebody else's.
bool takeover_row(struct takeovers *takeovers, uint64_t query, const struct event_row *row);
bool takeover_rows_done(struct takeovers *takeovers, uint64_t query);

// --- promises (takeover_promise.c) ---

// The highest epoch told to anybody must be on disk.
void takeover_write_promise(struct takeovers *takeovers, const struct job *job);
// A promise from the disk.
void takeover_load(struct takeovers *takeovers, const char *key, struct bytes value);
// A job of a new life is known now: what was promised about it before counts.
void takeover_remember(struct takeovers *takeovers, struct job *job);
// The life ended: what was promised about it binds nobody any more.
void takeover_forget(struct takeovers *takeovers, const struct job *job);
// Is it time for `taker` to take the job, as seen from here? Counts when it is not and may all the same.
bool takeover_is_turn(struct takeovers *takeovers, struct job *job, const struct node_id *taker);
// A claim names this epoch. The owner of the job is told by `take` alone.
void takeover_heard(struct takeovers *takeovers, struct job *job, const struct ledger_epoch *epoch);
// The authority log or the directory changed: whoever is expelled owns nothing.
void takeover_recheck(struct takeovers *takeovers);

// --- what is known of a job (takeover.c) ---

// Due times without an end, in few stretches: what does not fit makes the last one longer. Returns how many.
size_t takeover_find_open(const struct takeovers *takeovers, const struct job *job,
                          struct message_stretch out[MESSAGE_STRETCH_MAX]);
// A run of it may still end, or an attempt follow.
bool takeover_is_unsettled(const struct takeovers *takeovers, const struct job *job,
                           const struct known_due *due);
bool takeover_is_running_here(const struct takeovers *takeovers, const struct known_due *due);

#endif
