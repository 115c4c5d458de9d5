#include "node/core/jobs/causes/upstream_fan_in.h"

#include "node/calendar/join_window.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/row_accessors.h"
#include "node/ledger/run_kind.h"
#include "proto/base/text.h"
#include "proto/record/transient_job.h"

#include <string.h>

// Returns true if the pattern matches all jobs, or all jobs of a namespace.
static bool is_wildcard(const char *pattern)
{
    const char *slash = strrchr(pattern, '/'), *name = slash ? slash + 1 : pattern;
    return name[0] && name[strspn(name, "*")] == 0;
}

enum upstream_end upstream_end_of(enum ledger_status status, const char *reason, bool is_first)
{
    const enum upstream_end unbegun =
        reason_find(reason, REASON_BESIDE_RUN) ? UPSTREAM_BESIDE : UPSTREAM_UNBEGUN;
    is_first = is_first && !reason_find(reason, REASON_AFTER_START) &&
               !reason_find(reason, REASON_CANCELLED_BUT_CUT_OFF);
    if (reason_find(reason, REASON_JOIN_ENDED))
        return UPSTREAM_AFTERWARDS;
    if (!ledger_status_is(status, LEDGER_IS_NOT_RUN))
        return is_first && status == LEDGER_CANCELLED ? unbegun : UPSTREAM_RAN;
    if (reason_find(reason, REASON_STEP_PASSED_OVER))
        return UPSTREAM_AFTERWARDS;
    switch (reason_code(reason)) {
    case REASON_UPSTREAM_TASK_NOT_OK:
        return reason_find(reason, REASON_STEP_BLOCKED)     ? UPSTREAM_BLOCKED
               : reason_find(reason, REASON_STEP_NOT_TAKEN) ? UPSTREAM_NOT_TAKEN
                                                            : UPSTREAM_NO_OUTCOME;
    case REASON_RETRY_DUPLICATE:
        return UPSTREAM_BUSY;
    case REASON_JOIN_GIVEN_UP: // weeks after its chain run
    case REASON_JOIN_FORGOTTEN:
        return UPSTREAM_UNBEGUN;
    default:
        return !is_first ? UPSTREAM_RAN : reason_class(reason) == REASON_CLASS_BUSY ? UPSTREAM_BUSY : unbegun;
    }
}

bool upstream_has_begun(const struct upstream_result *result)
{
    return result->status != LEDGER_OPEN && result->end < UPSTREAM_UNBEGUN;
}

bool upstream_is_unreached(const struct upstream_result *result)
{
    return result->end == UPSTREAM_BLOCKED || result->end == UPSTREAM_NOT_TAKEN ||
           result->end == UPSTREAM_NO_OUTCOME;
}

bool upstream_is_cut_off(const char *reason)
{
    return reason_code(reason) == REASON_STEP_CUT_OFF || reason_code(reason) == REASON_STEP_REMOVED;
}

enum upstream_end upstream_end_after(const struct upstream_result *input)
{
    if (!upstream_has_begun(input))
        return UPSTREAM_NO_OUTCOME;
    return input->status == LEDGER_OK || input->end == UPSTREAM_NOT_TAKEN ? UPSTREAM_NOT_TAKEN
                                                                          : UPSTREAM_BLOCKED;
}

// Version 1.1 knows the first clause, and takes the record for no outcome.
struct reason upstream_explain_unreached(const struct upstream_result *input)
{
    struct reason reason = reason_make(REASON_UPSTREAM_TASK_NOT_OK, input->job,
                                       ledger_status_text(input->status ? input->status : LEDGER_SKIPPED));
    if (upstream_has_begun(input))
        reason_append(&reason, upstream_end_after(input) == UPSTREAM_BLOCKED ? REASON_CONST(STEP_BLOCKED)
                                                                             : REASON_CONST(STEP_NOT_TAKEN));
    return reason;
}

bool upstream_is_step(const struct definition_trigger *trigger)
{
    return trigger->kind == DEFINITION_AFTER && !window_is_set(trigger);
}

static struct hash in_pass(struct hash id, int64_t pass_ms)
{
    struct hasher hasher;
    if (!pass_ms)
        return id;
    hasher_start(&hasher, "katydid-pass-1");
    hasher_add(&hasher, id.b, sizeof id.b);
    hasher_add_u64(&hasher, (uint64_t)pass_ms);
    return hasher_finish(&hasher);
}

