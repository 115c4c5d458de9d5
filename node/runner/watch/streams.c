#include "node/runner/watch/streams.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/ledger/occurrence_id.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/os/process_log.h"
#include "proto/base/backoff.h"
#include "proto/base/sorted_array.h"
#include "proto/base/time_units.h"

enum {
    BURST_MS = 10 * 60 * 1000,   // a burst may use this much of the hourly rate in advance
    WARNING_MS = 15 * 60 * 1000, // how long an overlong line stays in the status; alerts wait 10 minutes
    DROP_PERIOD_MS = 10 * 1000,  // between two records of dropped lines
};

// --- the number of waiting lines on disk ---

struct count_file {
    char name[sizeof "stream-" + 2 * HASH_SIZE];
};

static const struct backoff REOFFER = {250, 64000};

static struct count_file count_file_of(const struct streams_item *item)
{
    struct count_file file = {"stream-"};
    const struct hash job = job_hash_of(item->job, item->incarnation);
    hex_encode(job.b, HASH_SIZE, file.name + strlen(file.name));
    return file;
}

static void save_count(const struct streams *streams, struct streams_item *item, uint32_t count)
{
    if (count == item->saved_count)
        return;
    item->saved_count = count;
    if (!count) {
        unlinkat(streams->dir->runner, count_file_of(item).name, 0);
        return;
    }
    int fd = openat(streams->dir->runner, count_file_of(item).name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd >= 0)
        dprintf(fd, "%10u\n", (unsigned)count);
    file_close_fd(&fd);
}

static void load_count(const struct streams *streams, struct streams_item *item)
{
    char text[16] = "";
    file_read_text(streams->dir->runner, count_file_of(item).name, 0, text, sizeof text);
    item->command.lost_count = item->saved_count = (uint32_t)strtoul(text, NULL, 10);
}

// --- streams ---

struct streams_item *streams_add(struct streams *streams)
{
    struct streams_item *item = base_alloc(1, sizeof *item);
    stream_command_init(&item->command, item->job, streams->ready);
    *APPEND(streams->items, streams->count, streams->capacity) = item;
    return item;
}

static bool has_unstarted(const struct streams_item *item)
{
    return item->open_count && !item->open[item->open_count - 1].has_started;
}

void streams_discard_lines(struct streams_item *item)
{
    stream_command_discard(&item->command);
    item->command.lost_count += has_unstarted(item);
    while (item->open_count)
        buffer_deinit(&item->open[--item->open_count].text);
}

static void remove_item(struct streams *streams, size_t at)
{
    struct streams_item *item = streams->items[at];
    streams_discard_lines(item);
    if (item->command.lost_count)
        process_log(EFFECT_WARNING, "job %s: %s", item->job,
                    reason_text(reason_make(REASON_STREAM_LINES_LOST, item->command.lost_count).packed).text);
    save_count(streams, item, item->state == STREAMS_DELETED ? 0 : item->command.lost_count);
    stream_command_deinit(&item->command);
    free(item->open);
    free(item);
    SORTED_REMOVE(streams->items, streams->count, at);
}

void streams_deinit(struct streams *streams)
{
    while (streams->count)
        remove_item(streams, streams->count - 1);
    free(streams->items);
    *streams = (struct streams){0};
}

static struct streams_item *find_item(const struct streams *streams, const struct definition *definition)
{
    char job[NAME_JOB_SIZE];
    name_join_job(definition->namespace_name, definition->name, job);
    for (size_t i = 0; i < streams->count; i++)
        if (streams->items[i]->incarnation == definition->incarnation &&
            strcmp(streams->items[i]->job, job) == 0)
            return streams->items[i];
    return NULL;
}

bool streams_register(struct streams *streams, struct verified_records *verified, const struct hash *id)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct definition definition;
    if (!definition_cache_decode(&verified->definitions, id, &arena, &definition) ||
        !definition_find_stream(&definition) || !rollback_has_definition(&verified->rollback, id))
        return false;
    struct streams_item *item = find_item(streams, &definition);
    if (!item) {
        item = streams_add(streams);
        name_join_job(definition.namespace_name, definition.name, item->job);
        item->incarnation = definition.incarnation;
        load_count(streams, item);
    }
    item->is_reported = false; // the network process may have restarted and lost the status
    return true;
}

void streams_enable(struct streams_item *item, uint32_t rate)
{
    if (rate != item->rate)
        item->limiter = (struct rate_limiter){0};
    item->rate = rate;
    item->state = STREAMS_ENABLED;
    item->refusal[0] = '\0';
}

