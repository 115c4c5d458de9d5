#include "node/core/requests/join/join_server.h"

#include "crdt/directory_node.h"
#include "crdt/directory_record.h"
#include "crdt/node_directory.h"
#include "crdt/permission_check.h"
#include "crdt/record_queue.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/calendar/instant.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/membership/join_sessions.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/ingest_outcome.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/net.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/requests/ingest/audit_gate.h"
#include "node/core/requests/ingest/ingest.h"
#include "proto/base/version.h"
#include "proto/peer/invite_token.h"
#include "proto/peer/join_messages.h"
#include "proto/peer/message.h"
#include "proto/record/admission_proof.h"
#include "proto/record/authority_records.h"
#include "proto/record/signed_envelope.h"

#include <stdio.h>
#include <string.h>

enum {
    SENT_MEMBERS_MAX = BOUND(16, 2),
    TERMS_AGE_MS_MAX = 30 * 1000, // how long a joining node may take to sign the time of its admission
    BATCH_BYTES = BOUND(48 * 1024, 1024),
    // Directory bytes sent to a joining node, enough for about 600 nodes; its agent fetches the rest later
    DIRECTORY_BYTES = 256 * 1024,
};

static bool is_own_invite(const struct ingest *ingest, const struct directory_record *record)
{
    return record && record->kind == ENVELOPE_INVITE && record->is_live && record->body.invite.uses &&
           node_id_equal(&record->body.invite.inviter, &ingest->self->id);
}

// Returns true if `tag` belongs to a token for this node. The tag does not identify the invite, because any
// key with `invite` can sign another invite for the same token.
static bool is_tag_known(const struct ingest *ingest, const uint8_t tag[STREAM_TAG_SIZE])
{
    for (const struct directory_record *record = NULL;
         (record = join_sessions_next_record(ingest->net, record, ENVELOPE_INVITE));) {
        uint8_t own[TOKEN_TAG_SIZE];
        if (!is_own_invite(ingest, record))
            continue;
        token_tag(&ingest->self->fleet, &record->body.invite.token_key, own);
        if (memcmp(own, tag, sizeof own) == 0)
            return true;
    }
    return false;
}

bool join_server_accept(struct ingest *ingest, struct link *link, const uint8_t tag[STREAM_TAG_SIZE])
{
    if (!is_tag_known(ingest, tag)) {
        ingest->self->rejected++;
        return false;
    }
    link->is_joining = true;
    return stream_accept(&link->stream) == 0;
}

void join_server_on_hello(const struct ingest *ingest, struct link *link, struct bytes payload)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct join_hello hello;
    const uint64_t rank = join_hello_decode(payload, &arena, &hello) ? 0 : version_rank(hello.version);
    link->is_outdated = rank < version_rank(ingest->self->authority.min_version);
}

PRINTF_LIKE(3, 4)
static bool refuse(struct ingest *ingest, struct link *link, const char *format, ...)
{
    char text[LIMIT_TEXT_SIZE_MAX];
    FORMAT_TEXT(text, format);
    ingest->self->rejected++;
    link->is_closing = true;
    return stream_send(&link->stream, JOIN_REFUSED, bytes_of_text(text)) == 0;
}

// Returns the unsigned admission for a join request. A node name set in the invite overrides the requested
// one.
static struct admission admission_of(const struct directory_record *invite,
                                     const struct join_request *request)
{
    struct admission admission = {.invite = invite->id.hash,
                                  .use = request->terms.use,
                                  .node_key = request->node_key,
                                  .runner_key = request->runner_key,
                                  .consent = request->consent,
                                  .proof = request->proof,
                                  .at_ms = request->terms.at_ms};
    const char *pattern = invite->body.invite.name_pattern;
    const bool is_dictated = !strchr(pattern, '*');
    snprintf(admission.name, sizeof admission.name, "%s", is_dictated ? pattern : request->name);
    if (is_dictated)
        memcpy(admission.requested_name, request->name, sizeof admission.requested_name);
    return admission;
}

