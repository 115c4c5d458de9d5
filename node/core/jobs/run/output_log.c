#include "node/core/jobs/run/output_log.h"

#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/replication/replication.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/jobs/run/output_pattern.h"
#include "node/ledger/occurrence_id.h"
#include "proto/base/sorted_array.h"
#include "proto/local/runner_frame.h"
#include "proto/reason/reason.h"
#include "proto/record/features.h"
#include "proto/record/ledger_records.h"
#include "proto/record/signed_envelope.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { GROUP_SEGMENT_COUNT = ENVELOPE_GROUP_COUNT * LOG_RECORD_SEGMENT_COUNT };

struct log_chunk {
    struct log_chunk *next;
    uint64_t offset;
    int64_t at_ms;
    uint8_t stream;
    uint64_t stream_end;
    struct buffer data; // owned
};

struct log_block {  // consecutive segments that leave the window together
    uint32_t index; // of the first
    uint64_t size_bytes;
};

struct log_record {
    struct hash id;
    uint64_t ticket;        // of its disk write
    struct buffer envelope; // owned
};

// The encoded reason codes that are written to the run's log when its success or failure pattern matches.
static const char *const NOTES[LOG_MARKER_COUNT] = {REASON_CONST(SUCCESS_PATTERN_FOUND),
                                                    REASON_CONST(FAILURE_PATTERN_FOUND)};

static void write_note(struct runs *runs, struct log *log, const char *reason);
static void write_notes(struct runs *runs, struct log *log);

void log_init(struct log *log, const struct run_id *run, const char *job, uint64_t limit_bytes)
{
    *log = (struct log){.run = *run, .limit_bytes = limit_bytes ? limit_bytes : LIMIT_OUTPUT_SIZE_DEFAULT};
    snprintf(log->job, sizeof log->job, "%s", job);
}

static void drop_chunk(struct log *log, struct log_chunk **link)
{
    struct log_chunk *chunk = *link;
    assert(log->waiting_bytes >= chunk->data.size);
    *link = chunk->next;
    if (!log->first)
        log->final = NULL;
    log->waiting_bytes -= chunk->data.size;
    log->waiting_count--;
    buffer_deinit(&chunk->data);
    free(chunk);
}

void log_deinit(struct log *log)
{
    while (log->first)
        drop_chunk(log, &log->first);
    for (size_t i = 0; i < log->unsent_count; i++)
        buffer_deinit(&log->unsent[i].envelope);
    free(log->unsent);
    free(log->blocks);
    for (enum log_marker marker = 0; marker < LOG_MARKER_COUNT; marker++)
        log_set_pattern(log, marker, NULL);
}

void log_set_pattern(struct log *log, enum log_marker marker, const char *text)
{
    pattern_free(log->patterns[marker]);
    log->patterns[marker] = text ? pattern_new(text) : NULL;
}

bool log_has_match(const struct log *log, enum log_marker marker)
{
    return log->patterns[marker] && log->patterns[marker]->is_seen;
}

// --- the window ---

static uint64_t head_bytes(const struct log *log)
{
    return MIN_OF((uint64_t)LIMIT_OUTPUT_HEAD_SIZE, log->limit_bytes / 2);
}

// Counts a segment of output towards the head or the window.
static void keep_segment(struct log *log, const struct ledger_segment *segment)
{
    log->kept_bytes += segment->data.size;
    if (!log->cut.until && segment->offset < head_bytes(log)) {
        log->cut.from = segment->index + 1;
        return;
    }
    if (!log->block_count ||
        log->blocks[log->block_count - 1].size_bytes >= log->limit_bytes / LOG_BLOCK_COUNT)
        *APPEND(log->blocks, log->block_count, log->block_capacity) =
            (struct log_block){.index = segment->index};
    log->blocks[log->block_count - 1].size_bytes += segment->data.size;
}

