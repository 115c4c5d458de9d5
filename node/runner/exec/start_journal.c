#include "node/runner/exec/start_journal.h"

#include <errno.h>
#include <stdlib.h>

#include "proto/base/sorted_array.h"

enum entry_kind {
    // A run is starting. Payload: its replay-guard key, the kernel's boot id, and the STARTED frame.
    ENTRY_STARTED = 1,
    ENTRY_ENDED,        // payload: ENDED frame
    ENTRY_ACKNOWLEDGED, // payload: run id
    // Remembers an attempt that has started, so that it cannot start again. Payload: replay-guard key,
    // attempt number, start time.
    ENTRY_REPLAY_GUARD,
    // Marks all due times of a trigger up to a given one as started. Payload: the trigger's hash, and that
    // due time.
    ENTRY_WATERMARK,
    ENTRY_REPLAY_GUARD_SCHEDULED, // like ENTRY_REPLAY_GUARD, for an entry with `is_scheduled`
};

// A run whose result the network process has not yet stored. Its latest journal entry is kept so that
// compaction can write it to the new file.
struct journal_open_run {
    struct run_id run;
    struct buffer entry; // owned; the encoded ENTRY_STARTED, replaced by ENTRY_ENDED when the run ends
};

static void add_key(struct buffer *out, const struct replay_guard_key *key)
{
    buffer_add(out, key->occurrence, sizeof key->occurrence);
    buffer_add_u64(out, key->series);
    buffer_add_u64(out, (uint64_t)key->due_ms);
}

static struct replay_guard_key read_key(struct reader *reader)
{
    struct replay_guard_key key;
    reader_copy(reader, key.occurrence, sizeof key.occurrence);
    key.series = reader_u64(reader);
    key.due_ms = (int64_t)reader_u64(reader);
    return key;
}

static int compare(const void *element, const void *run)
{
    struct journal_open_run *const *open = element;
    return id_compare(&(*open)->run, run, sizeof(struct run_id));
}

static struct journal_open_run *find_open(const struct journal *journal, const struct run_id *run)
{
    size_t at;
    return sorted_find(SORTED(journal->open, journal->open_count, compare), run, &at) ? journal->open[at]
                                                                                      : NULL;
}

// Returns the entry of an unacknowledged run, creating it if necessary.
static struct journal_open_run *get_open(struct journal *journal, const struct run_id *run)
{
    size_t at;
    if (sorted_find(SORTED(journal->open, journal->open_count, compare), run, &at))
        return journal->open[at];
    struct journal_open_run **place =
        SORTED_INSERT(journal->open, journal->open_count, journal->open_capacity, at);
    *place = base_alloc(1, sizeof **place);
    (*place)->run = *run;
    return *place;
}

static void remove_open(struct journal *journal, struct journal_open_run *open)
{
    size_t at;
    bool found = sorted_find(SORTED(journal->open, journal->open_count, compare), &open->run, &at);
    assert(found);
    SORTED_REMOVE(journal->open, journal->open_count, at);
    buffer_deinit(&open->entry);
    free(open);
}

struct started {
    struct replay_guard_key key;
    struct journal_leftover leftover;
};

static bool read_started(struct bytes payload, struct started *ret)
{
    struct reader reader = reader_of(payload);
    (void)reader_u8(&reader);
    ret->key = read_key(&reader);
    reader_copy(&reader, ret->leftover.boot, sizeof ret->leftover.boot);
    return frame_decode(reader.rest, &ret->leftover.frame) == 0 && ret->leftover.frame.kind == FRAME_STARTED;
}

static bool read_ended(struct bytes payload, struct frame *ret)
{
    return frame_decode(bytes_of(payload.data + 1, payload.size - 1), ret) == 0 && ret->kind == FRAME_ENDED;
}

static bool remember_start(struct journal *journal, const struct replay_guard_key *key,
                           const struct frame *frame)
{
    if (!replay_guard_add(&journal->guard, key, frame->start.attempt, frame->started_ms))
        return false;
    if (hash_is_zero(&frame->start.cause_record) && key->due_ms == frame->start.due_ms)
        replay_guard_mark_scheduled(&journal->guard, key);
    return true;
}

