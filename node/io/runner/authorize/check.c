#include "node/io/runner/authorize/check.h"

#include <string.h>
#include <unistd.h>

#include "crdt/scope.h"
#include "node/io/runner/exec/environment.h"
#include "proto/reason.h"

enum { RERUN_COUNT_MAX = 2 }; // attempts after a loss, beside the retries the definition asks for

// --- what the rules look at --------------------------------------------------

static void name_occurrence(struct check *check)
{
    const struct frame_start *start = check->start;
    struct hasher hasher;
    check->occurrence = (struct ledger_occurrence){
        .life = check->definition.life,
        .schedule_version = check_is_order(check) ? 0 : check->definition.schedule_version,
        .trigger = start->trigger,
        .target = start->targeted ? check->world->evidence->self : parts_target(start->part),
        .due_ms = start->due_ms,
        .cause = start->cause_record};
    name_join_job(check->definition.namespace_name, check->definition.name, check->occurrence.job);
    hasher_start(&hasher, "katydid-runner-job");
    hasher_add_text(&hasher, check->occurrence.job);
    hasher_add_u64(&hasher,
                   check->definition.life); // a run of a deleted job holds up none that is added anew
    check->job_hash = hasher_finish(&hasher);
    struct occurrence_id id = occurrence_id_of(&check->occurrence);
    check->run = run_id_of(&id, &check->world->evidence->self, start->generation, start->attempt);
    check->key = seen_key_of(&check->occurrence);
}

static void look_up(struct check *check, const struct check_world *world, const struct frame_start *start)
{
    *check = (struct check){.world = world, .start = start};
    check->self = evidence_self(world->evidence);
    check->entry = definition_cache_decode(&world->evidence->definitions, &start->definition, &check->arena,
                                           &check->definition);
    if (check_is_order(check) || check_is_backfill(check))
        check->order = shown_find_order(&world->evidence->shown, &start->cause_record);
    if (check->entry)
        name_occurrence(check);
}

void check_deinit(struct check *check)
{
    arena_deinit(&check->arena);
}

// --- the rules ---------------------------------------------------------------

static int rule_fresh(struct check *check)
{
    const struct check_world *world = check->world;
    uint64_t sent_ns = check->start->sent_boottime_ns;
    if (world->refuses)
        return check_deny_for(check, world->refuses);
    if (sent_ns > world->boottime_ns || world->boottime_ns - sent_ns > CHECK_FRESH_MS * UINT64_C(1000000))
        return check_deny(check, REASON_START_STALE);
    return 0;
}

static int rule_definition(struct check *check)
{
    const struct definition *definition = &check->definition;
    if (!check->entry)
        return check_need(check, &check->start->definition);
    const struct floor *floor =
        floors_find(&check->world->evidence->floors, definition->namespace_name, definition->name);
    uint64_t life = floor ? floor_life(floor) : 0;
    if (life == 0)
        return check_deny(check, REASON_DEFINITION_MISSING, check->occurrence.job);
    if (life % 2 == 0)
        return check_deny(check, REASON_DEFINITION_DELETED, check->occurrence.job);
    if (!hash_equal(&floor->definition.by.id, &check->start->definition))
        return check_deny(check, REASON_DEFINITION_DIFFERS, check->occurrence.job);
    if (floor_is_paused(floor, check->world->wall_ms))
        return check_deny(check, REASON_DEFINITION_PAUSED, check->occurrence.job);
    if (definition_find_unmet_need(definition))
        return check_deny(check, REASON_FEATURE_MISSING, definition_find_unmet_need(definition));
    for (size_t i = 0; i < definition->trigger_count; i++)
        if (definition->triggers[i].kind > DEFINITION_NEWS)
            return check_deny(check, REASON_TRIGGER_UNSUPPORTED);
    return 0;
}

