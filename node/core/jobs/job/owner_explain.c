#include "node/core/jobs/job/owner_ranking.h"

#include "crdt/directory_node.h"
#include "crdt/node_directory.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "proto/base/typo_suggestion.h"
#include "proto/reason/reason.h"
#include "proto/record/authority_records.h"
#include "proto/record/definition.h"

#include <stdio.h>
#include <string.h>

enum {
    EXPLAIN_NODE_MAX = 4,
    // Limit on the names compared for a "did you mean" suggestion, because the search is repeated for every
    // job
    EXPLAIN_GUESS_MAX = BOUND(64, 2),
};

struct explainer {
    const struct jobs *jobs;
    const struct job *job;
    const struct definition *definition;
    struct reason reasons;
    size_t listed, omitted;
};

static void add(struct explainer *state, struct reason cause)
{
    if (state->listed == EXPLAIN_NODE_MAX) {
        state->omitted++;
        return;
    }
    reason_append(&state->reasons, cause.packed);
    state->listed++;
}

static const struct label *find_missing(const struct directory_node *node, const struct labels *wanted)
{
    for (size_t i = 0; i < wanted->count; i++) {
        const char *value = labels_find(&node->labels, wanted->items[i].key);
        if (!value || strcmp(value, wanted->items[i].value) != 0)
            return &wanted->items[i];
    }
    return NULL;
}

struct reason owner_explain_clock(const struct jobs *jobs, const struct job *job, const struct node_id *id,
                                  const char *name)
{
    const uint32_t error_ms = fleet_clock_error_ms(jobs->fleet, id);
    if (!fleet_trusts_clock(jobs->fleet, id, 0))
        return reason_make(REASON_NODE_CLOCK_UNTRUSTED, name);
    if (error_ms == CLOCK_ERROR_UNKNOWN)
        return reason_make(REASON_NODE_CLOCK_ERROR_UNKNOWN, name, job->spec.max_clock_error_ms);
    if (error_ms == UINT32_MAX)
        return reason_make(REASON_NODE_CLOCK_FAR_OFF, name, job->spec.max_clock_error_ms);
    return reason_make(REASON_NODE_CLOCK_IMPRECISE, name, error_ms, job->spec.max_clock_error_ms);
}

// Returns true if some nodes may run the job, but none of them has the job's time zone. The explanation can
// then give this one reason instead of one per node.
static bool is_zone_unknown(const struct jobs *jobs, const struct job *job)
{
    size_t unknown_count = 0;
    if (!job->spec.zone_tag)
        return false;
    for (const struct directory_node *node = NULL; (node = directory_next(&jobs->self->directory, node));) {
        if (node->is_revoked || !fleet_may_own(jobs->fleet, &node->id) || !jobs_runs_on(jobs, job, &node->id))
            continue;
        if (owner_knows_zone(jobs, job, &node->id))
            return false;
        unknown_count++;
    }
    return unknown_count > 0;
}

static struct reason explain_node(const struct explainer *state, const struct directory_node *node)
{
    const struct jobs *jobs = state->jobs;
    const struct label *missing = find_missing(node, &state->definition->where);
    const struct resources_item *shortage = jobs_find_shortage(jobs->fleet, state->definition, &node->id);
    bool is_self = node_id_equal(&node->id, &jobs->self->id);
    if (missing)
        return reason_make(REASON_NODE_LACKS_LABEL, node->name, missing->key, missing->value);
    if (shortage) {
        char amount[RESOURCES_TEXT_SIZE];
        resources_print(shortage, true, amount);
        return reason_make(REASON_NODE_LACKS_RESOURCE, node->name, shortage->name, amount);
    }
    if (!definition_allows_name(state->definition, node->name))
        return reason_make(REASON_NODE_RULED_OUT, node->name);
    if (!directory_node_is_selected(node, state->definition))
        return reason_make(REASON_WORKERS_NOT_ALLOWED, node->name);
    const char *feature = jobs_find_missing_feature(jobs->fleet, state->definition, &node->id);
    if (feature)
        return reason_make(REASON_OWNER_TOO_OLD, feature, node->name);
    const struct reason no_secret = jobs_explain_secrets(jobs, state->definition, node);
    if (no_secret.packed[0] && jobs_reach_of(jobs, state->job).secrets)
        return no_secret;
    if (!jobs_runs_on(jobs, state->job, &node->id))
        return reason_make(REASON_NODE_OUT_OF_SCOPE, node->name);
    if (!is_self && fleet_is_offline(jobs->fleet, &node->id))
        return reason_make(REASON_NODE_OFFLINE, node->name);
    if (is_self && jobs->self->drained)
        return reason_make(REASON_NODE_DRAINED, node->name);
    if (is_self && !fleet_takes_work(jobs->fleet) && jobs->self->storage == EVENT_STORAGE_FULL)
        return reason_make(REASON_NODE_DISK_FULL, node->name);
    if (!fleet_is_counted(jobs->fleet, &node->id))
        return reason_make(REASON_NODE_NOT_SEEN, node->name);
    const struct reason quarantine = jobs_explain_quarantine(jobs, state->job, &node->id);
    if (quarantine.packed[0])
        return quarantine;
    if (!owner_knows_zone(jobs, state->job, &node->id))
        return reason_make(REASON_NODE_LACKS_ZONE, node->name);
    if (fleet_may_own(jobs->fleet, &node->id))
        return owner_explain_clock(jobs, state->job, &node->id, node->name);
    return reason_make(REASON_NODE_UNAVAILABLE, node->name);
}

