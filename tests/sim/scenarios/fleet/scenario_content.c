// scenario_content.c - fetching content among three peers and two workers: holders, damage and permissions.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_content.h"
#include "tests/sim/world/sim_inspect.h"

static const struct definition_trigger EVENT = {.kind = DEFINITION_EVENT, .name = "main/deploy"};
static const struct sim_job DEPLOY = {
    .name = "deploy", .waits = &EVENT, .node = "n4", .workers = DEFINITION_WORKERS_YES};
static uint8_t noise[LIMIT_PAYLOAD_SIZE_MAX];

static struct sim *begin(void)
{
    struct sim *sim = scenario_begin_with_workers(3, 3, 2, "2026-09-22 10:00:00");
    for (size_t i = 0; i < sizeof noise; i++)
        noise[i] = (uint8_t)(i * i * 2654435761U >> 23);
    scenario_define(sim->nodes[0], &DEPLOY);
    sim_run(sim, MINUTES(1));
    return sim;
}

static struct sim_content put(struct sim_node *node, size_t size)
{
    return sim_content_put(node, "main/deploy", bytes_of(noise, size));
}

static enum sim_content_outcome load(struct sim_node *node, const struct sim_content *request)
{
    struct sim_content_load loaded;
    sim_content_load(node, request, &loaded);
    sim_run(node->sim, SECONDS(40));
    if (loaded.outcome == SIM_CONTENT_FOUND)
        assert_memory_equal(loaded.data.data, noise, loaded.data.size);
    buffer_deinit(&loaded.data);
    return loaded.outcome;
}

static size_t fetch(struct sim_node *node, const struct sim_content *requests, size_t count)
{
    size_t stored_count = 0;
    AUTO_FREE enum sim_content_outcome *outcomes = base_alloc(count, sizeof *outcomes);
    sim_content_fetch(node, requests, count, outcomes);
    sim_run(node->sim, SECONDS(40));
    assert_int_equal(sim_inspect_count(node, SIM_COUNT_TRANSFERS), 0);
    for (size_t i = 0; i < count; i++)
        stored_count += outcomes[i] == SIM_CONTENT_FOUND;
    return stored_count;
}

static void a_burst_is_copied_and_outlives_its_source(void **state)
{
    (void)state;
    struct sim *sim = begin();
    struct sim_content requests[150] = {put(sim->nodes[0], sizeof noise),
                                        put(sim->nodes[0], CONTENT_CHUNK_SIZE_MAX),
                                        put(sim->nodes[0], CONTENT_CHUNK_SIZE_MAX + 1)};
    for (size_t i = 3; i < COUNT_OF(requests); i++)
        requests[i] = put(sim->nodes[0], 8000 + i);
    assert_int_equal(fetch(sim->nodes[1], requests, COUNT_OF(requests)), COUNT_OF(requests));
    sim_node_power_cut(sim->nodes[0]);
    assert_int_equal(fetch(sim->nodes[2], requests, COUNT_OF(requests)), COUNT_OF(requests));
    assert_int_equal(load(sim->nodes[2], &requests[0]), SIM_CONTENT_FOUND);
    scenario_end(sim);
}

static void damage(struct sim_node *node)
{
    assert_int_equal(database_execute(&node->disk.database, "UPDATE chunk SET data = x'00' WHERE row % 2"),
                     0);
}

static void damage_is_repaired_and_never_passed_on(void **state)
{
    (void)state;
    struct sim *sim = begin();
    const struct sim_content request = put(sim->nodes[0], 200000);
    assert_int_equal(fetch(sim->nodes[1], &request, 1), 1);
    damage(sim->nodes[0]);
    assert_int_equal(load(sim->nodes[0], &request), SIM_CONTENT_FOUND);
    damage(sim->nodes[1]);
    assert_int_equal(load(sim->nodes[2], &request), SIM_CONTENT_FOUND);
    assert_int_equal(database_execute(&sim->nodes[0]->disk.database, "DELETE FROM chunk"), 0);
    assert_int_equal(load(sim->nodes[2], &request), SIM_CONTENT_MISSING);
    sim_node_power_cut(sim->nodes[0]);
    assert_int_equal(load(sim->nodes[2], &request), SIM_CONTENT_UNREACHABLE);
    scenario_end(sim);
}

