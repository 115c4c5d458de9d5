// test_admissions.c - what a token, a node's key or a restricted key cannot do with invites and admissions.
#include "crdt/node_directory.h"
#include "proto/record/admission_proof.h"
#include "tests/unit/support/support_nodes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { FIRST = SUPPORT_NODE, SECOND, THIRD, FOURTH };

static const struct label items[] = {{"site", "lab"}, {"type", "db"}};
static const struct labels lab = {items, 1}, lab_db = {items, 2};

static struct support_trust trust;
static struct directory directory;
static struct envelope_signer alice, carol, first, second; // Carol's key is restricted to site=lab

static int submit(struct support_envelope envelope)
{
    int outcome = directory_add(&directory, &trust.log, buffer_view(&envelope.bytes));
    support_envelope_deinit(&envelope);
    directory_resolve_names(&directory);
    return outcome;
}

static struct record_id add(struct support_envelope envelope)
{
    assert_int_equal(submit(envelope), 0);
    return envelope.id;
}

static const struct directory_node *node(uint8_t number)
{
    struct node_id id = support_id(number);
    return directory_find(&directory, &id);
}

static int setup(void **state)
{
    (void)state;
    struct scope scope = support_scope_all();
    scope.labels = lab;
    support_trust_init(&trust);
    support_trust_operators(&trust, 2);
    support_trust_entry(&trust, support_operator(SUPPORT_CAROL, &scope), NULL);
    alice = support_signer(&trust.fleet, SUPPORT_ALICE);
    carol = support_signer(&trust.fleet, SUPPORT_CAROL);
    first = support_signer(&trust.fleet, FIRST);
    second = support_signer(&trust.fleet, SECOND);
    directory_init(&directory);
    (void)add(support_sign_node(&alice, FIRST, NULL, 1, 2));
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    directory_deinit(&directory);
    support_trust_deinit(&trust);
    return 0;
}

static struct invite an_invite(uint8_t inviter, struct labels labels, bool is_worker)
{
    return (struct invite){.token_key = support_signer(NULL, SUPPORT_TOKEN).key,
                           .inviter = support_id(inviter),
                           .labels = labels,
                           .uses = 2,
                           .expires_ms = SUPPORT_WALL_MS + 1000,
                           .name_pattern = "*",
                           .authority_number = 3,
                           .is_worker = is_worker};
}

// Adds an invite, and returns an unsigned admission of node `number` for its first use.
static struct admission invited(const struct envelope_signer *by, struct invite invite, uint8_t number)
{
    struct admission admission = {.invite = add(support_sign_invite(by, &invite)).hash,
                                  .node_key = support_signer(NULL, number).key,
                                  .runner_key = {{number}},
                                  .at_ms = SUPPORT_WALL_MS};
    snprintf(admission.name, sizeof admission.name, "node-%d", number);
    return admission;
}

static void admission_needs_the_admitted_key(void **state)
{
    (void)state;
    const struct envelope_signer token = support_signer(NULL, SUPPORT_TOKEN);
    const struct admission own = invited(&carol, an_invite(FIRST, lab, false), SECOND);
    (void)add(support_sign_admission(&first, &own));
    struct admission foreign = own;
    foreign.node_key = first.key;
    admission_proof_sign(&foreign, &token.secret, &second.secret);
    assert_int_equal(submit(support_sign_admission(&first, &foreign)), DIRECTORY_FORGED);
    assert_int_equal(directory_node_joined_ms(node(FIRST)), 0);
}

static void second_runner_key_is_not_used(void **state)
{
    (void)state;
    struct admission admission = invited(&alice, an_invite(FIRST, lab, false), SECOND);
    (void)add(support_sign_admission(&first, &admission));
    admission.use = 1; // a repeated join
    (void)add(support_sign_admission(&first, &admission));
    assert_int_equal(node(SECOND)->runner_key.b[0], SECOND);
    admission.runner_key.b[0] = 1;
    const struct record_id swapped = add(support_sign_admission(&first, &admission));
    (void)add(support_sign_keys(&second, &swapped, 1));
    assert_true(node(SECOND)->has_runner_conflict);
    assert_int_equal(node(SECOND)->runner_key.b[0], 0);
    (void)add(support_sign_node(&alice, SECOND, &lab, 1, 3)); // has no runner key
    assert_true(node(SECOND)->has_runner_conflict);
}

