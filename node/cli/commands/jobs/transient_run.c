#include "node/cli/commands/jobs/transient_run.h"

#include <stdio.h>

#include "crdt/scope_match.h"
#include "node/cli/client/revoked_changes.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/jobfile/add_options.h"
#include "node/cli/jobfile/standard_input.h"
#include "node/cli/output/print.h"
#include "node/cli/validate/node_selection.h"
#include "node/cli/validate/resource_demand.h"
#include "node/cli/validate/voter_advice.h"
#include "node/os/clock.h"
#include "proto/record/change_records.h"
#include "proto/record/features.h"

int transient_run_read(const struct command_line *line, const char *namespace_name,
                       const struct job_file_node *map, struct arena *arena,
                       struct definition *ret_definition)
{
    const struct job_schema_context context = {
        .user = "",
        .now_ms = line->typed_ms,
    };
    struct job_schema_job job = {0};
    struct job_file_error error;
    if (command_line_has(line, "stdin") && command_line_has(line, "no-stdin"))
        return print_usage("--stdin and --no-stdin cannot be used together");
    if (!name_is_valid(bytes_of_text(namespace_name)))
        return print_usage("`%.70s` is not a valid namespace; use letters, digits and . _ -", namespace_name);
    snprintf(job.definition.namespace_name, NAME_SIZE, "%s", namespace_name);
    // A placeholder of the greatest length, because the parser checks the size of the record.
    snprintf(job.definition.name, NAME_SIZE, "%0*d", LIMIT_NAME_SIZE_MAX, 0);
    if (!job_schema_read(map, &context, arena, &job, &error))
        return add_options_print_error(&error);
    *ret_definition = job.definition;
    snprintf(ret_definition->name, NAME_SIZE, "%s", line->command->name); // for messages
    return COMMAND_DONE;
}

int transient_run_read_input(const struct command_line *line, struct definition *definition,
                             struct arena *arena)
{
    static const char *const NEEDS[] = {FEATURES_BINARY_STDIN};
    CLEANUP(buffer_deinit) struct buffer body = {0};
    struct bytes input = {0};
    RETURN_IF_ERROR(standard_input_read(line, arena, &input));
    definition->standard_input = NULL;
    if (!name_is_text(input, SIZE_MAX)) {
        assert(!definition->need_count);
        definition->binary_input = input;
        definition->needs = NEEDS;
        definition->need_count = COUNT_OF(NEEDS);
    } else if (input.size) { // every version can run this
        definition->standard_input = (const char *)input.data;
    }
    definition_encode(definition, &body);
    return body.size > STANDARD_INPUT_SIZE_MAX ? standard_input_refuse_size() : COMMAND_DONE;
}

int transient_run_fit(struct session *session, struct definition *definition, struct arena *arena)
{
    CLEANUP(demand_nodes_deinit) struct demand_nodes nodes = {.omits_worker_advice = true};
    RETURN_IF_ERROR(sign_fill_user(&session->signer, definition));
    RETURN_IF_ERROR(sign_fit_definition(&session->signer, definition, arena));
    RETURN_IF_ERROR(sign_check(&session->signer, SCOPE_TRIGGER, definition->namespace_name, NULL));
    RETURN_IF_ERROR(nodes_fit_pin(session, NULL, definition));
    RETURN_IF_ERROR(revoked_changes_check_work(session, definition));
    RETURN_IF_ERROR(voter_advice_check_job(session, definition));
    RETURN_IF_ERROR(node_selection_check(session, definition, &nodes));
    return demand_check_among(session, definition, &nodes);
}

int transient_run_define(struct session *session, struct definition *definition, const char *prefix,
                         struct transient_span span, const struct gate_origin *origin)
{
    uint32_t random;
    clock_entropy(&random, sizeof random);
    transient_name(prefix, random,
                   clock_wall_ms() + (int64_t)(span.within_ms + span.run_ms) + TRANSIENT_KEEP_MS,
                   definition->name);
    job_change_set_first(definition, 1, sign_stamp(&session->signer));
    return sign_definition(&session->signer, definition, origin, session_add(session), NULL);
}

struct record_id transient_run_request(struct session *session, const char *job, struct run_request request,
                                       uint64_t within_ms)
{
    if (!name_split_job(job, request.namespace_name, request.name))
        assert(false);
    request.incarnation = 1;
    request.not_before_ms = clock_wall_ms();
    request.not_after_ms = request.not_before_ms + (int64_t)within_ms;
    request.stamp = sign_stamp(&session->signer);
    clock_entropy(request.random, sizeof request.random);
    return sign_run_request(&session->signer, &request, session_add(session));
}

void transient_run_cancel(struct session *session, const char *job)
{
    transient_run_request(session, job, (struct run_request){.action = RUN_REQUEST_CANCEL},
                          TRANSIENT_SPAN_MS_MAX);
}
