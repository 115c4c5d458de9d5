// scenario_unanswered.c - no report calls a job healthy without an answer from its owner, and queries outlast
// packet loss and broken links.
#include "node/core/jobs/answers/pending_answer.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"

#include <stdio.h>
#include <string.h>

enum { NODE_COUNT = 4, MUTE = 1 };

struct report {
    uint32_t exit_status;
    size_t problem_count;
    char unknown_node[NAME_SIZE], unknown_jobs[NAME_JOB_SIZE]; // from a finding of `status`
    bool is_backup_unknown, is_other_unknown;                  // from job rows or job metrics
};

static void note_job(struct report *report, const char *job, bool is_unknown)
{
    *(strcmp(job, "main/backup") == 0 ? &report->is_backup_unknown : &report->is_other_unknown) |= is_unknown;
}

static void note_reply(struct report *report, const struct control_reply *reply)
{
    if (reply->kind == CONTROL_REPLY_JOB)
        note_job(report, reply->is.job.job, reply->is.job.is_unknown);
    if (reply->kind == CONTROL_REPLY_HEALTH)
        note_job(report, reply->is.health.job, !reply->is.health.is_reported);
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.problem_count; i++) {
        const char *problem = reply->is.status.problems[i];
        report->problem_count++;
        if (reason_code(problem) != REASON_FINDING_JOBS_UNKNOWN)
            continue;
        snprintf(report->unknown_node, NAME_SIZE, "%.63s", reason_string(problem, "node").text);
        snprintf(report->unknown_jobs, NAME_JOB_SIZE, "%.127s", reason_string(problem, "jobs").text);
    }
}

static struct report ask(struct sim_node *node, enum control_request_kind kind, const char *job)
{
    struct sim_answer *answer =
        sim_client_request(node->sim, node, &(struct control_request){.kind = kind, .job = job, .run = ""});
    struct report report = {.exit_status = answer->exit_status};
    assert_true(answer->is_done);
    for (size_t i = 0; i < answer->count; i++) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct control_reply reply;
        sim_answer_get(answer, i, &arena, &reply);
        note_reply(&report, &reply);
    }
    sim_answer_free(answer);
    return report;
}

static const char *name_of(const struct sim *sim, size_t node)
{
    return sim->nodes[node]->identity->name;
}

// Starts a fleet in which `backup` belongs to node MUTE and `other` to node 2.
static struct sim *begin(uint64_t seed, const char *backup_exit)
{
    struct sim *sim = scenario_begin(seed, NODE_COUNT, "2026-09-22 10:00:20");
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "backup",
                                                     .every_ms = HOURS(1),
                                                     .node = name_of(sim, MUTE),
                                                     .work = {"for=100", backup_exit}});
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "other", .every_ms = HOURS(1), .node = name_of(sim, 2)});
    sim_run(sim, SECONDS(10));
    return sim;
}

static void end(struct sim *sim)
{
    sim->net->loss = sim->net->segment_loss = 0;
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(1));
    assert_int_equal(ask(sim->nodes[0], CONTROL_RUNS, "").exit_status, 0);
    scenario_end(sim);
}

static void node_that_answers_only_probes_is_named_with_its_jobs(void **state)
{
    (void)state;
    struct sim *sim = begin(1, NULL);
    struct sim_node *asker = sim->nodes[0];
    assert_int_equal(ask(asker, CONTROL_STATUS, "").exit_status, 0);
    sim_run(sim, MINUTES(10));
    sim_net_block_tcp(sim, MUTE);
    const struct report status = ask(asker, CONTROL_STATUS, "");
    assert_int_equal(status.exit_status, 1);
    assert_string_equal(status.unknown_node, name_of(sim, MUTE));
    assert_string_equal(status.unknown_jobs, "backup");
    static const enum control_request_kind LISTS[] = {CONTROL_JOBS, CONTROL_METRICS};
    for (size_t i = 0; i < COUNT_OF(LISTS); i++) {
        const struct report list = ask(asker, LISTS[i], "");
        assert_true(list.is_backup_unknown);
        assert_false(list.is_other_unknown);
    }
    assert_true(ask(asker, CONTROL_JOB, "main/backup").is_backup_unknown);
    assert_int_equal(ask(asker, CONTROL_WHY, "main/backup").exit_status, 5);
    assert_int_equal(ask(asker, CONTROL_QUEUE, "").exit_status, 5);
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(1));
    assert_int_equal(ask(asker, CONTROL_STATUS, "").exit_status, 0);
    end(sim);
}

