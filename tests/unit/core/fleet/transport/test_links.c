// test_links.c - tests peer links: one link per node is used, and a third node relays when there is no direct
// connection.
#include "node/core/fleet/transport/link_monitor.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/relayed_links.h"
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

static void full_queue_is_dropped(void **state)
{
    (void)state;
    static uint8_t piece[60000];
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    size_t sent = 0;
    while (send_probe(&other, bytes_of(piece, sizeof piece)))
        sent += sizeof piece;
    assert_in_range(sent, PATHS_QUEUE_SIZE_MAX - sizeof piece - 4096, PATHS_QUEUE_SIZE_MAX);
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_PROBE), 0);
    assert_true(send_probe(&other, bytes_of_text("again")));
}

static void most_recently_active_link_is_used(void **state)
{
    (void)state;
    const struct node_id other = {{1}};
    struct link *links[3];
    for (uint64_t i = 0; i < COUNT_OF(links); i++) {
        links[i] = links_add(&core->net, 2 * i + 2, false);
        links_set_open(&core->net, links[i], &other);
        links[i]->received_ms = 10 * (i + 1);
        links[i]->is_open = i < 2;
    }
    // The most recently active link is not open yet
    assert_ptr_equal(links_find_node(&core->net, &other), links[1]);
    links[0]->received_ms = 100;
    assert_ptr_equal(links_find_node(&core->net, &other), links[0]);
}

static void link_keeps_no_memory_for_written_output(void **state)
{
    (void)state;
    static uint8_t frame[60000];
    struct link *link = links_add(&core->net, 2, false);
    link->is_connected = true;
    buffer_add(stream_output(&link->stream), frame, sizeof frame);
    links_write(&core->net, link);
    assert_non_null(support_core_next(core, EFFECT_STREAM_SEND));
    assert_int_equal(stream_output(&link->stream)->capacity, 0);
}

static void idle_link_is_closed(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    assert_true(send_probe(&other, bytes_of_text("hello")));
    links_find_node(&core->net, &other)->is_open = true;
    support_core_advance(core, LINKS_IDLE_MS);
    (void)timer_queue_run(&core->net.timers, core->self.now_ms);
    assert_int_equal(core->net.links.count, 1);
    support_core_advance(core, 1);
    (void)timer_queue_run(&core->net.timers, core->self.now_ms);
    assert_int_equal(core->net.links.count, 0);
    assert_true(send_probe(&other, bytes_of_text("hello")));
    support_core_advance(core, LIMIT_HANDSHAKE_MS + 1); // a link that never opened times out sooner
    (void)timer_queue_run(&core->net.timers, core->self.now_ms);
    assert_int_equal(core->net.links.count, 0);
}

// --- relayed links ---

static void advance(int64_t ms)
{
    support_core_advance(core, ms);
    (void)timer_queue_run(&core->net.timers, core->self.now_ms);
}

static void search_until_relays_are_tried(const struct node_id *far)
{
    assert_true(send_probe(far, bytes_of_text("hello")));
    advance(0);
    advance(PATHS_STAGGER_MS);
    assert_int_equal(core->net.links.indexes[LINK_BY_RELAY].count, 0);
    advance(PATHS_STAGGER_MS);
}

static void relayed_link_uses_another_live_node(void **state)
{
    (void)state;
    const struct node_id far = support_core_add_peer(core, OTHER, NULL);
    search_until_relays_are_tried(&far);
    assert_int_equal(core->net.links.indexes[LINK_BY_RELAY].count,
                     0); // no third node is available as a relay
    const struct node_id via = support_core_add_peer(core, OTHER + 1, NULL);
    advance(PATHS_ROUND_MS);
    assert_int_equal(core->net.links.indexes[LINK_BY_RELAY].count, 1);
    struct message_relay relay;
    assert_int_equal(message_relay_decode(support_core_last_sent(core, &via, MESSAGE_RELAY), &relay), 0);
    assert_memory_equal(&relay.to, &far, sizeof far);
    assert_memory_equal(&relay.from, &core->self.id, sizeof far);
    assert_true(relay.is_caller && relay.kind == MESSAGE_RELAY_OPEN && relay.bytes.size > 0);
}

