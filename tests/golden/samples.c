// samples.c - prints each sample as a line `FORMAT NUMBER HEX`.
//
// With arguments `TYPE HEX ...` it decodes those peer messages instead, and prints the ones that it rejects.
// Only messages need that: they may grow, while all other samples must stay equal byte for byte.
#include "tests/golden/samples.h"

#include "crdt/set_reconcile.h"
#include "gossip/rendezvous.h"
#include "node/ledger/occurrence_id.h"
#include "proto/peer/gossip_packet.h"
#include "proto/peer/invite_token.h"
#include "proto/peer/join_messages.h"
#include "proto/peer/link_hello.h"
#include "proto/peer/view_message.h"
#include "proto/record/ballot.h"
#include "proto/record/job_outline.h"
#include "proto/record/secret_record.h"
#include "proto/transport/beacon.h"
#include "proto/transport/encrypted_stream.h"
#include "tests/unit/support/support_datagram.h"
#include "tests/unit/support/support_records.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const struct fleet_id fleet = {{{7}}};

static void print(const char *format, unsigned number, struct bytes bytes)
{
    printf("%s %u ", format, number);
    for (size_t i = 0; i < bytes.size; i++)
        printf("%02x", bytes.data[i]);
    printf("\n");
}

// Prints the buffer unless it is empty, and frees it.
static void flush(const char *format, unsigned number, struct buffer *out)
{
    if (out->size)
        print(format, number, buffer_view(out));
    buffer_deinit(out);
}

// Signs and prints a record, and frees its body.
static void flush_record(enum envelope_kind kind, struct buffer *body)
{
    const struct envelope_signer signer = support_signer(&fleet, 1);
    struct buffer out = {0};
    const struct record_id id = envelope_sign(&signer, kind, buffer_view(body), &out);
    flush("record", kind, &out);
    print("record-id", kind, bytes_of(&id, sizeof id));
    buffer_deinit(body);
}

static void print_records(const struct envelope_signer *signer)
{
    struct buffer body = {0}, group[ENVELOPE_GROUP_COUNT] = {0};
    for (size_t i = 0; i < support_kind_count; i++) {
        support_body(support_kinds[i], &body);
        flush_record(support_kinds[i], &body);
    }
    const struct definition definition = support_definition("a");
    outline_encode(&definition, &body);
    flush("record", ENVELOPE_OUTLINE, &body); // it is signed only together with a definition
    const struct ballot ballot = {.job = "main/a", .value = {.date_ms = 2, .attempt = 1}, .challenge = {3}};
    print("record", ENVELOPE_VOTE, bytes_of(ballot_sign(&ballot, signer).signature.b, SIGNATURE_SIZE));
    print("ballot-id", 0, bytes_of(ballot_value_id(&ballot.value).b, HASH_SIZE));

    struct envelope_draft drafts[ENVELOPE_GROUP_COUNT];
    for (unsigned i = 0; i < ENVELOPE_GROUP_COUNT; i++) {
        buffer_add_u32(&group[i], i);
        drafts[i] = (struct envelope_draft){.kind = ENVELOPE_PAUSE, .record = &group[i]};
    }
    envelope_sign_all(signer, drafts, ENVELOPE_GROUP_COUNT);
    for (unsigned i = 0; i < ENVELOPE_GROUP_COUNT; i++)
        flush("record-group", i, &group[i]);
}

static void print_secret(void)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct buffer body = {0};
    const struct secret_reader reader = {.id = {{1}}, .key = {{9}}};
    const struct secret_sealing sealing = {.fleet = &fleet,
                                           .readers = &reader,
                                           .reader_count = 1,
                                           .content_key = {2},
                                           .ephemeral_key = party_secret(1)};
    struct secret secret = {
        .namespace_name = "main", .name = "TOKEN", .incarnation = 1, .version = 2, .stamp = SUPPORT_STAMP};
    arena_allow(&arena, SECRET_CIPHERTEXT_SIZE_MAX);
    if (!secret_seal(&secret, &(struct secret_value){.size = 5, .data = "value"}, &sealing, &arena))
        abort();
    secret_encode(&secret, &body);
    flush_record(ENVELOPE_SECRET, &body);
}

