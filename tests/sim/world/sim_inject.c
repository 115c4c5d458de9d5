#include "tests/sim/world/sim_inject.h"

#include "node/core/core_state.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/scheduling/triggers/manual_runs.h"
#include "node/core/scheduling/triggers/triggers.h"
#include "node/ledger/finished_causes.h"
#include "tests/unit/support/support_force.h"

#include <stdio.h>

static struct job *get_job(const struct sim_node *node, const char *name)
{
    struct job *job = jobs_find(&node->core->jobs, name);
    assert(job);
    return job;
}

void sim_inject_features(struct sim_node *node, struct features features)
{
    node->core->self.features = features;
}

void sim_inject_announce(struct sim_node *node)
{
    fleet_renew(&node->core->fleet);
}

void sim_inject_refutation(struct sim_node *node)
{
    gossip_refute(node->core->fleet.gossip);
}

void sim_inject_departure(struct sim_node *node)
{
    fleet_leave(&node->core->fleet);
}

void sim_inject_not_ready(struct sim_node *node)
{
    node->core->self.is_ready = false;
}

void sim_inject_store_limit(struct sim_node *node, uint64_t size_bytes)
{
    node->core->self.store_space.size_max_bytes = size_bytes;
}

void sim_inject_aging(struct sim_node *node)
{
    node->core->self.clock.aging_ms = sim_wall_ms(node->sim);
}

void sim_inject_upkeep(struct sim_node *node)
{
    struct core *core = node->core;
    for (size_t i = 0; i < core->jobs.count; i++)
        heap_set(&core->jobs.due, core->jobs.items[i]->index, core->self.wall_ms);
    core->housekeeping_ms = 0;
    fleet_dirty(&core->fleet);
}

void sim_inject_log_entries(struct sim_node *node, uint64_t count)
{
    for (uint64_t i = 0; i < count; i++)
        event_log_add(&node->core->self, NULL, NULL, REASON_LOG_SLEPT, i);
}

void sim_inject_awaited_summaries(struct sim_node *node, size_t count)
{
    node->core->self.inquiries.queues[INQUIRY_SUMMARY].count += count;
}

void sim_inject_fill_event_share(struct sim_node *node)
{
    for (size_t i = 0; i < LIMIT_EVENT_COUNT_MAX; i++) {
        const struct share_owner worker = {{{(uint8_t)(i >> 8), (uint8_t)i}}, SHARE_WORKER};
        share_charge(&node->core->self.events.shares, &worker, SHARE_ONE);
    }
}

void sim_inject_free_event_share(struct sim_node *node)
{
    node->core->self.events.shares.entry_counts[SHARE_WORKER] -= LIMIT_EVENT_COUNT_MAX;
}

void sim_inject_belief(struct sim_node *node, const struct sim_node *about, enum sim_belief belief)
{
    struct gossip *gossip = node->core->fleet.gossip;
    struct members_node *member = members_find(gossip_members(gossip), &about->identity->id);
    switch (belief) {
    case SIM_BELIEF_OLD_RELEASE:
        member->features = (struct features){0};
        break;
    case SIM_BELIEF_OTHER_PORT:
        member->addresses[0].port++;
        break;
    case SIM_BELIEF_UNCONFIRMED:
        member->confirmed = false;
        break;
    case SIM_BELIEF_FREE_SLOT:
        gossip_set_peer_slots(gossip, &about->identity->id, 1);
        break;
    }
}

void sim_inject_crashes(struct sim_node *node, const char *name, size_t count)
{
    struct quarantine_mark mark = {.record = get_job(node, name)->spec.definition_id};
    snprintf(mark.job, sizeof mark.job, "%s", name);
    sim_node_kill(node);
    sim_node_start(node);
    while (!node->core)
        sim_run(node->sim, 1);
    for (size_t i = 0; i < count; i++)
        quarantine_add_crash(&node->core->self.quarantine, &(struct quarantine_crash){.mark = mark});
}

void sim_inject_promise(struct sim_node *node, const char *name, uint64_t number)
{
    struct job *job = get_job(node, name);
    owner_state_observe(job, &(struct ledger_epoch){number, node->identity->id});
    takeover_write_promise(&node->core->takeovers, job);
}

void sim_inject_takeovers(struct sim_node *node)
{
    takeover_repeat_all(&node->core->takeovers);
}

void sim_inject_neglect(struct sim_node *node, const char *name, int64_t until_ms)
{
    struct job *job = get_job(node, name);
    FORCE(job->spec.expect_within_ms) = DEFINITION_EXPECT_MS_NONE;
    cursor_advance(&job->triggers[0], until_ms);
}

void sim_inject_eviction(struct sim_node *node, const char *name, const struct sim_node *signer, size_t count)
{
    attempts_evict_oldest(&get_job(node, name)->attempts, &signer->identity->id, count);
}

void sim_inject_forget_causes(struct sim_node *node, const char *name)
{
    finished_expire(get_job(node, name)->attempts.finished, INT64_MAX);
}

void sim_inject_repeat_causes(struct sim_node *node, const char *name)
{
    triggers_reconsider(&node->core->schedule, get_job(node, name));
}

void sim_inject_repeat_requests(struct sim_node *node, const char *name)
{
    manual_runs_resume(&node->core->schedule, get_job(node, name));
}
