#include "node/cli/commands/jobs/run_chain.h"

#include "node/calendar/due_times.h"
#include "node/cli/client/changes.h"
#include "node/cli/client/job_graph.h"
#include "node/cli/client/run_search.h"
#include "node/cli/client/upstream_runs.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/io/json/reply_json.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/run_outcome.h"
#include "node/os/clock.h"
#include "proto/base/sorted_array.h"
#include "proto/reason/reason.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    RESUME_MS = 5000,      // time for a retry to reopen a run whose task was skipped
    STEP_COUNT_MAX = 1000, // ends a dependency cycle, which concurrent edits can create
};

struct step { // a run that the chain has triggered
    const struct graph_job *job;
    struct ledger_occurrence occurrence;
    uint64_t deadline_ms; // monotonic time by which it must appear in the history
    // Monotonic time until which `skipped` may be the run's outcome from before a retry
    uint64_t resume_ms;
    bool has_ended;
};

struct chain {
    struct client *client;
    struct graph graph;
    uint64_t within_ms;
    uint64_t progress_ms; // monotonic time at which a run was last seen to end
    int64_t first_ms;     // when the chain's first run was listed
    bool is_retry;
    json_t *document;   // borrowed
    struct step *steps; // owned
    size_t count, capacity;
    // Owned; for each job of the graph, why the last upstream run that concerned it started nothing, or ""
    struct print_text *notes;
    int status;
};

static void chain_deinit(struct chain *chain)
{
    graph_deinit(&chain->graph);
    free(chain->steps);
    free(chain->notes);
}

static void report_note(struct chain *chain, const struct graph_job *job, const char *note)
{
    RESULT_ADD(chain->document,
               json_pack("{s:s, s:n, s:o}", "job", name_short_job(job->name), "outcome", "reason",
                         document_text(note)),
               print_line("%s: %s", name_short_job(job->name), note));
}

static void print_run(const struct control_run *row)
{
    const bool is_ok = row->status == LEDGER_OK;
    struct print_text took = {""}, log = {""};
    if (row->started_ms && row->ended_ms)
        took = print_format(", took %s", print_duration(row->ended_ms - row->started_ms).text);
    if (!is_ok && row->has_run)
        log = print_format("; see `katydid %s %s`, then `katydid retry %s`", row->started_ms ? "logs" : "why",
                           row->started_ms ? print_hex(&row->run, 4).text : name_short_job(row->job),
                           print_hex(&row->run, 4).text);
    print_line("%s: %s%s%s%s%s%s%s", name_short_job(row->job), ledger_status_text(row->status),
               is_ok ? "" : ": ", is_ok ? "" : reason_text(row->reason).text, row->node[0] ? ", on " : "",
               row->node, took.text, log.text);
    fflush(stdout);
}

// Returns false for a run that had ended for good before the retry at wall time `retried_ms`.
static bool is_resumable(const struct control_run *row, int64_t retried_ms)
{
    return run_status_of_reply(row) == LEDGER_OPEN || row->status == LEDGER_SKIPPED ||
           row->ended_ms >= retried_ms;
}

// Returns true if the row comes from the step's trigger. An edit may have moved a job's only dependency.
static bool has_trigger(const struct step *step, const struct control_run *row)
{
    const bool is_dependent =
        row->trigger != OCCURRENCE_RUN_REQUEST && !hash_equal(&row->cause, &row->root.cause);
    return row->trigger == step->occurrence.trigger ||
           (is_dependent && due_count_kind(step->job->definition, DEFINITION_AFTER) == 1);
}

// Finds the history row of a step. The row is valid until the next request.
static bool find_row(const struct chain *chain, const struct step *step, struct control_run *ret_row)
{
    struct client *client = chain->client;
    const struct ledger_occurrence *occurrence = &step->occurrence;
    struct control_reply reply;
    bool is_found = false;
    changes_follow(client, run_search_cause(occurrence->job, &occurrence->cause));
    while (client_next(client, CONTROL_REPLY_RUN, &reply)) {
        const struct control_run *row = &reply.is.run;
        if (is_found || row->is_task || !has_trigger(step, row) ||
            !hash_equal(&row->cause, &occurrence->cause))
            continue;
        is_found = true;
        *ret_row = *row;
        client_keep(client);
    }
    return is_found;
}

