#include "node/core/requests/chains/chain_tally.h"

#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "crdt/table_job_merge.h"
#include "node/calendar/join_window.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/chain_graph.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/runs/run_tally.h"
#include "node/ledger/chain_key.h"
#include "node/ledger/history_node_runs.h"

#include <stdlib.h>
#include <string.h>

// --- finding the records ---

// The last walk finds the other inputs of joins. They are no steps, so it may be cut short.
static struct chain_graph find_jobs(const struct ingest *ingest, const struct chain_subject *subject)
{
    struct chain_graph graph = {0};
    chain_graph_add(&graph, jobs_find(ingest->jobs, subject->job));
    chain_graph_add_earlier(&graph, ingest->jobs);
    if (subject->extent == CHAIN_UP_TO_JOB)
        return graph;
    chain_graph_add_later(&graph, ingest->sources);
    const bool is_truncated = graph.is_truncated;
    chain_graph_add_earlier(&graph, ingest->jobs);
    graph.is_truncated = is_truncated;
    return graph;
}

// Adds the job and those that it names, which may have been deleted.
static void add_to_filter(struct hash *filter, const char *job, const struct definition *definition)
{
    chain_key_add_step(filter, chain_key_step(job));
    for (size_t i = 0; i < definition->trigger_count; i++)
        for (size_t k = 0;
             upstream_is_step(&definition->triggers[i]) && k < definition->triggers[i].job_count; k++)
            chain_key_add_step(filter, chain_key_step(definition->triggers[i].jobs[k]));
}

struct effect_query chain_tally_query(const struct ingest *ingest, const struct chain_subject *subject,
                                      const struct history *known)
{
    CLEANUP(chain_graph_deinit) struct chain_graph graph = find_jobs(ingest, subject);
    const int64_t tag = chain_key_tag(&subject->root);
    struct effect_query query = {
        .kind = EFFECT_QUERY_CAUSE, .job = "", .cause = chain_key_topic(tag), .limit = 1, .chain.tag = tag};
    chain_key_add_step(&query.chain.steps, chain_key_step(subject->job));
    for (size_t i = 0; i < graph.count; i++)
        add_to_filter(&query.chain.steps, graph.jobs[i]->name, jobs_definition(ingest->jobs, graph.jobs[i]));
    for (size_t i = 0; known && i < known->step_count; i++)
        chain_key_add_step(&query.chain.steps, (uint32_t)known->steps[i]);
    return query;
}

// Numbered tasks are not fetched, except those that share a signed record with something else.
static bool has_root(const void *root, const struct history_item *row)
{
    const struct upstream_result result = {.root = ledger_root_of(&row->root, row->key.due_ms)};
    return upstream_has_key(&result, &(struct upstream_key){.root = *(const struct ledger_root *)root}) &&
           !spread_task_of(&row->key.target).number &&
           (row->run_count || !reason_find(row->reason, REASON_JOIN_ENDED));
}

void chain_tally_select(const struct ingest *ingest, const struct chain_subject *subject,
                        struct history *history)
{
    history_merge_rounds(history, UINT16_MAX);
    tally_clip(ingest, history, subject->root.time_ms - 1, subject->root.time_ms);
    history_keep(history, has_root, &subject->root);
}

// --- the steps and their runs ---

static struct chain_run run_of(const struct ingest *ingest, const struct history_item *row)
{
    const struct run_outcome tasks = tally_outcome(ingest, row);
    const struct history_run *deciding = history_deciding_run(row);
    struct upstream_result result = {.job = row->job,
                                     .root = ledger_root_of(&row->root, row->key.due_ms),
                                     .status =
                                         row->run_count ? tally_task(ingest, row).status : tasks.status};
    // A stopped rollout stays claimed for `resume`, but has handed its outcome on.
    if (deciding && reason_find(deciding->reason, REASON_ROLLOUT_STOPPED) && tasks.status != LEDGER_OPEN)
        result.status = deciding->status;
    bool has_started = false;
    for (const struct history_item *task = row; task <= row + row->task_count; task++) {
        ledger_pass_merge(&result.root.pass, task->root.pass);
        result.ended_ms = MAX_OF(result.ended_ms, task->at_ms);
        for (size_t i = 0; i < task->run_count; i++) {
            result.ended_ms = MAX_OF(result.ended_ms, task->runs[i].ended_ms);
            has_started |= task->runs[i].has_started;
        }
    }
    result.root.round = (struct ledger_round){0};
    result.end = upstream_end_of(result.status, row->reason || !deciding ? row->reason : deciding->reason,
                                 !has_started &&
                                     ledger_root_begins_with(&row->root, row->key.due_ms, &row->key.cause));
    return (struct chain_run){row, result, row->is_derived && tally_awaits_offline(ingest, row)};
}

