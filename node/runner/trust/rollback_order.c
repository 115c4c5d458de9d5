// rollback_order.c - orders the definitions and deletions of one name, and keeps the highest of each key.
#include "node/runner/trust/rollback_guard.h"

#include <sodium.h>
#include <string.h>

#include "node/os/process_log.h"

int rollback_compare(const struct rollback_definition *a, const struct rollback_definition *b)
{
    if (a->incarnation != b->incarnation)
        return a->incarnation < b->incarnation ? -1 : 1;
    if (a->version != b->version)
        return a->version < b->version ? -1 : 1;
    if (a->stamp != b->stamp)
        return a->stamp < b->stamp ? -1 : 1;
    return memcmp(a->by.id.b, b->by.id.b, sizeof a->by.id.b);
}

bool rollback_is_superseded(const struct rollback_entry *entry, const struct rollback_definition *record)
{
    for (size_t i = 0; i < entry->fallback_count; i++)
        if (rollback_compare(record, &entry->fallbacks[i]) < 0)
            return true;
    return rollback_compare(record, &entry->definition) < 0 || rollback_compare(record, &entry->deleted) < 0;
}

static bool covers(const struct rollback_definition *held, const struct rollback_definition *record)
{
    return node_id_equal(&held->by.signer, &record->by.signer) && rollback_compare(held, record) >= 0;
}

// Returns the key's fallback, or else an empty one, or else the lowest.
static struct rollback_definition *find_place(struct rollback_entry *entry, const struct node_id *signer)
{
    size_t lowest = 0;
    for (size_t i = 0; i < entry->fallback_count; i++) {
        if (node_id_equal(&entry->fallbacks[i].by.signer, signer))
            return &entry->fallbacks[i];
        if (rollback_compare(&entry->fallbacks[i], &entry->fallbacks[lowest]) < 0)
            lowest = i;
    }
    if (entry->fallback_count == ROLLBACK_FALLBACK_COUNT_MAX) {
        char id[2 * HASH_SIZE + 1];
        sodium_bin2hex(id, sizeof id, entry->fallbacks[lowest].by.id.b, HASH_SIZE);
        process_log(EFFECT_WARNING,
                    "over %d keys have changed one job or secret, so the runner forgets its changes up to "
                    "record %.16s; if you revoke all later keys, edit or remove it again",
                    ROLLBACK_FALLBACK_COUNT_MAX, id);
        return &entry->fallbacks[lowest];
    }
    *APPEND(entry->fallbacks, entry->fallback_count, entry->fallback_capacity) =
        (struct rollback_definition){0};
    return &entry->fallbacks[entry->fallback_count - 1];
}

bool rollback_keep_fallback(struct rollback_entry *entry, struct rollback_definition record)
{
    if (!record.incarnation || covers(&entry->definition, &record) || covers(&entry->deleted, &record))
        return false;
    struct rollback_definition *place = find_place(entry, &record.by.signer);
    if (rollback_compare(&record, place) <= 0)
        return false;
    *place = record;
    return true;
}
