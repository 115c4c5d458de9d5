#include "crdt/job_table.h"

#include "crdt/hlc_stamp.h"
#include "proto/base/time_units.h"
#include "proto/record/incarnation.h"

#include <stdlib.h>
#include <string.h>

enum {
    RECORDS_PER_JOB = 4,  // the table holds this many times `job_count_max` records, besides tombstones
    REQUESTS_PER_JOB = 3, // the part of those that clients may fill with run requests
};

static int compare_record(const struct tree_node *node, const void *key)
{
    return id_compare(&((const struct table_record *)(const void *)node)->id, key, sizeof(struct record_id));
}

static int compare_request(const struct tree_node *node, const void *key)
{
    return id_compare(&((const struct table_run_request *)(const void *)node)->record->id, key,
                      sizeof(struct record_id));
}

struct request_key {
    const char *namespace_name, *name;
    enum run_request_action action;
    int64_t not_after_ms;
    uint64_t stamp;
    struct record_id id;
};

static struct request_key key_of(const struct table_run_request *request)
{
    return (struct request_key){request->body.namespace_name, request->body.name,  request->body.action,
                                request->body.not_after_ms,   request->body.stamp, request->record->id};
}

static const struct table_run_request *request_of(const struct tree_node *by_job)
{
    return (const void *)((const char *)by_job - offsetof(struct table_run_request, by_job));
}

static int compare_job_action(const struct tree_node *node, const struct request_key *key)
{
    const struct run_request *body = &request_of(node)->body;
    int order = strcmp(body->namespace_name, key->namespace_name);
    order = order ? order : strcmp(body->name, key->name);
    return order ? order : (int)body->action - (int)key->action;
}

static int compare_request_by_job(const struct tree_node *node, const void *context)
{
    const struct table_run_request *request = request_of(node);
    const struct request_key *key = context;
    int order = compare_job_action(node, key);
    order = order ? order : ORDER_OF(request->body.stamp, key->stamp);
    return order ? order : compare_request(&request->by_id, &key->id);
}

const struct table_run_request *table_next_request_of(const struct table *table, const char *job,
                                                      enum run_request_action action,
                                                      const struct table_run_request *last)
{
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
    if (!table->requests.count || !name_split_job(job, namespace_name, name))
        return NULL;
    const struct request_key key =
        last ? key_of(last)
             : (struct request_key){.namespace_name = namespace_name, .name = name, .action = action};
    const struct tree_node *node = tree_find_after(&table->requests_by_job, &key);
    return node && compare_job_action(node, &key) == 0 ? request_of(node) : NULL;
}

static const struct table_run_request *expiring_of(const struct tree_node *by_expiry)
{
    return (const void *)((const char *)by_expiry - offsetof(struct table_run_request, by_expiry));
}

static int compare_request_by_expiry(const struct tree_node *node, const void *context)
{
    const struct table_run_request *request = expiring_of(node);
    const struct request_key *key = context;
    if (request->body.not_after_ms != key->not_after_ms)
        return request->body.not_after_ms < key->not_after_ms ? -1 : 1;
    return compare_request(&request->by_id, &key->id);
}

const struct table_run_request *table_next_expiring(const struct table *table, int64_t since_ms,
                                                    int64_t until_ms, const struct table_run_request *last)
{
    const struct request_key key = last ? key_of(last) : (struct request_key){.not_after_ms = since_ms + 1};
    const struct tree_node *node = tree_find_after(&table->requests_by_expiry, &key);
    return node && expiring_of(node)->body.not_after_ms <= until_ms ? expiring_of(node) : NULL;
}

