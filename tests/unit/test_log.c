// test_log.c - what a run says: chained, bounded, and out of its pipes only when it is safe.
#include "node/core/run/log.h"
#include "proto/arena.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { KILOBYTE = 1024, LIMIT = 256 * KILOBYTE, FLOOD = 1024 * KILOBYTE };

static struct support_room *const room = &support_room_fixture;
static const struct run_id run = {{9}};

struct disk { // what was written of the run, in order
    struct buffer text;
    struct hash last;
    uint32_t count;
    uint64_t end, dropped;
};

static void read_record(struct disk *disk, struct bytes bytes)
{
    struct envelope envelope;
    struct arena arena = {0};
    struct ledger_segment *segments;
    size_t count;
    assert_int_equal(envelope_parse(bytes, &envelope), 0);
    assert_int_equal(ledger_segments_decode(envelope.body, &arena, &segments, &count),
                     0); // checks the hashes
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(segments[i].index, disk->count++);
        assert_memory_equal(&segments[i].previous, &disk->last, sizeof disk->last);
        disk->last = segments[i].hash;
        disk->dropped += segments[i].offset - disk->end;
        disk->end = segments[i].offset + segments[i].data.size;
        buffer_add(&disk->text, segments[i].data.data, segments[i].data.size);
    }
    arena_deinit(&arena);
}

static void read_disk(struct disk *disk)
{
    const struct effect *effect;
    while ((effect = support_room_next(room, EFFECT_STORE)))
        if (effect->is.write.kind == EFFECT_WRITE_SEGMENT)
            read_record(disk, effect->is.write.envelope);
}

static void say(struct log *log, uint8_t stream, const char *text)
{
    const struct event_output output = {
        .run = run, .stream = stream, .position = log->heard[stream - 1], .data = bytes_of_text(text)};
    log_add(&room->runs, log, &output);
}

static void is_text(const struct disk *disk, const char *text)
{
    assert_int_equal(disk->text.size, strlen(text));
    assert_memory_equal(disk->text.data, text, disk->text.size);
}

static void what_a_run_says_is_one_chain_of_both_streams(void **state)
{
    (void)state;
    struct log log;
    struct disk disk = {0};
    log_init(&log, &run, "main/backup", LIMIT);
    say(&log, 1, "one ");
    say(&log, 2, "two ");
    say(&log, 2, "three ");
    log_tick(&room->runs, &log);
    say(&log, 1, "four");
    log_flush(&room->runs, &log);
    read_disk(&disk);
    is_text(&disk, "one two three four");
    assert_int_equal(disk.count, 3); // two of the first second, as they came
    assert_memory_equal(&disk.last, &log.last, sizeof log.last);
    buffer_deinit(&disk.text);
    log_deinit(&log);
}

// Lines of 64 bytes that tell where they are.
static void flood(struct log *log, size_t size)
{
    char line[65];
    for (size_t at = 0; at < size; at += 64) {
        snprintf(line, sizeof line, "%063zu\n", at);
        say(log, 1, line);
    }
}

static void of_a_flood_the_head_and_the_tail_are_kept(void **state)
{
    (void)state;
    struct log log;
    struct disk disk = {0};
    log_init(&log, &run, "main/backup", LIMIT);
    flood(&log, FLOOD);
    assert_in_range(log.waiting_bytes, 1, LIMIT);
    log_flush(&room->runs, &log);
    read_disk(&disk);
    assert_in_range(disk.text.size, LIMIT - 2 * LIMIT_LOG_SEGMENT_SIZE_MAX, LIMIT);
    assert_int_equal(disk.dropped, FLOOD - disk.text.size);
    assert_int_equal(disk.end, FLOOD);
    for (size_t at = 0; at < LIMIT_OUTPUT_HEAD_SIZE; at += 64)
        assert_int_equal(strtoul((const char *)disk.text.data + at, NULL, 10), at);
    assert_int_equal(strtoul((const char *)disk.text.data + disk.text.size - 64, NULL, 10), FLOOD - 64);
    buffer_deinit(&disk.text);
    log_deinit(&log);
}

static const struct frame *release(struct log *log)
{
    log_release(&room->runs, log, 1);
    return support_room_next_frame(room, FRAME_KEPT);
}

