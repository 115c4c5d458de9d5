#include "node/core/fleet/membership/worker_rules.h"

#include "node/core/fleet/membership/fleet_membership.h"
#include "proto/peer/gossip_packet.h"
#include "proto/peer/message.h"
#include "proto/transport/datagram_handshake_and_cipher.h"

struct row {
    const char *name;
    enum worker_rule from, to;
};

#define MESSAGE(kind, from, to)  [WORKER_MESSAGE][kind] = {#kind, WORKER_##from, WORKER_##to}
#define ROW(traffic, kind, from) [WORKER_##traffic][kind] = {#kind, WORKER_##from, WORKER_REFUSED}

static const struct row RULES[WORKER_SIGNED_RECORD + 1][ENVELOPE_EVENT + 1] = {
    // Table sync. An attached worker gets only its view (workers/worker_view.h).
    MESSAGE(MESSAGE_VIEW, REFUSED, ALLOWED),
    MESSAGE(MESSAGE_ROSTER, REFUSED, REFUSED),
    MESSAGE(MESSAGE_RECORDS, ALLOWED, ALLOWED),
    MESSAGE(MESSAGE_WANT, ALLOWED, ALLOWED),
    MESSAGE(MESSAGE_AUTHORITY, ALLOWED, ALLOWED),
    MESSAGE(MESSAGE_RECONCILE, ALLOWED, ALLOWED),
    MESSAGE(MESSAGE_MEMBERS, ALLOWED, ALLOWED),
    MESSAGE(MESSAGE_MEMBERS_WANT, ALLOWED, ALLOWED),
    // Transport. A worker may be an end of a relayed link, but never its relay.
    MESSAGE(MESSAGE_PROBE, ALLOWED, ALLOWED),
    MESSAGE(MESSAGE_PATH, ALLOWED, ALLOWED),
    MESSAGE(MESSAGE_ECHO, ALLOWED, ALLOWED),
    MESSAGE(MESSAGE_UNSUPPORTED, ALLOWED, ALLOWED),
    MESSAGE(MESSAGE_RELAY, OWN, ALLOWED),
    MESSAGE(MESSAGE_CLONE, REFUSED, REFUSED), // only two machines with the same key exchange these
    // History. A worker delivers its records, and is no replica.
    MESSAGE(MESSAGE_STORE, OWN, OWN),
    MESSAGE(MESSAGE_STORED, ALLOWED, ALLOWED),
    MESSAGE(MESSAGE_PROVISIONAL, OWN, REFUSED),
    MESSAGE(MESSAGE_COMPARE, OWN, REFUSED),
    MESSAGE(MESSAGE_COMPARED, REFUSED, ALLOWED),
    MESSAGE(MESSAGE_OFFER, ALLOWED, REFUSED),
    MESSAGE(MESSAGE_MISSING, REFUSED, ALLOWED),
    MESSAGE(MESSAGE_CATCH_UP, OWN, REFUSED),
    MESSAGE(MESSAGE_INBOX, OWN, OWN),
    MESSAGE(MESSAGE_AUDIT_WANT, REFUSED, REFUSED),
    MESSAGE(MESSAGE_AUDIT, REFUSED, REFUSED),
    MESSAGE(MESSAGE_AUDIT_UPLOAD, ALLOWED, REFUSED),
    MESSAGE(MESSAGE_AUDIT_RECEIPT, REFUSED, ALLOWED),
    // Content. A worker gets that of the jobs that run on it. A chunk counts only if it was asked for.
    MESSAGE(MESSAGE_CHUNK_WANT, OWN, OWN),
    MESSAGE(MESSAGE_CHUNK, ALLOWED, OWN),
    MESSAGE(MESSAGE_CHUNK_MAP, OWN, OWN),

    // Scheduling. A worker owns only the jobs that are pinned to it, and neither dispatches nor grants.
    MESSAGE(MESSAGE_TAKEOVER, OWN, OWN),
    MESSAGE(MESSAGE_TAKEOVER_REPLY, OWN, ALLOWED),
    MESSAGE(MESSAGE_DISPATCH, OWN, ALLOWED),
    MESSAGE(MESSAGE_PERMITS, OWN, REFUSED),
    MESSAGE(MESSAGE_PERMITTED, REFUSED, ALLOWED),
    // Votes. A worker asks for them for the jobs that run on it, and is never a voter.
    MESSAGE(MESSAGE_VOTE_WANT, OWN, REFUSED),
    MESSAGE(MESSAGE_VOTE, REFUSED, ALLOWED),
    MESSAGE(MESSAGE_SEAL_WANT, REFUSED, REFUSED),
    MESSAGE(MESSAGE_SEAL, REFUSED, REFUSED),
    MESSAGE(MESSAGE_VOTE_COPY_WANT, REFUSED, REFUSED),
    MESSAGE(MESSAGE_VOTE_COPY, REFUSED, REFUSED),
    // Reports. A worker gives them, and gets none.
    MESSAGE(MESSAGE_LIVE_RUN, OWN, OWN),
    MESSAGE(MESSAGE_ROLLOUT, OWN, OWN),
    MESSAGE(MESSAGE_MEMBER_CHANGE, REFUSED, REFUSED),
    MESSAGE(MESSAGE_HEALTH, OWN, REFUSED),
    MESSAGE(MESSAGE_HEALTH_FORWARDED, REFUSED, REFUSED),
    MESSAGE(MESSAGE_HEALTH_WANT, REFUSED, ALLOWED),
    MESSAGE(MESSAGE_WATCH, REFUSED, ALLOWED),
    MESSAGE(MESSAGE_WATCH_EVENTS, OWN, REFUSED),
    MESSAGE(MESSAGE_WATCH_FORWARDED, REFUSED, REFUSED),
    // Queries. The answer to a worker holds only the records of its own tasks.
    MESSAGE(MESSAGE_REPLY, OWN, OWN),
    MESSAGE(MESSAGE_QUERY_RUNS, OWN, OWN),
    MESSAGE(MESSAGE_QUERY_RUN, OWN, OWN),
    MESSAGE(MESSAGE_QUERY_DUE, OWN, OWN),
    MESSAGE(MESSAGE_QUERY_OUTPUT, OWN, OWN),
    MESSAGE(MESSAGE_QUERY_EVENT_LOG, OWN, OWN),
    MESSAGE(MESSAGE_QUERY_CAUSE, OWN, OWN),
    MESSAGE(MESSAGE_QUERY_STATUS, REFUSED, OWN),
    MESSAGE(MESSAGE_QUERY_QUEUE, REFUSED, OWN),
    MESSAGE(MESSAGE_QUERY_PREFLIGHT, REFUSED, OWN),
    MESSAGE(MESSAGE_QUERY_METRICS, REFUSED, ALLOWED),
    MESSAGE(MESSAGE_QUERY_COUNTS, REFUSED, REFUSED),
    MESSAGE(MESSAGE_CAUSE_CHANGED, ALLOWED, REFUSED),

    // A QUESTION, like a beacon, is anonymous and starts only a handshake.
    ROW(DATAGRAM, DATAGRAM_QUESTION, ALLOWED),
    ROW(DATAGRAM, DATAGRAM_ANSWER, ALLOWED),
    ROW(DATAGRAM, DATAGRAM_FIRST, ALLOWED),
    ROW(DATAGRAM, DATAGRAM_SEALED, ALLOWED),

    // Gossip ignores a worker's clock, and its word that another node is alive (members_is_witness()).
    ROW(PACKET, PACKET_PING, ALLOWED),
    ROW(PACKET, PACKET_ACK, ALLOWED),
    ROW(PACKET, PACKET_PING_REQ, ALLOWED),
    ROW(PACKET, PACKET_RELAYED, REFUSED),
    ROW(PACKET, PACKET_NACK, REFUSED),
    ROW(PACKET, PACKET_RUMORS, ALLOWED),

    ROW(RUMOR, RUMOR_ALIVE, ALLOWED),
    ROW(RUMOR, RUMOR_LEAVE, ALLOWED),
    ROW(RUMOR, RUMOR_SUSPICION, ALLOWED),
    ROW(RUMOR, FLEET_CLASS_RECORD, ALLOWED),
    ROW(RUMOR, FLEET_CLASS_ID, ALLOWED),
    ROW(RUMOR, FLEET_CLASS_HEALTH, OWN),

    // No node may sign these.
    ROW(SIGNED_RECORD, ENVELOPE_GENESIS, REFUSED),
    ROW(SIGNED_RECORD, ENVELOPE_AUTHORITY, REFUSED),
    ROW(SIGNED_RECORD, ENVELOPE_INVITE, REFUSED),
    ROW(SIGNED_RECORD, ENVELOPE_NODE, REFUSED),
    ROW(SIGNED_RECORD, ENVELOPE_DEFINITION, REFUSED),
    ROW(SIGNED_RECORD, ENVELOPE_PAUSE, REFUSED),
    ROW(SIGNED_RECORD, ENVELOPE_DELETE, REFUSED),
    ROW(SIGNED_RECORD, ENVELOPE_RUN_REQUEST, REFUSED),
    ROW(SIGNED_RECORD, ENVELOPE_SECRET, REFUSED),
    ROW(SIGNED_RECORD, ENVELOPE_OUTLINE, REFUSED),
    ROW(SIGNED_RECORD, ENVELOPE_VOTE, REFUSED),
    // Membership. A worker's suspicion counts only on the worker, so the suspected node still refutes it.
    ROW(SIGNED_RECORD, ENVELOPE_ADMISSION, REFUSED),
    ROW(SIGNED_RECORD, ENVELOPE_KEYS, ALLOWED),
    ROW(SIGNED_RECORD, ENVELOPE_ALIVE, ALLOWED),
    ROW(SIGNED_RECORD, ENVELOPE_LEAVE, ALLOWED),
    ROW(SIGNED_RECORD, ENVELOPE_SUSPICION, OWN),
    // History (job/signer_check.h).
    ROW(SIGNED_RECORD, ENVELOPE_CLAIM, OWN),
    ROW(SIGNED_RECORD, ENVELOPE_RESULT, OWN),
    ROW(SIGNED_RECORD, ENVELOPE_SKIP, OWN),
    ROW(SIGNED_RECORD, ENVELOPE_CURSOR, OWN),
    ROW(SIGNED_RECORD, ENVELOPE_SEGMENT, OWN),
    // An event starts only the jobs that opt in (directory_node_fires()).
    ROW(SIGNED_RECORD, ENVELOPE_EVENT, ALLOWED),
};

static struct row find_row(enum worker_traffic traffic, uint8_t kind)
{
    return kind < COUNT_OF(RULES[traffic]) ? RULES[traffic][kind] : (struct row){0};
}

enum worker_rule worker_rule_from(const struct fleet *fleet, const struct node_id *node,
                                  enum worker_traffic traffic, uint8_t kind)
{
    return fleet_is_worker(fleet, node) ? find_row(traffic, kind).from : WORKER_ALLOWED;
}

enum worker_rule worker_rule_to(const struct fleet *fleet, const struct node_id *node, uint8_t type)
{
    return fleet_is_worker(fleet, node) ? find_row(WORKER_MESSAGE, type).to : WORKER_ALLOWED;
}

const char *worker_rule_name(enum worker_traffic traffic, uint8_t kind)
{
    const char *name = find_row(traffic, kind).name;
    return name ? name : "unknown";
}
