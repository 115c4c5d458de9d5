// completion_view.c - selects the stored completions that concern one downstream job, and finds the runs that
// they trigger.
#include "node/core/jobs/causes/job_completions.h"

#include "crdt/hlc_stamp.h"
#include "node/calendar/due_times.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/executor_placement.h"
#include "node/core/jobs/job/jobs.h"
#include "node/ledger/row_accessors.h"
#include "node/ledger/run_outcome.h"

#include <stdlib.h>

bool completions_is_per_node(const struct completions_item *item)
{
    return item->is_summary || run_target_of(&item->occurrence.target) != RUN_ANY_NODE;
}

bool completions_is_hook(const struct trigger_sources *sources, const char *name)
{
    const struct job *job = jobs_find(sources->jobs, name);
    return job && job->row && job->spec.is_hook;
}

bool completions_is_final(const struct trigger_sources *sources, const struct completions_item *item)
{
    const struct job *job = jobs_find(sources->jobs, item->occurrence.job);
    if (!item->attempt || item->result.status == LEDGER_OK || !job || (job->row && job->row->is_withdrawn))
        return true;
    return run_result_is_final(jobs_definition(sources->jobs, job),
                               &(struct ledger_result){.occurrence = item->occurrence,
                                                       .attempt = item->attempt,
                                                       .waived_count = item->waived_count,
                                                       .status = item->result.status,
                                                       .ended_ms = item->result.ended_ms});
}

bool completions_is_followed(const struct job *downstream, const struct completions_item *item)
{
    if (run_target_of(&item->occurrence.target) != RUN_ANY_NODE)
        return downstream->spec.is_per_node;
    return !downstream->spec.is_per_node || !item->had_own_task;
}

bool completions_is_step_after(const struct completions_downstream *downstream, const char *job)
{
    return downstream->is_step && completions_follows(downstream, job, true);
}

static bool has_next_step(const struct trigger_sources *sources, const char *job)
{
    NAME_INDEX_FOR_EACH (i, &sources->completions.index, job)
        if (completions_is_step_after(&sources->completions.downstreams[i], job))
            return true;
    return false;
}

bool completions_has_next_step(struct trigger_sources *sources, const char *job)
{
    completions_refresh(sources);
    return has_next_step(sources, job);
}

bool completions_records_unreached(const struct trigger_sources *sources, const struct job *job)
{
    const struct definition *definition = jobs_definition(sources->jobs, job);
    for (size_t i = 0; i < definition->trigger_count; i++)
        if (upstream_is_step(&definition->triggers[i]) &&
            definition->triggers[i].outcome != DEFINITION_OUTCOME_NOT_OK)
            return true;
    return has_next_step(sources, job->name);
}

bool completions_takes_all(const struct trigger_sources *sources,
                           const struct completions_downstream *downstream, const char *job)
{
    return completions_follows(downstream, job, true) &&
           (downstream->is_step
                ? completions_records_unreached(sources, downstream->job)
                : !definition_allows_workers(jobs_definition(sources->jobs, downstream->job)));
}

bool completions_ends_step(const struct trigger_sources *sources, const struct event_row *row)
{
    const struct upstream_result result = upstream_result_of(row);
    if (result.status == LEDGER_SKIPPED && !upstream_has_begun(&result) && !row_is_summary(row))
        return false;
    NAME_INDEX_FOR_EACH (i, &sources->completions.index, row_job(row))
        if (completions_takes_all(sources, &sources->completions.downstreams[i], row_job(row)))
            return true;
    return false;
}

void completions_note_rewired(struct trigger_sources *sources)
{
    uint8_t value[8];
    sources->completions.rewired_ms = sources->self->wall_ms;
    bytes_store((uint64_t)sources->self->wall_ms, value, sizeof value);
    outbox_write_meta(&sources->self->outbox, COMPLETIONS_REWIRED_META, bytes_of(value, sizeof value));
}

void completions_check_rewired(struct trigger_sources *sources, const struct event_row *row)
{
    enum { EDIT_MS = 1000 }; // time for the other records of one `apply` to arrive
    struct self *self = sources->self;
    const struct ledger_root root = row_root(row);
    const int64_t own_ms = row->kind == EVENT_ROW_RESULT && row->is.result.started_ms
                               ? row->is.result.started_ms - (int64_t)row->is.result.usage.waited_ms
                               : row_written_ms(row);
    if (MAX_OF(root.time_ms ? root.time_ms : own_ms, root.pass.at_ms) >=
            sources->completions.rewired_ms + EDIT_MS ||
        ledger_root_is_zero(&root) || fleet_is_worker(sources->fleet, &self->id))
        return;
    // The job's name gives the inquiry the turn of that job or its key, so a flood of runs delays no other
    // chain.
    const struct ledger_occurrence subject = inquiry_about_chain(row_job(row), &root);
    inquiry_open(self, INQUIRY_CUT_OFF, &subject, inquiry_stagger_ms(self, EDIT_MS) + EDIT_MS / 2,
                 sizeof(uint32_t));
}

bool completions_joins_again(const struct job *job)
{
    return !job->spec.is_per_node && !job->spec.is_at_most_once;
}

static bool is_named(const struct definition *definition, const char *downstream, const char *job,
                     bool is_hook)
{
    bool is_named = false;
    for (size_t i = 0; definition && i < definition->trigger_count; i++)
        is_named |= definition->triggers[i].kind == DEFINITION_AFTER &&
                    upstream_is_named(&definition->triggers[i], downstream, job, is_hook);
    return is_named;
}

struct span { // indexes into the completions
    size_t first, end;
};

