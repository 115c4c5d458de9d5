#include "node/core/jobs/deliveries/inbox_sync.h"

#include <stdlib.h>
#include <string.h>

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/deliveries/inbox_arrivals.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/replication/ledger.h"
#include "proto/base/backoff.h"
#include "proto/base/sorted_array.h"

enum {
    OFFER_MS = 200,        // between two rounds of offers
    LIST_MS = 1000,        // how old the choice of partners may be when it is used
    RELIST_MS = 30 * 1000, // and while deliveries only wait
    PULL_MS = 5000,
    GREETING_MS = 60 * 1000, // how long old deliveries wait for an online partner that does not answer
    ARRIVAL_COUNT_MAX = BOUND(1024, 4),
    RESERVE_BYTES = 256 * 1024, // what a holder takes even if other jobs fill its disk
    RANGE_COUNT_MAX = 1 << 17,  // more than a full share can be split into
};

static const struct backoff REPEAT = {1000, 5 * 60 * 1000};

enum role {
    ROLE_VISITOR, // has sent a message, and need not get deliveries from this node
    ROLE_HOLDER,
    ROLE_REPLICA, // a holder that senders wait for
};

struct inbox_partner { // an online node
    struct node_id id; // must be the first member
    enum role role;
    enum { PARTNER_NEW, PARTNER_ANSWERING, PARTNER_KNOWN } state;
    int64_t met_ms;                      // Unix time
    struct range_set held, settled, all; // as it has reported them; `all` is their union
    struct range lag;                    // a delivery that it did not confirm in time
    uint64_t offer_ms, backoff_ms;       // monotonic time of the next offer, unless it answers with news
    bool is_served;                      // the records that it wants are being read
};

// --- partners ---

static void reset_partner(struct inbox_partner *partner, int64_t wall_ms)
{
    range_set_deinit(&partner->held);
    range_set_deinit(&partner->settled);
    range_set_deinit(&partner->all);
    *partner = (struct inbox_partner){
        .id = partner->id, .role = partner->role, .met_ms = wall_ms, .is_served = partner->is_served};
}

void inbox_sync_deinit(struct inbox_sync *sync)
{
    for (size_t i = 0; i < sync->count; i++)
        reset_partner(&sync->partners[i], 0);
    free(sync->partners);
    *sync = (struct inbox_sync){0};
}

static struct inbox_partner *find_partner(const struct inbox *inbox, const struct node_id *id)
{
    return sorted_lookup(SORTED(inbox->sync.partners, inbox->sync.count, sorted_by_node), id);
}

static struct inbox_partner *get_partner(struct inbox *inbox, const struct node_id *id)
{
    struct inbox_sync *sync = &inbox->sync;
    size_t at;
    if (!sorted_find(SORTED(sync->partners, sync->count, sorted_by_node), id, &at))
        *SORTED_INSERT(sync->partners, sync->count, sync->capacity, at) =
            (struct inbox_partner){.id = *id, .met_ms = inbox->deliveries->self->wall_ms};
    return &sync->partners[at];
}

static bool is_gateway(const struct jobs *jobs, const struct job *job, const struct directory_node *node)
{
    const struct definition *definition = jobs_definition(jobs, job);
    return directory_node_delivers(node, job->name, definition, definition_webhook_trigger(definition));
}

static bool is_believed(const struct inbox *inbox, const struct node_id *id)
{
    const struct jobs *jobs = inbox->deliveries->jobs;
    const struct job *job = inbox_job(inbox);
    return jobs_may_own(jobs, job, id) || is_gateway(jobs, job, directory_find(&jobs->self->directory, id));
}

struct choice {
    struct inbox *inbox;
    const struct job *job;
    const struct definition *definition;
    struct jobs_reach reach;
    struct owner_rank rank;
    bool is_hub; // this node is a gateway or replica, and so supplies all other peers
};