static bool begins_chain(const struct jobs *jobs, const struct history_item *row)
{
    const struct job *job = jobs_find_present(jobs, row->job);
    return ledger_root_begins_with(&row->root, row->key.due_ms, &row->key.cause) ||
           (job && (job->spec.is_hook ||
                    window_is_set(trigger_by_number(jobs_definition(jobs, job), row->key.trigger))));
}

static int by_pass(const void *left, const void *right)
{
    const struct chain_run *a = left, *b = right;
    int order = ORDER_OF(b->result.root.pass.at_ms, a->result.root.pass.at_ms);
    order = order ? order : ORDER_OF(b->result.status == LEDGER_OPEN, a->result.status == LEDGER_OPEN);
    order = order ? order : ORDER_OF(b->result.ended_ms, a->result.ended_ms);
    return order ? order : ORDER_OF(a->row, b->row);
}

static void add_step(struct chain_tally *tally, const struct ingest *ingest, const char *name,
                     const struct history *history)
{
    struct chain_step *step = APPEND(tally->steps, tally->count, tally->capacity);
    *step = (struct chain_step){.job = jobs_find_present(ingest->jobs, name)};
    hash_index_put(&tally->index, chain_key_step(name), tally->count);
    snprintf(step->name, sizeof step->name, "%s", name);
    for (size_t i = 0; i < history->count; i += 1 + history->items[i].task_count)
        if (strcmp(history->items[i].job, name) == 0)
            *APPEND(step->runs, step->run_count, step->run_capacity) = run_of(ingest, &history->items[i]);
    for (size_t i = 0; i < step->run_count; i++)
        step->has_beginning |= begins_chain(ingest->jobs, step->runs[i].row);
    if (step->run_count)
        qsort(step->runs, step->run_count, sizeof *step->runs, by_pass);
}

static void add_edges(struct chain_tally *tally, struct trigger_sources *sources)
{
    for (size_t from = 0; from < tally->count; from++)
        NAME_INDEX_FOR_EACH (i, &sources->completions.index, tally->steps[from].name) {
            const struct completions_downstream *downstream = &sources->completions.downstreams[i];
            const size_t found = hash_index_get(&tally->index, chain_key_step(downstream->job->name));
            if (!found || tally->steps[found - 1].job != downstream->job ||
                !completions_is_step_after(downstream, tally->steps[from].name))
                continue;
            struct chain_step *to = &tally->steps[found - 1];
            *APPEND(to->edges, to->edge_count, to->edge_capacity) =
                (struct chain_edge){.from = from, .trigger = downstream->trigger};
        }
}

// Returns true if the step's run on every node has ended after an edit or `rm`, so that nothing signs its
// outcome.
static bool lacks_summary(const struct ingest *ingest, const struct chain_step *step)
{
    if (step->state != STEP_ENDED || !step->run_count || !step->runs->row->is_derived)
        return false;
    const uint64_t incarnation = step->runs->row->incarnation;
    const struct job *job = step->job && step->job->incarnation == incarnation ? step->job : NULL;
    const struct table_job *row = jobs_row(ingest->jobs, step->name);
    return row && !(job && job->spec.is_per_node) && completions_has_next_step(ingest->sources, step->name) &&
           step->runs->result.ended_ms >
               (job ? stamp_wall_ms(job->spec.since) : table_job_deleted_ms(row, incarnation));
}

// Decides the steps in topological order, by a depth-first search. In a cycle, one input still counts as
// outside.
static void decide_all(struct chain_tally *tally, const struct ingest *ingest)
{
    struct visit {
        size_t step, edge;
    };
    AUTO_FREE struct visit *stack = base_alloc(tally->count, sizeof *stack);
    for (size_t start = 0; start < tally->count; start++) {
        stack[0] = (struct visit){start, 0};
        for (size_t height = !tally->steps[start].is_visited; height;) {
            struct visit *top = &stack[height - 1];
            struct chain_step *step = &tally->steps[top->step];
            step->is_visited = true;
            if (top->edge == step->edge_count) {
                chain_step_decide(ingest, tally, step);
                step->lacks_summary = lacks_summary(ingest, step);
                tally->order[tally->order_count++] = stack[--height].step;
            } else if (tally->steps[step->edges[top->edge].from].is_visited) {
                const size_t depth = tally->steps[step->edges[top->edge++].from].depth + 1;
                step->depth = MAX_OF(step->depth, depth);
            } else {
                stack[height++] = (struct visit){step->edges[top->edge].from, 0};
            }
        }
    }
}

// --- the members ---

static size_t find_first(const struct chain_tally *tally)
{
    size_t at = 0;
    for (const struct chain_edge *edge;
         (edge = FIND_BY(tally->steps[at].edges, tally->steps[at].edge_count, is_used, &(bool){true}));)
        at = edge->from;
    return at;
}

