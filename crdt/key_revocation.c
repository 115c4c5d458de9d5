// key_revocation.c - applies a key's revocation, and computes which records a revocation or a grant keeps.
#include "crdt/authority_log.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/sorted_array.h"

bool authority_log_entry_revokes(const struct authority_log_entry *entry)
{
    return entry->entry.change == AUTHORITY_REVOKE && !entry->entry.revoke.more;
}

// A long list is split over several log entries. Returns the part about `key` that precedes `entry`, or NULL.
static const struct authority_log_entry *part_before(const struct authority_log_entry *entry,
                                                     const struct public_key *key)
{
    const struct authority_log_entry *before = entry->previous;
    bool is_part = before && before->entry.change == AUTHORITY_REVOKE && before->entry.revoke.more &&
                   memcmp(&before->entry.revoke.key, key, sizeof *key) == 0;
    return is_part ? before : NULL;
}

static int compare_prefixes(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct record_prefix));
}

static bool has_prefix(const struct authority_log_kept *kept, const void *prefix)
{
    return kept->count && bsearch(prefix, kept->items, kept->count, sizeof *kept->items, compare_prefixes);
}

bool authority_log_keeps(const struct authority_log_kept *kept, const struct hash *record)
{
    return has_prefix(kept, record->b);
}

// Collects and sorts the records named by all parts of the list that ends at `last`, which may be NULL.
static struct authority_log_kept kept_collect(const struct authority_log_entry *last)
{
    struct authority_log_kept kept = {0};
    size_t count = 0, capacity = 0;
    for (const struct authority_log_entry *part = last; part;
         part = part_before(part, &part->entry.revoke.key))
        for (size_t i = 0; i < part->entry.revoke.keep_count; i++)
            *APPEND(kept.items, count, capacity) = part->entry.revoke.keep[i];
    if (count)
        qsort(kept.items, count, sizeof *kept.items, compare_prefixes);
    for (size_t i = 0; i < count; i++)
        if (!kept.count || compare_prefixes(&kept.items[kept.count - 1], &kept.items[i]) != 0)
            kept.items[kept.count++] = kept.items[i];
    return kept;
}

static void kept_intersect(struct authority_log_kept *kept, const struct authority_log_kept *other)
{
    size_t count = 0;
    for (size_t i = 0; i < kept->count; i++)
        if (has_prefix(other, &kept->items[i]))
            kept->items[count++] = kept->items[i];
    kept->count = count;
}

void authority_log_collect_kept(const struct authority_log_entry *entry, struct authority_log_grant *grant)
{
    const struct authority_log_entry *last = part_before(entry, &entry->entry.operator_.key);
    grant->has_kept = last != NULL;
    grant->kept = kept_collect(last);
}

void authority_log_apply_revocation(struct authority_log *log, const struct authority_log_entry *entry)
{
    struct node_id id = node_id_of(&entry->entry.revoke.key);
    struct authority_log_revocation added = {.id = id,
                                             .key = entry->entry.revoke.key,
                                             .stamp = entry->entry.revoke.stamp,
                                             .number = entry->number,
                                             .kept = kept_collect(entry)};
    size_t index;
    if (!authority_log_revocation_index(log, &id, &index)) {
        *SORTED_INSERT(log->revocations, log->revocation_count, log->revocation_capacity, index) = added;
        return;
    }
    struct authority_log_revocation *revocation = &log->revocations[index];
    kept_intersect(&revocation->kept, &added.kept);
    free(added.kept.items);
    revocation->stamp = MIN_OF(revocation->stamp, added.stamp);
    revocation->number = MIN_OF(revocation->number, added.number);
}
