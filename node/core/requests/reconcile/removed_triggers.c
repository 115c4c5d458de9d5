#include "node/core/requests/reconcile/removed_triggers.h"

#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "node/calendar/due_times.h"
#include "node/calendar/time_zone_tzif.h"
#include "node/calendar/trigger_error.h"
#include "node/core/event.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/state/time_zones.h"
#include "node/core/jobs/causes/backlog.h"
#include "node/core/jobs/job/local_due_times.h"
#include "node/core/jobs/job/open_occurrences.h"
#include "node/core/jobs/replication/jobs_retention.h"
#include "node/core/jobs/run/skip_writer.h"
#include "node/core/requests/reconcile/inquiry_rule.h"
#include "node/ledger/row_accessors.h"

enum { OWNER_MS = 10 * 1000, REPLICA_MS = 20 * 1000 }; // delays, so that mostly one node writes

struct trigger_removal {
    const struct table_record *definition; // the last one with the trigger; borrowed, or NULL if unknown
    int64_t at_ms;                         // Unix time of the edit or deletion, or INT64_MAX if there is none
    bool is_deleted;
    bool is_exact; // false if this node has missed a version in between, which may have removed it earlier
};

struct gap { // the detail of INQUIRY_REMOVED: due times after `after_ms`, up to the removal
    int64_t after_ms;
    struct trigger_removal removal;
};

// Looks up how the trigger of `run` has ended. The records are visited newest first.
static struct trigger_removal find_removal(const struct jobs *jobs, const struct ledger_occurrence *run)
{
    const struct table_job *row = jobs_row(jobs, run->job);
    struct trigger_removal found = {.at_ms = INT64_MAX};
    uint64_t ended_version = UINT64_MAX; // the schedule version that the newer record has ended
    for (const struct table_record *record = NULL; row && (record = table_job_next_record(row, record));) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct definition definition;
        struct removal removal;
        if (!table_record_counts(record) || record->incarnation < run->incarnation)
            continue;
        if (record->incarnation > run->incarnation) {
            found = (struct trigger_removal){.at_ms = MIN_OF(found.at_ms, stamp_wall_ms(record->stamp)),
                                             .is_deleted = true};
            if (record->kind == TABLE_RECORD_DELETE && record->incarnation == run->incarnation + 1 &&
                !removal_decode(table_record_envelope(record).body, &arena, &removal))
                ended_version = removal.schedule_version;
        } else if (record->kind == TABLE_RECORD_DEFINITION) {
            table_record_definition(record, &arena, &definition);
            if (trigger_id_of(&definition, run->trigger).schedule_version == run->schedule_version)
                return (struct trigger_removal){record, found.at_ms, found.is_deleted,
                                                ended_version <= definition.schedule_version};
            found = (struct trigger_removal){.at_ms = stamp_wall_ms(definition.since)};
            ended_version = definition.schedule_version - 1;
        }
    }
    return found;
}

static void open_gap(struct self *self, struct ledger_occurrence trigger, int64_t after_ms, uint64_t delay_ms)
{
    if (!trigger.schedule_version) // a vacant number
        return;
    trigger.due_ms = 0;
    struct gap *gap = inquiry_open(self, INQUIRY_REMOVED, &trigger, delay_ms, sizeof *gap)->detail;
    gap->after_ms = MAX_OF(gap->after_ms, after_ms);
}

void removed_triggers_note(struct jobs *jobs, const struct job *job, const struct trigger_state *state)
{
    const struct attempts_key key = jobs_key(jobs, job, state->trigger);
    const bool is_owner = backlog_is_responsible(job);
    int64_t after_ms = open_decided_ms(job, state);
    if (after_ms == state->cursor.decided_ms)
        after_ms = MAX_OF(after_ms, local_due_repeated_ms(state));
    if (jobs->self->is_ready && (is_owner || job->spec.is_per_node || job->evidence.replica_ms || job->open))
        open_gap(jobs->self, jobs_occurrence(job, &key), after_ms,
                 is_owner ? OWNER_MS : inquiry_stagger_ms(jobs->self, REPLICA_MS));
}

void removed_triggers_load(struct jobs *jobs, const struct event_row *row)
{
    if ((row->kind != EVENT_ROW_CURSOR && row->kind != EVENT_ROW_CLAIM) ||
        !node_id_equal(&row->signer, &jobs->self->id))
        return;
    const struct ledger_occurrence run =
        row->kind == EVENT_ROW_CURSOR ? row_cursor_subject(&row->is.cursor) : *row_occurrence(row);
    const struct job *job = jobs_find_incarnation(jobs, run.job, run.incarnation);
    if (run_kind_of(&run) == RUN_CALENDAR && run.due_ms <= jobs->self->wall_ms + CLOCK_BACK_MS &&
        !(job && jobs_find_trigger(job, run.schedule_version, run.trigger)))
        open_gap(jobs->self, run, run.due_ms, OWNER_MS);
}

