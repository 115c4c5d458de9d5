// test_ingest.c - tests record ingest: a signed record is stored, sent to the runner, forwarded or deferred.
#include "crdt/permission_check.h"
#include "gossip/gossip.h"
#include "proto/peer/message.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_nodes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1, NEW_NODE };

static struct support_core *const core = &support_core_fixture;

static int ingest(struct support_record record, enum ingest_origin origin, struct ingest_result *ret_note)
{
    int outcome = ingest_record(&core->ingest, buffer_view(&record.envelope), origin, ret_note);
    support_record_deinit(&record);
    return outcome;
}

static struct support_record definition(const char *name, uint64_t version)
{
    return support_define(&core->keys, &core->keys.alice, name, 1, version);
}

// --- single records ---

static void accepted_record_is_stored_once(void **state)
{
    (void)state;
    struct ingest_result note;
    assert_int_equal(ingest(definition("backup", 1), INGEST_PEER, &note), 0);
    const struct effect *effect = support_core_next(core, EFFECT_STORE);
    assert_int_equal(effect->is.write.kind, EFFECT_WRITE_RECORD);
    assert_memory_equal(&effect->is.write.record, &note.id.hash, HASH_SIZE);
    assert_int_equal(effect->is.write.class, EFFECT_WRITE_MAY); // the peer also has a copy
    assert_int_equal(note.ticket, core->self.outbox.ticket);
    assert_int_equal(ingest(definition("backup", 1), INGEST_PEER, &note), INGEST_KNOWN);
    assert_null(support_core_next(core, EFFECT_STORE));
    assert_int_equal(note.ticket, 0);
    assert_int_equal(ingest(definition("report", 1), INGEST_CLIENT, &note), 0);
    // This node has the only copy
    assert_int_equal(support_core_next(core, EFFECT_STORE)->is.write.class, EFFECT_WRITE_MUST);
}

static void a_record_is_dropped_by_the_stamp_it_was_written_with(void **state)
{
    (void)state;
    struct ingest_result note;
    assert_int_equal(ingest(definition("backup", 1), INGEST_PEER, &note), 0);
    const struct effect_write first = support_core_next(core, EFFECT_STORE)->is.write;
    assert_int_not_equal(first.stamp, 0);
    for (uint64_t version = 2; table_find_record(&core->self.table, &(struct record_id){first.record});
         version++)
        assert_int_equal(ingest(definition("backup", version), INGEST_PEER, &note), 0);
    ingest_apply_changes(&core->ingest);
    size_t count = 0;
    for (const struct effect *effect; (effect = support_core_next(core, EFFECT_STORE));) {
        const struct effect_write *write = &effect->is.write;
        count += write->kind == EFFECT_WRITE_RECORD_DROP && hash_equal(&write->record, &first.record) &&
                 write->stamp == first.stamp;
    }
    assert_int_equal(count, 1);
}

static void record_from_disk_is_not_written_back(void **state)
{
    (void)state;
    struct ingest_result note;
    assert_int_equal(ingest(definition("backup", 1), INGEST_DISK, &note), 0);
    assert_null(support_core_next(core, EFFECT_STORE));
}

static void edits_and_pauses_are_sent_to_the_runner_at_once(void **state)
{
    (void)state;
    struct ingest_result note;
    assert_int_equal(ingest(definition("backup", 1), INGEST_PEER, &note), 0);
    assert_null(support_core_next_frame(core, FRAME_RECORD)); // the runner requests the first version itself
    assert_int_equal(ingest(definition("backup", 2), INGEST_PEER, &note), 0);
    assert_non_null(support_core_next_frame(core, FRAME_RECORD));
    assert_int_equal(
        ingest(support_pause(&core->keys, &core->keys.alice, "backup", 1, 9), INGEST_PEER, &note), 0);
    assert_non_null(support_core_next_frame(core, FRAME_RECORD));
}

