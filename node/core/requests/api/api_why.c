#include "node/core/requests/api/api.h"

#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "node/calendar/due_times.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/job/blackout_state.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/query/peer_query.h"
#include "node/core/requests/runs/run_tally.h"
#include "node/core/scheduling/triggers/interval_fill_in.h"
#include "node/core/scheduling/triggers/manual_runs.h"
#include "node/ledger/history_rows.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/run_outcome.h"

#include <stdio.h>
#include <string.h>

enum {
    ANSWER_WHY_AROUND_MS = 120 * 1000, // event-log entries this close to the due time are included
    ANSWER_WHY_LINE_MAX = 400, // entries of the event log; the lines about the run itself are added to them
};

static struct reason outcome_entry(enum ledger_status status, const char *cause)
{
    return reason_make(REASON_LOG_OUTCOME, ledger_status_text(status), cause);
}

void api_why_row(struct answer *answer, const struct event_row *row)
{
    const struct event_log_entry *entry = &row->is.log_entry;
    if (!hash_is_zero(&entry->occurrence) && !hash_equal(&entry->occurrence, &answer->cause))
        return; // skip log entries about a different firing of the job
    const struct answer_line fields = {.at_ms = stamp_wall_ms(entry->stamp),
                                       .stamp = entry->stamp,
                                       .node = entry->node,
                                       .is_node_wide = !entry->job[0]};
    answer->is_truncated |= answer->line_count == ANSWER_WHY_LINE_MAX;
    if (!answer->is_truncated)
        api_add_line(answer, &fields, entry->what);
}

// Finds the nearest due times before and after `at_ms`. `job` may be NULL.
static struct control_why nearest_due(const struct job *job, int64_t at_ms)
{
    struct control_why why = {0};
    for (size_t i = 0; job && i < job->trigger_count; i++) {
        const struct due *trigger = job->triggers[i].compiled;
        int64_t due_ms, back_ms = 1000;
        if (!trigger)
            continue;
        why.is_due |= due_is(trigger, at_ms);
        if (due_next(trigger, at_ms, &due_ms) && (!why.after_ms || due_ms < why.after_ms))
            why.after_ms = due_ms;
        while (back_ms < LIMIT_PERIOD_MS_MAX &&
               due_count_between(trigger, at_ms - back_ms, at_ms - 1, UINT32_MAX, &due_ms) == 0)
            back_ms *= 4;
        if (back_ms < LIMIT_PERIOD_MS_MAX)
            why.before_ms = MAX_OF(why.before_ms, due_ms);
    }
    return why;
}

// Asks for the entries around the deciding round of `task`, which may be NULL.
static void query_event_log(struct api *api, struct answer *answer, const struct history_item *task)
{
    int64_t at_ms = answer->at_ms;
    if (task) {
        struct attempts_key key = task->key;
        if (task->root.round.number) {
            key = (struct attempts_key){
                .trigger = OCCURRENCE_RUN_REQUEST, .target = key.target, .cause = task->retry};
            at_ms = task->run_count ? task->runs[0].first_claimed_ms : task->at_ms;
        }
        const struct ledger_occurrence of = attempts_occurrence(task->job, task->incarnation, &key);
        answer->cause = occurrence_id_of(&of).hash;
    }
    answer->stage = ANSWER_FOLLOWING;
    struct effect_query query = {.kind = EFFECT_QUERY_EVENT_LOG,
                                 .job = answer->job,
                                 .since_ms = at_ms - ANSWER_WHY_AROUND_MS,
                                 .until_ms = at_ms + ANSWER_WHY_AROUND_MS,
                                 .limit = ANSWER_WHY_LINE_MAX + 1};
    peer_query_fleet(api->ingest, answer, &query);
}

// Returns how far past `at_ms` to search for a run. Runs triggered by events are recorded to the millisecond,
// but users type only a whole second or minute. A time with milliseconds may be a run's KATYDID_DUE, which is
// the time of its cause, whereas the run is recorded when it is claimed.
static int64_t precision_ms(int64_t at_ms)
{
    return at_ms % 60000 != 0 && at_ms % 1000 == 0 ? 999 : 59999;
}

static bool is_near(int64_t at_ms, int64_t time_ms)
{
    return time_ms >= at_ms && time_ms <= at_ms + precision_ms(at_ms);
}

