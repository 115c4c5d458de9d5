// the `apply` command: makes the job table match a set of job files. All files are read and checked before
// anything is signed.
#include "node/cli/commands/jobs/apply.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crdt/scope_match.h"
#include "node/cli/client/active_runs.h"
#include "node/cli/client/attach_choices.h"
#include "node/cli/client/exported_jobs.h"
#include "node/cli/client/job_view.h"
#include "node/cli/client/revoked_changes.h"
#include "node/cli/client/session.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/commands.h"
#include "node/cli/commands/jobs/apply_source.h"
#include "node/cli/commands/jobs/rollout_view.h"
#include "node/cli/files/attachments.h"
#include "node/cli/files/file_changes.h"
#include "node/cli/jobfile/diff.h"
#include "node/cli/jobfile/due_time_preview.h"
#include "node/cli/jobfile/job_change.h"
#include "node/cli/jobfile/job_set_loader.h"
#include "node/cli/jobfile/job_yaml_export.h"
#include "node/cli/output/print.h"
#include "node/cli/output/terminal_escaping.h"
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
#include "proto/base/sorted_array.h"

enum { ACTIVE_CHECK_MAX = 100 }; // jobs whose unfinished runs are looked up; each takes a query to the fleet

enum step_kind {
    STEP_ADDED,
    STEP_CHANGED,
    STEP_UNCHANGED,
    STEP_PRUNED,
};

static const char *const STEP_WORDS[] = {"added", "changed", "unchanged", "pruned"};

struct step { // the planned change to one job
    enum step_kind kind;
    char job[NAME_JOB_SIZE];
    struct job_schema_job *wanted; // the job as defined in the files, or NULL if it is to be deleted
    struct buffer before, after;   // owned: old and new YAML, for the diff of a changed job
    bool was_service;              // the change stops its run
    struct active_runs active;
    struct active_join join;
    struct content_ref attached; // to the present version
};

struct work { // hash of an added job's command and schedule, used to detect renames
    struct hash hash;
    const char *job;
};

struct plan {
    struct job_set set;
    const char *replaces;              // value of --replaces, or NULL to replace any version
    const char *source;                // marks the jobs for a later --prune, or NULL
    size_t foreign_count;              // jobs in the files that came from another source
    const struct apply_revert *revert; // NULL for the user's own files
    struct session session;
    struct demand_nodes nodes;
    struct sign_batch *batch; // owned; one record for each step that changes a job
    struct attachments attachments;
    struct step *steps; // owned; one step per job in `set`, in order, then one per job to be deleted
    size_t count, capacity;
    size_t totals[COUNT_OF(STEP_WORDS)];
    // Owned; hashes of the added jobs, sorted; NULL until an existing job turns out to be missing from the
    // files
    struct work *works;
    size_t work_count;
};

static void plan_deinit(struct plan *plan)
{
    for (size_t i = 0; i < plan->count; i++) {
        buffer_deinit(&plan->steps[i].before);
        buffer_deinit(&plan->steps[i].after);
    }
    sign_batch_free(plan->batch);
    free(plan->steps);
    free(plan->works);
    attachments_deinit(&plan->attachments);
    demand_nodes_deinit(&plan->nodes);
    session_close(&plan->session);
    job_set_deinit(&plan->set);
}

static struct step *add_step(struct plan *plan, enum step_kind kind, const char *job)
{
    struct step *step = APPEND(plan->steps, plan->count, plan->capacity);
    *step = (struct step){.kind = kind};
    snprintf(step->job, sizeof step->job, "%s", job);
    plan->totals[kind]++;
    return step;
}

// ---- planning ----

