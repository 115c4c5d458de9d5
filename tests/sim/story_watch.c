// story_watch.c - who watches at one node hears what happens on all, and costs nothing once it is gone.
#include "node/core/state.h"
#include "tests/sim/story.h"

static const struct sim_job everywhere = {
    .name = "ping", .every_ms = MINUTES(1), .spread = DEFINITION_SPREAD_ALL, .work = {"for=300", "exit=1"}};

struct heard {
    size_t runs[LEDGER_OK + 1], jobs, deletions, deaths;
};

static struct heard hear(const struct sim_answer *answer)
{
    struct heard heard = {0};
    for (size_t i = 0; i < answer->count; i++) {
        struct arena arena = {0};
        struct control_reply reply;
        sim_answer_get(answer, i, &arena, &reply);
        assert_int_equal(reply.kind == CONTROL_REPLY_WATCH, i == 0);
        if (reply.kind == CONTROL_REPLY_RUN)
            heard.runs[reply.is.run.status] += reply.is.run.count;
        if (reply.kind == CONTROL_REPLY_JOB)
            ++*(reply.is.job.life % 2 ? &heard.jobs : &heard.deletions);
        heard.deaths += reply.kind == CONTROL_REPLY_MEMBER && reply.is.member.state == CONTROL_DEAD;
        arena_deinit(&arena);
    }
    return heard;
}

static struct sim_answer *watch(struct sim_node *node)
{
    return sim_person_begin(node->sim, node, &(struct control_request){.kind = CONTROL_WATCH});
}

static size_t count_leases(const struct sim *sim)
{
    size_t count = 0;
    for (size_t i = 0; i < sim->node_count; i++)
        count += sim->nodes[i]->core ? sim->nodes[i]->core->answers.watch.peer_count : 0;
    return count;
}

static void runs_jobs_and_deaths_are_heard_wherever_they_happen(void **state)
{
    (void)state;
    struct sim *sim = story_begin(1, 4, "2026-09-22 10:00:10");
    struct sim_answer *answer = watch(sim->nodes[0]);
    story_define(sim->nodes[1], &everywhere);
    story_until(sim, "2026-09-22 10:01:55"); // the first lease is long over
    assert_int_equal(hear(answer).jobs, 1);
    assert_int_equal(hear(answer).runs[LEDGER_OPEN], 4);
    assert_int_equal(hear(answer).runs[LEDGER_FAILED], 4);
    sim_node_kill_network(sim->nodes[2]); // the new process is asked before the lease is renewed
    story_until(sim, "2026-09-22 10:02:02");
    assert_int_equal(hear(answer).runs[LEDGER_FAILED], 8);
    story_pause(sim->nodes[1], "ping");
    story_until(sim, "2026-09-22 10:03:50");
    assert_true(hear(answer).runs[LEDGER_SKIPPED] > 0);
    story_delete(sim->nodes[1], "ping");
    sim_node_power_cut(sim->nodes[3]);
    sim_run(sim, SECONDS(30));
    assert_int_equal(hear(answer).deletions, 1);
    assert_int_equal(hear(answer).deaths, 1);
    sim_person_hang_up(sim, answer);
    story_end(sim);
}

static void nothing_is_told_when_nobody_watches(void **state)
{
    (void)state;
    struct sim *sim = story_begin(2, 3, "2026-09-22 10:00:10");
    struct sim_answer *first = watch(sim->nodes[0]), *second = watch(sim->nodes[0]);
    sim_person_hang_up(sim, first);
    sim_run(sim, SECONDS(1));
    assert_int_equal(count_leases(sim), 2);
    sim_person_hang_up(sim, second);
    sim_run(sim, SECONDS(1));
    assert_int_equal(count_leases(sim), 0);
    first = watch(sim->nodes[0]);
    sim_run(sim, SECONDS(1));
    assert_int_equal(count_leases(sim), 2);
    sim_node_power_cut(sim->nodes[0]);
    sim_run(sim, WATCH_LEASE_MS + SECONDS(1));
    assert_int_equal(count_leases(sim), 0);
    sim_person_hang_up(sim, first);
    story_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(runs_jobs_and_deaths_are_heard_wherever_they_happen),
        cmocka_unit_test(nothing_is_told_when_nobody_watches),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