// Signs an admission record, ingests it and gossips it. Returns false if it was rejected.
static bool admit(struct ingest *ingest, const struct admission *admission, struct ingest_result *ret_result)
{
    CLEANUP(buffer_deinit) struct buffer body = {0}, envelope = {0};
    admission_encode(admission, &body);
    envelope_sign(&ingest->self->signer, ENVELOPE_ADMISSION, buffer_view(&body), &envelope);
    int outcome = ingest_record(ingest, buffer_view(&envelope), INGEST_JOINING, ret_result);
    if (outcome == 0)
        fleet_spread(ingest->fleet, &ret_result->id, buffer_view(&envelope), NULL);
    return outcome == 0;
}

static bool refuse_used(struct ingest *ingest, struct link *link, const struct invite_uses *uses)
{
    char when[INSTANT_TEXT_SIZE];
    instant_print(uses->last->body.admission.at_ms, when);
    return refuse(ingest, link,
                  "this token was already used by %s at %s; get a new one with `katydid invite`",
                  uses->last->body.admission.name, when);
}

enum name_use { // what a node's name means for a new node that asks for it
    NAME_FREE,
    NAME_REPLACEABLE, // the new node keeps the name and its pinned jobs, even if the dead one comes back
    NAME_TAKEN,
};

// Returns true if the node has joined, like a flashed device, with a token for several uses that gives what
// `terms` give.
static bool has_joined_alike(const struct directory_node *node, const struct invite *terms)
{
    const struct invite *former = node->admission ? &node->admission->invite->body.invite : NULL;
    return former && former->uses != 1 && former->is_worker && node->is_worker &&
           labels_equal(&former->labels, &terms->labels);
}

// The name of an expelled node is free. So is that of one that has left, for a token that may replace it. A
// token for several uses may lie on every copy of an image, so it replaces no node. A worker's gets only the
// names of expelled nodes of its own kind, because jobs, triggers and secrets may still refer to a name.
static enum name_use name_use_of(const struct ingest *ingest, const struct directory_record *invite,
                                 const struct directory_node *node)
{
    const struct invite *terms = &invite->body.invite;
    const enum fleet_state state = fleet_state_of(ingest->fleet, &node->id);
    if (node->is_revoked)
        return terms->uses == 1 || !terms->is_worker || has_joined_alike(node, terms) ? NAME_FREE
                                                                                      : NAME_TAKEN;
    if (terms->uses != 1 || !directory_record_is_unrestricted(invite, NULL, &ingest->self->authority) ||
        (terms->is_worker && !node->is_worker))
        return NAME_TAKEN;
    return state == FLEET_LEFT ? NAME_FREE : state == FLEET_DEAD ? NAME_REPLACEABLE : NAME_TAKEN;
}

// Refuses the join request if the node name that it asks for is taken. A dead node's name is reused only if
// it `is_chosen` explicitly.
static bool is_name_refused(struct ingest *ingest, struct link *link, const struct directory_record *invite,
                            const struct admission *admission, bool is_chosen)
{
    const struct node_id by = node_id_of(&admission->node_key);
    for (const struct directory_node *node = NULL;
         (node = directory_next_named(&ingest->self->directory, admission->name, node));) {
        const enum name_use use =
            node_id_equal(&node->id, &by) ? NAME_FREE : name_use_of(ingest, invite, node);
        if (use == NAME_FREE || (use == NAME_REPLACEABLE && is_chosen))
            continue;
        if (use == NAME_REPLACEABLE)
            (void)refuse(
                ingest, link,
                "%s is the name of a dead node; use --name %s to replace that node, or choose another name",
                node->name, node->name);
        else if (node->is_revoked)
            (void)refuse(
                ingest, link,
                "%s was the name of a %s; choose another name with --name, or get a token for one use",
                node->name, node->is_worker ? "worker that had another kind of token" : "peer");
        else
            (void)refuse(ingest, link,
                         "a node named %s %s; choose another name with --name, or get a token from "
                         "`katydid invite --replace %s`",
                         node->name,
                         fleet_state_of(ingest->fleet, &node->id) == FLEET_LEFT
                             ? "has left, and this token cannot take its name"
                             : "already exists",
                         node->name);
        return true;
    }
    return false;
}