// Returns the origin of what `wanted` takes from the job's present version. A file is the user's own, but it
// inherits the webhook, and may be a copy: from the page, or an export of a stopped job or an outdated
// version. Any one of its keys can be harmful, so no amount of editing shows that it is not.
static struct gate_origin find_inherited(const struct plan *plan, const struct job_schema_job *job,
                                         const struct job_view *view)
{
    const struct definition *wanted = &job->definition;
    struct gate_origin exported =
        plan->revert ? *GATE_TYPED : exported_find_origin(&plan->session.signer, wanted, job->signed_by);
    if (!view->row)
        return exported;
    struct gate_origin origin =
        (plan->replaces ? gate_origin_of_base : gate_origin_of_job)(&plan->session.trust, &view->signed_);
    if (job->attach_prefix)
        origin.attached = (struct content_ref){0};
    const bool is_copy = origin.is_denied || origin.is_outdated;
    exported.attached = origin.attached;
    memcpy(exported.job, origin.job, sizeof exported.job);
    if (gate_has_doubt(&exported) && !is_copy)
        return exported;
    if (wanted->webhook.gateways || (is_copy && !plan->revert))
        return origin;
    gate_warn(&origin);
    origin.is_denied = origin.is_outdated = origin.is_tainted = false;
    return origin;
}

static int draft_step(struct plan *plan, struct step *step, const struct job_view *view)
{
    struct session *session = &plan->session;
    struct definition *definition = &step->wanted->definition;
    const char *name = name_short_job(step->job);
    const char *source = definition->source;
    const struct gate_origin inherited = find_inherited(plan, step->wanted, view);
    if (plan->revert) // it has two origins
        RETURN_IF_ERROR(gate_pass_job(&session->signer, &inherited, definition));
    uint64_t stamp = sign_stamp(&session->signer);
    struct job_change_base base;
    if (view->row) {
        job_view_base(&session->signer, view, &base);
        file_changes_note(session, step->wanted, base.definition, &plan->set.arena);
        job_change_set_next(definition, &base, stamp);
        file_warnings_print(base.definition, definition);
        RETURN_IF_ERROR(demand_fit_triggers_among(session, definition, base.definition, &plan->nodes));
        job_yaml_print_beside(base.definition, definition, name, &step->before);
        job_yaml_print_beside(definition, base.definition, name, &step->after);
        job_yaml_print_file_changes(definition, &step->after);
        if (source && !apply_source_matches(base.definition, source))
            buffer_add_format(&step->after, "    # source: %s\n", source);
    } else {
        job_change_set_first(definition, view->dead_incarnation + 1, stamp);
    }
    struct gate_origin origin = plan->revert ? plan->revert->origin : inherited;
    origin.is_unproven |= plan->revert && plan->revert->skips &&
                          !(node_id_equal(&view->signed_.signer_id, &origin.key) &&
                            node_id_equal(&origin.key, &session->signer.operator_->id));
    const int status = sign_batch_add_definition(plan->batch, definition, &origin);
    // Drop what points into `base`, which goes out of scope.
    definition->source = source;
    definition->settle_count = definition->replaced_count = definition->trigger_id_count = 0;
    return status;
}

static int check_conflicts(const struct plan *plan, const struct job_view *view)
{
    struct job_change_base base;
    job_view_base(&plan->session.signer, view, &base);
    for (size_t i = 0; i < base.settle_count; i++)
        if (!name_is_listed(print_hex(&base.settles[i], HASH_SIZE).text, plan->replaces))
            return print_failure("%s has a conflicting version that this change would discard; nothing was "
                                 "signed: reload the job",
                                 name_short_job(view->job));
    return COMMAND_DONE;
}

// Implements --replaces: fails unless the job's current version is still the one that the user
// started editing from.
static int check_replaced(const struct plan *plan, const struct job_view *view)
{
    const char *name = name_short_job(view->job);
    if (plan->revert && !hash_equal(&plan->revert->present, &view->signed_.id.hash))
        return print_failure("%s changed during this command; nothing was signed: see `katydid history %s`",
                             name, name);
    if (!plan->replaces || (!view->row && strcmp(plan->replaces, "none") == 0))
        return COMMAND_DONE;
    if (view->row &&
        strncmp(plan->replaces, print_hex(&view->signed_.id, HASH_SIZE).text, 2 * HASH_SIZE) == 0)
        return check_conflicts(plan, view);
    if (!view->row)
        return print_failure(
            "there is no job %s to replace: it was deleted, or you changed its name; nothing was signed",
            name);
    if (strcmp(plan->replaces, "none") == 0)
        return print_failure("job %s already exists; nothing was signed: choose another name", name);
    return print_failure(
        "%s changed while you were editing: %s has signed version %llu; nothing was signed: reload the job",
        name, view->signed_.signer, (unsigned long long)view->signed_.definition.version);
}

