// sim_life_trouble.c - what befalls the machines of a life, who comes and who goes.
#include "crdt/table.h"
#include "gossip/gossip.h"
#include "node/core/job/jobs.h"
#include "node/core/state.h"
#include "proto/control.h"
#include "proto/ids.h"
#include "proto/ledger.h"
#include "tests/sim/sim_check.h"
#include "tests/sim/sim_liar.h"
#include "tests/sim/sim_life.h"
#include "tests/sim/sim_net.h"
#include "tests/sim/sim_twin.h"

#include <string.h>

enum {
    BEFALLING_COUNT = 16, // those in `befalling` are among the first so many
    TROUBLE_MIN_MS = 500,
    TROUBLE_MAX_MS = 30000,
    RESTORE_MIN_MS = 10000, // a fleet that forgets all the time has nothing to tell
    RESTORE_MAX_MS = 100000,
    PEACE_TRY_MS = 5000,
    PEACE_TRIES = 60,
};

static const unsigned befalling = SIM_POWER_CUTS | SIM_KILLS | SIM_NETWORK_KILLS | SIM_STOPS | SIM_SLEEPS |
                                  SIM_CUTS | SIM_CLOCK_STEPS | SIM_FULL_DISKS | SIM_BROKEN_DISKS;

bool life_is_member(const struct life *life, size_t node)
{
    struct sim_node *machine = life->sim->nodes[node];
    if (machine->twin)
        return sim_twin_find(life->sim, &machine->identity->id) == machine;
    return node < life->joined_count && !machine->has_left;
}

static void comes_back(struct sim *sim, void *thing, uint64_t number)
{
    (void)sim;
    (void)number;
    struct sim_node *node = thing;
    if (node->has_left)
        return;
    sim_node_switch_on(node);
    sim_node_start(node);
    sim_node_continue(node);
    sim_node_wake(node);
}

static void has_room(struct sim *sim, void *thing, uint64_t number)
{
    (void)sim;
    (void)number;
    struct sim_disk *disk = thing;
    sim_disk_fill(disk, false);
}

// A person puts in another disk with what was on it, and starts the agent anew.
static void is_mended(struct sim *sim, void *thing, uint64_t number)
{
    struct sim_node *node = thing;
    (void)sim;
    (void)number;
    if (!node->disk.is_broken || node->has_left)
        return;
    sim_disk_mend(&node->disk);
    sim_node_kill(node);
    sim_node_start(node);
}

static void heals(struct sim *sim, void *thing, uint64_t number)
{
    struct life *life = thing;
    sim_say(sim, "a cut heals");
    sim_net_heal(sim, number >> 8 & 0xff, number & 0xff);
    life->cut_count--;
}

static void cut(struct life *life, uint64_t for_ms)
{
    struct sim *sim = life->sim;
    unsigned side = (unsigned)sim_random(sim, 1u << sim->node_count);
    unsigned ways = (unsigned)sim_between(sim, 1, 3); // there, back, or both
    unsigned missing = sim_chance(sim, 300) ? (unsigned)sim_random(sim, 1u << sim->node_count) : 0; // not all
    sim_say(sim, "a cut: %x, ways %u, but for %x, for %llu ms", side, ways, missing,
            (unsigned long long)for_ms);
    for (size_t i = 0; i < sim->node_count; i++) {
        for (size_t k = 0; k < sim->node_count; k++) {
            bool parts = (side >> i & 1) != (side >> k & 1);
            if (!parts || !(ways >> (side >> i & 1) & 1) || (missing >> i & 1 && missing >> k & 1))
                continue;
            sim_net_cut(sim, i, k);
            life->cut_count++;
            sim_after(sim, for_ms, heals, life, i << 8 | k);
        }
    }
}

static uint64_t some_time_ms(struct sim *sim)
{
    static const uint64_t scales_ms[] = {500, 3000, 15000, 60000};
    return sim_between(sim, 50, scales_ms[sim_random(sim, COUNT_OF(scales_ms))]);
}

static void befall_disk(struct sim_node *node, enum sim_trouble trouble, uint64_t for_ms)
{
    if (trouble == SIM_FULL_DISKS) {
        sim_disk_fill(&node->disk, true);
        sim_after(node->sim, for_ms, has_room, &node->disk, 0);
    } else {
        sim_disk_break(&node->disk);
        sim_after(node->sim, for_ms, is_mended, node, 0);
    }
}

