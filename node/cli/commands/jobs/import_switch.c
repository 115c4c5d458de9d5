#include "node/cli/commands/jobs/import_switch.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crdt/fair_share.h"
#include "node/cli/client/directory_location.h"
#include "node/cli/client/session.h"
#include "node/cli/import/cron/crontab_location.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/output/print.h"
#include "proto/base/text.h"
#include "proto/reason/reason.h"

struct match {                // the fleet job that replaces one crontab line
    char name[NAME_JOB_SIZE]; // job name, or "" if there is no such job
    char problem[PRINT_SIZE]; // why the job cannot run, or "" if it can
};

struct search {
    const struct crontab_import *import;
    struct match *matches; // owned: one per imported job
    const struct authority_log *log;
    bool is_of_restricted; // this pass takes the jobs of restricted keys
};

// ---- matching lines to jobs ----

static const char *command_of(const struct definition *definition)
{
    if (definition->script)
        return definition->script;
    return definition->shell ? definition->shell : definition->argv[definition->argument_count - 1];
}

static bool has_trigger(const struct definition *definition, const struct definition_trigger *wanted)
{
    for (size_t i = 0; i < definition->trigger_count; i++) {
        const struct definition_trigger *trigger = &definition->triggers[i];
        if (trigger->kind == wanted->kind && trigger->period_ms == wanted->period_ms &&
            (trigger->kind != DEFINITION_CRON || strcmp(trigger->expression, wanted->expression) == 0))
            return true;
    }
    return false;
}

static bool is_same_text(const char *a, const char *b)
{
    return a && b ? strcmp(a, b) == 0 : a == b;
}

static bool has_variables(const struct definition *found, const struct definition *made)
{
    size_t count = 0;
    for (size_t i = 0; i < made->environment_count; i++)
        for (size_t k = 0; k < found->environment_count; k++)
            count += strcmp(made->environment[i].key, found->environment[k].key) == 0 &&
                     strcmp(made->environment[i].value, found->environment[k].value) == 0;
    return count == made->environment_count;
}

// Scores how well the fleet's job `found` matches the job `made` that was converted from a crontab line; 0
// means no match. The command and user must be equal. Equal schedule, node, input and variables then score 2,
// and an equal name scores 1. The name counts less, because generated names can change when a crontab line is
// inserted.
static int score_match(const struct definition *found, const struct definition *made)
{
    if (strcmp(command_of(found), command_of(made)) != 0 || strcmp(found->user, made->user) != 0)
        return 0;
    bool is_alike = has_trigger(found, made->triggers) && strcmp(found->node, made->node) == 0 &&
                    is_same_text(found->standard_input, made->standard_input) && has_variables(found, made);
    return 2 * is_alike + (strcmp(found->name, made->name) == 0);
}

static const char *job_problem(const struct job_view *view)
{
    if (view->signed_.permission != PERMISSION_GRANTED)
        return REASON_CONST(SIGNER_INVALID);
    return view->row->paused ? REASON_CONST(PAUSED) : view->row->problem;
}

// Assigns a fleet job to the unmatched crontab line that it matches best, if any.
static int match_job(void *context, const struct job_view *view)
{
    struct search *search = context;
    struct match *match = NULL;
    int best = 0;
    if (share_key_is_restricted(search->log, &view->signed_.signer_id) != search->is_of_restricted)
        return COMMAND_DONE;
    for (size_t i = 0; i < search->import->job_count; i++) {
        int here = score_match(&view->signed_.definition, &search->import->jobs[i].definition);
        if (!search->matches[i].name[0] && here > best) {
            match = &search->matches[i];
            best = here;
        }
    }
    if (match) {
        snprintf(match->name, sizeof match->name, "%s", name_short_job(view->job));
        reason_copy(match->problem, sizeof match->problem, reason_text(job_problem(view)).text);
    }
    return COMMAND_DONE;
}

static int add_known(void *context, const struct job_view *view)
{
    struct import_result *result = context;
    const struct definition *job = &view->signed_.definition;
    if (strcmp(job->namespace_name, "main") != 0 || !text_starts_with(job->name, result->machine.name) ||
        !job->trigger_count)
        return COMMAND_DONE;
    const char *schedule = job->triggers[0].kind == DEFINITION_BOOT ? "@reboot" : job->triggers[0].expression;
    *APPEND(result->known, result->known_count, result->known_capacity) = (struct import_result_known){
        .name = arena_text(&result->arena, bytes_of_text(job->name)),
        .command = arena_text(&result->arena, bytes_of_text(command_of(job))),
        .schedule = arena_text(&result->arena, bytes_of_text(schedule ? schedule : ""))};
    return COMMAND_DONE;
}

