#include "node/cli/setup/join_verify.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/client/nodes.h"
#include "proto/record/member.h"
#include "proto/record/record_batch.h"

// Reads the next record of the given kind from the parcel. Returns false at the end.
static bool next_record(struct reader *reader, enum envelope_kind kind, struct bytes *ret_record)
{
    while (record_batch_next(reader, ret_record))
        if (ret_record->size && ret_record->data[0] == kind)
            return true;
    return false;
}

static int count_all(struct bytes records, size_t *ret_count)
{
    struct bytes record;
    size_t count = 0;
    struct reader reader = reader_of(records);
    while (record_batch_next(&reader, &record))
        count++;
    if (!reader_is_done(&reader) || count > JOIN_VERIFY_RECORD_COUNT_MAX)
        return JOIN_VERIFY_MALFORMED;
    *ret_count = count;
    return 0;
}

static int load_log(struct join_verify *new_node, const struct join_verify_claim *claim)
{
    struct bytes record;
    uint64_t needed;
    struct reader reader = reader_of(claim->records);
    if (!next_record(&reader, ENVELOPE_GENESIS, &record) ||
        authority_log_init(&new_node->log, record, &claim->token->fleet))
        return JOIN_VERIFY_OTHER_FLEET;
    reader = reader_of(claim->records);
    while (next_record(&reader, ENVELOPE_AUTHORITY, &record)) {
        int outcome = authority_log_add(&new_node->log, record, &needed);
        if (outcome && outcome != AUTHORITY_LOG_KNOWN && outcome != AUTHORITY_LOG_FORK)
            return JOIN_VERIFY_BAD_LOG;
    }
    bool has_entry =
        authority_log_has(&new_node->log, claim->token->authority_number, &claim->token->authority_head);
    return has_entry ? 0 : JOIN_VERIFY_OLD_LOG;
}

// Verifies our admission record, the invite that it refers to, and the signers of both.
static int check_admission(struct join_verify *new_node, const struct join_verify_claim *claim)
{
    const struct directory_record *admission = directory_find_record(&new_node->directory, &claim->admission);
    struct node_id own = node_id_of(&claim->node_key);
    struct public_key token_key;
    struct secret_key token_secret;
    if (!admission || !admission->is_live || admission->kind != ENVELOPE_ADMISSION ||
        memcmp(&admission->body.admission.node_key, &claim->node_key, sizeof claim->node_key) != 0)
        return JOIN_VERIFY_NOT_ADMITTED;
    const struct directory_node *inviter = directory_find(&new_node->directory, &admission->signer);
    if (!inviter || !inviter->has_keys || inviter->is_revoked ||
        memcmp(&inviter->datagram_key, &claim->token->inviter_key, sizeof inviter->datagram_key) != 0)
        return JOIN_VERIFY_OTHER_INVITER;
    envelope_keypair(claim->token->seed, &token_key, &token_secret);
    sodium_memzero(&token_secret, sizeof token_secret);
    if (!admission->invite ||
        memcmp(&admission->invite->body.invite.token_key, &token_key, sizeof token_key) != 0)
        return JOIN_VERIFY_NOT_OUR_INVITE;
    new_node->self = directory_find(&new_node->directory, &own);
    return new_node->self && !new_node->self->is_revoked ? 0 : JOIN_VERIFY_NOT_ADMITTED;
}

// Returns true if `record` is a valid alive record of another known node. Sets *ret_forged if the record
// names such a node but has an invalid signature.
static bool is_member(const struct join_verify *new_node, struct bytes record, bool *ret_forged)
{
    struct envelope envelope;
    struct record_id id;
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct member_alive alive;
    if (envelope_parse(record, &envelope))
        return false;
    const struct directory_node *node = directory_find(&new_node->directory, &envelope.signer);
    if (!node || node->is_revoked || node == new_node->self)
        return false;
    *ret_forged = envelope_verify(&envelope, &new_node->log.fleet, &node->key, &id) != 0;
    return !*ret_forged && member_alive_decode(envelope.body, &arena, &alive) == 0;
}

static int load_members(struct join_verify *new_node, const struct join_verify_claim *claim,
                        size_t record_count)
{
    struct bytes record;
    bool is_forged = false;
    new_node->members = base_alloc(record_count + 1, sizeof *new_node->members);
    struct reader reader = reader_of(claim->records);
    while (!is_forged && next_record(&reader, ENVELOPE_ALIVE, &record)) {
        if (is_member(new_node, record, &is_forged))
            new_node->members[new_node->member_count++] = record;
    }
    return is_forged ? JOIN_VERIFY_FORGED : 0;
}

int join_verify_init(struct join_verify *new_node, const struct join_verify_claim *claim)
{
    size_t count = 0;
    *new_node = (struct join_verify){0};
    directory_init(&new_node->directory);
    int outcome = count_all(claim->records, &count);
    if (outcome == 0)
        outcome = load_log(new_node, claim);
    if (outcome == 0 && !nodes_fill(claim->records, &new_node->log, &new_node->directory))
        outcome = JOIN_VERIFY_FORGED;
    if (outcome == 0)
        outcome = check_admission(new_node, claim);
    return outcome ? outcome : load_members(new_node, claim, count);
}

void join_verify_deinit(struct join_verify *new_node)
{
    authority_log_deinit(&new_node->log);
    directory_deinit(&new_node->directory);
    free(new_node->members);
    *new_node = (struct join_verify){0};
}

const char *join_verify_outcome_text(int outcome)
{
    static const char *const TEXTS[] = {
        [0] = "all records are valid",
        [JOIN_VERIFY_MALFORMED] = "its records cannot be read by this version",
        [JOIN_VERIFY_OTHER_FLEET] = "it belongs to another fleet than the token",
        [JOIN_VERIFY_BAD_LOG] = "its authority log is not signed by the fleet's root key",
        [JOIN_VERIFY_OLD_LOG] = "its authority log lacks the entry that the token names",
        [JOIN_VERIFY_FORGED] = "it sent records with invalid signatures",
        [JOIN_VERIFY_OTHER_INVITER] = "the admission is not signed by the node that invited this machine",
        [JOIN_VERIFY_NOT_OUR_INVITE] = "the admission belongs to another token",
        [JOIN_VERIFY_NOT_ADMITTED] = "its admission is not valid for this machine's key",
    };
    return TEXT_AT(TEXTS, outcome, "its records are invalid");
}
