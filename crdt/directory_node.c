#include "crdt/directory_node.h"

#include "crdt/hlc_stamp.h"
#include "proto/base/text.h"
#include "proto/record/change_records.h"
#include "proto/record/definition.h"
#include <string.h>

// A replacement is signed with its invite, and the old node works on until the token is used.
enum { REPLACEMENT_MS = 24 * 3600 * 1000 };

int directory_node_compare(const struct tree_node *node, const void *id)
{
    return id_compare(&((const struct directory_node *)(const void *)node)->id, id, sizeof(struct node_id));
}

void directory_node_add(struct directory_node *node, struct directory_record *record)
{
    if (record->kind == ENVELOPE_KEYS) {
        node->keys = record;
        return;
    }
    struct directory_record **link = &node->records;
    while (*link && directory_record_order(*link, record) < 0)
        link = &(*link)->next;
    record->next = *link;
    *link = record;
}

const struct directory_record *directory_node_find_record(const struct directory_node *node,
                                                          const struct hash *id)
{
    const struct directory_record *record = node->records;
    while (record && !hash_equal(&record->id.hash, id))
        record = record->next;
    return record;
}

bool directory_node_keeps(const struct directory_node *node, const struct record_id *admission)
{
    for (const struct directory_record *record = node->records; record; record = record->next)
        if (record->is_expelling && directory_record_is_listed(record->body.node.kept, admission))
            return true;
    return false;
}

bool directory_node_is_trusted_at(const struct directory_node *node, int64_t at_ms)
{
    return !node->is_revoked || (node->trusted_until_ms && at_ms < node->trusted_until_ms);
}

// Of several expulsions the strictest counts, so `expel` overrides a replacement in either order.
static int64_t trusted_until_ms(const struct directory_node *node)
{
    struct record_id own = {0};
    int64_t until_ms = INT64_MAX;
    memcpy(&own, &node->id, AUTHORITY_KEPT_SIZE);
    for (const struct directory_record *record = node->records; record; record = record->next) {
        if (!record->is_expelling)
            continue;
        if (!directory_record_is_listed(record->body.node.kept, &own))
            return 0;
        until_ms = MIN_OF(until_ms, record->body.node.at_ms + REPLACEMENT_MS);
    }
    return until_ms;
}

static bool makes_worker(const struct directory_record *record)
{
    return record->kind == ENVELOPE_NODE ? record->body.node.is_worker
                                         : record->invite->body.invite.is_worker;
}

// Neither an admission's time nor its id shows which came first, so a second one can only take rights away.
static bool has_joined_as_worker(const struct directory_node *node)
{
    for (const struct directory_record *record = node->records; record && record->invite;
         record = record->next)
        if (makes_worker(record))
            return true;
    return false;
}

bool directory_node_holds_name(const struct directory_node *node)
{
    return !node->is_revoked && !node->has_lost_name;
}

bool directory_node_may_admit(const struct directory_node *node)
{
    for (const struct directory_record *record = node->records; record; record = record->next)
        if (!makes_worker(record))
            return true;
    return false;
}

bool directory_node_fires(const struct directory_node *node, const struct definition *definition,
                          const struct definition_trigger *trigger)
{
    return labels_cover(&node->labels, &trigger->where) &&
           (trigger->node[0] ? !node->has_lost_name && strcmp(trigger->node, node->name) == 0
                             : !node->is_worker || definition_allows_workers(definition));
}

static bool may_deliver(const struct directory_node *node, const char *job,
                        const struct definition *definition, const struct definition_trigger *trigger)
{
    char own[NAME_JOB_SIZE];
    if (!node || !trigger || trigger != definition_webhook_trigger(definition))
        return false;
    name_join_job(definition->namespace_name, definition->name, own);
    return strcmp(own, job) == 0 && !node->is_worker && !node->has_lost_name;
}

bool directory_node_delivers(const struct directory_node *node, const char *job,
                             const struct definition *definition, const struct definition_trigger *trigger)
{
    return may_deliver(node, job, definition, trigger) && !node->is_revoked &&
           name_is_listed(node->name, definition->webhook.gateways);
}

static int64_t read_ms(const char *digits)
{
    int64_t ms = 0;
    for (; *digits >= '0' && *digits <= '9' && ms <= LIMIT_WALL_MS_MAX; digits++)
        ms = 10 * ms + (*digits - '0');
    return ms;
}

