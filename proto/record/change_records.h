// change_records.h - records that control jobs without defining them: pause, resume, delete, run request and
// event.
//
// Decoding follows the conventions of proto/record/authority_records.h. Each decoder returns 0 or
// CHANGE_MALFORMED.
#ifndef PROTO_RECORD_CHANGE_RECORDS_H
#define PROTO_RECORD_CHANGE_RECORDS_H

#include "proto/base/range_set.h"
#include "proto/record/authority_records.h"
#include "proto/record/content_ref.h"
#include "proto/record/ledger_records.h"
#include "proto/record/step_values.h"

enum {
    CHANGE_MALFORMED = 1,
};

enum task_change_kind {
    TASK_CHANGE_NONE,
    TASK_CHANGE_PAUSE,
    TASK_CHANGE_RESUME,
    TASK_CHANGE_CANCEL,
    TASK_CHANGE_PRIORITY
};

// A change to some tasks of a chunk (task_list.h). The first two kinds travel in a resume that lifts no real
// pause, and the others in the cancellation of a run that does not exist. 1.0 passes those on without acting.
struct task_change {
    uint32_t kind;        // enum task_change_kind; other values are ignored
    uint32_t first, last; // places in the chunk, from 1
    uint32_t priority;
};

struct pause { // Record kind 0x21. It pauses a job or, if `lifts` lists earlier pauses, ends those pauses.
    char namespace_name[NAME_SIZE];
    char name[NAME_SIZE];
    // Distinguishes the job from earlier, deleted jobs of the same name; always odd
    uint64_t incarnation;
    uint64_t stamp;
    int64_t until_ms; // when the pause ends, or 0 if it lasts until the job is resumed
    const struct hash *lifts;
    size_t lift_count;
    uint64_t authority_number;
    const char *note; // optional comment, or NULL
    struct task_change tasks;
};

struct removal { // kind 0x22: deletes a job or a secret
    char namespace_name[NAME_SIZE];
    char name[NAME_SIZE];
    uint64_t incarnation; // the job's incarnation plus 1; an even number marks the job as deleted
    uint64_t stamp;
    uint64_t authority_number;
    uint64_t schedule_version; // of the deleted job, or 0 if unknown
    bool is_secret;
};

enum run_request_action {
    RUN_REQUEST_RUN = 1,
    RUN_REQUEST_CANCEL,
    RUN_REQUEST_EMIT,
};

enum {
    RUN_REQUEST_ARGUMENT_COUNT_MAX = 64,
    RUN_REQUEST_VARIABLE_COUNT_MAX = 32,
    RUN_REQUEST_CONTEXT_COUNT_MAX = 8,
    // Maximum total size of the arguments and environment variables in a run request
    RUN_REQUEST_OVERRIDE_SIZE_MAX = 4096,
};

#define RUN_REQUEST_WITHIN_MS_DEFAULT (10LL * 60 * 1000) // lifetime of a request without `--within`

struct run_request { // kind 0x23: a request to run or cancel a job, or to emit an event
    uint8_t random[16];
    enum run_request_action action;
    char namespace_name[NAME_SIZE];
    char name[NAME_SIZE];
    uint64_t incarnation;          // tells the job from deleted jobs of the same name; odd, or 0 for an event
    struct run_id run;             // run to cancel, or zero for all runs of the job
    const struct node_id *targets; // nodes to run on; if empty, the job's owner decides
    size_t target_count;
    int64_t not_before_ms;
    int64_t not_after_ms; // at most not_before_ms + LIMIT_RUN_REQUEST_MS_MAX
    // For a backfill, the due times in [from_ms, until_ms] are run; if both are 0, the job runs once now
    int64_t from_ms;
    int64_t until_ms;
    uint32_t due_count; // in that range, over all triggers, as the signer has counted; 0 before version 1.2
    uint64_t stamp;
    uint64_t authority_number;
    // definition_interface() or definition_pin() of the version that the request relies on, or zero. An agent
    // may have shown the signer any version, so a runner denies the run if its own differs. 1.1 ignores this.
    struct hash interface;
    struct bytes parameters; // a set of the same signer, for this run and all later steps (parameters.h)
    // User that the command runs as, if the request overrides the job's arguments or environment. The signer
    // then controls what runs, and so must name the user. Otherwise this is "", and the fields below are
    // unset.
    char user[NAME_SIZE];
    bool has_arguments;           // `arguments`, even if empty, replace the job's arguments
    const char *const *arguments; // for a shell job these become $1, $2, ...
    size_t argument_count;
    const char *const *variables; // "NAME=VALUE" entries for this job alone
    size_t variable_count;
    struct bytes data; // passed to the command like the data of an event
    // If not 0, `data` is only the hash of a payload of this size. Nodes of 1.0 can thus pass the record on.
    uint64_t payload_bytes;
    // For `katydid retry`, the root of the run that this one repeats; without a round, the retry is a run of
    // its own. Otherwise zero, and the fields below are unset.
    struct ledger_root root;
    // "NAME=VALUE" entries for the variables that told that run why it ran, such as KATYDID_DUE. They hold
    // only names, ids and times. The runner fills in an empty KATYDID_FILE or KATYDID_BOOT itself.
    const char *const *context;
    size_t context_count;
    // Targets of the tasks that have succeeded and are not run again; for `spread: N` also their nodes
    const struct node_id *done;
    size_t done_count;
    struct bytes done_nodes; // the nodes among those, if `done` cannot hold them (proto/record/node_filter.h)
    struct bytes upstream_files;   // hash | size u64 for each job in the context's KATYDID_UPSTREAM_JOB
    bool keeps_files;              // tasks that are not run again have collected files
    struct content_ref kept_files; // the task index of the repeated run, or empty if it has none
    struct values_list list;       // for a job with `each`; the signer must be allowed to define it
    struct bytes done_items;       // in place of `done` for such a job: a bitmap, from bit 0 for task 1
    struct task_change tasks;
    // Ends the report of the requests that the job has dropped so far. It travels in the cancellation of a
    // run that does not exist, which older nodes pass on without acting.
    bool dismisses_drops;
    // Cancels the job's part in the chain run with this tag (node/ledger/chain_key.h), in the passes so far.
    // It travels likewise.
    int64_t cancelled_chain;
};

