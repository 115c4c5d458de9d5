#include "tests/sim/crossings/crossing_check.h"

#include "tests/sim/crossings/aging.h"
#include "tests/sim/crossings/reference_model.h"
#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/world/sim_client.h"

enum {
    NOTICE_MS = 2 * CROSSING_POLL_MS + MODEL_RACE_MS, // from a problem to the next answer of `status`
    TASK_COUNT = CROSSING_JOB_COUNT_MAX * CROSSING_ROUND_COUNT * CROSSING_NODE_COUNT,
};

struct judged {
    struct model_task task;
    struct model_expectation expected;
    struct model_progress progress;
};

struct check {
    struct crossing_world *world;
    const struct crossing_history *history;
    struct judged tasks[TASK_COUNT]; // by job, then round
    size_t task_count;
    unsigned duplicate_rounds[CROSSING_JOB_COUNT_MAX]; // bit sets, from `runs --duplicates`
};

static void judge_tasks(struct check *check)
{
    const struct crossing_history *history = check->history;
    for (struct model_task task = {0}; task.job < history->job_count; task.job++)
        for (task.round = 0; task.round < CROSSING_ROUND_COUNT; task.round++)
            for (task.task = 0; task.task < CROSSING_NODE_COUNT; task.task++)
                if (model_tasks(history, task.job, task.round) >> task.task & 1 ||
                    model_progress_of(history, task).attempt_count)
                    check->tasks[check->task_count++] =
                        (struct judged){task, model_expect(history, task), model_progress_of(history, task)};
}

static void require(const struct check *check, const struct judged *judged, enum sim_rule rule, bool holds,
                    const char *what)
{
    if (!sim_rule(check->world->sim, rule, holds))
        sim_fail(check->world->sim, "%s, round %zu, task %zu %s (model: %s; due at %.1f s)",
                 check->history->jobs[judged->task.job].name, judged->task.round, judged->task.task, what,
                 judged->expected.why,
                 judged->expected.due_ms == CROSSING_NEVER ? 0 : (double)judged->expected.due_ms / 1000);
}

// Returns true, and counts the check, if an exemption applies.
static bool is_excused(const struct check *check, enum sim_rule rule, bool holds,
                       enum sim_exemption exemption)
{
    return exemption && sim_rule_unless(check->world->sim, rule, holds, exemption);
}

// Returns when the task had succeeded or used up its retries, or CROSSING_NEVER.
static int64_t done_ms(const struct judged *judged)
{
    return MIN_OF(judged->progress.ok_ms,
                  judged->progress.has_failed ? judged->progress.ended_ms : CROSSING_NEVER);
}

static bool is_awaited(const struct judged *judged)
{
    return judged->expected.demand != MODEL_FORBIDDEN && judged->expected.demand != MODEL_OPTIONAL;
}

static bool is_named(const struct check *check, size_t job, int64_t from_ms, int64_t until_ms)
{
    const struct crossing_history *history = check->history;
    for (const struct crossing_poll *poll = history->polls; poll < history->polls + history->poll_count;
         poll++)
        if (poll->named >> job & 1 && from_ms <= poll->at_ms && poll->at_ms <= until_ms)
            return true;
    return false;
}

// The grace begins again with a rerun, a retry or a run that is caught up; in a rollout, of any earlier task.
static int64_t deadline_ms(const struct check *check, const struct judged *judged)
{
    const bool is_rolling = check->history->jobs[judged->task.job].placement == PLACE_ROLLING;
    int64_t from_ms = judged->expected.due_ms;
    for (const struct judged *other = is_rolling ? check->tasks : judged; other <= judged; other++)
        if (other->task.job == judged->task.job && other->task.round == judged->task.round &&
            (other->progress.attempt_count > 1 || other->progress.is_caught_up))
            from_ms = MAX_OF(from_ms, other->progress.last_started_ms);
    return model_overdue_ms(check->history, judged->task, from_ms) + NOTICE_MS;
}

int64_t crossing_last_deadline_ms(const struct crossing_history *history)
{
    struct check check = {.history = history};
    int64_t last_ms = 0;
    judge_tasks(&check);
    for (const struct judged *judged = check.tasks; judged < check.tasks + check.task_count; judged++)
        if (is_awaited(judged) && done_ms(judged) == CROSSING_NEVER &&
            !(history->has_default_grace &&
              is_named(&check, judged->task.job, judged->expected.due_ms, CROSSING_NEVER)))
            last_ms = MAX_OF(last_ms, deadline_ms(&check, judged));
    return last_ms;
}

