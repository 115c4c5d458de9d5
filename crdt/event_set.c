#include "crdt/event_set.h"

#include <stdlib.h>

#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "crdt/permission_check.h"
#include "crdt/scope_match.h"
#include "proto/base/sorted_array.h"
#include "proto/base/time_units.h"

static int compare_id(const struct tree_node *node, const void *key)
{
    return id_compare(&((const struct event_set_item *)(const void *)node)->id, key,
                      sizeof(struct record_id));
}

void event_set_init(struct event_set *set)
{
    *set = (struct event_set){0};
    tree_init(&set->by_id, compare_id);
}

void event_set_deinit(struct event_set *set)
{
    for (size_t i = 0; i < set->count; i++)
        free(set->items[i]);
    free(set->items);
    for (size_t i = 0; i < set->retired_count; i++)
        free(set->retired[i]);
    free(set->retired);
    share_deinit(&set->shares);
    free(set->listed);
    record_queue_deinit(&set->dropped);
    *set = (struct event_set){0};
}

// --- lookup --------------------------------------------------------------------

static struct reconcile_item key_of(const struct event_set_item *item)
{
    return (struct reconcile_item){.stamp = item->stamp, .id = item->id.hash};
}

static int compare(const void *element, const void *key)
{
    const struct reconcile_item other = key_of(*(struct event_set_item *const *)element);
    return reconcile_item_compare(&other, key);
}

static struct share_amount amount_of(const struct event_set_item *item)
{
    return (struct share_amount){1, item->envelope_size};
}

// Returns true if the owner's class is full, and the owner may be among those that give way: see
// find_loser(). The largest owner has at least the average, which takes no search.
static bool is_crowded_out(const struct event_set *set, const struct share_owner *owner)
{
    const uint64_t count = share_used(&set->shares, &owner->id).count,
                   class_count = set->shares.entry_counts[owner->class];
    return class_count >= LIMIT_EVENT_COUNT_MAX && owner->class != SHARE_RELEASED &&
           count >= EVENT_SET_WORKER_COUNT_MIN && (count + 1) * set->shares.count >= class_count;
}

bool event_set_is_used_up(const struct event_set *set, const struct share_owner *owner)
{
    enum { WORKER_PART = 5, STORE_PART = 4 };
    struct share_amount budget = SHARE_EVENTS.budget;
    if (owner->class == SHARE_WORKER)
        budget.bytes /= WORKER_PART;
    if (set->store_bytes)
        budget.bytes = MIN_OF(budget.bytes, set->store_bytes / STORE_PART);
    return share_is_used_up(&set->shares, &owner->id, budget) || is_crowded_out(set, owner);
}

const struct event_set_item *event_set_find(const struct event_set *set, const struct hash *id)
{
    return tree_find(&set->by_id, id);
}

struct bytes event_set_envelope(const struct event_set_item *item)
{
    return bytes_of(item + 1, item->envelope_size);
}

static const struct hash *delivery_of(const struct event_set_item *item)
{
    assert(item->has_delivery);
    return (const struct hash *)item->name - 1;
}

bool event_set_has_delivery(const struct event_set_item *item, const struct hash *delivery)
{
    return item->has_delivery && hash_equal(delivery_of(item), delivery);
}

// --- insertion and removal -----------------------------------------------------

// Returns the wall time at which the event leaves the set.
static int64_t kept_until_ms(const struct event_set_item *item)
{
    return !item->has_delivery ? item->expires_ms
                               : MAX_OF(item->expires_ms, stamp_wall_ms(item->stamp) + EVENT_SET_DELIVERY_MS);
}

static void link_copy(const struct event_set *set, struct event_set_item *item)
{
    item->next_copy = item;
    for (size_t i = item->has_delivery ? set->count : 0; i-- > 0;)
        if (event_set_has_delivery(set->items[i], delivery_of(item))) {
            item->next_copy = set->items[i]->next_copy;
            set->items[i]->next_copy = item;
            return;
        }
}

static void unlink_copy(struct event_set_item *item)
{
    struct event_set_item *previous = item;
    while (previous->next_copy != item)
        previous = previous->next_copy;
    previous->next_copy = item->next_copy;
}

// Takes an item out of the replicated set. The caller retires or discards it.
static struct event_set_item *unlist(struct event_set *set, size_t at)
{
    struct event_set_item *item = set->items[at];
    SORTED_REMOVE(set->items, set->count, at);
    unlink_copy(item);
    share_release(&set->shares, &item->owner.id, amount_of(item));
    fingerprint_remove(&set->live, &item->id.hash);
    set->generation++;
    return item;
}