static void print_ids(void)
{
    struct buffer out = {0};
    const struct ledger_occurrence occurrence = {.job = "main/a",
                                                 .incarnation = 1,
                                                 .schedule_version = 2,
                                                 .trigger = 3,
                                                 .target = {{4}},
                                                 .due_ms = 5,
                                                 .cause = {{6}}};
    const struct occurrence_id id = occurrence_id_of(&occurrence);
    const struct definition definition = support_definition("a");
    const struct hash job = job_hash_of("main/a", 3);
    const struct rendezvous_node node = {.id = {{1}}, .salt = {2}, .weight = 100};
    const struct rendezvous_place place = rendezvous_draw(&job, &node);
    print("occurrence-id", 0, bytes_of(&id, sizeof id));
    print("run-id", 0, bytes_of(run_id_of(&id, &node.id, 2, 3).b, RUN_ID_SIZE));
    print("ballot-run-id", 0, bytes_of(ballot_run_id(5, &occurrence.cause).b, HASH_SIZE));
    print("schedule-hash", 0, bytes_of(definition_schedule(&definition).b, HASH_SIZE));
    buffer_add_u64(&out, ledger_lineage_after("main/a", 0, &occurrence.cause));
    flush("lineage", 0, &out);
    buffer_add_u64(&out, place.draw);
    buffer_add_u64(&out, rendezvous_score(&place));
    flush("owner-score", 0, &out);
}

static void print_gossip(void)
{
    struct buffer out = {0};
    CLEANUP(buffer_deinit) struct buffer items = {0};
    packet_add_item(&items, PACKET_CHALLENGE, bytes_of_text("12345678"));
    struct packet packet = {
        .sequence = 1,
        .summary = {.members = {{2}}, .table = {{3}}, .authority_head = {{4}}, .authority_number = 5},
        .wall_ms = 6,
        .is_doubted = true,
        .target = {{7}},
        .wait_ms = 8,
        .items = buffer_view(&items)};
    packet.digest = packet_summary_digest(&packet.summary);
    for (unsigned type = PACKET_PING; type <= PACKET_RUMORS; type++) {
        packet.type = (enum packet_type)type;
        packet.is_full = type == PACKET_ACK;
        packet_encode(&packet, &out);
        flush("packet", type, &out);
    }
    struct reconcile_item set[100];
    for (size_t i = 0; i < COUNT_OF(set); i++)
        set[i] = (struct reconcile_item){.stamp = i / 2 * 1000, .id = {{(uint8_t)i}}};
    reconcile_start(&(struct reconcile_view){set, 3}, 9, &out);
    flush("reconcile", 0, &out);
    reconcile_start(&(struct reconcile_view){set, COUNT_OF(set)}, 9, &out);
    flush("reconcile", 1, &out);
}

// Delivers, prints and frees a datagram. Returns the reply or payload, which the caller must free.
static struct buffer deliver(struct party *to, struct buffer datagram)
{
    struct buffer out = {0};
    if (party_receive(to, buffer_view(&datagram), &out))
        abort();
    flush("datagram", datagram.data[0], &datagram);
    return out;
}

static void print_datagrams(void)
{
    struct two two;
    two_start(&two);
    struct buffer out = deliver(&two.a, deliver(&two.b, party_question(&two.a)));
    buffer_deinit(&out);
    out = deliver(&two.b, party_seal(&two.a, "ping"));
    buffer_deinit(&out);
    out = deliver(&two.a, party_seal(&two.b, "ack"));
    buffer_deinit(&out);
    two_stop(&two);

    uint8_t key[BEACON_KEY_SIZE];
    beacon_key(&fleet, key);
    beacon_seal(&(struct beacon){.sender = {{2}}, .is_isolated = true}, key, &(struct datagram_nonce){{3}},
                &out);
    flush("datagram", BEACON_KIND, &out);
}

