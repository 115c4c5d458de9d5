#include "node/cli/validate/default_rate.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/jobfile/due_time_preview.h"
#include "node/cli/output/print.h"
#include "node/os/clock.h"
#include "proto/base/sorted_array.h"

#define HOUR_MS (3600 * 1000LL)

enum { SAMPLE_COUNT = 64 }; // due times among which the shortest interval is sought

struct pace { // how many runs an upstream job can have in an hour
    char job[NAME_JOB_SIZE];
    uint32_t usual, peak;           // by its schedule alone; and with catch-up, events and a margin
    bool has_tasks, is_per_node;    // its runs are fan-outs; they take place on every node
    const struct definition *draft; // borrowed; its definition if that is about to be signed too
};

struct paces {
    struct pace *items; // owned, sorted by name
    size_t count, capacity;
};

static void paces_deinit(struct paces *paces)
{
    free(paces->items);
}

static int compare(const void *pace, const void *job)
{
    return strcmp(((const struct pace *)pace)->job, job);
}

static struct pace *find(const struct paces *paces, const char *job)
{
    size_t at;
    return sorted_find(SORTED(paces->items, paces->count, compare), job, &at) ? &paces->items[at] : NULL;
}

static void add_upstream_jobs(struct paces *paces, const struct definition_trigger *trigger)
{
    for (size_t i = 0, at; trigger->kind == DEFINITION_AFTER && i < trigger->job_count; i++) {
        const char *job = trigger->jobs[i];
        if (strpbrk(job, "*?") || sorted_find(SORTED(paces->items, paces->count, compare), job, &at))
            continue;
        struct pace *pace = SORTED_INSERT(paces->items, paces->count, paces->capacity, at);
        *pace = (struct pace){0};
        snprintf(pace->job, sizeof pace->job, "%s", job);
    }
}

static int64_t shortest_interval_ms(const struct due *due)
{
    int64_t shortest_ms = LIMIT_PERIOD_MS_MAX, at_ms = clock_wall_ms(), next_ms;
    for (int i = 0; i < SAMPLE_COUNT && trigger_next(due_trigger(due), at_ms, &next_ms); i++, at_ms = next_ms)
        if (i)
            shortest_ms = MIN_OF(shortest_ms, next_ms - at_ms);
    return shortest_ms;
}

static void add_schedule(const struct definition *definition, int64_t interval_ms, struct pace *pace)
{
    const uint32_t usual = (uint32_t)(HOUR_MS / MAX_OF(interval_ms, LIMIT_PERIOD_MS_MIN));
    pace->usual += usual;
    pace->peak += 2 * MAX_OF(usual, 1U);
    if (definition->catch_up == DEFINITION_CATCH_UP_ALL)
        pace->peak += (uint32_t)MIN_OF(definition_catch_up_ms(definition, interval_ms) / interval_ms,
                                       DEFINITION_CATCH_UP_COUNT_MAX);
}

static void measure(const struct definition *definition, struct pace *pace)
{
    CLEANUP(preview_close) struct preview preview = {0};
    struct preview_error error;
    pace->usual = pace->peak = 0;
    pace->has_tasks = definition->fanout.kind != 0;
    pace->is_per_node = definition->spread == DEFINITION_SPREAD_ALL;
    if (preview_open_definition(definition, "UTC", &preview, &error) == 0)
        for (size_t i = 0; i < preview.due_count; i++)
            add_schedule(definition, shortest_interval_ms(preview.dues[i]), pace);
    for (size_t i = 0; i < definition->trigger_count; i++) {
        const struct definition_trigger *trigger = &definition->triggers[i];
        if (trigger->kind == DEFINITION_EVERY && trigger->from_end)
            add_schedule(definition, (int64_t)trigger->period_ms, pace);
        else if (trigger->kind == DEFINITION_EVENT || trigger->kind == DEFINITION_STREAM ||
                 trigger->kind == DEFINITION_MEMBER || trigger->kind == DEFINITION_AFTER ||
                 trigger->throttle_ms)
            pace->peak += definition_rate(definition, trigger);
    }
}

static int measure_view(void *paces, const struct job_view *view)
{
    struct pace *pace = find(paces, view->job);
    if (pace && view->row)
        measure(&view->signed_.definition, pace);
    return COMMAND_DONE;
}

