// daemon_options.h - what the runner tells the network process on its command line; see daemon.h.
#ifndef NODE_IO_DAEMON_OPTIONS_H
#define NODE_IO_DAEMON_OPTIONS_H

#include "node/io/http/gate.h"
#include "node/io/listen.h"
#include "proto/resources.h"

struct daemon_options {
    struct listen_wish wish;
    struct address seeds[LIMIT_ADDRESS_COUNT_MAX];
    size_t seed_count;
    bool has_no_beacon;
    bool has_guests;     // node/io/control_server.h
    struct address http; // zeroes: none is served
    struct gate gate;    // its names
    struct resources_item resources[RESOURCES_COUNT_MAX];
    size_t resource_count;
    const char *discipline; // one of the words; NULL: none
    char why[256];          // one line for people when they are refused
};

// `words` begin with the first option.
bool daemon_options_parse(const char *const *words, size_t count, struct daemon_options *options) WARN_UNUSED;

#endif