static void retire(struct event_set *set, struct event_set_item *item)
{
    item->is_retired = true;
    item->next_copy = item;
    *APPEND(set->retired, set->retired_count, set->retired_capacity) = item;
}

static void discard(struct event_set *set, struct event_set_item *item)
{
    tree_remove(&set->by_id, &item->id);
    record_queue_add(&set->dropped, &item->id);
    free(item);
}

static bool is_wanted(const struct event_set *set, const struct hash *id)
{
    for (size_t i = 0; i < COUNT_OF(set->wanted); i++)
        if (hash_equal(&set->wanted[i], id))
            return true;
    return false;
}

// Returns the owner that must give up its newest event if `owner` adds one, or NULL if there is space.
static const struct node_id *find_loser(const struct event_set *set, const struct share_owner *owner)
{
    const struct node_id *loser = &owner->id;
    uint64_t count = share_used(&set->shares, loser).count + 1;
    if (count > EVENT_SET_SIGNER_COUNT_MAX)
        return loser;
    if (set->shares.entry_counts[owner->class] < LIMIT_EVENT_COUNT_MAX)
        return NULL;
    for (size_t i = 0; i < set->shares.count; i++) {
        const struct share_account *each = &set->shares.items[i];
        const int order = each->used.count != count ? ORDER_OF(each->used.count, count)
                                                    : id_compare(&each->owner.id, loser, sizeof *loser);
        if (each->owner.class == owner->class && order > 0) {
            loser = &each->owner.id;
            count = each->used.count;
        }
    }
    return owner->class == SHARE_WORKER && count <= EVENT_SET_WORKER_COUNT_MIN ? NULL : loser;
}

size_t event_set_find_newest(const struct event_set *set, const struct node_id *owner)
{
    for (size_t i = set->count; i-- > 0;)
        if (node_id_equal(&set->items[i]->owner.id, owner))
            return i;
    return SIZE_MAX;
}

size_t event_set_index_after(const struct event_set *set, const struct event_set_item *item)
{
    const struct reconcile_item key = key_of(item);
    size_t at;
    const bool is_listed = sorted_find(SORTED(set->items, set->count, compare), &key, &at);
    return at + is_listed;
}

static void insert_item(struct event_set *set, struct event_set_item *item)
{
    const struct node_id *loser = find_loser(set, &item->owner);
    if (loser)
        discard(set, unlist(set, event_set_find_newest(set, loser)));
    link_copy(set, item);
    const struct reconcile_item key = key_of(item);
    size_t at;
    (void)sorted_find(SORTED(set->items, set->count, compare), &key, &at);
    *SORTED_INSERT(set->items, set->count, set->capacity, at) = item;
    share_charge(&set->shares, &item->owner, amount_of(item));
    fingerprint_add(&set->live, &item->id.hash);
    set->generation++;
}

// --- authorization -------------------------------------------------------------

static struct share_owner owner_of_webhook(const struct event_set_trust *trust,
                                           const struct event_set_item *item)
{
    const struct table_job *job = table_find_named(trust->table, item->name);
    const struct node_id key = job && job->active ? table_record_signer(job->active) : (struct node_id){{0}};
    struct share_owner owner = share_owner_of_key(trust->log, &key);
    struct hasher hasher;
    hasher_start(&hasher, "katydid-webhook-share");
    hasher_add(&hasher, &item->signer, sizeof item->signer);
    hasher_add(&hasher, &key, sizeof key);
    if (owner.class == SHARE_UNRESTRICTED)
        owner.class = SHARE_PEER; // the holder of a URL gets no part of the reserve
    if (owner.class != SHARE_RESTRICTED)
        hasher_add_text(&hasher, item->name);
    const struct hash id = hasher_finish(&hasher);
    memcpy(&owner.id, &id, sizeof owner.id);
    return owner;
}

static struct share_owner owner_of(const struct event_set_trust *trust, const struct event_set_item *item)
{
    if (!item->is_from_node)
        return share_owner_of_key(trust->log, &item->signer);
    if (directory_find(trust->directory, &item->signer)->is_worker)
        return (struct share_owner){item->signer, SHARE_WORKER};
    return item->is_webhook ? owner_of_webhook(trust, item) : (struct share_owner){item->signer, SHARE_PEER};
}

