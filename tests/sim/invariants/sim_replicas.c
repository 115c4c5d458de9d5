#include "tests/sim/invariants/sim_replicas.h"

#include "node/core/core_state.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/replication/replication.h"
#include "proto/base/ids.h"
#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/world/sim_clone.h"
#include "tests/sim/world/sim_fleet.h"
#include "tests/sim/world/sim_job.h"

#include <sqlite3.h>
#include <string.h>

#define ANCIENT_MS (29LL * 24 * 3600 * 1000) // history is kept for 30 days

static const char items_of[] = "SELECT kind, version, trigger, target, first, last, status, incarnation,"
                               " cause, (SELECT substr(envelope, 3, 16) FROM ledger WHERE row = item.ledger)"
                               " FROM item WHERE job = ?1 AND at < ?2";
#define SAME_ITEM                                                                                            \
    "SELECT 1 FROM item WHERE job = ?1 AND kind = ?2 AND version = ?3 AND trigger = ?4 AND target = ?5"      \
    " AND status = ?8 AND incarnation = ?9"
// A replica may store the due time as part of a range. Triggered runs have no due time and match by cause.
static const char same_due[] = SAME_ITEM " AND first <= ?6 AND last >= ?7 AND cause IS NULL LIMIT 1";
static const char same_cause[] = SAME_ITEM " AND cause = ?10 LIMIT 1";

static sqlite3_stmt *prepare(const struct sim_node *node, const char *text, const char *job)
{
    sqlite3_stmt *statement;
    int outcome = sqlite3_prepare_v2(node->disk.database.connection, text, -1, &statement, NULL);
    assert(outcome == SQLITE_OK);
    sqlite3_bind_text(statement, 1, job, -1, SQLITE_STATIC);
    return statement;
}

// Returns whether a malicious node signed the item. Nodes may disagree on rejecting it, as their clocks
// differ.
static bool is_forged(const struct sim *sim, sqlite3_stmt *item)
{
    const void *signer = sqlite3_column_blob(item, 9);
    for (size_t i = 0; i < sim->node_count; i++)
        if (sim->nodes[i]->is_malicious && memcmp(signer, &sim->nodes[i]->identity->id, NODE_ID_SIZE) == 0)
            return true;
    return false;
}

static bool has_item(sqlite3_stmt *same, sqlite3_stmt *item)
{
    // Columns that the statement does not use stay unbound
    for (int i = 0; i < sqlite3_column_count(item); i++)
        sqlite3_bind_value(same, 2 + i, sqlite3_column_value(item, i));
    bool found = sqlite3_step(same) == SQLITE_ROW;
    sqlite3_reset(same);
    return found;
}

static void fail_missing(struct sim *sim, const struct sim_node *node, const char *job, sqlite3_stmt *item,
                         const char *replica)
{
    char due[32];
    sim_time_text(sqlite3_column_int64(item, 4), due);
    sim_fail(sim, "a record of kind %02x for %s, due %s, is on %s but missing on replica %s",
             (unsigned)sqlite3_column_int(item, 0), job, due, node->identity->name, replica);
}

// Returns whether the node has more items from this one's due time on than anti-entropy compares.
static bool is_beyond_comparison(const struct sim_node *node, const char *job, sqlite3_stmt *item)
{
    sqlite3_stmt *newer =
        prepare(node, "SELECT 1 FROM item WHERE job = ?1 AND last >= ?2 LIMIT 1 OFFSET ?3", job);
    sqlite3_bind_value(newer, 2, sqlite3_column_value(item, 5));
    sqlite3_bind_int(newer, 3, ANTI_ENTROPY_ITEM_COUNT_MAX);
    const bool is_beyond = sqlite3_step(newer) == SQLITE_ROW;
    sqlite3_finalize(newer);
    return is_beyond;
}

