// test_api_leave.c - tests draining a node and leaving the fleet without losing jobs or records.
#include "node/core/jobs/answers/pending_answer.h"
#include "tests/unit/support/support_client.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1, POLL_MS = 100 };

static struct support_core *const core = &support_core_fixture;

static struct job *add_job(const char *name)
{
    const struct definition definition = support_definition(name);
    return support_core_job(core, &definition);
}

static void tick_after(int64_t after_ms)
{
    support_core_advance(core, after_ms);
    (void)timer_queue_run(&core->self.timers, core->self.now_ms);
}

// --- drain ---

static void drain(struct control_request request)
{
    request.kind = CONTROL_DRAIN;
    support_client_send(core, request);
    (void)timer_queue_run(&core->self.timers, core->self.now_ms);
}

static void drain_ends_when_no_jobs_or_runs_remain(void **state)
{
    (void)state;
    (void)support_core_add_peer(core, OTHER, NULL);
    struct job *job = add_job("backup");
    drain((struct control_request){0});
    assert_true(core->self.drained);
    assert_false(support_client_read(core)->is_over);
    FORCE(job->ownership.role) = OWNER_STATE_NONE; // another node took over the job
    const struct run_id id = {{1}};
    struct run *run = runs_add(&core->runs, &id, job);
    tick_after(POLL_MS);
    assert_false(support_client_read(core)->is_over); // a run is still active on this node
    runs_remove(&core->runs, run);
    tick_after(POLL_MS);
    assert_non_null(strstr(support_client_read(core)->last.text, "owns no jobs and has no runs in progress"));
}

static void drain_counts_jobs_that_cannot_move(void **state)
{
    (void)state;
    (void)add_job("a");
    (void)add_job("b");
    drain((struct control_request){0});
    const struct support_replies *got = support_client_read(core);
    assert_int_equal(got->last.exit_status, 0);
    assert_non_null(strstr(got->last.text, "2 jobs stay here because no other node is eligible to run them"));
}

static void drain_and_undo_are_persisted(void **state)
{
    (void)state;
    drain((struct control_request){.now = true});
    const struct effect *effect = support_core_next(core, EFFECT_STORE);
    assert_string_equal(effect->is.write.key, "drained");
    assert_int_equal(effect->is.write.value.size, 1);
    support_core_drain(core);
    drain((struct control_request){.undo = true});
    effect = support_core_next(core, EFFECT_STORE);
    assert_string_equal(effect->is.write.key, "drained");
    assert_int_equal(effect->is.write.value.size, 0);
    assert_int_equal(core->answers.count, 0); // neither request waits for the drain
}

static void undo_fails_a_waiting_drain_request(void **state)
{
    (void)state;
    (void)support_core_add_peer(core, OTHER, NULL);
    (void)add_job("backup");
    drain((struct control_request){0});
    core->self.drained = false;
    support_core_drain(core);
    tick_after(POLL_MS);
    assert_int_equal(support_client_read(core)->last.exit_status, 1);
    assert_int_equal(core->answers.count, 0);
}

// --- leave ---

static void leave(void)
{
    support_client_send(core, (struct control_request){.kind = CONTROL_LEAVE});
    (void)timer_queue_run(&core->self.timers, core->self.now_ms);
}

static enum answer_stage stage(void)
{
    assert_int_equal(core->answers.count, 1);
    return core->answers.items[0]->stage;
}

static void the_only_node_leaves_at_once(void **state)
{
    (void)state;
    leave();
    assert_int_equal(stage(), ANSWER_LEAVING);
    support_core_drain(core);
    tick_after(1500);
    assert_int_equal(core->answers.count, 0);
    assert_non_null(support_core_next(core, EFFECT_EXIT));
}

static void leave_waits_for_a_peer_with_a_timeout(void **state)
{
    (void)state;
    (void)support_core_add_peer(core, OTHER, NULL);
    leave();
    assert_int_equal(stage(), ANSWER_FINDING_PEER);
    tick_after(5000 - POLL_MS);
    assert_int_equal(stage(), ANSWER_FINDING_PEER);
    tick_after(POLL_MS);
    assert_int_equal(stage(), ANSWER_LEAVING);
    support_core_drain(core);
    tick_after(1500);
    assert_non_null(strstr(support_client_read(core)->last.text, "may not have reached any peer"));
}

static void leave_replicates_local_records_first(void **state)
{
    (void)state;
    (void)support_core_add_peer(core, OTHER, NULL);
    anti_entropy_recheck(&core->ledger); // this node may hold the only copy of some records
    leave();
    tick_after(5000);
    assert_int_equal(stage(), ANSWER_REPLICATING);
    // All replicas are in sync
    core->ledger.anti_entropy.is_wanted = core->ledger.anti_entropy.is_walking = false;
    tick_after(POLL_MS);
    assert_int_equal(stage(), ANSWER_LEAVING);
}

static void leaving_node_refuses_events(void **state)
{
    (void)state;
    leave();
    support_client_send(core, (struct control_request){.kind = CONTROL_EMIT, .job = "main/deploy"});
    assert_non_null(strstr(support_client_read(core)->last.text, "is leaving the fleet"));
}

static void leave_completes_after_client_disconnects(void **state)
{
    (void)state;
    leave();
    answer_drop_client(&core->answers, SUPPORT_CLIENT);
    tick_after(1500);
    assert_non_null(support_core_next(core, EFFECT_EXIT));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(drain_ends_when_no_jobs_or_runs_remain),
        SUPPORT_CORE_TEST(drain_counts_jobs_that_cannot_move),
        SUPPORT_CORE_TEST(drain_and_undo_are_persisted),
        SUPPORT_CORE_TEST(undo_fails_a_waiting_drain_request),
        SUPPORT_CORE_TEST(the_only_node_leaves_at_once),
        SUPPORT_CORE_TEST(leave_waits_for_a_peer_with_a_timeout),
        SUPPORT_CORE_TEST(leave_replicates_local_records_first),
        SUPPORT_CORE_TEST(leaving_node_refuses_events),
        SUPPORT_CORE_TEST(leave_completes_after_client_disconnects),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
