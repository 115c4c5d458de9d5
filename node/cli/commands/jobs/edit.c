// the `edit` and `set` commands: change one job, in an editor or through options, and sign the result as its
// next version.
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "crdt/scope_match.h"
#include "node/cli/client/active_runs.h"
#include "node/cli/client/attach_choices.h"
#include "node/cli/client/exported_jobs.h"
#include "node/cli/client/job_view.h"
#include "node/cli/client/revoked_changes.h"
#include "node/cli/client/session.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/commands.h"
#include "node/cli/commands/batches/batches.h"
#include "node/cli/commands/jobs/rollout_view.h"
#include "node/cli/files/attachments.h"
#include "node/cli/files/file_changes.h"
#include "node/cli/jobfile/add_options.h"
#include "node/cli/jobfile/diff.h"
#include "node/cli/jobfile/due_time_preview.h"
#include "node/cli/jobfile/job_change.h"
#include "node/cli/jobfile/job_set_loader.h"
#include "node/cli/jobfile/job_yaml_export.h"
#include "node/cli/jobfile/set_options.h"
#include "node/cli/output/print.h"
#include "node/cli/validate/chain_edits.h"
#include "node/cli/validate/dependency_cycle.h"
#include "node/cli/validate/file_warnings.h"
#include "node/cli/validate/job_webhook.h"
#include "node/cli/validate/join_key.h"
#include "node/cli/validate/preflight_warnings.h"
#include "node/cli/validate/resource_demand.h"
#include "node/cli/validate/upstream_warnings.h"
#include "node/cli/validate/voter_advice.h"
#include "node/os/clock.h"

struct editing {
    const struct command_line *line;
    struct session *session;
    struct job_view *view; // the version being edited
    char folder[32];       // of `path`
    char path[64];         // temporary file; kept on failure so that the user's edits are not lost
    struct job_change_base base;
    uint64_t release; // of the job after the command
    json_t *document; // for --json; empty until there is a result
    struct attachments attachments;
    struct buffer before; // owned: the job's YAML before the change
    bool is_untouched;    // the user has changed nothing, although reading the job back may have
    struct job_set set;   // owned: the job as parsed after the change
};

