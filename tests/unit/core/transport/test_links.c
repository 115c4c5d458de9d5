// test_links.c - tests peer links: one link per node is used, and a third node relays when there is no direct
// connection.
#include "node/core/transport/links.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_core *const core = &support_core_fixture;

static bool send_probe(const struct node_id *to, struct bytes body)
{
    return links_send(&core->net, to, MESSAGE_PROBE, body);
}

static void messages_are_queued_on_one_link(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL), stranger = {{1}};
    assert_false(send_probe(&stranger, bytes_of_text("hello")));
    assert_true(send_probe(&other, bytes_of_text("hello")));
    assert_true(send_probe(&other, bytes_of_text("you")));
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_PROBE), 2);
    const struct effect *open = support_core_next(core, EFFECT_STREAM_OPEN);
    assert_int_equal(open->is.stream.to.ip[3], OTHER);
    assert_int_equal(open->is.stream.stream % 2, 1);
    assert_null(support_core_next(core, EFFECT_STREAM_OPEN));
}

static void link_with_full_queue_is_closed(void **state)
{
    (void)state;
    static uint8_t piece[60000];
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    size_t sent = 0;
    while (send_probe(&other, bytes_of(piece, sizeof piece)))
        sent += sizeof piece;
    assert_in_range(sent, LINKS_WAITING_BYTES_MAX - sizeof piece - 1024, LINKS_WAITING_BYTES_MAX);
    assert_int_equal(core->net.links.count, 0);
    assert_non_null(support_core_next(core, EFFECT_STREAM_CLOSE));
    assert_true(send_probe(&other, bytes_of_text("again"))); // opens a new link
}

static void most_recently_active_link_is_used(void **state)
{
    (void)state;
    const struct node_id other = {{1}};
    struct link *links[3];
    for (uint64_t i = 0; i < COUNT_OF(links); i++) {
        links[i] = links_add(&core->net, 2 * i + 2, false);
        links[i]->node = other;
        links[i]->received_ms = 10 * (i + 1);
        links[i]->is_open = i < 2;
    }
    // The most recently active link is not open yet
    assert_ptr_equal(links_find_node(&core->net, &other), links[1]);
    links[0]->received_ms = 100;
    assert_ptr_equal(links_find_node(&core->net, &other), links[0]);
}

static void idle_link_is_closed(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    assert_true(send_probe(&other, bytes_of_text("hello")));
    links_find_node(&core->net, &other)->is_open = true;
    support_core_advance(core, LINKS_IDLE_MS);
    links_tick(&core->net);
    assert_int_equal(core->net.links.count, 1);
    support_core_advance(core, 1);
    links_tick(&core->net);
    assert_int_equal(core->net.links.count, 0);
    assert_true(send_probe(&other, bytes_of_text("hello")));
    support_core_advance(core, LIMIT_HANDSHAKE_MS + 1); // a link that never opened times out sooner
    links_tick(&core->net);
    assert_int_equal(core->net.links.count, 0);
}

// --- relayed links ---

static void relayed_link_uses_another_live_node(void **state)
{
    (void)state;
    const struct node_id far = support_core_add_peer(core, OTHER, NULL);
    links_try_detour(&core->net, &far);
    assert_int_equal(links_count_detours(&core->net), 0); // no third node is available as a relay
    const struct node_id via = support_core_add_peer(core, OTHER + 1, NULL);
    links_try_detour(&core->net, &far);
    assert_int_equal(links_count_detours(&core->net), 1);
    struct message_detour detour;
    assert_int_equal(message_detour_decode(support_core_last_sent(core, &via, MESSAGE_DETOUR), &detour), 0);
    assert_memory_equal(&detour.to, &far, sizeof far);
    assert_memory_equal(&detour.from, &core->self.id, sizeof far);
    assert_true(detour.is_caller && detour.bytes.size > 0);
}

static void second_relay_is_tried_only_after_a_delay(void **state)
{
    (void)state;
    const struct node_id far = support_core_add_peer(core, OTHER, NULL);
    (void)support_core_add_peer(core, OTHER + 1, NULL);
    links_try_detour(&core->net, &far);
    support_core_advance(core, LINKS_DETOUR_RETRY_MS - 1);
    links_try_detour(&core->net, &far);
    assert_int_equal(links_count_detours(&core->net), 1);
    support_core_advance(core, 1);
    links_try_detour(&core->net, &far);
    assert_int_equal(links_count_detours(&core->net), 2);
    // Relayed links get no close notification, so they must time out
    support_core_advance(core, LINKS_DETOUR_SILENT_MS + 1);
    links_tick(&core->net);
    assert_int_equal(links_count_detours(&core->net), 0);
}

static void slow_direct_link_blocks_links_relayed_over_it(void **state)
{
    (void)state;
    const struct node_id far = support_core_add_peer(core, OTHER, NULL);
    const struct node_id via = support_core_add_peer(core, OTHER + 1, NULL);
    links_try_detour(&core->net, &far);
    const struct link *detour = links_find_node(&core->net, &far);
    struct link *wire = links_find_node(&core->net, &via);
    assert_false(links_is_full(&core->net, detour));
    wire->unread_size = LIMIT_STREAM_BURST_SIZE;
    assert_true(links_is_full(&core->net, detour));
    links_drained(&core->net, wire->id);
    assert_false(links_is_full(&core->net, detour));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(messages_are_queued_on_one_link),
        SUPPORT_CORE_TEST(link_with_full_queue_is_closed),
        SUPPORT_CORE_TEST(most_recently_active_link_is_used),
        SUPPORT_CORE_TEST(idle_link_is_closed),
        SUPPORT_CORE_TEST(relayed_link_uses_another_live_node),
        SUPPORT_CORE_TEST(second_relay_is_tried_only_after_a_delay),
        SUPPORT_CORE_TEST(slow_direct_link_blocks_links_relayed_over_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