static void befall(struct life *life, enum sim_trouble trouble)
{
    struct sim *sim = life->sim;
    struct sim_node *node = life_some_node(life);
    uint64_t for_ms = some_time_ms(sim);
    if (node->twin && node->twin->is_on && sim_chance(sim, 500))
        node = node->twin;
    life->trouble_count++;
    if (trouble == SIM_POWER_CUTS)
        sim_node_power_cut(node);
    else if (trouble == SIM_KILLS)
        sim_node_kill(node);
    else if (trouble == SIM_NETWORK_KILLS)
        sim_node_kill_network(node);
    else if (trouble == SIM_STOPS)
        sim_node_stop(node);
    else if (trouble == SIM_SLEEPS)
        sim_node_sleep(node);
    else if (trouble == SIM_CUTS)
        cut(life, for_ms);
    else if (trouble == SIM_CLOCK_STEPS)
        sim_node_step_clock(node, (int64_t)sim_random(sim, 3000) - 1500 - node->wall_offset_ms);
    else
        befall_disk(node, trouble, for_ms);
    if (trouble <= SIM_SLEEPS)
        sim_after(sim, for_ms, comes_back, node, 0);
}

// A time source was found.
static void is_set_right(struct sim *sim, void *thing, uint64_t number)
{
    struct sim_node *node = thing;
    (void)sim;
    (void)number;
    if (node->wall_offset_ms)
        sim_node_step_clock(node, -node->wall_offset_ms);
    sim_node_set_time_source(node, true);
}

static void befall_clock(struct life *life)
{
    static const int64_t hours[] = {1, 2, 11, 24, 24 * 400, 24 * 365 * 31};
    struct sim *sim = life->sim;
    struct sim_node *node = life_some_node(life);
    int64_t by_ms = hours[sim_random(sim, COUNT_OF(hours))] * 3600 * 1000;
    uint64_t off_ms = sim_between(sim, 500, 5000);
    if (sim_chance(sim, 250)) // no battery
        by_ms = -sim_wall_ms(sim) + (int64_t)sim_random(sim, 100000);
    else if (sim_chance(sim, 250))
        by_ms = -by_ms;
    life->trouble_count++;
    sim_node_power_cut(node);
    sim_node_set_time_source(node, false);
    sim_node_step_clock(node, by_ms - node->wall_offset_ms);
    sim_after(sim, off_ms, comes_back, node, 0);
    sim_after(sim, off_ms + sim_between(sim, 100, 60000), is_set_right, node, 0);
}

static void misfortune(struct sim *sim, void *thing, uint64_t number)
{
    struct life *life = thing;
    (void)number;
    if (life->is_over)
        return;
    unsigned kinds = life->troubles & befalling;
    if (life->troubles & SIM_FALSE_CLOCKS && sim_chance(sim, 250))
        befall_clock(life);
    if (kinds) {
        unsigned trouble;
        do
            trouble = 1u << sim_random(sim, BEFALLING_COUNT);
        while (!(kinds & trouble));
        befall(life, (enum sim_trouble)trouble);
    }
    sim_after(sim, sim_between(sim, TROUBLE_MIN_MS, TROUBLE_MAX_MS), misfortune, life, 0);
}

static bool knows_the_same(const struct self *a, const struct self *b)
{
    const struct hash jobs[] = {table_digest(&a->table), table_digest(&b->table)};
    const struct hash nodes[] = {directory_fingerprint(&a->directory), directory_fingerprint(&b->directory)};
    return hash_equal(&jobs[0], &jobs[1]) && hash_equal(&nodes[0], &nodes[1]);
}

// What people signed must not be lost with one disk: then nobody could say what is in force, or who was let
// in (seed 1310000013).
static bool is_known_elsewhere(const struct life *life, const struct sim_node *node)
{
    const struct sim *sim = life->sim;
    for (size_t i = 0; i < sim->node_count && sim_node_is_up(node); i++) {
        const struct sim_node *other = sim->nodes[i];
        if (other == node || !life_is_member(life, i) || !sim_node_is_up(other) || other->disk.is_full ||
            other->disk.is_broken) // it may have the table in its memory alone
            continue;
        if (knows_the_same(&node->core->self, &other->core->self))
            return true;
    }
    return false;
}

// Now an image is made, now the machine gets one back that was made before.
static void restore(struct sim *sim, void *thing, uint64_t number)
{
    struct life *life = thing;
    struct sim_node *node = life_some_node(life);
    (void)number;
    if (life->is_over)
        return;
    if (!node->disk.has_image) {
        if (node->disk.has_fleet) // else it has never run
            sim_disk_save(&node->disk);
    } else if (is_known_elsewhere(life, node)) {
        life->trouble_count++;
        sim_node_power_cut(node);
        sim_disk_restore(&node->disk);
        sim_after(sim, some_time_ms(sim), comes_back, node, 0);
    }
    sim_after(sim, sim_between(sim, RESTORE_MIN_MS, RESTORE_MAX_MS), restore, life, 0);
}

