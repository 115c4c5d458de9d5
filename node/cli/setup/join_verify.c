#include "node/cli/setup/join_verify.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/client/verified_nodes.h"
#include "proto/peer/join_messages.h"
#include "proto/peer/message.h"
#include "proto/record/member_records.h"
#include "proto/record/record_batch_framing.h"

// Reads the next record of the given kind from the batch. Returns false at the end.
static bool next_record(struct reader *reader, enum envelope_kind kind, struct bytes *ret_record)
{
    while (record_batch_next(reader, ret_record))
        if (ret_record->size && ret_record->data[0] == kind)
            return true;
    return false;
}

static int count_all(struct bytes records, size_t *count)
{
    struct bytes record;
    struct reader reader = reader_of(records);
    while (record_batch_next(&reader, &record))
        ++*count;
    return reader_is_done(&reader) && *count <= JOIN_VERIFY_RECORD_COUNT_MAX ? 0 : JOIN_VERIFY_MALFORMED;
}

static int load_log(struct join_verify *verify, const struct join_verify_claim *claim)
{
    struct bytes record;
    struct reader reader = reader_of(claim->records);
    if (!next_record(&reader, ENVELOPE_GENESIS, &record) ||
        authority_log_init(&verify->log, record, &claim->token->fleet))
        return JOIN_VERIFY_OTHER_FLEET;
    reader = reader_of(claim->records);
    while (next_record(&reader, ENVELOPE_AUTHORITY, &record))
        if (authority_log_replay(&verify->log, record))
            return JOIN_VERIFY_BAD_LOG;
    bool has_entry =
        authority_log_has(&verify->log, claim->token->authority_number, &claim->token->authority_head);
    return has_entry ? 0 : JOIN_VERIFY_OLD_LOG;
}

// Verifies the record that admits this node to the fleet, the invite that it refers to, and the signers of
// both.
static int check_admission(struct join_verify *verify, const struct join_verify_claim *claim)
{
    const struct directory_record *admission = directory_find_record(&verify->directory, &claim->admission);
    struct node_id own = node_id_of(&claim->node_key);
    struct public_key token_key;
    struct secret_key token_secret;
    if (!admission || !admission->is_live || admission->kind != ENVELOPE_ADMISSION ||
        memcmp(&admission->body.admission.node_key, &claim->node_key, sizeof claim->node_key) != 0)
        return JOIN_VERIFY_NOT_ADMITTED;
    const struct directory_node *inviter = directory_find(&verify->directory, &admission->signer);
    if (!inviter || !inviter->has_keys || inviter->is_revoked ||
        memcmp(&inviter->datagram_key, &claim->token->inviter_key, sizeof inviter->datagram_key) != 0)
        return JOIN_VERIFY_OTHER_INVITER;
    envelope_keypair(claim->token->seed, &token_key, &token_secret);
    sodium_memzero(&token_secret, sizeof token_secret);
    if (!admission->invite ||
        memcmp(&admission->invite->body.invite.token_key, &token_key, sizeof token_key) != 0)
        return JOIN_VERIFY_NOT_OUR_INVITE;
    verify->self = directory_find(&verify->directory, &own);
    return verify->self && !verify->self->is_revoked ? 0 : JOIN_VERIFY_NOT_ADMITTED;
}

// Returns true if `record` is a valid announcement that another known node is alive. Sets *ret_forged if it
// claims to come from such a node but its signature is invalid.
static bool is_member(const struct join_verify *verify, struct bytes record, bool *ret_forged)
{
    struct envelope envelope;
    struct record_id id;
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct member_alive alive;
    if (envelope_parse(record, &envelope))
        return false;
    const struct directory_node *node = directory_find(&verify->directory, &envelope.signer);
    if (!node || node->is_revoked || node == verify->self)
        return false;
    *ret_forged = envelope_verify(&envelope, &verify->log.fleet, &node->key, &id) != 0;
    return !*ret_forged && member_alive_decode(envelope.body, &arena, &alive) == 0;
}