// Returns true if `at_ms` is a whole second and `due_ms` falls within that second. Users see due times
// without milliseconds.
static bool is_within_second(int64_t at_ms, int64_t due_ms)
{
    return at_ms % 1000 == 0 && due_ms > at_ms && due_ms < at_ms + 1000;
}

static int64_t resolve_time_ms(const struct job *job, int64_t at_ms)
{
    const struct control_why why = nearest_due(at_ms ? job : NULL, at_ms);
    return !why.is_due && is_within_second(at_ms, why.after_ms) ? why.after_ms : at_ms;
}

void api_why(struct api *api, uint64_t client, const struct control_request *request)
{
    struct job *job = jobs_find(api->jobs, request->job);
    if (!job && !jobs_row(api->jobs, request->job)) {
        api_no_such_job(api, client, request->job);
        return;
    }
    struct answer *answer = answer_new(api->answers, client, request);
    answer->at_ms = resolve_time_ms(job, answer->at_ms);
    struct effect_query query = {
        .kind = EFFECT_QUERY_RUNS, .job = answer->job, .until_ms = api->self->wall_ms, .limit = 1};
    if (answer->at_ms) {
        query.kind = EFFECT_QUERY_DUE;
        query.since_ms = answer->at_ms;
        query.until_ms = answer->at_ms + precision_ms(answer->at_ms);
        query.limit = 50;
    }
    peer_query_fleet(api->ingest, answer, &query);
}

// Builds the line that `katydid why` shows for the end of a run. The exit code is added unless the run's
// reason already gives it.
static struct reason end_entry(const struct history_run *run, const char *id)
{
    const char *outcome = ledger_status_text(run->status);
    struct reason entry = outcome_entry(run->status, run->reason);
    if (run->signal)
        return reason_make(REASON_LOG_RUN_SIGNALED, outcome, run->signal, run->reason);
    if (run->exit_code < 0)
        return entry;
    if (reason_code(run->reason) != REASON_EXIT)
        entry = reason_make(REASON_LOG_RUN_EXITED, outcome, run->exit_code, run->reason);
    reason_append(&entry, run->output_bytes ? reason_make(REASON_LOG_HAS_OUTPUT, id).packed
                                            : REASON_CONST(LOG_NO_OUTPUT));
    return entry;
}

// A run with tasks has no start line, because only its tasks execute commands.
static void add_run_lines(struct api *api, struct answer *answer, const struct history_run *run,
                          bool has_tasks)
{
    char id[2 * RUN_ID_SIZE + 1];
    hex_encode(run->run.b, RUN_ID_SIZE, id);
    id[8] = 0;
    // Lines of the same millisecond are sorted by their logical timestamp. A very high value puts this run's
    // lines after the others, such as the line that explains why the run was started.
    const uint64_t stamp = UINT64_MAX - 1;
    const struct answer_line claimed = {.at_ms = run->claimed_ms, .stamp = stamp, .node = run->owner};
    const struct answer_line started = {.at_ms = run->started_ms, .stamp = stamp, .node = run->executor};
    const struct answer_line ended = {.at_ms = run->ended_ms, .stamp = stamp, .node = run->executor};
    bool is_remote = !node_id_equal(&run->owner, &run->executor);
    const char *executor = fleet_node_name(api->fleet, &run->executor);
    const struct reason claim = has_tasks   ? reason_make(REASON_LOG_FANOUT_CLAIMED)
                                : is_remote ? reason_make(REASON_LOG_DISPATCHED, run->attempt, executor)
                                            : reason_make(REASON_LOG_CLAIMED, run->attempt);
    if (run->claimed_ms && (!has_tasks || run->attempt == 1))
        api_add_line(answer, &claimed, claim.packed);
    if (run->started_ms && !has_tasks)
        api_add_line(answer, &started, reason_make(REASON_LOG_RUN_STARTED, id).packed);
    if (run->status != LEDGER_OPEN)
        api_add_line(answer, &ended, end_entry(run, id).packed);
}

