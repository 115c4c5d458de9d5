// test_node_directory.c - the node directory: admission, labels, revocation and convergence.
#include "crdt/hlc_stamp.h"
#include "crdt/node_directory.h"
#include "proto/record/admission_proof.h"
#include "tests/unit/support/support_nodes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { FIRST = SUPPORT_NODE, SECOND, THIRD, FOURTH };

static const struct label berlin_items[] = {{"site", "berlin"}};
static const struct label munich_items[] = {{"site", "munich"}};
static const struct labels berlin = {berlin_items, 1}, munich = {munich_items, 1};

static struct support_trust trust;
static struct directory directory;
static struct envelope_signer alice, first, second;
static struct support_envelope first_node, first_keys;

static struct invite an_invite(uint8_t inviter)
{
    return (struct invite){
        .token_key = support_signer(NULL, SUPPORT_TOKEN).key,
        .inviter = support_id(inviter),
        .labels = berlin,
        .uses = 2,
        .expires_ms = SUPPORT_WALL_MS + 1000,
        .name_pattern = "*",
        .authority_number = 2,
    };
}

static struct admission an_admission(const struct support_envelope *invite, uint32_t use, uint8_t node)
{
    return (struct admission){
        .invite = invite->id.hash,
        .use = use,
        .node_key = support_signer(NULL, node).key,
        .name = "gateway",
        .at_ms = SUPPORT_WALL_MS,
    };
}

static int add(const struct support_envelope *envelope)
{
    return directory_add(&directory, &trust.log, buffer_view(&envelope->bytes));
}

static int submit(struct support_envelope envelope)
{
    int outcome = add(&envelope);
    support_envelope_deinit(&envelope);
    return outcome;
}

static const struct directory_node *node(uint8_t number)
{
    struct node_id id = support_id(number);
    return directory_find(&directory, &id);
}

// Creates a fleet with one node, whose node record is signed by Alice.
static int setup(void **state)
{
    (void)state;
    support_trust_init(&trust);
    support_trust_operators(&trust, 2);
    alice = support_signer(&trust.fleet, SUPPORT_ALICE);
    first = support_signer(&trust.fleet, FIRST);
    second = support_signer(&trust.fleet, SECOND);
    directory_init(&directory);
    first_node = support_sign_node(&alice, FIRST, &munich, 1, 2);
    first_keys = support_sign_keys(&first, &first_node.id, 1);
    assert_int_equal(add(&first_node), 0);
    assert_int_equal(add(&first_keys), 0);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    support_envelope_deinit(&first_node);
    support_envelope_deinit(&first_keys);
    directory_deinit(&directory);
    support_trust_deinit(&trust);
    return 0;
}

static struct support_envelope invited(const struct invite *invite)
{
    struct support_envelope envelope = support_sign_invite(&alice, invite);
    assert_int_equal(add(&envelope), 0);
    return envelope;
}

// --- admission ---------------------------------------------------------------

static void node_record_adds_a_node(void **state)
{
    (void)state;
    assert_string_equal(node(FIRST)->name, "node-100");
    assert_string_equal(labels_find(&node(FIRST)->labels, "site"), "munich");
    assert_int_equal(node(FIRST)->serial, 1);
    assert_int_equal(node(FIRST)->weight, 100);
    assert_true(node(FIRST)->has_keys);
    assert_int_equal(node(FIRST)->datagram_key.b[5], 1);
    assert_null(node(SECOND));
    assert_int_equal(add(&first_node), DIRECTORY_KNOWN);
}

static void invite_and_admission_add_a_node(void **state)
{
    (void)state;
    struct invite invite = an_invite(FIRST);
    struct support_envelope envelope = invited(&invite);
    struct admission admission = an_admission(&envelope, 1, SECOND);
    struct support_envelope admitted = support_sign_admission(&first, &admission);
    assert_int_equal(add(&admitted), 0);
    assert_string_equal(node(SECOND)->name, "gateway");
    assert_string_equal(labels_find(&node(SECOND)->labels, "site"), "berlin"); // labels come from the invite
    assert_int_equal(node(SECOND)->weight, DIRECTORY_NODE_WEIGHT);
    assert_false(node(SECOND)->has_keys);
    assert_int_equal(submit(support_sign_keys(&second, &admitted.id, 1)), 0);
    assert_true(node(SECOND)->has_keys);
    support_envelope_deinit(&envelope);
    support_envelope_deinit(&admitted);
}