void table_init(struct table *table)
{
    *table = (struct table){.decoded = base_alloc(1, sizeof *table->decoded),
                            .job_count_max = LIMIT_JOB_COUNT_MAX,
                            .job_record_count_max = TABLE_JOB_RECORD_COUNT_MAX};
    table_shares_init(&table->shares);
    tree_init(&table->records, compare_record);
    tree_init(&table->jobs, table_job_compare);
    tree_init(&table->requests, compare_request);
    tree_init(&table->requests_by_job, compare_request_by_job);
    tree_init(&table->requests_by_expiry, compare_request_by_expiry);
    table->prunable_ms = INT64_MAX;
}

static void request_free(struct table_run_request *request)
{
    arena_deinit(&request->arena);
    table_record_free(request->record);
    free(request);
}

void table_deinit(struct table *table)
{
    table_shares_clear(&table->shares);
    while (table->requests.count)
        request_free(tree_pop_any(&table->requests));
    while (table->jobs.count)
        table_job_free(tree_pop_any(&table->jobs));
    record_queue_deinit(&table->changed_run_requests);
    free(table->dropped);
    free(table->listed);
    free(table->named);
    free(table->decoded);
    *table = (struct table){0};
}

// --- change tracking ---------------------------------------------------------

static void mark_job(struct table *table, struct table_job *job)
{
    table->generation++;
    table->secret_generation += job->is_secret;
    if (job->is_changed)
        return;
    job->is_changed = true;
    job->next_changed = NULL;
    if (table->changed_last)
        table->changed_last->next_changed = job;
    else
        table->changed_first = job;
    table->changed_last = job;
}

// Releases the request from its signer's share if `job`, which may be NULL, has been deleted since.
static void review_request(struct table *table, const struct table_run_request *request,
                           const struct table_job *job)
{
    table_shares_set_obsolete(&table->shares, request->record,
                              job && request->body.incarnation &&
                                  request->body.incarnation < job->incarnation);
}

static void review_requests(struct table *table, const struct table_job *job)
{
    const struct table_job_key key = table_job_get_key(job);
    char name[NAME_JOB_SIZE];
    name_join_job(key.namespace_name, key.name, name);
    for (enum run_request_action action = RUN_REQUEST_RUN; action <= RUN_REQUEST_CANCEL; action++)
        for (const struct table_run_request *request = NULL;
             (request = table_next_request_of(table, name, action, request));)
            review_request(table, request, job);
}

struct table_job *table_pop_changed_job(struct table *table)
{
    struct table_job *job = table->changed_first;
    if (!job)
        return NULL;
    table->changed_first = job->next_changed;
    if (!table->changed_first)
        table->changed_last = NULL;
    job->is_changed = false;
    job->next_changed = NULL;
    if (job->has_new_incarnation) // only now, because one message can hold hundreds of deletions
        review_requests(table, job);
    job->has_new_incarnation = false;
    return job;
}

const struct table_run_request *table_pop_changed_run_request(struct table *table)
{
    struct record_id id;
    while (record_queue_pop(&table->changed_run_requests, &id)) {
        const struct table_run_request *request = table_find_run_request(table, &id);
        if (request)
            return request;
    }
    return NULL;
}

bool table_pop_dropped(struct table *table, struct reconcile_item *ret_record)
{
    if (!table->dropped_count)
        return false;
    *ret_record = table->dropped[--table->dropped_count];
    return true;
}

// --- insertion and removal ---------------------------------------------------

static void record_forget(struct table *table, struct table_record *record)
{
    tree_remove(&table->records, &record->id);
    table_shares_release(&table->shares, record);
    table_record_set_live(record, false, &table->live);
    *APPEND(table->dropped, table->dropped_count, table->dropped_capacity) =
        (struct reconcile_item){record->stamp, record->id.hash};
}

// The caller frees the record.
static void remove_from_job(struct table *table, struct table_job *job, struct table_record *record)
{
    table_job_remove(job, record);
    record_forget(table, record);
}

