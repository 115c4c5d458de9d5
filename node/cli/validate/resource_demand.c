#include "node/cli/validate/resource_demand.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/output/print.h"
#include "proto/base/typo_suggestion.h"

static const void *copy(struct arena *arena, const void *items, size_t count, size_t size)
{
    return count ? memcpy(arena_alloc(arena, count, size), items, count * size) : NULL;
}

static void add_member(struct demand_nodes *nodes, const struct control_member *member)
{
    struct arena *arena = &nodes->arena;
    const struct labels *labels = &member->labels;
    const struct resources *capacity = &member->capacity;
    *APPEND(nodes->members, nodes->count, nodes->capacity) = (struct control_member){
        .node = member->node,
        .name = arena_text(arena, bytes_of_text(member->name)),
        .self = member->self,
        .is_worker = member->is_worker,
        .features = member->features,
        .has_unknown_features = member->has_unknown_features,
        .labels = {copy(arena, labels->items, labels->count, sizeof *labels->items), labels->count},
        .capacity = {copy(arena, capacity->items, capacity->count, sizeof *capacity->items),
                     capacity->count}};
}

int demand_nodes_load(struct client *client, struct demand_nodes *nodes)
{
    struct control_reply reply;
    if (nodes->is_loaded)
        return COMMAND_DONE;
    nodes->is_loaded = true;
    nodes->arena.ceiling = SIZE_MAX;
    client_send(client, &(struct control_request){.kind = CONTROL_MEMBERS});
    while (client_next(client, CONTROL_REPLY_MEMBER, &reply))
        if (reply.is.member.state != CONTROL_LEFT)
            add_member(nodes, &reply.is.member);
    return client_end(client);
}

bool demand_may_run(const struct signer *signer, const struct definition *definition,
                    const struct control_member *member)
{
    const struct scope *scope = &signer->operator_->grants[signer->operator_->grant_count - 1].scope;
    return labels_cover(&member->labels, &scope->labels) &&
           definition_selects(definition, member->name, &member->labels, member->is_worker);
}

// Returns how far the node falls short of the resources that a job needs. For each resource, the missing
// amount is divided by the needed amount, so that bytes and cores can be added up.
static double distance_of(const struct control_member *member, const struct resources *demand)
{
    double distance = 0;
    for (size_t i = 0; i < demand->count; i++) {
        const struct resources_item *item = &demand->items[i];
        uint64_t amount = resources_capacity(&member->capacity, item->name);
        if (amount < item->amount)
            distance += (double)(item->amount - amount) / (double)item->amount;
    }
    return distance;
}

static struct print_text describe(const struct resources_item *item, bool is_short)
{
    char amount[RESOURCES_TEXT_SIZE];
    resources_print(item, is_short, amount);
    return item->amount ? print_format("%s=%s", item->name, amount) : print_format("no %s", item->name);
}

static void describe_missing(const struct control_member *member, const struct resources *demand,
                             struct buffer *out)
{
    const char *separator = "";
    for (size_t i = 0; i < demand->count; i++) {
        struct resources_item offered = demand->items[i];
        offered.amount = resources_capacity(&member->capacity, offered.name);
        if (offered.amount >= demand->items[i].amount)
            continue;
        buffer_add_format(out, "%s%s", separator, describe(&offered, true).text);
        separator = " and ";
    }
}

struct survey {
    // Node whose capacity is closest to the job's needs, or NULL if none reported one
    const struct control_member *nearest;
    const struct control_member *silent; // a node that has not reported its capacity, or NULL
    bool is_narrowed;                    // true if the job is restricted to some of the nodes
};

