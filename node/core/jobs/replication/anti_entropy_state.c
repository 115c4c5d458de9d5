#include "node/core/jobs/replication/anti_entropy.h"

#include "gossip/gossip.h"
#include "gossip/members.h"
#include "gossip/random.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_view_cache.h"
#include "node/core/jobs/replication/jobs_retention.h"
#include "node/core/jobs/replication/ledger.h"

#include <stdlib.h>
#include <string.h>

static void scan_deinit(void *detail)
{
    struct anti_entropy_scan *scan = detail;
    for (size_t i = 0; i < scan->held_count; i++)
        free((void *)(uintptr_t)scan->held[i].data);
    free(scan->held);
}

void anti_entropy_page_clear(struct anti_entropy_page *page)
{
    for (size_t i = 0; i < page->peer_count; i++)
        buffer_deinit(&page->peers[i].ids);
    page->job_count = page->peer_count = page->reading = 0;
    page->deadline_ms = 0;
}

void anti_entropy_deinit(struct anti_entropy *anti_entropy)
{
    anti_entropy_page_clear(&anti_entropy->page);
    free(anti_entropy->page.jobs);
    free(anti_entropy->page.peers);
    for (size_t i = 0; i < anti_entropy->request_count; i++)
        free(anti_entropy->requests[i].compared);
    free(anti_entropy->requests);
    settled_jobs_deinit(&anti_entropy->settled);
    *anti_entropy = (struct anti_entropy){0};
}

void anti_entropy_begin(struct ledger *ledger, const struct anti_entropy_scan *scan,
                        const struct effect_query *query, disk_row_callback *on_row,
                        disk_done_callback *on_done)
{
    disk_read_start(ledger->self, query,
                    (struct disk_read){on_row, on_done, ledger, .detail = base_copy(scan, sizeof *scan),
                                       .deinit_detail = scan_deinit});
}

// Builds the disk query for the part of a job's history that is compared. It covers only the range that both
// nodes retain, so that records which one node has already pruned do not show up as a difference.
struct effect_query anti_entropy_query(const struct ledger *ledger, enum effect_query_kind kind,
                                       const char *name, int64_t from_ms, int64_t moment_ms)
{
    struct jobs_retention history = jobs_retention(ledger->jobs, name);
    return (struct effect_query){.kind = kind,
                                 .job = name,
                                 .since_ms = MAX_OF(history.since_ms, from_ms),
                                 .until_ms = moment_ms,
                                 .keep_runs = from_ms ? history.drop_runs : history.keep_runs,
                                 .limit = ANTI_ENTROPY_ITEM_COUNT_MAX};
}

// --- invalidating sync state ---

bool anti_entropy_is_per_node(const struct ledger *ledger, const char *name)
{
    const struct job *job = jobs_find(ledger->jobs, name);
    return job && job->spec.is_per_node;
}

// Returns a random delay before this node starts to sync. The delay grows with the fleet size, so that many
// nodes do not contact the same few replicas simultaneously.
static uint64_t delay_ms(struct ledger *ledger)
{
    size_t live = members_live_count(gossip_members(ledger->fleet->gossip));
    return ANTI_ENTROPY_SETTLE_MS + random_below(&ledger->self->random, live * ANTI_ENTROPY_SPREAD_MS + 1);
}

void anti_entropy_recheck(struct ledger *ledger)
{
    struct anti_entropy *state = &ledger->anti_entropy;
    uint64_t start_ms =
        ledger->self->now_ms + (ledger->fleet->gossip ? delay_ms(ledger) : ANTI_ENTROPY_SETTLE_MS);
    state->start_ms = state->is_wanted ? MIN_OF(state->start_ms, start_ms) : start_ms;
    state->is_wanted = true;
    state->retry_ms = ANTI_ENTROPY_RETRY_MS;
    timer_start_lazy(&ledger->self->timers, &state->timer, start_ms, anti_entropy_advance, ledger);
}

static void recheck_stand_ins(void *ledger, struct timeout *timer)
{
    (void)timer;
    anti_entropy_recheck(ledger);
}

void anti_entropy_forget(struct ledger *ledger)
{
    ledger->anti_entropy.serial++;
    ledger->anti_entropy.settled.count = 0;
    anti_entropy_recheck(ledger);
}

void anti_entropy_changed(struct ledger *ledger, const struct node_id *node)
{
    ledger->anti_entropy.serial++;
    settled_jobs_drop_node(&ledger->anti_entropy.settled, &ledger->self->id, node);
    anti_entropy_recheck(ledger);
}

static const struct anti_entropy_job *find_job(const struct anti_entropy_page *page, const char *name)
{
    for (size_t i = 0; i < page->job_count; i++)
        if (strcmp(page->jobs[i].name, name) == 0)
            return &page->jobs[i];
    return NULL;
}

void anti_entropy_written(struct ledger *ledger, const char *name, const struct owner_rank *rank)
{
    struct anti_entropy *state = &ledger->anti_entropy;
    const struct settled_replicas replicas =
        settled_replicas_of(rank, anti_entropy_is_per_node(ledger, name));
    const struct anti_entropy_job *job = find_job(&state->page, name);
    bool is_compared = job && !settled_replicas_equal(&job->keys, &replicas);
    // If the job is being compared right now with replicas that have since changed, increment the counter, so
    // that this comparison does not mark its jobs as synced.
    state->serial += is_compared;
    if (settled_jobs_mark_moved(&state->settled, name, &replicas, ledger->self->wall_ms) || is_compared)
        anti_entropy_recheck(ledger);
}