static bool has_trigger_for(const struct definition *definition, const char *name)
{
    for (size_t i = 0; i < definition->trigger_count; i++) {
        const struct definition_trigger *trigger = &definition->triggers[i];
        if (trigger->name && strcmp(trigger->name, name) == 0)
            return true;
        for (size_t k = 0; k < trigger->job_count; k++)
            if (strcmp(trigger->jobs[k], name) == 0)
                return true;
    }
    return false;
}

// In 1.0, a name without a namespace meant `main` in every file. Fails if an unchanged file of that time
// would now connect the job `base` to another job or event.
static int check_short_names(const struct job_schema_job *job, const struct definition *base)
{
    for (size_t i = 0; base && i < job->short_name_count; i++) {
        const char *name = job->short_names[i], *written = strchr(name, '/') + 1;
        AUTO_FREE char *old = print_new("main/%s", written);
        if (has_trigger_for(base, old) && !has_trigger_for(&job->definition, old) &&
            !has_trigger_for(base, name))
            return print_failure("%s/%s uses %s, but `%s` in its file means %s; nothing was signed: write "
                                 "the full name of the one that you want",
                                 base->namespace_name, base->name, old, written, name);
    }
    return COMMAND_DONE;
}

static int plan_job(void *context, const struct job_view *view)
{
    struct plan *plan = context;
    struct job_schema_job *job = &plan->set.jobs[plan->count];
    const struct definition *definition = &job->definition;
    const struct definition *base = view->row ? &view->signed_.definition : NULL;
    job_change_keep_anchors(job, base);
    if (view->signed_.permission == PERMISSION_GRANTED) // a stopped version cannot veto its replacement
        RETURN_IF_ERROR(job_view_check_supported(view));
    RETURN_IF_ERROR(job_webhook_keep(job, view, &plan->set.arena));
    RETURN_IF_ERROR(check_replaced(plan, view));
    RETURN_IF_ERROR(check_short_names(job, base));
    RETURN_IF_ERROR(attachments_check_kept(job, base));
    job->definition.source = plan->source;
    const bool changes_source = base && plan->source && !apply_source_matches(base, plan->source);
    // An identical job is still signed again if its signer is no longer authorized, or if --replaces was
    // given to resolve its conflicts.
    const bool may_stay = base && !changes_source && !(plan->replaces && view->row->conflict_count) &&
                          view->signed_.permission == PERMISSION_GRANTED &&
                          !sign_has_higher_version(&plan->session.signer, base);
    bool is_same = may_stay && job_change_is_signed(definition, base, view->signed_.body);
    is_same = is_same || (may_stay && exported_is_foreign(&plan->session.signer, &view->signed_) &&
                          job_set_is_export_of(job, base));
    if (!is_same) { // the job may differ only by the limits that this key writes into it
        RETURN_IF_ERROR(sign_fit_definition(&plan->session.signer, &job->definition, &plan->set.arena));
        RETURN_IF_ERROR(nodes_fit_pin(&plan->session, plan->revert ? definition : base, &job->definition));
        revoked_changes_notice_job(&plan->session, &job->definition);
        is_same = may_stay && (job_change_is_signed(definition, base, view->signed_.body) ||
                               job_yaml_is_same(definition, base));
    }
    enum step_kind kind = is_same ? STEP_UNCHANGED : base ? STEP_CHANGED : STEP_ADDED;
    if (kind == STEP_CHANGED && base->source && view->signed_.permission != PERMISSION_REVOKED &&
        !apply_source_matches(base, plan->source)) {
        print_notice("%s came from %s", name_short_job(view->job), base->source);
        plan->foreign_count++;
    }
    if (kind == STEP_CHANGED)
        RETURN_IF_ERROR(job_webhook_check_spread(&plan->session, base, definition));
    RETURN_IF_ERROR(chain_edits_check(&plan->session, view, definition));
    struct step *step = add_step(plan, kind, view->job);
    step->wanted = job;
    if (base)
        step->attached = base->files.attached;
    if (kind == STEP_CHANGED)
        step->join = active_runs_find_join(&plan->session.client, base, definition);
    step->was_service = base && definition_is_service(base);
    if (!is_same)
        return draft_step(plan, step, view);
    job->definition.release = base->release; // for --wait
    rollout_view_notice_rejected(view);
    return COMMAND_DONE;
}

