// the `add` command. Converts the options to the same tree that parsing a job file produces, so that options
// and job files have the same keys and error messages.
#include <string.h>

#include "crdt/scope_match.h"
#include "node/calendar/text/explain.h"
#include "node/cli/client/active_runs.h"
#include "node/cli/client/job_view.h"
#include "node/cli/client/revoked_changes.h"
#include "node/cli/client/session.h"
#include "node/cli/client/trigger_view.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/commands.h"
#include "node/cli/commands/jobs/rollout_view.h"
#include "node/cli/files/attachments.h"
#include "node/cli/files/file_changes.h"
#include "node/cli/jobfile/add_options.h"
#include "node/cli/jobfile/due_time_preview.h"
#include "node/cli/jobfile/job_change.h"
#include "node/cli/jobfile/job_spread_syntax.h"
#include "node/cli/jobfile/job_time.h"
#include "node/cli/keys/keystore.h"
#include "node/cli/output/print.h"
#include "node/cli/output/wrap.h"
#include "node/cli/validate/dependency_cycle.h"
#include "node/cli/validate/join_key.h"
#include "node/cli/validate/preflight_warnings.h"
#include "node/cli/validate/resource_demand.h"
#include "node/cli/validate/upstream_warnings.h"
#include "node/cli/validate/voter_advice.h"
#include "node/os/clock.h"

enum {
    NEXT_COUNT = 3,
};

// Builds `job` from the command line and runs every check that does not need the fleet.
static int read_job(const struct command_line *line, const char *zone, struct arena *arena,
                    struct job_schema_job *job)
{
    struct job_schema_context context = {
        .zone = zone,
        .user = "",
        .now_ms = clock_wall_ms(),
    };
    struct job_file_error error;
    struct job_file_node *map = job_file_map(arena);
    char name[NAME_JOB_SIZE];
    *job = (struct job_schema_job){0};
    RETURN_IF_ERROR(job_view_name(command_line_argument(line, 0), name));
    if (!name_split_job(name, job->definition.namespace_name, job->definition.name))
        return COMMAND_USAGE;
    RETURN_IF_ERROR(add_options_read(line, NULL, arena, map));
    RETURN_IF_ERROR(add_options_read_input(line, arena, map));
    if (!job_schema_read(map, &context, arena, job, &error))
        return add_options_print_error(&error);
    return rollout_view_check_options(line, &job->definition);
}

static void print_next(const struct preview *preview, const char *title)
{
    bool will_run = false;
    int64_t now_ms = clock_wall_ms(), due_ms = now_ms;
    int count = 0;
    for (; count < NEXT_COUNT && preview_next(preview, due_ms, &due_ms); count++) {
        preview_print(preview, count ? "    " : title, due_ms, now_ms);
        will_run |= !preview_blackout_end_ms(preview, due_ms);
    }
    if (count && !will_run)
        print_line("      %s", preview_outside(preview, preview->zone.zone, due_ms).text);
}

static json_t *next_document(const struct preview *preview)
{
    json_t *times = json_array();
    int64_t due_ms = clock_wall_ms();
    for (int i = 0; i < NEXT_COUNT && preview_next(preview, due_ms, &due_ms); i++)
        json_array_append_new(times, document_time(due_ms));
    return times;
}

static bool is_once(const struct definition *definition)
{
    return definition->trigger_count == 1 && definition->triggers[0].kind == DEFINITION_AT &&
           definition->triggers[0].instant_count == 1;
}

// Says how the runs of several upstream jobs are paired, which the user may not have chosen.
static void print_joins(const struct definition *definition)
{
    struct zone_file zone;
    char words[EXPLAIN_TEXT_SIZE], why[ZONE_FILE_WHY_SIZE];
    for (size_t i = 0; i < definition->trigger_count; i++) {
        if (!definition->triggers[i].all || !zone_file_open_typed(job_time_zone_name(definition), &zone, why))
            continue;
        trigger_view_explain(definition, i, zone.zone, words);
        wrap_field("when  ", "%s", words + strlen("when "));
    }
}

static void print_added(const struct command_line *line, const struct job_schema_job *job,
                        const struct preview *preview, const char *name)
{
    const struct definition *definition = &job->definition;
    const char *at = command_line_find(line, "at");
    char fanout[JOB_SPREAD_TEXT_SIZE], catch_up[EXPLAIN_TEXT_SIZE];
    int64_t second;
    job_spread_explain(definition, fanout);
    print_line("added %s, to run as %s", name, definition->user);
    if (job->needs_zone && !job->has_zone)
        print_line("zone  %s (this machine's; use --zone to change it)", definition->zone);
    for (size_t i = 0; !command_line_has(line, "where") && i < definition->where.count; i++)
        print_line("where %s=%s (your key is limited to such nodes)", definition->where.items[i].key,
                   definition->where.items[i].value);
    if (fanout[0])
        print_line("runs  %s", fanout);
    if (definition->guarantee == DEFINITION_AT_MOST_ONCE)
        print_line("runs  at most once, and only if a majority of the voters agrees");
    if (!definition->trigger_count)
        print_line("when  no trigger; start it with `katydid run %s`", name);
    if (definition_is_service(definition))
        print_line("when  now, and again whenever it ends; `katydid pause %s` stops it", name);
    if (definition_find_stream(definition))
        print_line("when  for each line of the stream");
    uint32_t rate = DEFINITION_RATE_NONE;
    for (size_t i = 0; i < definition->trigger_count; i++)
        rate = MIN_OF(rate, definition_rate(definition, &definition->triggers[i]));
    if (rate != DEFINITION_RATE_NONE)
        print_line("rate  up to %u runs an hour%s; further runs wait (--rate)", rate,
                   definition->rate ? "" : ", because nodes can trigger it");
    if (definition->script)
        print_line("runs  a copy of the script (%zu bytes); `katydid set %s --script FILE` updates it",
                   strlen(definition->script), name);
    if (definition->files.attached.size_bytes)
        print_line("files a copy (%s); `katydid set %s --attach PATH` replaces it",
                   print_size(definition->files.attached.size_bytes).text, name);
    print_joins(definition);
    if (is_once(definition) && definition->triggers[0].instants_ms[0] == stamp_wall_ms(definition->since) + 1)
        print_line("once  now");
    print_next(preview, is_once(definition) ? "once" : "next");
    trigger_view_catch_up(definition, preview_period_ms(preview, clock_wall_ms()), catch_up);
    if (catch_up[0])
        print_line("late  %s (--catch-up)", catch_up);
    if (at && is_once(definition) && typed_time_parse_clock(at, &second))
        print_line("note  to run it every day: katydid set %s --daily %s", name, at);
}

