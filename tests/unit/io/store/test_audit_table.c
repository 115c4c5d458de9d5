// test_audit_table.c - what the audit log keeps within its budget, and after a year.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "crdt/hlc_stamp.h"
#include "node/io/store/audit_table.h"
#include "node/io/store/row_writer.h"
#include "node/io/store/store.h"
#include "node/io/store/transaction.h"
#include "node/ledger/audit_entry.h"
#include "proto/base/time_units.h"
#include "proto/record/change_records.h"
#include "proto/record/definition.h"
#include "proto/record/secret_record.h"
#include "tests/unit/support/support_dir.h"

static struct database database;
static enum effect_write_kind write_kind; // of store()
static struct transaction *transaction;   // that perform() writes through, or NULL

static void perform(struct effect_write write)
{
    assert_int_equal(
        transaction ? transaction_write(transaction, &write) : audit_table_on_write(&database, &write), 0);
}

static int set_up(void **state)
{
    (void)state;
    write_kind = EFFECT_WRITE_RECORD;
    transaction = NULL;
    assert_int_equal(database_open(&database, ":memory:", &(struct store_options){0}), 0);
    perform((struct effect_write){.kind = EFFECT_WRITE_META, .key = AUDIT_META, .value = bytes_of_text("1")});
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    database_deinit(&database);
    return 0;
}

static int64_t number_of(const char *sql)
{
    int64_t number = 0;
    assert_int_equal(database_number(&database, sql, NULL, &number), 0);
    return number;
}

static void store(uint8_t signer, enum envelope_kind kind, struct buffer *body)
{
    CLEANUP(buffer_deinit) struct buffer record = {0};
    envelope_write(&(struct envelope){.kind = (uint8_t)kind,
                                      .version = 1,
                                      .signer = {{signer}},
                                      .signature = {{9}},
                                      .body = buffer_view(body)},
                   &record);
    perform((struct effect_write){.kind = write_kind, .is_foreign = true, .envelope = buffer_view(&record)});
    buffer_deinit(body);
}

static void pause_job(uint8_t signer, const char *name, int64_t at_ms)
{
    struct buffer body = {0};
    struct pause pause = {.namespace_name = "main", .incarnation = 1, .stamp = stamp_of_wall_ms(at_ms)};
    snprintf(pause.name, sizeof pause.name, "%s", name);
    pause_encode(&pause, &body);
    store(signer, ENVELOPE_PAUSE, &body);
}

static void label_node(int64_t at_ms)
{
    struct buffer body = {0};
    node_record_encode(
        &(struct node_record){
            .node_key = {{1}}, .runner_key = {{1}}, .name = "nas", .weight = 1, .serial = 1, .at_ms = at_ms},
        &body);
    store(1, ENVELOPE_NODE, &body);
}

static void heavy_use_displaces_no_entry(void **state)
{
    (void)state;
    database.audit_bytes = 10000;
    pause_job(1, "kept", 1);
    pause_job(2, "kept", 2);
    for (int64_t at_ms = 3; at_ms <= 100; at_ms++) {
        database.wall_ms = at_ms * 3 * DAY_MS;
        pause_job(2, "exec.01234567.tmp000024", database.wall_ms);
    }
    perform((struct effect_write){.kind = EFFECT_WRITE_AUDIT_EXPIRE});
    assert_int_equal(number_of("SELECT count(*) FROM audit WHERE subject = 'main/kept'"), 2);
    assert_int_equal(number_of("SELECT count(*) FROM audit"), 100);
    assert_int_equal(number_of("SELECT count(*) FROM audit_gap"), 0);
}

static struct event_store_space report(void)
{
    struct event_store_space space = {0};
    assert_int_equal(audit_table_report(&database, &space), 0);
    return space;
}