static int plan_jobs(struct plan *plan)
{
    size_t count = plan->set.job_count;
    bool has_pin = false;
    for (size_t i = 0; i < count; i++)
        has_pin |= plan->set.jobs[i].definition.node[0] != 0;
    // plan_job() needs the nodes, and cannot ask for them while the jobs arrive on the same connection.
    if (has_pin || revoked_changes_exist(&plan->session.trust.log))
        RETURN_IF_ERROR(nodes_load(&plan->session));
    struct job_view_names names = {base_alloc(count, NAME_JOB_SIZE), count};
    for (size_t i = 0; i < count; i++) {
        const struct definition *definition = &plan->set.jobs[i].definition;
        name_join_job(definition->namespace_name, definition->name, names.list[i]);
    }
    int status = job_view_each_of(&plan->session.client, &plan->session.trust, &names, plan_job, plan);
    free(names.list);
    return status;
}

static int draft_removal(struct plan *plan, const struct job_view *view)
{
    struct removal removal = sign_draft_job_removal(&plan->session.signer, &view->signed_);
    return sign_batch_add_removal(plan->batch, &removal);
}

// Plans to delete a job that the files lack and that has their source. Files without a source stand for the
// jobs without one in their namespaces.
static int plan_removal(void *context, const struct job_view *view)
{
    struct plan *plan = context;
    const struct definition *definition = &view->signed_.definition;
    const bool is_in_namespace = job_set_has_namespace(&plan->set, definition->namespace_name);
    if (job_set_has_job(&plan->set, definition->namespace_name, definition->name) ||
        (!plan->source && !is_in_namespace))
        return COMMAND_DONE;
    if (!apply_source_matches(definition, plan->source)) {
        if (is_in_namespace)
            print_notice("%s is not pruned: it came from %s", name_short_job(view->job),
                         definition->source ? definition->source : "elsewhere");
        return COMMAND_DONE;
    }
    if (!apply_source_is_shared(&plan->session.signer, &plan->set, &view->signed_))
        return print_status(
            COMMAND_DONE,
            "%s is not pruned: its key or yours lacks a namespace of this source; use `katydid rm`",
            name_short_job(view->job));
    const char *file = job_set_find_nested(&plan->set, view->job);
    if (file && !command_line_has(plan->session.signer.line, "force"))
        return print_failure("%s would be pruned, but may have moved to %s; nothing was signed: if that file "
                             "is yours, name its folder too, with --source '%s'; otherwise add --force",
                             name_short_job(view->job), file, plan->source);
    RETURN_IF_ERROR(sign_check(&plan->session.signer, SCOPE_DEFINE, definition->namespace_name, NULL));
    RETURN_IF_ERROR(chain_edits_check(&plan->session, view, NULL));
    file_warnings_print(definition, NULL);
    rollout_view_notice_pruned(view);
    struct step *step = add_step(plan, STEP_PRUNED, view->job);
    step->join = active_runs_find_join(&plan->session.client, definition, NULL);
    step->was_service = definition_is_service(definition);
    return draft_removal(plan, view);
}

// Returns a hash of a job's command, user, node and triggers, ignoring its name.
static struct hash hash_work(const struct definition *definition)
{
    struct definition_trigger triggers[LIMIT_TRIGGER_COUNT_MAX] = {0};
    struct definition work = {.triggers = triggers,
                              .trigger_count = definition->trigger_count,
                              .argv = definition->argv,
                              .argument_count = definition->argument_count,
                              .script = definition->script,
                              .shell = definition->shell};
    memcpy(work.user, definition->user, sizeof work.user);
    memcpy(work.node, definition->node, sizeof work.node);
    for (size_t i = 0; i < work.trigger_count; i++) {
        triggers[i].kind = definition->triggers[i].kind;
        triggers[i].period_ms = definition->triggers[i].period_ms;
        triggers[i].command = definition->triggers[i].command;
        triggers[i].expression = definition->triggers[i].expression;
        triggers[i].jobs = definition->triggers[i].jobs;
        triggers[i].job_count = definition->triggers[i].job_count;
        triggers[i].outcome = definition->triggers[i].outcome;
        triggers[i].path = definition->triggers[i].path;
        if (triggers[i].kind != DEFINITION_AFTER) // there, `name` only seeds a window
            triggers[i].name = definition->triggers[i].name;
    }
    return definition_content(&work);
}

