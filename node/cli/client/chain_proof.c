#include "node/cli/client/chain_proof.h"

#include "node/cli/output/print.h"
#include "node/core/jobs/causes/upstream_fan_in.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct check {
    const struct chain_view *view;
    const char *named;
    struct chain_proof *proofs;
};

static struct chain_proof prove(const struct check *check, const struct job_view *job)
{
    const struct definition *definition = &job->signed_.definition;
    struct chain_proof proof = {.is_at_most_once = definition->guarantee == DEFINITION_AT_MOST_ONCE};
    if (strcmp(job->job, check->view->chain.job) == 0)
        proof.incarnation = definition->incarnation;
    for (size_t i = 0; i < definition->trigger_count; i++)
        for (size_t k = 0; upstream_is_step(&definition->triggers[i]) && k < check->view->count; k++) {
            const char *step = check->view->steps[k].job;
            if (!check->proofs[k].incarnation ||
                !upstream_is_named(&definition->triggers[i], job->job, step, true))
                continue;
            proof.incarnation = definition->incarnation;
            proof.follows_named |= check->proofs[k].follows_named || strcmp(step, check->named) == 0;
        }
    return proof;
}

static int check_job(void *context, const struct job_view *job)
{
    const struct check *check = context;
    const struct chain_proof proof = job->row ? prove(check, job) : (struct chain_proof){0};
    for (size_t i = 0; i < check->view->count; i++)
        if (strcmp(check->view->steps[i].job, job->job) == 0)
            check->proofs[i] = proof;
    return COMMAND_DONE;
}

int chain_proof_check(struct session *session, const struct chain_view *view, const char *named,
                      struct chain_proof **ret_proofs)
{
    AUTO_FREE void *list = base_alloc(view->count + 1, NAME_JOB_SIZE);
    struct job_view_names names = {list, 0};
    struct check check = {view, named, base_alloc(view->count + 1, sizeof *check.proofs)};
    *ret_proofs = check.proofs;
    for (size_t i = 0; i < view->count; i++)
        if (view->steps[i].job[0] && chain_view_find(view, view->steps[i].job) == &view->steps[i])
            snprintf(names.list[names.count++], NAME_JOB_SIZE, "%s", view->steps[i].job);
    RETURN_IF_ERROR(job_view_each_of(&session->client, &session->trust, &names, check_job, &check));
    const struct control_run *own = chain_view_find(view, named);
    if (own && check.proofs[own - view->steps].incarnation)
        return COMMAND_DONE;
    return print_failure(
        "the agent returned a chain run of %s, of which %s is no step now; name the run of each step instead",
        name_short_job(view->chain.job), name_short_job(named));
}
