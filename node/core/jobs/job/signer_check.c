#include "node/core/jobs/job/signer_check.h"

#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "crdt/node_directory.h"
#include "gossip/gossip.h"
#include "node/calendar/due_times.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/start_time_jitter.h"
#include "node/ledger/chain_key.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/row_accessors.h"

// Returns true if no owner would start the row's runs any more. That also holds while the job is stopped.
static bool is_too_old(const struct jobs *jobs, const struct job *job, const struct event_row *row)
{
    const struct ledger_occurrence *of = row_occurrence(row);
    const int64_t wall_ms = jobs->self->wall_ms, last_ms = row_last_due_ms(row);
    if (row_is_run_record(row) || (row->kind == EVENT_ROW_SKIP && chain_key_is_unreached(&row->is.skip)))
        return true; // it keeps nothing from starting
    if (!job || !job->row || of->incarnation < job->incarnation || job->spec.is_paused || job->spec.is_denied)
        return true;
    if (of->trigger == OCCURRENCE_RUN_REQUEST) {
        const struct table_record *request =
            table_find_record(&jobs->self->table, &(struct record_id){of->cause});
        return !request || request->until_ms < wall_ms;
    }
    if (!jobs_find_trigger(job, of->schedule_version, of->trigger) ||
        trigger_by_number(jobs_definition(jobs, job), of->trigger)->kind == DEFINITION_NONE)
        return of->schedule_version < job->spec.schedule_version;
    if (!of->due_ms) // the time of the cause is unknown, and only a summary waits for its window to close
        return row_is_summary(row);
    const struct definition *definition = jobs_definition(jobs, job);
    const struct definition_trigger *trigger = trigger_by_number(definition, of->trigger);
    const struct due *compiled = job->triggers[of->trigger].compiled;
    const int64_t window_ms =
        trigger->kind == DEFINITION_AT && trigger->expires_ms
            ? (int64_t)trigger->expires_ms
            : definition_catch_up_ms(definition, compiled ? due_period_ms(compiled, last_ms) : INT64_MAX);
    return last_ms <= wall_ms - MAX_OF(window_ms, (int64_t)START_TIME_LATE_MS);
}

static bool is_peer(const void *context, const char *name, const struct labels *labels, bool is_worker)
{
    (void)context, (void)name, (void)labels;
    return !is_worker;
}

// Returns the job's outline if this node lacks the definition of that version, or NULL.
static const struct table_record *find_newer_outline(const struct jobs *jobs,
                                                     const struct table_job *versions)
{
    const struct table_record *outline =
        fleet_is_attached(jobs->fleet, &jobs->self->id) ? table_job_outline(versions) : NULL;
    return outline && (!versions->active || versions->active->stamp != outline->stamp) ? outline : NULL;
}

// Returns true if this node has followed the job up to that incarnation.
static bool can_judge(const struct table_job *versions, uint64_t incarnation)
{

    if (!versions->is_withdrawn && incarnation <= versions->incarnation)
        return true;
    const struct table_record *outline = table_job_outline(versions);
    return outline && incarnation <= outline->incarnation;
}