// --- status ---

// Returns true if the same task of a later run had succeeded by then, which makes the job healthy again.
static bool has_recovered(const struct check *check, const struct judged *judged, int64_t by_ms)
{
    for (const struct judged *later = judged; later < check->tasks + check->task_count; later++)
        if (later->task.job == judged->task.job && later->task.task == judged->task.task &&
            later->task.round > judged->task.round && later->progress.ok_ms <= by_ms)
            return true;
    return false;
}

static void check_reported(const struct check *check, const struct judged *judged)
{
    const struct crossing_job *job = &check->history->jobs[judged->task.job];
    const struct model_progress *progress = &judged->progress;
    const int64_t due_ms = judged->expected.due_ms, until_ms = deadline_ms(check, judged);
    const enum sim_exemption paused = sim_exempt_if(
        job->pause.from_ms <= until_ms && due_ms <= job->pause.until_ms, EXEMPT_REPORTED_PAUSED);
    enum sim_exemption recovered =
        sim_exempt_if((!progress->attempt_count || progress->ended_ms <= until_ms) &&
                          has_recovered(check, judged, until_ms),
                      EXEMPT_REPORTED_RECOVERED);
    bool holds = is_named(check, judged->task.job, due_ms, until_ms);
    if (is_awaited(judged) && done_ms(judged) > until_ms &&
        !is_excused(check, SIM_RULE_REPORTED, holds, paused ? paused : recovered))
        require(check, judged, SIM_RULE_REPORTED, holds,
                "has not ended within the grace, and status does not name the job");
    // Each node reports on its own tasks of a job on all nodes, which it cannot do while it is offline
    const struct crossing_span outage = check->history->outage;
    int64_t noticed_ms = progress->ended_ms + NOTICE_MS;
    if (job->placement == PLACE_ALL && judged->task.task == check->history->down_node &&
        progress->ended_ms <= outage.from_ms && outage.from_ms < noticed_ms)
        noticed_ms = outage.until_ms + NOTICE_MS;
    recovered = sim_exempt_if(has_recovered(check, judged, noticed_ms), EXEMPT_REPORTED_RECOVERED);
    holds = is_named(check, judged->task.job, due_ms, MAX_OF(until_ms, noticed_ms));
    if (progress->has_failed && !progress->is_doubtful && progress->ok_ms == CROSSING_NEVER &&
        !is_excused(check, SIM_RULE_REPORTED, holds, paused ? paused : recovered))
        require(check, judged, SIM_RULE_REPORTED, holds, "failed, and status does not name the job");
}

// Returns true if the task gives no cause for alarm: it succeeded well within the grace, or was not wanted.
static bool went_well(const struct check *check, const struct judged *judged)
{
    const struct crossing_job *job = &check->history->jobs[judged->task.job];
    if (judged->progress.failure_count && job->retry == RETRIES_NONE)
        return false; // only a resume has made up for it
    if (judged->progress.attempt_count)
        return judged->progress.ok_ms <
               judged->expected.due_ms + model_grace_ms(check->history, judged->task.job) - MODEL_SETTLE_MS;
    return judged->expected.demand == MODEL_FORBIDDEN && !job->has_window;
}

// Returns true if the job is a join that waits in vain: a file changed on a node where one branch of the
// chain does not run.
static bool has_dead_branch(const struct crossing_history *history, size_t job)
{
    const struct crossing_job *root = &history->jobs[0];
    const unsigned parents = history->jobs[job].parents;
    if (root->trigger != ON_FILE || root->placement != PLACE_ALL || !(parents & (parents - 1)))
        return false;
    for (size_t i = 1; i < job; i++)
        for (size_t round = 0; history->jobs[i].placement == PLACE_ALL && round < CROSSING_ROUND_COUNT;
             round++)
            if (root->fired_ms[round] != CROSSING_NEVER &&
                !(history->jobs[i].nodes >> root->changed_node[round] & 1))
                return true;
    return false;
}

