// ledger_records.h - the records of the signed run history: claims, results, skip records, cursors and log
// segments (kinds 0x40, 0x42-0x45).
//
// A record body is a list of items of one kind from one signer, so that one signature covers a whole commit.
// An item's id is (record id, index). Decoding follows proto/record/authority_records.h; each decoder returns
// 0 or LEDGER_MALFORMED.
#ifndef PROTO_RECORD_LEDGER_RECORDS_H
#define PROTO_RECORD_LEDGER_RECORDS_H

#include "proto/record/authority_records.h"
#include "proto/record/content_ref.h"

enum {
    LEDGER_MALFORMED = 1,
};

// The status of a run or of a skipped due time. The order matters: if one firing of a trigger has several
// runs or skip records, its outcome is the highest of their statuses.
enum ledger_status {
    LEDGER_OPEN = 0,
    LEDGER_DENIED,
    LEDGER_BLOCKED,
    LEDGER_MISSED,
    LEDGER_SKIPPED,
    LEDGER_LOST,
    LEDGER_CANCELLED,
    LEDGER_TIMEOUT,
    LEDGER_FAILED,
    LEDGER_OK,
};
const char *ledger_status_text(enum ledger_status status); // "open" ... "ok"

enum ledger_trait {
    // The command failed or timed out; counts for retries and the circuit breaker
    LEDGER_IS_COMMAND_FAILURE = 1,
    LEDGER_IS_FAILURE = 2,       // a command failure, or the run was lost
    LEDGER_IS_NOT_RUN = 4,       // the occurrence ended without a run
    LEDGER_IS_PROBLEM = 8,       // needs an operator's attention
    LEDGER_IS_UNSUCCESSFUL = 16, // the occurrence has ended with any outcome other than ok
};
bool ledger_status_is(enum ledger_status status, enum ledger_trait trait);

struct ledger_epoch { // One node's term as the owner of a job. Epochs are ordered by number, then by node id.
    uint64_t number;
    struct node_id node;
};
int ledger_epoch_compare(const struct ledger_epoch *a, const struct ledger_epoch *b);

struct ledger_occurrence {
    char job[NAME_JOB_SIZE]; // "namespace/name"
    uint64_t incarnation;    // distinguishes the job from earlier, deleted jobs of the same name; always odd
    // version of the job's schedule, or 0 for a manual run, which does not depend on the schedule
    uint64_t schedule_version;
    // Index of the trigger in the job's definition, or OCCURRENCE_RUN_REQUEST for a manual run
    uint16_t trigger;
    struct node_id target; // target node, or zero for any
    // Due time before jitter, or 0 if the run was triggered by something else, which `cause` then identifies.
    // A backfill sets both fields.
    int64_t due_ms;
    struct hash cause; // id of the run request, hash of the trigger event, or zero
};

// The run that a `katydid retry` repeats. The retry is scheduled, voted on and guarded against replay as a
// manual run, under its request. Its outcomes count for this run.
struct ledger_round {
    uint64_t schedule_version; // this, `cause` and `trigger` are those of the run's occurrence
    struct hash cause;
    int64_t time_ms;  // the run's due time, or else the time under which the history lists it
    int64_t order_ms; // Unix time by which the job's health orders the repeated outcomes, or 0 if unknown
    uint16_t trigger;
    uint16_t number; // from 2 on; 0 in the first round, where all fields are zero
    bool has_due_time;
};
extern const struct codec_record ledger_round_record;
// Returns true if both are further rounds of one run.
bool ledger_round_has_same_run(const struct ledger_round *a, const struct ledger_round *b);
// Returns the occurrence for which a record of `own` counts: the same task of the repeated run, or `own`.
struct ledger_occurrence ledger_round_run(const struct ledger_round *round,
                                          const struct ledger_occurrence *own);

// The latest retry or backfill from which a run descends. Steps that take any outcome run once in each pass.
struct ledger_pass {
    int64_t at_ms;   // Unix time of its request; 0 in the first pass
    bool is_repeat;  // a step that had succeeded was run again, so the results after it are out of date
    bool is_partial; // it was for some nodes, and only jobs on every node have followed since
};
void ledger_pass_merge(struct ledger_pass *pass, struct ledger_pass other); // the later one wins

