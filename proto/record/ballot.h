// ballot.h - what a voter signs for a start of an at-most-once job, and the receipt for a failed attempt
// (rule 9).
//
// The layouts are fixed, because the runner parses them. A vote is the signature of an envelope of kind
// ENVELOPE_VOTE, but travels without it.
//
// A receipt is a secret of the executor's runner, and the ballot's nonce is its hash. The runner reveals it
// only if the command fails, so the network process cannot pretend a failure.
#ifndef PROTO_RECORD_BALLOT_H
#define PROTO_RECORD_BALLOT_H

#include "proto/base/name_validation.h"
#include "proto/codec/wire.h"
#include "proto/record/signed_envelope.h"

enum {
    BALLOT_RANDOM_SIZE = 16,
    BALLOT_VALID_MS = 30000, // the runner accepts votes for this long after it has drawn their challenge
};

struct ballot_value {       // what a voter remembers
    struct hash list;       // id of the voter list, or zero if there is none
    struct hash run;        // identifies the run within its job, whatever the schedule version and trigger
    struct hash alias;      // the same by local time or lineage, which more nodes agree on; or equal to `run`
    struct node_id target;  // the task, as in struct ledger_occurrence
    struct hash occurrence; // the task's id in the ledger
    int64_t date_ms;
    uint16_t attempt;
    struct node_id node;               // the executor
    uint8_t nonce[BALLOT_RANDOM_SIZE]; // commits to the receipt; its runner accepts it for one start
};

struct ballot {
    char job[NAME_JOB_SIZE];
    struct ballot_value value;
    bool is_retry; // the job's `retries` allow this attempt after a failed one
    uint8_t challenge[BALLOT_RANDOM_SIZE];
};

struct ballot_vote {
    struct public_key key; // the voter's; the voter list has its hash
    struct signature signature;
};

struct ballot_votes { // the payload of FRAME_VOTES
    uint8_t challenge[BALLOT_RANDOM_SIZE];
    struct ballot_vote items[LIMIT_VOTER_COUNT_MAX];
    size_t count;
};

// Each of these functions both encodes and decodes (proto/codec/wire.h). Decode into a zeroed struct.
void ballot_wire(struct wire *wire, struct ballot *ballot);
void ballot_wire_value(struct wire *wire, struct ballot_value *value);
void ballot_wire_votes(struct wire *wire, struct ballot_votes *votes);

void ballot_encode(const struct ballot *ballot, struct buffer *out);
// Returns the `run` of a due time, of a cause, or of both. The other argument is zero.
struct hash ballot_run_id(int64_t due_ms, const struct hash *cause);
struct hash ballot_value_id(const struct ballot_value *value);
// Returns true if two values of one job are for the same work: the same task, or the same run split in
// different ways.
bool ballot_overlaps(const struct ballot_value *a, const struct ballot_value *b);
int64_t ballot_fence(const struct ballot_value *value); // the fencing token

struct ballot_vote ballot_sign(const struct ballot *ballot, const struct envelope_signer *voter);
bool ballot_verify(const struct ballot *ballot, const struct fleet_id *fleet, const struct ballot_vote *vote);

void ballot_set_nonce(struct ballot_value *value, const struct hash *receipt);
// Returns true if `receipt` proves the failure of the start that `failed` names.
bool ballot_verify_receipt(const struct ballot_value *failed, const struct hash *receipt);

#endif