void anti_entropy_received(struct ledger *ledger, const char *name, const struct node_id *signer,
                           int64_t at_ms)
{
    struct anti_entropy *state = &ledger->anti_entropy;
    const struct anti_entropy_job *job = find_job(&state->page, name);
    // A signer that went offline before this record arrived sends it to no other replica. The empty set never
    // matches the replicas that the job was last synced with.
    bool is_offline = fleet_is_offline(ledger->fleet, signer);
    bool is_stale = is_offline
                        ? settled_jobs_mark_moved(&state->settled, name, &(struct settled_replicas){0}, at_ms)
                        : settled_jobs_mark_foreign(&state->settled, name, signer, at_ms);
    bool is_compared = job && (is_offline || !settled_replicas_expect(&job->keys, signer));
    state->serial += is_compared;
    if (is_stale || is_compared)
        anti_entropy_recheck(ledger);
}

// --- choosing what to compare ---

// Returns true if the replicas have changed only because some of the earlier ones accept no work at present.
static bool has_stand_ins(struct ledger *ledger, const struct settled_replicas *earlier,
                          const struct settled_replicas *current)
{
    const struct owner_view *view = owner_view_get(ledger->jobs);
    size_t staying = 0;
    for (size_t i = 0; i < view->count && earlier->is_per_node == current->is_per_node; i++) {
        const struct owner_view_node *node = &view->nodes[i];
        staying += settled_replicas_has(earlier, &node->rank.id) &&
                   (settled_replicas_has(current, &node->rank.id) || (node->can_store && !node->takes_work));
    }
    return staying == OWNER_REPLICA_COUNT;
}

// Returns true if this node may have written or received a record of the occurrence since `from_ms`. An old
// attempt without a result does not count unless it may be writing output here: only a job's replicas learn
// how its attempts end, and each executor offers its own output.
static bool has_changed(const struct ledger *ledger, const struct job *job, const struct attempts_row *due,
                        int64_t from_ms)
{
    bool is_changed = due->settled_ms >= from_ms;
    for (size_t i = 0; i < due->attempt_count; i++) {
        const struct attempt *attempt = &due->attempts[i];
        is_changed |= MAX_OF(attempt->claimed_ms, attempt->ended_ms) >= from_ms ||
                      (attempt->status == LEDGER_OPEN && job->run_count &&
                       attempt->generation == ledger->self->generation &&
                       node_id_equal(&attempt->executor, &ledger->self->id));
    }
    return is_changed;
}

// Returns a due time from which on the job's history has all records that were written since `since_ms`. A
// run may end long after it was due.
static int64_t first_changed_ms(const struct ledger *ledger, const struct job *job, int64_t since_ms)
{
    int64_t from_ms = since_ms - CLOCK_HORIZON_MS, first_ms = from_ms;
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        if (!has_changed(ledger, job, due, from_ms))
            continue;
        if (due->key.due_ms)
            first_ms = MIN_OF(first_ms, due->key.due_ms);
        // A run without a due time is stored under the time of its first record.
        for (size_t k = 0; !due->key.due_ms && k < due->attempt_count; k++)
            first_ms = MIN_OF(first_ms, due->attempts[k].claimed_ms - CLOCK_HORIZON_MS);
    }
    return MAX_OF(first_ms, 0);
}

bool anti_entropy_plan(struct ledger *ledger, struct anti_entropy_job *job)
{
    struct anti_entropy *state = &ledger->anti_entropy;
    (void)settled_jobs_mark_moved(&state->settled, job->name, &job->keys, ledger->self->wall_ms);
    const struct settled_job *settled = settled_jobs_find(&state->settled, job->name);
    const struct job *local = jobs_find(ledger->jobs, job->name);
    if (!settled || !settled->stale_ms)
        return !settled;
    bool has_moved = !settled_replicas_equal(&settled->replicas, &job->keys);
    int64_t left_ms = settled->stale_ms + ANTI_ENTROPY_STALE_MS - ledger->self->wall_ms;
    if (!local || state->is_leaving || ledger->fleet->clone.is_passive || left_ms <= 0 ||
        left_ms > ANTI_ENTROPY_STALE_MS ||
        (has_moved && !has_stand_ins(ledger, &settled->replicas, &job->keys)))
        return true;
    if (has_moved && !timer_is_running(&state->stand_in_timer))
        timer_start_lazy(&ledger->self->timers, &state->stand_in_timer,
                         ledger->self->now_ms + (uint64_t)left_ms, recheck_stand_ins, ledger);
    job->recent_ms = first_changed_ms(ledger, local, settled->stale_ms);
    // The newest records of a former replica may be old, and the replicas would have to read all later ones.
    if (settled_replicas_has(&settled->replicas, &ledger->self->id))
        job->recent_runs =
            local->spec.has_event_trigger ? ANTI_ENTROPY_RECENT_EVENT_COUNT : ANTI_ENTROPY_RECENT_COUNT;
    return !settled_jobs_has(&state->settled, job->name, &job->keys);
}