static int authorize_operator(const struct event_set_trust *trust, struct event_set_item *item)
{
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
    bool is_split = name_split_job(item->name, namespace_name, name);
    assert(is_split);
    const struct permission_request request = {.record = &item->id.hash,
                                               .action = SCOPE_TRIGGER,
                                               .namespace_name = namespace_name,
                                               .stamp = item->stamp,
                                               .authority_number = item->authority_number};
    enum permission permission = permission_check(trust->log, &item->signer, &request);
    item->is_denied = permission != PERMISSION_GRANTED;
    if (permission_is_accepted(permission))
        return 0;
    return permission == PERMISSION_BEHIND ? EVENT_SET_LOG_BEHIND
           : permission == PERMISSION_VOID ? EVENT_SET_VOID
                                           : EVENT_SET_OUT_OF_SCOPE;
}

static int authorize(const struct event_set_trust *trust, struct event_set_item *item)
{
    if (!item->is_from_node)
        return authorize_operator(trust, item);
    const struct directory_node *node = directory_find(trust->directory, &item->signer);
    if (!node)
        return EVENT_SET_SIGNER_UNKNOWN;
    return directory_node_is_trusted_at(node, stamp_wall_ms(item->stamp)) ? 0 : EVENT_SET_VOID;
}

// --- adding events ---------------------------------------------------------------

struct arrival {
    const struct event_set_trust *trust;
    struct envelope envelope;
    const struct public_key *key;
    struct event_set_item item; // the decoded event, not yet in the set
    char name[NAME_JOB_SIZE];
    struct hash delivery;
    bool is_trusted; // loaded from local disk, so the signature is not checked
};

static int parse_event(struct arrival *arrival, struct bytes input)
{
    struct event_record event;
    struct arena arena = {0};
    if (envelope_parse(input, &arrival->envelope) || arrival->envelope.kind != ENVELOPE_EVENT)
        return EVENT_SET_MALFORMED;
    int malformed = event_record_decode(arrival->envelope.body, &arena, &event);
    // Freeing the arena here is safe, because the fields used below do not point into it.
    arena_deinit(&arena);
    if (malformed)
        return EVENT_SET_MALFORMED;
    struct event_set_item *item = &arrival->item;
    item->signer = arrival->envelope.signer;
    item->stamp = event.stamp;
    item->authority_number = (uint32_t)MIN_OF(event.authority_number, (uint64_t)UINT32_MAX);
    static_assert(LIMIT_RECORD_SIZE_MAX <= 0xffffff, "the size has 24 bits");
    item->envelope_size = input.size & 0xffffff;
    item->expires_ms = event.expires_ms;
    item->is_webhook = event.is_webhook;
    item->is_pinned = event.position.series != 0;
    item->has_delivery = !hash_is_zero(&event.delivery);
    arrival->delivery = event.delivery;
    name_join_job(event.namespace_name, event.name, arrival->name);
    item->name = arrival->name;
    int64_t at_ms = stamp_wall_ms(event.stamp);
    bool is_bounded = event.expires_ms > at_ms && event.expires_ms - at_ms <= LIMIT_EVENT_MS_MAX;
    return is_bounded ? 0 : EVENT_SET_MALFORMED;
}

static int identify(const struct event_set *set, struct arrival *arrival)
{
    const struct event_set_trust *trust = arrival->trust;
    const struct authority_log_operator *operator_ =
        authority_log_find_operator(trust->log, &arrival->item.signer);
    const struct directory_node *node =
        operator_ ? NULL : directory_find(trust->directory, &arrival->item.signer);
    if (!operator_ && !node)
        return EVENT_SET_SIGNER_UNKNOWN;
    arrival->item.is_from_node = node != NULL;
    arrival->item.is_from_worker = node && node->is_worker;
    arrival->item.owner = owner_of(trust, &arrival->item);
    arrival->key = node ? &node->key : &operator_->key;
    arrival->item.id = envelope_id(&arrival->envelope, &trust->log->fleet, arrival->key);
    const struct event_set_item *stored = event_set_find(set, &arrival->item.id.hash);
    bool is_same =
        stored && (arrival->is_trusted || bytes_equal(event_set_envelope(stored), arrival->envelope.raw));
    return is_same ? EVENT_SET_KNOWN : 0;
}

