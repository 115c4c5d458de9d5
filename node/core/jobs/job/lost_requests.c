#include "node/core/jobs/job/lost_requests.h"

#include "crdt/hlc_stamp.h"
#include "node/core/effect.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/job/signer_check.h"
#include "node/ledger/row_accessors.h"
#include "node/ledger/run_kind.h"
#include "node/ledger/run_outcome.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MODULE lost_requests

struct request {
    struct hash cause;
    struct node_id target;
    int64_t at_ms;   // wall time of the drop; 0 in an unused place
    bool is_settled; // it has run after all; the entry stays in case the record of the drop arrives again
};

struct tally {
    int64_t count, last_ms;
};

struct lost_requests {
    struct request *items; // owned; NULL, or LOST_COUNT_MAX places and one for all UNLISTED requests
    struct tally reported;
    uint64_t query;       // of `reported`
    int64_t dismissal_ms; // wall time of the latest dismissal, or 0
    uint64_t generation;  // of the job table when that was found
};

enum { UNLISTED = LOST_COUNT_MAX };

// --- the list ---

static struct request *get_items(struct job *job)
{
    struct lost_requests *lost = ON_DEMAND(OWN(job, lost));
    if (!lost->items)
        lost->items = base_alloc(LOST_COUNT_MAX + 1, sizeof *lost->items);
    return lost->items;
}

void lost_reset(struct job *job)
{
    if (job->lost)
        free(job->lost->items);
    free(job->lost);
    OWN(job, lost) = NULL;
}

static void store(const struct jobs *jobs, struct job *job, size_t place, struct request request)
{
    CLEANUP(buffer_deinit) struct buffer value = {0};
    char key[sizeof LOST_META_PREFIX + 2 + NAME_JOB_SIZE];
    get_items(job)[place] = request;
    snprintf(key, sizeof key, LOST_META_PREFIX "%02zu%s", place, job->name);
    buffer_add_u64(&value, job->incarnation);
    buffer_add_u8(&value, (uint8_t)place);
    buffer_add(&value, &request.cause, sizeof request.cause);
    buffer_add(&value, &request.target, sizeof request.target);
    buffer_add_u64(&value, (uint64_t)request.at_ms);
    buffer_add_u8(&value, request.is_settled);
    outbox_write_meta(&jobs->self->outbox, key, buffer_view(&value));
}

void lost_load(const struct jobs *jobs, const char *key, struct bytes value)
{
    struct reader reader = reader_of(value);
    struct request request = {0};
    const char *name = key + MIN_OF(strlen(key), strlen(LOST_META_PREFIX) + 2);
    struct job *job = jobs_find_incarnation(jobs, name, reader_u64(&reader));
    const size_t place = reader_u8(&reader);
    reader_copy(&reader, &request.cause, sizeof request.cause);
    reader_copy(&reader, &request.target, sizeof request.target);
    request.at_ms = (int64_t)reader_u64(&reader);
    request.is_settled = reader_u8(&reader);
    if (job && !reader.failed && place <= UNLISTED)
        get_items(job)[place] = request;
    else
        outbox_write_meta(&jobs->self->outbox, key, (struct bytes){0});
}

static int64_t find_dismissal_ms(const struct table *table, const char *job)
{
    int64_t at_ms = 0;
    for (const struct table_run_request *row = NULL;
         (row = table_next_request_of(table, job, RUN_REQUEST_CANCEL, row));) {
        const struct run_request *request = &row->body;
        const bool is_of_all = !request->target_count && run_id_equal(&request->run, &(struct run_id){{0}});
        if ((is_of_all || request->dismisses_drops) && !table_run_request_is_denied(row))
            at_ms = MAX_OF(at_ms, stamp_wall_ms(request->stamp));
    }
    return at_ms;
}

