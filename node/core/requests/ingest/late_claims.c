#include "node/core/requests/ingest/late_claims.h"

#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/low_water_mark.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/replication/anti_entropy.h"
#include "node/core/jobs/replication/catch_up_turns.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/ingest/ledger_apply.h"
#include "node/core/scheduling/ownership/takeover.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/row_accessors.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/hash_index.h"

#define MODULE late_claims

// Claims that arrived late and must be checked against the disk.
struct job_late_claims {
    int64_t since_ms;    // earliest due time of a deferred claim
    uint64_t rank_ms;    // monotonic time before which `is_foreign` is not computed again
    bool has_deferred;   // some claims are on disk but were left out of the attempt table
    bool needs_outcomes; // some claims in the attempt table may have an outcome on disk
    bool is_foreign;     // at the last check, this node was neither a replica nor the owner
};

static struct job_late_claims *edit(struct job *job)
{
    return ON_DEMAND(OWN(job, late));
}

// --- deferring ---

void late_claims_note_deferred(struct job *job, int64_t due_ms)
{
    struct job_late_claims *late = edit(job);
    late->since_ms = late->has_deferred ? MIN_OF(late->since_ms, due_ms) : due_ms;
    late->has_deferred = true;
}

static bool has_all_due_times(const struct job *job, const struct ledger_claim *claim)
{
    for (uint32_t i = 0; i < claim->count; i++) {
        const struct attempts_key key =
            attempts_key_of(&claim->occurrence, claim->occurrence.due_ms + (int64_t)(i * claim->step_ms));
        if (!attempts_find(&job->attempts, &key))
            return false;
    }
    return true;
}

// Returns true if a claim that the attempt table lacks belongs to a pruned run. It may have come along in a
// shared record, or from a returning node that missed the result. Only a takeover brings runs that still
// wait, and not those that this node has claimed.
static bool is_pruned(const struct ingest *ingest, const struct job *job, const struct event_row *row)
{
    const int64_t at_ms = MAX_OF(row->is.claim.at_ms, row_last_due_ms(row));
    const bool is_taking = job->ownership.role == OWNER_STATE_TAKING;
    if (!ingest->self->is_ready || at_ms > job->low_water_ms ||
        low_water_spares_cause(ingest->jobs, &row->is.claim.occurrence.cause))
        return false;
    if (at_ms > job->gap_ms) // only another node's mark has passed it (job/low_water_mark.h)
        return row->is_shared && !is_taking;
    return row->is_shared || !is_taking || node_id_equal(&row->signer, &ingest->self->id);
}

bool late_claims_defer(struct ingest *ingest, struct job *job, const struct event_row *row,
                       enum late_claims_source source)
{
    const struct ledger_claim *claim = &row->is.claim;
    int64_t wall_ms = ingest->self->wall_ms;
    // The owner has the unfinished claims of its current epoch in the table already. One that is missing has
    // ended and was evicted; entering it again would have it run or closed a second time.
    const bool is_own = job->ownership.role == OWNER_STATE_OWNER &&
                        ledger_epoch_compare(&claim->epoch, &job->ownership.epoch) == 0;
    if (source == LATE_CLAIMS_DISK)
        return is_own;
    if ((source == LATE_CLAIMS_LIVE && claim->at_ms > wall_ms - LATE_CLAIMS_LATE_MS) ||
        has_all_due_times(job, claim))
        return false;
    if (is_own || is_pruned(ingest, job, row))
        return true;
    // The claim of an event or a request is needed for as long as it keeps that from starting a second run.
    int64_t after_ms =
        run_kind_of(&claim->occurrence) == RUN_CALENDAR ? LATE_CLAIMS_LATE_MS : ATTEMPTS_CAUSE_KEEP_MS;
    // What this process claimed and has since forgotten would be started again before its result is read.
    const bool is_forgotten = job->ownership.role == OWNER_STATE_TAKING &&
                              run_kind_of(&claim->occurrence) == RUN_CALENDAR &&
                              node_id_equal(&row->signer, &ingest->self->id) &&
                              node_id_equal(&claim->executor, &ingest->self->id) &&
                              claim->executor_generation == ingest->self->generation;
    if ((source == LATE_CLAIMS_LIVE && !is_forgotten) || claim->at_ms > wall_ms - after_ms ||
        row_last_due_ms(row) > wall_ms) {
        edit(job)->needs_outcomes = true;
        return false;
    }
    late_claims_note_deferred(job, claim->occurrence.due_ms);
    return true;
}

// --- asking the disk ---

static void apply_row(const struct disk_read *read, const struct event_row *row)
{
    ledger_apply_late(read->context, row, LATE_CLAIMS_DISK);
}

static void apply_outcome(const struct disk_read *read, const struct event_row *row)
{
    if (row->kind != EVENT_ROW_CLAIM)
        apply_row(read, row);
}

