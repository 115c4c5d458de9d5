#include "crdt/scope_match.h"

static bool is_listed(const char *const *list, size_t count, const char *wanted)
{
    for (size_t i = 0; i < count; i++)
        if (name_matches(list[i], wanted))
            return true;
    return false;
}

bool scope_has_action(const struct scope *scope, const char *action)
{
    return is_listed(scope->actions, scope->action_count, action);
}

bool scope_has_namespace(const struct scope *scope, const char *namespace_name)
{
    return is_listed(scope->namespaces, scope->namespace_count, namespace_name);
}

bool scope_has_user(const struct scope *scope, const char *user)
{
    return is_listed(scope->users, scope->user_count, user);
}

bool scope_has_node(const struct scope *scope, const struct labels *labels)
{
    return labels_cover(labels, &scope->labels);
}

bool scope_may_invite(const struct scope *scope, const struct labels *labels)
{
    return scope_has_action(scope, SCOPE_INVITE) && scope_has_node(scope, labels) &&
           labels->count == scope->labels.count;
}

bool scope_has_priority(const struct scope *scope, uint32_t priority)
{
    return !scope->max_priority || priority < scope->max_priority;
}

bool scope_limits_jobs(const struct scope *scope)
{
    return !scope_has_namespace(scope, "*") || !scope_has_user(scope, "*") || scope->labels.count ||
           scope->slots || scope->resources.count || scope->max_priority;
}

bool scope_is_unrestricted(const struct scope *scope)
{
    return !scope_limits_jobs(scope) && scope_has_action(scope, SCOPE_DEFINE) &&
           scope_has_action(scope, SCOPE_PAUSE) && scope_has_action(scope, SCOPE_TRIGGER) &&
           scope_has_action(scope, SCOPE_INVITE);
}

uint32_t scope_trigger_limit(const struct scope *scope)
{
    enum { DEFAULT_COUNT = 1000 };
    if (!scope_limits_jobs(scope))
        return 0;
    return scope->triggers ? scope->triggers : DEFAULT_COUNT;
}