static void a_flood_displaces_nothing_and_fills_its_share_for_a_year(void **state)
{
    (void)state;
    database.audit_bytes = 2000;
    database.wall_ms = 100 * DAY_MS;
    int64_t count = 0;
    for (unsigned urgency = AUDIT_STOP; urgency <= AUDIT_REVOCATION; urgency++) {
        while (count < 100 && report().full_keys[0].urgency_min != urgency)
            pause_job(2, "backdated", ++count);
        assert_int_equal(report().full_keys[0].key.b[0], 2);
        assert_int_equal(number_of("SELECT count(*) FROM audit"), count);
        assert_false(report().has_audit_gaps);
    }
    while (count < 100)
        pause_job(2, "backdated", ++count);
    assert_true(report().has_audit_gaps);
    assert_in_range(number_of("SELECT sum(size) FROM audit_share"), 12000, 12500);
    database.wall_ms += AUDIT_KEEP_MS;
    pause_job(1, "kept", 1);
    perform((struct effect_write){.kind = EFFECT_WRITE_AUDIT_EXPIRE, .before_ms = 100 * DAY_MS});
    assert_int_equal(number_of("SELECT min(row) FROM audit"), 1);
    perform((struct effect_write){.kind = EFFECT_WRITE_AUDIT_EXPIRE, .before_ms = 100 * DAY_MS + 1});
    assert_int_equal(report().full_keys[0].urgency_min, AUDIT_WORK);
    assert_int_equal(number_of("SELECT count(*) FROM audit WHERE subject = 'main/kept'"), 1);
}

static void encode_command(const char *shell, const char *input, struct buffer *out)
{
    definition_encode(&(struct definition){.namespace_name = "main",
                                           .name = "exec.01234567.tmp000024",
                                           .incarnation = 1,
                                           .version = 1,
                                           .stamp = 1,
                                           .zone = "UTC",
                                           .user = "root",
                                           .shell = shell,
                                           .standard_input = input},
                      out);
}

static void each_command_leaves_an_entry_whatever_its_size_and_input(void **state)
{
    (void)state;
    static char shell[LIMIT_DEFINITION_SIZE_MAX];
    int64_t count = 0;
    for (size_t size = sizeof shell - 200; size < sizeof shell; size++)
        for (int i = 0; i < 2; i++) {
            CLEANUP(buffer_deinit) struct buffer body = {0};
            encode_command(memset(shell, ':', size), i ? "a" : "b", &body);
            count += body.size <= LIMIT_DEFINITION_SIZE_MAX;
            store(1, ENVELOPE_DEFINITION, &body);
        }
    assert_in_range(count, 240, 398);
    assert_int_equal(number_of("SELECT count(*) FROM audit"), count);
}

static void a_redacted_entry_is_signed_and_lacks_its_salt(void **state)
{
    (void)state;
    CLEANUP(buffer_deinit) struct buffer body = {0}, record = {0}, scratch = {0};
    struct envelope_signer signer = {0};
    struct audit_entry entry;
    envelope_keypair((const uint8_t[32]){1}, &signer.key, &signer.secret);
    encode_command("cat", "hidden", &body);
    audit_entry_add_trailer(&signer, ENVELOPE_DEFINITION, &(struct hash){"hidden salt"}, &body);
    envelope_sign(&signer, ENVELOPE_DEFINITION, buffer_view(&body), &record);
    assert_true(audit_entry_read(buffer_view(&record), &scratch, &entry));
    assert_null(memmem(scratch.data, scratch.size, "hidden", 6));
    assert_true(audit_entry_is_signed(&entry, &signer.fleet, &signer.key, NULL));
    for (size_t i = ENVELOPE_HEADER_SIZE; i < scratch.size; i++) {
        scratch.data[i] ^= 1;
        assert_false(audit_entry_is_signed(&entry, &signer.fleet, &signer.key, NULL));
        scratch.data[i] ^= 1;
    }
}

static bool keep_list(void *out, const struct event_row *row, struct decoded_record *record)
{
    (void)record;
    buffer_add(out, row->is.list.data, row->is.list.size);
    return true;
}

static void ask(enum effect_query_kind kind, struct bytes ids, struct buffer *out)
{
    struct result_set set = {.database = &database,
                             .sink = &(struct result_set_sink){.on_row = keep_list, .context = out}};
    assert_int_equal(audit_table_read(&set, &(struct effect_query){.kind = kind, .ids = ids}), 0);
}

static void a_gap_keeps_only_its_own_share_from_being_fetched(void **state)
{
    CLEANUP(buffer_deinit) struct buffer want = {0}, reply = {0};
    database.audit_bytes = 500;
    database.wall_ms = 20;
    for (int64_t at_ms = 2; at_ms < 20; at_ms++)
        pause_job(2, "flood", at_ms);
    assert_true(report().has_audit_gaps);
    ask(EFFECT_QUERY_AUDIT_KEYS, bytes_of(&(struct audit_key){{0}}, sizeof(struct audit_key)), &want);
    tear_down(state);
    set_up(state); // the other peer
    pause_job(1, "older", 1);
    for (int64_t at_ms = 2; at_ms < 20; at_ms++)
        pause_job(2, "flood", at_ms);
    ask(EFFECT_QUERY_AUDIT_MISSING, buffer_view(&want), &reply);
    assert_non_null(memmem(reply.data, reply.size, "older", 5));
    assert_null(memmem(reply.data, reply.size, "flood", 5));
}

