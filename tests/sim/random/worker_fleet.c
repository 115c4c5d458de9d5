// worker_fleet.c - five peers and many workers: checks that every task is accounted for, and measures the
// costs.
//
//     sim_worker_fleet WORKERS [--lan | --jobs]     prints lines of "phase role quantity value"
//
// All nodes boot at once. After an idle phase come a scheduled job on all nodes and a rollout, during which
// the rollout's owner and a tenth of the workers lose power. The workers are behind NAT and have the profile
// `wan`, unless --lan puts them on the peers' subnet. The phases have fixed lengths, so that fleets of
// different sizes can be compared. With --jobs there are also 1,000 jobs of the peers and one that is pinned
// to each worker, none of them due.
//
// Values are means over the nodes of a role. Traffic is bytes per second, sent and received, with IPv4, UDP
// and TCP headers. Memory is the heap of the core in MB. CPU is ms per second in core_step(), without
// cryptography and the database.
#include "tests/sim/world/scenario.h"

#include "node/core/core_state.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/os/clock.h"

#include <malloc.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

enum { PEER_COUNT = 5, SAMPLE_COUNT = 200 };

static struct sim *sim;
static uint64_t peer_cpu_ns, longest_step_ns, phase_ms;
static uint64_t *freed_bytes; // if not NULL, free() only adds to this

void __real_core_step(struct core *, const struct event *),
    __wrap_core_step(struct core *, const struct event *);
void __real_free(void *), __wrap_free(void *);

void __wrap_core_step(struct core *core, const struct event *event)
{
    bool is_peer = false;
    for (size_t i = 0; i < PEER_COUNT; i++)
        is_peer |= sim->nodes[i]->core == core;
    const uint64_t start_ns = is_peer ? clock_cpu_ns() : 0;
    __real_core_step(core, event);
    const uint64_t step_ns = is_peer ? clock_cpu_ns() - start_ns : 0;
    peer_cpu_ns += step_ns;
    longest_step_ns = MAX_OF(longest_step_ns, step_ns);
}

void __wrap_free(void *memory)
{
    if (freed_bytes)
        *freed_bytes += malloc_usable_size(memory);
    else
        __real_free(memory);
}

// --- measuring ---

// Measures the heap of the cores by freeing them in a child process.
static void print_memory(const char *phase, const char *role, size_t first, size_t end)
{
    uint64_t size = 0, count = 0;
    int status = -1;
    if (fork()) {
        wait(&status);
        assert(status == 0);
        return;
    }
    freed_bytes = &size;
    for (size_t i = first; i < end && count < SAMPLE_COUNT; i++)
        if (sim->nodes[i]->core) {
            core_free(sim->nodes[i]->core);
            count++;
        }
    printf("%s %s memory %g\n", phase, role, (double)size / (double)count / 1e6);
    _exit(0);
}

static void print_role(const char *phase, const char *role, size_t first, size_t end)
{
    uint64_t size = 0;
    for (size_t i = first; i < end; i++) {
        size += sim->nodes[i]->wire_bytes;
        sim->nodes[i]->wire_bytes = 0;
    }
    printf("%s %s traffic %g\n", phase, role,
           (double)size / (double)(end - first) * 1000 / (double)(sim->now_ms - phase_ms));
    print_memory(phase, role, first, end);
}

static void run_for(uint64_t for_ms)
{
    sim_run(sim, for_ms);
    if (sim->failure[0])
        exit(1);
}

static void end_phase(const char *phase, uint64_t length_ms)
{
    run_for(length_ms - MIN_OF(length_ms, sim->now_ms - phase_ms));
    print_role(phase, "peer", 0, PEER_COUNT);
    printf("%s peer CPU %g\n", phase,
           (double)peer_cpu_ns / (double)PEER_COUNT / 1000 / (double)(sim->now_ms - phase_ms));
    printf("%s peer longest_step %g\n", phase, (double)longest_step_ns / 1e6);
    print_role(phase, "worker", PEER_COUNT, sim->node_count);
    peer_cpu_ns = longest_step_ns = 0;
    phase_ms = sim->now_ms;
}

// --- the scenario ---

// Runs until count(name) has reached `wanted`. Exits if that takes longer than `within_s`.
static void await(const char *what, size_t (*count)(const char *), const char *name, size_t wanted,
                  int within_s)
{
    enum { POLL_S = 2 };
    int waited_s = 0;
    size_t found;
    for (; (found = count(name)) < wanted && waited_s < within_s; waited_s += POLL_S)
        run_for(SECONDS(POLL_S));
    fprintf(stderr, "%s: %zu of %zu after %d s (%.0f s of CPU)\n", what, found, wanted, waited_s,
            (double)clock_cpu_ns() / 1e9);
    if (found < wanted)
        exit(1);
}

// Returns the number of online nodes, for the peer that sees the fewest.
static size_t online_count(const char *name)
{
    size_t fewest = SIZE_MAX;
    (void)name;
    for (size_t i = 0; i < PEER_COUNT; i++) {
        struct control_status status = {0};
        if (sim->nodes[i]->core && sim->nodes[i]->core->self.is_ready)
            fleet_count_members(&sim->nodes[i]->core->fleet, &status);
        fewest = MIN_OF(fewest, (size_t)status.members_alive);
    }
    return fewest;
}

static size_t start_count(const char *name)
{
    return scenario_starts(sim, name);
}

