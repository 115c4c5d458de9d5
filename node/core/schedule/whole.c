#include "node/core/schedule/whole.h"

#include "crdt/directory.h"
#include "crdt/directory_node.h"
#include "node/core/job/jobs.h"
#include "node/core/job/placement.h"
#include "node/core/job/story.h"
#include "node/core/ledger/occurrence.h"
#include "node/core/ledger/rollout.h"
#include "node/core/membership/fleet.h"
#include "node/core/run/runs.h"
#include "node/core/schedule/recovery.h"
#include "node/core/schedule/schedule.h"
#include "node/core/self/self.h"
#include "proto/definition.h"
#include "proto/reason.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct known_attempt *open_of(const struct job *job, const struct known_key *key)
{
    const struct known_due *due = known_find(&job->known, key);
    return due ? known_find_begun(due) : NULL;
}

void whole_begin(struct job *job, const struct known_key *key)
{
    const struct known_due *due = known_find(&job->known, key);
    for (size_t i = due ? due->attempt_count : 0; i-- > 0;) {
        struct known_attempt *attempt = &due->attempts[i];
        if (attempt->status == LEDGER_OPEN && node_id_equal(&attempt->executor, &job->tenure.epoch.node) &&
            ledger_epoch_compare(&attempt->epoch, &job->tenure.epoch) >= 0) {
            attempt->running = job->tenure.epoch;
            job->has_open_fanout = true;
            return;
        }
    }
}

static void claim_whole(struct schedule *schedule, struct job *job, struct known_key key, uint32_t attempt)
{
    const struct ledger_claim claim = schedule_claim_of(schedule, job, &key, attempt);
    schedule_write_claim(schedule, job, &claim);
    whole_begin(job, &key);
}

bool whole_take_up(struct schedule *schedule, struct job *job, const struct known_due *due, uint32_t attempt)
{
    bool has_begun =
        node_id_is_zero(&due->key.target) && !job->spec.is_per_node &&
        (known_next_part(&job->known, &due->key, NULL) || (job->spec.fanout_kind && known_last_ended(due)));
    if (has_begun)
        claim_whole(schedule, job, due->key, attempt);
    return has_begun;
}

// --- which parts are still to begin ---

struct rest_item {
    struct node_id target;
    uint32_t attempt;
    bool is_away;
    const char *name; // of its node; "": any
};

struct whole {
    struct schedule *schedule;
    struct job *job;
    struct known_key key;
    struct parts parts;
    struct rollout rollout;
    struct rest_item *rest; // owned
    size_t rest_count, rest_capacity;
    uint32_t count; // of all its parts
};

static void add_if_new(struct whole *whole, struct rest_item item)
{
    struct known_key key = whole->key;
    key.target = item.target;
    const struct known_due *part = known_find(&whole->job->known, &key);
    if (part && !rollout_is_to_repeat(jobs_definition(whole->schedule->jobs, whole->job),
                                      known_find(&whole->job->known, &whole->key), part))
        return;
    item.attempt = part ? known_last_attempt(part) + 1 : 1;
    whole->count += !part;
    *APPEND(whole->rest, whole->rest_count, whole->rest_capacity) = item;
}

// Who is away may be back by the end.
static int by_turn(const void *left, const void *right)
{
    const struct rest_item *a = left, *b = right;
    if (a->is_away != b->is_away)
        return a->is_away - b->is_away;
    if ((a->attempt > 1) != (b->attempt > 1))
        return (b->attempt > 1) - (a->attempt > 1);
    int order = strcmp(a->name, b->name);
    return order ? order : memcmp(&a->target, &b->target, sizeof a->target);
}

// The machines of the moment at which it began.
static void list_nodes(struct whole *whole)
{
    const struct schedule *schedule = whole->schedule;
    int64_t begun_ms = whole->rollout.begun_ms ? whole->rollout.begun_ms : INT64_MAX;
    for (const struct directory_node *node = NULL; (node = directory_next(&schedule->self->directory, node));)
        if (fleet_state_of(schedule->fleet, &node->id) != FLEET_LEFT &&
            !fleet_is_history(schedule->fleet, node) && directory_node_joined_ms(node) <= begun_ms &&
            jobs_runs_on(schedule->jobs, whole->job, &node->id) &&
            placement_is_ordered(schedule->jobs, &whole->key, &node->id))
            add_if_new(whole, (struct rest_item){.target = node->id,
                                                 .name = node->name,
                                                 .is_away = !fleet_is_counted(schedule->fleet, &node->id)});
    if (whole->rest_count)
        qsort(whole->rest, whole->rest_count, sizeof *whole->rest, by_turn);
}

static void list_rest(struct whole *whole)
{
    const struct rollout *rollout = &whole->rollout;
    whole->count = rollout->open_count + rollout->ok_count + rollout->failed_count + rollout->unrun_count;
    if (whole->parts.kind == PARTS_ROLLING)
        list_nodes(whole);
    for (uint32_t i = 1; i <= whole->parts.count; i++) {
        const struct parts_place place = {.number = (uint16_t)i, .count = (uint16_t)whole->parts.count};
        add_if_new(whole, (struct rest_item){.target = parts_target(place), .name = ""});
    }
}

