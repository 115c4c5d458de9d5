// scenario_history_search.c - filters and counts cover the whole history without transferring it.
#include "node/ledger/run_outcome.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"

struct found {
    uint64_t row_count, ok_count, duplicate_count, open_count, log_count;
    uint64_t copy_count; // of the successes
    int64_t oldest_ms;
    struct hash oldest_cause;
    uint64_t bytes; // between all nodes, meanwhile
};

static void visit(const struct control_reply *reply, void *context)
{
    struct found *found = context;
    found->log_count += reply->kind == CONTROL_REPLY_LOG;
    if (reply->kind == CONTROL_REPLY_TALLY && reply->is.tally.status_count) {
        found->ok_count += reply->is.tally.run_counts[LEDGER_OK];
        found->duplicate_count += reply->is.tally.duplicate_count;
    }
    if (reply->kind != CONTROL_REPLY_RUN)
        return;
    const enum ledger_status outcome = run_status_of_reply(&reply->is.run);
    found->row_count++;
    found->ok_count += outcome == LEDGER_OK;
    found->open_count += outcome == LEDGER_OPEN;
    found->copy_count += outcome == LEDGER_OK ? reply->is.run.copies : 0;
    found->duplicate_count += reply->is.run.is_duplicate;
    found->oldest_ms = reply->is.run.due_ms;
    found->oldest_cause = reply->is.run.cause;
}

static struct found ask(struct sim *sim, struct control_request request)
{
    struct found found = {.bytes = sim->net->stream_bytes};
    request.kind = request.kind ? request.kind : CONTROL_RUNS;
    request.job = request.job ? request.job : "";
    request.run = "";
    request.limit = request.limit ? request.limit : 10000;
    scenario_request(sim->nodes[0], &request, visit, &found);
    found.bytes = sim->net->stream_bytes - found.bytes;
    return found;
}

// A node runs the job only during a partition, after which 2,100 runs follow elsewhere.
static void old_runs_are_found_and_counted(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 3, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "beat",
                                                     .every_ms = SECONDS(10),
                                                     .anchor_ms = 1000,
                                                     .work = {"for=1", "say=10"}});
    sim_run(sim, MINUTES(1));
    const struct sim_node *lone = scenario_other(sim, scenario_owner(sim, "beat"));
    sim_net_isolate(sim, lone->index);
    sim_run(sim, MINUTES(2));
    sim_net_heal_all(sim);
    sim_run(sim, SECONDS(10 * 2100));
    (void)scenario_pause(sim->nodes[0], "beat");
    sim_run(sim, MINUTES(1));

    const struct found all = ask(sim, (struct control_request){0});
    const uint64_t duplicate_count = scenario_starts(sim, "beat") - all.ok_count;
    assert_in_range(duplicate_count, 5, 13);
    assert_int_equal(all.copy_count, 3 * all.ok_count);
    assert_in_range(all.bytes, 1, 10000);
    const struct found counts = ask(sim, (struct control_request){.kind = CONTROL_COUNTS});
    assert_int_equal(counts.ok_count, all.ok_count);
    assert_int_equal(counts.duplicate_count, duplicate_count);
    assert_int_equal(ask(sim, (struct control_request){.duplicates = true}).duplicate_count, duplicate_count);

    struct control_request on_node = {.job = "main/beat", .node = lone->identity->name};
    assert_in_range(ask(sim, on_node).ok_count, duplicate_count, duplicate_count + 2);
    on_node.kind = CONTROL_LOGS;
    assert_true(ask(sim, on_node).log_count > 0);
    const struct found chain = ask(sim, (struct control_request){.root_ms = all.oldest_ms});
    assert_int_equal(chain.row_count, 1);
    assert_int_equal(chain.oldest_ms, all.oldest_ms);
    scenario_end(sim);
}

static void unfinished_run_is_found_behind_ranges_of_later_ones(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(2, 3, "2026-09-22 10:00:00");
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "long", .every_ms = HOURS(24), .work = {"for=3500000"}});
    scenario_run_now(sim->nodes[0], "long");
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "beat", .every_ms = SECONDS(1), .work = {"for=1"}});
    sim_run(sim, MINUTES(50));
    (void)scenario_pause(sim->nodes[0], "beat");
    sim_run(sim, MINUTES(1));
    const struct found found = ask(sim, (struct control_request){.unfinished = true});
    assert_int_equal(found.open_count, 1);
    assert_int_equal(found.row_count, 2); // with the newest run
    assert_int_equal(ask(sim, (struct control_request){.kind = CONTROL_COUNTS}).ok_count,
                     scenario_starts(sim, "beat"));
    scenario_end(sim);
}

static void slow_count_is_awaited_while_it_makes_progress(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(3, 2, "2026-09-22 10:00:00");
    char names[26][2] = {""};
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        names[i][0] = (char)('a' + i);
        scenario_define(sim->nodes[0],
                        &(struct sim_job){.name = names[i], .every_ms = HOURS(1), .anchor_ms = 60000});
    }
    sim_run(sim, HOURS(1) + MINUTES(10));
    sim->nodes[1]->disk.min_ms = sim->nodes[1]->disk.max_ms = 900;
    assert_int_equal(ask(sim, (struct control_request){.kind = CONTROL_COUNTS}).ok_count,
                     sim->check->start_count);
    scenario_end(sim);
}

