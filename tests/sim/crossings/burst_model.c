#include "tests/sim/crossings/burst_model.h"

#include "tests/sim/world/sim.h"

enum { DETECTION_MS = 8000 }; // until all nodes have noticed a member change
enum { STORE_MS = 1000 };     // until a line is on disk

static bool overlaps(struct crossing_span span, int64_t from_ms, int64_t until_ms)
{
    return span.from_ms <= until_ms && from_ms <= span.until_ms;
}

// Returns the span within which katydid may date the cause. A signed cause has an exact date.
static struct crossing_span date_of(const struct burst_history *history, const struct burst_cause *cause)
{
    const int64_t late_ms = cause->trigger == BY_MEMBER     ? DETECTION_MS
                            : cause->trigger == BY_BOOT     ? history->boot_delay_ms + MODEL_SETTLE_MS
                            : cause->trigger == BY_UPSTREAM ? MODEL_RACE_MS
                                                            : 0;
    return (struct crossing_span){cause->at_ms, cause->at_ms + late_ms};
}

// Returns true if the outage leaves no node for the task. A pinned job is always on the node that goes down.
static bool is_stranded(const struct burst_history *history, size_t task)
{
    if (history->placement == PLACE_ALL)
        return history->down_nodes >> task & 1;
    return history->fault == BURST_FLEET_OFF || (history->down_nodes && history->placement == PLACE_PINNED);
}

// Returns true if the cause may leave no trace of its own: no agent saw it, or it was in the memory of one
// that stopped.
static bool may_vanish(const struct burst_history *history, const struct burst_cause *cause, size_t task)
{
    const struct crossing_span date = date_of(history, cause);
    const bool is_unseen = overlaps(history->span, date.from_ms - DETECTION_MS, date.until_ms);
    const bool is_brief = history->span.until_ms - history->span.from_ms < MODEL_SETTLE_MS;
    if (cause->trigger == BY_MEMBER) // an owner that is back at once keeps its job
        return is_unseen && (is_stranded(history, task) ||
                             (history->down_nodes && is_brief && history->placement == PLACE_ANY));
    const bool is_cut_off = is_stranded(history, task) && cause->at_ms <= history->span.from_ms;
    if (cause->trigger == BY_BOOT) // the next boot has its own run
        return is_cut_off && history->fault >= BURST_SHUTDOWN;
    const bool is_abrupt = history->fault >= BURST_AGENT_CRASH && history->fault != BURST_SHUTDOWN;
    return cause->trigger == BY_STREAM && is_cut_off && is_abrupt &&
           history->span.from_ms - cause->at_ms <= STORE_MS;
}

static bool is_cancelled(const struct burst_history *history, const struct burst_cause *cause)
{
    const int64_t at_ms =
        cause->trigger == BY_BOOT ? cause->at_ms + MODEL_RACE_MS : date_of(history, cause).until_ms;
    return history->cancelled_ms != CROSSING_NEVER && at_ms < history->cancelled_ms;
}

static bool has_attempt(const struct burst_history *history, struct model_task task, enum crossing_end end)
{
    for (size_t i = 0; i < history->attempt_count; i++)
        if (history->attempts[i].round == task.round && history->attempts[i].task == task.task &&
            history->attempts[i].end == end)
            return true;
    return false;
}

// What fires during a pause is skipped, except files, lines and webhook requests.
static enum model_demand demand_of_pause(const struct burst_history *history, const struct burst_cause *cause)
{
    const struct crossing_span date = date_of(history, cause), pause = history->span;
    if (cause->trigger >= BY_FILE || cause->trigger == BY_WEBHOOK ||
        !overlaps(pause, date.from_ms - MODEL_RACE_MS, date.until_ms + MODEL_RACE_MS))
        return MODEL_REQUIRED;
    return pause.from_ms + MODEL_RACE_MS < date.from_ms && date.until_ms + MODEL_RACE_MS < pause.until_ms
               ? MODEL_FORBIDDEN
               : MODEL_OPTIONAL;
}

static enum model_demand demand_of(const struct burst_history *history, struct model_task task)
{
    const struct burst_cause *cause = &history->causes[task.round];
    if (!(cause->tasks >> task.task & 1))
        return MODEL_FORBIDDEN;
    const enum model_demand demand =
        history->fault == BURST_PAUSE ? demand_of_pause(history, cause) : MODEL_REQUIRED;
    const bool may_be_cancelled =
        history->cancelled_ms != CROSSING_NEVER &&
        cause->at_ms <= history->cancelled_ms + (cause->trigger > BY_REQUEST ? MODEL_RACE_MS : 0);
    // Two nodes have died with a shard each, and no rerun has succeeded: the poison-job guard may apply
    const bool may_be_guarded = history->placement == PLACE_SHARDS && history->fault == BURST_FLEET_OFF &&
                                history->cancelled_ms != CROSSING_NEVER &&
                                history->cancelled_ms > history->span.from_ms;
    return may_be_cancelled || may_be_guarded || may_vanish(history, cause, task.task)
               ? MIN_OF(demand, MODEL_OPTIONAL)
               : demand;
}

size_t burst_model_count_outcomes(const struct burst_history *history)
{
    size_t count = 0;
    for (const struct burst_cause *cause = history->causes; cause < history->causes + history->cause_count;
         cause++) {
        bool is_seen = false;
        for (size_t task = 0; task < CROSSING_NODE_COUNT; task++)
            is_seen |= cause->tasks >> task & 1 && !may_vanish(history, cause, task);
        count += is_seen;
    }
    return count;
}

