// test_join_verify.c - tests that a joining node accepts only records that can be verified from its invite
// token.
#include "node/cli/setup/join_verify.h"
#include "proto/peer/message.h"
#include "proto/record/record_batch_framing.h"
#include "tests/unit/support/support_inviter.h"
#include "tests/unit/support/support_records.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { GATEWAY = 150, CAMERA, SIZE_MAX_OF_TEST = 64 };

// The state after a successful join with an honest inviting node.
static struct inviter inviter;
static struct agent_keys gateway;
static struct join_client join_client;
static struct bytes records[SIZE_MAX_OF_TEST]; // views into the joining node's record buffer
static size_t record_count;

static int setup(void **state)
{
    (void)state;
    inviter_init(&inviter, NULL);
    gateway = inviter_machine_keys(GATEWAY);
    inviter_connect(&inviter, &join_client, &gateway, "gateway");
    if (inviter_exchange(&inviter, &join_client) != JOIN_CLIENT_ADMITTED)
        return -1;
    record_count = 0;
    struct reader reader = reader_of(buffer_view(&join_client.records));
    while (record_batch_next(&reader, &records[record_count]))
        record_count++;
    return reader_is_done(&reader) ? 0 : -1;
}

static int teardown(void **state)
{
    (void)state;
    join_client_deinit(&join_client);
    inviter_deinit(&inviter);
    return 0;
}

static struct buffer pack(void)
{
    struct buffer parcel = {0};
    for (size_t i = 0; i < record_count; i++)
        if (records[i].size)
            record_batch_add(&parcel, records[i]);
    return parcel;
}

static struct join_verify_claim claim_of(const struct buffer *parcel)
{
    return (struct join_verify_claim){.token = &inviter.token,
                                      .node_key = agent_keys_node_key(&gateway),
                                      .admission = join_client.admission,
                                      .records = buffer_view(parcel)};
}

static int verify(const struct join_verify_claim *claim)
{
    struct join_verify new_node;
    int outcome = join_verify_init(&new_node, claim);
    assert_non_null(join_verify_outcome_text(outcome));
    join_verify_deinit(&new_node);
    return outcome;
}

static int verify_records(void)
{
    struct buffer parcel = pack();
    struct join_verify_claim claim = claim_of(&parcel);
    int outcome = verify(&claim);
    buffer_deinit(&parcel);
    return outcome;
}

// Returns the index of the n-th record of the given kind.
static size_t index_of(enum envelope_kind kind, size_t n)
{
    for (size_t i = 0; i < record_count; i++)
        if (records[i].size && records[i].data[0] == kind && n-- == 0)
            return i;
    fail();
    return 0;
}

static void drop_all(enum envelope_kind kind)
{
    for (size_t i = 0; i < record_count; i++)
        if (records[i].size && records[i].data[0] == kind)
            records[i].size = 0;
}

static void valid_records_verify_in_any_order(void **state)
{
    (void)state;
    uint64_t random = 5;
    assert_int_equal(verify_records(), 0);
    for (size_t round = 0; round < 20; round++) {
        for (size_t i = record_count; i-- > 1;) {
            size_t other = (size_t)(support_random(&random) % (i + 1));
            struct bytes kept = records[i];
            records[i] = records[other];
            records[other] = kept;
        }
        assert_int_equal(verify_records(), 0);
    }
}

static void missing_record_is_detected(void **state)
{
    (void)state;
    static const struct {
        enum envelope_kind kind;
        int outcome;
    } pieces[] = {{ENVELOPE_GENESIS, JOIN_VERIFY_OTHER_FLEET},
                  {ENVELOPE_AUTHORITY, JOIN_VERIFY_OLD_LOG},
                  {ENVELOPE_INVITE, JOIN_VERIFY_NOT_ADMITTED},
                  {ENVELOPE_ADMISSION, JOIN_VERIFY_NOT_ADMITTED},
                  {ENVELOPE_KEYS, JOIN_VERIFY_OTHER_INVITER},
                  {ENVELOPE_NODE, JOIN_VERIFY_NOT_ADMITTED},
                  {ENVELOPE_ALIVE, 0}};
    struct bytes original[SIZE_MAX_OF_TEST];
    memcpy(original, records, sizeof original);
    for (size_t i = 0; i < COUNT_OF(pieces); i++) {
        drop_all(pieces[i].kind);
        assert_int_equal(verify_records(), pieces[i].outcome);
        memcpy(records, original, sizeof original);
    }
}

static void flipped_bit_is_detected(void **state)
{
    (void)state;
    for (size_t i = 0; i < record_count; i++) {
        struct bytes honest = records[i];
        for (size_t at = 0; at < honest.size; at += 7) {
            struct buffer corrupt = {0};
            buffer_add(&corrupt, honest.data, honest.size);
            corrupt.data[at] ^= 4;
            records[i] = buffer_view(&corrupt);
            int outcome = verify_records();
            // Verification may still succeed if the corrupted record is optional or now has an unknown kind.
            if (outcome == 0)
                assert_true(honest.data[0] == ENVELOPE_ALIVE || at < ENVELOPE_HEADER_SIZE);
            buffer_deinit(&corrupt);
        }
        records[i] = honest;
    }
}