// Returns the earliest end of the attempt's run. No other node can settle a pinned run whose node went down.
static int64_t run_end_ms(const struct crossing_history *history, const struct crossing_attempt *attempt)
{
    const bool awaits_node =
        attempt->end == END_LOST && history->jobs[attempt->job].placement == PLACE_PINNED;
    return awaits_node ? MAX_OF(attempt->ended_ms, history->outage.until_ms) : attempt->ended_ms;
}

// Returns true if an outage kept a task of an event from running to its end (docs/reference/health-rules.md,
// "Dropped requests").
static bool has_dropped_request(const struct check *check, size_t job)
{
    const struct crossing_history *history = check->history;
    if (history->jobs[job].trigger != ON_EVENT || history->jobs[job].busy == WHEN_BUSY_REPLACE ||
        history->outage.from_ms == CROSSING_NEVER)
        return false;
    for (const struct judged *judged = check->tasks; judged < check->tasks + check->task_count; judged++)
        if (judged->task.job == job && judged->expected.demand != MODEL_FORBIDDEN &&
            done_ms(judged) == CROSSING_NEVER)
            return true;
    return false;
}

// A job is never named if all went well. If its last run went well, it is named at the end only for dropped
// requests.
static void check_healthy(const struct check *check, size_t job)
{
    const struct crossing_history *history = check->history;
    bool is_all_well = history->outage.from_ms == CROSSING_NEVER, is_last_well = true;
    const bool is_judged_per_node =
        history->jobs[job].placement == PLACE_ALL && history->jobs[0].trigger == ON_FILE;
    const struct judged *last = NULL;
    for (const struct judged *judged = check->tasks; judged < check->tasks + check->task_count; judged++) {
        if (judged->task.job <= job)
            is_all_well &= went_well(check, judged);
        if (judged->task.job == job && (judged->progress.attempt_count || is_awaited(judged)))
            last = judged;
    }
    for (const struct judged *judged = check->tasks; last && judged < check->tasks + check->task_count;
         judged++)
        if (judged->task.job == job && judged->task.round == last->task.round)
            is_last_well &= judged->progress.ok_ms != CROSSING_NEVER && !judged->progress.is_doubtful;
    for (size_t i = 0; last && i < history->attempt_count; i++) // an older run may have ended after it
        is_last_well &=
            history->attempts[i].job != job || history->attempts[i].end == END_OK ||
            (run_end_ms(history, &history->attempts[i]) < last->expected.due_ms && !is_judged_per_node);
    // A file's run that ends after the last round opens a window in which the other parent is no longer due
    for (size_t i = 0;
         history->jobs[job].has_window && history->jobs[0].trigger == ON_FILE && i < history->attempt_count;
         i++)
        is_last_well &= history->attempts[i].job != 0 ||
                        history->attempts[i].ended_ms < (CROSSING_ROUND_COUNT + 1) * CROSSING_ROUND_MS;
    const bool is_never_named = !is_named(check, job, 0, CROSSING_NEVER);
    if (last && is_all_well &&
        !is_excused(check, SIM_RULE_HEALTHY, is_never_named,
                    sim_exempt_if(has_dead_branch(history, job), EXEMPT_HEALTHY_DEAD_BRANCH)))
        require(check, last, SIM_RULE_HEALTHY, is_never_named,
                "and all before it went well, but status named the job");
    const struct crossing_poll *poll = &history->polls[history->poll_count - 1];
    const unsigned named = has_dropped_request(check, job) ? poll->unhealthy : poll->named;
    if (last && is_last_well && last->task.round == CROSSING_ROUND_COUNT - 1)
        require(check, last, SIM_RULE_HEALTHY, !(named >> job & 1),
                "ended the last run well, but status still names the job");
}

// --- runs and attempts ---