static void runs_are_found_by_key_behind_20000_others(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(4, 1, "2026-09-22 10:00:00");
    const char *const job = "main/beat";
    const int64_t first_ms = sim_inspect_node(sim->nodes[0]).wall_ms / 1000 * 1000 + 60000;
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "beat",
                                                     .every_ms = SECONDS(1),
                                                     .not_before_ms = first_ms,
                                                     .work = {"for=1"}});
    scenario_run_now(sim->nodes[0], "beat");
    sim_run(sim, SECONDS(20100));
    (void)scenario_pause(sim->nodes[0], "beat");
    sim_run(sim, MINUTES(1));

    const struct found all = ask(sim, (struct control_request){.active_ms = 1, .limit = UINT32_MAX});
    assert_in_range(all.ok_count, 20000, 20100);
    assert_int_equal(all.ok_count, scenario_starts(sim, "beat"));
    const struct found manual = ask(sim, (struct control_request){.job = job, .cause = all.oldest_cause});
    assert_int_equal(manual.row_count, 1);
    assert_int_equal(manual.oldest_ms, all.oldest_ms);

    const int64_t from_ms = first_ms + 5000, to_ms = from_ms + 3000 * 1000;
    assert_int_equal(
        ask(sim, (struct control_request){.job = job, .root_ms = from_ms, .root_end_ms = to_ms}).ok_count,
        3000);
    struct control_request period = {.job = job, .since_ms = from_ms, .active_ms = from_ms, .at_ms = to_ms};
    assert_int_equal(ask(sim, period).ok_count, 3001);
    period.limit = 1;
    assert_int_equal(ask(sim, period).oldest_ms, to_ms);
    scenario_end(sim);
}

// The 25 queries take more than 20 seconds.
static void runs_that_lack_an_offline_node_are_found_on_a_slow_disk(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(5, 3, "2026-09-22 10:00:00");
    char names[25][2] = {""};
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        names[i][0] = (char)('a' + i);
        scenario_define(sim->nodes[0], &(struct sim_job){.name = names[i],
                                                         .every_ms = HOURS(1),
                                                         .anchor_ms = 600000,
                                                         .spread = DEFINITION_SPREAD_ALL});
    }
    sim_run(sim, MINUTES(1));
    sim_node_power_cut(sim->nodes[2]);
    sim_run(sim, MINUTES(15));
    sim->nodes[1]->disk.min_ms = sim->nodes[1]->disk.max_ms = 900;
    struct sim_answer *answer = sim_client_send(
        sim, sim->nodes[0],
        &(struct control_request){.kind = CONTROL_RUNS, .job = "", .run = "", .failed = true, .limit = 100});
    sim_run(sim, MINUTES(1));
    assert_true(answer->is_done);
    assert_int_equal(answer->count, 2 * COUNT_OF(names)); // each run, and its missing task
    scenario_end(sim);
}

// A node is offline during a manual run, and 300 later ones are for another node. The search takes minutes.
static void old_run_that_lacks_an_offline_node_is_found_however_long_it_takes(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(6, 3, "2026-09-22 10:00:00");
    char names[26][2] = {""};
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        names[i][0] = (char)('a' + i);
        scenario_define(sim->nodes[0], &(struct sim_job){.name = names[i],
                                                         .every_ms = HOURS(2400),
                                                         .spread = DEFINITION_SPREAD_ALL,
                                                         .work = {"for=10"}});
    }
    sim_run(sim, MINUTES(1));
    sim_node_power_cut(sim->nodes[2]);
    sim_run(sim, MINUTES(1));
    scenario_run_now(sim->nodes[0], "a");
    for (size_t i = 0; i < 300; i++) {
        sim_run(sim, SECONDS(2));
        assert_int_equal(
            sim_client_put(sim, sim->nodes[0], sim_job_run_on(sim, "a", &sim->nodes[0]->identity->id)),
            SIM_PUT_ADDED);
    }
    sim_run(sim, MINUTES(1));
    sim->nodes[0]->disk.min_ms = sim->nodes[0]->disk.max_ms = 900;
    sim->nodes[1]->disk.min_ms = sim->nodes[1]->disk.max_ms = 900;
    struct sim_answer *answer = sim_client_send(
        sim, sim->nodes[0],
        &(struct control_request){.kind = CONTROL_RUNS, .job = "", .run = "", .failed = true, .limit = 20});
    sim_run(sim, MINUTES(5));
    assert_true(answer->is_done);
    assert_int_equal(answer->count, 2);
    assert_in_range(answer->progress_count, 3, 15);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(old_runs_are_found_and_counted),
        cmocka_unit_test(unfinished_run_is_found_behind_ranges_of_later_ones),
        cmocka_unit_test(slow_count_is_awaited_while_it_makes_progress),
        cmocka_unit_test(runs_are_found_by_key_behind_20000_others),
        cmocka_unit_test(old_run_that_lacks_an_offline_node_is_found_however_long_it_takes),
        cmocka_unit_test(runs_that_lack_an_offline_node_are_found_on_a_slow_disk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