struct upstream_result upstream_result_of(const struct event_row *row)
{
    const struct ledger_occurrence *own = row_occurrence(row), run = ledger_round_run(row_round(row), own);
    const struct ledger_root root = row_root(row);
    const bool is_per_node = row_is_summary(row) || run_target_of(&own->target) != RUN_ANY_NODE;
    const struct occurrence_id id = occurrence_id_as_upstream(&run, &root, is_per_node);
    // A task that was not reached, and runs after the retry of an earlier step, keeps its occurrence.
    const struct occurrence_id again = {in_pass(id.hash, root.pass.is_partial ? root.pass.at_ms : 0)};
    const bool is_result = row->kind == EVENT_ROW_RESULT;
    const bool is_first = ledger_root_begins_with(&root, own->due_ms, &own->cause) &&
                          !(is_result && (row->is.result.started_ms || row->is.result.attempt > 1));
    return (struct upstream_result){
        .occurrence = id,
        .round = row_round(row)->number ? occurrence_id_of_run(own) : again,
        .due_ms = run.due_ms,
        .root = root,
        .status = row_status(row),
        .end = upstream_end_of(row_status(row), is_result ? row->is.result.reason : row->is.skip.reason,
                               is_first),
        .ended_ms = row_written_ms(row)};
}

struct hash upstream_single_cause(enum definition_outcome outcome, const struct upstream_result *result)
{
    return outcome == DEFINITION_OUTCOME_OK ? result->occurrence.hash : result->round.hash;
}

bool upstream_is_hook(const struct definition *definition)
{
    for (size_t i = 0; i < definition->trigger_count; i++) {
        const struct definition_trigger *trigger = &definition->triggers[i];
        for (size_t k = 0; trigger->kind == DEFINITION_AFTER && k < trigger->job_count; k++)
            if (is_wildcard(trigger->jobs[k]))
                return true;
    }
    return false;
}

bool upstream_matches(const char *pattern, const char *job, bool is_hook)
{
    return name_glob(pattern, job) && !(is_hook && is_wildcard(pattern)) && !transient_is_job(job);
}

bool upstream_is_named(const struct definition_trigger *trigger, const char *downstream, const char *job,
                       bool is_hook)
{
    bool is_named = false;
    for (size_t i = 0; i < trigger->job_count; i++)
        is_named |= upstream_matches(trigger->jobs[i], job, is_hook);
    return is_named && strcmp(downstream, job) != 0;
}

bool upstream_fits(const struct definition_trigger *trigger, enum ledger_status status)
{
    if (status == LEDGER_OPEN)
        return false;
    return trigger->outcome == DEFINITION_OUTCOME_ANY ||
           (status == LEDGER_OK) == (trigger->outcome == DEFINITION_OUTCOME_OK);
}

bool upstream_fires(const struct upstream_trigger *of, const struct upstream_result *result)
{
    if (!upstream_fits(of->trigger, result->status) || result->end >= UPSTREAM_NO_OUTCOME)
        return false;
    if (result->end == UPSTREAM_RAN || result->end == UPSTREAM_UNBEGUN)
        return true;
    const bool is_step = upstream_is_named(of->trigger, of->downstream, result->job, true);
    if (result->end == UPSTREAM_BESIDE)
        return !is_step || of->trigger->outcome == DEFINITION_OUTCOME_NOT_OK;
    if (result->end == UPSTREAM_BUSY)
        return !is_step;
    return is_step && (of->trigger->outcome == DEFINITION_OUTCOME_ANY ||
                       (result->end == UPSTREAM_BLOCKED && !of->has_alternatives));
}

struct hash upstream_join_settings(const struct definition *definition, size_t trigger)
{
    return definition_schedule(&(struct definition){.triggers = trigger_by_number(definition, trigger),
                                                    .trigger_count = 1,
                                                    .zone = definition->zone,
                                                    .spread = definition->spread});
}

// Returns the time that decides which window a result belongs to.
static int64_t time_of(const struct upstream_result *result)
{
    return MAX_OF(result->root.time_ms ? result->root.time_ms : result->ended_ms, 1);
}

struct upstream_key upstream_key_of(const struct upstream_trigger *of, const struct upstream_result *result)
{
    if (!of->window)
        return (struct upstream_key){.root = result->root};
    const struct window_span span = window_at(of->window, time_of(result));
    return (struct upstream_key){.root.time_ms = span.start_ms, .end_ms = span.end_ms};
}

bool upstream_has_key(const struct upstream_result *result, const struct upstream_key *key)
{
    if (key->end_ms)
        return key->root.time_ms <= time_of(result) && time_of(result) < key->end_ms;
    return result->root.time_ms == key->root.time_ms && hash_equal(&result->root.cause, &key->root.cause);
}

struct hash upstream_join_cause(const struct upstream_trigger *of, const struct upstream_key *key)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-join-1");
    hasher_add_text(&hasher, of->downstream);
    hasher_add_u64(&hasher, of->index);
    hasher_add_u64(&hasher, (uint64_t)key->root.time_ms);
    hasher_add(&hasher, key->root.cause.b, sizeof key->root.cause.b);
    return in_pass(hasher_finish(&hasher), of->pass_ms);
}

