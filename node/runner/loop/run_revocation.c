// run_revocation.c - stops the runs whose definition or run request was signed by a key that has since been
// revoked, has expired, or has lost a grant to `key rotate`. A service never ends by itself, so it is also
// stopped when its key is narrowed or the local policy denies it.
//
// A run continues if its job was adopted: the current definition may run here and has the same command. A
// definition with another command does not count, because its signer has not seen what is running.
#include "node/ledger/service_digest.h"
#include "node/os/process_log.h"
#include "node/runner/loop/runner_state.h"
#include "proto/reason/reason.h"

// Time for an adopting definition to arrive. A node may receive the revocation first.
enum { ADOPTION_WAIT_MS = 5000 };
enum { GRACE_MS_MAX = 8000 };

// Returns true, with the reason, if the key of `signer`, the run's definer or requester, is revoked, void or
// has expired. A void grant counts against both, because it may have widened either.
static bool is_invalid(const struct check_context *context, const struct run_authority *authority,
                       const struct node_id *signer, struct reason *ret_reason)
{
    const struct authority_log *log = &context->verified->authority;
    const struct authority_log_operator *operator_ = authority_log_find_operator(log, signer);
    if (authority_log_has_voided(log, signer)) {
        char id[2 * NODE_ID_SIZE + 1];
        hex_encode(signer->b, 4, id);
        *ret_reason = reason_make(REASON_STOPPED_KEY_REVOKED, id);
        return true;
    }
    if (!operator_)
        return false;
    const bool is_revoked = operator_->is_revoked || // a fork between two honest grants revokes nothing
                            (log->checkpoint && log->checkpoint->number > authority->grant.number &&
                             !authority_log_extends(log, &authority->grant));
    if (!is_revoked && !permission_has_expired(log, signer, context->wall_ms))
        return false;
    *ret_reason =
        reason_make(is_revoked ? REASON_STOPPED_KEY_REVOKED : REASON_STOPPED_KEY_EXPIRED, operator_->name);
    return true;
}

// Returns true, with the reason, if the run is a service that could not start now. After a hot upgrade, the
// runner may get only the job's current definition, and goes by that.
static bool is_denied(struct runner *runner, const struct check_context *context, struct processes_run *run,
                      struct reason *ret_reason)
{
    if (run->kind == PROCESSES_FINITE)
        return false;
    CLEANUP(check_deinit) struct check check = {0};
    const struct rollback_entry *latest = rollback_find_job(&context->verified->rollback, run->authority.job);
    struct frame_start start = {.definition = run->frame.start.definition};
    if (!definition_cache_find(&context->verified->definitions, &start.definition) && latest &&
        latest->definition.incarnation)
        start.definition = latest->definition.by.id;
    const int outcome = check_running(&check, context, &start);
    if (outcome == CHECK_NEED)
        child_send(&runner->child, &(struct frame){.kind = FRAME_NEED, .record = start.definition});
    else if (run->kind == PROCESSES_KIND_UNKNOWN)
        run->kind = definition_is_service(&check.definition) ? PROCESSES_SERVICE : PROCESSES_FINITE;
    if (outcome == 0 && hash_is_zero(&run->frame.record) &&
        hash_equal(&start.definition, &run->frame.start.definition))
        run->frame.record = service_digest(&check.definition); // 1.0.0 has started it
    if (outcome != CHECK_DENIED || run->kind != PROCESSES_SERVICE)
        return false;
    *ret_reason = reason_make(REASON_STOPPED_DENIED, check.reason.packed);
    return true;
}

// If the job was adopted, makes the adopting key the run's `definer` and returns true.
// `job` is the hash of the run's job, or NULL if any incarnation will do.
static bool adopt(const struct check_context *context, struct run_authority *authority,
                  const struct hash *job)
{
    const struct rollback_entry *latest = rollback_find_job(&context->verified->rollback, authority->job);
    if (!latest)
        return false;
    struct check check;
    const struct frame_start start = {.definition = latest->definition.by.id};
    const bool is_adopted = check_eligibility(&check, context, &start) == 0 &&
                            (!job || hash_equal(&check.job_hash, job)) &&
                            hash_equal(&check.command_hash, &authority->command);
    if (is_adopted) {
        authority->definer = check.entry->signer;
        children_note_grant(authority, &context->verified->authority, &authority->definer);
    }
    check_deinit(&check);
    return is_adopted;
}

