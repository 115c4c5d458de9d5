// test_join_sessions.c - tests the tracking of open invites, their use counts and active join sessions.
#include "crdt/directory_record.h"
#include "crdt/node_directory.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_nodes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { SESSION = SUPPORT_NODE + 1, EXPIRES_MS = 60000 };

static struct support_core *const core = &support_core_fixture;

static struct record_id add(struct support_envelope record)
{
    const struct record_id id = record.id;
    assert_int_equal(directory_add(&core->self.directory, &core->self.authority, buffer_view(&record.bytes)),
                     0);
    support_envelope_deinit(&record);
    return id;
}

static struct record_id invite(uint8_t token, uint32_t uses)
{
    const struct invite invite = {.token_key = support_signer(NULL, (uint8_t)(SUPPORT_TOKEN + token - 1)).key,
                                  .inviter = core->self.id,
                                  .uses = uses,
                                  .expires_ms = SUPPORT_WALL_MS + EXPIRES_MS,
                                  .name_pattern = "*",
                                  .authority_number = authority_log_get_head(&core->self.authority).number};
    return add(support_sign_invite(&core->keys.alice, &invite));
}

static void admit(const struct record_id *by, uint32_t use, uint8_t session)
{
    struct admission admission = {
        .invite = by->hash, .use = use, .node_key = support_signer(&core->self.fleet, session).key};
    snprintf(admission.name, sizeof admission.name, "guest-%u", session);
    (void)add(support_sign_admission(&core->self.signer, &admission));
}

static size_t count_open(void)
{
    size_t count = 0;
    for (const struct directory_record *open = NULL; (open = join_sessions_next_open(&core->net, open));)
        count++;
    return count;
}

static void invite_is_open_while_uses_remain(void **state)
{
    (void)state;
    const struct record_id id = invite(1, 2);
    assert_int_equal(count_open(), 1);
    admit(&id, 0, SESSION);
    assert_int_equal(count_open(), 1);
    admit(&id, 1, SESSION + 1);
    assert_int_equal(count_open(), 0);
}

static void returning_node_finds_its_own_admission(void **state)
{
    (void)state;
    const struct record_id id = invite(1, 5), another = invite(2, 5);
    const struct public_key session = support_signer(&core->self.fleet, SESSION).key,
                            stranger = support_signer(&core->self.fleet, SESSION + 1).key;
    admit(&id, 0, SESSION);
    struct invite_uses uses = join_sessions_count_uses(&core->net, &id, &session);
    assert_int_equal(uses.next, 1);
    assert_non_null(uses.own);
    uses = join_sessions_count_uses(&core->net, &id, &stranger);
    assert_int_equal(uses.next, 1);
    assert_null(uses.own);
    assert_non_null(uses.last);
    assert_int_equal(join_sessions_count_uses(&core->net, &another, &session).next, 0);
}

static void expired_or_revoked_invite_is_not_open(void **state)
{
    (void)state;
    const struct record_id first = invite(1, 1);
    (void)invite(2, 1);
    const struct directory_record *record = directory_find_record(&core->self.directory, &first);
    assert_false(invite_tokens_is_revoked(&core->self.directory.tokens, record));
    (void)invite(1, 0);
    assert_true(invite_tokens_is_revoked(&core->self.directory.tokens, record));
    assert_int_equal(count_open(), 1);
    support_core_advance(core, EXPIRES_MS);
    assert_int_equal(count_open(), 0);
}

static void restricted_key_revokes_only_its_own_tokens(void **state)
{
    (void)state;
    struct scope scope = support_scope_all();
    scope.slots = 1;
    const struct envelope_signer carol = support_signer(&core->self.fleet, SUPPORT_CAROL);
    CLEANUP(buffer_deinit) struct buffer grant = {0};
    uint64_t needed;
    support_trust_entry(&core->keys.trust, support_operator(SUPPORT_CAROL, &scope), &grant);
    assert_int_equal(authority_log_add(&core->self.authority, buffer_view(&grant), &needed), 0);
    const struct record_id id = invite(1, 1);
    struct invite copy = directory_find_record(&core->self.directory, &id)->body.invite;
    copy.authority_number = authority_log_get_head(&core->self.authority).number;
    copy.uses = 0;
    (void)add(support_sign_invite(&carol, &copy));
    assert_int_equal(count_open(), 1);
    for (uint8_t token = 2; token <= 3; token++) { // Carol revokes one of her tokens, and Alice the other
        copy.token_key.b[0] += token;
        copy.uses = 1;
        (void)add(support_sign_invite(&carol, &copy));
        assert_int_equal(count_open(), 2);
        copy.uses = 0;
        (void)add(support_sign_invite(token == 2 ? &carol : &core->keys.alice, &copy));
        assert_int_equal(count_open(), 1);
    }
}

static void session_is_found_by_link_until_closed(void **state)
{
    (void)state;
    for (uint64_t link = 1; link <= 3; link++)
        join_sessions_add(&core->net, &(struct join_session){.link = link, .ticket = 10 * link});
    join_sessions_remove(&core->net, 1);
    join_sessions_remove(&core->net, 9); // an unknown link is ignored
    assert_null(join_sessions_find(&core->net, 1));
    assert_int_equal(join_sessions_find(&core->net, 2)->ticket, 20);
    assert_int_equal(join_sessions_find(&core->net, 3)->ticket, 30);
    assert_int_equal(core->net.joins.count, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(invite_is_open_while_uses_remain),
        SUPPORT_CORE_TEST(returning_node_finds_its_own_admission),
        SUPPORT_CORE_TEST(expired_or_revoked_invite_is_not_open),
        SUPPORT_CORE_TEST(restricted_key_revokes_only_its_own_tokens),
        SUPPORT_CORE_TEST(session_is_found_by_link_until_closed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