// An invite to replace a node expels that node, which frees its name.
static void expel_replaced(struct ingest *ingest, const struct invite *invite)
{
    struct ingest_result result;
    struct envelope envelope;
    // Any other record would evade the checks of a client's records.
    if (envelope_parse(invite->expels, &envelope) || envelope.kind != ENVELOPE_NODE ||
        permission_has_expired(&ingest->self->authority, &envelope.signer, ingest->self->wall_ms) ||
        audit_gate_refuses(ingest->self, invite->expels))
        return;
    if (ingest_record(ingest, invite->expels, INGEST_JOINING, &result) == 0)
        fleet_spread(ingest->fleet, &result.id, invite->expels, NULL);
}

// Refuses the request and returns true if the token cannot be used now.
static bool is_token_refused(struct ingest *ingest, struct link *link, const struct directory_record *record,
                             const struct invite_uses *uses)
{
    const struct invite *invite = &record->body.invite;
    if (invite_tokens_is_revoked(&ingest->self->directory.tokens, record))
        (void)refuse(ingest, link, "this token was revoked; get a new one with `katydid invite`");
    else if (link->is_outdated)
        (void)refuse(ingest, link,
                     "this fleet needs katydid %s or later; upgrade this machine, and use the token again",
                     ingest->self->authority.min_version);
    else if (uses->is_spent)
        (void)refuse_used(ingest, link, uses);
    else if (fleet_is_worker(ingest->fleet, &ingest->self->id))
        (void)refuse(ingest, link,
                     "%s is a worker and admits no nodes; get a token from a peer with `katydid invite`",
                     fleet_node_name(ingest->fleet, &ingest->self->id));
    else if (answer_is_leaving(ingest->answers))
        (void)refuse(ingest, link,
                     "%s is leaving the fleet; get a token from another node with `katydid invite`",
                     fleet_node_name(ingest->fleet, &ingest->self->id));
    else if (!clock_is_trusted(ingest->self))
        (void)refuse(ingest, link,
                     "%s does not trust its clock, so it cannot tell whether this token has expired",
                     fleet_node_name(ingest->fleet, &ingest->self->id));
    else if (ingest->self->wall_ms > invite->expires_ms)
        (void)refuse(ingest, link, "this token has expired; get a new one with `katydid invite`");
    else if (permission_term_is_postdated(invite->made_ms, invite->expires_ms, ingest->self->wall_ms))
        (void)refuse(ingest, link,
                     "this token is dated too far in the future; get a new one with `katydid invite`");
    else
        return false;
    return true;
}

static bool send_terms(struct link *link, const struct join_terms *terms)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    join_terms_encode(terms, &body);
    return stream_send(&link->stream, JOIN_TERMS, buffer_view(&body)) == 0;
}

static bool handle_request(struct ingest *ingest, struct link *link, struct bytes body)
{
    struct join_request request;
    struct ingest_result result = {.text = ""};
    const struct directory_record *invite =
        join_request_decode(body, &request)
            ? NULL
            : directory_find_record(&ingest->self->directory, &(struct record_id){request.invite});
    if (!is_own_invite(ingest, invite) ||
        !join_request_verify(&request, stream_hash(&link->stream), &invite->body.invite.token_key))
        return refuse(ingest, link, "the request is not signed by the token's key");
    struct invite_uses uses = join_sessions_count_uses(ingest->net, &invite->id, &request.node_key);
    struct join_session session = {.link = link->id, .node = node_id_of(&request.node_key)};
    if (uses.own) {
        session.admission = uses.own->id;
    } else {
        if (is_token_refused(ingest, link, invite, &uses))
            return true;
        const struct join_terms terms = {uses.next, ingest->self->wall_ms};
        if (request.terms.use != terms.use || request.terms.at_ms > terms.at_ms ||
            request.terms.at_ms < terms.at_ms - TERMS_AGE_MS_MAX)
            return send_terms(link, &terms);
        const struct admission admission = admission_of(invite, &request);
        if (!admission_proof_verify(&admission, &invite->body.invite))
            return refuse(ingest, link, "the request is not signed by the token's key");
        expel_replaced(ingest, &invite->body.invite);
        if (is_name_refused(ingest, link, invite, &admission, request.is_chosen))
            return true;
        if (!admit(ingest, &admission, &result))
            return refuse(ingest, link, "this node was not admitted: %s", result.text);
        session.admission = result.id;
    }
    // Delay the reply until all writes so far are on disk, as they may include the admission
    session.ticket = ingest->self->outbox.ticket;
    join_sessions_add(ingest->net, &session);
    join_server_settled(ingest);
    return true;
}

