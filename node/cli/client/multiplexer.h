// multiplexer.h - carries many connections over one stream of bytes.
//
// A frame is channel u32 | kind u8 | size u32 | data. Each channel has its own window, as in SSH (RFC 4254,
// section 5.2), so a connection that is not read delays no other. One end accepts connections, and the other
// opens one for each. The first byte that an accepted connection reads is 0, or the errno with which that has
// failed.
#ifndef NODE_CLI_CLIENT_MULTIPLEXER_H
#define NODE_CLI_CLIENT_MULTIPLEXER_H

struct multiplexer_end {           // all descriptors are borrowed
    int input, output;             // the stream; made non-blocking
    int listener;                  // of the end that accepts, otherwise -1
    int lifeline;                  // stops the multiplexer when it becomes readable, or -1
    int (*connect)(void *context); // of the other end; returns a non-blocking socket or -errno
    void *context;
};

// Runs until the stream ends or is malformed, and then closes all connections. SIGPIPE must be ignored.
void multiplexer_run(const struct multiplexer_end *end);

#endif
