#include "proto/record/node_selection.h"

#include "proto/codec/protobuf_codec.h"

#include <string.h>

static const struct codec_field FIELDS[] = {
    CODEC_STAMP(1, struct definition_selection, since),
    CODEC_LABELS(2, struct definition_selection, where),
    CODEC_NAME_OR_EMPTY(3, struct definition_selection, node),
    CODEC_TEXTS(4, struct definition_selection, not_nodes, not_node_count, LIMIT_NOT_NODE_COUNT_MAX,
                LIMIT_NAME_SIZE_MAX),
    CODEC_NUMBER(5, struct definition_selection, workers, 0, DEFINITION_WORKERS_YES),
};
const struct codec_record node_selection_record = {CODEC_ROWS(FIELDS, struct definition_selection)};

static bool selects_same_nodes(const struct definition *a, const struct definition *b)
{
    bool is_same = strcmp(a->node, b->node) == 0 && a->workers == b->workers &&
                   a->where.count == b->where.count && labels_cover(&a->where, &b->where) &&
                   a->not_node_count == b->not_node_count;
    for (size_t i = 0; is_same && i < a->not_node_count; i++)
        is_same = strcmp(a->not_nodes[i], b->not_nodes[i]) == 0;
    return is_same;
}

void node_selection_inherit(struct definition *definition, const struct definition *before,
                            struct definition_selection selections[LIMIT_SELECTION_COUNT_MAX])
{
    const bool is_same = selects_same_nodes(definition, before);
    size_t count = 0;
    if (!is_same) {
        selections[count] = (struct definition_selection){.since = before->nodes_since,
                                                          .where = before->where,
                                                          .not_nodes = before->not_nodes,
                                                          .not_node_count = before->not_node_count,
                                                          .workers = before->workers};
        memcpy(selections[count++].node, before->node, sizeof before->node);
    }
    for (size_t i = 0; i < before->selection_count && count < LIMIT_SELECTION_COUNT_MAX; i++)
        selections[count++] = before->selections[i];
    // The signer of `before` may have postdated it, so no inherited time is later than `stamp`.
    for (size_t i = 0; i < count; i++)
        selections[i].since = MIN_OF(selections[i].since, definition->stamp);
    definition->nodes_since = is_same ? MIN_OF(before->nodes_since, definition->stamp) : definition->stamp;
    definition->selections = selections;
    definition->selection_count =
        definition->spread == DEFINITION_SPREAD_ALL && before->spread == DEFINITION_SPREAD_ALL ? count : 0;
}

bool node_selection_is_inherited(const struct definition *definition, const struct definition *before)
{
    CLEANUP(buffer_deinit) struct buffer actual = {0}, expected = {0};
    struct definition_selection selections[LIMIT_SELECTION_COUNT_MAX];
    struct definition usual = *definition;
    node_selection_inherit(&usual, before, selections);
    usual.selection_count = MIN_OF(usual.selection_count, definition->selection_count);
    definition_encode(definition, &actual);
    definition_encode(&usual, &expected);
    return !definition->selection_count || bytes_equal(buffer_view(&actual), buffer_view(&expected));
}

bool node_selection_at(const struct definition *definition, int64_t at_ms, struct definition *ret)
{
    *ret = *definition;
    ret->nodes_since = MIN_OF(definition->nodes_since, definition->stamp);
    for (size_t i = 0; at_ms < (int64_t)(ret->nodes_since >> 16); i++) {
        if (i == definition->selection_count)
            return i < LIMIT_SELECTION_COUNT_MAX;
        const struct definition_selection *former = &definition->selections[i];
        ret->nodes_since = former->since;
        ret->where = former->where;
        memcpy(ret->node, former->node, sizeof ret->node);
        ret->not_nodes = former->not_nodes;
        ret->not_node_count = former->not_node_count;
        ret->workers = former->workers;
    }
    return true;
}
