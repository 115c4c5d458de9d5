#include "node/core/triggers/dependency_rate.h"

#include "node/core/job/jobs.h"
#include "node/core/scheduler/schedule.h"
#include "node/core/state/self.h"
#include "node/core/triggers/dropped_causes.h"
#include "node/core/triggers/sources/job_completions.h"
#include "node/core/triggers/sources/run_cause.h"
#include "node/core/triggers/sources/trigger_sources.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"

#include <stdlib.h>
#include <string.h>

#define HOUR_MS     (3600 * 1000LL)
#define WAIT_MS_MAX (2 * HOUR_MS) // a restarted agent loads no older results from disk
#define LAST_MS     (60 * 1000LL) // results are given up this early, so that a failover in between loses no count

struct rate_budget {
    uint16_t trigger;
    char upstream[NAME_JOB_SIZE]; // "" for a join
    size_t started;               // runs claimed in the last hour
    uint32_t rate;
    bool is_exceeded;
};

struct rate_drop {
    int64_t ended_ms;
    struct attempts_key key;
};

void rate_scan_init(struct rate_scan *scan, struct schedule *schedule, struct job *job, int64_t window_ms)
{
    const int64_t wait_ms = MIN_OF(window_ms, WAIT_MS_MAX) - MIN_OF(window_ms / 4, LAST_MS);
    const int64_t give_up_ms = schedule->self->wall_ms - wait_ms;
    *scan = (struct rate_scan){.schedule = schedule,
                               .job = job,
                               .give_up_ms = MAX_OF(give_up_ms, completions_expiring_ms(schedule->sources))};
    for (uint16_t i = 0; i < job->trigger_count; i++)
        if (cause_trigger_kind(schedule->sources, job, i) == DEFINITION_AFTER)
            dropped_take_waiting(&job->triggers[i], &scan->waited[i]);
}

bool rate_scan_has_waited(const struct rate_scan *scan, const struct attempts_key *key)
{
    return dropped_is_listed(&scan->waited[key->trigger], &key->cause);
}

static bool is_recent(const struct rate_scan *scan, const struct attempts_row *due)
{
    return due && due->attempt_count &&
           attempts_first_claimed_ms(due) > scan->schedule->self->wall_ms - HOUR_MS;
}

static size_t count_of_trigger(const struct rate_scan *scan, uint16_t trigger)
{
    const struct attempt_table *table = &scan->job->attempts;
    size_t count = 0;
    for (size_t i = 0; i < table->count; i++)
        count += cause_is_of(scan->job, &table->items[i], trigger) && is_recent(scan, &table->items[i]);
    return count;
}

static size_t count_of_upstream(const struct rate_scan *scan, struct attempts_key key, const char *upstream)
{
    const struct completions *store = &scan->schedule->sources->completions;
    size_t count = 0;
    for (size_t i = 0; i < store->count; i++) {
        key.cause = store->items[i]->result.occurrence.hash;
        count += strcmp(store->items[i]->occurrence.job, upstream) == 0 &&
                 is_recent(scan, attempts_find(&scan->job->attempts, &key));
    }
    return count;
}

static struct rate_budget *get_budget(struct rate_scan *scan, const struct attempts_key *key,
                                      const struct completions_item *item)
{
    const struct definition *definition = jobs_definition(scan->schedule->jobs, scan->job);
    const struct definition_trigger *trigger = &definition->triggers[key->trigger];
    const char *upstream = trigger->all ? "" : item->occurrence.job;
    for (size_t i = 0; i < scan->budget_count; i++)
        if (scan->budgets[i].trigger == key->trigger && strcmp(scan->budgets[i].upstream, upstream) == 0)
            return &scan->budgets[i];
    const bool has_one_budget =
        trigger->all || (trigger->job_count == 1 && strcmp(trigger->jobs[0], upstream) == 0);
    struct rate_budget *budget = APPEND(scan->budgets, scan->budget_count, scan->budget_capacity);
    *budget = (struct rate_budget){.trigger = key->trigger,
                                   .rate = definition_rate(definition, trigger),
                                   .started = has_one_budget ? count_of_trigger(scan, key->trigger)
                                                             : count_of_upstream(scan, *key, upstream)};
    memcpy(budget->upstream, upstream, strlen(upstream));
    return budget;
}

