#include "node/cli/commands/jobs/chain_values.h"

#include <stdlib.h>
#include <string.h>

#include "crdt/hlc_stamp.h"
#include "crdt/scope_match.h"
#include "node/calendar/due_times.h"
#include "node/cli/client/event_runs.h"
#include "node/cli/options/run_options.h"
#include "node/cli/output/print.h"
#include "node/core/jobs/causes/upstream_fan_in.h"
#include "node/ledger/parameters_use.h"
#include "proto/base/sorted_array.h"
#include "proto/record/features.h"
#include "proto/record/parameters.h"

struct step {
    const char *name; // "namespace/name"
    const struct definition *definition;
    bool is_foreign; // its key has no rights in the chain's namespace, so it gets no values and has no veto
};

struct chain {
    struct session *session;
    struct arena *arena;
    const char *namespace_name;
    char event[NAME_JOB_SIZE];       // that begins the chain, or "" if the session's job does
    const struct parameter_set *old; // of the run that is repeated, or NULL
    struct parameter_set set;
    struct step *jobs; // owned; the steps, and then other jobs that have a dependency
    size_t step_count, count, capacity;
};

static void chain_deinit(struct chain *chain)
{
    free(chain->jobs);
}

static size_t count_uses(const struct chain *chain, const struct definition *job, enum parameters_use use)
{
    size_t count = 0;
    for (size_t i = 0; i < chain->set.count; i++)
        count += parameters_judge(job, &chain->set, chain->set.values[i], false, &(struct reason){0}) == use;
    return count;
}

// ---- finding the steps ----

static void make_step(struct chain *chain, size_t index)
{
    const struct step step = chain->jobs[index];
    chain->jobs[index] = chain->jobs[chain->step_count];
    chain->jobs[chain->step_count++] = step;
}

static void add_job(struct chain *chain, const struct job_view *view, bool is_first)
{
    const bool is_foreign = event_runs_is_foreign(&chain->session->trust, view, chain->namespace_name);
    *APPEND(chain->jobs, chain->count, chain->capacity) = (struct step){
        arena_text(chain->arena, bytes_of_text(view->job)), job_view_copy(view, chain->arena), is_foreign};
    if (is_first)
        make_step(chain, chain->count - 1);
}

static int visit_job(void *context, const struct job_view *view)
{
    struct chain *chain = context;
    const struct definition *job = &view->signed_.definition;
    bool listens = false;
    for (size_t i = 0; chain->event[0] && i < job->trigger_count; i++)
        listens |= job->triggers[i].kind == DEFINITION_EVENT &&
                   job->triggers[i].from != DEFINITION_FROM_NODES &&
                   name_glob(job->triggers[i].name, chain->event);
    // A job that follows all jobs is a step only if it has one of the variables.
    const bool is_bystander =
        upstream_is_hook(job) && count_uses(chain, job, PARAMETERS_UNUSED) == chain->set.count;
    if (listens || (due_count_kind(job, DEFINITION_AFTER) && !is_bystander &&
                    strcmp(view->job, chain->session->view.job) != 0))
        add_job(chain, view, listens);
    return COMMAND_DONE;
}

static bool follows(const struct step *job, const struct step *upstream)
{
    for (size_t i = 0; i < job->definition->trigger_count; i++) {
        const struct definition_trigger *trigger = &job->definition->triggers[i];
        if (trigger->kind == DEFINITION_AFTER &&
            upstream_is_named(trigger, job->name, upstream->name, upstream_is_hook(upstream->definition)))
            return true;
    }
    return false;
}

static int find_steps(struct chain *chain)
{
    struct session *session = chain->session;
    chain->arena->ceiling = SIZE_MAX;
    if (!chain->event[0])
        add_job(chain, &session->view, true);
    RETURN_IF_ERROR(job_view_each_local(&session->client, &session->trust, visit_job, chain));
    for (size_t next = 0; next < chain->step_count; next++)
        for (size_t i = chain->step_count; i < chain->count; i++)
            if (follows(&chain->jobs[i], &chain->jobs[next]))
                make_step(chain, i);
    return COMMAND_DONE;
}

// ---- checking and signing ----

static bool is_declared(const struct chain *chain, const char *entry, bool counts_foreign)
{
    for (size_t i = 0; i < chain->step_count; i++)
        if ((counts_foreign || !chain->jobs[i].is_foreign) &&
            parameters_find(chain->jobs[i].definition, entry))
            return true;
    return false;
}

