// test_content_table.c - the budget for files on a real disk: what stays, what is displaced, and repairs.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>
#include <fcntl.h>

#include "node/io/store/content_table.h"
#include "node/io/store/pack_files.h"
#include "node/os/clock.h"
#include "tests/unit/support/store/support_store.h"

enum { SIZE = 8192, ROOM_COUNT = 8 };

static struct support_store *const fixture = &support_store_fixture;
static int64_t now_ms;

static void reopen(void)
{
    support_store_close(fixture);
    support_store_open(fixture);
}

static int set_up(void **state)
{
    support_store_set_up(state);
    fixture->options.files_bytes = ROOM_COUNT * (uint64_t)(SIZE + CONTENT_TABLE_ROW_BYTES);
    now_ms = clock_wall_ms();
    reopen();
    return 0;
}

static void ask(struct effect_query query, void *out, size_t size)
{
    struct event event;
    query.query = 1;
    store_query(fixture->store, &query);
    store_flush(fixture->store);
    do {
        support_store_wait(fixture, &event);
        if (event.kind == EVENT_ROW && event.is.row.query == 1 && event.is.row.row.is.list.size)
            memcpy(out, event.is.row.row.is.list.data, size);
    } while (event.kind != EVENT_ROWS_DONE || event.is.rows_done.query != 1);
    assert_false(event.is.rows_done.failed);
}

static bool has(const char *job, uint8_t number)
{
    uint8_t state = 0, first = 0;
    ask((struct effect_query){.kind = EFFECT_QUERY_CONTENT, .job = job, .cause = {{number}}}, &state, 1);
    ask((struct effect_query){.kind = EFFECT_QUERY_CHUNK, .job = job, .cause = {{number}}}, &first, 1);
    assert_int_equal(first, state == EFFECT_CONTENT_COMPLETE ? number : 0);
    return first;
}

static struct effect_files missing(const char *job)
{
    struct effect_files files = {0};
    ask((struct effect_query){.kind = EFFECT_QUERY_FILES, .job = job}, &files, sizeof files);
    return files;
}

// Content of one chunk, which is a minute newer than the last.
static struct effect_write file(const char *job, uint8_t number, uint8_t account)
{
    return (struct effect_write){.class = EFFECT_WRITE_MUST,
                                 .job = job,
                                 .content = {{number}},

                                 .size_bytes = number ? SIZE : 0,
                                 .account = {{account}},
                                 .after_ms = now_ms += 60000,
                                 .is_file = true};
}

static void submit(struct effect_write write, enum effect_write_kind kind)
{
    write.kind = kind;
    support_store_write(fixture, &write);
}

static bool put(struct effect_write write)
{
    const uint8_t data[SIZE] = {write.content.b[0]};
    submit(write, EFFECT_WRITE_CONTENT);
    write.record = write.content;
    write.value = bytes_of(data, sizeof data);
    submit(write, EFFECT_WRITE_CHUNK);
    submit(write, EFFECT_WRITE_CONTENT_COMPLETE);
    return has(write.job, data[0]);
}

static void add_result(const char *name, uint8_t number)
{
    const struct ledger_occurrence due = support_due(name, SUPPORT_WALL_MS + number * INT64_C(1000));
    struct ledger_result result = support_result(&due, LEDGER_OK);
    result.files = (struct content_ref){{{number}}, SIZE};
    support_store_result(fixture, &result);
}

static void await_pack_bytes(uint64_t size_bytes)
{
    for (int i = 0; i < 6000 && support_store_pack_bytes(fixture) != size_bytes; i++)
        usleep(20 * 1000);
    assert_int_equal(support_store_pack_bytes(fixture), size_bytes);
}

static void the_oldest_unused_cache_makes_way_but_not_in_vain(void **state)
{
    (void)state;
    submit(file("main/a", 1, 0), EFFECT_WRITE_CONTENT_PIN);
    for (uint8_t i = 1; i <= ROOM_COUNT + 1; i++) {
        struct effect_write write = file("main/a", i, 0);
        write.value = bytes_of(&(struct hash){{2}}, HASH_SIZE);
        assert_true(put(write));
    }
    struct effect_write large = file("main/a", 99, 0);
    large.size_bytes *= ROOM_COUNT;
    assert_false(put(large));
    for (uint8_t i = 1; i <= ROOM_COUNT + 1; i++)
        assert_int_equal(has("main/a", i), i != 3);
}

