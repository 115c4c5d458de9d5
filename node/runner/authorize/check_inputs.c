// check_inputs.c - runner rule 7 for inputs: takes the values that the definition names from the upstream
// results (proto/record/step_values.h).
//
// The values go into the environment of the check's own copy of the definition, and nowhere else.
#include <string.h>

#include "node/ledger/definition_validator.h"
#include "node/runner/authorize/start_check.h"
#include "proto/record/step_values.h"

static const struct proofs_result *find_upstream(const struct check *check, const char *job)
{
    for (size_t i = 0; i < check->upstream_count; i++)
        if (strcmp(check->upstream->results[i]->job, job) == 0)
            return check->upstream->results[i];
    return NULL;
}

static bool has_variable(const struct definition *definition, const char *name)
{
    for (size_t i = 0; i < definition->environment_count; i++)
        if (strcmp(definition->environment[i].key, name) == 0)
            return true;
    return false;
}

int check_inputs(struct check *check)
{
    struct definition *definition = &check->definition;
    size_t count = definition->environment_count;
    if (!definition->input_count)
        return 0;
    check->arena.ceiling = SIZE_MAX; // the limits on inputs and values bound what is added
    struct definition_pair *pairs =
        arena_alloc(&check->arena, count + definition->input_count, sizeof *pairs);
    for (size_t i = 0; i < count; i++)
        pairs[i] = definition->environment[i];
    for (size_t i = 0; i < definition->input_count; i++) {
        const struct definition_input *input = &definition->inputs[i];
        const struct proofs_result *result = find_upstream(check, input->job);
        struct bytes value = {0};
        if (result && values_find(buffer_view(&result->values), input->key, &value)) {
            if (!input->is_raw && !values_is_plain(value))
                return check_deny(check, REASON_INPUT_NOT_PLAIN, input->variable, input->job);
            pairs[count++] = (struct definition_pair){input->variable, arena_text(&check->arena, value)};
        } else if (!has_variable(definition, input->variable)) {
            return result ? check_deny(check, REASON_INPUT_MISSING, input->variable, input->job, input->key)
                          : check_deny(check, REASON_INPUT_WITHOUT_UPSTREAM, input->variable, input->job);
        }
    }
    definition->environment = pairs;
    definition->environment_count = count;
    return 0;
}

// --- the item of a job with `each` ---

int check_item(struct check *check)
{
    const struct definition_each *each = &check->definition.each;
    const struct spread_task task = check->start->task;
    const struct proofs_result *result = find_upstream(check, each->job);
    if (!result && !check->request)
        return check_deny(check, REASON_LIST_WITHOUT_UPSTREAM, each->job);
    const struct values_list list =
        result ? values_list_of(buffer_view(&result->values), &result->lists, each->key)
               : check->request->request.list;
    const struct reason problem = validator_check_list(&check->definition, &list);
    if (problem.packed[0])
        return check_deny_for(check, problem.packed);
    if (task.count != list.count)
        return check_deny(check, REASON_LIST_CHANGED);
    const struct bytes lists = proofs_find_lists(&check->context->verified->proofs, &list.content);
    if (!lists.size && check->context->verified->proofs.payload.size)
        return check_deny(check, REASON_LIST_CHANGED);
    if (!lists.size) {
        check->rule = FRAME_RULE_PENDING;
        return check_deny(check, REASON_WAITS_FOR_PAYLOAD);
    }
    const struct bytes item = values_item(lists, each->key, task.number);
    if (!values_is_item(item))
        return check_deny(check, REASON_LIST_MISSING, each->job, each->key);
    if (!each->is_raw && !values_is_plain(item))
        return check_deny(check, REASON_ITEM_NOT_PLAIN, task.number, each->job);
    check->arena.ceiling = SIZE_MAX; // LIMIT_ITEM_SIZE_MAX bounds what is added
    check->item = arena_text(&check->arena, item);
    check->list_tag = values_list_tag(&list, each->key);
    return 0;
}