// Compares results in a total order, so that all nodes agree on which one is the latest.
static bool is_later(const struct upstream_result *a, const struct upstream_result *b)
{
    if (a->ended_ms != b->ended_ms)
        return a->ended_ms > b->ended_ms;
    int order = memcmp(&a->occurrence, &b->occurrence, sizeof a->occurrence);
    return order ? order > 0 : a->status > b->status;
}

// Returns true if `result` is one that the join accepts for its upstream job number `upstream`.
static bool meets(const struct upstream_trigger *of, size_t upstream, const struct upstream_key *key,
                  const struct upstream_result *result)
{
    return upstream_has_key(result, key) && upstream_fires(of, result) &&
           (!of->pass_ms || result->root.pass.at_ms <= of->pass_ms) &&
           strcmp(of->trigger->jobs[upstream], result->job) == 0 && strcmp(of->downstream, result->job) != 0;
}

struct search {
    const struct upstream_trigger *of;
    struct upstream_key key;
    const struct upstream_result *results;
    size_t count;
};

// Finds the first result of each upstream job that ended after `after_ms`. Returns the last of these, which
// completed the join, or NULL if one is missing.
static const struct upstream_result *find_firsts(const struct search *search, int64_t after_ms,
                                                 size_t *chosen)
{
    const struct upstream_result *results = search->results, *last = NULL;
    for (size_t i = 0; i < search->of->trigger->job_count; i++) {
        chosen[i] = search->count;
        for (size_t k = 0; k < search->count; k++)
            if (results[k].ended_ms > after_ms && meets(search->of, i, &search->key, &results[k]) &&
                (chosen[i] == search->count || is_later(&results[chosen[i]], &results[k])))
                chosen[i] = k;
        if (chosen[i] == search->count)
            return NULL;
        if (!last || is_later(&results[chosen[i]], last))
            last = &results[chosen[i]];
    }
    return last;
}

static bool choose_joined(const struct search *search, size_t *chosen)
{
    const struct upstream_result *results = search->results, *last = find_firsts(search, INT64_MIN, chosen);
    if (last && last->ended_ms <= search->of->since_ms)
        last = find_firsts(search, search->of->since_ms, chosen);
    for (size_t i = 0; last && i < search->of->trigger->job_count; i++)
        for (size_t k = 0; k < search->count; k++)
            if (meets(search->of, i, &search->key, &results[k]) &&
                is_later(&results[k], &results[chosen[i]]) &&
                (search->of->pass_ms || !is_later(&results[k], last)))
                chosen[i] = k;
    return last != NULL;
}

size_t upstream_choose(const struct upstream_trigger *of, const struct upstream_result *results, size_t count,
                       size_t newest, size_t ret_chosen[LIMIT_UPSTREAM_COUNT_MAX])
{
    const struct definition_trigger *trigger = of->trigger;
    size_t chosen[LIMIT_UPSTREAM_COUNT_MAX];
    if (!upstream_is_named(trigger, of->downstream, results[newest].job, results[newest].is_hook) ||
        !upstream_fires(of, &results[newest]))
        return 0;
    if (!trigger->all) {
        ret_chosen[0] = newest;
        return 1;
    }
    if (!choose_joined(&(struct search){of, upstream_key_of(of, &results[newest]), results, count}, chosen))
        return 0;
    memcpy(ret_chosen, chosen, trigger->job_count * sizeof *chosen);
    return trigger->job_count;
}

bool upstream_cause(const struct upstream_trigger *of, const struct upstream_result *chosen, size_t count,
                    struct hash *ret_cause)
{
    const struct definition_trigger *trigger = of->trigger;
    if (!trigger->all) {
        if (count != 1 || !upstream_is_named(trigger, of->downstream, chosen->job, chosen->is_hook) ||
            !upstream_fires(of, chosen))
            return false;
        *ret_cause = upstream_single_cause(trigger->outcome, chosen);
        return true;
    }
    if (count != trigger->job_count || (window_is_set(trigger) && !of->window))
        return false;
    const struct upstream_key key = upstream_key_of(of, chosen);
    for (size_t i = 0; i < count; i++)
        if (!meets(of, i, &key, &chosen[i]))
            return false;
    *ret_cause = upstream_join_cause(of, &key);
    return true;
}

bool upstream_has_newer_parameters(const struct upstream_result *a, const struct upstream_result *b)
{
    return a->root.parameters && (!b->root.parameters || is_later(a, b));
}

bool upstream_gives_files(const struct definition *downstream, const char *job)
{
    const char *rest = text_after(job, downstream->namespace_name);
    if (!downstream->files.takes_upstream || !rest || rest[0] != '/')
        return false;
    for (size_t i = 0; i < downstream->trigger_count; i++)
        if (downstream->triggers[i].kind == DEFINITION_AFTER &&
            upstream_is_named(&downstream->triggers[i], "", job, false))
            return true;
    return false;
}