// Prints the three handshake messages of a link, and its first frame.
static void print_link(void)
{
    struct stream ends[2];
    struct stream_event event;
    for (uint8_t i = 0; i < 2; i++)
        stream_init(&ends[i], &(struct stream_options){.initiator = i == 0,
                                                       .purpose = STREAM_PEER,
                                                       .fleet = fleet,
                                                       .identity = party_secret(i),
                                                       .ephemeral = party_secret((uint8_t)(i + 2))});
    for (unsigned step = 0; step < 4; step++) {
        struct stream *from = &ends[step % 2], *to = &ends[1 - step % 2];
        stream_receive(to, buffer_view(stream_output(from)));
        flush("link", step, stream_output(from));
        if (!stream_next(to, &event) || (step == 0 && stream_accept(to)) ||
            (step == 1 && stream_confirm(to, bytes_of_text("hello"))) ||
            (step == 2 && stream_send(to, 9, bytes_of_text("body"))))
            abort();
    }
    stream_deinit(&ends[0]);
    stream_deinit(&ends[1]);
}

static void print_introductions(const struct envelope_signer *signer)
{
    static const uint8_t hash[NOISE_HASH_SIZE] = {1};
    struct buffer out = {0};
    struct link_hello hello = {.id = {{2}}, .records = bytes_of_text("records")};
    link_hello_sign(&hello, bytes_of(hash, sizeof hash), &signer->secret);
    link_hello_encode(&hello, &out);
    flush("link-hello", 0, &out);

    const struct envelope_signer holder = support_signer(&fleet, 2);
    struct join_request request = {.node_key = signer->key,
                                   .runner_key = {{2}},
                                   .name = "pi",
                                   .is_chosen = true,
                                   .invite = {{3}},
                                   .terms = {.use = 4, .at_ms = 5}};
    join_request_sign(&request, bytes_of(hash, sizeof hash), &holder.secret, &signer->secret);
    join_request_encode(&request, &out);
    flush("join", JOIN_REQUEST, &out);
    join_terms_encode(&request.terms, &out);
    flush("join", JOIN_TERMS, &out);

    const struct token token = {.fleet = fleet,
                                .authority_number = 1,
                                .authority_head = {{2}},
                                .inviter_key = {{3}},
                                .seed = {4},
                                .invite = {{5}},
                                .addresses = {{.ip = {192, 0, 2, 1}, .ip_size = 4, .port = 5289}},
                                .address_count = 1};
    token_encode(&token, &out);
    flush("token", 0, &out);
}

static void print_all(void)
{
    const struct envelope_signer signer = support_signer(&fleet, 1);
    print_records(&signer);
    print_secret();
    print_ids();
    print_gossip();
    print_datagrams();
    print_link();
    print_introductions(&signer);
    for (unsigned type = 1; type < MESSAGE_TYPE_COUNT; type++) {
        struct buffer out = {0};
        sample_message_encode((enum message_type)type, &out);
        flush("message", type, &out);
    }
    struct buffer out = {0};
    static const uint8_t change[LEDGER_MEMBER_CHANGE_SIZE] = {4};
    view_message_encode(&(struct view_message){.kind = VIEW_MEMBER,
                                               .subject = {{3}},
                                               .change = bytes_of(change, sizeof change)},
                        &out);
    flush("message", MESSAGE_VIEW, &out);
}

int main(int argc, char **argv)
{
    if (sodium_init() < 0)
        return 1;
    if (argc == 1)
        print_all();
    for (int i = 1; i + 1 < argc; i += 2) {
        static uint8_t body[LIMIT_STREAM_FRAME_SIZE_MAX];
        size_t size;
        if (sodium_hex2bin(body, sizeof body, argv[i + 1], strlen(argv[i + 1]), NULL, &size, NULL) ||
            sample_message_decode((enum message_type)strtoul(argv[i], NULL, 10), bytes_of(body, size)))
            printf("message %s is rejected\n", argv[i]);
    }
    return 0;
}