static int compare_work(const void *element, const void *hash)
{
    return memcmp(&((const struct work *)element)->hash, hash, sizeof(struct hash));
}

static void list_works(struct plan *plan)
{
    plan->works = base_alloc(plan->count, sizeof *plan->works);
    for (size_t i = 0; i < plan->count; i++)
        if (plan->steps[i].kind == STEP_ADDED)
            plan->works[plan->work_count++] =
                (struct work){hash_work(&plan->steps[i].wanted->definition), plan->steps[i].job};
    // Sort by hash, which is the first field of each element.
    qsort(plan->works, plan->work_count, sizeof *plan->works, compare_work);
}

// Warns if an existing job is missing from the files but has the same command and schedule as an added job.
// The user probably renamed it in its file, which leaves both the old and the new job running.
static int warn_renamed(void *context, const struct job_view *view)
{
    struct plan *plan = context;
    const struct definition *old = &view->signed_.definition;
    if (job_set_has_job(&plan->set, old->namespace_name, old->name))
        return COMMAND_DONE;
    if (!plan->works)
        list_works(plan);
    struct hash hash = hash_work(old);
    size_t at;
    // One warning is enough, even if several added jobs have this hash.
    if (sorted_find(SORTED(plan->works, plan->work_count, compare_work), &hash, &at))
        print_notice("%s duplicates %s and is not in the files: both will run until you run `katydid rm %s`",
                     name_short_job(view->job), name_short_job(plan->works[at].job),
                     name_short_job(view->job));
    return COMMAND_DONE;
}

// Fails if a job from the files would be part of a dependency cycle once the plan is applied.
static int check_cycles(struct plan *plan)
{
    CLEANUP(cycle_deinit) struct cycle cycle = {0};
    char chain[CYCLE_TEXT_SIZE];
    bool needs_table = false;
    for (size_t i = 0; i < plan->set.job_count; i++)
        needs_table |= cycle_needs_table(&plan->session, &plan->set.jobs[i].definition);
    if (!needs_table)
        return COMMAND_DONE;
    int status = cycle_add_table(&cycle, &plan->session);

    for (size_t i = 0; i < plan->count; i++)
        if (plan->steps[i].kind == STEP_PRUNED)
            cycle_remove(&cycle, plan->steps[i].job);
        else if (plan->steps[i].wanted && plan->steps[i].kind != STEP_UNCHANGED)
            cycle_add(&cycle, &plan->steps[i].wanted->definition);
    for (size_t i = 0; status == COMMAND_DONE && i < plan->count; i++)
        if (plan->steps[i].kind != STEP_UNCHANGED && cycle_find(&cycle, plan->steps[i].job, chain))
            status = cycle_refuse(plan->steps[i].job, chain);
        else if (plan->steps[i].kind != STEP_UNCHANGED || plan->totals[STEP_PRUNED])
            cycle_notice_missing(&cycle, plan->steps[i].job);
    return status == COMMAND_DONE ? cycle_check_guarantees(&cycle) : status;
}

static int check_nodes(struct plan *plan)
{
    CLEANUP(warnings_deinit) struct warnings warnings = {0};
    for (size_t i = 0; i < plan->count; i++) {
        if (plan->steps[i].kind != STEP_ADDED && plan->steps[i].kind != STEP_CHANGED)
            continue;
        const struct definition *definition = &plan->steps[i].wanted->definition;
        RETURN_IF_ERROR(job_webhook_check(&plan->session, definition));
        RETURN_IF_ERROR(voter_advice_check_job(&plan->session, definition));
        RETURN_IF_ERROR(demand_check_among(&plan->session, definition, &warnings.nodes));
        warnings_check_local(&warnings, &plan->session, definition);
    }
    return COMMAND_DONE;
}

