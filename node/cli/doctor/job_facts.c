#include "node/cli/doctor/job_facts.h"

#include <stdlib.h>
#include <string.h>

#include "crdt/hlc_stamp.h"
#include "node/calendar/instant.h"
#include "node/cli/client/last_run.h"
#include "node/ledger/run_outcome.h"

// Collects the upstream jobs that must succeed for this job to run. Collects none if the job can also become
// due in another way, and skips wildcard patterns.
static void collect_upstreams(struct job_facts *facts, struct doctor_context *doctor,
                              const struct definition *definition)
{
    const struct definition_trigger *trigger = definition->triggers;
    if (definition->trigger_count != 1 || trigger->kind != DEFINITION_AFTER ||
        trigger->outcome != DEFINITION_OUTCOME_OK || (trigger->job_count > 1 && !trigger->all))
        return;
    for (size_t i = 0; i < trigger->job_count; i++)
        if (!strpbrk(trigger->jobs[i], "*?["))
            *APPEND(facts->upstreams, facts->upstream_count, facts->upstream_capacity) =
                doctor_copy(doctor, trigger->jobs[i]);
}

void facts_init(struct job_facts *facts, struct doctor_context *doctor, const struct job_view *view)
{
    const struct definition *definition = &view->signed_.definition;
    const char *job = doctor_copy(doctor, view->job);
    *facts = (struct job_facts){
        .job = job,
        .name = name_short_job(job),
        .problem = doctor_copy(doctor, view->row->problem),
        .when = doctor_copy(doctor, view->row->when),
        .is_paused = view->row->paused,
        .has_stream = definition_find_stream(definition) != NULL,
        .health = view->row->health,
        .has_failed = last_run_failed(view->row) && !view->row->paused,
        .is_each = definition->spread == DEFINITION_SPREAD_ALL,
        .is_spread = definition->spread == DEFINITION_SPREAD_ALL || definition->fanout.kind,
        .has_shards = definition->fanout.kind == SPREAD_SHARDS,
        .has_rollouts = definition->fanout.kind == SPREAD_ROLLING || view->row->rollout.total_count,
        .replaces = definition->busy == DEFINITION_BUSY_REPLACE,
        .has_conflict = view->row->conflict_total > 0,
        .next_ms = view->row->next_ms,
        .last_status = view->row->last_status,
        .last_due_ms = view->row->last_due_ms,
        .version = definition->version,
        .output_limit_bytes =
            definition->output_limit_bytes ? definition->output_limit_bytes : LIMIT_OUTPUT_SIZE_DEFAULT,
        .changed_ms = stamp_wall_ms(definition->stamp),
        .keep_runs = definition->keep_runs ? definition->keep_runs : DEFINITION_KEEP_RUNS_DEFAULT};
    collect_upstreams(facts, doctor, definition);
}

void facts_deinit(struct job_facts *facts)
{
    free(facts->upstreams);
    free(facts->rows);
}

static void add_row(struct job_facts *facts, struct doctor_context *doctor, struct control_run row)
{
    row.job = facts->job;
    row.node = doctor_copy(doctor, row.node);
    row.reason = doctor_copy(doctor, row.reason);
    row.owner = doctor_copy(doctor, row.owner);
    row.task_text = doctor_copy(doctor, row.task_text);
    row.trigger_text = "";
    *APPEND(facts->rows, facts->row_count, facts->row_capacity) = row;
}

// Fetches the job's history. If it does not reach back to --since, the report says which runs were not
// checked.
void facts_fetch_rows(struct job_facts *facts, struct doctor_context *doctor)
{
    struct control_reply reply;
    size_t count = 0;
    doctor_send(doctor, &(struct control_request){
                            .kind = CONTROL_RUNS, .job = facts->job, .limit = FACTS_ROW_COUNT_MAX});
    while (doctor_next(doctor, CONTROL_REPLY_RUN, &reply)) {
        add_row(facts, doctor, reply.is.run);
        count += !reply.is.run.is_task;
    }
    const int64_t oldest_ms = count ? facts->rows[facts->row_count - 1].due_ms : 0;
    if (!doctor->job || oldest_ms <= doctor->since_ms)
        return;
    if (count == FACTS_ROW_COUNT_MAX)
        report_skipped(&doctor->report, "runs before %s (only the last %zu are checked)",
                       doctor_time(doctor, oldest_ms).text, count);
    else if (count >= facts->keep_runs)
        report_skipped(&doctor->report, "runs before %s (the job keeps only its last %u runs and their logs)",
                       doctor_time(doctor, oldest_ms).text, facts->keep_runs);
}

bool facts_is_of_interest(const struct job_facts *facts, const struct doctor_context *doctor,
                          const struct control_run *row)
{
    return row->last_due_ms >= doctor->since_ms ||
           (facts->has_failed && row->last_due_ms >= facts->last_due_ms);
}

void facts_advise_why(const struct job_facts *facts, struct doctor_context *doctor,
                      const struct control_run *row)
{
    char due[INSTANT_TEXT_SIZE];
    instant_print(row->last_due_ms, due);
    if (row->last_due_ms % 1000 == 0)
        memcpy(strchr(due, '.'), "Z", 2);
    report_advise(&doctor->report, REASON_ADVICE_SEE_WHY, facts->name, due);
}

void facts_advise_logs(struct doctor_context *doctor, const struct control_run *row)
{
    const size_t id_size = 6; // enough bytes to identify the run uniquely
    report_advise(&doctor->report, REASON_ADVICE_SEE_LOGS, print_hex(&row->run, id_size).text);
}