bool directory_node_has_delivered(const struct directory_node *node, const struct event_record *event,
                                  const struct definition *definition,
                                  const struct definition_trigger *trigger)
{
    char job[NAME_JOB_SIZE];
    name_join_job(event->namespace_name, event->name, job);
    if (!may_deliver(node, job, definition, trigger) ||
        !directory_node_is_trusted_at(node, stamp_wall_ms(event->stamp)))
        return false;
    for (const char *entry = definition->webhook.former_gateways; entry && event->position.series;
         entry = strchr(entry, ',')) {
        entry += *entry == ',';
        const char *mark = text_after(entry, node->name);
        if (mark && *mark == '@' && stamp_wall_ms(event->stamp) < read_ms(mark + 1))
            return true;
    }
    return name_is_listed(node->name, definition->webhook.gateways);
}

bool directory_node_is_selected(const struct directory_node *node, const struct definition *definition)
{
    return definition_selects(definition, node->name, &node->labels, node->is_worker);
}

const char *directory_node_first_name(const struct directory_node *node)
{
    return node->admission ? node->admission->body.admission.name : node->records->body.node.name;
}

int64_t directory_node_joined_ms(const struct directory_node *node)
{
    int64_t joined_ms = 0;
    for (const struct directory_record *record = node->records; record; record = record->next)
        if (record->kind == ENVELOPE_ADMISSION && (!joined_ms || record->body.admission.at_ms < joined_ms))
            joined_ms = record->body.admission.at_ms;
    return joined_ms;
}

// Returns the admission in effect, or NULL. A node has several if its first join failed, or if somebody has
// its key and another token. An unrestricted key's invite wins, then a worker's, then the admission that the
// node's keys record names, then the lowest id.
static const struct directory_record *find_admission(const struct directory_node *node,
                                                     const struct authority_log *log)
{
    const struct directory_record *best = NULL;
    int best_rank = -1;
    for (const struct directory_record *record = node->records; record && record->invite;
         record = record->next) {
        const bool is_named = node->keys && hash_equal(&node->keys->body.keys.admission, &record->id.hash);
        const int rank = 4 * directory_record_is_unrestricted(record->invite, &record->id.hash, log) +
                         2 * makes_worker(record) + is_named;
        if (rank > best_rank) {
            best = record;
            best_rank = rank;
        }
    }
    return best;
}

int64_t directory_node_labelled_ms(const struct directory_node *node, const struct labels *wanted)
{
    const struct directory_record *admission = node->admission;
    bool had_labels = !admission || labels_cover(&admission->invite->body.invite.labels, wanted);
    bool has_labels = had_labels;
    int64_t since_ms = 0, before_ms = 0;
    uint64_t serial = 0;
    for (const struct directory_record *record = node->records; record; record = record->next) {
        if (record->kind != ENVELOPE_NODE)
            continue;
        if (record->body.node.serial != serial) { // of concurrent records, only the last counts
            serial = record->body.node.serial;
            had_labels = has_labels;
            before_ms = since_ms;
        }
        has_labels = labels_cover(&record->body.node.labels, wanted);
        since_ms = had_labels ? before_ms : record->body.node.at_ms;
    }
    return since_ms;
}

int64_t directory_node_matched_until_ms(const struct directory_node *node,
                                        bool (*matches)(const void *context, const char *name,
                                                        const struct labels *labels, bool is_worker),
                                        const void *context)
{
    if (matches(context, node->name, &node->labels, node->is_worker))
        return INT64_MAX;
    const struct directory_record *admission = node->admission;
    bool did_match = admission && matches(context, admission->body.admission.name,
                                          &admission->invite->body.invite.labels, has_joined_as_worker(node));
    int64_t until_ms = 0;
    for (const struct directory_record *record = node->records; record; record = record->next) {
        if (record->kind != ENVELOPE_NODE)
            continue;
        if (did_match)
            until_ms = record->body.node.at_ms ? MAX_OF(until_ms, record->body.node.at_ms) : INT64_MAX;
        did_match =
            matches(context, record->body.node.name, &record->body.node.labels, record->body.node.is_worker);
    }
    return until_ms;
}

static void apply_admission(struct directory_node *node, const struct directory_record *record)
{
    const struct admission *body = &record->body.admission;
    node->name = body->name;
    node->labels = record->invite->body.invite.labels;
    // Salt and weight decide which jobs a node owns, so the inviting node has no say in them
    const struct hash salt = hash_tagged("katydid-salt-1", bytes_of(node->key.b, sizeof node->key.b));
    memcpy(node->salt, salt.b, sizeof node->salt);
    node->weight = DIRECTORY_NODE_WEIGHT;
    node->is_worker = has_joined_as_worker(node);
    node->has_runner_conflict = false;
    for (const struct directory_record *other = node->records; other && other->invite; other = other->next)
        node->has_runner_conflict |=
            memcmp(&other->body.admission.runner_key, &body->runner_key, sizeof body->runner_key) != 0;
    node->runner_key = node->has_runner_conflict ? (struct public_key){0} : body->runner_key;
    node->serial = 0;
    node->record = record->id;
}

