// daemon.h - the network process: builds the rooms of the shell around the core, runs the loop, closes
// in order.
//
// The runner starts it (node/io/runner/sandbox/child.h) in DIR/net with three descriptors; options follow the
// name of the process:
//   --listen ADDR:PORT      repeated; see listen.h
//   --advertise ADDR[:PORT] repeated; numeric
//   --seed ADDR:PORT        repeated; where others may be reached
//   --beacon no             never calls out to all machines of a link
// It confines itself before its first thread and its first socket. Then: keys, store, import, addresses,
// EVENT_BOOT, what is stored, and only then runner, clients and peers are listened to. It ends when the
// runner closes its socket or sends SIGTERM, and settles what was handed to the store before it does.
#ifndef NODE_IO_DAEMON_H
#define NODE_IO_DAEMON_H

// Returns the exit status: one of CHILD_STATUS_* (node/io/runner/sandbox/child.h).
int daemon_main(int argc, char **argv);

#endif
