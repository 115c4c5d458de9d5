#include "node/core/jobs/causes/pinned_share.h"

#include <stdio.h>
#include <string.h>

#include "crdt/fair_share.h"
#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "node/core/fleet/state/disk_read.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/jobs.h"
#include "proto/record/transient_job.h"

// Pins end without notice. The query reads the whole history, so the pause before the next grows with the
// store.
enum { RECOUNT_MIN_MS = 10 * 1000, RECOUNT_MAX_MS = 5 * 60 * 1000, RECOUNT_BYTES_PER_MS = 256 };

static const char OTHER_JOBS[] = "*"; // in account_of(), all but the key's present jobs

// Returns the id of the account that itemizes one of the key's jobs or namespaces.
static struct node_id account_of(const struct node_id *key, struct bytes name)
{
    struct node_id id = *key;
    const struct hash hash = hash_tagged("katydid-pinned-job", name);
    memcpy(&id, &hash, sizeof id / 2);
    return id;
}

static struct node_id account_of_namespace(const struct node_id *key, const char *job)
{
    return account_of(key, bytes_of(job, strcspn(job, "/")));
}

static uint64_t item_bytes(const struct share_accounts *accounts, const struct node_id *key, const char *job)
{
    const struct node_id id = account_of(key, bytes_of_text(job));
    return share_used(accounts, &id).bytes;
}

static void charge(struct share_accounts *accounts, struct node_id id, enum share_class class,
                   uint64_t size_bytes)
{
    share_charge(accounts, &(struct share_owner){id, class}, (struct share_amount){1, size_bytes});
}

static uint64_t budget_bytes(const struct backlogs *backlogs, enum backlog_share_level level)
{
    return backlogs->jobs->self->store_space.size_max_bytes / 16 * level * 4;
}

static bool reaches(const struct share_accounts *accounts, const struct node_id *key, const char *job,
                    uint64_t size_bytes)
{
    if (!accounts->count)
        return false;
    const struct node_id removed = account_of_namespace(key, job);
    return backlog_share_fills(
        accounts, key, share_used(accounts, &removed).bytes + item_bytes(accounts, key, job), size_bytes);
}

bool pinned_share_reaches(const struct backlogs *backlogs, const struct node_id *key, const char *job,
                          enum backlog_share_level level)
{
    return reaches(&backlogs->pinned.last.caused, key, job, budget_bytes(backlogs, level));
}

bool pinned_share_refuses_request(const struct backlogs *backlogs, const struct node_id *key, const char *job)
{
    return reaches(&backlogs->pinned.last.requested, key, job, budget_bytes(backlogs, BACKLOG_SHARE_USED_UP));
}

bool pinned_share_names_key(const struct backlogs *backlogs, const struct node_id *key)
{
    const struct pinned_count *count = &backlogs->pinned.last;
    const uint64_t size_bytes = budget_bytes(backlogs, BACKLOG_SHARE_USED_UP);
    return share_is_used_up(&count->requested, key, (struct share_amount){.bytes = size_bytes}) ||
           backlog_share_fills(&count->caused, key, item_bytes(&count->caused, key, OTHER_JOBS), size_bytes);
}

struct reason pinned_share_explain_request(const struct backlogs *backlogs, const struct job *job,
                                           const struct hash *cause)
{
    const struct table_run_request *request =
        backlogs->pinned.last.requested.count ? jobs_find_request(backlogs->jobs, cause) : NULL;
    if (!request)
        return (struct reason){0};
    const struct node_id signer = table_record_signer(request->record);
    return reaches(&backlogs->pinned.last.requested, &signer, job->name,
                   budget_bytes(backlogs, BACKLOG_SHARE_CEILING))
               ? share_explain_key(&SHARE_BACKLOG, &backlogs->jobs->self->authority, &signer)
               : (struct reason){0};
}

// A job's history is held only some minutes after it was written, so one job after another could overshoot,
// and so can the retries of one. Twice the ceiling therefore concerns all of the key's jobs in the namespace.
static bool overflows(const struct backlogs *backlogs, const struct pinned_count *count,
                      const struct job *job)
{
    if (!count->held.count)
        return false;
    const struct node_id owner = account_of_namespace(&job->spec.signer, job->name);
    return share_used(&count->held, &owner).bytes > 2 * budget_bytes(backlogs, BACKLOG_SHARE_CEILING);
}

static bool holds(const struct backlogs *backlogs, const struct pinned_count *count, const struct job *job,
                  enum backlog_share_level level)
{
    if (!count->held.count)
        return false;
    const struct node_id owner = account_of_namespace(&job->spec.signer, job->name);
    const struct share_amount used = share_used(&count->held, &owner);
    const uint64_t size_bytes = budget_bytes(backlogs, level);
    return overflows(backlogs, count, job) ||
           (used.bytes >= size_bytes &&
            item_bytes(&count->held, &job->spec.signer, job->name) * used.count >= size_bytes);
}

