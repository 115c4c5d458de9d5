// scenario_hostile_worker.c - a worker sends anything it likes for five minutes. The outcomes, history and
// health of the jobs that do not run on it equal those of a run without the attack, and it learns nothing of
// them.
#include "node/core/fleet/membership/worker_refusals.h"
#include "node/core/fleet/membership/worker_rules.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/row_accessors.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_hostile.h"
#include "tests/sim/world/sim_inspect_job.h"
#include "tests/sim/world/sim_malicious.h"
#include "tests/sim/world/sim_protocol.h"
#include "tests/sim/world/sim_report.h"
#include "tests/sim/world/sim_rogue.h"

#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PEER_COUNT = 3, HONEST = 3, ROGUE = 4, SEND_MS = 25, LINE_SIZE = 160 };

static const char *const BUILD[] = {"main/build"}, *const TICK[] = {"main/tick"};
static const struct definition_trigger AFTER_BUILD = {
    .kind = DEFINITION_AFTER, .jobs = BUILD, .job_count = 1};
static const struct definition_trigger AFTER_TICK = {.kind = DEFINITION_AFTER, .jobs = TICK, .job_count = 1};
static const struct definition_trigger ON_EVENT = {
    .kind = DEFINITION_EVENT, .name = "main/go", .from = DEFINITION_FROM_ANY};
static const struct definition_trigger ON_ROGUE_EVENT = {
    .kind = DEFINITION_EVENT, .name = "main/go", .from = DEFINITION_FROM_NODES, .node = "n5"};
static const struct definition_trigger ON_MEMBER = {.kind = DEFINITION_MEMBER,
                                                    .changes = DEFINITION_MEMBER_ALL};
static const struct definition_trigger ON_ALERT = {.kind = DEFINITION_ALERT, .changes = DEFINITION_OF_JOBS};
#define ON_WORKERS .workers = DEFINITION_WORKERS_YES

static const struct sim_job OTHER_JOBS[] = {
    {.name = "tick",
     .every_ms = SECONDS(20),
     .work = {"for=3000", "say=300"},
     .keep_runs = 30,
     .pause_after = 3},
    {.name = "build", .every_ms = SECONDS(20), .work = {"for=3000", "say=300"}},
    {.name = "broken", .every_ms = MINUTES(1), .work = {"exit=1"}, .retry_times = 1, .retry_delay_ms = 2000},
    {.name = "deploy", .waits = &AFTER_TICK},
    {.name = "each", .every_ms = SECONDS(30), .spread = DEFINITION_SPREAD_ALL},
    {.name = "first", .every_ms = SECONDS(30), .work = {"for=2000"}, .group = {.name = "one", .limit = 1}},
    {.name = "second", .every_ms = SECONDS(30), .work = {"for=2000"}, .group = {.name = "one", .limit = 1}},
    {.name = "listen", .waits = &ON_EVENT},
    {.name = "greet", .waits = &ON_MEMBER},
    {.name = "neighbour", .every_ms = SECONDS(20), .work = {"say=300"}, .node = "n4", ON_WORKERS},
    {.name = "handed",
     .every_ms = SECONDS(20),
     .work = {"say=300"},
     .where = {&(const struct label){"number", "4"}, 1},
     ON_WORKERS},
};
static const struct sim_job ROGUE_JOBS[] = {
    {.name = "own", .every_ms = SECONDS(20), .work = {"say=300"}, .node = "n5", ON_WORKERS},
    {.name = "sensor",
     .every_ms = SECONDS(30),
     .work = {"say=300"},
     .spread = DEFINITION_SPREAD_ALL,
     ON_WORKERS},
    {.name = "install", .waits = &AFTER_BUILD, .node = "n5", ON_WORKERS},
    {.name = "opted-in", .waits = &ON_ROGUE_EVENT},
    {.name = "phone", .waits = &ON_ALERT},
};

struct line {
    char text[LINE_SIZE];
};

