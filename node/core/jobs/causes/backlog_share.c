#include "node/core/jobs/causes/backlog_share.h"

#include <string.h>

#include "crdt/fair_share.h"
#include "crdt/job_table.h"
#include "crdt/permission_check.h"
#include "crdt/scope_match.h"
#include "node/core/fleet/state/disk_read.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/job_completions.h"
#include "node/core/jobs/causes/pinned_share.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/jobs.h"
#include "node/ledger/row_accessors.h"

enum {
    ROW_OVERHEAD_BYTES = 320, // the other columns and the three indexes
    LANE_COUNT_MAX = 4096,    // each examination of a job visits all of its lanes
    RECOUNT_MS = 10 * 1000,
    REPORT_MS = 60 * 1000,
};

static enum backlog_trust judge(const struct backlogs *backlogs, const struct job *job,
                                const struct backlog_row *row)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct event_row result;
    if (row->kind != BACKLOG_UPSTREAM || !row->origin || !completions_read_first(row->proof, &arena, &result))
        return BACKLOG_TRUSTED;
    const struct job *upstream = jobs_find_present(backlogs->jobs, row_job(&result));
    const bool is_trusted =
        upstream ? node_id_equal(&upstream->spec.signer, &job->spec.signer) ||
                       !share_key_is_restricted(&backlogs->jobs->self->authority, &upstream->spec.signer)
                 : strncmp(row_job(&result), job->name, strcspn(job->name, "/") + 1) == 0;
    return is_trusted ? BACKLOG_TRUSTED : BACKLOG_FOREIGN;
}

bool backlog_share_is_foreign(const struct backlogs *backlogs, const struct job *job,
                              struct backlog_lane *lane)
{
    if (lane->trust == BACKLOG_UNJUDGED && lane->count)
        lane->trust = judge(backlogs, job, &lane->head[0].row);
    return lane->trust == BACKLOG_FOREIGN;
}

bool backlog_share_has_limits(const struct backlogs *backlogs, const struct node_id *key)
{
    const struct scope *scope = permission_find_scope(&backlogs->jobs->self->authority, key);
    return scope && scope_trigger_limit(scope);
}

static bool is_limited(const struct backlogs *backlogs, const struct job *job, const struct backlog_row *row)
{
    return backlog_share_has_limits(backlogs, &job->spec.signer) &&
           (row->kind == BACKLOG_EVENT || row->kind == BACKLOG_MEMBER || row->kind == BACKLOG_UPSTREAM);
}

static bool counts(const struct backlogs *backlogs, const struct job *job, const struct backlog_lane *lane)
{
    return lane->trust == BACKLOG_FOREIGN || is_limited(backlogs, job, &lane->edge);
}

bool backlog_share_fills(const struct share_accounts *accounts, const struct node_id *key, uint64_t job_bytes,
                         uint64_t budget_bytes)
{
    const struct share_amount used = share_used(accounts, key); // counts jobs
    return job_bytes * used.count >= MIN_OF(used.bytes, budget_bytes) &&
           share_is_used_up(accounts, key, (struct share_amount){.bytes = budget_bytes});
}

bool backlog_share_reaches(const struct backlogs *backlogs, const struct job *job,
                           enum backlog_share_level level)
{
    const struct node_id *key = &job->spec.signer;
    const uint64_t budget_bytes = backlogs->jobs->self->store_space.size_max_bytes / 16 * level;
    if (job->backlog &&
        backlog_share_fills(&backlogs->shares, key, job->backlog->charge.used.bytes, budget_bytes))
        return true;
    return pinned_share_reaches(backlogs, key, job->name, level);
}

static void set_charge(struct backlogs *backlogs, struct job *job, uint64_t size_bytes)
{
    struct share_account *charge = &job->backlog->charge;
    if (charge->used.bytes)
        share_release(&backlogs->shares, &charge->owner.id, charge->used);
    *charge = (struct share_account){.owner = {job->spec.signer, SHARE_RESTRICTED}, .used = {1, size_bytes}};
    if (size_bytes)
        share_charge(&backlogs->shares, &charge->owner, charge->used);
}

