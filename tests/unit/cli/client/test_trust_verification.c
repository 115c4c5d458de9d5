// test_trust_verification.c - runs CLI commands against a malicious agent. Records that no pinned key signed
// must be neither shown nor edited.
#include "tests/unit/support/support_world.h"

#include "node/cli/client/sign.h"
#include "node/cli/client/trust_verification.h"
#include "node/cli/command.h"
#include "node/os/clock.h"
#include "proto/local/control_protocol.h"
#include "tests/unit/support/support_table.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static void honest_agent_is_trusted(void **state)
{
    struct support_world *world = *state;
    assert_int_equal(support_world_run(world, "show tick"), COMMAND_DONE);
    assert_int_equal(support_world_run(world, "show tick --json"), COMMAND_DONE);
    assert_int_equal(support_world_run(world, "jobs"), COMMAND_DONE);
    assert_int_equal(support_world_run(world, "export"), COMMAND_DONE);
    assert_int_equal(support_world_run(world, "next tick --count 2"), COMMAND_DONE);
    assert_int_equal(support_world_run(world, "key list"), COMMAND_DONE);
    assert_int_equal(support_world_run(world, "pause tick"), COMMAND_DONE);
    struct buffer put = support_world_take_put(world);
    assert_true(put.size > 0);
    buffer_deinit(&put);
}

static void definition_outlives_the_reply(void **state)
{
    struct support_world *world = *state;
    CLEANUP(support_table_deinit) struct support_table fixture = {0};
    CLEANUP(trust_close_definition) struct trust_definition opened = {0};
    CLEANUP(buffer_deinit) struct buffer body = {0};
    support_table_init(&fixture);
    CLEANUP(support_record_deinit)
    struct support_record reply = support_define(&fixture, &fixture.alice, "job", 1, 1);
    const struct trust trust = {.log = fixture.trust.log, .cache = signature_cache_open(world->keys)};
    assert_int_equal(trust_open_definition(&trust, "main/job", buffer_view(&reply.envelope), &opened),
                     COMMAND_DONE);
    memset(reply.envelope.data, 0, reply.envelope.size);
    definition_encode(&opened.definition, &body);
    assert_true(bytes_equal(opened.body, buffer_view(&body)));
    signature_cache_close(trust.cache);
}

static void tampered_definition_is_not_shown(void **state)
{
    struct support_world *world = *state;
    struct buffer *definition = &world->agent.definition;
    for (size_t i = 1; i <= definition->size; i += 17) {
        definition->data[definition->size - i] ^= 1;
        assert_int_equal(support_world_run(world, "show tick"), COMMAND_FAILED);
        definition->data[definition->size - i] ^= 1;
    }
    assert_int_equal(support_world_run(world, "show tick"), COMMAND_DONE);
}

static void definition_by_unknown_signer_is_not_shown(void **state)
{
    struct support_world *world = *state;
    support_world_definition(&world->stranger, "tick", &world->agent.definition);
    assert_int_equal(support_world_run(world, "show tick"), COMMAND_FAILED);
    assert_int_equal(support_world_run(world, "jobs"), COMMAND_FAILED);
    assert_int_equal(support_world_run(world, "export"), COMMAND_FAILED);
    assert_int_equal(support_world_run(world, "edit tick"), COMMAND_FAILED);
    assert_int_equal(support_world_run(world, "next tick"), COMMAND_FAILED);
    struct buffer put = support_world_take_put(world);
    assert_int_equal(put.size, 0);
    buffer_deinit(&put);
    assert_int_equal(support_world_run(world, "graph"), COMMAND_DONE);
    assert_int_equal(support_world_run(world, "rm tick"), COMMAND_DONE); // it needs only the name
    put = support_world_take_put(world);
    assert_true(put.size && put.data[0] == ENVELOPE_DELETE);
    buffer_deinit(&put);
}

static void definition_of_another_job_is_rejected(void **state)
{
    struct support_world *world = *state;
    support_world_definition(&world->operator_, "tock", &world->agent.definition);
    assert_int_equal(support_world_run(world, "show tick"), COMMAND_FAILED);
    world->agent.job = "main/tock";
    assert_int_equal(support_world_run(world, "show tick"), COMMAND_FAILED);
    assert_int_equal(support_world_run(world, "show tock"), COMMAND_DONE);
}

