// key_revocation.c - applies a key's revocation, and computes which records a revocation or a grant keeps.
#include "crdt/authority_log.h"

#include <stdlib.h>
#include <string.h>

#include "crdt/scope_match.h"
#include "proto/base/hash_index.h"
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

void authority_log_sort_kept(struct authority_log_entry *entry)
{
    if (entry->entry.change == AUTHORITY_REVOKE && entry->entry.revoke.keep_count)
        qsort((void *)(uintptr_t)entry->entry.revoke.keep, entry->entry.revoke.keep_count,
              sizeof(struct record_prefix), compare_prefixes);
}

// Searches the list that ends at `part`. `passed` holds the parts through which earlier searches have found
// the record, so that lists which fork from one another cost no more than their entries. It may be NULL.
static bool is_listed(const struct authority_log_entry *part, const struct hash *record,
                      struct hash_index *passed)
{
    for (; part; part = part_before(part, &part->entry.revoke.key)) {
        const uint64_t key = bytes_load(part->id.hash.b, sizeof key);
        const size_t count = part->entry.revoke.keep_count;
        if ((passed && hash_index_get(passed, key)) ||
            (count && bsearch(record->b, part->entry.revoke.keep, count, sizeof(struct record_prefix),
                              compare_prefixes)))
            return true;
        if (passed)
            hash_index_put(passed, key, 1);
    }
    return false;
}

bool authority_log_keeps(const struct authority_log_kept *kept, const struct hash *record)
{
    CLEANUP(hash_index_deinit) struct hash_index passed = {0};
    for (size_t i = 0; i < kept->count; i++)
        if (!is_listed(kept->items[i], record, kept->count > 1 ? &passed : NULL))
            return false;
    return kept->count > 0;
}

bool authority_log_restores(const struct authority_log *log, const struct node_id *key,
                            const struct node_id *node)
{
    const struct authority_log_revocation *revocation = authority_log_find_revocation(log, key);
    for (size_t i = 0; revocation && i < revocation->kept.count; i++) {
        const struct authority_entry *last = &revocation->kept.items[i]->entry;
        for (size_t k = 0; k < last->revoke.restored_count; k++)
            if (node_id_equal(&last->revoke.restored[k], node))
                return true;
    }
    return false;
}

bool authority_log_was_unrestricted(const struct authority_log_operator *operator_)
{
    for (size_t i = 0; i < operator_->grant_count; i++)
        if (scope_is_unrestricted(&operator_->grants[i].scope))
            return true;
    return false;
}

static void add_list(struct authority_log_kept *kept, const struct authority_log_entry *last)
{
    *APPEND(kept->items, kept->count, kept->capacity) = last;
}

void authority_log_collect_kept(const struct authority_log_entry *entry, struct authority_log_grant *grant)
{
    const struct authority_log_entry *last = part_before(entry, &entry->entry.operator_.key);
    grant->has_kept = last != NULL;
    if (last)
        add_list(&grant->kept, last);
}

void authority_log_apply_revocation(struct authority_log *log, const struct authority_log_entry *entry)
{
    struct node_id id = node_id_of(&entry->entry.revoke.key);
    struct authority_log_revocation added = {.id = id,
                                             .key = entry->entry.revoke.key,
                                             .stamp = entry->entry.revoke.stamp,
                                             .number = entry->number};
    size_t index;
    if (!authority_log_revocation_index(log, &id, &index))
        *SORTED_INSERT(log->revocations, log->revocation_count, log->revocation_capacity, index) = added;
    struct authority_log_revocation *revocation = &log->revocations[index];
    add_list(&revocation->kept, entry);
    revocation->stamp = MIN_OF(revocation->stamp, added.stamp);
    revocation->number = MIN_OF(revocation->number, added.number);
}

bool authority_log_could_define(const struct authority_log_operator *operator_, const char *namespace_name)
{
    for (size_t i = 0; operator_ && i < operator_->grant_count; i++)
        if (scope_has_action(&operator_->grants[i].scope, SCOPE_DEFINE) &&
            scope_has_namespace(&operator_->grants[i].scope, namespace_name))
            return true;
    return false;
}
