// key_revocation.c - applies an operator key's revocation and computes which of its records are kept.
#include "crdt/authority_log.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/sorted_array.h"

bool authority_log_entry_revokes(const struct authority_log_entry *entry)
{
    return entry->entry.change == AUTHORITY_REVOKE && !entry->entry.revoke.more;
}

// A long revocation is split over several log entries. Returns the part before `entry`, or NULL if `entry` is
// the first part.
static const struct authority_log_entry *revocation_part_before(const struct authority_log_entry *entry)
{
    const struct authority_log_entry *before = entry->previous;
    bool is_part = before && before->entry.change == AUTHORITY_REVOKE && before->entry.revoke.more &&
                   memcmp(&before->entry.revoke.key, &entry->entry.revoke.key, PUBLIC_KEY_SIZE) == 0;
    return is_part ? before : NULL;
}

static int compare_prefixes(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct record_prefix));
}

bool authority_log_has_prefix(const struct authority_log_revocation *revocation, const void *prefix)
{
    return revocation->kept_count && bsearch(prefix, revocation->kept, revocation->kept_count,
                                             sizeof *revocation->kept, compare_prefixes);
}

// Collects and sorts the still-valid records listed by all parts of the revocation that ends at `last`.
static void kept_collect(const struct authority_log_entry *last, struct authority_log_revocation *ret)
{
    size_t count = 0, capacity = 0;
    for (const struct authority_log_entry *part = last; part; part = revocation_part_before(part))
        for (size_t i = 0; i < part->entry.revoke.keep_count; i++)
            *APPEND(ret->kept, count, capacity) = part->entry.revoke.keep[i];
    if (count)
        qsort(ret->kept, count, sizeof *ret->kept, compare_prefixes);
    for (size_t i = 0; i < count; i++)
        if (!ret->kept_count || compare_prefixes(&ret->kept[ret->kept_count - 1], &ret->kept[i]) != 0)
            ret->kept[ret->kept_count++] = ret->kept[i];
}

static void kept_narrow(struct authority_log_revocation *revocation,
                        const struct authority_log_revocation *other)
{
    size_t kept = 0;
    for (size_t i = 0; i < revocation->kept_count; i++)
        if (authority_log_has_prefix(other, &revocation->kept[i]))
            revocation->kept[kept++] = revocation->kept[i];
    revocation->kept_count = kept;
}

void authority_log_apply_revocation(struct authority_log *log, const struct authority_log_entry *entry)
{
    struct node_id id = node_id_of(&entry->entry.revoke.key);
    struct authority_log_revocation added = {.id = id,
                                             .key = entry->entry.revoke.key,
                                             .stamp = entry->entry.revoke.stamp,
                                             .number = entry->number};
    kept_collect(entry, &added);
    size_t index;
    if (!authority_log_revocation_index(log, &id, &index)) {
        *SORTED_INSERT(log->revocations, log->revocation_count, log->revocation_capacity, index) = added;
        return;
    }
    struct authority_log_revocation *revocation = &log->revocations[index];
    kept_narrow(revocation, &added);
    free(added.kept);
    revocation->stamp = MIN_OF(revocation->stamp, added.stamp);
    revocation->number = MIN_OF(revocation->number, added.number);
}
