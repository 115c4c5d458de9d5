// scenario_worker_views.c - what attached workers hold and are sent, and how peers follow their liveness.
#include "crdt/event_set.h"
#include "crdt/set_reconcile.h"
#include "node/ledger/row_accessors.h"
#include "proto/base/arena.h"
#include "proto/reason/reason.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_hostile.h"
#include "tests/sim/world/sim_inject.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_inspect_job.h"
#include "tests/sim/world/sim_malicious.h"
#include "tests/sim/world/sim_protocol.h"
#include "tests/sim/world/sim_report.h"
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PEER_COUNT = 3, NODE_COUNT = 7, SPY = 3, PEERS = 007 };

static const char MARKER[] = "say=4321"; // an argument of the jobs that the spy must not see
static const struct label NUMBER_4 = {"number", "4"}, NUMBER_5 = {"number", "5"}, SITE = {"site", "a"};
static size_t marker_counts[NODE_COUNT];

static bool has_marker(struct bytes data)
{
    return memmem(data.data, data.size, MARKER, strlen(MARKER)) || memmem(data.data, data.size, "hidden", 6);
}

static void count_markers(const struct sim_node *to, struct bytes data)
{
    marker_counts[to->index] += has_marker(data);
}

static bool stores_marker(const struct sim_node *node)
{
    sqlite3_int64 size = 0;
    unsigned char *image = sqlite3_serialize(node->disk.database.connection, "main", &size, 0);
    assert_non_null(image);
    const bool is_found = has_marker(bytes_of(image, (size_t)size));
    sqlite3_free(image);
    return is_found;
}

static struct sim *begin(uint64_t seed)
{
    struct sim *sim =
        scenario_begin_with_workers(seed, PEER_COUNT, NODE_COUNT - PEER_COUNT, "2026-09-22 10:00:00");
    memset(marker_counts, 0, sizeof marker_counts);
    sim->wiretap = count_markers;
    return sim;
}

static void define(struct sim *sim, struct sim_job job)
{
    job.workers = DEFINITION_WORKERS_YES;
    job.every_ms = job.waits || job.at_ms ? 0 : MINUTES(1);
    scenario_define(sim->nodes[0], &job);
}

static void emit(struct sim_node *at, bool is_own, const char *name)
{
    assert_int_equal(
        sim_client_put(at->sim, at, sim_job_emit_as(at->sim, is_own ? at : NULL, name, HOURS(1))),
        SIM_PUT_ADDED);
}

static size_t starts_on(const struct sim *sim, const char *name, size_t node)
{
    size_t count = 0;
    for (size_t i = 0; i < sim->check->start_count; i++)
        count += strcmp(name_short_job(sim->check->starts[i].job), name) == 0 &&
                 sim->check->starts[i].node == node;
    return count;
}

static bool holds(const struct sim_node *node, const char *name)
{
    char job[NAME_JOB_SIZE];
    name_join_job("main", name, job);
    return sim_inspect_records(node, job).has_records;
}

// Asserts that every worker holds exactly its view, and that all peers see it online.
static void expect_agreement(struct sim *sim)
{
    assert_string_equal(sim->failure, "");
    for (size_t i = PEER_COUNT; i < NODE_COUNT; i++) {
        const struct sim_node *worker = sim->nodes[i];
        for (size_t k = 0; k < PEER_COUNT; k++) {
            const struct sim_node *peer = sim->nodes[k];
            if (sim_inspect_state(peer, worker) != CONTROL_ALIVE)
                fail_msg("seed %d: n%zu is offline for n%zu", (int)sim->seed, i + 1, k + 1);
            if (sim_inspect_member(peer, worker).is_attached && !sim_inspect_holds_view(worker, peer))
                fail_msg("seed %d: n%zu does not hold the view that n%zu computes", (int)sim->seed, i + 1,
                         k + 1);
        }
    }
}

