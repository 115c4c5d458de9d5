#include "node/core/intake/learn.h"

#include "crdt/directory.h"
#include "crdt/directory_node.h"
#include "gossip/clock_offset.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/calendar/due.h"
#include "node/core/cause/ends.h"
#include "node/core/cause/health.h"
#include "node/core/event.h"
#include "node/core/intake/intake.h"
#include "node/core/intake/past.h"
#include "node/core/job/jobs.h"
#include "node/core/job/owner.h"
#include "node/core/ledger/known.h"
#include "node/core/ledger/occurrence.h"
#include "node/core/ledger/row.h"
#include "node/core/membership/fleet.h"
#include "node/core/ownership/takeover.h"
#include "node/core/replication/ledger_writer.h"
#include "node/core/run/runs.h"
#include "node/core/schedule/schedule.h"
#include "node/core/self/clock.h"
#include "node/core/self/self.h"
#include "proto/ids.h"
#include "proto/ledger.h"

#include <string.h>

// A job that each node runs is seen to by each for itself, all others for any node. Due times from before
// that was changed may be of either kind.
static bool is_mine(const struct intake *intake, const struct job *job, const struct ledger_occurrence *of,
                    const struct node_id *signer)
{
    bool is_current = of->schedule_version == job->spec.schedule_version || of->trigger == OCCURRENCE_ORDER;
    bool is_of_one =
        node_id_equal(&of->target, &intake->self->id) && node_id_equal(signer, &intake->self->id);
    bool is_of_any = node_id_is_zero(&of->target) || jobs_is_part(job, &of->target);
    return is_current ? (job->spec.is_per_node ? is_of_one : is_of_any) : is_of_one || is_of_any;
}

// The job an item is about, when it concerns this node.
static struct job *job_of(struct intake *intake, const struct ledger_occurrence *occurrence,
                          const struct node_id *signer)
{
    struct job *job = jobs_find(intake->jobs, occurrence->job);
    return job && job->life == occurrence->life && is_mine(intake, job, occurrence, signer) ? job : NULL;
}

// --- what can be true now ---

static bool is_self(const struct intake *intake, const struct node_id *id)
{
    return node_id_equal(id, &intake->self->id);
}

// Deputies of the owner may decide due times: whoever the directory knows as a node and nobody expelled.
static bool counts(const struct intake *intake, const struct node_id *signer)
{
    const struct directory_node *node = directory_find(&intake->self->directory, signer);
    return node && !node->is_revoked;
}

// Most who are expelled were only replaced. What they did is done, and is not to be done again.
static bool is_legacy(const struct intake *intake, const struct event_row *row)
{
    const struct directory_node *node = directory_find(&intake->self->directory, &row->signer);
    return node && !node->is_purged && row->kind != EVENT_ROW_CURSOR &&
           row_last_due_ms(row) <= intake->self->wall_ms;
}

static bool is_near(const struct intake *intake, int64_t due_ms)
{
    return due_ms <= clock_horizon_ms(intake->self);
}

bool learn_is_false(const struct intake *intake, const struct event_row *row)
{
    const struct ledger_occurrence *of = row_occurrence(row);
    bool has_cause = of && !hash_is_zero(&of->cause);
    // Else it may be our clock that is wrong.
    return clock_is_sure(intake->self) && !has_cause &&
           row_last_due_ms(row) > intake->self->wall_ms + CLOCK_BACK_MS;
}

// While the disk is read, it may as well be this clock that is wrong.
static int64_t past_ms(const struct intake *intake, int64_t due_ms)
{
    return intake->self->is_ready ? MIN_OF(due_ms, intake->self->wall_ms) : due_ms;
}

// As far as the schedule is known here. Several in one claim are neighbours.
static bool is_due(const struct job *job, const struct ledger_claim *claim)
{
    const struct ledger_occurrence *of = &claim->occurrence;
    int64_t due_ms;
    if (!hash_is_zero(&of->cause) || of->schedule_version != job->spec.schedule_version ||
        of->trigger >= job->trigger_count || !job->triggers[of->trigger].compiled)
        return claim->count == 1 || of->schedule_version != job->spec.schedule_version;
    const struct trigger_state *slot = &job->triggers[of->trigger];
    return (claim->count == 1 || claim->step_ms == slot->block_step_ms) &&
           due_next(slot->compiled, of->due_ms - 1, &due_ms) && due_ms == of->due_ms;
}

