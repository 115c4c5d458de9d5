#include "crdt/table_shares.h"

#include <stdlib.h>

#include "crdt/scope_match.h"
#include "crdt/table_job_merge.h"

enum { CEILING_FACTOR = 4, BURST_S = 2, WAITING_FACTOR = 16 };
enum { WILDCARD_FACTOR = 4096, RUN_BYTES = 2048, TASK_BYTES = 64, SECRET_BYTES = 16384 }; // see use_of()

struct charge {
    struct tree_node by_owner; // must be the first member
    struct share_owner owner;
    bool is_live;
    struct table_record *record; // NULL in a search key, which then precedes the owner's records
};

static int compare(const struct tree_node *node, const void *key)
{
    const struct charge *a = (const void *)node, *b = key;
    int order = id_compare(&a->owner.id, &b->owner.id, sizeof a->owner.id);
    order = order ? order : a->is_live - b->is_live;
    if (order || !b->record)
        return order ? order : 1;
    order = ORDER_OF(a->record->stamp, b->record->stamp);
    order = order ? order : id_compare(&a->record->id, &b->record->id, sizeof a->record->id);
    return a->is_live ? -order : order;
}

void table_shares_init(struct table_shares *shares)
{
    const struct share_amount budget = SHARE_JOBS.budget;
    *shares = (struct table_shares){
        .budget = budget, .ceiling = {CEILING_FACTOR * budget.count, CEILING_FACTOR * budget.bytes}};
    tree_init(&shares->charged, compare);
}

void table_shares_clear(struct table_shares *shares)
{
    while (shares->charged.count) {
        struct charge *charge = tree_pop_any(&shares->charged);
        charge->record->is_charged = false;
        free(charge);
    }
    share_deinit(&shares->live);
    share_deinit(&shares->in_use);
    share_deinit(&shares->superseded);
    share_deinit(&shares->triggers);
    share_deinit(&shares->recent_runs);
    share_deinit(&shares->recent_checks);
    for (size_t i = 0; i < TABLE_SHARES_WORK_COUNT; i++) {
        share_deinit(&shares->waiting[i]);
        share_deinit(&shares->census[i]);
    }
}

// name_glob() compares each byte from a wildcard on with at most each byte of a name. Charging for those
// bytes bounds the work of matching a name against all patterns of a key, however it spreads them over jobs.
// A one-off job counts as no trigger, so its least size bounds how many jobs one revocation has to stop.
// Each run that a request asks for becomes a row in memory, which can stay as long as the request.
// Listings count each task of a batch, and many commands verify all secrets, also after a revocation.
static struct share_amount use_of(const struct table_record *record)
{
    const bool is_one_off = record->kind == TABLE_RECORD_DEFINITION && record->expires_ms;
    const uint32_t least = record->kind == TABLE_RECORD_SECRET ? SECRET_BYTES
                           : is_one_off                        ? TABLE_SHARES_ONE_OFF_BYTES
                                                               : 0;
    const uint64_t work = (uint64_t)record->wildcard_bytes * WILDCARD_FACTOR +
                          (uint64_t)record->run_count * RUN_BYTES + (uint64_t)record->task_count * TASK_BYTES;
    return (struct share_amount){1, MAX_OF(record->size, least) + work};
}

static void insert(struct table_shares *shares, struct charge *charge)
{
    struct table_record *record = charge->record;
    record->is_charged = true;
    record->is_charged_as_live = charge->is_live = record->is_live;
    tree_add(&shares->charged, &charge->by_owner, charge);
    share_charge(charge->is_live ? &shares->live : &shares->superseded, &charge->owner,
                 (struct share_amount){1, record->size});
    if (charge->is_live && !record->is_obsolete)
        share_charge(&shares->in_use, &charge->owner, use_of(record));
    if (charge->is_live && record->trigger_weight)
        share_charge(&shares->triggers, &charge->owner,
                     (struct share_amount){.count = record->trigger_weight});
}

static struct charge *extract(struct table_shares *shares, struct table_record *record)
{
    const struct charge key = {
        .owner.id = table_record_signer(record), .is_live = record->is_charged_as_live, .record = record};
    record->is_charged = false;
    share_release(key.is_live ? &shares->live : &shares->superseded, &key.owner.id,
                  (struct share_amount){1, record->size});
    if (key.is_live && !record->is_obsolete)
        share_release(&shares->in_use, &key.owner.id, use_of(record));
    if (key.is_live && record->trigger_weight)
        share_release(&shares->triggers, &key.owner.id,
                      (struct share_amount){.count = record->trigger_weight});
    return tree_remove(&shares->charged, &key);
}