// Updates and returns `charged_bytes`.
static uint64_t measure(const struct backlogs *backlogs, const struct job *job, struct backlog_lane *lane)
{
    const uint64_t count =
        counts(backlogs, job, lane) ? lane->count + lane->tail_count + lane->aside.count : 0;
    lane->charged_bytes = count * (lane->mean_bytes / BACKLOG_MEAN_SCALE + ROW_OVERHEAD_BYTES);
    return lane->charged_bytes;
}

static void charge_lane(struct backlogs *backlogs, struct job *job, struct backlog_lane *lane)
{
    const uint64_t other_bytes = job->backlog->charge.used.bytes - lane->charged_bytes;
    set_charge(backlogs, job, other_bytes + measure(backlogs, job, lane));
}

void backlog_share_charge(struct backlogs *backlogs, struct job *job)
{
    uint64_t size_bytes = 0;
    for (size_t i = 0; i < job->backlog->lane_count; i++)
        size_bytes += measure(backlogs, job, &job->backlog->lanes[i]);
    set_charge(backlogs, job, size_bytes);
}

bool backlog_share_sheds(struct backlogs *backlogs, struct job *job, struct backlog_lane *lane,
                         const struct backlog_row *row)
{
    if (!counts(backlogs, job, lane))
        return false;
    if (lane->trust == BACKLOG_FOREIGN && pinned_share_sheds(backlogs, job, row))
        return true;
    if (lane->count + lane->tail_count < 2)
        return false;
    charge_lane(backlogs, job, lane);
    return backlog_share_reaches(backlogs, job, BACKLOG_SHARE_EXCEEDED);
}

bool backlog_share_refuses(struct backlogs *backlogs, struct job *job, const struct backlog_row *row)
{
    struct self *self = backlogs->jobs->self;
    struct backlog_lane *lane = backlog_find_lane(job, row);
    const enum backlog_trust trust = lane && lane->trust ? lane->trust : judge(backlogs, job, row);
    if (trust != BACKLOG_FOREIGN && !is_limited(backlogs, job, row))
        return false;
    if (lane) {
        lane->trust = trust;
        charge_lane(backlogs, job, lane);
    }
    const bool has_lane = lane || !job->backlog || job->backlog->lane_count < LANE_COUNT_MAX;
    if (has_lane && !backlog_share_reaches(backlogs, job, BACKLOG_SHARE_CEILING))
        return false;
    if (self->now_ms >= backlogs->report_ms) {
        struct reason reason = reason_make(REASON_LOG_BACKLOG_FULL);
        reason_append(&reason, share_explain(&SHARE_BACKLOG, "job", job->name).packed);
        event_log_announce(self, EFFECT_WARNING, job, NULL, reason.packed);
        backlogs->report_ms = self->now_ms + REPORT_MS;
    }
    return true;
}

static void on_count(const struct disk_read *read, const struct event_row *stored)
{
    struct backlogs *backlogs = read->context;
    struct job *job = backlogs->jobs->by_index[read->job_index];
    const uint64_t count = reader_u64(&(struct reader){.rest = stored->is.list});
    for (size_t i = 0; job && job->backlog && i < job->backlog->lane_count; i++) {
        struct backlog_lane *lane = &job->backlog->lanes[i];
        if (lane->aside.query != read->id || !lane->has_set_aside)
            continue;
        lane->aside.count = count - MIN_OF(count, lane->count + lane->tail_count);
        charge_lane(backlogs, job, lane);
    }
}

void backlog_share_recount(struct backlogs *backlogs, struct job *job, struct backlog_lane *lane)
{
    CLEANUP(buffer_deinit) struct buffer encoded = {0};
    struct self *self = backlogs->jobs->self;
    if (!lane->aside.count || !counts(backlogs, job, lane))
        return;
    backlog_wake(backlogs, job, RECOUNT_MS);
    if (self->now_ms < lane->aside.recount_ms)
        return;
    struct backlog_row start = lane->edge;
    start.stamp = 0;
    backlog_row_encode(job->name, &start, &encoded);
    const struct effect_query query = {
        .kind = EFFECT_QUERY_BACKLOG, .job = job->name, .ids = buffer_view(&encoded)};
    lane->aside.recount_ms = self->now_ms + RECOUNT_MS;
    lane->aside.query =
        disk_read_start(self, &query,
                        (struct disk_read){on_count, .context = backlogs, .job_index = job->index,
                                           .on_failure = DISK_READ_END});
}
