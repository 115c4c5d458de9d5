// webhook_signature.h - verifies the HMAC-SHA256 with which a sender has signed a request.
//
// GitHub, Gitea and Bitbucket sign the body, with the secret as the key. Standard Webhooks 1.0 and Svix sign
// the id, the time and the body, with the secret decoded from base64. The keys differ, so no signature serves
// both schemes. GitLab's token is the secret itself, and covers nothing.
#ifndef NODE_IO_HTTP_WEBHOOK_SIGNATURE_H
#define NODE_IO_HTTP_WEBHOOK_SIGNATURE_H

#include "node/io/http/webhook_request.h"

#define WEBHOOK_TOKEN_HEADER "X-Gitlab-Token"

enum { WEBHOOK_TOLERANCE_S = 300 }; // how far a signed time may be from ours

struct webhook_signed { // what a signature covers
    const char *id;     // the delivery id, or ""; borrowed from the request
    struct hash hash;   // of all signed bytes; the same for every key, header and wrapping
    bool has_token;     // WEBHOOK_TOKEN_HEADER is a line of the secret
};

// Returns WEBHOOK_ACCEPTED if a signature or the token fits one of the lines of `secret`, or else the reason
// to refuse.
enum webhook_outcome webhook_signature_verify(const struct webhook_request *request, struct bytes secret,
                                              struct webhook_signed *ret_signed);

#endif