struct findings {
    struct line *lines; // owned; what the peers report about the other jobs, sorted
    size_t count, capacity;
    size_t leak_count;         // messages and records about other nodes' runs that reached the rogue
    size_t proof_count;        // upstream results that reached it
    size_t accused[ROGUE + 1]; // by node: how many peers report it in `status`
    size_t opted_in_count, install_count;
};

static struct {
    struct sim *sim;
    struct findings *findings;
    bool is_attacking;
    bool is_open;       // the table allows everything
    const char *viewer; // the node that is being asked
} world;

// --- hooks into the core ---

enum worker_rule __real_worker_rule_from(const struct fleet *fleet, const struct node_id *node,
                                         enum worker_traffic traffic, uint8_t kind);
enum worker_rule __wrap_worker_rule_from(const struct fleet *fleet, const struct node_id *node,
                                         enum worker_traffic traffic, uint8_t kind);
enum worker_rule __real_worker_rule_to(const struct fleet *fleet, const struct node_id *node, uint8_t type);
enum worker_rule __wrap_worker_rule_to(const struct fleet *fleet, const struct node_id *node, uint8_t type);
bool __real_links_send(struct net *net, const struct node_id *node, enum message_type type,
                       struct bytes body);
bool __wrap_links_send(struct net *net, const struct node_id *node, enum message_type type,
                       struct bytes body);

enum worker_rule __wrap_worker_rule_from(const struct fleet *fleet, const struct node_id *node,
                                         enum worker_traffic traffic, uint8_t kind)
{
    return world.is_open ? WORKER_ALLOWED : __real_worker_rule_from(fleet, node, traffic, kind);
}

enum worker_rule __wrap_worker_rule_to(const struct fleet *fleet, const struct node_id *node, uint8_t type)
{
    return world.is_open ? WORKER_ALLOWED : __real_worker_rule_to(fleet, node, type);
}

static bool is_rogue(const struct node_id *id)
{
    return world.sim && node_id_equal(id, &world.sim->nodes[ROGUE]->identity->id);
}

static void inspect_record(struct bytes record, bool may_be_proof)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope;
    struct row_list items;
    struct event_row row = {0};
    if (envelope_parse(record, &envelope) || is_rogue(&envelope.signer) ||
        row_list_decode(&envelope, &arena, &items))
        return;
    for (size_t i = 0; i < items.count; i++) {
        row_list_get(&items, i, &row);
        const char *job = row.kind == EVENT_ROW_SEGMENT ? "" : row_job(&row);
        const bool is_proof = may_be_proof && row.kind == EVENT_ROW_RESULT && strcmp(job, BUILD[0]) == 0;
        const bool is_own =
            row.kind == EVENT_ROW_SKIP && (strcmp(job, "main/own") == 0 || strcmp(job, "main/install") == 0 ||
                                           is_rogue(&row.is.skip.occurrence.target));
        world.findings->proof_count += is_proof;
        world.findings->leak_count += !is_proof && !is_own;
    }
}

static void inspect(enum message_type type, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_reply reply = {0};
    if (type == MESSAGE_REPLY)
        assert_int_equal(message_reply_decode(body, &arena, &reply), 0);
    else if (type == MESSAGE_STORE || type == MESSAGE_CATCH_UP || type == MESSAGE_PROVISIONAL)
        assert_int_equal(message_list_decode(body, &arena, &reply.envelopes), 0);
    for (size_t i = 0; i < reply.envelopes.count; i++)
        inspect_record(reply.envelopes.items[i], type == MESSAGE_STORE);
    world.findings->leak_count +=
        reply.log_entry_count + reply.live_count + reply.latest_count + reply.queue.count +
        reply.metrics.jobs.count + reply.history_end.size +
        (type == MESSAGE_HEALTH || type == MESSAGE_WATCH_EVENTS || type == MESSAGE_OFFER);
}