// Adds a line to the output of `katydid why` that lists the queried nodes that store this run, and how many
// copies there should be.
static void add_replica_line(struct api *api, struct answer *answer, const struct history_item *due)
{
    const struct job *job = jobs_find(api->jobs, answer->job);
    const struct answer_line now = {.at_ms = api->self->wall_ms, .stamp = UINT64_MAX, .node = api->self->id};
    uint64_t holders = history_holders(due);
    char names[REASON_ARGUMENT_SIZE] = "";
    struct owner_rank rank = {0};
    if (job && job->row)
        owner_rank(api->jobs, job, NULL, 0, &rank);
    for (size_t i = 0, used = 0; i < answer->history.source_count && used < sizeof names; i++)
        if (holders >> i & 1)
            used += (size_t)snprintf(names + used, sizeof names - used, "%s%s", used ? ", " : "",
                                     fleet_node_name(api->fleet, &answer->history.sources[i]));
    const size_t count = history_copy_count(due);
    api_add_line(answer, &now,
                 reason_make(REASON_LOG_REPLICAS, count, MAX_OF(rank.count, count), names).packed);
}

// Adds a line about the request for a manual run to the output of `katydid why`, unless the event log
// supplied one. The log has none if the request waited for a long time or no node accepted it.
static void add_request_line(struct api *api, struct answer *answer, const struct history_item *due)
{
    const struct table_run_request *row =
        jobs_find_request(api->jobs, due->root.round.number ? &due->retry : &due->key.cause);
    if (!row)
        return;
    for (size_t i = 0; i < answer->line_count; i++)
        if (reason_code(answer->lines[i].what) == REASON_LOG_MANUAL_RUN ||
            reason_code(answer->lines[i].what) == REASON_LOG_MANUAL_RETRY)
            return;
    const struct answer_line line = {.at_ms = stamp_wall_ms(row->body.stamp), .node = api->self->id};
    api_add_line(answer, &line, manual_runs_describe(api->self, row).packed);
}

static void add_due_lines(struct api *api, struct answer *answer, const struct history_item *due)
{
    add_request_line(api, answer, due);
    for (size_t i = 0; i < due->other_count + due->run_count; i++) {
        const struct history_run *run =
            i < due->other_count ? &due->others[i] : &due->runs[i - due->other_count];
        add_run_lines(api, answer, run, due->task_count > 0);
    }
    const struct answer_line skipped = {.at_ms = due->at_ms, .node = due->skipped_by};
    if (due->skip != LEDGER_OPEN && due->count > 1)
        api_add_line(
            answer, &skipped,
            reason_make(REASON_LOG_RANGE_OUTCOME, ledger_status_text(due->skip), due->count, due->reason)
                .packed);
    else if (due->skip != LEDGER_OPEN)
        api_add_line(answer, &skipped, outcome_entry(due->skip, due->reason).packed);
    add_replica_line(api, answer, due);
}

static struct reason copy_of(const char *packed)
{
    struct reason reason;
    reason_copy(reason.packed, sizeof reason.packed, packed);
    return reason;
}

// Returns why the job is suspended, if it is: "paused by ann", "blocked: no eligible node: ...".
static struct reason suspension_of(const struct job *job)
{
    if (job->suspension && job->suspension->status != LEDGER_SKIPPED)
        return outcome_entry(job->suspension->status, job->suspension->reason);
    return copy_of(job->suspension ? job->suspension->reason : "");
}

// Returns the explanation that `katydid why` gives when the job's history has no record for the requested
// time.
static struct reason explain_absence(const struct api *api, const struct job *job,
                                     const struct control_why *why)
{
    if (!job || !jobs_definition(api->jobs, job))
        return reason_make(REASON_WHY_JOB_DELETED);
    const char *problem = jobs_diagnostic(api->jobs, job);
    if (!why->is_due && !jobs_zone_problem(api->jobs, job))
        problem = jobs_warning(job);
    if (!why->is_due)
        return copy_of(problem ? problem : REASON_CONST(WHY_NOT_DUE));
    if (why->due_ms > api->self->wall_ms)
        return reason_make(REASON_WHY_IN_FUTURE, suspension_of(job).packed);
    if (why->due_ms <= stamp_wall_ms(jobs_first_since(job)))
        return reason_make(REASON_WHY_BEFORE_SCHEDULE);
    return job->suspension ? suspension_of(job) : copy_of(problem ? problem : REASON_CONST(WHY_NO_RECORD));
}

