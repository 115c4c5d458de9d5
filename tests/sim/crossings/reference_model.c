#include "tests/sim/crossings/reference_model.h"

enum {
    PUNCTUAL_MS = 60000, // a start within this time needs no catch-up
    HOUR_MS = 3600 * 1000,
    USUAL_MS = 20000, // the longest usual duration of a run, which is that of a rollout
};

static bool is_scheduled(const struct crossing_job *job)
{
    return job->trigger <= ON_ONE_TIME;
}

static bool overlaps(struct crossing_span span, int64_t from_ms, int64_t until_ms)
{
    return span.from_ms <= until_ms && from_ms <= span.until_ms;
}

static bool surely_contains(struct crossing_span span, int64_t at_ms)
{
    return span.from_ms + MODEL_RACE_MS < at_ms && at_ms < span.until_ms - MODEL_RACE_MS;
}

// A file changes on one node. Jobs on all nodes that follow it node by node have no task on the others.
unsigned model_tasks(const struct crossing_history *history, size_t job, size_t round)
{
    unsigned tasks[CROSSING_JOB_COUNT_MAX] = {0};
    for (size_t i = 0; i <= job; i++) {
        const struct crossing_job *each = &history->jobs[i];
        tasks[i] = each->placement == PLACE_SHARDS ? (1U << CROSSING_SHARD_COUNT) - 1 : 1;
        if (each->placement == PLACE_ALL || each->placement == PLACE_ROLLING)
            tasks[i] = each->trigger == ON_FILE ? 1U << each->changed_node[round] : each->nodes;
        for (size_t parent = 0; each->placement == PLACE_ALL && !each->has_window && parent < i; parent++)
            if (each->parents >> parent & 1 && history->jobs[parent].placement == PLACE_ALL)
                tasks[i] &= tasks[parent] | ~history->jobs[parent].nodes;
    }
    return tasks[job];
}

// Returns true if only the node that goes down can run the task.
static bool needs_down_node(const struct crossing_history *history, struct model_task task)
{
    const struct crossing_job *job = &history->jobs[task.job];
    const bool is_per_node = job->placement == PLACE_ALL || job->placement == PLACE_ROLLING;
    return (is_per_node ? 1U << task.task : job->nodes) == 1U << history->down_node;
}

struct model_progress model_progress_of(const struct crossing_history *history, struct model_task task)
{
    const size_t allowed = history->jobs[task.job].retry == RETRIES_NONE ? 1 : 1 + CROSSING_RETRY_COUNT;
    struct model_progress progress = {
        .started_ms = CROSSING_NEVER, .ended_ms = CROSSING_NEVER, .ok_ms = CROSSING_NEVER};
    for (size_t i = 0; i < history->attempt_count; i++) {
        const struct crossing_attempt *attempt = &history->attempts[i];
        if (attempt->job != task.job || attempt->round != task.round || attempt->task != task.task)
            continue;
        progress.attempt_count++;
        progress.failure_count += attempt->end == END_FAILED;
        progress.started_ms = MIN_OF(progress.started_ms, attempt->started_ms);
        progress.last_started_ms = attempt->started_ms;
        progress.is_caught_up =
            overlaps(history->outage, attempt->started_ms - MODEL_SETTLE_MS, attempt->started_ms);
        progress.ended_ms = attempt->ended_ms;
        if (attempt->end == END_OK)
            progress.ok_ms = MIN_OF(progress.ok_ms, attempt->ended_ms);
        // An attempt that was assigned to the node that went down counts, even if it never started.
        const bool may_lack_one =
            history->outage.from_ms < attempt->started_ms &&
            history->outage.until_ms + MODEL_SETTLE_MS > progress.started_ms - MODEL_SETTLE_MS;
        progress.has_failed = attempt->end == END_FAILED && progress.attempt_count + may_lack_one >= allowed;
        progress.is_doubtful |=
            attempt->node == history->down_node && attempt->end != END_LOST &&
            overlaps(history->outage, attempt->ended_ms, attempt->ended_ms + MODEL_RACE_MS);
    }
    return progress;
}

// --- when a task is due ---

