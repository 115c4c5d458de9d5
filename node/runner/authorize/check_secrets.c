// check_secrets.c - runner rule 7 for secrets: decrypts those that the job lists, and describes its env file.
//
// This comes last, so that no value is decrypted for a start that another rule denies.
#include <string.h>

#include "node/runner/authorize/start_check.h"
#include "node/runner/secrets/secret_lookup.h"

int check_open_secret(struct check *check, const struct definition_secret *secret)
{
    CLEANUP(secret_value_wipe) struct secret_value value = {0};
    struct secret_lookup lookup = {.namespace_name = check->definition.namespace_name,
                                   .name = secret->name,
                                   .wall_ms = check->context->wall_ms};
    char full_name[NAME_JOB_SIZE];
    name_join_job(lookup.namespace_name, lookup.name, full_name);
    const char *name = name_short_job(full_name);
    switch (secret_lookup(check->context->verified, &lookup, &value)) {
    case SECRET_LOOKUP_FOUND:
        break;
    case SECRET_LOOKUP_NEED:
        return check_need(check, &lookup.needed);
    case SECRET_LOOKUP_UNKNOWN:
        return check_deny(check, REASON_SECRET_UNKNOWN, name, name);
    case SECRET_LOOKUP_NOT_SEALED:
        return check_deny(check, REASON_SECRET_NOT_SEALED, name, check->self->name);
    case SECRET_LOOKUP_SIGNER_DENIED:
        return check_deny(check, REASON_SECRET_SIGNER_DENIED, name, name);
    case SECRET_LOOKUP_UNREADABLE:
        return check_deny(check, REASON_SECRET_UNREADABLE, name, name);
    }
    if (!secret->is_file && memchr(value.data, 0, value.size))
        return check_deny(check, REASON_SECRET_HAS_ZERO_BYTE, name);
    opened_secrets_add(&check->secrets, secret->variable, bytes_of(value.data, value.size), secret->is_file);
    return 0;
}

static void describe_env_file(struct check *check)
{
    const struct definition *definition = &check->definition;
    struct policy *const *policies = check->context->policies;
    const size_t rule_count_max = policies[0]->line_count + policies[1]->line_count + 2;
    arena_allow(&check->arena, rule_count_max * sizeof(struct env_file_rule) +
                                   definition->environment_count * sizeof(char *));
    struct env_file_rule *rules = arena_alloc(&check->arena, rule_count_max, sizeof *rules);
    const char **fixed = arena_alloc(&check->arena, definition->environment_count, sizeof *fixed);
    size_t rule_count = policy_list_variable_rules(policies[0], definition, rules);
    rule_count += policy_list_variable_rules(policies[1], definition, rules + rule_count);
    for (size_t i = 0; i < definition->environment_count; i++)
        fixed[i] = definition->environment[i].key;
    check->env_file =
        (struct env_file){definition->env_file, rules, rule_count, fixed, definition->environment_count};
}

int check_secrets(struct check *check)
{
    int outcome = 0;
    for (size_t i = 0; outcome == 0 && i < check->definition.secret_count; i++)
        outcome = check_open_secret(check, &check->definition.secrets[i]);
    if (check->definition.env_file)
        describe_env_file(check);
    return outcome;
}