static enum role role_of(const struct choice *choice, const struct directory_node *node)
{
    const struct jobs *jobs = choice->inbox->deliveries->jobs;
    const bool is_self = node_id_equal(&node->id, &jobs->self->id);
    if (node_id_is_among(&node->id, choice->rank.nodes, choice->rank.count))
        return node->is_worker ? ROLE_HOLDER : ROLE_REPLICA;
    if (is_gateway(jobs, choice->job, node))
        return ROLE_HOLDER;
    if (choice->inbox->id.source == INBOX_WEBHOOK)
        return node_id_equal(&node->id, &choice->job->ownership.promised.node) &&
                       is_believed(choice->inbox, &node->id)
                   ? ROLE_HOLDER
                   : ROLE_VISITOR;
    const bool is_supplied =
        is_self || (node->is_attached ? fleet_is_home_link(jobs->fleet, &node->id) : choice->is_hub);
    const bool may_be_home = !node->is_worker && definition_allows_workers(choice->definition);
    return is_supplied && (may_be_home || jobs_reaches(&choice->reach, node)) ? ROLE_HOLDER : ROLE_VISITOR;
}

static void consider(const struct choice *choice, const struct directory_node *node)
{
    struct inbox_sync *sync = &choice->inbox->sync;
    const struct jobs *jobs = choice->inbox->deliveries->jobs;
    const bool is_online = fleet_can_store(jobs->fleet, &node->id),
               is_old = fleet_lacks_feature(jobs->fleet, &node->id, FEATURES_DELIVERIES);
    const bool is_bound = (choice->job->spec.is_per_node || choice->definition->node[0]) &&
                          jobs_reaches(&choice->reach, node) &&
                          fleet_state_of(jobs->fleet, &node->id) != FLEET_LEFT;
    // The nodes of a broadcast may be thousands, so an attached worker only answers. So does a mere executor.
    const bool is_passive =
        (choice->inbox->id.source == INBOX_BROADCAST && fleet_is_attached(jobs->fleet, &jobs->self->id)) ||
        !(sync->is_holder || choice->inbox->held.count);
    const enum role role = is_online && !is_old && !is_passive ? role_of(choice, node) : ROLE_VISITOR;
    if (is_old && (is_bound || (is_online && (jobs_reaches(&choice->reach, node) ||
                                              is_believed(choice->inbox, &node->id)))))
        sync->old_node = node->id;
    if (role != ROLE_VISITOR)
        get_partner(choice->inbox, &node->id)->role = role;
    else
        sync->has_hidden_nodes |= is_bound && !is_passive && (choice->is_hub || node->is_attached);
}

static void list_partners(struct inbox *inbox)
{
    struct inbox_sync *sync = &inbox->sync;
    struct jobs *jobs = inbox->deliveries->jobs;
    const struct directory *directory = &jobs->self->directory;
    if (inbox->id.source == INBOX_STREAM ||
        (sync->listed_ms && jobs->self->now_ms < sync->listed_ms + LIST_MS))
        return;
    const struct directory_node *own = directory_find(directory, &jobs->self->id);
    struct choice choice = {.inbox = inbox, .job = inbox_job(inbox)};
    if (!choice.job || !own) {
        inbox_sync_deinit(sync);
        return;
    }
    choice.definition = jobs_definition(jobs, choice.job);
    choice.reach = jobs_reach_of(jobs, choice.job);
    owner_rank(jobs, choice.job, NULL, 0, &choice.rank);
    choice.is_hub =
        is_gateway(jobs, choice.job, own) || node_id_is_among(&own->id, choice.rank.nodes, choice.rank.count);
    sync->listed_ms = jobs->self->now_ms;
    sync->is_holder = role_of(&choice, own) != ROLE_VISITOR;
    sync->old_node = (struct node_id){{0}};
    sync->has_hidden_nodes = false;
    for (size_t i = sync->count; i-- > 0;) {
        sync->partners[i].role = ROLE_VISITOR;
        if (fleet_is_counted(jobs->fleet, &sync->partners[i].id))
            continue;
        reset_partner(&sync->partners[i], 0);
        SORTED_REMOVE(sync->partners, sync->count, i);
    }
    for (const struct directory_node *node = NULL; (node = directory_next_peer(directory, node));)
        if (node != own && !node->is_worker)
            consider(&choice, node);
    for (const struct directory_node *node = NULL; (node = jobs_next_node(jobs, choice.job, node));)
        if (node != own && node->is_worker)
            consider(&choice, node);
}

