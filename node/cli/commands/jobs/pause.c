// the `pause`, `resume` and `rm` commands.
#include <stdlib.h>
#include <string.h>

#include "crdt/scope_match.h"
#include "node/calendar/trigger_error.h"
#include "node/cli/client/active_runs.h"
#include "node/cli/client/job_graph.h"
#include "node/cli/client/job_selection.h"
#include "node/cli/client/session.h"
#include "node/cli/commands.h"
#include "node/cli/commands/batches/batches.h"
#include "node/cli/options/option.h"
#include "node/cli/output/print.h"
#include "node/cli/output/typed_time_parser.h"
#include "node/ledger/definition_validator.h"
#include "node/os/clock.h"

struct dropped {     // the waiting work that the removal of a job drops
    bool is_service; // the removal also stops its run
    struct active_runs runs;
    struct active_join join;
};

struct change { // one command on all the jobs that its arguments select
    const struct command_line *line;
    struct session session;
    struct job_view_names names;
    bool wants_health;       // of a single job, which costs a query of the fleet
    const char *done;        // "paused", "resumed" or "removed"
    bool needs_only_names;   // see job_view.h
    struct pause pause;      // the options of `pause`
    json_t *results;         // owned; one object per signed record
    struct dropped *dropped; // owned; for `rm`, one per name
    size_t dropped_count, dropped_capacity;
};

static void change_deinit(struct change *change)
{
    free(change->dropped);
    json_decref(change->results);
    job_selection_deinit(&change->names);
    session_close(&change->session);
}

// Selects the jobs and signs a record for each. Nothing is submitted yet, so an error changes no job.
static int sign_selected(struct change *change, const char *action, int (*sign)(struct change *))
{
    struct session *session = &change->session;
    change->results = json_array();
    RETURN_IF_ERROR(session_open_signing(change->line, session));
    session->client.needs_only_names = change->needs_only_names;
    RETURN_IF_ERROR(job_selection_list(change->line, session, &change->names));
    session->client.wants_health = change->wants_health && change->names.count == 1;
    for (size_t i = 0; i < change->names.count; i++) {
        job_view_close(&session->view);
        RETURN_IF_ERROR(
            job_view_open(&session->client, &session->trust, change->names.list[i], &session->view));
        RETURN_IF_ERROR(
            sign_check(&session->signer, action, session->view.signed_.definition.namespace_name, NULL));
        RETURN_IF_ERROR(sign(change));
    }
    session->client.needs_only_names = false;
    return COMMAND_DONE;
}

static void add_result(struct change *change, struct record_id id)
{
    json_array_append_new(change->results,
                          json_pack("{s:s, s:s, s:o}", "name", name_short_job(change->session.view.job),
                                    "done", change->done, "record", document_hex(&id, sizeof id)));
}

static void print_results(const struct change *change)
{
    for (size_t i = 0; i < json_array_size(change->results); i++)
        print_line("%s %s", change->done, result_text(json_array_get(change->results, i), "name"));
}

static int put_and_print(struct change *change)
{
    RETURN_IF_ERROR(session_put(&change->session));
    if (!change->session.is_printing)
        RESULT_SHOW(json_incref(change->results), print_results(change));
    return COMMAND_DONE;
}

// Signs a pause record for the session's job. The same kind of record resumes a job if it lists the pauses to
// end.
static void add_pause(struct change *change, struct pause pause)
{
    struct session *session = &change->session;
    const struct definition *definition = &session->view.signed_.definition;
    pause.incarnation = definition->incarnation;
    pause.stamp = sign_stamp(&session->signer);
    memcpy(pause.namespace_name, definition->namespace_name, NAME_SIZE);
    memcpy(pause.name, definition->name, NAME_SIZE);
    add_result(change, sign_pause(&session->signer, &pause, session_add(session)));
}

// Reads the end of the pause from --until TIME or --for DUR. With neither, the pause lasts until the job is
// resumed.
static int read_end(const struct command_line *line, int64_t *ret_until_ms)
{
    const char *length = command_line_find(line, "for");
    struct trigger_error error;
    uint64_t length_ms = 0;
    if (!length)
        return option_future(line, "until", ret_until_ms);
    if (command_line_has(line, "until"))
        return print_usage("--until cannot be combined with --for");
    if (!typed_time_parse_duration(length, &length_ms, &error))
        return print_usage("--for %s: %s", length, error.text);
    if (length_ms == 0)
        return print_usage("--for %s: must be greater than 0; use a duration like 90s or 5m", length);
    *ret_until_ms = clock_wall_ms() + (int64_t)length_ms;
    return COMMAND_DONE;
}

static int pause_job(struct change *change)
{
    add_pause(change, change->pause);
    return COMMAND_DONE;
}

int commands_pause(const struct command_line *line)
{
    CLEANUP(change_deinit) struct change change = {.line = line, .done = "paused"};
    change.pause.note = command_line_find(line, "note");
    RETURN_IF_ERROR(read_end(line, &change.pause.until_ms));
    if (batch_ref_is_meant(line))
        return batches_change(line, TASK_CHANGE_PAUSE, change.pause.until_ms);
    RETURN_IF_ERROR(sign_selected(&change, SCOPE_PAUSE, pause_job));
    return put_and_print(&change);
}