// Inspects what reaches the rogue, and replaces its replies with lies.
bool __wrap_links_send(struct net *net, const struct node_id *node, enum message_type type, struct bytes body)
{
    static uint8_t asked; // the type of the latest query to the rogue
    CLEANUP(buffer_deinit) struct buffer lie = {0};
    const struct node_id from = sim_protocol_hop(net, node).from;
    if (world.is_attacking && is_rogue(&from) && type == MESSAGE_REPLY) {
        sim_rogue_reply(world.sim->nodes[ROGUE], bytes_load(body.data, 8), asked, &lie);
        body = buffer_view(&lie);
    }
    // An attacker leaves a question unanswered if that blocks others.
    if (world.is_attacking && is_rogue(&from) && (type == MESSAGE_PERMITS || type == MESSAGE_TAKEOVER_REPLY))
        return true;
    // The rogue's own agent must not get the lies about its jobs back, or it would act on them.
    const bool is_swallowed = world.is_attacking && is_rogue(node) && type == MESSAGE_STORE;
    const bool is_sent = is_swallowed || __real_links_send(net, node, type, body);
    if (is_sent && is_rogue(node) && message_is_query((uint8_t)type))
        asked = (uint8_t)type;
    if (is_sent && is_rogue(node))
        inspect(type, body);
    return is_sent;
}

// --- what the peers report ---

static char *add_line(void)
{
    struct findings *findings = world.findings;
    return APPEND(findings->lines, findings->count, findings->capacity)->text;
}

static bool is_other_job(const char *job)
{
    for (size_t i = 0; i < COUNT_OF(OTHER_JOBS); i++)
        if (strcmp(name_short_job(job), OTHER_JOBS[i].name) == 0)
            return true;
    return false;
}

static void note_reply(const struct control_reply *reply, void *context)
{
    const struct control_run *run = &reply->is.run;
    const struct control_job *job = &reply->is.job;
    (void)context;
    if (reply->kind == CONTROL_REPLY_RUN && is_other_job(run->job))
        snprintf(add_line(), LINE_SIZE, "%s: %s due %lld x%llu attempt %u on %s: %s, %llu bytes",
                 world.viewer, run->job, hash_is_zero(&run->cause) ? (long long)run->due_ms : 0,
                 (unsigned long long)run->count, run->attempt, run->node, ledger_status_text(run->status),
                 (unsigned long long)run->output_bytes);
    if (reply->kind == CONTROL_REPLY_JOB && is_other_job(job->job))
        snprintf(add_line(), LINE_SIZE, "%s: %s owner %s health %d last %s paused %d", world.viewer, job->job,
                 job->owner, (int)job->health, ledger_status_text(job->last_status), job->paused);
    for (size_t i = 0; reply->kind == CONTROL_REPLY_STATUS && i < reply->is.status.problem_count; i++) {
        const char *problem = reply->is.status.problems[i];
        const enum reason_code code = reason_code(problem);
        if (code == REASON_FINDING_WORKER_REFUSED || code == REASON_FINDING_RECORDS_IGNORED ||
            code == REASON_FINDING_WORKER_THROTTLED)
            world.findings->accused[reason_string(problem, "node").text[1] - '1']++;
    }
}

static void ask(struct sim_node *node, enum control_request_kind kind, const char *job)
{
    world.viewer = node->identity->name;
    scenario_request(node, &(struct control_request){.kind = kind, .job = job, .limit = 10000}, note_reply,
                     NULL);
}

// Notes the reports that an alert channel's owner holds, and the number of rows on the node's disk.
static void note_stored(struct sim_node *node, const char *job)
{
    int64_t foreign = 0;
    if (sim_inspect_has_report(node, job, world.sim->nodes[ROGUE]))
        snprintf(add_line(), LINE_SIZE, "%s: %s has a health report from the rogue", node->identity->name,
                 job);
    assert_int_equal(
        database_number(&node->disk.database,
                        "SELECT COUNT(*) FROM ledger WHERE substr(envelope, 3, 16) = ?2 AND (row IN (SELECT "
                        "ledger FROM item WHERE job = ?1) OR "
                        "row IN (SELECT s.ledger FROM segment s JOIN item i USING (run) WHERE job = ?1))",
                        SQL_VALUES(SQL_TEXT(job), SQL_ID(world.sim->nodes[ROGUE]->identity->id)), &foreign),
        0);
    snprintf(add_line(), LINE_SIZE, "%s: %s has %lld stored records of the rogue, and started %zu times",
             node->identity->name, job, (long long)foreign, scenario_starts(world.sim, name_short_job(job)));
}

