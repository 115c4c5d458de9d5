// webhook_thread.h - the HTTP listeners for webhooks, on a low-priority thread of the network process.
//
// They serve nothing but webhooks, so their ports can face the internet while the API stays private. The
// thread opens the ports that the signed definitions name, checks each token before it reads a body, and
// passes reports to the core. Refusals are added up on the way, so a flood costs the main loop little. All
// functions are called on the main thread.
#ifndef NODE_IO_HTTP_WEBHOOK_THREAD_H
#define NODE_IO_HTTP_WEBHOOK_THREAD_H

#include <uv.h>

#include "node/core/jobs/causes/webhooks.h"
#include "node/io/event_feed.h"

struct webhook_thread;

// Starts the thread. It listens on the IP address of `host`, or on all addresses if that is zeroed. Returns
// NULL if the system lacks the resources.
struct webhook_thread *webhook_thread_open(uv_loop_t *loop, struct feed *feed, const struct address *host);
// Closes the ports that the previous network process has left (os/held_ports.h). Call it if no thread is
// needed.
void webhook_release_ports(void);
// The following functions do nothing if `thread` is NULL.
// Copies the endpoints if they have changed.
void webhook_thread_update(struct webhook_thread *thread, const struct webhooks *webhooks);
// Takes an encoded control_reply of the core. Returns false if `client` is not a webhook request.
bool webhook_thread_reply(struct webhook_thread *thread, uint64_t client, struct bytes message);
// Call it repeatedly, until it returns false because there has been a moment without a partly received
// request.
bool webhook_thread_is_receiving(struct webhook_thread *thread);
// Leaves new connections to the next network process, and finishes the others. Call it repeatedly, until it
// returns true because all are closed.
bool webhook_thread_drain(struct webhook_thread *thread);
// Stops the thread. Its memory is freed once the main loop has closed the handles.
void webhook_thread_close(struct webhook_thread *thread);

#endif
