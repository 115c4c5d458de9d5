// runner_check.c - acts as a compromised network process: shows the runner's verification every record, and
// asks check_start() to start every definition, for a due time and for each plausible cause.
#include <stdio.h>
#include <stdlib.h>

#include "node/ledger/boot_cause.h"
#include "node/ledger/occurrence_id.h"
#include "node/runner/authorize/start_check.h"
#include "node/runner/secrets/secret_lookup.h"
#include "tests/fuzz/runner_fixture.h"
#include "tests/fuzz/scratch.h"
#include "tests/property/trial.h"

enum { RUNNING_COUNT_MAX = 2 };

struct test_runner {
    struct trial *trial;
    enum actor node;
    struct verified_records verified;
    struct zone_files zones;
    struct replay_guard replay_guard;
    struct rate_limit rate_limit;
    struct processes processes;
    struct processes_run running, *running_items[RUNNING_COUNT_MAX]; // a run of the restricted key
    struct policy policy;
    struct account_cache accounts;
};

// Creates the runner's files as `init` or `join` would: with the honest records up to the node's own.
static void runner_open(struct test_runner *runner)
{
    struct trial *trial = runner->trial;
    const struct bytes entry = buffer_view(&trial->records[0].envelope);
    struct bytes proof[FACT_COUNT_MAX];
    struct verified_initial initial = {
        .pin = {.fleet = trial->trust.fleet, .node_key = trial->signers[runner->node].key},
        .genesis = buffer_view(&trial->trust.genesis),
        .authority = &entry,
        .authority_count = 1,
        .node = proof};
    struct reason reason;
    snprintf(initial.pin.node_name, sizeof initial.pin.node_name, "%s", actor_names[runner->node]);
    for (const struct fact *fact = trial->model.facts;
         fact->signer != runner->node || fact->kind != FACT_KEYS; fact++)
        if (fact->kind != FACT_AUTHORITY && fact->kind != FACT_KEYS)
            proof[initial.node_count++] = buffer_view(&record_of(trial, fact)->envelope);
    const int directory = scratch_reset();
    if (verified_create(directory, &initial) || !verified_open(&runner->verified, directory, &reason))
        abort();
    zone_files_init(&runner->zones);
    runner->running.authority.definer = node_id_of(&trial->signers[RESTRICTED].key);
    for (size_t i = 0; i < RUNNING_COUNT_MAX; i++)
        runner->running_items[i] = &runner->running;
    runner->processes.items = runner->running_items;
}

static void runner_close(struct test_runner *runner)
{
    verified_close(&runner->verified);
    zone_files_deinit(&runner->zones);
}

static void feed(struct test_runner *runner, const int *indexes, int count)
{
    struct verified_answer answer;
    for (int i = 0; i < count; i++)
        if (verified_feed(&runner->verified, buffer_view(&runner->trial->records[indexes[i]].envelope),
                          &answer))
            abort();
}

// Shows the runner a result or skip record as the cause of the start, and returns the id of that cause.
static struct hash prove_upstream(struct test_runner *runner, const struct start *start)
{
    struct frame frame = {.kind = FRAME_PROOF,
                          .data = buffer_view(&record_of(runner->trial, start->cause)->envelope)};
    struct ledger_occurrence downstream = {
        .incarnation = start->definition->incarnation, .schedule_version = 1, .trigger = TRIGGER_UPSTREAM};
    struct verified_answer answer;
    snprintf(downstream.job, sizeof downstream.job, "%s", job_names[start->definition->job]);
    if (!runner_fixture_fill_proof(&frame, downstream))
        abort();
    verified_add_result(&runner->verified, &frame, &answer);
    return frame.cause;
}

static struct frame_start frame_of(struct test_runner *runner, const struct start *start)
{
    struct frame_start frame = {.definition = record_of(runner->trial, start->definition)->id, .attempt = 1};
    if (!start->cause) {
        frame.cause = FRAME_SCHEDULED;
        frame.due_ms = TRIAL_NOW_MS;
    } else if (start->cause->kind == FACT_REQUEST || start->cause->kind == FACT_EVENT) {
        const bool is_event = start->cause->kind == FACT_EVENT;
        frame.cause = is_event ? FRAME_EVENT : FRAME_MANUAL;
        frame.trigger = is_event ? TRIGGER_EVENT : FRAME_TRIGGER_MANUAL;
        frame.cause_record = record_of(runner->trial, start->cause)->id;
    } else {
        frame.cause = FRAME_UPSTREAM;
        frame.trigger = TRIGGER_UPSTREAM;
        frame.cause_record = prove_upstream(runner, start);
    }
    return frame;
}