static void a_definition_out_of_its_signers_scope_is_not_shown(void **state)
{
    struct support_world *world = *state;
    buffer_clear(&world->agent.authority[1]);
    support_world_operator(world, &world->operator_, "lab", &world->agent.authority[1]);
    assert_int_equal(support_world_run(world, "show tick"), COMMAND_FAILED);
}

static void a_conflict_is_shown_only_when_an_operator_signed_it(void **state)
{
    struct support_world *world = *state;
    support_world_definition(&world->operator_, "tick", &world->agent.conflict);
    assert_int_equal(support_world_run(world, "show tick"), COMMAND_DONE);
    assert_int_equal(support_world_run(world, "show tick --json"), COMMAND_DONE);
    support_world_definition(&world->stranger, "tick", &world->agent.conflict);
    assert_int_equal(support_world_run(world, "show tick"), COMMAND_FAILED);
    assert_int_equal(support_world_run(world, "show tick --json"), COMMAND_FAILED);
}

static void a_resume_names_the_pauses_it_has_seen(void **state)
{
    struct support_world *world = *state;
    struct envelope envelope;
    struct arena arena = {0};
    struct pause resume;
    struct hash id = support_world_pause(&world->operator_, "tick", &world->agent.pause);
    assert_int_equal(support_world_run(world, "show tick"), COMMAND_DONE);
    // Refused because the job is paused
    assert_int_equal(support_world_run(world, "run tick"), COMMAND_FAILED);
    assert_int_equal(support_world_run(world, "resume tick"), COMMAND_DONE);
    struct buffer put = support_world_take_put(world);
    assert_int_equal(envelope_parse(buffer_view(&put), &envelope), 0);
    assert_int_equal(pause_decode(envelope.body, &arena, &resume), 0);
    assert_int_equal(resume.lift_count, 1);
    assert_memory_equal(&resume.lifts[0], &id, sizeof id);
    arena_deinit(&arena);
    buffer_deinit(&put);
}

static void invalid_pause_is_not_lifted(void **state)
{
    struct support_world *world = *state;
    support_world_pause(&world->stranger, "tick", &world->agent.pause);
    assert_int_equal(support_world_run(world, "resume tick"), COMMAND_FAILED);
    support_world_pause(&world->operator_, "tock", &world->agent.pause);
    assert_int_equal(support_world_run(world, "resume tick"), COMMAND_FAILED);
    struct buffer put = support_world_take_put(world);
    assert_int_equal(put.size, 0);
    buffer_deinit(&put);
}

static void agent_of_another_fleet_is_rejected(void **state)
{
    struct support_world *world = *state;
    buffer_clear(&world->agent.authority[0]);
    buffer_clear(&world->agent.authority[1]);
    support_world_genesis(world, &world->agent.authority[0]);
    support_world_operator(world, &world->operator_, "*", &world->agent.authority[1]);
    support_world_definition(&world->operator_, "tick", &world->agent.definition);
    assert_int_equal(support_world_run(world, "show tick"), COMMAND_FAILED);
    assert_int_equal(support_world_run(world, "pause tick"), COMMAND_FAILED);
}

static void agent_without_genesis_is_rejected(void **state)
{
    struct support_world *world = *state;
    world->agent.authority_count = 0;
    assert_int_equal(support_world_run(world, "jobs"), COMMAND_FAILED);
}

static void an_authority_log_cannot_grow_shorter(void **state)
{
    struct support_world *world = *state;
    assert_int_equal(support_world_run(world, "jobs"), COMMAND_DONE); // the CLI has now seen entry 1
    world->agent.authority_count = 1;
    support_world_definition(&world->operator_, "tick", &world->agent.definition);
    assert_int_equal(support_world_run(world, "jobs"), COMMAND_FAILED);
    world->agent.authority_count = 2;
    assert_int_equal(support_world_run(world, "jobs"), COMMAND_DONE);
    buffer_clear(&world->agent.authority[1]);
    support_world_operator(world, &world->stranger, "*", &world->agent.authority[1]); // a conflicting entry 1
    assert_int_equal(support_world_run(world, "key list"), COMMAND_FAILED);
}

