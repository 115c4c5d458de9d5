// table_shares.h - what each restricted key holds of the job table (crdt/fair_share.h).
//
// A key's share counts its live records, so deleting or replacing one releases it. Merging keeps the first of
// them in (stamp, record id) order, up to `ceiling`. Of its superseded records, a node keeps the newest, up
// to `budget`. Keys without restrictions are not charged: they have the table's overall limits to themselves.
//
// A run request is obsolete once its job is deleted. It stays live until it expires, so that its run can be
// accounted for, and a key has one further budget for such requests.
//
// A key whose jobs have limits also has a share of the scheduler, which is one number of its grant. Its jobs
// may have that many triggers, and it may make that many runs due per second on each node. The first bounds
// the work for one cause; the second how fast causes follow each other, also where no command runs.
// The same number bounds what its runs hold in memory while they wait.
#ifndef CRDT_TABLE_SHARES_H
#define CRDT_TABLE_SHARES_H

#include "crdt/fair_share.h"
#include "crdt/table_record.h"
#include "proto/record/spread_settings.h"

enum { TABLE_SHARES_ONE_OFF_BYTES = 2048 }; // the least that the definition of a one-off job counts as

// The two are counted apart, so that runs which wait to be split into tasks cannot block each other.
enum table_shares_work { TABLE_SHARES_RUNS, TABLE_SHARES_TASKS, TABLE_SHARES_WORK_COUNT };

struct table_shares {
    struct share_accounts live, superseded;
    struct share_accounts in_use;                     // `live` without the obsolete run requests
    struct share_accounts triggers;                   // the weights of the live definitions
    struct share_accounts recent_runs, recent_checks; // leaky buckets for each key
    // What waits in memory, by the last complete census and by the one in progress
    struct share_accounts waiting[TABLE_SHARES_WORK_COUNT], census[TABLE_SHARES_WORK_COUNT];
    struct tree charged;                 // each owner's records, in the order in which it would lose them
    struct share_amount budget, ceiling; // constant, except in tests
};

void table_shares_init(struct table_shares *shares);
// Releases all records, which must not have been freed yet. Safe on a zeroed struct.
void table_shares_clear(struct table_shares *shares);
// Charges a record to its signer, and borrows it until it is released.
void table_shares_charge(struct table_shares *shares, const struct authority_log *log,
                         struct table_record *record);
void table_shares_update(struct table_shares *shares,
                         struct table_record *record); // call after `is_live` changed
void table_shares_set_obsolete(struct table_shares *shares, struct table_record *record, bool is_obsolete);
void table_shares_release(struct table_shares *shares, struct table_record *record);
// Returns the next record that the table must drop because the key has too many, or NULL.
struct table_record *table_shares_find_excess(const struct table_shares *shares, const struct node_id *key);
bool table_shares_is_used_up(const struct table_shares *shares, const struct node_id *key);
// Returns true if a client may add this record. A key that has used up its share can still delete, and has as
// much again for pausing, resuming and cancelling.
bool table_shares_admit(const struct table_shares *shares, const struct node_id *key,
                        const struct table_record_fields *fields);
// Returns true if a client's record leaves the key within its triggers, or adds none. `replaced` is the job's
// active definition, or NULL.
bool table_shares_admit_triggers(const struct table_shares *shares, const struct authority_log *log,
                                 const struct node_id *key, uint32_t weight,
                                 const struct table_record *replaced);
// Returns true if a worker may bring a record with that weight of triggers. It sees only part of the key's
// jobs, so the bounds are wider than a client's. They are below the ceiling, which would drop deletions. A
// replaced definition is not credited, because another peer may have credited it too.
bool table_shares_admit_upload(const struct table_shares *shares, const struct authority_log *log,
                               const struct node_id *key, uint32_t weight);

// Counts runs that the key has made due, unless its jobs have no limits.
void table_shares_add_runs(struct table_shares *shares, const struct authority_log *log,
                           const struct node_id *key, uint64_t count);
// Returns true if the key is two seconds ahead of its pace. Its runs must then wait, and its events be
// refused. A `job`, which may be NULL, waits much earlier if another namespace starts it, and so leaves the
// rest to the key.
bool table_shares_must_wait(const struct table_shares *shares, const struct authority_log *log,
                            const struct node_id *key, const struct definition *job);
enum { TABLE_SHARES_RUNS_PER_CHECK = 8 }; // holds the default share to 125 checks per second
// Counts checks of conditions or files that cost as much as `count` runs. They have a pace of their own, so
// that they hold up no other run.
void table_shares_add_checks(struct table_shares *shares, const struct authority_log *log,
                             const struct node_id *key, uint64_t count);
// Returns how far the key's checks are ahead of that pace. The next one must wait as long.
int64_t table_shares_check_delay_ms(const struct table_shares *shares, const struct authority_log *log,
                                    const struct node_id *key);
// Call once a second. `ends_census` says that all waiting work has been counted since it was last true.
void table_shares_pass_second(struct table_shares *shares, const struct authority_log *log, bool ends_census);

// Adds one job to the census: its attempts that wait here, tasks included, and the tasks of its open runs.
void table_shares_count(struct table_shares *shares, const struct node_id *key, uint64_t pending_count,
                        uint64_t task_count);
// Returns true if so many of the key's runs wait that a job with a waiting run may claim no further one.
bool table_shares_is_crowded(const struct table_shares *shares, const struct authority_log *log,
                             const struct node_id *key);
// Counts the tasks of a run towards the key's pace. Returns false instead if the run must wait before it is
// split. Batches and rollouts claim only a few tasks at a time, and always pass.
bool table_shares_admit_tasks(struct table_shares *shares, const struct authority_log *log,
                              const struct node_id *key, const struct spread *spread,
                              const struct definition *job);
// Returns the first of the key's shares that it has used up, or NULL.
const struct share_table *table_shares_find_used_up(const struct table_shares *shares,
                                                    const struct authority_log *log,
                                                    const struct node_id *key);

#endif