// Cuts the oldest blocks that exceed the limit, and says so in the newest segment.
static void slide_window(struct log *log, struct ledger_segment *newest)
{
    while (log->kept_bytes > log->limit_bytes && log->block_count > 1) {
        log->kept_bytes -= log->blocks[0].size_bytes;
        SORTED_REMOVE(log->blocks, log->block_count, 0);
        log->cut.until = log->blocks[0].index;
        newest->cut = log->cut;
        for (size_t marker = 0; marker < LOG_MARKER_COUNT; marker++)
            newest->matches |= (uint32_t)log->is_noted[marker] << marker;
    }
}

// Returns the name of a replica that ignores cuts, or NULL. It would keep all output and offer it to the
// others again and again, so the window stands still until it is upgraded.
static const char *find_old_replica(const struct runs *runs, const struct log *log)
{
    struct owner_rank rank = {0};
    (void)replication_find_replicas(runs->ledger, log->job, &rank);
    for (size_t i = 0; i < rank.count; i++) {
        if (fleet_lacks_feature(runs->jobs->fleet, &rank.nodes[i], FEATURES_OUTPUT_WINDOW))
            return fleet_node_name(runs->jobs->fleet, &rank.nodes[i]);
    }
    return NULL;
}

// Returns true if output is buffered, and begins with a chunk that exceeds the limit.
static bool is_paced(const struct log *log)
{
    return log->first && !log->query && log->first->offset + log->first->data.size > log->limit_bytes;
}

// Returns what it costs to write all buffered output.
static struct rate rate_of(const struct log *log)
{
    const uint64_t burst_us = LOG_TURNOVER_S * UINT64_C(1000000);
    const uint64_t size = log->waiting_bytes + log->waiting_count * LOG_SEGMENT_COST_BYTES;
    return (struct rate){size * burst_us / MAX_OF(log->limit_bytes, (uint64_t)LIMIT_OUTPUT_SIZE_DEFAULT),
                         burst_us};
}

// --- resuming ---

static void query_page(struct runs *runs, struct log *log)
{
    const struct effect_query query = {
        .kind = EFFECT_QUERY_SEGMENTS, .run = log->run, .from = log->index, .limit = LOG_PAGE_COUNT};
    log->query = disk_read_start(runs->self, &query, runs->log_read);
}

void log_resume(struct runs *runs, struct log *log, const uint64_t consumed[2])
{
    memcpy(log->released, consumed, sizeof log->released);
    memcpy(log->received, consumed, sizeof log->received);
    query_page(runs, log);
}

static void resume_matches(struct log *log, const struct ledger_segment *segment)
{
    for (size_t marker = 0; marker < LOG_MARKER_COUNT; marker++) {
        const bool is_note = !segment->stream && bytes_equal(segment->data, bytes_of_text(NOTES[marker]));
        if (log->patterns[marker] && (is_note || segment->matches >> marker & 1))
            log->patterns[marker]->is_seen = log->is_noted[marker] = true;
    }
}

void log_resume_row(struct log *log, const struct ledger_segment *segment)
{
    log->index = segment->index + 1;
    log->last = segment->hash;
    resume_matches(log, segment);
    if (!segment->stream)
        return;
    if (segment->cut.until)
        log->cut = segment->cut;
    keep_segment(log, segment);
    // Without `stream_end`, output that was dropped before the segment counts against the segment's stream,
    // which is its most likely source.
    uint64_t *own = &log->resumed[segment->stream - 1], *other = &log->resumed[2 - segment->stream];
    log->resumed_bytes = MAX_OF(log->resumed_bytes, segment->offset + segment->data.size);
    *own = segment->stream_end ? segment->stream_end : log->resumed_bytes - *other;
    *other = log->resumed_bytes - *own;
}

