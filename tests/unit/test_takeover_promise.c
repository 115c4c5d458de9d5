// test_takeover_promise.c - promises outlive the process, and who may be promised a job at all.
#include "node/core/ownership/takeover.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1, LIFE_COUNT = 32 };

static struct support_room *const room = &support_room_fixture;

static struct job *any_job(void)
{
    const struct definition definition = support_definition("backup");
    return support_room_job(room, &definition);
}

// What was promised about that life of the job, as another process finds it on the disk.
static void write_and_load(struct job *job, uint64_t of_life)
{
    const uint64_t life = job->life;
    support_room_forget(room);
    job->life = of_life;
    takeover_write_promise(&room->takeovers, job);
    job->life = life;
    const struct effect_write *write = &support_room_next(room, EFFECT_STORE)->is.write;
    assert_string_equal(write->key, "epoch/main/backup");
    takeover_load(&room->takeovers, write->key, write->value);
}

static void what_was_promised_counts_after_a_start(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    struct job *job = any_job();
    const struct ledger_epoch promised = job->tenure.promised = (struct ledger_epoch){9, other};
    support_room_forget(room);
    takeover_write_promise(&room->takeovers, job);
    const struct effect_write *write = &support_room_next(room, EFFECT_STORE)->is.write;
    job->tenure.promised = (struct ledger_epoch){8, other}; // what a claim told
    takeover_load(&room->takeovers, write->key, write->value);
    assert_int_equal(ledger_epoch_compare(&job->tenure.promised, &promised), 0);
    job->tenure.promised.number = 10;
    takeover_load(&room->takeovers, write->key, write->value);
    assert_int_equal(job->tenure.promised.number, 10);
    takeover_load(&room->takeovers, write->key, bytes_of(write->value.data, write->value.size - 1));
}

static void a_promise_that_comes_before_its_job_waits_for_it(void **state)
{
    (void)state;
    struct job *job = any_job();
    job->tenure.promised.number = 9;
    write_and_load(job, 3); // which the table does not have again yet
    assert_int_equal(room->takeovers.promise_count, 1);
    takeover_remember(&room->takeovers, job);
    assert_int_equal(job->tenure.promised.number, 0);
    job->life = 3;
    takeover_remember(&room->takeovers, job);
    assert_int_equal(job->tenure.promised.number, 9);
    assert_int_equal(room->takeovers.promise_count, 0);
}

static void a_promise_about_an_older_life_leaves_the_disk(void **state)
{
    (void)state;
    struct job *job = any_job();
    support_room_take(room, support_delete(&room->paper, &room->paper.alice, "backup", 2, 1000));
    write_and_load(job, 1);
    const struct effect_write *write = &support_room_next(room, EFFECT_STORE)->is.write;
    assert_string_equal(write->key, "epoch/main/backup");
    assert_int_equal(write->value.size, 0);
    assert_int_equal(room->takeovers.promise_count, 0);
}

// A life of the job in which `first` comes before `second`, of these two and this node.
static void find_life(struct job *job, const struct node_id *first)
{
    struct owner_rank rank;
    for (job->life = 1; job->life < 2 * LIFE_COUNT; job->life += 2) {
        owner_rank(&room->jobs, job, NULL, 0, &rank);
        if (node_id_equal(&rank.nodes[0], first))
            return;
    }
    fail_msg("it is never the first");
}

static void while_the_owner_is_there_it_is_the_turn_of_who_is_first(void **state)
{
    (void)state;
    const struct node_id first = support_room_meet(room, OTHER, NULL);
    const struct node_id second = support_room_meet(room, OTHER + 1, NULL);
    struct job *job = any_job();
    find_life(job, &first);
    assert_true(takeover_is_turn(&room->takeovers, job, &first));
    assert_null(job->takeover.early);
    assert_true(takeover_is_turn(&room->takeovers, job, &second)); // its view may differ for a while
    assert_int_equal(job->tenure.promised.number, 1);
    support_room_pass(room, TAKEOVER_EARLY_MS);
    assert_false(takeover_is_turn(&room->takeovers, job, &second));
    assert_true(takeover_is_turn(&room->takeovers, job, &first));
    support_room_pass(room, TAKEOVER_EARLY_AGAIN_MS - TAKEOVER_EARLY_MS - 1);
    assert_false(takeover_is_turn(&room->takeovers, job, &second));
    support_room_pass(room, 1);
    assert_true(takeover_is_turn(&room->takeovers, job, &second));
}

