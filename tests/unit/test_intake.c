// test_intake.c - every signed record enters here: stored, shown to the runner, told on, or made to wait.
#include "crdt/permission.h"
#include "gossip/gossip.h"
#include "proto/message.h"
#include "tests/unit/support_nodes.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1, NEWCOMER };

static struct support_room *const room = &support_room_fixture;

static int give(struct support_record record, enum intake_origin origin, struct intake_note *ret_note)
{
    int outcome = intake_record(&room->intake, buffer_view(&record.envelope), origin, ret_note);
    support_record_deinit(&record);
    return outcome;
}

static struct support_record definition(const char *name, uint64_t version)
{
    return support_define(&room->paper, &room->paper.alice, name, 1, version);
}

// --- one record ---

static void what_is_taken_is_on_its_way_to_the_disk_once(void **state)
{
    (void)state;
    struct intake_note note;
    assert_int_equal(give(definition("backup", 1), INTAKE_PEER, &note), 0);
    const struct effect *effect = support_room_next(room, EFFECT_STORE);
    assert_int_equal(effect->is.write.kind, EFFECT_WRITE_RECORD);
    assert_memory_equal(&effect->is.write.record, &note.id.hash, HASH_SIZE);
    assert_int_equal(effect->is.write.class, EFFECT_WRITE_MAY); // the peer has it too
    assert_int_equal(note.ticket, room->self.outbox.ticket);
    assert_int_equal(give(definition("backup", 1), INTAKE_PEER, &note), INTAKE_KNOWN);
    assert_null(support_room_next(room, EFFECT_STORE));
    assert_int_equal(note.ticket, 0);
    assert_int_equal(give(definition("report", 1), INTAKE_PERSON, &note), 0);
    assert_int_equal(support_room_next(room, EFFECT_STORE)->is.write.class, EFFECT_WRITE_MUST); // only here
}

static void a_record_is_dropped_by_the_stamp_it_was_written_with(void **state)
{
    (void)state;
    struct intake_note note;
    assert_int_equal(give(definition("backup", 1), INTAKE_PEER, &note), 0);
    const struct effect_write first = support_room_next(room, EFFECT_STORE)->is.write;
    assert_int_not_equal(first.stamp, 0);
    for (uint64_t version = 2; table_find_record(&room->self.table, &(struct record_id){first.record});
         version++)
        assert_int_equal(give(definition("backup", version), INTAKE_PEER, &note), 0);
    intake_follow(&room->intake);
    size_t count = 0;
    for (const struct effect *effect; (effect = support_room_next(room, EFFECT_STORE));) {
        const struct effect_write *write = &effect->is.write;
        count += write->kind == EFFECT_WRITE_RECORD_DROP && hash_equal(&write->record, &first.record) &&
                 write->stamp == first.stamp;
    }
    assert_int_equal(count, 1);
}

static void what_comes_from_the_disk_is_not_written_back(void **state)
{
    (void)state;
    struct intake_note note;
    assert_int_equal(give(definition("backup", 1), INTAKE_DISK, &note), 0);
    assert_null(support_room_next(room, EFFECT_STORE));
}

static void the_runner_is_shown_what_replaces_or_stops_a_job_at_once(void **state)
{
    (void)state;
    struct intake_note note;
    assert_int_equal(give(definition("backup", 1), INTAKE_PEER, &note), 0);
    assert_null(support_room_next_frame(room, FRAME_RECORD)); // the first one it asks for
    assert_int_equal(give(definition("backup", 2), INTAKE_PEER, &note), 0);
    assert_non_null(support_room_next_frame(room, FRAME_RECORD));
    assert_int_equal(
        give(support_pause(&room->paper, &room->paper.alice, "backup", 1, 9), INTAKE_PEER, &note), 0);
    assert_non_null(support_room_next_frame(room, FRAME_RECORD));
}

static void what_is_malformed_or_forged_is_counted_and_named(void **state)
{
    (void)state;
    struct intake_note note;
    struct support_record forged = definition("backup", 1);
    forged.envelope.data[forged.envelope.size - 1] ^= 1;
    assert_int_equal(give(forged, INTAKE_PEER, &note), INTAKE_REFUSED);
    assert_true(note.text[0]);
    assert_int_equal(intake_record(&room->intake, bytes_of_text("nonsense"), INTAKE_PEER, &note),
                     INTAKE_REFUSED);
    assert_true(note.text[0]);
    assert_int_equal(room->self.rejected, 2);
    assert_null(support_room_next(room, EFFECT_STORE));
}

static void records_of_the_ledger_do_not_enter_here(void **state)
{
    (void)state;
    struct intake_note note;
    struct buffer body = {0}, envelope = {0};
    support_body(ENVELOPE_RESULT, &body);
    envelope_sign(&room->self.signer, ENVELOPE_RESULT, buffer_view(&body), &envelope);
    assert_int_equal(intake_record(&room->intake, buffer_view(&envelope), INTAKE_PEER, &note),
                     INTAKE_REFUSED);
    buffer_deinit(&envelope);
    buffer_deinit(&body);
}

// --- what peers say ---

static struct record_id tell(const struct node_id *from, struct support_record record)
{
    const struct record_id id = record.id;
    intake_peer_record(&room->intake, from, buffer_view(&record.envelope));
    support_record_deinit(&record);
    return id;
}

// Of a node that nobody here has heard of yet.
static struct support_envelope keys_of_newcomer(struct support_envelope *ret_node)
{
    const struct envelope_signer signer = support_signer(&room->self.fleet, NEWCOMER);
    *ret_node = support_sign_node(&room->paper.alice, NEWCOMER, NULL, 1,
                                  authority_log_get_head(&room->self.authority).number);
    return support_sign_keys(&signer, &ret_node->id, 1);
}

