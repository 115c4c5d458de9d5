#include "node/core/run/log.h"

#include "node/core/client/answer.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/replication/replication.h"
#include "node/core/run/pattern.h"
#include "node/core/run/runs.h"
#include "node/core/self/outbox.h"
#include "node/core/self/query_id.h"
#include "node/core/self/self.h"
#include "proto/envelope.h"
#include "proto/frame.h"
#include "proto/ledger.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct log_part {
    struct log_part *next;
    uint64_t offset;
    int64_t at_ms;
    uint8_t stream;
    size_t size;
    uint8_t data[LIMIT_LOG_SEGMENT_SIZE_MAX];
};

// They stand in signed records, and are read back from them.
static const char *const NOTES[LOG_SIGN_COUNT] = {"its success pattern was seen",
                                                  "its failure pattern was seen"};

static void write_notes(struct runs *runs, struct log *log);

void log_init(struct log *log, const struct run_id *run, const char *job, uint64_t limit_bytes)
{
    *log = (struct log){.run = *run, .limit_bytes = limit_bytes ? limit_bytes : LIMIT_OUTPUT_SIZE_DEFAULT};
    snprintf(log->job, sizeof log->job, "%s", job);
}

static uint64_t drop_first(struct log *log)
{
    struct log_part *part = log->first;
    uint64_t size = part->size;
    assert(log->waiting_bytes >= size);
    log->first = part->next;
    if (!log->first)
        log->final = NULL;
    log->waiting_bytes -= size;
    free(part);
    return size;
}

void log_deinit(struct log *log)
{
    while (log->first)
        drop_first(log);
    for (enum log_sign sign = 0; sign < LOG_SIGN_COUNT; sign++)
        log_look_for(log, sign, NULL);
}

void log_look_for(struct log *log, enum log_sign sign, const char *text)
{
    pattern_free(log->patterns[sign]);
    log->patterns[sign] = text ? pattern_new(text) : NULL;
}

bool log_has_seen(const struct log *log, enum log_sign sign)
{
    return log->patterns[sign] && log->patterns[sign]->is_seen;
}

static void query_page(struct runs *runs, struct log *log)
{
    log->query = query_id_new(runs->self, QUERY_RUN_LOG);
    const struct effect_query query = {.query = log->query,
                                       .kind = EFFECT_QUERY_SEGMENTS,
                                       .job = "",
                                       .run = log->run,
                                       .from = log->index,
                                       .limit = LOG_PAGE_COUNT};
    outbox_query(&runs->self->outbox, &query);
}

void log_resume(struct runs *runs, struct log *log, const uint64_t taken[2])
{
    memcpy(log->told, taken, sizeof log->told);
    memcpy(log->heard, taken, sizeof log->heard);
    query_page(runs, log);
}

static void resume_note(struct log *log, struct bytes text)
{
    for (size_t sign = 0; sign < LOG_SIGN_COUNT; sign++)
        if (log->patterns[sign] && bytes_equal(text, bytes_of_text(NOTES[sign])))
            log->patterns[sign]->is_seen = log->is_noted[sign] = true;
}

void log_resume_row(struct log *log, const struct ledger_segment *segment)
{
    log->index = segment->index + 1;
    log->last = segment->hash;
    if (segment->stream != 1 && segment->stream != 2) {
        resume_note(log, segment->data);
        return;
    }
    // A jump is a middle that was dropped, most likely of the stream that goes on behind it.
    uint64_t jump = segment->offset > log->resumed_bytes ? segment->offset - log->resumed_bytes : 0;
    log->resumed[segment->stream - 1] += jump + segment->data.size;
    log->written_bytes += segment->data.size;
    log->resumed_bytes = MAX_OF(log->resumed_bytes, segment->offset + segment->data.size);
}

