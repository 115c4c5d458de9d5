// retry_parameters.c - gives a retry the values of the chain that it continues.
#include "node/cli/commands/jobs/retry.h"

#include "node/cli/client/result_fields.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/commands/jobs/chain_values.h"
#include "node/cli/output/print.h"
#include "node/os/clock.h"
#include "proto/reason/reason.h"
#include "proto/record/parameters.h"

#include <stdio.h>

// Checks the set's signer as a runner would, and asks if that key has lost its rights since.
static int pass_set(struct repeat *repeat, const struct parameter_set *set, struct bytes text)
{
    struct session *session = &repeat->session;
    const struct authority_log *log = &session->trust.log;
    const struct node_id *signer = &set->envelope.signer;
    const struct public_key *key = authority_log_find_key(log, signer);
    if (!key)
        RETURN_IF_ERROR(nodes_load(session));
    const struct directory_node *node = key ? NULL : directory_find(&session->directory, signer);
    struct record_id id;
    if (node && !node->is_worker)
        key = &node->key;
    if (!key || envelope_verify(&set->envelope, &log->fleet, key, &id))
        return print_failure(
            "the parameters of that run of %s cannot be verified; use `katydid run %s --param`", repeat->job,
            repeat->job);
    const struct permission_request request =
        permission_for_run_request(set->namespace_name, "", set->stamp, set->authority_number);
    struct gate_origin origin;
    if (node)
        origin = (struct gate_origin){.author = node->name,
                                      .id = id,
                                      .is_denied = node->is_revoked || nodes_is_outdated(session, node)};
    else
        origin = gate_origin_of(&session->trust, signer, &id,
                                permission_check_at(log, signer, &request, clock_wall_ms()));
    if (set->overridden.size)
        retry_doubt_overrides(repeat,
                              seen_key(SEEN_MANUAL_RUN, set->namespace_name,
                                       set->first_job ? set->first_job : repeat->old.name),
                              set->stamp, &origin);
    // The set of a later step comes from that step's records, into which a node can copy any other.
    origin.is_unproven |= repeat->is_dependent && !parameters_are_for(set, &repeat->run->root);
    snprintf(origin.subject, sizeof origin.subject, "the parameter set of a run of %s", repeat->job);
    return gate_pass(&session->signer, &origin, text);
}

int retry_parameters_copy(struct repeat *repeat)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    struct parameter_set set;
    if (!repeat->run->has_parameters && !repeat->cause_parameters.size)
        return COMMAND_DONE;
    if (reason_code(repeat->run->reason) == REASON_PARAMETERS_DIFFER)
        return print_failure("%s: %s", repeat->job, reason_text(REASON_CONST(PARAMETERS_DIFFER)).text);
    // The agent could present any set, so a run that has a cause of its own gets only the one signed in that.
    if (!repeat->is_dependent && !parameters_open_own(repeat->cause_parameters, &repeat->cause_signer,
                                                      !repeat->old.stamp, &repeat->arena, &set))
        return print_failure(
            "the parameters of that run of %s do not belong to its cause; use `katydid run %s --param`",
            repeat->job, repeat->job);
    if (repeat->is_dependent &&
        !result_fetch_parameters(&repeat->session.client, repeat->run, &repeat->arena, &set))
        return print_failure("the parameters of that run of %s are not stored on any reachable node; use "
                             "`katydid run %s --param`",
                             repeat->job, repeat->job);
    for (size_t i = 0; i < set.count; i++)
        buffer_add_format(&text, "  parameter %s\n", set.values[i]);
    if (!parameters_is_redacted(set.envelope.raw)) // nothing of such a set is signed
        RETURN_IF_ERROR(pass_set(repeat, &set, buffer_view(&text)));
    return chain_values_for_retry(&repeat->session, &set, &repeat->arena, &repeat->request);
}