static int judge_definition(struct check *check)
{
    const struct definition *definition = &check->definition;
    const struct permission_request request = {.record = &check->start->definition,
                                               .action = SCOPE_DEFINE,
                                               .namespace_name = definition->namespace_name,
                                               .user = definition->user,
                                               .labels = &check->self->labels,
                                               .stamp = definition->stamp,
                                               .authority_number = definition->authority_number};
    return check_permission(check, REASON_NOT_PERMITTED, &check->entry->signer, &request);
}

// Who is not root runs jobs as itself only. As root a user nobody knows is the start's failure, not a denial.
static int judge_user(struct check *check)
{
    const struct check_world *world = check->world;
    const char *name = check->definition.user;
    const struct account *account = account_find(world->accounts, name, world->now_ms);
    check->user_trouble = account ? REASON_NONE : world->accounts->why;
    check->is_user_late = !account && world->accounts->is_late;
    if (account)
        check->user = *account;
    else
        memcpy(check->user.name, name, sizeof check->user.name);
    if (geteuid() != 0 && !check->is_user_late && (!account || account->user != geteuid()))
        return check_deny(check, REASON_USER_NEEDS_ROOT, name);
    return 0;
}

static int rule_permission(struct check *check)
{
    if (!check->self)
        return check_deny(check, REASON_LABELS_UNVERIFIED);
    if (check->self->is_revoked)
        return check_deny(check, REASON_NODE_REVOKED);
    int outcome = judge_definition(check);
    if (outcome == 0)
        outcome = check_order(check);
    for (size_t i = 0; outcome == 0 && i < COUNT_OF(check->world->policies); i++)
        if (!policy_allows(check->world->policies[i], &check->definition, &check->reason))
            outcome = CHECK_DENIED;
    return outcome ? outcome : judge_user(check);
}

// Do the selector and the name it gives mean this node?
static int judge_place(struct check *check)
{
    const struct definition *definition = &check->definition;
    if (!labels_cover(&check->self->labels, &definition->where))
        return check_deny(check, REASON_SELECTOR_MISMATCH);
    if (definition->node[0] && strcmp(definition->node, check->self->name) != 0)
        return check_deny(check, REASON_WRONG_NODE, definition->node, check->self->name);
    if (!definition_allows_name(definition, check->self->name))
        return check_deny(check, REASON_NODE_EXCLUDED, check->self->name);
    return 0;
}

// No command runs for the whole of a due time that has parts.
static int judge_part(struct check *check)
{
    const struct parts *parts = &check->definition.parts;
    unsigned count = check->start->part.count;
    if (count != parts->count)
        return check_deny(check, REASON_SHARD_COUNT_MISMATCH, parts->count, count);
    if (parts->kind == PARTS_ROLLING && !check->start->targeted)
        return check_deny(check, REASON_ROLLOUT_TARGET_MISSING);
    return 0;
}

static int rule_target(struct check *check)
{
    const struct definition *definition = &check->definition;
    int outcome = judge_place(check);
    if (outcome)
        return outcome;
    if (check->order && !check->order->is_for_me)
        return check_deny(check, REASON_REQUEST_OTHER_NODES);
    outcome = judge_part(check);
    if (outcome || definition->parts.kind || check_is_order(check))
        return outcome;
    bool each_node = definition->spread == DEFINITION_SPREAD_ALL;
    if (check->start->targeted != each_node)
        return check_deny(check, each_node ? REASON_TARGET_MISSING : REASON_TARGET_UNEXPECTED);
    return 0;
}

static int judge_attempt(struct check *check)
{
    unsigned attempt = check->start->attempt;
    bool rolls = check->definition.parts.kind == PARTS_ROLLING; // each resume tries what failed once more
    unsigned most = rolls ? LIMIT_ATTEMPT_MAX : 1 + check->definition.retry_times + RERUN_COUNT_MAX;
    // By a corrected clock each start costs a period, so that this cannot be used to start anything more
    // often.
    bool was_early = seen_was_early(check->world->seen, &check->key, check->start->clock_offset_ms);
    unsigned last = was_early ? 0 : seen_attempt(check->world->seen, &check->key);
    if (attempt > most || attempt > LIMIT_ATTEMPT_MAX)
        return check_deny(check, REASON_ATTEMPT_LIMIT, attempt, MIN_OF(most, (unsigned)LIMIT_ATTEMPT_MAX));
    if (last >= attempt)
        return check_deny(check, REASON_ATTEMPT_REPEATED, last);
    if (seen_is_forgotten(check->world->seen, &check->key))
        return check_deny(check, REASON_OLDER_THAN_JOURNAL);
    return 0;
}

