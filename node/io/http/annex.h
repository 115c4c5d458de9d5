// annex.h - the agent's site (site.h), on a thread of the network process that gives way to all others.
//
// The loop that starts jobs never parses a request, writes JSON or waits for a browser. It sees the annex as
// some guests of its control server: for each question the annex makes a pair of sockets and hands one end
// over.
#ifndef NODE_IO_HTTP_ANNEX_H
#define NODE_IO_HTTP_ANNEX_H

#include "node/io/control_server.h"
#include "node/io/http/gate.h"

struct annex;

// Listens, and says so; who connects waits until annex_start. `gate` has no token yet: that is kept in
// `net_directory`. NULL: it cannot, and has said why.
struct annex *annex_open(struct control_server *server, const struct address *address,
                         const struct gate *gate, int net_directory);
// These take NULL as well.
void annex_start(struct annex *annex);
void annex_expect(struct annex *annex, int64_t wall_ms); // a job is due then: around that it keeps still
void annex_close(struct annex *annex); // memory goes when the server's loop has closed the handles

#endif
