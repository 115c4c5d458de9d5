// message_takeover.c - encodes and decodes the request for a takeover, and the promise that answers it.
#include "proto/peer/message.h"

#include "proto/peer/message_layout.h"

enum {
    TAKEOVER_JOB_SIZE_MIN = 4 + 3 + 8 + 8 + 8 + 1 + 4 + 4,
    PROMISE_JOB_SIZE_MIN = 4 + 3 + 8 + 8 + 8 + 2 * NODE_ID_SIZE + 4 + 4 + 8 + 8 + 4,
    OPEN_SIZE = 8 + 2 + 8 + 8,
    CURSOR_SIZE = 8 + 2 + 8 + 1,
};

static void takeover_job(struct wire *wire, struct arena *arena, void *item)
{
    struct message_takeover_job *job = item;
    (void)arena;
    layout_job_name(wire, job->job);
    WIRE_NUMBER(wire, job->incarnation, 8);
    WIRE_NUMBER(wire, job->epoch_number, 8);
    WIRE_NUMBER(wire, job->decided_ms, 8);
    WIRE_NUMBER(wire, job->open_count, 1);
    wire_check(wire, job->open_count <= COUNT_OF(job->open));
    for (size_t i = 0; !wire->failed && i < job->open_count; i++) {
        WIRE_NUMBER(wire, job->open[i].first_ms, 8);
        WIRE_NUMBER(wire, job->open[i].last_ms, 8);
    }
    wire_blob(wire, &job->open_causes, 4);
    wire_blob(wire, &job->finished, 4);
    wire_check(wire, job->open_causes.size % HASH_SIZE == 0 &&
                         job->open_causes.size / HASH_SIZE <= MESSAGE_OPEN_CAUSE_MAX);
    wire_check(wire, job->finished.size % 8 == 0 && job->finished.size / 8 <= MESSAGE_FINISHED_MAX);
}

int message_takeover_decode(struct bytes body, struct arena *arena, struct message_takeover *ret)
{
    struct wire wire = wire_reading(body);
    struct message_takeover takeover = {0};
    const struct list list =
        LIST(takeover.jobs, takeover.count, TAKEOVER_JOB_SIZE_MIN, MESSAGE_LIST_MAX, takeover_job);
    layout_transcode_list(&wire, arena, &list);
    if (!wire_is_valid(&wire) || !takeover.count)
        return MESSAGE_MALFORMED;
    *ret = takeover;
    return 0;
}

size_t message_takeover_encode(const struct message_takeover_job *jobs, size_t count, struct buffer *out)
{
    return layout_write_list(out, &(struct list)LIST(jobs, count, 0, 0, takeover_job));
}

static void cursor(struct wire *wire, struct arena *arena, void *item)
{
    struct message_cursor *cursor = item;
    (void)arena;
    WIRE_NUMBER(wire, cursor->schedule_version, 8);
    WIRE_NUMBER(wire, cursor->trigger, 2);
    WIRE_NUMBER(wire, cursor->decided_ms, 8);
    bool has_local_time = cursor->local_ms != 0;
    wire_bool(wire, &has_local_time);
    if (!has_local_time)
        return;
    WIRE_NUMBER(wire, cursor->claimed_ms, 8);
    WIRE_NUMBER(wire, cursor->local_ms, 8);
}

static void open_range(struct wire *wire, struct arena *arena, void *item)
{
    struct message_open *open = item;
    (void)arena;
    WIRE_NUMBER(wire, open->schedule_version, 8);
    WIRE_NUMBER(wire, open->trigger, 2);
    WIRE_NUMBER(wire, open->due.first_ms, 8);
    WIRE_NUMBER(wire, open->due.last_ms, 8);
    wire_check(wire, open->due.first_ms > 0 && open->due.first_ms <= open->due.last_ms &&
                         open->due.last_ms <= LIMIT_WALL_MS_MAX);
}

static void promise_job(struct wire *wire, struct arena *arena, void *item)
{
    struct message_promise_job *job = item;
    const struct list cursors =
        LIST(job->cursors, job->cursor_count, CURSOR_SIZE, LIMIT_TRIGGER_COUNT_MAX, cursor);
    const struct list running =
        LIST(job->running, job->running_count, RUN_ID_SIZE, LIMIT_RUNNING_COUNT_MAX, layout_run_id);
    layout_job_name(wire, job->job);
    WIRE_NUMBER(wire, job->incarnation, 8);
    WIRE_NUMBER(wire, job->request_epoch, 8);
    WIRE_NUMBER(wire, job->epoch_number, 8);
    WIRE_BYTES(wire, job->epoch_node.b);
    WIRE_BYTES(wire, job->previous_owner.b);
    layout_transcode_list(wire, arena, &cursors);
    layout_transcode_list(wire, arena, &running);
    WIRE_NUMBER(wire, job->evidence.horizon_age_ms, 8);
    WIRE_NUMBER(wire, job->evidence.lost_age_ms, 8);
    layout_transcode_list(
        wire, arena, &(struct list)LIST(job->open, job->open_count, OPEN_SIZE, MESSAGE_OPEN_MAX, open_range));
}

int message_promise_decode(struct bytes body, struct arena *arena, struct message_promise *ret)
{
    struct wire wire = wire_reading(body);
    struct message_promise promise = {0};
    const struct list list =
        LIST(promise.jobs, promise.count, PROMISE_JOB_SIZE_MIN, MESSAGE_LIST_MAX, promise_job);
    layout_transcode_list(&wire, arena, &list);
    if (!wire_is_valid(&wire) || !promise.count)
        return MESSAGE_MALFORMED;
    const bool has_marks = wire.reader.rest.size >= promise.count * 2 * sizeof(uint64_t);
    for (size_t i = 0; i < promise.count; i++) {
        promise.jobs[i].low_water_ms = has_marks ? (int64_t)reader_u64(&wire.reader) : 0;
        promise.jobs[i].gap_ms = has_marks ? (int64_t)reader_u64(&wire.reader) : 0;
    }
    *ret = promise;
    return 0;
}

size_t message_promise_encode(const struct message_promise_job *jobs, size_t count, struct buffer *out)
{
    struct list list = LIST(jobs, count, 0, 0, promise_job);
    list.trailer_size = 2 * sizeof(uint64_t);
    const size_t written = layout_write_list(out, &list);
    bool has_marks = false;
    for (size_t i = 0; i < written; i++)
        has_marks |= jobs[i].low_water_ms || jobs[i].gap_ms;
    for (size_t i = 0; has_marks && i < written; i++) {
        buffer_add_u64(out, (uint64_t)jobs[i].low_water_ms);
        buffer_add_u64(out, (uint64_t)jobs[i].gap_ms);
    }
    return written;
}
