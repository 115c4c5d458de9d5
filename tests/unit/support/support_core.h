// support_core.h - in-memory fixture for testing one module of node/core without the core's event dispatch.
//
// The fixture is one node of a small fleet, with its modules wired together as in core.c. Nothing runs by
// itself: a test sets the time, calls the module under test, and inspects that module's struct, the ledger
// writer and the outbox. Signatures, the job table and gossip are real.
#ifndef TESTS_UNIT_SUPPORT_SUPPORT_CORE_H
#define TESTS_UNIT_SUPPORT_SUPPORT_CORE_H

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/net.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/groups/held_permits.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/replication/ledger.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/requests/api/api.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/scheduling/ownership/takeover.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "tests/unit/support/support_table.h"

struct support_core {
    struct support_table keys; // source of signers; its own table stays empty
    struct self self;          // node SUPPORT_NODE, ready, with a trusted clock and four slots
    struct fleet fleet;
    struct net net;
    struct jobs jobs;
    struct ledger ledger;
    struct answers answers;
    struct trigger_sources sources;
    struct runs runs;
    struct permits permits;
    struct schedule schedule;
    struct takeovers takeovers;
    struct ingest ingest;
    struct api api;
};

// Initializes the fixture as the only node of its fleet, with the wall clock at SUPPORT_WALL_MS.
void support_core_init(struct support_core *core);
void support_core_deinit(struct support_core *core);
// Global fixture that the cmocka set-up and tear-down functions below create and destroy for each test.
extern struct support_core support_core_fixture;
int support_core_set_up(void **state);
int support_core_tear_down(void **state);
#define SUPPORT_CORE_TEST(test)                                                                              \
    cmocka_unit_test_setup_teardown(test, support_core_set_up, support_core_tear_down)

// Advances all clocks by `ms`. Gossip does not run, so live members stay alive.
void support_core_advance(struct support_core *core, int64_t ms);

// Admits node `number` (above SUPPORT_NODE) as a live member that accepts work, and returns its id. `labels`
// may be NULL.
struct node_id support_core_add_peer(struct support_core *core, uint8_t number, const struct labels *labels);
// Delivers an alive record from node `number`, with defaults for the fields that `alive` leaves unset. A
// newer record replaces an older one.
struct node_id support_core_alive(struct support_core *core, uint8_t number, struct member_alive alive);
// Admits a live member that accepts remote dispatch and has `free_count` free slots.
struct node_id support_core_add_executor(struct support_core *core, uint8_t number, uint8_t free_count);
// Removes the member from gossip permanently
void support_core_lose(struct support_core *core, const struct node_id *id);
void support_core_expel(struct support_core *core, uint8_t number); // adds an expulsion signed by Alice
// Runs gossip with all probes unanswered until member `id` is dead or, if `id` is NULL, until membership has
// settled.
void support_core_wait(struct support_core *core, const struct node_id *id);
// Runs gossip for `ms` with every member answering probes. The members' clocks are `ahead_ms` ahead of ours.
void support_core_gossip(struct support_core *core, int64_t ms, int64_t ahead_ms);

// Adds a job signed by Alice to the table, compiles its triggers in UTC, and makes this node its owner in
// epoch 1.
struct job *support_core_job(struct support_core *core, const struct definition *definition);
// These two update the attempt table for the job's first trigger. The first records a claim of `due_ms` by
// `executor`, as the owner at that time. The second records a result for that claim, ending now.
struct ledger_claim support_core_claim(struct support_core *core, struct job *job, int64_t due_ms,
                                       const struct node_id *executor);
void support_core_end(struct support_core *core, struct job *job, const struct ledger_claim *claim,
                      enum ledger_status status);
// Signs `result` as node `number`, parses the envelope again and passes the resulting row to `each`.
void support_core_read(struct support_core *core, uint8_t number, const struct ledger_result *result,
                       void (*each)(void *context, const struct event_row *row), void *context);
// Adds `record` to the table and frees it.
void support_core_add_record(struct support_core *core, struct support_record record);

// Returns the next effect of this kind, or NULL if there is none, and discards earlier effects. Valid until
// the next call.
const struct effect *support_core_next(struct support_core *core, enum effect_kind kind);
// Like support_core_next(), but returns the next runner frame of this kind.
const struct frame *support_core_next_frame(struct support_core *core, enum frame_kind kind);
void support_core_drain(struct support_core *core); // discards all queued effects
// Returns the number of messages of this type that are queued for member `to`.
size_t support_core_count_sent(const struct support_core *core, const struct node_id *to,
                               enum message_type type);
// These two return the body of the index-th or the newest queued message of this type, or empty bytes if
// there is none. The bytes are valid until another message is queued.
struct bytes support_core_sent(const struct support_core *core, const struct node_id *to,
                               enum message_type type, size_t index);
struct bytes support_core_last_sent(const struct support_core *core, const struct node_id *to,
                                    enum message_type type);

// Runs the timers that have expired, as the end of a step of the real core does.
void support_core_run_timers(struct support_core *core);
// Starts an attempt without waiting for a slot.
void support_core_launch(struct support_core *core, struct job *job, struct jobs_pending pending);

#endif
