// test_connection_limit.c - tests that no peer can lock out others by opening many connections.
#include "node/core/transport/connection_limit.h"
#include "node/core/transport/socket_budget.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_core *const core = &support_core_fixture;
static uint64_t last_id;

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
    link->is_open = true;
    link->node = *node;
    support_core_advance(core, 1);
    link->used_ms = core->self.now_ms;
    connection_limit_authenticated(&core->net, link);
    return link;
}

static void per_source_limit_evicts_the_oldest(void **state)
{
    (void)state;
    const uint64_t other = accept_from(ip4(2, 1))->id, first = accept_from(ip4(1, 1))->id;
    for (int i = 1; i < CONNECTION_LIMIT_UNAUTH_PER_SOURCE; i++)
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
    for (int i = 0; i < 2 * CONNECTION_LIMIT_UNAUTH_PER_SOURCE; i++)
        (void)accept_from(ip6(1, (uint8_t)i));
    assert_int_equal(core->net.links.count, CONNECTION_LIMIT_UNAUTH_PER_SOURCE);
    (void)accept_from(ip6(2, 1));
    assert_int_equal(core->net.links.count, CONNECTION_LIMIT_UNAUTH_PER_SOURCE + 1);
}

static void unknown_addresses_are_evicted_first(void **state)
{
    (void)state;
    (void)support_core_add_peer(core, OTHER, NULL);
    const struct address member = {.ip = {192, 0, 2, OTHER}, .ip_size = 4, .port = 4711};
    const uint64_t first = accept_from(member)->id;
    for (int i = 0; i < 3 * CONNECTION_LIMIT_UNAUTH; i++)
        (void)accept_from(ip4((uint8_t)i, 1));
    assert_int_equal(core->net.links.count, CONNECTION_LIMIT_UNAUTH);
    assert_non_null(links_find(&core->net, first));
}

static void outgoing_connections_are_not_counted(void **state)
{
    (void)state;
    for (uint64_t i = 0; i < 2 * CONNECTION_LIMIT_UNAUTH; i++)
        (void)links_add(&core->net, 2 * i + 1, true);
    const uint64_t id = accept_from(ip4(1, 1))->id;
    assert_non_null(links_find(&core->net, id));
    assert_int_equal(core->net.links.count, 2 * CONNECTION_LIMIT_UNAUTH + 1);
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
    struct node_id node = {{0}};
    const uint64_t idlest = authenticate(&node)->id;
    for (uint8_t i = 1; i <= CONNECTION_LIMIT_AUTH; i++) {
        node.b[0] = i;
        (void)authenticate(&node);
    }
    assert_int_equal(core->net.links.count, CONNECTION_LIMIT_AUTH);
    assert_null(links_find(&core->net, idlest));
}

static struct link *open_outbound(void)
{
    struct link *link = links_add(&core->net, links_next_id(&core->net), true);
    link->is_open = true;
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
    while (core->net.links.count < SOCKET_BUDGET_COUNT) {
        assert_true(links_reserve_socket(&core->net));
        (void)open_outbound();
    }
    assert_false(links_reserve_socket(&core->net));
    support_core_advance(core, SOCKET_BUDGET_IDLE_MS);
    assert_true(links_reserve_socket(&core->net));
    assert_non_null(links_find(&core->net, kept_id));
    assert_null(links_find(&core->net, oldest_id));
}

static void unanswered_dials_give_way_to_each_other(void **state)
{
    (void)state;
    const uint64_t open_id = open_outbound()->id;
    for (int i = 0; i < SOCKET_BUDGET_DIAL_COUNT; i++)
        (void)links_add(&core->net, links_next_id(&core->net), true);
    assert_false(links_reserve_socket(&core->net));
    support_core_advance(core, SOCKET_BUDGET_DIAL_MS);
    assert_true(links_reserve_socket(&core->net));
    assert_int_equal(links_dial_count(&core->net), SOCKET_BUDGET_DIAL_COUNT - 1);
    assert_non_null(links_find(&core->net, open_id));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(per_source_limit_evicts_the_oldest),
        SUPPORT_CORE_TEST(dial_waits_for_an_idle_link_and_spares_a_kept_one),
        SUPPORT_CORE_TEST(unanswered_dials_give_way_to_each_other),
        SUPPORT_CORE_TEST(ipv6_network_counts_as_one_source),
        SUPPORT_CORE_TEST(unknown_addresses_are_evicted_first),
        SUPPORT_CORE_TEST(outgoing_connections_are_not_counted),
        SUPPORT_CORE_TEST(per_node_limit_evicts_least_recently_used),
        SUPPORT_CORE_TEST(authenticated_limit_evicts_the_idlest),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
