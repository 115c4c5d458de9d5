// scenario_hostile.c - connection floods by unauthenticated hosts, and protocol abuse by nodes with valid
// keys.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_hostile.h"

#include "node/core/core_state.h"
#include "node/core/transport/connection_limit.h"
#include "node/core/transport/links.h"
#include "node/core/transport/relayed_links.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/base/limits.h"
#include "proto/peer/message.h"
#include "proto/record/authority_records.h"
#include "proto/record/signed_envelope.h"
#include "proto/transport/diffie_hellman.h"
#include "proto/transport/encrypted_stream.h"

#include <string.h>

enum { CONNECT_EACH_MS = 20 };

static struct buffer relay_to(const struct core *to, const struct node_id *from, struct bytes bytes)
{
    struct buffer body = {0};
    const struct message_relay relay = {.to = to->self.id,
                                        .from = *from,
                                        .channel = 7,
                                        .is_caller = true,
                                        .kind = MESSAGE_RELAY_OPEN,
                                        .bytes = bytes};
    message_relay_encode(&relay, &body);
    return body;
}

static void directly_linked_peer_cannot_use_relay(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 2, "2026-09-22 10:00:00");
    struct core *attacker = sim->nodes[0]->core, *victim = sim->nodes[1]->core;
    struct stream call;
    struct stream_options options = {
        .initiator = true, .purpose = STREAM_PEER, .fleet = attacker->self.fleet};
    memcpy(options.identity.b, attacker->self.datagram_secret, sizeof options.identity.b);
    memset(options.ephemeral.b, 7, sizeof options.ephemeral.b);
    stream_init(&call, &options);
    struct buffer body = relay_to(victim, &attacker->self.id, buffer_view(stream_output(&call)));
    uint64_t rejected = victim->self.rejected;
    assert_true(links_send(&attacker->net, &victim->self.id, MESSAGE_RELAY, buffer_view(&body)));
    sim_run(sim, SECONDS(3));
    assert_int_equal(relay_count(&sim->nodes[1]->core->net), 0);
    assert_true(victim->self.rejected > rejected);
    stream_deinit(&call);
    buffer_deinit(&body);
    scenario_end(sim);
}

static void relayed_links_cannot_be_nested(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(2, 3, "2026-09-22 10:00:00");
    struct core *attacker = sim->nodes[0]->core, *victim = sim->nodes[1]->core;
    uint64_t id = relay_open(&attacker->net, &victim->self.id, &sim->nodes[2]->core->self.id)->id;
    sim_run(sim, SECONDS(2));
    struct link *link = links_find(&attacker->net, id);
    assert_true(link && link->is_open);
    assert_int_equal(relay_count(&sim->nodes[1]->core->net), 1);
    struct buffer body = relay_to(victim, &(struct node_id){{9}}, bytes_of_text("whatever"));
    assert_int_equal(stream_send(&link->stream, MESSAGE_RELAY, buffer_view(&body)), 0);
    links_write(&attacker->net, link);
    sim_run(sim, SECONDS(2));
    // Both the nested and the outer relayed link are closed
    assert_int_equal(relay_count(&sim->nodes[1]->core->net), 0);
    buffer_deinit(&body);
    scenario_end(sim);
}

static size_t count_unverified(const struct sim_node *node)
{
    size_t count = 0;
    for (size_t i = 0; i < node->core->net.links.count; i++)
        count += node->core->net.links.items[i]->is_inbound && !node->core->net.links.items[i]->is_open;
    return count;
}

static void idle_unauthenticated_connections_are_limited(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(3, 2, "2026-09-22 10:00:00");
    for (int i = 0; i < 100; i++)
        sim_hostile_connect(sim->nodes[1], 1);
    sim_run(sim, 10);
    assert_int_equal(count_unverified(sim->nodes[1]), 16);
    for (uint8_t i = 0; i < 200; i++)
        sim_hostile_connect(sim->nodes[1], i);
    sim_run(sim, 10);
    assert_int_equal(count_unverified(sim->nodes[1]), 64);
    sim_run(sim, 2 * LIMIT_HANDSHAKE_MS);
    assert_int_equal(count_unverified(sim->nodes[1]), 0);
    scenario_end(sim);
}

// Unauthenticated connections exceed the limit throughout, some of them from a member's address.
static void connection_flood_does_not_prevent_takeover(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(4, 3, "2026-09-22 10:00:00");
    const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(1), .work = {"for=100"}};
    scenario_define(sim->nodes[0], &tick);
    sim_run(sim, SECONDS(10));
    struct sim_node *owner = scenario_owner(sim, "tick");
    assert_non_null(owner);
    sim_node_power_cut(owner);
    struct sim_node *successor = NULL;
    for (uint64_t ms = 0; ms < SECONDS(15) && (!successor || successor == owner); ms += CONNECT_EACH_MS) {
        for (size_t i = 0; i < 4 * sim->node_count; i++)
            sim_hostile_connect(sim->nodes[i / 4], (uint8_t)(i % 4));
        sim_run(sim, CONNECT_EACH_MS);
        successor = scenario_owner(sim, "tick");
    }
    assert_true(successor && successor != owner);
    scenario_end(sim);
}