static void only_a_lifted_pause_is_kept_from_the_runner(void **state)
{
    (void)state;
    struct ingest_result note;
    struct support_record lifted = support_pause(&core->keys, &core->keys.alice, "backup", 1, 9);
    assert_int_equal(
        ingest(support_pause(&core->keys, &core->keys.alice, "backup", 1, 20), INGEST_PEER, &note), 0);
    assert_non_null(support_core_next_frame(core, FRAME_RECORD)); // although the job is still unknown
    assert_int_equal(
        ingest(support_resume(&core->keys, &core->keys.alice, "backup", &lifted.id, 10), INGEST_PEER, &note),
        0);
    assert_non_null(support_core_next_frame(core, FRAME_RECORD));
    assert_int_equal(ingest(definition("backup", 1), INGEST_PEER, &note), 0);
    assert_int_equal(ingest(lifted, INGEST_PEER, &note), 0);
    assert_null(support_core_next_frame(core, FRAME_RECORD));
}

static void malformed_or_forged_record_is_counted_and_explained(void **state)
{
    (void)state;
    struct ingest_result note;
    struct support_record forged = definition("backup", 1);
    forged.envelope.data[forged.envelope.size - 1] ^= 1;
    assert_int_equal(ingest(forged, INGEST_PEER, &note), INGEST_REFUSED);
    assert_true(note.text[0]);
    assert_int_equal(ingest_record(&core->ingest, bytes_of_text("nonsense"), INGEST_PEER, &note),
                     INGEST_REFUSED);
    assert_true(note.text[0]);
    assert_int_equal(core->self.rejected, 2);
    assert_null(support_core_next(core, EFFECT_STORE));
}

static void ledger_records_are_rejected(void **state)
{
    (void)state;
    struct ingest_result note;
    struct buffer body = {0}, envelope = {0};
    support_body(ENVELOPE_RESULT, &body);
    envelope_sign(&core->self.signer, ENVELOPE_RESULT, buffer_view(&body), &envelope);
    assert_int_equal(ingest_record(&core->ingest, buffer_view(&envelope), INGEST_PEER, &note),
                     INGEST_REFUSED);
    buffer_deinit(&envelope);
    buffer_deinit(&body);
}

// --- records from peers ---

static struct record_id receive_record(const struct node_id *from, struct support_record record)
{
    const struct record_id id = record.id;
    ingest_peer_record(&core->ingest, from, buffer_view(&record.envelope));
    support_record_deinit(&record);
    return id;
}

// Returns the signed keys of a node that is still unknown here, and its node record in `ret_node`.
static struct support_envelope new_node_keys(struct support_envelope *ret_node)
{
    const struct envelope_signer signer = support_signer(&core->self.fleet, NEW_NODE);
    *ret_node = support_sign_node(&core->keys.alice, NEW_NODE, NULL, 1,
                                  authority_log_get_head(&core->self.authority).number);
    return support_sign_keys(&signer, &ret_node->id, 1);
}

static void record_of_unknown_signer_is_deferred(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL), new_node = support_id(NEW_NODE);
    struct support_envelope node, keys = new_node_keys(&node);
    ingest_peer_record(&core->ingest, &other, buffer_view(&keys.bytes));
    assert_int_equal(core->net.sync.waiting_count, 1);
    assert_int_equal(core->self.rejected, 0);
    ingest_peer_record(&core->ingest, &other, buffer_view(&node.bytes));
    assert_int_equal(core->net.sync.waiting_count, 0);
    assert_true(peers_update(&core->net));
    assert_non_null(peers_find(&core->net.peers, &new_node)); // both records were accepted
    support_envelope_deinit(&keys);
    support_envelope_deinit(&node);
}

static void waiting_records_are_not_retried_for_each_of_many_others(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    const struct envelope_signer signer = support_signer(&core->self.fleet, OTHER);
    for (uint8_t i = 1; i <= 200; i++) {
        struct support_envelope junk = support_sign_keys(&signer, &(struct record_id){{{i}}}, 9);
        ingest_peer_record(&core->ingest, &other, buffer_view(&junk.bytes));
        support_envelope_deinit(&junk);
    }
    for (uint64_t version = 1; version <= 20; version++)
        (void)receive_record(&other, definition("backup", version));
    struct support_envelope node, keys = new_node_keys(&node);
    ingest_peer_record(&core->ingest, &other, buffer_view(&keys.bytes));
    ingest_peer_record(&core->ingest, &other, buffer_view(&node.bytes));
    assert_int_equal(core->net.sync.waiting_count, 201);
    support_core_advance(core, 200);
    ingest_retry_in_turn(&core->ingest);
    assert_int_equal(core->net.sync.waiting_count, 200);
    support_envelope_deinit(&keys);
    support_envelope_deinit(&node);
}