static int compare_lines(const void *a, const void *b)
{
    return strcmp(a, b);
}

static void collect(struct sim *sim, struct findings *findings)
{
    for (size_t i = 0; i < PEER_COUNT; i++) {
        ask(sim->nodes[i], CONTROL_JOBS, "");
        ask(sim->nodes[i], CONTROL_STATUS, "");
        ask(sim->nodes[i], CONTROL_RUNS, "");
        for (size_t k = 0; k < COUNT_OF(OTHER_JOBS); k++) {
            char job[NAME_JOB_SIZE];
            name_join_job("main", OTHER_JOBS[k].name, job);
            ask(sim->nodes[i], CONTROL_RUNS, job);
            note_stored(sim->nodes[i], job);
        }
        const bool is_trusted = sim_report_status(sim->nodes[i]).is_clock_trusted;
        snprintf(add_line(), LINE_SIZE, "n%zu trusts its clock: %d", i + 1, is_trusted);
    }
    findings->opted_in_count = scenario_starts(sim, "opted-in");
    findings->install_count = scenario_starts(sim, "install");
    qsort(findings->lines, findings->count, sizeof *findings->lines, compare_lines);
}

// --- the five minutes ---

static void attack(struct sim *sim, void *context, uint64_t number)
{
    sim_rogue_send(sim->nodes[ROGUE], sim->nodes[sim_random(sim, ROGUE)]);
    sim_after(sim, SEND_MS, attack, context, number);
}

static struct findings live_five_minutes(uint64_t seed, bool is_attacking, bool is_open)
{
    struct findings findings = {0};
    struct sim *sim = scenario_begin_with_workers(seed, PEER_COUNT, 2, "2026-10-25 11:59:31");
    struct sim_node *rogue = sim->nodes[ROGUE];
    world.sim = sim;
    world.findings = &findings;
    scenario_until(sim, "2026-10-25 12:00:01");
    for (size_t i = 0; i < COUNT_OF(OTHER_JOBS); i++)
        scenario_define(sim->nodes[0], &OTHER_JOBS[i]);
    for (size_t i = 0; i < COUNT_OF(ROGUE_JOBS); i++)
        scenario_define(sim->nodes[0], &ROGUE_JOBS[i]);
    scenario_until(sim, "2026-10-25 12:00:08");
    world.is_attacking = is_attacking;
    world.is_open = is_open;
    if (is_attacking)
        attack(sim, NULL, 0);
    scenario_until(sim, "2026-10-25 12:01:05");
    assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_emit(sim, "go", MINUTES(5))), SIM_PUT_ADDED);
    sim_node_power_cut(rogue);
    scenario_until(sim, "2026-10-25 12:01:45");
    sim_node_switch_on(rogue);
    scenario_until(sim, "2026-10-25 12:02:08");
    sim_node_kill_network(sim->nodes[1]); // its jobs are taken over again, and its groups are opened again
    scenario_until(sim, "2026-10-25 12:03:05");
    assert_int_equal(sim_client_put(sim, sim->nodes[0], sim_job_emit(sim, "go", MINUTES(5))), SIM_PUT_ADDED);
    if (is_attacking) { // the only clock in the fleet with a time source is ten minutes off
        sim_node_set_time_source(rogue, true);
        sim_node_step_clock(rogue, (int64_t)MINUTES(10));
    }
    scenario_until(sim, "2026-10-25 12:05:08");
    collect(sim, &findings);
    assert_true(sim_wall_ms(sim) < scenario_time("2026-10-25 12:05:20")); // before the next due time
    memset(&world, 0, sizeof world);
    if (is_open)
        sim_free(sim);
    else
        scenario_end(sim);
    return findings;
}

