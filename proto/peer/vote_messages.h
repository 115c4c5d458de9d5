// vote_messages.h - the messages between executors and voters, and among voters (rules 9 and 10).
#ifndef PROTO_PEER_VOTE_MESSAGES_H
#define PROTO_PEER_VOTE_MESSAGES_H

#include "proto/peer/message.h"
#include "proto/record/ballot.h"

enum {
    VOTE_RECEIPT_COUNT_MAX = 4, // receipts in one request
    VOTE_PAGE_COUNT_MAX = 64,   // votes in one MESSAGE_VOTE_COPY
};

struct vote_request { // MESSAGE_VOTE_WANT
    struct ballot ballot;
    bool is_pre_vote;                             // only asks whether the receiver would vote
    struct hash receipts[VOTE_RECEIPT_COUNT_MAX]; // of earlier attempts
    size_t receipt_count;
};

enum vote_answer {
    VOTE_NO_ANSWER, // never sent
    VOTE_WILLING,   // the positive answer to a pre-vote
    VOTE_GRANTED,
    VOTE_ABSTAINED, // a later request may succeed
    VOTE_TOO_OLD,   // the date is not above the low-water mark or the seals
    VOTE_TAKEN,
};

struct vote_reply { // MESSAGE_VOTE
    uint8_t challenge[BALLOT_RANDOM_SIZE];
    enum vote_answer answer;
    struct signature signature; // with VOTE_GRANTED
    struct ballot_value taken;  // with VOTE_TAKEN: the value that has the vote
};

struct vote_floor {    // a voter list refuses the dates up to this one, which earlier lists may have voted on
    struct hash list;  // zero if no floor is known
    struct hash lists; // digest of all lists in the authority log when the floor was found
    int64_t date_ms;
};

struct vote_seal {           // MESSAGE_SEAL. MESSAGE_SEAL_WANT has only `lists`.
    struct hash lists;       // the sender knows exactly these lists, and votes under none but the current one
    int64_t latest_ms;       // none of its votes has a later date
    struct vote_floor floor; // the last that it has found
};

struct vote_row { // a stored vote
    struct ballot_value value;
    bool has_failed; // a receipt was verified
};

struct vote_cursor { // a position in a voter's votes, which are sorted by these fields
    struct hash job;
    int64_t date_ms;
    struct hash id;
};

struct vote_page {             // MESSAGE_VOTE_COPY. MESSAGE_VOTE_COPY_WANT has only `number` and `cursor`.
    uint64_t number;           // random, and repeated in the reply
    struct vote_cursor cursor; // in the reply: what to ask for next. Its job is that of the following fields.
    bool is_end;               // nothing came after the requested cursor
    int64_t mark_ms;           // the job's low-water mark
    struct vote_row rows[VOTE_PAGE_COUNT_MAX];
    size_t count;
};

union vote_message {
    struct vote_page page; // the largest member comes first, so that {0} clears all
    struct vote_request request;
    struct vote_reply reply;
    struct vote_seal seal;
};

bool vote_message_is(uint8_t type);
// Returns 0 or MESSAGE_MALFORMED. `out` is overwritten in either case.
int vote_message_decode(enum message_type type, struct bytes body, union vote_message *out) WARN_UNUSED;
// `message` points to the member of union vote_message that belongs to `type`.
void vote_message_encode(enum message_type type, const void *message, struct buffer *out);
// The layouts of the parts that a voter also stores (proto/codec/wire.h).
void vote_wire_row(struct wire *wire, struct vote_row *row);
void vote_wire_floor(struct wire *wire, struct vote_floor *floor);

#endif