static bool is_expected(const struct chain *chain, const struct ledger_occurrence *occurrence)
{
    for (size_t i = 0; i < chain->count; i++)
        if (strcmp(chain->steps[i].occurrence.job, occurrence->job) == 0 &&
            chain->steps[i].occurrence.trigger == occurrence->trigger &&
            hash_equal(&chain->steps[i].occurrence.cause, &occurrence->cause))
            return true;
    return false;
}

// Sets the cause of the join's run. Returns why the chain does not start that run, or "".
static struct print_text check_join(struct chain *chain, const struct upstream_runs_query *query,
                                    struct step *step)
{
    struct ledger_occurrence *occurrence = &step->occurrence;
    struct upstream_runs upstream;
    struct control_run row;
    upstream_runs_find(chain->client, query, &upstream);
    occurrence->cause = upstream.cause;
    if (is_expected(chain, occurrence))
        return (struct print_text){""};
    for (size_t i = 0; i < upstream.count; i++)
        if (!upstream.items[i].fits)
            return print_format("not started: it waits for %s", name_short_job(upstream.items[i].job));
    if (!find_row(chain, step, &row) || row.due_ms >= chain->first_ms)
        return (struct print_text){""};
    if (query->definition->spread == DEFINITION_SPREAD_ALL && is_resumable(&row, chain->first_ms)) {
        step->resume_ms = clock_now_ms() + RESUME_MS; // a skipped task still starts
        return (struct print_text){""};
    }
    const char *key = upstream.key.end_ms ? "window" : "chain", *name = name_short_job(occurrence->job);
    if (row.status == LEDGER_MISSED)
        return print_format("not started: its run for this %s was missed; `katydid retry %s` starts it", key,
                            name);
    return print_format("not started: it has already run for this %s; `katydid run %s` repeats it", key,
                        name);
}

struct ended { // a run of the chain that has ended
    const struct graph_job *job;
    struct upstream_result result;
};

static void expect(struct chain *chain, const struct ended *ended, const struct graph_job *job, size_t index)
{
    const struct definition *definition = job->definition;
    const struct definition_trigger *trigger = &definition->triggers[index];
    const struct upstream_runs_query query = {definition, index, &ended->result.root, clock_wall_ms(), NULL};
    struct print_text *note = &chain->notes[job - chain->graph.jobs];
    struct step step = {.job = job,
                        .occurrence = {.incarnation = definition->incarnation,
                                       .schedule_version = trigger_id_at(definition, index).schedule_version,
                                       .trigger = trigger_id_at(definition, index).number,
                                       .cause = upstream_single_cause(trigger->outcome, &ended->result)},
                        .deadline_ms = clock_now_ms() + chain->within_ms};
    snprintf(step.occurrence.job, NAME_JOB_SIZE, "%s", job->name);
    if (!upstream_fits(trigger, ended->result.status)) {
        if (trigger->outcome == DEFINITION_OUTCOME_OK && !job->is_hook)
            *note = print_format("not started: %s did not succeed", name_short_job(ended->job->name));
        return;
    }
    if (chain->is_retry && definition->spread == DEFINITION_SPREAD_ALL)
        step.resume_ms = clock_now_ms() + RESUME_MS;
    *note = trigger->all ? check_join(chain, &query, &step) : (struct print_text){""};
    if (note->text[0] || is_expected(chain, &step.occurrence))
        return;
    if (job->is_paused || chain->count == STEP_COUNT_MAX) {
        *note = print_format("%s", job->is_paused ? "not started: it is paused"
                                                  : "not followed: the chain is too long");
        chain->status = COMMAND_FAILED;
        return;
    }
    *APPEND(chain->steps, chain->count, chain->capacity) = step;
}

// Adds a step for each run that `row` triggers. That run of `upstream` has ended; its cause is taken from the
// row.
static void expect_downstream(struct chain *chain, const struct graph_job *upstream,
                              struct ledger_occurrence occurrence, const struct control_run *row)
{
    occurrence.cause = row->cause;
    const bool is_per_node = upstream->definition && upstream->definition->spread == DEFINITION_SPREAD_ALL;
    const struct ledger_occurrence run = ledger_round_run(&row->root.round, &occurrence);
    const struct ended ended = {upstream,
                                {.occurrence = occurrence_id_as_upstream(&run, &row->root, is_per_node),
                                 .round = occurrence_id_as_upstream(&occurrence, &row->root, is_per_node),
                                 .root = row->root,
                                 .status = row->status}};
    for (const struct graph_job *job = chain->graph.jobs; job < chain->graph.jobs + chain->graph.count; job++)
        for (size_t i = 0; job->definition && i < job->definition->trigger_count; i++)
            if (job->definition->triggers[i].kind == DEFINITION_AFTER &&
                upstream_is_named(&job->definition->triggers[i], job->name, upstream->name,
                                  upstream->is_hook))
                expect(chain, &ended, job, i);
}