static void claim_parts(struct whole *whole, size_t count)
{
    struct schedule *schedule = whole->schedule;
    for (size_t i = 0; i < MIN_OF(count, whole->rest_count); i++) {
        struct jobs_pending pending = {.key = whole->key,
                                       .attempt = whole->rest[i].attempt,
                                       .cause = FRAME_QUEUED,
                                       .start_ms = MAX_OF(schedule->self->wall_ms, whole->key.due_ms)};
        pending.key.target = whole->rest[i].target;
        if (whole->rest[i].is_away && !whole->rest[0].is_away)
            return;
        if (handover_place(schedule, whole->job, &pending))
            continue;
        pending.is_placed = true;
        schedule_attempt(schedule, whole->job, &pending);
    }
}

// --- its end ---

static struct reason explain_counts(const struct whole *whole)
{
    const struct rollout *rollout = &whole->rollout;
    const char *unit = whole->parts.kind == PARTS_SHARDS ? "shards" : whole->parts.kind ? "nodes" : "tasks";
    uint32_t unrun_count = whole->count - rollout->ok_count - rollout->failed_count;
    if (rollout->failed_count)
        return reason_make(REASON_TASKS_FAILED, rollout->failed_count, whole->count, unit, unrun_count);
    if (unrun_count)
        return reason_make(REASON_TASKS_UNFINISHED, unrun_count, whole->count, unit);
    return reason_make(REASON_TASKS_OK, rollout->ok_count, whole->count, unit);
}

static void end(struct whole *whole, enum ledger_status status, const char *note)
{
    struct reason reason = explain_counts(whole);
    reason_append(&reason, note);
    const struct ledger_result shape = {.status = status,
                                        .reason = reason.packed,
                                        .started_ms = whole->rollout.begun_ms,
                                        .ended_ms = whole->rollout.claimed_ms};
    schedule_close_attempt(whole->schedule, whole->job, known_find(&whole->job->known, &whole->key),
                           open_of(whole->job, &whole->key), &shape);
}

// `unrun`: why the rest is not begun.
static enum ledger_status status_of(const struct whole *whole, enum ledger_status unrun)
{
    if (whole->count && whole->rollout.ok_count == whole->count)
        return LEDGER_OK;
    if (whole->rollout.failed_count || known_last_ended(known_find(&whole->job->known, &whole->key)))
        return LEDGER_FAILED; // as it was when it stopped: an outcome never falls
    return whole->rest_count || !whole->rollout.unrun ? unrun : whole->rollout.unrun;
}

static void stop(struct whole *whole)
{
    uint32_t attempt = open_of(whole->job, &whole->key)->number;
    bool can_go_on = attempt < LIMIT_ATTEMPT_MAX;
    const struct reason note = reason_make(REASON_ROLLOUT_STOPPED, whole->job->name);
    end(whole, LEDGER_FAILED, can_go_on ? note.packed : REASON_CONST(ROLLOUT_STOPPED_TOO_OFTEN));
    if (can_go_on)
        claim_whole(whole->schedule, whole->job, whole->key, attempt + 1);
}

// A part that is cancelled is not tried again, so one that failed just now is cancelled at the next look.
static void cancel_parts(struct whole *whole)
{
    struct job *job = whole->job;
    for (const struct known_due *part = NULL; (part = known_next_part(&job->known, &whole->key, part));) {
        const struct known_attempt *ended = known_last_ended(part);
        const struct known_attempt *open = known_open_above(part, ended ? ended->number : 0);
        if (!open || part->verdict != LEDGER_OPEN)
            continue;
        const struct run_id run = open->run;
        runs_cancel(whole->schedule->runs, job->name, &run);
        schedule_cancel(whole->schedule, job, &run);
    }
}

static bool is_other_begun(const struct whole *whole)
{
    const struct job *job = whole->job;
    for (size_t i = 0; i < job->known.count; i++) {
        const struct known_due *due = &job->known.items[i];
        if (known_find_begun(due) && !rollout_is_stopped(due, jobs_resumed_ms(job)))
            return true;
    }
    return false;
}

// Why no more parts are begun; NULL: they are. A runner starts nothing that is older than a day.
static const char *find_end(const struct whole *whole, bool is_stopped, enum ledger_status *ret_status)
{
    const struct schedule *schedule = whole->schedule;
    const struct job *job = whole->job;
    bool has_time = whole->key.due_ms && hash_is_zero(&whole->key.cause);
    int64_t since_ms = has_time ? whole->key.due_ms : whole->rollout.begun_ms;
    *ret_status = LEDGER_SKIPPED;
    if (!job->spec.fanout_kind ||
        (whole->key.trigger != OCCURRENCE_ORDER && whole->key.schedule_version != job->spec.schedule_version))
        return REASON_CONST(FANOUT_SCHEDULE_CHANGED);
    if (is_stopped && is_other_begun(whole))
        return REASON_CONST(FANOUT_SUPERSEDED);
    *ret_status = LEDGER_MISSED;
    if (whole->count - whole->rest_count >= PARTS_COUNT_MAX)
        return REASON_CONST(FANOUT_TOO_MANY_NODES);
    if (schedule->self->wall_ms > start_time_limit_ms(schedule->jobs, job, &whole->key))
        return REASON_CONST(FANOUT_TOTAL_LIMIT);
    if (whole->rollout.begun_ms && schedule->self->wall_ms > since_ms + DEFINITION_WAIT_LIMIT_MS_MAX)
        return REASON_CONST(FANOUT_TOO_LONG);
    return NULL;
}

