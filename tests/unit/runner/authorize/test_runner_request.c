// test_runner_request.c - tests run requests that override the command: who may sign them and how the real
// runner applies them.
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "crdt/job_table.h"
#include "crdt/scope_match.h"
#include "node/os/clock.h"
#include "proto/record/transient_job.h"
#include "tests/unit/support/runner/support_attack.h"

static const char *const WORDS[] = {"other"};
static const char *const VARIABLES[] = {"MODE=full"};

static struct run_request plain_request(const struct support_runner *runner)
{
    struct run_request request = {.action = RUN_REQUEST_RUN,
                                  .namespace_name = "main",
                                  .name = "job",
                                  .incarnation = 1,
                                  .not_before_ms = clock_wall_ms() - 1000,
                                  .not_after_ms = clock_wall_ms() + 600000,
                                  .stamp = support_attack_stamp(),
                                  .authority_number = authority_log_get_head(&runner->trust.log).number};
    clock_entropy(request.random, sizeof request.random);
    return request;
}

static struct run_request override_request(const struct support_runner *runner)
{
    struct run_request request = plain_request(runner);
    memcpy(request.user, runner->user, sizeof request.user);
    request.has_arguments = true;
    request.arguments = WORDS;
    request.argument_count = 1;
    request.variables = VARIABLES;
    request.variable_count = 1;
    return request;
}

// Signs the request, sends it to the runner and points `start` at it. Returns true if the runner accepts it,
// and asserts that the record table agrees.
static bool submit(struct support_runner *runner, uint8_t by, struct run_request request,
                   struct frame_start *start)
{
    const struct envelope_signer signer = support_signer(&runner->trust.fleet, by);
    struct buffer envelope = {0};
    struct table table;
    struct record_id id = support_sign_run_request(&signer, &request, &envelope);
    *start = (struct frame_start){.definition = start->definition,
                                  .trigger = FRAME_TRIGGER_MANUAL,
                                  .cause = FRAME_MANUAL,
                                  .attempt = 1,
                                  .generation = 1,
                                  .cause_record = id.hash};
    bool is_accepted = support_runner_feed(runner, buffer_view(&envelope));
    table_init(&table);
    assert_int_equal(table_add(&table, &runner->trust.log, buffer_view(&envelope), &id) == 0, is_accepted);
    table_deinit(&table);
    buffer_deinit(&envelope);
    return is_accepted;
}

static void grant_carol(struct support_runner *runner, const struct scope *scope)
{
    assert_true(support_attack_entry(runner, support_operator(SUPPORT_CAROL, scope)));
}

static struct scope only_action(const char *const *action)
{
    struct scope scope = support_scope_all();
    scope.actions = action;
    scope.action_count = 1;
    return scope;
}

static void trigger_only_key_cannot_override_the_command(void **state)
{
    static const char *const trigger[] = {SCOPE_TRIGGER}, *const define[] = {SCOPE_DEFINE};
    struct support_runner *runner = *state;
    struct frame_start start = support_attack_define_plain(runner, "job");
    struct scope scope = only_action(trigger);
    grant_carol(runner, &scope);
    assert_true(submit(runner, SUPPORT_CAROL, plain_request(runner), &start));
    support_attack_started(runner, &start);
    struct run_request request = override_request(runner);
    assert_false(submit(runner, SUPPORT_CAROL, request, &start));
    assert_int_equal(support_runner_try(runner, &start)->kind, FRAME_NEED);
    request.user[0] = 0; // disguise the override as a plain request
    assert_false(submit(runner, SUPPORT_CAROL, request, &start));
    scope = only_action(define);
    grant_carol(runner, &scope);
    assert_false(submit(runner, SUPPORT_CAROL, override_request(runner), &start));
    scope = support_scope_all();
    grant_carol(runner, &scope);
    assert_true(submit(runner, SUPPORT_CAROL, override_request(runner), &start));
    scope = only_action(trigger); // the permission is withdrawn before the run starts
    grant_carol(runner, &scope);
    support_attack_denied(runner, &start, 2, "the signer's permissions do not allow this");
}

static void expired_transient_job_is_denied(void **state)
{
    struct support_runner *runner = *state;
    const int64_t hour_ms = 3600000;
    struct run_request request = plain_request(runner);
    transient_name(TRANSIENT_EXEC, 1, clock_wall_ms() - 2 * hour_ms, request.name);
    struct definition definition = support_runner_definition(runner, request.name, "true");
    definition.trigger_count = 0;
    struct frame_start start = support_attack_define(runner, &definition);
    assert_true(submit(runner, SUPPORT_ALICE, request, &start));
    support_attack_denied(runner, &start, 1, "deleted");
}

static void trigger_only_key_cannot_start_a_transient_job(void **state)
{
    static const char *const trigger[] = {SCOPE_TRIGGER};
    struct support_runner *runner = *state;
    const struct scope scope = only_action(trigger);
    grant_carol(runner, &scope);
    struct run_request request = plain_request(runner);
    transient_name(TRANSIENT_EXEC, 1, clock_wall_ms() + TRANSIENT_KEEP_MS, request.name);
    struct definition definition = support_runner_definition(runner, request.name, "true");
    definition.trigger_count = 0;
    struct frame_start start = support_attack_define(runner, &definition);
    assert_true(submit(runner, SUPPORT_CAROL, request, &start));
    support_attack_denied(runner, &start, 2, "permissions do not allow");
}