// Returns when an upstream run had succeeded, as the downstream task sees it. A job on all nodes follows
// another such job node by node. Everything else waits for all tasks.
static struct model_expectation upstream_success(const struct crossing_history *history,
                                                 struct model_task upstream, struct model_task downstream)
{
    const struct crossing_job *parent = &history->jobs[upstream.job];
    const bool is_paired = parent->placement == PLACE_ALL && parent->nodes >> downstream.task & 1 &&
                           history->jobs[downstream.job].placement == PLACE_ALL;
    const unsigned tasks =
        is_paired ? 1U << downstream.task : model_tasks(history, upstream.job, upstream.round);
    struct model_expectation success = {MODEL_REQUIRED, tasks ? 0 : CROSSING_NEVER,
                                        "its upstream run succeeded"};
    for (upstream.task = 0; upstream.task < CROSSING_NODE_COUNT; upstream.task++) {
        if (!(tasks >> upstream.task & 1))
            continue;
        const struct model_progress progress = model_progress_of(history, upstream);
        success.due_ms = MAX_OF(success.due_ms, progress.ok_ms);
        if (progress.is_doubtful)
            success.demand = MODEL_OPTIONAL;
    }
    return success;
}

// Like upstream_success, for the earliest run of a parent in the task's round. A run belongs to the window of
// its firing, but after a file trigger to the window in which it ended.
static struct model_expectation parent_success(const struct crossing_history *history, size_t parent,
                                               struct model_task task)
{
    if (!history->jobs[task.job].has_window || history->jobs[parent].trigger != ON_FILE)
        return upstream_success(history, (struct model_task){parent, task.round, 0}, task);
    const struct crossing_span window = {(int64_t)(task.round + 1) * CROSSING_ROUND_MS,
                                         (int64_t)(task.round + 2) * CROSSING_ROUND_MS};
    struct model_expectation first = {MODEL_FORBIDDEN, CROSSING_NEVER, ""};
    for (size_t round = 0; round < CROSSING_ROUND_COUNT; round++) {
        const struct model_expectation run =
            upstream_success(history, (struct model_task){parent, round, 0}, task);
        if (!overlaps(window, run.due_ms - MODEL_RACE_MS, run.due_ms + MODEL_RACE_MS))
            continue;
        first.demand =
            MAX_OF(first.demand, surely_contains(window, run.due_ms) ? run.demand : MODEL_OPTIONAL);
        first.due_ms = MIN_OF(first.due_ms, run.due_ms);
    }
    return first;
}

static struct model_expectation firing_of(const struct crossing_history *history, struct model_task task)
{
    const struct crossing_job *job = &history->jobs[task.job];
    struct model_expectation firing = {MODEL_REQUIRED, job->parents ? 0 : job->fired_ms[task.round],
                                       job->parents ? "its upstream runs succeeded" : "its trigger fired"};
    for (size_t parent = 0; parent < task.job; parent++) {
        if (!(job->parents >> parent & 1))
            continue;
        const struct model_expectation success = parent_success(history, parent, task);
        firing.due_ms = MAX_OF(firing.due_ms, success.due_ms);
        firing.demand = MIN_OF(firing.demand, success.demand);
    }
    if (!(model_tasks(history, task.job, task.round) >> task.task & 1))
        return (struct model_expectation){MODEL_FORBIDDEN, CROSSING_NEVER, "the run has no such task"};
    if (job->merged_rounds >> task.round & 1)
        return (struct model_expectation){MODEL_OPTIONAL, firing.due_ms, "the change shares a later run"};
    if (firing.due_ms == CROSSING_NEVER)
        return (struct model_expectation){MODEL_FORBIDDEN, CROSSING_NEVER,
                                          job->parents ? "an upstream run did not succeed" : "nothing fired"};
    return firing;
}

// A file's run that ends at the edge of a window may belong to either one. A node without such a run in the
// window has no task in the join's run.
bool model_may_lack_task(const struct crossing_history *history, struct model_task task)
{
    const struct crossing_job *job = &history->jobs[task.job];
    return job->has_window && job->placement == PLACE_ALL && history->jobs[0].trigger == ON_FILE &&
           firing_of(history, task).demand == MODEL_OPTIONAL;
}

// --- what can keep a task from running ---

static void limit(struct model_expectation *expectation, enum model_demand demand, const char *why)
{
    if (demand < expectation->demand)
        *expectation = (struct model_expectation){demand, expectation->due_ms, why};
}

// Returns true if the attempt counts against the same concurrency limit as the task.
static bool competes(const struct crossing_history *history, const struct crossing_attempt *attempt,
                     struct model_task task)
{
    return attempt->job == task.job &&
           (history->jobs[task.job].placement != PLACE_ALL || attempt->task == task.task);
}