static void init_span(struct completions_view *view, const struct trigger_sources *sources,
                      const struct job *job, const struct definition *replaced, struct span span)
{
    const struct completions *store = &sources->completions;
    *view = (struct completions_view){.results = base_alloc(span.end - span.first + 1, sizeof *view->results),
                                      .items = base_alloc(span.end - span.first + 1, sizeof *view->items),
                                      .jobs = sources->jobs,
                                      .is_per_node = job->spec.is_per_node};
    for (size_t i = span.first; i < span.end; i++) {
        const struct completions_item *item = store->items[i];
        bool of_hook = completions_is_hook(sources, item->occurrence.job);
        if (!completions_is_final(sources, item) || !completions_is_followed(job, item) ||
            !is_named(replaced ? replaced : jobs_definition(sources->jobs, job), job->name,
                      item->occurrence.job, of_hook))
            continue;
        view->results[view->count] = item->result;
        view->results[view->count].is_hook = of_hook;
        view->items[view->count++] = item;
    }
}

void completions_view_init(struct completions_view *view, const struct trigger_sources *sources,
                           const struct job *job, const struct definition *replaced)
{
    init_span(view, sources, job, replaced, (struct span){0, sources->completions.count});
}

static bool has_join(const struct trigger_sources *sources, const struct job *job)
{
    const struct definition *definition = jobs_definition(sources->jobs, job);
    return FIND_BY(definition->triggers, definition->trigger_count, all, &(bool){true}) != NULL;
}

void completions_view_init_since(struct completions_view *view, const struct trigger_sources *sources,
                                 const struct job *job, uint64_t serial)
{
    const struct completions *store = &sources->completions;
    size_t first = store->count;
    while (first && store->items[first - 1]->serial > serial)
        first--;
    init_span(view, sources, job, NULL, (struct span){first, store->count});
}

void completions_view_init_cause(struct completions_view *view, const struct trigger_sources *sources,
                                 const struct job *job, const struct hash *cause)
{
    const struct completions *store = &sources->completions;
    size_t end = has_join(sources, job) ? 0 : store->count;
    while (end && !hash_equal(&store->items[end - 1]->result.round.hash, cause))
        end--;
    // A success is the last word on its run, whereas a failure may be one of several attempts
    const bool is_enough = end && store->items[end - 1]->result.status == LEDGER_OK &&
                           completions_is_followed(job, store->items[end - 1]);
    init_span(view, sources, job, NULL,
              is_enough ? (struct span){end - 1, end} : (struct span){0, store->count});
}

void completions_view_deinit(struct completions_view *view)
{
    free(view->results);
    free(view->items);
}

struct upstream_trigger completions_trigger(const struct trigger_sources *sources, const struct job *job,
                                            uint16_t trigger)
{
    const struct trigger_join *join = job->triggers[trigger].join;
    const struct definition *definition = jobs_definition(sources->jobs, job);
    const struct definition_trigger *own = trigger_by_number(definition, trigger);
    const bool has_alternatives =
        due_count_kind(definition, DEFINITION_AFTER) > 1 ||
        (own->kind == DEFINITION_AFTER && !own->all && (own->job_count > 1 || strpbrk(own->jobs[0], "*?[")));
    return (struct upstream_trigger){job->name,
                                     own,
                                     trigger,
                                     join ? join->window : NULL,
                                     stamp_wall_ms(jobs_since(job, trigger)),
                                     .has_alternatives = has_alternatives};
}

bool completions_find(const struct upstream_trigger *of, const struct completions_view *view, size_t newest,
                      struct completions_found *ret)
{
    struct upstream_result chosen[LIMIT_UPSTREAM_COUNT_MAX];
    ret->count = upstream_choose(of, view->results, view->count, newest, ret->chosen);
    for (size_t i = 0; i < ret->count; i++)
        chosen[i] = view->results[ret->chosen[i]];
    return ret->count && upstream_cause(of, chosen, ret->count, &ret->cause);
}

// Returns the id of the request that limits the item's run to some nodes, or zero.
static struct hash request_of(const struct upstream_trigger *of, const struct jobs *jobs,
                              const struct completions_item *item)
{
    const struct attempts_key key = attempts_key_of(&item->occurrence, item->occurrence.due_ms);
    const struct hash cause =
        upstream_single_cause(of->trigger->all ? DEFINITION_OUTCOME_OK : of->trigger->outcome, &item->result);
    return completions_is_per_node(item) && hash_equal(&cause, &item->result.round.hash) &&
                   placement_find_request(jobs, &key)
               ? key.cause
               : item->result.root.request;
}

struct ledger_root completions_derive_root(const struct upstream_trigger *of,
                                           const struct completions_view *view, const size_t *chosen,
                                           size_t count)
{
    struct ledger_root root = upstream_key_of(of, &view->results[chosen[0]]).root;
    root.request = (struct hash){{0}};
    for (size_t i = 1; !of->window && i < count; i++)
        ledger_pass_merge(&root.pass, view->results[chosen[i]].root.pass);
    root.pass.is_partial &= view->is_per_node;
    const struct upstream_result *giver = &view->results[chosen[0]];
    for (size_t i = 1; i < count; i++)
        if (upstream_has_newer_parameters(&view->results[chosen[i]], giver))
            giver = &view->results[chosen[i]];
    root.parameters = giver->root.parameters;
    if (of->trigger->all) // a join has one run per key, whichever results completed it
        root.lineage = ledger_lineage_after(of->downstream, 0, &root.cause);
    for (size_t i = 0; view->is_per_node && i < count; i++) {
        const struct hash request = request_of(of, view->jobs, view->items[chosen[i]]);
        if (!of->trigger->all || hash_equal(&request, &root.cause)) // so a retry does not limit it
            root.request = request;
    }
    return root;
}
