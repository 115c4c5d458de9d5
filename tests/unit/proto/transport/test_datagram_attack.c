// test_datagram_attack.c - replayed, reflected, delayed and forged datagrams must all be rejected.
#include "tests/unit/support/support_datagram.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { CAPTURED_MAX = 64 };

// The packets that an attacker has recorded.
struct capture {
    struct buffer packets[CAPTURED_MAX];
    size_t count;
};

static struct bytes captured(struct capture *capture, struct buffer packet)
{
    assert_true(capture->count < CAPTURED_MAX);
    capture->packets[capture->count++] = packet;
    return buffer_view(&packet);
}

static void capture_drop(struct capture *capture)
{
    for (size_t i = 0; i < capture->count; i++)
        buffer_deinit(&capture->packets[i]);
}

// Exchanges and records packets of all four kinds, in both directions.
static void exchange(struct two *two, struct capture *capture)
{
    struct buffer answer = {0}, out = {0};
    assert_int_equal(party_receive(&two->b, captured(capture, party_question(&two->a)), &answer), 0);
    assert_int_equal(party_receive(&two->a, captured(capture, answer), &out), 0);
    for (int i = 0; i < 5; i++) {
        assert_int_equal(party_receive(&two->b, captured(capture, party_seal(&two->a, "from a")), &out), 0);
        assert_int_equal(party_receive(&two->a, captured(capture, party_seal(&two->b, "from b")), &out), 0);
    }
    buffer_deinit(&out);
}

// Replays every captured packet. Only questions may get a reply, no larger than the question, and the peer
// state must not change.
static void expect_all_refused(struct party *party, const struct capture *capture)
{
    for (size_t i = 0; i < capture->count; i++) {
        struct bytes packet = buffer_view(&capture->packets[i]);
        struct datagram_peer before = party->peer;
        struct buffer out = {0};
        int outcome = party_receive(party, packet, &out);
        if (packet.data[0] == DATAGRAM_QUESTION)
            assert_true(out.size <= packet.size);
        else
            assert_int_not_equal(outcome, 0);
        assert_memory_equal(&before, &party->peer, sizeof before);
        buffer_deinit(&out);
    }
}

static void replays_are_rejected_after_receiver_restart(void **state)
{
    (void)state;
    struct two two;
    struct capture capture = {0};
    two_start(&two);
    exchange(&two, &capture);
    party_stop(&two.b);
    party_start(&two.b, 2, 2, 1);
    expect_all_refused(&two.b, &capture); // in state STRANGER
    party_greet(&two.b, &two.a);
    expect_all_refused(&two.b, &capture); // in state GREETED, with A's session unchanged
    party_send(&two.b, &two.a, "after restart");
    party_send(&two.a, &two.b, "after restart");
    expect_all_refused(&two.b, &capture); // in state ESTABLISHED
    expect_all_refused(&two.a, &capture);
    capture_drop(&capture);
    two_stop(&two);
}

static void replays_are_rejected_within_a_session(void **state)
{
    (void)state;
    struct two two;
    struct capture capture = {0};
    two_start(&two);
    exchange(&two, &capture);
    expect_all_refused(&two.a, &capture);
    expect_all_refused(&two.b, &capture);
    capture_drop(&capture);
    two_stop(&two);
}

static void replays_are_rejected_after_sender_restart(void **state)
{
    (void)state;
    struct two two;
    struct capture capture = {0};
    two_start(&two);
    exchange(&two, &capture);
    party_stop(&two.a);
    party_start(&two.a, 1, 2, 2);
    expect_all_refused(&two.a, &capture);
    expect_all_refused(&two.b, &capture);
    party_greet(&two.a, &two.b);
    party_send(&two.a, &two.b, "after restart");
    expect_all_refused(&two.a, &capture);
    expect_all_refused(&two.b, &capture);
    capture_drop(&capture);
    two_stop(&two);
}