// Warns if the new job cannot run yet. This is not an error, because its node or script may be installed
// later.
static void warn_preflight(struct session *session, const struct definition *definition, const char *name)
{
    CLEANUP(warnings_deinit) struct warnings warnings = {0};
    size_t node_count = warnings_check_local(&warnings, session, definition);
    warnings_check_remote(&warnings, session, definition);
    if (definition->guarantee == DEFINITION_AT_MOST_ONCE)
        voter_advice_notice_risk(&session->client);
    else if (node_count > 1 && definition->spread == DEFINITION_SPREAD_ONE &&
             keystore_mark_noted(session->trust.keys))
        RESULT_HINT(print_line("note  each side of a network partition runs the job%s",
                               definition_is_service(definition) ? "" : "; --at-most-once prevents that"));
    session_notice_problem(session, name);
}

static int add_to_fleet(const struct command_line *line, struct job_schema_job *job,
                        const struct preview *preview, struct arena *arena)
{
    CLEANUP(attachments_deinit) struct attachments attachments = {0};
    CLEANUP(session_close) struct session session = {0};
    char name[NAME_JOB_SIZE];
    const struct definition *definition = &job->definition;
    name_join_job(definition->namespace_name, definition->name, name);
    RETURN_IF_ERROR(session_open_signing(line, &session));
    RETURN_IF_ERROR(sign_fill_user(&session.signer, &job->definition));
    RETURN_IF_ERROR(sign_fit_definition(&session.signer, &job->definition, arena));
    RETURN_IF_ERROR(nodes_fit_pin(&session, NULL, &job->definition));
    revoked_changes_notice_job(&session, &job->definition);
    RETURN_IF_ERROR(session_find_job(&session, name));
    if (session.view.row)
        return print_failure(
            "job %s already exists; change it with `katydid set %s`, `katydid edit` or `katydid apply`",
            name_short_job(name), name_short_job(name));
    RETURN_IF_ERROR(join_key_choose(job, 1, &session, arena));
    RETURN_IF_ERROR(upstream_warnings_print(job, 1, &session));
    RETURN_IF_ERROR(cycle_check(&session, definition));
    RETURN_IF_ERROR(voter_advice_check_job(&session, definition));
    RETURN_IF_ERROR(demand_check(&session, definition));
    RETURN_IF_ERROR(attachments_upload(&attachments, &session, definition,
                                       (struct attachments_origin){.prefix = job->attach_prefix}));
    const struct active_runs active =
        session.view.dead_incarnation ? active_runs_fetch(&session.client, name) : (struct active_runs){0};
    job_change_set_first(&job->definition, session.view.dead_incarnation + 1, sign_stamp(&session.signer));
    add_options_keep_due(line, &job->definition, arena);
    struct record_id id;
    RETURN_IF_ERROR(
        sign_definition(&session.signer, &job->definition, GATE_TYPED, session_add(&session), &id));
    RETURN_IF_ERROR(session_put(&session));
    file_changes_remember(&session, job);
    int status = attachments_replicate(&attachments, &session.client);
    json_auto_t *document = json_object();
    RESULT_ADD(document,
               json_pack("{s:s, s:o, s:o, s:o}", "name", name_short_job(name), "incarnation",
                         document_number(definition->incarnation), "record", document_hex(&id, sizeof id),
                         "next", next_document(preview)),
               print_added(line, job, preview, name_short_job(name)));
    active_runs_notice(&active, name, ACTIVE_RUNS_RECREATED);
    warn_preflight(&session, definition, name);
    if (status == COMMAND_DONE && command_line_has(line, "wait-rollout"))
        status = rollout_view_wait(&session, name, definition->release, document);
    RESULT_FINISH(json_incref(document));
    return status;
}

int commands_add(const struct command_line *line)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct job_schema_job job;
    const struct zone_file zone = zone_file_local();
    CLEANUP(preview_close) struct preview preview = {0};
    struct preview_error error;
    RETURN_IF_ERROR(read_job(line, zone.name, &arena, &job));
    if (preview_open_definition(&job.definition, job_time_zone_name(&job.definition), &preview, &error))
        return print_failure("%s", error.error.text);
    RETURN_IF_ERROR(add_options_check_future(line, &preview, &job.definition, "added"));
    RETURN_IF_ERROR(attachments_hash(&job, &arena));
    return add_to_fleet(line, &job, &preview, &arena);
}
