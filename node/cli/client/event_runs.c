#include "node/cli/client/event_runs.h"

#include <stdlib.h>
#include <string.h>

#include "crdt/hlc_stamp.h"
#include "node/cli/client/changes.h"
#include "node/cli/client/run_search.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/cli/output/task_rows.h"
#include "node/io/json/reply_json.h"
#include "node/ledger/parameters_use.h"
#include "node/os/clock.h"
#include "proto/base/sorted_array.h"
#include "proto/reason/reason.h"

enum {
    SLOW_MS = 5000,
    LAST_ROW_MS = 65 * 1000, // how long after the event's expiry that row can still be rewritten
};

struct listener {
    char job[NAME_JOB_SIZE];
    uint16_t trigger;
    uint64_t quiet_ms;
    bool is_foreign;
};

struct waiting {
    struct client *client;
    const struct trust *trust;
    const struct event_record *event;
    struct hash id;
    json_t *items;
    struct listener *listeners; // owned
    size_t count, capacity;
};

static void waiting_deinit(struct waiting *waiting)
{
    free(waiting->listeners);
}

bool event_runs_is_foreign(const struct trust *trust, const struct job_view *view, const char *namespace_name)
{
    return view->signed_.permission != PERMISSION_GRANTED ||
           !parameters_may_read(&trust->log, &view->signed_.signer_id, namespace_name);
}

static int add_listener(void *context, const struct job_view *view)
{
    struct waiting *waiting = context;
    const struct definition *definition = &view->signed_.definition;
    char name[NAME_JOB_SIZE];
    name_join_job(waiting->event->namespace_name, waiting->event->name, name);
    for (size_t i = 0; i < definition->trigger_count; i++) {
        const struct definition_trigger *trigger = &definition->triggers[i];
        if (trigger->kind != DEFINITION_EVENT || trigger->from == DEFINITION_FROM_NODES ||
            !name_glob(trigger->name, name) || trigger_id_at(definition, i).since >= waiting->event->stamp)
            continue;
        struct listener *listener = APPEND(waiting->listeners, waiting->count, waiting->capacity);
        *listener =
            (struct listener){.trigger = trigger_id_at(definition, i).number, .quiet_ms = trigger->quiet_ms};
        // A stopped job of the event's own namespace is a failure.
        listener->is_foreign = strcmp(definition->namespace_name, waiting->event->namespace_name) != 0 &&
                               event_runs_is_foreign(waiting->trust, view, waiting->event->namespace_name);
        memcpy(listener->job, view->job, sizeof listener->job);
        break;
    }
    return COMMAND_DONE;
}

static int find_listeners(struct session *session, struct waiting *waiting)
{
    char name[NAME_JOB_SIZE];
    name_join_job(waiting->event->namespace_name, waiting->event->name, name);
    waiting->trust = &session->trust;
    RETURN_IF_ERROR(job_view_each_listener(&session->client, &session->trust, name, add_listener, waiting));
    if (waiting->count)
        qsort(waiting->listeners, waiting->count, sizeof *waiting->listeners, sorted_by_text);
    return COMMAND_DONE;
}

static void print_run(const char *name, const struct control_run *row, const struct task_rows *tasks)
{
    print_line("%s: %s%s%s%s%s", name, ledger_status_text(row->status), row->reason[0] ? ": " : "",
               reason_text(row->reason).text, row->node[0] ? ", on " : "", row->node);
    task_rows_print(tasks);
}

static int report(const struct waiting *waiting, const struct control_run *row, const struct task_rows *tasks,
                  const char *job)
{
    json_auto_t *item = task_rows_result_document(row, tasks);
    json_object_set_new(item, "name", json_string(name_short_job(job)));
    RESULT_ADD(waiting->items, json_incref(item), print_run(name_short_job(job), row, tasks));
    return row->status == LEDGER_OK ? COMMAND_DONE : COMMAND_FAILED;
}

static int wait_for_run(const struct waiting *waiting, const char *job, const struct hash *cause)
{
    const struct print_text id = print_hex(cause, HASH_SIZE);
    CLEANUP(task_rows_deinit) struct task_rows results = {0}, tasks = {0};
    struct control_reply reply;
    waiting->client->no_timeout = true;
    client_send(waiting->client, &(struct control_request){.kind = CONTROL_WAIT, .job = job, .run = id.text});
    while (client_next(waiting->client, CONTROL_REPLY_RUN, &reply))
        task_rows_add(reply.is.run.is_task ? &tasks : &results, &reply.is.run);
    return results.count ? report(waiting, results.rows, &tasks, job) : client_end(waiting->client);
}

