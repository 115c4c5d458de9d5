#include "node/core/scheduling/scheduler/item_lists.h"

#include <stdio.h>

#include "crdt/job_table.h"
#include "node/core/event.h"
#include "node/core/jobs/causes/upstream_proof.h"
#include "node/core/jobs/content/content.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/replication/ledger.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/definition_validator.h"
#include "node/ledger/row_accessors.h"

void lists_on_piece(struct schedule *schedule, const struct frame *piece)
{
    if (piece->ok)
        buffer_clear(&schedule->runs->lists);
    buffer_add(&schedule->runs->lists, piece->data.data, piece->data.size);
}

void lists_store(struct schedule *schedule, const struct job *job, struct frame *ended)
{
    CLEANUP(buffer_deinit) struct buffer lists = schedule->runs->lists;
    schedule->runs->lists = (struct buffer){0};
    if (!job || !ended->result.lists.size_bytes)
        return;
    if (content_ref_matches(&ended->result.lists, buffer_view(&lists))) {
        content_put_files(&schedule->ledger->contents, job, buffer_view(&lists));
        return;
    }
    ended->result.lists = (struct content_ref){0};
    frame_add_reason(ended, REASON_CONST(LISTS_LOST));
    if (ended->result.status == LEDGER_OK)
        ended->result.status = LEDGER_LOST;
}

struct lists_source lists_find(const struct schedule *schedule, const struct job *job,
                               const struct attempts_key *key)
{
    CLEANUP(run_version_deinit) struct run_version version = {0};
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct lists_source source = {0};
    if (!run_version_init(&version, schedule->jobs, job, key, 1) || !definition_has_each(version.definition))
        return source;
    snprintf(source.job, sizeof source.job, "%s", version.definition->each.job);
    const struct table_run_request *request = jobs_find_request(schedule->jobs, &key->cause);
    if (request) {
        source.list = request->body.list;
        source.is_known = source.list.content.size_bytes > 0;
    } else {
        struct event_row row = completions_find_row(schedule->sources, job, key, source.job);
        source.node = row.signer;
        source.is_known = row.envelope.size && row_decode(&arena, &row);
        if (source.is_known && row.kind == EVENT_ROW_RESULT)
            source.list =
                values_list_of(row.is.result.values, &row.is.result.lists, version.definition->each.key);
    }
    source.problem = source.is_known ? validator_check_list(version.definition, &source.list)
                                     : reason_make(REASON_LIST_WITHOUT_UPSTREAM, source.job);
    return source;
}

bool lists_are_mixed(const struct job *job, const struct attempts_key *run)
{
    const enum ledger_status ok = LEDGER_OK;
    uint64_t tag = 0;
    for (const struct attempts_row *task = NULL; (task = attempts_next_task(&job->attempts, run, task));) {
        const struct attempt *success = FIND_BY(task->attempts, task->attempt_count, status, &ok);
        if (!success)
            continue;
        if (tag && success->list_tag != tag)
            return true;
        tag = success->list_tag;
    }
    return false;
}