// Returns the wall time up to which drops are dismissed or too old. A key can sign thousands of cancellations
// and cause as many drops, so the answer is kept until the job table changes.
static int64_t dismissed_ms(const struct self *self, const char *job, struct lost_requests *lost)
{
    if (lost->generation != self->table.generation)
        lost->dismissal_ms = find_dismissal_ms(&self->table, job);
    lost->generation = self->table.generation;
    return MAX_OF(self->wall_ms - LIMIT_EVENT_MS_MAX, lost->dismissal_ms);
}

static void add_unlisted(const struct jobs *jobs, struct job *job, int64_t at_ms)
{
    if (at_ms > get_items(job)[UNLISTED].at_ms)
        store(jobs, job, UNLISTED, (struct request){.at_ms = at_ms});
}

// Lists the request in place of the oldest one that is not reported. Returns true if it is new and fits.
static bool add(const struct jobs *jobs, struct job *job, struct request request)
{
    const int64_t until_ms = dismissed_ms(jobs->self, job->name, ON_DEMAND(OWN(job, lost)));
    if (request.at_ms <= until_ms)
        return false;
    const struct request *items = get_items(job), *oldest = NULL;
    for (const struct request *item = items; item < items + LOST_COUNT_MAX; item++) {
        if (hash_equal(&item->cause, &request.cause) && node_id_equal(&item->target, &request.target))
            return false;
        if ((item->is_settled || item->at_ms <= until_ms) && (!oldest || item->at_ms < oldest->at_ms))
            oldest = item;
    }
    if (oldest)
        store(jobs, job, (size_t)(oldest - items), request);
    else if (!request.is_settled)
        add_unlisted(jobs, job, request.at_ms);
    return oldest != NULL;
}

// --- records ---

// Returns the job if the row is an outcome and this node is a peer, otherwise NULL.
static struct job *find_job(const struct jobs *jobs, const struct event_row *row)
{
    if (row_status(row) == LEDGER_OPEN || row_is_summary(row) ||
        fleet_is_worker(jobs->fleet, &jobs->self->id))
        return NULL;
    struct job *job = jobs_find_incarnation(jobs, row_job(row), row_occurrence(row)->incarnation);
    return job && job->row ? job : NULL;
}

static const char *reason_of(const struct event_row *row)
{
    return row->kind == EVENT_ROW_RESULT ? row->is.result.reason : row->is.skip.reason;
}

// Returns true if the row's command has run to its end, or was cancelled. One that could not be started has
// no exit status, or 127 with a reason of its own.
static bool is_completed(const struct job *job, const struct event_row *row)
{
    const struct ledger_result *result = &row->is.result;
    if (row_status(row) != LEDGER_FAILED || jobs_is_fanout(job, &result->occurrence.target))
        return row_status(row) >= LEDGER_CANCELLED;
    return result->exit_code == 127 ? reason_find(result->reason, REASON_EXIT) != NULL
                                    : result->exit_code >= 0 || result->signal;
}

// Returns true if the row gives its task up, and the job's policy does not explain that.
static bool is_drop(const struct jobs *jobs, const struct job *job, const struct event_row *row)
{
    if (!ledger_status_is(row_status(row), LEDGER_IS_PROBLEM) || is_completed(job, row))
        return false;
    const struct definition *definition = jobs_definition(jobs, job);
    const struct node_id *target = &row_occurrence(row)->target;
    const enum reason_class class = reason_class(reason_of(row));
    // Under `--busy replace` only the latest request matters, which the job's health covers.
    if (definition->busy == DEFINITION_BUSY_REPLACE || class == REASON_CLASS_WAIT_LIMIT ||
        class == REASON_CLASS_TOTAL_LIMIT)
        return false;
    if (outcomes_is_outage(reason_of(row)) &&
        (fleet_may_sleep(jobs->fleet, target) || outcomes_all_may_sleep(jobs, job)))
        return false;
    return row->kind == EVENT_ROW_SKIP || run_result_is_final(definition, &row->is.result);
}

