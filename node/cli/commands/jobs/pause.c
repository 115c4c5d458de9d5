// the `pause`, `resume` and `rm` commands.
#include <stdlib.h>
#include <string.h>

#include "crdt/scope_match.h"
#include "node/calendar/trigger_error.h"
#include "node/cli/client/active_runs.h"
#include "node/cli/client/job_graph.h"
#include "node/cli/client/job_selection.h"
#include "node/cli/client/last_run.h"
#include "node/cli/client/seen_versions.h"
#include "node/cli/client/session.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/commands.h"
#include "node/cli/commands/batches/batches.h"
#include "node/cli/options/option.h"
#include "node/cli/output/print.h"
#include "node/cli/output/typed_time_parser.h"
#include "node/cli/validate/chain_edits.h"
#include "node/os/clock.h"
#include "proto/base/sorted_array.h"
#include "proto/reason/reason.h"

struct dropped {     // the waiting work that the removal of a job drops
    bool is_service; // the removal also stops its run
    struct active_join join;
};

struct change { // one command on all the jobs that its arguments select
    const struct command_line *line;
    struct session session;
    struct job_view_names names;
    const char *action; // the permission that the command needs
    int (*sign)(struct change *change, const struct job_view *view);
    bool *is_held;           // owned; for `resume`, one per name: the poison-job guard holds the job
    size_t at;               // position in `names` of the job that is being signed for
    const char *done;        // "paused", "resumed" or "removed"
    bool needs_only_names;   // see job_view.h
    struct pause pause;      // the options of `pause`
    int pause_status;        // a command_status; a pause that may not hold is still submitted
    bool awaits_rollout;     // for `resume`: the last job is a rolling one without a pause
    struct buffer lifted;    // owned; for `resume`, the ids of the pauses that it ends
    json_t *results;         // owned; one object per signed record
    struct dropped *dropped; // owned; for `rm`, one per name
};

static void change_deinit(struct change *change)
{
    free(change->dropped);
    free(change->is_held);
    buffer_deinit(&change->lifted);
    json_decref(change->results);
    job_selection_deinit(&change->names);
    session_close(&change->session);
}

static int select_jobs(struct change *change)
{
    struct session *session = &change->session;
    change->results = json_array();
    RETURN_IF_ERROR(session_open_signing(change->line, session));
    session->client.needs_only_names = change->needs_only_names;
    return job_selection_list(change->line, session, &change->names);
}

static int sign_job(void *context, const struct job_view *view)
{
    struct change *change = context;
    if (!view->row) // removed since it was selected
        return job_selection_refuse(name_short_job(view->job));
    RETURN_IF_ERROR(
        sign_check(&change->session.signer, change->action, view->signed_.definition.namespace_name, NULL));
    RETURN_IF_ERROR(change->sign(change, view));
    change->at++;
    return COMMAND_DONE;
}

// Signs a record for each selected job. Nothing is submitted yet, so an error changes no job.
static int sign_selected(struct change *change)
{
    struct session *session = &change->session;
    RETURN_IF_ERROR(job_view_each_of(&session->client, &session->trust, &change->names, sign_job, change));
    session->client.needs_only_names = false;
    return COMMAND_DONE;
}