static int count_step(void *count)
{
    ++*(size_t *)count;
    return 0;
}

static void the_newest_entry_of_a_job_is_found_without_reading_others(void **state)
{
    (void)state;
    const struct audit_key end = audit_key_at(UINT64_MAX);
    for (int64_t at_ms = 1; at_ms <= 1000; at_ms++)
        pause_job(1, at_ms == 1 ? "old" : "flood", database.wall_ms = at_ms);
    for (size_t i = 0; i < 2; i++) {
        CLEANUP(buffer_deinit) struct buffer row = {0};
        struct result_set set = {.database = &database,
                                 .sink = &(struct result_set_sink){.on_row = keep_list, .context = &row}};
        const struct effect_query query = {.kind = EFFECT_QUERY_AUDIT_ARRIVED,
                                           .job = i ? "main/old" : "main/flood",
                                           .ids = bytes_of(&end, sizeof end),
                                           .until_ms = 2000,
                                           .limit = 1};
        size_t step_count = 0;
        sqlite3_progress_handler(database.connection, 1, count_step, &step_count);
        assert_int_equal(audit_table_read(&set, &query), 0);
        sqlite3_progress_handler(database.connection, 0, NULL, NULL);
        assert_true(row.size > 0);
        assert_in_range(step_count, 1, 500);
    }
}

static void an_event_expires_after_a_month(void **state)
{
    (void)state;
    database.wall_ms = 400 * DAY_MS;
    write_kind = EFFECT_WRITE_AUDIT;
    for (int64_t at_ms = database.wall_ms; at_ms <= 440 * DAY_MS; at_ms += 40 * DAY_MS) { // one is postdated
        struct buffer body = {0};
        event_record_encode(&(struct event_record){.namespace_name = "main",
                                                   .name = "go",
                                                   .stamp = stamp_of_wall_ms(at_ms),
                                                   .expires_ms = at_ms + 1,
                                                   .authority_number = 1},
                            &body);
        store(1, ENVELOPE_EVENT, &body);
    }
    pause_job(1, "job", database.wall_ms);
    for (int64_t days = 431; days <= 472; days++) {
        perform((struct effect_write){.kind = EFFECT_WRITE_AUDIT_EXPIRE,
                                      .before_ms = days * DAY_MS - AUDIT_KEEP_MS});
        assert_int_equal(number_of("SELECT count(*) FROM audit"), 1 + (days <= 431) + (days <= 471));
    }
}

static void a_version_ages_from_its_replacement(void **state)
{
    (void)state;
    pause_job(1, "job", 10);
    label_node(10);
    label_node(20);
    label_node(1000);
    assert_int_equal(number_of("SELECT count(*) FROM audit"), 4);
    perform((struct effect_write){.kind = EFFECT_WRITE_AUDIT_EXPIRE, .before_ms = 500});
    assert_int_equal(number_of("SELECT count(*) FROM audit"), 2);
    perform((struct effect_write){.kind = EFFECT_WRITE_AUDIT_EXPIRE, .before_ms = 2000});
    assert_int_equal(number_of("SELECT count(*) FROM audit"), 1);
}

static void a_version_stays_while_its_record_is_stored(void **state)
{
    (void)state;
    label_node(10);
    assert_int_equal(database_execute(&database, "INSERT INTO record (id, kind, number, stamp, envelope) "
                                                 "SELECT key, unicode(envelope), 0, 7, envelope FROM audit"),
                     0);
    label_node(20);
    perform((struct effect_write){.kind = EFFECT_WRITE_AUDIT_EXPIRE, .before_ms = 500});
    assert_int_equal(number_of("SELECT count(*) FROM audit"), 2);
    assert_int_equal(database_execute(&database, "DELETE FROM record"), 0);
    perform((struct effect_write){.kind = EFFECT_WRITE_AUDIT_EXPIRE, .before_ms = 500});
    assert_int_equal(number_of("SELECT count(*) FROM audit"), 1);
}

