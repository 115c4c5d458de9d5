#include "crdt/fair_share.h"

#include <assert.h>
#include <stdlib.h>

#include "crdt/scope_match.h"
#include "proto/base/sorted_array.h"
#include "proto/reason/reason.h"

enum { MIB = 1024 * 1024, GUARANTEED_PART = 16 };

#define TABLE(count, mib, name, remedy)                                                                      \
    {                                                                                                        \
        {count, (mib) * (uint64_t)MIB}, name, remedy,                                                        \
            "the signer has used up its share of " name "; " remedy                                          \
    }

const struct share_table SHARE_EVENTS =
    TABLE(2048, 10, "unexpired events", "wait, use a shorter expiry, or raise a small `agent --store-size`");
const struct share_table SHARE_JOBS = TABLE(LIMIT_JOB_COUNT_MAX, 64, "the job table",
                                            "remove secrets or jobs (wildcards count most), or wait for run "
                                            "requests, backfills and one-off work to expire");
const struct share_table SHARE_TRIGGERS = // the grant sets the budget of these three
    TABLE(0, 0, "triggers",
          "remove jobs or patterns in `after`, or raise `katydid key grant NAME --triggers`");
const struct share_table SHARE_PACE =
    TABLE(0, 0, "runs per second", "wait, or raise `katydid key grant NAME --triggers`");
const struct share_table SHARE_WAITING =
    TABLE(0, 0, "waiting runs", "wait, cancel some, or raise `katydid key grant NAME --triggers`");
const struct share_table SHARE_DIRECTORY =
    TABLE(12288, 32, "the node directory", "expel unused nodes, or replace the key");
const struct share_table SHARE_ZONES =
    TABLE(1024, 0, "time zone names", "remove jobs, or give them the same zone");
const struct share_table SHARE_PORTS =
    TABLE(SHARE_PORT_COUNT, 0, "webhook ports", "webhooks can share a port");
const struct share_table SHARE_STREAMS = TABLE(64, 0, "streams", "move jobs to another node");
const struct share_table SHARE_WATCHERS = TABLE(64, 0, "file watchers", "move jobs to another node");
const struct share_table SHARE_WATCHED =
    TABLE(0, 16, "watched files", "new files wait; move some away, narrow --file-match, or remove jobs");
const struct share_table SHARE_WATCH_TIME = // a tenth of the runner's
    TABLE(0, 0, "time for file changes", "they arrive late; narrow --file-match");
const struct share_table SHARE_CONDITIONS = TABLE(64, 0, "condition commands", "make them faster");
const struct share_table SHARE_BACKGROUND =
    TABLE(64, 0, "runs that have left processes behind", "end those processes, or use a service");
const struct share_table SHARE_ALERTS =
    TABLE(60, 0, "alerts", "further ones wait; fix or pause its failing jobs"); // an hour
const struct share_table SHARE_BACKLOG = // the store's size sets its budget
    TABLE(0, 0, "the disk for waiting runs and history that cannot be pruned yet",
          "wait, cancel some, or raise `agent --store-size`");
const struct share_table SHARE_REQUESTED = TABLE(2000, 0, "waiting manual and backfill runs of a job",
                                                 "wait for them or cancel them, then ask again");
const struct share_table SHARE_TIME = // half of the network process's
    TABLE(0, 0, "this node's time", "its input waits; if that goes on, find out what it sends");
const struct share_table SHARE_AUDIT = // the store sets its budget
    TABLE(0, 0, "the history of changes",
          "check `katydid history`, then replace the key or raise `agent --store-size` on each peer");
const struct share_table SHARE_AUDIT_QUEUE =
    TABLE(0, 0, "what this worker keeps until a peer's history of changes has space for it",
          "bring a peer of 1.2 or later online, and see `katydid status` there");

void share_deinit(struct share_accounts *accounts)
{
    free(accounts->items);
    *accounts = (struct share_accounts){0};
}

