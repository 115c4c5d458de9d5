// test_expulsion.c - expelling a node: permanence, the admissions that it signed, and reuse of its name.
#include "crdt/node_directory.h"
#include "tests/unit/support/support_nodes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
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
static struct support_envelope first_node;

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
    assert_int_equal(add(&first_node), 0);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    support_envelope_deinit(&first_node);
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

static struct support_envelope sign_expulsion(const struct envelope_signer *operator_, uint8_t number,
                                              const struct support_envelope *kept)
{
    struct node_record record = {.node_key = support_signer(NULL, number).key,
                                 .name = "gateway",
                                 .labels = berlin,
                                 .weight = 100,
                                 .serial = 2,
                                 .authority_number = authority_log_get_head(&trust.log).number,
                                 .is_expelled = true};
    struct buffer body = {0};
    struct support_envelope envelope = {0};
    if (kept)
        record.kept = bytes_of(kept->id.hash.b, AUTHORITY_KEPT_SIZE);
    node_record_encode(&record, &body);
    envelope.id = envelope_sign(operator_, ENVELOPE_NODE, buffer_view(&body), &envelope.bytes);
    buffer_deinit(&body);
    return envelope;
}

static void relabelling_does_not_undo_expulsion(void **state)
{
    (void)state;
    struct invite invite = an_invite(FIRST);
    struct support_envelope envelope = invited(&invite);
    struct admission admission = an_admission(&envelope, 0, SECOND);
    assert_int_equal(submit(support_sign_admission(&first, &admission)), 0);
    assert_int_equal(submit(sign_expulsion(&alice, SECOND, NULL)), 0);
    assert_true(node(SECOND)->is_expelled);
    assert_true(node(SECOND)->is_revoked);
    assert_int_equal(submit(support_sign_node(&alice, SECOND, &berlin, 3, 2)),
                     0); // a relabelling by an operator unaware of the expulsion
    assert_true(node(SECOND)->is_expelled);
    directory_recheck(&directory, &trust.log);
    assert_true(node(SECOND)->is_expelled);
    assert_false(node(FIRST)->is_expelled);
    support_envelope_deinit(&envelope);
}

// Admissions signed by an expelled node stay valid only if the expulsion lists them. Backdated ones are
// rejected in any arrival order.
static void only_listed_admissions_survive_expulsion(void **state)
{
    (void)state;
    struct invite to_first = an_invite(FIRST), to_second = an_invite(SECOND);
    struct support_envelope records[6] = {invited(&to_first)};
    struct admission second_s = an_admission(&records[0], 0, SECOND);
    records[1] = support_sign_admission(&first, &second_s);
    records[2] = support_sign_invite(&alice, &to_second);
    struct admission kept = an_admission(&records[2], 0, THIRD), late = an_admission(&records[2], 1, FOURTH);
    records[3] = support_sign_admission(&second, &kept);
    records[4] = support_sign_admission(&second, &late);
    records[5] = sign_expulsion(&alice, SECOND, &records[3]);
    struct hash expected = {{0}};
    uint64_t seed = 7;
    for (int round = 0; round < 40; round++) {
        size_t order[] = {0, 1, 2, 3, 4, 5};
        struct directory other;
        directory_init(&other);
        assert_int_equal(directory_add(&other, &trust.log, buffer_view(&first_node.bytes)), 0);
        for (size_t i = COUNT_OF(order); i > 1; i--) {
            size_t j = (size_t)(support_random(&seed) % i), swap = order[i - 1];
            order[i - 1] = order[j];
            order[j] = swap;
        }
        for (size_t pass = 0; pass < COUNT_OF(order); pass++)
            for (size_t i = 0; i < COUNT_OF(order); i++)
                (void)!directory_add(&other, &trust.log, buffer_view(&records[order[i]].bytes));
        struct node_id third = support_id(THIRD), fourth = support_id(FOURTH), expelled = support_id(SECOND);
        assert_true(directory_find(&other, &expelled)->is_expelled);
        assert_non_null(directory_find(&other, &third));
        assert_null(directory_find(&other, &fourth));
        struct hash got = directory_fingerprint(&other);
        assert_true(round == 0 || hash_equal(&expected, &got));
        expected = got;
        directory_deinit(&other);
    }
    for (size_t i = 0; i < COUNT_OF(records); i++)
        support_envelope_deinit(&records[i]);
}