static int check_capacity(const struct event_set *set, const struct event_set_item *item, bool is_local)
{
    const struct node_id *loser = find_loser(set, &item->owner);
    if (is_local)
        return loser || event_set_is_used_up(set, &item->owner) ? EVENT_SET_FULL : 0;
    if (loser != &item->owner.id)
        return 0;
    const size_t newest = event_set_find_newest(set, loser);
    const struct reconcile_item key = key_of(item);
    return newest != SIZE_MAX && compare(&set->items[newest], &key) > 0 ? 0 : EVENT_SET_FULL;
}

static int verify(const struct event_set *set, const struct arrival *arrival)
{
    if (arrival->is_trusted)
        return 0;
    if (envelope_verify(&arrival->envelope, &arrival->trust->log->fleet, arrival->key, NULL))
        return EVENT_SET_FORGED;
    return event_set_find(set, &arrival->item.id.hash) ? EVENT_SET_KNOWN : 0;
}

void event_set_withdraw(struct event_set *set, const struct hash *id)
{
    const struct event_set_item *item = event_set_find(set, id);
    for (size_t i = item ? set->count : 0; i-- > 0;)
        if (set->items[i] == item)
            retire(set, unlist(set, i));
}

// Discards a withdrawn copy of the unexpired event that has arrived.
static void discard_withdrawn(struct event_set *set, struct arrival *arrival)
{
    if (!set->retired_count || identify(set, arrival) != EVENT_SET_KNOWN)
        return;
    for (size_t i = set->retired_count; i-- > 0;) {
        struct event_set_item *item = set->retired[i];
        if (!hash_equal(&item->id.hash, &arrival->item.id.hash))
            continue;
        set->retired[i] = set->retired[--set->retired_count];
        discard(set, item);
    }
}

static struct event_set_item *index_item(struct event_set *set, const struct arrival *arrival,
                                         struct bytes input)
{
    const size_t name_size = strlen(arrival->name) + 1;
    const size_t delivery_size = arrival->item.has_delivery ? sizeof arrival->delivery : 0;
    struct event_set_item *item = base_alloc(1, sizeof *item + input.size + delivery_size + name_size);
    *item = arrival->item;
    char *tail = memcpy(item + 1, input.data, input.size);
    memcpy(tail + input.size, &arrival->delivery, delivery_size);
    item->name = memcpy(tail + input.size + delivery_size, arrival->name, name_size);
    tree_add(&set->by_id, &item->by_id, &item->id);
    return item;
}

void event_set_pin(struct event_set *set, const struct hash *id, struct bytes envelope)
{
    struct arrival arrival = {.item = {.id = {*id}, .is_from_node = true}};
    if (event_set_find(set, id) || parse_event(&arrival, envelope))
        return;
    assert(arrival.item.is_pinned);
    struct event_set_item *item = index_item(set, &arrival, envelope);
    item->next_copy = item;
}

void event_set_unpin(struct event_set *set, const struct hash *id)
{
    struct event_set_item *item = tree_find(&set->by_id, id);
    if (!item || !item->is_pinned)
        return;
    tree_remove(&set->by_id, &item->id);
    free(item);
}

// Validates and inserts an event, running the cheapest checks first. `wall_ms` is non-NULL only for events
// from a local client.
static int add_event(struct event_set *set, struct arrival *arrival, struct bytes input,
                     const int64_t *wall_ms, struct record_id *ret_id)
{
    int outcome = parse_event(arrival, input);
    if (arrival->item.is_pinned)
        outcome = EVENT_SET_MALFORMED;
    const bool is_expired = !outcome && kept_until_ms(&arrival->item) <= set->pruned_ms;
    if (is_expired && (identify(set, arrival) || !is_wanted(set, &arrival->item.id.hash)))
        outcome = EVENT_SET_EXPIRED;
    if (!outcome && wall_ms && arrival->item.stamp > stamp_of_wall_ms(*wall_ms + LIMIT_STAMP_AHEAD_MS))
        outcome = EVENT_SET_AHEAD;
    if (!outcome && !is_expired)
        discard_withdrawn(set, arrival);
    if (!outcome)
        outcome = identify(set, arrival);
    if (!outcome && !is_expired)
        outcome = check_capacity(set, &arrival->item, wall_ms != NULL);
    if (!outcome)
        outcome = authorize(arrival->trust, &arrival->item);
    if (!outcome)
        outcome = verify(set, arrival);
    if (!outcome || outcome == EVENT_SET_KNOWN)
        *ret_id = arrival->item.id;
    if (outcome)
        return outcome;
    struct event_set_item *item = index_item(set, arrival, input);
    item->is_needed = is_expired;
    (is_expired ? retire : insert_item)(set, item);
    return 0;
}

