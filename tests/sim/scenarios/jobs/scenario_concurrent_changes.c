// scenario_concurrent_changes.c - property test: concurrent operations on a job merge to one working state.
//
// Each case cuts a fleet into two or three partitions, applies operations to one job in each, and heals it.
// Edits are drawn from the table of job keys, and versioned by the command line's code. Afterwards the job
// must behave like a reference job that is newly added with the winner's settings. No node is restarted.
// KATYDID_CASES=FIRST,COUNT runs other cases; a single one is run with the simulator's log.
#include "crdt/hlc_stamp.h"
#include "node/cli/jobfile/job_change.h"
#include "tests/sim/world/job_samples.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect_job.h"
#include "tests/unit/support/support_records.h"
#include "tests/unit/support/support_trust.h"

#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { NODE_COUNT = 4, FIRST_KEY_SEED = 5, SETTLE_MS = 30000, WINDOW_MS = 40000 };

static const char *const SCHEDULES[] = {"every: 7s",
                                        "every: 2s",
                                        "cron: ['*/10 * * * * *', '3 * * * * *']",
                                        "every: 6s\nevent: n2",
                                        "event: n2",
                                        "note: manual",
                                        "every: {period: 4s, from: end}",
                                        "restart: always",
                                        "every: 11s\nspread: all",
                                        "every: 8s\nspread: shards 2",
                                        "every: 9s\nrolling: 2"};
static const char *const POLICIES[] = {
    "", "", "catch_up: all", "catch_up: all\nnode: n1", "catch_up: all\nspread: all", "prefer: n2"};

// Cases that once failed, with the samples that they drew then. Each new job key changes that draw.
static const struct {
    size_t number;
    const char *edits[4]; // ends with NULL
} ONCE_FAILED[] = {
    {2, {"daily: '10:02'", "directory: /tmp"}},
    {448, {"rolling: {max_failures: 50%}", "alert: {on: nodes}"}},
    {599, {"guarantee: at-most-once"}},
    {674, {"node: 2"}},
    {699, {"process_limit: 2"}},
    {760, {"member: {node: at-most-once}"}},
    {792, {"stdin: n2", "rolling: {max_failures: 50%}", "memory_limit: 2"}},
    {981, {"every: {period: 9s, anchor: '2026-09-22T10:03Z'}"}},
    {1161, {"not_node: 2", "env: {A: up.key}", "after: {jobs: [up, down], outcome: any}"}},
    {1174, {"when: {command: 2}", "catch_up: {spread: 1m}", "at: '2026-09-22T10:03Z'"}},
};

struct trial {
    struct sim *sim;
    const char *const *edits; // replace the samples that are drawn, unless NULL
    const struct job_samples *samples;
    const char *schedule, *policy;          // of the job before the partition
    struct envelope_signer keys[2];         // the second adopts the job of the first
    struct hash granted;                    // the latest authority entry
    struct sim_node *adopting;              // the node on which the first key was revoked, or NULL
    int64_t cut_ms, healed_ms, compared_ms; // wall times
    int64_t open_ms;                        // a due time from before the merge that has no outcome, or 0
    struct buffer log;
};

static uint64_t next_stamp(struct sim *sim)
{
    return sim->jobs->stamp = MAX_OF(sim->jobs->stamp + 1, stamp_of_wall_ms(sim_wall_ms(sim)));
}

static const struct envelope_signer *key_at(const struct trial *trial, const struct sim_node *node)
{
    return &trial->keys[node == trial->adopting || trial->healed_ms];
}

static struct sim_inspect_records records_at(const struct sim_node *node)
{
    return sim_inspect_records(node, "main/job");
}

static void put(struct sim_node *node, struct sim_record record)
{
    if (sim_client_put(node->sim, node, record) != SIM_PUT_ADDED)
        sim_fail(node->sim, "%s refuses an operation", node->identity->name);
}