// Returns the number of successful tasks in the job's last run, as `katydid runs` on the first peer shows it.
static size_t ok_count(const char *name)
{
    const struct control_request request = {
        .kind = CONTROL_RUNS, .job = sim_jobs_find(sim, name)->full, .limit = 1};
    struct sim_answer *answer = sim_client_request(sim, sim->nodes[0], &request);
    size_t count = 0;
    for (size_t i = 0; i < answer->count; i++) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct control_reply reply;
        sim_answer_get(answer, i, &arena, &reply);
        count += reply.kind == CONTROL_REPLY_RUN && !reply.is.run.is_task ? reply.is.run.ok_count : 0;
    }
    sim_answer_free(answer);
    return count;
}

// Returns the number of nodes that have started the job exactly once.
static size_t once_count(const char *name)
{
    AUTO_FREE size_t *counts = base_alloc(sim->node_count, sizeof *counts);
    size_t count = 0;
    for (size_t i = 0; i < sim->check->start_count; i++)
        counts[sim->check->starts[i].node] += strcmp(name_short_job(sim->check->starts[i].job), name) == 0;
    for (size_t i = 0; i < sim->node_count; i++)
        count += counts[i] == 1;
    return count;
}

static void boot(size_t worker_count, bool is_lan)
{
    (void)sqlite3_config(SQLITE_CONFIG_SINGLETHREAD);
    (void)sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
    sim = sim_new(1, PEER_COUNT + worker_count, scenario_time("2026-09-22 10:00:00"));
    sim->net->stream_count_max = LIMIT_MEMBER_COUNT_MAX;
    for (size_t i = PEER_COUNT; i < sim->node_count; i++) {
        sim_fleet_make_worker(sim->fleet, i);
        sim->nodes[i]->profile = is_lan ? PROFILE_LAN : PROFILE_WAN;
        sim_firewall_set(sim->nodes[i], is_lan ? SIM_FIREWALL_NONE : SIM_FIREWALL_NAT);
    }
    for (size_t i = 0; i < sim->node_count; i++) {
        sim->nodes[i]->has_time_source = true;
        sim_node_switch_on(sim->nodes[i]);
    }
    await("online", online_count, NULL, sim->node_count, 120);
}

static void define(struct sim_job job, uint64_t due_in_ms)
{
    job.at_ms = sim_wall_ms(sim) + (int64_t)due_in_ms;
    job.workers = DEFINITION_WORKERS_YES;
    job.work[0] = "for=300";
    scenario_define(sim->nodes[0], &job);
}

static void define_resting_jobs(void)
{
    enum { PEER_JOB_COUNT = 1000 };
    static char names[LIMIT_MEMBER_COUNT_MAX + PEER_JOB_COUNT][NAME_SIZE];
    for (size_t i = PEER_COUNT; i < sim->node_count + PEER_JOB_COUNT; i++) {
        struct sim_job job = {.name = names[i], .at_ms = sim_wall_ms(sim) + (int64_t)HOURS(24)};
        snprintf(names[i], sizeof names[i], "rest-%zu", i);
        if (i < sim->node_count) {
            job.node = sim->nodes[i]->identity->name;
            job.workers = DEFINITION_WORKERS_YES;
        }
        scenario_define(sim->nodes[0], &job);
    }
}

static void run_on_all(void)
{
    define((struct sim_job){.name = "each", .spread = DEFINITION_SPREAD_ALL}, SECONDS(20));
    run_for(SECONDS(21));
    await("started on time", once_count, "each", sim->node_count, 0);
    run_for(SECONDS(10));
    await("reported", ok_count, "each", sim->node_count, 60);
}

// The power fails between two batches, so that every task must succeed.
static void roll_out_with_churn(void)
{
    define((struct sim_job){.name = "deploy",
                            .parts = {.kind = SPREAD_ROLLING,
                                      .canary_count = 1,
                                      .batch_percent = 34,
                                      .failed_percent = 5,
                                      .wait_ms = SECONDS(10)}},
           SECONDS(10));
    await("first batch", start_count, "deploy", 1 + sim->node_count * 34 / 100, 90);
    run_for(SECONDS(3));
    sim_node_power_cut(scenario_owner(sim, "deploy"));
    for (size_t i = PEER_COUNT; i < sim->node_count; i += 10)
        sim_node_power_cut(sim->nodes[i]);
    run_for(MINUTES(1));
    for (size_t i = 0; i < sim->node_count; i++)
        sim_node_switch_on(sim->nodes[i]);
    await("online again", online_count, NULL, sim->node_count, 120);
    await("rolled out", start_count, "deploy", sim->node_count, 180);
    run_for(SECONDS(10));
    await("reported", ok_count, "deploy", sim->node_count, 60);
}

int main(int argc, char **argv)
{
    struct rusage usage;
    setvbuf(stdout, NULL, _IOLBF, 0);
    boot(argc > 1 ? strtoul(argv[1], NULL, 10) : 100, argc > 2 && strcmp(argv[2], "--lan") == 0);
    if (argc > 2 && strcmp(argv[2], "--jobs") == 0)
        define_resting_jobs();
    end_phase("boot", MINUTES(2));
    end_phase("idle", MINUTES(1));
    run_on_all();
    end_phase("job", MINUTES(1));
    roll_out_with_churn();
    end_phase("churn", MINUTES(4));
    await("job started once", once_count, "each", sim->node_count, 0);
    await("rollout started once", once_count, "deploy", sim->node_count, 0);
    getrusage(RUSAGE_SELF, &usage);
    printf("all simulator memory %g\n", (double)usage.ru_maxrss * 1024 / 1e6);
    scenario_end(sim);
    return 0;
}
