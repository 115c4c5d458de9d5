#include "node/runner/authorize/start_gate.h"

#include "proto/base/sorted_array.h"

static void deny(const struct gate *gate, const struct check *check)
{
    struct frame frame = {
        .kind = FRAME_DENIED, .run = check->run, .start = *check->start, .denied.rule = check->rule};
    reason_copy(frame.reason, sizeof frame.reason, check->reason.packed);
    gate->host->send(gate->owner, check, &frame);
}

static void park(const struct gate *gate, const struct check *check)
{
    struct gate_parked *parked = gate->parked;
    if (parked->count == GATE_PARKED_COUNT_MAX) {
        deny(gate,
             &(struct check){.start = &parked->items[0].start, .reason = reason_make(REASON_START_STALE)});
        SORTED_REMOVE(parked->items, parked->count, 0);
    }
    parked->items[parked->count++] = (struct gate_parked_start){*check->start, check->needed};
    gate->host->send(gate->owner, check, &(struct frame){.kind = FRAME_NEED, .record = check->needed});
}

static int ask_for_votes(const struct gate *gate, struct check *check)
{
    CLEANUP(buffer_deinit) struct buffer ballot = {0};
    uint8_t random[2 * BALLOT_RANDOM_SIZE];
    gate->host->draw_random(gate->owner, random, sizeof random);
    ballot_box_draw(gate->ballots, &check->ballot, random, check->context->boottime_ns, &ballot);
    gate->host->send(gate->owner, check,
                     &(struct frame){.kind = FRAME_BALLOT, .run = check->run, .data = buffer_view(&ballot)});
    check->rule = FRAME_RULE_PENDING;
    return CHECK_DENIED;
}

// Holds back an authorized start until it has its files, its conditions hold, and an at-most-once run has a
// majority (runner rule 6). Returns 0 or CHECK_DENIED.
static int check_readiness(const struct gate *gate, struct check *check)
{
    const bool needs_votes =
        check->definition.guarantee == DEFINITION_AT_MOST_ONCE && !check->is_user_pending;
    if (gate->host->check_files(gate->owner, check))
        return CHECK_DENIED;
    // The conditions held when the challenge was drawn. A second check could waste the votes.
    if (needs_votes &&
        ballot_box_consume(gate->ballots, &check->ballot, check->context->boottime_ns, &check->receipt))
        return 0;
    if (gate->host->check_conditions(gate->owner, check))
        return CHECK_DENIED;
    return needs_votes ? ask_for_votes(gate, check) : 0;
}

static int start_if_ready(const struct gate *gate, struct check *check)
{
    if (check_readiness(gate, check) == 0)
        return gate->host->start(gate->owner, check);
    rate_limiter_refund(check->context->starts,
                        CHECK_START_COST_US); // runs that wait must not use up the limit
    return CHECK_DENIED;
}

static void try_start(const struct gate *gate, const struct frame_start *start, bool was_parked)
{
    struct check check;
    const struct check_context context = gate->host->context(gate->owner);
    int outcome = check_start(&check, &context, start);
    // A pause that has overtaken the START makes it stale. The network process then decides whether the run
    // waits or is skipped.
    if (was_parked && outcome == CHECK_DENIED && check.is_paused)
        check.rule = 0;
    if (outcome == 0)
        outcome = start_if_ready(gate, &check);
    if (outcome == CHECK_NEED)
        park(gate, &check);
    else if (outcome == CHECK_DENIED)
        deny(gate, &check);
    check_deinit(&check);
}

void gate_submit(struct gate gate, const struct frame_start *start)
{
    try_start(&gate, start, false);
}

// A payload goes only to the chosen node, and without it no command is authorized.
static int check_only_sensors(struct gate gate, struct check *check)
{
    struct conditions_item sensors[CONDITIONS_COUNT_MAX];
    const struct conditions all = check->definition.when;
    check->definition.when = (struct conditions){sensors, 0};
    for (size_t i = 0; i < all.count; i++)
        if (all.items[i].kind != CONDITIONS_COMMAND)
            sensors[check->definition.when.count++] = all.items[i];
    const int outcome = gate.host->check_conditions(gate.owner, check);
    check->definition.when = all;
    return outcome;
}