static int measure_all(struct paces *paces, struct session *session)
{
    struct job_view_names names = {base_alloc(paces->count, NAME_JOB_SIZE), 0};
    for (struct pace *pace = paces->items; pace < paces->items + paces->count; pace++)
        if (pace->draft)
            measure(pace->draft, pace);
        else
            memcpy(names.list[names.count++], pace->job, NAME_JOB_SIZE);
    int status = names.count
                     ? job_view_each_of(&session->client, &session->trust, &names, measure_view, paces)
                     : COMMAND_DONE;
    free(names.list);
    return status;
}

static struct pace *find_own(const struct paces *paces, const struct definition *definition)
{
    char job[NAME_JOB_SIZE];
    name_join_job(definition->namespace_name, definition->name, job);
    return find(paces, job);
}

// Returns the fastest of the job's upstream jobs, or a zeroed pace if it has none.
static struct pace fastest_upstream(const struct paces *paces, const struct definition *definition)
{
    struct pace fastest = {0};
    for (size_t i = 0; i < definition->trigger_count; i++) {
        const struct definition_trigger *trigger = &definition->triggers[i];
        for (size_t k = 0; trigger->kind == DEFINITION_AFTER && k < trigger->job_count; k++) {
            const struct pace *pace = find(paces, trigger->jobs[k]);
            if (pace && pace->peak > fastest.peak)
                fastest = *pace;
        }
    }
    return fastest;
}

// Raises the job's rate to what its upstream jobs need now. Returns true if it has changed.
static bool raise_rate(const struct paces *paces, struct definition *definition)
{
    const uint32_t peak = fastest_upstream(paces, definition).peak,
                   rate = MIN_OF(peak, (uint32_t)LIMIT_RATE_MAX);
    if (rate <= DEFINITION_RATE_DEFAULT || rate <= definition->rate)
        return false;
    definition->rate = rate;
    struct pace *own = find_own(paces, definition);
    if (own)
        measure(definition, own);
    return true;
}

static void warn_if_too_low(const struct paces *paces, const struct definition *definition)
{
    const struct pace upstream = fastest_upstream(paces, definition);
    if (definition->rate && upstream.usual > definition->rate)
        print_notice(
            "%s runs up to %u times an hour, but the rate of %s is %u; further runs wait and may expire",
            name_short_job(upstream.job), upstream.usual, definition->name, definition->rate);
}

static void warn_of_inputs(const struct paces *paces, const struct definition *definition)
{
    for (size_t i = 0; i < definition->input_count; i++) {
        const struct definition_input *input = &definition->inputs[i];
        const struct pace *upstream = find(paces, input->job);
        if (upstream &&
            (upstream->has_tasks || (upstream->is_per_node && definition->spread != DEFINITION_SPREAD_ALL)))
            print_notice(
                "%s can get no value for %s, because the runs of %s have several tasks; without a default "
                "(--env), its runs are denied",
                definition->name, input->variable, name_short_job(input->job));
    }
}

int default_rate_choose(struct job_schema_job *jobs, size_t count, struct session *session)
{
    CLEANUP(paces_deinit) struct paces paces = {0};
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < jobs[i].definition.trigger_count; k++)
            add_upstream_jobs(&paces, &jobs[i].definition.triggers[k]);
    if (!paces.count)
        return COMMAND_DONE;
    AUTO_FREE bool *is_given = base_alloc(count, sizeof *is_given);
    for (size_t i = 0; i < count; i++) {
        struct pace *own = find_own(&paces, &jobs[i].definition);
        if (own)
            own->draft = &jobs[i].definition;
        is_given[i] = jobs[i].definition.rate != 0;
    }
    RETURN_IF_ERROR(measure_all(&paces, session));
    // Each round passes the rates further along the chains. Rates only grow and are bounded, so this ends.
    for (bool has_changed = true; has_changed;) {
        has_changed = false;
        for (size_t i = 0; i < count; i++)
            has_changed |= !is_given[i] && raise_rate(&paces, &jobs[i].definition);
    }
    for (size_t i = 0; i < count; i++) {
        warn_if_too_low(&paces, &jobs[i].definition);
        warn_of_inputs(&paces, &jobs[i].definition);
    }
    return COMMAND_DONE;
}