// The run that began a chain of dependent runs. Every run of the chain carries the same root, by which a job
// with several upstream jobs pairs their results (node/core/jobs/causes/upstream_fan_in.h).
struct ledger_root {
    // The due time, or the time of the event or run request. 0 for file, boot, member and alert triggers,
    // whose time the nodes do not agree on.
    int64_t time_ms;
    struct hash cause; // the first run's cause, or zero if that run has a due time
    // The run request that limits this part of the chain to some nodes, or zero. It is ignored when results
    // are paired. A job on a single node drops it, because every node follows that result.
    struct hash request;
    // For a dependent run, a hash of the first cause and of the jobs in between; otherwise 0. Together with
    // `time_ms` it names the run whatever the versions of those jobs. It is ignored when results are paired.
    uint64_t lineage;
    // parameters_tag() of the chain's values, or 0 if it has none. It is ignored when results are paired.
    uint64_t parameters;
    struct ledger_round round; // of this run alone; it is not passed downstream
    struct ledger_pass pass;
};
// Returns the root of a run from the `root` field of its record. A run with a due time, including a backfill,
// is its own root, of which only `parameters` and `pass` are stored.
struct ledger_root ledger_root_of(const struct ledger_root *stored, int64_t due_ms);
// Returns the lineage that a run of `job` passes downstream; never 0. It extends the run's own `lineage`, or
// begins with its `cause` if that is 0.
uint64_t ledger_lineage_after(const char *job, uint64_t lineage, const struct hash *cause);
// Returns true if the run with this due time and cause is the one that began its chain.
bool ledger_root_begins_with(const struct ledger_root *root, int64_t due_ms, const struct hash *cause);
bool ledger_root_is_zero(const struct ledger_root *root);
bool ledger_root_is_calendar(const struct ledger_root *root); // the chain began with a due time; or zero
bool ledger_root_is_targeted(const struct ledger_root *root); // a run request limits it to some nodes

enum { LEDGER_MEMBER_CHANGE_SIZE = NODE_ID_SIZE + 1 + 2 * 8 }; // node, kind, generation and incarnation

struct ledger_claim { // kind 0x40: assigns an attempt of an occurrence to a node
    struct ledger_occurrence occurrence;
    struct ledger_root root; // see ledger_root_of()
    struct bytes parameters; // the set that the root names; empty if unknown, and in the tasks of a fan-out
    struct run_id run;       // id of the run; if the claim covers several due times, of the first run
    struct node_id executor;
    uint64_t executor_generation;
    uint32_t attempt;      // 1..LIMIT_ATTEMPT_MAX
    uint32_t waived_count; // earlier attempts that do not count against the retries (ledger/retry_backoff.h)
    struct ledger_epoch epoch;
    struct ledger_epoch prev_epoch; // the previous ownership term of the job, or zero if none
    struct hash definition;
    // The attempt replaces one that was lost or presumed lost, whereas a retry follows a known failure
    bool is_rerun;
    uint32_t count; // number of due times covered, step_ms apart; 1..LIMIT_CLAIM_COUNT_MAX
    uint64_t step_ms;
    int64_t at_ms;
    // For a run without a due time: the wall time of its event, member change, run request or last upstream
    // result. 0 if that is unknown or just before `at_ms`.
    int64_t triggered_ms;
    // The local time that the due time stands for, in ms since 1970-01-01T00:00:00, by the zone rules of the
    // occurrence's first owner. 0 unless the trigger is a cron expression outside UTC.
    int64_t local_ms;
    struct hash receipt; // for a retry of an at-most-once job: copied from the failed result
    // The member change that caused the run, or zero. No other record has it, and the next owner may not have
    // seen it.
    uint8_t member_change[LEDGER_MEMBER_CHANGE_SIZE];
    // In place of that of the outcome, if workers that depend on the job get the outcome
    struct bytes cause_record;
    uint32_t node_count; // of a rolling run, when its first stage began; otherwise 0
    // If the run begins a chain: its steps at this time, each a u32 from chain_key_step()
    struct bytes steps;
};

