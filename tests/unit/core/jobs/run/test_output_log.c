// test_output_log.c - tests run output: it is hash-chained, size-limited, and released from the pipes only
// once durable.
#include "node/core/jobs/run/output_log.h"
#include "proto/base/arena.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { KILOBYTE = 1024, LIMIT = 256 * KILOBYTE, FLOOD = 1024 * KILOBYTE };

static struct support_core *const core = &support_core_fixture;
static const struct run_id run = {{9}};

struct disk { // the run's output as written to disk, in order
    struct buffer text;
    struct hash last;
    uint32_t count;
    uint64_t end, dropped;
    struct ledger_cut cut;        // the latest
    size_t starts[1024];          // of each segment in `text`
    struct ledger_segment newest; // its data is not valid
};

static void read_record(struct disk *disk, struct bytes bytes)
{
    struct envelope envelope;
    struct arena arena = {0};
    struct ledger_segment *segments;
    size_t count;
    assert_int_equal(envelope_parse(bytes, &envelope), 0);
    assert_int_equal(ledger_segments_decode(envelope.body, &arena, &segments, &count),
                     0); // also verifies the hashes
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(segments[i].index, disk->count++);
        assert_memory_equal(&segments[i].previous, &disk->last, sizeof disk->last);
        disk->last = segments[i].hash;
        disk->newest = segments[i];
        disk->starts[segments[i].index] = disk->text.size;
        if (segments[i].cut.until)
            disk->cut = segments[i].cut;
        disk->dropped += segments[i].offset - disk->end;
        disk->end = segments[i].offset + segments[i].data.size;
        buffer_add(&disk->text, segments[i].data.data, segments[i].data.size);
    }
    arena_deinit(&arena);
}

static void read_disk(struct disk *disk)
{
    const struct effect *effect;
    while ((effect = support_core_next(core, EFFECT_STORE)))
        if (effect->is.write.kind == EFFECT_WRITE_SEGMENT)
            read_record(disk, effect->is.write.envelope);
}

static void feed(struct log *log, uint8_t stream, const char *text)
{
    const struct event_output output = {
        .run = run, .stream = stream, .position = log->received[stream - 1], .data = bytes_of_text(text)};
    log_add(&core->runs, log, &output);
}

static void assert_text(const struct disk *disk, const char *text)
{
    assert_int_equal(disk->text.size, strlen(text));
    assert_memory_equal(disk->text.data, text, disk->text.size);
}

static void stdout_and_stderr_form_one_chain(void **state)
{
    (void)state;
    struct log log;
    struct disk disk = {0};
    log_init(&log, &run, "main/backup", LIMIT);
    feed(&log, 1, "one ");
    feed(&log, 2, "two ");
    feed(&log, 2, "three ");
    log_save(&core->runs, &log);
    feed(&log, 1, "four");
    log_flush(&core->runs, &log);
    read_disk(&disk);
    assert_text(&disk, "one two three four");
    assert_int_equal(disk.count, 3); // one segment per stream before the tick, and one after
    assert_memory_equal(&disk.last, &log.last, sizeof log.last);
    buffer_deinit(&disk.text);
    log_deinit(&log);
}

// Writes `size` bytes of output as 64-byte lines, each containing its own offset.
static void flood(struct log *log, size_t size)
{
    char line[65];
    for (size_t at = 0; at < size; at += 64) {
        snprintf(line, sizeof line, "%063zu\n", at);
        feed(log, 1, line);
    }
}

static void oversized_output_keeps_head_and_tail(void **state)
{
    (void)state;
    struct log log;
    struct disk disk = {0};
    log_init(&log, &run, "main/backup", LIMIT);
    flood(&log, FLOOD);
    assert_in_range(log.waiting_bytes, 1, LIMIT);
    log_flush(&core->runs, &log);
    read_disk(&disk);
    assert_int_equal(disk.starts[disk.cut.from], LIMIT_OUTPUT_HEAD_SIZE);
    assert_in_range(disk.text.size - disk.starts[disk.cut.until] + LIMIT_OUTPUT_HEAD_SIZE,
                    LIMIT - 2 * LIMIT_LOG_SEGMENT_SIZE_MAX, LIMIT);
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
    log_release(&core->runs, log, 1);
    return support_core_next_frame(core, FRAME_SAVED);
}

static void output_stays_in_the_pipes_until_it_is_durable(void **state)
{
    (void)state;
    struct log log;
    log_init(&log, &run, "main/backup", LIMIT);
    feed(&log, 1, "hello");
    assert_null(release(&log));
    log_save(&core->runs, &log);
    assert_false(log_can_release(&core->runs, &log));
    assert_null(release(&log));
    core->self.settled_ticket = log.ticket;
    const struct frame *kept = release(&log);
    assert_int_equal(kept->consumed[0], 5);
    assert_int_equal(kept->consumed[1], 0);
    assert_null(release(&log)); // the release was already sent
    log_deinit(&log);
}

static void tail_buffered_in_memory_is_released_from_the_pipes(void **state)
{
    (void)state;
    struct log log;
    log_init(&log, &run, "main/backup", LIMIT);
    flood(&log, FLOOD);
    assert_int_equal(release(&log)->consumed[0], FLOOD); // otherwise the job would block
    log_deinit(&log);
}