static void an_account_displaces_only_its_own_files(void **state)
{
    (void)state;
    add_result("b", 50);
    assert_true(put(file("main/b", 50, 2)));
    for (uint8_t i = 1; i <= 10; i++) {
        add_result("a", i);
        assert_int_equal(missing("main/a").count, 1);
        assert_true(put(file("main/a", i, 1)));
    }
    for (uint8_t i = 1; i <= 10; i++)
        assert_int_equal(has("main/a", i), i > 7);
    assert_true(has("main/b", 50) && put(file("main/b", 51, 2)));
    assert_string_equal(missing("main/b").dropped_job, "main/a");
}

// Reserves space for `count` files as the guest, whose connections name the content 1 to 3.
static bool reserve_as(uint32_t guest, uint8_t number, uint64_t count)
{
    static const struct hash named[] = {{{1}}, {{2}}, {{3}}};
    struct effect_write write = file("main/a", number, 0);
    uint8_t state = 0;
    write.guest = guest;
    write.value = bytes_of(named, sizeof named);
    write.guests_use_size = sizeof named;
    write.size_bytes = count * (SIZE + CONTENT_TABLE_ROW_BYTES) - CONTENT_TABLE_ROW_BYTES;
    submit(write, EFFECT_WRITE_CONTENT);
    ask((struct effect_query){.kind = EFFECT_QUERY_CONTENT, .job = "main/a", .cause = {{number}}}, &state, 1);
    return state == EFFECT_CONTENT_RESERVED;
}

static void a_guest_makes_way_for_the_node_and_for_smaller_guests(void **state)
{
    (void)state;
    assert_true(reserve_as(1000, 1, ROOM_COUNT));
    assert_true(reserve_as(1001, 2, 2));
    assert_false(reserve_as(1000, 1, ROOM_COUNT));
    assert_true(reserve_as(1000, 1, ROOM_COUNT - 2));
    assert_true(reserve_as(0, 3, ROOM_COUNT));
    assert_true(reserve_as(0, 4, ROOM_COUNT)); // a guest's name protects no copy of the node
}

// Writes a chunk of its own to content 1. Returns true if it is stored.
static bool write_as(uint32_t guest, uint8_t number)
{
    const uint8_t data[SIZE] = {number};
    struct effect_write write = file("main/a", 1, 0);
    uint8_t first = 0;
    write.guest = guest;
    write.record = (struct hash){{number}};
    write.value = bytes_of(data, sizeof data);
    submit(write, EFFECT_WRITE_CHUNK);
    ask((struct effect_query){.kind = EFFECT_QUERY_CHUNK, .job = "main/a", .cause = {{number}}}, &first, 1);
    return first;
}

static bool is_reserved(uint8_t number, uint64_t size_bytes)
{
    uint8_t state = 0;
    ask(
        (struct effect_query){
            .kind = EFFECT_QUERY_CONTENT, .job = "main/a", .cause = {{number}}, .size_bytes = size_bytes},
        &state, 1);
    return state == EFFECT_CONTENT_RESERVED;
}

static void a_guest_stores_no_more_by_reserving_again(void **state)
{
    (void)state;
    struct effect_write reservation = file("main/a", 1, 0);
    reservation.guest = 1000;
    for (uint8_t i = 0; i < 6; i++) { // a chunk that is sent again does not count
        submit(reservation, EFFECT_WRITE_CONTENT);
        assert_true(write_as(1000, 10 + i % 2));
    }
    struct effect_write other = reservation;
    other.size_bytes *= 2 * ROOM_COUNT;
    submit(other, EFFECT_WRITE_CONTENT);
    assert_false(is_reserved(1, other.size_bytes));
    other.record = other.content; // a rename
    other.content.b[0] = 2;
    other.size_bytes = 1;
    submit(other, EFFECT_WRITE_CONTENT);
    assert_true(!is_reserved(2, 1) && is_reserved(1, SIZE));
    assert_false(write_as(1000, 12));
    assert_false(is_reserved(1, SIZE));
}