static void add_guess(struct explainer *state, const struct typo *typo)
{
    if (typo->meant[0])
        reason_append(&state->reasons, reason_make(REASON_DID_YOU_MEAN, typo->meant).packed);
}

// Explains that the job names a node that is not in the fleet. Suggests a similar name only if no node has
// ever had the given one.
static void explain_name(struct explainer *state)
{
    const struct jobs *jobs = state->jobs;
    struct typo typo = {.typed = state->definition->node};
    size_t count = 0;
    add(state, reason_make(REASON_NODE_UNKNOWN, typo.typed));
    for (const struct directory_node *node = NULL; (node = directory_next(&jobs->self->directory, node));) {
        if (strcmp(typo.typed, node->name) == 0)
            return;
        if (fleet_state_of(jobs->fleet, &node->id) != FLEET_LEFT && count++ < EXPLAIN_GUESS_MAX)
            typo_offer(&typo, node->name);
    }
    add_guess(state, &typo);
}

// If no node has the label that the job requires, adds that to the explanation and suggests a similar label.
// Returns false if some node does have it.
static bool explain_label(struct explainer *state, const struct label *wanted)
{
    const struct jobs *jobs = state->jobs;
    char typed[sizeof *wanted], label[sizeof *wanted];
    struct typo typo = {.typed = typed};
    size_t count = 0;
    snprintf(typed, sizeof typed, "%s=%s", wanted->key, wanted->value);
    for (const struct directory_node *node = NULL; (node = directory_next(&jobs->self->directory, node));) {
        if (fleet_state_of(jobs->fleet, &node->id) == FLEET_LEFT)
            continue;
        if (!find_missing(node, &(struct labels){wanted, 1}))
            return false;
        for (size_t i = 0; i < node->labels.count && count++ < EXPLAIN_GUESS_MAX; i++) {
            snprintf(label, sizeof label, "%s=%s", node->labels.items[i].key, node->labels.items[i].value);
            typo_offer(&typo, label);
        }
    }
    add(state, reason_make(REASON_NO_NODE_HAS_LABEL, typed));
    add_guess(state, &typo);
    return true;
}

// Returns why no node may run the job. Nodes whose labels match the job are listed first, because they matter
// most to the user.
struct reason owner_explain(const struct jobs *jobs, const struct job *job)
{
    const struct definition *definition = jobs_definition(jobs, job);
    struct explainer state = {.jobs = jobs, .job = job, .definition = definition};
    bool is_found = false;
    if (!definition->node[0] && fleet_lacks_peer(jobs->fleet))
        return reason_make(REASON_NO_PEER_ONLINE);
    if (is_zone_unknown(jobs, job))
        return reason_make(REASON_NO_NODE_KNOWS_ZONE, definition->zone);
    for (size_t i = 0; i < definition->where.count; i++)
        if (explain_label(&state, &definition->where.items[i]))
            return state.reasons;
    for (int matching = 1; matching >= 0; matching--)
        for (const struct directory_node *node = NULL;
             (node = definition->node[0]
                         ? directory_next_named(&jobs->self->directory, definition->node, node)
                         : directory_next(&jobs->self->directory, node));) {
            if (fleet_state_of(jobs->fleet, &node->id) == FLEET_LEFT)
                continue;
            is_found = true;
            if (matching == !find_missing(node, &definition->where))
                add(&state, explain_node(&state, node));
        }
    if (!is_found && definition->node[0])
        explain_name(&state);
    if (state.omitted)
        reason_append(&state.reasons, reason_make(REASON_MORE_NODES, state.omitted).packed);
    return state.reasons;
}