// Returns the time until which the task may have had to wait for other attempts of its job.
static int64_t waited_until_ms(const struct crossing_history *history, struct model_task task, int64_t due_ms)
{
    int64_t until_ms = due_ms;
    for (size_t i = 0; i < history->attempt_count; i++) {
        const struct crossing_attempt *attempt = &history->attempts[i];
        if (competes(history, attempt, task) && attempt->started_ms < until_ms + MODEL_SETTLE_MS)
            until_ms = MAX_OF(until_ms, attempt->ended_ms);
    }
    return until_ms + MODEL_SETTLE_MS;
}

// A paused job skips what fires and drops what waits. Only file changes are kept until the resume.
static void apply_pause(const struct crossing_history *history, struct model_task task,
                        struct model_expectation *expectation)
{
    const struct crossing_job *job = &history->jobs[task.job];
    const int64_t due_ms = expectation->due_ms;
    if (!overlaps(job->pause, due_ms - MODEL_RACE_MS, waited_until_ms(history, task, due_ms)))
        return;
    const struct model_progress progress = model_progress_of(history, task);
    if (job->trigger == ON_FILE && (!progress.failure_count || progress.started_ms >= job->pause.until_ms))
        expectation->due_ms =
            progress.started_ms < job->pause.until_ms ? due_ms : MAX_OF(due_ms, job->pause.until_ms);
    else
        limit(expectation, surely_contains(job->pause, due_ms) ? MODEL_FORBIDDEN : MODEL_OPTIONAL,
              "the job was paused");
}

static int64_t next_firing_ms(const struct crossing_job *job, struct model_task task)
{
    return task.round + 1 < CROSSING_ROUND_COUNT ? job->fired_ms[task.round + 1] : CROSSING_NEVER;
}

// Returns when the task could first start: when it was due, or when the only node that can run it was back.
static int64_t ready_ms(const struct crossing_history *history, struct model_task task, int64_t due_ms)
{
    const bool waits = needs_down_node(history, task) &&
                       overlaps(history->outage, due_ms, waited_until_ms(history, task, due_ms));
    return waits ? history->outage.until_ms + MODEL_SETTLE_MS : due_ms;
}

static void apply_skip(const struct crossing_history *history, struct model_task task,
                       struct model_expectation *expectation)
{
    const struct crossing_job *job = &history->jobs[task.job];
    const int64_t due_ms = expectation->due_ms;
    const bool is_disturbed = overlaps(history->outage, due_ms - CROSSING_ROUND_MS, due_ms + MODEL_SETTLE_MS);
    for (size_t i = 0; i < history->attempt_count; i++) {
        const struct crossing_attempt *other = &history->attempts[i];
        if (!competes(history, other, task) || other->round == task.round)
            continue;
        const struct crossing_span span = {other->started_ms, other->ended_ms};
        const bool is_late = other->started_ms > job->fired_ms[other->round] + MODEL_SETTLE_MS;
        if (is_late && is_scheduled(job) && job->catch_up == CATCHES_UP_ALL &&
            other->ended_ms - other->started_ms < MODEL_SETTLE_MS && is_disturbed)
            continue; // late runs do not push out the present one
        // What fires while a run is caught up after an outage may wait for that run instead
        const struct model_progress progress =
            model_progress_of(history, (struct model_task){other->job, other->round, other->task});
        const bool is_rerun = progress.started_ms < other->started_ms && !progress.failure_count;
        const bool is_caught_up =
            overlaps(history->outage, other->started_ms - MODEL_SETTLE_MS, other->started_ms) &&
            (is_late || (is_rerun && job->catch_up == CATCHES_UP_ALL));
        if (surely_contains(span, due_ms) && !is_disturbed && !is_caught_up && job->trigger != ON_FILE)
            limit(expectation, MODEL_FORBIDDEN, "the previous run was still running");
        else if (overlaps(span, due_ms - MODEL_SETTLE_MS, ready_ms(history, task, due_ms) + MODEL_RACE_MS))
            limit(expectation, MODEL_OPTIONAL, "another run may have been running");
    }
}