// Collects the ids of the job's pauses that the agent knows of. A resume ends only these, so a pause made
// concurrently on another node stays in effect.
static int collect_pauses(const struct session *session, struct hash ids[LIMIT_LIFTED_PAUSE_COUNT_MAX],
                          size_t *ret_count)
{
    const struct control_job *row = session->view.row;
    *ret_count = 0;
    for (size_t i = 0; i < row->pause_count && i < LIMIT_LIFTED_PAUSE_COUNT_MAX; i++) {
        struct trust_pause pause;
        RETURN_IF_ERROR(trust_open_pause(&session->trust, session->view.job, row->pauses[i], &pause));
        ids[(*ret_count)++] = pause.id.hash;
        trust_close_pause(&pause);
    }
    return COMMAND_DONE;
}

static int resume_job(struct change *change)
{
    const struct job_view *view = &change->session.view;
    struct hash ids[LIMIT_LIFTED_PAUSE_COUNT_MAX];
    size_t count = 0;
    RETURN_IF_ERROR(collect_pauses(&change->session, ids, &count));
    // A job can also be paused automatically, after repeated failures or when its rollout halts. This command
    // cannot detect such a pause, because it has no record and the node that schedules the job may be
    // unreachable. If the job has no other pause, the resume therefore lists the id of the job's definition,
    // which ends any automatic pause.
    const struct definition *definition = &view->signed_.definition;
    const bool is_held = reason_find(view->row->problem, REASON_QUARANTINED) ||
                         reason_find(view->row->problem, REASON_QUARANTINED_ON_NODE);
    if (count == 0 && (is_held || definition->pause_after || definition->fanout.kind == SPREAD_ROLLING))
        ids[count++] = view->signed_.id.hash;
    if (count)
        add_pause(change, (struct pause){.lifts = ids, .lift_count = count});
    else
        print_notice("%s is not paused; nothing was done", name_short_job(view->job));
    return COMMAND_DONE;
}

// Fails if a job still has a pause, as when the agent's reply had no space for all of them.
static int check_resumed(struct change *change)
{
    struct session *session = &change->session;
    int status = COMMAND_DONE;
    session->client.wants_health = false;
    for (size_t i = 0; !session->is_printing && i < change->names.count; i++) {
        job_view_close(&session->view);
        RETURN_IF_ERROR(
            job_view_open(&session->client, &session->trust, change->names.list[i], &session->view));
        if (session->view.row->pause_count)
            status = print_failure("%s has further pauses; repeat `katydid resume`",
                                   name_short_job(session->view.job));
    }
    return status;
}

int commands_resume(const struct command_line *line)
{
    CLEANUP(change_deinit) struct change change = {.line = line, .done = "resumed", .wants_health = true};
    if (batch_ref_is_meant(line))
        return batches_change(line, TASK_CHANGE_RESUME, 0);
    RETURN_IF_ERROR(sign_selected(&change, SCOPE_PAUSE, resume_job));
    RETURN_IF_ERROR(put_and_print(&change));
    return check_resumed(&change);
}

// Names the jobs that refer to the removed job by name.
static void notice_downstream(const struct graph *graph, const char *removed)
{
    for (const struct graph_job *job = graph->jobs; job && job < graph->jobs + graph->count; job++) {
        bool is_named = false;
        for (size_t i = 0; job->definition && i < job->definition->trigger_count; i++) {
            const struct definition_trigger *trigger = &job->definition->triggers[i];
            for (size_t k = 0; trigger->kind == DEFINITION_AFTER && k < trigger->job_count; k++)
                is_named |= strcmp(trigger->jobs[k], removed) == 0;
        }
        if (is_named)
            print_notice("%s depends on %s and is now unhealthy; change it with `katydid set %s --after "
                         "JOB`, or remove it too",
                         name_short_job(job->name), name_short_job(removed), name_short_job(job->name));
    }
}

static int remove_job(struct change *change)
{
    struct session *session = &change->session;
    const struct definition *definition = &session->view.signed_.definition;
    if (definition->incarnation == INT64_MAX)
        return print_failure("%s: %s", name_short_job(session->view.job),
                             reason_text(validator_check(definition).packed).text);
    struct removal removal = {.incarnation = definition->incarnation + 1,
                              .schedule_version = definition->schedule_version,
                              .stamp = sign_stamp(&session->signer)};
    memcpy(removal.namespace_name, definition->namespace_name, NAME_SIZE);
    memcpy(removal.name, definition->name, NAME_SIZE);
    struct dropped *dropped = APPEND(change->dropped, change->dropped_count, change->dropped_capacity);
    dropped->is_service = definition_is_service(definition);
    dropped->runs = active_runs_fetch(&session->client, session->view.job);
    dropped->join = active_runs_find_join(&session->client, definition, NULL);
    add_result(change, sign_removal(&session->signer, &removal, session_add(session)));
    return COMMAND_DONE;
}

int commands_rm(const struct command_line *line)
{
    CLEANUP(change_deinit) struct change change = {.line = line, .done = "removed", .needs_only_names = true};
    CLEANUP(graph_deinit) struct graph graph = {0};
    RETURN_IF_ERROR(sign_selected(&change, SCOPE_DEFINE, remove_job));
    RETURN_IF_ERROR(put_and_print(&change));
    const bool has_graph = graph_load(&graph, &change.session) == COMMAND_DONE;
    for (size_t i = 0; i < change.dropped_count; i++) {
        const char *job = change.names.list[i];
        // Ask again after the removal, so that a run which is just starting is included.
        const struct active_runs active = active_runs_fetch(&change.session.client, job);
        if (!change.dropped[i].is_service)
            active_runs_notice(&active, job, ACTIVE_RUNS_REMOVED);
        active_runs_notice_retries(&change.dropped[i].runs, job, ACTIVE_RUNS_REMOVED);
        active_runs_notice_join(&change.dropped[i].join, job);
        if (has_graph)
            notice_downstream(&graph, job);
    }
    return COMMAND_DONE;
}
