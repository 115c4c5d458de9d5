#include "node/ledger/rollout_record.h"

#include "proto/base/limits.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>
#include <string.h>

static void free_reason(struct rollout_member *member)
{
    free((void *)(uintptr_t)member->reason);
}

void rollout_record_deinit(struct rollout_record *record)
{
    for (size_t i = 0; i < record->count; i++)
        free_reason(&record->members[i]);
    free(record->members);
    *record = (struct rollout_record){0};
}

void rollout_record_begin(struct rollout_record *record, struct rollout_id id)
{
    const bool is_same_job = record->id.incarnation == id.incarnation;
    for (size_t i = 0; i < record->count; i++) {
        struct rollout_member *member = &record->members[i];
        free_reason(member);
        *member = (struct rollout_member){
            .node = member->node, .version = member->version, .serial = ++record->serial};
    }
    record->count = is_same_job ? record->count : 0;
    record->is_proven &= is_same_job && record->id.release == id.release;
    record->outcome = ROLLOUT_OPEN;
    record->id = id;
    record->serial++;
}

struct rollout_member *rollout_record_find(const struct rollout_record *record, const struct node_id *node)
{
    return sorted_lookup(SORTED(record->members, record->count, sorted_by_node), node);
}

static int compare_content(const struct rollout_member *a, const struct rollout_member *b)
{
    if (a->phase != b->phase)
        return a->phase < b->phase ? -1 : 1;
    if (a->version != b->version)
        return a->version < b->version ? -1 : 1;
    const int order = memcmp(&a->run, &b->run, sizeof a->run);
    return order ? order : strcmp(a->reason ? a->reason : "", b->reason ? b->reason : "");
}

void rollout_record_merge(struct rollout_record *record, const struct rollout_member *member)
{
    size_t at;
    if (!sorted_find(SORTED(record->members, record->count, sorted_by_node), &member->node, &at)) {
        if (record->count == LIMIT_MEMBER_COUNT_MAX)
            return;
        *SORTED_INSERT(record->members, record->count, record->capacity, at) =
            (struct rollout_member){.node = member->node};
    }
    struct rollout_member *own = &record->members[at], copy = *member;
    const int order = compare_content(member, own);
    if (order)
        own->serial = ++record->serial;
    if (member->sequence == own->sequence ? order <= 0 : member->sequence < own->sequence)
        return;
    copy.reason = member->reason && member->reason[0] ? base_copy_text(member->reason) : NULL;
    copy.serial = own->serial;
    copy.needs_answer = own->needs_answer;
    free_reason(own);
    *own = copy;
}

void rollout_record_raise(struct rollout_record *record, enum rollout_outcome outcome, bool is_proven)
{
    is_proven |= outcome == ROLLOUT_SUCCEEDED;
    record->serial += outcome > record->outcome || (is_proven && !record->is_proven);
    record->outcome = MAX_OF(record->outcome, outcome);
    record->is_proven |= is_proven;
}