void life_begin_troubles(struct life *life)
{
    struct sim *sim = life->sim;
    life_begin_copies(life);
    if (life->troubles & SIM_RESTORES)
        sim_after(sim, sim_between(sim, RESTORE_MIN_MS, RESTORE_MAX_MS), restore, life, 0);
    sim_after(sim, sim_between(sim, TROUBLE_MIN_MS, TROUBLE_MAX_MS), misfortune, life, 0);
}

// --- who comes and goes ---

void life_drain_somebody(struct life *life)
{
    struct sim *sim = life->sim;
    const struct control_request request = {
        .kind = CONTROL_DRAIN, .undo = sim_chance(sim, 500), .now = sim_chance(sim, 500)};
    sim_answer_free(sim_person_ask(sim, life_some_node(life), &request));
}

// DHCP gives one machine another address, or the whole network is renumbered.
void life_move_somebody(struct life *life)
{
    struct sim *sim = life->sim;
    const struct sim_node *node = life_some_node(life);
    bool is_all = sim_chance(sim, 300);
    life->trouble_count++;
    for (size_t i = 0; i < sim->node_count; i++)
        if (is_all || sim->nodes[i] == node)
            sim_node_move(sim->nodes[i]);
}

void life_join_somebody(struct life *life)
{
    struct sim *sim = life->sim;
    if (life->joined_count == sim->node_count || life->copy)
        return;
    size_t index = life->joined_count;
    sim_say(sim, "%s joins", sim->nodes[index]->identity->name);
    life_admit(life, index);
    life->joined_count++;
    sim->nodes[index]->joined_ms = sim->now_ms;
    sim_node_switch_on(sim->nodes[index]);
}

void life_leave_somebody(struct life *life)
{
    struct sim *sim = life->sim;
    const struct control_request request = {.kind = CONTROL_LEAVE};
    size_t there = 0;
    for (size_t i = 0; i < sim->node_count; i++)
        there += life_is_member(life, i);
    struct sim_node *node = life_some_node(life);
    bool is_ready = sim_node_is_up(node) && node->core->self.is_loaded;
    if (there < 3 || !is_ready || node->twin) // first people see to the copy
        return;
    if (!gossip_is_shared(node->core->fleet.gossip)) // else it may say that what they changed there is lost
        return;
    sim_check_uneasy(sim); // its runs die with it, while others may have begun them anew
    life->leaving_ms = sim->now_ms;
    sim_answer_free(sim_person_ask(sim, node, &request)); // where it is stopped, it leaves when it goes on
}

void life_change_zones(struct life *life)
{
    struct sim_node *node = life_some_node(life);
    bool has_some = !node->runner.zone_file;
    sim_say(life->sim, "%s %s its time zone data", node->identity->name, has_some ? "loses" : "has again");
    sim_runner_set_zones(&node->runner, has_some ? "" : NULL);
}

// --- a member that lies ---

struct lie {
    unsigned kind;
    uint64_t number, life;
    struct ledger_claim claim;
};

static struct lie make_lie(struct sim *sim, const struct sim_node *liar, const struct sim_name *name)
{
    static const uint64_t numbers[] = {0, 1, 2, 5, 1000, UINT32_MAX, UINT64_MAX - 1, UINT64_MAX};
    const struct sim_version *version = NULL;
    struct lie lie = {.kind = (unsigned)sim_random(sim, 3),
                      .number = numbers[sim_random(sim, COUNT_OF(numbers))],
                      .life = name->life + (sim_chance(sim, 300) ? 2 * sim_random(sim, 1000) : 0)};
    for (size_t i = 0; i < sim->jobs->version_count; i++)
        if (strcmp(sim->jobs->versions[i].job, name->full) == 0)
            version = &sim->jobs->versions[i];
    int64_t due_ms = sim_version_next(version, sim_wall_ms(sim) + (int64_t)sim_random(sim, 60000));
    lie.claim.occurrence = sim_liar_due(liar, name->full, due_ms);
    lie.claim.epoch.number = lie.number;
    return lie;
}