// Returns the highest verdict among all versions of the job. A node that was offline or has joined since
// lacks some of them. The versions that it has say until when those may have selected other nodes.
// The versions of an earlier incarnation give no say on `incarnation`, which is 0 to ask about any.
static enum signer_verdict judge_by_versions(const struct table_job *versions, uint64_t incarnation,
                                             const struct signer_statement *statement,
                                             const struct directory_node *signer)
{
    enum signer_verdict verdict = SIGNER_REFUSED;
    int64_t until_ms = INT64_MAX, unknown_ms = 0, recreated_ms = 0, selected_ms = 0, created_ms = 0;
    int64_t deleted_ms = 0;
    const uint64_t subject = incarnation ? incarnation : versions->incarnation;
    const struct table_record *newer = NULL;
    for (const struct table_record *record = NULL;
         verdict != SIGNER_SELECTED && (record = table_job_next_record(versions, record));) {
        if (!table_record_counts(record) ||
            (!table_record_places_job(record) && record->kind != TABLE_RECORD_DELETE))
            continue;
        const int64_t signed_ms = stamp_wall_ms(record->stamp);
        if (newer && (record->incarnation != newer->incarnation || record->version + 1 < newer->version))
            unknown_ms = MAX_OF(unknown_ms, selected_ms);
        if (record->incarnation >= subject)
            recreated_ms = record->incarnation > subject ? signed_ms : 0;
        deleted_ms = recreated_ms ? recreated_ms : deleted_ms;
        selected_ms = 0;
        if (table_record_places_job(record) && record->incarnation >= incarnation) {
            CLEANUP(arena_deinit) struct arena arena = {0};
            struct definition definition;
            table_record_definition(record, &arena, &definition);
            const enum signer_verdict own =
                signer_judge(statement, signer, &definition, MAX_OF(until_ms, signed_ms));
            verdict = MAX_OF(verdict, own);
            selected_ms = stamp_wall_ms(definition.nodes_since);
            if (record->incarnation == incarnation && definition.schedule_version == 1)
                created_ms = stamp_wall_ms(definition.since);
        }
        until_ms = signed_ms;
        newer = record;
    }
    unknown_ms = MAX_OF(unknown_ms, MAX_OF(selected_ms, recreated_ms));
    if (directory_node_matched_until_ms(signer, is_peer, NULL) > created_ms)
        return MAX_OF(verdict, signer_judge(statement, signer, NULL, unknown_ms));
    // A node that was never a peer while the job existed gets no benefit of the doubt, but is not reported
    // either. A deletion does not say whether this node has missed the last versions.
    const enum signer_verdict by_unknown =
        signer_judge(statement, signer, NULL, MAX_OF(unknown_ms, deleted_ms));
    return verdict == SIGNER_REFUSED && by_unknown != SIGNER_REFUSED ? SIGNER_NOT_YET : verdict;
}

static enum signer_verdict judge_worker(const struct jobs *jobs, const char *name, uint64_t incarnation,
                                        const struct signer_statement *statement,
                                        const struct directory_node *signer)
{
    const struct job *job = jobs_find(jobs, name);
    const struct table_job *versions = job && job->row ? job->row : jobs_row(jobs, name);
    if (!signer || !versions || (incarnation && !can_judge(versions, incarnation)))
        return SIGNER_NOT_YET;
    if (job && job->row && versions->active && !find_newer_outline(jobs, versions)) {
        const struct definition *current = jobs_definition(jobs, job);
        const enum signer_verdict verdict = signer_judge(statement, signer, current, INT64_MAX);
        if (verdict == SIGNER_SELECTED || (current->version == 1 && versions->incarnation == 1))
            return verdict;
    }
    return judge_by_versions(versions, incarnation, statement, signer);
}

enum signer_verdict signer_check_executor(const struct jobs *jobs, const char *job,
                                          const struct node_id *node)
{
    const struct signer_statement now = {.began_ms = jobs->self->wall_ms,
                                         .written_ms = jobs->self->wall_ms,
                                         .is_attempt_result = true,
                                         .is_for_task = true};
    return judge_worker(jobs, job, 0, &now, directory_find(&jobs->self->directory, node));
}

// Returns true unless the row names a run that another node executes. Output and queries find a run by its id
// alone, so a borrowed id would attach the row to another job.
static bool names_own_run(const struct event_row *row)
{
    const struct ledger_segment *segment = &row->is.segment;
    struct row_run run;
    if (row->kind == EVENT_ROW_SEGMENT) {
        const struct run_id id = run_id_of(&(struct occurrence_id){segment->occurrence}, &row->signer,
                                           segment->generation, segment->attempt);
        return run_id_equal(&id, &segment->run);
    }
    if (!row_run(row, 0, &run))
        return true;
    const struct occurrence_id occurrence = occurrence_id_of(row_occurrence(row));
    const struct run_id id = run_id_of(&occurrence, &row->signer, run.generation, run.attempt);
    return run_id_equal(&id, &run.id);
}

static bool is_current(const struct job *job, uint64_t schedule_version, uint16_t trigger)
{
    return schedule_version == job->spec.schedule_version ||
           jobs_find_trigger(job, schedule_version, trigger);
}

static enum signer_verdict check_worker_row(const struct jobs *jobs, const struct event_row *row)
{
    if (!names_own_run(row))
        return SIGNER_REFUSED;
    if (row->kind == EVENT_ROW_SEGMENT)
        return SIGNER_SELECTED;
    const struct ledger_cursor *cursor = &row->is.cursor;
    const struct ledger_occurrence *of = row_occurrence(row);
    const struct node_id *target = of ? &of->target : &cursor->target;
    const struct job *job = jobs_find(jobs, row_job(row));
    const uint64_t incarnation = of ? of->incarnation : cursor->incarnation;
    const bool is_per_node = job && job->row && job->spec.is_per_node && incarnation == job->incarnation &&
                             (of ? is_current(job, of->schedule_version, of->trigger)
                                 : is_current(job, cursor->schedule_version, cursor->trigger));
    const bool is_bound = is_per_node || run_target_of(target) == RUN_ONE_NODE;
    if (is_bound && !node_id_equal(target, &row->signer))
        return SIGNER_REFUSED;
    const struct signer_statement statement =
        of ? signer_statement_of(row)
           : (struct signer_statement){.began_ms = cursor->decided_ms, .written_ms = cursor->decided_ms};
    return judge_worker(jobs, row_job(row), incarnation, &statement,
                        directory_find(&jobs->self->directory, &row->signer));
}