static void nor_by_fetching_under_many_names(void **state)
{
    (void)state;
    struct effect_write reservation = file("main/a", 1, 0);
    reservation.guest = 1000;
    submit(reservation, EFFECT_WRITE_CONTENT);
    for (uint8_t i = 0; i < 3; i++) // as a fetch does
        assert_true(write_as(0, 10 + i));
    reservation.record = reservation.content;
    reservation.content.b[0] = 2;
    submit(reservation, EFFECT_WRITE_CONTENT);
    assert_false(is_reserved(2, SIZE));
}

static void a_manifest_of_a_guest_proves_no_piece(void **state)
{
    (void)state;
    enum { PART = CONTENT_CHUNK_SIZE_MAX };
    CLEANUP(buffer_deinit) struct buffer packed = {0}, piece = {0};
    buffer_add_u8(&packed, 0);
    for (uint8_t i = 0; i < 2; i++) {
        buffer_add(&packed, &(struct hash){{10 + i}}, HASH_SIZE);
        buffer_add_u64(&packed, PART);
    }
    buffer_add(&piece, &(struct hash){{20}}, HASH_SIZE);
    buffer_add_u64(&piece, 2 * PART);
    struct effect_write write = file("main/a", 1, 0);
    write.guest = 1000;
    submit(write, EFFECT_WRITE_CONTENT);
    write.guest = 0; // as from a fetch that began on another copy, or from the redo log
    write.record = (struct hash){{20}};
    write.value = buffer_view(&packed);
    submit(write, EFFECT_WRITE_CHUNK);
    for (uint8_t count = 0; count <= 2; count++) {
        uint8_t answer[2];
        assert_true(!count || write_as(0, 9 + count));
        ask(
            (struct effect_query){
                .kind = EFFECT_QUERY_CONTENT, .job = "main/a", .cause = {{1}}, .ids = buffer_view(&piece)},
            answer, sizeof answer);
        assert_int_equal(answer[1], count == 2);
    }
}

static void a_copy_of_another_size_stands_in_for_no_upload_or_attachment(void **state)
{
    (void)state;
    for (uint8_t number = 1; number <= 2; number++) {
        struct effect_write write = file("main/a", number, 0);
        assert_true(put(write));
        write.size_bytes *= 2;
        submit(write, EFFECT_WRITE_CONTENT); // a fetch with a typo
        assert_true(has("main/a", number));
        write.is_upload = number == 1;
        if (!write.is_upload)
            submit(write, EFFECT_WRITE_CONTENT_PIN);
        submit(write, EFFECT_WRITE_CONTENT);
        assert_true(is_reserved(number, write.size_bytes));
    }
}

static void a_guests_copy_of_another_size_blocks_no_fetch(void **state)
{
    (void)state;
    struct effect_write write = file("main/a", 1, 0);
    write.guest = 1000;
    assert_true(put(write));
    write.guest = 0;
    write.size_bytes *= 2;
    submit(write, EFFECT_WRITE_CONTENT);
    assert_true(is_reserved(1, write.size_bytes));
}

static void a_fetch_seals_only_the_copy_that_it_has_reserved(void **state)
{
    (void)state;
    struct effect_write write = file("main/a", 2, 0);
    write.guest = 1000;
    submit(write, EFFECT_WRITE_CONTENT);
    write.is_upload = true; // and a rename
    write.record = write.content;
    write.content.b[0] = 1;
    submit(write, EFFECT_WRITE_CONTENT);
    submit(write, EFFECT_WRITE_CONTENT_COMPLETE);
    assert_true(is_reserved(1, SIZE) && write_as(0, 1));
    write.is_upload = false;
    submit(write, EFFECT_WRITE_CONTENT);
    write.size_bytes--;
    submit(write, EFFECT_WRITE_CONTENT_COMPLETE);
    assert_true(is_reserved(1, SIZE));
    write.size_bytes++;
    submit(write, EFFECT_WRITE_CONTENT_COMPLETE);
    assert_true(has("main/a", 1));
}