void inbox_sync_changed(struct deliveries *deliveries, const struct node_id *node)
{
    const bool is_peer = !node || !fleet_is_worker(deliveries->jobs->fleet, node);
    for (size_t i = 0; i < deliveries->count; i++) {
        struct inbox *inbox = deliveries->items[i];
        struct inbox_partner *partner = node ? find_partner(inbox, node) : NULL;
        if (partner)
            reset_partner(partner, deliveries->self->wall_ms);
        if (is_peer)
            inbox->sync.listed_ms = 0;
        if (is_peer || inbox->held.count)
            inbox_wake_lazy(inbox, deliveries->self->now_ms + (is_peer ? 0 : LIST_MS));
    }
}

const struct node_id *inbox_sync_find_old_node(struct inbox *inbox)
{
    list_partners(inbox);
    return node_id_is_zero(&inbox->sync.old_node) ? NULL : &inbox->sync.old_node;
}

// --- what partners have ---

bool inbox_sync_is_copied(struct inbox *inbox, struct range range, bool is_overdue)
{
    list_partners(inbox);
    for (size_t i = 0; i < inbox->sync.count; i++) {
        struct inbox_partner *partner = &inbox->sync.partners[i];
        if (partner->role != ROLE_REPLICA || range_set_covers(&partner->all, range) ||
            !range_set_covers(&partner->all, partner->lag))
            continue;
        if (!is_overdue)
            return false;
        partner->lag = range;
    }
    return true;
}

struct range inbox_sync_shared_part(struct inbox *inbox, struct range range)
{
    list_partners(inbox);
    for (size_t i = 0; i < inbox->sync.count && range.from < range.until; i++)
        if (inbox->sync.partners[i].role != ROLE_VISITOR)
            range.until = range_set_find_gap(&inbox->sync.partners[i].all, range).from;
    return range;
}

bool inbox_sync_is_complete(struct deliveries *deliveries)
{
    for (size_t i = 0; i < deliveries->count; i++) {
        struct inbox *inbox = deliveries->items[i];
        list_partners(inbox);
        for (size_t k = 0; k < inbox->sync.count; k++)
            if (inbox->sync.partners[k].role == ROLE_REPLICA &&
                !range_set_covers_all(&inbox->sync.partners[k].all, &inbox->held))
                return false;
    }
    return true;
}

bool inbox_sync_is_behind(struct inbox *inbox, int64_t at_ms, struct range range)
{
    const struct self *self = inbox->deliveries->self;
    list_partners(inbox);
    for (size_t i = 0; inbox->id.source == INBOX_WEBHOOK && i < inbox->sync.count; i++) {
        const struct inbox_partner *partner = &inbox->sync.partners[i];
        if (partner->role != ROLE_VISITOR && partner->state != PARTNER_KNOWN &&
            at_ms + LIST_MS < partner->met_ms && llabs(self->wall_ms - partner->met_ms) < GREETING_MS) {
            inbox_wake(inbox, inbox->sync.offer_ms);
            return true;
        }
    }
    return (self->now_ms < inbox->sync.pull_ms && range_is_before(inbox->sync.pulled, range)) ||
           inbox_arrivals_precede(inbox, range);
}

// --- sending ---

void inbox_sync_send(struct inbox *inbox, const struct node_id *to, struct inbox_message *message)
{
    message->id = inbox->id;
    LINKS_SEND(inbox->deliveries->ledger->net, to, MESSAGE_INBOX, inbox_message_encode, message);
}

// Lists the ranges of `own` that overlap `named`, newest first, and then those that `known` does not cover.
// Returns false if they do not fit.
static bool select_ranges(const struct range_set *own, const struct range_set *named,
                          const struct range_set *known, struct inbox_ranges *out)
{
    for (size_t i = named->count ? own->count : 0; i-- > 0 && out->count < COUNT_OF(out->items);)
        if (range_set_overlaps(named, own->items[i]))
            out->items[out->count++] = own->items[i];
    for (size_t i = 0; i < own->count; i++) {
        if (range_set_covers(known, own->items[i]) || range_set_overlaps(named, own->items[i]))
            continue;
        if (out->count == COUNT_OF(out->items))
            return false;
        out->items[out->count++] = own->items[i];
    }
    return true;
}

// Returns what the partner need not be told of the settled ranges. Each node settles a broadcast for itself.
static const struct range_set *known_as_settled(const struct inbox *inbox,
                                                const struct inbox_partner *partner)
{
    return inbox->id.source == INBOX_WEBHOOK ? &partner->settled : &inbox->settled;
}

