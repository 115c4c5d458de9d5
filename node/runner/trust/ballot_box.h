// ballot_box.h - runner rule 6: the ballots of at-most-once starts, and the verification of their votes.
//
// A ballot's nonce exists only here, and is erased by the start, so no set of votes can be used twice. Its
// challenge is replaced by each START that lacks a majority, and expires after BALLOT_VALID_MS. Voters sign
// the same nonce again with a new challenge, so an interrupted round can be repeated while this runner lives.
//
// The module reads no clock and no random source, so that the simulator can use it too.
#ifndef NODE_RUNNER_TRUST_BALLOT_BOX_H
#define NODE_RUNNER_TRUST_BALLOT_BOX_H

#include "crdt/authority_log.h"
#include "proto/record/ballot.h"
#include "proto/record/definition.h"
#include "proto/record/ledger_records.h"

struct zone;

enum { BALLOT_BOX_COUNT_MAX = BOUND(4096, 16) }; // the ballot with the oldest challenge is dropped first

struct ballot_box {
    struct ballot_box_entry *items; // owned
    size_t count, capacity;
};

struct ballot_box_start { // a start that has passed the other runner rules
    const struct definition *definition;
    const struct ledger_occurrence *occurrence;
    struct node_id node;
    uint16_t attempt;
    int64_t due_ms;          // by this node's zone rules, or 0
    const struct zone *zone; // the job's, if there is a due time
    // For a run with a cause: the time of its run request or event, or the root of its upstream results
    struct ledger_root root;
};

void ballot_box_deinit(struct ballot_box *box);
// Returns the ballot for a start, without nonce and challenge. Its date is 0 if the run has none.
struct ballot ballot_box_describe(const struct ballot_box_start *start, const struct authority_log *log);
// Completes a described ballot with its nonce and a new challenge, and appends it to `out`.
void ballot_box_draw(struct ballot_box *box, const struct ballot *described,
                     const uint8_t random[2 * BALLOT_RANDOM_SIZE], uint64_t boottime_ns, struct buffer *out);
// Verifies the payload of a FRAME_VOTES. Anything but a majority of the current list is ignored.
void ballot_box_add_votes(struct ballot_box *box, const struct authority_log *log, struct bytes payload);
// Returns true, and erases the ballot, if it has a majority whose challenge has not expired. The caller
// keeps the receipt secret unless the command fails.
bool ballot_box_consume(struct ballot_box *box, const struct ballot *described, uint64_t boottime_ns,
                        struct hash *ret_receipt);

#endif