static void apply_busy(const struct crossing_history *history, struct model_task task,
                       struct model_expectation *expectation)
{
    const struct crossing_job *job = &history->jobs[task.job];
    const int64_t due_ms = ready_ms(history, task, expectation->due_ms);
    if (job->busy == WHEN_BUSY_SKIP)
        apply_skip(history, task, expectation);
    if (job->busy == WHEN_BUSY_REPLACE && next_firing_ms(job, task) < waited_until_ms(history, task, due_ms))
        limit(expectation, MODEL_OPTIONAL, "the next run may have replaced it");
}

// Events, manual runs, file changes and upstream results wait for a node. Due times follow the catch-up
// policy.
static void apply_outage(const struct crossing_history *history, struct model_task task,
                         struct model_expectation *expectation)
{
    const struct crossing_job *job = &history->jobs[task.job];
    const int64_t due_ms = expectation->due_ms, back_ms = history->outage.until_ms;
    if (!is_scheduled(job) || job->catch_up == CATCHES_UP_ALL ||
        !overlaps(history->outage, due_ms - MODEL_SETTLE_MS, waited_until_ms(history, task, due_ms)))
        return;
    const int64_t window_ms = job->trigger == ON_ONE_TIME ? HOUR_MS : CROSSING_ROUND_MS;
    const int64_t last_ms = job->catch_up == CATCHES_UP_NONE ? due_ms : due_ms + window_ms;
    const bool is_stranded = needs_down_node(history, task) && job->placement != PLACE_ROLLING;
    // A due time that is still queued when the owner changes is also subject to the window.
    const bool sees_return =
        is_stranded || overlaps((struct crossing_span){back_ms, back_ms + MODEL_SETTLE_MS}, due_ms,
                                waited_until_ms(history, task, due_ms));
    const int64_t possible_ms = (sees_return ? back_ms : history->outage.from_ms) + MODEL_SETTLE_MS;
    if (is_stranded && surely_contains(history->outage, due_ms) &&
        MAX_OF(last_ms, due_ms + PUNCTUAL_MS) + MODEL_RACE_MS < back_ms)
        limit(expectation, MODEL_MISSED, "its node was offline until after the catch-up window");
    else if (last_ms < possible_ms)
        limit(expectation, MODEL_EXPECTED, "the outage may have outlasted the catch-up window");
}

// Returns true if the node returned while its rollout was still busy with the other nodes.
static bool is_back_for_its_turn(const struct crossing_history *history, struct model_task task)
{
    for (struct model_task other = {task.job, task.round, 0};
         history->jobs[task.job].placement == PLACE_ROLLING && other.task < CROSSING_NODE_COUNT;
         other.task++) {
        const struct model_progress progress = model_progress_of(history, other);
        if (other.task != task.task && progress.attempt_count &&
            progress.ended_ms + MODEL_RACE_MS > history->outage.until_ms)
            return true;
    }
    return false;
}

// An event waits for a node only until it expires. So does a rollout that the event has started.
static void apply_expiry(const struct crossing_history *history, struct model_task task,
                         struct model_expectation *expectation)
{
    if (!(history->jobs[task.job].brief_rounds >> task.round & 1))
        return;
    if (needs_down_node(history, task) && !is_back_for_its_turn(history, task) &&
        expectation->due_ms + CROSSING_BRIEF_MS + MODEL_RACE_MS < history->outage.until_ms)
        limit(expectation, MODEL_MISSED, "its node was offline until after the event had expired");
    else
        limit(expectation, MODEL_EXPECTED, "the event may have expired before a node could start the task");
}

// A rollout stops when a task fails, or when a node dies after its task has begun. An offline node gets its
// task when it returns, unless a later rollout has begun.
static void apply_rollout(const struct crossing_history *history, struct model_task task,
                          struct model_expectation *expectation)
{
    const struct model_progress own = model_progress_of(history, task);
    for (struct model_task other = {task.job, 0, 0}; other.round < CROSSING_ROUND_COUNT; other.round++) {
        for (other.task = 0; other.task < CROSSING_NODE_COUNT; other.task++) {
            const struct model_progress progress = model_progress_of(history, other);
            const bool is_own_run = other.round == task.round;
            if (!progress.attempt_count)
                continue;
            if (progress.has_failed && !progress.is_doubtful && progress.ended_ms < own.started_ms)
                limit(expectation, is_own_run ? MODEL_MISSED : MODEL_EXPECTED, "a rollout had failed");
            if (other.task == history->down_node && other.round <= task.round &&
                progress.started_ms <= history->outage.from_ms + MODEL_RACE_MS &&
                history->outage.from_ms < waited_until_ms(history, other, progress.started_ms))
                limit(expectation, MODEL_EXPECTED, "a node died during a rollout");
            // The next task counts as lost if it was sent to a node that was not yet known to be offline
            if (is_own_run && other.task + 1 == history->down_node && other.task < task.task &&
                overlaps((struct crossing_span){progress.ended_ms - MODEL_RACE_MS,
                                                progress.ended_ms + MODEL_RACE_MS},
                         history->outage.from_ms, history->outage.from_ms))
                limit(expectation, MODEL_EXPECTED, "a node died as its task was sent");
            if (other.round > task.round && progress.started_ms < own.started_ms &&
                ready_ms(history, task, expectation->due_ms) > expectation->due_ms)
                limit(expectation, MODEL_EXPECTED, "a later rollout began before the node was back");
        }
    }
}

