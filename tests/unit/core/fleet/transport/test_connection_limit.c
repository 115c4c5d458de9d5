// test_connection_limit.c - tests that no peer can lock out others by opening many connections.
#include "node/core/fleet/transport/connection_limit.h"
#include "node/core/fleet/transport/socket_budget.h"
#include "proto/transport/datagram_handshake_and_cipher.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1 };
enum { SHARE = 64, PER_SOURCE = 16, PEER_COUNT = 224 }; // with the smallest budget

static struct support_core *const core = &support_core_fixture;
static uint64_t last_id;
static const struct node_id PEER = {{1}};

static struct link *accept_from(struct address peer)
{
    struct link *link = links_add(&core->net, last_id += 2, false);
    link->peer = peer;
    connection_limit_accepted(&core->net, link);
    return link;
}

static struct address ip4(uint8_t network, uint8_t host)
{
    return (struct address){.ip = {10, 0, network, host}, .ip_size = 4, .port = 1000};
}

static struct address ip6(uint8_t network, uint8_t host)
{
    return (struct address){.ip = {0x20, 1, [7] = network, [15] = host}, .ip_size = 16, .port = 1000};
}

static struct link *authenticate(const struct node_id *node)
{
    struct link *link = links_add(&core->net, last_id += 2, false);
    links_set_open(&core->net, link, node);
    support_core_advance(core, 1);
    link->used_ms = core->self.now_ms;
    connection_limit_authenticated(&core->net, link);
    return link;
}

static void per_source_limit_evicts_the_oldest(void **state)
{
    (void)state;
    const uint64_t other = accept_from(ip4(2, 1))->id, first = accept_from(ip4(1, 1))->id;
    for (int i = 1; i < PER_SOURCE; i++)
        (void)accept_from(ip4(1, 1));
    assert_non_null(links_find(&core->net, first));
    const uint64_t newest = accept_from(ip4(1, 1))->id;
    assert_null(links_find(&core->net, first));
    assert_non_null(links_find(&core->net, newest));
    assert_non_null(links_find(&core->net, other));
    assert_int_equal(support_core_next(core, EFFECT_STREAM_CLOSE)->is.stream.stream, first);
}

static void ipv6_network_counts_as_one_source(void **state)
{
    (void)state;
    for (int i = 0; i < 2 * PER_SOURCE; i++)
        (void)accept_from(ip6(1, (uint8_t)i));
    assert_int_equal(core->net.links.count, PER_SOURCE);
    (void)accept_from(ip6(2, 1));
    assert_int_equal(core->net.links.count, PER_SOURCE + 1);
}

static void unknown_addresses_are_evicted_first(void **state)
{
    (void)state;
    (void)support_core_add_peer(core, OTHER, NULL);
    const struct address member = {.ip = {192, 0, 2, OTHER}, .ip_size = 4, .port = 4711};
    const uint64_t first = accept_from(member)->id;
    for (int i = 0; i < 3 * SHARE; i++)
        (void)accept_from(ip4((uint8_t)i, 1));
    assert_int_equal(core->net.links.count, SHARE);
    assert_non_null(links_find(&core->net, first));
}

static void outgoing_connections_are_not_counted(void **state)
{
    (void)state;
    for (uint64_t i = 0; i < 2 * SHARE; i++)
        (void)links_add(&core->net, 2 * i + 1, true);
    const uint64_t id = accept_from(ip4(1, 1))->id;
    assert_non_null(links_find(&core->net, id));
    assert_int_equal(core->net.links.count, 2 * SHARE + 1);
}

static void per_node_limit_evicts_least_recently_used(void **state)
{
    (void)state;
    const struct node_id node = {{1}}, other = {{2}};
    const uint64_t of_other = authenticate(&other)->id;
    struct link *first = authenticate(&node);
    const uint64_t second = authenticate(&node)->id;
    for (int i = 2; i < CONNECTION_LIMIT_PER_NODE; i++)
        (void)authenticate(&node);
    first->used_ms = core->self.now_ms + 1;
    const uint64_t first_id = first->id;
    (void)authenticate(&node);
    assert_null(links_find(&core->net, second));
    assert_non_null(links_find(&core->net, first_id));
    assert_non_null(links_find(&core->net, of_other));
}

static void authenticated_limit_evicts_the_idlest(void **state)
{
    (void)state;
    struct node_id node = {{0, 1}};
    const uint64_t idlest = authenticate(&node)->id;
    for (uint8_t i = 1; i <= PEER_COUNT; i++) {
        node.b[0] = i;
        (void)authenticate(&node);
    }
    assert_int_equal(core->net.links.count, PEER_COUNT);
    assert_null(links_find(&core->net, idlest));
}

