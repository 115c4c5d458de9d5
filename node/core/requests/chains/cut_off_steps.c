// cut_off_steps.c - records the steps that an edit or `rm` has cut off from a chain run in progress.
//
// No trigger leads to such a step any more, so no owner decides on it. Its record is an input for the steps
// after it, and so the clean-up follows. It is written only when all else has ended, because the step's
// former inputs are not known. Several peers may write it, under the same occurrence.
#include "crdt/job_table.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/backlog.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/run/skip_writer.h"
#include "node/core/requests/chains/chain_tally.h"
#include "node/core/requests/reconcile/inquiry_rule.h"
#include "node/core/requests/runs/run_tally.h"
#include "node/ledger/chain_key.h"

#include <string.h>

enum { STAND_IN_MS = 4000 }; // time for the step's owner to write the record

// The subject's job only decides its turn. Only the claims tell which chains it has begun, so all
// jobs are searched.
static enum inquiry_next_step ask(struct ingest *ingest, struct inquiry *inquiry, struct inquiry_query *query)
{
    const struct chain_subject subject = chain_subject_of(inquiry);
    query->filter = chain_tally_query(ingest, &subject, NULL);
    memset(&query->filter.chain.steps, 0xff, sizeof query->filter.chain.steps);
    query->wants_steps = true;
    return INQUIRY_ASK;
}

// Returns false if no record can be written, because the job table has forgotten the step.
static bool write_skip(struct ingest *ingest, const struct chain_tally *tally, const struct chain_step *step)
{
    const struct ledger_root *first = &tally->first->runs[0].result.root;
    const struct table_job *row = jobs_row(ingest->jobs, step->name);
    struct job *job = step->job ? jobs_find(ingest->jobs, step->name) : NULL;
    if (!row || !row->incarnation)
        return false;
    struct ledger_skip skip = {.root = {first->time_ms, first->cause, .parameters = first->parameters},
                               .count = 1,
                               .status = step->status,
                               .reason = step->reason.packed};
    struct attempts_key key = {.schedule_version = 1};
    for (const struct chain_step *other = tally->steps; other < tally->steps + tally->count; other++)
        if (other->is_member && other->run_count)
            ledger_pass_merge(&skip.root.pass, other->runs[0].result.root.pass);
    skip.root.pass.is_partial = false;
    if (job)
        key = jobs_key(ingest->jobs, job, step->edge_count ? step->edges[0].trigger : 0);
    key.target = (struct node_id){{0}};
    key.cause = chain_key_unreached(&skip.root);
    skip.occurrence = attempts_occurrence(step->name, (row->incarnation - 1) | 1, &key);
    skip_write(ingest->runs, job, skip, (struct skip_options){.is_inferred = true});
    return true;
}

// Records the first step that is cut off; those after it may then get outcomes of their own. Returns true if
// the chain run needs another look.
static bool settle(struct ingest *ingest, const struct inquiry *inquiry, const struct chain_tally *tally)
{
    if (!tally->first || !chain_tally_records_cuts(tally) ||
        !FIND_BY(tally->steps, tally->count, is_cut_off, &(bool){true}))
        return false;
    for (const struct chain_step *step = tally->steps; step < tally->steps + tally->count; step++)
        if (step->is_member && step->state != STEP_OUTSIDE && step->state != STEP_ENDED)
            return true;
    for (size_t i = 0; i < tally->order_count; i++) {
        const struct chain_step *step = &tally->steps[tally->order[i]];
        if (!step->is_cut_off)
            continue;
        const bool is_turn = !step->job || backlog_is_responsible(step->job) ||
                             ingest->self->now_ms >= inquiry->woken_ms + STAND_IN_MS;
        if (!is_turn)
            return true;
        uint32_t *written = inquiry->detail;
        if (*written == chain_key_step(step->name)) // the history does not keep it
            return false;
        if (write_skip(ingest, tally, step)) {
            *written = chain_key_step(step->name);
            return true;
        }
    }
    return false;
}

static enum inquiry_next_step judge(struct ingest *ingest, struct inquiry *inquiry, struct answer *answer)
{
    CLEANUP(hash_index_deinit) struct hash_index firsts = {0}, seen = {0};
    struct chain_subject subject = chain_subject_of(inquiry);
    struct history *history = &answer->history;
    bool is_open = false;
    chain_tally_select(ingest, &subject, history);
    tally_group(ingest, answer, history, NULL);
    for (size_t i = 0; i < history->step_count; i++)
        hash_index_put(&firsts, history->steps[i] >> 32, 1);
    for (size_t i = 0; i < history->count; i += 1 + history->items[i].task_count) {
        CLEANUP(chain_tally_deinit) struct chain_tally tally = {0};
        subject.job = history->items[i].job;
        const uint32_t key = chain_key_step(subject.job);
        if (!hash_index_get(&firsts, key) || hash_index_get(&seen, key))
            continue;
        hash_index_put(&seen, key, 1);
        chain_tally_init(&tally, ingest, &subject, history);
        is_open |= settle(ingest, inquiry, &tally);
    }
    return is_open ? INQUIRY_WAIT : INQUIRY_SETTLED;
}

const struct inquiry_rule CUT_OFF_RULE = {ask,
                                          judge,
                                          .patience_count = 3,
                                          .parallel_count = 1,
                                          .interval_ms = 50,
                                          .wait_min_ms = 1000,
                                          .wait_max_ms = 15000};