// Presents 100 keys of node OTHER that name an unknown admission, and returns how many records then wait.
static size_t introduce_junk(void)
{
    const struct envelope_signer signer = support_signer(&core->self.fleet, OTHER);
    CLEANUP(buffer_deinit) struct buffer body = {0};
    message_list_encode(NULL, 0, &body);
    for (uint8_t i = 1; i <= 100; i++) {
        struct support_envelope junk = support_sign_keys(&signer, &(struct record_id){{{i}}}, 9);
        assert_true(message_list_prepend(&body, buffer_view(&junk.bytes), SIZE_MAX));
        support_envelope_deinit(&junk);
    }
    ingest_peer_introduction(&core->ingest, buffer_view(&body));
    return core->net.sync.waiting_count;
}

static void an_introduction_has_few_useless_records_and_none_of_an_expelled_node(void **state)
{
    (void)state;
    (void)support_core_add_peer(core, OTHER, NULL);
    assert_int_equal(introduce_junk(), 16);
    sync_forget(&core->net, &(struct node_id){{0}});
    support_core_expel(core, OTHER);
    assert_int_equal(introduce_junk(), 0);
}

static void job_from_a_peer_takes_effect(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    (void)receive_record(&other, definition("backup", 1));
    assert_non_null(jobs_find(&core->jobs, "main/backup"));
}

static void valid_items_of_a_list_are_accepted(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    struct support_record good = definition("backup", 1);
    const struct bytes items[] = {bytes_of_text("nonsense"), buffer_view(&good.envelope)};
    struct buffer body = {0};
    message_list_encode(items, COUNT_OF(items), &body);
    assert_true(ingest_peer_list(&core->ingest, &other, buffer_view(&body)));
    assert_non_null(jobs_find(&core->jobs, "main/backup"));
    assert_int_equal(core->self.rejected, 1);
    assert_false(ingest_peer_list(&core->ingest, &other, bytes_of_text("nonsense")));
    buffer_deinit(&body);
    support_record_deinit(&good);
}

static void unknown_peer_may_only_send_identity_records(void **state)
{
    (void)state;
    struct support_record job = definition("backup", 1);
    struct support_envelope node, keys = new_node_keys(&node);
    const struct bytes items[] = {buffer_view(&job.envelope), buffer_view(&node.bytes),
                                  buffer_view(&keys.bytes)};
    const struct node_id new_node = support_id(NEW_NODE);
    struct buffer body = {0};
    message_list_encode(items, COUNT_OF(items), &body);
    ingest_peer_introduction(&core->ingest, buffer_view(&body));
    assert_null(jobs_find(&core->jobs, "main/backup"));
    assert_int_equal(core->self.rejected, 1);
    (void)peers_update(&core->net);
    assert_non_null(peers_find(&core->net.peers, &new_node));
    buffer_deinit(&body);
    support_envelope_deinit(&keys);
    support_envelope_deinit(&node);
    support_record_deinit(&job);
}

static void cancellations_for_a_worker_stop_when_its_link_is_congested(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    CLEANUP(support_record_deinit) struct support_record job = definition("backup", 1);
    struct run_request cancel = {.action = RUN_REQUEST_CANCEL,
                                 .namespace_name = "main",
                                 .name = "backup",
                                 .incarnation = 1,
                                 .not_before_ms = SUPPORT_WALL_MS,
                                 .not_after_ms = SUPPORT_WALL_MS + 600000,
                                 .stamp = support_stamp(1),
                                 .authority_number = authority_log_get_head(&core->self.authority).number};
    struct support_record record = {0};
    CLEANUP(buffer_deinit) struct buffer body = {0};
    struct envelope envelope;
    run_request_encode(&cancel, &body);
    record.id = envelope_sign(&core->keys.alice, ENVELOPE_RUN_REQUEST, buffer_view(&body), &record.envelope);
    support_core_add_record(core, record);
    assert_int_equal(envelope_parse(buffer_view(&job.envelope), &envelope), 0);
    for (size_t i = 0; i < 20000; i++)
        view_sync_on_upload(&core->net, &other, &envelope, &job.id, 0);
    assert_in_range(support_core_count_sent(core, &other, MESSAGE_RECORDS), 1, LINKS_FLOOD_BYTES / 128);
}

