#include "node/cli/validate/node_selection.h"

#include <string.h>

#include "node/cli/output/print.h"
#include "proto/base/typo_suggestion.h"

static int refuse(const char *option, const struct typo *typo)
{
    return print_status(COMMAND_NOT_FOUND, "--%s %s: no node matches, so nothing was run; %s", option,
                        typo->typed,
                        typo_hint(typo, "`katydid members` lists the nodes and their labels").text);
}

static int check_name(const char *option, const char *name, const struct demand_nodes *nodes)
{
    struct typo typo = {.typed = name};
    for (size_t i = 0; i < nodes->count; i++) {
        if (strcmp(nodes->members[i].name, name) == 0)
            return COMMAND_DONE;
        typo_offer(&typo, nodes->members[i].name);
    }
    return refuse(option, &typo);
}

static struct print_text label_text(const struct labels *labels, size_t index)
{
    return print_format("%s=%s", labels->items[index].key, labels->items[index].value);
}

// `wanted` holds one label, whose value may be a pattern.
static int check_label(const struct labels *wanted, const struct demand_nodes *nodes)
{
    const struct print_text typed = label_text(wanted, 0);
    struct typo typo = {.typed = typed.text};
    for (size_t i = 0; i < nodes->count; i++) {
        const struct labels *labels = &nodes->members[i].labels;
        if (labels_cover(labels, wanted))
            return COMMAND_DONE;
        for (size_t k = 0; k < labels->count; k++)
            typo_offer(&typo, label_text(labels, k).text);
    }
    return refuse("where", &typo);
}

static int check_features(const struct signer *signer, const struct definition *definition,
                          const struct demand_nodes *nodes)
{
    CLEANUP(buffer_deinit) struct buffer names = {0};
    const char *feature = NULL;
    for (size_t i = 0; i < nodes->count; i++) {
        const struct control_member *member = &nodes->members[i];
        const char *missing = features_find_missing(&member->features, definition);
        if (!missing || !demand_may_run(signer, definition, member))
            continue;
        if (member->has_unknown_features) {
            print_notice("%s is offline and may lack the feature %s; if so, it cannot run the command until "
                         "it is upgraded",
                         member->name, missing);
        } else {
            feature = missing;
            buffer_add_format(&names, " %s", member->name);
        }
    }
    if (!feature)
        return COMMAND_DONE;
    return print_failure("the command needs the feature %s, so nothing was run; upgrade these nodes, or "
                         "leave them out with --not-node:%.*s",
                         feature, (int)names.size, (const char *)names.data);
}

int node_selection_check(struct session *session, const struct definition *definition,
                         struct demand_nodes *nodes)
{
    if (!definition_chooses_nodes(definition) && !definition->need_count)
        return COMMAND_DONE;
    RETURN_IF_ERROR(demand_nodes_load(&session->client, nodes));
    if (definition->node[0])
        RETURN_IF_ERROR(check_name("node", definition->node, nodes));
    for (size_t i = 0; i < definition->not_node_count; i++)
        RETURN_IF_ERROR(check_name("not-node", definition->not_nodes[i], nodes));
    for (size_t i = 0; i < definition->where.count; i++)
        RETURN_IF_ERROR(check_label(&(struct labels){&definition->where.items[i], 1}, nodes));
    return check_features(&session->signer, definition, nodes);
}
