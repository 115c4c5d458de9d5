// scenario_swarm.c - large content among five peers and two workers: sharing the load, resuming, edits and
// damage.
#include "node/core/fleet/transport/links.h"
#include "proto/peer/chunk_message.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_content.h"
#include "tests/sim/world/sim_inspect.h"

enum { NODE_COUNT = 7 };
static uint8_t noise[5 * 1024 * 1024];
static struct sim_content request;
static enum sim_content_outcome outcomes[NODE_COUNT];
static int note_count; // of those that answer no poll or offer

bool __real_links_send(struct net *net, const struct node_id *node, enum message_type type,
                       struct bytes body);
bool __wrap_links_send(struct net *net, const struct node_id *node, enum message_type type,
                       struct bytes body);

bool __wrap_links_send(struct net *net, const struct node_id *node, enum message_type type, struct bytes body)
{
    if (type == MESSAGE_CHUNK_MAP)
        note_count += body.data[0] == CHUNK_MAP_NOTE ? 1 : -1;
    return __real_links_send(net, node, type, body);
}

static void start(struct sim_node *node)
{
    sim_content_fetch(node, &request, 1, &outcomes[node->index]);
}

static enum sim_content_outcome await(struct sim_node *node)
{
    for (unsigned i = 0; i < 1200 && outcomes[node->index] == SIM_CONTENT_OPEN; i++)
        sim_run(node->sim, 100);
    return outcomes[node->index];
}

static enum sim_content_outcome fetch(struct sim_node *node)
{
    start(node);
    return await(node);
}

// Uploads the noise on the first node, and then defines a job with it.
static void attach(struct sim *sim, const char *job)
{
    static const struct definition_trigger EVENT = {.kind = DEFINITION_EVENT, .name = "main/never"};
    struct sim_job definition = {
        .name = name_short_job(job), .waits = &EVENT, .workers = DEFINITION_WORKERS_YES};
    scenario_define(sim->nodes[0], &definition);
    sim_run(sim, SECONDS(20));
    request = sim_content_upload(sim->nodes[0], job, bytes_of(noise, sizeof noise));
    assert_int_equal(fetch(sim->nodes[0]), SIM_CONTENT_FOUND);
    definition.files.attached = request.ref;
    scenario_define(sim->nodes[0], &definition);
}

static struct sim *begin(void)
{
    struct sim *sim = scenario_begin_with_workers(3, NODE_COUNT - 2, 2, "2026-09-22 10:00:00");
    uint64_t state = 1;
    for (size_t i = 0; i < sizeof noise; i++)
        noise[i] = (uint8_t)((state = state * UINT64_C(6364136223846793005) + 1) >> 56);
    return sim;
}

static uint64_t sent_bytes(const struct sim *sim, size_t from, size_t until)
{
    uint64_t total = 0;
    for (size_t i = from; i < until; i++)
        total += sim_inspect_sent_bytes(sim->nodes[i], MESSAGE_CHUNK);
    return total;
}

static void fetch_everywhere(struct sim *sim)
{
    sim_run(sim, SECONDS(10));
    for (size_t i = 1; i < NODE_COUNT; i++)
        start(sim->nodes[i]);
    for (size_t i = 1; i < NODE_COUNT; i++)
        assert_int_equal(await(sim->nodes[i]), SIM_CONTENT_FOUND);
}

static void peers_share_the_load_and_an_edit_sends_little(void **state)
{
    (void)state;
    struct sim *sim = begin();
    attach(sim, "main/first");
    fetch_everywhere(sim);
    const uint64_t total = sent_bytes(sim, 0, NODE_COUNT);
    assert_in_range(total, 6 * sizeof noise, 7 * sizeof noise);
    assert_in_range(sent_bytes(sim, 1, 5), sizeof noise, total);
    assert_in_range(sent_bytes(sim, 5, NODE_COUNT), 0, 200 * 1000);

    memmove(noise + 3001000, noise + 3000000, sizeof noise - 3001000);
    note_count = 0;
    attach(sim, "main/second");
    fetch_everywhere(sim);
    assert_in_range(note_count, 1, 4 * 4 + 2 * 5); // each tells the peers only that it is complete
    assert_in_range(sent_bytes(sim, 0, NODE_COUNT) - total, 1, 6 * 250 * 1000);

    // A job that has not attached the content gets none of it, although the disk has all.
    request.job = "main/first";
    assert_int_equal(fetch(sim->nodes[1]), SIM_CONTENT_MISSING);
    scenario_end(sim);
}

static void a_fetch_resumes_after_both_ends_lost_power(void **state)
{
    (void)state;
    struct sim *sim = begin();
    for (size_t i = 2; i < NODE_COUNT; i++)
        sim_node_power_cut(sim->nodes[i]);
    attach(sim, "main/first");
    start(sim->nodes[1]);
    while (sim_content_held_bytes(sim->nodes[1], request.job) < sizeof noise / 2) {
        assert_int_equal(outcomes[1], SIM_CONTENT_OPEN);
        sim_step(sim);
    }
    sim_node_power_cut(sim->nodes[0]);
    assert_int_equal(await(sim->nodes[1]), SIM_CONTENT_UNREACHABLE);
    sim_node_power_cut(sim->nodes[1]);
    sim_node_switch_on(sim->nodes[0]);
    sim_node_switch_on(sim->nodes[1]);
    sim_run(sim, SECONDS(30));
    assert_int_equal(fetch(sim->nodes[1]), SIM_CONTENT_FOUND);
    assert_in_range(sent_bytes(sim, 0, 1), 100 * 1000, sizeof noise * 6 / 10);
    scenario_end(sim);
}

static void replicas_stand_in_for_a_damaged_origin(void **state)
{
    (void)state;
    struct sim *sim = begin();
    struct sim_node *worker = sim->nodes[NODE_COUNT - 1];
    sim_node_power_cut(worker);
    attach(sim, "main/first");
    sim_content_replicate(sim->nodes[0], &request, &outcomes[0]);
    assert_int_equal(await(sim->nodes[0]), SIM_CONTENT_FOUND);
    assert_true(sent_bytes(sim, 0, 5) > 2 * sizeof noise);
    assert_int_equal(
        database_execute(&sim->nodes[0]->disk.database, "UPDATE chunk SET data = x'0001' WHERE row % 2"), 0);
    sim_node_switch_on(worker);
    sim_run(sim, SECONDS(30));
    request.hint = sim->nodes[0]->identity->id;
    assert_int_equal(fetch(worker), SIM_CONTENT_FOUND);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(peers_share_the_load_and_an_edit_sends_little),
        cmocka_unit_test(a_fetch_resumes_after_both_ends_lost_power),
        cmocka_unit_test(replicas_stand_in_for_a_damaged_origin),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
