// the `show` command, which prints one job in detail, and `export`, which prints all jobs as a job file.
#include <stdio.h>
#include <string.h>

#include "crdt/hlc_stamp.h"
#include "crdt/scope_match.h"
#include "node/cli/client/exported_jobs.h"
#include "node/cli/client/job_selection.h"
#include "node/cli/client/job_view.h"
#include "node/cli/client/session.h"
#include "node/cli/commands.h"
#include "node/cli/commands/jobs/rollout_view.h"
#include "node/cli/jobfile/job_set_loader.h"
#include "node/cli/jobfile/job_yaml_export.h"
#include "node/cli/output/local_time.h"
#include "node/cli/output/print.h"
#include "node/cli/output/terminal_escaping.h"
#include "node/cli/output/wrap.h"
#include "node/io/json/reply_json.h"
#include "node/os/clock.h"
#include "proto/reason/reason.h"

// ---- show ----

static struct print_text describe_next(const struct control_job *row, const struct zone *zone, int64_t now_ms)
{
    if (row->paused || row->next_ms == 0)
        return print_format(row->paused ? "paused" : "-");
    return print_format("%s (%s)", local_time_short(zone, row->next_ms, now_ms).text,
                        print_relative(row->next_ms, now_ms).text);
}

struct display {
    const struct trust *trust;
    const struct job_view *view;
    struct zone_file zone;
    int64_t now_ms;
};

static struct print_text time_of(const struct display *display, int64_t at_ms)
{
    return local_time_short(display->zone.zone, at_ms, display->now_ms);
}

// Prints a line unchanged if it fits the terminal, and word-wraps it otherwise. Wrapping is avoided where
// possible because it alters whitespace, which is significant in a job's command.
static void print_fitting(struct bytes line)
{
    AUTO_FREE char *text = print_new("%.*s", (int)line.size - 1, (const char *)line.data);
    size_t indent = strspn(text, " ");
    if (terminal_width(text) > terminal_columns(stdout))
        wrap_line(print_format("%*s", (int)indent, "").text, text + indent, indent + 4);
    else
        print_lines(line);
}

// Appends the doubts about `version`, which is the present or a conflicting one. Only the agent says what
// conflicts, so a version that the present one may have replaced is unproven.
static void add_author(const struct display *display, const struct trust_definition *version,
                       struct buffer *yaml)
{
    const struct definition *job = &version->definition, *present = &display->view->signed_.definition;
    struct gate_origin origin = gate_origin_of_base(display->trust, version);
    origin.is_outdated &= version == &display->view->signed_; // a conflict has lost to a later stamp
    origin.is_unproven = job->incarnation != present->incarnation || job->version != present->version;
    exported_print_author(display->trust, &origin, yaml);
}

static void print_definition(const struct display *display, const struct trust_definition *version)
{
    CLEANUP(buffer_deinit) struct buffer yaml = {0};
    struct print_text shown = print_format("%s", name_short_job(display->view->job));
    print_shorten_names(shown.text);
    job_yaml_print_brief(&version->definition, shown.text, &yaml);
    add_author(display, version, &yaml);
    for (size_t at = 0, size; at < yaml.size; at += size) {
        const uint8_t *end = memchr(yaml.data + at, '\n', yaml.size - at);
        size = (size_t)(end - yaml.data) + 1 - at;
        print_fitting(bytes_of(yaml.data + at, size));
    }
}

static void print_signature(const struct display *display)
{
    const struct trust_definition *definition = &display->view->signed_;
    wrap_field("signed    ", "by %s, %s (version %llu)%s%s", definition->signer,
               time_of(display, stamp_wall_ms(definition->definition.stamp)).text,

               (unsigned long long)definition->definition.version,
               definition->permission ? "; does not run: " : "",
               definition->permission ? permission_text(definition->permission) : "");
}

static void print_pause(const struct display *display, const char *by, const struct pause *pause)
{
    wrap_field("paused    ", "by %s, %s%s%s%s%s", by, time_of(display, stamp_wall_ms(pause->stamp)).text,
               pause->until_ms ? " until " : "",
               pause->until_ms ? time_of(display, pause->until_ms).text : "", pause->note ? ": " : "",
               pause->note ? pause->note : "");
}

static json_t *pause_document(const struct trust_pause *signed_)
{
    const struct pause *pause = &signed_->pause;
    return json_pack("{s:o, s:o, s:o, s:o, s:o}", "id", document_hex(&signed_->id, sizeof signed_->id), "by",
                     document_text(signed_->signer), "at", document_time(stamp_wall_ms(pause->stamp)),
                     "until", document_time(pause->until_ms), "note", document_text_or_null(pause->note));
}

