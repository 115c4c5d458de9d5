// test_fair_share.c - the rule that divides a table among its owners.
#include "crdt/fair_share.h"
#include "crdt/node_directory.h"
#include "tests/unit/support/support_nodes.h"
#include "tests/unit/support/support_trust.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include <string.h>

static uint64_t fill(struct share_accounts *accounts, uint8_t id, enum share_class class, uint64_t bytes)
{
    const struct share_owner owner = {{{id}}, class};
    while (!share_is_used_up(accounts, &owner.id, (struct share_amount){64, 6400}))
        share_charge(accounts, &owner, (struct share_amount){1, bytes});
    return share_used(accounts, &owner.id).count;
}

static void owners_leave_space_for_others(void **state)
{
    (void)state;
    CLEANUP(share_deinit) struct share_accounts accounts = {0};
    for (uint8_t i = 0; i < 8; i++)
        assert_int_equal(fill(&accounts, i, SHARE_RESTRICTED, 1), MAX_OF(64 >> i, 4));
    assert_int_equal(fill(&accounts, 10, SHARE_UNRESTRICTED, 1), 64);
    assert_int_equal(fill(&accounts, 11, SHARE_PEER, 640), 10);
    share_charge(&accounts, &(struct share_owner){{{12}}, SHARE_WORKER}, (struct share_amount){9999, 99999});
    assert_int_equal(fill(&accounts, 13, SHARE_WORKER, 1), 32);
    share_release(&accounts, &(struct node_id){{12}}, (struct share_amount){9999, 99999});
    assert_int_equal(fill(&accounts, 13, SHARE_WORKER, 1), 64);
}

enum { FIRST = SUPPORT_NODE, SECOND, THIRD };
static struct support_trust trust;
static struct directory directory;

static int submit(struct support_envelope envelope, bool is_local)
{
    const int outcome =
        (is_local ? directory_submit : directory_add)(&directory, &trust.log, buffer_view(&envelope.bytes));
    support_envelope_deinit(&envelope);
    return outcome;
}

static void restricted_key_admits_its_share_of_nodes(void **state)
{
    (void)state;
    struct scope scope = support_scope_all();
    scope.slots = 1;
    directory_init(&directory);
    support_trust_init(&trust);
    support_trust_operators(&trust, 1);
    support_trust_entry(&trust, support_operator(SUPPORT_BOB, &scope), NULL);
    const struct envelope_signer alice = support_signer(&trust.fleet, SUPPORT_ALICE),
                                 guest = support_signer(&trust.fleet, SUPPORT_BOB),
                                 first = support_signer(&trust.fleet, FIRST);
    struct invite invite = {.token_key = support_signer(NULL, SUPPORT_TOKEN).key,
                            .inviter = support_id(FIRST),
                            .uses = 2,
                            .expires_ms = SUPPORT_WALL_MS + 1000,
                            .name_pattern = "*",
                            .authority_number = 2};
    const struct support_envelope token = support_sign_invite(&guest, &invite);
    struct admission admission = {.invite = token.id.hash,
                                  .node_key = support_signer(NULL, SECOND).key,
                                  .name = "pi",
                                  .at_ms = SUPPORT_WALL_MS};
    assert_int_equal(submit(support_sign_node(&alice, FIRST, NULL, 1, 2), true), 0);
    assert_int_equal(submit(token, true), 0);
    struct support_envelope joined = support_sign_admission(&first, &admission);
    uint8_t *key =
        memmem(joined.bytes.data, joined.bytes.size, &admission.node_key, sizeof admission.node_key);
    for (uint32_t i = 0; i < SHARE_DIRECTORY.budget.count; i++) { // restoring skips the signatures
        assert_int_equal(directory_restore(&directory, &trust.log, buffer_view(&joined.bytes)), 0);
        memcpy(key, &i, sizeof i);
    }
    admission.node_key = support_signer(NULL, THIRD).key;
    assert_int_equal(submit(support_sign_admission(&first, &admission), true), DIRECTORY_SHARE_USED_UP);
    assert_int_equal(submit(support_sign_invite(&alice, &invite), true), 0);
    assert_int_equal(submit(support_sign_expulsion(&alice, SECOND, 2), true), 0);
    assert_int_equal(submit(support_sign_admission(&first, &admission), true), 0);
    invite.uses++;
    assert_int_equal(submit(support_sign_invite(&guest, &invite), false), 0);
    support_trust_entry(&trust, support_revoke(SUPPORT_BOB, support_stamp(0)), NULL);
    directory_recheck(&directory, &trust.log);
    assert_int_equal(directory.shares.count, 0);
    support_envelope_deinit(&joined);
    directory_deinit(&directory);
    support_trust_deinit(&trust);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(owners_leave_space_for_others),
                                       cmocka_unit_test(restricted_key_admits_its_share_of_nodes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