static void another_fleet_or_an_older_log_is_refused(void **state)
{
    (void)state;
    struct buffer parcel = pack();
    struct token token = inviter.token;
    struct join_verify_claim claim = claim_of(&parcel);
    claim.token = &token;
    token.fleet.hash.b[0] ^= 1;
    assert_int_equal(verify(&claim), JOIN_VERIFY_OTHER_FLEET);
    token = inviter.token;
    token.authority_number++;
    assert_int_equal(verify(&claim), JOIN_VERIFY_OLD_LOG);
    token = inviter.token;
    token.authority_head.b[5] ^= 1;
    assert_int_equal(verify(&claim), JOIN_VERIFY_OLD_LOG);
    buffer_deinit(&parcel);
}

static void a_log_of_another_root_is_refused(void **state)
{
    (void)state;
    struct scope all = support_scope_all();
    struct envelope_signer mallory = support_signer(&inviter.trust.fleet, 99);
    struct buffer entry = {0};
    struct authority_log_head head = authority_log_get_head(&inviter.trust.log);
    support_sign_entry(&mallory, 2, &head.id.hash, support_operator(SUPPORT_BOB, &all), &entry);
    records[record_count++] = buffer_view(&entry);
    assert_int_equal(verify_records(), JOIN_VERIFY_BAD_LOG);
    buffer_deinit(&entry);
}

static void another_inviter_or_token_is_refused(void **state)
{
    (void)state;
    struct buffer parcel = pack();
    struct token token = inviter.token;
    struct join_verify_claim claim = claim_of(&parcel);
    claim.token = &token;
    token.inviter_key.b[0] ^= 1;
    assert_int_equal(verify(&claim), JOIN_VERIFY_OTHER_INVITER);
    token = inviter.token;
    token.seed[0] ^= 1;
    assert_int_equal(verify(&claim), JOIN_VERIFY_NOT_OUR_INVITE);
    buffer_deinit(&parcel);
}

// Attack 13: presenting another node's admission to this node, or this node's admission to another.
static void admission_of_another_node_is_rejected(void **state)
{
    (void)state;
    struct agent_keys camera = inviter_machine_keys(CAMERA);
    struct buffer parcel = pack();
    struct join_verify_claim claim = claim_of(&parcel);
    claim.node_key = agent_keys_node_key(&camera);
    assert_int_equal(verify(&claim), JOIN_VERIFY_NOT_ADMITTED);
    claim = claim_of(&parcel);
    claim.admission = inviter.node_record.id; // a valid record that admits a different node
    assert_int_equal(verify(&claim), JOIN_VERIFY_NOT_ADMITTED);
    memset(&claim.admission, 7, sizeof claim.admission);
    assert_int_equal(verify(&claim), JOIN_VERIFY_NOT_ADMITTED);
    buffer_deinit(&parcel);
}

static int verify_admission_by(const struct envelope_signer *signer, const struct invite *invite)
{
    struct support_envelope invited = support_sign_invite(&inviter.alice, invite);
    struct admission admission = {.invite = invited.id.hash,
                                  .node_key = agent_keys_node_key(&gateway),
                                  .name = "gateway",
                                  .at_ms = SUPPORT_WALL_MS};
    struct support_envelope admitted = support_sign_admission(signer, &admission);
    struct bytes original[SIZE_MAX_OF_TEST];
    size_t count = record_count;
    memcpy(original, records, sizeof original);
    drop_all(ENVELOPE_INVITE);
    drop_all(ENVELOPE_ADMISSION);
    records[record_count++] = buffer_view(&invited.bytes);
    records[record_count++] = buffer_view(&admitted.bytes);
    struct buffer parcel = pack();
    struct join_verify_claim claim = claim_of(&parcel);
    claim.admission = admitted.id;
    int outcome = verify(&claim);
    memcpy(records, original, sizeof original);
    record_count = count;
    buffer_deinit(&parcel);
    support_envelope_deinit(&invited);
    support_envelope_deinit(&admitted);
    return outcome;
}

static void admission_not_signed_by_the_inviter_is_rejected(void **state)
{
    (void)state;
    struct invite invite = inviter_invite(&inviter);
    struct envelope_signer self = agent_keys_signer(&gateway);
    self.fleet = inviter.trust.fleet;
    assert_int_equal(verify_admission_by(&inviter.node, &invite), 0);
    assert_int_equal(verify_admission_by(&self, &invite), JOIN_VERIFY_NOT_ADMITTED);
    assert_int_equal(verify_admission_by(&inviter.alice, &invite), JOIN_VERIFY_NOT_ADMITTED);
    invite.inviter = node_id_of(&self.key);
    assert_int_equal(verify_admission_by(&inviter.node, &invite), JOIN_VERIFY_NOT_ADMITTED);
}

static void invite_by_unauthorized_signer_is_rejected(void **state)
{
    (void)state;
    struct invite invite = inviter_invite(&inviter);
    inviter.alice = support_signer(&inviter.trust.fleet, SUPPORT_BOB); // Bob is not an operator
    assert_int_equal(verify_admission_by(&inviter.node, &invite), JOIN_VERIFY_NOT_ADMITTED);
}

