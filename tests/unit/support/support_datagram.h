// support_datagram.h - a test fixture of two nodes whose datagrams are passed between them by the test.
#ifndef TESTS_UNIT_SUPPORT_SUPPORT_DATAGRAM_H
#define TESTS_UNIT_SUPPORT_SUPPORT_DATAGRAM_H

#include "proto/transport/datagram_handshake_and_cipher.h"

struct party {
    struct datagram_local local;
    struct datagram_peer peer; // the other party
    uint8_t number;            // 1 or 2; determines the keys
    uint32_t draws;            // counter that makes each nonce unique
};

struct two {
    struct party a, b;
};

// Starts party `number` with party `other` as its peer. `boot` selects the session id.
void party_start(struct party *party, uint8_t number, uint32_t boot, uint8_t other);
void party_stop(struct party *party);
void two_start(struct two *two); // starts both parties, without a session
void two_meet(struct two *two);  // starts both parties and establishes a session
void two_stop(struct two *two);

struct node_id party_id(uint8_t number);
struct dh_secret party_secret(uint8_t number);
struct datagram_session party_session(uint8_t number, uint32_t boot);
struct datagram_nonce party_nonce(struct party *party);

struct buffer party_question(struct party *party);
struct buffer party_seal(struct party *party, const char *text); // asserts that encryption succeeds

// Delivers one packet to `party`. The payload or answer replaces the contents of `out`.
int party_receive(struct party *party, struct bytes packet, struct buffer *out);
// Delivers one packet and returns only the outcome. Asserts that a rejected packet changed no state.
int party_try(struct party *party, struct bytes packet);

// Performs the question-and-answer handshake from `initiator` to `other`.
void party_greet(struct party *initiator, struct party *other);
// Sends `text` from one party to the other and asserts that it arrives.
void party_send(struct party *from, struct party *to, const char *text);

#endif