static void expulsion_needs_an_unrestricted_key(void **state)
{
    (void)state;
    static const char *const all[] = {"*"};
    struct envelope_signer carol = support_signer(&trust.fleet, SUPPORT_CAROL);
    struct scope scope = {all, 1, berlin, all, 1, all, 1, 0, 0, 0, {0}};
    support_trust_entry(&trust, support_operator(SUPPORT_CAROL, &scope), NULL);
    assert_int_equal(submit(sign_expulsion(&carol, FIRST, NULL)), DIRECTORY_OUT_OF_SCOPE);
    assert_false(node(FIRST)->is_expelled);
    assert_false(node(FIRST)->is_revoked);
}

static void newer_node_wins_a_duplicate_name(void **state)
{
    (void)state;
    struct invite invite = an_invite(FIRST);
    struct support_envelope envelope = invited(&invite);
    struct admission early = an_admission(&envelope, 0, SECOND), late = an_admission(&envelope, 1, THIRD);
    late.at_ms++;
    assert_int_equal(submit(support_sign_admission(&first, &late)), 0);
    assert_int_equal(submit(support_sign_admission(&first, &early)), 0);
    directory_resolve_names(&directory);
    assert_true(node(SECOND)->has_lost_name);
    assert_false(node(THIRD)->has_lost_name);
    assert_false(node(FIRST)->has_lost_name);
    assert_int_equal(submit(sign_expulsion(&alice, THIRD, NULL)), 0);
    directory_resolve_names(&directory);
    assert_false(node(SECOND)->has_lost_name);
    support_envelope_deinit(&envelope);
}

static void restricted_invite_never_wins_a_name(void **state)
{
    (void)state;
    struct envelope_signer carol = support_signer(&trust.fleet, SUPPORT_CAROL);
    struct scope scope = support_scope_all();
    support_trust_entry(&trust, support_operator(SUPPORT_CAROL, &scope), NULL);
    scope.labels = berlin;
    support_trust_entry(&trust, support_operator(SUPPORT_CAROL, &scope), NULL);
    struct invite invite = an_invite(FIRST);
    invite.authority_number = 3; // backdated to when Carol had no restrictions
    struct support_envelope full = invited(&invite), restricted = support_sign_invite(&carol, &invite);
    assert_int_equal(add(&restricted), 0);
    struct admission holder = an_admission(&full, 0, SECOND), late = an_admission(&restricted, 0, THIRD),
                     early = an_admission(&restricted, 1, FOURTH);
    late.at_ms++;
    early.at_ms--;
    assert_int_equal(submit(support_sign_admission(&first, &late)), 0);
    directory_resolve_names(&directory);
    assert_false(node(THIRD)->has_lost_name);
    assert_int_equal(submit(support_sign_admission(&first, &early)), 0);
    directory_resolve_names(&directory);
    assert_true(node(THIRD)->has_lost_name && node(FOURTH)->has_lost_name);
    assert_int_equal(submit(support_sign_admission(&first, &holder)), 0);
    directory_resolve_names(&directory);
    assert_true(node(THIRD)->has_lost_name && node(FOURTH)->has_lost_name);
    assert_false(node(SECOND)->has_lost_name);
    support_envelope_deinit(&full);
    support_envelope_deinit(&restricted);
}

static void largest_expulsion_fits_in_a_record(void **state)
{
    (void)state;
    static const uint8_t kept[LIMIT_KEPT_COUNT_MAX * AUTHORITY_KEPT_SIZE];
    struct label items[LIMIT_LABEL_COUNT_MAX] = {0};
    for (size_t i = 0; i < COUNT_OF(items); i++) {
        snprintf(items[i].key, NAME_SIZE, "k%0*zu", LIMIT_NAME_SIZE_MAX - 1, i % 100);
        memset(items[i].value, 'v', LIMIT_NAME_SIZE_MAX);
    }
    const struct node_record record = {.node_key = first.key,
                                       .name = "first",
                                       .labels = {items, COUNT_OF(items)},
                                       .serial = 2,
                                       .authority_number = 2,
                                       .is_expelled = true,
                                       .kept = bytes_of(kept, sizeof kept)};
    CLEANUP(buffer_deinit) struct buffer body = {0};
    struct support_envelope envelope = {0};
    node_record_encode(&record, &body);
    envelope_sign(&alice, ENVELOPE_NODE, buffer_view(&body), &envelope.bytes);
    assert_int_equal(submit(envelope), 0);
    assert_true(node(FIRST)->is_expelled);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(relabelling_does_not_undo_expulsion), TEST(only_listed_admissions_survive_expulsion),
        TEST(expulsion_needs_an_unrestricted_key), TEST(newer_node_wins_a_duplicate_name),
        TEST(restricted_invite_never_wins_a_name), TEST(largest_expulsion_fits_in_a_record),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
