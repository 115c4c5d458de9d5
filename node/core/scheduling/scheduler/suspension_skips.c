#include "node/core/scheduling/scheduler/suspension_skips.h"

#include "crdt/authority_log.h"
#include "crdt/fair_share.h"
#include "crdt/hlc_stamp.h"
#include "crdt/table_job_merge.h"
#include "crdt/table_record.h"
#include "node/calendar/due_times.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/job_completions.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/open_occurrences.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/scheduling/scheduler/misfire_catch_up.h"
#include "node/core/scheduling/scheduler/queue_admission.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/scheduler/self_pause.h"
#include "proto/base/arena.h"
#include "proto/base/ids.h"
#include "proto/reason/reason.h"
#include "proto/record/change_records.h"
#include "proto/record/ledger_records.h"

#include <stdlib.h>
#include <string.h>

#define MODULE suspension_skips

enum { NOTE_SIZE_MAX = 100 };  // bytes of a pause's note that are copied into the reason
enum { REST_MS = 300 * 1000 }; // longest time between two looks at a paused job
enum { SKEW_MS = 5000 };       // a cause that follows a resume may be dated by a clock that is behind

struct cause { // why a job is suspended
    enum ledger_status status;
    int64_t from_ms; // wall time at which the suspension began, or 0 if unknown
    struct reason reason;
};

// Returns the oldest of the job's pause records that are still in effect, or NULL if there is none. Sets
// *ret_count to the number in effect.
static const struct table_record *first_pause(const struct table_job *row, int64_t wall_ms, size_t *ret_count)
{
    const struct table_record *first = NULL, *pause = NULL;
    *ret_count = 0;
    while (row && (pause = table_job_next_pause(row, pause))) {
        if (pause->until_ms && wall_ms >= pause->until_ms)
            continue;
        ++*ret_count;
        if (!first || pause->stamp < first->stamp)
            first = pause;
    }
    return first;
}

// Returns when the last of the job's pauses expires, or INT64_MAX if one does not or the job is not paused.
static int64_t pause_end_ms(const struct job *job)
{
    int64_t end_ms = 0;
    for (const struct table_record *pause = NULL;
         job->row && job->spec.is_paused && (pause = table_job_next_pause(job->row, pause));)
        end_ms = MAX_OF(end_ms, pause->until_ms ? pause->until_ms : INT64_MAX);
    return end_ms ? end_ms : INT64_MAX;
}

// Copies the pause's note, truncated at a character boundary if necessary.
static void copy_note(const struct table_record *record, char out[NOTE_SIZE_MAX + sizeof "..."])
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct pause pause;
    table_record_pause(record, &arena, &pause);
    reason_copy(out, NOTE_SIZE_MAX + 1, pause.note);
    if (pause.note && pause.note[strlen(out)])
        strcat(out, "...");
}

// `pause` may be NULL. `count` is the number of pauses in effect.
static struct cause explain_pause(const struct schedule *schedule, const struct table_record *pause,
                                  size_t count)
{
    char note[NOTE_SIZE_MAX + sizeof "..."];
    if (!pause)
        return (struct cause){LEDGER_SKIPPED, 0, reason_make(REASON_PAUSED, "", 0, "", 0)};
    struct node_id signer = table_record_signer(pause);
    const struct authority_log_operator *user =
        authority_log_find_operator(&schedule->self->authority, &signer);
    copy_note(pause, note);
    return (struct cause){
        LEDGER_SKIPPED, stamp_wall_ms(pause->stamp),
        reason_make(REASON_PAUSED, user ? user->name : "", pause->until_ms, note, count > 1 ? count : 0)};
}

