// check_order.c - rule 2 for an order: may its signer say this, and what does it make of the command?
//
// The changes go into the check's own copy of the definition, so the policy and the start see the same.
#include <string.h>

#include "node/io/runner/authorize/check.h"
#include "proto/reason.h"

static bool change_arguments(struct definition *definition, const struct order *order, struct arena *arena)
{
    const char *const shell[] = {"/bin/sh", "-c", definition->shell, "/bin/sh"}; // the last is $0
    size_t kept = definition->shell ? COUNT_OF(shell) : 1;
    const char **argv = arena_take(arena, kept + order->argument_count, sizeof *argv);
    if (!argv)
        return false;
    memcpy(argv, definition->shell ? shell : definition->argv, kept * sizeof *argv);
    for (size_t i = 0; i < order->argument_count; i++)
        argv[kept + i] = order->arguments[i];
    definition->shell = NULL;
    definition->argv = argv;
    definition->argument_count = kept + order->argument_count;
    return true;
}

// Of two with one name the later counts (environment.h).
static bool add_variables(struct definition *definition, const struct order *order, struct arena *arena)
{
    size_t count = definition->environment_count;
    struct definition_pair *pairs = arena_take(arena, count + order->variable_count, sizeof *pairs);
    if (!pairs)
        return false;
    for (size_t i = 0; i < count; i++)
        pairs[i] = definition->environment[i];
    for (size_t i = 0; i < order->variable_count; i++) {
        const char *variable = order->variables[i];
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

static int change_command(struct check *check, const struct order *order)
{
    struct definition *definition = &check->definition;
    if (strcmp(order->user, definition->user) != 0)
        return check_deny(check, REASON_REQUEST_OTHER_USER, order->user, definition->user);
    arena_allow(&check->arena, order_words_size(order));
    if ((order->has_arguments && !change_arguments(definition, order, &check->arena)) ||
        (order->variable_count && !add_variables(definition, order, &check->arena)))
        return check_deny(check, REASON_REQUEST_TOO_LARGE);
    return 0;
}

int check_order(struct check *check)
{
    if (!check_is_order(check) && !check_is_backfill(check))
        return 0;
    if (!check->order)
        return check_need(check, &check->start->cause_record);
    const struct order *order = &check->order->order;
    struct permission_request request =
        permission_order_request(order->namespace_name, order->user, order->stamp, order->authority_number);
    request.record = &check->order->id;
    request.labels = &check->self->labels;
    int outcome = check_permission(check, REASON_REQUEST_NOT_PERMITTED, &check->order->signer, &request);
    return outcome || !order_changes_command(order) ? outcome : change_command(check, order);
}
