// fuzz_logs.c - loads logs whose entries have valid checksums and any content, and in which one byte may be
// damaged. Each must open, and must hold the same when it is opened again.
//
// Input: the log (enum log), the offset of the damage u16, then {size u16, entry}*.
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "node/io/store/redo_entry.h"
#include "node/os/file.h"
#include "node/runner/exec/start_journal.h"
#include "node/runner/trust/rollback_guard.h"
#include "node/runner/watch/watch_state.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/scratch.h"
#include "tests/unit/support/support_records.h"

enum log { JOURNAL, ROLLBACK_GUARD, WATCH_STATE, REDO_LOG, LOG_COUNT };
enum { HEADER_SIZE = 16 };

static void count_leftover(void *count, const struct journal_leftover *leftover)
{
    assert(leftover->frame.kind == FRAME_STARTED || leftover->frame.kind == FRAME_ENDED);
    ++*(size_t *)count;
}

// The following functions load a log, let it be compacted, and return a number that sums up its content.

static size_t load_journal(int directory)
{
    struct journal journal;
    size_t count = 0;
    if (journal_open(&journal, directory, SUPPORT_WALL_MS, count_leftover, &count) ||
        journal_forget_ahead(&journal, SUPPORT_WALL_MS))
        abort();
    journal_close(&journal);
    return count;
}

static size_t load_rollback_guard(int directory)
{
    struct rollback_guard guard;
    if (rollback_open(&guard, directory))
        abort();
    rollback_expire(&guard, SUPPORT_WALL_MS);
    const struct rollback_entry *entry = rollback_find(&guard, "main", "a");
    const size_t count =
        entry ? (size_t)rollback_incarnation(entry) + rollback_is_paused(entry, SUPPORT_WALL_MS) : 0;
    guard.compact_at_bytes = 0;
    if (rollback_sync(&guard))
        abort();
    rollback_close(&guard);
    return count;
}

static size_t load_watch_state(int directory)
{
    struct watch_state state = {0};
    if (watch_state_open(&state, directory, "watch"))
        abort();
    const size_t count = watch_state_count_waiting(&state);
    if (state.path)
        watch_state_compact_if_large(&state);
    watch_state_close(&state);
    return count;
}

static void check_redo_entries(struct reader reader)
{
    (void)redo_entry_decode_time(&reader, &(int64_t){0});
    for (struct effect_write write; reader_has_more(&reader) && redo_entry_decode(&reader, &write);) {
        CLEANUP(buffer_deinit) struct buffer first = {0}, second = {0};
        const bool is_kept = redo_entry_encode(&write, &first) &&
                             redo_entry_decode(&(struct reader){.rest = buffer_view(&first)}, &write) &&
                             redo_entry_encode(&write, &second);
        assert(is_kept && bytes_equal(buffer_view(&first), buffer_view(&second)));
    }
}

static void count_entry(void *count, struct bytes payload)
{
    (void)payload;
    ++*(size_t *)count;
}

// Writes the log, and checks that the damage costs at most one entry.
static void write_log(int directory, const char *name, struct reader reader)
{
    const uint16_t damaged_at = reader_u16(&reader);
    struct append_log log;
    size_t written_count = 0, read_count = 0;
    int r = append_log_open(&log, directory, name, NULL, NULL);
    for (struct bytes entry; !r && (entry = reader_bytes(&reader, reader_u16(&reader))).size; written_count++)
        r = append_log_append(&log, entry);
    if (!r && damaged_at >= HEADER_SIZE)
        r = file_write_at(log.fd, "?", 1, damaged_at);
    append_log_close(&log);
    if (r || append_log_open(&log, directory, name, count_entry, &read_count))
        abort();
    assert(read_count == written_count ||
           (read_count + 1 == written_count && log.damaged_bytes + log.torn_bytes));
    append_log_close(&log);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct {
        const char *name;
        size_t (*load)(int directory);
    } LOGS[] = {[JOURNAL] = {"journal", load_journal},
                [ROLLBACK_GUARD] = {"floors", load_rollback_guard},
                [WATCH_STATE] = {"watch", load_watch_state}};
    struct reader reader = reader_of(bytes_of(data, size));
    const size_t log = reader_u8(&reader) % LOG_COUNT;
    if (log >= REDO_LOG) { // the rest is the payload of a frame
        check_redo_entries(reader);
        return 0;
    }
    const int directory = scratch_reset();
    write_log(directory, LOGS[log].name, reader);
    const size_t count = LOGS[log].load(directory), count_again = LOGS[log].load(directory);
    assert(count == count_again);
    return 0;
}
