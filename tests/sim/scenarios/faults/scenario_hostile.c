// scenario_hostile.c - connection floods by unauthenticated hosts, and protocol abuse by nodes with valid
// keys.
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_hostile.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_protocol.h"
#include "tests/sim/world/sim_report.h"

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

static struct buffer relay_to(const struct sim_node *to, const struct node_id *from, struct bytes bytes)
{
    struct buffer body = {0};
    const struct message_relay relay = {.to = to->identity->id,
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
    struct sim_node *attacker = sim->nodes[0], *victim = sim->nodes[1];
    struct stream call;
    struct stream_options options = {.initiator = true,
                                     .purpose = STREAM_PEER,
                                     .fleet = sim->fleet->id,
                                     .identity = attacker->identity->datagram_secret};
    memset(options.ephemeral.b, 7, sizeof options.ephemeral.b);
    stream_init(&call, &options);
    struct buffer body = relay_to(victim, &attacker->identity->id, buffer_view(stream_output(&call)));
    uint64_t rejected = sim_report_status(victim).rejected_count;
    assert_true(sim_protocol_send(attacker, victim, MESSAGE_RELAY, buffer_view(&body)));
    sim_run(sim, SECONDS(3));
    assert_int_equal(sim_inspect_count(sim->nodes[1], SIM_COUNT_RELAYED_LINKS), 0);
    assert_true(sim_report_status(victim).rejected_count > rejected);
    stream_deinit(&call);
    buffer_deinit(&body);
    scenario_end(sim);
}

static void relayed_links_cannot_be_nested(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(2, 3, "2026-09-22 10:00:00");
    struct sim_node *attacker = sim->nodes[0], *victim = sim->nodes[1];
    const uint64_t link = sim_protocol_open_relayed(attacker, victim, sim->nodes[2]);
    sim_run(sim, SECONDS(2));
    assert_true(sim_protocol_is_open(attacker, link));
    assert_int_equal(sim_inspect_count(sim->nodes[1], SIM_COUNT_RELAYED_LINKS), 1);
    struct buffer body = relay_to(victim, &(struct node_id){{9}}, bytes_of_text("whatever"));
    sim_protocol_force_on(attacker, link, MESSAGE_RELAY, buffer_view(&body));
    sim_run(sim, SECONDS(2));
    // Both the nested and the outer relayed link are closed
    assert_int_equal(sim_inspect_count(sim->nodes[1], SIM_COUNT_RELAYED_LINKS), 0);
    buffer_deinit(&body);
    scenario_end(sim);
}

static size_t count_unverified(const struct sim_node *node)
{
    return sim_inspect_count(node, SIM_COUNT_UNVERIFIED_LINKS);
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
    const struct sim_node *other = sim->nodes[3 - thief - victim];
    assert_true(sim_protocol_send(sim->nodes[thief], other, MESSAGE_RECORDS, buffer_view(&message)));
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
    struct buffer packets[2];
    for (size_t i = 0; i < COUNT_OF(packets); i++)
        packets[i] = sim_protocol_seal(sim->nodes[1], sleeper, bytes_of_text("old"));
    for (size_t i = 0; i < COUNT_OF(packets); i++) { // one packet is delivered before the sleep and one after
        assert_int_equal(sim_protocol_unseal(sleeper, buffer_view(&packets[i])), i == 0);
        sim_node_sleep(sleeper);
        sim_run(sim, MINUTES(1));
        sim_node_wake(sleeper);
        sim_run(sim, SECONDS(5));
        assert_true(sim_inspect_member(sim->nodes[1], sleeper).is_counted);
        buffer_deinit(&packets[i]);
    }
    scenario_end(sim);
}

static uint64_t bytes_sent_unclassified(const struct sim_node *node)
{
    return sim_inspect_sent_bytes(node, MESSAGE_UNSUPPORTED);
}

static void an_unknown_message_type_gets_one_reply_and_the_link_stays_open(void **state)
{
    (void)state;
    static const uint8_t unknown_types[] = {0, MESSAGE_TYPE_COUNT, UINT8_MAX};
    const size_t reply_size = 9; // the type and the first 8 bytes
    struct sim *sim = scenario_begin(6, 2, "2026-09-22 10:00:00");
    struct sim_node *sender = sim->nodes[0], *receiver = sim->nodes[1];
    const uint64_t sender_rejected = sim_report_status(sender).rejected_count;
    const uint64_t receiver_rejected = sim_report_status(receiver).rejected_count;
    for (size_t i = 0; i < COUNT_OF(unknown_types); i++) {
        const struct bytes body = bytes_of("a request from a newer version", 4 * i * i);
        const uint64_t replied = bytes_sent_unclassified(receiver);
        assert_true(sim_protocol_send(sender, receiver, (enum message_type)unknown_types[i], body));
        const uint64_t sent = bytes_sent_unclassified(sender);
        const uint64_t link = sim_protocol_link(sender, receiver);
        sim_run(sim, SECONDS(5));
        assert_int_equal(bytes_sent_unclassified(receiver), replied + reply_size);
        assert_int_equal(bytes_sent_unclassified(sender), sent); // the reply does not trigger another reply
        assert_true(sim_protocol_is_open(sender, link));
    }
    assert_int_equal(sim_inspect_received_bytes(sender, MESSAGE_UNSUPPORTED),
                     COUNT_OF(unknown_types) * reply_size);
    assert_int_equal(sim_report_status(sender).rejected_count, sender_rejected);
    assert_int_equal(sim_report_status(receiver).rejected_count, receiver_rejected);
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