static int check_names(const struct chain *chain)
{
    const char *entry;
    for (size_t i = 0; (entry = command_line_find_nth(chain->session->signer.line, "param", i)); i++)
        if (!is_declared(chain, entry, true))
            return print_usage("--param %.*s: no job of the chain has this parameter; `katydid show JOB` "
                               "lists them under `params`",
                               (int)strcspn(entry, "="), entry);
    return COMMAND_DONE;
}

// Any peer may write a step's record, which an old one would do without the values.
static int check_versions(const struct chain *chain)
{
    CLEANUP(buffer_deinit) struct buffer names = {0};
    struct client *client = &chain->session->client;
    client_send(client, &(struct control_request){.kind = CONTROL_MEMBERS});
    for (struct control_reply reply; client_next(client, CONTROL_REPLY_MEMBER, &reply);) {
        const struct control_member *node = &reply.is.member;
        if (node->state == CONTROL_LEFT || node->has_unknown_features ||
            features_has(&node->features, FEATURES_PARAMETERS))
            continue;
        bool takes_part = !node->is_worker;
        for (size_t i = 0; i < chain->step_count; i++)
            takes_part |= !chain->jobs[i].is_foreign &&
                          definition_selects(chain->jobs[i].definition, node->name, &node->labels, true);
        if (takes_part)
            buffer_add_format(&names, "%s%s", names.size ? ", " : "", node->name);
    }
    RETURN_IF_ERROR(client_end(client));
    return names.size
               ? print_failure("nodes older than 1.2 would run steps without these values; upgrade %.*s",
                               (int)names.size, (const char *)names.data)
               : COMMAND_DONE;
}

static bool may_define(const struct chain *chain, const struct node_id *key, const struct definition *job)
{
    const struct scope *scope = permission_find_scope(&chain->session->trust.log, key);
    return scope && scope_has_action(scope, SCOPE_DEFINE) &&
           scope_has_namespace(scope, job->namespace_name) && scope_has_user(scope, job->user);
}

// A retry overrides the same steps as before. Their runners would have checked the old key's scope.
static int check_old_override(const struct chain *chain, const struct step *step)
{
    const struct session *session = chain->session;
    const struct node_id *old = &chain->old->envelope.signer;
    const struct definition *job = step->definition;
    if (!node_id_equal(old, &session->signer.operator_->id) &&
        !(may_define(chain, old, job) &&
          scope_has_node(permission_find_scope(&session->trust.log, old), &job->where)))
        return print_failure("that run got its variables from a key that may not define %s, and a retry "
                             "would lift that limit; use `katydid run`",
                             name_short_job(step->name));
    return sign_check(&session->signer, SCOPE_DEFINE, job->namespace_name, job->user);
}

static int check_step(const struct chain *chain, const struct step *step, bool is_overridden)
{
    for (size_t i = 0; i < chain->set.count; i++) {
        const char *entry = chain->set.values[i];
        struct reason reason;
        const enum parameters_use use =
            parameters_judge(step->definition, &chain->set, entry, is_overridden, &reason);
        if (use != PARAMETERS_UNUSED && step->is_foreign)
            print_notice("%s will not start: %s", name_short_job(step->name),
                         reason_text(REASON_CONST(PARAMETERS_WITHHELD)).text);
        else if (use == PARAMETERS_REFUSED)
            return print_failure("%s: %s", name_short_job(step->name), reason_text(reason.packed).text);
        if (use == PARAMETERS_UNUSED)
            print_notice("%s does not get %.*s, which is not among its `params`", name_short_job(step->name),
                         (int)strcspn(entry, "="), entry);
    }
    return is_overridden && chain->old ? check_old_override(chain, step) : COMMAND_DONE;
}

// An undeclared variable can make a step run anything, so only --env passes one. The name of a --param, and
// on the page its value, is the choice of whoever has defined some other step.
static bool may_override(const struct chain *chain, const struct step *step)
{
    const struct signer *signer = &chain->session->signer;
    if (chain->old)
        return parameters_override(chain->old, step->definition);
    return command_line_has(signer->line, "env") && !step->is_foreign &&
           may_define(chain, &signer->operator_->id, step->definition);
}

