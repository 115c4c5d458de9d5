// ssh_tunnel.h - reaches the agent of `--url ssh://[USER@]HOST[:PORT][/DIR]` through the system's ssh.
//
// A child process keeps a private directory that stands in for the node's: it has the pin and a control
// socket. Its connections share one ssh session (multiplexer.h) to `katydid --ssh-tunnel` on the host, so a
// command authenticates once and needs no port forwarding. A lost session is opened again for the next
// connection. Keys never leave this machine.
#ifndef NODE_CLI_CLIENT_SSH_TUNNEL_H
#define NODE_CLI_CLIENT_SSH_TUNNEL_H

#include "node/runner/trust/fleet_pin.h"

#define TUNNEL_SCHEME   "ssh://"
#define TUNNEL_ARGUMENT "--ssh-tunnel"

enum { TUNNEL_HOST_SIZE = 256 };

struct tunnel_host {
    char name[TUNNEL_HOST_SIZE]; // as in the URL
    char owner[NAME_SIZE];       // of the node's directory
    char user[NAME_SIZE];        // location_user() there, or "-"
};

bool tunnel_url_is_valid(const char *url);
// Opens the tunnel on the first call, and returns its directory, which lasts as long as this process. The
// fleet of each URL is remembered in the folder `known`, so that a host cannot obtain signatures for another
// fleet. After a failure, which is printed, the result is "".
const char *tunnel_open(const char *url, const char *known);
// Returns true if `directory` is that of a tunnel, which may be the parent process's.
bool tunnel_find(const char *directory, struct tunnel_host *ret_host);
// Is the tunnel's other end, on standard input and output. `connect` is as in struct multiplexer_end.
void tunnel_serve(const struct pin *pin, const struct tunnel_host *host, int (*connect)(void *context),
                  void *context);

#endif