static void find_cause(const struct schedule *schedule, const struct job *job, struct cause *ret)
{
    *ret = (struct cause){0};
    int64_t failed_ms = self_pause_ms(schedule, job);
    if (job->spec.is_paused) {
        size_t count;
        const struct table_record *pause =
            first_pause(jobs_row(schedule->jobs, job->name), schedule->self->wall_ms, &count);
        *ret = explain_pause(schedule, pause, count);
    } else if (job->spec.is_denied) {
        ret->status = LEDGER_DENIED;
        reason_append(&ret->reason, reason_string(job->problem, "cause").text);
    } else if (failed_ms) {
        ret->status = LEDGER_SKIPPED;
        ret->reason = reason_make(REASON_SELF_PAUSED, failed_ms,
                                  jobs_definition(schedule->jobs, job)->pause_after, job->name);
    } else if (job->spec.is_over_share) {
        ret->status = LEDGER_SKIPPED;
        ret->reason = share_explain(&SHARE_BACKLOG, "job", job->name);
    } else if (job->spec.is_per_node && schedule->self->drained && !admission_is_exempt(schedule, job)) {
        ret->status = LEDGER_SKIPPED;
        ret->reason = reason_make(REASON_DRAINED);
    } else if (job->spec.is_per_node && schedule->self->is_ready &&
               !owner_trusts_clock(schedule->jobs, job, &schedule->self->id)) {
        ret->status = LEDGER_BLOCKED;
        ret->reason = owner_explain_clock(schedule->jobs, job, &schedule->self->id, "this node");
    } else if (job->spec.is_per_node && jobs_zone_problem(schedule->jobs, job)) {
        ret->status = LEDGER_BLOCKED;
        reason_append(&ret->reason, jobs_zone_problem(schedule->jobs, job));
    } else if (job->problem && reason_code(job->problem) != REASON_ZONE_LOADING) {
        ret->status = LEDGER_BLOCKED;
        reason_append(&ret->reason, job->problem);
    }
}

bool suspension_may_settle(const struct schedule *schedule, const struct job *job)
{
    return job->suspension && schedule->self->is_ready && schedule->self->storage != EVENT_STORAGE_FAILED &&
           schedule_clock_is_settled(schedule, job) &&
           (!job->spec.needs_clock || fleet_trusts_clock(schedule->fleet, &schedule->self->id, 0)) &&
           (job->ownership.role == OWNER_STATE_OWNER || job->ranking.records_skips);
}

static void settle(struct schedule *schedule, struct job *job, struct trigger_state *state, int64_t until_ms)
{
    const struct ledger_skip skip = {.status = job->suspension->status, .reason = job->suspension->reason};
    struct skip_range *range = &OWN(job, suspension)->ranges[state->trigger];
    int64_t first_ms;
    if (!state->compiled)
        return;
    until_ms = MIN_OF(until_ms, job->suspension->until_ms - 1); // the end is noticed up to a second late
    // Before the first skip record of a suspension, record any unhandled due times from before the suspension
    // as missed. A pause applies to every node, so its due times are not left open. If a node did not know of
    // the pause and ran one, that result outranks the skip record.
    if (!range->count) {
        const int64_t before_ms = MIN_OF(job->suspension->from_ms, until_ms);
        const bool is_paused = reason_code(skip.reason) == REASON_PAUSED && job->suspension->from_ms;
        open_hold_due_times(schedule->jobs, job, state, is_paused ? before_ms : until_ms);
        (void)misfire_miss(schedule, job, state, before_ms);
    }
    if (!due_next(state->compiled, state->cursor.decided_ms, &first_ms) || first_ms > until_ms)
        return;
    if (!range->count || first_ms < range->first_ms || // the clock may have been set back
        job->suspension->is_awaited)
        *range = (struct skip_range){.first_ms = first_ms};
    range->count =
        due_count_between(state->compiled, range->first_ms - 1, until_ms, UINT32_MAX, &range->last_ms);
    schedule_write_range(schedule, job, state, range, &skip);
}