bool pinned_share_sheds(const struct backlogs *backlogs, const struct job *job, const struct backlog_row *row)
{
    return row->kind == BACKLOG_UPSTREAM && stamp_wall_ms(row->stamp) < backlogs->pinned.counted_ms &&
           holds(backlogs, &backlogs->pinned.last, job, BACKLOG_SHARE_EXCEEDED);
}

bool pinned_share_skips(const struct backlogs *backlogs, const struct job *job)
{
    return holds(backlogs, &backlogs->pinned.last, job, BACKLOG_SHARE_CEILING) &&
           backlog_share_has_limits(backlogs, &job->spec.signer);
}

bool pinned_share_suspends(const struct backlogs *backlogs, const struct job *job)
{
    return overflows(backlogs, &backlogs->pinned.last, job) &&
           backlog_share_has_limits(backlogs, &job->spec.signer);
}

// Returns the job's definition, or its last one if it is removed, so that `rm` and a new name gain nothing.
// May return NULL.
static const struct table_record *find_definition(const struct table_job *job)
{
    const struct table_record *record = job->active ? job->active : job->records;
    while (record && record->kind != TABLE_RECORD_DEFINITION)
        record = record->next;
    return record ? record : job->records;
}

// The namespace has already been charged for `shared_bytes` of the size.
static void charge_held(struct pinned_count *count, const struct node_id *key, const char *job,
                        uint64_t size_bytes, uint64_t shared_bytes)
{
    const struct share_owner space = {account_of_namespace(key, job), SHARE_RELEASED};
    if (!size_bytes)
        return;
    share_charge(&count->held, &space,
                 (struct share_amount){!item_bytes(&count->held, key, job), size_bytes - shared_bytes});
    charge(&count->held, account_of(key, bytes_of_text(job)), SHARE_RELEASED, size_bytes);
}

// Charges the results of `upstream` that unfinished runs need, at `result_bytes` each. They do not grow while
// they are held, so the charge ends where it stops new runs, and one large upstream job suspends no
// namespace.
static void charge_awaited(struct backlogs *backlogs, const char *upstream, uint64_t result_bytes)
{
    const struct completions *store = &backlogs->sources->completions;
    const struct job *producer = jobs_find_present(backlogs->jobs, upstream);
    const uint64_t bytes_max = budget_bytes(backlogs, BACKLOG_SHARE_CEILING);
    CLEANUP(share_deinit)
    struct share_accounts charged = {0}; // by namespace; its jobs await the same results
    uint64_t unlimited_bytes = 0;
    completions_refresh(backlogs->sources);
    for (int is_replaced = 0; is_replaced < 2; is_replaced++)
        NAME_INDEX_FOR_EACH (i, is_replaced ? &store->replaced_index : &store->index, upstream) {
            const struct completions_downstream *trigger =
                is_replaced ? &store->replaced[i] : &store->downstreams[i];
            const struct job *job = trigger->job;
            const uint64_t size_bytes = MIN_OF(
                result_bytes * completions_count_needed(backlogs->sources, trigger, upstream), bytes_max);
            const struct node_id space = account_of_namespace(&job->spec.signer, job->name);
            const uint64_t shared_bytes = MIN_OF(size_bytes, share_used(&charged, &space).bytes);
            charge(&charged, space, SHARE_RELEASED, size_bytes - shared_bytes);
            if (backlog_share_has_limits(backlogs, &job->spec.signer))
                charge_held(&backlogs->pinned.next, &job->spec.signer, job->name, size_bytes, shared_bytes);
            else
                unlimited_bytes = MAX_OF(unlimited_bytes, size_bytes);
        }
    if (producer && backlog_share_has_limits(backlogs, &producer->spec.signer))
        charge_held(&backlogs->pinned.next, &producer->spec.signer, upstream, unlimited_bytes, 0);
}