static void load_guard(struct journal *journal, struct reader *reader, bool is_scheduled)
{
    struct replay_guard_key key = read_key(reader);
    uint16_t attempt = reader_u16(reader);
    int64_t at_ms = (int64_t)reader_u64(reader);
    if (reader_is_done(reader) && attempt > 0 && replay_guard_add(&journal->guard, &key, attempt, at_ms) &&
        is_scheduled)
        replay_guard_mark_scheduled(&journal->guard, &key);
}

static void load_started(struct journal *journal, struct bytes payload)
{
    struct started started;
    if (!read_started(payload, &started))
        return;
    const struct frame *frame = &started.leftover.frame;
    bool is_added = remember_start(journal, &started.key, frame);
    if (is_added && !find_open(journal, &frame->run))
        buffer_add(&get_open(journal, &frame->run)->entry, payload.data, payload.size);
}

static void load_ended(struct journal *journal, struct bytes payload)
{
    struct frame frame;
    if (!read_ended(payload, &frame))
        return;
    // The run has no entry yet if its STARTED entry was corrupt, so create one.
    struct journal_open_run *open = get_open(journal, &frame.run);
    buffer_clear(&open->entry);
    buffer_add(&open->entry, payload.data, payload.size);
}

static void load_entry(void *context, struct bytes payload)
{
    struct journal *journal = context;
    struct reader *reader = &(struct reader){.rest = payload};
    enum entry_kind kind = (enum entry_kind)reader_u8(reader);
    if (kind == ENTRY_STARTED) {
        load_started(journal, payload);
    } else if (kind == ENTRY_ENDED) {
        load_ended(journal, payload);
    } else if (kind == ENTRY_ACKNOWLEDGED) {
        struct run_id run;
        reader_copy(reader, run.b, sizeof run.b);
        struct journal_open_run *open = reader_is_done(reader) ? find_open(journal, &run) : NULL;
        if (open)
            remove_open(journal, open);
    } else if (kind == ENTRY_REPLAY_GUARD || kind == ENTRY_REPLAY_GUARD_SCHEDULED) {
        load_guard(journal, reader, kind == ENTRY_REPLAY_GUARD_SCHEDULED);
    } else if (kind == ENTRY_WATERMARK) {
        uint64_t series = reader_u64(reader);
        int64_t due_ms = (int64_t)reader_u64(reader);
        if (reader_is_done(reader))
            replay_guard_add_watermark(&journal->guard, series, due_ms);
    }
}

static void write_guard(struct append_log *fresh, const struct replay_guard *guard)
{
    CLEANUP(buffer_deinit) struct buffer out = {0};
    for (size_t i = 0; i < guard->watermark_count; i++) {
        buffer_clear(&out);
        buffer_add_u8(&out, ENTRY_WATERMARK);
        buffer_add_u64(&out, guard->watermarks[i].series);
        buffer_add_u64(&out, (uint64_t)guard->watermarks[i].due_ms);
        append_log_append_buffered(fresh, buffer_view(&out));
    }
    for (size_t i = 0; i < guard->slot_count; i++) {
        const struct replay_guard_entry *entry = &guard->slots[i];
        if (entry->attempt == 0)
            continue;
        buffer_clear(&out);
        buffer_add_u8(&out, entry->is_scheduled ? ENTRY_REPLAY_GUARD_SCHEDULED : ENTRY_REPLAY_GUARD);
        add_key(&out, &entry->key);
        buffer_add_u16(&out, entry->attempt);
        buffer_add_u64(&out, (uint64_t)entry->at_ms);
        append_log_append_buffered(fresh, buffer_view(&out));
    }
}

static void write_compacted(void *context, struct append_log *fresh)
{
    const struct journal *journal = context;
    write_guard(fresh, &journal->guard);
    for (size_t i = 0; i < journal->open_count; i++)
        append_log_append_buffered(fresh, buffer_view(&journal->open[i]->entry));
}

static int compact(struct journal *journal, int64_t wall_ms)
{
    replay_guard_expire(&journal->guard, wall_ms);
    replay_guard_shrink(&journal->guard, journal->budget.remembered_start_count);
    int r = append_log_replace(&journal->log, write_compacted, journal);
    const uint64_t growth_bytes = MIN_OF(journal->log.size_bytes * 2, journal->budget.journal_growth_bytes);
    journal->compact_at_bytes = MAX_OF(journal->log.size_bytes + growth_bytes, journal->budget.journal_bytes);
    return r;
}