static void send_state(struct inbox *inbox, const struct inbox_partner *partner,
                       const struct range_set *named, struct inbox_message *message)
{
    (void)select_ranges(&inbox->held, named, &partner->all, &message->held);
    message->has_more =
        !select_ranges(&inbox->settled, named, known_as_settled(inbox, partner), &message->settled);
    inbox_sync_send(inbox, &partner->id, message);
}

void inbox_sync_push(struct inbox *inbox, struct bytes record, bool is_own)
{
    CLEANUP(buffer_deinit) struct buffer records = {0};
    struct ledger *ledger = inbox->deliveries->ledger;
    if (!is_own && inbox->id.source != INBOX_BROADCAST)
        return;
    inbox_add_record(&records, record);
    list_partners(inbox);
    for (size_t i = 0; i < inbox->sync.count; i++) {
        const struct inbox_partner *partner = &inbox->sync.partners[i];
        if (partner->role != ROLE_VISITOR && (is_own || fleet_is_attached(ledger->fleet, &partner->id)) &&
            !links_is_congested(ledger->net, &partner->id))
            send_state(inbox, partner, &(struct range_set){0},
                       &(struct inbox_message){.kind = INBOX_REPORT, .records = buffer_view(&records)});
    }
}

void inbox_sync_confirm(struct inbox *inbox, const struct node_id *to, const struct range_set *ranges)
{
    const struct inbox_partner *partner = find_partner(inbox, to);
    if (partner)
        send_state(inbox, partner, ranges, &(struct inbox_message){.kind = INBOX_REPORT});
}

static bool needs_offer(const struct inbox *inbox, const struct inbox_partner *partner)
{
    const bool lacks_settled = !range_set_covers_all(known_as_settled(inbox, partner), &inbox->settled);
    if (partner->role == ROLE_VISITOR)
        return partner->held.count && lacks_settled;
    return partner->state != PARTNER_KNOWN || lacks_settled ||
           !range_set_covers_all(&partner->all, &inbox->held);
}

static void offer_all(struct inbox *inbox)
{
    const uint64_t now_ms = inbox->deliveries->self->now_ms;
    for (size_t i = 0; i < inbox->sync.count; i++) {
        struct inbox_partner *partner = &inbox->sync.partners[i];
        if (!needs_offer(inbox, partner)) {
            partner->offer_ms = partner->backoff_ms = 0;
            continue;
        }
        if (now_ms >= partner->offer_ms) {
            send_state(inbox, partner, &(struct range_set){0},
                       &(struct inbox_message){.kind = partner->state == PARTNER_NEW ? INBOX_GREETING
                                                                                     : INBOX_OFFER});
            partner->backoff_ms = backoff_next_ms(&REPEAT, partner->backoff_ms);
            partner->offer_ms = now_ms + partner->backoff_ms;
        }
        inbox_wake_lazy(inbox, partner->offer_ms);
    }
}

// --- pulling ---

// A holder takes more than it would accept as a gateway, so that equal disks never refuse a copy.
static bool has_space(const struct inbox *inbox)
{
    return inbox->deliveries->self->storage == EVENT_STORAGE_OK &&
           inbox->arrivals.count < ARRIVAL_COUNT_MAX &&
           inbox_used_bytes(inbox) / 4 < MAX_OF(inbox_share_bytes(inbox), (uint64_t)RESERVE_BYTES / 4);
}

// Finds the first range that a partner holds and this node lacks, from the end of `after` on. Returns that
// partner, or NULL.
static const struct inbox_partner *find_missing(const struct inbox *inbox, struct range after,
                                                struct range *ret_range)
{
    const struct inbox_partner *source = NULL;
    const size_t first = inbox->deliveries->self->now_ms / PULL_MS %
                         MAX_OF(inbox->sync.count, (size_t)1); // so that a silent partner blocks nothing
    for (size_t i = 0; i < inbox->sync.count; i++) {
        const struct inbox_partner *partner = &inbox->sync.partners[(first + i) % inbox->sync.count];
        for (size_t k = 0; k < partner->held.count; k++) {
            struct range gap = partner->held.items[k];
            if (gap.series == after.series)
                gap.from = MIN_OF(MAX_OF(gap.from, after.until), gap.until);
            gap = range_set_find_gap(&inbox->seen, gap);
            if (gap.series < after.series || gap.from == gap.until ||
                (source && !range_is_before(gap, *ret_range)))
                continue;
            source = partner;
            *ret_range = gap;
        }
    }
    return source;
}