int import_switch_load_known(const struct command_line *line, struct import_result *result)
{
    CLEANUP(session_close) struct session session = {0};
    AUTO_FREE char *directory = location_agent(line);
    if (!client_open_quietly(directory, &session.client))
        return COMMAND_DONE;
    RETURN_IF_ERROR(trust_open(line, &session.client, &session.trust));
    return job_view_each_local(&session.client, &session.trust, add_known, result);
}

static bool should_disable(const struct search *search, size_t index)
{
    return !search->import->jobs[index].item->is_disabled && search->matches[index].name[0] &&
           !search->matches[index].problem[0];
}

// ---- rewriting crontabs ----

static bool should_disable_line(const struct search *search, const char *path, size_t number)
{
    for (size_t i = 0; i < search->import->job_count; i++) {
        const struct crontab_import_job *job = &search->import->jobs[i];
        if (job->path == path && number >= job->item->line &&
            number < job->item->line + job->item->line_count)
            return should_disable(search, i);
    }
    return false;
}

// Disables the lines of the crontab `file` that a runnable fleet job has replaced, or re-enables all lines if
// `search` is NULL. Adds the number of changed lines to `count`.
static int rewrite(const struct crontab_import_file *file, const struct search *search, size_t *count)
{
    CLEANUP(buffer_deinit) struct buffer out = {0};
    struct bytes text = file->text;
    size_t mark = strlen(CRONTAB_OFF), changed = 0;
    for (size_t number = 1; text.size; number++) {
        struct bytes line = arena_text_next_raw_line(&text);
        bool adds = search && should_disable_line(search, file->path, number);
        bool drops = !search && line.size >= mark && memcmp(line.data, CRONTAB_OFF, mark) == 0;
        buffer_add_text(&out, adds ? CRONTAB_OFF : "");
        buffer_add(&out, line.data + drops * mark, line.size - drops * mark);
        changed += adds || drops;
    }
    if (changed) {
        RETURN_IF_ERROR(crontab_location_write(file->path, file->text, buffer_view(&out)));
        print_line("%s: %zu line%s switched %s", file->path, changed, changed == 1 ? "" : "s",
                   search ? "off" : "on again");
        *count += changed;
    }
    return COMMAND_DONE;
}

static int rewrite_all(const struct crontab_import *import, const struct search *search, size_t *count)
{
    int status = COMMAND_DONE;
    for (size_t i = 0; i < import->file_count; i++)
        if (rewrite(&import->files[i], search, count) != COMMAND_DONE)
            status = COMMAND_FAILED;
    return status;
}

// Warns and returns true if the line has no job in the fleet or its job cannot run.
static bool warn_problem(const struct crontab_import_job *job, const struct match *match)
{
    const char *state = job->item->is_disabled ? "is commented out and no longer runs" : "stays with cron";
    if (!match->name[0])
        print_notice("%s:%zu %s: the fleet has no job %s with this command; apply the import first",
                     job->path, job->item->line, state, job->definition.name);
    else if (match->problem[0])
        print_notice("%s:%zu %s: job %s: %s", job->path, job->item->line, state, match->name, match->problem);
    return !match->name[0] || match->problem[0];
}

static int switch_off(const struct search *search)
{
    size_t count = 0, problems = 0;
    int status = rewrite_all(search->import, search, &count);
    for (size_t i = 0; i < search->import->job_count; i++)
        problems += warn_problem(&search->import->jobs[i], &search->matches[i]);
    print_line(count ? "use --enable-old to undo this" : "nothing was changed");
    return status == COMMAND_DONE && problems ? COMMAND_PARTIAL : status;
}

int import_switch_disable(const struct command_line *line, const struct crontab_import *import)
{
    CLEANUP(session_close) struct session session = {0};
    RETURN_IF_ERROR(session_open(line, &session));
    struct search search = {import, base_alloc(import->job_count + 1, sizeof *search.matches),
                            .log = &session.trust.log};
    int status = job_view_each(&session.client, &session.trust, match_job, &search);
    search.is_of_restricted = true; // last, because such a key could copy a job and pause the copy
    if (status == COMMAND_DONE)
        status = job_view_each(&session.client, &session.trust, match_job, &search);
    if (status == COMMAND_DONE)
        status = switch_off(&search);
    free(search.matches);
    return status;
}

int import_switch_enable(const struct crontab_import *import)
{
    size_t count = 0;
    int status = rewrite_all(import, NULL, &count);
    if (status == COMMAND_DONE && !count)
        print_line("no crontab line is commented out, so there is nothing to undo");
    else if (count)
        print_line("the imported jobs will also keep running until you remove them:");
    for (size_t i = 0; count && i < import->job_count; i++)
        if (import->jobs[i].item->is_disabled)
            print_line("  katydid rm %s", import->jobs[i].definition.name);
    return status;
}