// No owner claims earlier than it has to: whoever came to own the job later is believed what it claimed then.
static bool is_in_time(const struct ledger_claim *claim)
{
    int64_t due_ms = claim->occurrence.due_ms, more_ms = (int64_t)((claim->count - 1) * claim->step_ms);
    return !hash_is_zero(&claim->occurrence.cause) ||
           due_ms + more_ms <= claim->at_ms + SCHEDULE_AHEAD_MS + COALESCE_BLOCK_MS;
}

// Else a claim could say beforehand who carries out the run of another.
static bool names_its_run(const struct ledger_claim *claim)
{
    const struct occurrence_id occurrence = occurrence_id_of(&claim->occurrence);
    const struct run_id run =
        run_id_of(&occurrence, &claim->executor, claim->executor_generation, claim->attempt);
    return run_id_equal(&run, &claim->run);
}

// Who claims does so under an epoch of its own; for another executor one due time at a time.
static bool is_honest(const struct job *job, const struct ledger_claim *claim, const struct node_id *signer)
{
    bool is_for_one =
        node_id_equal(&claim->executor, signer) || (claim->count == 1 && !job->spec.is_per_node);
    return claim->epoch.number && node_id_equal(&claim->epoch.node, signer) && is_for_one &&
           is_in_time(claim) && is_due(job, claim) && names_its_run(claim);
}

static bool has_room(struct intake *intake, const struct job *job, const struct node_id *signer,
                     uint32_t count)
{
    size_t room = intake->jobs->known_count > LEARN_MANY_COUNT ? LEARN_OF_ONE_FEW : LEARN_OF_ONE_MAX;
    room += job->spec.fanout_kind ? 2 * PARTS_COUNT_MAX : 0;
    if (!is_self(intake, signer) && known_count_of(&job->known, signer) + count > room)
        return false;
    intake->jobs->known_count += count; // counted anew each second
    return true;
}

// How far the clock of another node may be ahead of this one, as it answers.
static int64_t ahead_ms(const struct intake *intake, const struct node_id *id)
{
    const struct members_node *node = members_find(gossip_members(intake->fleet->gossip), id);
    if (!node || !node->clock.known) // it has just started, seldom with another clock
        return LEARN_UNMEASURED_MS + (node ? MAX_OF(node->clock_before_ms, 0) : 0);
    return MAX_OF(node->clock.offset_ms, 0) +
           (int64_t)clock_offset_uncertainty_ms(&node->clock, intake->self->now_ms);
}

// Up to when a node can tell what became of the job. By another clock than this one it may be later: that is
// believed of who holds the job, and of those who are asked about it. Of this node's own word others bring
// back what it said in a false time as well.
static int64_t passed_ms(const struct intake *intake, const struct job *job, const struct node_id *signer)
{
    bool is_asked = node_id_equal(signer, &job->tenure.promised.node) || takeover_asks(job, signer);
    if (!intake->self->is_ready)
        return INT64_MAX;
    return intake->self->wall_ms + (is_asked ? ahead_ms(intake, signer) : 0);
}

// Who holds the job claims what is to come. What others claim of that reserves nothing.
static uint32_t claimed_count(const struct intake *intake, const struct job *job,
                              const struct ledger_claim *claim, const struct node_id *signer)
{
    int64_t first_ms = claim->occurrence.due_ms, until_ms = passed_ms(intake, job, signer);
    if (until_ms == INT64_MAX || node_id_equal(signer, &job->tenure.promised.node))
        return claim->count;
    if (first_ms > until_ms)
        return 0;
    return claim->count == 1 ? 1
                             : (uint32_t)MIN_OF((uint64_t)(until_ms - first_ms) / claim->step_ms + 1,
                                                (uint64_t)claim->count);
}

// --- what it teaches ---

static bool follows(const struct job *job, const struct trigger_state *slot, int64_t first_ms)
{
    int64_t next_ms;
    if (!slot->compiled) // while its time zone is not here, nobody can tell what lies in between
        return slot->end_period_ms || !job->spec.zone_tag;
    return !due_next(slot->compiled, slot->cursor.decided_ms, &next_ms) || next_ms >= first_ms;
}