// Asks for the next missing deliveries. Those that could not be had are asked for again once the others are
// here.
static void pull(struct inbox *inbox)
{
    struct inbox_sync *sync = &inbox->sync;
    const uint64_t now_ms = inbox->deliveries->self->now_ms;
    struct range wanted;
    if (now_ms < sync->pull_ms) {
        inbox_wake_lazy(inbox, sync->pull_ms);
        return;
    }
    const struct inbox_partner *source =
        sync->is_holder ? find_missing(inbox, (struct range){0}, &wanted) : NULL;
    if (!source) {
        sync->pulled = (struct range){0};
        return;
    }
    inbox_wake_lazy(inbox, now_ms + PULL_MS);
    if (!has_space(inbox) || inbox->arrivals.count > ARRIVAL_COUNT_MAX / 2)
        return;
    if (now_ms < sync->rewind_ms)
        source = find_missing(inbox, sync->pulled, &wanted);
    if (!source)
        return;
    sync->pulled = wanted;
    sync->pull_ms = now_ms + PULL_MS;
    sync->rewind_ms = now_ms + 2 * (uint64_t)PULL_MS;
    inbox_sync_send(inbox, &source->id, &(struct inbox_message){.kind = INBOX_WANT, .wanted = wanted});
}

void inbox_sync_advance(struct inbox *inbox)
{
    const uint64_t now_ms = inbox->deliveries->self->now_ms;
    if (inbox->id.source == INBOX_STREAM)
        return;
    if (now_ms < inbox->sync.offer_ms) {
        inbox_wake_lazy(inbox, inbox->sync.offer_ms);
        return;
    }
    list_partners(inbox);
    inbox->sync.offer_ms = now_ms + OFFER_MS;
    offer_all(inbox);
    pull(inbox);
    if (inbox->held.count)
        inbox_wake_lazy(inbox, now_ms + RELIST_MS);
}

// --- receiving ---

static void send_page(const struct inbox_read *read)
{
    CLEANUP(buffer_deinit) struct buffer records = {0};
    struct inbox_partner *partner = find_partner(read->inbox, &read->node);
    struct range covered = read->range;
    struct backlog_row row;
    if (!partner)
        return;
    partner->is_served = false;
    for (struct bytes rest = buffer_view(&read->rows), each;
         inbox_next_record(&rest, &each) && backlog_row_decode(each, &row);) {
        inbox_add_record(&records, row.proof);
        covered.until = delivery_of_row(&row).range.until;
    }
    send_state(
        read->inbox, partner, &(struct range_set){.items = &covered, .count = 1},
        &(struct inbox_message){.kind = INBOX_PAGE, .wanted = covered, .records = buffer_view(&records)});
}

static void serve(struct inbox *inbox, struct inbox_partner *partner, struct range wanted)
{
    CLEANUP(buffer_deinit) struct buffer span = {0};
    if (partner->is_served || wanted.from == wanted.until)
        return;
    partner->is_served = true;
    delivery_span_encode((struct delivery_span){inbox->id, wanted, DELIVERY_HELD}, &span);
    inbox_read(
        (struct inbox_read){.inbox = inbox, .on_done = send_page, .node = partner->id, .range = wanted},
        (struct effect_query){
            .kind = EFFECT_QUERY_DELIVERIES, .ids = buffer_view(&span), .limit = INBOX_MESSAGE_RECORDS_SIZE});
}

bool inbox_sync_verify(const struct inbox *inbox, const struct node_id *from, struct bytes record,
                       struct hash *ret_id)
{
    struct self *self = inbox->deliveries->self;
    struct delivery delivery;
    struct envelope envelope;
    struct record_id id;
    char job[NAME_JOB_SIZE];
    if (!delivery_decode(record, &delivery) || envelope_parse(record, &envelope))
        return false;
    const struct directory_node *signer = directory_find(&self->directory, &delivery.signer);
    name_join_job(delivery.event.namespace_name, delivery.event.name, job);
    if (!signer || !delivery.event.is_webhook || strcmp(job, inbox->id.job) != 0 ||
        delivery.event.incarnation != inbox->id.incarnation)
        return false;
    const struct definition *definition = jobs_definition(inbox->deliveries->jobs, inbox_job(inbox));
    if (!directory_node_has_delivered(signer, &delivery.event, definition,
                                      inbox_trigger(inbox->id.source, definition)) &&
        (signer->is_worker || !is_believed(inbox, from)))
        return false;
    if (node_id_equal(from, &signer->id)) // the link proves the origin, and the runner checks the signature
        id = envelope_id(&envelope, &self->fleet, &signer->key);
    else if (envelope_verify(&envelope, &self->fleet, &signer->key, &id))
        return false;
    *ret_id = id.hash;
    return true;
}