// Writes the name of a listed step that is no longer connected to the chain, or "" if nothing has it any
// more.
static void find_name(const struct ingest *ingest, const struct history *history, uint32_t key,
                      char out[NAME_JOB_SIZE])
{
    for (size_t i = 0; i < history->count; i++) {
        memcpy(out, history->items[i].job, NAME_JOB_SIZE);
        if (chain_key_step(out) == key)
            return;
    }
    for (const struct table_job *row = NULL; (row = table_next_job(&ingest->self->table, row));) {
        table_job_get_name(row, out);
        if (chain_key_step(out) == key)
            return;
    }
    out[0] = '\0';
}

// Adds the steps that today's dependencies do not lead to: those that a first run's claim lists, and deleted
// jobs whose outcome is an input.
static void add_former(struct chain_tally *tally, const struct ingest *ingest, const struct history *history)
{
    enum { NAMED_COUNT_MAX = 256 }; // each name costs a pass over the job table
    for (size_t i = 0; i < history->count; i += 1 + history->items[i].task_count) {
        const char *name = history->items[i].job;
        if (!jobs_find_present(ingest->jobs, name) && !hash_index_get(&tally->index, chain_key_step(name)))
            add_step(tally, ingest, name, history);
    }
    for (size_t i = 0, named_count = 0; i < history->step_count; i++) {
        const uint32_t key = (uint32_t)history->steps[i];
        char name[NAME_JOB_SIZE] = "";
        if (!hash_index_get(&tally->index, history->steps[i] >> 32) || hash_index_get(&tally->index, key))
            continue;
        if (named_count++ < NAMED_COUNT_MAX)
            find_name(ingest, history, key, name);
        add_step(tally, ingest, name, history);
        hash_index_put(&tally->index, key, tally->count);
    }
}

// Returns the step of entry `index` in the history's lists, or NULL if that is of another first job.
static struct chain_step *find_listed(const struct chain_tally *tally, const struct history *history,
                                      size_t index)
{
    const size_t found = hash_index_get(&tally->index, (uint32_t)history->steps[index]);
    return found && history->steps[index] >> 32 == chain_key_step(tally->first->name)
               ? &tally->steps[found - 1]
               : NULL;
}

static void cut_off(struct chain_step *step)
{
    const bool was_meant = step->edge_count && !step->run_count;
    step->is_member = step->is_cut_off = true;
    step->state = STEP_ENDED;
    step->status = was_meant ? LEDGER_MISSED : LEDGER_CANCELLED;
    step->reason = reason_make(was_meant ? REASON_STEP_CUT_OFF : REASON_STEP_REMOVED);
}

// Ends the listed steps that have left the chain without an outcome. One that still depends on the chain was
// meant to run.
static void mark_cut_off(struct chain_tally *tally, const struct history *history)
{
    for (size_t i = 0; i < history->step_count; i++) {
        struct chain_step *step = find_listed(tally, history, i);
        if (!step || step->state != STEP_OUTSIDE || (step->is_member && !step->is_rewired))
            continue;
        cut_off(step);
    }
    // A step that was added after its turn gets the record in place of those that now wait for it.
    for (size_t i = tally->order_count; i-- > 0;) {
        struct chain_step *step = &tally->steps[tally->order[i]];
        if (step->is_member && step->lacks_summary)
            cut_off(step);
        for (size_t k = 0; step->is_cut_off && k < step->edge_count; k++)
            if (tally->steps[step->edges[k].from].is_rewired)
                cut_off(&tally->steps[step->edges[k].from]);
    }
}

// A join that waits for a job outside the chain is a member, to say so, and so is each step behind it.
static void mark_members(struct chain_tally *tally, const struct history *history, size_t first)
{
    const struct history_item *start = tally->steps[first].runs[0].row;
    const int64_t began_ms =
        MAX_OF(start->run_count ? start->runs[0].first_claimed_ms : 0, history_time_ms(start));
    tally->steps[first].is_member = true;
    for (size_t i = 0; i < history->step_count; i++) {
        struct chain_step *listed = find_listed(tally, history, i);
        if (listed)
            listed->is_member |= listed->state != STEP_OUTSIDE;
    }
    for (size_t i = 0; i < tally->order_count; i++) {
        struct chain_step *step = &tally->steps[tally->order[i]];
        for (const struct chain_edge *edge = step->edges; edge < step->edges + step->edge_count; edge++) {
            const struct chain_step *from = &tally->steps[edge->from];
            step->is_rewired |=
                step->state == STEP_OUTSIDE &&
                (from->is_rewired || from->lacks_summary || (!from->job && from->state == STEP_OUTSIDE) ||
                 (from->is_member && stamp_wall_ms(jobs_since(step->job, edge->trigger)) > began_ms));
            if (from->is_member && from->state == STEP_OUTSIDE && !step->reason.packed[0])
                step->reason = reason_make(REASON_STEP_WAITS, from->name);
            step->is_member |= from->is_member && (step->state != STEP_OUTSIDE || step->reason.packed[0]);
        }
    }
}