// Returns true if the job may have had a run at the requested time, whose records have since been deleted.
static bool is_pruned(const struct answer *answer, const struct job *job, const struct control_why *why)
{
    bool is_calendar_known =
        job && job->row && !job->spec.has_event_trigger && why->due_ms > stamp_wall_ms(job->spec.since);
    return why->due_ms <= answer->history_end.deleted_ms && (why->is_due || !is_calendar_known);
}

struct voter_names {
    struct reason_text text;
    const char *items[LIMIT_VOTER_COUNT_MAX];
};

static void add_voter(struct control_why *why, struct voter_names *names, const char *name)
{
    for (size_t i = 0; i < why->voter_count; i++)
        if (strcmp(names->items[i], name) == 0)
            return;
    if (why->voter_count < COUNT_OF(names->items) && name_is_valid(bytes_of_text(name)))
        names->items[why->voter_count++] = name;
}

// Finds who voted for the attempt in `row`. The result says so; without one, the voters' event logs do.
static void find_voters(const struct api *api, const struct answer *answer, const struct control_run *row,
                        struct voter_names *names, struct control_why *why)
{
    const char *clause = reason_find(row->reason, REASON_VOTED);
    clause = clause ? clause : reason_find(row->reason, REASON_VOTES_TAKEN);
    names->text = reason_string(clause, "voters");
    why->voters = names->items;
    why->fence = (uint64_t)MAX_OF(reason_number(clause, "fence"), 0);
    for (char *name = names->text.text, *next; *name; name = next) {
        char *end = name + strcspn(name, ",");
        next = end + strspn(end, ", ");
        *end = 0;
        add_voter(why, names, name);
    }
    for (size_t i = 0; !clause && i < answer->line_count; i++) {
        const char *entry = answer->lines[i].what;
        if (reason_code(entry) != REASON_LOG_VOTED || reason_number(entry, "attempt") != row->attempt ||
            strcmp(reason_string(entry, "node").text, row->node) != 0)
            continue;
        why->fence = (uint64_t)MAX_OF(reason_number(entry, "fence"), 0);
        add_voter(why, names, fleet_node_name(api->fleet, &answer->lines[i].node));
    }
}

static void reply_why(struct api *api, struct answer *answer, const struct history_item *due)
{
    struct job *job = jobs_find(api->jobs, answer->job);
    struct control_reply reply = {.kind = CONTROL_REPLY_WHY};
    struct control_why *why = &reply.is.why;
    struct reason blackout = {0};
    struct api_row_texts texts;
    struct reason absence;
    struct voter_names voters;
    *why = nearest_due(job, answer->at_ms);
    why->job = answer->job;
    why->due_ms = answer->at_ms;
    why->triggered_ms = due && !due->key.due_ms ? history_triggered_ms(due) : answer->at_ms;
    why->owner = why->node = why->trigger_text = "";
    if (due) {
        struct control_run row = api_run_row(api, due, &texts);
        why->is_due = true;
        why->status = row.status;
        why->is_retrying = run_reply_is_retrying(&row);
        why->is_manual_retry = control_run_is_retry(&row);
        why->cause = row.cause;
        why->root = ledger_root_of(&row.root, row.count > 1 && row.has_due_time ? why->due_ms : 0);
        why->reason = row.reason;
        why->owner = row.owner;
        why->node = row.node;
        why->run = row.run;
        why->has_run = row.has_run;
        why->trigger = row.trigger;
        why->trigger_text = row.trigger_text;
        find_voters(api, answer, &row, &voters, why);
        const struct history_run *named = NULL;
        if (due->is_derived && answer->run_prefix[0] && api_find_run(answer, &named)) {
            why->run = named->run; // a run on every node has no id but those of its tasks
            why->has_run = true;
        }
    } else if (is_pruned(answer, job, why)) {
        absence = history_end_reason(&answer->history_end);
        why->reason = absence.packed;
    } else {
        absence = explain_absence(api, job, why);
        why->reason = absence.packed;
        if (job && job->row && why->is_due)
            blackout = blackout_explain(job, why->due_ms);
        if (blackout.packed[0])
            why->reason = blackout.packed;
    }
    answer_reply(api->answers, answer->client, &reply);
}

