#include "node/core/scheduler/poison_guard.h"

#include "crdt/hlc_stamp.h"
#include "gossip/gossip.h"
#include "node/core/job/jobs.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/scheduler/schedule.h"
#include "node/core/state/self.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/occurrence_id.h"
#include "proto/reason/reason.h"

// A reported death is refuted if the same agent is still running. Silence is refuted once the node has been
// back, because it then reports what became of its runs.
static bool is_refuted(const void *context, const struct attempt *attempt)
{
    const struct fleet *fleet = context;
    const struct members_node *member = gossip_find(fleet->gossip, &attempt->executor);
    if (fleet_is_expelled(fleet, &attempt->executor))
        return true;
    if (attempt->status != LEDGER_OPEN)
        return member && members_is_trusted(member) && member->generation == attempt->generation;
    return !fleet_is_offline(fleet, &attempt->executor) ||
           (member && member->generation > attempt->generation);
}

struct crash_evidence poison_guard_evidence(const struct schedule *schedule)
{
    return (struct crash_evidence){.is_refuted = is_refuted, .context = schedule->fleet};
}

static bool is_suspect(const struct schedule *schedule, const struct job *job,
                       struct crash_evidence *evidence)
{
    int64_t since_ms =
        MAX_OF(schedule->self->wall_ms - POISON_PAUSE_MS, stamp_wall_ms(job->row->active->stamp));
    return !job->spec.is_service && crash_evidence_of_job(&job->attempts, since_ms, evidence);
}

bool poison_guard_suspects(const struct schedule *schedule, const struct job *job)
{
    struct crash_evidence evidence = poison_guard_evidence(schedule);
    return is_suspect(schedule, job, &evidence);
}

bool poison_guard_skip(struct schedule *schedule, struct job *job, const struct jobs_pending *pending)
{
    struct crash_evidence evidence = poison_guard_evidence(schedule);
    if (schedule_is_admitted(job, pending) || pending->key.trigger == OCCURRENCE_RUN_REQUEST ||
        run_kind_of_key(&pending->key) == RUN_BACKFILL || !is_suspect(schedule, job, &evidence))
        return false;
    if (pending->progress.caused_ms && !pending->entry && !schedule_is_unblocked(schedule, job, pending))
        return false; // a run ahead of it may still succeed, which lifts the guard
    const char *node = fleet_node_name(schedule->fleet, &evidence.ids[0]);
    const struct reason reason =
        node_id_equal(&evidence.ids[0], &evidence.ids[1])
            ? reason_make(REASON_QUARANTINED_ON_NODE, node, CRASH_REPEAT_COUNT)
            : reason_make(REASON_QUARANTINED, node, fleet_node_name(schedule->fleet, &evidence.ids[1]));
    schedule_skip(schedule, job, pending, reason.packed);
    if (pending->key.trigger < job->trigger_count)
        (void)jobs_set_warning(&job->triggers[pending->key.trigger], reason.packed);
    return true;
}

void poison_guard_review(const struct schedule *schedule, struct job *job)
{
    for (size_t i = 0; i < job->trigger_count; i++) {
        const char *warning = job->triggers[i].warning;
        enum reason_code code = warning ? reason_code(warning) : REASON_NONE;
        if (code != REASON_QUARANTINED && code != REASON_QUARANTINED_ON_NODE)
            continue;
        if (!job->row || job->ownership.role == OWNER_STATE_NONE || !poison_guard_suspects(schedule, job))
            (void)jobs_set_warning(&job->triggers[i], "");
    }
}
