#include "node/cli/commands/import_old.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/agent/session.h"
#include "node/cli/job/crontab_place.h"
#include "node/cli/job/wording.h"
#include "node/cli/output/print.h"
#include "proto/reason.h"

struct heir {                 // what the fleet has of one line
    char name[NAME_JOB_ROOM]; // "": nothing
    char trouble[PRINT_ROOM]; // "": it can run
};

struct search {
    const struct crontab_import *import;
    struct heir *heirs; // owned: one for each job of the import
};

// ---- which lines have a job ----

static const char *command_of(const struct definition *definition)
{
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

// How surely a job stands for a line; 0: not at all. Its name may have been edited on the way, or the rest
// but for command and user; not both. The name counts less: it moves when a line is put in above.
static int likeness(const struct definition *found, const struct definition *made)
{
    if (strcmp(command_of(found), command_of(made)) != 0 || strcmp(found->user, made->user) != 0)
        return 0;
    bool is_alike = has_trigger(found, made->triggers) && strcmp(found->node, made->node) == 0 &&
                    is_same_text(found->standard_input, made->standard_input) && has_variables(found, made);
    return 2 * is_alike + (strcmp(found->name, made->name) == 0);
}

static const char *trouble_of(const struct job_view *view)
{
    if (view->signed_.permission != PERMISSION_GRANTED)
        return REASON_CONST(SIGNER_INVALID);
    return view->row->paused ? REASON_CONST(PAUSED) : view->row->problem;
}

// A job stands for one line.
static int look_at(void *context, const struct job_view *view)
{
    struct search *search = context;
    struct heir *heir = NULL;
    int best = 0;
    for (size_t i = 0; i < search->import->job_count; i++) {
        int here = likeness(&view->signed_.definition, &search->import->jobs[i].definition);
        if (!search->heirs[i].name[0] && here > best) {
            heir = &search->heirs[i];
            best = here;
        }
    }
    if (heir) {
        snprintf(heir->name, sizeof heir->name, "%s", name_short_job(view->job));
        reason_copy(heir->trouble, sizeof heir->trouble, reason_text(trouble_of(view)).text);
    }
    return COMMAND_DONE;
}

static bool goes_off(const struct search *search, size_t index)
{
    return !search->import->jobs[index].item->is_off && search->heirs[index].name[0] &&
           !search->heirs[index].trouble[0];
}

// ---- the files ----

static bool line_goes_off(const struct search *search, const char *path, size_t number)
{
    for (size_t i = 0; i < search->import->job_count; i++) {
        const struct crontab_import_job *job = &search->import->jobs[i];
        if (job->path == path && number >= job->item->line &&
            number < job->item->line + job->item->line_count)
            return goes_off(search, i);
    }
    return false;
}

// `search` NULL: the marks go. Adds the lines that changed to `count`.
static int rewrite(const struct crontab_import_file *file, const struct search *search, size_t *count)
{
    CLEANUP(buffer_deinit) struct buffer out = {0};
    struct bytes text = file->text;
    size_t mark = strlen(CRONTAB_OFF), changed = 0;
    for (size_t number = 1; text.size; number++) {
        struct bytes line = wording_take_raw_line(&text);
        bool adds = search && line_goes_off(search, file->path, number);
        bool drops = !search && line.size >= mark && memcmp(line.data, CRONTAB_OFF, mark) == 0;
        buffer_add_text(&out, adds ? CRONTAB_OFF : "");
        buffer_add(&out, line.data + drops * mark, line.size - drops * mark);
        changed += adds || drops;
    }
    if (changed) {
        RETURN_IF_ERROR(crontab_place_write(file->path, file->text, buffer_view(&out)));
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

// False: the line is off, and its job can run.
static bool tell_trouble(const struct crontab_import_job *job, const struct heir *heir)
{
    const char *state = job->item->is_off ? "is off and runs nowhere" : "stays with cron";
    if (!heir->name[0])
        print_notice("%s:%zu %s: the fleet has no job %s with this command; apply the import first",
                     job->path, job->item->line, state, job->definition.name);
    else if (heir->trouble[0])
        print_notice("%s:%zu %s: job %s: %s", job->path, job->item->line, state, heir->name, heir->trouble);
    return !heir->name[0] || heir->trouble[0];
}

static int switch_off(const struct search *search)
{
    size_t count = 0, troubles = 0;
    int status = rewrite_all(search->import, search, &count);
    for (size_t i = 0; i < search->import->job_count; i++)
        troubles += tell_trouble(&search->import->jobs[i], &search->heirs[i]);
    print_line(count ? "--enable-old is the way back" : "nothing was changed");
    return status == COMMAND_DONE && troubles ? COMMAND_PARTIAL : status;
}

int import_old_disable(const struct command_line *line, const struct crontab_import *import)
{
    CLEANUP(session_close) struct session session = {0};
    RETURN_IF_ERROR(session_open(line, &session));
    struct search search = {import, base_alloc(import->job_count + 1, sizeof *search.heirs)};
    int status = job_view_each(&session.client, &session.trust, look_at, &search);
    if (status == COMMAND_DONE)
        status = switch_off(&search);
    free(search.heirs);
    return status;
}

int import_old_enable(const struct crontab_import *import)
{
    size_t count = 0;
    int status = rewrite_all(import, NULL, &count);
    if (status == COMMAND_DONE && !count)
        print_line("no line is switched off");
    else if (count)
        print_line("their jobs run beside them until you type:");
    for (size_t i = 0; count && i < import->job_count; i++)
        if (import->jobs[i].item->is_off)
            print_line("  katydid rm %s", import->jobs[i].definition.name);
    return status;
}
