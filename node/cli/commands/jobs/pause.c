// the `pause`, `resume` and `rm` commands.
#include <string.h>

#include "crdt/scope_match.h"
#include "node/calendar/trigger_error.h"
#include "node/cli/client/active_runs.h"
#include "node/cli/client/job_graph.h"
#include "node/cli/client/session.h"
#include "node/cli/commands.h"
#include "node/cli/options/option.h"
#include "node/cli/output/print.h"
#include "node/cli/output/typed_time_parser.h"
#include "node/os/clock.h"

static int put_and_print(const struct command_line *line, struct session *session, const char *what,
                         struct record_id id)
{
    const char *name = name_short_job(session->view.job);
    RETURN_IF_ERROR(session_put(session));
    if (session->is_printing)
        return COMMAND_DONE;
    if (command_line_has(line, "json"))
        document_print(
            json_pack("{s:s, s:s, s:o}", "name", name, "done", what, "record", document_hex(&id, sizeof id)));
    else
        print_line("%s %s", what, name);
    return COMMAND_DONE;
}

// Signs and submits a pause record for the session's job. The same kind of record resumes a job if it lists
// the pauses to end.
static int put_pause(const struct command_line *line, struct session *session, struct pause *pause)
{
    const struct definition *definition = &session->view.signed_.definition;
    pause->incarnation = definition->incarnation;
    pause->stamp = sign_stamp(&session->signer);
    memcpy(pause->namespace_name, definition->namespace_name, NAME_SIZE);
    memcpy(pause->name, definition->name, NAME_SIZE);
    struct record_id id = sign_pause(&session->signer, pause, session_add(session));
    return put_and_print(line, session, pause->lift_count ? "resumed" : "paused", id);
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

int commands_pause(const struct command_line *line)
{
    CLEANUP(session_close) struct session session = {0};
    struct pause pause = {.note = command_line_find(line, "note")};
    RETURN_IF_ERROR(read_end(line, &pause.until_ms));
    RETURN_IF_ERROR(session_open_job(line, SCOPE_PAUSE, &session));
    return put_pause(line, &session, &pause);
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

int commands_resume(const struct command_line *line)
{
    CLEANUP(session_close) struct session session = {0};
    struct hash ids[LIMIT_LIFTED_PAUSE_COUNT_MAX];
    size_t count = 0;
    RETURN_IF_ERROR(session_open_job(line, SCOPE_PAUSE, &session));
    RETURN_IF_ERROR(collect_pauses(&session, ids, &count));
    // A job can also be paused automatically, after repeated failures or when its rollout halts. This command
    // cannot detect such a pause, because it has no record and the node that schedules the job may be
    // unreachable. If the job has no other pause, the resume therefore lists the id of the job's definition,
    // which ends any automatic pause.
    const struct definition *definition = &session.view.signed_.definition;
    if (count == 0 && (definition->pause_after || definition->fanout.kind == SPREAD_ROLLING))
        ids[count++] = session.view.signed_.id.hash;
    if (count)
        return put_pause(line, &session, &(struct pause){.lifts = ids, .lift_count = count});
    print_notice("%s is not paused; nothing was done", name_short_job(session.view.job));
    if (session.is_printing)
        sign_print(NULL, 0);
    return COMMAND_DONE;
}

// Names the jobs that refer to the removed job by name.
static void notice_downstream(struct session *session)
{
    CLEANUP(graph_deinit) struct graph graph = {0};
    if (session->is_printing || graph_load(&graph, session) != COMMAND_DONE)
        return;
    for (const struct graph_job *job = graph.jobs; job && job < graph.jobs + graph.count; job++) {
        bool is_named = false;
        for (size_t i = 0; job->definition && i < job->definition->trigger_count; i++) {
            const struct definition_trigger *trigger = &job->definition->triggers[i];
            for (size_t k = 0; trigger->kind == DEFINITION_AFTER && k < trigger->job_count; k++)
                is_named |= strcmp(trigger->jobs[k], session->view.job) == 0;
        }
        if (is_named)
            print_notice("%s depends on %s and is now unhealthy; change it with `katydid set %s --after "
                         "JOB`, or remove it too",
                         name_short_job(job->name), name_short_job(session->view.job),
                         name_short_job(job->name));
    }
}

int commands_rm(const struct command_line *line)
{
    CLEANUP(session_close) struct session session = {0};
    RETURN_IF_ERROR(session_open_job(line, SCOPE_DEFINE, &session));
    const struct definition *definition = &session.view.signed_.definition;
    struct removal removal = {.incarnation = definition->incarnation + 1,
                              .stamp = sign_stamp(&session.signer)};
    memcpy(removal.namespace_name, definition->namespace_name, NAME_SIZE);
    memcpy(removal.name, definition->name, NAME_SIZE);
    const struct active_runs before = active_runs_fetch(&session.client, session.view.job);
    const struct active_join join = active_runs_find_join(&session.client, definition, NULL);
    struct record_id id = sign_removal(&session.signer, &removal, session_add(&session));
    RETURN_IF_ERROR(put_and_print(line, &session, "removed", id));
    // Ask again after the removal, so that a run which is just starting is included.
    const struct active_runs active = active_runs_fetch(&session.client, session.view.job);
    active_runs_notice(&active, session.view.job, ACTIVE_RUNS_REMOVED);
    active_runs_notice_retries(&before, session.view.job, ACTIVE_RUNS_REMOVED);
    active_runs_notice_join(&join, session.view.job);
    notice_downstream(&session);
    return COMMAND_DONE;
}
