// fuzz_message.c - passes the same input to the decoder of every peer message.
#include "proto/peer/live_run_message.h"
#include "proto/peer/member_change_message.h"
#include "proto/peer/message.h"
#include "proto/peer/permit_list_message.h"
#include "proto/peer/roster_message.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

// Decoders ignore trailing bytes, so encoding again yields a prefix of the input.
static bool is_prefix(const struct buffer *encoded, struct bytes input)
{
    return encoded->size <= input.size && memcmp(encoded->data, input.data, encoded->size) == 0;
}

static void try_queries(struct bytes input)
{
    for (uint8_t type = 0; type < MESSAGE_TYPE_COUNT; type++) {
        struct message_query query;
        struct buffer again = {0};
        if (!message_is_query(type) || message_query_decode((enum message_type)type, input, &query))
            continue;
        message_query_encode(&query, &again);
        assert(strlen(query.job) < NAME_JOB_SIZE && is_prefix(&again, input));
        buffer_deinit(&again);
    }
}

static void try_healths(struct bytes input)
{
    struct arena arena = {0};
    struct message_health_list list;
    struct buffer again = {0};
    if (message_health_decode(input, &arena, &list) == 0) {
        size_t written = message_health_encode(list.items, list.count, &again);
        assert(written < list.count || is_prefix(&again, input));
    }
    buffer_deinit(&again);
    arena_deinit(&arena);
}

static void try_live_run(struct bytes input)
{
    struct live_run_message message;
    CLEANUP(buffer_deinit) struct buffer again = {0};
    if (!live_run_message_decode(input, &message))
        return;
    live_run_message_encode(&message, &again);
    assert(is_prefix(&again, input));
}

static void try_member_change(struct bytes input)
{
    struct member_change_message message;
    CLEANUP(buffer_deinit) struct buffer again = {0};
    if (!member_change_message_decode(input, &message))
        return;
    member_change_message_encode(&message, &again);
    assert(is_prefix(&again, input));
}

static void try_roster(struct bytes input)
{
    struct roster_message message, same;
    CLEANUP(buffer_deinit) struct buffer again = {0};
    if (!roster_message_decode(input, &message))
        return;
    roster_message_encode(&message, &again);
    const bool is_decoded = roster_message_decode(buffer_view(&again), &same);
    assert(is_decoded && same.count == message.count && again.size <= input.size);
}

static void try_permits(struct bytes input)
{
    struct permit_list list;
    struct buffer again = {0};
    if (permit_list_decode(input, &list))
        return;
    permit_list_encode(&list, &again);
    assert(list.count <= LIMIT_PERMIT_COUNT_MAX && is_prefix(&again, input));
    buffer_deinit(&again);
    permit_list_deinit(&list);
}

static void try_dispatch(struct bytes input)
{
    struct message_dispatch dispatch, same;
    struct buffer again = {0};
    if (message_dispatch_decode(input, &dispatch))
        return;
    assert(dispatch.claim.count == 1 && dispatch.claim.attempt > 0 && dispatch.since_ms >= 0);
    message_dispatch_encode(&dispatch, &again);
    int outcome = message_dispatch_decode(buffer_view(&again), &same);
    assert(outcome == 0 && same.kind == dispatch.kind && run_id_equal(&same.claim.run, &dispatch.claim.run));
    buffer_deinit(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_of(data, size);
    struct arena arena = {0};
    struct message_list list;
    struct message_takeover take;
    struct message_promise taken;
    struct message_reply reply;
    struct message_compare compare;
    struct message_compared compared;
    struct message_offer offer;
    struct message_relay relay;
    const struct hash *ids;
    size_t count;
    struct buffer again = {0};
    bool is_list = message_list_decode(input, &arena, &list) == 0;
    bool is_take = message_takeover_decode(input, &arena, &take) == 0;
    bool is_ids = message_ids_decode(input, &ids, &count) == 0;
    bool is_reply = message_reply_decode(input, &arena, &reply) == 0;
    bool is_compare = message_compare_decode(input, &arena, &compare) == 0;
    bool is_compared = message_compared_decode(input, &compared) == 0;
    bool is_offer = message_offer_decode(input, &offer) == 0;
    assert(!is_list || list.count <= MESSAGE_LIST_MAX);
    assert(!is_take || take.count <= MESSAGE_LIST_MAX);
    assert(!is_ids || count * HASH_SIZE + 2 <= size);
    assert(!is_reply || (reply.live_count <= size && reply.envelopes.count <= MESSAGE_LIST_MAX &&
                         reply.log_entry_count <= MESSAGE_LIST_MAX));
    assert(!is_compare || compare.count <= LIMIT_COMPARED_JOB_COUNT_MAX);
    assert(!is_compared || compared.count <= LIMIT_COMPARED_JOB_COUNT_MAX);
    assert(!is_offer || (offer.count <= MESSAGE_LIST_MAX && offer.count * HASH_SIZE + 10 <= size));
    if (message_relay_decode(input, &relay) == 0) {
        message_relay_encode(&relay, &again);
        assert(bytes_equal(buffer_view(&again), input));
        buffer_clear(&again);
    }
    if (message_promise_decode(input, &arena, &taken) == 0) {
        assert(taken.count <= MESSAGE_LIST_MAX);
        size_t written = message_promise_encode(taken.jobs, taken.count, &again);
        assert(written < taken.count || is_prefix(&again, input));
    }
    try_queries(input);
    try_healths(input);
    try_permits(input);
    try_live_run(input);
    try_member_change(input);
    try_roster(input);
    try_dispatch(input);
    buffer_deinit(&again);
    arena_deinit(&arena);
    return 0;
}
