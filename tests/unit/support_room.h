// support_room.h - what a room of node/core stands on, without a core: one node of a small fleet, in memory.
//
// Every struct is wired to those below it as core.c does it, and nothing steps: a test sets the time, calls
// the room it is about and looks at what that left in its struct, in the writer of the ledger and in the
// outbox. Records are signed and verified, jobs lie in a real table, members in a real gossip.
#ifndef TESTS_UNIT_SUPPORT_ROOM_H
#define TESTS_UNIT_SUPPORT_ROOM_H

#include "node/core/api/api.h"
#include "node/core/cause/causes.h"
#include "node/core/client/answer.h"
#include "node/core/group/permits.h"
#include "node/core/intake/intake.h"
#include "node/core/job/jobs.h"
#include "node/core/membership/fleet.h"
#include "node/core/ownership/takeover.h"
#include "node/core/replication/ledger.h"
#include "node/core/run/runs.h"
#include "node/core/schedule/schedule.h"
#include "node/core/self/self.h"
#include "node/core/transport/net.h"
#include "tests/unit/support_table.h"

struct support_room {
    struct support_table paper; // who signs; its own table stays empty
    struct self self;           // the node SUPPORT_NODE: ready, with a trusted clock and four slots
    struct fleet fleet;
    struct net net;
    struct jobs jobs;
    struct ledger ledger;
    struct answers answers;
    struct causes causes;
    struct runs runs;
    struct permits permits;
    struct schedule schedule;
    struct takeovers takeovers;
    struct intake intake;
    struct api api;
};

// It is SUPPORT_WALL_MS, and nobody else is there.
void support_room_init(struct support_room *room);
void support_room_deinit(struct support_room *room);
// The one of a test, between set_up and tear_down, for cmocka.
extern struct support_room support_room_fixture;
int support_room_set_up(void **state);
int support_room_tear_down(void **state);
#define SUPPORT_ROOM_TEST(test)                                                                              \
    cmocka_unit_test_setup_teardown(test, support_room_set_up, support_room_tear_down)

// Time passes by all clocks; whoever was heard still is.
void support_room_pass(struct support_room *room, int64_t ms);

// Another member, node `number` (above SUPPORT_NODE), with these labels (NULL: none) is here and takes work.
struct node_id support_room_meet(struct support_room *room, uint8_t number, const struct labels *labels);
// The same, with more to say of itself; what `alive` leaves out is filled in. Later words replace earlier
// ones.
struct node_id support_room_hear(struct support_room *room, uint8_t number, struct member_alive alive);
// One that takes runs from others, and has so many slots free.
struct node_id support_room_meet_executor(struct support_room *room, uint8_t number, uint8_t free_count);
void support_room_lose(struct support_room *room, const struct node_id *id); // it is gone for good
void support_room_expel(struct support_room *room, uint8_t number);          // Alice takes it out
// Seconds pass in which nobody answers, until this member is dead, or (NULL) gossip has settled.
void support_room_wait(struct support_room *room, const struct node_id *id);
// So much time passes in which every member answers what it is asked; their clocks are so far ahead.
void support_room_talk(struct support_room *room, int64_t ms, int64_t ahead_ms);

// Signed by Alice, in the table, its triggers compiled in UTC, and owned here since the first epoch.
struct job *support_room_job(struct support_room *room, const struct definition *definition);
// What the ledger tells of the first trigger: somebody, the owner then, claimed this due time, and how that
// ended a moment ago.
struct ledger_claim support_room_claim(struct support_room *room, struct job *job, int64_t due_ms,
                                       const struct node_id *executor);
void support_room_end(struct support_room *room, struct job *job, const struct ledger_claim *claim,
                      enum ledger_status status);
// A result as node `number` signed it, read again: `each` gets its row.
void support_room_read(struct support_room *room, uint8_t number, const struct ledger_result *result,
                       void (*each)(void *context, const struct event_row *row), void *context);
// Into the table; frees it.
void support_room_take(struct support_room *room, struct support_record record);

// The next effect of this kind; those before it are dropped. Valid until the next call. NULL: there is none.
const struct effect *support_room_next(struct support_room *room, enum effect_kind kind);
// The next frame of this kind for the runner; the same.
const struct frame *support_room_next_frame(struct support_room *room, enum frame_kind kind);
void support_room_forget(struct support_room *room); // all effects so far
// What waits to be said to a member: messages of this type.
size_t support_room_count_said(const struct support_room *room, const struct node_id *to,
                               enum message_type type);
// Of these the index-th, and the newest; until more is said. Empty: there is none.
struct bytes support_room_said(const struct support_room *room, const struct node_id *to,
                               enum message_type type, size_t index);
struct bytes support_room_last_said(const struct support_room *room, const struct node_id *to,
                                    enum message_type type);

#endif