// Builds a keys record in which the thief claims the victim's datagram key.
static struct buffer steal_key(const struct sim *sim, size_t thief, size_t victim)
{
    const struct sim_identity *identities = sim->fleet->identities;
    const struct node_keys keys = {.datagram_key = dh_public_of(&identities[victim].datagram_secret),
                                   .serial = NODE_KEYS_VIEWS_SERIAL + 1,
                                   .admission = sim_fleet_record_of(sim->fleet, thief, 0)->id.hash,
                                   .version = "0.1.0"};
    struct buffer body = {0}, envelope = {0}, message = {0};
    node_keys_encode(&keys, &body);
    envelope_sign(&identities[thief].signer, ENVELOPE_KEYS, buffer_view(&body), &envelope);
    struct bytes item = buffer_view(&envelope);
    message_list_encode(&item, 1, &message);
    buffer_deinit(&body);
    buffer_deinit(&envelope);
    return message;
}

static void assert_theft_fails(size_t thief, size_t victim)
{
    struct sim *sim = scenario_begin(5, 3, "2026-09-22 10:00:00");
    const struct sim_job tick = {.name = "tick", .every_ms = SECONDS(1), .work = {"for=100"}};
    struct buffer message = steal_key(sim, thief, victim);
    const struct node_id *other = &sim->nodes[3 - thief - victim]->identity->id;
    assert_true(links_send(&sim->nodes[thief]->core->net, other, MESSAGE_RECORDS, buffer_view(&message)));
    sim_run(sim, SECONDS(2));
    sim_node_power_cut(sim->nodes[thief]);
    sim_node_kill(sim->nodes[victim]);
    sim_node_start(sim->nodes[victim]);
    sim_run(sim, SECONDS(20));
    scenario_define(sim->nodes[victim], &tick);
    sim_run(sim, SECONDS(30));
    // The takeover needs a reply from every node, including the victim
    assert_true(scenario_starts(sim, "tick") > 20);
    buffer_deinit(&message);
    scenario_end(sim);
}

static void claiming_a_peers_datagram_key_has_no_effect(void **state)
{
    (void)state;
    assert_theft_fails(0, 1); // covers both orders of the two node ids
    assert_theft_fails(1, 0);
}

static void packet_delayed_across_suspend_is_rejected(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(1, 2, "2026-09-22 10:00:00");
    struct sim_node *sleeper = sim->nodes[0];
    struct peers *sender = &sim->nodes[1]->core->net.peers;
    struct datagram_peer *peer = &peers_find(sender, &sleeper->identity->id)->datagram;
    struct buffer packets[2] = {{0}}, opened = {0};
    struct datagram_received received;
    const struct datagram_nonce nonce = {0};
    for (size_t i = 0; i < COUNT_OF(packets); i++)
        assert_int_equal(datagram_seal(&sender->local, peer, bytes_of_text("old"), &packets[i]), 0);
    for (size_t i = 0; i < COUNT_OF(packets); i++) { // one packet is delivered before the sleep and one after
        int outcome = datagram_receive(&sleeper->core->net.peers.local, buffer_view(&packets[i]), &nonce,
                                       &opened, &received);
        assert_int_equal(outcome == 0, i == 0);
        sim_node_sleep(sleeper);
        sim_run(sim, MINUTES(1));
        sim_node_wake(sleeper);
        sim_run(sim, SECONDS(5));
        assert_true(fleet_is_counted(&sim->nodes[1]->core->fleet, &sleeper->identity->id));
        buffer_deinit(&packets[i]);
    }
    buffer_deinit(&opened);
    scenario_end(sim);
}

static uint64_t bytes_sent_unclassified(const struct core *core)
{
    return core->self.metrics.sent_bytes[metrics_class_of(MESSAGE_UNSUPPORTED)];
}

static void an_unknown_message_type_gets_one_reply_and_the_link_stays_open(void **state)
{
    (void)state;
    static const uint8_t unknown_types[] = {0, MESSAGE_TYPE_COUNT, UINT8_MAX};
    const size_t reply_size = 9; // the type and the first 8 bytes
    struct sim *sim = scenario_begin(6, 2, "2026-09-22 10:00:00");
    struct core *sender = sim->nodes[0]->core, *receiver = sim->nodes[1]->core;
    const uint64_t rejected = sender->self.rejected + receiver->self.rejected;
    for (size_t i = 0; i < COUNT_OF(unknown_types); i++) {
        const struct bytes body = bytes_of("a request from a newer version", 4 * i * i);
        const uint64_t replied = bytes_sent_unclassified(receiver);
        assert_true(links_send(&sender->net, &receiver->self.id, (enum message_type)unknown_types[i], body));
        const uint64_t sent = bytes_sent_unclassified(sender);
        const uint64_t link_id = links_find_node(&sender->net, &receiver->self.id)->id;
        sim_run(sim, SECONDS(5));
        assert_int_equal(bytes_sent_unclassified(receiver), replied + reply_size);
        assert_int_equal(bytes_sent_unclassified(sender), sent); // the reply does not trigger another reply
        const struct link *link = links_find(&sender->net, link_id);
        assert_true(link && link->is_open);
    }
    assert_int_equal(sender->self.metrics.received_bytes[metrics_class_of(MESSAGE_UNSUPPORTED)],
                     COUNT_OF(unknown_types) * reply_size);
    assert_int_equal(sender->self.rejected + receiver->self.rejected, rejected);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(directly_linked_peer_cannot_use_relay),
        cmocka_unit_test(relayed_links_cannot_be_nested),
        cmocka_unit_test(idle_unauthenticated_connections_are_limited),
        cmocka_unit_test(connection_flood_does_not_prevent_takeover),
        cmocka_unit_test(claiming_a_peers_datagram_key_has_no_effect),
        cmocka_unit_test(packet_delayed_across_suspend_is_rejected),
        cmocka_unit_test(an_unknown_message_type_gets_one_reply_and_the_link_stays_open),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