// Whoever holds the job speaks for all that was due before as well, and so does what this node has on its
// disk. What is to come, and what others bring back to this node as its own word, has to follow like
// anybody's.
static bool speaks_for_all(const struct intake *intake, const struct job *job, const struct node_id *signer,
                           int64_t decided_ms)
{
    bool is_holder = node_id_equal(signer, &job->tenure.promised.node);
    return intake->self->is_ready
               ? is_holder && !is_self(intake, signer) && decided_ms <= intake->self->wall_ms
               : is_holder || is_self(intake, signer);
}

// It may be of a false time, and outlive the verdict on all around it, which reaches into that time and is
// undone. No clock is asked: while the disk is read, this one may still be the false one.
static bool is_long_after(const struct event_row *row)
{
    return row_written_ms(row) - CLOCK_BACK_MS > row_last_due_ms(row);
}

static struct trigger_state *slot_of(struct job *job, const struct ledger_occurrence *of)
{
    bool is_current = of->trigger < job->trigger_count && of->schedule_version == job->spec.schedule_version;
    return is_current && hash_is_zero(&of->cause) && !jobs_is_part(job, &of->target)
               ? &job->triggers[of->trigger]
               : NULL;
}

// Others count only for what they name, where it follows. The owner of a job decides by itself.
static void raise_cursor(const struct intake *intake, struct job *job, const struct ledger_occurrence *of,
                         int64_t decided_ms, bool is_for_all)
{
    struct trigger_state *slot = slot_of(job, of);
    if (!slot || job->tenure.role == TENURE_OWNER || (intake->self->is_ready && !is_near(intake, decided_ms)))
        return;
    if (is_for_all || follows(job, slot, of->due_ms))
        cursor_merge(&slot->cursor, decided_ms);
}

// What a clock far ahead has dated was written by now at the latest: starts and retries count from it.
static void correct_times(const struct intake *intake, struct job *job, int64_t written_ms)
{
    if (written_ms > intake->self->wall_ms + CLOCK_FAR_MS && clock_is_known(intake->self))
        known_correct(&job->known, intake->self->wall_ms);
}

// An owner claims due times one after the other, but for those that it finds claimed already.
static bool is_in_turn(const struct event_row *row)
{
    return !is_long_after(row) && is_in_time(&row->is.claim);
}

static void claim(struct intake *intake, struct job *job, const struct event_row *row)
{
    struct ledger_claim claim = row->is.claim;
    bool is_own = !intake->self->is_ready && is_self(intake, &row->signer); // it was checked when it was made
    if ((!is_own && !is_honest(job, &claim, &row->signer)) ||
        !has_room(intake, job, &row->signer, claim.count))
        return;
    if (intake->self->is_ready && job->tenure.role == TENURE_OWNER)
        owner_look_later(intake->jobs, job);
    // By what was known before: a claim makes nobody the holder of a job. Who holds it now may have claimed
    // it when it did not.
    bool is_for_all = is_in_turn(row) && speaks_for_all(intake, job, &row->signer, row_last_due_ms(row)) &&
                      (is_own || ledger_epoch_compare(&claim.epoch, &job->tenure.promised) == 0);
    if (is_own || counts(intake, &row->signer))
        takeover_heard(intake->takeovers, job, &claim.epoch);
    claim.count = claimed_count(intake, job, &claim, &row->signer);
    known_claim(&job->known, &claim);
    correct_times(intake, job, claim.at_ms);
    if (!intake->self->is_ready || ledger_epoch_compare(&claim.epoch, &job->tenure.promised) == 0)
        raise_cursor(intake, job, &claim.occurrence, row_last_due_ms(row), is_for_all);
}

static void result(struct intake *intake, struct job *job, const struct event_row *row)
{
    const struct ledger_result *result = &row->is.result;
    const struct known_key key = known_key_of(&result->occurrence, result->occurrence.due_ms);
    // A copy of this node (inbox/twin.h) takes the runs it was copied with for lost.
    if (intake->self->is_ready && is_self(intake, &row->signer) && runs_has(intake->runs, &result->run))
        return;
    bool is_owned =
        intake->self->is_ready && job->tenure.role == TENURE_OWNER && !is_self(intake, &row->signer);
    // What went on elsewhere when this node took the job ends by the clock there.
    bool is_awaited = is_owned && known_was_running(&job->known, &result->run, &job->tenure.epoch);
    if ((row_last_due_ms(row) > passed_ms(intake, job, &row->signer) && !is_awaited) ||
        !has_room(intake, job, &row->signer, MAX_OF(result->count, 1u)))
        return;
    ledger_writer_note_result(job, result, &row->signer);
    correct_times(intake, job, ledger_result_ended_ms(result, 0));
    // Where a disk did not keep the claims, a run that its runner remembers stands alone, whoever tells of
    // it.
    raise_cursor(intake, job, &result->occurrence, past_ms(intake, row_last_due_ms(row)), false);
    if (is_owned)
        schedule_run_ended(intake->schedule, job, &key);
}