static bool take_token(const struct check_world *world)
{
    const uint64_t one = 1000;
    uint64_t passed_ms = MIN_OF(world->now_ms - *world->tokens_at_ms, UINT64_C(3600000));
    uint64_t tokens = *world->tokens + passed_ms * CHECK_RATE_PER_SECOND;
    *world->tokens_at_ms = world->now_ms;
    *world->tokens = MIN_OF(tokens, CHECK_RATE_BURST * one);
    if (*world->tokens < one)
        return false;
    *world->tokens -= one;
    return true;
}

static int judge_busy(struct check *check)
{
    const struct processes *processes = check->world->processes;
    size_t live = processes_count_live(processes, &check->job_hash);
    size_t most = definition_parallel_count(&check->definition) * check_part_count(check);
    if (live >= most)
        return check_deny(check, REASON_CONCURRENCY_LIMIT, live, most);
    return 0;
}

static int rule_room(struct check *check)
{
    const struct processes *processes = check->world->processes;
    int outcome = judge_attempt(check);
    if (outcome != 0)
        return outcome;
    if (check->starts_per_hour &&
        seen_count_since(check->world->seen, check->key.series, check->world->wall_ms - CHECK_HOUR_MS) >=
            check->starts_per_hour)
        return check_deny(check, REASON_TRIGGER_RATE_LIMIT, check->starts_per_hour);
    outcome = judge_busy(check);
    if (outcome != 0)
        return outcome;
    if (processes->live_count >= LIMIT_RUNNING_COUNT_MAX)
        return check_deny(check, REASON_RUN_COUNT_LIMIT, LIMIT_RUNNING_COUNT_MAX);
    if (processes->count >= LIMIT_OPEN_COUNT_MAX)
        return check_deny(check, REASON_RESULT_BACKLOG);
    if (!take_token(check->world))
        return check_deny(check, REASON_START_RATE_LIMIT, CHECK_RATE_PER_SECOND);
    return 0;
}

static int rule_at_most_once(struct check *check)
{
    if (check->definition.guarantee == DEFINITION_AT_MOST_ONCE)
        return check_deny(check, REASON_AT_MOST_ONCE_UNSUPPORTED);
    return 0;
}

static int rule_names(struct check *check)
{
    for (size_t i = 0; i < check->definition.environment_count; i++)
        if (strncmp(check->definition.environment[i].key, ENVIRONMENT_PREFIX, strlen(ENVIRONMENT_PREFIX)) ==
            0)
            return check_deny(check, REASON_VARIABLE_RESERVED, check->definition.environment[i].key);
    return 0;
}

static int (*const RULES[])(struct check *check) = {
    rule_fresh, rule_definition, rule_permission,   rule_target,
    check_due,  rule_room,       rule_at_most_once, rule_names,
};

static int apply_rules(struct check *check, size_t first, size_t end)
{
    int outcome = 0;
    for (size_t rule = first; outcome == 0 && rule < end; rule++) {
        check->rule = (uint8_t)rule;
        outcome = RULES[rule](check);
    }
    return outcome;
}

int check_standing(struct check *check, const struct check_world *world, const struct frame_start *start)
{
    look_up(check, world, start);
    int outcome = apply_rules(check, 1, 3);
    return outcome ? outcome : judge_place(check);
}

int check_start(struct check *check, const struct check_world *world, const struct frame_start *start)
{
    look_up(check, world, start);
    return apply_rules(check, 0, COUNT_OF(RULES));
}