static void nobody_is_early_for_ever(void **state)
{
    (void)state;
    const struct node_id first = support_room_meet(room, OTHER, NULL);
    const struct node_id second = support_room_meet(room, OTHER + 1, NULL);
    struct job *job = any_job();
    find_life(job, &first);
    for (int i = 0; i < TAKEOVER_EARLY_COUNT_MAX; i++)
        assert_true(takeover_is_turn(&room->takeovers, job, &second));
    assert_false(takeover_is_turn(&room->takeovers, job, &second));
}

static void when_the_owner_is_gone_whoever_lives_may_take_the_job(void **state)
{
    (void)state;
    const struct node_id owner = support_room_meet(room, OTHER, NULL);
    const struct node_id taker = support_room_meet(room, OTHER + 1, NULL);
    const struct member_alive drained = {.incarnation = 2, .slots = 4, .clock_trusted = true};
    struct job *job = any_job();
    job->tenure.promised.node = owner;
    (void)support_room_hear(room, OTHER + 1, drained);
    assert_false(takeover_is_turn(&room->takeovers, job, &taker));
    support_room_lose(room, &owner);
    assert_true(takeover_is_turn(&room->takeovers, job, &taker));
    support_room_wait(room, &taker);
    assert_false(takeover_is_turn(&room->takeovers, job, &taker));
}

static void a_claim_raises_what_is_known_of_its_owner_a_little(void **state)
{
    (void)state;
    const struct node_id owner = support_room_meet(room, OTHER, NULL);
    const struct node_id liar = support_room_meet(room, OTHER + 1, NULL);
    struct job *job = any_job();
    find_life(job, &owner);
    job->tenure.role = TENURE_NOT_MINE;
    job->tenure.promised = (struct ledger_epoch){5, owner};
    takeover_heard(&room->takeovers, job, &(struct ledger_epoch){6, liar});
    assert_int_equal(job->tenure.promised.number, 5); // the owner is there, and it is not its turn
    takeover_heard(&room->takeovers, job, &(struct ledger_epoch){5 + TAKEOVER_HEARD_MAX + 1, owner});
    assert_int_equal(job->tenure.promised.number, 5);
    takeover_heard(&room->takeovers, job, &(struct ledger_epoch){5 + TAKEOVER_HEARD_MAX, owner});
    assert_int_equal(job->tenure.promised.number, 5 + TAKEOVER_HEARD_MAX);
    job->tenure.role = TENURE_OWNER; // who is told by `take` alone
    takeover_heard(&room->takeovers, job, &(struct ledger_epoch){6 + TAKEOVER_HEARD_MAX, owner});
    assert_int_equal(job->tenure.promised.number, 5 + TAKEOVER_HEARD_MAX);
}

static void who_is_expelled_owns_nothing_and_its_number_stays(void **state)
{
    (void)state;
    const struct node_id owner = support_room_meet(room, OTHER, NULL);
    struct job *job = any_job();
    job->tenure.promised = (struct ledger_epoch){5, owner};
    takeover_recheck(&room->takeovers);
    assert_memory_equal(&job->tenure.promised.node, &owner, sizeof owner);
    support_room_expel(room, OTHER);
    takeover_recheck(&room->takeovers);
    assert_true(node_id_is_zero(&job->tenure.promised.node));
    assert_int_equal(job->tenure.promised.number, 6); // above all that it was promised
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(what_was_promised_counts_after_a_start),
        SUPPORT_ROOM_TEST(a_promise_that_comes_before_its_job_waits_for_it),
        SUPPORT_ROOM_TEST(a_promise_about_an_older_life_leaves_the_disk),
        SUPPORT_ROOM_TEST(while_the_owner_is_there_it_is_the_turn_of_who_is_first),
        SUPPORT_ROOM_TEST(nobody_is_early_for_ever),
        SUPPORT_ROOM_TEST(when_the_owner_is_gone_whoever_lives_may_take_the_job),
        SUPPORT_ROOM_TEST(a_claim_raises_what_is_known_of_its_owner_a_little),
        SUPPORT_ROOM_TEST(who_is_expelled_owns_nothing_and_its_number_stays),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
