// test_owner.c - whose a job is, and who keeps its records, as one node sees it.
#include "gossip/gossip.h"
#include "node/core/job/owner.h"
#include "proto/reason.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1, LIFE_COUNT = 32 };

static struct support_room *const room = &support_room_fixture;
static const struct label storage[] = {{"role", "storage"}};
static const struct member_alive willing = {
    .incarnation = 2, .slots = 4, .takes_work = true, .clock_trusted = true};

static struct job *job_of(const struct definition *definition)
{
    return support_room_job(room, definition);
}

static struct job *any_job(void)
{
    const struct definition definition = support_definition("backup");
    return job_of(&definition);
}

static struct owner_rank rank_of(const struct job *job)
{
    struct owner_rank rank;
    owner_rank(&room->jobs, job, NULL, 0, &rank);
    return rank;
}

// How many of as many jobs (other lives are other draws) belong to the node.
static size_t count_owned(struct job *job, const struct node_id *id)
{
    size_t count = 0;
    const uint64_t life = job->life;
    for (job->life = 1; job->life < 2 * LIFE_COUNT; job->life += 2) {
        struct owner_rank rank = rank_of(job);
        count += node_id_equal(&rank.nodes[0], id);
    }
    job->life = life;
    return count;
}

// Whichever way this node stands: it may run the job, it may not, or nobody may.
static void the_short_way_says_what_the_order_says(void **state)
{
    (void)state;
    static const struct label nobodys[] = {{"role", "none"}};
    const struct labels selectors[] = {{0}, {storage, 1}, {nobodys, 1}};
    for (uint8_t i = 0; i < 12; i++)
        (void)support_room_meet(room, (uint8_t)(OTHER + i), i % 2 ? &selectors[1] : NULL);
    for (size_t i = 0; i < COUNT_OF(selectors); i++) {
        struct definition definition = support_definition((const char *[]){"any", "some", "none"}[i]);
        definition.where = selectors[i];
        struct job *job = job_of(&definition);
        size_t others = 0;
        for (job->life = 1; job->life < 400; job->life += 2) {
            const struct owner_rank rank = rank_of(job);
            bool is_another = !rank.nobody_eligible && !node_id_equal(&rank.nodes[0], &room->self.id);
            assert_int_equal(owner_is_another(&room->jobs, job), is_another);
            others += is_another;
        }
        assert_in_range(others, ((size_t[]){150, 200, 0})[i], ((size_t[]){199, 200, 0})[i]);
    }
}

static void who_is_alone_owns_and_keeps_everything(void **state)
{
    (void)state;
    struct job *job = any_job();
    struct owner_rank rank = rank_of(job);
    assert_int_equal(rank.count, 1);
    assert_false(rank.nobody_eligible);
    assert_int_equal(count_owned(job, &room->self.id), LIFE_COUNT);
}

static void jobs_are_shared_out_and_three_nodes_keep_each(void **state)
{
    (void)state;
    struct job *job = any_job();
    struct node_id ids[5] = {room->self.id};
    size_t sum = 0;
    for (uint8_t i = 1; i < COUNT_OF(ids); i++)
        ids[i] = support_room_meet(room, (uint8_t)(SUPPORT_NODE + i), NULL);
    assert_int_equal(rank_of(job).count, OWNER_KEEPER_COUNT);
    for (size_t i = 0; i < COUNT_OF(ids); i++) {
        size_t count = count_owned(job, &ids[i]);
        assert_in_range(count, 1, LIFE_COUNT / 2);
        sum += count;
    }
    assert_int_equal(sum, LIFE_COUNT);
}

static void who_goes_leaves_its_place_to_the_next_and_moves_nothing_else(void **state)
{
    (void)state;
    struct job *job = any_job();
    for (uint8_t i = 1; i < 5; i++)
        (void)support_room_meet(room, (uint8_t)(SUPPORT_NODE + i), NULL);
    for (job->life = 1; job->life < 2 * LIFE_COUNT; job->life += 2) {
        struct owner_rank before = rank_of(job), after;
        owner_rank(&room->jobs, job, &before.nodes[0], 1, &after);
        assert_memory_equal(&after.nodes[0], &before.nodes[1], sizeof after.nodes[0]);
        assert_memory_equal(&after.nodes[1], &before.nodes[2], sizeof after.nodes[0]);
        owner_rank(&room->jobs, job, &before.nodes[2], 1, &after);
        assert_memory_equal(after.nodes, before.nodes, 2 * sizeof after.nodes[0]);
    }
}

static void who_may_not_run_a_job_keeps_it_at_most(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.where = (struct labels){storage, 1};
    struct job *job = job_of(&definition);
    assert_true(rank_of(job).nobody_eligible);
    assert_int_equal(rank_of(job).count, 1); // somebody has to write down that it stands still
    const struct node_id nas = support_room_meet(room, OTHER, &(struct labels){storage, 1});
    assert_int_equal(count_owned(job, &nas), LIFE_COUNT);
    assert_false(rank_of(job).nobody_eligible);
    assert_int_equal(rank_of(job).count, 2);
}

static void a_wrong_clock_owns_only_what_nobody_else_may_and_no_calendar(void **state)
{
    (void)state;
    static const struct definition_trigger daily = {.kind = DEFINITION_CRON, .expression = "0 3 * * *"};
    struct definition definition = support_definition("report");
    struct job *interval = any_job();
    definition.triggers = &daily;
    struct job *calendar = job_of(&definition);
    room->self.clock.is_distrusted = true;
    assert_false(rank_of(interval).nobody_eligible);
    assert_true(rank_of(calendar).nobody_eligible);
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    assert_int_equal(count_owned(interval, &other), LIFE_COUNT);
    assert_int_equal(count_owned(calendar, &other), LIFE_COUNT);
}