// Asks the peer for every record that it has: by id, and by claiming to have nothing.
static void ask_for_everything(struct sim_node *spy, struct sim_node *peer)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    sim_protocol_want_all(spy, peer);
    for (const char *topic = "\1\2\4\6"; *topic; topic++, buffer_clear(&body)) {
        buffer_add(&body, topic, 1);
        reconcile_start(&(struct reconcile_view){0}, 1, &body);
        sim_hostile_send(spy, &peer->identity->id, MESSAGE_RECONCILE, buffer_view(&body));
    }
}

static void pose_as_old_version(struct sim_node *spy, struct sim_node *peer)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    struct node_keys keys = sim_protocol_keys(spy);
    keys.serial = NODE_KEYS_VIEWS_SERIAL - 1;
    buffer_add_u8(&body, ENVELOPE_KEYS);
    node_keys_encode(&keys, &body);
    sim_hostile_send(spy, &peer->identity->id, SIM_HOSTILE_RECORDS, buffer_view(&body));
}

static void worker_sees_nothing_of_other_nodes_work(void **state)
{
    (void)state;
    static const char *const up = "main/up";
    static const struct definition_trigger on_event = {.kind = DEFINITION_EVENT, .name = "main/hidden"};
    static const struct definition_trigger after = {.kind = DEFINITION_AFTER, .jobs = &up, .job_count = 1};
    struct sim *sim = begin(1);
    struct sim_node *spy = sim->nodes[SPY];
    scenario_define(sim->nodes[0],
                    &(struct sim_job){.name = "hidden-plain", .every_ms = MINUTES(1), .work = {MARKER}});
    define(sim, (struct sim_job){
                    .name = "hidden-event", .waits = &on_event, .where = {&NUMBER_5, 1}, .work = {MARKER}});
    define(sim,
           (struct sim_job){
               .name = "hidden-all", .not_node = "n4", .spread = DEFINITION_SPREAD_ALL, .work = {MARKER}});
    define(sim, (struct sim_job){.name = "up", .node = "n5", .work = {MARKER}});
    define(sim, (struct sim_job){.name = "down", .node = "n4", .waits = &after});
    define(sim, (struct sim_job){.name = "moves", .node = "n4"});
    scenario_until(sim, "2026-09-22 10:01:10");
    define(sim, (struct sim_job){.name = "moves", .node = "n6", .work = {MARKER}});
    emit(sim->nodes[1], false, "hidden");
    scenario_run_now(sim->nodes[2], "hidden-all");
    for (size_t i = 0; i < PEER_COUNT; i++) {
        sim_run(sim, SECONDS(3));
        pose_as_old_version(spy, sim->nodes[i]);
        ask_for_everything(spy, sim->nodes[i]);
    }
    scenario_until(sim, "2026-09-22 10:02:30");
    assert_int_equal(starts_on(sim, "down", SPY), 2);
    assert_int_equal(starts_on(sim, "moves", SPY), 1);
    assert_int_equal(starts_on(sim, "moves", 5), 1);
    assert_int_equal(starts_on(sim, "hidden-event", 4), 1);
    assert_int_equal(marker_counts[SPY], 0);
    assert_false(stores_marker(spy) || holds(spy, "moves"));
    assert_true(marker_counts[4] && stores_marker(sim->nodes[4]));
    assert_int_equal(sim_inspect_count(spy, SIM_COUNT_MEMBERS), PEER_COUNT + 1);
    assert_false(sim_inspect_member(spy, sim->nodes[6]).is_admitted);
    scenario_end(sim);
}

