#include "crdt/directory_record.h"

#include "crdt/hlc_stamp.h"
#include "crdt/permission_check.h"
#include "crdt/scope_match.h"

#include <stdlib.h>
#include <string.h>

#define KEYS_STAMP (UINT64_C(1) << 63) // sorts after every real timestamp

static bool record_decode(struct directory_record *record, const struct envelope *envelope)
{
    switch (envelope->kind) {
    case ENVELOPE_INVITE:
        return invite_decode(envelope->body, &record->arena, &record->body.invite) == 0;
    case ENVELOPE_ADMISSION:
        if (admission_decode(envelope->body, &record->arena, &record->body.admission) != 0)
            return false;
        record->subject = node_id_of(&record->body.admission.node_key);
        record->stamp = stamp_of_wall_ms(record->body.admission.at_ms);
        return true;
    case ENVELOPE_KEYS:
        if (node_keys_decode(envelope->body, &record->arena, &record->body.keys) != 0)
            return false;
        record->subject = envelope->signer;
        record->stamp = KEYS_STAMP;
        return true;
    case ENVELOPE_NODE:
        if (node_record_decode(envelope->body, &record->arena, &record->body.node) != 0)
            return false;
        record->subject = node_id_of(&record->body.node.node_key);
        record->is_expelling = record->body.node.is_expelled;
        return true;
    default:
        return false;
    }
}

struct directory_record *directory_record_new(const struct record_id *id, const struct envelope *envelope)
{
    struct directory_record *record = base_alloc(1, sizeof *record + envelope->raw.size);
    record->id = *id;
    record->kind = envelope->kind;
    record->signer = envelope->signer;
    record->size = (uint32_t)envelope->raw.size;
    memcpy(record->envelope, envelope->raw.data, envelope->raw.size);
    if (record_decode(record, envelope))
        return record;
    directory_record_free(record);
    return NULL;
}

void directory_record_free(struct directory_record *record)
{
    if (record)
        arena_deinit(&record->arena);
    free(record);
}

struct bytes directory_record_bytes(const struct directory_record *record)
{
    return bytes_of(record->envelope, record->size);
}

int directory_record_compare(const struct tree_node *node, const void *id)
{
    return id_compare(&((const struct directory_record *)(const void *)node)->id, id,
                      sizeof(struct record_id));
}

bool directory_record_is_unrestricted(const struct directory_record *invite, const struct hash *admission,
                                      const struct authority_log *log)
{
    const struct permission_request request = {.record = admission,
                                               .action = SCOPE_INVITE,
                                               .needs_unrestricted = true,
                                               .authority_number = invite->body.invite.authority_number};
    return permission_is_accepted(permission_check(log, &invite->signer, &request));
}

bool directory_record_allows_name(const struct invite *invite, const char *name)
{
    size_t size = strlen(invite->name_pattern);
    if (size && invite->name_pattern[size - 1] == '*')
        return strncmp(invite->name_pattern, name, size - 1) == 0;
    return strcmp(invite->name_pattern, name) == 0;
}

bool directory_record_has_token(const struct directory_record *record, const struct invite *invite)
{
    return memcmp(&record->body.invite.token_key, &invite->token_key, sizeof invite->token_key) == 0;
}

bool directory_record_is_sibling(const struct directory_record *one, const struct directory_record *other)
{
    return node_id_equal(&one->signer, &other->signer) &&
           directory_record_has_token(one, &other->body.invite) &&
           one->body.invite.uses == other->body.invite.uses;
}

bool directory_record_is_listed(struct bytes kept, const struct record_id *id)
{
    for (size_t at = 0; at < kept.size; at += AUTHORITY_KEPT_SIZE)
        if (memcmp(kept.data + at, id, AUTHORITY_KEPT_SIZE) == 0)
            return true;
    return false;
}

static uint64_t serial_of(const struct directory_record *record)
{
    if (record->kind == ENVELOPE_KEYS)
        return record->body.keys.serial;
    return record->kind == ENVELOPE_NODE ? record->body.node.serial : 0;
}

int directory_record_order(const struct directory_record *a, const struct directory_record *b)
{
    uint64_t left = serial_of(a), right = serial_of(b);
    if (left != right)
        return left < right ? -1 : 1;
    return memcmp(&a->id, &b->id, sizeof a->id);
}