// Returns true if an event, webhook request or line has caused the run. An edit may hide the trigger, but of
// all triggers only these make their cause a root that has a time.
static bool is_of_request(const struct jobs *jobs, const struct job *job, const struct event_row *row)
{
    const struct attempts_key key = attempts_key_of(row_occurrence(row), 0);
    const struct ledger_root root = row_root(row);
    const enum definition_trigger_kind kind = run_version_trigger_kind(jobs, job, &key);
    return kind == DEFINITION_EVENT || kind == DEFINITION_STREAM ||
           (root.time_ms && !ledger_root_is_calendar(&root) && hash_equal(&root.cause, &key.cause));
}

// Returns true if a file trigger has caused the attempt, and its files get no further run
// (triggers/file_trigger.c).
static bool ends_files(const struct jobs *jobs, const struct job *job, const struct event_row *row)
{
    const struct attempts_key key = attempts_key_of(row_occurrence(row), 0);
    return (row_status(row) == LEDGER_FAILED || row_status(row) == LEDGER_LOST) &&
           row->kind == EVENT_ROW_RESULT && run_version_trigger_kind(jobs, job, &key) == DEFINITION_FILE;
}

static bool is_of_per_node_step(const struct jobs *jobs, const struct job *job, const struct event_row *row)
{
    const struct attempts_key key = attempts_key_of(row_occurrence(row), 0);
    return job->spec.is_per_node && job->spec.has_dependencies &&
           run_kind_of(row_occurrence(row)) == RUN_EVENT &&
           run_version_trigger_kind(jobs, job, &key) == DEFINITION_AFTER;
}

// Returns true if the row is about a whole run of such a step. No node has a task in it, so none reports it
// in the job's health.
static bool is_of_unmatched_step(const struct jobs *jobs, const struct job *job, const struct event_row *row)
{
    return row->kind == EVENT_ROW_SKIP && run_target_of(&row_occurrence(row)->target) == RUN_ANY_NODE &&
           is_of_per_node_step(jobs, job, row);
}

// Returns what identifies the chain run. A due time has no cause.
static struct hash root_cause_of(const struct event_row *row)
{
    const struct ledger_root root = row_root(row);
    return hash_is_zero(&root.cause) && root.time_ms
               ? hash_tagged("katydid-due-root", bytes_of(&root.time_ms, sizeof root.time_ms))
               : root.cause;
}

// Returns the request that the row is about. That of a `katydid retry` or a step is its root.
static struct request request_of(const struct jobs *jobs, const struct job *job, const struct event_row *row)
{
    const struct ledger_occurrence *run = row_occurrence(row);
    const bool is_indirect = run_kind_of(run) == RUN_MANUAL || is_of_per_node_step(jobs, job, row);
    return (struct request){.cause = is_indirect ? root_cause_of(row) : run->cause,
                            .target = run->target,
                            .at_ms = MIN_OF(row_written_ms(row), jobs->self->wall_ms),
                            .is_settled = is_completed(job, row)};
}

// Returns true if the row is of a task that its node has begun by itself, or of a retry of a per-node job.
// The tasks of a former rollout are not, since their run can be given up although some have ended.
static bool is_per_node_task(const struct jobs *jobs, const struct job *job, const struct event_row *row)
{
    CLEANUP(run_version_deinit) struct run_version version = {0};
    const struct attempts_key key = attempts_key_of(row_occurrence(row), 0);
    return job->spec.is_per_node && (!run_version_init_trigger(&version, jobs, job, &key) ||
                                     version.definition->spread == DEFINITION_SPREAD_ALL);
}

static void settle(const struct jobs *jobs, const struct event_row *row)
{
    struct job *job = find_job(jobs, row);
    if (!job || !job->lost || !job->lost->items || !is_completed(job, row))
        return;
    const struct request done = request_of(jobs, job, row);
    const bool covers_tasks = run_target_of(&done.target) == RUN_ANY_NODE && row_status(row) == LEDGER_OK;
    for (size_t i = 0; i < LOST_COUNT_MAX; i++) {
        struct request item = job->lost->items[i];
        if (!item.at_ms || item.is_settled || !hash_equal(&item.cause, &done.cause))
            continue;
        // The whole run of a per-node job is given up only if no node has started its task.
        item.is_settled = covers_tasks || node_id_equal(&item.target, &done.target) ||
                          (run_target_of(&item.target) == RUN_ANY_NODE && is_per_node_task(jobs, job, row));
        if (item.is_settled)
            store(jobs, job, i, item);
    }
}

