// daemon.h - the network process: connects the I/O modules to the core, runs the event loop, and shuts down.
//
// The runner starts it (node/runner/sandbox/network_child_supervisor.h) in DIR/net with three descriptors.
// Options follow the process name:
//     --listen ADDR:PORT      repeatable; see listen_addresses.h
//     --advertise ADDR[:PORT] repeatable; numeric
//     --seed ADDR:PORT        repeatable; address of another node
//     --beacon no             disables multicast discovery
// The process enters its sandbox before it creates any thread or socket. Startup order: keys, store, import,
// addresses, EVENT_BOOT, stored records. Only then does it read from the runner, clients and peers. It exits
// when the runner closes its socket or sends SIGTERM, after committing pending store writes.
#ifndef NODE_IO_DAEMON_H
#define NODE_IO_DAEMON_H

// Returns the exit status: one of CHILD_STATUS_* (node/runner/sandbox/network_child_supervisor.h).
int daemon_main(int argc, char **argv);

#endif
