// random_faults.c - fault injection and membership changes in a random run.
#include "crdt/job_table.h"
#include "gossip/gossip.h"
#include "node/core/core_state.h"
#include "node/core/jobs/job/jobs.h"
#include "proto/base/ids.h"
#include "proto/local/control_protocol.h"
#include "proto/record/ledger_records.h"
#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/random/random_run.h"
#include "tests/sim/world/sim_clone.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_malicious.h"
#include "tests/sim/world/sim_net.h"

#include <string.h>

enum {
    BASIC_FAULT_BITS = 16, // the basic faults are among this many low bits
    FAULT_MIN_MS = 500,
    FAULT_MAX_MS = 30000,
    RESTORE_MIN_MS = 10000, // more frequent restores would leave no history to check
    RESTORE_MAX_MS = 100000,
    RECOVER_TRY_MS = 5000,
    RECOVER_TRIES = 60,
};

static const unsigned basic_faults = SIM_POWER_CUTS | SIM_KILLS | SIM_NETWORK_KILLS | SIM_STOPS | SIM_SLEEPS |
                                     SIM_PARTITIONS | SIM_CLOCK_STEPS | SIM_FULL_DISKS | SIM_BROKEN_DISKS;

bool random_is_member(const struct random_run *world, size_t node)
{
    struct sim_node *machine = world->sim->nodes[node];
    if (machine->clone)
        return sim_clone_find(world->sim, &machine->identity->id) == machine;
    return node < world->joined_count && !machine->has_left;
}

static void revive(struct sim *sim, void *context, uint64_t number)
{
    (void)sim;
    (void)number;
    struct sim_node *node = context;
    if (node->has_left)
        return;
    sim_node_switch_on(node);
    sim_node_start(node);
    sim_node_continue(node);
    sim_node_wake(node);
}

static void free_disk(struct sim *sim, void *context, uint64_t number)
{
    (void)sim;
    (void)number;
    struct sim_disk *disk = context;
    sim_disk_fill(disk, false);
}

// Replaces a broken disk with a working copy and restarts the agent.
static void repair_disk(struct sim *sim, void *context, uint64_t number)
{
    struct sim_node *node = context;
    (void)sim;
    (void)number;
    if (!node->disk.is_broken || node->has_left)
        return;
    sim_disk_repair(&node->disk);
    sim_node_kill(node);
    sim_node_start(node);
}

static void heal(struct sim *sim, void *context, uint64_t number)
{
    struct random_run *world = context;
    sim_log(sim, "a partition heals");
    sim_net_heal(sim, number >> 8 & 0xff, number & 0xff);
    world->cut_count--;
}

static void partition(struct random_run *world, uint64_t for_ms)
{
    struct sim *sim = world->sim;
    uint64_t side = sim_random(sim, UINT64_C(1) << sim->node_count);
    unsigned ways = (unsigned)sim_between(sim, 1, 3); // one direction, the other, or both
    // Nodes that stay connected to each other
    uint64_t missing = sim_chance(sim, 300) ? sim_random(sim, UINT64_C(1) << sim->node_count) : 0;
    sim_log(sim, "partition: side %llx, directions %u, except %llx, for %llu ms", (unsigned long long)side,
            ways, (unsigned long long)missing, (unsigned long long)for_ms);
    for (size_t i = 0; i < sim->node_count; i++) {
        for (size_t k = 0; k < sim->node_count; k++) {
            bool parts = (side >> i & 1) != (side >> k & 1);
            if (!parts || !(ways >> (side >> i & 1) & 1) || (missing >> i & 1 && missing >> k & 1))
                continue;
            sim_net_cut(sim, i, k);
            world->cut_count++;
            sim_after(sim, for_ms, heal, world, i << 8 | k);
        }
    }
}

static uint64_t random_duration_ms(struct sim *sim)
{
    static const uint64_t scales_ms[] = {500, 3000, 15000, 60000};
    return sim_between(sim, 50, scales_ms[sim_random(sim, COUNT_OF(scales_ms))]);
}

static void inject_disk_fault(struct sim_node *node, enum sim_fault fault, uint64_t for_ms)
{
    if (fault == SIM_FULL_DISKS) {
        sim_disk_fill(&node->disk, true);
        sim_after(node->sim, for_ms, free_disk, &node->disk, 0);
    } else {
        sim_disk_break(&node->disk);
        sim_after(node->sim, for_ms, repair_disk, node, 0);
    }
}