static bool leads_to_purge(struct buffer envelope)
{
    struct ingest_result note;
    support_core_drain(core);
    assert_int_equal(ingest((struct support_record){.envelope = envelope}, INGEST_PEER, &note), 0);
    return support_core_next(core, EFFECT_STORE)->is.write.kind == EFFECT_WRITE_PURGE;
}

static void purge_needs_an_unrestricted_key(void **state)
{
    (void)state;
    struct buffer grant = {0}, body = {0}, purge = {0};
    struct scope scope = support_scope_all();
    scope.labels = (struct labels){&(const struct label){"site", "berlin"}, 1};
    const struct envelope_signer carol = support_signer(&core->keys.trust.fleet, SUPPORT_CAROL);
    const struct node_record record = {.node_key = support_signer(NULL, OTHER).key,
                                       .name = "stolen",
                                       .labels = scope.labels,
                                       .weight = 100,
                                       .serial = 3,
                                       .authority_number = 3,
                                       .is_expelled = true,
                                       .is_purged = true};
    (void)support_core_add_peer(core, OTHER, NULL);
    support_trust_entry(&core->keys.trust, support_operator(SUPPORT_CAROL, &scope), &grant);
    assert_false(leads_to_purge(grant));
    node_record_encode(&record, &body);
    envelope_sign(&carol, ENVELOPE_NODE, buffer_view(&body), &purge);
    struct ingest_result note;
    assert_int_not_equal(ingest((struct support_record){.envelope = purge}, INGEST_PEER, &note), 0);
    assert_false(leads_to_purge(support_sign_node(&core->keys.alice, OTHER, &scope.labels, 2, 3).bytes));
    purge = (struct buffer){0};
    envelope_sign(&core->keys.alice, ENVELOPE_NODE, buffer_view(&body), &purge);
    buffer_deinit(&body);
    assert_true(leads_to_purge(purge));
}

// Returns the number of records that the entry makes the core send to its runner.
static size_t ingest_entry(struct authority_entry entry)
{
    struct ingest_result note;
    struct support_record record = {0};
    size_t count = 0;
    support_trust_entry(&core->keys.trust, entry, &record.envelope);
    assert_int_equal(ingest(record, INGEST_PEER, &note), 0);
    while (support_core_next_frame(core, FRAME_RECORD))
        count++;
    return count;
}

static void only_the_end_of_a_long_revocation_reviews_the_table(void **state)
{
    (void)state;
    struct ingest_result note;
    assert_int_equal(ingest(definition("backup", 1), INGEST_PEER, &note), 0);
    assert_int_equal(
        ingest(support_pause(&core->keys, &core->keys.alice, "backup", 1, 9), INGEST_PEER, &note), 0);
    assert_non_null(support_core_next_frame(core, FRAME_RECORD));
    assert_int_equal(ingest_entry(support_kept(SUPPORT_BOB, NULL, 0)), 1);
    assert_int_equal(ingest_entry(support_revoke(SUPPORT_BOB, 1)), 2); // the pause too
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(accepted_record_is_stored_once),
        SUPPORT_CORE_TEST(a_record_is_dropped_by_the_stamp_it_was_written_with),
        SUPPORT_CORE_TEST(record_from_disk_is_not_written_back),
        SUPPORT_CORE_TEST(edits_and_pauses_are_sent_to_the_runner_at_once),
        SUPPORT_CORE_TEST(only_a_lifted_pause_is_kept_from_the_runner),
        SUPPORT_CORE_TEST(malformed_or_forged_record_is_counted_and_explained),
        SUPPORT_CORE_TEST(ledger_records_are_rejected),
        SUPPORT_CORE_TEST(record_of_unknown_signer_is_deferred),
        SUPPORT_CORE_TEST(waiting_records_are_not_retried_for_each_of_many_others),
        SUPPORT_CORE_TEST(an_introduction_has_few_useless_records_and_none_of_an_expelled_node),
        SUPPORT_CORE_TEST(cancellations_for_a_worker_stop_when_its_link_is_congested),
        SUPPORT_CORE_TEST(job_from_a_peer_takes_effect),
        SUPPORT_CORE_TEST(valid_items_of_a_list_are_accepted),
        SUPPORT_CORE_TEST(unknown_peer_may_only_send_identity_records),
        SUPPORT_CORE_TEST(purge_needs_an_unrestricted_key),
        SUPPORT_CORE_TEST(only_the_end_of_a_long_revocation_reviews_the_table),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