static void check_demand(const struct check *check, const struct judged *judged)
{
    const struct crossing_job *job = &check->history->jobs[judged->task.job];
    const struct model_progress *progress = &judged->progress;
    const enum sim_rule rule = job->parents ? SIM_RULE_UPSTREAM : SIM_RULE_UNEXPECTED;
    if (judged->expected.demand == MODEL_REQUIRED)
        require(check, judged, SIM_RULE_REQUIRED, done_ms(judged) != CROSSING_NEVER,
                progress->attempt_count ? "was given up" : "never ran");
    if (judged->expected.demand <= MODEL_MISSED)
        require(check, judged, rule, !progress->attempt_count, "ran");
    if (job->parents && progress->attempt_count && job->pause.from_ms == CROSSING_NEVER)
        require(check, judged, rule, progress->started_ms >= judged->expected.due_ms,
                "started before its upstream runs had ended");
    // `resume` retries the failed tasks of a rollout
    const bool is_resumed = job->placement == PLACE_ROLLING && progress->started_ms < job->pause.until_ms &&
                            job->pause.until_ms <= progress->last_started_ms;
    const size_t allowed =
        (size_t)(job->retry == RETRIES_NONE ? 1 : 1 + CROSSING_RETRY_COUNT) * (1U + is_resumed);
    if (progress->failure_count)
        require(check, judged, SIM_RULE_RETRIES, progress->failure_count <= allowed + progress->is_doubtful,
                "was retried too often");
}

// `earlier` and `later` are attempts of the same job.
static void check_pair(const struct check *check, const struct judged *judged,
                       const struct crossing_attempt *earlier, const struct crossing_attempt *later)
{
    const struct crossing_job *job = &check->history->jobs[later->job];
    const bool is_same_run = earlier->round == later->round, is_same_task = earlier->task == later->task;
    const bool is_running = earlier->ended_ms > later->started_ms;
    const bool had_outage = check->history->outage.from_ms <= later->started_ms;
    if (is_same_run && is_same_task && (is_running || earlier->end == END_OK))
        require(check, judged, job->parents ? SIM_RULE_UPSTREAM : SIM_RULE_UNEXPECTED,
                had_outage && check->duplicate_rounds[later->job] >> later->round & 1,
                "ran twice, and is not a listed duplicate after an outage");
    if (is_same_run && is_same_task && job->retry == RETRIES_ELSEWHERE && !had_outage &&
        earlier->started_ms == judged->progress.started_ms && later->started_ms < earlier->ended_ms + 5000)
        require(check, judged, SIM_RULE_RETRIES, earlier->node != later->node,
                "was retried on the same node");
    if (is_same_run && job->placement == PLACE_ROLLING && !is_same_task)
        require(check, judged, SIM_RULE_OVERLAP, !is_running, "ran beside another task of its rollout");
    if (!is_same_run && job->busy != WHEN_BUSY_ALLOW && (job->placement != PLACE_ALL || is_same_task))
        require(check, judged, SIM_RULE_OVERLAP, !is_running, "ran beside another run of its job");
    // Each node decides for itself on a job on all nodes. A rollout is bound once it has succeeded somewhere.
    const bool is_bound = model_version_of(check->history, judged->task) != MODEL_ANY_VERSION &&
                          (job->placement != PLACE_ROLLING || earlier->end == END_OK);
    if (is_same_run && is_bound && (job->placement != PLACE_ALL || is_same_task))
        require(check, judged, SIM_RULE_DEFINITION, earlier->is_edited == later->is_edited,
                "ran another definition than the earlier attempts of its run");
}

static void check_attempts(const struct check *check, const struct judged *judged)
{
    const struct crossing_history *history = check->history;
    const struct crossing_job *job = &history->jobs[judged->task.job];
    const struct crossing_attempt *end = history->attempts + history->attempt_count;
    const enum model_version version = model_version_of(history, judged->task);
    for (const struct crossing_attempt *later = history->attempts; later < end; later++) {
        if (later->job != judged->task.job || later->round != judged->task.round ||
            later->task != judged->task.task)
            continue;
        require(check, judged, SIM_RULE_UNEXPECTED, job->nodes >> later->node & 1,
                "ran on a node that does not match");
        require(check, judged, SIM_RULE_UNEXPECTED,
                later->end != END_STOPPED || job->busy == WHEN_BUSY_REPLACE, "was stopped");
        if (version == MODEL_EDITED)
            require(check, judged, SIM_RULE_DEFINITION, later->is_edited,
                    "ran the definition from before the edit");
        if (version == MODEL_ORIGINAL)
            require(check, judged, SIM_RULE_DEFINITION, !later->is_edited,
                    "was due before the edit, but ran the edited definition");
        for (const struct crossing_attempt *earlier = history->attempts; earlier < later; earlier++)
            if (earlier->job == later->job)
                check_pair(check, judged, earlier, later);
    }
}

// --- the history that `runs` shows ---

struct listing { // bit sets of rounds
    unsigned listed, ok, not_ok, open;
    unsigned claimed; // open, with a claim
};