struct ledger_usage {      // timing and resource usage of a run; 0 means none or unknown
    uint64_t waited_ms;    // time spent in the queue
    uint64_t frozen_ms;    // time spent frozen, which does not count as run time
    uint64_t cpu_ms;       // CPU time of all the run's processes
    uint64_t memory_bytes; // peak memory use
    uint64_t written_bytes;
    int64_t predicted_start_ms, predicted_end_ms; // start and end times as first predicted for the run
};
// Codec table for struct ledger_usage, shared by several .proto files (proto/codec/protobuf_codec.h).
extern const struct codec_record ledger_usage_record;

struct ledger_result { // kind 0x42: the result of a run, signed by its executor
    struct ledger_occurrence occurrence;
    struct ledger_root root; // see ledger_root_of()
    struct bytes parameters; // as in struct ledger_claim
    struct run_id run;
    uint32_t attempt;
    uint32_t waived_count;     // as in the claim, plus one if this attempt does not count either
    enum ledger_status status; // not LEDGER_OPEN
    const char *reason;        // packed reason (proto/reason/reason.h), or ""
    int64_t started_ms;        // 0 if the command never started
    int64_t ended_ms;
    int32_t exit_code;        // -1 if the command did not exit normally
    int32_t signal;           // signal that ended the command, or 0
    struct bytes values;      // for downstream jobs (step_values.h); empty if the result covers several runs
    struct content_ref files; // the archive of what the run has collected
    struct content_ref lists; // that the run has written (step_values.h)
    uint64_t list_tag;        // values_list_tag() of the list from which the task has its item, or 0
    // A copy of the event, run request or membership change that triggered the run, if that has data or did
    // not succeed. The original expires, and `katydid why` and `retry` need it.
    struct bytes cause_record;
    uint64_t output_bytes;
    struct hash log; // hash of the last log segment, or zero if there was no output
    // Number of consecutive runs that this result covers; above 1 only if all exited with 0 and had no output
    uint32_t count;
    uint64_t step_ms;
    // If the result covers several runs, the start delay of each after the first (count - 1 items); otherwise
    // NULL
    const uint32_t *late_ms;
    // If the result covers several runs, the duration of each after the first; otherwise NULL
    const uint32_t *took_ms;
    uint64_t generation;
    struct hash definition;
    // The result of a whole run of a per-node job, written by a replica for downstream jobs alone. Its target
    // is zero, and it belongs to no attempt (node/core/requests/runs/record_closer.c).
    bool is_summary;
    // A summary with nodes is one page of a run record instead (node/core/jobs/job/run_record.h).
    bool is_paced; // each node throttles or debounces the cause, so an absent one may owe nothing
    const struct node_id *absent;
    size_t absent_count;
    int64_t deadline_ms;
    uint32_t span_ms; // it also holds for the due times up to this much later, within one LEDGER_SPAN_MS
    // For a failed command of an at-most-once job, lets the voters grant a retry (ballot.h); otherwise zero
    struct hash receipt;
    struct ledger_usage usage; // resource usage of the run, or of the first run if the result covers several
};
// Returns the claim's index-th due time.
int64_t ledger_claim_due_ms(const struct ledger_claim *claim, uint32_t index);
// Return the due, start and end time of the index-th run in a result.
int64_t ledger_result_due_ms(const struct ledger_result *result, uint32_t index);
int64_t ledger_result_started_ms(const struct ledger_result *result, uint32_t index);
int64_t ledger_result_ended_ms(const struct ledger_result *result, uint32_t index);

// Record kind 0x43: a skip record, which gives an outcome to one or more due times that had no run.
struct ledger_skip {
    struct ledger_occurrence occurrence; // the first occurrence that this record covers
    struct ledger_root root;             // see ledger_root_of()
    struct bytes parameters;             // as in struct ledger_claim
    int64_t triggered_ms;                // as in struct ledger_claim
    int64_t last_due_ms;
    uint64_t count; // number of due times; 1 if and only if last_due_ms equals due_ms
    // One of LEDGER_DENIED..LEDGER_CANCELLED; the other statuses apply only to runs that started
    enum ledger_status status;
    const char *reason; // packed (proto/reason/reason.h)
    int64_t at_ms;
    struct bytes cause_record; // as in struct ledger_result
    // A worker writes a skip record twice: without its cause, and with it in this copy, which no other worker
    // gets and which has no effect on the schedule.
    bool is_private;
};