static void forged_authority_entry_is_rejected(void **state)
{
    struct support_world *world = *state;
    struct keystore_key root = world->root;
    world->root = world->stranger;
    buffer_clear(&world->agent.authority[1]);
    support_world_operator(world, &world->stranger, "*", &world->agent.authority[1]);
    world->root = root;
    assert_int_equal(support_world_run(world, "key list"), COMMAND_FAILED);
}

static void nothing_is_signed_when_the_clocks_are_apart(void **state)
{
    struct support_world *world = *state;
    static const int64_t OFFSETS[] = {-61000, 61000, 3600000};
    for (size_t i = 0; i < COUNT_OF(OFFSETS); i++) {
        world->agent.clock_offset_ms = OFFSETS[i];
        assert_int_equal(support_world_run(world, "pause tick"), COMMAND_FAILED);
    }
    world->agent.clock_offset_ms = 50000;
    assert_int_equal(support_world_run(world, "pause tick"), COMMAND_DONE);
}

static void a_stamp_is_above_what_the_agent_has_seen(void **state)
{
    struct support_world *world = *state;
    struct envelope envelope;
    struct arena arena = {0};
    struct pause pause;
    world->agent.clock_offset_ms = 50000;
    int64_t before_ms = clock_wall_ms();
    assert_int_equal(support_world_run(world, "pause tick --note why"), COMMAND_DONE);
    struct buffer put = support_world_take_put(world);
    assert_int_equal(envelope_parse(buffer_view(&put), &envelope), 0);
    assert_int_equal(envelope.kind, ENVELOPE_PAUSE);
    assert_int_equal(pause_decode(envelope.body, &arena, &pause), 0);
    assert_true(stamp_wall_ms(pause.stamp) >= before_ms + 50000);
    assert_string_equal(pause.note, "why");
    assert_int_equal(pause.authority_number, 1);
    arena_deinit(&arena);
    buffer_deinit(&put);
}

static void new_job_is_signed_with_all_its_options(void **state)
{
    struct support_world *world = *state;
    struct envelope envelope;
    struct record_id id;
    struct arena arena = {0};
    struct definition definition;
    buffer_clear(&world->agent.definition);
    assert_int_equal(
        support_world_run(
            world, "add tick --every 5m --user ops --retry 3 --retry-delay 10s --where role=x -- ls -l"),
        COMMAND_DONE);
    struct buffer put = support_world_take_put(world);
    assert_int_equal(envelope_parse(buffer_view(&put), &envelope), 0);
    assert_int_equal(envelope_verify(&envelope, &world->fleet, &world->operator_.public_key, &id), 0);
    assert_int_equal(definition_decode(envelope.body, &arena, &definition), 0);
    assert_string_equal(definition.namespace_name, "main");
    assert_string_equal(definition.user, "ops");
    assert_string_equal(definition.argv[1], "-l");
    assert_string_equal(labels_find(&definition.where, "role"), "x");
    assert_int_equal(definition.retry_times, 3);
    assert_int_equal(definition.retry_delay_ms, 10000);
    assert_true(definition.incarnation == 1 && definition.version == 1 && definition.schedule_version == 1);
    arena_deinit(&arena);
    buffer_deinit(&put);
}

static void a_job_that_exists_is_not_added_again(void **state)
{
    struct support_world *world = *state;
    assert_int_equal(support_world_run(world, "add tick --every 5m --user ops -- ls"), COMMAND_FAILED);
    struct buffer put = support_world_take_put(world);
    assert_int_equal(put.size, 0);
    buffer_deinit(&put);
}

static void bad_options_of_add_are_usage_errors(void **state)
{
    struct support_world *world = *state;
    static const char *const LINES[] = {
        "add tick --every 5m --user ops",
        "add tick --every 0s --user ops -- ls",
        "add tick --every 5 --user ops -- ls",
        "add tick --every 99999999999d --user ops -- ls",
        "add tick --cron x --user ops -- ls",
        "add tick --every 5m --zone Mars/X --user ops -- ls",
        "add tick --every 5m --shell x --user ops -- ls",
        "add tick --every 5m --where role --user ops -- ls",
        "add tick --every 5m --retry-delay 5s --user ops -- ls",
        "add tick --every 5m --user a:b -- ls",
        "add ti/ck/x --every 5m --user ops -- ls",
        "add tick --every 5m --busy sometimes --user ops -- ls",
        "add tick extra --every 5m --user ops -- ls",
    };
    for (size_t i = 0; i < COUNT_OF(LINES); i++) {
        if (support_world_run(world, LINES[i]) != COMMAND_USAGE)
            fail_msg("unexpectedly accepted: %s", LINES[i]);
    }
}