// Removes the first skip[i] buffered bytes of stream i (stdout or stderr). These bytes were read again from
// the pipes after a restart, but are already on disk.
static void drop_resumed(struct log *log, uint64_t skip[2])
{
    uint64_t offset = log->resumed_bytes;
    struct log_chunk **link = &log->first;
    log->final = NULL;
    while (*link) {
        struct log_chunk *chunk = *link;
        size_t cut = (size_t)MIN_OF(skip[chunk->stream - 1], (uint64_t)chunk->data.size);
        skip[chunk->stream - 1] -= cut;
        log->waiting_bytes -= cut;
        buffer_drop_front(&chunk->data, cut);
        chunk->offset = offset;
        offset += chunk->data.size;
        if (chunk->data.size) {
            log->final = chunk;
            link = &chunk->next;
        } else {
            drop_chunk(log, link);
        }
    }
    log->offset = offset;
}

void log_resume_done(struct runs *runs, struct log *log, bool more)
{
    log->query = 0;
    if (more) {
        query_page(runs, log);
        return;
    }
    uint64_t skip[2] = {0}, before = 0;
    for (size_t i = 0; i < COUNT_OF(skip); i++) {
        if (log->resumed[i] > log->released[i])
            skip[i] = log->resumed[i] - log->released[i];
        log->flushed[i] = MAX_OF(log->resumed[i], log->released[i]);
        log->received[i] = MAX_OF(log->received[i], log->flushed[i]);
        before += log->flushed[i];
    }
    // Output that was read from the pipes but is not on disk was lost when the previous network process
    // ended.
    const bool has_lost = before > log->resumed_bytes;
    log->resumed_bytes = MAX_OF(log->resumed_bytes, before);
    drop_resumed(log, skip);
    if (has_lost)
        write_note(runs, log, REASON_CONST(OUTPUT_LOST_IN_RESTART));
    write_notes(runs, log);
}

// --- writing ---

// Sends the replicas the records whose disk writes have a ticket up to `ticket`.
static void send_records(struct runs *runs, struct log *log, uint64_t ticket)
{
    const char *job = log->job;
    size_t kept = 0;
    for (size_t i = 0; i < log->unsent_count; i++) {
        struct log_record *record = &log->unsent[i];
        if (record->ticket > ticket) {
            log->unsent[kept++] = *record;
            continue;
        }
        replication_record(runs->ledger, &record->id, buffer_view(&record->envelope), &job, 1);
        buffer_deinit(&record->envelope);
    }
    log->unsent_count = kept;
}

void log_settled(struct runs *runs, struct log *log)
{
    // If the local disk has failed, the replicas get the only copies.
    send_records(runs, log,
                 runs->self->storage == EVENT_STORAGE_FAILED ? UINT64_MAX : runs->self->settled_ticket);
}

void log_finish(struct runs *runs, struct log *log)
{
    log_flush(runs, log);
    send_records(runs, log, UINT64_MAX);
}

// Adds what peers need to verify that a worker's output belongs to its own run.
static void prove_run(struct log *log, struct ledger_segment *segment)
{
    const struct run *run = CONTAINER_OF(log, struct run, log);
    const struct ledger_occurrence occurrence = attempts_occurrence(run->job, run->incarnation, &run->key);
    segment->occurrence = occurrence_id_of(&occurrence).hash;
    segment->generation = run->start.generation;
    segment->attempt = run->attempt;
}

static bool is_bulk(const struct log *log)
{
    return log->waiting_bytes >= LIMIT_LOG_SEGMENT_SIZE_MAX &&
           MIN_OF(log->offset, log->limit_bytes) > LIMIT_OUTPUT_SIZE_DEFAULT;
}

// Returns true if all peers can verify output that is signed in groups. Any of them may come to read it.
static bool may_sign_groups(const struct runs *runs)
{
    const struct fleet *fleet = runs->jobs->fleet;
    for (const struct directory_node *node = NULL; (node = directory_next(&runs->self->directory, node));) {
        if (node->is_worker || node->is_revoked)
            continue;
        const struct features *features = fleet_features(fleet, &node->id);
        if (!features || !features_has(features, FEATURES_TREES))
            return false;
    }
    return true;
}

