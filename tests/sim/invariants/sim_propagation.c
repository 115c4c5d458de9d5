#include "tests/sim/invariants/sim_propagation.h"

#include "node/core/core_state.h"
#include "node/core/jobs/job/jobs.h"
#include "node/ledger/attempt_table.h"
#include "proto/base/ids.h"
#include "proto/record/ledger_records.h"
#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/world/sim_node.h"

#include <stdlib.h>

enum {
    REPLICATE_MS = 100, // time for a result to reach the replicas
    SILENT_MS = 2000,   // a node that is silent this long may be declared dead
    NOTICE_MS = 300,    // time for newly started nodes to discover each other
    SYNC_MS = 10000,    // time for a full sync, needed if one of them goes down again
};

void sim_propagation_deinit(struct sim_propagation *propagation)
{
    free(propagation->spans);
}

void sim_propagation_up(struct sim *sim, const struct sim_node *node)
{
    struct sim_propagation *propagation = &sim->check->propagation;
    GROW(propagation->spans, propagation->count + 1, propagation->capacity);
    propagation->spans[propagation->count++] =
        (struct sim_span){.node = node->index, .from_ms = sim->now_ms, .until_ms = UINT64_MAX};
}

void sim_propagation_down(struct sim *sim, const struct sim_node *node)
{
    struct sim_propagation *propagation = &sim->check->propagation;
    for (size_t i = propagation->count; i-- > 0;) {
        if (propagation->spans[i].node != node->index)
            continue;
        propagation->spans[i].until_ms = sim->now_ms;
        return;
    }
}

bool sim_propagation_was_down(const struct sim *sim, size_t node, uint64_t since_ms)
{
    const struct sim_propagation *propagation = &sim->check->propagation;
    uint64_t until_ms = sim->now_ms;
    for (size_t i = propagation->count; i-- > 0 && until_ms > since_ms;) {
        const struct sim_span *span = &propagation->spans[i];
        if (span->node != node)
            continue;
        if (span->until_ms != UINT64_MAX && span->until_ms + SILENT_MS <= until_ms)
            return true;
        until_ms = span->from_ms;
    }
    return false;
}

// Returns when `to` receives what `from` has known since known_ms, or UINT64_MAX if either exits first.
static uint64_t arrival_ms(const struct sim *sim, const struct sim_span *from, uint64_t known_ms,
                           const struct sim_span *to)
{
    uint64_t met_ms = MAX_OF(from->from_ms, to->from_ms), parted_ms = MIN_OF(from->until_ms, to->until_ms);
    uint64_t meet_ms = parted_ms > sim->now_ms ? NOTICE_MS : SYNC_MS;
    uint64_t at_ms = MAX_OF(known_ms + REPLICATE_MS, met_ms + meet_ms);
    return at_ms < parted_ms ? at_ms : UINT64_MAX;
}

static bool knows_end(const struct sim_node *node, const struct sim_start *start)
{
    const struct job *job = node->core ? jobs_find(&node->core->jobs, start->job) : NULL;
    for (size_t i = 0; job && i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        for (size_t k = 0; k < due->attempt_count; k++)
            if (run_id_equal(&due->attempts[k].run, &start->run))
                return due->attempts[k].status != LEDGER_OPEN;
    }
    return false;
}

static bool has_arrived(const struct sim *sim, size_t from, uint64_t known_ms, size_t to)
{
    const struct sim_propagation *propagation = &sim->check->propagation;
    for (size_t i = 0; i < propagation->count; i++)
        for (size_t k = 0; k < propagation->count; k++)
            if (propagation->spans[i].node == from && propagation->spans[k].node == to &&
                arrival_ms(sim, &propagation->spans[i], known_ms, &propagation->spans[k]) <= sim->now_ms)
                return true;
    return false;
}

bool sim_propagation_end(const struct sim *sim, const struct sim_start *start, size_t node)
{
    uint64_t written_ms = MAX_OF(start->ended_ms, start->acknowledged_ms);
    if (has_arrived(sim, start->node, written_ms, node))
        return true;
    for (size_t i = 0; i < sim->node_count; i++)
        if (i != node && knows_end(sim->nodes[i], start) && has_arrived(sim, i, written_ms, node))
            return true;
    return false;
}