static void add_result(struct change *change, struct record_id id)
{
    json_array_append_new(change->results,
                          json_pack("{s:s, s:s, s:o}", "name", name_short_job(change->names.list[change->at]),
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

// Signs a pause record for the job. The same kind of record resumes a job if it lists the pauses to
// end.
static void add_pause(struct change *change, const struct job_view *view, struct pause pause)
{
    struct session *session = &change->session;
    const struct definition *definition = &view->signed_.definition;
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

static int pause_job(struct change *change, const struct job_view *view)
{
    if (sign_has_later_add(&change->session.signer, &view->signed_.definition))
        change->pause_status =
            print_failure("the pause of %s may not hold: the agent lacks your last `add`, which "
                          "would end it; use another node, or `katydid rm`",
                          name_short_job(view->job));
    add_pause(change, view, change->pause);
    return COMMAND_DONE;
}

int commands_pause(const struct command_line *line)
{
    CLEANUP(change_deinit)
    struct change change = {.line = line, .action = SCOPE_PAUSE, .sign = pause_job, .done = "paused"};
    change.pause.note = command_line_find(line, "note");
    RETURN_IF_ERROR(read_end(line, &change.pause.until_ms));
    if (batch_ref_is_meant(line))
        return batches_change(line, TASK_CHANGE_PAUSE, change.pause.until_ms);
    RETURN_IF_ERROR(select_jobs(&change));
    RETURN_IF_ERROR(sign_selected(&change));
    RETURN_IF_ERROR(put_and_print(&change));
    return change.pause_status;
}

// Collects the ids of the job's pauses that the agent knows of. A resume ends only these, so a pause made
// concurrently on another node stays in effect.
static int collect_pauses(const struct session *session, const struct job_view *view,
                          struct hash ids[LIMIT_LIFTED_PAUSE_COUNT_MAX], size_t *ret_count)
{
    const struct control_job *row = view->row;
    *ret_count = 0;
    for (size_t i = 0; i < row->pause_count && i < LIMIT_LIFTED_PAUSE_COUNT_MAX; i++) {
        struct trust_pause pause;
        RETURN_IF_ERROR(trust_open_pause(&session->trust, view->job, row->pauses[i], &pause));
        ids[(*ret_count)++] = pause.id.hash;
        trust_close_pause(&pause);
    }
    return COMMAND_DONE;
}

// Asks the fleet which of the selected jobs the poison-job guard holds, since no record says so.
static int find_held(struct change *change)
{
    struct client *client = &change->session.client;
    const struct job_view_names *names = &change->names;
    const struct control_request one = {.kind = CONTROL_JOB, .job = names->list[0]},
                                 unhealthy = {.kind = CONTROL_JOBS, .failed = true};
    size_t at;
    change->is_held = base_alloc(names->count, sizeof *change->is_held);
    client_send(client, names->count == 1 ? &one : &unhealthy);
    for (struct control_reply reply; client_next(client, CONTROL_REPLY_JOB, &reply);)
        if (sorted_find(SORTED(names->list, names->count, sorted_by_text), reply.is.job.job, &at))
            change->is_held[at] = reason_find(reply.is.job.problem, REASON_QUARANTINED) ||
                                  reason_find(reply.is.job.problem, REASON_QUARANTINED_ON_NODE);
    return client_end(client);
}

static int resume_job(struct change *change, const struct job_view *view)
{
    struct hash ids[LIMIT_LIFTED_PAUSE_COUNT_MAX];
    size_t count = 0;
    RETURN_IF_ERROR(collect_pauses(&change->session, view, ids, &count));
    // A job can also be paused automatically, after repeated failures or when its rollout halts. This command
    // cannot detect such a pause, because it has no record and the node that schedules the job may be
    // unreachable. If the job has no other pause, the resume therefore lists the id of the job's definition,
    // which ends any automatic pause.
    const struct definition *definition = &view->signed_.definition;
    buffer_add(&change->lifted, ids, count * sizeof *ids);
    const bool is_held = change->is_held[change->at];
    change->awaits_rollout = count == 0 && !is_held && definition->fanout.kind == SPREAD_ROLLING;
    if (count == 0 && (is_held || definition->pause_after || definition->fanout.kind == SPREAD_ROLLING))
        ids[count++] = view->signed_.id.hash;
    if (count)
        add_pause(change, view, (struct pause){.lifts = ids, .lift_count = count});
    else
        print_notice("%s is not paused; nothing was done", name_short_job(view->job));
    return COMMAND_DONE;
}

// Fails if a job still has a pause, as when the agent's reply had no space for all of them.
static int check_resumed(void *context, const struct job_view *view)
{
    const struct change *change = context;
    struct hash ids[LIMIT_LIFTED_PAUSE_COUNT_MAX];
    size_t count = 0;
    if (view->row)
        RETURN_IF_ERROR(collect_pauses(&change->session, view, ids, &count));
    for (size_t i = 0; i < count; i++)
        if (!change->lifted.size || !memmem(change->lifted.data, change->lifted.size, &ids[i], sizeof *ids))
            return print_failure("%s has further pauses; repeat `katydid resume`", name_short_job(view->job));
    return COMMAND_DONE;
}

// A rollout whose last stage has failed has ended, so a resume does not repeat its tasks.
static void notice_ended_rollout(struct change *change)
{
    const char *job = change->names.list[0];
    const struct last_run last =
        last_run_fetch(&change->session.client, job, LEDGER_FAILED, clock_now_ms() + LAST_RUN_TIMEOUT_MS);
    if (last.count && !last.has_later && !reason_find(last.reason.packed, REASON_ROLLOUT_STOPPED) &&
        !reason_find(last.reason.packed, REASON_ROLLOUT_AWAITS_NODES))
        print_notice(
            "the last rollout of %s has ended, so none is resumed; `katydid retry %s` repeats the tasks "
            "that did not succeed",
            name_short_job(job), name_short_job(job));
}

int commands_resume(const struct command_line *line)
{
    CLEANUP(change_deinit)
    struct change change = {.line = line, .action = SCOPE_PAUSE, .sign = resume_job, .done = "resumed"};
    if (batch_ref_is_meant(line))
        return batches_change(line, TASK_CHANGE_RESUME, 0);
    RETURN_IF_ERROR(select_jobs(&change));
    RETURN_IF_ERROR(find_held(&change));
    RETURN_IF_ERROR(sign_selected(&change));
    if (change.awaits_rollout && change.names.count == 1)
        notice_ended_rollout(&change);
    RETURN_IF_ERROR(put_and_print(&change));
    if (change.session.is_printing)
        return COMMAND_DONE;
    return job_view_each_of(&change.session.client, &change.session.trust, &change.names, check_resumed,
                            &change);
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

static int remove_job(struct change *change, const struct job_view *view)
{
    struct session *session = &change->session;
    const struct definition *definition = &view->signed_.definition;
    struct record_id id;
    struct removal removal = sign_draft_job_removal(&session->signer, &view->signed_);
    RETURN_IF_ERROR(chain_edits_check(session, view, NULL));
    struct dropped *dropped = &change->dropped[change->at];
    dropped->is_service = definition_is_service(definition);
    dropped->join = active_runs_find_join(&session->client, definition, NULL);
    RETURN_IF_ERROR(sign_removal(&session->signer, &removal, session_add(session), &id));
    add_result(change, id);
    return COMMAND_DONE;
}

// Deletes a job that the user has added and the agent does not know, so that no host can submit it later.
static int remove_withheld(struct session *session, const char *typed)
{
    struct removal removal = {.stamp = sign_stamp(&session->signer)};
    char job[NAME_JOB_SIZE];
    if (job_selection_is_pattern(typed) || !name_split_job(typed, removal.namespace_name, removal.name))
        return COMMAND_DONE;
    const uint64_t own =
        seen_get(session->trust.seen, seen_key(SEEN_OWN_JOB, removal.namespace_name, removal.name));
    name_join_job(removal.namespace_name, removal.name, job);
    RETURN_IF_ERROR(session_find_job(session, job));
    if (session->view.row || own <= session->view.dead_incarnation)
        return COMMAND_DONE;
    RETURN_IF_ERROR(nodes_load(session));
    if (nodes_are_partial(session) || session->is_printing)
        return COMMAND_DONE;
    RETURN_IF_ERROR(sign_removal(&session->signer, &removal, session_add(session), NULL));
    RETURN_IF_ERROR(session_put(session));
    print_notice("the agent never stored your last `add` of %s, which can now no longer take effect", typed);
    return COMMAND_DONE;
}

int commands_rm(const struct command_line *line)
{
    CLEANUP(change_deinit)
    struct change change = {.line = line,
                            .action = SCOPE_DEFINE,
                            .sign = remove_job,
                            .done = "removed",
                            .needs_only_names = true};
    CLEANUP(graph_deinit) struct graph graph = {0};
    const int status = select_jobs(&change);
    for (size_t i = 0; status == COMMAND_NOT_FOUND && i < line->argument_count; i++)
        RETURN_IF_ERROR(remove_withheld(&change.session, line->arguments[i]));
    RETURN_IF_ERROR(status);
    change.dropped = base_alloc(change.names.count, sizeof *change.dropped);
    RETURN_IF_ERROR(sign_selected(&change));
    AUTO_FREE struct active_runs *before = active_runs_fetch_each(&change.session.client, &change.names);
    RETURN_IF_ERROR(put_and_print(&change));
    const bool has_graph = graph_load(&graph, &change.session) == COMMAND_DONE;
    // Ask again after the removal, so that a run which is just starting is included.
    AUTO_FREE struct active_runs *after = active_runs_fetch_each(&change.session.client, &change.names);
    for (size_t i = 0; i < change.names.count; i++) {
        const char *job = change.names.list[i];
        if (!change.dropped[i].is_service)
            active_runs_notice(&after[i], job, ACTIVE_RUNS_REMOVED);
        active_runs_notice_retries(&before[i], job, ACTIVE_RUNS_REMOVED);
        active_runs_notice_join(&change.dropped[i].join, job);
        if (has_graph)
            notice_downstream(&graph, job);
    }
    return COMMAND_DONE;
}