// Signs and writes up to GROUP_SEGMENT_COUNT segments.
static void write_records(struct runs *runs, struct log *log, struct ledger_segment *segments, size_t count)
{
    struct buffer records[ENVELOPE_GROUP_COUNT] = {0};
    struct envelope_draft drafts[ENVELOPE_GROUP_COUNT];
    size_t record_count = 0;
    for (size_t i = 0; i < count && fleet_is_worker(runs->jobs->fleet, &runs->self->id); i++)
        prove_run(log, &segments[i]);
    for (size_t at = 0; at < count; at += LOG_RECORD_SEGMENT_COUNT) {
        struct buffer *record = &records[record_count];
        ledger_segments_encode(segments + at, MIN_OF(count - at, (size_t)LOG_RECORD_SEGMENT_COUNT), record);
        drafts[record_count++] = (struct envelope_draft){.kind = ENVELOPE_SEGMENT, .record = record};
    }
    const bool is_group = is_bulk(log) && may_sign_groups(runs);
    if (is_group)
        envelope_sign_group(&runs->self->signer, drafts, record_count);
    for (size_t i = 0; i < record_count; i++) {
        if (!is_group)
            envelope_sign_all(&runs->self->signer, &drafts[i], 1);
        const struct effect_write write = {.kind = EFFECT_WRITE_SEGMENT,
                                           .class = EFFECT_WRITE_MUST,
                                           .record = drafts[i].id.hash,
                                           .record_kind = ENVELOPE_SEGMENT,
                                           .signer = runs->self->id,
                                           .envelope = buffer_view(&records[i])};
        log->ticket = outbox_write(&runs->self->outbox, &write);
        *APPEND(log->unsent, log->unsent_count, log->unsent_capacity) =
            (struct log_record){.id = write.record, .ticket = log->ticket, .envelope = records[i]};
    }
    log_settled(runs, log);
}

void log_flush(struct runs *runs, struct log *log)
{
    assert(!log->query); // the segments stored before a restart must have been read from disk by now
    log->flushed_ms = runs->self->now_ms;
    const bool may_slide = log->offset > log->limit_bytes && !find_old_replica(runs, log);
    while (log->first) {
        struct ledger_segment segments[GROUP_SEGMENT_COUNT];
        size_t count = 0;
        for (struct log_chunk *chunk = log->first; chunk && count < GROUP_SEGMENT_COUNT;
             chunk = chunk->next) {
            struct ledger_segment *segment = &segments[count++];
            *segment = (struct ledger_segment){.run = log->run,
                                               .index = log->index++,
                                               .previous = log->last,
                                               .offset = chunk->offset,
                                               .stream = chunk->stream,
                                               .at_ms = chunk->at_ms,
                                               .data = buffer_view(&chunk->data)};
            keep_segment(log, segment);
            segment->stream_end = segment->index < log->cut.from ? 0 : chunk->stream_end;
            if (may_slide)
                slide_window(log, segment);
            segment->hash = log->last = ledger_segment_hash(segment);
        }
        write_records(runs, log, segments, count);
        for (size_t i = 0; i < count; i++) // a follower may fall behind after any of them
            answer_log_grew(runs->answers, &segments[i], 1);
        for (size_t i = 0; i < count; i++)
            drop_chunk(log, &log->first);
    }
    memcpy(log->flushed, log->received, sizeof log->flushed);
}

// Adds a packed reason to the chain. A note is not output, so it does not advance the offset or count towards
// the size limit.
static void write_note(struct runs *runs, struct log *log, const char *reason)
{
    struct ledger_segment note = {.run = log->run,
                                  .index = log->index++,
                                  .previous = log->last,
                                  .offset = log->first ? log->first->offset : log->offset,
                                  .at_ms = runs->self->wall_ms,
                                  .data = bytes_of_text(reason)};
    note.hash = log->last = ledger_segment_hash(&note);
    write_records(runs, log, &note, 1);
    answer_log_grew(runs->answers, &note, 1);
}

