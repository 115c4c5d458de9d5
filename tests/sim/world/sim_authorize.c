#include "tests/sim/world/sim_authorize.h"

#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/invariants/sim_ownership.h"
#include "tests/sim/world/sim_files.h"
#include "tests/sim/world/sim_host.h"
#include "tests/sim/world/sim_node.h"
#include "tests/sim/world/sim_votes.h"

#include <string.h>

void sim_authorize_create_files(const struct sim_fleet *fleet, const struct sim_identity *identity,
                                int directory)
{
    const struct bytes grant = buffer_view(&fleet->records[1].envelope);
    const struct bytes node = buffer_view(&sim_fleet_record_of(fleet, identity->number, 0)->envelope);
    struct verified_initial initial = {.pin = {.fleet = fleet->id, .node_key = identity->signer.key},
                                       .genesis = buffer_view(&fleet->records[0].envelope),
                                       .authority = &grant,
                                       .authority_count = 1,
                                       .node = &node,
                                       .node_count = 1};
    memcpy(initial.pin.node_name, identity->name, sizeof initial.pin.node_name);
    const int r = verified_create(directory, &initial);
    assert(r == 0);
}

static void add_leftover(void *context, const struct journal_leftover *leftover)
{
    const struct processes_run run = {
        .id = leftover->frame.run, .state = PROCESSES_ENDED, .output = -1, .errors = -1};
    processes_add(context, &run);
}

void sim_authorize_open(struct sim_runner *runner)
{
    struct reason reason;
    if (sim_files_is_empty(runner->directory))
        sim_authorize_create_files(runner->node->sim->fleet, runner->node->identity, runner->directory);
    const bool is_open = verified_open(&runner->real->verified, runner->directory, &reason);
    const int r = journal_open(&runner->real->journal, runner->directory, sim_node_wall_ms(runner->node),
                               add_leftover, &runner->real->processes);
    assert(is_open && r == 0);
    if (SIM_IS_TINY) { // as on a very small disk
        struct journal *journal = &runner->real->journal;
        journal->compact_at_bytes = journal->budget.journal_bytes = 1024;
        journal->guard.disk_count_max = 2;
    }
    sim_processes_synced(runner); // opening a log syncs it
    runner->real->start_limiter = (struct rate_limiter){0};
}

void sim_authorize_close(struct sim_runner *runner)
{
    runner->real->parked.count = 0;
    processes_deinit(&runner->real->processes);
    line_window_deinit(&runner->real->lines);
    ballot_box_deinit(&runner->real->ballots);
    rate_limit_deinit(&runner->real->rate_limit);
    journal_close(&runner->real->journal);
    verified_close(&runner->real->verified);
}

const struct hash *sim_runner_find_definition(const struct sim_runner *runner, const char *name)
{
    const struct rollback_entry *entry = rollback_find(&runner->real->verified.rollback, "main", name);
    return entry && rollback_incarnation(entry) % 2 ? &entry->definition.by.id : NULL;
}

const struct authority_log *sim_runner_authority(const struct sim_runner *runner)
{
    return &runner->real->verified.authority;
}

void sim_authorize_record(struct sim_runner *runner, const struct frame *frame)
{
    struct verified_answer answer = {.record = frame->record, .ok = true};
    if (frame->kind == FRAME_WITHDRAW) {
        if (rollback_set_withdrawn(&runner->real->verified.rollback, &frame->record, !frame->ok))
            sim_authorize_parked(runner, &answer);
        return;
    }
    if (frame->kind == FRAME_PROOF)
        verified_add_result(&runner->real->verified, frame, &answer);
    else
        (void)verified_feed(&runner->real->verified, frame->data, &answer);
    if (verified_is_unsynced(&runner->real->verified)) {
        rollback_expire(&runner->real->verified.rollback, sim_node_wall_ms(runner->node));
        const int r = verified_sync(&runner->real->verified);
        assert(r == 0);
    }
    if (!answer.ok) { // the core ignores other acknowledgements
        struct frame refusal = {.kind = FRAME_RECORD_ACK, .record = answer.record};
        reason_copy(refusal.reason, sizeof refusal.reason, answer.reason.packed);
        sim_runner_send(runner, &refusal);
    }
    sim_authorize_parked(runner, &answer);
}

static void deny(struct sim_runner *runner, const struct check *check)
{
    struct frame denied = {
        .kind = FRAME_DENIED, .run = check->run, .start = *check->start, .rule = check->rule};
    reason_copy(denied.reason, sizeof denied.reason, check->reason.packed);
    runner->denied[check->rule]++;
    if (check->rule < FRAME_RULE_NOT_NOW) // the core cannot predict conditions and votes
        sim_check_denied(runner->node->sim, runner->node, &denied);
    else if (reason_code(denied.reason) != REASON_WAITS_FOR_PAYLOAD)
        rate_limiter_refund(&runner->real->start_limiter, CHECK_START_COST_US);
    sim_runner_send(runner, &denied);
}

static void park(struct sim_runner *runner, const struct check *check)
{
    struct frame_start evicted;
    if (parked_add(&runner->real->parked, check->start, &check->needed, &evicted))
        deny(runner, &(struct check){.start = &evicted, .reason = reason_make(REASON_START_STALE)});
    sim_runner_send(runner, &(struct frame){.kind = FRAME_NEED, .record = check->needed});
}

