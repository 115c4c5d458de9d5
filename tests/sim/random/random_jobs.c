// random_jobs.c - generates the jobs of a random run, and the operator's changes to them.
#include "tests/sim/random/random_run.h"
#include "tests/sim/world/sim_clone.h"
#include "tests/unit/support/support_trust.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { PUT_TRIES = 40, UNKNOWN_KEY = 77 };

struct sim_node *random_node(struct random_run *world)
{
    size_t index;
    do
        index = (size_t)sim_random(world->sim, world->joined_count);
    while (world->sim->nodes[index]->has_left && !world->sim->nodes[index]->clone);
    struct sim_node *node = world->sim->nodes[index];
    return node->clone && sim_clone_is_passive(node) ? node->clone : node;
}

// --- schedules ---

// A cron expression and its period. The oracle computes the due times with the C library's time zone code.
struct pattern {
    const char *cron;
    unsigned step_s; // due when the local second of the hour is a multiple of this
};

static const struct pattern patterns[] = {
    {"* * * * *", 60},      {"*/2 * * * *", 120},   {"*/5 * * * *", 300}, {"*/10 * * * * *", 10},
    {"*/15 * * * * *", 15}, {"*/30 * * * * *", 30}, {"0 */1 * * * *", 60}};
static const char *const zones[] = {"UTC",          "Europe/Berlin",       "America/New_York",
                                    "Asia/Kolkata", "Australia/Lord_Howe", "Asia/Kathmandu"};

static int64_t *list_due_times(const struct sim *sim, const char *zone, const struct pattern *pattern,
                               size_t *ret_count)
{
    int64_t from_s = sim->start_wall_ms / 1000 - 60;
    int64_t until_s = from_s + (RANDOM_MAX_MS + RANDOM_RECOVERY_MS) / 1000 + 3600;
    int64_t *due_ms = base_alloc((size_t)(until_s - from_s), sizeof *due_ms);
    size_t count = 0;
    setenv("TZ", zone, 1);
    tzset();
    for (int64_t at_s = from_s; at_s < until_s; at_s++) {
        time_t time = (time_t)at_s;
        struct tm local;
        localtime_r(&time, &local);
        if ((unsigned)(local.tm_min * 60 + local.tm_sec) % pattern->step_s == 0)
            due_ms[count++] = at_s * 1000;
    }
    *ret_count = count;
    return due_ms;
}

static void make_cron(struct random_run *world, struct random_job *entry)
{
    struct sim *sim = world->sim;
    const struct pattern *pattern = &patterns[sim_random(sim, COUNT_OF(patterns))];
    entry->job.cron = pattern->cron;
    entry->job.zone = zones[sim_random(sim, COUNT_OF(zones))];
    int64_t *due_ms = list_due_times(sim, entry->job.zone, pattern, &entry->job.due_count);
    entry->job.due_ms = due_ms;
    world->due_times = base_resize(world->due_times, world->due_times_count + 1, sizeof(int64_t *));
    world->due_times[world->due_times_count++] = due_ms;
}

static void make_schedule(struct random_run *world, struct random_job *entry)
{
    static const uint64_t periods_ms[] = {1000, 2000, 5000, 7000, 10000, 15000, 30000, 60000, 90000};
    struct sim *sim = world->sim;
    uint64_t choice = sim_random(sim, 100);
    entry->job.cron = entry->job.zone = NULL;
    entry->job.every_ms = 0;
    entry->job.at_ms = 0;
    if (choice < 25) {
        make_cron(world, entry);
        return;
    }
    if (choice < 35) {
        entry->job.at_ms = sim_wall_ms(sim) + (int64_t)sim_between(sim, 5000, 300000);
        return;
    }
    entry->job.every_ms = periods_ms[sim_random(sim, COUNT_OF(periods_ms))];
    if (entry->job.spread == DEFINITION_SPREAD_ALL || entry->job.parts.kind) // keeps the history short
        entry->job.every_ms = MAX_OF(entry->job.every_ms, 10000);
    entry->job.anchor_ms = (int64_t)sim_random(sim, entry->job.every_ms);
}

// --- jobs ---

static void make_work(struct sim *sim, struct random_job *entry)
{
    size_t count = 0;
    static const uint64_t lasting_ms[] = {0, 50, 700, 3000, 8000, 15000};
    memset(entry->job.work, 0, sizeof entry->job.work);
    snprintf(entry->words[count++], RANDOM_WORD_SIZE, "for=%u",
             (unsigned)lasting_ms[sim_random(sim, COUNT_OF(lasting_ms))]);
    snprintf(entry->words[count++], RANDOM_WORD_SIZE, "spread=%u", (unsigned)sim_random(sim, 2000));
    if (sim_chance(sim, 300))
        snprintf(entry->words[count++], RANDOM_WORD_SIZE, "say=%u", (unsigned)sim_random(sim, 40000));
    if (sim_chance(sim, 300))
        snprintf(entry->words[count++], RANDOM_WORD_SIZE, "fails=%u", (unsigned)sim_random(sim, 3));
    if (sim_chance(sim, 150))
        snprintf(entry->words[count++], RANDOM_WORD_SIZE, "exit=1");
    if (sim_chance(sim, 100))
        snprintf(entry->words[count++], RANDOM_WORD_SIZE, "deaf");
    for (size_t i = 0; i < count; i++)
        entry->job.work[i] = entry->words[i];
}

