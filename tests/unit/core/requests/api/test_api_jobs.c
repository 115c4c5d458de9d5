// test_api_jobs.c - tests the job status that clients see: owner, last outcome and next due time.
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/job/job_outcomes.h"
#include "node/core/requests/ingest/ingest.h"
#include "proto/peer/message.h"
#include "tests/unit/support/support_client.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define HOUR_MS (3600 * 1000LL)

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_core *const core = &support_core_fixture;

static struct job *add_job(const char *name)
{
    const struct definition definition = support_definition(name);
    return support_core_job(core, &definition);
}

static void delete_job(const char *name)
{
    struct ingest_result note;
    struct support_record record = support_delete(&core->keys, &core->keys.alice, name, 2, 1000);
    assert_int_equal(ingest_record(&core->ingest, buffer_view(&record.envelope), INGEST_PEER, &note), 0);
    ingest_apply_changes(&core->ingest);
    support_record_deinit(&record);
    support_core_drain(core);
}

static const struct support_replies *query(struct control_request request)
{
    support_client_send(core, request);
    return support_client_read(core);
}

static const struct support_replies *query_names(const char *const *names, size_t count)
{
    return query((struct control_request){.kind = CONTROL_JOBS, .names = names, .name_count = count});
}

static const struct control_job *get_job(const char *job)
{
    return &query((struct control_request){.kind = CONTROL_JOB, .job = job, .local = true})
                ->replies[0]
                .is.job;
}

static void named_jobs_come_in_order_without_peer_queries(void **state)
{
    (void)state;
    static const char *const names[] = {"main/c", "main/a", "main/nowhere"};
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    (void)add_job("a");
    (void)add_job("b");
    (void)add_job("c");
    const struct support_replies *got = query_names(names, COUNT_OF(names));
    assert_int_equal(got->count, 2);
    assert_string_equal(got->replies[0].is.job.job, "main/c");
    assert_string_equal(got->replies[1].is.job.job, "main/a");
    assert_int_equal(got->last.exit_status, 0);
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_QUERY_STATUS), 0);
}

static void deleted_job_reports_only_its_incarnation(void **state)
{
    (void)state;
    static const char *const names[] = {"main/backup"};
    (void)add_job("backup");
    delete_job("backup");
    const struct support_replies *got = query_names(names, 1);
    assert_int_equal(got->count, 1);
    assert_int_equal(got->replies[0].is.job.incarnation, 2); // a new definition must use a higher incarnation
    assert_int_equal(got->replies[0].is.job.definition.size, 0);
    got = query((struct control_request){.kind = CONTROL_JOB, .job = "main/backup"});
    assert_int_equal(got->last.exit_status, 4);
    assert_non_null(strstr(got->last.text, "was deleted"));
    got = query((struct control_request){.kind = CONTROL_JOB, .job = "main/typo"});
    assert_int_equal(got->last.exit_status, 4);
    assert_non_null(strstr(got->last.text, "there is no job"));
}

static void next_due_time_skips_blackouts(void **state)
{
    (void)state;
    static const struct definition_trigger hourly = {
        .kind = DEFINITION_EVERY, .period_ms = HOUR_MS, .anchor_ms = SUPPORT_WALL_MS};
    static const struct definition_blackout night = {.from_ms = SUPPORT_WALL_MS + 1,
                                                     .length_ms = 2 * HOUR_MS};
    struct definition definition = support_definition("backup");
    definition.triggers = &hourly;
    definition.blackouts = &night;
    definition.blackout_count = 1;
    (void)support_core_job(core, &definition);
    assert_int_equal(get_job("main/backup")->next_ms, SUPPORT_WALL_MS + 3 * HOUR_MS);
}

// --- last outcome ---

static enum ledger_status last_status(void)
{
    return get_job("main/backup")->last_status;
}

static void report_latest(enum ledger_status status, int64_t after_ms)
{
    const int64_t due_ms = SUPPORT_WALL_MS + after_ms;
    struct message_health latest = {.job = "main/backup", .incarnation = 1, .problem = ""};
    latest.summary = (struct health_summary){.state = HEALTH_OK, .good_ms = due_ms};
    if (status != LEDGER_OK)
        latest.summary =
            (struct health_summary){.state = HEALTH_FAILED, .bad_ms = due_ms, .status = (uint8_t)status};
    latest.summary.since_ms = latest.summary.last_ms = due_ms;
    latest.summary.last_status = (uint8_t)status;
    api_latest(&core->api, core->answers.items[0]->query, &latest);
}

static void query_all(void)
{
    support_client_send(core, (struct control_request){.kind = CONTROL_JOBS});
    assert_int_equal(core->answers.count, 1); // the other node has not replied yet
}

static void failure_on_any_node_counts_until_a_later_success(void **state)
{
    (void)state;
    (void)support_core_add_peer(core, OTHER, NULL);
    struct job *job = add_job("backup");
    outcomes_add(job, LEDGER_OK, SUPPORT_WALL_MS, "");
    query_all();
    report_latest(LEDGER_FAILED, 2000);
    report_latest(LEDGER_OK, 1000);                 // an older result from the previous owner
    assert_int_equal(last_status(), LEDGER_FAILED); // although this node is the owner
    report_latest(LEDGER_OK, 3000);
    assert_int_equal(last_status(), LEDGER_OK);
}

static void per_node_job_reports_a_failure_on_any_node(void **state)
{
    (void)state;
    (void)support_core_add_peer(core, OTHER, NULL);
    struct job *job = add_job("backup");
    FORCE(job->spec.is_per_node) = true;
    outcomes_add(job, LEDGER_OK, SUPPORT_WALL_MS, "");
    query_all();
    report_latest(LEDGER_FAILED, 1000);
    report_latest(LEDGER_OK, 2000); // a newer result from another node
    assert_int_equal(last_status(), LEDGER_FAILED);
}

// --- predicted owner ---

static void owner_without_a_given_node_is_predicted(void **state)
{
    (void)state;
    (void)support_core_add_peer(core, OTHER, NULL);
    (void)add_job("backup");
    const char *owner = query((struct control_request){.kind = CONTROL_OWNER, .job = "main/backup"})
                            ->replies[0]
                            .is.owner.owner;
    const char *const first[] = {strcmp(owner, "node-100") == 0 ? "node-100" : "node-101"};
    const char *const second = strcmp(owner, "node-100") == 0 ? "node-101" : "node-100";
    const struct support_replies *got = query((struct control_request){
        .kind = CONTROL_OWNER, .job = "main/backup", .names = first, .name_count = 1});
    assert_string_equal(got->replies[0].is.owner.owner, second);
    assert_int_equal(got->replies[0].is.owner.replica_count, 1);
    static const char *const unknown[] = {"typo"};
    got = query((struct control_request){
        .kind = CONTROL_OWNER, .job = "main/backup", .names = unknown, .name_count = 1});
    assert_int_equal(got->last.exit_status, 4);
    assert_int_equal(got->count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(named_jobs_come_in_order_without_peer_queries),
        SUPPORT_CORE_TEST(deleted_job_reports_only_its_incarnation),
        SUPPORT_CORE_TEST(next_due_time_skips_blackouts),
        SUPPORT_CORE_TEST(failure_on_any_node_counts_until_a_later_success),
        SUPPORT_CORE_TEST(per_node_job_reports_a_failure_on_any_node),
        SUPPORT_CORE_TEST(owner_without_a_given_node_is_predicted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