static void a_guest_cannot_end_a_transfer_of_the_node(void **state)
{
    (void)state;
    struct effect_write reservation = file("main/a", 1, 0);
    submit(reservation, EFFECT_WRITE_CONTENT);
    reservation.guest = 1000;
    reservation.size_bytes = 1;
    submit(reservation, EFFECT_WRITE_CONTENT);
    for (uint8_t i = 0; i < 3; i++)
        assert_int_equal(write_as(1000, 10 + i), i < 2);
    assert_true(is_reserved(1, SIZE) && write_as(0, 1));
}

static void a_guest_neither_displaces_nor_poses_as_needed_files(void **state)
{
    (void)state;
    add_result("a", 9);
    assert_true(put(file("main/a", 9, 1)));
    assert_false(reserve_as(1000, 1, ROOM_COUNT));
    assert_true(has("main/a", 9));
    assert_true(reserve_as(1000, 1, ROOM_COUNT - 1)); // and then signs a smaller size
    struct effect_write pin = file("main/a", 1, 0);
    pin.signer.b[0] = 1;
    submit(pin, EFFECT_WRITE_CONTENT_PIN);
    assert_true(reserve_as(0, 4, ROOM_COUNT - 1));
}

static void what_an_account_keeps_in_use_counts_towards_its_share(void **state)
{
    (void)state;
    struct hash in_use[ROOM_COUNT];
    for (uint8_t i = 0; i < ROOM_COUNT; i++) {
        struct effect_write write = file("lab/a", i + 1, 1);
        in_use[i] = write.content;
        write.value = bytes_of(in_use, (i + 1U) * sizeof *in_use);
        assert_int_equal(put(write), i < ROOM_COUNT / 2);
    }
    assert_true(put(file("lab/a", 20, 1))); // the others are only cached now
}

static void a_complete_copy_takes_no_further_chunks(void **state)
{
    (void)state;
    struct effect_write write = file("main/a", 1, 0);
    uint8_t first = 0;
    assert_true(put(write));
    write.record.b[0] = 2;
    write.value = bytes_of_text("more");
    submit(write, EFFECT_WRITE_CHUNK);
    ask((struct effect_query){.kind = EFFECT_QUERY_CHUNK, .job = "main/a", .cause = {{2}}}, &first, 1);
    assert_int_equal(first, 0);
}

static void the_jobs_of_one_key_share_a_copy(void **state)
{
    (void)state;
    struct effect_write write = file("main/a", 1, 0);
    assert_true(put(write));
    write.signer.b[0] = 1;
    submit(write, EFFECT_WRITE_CONTENT_PIN);
    write.job = "main/b";
    submit(write, EFFECT_WRITE_CONTENT);
    submit(file("main/a", 0, 0), EFFECT_WRITE_FORGET);
    write.job = "main/c";
    write.signer.b[0] = 2;
    submit(write, EFFECT_WRITE_CONTENT);
    assert_true(!has("main/a", 1) && has("main/b", 1) && !has("main/c", 1));
}

static void files_go_with_their_result_and_the_cache_after_a_day(void **state)
{
    (void)state;
    now_ms -= 2 * (int64_t)CONTENT_TABLE_CACHE_MS;
    for (uint8_t i = 1; i <= 4; i++) {
        add_result("a", i);
        assert_true(put(file("main/a", i, 1)));
    }
    submit(file("main/b", 5, 0), EFFECT_WRITE_CONTENT_PIN);
    assert_true(put(file("main/b", 5, 0)));
    submit(file("main/b", 0, 0), EFFECT_WRITE_CONTENT_PIN);
    now_ms = clock_wall_ms();
    assert_true(put(file("main/b", 6, 0)));
    submit((struct effect_write){.job = "main/a", .keep_runs = 1}, EFFECT_WRITE_RETAIN);
    while (missing("").count > 1)
        usleep(1000);
    reopen();
    await_pack_bytes(2 * (uint64_t)SIZE);
    assert_true(has("main/a", 4) && has("main/b", 6));
    assert_int_equal(missing("main/a").dropped_ms, 0);
}

