#include "node/core/jobs/causes/member_events.h"

#include "crdt/directory_node.h"
#include "crdt/node_directory.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/runner_feed.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/workers/view_sync.h"
#include "node/core/jobs/causes/member_change_hash.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/replication/ledger.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/hash_index.h"
#include "proto/base/sorted_array.h"
#include "proto/peer/view_message.h"

#include <stdlib.h>

void member_events_deinit(struct member_events *events)
{
    free(events->nodes);
    free(events->changes);
    *events = (struct member_events){0};
}

static struct member_events_node *get_node(struct member_events *events, const struct node_id *id,
                                           enum member_events_state first)
{
    size_t at;
    if (sorted_find(SORTED(events->nodes, events->node_count, sorted_by_node), id, &at))
        return &events->nodes[at];
    struct member_events_node *added =
        SORTED_INSERT(events->nodes, events->node_count, events->node_capacity, at);
    *added = (struct member_events_node){.id = *id, .state = first};
    return added;
}

void member_events_ready(struct trigger_sources *sources)
{
    for (const struct directory_node *node = NULL;
         (node = directory_next(&sources->self->directory, node));) {
        (void)get_node(&sources->member_events, &node->id, MEMBER_EVENTS_UNKNOWN);
        // Gossip may have reported the node while this one was starting
        member_events_on_change(sources, &node->id);
    }
}

// Drops the changes before the newest MEMBER_EVENTS_COUNT_MAX, unless an unfinished run needs them.
static void evict(struct trigger_sources *sources)
{
    struct member_events *events = &sources->member_events;
    CLEANUP(hash_index_deinit) struct hash_index needed = {0};
    size_t kept = 0;
    for (size_t i = 0; i < sources->jobs->count; i++) {
        const struct attempt_table *runs = &sources->jobs->items[i]->attempts;
        for (size_t k = 0; k < runs->count && !runs->items[k].key.due_ms; k++)
            if (run_task_may_be_open(&runs->items[k]))
                hash_index_put(&needed, bytes_load(runs->items[k].key.cause.b, 8), 1);
    }
    for (size_t i = 0; i < events->change_count; i++)
        if (i + MEMBER_EVENTS_COUNT_MAX >= events->change_count ||
            hash_index_get(&needed, bytes_load(events->changes[i].cause.b, 8)))
            events->changes[kept++] = events->changes[i];
    events->change_count = kept;
    events->pinned_count = kept - MEMBER_EVENTS_COUNT_MAX;
}

// Returns the change, which is added unless it is known.
static struct member_events_change *get_change(struct trigger_sources *sources,
                                               const struct frame_member *member, int64_t at_ms)
{
    struct member_events *events = &sources->member_events;
    const struct hash cause = member_change_cause(member);
    struct member_events_change *change = FIND_BY(events->changes, events->change_count, cause, &cause);
    if (change)
        return change;
    if (events->change_count >= 2 * MEMBER_EVENTS_COUNT_MAX + events->pinned_count)
        evict(sources);
    change = APPEND(events->changes, events->change_count, events->change_capacity);
    *change = (struct member_events_change){
        .member = *member, .cause = cause, .at_ms = at_ms, .at_now_ms = sources->self->now_ms};
    member_change_encode(member, change->record);
    return change;
}

void member_events_restore(struct trigger_sources *sources, const struct hash *cause, struct bytes record,
                           int64_t at_ms)
{
    struct frame_member member;
    if (!member_change_decode(record, cause, &member))
        return;
    struct member_events_change *change = get_change(sources, &member, at_ms);
    if (!change->is_seen) // only the first claim of a run has the date of its cause
        change->at_ms = MIN_OF(change->at_ms, at_ms);
}

static void mark_seen(struct trigger_sources *sources, struct member_events_change *change)
{
    if (change->is_seen)
        return;
    change->is_seen = true; // another node's claim may have come first, but must not date what fires here
    change->at_ms = sources->self->wall_ms;
    change->at_now_ms = sources->self->now_ms;
    sources->check.has_member_change = true;
}

static void add_event(struct trigger_sources *sources, enum definition_member_change kind,
                      const struct member_events_node *node)
{
    const struct frame_member member = {.change = (uint8_t)kind,
                                        .node = node->id,
                                        .generation = node->generation,
                                        .incarnation = node->incarnation};
    struct member_events_change *change = get_change(sources, &member, sources->self->wall_ms);
    CLEANUP(buffer_deinit) struct buffer body = {0};
    mark_seen(sources, change);
    view_message_encode(&(struct view_message){.kind = VIEW_MEMBER,
                                               .subject = change->cause,
                                               .change = bytes_of(change->record, sizeof change->record)},
                        &body);
    view_sync_send_member(sources->ledger->net, &node->id, member.change, buffer_view(&body));
}