static void node_cannot_choose_a_restricted_keys_labels(void **state)
{
    (void)state;
    const struct admission real = invited(&alice, an_invite(FIRST, lab_db, false), SECOND),
                           other = invited(&carol, an_invite(FIRST, lab, false), SECOND);
    (void)add(support_sign_admission(&first, &real));
    const struct record_id id = add(support_sign_admission(&first, &other));
    (void)add(support_sign_keys(&second, &id, 1));
    assert_int_equal(node(SECOND)->labels.count, 2);
}

static bool is_peer(const void *context, const char *name, const struct labels *labels, bool is_worker)
{
    (void)context, (void)name, (void)labels;
    return !is_worker;
}

static void worker_stays_a_worker_and_admits_nobody(void **state)
{
    (void)state;
    const struct admission worker = invited(&carol, an_invite(FIRST, lab, true), SECOND),
                           below = invited(&alice, an_invite(SECOND, lab, true), THIRD),
                           peer = invited(&alice, an_invite(FIRST, lab, false), SECOND);
    (void)add(support_sign_admission(&first, &worker));
    assert_int_equal(submit(support_sign_admission(&second, &below)), DIRECTORY_BY_WORKER);
    const struct record_id id = add(support_sign_admission(&first, &peer));
    (void)add(support_sign_keys(&second, &id, 1));
    assert_true(node(SECOND)->is_worker);
    // A later node record does not make it a former peer.
    const struct node_record record = {.node_key = second.key,
                                       .name = "second",
                                       .weight = 100,
                                       .serial = 1,
                                       .at_ms = SUPPORT_WALL_MS,
                                       .authority_number = 3,
                                       .is_worker = true};
    CLEANUP(buffer_deinit) struct buffer body = {0};
    struct support_envelope signed_ = {0};
    node_record_encode(&record, &body);
    signed_.id = envelope_sign(&alice, ENVELOPE_NODE, buffer_view(&body), &signed_.bytes);
    (void)add(signed_);
    assert_int_equal(directory_node_matched_until_ms(node(SECOND), is_peer, NULL), 0);
}

static void view_only_worker_cannot_pose_as_an_old_version(void **state)
{
    (void)state;
    struct invite invite = an_invite(FIRST, lab, true);
    invite.is_view_only = true;
    const struct admission admission = invited(&alice, invite, SECOND);
    const struct record_id id = add(support_sign_admission(&first, &admission));
    assert_true(node(SECOND)->is_attached);
    (void)add(support_sign_keys(&second, &id, 1));
    assert_true(node(SECOND)->is_attached);
}

static void minimum_version_attaches_a_worker_whatever_it_claims(void **state)
{
    (void)state;
    const struct admission admission = invited(&alice, an_invite(FIRST, lab, true), SECOND);
    const struct record_id id = add(support_sign_admission(&first, &admission));
    (void)add(support_sign_keys(&second, &id, 1));
    assert_false(node(SECOND)->is_attached);
    support_trust_entry(
        &trust,
        (struct authority_entry){.change = AUTHORITY_SETTING, .setting = {AUTHORITY_MIN_VERSION, "1.1.1"}},
        NULL);
    directory_recheck(&directory, &trust.log);
    assert_true(node(SECOND)->is_attached);
}

static void inviter_that_becomes_a_worker_unseats_nobody(void **state)
{
    (void)state;
    const struct admission below = invited(&alice, an_invite(FIRST, lab, false), SECOND),
                           itself = invited(&alice, an_invite(FIRST, lab, true), FIRST);
    (void)add(support_sign_admission(&first, &below));
    (void)add(support_sign_admission(&first, &itself));
    directory_recheck(&directory, &trust.log);
    assert_non_null(node(SECOND));
}