static void more_relays_are_tried_in_each_round(void **state)
{
    (void)state;
    const struct node_id far = support_core_add_peer(core, OTHER, NULL);
    for (uint8_t i = 1; i <= 2 * RELAY_SEARCH_WIDTH; i++)
        (void)support_core_add_peer(core, (uint8_t)(OTHER + i), NULL);
    search_until_relays_are_tried(&far);
    advance(PATHS_ROUND_MS - 1);
    assert_int_equal(core->net.links.indexes[LINK_BY_RELAY].count, RELAY_SEARCH_WIDTH);
    advance(1);
    assert_int_equal(core->net.links.indexes[LINK_BY_RELAY].count, 2 * RELAY_SEARCH_WIDTH);
    // Relayed links get no close notification from a dead relay, so they must time out
    support_core_advance(core, LIMIT_HANDSHAKE_MS + 1);
    (void)timer_queue_run(&core->net.timers, core->self.now_ms);
    assert_int_equal(core->net.links.indexes[LINK_BY_RELAY].count, 0);
}

static void message_outlives_a_failed_dial_until_it_expires(void **state)
{
    (void)state;
    const struct node_id far = support_core_add_peer(core, OTHER, NULL);
    assert_true(send_probe(&far, bytes_of_text("hello")));
    links_close(&core->net, links_find_node(&core->net, &far));
    advance(PATHS_QUEUE_MS - 1);
    assert_int_equal(support_core_count_sent(core, &far, MESSAGE_PROBE), 1);
    assert_int_equal(paths_unreachable_ms(&core->net, &far), PATHS_QUEUE_MS - 1);
    advance(PATHS_ROUND_MS);
    assert_int_equal(support_core_count_sent(core, &far, MESSAGE_PROBE), 0);
    assert_int_equal(timer_expiry_ms(&core->net.timers, &paths_find(&core->net, &far)->timer), UINT64_MAX);
    advance(PATHS_PAUSE_MS); // nothing is known about a node that nobody tries to reach
    assert_int_equal(paths_unreachable_ms(&core->net, &far), 0);
}

static void flood_of_relayed_handshakes_locks_out_only_its_relay(void **state)
{
    (void)state;
    const struct node_id flooder = support_core_add_peer(core, OTHER, NULL);
    const struct node_id honest = support_core_add_peer(core, OTHER + 1, NULL);
    struct message_relay open = {.from = {{1}}, .is_caller = true, .kind = MESSAGE_RELAY_OPEN};
    while (relay_accept(&core->net, &flooder, &open))
        open.channel++;
    assert_int_equal(core->net.links.indexes[LINK_BY_RELAY].count, RELAY_HANDSHAKE_COUNT_MAX);
    assert_non_null(relay_accept(&core->net, &honest, &open));
}

static void slow_direct_link_blocks_links_relayed_over_it(void **state)
{
    (void)state;
    const struct node_id far = support_core_add_peer(core, OTHER, NULL);
    const struct node_id via = support_core_add_peer(core, OTHER + 1, NULL);
    const struct link *relayed = relay_open(&core->net, &far, &via);
    struct link *wire = links_find_node(&core->net, &via);
    assert_false(links_is_full(&core->net, relayed));
    wire->unread_size = LIMIT_STREAM_BURST_SIZE;
    assert_true(links_is_full(&core->net, relayed));
    links_drained(&core->net, wire->id);
    assert_false(links_is_full(&core->net, relayed));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(messages_are_queued_on_one_link),
        SUPPORT_CORE_TEST(full_queue_is_dropped),
        SUPPORT_CORE_TEST(most_recently_active_link_is_used),
        SUPPORT_CORE_TEST(link_keeps_no_memory_for_written_output),
        SUPPORT_CORE_TEST(idle_link_is_closed),
        SUPPORT_CORE_TEST(relayed_link_uses_another_live_node),
        SUPPORT_CORE_TEST(more_relays_are_tried_in_each_round),
        SUPPORT_CORE_TEST(message_outlives_a_failed_dial_until_it_expires),
        SUPPORT_CORE_TEST(flood_of_relayed_handshakes_locks_out_only_its_relay),
        SUPPORT_CORE_TEST(slow_direct_link_blocks_links_relayed_over_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