static void replays_are_rejected_after_peer_is_readded(void **state)
{
    (void)state;
    for (int who_asks = 0; who_asks < 2; who_asks++) {
        struct two two;
        struct capture capture = {0};
        struct node_id id = party_id(1);
        uint8_t secret[DATAGRAM_KEY_SIZE];
        two_start(&two);
        exchange(&two, &capture);
        struct public_key key = two.b.peer.key;
        datagram_local_remove(&two.b.local, &two.b.peer);
        assert_true(datagram_local_add(&two.b.local, &two.b.peer, &id, &key));
        datagram_local_key(&two.b.local, &two.b.peer, NULL, DATAGRAM_SENDING, secret);
        expect_all_refused(&two.b, &capture); // both sessions are unchanged since the capture
        if (who_asks == 0) {
            party_greet(&two.b, &two.a);
        } else {
            party_greet(&two.a, &two.b);
            party_send(&two.a, &two.b, "again");
        }
        expect_all_refused(&two.b, &capture);
        capture_drop(&capture);
        two_stop(&two);
    }
}

static void packets_sent_back_to_their_sender_are_refused(void **state)
{
    (void)state;
    struct two two;
    struct buffer answer = {0}, out = {0};
    two_start(&two);
    struct buffer question = party_question(&two.a);
    assert_int_equal(party_try(&two.a, buffer_view(&question)), DATAGRAM_UNKNOWN_PEER);
    struct node_id other = party_id(2);
    memcpy(question.data + 1, other.b, sizeof other.b); // change the sender id to the peer's
    assert_int_equal(party_try(&two.a, buffer_view(&question)), DATAGRAM_FORGED);
    buffer_deinit(&question);

    question = party_question(&two.a);
    assert_int_equal(party_receive(&two.b, buffer_view(&question), &answer), 0);
    assert_int_not_equal(party_try(&two.b, buffer_view(&answer)), 0);
    assert_int_equal(party_receive(&two.a, buffer_view(&answer), &out), 0);

    struct buffer first = party_seal(&two.a, "first");
    assert_int_equal(party_try(&two.a, buffer_view(&first)), DATAGRAM_UNKNOWN_PEER);
    memcpy(first.data + 1, other.b, sizeof other.b);
    assert_int_equal(party_try(&two.a, buffer_view(&first)), DATAGRAM_FORGED);
    buffer_deinit(&first);

    party_send(&two.a, &two.b, "ping");
    struct buffer sealed = party_seal(&two.b, "sealed");
    // Change the index so that the sender accepts it as its own
    memcpy(sealed.data + 1, &two.b.peer.index, 4);
    assert_int_equal(party_try(&two.b, buffer_view(&sealed)), DATAGRAM_FORGED);
    buffer_deinit(&sealed);
    buffer_deinit(&question);
    buffer_deinit(&answer);
    buffer_deinit(&out);
    two_stop(&two);
}

// Packets from the sender's previous process arrive after it has restarted.
static void a_delayed_packet_of_a_dead_session_does_not_bring_it_back(void **state)
{
    (void)state;
    struct two two;
    two_start(&two);
    party_greet(&two.a, &two.b);
    struct buffer first = party_seal(&two.a, "before restart");
    party_send(&two.a, &two.b, "x");
    party_send(&two.b, &two.a, "y");
    struct buffer sealed = party_seal(&two.a, "before restart");
    party_stop(&two.a);
    party_start(&two.a, 1, 2, 2);
    party_greet(&two.a, &two.b);
    party_send(&two.a, &two.b, "after restart");
    assert_int_equal(party_try(&two.b, buffer_view(&first)), DATAGRAM_OLD_SESSION);
    assert_int_equal(party_try(&two.b, buffer_view(&sealed)), DATAGRAM_FORGED);
    buffer_deinit(&first);
    buffer_deinit(&sealed);
    two_stop(&two);
}

static void a_delayed_answer_of_a_dead_session_does_not_bring_it_back(void **state)
{
    (void)state;
    struct two two;
    struct buffer answer = {0}, out = {0};
    two_start(&two);
    struct buffer question = party_question(&two.a);
    // The answer is delayed in transit
    assert_int_equal(party_receive(&two.b, buffer_view(&question), &answer), 0);
    party_stop(&two.b);
    party_start(&two.b, 2, 2, 1);
    party_greet(&two.b, &two.a);
    party_send(&two.b, &two.a, "after restart");
    assert_int_equal(party_try(&two.a, buffer_view(&answer)), DATAGRAM_UNSOLICITED);
    buffer_deinit(&question);
    buffer_deinit(&answer);
    buffer_deinit(&out);
    two_stop(&two);
}

