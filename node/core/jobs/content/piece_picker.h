// piece_picker.h - decides which piece of some content to fetch from which node.
//
// The partner with the fewest open requests is asked for its rarest piece. A piece that another node is
// fetching counts as present there, so the origin sends each piece about once. Source: Cohen, "Incentives
// Build Robustness in BitTorrent" (2003).
#ifndef NODE_CORE_JOBS_CONTENT_PIECE_PICKER_H
#define NODE_CORE_JOBS_CONTENT_PIECE_PICKER_H

#include "proto/peer/chunk_message.h"

struct picker_partner {
    struct node_id node;
    struct chunk_map map;  // its last note, without the bitmap
    struct buffer bitmap;  // owned
    uint64_t heard_ms;     // monotonic time of that note, or 0
    uint64_t piece_ms;     // how long its last piece took, or 0
    uint64_t window_bytes; // of its link (chunk_lookup.h)
    bool is_metered;       // it is asked only for what no other partner has
};

struct picker_pull {
    uint64_t id;
    uint32_t piece;
    struct node_id node;
    uint64_t since_ms;
};

struct picker { // a zeroed struct is empty; the arrays are owned
    struct content_ref *pieces;
    size_t piece_count, piece_capacity;
    struct buffer bitmap; // of the pieces that this node has
    uint64_t held_bytes;
    struct picker_partner *partners;
    size_t partner_count, partner_capacity;
    struct picker_pull pulls[CHUNK_MAP_PENDING_COUNT_MAX];
    size_t pull_count;
};

void picker_deinit(struct picker *picker);
void picker_add_held(struct picker *picker, size_t piece);
void picker_update_partner(struct picker_partner *partner, const struct chunk_map *map, uint64_t now_ms);
// Adds a pull, whose id the caller sets. Returns NULL if nothing can be asked for now.
struct picker_pull *picker_start_pull(struct picker *picker, uint64_t random, uint64_t now_ms);
// Removes a pull. After a failure, its partner is not asked for that piece before its next note.
void picker_end_pull(struct picker *picker, struct picker_pull *pull, bool is_held, uint64_t now_ms);

#endif