static void node_that_left_loses_its_open_link_when_it_is_expelled(void **state)
{
    (void)state;
    struct sim *sim = begin(1);
    struct sim_node *peer = sim->nodes[0], *spy = sim->nodes[1];
    sim_inject_departure(spy);
    sim_run(sim, SECONDS(5));
    ask_for_everything(spy, peer);
    sim_run(sim, SECONDS(1));
    assert_true(sim_inspect_member(peer, spy).is_linked);
    scenario_expel(peer, spy);
    scenario_define(peer, &(struct sim_job){.name = "hidden", .node = "n1", .every_ms = HOURS(1)});
    assert_false(sim_inspect_member(peer, spy).is_linked);
    ask_for_everything(spy, peer);
    sim_run(sim, SECONDS(3));
    assert_int_equal(marker_counts[spy->index], 0);
    scenario_end(sim);
}

static void worker_refuses_a_job_whose_name_may_be_taken(void **state)
{
    (void)state;
    struct sim *sim = begin(1);
    const struct sim_record record =
        sim_job_define(sim, &(struct sim_job){.name = "new", .every_ms = HOURS(1)});
    assert_int_equal(sim_client_put(sim, sim->nodes[SPY], record), SIM_PUT_REFUSED);
    assert_false(holds(sim->nodes[SPY], "new"));
    scenario_end(sim);
}

static void labels_selectors_and_roles_bring_and_remove_jobs(void **state)
{
    (void)state;
    struct sim *sim = begin(2);
    struct sim_node *node = sim->nodes[SPY];
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "peers", .every_ms = MINUTES(1)});
    struct sim_job job = {.name = "site", .where = {&SITE, 1}, .spread = DEFINITION_SPREAD_ALL};
    define(sim, job);
    scenario_until(sim, "2026-09-22 10:01:10");
    for (size_t step = 0; step < 8; step++) {
        const bool is_selected = step % 2 == 0, is_worker = step != 2;
        job.where.items = is_selected ? &NUMBER_4 : &SITE;
        if (step < 4)
            scenario_relabel(sim->nodes[0], node, is_worker, is_selected ? SITE : NUMBER_4);
        else
            define(sim, job);
        sim_run(sim, 20000);
        if (step == 3) { // the former peer keeps all until its owner agrees
            assert_true(holds(node, "peers"));
            sim_answer_free(sim_client_request(
                sim, node, &(struct control_request){.kind = CONTROL_ERASE, .job = "", .run = ""}));
        }
        sim_run(sim, 40000);
        assert_int_equal(starts_on(sim, "site", SPY), step / 2 + 1);
        assert_int_equal(holds(node, "site"), is_selected);
        assert_int_equal(holds(node, "peers"), !is_worker);
        assert_int_equal(sim_inspect_count(node, SIM_COUNT_ADMITTED_NODES),
                         is_worker ? PEER_COUNT + 1 : NODE_COUNT);
        expect_agreement(sim);
    }
    scenario_end(sim);
}

static void peer_that_missed_a_deleted_version_blames_no_worker(void **state)
{
    (void)state;
    struct sim *sim = begin(3);
    define(sim, (struct sim_job){.name = "job", .node = "n4"});
    sim_run(sim, SECONDS(5));
    sim_node_power_cut(sim->nodes[1]);
    define(sim, (struct sim_job){.name = "job", .node = "n5"});
    sim_run(sim, MINUTES(1));
    assert_int_equal(starts_on(sim, "job", 4), 1);
    scenario_delete(sim->nodes[0], "job");
    define(sim, (struct sim_job){.name = "job", .node = "n1"});
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(3));
    scenario_end(sim);
}

static void peer_that_missed_an_edit_and_the_deletion_invents_no_due_times(void **state)
{
    (void)state;
    struct sim *sim = begin(3);
    define(sim, (struct sim_job){.name = "job", .node = "n2"});
    sim_run(sim, SECONDS(5));
    sim_node_power_cut(sim->nodes[1]);
    scenario_define(sim->nodes[0], &(struct sim_job){.name = "job", .node = "n1", .every_ms = HOURS(1)});
    sim_run(sim, MINUTES(2));
    scenario_delete(sim->nodes[0], "job");
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, MINUTES(3));
    assert_int_equal(scenario_count(sim->nodes[0], "job", LEDGER_MISSED), 0);
    scenario_end(sim);
}