static void inject_fault(struct random_run *world, enum sim_fault fault)
{
    struct sim *sim = world->sim;
    struct sim_node *node = random_node(world);
    uint64_t for_ms = random_duration_ms(sim);
    if (node->clone && node->clone->is_on && sim_chance(sim, 500))
        node = node->clone;
    world->fault_count++;
    if (fault == SIM_POWER_CUTS)
        sim_node_power_cut(node);
    else if (fault == SIM_KILLS)
        sim_node_kill(node);
    else if (fault == SIM_NETWORK_KILLS)
        sim_node_kill_network(node);
    else if (fault == SIM_STOPS)
        sim_node_stop(node);
    else if (fault == SIM_SLEEPS)
        sim_node_sleep(node);
    else if (fault == SIM_PARTITIONS)
        partition(world, for_ms);
    else if (fault == SIM_CLOCK_STEPS)
        sim_node_step_clock(node, (int64_t)sim_random(sim, 3000) - 1500 - node->wall_offset_ms);
    else
        inject_disk_fault(node, fault, for_ms);
    if (fault <= SIM_SLEEPS)
        sim_after(sim, for_ms, revive, node, 0);
}

// Corrects the node's clock, as if it had found a time source.
static void correct_clock(struct sim *sim, void *context, uint64_t number)
{
    struct sim_node *node = context;
    (void)sim;
    (void)number;
    if (node->wall_offset_ms)
        sim_node_step_clock(node, -node->wall_offset_ms);
    sim_node_set_time_source(node, true);
}

static void inject_clock_jump(struct random_run *world)
{
    static const int64_t hours[] = {1, 2, 11, 24, 24 * 400, 24 * 365 * 31};
    struct sim *sim = world->sim;
    struct sim_node *node = random_node(world);
    int64_t by_ms = hours[sim_random(sim, COUNT_OF(hours))] * 3600 * 1000;
    uint64_t off_ms = sim_between(sim, 500, 5000);
    if (sim_chance(sim, 250)) // no RTC battery: the clock restarts at 1970
        by_ms = -sim_wall_ms(sim) + (int64_t)sim_random(sim, 100000);
    else if (sim_chance(sim, 250))
        by_ms = -by_ms;
    world->fault_count++;
    sim_node_power_cut(node);
    sim_node_set_time_source(node, false);
    sim_node_step_clock(node, by_ms - node->wall_offset_ms);
    sim_after(sim, off_ms, revive, node, 0);
    sim_after(sim, off_ms + sim_between(sim, 100, 60000), correct_clock, node, 0);
}

static void fault_tick(struct sim *sim, void *context, uint64_t number)
{
    struct random_run *world = context;
    (void)number;
    if (world->is_over)
        return;
    unsigned kinds = world->faults & basic_faults;
    if (world->faults & SIM_CLOCK_JUMPS && sim_chance(sim, 250))
        inject_clock_jump(world);
    if (kinds) {
        unsigned fault;
        do
            fault = 1u << sim_random(sim, BASIC_FAULT_BITS);
        while (!(kinds & fault));
        inject_fault(world, (enum sim_fault)fault);
    }
    sim_after(sim, sim_between(sim, FAULT_MIN_MS, FAULT_MAX_MS), fault_tick, world, 0);
}

static bool has_same_records(const struct self *a, const struct self *b)
{
    const struct hash jobs[] = {table_digest(&a->table), table_digest(&b->table)};
    const struct hash nodes[] = {directory_fingerprint(&a->directory), directory_fingerprint(&b->directory)};
    return hash_equal(&jobs[0], &jobs[1]) && hash_equal(&nodes[0], &nodes[1]);
}

// Returns whether another node has the same jobs and directory. A restore must not destroy the only copy of a
// signed record, or the fleet could not agree on jobs and members.
static bool is_known_elsewhere(const struct random_run *world, const struct sim_node *node)
{
    const struct sim *sim = world->sim;
    for (size_t i = 0; i < sim->node_count && sim_node_is_up(node); i++) {
        const struct sim_node *other = sim->nodes[i];
        if (other == node || !random_is_member(world, i) || !sim_node_is_up(other) || other->disk.is_full ||
            other->disk.is_broken) // its table may exist only in memory
            continue;
        if (has_same_records(&node->core->self, &other->core->self))
            return true;
    }
    return false;
}

// Saves an image of a random node's disk, or restores the image if there is one.
static void restore(struct sim *sim, void *context, uint64_t number)
{
    struct random_run *world = context;
    struct sim_node *node = random_node(world);
    (void)number;
    if (world->is_over)
        return;
    if (!node->disk.has_image) {
        if (node->disk.has_fleet) // false if the node has never run
            sim_disk_save(&node->disk);
    } else if (is_known_elsewhere(world, node)) {
        world->fault_count++;
        sim_node_power_cut(node);
        sim_disk_restore(&node->disk);
        sim_after(sim, random_duration_ms(sim), revive, node, 0);
    }
    sim_after(sim, sim_between(sim, RESTORE_MIN_MS, RESTORE_MAX_MS), restore, world, 0);
}