static void output_stays_in_the_pipes_until_it_is_durable(void **state)
{
    (void)state;
    struct log log;
    log_init(&log, &run, "main/backup", LIMIT);
    say(&log, 1, "hello");
    assert_null(release(&log));
    log_tick(&room->runs, &log);
    assert_false(log_has_kept(&room->runs, &log));
    assert_null(release(&log));
    room->self.settled_ticket = log.ticket;
    const struct frame *kept = release(&log);
    assert_int_equal(kept->taken[0], 5);
    assert_int_equal(kept->taken[1], 0);
    assert_null(release(&log)); // it was told
    log_deinit(&log);
}

static void what_waits_for_the_end_in_memory_leaves_the_pipes(void **state)
{
    (void)state;
    struct log log;
    log_init(&log, &run, "main/backup", LIMIT);
    flood(&log, FLOOD);
    assert_int_equal(release(&log)->taken[0], FLOOD); // for the job must go on
    log_deinit(&log);
}

static void a_broken_disk_holds_up_no_job(void **state)
{
    (void)state;
    struct log log;
    log_init(&log, &run, "main/backup", LIMIT);
    say(&log, 1, "hello");
    log_tick(&room->runs, &log);
    room->self.storage = EVENT_STORAGE_FAILED;
    assert_int_equal(release(&log)->taken[0], 5);
    log_deinit(&log);
}

static void what_is_heard_twice_is_kept_once(void **state)
{
    (void)state;
    struct log log;
    struct disk disk = {0};
    log_init(&log, &run, "main/backup", LIMIT);
    say(&log, 1, "hello");
    const struct event_output again = {.run = run, .stream = 1, .data = bytes_of_text("hello you")};
    log_add(&room->runs, &log, &again);
    log_flush(&room->runs, &log);
    read_disk(&disk);
    is_text(&disk, "hello you");
    buffer_deinit(&disk.text);
    log_deinit(&log);
}

// A process before this one wrote "hello" of stdout; "he" had left the pipe by then.
static void a_run_that_outlives_its_process_goes_on_where_the_disk_ends(void **state)
{
    (void)state;
    static const uint64_t taken[2] = {2, 0};
    struct log log;
    struct disk disk = {.count = 1, .end = 5};
    struct ledger_segment written = {.run = run, .stream = 1, .data = bytes_of_text("hello")};
    disk.last = written.hash = ledger_segment_hash(&written);
    log_init(&log, &run, "main/backup", LIMIT);
    log_resume(&room->runs, &log, taken);
    const struct effect *query = support_room_next(room, EFFECT_QUERY);
    assert_int_equal(query->is.query.query, log.query);
    say(&log, 1, "llo you"); // what is still in the pipe is heard again
    assert_false(log_is_waiting(&log));
    log_resume_row(&log, &written);
    log_resume_done(&room->runs, &log, false);
    log_tick(&room->runs, &log);
    read_disk(&disk);
    is_text(&disk, " you");
    assert_int_equal(disk.dropped, 0);
    buffer_deinit(&disk.text);
    log_deinit(&log);
}

static void a_pattern_stays_in_the_pipe_until_its_note_is_durable(void **state)
{
    (void)state;
    struct log log;
    log_init(&log, &run, "main/backup", LIMIT);
    log_look_for(&log, LOG_FAILURE, "ERROR");
    flood(&log, FLOOD);
    say(&log, 1, "an ERR");
    log_release(&room->runs, &log, 1);
    assert_int_equal(log.told[0], FLOOD + strlen("an "));
    say(&log, 1, "OR\n");
    assert_true(log_has_seen(&log, LOG_FAILURE));
    assert_false(log_has_kept(&room->runs, &log));
    room->self.settled_ticket = log.ticket;
    log_release(&room->runs, &log, 1);
    assert_int_equal(log.told[0], FLOOD + strlen("an ERROR\n"));
    log_deinit(&log);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_ROOM_TEST(what_a_run_says_is_one_chain_of_both_streams),
        SUPPORT_ROOM_TEST(of_a_flood_the_head_and_the_tail_are_kept),
        SUPPORT_ROOM_TEST(output_stays_in_the_pipes_until_it_is_durable),
        SUPPORT_ROOM_TEST(what_waits_for_the_end_in_memory_leaves_the_pipes),
        SUPPORT_ROOM_TEST(a_broken_disk_holds_up_no_job),
        SUPPORT_ROOM_TEST(what_is_heard_twice_is_kept_once),
        SUPPORT_ROOM_TEST(a_run_that_outlives_its_process_goes_on_where_the_disk_ends),
        SUPPORT_ROOM_TEST(a_pattern_stays_in_the_pipe_until_its_note_is_durable),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