// Returns true if `node` owns the job, or if it scheduled, ran, skipped or logged anything for this due time.
static bool is_involved(struct api *api, const struct answer *answer, const struct history_item *due,
                        const struct node_id *node)
{
    const struct job *job = jobs_find(api->jobs, answer->job);
    struct owner_rank rank;
    for (size_t i = 0; i < answer->line_count; i++)
        if (!answer->lines[i].is_node_wide && node_id_equal(&answer->lines[i].node, node))
            return true; // the node wrote one of the lines that will be shown
    if (due && node_id_equal(&due->key.target, node))
        return true;
    if (!job || !job->row)
        return false;
    owner_rank(api->jobs, job, NULL, 0, &rank);
    return node_id_equal(&job->ownership.promised.node, node) ||
           (rank.count && node_id_equal(&rank.nodes[0], node)) || job->spec.is_per_node;
}

// Returns true if the same node logged the same entry within the last second, as happens when it rereads a
// record.
static bool is_repeated(const struct answer *answer, size_t index)
{
    const struct answer_line *line = &answer->lines[index];
    for (size_t i = index; i-- > 0 && line->at_ms - answer->lines[i].at_ms < 1000;)
        if (node_id_equal(&line->node, &answer->lines[i].node) &&
            strcmp(line->what, answer->lines[i].what) == 0)
            return true;
    return false;
}

// Returns true if `katydid why` should hide this event-log entry by default. Restarts and changes of owner
// are normally hidden, but are shown for a missed or lost run because they explain it.
static bool is_internal(const char *entry, enum ledger_status status)
{
    const bool is_routine = status != LEDGER_MISSED && status != LEDGER_LOST;
    switch (reason_code(entry)) {
    case REASON_LOG_REPLICAS:
        return true;
    case REASON_LOG_CLAIMED:
        return is_routine && reason_number(entry, "attempt") == 1;
    case REASON_LOG_FANOUT_CLAIMED:
    case REASON_LOG_DISCIPLINE_CHANGED:
    case REASON_LOG_ADDRESS_CHANGED:
    case REASON_LOG_FIRST_OWNER:
    case REASON_LOG_TOOK_OVER:
    case REASON_LOG_REACQUIRED_AFTER_RETURN:
    case REASON_LOG_REACQUIRED_AFTER_RECORDS:
    case REASON_LOG_AGENT_STARTED:
        return is_routine;
    default:
        return false;
    }
}

static void reply_lines(struct api *api, struct answer *answer, const struct history_item *due)
{
    struct api_row_texts texts;
    const enum ledger_status status = due ? api_run_row(api, due, &texts).status : LEDGER_OPEN;
    for (size_t i = 0; i < answer->line_count; i++) {
        const struct answer_line *line = &answer->lines[i];
        if (is_repeated(answer, i) || (line->is_node_wide && !is_involved(api, answer, due, &line->node)))
            continue;
        api_event_log_reply(api, answer, line, is_internal(line->what, status));
    }
}

// Finds the history entry that contains the run whose id the client gave. An id is unambiguous even if
// several entries have the same due time. Returns NULL if there is none.
static const struct history_item *find_named(const struct answer *answer)
{
    const struct history_item *due =
        answer->run_prefix[0] ? api_find_run(answer, &(const struct history_run *){0}) : NULL;
    while (due && due->is_task)
        due--;
    return due;
}

// Selects the history entry that `katydid why` explains. It prefers an entry at exactly the requested time,
// then an entry for a series of skipped due times that includes it, then the first entry within the requested
// second or minute. If no time was given, selects the newest entry in the past.
static const struct history_item *choose_due(const struct api *api, const struct answer *answer)
{
    const struct history_item *range = NULL, *closest = NULL; // `closest` is the earliest approximate match
    if (find_named(answer))
        return find_named(answer);
    for (size_t i = 0; i < answer->history.count; i++) {
        const struct history_item *due = &answer->history.items[i];
        int64_t time_ms = history_time_ms(due);
        if (due->is_task)
            continue;
        if (answer->at_ms ? time_ms == answer->at_ms && due->count == 1 : time_ms <= api->self->wall_ms)
            return due;
        if (answer->at_ms && due->count > 1 && time_ms <= answer->at_ms && answer->at_ms <= due->last_due_ms)
            range = due;
        bool is_event_match = due->key.due_ms == 0 && (is_near(answer->at_ms, time_ms) ||
                                                       is_near(answer->at_ms, history_triggered_ms(due)));
        if (answer->at_ms &&
            (is_event_match || (due->count == 1 && is_within_second(answer->at_ms, time_ms))))
            closest = due;
    }
    if (range || !closest)
        return range;
    // If the job was due at exactly the requested time but has no record of it, return NULL rather than the
    // record of a nearby time.
    return nearest_due(jobs_find(api->jobs, answer->job), answer->at_ms).is_due ? NULL : closest;
}