static int show_pauses(const struct display *display, json_t *list)
{
    const struct control_job *row = display->view->row;
    for (size_t i = 0; i < row->pause_count; i++) {
        struct trust_pause pause;
        RETURN_IF_ERROR(trust_open_pause(display->trust, display->view->job, row->pauses[i], &pause));
        RESULT_ADD(list, pause_document(&pause), print_pause(display, pause.signer, &pause.pause));
        trust_close_pause(&pause);
    }
    return COMMAND_DONE;
}

static void print_conflict(const struct display *display, const struct trust_definition *other)
{
    wrap_field("conflict  ", "%s also saved a version %llu (%s); it is not in effect:", other->signer,
               (unsigned long long)other->definition.version,
               time_of(display, stamp_wall_ms(other->definition.stamp)).text);
    print_definition(display, other);
}

static json_t *definition_document(const struct display *display, const struct trust_definition *signed_)
{
    CLEANUP(buffer_deinit) struct buffer yaml = {0};
    job_yaml_print(&signed_->definition, name_short_job(display->view->job), &yaml);
    add_author(display, signed_, &yaml);
    return json_pack(
        "{s:o, s:o, s:o, s:o, s:o}", "record", document_hex(&signed_->id, sizeof signed_->id), "version",
        document_number(signed_->definition.version), "by", document_text(signed_->signer), "at",
        document_time(stamp_wall_ms(signed_->definition.stamp)), "yaml", document_bytes(buffer_view(&yaml)));
}

static int show_conflicts(const struct display *display, json_t *list)
{
    const struct control_job *row = display->view->row;
    for (size_t i = 0; i < row->conflict_count; i++) {
        struct trust_definition other;
        RETURN_IF_ERROR(trust_open_definition(display->trust, display->view->job, row->conflicts[i], &other));
        RESULT_ADD(list, definition_document(display, &other), print_conflict(display, &other));
        trust_close_definition(&other);
    }
    if (row->conflict_total > row->conflict_count)
        print_notice("%s has %u conflicting versions, too large to show all; see `katydid history --diff`",
                     name_short_job(display->view->job), row->conflict_total);
    return COMMAND_DONE;
}

static void print_owners(const struct control_job *row)
{
    AUTO_FREE char *replicas = print_commas(row->replicas, row->replica_count);
    wrap_field("owner     ", "%s%s%s%s", row->owner[0] ? row->owner : "none",
               replicas[0] ? " (history on " : "", replicas, replicas[0] ? ")" : "");
}

static void print_stream(const struct display *display, const struct control_stream *stream)
{
    wrap_field("stream    ", "on %s: %s", stream->node,
               job_view_describe_lines(stream, display->zone.zone, display->now_ms).text);
    if (stream->last_error_ms)
        wrap_field("          ", "standard error, %s: %s", time_of(display, stream->last_error_ms).text,
                   stream->last_error);
}

static void print_job(const struct display *display)
{
    const struct control_job *row = display->view->row;
    print_definition(display, &display->view->signed_);
    printf("\n");
    print_owners(row);
    rollout_view_print(&row->rollout);
    if (!row->rollout.state)
        wrap_field("next      ", "%s", describe_next(row, display->zone.zone, display->now_ms).text);
    if (row->last_task_count)
        wrap_field("last      ", "%s %s: %s", ledger_status_text(row->last_status),
                   time_of(display, row->last_due_ms).text, reason_text(row->last_reason).text);
    else if (row->is_unknown)
        wrap_field("last      ", "%s", "unknown: a node that runs the job did not answer");
    else if (row->last_due_ms)
        wrap_field("last      ", "%s %s%s%s", ledger_status_text(row->last_status),
                   time_of(display, row->last_due_ms).text,
                   row->is_last_incomplete ? " on one node; `katydid runs` shows the others" : "",
                   row->running ? "; running now" : "");
    if (row->retry_ms)
        wrap_field("retry     ", "pending, at %s", time_of(display, row->retry_ms).text);
    for (size_t i = 0; i < row->stream_count; i++)
        print_stream(display, &row->streams[i]);
    print_signature(display);
    if (row->problem[0])
        wrap_field("problem   ", "%s", reason_text(row->problem).text);
}

