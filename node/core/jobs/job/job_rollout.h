// job_rollout.h - this node's durable part in the rollout of a service or of a job with `ensure`, and the
// version that it must therefore run. scheduling/rollouts moves it on.
//
//     holding, blocked <--> preparing <--> ready --> trial --> committed
//     \___________ runs the fallback __________/      | ^ \--> failed: runs the fallback
//                                                     v |
//                                                 interrupted: runs the fallback
//
// The model is Mender's update with commit and rollback: a node needs no other to go back.
#ifndef NODE_CORE_JOBS_JOB_JOB_ROLLOUT_H
#define NODE_CORE_JOBS_JOB_JOB_ROLLOUT_H

#include "node/core/fleet/state/timer_queue.h"
#include "node/ledger/rollout_record.h"
#include "proto/record/content_ref.h"

#define ROLLOUT_META_PREFIX "rollout/"

struct definition;
struct job;
struct jobs;

struct rollout_version {    // what is needed of a definition
    struct hash id, digest; // of its record; its service_digest()
    struct node_id signer;
    struct content_ref files;
    uint64_t number, release, secrets_stamp;
};

struct rollout_partner { // another peer (scheduling/rollouts/rollout_sync.h)
    struct node_id node;
    uint64_t generation;
    uint64_t confirmed, received; // our serial up to which it has our changes, and the reverse
    uint64_t resend_ms;           // monotonic time until which a reply is awaited
    uint32_t send_count;          // since its last reply
    struct {
        uint64_t serial, acknowledged; // as received, or zeroes
        uint64_t merged;               // our serial that must be durable before the reply
    } request;
};

struct job_rollout {
    struct job *job;
    struct timeout timer;

    // Stored:
    struct rollout_record record; // has no members on a worker
    struct rollout_member own;    // its reason points to the next member
    char reason[ROLLOUT_REASON_SIZE];
    struct hash good;   // digest of the version that this node has last committed, or zero
    struct hash failed; // likewise for a failure, but that of the fallback is never replaced
    uint32_t interruption_count;
    uint64_t written_serial, durable_serial, ticket;

    // From the job table:
    uint64_t generation;
    uint64_t edited_ms; // monotonic time at which the current version or a secret has arrived
    struct rollout_version current, fallback; // the latter is zero unless its record is known and authorized
    bool names_fallback, fallback_selects_self, has_check;
    bool has_stages;      // in its definition; a service on every node goes node by node without them
    bool goes_back;       // a node on which the version has failed
    uint32_t fetch_count; // requests for the fallback's record
    uint64_t fetch_ms;    // monotonic time of the next

    // As a node of the job; times are monotonic:
    uint64_t begun_ms, prepare_ms, report_ms;
    uint64_t back_ms;      // when a service that works here leaves a rejected release; 0 until it is rejected
    bool knows_back_stage; // so that time is final
    uint32_t report_count; // since the phase or the arbiter has changed
    struct hash view;      // digest of the arbiter
    const struct rollout_version *choice; // at the last review
    bool is_informed;                     // a peer has sent the outcome so far, or has had the time to

    // As a peer:
    struct rollout_partner *partners; // owned; sorted
    size_t partner_count, partner_capacity;
    uint64_t arbiter_until_ms;
    uint32_t stage_end; // number of nodes that may have had their turn
    uint64_t stage_ms;  // when that rose
    enum rollout_outcome proposed, announced;
    uint64_t proposed_serial;
    char *problem;      // owned; packed, or NULL
    int64_t problem_ms; // Unix time from which it is reported
};

// Creates, updates or deletes job->rollout to match the job table, and returns it. Cheap unless the job has a
// new version.
struct job_rollout *rollout_follow(struct jobs *jobs, struct job *job);
// Also follows the fallback, secrets, keys and labels. That decodes both versions after any change of the
// tables.
struct job_rollout *rollout_refresh(struct jobs *jobs, struct job *job);
void rollout_free(struct job *job); // the caller stops the timer
void rollout_load(struct jobs *jobs, const char *key, struct bytes value);
// Queues a write if the record's serial has risen. Returns true if all changes are durable.
bool rollout_store(struct jobs *jobs, struct job *job);
// Returns a message with the head of the record. It points to the job's name.
struct rollout_message rollout_describe(const struct job *job, enum rollout_message_kind kind);

// The following need job->rollout.
bool rollout_is_staged(const struct job *job); // a peer says when it is this node's turn
// Returns true if the record has a failure of the current version on a node that the job still selects.
bool rollout_has_failed_node(const struct jobs *jobs, const struct job *job);
// Returns true if this node is to switch to the current version, or has.
bool rollout_has_turn(const struct jobs *jobs, const struct job *job);
// Returns the version for a start on this node: `current`, `fallback`, or NULL if none may start.
const struct rollout_version *rollout_choose(const struct jobs *jobs, const struct job *job);
// Returns true if the job must not be started for now. An owner that only hands a service to workers leaves
// that to them.
bool rollout_withholds_start(const struct jobs *jobs, const struct job *job);
// Returns the version that an `ensure` run with this cause applies, or NULL if it is outdated.
const struct rollout_version *rollout_find_ensured(const struct jobs *jobs, const struct job *job,
                                                   const struct hash *cause);

#endif