void streams_disable(struct streams_item *item, enum streams_state state, const char *refusal)
{
    item->state = state;
    item->offer_ms = item->return_count = 0;
    reason_copy(item->refusal, sizeof item->refusal, refusal);
    stream_command_stop(&item->command);
}

// --- lines ---

static struct frame frame_of(const struct streams_item *item, enum frame_kind kind)
{
    return (struct frame){
        .kind = kind,
        .start = {
            .definition = item->definition, .trigger = item->trigger, .cause = FRAME_FILE, .attempt = 1}};
}

static void offer(struct streams *streams, const struct streams_item *item, const struct streams_line *line)
{
    struct frame frame = frame_of(item, FRAME_FILE_CHANGED);
    frame.start.cause_record = line->token;
    frame.batch = line->is_cancelled  ? FRAME_BATCH_CANCELLED
                  : line->has_started ? FRAME_BATCH_STARTED
                                      : FRAME_BATCH_WAITING;
    snprintf(frame.file_change, sizeof frame.file_change, "line");
    child_send(streams->child, &frame);
}

void streams_advance(struct streams *streams, uint64_t now_ms)
{
    for (size_t i = 0; i < streams->count; i++) {
        struct streams_item *item = streams->items[i];
        if (item->state != STREAMS_ENABLED || !item->command.line_count || has_unstarted(item) ||
            item->open_count >= STREAMS_OPEN_COUNT_MAX)
            continue;
        const uint64_t cost_us =
            (uint64_t)HOUR_MS / item->rate * 1000; // may exceed the burst, so one line more fits
        if (!rate_limiter_consume(&item->limiter, now_ms,
                                  (struct rate){cost_us, BURST_MS * 1000ULL + cost_us - 1})) {
            item->is_rate_limited = true;
            continue;
        }
        item->offer_ms = item->return_count = 0;
        struct streams_line *line = APPEND(item->open, item->open_count, item->open_capacity);
        *line = (struct streams_line){.wall_ms = clock_wall_ms(),
                                      .read_ms = stream_command_read_ms(&item->command)};
        clock_entropy(line->token.b, sizeof line->token.b);
        stream_command_pop(&item->command, &line->text);
        offer(streams, item, line);
    }
}

static struct streams_line *find_line(const struct streams_item *item, const struct hash *token)
{
    return FIND_BY(item->open, item->open_count, token, token);
}

const struct streams_line *streams_find_line(const struct streams *streams,
                                             const struct definition *definition, const struct hash *token)
{
    const struct streams_item *item = find_item(streams, definition);
    return item ? find_line(item, token) : NULL;
}

void streams_mark_started(struct streams *streams, const struct hash *token)
{
    for (size_t i = 0; i < streams->count; i++) {
        struct streams_line *line = find_line(streams->items[i], token);
        if (line)
            line->has_started = true;
    }
}

void streams_settle(struct streams *streams, const struct hash *token, bool is_handled, uint64_t now_ms)
{
    for (size_t i = 0; i < streams->count; i++) {
        struct streams_item *item = streams->items[i];
        struct streams_line *line = find_line(item, token);
        if (hash_equal(&item->drop_token, token))
            item->drop_token = (struct hash){{0}};
        if (line && (is_handled || line->has_started)) {
            buffer_deinit(&line->text);
            SORTED_REMOVE(item->open, item->open_count, (size_t)(line - item->open));
        } else if (line) {
            clock_entropy(line->token.b, sizeof line->token.b);
            item->offer_ms = now_ms + backoff_after_ms(&REOFFER, item->return_count);
            item->return_count++;
        }
    }
}

void streams_cancel(struct streams *streams, struct bytes job, int64_t until_ms)
{
    for (size_t i = 0; i < streams->count; i++) {
        struct streams_item *item = streams->items[i];
        if (bytes_compare(bytes_of_text(item->job), job) != 0)
            continue;
        for (size_t k = 0; k < item->open_count && item->open[k].read_ms <= until_ms; k++) {
            item->open[k].is_cancelled = true;
            offer(streams, item, &item->open[k]);
        }
        for (; item->command.line_count && stream_command_read_ms(&item->command) <= until_ms;
             item->cancelled_count++) {
            CLEANUP(buffer_deinit) struct buffer line = {0};
            stream_command_pop(&item->command, &line);
        }
    }
}

// --- reports ---

static bool has_unrecorded(const struct streams_item *item)
{
    return item->cancelled_count || item->command.lost_count || item->command.too_long_count ||
           !hash_is_zero(&item->drop_token);
}