static int admit(const struct invite *invite, const struct admission *wanted,
                 const struct envelope_signer *by)
{
    struct support_envelope envelope = support_sign_invite(&alice, invite);
    int outcome = add(&envelope);
    assert_true(outcome == 0 || outcome == DIRECTORY_KNOWN);
    struct admission admission = *wanted;
    admission.invite = envelope.id.hash;
    support_envelope_deinit(&envelope);
    return submit(support_sign_admission(by, &admission));
}

static void admission_must_satisfy_its_invite(void **state)
{
    (void)state;
    struct invite invite = an_invite(FIRST);
    struct support_envelope unused = {0};
    struct admission good = an_admission(&unused, 0, SECOND), bad;

    assert_int_equal(submit(support_sign_admission(&first, &good)), DIRECTORY_INVITE_UNKNOWN);
    bad = good;
    bad.use = 2;
    assert_int_equal(admit(&invite, &bad, &first), DIRECTORY_NO_SUCH_USE);
    bad = good;
    bad.at_ms = SUPPORT_WALL_MS + 1001;
    assert_int_equal(admit(&invite, &bad, &first), DIRECTORY_TOO_LATE);
    invite.name_pattern = "edge-*";
    assert_int_equal(admit(&invite, &good, &first), DIRECTORY_NAME_REFUSED);
    strcpy(bad.name, "edge-7");
    bad.at_ms = SUPPORT_WALL_MS;
    assert_int_equal(admit(&invite, &bad, &first), 0);
    assert_string_equal(node(SECOND)->name, "edge-7");
}

static void only_the_node_named_in_the_invite_admits(void **state)
{
    (void)state;
    struct invite invite = an_invite(FIRST), other = an_invite(SECOND);
    struct support_envelope unused = {0};
    struct admission into_second = an_admission(&unused, 0, SECOND),
                     into_third = an_admission(&unused, 0, THIRD);
    // A node cannot admit itself
    assert_int_equal(admit(&invite, &into_second, &second), DIRECTORY_NODE_UNKNOWN);
    assert_int_equal(admit(&invite, &into_second, &first), 0);
    into_third.use = 1;
    assert_int_equal(admit(&invite, &into_third, &second), DIRECTORY_NOT_INVITER);
    assert_int_equal(admit(&other, &into_third, &first), DIRECTORY_NOT_INVITER);
    assert_int_equal(admit(&other, &into_third, &second), 0);
    // An operator key cannot sign admissions
    assert_int_equal(admit(&invite, &into_third, &alice), DIRECTORY_NODE_UNKNOWN);
}

static void invite_needs_an_operator_with_matching_scope(void **state)
{
    (void)state;
    static const char *const all[] = {"*"}, *const actions[] = {"define"};
    struct scope scope = {all, 1, berlin, all, 1, all, 1, 0, 0, 0, {0}};
    struct envelope_signer carol = support_signer(&trust.fleet, SUPPORT_CAROL);
    struct invite invite = an_invite(FIRST);
    assert_int_equal(submit(support_sign_invite(&carol, &invite)), DIRECTORY_SIGNER_UNKNOWN);
    assert_int_equal(submit(support_sign_invite(&first, &invite)), DIRECTORY_SIGNER_UNKNOWN);
    support_trust_entry(&trust, support_operator(SUPPORT_CAROL, &scope), NULL);
    invite.authority_number = 4;
    assert_int_equal(submit(support_sign_invite(&carol, &invite)), DIRECTORY_LOG_BEHIND);
    invite.authority_number = 3;
    invite.labels = munich;
    assert_int_equal(submit(support_sign_invite(&carol, &invite)), DIRECTORY_OUT_OF_SCOPE);
    invite.labels = berlin;
    assert_int_equal(submit(support_sign_invite(&carol, &invite)), 0);
    scope.actions = actions;
    support_trust_entry(&trust, support_operator(SUPPORT_CAROL, &scope), NULL);
    invite.authority_number = 4;
    assert_int_equal(submit(support_sign_invite(&carol, &invite)), DIRECTORY_OUT_OF_SCOPE);
}