static void an_answer_counts_once(void **state)
{
    (void)state;
    struct two two;
    struct buffer answer = {0}, out = {0};
    two_start(&two);
    struct buffer question = party_question(&two.a);
    assert_int_equal(party_receive(&two.b, buffer_view(&question), &answer), 0);
    assert_int_equal(party_receive(&two.a, buffer_view(&answer), &out), 0);
    assert_int_equal(party_try(&two.a, buffer_view(&answer)), DATAGRAM_UNSOLICITED);
    buffer_deinit(&question);
    question = party_question(&two.a); // a new question has a new challenge
    assert_int_equal(party_try(&two.a, buffer_view(&answer)), DATAGRAM_UNSOLICITED);
    buffer_deinit(&question);
    buffer_deinit(&answer);
    buffer_deinit(&out);
    two_stop(&two);
}

// A malicious member echoes an answer number that was never issued.
static void an_answer_number_never_given_opens_no_session(void **state)
{
    (void)state;
    struct two two;
    two_start(&two);
    party_greet(&two.a, &two.b);
    two.a.peer.answer_number = UINT64_MAX;
    struct buffer first = party_seal(&two.a, "lie");
    assert_int_equal(party_try(&two.b, buffer_view(&first)), DATAGRAM_OLD_SESSION);
    buffer_deinit(&first);
    two_stop(&two);
}

static void packets_of_another_fleet_do_not_open(void **state)
{
    (void)state;
    struct two two;
    two_start(&two);
    two.b.local.fleet.hash.b[0] ^= 1; // same keys, different fleet id
    struct buffer question = party_question(&two.a);
    assert_int_equal(party_try(&two.b, buffer_view(&question)), DATAGRAM_FORGED);
    two.b.local.fleet.hash.b[0] ^= 1;
    party_greet(&two.a, &two.b);
    two.b.local.fleet.hash.b[0] ^= 1;
    struct buffer first = party_seal(&two.a, "x");
    assert_int_equal(party_try(&two.b, buffer_view(&first)), DATAGRAM_FORGED);
    buffer_deinit(&question);
    buffer_deinit(&first);
    two_stop(&two);
}

// Builds a valid packet of the given kind, and returns the party that would accept it.
static struct party *prepare(struct two *two, enum datagram_kind kind, struct buffer *ret_packet)
{
    struct buffer question = {0};
    two_start(two);
    if (kind == DATAGRAM_QUESTION) {
        *ret_packet = party_question(&two->a);
        return &two->b;
    }
    if (kind == DATAGRAM_ANSWER) {
        question = party_question(&two->a);
        assert_int_equal(party_receive(&two->b, buffer_view(&question), ret_packet), 0);
        buffer_deinit(&question);
        return &two->a;
    }
    party_greet(&two->a, &two->b);
    if (kind == DATAGRAM_FIRST) {
        *ret_packet = party_seal(&two->a, "first");
        return &two->b;
    }
    party_send(&two->a, &two->b, "first");
    *ret_packet = party_seal(&two->b, "sealed");
    return &two->a;
}

static void bit_flips_and_truncation_are_rejected(void **state)
{
    (void)state;
    for (int kind = DATAGRAM_SEALED; kind <= DATAGRAM_ANSWER; kind++) {
        struct two two;
        struct buffer packet = {0};
        struct party *party = prepare(&two, (enum datagram_kind)kind, &packet);
        assert_int_equal(packet.data[0], kind);
        for (size_t position = 0; position < packet.size; position++) {
            for (int bit = 0; bit < 8; bit++) {
                packet.data[position] ^= (uint8_t)(1 << bit);
                assert_int_not_equal(party_try(party, buffer_view(&packet)), 0);
                packet.data[position] ^= (uint8_t)(1 << bit);
            }
            assert_int_not_equal(party_try(party, bytes_of(packet.data, position)), 0);
        }
        assert_int_equal(party_try(party, buffer_view(&packet)), 0); // the unmodified packet is accepted
        buffer_deinit(&packet);
        two_stop(&two);
    }
}

