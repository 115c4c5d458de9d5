// test_bulk_requests.c - tests that commands batch their requests for many jobs and cache verified
// signatures.
#include "tests/unit/support/support_world.h"

#include "node/cli/command.h"
#include "proto/local/control_protocol.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

// The record id does not cover the signature, so corrupting the signature reveals whether the command
// verifies it again.
static void verified_signatures_are_cached(void **state)
{
    struct support_world *world = *state;
    struct buffer *definition = &world->agent.definition;
    uint8_t *signature = definition->data + ENVELOPE_HEADER_SIZE - 4 - SIGNATURE_SIZE;
    char path[128];
    signature[0] ^= 1;
    assert_int_equal(support_world_run(world, "jobs"), COMMAND_FAILED);
    signature[0] ^= 1;
    assert_int_equal(support_world_run(world, "jobs"), COMMAND_DONE);
    signature[0] ^= 1;
    assert_int_equal(support_world_run(world, "jobs"), COMMAND_DONE);
    definition->data[definition->size - 1] ^= 1; // corrupt the signed content
    assert_int_equal(support_world_run(world, "jobs"), COMMAND_FAILED);
    definition->data[definition->size - 1] ^= 1;
    snprintf(path, sizeof path, "%s/proven", world->keys);
    assert_int_equal(truncate(path, 7), 0); // a damaged cache is discarded
    assert_int_equal(support_world_run(world, "jobs"), COMMAND_FAILED);
    signature[0] ^= 1;
    assert_int_equal(support_world_run(world, "jobs"), COMMAND_DONE);
    assert_int_equal(chmod(path, 0666), 0); // a world-writable cache is not trusted
    signature[0] ^= 1;
    assert_int_equal(support_world_run(world, "jobs"), COMMAND_FAILED);
}

static void write_jobs(const struct support_world *world, size_t count)
{
    FILE *file = fopen(world->file, "w");
    fprintf(file, "katydid: 1\njobs:\n");
    for (size_t i = 0; i < count; i++)
        fprintf(file, "  job-%zu: {every: 5m, shell: 'true'}\n", i);
    fclose(file);
}

static void many_jobs_are_fetched_and_sent_in_batches(void **state)
{
    struct support_world *world = *state;
    char line[128];
    snprintf(line, sizeof line, "apply %s --user ops", world->file);
    buffer_clear(&world->agent.definition);
    write_jobs(world, 1);
    assert_int_equal(support_world_run(world, line), COMMAND_DONE);
    unsigned one_count = *world->agent.request_count;
    write_jobs(world, CONTROL_RECORD_COUNT_MAX);
    assert_int_equal(support_world_run(world, line), COMMAND_DONE);
    assert_int_equal(*world->agent.request_count, 2 * one_count);
}

// The agent acknowledges every batch but the last before it is durable, so after an agent restart all batches
// must be sent again.
static void batches_are_resent_after_an_agent_restart(void **state)
{
    struct support_world *world = *state;
    char line[128];
    snprintf(line, sizeof line, "apply %s --user ops", world->file);
    buffer_clear(&world->agent.definition);
    write_jobs(world, 2 * CONTROL_RECORD_COUNT_MAX);
    assert_int_equal(support_world_run(world, line), COMMAND_DONE);
    unsigned count = *world->agent.request_count; // the last two requests are PUTs
    world->agent.drop_at = 2 * count;
    assert_int_equal(support_world_run(world, line), COMMAND_DONE);
    assert_int_equal(*world->agent.request_count, 2 * count + 3);
}

static void unrequested_job_in_reply_fails_apply(void **state)
{
    struct support_world *world = *state;
    char line[128];
    snprintf(line, sizeof line, "apply %s --user ops", world->file);
    write_jobs(world, 2);
    // The agent returns the unrequested job `tick`
    assert_int_equal(support_world_run(world, line), COMMAND_FAILED);
    struct buffer put = support_world_take_put(world);
    assert_int_equal(put.size, 0);
    buffer_deinit(&put);
    support_world_definition(&world->operator_, "job-1", &world->agent.definition);
    world->agent.job = "main/job-1";
    assert_int_equal(support_world_run(world, line), COMMAND_DONE);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, support_world_set_up, support_world_tear_down)
    const struct CMUnitTest tests[] = {
        TEST(verified_signatures_are_cached),
        TEST(many_jobs_are_fetched_and_sent_in_batches),
        TEST(batches_are_resent_after_an_agent_restart),
        TEST(unrequested_job_in_reply_fails_apply),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