// Returns true if a row of an event trigger only counts the events that were dropped in a period.
static bool is_drop_count(const struct control_run *row)
{
    return control_run_is_calendar(row);
}

// Returns how well the row stands for the event, or 0 if it does not. Best is the event's own run, then a row
// that counts it as dropped, then the run of a later event that has absorbed it (--quiet-for).
static int rank_of(const struct waiting *waiting, const struct listener *listener,
                   const struct control_run *row)
{
    const int64_t at_ms = stamp_wall_ms(waiting->event->stamp);
    if (row->is_task || row->trigger != listener->trigger)
        return 0;
    if (hash_equal(&row->cause, &waiting->id))
        return 3;
    if (is_drop_count(row))
        return row->due_ms <= at_ms && at_ms <= row->last_due_ms ? 2 : 0;
    return listener->quiet_ms && row->due_ms >= at_ms + (int64_t)listener->quiet_ms;
}

// Appends the rows that stand for the event to `found`, the best one last.
static void find_rows(const struct waiting *waiting, const struct listener *listener, struct task_rows *found)
{
    const int64_t at_ms = stamp_wall_ms(waiting->event->stamp);
    const struct control_request requests[] = {
        run_search_cause(listener->job, &waiting->id),
        run_search_period(listener->job, at_ms, listener->quiet_ms ? 0 : at_ms)};
    struct control_reply reply;
    int best = 1;
    for (size_t i = 0; i < COUNT_OF(requests) && best < 3; i++) {
        changes_follow(waiting->client, requests[i]);
        while (client_next(waiting->client, CONTROL_REPLY_RUN, &reply))
            if (rank_of(waiting, listener, &reply.is.run) >= best) { // newest first, so the oldest wins a tie
                best = rank_of(waiting, listener, &reply.is.run);
                task_rows_add(found, &reply.is.run);
            }
    }
}

static int wait_for_job(const struct waiting *waiting, const struct listener *listener)
{
    const uint64_t began_ms = clock_now_ms();
    for (bool is_noticed = false; clock_wall_ms() < waiting->event->expires_ms + LAST_ROW_MS;) {
        CLEANUP(task_rows_deinit) struct task_rows found = {0};
        find_rows(waiting, listener, &found);
        if (!client_has_answer(waiting->client))
            return client_end(waiting->client);
        if (found.count) {
            const struct control_run *row = &found.rows[found.count - 1];
            return is_drop_count(row) ? report(waiting, row, &(struct task_rows){0}, listener->job)
                                      : wait_for_run(waiting, listener->job, &row->cause);
        }
        const bool is_slow = clock_now_ms() - began_ms >= SLOW_MS;
        if (is_slow && !is_noticed)
            print_notice("%s has not started yet; `katydid why %s` says why", name_short_job(listener->job),
                         name_short_job(listener->job));
        is_noticed = is_slow;
        changes_await(waiting->client, began_ms);
    }
    return print_failure("the event expired before it started %s; see `katydid why %s`",
                         name_short_job(listener->job), name_short_job(listener->job));
}

void event_runs_notice_unheard(struct session *session, const struct event_record *event)
{
    CLEANUP(waiting_deinit) struct waiting waiting = {.event = event};
    if (find_listeners(session, &waiting) == COMMAND_DONE && !waiting.count && !session->client.is_own_only)
        print_notice("no job listens for the event %s; `katydid jobs` shows the triggers", event->name);
}

static void drop_foreign(struct waiting *waiting)
{
    size_t count = 0;
    for (size_t i = 0; i < waiting->count; i++)
        if (waiting->listeners[i].is_foreign)
            print_notice("%s does not count as a listener: it is stopped, or its key has no rights in %s",
                         name_short_job(waiting->listeners[i].job), waiting->event->namespace_name);
        else
            waiting->listeners[count++] = waiting->listeners[i];
    waiting->count = count;
}

int event_runs_wait(struct session *session, const struct event_record *event, const struct record_id *id,
                    json_t *items)
{
    CLEANUP(waiting_deinit)
    struct waiting waiting = {.client = &session->client, .event = event, .id = id->hash, .items = items};
    int status = COMMAND_DONE;
    RETURN_IF_ERROR(find_listeners(session, &waiting));
    drop_foreign(&waiting);
    if (!waiting.count && session->client.is_own_only)
        return print_failure("the event %s was emitted, but this worker has no job to wait for", event->name);
    if (!waiting.count)
        return print_failure("no job listens for the event %s; add one with --event", event->name);
    for (size_t i = 0; i < waiting.count; i++) {
        const int own = wait_for_job(&waiting, &waiting.listeners[i]);
        status = status == COMMAND_DONE ? own : status;
    }
    return status;
}