static struct link *open_outbound(void)
{
    struct link *link = links_add(&core->net, links_next_id(&core->net), true);
    links_set_open(&core->net, link, &PEER);
    return link;
}

static void dial_waits_for_an_idle_link_and_spares_a_kept_one(void **state)
{
    (void)state;
    struct link *kept = open_outbound();
    kept->is_kept = true;
    support_core_advance(core, 1);
    const uint64_t kept_id = kept->id, oldest_id = open_outbound()->id;
    support_core_advance(core, 1);
    while (core->net.links.count < PEER_COUNT) {
        assert_true(links_reserve_socket(&core->net, &PEER));
        (void)open_outbound();
    }
    assert_false(links_reserve_socket(&core->net, &PEER));
    support_core_advance(core, SOCKET_BUDGET_IDLE_MS);
    assert_true(links_reserve_socket(&core->net, &PEER));
    assert_non_null(links_find(&core->net, kept_id));
    assert_null(links_find(&core->net, oldest_id));
}

static void unanswered_dials_give_way_to_each_other(void **state)
{
    (void)state;
    const uint64_t open_id = open_outbound()->id;
    for (int i = 0; i < SOCKET_BUDGET_DIAL_COUNT; i++)
        (void)links_add(&core->net, links_next_id(&core->net), true);
    assert_false(links_reserve_socket(&core->net, &PEER));
    support_core_advance(core, SOCKET_BUDGET_DIAL_MS);
    assert_true(links_reserve_socket(&core->net, &PEER));
    assert_int_equal(links_dial_count(&core->net), SOCKET_BUDGET_DIAL_COUNT - 1);
    assert_non_null(links_find(&core->net, open_id));
}

static struct node_id make_worker(struct node_id id)
{
    ((struct directory_node *)(uintptr_t)directory_find(&core->self.directory, &id))->is_worker = true;
    return id;
}

static size_t count_of(enum link_pool pool)
{
    return core->net.links.pools[pool].count;
}

static void advance(int64_t ms)
{
    support_core_advance(core, ms);
    while (timer_queue_run(&core->net.timers, core->self.now_ms))
        continue;
}

static void budget_follows_the_sockets(void **state)
{
    (void)state;
    enum { COUNT = 12000 };
    core->net.sockets.count = 16384;
    for (uint64_t i = 1; i <= COUNT; i++) {
        struct node_id node = {{0}};
        bytes_store(i, node.b, sizeof i);
        const struct link *link = authenticate(&node);
        assert_ptr_equal(links_find(&core->net, link->id), link);
        assert_ptr_equal(links_find_node(&core->net, &node), link);
    }
    assert_int_equal(core->net.links.count, COUNT);
    advance(LINKS_IDLE_MS - COUNT / 2 + 1);
    assert_int_equal(core->net.links.count, COUNT / 2);
    assert_int_equal(core->net.sockets.full_ms, 0);
}

static void open_many(const struct node_id *node)
{
    for (size_t i = 0; i < socket_link_count_max(&core->net) + 10; i++) {
        struct link *link = links_add(&core->net, last_id += 2, false);
        links_set_open(&core->net, link, node);
        links_enforce_budget(&core->net, link);
    }
}

static void workers_give_way_to_peers_but_keep_a_reserve(void **state)
{
    (void)state;
    const struct node_id worker = make_worker(support_core_add_peer(core, OTHER, NULL));
    const uint64_t of_peer = authenticate(&PEER)->id;
    advance(SOCKET_BUDGET_IDLE_MS);
    open_many(&worker);
    assert_non_null(links_find(&core->net, of_peer));
    assert_int_equal(core->net.sockets.full_ms, core->self.now_ms);
    assert_false(links_reserve_socket(&core->net, &worker));
    assert_true(links_reserve_socket(&core->net, &PEER));
    open_many(&PEER);
    open_many(&worker);
    assert_int_equal(count_of(LINK_PEER), PEER_COUNT);
    assert_int_equal(count_of(LINK_WORKER), SOCKET_BUDGET_WORKER_COUNT);
}

// Delivers the first message of a handshake. Returns the pool that the link is in afterwards.
static enum link_pool call_from(struct address peer, bool is_worker)
{
    struct stream caller;
    struct stream_event event;
    stream_init(&caller, &(struct stream_options){
                             .initiator = true, .purpose = STREAM_PEER, .fleet = core->self.fleet});
    struct link *link = accept_from(peer);
    stream_receive(&link->stream, buffer_view(stream_output(&caller)));
    stream_deinit(&caller);
    assert_true(stream_next(&link->stream, &event));
    if (!connection_limit_called(&core->net, link, is_worker))
        links_close(&core->net, link);
    return link->place.pool;
}

