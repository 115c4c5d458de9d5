// test_member_events.c - tests membership events (join, leave, death) and the unique cause id that each one
// gets.
#include "node/core/jobs/causes/member_change_hash.h"
#include "node/core/jobs/causes/member_events.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_core *const core = &support_core_fixture;

static void assert_change(size_t at, const struct node_id *node, enum definition_member_change change,
                          uint64_t incarnation)
{
    assert_int_equal(core->sources.member_events.change_count, at + 1);
    const struct member_events_change *last = &core->sources.member_events.changes[at];
    assert_int_equal(last->member.change, change);
    assert_memory_equal(&last->member.node, node, sizeof *node);
    assert_int_equal(last->member.generation, 1);
    assert_int_equal(last->member.incarnation, incarnation);
    const struct hash cause = member_change_cause(&last->member);
    assert_ptr_equal(member_events_find(&core->sources, &cause), last);
}

// Advances well past startup with no other members, so that later arrivals count as joins.
static void settle(void)
{
    member_events_ready(&core->sources);
    support_core_wait(core, NULL);
    support_core_advance(core, MEMBER_EVENTS_START_MS);
}

static void member_present_at_startup_causes_no_join(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    member_events_ready(&core->sources);
    member_events_on_change(&core->sources, &other);
    assert_int_equal(core->sources.member_events.change_count, 0);
    support_core_lose(core, &other);
    member_events_on_change(&core->sources, &other);
    assert_change(0, &other, DEFINITION_MEMBER_LEAVE, 1);
}

static void new_member_causes_one_join(void **state)
{
    (void)state;
    settle();
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    assert_false(core->sources.check.has_member_change);
    member_events_on_change(&core->sources, &other);
    member_events_on_change(&core->sources, &other);
    assert_change(0, &other, DEFINITION_MEMBER_JOIN, 0);
    // Triggers are evaluated immediately
    assert_true(core->sources.check.has_member_change);
    member_events_on_change(&core->sources, &core->self.id);
    assert_int_equal(core->sources.member_events.change_count, 1);
}

static void death_is_identified_by_the_last_incarnation(void **state)
{
    (void)state;
    settle();
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    const struct member_alive again = {.incarnation = 7, .slots = 4, .accepts_work = true};
    (void)support_core_alive(core, OTHER, again);
    member_events_on_change(&core->sources, &other);
    support_core_wait(core, &other);
    member_events_on_change(&core->sources, &other);
    assert_change(1, &other, DEFINITION_MEMBER_DEAD, 7);
}

static void rejoin_is_identified_by_the_dead_incarnation(void **state)
{
    (void)state;
    settle();
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    const struct member_alive again = {.incarnation = 2, .slots = 4, .accepts_work = true};
    member_events_on_change(&core->sources, &other);
    support_core_wait(core, &other);
    member_events_on_change(&core->sources, &other);
    (void)support_core_alive(core, OTHER, again);
    member_events_on_change(&core->sources, &other);
    assert_change(2, &other, DEFINITION_MEMBER_JOIN,
                  1); // the incarnation at which the member was declared dead
}

static void only_the_newest_changes_and_those_of_open_runs_are_kept(void **state)
{
    (void)state;
    const struct definition definition = support_definition("greet");
    struct job *job = support_core_job(core, &definition);
    struct ledger_claim claim = {.attempt = 1, .count = 1};
    for (uint64_t i = 0; i < 10 * MEMBER_EVENTS_COUNT_MAX; i++) {
        const struct frame_member member = {.change = DEFINITION_MEMBER_JOIN, .generation = i};
        const struct hash cause = member_change_cause(&member);
        member_change_encode(&member, claim.member_change);
        member_events_restore(&core->sources, &cause, bytes_of(claim.member_change, MEMBER_CHANGE_SIZE),
                              core->self.wall_ms);
        claim.occurrence.cause = i ? claim.occurrence.cause : cause;
        attempts_claim(&job->attempts, &claim);
    }
    assert_non_null(member_events_find(&core->sources, &claim.occurrence.cause));
    assert_in_range(core->sources.member_events.change_count, MEMBER_EVENTS_COUNT_MAX,
                    2 * MEMBER_EVENTS_COUNT_MAX + 1);
}

static void members_seen_early_are_tracked_once_ready(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    core->self.is_ready = false;
    member_events_on_change(&core->sources, &other);
    assert_int_equal(core->sources.member_events.node_count, 0);
    core->self.is_ready = true;
    member_events_ready(&core->sources);
    support_core_lose(core, &other);
    member_events_on_change(&core->sources, &other);
    assert_change(0, &other, DEFINITION_MEMBER_LEAVE, 1);
}

static void event_is_explained_and_proved_to_the_runner(void **state)
{
    (void)state;
    struct reason_text text;
    settle();
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    member_events_on_change(&core->sources, &other);
    const struct hash cause = core->sources.member_events.changes[0].cause, unknown = {{1}};
    text = reason_text(member_events_explain(&core->sources, &cause).packed);
    assert_string_equal(text.text, "member node-101 join");
    assert_true(member_events_feed(&core->sources, &cause));
    assert_non_null(support_core_next_frame(core, FRAME_RECORD));
    text = reason_text(member_events_explain(&core->sources, &unknown).packed);
    assert_string_equal(text.text, "a membership change");
    assert_false(member_events_feed(&core->sources, &unknown));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(member_present_at_startup_causes_no_join),
        SUPPORT_CORE_TEST(new_member_causes_one_join),
        SUPPORT_CORE_TEST(death_is_identified_by_the_last_incarnation),
        SUPPORT_CORE_TEST(rejoin_is_identified_by_the_dead_incarnation),
        SUPPORT_CORE_TEST(only_the_newest_changes_and_those_of_open_runs_are_kept),
        SUPPORT_CORE_TEST(members_seen_early_are_tracked_once_ready),
        SUPPORT_CORE_TEST(event_is_explained_and_proved_to_the_runner),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
