#include "node/io/store/decoded_record.h"

#include <stdlib.h>

static int decode(struct decoded_record *packet)
{
    return row_list_decode(&packet->envelope, &packet->arena, &packet->items);
}

struct decoded_record *decoded_record_new(struct buffer *envelope, const struct hash *record)
{
    struct decoded_record *packet = base_alloc(1, sizeof *packet);
    atomic_init(&packet->ref_count, 1);
    packet->memory = *envelope;
    *envelope = (struct buffer){0};
    packet->record = *record;
    if (envelope_parse(buffer_view(&packet->memory), &packet->envelope) || decode(packet)) {
        decoded_record_release(packet);
        return NULL;
    }
    return packet;
}

struct decoded_record *decoded_record_hold(struct decoded_record *packet)
{
    atomic_fetch_add(&packet->ref_count, 1);
    return packet;
}

void decoded_record_release(struct decoded_record *packet)
{
    if (!packet || atomic_fetch_sub(&packet->ref_count, 1) > 1)
        return;
    arena_deinit(&packet->arena);
    buffer_deinit(&packet->memory);
    free(packet);
}

void decoded_record_row(const struct decoded_record *packet, size_t index, struct event_row *ret_row)
{
    *ret_row = (struct event_row){
        .envelope = packet->envelope.whole, .record = packet->record, .signer = packet->envelope.signer};
    row_list_get(&packet->items, index, ret_row);
}