static void withdrawal_lasts_and_loses_no_history(void **state)
{
    (void)state;
    struct sim *sim = begin(3);
    struct sim_node *node = sim->nodes[SPY];
    define(sim, (struct sim_job){.name = "own", .node = "n4"});
    sim_run(sim, SECONDS(5));
    sim_net_isolate(sim, SPY);
    scenario_until(sim, "2026-09-22 10:03:10");
    sim_node_kill_network(node); // its results are now on its disk only
    define(sim, (struct sim_job){.name = "own", .node = "n1"});
    sim_run(sim, SECONDS(10));
    sim_net_heal_all(sim);
    while (!sim_inspect_records(node, "main/own").is_withdrawn)
        assert_true(sim_step(sim) && sim->now_ms < MINUTES(4));
    sim_net_isolate(sim, SPY);
    sim_run(sim, SECONDS(2));
    sim_node_power_cut(node);
    sim_node_switch_on(node);
    scenario_until(sim, "2026-09-22 10:06:10");
    assert_int_equal(starts_on(sim, "own", SPY), 3);
    sim_net_heal_all(sim);
    scenario_until(sim, "2026-09-22 10:08:30");
    assert_false(holds(node, "own"));
    sim_node_power_cut(node);
    sim_run(sim, SECONDS(10));
    scenario_all(sim->nodes[1], "own", LEDGER_OK);
    scenario_end(sim);
}

static void causes_pass_between_workers(void **state)
{
    (void)state;
    static const char *const up = "main/up";
    static const struct definition_trigger triggers[] = {
        {.kind = DEFINITION_EVENT, .name = "main/go", .from = DEFINITION_FROM_NODES},
        {.kind = DEFINITION_MEMBER, .changes = DEFINITION_MEMBER_DEAD},
        {.kind = DEFINITION_AFTER, .jobs = &up, .job_count = 1, .outcome = DEFINITION_OUTCOME_ANY}};
    static const char *const names[] = {"event", "member", "after"};
    struct sim *sim = begin(4);
    for (size_t i = 0; i < COUNT_OF(names); i++)
        define(sim, (struct sim_job){.name = names[i], .node = "n4", .waits = &triggers[i]});
    define(sim, (struct sim_job){.name = "up",
                                 .node = "n6",
                                 .at_ms = sim_wall_ms(sim) + 5000,
                                 .retry_times = 1,
                                 .retry_delay_ms = SECONDS(30),
                                 .work = {"fails=1"}});
    sim_net_isolate(sim, 4);
    emit(sim->nodes[4], true, "go");
    sim_run(sim, SECONDS(20));
    assert_int_equal(scenario_starts(sim, "member"), 1);
    assert_int_equal(scenario_starts(sim, "after"), 0); // a retry is pending
    sim_node_power_cut(sim->nodes[SPY]);
    sim_net_heal_all(sim);
    sim_run(sim, MINUTES(1));
    sim_node_switch_on(sim->nodes[SPY]);
    sim_run(sim, MINUTES(1));
    for (size_t i = 0; i < COUNT_OF(names); i++)
        assert_int_equal(scenario_starts(sim, names[i]), 1);
    expect_agreement(sim);
    scenario_end(sim);
}

struct finding {
    enum reason_code code;
    const char *node;
    bool is_listed;
};

static void find_finding(const struct control_reply *reply, void *context)
{
    struct finding *wanted = context;
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.problem_count; i++)
        wanted->is_listed |= reason_code(reply->is.status.problems[i]) == wanted->code &&
                             strcmp(reply->is.status.findings[i].subject, wanted->node) == 0;
}