static int sign_values(const struct chain *chain, struct bytes *ret_record)
{
    CLEANUP(buffer_deinit) struct buffer overridden = {0}, record = {0};
    struct signer *signer = &chain->session->signer;
    struct parameter_set set = chain->set;
    for (size_t i = 0, count = 0; i < chain->step_count; i++) {
        const struct definition *job = chain->jobs[i].definition;
        const bool is_overridden =
            count_uses(chain, job, PARAMETERS_TAKEN) < set.count && may_override(chain, &chain->jobs[i]);
        RETURN_IF_ERROR(check_step(chain, &chain->jobs[i], is_overridden));
        if (!is_overridden)
            continue;
        if (++count > PARAMETERS_STEP_COUNT_MAX)
            return print_failure("more than %d steps do not declare these variables; add them to `params`",
                                 PARAMETERS_STEP_COUNT_MAX);
        parameters_add_step(job, &overridden);
    }
    RETURN_IF_ERROR(check_versions(chain));
    if (chain->session->client.is_own_only)
        print_notice("this worker does not see all jobs; the others get only the values that they declare");
    memcpy(set.namespace_name, chain->namespace_name, NAME_SIZE);
    set.stamp = sign_stamp(signer);
    set.authority_number = signer->authority_number;
    set.overridden = buffer_view(&overridden);
    parameters_sign(&set, &signer->key, &record);
    *ret_record = bytes_of(arena_keep(chain->arena, record.data, record.size), record.size);
    return COMMAND_DONE;
}

int chain_values_for_run(struct session *session, struct arena *arena, struct run_request *request)
{
    CLEANUP(chain_deinit)
    struct chain chain = {
        session, arena, request->namespace_name,
        .set = {.values = request->variables, .count = request->variable_count, .first_job = request->name}};
    size_t declared_count = 0;
    if (!chain.set.count)
        return COMMAND_DONE;
    RETURN_IF_ERROR(find_steps(&chain));
    RETURN_IF_ERROR(check_names(&chain));
    // A foreign step cannot turn --env into a parameter, which nodes of 1.1 would refuse. But the name of a
    // --param may be that step's choice, and must not become an undeclared variable.
    for (size_t i = 0; i < chain.set.count; i++)
        declared_count +=
            is_declared(&chain, chain.set.values[i], command_line_has(session->signer.line, "param"));
    if (declared_count < chain.set.count)
        RETURN_IF_ERROR(sign_check(&session->signer, SCOPE_DEFINE, request->namespace_name,
                                   session->view.signed_.definition.user));
    bool is_alone = !session->client.is_own_only;
    for (size_t i = 1; i < chain.step_count; i++) // a foreign step gets no undeclared variable anyway
        is_alone &= chain.jobs[i].is_foreign;
    if (is_alone && !declared_count && !command_line_has(session->signer.line, "from"))
        return COMMAND_DONE;
    request->variable_count = 0;
    return sign_values(&chain, &request->parameters);
}

int chain_values_for_event(struct session *session, struct arena *arena, struct event_record *event)
{
    struct run_options storage;
    struct run_request given = {0};
    RETURN_IF_ERROR(run_options_read_variables(session->signer.line, &storage, &given));
    CLEANUP(chain_deinit)
    struct chain chain = {session, arena, event->namespace_name,
                          .set = {.values = given.variables,
                                  .count = given.variable_count,
                                  .from_ms = stamp_wall_ms(event->stamp)}};
    if (!chain.set.count)
        return COMMAND_DONE;
    name_join_job(event->namespace_name, event->name, chain.event);
    RETURN_IF_ERROR(find_steps(&chain));
    RETURN_IF_ERROR(check_names(&chain));
    RETURN_IF_ERROR(sign_values(&chain, &event->parameters));
    if (event->data.size + event->parameters.size > LIMIT_EVENT_DATA_SIZE_MAX)
        return print_failure("the event's data and signed parameters exceed %d bytes; store larger data "
                             "where the job can fetch it",
                             LIMIT_EVENT_DATA_SIZE_MAX);
    return COMMAND_DONE;
}

int chain_values_for_retry(struct session *session, const struct parameter_set *old, struct arena *arena,
                           struct run_request *request)
{
    // The values stay in their namespace, also if the step is in another.
    const bool stays =
        parameters_may_read(&session->trust.log, &session->signer.operator_->id, old->namespace_name);
    CLEANUP(chain_deinit)
    struct chain chain = {session, arena, stays ? old->namespace_name : request->namespace_name, .old = old,
                          .set = *old};
    RETURN_IF_ERROR(find_steps(&chain));
    if (!parameters_is_redacted(old->envelope.raw))
        return sign_values(&chain, &request->parameters);
    for (size_t i = 0; i < chain.step_count; i++)
        if (parameters_concern(old, chain.jobs[i].definition))
            return print_failure("%s: %s", name_short_job(chain.jobs[i].name),
                                 reason_text(REASON_CONST(PARAMETERS_WITHHELD)).text);
    return COMMAND_DONE;
}