static void reordering_is_accepted_only_within_the_window(void **state)
{
    (void)state;
    struct two two;
    struct buffer out = {0};
    two_meet(&two);
    struct buffer late = party_seal(&two.a, "late"), in_time = party_seal(&two.a, "in time");
    for (int i = 0; i < REPLAY_WINDOW_SIZE - 1; i++) {
        struct buffer packet = party_seal(&two.a, "x");
        if (i % 100 == 0 || i == REPLAY_WINDOW_SIZE - 2)
            assert_int_equal(party_receive(&two.b, buffer_view(&packet), &out), 0);
        buffer_deinit(&packet);
    }
    assert_int_equal(party_try(&two.b, buffer_view(&late)), DATAGRAM_REPLAYED);
    assert_int_equal(party_try(&two.b, buffer_view(&in_time)), 0);
    assert_int_equal(party_try(&two.b, buffer_view(&in_time)), DATAGRAM_REPLAYED);
    buffer_deinit(&late);
    buffer_deinit(&in_time);
    buffer_deinit(&out);
    two_stop(&two);
}

static void replies_never_amplify_traffic(void **state)
{
    (void)state;
    struct two two;
    uint64_t random = 1;
    two_meet(&two);
    for (int i = 0; i < 20000; i++) {
        uint8_t junk[LIMIT_DATAGRAM_SIZE_MAX + 8];
        size_t size = (size_t)i % sizeof junk;
        for (size_t k = 0; k < size; k++) {
            random = random * 6364136223846793005u + 1442695040888963407u;
            junk[k] = (uint8_t)(random >> 56);
        }
        if (size > NODE_ID_SIZE) { // give the junk a valid kind and peer
            junk[0] = (uint8_t)(1 + i % 4);
            if (i % 2)
                memcpy(junk + 1, two.b.peer.id.b, NODE_ID_SIZE);
            else
                memcpy(junk + 1, &two.b.peer.index, sizeof two.b.peer.index);
        }
        assert_int_not_equal(party_try(&two.b, bytes_of(junk, size)), 0); // junk gets no reply
    }
    for (int i = 0; i < 100; i++) {
        struct buffer question = party_question(&two.a), answer = {0};
        assert_int_equal(party_receive(&two.b, buffer_view(&question), &answer), 0);
        assert_true(answer.size <= question.size);
        buffer_deinit(&question);
        buffer_deinit(&answer);
    }
    two_stop(&two);
}

// A random test with loss, duplication, reordering and long-delayed replays, while both parties restart,
// suspend and re-add each other. Each payload is unique and identifies the session that sent it.
enum { ON_THE_WAY = 100, KEPT = 2000 };

struct storm {
    struct two two;
    uint64_t random;
    uint32_t boots[2];
    uint32_t sent, received;
    struct {
        struct buffer packet;
        int to;
    } kept[KEPT]; // the first ON_THE_WAY are in transit; the rest are replayed rarely
    bool seen[100000];
    uint32_t newest_boot[2]; // newest sender session that each side has accepted
};

static uint32_t draw(struct storm *storm, uint32_t below)
{
    storm->random = storm->random * 6364136223846793005u + 1442695040888963407u;
    return (uint32_t)(storm->random >> 33) % below;
}

static struct party *side_of(struct storm *storm, int side)
{
    return side ? &storm->two.b : &storm->two.a;
}

static void keep_at(struct storm *storm, uint32_t slot, struct bytes packet, int to)
{
    buffer_clear(&storm->kept[slot].packet);
    buffer_add(&storm->kept[slot].packet, packet.data, packet.size);
    storm->kept[slot].to = to;
}

static void keep(struct storm *storm, struct buffer packet, int to)
{
    keep_at(storm, draw(storm, ON_THE_WAY), buffer_view(&packet), to);
    keep_at(storm, draw(storm, KEPT), buffer_view(&packet), to);
    buffer_deinit(&packet);
}