static void each_page_of_a_secret_leaves_an_entry_without_the_value(void **state)
{
    (void)state;
    static const char SEALED[SECRET_PADDING_SIZE + SECRET_TAG_SIZE] = "sealed";
    for (uint8_t page = 0; page < 2; page++) {
        struct buffer body = {0};
        secret_encode(&(struct secret){.namespace_name = "main",
                                       .name = "token",
                                       .incarnation = 1,
                                       .version = 1,
                                       .stamp = 1,
                                       .page = {page, 1},
                                       .ephemeral_key = {{2, page}},
                                       .recipients = &(struct secret_recipient){.id = {{page}}},
                                       .recipient_count = 1,
                                       .ciphertext = bytes_of(SEALED, sizeof SEALED)},
                      &body);
        store(1, ENVELOPE_SECRET, &body);
    }
    assert_int_equal(number_of("SELECT count(*) FROM audit"), 2);
    assert_int_equal(number_of("SELECT max(instr(envelope, CAST('sealed' AS BLOB))) FROM audit"), 0);
}

static void a_peer_cannot_date_a_record_by_sending_its_entry_first(void **state)
{
    (void)state;
    static const enum effect_write_kind KINDS[] = {EFFECT_WRITE_AUDIT, EFFECT_WRITE_RECORD,
                                                   EFFECT_WRITE_AUDIT, EFFECT_WRITE_RECORD};
    for (size_t i = 0; i < COUNT_OF(KINDS); i++) {
        struct buffer body = {0};
        write_kind = KINDS[i];
        database.wall_ms = 1000 + (int64_t)i;
        pause_job(1, "job", 10);
        encode_command("cat", "input", &body);
        store(1, ENVELOPE_DEFINITION, &body);
        assert_int_equal(number_of("SELECT count(*) FROM audit"), 2);
        assert_int_equal(number_of("SELECT count(*) FROM audit WHERE arrived = 1001"), i ? 2 : 0);
    }
}

static void a_backdated_entry_ages_from_its_arrival(void **state)
{
    (void)state;
    label_node(10);
    database.wall_ms = 1000;
    label_node(20);
    pause_job(1, "job", 10);
    perform((struct effect_write){.kind = EFFECT_WRITE_AUDIT_EXPIRE, .before_ms = 500});
    assert_int_equal(number_of("SELECT count(*) FROM audit"), 3);
    perform((struct effect_write){.kind = EFFECT_WRITE_AUDIT_EXPIRE, .before_ms = 2000});
    assert_int_equal(number_of("SELECT count(*) FROM audit"), 1);
}

static void an_entry_from_the_redo_log_keeps_its_time_of_arrival(void **state)
{
    (void)state;
    char directory[SUPPORT_DIR_SIZE], path[SUPPORT_DIR_SIZE + 8];
    struct transaction crashed, restarted;
    support_dir_make(directory);
    snprintf(path, sizeof path, "%s/db", directory);
    transaction = &crashed;
    assert_int_equal(transaction_open(&crashed, &database, path, UINT32_MAX), 0);
    assert_int_equal(transaction_allocate_log(&crashed, 4096), 0);
    for (int64_t at_ms = 10; at_ms <= 20; at_ms += 10) { // the first batch is committed, the second logged
        assert_int_equal(transaction_begin(&crashed), 0);
        database.wall_ms = 1000;
        pause_job(1, "job", at_ms);
        assert_int_equal(transaction_end(&crashed, 0, true), 0);
    }
    assert_int_equal(database_end(&database, STORE_FAILED), STORE_FAILED);
    assert_int_equal(number_of("SELECT count(*) FROM audit"), 1);
    transaction_close(&crashed);
    transaction = NULL;
    database.wall_ms = 0;

    assert_int_equal(transaction_open(&restarted, &database, path, UINT32_MAX), 0);
    perform((struct effect_write){.kind = EFFECT_WRITE_AUDIT_EXPIRE, .before_ms = 500});
    transaction_close(&restarted);
    support_dir_remove(directory);
    assert_int_equal(number_of("SELECT count(*) FROM audit WHERE arrived = 1000"), 2);
}

static void invented_entries_displace_no_witnessed_one(void **state)
{
    (void)state;
    static const char SEALED[SECRET_PADDING_SIZE + SECRET_TAG_SIZE];
    database.audit_bytes = 10000;
    for (uint64_t stamp = 1; stamp < 200; stamp++) {
        struct buffer body = {0};
        secret_encode(&(struct secret){.namespace_name = "main",
                                       .name = "token",
                                       .incarnation = 1,
                                       .version = 1,
                                       .stamp = stamp,
                                       .ephemeral_key = {{2}},
                                       .recipients = &(struct secret_recipient){.id = {{1}}},
                                       .recipient_count = 1,
                                       .ciphertext = bytes_of(SEALED, sizeof SEALED)},
                      &body);
        store(1, ENVELOPE_SECRET, &body);
        write_kind = EFFECT_WRITE_AUDIT;
    }
    assert_int_equal(number_of("SELECT count(*) FROM audit_gap"), 1);
    assert_int_equal(report().full_keys[0].urgency_min, AUDIT_WORK);
    assert_int_equal(number_of("SELECT min(row) FROM audit"), 1);
}