// Ingests the joining node's keys record, the last message of a join. Always returns false, to close the
// link.
static bool accept_keys(struct ingest *ingest, const struct link *link, struct bytes body)
{
    const struct join_session *session = join_sessions_find(ingest->net, link->id);
    struct envelope envelope;
    struct ingest_result result;
    if (!session || !session->is_sent || envelope_parse(body, &envelope) || envelope.kind != ENVELOPE_KEYS ||
        !node_id_equal(&envelope.signer, &session->node))
        ingest->self->rejected++;
    else if (ingest_record(ingest, body, INGEST_JOINING, &result) == 0)
        fleet_spread(ingest->fleet, &result.id, body, NULL);
    ingest_retry(ingest);
    return false;
}

// Proves that this node may accept a token that names another peer. Returns false if it may not.
static bool send_mandate(struct ingest *ingest, struct link *link, struct bytes body)
{
    struct record_id id;
    struct reader reader = reader_of(body);
    reader_copy(&reader, id.hash.b, HASH_SIZE);
    const struct directory_node *self = directory_find(&ingest->self->directory, &ingest->self->id);
    const struct directory_record *named =
        reader_is_done(&reader) ? directory_find_record(&ingest->self->directory, &id) : NULL;
    if (!named || named->kind != ENVELOPE_INVITE || !self || !self->keys)
        return false;
    const struct directory_record *own = NULL;
    while ((own = join_sessions_next_record(ingest->net, own, ENVELOPE_INVITE)))
        if (is_own_invite(ingest, own) && directory_record_is_sibling(own, named))
            break;
    if (!own)
        return false;
    const struct public_key *signer =
        &authority_log_find_operator(&ingest->self->authority, &own->signer)->key;
    const struct bytes items[] = {
        [JOIN_MANDATE_OPERATOR_KEY] = bytes_of(signer->b, PUBLIC_KEY_SIZE),
        [JOIN_MANDATE_TOKEN_INVITE] = directory_record_bytes(named),
        [JOIN_MANDATE_PEER_INVITE] = directory_record_bytes(own),
        [JOIN_MANDATE_NODE_KEY] = bytes_of(self->key.b, PUBLIC_KEY_SIZE),
        [JOIN_MANDATE_KEYS_RECORD] = directory_record_bytes(self->keys),
    };
    CLEANUP(buffer_deinit) struct buffer reply = {0};
    message_list_encode(items, COUNT_OF(items), &reply);
    link->is_closing = true;
    return stream_send(&link->stream, JOIN_MANDATE, buffer_view(&reply)) == 0;
}

bool join_server_frame(struct ingest *ingest, struct link *link, uint8_t type, struct bytes body)
{
    if (type == JOIN_ASK_MANDATE && send_mandate(ingest, link, body))
        return true;
    if (type == JOIN_KEYS)
        return accept_keys(ingest, link, body);
    if (type == JOIN_REQUEST && !join_sessions_find(ingest->net, link->id))
        return handle_request(ingest, link, body);
    ingest->self->rejected++;
    return false;
}

struct batch { // records being sent to the joining node
    struct link *link;
    struct buffer list; // owned until batch_send()
};

static void batch_send(struct batch *batch)
{
    if (batch->list.size)
        (void)!stream_send(&batch->link->stream, JOIN_RECORDS, buffer_view(&batch->list));
    buffer_deinit(&batch->list);
}