static void broken_disk_does_not_block_the_job(void **state)
{
    (void)state;
    struct log log;
    log_init(&log, &run, "main/backup", LIMIT);
    feed(&log, 1, "hello");
    log_save(&core->runs, &log);
    core->self.storage = EVENT_STORAGE_FAILED;
    assert_int_equal(release(&log)->consumed[0], 5);
    log_deinit(&log);
}

static void output_read_twice_is_stored_once(void **state)
{
    (void)state;
    struct log log;
    struct disk disk = {0};
    log_init(&log, &run, "main/backup", LIMIT);
    feed(&log, 1, "hello");
    const struct event_output again = {.run = run, .stream = 1, .data = bytes_of_text("hello you")};
    log_add(&core->runs, &log, &again);
    log_flush(&core->runs, &log);
    read_disk(&disk);
    assert_text(&disk, "hello you");
    buffer_deinit(&disk.text);
    log_deinit(&log);
}

// An earlier network process stored "hello" from stdout, and had released only "he" from the pipe.
static void log_resumes_from_disk_after_process_restart(void **state)
{
    (void)state;
    static const uint64_t taken[2] = {2, 0};
    struct log log;
    struct disk disk = {.count = 1, .end = 5};
    struct ledger_segment written = {.run = run, .stream = 1, .data = bytes_of_text("hello")};
    disk.last = written.hash = ledger_segment_hash(&written);
    log_init(&log, &run, "main/backup", LIMIT);
    log_resume(&core->runs, &log, taken);
    const struct effect *query = support_core_next(core, EFFECT_QUERY);
    assert_int_equal(query->is.query.query, log.query);
    feed(&log, 1, "llo you"); // the bytes still in the pipe are read again
    assert_int_equal(log_save_ms(&core->runs, &log), UINT64_MAX);
    log_resume_row(&log, &written);
    log_resume_done(&core->runs, &log, false);
    log_save(&core->runs, &log);
    read_disk(&disk);
    assert_text(&disk, " you");
    assert_int_equal(disk.dropped, 0);
    buffer_deinit(&disk.text);
    log_deinit(&log);
}

static void matched_output_stays_in_pipe_until_match_is_durable(void **state)
{
    (void)state;
    struct log log;
    log_init(&log, &run, "main/backup", LIMIT);
    log_set_pattern(&log, LOG_FAILURE, "ERROR");
    flood(&log, FLOOD);
    feed(&log, 1, "an ERR");
    log_release(&core->runs, &log, 1);
    assert_int_equal(log.released[0], FLOOD + strlen("an "));
    feed(&log, 1, "OR\n");
    assert_true(log_has_match(&log, LOG_FAILURE));
    assert_false(log_can_release(&core->runs, &log));
    core->self.settled_ticket = log.ticket;
    log_release(&core->runs, &log, 1);
    assert_int_equal(log.released[0], FLOOD + strlen("an ERROR\n"));
    log_deinit(&log);
}

static void cut_keeps_the_matches_and_the_positions_of_both_streams(void **state)
{
    (void)state;
    static const uint8_t data[LIMIT_LOG_SEGMENT_SIZE_MAX];
    struct log log;
    struct disk disk = {0};
    log_init(&log, &run, "main/backup", LIMIT);
    log_set_pattern(&log, LOG_FAILURE, "ERROR");
    flood(&log, LIMIT / 2);
    feed(&log, 2, "ERROR");
    flood(&log, FLOOD);
    log_flush(&core->runs, &log);
    read_disk(&disk);
    log_deinit(&log);
    log_init(&log, &run, "main/backup", LIMIT);
    log_set_pattern(&log, LOG_FAILURE, "ERROR");
    log_resume(&core->runs, &log, (const uint64_t[]){FLOOD, 0});
    disk.newest.data.data = data;
    log_resume_row(&log, &disk.newest);
    log_resume_done(&core->runs, &log, false);
    assert_true(log_has_match(&log, LOG_FAILURE));
    assert_int_equal(log.received[0], LIMIT / 2 + FLOOD);
    assert_int_equal(log.received[1], strlen("ERROR"));
    assert_int_equal(log.cut.from, disk.cut.from);
    buffer_deinit(&disk.text);
    log_deinit(&log);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(stdout_and_stderr_form_one_chain),
        SUPPORT_CORE_TEST(oversized_output_keeps_head_and_tail),
        SUPPORT_CORE_TEST(output_stays_in_the_pipes_until_it_is_durable),
        SUPPORT_CORE_TEST(tail_buffered_in_memory_is_released_from_the_pipes),
        SUPPORT_CORE_TEST(cut_keeps_the_matches_and_the_positions_of_both_streams),
        SUPPORT_CORE_TEST(broken_disk_does_not_block_the_job),
        SUPPORT_CORE_TEST(output_read_twice_is_stored_once),
        SUPPORT_CORE_TEST(log_resumes_from_disk_after_process_restart),
        SUPPORT_CORE_TEST(matched_output_stays_in_pipe_until_match_is_durable),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