static void on_row(const struct disk_read *read, const struct event_row *row)
{
    if (signer_counts(signer_check(read->context, row)))
        settle(read->context, row);
}

void lost_add_row(struct jobs *jobs, const struct event_row *row)
{
    struct job *job = find_job(jobs, row);
    if (!job)
        return;
    const struct request request = request_of(jobs, job, row);
    settle(jobs, row);
    if (!jobs->self->is_loaded) // a stored row was judged when it arrived
        return;
    switch (run_kind_of(row_occurrence(row))) {
    case RUN_EVENT: // another record of the run may have arrived earlier, and have a better outcome
        if (is_drop(jobs, job, row) &&
            (is_of_request(jobs, job, row) || ends_files(jobs, job, row) ||
             is_of_unmatched_step(jobs, job, row)) &&
            add(jobs, job, request))
            disk_read_start(
                jobs->self,
                &(struct effect_query){.kind = EFFECT_QUERY_CAUSE, .job = job->name, .cause = request.cause},
                (struct disk_read){on_row, .context = jobs});
        return;
    case RUN_MANUAL: // a new replica may get a retry before the run that it repeats
        if (request.is_settled && job->spec.has_event_trigger &&
            !hash_equal(&request.cause, &row_occurrence(row)->cause))
            (void)add(jobs, job, request);
        // That run may be one in which no node had a task; see settle().
        if (request.is_settled && job->spec.is_per_node && row_round(row)->number)
            (void)add(jobs, job, (struct request){request.cause, .at_ms = request.at_ms, .is_settled = true});
        return;
    case RUN_CALENDAR: // the form of a record that only counts events (triggers/dropped_causes.h)
        if (reason_code(reason_of(row)) == REASON_RATE_EXPIRED && is_drop(jobs, job, row) &&
            is_of_request(jobs, job, row))
            add_unlisted(jobs, job, request.at_ms);
        return;
    case RUN_BACKFILL:
        return;
    }
}

// --- reports ---

static struct tally merge(struct tally a, struct tally b)
{
    return (struct tally){MAX_OF(a.count, b.count), MAX_OF(a.last_ms, b.last_ms)};
}

void lost_add_report(struct job *job, const char *finding, uint64_t query)
{
    struct lost_requests *lost = ON_DEMAND(OWN(job, lost));
    const struct tally tally = {reason_number(finding, "count"),
                                MIN_OF(reason_number(finding, "last"), LIMIT_WALL_MS_MAX)};
    lost->reported = merge(query > lost->query ? (struct tally){0} : lost->reported, tally);
    lost->query = MAX_OF(lost->query, query);
}

struct reason lost_finding(struct jobs *jobs, const struct job *job, uint64_t query)
{
    const struct lost_requests *lost = job->lost;
    struct tally tally = {0};
    if (!lost || !job->row)
        return (struct reason){0};
    const int64_t until_ms = dismissed_ms(jobs->self, job->name, job->lost);
    const bool is_current = lost->items && owner_is_replica(jobs, job); // others do not learn of a retry
    for (size_t i = 0; is_current && i <= UNLISTED; i++)
        if (!lost->items[i].is_settled && lost->items[i].at_ms > until_ms)
            tally = (struct tally){tally.count + 1, MAX_OF(tally.last_ms, lost->items[i].at_ms)};
    if (lost->query >= query)
        tally = merge(tally, lost->reported);
    return tally.last_ms > until_ms
               ? reason_make(REASON_FINDING_REQUESTS_DROPPED, job->name, tally.count, tally.last_ms)
               : (struct reason){0};
}
