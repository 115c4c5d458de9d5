// attacker_push.c - a malicious node that sends invalid records over a properly authenticated link.
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "proto/peer/message.h"
#include "tests/real/attacker/attacker.h"

static void send_list(struct stream *stream, char **paths, int count)
{
    struct buffer envelopes[ATTACKER_FILE_COUNT_MAX] = {0}, body = {0};
    struct bytes items[ATTACKER_FILE_COUNT_MAX];
    for (int i = 0; i < count; i++) {
        attacker_read(paths[i], &envelopes[i]);
        items[i] = buffer_view(&envelopes[i]);
    }
    message_list_encode(items, (size_t)count, &body);
    const uint8_t kind = count && items[0].size ? items[0].data[0] : 0;
    const bool is_of_run = kind == ENVELOPE_RESULT || kind == ENVELOPE_SKIP;
    if (stream_send(stream, is_of_run ? MESSAGE_STORE : MESSAGE_RECORDS, buffer_view(&body)) != 0)
        attacker_fail("the records are too large for one frame");
    // Messages are handled in order, so the reply to this query proves that the records were processed.
    buffer_clear(&body);
    buffer_add_u64(&body, 1);
    if (stream_send(stream, MESSAGE_AUTHORITY, buffer_view(&body)) != 0)
        attacker_fail("the stream is not open");
    for (int i = 0; i < count; i++)
        buffer_deinit(&envelopes[i]);
    buffer_deinit(&body);
}

// Returns true if the event is the reply to the final authority log query.
static bool is_authority(const struct stream_event *event)
{
    struct arena arena = {0};
    struct message_list list;
    bool is = event->type == MESSAGE_RECORDS && message_list_decode(event->payload, &arena, &list) == 0 &&
              list.count > 0 && list.items[0].size > 0 && list.items[0].data[0] == ENVELOPE_AUTHORITY;
    arena_deinit(&arena);
    return is;
}

// Consumes pending stream events. Returns true once the peer has processed all records.
static bool read_events(struct stream *stream)
{
    struct stream_event event;
    while (stream_next(stream, &event)) {
        if (event.kind == STREAM_EVENT_BROKEN)
            attacker_fail("stream error: %s", stream_outcome_text(event.outcome));
        if (event.kind == STREAM_EVENT_FRAME && is_authority(&event))
            return true;
        if (event.kind == STREAM_EVENT_FRAME && event.type == MESSAGE_AUTHORITY)
            puts("it asks for our authority log");
    }
    return false;
}

int attacker_push(int argc, char **argv)
{
    struct attacker_link link;
    if (argc - 2 > ATTACKER_FILE_COUNT_MAX)
        attacker_fail("at most %d records", ATTACKER_FILE_COUNT_MAX);
    attacker_link_open(&link, argv[0], argv[1]);
    send_list(&link.stream, argv + 2, argc - 2);
    do {
        if (!attacker_link_flush(&link))
            attacker_fail("cannot send to the node: %s", strerror(errno));
        if (!attacker_link_receive(&link))
            attacker_fail("cannot receive from the node: %s", strerror(errno));
    } while (!read_events(&link.stream));
    printf("%d records were handled\n", argc - 2);
    attacker_link_close(&link);
    return 0;
}

// Adds the number of records in the pending replies to *count. Returns true after the last reply.
static bool count_records(struct stream *stream, size_t *count)
{
    struct stream_event event;
    while (stream_next(stream, &event)) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct message_reply reply;
        if (event.kind != STREAM_EVENT_FRAME || event.type != MESSAGE_REPLY ||
            message_reply_decode(event.payload, &arena, &reply))
            continue;
        *count += reply.envelopes.count;
        if (reply.done)
            return true;
    }
    return false;
}

int attacker_snoop(int argc, char **argv)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    struct attacker_link link;
    struct message_query query = {
        .type = MESSAGE_QUERY_RUNS, .number = 1, .limit = 20, .until_ms = LIMIT_WALL_MS_MAX};
    size_t count = 0;
    (void)argc;
    snprintf(query.job, sizeof query.job, "%s", argv[2]);
    message_query_encode(&query, &body);
    attacker_link_open(&link, argv[0], argv[1]);
    if (stream_send(&link.stream, MESSAGE_QUERY_RUNS, buffer_view(&body)) != 0)
        attacker_fail("the stream is not open");
    do {
        if (!attacker_link_flush(&link) || !attacker_link_receive(&link))
            attacker_fail("the node did not answer: %s", strerror(errno));
    } while (!count_records(&link.stream, &count));
    printf("%zu\n", count);
    attacker_link_close(&link);
    return 0;
}
