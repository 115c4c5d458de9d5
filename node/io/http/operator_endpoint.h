// operator_endpoint.h - the HTTP endpoint behind `apply --url`: control requests, authenticated by an
// operator key.
//
//     POST /v1/operator
//     Authorization: Katydid HEX(public key, u64 Unix ms, hash of the body, signature)
//
// The Ed25519 signature covers the fleet id and the other three values, so it is checked before the body is
// read. The body is one control request, and the response is its replies, framed as on the control socket.
// Only the requests that `apply` needs are allowed. A recorded request can be replayed for a minute, which
// changes nothing, because records are idempotent. A key gets no reply about a namespace outside its scope.
#ifndef NODE_IO_HTTP_OPERATOR_ENDPOINT_H
#define NODE_IO_HTTP_OPERATOR_ENDPOINT_H

#include <pthread.h>

#include "crdt/authority_log.h"
#include "node/io/http/route_table.h"
#include "proto/record/signed_envelope.h"

#define OPERATOR_PATH "/v1/operator"

struct operator_keys { // the keys that are not revoked; shared between the main thread and the HTTP thread
    pthread_mutex_t mutex;
    struct fleet_id fleet;
    struct operator_key *items; // owned
    size_t count;
    uint64_t generation; // of the authority log that was copied; main thread only
};

void operator_keys_clear(struct operator_keys *keys); // frees the items, without locking
// Copies the keys from the log if it has changed.
void operator_keys_update(struct operator_keys *keys, const struct authority_log *log);

// Appends the value of the Authorization header for a request with this body.
void operator_sign(const struct envelope_signer *signer, struct bytes body, struct buffer *out);

// These check the headers and the body of a request. On failure they respond and return false.
bool operator_admit(struct operator_keys *keys, struct http_client *client,
                    const struct http_request *request) WARN_UNUSED;
bool operator_read(struct operator_keys *keys, struct http_client *client, const struct http_request *request,
                   struct route_call *ret_call) WARN_UNUSED;

#endif
