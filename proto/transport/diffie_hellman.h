// diffie_hellman.h - X25519 Diffie-Hellman key agreement (RFC 7748).
//
// Each node has one such key pair besides its signing key, used for both streams
// (proto/transport/noise_handshake.h) and datagrams (proto/transport/datagram_handshake_and_cipher.h). A
// secret is 32 random bytes from the caller; clamping is done internally.
#ifndef PROTO_TRANSPORT_DIFFIE_HELLMAN_H
#define PROTO_TRANSPORT_DIFFIE_HELLMAN_H

#include "proto/base/ids.h"

enum { DH_SIZE = 32 };

struct dh_secret {
    uint8_t b[DH_SIZE];
};

struct public_key dh_public_of(const struct dh_secret *secret);

// Computes the shared secret. Returns false, leaving `ret_shared` unchanged, if `theirs` is a low-order
// point, for which the result would be all zero.
bool dh_agree(const struct dh_secret *ours, const struct public_key *theirs,
              uint8_t ret_shared[DH_SIZE]) WARN_UNUSED;

#endif