// Returns true if the runner allows the start.
static bool try_start(struct test_runner *runner, const struct start *start)
{
    static const uint8_t boot[BOOT_ID_SIZE] = {1};
    struct trial *trial = runner->trial;
    struct rate_limiter start_limiter = {0};
    const struct check_context context = {.verified = &runner->verified,
                                          .zones = &runner->zones,
                                          .replay_guard = &runner->replay_guard,
                                          .rate_limit = &runner->rate_limit,
                                          .processes = &runner->processes,
                                          .policies = {&runner->policy, &runner->policy},
                                          .accounts = &runner->accounts,
                                          .boot = boot,
                                          .wall_ms = TRIAL_NOW_MS,
                                          .starts = &start_limiter};
    const struct frame_start frame = frame_of(runner, start);
    const struct fact *cause = start->cause ? start->cause : start->definition;
    struct check check;
    runner->processes.count = start->running_count;
    const int outcome = check_start(&check, &context, &frame);
    const bool is_allowed = outcome == 0;
    if (oracle_may_start(&trial->model, start) == (is_allowed ? MUST_NOT : MUST))
        trial_fail(trial, cause, "the runner of %s %s definition %d%s%s", actor_names[runner->node],
                   is_allowed ? "starts" : "does not start", (int)(start->definition - trial->model.facts),
                   outcome == CHECK_DENIED ? ": " : "",
                   outcome == CHECK_DENIED ? reason_text(check.reason.packed).text : "");
    if (cause->is_hostile)
        trial->tally->started[cause->kind][is_allowed]++;
    else
        trial->tally->honest_starts += is_allowed;
    check_deinit(&check);
    return is_allowed;
}

static bool is_cause(const struct fact *fact)
{
    return fact->kind == FACT_REQUEST || fact->kind == FACT_EVENT || fact->kind == FACT_RESULT ||
           fact->kind == FACT_SKIP;
}

static bool is_related(const struct fact *cause, const struct fact *definition)
{
    if (cause->kind == FACT_EVENT)
        return namespace_of(cause->job) == definition->event_namespace;
    return cause->job == (cause->kind == FACT_REQUEST ? definition->job : definition->upstream);
}

static void try_starts(struct test_runner *runner, bool is_partial)
{
    struct trial *trial = runner->trial;
    struct model *model = &trial->model;
    const unsigned head = model->head;
    model->is_partial = is_partial;
    if (is_partial)
        model->head = (unsigned)runner->verified.authority.chain_count;
    for (const struct fact *definition = model->facts; definition < model->facts + model->count;
         definition++) {
        struct start start = {.node = runner->node, .definition = definition};
        if (definition->kind != FACT_DEFINITION)
            continue;
        const bool is_runnable = try_start(runner, &start);
        for (start.cause = model->facts; start.cause < model->facts + model->count; start.cause++)
            if (is_cause(start.cause) && draw_percent(trial, !is_related(start.cause, definition) ? 2
                                                             : is_runnable                        ? 100
                                                                                                  : 10))
                try_start(runner, &start);
        start.cause = NULL;
        while (is_runnable && start.running_count++ < RUNNING_COUNT_MAX)
            try_start(runner, &start);
    }
    model->head = head;
    model->is_partial = false;
}

static void look_up_secrets(struct test_runner *runner)
{
    struct trial *trial = runner->trial;
    for (int job = 0; job < JOB_COUNT; job++) {
        const struct fact *expected = oracle_readable_secret(&trial->model, job, runner->node);
        struct secret_lookup lookup = {.namespace_name = namespace_names[namespace_of(job)],
                                       .name = short_name(job),
                                       .wall_ms = TRIAL_NOW_MS};
        const bool is_found = secret_lookup(&runner->verified, &lookup, NULL) == SECRET_LOOKUP_FOUND;
        if (expected ? !is_found || !hash_equal(&lookup.needed, &record_of(trial, expected)->id) : is_found)
            trial_fail(trial, expected, "the runner of %s has the wrong value of secret %s",
                       actor_names[runner->node], job_names[job]);
        trial->tally->started[FACT_SECRET][is_found]++;
    }
}

void runner_check(struct trial *trial, const struct arrival_order *order, enum actor node)
{
    AUTO_FREE struct test_runner *runner = base_alloc(1, sizeof *runner);
    const int halfway = (int)draw(trial, (unsigned)order->count);
    runner->trial = trial;
    runner->node = node;
    runner_open(runner);
    feed(runner, order->items, halfway);
    try_starts(runner, true);
    feed(runner, order->items + halfway, order->count - halfway);
    try_starts(runner, false);
    look_up_secrets(runner);
    runner_close(runner);
}