// Reads the results and skip records of the table's unfinished occurrences, with one query for each range
// of consecutive due times, and one for each cause.
static void read_outcomes(struct ingest *ingest, struct job *job)
{
    CLEANUP(hash_index_deinit) struct hash_index causes = {0};
    struct effect_query range = {.kind = EFFECT_QUERY_DUE, .job = job->name};
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        bool is_open = takeover_is_unsettled(ingest->takeovers, job, due);
        if (run_kind_of_key(&due->key) != RUN_CALENDAR) {
            struct effect_query query = {
                .kind = EFFECT_QUERY_CAUSE, .job = job->name, .cause = due->key.cause};
            const uint64_t key = bytes_load(due->key.cause.b, sizeof key);
            const size_t asked = hash_index_get(&causes, key);
            if (!is_open || (asked && hash_equal(&job->attempts.items[asked - 1].key.cause, &due->key.cause)))
                continue;
            hash_index_put(&causes, key, i + 1);
            disk_read_start(ingest->self, &query, (struct disk_read){apply_outcome, .context = ingest});
        } else if (is_open) {
            range.since_ms = range.since_ms ? range.since_ms : due->key.due_ms;
            range.until_ms = due->key.due_ms;
        } else if (range.since_ms) {
            disk_read_start(ingest->self, &range, (struct disk_read){apply_outcome, .context = ingest});
            range.since_ms = 0;
        }
    }
    if (range.since_ms)
        disk_read_start(ingest->self, &range, (struct disk_read){apply_outcome, .context = ingest});
    job->late->needs_outcomes = false;
}

// Reads the deferred claims that are really open. The search is limited to the history that replicas compare:
// the outcomes of older claims may have been pruned.
static void read_deferred(struct ingest *ingest, struct job *job)
{
    struct effect_query query = anti_entropy_query(ingest->ledger, EFFECT_QUERY_OPEN, job->name, 0, 0);
    query.since_ms = MAX_OF(query.since_ms, job->late->since_ms);
    disk_read_start(ingest->self, &query, (struct disk_read){apply_row, .context = ingest});
    job->late->has_deferred = false;
}

// --- jobs that this node does not store ---

// Returns true for an old claim without an outcome that this node is not carrying out itself.
static bool is_stale(const struct ingest *ingest, const struct job *job, const struct attempts_row *due)
{
    int64_t before_ms = ingest->self->wall_ms - LATE_CLAIMS_FOREIGN_MS;
    if (run_status_so_far(due) != LEDGER_OPEN || !due->attempt_count || due->key.due_ms > before_ms)
        return false;
    if (run_kind_of_key(&due->key) != RUN_CALENDAR &&
        attempts_first_claimed_ms(due) > before_ms - ATTEMPTS_CAUSE_KEEP_MS)
        return false;
    return !takeover_is_running_here(ingest->takeovers, due) && !attempts_find_assigned(due) &&
           !jobs_find_pending(job, &due->key);
}

static bool has_stale(const struct ingest *ingest, const struct job *job)
{
    for (size_t i = 0; i < job->attempts.count; i++)
        if (is_stale(ingest, job, &job->attempts.items[i]))
            return true;
    return false;
}

static void defer_stale(struct ingest *ingest, struct job *job)
{
    for (size_t i = job->attempts.count; i-- > 0;) {
        const struct attempts_key key = job->attempts.items[i].key;
        if (!is_stale(ingest, job, &job->attempts.items[i]))
            continue;
        late_claims_note_deferred(job, key.due_ms);
        attempts_remove(&job->attempts, &key);
    }
}

static void review_deferred(struct ingest *ingest, struct job *job)
{
    if (ingest->self->now_ms < job->late->rank_ms || catch_up_is_running(ingest->ledger) ||
        (!job->late->has_deferred && !has_stale(ingest, job)))
        return;
    bool is_foreign = !job->spec.is_per_node && job->ownership.role == OWNER_STATE_NONE &&
                      !owner_is_replica(ingest->jobs, job);
    // After a change, wait for one interval, in which anti-entropy moves the history to the new replicas.
    bool has_changed = is_foreign != job->late->is_foreign;
    job->late->is_foreign = is_foreign;
    if (has_changed || is_foreign || !job->late->has_deferred)
        job->late->rank_ms = ingest->self->now_ms + LATE_CLAIMS_RANK_MS;
    if (has_changed)
        return;
    if (is_foreign)
        defer_stale(ingest, job);
    else if (job->late->has_deferred)
        read_deferred(ingest, job);
}

uint64_t late_claims_maintain(struct ingest *ingest, struct job *job)
{
    if (!job->row || (!job->late && !has_stale(ingest, job)))
        return UINT64_MAX;
    if (edit(job)->needs_outcomes)
        read_outcomes(ingest, job);
    // This node may have ceased to be a replica, and nothing wakes the job again.
    const bool is_put_off = ingest->self->now_ms < job->late->rank_ms || catch_up_is_running(ingest->ledger);
    review_deferred(ingest, job);
    return job->late->has_deferred || ((job->late->is_foreign || is_put_off) && has_stale(ingest, job))
               ? job->late->rank_ms
               : UINT64_MAX;
}
