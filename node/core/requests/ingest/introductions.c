// introductions.c - ingests the records that a node presents in a handshake, before it is authenticated.
#include "node/core/requests/ingest/ingest.h"

#include "crdt/permission_check.h"
#include "node/core/fleet/state/self.h"
#include "proto/peer/message.h"

// Records of one introduction that may be refused or have to wait. Each costs a signature check.
enum { USELESS_COUNT_MAX = 16 };

// Returns true if an unknown peer may submit this record as proof of membership. An admission signed by an
// expired operator key is rejected whatever its date. If it really was signed in time, it will reach this
// node through an existing member.
static bool is_introduction(const struct ingest *ingest, struct bytes record)
{
    struct envelope envelope;
    if (envelope_parse(record, &envelope))
        return false;
    if (envelope.kind == ENVELOPE_NODE)
        return !permission_has_expired(&ingest->self->authority, &envelope.signer, ingest->self->wall_ms);
    const struct directory_node *signer = directory_find(&ingest->self->directory, &envelope.signer);
    if (envelope.kind == ENVELOPE_KEYS) // an expelled node could sign new ones without end
        return !signer || !signer->is_revoked;
    return envelope.kind == ENVELOPE_AUTHORITY || envelope.kind == ENVELOPE_INVITE ||
           envelope.kind == ENVELOPE_ADMISSION;
}

size_t ingest_peer_authority(struct ingest *ingest, struct bytes payload, size_t refused_max)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_list list;
    size_t refused_count = 0;
    if (message_list_decode(payload, &arena, &list))
        return refused_max;
    for (size_t i = 0; i < list.count && refused_count < refused_max; i++) {
        if (!list.items[i].size || list.items[i].data[0] != ENVELOPE_AUTHORITY)
            continue;
        const int outcome = ingest_peer_record(ingest, &(struct node_id){{0}}, list.items[i]);
        // The ancestors of a checkpoint come newest first, and so lack their parents.
        refused_count += outcome == INGEST_SIGNER_UNKNOWN ? !ingest->self->authority.vouched_count
                                                          : outcome && outcome != INGEST_KNOWN;
    }
    return refused_count;
}

void ingest_peer_introduction(struct ingest *ingest, struct bytes payload)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_list list;
    const struct node_id no_node = {{0}};
    if (message_list_decode(payload, &arena, &list))
        return;
    for (size_t i = 0, useless_count = 0; i < list.count && useless_count < USELESS_COUNT_MAX; i++) {
        if (!is_introduction(ingest, list.items[i])) {
            ingest->self->rejected++;
            continue;
        }
        const int outcome = ingest_peer_record(ingest, &no_node, list.items[i]);
        useless_count += outcome && outcome != INGEST_KNOWN;
    }
}