// Looks once at each run that has not ended. Returns false if there was none.
static bool read_steps(struct chain *chain)
{
    bool is_waiting = false;
    for (size_t i = 0; i < chain->count; i++) {
        struct step *step = &chain->steps[i];
        struct control_run row;
        if (step->has_ended)
            continue;
        const bool is_found = find_row(chain, step, &row);
        const uint32_t status = chain->client->end.exit_status;
        if (is_found && row.status == LEDGER_SKIPPED && clock_now_ms() < step->resume_ms) {
            is_waiting = true;
        } else if (is_found && run_status_of_reply(&row) != LEDGER_OPEN) {
            step->has_ended = true;
            chain->progress_ms = clock_now_ms();
            if (row.status != LEDGER_OK)
                chain->status = COMMAND_FAILED;
            RESULT_ADD(chain->document,
                       reply_json(&(struct control_reply){.kind = CONTROL_REPLY_RUN, .is.run = row},
                                  "job,run,outcome,reason,reason_code,node,exit_code"),
                       print_run(&row));
            step->occurrence.trigger = (uint16_t)row.trigger;
            expect_downstream(chain, step->job, step->occurrence, &row);
        } else if ((status != COMMAND_DONE && status != COMMAND_PARTIAL) ||
                   (!is_found && clock_now_ms() > step->deadline_ms)) {
            step->has_ended = true;
            chain->status = COMMAND_FAILED;
            report_note(
                chain, step->job,
                print_format("no run was seen; `katydid why %s` explains", name_short_job(step->job->name))
                    .text);
        } else {
            is_waiting = true;
        }
    }
    return is_waiting;
}

// Returns false if the run is not ok although its round was, because that has left out some nodes.
static bool is_repaired(struct client *client, const char *job, const struct ledger_round *round)
{
    const struct control_request request = round->has_due_time
                                               ? run_search_period(job, round->time_ms, round->time_ms)
                                               : run_search_cause(job, &round->cause);
    bool is_ok = true;
    client_send(client, &request);
    for (struct control_reply reply; client_next(client, CONTROL_REPLY_RUN, &reply);)
        if (reply.is.run.task_count && reply.is.run.trigger == round->trigger &&
            hash_equal(&reply.is.run.cause, &round->cause) &&
            (!round->has_due_time || reply.is.run.due_ms == round->time_ms))
            is_ok = reply.is.run.status == LEDGER_OK;
    return is_ok;
}

int run_chain_follow(struct session *session, const struct control_run *first,
                     const struct run_request *request, json_t *steps)
{
    CLEANUP(chain_deinit)
    struct chain chain = {.client = &session->client,
                          .within_ms = (uint64_t)(request->not_after_ms - request->not_before_ms),
                          .progress_ms = clock_now_ms(),
                          .first_ms = first->due_ms,
                          .is_retry = control_run_is_retry(first),
                          .document = steps};
    struct ledger_occurrence occurrence = {.incarnation = session->view.signed_.definition.incarnation,
                                           .trigger = OCCURRENCE_RUN_REQUEST};
    memcpy(occurrence.job, session->view.job, sizeof occurrence.job);
    fflush(stdout);
    RETURN_IF_ERROR(graph_load(&chain.graph, session));
    chain.notes = base_alloc(chain.graph.count + 1, sizeof *chain.notes);
    const struct graph_job *job = graph_find(&chain.graph, occurrence.job);
    struct control_run row = *first;
    row.root.round = request->root.round;
    if (row.root.round.number && row.status == LEDGER_OK &&
        !is_repaired(chain.client, occurrence.job, &row.root.round))
        return print_failure("other nodes of that run have not succeeded, so the chain is not followed; "
                             "`katydid runs %s --failed` lists them",
                             name_short_job(occurrence.job));
    if (job)
        expect_downstream(&chain, job, occurrence, &row);
    while (read_steps(&chain))
        changes_await(chain.client, chain.progress_ms);
    for (size_t i = 0; i < chain.graph.count; i++)
        if (chain.notes[i].text[0])
            report_note(&chain, &chain.graph.jobs[i], chain.notes[i].text);
    return chain.status;
}