// Signs and submits a definition. The oracle cannot predict arbitrary schedules, so it is given one that is
// always due. The runners and the reference job judge the due times instead.
static void put_definition(struct trial *trial, struct sim_node *node, struct definition *definition)
{
    struct sim_jobs *jobs = trial->sim->jobs;
    struct sim_record record = {0};
    definition->authority_number = 3;
    jobs->lacks_secret |= definition->secret_count > 0;
    record.id = support_sign_definition(key_at(trial, node), definition, &record.envelope);
    *APPEND(jobs->signed_, jobs->signed_count, jobs->signed_capacity) =
        (struct sim_signed){.id = record.id.hash,
                            .version = jobs->version_count,
                            .name = (size_t)(sim_jobs_find(trial->sim, definition->name) - jobs->names),
                            .until_ms = INT64_MAX};
    struct sim_version *version = APPEND(jobs->versions, jobs->version_count, jobs->version_capacity);
    *version =
        (struct sim_version){.incarnation = definition->incarnation, .every_ms = 1, .until_ms = INT64_MAX};
    name_join_job("main", definition->name, version->job);
    put(node, record);
}

// Adds or edits the job as the node knows it. If `text` is NULL, signs its settings again.
static void define(struct trial *trial, struct sim_node *node, const char *text, const char *base_text)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    const struct sim_inspect_records records = records_at(node);
    struct definition before, definition;
    struct job_change_base base = {.definition = &before};
    buffer_add_format(&trial->log, "-- %s defines\n%s\n", node->identity->name, text ? text : "the same");
    if (text)
        assert_true(job_samples_read(text, base_text, &arena, &definition));
    else
        sim_inspect_definition(node, "main/job", &arena, &definition);
    if (records.is_defined) {
        sim_inspect_definition(node, "main/job", &arena, &before);
        base.id = records.definition;
        job_change_set_next(&definition, &base, next_stamp(trial->sim));
    } else {
        job_change_set_first(&definition, records.incarnation + 1, next_stamp(trial->sim));
    }
    put_definition(trial, node, &definition);
}

static void edit_key(struct trial *trial, struct sim_node *node, size_t key)
{
    const struct job_samples_row *row = &trial->samples->rows[key % trial->samples->count];
    char base[JOB_SAMPLES_TEXT_SIZE];
    snprintf(base, sizeof base, "%s\n%s", trial->schedule,
             strstr(trial->schedule, "spread") ? "" : trial->policy);
    const char *drawn = row->texts[sim_random(trial->sim, row->count)];
    define(trial, node, trial->edits && *trial->edits ? *trial->edits++ : drawn, base);
}

// Pauses the job, or lifts the pause `lifted`.
static void put_pause(struct trial *trial, struct sim_node *node, const struct hash *lifted)
{
    const struct pause pause = {.namespace_name = "main",
                                .name = "job",
                                .incarnation = records_at(node).incarnation,
                                .stamp = next_stamp(trial->sim),
                                .lifts = lifted,
                                .lift_count = lifted != NULL,
                                .authority_number = 3};
    struct sim_record record = {0};
    buffer_add_format(&trial->log, "-- %s %s\n", node->identity->name, lifted ? "resumes" : "pauses");
    record.id = support_sign_pause(key_at(trial, node), &pause, &record.envelope);
    put(node, record);
}

static void put_removal(struct trial *trial, struct sim_node *node)
{
    const struct removal removal = {.namespace_name = "main",
                                    .name = "job",
                                    .incarnation = records_at(node).incarnation + 1,
                                    .stamp = next_stamp(trial->sim),
                                    .authority_number = 3};
    struct sim_record record = {0};
    buffer_add_format(&trial->log, "-- %s removes\n", node->identity->name);
    record.id = support_sign_removal(key_at(trial, node), &removal, &record.envelope);
    put(node, record);
}

// Does what `key revoke --adopt` does. What the first key signs in other partitions becomes void.
static void adopt(struct trial *trial, struct sim_node *node)
{
    struct authority_entry entry = support_revoke(FIRST_KEY_SEED, next_stamp(trial->sim));
    const struct sim_inspect_records records = records_at(node);
    struct record_prefix keep[SIM_INSPECT_RECORD_COUNT];
    struct sim_record record = {0};
    entry.revoke.keep = keep;
    assert_in_range(records.count, 0, COUNT_OF(keep));
    for (size_t i = 0; i < records.count; i++)
        memcpy(&keep[entry.revoke.keep_count++], &records.ids[i], sizeof *keep);
    trial->adopting = node;
    define(trial, node, NULL, NULL);
    record.id = support_sign_entry(&trial->sim->fleet->root, 4, &trial->granted, entry, &record.envelope);
    put(node, record);
}

