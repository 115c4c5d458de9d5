// member_change_message.h - the body of MESSAGE_MEMBER_CHANGE: a job's former owner hands over a member
// change whose run it had not claimed yet.
#ifndef PROTO_PEER_MEMBER_CHANGE_MESSAGE_H
#define PROTO_PEER_MEMBER_CHANGE_MESSAGE_H

#include "proto/record/ledger_records.h"

struct member_change_message {
    char job[NAME_JOB_SIZE];
    struct hash cause;
    uint8_t change[LEDGER_MEMBER_CHANGE_SIZE]; // as in a claim
    uint64_t at_ms;                            // Unix time at which the sender saw it
};

// Returns false if the body is malformed.
bool member_change_message_decode(struct bytes body, struct member_change_message *ret) WARN_UNUSED;
void member_change_message_encode(const struct member_change_message *message, struct buffer *out);

#endif
