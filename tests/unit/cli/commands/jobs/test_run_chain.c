// test_run_chain.c - tests `run --chain` on history rows that a real agent shows only for a moment.
#include "node/cli/commands/jobs/run_chain.h"

#include "node/cli/client/job_graph.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct hash asked_cause;

int __wrap_graph_load(struct graph *graph, struct session *session);
int __wrap_graph_load(struct graph *graph, struct session *session)
{
    static const char *upstream[] = {"default/a"};
    static const struct definition_trigger AFTER = {
        .kind = DEFINITION_AFTER, .outcome = DEFINITION_OUTCOME_OK, .jobs = upstream, .job_count = 1};
    static const struct definition DOWNSTREAM = {.triggers = &AFTER, .trigger_count = 1};
    *graph = (struct graph){.jobs = base_alloc(2, sizeof *graph->jobs), .count = 2};
    graph->jobs[0] = (struct graph_job){.name = session->view.job};
    graph->jobs[1] = (struct graph_job){.name = "default/b", .definition = &DOWNSTREAM};
    return COMMAND_DONE;
}

void __wrap_client_send(struct client *client, const struct control_request *request);
void __wrap_client_send(struct client *client, const struct control_request *request)
{
    asked_cause = request->cause;
    client->reply_count = 0;
}

void __wrap_changes_await(struct client *client, uint64_t since_ms);
void __wrap_changes_await(struct client *client, uint64_t since_ms)
{
    (void)client, (void)since_ms;
}

// Answers each request with the next row given to will_return().
bool __wrap_client_next(struct client *client, enum control_reply_kind kind, struct control_reply *ret_reply);
bool __wrap_client_next(struct client *client, enum control_reply_kind kind, struct control_reply *ret_reply)
{
    if (client->reply_count++)
        return false;
    *ret_reply = (struct control_reply){.kind = kind, .is.run = *mock_ptr_type(const struct control_run *)};
    ret_reply->is.run.cause = asked_cause;
    return true;
}

static void failed_attempt_with_an_unclaimed_retry_does_not_end_a_step(void **state)
{
    (void)state;
    struct session session = {.view.job = "default/a"};
    const struct control_run ok = {.job = "default/b", .status = LEDGER_OK, .node = "", .reason = ""};
    struct control_run failed = ok;
    failed.status = LEDGER_FAILED;
    failed.is_retrying = true;
    will_return(__wrap_client_next, &failed);
    will_return(__wrap_client_next, &ok);
    assert_int_equal(run_chain_follow(&session, &(struct control_run){.status = LEDGER_OK},
                                      &(struct run_request){0}, NULL),
                     COMMAND_DONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(failed_attempt_with_an_unclaimed_retry_does_not_end_a_step),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