struct share_owner share_owner_of_key(const struct authority_log *log, const struct node_id *key)
{
    const struct authority_log_operator *operator_ = authority_log_find_operator(log, key);
    if (!operator_ || operator_->is_revoked)
        return (struct share_owner){*key, SHARE_RELEASED};
    const struct scope *scope = &operator_->grants[operator_->grant_count - 1].scope;
    return (struct share_owner){*key, scope_is_unrestricted(scope) ? SHARE_UNRESTRICTED : SHARE_RESTRICTED};
}

bool share_key_is_restricted(const struct authority_log *log, const struct node_id *key)
{
    return share_owner_of_key(log, key).class != SHARE_UNRESTRICTED;
}

static bool find(const struct share_accounts *accounts, const struct node_id *owner, size_t *ret_at)
{
    return sorted_find(SORTED(accounts->items, accounts->count, sorted_by_node), owner, ret_at);
}

void share_charge(struct share_accounts *accounts, const struct share_owner *owner,
                  struct share_amount amount)
{
    size_t at;
    if (!find(accounts, &owner->id, &at))
        SORTED_INSERT(accounts->items, accounts->count, accounts->capacity, at)->owner = *owner;
    struct share_account *share = &accounts->items[at];
    share->used.count += amount.count;
    share->used.bytes += amount.bytes;
    accounts->entry_counts[share->owner.class] += amount.count;
}

void share_release(struct share_accounts *accounts, const struct node_id *owner, struct share_amount amount)
{
    size_t at;
    const bool is_found = find(accounts, owner, &at);
    assert(is_found);
    struct share_account *share = &accounts->items[at];
    assert(share->used.count >= amount.count && share->used.bytes >= amount.bytes);
    share->used.count -= amount.count;
    share->used.bytes -= amount.bytes;
    accounts->entry_counts[share->owner.class] -= amount.count;
    if (!share->used.count && !share->used.bytes)
        SORTED_REMOVE(accounts->items, accounts->count, at);
}

struct share_amount share_used(const struct share_accounts *accounts, const struct node_id *owner)
{
    size_t at;
    return find(accounts, owner, &at) ? accounts->items[at].used : (struct share_amount){0};
}

bool share_reaches(struct share_amount used, struct share_amount limit)
{
    return (limit.count && used.count >= limit.count) || (limit.bytes && used.bytes >= limit.bytes);
}

bool share_is_used_up(const struct share_accounts *accounts, const struct node_id *owner,
                      struct share_amount budget)
{
    size_t at;
    if (!find(accounts, owner, &at))
        return false;
    const struct share_account *own = &accounts->items[at];
    struct share_amount sum = own->used;
    if (own->owner.class == SHARE_RELEASED ||
        !share_reaches((struct share_amount){sum.count * GUARANTEED_PART, sum.bytes * GUARANTEED_PART},
                       budget))
        return false;
    // What an owner got beyond the budget, by evading this check, takes nothing from the others.
    for (const struct share_account *each = accounts->items; each < accounts->items + accounts->count; each++)
        if (each->owner.class == own->owner.class) {
            sum.count += MIN_OF(each->used.count, budget.count);
            sum.bytes += MIN_OF(each->used.bytes, budget.bytes);
        }
    return share_reaches(sum, (struct share_amount){2 * budget.count, 2 * budget.bytes});
}

size_t share_count_outside_reserve(const struct share_accounts *accounts)
{
    return (size_t)(accounts->entry_counts[SHARE_RESTRICTED] + accounts->entry_counts[SHARE_RELEASED]);
}

struct reason share_explain(const struct share_table *table, const char *kind, const char *name)
{
    return reason_make(REASON_SHARE_USED_UP, kind, name, table->name, table->remedy);
}

struct reason share_explain_key(const struct share_table *table, const struct authority_log *log,
                                const struct node_id *key)
{
    const struct authority_log_operator *operator_ = authority_log_find_operator(log, key);
    return share_explain(table, "key", operator_ ? operator_->name : "?");
}
