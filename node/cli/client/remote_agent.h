// remote_agent.h - reaches an agent by URL instead of through its control socket
// (node/io/http/operator_endpoint.h).
//
// Each request runs curl, which provides TLS, proxies and the system's certificates. The operator key signs
// the requests, and the fleet id in its file takes the place of DIR/runner/pin.
#ifndef NODE_CLI_CLIENT_REMOTE_AGENT_H
#define NODE_CLI_CLIENT_REMOTE_AGENT_H

#include "node/cli/command_line_parser.h"
#include "node/cli/keys/keystore.h"

struct remote {
    const char *url; // borrowed from the command line
    struct keystore_key key;
    char error[1024]; // why the last exchange failed
};

// Reads --url and loads the key of --operator. Returns a command_status and prints errors.
int remote_new(const struct command_line *line, struct remote **ret_remote) WARN_UNUSED;
void remote_free(struct remote *remote); // wipes the key; accepts NULL
// Sends an encoded control request, and fills the empty buffer `out` with the framed replies. Returns
// COMMAND_DONE, or sets `error` and returns COMMAND_NO_AGENT or COMMAND_FAILED.
int remote_exchange(struct remote *remote, struct bytes request, struct buffer *out) WARN_UNUSED;

#endif