void random_start_faults(struct random_run *world)
{
    struct sim *sim = world->sim;
    random_start_clones(world);
    if (world->faults & SIM_RESTORES)
        sim_after(sim, sim_between(sim, RESTORE_MIN_MS, RESTORE_MAX_MS), restore, world, 0);
    sim_after(sim, sim_between(sim, FAULT_MIN_MS, FAULT_MAX_MS), fault_tick, world, 0);
}

// --- membership changes ---

void random_drain(struct random_run *world)
{
    struct sim *sim = world->sim;
    const struct control_request request = {
        .kind = CONTROL_DRAIN, .undo = sim_chance(sim, 500), .now = sim_chance(sim, 500)};
    sim_answer_free(sim_client_request(sim, random_node(world), &request));
}

// Changes the address of one machine, as DHCP would, or renumbers the whole network.
void random_move(struct random_run *world)
{
    struct sim *sim = world->sim;
    const struct sim_node *node = random_node(world);
    bool is_all = sim_chance(sim, 300);
    world->fault_count++;
    for (size_t i = 0; i < sim->node_count; i++)
        if (is_all || sim->nodes[i] == node)
            sim_node_move(sim->nodes[i]);
}

void random_join(struct random_run *world)
{
    struct sim *sim = world->sim;
    if (world->joined_count == sim->node_count || world->clone)
        return;
    size_t index = world->joined_count;
    sim_log(sim, "%s joins", sim->nodes[index]->identity->name);
    random_admit(world, index);
    world->joined_count++;
    sim->nodes[index]->joined_ms = sim->now_ms;
    sim_node_switch_on(sim->nodes[index]);
}

void random_leave(struct random_run *world)
{
    struct sim *sim = world->sim;
    const struct control_request request = {.kind = CONTROL_LEAVE};
    size_t there = 0;
    for (size_t i = 0; i < sim->node_count; i++)
        there += random_is_member(world, i);
    struct sim_node *node = random_node(world);
    bool is_ready = sim_node_is_up(node) && node->core->self.is_loaded;
    if (there < 3 || !is_ready || node->clone) // a clone must be resolved first
        return;
    // Otherwise leaving could lose changes that only this node has
    if (!gossip_is_shared(node->core->fleet.gossip))
        return;
    sim_check_disturbed(sim); // the node's runs die with it, and others may have restarted them
    world->leaving_ms = sim->now_ms;
    sim_answer_free(sim_client_request(sim, node, &request)); // a stopped node leaves when it resumes
}

void random_toggle_zones(struct random_run *world)
{
    struct sim_node *node = random_node(world);
    bool has_some = !node->runner.zone_file;
    sim_log(world->sim, "%s %s its time zone data", node->identity->name, has_some ? "loses" : "regains");
    sim_runner_set_zones(&node->runner, has_some ? "" : NULL);
}

// --- malicious node ---

struct forgery {
    unsigned kind;
    uint64_t number, incarnation;
    struct ledger_claim claim;
};

static struct forgery make_forgery(struct sim *sim, const struct sim_node *attacker,
                                   const struct sim_name *name)
{
    static const uint64_t numbers[] = {0, 1, 2, 5, 1000, UINT32_MAX, UINT64_MAX - 1, UINT64_MAX};
    const struct sim_version *version = NULL;
    struct forgery forgery = {.kind = (unsigned)sim_random(sim, 3),
                              .number = numbers[sim_random(sim, COUNT_OF(numbers))],
                              .incarnation =
                                  name->incarnation + (sim_chance(sim, 300) ? 2 * sim_random(sim, 1000) : 0)};
    for (size_t i = 0; i < sim->jobs->version_count; i++)
        if (strcmp(sim->jobs->versions[i].job, name->full) == 0)
            version = &sim->jobs->versions[i];
    int64_t due_ms = sim_version_next(version, sim_wall_ms(sim) + (int64_t)sim_random(sim, 60000));
    forgery.claim.occurrence = sim_malicious_due(attacker, name->full, due_ms);
    forgery.claim.epoch.number = forgery.number;
    return forgery;
}

static void send_forgery(struct sim_node *attacker, const struct sim_node *to, const struct forgery *forgery)
{
    const struct ledger_occurrence *of = &forgery->claim.occurrence;
    if (forgery->kind == 0) {
        sim_malicious_takeover(attacker, to, of->job, forgery->incarnation, forgery->number);
    } else if (forgery->kind == 1 && of->due_ms != INT64_MAX) {
        sim_malicious_claim(attacker, to, &forgery->claim);
    } else if (forgery->kind == 2) {
        struct ledger_cursor cursor = {.incarnation = of->incarnation,
                                       .schedule_version = of->schedule_version,
                                       .decided_ms = sim_node_wall_ms(attacker) + 55000,
                                       .epoch.number = forgery->number};
        memcpy(cursor.job, of->job, sizeof cursor.job);
        sim_malicious_cursor(attacker, to, &cursor);
    }
}