static int refuse(const struct definition *definition, const struct survey *survey)
{
    const struct resources *demand = &definition->demand;
    const struct resources_item *item = resources_find_shortage(&survey->nearest->capacity, demand);
    CLEANUP(buffer_deinit) struct buffer text = {0};
    char job[NAME_JOB_SIZE];
    name_join_job(definition->namespace_name, definition->name, job);
    for (size_t i = 0; i < demand->count; i++)
        buffer_add_format(&text, "%s%s", i ? " with " : "", describe(&demand->items[i], false).text);
    buffer_add_format(&text, " does not fit on any node%s; the closest match is %s with ",
                      survey->is_narrowed ? " that the job may run on" : "", survey->nearest->name);
    describe_missing(survey->nearest, demand, &text);
    if (survey->silent)
        buffer_add_format(&text, ", and %s has not reported its capacity", survey->silent->name);
    if (strcmp(item->name, RESOURCES_SLOTS) == 0)
        buffer_add_format(&text, "; request less, or start an agent with --slots %u", (unsigned)item->amount);
    else
        buffer_add_format(&text, "; request less, or start an agent with --resource %s",
                          describe(item, false).text);
    return print_failure("%s: %.*s", name_short_job(job), (int)text.size, (const char *)text.data);
}

static int check_capacity(const struct session *session, const struct definition *definition,
                          const struct demand_nodes *nodes)
{
    const struct resources *demand = &definition->demand;
    struct survey survey = {0};
    for (size_t i = 0; i < nodes->count; i++) {
        const struct control_member *member = &nodes->members[i];
        if (!demand_may_run(&session->signer, definition, member))
            survey.is_narrowed = true;
        else if (!resources_find_shortage(&member->capacity, demand))
            return COMMAND_DONE;
        else if (!member->capacity.count)
            survey.silent = member;
        else if (!survey.nearest || distance_of(member, demand) < distance_of(survey.nearest, demand))
            survey.nearest = member;
    }
    return survey.nearest ? refuse(definition, &survey) : COMMAND_DONE;
}

static size_t count_matching(const struct session *session, const struct definition *definition,
                             const struct demand_nodes *nodes)
{
    size_t count = 0;
    for (size_t i = 0; i < nodes->count; i++) {
        const struct resources *capacity = &nodes->members[i].capacity;
        count += demand_may_run(&session->signer, definition, &nodes->members[i]) &&
                 (!capacity->count || !resources_find_shortage(capacity, &definition->demand));
    }
    return count;
}

static int check_spread(const struct definition *definition, size_t matching)
{
    const struct spread *spread = &definition->fanout;
    const struct print_text match =
        print_format("%zu node%s", matching, matching == 1 ? " matches" : "s match");
    unsigned count = spread->count;
    char full[NAME_JOB_SIZE];
    name_join_job(definition->namespace_name, definition->name, full);
    const char *job = name_short_job(full);
    if (spread->kind == SPREAD_NODES && matching < count)
        return print_failure(
            "%s: needs %u nodes, but only %s; request fewer nodes, or %u shards, which can share a node", job,
            count, match.text, count);
    if (spread->kind == SPREAD_SHARDS && !definition_has_each(definition) && matching && matching < count)
        print_notice("%s: %u shards, but only %s; some nodes will run several shards", job, count,
                     match.text);
    return COMMAND_DONE;
}

// Warns if no node is called `name`. This is not an error because the node may join later, but usually the
// name is a typo or a host name.
static void warn_unknown_node(const char *name, const char *effect, struct demand_nodes *nodes)
{
    struct typo typo = {.typed = name};
    if (!name[0] || strcmp(nodes->last_unknown, name) == 0)
        return;
    for (size_t i = 0; i < nodes->count; i++)
        if (strcmp(nodes->members[i].name, name) == 0)
            return;
    for (size_t i = 0; i < nodes->count; i++)
        typo_offer(&typo, nodes->members[i].name);
    print_notice("%s is not in the fleet, so %s; %s", name, effect,
                 typo_hint(&typo, "`katydid members` lists the nodes").text);
    snprintf(nodes->last_unknown, sizeof nodes->last_unknown, "%s", name);
}

static void warn_unknown_nodes(const struct definition *definition, struct demand_nodes *nodes)
{
    warn_unknown_node(definition->node, "its jobs cannot run until it joins", nodes);
    warn_unknown_node(definition->prefer, "jobs that prefer it run on other nodes", nodes);
    for (size_t i = 0; i < definition->not_node_count; i++)
        warn_unknown_node(definition->not_nodes[i], "excluding it has no effect", nodes);
}