bool rate_scan_admit(struct rate_scan *scan, const struct attempts_key *key,
                     const struct completions_item *item, int64_t ended_ms)
{
    const bool may_wait = ended_ms > scan->give_up_ms;
    // The trigger's cursor says nothing about a result that was too old to wait when it arrived
    const bool has_waited = item->arrived_ms - ended_ms < scan->schedule->self->wall_ms - scan->give_up_ms;
    if (!may_wait && has_waited && ended_ms <= dropped_until_ms(&scan->job->triggers[key->trigger]))
        return false; // an earlier scan has given it up, or else close_vanished() will
    struct rate_budget *budget = get_budget(scan, key, item);
    if (budget->started < budget->rate)
        return true;
    budget->is_exceeded = true;
    if (!may_wait && !has_waited)
        schedule_close(scan->schedule, scan->job, key, LEDGER_MISSED,
                       reason_make(REASON_RATE_EXPIRED, budget->rate).packed);
    else if (!may_wait)
        *APPEND(scan->drops, scan->drop_count, scan->drop_capacity) = (struct rate_drop){ended_ms, *key};
    else
        dropped_add_waiting(&scan->job->triggers[key->trigger], &key->cause, ended_ms);
    if (may_wait && !scan->waiting_serial)
        scan->waiting_serial = item->serial;
    return false;
}

void rate_scan_count(struct rate_scan *scan, const struct attempts_key *key,
                     const struct completions_item *item)
{
    get_budget(scan, key, item)->started++;
}

static int by_end(const void *a, const void *b)
{
    const struct rate_drop *left = a, *right = b;
    if (left->ended_ms != right->ended_ms)
        return left->ended_ms < right->ended_ms ? -1 : 1;
    return attempts_key_compare(&left->key, &right->key);
}

// Writes a record for each run that waited after the previous scan and that this scan has neither started,
// given up nor left waiting. The drops must be sorted.
static void close_vanished(struct rate_scan *scan, uint16_t trigger)
{
    struct schedule *schedule = scan->schedule;
    struct job *job = scan->job;
    for (size_t i = 0; i < scan->waited[trigger].count; i++) {
        const struct trigger_waiting_cause *waited = &scan->waited[trigger].items[i];
        const struct rate_drop drop = {waited->at_ms,
                                       cause_key(schedule->sources, job, trigger, &waited->cause)};
        if (dropped_is_listed(&job->triggers[trigger].waiting, &waited->cause) ||
            attempts_find(&job->attempts, &drop.key) || attempts_was_evicted(&job->attempts, &drop.key) ||
            (scan->drop_count && bsearch(&drop, scan->drops, scan->drop_count, sizeof drop, by_end)))
            continue;
        if (waited->at_ms < evidence_cause_horizon_ms(schedule->jobs, job)) { // it may have run elsewhere
            dropped_add_waiting(&job->triggers[trigger], &waited->cause, waited->at_ms);
            continue;
        }
        const struct definition *definition = jobs_definition(schedule->jobs, job);
        const struct reason reason =
            reason_make(REASON_RATE_EXPIRED, definition_rate(definition, &definition->triggers[trigger]));
        const struct ledger_skip skip = {
            .count = 1, .status = LEDGER_MISSED, .reason = reason.packed, .root.cause = waited->cause};
        schedule_write_skip(schedule, job, &drop.key, 0, &skip);
    }
    free(scan->waited[trigger].items);
}

void rate_scan_finish(struct rate_scan *scan)
{
    struct job *job = scan->job;
    for (const struct rate_budget *budget = scan->budgets; scan->budget_count--; budget++) {
        if (!budget->is_exceeded || job->triggers[budget->trigger].warning)
            continue;
        struct reason reason = reason_make(REASON_RATE_WAITING, budget->upstream, budget->rate);
        reason_append(&reason, reason_make(REASON_SEE_RUNS, job->name).packed);
        dropped_report_waiting(scan->schedule, job, budget->trigger, reason.packed);
    }
    if (scan->drop_count)
        qsort(scan->drops, scan->drop_count, sizeof *scan->drops, by_end);
    for (size_t i = 0; i < scan->drop_count; i++)
        if (!i || by_end(&scan->drops[i - 1], &scan->drops[i])) // several results can complete one join
            dropped_add(scan->schedule, job, scan->drops[i].key.trigger, scan->drops[i].ended_ms);
    for (uint16_t i = 0; i < job->trigger_count; i++)
        close_vanished(scan, i);
    free(scan->budgets);
    free(scan->drops);
    *scan = (struct rate_scan){0};
}

void rate_tick(struct schedule *schedule, struct job *job, uint16_t trigger)
{
    const struct trigger_drops *drops = &job->triggers[trigger].drops;
    if (dropped_leave_to_owner(schedule, job, trigger))
        return;
    dropped_flush(schedule, job, trigger);
    if (!job->events.rescan_ms &&
        (!drops->reported_ms || schedule->self->now_ms - drops->reported_ms >= HOUR_MS))
        dropped_report_waiting(schedule, job, trigger, "");
}