void suspension_flush(struct schedule *schedule, struct job *job)
{
    if (!suspension_may_settle(schedule, job))
        return;
    for (size_t i = 0; i < job->trigger_count; i++) {
        struct trigger_state *state = &job->triggers[i];
        int64_t until_ms = schedule->self->wall_ms, first_ms;
        if (!state->compiled || !due_next(state->compiled, state->cursor.decided_ms, &first_ms))
            continue;
        if (job->suspension->status == LEDGER_BLOCKED)
            until_ms -= MAX_OF(misfire_window_ms(jobs_definition(schedule->jobs, job), state, first_ms),
                               (int64_t)SCHEDULE_LATE_MS);
        settle(schedule, job, state, until_ms);
    }
}

void suspension_skip_ended_pauses(struct schedule *schedule, struct job *job, struct trigger_state *state)
{
    const int64_t wall_ms = schedule->self->wall_ms;
    int64_t due_ms, end_ms;
    if (!due_next(state->compiled, state->cursor.decided_ms, &due_ms) || due_ms > wall_ms)
        return;
    for (const struct table_record *pause;
         (pause = table_job_find_ended_pause(job->row, due_ms, wall_ms, &end_ms)); due_ms = end_ms) {
        const struct cause cause = explain_pause(schedule, pause, 1);
        if (!due_next(state->compiled, MAX_OF(cause.from_ms, state->cursor.decided_ms), &due_ms) ||
            due_ms >= end_ms)
            continue;
        open_hold_due_times(schedule->jobs, job, state, cause.from_ms);
        (void)misfire_miss(schedule, job, state, cause.from_ms);
        (void)schedule_skip_until(
            schedule, job, state, end_ms - 1,
            &(struct ledger_skip){.status = cause.status, .reason = cause.reason.packed});
    }
}

struct reason suspension_explain_ended_pause(const struct schedule *schedule, const struct job *job,
                                             int64_t at_ms, int64_t start_ms)
{
    const struct table_record *pause =
        contact_history_has_returned_since(schedule->fleet, at_ms)
            ? table_job_find_ended_pause(job->row, start_ms + SKEW_MS, schedule->self->wall_ms, &(int64_t){0})
            : NULL;
    return pause && stamp_wall_ms(pause->stamp) <= at_ms ? explain_pause(schedule, pause, 1).reason
                                                         : (struct reason){0};
}

static void clear_suspension(struct job *job)
{
    free(OWN(job, suspension));
    OWN(job, suspension) = NULL;
}

// Returns true if both reasons describe the same cause of suspension. Reasons that differ only in the clock's
// estimated error count as the same, because that estimate changes all the time.
static bool is_same_cause(const char *old, const char *new)
{
    char stored[sizeof((struct job_suspension *)0)->reason];
    reason_copy(stored, sizeof stored, new);
    return strcmp(old, stored) == 0 ||
           (reason_find(old, REASON_NODE_CLOCK_IMPRECISE) && reason_find(new, REASON_NODE_CLOCK_IMPRECISE));
}

void suspension_update(struct schedule *schedule, struct job *job)
{
    struct cause cause;
    self_pause_update(schedule, job);
    find_cause(schedule, job, &cause);
    bool is_same_status = cause.status == (job->suspension ? job->suspension->status : LEDGER_OPEN);
    if (is_same_status && !job->suspension)
        return;
    if (is_same_status && is_same_cause(job->suspension->reason, cause.reason.packed)) {
        reason_copy(OWN(job, suspension)->reason, sizeof job->suspension->reason, cause.reason.packed);
        OWN(job, suspension)->until_ms = pause_end_ms(job);
        return;
    }
    if (is_same_status && cause.from_ms && job->suspension->from_ms) // one pause follows another
        cause.from_ms = job->suspension->from_ms;
    // Record the due times so far under the old reason.
    suspension_flush(schedule, job);
    clear_suspension(job);
    if (cause.status == LEDGER_OPEN)
        return;
    OWN(job, suspension) = base_alloc(1, sizeof *job->suspension);
    *OWN(job, suspension) =
        (struct job_suspension){.status = cause.status,
                                .from_ms = cause.from_ms,
                                .since_ms = schedule->self->wall_ms,
                                .until_ms = pause_end_ms(job),
                                .write_ms = schedule->self->wall_ms + SUSPENSION_FIRST_MS};
    reason_copy(OWN(job, suspension)->reason, sizeof job->suspension->reason, cause.reason.packed);
    if (reason_code(cause.reason.packed) == REASON_SELF_PAUSED)
        event_log_write(schedule->self, job, NULL, cause.reason.packed);
}

