// output_chain.h - reassembles a run's output from the segments of several nodes and verifies its hash chain.
//
// Each segment names the hash of the one before it, and the run's result names the hash of the last. Segments
// are collected a page at a time, in any order. Wherever the chain is broken, the reader gets a note that
// says which bytes are missing, and no byte is delivered twice. What the output limit has dropped gets a note
// too, but counts as omitted: it is a jump in `offset` within an intact chain, or a break that the executor's
// cut covers.
//
// An executor that crashed may have signed two segments with the same index. The reader follows the branch
// that leads to the result, or else the longer one.
#ifndef NODE_LEDGER_OUTPUT_CHAIN_H
#define NODE_LEDGER_OUTPUT_CHAIN_H

#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/record/ledger_records.h"

struct output_chain_link;

enum { OUTPUT_CHAIN_PAGE_COUNT = BOUND(64, 2) }; // segments that are requested from each node at a time

struct output_chain {                // a zeroed struct is at the start of the output
    struct output_chain_link *links; // owned; the segments of the current page, sorted by index
    size_t count, capacity;
    uint32_t next_index;
    struct hash last; // hash of the last segment delivered
    uint64_t offset;  // position in the output after that segment
    // From the run's result; zero if there is none or the run had no output
    struct hash end;
    uint64_t end_bytes;
    bool has_reached_end;
    bool has_gap;
    uint64_t missing_bytes, omitted_bytes;
    struct ledger_cut cut; // the latest that any added segment has named
};

struct output_chain_piece {
    uint64_t offset; // for a gap, the position after it
    int64_t at_ms;
    uint8_t stream;    // 1 for stdout, 2 for stderr, 0 for a note
    bool is_gap;       // the note says that output is omitted, missing or cannot be verified here
    struct bytes data; // for a note, a packed reason; valid only during the call
};

struct output_chain_gap { // the first segments that a page lacks
    uint32_t index, count;
    bool is_certain; // a later segment or the result shows that they exist
    bool may_be_cut; // a later segment has arrived, so a cut that is still unknown may cover them
};

typedef void output_chain_visit(void *context, const struct output_chain_piece *piece);

void output_chain_deinit(struct output_chain *chain);
// Sets the hash of the last segment and the size of the output, as the run's result states them.
void output_chain_expect(struct output_chain *chain, const struct hash *end, uint64_t size_bytes);
// Adds a copy of the segment to the page. The caller has checked that the run's executor signed it.
void output_chain_add(struct output_chain *chain, const struct ledger_segment *segment);
// Returns false if the collected segments continue the chain up to its end, or for a whole page. Otherwise
// sets *ret_gap.
bool output_chain_find_gap(struct output_chain *chain, struct output_chain_gap *ret_gap);
// Delivers the page in order and empties it. Segments beyond OUTPUT_CHAIN_PAGE_COUNT are dropped and must be
// requested again, because a node that lacks some segments fills its page with later ones.
void output_chain_read(struct output_chain *chain, output_chain_visit *visit, void *context);
// Compares what was delivered with the result, and delivers a last note if they differ.
void output_chain_finish(struct output_chain *chain, output_chain_visit *visit, void *context);

#endif
