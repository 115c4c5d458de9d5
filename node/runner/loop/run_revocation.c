// run_revocation.c - stops the runs whose definition or run request was signed by a key that has since been
// revoked or has expired.
//
// A run continues if its job was adopted: the current definition may run here and has the same command. A
// definition with another command does not count, because its signer has not seen what is running.
#include "node/runner/loop/runner_state.h"
#include "proto/reason/reason.h"

// Time for an adopting definition to arrive. A node may receive the revocation first.
enum { ADOPTION_WAIT_MS = 5000 };

// Returns true, with the reason, if the operator's key is revoked or has expired.
static bool is_invalid(const struct check_context *context, const struct node_id *signer,
                       struct reason *ret_reason)
{
    const struct authority_log *log = &context->verified->authority;
    const struct authority_log_operator *operator_ = authority_log_find_operator(log, signer);
    if (!operator_ || (!operator_->is_revoked && !permission_has_expired(log, signer, context->wall_ms)))
        return false;
    *ret_reason = reason_make(operator_->is_revoked ? REASON_STOPPED_KEY_REVOKED : REASON_STOPPED_KEY_EXPIRED,
                              operator_->name);
    return true;
}

// If the job was adopted, makes the adopting key the run's `definer` and returns true.
static bool adopt(const struct check_context *context, struct processes_run *run)
{
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
    const struct rollback_entry *latest =
        name_split_job(run->authority.job, namespace_name, name)
            ? rollback_find(&context->verified->rollback, namespace_name, name)
            : NULL;
    if (!latest)
        return false;
    struct check check;
    const struct frame_start start = {.definition = latest->definition.by.id};
    const bool is_adopted = check_eligibility(&check, context, &start) == 0 &&
                            hash_equal(&check.job_hash, &run->job) &&
                            hash_equal(&check.command_hash, &run->authority.command);
    if (is_adopted)
        run->authority.definer = check.entry->signer;
    check_deinit(&check);
    return is_adopted;
}

// Stops the run with a short grace period, because the invalid key may have chosen a long one.
static void stop(struct runner *runner, struct processes_run *run, const struct reason *reason,
                 uint64_t now_ms)
{
    if (run->state == PROCESSES_RUNNING)
        reason_copy(run->frame.reason, sizeof run->frame.reason, reason->packed);
    processes_signal(&runner->processes, run, FRAME_TERM, PROCESSES_CANCELLED, now_ms);
    run->deadline_ms = MIN_OF(run->deadline_ms, now_ms + RUNNER_STOP_GRACE_MS);
}

static void check_run(struct runner *runner, const struct check_context *context, struct processes_run *run)
{
    struct processes_authority *authority = &run->authority;
    struct reason reason;
    if (is_invalid(context, &authority->requester, &reason)) {
        stop(runner, run, &reason, context->now_ms);
        return;
    }
    if (!is_invalid(context, &authority->definer, &reason) || adopt(context, run)) {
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

void run_revocation_tick(struct runner *runner)
{
    if (!runner->processes.live_count)
        return;
    struct check_context context = runner_context(runner);
    context.allows_pause = true; // a pause does not stop a run in progress
    for (size_t i = 0; i < runner->processes.count; i++) {
        struct processes_run *run = runner->processes.items[i];
        if (run->state == PROCESSES_RUNNING || run->state == PROCESSES_STOPPING)
            check_run(runner, &context, run);
    }
}