// `why` asks for the run first, and for the event log once that has timed out.
static void node_that_answers_only_the_last_query_of_a_request_is_named(void **state)
{
    (void)state;
    struct sim *sim = begin(1, NULL);
    sim_node_stop(sim->nodes[MUTE]);
    struct sim_answer *answer = sim_client_send(
        sim, sim->nodes[0], &(struct control_request){.kind = CONTROL_WHY, .job = "main/backup", .run = ""});
    sim_run(sim, QUERY_TIMEOUT_MS + 100);
    sim_node_continue(sim->nodes[MUTE]);
    sim_run(sim, SECONDS(10));
    assert_int_equal(answer->exit_status, 5);
    sim_client_hang_up(sim, answer);
    end(sim);
}

static void leaving_node_warns_if_it_could_not_compare_its_history(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(8, 2, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "beat",
                                                     .every_ms = HOURS(1),
                                                     .anchor_ms = scenario_time("2026-09-22 10:01:00")});
    sim_run(sim, SECONDS(5));
    sim_node_power_cut(sim->nodes[1]);
    sim_run(sim, SECONDS(90));
    sim_node_kill_network(sim->nodes[0]); // only the disk has the run now
    sim_net_block_tcp(sim, 1);
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, SECONDS(20));
    struct sim_answer *answer =
        sim_client_send(sim, sim->nodes[0], &(struct control_request){.kind = CONTROL_LEAVE});
    sim_run(sim, SECONDS(30));
    assert_true(answer->is_done && answer->text[0]);
    sim_client_hang_up(sim, answer);
    scenario_end(sim);
}

static void status_just_after_a_start_waits_for_the_other_nodes(void **state)
{
    (void)state;
    struct sim *sim = begin(2, NULL);
    struct sim_node *asker = sim->nodes[0];
    for (int is_cut_off = 0; is_cut_off < 2; is_cut_off++) {
        sim_node_kill(asker);
        if (is_cut_off)
            sim_net_isolate(sim, 0);
        sim_node_start(asker);
        while (!sim_inspect_is_ready(asker))
            assert_true(sim_step(sim));
        assert_int_equal(ask(asker, CONTROL_STATUS, "").exit_status, is_cut_off);
        sim_run(sim, SECONDS(20));
    }
    end(sim);
}

static void failure_on_a_node_without_tcp_raises_an_alert(void **state)
{
    (void)state;
    static const struct definition_trigger OF_JOBS = {.kind = DEFINITION_ALERT,
                                                      .changes = DEFINITION_OF_JOBS};
    struct sim *sim = begin(3, "exit=1");
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "phone", .waits = &OF_JOBS, .node = name_of(sim, 0)});
    sim_run(sim, MINUTES(2));
    sim_net_block_tcp(sim, MUTE);
    scenario_run_now(sim->nodes[MUTE], "backup");
    sim_run(sim, SECONDS(90));
    assert_int_equal(scenario_starts(sim, "backup"), 1);
    assert_int_equal(scenario_starts(sim, "phone"), 1);
    end(sim);
}