static void an_absent_job_is_not_found(void **state)
{
    struct support_world *world = *state;
    buffer_clear(&world->agent.definition);
    assert_int_equal(support_world_run(world, "show tick"), COMMAND_NOT_FOUND);
    assert_int_equal(support_world_run(world, "pause tick"), COMMAND_NOT_FOUND);
    assert_int_equal(support_world_run(world, "rm tick"), COMMAND_NOT_FOUND);
}

static void without_an_operator_key_nothing_is_signed(void **state)
{
    struct support_world *world = *state;
    char path[128];
    snprintf(path, sizeof path, "%s/%s", world->keys, KEYSTORE_OPERATOR_FILE);
    assert_int_equal(rename(path, world->pipe), 0);
    assert_int_equal(support_world_run(world, "pause tick"), COMMAND_FAILED);
    assert_int_equal(support_world_run(world, "show tick"), COMMAND_DONE); // read-only commands need no key
}

static void agent_closing_the_connection_is_an_error(void **state)
{
    struct support_world *world = *state;
    world->agent.is_silent = true;
    assert_int_equal(support_world_run(world, "status"), COMMAND_FAILED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(honest_agent_is_trusted, support_world_set_up,
                                        support_world_tear_down),
        cmocka_unit_test_setup_teardown(definition_outlives_the_reply, support_world_set_up,
                                        support_world_tear_down),
        cmocka_unit_test_setup_teardown(tampered_definition_is_not_shown, support_world_set_up,
                                        support_world_tear_down),
        cmocka_unit_test_setup_teardown(definition_by_unknown_signer_is_not_shown, support_world_set_up,
                                        support_world_tear_down),
        cmocka_unit_test_setup_teardown(definition_of_another_job_is_rejected, support_world_set_up,
                                        support_world_tear_down),
        cmocka_unit_test_setup_teardown(a_definition_out_of_its_signers_scope_is_not_shown,
                                        support_world_set_up, support_world_tear_down),
        cmocka_unit_test_setup_teardown(a_conflict_is_shown_only_when_an_operator_signed_it,
                                        support_world_set_up, support_world_tear_down),
        cmocka_unit_test_setup_teardown(a_resume_names_the_pauses_it_has_seen, support_world_set_up,
                                        support_world_tear_down),
        cmocka_unit_test_setup_teardown(invalid_pause_is_not_lifted, support_world_set_up,
                                        support_world_tear_down),
        cmocka_unit_test_setup_teardown(agent_of_another_fleet_is_rejected, support_world_set_up,
                                        support_world_tear_down),
        cmocka_unit_test_setup_teardown(agent_without_genesis_is_rejected, support_world_set_up,
                                        support_world_tear_down),
        cmocka_unit_test_setup_teardown(an_authority_log_cannot_grow_shorter, support_world_set_up,
                                        support_world_tear_down),
        cmocka_unit_test_setup_teardown(forged_authority_entry_is_rejected, support_world_set_up,
                                        support_world_tear_down),
        cmocka_unit_test_setup_teardown(nothing_is_signed_when_the_clocks_are_apart, support_world_set_up,
                                        support_world_tear_down),
        cmocka_unit_test_setup_teardown(a_stamp_is_above_what_the_agent_has_seen, support_world_set_up,
                                        support_world_tear_down),
        cmocka_unit_test_setup_teardown(new_job_is_signed_with_all_its_options, support_world_set_up,
                                        support_world_tear_down),
        cmocka_unit_test_setup_teardown(a_job_that_exists_is_not_added_again, support_world_set_up,
                                        support_world_tear_down),
        cmocka_unit_test_setup_teardown(bad_options_of_add_are_usage_errors, support_world_set_up,
                                        support_world_tear_down),
        cmocka_unit_test_setup_teardown(an_absent_job_is_not_found, support_world_set_up,
                                        support_world_tear_down),
        cmocka_unit_test_setup_teardown(without_an_operator_key_nothing_is_signed, support_world_set_up,
                                        support_world_tear_down),
        cmocka_unit_test_setup_teardown(agent_closing_the_connection_is_an_error, support_world_set_up,
                                        support_world_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
