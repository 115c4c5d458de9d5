// fleet_cost.c - benchmark for tools/bench scale: traffic, memory and CPU time per node in a simulated fleet.
//
//   sim_fleet_cost NODES      prints lines of "phase quantity median busiest"
//
// The fleet is first idle. Then it has 100 jobs that run every 5 minutes on one node, and one that runs every
// minute on all. Traffic is what a node sends and receives, with an estimate for IPv4, UDP and TCP headers.
// Memory is the heap of its core. CPU is the time in core_step(), with real cryptography. The database, the
// runner and the kernel are not included.
#include "tests/sim/world/scenario.h"

#include "node/io/tcp.h"
#include "node/os/clock.h"
#include "proto/base/sorted_array.h"

#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

enum { JOB_COUNT = 100, WINDOW_S = 60 };
enum { UDP_HEADER_SIZE = 28, TCP_HEADER_SIZE = 52, TCP_OPEN_AND_CLOSE_PACKETS = 6 };

static int64_t *traffic_bytes, *cpu_ns; // [node]; NULL outside of a measurement
static int64_t step_bytes, step_ns;     // the last step, until its node is known
static int64_t *freed_bytes;            // if not NULL, free() only adds to this

#define WRAP(type, name, ...)                                                                                \
    type __real_##name(__VA_ARGS__);                                                                         \
    type __wrap_##name(__VA_ARGS__);                                                                         \
    type __wrap_##name(__VA_ARGS__)

// Returns the bytes on the wire for one write to a stream: its segments and one acknowledgement.
static int64_t tcp_bytes(size_t size)
{
    return (int64_t)(size + (size / TCP_SEGMENT_SIZE_MAX + 2) * TCP_HEADER_SIZE);
}

static int64_t received_bytes(const struct event *event)
{
    if (event->kind == EVENT_DATAGRAM)
        return (int64_t)event->is.datagram.data.size + UDP_HEADER_SIZE;
    if (event->kind == EVENT_STREAM_BYTES)
        return tcp_bytes(event->is.stream.data.size);
    return event->kind == EVENT_STREAM_OPENED ? TCP_OPEN_AND_CLOSE_PACKETS * TCP_HEADER_SIZE : 0;
}

WRAP(void, core_step, struct core *core, const struct event *event)
{
    const uint64_t start_ns = cpu_ns ? clock_cpu_ns() : 0;
    __real_core_step(core, event);
    step_ns = cpu_ns ? (int64_t)(clock_cpu_ns() - start_ns) : 0;
    step_bytes = received_bytes(event);
}

WRAP(void, sim_check_stepped, struct sim *sim, struct sim_node *node)
{
    if (cpu_ns) {
        cpu_ns[node->index] += step_ns;
        traffic_bytes[node->index] += step_bytes;
    }
    __real_sim_check_stepped(sim, node);
}

WRAP(void, sim_net_datagram, struct sim_node *from, const struct address *to, struct bytes data)
{
    if (traffic_bytes)
        traffic_bytes[from->index] += (int64_t)data.size + UDP_HEADER_SIZE;
    __real_sim_net_datagram(from, to, data);
}

WRAP(void, sim_net_send, struct sim_node *from, uint64_t stream, struct bytes data)
{
    if (traffic_bytes)
        traffic_bytes[from->index] += tcp_bytes(data.size);
    __real_sim_net_send(from, stream, data);
}

// Signatures are checked only during a measurement. All are valid, and a fleet's start has millions.
typedef int verify_fn(const unsigned char *, const unsigned char *, unsigned long long,
                      const unsigned char *);
verify_fn __real_crypto_sign_verify_detached, __wrap_crypto_sign_verify_detached;

int __wrap_crypto_sign_verify_detached(const unsigned char *signature, const unsigned char *data,
                                       unsigned long long size, const unsigned char *key)
{
    return cpu_ns ? __real_crypto_sign_verify_detached(signature, data, size, key) : 0;
}

WRAP(void, free, void *memory)
{
    if (freed_bytes)
        *freed_bytes += (int64_t)malloc_usable_size(memory);
    else
        __real_free(memory);
}

static void print_row(const struct sim *sim, const char *phase, const char *quantity, int64_t *values,
                      double unit)
{
    const size_t middle = sim->node_count / 2;
    qsort(values, sim->node_count, sizeof *values, sorted_by_int64);
    printf("%s %s %g %g\n", phase, quantity, (double)values[middle] / unit,
           (double)values[sim->node_count - 1] / unit);
    fflush(stdout);
}

// Measures each core's heap by freeing it in a child process.
static void print_memory(const struct sim *sim, const char *phase)
{
    int status = -1;
    if (fork()) {
        wait(&status);
        assert(status == 0);
        return;
    }
    int64_t *sizes = base_alloc(sim->node_count, sizeof *sizes);
    for (size_t i = 0; i < sim->node_count; i++) {
        freed_bytes = &sizes[i];
        core_free(sim->nodes[i]->core);
    }
    freed_bytes = NULL;
    print_row(sim, phase, "memory", sizes, 1e6); // MB
    _exit(0);
}

static void measure(struct sim *sim, const char *phase)
{
    traffic_bytes = base_alloc(sim->node_count, sizeof *traffic_bytes);
    cpu_ns = base_alloc(sim->node_count, sizeof *cpu_ns);
    sim_run(sim, SECONDS(WINDOW_S));
    print_row(sim, phase, "traffic", traffic_bytes, WINDOW_S); // bytes per second
    print_row(sim, phase, "CPU", cpu_ns, 1e6 * (int)WINDOW_S); // ms per second
    free(traffic_bytes);
    free(cpu_ns);
    traffic_bytes = cpu_ns = NULL;
    print_memory(sim, phase);
}

// Runs until ten seconds cost little more than the probes. The first probe between two nodes includes a key
// exchange, so the largest fleets do not get there within WARM_UP_S_MAX of their start.
static void settle(struct sim *sim)
{
    enum { QUIET_BYTES = 1500, WARM_UP_S_MAX = 490 }; // bytes per node
    uint64_t before;
    do {
        before = sim->net->datagram_bytes;
        sim_run(sim, SECONDS(10));
    } while (sim->net->datagram_bytes - before >= QUIET_BYTES * sim->node_count &&
             sim->now_ms < SECONDS(WARM_UP_S_MAX));
}

static void define_jobs(struct sim *sim)
{
    static char names[JOB_COUNT][NAME_SIZE];
    for (int i = 0; i < JOB_COUNT; i++) {
        snprintf(names[i], NAME_SIZE, "job-%d", i);
        const struct sim_job job = {
            .name = names[i], .every_ms = MINUTES(5), .anchor_ms = i * INT64_C(3000), .work = {"for=300"}};
        scenario_define(sim->nodes[0], &job);
    }
    const struct sim_job everywhere = {
        .name = "all", .every_ms = MINUTES(1), .spread = DEFINITION_SPREAD_ALL, .work = {"for=300"}};
    scenario_define(sim->nodes[0], &everywhere);
}

int main(int argc, char **argv)
{
    struct sim *sim =
        scenario_begin_large(1, argc > 1 ? strtoul(argv[1], NULL, 10) : 100, "2026-09-22 10:00:00");
    sim_run(sim, SECONDS(20));
    settle(sim);
    measure(sim, "idle");
    define_jobs(sim);
    settle(sim);
    sim_run(sim, SECONDS(15)); // the new replicas compare their histories
    const size_t before = scenario_starts(sim, "all");
    measure(sim, "jobs");
    assert(scenario_starts(sim, "all") - before == sim->node_count);
    scenario_end(sim);
    return 0;
}
