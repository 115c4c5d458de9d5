#include "node/core/scheduling/rollouts/rollout_sync.h"

#include "crdt/directory_node.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/job/job_rollout.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/services.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "proto/base/backoff.h"
#include "proto/base/sorted_array.h"
#include "proto/record/features.h"

#include <stdlib.h>

enum { PAGE_COUNT = BOUND(200, 2) }; // members in one message

static const struct backoff RESEND = {500, 30 * 1000};

bool rollout_sync_is_partner(const struct schedule *schedule, const struct directory_node *node)
{
    const struct fleet *fleet = schedule->fleet;
    return node && !node->is_worker && !node->is_revoked && fleet_state_of(fleet, &node->id) != FLEET_LEFT &&
           !fleet_is_obsolete(fleet, node) && !fleet_lacks_feature(fleet, &node->id, FEATURES_ROLLOUTS);
}

bool rollout_sync_has_only_old_peers(const struct schedule *schedule)
{
    for (const struct directory_node *node = NULL;
         (node = directory_next_peer(&schedule->self->directory, node));)
        if (rollout_sync_is_partner(schedule, node))
            return false;
    return true;
}

static struct rollout_partner *get_partner(const struct schedule *schedule, struct job_rollout *rollout,
                                           const struct node_id *node)
{
    const struct rollout_partner fresh = {.node = *node,
                                          .generation = fleet_generation(schedule->fleet, node)};
    size_t at;
    if (!sorted_find(SORTED(rollout->partners, rollout->partner_count, sorted_by_node), node, &at))
        *SORTED_INSERT(rollout->partners, rollout->partner_count, rollout->partner_capacity, at) = fresh;
    if (rollout->partners[at].generation != fresh.generation)
        rollout->partners[at] = fresh;
    return &rollout->partners[at];
}

// Returns `serial` if this copy of the record has had it, or 0 if it is from before a restart.
static uint64_t if_own(const struct rollout_record *record, uint64_t serial)
{
    return serial >> 32 == record->serial >> 32 && serial <= record->serial ? serial : 0;
}

static int by_serial(const void *left, const void *right)
{
    const struct rollout_member *a = left, *b = right;
    return (a->serial > b->serial) - (a->serial < b->serial);
}

// Sends the oldest page of the changes that the partner lacks.
static void send_changes(struct schedule *schedule, const struct job *job,
                         const struct rollout_partner *partner, enum rollout_message_kind kind)
{
    const struct rollout_record *record = &job->rollout->record;
    const uint64_t since =
        kind == ROLLOUT_SYNC ? partner->confirmed : if_own(record, partner->request.acknowledged);
    AUTO_FREE struct rollout_member *members = base_alloc(record->count + 1, sizeof *members);
    struct rollout_message message = rollout_describe(job, kind);
    size_t count = 0;
    for (size_t i = 0; i < record->count; i++)
        if (record->members[i].serial > since)
            members[count++] = record->members[i];
    qsort(members, count, sizeof *members, by_serial);
    message.members = members;
    message.member_count = MIN_OF(count, (size_t)PAGE_COUNT);
    message.serial = count > PAGE_COUNT ? members[PAGE_COUNT - 1].serial : record->serial;
    if (kind == ROLLOUT_SYNC)
        message.acknowledged = partner->received;
    else if (count <= PAGE_COUNT)
        message.acknowledged = partner->request.serial;
    LINKS_SEND(schedule->net, &partner->node, MESSAGE_ROLLOUT, rollout_message_encode, &message);
}

// Returns the serial up to which the online peer has the record on its disk.
static uint64_t update_peer(struct schedule *schedule, struct job *job, const struct node_id *node,
                            uint64_t *next_ms)
{
    if (node_id_equal(node, &schedule->self->id))
        return job->rollout->durable_serial;
    struct rollout_partner *partner = get_partner(schedule, job->rollout, node);
    if (partner->confirmed == job->rollout->record.serial || !fleet_is_counted(schedule->fleet, node))
        return partner->confirmed;
    if (schedule->self->now_ms >= partner->resend_ms) {
        partner->resend_ms = schedule->self->now_ms + backoff_after_ms(&RESEND, partner->send_count++);
        send_changes(schedule, job, partner, ROLLOUT_SYNC);
    }
    *next_ms = MIN_OF(*next_ms, partner->resend_ms);
    return partner->confirmed;
}

// Returns false if the offline peer was declared dead before the job's last edit, both by the signer's clock
// and by its arrival.
static bool may_know_edit(const struct schedule *schedule, const struct job *job, const struct node_id *node)
{
    const struct self *self = schedule->self;
    const struct members_node *member = gossip_find(schedule->fleet->gossip, node);
    const uint64_t dead_ms = MAX_OF(member ? member->state_ms : 0, schedule->fleet->returned_ms);
    return dead_ms >= job->rollout->edited_ms ||
           (int64_t)(self->now_ms - dead_ms) < self->wall_ms - services_revised_ms(schedule->jobs, job);
}

uint64_t rollout_sync_send(struct schedule *schedule, struct job *job, uint64_t *next_ms)
{
    const struct self *self = schedule->self;

    AUTO_FREE int64_t *serials = NULL;
    size_t count = 0, capacity = 0;
    for (const struct directory_node *node = NULL; (node = directory_next_peer(&self->directory, node));) {
        if (!rollout_sync_is_partner(schedule, node))
            continue;
        if (!fleet_is_offline(schedule->fleet, &node->id))
            *APPEND(serials, count, capacity) = (int64_t)update_peer(schedule, job, &node->id, next_ms);
        else if (may_know_edit(schedule, job, &node->id))
            *APPEND(serials, count, capacity) = 0;
    }
    if (!count)
        return 0;
    qsort(serials, count, sizeof *serials, sorted_by_int64);
    return (uint64_t)serials[(count - 1) / 2];
}

void rollout_sync_receive(struct schedule *schedule, struct job *job, const struct node_id *from,
                          const struct rollout_message *message)
{
    struct rollout_record *record = &job->rollout->record;
    struct rollout_partner *partner = get_partner(schedule, job->rollout, from);
    rollout_record_raise(record, message->outcome, message->is_proven);
    for (size_t i = 0; i < message->member_count; i++)
        rollout_record_merge(record, &message->members[i]);
    if (message->kind == ROLLOUT_SYNC) {
        partner->request.serial = message->serial;
        partner->request.acknowledged = message->acknowledged;
        partner->request.merged = record->serial;
        return;
    }
    partner->received = message->serial;
    partner->confirmed = MAX_OF(partner->confirmed, if_own(record, message->acknowledged));
    partner->resend_ms = partner->send_count = 0;
}

void rollout_sync_reply(struct schedule *schedule, struct job *job)
{
    for (size_t i = 0; i < job->rollout->partner_count; i++) {
        struct rollout_partner *partner = &job->rollout->partners[i];
        if (!partner->request.serial || partner->request.merged > job->rollout->durable_serial)
            continue;
        send_changes(schedule, job, partner, ROLLOUT_SYNC_REPLY);
        partner->request.serial = 0;
    }
}