static void roll(struct whole *whole, const struct known_due *due)
{
    const struct rollout *rollout = &whole->rollout;
    const struct known_attempt *stopped = known_last_ended(due);
    int64_t wall_ms = whole->schedule->self->wall_ms;
    int64_t next_ms = rollout->ended_ms ? rollout->ended_ms + (int64_t)whole->parts.wait_ms : 0;
    if (rollout_must_stop(rollout, &whole->parts, whole->count))
        stop(whole);
    else if ((!whole->parts.wait_ms || wall_ms >= next_ms) && (!stopped || wall_ms > stopped->ended_ms))
        claim_parts(whole, rollout_batch_count(rollout, &whole->parts, whole->count));
}

static void step(struct whole *whole, const struct known_due *due, bool is_cancelled)
{
    bool is_stopped = rollout_is_stopped(due, jobs_resumed_ms(whole->job));
    enum ledger_status unrun;
    const char *why = find_end(whole, is_stopped, &unrun);
    bool is_left = whole->rest_count && !why && !is_cancelled;
    if (is_left && whole->parts.kind != PARTS_ROLLING)
        claim_parts(whole, whole->rest_count);
    else if (whole->rollout.open_count)
        return;
    else if (is_cancelled)
        end(whole, status_of(whole, LEDGER_CANCELLED), REASON_CONST(FANOUT_CANCELLED));
    else if (!is_left)
        end(whole, status_of(whole, unrun), whole->rest_count ? why : "");
    else if (!is_stopped && !whole->job->stall)
        roll(whole, due);
}

// Has it parts, and none of the kind that the job has now?
static bool is_reshaped(const struct whole *whole)
{
    const struct known_due *part = NULL;
    bool has_parts = false;
    while ((part = known_next_part(&whole->job->known, &whole->key, part))) {
        if (whole->parts.kind && parts_place_of(&part->key.target).count == whole->parts.count)
            return false;
        has_parts = true;
    }
    return has_parts;
}

// Of a job that rolls no more, what runs for one node is that node's affair: its end is not learnt here.
static bool has_rolled(const struct whole *whole)
{
    const struct known_due *part = known_next_part(&whole->job->known, &whole->key, NULL);
    return part && !jobs_is_part(whole->job, &part->key.target);
}

static void advance(struct schedule *schedule, struct job *job, struct known_key key)
{
    const struct definition *definition = jobs_definition(schedule->jobs, job);
    const struct known_due *due = known_find(&job->known, &key);
    struct whole whole = {.schedule = schedule,
                          .job = job,
                          .key = key,
                          .parts = definition->parts,
                          .rollout = rollout_of(&job->known, definition, due)};
    bool is_cancelled =
        open_of(job, &key)->is_cancelled ||
        (whole.rollout.begun_ms && recovery_is_cancelled(schedule, job, due, whole.rollout.begun_ms));
    if (is_cancelled)
        cancel_parts(&whole);
    if (is_reshaped(&whole)) // none is added
        whole.parts = (struct parts){0};
    if (whole.rollout.open_count && whole.parts.kind == PARTS_ROLLING)
        return;
    list_rest(&whole);
    if (has_rolled(&whole))
        end(&whole, whole.rollout.failed_count ? LEDGER_FAILED : LEDGER_SKIPPED,
            REASON_CONST(ROLLOUT_REMOVED));
    else
        step(&whole, known_find(&job->known, &key), is_cancelled);
    free(whole.rest);
}

// Parts come behind their whole, so what is added leaves the walk where it is.
void whole_advance(struct schedule *schedule, struct job *job)
{
    if (!job->has_open_fanout || !schedule_is_possible(schedule, job))
        return;
    bool has_wholes = false;
    for (size_t i = 0; i < job->known.count; i++) {
        const struct known_due *due = &job->known.items[i];
        if (!known_find_begun(due))
            continue;
        has_wholes = true;
        advance(schedule, job, due->key);
    }
    job->has_open_fanout = has_wholes;
    schedule_job(schedule, job);
}

void whole_abandon(struct schedule *schedule, struct job *job, const char *reason)
{
    const struct ledger_result shape = {.status = LEDGER_SKIPPED, .reason = reason};
    for (size_t i = 0; i < job->known.count; i++) {
        const struct known_due *due = &job->known.items[i];
        if (known_find_begun(due))
            schedule_close_attempt(schedule, job, due, known_find_begun(due), &shape);
    }
}