// --- key binding attacks -----------------------------------------------------

static void keys_record_must_refer_to_own_admission(void **state)
{
    (void)state;
    struct invite invite = an_invite(FIRST);
    struct support_envelope envelope = invited(&invite);
    struct admission mine = an_admission(&envelope, 0, SECOND), theirs = an_admission(&envelope, 1, THIRD);
    struct support_envelope my_admission = support_sign_admission(&first, &mine);
    struct support_envelope their_admission = support_sign_admission(&first, &theirs);
    assert_int_equal(add(&my_admission), 0);
    assert_int_equal(add(&their_admission), 0);
    // The second node's keys record refers to records that did not admit it.
    assert_int_equal(submit(support_sign_keys(&second, &their_admission.id, 1)), DIRECTORY_WRONG_NODE);
    assert_int_equal(submit(support_sign_keys(&second, &first_node.id, 1)), DIRECTORY_WRONG_NODE);
    assert_int_equal(submit(support_sign_keys(&second, &envelope.id, 1)), DIRECTORY_WRONG_NODE);
    assert_int_equal(submit(support_sign_keys(&second, &(struct record_id){{{7}}}, 1)),
                     DIRECTORY_ADMISSION_UNKNOWN);
    // The second node signs a keys record but puts the third node's id in the header.
    struct support_envelope forged = support_sign_keys(&second, &their_admission.id, 1);
    struct node_id third = support_id(THIRD);
    memcpy(forged.bytes.data + 2, third.b, sizeof third.b);
    assert_int_equal(add(&forged), DIRECTORY_FORGED);
    // Keys records signed by an unknown key or by an operator are rejected.
    struct envelope_signer fourth = support_signer(&trust.fleet, FOURTH);
    assert_int_equal(submit(support_sign_keys(&fourth, &my_admission.id, 1)), DIRECTORY_NODE_UNKNOWN);
    assert_int_equal(submit(support_sign_keys(&alice, &my_admission.id, 1)), DIRECTORY_NODE_UNKNOWN);
    assert_false(node(SECOND)->has_keys);
    assert_false(node(THIRD)->has_keys);
    support_envelope_deinit(&forged);
    support_envelope_deinit(&envelope);
    support_envelope_deinit(&my_admission);
    support_envelope_deinit(&their_admission);
}

static void second_admission_does_not_relabel_a_node(void **state)
{
    (void)state;
    struct invite invite = an_invite(FIRST), rogue = an_invite(SECOND);
    rogue.labels = munich;
    struct support_envelope envelope = invited(&invite), rogue_envelope = invited(&rogue);
    struct admission second_in = an_admission(&envelope, 0, SECOND),
                     third_in = an_admission(&envelope, 1, THIRD);
    struct support_envelope admitted = support_sign_admission(&first, &third_in);
    struct envelope_signer third = support_signer(&trust.fleet, THIRD);
    assert_int_equal(submit(support_sign_admission(&first, &second_in)), 0);
    assert_int_equal(add(&admitted), 0);
    assert_int_equal(submit(support_sign_keys(&third, &admitted.id, 1)), 0);
    for (uint32_t use = 0; use < 2; use++) { // two tries, so that one may have a lower record id
        struct admission capture = an_admission(&rogue_envelope, use, THIRD);
        assert_int_equal(submit(support_sign_admission(&second, &capture)), 0);
        // The admission named in the keys record wins
        assert_string_equal(labels_find(&node(THIRD)->labels, "site"), "berlin");
    }
    support_envelope_deinit(&envelope);
    support_envelope_deinit(&rogue_envelope);
    support_envelope_deinit(&admitted);
}

