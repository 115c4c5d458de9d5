#include "node/core/triggers/sources/upstream_fan_in.h"

#include <string.h>

// Returns true if the pattern matches all jobs, or all jobs of a namespace.
static bool is_wildcard(const char *pattern)
{
    const char *slash = strrchr(pattern, '/'), *name = slash ? slash + 1 : pattern;
    return name[0] && name[strspn(name, "*")] == 0;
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
    return name_glob(pattern, job) && !(is_hook && is_wildcard(pattern));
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

static bool is_same_moment(const struct upstream_result *a, const struct upstream_result *b)
{
    return a->root.time_ms == b->root.time_ms && hash_equal(&a->root.cause, &b->root.cause);
}

// Compares results in a total order, so that all nodes agree on which one is the latest.
static bool is_later(const struct upstream_result *a, const struct upstream_result *b)
{
    if (a->ended_ms != b->ended_ms)
        return a->ended_ms > b->ended_ms;
    int order = memcmp(&a->occurrence, &b->occurrence, sizeof a->occurrence);
    return order ? order > 0 : a->status > b->status;
}

// Search criteria for the result of one upstream job.
struct criteria {
    const struct definition_trigger *trigger;
    const char *downstream;
    const char *job; // name or pattern, as written in the trigger
    // If not NULL, accept only results with the same due time and triggering event as this one
    const struct upstream_result *along;
    const struct upstream_result *until; // exclude results later than this one, unless NULL
};

static bool meets(const struct criteria *criteria, const struct upstream_result *result)
{
    return upstream_matches(criteria->job, result->job, result->is_hook) &&
           strcmp(criteria->downstream, result->job) != 0 &&
           (!criteria->along || is_same_moment(result, criteria->along)) &&
           (!criteria->until || !is_later(result, criteria->until));
}

// Finds the latest upstream result that meets the criteria. Returns false if there is none, or if its outcome
// is not one that the trigger waits for. If criteria->along is set, the search skips results with such an
// outcome and continues, because one due time can have several results.
static bool find_result(const struct criteria *criteria, const struct upstream_result *results, size_t count,
                        size_t *ret_at)
{
    size_t found = count;
    for (size_t i = 0; i < count; i++) {
        bool counts = meets(criteria, &results[i]) &&
                      (!criteria->along || upstream_fits(criteria->trigger, results[i].status));
        if (counts && (found == count || is_later(&results[i], &results[found])))
            found = i;
    }
    if (found == count || !upstream_fits(criteria->trigger, results[found].status))
        return false;
    *ret_at = found;
    return true;
}

size_t upstream_choose(const struct upstream_trigger *of, const struct upstream_result *results, size_t count,
                       size_t newest, size_t ret_chosen[LIMIT_UPSTREAM_COUNT_MAX])
{
    const struct definition_trigger *trigger = of->trigger;
    size_t chosen[LIMIT_UPSTREAM_COUNT_MAX];
    if (!upstream_is_named(trigger, of->downstream, results[newest].job, results[newest].is_hook) ||
        !upstream_fits(trigger, results[newest].status))
        return 0;
    if (!trigger->all) {
        ret_chosen[0] = newest;
        return 1;
    }
    struct criteria criteria = {.trigger = trigger, .downstream = of->downstream};
    *(trigger->latest ? &criteria.until : &criteria.along) = &results[newest];
    for (size_t i = 0; i < trigger->job_count; i++) {
        criteria.job = trigger->jobs[i];
        if (!find_result(&criteria, results, count, &chosen[i]))
            return 0;
    }
    memcpy(ret_chosen, chosen, trigger->job_count * sizeof *chosen);
    return trigger->job_count;
}

static struct hash cause_of_moment(const struct upstream_trigger *of, const struct upstream_result *result)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-join-1");
    hasher_add_text(&hasher, of->downstream);
    hasher_add_u64(&hasher, of->index);
    hasher_add_u64(&hasher, (uint64_t)result->root.time_ms);
    hasher_add(&hasher, result->root.cause.b, sizeof result->root.cause.b);
    return hasher_finish(&hasher);
}

static struct hash cause_of_latest(const struct upstream_trigger *of, const struct upstream_result *chosen,
                                   size_t count)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-latest-1");
    hasher_add_text(&hasher, of->downstream);
    hasher_add_u64(&hasher, of->index);
    for (size_t i = 0; i < count; i++)
        hasher_add(&hasher, chosen[i].occurrence.hash.b, sizeof chosen[i].occurrence.hash.b);
    return hasher_finish(&hasher);
}

static bool is_all(const struct upstream_trigger *of, const struct upstream_result *chosen, size_t count)
{
    const struct definition_trigger *trigger = of->trigger;
    bool is_complete = count == trigger->job_count;
    for (size_t i = 0; is_complete && i < count; i++) {
        const struct criteria criteria = {.trigger = trigger,
                                          .downstream = of->downstream,
                                          .job = trigger->jobs[i],
                                          .along = trigger->latest ? NULL : &chosen[0]};
        is_complete = meets(&criteria, &chosen[i]) && upstream_fits(trigger, chosen[i].status);
    }
    return is_complete;
}

bool upstream_cause(const struct upstream_trigger *of, const struct upstream_result *chosen, size_t count,
                    struct hash *ret_cause)
{
    const struct definition_trigger *trigger = of->trigger;
    if (!trigger->all) {
        if (count != 1 || !upstream_is_named(trigger, of->downstream, chosen->job, chosen->is_hook) ||
            !upstream_fits(trigger, chosen->status))
            return false;
        *ret_cause = chosen->occurrence.hash;
        return true;
    }
    if (!is_all(of, chosen, count))
        return false;
    *ret_cause = trigger->latest ? cause_of_latest(of, chosen, count) : cause_of_moment(of, chosen);
    return true;
}