static void verdict(struct intake *intake, struct job *job, const struct event_row *row)
{
    const struct ledger_verdict *verdict = &row->is.verdict;
    if (row_last_due_ms(row) > passed_ms(intake, job, &row->signer))
        return;
    ledger_writer_note_verdict(job, verdict);
    correct_times(intake, job, verdict->at_ms);
    const struct ledger_occurrence *of = &verdict->occurrence;
    struct trigger_state *slot = slot_of(job, of);
    bool is_for_all = !is_long_after(row) && speaks_for_all(intake, job, &row->signer, verdict->last_due_ms);
    if (slot && is_for_all && !intake->self->is_ready)
        cursor_note_loaded_skip(&slot->cursor, of->due_ms);
    raise_cursor(intake, job, of, verdict->last_due_ms, is_for_all);
}

// Who holds the job now may have written it when it did not. What is older has a record of its own by now, or
// had one.
static bool is_of_holder(const struct intake *intake, const struct job *job, const struct event_row *row)
{
    return node_id_equal(&row->signer, &job->tenure.promised.node) &&
           (ledger_epoch_compare(&row->is.cursor.epoch, &job->tenure.promised) == 0 ||
            row->is.cursor.decided_ms < intake->self->wall_ms - LEARN_OLD_CURSOR_MS);
}

// Speaks for due times it does not name, so it counts from this node's own disk and from who holds the job.
// What others wrote may lie ahead of its last due time: what is that near is decided by records alone.
static void cursor(struct intake *intake, const struct event_row *row)
{
    const struct ledger_cursor *cursor = &row->is.cursor;
    struct ledger_occurrence of = {.life = cursor->life,
                                   .schedule_version = cursor->schedule_version,
                                   .trigger = cursor->trigger,
                                   .target = cursor->target,
                                   .due_ms = cursor->decided_ms};
    memcpy(of.job, cursor->job, sizeof of.job);
    struct job *job = job_of(intake, &of, &row->signer);
    if (job && is_self(intake, &row->signer) && !intake->self->is_ready)
        raise_cursor(intake, job, &of, cursor->decided_ms, true);
    else if (job && is_of_holder(intake, job, row))
        raise_cursor(intake, job, &of, cursor->decided_ms - LEARN_AHEAD_MS,
                     speaks_for_all(intake, job, &row->signer, cursor->decided_ms - LEARN_AHEAD_MS));
}

void learn_row(struct intake *intake, const struct event_row *row)
{
    intake->self->clock.holds_unborn |= !is_near(intake, row_last_due_ms(row));
    // What others bring back of this node's own word may be from a time that never was, and undone.
    bool is_of_disk = !intake->self->is_ready && is_self(intake, &row->signer);
    bool is_member = is_of_disk || counts(intake, &row->signer);
    if (!is_of_disk && !(is_member ? is_near(intake, row_last_due_ms(row)) : is_legacy(intake, row)))
        return;
    past_learn(intake, row);
    if (is_member && (row->kind == EVENT_ROW_RESULT || row->kind == EVENT_ROW_VERDICT)) {
        ends_note(intake->causes, row);
        health_note(intake->causes, row);
    }
    const struct ledger_occurrence *of = row_occurrence(row);
    struct job *job = of ? job_of(intake, of, &row->signer) : NULL;
    if (row->kind == EVENT_ROW_CURSOR)
        cursor(intake, row);
    else if (job && row->kind == EVENT_ROW_CLAIM)
        claim(intake, job, row);
    else if (job && row->kind == EVENT_ROW_RESULT)
        result(intake, job, row);
    else if (job && row->kind == EVENT_ROW_VERDICT)
        verdict(intake, job, row);
}
