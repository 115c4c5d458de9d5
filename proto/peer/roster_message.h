// roster_message.h - the body of MESSAGE_ROSTER, with which peers share the liveness of their workers
// (gossip/roster.h).
//
//   kind u8 | after 16 | count u16 | entries
//   entry: id 16 | version u64 | state u8 | free slots u8 | clock s i32 | silent ms u32 |
//          record size u16 | record
#ifndef PROTO_PEER_ROSTER_MESSAGE_H
#define PROTO_PEER_ROSTER_MESSAGE_H

#include "proto/base/bytes.h"
#include "proto/base/ids.h"

enum { ROSTER_ENTRY_COUNT_MAX = 48 }; // with their records, these fit into one frame

enum roster_kind {
    ROSTER_CHANGES,
    ROSTER_WANT,      // asks for the page that follows the id `after`
    ROSTER_PAGE,      // all entries from `after`, exclusive, to the last one, in id order; never empty
    ROSTER_LAST_PAGE, // all entries that follow `after`
};

enum roster_state { ROSTER_ONLINE, ROSTER_SUSPECT, ROSTER_OFFLINE };

struct roster_entry {
    struct node_id id;
    uint64_t version; // members_version_digest() of the record to which the entry refers
    enum roster_state state;
    uint8_t free_slots;
    int32_t clock_s;    // see PACKET_CLOCK
    uint32_t silent_ms; // time since the worker's last heartbeat
    struct bytes
        record; // its alive or leave record, or empty if that was reported before; a view into the body
};

struct roster_message {
    enum roster_kind kind;
    struct node_id after;
    struct roster_entry entries[ROSTER_ENTRY_COUNT_MAX];
    size_t count;
};

// Returns false if the body is malformed. Trailing bytes are ignored.
bool roster_message_decode(struct bytes body, struct roster_message *ret) WARN_UNUSED;
// Appends the body. A record that exceeds a datagram is left out, since no honest worker signs one.
void roster_message_encode(const struct roster_message *message, struct buffer *out);

#endif