static void deliver(struct storm *storm, struct bytes packet, int to)
{
    struct party *party = side_of(storm, to);
    struct buffer out = {0};
    if (party_receive(party, packet, &out) == 0 && packet.data[0] == DATAGRAM_QUESTION) {
        keep(storm, out, 1 - to);
        return;
    }
    if (out.size) {
        uint32_t content[2];
        assert_int_equal(out.size, sizeof content);
        memcpy(content, out.data, sizeof content);
        assert_false(storm->seen[content[0]]);
        storm->seen[content[0]] = true;
        assert_true(content[1] >= storm->newest_boot[to]);
        storm->newest_boot[to] = content[1];
        storm->received++;
    }
    buffer_deinit(&out);
}

static void restart(struct storm *storm, int side)
{
    party_stop(side_of(storm, side));
    party_start(side_of(storm, side), (uint8_t)(1 + side), ++storm->boots[side], (uint8_t)(2 - side));
}

static void suspend(struct storm *storm, int side)
{
    struct datagram_session session = party_session((uint8_t)(1 + side), ++storm->boots[side]);
    datagram_local_renew(&side_of(storm, side)->local, &session);
}

static void readd_peer(struct storm *storm, int side)
{
    struct party *party = side_of(storm, side);
    struct node_id id = party->peer.id;
    struct public_key key = party->peer.key;
    datagram_local_remove(&party->local, &party->peer);
    assert_true(datagram_local_add(&party->local, &party->peer, &id, &key));
}

static void send(struct storm *storm, int side)
{
    struct party *party = side_of(storm, side);
    uint32_t content[2] = {storm->sent, storm->boots[side]};
    struct buffer packet = {0};
    if (datagram_seal(&party->local, &party->peer, bytes_of(content, sizeof content), &packet) != 0)
        return;
    storm->sent++;
    keep(storm, packet, 1 - side);
}

static void storm_step(struct storm *storm)
{
    int side = (int)draw(storm, 2);
    uint32_t dice = draw(storm, 1000), slot = draw(storm, draw(storm, 5) ? ON_THE_WAY : KEPT);
    if (dice < 2)
        restart(storm, side);
    else if (dice < 3)
        suspend(storm, side);
    else if (dice < 4)
        readd_peer(storm, side);
    else if (dice < 60)
        keep(storm, party_question(side_of(storm, side)), 1 - side);
    else if (dice < 300)
        send(storm, side);
    else if (storm->kept[slot].packet.size)
        deliver(storm, buffer_view(&storm->kept[slot].packet), draw(storm, 50) ? storm->kept[slot].to : side);
}

static void random_faults_cause_no_duplicates_or_old_sessions(void **state)
{
    (void)state;
    struct storm *storm = base_alloc(1, sizeof *storm);
    storm->random = 20240611;
    two_start(&storm->two);
    storm->boots[0] = storm->boots[1] = 1;
    for (int i = 0; i < 200000; i++)
        storm_step(storm);
    assert_true(storm->boots[0] > 100 && storm->boots[1] > 100);
    assert_true(storm->received > storm->sent / 5);
    party_greet(&storm->two.a, &storm->two.b); // the parties can still communicate afterwards
    party_send(&storm->two.a, &storm->two.b, "calm");
    party_send(&storm->two.b, &storm->two.a, "calm");
    for (size_t i = 0; i < KEPT; i++)
        buffer_deinit(&storm->kept[i].packet);
    two_stop(&storm->two);
    free(storm);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(replays_are_rejected_after_receiver_restart),
        cmocka_unit_test(replays_are_rejected_within_a_session),
        cmocka_unit_test(replays_are_rejected_after_sender_restart),
        cmocka_unit_test(replays_are_rejected_after_peer_is_readded),
        cmocka_unit_test(packets_sent_back_to_their_sender_are_refused),
        cmocka_unit_test(a_delayed_packet_of_a_dead_session_does_not_bring_it_back),
        cmocka_unit_test(a_delayed_answer_of_a_dead_session_does_not_bring_it_back),
        cmocka_unit_test(an_answer_counts_once),
        cmocka_unit_test(an_answer_number_never_given_opens_no_session),
        cmocka_unit_test(packets_of_another_fleet_do_not_open),
        cmocka_unit_test(bit_flips_and_truncation_are_rejected),
        cmocka_unit_test(reordering_is_accepted_only_within_the_window),
        cmocka_unit_test(replies_never_amplify_traffic),
        cmocka_unit_test(random_faults_cause_no_duplicates_or_old_sessions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