void member_events_receive(struct trigger_sources *sources, const struct hash *cause, struct bytes record)
{
    struct frame_member member;
    if (member_change_decode(record, cause, &member))
        mark_seen(sources, get_change(sources, &member, sources->self->wall_ms));
}

static void log_event(struct trigger_sources *sources, enum reason_code code,
                      const struct member_events_node *node)
{
    event_log_add_member(sources->self, code, &node->id, fleet_node_name(sources->fleet, &node->id));
}

static void review_nodes(void *sources, struct timeout *timer)
{
    const struct member_events *events = CONTAINER_OF(timer, struct member_events, timer);
    for (size_t i = 0; i < events->node_count; i++)
        member_events_on_change(sources, &events->nodes[i].id);
}

static void mark_in(struct trigger_sources *sources, struct member_events_node *node,
                    const struct members_node *member)
{
    bool is_back = node->generation && member->generation == node->generation;
    bool is_event = node->state == MEMBER_EVENTS_OUT;
    // A restarted node may answer a probe before its new record arrives, and only that record identifies the
    // join
    const uint64_t until_ms = member->state_ms + MEMBER_EVENTS_RECORD_MS;
    if (is_event && is_back && member->incarnation == node->incarnation && sources->self->now_ms < until_ms) {
        timer_start(&sources->self->timers, &sources->member_events.timer, until_ms, review_nodes, sources);
        return;
    }
    if (is_event && node->generation)
        log_event(sources, REASON_LOG_NODE_BACK, node);
    node->state = MEMBER_EVENTS_IN;
    node->generation = member->generation;
    node->incarnation = is_back ? node->incarnation : 0;
    if (is_event)
        add_event(sources, DEFINITION_MEMBER_JOIN, node);
}

static void mark_out(struct trigger_sources *sources, struct member_events_node *node,
                     const struct members_node *member)
{
    bool is_event = node->state == MEMBER_EVENTS_IN;
    if (is_event)
        log_event(sources, member->state == MEMBERS_LEFT ? REASON_LOG_NODE_LEFT : REASON_LOG_NODE_LOST, node);
    node->state = MEMBER_EVENTS_OUT;
    node->generation = member->generation;
    node->incarnation = member->incarnation;
    if (is_event)
        add_event(sources, member->state == MEMBERS_LEFT ? DEFINITION_MEMBER_LEAVE : DEFINITION_MEMBER_DEAD,
                  node);
}

// Returns true if the node was admitted after this one, and recently enough for its join to fire a trigger.
static bool is_newcomer(const struct self *self, const struct node_id *id)
{
    const struct directory_node *node = directory_find(&self->directory, id);
    const struct directory_node *own = directory_find(&self->directory, &self->id);
    const int64_t joined_ms = node ? directory_node_joined_ms(node) : 0;
    return own && joined_ms >= directory_node_joined_ms(own) &&
           self->wall_ms - joined_ms <= MEMBER_EVENTS_NEW_MS;
}

void member_events_on_change(struct trigger_sources *sources, const struct node_id *id)
{
    const struct members_node *member = gossip_find(sources->fleet->gossip, id);
    if (!sources->self->is_ready || !member || node_id_equal(id, &sources->self->id))
        return;
    bool is_starting = sources->self->now_ms - sources->self->booted_ms < MEMBER_EVENTS_START_MS ||
                       !fleet_is_settled(sources->fleet);
    bool may_be_old = is_starting && !is_newcomer(sources->self, id);
    struct member_events_node *node =
        get_node(&sources->member_events, id, may_be_old ? MEMBER_EVENTS_UNKNOWN : MEMBER_EVENTS_OUT);
    if (members_is_counted(member) && node->state != MEMBER_EVENTS_IN)
        mark_in(sources, node, member);
    else if (!members_is_live(member) && node->state != MEMBER_EVENTS_OUT)
        mark_out(sources, node, member);
}

const struct member_events_change *member_events_find(const struct trigger_sources *sources,
                                                      const struct hash *cause)
{
    const struct member_events *events = &sources->member_events;
    return FIND_BY(events->changes, events->change_count, cause, cause);
}

bool member_events_feed(struct trigger_sources *sources, const struct hash *cause)
{
    const struct member_events_change *change = member_events_find(sources, cause);
    if (change)
        runner_feed_node(sources->self, &change->member.node);
    return change != NULL;
}

struct reason member_events_explain(const struct trigger_sources *sources, const struct hash *cause)
{
    const struct member_events_change *change = member_events_find(sources, cause);
    if (!change)
        return reason_make(REASON_BY_SOME_MEMBER);
    return reason_make(REASON_BY_MEMBER, fleet_node_name(sources->fleet, &change->member.node),
                       member_change_text(change->member.change));
}