static void only_an_unrestricted_key_defines_or_starts_an_upgrade(void **state)
{
    static const char *const namespaces[] = {"main"};
    struct support_runner *runner = *state;
    const struct envelope_signer carol = support_signer(&runner->trust.fleet, SUPPORT_CAROL);
    struct scope scope = support_scope_all();
    scope.namespaces = namespaces;
    grant_carol(runner, &scope);
    struct definition definition = support_runner_definition(runner, "plain", "true");
    definition.authority_number = authority_log_get_head(&runner->trust.log).number;
    support_runner_define(runner, &carol, &definition);
    assert_true(runner->got.frame.ok);
    strcpy(definition.name, "job");
    definition.is_upgrade = true;
    support_runner_define(runner, &carol, &definition);
    assert_false(runner->got.frame.ok);
    struct frame_start start = support_attack_define(runner, &definition);
    assert_true(submit(runner, SUPPORT_CAROL, plain_request(runner), &start));
    support_attack_denied(runner, &start, 2, "permissions do not allow");
    assert_true(submit(runner, SUPPORT_ALICE, plain_request(runner), &start));
    support_attack_started(runner, &start);
}

static void user_and_node_have_to_be_in_scope(void **state)
{
    static const char *const www[] = {"www"};
    static const struct label web[] = {{"role", "web"}};
    struct support_runner *runner = *state;
    struct frame_start start = support_attack_define_plain(runner, "job");
    struct scope scope = support_scope_all();
    scope.users = www;
    grant_carol(runner, &scope);
    struct run_request request = override_request(runner);
    assert_false(submit(runner, SUPPORT_CAROL, request, &start));
    snprintf(request.user, sizeof request.user, "www");
    assert_true(submit(runner, SUPPORT_CAROL, request, &start));
    support_attack_denied(runner, &start, 2, "for user www");
    scope = support_scope_all();
    scope.labels = (struct labels){web, 1};
    grant_carol(runner, &scope);
    assert_true(submit(runner, SUPPORT_CAROL, override_request(runner), &start));
    support_attack_denied(runner, &start, 2, "permissions do not allow");
}

static void the_policy_sees_the_command_as_it_will_run(void **state)
{
    struct support_runner *runner = *state;
    FILE *file = fopen(runner->policy, "w");
    fputs("deny command /bin/sh -c true /bin/sh other\n", file);
    fclose(file);
    assert_int_equal(chmod(runner->policy, 0600), 0);
    support_runner_stop(runner, SIGKILL);
    support_runner_start(runner);
    struct frame_start start = support_attack_define_plain(runner, "job");
    struct run_request request = override_request(runner);
    assert_true(submit(runner, SUPPORT_ALICE, request, &start));
    support_attack_denied(runner, &start, 2, "policy: denied by line 1");
    request.argument_count = 0;
    assert_true(submit(runner, SUPPORT_ALICE, request, &start));
    support_attack_started(runner, &start);
}

static void invalid_overrides_are_malformed(void **state)
{
    static const char *const bad[][2] = {
        {"A=1", "KATYDID_JOB=x"}, {"A=1", "A=2"}, {"A=1", "B"}, {"A=1", "=2"}};
    static char large[RUN_REQUEST_OVERRIDE_SIZE_MAX];
    struct support_runner *runner = *state;
    struct frame_start start = {0};
    struct run_request request = override_request(runner);
    request.variable_count = 2;
    for (size_t i = 0; i < COUNT_OF(bad); i++) {
        request.variables = bad[i];
        assert_false(submit(runner, SUPPORT_ALICE, request, &start));
    }
    const char *const words[] = {memset(large, 'x', sizeof large - 1)};
    request = override_request(runner);
    request.arguments = words;
    assert_false(submit(runner, SUPPORT_ALICE, request, &start));
    request.variable_count = 0;
    assert_true(submit(runner, SUPPORT_ALICE, request, &start));
    request.from_ms = request.until_ms = 1000;
    assert_false(submit(runner, SUPPORT_ALICE, request, &start));
}

// Older builds would skip the override fields, so an override uses an action above RUN_REQUEST_EMIT, which
// they reject.
static void override_is_encoded_as_a_separate_action(void **state)
{
    struct run_request request = override_request(*state);
    struct buffer body = {0};
    struct arena arena = {0};
    run_request_encode(&request, &body);
    // Field 2 (the action) follows field 1 (the random bytes)
    uint8_t *action = body.data + 2 + sizeof request.random;
    assert_int_equal(action[0], 2 << 3);
    assert_true(action[1] > RUN_REQUEST_EMIT);
    action[1] = RUN_REQUEST_RUN;
    assert_int_equal(run_request_decode(buffer_view(&body), &arena, &request), CHANGE_MALFORMED);
    arena_deinit(&arena);
    buffer_deinit(&body);
}

int main(int argc, char **argv)
{
    if (support_runner_relay(argc, argv))
        return 0;
#define TEST(name) cmocka_unit_test_setup_teardown(name, support_runner_set_up, support_runner_tear_down)
    const struct CMUnitTest tests[] = {
        TEST(trigger_only_key_cannot_override_the_command),
        TEST(user_and_node_have_to_be_in_scope),
        TEST(the_policy_sees_the_command_as_it_will_run),
        TEST(invalid_overrides_are_malformed),
        TEST(override_is_encoded_as_a_separate_action),
        TEST(expired_transient_job_is_denied),
        TEST(trigger_only_key_cannot_start_a_transient_job),
        TEST(only_an_unrestricted_key_defines_or_starts_an_upgrade),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