static int make_plan(const struct command_line *line, struct plan *plan)
{
    struct session *session = &plan->session;
    plan->batch = sign_batch_new(&session->signer);
    RETURN_IF_ERROR(plan_jobs(plan));
    // Files without a source are an edit, like `set`: the job stays with its source.
    if (plan->foreign_count && plan->source && !command_line_has(line, "take-over"))
        return print_failure(
            "this would replace %s of another source; nothing was signed: choose other names, give all "
            "copies of one folder the same --source NAME, or add --take-over",
            print_count(plan->foreign_count, "job").text);
    if (command_line_has(line, "prune"))
        RETURN_IF_ERROR(job_view_each(&session->client, &session->trust, plan_removal, plan));
    else if (plan->totals[STEP_ADDED])
        RETURN_IF_ERROR(job_view_each(&session->client, &session->trust, warn_renamed, plan));
    return COMMAND_DONE;
}

// ---- printing and executing the plan ----

static void print_step(const struct step *step)
{
    static const enum terminal_colour COLOURS[] = {TERMINAL_GREEN, TERMINAL_YELLOW, TERMINAL_DIM,
                                                   TERMINAL_RED};
    enum terminal_colour colour = terminal_has_colour(stdout) ? COLOURS[step->kind] : TERMINAL_PLAIN;
    printf("%s%-9s%s ", terminal_start(colour), STEP_WORDS[step->kind], terminal_reset(colour));
    print_line("%s", name_short_job(step->job));
    if (step->kind == STEP_CHANGED)
        diff_print(buffer_view(&step->before), buffer_view(&step->after), stdout);
}

// Returns the diff of the whole plan as a JSON string. An added job appears in full, including default
// values.
static json_t *diff_document(const struct plan *plan)
{
    AUTO_FREE char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    for (const struct step *step = plan->steps; out && step < plan->steps + plan->count; step++) {
        CLEANUP(buffer_deinit) struct buffer added = {0};
        if (step->kind == STEP_ADDED)
            job_yaml_print(&step->wanted->definition, name_short_job(step->job), &added);
        if (step->kind == STEP_ADDED || step->kind == STEP_CHANGED)
            diff_print(buffer_view(&step->before), buffer_view(added.size ? &added : &step->after), out);
    }
    if (out)
        fclose(out);
    return document_bytes(bytes_of(text, size));
}

static json_t *plan_document(const struct command_line *line, const struct plan *plan, bool is_applied)
{
    const struct signer *signer = &plan->session.signer;
    json_t *document = json_object();
    for (size_t i = 0; i < COUNT_OF(STEP_WORDS); i++)
        json_object_set_new(document, STEP_WORDS[i], json_array());
    for (size_t i = 0; i < plan->count; i++)
        json_array_append_new(json_object_get(document, STEP_WORDS[plan->steps[i].kind]),
                              document_text(name_short_job(plan->steps[i].job)));
    json_object_set_new(document, "dry_run", json_boolean(!is_applied));
    if (command_line_has(line, "dry-run"))
        json_object_update_new(document, json_pack("{s:o, s:{s:s, s:b, s:s}}", "diff", diff_document(plan),
                                                   "signer", "name", signer->operator_->name, "is_sealed",
                                                   signer->is_sealed, "default_user", signer->default_user));
    return document;
}

// Prints the steps and totals. `why_not` is the reason that the plan was not applied, or "" if it was.
static void print_plan(const struct plan *plan, const char *why_not)
{
    for (size_t i = 0; i < plan->count; i++)
        if (plan->steps[i].kind != STEP_UNCHANGED)
            print_step(&plan->steps[i]);
    print_line("%zu added, %zu changed, %zu unchanged, %zu pruned%s%s", plan->totals[STEP_ADDED],
               plan->totals[STEP_CHANGED], plan->totals[STEP_UNCHANGED], plan->totals[STEP_PRUNED],
               why_not[0] ? "; nothing was done: " : "", why_not);
}

