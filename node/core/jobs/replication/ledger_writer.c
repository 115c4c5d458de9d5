#include "node/core/jobs/replication/ledger_writer.h"

#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/job_outcomes.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/replication/ledger.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/circuit_breaker.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/limits.h"
#include "proto/record/incarnation.h"
#include "proto/record/ledger_records.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void ledger_writer_deinit(struct ledger_writer *writer)
{
    arena_deinit(&writer->copies);
    free(writer->claims);
    free(writer->results);
    free(writer->skips);
    free(writer->cursors);
    *writer = (struct ledger_writer){0};
}

// Empties the lists of items to write. After a burst the arrays can reach half a megabyte and are freed;
// otherwise they are kept for reuse.
void ledger_writer_clear(struct ledger_writer *writer)
{
    size_t count = writer->claim_count + writer->result_count + writer->skip_count + writer->cursor_count;
    if (count > LIMIT_LEDGER_ITEM_COUNT_MAX)
        ledger_writer_deinit(writer);
    arena_deinit(&writer->copies);
    writer->claim_count = writer->result_count = writer->skip_count = writer->cursor_count = 0;
}

void ledger_writer_claim(struct ledger *ledger, struct job *job, const struct ledger_claim *claim)
{
    assert(claim->count > 0 && claim->attempt > 0 && claim->epoch.number > 0);
    assert(node_id_equal(&claim->epoch.node, &ledger->self->id)); // a node claims only under its own epoch
    struct ledger_claim *kept =
        APPEND(ledger->writer.claims, ledger->writer.claim_count, ledger->writer.claim_capacity);
    *kept = *claim;
    kept->steps.data = arena_keep(&ledger->writer.copies, claim->steps.data, claim->steps.size);
    attempts_claim(&job->attempts, claim);
}

// Opens an inquiry (runs/record_closer.c) if the tasks of a failed fan-out run may all have succeeded. That
// can follow from a task's late success, or from a failure of the run that was written without that success.
static void note_late_task(struct jobs *jobs, const struct job *job, const struct ledger_result *result)
{
    enum { GATHER_MS = 1000, AGE_MAX_MS = 24 * 3600 * 1000 };
    struct ledger_occurrence run = result->occurrence;
    if (!job->spec.fanout_kind || job->spec.fanout_kind == SPREAD_TASKS ||
        jobs_is_task(job, &run.target) != (result->status == LEDGER_OK))
        return;
    run.target = (struct node_id){{0}};
    const struct attempts_key key = attempts_key_of(&run, run.due_ms);
    const struct attempts_row *row = attempts_find(&job->attempts, &key);
    if (row ? ledger_status_is(run_status_so_far(row), LEDGER_IS_PROBLEM)
            : result->ended_ms > jobs->self->wall_ms - AGE_MAX_MS)
        inquiry_open(jobs->self, INQUIRY_LATE_TASKS, &run, GATHER_MS, 0);
}

void ledger_writer_apply_result(struct jobs *jobs, struct job *job, const struct ledger_result *result,
                                const struct node_id *signer)
{
    attempts_result(&job->attempts, result, signer);
    if (job->breaker && !jobs_is_task(job, &result->occurrence.target))
        breaker_result(job->breaker, result);
    outcomes_add_result(jobs, job, result);
    outliers_add_result(jobs, job, result, signer);
    note_late_task(jobs, job, result);
}

void ledger_writer_write_result(struct ledger *ledger, const struct ledger_result *result)
{
    assert(result->count > 0 && result->status != LEDGER_OPEN);
    // The metrics count the tasks of a fan-out run, but not the run itself, which executes no command.
    if (!result->is_summary &&
        !jobs_is_fanout(jobs_find(ledger->jobs, result->occurrence.job), &result->occurrence.target))
        *metrics_outcome(&ledger->self->metrics, result->status, result->reason) += result->count;
    struct ledger_result *kept =
        APPEND(ledger->writer.results, ledger->writer.result_count, ledger->writer.result_capacity);
    // A due time in the future means that the run started while the clock was ahead, and the clock has since
    // gone back.
    ledger->self->clock.has_future |= result->occurrence.due_ms > ledger->self->wall_ms + CLOCK_BACK_MS;
    *kept = *result;
    struct arena *copies = &ledger->writer.copies;
    kept->reason = arena_keep(copies, result->reason, strlen(result->reason) + 1);
    kept->absent = arena_keep(copies, result->absent, result->absent_count * sizeof *result->absent);
    kept->values.data = arena_keep(copies, result->values.data, result->values.size);
    kept->cause_record.data = arena_keep(copies, result->cause_record.data, result->cause_record.size);
    kept->late_ms = arena_keep(copies, result->late_ms, (result->count - 1) * sizeof *result->late_ms);
    kept->took_ms = arena_keep(copies, result->took_ms, (result->count - 1) * sizeof *result->took_ms);
}

void ledger_writer_write_skip(struct ledger *ledger, const struct ledger_skip *skip)
{
    assert(skip->count > 0 && skip->status != LEDGER_OPEN && skip->status != LEDGER_OK);
    struct ledger_skip *kept =
        APPEND(ledger->writer.skips, ledger->writer.skip_count, ledger->writer.skip_capacity);
    *kept = *skip;
    struct arena *copies = &ledger->writer.copies;
    kept->reason = arena_keep(copies, skip->reason, strlen(skip->reason) + 1);
    kept->cause_record.data = arena_keep(copies, skip->cause_record.data, skip->cause_record.size);
}

void ledger_writer_apply_skip(const struct jobs *jobs, struct job *job, const struct ledger_skip *skip)
{
    attempts_skip(&job->attempts, skip);
    if (job->breaker && !jobs_is_task(job, &skip->occurrence.target))
        breaker_skip(job->breaker, skip);
    outcomes_add_skip(jobs, job, skip);
}

void ledger_writer_cursor(struct ledger *ledger, const struct job *job, uint16_t trigger, int64_t decided_ms)
{
    assert(incarnation_exists(job->incarnation)); // peers reject any other cursor
    struct ledger_cursor cursor = {.incarnation = job->incarnation,
                                   .schedule_version = jobs_key(ledger->jobs, job, trigger).schedule_version,
                                   .trigger = trigger,
                                   .target = jobs_target(ledger->jobs, job),
                                   .decided_ms = decided_ms,
                                   .epoch = job->ownership.epoch};
    if (trigger < job->trigger_count && job->triggers[trigger].cursor.claimed_ms <= decided_ms) {
        cursor.claimed_ms = job->triggers[trigger].cursor.claimed_ms;
        cursor.local_ms = job->triggers[trigger].cursor.local_ms;
    }
    snprintf(cursor.job, sizeof cursor.job, "%s", job->name);
    *APPEND(ledger->writer.cursors, ledger->writer.cursor_count, ledger->writer.cursor_capacity) = cursor;
}