int event_set_add(struct event_set *set, const struct event_set_trust *trust, struct bytes envelope,
                  struct record_id *ret_id)
{
    return add_event(set, &(struct arrival){.trust = trust}, envelope, NULL, ret_id);
}

int event_set_submit(struct event_set *set, const struct event_set_trust *trust, struct bytes envelope,
                     int64_t wall_ms, struct record_id *ret_id)
{
    return add_event(set, &(struct arrival){.trust = trust}, envelope, &wall_ms, ret_id);
}

int event_set_restore(struct event_set *set, const struct event_set_trust *trust, struct bytes envelope)
{
    struct record_id id;
    return add_event(set, &(struct arrival){.trust = trust, .is_trusted = true}, envelope, NULL, &id);
}

// --- revalidation and expiry -----------------------------------------------------

void event_set_recheck(struct event_set *set, const struct event_set_trust *trust)
{
    for (size_t i = set->count; i-- > 0;)
        if (authorize(trust, set->items[i]) != 0)
            discard(set, unlist(set, i));
    share_deinit(&set->shares);
    for (size_t i = 0; i < set->count; i++) {
        set->items[i]->owner = owner_of(trust, set->items[i]);
        share_charge(&set->shares, &set->items[i]->owner, amount_of(set->items[i]));
    }
}

void event_set_prune(struct event_set *set, int64_t wall_ms)
{
    int64_t until_ms = wall_ms - wall_ms % MINUTE_MS;
    if (until_ms <= set->pruned_ms)
        return;
    set->pruned_ms = until_ms;
    for (size_t i = set->count; i-- > 0;)
        if (kept_until_ms(set->items[i]) <= until_ms)
            retire(set, unlist(set, i));
        else
            set->items[i]->is_needed = false;
    for (size_t i = set->retired_count; i-- > 0;) {
        struct event_set_item *item = set->retired[i];
        if (item->is_needed) {
            item->is_needed = false;
            continue;
        }
        set->retired[i] = set->retired[--set->retired_count];
        discard(set, item);
    }
}

void event_set_keep(struct event_set *set, const struct hash *id)
{
    struct event_set_item *item = tree_find(&set->by_id, id);
    if (item)
        item->is_needed = true;
    else if (!is_wanted(set, id))
        set->wanted[set->wanted_count++ % EVENT_SET_WANTED_COUNT] = *id;
}

bool event_set_pop_dropped(struct event_set *set, struct record_id *ret_id)
{
    return record_queue_pop(&set->dropped, ret_id);
}

struct hash event_set_fingerprint(const struct event_set *set)
{
    return fingerprint_hash(&set->live);
}

struct reconcile_view event_set_live(struct event_set *set)
{
    if (!set->listed || set->listed_generation != set->generation) {
        free(set->listed);
        set->listed = base_alloc(set->count + 1, sizeof *set->listed);
        for (size_t i = 0; i < set->count; i++)
            set->listed[i] = key_of(set->items[i]);
        set->listed_generation = set->generation;
    }
    return (struct reconcile_view){.items = set->listed, .count = set->count};
}

const char *event_set_outcome_text(int outcome)
{
    static const char *const TEXTS[] = {
        [EVENT_SET_KNOWN] = "the event is already known",
        [EVENT_SET_SIGNER_UNKNOWN] = "the signer is unknown to this node",
        [EVENT_SET_LOG_BEHIND] =
            "the event is signed under an authority log entry that this node does not have yet",
        [EVENT_SET_OUT_OF_SCOPE] = "the signer may not trigger jobs in that namespace",
        [EVENT_SET_VOID] = "its signer is revoked",
        [EVENT_SET_FORGED] = "invalid signature",
        [EVENT_SET_MALFORMED] = "the event is malformed or has a lifetime of more than 30 days",
        [EVENT_SET_EXPIRED] = "the event has expired",
        [EVENT_SET_AHEAD] = "the event's timestamp is ahead of this node's clock",
    };
    return outcome == EVENT_SET_FULL ? SHARE_EVENTS.refusal : TEXT_AT(TEXTS, outcome, "");
}
