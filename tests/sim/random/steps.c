// steps.c - benchmark for tools/sim --steps: the duration of core steps after a node dies in a large fleet.
//
//   sim_steps [NODES [JOBS]]      default 200 and 10,000 (slow); 20 and 2,000 take seconds
//
// Steps are timed in thread CPU time, with the fast cryptography of fast_crypto.c. Each real signature check
// would add 0.1 ms. The timings are only printed and never cause a failure.
#include "tests/sim/world/scenario.h"

#include "node/core/core.h"
#include "node/os/clock.h"

#include <stdio.h>
#include <stdlib.h>

enum { GOAL_NS = 5000000, WATCHED_MS = 30000 };

static struct {
    uint64_t count, long_count, longest_ns;
} steps;

void __real_core_step(struct core *core, const struct event *event);
void __wrap_core_step(struct core *core, const struct event *event);

void __wrap_core_step(struct core *core, const struct event *event)
{
    uint64_t start_ns = clock_cpu_ns();
    __real_core_step(core, event);
    uint64_t took_ns = clock_cpu_ns() - start_ns;
    steps.count++;
    steps.long_count += took_ns > GOAL_NS;
    steps.longest_ns = MAX_OF(steps.longest_ns, took_ns);
}

static void wait_until_owned(struct sim *sim, size_t job_count)
{
    while (!sim->failure[0] && !scenario_all_owned(sim, &job_count))
        sim_run(sim, SECONDS(1));
}

int main(int argc, char **argv)
{
    size_t node_count = argc > 1 ? strtoul(argv[1], NULL, 10) : 200;
    size_t job_count = argc > 2 ? strtoul(argv[2], NULL, 10) : 10000;
    struct sim *sim = scenario_begin(1, node_count, "2026-09-22 10:00:00");
    scenario_define_many(sim->nodes[0], job_count);
    wait_until_owned(sim, job_count);
    sim_run(sim, WATCHED_MS);
    steps.count = steps.long_count = steps.longest_ns = 0;
    sim_node_power_cut(sim->nodes[node_count - 1]);
    sim_run(sim, WATCHED_MS);
    wait_until_owned(sim, job_count);
    printf("%zu nodes, %zu jobs, after a death: %llu steps, the longest %.1f ms, %llu above %d ms\n%s",
           node_count, job_count, (unsigned long long)steps.count, (double)steps.longest_ns / 1e6,
           (unsigned long long)steps.long_count, GOAL_NS / 1000000, sim->failure);
    return sim->failure[0] != 0;
}
