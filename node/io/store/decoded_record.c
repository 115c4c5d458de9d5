#include "node/io/store/decoded_record.h"

#include <stdlib.h>

static bool decode_part(struct decoded_record *record, size_t first, size_t last)
{
    struct envelope part = record->envelope;
    part.body = ledger_slice(part.body, first, last);
    if (!part.body.size || row_list_decode(&part, &record->arena, &record->items))
        return false;
    record->first_index = first;
    record->is_partial = part.body.size < record->envelope.body.size;
    return true;
}

struct decoded_record *decoded_record_new(struct buffer *envelope, const struct hash *id)
{
    return decoded_record_new_part(envelope, id, 0, SIZE_MAX);
}

struct decoded_record *decoded_record_new_part(struct buffer *envelope, const struct hash *id, size_t first,
                                               size_t last)
{
    struct decoded_record *record = base_alloc(1, sizeof *record);
    atomic_init(&record->ref_count, 1);
    record->memory = *envelope;
    *envelope = (struct buffer){0};
    record->id = *id;
    if (envelope_parse(buffer_view(&record->memory), &record->envelope) ||
        (!decode_part(record, first, last) &&
         row_list_decode(&record->envelope, &record->arena, &record->items))) {
        decoded_record_release(record);
        return NULL;
    }
    return record;
}

struct decoded_record *decoded_record_hold(struct decoded_record *record)
{
    atomic_fetch_add(&record->ref_count, 1);
    return record;
}

void decoded_record_release(struct decoded_record *record)
{
    if (!record || atomic_fetch_sub(&record->ref_count, 1) > 1)
        return;
    arena_deinit(&record->arena);
    buffer_deinit(&record->memory);
    free(record);
}

void decoded_record_row(const struct decoded_record *record, size_t index, struct event_row *ret_row)
{
    *ret_row = (struct event_row){
        .envelope = record->envelope.raw, .record = record->id, .signer = record->envelope.signer};
    row_list_get(&record->items, index - record->first_index, ret_row);
    ret_row->index = (uint32_t)index;
    ret_row->is_shared |= record->is_partial;
}
