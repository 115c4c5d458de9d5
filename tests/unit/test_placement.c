// test_placement.c - which node an attempt goes to.
#include "node/core/job/placement.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static struct support_room *const room = &support_room_fixture;
static const struct known_key any = {.due_ms = SUPPORT_WALL_MS};

static struct job *job_in(struct parts parts)
{
    struct definition definition = support_definition("work");
    definition.parts = parts;
    return support_room_job(room, &definition);
}

static bool goes_to(const struct job *job, struct placement_wish wish, const struct node_id *node)
{
    struct node_id chosen;
    return placement_choose(&room->jobs, job, &wish, &chosen) ? node && node_id_equal(&chosen, node) : !node;
}

static void a_busy_owner_is_relieved_by_who_has_room_and_has_not_said_no(void **state)
{
    (void)state;
    (void)support_room_meet_executor(room, SUPPORT_NODE + 1, 0);
    const struct node_id idle = support_room_meet_executor(room, SUPPORT_NODE + 2, 1);
    const struct job *job = job_in((struct parts){0});
    room->fleet.free_slots = 1;
    assert_false(placement_is_needed(&room->jobs, job, &any, 2));
    assert_true(goes_to(job, (struct placement_wish){.key = &any}, &room->self.id));
    assert_true(goes_to(job, (struct placement_wish){.key = &any, .is_relief = true}, &idle));
    assert_true(goes_to(job, (struct placement_wish){&any, &idle, 1, true}, NULL));
}

static void on_n_nodes_none_has_two_parts(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet_executor(room, SUPPORT_NODE + 1, 4);
    const struct node_id *const nodes[] = {&other, &room->self.id, NULL};
    struct job *job = job_in((struct parts){.kind = PARTS_NODES, .count = 3});
    struct known_key key = any;
    for (uint16_t i = 0; i < 3; i++) {
        key.target = parts_target((struct parts_place){(uint16_t)(i + 1), 3});
        assert_true(goes_to(job, (struct placement_wish){.key = &key}, nodes[i]));
        struct ledger_claim claim = schedule_claim_of(&room->schedule, job, &key, 1);
        claim.executor = nodes[i] ? *nodes[i] : claim.executor;
        known_claim(&job->known, &claim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(a_busy_owner_is_relieved_by_who_has_room_and_has_not_said_no),
        SUPPORT_ROOM_TEST(on_n_nodes_none_has_two_parts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
