// check_inputs.c - runner rule 7 for inputs: takes the values that the definition names from the upstream
// results (proto/record/step_values.h).
//
// The values go into the environment of the check's own copy of the definition, and nowhere else.
#include <string.h>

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