static int write_text(struct editing *editing)
{
    static const char HEAD[] =
        "# Save and quit to sign this as the next version. Quit without changes to cancel.\n"
        "katydid: 1\njobs:\n";
    CLEANUP(buffer_deinit) struct buffer draft = {0};
    const struct gate_origin origin = gate_origin_of_base(&editing->session->trust, &editing->view->signed_);
    buffer_add(&draft, editing->before.data, editing->before.size);
    exported_print_author(&editing->session->trust, &origin, &draft);
    // A draft may be applied where it is, and must then find no other user's files beside it.
    snprintf(editing->folder, sizeof editing->folder, "/tmp/katydid-edit-XXXXXX");
    const bool has_folder = mkdtemp(editing->folder);
    snprintf(editing->path, sizeof editing->path, "%s/job.yaml", editing->folder);
    int file = has_folder ? open(editing->path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : -1;
    bool is_written =
        file >= 0 && dprintf(file, "%s%.*s", HEAD, (int)draft.size, (const char *)draft.data) > 0;
    if (file >= 0)
        close(file);
    return is_written ? COMMAND_DONE : print_failure("%s: %s", editing->path, strerror(errno));
}

// Runs the user's editor on the temporary file. Uses the shell, because $VISUAL or $EDITOR may include
// options.
static int run_editor(const struct editing *editing)
{
    const char *editor = getenv("VISUAL");
    char line[1024];
    if (!editor || !*editor)
        editor = getenv("EDITOR");
    if (!editor || !*editor)
        editor = "vi";
    snprintf(line, sizeof line, "%s %s", editor, editing->path);
    int status = system(line);
    if (status == -1 || !WIFEXITED(status) || WEXITSTATUS(status) != 0)
        return print_failure("the editor `%s` failed and nothing was changed; your text is in %s", editor,
                             editing->path);
    return COMMAND_DONE;
}

static int read_back(struct editing *editing)
{
    const struct definition *base = &editing->view->signed_.definition;
    struct job_schema_context context = {.file = "job.yaml", // relative paths start at the working directory
                                         .user_hint = "`user` is missing",
                                         .now_ms = clock_wall_ms()};
    RETURN_IF_ERROR(job_set_add_file(&editing->set, editing->path, &context));
    if (editing->set.job_count != 1 || !job_set_has_job(&editing->set, base->namespace_name, base->name))
        return print_failure("%s: the file must contain %s and no other job; a job cannot be renamed",
                             editing->path, name_short_job(editing->view->job));
    return COMMAND_DONE;
}

// Fails, printing a diff, if another version of the job was signed while the editor was open.
static int check_base(struct editing *editing)
{
    CLEANUP(job_view_close) struct job_view now = {0};
    int status = job_view_open(&editing->session->client, &editing->session->trust, editing->view->job, &now);
    if (status == COMMAND_DONE && !hash_equal(&now.signed_.id.hash, &editing->view->signed_.id.hash)) {
        status = print_failure("%s was changed by %s while you were editing (version %llu), so nothing was "
                               "changed; your text is in %s",
                               name_short_job(now.job), now.signed_.signer,
                               (unsigned long long)now.signed_.definition.version, editing->path);
        CLEANUP(buffer_deinit) struct buffer theirs = {0};
        job_yaml_print(&now.signed_.definition, name_short_job(now.job), &theirs);
        diff_print(buffer_view(&editing->before), buffer_view(&theirs), stderr);
    }
    if (status == COMMAND_DONE) // the rollout may have ended meanwhile
        job_view_judge_base(&editing->session->signer, &now, &editing->base);
    return status;
}

static void print_change(const char *name, const struct definition *base, const struct definition *definition)
{
    CLEANUP(buffer_deinit) struct buffer before = {0}, after = {0};
    print_line("changed %s (version %llu)", name, (unsigned long long)definition->version);
    job_yaml_print_beside(base, definition, name, &before);
    job_yaml_print_beside(definition, base, name, &after);
    job_yaml_print_file_changes(definition, &after);
    diff_print(buffer_view(&before), buffer_view(&after), stdout);
}

static void print_result(const struct editing *editing, const struct definition *definition, bool is_changed)
{
    const char *name = name_short_job(editing->view->job);
    RESULT_ADD(editing->document,
               json_pack("{s:s, s:o, s:b}", "name", name, "version", document_number(definition->version),
                         "changed", is_changed),
               is_changed ? print_change(name, editing->base.definition, definition)
                          : print_line("unchanged %s", name));
}

// Returns true, and prints "unchanged", if there is nothing to sign. An identical job must still be signed
// again if its signer is no longer authorized.
static bool is_unchanged(const struct editing *editing, const struct definition *definition)
{
    const struct trust_definition *before = &editing->view->signed_;
    bool is_same = !editing->base.repeats_release && before->permission == PERMISSION_GRANTED &&
                   !sign_has_higher_version(&editing->session->signer, &before->definition) &&
                   (editing->is_untouched || job_change_is_none(definition, &before->definition) ||
                    job_yaml_is_same(definition, &before->definition));
    if (is_same) {
        print_result(editing, &before->definition, false);
        rollout_view_notice_rejected(editing->view);
    }
    return is_same;
}

// Warns if the changed job cannot run. Invalidates `editing->view`.
static void warn_preflight(struct editing *editing, const struct definition *definition)
{
    CLEANUP(warnings_deinit) struct warnings warnings = {0};
    char job[NAME_JOB_SIZE];
    memcpy(job, editing->view->job, sizeof job);
    warnings_check_local(&warnings, editing->session, definition);
    warnings_check_remote(&warnings, editing->session, definition);
    session_notice_problem(editing->session, job);
}

static int sign_and_put(struct editing *editing, struct definition *definition)
{
    struct signer *signer = &editing->session->signer;
    RETURN_IF_ERROR(sign_fit_definition(signer, definition, &editing->set.arena));
    RETURN_IF_ERROR(nodes_fit_pin(editing->session, &editing->view->signed_.definition, definition));
    revoked_changes_notice_job(editing->session, definition);
    if (is_unchanged(editing, definition))
        return COMMAND_DONE;
    RETURN_IF_ERROR(chain_edits_check(editing->session, editing->view, definition));
    const struct active_runs active = active_runs_fetch(&editing->session->client, editing->view->job);
    job_change_set_next(definition, &editing->base, sign_stamp(signer));
    file_warnings_print(editing->base.definition, definition);
    editing->release = definition->release;
    RETURN_IF_ERROR(demand_check(editing->session, definition));
    RETURN_IF_ERROR(demand_fit_triggers(editing->session, definition, editing->base.definition));
    const struct active_join join =
        active_runs_find_join(&editing->session->client, &editing->view->signed_.definition, definition);
    add_options_keep_due(editing->line, definition, &editing->set.arena);
    const struct gate_origin origin = gate_origin_of_base(signer->trust, &editing->view->signed_);
    RETURN_IF_ERROR(sign_definition(signer, definition, &origin, session_add(editing->session), NULL));
    RETURN_IF_ERROR(session_put(editing->session));
    print_result(editing, definition, true);
    if (!definition->trigger_count && editing->base.definition->trigger_count)
        print_notice("%s has no trigger any more; only `katydid run` starts it",
                     name_short_job(editing->view->job));
    if (!definition_is_service(editing->base.definition))
        active_runs_notice(&active, editing->view->job, ACTIVE_RUNS_EDITED);
    active_runs_notice_retries(&active, editing->view->job, ACTIVE_RUNS_EDITED);
    active_runs_notice_join(&join, editing->view->job);
    warn_preflight(editing, definition);
    return COMMAND_DONE;
}

static int check_fleet(const struct editing *editing, const struct definition *definition)
{
    struct session *session = editing->session;
    RETURN_IF_ERROR(job_webhook_check_spread(session, &editing->view->signed_.definition, definition));
    RETURN_IF_ERROR(cycle_check(session, definition));
    RETURN_IF_ERROR(job_webhook_check(session, definition));
    return voter_advice_check_job(session, definition);
}

static int upload_files(struct editing *editing, struct job_schema_job *job)
{
    const struct definition *before = &editing->view->signed_.definition;
    const struct attachments_origin origin = {.prefix = job->attach_prefix,
                                              .present = before->files.attached};
    RETURN_IF_ERROR(attachments_check_kept(job, before));
    RETURN_IF_ERROR(attachments_hash(job, &editing->set.arena));
    file_changes_note(editing->session, job, before, &editing->set.arena);
    file_changes_remember(editing->session, job);
    return attachments_upload(&editing->attachments, editing->session, &job->definition, origin);
}

static int apply_edits(struct editing *editing)
{
    int status = read_back(editing);
    if (status != COMMAND_DONE) {
        print_notice("nothing was changed; your text is in %s (move it beside any files that it names): fix "
                     "it and use `katydid apply`",
                     editing->path);
        return status;
    }
    struct job_schema_job *job = &editing->set.jobs[0];
    editing->is_untouched = job_set_is_export_of(job, &editing->view->signed_.definition);
    job_change_keep_anchors(job, &editing->view->signed_.definition);
    status = job_webhook_keep(job, editing->view, &editing->set.arena);
    if (status == COMMAND_DONE)
        status = join_key_choose(job, 1, editing->session, &editing->set.arena);
    if (status == COMMAND_DONE)
        status = upstream_warnings_print(job, 1, editing->session);
    if (status == COMMAND_DONE && job->attach_prefix)
        status =
            attach_choices_check_file(&editing->session->signer, &job->definition, editing->base.definition);
    if (status == COMMAND_DONE)
        status = upload_files(editing, job);
    if (status != COMMAND_DONE) {
        print_notice("your text is in %s", editing->path);
        return status;
    }
    if (is_unchanged(editing, &job->definition))
        return COMMAND_DONE;
    RETURN_IF_ERROR(check_base(editing));
    status = check_fleet(editing, &job->definition);
    if (status == COMMAND_DONE)
        status = sign_and_put(editing, &job->definition);
    if (status != COMMAND_DONE)
        print_notice("your text is in %s", editing->path);
    return status;
}

static int edit(struct editing *editing)
{
    RETURN_IF_ERROR(write_text(editing));
    const struct trust_definition *version = &editing->view->signed_;
    exported_remember(&editing->session->trust, &version->definition,
                      &version->signer_id); // the file may stay
    seen_save(editing->session->trust.seen);
    RETURN_IF_ERROR(run_editor(editing));
    RETURN_IF_ERROR(apply_edits(editing));
    unlink(editing->path);
    rmdir(editing->folder);
    return COMMAND_DONE;
}

// Fails if the schedule was changed to one that is never due, so that a mistyped time cannot replace a
// working one.
static int check_future(const struct command_line *line, const struct definition *definition,
                        const struct definition *before)
{
    const struct hash wanted = definition_schedule(definition), present = definition_schedule(before);
    struct preview preview;
    struct preview_error error;
    if (hash_equal(&wanted, &present) || preview_open_definition(definition, NULL, &preview, &error))
        return COMMAND_DONE;
    const int status = add_options_check_future(line, &preview, definition, "changed");
    preview_close(&preview);
    return status;
}

static bool has_job_option(const struct command_line *line)
{
    for (size_t i = 0; i < line->value_count; i++)
        if (add_options_has(line->values[i].option->name))
            return true;
    return line->has_rest || command_line_has(line, "unset");
}

static int set(struct editing *editing)
{
    const struct command_line *line = editing->line;
    const struct definition *before = &editing->view->signed_.definition;
    struct job_schema_job job;
    editing->is_untouched = !has_job_option(line);
    RETURN_IF_ERROR(set_options_read(line, before, &editing->set.arena, &job));
    RETURN_IF_ERROR(rollout_view_check_options(line, &job.definition));
    RETURN_IF_ERROR(job_webhook_keep(&job, editing->view, &editing->set.arena));
    const struct hash wanted = definition_schedule(&job.definition), present = definition_schedule(before);
    if (!hash_equal(&wanted, &present))
        RETURN_IF_ERROR(join_key_choose(&job, 1, editing->session, &editing->set.arena));
    RETURN_IF_ERROR(upstream_warnings_print(&job, 1, editing->session));
    if (job.attach_prefix)
        RETURN_IF_ERROR(attach_choices_check_options(&editing->session->signer, &job.definition, before));
    RETURN_IF_ERROR(upload_files(editing, &job));
    if (is_unchanged(editing, &job.definition))
        return COMMAND_DONE;
    RETURN_IF_ERROR(check_future(line, &job.definition, before));
    RETURN_IF_ERROR(check_fleet(editing, &job.definition));
    return sign_and_put(editing, &job.definition);
}

static int change(const struct command_line *line, int (*how)(struct editing *))
{
    CLEANUP(session_close) struct session session = {0};
    json_auto_t *document = json_object();
    struct editing editing = {.line = line, .document = document, .session = &session, .view = &session.view};
    int status = session_open_job(line, SCOPE_DEFINE, &session);
    if (status == COMMAND_DONE)
        status = job_view_check_supported(&session.view);
    if (status == COMMAND_DONE) {
        job_view_base(&session.signer, &session.view, &editing.base);
        editing.base.repeats_release = command_line_has(line, "again");
        editing.release = session.view.signed_.definition.release;
        job_yaml_print(&session.view.signed_.definition, name_short_job(session.view.job), &editing.before);
        status = how(&editing);
    }
    if (status == COMMAND_DONE)
        status = attachments_replicate(&editing.attachments, &session.client);
    if (status == COMMAND_DONE && command_line_has(line, "wait-rollout"))
        status = rollout_view_wait(&session, session.view.job, editing.release, document);
    if (json_object_size(document))
        RESULT_FINISH(json_incref(document));
    attachments_deinit(&editing.attachments);
    buffer_deinit(&editing.before);
    job_set_deinit(&editing.set);
    return status;
}

int commands_edit(const struct command_line *line)
{
    return change(line, edit);
}

int commands_set(const struct command_line *line)
{
    if (!has_job_option(line) && !command_line_has(line, "again") && !command_line_has(line, "wait-rollout"))
        return print_usage(
            "specify what to change, like --daily 04:00; `katydid help set` lists the options");
    return batch_ref_is_meant(line) ? batches_change(line, TASK_CHANGE_PRIORITY, 0) : change(line, set);
}