static void operate(struct trial *trial, struct sim_node *node)
{
    struct sim *sim = trial->sim;
    const struct sim_inspect_records records = records_at(node);
    const uint64_t choice = sim_random(sim, records.is_defined ? 10 : 7);
    if (choice < 4)
        define(trial, node, SCHEDULES[sim_random(sim, COUNT_OF(SCHEDULES))], trial->policy);
    else if (choice < 7)
        edit_key(trial, node, (size_t)sim_random(sim, trial->samples->count));
    else if (choice == 7)
        put_removal(trial, node);
    else if (choice == 8 && !trial->adopting)
        adopt(trial, node);
    else
        put_pause(trial, node, records.has_pause ? &records.pause : NULL);
}

static void begin(struct trial *trial, uint64_t seed, bool is_loud)
{
    struct sim *sim = trial->sim = scenario_begin(seed, NODE_COUNT, JOB_SAMPLES_TIME);
    const struct scope scope = support_scope_all();
    struct sim_record record = {0};
    sim->is_loud = is_loud;
    trial->granted = sim->fleet->records[1].id.hash;
    for (uint8_t i = 0; i < 2; i++) {
        trial->keys[i] = support_signer(&sim->fleet->id, FIRST_KEY_SEED + i);
        record = (struct sim_record){0};
        record.id = support_sign_entry(&sim->fleet->root, 2u + i, &trial->granted,
                                       support_operator(FIRST_KEY_SEED + i, &scope), &record.envelope);
        trial->granted = record.id.hash;
        put(sim->nodes[0], record);
    }
    for (size_t i = 0; i < 2; i++) { // makes the names known to the invariant checker
        record = sim_job_pause(sim, i ? "reference" : "job");
        buffer_deinit(&record.envelope);
    }
}

static void draw_job(struct trial *trial)
{
    struct sim *sim = trial->sim;
    trial->schedule = SCHEDULES[sim_random(sim, COUNT_OF(SCHEDULES))];
    trial->policy = POLICIES[sim_random(sim, COUNT_OF(POLICIES))];
    buffer_add_format(&trial->log, "-- policy\n%s\n", trial->policy);
    if (sim_chance(sim, 850))
        define(trial, sim->nodes[0], trial->schedule, trial->policy);
    sim_run(sim, SECONDS(35));
}

// The operations follow each other within milliseconds, or slowly enough that each partition has an owner.
static void change_apart(struct trial *trial, size_t key)
{
    struct sim *sim = trial->sim;
    const size_t side_count = 2 + sim_chance(sim, 400), first = (size_t)sim_random(sim, NODE_COUNT);
    const uint64_t keyed = sim_random(sim, side_count), gap_ms = sim_chance(sim, 250) ? 50 : SECONDS(20);
    trial->cut_ms = sim_wall_ms(sim);
    for (size_t i = 1; i < side_count; i++)
        sim_net_isolate(sim, (first + i) % NODE_COUNT);
    for (size_t i = 0; i < side_count; i++) {
        struct sim_node *node = sim->nodes[(first + i) % NODE_COUNT];
        if (i == keyed)
            edit_key(trial, node, key);
        else
            operate(trial, node);
        if (sim_chance(sim, 250))
            operate(trial, node);
        sim_run(sim, sim_random(sim, gap_ms));
    }
    sim_net_heal_all(sim);
    trial->healed_ms = sim_wall_ms(sim);
    sim_run(sim, SETTLE_MS);
    if (!scenario_tables_equal(sim))
        sim_fail(sim, "the job tables differ");
}

// Counts the starts that were due in the window of the comparison, or that took place in it.
static size_t count_starts(const struct trial *trial, const char *job, bool by_due_time)
{
    size_t count = 0;
    for (size_t i = 0; i < trial->sim->check->start_count; i++) {
        const struct sim_start *start = &trial->sim->check->starts[i];
        const int64_t at_ms = by_due_time && start->due_ms ? start->due_ms : start->started_wall_ms;
        count += strcmp(start->job, job) == 0 && at_ms >= trial->compared_ms &&
                 at_ms < trial->compared_ms + WINDOW_MS;
    }
    return count;
}

