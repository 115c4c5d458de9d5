#include "node/core/triggers/sources/member_events.h"

#include "crdt/directory.h"
#include "crdt/directory_node.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/triggers/sources/trigger_sources.h"
#include "node/core/triggers/sources/member_change.h"
#include "node/core/job/event_log.h"
#include "node/core/membership/fleet.h"
#include "node/core/state/runner_feed.h"
#include "node/core/state/self.h"
#include "proto/reason/reason.h"
#include "proto/base/sorted.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void comings_deinit(struct comings *comings)
{
    free(comings->nodes);
    free(comings->changes);
    *comings = (struct comings){0};
}

static struct comings_node *get_node(struct comings *comings, const struct node_id *id,
                                     enum comings_state first)
{
    size_t at;
    if (sorted_find(SORTED(comings->nodes, comings->node_count, sorted_by_node), id, &at))
        return &comings->nodes[at];
    struct comings_node *added =
        SORTED_INSERT(comings->nodes, comings->node_count, comings->node_capacity, at);
    *added = (struct comings_node){.id = *id, .state = first};
    return added;
}

void comings_ready(struct causes *causes)
{
    const struct directory_node *node = NULL;
    while ((node = directory_next(&causes->self->directory, node)))
        (void)get_node(&causes->member_events, &node->id, COMINGS_UNKNOWN);
}

static void add_event(struct causes *causes, enum definition_member_change kind,
                      const struct comings_node *node)
{
    struct comings *comings = &causes->member_events;
    struct comings_change change = {.member = {.change = (uint8_t)kind,
                                               .node = node->id,
                                               .generation = node->generation,
                                               .incarnation = node->incarnation},
                                    .at_ms = causes->self->wall_ms,
                                    .at_now_ms = causes->self->now_ms};
    change.cause = member_change_cause(&change.member);
    if (comings_find(causes, &change.cause))
        return;
    if (comings->change_count == COMINGS_COUNT_MAX)
        SORTED_REMOVE(comings->changes, comings->change_count, 0);
    *APPEND(comings->changes, comings->change_count, comings->change_capacity) = change;
    causes_check_at(causes, causes->self->now_ms);
}

static void log_event(struct causes *causes, enum reason_code code, const struct comings_node *node)
{
    story_add_member(causes->self, code, &node->id, fleet_node_name(causes->fleet, &node->id));
}

static void mark_in(struct causes *causes, struct comings_node *node, const struct members_node *member)
{
    bool is_back = node->generation && member->generation == node->generation;
    bool is_event = node->state == COMINGS_OUT;
    if (is_event && node->generation)
        log_event(causes, REASON_LOG_NODE_BACK, node);
    node->state = COMINGS_IN;
    node->generation = member->generation;
    node->incarnation = is_back ? node->incarnation : 0;
    if (is_event)
        add_event(causes, DEFINITION_MEMBER_JOIN, node);
}

static void mark_out(struct causes *causes, struct comings_node *node, const struct members_node *member)
{
    bool is_event = node->state == COMINGS_IN;
    if (is_event)
        log_event(causes, member->state == MEMBERS_LEFT ? REASON_LOG_NODE_LEFT : REASON_LOG_NODE_LOST, node);
    node->state = COMINGS_OUT;
    node->generation = member->generation;
    node->incarnation = member->incarnation;
    if (is_event)
        add_event(causes, member->state == MEMBERS_LEFT ? DEFINITION_MEMBER_LEAVE : DEFINITION_MEMBER_DEAD,
                  node);
}

void comings_on_change(struct causes *causes, const struct node_id *id)
{
    const struct members_node *member = gossip_find(causes->fleet->gossip, id);
    if (!causes->self->is_ready || !member || node_id_equal(id, &causes->self->id))
        return;
    bool is_starting =
        causes->self->now_ms - causes->self->booted_ms < COMINGS_START_MS || !fleet_is_settled(causes->fleet);
    struct comings_node *node =
        get_node(&causes->member_events, id, is_starting ? COMINGS_UNKNOWN : COMINGS_OUT);
    if (members_is_counted(member) && node->state != COMINGS_IN)
        mark_in(causes, node, member);
    else if (!members_is_live(member) && node->state != COMINGS_OUT)
        mark_out(causes, node, member);
}

void comings_tick(struct causes *causes)
{
    struct comings *comings = &causes->member_events;
    size_t old = 0;
    for (size_t i = 0; i < comings->node_count; i++) // catch up on nodes seen before this node was ready
        if (comings->nodes[i].state == COMINGS_UNKNOWN)
            comings_on_change(causes, &comings->nodes[i].id);
    while (old < comings->change_count &&
           causes->self->now_ms - comings->changes[old].at_now_ms > COMINGS_KEEP_MS)
        old++;
    comings->change_count -= old;
    if (old)
        memmove(comings->changes, comings->changes + old, comings->change_count * sizeof *comings->changes);
}

const struct comings_change *comings_find(const struct causes *causes, const struct hash *cause)
{
    const struct comings *comings = &causes->member_events;
    for (size_t i = comings->change_count; i-- > 0;)
        if (hash_equal(&comings->changes[i].cause, cause))
            return &comings->changes[i];
    return NULL;
}

bool comings_feed(struct causes *causes, const struct hash *cause)
{
    const struct comings_change *change = comings_find(causes, cause);
    if (change)
        runner_feed_node(causes->self, &change->member.node);
    return change != NULL;
}

struct reason comings_explain(const struct causes *causes, const struct hash *cause)
{
    const struct comings_change *change = comings_find(causes, cause);
    if (!change)
        return reason_make(REASON_BY_SOME_MEMBER);
    return reason_make(REASON_BY_MEMBER, fleet_node_name(causes->fleet, &change->member.node),
                       member_change_text(change->member.change));
}