// Returns the wall time from which a superseded record may be dropped, or INT64_MAX for any other.
static int64_t old_ms(const struct table *table, const struct table_record *record)
{
    if (record->job && !table_record_counts(record)) // a root key can undo a revocation or narrowing
        return MAX_OF(table->voided_ms, stamp_wall_ms(record->stamp)) + TABLE_OLD_MS + 1;
    if (!record->job || record->is_live || (record->is_fallback && record->is_hidden) ||
        (record->kind == TABLE_RECORD_OUTLINE && record == table_job_outline(record->job)))
        return INT64_MAX;
    bool is_waiting = record->incarnation > record->job->incarnation && table_record_counts(record);
    // A definition ages from the job's last edit, because runs that were due by then may still need it.
    const struct table_record *active = record->job->active;
    bool is_replaced =
        record->kind == TABLE_RECORD_DEFINITION && active && active->incarnation == record->incarnation;
    return is_waiting ? INT64_MAX
                      : stamp_wall_ms(is_replaced ? active->stamp : record->stamp) + TABLE_OLD_MS + 1;
}

static void plan_record_pruning(struct table *table, const struct table_record *record)
{
    table->prunable_ms = MIN_OF(table->prunable_ms, old_ms(table, record));
    if (record->expires_ms)
        table->prunable_ms = MIN_OF(table->prunable_ms, record->expires_ms);
}

static void plan_pruning(struct table *table, const struct table_job *job)
{
    if (!job->records)
        table->prunable_ms = 0;
    for (const struct table_record *record = job->records; record; record = record->next)
        plan_record_pruning(table, record);
}

static void update_job(struct table *table, struct table_job *job)
{
    const uint64_t incarnation = job->incarnation;
    table->existing_count -= incarnation_exists(job->incarnation);
    if (table_job_update(job, &table->live))
        mark_job(table, job);
    table->existing_count += incarnation_exists(job->incarnation);
    if (job->incarnation != incarnation && !job->is_secret) {
        job->has_new_incarnation = true;
        mark_job(table, job);
    }
    for (struct table_record *record = job->records; record; record = record->next)
        table_shares_update(&table->shares, record);
    table_job_mark_fallbacks(job);
    for (struct table_record *surplus; (surplus = table_job_find_surplus(job)); table_record_free(surplus))
        remove_from_job(table, job, surplus);
    plan_pruning(table, job);
}

// Does nothing unless `id` is a pause or resume of the job.
static void update_pause(struct table *table, struct table_job *job, const struct hash *id)
{
    struct table_record *record = tree_find(&table->records, &(struct record_id){*id});
    if (!record || record->job != job || !table_record_is_pause_or_resume(record))
        return;
    if (table_job_update_pause(job, record, &table->live))
        mark_job(table, job);
    table_shares_update(&table->shares, record);
    plan_record_pruning(table, record);
}

// Updates what depends on a record that was added or removed. A job may have thousands of pauses and resumes.
static void update_affected(struct table *table, struct table_job *job, const struct table_record *record)
{
    if (!table_record_is_pause_or_resume(record) || !job->records) {
        update_job(table, job);
        return;
    }
    update_pause(table, job, &record->id.hash);
    for (size_t i = 0; i < record->lift_count; i++)
        update_pause(table, job, &record->lifts[i]);
}

// Only live requests are indexed, so that no search has to step over the thousands of a revoked key.
static void index_request(struct table *table, struct table_run_request *request, bool is_live)
{
    const struct request_key key = key_of(request);
    if (is_live) {
        tree_add(&table->requests_by_job, &request->by_job, &key);
        tree_add(&table->requests_by_expiry, &request->by_expiry, &key);
    } else {
        tree_remove(&table->requests_by_job, &key);
        tree_remove(&table->requests_by_expiry, &key);
    }
}

static void update_request(struct table *table, struct table_record *record)
{
    if (table_record_set_live(record, table_record_counts(record), &table->live))
        index_request(table, tree_find(&table->requests, &record->id), record->is_live);
    table_shares_update(&table->shares, record);
    table->generation++;
    record_queue_add(&table->changed_run_requests, &record->id);
}