static bool status_lists(struct sim_node *at, enum reason_code code, const struct sim_node *subject)
{
    struct finding wanted = {code, subject->identity->name, false};
    scenario_request(at, &(struct control_request){.kind = CONTROL_STATUS, .job = ""}, find_finding, &wanted);
    return wanted.is_listed;
}

static void event_arrives_although_other_workers_have_filled_the_set(void **state)
{
    (void)state;
    struct sim *sim = begin(4);
    struct sim_node *home = sim_inspect_home(sim->nodes[SPY]);
    sim_inject_fill_event_share(home);
    for (size_t i = 0; i <= EVENT_SET_WORKER_COUNT_MIN; i++)
        emit(sim->nodes[SPY], true, "go");
    sim_run(sim, SECONDS(2));
    assert_int_equal(sim_inspect_count(home, SIM_COUNT_EVENTS), EVENT_SET_WORKER_COUNT_MIN);
    assert_true(status_lists(sim_inspect_home(sim->nodes[SPY]), REASON_SHARE_USED_UP, sim->nodes[SPY]));
    sim_inject_free_event_share(home);
    sim_run(sim, MINUTES(2));
    assert_int_equal(sim_inspect_count(home, SIM_COUNT_EVENTS), EVENT_SET_WORKER_COUNT_MIN + 1);
    assert_false(status_lists(sim_inspect_home(sim->nodes[SPY]), REASON_SHARE_USED_UP, sim->nodes[SPY]));
    scenario_end(sim);
}

static void peer_with_few_sockets_admits_a_crowd_and_says_so(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin_with_workers(1, 2, 260, "2026-09-22 10:00:00");
    define(sim, (struct sim_job){
                    .name = "all", .at_ms = sim_wall_ms(sim) + 4000, .spread = DEFINITION_SPREAD_ALL});
    sim_run(sim, SECONDS(4) + 500);
    assert_int_equal(scenario_starts(sim, "all"), sim->node_count);
    for (size_t i = 1; i < sim->node_count; i++) // all call at once, without their usual jitter
        sim_protocol_dial(sim->nodes[i], sim->nodes[0]);
    sim_node_stop(sim->nodes[0]);
    sim_run(sim, SECONDS(1));
    sim_node_continue(sim->nodes[0]);
    sim_run(sim, SECONDS(6));
    for (size_t i = 0; i < 2; i++) {
        assert_true(status_lists(sim->nodes[i], REASON_FINDING_OVERLOADED, sim->nodes[0]));
        assert_true(status_lists(sim->nodes[i], REASON_FINDING_SOCKETS_FULL, sim->nodes[0]));
    }
    assert_true(scenario_all_connected(sim, NULL));
    scenario_end(sim);
}

static void restarted_worker_is_asked_before_its_first_heartbeat(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin_with_workers(1, 1, 1, "2026-09-22 10:00:00");
    struct sim_node *peer = sim->nodes[0], *worker = sim->nodes[1];
    define(sim, (struct sim_job){.name = "all", .spread = DEFINITION_SPREAD_ALL});
    sim_run(sim, 500);
    assert_true(sim_inspect_member(peer, worker).is_linked);
    // The state after the worker's new alive record has arrived over the link
    sim_inject_belief(peer, worker, SIM_BELIEF_UNCONFIRMED);
    struct sim_answer *answer = sim_client_send(
        sim, sim->nodes[0], &(struct control_request){.kind = CONTROL_RUNS, .job = "main/all"});
    sim_run(sim, SECONDS(3));
    assert_true(answer->is_done);
    assert_int_equal(answer->exit_status, 0);
    sim_client_hang_up(sim, answer);
    scenario_end(sim);
}