// Records in the log that the success or failure pattern has matched, once per pattern.
static void write_notes(struct runs *runs, struct log *log)
{
    for (enum log_marker marker = 0; !log->query && marker < LOG_MARKER_COUNT; marker++) {
        if (!log_has_match(log, marker) || log->is_noted[marker])
            continue;
        log_save(runs, log);
        write_note(runs, log, NOTES[marker]);
        log->is_noted[marker] = true;
        log->note_ticket = log->ticket;
    }
}

// A small limit gets small chunks, because it is kept by dropping whole ones.
static size_t chunk_size_max(const struct log *log)
{
    return (size_t)MIN_OF(MAX_OF(log->limit_bytes / 8, (uint64_t)LOG_SEGMENT_COST_BYTES),
                          (uint64_t)LIMIT_LOG_SEGMENT_SIZE_MAX);
}

static struct log_chunk *chunk_for(struct runs *runs, struct log *log, uint8_t stream)
{
    struct log_chunk *chunk = log->final;
    if (chunk && chunk->stream == stream && chunk->data.size < chunk_size_max(log) &&
        runs->self->wall_ms - chunk->at_ms < LOG_FLUSH_MS && chunk->offset + chunk->data.size == log->offset)
        return chunk;
    chunk = base_alloc(1, sizeof *chunk);
    log->waiting_count++;
    *chunk = (struct log_chunk){.offset = log->offset, .at_ms = runs->self->wall_ms, .stream = stream};
    if (log->final)
        log->final->next = chunk;
    else
        log->first = chunk;
    log->final = chunk;
    return chunk;
}

// Returns the part of `output` that has not been received before; the same data can arrive twice after a
// process restart. If bytes are missing before `output`, they are counted as dropped.
static struct bytes skip_duplicate(struct log *log, const struct event_output *output)
{
    uint64_t *received = &log->received[output->stream - 1];
    struct bytes data = output->data;
    uint64_t end = output->position + data.size;
    if (output->position > *received)
        log->offset += output->position - *received;
    else
        data = end > *received
                   ? bytes_of(data.data + (*received - output->position), (size_t)(end - *received))
                   : (struct bytes){0};
    *received = MAX_OF(*received, end);
    return data;
}

// Returns true if the buffered chunks should wait for another one from the `size` bytes that follow them.
static bool extends_group(const struct log *log, size_t size)
{
    return is_bulk(log) && log->waiting_count < GROUP_SEGMENT_COUNT && size >= LIMIT_LOG_SEGMENT_SIZE_MAX &&
           log->offset + LIMIT_LOG_SEGMENT_SIZE_MAX <= log->limit_bytes;
}

void log_add(struct runs *runs, struct log *log, const struct event_output *output)
{
    struct bytes data = output->data.size ? skip_duplicate(log, output) : (struct bytes){0};
    const uint64_t waiting_max = MIN_OF(log->limit_bytes - head_bytes(log), (uint64_t)LOG_WAITING_BYTES_MAX);
    while (data.size) {
        struct log_chunk *chunk = chunk_for(runs, log, output->stream);
        size_t size = MIN_OF(data.size, chunk_size_max(log) - chunk->data.size);
        buffer_add(&chunk->data, data.data, size);
        log->offset += size;
        log->waiting_bytes += size;
        data = bytes_of(data.data + size, data.size - size);
        chunk->stream_end = log->received[output->stream - 1] - data.size;
        if (chunk->data.size == chunk_size_max(log) && !log_save_ms(runs, log) &&
            !extends_group(log, data.size)) {
            log_flush(runs, log); // flush early: the data occupies the pipe until it is durable
            log->flushed[output->stream - 1] -= data.size;
        }
        while (is_paced(log) && log->first != log->final && log->waiting_bytes > waiting_max)
            drop_chunk(log, &log->first);
    }
    for (size_t marker = 0; output->data.size && marker < LOG_MARKER_COUNT; marker++)
        if (log->patterns[marker])
            pattern_feed(log->patterns[marker], output->stream, output->position, output->data);
    write_notes(runs, log);
}