// Returns the most recent past due time, whether or not the ledger has a record of it.
static int64_t newest_ms(const struct api *api, const struct answer *answer, const struct history_item *due)
{
    const struct job *job = jobs_find(api->jobs, answer->job);
    int64_t recorded_ms = due ? MAX_OF(due->last_due_ms, history_time_ms(due)) : 0;
    const struct definition *definition = job ? jobs_definition(api->jobs, job) : NULL;
    const struct control_why why = nearest_due(definition ? job : NULL, api->self->wall_ms + 1);
    bool is_repeated_time = false; // after the clock went back, past due times are not run again
    for (size_t i = 0; job && i < job->trigger_count; i++)
        is_repeated_time |= fill_in_until_ms(api->ingest->schedule, &job->triggers[i]) != 0;
    if (job && !is_repeated_time && why.before_ms > recorded_ms &&
        why.before_ms > stamp_wall_ms(jobs_first_since(job)))
        return why.before_ms;
    return due ? history_time_ms(due) : api->self->wall_ms;
}

// Returns the row whose events are shown. A run on every node has none of its own, so this is the task that
// the client named, or else the first that failed, or else the first that is not ok, or else one that was
// retried.
static const struct history_item *choose_task(const struct api *api, const struct answer *answer,
                                              const struct history_item *run)
{
    if (!run || !run->is_derived)
        return run;
    const struct history_item *chosen =
        answer->run_prefix[0] ? api_find_run(answer, &(const struct history_run *){0}) : NULL;
    if (chosen)
        return chosen;
    chosen = run + 1;
    for (const struct history_item *task = chosen; task <= run + run->task_count; task++) {
        if (run_task_has_failed(tally_task(api->ingest, task).status) && !task->is_derived)
            return task;
        if (history_status(chosen) == LEDGER_OK &&
            (history_status(task) != LEDGER_OK || task->root.round.number) && !task->is_derived)
            chosen = task;
    }
    return chosen;
}

// Queries the runs after the requested time, once, because a run that was triggered then may have been
// recorded later. Returns false if there is nothing to query.
static bool query_later_runs(struct api *api, struct answer *answer)
{
    const struct job *job = jobs_find(api->jobs, answer->job);
    if (!answer->at_ms || answer->has_later_runs || !job || !job->row || !job->spec.has_event_trigger ||
        nearest_due(job, answer->at_ms).is_due || answer->at_ms > api->self->wall_ms)
        return false;
    struct effect_query query = {.kind = EFFECT_QUERY_DUE,
                                 .job = answer->job,
                                 .since_ms = answer->at_ms,
                                 .until_ms = api->self->wall_ms};
    answer->has_later_runs = true;
    history_deinit(&answer->history);
    peer_query_fleet(api->ingest, answer, &query);
    return true;
}

void api_why_done(struct api *api, struct answer *answer)
{
    api_merge_rounds(answer);
    tally_split(api->ingest, &answer->history);
    if (answer->stage == ANSWER_GATHERING)
        api_add_open_rows(api, answer, &answer->history);
    api_sort_history(api, answer, &answer->history);
    if (!answer->at_ms && !answer->run_prefix[0])
        api_keep_newest(api, answer, 1);
    const struct history_item *due = choose_due(api, answer);
    if (answer->stage == ANSWER_GATHERING) {
        if (due ? api_query_live_copy(api, answer) : query_later_runs(api, answer))
            return;
        if (!answer->at_ms) {
            answer->at_ms = newest_ms(api, answer, due);
            due = choose_due(api, answer);
        }
        if (due && due->count == 1)
            answer->at_ms = history_time_ms(due);
        query_event_log(api, answer, choose_task(api, answer, due));
        return;
    }
    const struct history_item *task = choose_task(api, answer, due);
    if (task && (task->run_count || task->skip != LEDGER_OPEN))
        add_due_lines(api, answer, task);
    reply_why(api, answer, due);
    if (due)
        api_reply_tasks(api, answer, due);
    reply_lines(api, answer, task);
    answer_finish(api->answers, answer, 0);
}