// What is on disk was heard again out of the pipes: cut off from the front of what waits, of each stream.
static void drop_resumed(struct log *log, uint64_t skip[2])
{
    uint64_t offset = log->resumed_bytes;
    struct log_part **link = &log->first;
    log->final = NULL;
    while (*link) {
        struct log_part *part = *link;
        size_t cut = (size_t)MIN_OF(skip[part->stream - 1], (uint64_t)part->size);
        skip[part->stream - 1] -= cut;
        log->waiting_bytes -= cut;
        part->size -= cut;
        memmove(part->data, part->data + cut, part->size);
        part->offset = offset;
        offset += part->size;
        if (part->size) {
            log->final = part;
            link = &part->next;
        } else {
            *link = part->next;
            free(part);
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
        if (log->resumed[i] > log->told[i])
            skip[i] = log->resumed[i] - log->told[i];
        log->flushed[i] = MAX_OF(log->resumed[i], log->told[i]);
        log->heard[i] = MAX_OF(log->heard[i], log->flushed[i]);
        before += log->flushed[i];
    }
    // Out of the pipes and not on disk: it was given up with the process that heard it.
    log->resumed_bytes = MAX_OF(log->resumed_bytes, before);
    drop_resumed(log, skip);
    write_notes(runs, log);
}

static uint64_t head_bytes(const struct log *log)
{
    return MIN_OF((uint64_t)LIMIT_OUTPUT_HEAD_SIZE, log->limit_bytes / 2);
}

// True while everything said so far still fits beside a tail of the head's size.
static bool fits(const struct log *log)
{
    return log->offset == log->written_bytes + log->waiting_bytes &&
           log->offset + head_bytes(log) <= log->limit_bytes;
}

static void write_record(struct runs *runs, struct log *log, const struct ledger_segment *segments,
                         size_t count)
{
    CLEANUP(buffer_deinit) struct buffer body = {0}, envelope = {0};
    ledger_segments_encode(segments, count, &body);
    struct record_id id = envelope_sign(&runs->self->signer, ENVELOPE_SEGMENT, buffer_view(&body), &envelope);
    const struct effect_write write = {.kind = EFFECT_WRITE_SEGMENT,
                                       .class = EFFECT_WRITE_MUST,
                                       .record = id.hash,
                                       .record_kind = ENVELOPE_SEGMENT,
                                       .signer = runs->self->id,
                                       .envelope = buffer_view(&envelope)};
    const char *job = log->job;
    log->ticket = outbox_write(&runs->self->outbox, &write);
    replication_record(runs->ledger, &id.hash, buffer_view(&envelope), &job, 1);
}

void log_flush(struct runs *runs, struct log *log)
{
    assert(!log->query); // where it goes on is known
    log->flushed_ms = runs->self->now_ms;
    while (log->first) {
        struct ledger_segment segments[LOG_RECORD_SEGMENT_COUNT];
        size_t count = 0;
        for (struct log_part *part = log->first; part && count < LOG_RECORD_SEGMENT_COUNT;
             part = part->next) {
            struct ledger_segment *segment = &segments[count++];
            *segment = (struct ledger_segment){.run = log->run,
                                               .index = log->index++,
                                               .previous = log->last,
                                               .offset = part->offset,
                                               .stream = part->stream,
                                               .at_ms = part->at_ms,
                                               .data = bytes_of(part->data, part->size)};
            segment->hash = log->last = ledger_segment_hash(segment);
        }
        write_record(runs, log, segments, count);
        answer_log_grew(runs->answers, segments, count);
        for (size_t i = 0; i < count; i++)
            log->written_bytes += drop_first(log);
    }
    memcpy(log->flushed, log->heard, sizeof log->flushed);
}

// A note takes no room in the output and does not count towards its limit.
static void write_notes(struct runs *runs, struct log *log)
{
    for (enum log_sign sign = 0; !log->query && sign < LOG_SIGN_COUNT; sign++) {
        if (!log_has_seen(log, sign) || log->is_noted[sign])
            continue;
        log_tick(runs, log);
        struct ledger_segment note = {.run = log->run,
                                      .index = log->index++,
                                      .previous = log->last,
                                      .offset = log->first ? log->first->offset : log->offset,
                                      .at_ms = runs->self->wall_ms,
                                      .data = bytes_of_text(NOTES[sign])};
        note.hash = log->last = ledger_segment_hash(&note);
        write_record(runs, log, &note, 1);
        answer_log_grew(runs->answers, &note, 1);
        log->is_noted[sign] = true;
        log->note_ticket = log->ticket;
    }
}

static struct log_part *part_for(struct runs *runs, struct log *log, uint8_t stream)
{
    struct log_part *part = log->final;
    if (part && part->stream == stream && part->size < sizeof part->data &&
        runs->self->wall_ms - part->at_ms < LOG_FLUSH_MS && part->offset + part->size == log->offset)
        return part;
    part = base_alloc(1, sizeof *part);
    *part = (struct log_part){.offset = log->offset, .at_ms = runs->self->wall_ms, .stream = stream};
    if (log->final)
        log->final->next = part;
    else
        log->first = part;
    log->final = part;
    return part;
}

// What was heard before is heard again where a process was replaced; a hole was dropped by others.
static struct bytes hear(struct log *log, const struct event_output *output)
{
    uint64_t *heard = &log->heard[output->stream - 1];
    struct bytes data = output->data;
    uint64_t end = output->position + data.size;
    if (output->position > *heard)
        log->offset += output->position - *heard;
    else
        data = end > *heard ? bytes_of(data.data + (*heard - output->position), (size_t)(end - *heard))
                            : (struct bytes){0};
    *heard = MAX_OF(*heard, end);
    return data;
}

void log_add(struct runs *runs, struct log *log, const struct event_output *output)
{
    struct bytes data = output->data.size ? hear(log, output) : (struct bytes){0};
    while (data.size) {
        struct log_part *part = part_for(runs, log, output->stream);
        size_t taken = MIN_OF(data.size, sizeof part->data - part->size);
        memcpy(part->data + part->size, data.data, taken);
        part->size += taken;
        log->offset += taken;
        log->waiting_bytes += taken;
        data = bytes_of(data.data + taken, data.size - taken);
        if (part->size == sizeof part->data && log_is_waiting(log))
            log_flush(runs, log); // soon, for it fills the pipes until it is durable
        while (log->first != log->final && log->written_bytes + log->waiting_bytes > log->limit_bytes)
            drop_first(log);
    }
    for (size_t sign = 0; output->data.size && sign < LOG_SIGN_COUNT; sign++)
        if (log->patterns[sign])
            pattern_hear(log->patterns[sign], output->stream, output->position, output->data);
    write_notes(runs, log);
}

bool log_is_waiting(const struct log *log)
{
    return log->first && !log->query && (fits(log) || log->written_bytes < head_bytes(log));
}

void log_tick(struct runs *runs, struct log *log)
{
    if (log_is_waiting(log))
        log_flush(runs, log);
}

// Up to where a stream may leave its pipe, as far as patterns go.
static uint64_t searched(const struct runs *runs, const struct log *log, uint8_t stream)
{
    uint64_t until = UINT64_MAX;
    if (log->note_ticket > runs->self->settled_ticket && runs->self->storage != EVENT_STORAGE_FAILED)
        return 0;
    for (size_t sign = 0; sign < LOG_SIGN_COUNT; sign++)
        if (log->patterns[sign])
            until = MIN_OF(until, pattern_needs_from(log->patterns[sign], stream));
    return until;
}

static uint64_t count_kept(const struct runs *runs, const struct log *log, uint64_t kept[2])
{
    bool waits_in_memory = !fits(log) && log->written_bytes >= head_bytes(log);
    bool is_known = !log->query; // what is on disk
    const uint64_t *until = log->told;
    uint64_t count = 0;
    if (is_known && (waits_in_memory || runs->self->storage == EVENT_STORAGE_FAILED))
        until = log->heard;
    else if (is_known && log->ticket <= runs->self->settled_ticket)
        until = log->flushed;
    for (size_t i = 0; i < COUNT_OF(log->told); i++) {
        uint64_t safe = MIN_OF(until[i], searched(runs, log, (uint8_t)(i + 1)));
        kept[i] = MAX_OF(safe, log->told[i]);
        count += kept[i] - log->told[i];
    }
    return count;
}

bool log_has_kept(const struct runs *runs, const struct log *log)
{
    uint64_t kept[2];
    return count_kept(runs, log, kept) > 0;
}

void log_release(struct runs *runs, struct log *log, uint64_t least_bytes)
{
    struct frame frame = {.kind = FRAME_KEPT, .run = log->run};
    if (count_kept(runs, log, frame.taken) < least_bytes)
        return;
    memcpy(log->told, frame.taken, sizeof log->told);
    outbox_frame(&runs->self->outbox, &frame);
}