uint64_t log_save_ms(const struct runs *runs, const struct log *log)
{
    if (!is_paced(log))
        return log->first && !log->query ? 0 : UINT64_MAX;
    return log->flushed_ms +
           (rate_limiter_allows(&log->pace, runs->self->now_ms, rate_of(log)) ? LOG_PACE_MS : LOG_FLOOD_MS);
}

static void flush_paced(struct runs *runs, struct log *log)
{
    const char *old_replica = find_old_replica(runs, log);
    if (old_replica && !log->is_held)
        write_note(runs, log, reason_make(REASON_OUTPUT_HELD, old_replica).packed);
    log->is_held = old_replica != NULL;
    log->flushed_ms = runs->self->now_ms;
    if (log->is_held)
        return;
    while (log->first != log->final && !rate_limiter_allows(&log->pace, runs->self->now_ms, rate_of(log)))
        drop_chunk(log, &log->first);
    rate_limiter_charge(&log->pace, runs->self->now_ms, rate_of(log).cost_us);
    log_flush(runs, log);
}

void log_save(struct runs *runs, struct log *log)
{
    if (log_save_ms(runs, log) <= runs->self->now_ms)
        (is_paced(log) ? flush_paced : log_flush)(runs, log);
    log_settled(runs, log); // the disk may have failed meanwhile
}

// --- releasing ---

// Returns the position in the stream up to which the search for the success and failure patterns is finished.
// Later bytes must stay in the pipe, so that a restarted process can search them again.
static uint64_t matched_until(const struct runs *runs, const struct log *log, uint8_t stream)
{
    uint64_t until = UINT64_MAX;
    if (log->note_ticket > runs->self->settled_ticket && runs->self->storage != EVENT_STORAGE_FAILED)
        return 0;
    for (size_t marker = 0; marker < LOG_MARKER_COUNT; marker++)
        if (log->patterns[marker])
            until = MIN_OF(until, pattern_needs_from(log->patterns[marker], stream));
    return until;
}

static uint64_t count_releasable(const struct runs *runs, const struct log *log, uint64_t kept[2])
{
    const uint64_t unwritten_bytes = log->received[0] + log->received[1] - log->flushed[0] - log->flushed[1];
    bool waits_in_memory = is_paced(log) && unwritten_bytes >= LOG_PIPE_BYTES;
    bool is_loaded = !log->query; // the output stored before a restart has been read back
    const uint64_t *until = log->released;
    uint64_t count = 0;
    if (is_loaded && (waits_in_memory || runs->self->storage == EVENT_STORAGE_FAILED))
        until = log->received;
    else if (is_loaded && log->ticket <= runs->self->settled_ticket)
        until = log->flushed;
    for (size_t i = 0; i < COUNT_OF(log->released); i++) {
        uint64_t safe = MIN_OF(until[i], matched_until(runs, log, (uint8_t)(i + 1)));
        kept[i] = MAX_OF(safe, log->released[i]);
        count += kept[i] - log->released[i];
    }
    return count;
}

bool log_can_release(const struct runs *runs, const struct log *log)
{
    uint64_t kept[2];
    return count_releasable(runs, log, kept) > 0;
}

void log_release(struct runs *runs, struct log *log, uint64_t min_bytes)
{
    struct frame frame = {.kind = FRAME_SAVED, .run = log->run};
    if (count_releasable(runs, log, frame.consumed) < min_bytes)
        return;
    memcpy(log->released, frame.consumed, sizeof log->released);
    outbox_frame(&runs->self->outbox, &frame);
}
