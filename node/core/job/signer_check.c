#include "node/core/job/signer_check.h"

#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "crdt/node_directory.h"
#include "node/calendar/due_times.h"
#include "node/core/job/jobs.h"
#include "node/core/job/start_time_jitter.h"
#include "node/core/state/self.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/row_accessors.h"

// Returns true if no owner would start the row's runs any more. That also holds while the job is stopped.
static bool is_too_old(const struct jobs *jobs, const struct job *job, const struct event_row *row)
{
    const struct ledger_occurrence *of = row_occurrence(row);
    const int64_t wall_ms = jobs->self->wall_ms, last_ms = row_last_due_ms(row);
    if (!job || !job->row || of->incarnation < job->incarnation || job->spec.is_paused || job->spec.is_denied)
        return true;
    if (of->trigger == OCCURRENCE_RUN_REQUEST) {
        const struct table_record *request =
            table_find_record(&jobs->self->table, &(struct record_id){of->cause});
        return !request || request->until_ms < wall_ms;
    }
    if (of->schedule_version != job->spec.schedule_version || of->trigger >= job->trigger_count ||
        of->trigger >= jobs_definition(jobs, job)->trigger_count)
        return of->schedule_version < job->spec.schedule_version;
    if (!of->due_ms) // the time of the cause is unknown, and only a summary waits for its window to close
        return row_is_summary(row);
    const struct definition *definition = jobs_definition(jobs, job);
    const struct definition_trigger *trigger = &definition->triggers[of->trigger];
    const struct due *compiled = job->triggers[of->trigger].compiled;
    const int64_t window_ms =
        trigger->kind == DEFINITION_AT && trigger->expires_ms
            ? (int64_t)trigger->expires_ms
            : definition_catch_up_ms(definition, compiled ? due_period_ms(compiled, last_ms) : INT64_MAX);
    return last_ms <= wall_ms - MAX_OF(window_ms, (int64_t)START_TIME_LATE_MS);
}

// Returns the highest verdict among all versions of the job. A node that was offline or has joined since
// lacks some of them. The versions that it has say until when those may have selected other nodes.
static enum signer_verdict judge_by_versions(const struct table_job *versions, uint64_t incarnation,
                                             const struct signer_statement *statement,
                                             const struct directory_node *signer)
{
    enum signer_verdict verdict = SIGNER_REFUSED;
    int64_t until_ms = INT64_MAX, unknown_ms = 0, recreated_ms = 0, selected_ms = 0;
    const struct table_record *newer = NULL;
    for (const struct table_record *record = NULL;
         verdict != SIGNER_SELECTED && (record = table_job_next_record(versions, record));) {
        if (!table_record_counts(record) ||
            (record->kind != TABLE_RECORD_DEFINITION && record->kind != TABLE_RECORD_DELETE))
            continue;
        const int64_t signed_ms = stamp_wall_ms(record->stamp);
        if (newer && (record->incarnation != newer->incarnation || record->version + 1 < newer->version))
            unknown_ms = MAX_OF(unknown_ms, selected_ms);
        if (record->incarnation >= incarnation)
            recreated_ms = record->incarnation > incarnation ? signed_ms : 0;
        selected_ms = 0;
        if (record->kind == TABLE_RECORD_DEFINITION) {
            CLEANUP(arena_deinit) struct arena arena = {0};
            struct definition definition;
            table_record_definition(record, &arena, &definition);
            const enum signer_verdict own =
                signer_judge(statement, signer, &definition, MAX_OF(until_ms, signed_ms));
            verdict = MAX_OF(verdict, own);
            selected_ms = stamp_wall_ms(definition.nodes_since);
        }
        until_ms = signed_ms;
        newer = record;
    }
    unknown_ms = MAX_OF(unknown_ms, MAX_OF(selected_ms, recreated_ms));
    const enum signer_verdict by_unknown = signer_judge(statement, signer, NULL, unknown_ms);
    return MAX_OF(verdict, by_unknown);
}

enum signer_verdict signer_check(const struct jobs *jobs, const struct event_row *row)
{
    const struct ledger_occurrence *of = row_occurrence(row);
    if (!of || node_id_equal(&row->signer, &jobs->self->id))
        return SIGNER_SELECTED;
    struct signer_statement statement = signer_statement_of(row);
    if (statement.is_for_other_node)
        return SIGNER_REFUSED;
    const struct directory_node *signer = directory_find(&jobs->self->directory, &row->signer);
    const struct job *job = jobs_find(jobs, of->job);
    const struct table_job *versions = job && job->row ? job->row : jobs_row(jobs, of->job);
    if (!signer || !versions || of->incarnation > versions->incarnation)
        return SIGNER_NOT_YET;
    // Nearly every record is decided by the current version, which needs no decoding.
    if (job && job->row && versions->active &&
        ((job->spec.runs_anywhere && !signer->is_worker) ||
         signer_judge(&statement, signer, jobs_definition(jobs, job), INT64_MAX) == SIGNER_SELECTED))
        return SIGNER_SELECTED;
    statement.is_too_old = statement.is_open_to_all && versions->active ? is_too_old(jobs, job, row) : true;
    return judge_by_versions(versions, of->incarnation, &statement, signer);
}
