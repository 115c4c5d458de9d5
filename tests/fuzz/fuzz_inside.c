// fuzz_inside.c - sends arbitrary messages from an authenticated malicious node to a simulated node that runs
// jobs.
//
// Input: {what u8, size u16, bytes}*, see tests/sim/world/sim_hostile.h. One fleet is reused for 300 inputs,
// so the effect of an input depends on earlier ones. The seed given to libFuzzer or replay.c reproduces the
// sequence.
#include "tests/fuzz/fuzz.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_hostile.h"

enum { INPUTS_PER_FLEET = 300, SEND_COUNT_MAX = 32, VICTIM = 0, ATTACKER = 1 };

static void reset_fleet(struct sim **sim)
{
    static uint64_t seed;
    const struct sim_job jobs[] = {
        {.name = "tick", .every_ms = SECONDS(1), .work = {"for=50"}},
        {.name = "slow", .every_ms = MINUTES(1), .work = {"for=2000", "say=300"}, .retry_times = 2},
        {.name = "each", .every_ms = SECONDS(5), .spread = DEFINITION_SPREAD_ALL, .work = {"for=50"}}};
    if (*sim)
        sim_free(*sim);
    *sim = scenario_begin(++seed, 2, "2026-09-22 10:00:00");
    for (size_t i = 0; i < COUNT_OF(jobs); i++)
        scenario_define((*sim)->nodes[VICTIM], &jobs[i]);
    sim_run(*sim, SECONDS(3));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct sim *sim;
    static unsigned age = INPUTS_PER_FLEET;
    struct reader reader = reader_of(bytes_of(data, size));
    if (++age > INPUTS_PER_FLEET || sim->failure[0] || !sim->nodes[VICTIM]->core ||
        !sim->nodes[ATTACKER]->core) {
        reset_fleet(&sim);
        age = 0;
    }
    for (size_t i = 0; i < SEND_COUNT_MAX && reader.rest.size >= 3; i++) {
        uint8_t what = reader_u8(&reader);
        size_t length = reader_u8(&reader);
        length |= (size_t)reader_u8(&reader) << 8;
        sim_hostile_send(sim->nodes[ATTACKER], &sim->nodes[VICTIM]->identity->id, what,
                         reader_bytes(&reader, MIN_OF(length, reader.rest.size)));
    }
    sim_node_step(sim->nodes[ATTACKER],
                  &(struct event){.kind = EVENT_DEADLINE}); // flushes the queued messages
    sim_run(sim, 60);
    return 0;
}