// Returns true if the job's starts depend on its name or its past, so that the reference can differ in
// number.
static bool has_own_pace(const struct definition *definition)
{
    bool has = definition->jitter_ms || definition->due_count || definition->group.limit ||
               definition->fanout.kind == SPREAD_ROLLING;
    for (size_t i = 0; i < definition->trigger_count; i++)
        has |= definition->triggers[i].from_end;
    return has;
}

static bool is_compiled_alike(const struct sim_node *node)
{
    if (!sim_inspect_has_job(node, "main/job") || !sim_inspect_has_job(node, "main/reference"))
        return false;
    const struct sim_inspect_job job = sim_inspect_job(node, "main/job");
    const struct sim_inspect_job reference = sim_inspect_job(node, "main/reference");
    return job.trigger_count == reference.trigger_count && job.has_problem == reference.has_problem;
}

static void compare_with_reference(struct trial *trial)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct sim *sim = trial->sim;
    struct sim_node *node = sim->nodes[0];
    struct definition reference = {0};
    while (!sim->failure[0] && records_at(node).has_pause) {
        const struct hash pause = records_at(node).pause;
        put_pause(trial, node, &pause);
    }
    if (records_at(node).is_defined) {
        sim_inspect_definition(node, "main/job", &arena, &reference);
        snprintf(reference.name, sizeof reference.name, "reference");
        job_change_set_first(&reference, 1, next_stamp(sim));
        put_definition(trial, node, &reference);
    }
    sim_run(sim, SECONDS(12));
    trial->compared_ms = sim_wall_ms(sim);
    put(node, sim_job_emit(sim, "n2", MINUTES(5)));
    sim_run(sim, WINDOW_MS + SECONDS(10));
    const bool is_exact = !has_own_pace(&reference);
    const size_t count = count_starts(trial, "main/job", is_exact),
                 wanted = count_starts(trial, "main/reference", is_exact);
    if (is_exact ? count != wanted : !count && wanted > 4)
        sim_fail(sim, "the job started %zu times, and the reference %zu times", count, wanted);
    for (size_t i = 0; reference.version && i < NODE_COUNT; i++)
        if (!is_compiled_alike(sim->nodes[i]))
            sim_fail(sim, "n%zu has compiled the job differently from the reference", i + 1);
}

// Checks that the merge has not repeated a due time that had succeeded before it.
static void check_repeats(const struct trial *trial)
{
    const struct sim_start *starts = trial->sim->check->starts,
                           *end = starts + trial->sim->check->start_count;
    for (const struct sim_start *first = starts; first < end; first++)
        for (const struct sim_start *again = first + 1; first->status == LEDGER_OK && again < end; again++)
            if (hash_equal(&first->occurrence, &again->occurrence) &&
                again->started_wall_ms > trial->healed_ms &&
                first->ended_wall_ms < trial->healed_ms - (int64_t)SECONDS(15))
                sim_fail(trial->sim, "n%zu repeats a run of n%zu", again->node + 1, first->node + 1);
}

static void check_row(const struct control_reply *reply, void *context)
{
    struct trial *trial = context;
    const struct control_run *run = &reply->is.run;
    char due[32];
    if (reply->kind != CONTROL_REPLY_RUN)
        return;
    sim_time_text(run->due_ms, due);
    sim_log(trial->sim, "row %s, attempt %u on %s: %s, %s", due, run->attempt, run->node,
            ledger_status_text(run->status), reason_text(run->reason).text);
    if (run->status == LEDGER_MISSED && run->due_ms < trial->cut_ms - (int64_t)SECONDS(5))
        sim_fail(trial->sim, "%s, from before the partition, is missed", due);
    if (run->status == LEDGER_OPEN && run->due_ms < trial->healed_ms + (int64_t)SECONDS(12) && !run->is_task)
        trial->open_ms = run->due_ms;
}