static void cancellation_reaches_a_withdrawn_job(void **state)
{
    (void)state;
    struct sim *sim = begin(1);
    define(sim, (struct sim_job){.name = "long",
                                 .where = {&NUMBER_4, 1},
                                 .spread = DEFINITION_SPREAD_ALL,
                                 .work = {"for=900000"}});
    scenario_until(sim, "2026-09-22 10:01:10");
    scenario_relabel(sim->nodes[0], sim->nodes[SPY], true, SITE);
    sim_run(sim, SECONDS(20));
    assert_int_equal(sim->check->starts[0].status, LEDGER_OPEN);
    scenario_cancel(sim->nodes[0], "long");
    sim_run(sim, SECONDS(15));
    assert_int_not_equal(sim->check->starts[0].status, LEDGER_OPEN);
    sim_run(sim, SECONDS(30));
    expect_agreement(sim);
    scenario_end(sim);
}

static const char *const B = "main/b";
static const struct definition_trigger AFTER_B = {.kind = DEFINITION_AFTER, .jobs = &B, .job_count = 1};

static void forge_success(struct sim *sim, size_t forger)
{
    struct ledger_result result = {.occurrence =
                                       sim_malicious_due(sim->nodes[0], "main/b", sim_wall_ms(sim))};
    sim_malicious_result(sim->nodes[forger], sim->nodes[SPY], &result);
    sim_run(sim, SECONDS(3));
}

static void worker_judges_the_signer_of_an_upstream_result(void **state)
{
    (void)state;
    for (size_t is_old = 0; is_old < 2; is_old++) {
        struct sim *sim = begin(1);
        struct sim_job upstream = {.name = "b", .node = "n2", .lacks_outline = is_old, .work = {MARKER}};
        define(sim, upstream);
        define(sim, (struct sim_job){.name = "a", .node = "n4", .waits = &AFTER_B});
        scenario_until(sim, "2026-09-22 10:01:10");
        forge_success(sim, 2);
        assert_int_equal(scenario_starts(sim, "a"), 1);
        assert_int_equal(marker_counts[SPY] > 0, is_old);
        upstream.lacks_outline = false;
        define(sim, upstream);
        sim_run(sim, SECONDS(30));
        const struct sim_inspect_records records = sim_inspect_records(sim->nodes[SPY], "main/b");
        assert_true(records.is_known && !records.is_defined);
        sim_node_power_cut(sim->nodes[SPY]);
        sim_node_switch_on(sim->nodes[SPY]);
        scenario_until(sim, "2026-09-22 10:02:10");
        forge_success(sim, 2);
        assert_int_equal(scenario_starts(sim, "a"), 2);
        expect_agreement(sim);
        scenario_delete(sim->nodes[0], "a");
        sim_run(sim, SECONDS(30));
        assert_false(holds(sim->nodes[SPY], "b"));
        scenario_end(sim);
    }
}

static void upstream_run_outlasts_its_version(void **state)
{
    (void)state;
    static const char *const moves[][2] = {{"n5", "n6"}, {"n4", "n2"}, {"n2", "n4"}, {"n5", NULL}};
    for (size_t i = 0; i < COUNT_OF(moves); i++) {
        struct sim *sim = begin(i);
        struct sim_job job = {
            .name = "b", .node = moves[i][0], .at_ms = sim_wall_ms(sim) + 5000, .work = {"for=40000"}};
        define(sim, job);
        sim_run(sim, SECONDS(10));
        job.node = moves[i][1];
        if (job.node)
            define(sim, job);
        else
            scenario_delete(sim->nodes[0], "b");
        define(sim, (struct sim_job){.name = "a", .node = "n4", .waits = &AFTER_B});
        sim_run(sim, SECONDS(80));
        assert_int_equal(scenario_starts(sim, "a"), 1);
        expect_agreement(sim);
        scenario_end(sim);
    }
}