static int show_job(const struct display *display)
{
    const struct job_view *view = display->view;
    json_auto_t *object = reply_json(&view->reply, NULL), *pauses = json_array(), *conflicts = json_array();
    RESULT_ADD(object,
               json_pack("{s:o, s:O, s:O}", "definition", definition_document(display, &view->signed_),
                         "pauses", pauses, "conflicts", conflicts),
               print_job(display));
    RETURN_IF_ERROR(show_pauses(display, pauses));
    RETURN_IF_ERROR(show_conflicts(display, conflicts));
    RESULT_FINISH(json_incref(object));
    return COMMAND_DONE;
}

int commands_show(const struct command_line *line)
{
    CLEANUP(session_close) struct session session = {0};
    char name[NAME_JOB_SIZE];
    RETURN_IF_ERROR(job_view_name(command_line_argument(line, 0), name));
    RETURN_IF_ERROR(session_open(line, &session));
    session.client.wants_health = session.client.folds_last = true;
    RETURN_IF_ERROR(job_view_open(&session.client, &session.trust, name, &session.view));
    struct display display = {
        .trust = &session.trust, .view = &session.view, .zone = zone_file_local(), .now_ms = clock_wall_ms()};
    return show_job(&display);
}

// ---- export: all jobs as YAML that `apply` reports as unchanged ----

struct exporting {
    struct session *session;
    struct buffer *yaml;
};

// Fails if `apply` would refuse a restricted key's job, and with it the jobs of all others in the file.
static int check_readable(const struct trust *trust, const struct job_view *view)
{
    const struct scope *scope = permission_find_scope(&trust->log, &view->signed_.signer_id);
    if (scope && !scope_limits_jobs(scope))
        return COMMAND_DONE;
    CLEANUP(job_set_deinit) struct job_set set = {0};
    struct job_file_error error;
    return job_set_add_exported(&set, &view->signed_.definition, &error)
               ? COMMAND_DONE
               : print_failure("job %s is not valid in a job file: %s", name_short_job(view->job),
                               error.text);
}

static int add_job(void *context, const struct job_view *view)
{
    const struct exporting *exporting = context;
    if (!view->row)
        return job_selection_refuse(view->job);
    if (view->signed_.definition.is_upgrade) {
        print_notice("%s is left out: it belongs to `katydid upgrade`", name_short_job(view->job));
        return COMMAND_DONE;
    }
    if (job_view_check_supported(view) != COMMAND_DONE ||
        check_readable(&exporting->session->trust, view) != COMMAND_DONE) {
        job_view_skip(&exporting->session->client, view->job);
        // The export lacks nothing that could run if the job's key is revoked.
        exporting->session->client.skipped_count -= view->signed_.permission != PERMISSION_GRANTED;
        return COMMAND_DONE;
    }
    const struct gate_origin origin = gate_origin_of_job(&exporting->session->trust, &view->signed_);
    exported_remember(&exporting->session->trust, &view->signed_.definition, &origin.key);
    if (gate_warn(&origin))
        buffer_add_format(exporting->yaml,
                          "  # warning: check the next job before you apply it: it is outdated, or %s may no "
                          "longer define it\n",
                          origin.author);
    job_yaml_print_brief(&view->signed_.definition, name_short_job(view->job), exporting->yaml);
    exported_print_author(&exporting->session->trust, &origin, exporting->yaml);
    return COMMAND_DONE;
}

int commands_export(const struct command_line *line)
{
    CLEANUP(session_close) struct session session = {0};
    CLEANUP(buffer_deinit) struct buffer yaml = {0};
    RETURN_IF_ERROR(session_open(line, &session));
    CLEANUP(job_selection_deinit) struct job_view_names names = {0};
    RETURN_IF_ERROR(job_selection_list(line, &session, &names));
    struct exporting exporting = {&session, &yaml};
    RETURN_IF_ERROR(names.count
                        ? job_view_each_of(&session.client, &session.trust, &names, add_job, &exporting)
                        : job_view_each(&session.client, &session.trust, add_job, &exporting));
    static const char head[] = "katydid: 1\njobs:";
    printf("%s%s\n", head, yaml.size ? "" : " {}");
    if (yaml.size)
        fwrite(yaml.data, 1, yaml.size, stdout);
    if (sizeof head + yaml.size > LIMIT_JOB_FILE_SIZE_MAX)
        print_notice("`apply` reads no file over %d MiB, like this one; export it in parts, as in `katydid "
                     "export 'main/*'`",
                     LIMIT_JOB_FILE_SIZE_MAX >> 20);
    return session.client.skipped_count ? COMMAND_FAILED : COMMAND_DONE;
}