// Warns if the job matches only workers, and either does not allow them or has no peer left to own it.
static void warn_workers(const struct session *session, const struct definition *definition,
                         const struct demand_nodes *nodes)
{
    struct definition widened = *definition;
    char job[NAME_JOB_SIZE];
    bool has_peer = false;
    widened.workers = DEFINITION_WORKERS_YES;
    name_join_job(definition->namespace_name, definition->name, job);
    for (size_t i = 0; i < nodes->count; i++)
        has_peer |= !nodes->members[i].is_worker;
    if (definition->node[0] || !count_matching(session, &widened, nodes))
        return;
    if (!count_matching(session, definition, nodes))
        print_notice("%s: matches only workers, so it will not run; add `workers: yes` (--workers)",
                     name_short_job(job));
    else if (!has_peer && definition_lets_any_peer_own(definition))
        print_notice("%s: no peer is left to schedule it; promote a node with `katydid role NODE peer`",
                     name_short_job(job));
}

static void warn_old_nodes(const struct session *session, const struct definition *definition,
                           const struct demand_nodes *nodes)
{
    CLEANUP(buffer_deinit) struct buffer names = {0};
    for (const struct control_member *node = nodes->members; node < nodes->members + nodes->count; node++)
        if (!node->has_unknown_features && features_find_missing(&node->features, definition) &&
            demand_may_run(&session->signer, definition, node))
            buffer_add_format(&names, " %s", node->name);
    if (names.size)
        print_notice("%s will not run on these nodes until they are upgraded:%.*s", definition->name,
                     (int)names.size, (const char *)names.data);
}

// A worker schedules the jobs that are pinned to it, and does not see the steps on other nodes.
static int check_serial_chain(const struct definition *definition, const struct demand_nodes *nodes)
{
    for (size_t i = 0; definition->is_serial_chain && i < nodes->count; i++)
        if (nodes->members[i].is_worker && strcmp(nodes->members[i].name, definition->node) == 0)
            return print_failure("%s: `serial_chain` needs a peer to schedule the job, but it is pinned to "
                                 "the worker %s; select that node with --where and --workers",
                                 definition->name, definition->node);
    return COMMAND_DONE;
}

// Fails if a peer cannot take its part in the job's rollouts. Names the old nodes that run an edited service
// anyway.
static int check_rollout(const struct session *session, const struct definition *definition,
                         const struct demand_nodes *nodes)
{
    CLEANUP(buffer_deinit) struct buffer names = {0};
    const bool is_needed = definition_needs_rollouts(definition);
    if (definition_is_service(definition) && definition->version > 1 &&
        definition->release == definition->stamp && hash_is_zero(&definition->fallback))
        print_notice("%s: if this version fails, there is none to go back to", definition->name);
    for (const struct control_member *node = nodes->members; node < nodes->members + nodes->count; node++)
        if (!node->has_unknown_features && !features_has(&node->features, FEATURES_ROLLOUTS) &&
            (is_needed ? !node->is_worker : demand_may_run(&session->signer, definition, node)))
            buffer_add_format(&names, " %s", node->name);
    if (names.size && is_needed)
        return print_failure(
            "%s: `rolling`, `check` and `rollback` need version 1.2 on all peers; upgrade:%.*s",
            definition->name, (int)names.size, (const char *)names.data);
    if (names.size && definition->when.count && definition->spread != DEFINITION_SPREAD_ALL &&
        !definition->node[0])
        print_notice("%s: these nodes are older than 1.2, and pass no run on if its condition is false:%.*s",
                     definition->name, (int)names.size, (const char *)names.data);
    if (names.size && !hash_is_zero(&definition->fallback))
        print_notice("%s: these nodes are older than 1.2, and cannot go back if the new version fails:%.*s",
                     definition->name, (int)names.size, (const char *)names.data);
    return COMMAND_DONE;
}