// Returns whether any node has promised the job to `node`, possibly because of a forged takeover. An owner is
// trusted with the job's history and could destroy it, so forged claims and cursors are not sent then.
static bool is_promised_to(const struct sim_node *node, const struct sim_name *name)
{
    for (size_t i = 0; i < node->sim->node_count; i++) {
        const struct sim_node *asked = node->sim->nodes[i];
        const struct job *job = sim_node_is_up(asked) ? jobs_find(&asked->core->jobs, name->full) : NULL;
        if (job && node_id_equal(&job->ownership.promised.node, &node->identity->id))
            return true;
    }
    return false;
}

void random_attack(struct random_run *world)
{
    struct sim *sim = world->sim;
    struct sim_node *attacker = sim->nodes[0];
    const struct sim_name *name = sim_jobs_find(sim, world->jobs[sim_random(sim, world->job_count)].name);
    if (!random_is_member(world, 0) || !sim_node_is_up(attacker) || name->is_deleted)
        return;
    const struct forgery forgery = make_forgery(sim, attacker, name);
    if (forgery.kind != 0 && is_promised_to(attacker, name))
        return;
    sim_log(sim, "%s forges a message for %s: kind %u, number %llu", attacker->identity->name, name->full,
            forgery.kind, (unsigned long long)forgery.number);
    for (size_t i = 1; i < sim->node_count; i++)
        if (random_is_member(world, i))
            send_forgery(attacker, sim->nodes[i], &forgery);
}

// --- recovery ---

static void repair_node(struct sim_node *node)
{
    revive(node->sim, node, 0);
    repair_disk(node->sim, node, 0);
    sim_disk_fill(&node->disk, false);
    if (node->runner.zone_file)
        sim_runner_set_zones(&node->runner, NULL);
    if (node->wall_offset_ms)
        sim_node_step_clock(node, -node->wall_offset_ms);
}

// Returns whether all members are up. A network process that was killed repeatedly restarts after a backoff.
static bool is_all_up(const struct random_run *world)
{
    for (size_t i = 0; i < world->sim->node_count; i++)
        if (random_is_member(world, i) && !sim_node_is_up(world->sim->nodes[i]))
            return false;
    return true;
}

// Returns whether any node still has claims of a retired schedule to close, which takes a while
// (departed_claims.c).
static bool has_retired_claims(const struct random_run *world)
{
    for (size_t i = 0; i < world->sim->node_count; i++) {
        const struct core *core = world->sim->nodes[i]->core;
        if (core && core->self.inquiries.queues[INQUIRY_CAUSE].count)
            return true;
        if (core && sim_inspect_count(world->sim->nodes[i], SIM_COUNT_RETIRED_SCHEDULES))
            return true;
    }
    return false;
}

void random_recover(struct random_run *world)
{
    struct sim *sim = world->sim;
    world->is_over = true;
    sim_log(sim, "faults end");
    sim_net_heal_all(sim);
    sim->net->loss = sim->net->duplication = 0;
    for (size_t i = 0; i < sim->node_count; i++)
        if (random_is_member(world, i) || sim->nodes[i]->clone) {
            repair_node(sim->nodes[i]);
            if (world->faults & SIM_CLOCK_JUMPS)
                correct_clock(sim, sim->nodes[i], 0);
        }
    for (int i = 0; i == 0 || (i < RECOVER_TRIES && !is_all_up(world)); i++)
        sim_run(sim, RECOVER_TRY_MS);
    random_end_clones(world);
    for (size_t i = 0; i < sim->node_count && world->faults & SIM_DRAINS; i++) {
        const struct control_request request = {.kind = CONTROL_DRAIN, .undo = true};
        if (random_is_member(world, i))
            sim_answer_free(sim_client_request(sim, sim->nodes[i], &request));
    }
    for (size_t i = 0; i < world->job_count; i++) { // paused jobs have no outcomes until resumed
        const struct sim_name *name = sim_jobs_find(sim, world->jobs[i].name);
        if (!name->is_deleted && name->pause_count)
            random_submit(world, sim_job_resume(sim, world->jobs[i].name, NULL));
    }
    sim_run(sim, RANDOM_RECOVERY_MS + sim_check_slowness_ms(sim));
    for (int i = 0; i < RECOVER_TRIES && has_retired_claims(world); i++)
        sim_run(sim, RECOVER_TRY_MS);
}

void random_choose_profiles(struct random_run *world)
{
    struct sim *sim = world->sim;
    for (size_t i = 0; sim->seed % 13 >= 10 && i < sim->node_count; i++) {
        struct sim_node *node = sim->nodes[i];
        node->profile = (enum profile)sim_random(sim, PROFILE_COUNT);
        sim_log(sim, "%s: has the profile %s", node->identity->name, profile_name(node->profile));
    }
}