// Returns true if the winning settings select no node, or need voters, a secret or an account. Claimed runs
// then wait, as after any edit.
static bool is_blocked(const struct sim *sim)
{
    const struct sim_node *node = sim->nodes[0];
    const char *job = "main/reference";
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct definition definition;
    if (!sim_inspect_has_job(node, job))
        return false;
    sim_inspect_definition(node, job, &arena, &definition);
    return sim_inspect_job(node, job).is_at_most_once || sim->jobs->lacks_secret ||
           !sim_inspect_selects_a_node(node, job) || !getpwnam(definition.user);
}

// Checks the history. A claim of a deleted job counts as abandoned only after three minutes.
static void check_history(struct trial *trial)
{
    const struct control_request request = {
        .kind = CONTROL_RUNS, .job = "main/job", .run = "", .limit = 1000, .until_ms = trial->compared_ms};
    char due[32];
    for (int minute = 0; minute < 5 && !trial->sim->failure[0]; minute++) {
        trial->open_ms = 0;
        scenario_request(trial->sim->nodes[0], &request, check_row, trial);
        if (!trial->open_ms || is_blocked(trial->sim))
            return;
        sim_run(trial->sim, MINUTES(1));
    }
    sim_time_text(trial->open_ms, due);
    sim_fail(trial->sim, "%s has no outcome", due);
}

static bool run_case(const struct job_samples *samples, size_t number, bool is_loud)
{
    struct trial trial = {.samples = samples};
    for (size_t i = 0; i < COUNT_OF(ONCE_FAILED); i++)
        if (ONCE_FAILED[i].number == number)
            trial.edits = ONCE_FAILED[i].edits;
    begin(&trial, number + 1, is_loud);
    draw_job(&trial);
    change_apart(&trial, number);
    if (!trial.sim->failure[0])
        compare_with_reference(&trial);
    check_repeats(&trial);
    check_history(&trial);
    const bool is_ok = !trial.sim->failure[0];
    if (!is_ok)
        print_error("KATYDID_CASES=%zu,1: %s\n%.*s", number, trial.sim->failure, (int)trial.log.size,
                    (const char *)trial.log.data);
    buffer_deinit(&trial.log);
    sim_free(trial.sim);
    return is_ok;
}

static void concurrent_operations_merge_to_a_working_job(void **state)
{
    (void)state;
    struct job_samples samples;
    job_samples_init(&samples);
    char *cases = getenv("KATYDID_CASES");
    const size_t first = cases ? strtoul(cases, &cases, 10) : 0;
    const size_t count = cases && *cases ? strtoul(cases + 1, NULL, 10) : samples.count;
    size_t failed_count = 0;
    for (size_t i = 0; i < count; i++)
        failed_count += !run_case(&samples, first + i, count == 1);
    for (size_t i = 0; !cases && i < COUNT_OF(ONCE_FAILED); i++)
        failed_count += !run_case(&samples, ONCE_FAILED[i].number, false);
    job_samples_deinit(&samples);
    assert_int_equal(failed_count, 0);
}

// The deletion empties the owner's attempt table, and its takeover then brings back a claim without results.
static void a_voided_deletion_repeats_no_run_of_the_cut_off_owner(void **state)
{
    (void)state;
    for (uint64_t cut_s = 28; cut_s < 42; cut_s += 2) { // one claim covers 14 s
        struct trial trial = {0};
        begin(&trial, 1, false);
        struct sim *sim = trial.sim;
        define(&trial, sim->nodes[0], "every: 7s", "catch_up: all\nnode: n1");
        sim_run(sim, SECONDS(cut_s));
        sim_net_isolate(sim, 0);
        adopt(&trial, sim->nodes[3]);
        sim_run(sim, SECONDS(15));
        put_removal(&trial, sim->nodes[0]);
        sim_run(sim, SECONDS(25));
        sim_net_heal_all(sim);
        trial.healed_ms = sim_wall_ms(sim);
        sim_run(sim, SETTLE_MS);
        assert_true(records_at(sim->nodes[0]).is_defined);
        check_repeats(&trial);
        assert_string_equal(sim->failure, "");
        buffer_deinit(&trial.log);
        sim_free(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(concurrent_operations_merge_to_a_working_job),
        cmocka_unit_test(a_voided_deletion_repeats_no_run_of_the_cut_off_owner),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
