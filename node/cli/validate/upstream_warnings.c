#include "node/cli/validate/upstream_warnings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/client/verified_nodes.h"
#include "node/cli/jobfile/due_time_preview.h"
#include "node/cli/output/print.h"
#include "node/os/clock.h"
#include "proto/base/sorted_array.h"
#include "proto/base/time_units.h"

enum { SAMPLE_COUNT = 64 }; // due times among which the shortest interval is sought

struct pace { // how many runs an upstream job can have in an hour
    char job[NAME_JOB_SIZE];
    uint32_t usual;                 // by its schedule alone
    bool has_tasks, is_per_node;    // its runs are fan-outs; they take place on every node
    char pin[NAME_SIZE];            // the one node of such a job that allows workers, or ""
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

static void add_schedule(int64_t interval_ms, struct pace *pace)
{
    pace->usual += (uint32_t)(HOUR_MS / MAX_OF(interval_ms, LIMIT_PERIOD_MS_MIN));
}

static void measure(const struct definition *definition, struct pace *pace)
{
    CLEANUP(preview_close) struct preview preview = {0};
    struct preview_error error;
    pace->usual = 0;
    pace->has_tasks = definition->fanout.kind != 0;
    pace->is_per_node = definition->spread == DEFINITION_SPREAD_ALL;
    if (pace->is_per_node && definition_allows_workers(definition))
        snprintf(pace->pin, sizeof pace->pin, "%s", definition->node);
    if (preview_open_definition(definition, "UTC", &preview, &error) == 0)
        for (size_t i = 0; i < preview.due_count; i++)
            add_schedule(shortest_interval_ms(preview.dues[i]), pace);
    for (size_t i = 0; i < definition->trigger_count; i++) {
        const struct definition_trigger *trigger = &definition->triggers[i];
        if (trigger->kind == DEFINITION_EVERY && trigger->from_end)
            add_schedule((int64_t)trigger->period_ms, pace);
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
            if (pace && pace->usual > fastest.usual)
                fastest = *pace;
        }
    }
    return fastest;
}

static void warn_if_too_low(const struct paces *paces, const struct definition *definition)
{
    const struct pace upstream = fastest_upstream(paces, definition);
    if (definition->rate && upstream.usual > definition->rate)
        print_notice(
            "%s runs up to %u times an hour, but the rate of %s is %u; further runs wait and may expire",
            name_short_job(upstream.job), upstream.usual, definition->name, definition->rate);
}

// Returns true if the downstream job sees only the result of a whole run, which has no values.
static bool hides_tasks(const struct pace *upstream, const struct definition *downstream)
{
    return upstream->has_tasks || (upstream->is_per_node && downstream->spread != DEFINITION_SPREAD_ALL);
}

static void warn_of_inputs(const struct paces *paces, const struct definition *definition)
{
    const struct pace *lister = definition_has_each(definition) ? find(paces, definition->each.job) : NULL;
    if (lister && hides_tasks(lister, definition))
        print_notice("%s can get no list and will fail, because the runs of %s have several tasks; let a job "
                     "between them write it",
                     definition->name, name_short_job(lister->job));
    for (size_t i = 0; i < definition->input_count; i++) {
        const struct definition_input *input = &definition->inputs[i];
        const struct pace *upstream = find(paces, input->job);
        if (upstream && hides_tasks(upstream, definition))
            print_notice(
                "%s can get no value for %s, because the runs of %s have several tasks; without a default "
                "(--env), its runs are denied",
                definition->name, input->variable, name_short_job(input->job));
    }
}

// No peer may sign the summary of a job that is pinned to a worker (ledger/record_signer.h).
static int warn_of_pins(const struct paces *paces, const struct definition *definition,
                        struct session *session)
{
    for (size_t i = 0; i < definition->trigger_count; i++) {
        const struct definition_trigger *trigger = &definition->triggers[i];
        for (size_t k = 0; trigger->kind == DEFINITION_AFTER && k < trigger->job_count; k++) {
            const struct pace *upstream = find(paces, trigger->jobs[k]);
            if (!upstream || !upstream->pin[0] || !hides_tasks(upstream, definition))
                continue;
            RETURN_IF_ERROR(nodes_load(session));
            const struct directory_node *node =
                directory_next_named(&session->directory, upstream->pin, NULL);
            if (node && node->is_worker)
                print_notice(
                    "a success of %s will not start %s, because it has --spread all and is pinned to "
                    "the worker %s; remove --spread all, or select the worker by a label",
                    name_short_job(upstream->job), definition->name, upstream->pin);
        }
    }
    return COMMAND_DONE;
}

int upstream_warnings_print(struct job_schema_job *jobs, size_t count, struct session *session)
{
    CLEANUP(paces_deinit) struct paces paces = {0};
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < jobs[i].definition.trigger_count; k++)
            add_upstream_jobs(&paces, &jobs[i].definition.triggers[k]);
    if (!paces.count)
        return COMMAND_DONE;
    for (size_t i = 0; i < count; i++) {
        struct pace *own = find_own(&paces, &jobs[i].definition);
        if (own)
            own->draft = &jobs[i].definition;
    }
    RETURN_IF_ERROR(measure_all(&paces, session));
    for (size_t i = 0; i < count; i++) {
        warn_if_too_low(&paces, &jobs[i].definition);
        warn_of_inputs(&paces, &jobs[i].definition);
        RETURN_IF_ERROR(warn_of_pins(&paces, &jobs[i].definition, session));
    }
    return COMMAND_DONE;
}
