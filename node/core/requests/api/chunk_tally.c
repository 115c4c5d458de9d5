#include "node/core/requests/api/chunk_tally.h"

#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/scheduling/scheduler/task_backlog.h"
#include "proto/record/definition.h"

#include <stdlib.h>

#define MODULE chunk_tally

enum { RESULT_DELAY_MS = 60000 }; // how long after the end of its chunk a task's result is still expected

bool chunk_tally_applies(const struct job *job)
{
    return job && job->row && job->spec.fanout_kind == SPREAD_TASKS;
}

const struct chunk_cache *chunk_cache_get(const struct jobs *jobs, struct job *job)
{
    if (job->chunk && hash_equal(&job->chunk->tally.definition, &job->spec.definition_id))
        return job->chunk;
    const size_t decoded_count = jobs_decoded_count(jobs);
    const struct definition *definition = jobs_definition(jobs, job);
    const struct task_list *list = &definition->batch;
    struct chunk_cache cache = {.submission = list->submission,
                                .round = list->round,
                                .first_task = list->items[0].number,
                                .last_task = list->items[list->count - 1].number,
                                .tally.definition = job->spec.definition_id};
    name_join_job(definition->namespace_name, list->name, cache.batch);
    jobs_rewind_decoded(jobs, decoded_count);
    free(job->chunk);
    return OWN(job, chunk) = base_copy(&cache, sizeof cache);
}

struct control_chunk chunk_tally_recall(const struct api *api, struct job *job)
{
    if (task_backlog_is_untouched(api->ingest->schedule, job))
        return (struct control_chunk){.definition = job->spec.definition_id,
                                      .state = CONTROL_CHUNK_UNTOUCHED};
    return chunk_cache_get(api->jobs, job)->tally;
}

bool chunk_tally_accept(struct job *job, const struct control_chunk *tally)
{
    for (size_t i = 0; i < SPREAD_COUNT_MAX; i++)
        if (tally->statuses.of[i] > (tally->state == CONTROL_CHUNK_UNTOUCHED ? LEDGER_OPEN : LEDGER_OK))
            return false;
    if (!job->chunk || !hash_equal(&job->chunk->tally.definition, &tally->definition))
        return false;
    OWN(job, chunk)->is_verified = false;
    OWN(job, chunk)->tally = tally->state == CONTROL_CHUNK_FINAL
                                 ? *tally
                                 : (struct control_chunk){.definition = tally->definition};
    return true;
}

int64_t chunk_earlier_ms(int64_t a_ms, int64_t b_ms)
{
    return a_ms && b_ms ? MIN_OF(a_ms, b_ms) : a_ms + b_ms;
}

// Returns the row of the tasks that have no record, given the run of their chunk, which may be NULL.
static struct control_run unclaimed_row(struct api *api, const struct job *job,
                                        const struct history_item *run, struct api_row_texts *texts)
{
    const struct control_run whole = run ? api_run_row(api, run, texts) : (struct control_run){0};
    struct control_run row = {
        .status = run_status_of_reply(&whole), .exit_code = -1, .ended_ms = whole.ended_ms};
    if (row.status == LEDGER_OPEN) {
        row.reason = jobs_diagnostic(api->jobs, job);
    } else if (reason_find(whole.reason, REASON_FANOUT_CANCELLED)) {
        row.status = LEDGER_CANCELLED;
        row.reason = REASON_CONST(CANCELLED_BEFORE_START);
    } else if (reason_find(whole.reason, REASON_FANOUT_TOO_LONG)) {
        row.status = LEDGER_MISSED;
        row.reason = REASON_CONST(REQUEST_EXPIRED_IN_QUEUE);
    } else if (row.status != LEDGER_OK) { // the chunk never began, or the task's records have been deleted
        row.status = run_task_has_failed(row.status) ? LEDGER_LOST : row.status;
        row.reason = whole.reason;
    }
    return row;
}

// No owner closes a claim once its chunk has ended.
struct control_run chunk_tally_row(struct api *api, struct chunk_rows *rows, size_t place)
{
    const struct control_run *unclaimed = &rows->unclaimed;
    struct control_run row =
        rows->items[place] ? api_run_row(api, rows->items[place], &rows->texts) : *unclaimed;
    const bool is_known_to_run = row.started_ms && !row.ended_ms;
    if (run_status_of_reply(&row) == LEDGER_OPEN && !is_known_to_run && unclaimed->status != LEDGER_OPEN &&
        api->self->wall_ms - unclaimed->ended_ms > RESULT_DELAY_MS) {
        rows->texts.reason = reason_make(REASON_OUTCOME_UNKNOWN, row.node);
        row.status = unclaimed->status == LEDGER_OK ? LEDGER_OK : LEDGER_LOST;
        row.reason = unclaimed->status == LEDGER_OK ? "" : rows->texts.reason.packed;
        row.is_retrying = false;
    }
    return row;
}

static void add_result(struct control_chunk *tally, size_t index, const struct control_run *row)
{
    tally->statuses.of[index] = (uint8_t)run_status_of_reply(row);
    tally->started_ms = chunk_earlier_ms(tally->started_ms, row->started_ms);
    tally->ended_ms = MAX_OF(tally->ended_ms, row->ended_ms);
    if (!row->started_ms || !row->ended_ms)
        return;
    tally->timed_count++;
    tally->held_ms += (uint64_t)MAX_OF(row->ended_ms - chunk_earlier_ms(row->claimed_ms, row->started_ms), 0);
}

// Returns the highest state that a tally with this task can have.
static enum control_chunk_state state_with(const struct answer *answer, const struct control_run *row)
{
    const enum ledger_status status = run_status_of_reply(row);
    if (status == LEDGER_OK)
        return CONTROL_CHUNK_FINAL;
    if (status == LEDGER_OPEN && row->has_run)
        return CONTROL_CHUNK_ACTIVE;
    if (answer->unreachable_count || answer->local)
        return CONTROL_CHUNK_PARTIAL;
    return status == LEDGER_OPEN || status == LEDGER_LOST ? CONTROL_CHUNK_CURRENT : CONTROL_CHUNK_FINAL;
}

struct control_chunk chunk_tally_fold(struct api *api, struct answer *answer, struct job *job,
                                      struct chunk_rows *ret_rows)
{
    struct control_chunk tally = {.definition = job->spec.definition_id};
    *ret_rows = (struct chunk_rows){0};
    api_sort_history(api, answer, &answer->history);
    for (size_t i = answer->history.count; i-- > 0;)
        ret_rows->items[spread_task_of(&answer->history.items[i].key.target).number] =
            &answer->history.items[i];
    ret_rows->unclaimed = unclaimed_row(api, job, ret_rows->items[0], &ret_rows->run_texts);
    tally.state = ret_rows->unclaimed.status == LEDGER_OPEN ? CONTROL_CHUNK_CURRENT : CONTROL_CHUNK_FINAL;
    for (size_t i = 0, count = jobs_definition(api->jobs, job)->batch.count; i < count; i++) {
        const struct control_run row = chunk_tally_row(api, ret_rows, i + 1);
        add_result(&tally, i, &row);
        tally.state = MIN_OF(tally.state, state_with(answer, &row));
    }
    if (chunk_tally_accept(job, &tally))
        OWN(job, chunk)->is_verified = true;
    return tally;
}