static void apply_node_record(struct directory_node *node, const struct directory_record *record)
{
    const struct node_record *body = &record->body.node;
    node->name = body->name;
    node->labels = body->labels;
    memcpy(node->salt, body->salt, sizeof node->salt);
    node->weight = body->weight;
    node->is_worker = body->is_worker;
    node->runner_key = body->runner_key;
    // `label` copies the zero key of a conflict, which then remains
    node->has_runner_conflict &=
        memcmp(&body->runner_key, &(struct public_key){0}, sizeof body->runner_key) == 0;
    node->edited_ms = body->at_ms;
    node->serial = body->serial;
    node->record = record->id;
}

// Applies the operator-signed records about this node in order of their serial numbers. Among equal serial
// numbers the higher record id wins. An expulsion is permanent, so a concurrent change of labels cannot undo
// it.
static void apply_node_records(struct directory_node *node)
{
    node->is_expelled = node->is_purged = false;
    for (const struct directory_record *record = node->records; record; record = record->next) {
        if (record->kind != ENVELOPE_NODE)
            continue;
        apply_node_record(node, record);
        node->is_expelled |= record->is_expelling;
        node->is_purged |= record->body.node.is_purged;
    }
}

static bool is_described_by(const struct directory_node *node, const struct node_record *body)
{
    return node->name && strcmp(node->name, body->name) == 0 && node->weight == body->weight &&
           node->is_worker == body->is_worker && labels_equal(&node->labels, &body->labels) &&
           memcmp(node->salt, body->salt, sizeof node->salt) == 0 &&
           memcmp(&node->runner_key, &body->runner_key, sizeof body->runner_key) == 0;
}

struct directory_node directory_node_before(const struct directory_node *node, const struct record_id *id)
{
    struct directory_node before = *node;
    before.name = NULL;
    if (node->admission)
        apply_admission(&before, node->admission);
    for (const struct directory_record *record = node->records; record; record = record->next) {
        if (hash_equal(&record->id.hash, &id->hash))
            return before;
        if (record->kind == ENVELOPE_NODE)
            apply_node_record(&before, record);
    }
    before.name = NULL;
    return before;
}

bool directory_node_is_unchanged_by(const struct directory_node *node, const struct record_id *id)
{
    const struct directory_record *record = directory_node_find_record(node, &id->hash);
    const struct directory_node before = directory_node_before(node, id);
    return record && record->kind == ENVELOPE_NODE && is_described_by(&before, &record->body.node);
}

void directory_node_update(struct directory_node *node, const struct authority_log *log)
{
    assert(node->records);
    const struct directory_record *admission = find_admission(node, log);
    node->admission = admission;
    node->admitted_ms = admission ? admission->body.admission.at_ms : 0;
    node->has_restricted_invite =
        admission && !directory_record_is_unrestricted(admission->invite, &admission->id.hash, log);
    node->has_weak_name = node->has_restricted_invite || node->shares_use;
    if (admission)
        apply_admission(node, admission);
    apply_node_records(node);
    node->has_keys = node->keys != NULL;
    node->has_views = node->keys && node->keys->body.keys.serial >= NODE_KEYS_VIEWS_SERIAL;
    node->is_attached = node->is_worker && (node->has_views || log->min_version ||
                                            (admission && admission->invite->body.invite.is_view_only));
    if (node->keys) {
        node->datagram_key = node->keys->body.keys.datagram_key;
        node->version = node->keys->body.keys.version;
    }
    node->trusted_until_ms = authority_log_find_revocation(log, &node->id) ? 0 : trusted_until_ms(node);
    node->is_revoked = node->trusted_until_ms != INT64_MAX;
}

struct directory_node directory_node_at(const struct directory_node *node, int64_t at_ms)
{
    struct directory_node then = *node;
    const struct labels *labels = node->admission ? &node->admission->invite->body.invite.labels : NULL;
    bool has_changed = false, is_worker = node->admission && has_joined_as_worker(node);
    for (const struct directory_record *record = node->records; record; record = record->next) {
        if (record->kind != ENVELOPE_NODE)
            continue;
        has_changed = labels && record->body.node.at_ms > at_ms;
        labels = has_changed ? labels : &record->body.node.labels;
        is_worker = has_changed ? is_worker : record->body.node.is_worker;
    }
    if (has_changed) {
        then.labels = *labels;
        then.is_worker = is_worker;
    }
    return then;
}