static void add_request(struct table *table, struct table_record *record)
{
    struct table_run_request *request = base_alloc(1, sizeof *request);
    request->record = record;
    table_record_run_request(record, &request->arena, &request->body);
    tree_add(&table->records, &record->by_id, &record->id);
    tree_add(&table->requests, &request->by_id, &record->id);
    update_request(table, record);
    review_request(table, request, table_find_job(table, request->body.namespace_name, request->body.name));
}

static struct table_job *find_or_add_job(struct table *table, const struct table_job_key *key)
{
    struct table_job *job = tree_find(&table->jobs, key);
    if (job || table->jobs.count >= TABLE_NAME_COUNT_MAX + table->shares.charged.count)
        return job;
    job = table_job_new(key);
    tree_add(&table->jobs, &job->by_name, key);
    return job;
}

// Appends a new record to the cached list that table_live() returns, so that the list need not be rebuilt
// while many records arrive from a peer.
static void append_listed(struct table *table, const struct table_record *record)
{
    if (!table->listed || table->listed_count >= table->live.count)
        return;
    *APPEND(table->listed, table->listed_count, table->listed_capacity) =
        (struct reconcile_item){record->stamp, record->id.hash};
    fingerprint_add(&table->listed_sum, &record->id.hash);
}

static void drop(struct table *table, struct table_record *record)
{
    if (record->job) {
        struct table_job *job = record->job;
        if (record->is_live || record->kind == TABLE_RECORD_OUTLINE)
            mark_job(table, job);
        remove_from_job(table, job, record);
        update_affected(table, job, record);
        table_record_free(record);
        return;
    }
    struct table_run_request *request = tree_remove(&table->requests, &record->id);
    if (record->is_live)
        index_request(table, request, false);
    record_forget(table, record);
    table->generation++;
    request_free(request);
}

// Drops what the key has beyond its limits, in the table and in `job`, which may be NULL.
static void drop_excess(struct table *table, const struct node_id *key, const struct table_job *job)
{
    if (job && job->record_count > table->job_record_count_max) {
        const struct table_job_own own = table_job_find_own(job, key);
        if (own.count > table->job_record_count_max)
            drop(table, own.dispensable);
    }
    for (struct table_record *excess; (excess = table_shares_find_excess(&table->shares, key));)
        drop(table, excess);
}

static int add_to_job(struct table *table, struct table_record *record, struct table_job *job)
{
    tree_add(&table->records, &record->by_id, &record->id);
    table_job_add(job, record);
    struct record_id id = record->id; // copied because update_job() may free the record

    update_affected(table, job, record);
    const struct table_record *kept = table_find_record(table, &id);
    if (kept && table_record_places_job(kept))
        // Report the job as changed even if a newer definition already exists, because this older one may
        // still apply to times in the past at which the job was due.
        mark_job(table, job);
    if (!kept || !kept->is_live)
        return TABLE_SUPERSEDED;
    append_listed(table, kept);
    return 0;
}

// --- validation --------------------------------------------------------------

static int outcome_of(enum permission permission)
{
    switch (permission) {
    case PERMISSION_OUT_OF_SCOPE:
        return TABLE_OUT_OF_SCOPE;
    case PERMISSION_UNKNOWN:
        return TABLE_SIGNER_UNKNOWN;
    case PERMISSION_BEHIND:
        return TABLE_LOG_BEHIND;
    default:
        return TABLE_VOID;
    }
}

struct arrival {
    const struct authority_log *log;
    struct envelope envelope;
    struct record_id id;
    struct table_record_fields fields;
    struct arena arena;
    enum permission permission;
    bool is_trusted; // loaded from local disk, so the signature is not checked
};