struct model_expectation model_expect(const struct crossing_history *history, struct model_task task)
{
    struct model_expectation expectation = firing_of(history, task);
    if (expectation.demand == MODEL_FORBIDDEN)
        return expectation;
    // A file change from just before a pause meets the busy policy at once, and not only after the resume
    const struct crossing_job *job = &history->jobs[task.job];
    if (job->trigger == ON_FILE && !surely_contains(job->pause, expectation.due_ms))
        apply_busy(history, task, &expectation);
    apply_pause(history, task, &expectation);
    apply_busy(history, task, &expectation);
    apply_outage(history, task, &expectation);
    apply_expiry(history, task, &expectation);
    if (job->placement == PLACE_ROLLING)
        apply_rollout(history, task, &expectation);
    return expectation;
}

// --- which definition a task runs (docs/reference/job-rules.md, "Runs in progress") ---

// Returns true if the change may have had to wait until the run for an earlier change had started.
static bool waits_for_batch(const struct crossing_history *history, struct model_task task, int64_t due_ms)
{
    for (size_t i = 0; i < history->attempt_count; i++) {
        const struct crossing_attempt *attempt = &history->attempts[i];
        if (attempt->job == task.job && attempt->round < task.round && attempt->started_ms > due_ms)
            return true;
    }
    return false;
}

enum model_version model_version_of(const struct crossing_history *history, struct model_task task)
{
    const struct crossing_job *job = &history->jobs[task.job];
    const int64_t due_ms = firing_of(history, task).due_ms;
    if (due_ms > job->edited_ms + MODEL_RACE_MS)
        return MODEL_EDITED;
    if (due_ms >= job->edited_ms - MODEL_RACE_MS)
        return job->trigger == ON_FILE ? MODEL_ANY_VERSION : MODEL_ONE_VERSION;
    const bool may_begin_later = job->trigger == ON_FILE && waits_for_batch(history, task, due_ms);
    // A rollout that has succeeded nowhere takes the new version
    return may_begin_later || job->placement == PLACE_ROLLING ? MODEL_ONE_VERSION : MODEL_ORIGINAL;
}

// --- when a task is overdue (docs/reference/health-rules.md) ---

int64_t model_grace_ms(const struct crossing_history *history, size_t job)
{
    if (!history->has_default_grace)
        return CROSSING_GRACE_MS;
    return history->jobs[job].trigger <= ON_INTERVAL ? HOUR_MS / 6 : HOUR_MS;
}

// By default a run gets three times the usual duration on top, and another day once it has started. Until
// then the grace begins again whenever another run ends.
int64_t model_overdue_ms(const struct crossing_history *history, struct model_task task, int64_t from_ms)
{
    if (!history->has_default_grace)
        return from_ms + CROSSING_GRACE_MS;
    int64_t usual_ms = USUAL_MS, until_ms = from_ms + model_grace_ms(history, task.job) + 3 * usual_ms;
    for (size_t i = 0; i < history->attempt_count; i++) {
        const struct crossing_attempt *attempt = &history->attempts[i];
        if (!competes(history, attempt, task) || attempt->started_ms > until_ms)
            continue;
        if (attempt->round == task.round)
            return until_ms + 24 * HOUR_MS;
        if (attempt->ended_ms > until_ms)
            continue;
        usual_ms = MAX_OF(usual_ms, attempt->ended_ms - attempt->started_ms);
        from_ms = MAX_OF(from_ms, attempt->ended_ms);
        until_ms = from_ms + model_grace_ms(history, task.job) + 3 * usual_ms;
    }
    return until_ms;
}
