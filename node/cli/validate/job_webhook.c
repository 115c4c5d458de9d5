#include "node/cli/validate/job_webhook.h"

#include <string.h>

#include "crdt/directory_node.h"
#include "node/calendar/due_times.h"
#include "node/cli/client/queues.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/output/print.h"
#include "node/cli/validate/resource_demand.h"
#include "node/ledger/definition_validator.h"
#include "proto/record/features.h"

int job_webhook_add_trigger(struct job_schema_job *job, struct arena *arena)
{
    struct definition *definition = &job->definition;
    if (due_count_kind(definition, DEFINITION_EVENT))
        return COMMAND_DONE;
    if (definition_is_service(definition))
        return print_failure("%s cannot have both a webhook and `restart: always`; remove one",
                             definition->name);
    if (definition->trigger_count == LIMIT_TRIGGER_COUNT_MAX)
        return print_failure("%s has %d triggers, and its webhook needs another; remove one",
                             definition->name, LIMIT_TRIGGER_COUNT_MAX);
    // The trigger goes after the time triggers, where an exported file would put it.
    size_t at = 0;
    while (at < definition->trigger_count && definition->triggers[at].kind < DEFINITION_EVENT)
        at++;
    job->triggers = arena_alloc(arena, definition->trigger_count + 1, sizeof *job->triggers);
    for (size_t i = 0; i < definition->trigger_count; i++)
        job->triggers[i + (i >= at)] = definition->triggers[i];
    job->triggers[at] = (struct definition_trigger){
        .kind = DEFINITION_EVENT,
        .name = arena_text_format(arena, "%s/%s", definition->namespace_name, definition->name)};
    definition->triggers = job->triggers;
    definition->trigger_count++;
    return COMMAND_DONE;
}

int job_webhook_keep(struct job_schema_job *job, const struct job_view *present, struct arena *arena)
{
    struct definition_webhook webhook = present->signed_.definition.webhook;
    if (!present->row || !webhook.gateways)
        return COMMAND_DONE;
    if (present->signed_.permission == PERMISSION_REVOKED) {
        print_notice("%s loses its webhook, because the key that signed it was revoked; `katydid hook add` "
                     "makes a new URL",
                     name_short_job(present->job));
        return COMMAND_DONE;
    }
    webhook.gateways = arena_text(arena, bytes_of_text(webhook.gateways));
    webhook.former_gateways =
        webhook.former_gateways ? arena_text(arena, bytes_of_text(webhook.former_gateways)) : NULL;
    webhook.fields = webhook.fields ? arena_text(arena, bytes_of_text(webhook.fields)) : NULL;
    webhook.id = webhook.id ? arena_text(arena, bytes_of_text(webhook.id)) : NULL;
    webhook.filters = webhook.filters ? arena_text(arena, bytes_of_text(webhook.filters)) : NULL;
    job->definition.webhook = webhook;
    return job_webhook_add_trigger(job, arena);
}

// Fails if a gateway is known to be too old for the job's settings.
static int check_versions(struct session *session, const struct definition *definition)
{
    CLEANUP(demand_nodes_deinit) struct demand_nodes nodes = {0};
    const struct definition_webhook *webhook = &definition->webhook;
    const char *feature = webhook->reads_query ? FEATURES_PARAMETERS : FEATURES_DELIVERIES;
    if (definition_needs_deliveries(definition) || webhook->reads_query ||
        (webhook->fields && strchr(webhook->fields, '*')))
        RETURN_IF_ERROR(demand_nodes_load(&session->client, &nodes));
    for (size_t i = 0; i < nodes.count; i++) {
        const struct control_member *node = &nodes.members[i];
        if (name_is_listed(node->name, webhook->gateways) && !node->has_unknown_features &&
            !features_has(&node->features, feature))
            return print_failure("gateway %s has version %s, which lacks these settings of %s; upgrade it, "
                                 "or choose another with --gateway of `katydid hook`",
                                 node->name, webhook->reads_query ? "1.1 or older" : "1.0", definition->name);
    }
    return COMMAND_DONE;
}

int job_webhook_check_spread(struct session *session, const struct definition *before,
                             const struct definition *after)
{
    CLEANUP(queues_deinit) struct queues queues = {0};
    char job[NAME_JOB_SIZE];
    if (!(before->webhook.gateways || definition_find_stream(before)) || before->spread == after->spread)
        return COMMAND_DONE;
    name_join_job(before->namespace_name, before->name, job);
    queues_fetch_extra(&session->client, job, NULL, 0, &queues);
    for (size_t i = 0; i < queues.entry_count; i++)
        if (queues.entries[i].state == CONTROL_WAITING && strcmp(queues.entries[i].job, job) == 0)
            return print_failure("%s has waiting runs on %s, which a change of `--spread all` would drop; "
                                 "let them finish, or end them with `katydid cancel %s`",
                                 name_short_job(job), queues.entries[i].node, name_short_job(job));
    return COMMAND_DONE;
}

int job_webhook_check(struct session *session, const struct definition *definition)
{
    const struct scope *scope = permission_find_scope(&session->trust.log, &session->signer.operator_->id);
    size_t count = 0;
    if (!definition->webhook.gateways)
        return COMMAND_DONE;
    const struct reason obstacle = validator_find_conflict(definition);
    if (obstacle.packed[0])
        return print_failure("%s: %s", definition->name, reason_text(obstacle.packed).text);
    RETURN_IF_ERROR(nodes_load(session));
    for (const struct directory_node *node = NULL; (node = directory_next(&session->directory, node));) {
        if (!directory_node_holds_name(node) || !name_is_listed(node->name, definition->webhook.gateways))
            continue;
        if (node->is_worker || !labels_cover(&node->labels, &scope->labels))
            return print_failure("%s cannot be the gateway of %s, because it %s; choose another with "
                                 "--gateway of `katydid hook`",
                                 node->name, definition->name,
                                 node->is_worker ? "is a worker" : "lacks the labels of your key");
        count++;
    }
    if (!count)
        print_notice("no gateway of %s is in the fleet any more; choose one with `katydid hook set`",
                     definition->name);
    return check_versions(session, definition);
}