// Parses the envelope and checks its signature. Returns 0 if the record is new and authentic.
static int arrival_verify(struct table *table, struct arrival *arrival, struct bytes input)
{
    if (envelope_parse(input, &arrival->envelope) != 0)
        return TABLE_MALFORMED;
    if ((arrival->envelope.kind < ENVELOPE_DEFINITION || arrival->envelope.kind > ENVELOPE_SECRET) &&
        arrival->envelope.kind != ENVELOPE_OUTLINE)
        return TABLE_WRONG_KIND;
    const struct authority_log_operator *signer =
        authority_log_find_operator(arrival->log, &arrival->envelope.signer);
    if (!signer)
        return TABLE_SIGNER_UNKNOWN;
    arrival->id = envelope_id(&arrival->envelope, &arrival->log->fleet, &signer->key);
    const struct table_record *stored = table_find_record(table, &arrival->id);
    if (stored && (arrival->is_trusted || bytes_equal(table_record_bytes(stored), input)))
        return TABLE_KNOWN;
    if (arrival->is_trusted)
        return 0;
    if (envelope_verify_next(&arrival->envelope, &arrival->log->fleet, &signer->key, &table->verified,
                             &arrival->id) != 0)
        return TABLE_FORGED;
    return stored ? TABLE_KNOWN : 0;
}

static int arrival_authorize(const struct table *table, struct arrival *arrival)
{
    if (table_record_read(&arrival->envelope, &arrival->arena, &arrival->fields) != 0)
        return TABLE_MALFORMED;
    struct permission_request request = table_record_request(&arrival->fields);
    request.record = &arrival->id.hash;
    arrival->permission = permission_check(arrival->log, &arrival->envelope.signer, &request);
    if (!permission_is_accepted(arrival->permission))
        return outcome_of(arrival->permission);
    if (arrival->fields.expires_ms && arrival->fields.expires_ms <= table->pruned_ms)
        return TABLE_EXPIRED;
    return 0;
}

static int arrival_store(struct table *table, struct arrival *arrival)
{
    const struct table_record_fields *fields = &arrival->fields;
    const size_t tombstone_count = table->jobs.count - table->existing_count;
    if (table->records.count - table->shares.charged.count >=
        RECORDS_PER_JOB * table->job_count_max + tombstone_count)
        return TABLE_FULL;
    const bool is_request = fields->kind == TABLE_RECORD_RUN_REQUEST;
    const struct table_job_key key = {fields->namespace_name, fields->name, fields->is_secret};
    struct table_job *job = is_request ? NULL : find_or_add_job(table, &key);
    if (!is_request && !job)
        return TABLE_FULL;
    struct table_record *record = table_record_new(&arrival->id, fields, arrival->envelope.raw);
    record->permission = (uint8_t)arrival->permission;
    table_shares_charge(&table->shares, arrival->log, record);
    int outcome = 0;
    if (is_request)
        add_request(table, record);
    else
        outcome = add_to_job(table, record, job);
    if (arrival->is_trusted) // the disk returns deletions after the definitions that they have released
        return outcome;
    drop_excess(table, &arrival->envelope.signer, job);
    return outcome || table_find_record(table, &arrival->id) ? outcome : TABLE_SHARE_USED_UP;
}