int demand_check_among(struct session *session, const struct definition *definition,
                       struct demand_nodes *nodes)
{
    if (!definition->demand.count && !definition->fanout.kind && !definition_chooses_nodes(definition) &&
        !definition_has_files(definition) && !definition->is_serial_chain && !definition->finally &&
        !definition->when.count && !definition_needs_rollouts(definition) &&
        !definition_has_releases(definition))
        return COMMAND_DONE;
    RETURN_IF_ERROR(demand_nodes_load(&session->client, nodes));
    if (definition_has_releases(definition))
        RETURN_IF_ERROR(check_rollout(session, definition, nodes));
    RETURN_IF_ERROR(check_serial_chain(definition, nodes));
    warn_unknown_nodes(definition, nodes);
    warn_old_nodes(session, definition, nodes);
    if (!nodes->omits_worker_advice)
        warn_workers(session, definition, nodes);
    if (definition->demand.count)
        RETURN_IF_ERROR(check_capacity(session, definition, nodes));
    return check_spread(definition, count_matching(session, definition, nodes));
}

int demand_check(struct session *session, const struct definition *definition)
{
    CLEANUP(demand_nodes_deinit) struct demand_nodes nodes = {.omits_worker_advice = true};
    // If the job is restricted to a node that does not exist, mark that name as already warned about. The
    // agent gives the same warning when the job is saved.
    memcpy(nodes.last_unknown, definition->node, sizeof nodes.last_unknown);
    return demand_check_among(session, definition, &nodes);
}

void demand_notice_offline(struct client *client, const struct definition *definition,
                           const struct node_id *targets, size_t target_count)
{
    struct print_text name = {""};
    size_t count = 0, offline_count = 0;
    if (!target_count && !definition_chooses_nodes(definition))
        return;
    client_send(client, &(struct control_request){.kind = CONTROL_MEMBERS});
    for (struct control_reply reply; client_next(client, CONTROL_REPLY_MEMBER, &reply);) {
        const struct control_member *member = &reply.is.member;
        if (member->state == CONTROL_LEFT ||
            !definition_selects(definition, member->name, &member->labels, member->is_worker) ||
            (target_count && !node_id_is_among(&member->node, targets, target_count)))
            continue;
        count++;
        offline_count += member->state == CONTROL_DEAD;
        name = print_format("%s", member->name);
    }
    if (count && offline_count == count)
        print_notice("%s%s offline, so nothing can start now; see `katydid members`", name.text,
                     count > 1 ? " and all other matching nodes are" : ", the only matching node, is");
}

void demand_nodes_deinit(struct demand_nodes *nodes)
{
    free(nodes->members);
    arena_deinit(&nodes->arena);
    *nodes = (struct demand_nodes){0};
}

int demand_fit_triggers(struct session *session, struct definition *definition,
                        const struct definition *before)
{
    CLEANUP(demand_nodes_deinit) struct demand_nodes nodes = {0};
    return demand_fit_triggers_among(session, definition, before, &nodes);
}

int demand_fit_triggers_among(struct session *session, struct definition *definition,
                              const struct definition *before, struct demand_nodes *nodes)
{
    if (!definition->trigger_id_count)
        return COMMAND_DONE;
    CLEANUP(client_close) struct client client = {0}; // `apply` is still reading jobs from the first
    if (!nodes->is_loaded && !client_open_again(&session->client, &client))
        return print_failure("cannot open a second connection to the agent; try again");
    RETURN_IF_ERROR(demand_nodes_load(&client, nodes));
    for (const struct control_member *node = nodes->members; node < nodes->members + nodes->count; node++) {
        if (features_has(&node->features, FEATURES_TRIGGER_IDS))
            continue;
        if (node->has_unknown_features && before->trigger_id_count)
            continue;
        if (node->is_worker && !demand_may_run(&session->signer, definition, node))
            continue;
        print_notice("%s: causes from before this edit may no longer run, because node %s %s older than 1.2",
                     definition->name, node->name, node->has_unknown_features ? "may be" : "is");
        trigger_ids_renew(definition, before);
        break;
    }
    return COMMAND_DONE;
}