static void peers_show_the_wrong_clock_of_a_worker(void **state)
{
    (void)state;
    struct sim *sim = begin(1);
    sim_node_set_time_source(sim->nodes[SPY], false);
    for (int64_t offset_ms = -40000; offset_ms <= 40000; offset_ms += 40000) {
        sim_node_step_clock(sim->nodes[SPY], offset_ms - sim->nodes[SPY]->wall_offset_ms);
        sim_run(sim, SECONDS(10));
        for (size_t i = 0; i < PEER_COUNT; i++) {
            const struct sim_report_member member = sim_report_member(sim->nodes[i], sim->nodes[SPY]);
            assert_true(llabs(member.clock_offset_ms - offset_ms) < 1000);
        }
    }
    scenario_end(sim);
}

static void moving_a_job_to_a_worker_repeats_no_run(void **state)
{
    (void)state;
    for (size_t i = 0; i < 4; i++) {
        const bool dies = i >= 2;
        struct sim *sim = begin(i);
        struct sim_node *former = sim->nodes[i % 2 ? 1 : 4];
        struct sim_job job = {
            .name = "a", .node = former->identity->name, .waits = &AFTER_B, .work = {"for=100000"}};
        define(sim, job);
        scenario_run_now(sim->nodes[0], "a");
        sim_run(sim, SECONDS(10));
        job.node = "n4";
        define(sim, job);
        sim_run(sim, SECONDS(30));
        if (dies)
            sim_node_power_cut(former);
        sim_run(sim, MINUTES(3));
        assert_int_equal(starts_on(sim, "a", SPY), dies);
        assert_ptr_equal(scenario_owner(sim, "a"), sim->nodes[SPY]);
        scenario_end(sim);
    }
}

static bool sees_dead_worker(struct sim *sim, void *peer)
{
    for (size_t i = PEER_COUNT; i < NODE_COUNT; i++)
        if (sim_inspect_state(peer, sim->nodes[i]) == CONTROL_DEAD)
            return true;
    return false;
}

static void workers_outlive_their_home_and_move_back(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 12; seed++) {
        struct sim *sim = begin(seed);
        struct sim_node *worker = sim->nodes[SPY];
        sim_node_kill(worker);
        worker->profile = (enum profile)(seed % PROFILE_COUNT);
        sim_firewall_set(worker, seed % 2 ? SIM_FIREWALL_SYMMETRIC_NAT : SIM_FIREWALL_NONE);
        sim_node_start(worker);
        sim_run(sim, MINUTES(3) + seed * 1100);
        struct sim_node *home = sim_inspect_home(worker), *other = sim->nodes[(home->index + 1) % PEER_COUNT];
        (seed < 6 ? sim_node_power_cut : sim_node_kill_network)(home);
        assert_false(sim_run_until(sim, sees_dead_worker, other, SECONDS(90)));
        if (seed < 6)
            sim_node_switch_on(home);
        assert_false(sim_run_until(sim, sees_dead_worker, other, MINUTES(3)));
        assert_ptr_equal(sim_inspect_home(worker), home);
        expect_agreement(sim);
        sim_node_power_cut(worker);
        scenario_wait(sim, sees_dead_worker, other,
                      profile_interval_ms(worker->profile) + profile_timeout_ms(worker->profile) * 5 / 2 +
                          100);
        scenario_end(sim);
    }
}

static void packet_loss_kills_no_worker(void **state)
{
    (void)state;
    struct sim *sim = begin(5);
    sim->net->loss = 200;
    sim_net_block_udp(sim, SPY);
    assert_false(sim_run_until(sim, sees_dead_worker, sim->nodes[0], MINUTES(20)));
    scenario_end(sim);
}