// Warns about added or changed jobs that will never be due. The usual cause is a mistyped year or an outdated
// file.
static void warn_never_due(const struct plan *plan)
{
    for (size_t i = 0; i < plan->count; i++) {
        const struct step *step = &plan->steps[i];
        struct preview preview;
        struct preview_error error;
        if (step->kind == STEP_UNCHANGED || !step->wanted ||
            preview_open_definition(&step->wanted->definition, NULL, &preview, &error))
            continue;
        char buffer[PREVIEW_WHY_SIZE];
        const char *why = preview_why_never(&preview, &step->wanted->definition, clock_wall_ms(), buffer);
        if (why)
            print_notice("%s will never be due: %s", name_short_job(step->job), why);
        preview_close(&preview);
    }
}

static int put_plan(struct plan *plan)
{
    for (const struct step *step = plan->steps; step < plan->steps + plan->set.job_count; step++) {
        RETURN_IF_ERROR(attachments_upload(
            &plan->attachments, &plan->session, &step->wanted->definition,
            (struct attachments_origin){.prefix = step->wanted->attach_prefix, .present = step->attached}));
        file_changes_remember(&plan->session, step->wanted);
    }
    size_t count;
    AUTO_FREE struct bytes *records = sign_batch_finish(plan->batch, &count);
    if (!plan->session.is_printing)
        return sign_put(&plan->session.client, &plan->session.trust, records, count);
    sign_print(&plan->session.trust, records, count);
    return COMMAND_DONE;
}

static void warn_other_nodes(struct plan *plan)
{
    CLEANUP(warnings_deinit) struct warnings warnings = {0};
    for (size_t i = 0; i < plan->count; i++)
        if (plan->steps[i].kind == STEP_ADDED || plan->steps[i].kind == STEP_CHANGED)
            warnings_check_remote(&warnings, &plan->session, &plan->steps[i].wanted->definition);
}

// Returns true if the step changes, removes or replaces a job that may have runs.
static bool may_have_runs(const struct step *step)
{
    return step->kind == STEP_ADDED ? step->wanted->definition.incarnation > 1 : step->kind != STEP_UNCHANGED;
}

// Looks up the unfinished runs of the jobs that the plan affects. Returns how many jobs were left out.
static size_t fetch_active(struct plan *plan)
{
    size_t count = 0;
    for (struct step *step = plan->steps; step < plan->steps + plan->count; step++)
        if (may_have_runs(step) && !step->was_service && count++ < ACTIVE_CHECK_MAX)
            step->active = active_runs_fetch(&plan->session.client, step->job);
    return count - MIN_OF(count, (size_t)ACTIVE_CHECK_MAX);
}

static void notice_active(const struct plan *plan, size_t unchecked_count)
{
    for (const struct step *step = plan->steps; step < plan->steps + plan->count; step++) {
        const enum active_runs_change change = step->kind == STEP_ADDED    ? ACTIVE_RUNS_RECREATED
                                               : step->kind == STEP_PRUNED ? ACTIVE_RUNS_REMOVED
                                                                           : ACTIVE_RUNS_EDITED;
        active_runs_notice(&step->active, step->job, change);
        active_runs_notice_retries(&step->active, step->job, change);
        active_runs_notice_join(&step->join, step->job);
    }
    if (unchecked_count)
        print_notice("%zu jobs were not checked for unfinished runs; `katydid queue` lists what is running",
                     unchecked_count);
}

// Also waits for unchanged jobs, so that a repeated deployment gives the same result.
static int await_rollouts(struct plan *plan, json_t *document)
{
    int status = COMMAND_DONE;
    for (const struct step *step = plan->steps; step < plan->steps + plan->set.job_count; step++) {
        const struct definition *job = &step->wanted->definition;
        const int outcome = definition_has_releases(job)
                                ? rollout_view_wait(&plan->session, step->job, job->release, document)
                                : COMMAND_DONE;
        if (outcome != COMMAND_DONE && status != COMMAND_FAILED)
            status = outcome == COMMAND_PARTIAL ? outcome : COMMAND_FAILED;
    }
    return status;
}

