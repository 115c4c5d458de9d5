// check_run_request.c - runner rule 2 for run requests: checks the signer's permission and applies the
// request's overrides.
//
// The overrides go into the check's own copy of the definition, so the policy checks the same command that is
// started.
#include <string.h>

#include "crdt/scope_match.h"
#include "node/runner/authorize/start_check.h"
#include "proto/base/text.h"
#include "proto/record/transient_job.h"

// Appends `words` to the command. Returns false if the arena is full.
static bool append_arguments(struct definition *definition, const char *const *words, size_t count,
                             struct arena *arena)
{
    // The second "/bin/sh" becomes the script's $0, so that the words start at $1.
    const char *const shell[] = {"/bin/sh", "-c", definition->shell, "/bin/sh"};
    size_t kept = definition->shell ? COUNT_OF(shell) : definition->argument_count;
    const char **argv = arena_alloc(arena, kept + count + 1, sizeof *argv);
    if (!argv)
        return false;
    for (size_t i = 0; i < kept; i++)
        argv[i] = definition->shell ? shell[i] : definition->argv[i];
    for (size_t i = 0; i < count; i++)
        argv[kept + i] = words[i];
    definition->shell = NULL;
    definition->argv = argv;
    definition->argument_count = kept + count;
    return true;
}

// Appends the request's environment variables, which override those of the same name in the definition.
// Returns false if the arena is full.
static bool add_variables(struct definition *definition, const struct run_request *request,
                          struct arena *arena)
{
    size_t count = definition->environment_count;
    struct definition_pair *pairs = arena_alloc(arena, count + request->variable_count, sizeof *pairs);
    if (!pairs)
        return false;
    for (size_t i = 0; i < count; i++)
        pairs[i] = definition->environment[i];
    for (size_t i = 0; i < request->variable_count; i++) {
        const char *variable = request->variables[i];
        size_t name_size = strcspn(variable, "=");
        const char *name = arena_text(arena, bytes_of(variable, name_size));
        if (!name)
            return false;
        pairs[count++] = (struct definition_pair){name, variable + name_size + 1};
    }
    definition->environment = pairs;
    definition->environment_count = count;
    return true;
}

static bool sets_variable(const struct run_request *request, const char *name)
{
    for (size_t i = 0; i < request->variable_count; i++) {
        const char *rest = text_after(request->variables[i], name);
        if (rest && *rest == '=')
            return true;
    }
    return false;
}

static int change_command(struct check *check, const struct run_request *request)
{
    struct definition *definition = &check->definition;
    if (strcmp(request->user, definition->user) != 0)
        return check_deny(check, REASON_REQUEST_OTHER_USER, request->user, definition->user);
    for (size_t i = 0; i < definition->secret_count; i++)
        if (sets_variable(request, definition->secrets[i].variable))
            return check_deny(check, REASON_SECRET_OVERRIDDEN, definition->secrets[i].variable);
    arena_allow(&check->arena, run_request_override_size(request));
    if (request->has_arguments) // they replace all but the program
        definition->argument_count = definition->script ? 0 : MIN_OF(definition->argument_count, (size_t)1);
    if ((request->has_arguments &&
         !append_arguments(definition, request->arguments, request->argument_count, &check->arena)) ||
        (request->variable_count && !add_variables(definition, request, &check->arena)))
        return check_deny(check, REASON_REQUEST_TOO_LARGE);
    return 0;
}

int check_task_arguments(struct check *check)
{
    const struct task_list_item *task = task_list_find(&check->definition.batch, check->start->task);
    const char *words[TASK_LIST_ARGUMENT_COUNT_MAX];
    if (!task || !task->arguments.size)
        return 0;
    arena_allow(&check->arena, task->arguments.size);
    const size_t count = task_list_split(task, words);
    return append_arguments(&check->definition, words, count, &check->arena)
               ? 0
               : check_deny(check, REASON_REQUEST_TOO_LARGE);
}

static bool has_interface(const struct definition *definition, const struct hash *interface)
{
    const struct hash own = definition_interface(definition), pin = definition_pin(definition);
    return hash_equal(&own, interface) || hash_equal(&pin, interface);
}

int check_run_request(struct check *check)
{
    if (!check_is_manual(check) && !check_is_backfill(check))
        return 0;
    if (!check->request)
        return check_need(check, &check->start->cause_record);
    const struct run_request *request = &check->request->request;
    // A transient job was signed for one run, so only a key that could define it may start it. The same
    // holds for choosing the items of a job with `each`.
    struct permission_request permission = permission_for_request(request);
    if (transient_is_job(request->name) || request->list.content.size_bytes) {
        permission.other_action = SCOPE_DEFINE;
        permission.user = check->definition.user;
    }
    permission.record = &check->request->id;
    permission.labels = &check->self->labels;
    permission.needs_unrestricted = check->definition.is_upgrade;
    int outcome = check_permission(check, REASON_REQUEST_NOT_PERMITTED, &check->request->signer, &permission);
    if (outcome)
        return outcome;
    if (!hash_is_zero(&request->interface) && !has_interface(&check->definition, &request->interface) &&
        !(check->current_entry && has_interface(&check->current, &request->interface)))
        return check_deny(check, REASON_REQUEST_OTHER_VERSION);
    return run_request_changes_command(request) ? change_command(check, request) : 0;
}
