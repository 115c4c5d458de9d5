// takeover_events.c - selects the runs without a due time that a takeover must exchange.
//
// No cursor says which events and upstream results have been handled, so a new owner needs the finished runs
// of those that could still fire a trigger. The candidate lists a short tag for each such run that it knows,
// and the replying node sends only the others. Between replicas that is usually none.
#include "node/core/scheduling/ownership/takeover.h"

#include "crdt/event_set.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/job/jobs.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/finished_causes.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>
#include <string.h>

enum { TAG_SIZE = 8 };

// Returns true if the finished run still matters to the owner: its cause could fire the trigger again, or it
// counts towards an hourly limit.
static bool is_recent_event(const struct takeovers *takeovers, const struct job *job,
                            const struct attempts_row *due)
{
    if (run_kind_of_key(&due->key) != RUN_EVENT || !job->row)
        return false;
    const struct definition *definition = jobs_definition(takeovers->jobs, job);
    int64_t window_ms = MAX_OF(job->spec.has_dependencies ? definition_upstream_window_ms(definition)
                                                          : definition_catch_up_ms(definition, 0),
                               CAUSE_HOUR_MS);
    return due->settled_ms > takeovers->self->wall_ms - window_ms - CLOCK_HORIZON_MS ||
           event_set_find(&takeovers->self->events, &due->key.cause);
}

// Iterates over the recent runs in ledger/finished_causes.h, as rows with a shortened cause. Start with `*at`
// 0.
static bool next_condensed(const struct takeovers *takeovers, const struct job *job, size_t *at,
                           struct attempts_row *ret_row)
{
    const struct finished_causes *finished = job->attempts.finished;
    while (finished && *at < finished->count) {
        const struct finished_run *run = &finished->items[(*at)++];
        *ret_row = finished_row(run, jobs_key(takeovers->jobs, job, run->trigger).schedule_version);
        bytes_store(run->prefix, ret_row->key.cause.b, TAG_SIZE);
        const struct event_set_item *event =
            tree_find_after(&takeovers->self->events.by_id, &ret_row->key.cause);
        if (event && bytes_load(event->id.hash.b, TAG_SIZE) == run->prefix)
            ret_row->key.cause = event->id.hash;
        if (!run->has_target && run->trigger != FINISHED_REQUEST && is_recent_event(takeovers, job, ret_row))
            return true;
    }
    return false;
}

// Returns true for a task whose fan-out run is in the table. That run stands for its tasks.
static bool has_parent(const struct job *job, const struct attempts_row *due)
{
    const struct attempts_key fanout = attempts_parent_of(&due->key);
    return jobs_is_task(job, &due->key.target) && attempts_find(&job->attempts, &fanout);
}

// Identifies a finished run and its outcome. A collision withholds a record, which a member could do anyway.
static void tag_of(const struct attempts_row *due, uint8_t out[TAG_SIZE])
{
    uint64_t tag = bytes_load(due->key.cause.b, TAG_SIZE) ^ bytes_load(due->key.target.b, TAG_SIZE) ^
                   due->key.schedule_version << 24;
    bytes_store(tag ^ (uint64_t)due->key.trigger << 8 ^ run_status_so_far(due), out, TAG_SIZE);
}

static int compare_tags(const void *a, const void *b)
{
    return memcmp(a, b, TAG_SIZE);
}

// Sorts a list of causes and drops the repeated ones.
static void sort_causes(struct buffer *list)
{
    struct hash *causes = (struct hash *)list->data;
    size_t count = list->size / HASH_SIZE, kept = 0;
    if (count)
        qsort(causes, count, HASH_SIZE, sorted_by_hash);
    for (size_t i = 0; i < count; i++)
        if (!kept || !hash_equal(&causes[i], &causes[kept - 1]))
            causes[kept++] = causes[i];
    list->size = kept * HASH_SIZE;
}

void takeover_events_list(const struct takeovers *takeovers, const struct job *job,
                          struct message_takeover_job *request)
{
    struct buffer open = {0}, finished = {0};
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        uint8_t tag[TAG_SIZE];
        if (run_kind_of_key(&due->key) == RUN_CALENDAR || has_parent(job, due))
            continue;
        if (takeover_is_unsettled(takeovers, job, due)) {
            buffer_add(&open, due->key.cause.b, HASH_SIZE);
        } else if (is_recent_event(takeovers, job, due) && finished.size / TAG_SIZE < MESSAGE_FINISHED_MAX) {
            tag_of(due, tag);
            buffer_add(&finished, tag, TAG_SIZE);
        }
    }
    struct attempts_row run;
    for (size_t at = 0;
         finished.size / TAG_SIZE < MESSAGE_FINISHED_MAX && next_condensed(takeovers, job, &at, &run);) {
        uint8_t tag[TAG_SIZE];
        tag_of(&run, tag);
        buffer_add(&finished, tag, TAG_SIZE);
    }
    sort_causes(&open);
    if (finished.size)
        qsort(finished.data, finished.size / TAG_SIZE, TAG_SIZE, compare_tags);
    request->open_causes = bytes_of(open.data, MIN_OF(open.size, (size_t)MESSAGE_OPEN_CAUSE_MAX * HASH_SIZE));
    request->finished = buffer_view(&finished);
}

void takeover_events_free(struct message_takeover_job *request)
{
    free((void *)(uintptr_t)request->open_causes.data);
    free((void *)(uintptr_t)request->finished.data);
    request->open_causes = request->finished = (struct bytes){0};
}

static bool is_listed(const struct message_takeover_job *request, const struct attempts_row *due)
{
    uint8_t tag[TAG_SIZE];
    tag_of(due, tag);
    return request->finished.size &&
           bsearch(tag, request->finished.data, request->finished.size / TAG_SIZE, TAG_SIZE, compare_tags);
}

void takeover_events_select(const struct takeovers *takeovers, const struct job *job,
                            const struct message_takeover_job *request, struct buffer *open,
                            struct buffer *finished)
{
    buffer_add(open, request->open_causes.data, request->open_causes.size);
    for (size_t i = 0; i < job->attempts.count; i++) {
        const struct attempts_row *due = &job->attempts.items[i];
        if (run_kind_of_key(&due->key) == RUN_CALENDAR || has_parent(job, due))
            continue;
        if (takeover_is_unsettled(takeovers, job, due))
            buffer_add(open, due->key.cause.b, HASH_SIZE);
        else if (is_recent_event(takeovers, job, due) && !is_listed(request, due))
            buffer_add(finished, due->key.cause.b, HASH_SIZE);
    }
    struct attempts_row run;
    for (size_t at = 0; next_condensed(takeovers, job, &at, &run);)
        if (!is_listed(request, &run))
            buffer_add(finished, run.key.cause.b, HASH_SIZE);
    sort_causes(open);
    sort_causes(finished);
}