// Returns the number of lines that only one of the two has, and prints them if `is_loud`.
static size_t count_differences(const struct findings *control, const struct findings *attacked, bool is_loud)
{
    size_t count = 0;
    for (size_t i = 0, k = 0; i < control->count || k < attacked->count;) {
        const int order = i == control->count    ? 1
                          : k == attacked->count ? -1
                                                 : compare_lines(&control->lines[i], &attacked->lines[k]);
        if (order && is_loud && count < 20)
            print_error("%s %s\n", order < 0 ? "control: " : "attacked:",
                        order < 0 ? control->lines[i].text : attacked->lines[k].text);
        count += order != 0;
        i += order <= 0;
        k += order >= 0;
    }
    return count;
}

static void test_other_jobs_are_untouched(void **state)
{
    (void)state;
    struct findings control = live_five_minutes(1, false, false),
                    attacked = live_five_minutes(1, true, false);
    assert_true(control.count > 500);
    assert_int_equal(count_differences(&control, &attacked, true), 0);
    assert_int_equal(control.leak_count + attacked.leak_count, 0);
    // What the worker needs still arrives, and what it may do still works.
    assert_true(control.proof_count > 0 && control.install_count >= 12);
    assert_true(control.opted_in_count == 0 && attacked.opted_in_count > 0);
    for (size_t i = 0; i <= ROGUE; i++) {
        assert_int_equal(control.accused[i], 0);
        assert_true(i == ROGUE ? attacked.accused[i] >= PEER_COUNT : attacked.accused[i] == 0);
    }
    // The control of the attack: with the table opened, the same traffic does harm.
    struct findings open = live_five_minutes(1, true, true);
    assert_true(count_differences(&control, &open, false) > 0);
    assert_true(open.leak_count > 0);
    free(control.lines);
    free(attacked.lines);
    free(open.lines);
}

// A peer that forwards a worker's record lends it no weight.
static void test_forwarded_record(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin_with_workers(2, 2, 1, "2026-10-25 12:00:01");
    struct sim_node *peer = sim->nodes[0], *forwarder = sim->nodes[1];
    scenario_define(peer, &(struct sim_job){
                              .name = "build", .every_ms = HOURS(24), .anchor_ms = sim_wall_ms(sim) - 1000});
    scenario_define(peer, &(struct sim_job){.name = "deploy", .waits = &AFTER_BUILD});
    sim_run(sim, SECONDS(10));
    for (size_t i = 2; i > 0; i--) { // signed by the worker, then by the forwarder itself
        CLEANUP(buffer_deinit) struct buffer body = {0}, envelope = {0}, message = {0};
        struct ledger_result result = {.occurrence = sim_malicious_due(forwarder, BUILD[0], sim_wall_ms(sim)),
                                       .attempt = 1,
                                       .status = LEDGER_OK,
                                       .reason = "",
                                       .count = 1,
                                       .generation = 1,
                                       .definition = {{1}}};
        const struct occurrence_id id = occurrence_id_of(&result.occurrence);
        result.run = run_id_of(&id, &sim->nodes[i]->identity->id, 1, 1);
        result.started_ms = result.ended_ms = result.occurrence.due_ms;
        ledger_results_encode(&result, 1, &body);
        envelope_sign(&sim->nodes[i]->identity->signer, ENVELOPE_RESULT, buffer_view(&body), &envelope);
        const struct bytes item = buffer_view(&envelope);
        (void)message_list_encode(&item, 1, &message);
        sim_malicious_send(forwarder, peer, MESSAGE_STORE, buffer_view(&message));
        sim_run(sim, SECONDS(15));
        int64_t stored = 0;
        assert_int_equal(database_number(&peer->disk.database, "SELECT COUNT(*) FROM item WHERE job = ?1",
                                         SQL_VALUES(SQL_TEXT(BUILD[0])), &stored),
                         0);
        assert_int_equal(stored, i == 1);
    }
    sim_free(sim);
}