static void send_ballot(struct sim_runner *runner, const struct check *check)
{
    struct sim *sim = runner->node->sim;
    CLEANUP(buffer_deinit) struct buffer drawn = {0};
    uint8_t random[2 * BALLOT_RANDOM_SIZE];
    for (size_t i = 0; i < sizeof random; i++)
        random[i] = (uint8_t)sim_random(sim, 256);
    ballot_box_draw(&runner->real->ballots, &check->ballot, random, check->context->boottime_ns, &drawn);
    sim_ownership_ballot_drawn(sim, &check->run);
    if (sim->witness && sim->witness->on_ballot)
        sim->witness->on_ballot(sim->witness, runner->node, &check->occurrence, buffer_view(&drawn));
    sim_runner_send(runner,
                    &(struct frame){.kind = FRAME_BALLOT, .run = check->run, .data = buffer_view(&drawn)});
}

// Returns 0 if the job's conditions hold and an at-most-once run has its votes, otherwise CHECK_DENIED.
static int await_conditions_and_votes(struct sim_runner *runner, struct check *check)
{
    const bool needs_votes = check->definition.guarantee == DEFINITION_AT_MOST_ONCE;
    if (needs_votes && ballot_box_consume(&runner->real->ballots, &check->ballot, check->context->boottime_ns,
                                          &check->receipt))
        return 0;
    if (check->definition.when.count && runner->when_rule) {
        check->rule = runner->when_rule;
        return check_deny_for(check, runner->when_reading);
    }
    if (!needs_votes)
        return 0;
    send_ballot(runner, check);
    check->rule = FRAME_RULE_PENDING;
    return CHECK_DENIED;
}

static int start_run(struct sim_runner *runner, struct check *check)
{
    const struct journal_leftover entry = {.frame = {.kind = FRAME_STARTED,
                                                     .run = check->run,
                                                     .start = *check->start,
                                                     .started_ms = check->context->wall_ms}};
    const int error = journal_start(&runner->real->journal, &entry, &check->key);
    assert(!error);
    check_charge(check, &runner->real->rate_limit);
    sim_processes_spawn(runner, check);
    if (check->definition.guarantee == DEFINITION_AT_MOST_ONCE)
        sim_votes_started(runner->node->sim, &check->ballot);
    return 0;
}

static const char *find_refusal(const struct sim_runner *runner, struct reason *out)
{
    if (runner->is_stopping)
        return REASON_CONST(AGENT_STOPPING);
    if (!runner->needs_resume)
        return NULL;
    *out = reason_make(REASON_RUNNER_SUSPENDED, runner->gap_ms);
    return out->packed;
}

static void try_start(struct sim_runner *runner, const struct frame_start *start, bool was_parked)
{
    const struct sim_node *node = runner->node;
    struct policy no_policy = {0};
    struct reason refusal;
    uint8_t boot[16];
    sim_node_boot_id(node, boot);
    const struct check_context context = {.verified = &runner->real->verified,
                                          .zones = &runner->real->zones,
                                          .replay_guard = &runner->real->journal.guard,
                                          .rate_limit = &runner->real->rate_limit,
                                          .processes = &runner->real->processes,
                                          .watchers = &runner->real->watchers,
                                          .line_key = &SIM_HOST_LINE_KEY,
                                          .policies = {&no_policy, &no_policy},
                                          .accounts = sim_host_accounts(sim_node_now_ms(node)),
                                          .boot = boot,
                                          .refusal = find_refusal(runner, &refusal),
                                          .wall_ms = sim_node_wall_ms(node),
                                          .now_ms = sim_node_now_ms(node),
                                          .boottime_ns = sim_node_boottime_ns(node),
                                          .starts = &runner->real->start_limiter};
    struct check check;
    int outcome = check_start(&check, &context, start);
    if (was_parked && outcome == CHECK_DENIED && check.is_paused) // as in runner_receive_frames.c
        check.rule = 0;
    if (outcome == 0 && runner->lacks_account && start->may_decline) {
        check.rule = FRAME_RULE_PENDING;
        outcome = check_deny(&check, REASON_USER_UNKNOWN, check.user.name);
    }
    if (outcome == 0)
        outcome = await_conditions_and_votes(runner, &check);
    if (outcome == 0)
        outcome = start_run(runner, &check);
    if (outcome == CHECK_NEED)
        park(runner, &check);
    else if (outcome == CHECK_DENIED)
        deny(runner, &check);
    check_deinit(&check);
}

void sim_authorize_start(struct sim_runner *runner, const struct frame_start *start)
{
    try_start(runner, start, false);
}

void sim_authorize_parked(struct sim_runner *runner, const struct verified_answer *answer)
{
    struct frame_start starts[PARKED_COUNT_MAX];
    const size_t count = parked_release(&runner->real->parked, answer, answer ? 1 : 0,
                                        sim_node_boottime_ns(runner->node), starts);
    for (size_t i = 0; i < count; i++)
        try_start(runner, &starts[i], true);
}