static void a_job_may_ask_for_a_clock_of_known_error(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.max_clock_error_ms = 100;
    struct job *job = job_of(&definition);
    job->spec.needs_clock = true;
    assert_true(rank_of(job).nobody_eligible); // nobody can tell how wrong it is
    room->self.clock.error_ms = 101;
    assert_true(rank_of(job).nobody_eligible);
    room->self.clock.error_ms = 100;
    assert_false(rank_of(job).nobody_eligible);
}

static void a_time_zone_that_a_node_lacks_keeps_the_job_away(void **state)
{
    (void)state;
    struct job *job = any_job();
    struct member_alive lacking = willing;
    job->spec.zone_tag = lacking.zones.unknown[0] = 42;
    (void)support_room_meet(room, OTHER, NULL);
    (void)support_room_hear(room, OTHER, lacking);
    assert_int_equal(count_owned(job, &room->self.id), LIFE_COUNT);
    assert_int_equal(rank_of(job).count, 2);
}

static void a_broken_disk_is_the_last_to_keep_anything(void **state)
{
    (void)state;
    struct job *job = any_job();
    struct member_alive broken = willing;
    broken.storage = MEMBER_STORAGE_FAILED;
    for (uint8_t i = 0; i < 3; i++)
        (void)support_room_meet(room, (uint8_t)(OTHER + i), NULL);
    const struct node_id forgetful = support_room_hear(room, OTHER, broken);
    for (job->life = 1; job->life < 2 * LIFE_COUNT; job->life += 2) {
        struct owner_rank rank = rank_of(job);
        for (size_t i = 0; i < rank.count; i++)
            assert_memory_not_equal(&rank.nodes[i], &forgetful, sizeof forgetful);
    }
}

static void who_came_back_keeps_at_once_and_owns_later(void **state)
{
    (void)state;
    struct job *job = any_job();
    support_room_pass(room, OWNER_SETTLE_MS + 1);
    gossip_advance(room->fleet.gossip, room->self.now_ms, room->self.wall_ms, 0);
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    assert_int_equal(count_owned(job, &other), 0);
    assert_int_equal(rank_of(job).count, 2);
    assert_true(room->fleet.recheck_ms > room->self.now_ms && room->fleet.recheck_ms != UINT64_MAX);
    support_room_pass(room, (int64_t)(room->fleet.recheck_ms - room->self.now_ms));
    assert_in_range(count_owned(job, &other), LIFE_COUNT / 4, 3 * LIFE_COUNT / 4);
}

static void somebody_who_is_away_may_hold_records(void **state)
{
    (void)state;
    const struct job *job = any_job();
    const struct node_id away = support_room_meet(room, OTHER, NULL), nobody = {{1}};
    assert_true(owner_may_keep(&room->jobs, job, &away));
    assert_true(owner_may_keep(&room->jobs, job, &nobody)); // so few are known that it may be anybody
    (void)support_room_meet(room, OTHER + 1, NULL);
    assert_false(owner_may_keep(&room->jobs, job, &nobody));
    support_room_lose(room, &away);
    assert_true(owner_may_keep(&room->jobs, job, &nobody));
}

static void explained(const struct job *job, const char *expected)
{
    assert_string_equal(reason_text(owner_explain(&room->jobs, job).packed).text, expected);
}

static void people_are_told_why_nobody_runs_it(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.where = (struct labels){storage, 1};
    struct job *job = job_of(&definition);
    const struct node_id nas = support_room_meet(room, OTHER, &(struct labels){storage, 1});
    struct member_alive drained = willing;
    drained.takes_work = false;
    (void)support_room_hear(room, OTHER, drained);
    explained(job, "node-101 accepts no work; node-100 does not have role=storage");
    support_room_lose(room, &nas);
    explained(job, "no node has role=storage");
    room->self.drained = true;
    definition = support_definition("sync");
    explained(job_of(&definition), "node-100 is drained");
    definition = support_definition("report");
    strcpy(definition.node, "laptop");
    explained(job_of(&definition), "laptop is not in the fleet");
}

static void a_job_stands_in_line_once(void **state)
{
    (void)state;
    struct job *job = any_job();
    assert_false(owner_has_work(&room->jobs));
    owner_job(&room->jobs, job);
    owner_job(&room->jobs, job);
    assert_true(owner_has_work(&room->jobs));
    assert_int_equal(room->jobs.owners.end, 1);
    room->self.is_ready = false;
    assert_false(owner_has_work(&room->jobs));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(who_is_alone_owns_and_keeps_everything),
        SUPPORT_ROOM_TEST(the_short_way_says_what_the_order_says),
        SUPPORT_ROOM_TEST(jobs_are_shared_out_and_three_nodes_keep_each),
        SUPPORT_ROOM_TEST(who_goes_leaves_its_place_to_the_next_and_moves_nothing_else),
        SUPPORT_ROOM_TEST(who_may_not_run_a_job_keeps_it_at_most),
        SUPPORT_ROOM_TEST(a_wrong_clock_owns_only_what_nobody_else_may_and_no_calendar),
        SUPPORT_ROOM_TEST(a_job_may_ask_for_a_clock_of_known_error),
        SUPPORT_ROOM_TEST(a_time_zone_that_a_node_lacks_keeps_the_job_away),
        SUPPORT_ROOM_TEST(a_broken_disk_is_the_last_to_keep_anything),
        SUPPORT_ROOM_TEST(who_came_back_keeps_at_once_and_owns_later),
        SUPPORT_ROOM_TEST(somebody_who_is_away_may_hold_records),
        SUPPORT_ROOM_TEST(people_are_told_why_nobody_runs_it),
        SUPPORT_ROOM_TEST(a_job_stands_in_line_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