bool signer_is_limited(const struct jobs *jobs, const struct event_row *row)
{
    const bool is_signed =
        row->kind == EVENT_ROW_CURSOR || row->kind == EVENT_ROW_SEGMENT || row_occurrence(row);
    // The rule is the same for all kinds of ledger records.
    if (!is_signed || node_id_equal(&row->signer, &jobs->self->id) ||
        worker_rule_from(jobs->fleet, &row->signer, WORKER_SIGNED_RECORD, ENVELOPE_RESULT) == WORKER_ALLOWED)
        return false;
    const int64_t peer_until_ms =
        directory_node_matched_until_ms(directory_find(&jobs->self->directory, &row->signer), is_peer, NULL);
    return !peer_until_ms || row_written_ms(row) - LIMIT_REPLACED_UNSIGNED_MS > peer_until_ms;
}

enum signer_verdict signer_check(const struct jobs *jobs, const struct event_row *row)
{
    const struct ledger_occurrence *of = row_occurrence(row);

    if (signer_is_limited(jobs, row)) {
        const enum signer_verdict verdict = check_worker_row(jobs, row);
        // Of its own jobs, an attached worker never gets the versions that selected other workers only.
        const struct table_job *own =
            verdict == SIGNER_NOT_YET && fleet_is_attached(jobs->fleet, &jobs->self->id)
                ? jobs_row(jobs, row_job(row))
                : NULL;
        return own && own->active && !own->is_withdrawn ? SIGNER_SELECTED : verdict;
    }
    if (!of || node_id_equal(&row->signer, &jobs->self->id))
        return SIGNER_SELECTED;
    struct signer_statement statement = signer_statement_of(row);
    if (statement.is_for_other_node)
        return SIGNER_REFUSED;
    const struct directory_node *signer = directory_find(&jobs->self->directory, &row->signer);
    const struct job *job = jobs_find(jobs, of->job);
    const struct table_job *versions = job && job->row ? job->row : jobs_row(jobs, of->job);
    if (!signer || !versions || !can_judge(versions, of->incarnation))
        return SIGNER_NOT_YET;
    // Nearly every record is decided by the current version, which needs no decoding.
    if (job && job->row && versions->active && !find_newer_outline(jobs, versions) &&
        ((job->spec.runs_anywhere && !signer->is_worker) ||
         signer_judge(&statement, signer, jobs_definition(jobs, job), INT64_MAX) == SIGNER_SELECTED))
        return SIGNER_SELECTED;
    statement.is_too_old = statement.is_open_to_all && versions->active ? is_too_old(jobs, job, row) : true;
    return judge_by_versions(versions, of->incarnation, &statement, signer);
}

bool signer_was_unaware(const struct jobs *jobs, const char *job, const struct node_id *node,
                        const struct event_row *row)
{
    const struct ledger_occurrence *of = row ? row_occurrence(row) : NULL;
    const struct table_job *versions = jobs_row(jobs, job);
    const struct directory_node *signer = directory_find(&jobs->self->directory, node);
    const struct members_node *member = gossip_find(jobs->fleet->gossip, node);
    struct signer_statement statement =
        of ? signer_statement_of(row)
           : (struct signer_statement){.began_ms = row ? row->is.cursor.decided_ms : jobs->self->wall_ms};
    const int64_t contact_ms =
        member && member->confirmed ? (int64_t)(jobs->self->now_ms - member->confirmed_ms) : 0;
    if (!versions || !signer || statement.began_ms > jobs->self->wall_ms - contact_ms + EVIDENCE_SYNC_MS)
        return false;
    statement.began_ms = statement.written_ms =
        0; // asks whether the statement would have counted at any time
    // A message may be about any incarnation, including one that this node never saw.
    return judge_by_versions(versions, of ? of->incarnation : 1, &statement, signer) != SIGNER_REFUSED;
}
