// test_api_signed_listing.c - tests listing a signer's effective records and the open invites.
#include "proto/record/job_outline.h"
#include "tests/unit/support/support_client.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_nodes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static struct support_core *const core = &support_core_fixture;

static const struct support_replies *query_signed_by(const struct envelope_signer *signer)
{
    const struct node_id id = node_id_of(&signer->key);
    char text[2 * NODE_ID_SIZE + 1];
    hex_encode(id.b, sizeof id.b, text);
    support_client_send(core, (struct control_request){.kind = CONTROL_SIGNED, .run = text});
    return support_client_read(core);
}

static bool has(const struct support_replies *got, const struct record_id *id)
{
    for (size_t i = 0; i < got->count; i++)
        if (memcmp(got->replies[i].is.record.data, id->hash.b, HASH_SIZE) == 0)
            return true;
    return false;
}

static void effective_records_of_a_signer_are_listed(void **state)
{
    (void)state;
    const struct envelope_signer *alice = &core->keys.alice, *bob = &core->keys.bob;
    struct support_record first = support_define(&core->keys, bob, "backup", 1, 1);
    struct support_record replaced = support_define(&core->keys, bob, "report", 1, 1);
    const struct record_id first_id = first.id, replaced_id = replaced.id;
    support_core_add_record(core, first);
    support_core_add_record(core, replaced);
    struct support_record deletion = support_delete(&core->keys, alice, "report", 2, 1000);
    const struct record_id deletion_id = deletion.id;
    support_core_add_record(core, deletion);
    const struct support_replies *got = query_signed_by(bob);
    assert_int_equal(got->count, 1);
    assert_true(has(got, &first_id) && !has(got, &replaced_id));
    got = query_signed_by(alice);
    assert_true(has(got, &deletion_id) && !has(got, &first_id));
    assert_int_equal(got->count, 2); // the second is this node's record, which Alice signed
}

static void highest_deletion_below_a_crafted_one_is_listed(void **state)
{
    (void)state;
    const struct envelope_signer *bob = &core->keys.bob;
    const struct support_record kept = support_delete(&core->keys, bob, "report", 4, 1000);
    support_core_add_record(core, support_delete(&core->keys, bob, "report", 2, 1000));
    support_core_add_record(core, kept);
    support_core_add_record(core, support_delete(&core->keys, bob, "report", UINT64_C(1) << 62, 1000));
    const struct support_replies *got = query_signed_by(bob);
    assert_int_equal(got->count, 1);
    assert_true(has(got, &kept.id));
}

static void outline_that_a_worker_needs_is_listed(void **state)
{
    (void)state;
    static const char *const upstream = "main/c";
    static const struct definition_trigger after = {
        .kind = DEFINITION_AFTER, .jobs = &upstream, .job_count = 1};
    struct support_record records[5];
    struct envelope_draft drafts[COUNT_OF(records)];
    for (size_t i = 0; i < COUNT_OF(records); i++) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct envelope envelope;
        struct definition definition;
        records[i] = support_define(&core->keys, &core->keys.bob, (char[]){"abcde"[i], 0}, 1, 1);
        CLEANUP(buffer_deinit) struct buffer plain = records[i].envelope;
        assert_int_equal(envelope_parse(buffer_view(&plain), &envelope), 0);
        assert_int_equal(definition_decode(envelope.body, &arena, &definition), 0);
        definition.workers = DEFINITION_WORKERS_YES;
        definition.triggers = &after;
        definition.trigger_count = i == 0;
        records[i].envelope = (struct buffer){0};
        definition_encode(&definition, &records[i].envelope);
        drafts[i] = (struct envelope_draft){.kind = ENVELOPE_DEFINITION, .record = &records[i].envelope};
    }
    outline_sign_all(&core->keys.bob, drafts, COUNT_OF(drafts));
    for (size_t i = 0; i < COUNT_OF(records); i++)
        support_core_add_record(core, records[i]);
    ingest_apply_changes(&core->ingest);
    const struct support_replies *got = query_signed_by(&core->keys.bob);
    assert_int_equal(got->count, COUNT_OF(records) + 1);
    assert_true(has(got, &(struct record_id){drafts[2].neighbour}));
}

static void malformed_signer_id_is_refused(void **state)
{
    (void)state;
    support_client_send(core, (struct control_request){.kind = CONTROL_SIGNED, .run = "alice"});
    assert_int_equal(support_client_read(core)->last.exit_status, 1);
}

static void add_invite(uint8_t token, uint32_t uses, int64_t expires_ms)
{
    const struct invite invite = {.token_key = {{token}},
                                  .inviter = core->self.id,
                                  .uses = uses,
                                  .expires_ms = expires_ms,
                                  .name_pattern = "*",
                                  .authority_number = authority_log_get_head(&core->self.authority).number};
    struct support_envelope record = support_sign_invite(&core->keys.alice, &invite);
    assert_int_equal(directory_add(&core->self.directory, &core->self.authority, buffer_view(&record.bytes)),
                     0);
    support_envelope_deinit(&record);
}

static size_t count_invites(void)
{
    support_client_send(core, (struct control_request){.kind = CONTROL_INVITES});
    return support_client_read(core)->count;
}

static void invite_is_open_until_expired_or_revoked(void **state)
{
    (void)state;
    add_invite(1, 1, SUPPORT_WALL_MS + 1000);
    add_invite(2, 1, SUPPORT_WALL_MS + 9000);
    assert_int_equal(count_invites(), 2);
    support_core_advance(core, 1000);
    assert_int_equal(count_invites(), 1);
    add_invite(2, 0, SUPPORT_WALL_MS + 9000);
    assert_int_equal(count_invites(), 0);
}

// Padded invites could otherwise overflow the client's queue, and so prevent the revocation of their key.
static void invites_are_listed_without_their_bodies(void **state)
{
    (void)state;
    add_invite(1, 0, SUPPORT_WALL_MS + 1000);
    const struct support_replies *got = query_signed_by(&core->keys.alice);
    size_t count = 0;
    for (size_t i = 0; i < got->count; i++)
        count += got->replies[i].is.record.data[HASH_SIZE] == ENVELOPE_INVITE &&
                 got->replies[i].is.record.size == HASH_SIZE + ENVELOPE_HEADER_SIZE;
    assert_int_equal(count, 1);
}

// A revocation that the list omitted would become void with its signer's key, and reopen the token.
static void revocations_of_tokens_are_listed(void **state)
{
    (void)state;
    add_invite(1, 1, SUPPORT_WALL_MS + 1000);
    const size_t count = query_signed_by(&core->keys.alice)->count;
    add_invite(1, 0, SUPPORT_WALL_MS + 1000);
    assert_int_equal(query_signed_by(&core->keys.alice)->count, count + 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(effective_records_of_a_signer_are_listed),
        SUPPORT_CORE_TEST(highest_deletion_below_a_crafted_one_is_listed),
        SUPPORT_CORE_TEST(revocations_of_tokens_are_listed),
        SUPPORT_CORE_TEST(invites_are_listed_without_their_bodies),
        SUPPORT_CORE_TEST(malformed_signer_id_is_refused),
        SUPPORT_CORE_TEST(outline_that_a_worker_needs_is_listed),
        SUPPORT_CORE_TEST(invite_is_open_until_expired_or_revoked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