// Record kind 0x44: states that all due times of a trigger up to a given time have been assigned to a node or
// skipped.
struct ledger_cursor {
    char job[NAME_JOB_SIZE];
    uint64_t incarnation;
    uint64_t schedule_version;
    uint16_t trigger;
    struct node_id target;
    int64_t decided_ms;
    int64_t claimed_ms, local_ms; // the due time and local time of the latest claim that has one, or 0
    struct ledger_epoch epoch;
};

// The segments of a run that its output limit has displaced: those with an index in [from, until). A later
// cut of the run includes the earlier ones.
struct ledger_cut {
    uint32_t from, until;
};

// As the first index of a query for segments, selects the segment with the run's latest cut.
#define LEDGER_LATEST_CUT UINT32_MAX

struct ledger_segment { // kind 0x45: a hash-chained chunk of a run's output
    struct run_id run;
    uint32_t index;
    struct hash previous;
    struct hash hash; // hash of previous, run, index, offset, stream, time and data; checked by the decoder
    uint64_t offset;  // position in the run's output, counting dropped bytes
    // 1 for stdout, 2 for stderr, or 0 for a note from the agent, whose data is an encoded reason
    uint8_t stream;
    int64_t at_ms;
    struct bytes data;
    // Position in `stream` after `data`; 0 in the head of the output, in notes and from 1.0
    uint64_t stream_end;
    struct ledger_cut cut; // zero unless this segment displaces earlier ones
    uint32_t matches;      // with a cut, which may delete their notes: bit 0 and 1 if the success and failure
                           // pattern matched
    // Set by workers only: the values from which `run` is derived, as proof that the run is the signer's
    struct hash occurrence;
    uint64_t generation;
    uint32_t attempt;
};

// Decoders write *ret_items (in the arena) and *ret_count (1..LIMIT_LEDGER_ITEM_COUNT_MAX).
int ledger_claims_decode(struct bytes body, struct arena *arena, struct ledger_claim **ret_items,
                         size_t *ret_count) WARN_UNUSED;
void ledger_claims_encode(const struct ledger_claim *items, size_t count, struct buffer *out);
int ledger_results_decode(struct bytes body, struct arena *arena, struct ledger_result **ret_items,
                          size_t *ret_count) WARN_UNUSED;
void ledger_results_encode(const struct ledger_result *items, size_t count, struct buffer *out);
int ledger_skips_decode(struct bytes body, struct arena *arena, struct ledger_skip **ret_items,
                        size_t *ret_count) WARN_UNUSED;
void ledger_skips_encode(const struct ledger_skip *items, size_t count, struct buffer *out);
int ledger_cursors_decode(struct bytes body, struct arena *arena, struct ledger_cursor **ret_items,
                          size_t *ret_count) WARN_UNUSED;
void ledger_cursors_encode(const struct ledger_cursor *items, size_t count, struct buffer *out);
int ledger_segments_decode(struct bytes body, struct arena *arena, struct ledger_segment **ret_items,
                           size_t *ret_count) WARN_UNUSED;
// Like ledger_segments_decode(), but does not verify the hashes. Only for a body that has passed that check.
int ledger_segments_parse(struct bytes body, struct arena *arena, struct ledger_segment **ret_items,
                          size_t *ret_count) WARN_UNUSED;
void ledger_segments_encode(const struct ledger_segment *items, size_t count, struct buffer *out);

struct hash ledger_segment_hash(const struct ledger_segment *segment);

enum {
    LEDGER_ABSENT_COUNT_MAX = 256, // nodes in one page of a run record
    LEDGER_STEP_COUNT_MAX = 1024,  // of a chain run
    LEDGER_SPAN_MS = 10 * 1000,    // the runs of a frequent job share a record between two multiples of this
};

// Returns the part of a record's body that holds the items `first` to `last`, which is a valid body itself.
// Returns nothing if there are fewer items, or if anything else precedes them.
struct bytes ledger_slice(struct bytes body, size_t first, size_t last);

#endif