static void alive_record_needs_a_valid_signature(void **state)
{
    (void)state;
    struct buffer corrupt = {0};
    size_t at = index_of(ENVELOPE_ALIVE, 0);
    buffer_add(&corrupt, records[at].data, records[at].size);
    corrupt.data[corrupt.size - 1] ^= 1;
    records[at] = buffer_view(&corrupt);
    assert_int_equal(verify_records(), JOIN_VERIFY_FORGED);
    buffer_deinit(&corrupt);
}

static void parcel_truncated_inside_a_record_is_malformed(void **state)
{
    (void)state;
    struct buffer parcel = pack();
    size_t original = parcel.size;
    for (size_t size = 0; size < original; size++) {
        struct join_verify_claim claim = claim_of(&parcel);
        claim.records.size = size;
        struct bytes record;
        struct reader reader = reader_of(claim.records);
        while (record_batch_next(&reader, &record))
            ;
        if (!reader_is_done(&reader))
            assert_int_equal(verify(&claim), JOIN_VERIFY_MALFORMED);
    }
    uint8_t huge[] = {0xff, 0xff, 0xff, 0x7f, 1};
    struct join_verify_claim claim = claim_of(&parcel);
    claim.records = bytes_of(huge, sizeof huge);
    assert_int_equal(verify(&claim), JOIN_VERIFY_MALFORMED);
    buffer_deinit(&parcel);
}

enum flaw {
    NO_FLAW,
    OTHER_ISSUER,
    OTHER_SIGNER,
    OTHER_TOKEN,
    REVOCATION,
    OTHER_PEER,
    FOREIGN_KEYS,
    FLAW_COUNT
};

static struct hash add_invite(const struct envelope_signer *signer, const struct invite *invite,
                              struct buffer *out)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    invite_encode(invite, &body);
    buffer_clear(out);
    return envelope_sign(signer, ENVELOPE_INVITE, buffer_view(&body), out).hash;
}

static void only_the_issuer_of_a_token_gives_a_mandate(void **state)
{
    (void)state;
    for (enum flaw flaw = NO_FLAW; flaw < FLAW_COUNT; flaw++) {
        struct token token = inviter.token;
        const struct envelope_signer issuer = support_signer(&token.fleet, 1),
                                     peer = support_signer(&token.fleet, 2),
                                     thief = support_signer(&token.fleet, 3);
        const struct envelope_signer *shown = flaw == OTHER_ISSUER ? &thief : &issuer;
        CLEANUP(buffer_deinit) struct buffer named = {0}, own = {0}, body = {0}, keys = {0}, mandate = {0};
        struct invite invite = {.token_key = {{7}},
                                .inviter = {{1}},
                                .uses = 2,
                                .expires_ms = SUPPORT_WALL_MS,
                                .name_pattern = "*",
                                .authority_number = 1};
        token.invite = add_invite(&issuer, &invite, &named);
        add_invite(shown, &invite, &named);
        invite.inviter = node_id_of(flaw == OTHER_PEER ? &thief.key : &peer.key);
        invite.token_key.b[1] = flaw == OTHER_TOKEN;
        invite.uses = flaw == REVOCATION ? 0 : 2;
        const struct hash id = add_invite(flaw == OTHER_SIGNER ? &thief : shown, &invite, &own);
        support_body(ENVELOPE_KEYS, &body);
        envelope_sign(flaw == FOREIGN_KEYS ? &thief : &peer, ENVELOPE_KEYS, buffer_view(&body), &keys);
        const struct bytes items[] = {bytes_of(shown->key.b, PUBLIC_KEY_SIZE), buffer_view(&named),
                                      buffer_view(&own), bytes_of(peer.key.b, PUBLIC_KEY_SIZE),
                                      buffer_view(&keys)};
        message_list_encode(items, COUNT_OF(items), &mandate);
        assert_int_equal(join_verify_mandate(buffer_view(&mandate), &token), flaw == NO_FLAW);
        assert_int_equal(hash_equal(&token.invite, &id), flaw == NO_FLAW);
    }
}

int main(void)
{
#define JOIN_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        JOIN_TEST(valid_records_verify_in_any_order),
        JOIN_TEST(missing_record_is_detected),
        JOIN_TEST(only_the_issuer_of_a_token_gives_a_mandate),
        JOIN_TEST(flipped_bit_is_detected),
        JOIN_TEST(another_fleet_or_an_older_log_is_refused),
        JOIN_TEST(a_log_of_another_root_is_refused),
        JOIN_TEST(another_inviter_or_token_is_refused),
        JOIN_TEST(admission_of_another_node_is_rejected),
        JOIN_TEST(admission_not_signed_by_the_inviter_is_rejected),
        JOIN_TEST(invite_by_unauthorized_signer_is_rejected),
        JOIN_TEST(alive_record_needs_a_valid_signature),
        JOIN_TEST(parcel_truncated_inside_a_record_is_malformed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