// Picks random queue options. The wait limit is short: nodes may be overloaded, and the default outlasts the
// run.
static void make_queue_options(struct sim *sim, struct sim_job *job)
{
    static const struct resources_item demands[] = {{RESOURCES_SLOTS, 2}, {"gpu", 1}};
    uint64_t choice = sim_random(sim, 6);
    if (choice < 3)
        job->demand = (struct resources){&demands[choice % 2], choice == 2 ? 2 : 1};
    job->priority = (uint32_t)sim_random(sim, 101);
    job->length_ms = sim_chance(sim, 300) ? sim_between(sim, 100, 20000) : 0;
    job->preemptible = (enum definition_preemptible)sim_random(sim, 3);
    job->max_parallel =
        sim_chance(sim, 400) || job->busy == DEFINITION_BUSY_ALLOW ? (uint32_t)sim_between(sim, 1, 3) : 0;
    job->wait_limit_ms = sim_between(sim, 1000, 30000);
}

static void make_fanout(struct sim *sim, struct sim_job *job)
{
    job->parts.kind = (enum spread_kind)sim_random(sim, SPREAD_ROLLING + 1);
    if (job->parts.kind != SPREAD_ROLLING) {
        job->parts.count = job->parts.kind ? (uint32_t)sim_between(sim, 2, 4) : 0;
        job->retry_on = (enum definition_retry_on)sim_random(sim, 2);
        return;
    }
    job->parts.canary_count = (uint32_t)sim_random(sim, 2);
    job->parts.batch_percent = (uint32_t)sim_between(sim, 30, 100);
    job->parts.wait_ms = 1000 * sim_random(sim, 4);
    job->parts.failed_percent = 50 * (uint32_t)sim_random(sim, 3);
}

// Puts the job in a random concurrency group. Later edits never change the group.
static void make_group(struct sim *sim, struct sim_job *job)
{
    static const struct definition_group groups[] = {{"one", 1, ""}, {"one", 1, ""}, {"one", 1, ""},
                                                     {"few", 2, ""}, {"few", 3, ""}, {"few", 1, "number"},
                                                     {"", 0, ""}};
    job->group = groups[sim_random(sim, COUNT_OF(groups))];
    if (!job->wait_limit_ms)
        job->wait_limit_ms = sim_between(sim, 1000, 30000);
    if (sim_chance(sim, 500)) // long enough for the node or the group's owner to restart during the run
        job->work[0] = "for=15000";
}

void random_make_job(struct random_run *world, size_t index)
{
    struct sim *sim = world->sim;
    struct random_job *entry = &world->jobs[index];
    snprintf(entry->name, sizeof entry->name, "job-%zu", index + 1);
    entry->job = (struct sim_job){.name = entry->name};
    entry->job.spread = sim_chance(sim, 200) ? DEFINITION_SPREAD_ALL : DEFINITION_SPREAD_ONE;
    if (world->faults & SIM_SPREAD && entry->job.spread == DEFINITION_SPREAD_ONE)
        make_fanout(sim, &entry->job);
    make_schedule(world, entry);
    make_work(sim, entry);
    entry->job.busy = (enum definition_busy)sim_random(sim, 4);
    entry->job.catch_up = (enum definition_catch_up)sim_random(sim, 3);
    if (sim_chance(sim, 500))
        entry->job.catch_up_within_ms = 1000 * sim_between(sim, 1, 300);
    entry->job.on_lost = sim_chance(sim, 300) ? DEFINITION_ON_LOST_REPORT : DEFINITION_ON_LOST_RERUN;
    entry->job.retry_times = (uint32_t)sim_random(sim, 4);
    entry->job.retry_delay_ms = 1000 * sim_random(sim, 6);
    entry->job.retry_growth_milli = sim_chance(sim, 300) ? 2000 : 0;
    if (sim_chance(sim, 200))
        entry->job.time_limit_ms = 1000 * sim_between(sim, 1, 10);
    entry->job.grace_ms = 2000;
    if (world->faults & SIM_QUEUES)
        make_queue_options(sim, &entry->job);
    if (world->faults & SIM_GROUPS)
        make_group(sim, &entry->job);
    if (entry->job.spread == DEFINITION_SPREAD_ONE && !entry->job.parts.kind &&
        !(world->faults & SIM_LEAVES) && sim_chance(sim, 150)) {
        snprintf(entry->node, sizeof entry->node, "%s", random_node(world)->identity->name);
        entry->job.node = entry->node;
    }
}