void gate_probe(struct gate gate, const struct frame *request)
{
    CLEANUP(check_deinit) struct check check = {0};
    const struct check_context context = gate.host->context(gate.owner);
    struct frame reply = *request;
    int outcome = check_start(&check, &context, &request->start);
    if (outcome == CHECK_NEED) {
        gate.host->send(gate.owner, &check, &(struct frame){.kind = FRAME_NEED, .record = check.needed});
        return;
    }
    if (!check.rule && outcome) // stale
        return;
    if (!outcome)
        rate_limiter_refund(context.starts, CHECK_START_COST_US);
    if (!outcome)
        outcome =
            gate.host->check_files(gate.owner, &check) || gate.host->check_conditions(gate.owner, &check);
    else if (reason_code(check.reason.packed) == REASON_WAITS_FOR_PAYLOAD)
        outcome = check_only_sensors(gate, &check);
    reply.ok = !outcome;
    if (reply.ok ||
        (check.rule != FRAME_RULE_PENDING && reason_code(check.reason.packed) != REASON_NOT_YET_DUE))
        gate.host->send(gate.owner, &check, &reply);
}

void gate_prepare(struct gate gate, const struct hash *definition)
{
    CLEANUP(check_deinit) struct check check = {0};
    const struct check_context context = gate.host->context(gate.owner);
    const struct frame_start start = {
        .definition = *definition, .cause = FRAME_SCHEDULED, .attempt = 1, .may_decline = true};
    int outcome = check_eligibility(&check, &context, &start);
    check.is_preparing = true;
    check.event_ms = context.wall_ms; // the due time that a condition command sees
    if (!outcome && context.refusal) {
        check.rule = FRAME_RULE_PENDING;
        outcome = check_deny_for(&check, context.refusal);
    }
    if (!outcome && !definition_has_releases(&check.definition))
        outcome = check_deny(&check, REASON_TRIGGER_UNSUPPORTED); // its condition command is not due
    if (!outcome)
        outcome = check_secrets(&check);
    if (!outcome)
        outcome = gate.host->check_files(gate.owner, &check);
    if (!outcome)
        outcome = gate.host->check_conditions(gate.owner, &check);
    if (!outcome && check.user_error)
        outcome = check_deny(&check, check.user_error, check.user.name);
    if (!outcome && check.files_failure.packed[0])
        outcome = check_deny_for(&check, check.files_failure.packed);
    if (outcome == CHECK_NEED)
        gate.host->send(gate.owner, &check, &(struct frame){.kind = FRAME_NEED, .record = check.needed});
    struct frame reply = {
        .kind = FRAME_PREPARE, .record = *definition, .ok = !outcome, .denied.rule = check.rule};
    reason_copy(reply.reason, sizeof reply.reason, check.reason.packed);
    gate.host->send(gate.owner, &check, &reply);
}

void gate_retry_parked(struct gate gate, const struct verified_answer *answers, size_t answer_count)
{
    struct gate_parked *parked = gate.parked;
    if (!parked->count)
        return;
    const uint64_t boottime_ns = gate.host->context(gate.owner).boottime_ns;
    struct frame_start released[GATE_PARKED_COUNT_MAX];
    size_t kept_count = 0, released_count = 0;
    for (size_t i = 0; i < parked->count; i++) {
        const struct gate_parked_start *item = &parked->items[i];
        if (check_is_stale(&item->start, boottime_ns) ||
            FIND_BY(answers, answer_count, record, &item->needed))
            released[released_count++] = item->start;
        else
            parked->items[kept_count++] = *item;
    }
    parked->count = kept_count;
    for (size_t i = 0; i < released_count; i++)
        try_start(&gate, &released[i], true);
}
