#include "node/core/triggers/sources/member_events.h"

#include "crdt/directory.h"
#include "crdt/directory_node.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/job/event_log.h"
#include "node/core/membership/fleet.h"
#include "node/core/state/runner_feed.h"
#include "node/core/state/self.h"
#include "node/core/triggers/sources/member_change.h"
#include "node/core/triggers/sources/trigger_sources.h"
#include "proto/base/sorted.h"

#include <stdlib.h>
#include <string.h>

void member_events_deinit(struct member_events *comings)
{
    free(comings->nodes);
    free(comings->changes);
    *comings = (struct member_events){0};
}

static struct member_events_node *get_node(struct member_events *comings, const struct node_id *id,
                                           enum member_events_state first)
{
    size_t at;
    if (sorted_find(SORTED(comings->nodes, comings->node_count, sorted_by_node), id, &at))
        return &comings->nodes[at];
    struct member_events_node *added =
        SORTED_INSERT(comings->nodes, comings->node_count, comings->node_capacity, at);
    *added = (struct member_events_node){.id = *id, .state = first};
    return added;
}

void member_events_ready(struct trigger_sources *causes)
{
    const struct directory_node *node = NULL;
    while ((node = directory_next(&causes->self->directory, node)))
        (void)get_node(&causes->member_events, &node->id, MEMBER_EVENTS_UNKNOWN);
}

static void add_event(struct trigger_sources *causes, enum definition_member_change kind,
                      const struct member_events_node *node)
{
    struct member_events *comings = &causes->member_events;
    struct member_events_change change = {.member = {.change = (uint8_t)kind,
                                                     .node = node->id,
                                                     .generation = node->generation,
                                                     .incarnation = node->incarnation},
                                          .at_ms = causes->self->wall_ms,
                                          .at_now_ms = causes->self->now_ms};
    change.cause = member_change_cause(&change.member);
    if (member_events_find(causes, &change.cause))
        return;
    if (comings->change_count == MEMBER_EVENTS_COUNT_MAX)
        SORTED_REMOVE(comings->changes, comings->change_count, 0);
    *APPEND(comings->changes, comings->change_count, comings->change_capacity) = change;
    sources_check_at(causes, causes->self->now_ms);
}

static void log_event(struct trigger_sources *causes, enum reason_code code,
                      const struct member_events_node *node)
{
    event_log_add_member(causes->self, code, &node->id, fleet_node_name(causes->fleet, &node->id));
}

static void mark_in(struct trigger_sources *causes, struct member_events_node *node,
                    const struct members_node *member)
{
    bool is_back = node->generation && member->generation == node->generation;
    bool is_event = node->state == MEMBER_EVENTS_OUT;
    if (is_event && node->generation)
        log_event(causes, REASON_LOG_NODE_BACK, node);
    node->state = MEMBER_EVENTS_IN;
    node->generation = member->generation;
    node->incarnation = is_back ? node->incarnation : 0;
    if (is_event)
        add_event(causes, DEFINITION_MEMBER_JOIN, node);
}

static void mark_out(struct trigger_sources *causes, struct member_events_node *node,
                     const struct members_node *member)
{
    bool is_event = node->state == MEMBER_EVENTS_IN;
    if (is_event)
        log_event(causes, member->state == MEMBERS_LEFT ? REASON_LOG_NODE_LEFT : REASON_LOG_NODE_LOST, node);
    node->state = MEMBER_EVENTS_OUT;
    node->generation = member->generation;
    node->incarnation = member->incarnation;
    if (is_event)
        add_event(causes, member->state == MEMBERS_LEFT ? DEFINITION_MEMBER_LEAVE : DEFINITION_MEMBER_DEAD,
                  node);
}

void member_events_on_change(struct trigger_sources *causes, const struct node_id *id)
{
    const struct members_node *member = gossip_find(causes->fleet->gossip, id);
    if (!causes->self->is_ready || !member || node_id_equal(id, &causes->self->id))
        return;
    bool is_starting = causes->self->now_ms - causes->self->booted_ms < MEMBER_EVENTS_START_MS ||
                       !fleet_is_settled(causes->fleet);
    struct member_events_node *node =
        get_node(&causes->member_events, id, is_starting ? MEMBER_EVENTS_UNKNOWN : MEMBER_EVENTS_OUT);
    if (members_is_counted(member) && node->state != MEMBER_EVENTS_IN)
        mark_in(causes, node, member);
    else if (!members_is_live(member) && node->state != MEMBER_EVENTS_OUT)
        mark_out(causes, node, member);
}

void member_events_tick(struct trigger_sources *causes)
{
    struct member_events *comings = &causes->member_events;
    size_t old = 0;
    for (size_t i = 0; i < comings->node_count; i++) // catch up on nodes seen before this node was ready
        if (comings->nodes[i].state == MEMBER_EVENTS_UNKNOWN)
            member_events_on_change(causes, &comings->nodes[i].id);
    while (old < comings->change_count &&
           causes->self->now_ms - comings->changes[old].at_now_ms > MEMBER_EVENTS_KEEP_MS)
        old++;
    comings->change_count -= old;
    if (old)
        memmove(comings->changes, comings->changes + old, comings->change_count * sizeof *comings->changes);
}

const struct member_events_change *member_events_find(const struct trigger_sources *causes,
                                                      const struct hash *cause)
{
    const struct member_events *comings = &causes->member_events;
    for (size_t i = comings->change_count; i-- > 0;)
        if (hash_equal(&comings->changes[i].cause, cause))
            return &comings->changes[i];
    return NULL;
}

bool member_events_feed(struct trigger_sources *causes, const struct hash *cause)
{
    const struct member_events_change *change = member_events_find(causes, cause);
    if (change)
        runner_feed_node(causes->self, &change->member.node);
    return change != NULL;
}

struct reason member_events_explain(const struct trigger_sources *causes, const struct hash *cause)
{
    const struct member_events_change *change = member_events_find(causes, cause);
    if (!change)
        return reason_make(REASON_BY_SOME_MEMBER);
    return reason_make(REASON_BY_MEMBER, fleet_node_name(causes->fleet, &change->member.node),
                       member_change_text(change->member.change));
}
