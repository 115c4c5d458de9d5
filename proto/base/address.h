// address.h - a node's network address: a numeric IPv4 or IPv6 address and a port.
//
// Host names are never resolved here or sent to peers, because a record must mean the same on every node.
// IPv6 text follows RFC 5952. IPv4 is dotted decimal without leading zeros, which some parsers read as octal.
#ifndef PROTO_BASE_ADDRESS_H
#define PROTO_BASE_ADDRESS_H

#include "proto/base/base.h"

struct address {
    uint8_t ip[16];  // IPv4 in the first four bytes, the rest zero
    uint8_t ip_size; // 4 or 16, or 0 for no address
    uint16_t port;
};

enum {
    ADDRESS_TEXT_SIZE = 64,
};

// Prints an address as "1.2.3.4:5289", "[::1]:5289" or "none".
void address_print(const struct address *address, char out[ADDRESS_TEXT_SIZE]);
// Parses a numeric address. A missing port becomes `default_port`, and port 0 is allowed. IPv6 needs brackets
// only before a port.
bool address_parse(const char *text, uint16_t default_port, struct address *ret) WARN_UNUSED;
bool address_equal(const struct address *a, const struct address *b);
bool address_is_among(const struct address *address, const struct address *list, size_t count);
// Returns true unless the address is 0.0.0.0, ::, multicast or broadcast.
bool address_is_unicast(const struct address *address);

#endif