bool burst_model_is_waiting(const struct burst_history *history)
{
    for (struct model_task task = {0}; task.round < history->cause_count; task.round++)
        for (task.task = 0; task.task < CROSSING_NODE_COUNT; task.task++)
            if (demand_of(history, task) == MODEL_REQUIRED && !has_attempt(history, task, END_OK))
                return true;
    return false;
}

// --- attempts ---

static void require(struct sim *sim, const struct crossing_attempt *attempt, enum sim_rule rule, bool holds,
                    const char *what)
{
    if (!sim_rule(sim, rule, holds))
        sim_fail(sim, "cause %zu, started on n%zu at %.1f s, %s", attempt->round, attempt->node + 1,
                 (double)attempt->started_ms / 1000, what);
}

// A node that is cut off works on until it learns of the cancellation. One that was stopped starts nothing
// more.
static void check_cancelled(const struct burst_history *history, struct sim *sim,
                            const struct crossing_attempt *attempt)
{
    const bool is_delayed = history->down_nodes >> attempt->node & 1 &&
                            overlaps(history->span, history->cancelled_ms - MODEL_SETTLE_MS,
                                     history->cancelled_ms + MODEL_RACE_MS);
    const int64_t prompt_ms = history->cancelled_ms + MODEL_RACE_MS;
    const int64_t known_ms =
        is_delayed ? MAX_OF(prompt_ms, history->span.until_ms + MODEL_SETTLE_MS) : prompt_ms;
    require(sim, attempt, SIM_RULE_CANCELLED,
            attempt->started_ms < (history->fault == BURST_PARTITION ? known_ms : prompt_ms),
            "had been cancelled");
    require(sim, attempt, SIM_RULE_CANCELLED, attempt->ended_ms < known_ms, "went on after its cancellation");
}

static void check_attempt(const struct burst_history *history, struct sim *sim,
                          const struct crossing_attempt *attempt)
{
    const struct burst_cause *cause = &history->causes[attempt->round];
    const struct crossing_span span = history->span, date = date_of(history, cause);
    require(sim, attempt, SIM_RULE_UNEXPECTED,
            demand_of(history, (struct model_task){0, attempt->round, attempt->task}) != MODEL_FORBIDDEN,
            "must not run");
    if (is_cancelled(history, cause))
        check_cancelled(history, sim, attempt);
    if (history->fault == BURST_PAUSE)
        require(sim, attempt, SIM_RULE_UNEXPECTED,
                attempt->started_ms < span.from_ms + MODEL_RACE_MS || attempt->started_ms >= span.until_ms,
                "ran during the pause");
    if (history->fault == BURST_EDIT && date.from_ms > span.from_ms + MODEL_RACE_MS)
        require(sim, attempt, SIM_RULE_DEFINITION, attempt->is_edited,
                "ran the definition from before the edit");
    if (history->fault == BURST_EDIT && date.until_ms < span.from_ms - MODEL_RACE_MS &&
        cause->trigger < BY_FILE)
        require(sim, attempt, SIM_RULE_DEFINITION, !attempt->is_edited,
                "was due before the edit, but ran the edited definition");
}

// `earlier` and `later` count against the same concurrency limit.
static void check_pair(const struct burst_history *history, struct sim *sim,
                       const struct crossing_attempt *earlier, const struct crossing_attempt *later)
{
    const bool is_running = earlier->ended_ms > later->started_ms;
    const bool is_result_lost = history->down_nodes >> earlier->node & 1 &&
                                history->fault >= BURST_AGENT_CRASH &&
                                overlaps(history->span, earlier->ended_ms, earlier->ended_ms + MODEL_RACE_MS);
    if (earlier->round == later->round) {
        if (earlier->task == later->task && !is_result_lost)
            require(sim, later, SIM_RULE_UNEXPECTED, !is_running && earlier->end != END_OK, "ran twice");
        return;
    }
    require(sim, later, SIM_RULE_OVERLAP, !is_running, "ran beside another run of its job");
    // Boots and lines do not wait for the network, and so may pass what was requested while their node was
    // cut off
    const struct burst_cause *passed = &history->causes[later->round];
    const enum burst_trigger trigger = history->causes[earlier->round].trigger;
    const bool was_unknown = passed->trigger == BY_REQUEST && history->down_nodes >> later->node & 1 &&
                             overlaps(history->span, passed->at_ms, passed->at_ms + MODEL_RACE_MS) &&
                             earlier->started_ms < history->span.until_ms + MODEL_SETTLE_MS;
    if (trigger != BY_BOOT && !(trigger == BY_STREAM && was_unknown))
        require(sim, later, SIM_RULE_ORDER,
                history->causes[earlier->round].at_ms <=
                    date_of(history, &history->causes[later->round]).until_ms,
                "ran after a later cause");
}

void burst_model_check(const struct burst_history *history, struct sim *sim)
{
    for (struct model_task task = {0}; task.round < history->cause_count; task.round++)
        for (task.task = 0; task.task < CROSSING_NODE_COUNT; task.task++)
            if (demand_of(history, task) == MODEL_REQUIRED &&
                !sim_rule(sim, SIM_RULE_ACCEPTED, has_attempt(history, task, END_OK)))
                sim_fail(sim, "cause %zu, task %zu never succeeded", task.round, task.task);
    for (size_t i = 0; i < history->attempt_count; i++) {
        const struct crossing_attempt *later = &history->attempts[i];
        check_attempt(history, sim, later);
        for (const struct crossing_attempt *earlier = history->attempts; earlier < later; earlier++)
            if (history->placement != PLACE_ALL || earlier->node == later->node)
                check_pair(history, sim, earlier, later);
    }
}