void table_shares_charge(struct table_shares *shares, const struct authority_log *log,
                         struct table_record *record)
{
    const struct node_id key = table_record_signer(record);
    const struct charge charge = {.owner = share_owner_of_key(log, &key), .record = record};
    if (charge.owner.class != SHARE_UNRESTRICTED)
        insert(shares, base_copy(&charge, sizeof charge));
}

void table_shares_update(struct table_shares *shares, struct table_record *record)
{
    if (record->is_charged && record->is_charged_as_live != record->is_live)
        insert(shares, extract(shares, record));
}

void table_shares_set_obsolete(struct table_shares *shares, struct table_record *record, bool is_obsolete)
{
    struct charge *charge = record->is_charged ? extract(shares, record) : NULL;
    record->is_obsolete = is_obsolete;
    if (charge)
        insert(shares, charge);
}

void table_shares_release(struct table_shares *shares, struct table_record *record)
{
    if (record->is_charged)
        free(extract(shares, record));
}

// A record is in excess if the others reach the limit without it. Otherwise dropping a large record would
// make space for a small one, and the result would depend on their order of arrival.
static struct table_record *find_excess(const struct table_shares *shares, const struct node_id *key,
                                        bool is_live)
{
    const struct share_amount used = share_used(is_live ? &shares->live : &shares->superseded, key);
    if (!used.count)
        return NULL;
    const struct charge *first =
        tree_find_after(&shares->charged, &(struct charge){.owner.id = *key, .is_live = is_live});
    const struct share_amount rest = {used.count - 1, used.bytes - first->record->size};
    if (first->owner.class != SHARE_RESTRICTED ||
        !share_reaches(rest, is_live ? shares->ceiling : shares->budget))
        return NULL;
    for (size_t i = 0; i < used.count; i++, first = tree_find_after(&shares->charged, first))
        if (is_live || !table_job_is_last_good(first->record)) // the live definitions bound those
            return first->record;
    return NULL;
}

struct table_record *table_shares_find_excess(const struct table_shares *shares, const struct node_id *key)
{
    struct table_record *live = find_excess(shares, key, true);
    return live ? live : find_excess(shares, key, false);
}

static bool holds_budgets(const struct table_shares *shares, const struct node_id *key, uint64_t factor)
{
    const struct share_amount one = shares->budget, limit = {factor * one.count, factor * one.bytes};
    return share_is_used_up(&shares->in_use, key, limit) ||
           share_is_used_up(&shares->live, key,
                            (struct share_amount){limit.count + one.count, limit.bytes + one.bytes});
}

bool table_shares_is_used_up(const struct table_shares *shares, const struct node_id *key)
{
    return holds_budgets(shares, key, 1);
}

bool table_shares_admit(const struct table_shares *shares, const struct node_id *key,
                        const struct table_record_fields *fields)
{
    const uint64_t factor =
        fields->kind == TABLE_RECORD_PAUSE || fields->kind == TABLE_RECORD_RESUME || fields->is_cancel ? 2
                                                                                                       : 1;
    return fields->kind == TABLE_RECORD_DELETE || !holds_budgets(shares, key, factor);
}

// --- the share of the scheduler ---

static uint64_t limit_of(const struct authority_log *log, const struct node_id *key)
{
    return authority_log_find_operator(log, key) ? scope_trigger_limit(permission_find_scope(log, key)) : 0;
}

bool table_shares_admit_triggers(const struct table_shares *shares, const struct authority_log *log,
                                 const struct node_id *key, uint32_t weight,
                                 const struct table_record *replaced)
{
    const struct node_id author = replaced ? table_record_signer(replaced) : (struct node_id){{0}};
    const uint64_t freed = replaced && node_id_equal(&author, key) ? replaced->trigger_weight : 0;
    const uint64_t limit = limit_of(log, key);
    return !limit || weight <= freed || share_used(&shares->triggers, key).count + weight - freed <= limit;
}

bool table_shares_admit_upload(const struct table_shares *shares, const struct authority_log *log,
                               const struct node_id *key, uint32_t weight)
{
    const uint64_t limit = CEILING_FACTOR * limit_of(log, key);
    return !holds_budgets(shares, key, 2) &&
           (!limit || !weight || share_used(&shares->triggers, key).count + weight <= limit);
}