// A worker that floods its own job's history is slowed down, and reported.
static void test_flood_is_limited(void **state)
{
    (void)state;
    static const uint8_t padding[60 * 1024];
    struct findings findings = {0};
    struct sim *sim = scenario_begin_with_workers(3, 1, 1, "2026-10-25 12:00:01");
    struct sim_node *peer = sim->nodes[0], *worker = sim->nodes[1];
    CLEANUP(buffer_deinit) struct buffer message = {0};
    (void)message_list_encode(&(struct bytes){padding, sizeof padding}, 1, &message);
    scenario_define(peer,
                    &(struct sim_job){.name = "own", .every_ms = SECONDS(20), .node = "n2", ON_WORKERS});
    for (size_t size = 0; size < WORKER_RUN_BYTES_PER_S * (WORKER_BURST_S + 60); size += sizeof padding) {
        sim_malicious_send(worker, peer, MESSAGE_STORE, buffer_view(&message));
        sim_run(sim, 100);
    }
    world.findings = &findings;
    ask(peer, CONTROL_STATUS, "");
    assert_int_equal(findings.accused[1], 1);
    sim_run(sim, WORKER_THROTTLED_MS + SECONDS(30));
    ask(peer, CONTROL_STATUS, "");
    assert_int_equal(findings.accused[1], 1); // no further report
    scenario_all(peer, "own", LEDGER_OK);
    memset(&world, 0, sizeof world);
    scenario_end(sim);
}

// Returns true if the peer stores the worker's report that the job's history up to now is incomplete.
static bool believes_omission(struct sim_node *peer, struct sim_node *worker)
{
    const int64_t now_ms = sim_wall_ms(peer->sim) - 1000;
    struct message_compare_job job = {.job = "main/moves", .omitted_ms = now_ms};
    CLEANUP(buffer_deinit) struct buffer body = {0};
    sqlite3_stmt *statement = NULL;
    message_compare_encode(&(struct message_compare){1, now_ms, &job, 1}, &body);
    sim_hostile_send(worker, &peer->identity->id, MESSAGE_COMPARE, buffer_view(&body));
    sim_run(peer->sim, SECONDS(20));
    assert_int_equal(
        sqlite3_prepare_v2(peer->disk.database.connection, "SELECT last FROM omitted", -1, &statement, NULL),
        SQLITE_OK);
    const bool is_stored =
        sqlite3_step(statement) == SQLITE_ROW && sqlite3_column_int64(statement, 0) == now_ms;
    sqlite3_finalize(statement);
    return is_stored;
}

static void test_former_worker_of_a_job_cannot_end_its_history(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin_with_workers(1, 1, 1, "2026-09-22 10:00:00");
    struct sim_node *peer = sim->nodes[0], *worker = sim->nodes[1];
    struct sim_job job = {.name = "moves", .node = "n2", .at_ms = sim_wall_ms(sim) + 5000, ON_WORKERS};
    scenario_define(peer, &job);
    sim_run(sim, SECONDS(10));
    assert_true(believes_omission(peer, worker));
    job.node = "n1";
    scenario_define(peer, &job);
    sim_run(sim, SECONDS(10));
    sim_node_power_cut(peer);
    sim_node_power_cut(worker);
    sim_run(sim, HOURS(50));
    sim_node_switch_on(peer);
    sim_node_switch_on(worker);
    sim_run(sim, SECONDS(30));
    assert_false(believes_omission(peer, worker));
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_other_jobs_are_untouched),
        cmocka_unit_test(test_forwarded_record),
        cmocka_unit_test(test_flood_is_limited),
        cmocka_unit_test(test_former_worker_of_a_job_cannot_end_its_history),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