// Returns how many items the job's starts and due times from `since_ms` on account for: a claim and an
// outcome each.
static size_t count_expected_items(const struct sim *sim, const char *job, int64_t since_ms)
{
    const struct sim_name *name = sim_jobs_find(sim, name_short_job(job));
    const size_t task_count = name->was_per_node || name->job.parts.kind
                                  ? MAX_OF(sim->node_count, (size_t)name->job.parts.count)
                                  : 1;
    size_t count = 0;
    for (size_t i = 0; i < sim->check->start_count; i++) {
        const struct sim_start *start = &sim->check->starts[i];
        count += sim->start_wall_ms + (int64_t)start->started_ms >= since_ms && strcmp(start->job, job) == 0;
    }
    for (size_t i = 0; i < sim->jobs->version_count; i++) {
        const struct sim_version *version = &sim->jobs->versions[i];
        for (int64_t due_ms = since_ms - 1; strcmp(version->job, job) == 0 &&
                                            (due_ms = sim_version_next(version, due_ms)) <= sim_wall_ms(sim);)
            count += task_count;
    }
    return 2 * count;
}

static enum sim_exemption excuse(const struct sim_node *node, const struct sim_node *replica, const char *job,
                                 sqlite3_stmt *item)
{
    if (replica->is_malicious || is_forged(node->sim, item))
        return EXEMPT_MALICIOUS;
    if (node->sim->check->clock_error_ms > ANCIENT_MS &&
        sqlite3_column_int64(item, 5) < node->sim->start_wall_ms - ANCIENT_MS)
        return EXEMPT_REPLICATED_ANCIENT;
    // Either side of a comparison ends it at its own limit
    return sim_exempt_if(
        SIM_IS_TINY &&
            count_expected_items(node->sim, job, sqlite3_column_int64(item, 5)) >=
                ANTI_ENTROPY_ITEM_COUNT_MAX &&
            (is_beyond_comparison(node, job, item) || is_beyond_comparison(replica, job, item)),
        EXEMPT_TINY_HISTORY);
}

static void check_replica(struct sim *sim, const struct sim_node *node, const char *job,
                          const struct sim_node *replica)
{
    sqlite3_stmt *item = prepare(node, items_of, job);
    sqlite3_stmt *due = prepare(replica, same_due, job), *cause = prepare(replica, same_cause, job);
    sqlite3_bind_int64(item, 2, sim_wall_ms(sim) - SIM_REPLICAS_WITHIN_MS);
    while (sqlite3_step(item) == SQLITE_ROW && !sim->failure[0]) {
        bool is_due = sqlite3_column_type(item, 8) == SQLITE_NULL;
        const bool has = has_item(is_due ? due : cause, item);
        if (!sim_rule_unless(sim, SIM_RULE_REPLICATED, has,
                             has ? EXEMPT_NONE : excuse(node, replica, job, item)))
            fail_missing(sim, node, job, item, replica->identity->name);
    }
    sqlite3_finalize(item);
    sqlite3_finalize(due);
    sqlite3_finalize(cause);
}

// The node chooses the replicas, but the simulator says how many different ones there must be.
static bool are_enough(const struct sim *sim, const struct owner_rank *replicas)
{
    size_t peer_count = 0, count = 0;
    for (size_t i = 0; i < sim->node_count; i++) {
        const struct sim_node *node = sim->nodes[i];
        peer_count += sim_node_is_up(node) && !node->identity->is_worker;
        count += node_id_is_among(&node->identity->id, replicas->nodes, replicas->count);
    }
    return count >= MIN_OF(peer_count, sim_check_replica_count(sim));
}

void sim_replicas_check(struct sim *sim, const struct sim_node *node, const char *job)
{
    struct owner_rank replicas = {0};
    (void)replication_find_replicas(&node->core->ledger, job, &replicas);
    if (!sim_rule(sim, SIM_RULE_OWNERS, are_enough(sim, &replicas)))
        sim_fail(sim, "%s names too few replicas of %s", node->identity->name, job);
    for (size_t i = 0; i < replicas.count && !sim->failure[0]; i++) {
        const struct sim_node *replica = sim_clone_find(sim, &replicas.nodes[i]);
        if (!replica)
            sim_fail(sim, "%s has a replica that does not exist", job);
        else if (replica != node)
            check_replica(sim, node, job, replica);
    }
}
