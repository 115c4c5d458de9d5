// scenario_repair.c - the network cost of anti-entropy, which finds the records that a replica is missing.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect_job.h"

#include "node/core/fleet/transport/net.h"
#include "node/io/store/prune_storage.h"

#include <stdio.h>
#include <string.h>

enum { JOBS = 60, KEEP_RUNS = 40, BYTES_MAX = 1000 };

static char names[JOBS][8];
static uint64_t sent_bytes[UINT8_MAX + 1]; // total for all nodes, by message type

// Wraps links_send() to count bytes; see CMakeLists.txt.
bool __real_links_send(struct net *net, const struct node_id *node, enum message_type type,
                       struct bytes body);
bool __wrap_links_send(struct net *net, const struct node_id *node, enum message_type type,
                       struct bytes body);

bool __wrap_links_send(struct net *net, const struct node_id *node, enum message_type type, struct bytes body)
{
    sent_bytes[type] += body.size;
    return __real_links_send(net, node, type, body);
}

static void define_jobs(struct sim *sim)
{
    for (size_t i = 0; i < JOBS; i++) {
        snprintf(names[i], sizeof names[i], "job-%zu", i);
        const struct sim_job job = {.name = names[i],
                                    .every_ms = MINUTES(1),
                                    .anchor_ms = (int64_t)(i * 1000),
                                    .keep_runs = KEEP_RUNS,
                                    .work = {"for=100"}};
        scenario_define(sim->nodes[i % sim->node_count], &job);
    }
}

// Prunes history as the real store does. The simulated disk never prunes on its own.
static void drop_history(struct sim_node *node)
{
    for (size_t i = 0; i < JOBS; i++) {
        struct prune_task task;
        const char *name = sim_jobs_find(node->sim, names[i])->full;
        const uint32_t limit = sim_inspect_history_limit(node, name);
        assert_int_equal(prune_plan(&node->disk.database, name, 0, limit, &task), 0);
        while (!prune_is_done(&task))
            assert_int_equal(prune_step(&node->disk.database, &task), 0);
    }
}

static uint64_t bytes_per_job(enum message_type type)
{
    return sent_bytes[type] / JOBS;
}

static void minute_offline_costs_under_1_kb_per_job(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(31, 3, "2026-09-22 10:00:00");
    define_jobs(sim);
    sim_run(sim, MINUTES(KEEP_RUNS + KEEP_RUNS / 2));
    drop_history(sim->nodes[2]);
    memset(sent_bytes, 0, sizeof sent_bytes);
    sim_node_kill(sim->nodes[2]);
    sim_run(sim, MINUTES(1));
    drop_history(sim->nodes[0]);
    drop_history(sim->nodes[1]);
    sim_node_start(sim->nodes[2]);
    sim_run(sim, MINUTES(2));
    uint64_t compare = bytes_per_job(MESSAGE_COMPARE), compared = bytes_per_job(MESSAGE_COMPARED),
             offer = bytes_per_job(MESSAGE_OFFER), lack = bytes_per_job(MESSAGE_MISSING);
    print_message("bytes per job: COMPARE %u, COMPARED %u, OFFER %u, LACK %u\n", (unsigned)compare,
                  (unsigned)compared, (unsigned)offer, (unsigned)lack);
    assert_in_range(compare + offer + lack, 1, BYTES_MAX);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(minute_offline_costs_under_1_kb_per_job),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
