// test_chunk_server.c - tests that each chunk is sent in answer to the request that has asked for it.
#include "node/core/jobs/content/chunk_server.h"
#include "proto/peer/chunk_message.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct support_core *const core = &support_core_fixture;

// Answers the next disk query, and returns the number of the request for which `node` gets the chunk.
static uint64_t serve_next(const struct node_id *node)
{
    const uint64_t id = support_core_next(core, EFFECT_QUERY)->is.query.query;
    const struct event_row row = {.kind = EVENT_ROW_LIST, .is.list = bytes_of_text("chunk")};
    struct chunk_message reply;
    disk_read_on_row(&core->self, id, &row);
    disk_read_on_done(&core->self, id, false, false);
    assert_true(chunk_message_decode(support_core_last_sent(core, node, MESSAGE_CHUNK), &reply));
    return reply.number;
}

static void repeated_read_answers_its_own_request(void **state)
{
    (void)state;
    CLEANUP(buffer_deinit) struct buffer body = {0};
    const struct node_id peer = support_core_add_peer(core, SUPPORT_NODE + 1, NULL);
    struct chunk_wants wants = {0};
    for (uint8_t i = 1; i <= 2; i++)
        wants.items[wants.count++] =
            (struct chunk_message){.number = i, .job = "main/backup", .hash = {{i}}, .size = 100};
    chunk_wants_encode(&wants, &body);
    assert_true(chunk_server_on_want(&core->ledger.contents, &peer, buffer_view(&body)));
    disk_read_on_done(&core->self, support_core_next(core, EFFECT_QUERY)->is.query.query, true, false);
    assert_int_equal(serve_next(&peer), 2);
    support_core_advance(core, 2000);
    support_core_run_timers(core);
    assert_int_equal(serve_next(&peer), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(repeated_read_answers_its_own_request),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