static void a_repair_asks_again_for_what_has_lost_a_row(void **state)
{
    (void)state;
    char command[sizeof fixture->path + 32];
    for (uint8_t i = 1; i <= 4; i++) {
        add_result("a", i);
        assert_true(put(file("main/a", i, 1)));
    }
    support_store_close(fixture);
    support_store_execute(fixture, "DELETE FROM chunk WHERE row = 1; DELETE FROM content WHERE row = 2; "
                                   "DELETE FROM content_use WHERE row = 3");
    snprintf(command, sizeof command, "touch '%s-repair'", fixture->path);
    assert_int_equal(system(command), 0);
    support_store_open(fixture);
    assert_int_equal(missing("main/a").count, 3);
    for (uint8_t i = 1; i <= 3; i++)
        assert_true(put(file("main/a", i, 1)));
    assert_true(has("main/a", 4));
}

static void a_transfer_ends_before_the_disk_is_full(void **state)
{
    (void)state;
    CLEANUP(database_deinit) struct database database = {0};
    struct pack_files packs = {.directory = open(fixture->directory, O_RDONLY | O_CLOEXEC)};
    const struct effect_write write = file("main/a", 1, 0);
    assert_int_equal(database_open(&database, ":memory:", &fixture->options), 0);
    database.packs = &packs;
    assert_int_equal(content_table_reserve(&database, &write), 0);
    for (int i = 0; i < 3; i++) {
        bool is_admitted;
        database.files.spared_bytes = i == 1 ? INT64_MAX : 0;
        assert_int_equal(content_table_admit(&database, &write, &is_admitted), 0);
        assert_int_equal(is_admitted, i == 0);
    }
    close(packs.directory);
}

static void two_pins_survive_a_restart_and_a_full_store(void **state)
{
    (void)state;
    for (uint8_t i = 1; i <= 3; i++) {
        struct effect_write pin = file("main/a", i, 0);
        assert_true(put(pin));
        pin.record.b[0] = 1;
        submit(pin, EFFECT_WRITE_CONTENT_PIN);
    }
    reopen();
    for (uint8_t i = 0; i < ROOM_COUNT; i++)
        assert_true(put(file("main/b", (uint8_t)(10 + i), 0)));
    struct effect_files files = {0};
    const struct hash ids[] = {{{2}}, {{1}}};
    ask((struct effect_query){.kind = EFFECT_QUERY_FILES, .job = "main/a", .ids = bytes_of(ids, sizeof ids)},
        &files, sizeof files);
    assert_true(!files.is_complete[0] && files.is_complete[1] && has("main/a", 1) && has("main/a", 3));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_transfer_ends_before_the_disk_is_full, set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(the_oldest_unused_cache_makes_way_but_not_in_vain, set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(two_pins_survive_a_restart_and_a_full_store, set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(an_account_displaces_only_its_own_files, set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(a_guest_makes_way_for_the_node_and_for_smaller_guests, set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(a_guest_stores_no_more_by_reserving_again, set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(nor_by_fetching_under_many_names, set_up, support_store_tear_down),
        cmocka_unit_test_setup_teardown(a_manifest_of_a_guest_proves_no_piece, set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(a_copy_of_another_size_stands_in_for_no_upload_or_attachment, set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(a_fetch_seals_only_the_copy_that_it_has_reserved, set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(a_guests_copy_of_another_size_blocks_no_fetch, set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(a_guest_cannot_end_a_transfer_of_the_node, set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(a_guest_neither_displaces_nor_poses_as_needed_files, set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(what_an_account_keeps_in_use_counts_towards_its_share, set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(a_complete_copy_takes_no_further_chunks, set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(the_jobs_of_one_key_share_a_copy, set_up, support_store_tear_down),
        cmocka_unit_test_setup_teardown(files_go_with_their_result_and_the_cache_after_a_day, set_up,
                                        support_store_tear_down),
        cmocka_unit_test_setup_teardown(a_repair_asks_again_for_what_has_lost_a_row, set_up,
                                        support_store_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