void table_shares_add_runs(struct table_shares *shares, const struct authority_log *log,
                           const struct node_id *key, uint64_t count)
{
    if (limit_of(log, key))
        share_charge(&shares->recent_runs, &(struct share_owner){*key, SHARE_RESTRICTED},
                     (struct share_amount){.count = count});
}

bool table_shares_must_wait(const struct table_shares *shares, const struct authority_log *log,
                            const struct node_id *key, const struct definition *job)
{
    enum { FOLLOWER_FACTOR = 8 };
    struct share_amount used = share_used(&shares->recent_runs, key);
    if (used.count && job && limit_of(log, key) &&
        permission_find_foreign_source(permission_find_scope(log, key), job))
        used.count *= FOLLOWER_FACTOR;
    return used.count && share_reaches(used, (struct share_amount){.count = BURST_S * limit_of(log, key)});
}

int64_t table_shares_check_delay_ms(const struct table_shares *shares, const struct authority_log *log,
                                    const struct node_id *key)
{
    const uint64_t limit = limit_of(log, key);
    return limit ? (int64_t)(share_used(&shares->recent_checks, key).count * 1000 / limit) : 0;
}

void table_shares_add_checks(struct table_shares *shares, const struct authority_log *log,
                             const struct node_id *key, uint64_t count)
{
    if (limit_of(log, key))
        share_charge(&shares->recent_checks, &(struct share_owner){*key, SHARE_RESTRICTED},
                     (struct share_amount){.count = count});
}

static void leak(struct share_accounts *buckets, const struct authority_log *log)
{
    for (size_t i = buckets->count; i-- > 0;) {
        const struct share_account account = buckets->items[i];
        const uint64_t count = MIN_OF(account.used.count, limit_of(log, &account.owner.id));
        share_release(buckets, &account.owner.id, (struct share_amount){.count = count});
    }
}

void table_shares_pass_second(struct table_shares *shares, const struct authority_log *log, bool ends_census)
{
    for (size_t i = 0; ends_census && i < TABLE_SHARES_WORK_COUNT; i++) {
        share_deinit(&shares->waiting[i]);
        shares->waiting[i] = shares->census[i];
        shares->census[i] = (struct share_accounts){0};
    }
    leak(&shares->recent_runs, log);
    leak(&shares->recent_checks, log);
}

void table_shares_count(struct table_shares *shares, const struct node_id *key, uint64_t pending_count,
                        uint64_t task_count)
{
    const struct share_owner owner = {*key, SHARE_RESTRICTED};
    if (task_count)
        share_charge(&shares->census[TABLE_SHARES_TASKS], &owner, (struct share_amount){.count = task_count});
    if (pending_count > task_count)
        share_charge(&shares->census[TABLE_SHARES_RUNS], &owner,
                     (struct share_amount){.count = pending_count - task_count});
}

static bool is_full(const struct share_accounts *waiting, const struct authority_log *log,
                    const struct node_id *key)
{
    return share_reaches(share_used(waiting, key),
                         (struct share_amount){.count = WAITING_FACTOR * limit_of(log, key)});
}

bool table_shares_is_crowded(const struct table_shares *shares, const struct authority_log *log,
                             const struct node_id *key)
{
    return is_full(&shares->waiting[TABLE_SHARES_RUNS], log, key);
}

bool table_shares_admit_tasks(struct table_shares *shares, const struct authority_log *log,
                              const struct node_id *key, const struct spread *spread,
                              const struct definition *job)
{
    if (!spread_is_at_once(spread->kind))
        return true;
    if (table_shares_must_wait(shares, log, key, job) ||
        is_full(&shares->waiting[TABLE_SHARES_TASKS], log, key))
        return false;
    table_shares_add_runs(shares, log, key, spread->count);
    return true;
}

const struct share_table *table_shares_find_used_up(const struct table_shares *shares,
                                                    const struct authority_log *log,
                                                    const struct node_id *key)
{
    if (table_shares_is_used_up(shares, key))
        return &SHARE_JOBS;
    if (table_shares_is_crowded(shares, log, key) || is_full(&shares->waiting[TABLE_SHARES_TASKS], log, key))
        return &SHARE_WAITING;
    return table_shares_must_wait(shares, log, key, NULL) ||
                   table_shares_check_delay_ms(shares, log, key) >= BURST_S * 1000
               ? &SHARE_PACE
               : NULL;
}