int journal_forget_ahead(struct journal *journal, int64_t wall_ms)
{
    replay_guard_forget_ahead(&journal->guard, wall_ms);
    return compact(journal, wall_ms);
}

static void report_leftovers(struct journal *journal, journal_leftover_fn *report, void *context)
{
    for (size_t i = 0; i < journal->open_count; i++) {
        struct bytes entry = buffer_view(&journal->open[i]->entry);
        struct started started = {0};
        bool is_valid = entry.data[0] == ENTRY_STARTED ? read_started(entry, &started)
                                                       : read_ended(entry, &started.leftover.frame);
        if (is_valid)
            report(context, &started.leftover);
    }
}

int journal_open(struct journal *journal, int directory, int64_t wall_ms, journal_leftover_fn *report,
                 void *context)
{
    *journal = (struct journal){.log.fd = -1, .budget = disk_budget_of(directory)};
    journal->compact_at_bytes = journal->budget.journal_bytes;
    int r = append_log_open(&journal->log, directory, "journal", load_entry, journal);
    replay_guard_mark_inherited(&journal->guard);
    // If the disk is too full to compact, keep using the old file, which is still valid.
    if (r == 0 && journal->log.size_bytes > journal->compact_at_bytes)
        r = compact(journal, wall_ms);
    if (r == -ENOSPC)
        r = 0;
    if (r == 0)
        report_leftovers(journal, report, context);
    else
        journal_close(journal);
    return r;
}

void journal_close(struct journal *journal)
{
    while (journal->open_count)
        remove_open(journal, journal->open[journal->open_count - 1]);
    free(journal->open);
    replay_guard_deinit(&journal->guard);
    append_log_close(&journal->log);
    *journal = (struct journal){.log = {.fd = -1, .failed = true}};
}

int journal_start(struct journal *journal, const struct journal_leftover *start,
                  const struct replay_guard_key *key)
{
    const struct frame *frame = &start->frame;
    assert(frame->kind == FRAME_STARTED);
    if (!remember_start(journal, key, frame))
        return JOURNAL_FULL;
    struct journal_open_run *open = get_open(journal, &frame->run);
    buffer_clear(&open->entry);
    buffer_add_u8(&open->entry, ENTRY_STARTED);
    add_key(&open->entry, key);
    buffer_add(&open->entry, start->boot, sizeof start->boot);
    frame_encode(frame, &open->entry);
    int r = append_log_append(&journal->log, buffer_view(&open->entry));
    if (r != 0)
        remove_open(journal, open);
    return r;
}

int journal_end(struct journal *journal, const struct frame *ended)
{
    // A run from before a hot upgrade has no entry if its STARTED entry on disk was corrupt, so create one if
    // needed.
    struct journal_open_run *open = get_open(journal, &ended->run);
    assert(ended->kind == FRAME_ENDED);
    buffer_clear(&open->entry);
    buffer_add_u8(&open->entry, ENTRY_ENDED);
    frame_encode(ended, &open->entry);
    return append_log_append(&journal->log, buffer_view(&open->entry));
}

void journal_acknowledge(struct journal *journal, const struct run_id *run)
{
    CLEANUP(buffer_deinit) struct buffer out = {0};
    struct journal_open_run *open = find_open(journal, run);
    if (!open)
        return;
    remove_open(journal, open);
    buffer_add_u8(&out, ENTRY_ACKNOWLEDGED);
    buffer_add(&out, run->b, sizeof run->b);
    append_log_append_buffered(&journal->log, buffer_view(&out));
}

bool journal_compact_if_large(struct journal *journal, int64_t wall_ms)
{
    return journal->log.size_bytes > journal->compact_at_bytes && compact(journal, wall_ms) == 0;
}

int journal_sync(struct journal *journal, int64_t wall_ms)
{
    // If compaction fails, the old file is still valid and is synced instead.
    return journal_compact_if_large(journal, wall_ms) ? 0 : append_log_sync(&journal->log);
}