static void crowd_behind_one_address_is_paced_and_locks_nobody_out(void **state)
{
    (void)state;
    (void)support_core_add_peer(core, OTHER, NULL);
    const struct address of_peer = {.ip = {192, 0, 2, OTHER}, .ip_size = 4};
    const uint64_t first = last_id + 2;
    for (int i = 0; i < 2 * SHARE; i++)
        assert_int_equal(call_from(of_peer, true), i < CONNECTION_LIMIT_BURST_COUNT ? LINK_ANSWERED
                                                   : i < SHARE                      ? LINK_WAITING
                                                                                    : LINK_NO_POOL);
    assert_int_equal(core->net.callers.refused_ms, core->self.now_ms);
    assert_int_equal(call_from(of_peer, false), LINK_ANSWERED);
    assert_int_equal(call_from(ip4(1, 1), false), LINK_WAITING); // only claims to be a peer
    assert_non_null(links_find(&core->net, first));
    const size_t waiting = count_of(LINK_WAITING);
    advance(CONNECTION_LIMIT_TURN_MS);
    assert_int_equal(waiting - count_of(LINK_WAITING),
                     CONNECTION_LIMIT_TURN_MS * 1000 / CONNECTION_LIMIT_HANDSHAKE_US);
    advance(100);
    assert_int_equal(count_of(LINK_ANSWERED), SHARE);
}

static void only_first_datagram_sessions_of_workers_are_paced(void **state)
{
    (void)state;
    const struct node_id worker = make_worker(support_core_add_peer(core, OTHER, NULL));
    uint8_t packet[90] = {DATAGRAM_QUESTION};
    memcpy(packet + 1, &worker, sizeof worker);
    (void)peers_update(&core->net);
    size_t count = 0;
    for (int i = 0; i < 1000; i++)
        count += connection_limit_admits_datagram(&core->net, bytes_of(packet, sizeof packet));
    assert_int_equal(count, 128);
    peers_find(&core->net.peers, &worker)->datagram.has_secret = true;
    assert_true(connection_limit_admits_datagram(&core->net, bytes_of(packet, sizeof packet)));
}

static void refused_worker_backs_off_however_often_it_sends(void **state)
{
    (void)state;
    const struct node_id peer = support_core_add_peer(core, OTHER, NULL);
    (void)make_worker(core->self.id);
    size_t dial_count = 0;
    for (int ms = 0; ms < 120 * 1000; ms += 100) {
        paths_search(&core->net, &peer, true);
        struct link *link = links_find_node(&core->net, &peer);
        if (link) {
            dial_count++;
            link->is_connected = true;
            links_forget(&core->net, link);
        }
        advance(100);
    }
    assert_in_range(dial_count, 10, 30);
}

static void refused_worker_backs_off_from_its_seeds(void **state)
{
    (void)state;
    (void)make_worker(core->self.id);
    size_t dial_count = 0;
    for (int second = 0; second < 120; second++) {
        const struct address seed = ip4(1, (uint8_t)(second % 5));
        links_identify(&core->net, &seed);
        struct link *link = core->net.links.pools[LINK_TESTING].oldest;
        if (link) {
            dial_count++;
            link->is_connected = true;
            links_forget(&core->net, link);
        }
        advance(1000);
    }
    assert_in_range(dial_count, 7, 30);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(per_source_limit_evicts_the_oldest),
        SUPPORT_CORE_TEST(dial_waits_for_an_idle_link_and_spares_a_kept_one),
        SUPPORT_CORE_TEST(unanswered_dials_give_way_to_each_other),
        SUPPORT_CORE_TEST(budget_follows_the_sockets),
        SUPPORT_CORE_TEST(workers_give_way_to_peers_but_keep_a_reserve),
        SUPPORT_CORE_TEST(crowd_behind_one_address_is_paced_and_locks_nobody_out),
        SUPPORT_CORE_TEST(only_first_datagram_sessions_of_workers_are_paced),
        SUPPORT_CORE_TEST(refused_worker_backs_off_however_often_it_sends),
        SUPPORT_CORE_TEST(refused_worker_backs_off_from_its_seeds),
        SUPPORT_CORE_TEST(ipv6_network_counts_as_one_source),
        SUPPORT_CORE_TEST(unknown_addresses_are_evicted_first),
        SUPPORT_CORE_TEST(outgoing_connections_are_not_counted),
        SUPPORT_CORE_TEST(per_node_limit_evicts_least_recently_used),
        SUPPORT_CORE_TEST(authenticated_limit_evicts_the_idlest),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