static void every_flipped_bit_of_keys_is_refused(void **state)
{
    (void)state;
    struct support_envelope keys = support_sign_keys(&first, &first_node.id, 2);
    for (size_t bit = 0; bit < 8 * keys.bytes.size; bit++) {
        keys.bytes.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        assert_true(add(&keys) > DIRECTORY_OUTDATED);
        keys.bytes.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    assert_int_equal(node(FIRST)->keys->body.keys.serial, 1);
    support_envelope_deinit(&keys);
}

// --- serials -----------------------------------------------------------------

static void newer_keys_replace_older_ones(void **state)
{
    (void)state;
    struct record_id id;
    struct support_envelope newer = support_sign_keys(&first, &first_node.id, 5);
    assert_int_equal(add(&newer), 0);
    assert_int_equal(node(FIRST)->keys->body.keys.serial, 5);
    assert_int_equal(node(FIRST)->datagram_key.b[5], 5);
    assert_true(directory_pop_dropped(&directory, &id));
    assert_true(hash_equal(&id.hash, &first_keys.id.hash));
    assert_false(directory_pop_dropped(&directory, &id));
    assert_int_equal(add(&first_keys), DIRECTORY_OUTDATED);
    assert_int_equal(node(FIRST)->keys->body.keys.serial, 5);
    assert_int_equal(directory.records.count, 2);
    support_envelope_deinit(&newer);
}

static void the_node_record_with_the_highest_serial_beats_the_admission(void **state)
{
    (void)state;
    struct invite invite = an_invite(FIRST);
    struct support_envelope envelope = invited(&invite);
    struct admission admission = an_admission(&envelope, 0, SECOND);
    assert_int_equal(submit(support_sign_node(&alice, SECOND, NULL, 7, 2)), 0);
    assert_int_equal(submit(support_sign_admission(&first, &admission)), 0);
    assert_int_equal(node(SECOND)->serial, 7);
    assert_int_equal(node(SECOND)->labels.count, 0);
    assert_int_equal(submit(support_sign_node(&alice, SECOND, &munich, 3, 2)), 0);
    assert_int_equal(node(SECOND)->serial, 7);
    assert_int_equal(submit(support_sign_node(&alice, SECOND, &munich, 8, 2)), 0);
    assert_string_equal(labels_find(&node(SECOND)->labels, "site"), "munich");
    support_envelope_deinit(&envelope);
}

static void node_record_needs_an_unrestricted_key(void **state)
{
    (void)state;
    static const char *const all[] = {"*"}, *const one[] = {"invite"};
    const struct scope scopes[] = {{all, 1, munich, all, 1, all, 1, 0, 0, 0, {0}},
                                   {one, 1, {0}, all, 1, all, 1, 0, 0, 0, {0}},
                                   {all, 1, {0}, one, 1, all, 1, 0, 0, 0, {0}},
                                   {all, 1, {0}, all, 1, one, 1, 0, 0, 0, {0}},
                                   {all, 1, {0}, all, 1, all, 1, 4, 0, 0, {0}}};
    struct envelope_signer carol = support_signer(&trust.fleet, SUPPORT_CAROL);
    for (size_t i = 0; i < COUNT_OF(scopes); i++) {
        support_trust_entry(&trust, support_operator(SUPPORT_CAROL, &scopes[i]), NULL);
        assert_int_equal(submit(support_sign_node(&carol, FIRST, &munich, 2, 3 + i)), DIRECTORY_OUT_OF_SCOPE);
    }
}

static void narrowed_key_keeps_listed_nodes_and_adds_none(void **state)
{
    (void)state;
    struct invite invite = an_invite(FIRST);
    struct support_envelope envelope = invited(&invite);
    struct admission early = an_admission(&envelope, 0, SECOND), late = an_admission(&envelope, 1, THIRD);
    assert_int_equal(submit(support_sign_admission(&first, &early)), 0);
    const struct record_prefix kept[] = {support_prefix(&first_node.id.hash),
                                         support_prefix(&envelope.id.hash),
                                         support_prefix(&node(SECOND)->record.hash)};
    struct scope scope = support_scope_all();
    scope.labels = munich;
    support_trust_entry(&trust, support_kept(SUPPORT_ALICE, kept, 1), NULL);
    support_trust_entry(&trust, support_kept(SUPPORT_ALICE, kept + 1, 2), NULL);
    support_trust_entry(&trust, support_operator(SUPPORT_ALICE, &scope), NULL);
    directory_recheck(&directory, &trust.log);
    assert_false(node(SECOND)->has_weak_name);
    assert_int_equal(submit(support_sign_admission(&first, &late)), DIRECTORY_OUT_OF_SCOPE);
    assert_int_equal(submit(support_sign_node(&alice, SECOND, &munich, 1, 2)), DIRECTORY_OUT_OF_SCOPE);
    support_envelope_deinit(&envelope);
}

static void inviter_cannot_change_what_the_joiner_signed(void **state)
{
    (void)state;
    const struct envelope_signer token = support_signer(NULL, SUPPORT_TOKEN);
    struct invite invite = an_invite(FIRST), named = invite;
    named.name_pattern = "dictated";
    struct support_envelope envelope = invited(&invite), other = invited(&named);
    struct admission good = an_admission(&envelope, 0, SECOND);
    support_prove(&good, &token.secret);
    struct admission bad[] = {good, good, good, good, good, good, good, good};
    bad[6].use++;
    bad[7].at_ms--;
    bad[0].node_key = support_signer(NULL, THIRD).key;
    bad[1].runner_key.b[0] ^= 1;
    support_prove(&bad[2], &first.secret);
    for (size_t i = 3; i <= 5; i++)
        strcpy(bad[i].name, "dictated");
    strcpy(bad[4].requested_name, "gateway");
    strcpy(bad[5].requested_name, "gateway");
    bad[5].invite = other.id.hash;
    for (size_t i = 0; i < COUNT_OF(bad); i++)
        assert_int_equal(submit(support_sign_admission(&first, &bad[i])), DIRECTORY_FORGED);
    assert_int_equal(submit(support_sign_admission(&first, &good)), 0);
    support_prove(&bad[5], &token.secret);
    assert_int_equal(submit(support_sign_admission(&first, &bad[5])), 0);
    support_envelope_deinit(&envelope);
    support_envelope_deinit(&other);
}

// --- conflicts and revocation ------------------------------------------------

static void full_directory_still_accepts_a_node_record(void **state)
{
    (void)state;
    const struct invite invite = an_invite(FIRST);
    struct support_envelope envelope = support_sign_invite(&alice, &invite);
    uint8_t *key =
        memmem(envelope.bytes.data, envelope.bytes.size, &invite.token_key, sizeof invite.token_key);
    // Restoring skips the signature, so one signed invite is enough.
    for (uint32_t i = 0; directory.records.count <= 8 * LIMIT_MEMBER_COUNT_MAX; i++) {
        memcpy(key, &i, sizeof i);
        assert_int_equal(directory_restore(&directory, &trust.log, buffer_view(&envelope.bytes)), 0);
    }
    assert_int_equal(submit(support_sign_invite(&alice, &invite)), DIRECTORY_FULL);
    assert_int_equal(submit(support_sign_node(&alice, FIRST, &berlin, 2, 2)), 0);
    assert_int_equal(submit(support_sign_node(&alice, SECOND, &berlin, 1, 2)), DIRECTORY_FULL);
    assert_int_equal(submit(support_sign_expulsion(&alice, FIRST, 2)), 0); // makes space
    assert_int_equal(submit(support_sign_node(&alice, SECOND, &berlin, 1, 2)), 0);
    support_envelope_deinit(&envelope);
}

static void second_admission_for_one_use_unseats_nobody(void **state)
{
    (void)state;
    struct invite invite = an_invite(FIRST);
    struct support_envelope envelope = invited(&invite);
    for (uint8_t number = SECOND; number < SECOND + 8; number++) { // some have lower record ids
        struct admission admission = an_admission(&envelope, 0, number);
        assert_int_equal(submit(support_sign_admission(&first, &admission)), 0);
    }
    assert_int_equal(directory.nodes.count, 9);
    directory_recheck(&directory, &trust.log);
    assert_int_equal(directory.nodes.count, 9);
    support_envelope_deinit(&envelope);
}

static void revoke(uint8_t number, const struct record_id *const *kept, size_t count)
{
    struct authority_entry entry = support_revoke(number, SUPPORT_STAMP);
    struct record_prefix keep[8];
    for (size_t i = 0; i < count; i++)
        keep[i] = support_prefix(&kept[i]->hash);
    entry.revoke.keep = keep;
    entry.revoke.keep_count = count;
    support_trust_entry(&trust, entry, NULL);
    directory_recheck(&directory, &trust.log);
}

static void listed_admissions_survive_operator_revocation(void **state)
{
    (void)state;
    struct invite invite = an_invite(FIRST);
    struct support_envelope envelope = invited(&invite);
    struct admission early = an_admission(&envelope, 0, SECOND), late = an_admission(&envelope, 1, THIRD);
    assert_int_equal(submit(support_sign_admission(&first, &early)), 0);
    const struct record_id early_id = node(SECOND)->record;
    revoke(SUPPORT_ALICE, (const struct record_id *[]){&first_node.id, &envelope.id, &early_id}, 3);
    assert_non_null(node(FIRST)); // Alice's node record is listed in the revocation
    assert_non_null(node(SECOND));
    // Rejected although dated before the revocation
    assert_int_equal(submit(support_sign_admission(&first, &late)), DIRECTORY_VOID);
    assert_int_equal(submit(support_sign_node(&alice, FOURTH, NULL, 1, 2)), DIRECTORY_VOID);
    assert_int_equal(submit(support_sign_node(&alice, SECOND, &munich, 9, 2)), DIRECTORY_VOID);
    assert_string_equal(labels_find(&node(SECOND)->labels, "site"), "berlin");
    support_envelope_deinit(&envelope);
}

static void revoked_node_is_flagged_and_cannot_admit(void **state)
{
    (void)state;
    struct invite invite = an_invite(FIRST);
    struct support_envelope envelope = invited(&invite);
    struct admission early = an_admission(&envelope, 0, SECOND), late = an_admission(&envelope, 1, THIRD);
    assert_int_equal(submit(support_sign_admission(&first, &early)), 0);
    assert_int_equal(submit(support_sign_admission(&first, &late)), 0);
    assert_false(node(FIRST)->is_revoked);
    const struct record_id early_id = node(SECOND)->record;
    revoke(FIRST, (const struct record_id *[]){&early_id}, 1);
    assert_true(node(FIRST)->is_revoked);
    assert_non_null(node(SECOND));
    assert_false(node(SECOND)->is_revoked);
    assert_null(node(THIRD));
    support_envelope_deinit(&envelope);
}

static void dependent_nodes_are_removed_and_restored_with_inviter(void **state)
{
    (void)state;
    struct invite invite = an_invite(FIRST), second_s = an_invite(SECOND);
    struct support_envelope envelope = invited(&invite), second_envelope = invited(&second_s);
    struct admission late = an_admission(&envelope, 0, SECOND),
                     below = an_admission(&second_envelope, 0, THIRD);
    assert_int_equal(submit(support_sign_admission(&first, &late)), 0);
    assert_int_equal(submit(support_sign_admission(&second, &below)), 0);
    revoke(FIRST, NULL, 0);
    assert_null(node(SECOND));
    assert_null(node(THIRD));
    // An operator adds the node again
    assert_int_equal(submit(support_sign_node(&alice, SECOND, &berlin, 1, 3)), 0);
    assert_non_null(node(SECOND));
    assert_non_null(node(THIRD));
    support_envelope_deinit(&envelope);
    support_envelope_deinit(&second_envelope);
}

// --- replication -------------------------------------------------------------

enum { CHAIN = 12 };

// Signs the records of a chain in which each node admits the next. Returns their count.
static size_t sign_chain(struct support_envelope *records)
{
    size_t count = 0;
    for (uint8_t i = 0; i < CHAIN; i++) {
        uint8_t by = (uint8_t)(FIRST + i), next = (uint8_t)(by + 1);
        struct envelope_signer inviter = support_signer(&trust.fleet, by);
        struct envelope_signer join_client = support_signer(&trust.fleet, next);
        struct invite invite = an_invite(by);
        records[count] = support_sign_invite(&alice, &invite);
        struct admission admission = an_admission(&records[count], 0, next);
        admission.at_ms -= 1000 * i; // later admissions get earlier timestamps
        records[count + 1] = support_sign_admission(&inviter, &admission);
        records[count + 2] = support_sign_keys(&join_client, &records[count + 1].id, 1);
        count += 3;
    }
    return count;
}

static bool is_waiting(int outcome)
{
    return outcome == DIRECTORY_NODE_UNKNOWN || outcome == DIRECTORY_INVITE_UNKNOWN ||
           outcome == DIRECTORY_ADMISSION_UNKNOWN;
}

static void any_order_ends_in_the_same_directory(void **state)
{
    (void)state;
    struct support_envelope records[3 * CHAIN];
    uint64_t seed = 20260921;
    size_t count = sign_chain(records);
    for (size_t i = 0; i < count; i++)
        assert_int_equal(add(&records[i]), 0);
    struct hash expected = directory_fingerprint(&directory);
    for (int round = 0; round < 20; round++) {
        struct directory other;
        directory_init(&other);
        assert_int_equal(directory_add(&other, &trust.log, buffer_view(&first_node.bytes)), 0);
        assert_int_equal(directory_add(&other, &trust.log, buffer_view(&first_keys.bytes)), 0);
        for (size_t i = count; i > 1; i--) { // shuffle
            size_t j = (size_t)(support_random(&seed) % i);
            struct support_envelope swap = records[i - 1];
            records[i - 1] = records[j];
            records[j] = swap;
        }
        for (bool is_progress = true; is_progress;) {
            is_progress = false;
            for (size_t i = 0; i < count; i++) {
                int outcome = directory_add(&other, &trust.log, buffer_view(&records[i].bytes));
                assert_true(outcome == 0 || outcome == DIRECTORY_KNOWN || is_waiting(outcome));
                is_progress = is_progress || outcome == 0;
            }
        }
        struct hash got = directory_fingerprint(&other);
        assert_true(hash_equal(&expected, &got));
        assert_int_equal(other.nodes.count, CHAIN + 1);
        directory_recheck(&other, &trust.log); // must change nothing
        got = directory_fingerprint(&other);
        assert_true(hash_equal(&expected, &got));
        directory_deinit(&other);
    }
    for (size_t i = 0; i < count; i++)
        support_envelope_deinit(&records[i]);
}

// Restores the records, retrying rejected ones until none is added. Returns how many were restored.
static size_t restore_all(struct directory *into, const struct bytes *envelopes, size_t count)
{
    size_t restored = 0;
    for (size_t before = SIZE_MAX; before != restored;) {
        before = restored;
        for (size_t i = 0; i < count; i++)
            restored += directory_restore(into, &trust.log, envelopes[i]) == 0;
    }
    return restored;
}

static void a_directory_is_restored_from_its_records_in_any_order(void **state)
{
    (void)state;
    struct support_envelope records[3 * CHAIN];
    struct bytes stored[3 * CHAIN + 3];
    size_t count = sign_chain(records), stored_count = 0;
    for (size_t i = 0; i < count; i++)
        assert_int_equal(add(&records[i]), 0);
    for (size_t i = count; i-- > 0;) // reverse order, so that every prerequisite comes late
        stored[stored_count++] = buffer_view(&records[i].bytes);
    stored[stored_count++] = buffer_view(&first_keys.bytes);
    stored[stored_count++] = buffer_view(&first_node.bytes);
    stored[stored_count++] = bytes_of_text("what a bad disk gives");
    struct directory other;
    directory_init(&other);
    assert_int_equal(restore_all(&other, stored, stored_count), count + 2);
    struct hash expected = directory_fingerprint(&directory), got = directory_fingerprint(&other);
    assert_true(hash_equal(&expected, &got));
    directory_deinit(&other);
    for (size_t i = 0; i < count; i++)
        support_envelope_deinit(&records[i]);
}

static void proof_is_sufficient_for_an_empty_directory(void **state)
{
    (void)state;
    struct support_envelope records[3 * CHAIN];
    size_t count = sign_chain(records);
    for (size_t i = 0; i < count; i++)
        assert_int_equal(add(&records[i]), 0);
    struct record_queue proof = {0};
    struct record_id id;
    struct node_id last = support_id(FIRST + 5);
    struct directory stranger;
    directory_init(&stranger);
    directory_prove(&directory, &last, &proof);
    while (record_queue_pop(&proof, &id)) {
        const struct directory_record *record = directory_find_record(&directory, &id);
        assert_int_equal(directory_add(&stranger, &trust.log, directory_record_bytes(record)), 0);
    }
    const struct directory_node *proved = directory_find(&stranger, &last);
    assert_non_null(proved);
    assert_true(proved->has_keys);
    assert_int_equal(stranger.nodes.count, 6); // the node and its chain of inviters, but no later nodes
    record_queue_deinit(&proof);
    directory_deinit(&stranger);
    for (size_t i = 0; i < count; i++)
        support_envelope_deinit(&records[i]);
}

static void nodes_are_walked_in_id_order_and_records_are_listed(void **state)
{
    (void)state;
    struct support_envelope records[3 * CHAIN];
    size_t count = sign_chain(records), walked = 0;
    for (size_t i = 0; i < count; i++)
        assert_int_equal(add(&records[i]), 0);
    const struct directory_node *last = NULL, *next;
    for (; (next = directory_next(&directory, last)); last = next, walked++)
        assert_true(!last || memcmp(&last->id, &next->id, sizeof last->id) < 0);
    assert_int_equal(walked, CHAIN + 1);
    struct reconcile_view view = directory_live(&directory);
    struct fingerprint sum = {0};
    assert_int_equal(view.count, count + 2);
    for (size_t i = 0; i < view.count; i++)
        fingerprint_add(&sum, &view.items[i].id);
    struct hash expected = directory_fingerprint(&directory), got = fingerprint_hash(&sum);
    assert_true(hash_equal(&expected, &got));
    for (size_t i = 0; i < count; i++)
        support_envelope_deinit(&records[i]);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(node_record_adds_a_node),
        TEST(invite_and_admission_add_a_node),
        TEST(admission_must_satisfy_its_invite),
        TEST(only_the_node_named_in_the_invite_admits),
        TEST(invite_needs_an_operator_with_matching_scope),
        TEST(keys_record_must_refer_to_own_admission),
        TEST(second_admission_does_not_relabel_a_node),
        TEST(every_flipped_bit_of_keys_is_refused),
        TEST(newer_keys_replace_older_ones),
        TEST(the_node_record_with_the_highest_serial_beats_the_admission),
        TEST(node_record_needs_an_unrestricted_key),
        TEST(narrowed_key_keeps_listed_nodes_and_adds_none),
        TEST(inviter_cannot_change_what_the_joiner_signed),
        TEST(full_directory_still_accepts_a_node_record),
        TEST(second_admission_for_one_use_unseats_nobody),
        TEST(listed_admissions_survive_operator_revocation),
        TEST(revoked_node_is_flagged_and_cannot_admit),
        TEST(dependent_nodes_are_removed_and_restored_with_inviter),
        TEST(any_order_ends_in_the_same_directory),
        TEST(a_directory_is_restored_from_its_records_in_any_order),
        TEST(proof_is_sufficient_for_an_empty_directory),
        TEST(nodes_are_walked_in_id_order_and_records_are_listed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