void suspension_end(struct schedule *schedule, struct job *job, int64_t end_ms, uint32_t removed)
{
    bool may_settle = suspension_may_settle(schedule, job);
    for (size_t i = 0; may_settle && i < job->trigger_count; i++)
        if (removed >> i & 1 || job->suspension->status != LEDGER_BLOCKED)
            settle(schedule, job, &job->triggers[i], MIN_OF(end_ms, schedule->self->wall_ms));
    clear_suspension(job);
}

// Records an outcome for the attempts that were claimed before the job was suspended and are now due. If the
// suspension's status is `blocked` (for example, no node is eligible), the attempts keep waiting instead.
static void close_pending(struct schedule *schedule, struct job *job)
{
    assert(job->suspension && job->ownership.role == OWNER_STATE_OWNER);
    for (size_t i = 0; i < job->pending.count; i++) {
        struct jobs_pending *pending = &job->pending.items[i];
        const bool is_held = jobs_is_held(job, pending);
        if (is_held && pending->entry) { // it now waits for the resume, not for a slot
            jobs_leave_queue(schedule->jobs, job, pending);
            pending->cause = FRAME_QUEUED;
        } else if (!is_held && job->suspension->status != LEDGER_BLOCKED &&
                   pending->start_ms <= schedule->self->wall_ms) {
            schedule_close(schedule, job, &pending->key, job->suspension->status, job->suspension->reason);
            (void)jobs_remove_pending(schedule->jobs, job, i--);
        }
    }
}

int64_t suspension_next_write_ms(int64_t since_ms, int64_t wall_ms)
{
    int64_t length_ms = MAX_OF(wall_ms - since_ms, (int64_t)SUSPENSION_FIRST_MS);
    return wall_ms + MIN_OF((SUSPENSION_GROWTH - 1) * length_ms, (int64_t)SUSPENSION_LONGEST_MS);
}

// Returns true if each due time needs its skip record at once, because the other nodes of a drained one go on
// and the next step of their run waits for it. An attached worker may not know who waits.
static bool is_awaited(const struct schedule *schedule, const struct job *job)
{
    if (reason_code(job->suspension->reason) != REASON_DRAINED)
        return false;
    return fleet_is_attached(schedule->fleet, &schedule->self->id) ||
           completions_has_next_step(schedule->sources, job->name);
}

uint64_t suspension_maintain(struct schedule *schedule, struct job *job)
{
    const int64_t wall_ms = schedule->self->wall_ms;
    if (!job->row || !job->suspension)
        return UINT64_MAX;
    // Other suspensions, and the end of a pause, need the job's other modules every second.
    const bool may_rest = job->spec.is_paused && job->suspension->until_ms > wall_ms + 2 * REST_MS;
    const uint64_t next_ms = may_rest ? schedule->self->now_ms + REST_MS : 0;
    if (!suspension_may_settle(schedule, job))
        return next_ms;
    if (job->ownership.role == OWNER_STATE_OWNER)
        close_pending(schedule, job);
    OWN(job, suspension)->is_awaited = is_awaited(schedule, job);
    if (wall_ms >= job->suspension->write_ms) {
        OWN(job, suspension)->write_ms = suspension_next_write_ms(job->suspension->since_ms, wall_ms);
        suspension_flush(schedule, job);
    } else if (job->suspension->is_awaited) {
        suspension_flush(schedule, job);
    }
    return MIN_OF(next_ms, schedule->self->now_ms + (uint64_t)(job->suspension->write_ms - wall_ms));
}
