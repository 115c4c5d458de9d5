// run_kind.h - what started a run, and where it is to run.
//
// The signed formats have no field for either. They leave the cause, the due time or the target zero, and
// store the number of a task as a node id. These functions decode that.
#ifndef NODE_LEDGER_RUN_KIND_H
#define NODE_LEDGER_RUN_KIND_H

struct attempts_key;
struct ledger_occurrence;
struct node_id;

enum run_kind {
    RUN_CALENDAR, // a due time without a cause. A skip record that only counts events also has this form.
    RUN_BACKFILL, // a past due time; the cause is the run request that asked for it
    RUN_MANUAL,   // no due time; the cause is a run request
    RUN_EVENT,    // no due time; the cause is an event, upstream result, member change, boot, file or alert
};

enum run_target {
    RUN_ANY_NODE, // a run with a single task, or a run with several as a whole
    RUN_ONE_NODE, // a task that is bound to a node: `--spread all` or a rollout
    RUN_NUMBERED, // a shard or a task of a batch; see spread_task_of()
};

enum run_kind run_kind_of(const struct ledger_occurrence *occurrence);
enum run_kind run_kind_of_key(const struct attempts_key *key);
enum run_target run_target_of(const struct node_id *target);

#endif
