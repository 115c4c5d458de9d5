// step_inquiry.c - the decisions that need the state of a chain run: a step with several inputs is not
// reached, a join runs in a later pass, and the first job of a serial chain is no longer busy.
#include "node/core/event.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/backlog.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/signer_check.h"
#include "node/core/requests/chains/chain_tally.h"
#include "node/core/requests/reconcile/inquiry_rule.h"
#include "node/core/requests/runs/run_tally.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/triggers/dead_path.h"
#include "node/core/scheduling/triggers/dependency_trigger.h"
#include "node/ledger/row_accessors.h"
#include "proto/base/time_units.h"

#include <string.h>

struct chain_subject chain_subject_of(const struct inquiry *inquiry)
{
    return (struct chain_subject){inquiry->subject.job,
                                  {.time_ms = inquiry->subject.due_ms, .cause = inquiry->subject.cause},
                                  inquiry->kind == INQUIRY_STEP ? CHAIN_UP_TO_JOB : CHAIN_WHOLE};
}

// Returns the inquiry's job if this node decides on its runs, or may come to.
static struct job *find_job(const struct ingest *ingest, const struct inquiry *inquiry)
{
    struct job *job = jobs_find(ingest->jobs, inquiry->subject.job);
    return job && job->row && !job->spec.is_per_node &&
                   (backlog_is_responsible(job) || owner_is_replica(ingest->jobs, job))
               ? job
               : NULL;
}

static void read_tally(struct chain_tally *tally, const struct ingest *ingest, const struct inquiry *inquiry,
                       struct answer *answer)
{
    const struct chain_subject subject = chain_subject_of(inquiry);
    chain_tally_select(ingest, &subject, &answer->history);
    tally_group(ingest, answer, &answer->history, NULL);
    chain_tally_init(tally, ingest, &subject, &answer->history);
}

// --- one step ---

static enum inquiry_next_step ask_step(struct ingest *ingest, struct inquiry *inquiry,
                                       struct inquiry_query *query)
{
    const struct dead_path_question *question = inquiry->detail;
    const struct chain_subject subject = chain_subject_of(inquiry);
    const struct job *job = find_job(ingest, inquiry);
    // Each further input opens the inquiry again.
    if (!job || question->trigger >= job->trigger_count ||
        ingest->self->now_ms - inquiry->woken_ms > UPSTREAM_UNREACHED_MS ||
        (!question->has_pass &&
         dead_path_is_decided(ingest->schedule, job, question->trigger, &subject.root)))
        return INQUIRY_SETTLED;
    query->filter = chain_tally_query(ingest, &subject, NULL);
    return INQUIRY_ASK;
}

// In a later pass, a join must show the runner also the inputs that have not run again.
static void recall_input(struct ingest *ingest, struct inquiry *inquiry, const struct event_row *row)
{
    const struct dead_path_question *question = inquiry->detail;
    const struct job *job = question->has_pass ? jobs_find_present(ingest->jobs, inquiry->subject.job) : NULL;
    const struct definition_trigger *trigger =
        job ? trigger_by_number(jobs_definition(ingest->jobs, job), question->trigger) : NULL;
    if (trigger && trigger->all && row_occurrence(row) &&
        run_target_of(&row_occurrence(row)->target) == RUN_ANY_NODE &&
        upstream_is_named(trigger, job->name, row_job(row), true) &&
        signer_counts(signer_check(ingest->jobs, row)))
        completions_recall(ingest->sources, row);
}

static enum inquiry_next_step judge_step(struct ingest *ingest, struct inquiry *inquiry,
                                         struct answer *answer)
{
    CLEANUP(chain_tally_deinit) struct chain_tally tally = {0};
    const struct dead_path_question *question = inquiry->detail;
    struct job *job = find_job(ingest, inquiry);
    if (!job)
        return INQUIRY_SETTLED;
    JOBS_WORK_ON(ingest->jobs, job);
    read_tally(&tally, ingest, inquiry, answer);
    const struct chain_step *step = &tally.steps[0];
    if (step->state == STEP_UNREACHED && !step->run_count && backlog_is_responsible(job)) {
        dead_path_write(ingest->schedule, job, step->trigger, &step->input);
        return INQUIRY_SETTLED;
    }
    if (step->state == STEP_DUE_AGAIN)
        dependency_trigger_join_again(ingest->schedule, job, step->trigger, &step->input.root);
    const bool is_undecided = step->state != STEP_OUTSIDE && step->state < STEP_IN_PROGRESS;
    return is_undecided && question->is_pressing ? INQUIRY_WAIT : INQUIRY_SETTLED;
}

const struct inquiry_rule STEP_RULE = {ask_step,
                                       judge_step,
                                       recall_input,
                                       .patience_count = 3,
                                       .parallel_count = 2,
                                       .wait_min_ms = 2000,
                                       .wait_max_ms = 5 * MINUTE_MS};

// --- one chain run at a time ---

static enum inquiry_next_step release(struct ingest *ingest, struct inquiry *inquiry)
{
    struct job *job = jobs_find(ingest->jobs, inquiry->subject.job);
    JOBS_WORK_ON(ingest->jobs, job);
    *(bool *)inquiry->detail = false;
    if (job && job->row) {
        backlog_wake(&ingest->schedule->backlogs, job, 0);
        schedule_job(ingest->schedule, job);
    }
    return INQUIRY_SETTLED;
}

static enum inquiry_next_step ask_chain(struct ingest *ingest, struct inquiry *inquiry,
                                        struct inquiry_query *query)
{
    const struct chain_subject subject = chain_subject_of(inquiry);
    const struct job *job = find_job(ingest, inquiry);
    if (!job || !job->spec.is_serial_chain)
        return release(ingest, inquiry);
    query->filter = chain_tally_query(ingest, &subject, NULL);
    query->wants_steps = true;
    if (ingest->sources->completions.rewired_ms > subject.root.time_ms) // the graph may lack listed steps
        memset(&query->filter.chain.steps, 0xff, sizeof query->filter.chain.steps);
    return INQUIRY_ASK;
}

// A further pass of the job itself waits for this inquiry, so then only the runs in progress count.
static enum inquiry_next_step judge_chain(struct ingest *ingest, struct inquiry *inquiry,
                                          struct answer *answer)
{
    CLEANUP(chain_tally_deinit) struct chain_tally tally = {0};
    read_tally(&tally, ingest, inquiry, answer);
    const bool is_reopened = tally.steps[0].state != STEP_ENDED;
    for (const struct chain_step *step = tally.steps + 1; step < tally.steps + tally.count; step++)
        if (step->is_member && step->state != STEP_OUTSIDE && step->state != STEP_ENDED &&
            (!is_reopened || step->run_count))
            return INQUIRY_WAIT;
    return inquiry->state == INQUIRY_OUTDATED || (!is_reopened && tally.first && tally.status == LEDGER_OPEN)
               ? INQUIRY_WAIT
               : release(ingest, inquiry);
}

const struct inquiry_rule CHAIN_RULE = {ask_chain,           judge_chain,        .patience_count = 3,
                                        .parallel_count = 2, .wait_min_ms = 200, .wait_max_ms = 5000};