// --- operator actions ---

static struct sim_record copy_of(const struct sim_record *record)
{
    struct sim_record copy = {.id = record->id};
    buffer_add(&copy.envelope, record->envelope.data, record->envelope.size);
    return copy;
}

// Submits a signed record to random nodes until one accepts it, then frees it.
void random_submit(struct random_run *world, struct sim_record record)
{
    struct sim *sim = world->sim;
    enum sim_put outcome = SIM_PUT_UNANSWERED;
    // An isolated node with an untrusted clock or a broken disk rejects records for a while.
    int tries = world->faults & (SIM_CLOCK_JUMPS | SIM_BROKEN_DISKS) ? 8 * PUT_TRIES : PUT_TRIES;
    for (int i = 0; i < tries && !sim->failure[0]; i++) {
        outcome = sim_client_put(sim, random_node(world), copy_of(&record));
        if (outcome == SIM_PUT_ADDED || outcome == SIM_PUT_KNOWN)
            break;
        sim_run(sim, 2000);
    }
    if (outcome != SIM_PUT_ADDED && outcome != SIM_PUT_KNOWN)
        sim_fail(sim, "no node accepts a validly signed record");
    buffer_deinit(&record.envelope);
}

void random_admit(struct random_run *world, size_t number)
{
    struct sim_record joining[2];
    world->is_joining = true;
    sim_fleet_sign_joining(world->sim->fleet, number, sim_wall_ms(world->sim), joining);
    for (size_t i = 0; i < COUNT_OF(joining); i++)
        random_submit(world, joining[i]);
    for (size_t i = 0; i < SIM_FLEET_NODE_RECORDS; i++)
        random_submit(world, copy_of(sim_fleet_record_of(world->sim->fleet, number, i)));
    world->is_joining = false;
}

void random_change_job(struct random_run *world)
{
    struct sim *sim = world->sim;
    struct random_job *entry = &world->jobs[sim_random(sim, world->job_count)];
    const struct sim_name *name = sim_jobs_find(sim, entry->name);
    uint64_t choice = sim_random(sim, 100);
    sim_log(sim, "the operator changes %s", entry->name);
    if (name->is_deleted) {
        random_submit(world, sim_job_define(sim, &entry->job));
    } else if (choice < 20) {
        random_submit(world, sim_job_pause(sim, entry->name));
    } else if (choice < 40) {
        if (name->pause_count || entry->job.parts.kind == SPREAD_ROLLING)
            random_submit(world, sim_job_resume(sim, entry->name, NULL));
    } else if (choice < 60) {
        make_work(sim, entry);
        random_submit(world, sim_job_define(sim, &entry->job));
    } else if (choice < 70) {
        make_schedule(world, entry);
        random_submit(world, sim_job_define(sim, &entry->job));
    } else if (choice < 80) {
        random_submit(world, sim_job_delete(sim, entry->name));
    } else if (choice < 85 && world->faults & SIM_SPREAD && !entry->job.node) {
        random_submit(world, sim_job_run_on(sim, entry->name, &random_node(world)->identity->id));
    } else if (choice < 90) {
        random_submit(world, sim_job_run(sim, entry->name));
    } else {
        random_submit(world, sim_job_cancel(sim, entry->name));
    }
}

// --- forgeries ---

// Submits a definition that is signed by an unknown key or corrupted after signing. It must be rejected.
void random_forge_job(struct random_run *world)
{
    struct sim *sim = world->sim;
    const struct sim_name *name = sim_jobs_find(sim, world->jobs[sim_random(sim, world->job_count)].name);
    struct envelope_signer stranger = support_signer(&sim->fleet->id, UNKNOWN_KEY);
    bool is_unknown = sim_chance(sim, 500);
    struct definition definition = support_definition(name->job.name);
    definition.incarnation = name->incarnation;
    definition.version = name->version + 100;
    definition.schedule_version = definition.version;
    definition.stamp = definition.since = (uint64_t)sim_wall_ms(sim) << 16;
    definition.authority_number = 1;
    struct sim_record record = {0};
    record.id = support_sign_definition(is_unknown ? &stranger : &sim->fleet->operator_, &definition,
                                        &record.envelope);
    if (!is_unknown) // corrupt one byte of the body
        record.envelope.data[record.envelope.size / 2] ^= (uint8_t)(1 + sim_random(sim, 255));
    sim_log(sim, "forging a definition of %s", name->full);
    enum sim_put outcome = sim_client_put(sim, random_node(world), record);
    if (outcome != SIM_PUT_UNANSWERED && !sim_rule(sim, SIM_RULE_FORGED, outcome == SIM_PUT_REFUSED))
        sim_fail(sim, "a forged record was accepted");
}