static void batch_add(struct batch *batch, struct bytes record)
{
    if (message_list_append(&batch->list, record, BATCH_BYTES))
        return;
    batch_send(batch);
    message_list_encode(&record, 1, &batch->list);
}

static void add_proof(struct ingest *ingest, struct batch *batch, const struct node_id *node)
{
    CLEANUP(record_queue_deinit) struct record_queue proof = {0};
    struct record_id id;
    directory_prove(&ingest->self->directory, node, &proof);
    while (record_queue_pop(&proof, &id)) {
        const struct directory_record *record = directory_find_record(&ingest->self->directory, &id);
        const struct directory_node *signer =
            record->kind == ENVELOPE_KEYS ? directory_find(&ingest->self->directory, &record->signer) : NULL;
        // The keys of a peer of 1.0 that has left would keep a new worker from attaching.
        if (!signer || signer->has_views || signer->is_worker || fleet_is_old_peer(ingest->fleet, signer))
            batch_add(batch, directory_record_bytes(record));
    }
}

static void add_member(struct ingest *ingest, struct batch *batch, const struct members_node *member)
{
    if (!member || !member->record.size || !members_is_live(member))
        return;
    add_proof(ingest, batch, &member->id);
    batch_add(batch, buffer_view(&member->record));
}

// Adds the node directory to the records sent to a joining node. Without it, nodes that join one by one and
// then start together would all fetch the directory at the same time.
static void add_directory(struct ingest *ingest, struct batch *batch)
{
    const struct reconcile_view live = directory_live(&ingest->self->directory);
    for (size_t i = 0, size = 0; i < live.count && size < DIRECTORY_BYTES; i++) {
        const struct record_id id = {live.items[i].id};
        const struct bytes record =
            directory_record_bytes(directory_find_record(&ingest->self->directory, &id));
        batch_add(batch, record);
        size += record.size;
    }
}

// Sends the joining node the genesis record, the authority log, the directory and the addresses of some live
// members.
static void send_bootstrap(struct ingest *ingest, struct link *link, const struct join_session *session)
{
    struct batch batch = {.link = link};
    batch_add(&batch, buffer_view(&ingest->self->authority.genesis_envelope));
    for (size_t i = 0; i < ingest->self->authority.entry_count; i++)
        batch_add(&batch, buffer_view(&ingest->self->authority.entries[i]->envelope));
    add_proof(ingest, &batch, &ingest->self->id);
    add_proof(ingest, &batch, &session->node);
    const bool is_worker = fleet_is_worker(ingest->fleet, &session->node);
    const struct directory_node *old_peer = fleet_find_old_peer(ingest->fleet);
    if (old_peer)
        add_proof(ingest, &batch, &old_peer->id);
    if (!is_worker)
        add_directory(ingest, &batch);
    const struct members *members = gossip_members(ingest->fleet->gossip);
    add_member(ingest, &batch, gossip_find(ingest->fleet->gossip, &ingest->self->id));
    for (size_t i = 0, added = 0; i < members->count && added < SENT_MEMBERS_MAX; i++) {
        if (members_is_self(members, members->nodes[i]) || !members_is_counted(members->nodes[i]) ||
            (is_worker && members->nodes[i]->is_worker))
            continue;
        add_member(ingest, &batch, members->nodes[i]);
        added++;
    }
    batch_send(&batch);
    (void)!stream_send(&link->stream, JOIN_ADMITTED, bytes_of(session->admission.hash.b, HASH_SIZE));
}

void join_server_settled(struct ingest *ingest)
{
    for (size_t i = 0; i < ingest->net->joins.count; i++) {
        struct join_session *session = &ingest->net->joins.sessions[i];
        struct link *link = links_find(ingest->net, session->link);
        if (session->is_sent || session->ticket > ingest->self->settled_ticket || !link)
            continue;
        session->is_sent = true;
        send_bootstrap(ingest, link, session);
        links_write(ingest->net, link);
    }
}