static void on_row(const struct disk_read *read, const struct event_row *row)
{
    struct backlogs *backlogs = read->context;
    struct pinned_count *count = &backlogs->pinned.next;
    struct reader list = reader_of(row->is.list);
    const uint64_t caused_bytes = reader_u64(&list), held_bytes = reader_u64(&list),
                   result_bytes = reader_u64(&list);
    struct node_id requester;
    char name[NAME_JOB_SIZE];
    reader_copy(&list, &requester, sizeof requester);
    snprintf(name, sizeof name, "%.*s", (int)list.rest.size, (const char *)list.rest.data);
    if (result_bytes)
        charge_awaited(backlogs, name, result_bytes);
    const struct table_job *job = table_find_named(&backlogs->jobs->self->table, name);
    const struct table_record *definition = job ? find_definition(job) : NULL;
    if (!definition)
        return;
    const bool is_requested = backlog_share_has_limits(backlogs, &requester),
               is_itemized = job->active && !transient_is_job(name);
    const struct node_id definer = table_record_signer(definition),
                         payer = is_requested ? requester : definer;
    struct share_accounts *accounts = is_requested ? &count->requested : &count->caused;
    if (caused_bytes && backlog_share_has_limits(backlogs, &payer)) {
        charge(accounts, payer, SHARE_RESTRICTED, caused_bytes);
        charge(accounts,
               is_itemized ? account_of(&payer, bytes_of_text(name)) : account_of_namespace(&payer, name),
               SHARE_RELEASED, caused_bytes);
        if (!is_itemized)
            charge(accounts, account_of(&payer, bytes_of_text(OTHER_JOBS)), SHARE_RELEASED, caused_bytes);
    }
    if (job->active && node_id_equal(&payer, &definer)) // nothing waits for long after a removal
        charge_held(count, &definer, name, held_bytes, 0);
}

static bool has_full_account(const struct share_accounts *accounts, struct share_amount budget)
{
    for (size_t i = 0; i < accounts->count; i++)
        if (share_is_used_up(accounts, &accounts->items[i].owner.id, budget))
            return true;
    return false;
}

static bool has_full_share(const struct backlogs *backlogs, const struct pinned_count *count)
{
    const struct share_amount budget = {.bytes = budget_bytes(backlogs, BACKLOG_SHARE_USED_UP)};
    for (size_t i = 0; i < count->held.count; i++)
        if (share_reaches(count->held.items[i].used, budget))
            return true;
    return has_full_account(&count->requested, budget) || has_full_account(&count->caused, budget);
}

// The store's holds are up to a round of the retention timer old, so all history since a run that has long
// ended may seem held. Renews those of the jobs that `count` would hold back. Returns true if there are any.
static bool renew_holds(struct backlogs *backlogs, const struct pinned_count *count)
{
    bool has_renewed = false;
    JOBS_FOR_EACH (i, backlogs->jobs) {
        const struct job *job = backlogs->jobs->items[i];
        if (!job->row || !holds(backlogs, count, job, BACKLOG_SHARE_EXCEEDED) ||
            !item_bytes(&count->held, &job->spec.signer, job->name))
            continue;
        backlogs->renew_hold(backlogs->context, job);
        has_renewed = true;
    }
    return has_renewed;
}

static timer_callback start_count;

static void on_done(const struct disk_read *read)
{
    struct backlogs *backlogs = read->context;
    struct self *self = backlogs->jobs->self;
    struct pinned_count *last = &backlogs->pinned.last;
    backlogs->pinned.is_counting = false;
    backlogs->pinned.has_renewed =
        !backlogs->pinned.has_renewed && renew_holds(backlogs, &backlogs->pinned.next);
    if (backlogs->pinned.has_renewed) {
        pinned_count_deinit(&backlogs->pinned.next);
        timer_start(&self->timers, &backlogs->pinned.timer, self->now_ms, start_count, backlogs);
        return;
    }
    pinned_count_deinit(last);
    *last = backlogs->pinned.next;
    backlogs->pinned.next = (struct pinned_count){0};
    backlogs->pinned.counted_ms = self->wall_ms;
    JOBS_FOR_EACH (i, backlogs->jobs)
        if (backlogs->jobs->items[i]->backlog &&
            holds(backlogs, last, backlogs->jobs->items[i], BACKLOG_SHARE_EXCEEDED))
            backlog_wake(backlogs, backlogs->jobs->items[i], 0);
    const uint64_t pause_ms = MIN_OF(RECOUNT_MIN_MS + self->store_space.size_max_bytes / RECOUNT_BYTES_PER_MS,
                                     (uint64_t)RECOUNT_MAX_MS);
    if (has_full_share(backlogs, last))
        timer_start(&self->timers, &backlogs->pinned.timer, self->now_ms + pause_ms, start_count, backlogs);
}

static void start_count(void *context, struct timeout *timer)
{
    struct backlogs *backlogs = context;
    (void)timer;
    if (backlogs->pinned.is_counting)
        return;
    backlogs->pinned.is_counting = true;
    disk_read_start(backlogs->jobs->self, &(struct effect_query){.kind = EFFECT_QUERY_PINNED, .job = ""},
                    (struct disk_read){on_row, on_done, backlogs, .on_failure = DISK_READ_END});
}

void pinned_share_on_store_space(struct backlogs *backlogs)
{
    struct self *self = backlogs->jobs->self;
    if (self->store_space.stuck_bytes)
        timer_start(&self->timers, &backlogs->pinned.timer, self->now_ms, start_count, backlogs);
}

void pinned_count_deinit(struct pinned_count *count)
{
    share_deinit(&count->requested);
    share_deinit(&count->caused);
    share_deinit(&count->held);
}