static void report_dropped(struct streams *streams, struct streams_item *item, uint64_t now_ms)
{
    struct stream_command *command = &item->command;
    if (has_unrecorded(item) && hash_is_zero(&item->drop_token) && now_ms >= item->drop_ms) {
        struct reason reason = {0};
        if (command->too_long_count) {
            reason = reason_make(REASON_STREAM_LINES_TOO_LONG, STREAM_COMMAND_LINE_SIZE_MAX,
                                 command->too_long_count);
            item->too_long_until_ms = now_ms + WARNING_MS;
        }
        if (command->lost_count)
            reason_append(&reason, reason_make(REASON_STREAM_LINES_LOST, command->lost_count).packed);
        if (item->cancelled_count)
            reason_append(&reason, reason_make(REASON_STREAM_LINES_CANCELLED, item->cancelled_count).packed);
        item->cancelled_count = 0;
        reason_copy(item->drop_reason, sizeof item->drop_reason, reason.packed);
        clock_entropy(item->drop_token.b, sizeof item->drop_token.b);
        command->lost_count = command->too_long_count = 0;
        item->drop_ms = now_ms + DROP_PERIOD_MS;
    }
    struct frame frame = frame_of(item, FRAME_FILE_DROPPED);
    frame.start.cause_record = item->drop_token;
    memcpy(frame.reason, item->drop_reason, sizeof frame.reason);
    if (!hash_is_zero(&item->drop_token))
        child_send(streams->child, &frame);
}

static struct reason find_problem(const struct streams_item *item, uint64_t now_ms)
{
    struct reason reason = {0};
    if (item->refusal[0])
        return reason_make(REASON_STREAM_NOT_STARTED, item->refusal);
    if (item->state != STREAMS_ENABLED)
        return reason;
    if (item->command.problem[0])
        reason_append(&reason, item->command.problem);
    else if (item->is_full)
        reason = reason_make(REASON_STREAM_FULL);
    else if (item->is_rate_limited)
        reason = reason_make(REASON_STREAM_RATE, item->rate);
    else if (now_ms < item->too_long_until_ms)
        reason = reason_make(REASON_STREAM_LINES_TOO_LONG, STREAM_COMMAND_LINE_SIZE_MAX, 0);
    return reason;
}

static void report_status(struct streams *streams, struct streams_item *item, uint64_t now_ms)
{
    struct frame frame = frame_of(item, FRAME_WATCH);
    item->is_full |= item->command.lines.size >= STREAM_COMMAND_BUFFER_SIZE;
    if (!item->command.line_count)
        item->is_full = item->is_rate_limited = false;
    reason_copy(frame.reason, sizeof frame.reason, find_problem(item, now_ms).packed);
    if (item->is_reported && strcmp(frame.reason, item->status) == 0)
        return;
    item->is_reported = true;
    memcpy(item->status, frame.reason, sizeof item->status);
    child_send(streams->child, &frame);
}

void streams_tick(struct streams *streams, uint64_t now_ms)
{
    for (size_t i = streams->count; i-- > 0;) {
        struct streams_item *item = streams->items[i];
        stream_command_tick(&item->command, now_ms);
        if (item->state >= STREAMS_REMOVED)
            streams_discard_lines(item);
        for (size_t k = 0; item->state == STREAMS_ENABLED && k < item->open_count; k++)
            if (item->open[k].has_started || now_ms >= item->offer_ms)
                offer(streams, item, &item->open[k]);
        if (item->state != STREAMS_DELETED && streams->child->state == CHILD_UP) {
            report_dropped(streams, item, now_ms);
            report_status(streams, item, now_ms);
        }
        save_count(streams, item, item->command.line_count + item->command.lost_count + has_unstarted(item));
        if (!stream_command_is_active(&item->command) &&
            (item->state == STREAMS_DELETED || (item->state == STREAMS_REMOVED && !has_unrecorded(item))))
            remove_item(streams, i);
    }
}

bool streams_are_idle(const struct streams *streams)
{
    for (size_t i = 0; i < streams->count; i++) {
        const struct streams_item *item = streams->items[i];
        const struct stream_command *command = &item->command;
        if (command->child && command->kill_ms)
            return false;
        if (item->state == STREAMS_ENABLED &&
            (!command->child || command->exit_count || command->line_count || item->open_count))
            return false;
    }
    return true;
}

// --- commands ---

void streams_read(struct streams *streams)
{
    for (size_t i = 0; i < streams->count; i++)
        stream_command_read(&streams->items[i]->command);
}

size_t streams_count_running(const struct streams *streams)
{
    size_t count = 0;
    for (size_t i = 0; i < streams->count; i++)
        count += stream_command_is_active(&streams->items[i]->command);
    return count;
}