static void queries_are_mostly_complete_under_heavy_loss(void **state)
{
    (void)state;
    enum { QUERY_COUNT = 60 };
    struct sim *sim = begin(4, NULL);
    size_t complete = 0;
    sim->net->loss = sim->net->segment_loss = 300;
    for (size_t i = 0; i < QUERY_COUNT; i++) {
        sim_run(sim, SECONDS(i % 4 ? 5 : 70)); // idle links close after a minute
        complete += ask(sim->nodes[0], CONTROL_RUNS, "").exit_status == 0;
    }
    print_message("    30 %% loss: %zu of %d queries are complete\n", complete, QUERY_COUNT);
    assert_in_range(complete, QUERY_COUNT * 8 / 10, QUERY_COUNT);
    end(sim);
}

// The asker does not know that its link is dead until it sends the query.
static void query_survives_a_link_that_died_unnoticed(void **state)
{
    (void)state;
    struct sim *sim = begin(5, NULL);
    assert_int_equal(ask(sim->nodes[0], CONTROL_STATUS, "").exit_status, 0);
    sim_net_cut_wire(sim, 0, 3);
    sim_node_power_cut(sim->nodes[3]);
    sim_node_switch_on(sim->nodes[3]);
    sim_net_heal_all(sim);
    sim_run(sim, SECONDS(1));
    assert_int_equal(ask(sim->nodes[0], CONTROL_RUNS, "").exit_status, 0);
    end(sim);
}

struct finding_count {
    enum reason_code code;
    size_t count;
};

static void count_findings(const struct control_reply *reply, void *context)
{
    struct finding_count *found = context;
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.problem_count; i++)
        found->count += reason_code(reply->is.status.problems[i]) == found->code;
}

static size_t findings_after(struct sim *sim, uint64_t span_ms, enum reason_code code)
{
    struct finding_count found = {.code = code};
    sim_run(sim, span_ms);
    scenario_request(sim->nodes[0], &(struct control_request){.kind = CONTROL_STATUS, .local = true},
                     count_findings, &found);
    return found.count;
}

static void peer_that_never_sends_its_audit_log_is_named(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(6, 2, "2026-09-22 10:00:20");
    sim_net_block_tcp(sim, MUTE);
    assert_int_equal(findings_after(sim, MINUTES(15), REASON_FINDING_CHANGES_NOT_FETCHED), 0);
    assert_int_equal(findings_after(sim, MINUTES(10), REASON_FINDING_CHANGES_NOT_FETCHED), 1);
    sim_net_heal_all(sim);
    assert_int_equal(findings_after(sim, MINUTES(11), REASON_FINDING_CHANGES_NOT_FETCHED), 0);
    scenario_end(sim);
}

static void failed_read_reaches_status_on_every_node(void **state)
{
    (void)state;
    for (size_t failing = 0; failing < 2; failing++) {
        struct sim *sim = scenario_begin(7, 2, "2026-09-22 10:00:20");
        assert_int_equal(findings_after(sim, MINUTES(1), REASON_FINDING_READ_FAILED), 0);
        sim->nodes[failing]->disk.failing_queries = UINT64_MAX;
        scenario_define(sim->nodes[0], &(struct sim_job){.name = "beat", .every_ms = MINUTES(1)});
        sim_run(sim, MINUTES(2));
        sim->nodes[failing]->disk.failing_queries = 0;
        assert_int_equal(findings_after(sim, MINUTES(10), REASON_FINDING_READ_FAILED), 1);
        scenario_end(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(failed_read_reaches_status_on_every_node),
        cmocka_unit_test(peer_that_never_sends_its_audit_log_is_named),
        cmocka_unit_test(node_that_answers_only_probes_is_named_with_its_jobs),
        cmocka_unit_test(node_that_answers_only_the_last_query_of_a_request_is_named),
        cmocka_unit_test(leaving_node_warns_if_it_could_not_compare_its_history),
        cmocka_unit_test(status_just_after_a_start_waits_for_the_other_nodes),
        cmocka_unit_test(failure_on_a_node_without_tcp_raises_an_alert),
        cmocka_unit_test(queries_are_mostly_complete_under_heavy_loss),
        cmocka_unit_test(query_survives_a_link_that_died_unnoticed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
