#include "node/core/jobs/content/piece_picker.h"

#include <stdlib.h>

enum {
    PULL_WINDOW_BYTES =
        100 * 1024, // a piece needs two round trips and a sync, so it fills this much of a window
    SAMPLE_COUNT = BOUND(256, 2), // pieces whose rarity is compared
    OVERDUE_MS = 1000,
};

static bool has_bit(const struct buffer *bitmap, size_t index)
{
    return index / 8 < bitmap->size && (bitmap->data[index / 8] >> index % 8 & 1);
}

static void flip_bit(struct buffer *bitmap, size_t index)
{
    while (bitmap->size <= index / 8)
        buffer_add_u8(bitmap, 0);
    bitmap->data[index / 8] ^= (uint8_t)(1U << index % 8);
}

// The bitmap of a complete partner has the pieces that it has failed to send.
static bool has_piece(const struct picker_partner *partner, size_t piece)
{
    return has_bit(&partner->bitmap, piece) != (partner->map.state == CHUNK_MAP_COMPLETE);
}

void picker_deinit(struct picker *picker)
{
    for (size_t i = 0; i < picker->partner_count; i++)
        buffer_deinit(&picker->partners[i].bitmap);
    free(picker->partners);
    free(picker->pieces);
    buffer_deinit(&picker->bitmap);
}

void picker_add_held(struct picker *picker, size_t piece)
{
    if (has_bit(&picker->bitmap, piece))
        return;
    flip_bit(&picker->bitmap, piece);
    picker->held_bytes += picker->pieces[piece].size_bytes;
}

void picker_update_partner(struct picker_partner *partner, const struct chunk_map *map, uint64_t now_ms)
{
    partner->map = *map;
    partner->map.bitmap = (struct bytes){0};
    partner->heard_ms = now_ms;
    buffer_clear(&partner->bitmap);
    if (map->state == CHUNK_MAP_PARTIAL)
        buffer_add(&partner->bitmap, map->bitmap.data, map->bitmap.size);
}

// Returns how many unmetered partners have the piece or are fetching it.
static size_t count_copies(const struct picker *picker, size_t piece)
{
    size_t count = 0;
    for (size_t i = 0; i < picker->partner_count; i++) {
        const struct picker_partner *partner = &picker->partners[i];
        if (partner->is_metered)
            continue;
        count += has_piece(partner, piece);
        for (size_t k = 0; k < partner->map.pending_count; k++)
            count += partner->map.pending[k] == piece;
    }
    return count;
}

// A piece on its way is asked for again only from a much faster partner, so that a slow one cannot delay the
// end.
static bool is_wanted(const struct picker *picker, const struct picker_partner *partner, size_t piece,
                      uint64_t now_ms)
{
    if (has_bit(&picker->bitmap, piece) || !has_piece(partner, piece))
        return false;
    for (size_t i = 0; i < picker->pull_count; i++) {
        const struct picker_pull *pull = &picker->pulls[i];
        const bool is_overdue =
            partner->piece_ms && now_ms - pull->since_ms > OVERDUE_MS + 8 * partner->piece_ms;
        if (pull->piece == piece && (!is_overdue || node_id_equal(&pull->node, &partner->node)))
            return false;
    }
    return !partner->is_metered || !count_copies(picker, piece);
}

// Sets `pull->piece` to the partner's rarest piece, searching from that one on. Returns its copies, or
// SIZE_MAX if there is none.
static size_t find_rarest(const struct picker *picker, const struct picker_partner *partner,
                          struct picker_pull *pull)
{
    size_t fewest = SIZE_MAX, sample_count = 0, piece = pull->piece;
    for (size_t i = 0; i < picker->piece_count && sample_count < SAMPLE_COUNT && fewest > 1; i++) {
        piece = piece + 1 < picker->piece_count ? piece + 1 : 0;
        if (!is_wanted(picker, partner, piece, pull->since_ms))
            continue;
        const size_t count = count_copies(picker, piece);
        sample_count++;
        if (count < fewest) {
            fewest = count;
            pull->piece = (uint32_t)piece;
        }
    }
    return fewest;
}

static size_t count_pulls(const struct picker *picker, const struct node_id *node)
{
    size_t count = 0;
    for (size_t i = 0; i < picker->pull_count; i++)
        count += node_id_equal(&picker->pulls[i].node, node);
    return count;
}

// Many partners keep the link busy with two requests each, and more would only delay each piece. In a
// large swarm all queue at the origin, where one each is enough.
static size_t load_max(const struct picker *picker, const struct picker_partner *partner)
{
    size_t source_count = 0;
    for (size_t i = 0; i < picker->partner_count; i++)
        source_count += picker->partners[i].map.state == CHUNK_MAP_PARTIAL ||
                        picker->partners[i].map.state == CHUNK_MAP_COMPLETE;
    if (source_count > 8 && partner->map.state == CHUNK_MAP_COMPLETE)
        return 1;
    return source_count > 4
               ? 2
               : 2 + (size_t)(partner->window_bytes / PULL_WINDOW_BYTES) / MAX_OF(source_count, (size_t)1);
}

struct picker_pull *picker_start_pull(struct picker *picker, uint64_t random, uint64_t now_ms)
{
    size_t fewest = SIZE_MAX;
    if (picker->pull_count == COUNT_OF(picker->pulls))
        return NULL;
    for (size_t load = 0; load <= picker->pull_count && fewest == SIZE_MAX; load++)
        for (size_t i = 0; i < picker->partner_count; i++) {
            const struct picker_partner *partner =
                &picker->partners[(i + (random >> 32)) % picker->partner_count];
            struct picker_pull pull = {
                .piece = (uint32_t)(random % picker->piece_count), .node = partner->node, .since_ms = now_ms};
            const size_t count =
                load < load_max(picker, partner) && count_pulls(picker, &partner->node) == load
                    ? find_rarest(picker, partner, &pull)
                    : SIZE_MAX;
            if (count < fewest) {
                fewest = count;
                picker->pulls[picker->pull_count] = pull;
            }
        }
    return fewest == SIZE_MAX ? NULL : &picker->pulls[picker->pull_count++];
}

void picker_end_pull(struct picker *picker, struct picker_pull *pull, bool is_held, uint64_t now_ms)
{
    struct picker_partner *partner = FIND_BY(picker->partners, picker->partner_count, node, &pull->node);
    if (is_held)
        picker_add_held(picker, pull->piece);
    if (partner && is_held)
        partner->piece_ms = now_ms - pull->since_ms + 1;
    else if (partner && has_piece(partner, pull->piece))
        flip_bit(&partner->bitmap, pull->piece);
    *pull = picker->pulls[--picker->pull_count];
}
