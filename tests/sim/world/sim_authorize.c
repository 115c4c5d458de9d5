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
        journal->budget.journal_bytes = 1024;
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

// --- the host of the start gate ---

static const char *find_refusal(struct sim_runner *runner)
{
    if (runner->is_stopping)
        return REASON_CONST(AGENT_STOPPING);
    if (!runner->needs_resume)
        return NULL;
    runner->real->refusal = reason_make(REASON_RUNNER_SUSPENDED, runner->gap_ms);
    return runner->real->refusal.packed;
}

static struct check_context context_of(void *owner)
{
    struct sim_runner *runner = owner;
    struct sim_real_runner *real = runner->real;
    const struct sim_node *node = runner->node;
    sim_node_boot_id(node, real->boot);
    return (struct check_context){.verified = &real->verified,
                                  .zones = &real->zones,
                                  .replay_guard = &real->journal.guard,
                                  .rate_limit = &real->rate_limit,
                                  .processes = &real->processes,
                                  .watchers = &real->watchers,
                                  .line_key = &SIM_HOST_LINE_KEY,
                                  .policies = {&real->no_policy, &real->no_policy},
                                  .accounts = sim_host_accounts(sim_node_now_ms(node)),
                                  .boot = real->boot,
                                  .refusal = find_refusal(runner),
                                  .wall_ms = sim_node_wall_ms(node),
                                  .now_ms = sim_node_now_ms(node),
                                  .boottime_ns = sim_node_boottime_ns(node),
                                  .starts = &real->start_limiter};
}

// Takes the place of the check of files, because it comes right after the rules, which know every account
// here.
static int check_account(void *owner, struct check *check)
{
    const struct sim_runner *runner = owner;
    if (!runner->lacks_account || !check->start->may_decline)
        return 0;
    check->rule = FRAME_RULE_PENDING;
    return check_deny(check, REASON_USER_UNKNOWN, check->user.name);
}

static int check_conditions(void *owner, struct check *check)
{
    const struct sim_runner *runner = owner;
    if (!check->definition.when.count || !runner->when_rule)
        return 0;
    check->rule = runner->when_rule;
    return check_deny_for(check, runner->when_reading);
}

static int start_run(void *owner, struct check *check)
{
    struct sim_runner *runner = owner;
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

static void draw_random(void *owner, uint8_t *out, size_t size)
{
    const struct sim_runner *runner = owner;
    for (size_t i = 0; i < size; i++)
        out[i] = (uint8_t)sim_random(runner->node->sim, 256);
}

static void send_reply(void *owner, const struct check *check, const struct frame *frame)
{
    struct sim_runner *runner = owner;
    struct sim *sim = runner->node->sim;
    if (frame->kind == FRAME_DENIED) {
        runner->denied[frame->denied.rule]++;
        if (frame->denied.rule < FRAME_RULE_NOT_NOW) // the core cannot predict conditions and votes
            sim_check_denied(sim, runner->node, frame);
    } else if (frame->kind == FRAME_BALLOT) {
        sim_ownership_ballot_drawn(sim, &check->run);
        if (sim->witness && sim->witness->on_ballot)
            sim->witness->on_ballot(sim->witness, runner->node, &check->occurrence, frame->data);
    }
    sim_runner_send(runner, frame);
}

static struct gate gate_of(struct sim_runner *runner)
{
    static const struct gate_host HOST = {context_of, check_account, check_conditions,
                                          start_run,  draw_random,   send_reply};
    return (struct gate){&HOST, runner, &runner->real->parked, &runner->real->ballots};
}

void sim_authorize_prepare(struct sim_runner *runner, const struct frame *frame)
{
    if (frame->kind == FRAME_PROBE)
        gate_probe(gate_of(runner), frame);
    else
        gate_prepare(gate_of(runner), &frame->record);
}

void sim_authorize_start(struct sim_runner *runner, const struct frame_start *start)
{
    gate_submit(gate_of(runner), start);
}

void sim_authorize_parked(struct sim_runner *runner, const struct verified_answer *answer)
{
    gate_retry_parked(gate_of(runner), answer, answer ? 1 : 0);
}
