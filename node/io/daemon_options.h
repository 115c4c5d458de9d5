// daemon_options.h - parses the command line that the runner passes to the network process (see daemon.h).
#ifndef NODE_IO_DAEMON_OPTIONS_H
#define NODE_IO_DAEMON_OPTIONS_H

#include "node/core/event.h"
#include "node/io/http/http_auth.h"
#include "node/io/listen_addresses.h"
#include "proto/record/profile.h"
#include "proto/record/resources.h"

struct daemon_options {
    struct listen_config listen;
    struct address seeds[LIMIT_ADDRESS_COUNT_MAX];
    size_t seed_count;
    enum profile profile;
    bool has_no_beacon;
    bool has_guests;           // true if other users may connect as unprivileged clients
    struct address http;       // HTTP listen address, or all zero if HTTP is disabled
    struct auth auth;          // accepted HTTP host names
    uint64_t store_size_bytes; // size limit of the database, or 0 for the default
    uint64_t files_bytes;      // the same for attached and collected files
    struct event_retention retention;
    struct resources_item resources[RESOURCES_COUNT_MAX];
    size_t resource_count;
    const char *discipline; // value of --queue (borrowed), or NULL if not given
    char why[256];          // error message if parsing fails
};

// Parses `words`, which start at the first option. Returns false and sets `options->why` on error.
bool daemon_options_parse(const char *const *words, size_t count, struct daemon_options *options) WARN_UNUSED;
// Replaces the advertised and seed addresses with those in the data of a FRAME_ADDRESSES.
void daemon_options_replace_addresses(struct daemon_options *options, struct bytes words);

#endif