#define RUN_REQUEST_NO_RUN ((struct run_id){{1}}) // what a request cancels that only dismisses drops

#define RUN_REQUEST_FILES "KATYDID_FILE=" // context: the files of the batch whose token is the root's cause
#define RUN_REQUEST_BOOT  "KATYDID_BOOT=" // context: the present boot

bool run_request_is_retry(const struct run_request *request);

enum { BACKFILL_COUNT_MAX = 1000 }; // due times per request, over all triggers
// Returns how many runs the request asks for. For a backfill, those are the due times that it declares, or
// else the most that it can have.
uint32_t run_request_run_count(const struct run_request *request);
// Returns true if a retry names files or a list in place of those that a run has produced. Nodes cannot check
// that claim, and jobs execute such files.
bool run_request_names_content(const struct run_request *request);
// Returns true if the request names the node, or none.
bool run_request_targets(const struct run_request *request, const struct node_id *node);
struct content_ref run_request_payload(const struct run_request *request); // empty if it has none
bool run_request_has_context(const struct run_request *request, const char *entry);

// The place of a delivery among those of its job. A sender numbers its deliveries like the bytes of a TCP
// stream: each covers event_record_weight() positions from `offset` on. Sets of deliveries are thus a few
// ranges, whose length is their cost on disk.
struct event_position {
    uint64_t series; // event_series_new(); 0 if the event is no delivery
    uint64_t offset;
};

enum event_repeat { // what the gateway knew of an earlier request with the same delivery id
    EVENT_REPEAT_NONE,
    EVENT_REPEAT_OF_UNKNOWN,
    EVENT_REPEAT_OF_FAILED,
};

struct event_record { // kind 0x50: a custom event
    char namespace_name[NAME_SIZE];
    char name[NAME_SIZE];
    uint8_t random[16];
    uint64_t stamp;
    int64_t expires_ms;
    struct bytes data;         // <= LIMIT_EVENT_DATA_SIZE_MAX
    struct bytes parameters;   // as in a run request; counts towards the limit of `data`
    uint64_t authority_number; // 0 for an event that a node signed
    bool is_webhook;           // a gateway received this for the job of the same name; it fires no other job
    struct hash delivery;      // equal for repetitions of one webhook request; zero if the sender gave no id

    // The rest is set only in a delivery: a webhook request or a stream's line
    // (node/core/jobs/deliveries/inbox.h).
    struct event_position position;
    uint64_t incarnation;       // of the job
    struct content_ref payload; // takes the place of `data` if that would be too large
    enum event_repeat repeat;
    struct hash seal;        // for a line: the MAC by which the runner that has read it recognizes it
    struct hash signed_hash; // equal for replays of a signed request, which has a `delivery` too; or zero
};

// Returns the id of a series that begins at the Unix time `wall_ms`. A sender begins one when its process
// starts, and whenever event_series_is_open() is false.
uint64_t event_series_new(int64_t wall_ms, uint32_t random);
bool event_series_is_open(uint64_t series, int64_t wall_ms);
int64_t event_series_expires_ms(uint64_t series); // Unix time by which all its deliveries have expired
bool event_record_is_line(const struct event_record *event);    // of a stream
uint64_t event_record_weight(const struct event_record *event); // in bytes; part of the protocol
struct range event_record_range(const struct event_record *event);

int pause_decode(struct bytes body, struct arena *arena, struct pause *ret) WARN_UNUSED;
void pause_encode(const struct pause *pause, struct buffer *out);
int removal_decode(struct bytes body, struct arena *arena, struct removal *ret) WARN_UNUSED;
void removal_encode(const struct removal *removal, struct buffer *out);
int run_request_decode(struct bytes body, struct arena *arena, struct run_request *ret) WARN_UNUSED;
void run_request_encode(const struct run_request *request, struct buffer *out);
bool run_request_changes_command(const struct run_request *request);
// Returns why variable `index` is invalid, as a phrase such as "is given twice", or NULL if it is valid.
const char *run_request_variable_problem(const struct run_request *request, size_t index);
size_t run_request_override_size(const struct run_request *request); // total size of arguments and variables
int event_record_decode(struct bytes body, struct arena *arena, struct event_record *ret) WARN_UNUSED;
void event_record_encode(const struct event_record *event, struct buffer *out);

#endif