static int load_members(struct join_verify *verify, const struct join_verify_claim *claim,
                        size_t record_count)
{
    struct bytes record;
    bool is_forged = false;
    verify->members = base_alloc(record_count + 1, sizeof *verify->members);
    struct reader reader = reader_of(claim->records);
    while (!is_forged && next_record(&reader, ENVELOPE_ALIVE, &record))
        if (is_member(verify, record, &is_forged))
            verify->members[verify->member_count++] = record;
    return is_forged ? JOIN_VERIFY_FORGED : 0;
}

int join_verify_init(struct join_verify *verify, const struct join_verify_claim *claim)
{
    size_t count = 0;
    *verify = (struct join_verify){0};
    directory_init(&verify->directory);
    int outcome = count_all(claim->records, &count);
    if (outcome == 0)
        outcome = load_log(verify, claim);
    if (outcome == 0 && !nodes_fill(claim->records, &verify->log, &verify->directory))
        outcome = JOIN_VERIFY_FORGED;
    if (outcome == 0)
        outcome = check_admission(verify, claim);
    return outcome ? outcome : load_members(verify, claim, count);
}

void join_verify_deinit(struct join_verify *verify)
{
    authority_log_deinit(&verify->log);
    directory_deinit(&verify->directory);
    free(verify->members);
    *verify = (struct join_verify){0};
}

struct mandate_record {
    struct envelope envelope;
    struct record_id id;
    struct node_id signer;
};

static bool open_record(const struct token *token, struct bytes record, enum envelope_kind kind,
                        struct bytes signer, struct mandate_record *out)
{
    struct public_key key;
    if (signer.size != sizeof key.b)
        return false;
    memcpy(key.b, signer.data, sizeof key.b);
    out->signer = node_id_of(&key);
    return envelope_parse(record, &out->envelope) == 0 && out->envelope.kind == kind &&
           envelope_verify(&out->envelope, &token->fleet, &key, &out->id) == 0;
}

bool join_verify_mandate(struct bytes mandate, struct token *token)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_list list;
    struct mandate_record named, own, peer;
    struct invite named_invite, own_invite;
    struct node_keys keys;
    if (message_list_decode(mandate, &arena, &list) || list.count < JOIN_MANDATE_ITEM_COUNT)
        return false;
    const struct bytes *items = list.items, issuer = items[JOIN_MANDATE_OPERATOR_KEY];
    if (!open_record(token, items[JOIN_MANDATE_TOKEN_INVITE], ENVELOPE_INVITE, issuer, &named) ||
        !open_record(token, items[JOIN_MANDATE_PEER_INVITE], ENVELOPE_INVITE, issuer, &own) ||
        !open_record(token, items[JOIN_MANDATE_KEYS_RECORD], ENVELOPE_KEYS, items[JOIN_MANDATE_NODE_KEY],
                     &peer))
        return false;
    if (!hash_equal(&named.id.hash, &token->invite) ||
        invite_decode(named.envelope.body, &arena, &named_invite) ||
        invite_decode(own.envelope.body, &arena, &own_invite) ||
        node_keys_decode(peer.envelope.body, &arena, &keys))
        return false;
    if (memcmp(&own_invite.token_key, &named_invite.token_key, sizeof own_invite.token_key) != 0 ||
        own_invite.uses != named_invite.uses || !node_id_equal(&own_invite.inviter, &peer.signer))
        return false;
    token->invite = own.id.hash;
    token->inviter_key = keys.datagram_key;
    return true;
}

const char *join_verify_outcome_text(int outcome)
{
    static const char *const TEXTS[] = {
        [0] = "all records are valid",
        [JOIN_VERIFY_MALFORMED] = "its records cannot be read by this version",
        [JOIN_VERIFY_OTHER_FLEET] = "it is not in the fleet that issued the token",
        [JOIN_VERIFY_BAD_LOG] = "its authority log is not signed by the fleet's root key",
        [JOIN_VERIFY_OLD_LOG] = "its authority log lacks the entry that the token names",
        [JOIN_VERIFY_FORGED] = "it sent records with invalid signatures",
        [JOIN_VERIFY_OTHER_INVITER] = "the admission is not signed by the node that invited this machine",
        [JOIN_VERIFY_NOT_OUR_INVITE] = "the admission belongs to another token",
        [JOIN_VERIFY_NOT_ADMITTED] = "its admission is not valid for this machine's key",
    };
    return TEXT_AT(TEXTS, outcome, "its records are invalid");
}