// Stops the run with a short grace period, because the invalid key may have chosen a long one.
static void stop(struct runner *runner, struct processes_run *run, const struct reason *reason,
                 uint64_t now_ms)
{
    if (run->state == PROCESSES_RUNNING || run->is_final)
        reason_copy(run->frame.reason, sizeof run->frame.reason, reason->packed);
    processes_signal(&runner->processes, run, processes_is_syncing(run) ? FRAME_KILL : FRAME_TERM,
                     PROCESSES_CANCELLED, now_ms);
    run->deadline_ms = MIN_OF(run->deadline_ms, now_ms + GRACE_MS_MAX);
}

static void check_run(struct runner *runner, const struct check_context *context, struct processes_run *run)
{
    struct run_authority *authority = &run->authority;
    struct reason reason;
    if (is_invalid(context, authority, &authority->requester, &reason)) {
        stop(runner, run, &reason, context->now_ms);
        return;
    }
    const bool is_valid = !is_invalid(context, authority, &authority->definer, &reason) &&
                          !is_denied(runner, context, run, &reason);
    if (is_valid || adopt(context, authority, run->is_final ? NULL : &run->job)) {
        authority->stop_at_ms = 0;
        return;
    }
    if (!authority->stop_at_ms)
        authority->stop_at_ms = context->now_ms + ADOPTION_WAIT_MS;
    if (context->now_ms >= authority->stop_at_ms)
        stop(runner, run, &reason, context->now_ms);
    else // The network process answers with the job's current definition, too.
        child_send(&runner->child,
                   &(struct frame){.kind = FRAME_NEED, .record = run->frame.start.definition});
}

int run_revocation_check(struct check *check, struct run_authority *authority)
{
    const struct check_context *context = check->context;
    if (is_invalid(context, authority, &authority->requester, &check->reason))
        return CHECK_DENIED;
    if (!is_invalid(context, authority, &authority->definer, &check->reason) ||
        adopt(context, authority, NULL))
        return 0;
    const struct rollback_entry *latest = rollback_find_job(&context->verified->rollback, authority->job);
    if (!authority->stop_at_ms)
        authority->stop_at_ms = context->now_ms + ADOPTION_WAIT_MS;
    return latest && context->now_ms < authority->stop_at_ms ? check_need(check, &latest->definition.by.id)
                                                             : CHECK_DENIED;
}

static bool is_revoked(const struct check_context *context, const struct run_authority *authority,
                       const struct node_id *signer)
{
    struct reason reason;
    return is_invalid(context, authority, signer, &reason) &&
           reason_code(reason.packed) == REASON_STOPPED_KEY_REVOKED;
}

// Kills what a run with `background: keep` has left behind, if its key is revoked or the local policy denies
// that. The expiry of a key does not count, because a short-lived one may start a daemon.
static void check_released(struct runner *runner, const struct check_context *context,
                           struct children_entry *child)
{
    struct run_authority *authority = &child->authority;
    const struct rollback_entry *latest = rollback_find_job(&context->verified->rollback, authority->job);
    if (policy_denies_background(&runner->policies[0]) || policy_denies_background(&runner->policies[1]) ||
        is_revoked(context, authority, &authority->requester))
        authority->stop_at_ms = context->now_ms;
    else if (!is_revoked(context, authority, &authority->definer) || adopt(context, authority, NULL))
        authority->stop_at_ms = 0;
    else if (!authority->stop_at_ms)
        authority->stop_at_ms = context->now_ms + ADOPTION_WAIT_MS;
    else if (latest)
        child_send(&runner->child, &(struct frame){.kind = FRAME_NEED, .record = latest->definition.by.id});
    if (!authority->stop_at_ms || context->now_ms < authority->stop_at_ms)
        return;
    process_log(EFFECT_WARNING,
                "killing the background processes of %s: its key is revoked, or the policy denies them",
                authority->job);
    children_send(child, SUPERVISOR_KILL);
}

void run_revocation_tick(struct runner *runner)
{
    struct check_context context = runner_context(runner);
    context.allows_pause = true; // a pause does not stop a run in progress
    for (size_t i = 0; i < runner->children.count; i++)
        if (runner->children.items[i]->command == SUPERVISOR_RELEASE)
            check_released(runner, &context, runner->children.items[i]);
    for (size_t i = 0; i < runner->processes.count; i++) {
        struct processes_run *run = runner->processes.items[i];
        if (run->state == PROCESSES_RUNNING || run->state == PROCESSES_STOPPING ||
            processes_is_finishing(run))
            check_run(runner, &context, run);
    }
}