static void a_job_that_quotes_an_entry_does_not_stand_for_it(void **state)
{
    (void)state;
    CLEANUP(buffer_deinit) struct buffer body = {0}, record = {0}, scratch = {0};
    struct audit_entry entry;
    encode_command("cat", "input", &body);
    envelope_write(&(struct envelope){.kind = ENVELOPE_DEFINITION,
                                      .version = 1,
                                      .signer = {{1}},
                                      .signature = {{9}},
                                      .body = buffer_view(&body)},
                   &record);
    assert_true(audit_entry_read(buffer_view(&record), &scratch, &entry));
    buffer_clear(&body);
    encode_command("true", NULL, &body);
    const size_t size = entry.envelope.body.size;
    buffer_add(&body, (uint8_t[]){0x82, 0x7d, (uint8_t)(size | 0x80), (uint8_t)(size >> 7)}, 4); // field 2000
    buffer_add(&body, entry.envelope.body.data, size);
    store(1, ENVELOPE_DEFINITION, &body);
    for (int i = 0; i < 2; i++)
        perform((struct effect_write){.kind = EFFECT_WRITE_AUDIT, .envelope = buffer_view(&scratch)});
    assert_int_equal(number_of("SELECT count(*) FROM audit"), 2);
}

static void store_record(const char *name, int64_t at_ms)
{
    CLEANUP(buffer_deinit) struct buffer body = {0}, record = {0};
    struct pause pause = {.namespace_name = "main", .incarnation = 1, .stamp = stamp_of_wall_ms(at_ms)};
    snprintf(pause.name, sizeof pause.name, "%s", name);
    pause_encode(&pause, &body);
    envelope_write(&(struct envelope){.kind = ENVELOPE_PAUSE, .version = 1, .body = buffer_view(&body)},
                   &record);
    const struct effect_write write = {
        .kind = EFFECT_WRITE_RECORD, .record = {{(uint8_t)at_ms}}, .envelope = buffer_view(&record)};
    assert_int_equal(writer_perform(&database, &write), 0);
}

static void keep_log(bool is_kept)
{
    const struct effect_write write = {
        .kind = EFFECT_WRITE_META, .key = AUDIT_META, .value = bytes_of("1", is_kept)};
    assert_int_equal(writer_perform(&database, &write), 0);
}

static void a_new_log_gets_all_stored_records_in_steps(void **state)
{
    (void)state;
    database.audit_bytes = 40000;
    keep_log(false);
    for (int64_t at_ms = 1; at_ms <= 100; at_ms++)
        store_record("old", at_ms);
    assert_int_equal(number_of("SELECT count(*) FROM audit"), 0);
    keep_log(true);
    assert_in_range(number_of("SELECT count(*) FROM audit"), 1, 50);
    const struct effect_write drop = {.kind = EFFECT_WRITE_RECORD_DROP, .record = {{1}}};
    assert_int_equal(writer_perform(&database, &drop), 0);
    while (database.is_audit_behind)
        assert_int_equal(audit_table_copy(&database), 0);
    assert_int_equal(number_of("SELECT count(*) FROM audit"), 100);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_redacted_entry_is_signed_and_lacks_its_salt),
        cmocka_unit_test_setup_teardown(a_flood_displaces_nothing_and_fills_its_share_for_a_year, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(each_command_leaves_an_entry_whatever_its_size_and_input, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_new_log_gets_all_stored_records_in_steps, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_backdated_entry_ages_from_its_arrival, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_entry_from_the_redo_log_keeps_its_time_of_arrival, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_peer_cannot_date_a_record_by_sending_its_entry_first, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(invented_entries_displace_no_witnessed_one, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_job_that_quotes_an_entry_does_not_stand_for_it, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_version_stays_while_its_record_is_stored, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_newest_entry_of_a_job_is_found_without_reading_others, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(an_event_expires_after_a_month, set_up, tear_down),
        cmocka_unit_test_setup_teardown(heavy_use_displaces_no_entry, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_gap_keeps_only_its_own_share_from_being_fetched, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_version_ages_from_its_replacement, set_up, tear_down),
        cmocka_unit_test_setup_teardown(each_page_of_a_secret_leaves_an_entry_without_the_value, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