static void restricted_key_gives_only_its_own_labels(void **state)
{
    (void)state;
    const struct invite more = an_invite(FIRST, lab_db, false), own = an_invite(FIRST, lab, false);
    assert_int_equal(submit(support_sign_invite(&carol, &more)), DIRECTORY_OUT_OF_SCOPE);
    assert_int_equal(submit(support_sign_invite(&carol, &own)), 0);
    assert_int_equal(submit(support_sign_invite(&alice, &more)), 0);
}

static void labelled_node_keeps_its_weak_name(void **state)
{
    (void)state;
    const struct admission admission = invited(&carol, an_invite(FIRST, lab, false), SECOND);
    (void)add(support_sign_admission(&first, &admission));
    const struct record_id labelled = add(support_sign_node(&alice, SECOND, &lab_db, 1, 3));
    (void)add(support_sign_keys(&second, &labelled, 1));
    assert_true(node(SECOND)->has_weak_name);
}

static void surplus_node_takes_no_name(void **state)
{
    (void)state;
    struct admission admission = invited(&alice, an_invite(FIRST, lab, false), SECOND);
    (void)add(support_sign_admission(&first, &admission));
    assert_false(node(SECOND)->shares_use);
    admission.node_key = support_signer(NULL, THIRD).key;
    snprintf(admission.name, sizeof admission.name, "%s", node(FIRST)->name);
    (void)add(support_sign_admission(&first, &admission));
    assert_true(node(SECOND)->shares_use && node(THIRD)->shares_use && node(THIRD)->has_lost_name);
    assert_false(node(FIRST)->shares_use || node(FIRST)->has_lost_name || node(SECOND)->has_lost_name);
    (void)add(support_sign_expulsion(&alice, THIRD, 3));
    assert_false(node(SECOND)->shares_use || node(SECOND)->has_weak_name);
}

static void final_revocation_voids_unlisted_admissions(void **state)
{
    (void)state;
    struct invite invite = an_invite(FIRST, lab, false);
    struct admission admission = invited(&carol, invite, SECOND);
    const struct record_id listed = add(support_sign_admission(&first, &admission));
    admission.node_key = support_signer(NULL, THIRD).key;
    const struct record_id unlisted = add(support_sign_admission(&first, &admission));
    invite.uses = 0;
    invite.is_final = true;
    // Otherwise the restricted key could expel the nodes that it invited
    assert_int_equal(submit(support_sign_invite(&carol, &invite)), DIRECTORY_OUT_OF_SCOPE);
    invite.kept = bytes_of(listed.hash.b, AUTHORITY_KEPT_SIZE);
    (void)add(support_sign_invite(&alice, &invite));
    assert_true(node(SECOND) && !node(THIRD));
    admission.node_key = support_signer(NULL, FOURTH).key;
    assert_int_equal(submit(support_sign_admission(&first, &admission)), DIRECTORY_TOKEN_REVOKED);
    invite.kept = bytes_of(unlisted.hash.b, AUTHORITY_KEPT_SIZE); // revoked on another node at the same time
    (void)add(support_sign_invite(&alice, &invite));
    assert_true(node(SECOND) && node(THIRD));
    directory_recheck(&directory, &trust.log);
    assert_true(node(SECOND) && node(THIRD) && !node(FOURTH));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(admission_needs_the_admitted_key),
        TEST(second_runner_key_is_not_used),
        TEST(node_cannot_choose_a_restricted_keys_labels),
        TEST(worker_stays_a_worker_and_admits_nobody),
        TEST(minimum_version_attaches_a_worker_whatever_it_claims),
        TEST(view_only_worker_cannot_pose_as_an_old_version),
        TEST(inviter_that_becomes_a_worker_unseats_nobody),
        TEST(restricted_key_gives_only_its_own_labels),
        TEST(labelled_node_keeps_its_weak_name),
        TEST(surplus_node_takes_no_name),
        TEST(final_revocation_voids_unlisted_admissions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
