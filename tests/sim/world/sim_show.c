#include "tests/sim/world/sim_show.h"

#include "node/core/core_state.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/ledger/row_accessors.h"
#include "proto/base/ids.h"
#include "proto/reason/reason.h"
#include "tests/sim/world/sim_node.h"

#include <stdio.h>

static const char *name_of(const struct sim *sim, const struct node_id *id)
{
    for (size_t i = 0; i < sim->node_count; i++)
        if (node_id_equal(&sim->fleet->identities[i].id, id))
            return sim->fleet->identities[i].name;
    return "-";
}

static void show_members(const struct sim *sim, const struct sim_node *node)
{
    static const char *const states[] = {"unheard", "alive", "suspect", "dead", "left"};
    for (size_t i = 0; i < sim->node_count; i++)
        fprintf(stderr, " %s %s,", sim->fleet->identities[i].name,
                states[fleet_state_of(&node->core->fleet, &sim->fleet->identities[i].id)]);
    fprintf(stderr, " %s\n", fleet_is_settled(&node->core->fleet) ? "settled" : "not settled");
}

static void show_job(const struct sim *sim, struct sim_node *node, const struct job *job)
{
    static const char *const roles[] = {"not owner", "taking", "owner"};
    struct owner_rank rank = {0};
    if (job->row)
        owner_rank(&node->core->jobs, job, NULL, 0, &rank);
    fprintf(stderr,
            "      %s: %s, epoch %llu of %s, promised %llu of %s, retry in %lld, %zu pending, %u live, rank",
            job->name, roles[job->ownership.role], (unsigned long long)job->ownership.epoch.number,
            name_of(sim, &job->ownership.epoch.node), (unsigned long long)job->ownership.promised.number,
            name_of(sim, &job->ownership.promised.node),
            jobs_takeover(job)->retry_ms ? (long long)(jobs_takeover(job)->retry_ms - node->core->self.now_ms)
                                         : 0LL,
            job->pending.count, job->run_count);
    for (size_t i = 0; i < rank.count; i++)
        fprintf(stderr, " %s", name_of(sim, &rank.nodes[i]));
    for (size_t i = 0; job->ownership.role == OWNER_STATE_TAKING && i < jobs_takeover(job)->peer_count; i++)
        fprintf(stderr, ", asked %s%s", name_of(sim, &jobs_takeover(job)->peers[i].id),
                jobs_takeover(job)->peers[i].answered ? " (answered)" : "");
    fprintf(stderr, "%s%s\n", job->problem ? ", " : "", reason_text(job->problem).text);
}

void sim_show_item(const struct sim_node *node, const struct event_row *row)
{
    const struct ledger_occurrence *of = row_occurrence(row);
    char first[32], last[32], written[32];
    const char *what = row->kind == EVENT_ROW_RESULT ? ledger_status_text(row->is.result.status)
                       : row->kind == EVENT_ROW_SKIP ? row->is.skip.reason
                       : of                          ? "claim"
                                                     : "cursor";
    sim_time_text(of ? of->due_ms : row_last_due_ms(row), first);
    sim_time_text(row_last_due_ms(row), last);
    sim_time_text(row_written_ms(row), written);
    sim_log(node->sim, "%s: stores %s %s .. %s, by %s at %s: %s", node->identity->name, row_job(row), first,
            last, name_of(node->sim, &row->signer), written, what);
}

void sim_show(struct sim *sim)
{
    char time[32];
    sim_time_text(sim_wall_ms(sim), time);
    fprintf(stderr, "sim: at %s\n", time);
    for (size_t i = 0; i < sim->node_count; i++) {
        struct sim_node *node = sim->nodes[i];
        fprintf(stderr, "   %s %s:", node->identity->name, node->core ? "up" : "down");
        if (!node->core) {
            fprintf(stderr, "\n");
            continue;
        }
        show_members(sim, node);
        for (size_t k = 0; k < node->core->jobs.count; k++)
            show_job(sim, node, node->core->jobs.items[k]);
    }
}