static struct listing list_runs(const struct check *check, struct sim_node *node, size_t job, bool duplicates)
{
    const struct control_request request = {
        .kind = CONTROL_RUNS, .job = check->history->jobs[job].name, .limit = 1000, .duplicates = duplicates};
    struct sim_answer *answer = sim_client_request(check->world->sim, node, &request);
    struct listing listing = {0};
    for (size_t i = 0; i < answer->count; i++) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct control_reply reply = {0};
        sim_answer_get(answer, i, &arena, &reply);
        const struct control_run *row = &reply.is.run;
        const bool is_scheduled = check->history->jobs[job].trigger <= ON_ONE_TIME;
        const size_t first = crossing_find_round(check->world, is_scheduled ? row->due_ms : 0, &row->cause);
        const unsigned rounds = first == SIZE_MAX ? 0 : ((1U << MAX_OF(row->count, 1U)) - 1) << first;
        sim_log(check->world->sim, "runs%s of %s: rounds %02x %s on %s: %s %s",
                duplicates ? " --duplicates" : "", row->job, rounds, row->task_text, row->node,
                ledger_status_text(row->status), reason_text(row->reason).text);
        listing.listed |= rounds;
        if (row->status == LEDGER_OPEN)
            *(row->has_run ? &listing.claimed : &listing.open) |=
                rounds ? rounds : 1U << CROSSING_ROUND_COUNT;
        if (!row->is_task)
            *(row->status == LEDGER_OK ? &listing.ok : &listing.not_ok) |= rounds;
    }
    sim_answer_free(answer);
    return listing;
}

static void check_listing(const struct check *check, struct sim_node *node, size_t job)
{
    const struct listing listing = list_runs(check, node, job, false);
    const struct crossing_job *options = &check->history->jobs[job];
    unsigned unfinished = 0, awaiting = 0;
    for (const struct judged *judged = check->tasks; judged < check->tasks + check->task_count; judged++) {
        const unsigned round = judged->task.job == job ? 1U << judged->task.round : 0;
        if (judged->progress.ok_ms == CROSSING_NEVER || judged->progress.is_doubtful)
            unfinished |= round;
        // A node that follows its own upstream task is awaited for an hour, even if that task did not
        // succeed.
        if (options->placement == PLACE_ALL && options->parents && !is_awaited(judged) &&
            !judged->progress.attempt_count)
            awaiting |= round;
    }
    const unsigned open = listing.claimed | (listing.open & ~awaiting);
    if (!sim_rule(check->world->sim, SIM_RULE_CLOSED, !open))
        sim_fail(check->world->sim, "%s has open claims at the end, in rounds %#x", options->name, open);
    for (const struct judged *judged = check->tasks; judged < check->tasks + check->task_count; judged++) {
        const unsigned round = 1U << judged->task.round;
        if (judged->task.job != job || judged->expected.due_ms == CROSSING_NEVER)
            continue;
        if ((!options->parents && !(options->merged_rounds & round)) || judged->progress.attempt_count)
            require(check, judged, SIM_RULE_CLOSED, listing.listed & round, "has no row in runs");
        if (!(unfinished & round))
            require(check, judged, SIM_RULE_CLOSED, listing.ok & round,
                    "is not listed as ok, though its run was");
        if (judged->progress.ok_ms == CROSSING_NEVER && listing.listed & round &&
            (judged->progress.attempt_count || !model_may_lack_task(check->history, judged->task)))
            require(check, judged, SIM_RULE_CLOSED, listing.not_ok & round,
                    "did not succeed, but its run is listed as ok");
    }
}

void crossing_check(struct crossing_world *world, struct sim_node *node)
{
    struct check check = {.world = world, .history = &world->history};
    crossing_update_attempts(world);
    judge_tasks(&check);
    for (size_t job = 0; job < world->history.job_count; job++)
        check.duplicate_rounds[job] = list_runs(&check, node, job, true).listed;
    for (const struct judged *judged = check.tasks; judged < check.tasks + check.task_count; judged++) {
        check_reported(&check, judged);
        check_demand(&check, judged);
        check_attempts(&check, judged);
    }
    for (size_t job = 0; job < world->history.job_count; job++) {
        if (!aging_applies(world->sim))
            check_listing(&check, node, job);
        check_healthy(&check, job);
    }
}