static int execute_plan(const struct command_line *line, struct plan *plan)
{
    bool is_dry = command_line_has(line, "dry-run");
    if (plan->totals[STEP_PRUNED] && !is_dry && !command_line_has(line, "yes")) {
        RESULT_SHOW(plan_document(line, plan, false), print_plan(plan, "--yes is missing"));
        return print_failure("%zu job%s would be deleted; add --yes to confirm, or --dry-run to preview",
                             plan->totals[STEP_PRUNED], plan->totals[STEP_PRUNED] == 1 ? "" : "s");
    }
    const size_t unchecked_count = is_dry || plan->session.is_printing ? 0 : fetch_active(plan);
    int status = is_dry ? COMMAND_DONE : put_plan(plan);
    if (status != COMMAND_DONE || plan->session.is_printing)
        return status;
    status = attachments_replicate(&plan->attachments, &plan->session.client);
    json_auto_t *document = json_object();
    RESULT_ADD(document, plan_document(line, plan, !is_dry), print_plan(plan, is_dry ? "--dry-run" : ""));
    notice_active(plan, unchecked_count);
    warn_never_due(plan);
    if (!is_dry)
        warn_other_nodes(plan);
    if (status == COMMAND_DONE && command_line_has(line, "wait"))
        status = await_rollouts(plan, document);
    RESULT_FINISH(json_incref(document));
    return command_line_has(line, "exit-code") && plan->totals[STEP_UNCHANGED] < plan->count ? COMMAND_DRIFT
                                                                                             : status;
}

static int read_files(const struct command_line *line, struct job_set *set)
{
    const char *user = command_line_find(line, "user");
    struct job_schema_context context = {
        .user = user ? user : "",
        .now_ms = clock_wall_ms(),
    };
    if (user && !name_is_user(bytes_of_text(user)))
        return print_usage("--user `%.80s` is not a valid user name", user);
    RETURN_IF_ERROR(job_set_add_files(set, line->arguments, line->argument_count, &context));
    for (size_t i = 0; i < set->job_count; i++)
        RETURN_IF_ERROR(attachments_hash(&set->jobs[i], &set->arena));
    job_set_warn_of_groups(set);
    return COMMAND_DONE;
}

int commands_apply(const struct command_line *line)
{
    return apply_run(line, NULL);
}

int apply_run(const struct command_line *line, const struct apply_revert *revert)
{
    CLEANUP(plan_deinit)
    struct plan plan = {.replaces = command_line_find(line, "replaces"), .revert = revert};
    const bool waits = command_line_has(line, "wait");
    if (command_line_has(line, "print-records") + command_line_has(line, "dry-run") + waits > 1)
        return print_usage("--print-records, --dry-run and --wait cannot be combined");
    if (command_line_has(line, "yes") && !command_line_has(line, "prune"))
        return print_usage("--yes requires --prune");
    if (command_line_has(line, "exit-code") && !command_line_has(line, "dry-run"))
        return print_usage("--exit-code requires --dry-run");
    RETURN_IF_ERROR(read_files(line, &plan.set));
    RETURN_IF_ERROR(apply_source_read(line, &plan.set.arena, &plan.source));
    if (plan.replaces && plan.set.job_count != 1)
        return print_failure("--replaces needs exactly one job, but the input has %zu", plan.set.job_count);
    RETURN_IF_ERROR(session_open_signing(line, &plan.session));
    for (struct job_schema_job *job = plan.set.jobs; job < plan.set.jobs + plan.set.job_count; job++)
        if (sign_fill_user(&plan.session.signer, &job->definition) != COMMAND_DONE ||
            (job->attach_prefix && attach_choices_check_file(&plan.session.signer, &job->definition, NULL)))
            return COMMAND_FAILED; // like any other error in a file
    RETURN_IF_ERROR(join_key_choose(plan.set.jobs, plan.set.job_count, &plan.session, &plan.set.arena));
    RETURN_IF_ERROR(upstream_warnings_print(plan.set.jobs, plan.set.job_count, &plan.session));
    RETURN_IF_ERROR(make_plan(line, &plan));
    RETURN_IF_ERROR(check_cycles(&plan));
    RETURN_IF_ERROR(check_nodes(&plan));
    return execute_plan(line, &plan);
}
