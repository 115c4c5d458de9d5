#include "node/cli/validate/chain_edits.h"

#include "node/cli/client/chain_roots.h"
#include "node/cli/client/chain_text.h"
#include "node/cli/output/print.h"
#include "node/core/jobs/causes/upstream_fan_in.h"
#include "node/ledger/run_outcome.h"

enum { RUN_COUNT_MAX = 8 }; // the latest, whose chain runs are checked

static bool ends_tasks(const struct definition *before, const struct definition *next)
{
    if (before->spread == DEFINITION_SPREAD_ALL)
        return !next || next->spread != DEFINITION_SPREAD_ALL;
    return !next && before->fanout.kind;
}

static bool is_clean_up(const struct definition_trigger *trigger)
{
    return upstream_is_step(trigger) && trigger->outcome == DEFINITION_OUTCOME_ANY;
}

// Returns true if all that the triggers of `next` name has ended in the chain run.
static bool has_passed(const struct chain_view *view, const struct definition *next)
{
    for (size_t i = 0; i < next->trigger_count; i++)
        for (size_t k = 0; upstream_is_step(&next->triggers[i]) && k < next->triggers[i].job_count; k++) {
            const struct control_run *input = chain_view_find(view, next->triggers[i].jobs[k]);
            if (!input || run_status_of_reply(input) == LEDGER_OPEN)
                return false;
        }
    return true;
}

// Checks the chain runs that `request` finds. With `next`, only the clean-up `job` itself is at risk.
static int check_runs(const struct session *session, struct control_request request, const char *job,
                      const struct definition *next)
{
    CLEANUP(client_close) struct client client = {0}; // the session's may be in the middle of a listing
    CLEANUP(chain_roots_deinit) struct chain_roots roots = {0};
    CLEANUP(chain_view_deinit) struct chain_view view = {0};
    request.kind = CONTROL_RUNS;
    request.limit = RUN_COUNT_MAX;
    if (!client_open_again(&session->client, &client) || !chain_roots_add(&roots, &client, &request))
        return COMMAND_DONE;
    for (size_t i = 0; i < roots.count; i++) {
        if (!chain_view_load(&view, &client, request.job, &roots.items[i].root, false) ||
            (next && !has_passed(&view, next)))
            continue;
        for (const struct control_run *step = view.steps; step < view.steps + view.count; step++)
            if (step->is_clean_up && step->step == CONTROL_STEP_WAITING &&
                (!next || step == chain_view_find(&view, job)))
                return print_failure("%s is under way, and this change of %s would %s its clean-up %s; wait "
                                     "for its end, use `katydid cancel %s`, or add --force",
                                     chain_text_name(&view).text, name_short_job(job),
                                     next ? "cut off" : "upset", name_short_job(step->job),
                                     chain_text_id(&view).text);
    }
    return COMMAND_DONE;
}

int chain_edits_check(const struct session *session, const struct job_view *job,
                      const struct definition *next)
{
    const struct definition *before = &job->signed_.definition;
    if (!job->row || command_line_has(session->signer.line, "force"))
        return COMMAND_DONE;
    if (job->row->has_next_step && ends_tasks(before, next))
        RETURN_IF_ERROR(check_runs(session, (struct control_request){.job = job->job, .unfinished = true},
                                   job->job, NULL));
    if (!next)
        return COMMAND_DONE;
    const struct hash present = definition_schedule(before), wanted = definition_schedule(next);
    for (size_t i = 0; !hash_equal(&present, &wanted) && i < next->trigger_count; i++)
        if (is_clean_up(&next->triggers[i]))
            return check_runs(session, (struct control_request){.job = next->triggers[i].jobs[0]}, job->job,
                              next);
    return COMMAND_DONE;
}