// Notes one range of a partner's report, unless its deliveries have expired.
static void note_range(struct inbox *inbox, struct inbox_partner *partner, struct range range,
                       bool is_settled)
{
    if ((event_series_expires_ms(range.series) <= clock_aging_ms(inbox->deliveries->self) &&
         !range_set_overlaps(&inbox->seen, range)) ||
        partner->all.count + partner->settled.count >= RANGE_COUNT_MAX)
        return;
    if (!range_set_covers(is_settled ? &partner->settled : &partner->all, range))
        partner->offer_ms = partner->backoff_ms = 0;
    range_set_add(&partner->all, range);
    if (is_settled)
        range_set_remove(&partner->held, range_set_add(&partner->settled, range));
    else if (!fleet_is_worker(inbox->deliveries->jobs->fleet, &partner->id) ||
             inbox->id.source == INBOX_WEBHOOK)
        range_set_add(&partner->held, range);
    if (is_settled && inbox->id.source == INBOX_WEBHOOK && inbox->settled.count < RANGE_COUNT_MAX &&
        is_believed(inbox, &partner->id))
        inbox_settle(inbox, range);
}

// Takes the new records, and adds the ranges of the known ones to `named`. Returns true if any was new.
static bool take_records(struct inbox *inbox, const struct node_id *from, struct bytes records,
                         struct range_set *named)
{
    struct delivery delivery;
    struct hash id;
    bool has_new = false;
    for (struct bytes each; inbox_next_record(&records, &each) && delivery_decode(each, &delivery);) {
        if (range_set_overlaps(&inbox->seen, delivery.range)) {
            range_set_add(named, delivery.range);
        } else if (has_space(inbox) && inbox_sync_verify(inbox, from, each, &id)) {
            inbox_arrivals_add_copy(inbox, from, each, &id);
            has_new = true;
        }
    }
    return has_new;
}

void inbox_sync_receive(struct inbox *inbox, const struct node_id *from, const struct inbox_message *message)
{
    CLEANUP(range_set_deinit) struct range_set named = {0};
    struct inbox_sync *sync = &inbox->sync;
    list_partners(inbox);
    struct inbox_partner *partner = get_partner(inbox, from);
    const bool wants_report = message->kind == INBOX_GREETING || message->kind == INBOX_OFFER;
    if (message->kind == INBOX_WANT) {
        serve(inbox, partner, message->wanted);
        return;
    }
    if (message->kind == INBOX_GREETING)
        reset_partner(partner, partner->met_ms);
    for (size_t i = 0; i < message->held.count + message->settled.count; i++) {
        const bool is_settled = i >= message->held.count;
        const struct range range =
            is_settled ? message->settled.items[i - message->held.count] : message->held.items[i];
        note_range(inbox, partner, range, is_settled);
        if (wants_report)
            range_set_add(&named, range);
    }
    // Other messages leave out what this node had before a restart.
    if (message->kind == INBOX_GREETING || message->kind == INBOX_WELCOME ||
        partner->state == PARTNER_ANSWERING)
        partner->state = message->has_more ? PARTNER_ANSWERING : PARTNER_KNOWN;
    const bool has_new = take_records(inbox, from, message->records, &named);
    if (message->kind == INBOX_PAGE && sync->pull_ms && message->wanted.series == sync->pulled.series &&
        message->wanted.from == sync->pulled.from) {
        sync->pull_ms = 0;
        sync->pulled.until = has_new ? sync->pulled.from : message->wanted.until;
    }
    if (wants_report || named.count)
        send_state(
            inbox, partner, &named,
            &(struct inbox_message){.kind = message->kind == INBOX_GREETING ? INBOX_WELCOME : INBOX_REPORT});
    if (partner->held.count)
        pull(inbox);
    inbox_wake(inbox, 0);
}