// Runs the extra checks for a record from a local client. Records from peers must not get these checks, or
// the nodes' tables would diverge.
static int check_submission(const struct table *table, const struct arrival *arrival, int64_t wall_ms)
{
    const struct table_record_fields *fields = &arrival->fields;
    if (fields->stamp > stamp_of_wall_ms(wall_ms + LIMIT_STAMP_AHEAD_MS))
        return TABLE_AHEAD;
    if (!table_shares_admit(&table->shares, &arrival->envelope.signer, fields))
        return TABLE_SHARE_USED_UP;
    if (fields->kind == TABLE_RECORD_RUN_REQUEST &&
        table_has_same_retry(table, &fields->body.request, wall_ms))
        return TABLE_RETRY_REPEATED;
    if (fields->kind == TABLE_RECORD_RUN_REQUEST)
        return table->requests.count < REQUESTS_PER_JOB * table->job_count_max + table->shares.charged.count
                   ? 0
                   : TABLE_TOO_MANY_REQUESTS;
    const struct table_job_key key = {fields->namespace_name, fields->name, fields->is_secret};
    const struct table_job *job = tree_find(&table->jobs, &key);
    uint64_t incarnation = job ? job->incarnation : 0,
             version = job && job->active ? job->active->version : 0;
    if (fields->kind == TABLE_RECORD_DEFINITION || fields->kind == TABLE_RECORD_SECRET) {
        if (!table_shares_admit_triggers(&table->shares, arrival->log, &arrival->envelope.signer,
                                         table_record_weigh(fields), job ? job->active : NULL))
            return TABLE_TOO_MANY_TRIGGERS;
        // A job without a further version number is edited by starting its next incarnation.
        if (version >= INT64_MAX - 1 && fields->incarnation == incarnation + 2)
            return table_job_is_paused(job, wall_ms) ? TABLE_WOULD_RESUME : 0;
        const bool is_further_page =
            fields->page.bits && version && fields->version == version && fields->stamp == job->active->stamp;
        bool is_edit = incarnation_exists(incarnation) && fields->incarnation == incarnation &&
                       (fields->version > version || is_further_page);
        bool is_new = !incarnation_exists(incarnation) && fields->incarnation == incarnation + 1;
        if (is_new &&
            table->existing_count >= table->job_count_max + share_count_outside_reserve(&table->shares.live))
            return TABLE_TOO_MANY_JOBS;
        return is_edit || is_new ? 0 : TABLE_STALE;
    }
    if (fields->kind == TABLE_RECORD_DELETE && !table_record_is_crafted(fields->incarnation, wall_ms) &&
        (fields->incarnation > incarnation || table_record_is_crafted(incarnation, wall_ms)))
        return job || !table_shares_is_used_up(&table->shares, &arrival->envelope.signer)
                   ? 0
                   : TABLE_SHARE_USED_UP;
    if (!incarnation_exists(incarnation))
        return TABLE_NO_JOB;
    if (fields->incarnation != incarnation)
        return TABLE_STALE;
    // The last eighth is kept free, so that the job can still be resumed, edited and deleted.
    const size_t count_max = table->job_record_count_max / 8 * 7;
    const bool has_many_open = job->open_pause_count >= LIMIT_OPEN_PAUSE_COUNT_MAX;
    if (fields->kind != TABLE_RECORD_PAUSE || (!has_many_open && job->record_count < count_max))
        return 0;
    const struct table_job_own own = table_job_find_own(job, &arrival->envelope.signer);
    if (own.has_open_pause && has_many_open)
        return TABLE_TOO_MANY_PAUSES;
    return own.count >= count_max ? TABLE_PAUSED_TOO_OFTEN : 0;
}

// Validates and stores a record. `wall_ms` is non-NULL only for records from a local client.
static int add_record(struct table *table, struct arrival *arrival, struct bytes envelope,
                      const int64_t *wall_ms, struct record_id *ret_id)
{
    int outcome = arrival_verify(table, arrival, envelope);
    if (!outcome)
        outcome = arrival_authorize(table, arrival);
    if (!outcome && wall_ms)
        outcome = check_submission(table, arrival, *wall_ms);
    if (!outcome)
        outcome = arrival_store(table, arrival);
    arena_deinit(&arrival->arena);
    if (outcome <= TABLE_SUPERSEDED)
        *ret_id = arrival->id;
    return outcome;
}

int table_add(struct table *table, const struct authority_log *log, struct bytes envelope,
              struct record_id *ret_id)
{
    return add_record(table, &(struct arrival){.log = log}, envelope, NULL, ret_id);
}

int table_restore(struct table *table, const struct authority_log *log, struct bytes envelope)
{
    struct record_id id;
    return add_record(table, &(struct arrival){.log = log, .is_trusted = true}, envelope, NULL, &id);
}