// --- the outcome ---

// The worst outcome decides, and of equal ones the first.
static void add_outcome(struct chain_tally *tally, const struct chain_step *step, enum ledger_status status,
                        bool is_known)
{
    static const int SEVERITY[] = {
        [LEDGER_OK] = 0,      [LEDGER_SKIPPED] = 1,   [LEDGER_LOST] = 2,   [LEDGER_MISSED] = 3,
        [LEDGER_BLOCKED] = 3, [LEDGER_CANCELLED] = 4, [LEDGER_DENIED] = 5, [LEDGER_TIMEOUT] = 5,
        [LEDGER_FAILED] = 5,  [LEDGER_OPEN] = 6};
    if (SEVERITY[status] <= SEVERITY[tally->status])
        return;
    tally->status = status;
    tally->reason = status == LEDGER_OPEN ? reason_make(REASON_CHAIN_AT_STEP, step->name)
                                          : reason_make(REASON_CHAIN_STEP_NOT_OK, step->name,
                                                        is_known ? ledger_status_text(status) : "unknown");
}

static void fold(struct chain_tally *tally)
{
    tally->status = LEDGER_OK;
    for (size_t i = 0; i < tally->order_count; i++) {
        const struct chain_step *step = &tally->steps[tally->order[i]];
        if (!step->is_member || step->state == STEP_OUTSIDE)
            continue;
        if (step->state != STEP_ENDED)
            add_outcome(tally, step, LEDGER_OPEN, true);
        else if (!step->run_count && step->status != LEDGER_SKIPPED)
            add_outcome(tally, step, step->status, step->status != LEDGER_LOST);
        for (size_t k = 0; k < step->run_count; k++)
            if (step->runs[k].result.end != UPSTREAM_NOT_TAKEN &&
                step->runs[k].result.end != UPSTREAM_AFTERWARDS)
                add_outcome(tally, step, step->runs[k].result.status, true);
    }
}

bool chain_tally_records_cuts(const struct chain_tally *tally)
{
    return !tally->old_node && tally->first->runs[0].result.end < UPSTREAM_UNBEGUN;
}

// Keeps the chain run open while the record of a step that is cut off may yet come, and start a clean-up.
static void await_cuts(struct chain_tally *tally, int64_t wall_ms)
{
    enum { RECORD_MS = 30 * 1000 };
    const struct chain_step *cut = FIND_BY(tally->steps, tally->count, is_cut_off, &(bool){true});
    for (const struct chain_step *step = tally->steps; cut && step < tally->steps + tally->count; step++)
        if (step->is_member && step->run_count && step->runs[0].result.ended_ms > wall_ms - RECORD_MS &&
            chain_tally_records_cuts(tally))
            add_outcome(tally, cut, LEDGER_OPEN, true);
}

void chain_tally_init(struct chain_tally *tally, const struct ingest *ingest,
                      const struct chain_subject *subject, const struct history *history)
{
    CLEANUP(chain_graph_deinit) struct chain_graph graph = find_jobs(ingest, subject);
    *tally = (struct chain_tally){

        .old_node = subject->extent == CHAIN_WHOLE ? chain_graph_find_old_node(ingest->jobs) : NULL};
    add_step(tally, ingest, subject->job, history);
    for (size_t i = 1; i < graph.count; i++)
        add_step(tally, ingest, graph.jobs[i]->name, history);
    add_former(tally, ingest, history);
    tally->order = base_alloc(tally->count, sizeof *tally->order);
    completions_refresh(ingest->sources);
    add_edges(tally, ingest->sources);
    decide_all(tally, ingest);
    const size_t first = find_first(tally);
    if (!tally->steps[first].run_count || subject->extent == CHAIN_UP_TO_JOB)
        return;
    tally->first = &tally->steps[first];
    mark_members(tally, history, first);
    mark_cut_off(tally, history);
    fold(tally);
    await_cuts(tally, ingest->self->wall_ms);
    if ((graph.is_truncated || !tally->first->has_beginning) && tally->status == LEDGER_OK) {
        tally->status = LEDGER_LOST;
        tally->reason = graph.is_truncated ? reason_make(REASON_CHAIN_TOO_LONG, (uint32_t)graph.count)
                                           : reason_make(REASON_CHAIN_START_UNKNOWN, tally->first->name);
    }
}

void chain_tally_deinit(struct chain_tally *tally)
{
    for (size_t i = 0; i < tally->count; i++) {
        free(tally->steps[i].runs);
        free(tally->steps[i].edges);
    }
    free(tally->steps);
    free(tally->order);
    hash_index_deinit(&tally->index);
}
