// fuzz_inside.c - a member with a valid key says anything to a node of the simulator that has jobs to run.
//
// Input: {what u8, size u16, bytes}*, see tests/sim/sim_hostile.h. One fleet lives through some hundred
// inputs, so what an input does depends on those before it; libFuzzer's -seed and replay.c's repeat them in
// order.
#include "tests/fuzz/fuzz.h"
#include "tests/sim/sim_hostile.h"
#include "tests/sim/story.h"

enum { LIFE_COUNT = 300, SAYING_COUNT_MAX = 32, VICTIM = 0, LIAR = 1 };

static void begin(struct sim **sim)
{
    static uint64_t seed;
    const struct sim_job jobs[] = {
        {.name = "tick", .every_ms = SECONDS(1), .work = {"for=50"}},
        {.name = "slow", .every_ms = MINUTES(1), .work = {"for=2000", "say=300"}, .retry_times = 2},
        {.name = "each", .every_ms = SECONDS(5), .spread = DEFINITION_SPREAD_ALL, .work = {"for=50"}}};
    if (*sim)
        sim_free(*sim);
    *sim = story_begin(++seed, 2, "2026-09-22 10:00:00");
    for (size_t i = 0; i < COUNT_OF(jobs); i++)
        story_define((*sim)->nodes[VICTIM], &jobs[i]);
    sim_run(*sim, SECONDS(3));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct sim *sim;
    static unsigned age = LIFE_COUNT;
    struct reader reader = reader_of(bytes_of(data, size));
    if (++age > LIFE_COUNT || sim->failure[0] || !sim->nodes[VICTIM]->core || !sim->nodes[LIAR]->core) {
        begin(&sim);
        age = 0;
    }
    for (size_t i = 0; i < SAYING_COUNT_MAX && reader.rest.size >= 3; i++) {
        uint8_t what = reader_u8(&reader);
        size_t length = reader_u8(&reader);
        length |= (size_t)reader_u8(&reader) << 8;
        sim_hostile_say(sim->nodes[LIAR], &sim->nodes[VICTIM]->identity->id, what,
                        reader_bytes(&reader, MIN_OF(length, reader.rest.size)));
    }
    sim_node_step(sim->nodes[LIAR], &(struct event){.kind = EVENT_DEADLINE}); // what it said goes out
    sim_run(sim, 60);
    return 0;
}