static void knowing_a_hash_is_no_permission(void **state)
{
    (void)state;
    struct sim *sim = begin();
    struct sim_job other = DEPLOY;
    other.name = "other";
    other.node = "n5";
    scenario_define(sim->nodes[0], &other);
    struct sim_content request = put(sim->nodes[0], 8000);
    sim_run(sim, SECONDS(5)); // in the instant of an edit, the holder can be unreachable
    assert_int_equal(load(sim->nodes[3], &request), SIM_CONTENT_FOUND);
    sim->nodes[4]->is_malicious = true;
    assert_int_equal(load(sim->nodes[4], &request), SIM_CONTENT_UNREACHABLE);
    request.job = "main/other";
    assert_int_equal(load(sim->nodes[4], &request), SIM_CONTENT_MISSING);
    request = put(sim->nodes[3], 9000);
    assert_int_equal(load(sim->nodes[1], &request), SIM_CONTENT_FOUND);
    scenario_end(sim);
}

static void define_hook(struct sim *sim, struct sim_job job)
{
    job.name = "hook";
    job.waits = &EVENT;
    job.webhook = (struct definition_webhook){.gateways = "n1", .port = 5281};
    scenario_define(sim->nodes[0], &job);
    sim_run(sim, MINUTES(1));
}

static void post(struct sim *sim, size_t size)
{
    const struct webhook_report report = {.job = "main/hook", .data = {noise, size, size}};
    assert_int_equal(sim_client_response(sim, sim_client_post(sim->nodes[0], report)), WEBHOOK_ACCEPTED);
    sim_run(sim, SECONDS(30));
}

static void shards_workers_and_retries_get_the_payload(void **state)
{
    (void)state;
    struct sim *sim = begin();
    define_hook(sim, (struct sim_job){.parts = {.kind = SPREAD_SHARDS, .count = 6},
                                      .workers = DEFINITION_WORKERS_YES});
    post(sim, 150000);
    assert_int_equal(scenario_starts(sim, "hook"), 6);
    define_hook(sim, (struct sim_job){.where = {&(struct label){"number", "5"}, 1},
                                      .workers = DEFINITION_WORKERS_YES,
                                      .work = {"exit=1"},
                                      .retry_times = 1,
                                      .retry_delay_ms = 1000});
    post(sim, 9000);
    assert_int_equal(scenario_starts(sim, "hook"), 8);
    scenario_end(sim);
}

static void find_code(const struct control_reply *reply, void *code)
{
    if (reply->kind == CONTROL_REPLY_QUEUE_ENTRY)
        *(enum reason_code *)code = reason_code(reply->is.queue_entry.waits_for);
    if (reply->kind == CONTROL_REPLY_RUN)
        *(enum reason_code *)code = reason_code(reply->is.run.reason);
}

static enum reason_code ask(struct sim *sim, enum control_request_kind kind)
{
    enum reason_code code = REASON_NONE;
    scenario_request(
        sim->nodes[1],
        &(struct control_request){.kind = kind, .job = "main/hook", .run = "", .limit = 1, .local = true},
        find_code, &code);
    return code;
}

// Makes a run due whose payload is only on the gateway, which is off.
static void strand(struct sim *sim, size_t size)
{
    scenario_pause(sim->nodes[1], "hook");
    post(sim, size);
    for (size_t i = 1; i < 3; i++)
        assert_int_equal(database_execute(&sim->nodes[i]->disk.database, "DELETE FROM chunk"), 0);
    sim_node_power_cut(sim->nodes[0]);
    scenario_resume(sim->nodes[1], "hook");
    sim_run(sim, MINUTES(2));
    assert_int_equal(ask(sim, CONTROL_QUEUE), REASON_WAITS_FOR_PAYLOAD);
}

static void a_run_waits_for_an_offline_holder_but_not_for_lost_data(void **state)
{
    (void)state;
    struct sim *sim = begin();
    define_hook(sim, (struct sim_job){.node = "n2"});
    strand(sim, 8000);
    sim_node_switch_on(sim->nodes[0]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(scenario_starts(sim, "hook"), 1);

    strand(sim, 8001);
    assert_int_equal(database_execute(&sim->nodes[0]->disk.database, "DELETE FROM chunk"), 0);
    sim_node_switch_on(sim->nodes[0]);
    sim_run(sim, MINUTES(1));
    assert_int_equal(ask(sim, CONTROL_RUNS), REASON_PAYLOAD_MISSING);

    strand(sim, 8002);
    sim_run(sim, HOURS(1));
    assert_int_equal(ask(sim, CONTROL_RUNS), REASON_PAYLOAD_UNREACHABLE);
    assert_int_equal(scenario_starts(sim, "hook"), 1);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_burst_is_copied_and_outlives_its_source),
        cmocka_unit_test(damage_is_repaired_and_never_passed_on),
        cmocka_unit_test(knowing_a_hash_is_no_permission),
        cmocka_unit_test(shards_workers_and_retries_get_the_payload),
        cmocka_unit_test(a_run_waits_for_an_offline_holder_but_not_for_lost_data),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