static void tell(struct sim_node *liar, const struct sim_node *to, const struct lie *lie)
{
    const struct ledger_occurrence *of = &lie->claim.occurrence;
    if (lie->kind == 0) {
        sim_liar_take(liar, to, of->job, lie->life, lie->number);
    } else if (lie->kind == 1 && of->due_ms != INT64_MAX) {
        sim_liar_claim(liar, to, &lie->claim);
    } else if (lie->kind == 2) {
        struct ledger_cursor cursor = {.life = of->life,
                                       .schedule_version = of->schedule_version,
                                       .decided_ms = sim_node_wall_ms(liar) + 55000,
                                       .epoch.number = lie->number};
        memcpy(cursor.job, of->job, sizeof cursor.job);
        sim_liar_cursor(liar, to, &cursor);
    }
}

// What it says then of what was due before is for it to say, with a claim as well where the other's disk has
// lost what was promised since: whoever owns a job can lose it its records. A lie of its own may have made it
// the owner in the eyes of another.
static bool holds(const struct sim_node *node, const struct sim_name *name)
{
    for (size_t i = 0; i < node->sim->node_count; i++) {
        const struct sim_node *asked = node->sim->nodes[i];
        const struct job *job = sim_node_is_up(asked) ? jobs_find(&asked->core->jobs, name->full) : NULL;
        if (job && node_id_equal(&job->tenure.promised.node, &node->identity->id))
            return true;
    }
    return false;
}

void life_tell_a_lie(struct life *life)
{
    struct sim *sim = life->sim;
    struct sim_node *liar = sim->nodes[0];
    const struct sim_name *name = sim_jobs_find(sim, life->jobs[sim_random(sim, life->job_count)].name);
    if (!life_is_member(life, 0) || !sim_node_is_up(liar) || name->is_deleted)
        return;
    const struct lie lie = make_lie(sim, liar, name);
    if (lie.kind != 0 && holds(liar, name))
        return;
    sim_say(sim, "%s lies about %s: kind %u, number %llu", liar->identity->name, name->full, lie.kind,
            (unsigned long long)lie.number);
    for (size_t i = 1; i < sim->node_count; i++)
        if (life_is_member(life, i))
            tell(liar, sim->nodes[i], &lie);
}

// --- peace ---

static void mend(struct sim_node *node)
{
    comes_back(node->sim, node, 0);
    is_mended(node->sim, node, 0);
    sim_disk_fill(&node->disk, false);
    if (node->runner.zone_file)
        sim_runner_set_zones(&node->runner, NULL);
    if (node->wall_offset_ms)
        sim_node_step_clock(node, -node->wall_offset_ms);
}

// A network process that was killed again and again is not restarted at once.
static bool is_all_up(const struct life *life)
{
    for (size_t i = 0; i < life->sim->node_count; i++)
        if (life_is_member(life, i) && !sim_node_is_up(life->sim->nodes[i]))
            return false;
    return true;
}

// What was claimed of a job that is gone is given up in the end, but not at once (past.h).
static bool has_past(const struct life *life)
{
    for (size_t i = 0; i < life->sim->node_count; i++)
        if (life->sim->nodes[i]->core && life->sim->nodes[i]->core->intake.past.count)
            return true;
    return false;
}

void life_make_peace(struct life *life)
{
    struct sim *sim = life->sim;
    life->is_over = true;
    sim_say(sim, "peace");
    sim_net_heal_all(sim);
    sim->net->loss = sim->net->twice = 0;
    for (size_t i = 0; i < sim->node_count; i++)
        if (life_is_member(life, i) || sim->nodes[i]->twin) {
            mend(sim->nodes[i]);
            if (life->troubles & SIM_FALSE_CLOCKS)
                is_set_right(sim, sim->nodes[i], 0);
        }
    for (int i = 0; i == 0 || (i < PEACE_TRIES && !is_all_up(life)); i++)
        sim_run(sim, PEACE_TRY_MS);
    life_part_twins(life);
    for (size_t i = 0; i < sim->node_count && life->troubles & SIM_DRAINS; i++) {
        const struct control_request request = {.kind = CONTROL_DRAIN, .undo = true};
        if (life_is_member(life, i))
            sim_answer_free(sim_person_ask(sim, sim->nodes[i], &request));
    }
    for (size_t i = 0; i < life->job_count; i++) { // what is paused has no outcomes yet
        const struct sim_name *name = sim_jobs_find(sim, life->jobs[i].name);
        if (!name->is_deleted && name->pause_count)
            life_put(life, sim_job_resume(sim, life->jobs[i].name, NULL));
    }
    sim_run(sim, LIFE_PEACE_MS);
    for (int i = 0; i < PEACE_TRIES && has_past(life); i++)
        sim_run(sim, PEACE_TRY_MS);
}