static void do_something(struct sim *sim)
{
    static const struct definition_trigger on_go = {.kind = DEFINITION_EVENT, .name = "main/go"};
    static const char *const names[] = {"a", "b", "c"};
    static const struct sim_job shapes[] = {{.node = "n4"},
                                            {.node = "n5", .waits = &on_go},
                                            {.where = {&SITE, 1}},
                                            {.where = {&SITE, 1}, .waits = &on_go}};
    struct sim_node *node = sim->nodes[1 + sim_random(sim, NODE_COUNT - 1)];
    struct sim_job job = shapes[sim_random(sim, COUNT_OF(shapes))];
    job.name = names[sim_random(sim, COUNT_OF(names))];
    const struct sim_name *known = sim_jobs_find(sim, job.name);
    const bool exists = known && !known->is_deleted;
    const uint64_t choice = sim_random(sim, 10);
    if (choice < 2)
        (node->is_on ? sim_node_power_cut : sim_node_switch_on)(node);
    else if (choice == 2)
        scenario_partition(sim, 1U << node->index,
                           (unsigned)sim_random(sim, 1 << NODE_COUNT) & ~(1U << node->index));
    else if (choice == 3)
        sim_net_heal_all(sim);
    else if (choice == 4 && node->index >= PEER_COUNT)
        scenario_relabel(sim->nodes[0], node, sim_chance(sim, 800), sim_chance(sim, 600) ? SITE : NUMBER_4);
    else if (choice == 5)
        emit(sim->nodes[0], false, "go");
    else if (choice < 8 && exists)
        (choice == 6 ? scenario_delete : scenario_run_now)(sim->nodes[0], job.name);
    else
        define(sim, job);
}

static void run_at_random(uint64_t seed)
{
    struct sim *sim = begin(seed);
    sim_firewall_set(sim->nodes[4], SIM_FIREWALL_NAT);
    for (size_t i = 0; i < 40 && !sim->failure[0]; i++) {
        do_something(sim);
        sim_run(sim, sim_random(sim, SECONDS(8)));
    }
    sim_net_heal_all(sim);
    for (size_t i = 0; i < NODE_COUNT; i++)
        if (!sim->nodes[i]->is_on)
            sim_node_switch_on(sim->nodes[i]);
    sim_run(sim, MINUTES(2));
    expect_agreement(sim);
    scenario_end(sim);
}

// SIM_SEEDS sets the number of random runs.
static void views_and_rosters_converge_after_random_changes(void **state)
{
    (void)state;
    const char *count = getenv("SIM_SEEDS");
    run_at_random(98); // a worker returns with a deleted job that a peer has missed
    for (uint64_t seed = count ? strtoull(count, NULL, 10) : 12; seed-- > 0;)
        run_at_random(seed);
}

int main(int count, char **arguments)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(worker_sees_nothing_of_other_nodes_work),
        cmocka_unit_test(node_that_left_loses_its_open_link_when_it_is_expelled),
        cmocka_unit_test(worker_refuses_a_job_whose_name_may_be_taken),
        cmocka_unit_test(peer_that_missed_a_deleted_version_blames_no_worker),
        cmocka_unit_test(event_arrives_although_other_workers_have_filled_the_set),
        cmocka_unit_test(peer_with_few_sockets_admits_a_crowd_and_says_so),
        cmocka_unit_test(labels_selectors_and_roles_bring_and_remove_jobs),
        cmocka_unit_test(peer_that_missed_an_edit_and_the_deletion_invents_no_due_times),
        cmocka_unit_test(withdrawal_lasts_and_loses_no_history),
        cmocka_unit_test(causes_pass_between_workers),
        cmocka_unit_test(restarted_worker_is_asked_before_its_first_heartbeat),
        cmocka_unit_test(cancellation_reaches_a_withdrawn_job),
        cmocka_unit_test(worker_judges_the_signer_of_an_upstream_result),
        cmocka_unit_test(upstream_run_outlasts_its_version),
        cmocka_unit_test(peers_show_the_wrong_clock_of_a_worker),
        cmocka_unit_test(moving_a_job_to_a_worker_repeats_no_run),
        cmocka_unit_test(workers_outlive_their_home_and_move_back),
        cmocka_unit_test(packet_loss_kills_no_worker),
        cmocka_unit_test(views_and_rosters_converge_after_random_changes),
    };
    if (count > 1)
        cmocka_set_test_filter(arguments[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