int table_submit(struct table *table, const struct authority_log *log, struct bytes envelope, int64_t wall_ms,
                 struct record_id *ret_id)
{
    return add_record(table, &(struct arrival){.log = log}, envelope, &wall_ms, ret_id);
}

// --- revalidation and pruning ------------------------------------------------

void table_recheck(struct table *table, const struct authority_log *log)
{
    table_shares_clear(&table->shares);
    for (struct table_record *record = tree_find_first(&table->records); record;
         record = tree_find_after(&table->records, &record->id)) {
        table_shares_charge(&table->shares, log, record);
        enum permission permission = table_record_authorize(log, record);
        if (permission == record->permission)
            continue;
        record->permission = (uint8_t)permission;
        table->has_voided |= !table_record_counts(record);
        if (record->job)
            mark_job(table, record->job);
        else
            update_request(table, record);
    }
    for (struct table_job *job = table->changed_first; job; job = job->next_changed)
        update_job(table, job);
}

void table_set_withdrawn(struct table *table, struct table_job *job, bool is_withdrawn)
{
    job->is_withdrawn = is_withdrawn;
    mark_job(table, job);
}

void table_forget(struct table *table, const struct record_id *id)
{
    struct table_record *record = tree_find(&table->records, id);
    if (record)
        drop(table, record);
}

static bool is_old(const struct table *table, const struct table_record *record)
{
    return old_ms(table, record) <= table->pruned_ms;
}

static bool is_expired(const struct table *table, const struct table_record *record)
{
    return record->expires_ms && record->expires_ms <= table->pruned_ms;
}

static void drop_where(struct table *table, struct table_job *job,
                       bool (*should_drop)(const struct table *, const struct table_record *))
{
    for (struct table_record *record = job->records, *next; record; record = next) {
        next = record->next;
        if (!should_drop(table, record))
            continue;
        const bool may_remove_others = !table_record_is_pause_or_resume(record);
        drop(table, record);
        if (may_remove_others)
            next = job->records;
    }
}

static void prune_job(struct table *table, struct table_job *job)
{
    const struct table_job_key key = table_job_get_key(job);
    table_job_mark_fallbacks(job); // update_pause() does not
    for (struct table_record *record = job->records; record; record = record->next)
        record->is_hidden |= record->is_fallback && is_old(table, record);
    // Drop superseded records before expired ones. Otherwise a resume could be dropped before the pause that
    // it ended, and that pause would take effect again.
    drop_where(table, job, is_old);
    drop_where(table, job, is_expired);
    if (!job->records && !job->is_changed) {
        tree_remove(&table->jobs, &key);
        table_job_free(job);
    } else {
        plan_pruning(table, job);
    }
}

static void prune_requests(struct table *table)
{
    const struct table_run_request *request = tree_find_first(&table->requests);
    while (request) {
        struct table_record *record = request->record;
        request = tree_find_after(&table->requests, &record->id);
        if (is_expired(table, record))
            drop(table, record);
    }
}

void table_prune(struct table *table, int64_t wall_ms)
{
    table->pruned_ms = MAX_OF(table->pruned_ms, wall_ms - wall_ms % HOUR_MS);
    if (table->has_voided)
        table->voided_ms = table->pruned_ms;
    table->has_voided = false;
    if (!table->pruning)
        prune_requests(table);
    if (!table->pruning && table->prunable_ms <= table->pruned_ms) {
        table->prunable_ms = INT64_MAX;
        table->pruning = tree_find_first(&table->jobs);
    }
    for (size_t i = 0; table->pruning && i < TABLE_PRUNE_COUNT; i++) {
        struct table_job *job = table->pruning;
        const struct table_job_key key = table_job_get_key(job);
        table->pruning = tree_find_after(&table->jobs, &key);
        prune_job(table, job);
    }
}