static void what_comes_before_its_signer_waits_for_it(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL), newcomer = support_id(NEWCOMER);
    struct support_envelope node, keys = keys_of_newcomer(&node);
    intake_peer_record(&room->intake, &other, buffer_view(&keys.bytes));
    assert_int_equal(room->net.sync.waiting_count, 1);
    assert_int_equal(room->self.rejected, 0);
    intake_peer_record(&room->intake, &other, buffer_view(&node.bytes));
    assert_int_equal(room->net.sync.waiting_count, 0);
    assert_true(peers_follow(&room->net));
    assert_non_null(peers_find(&room->net.peers, &newcomer)); // both were taken
    support_envelope_deinit(&keys);
    support_envelope_deinit(&node);
}

static void a_job_that_a_peer_tells_of_is_in_force(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    (void)tell(&other, definition("backup", 1));
    assert_non_null(jobs_find(&room->jobs, "main/backup"));
}

static void a_list_is_taken_as_far_as_it_is_good(void **state)
{
    (void)state;
    const struct node_id other = support_room_meet(room, OTHER, NULL);
    struct support_record good = definition("backup", 1);
    const struct bytes items[] = {bytes_of_text("nonsense"), buffer_view(&good.envelope)};
    struct buffer body = {0};
    message_list_encode(items, COUNT_OF(items), &body);
    assert_true(intake_peer_list(&room->intake, &other, buffer_view(&body)));
    assert_non_null(jobs_find(&room->jobs, "main/backup"));
    assert_int_equal(room->self.rejected, 1);
    assert_false(intake_peer_list(&room->intake, &other, bytes_of_text("nonsense")));
    buffer_deinit(&body);
    support_record_deinit(&good);
}

static void a_stranger_shows_who_it_is_and_nothing_else(void **state)
{
    (void)state;
    struct support_record job = definition("backup", 1);
    struct support_envelope node, keys = keys_of_newcomer(&node);
    const struct bytes items[] = {buffer_view(&job.envelope), buffer_view(&node.bytes),
                                  buffer_view(&keys.bytes)};
    const struct node_id newcomer = support_id(NEWCOMER);
    struct buffer body = {0};
    message_list_encode(items, COUNT_OF(items), &body);
    intake_peer_introduction(&room->intake, buffer_view(&body));
    assert_null(jobs_find(&room->jobs, "main/backup"));
    assert_int_equal(room->self.rejected, 1);
    (void)peers_follow(&room->net);
    assert_non_null(peers_find(&room->net.peers, &newcomer));
    buffer_deinit(&body);
    support_envelope_deinit(&keys);
    support_envelope_deinit(&node);
    support_record_deinit(&job);
}

static bool leads_to_purge(struct buffer envelope)
{
    struct intake_note note;
    support_room_forget(room);
    assert_int_equal(give((struct support_record){.envelope = envelope}, INTAKE_PEER, &note), 0);
    return support_room_next(room, EFFECT_STORE)->is.write.kind == EFFECT_WRITE_PURGE;
}

// Alice had moved the node to where Carol has the say, and that is heard last.
static void a_purge_that_comes_into_force_later_is_carried_out_then(void **state)
{
    (void)state;
    struct buffer grant = {0}, body = {0}, purge = {0};
    struct scope scope = support_scope_all();
    scope.labels = (struct labels){&(const struct label){"site", "berlin"}, 1};
    const struct envelope_signer carol = support_signer(&room->paper.trust.fleet, SUPPORT_CAROL);
    const struct node_record record = {.node_key = support_signer(NULL, OTHER).key,
                                       .name = "stolen",
                                       .labels = scope.labels,
                                       .weight = 100,
                                       .serial = 3,
                                       .authority_number = 3,
                                       .is_expelled = true,
                                       .is_purged = true};
    (void)support_room_meet(room, OTHER, NULL);
    support_trust_entry(&room->paper.trust, support_operator(SUPPORT_CAROL, &scope), &grant);
    assert_false(leads_to_purge(grant));
    node_record_encode(&record, &body);
    envelope_sign(&carol, ENVELOPE_NODE, buffer_view(&body), &purge);
    buffer_deinit(&body);
    assert_false(leads_to_purge(purge));
    assert_true(leads_to_purge(support_sign_node(&room->paper.alice, OTHER, &scope.labels, 2, 3).bytes));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(what_is_taken_is_on_its_way_to_the_disk_once),
        SUPPORT_ROOM_TEST(a_record_is_dropped_by_the_stamp_it_was_written_with),
        SUPPORT_ROOM_TEST(what_comes_from_the_disk_is_not_written_back),
        SUPPORT_ROOM_TEST(the_runner_is_shown_what_replaces_or_stops_a_job_at_once),
        SUPPORT_ROOM_TEST(what_is_malformed_or_forged_is_counted_and_named),
        SUPPORT_ROOM_TEST(records_of_the_ledger_do_not_enter_here),
        SUPPORT_ROOM_TEST(what_comes_before_its_signer_waits_for_it),
        SUPPORT_ROOM_TEST(a_job_that_a_peer_tells_of_is_in_force),
        SUPPORT_ROOM_TEST(a_list_is_taken_as_far_as_it_is_good),
        SUPPORT_ROOM_TEST(a_stranger_shows_who_it_is_and_nothing_else),
        SUPPORT_ROOM_TEST(a_purge_that_comes_into_force_later_is_carried_out_then),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