// Writes one row for the gap's due times up to `until_ms`. Returns false while an offline node may have run
// them.
static bool close_until(struct ingest *ingest, struct inquiry *inquiry, const struct job *former,
                        const struct due *due, int64_t until_ms)
{
    struct gap *gap = inquiry->detail;
    struct job *job = jobs_find_incarnation(ingest->jobs, former->name, former->incarnation);
    struct reason doubt = {0};
    struct ledger_skip skip = {.occurrence = inquiry->subject,
                               .status = LEDGER_MISSED,
                               .reason = gap->removal.is_deleted ? REASON_CONST(NO_NODE_BEFORE_DELETION)
                                                                 : REASON_CONST(NO_NODE_BEFORE_CHANGE)};
    until_ms = MIN_OF(until_ms, gap->removal.at_ms);
    if (!due_next(due, gap->after_ms, &skip.occurrence.due_ms) || skip.occurrence.due_ms > until_ms)
        return true;
    const bool has_evidence = job && job->row && job->spec.is_per_node == former->spec.is_per_node;
    if (!inquiry_may_close(ingest->jobs, has_evidence ? job : former, skip.occurrence.due_ms, &doubt))
        return false;
    skip.count = due_count_between(due, gap->after_ms, until_ms, UINT32_MAX, &skip.last_due_ms);
    if (due_blackout_end_ms(due, skip.occurrence.due_ms) > skip.last_due_ms) {
        skip.status = LEDGER_SKIPPED;
        skip.reason = REASON_CONST(BLACKOUT);
    } else if (doubt.packed[0]) {
        skip.status = LEDGER_LOST;
        skip.reason = doubt.packed;
    }
    skip_write(ingest->runs, job, skip, (struct skip_options){0});
    gap->after_ms = skip.last_due_ms;
    return true;
}

static enum inquiry_next_step close_gaps(struct ingest *ingest, struct inquiry *inquiry,
                                         const struct job *former, const struct due *due,
                                         const struct history *history)
{
    struct gap *gap = inquiry->detail;
    const struct ledger_occurrence *of = &inquiry->subject;
    int64_t end_ms = gap->removal.is_exact ? gap->removal.at_ms : 0; // else any node's last run shows it
    for (size_t i = history->count; i-- > 0;) {
        const struct history_item *row = &history->items[i];
        if (row->incarnation != of->incarnation || row->key.schedule_version != of->schedule_version ||
            row->key.trigger != of->trigger || run_kind_of_key(&row->key) != RUN_CALENDAR ||
            row->last_due_ms > ingest->self->wall_ms + CLOCK_BACK_MS)
            continue;
        end_ms = MAX_OF(end_ms, row->last_due_ms);
        if (!node_id_equal(&row->key.target, &of->target))
            continue;
        if (!close_until(ingest, inquiry, former, due, row->key.due_ms - 1))
            return INQUIRY_WAIT;
        gap->after_ms = MAX_OF(gap->after_ms, row->last_due_ms);
    }
    return close_until(ingest, inquiry, former, due, end_ms) ? INQUIRY_SETTLED : INQUIRY_WAIT;
}

// Returns INQUIRY_ASK if there is a gap and `answer` is NULL. Otherwise closes it.
static enum inquiry_next_step judge(struct ingest *ingest, struct inquiry *inquiry, struct answer *answer)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    const struct ledger_occurrence *of = &inquiry->subject;
    struct gap *gap = inquiry->detail;
    struct definition definition;
    struct due *due = NULL;
    int64_t due_ms;
    gap->removal = find_removal(ingest->jobs, of);
    gap->after_ms = MAX_OF(gap->after_ms, answer ? answer->history_end.deleted_ms : 0);
    const struct table_record *record = gap->removal.definition;
    if (!record || gap->removal.at_ms == INT64_MAX ||
        gap->removal.at_ms < jobs_retention(ingest->jobs, of->job).since_ms ||
        quarantine_level_of(quarantine_find(&ingest->self->quarantine, &record->id.hash)))
        return INQUIRY_SETTLED;
    CLEANUP(quarantine_leave)
    __attribute__((unused)) struct quarantine_scope scope =
        quarantine_enter_job(&ingest->self->quarantine, record, of->job);
    table_record_definition(record, &arena, &definition);
    const struct job former = {.name = of->job,
                               .incarnation = of->incarnation,
                               .former = &definition,
                               .spec.signer = table_record_signer(record),
                               .spec.is_per_node = definition.spread == DEFINITION_SPREAD_ALL};
    if (former.spec.is_per_node ? !jobs_runs_on(ingest->jobs, &former, &of->target)
                                : run_target_of(&of->target) != RUN_ANY_NODE)
        return INQUIRY_SETTLED;
    if (former.spec.is_per_node) // before that, this node may not have been selected
        gap->after_ms = MAX_OF(gap->after_ms, stamp_wall_ms(definition.nodes_since));
    const struct zone *zone = due_needs_zone(&definition)
                                  ? zones_find(ingest->self, definition.zone, &(const char *){0})
                                  : zone_utc();
    ingest->self->effort.calendar_steps += due_compile_steps(&definition);
    if (!zone || gap->removal.at_ms > ingest->self->wall_ms)
        return INQUIRY_WAIT;
    enum inquiry_next_step next = INQUIRY_SETTLED;
    if (!due_open(&definition, trigger_position(&definition, of->trigger), zone, &due,
                  &(struct trigger_error){0}) &&
        due_next(due, gap->after_ms, &due_ms) && due_ms <= gap->removal.at_ms)
        next = answer ? close_gaps(ingest, inquiry, &former, due, &answer->history) : INQUIRY_ASK;
    due_free(due);
    return next;
}

static enum inquiry_next_step ask(struct ingest *ingest, struct inquiry *inquiry, struct inquiry_query *query)
{
    const enum inquiry_next_step next = judge(ingest, inquiry, NULL);
    const struct gap *gap = inquiry->detail;
    if (gap->removal.is_exact && run_target_of(&inquiry->subject.target) == RUN_ONE_NODE)
        query->reach = QUERY_LOCAL;
    query->filter = (struct effect_query){.kind = EFFECT_QUERY_DUE,
                                          .job = inquiry->subject.job,
                                          .since_ms = gap->after_ms,
                                          .until_ms = gap->removal.at_ms};
    return next;
}

const struct inquiry_rule REMOVED_RULE = {ask,
                                          judge,
                                          .patience_count = 1,
                                          .parallel_count = 1,
                                          .wait_min_ms = OWNER_MS,
                                          .wait_max_ms = 3 * REPLICA_MS};
