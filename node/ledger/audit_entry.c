#include "node/ledger/audit_entry.h"

#include <stdio.h>
#include <string.h>

#include "crdt/hlc_stamp.h"
#include "proto/record/change_records.h"
#include "proto/record/definition.h"
#include "proto/record/secret_record.h"
#include "proto/record/transient_job.h"

struct audit_key audit_key_at(uint64_t stamp)
{
    struct audit_key key = {{0}};
    for (size_t i = 0; i < sizeof stamp; i++)
        key.b[i] = (uint8_t)(stamp >> (56 - 8 * i));
    return key;
}

uint64_t audit_key_stamp(const struct audit_key *key)
{
    uint64_t stamp = 0;
    for (size_t i = 0; i < sizeof stamp; i++)
        stamp = stamp << 8 | key->b[i];
    return stamp;
}

// Returns true if the job is transient.
static bool set_job(struct audit_entry *entry, const char *namespace_name, const char *name, uint64_t stamp)
{
    char job[NAME_JOB_SIZE];
    name_join_job(namespace_name, name, job);
    transient_strip(job, entry->subject);
    if (transient_has_prefix(job, TRANSIENT_EXEC_LISTED))
        name_join_job(namespace_name, TRANSIENT_EXEC, entry->subject);
    entry->stamp = stamp;
    entry->class = transient_is_job(job) ? AUDIT_COMMANDS : AUDIT_CHANGES;
    return transient_is_job(job);
}

// The next functions read one kind each. They write the body to `redacted` if the entry is redacted.

static bool read_definition(struct audit_entry *entry, struct arena *arena, struct buffer *redacted)
{
    struct definition job;
    if (definition_decode(entry->envelope.body, arena, &job))
        return false;
    entry->authority_number = job.authority_number;
    if (!set_job(entry, job.namespace_name, job.name, job.stamp))
        entry->role = AUDIT_VERSION;
    else if (job.batch.count)
        entry->class = AUDIT_RUNS;
    if (entry->role == AUDIT_NOTE && (job.standard_input || job.binary_input.size)) {
        job.standard_input = "(not kept)";
        job.binary_input = (struct bytes){0};
        definition_encode(&job, redacted);
    }
    return true;
}

// All pages of a version give the same entry.
static bool read_secret(struct audit_entry *entry, struct arena *arena, struct buffer *redacted)
{
    static const uint8_t NO_VALUE[SECRET_PADDING_SIZE + SECRET_TAG_SIZE];
    static const struct secret_recipient NOBODY;
    struct secret secret;
    if (secret_decode(entry->envelope.body, arena, &secret))
        return false;
    entry->authority_number = secret.authority_number;
    entry->stamp = secret.stamp;
    secret.page = (struct secret_page){0};
    secret.ephemeral_key = (struct public_key){{1}};
    secret.recipients = &NOBODY;
    secret.recipient_count = 1;
    secret.ciphertext = bytes_of(NO_VALUE, sizeof NO_VALUE);
    secret_encode(&secret, redacted);
    return true;
}

static bool read_request(struct audit_entry *entry, struct arena *arena)
{
    struct run_request request;
    if (run_request_decode(entry->envelope.body, arena, &request))
        return false;
    entry->authority_number = request.authority_number;
    if (set_job(entry, request.namespace_name, request.name,
                request.stamp)) // the definition says the rest, and `exec` always ends with a cancellation
        return request.user[0] || (request.action == RUN_REQUEST_RUN
                                       ? transient_has_prefix(request.name, TRANSIENT_EXEC_LISTED)
                                       : strcmp(strchr(entry->subject, '/') + 1, TRANSIENT_EXEC) != 0);
    entry->class = request.user[0] ? AUDIT_COMMANDS : AUDIT_RUNS;
    return true;
}

static bool read_body(struct audit_entry *entry, struct buffer *redacted)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    const struct bytes body = entry->envelope.body;
    struct pause pause;
    struct removal removal;
    struct node_record node;
    struct invite invite;
    switch (entry->envelope.kind) {
    case ENVELOPE_DEFINITION:
        return read_definition(entry, &arena, redacted);
    case ENVELOPE_SECRET:
        return read_secret(entry, &arena, redacted);
    case ENVELOPE_RUN_REQUEST:
        return read_request(entry, &arena);
    case ENVELOPE_PAUSE:
        if (pause_decode(body, &arena, &pause))
            return false;
        entry->authority_number = pause.authority_number;
        set_job(entry, pause.namespace_name, pause.name, pause.stamp);
        return true;
    case ENVELOPE_DELETE:
        if (removal_decode(body, &arena, &removal))
            return false;
        entry->authority_number = removal.authority_number;
        entry->stamp = removal.stamp;
        if (!removal.is_secret && !set_job(entry, removal.namespace_name, removal.name, removal.stamp))
            entry->role = AUDIT_REMOVAL;
        return true;
    case ENVELOPE_NODE:
        if (node_record_decode(body, &arena, &node))
            return false;
        entry->authority_number = node.authority_number;
        snprintf(entry->subject, sizeof entry->subject, "%s", node.name);
        entry->stamp = stamp_of_wall_ms(node.at_ms);
        entry->role = node.is_expelled ? AUDIT_REMOVAL : AUDIT_VERSION;
        return true;
    case ENVELOPE_INVITE:
        if (invite_decode(body, &arena, &invite))
            return false;
        entry->authority_number = invite.authority_number;
        entry->stamp = stamp_of_wall_ms(invite.made_ms);
        return true;
    default:
        return false;
    }
}

// A redacted entry has this in place of its signature if it is second-hand, and otherwise zeros.
static const struct signature SECOND_HAND = {{1}};

bool audit_entry_read(struct bytes record, struct buffer *scratch, struct audit_entry *ret)
{
    CLEANUP(buffer_deinit) struct buffer redacted = {0};
    struct audit_entry entry = {0};
    struct envelope *envelope = &entry.envelope;
    if (envelope_parse(record, envelope) || !read_body(&entry, &redacted))
        return false;
    if (redacted.size) {
        const bool is_second_hand = memcmp(&envelope->signature, &SECOND_HAND, sizeof SECOND_HAND) == 0;
        entry.class = AUDIT_REDACTED;
        envelope_write(&(struct envelope){.kind = envelope->kind,
                                          .version = ENVELOPE_VERSION,
                                          .signer = envelope->signer,
                                          .body = buffer_view(&redacted)},
                       scratch);
        if (envelope_parse(buffer_view(scratch), envelope))
            return false;
        if (is_second_hand)
            audit_entry_mark_second_hand(&entry, scratch);
    }
    struct hasher hasher;
    hasher_start(&hasher, "katydid-audit-1");
    hasher_add_u64(&hasher, envelope->kind);
    hasher_add(&hasher, &envelope->signer, sizeof envelope->signer);
    hasher_add(&hasher, envelope->body.data, envelope->body.size);
    const struct hash hash = hasher_finish(&hasher);
    entry.key = audit_key_at(entry.stamp);
    memcpy(entry.key.b + sizeof entry.stamp, &hash, sizeof entry.key - sizeof entry.stamp);
    *ret = entry;
    return true;
}

void audit_entry_mark_second_hand(struct audit_entry *entry, struct buffer *scratch)
{
    entry->class = AUDIT_SECOND_HAND;
    memcpy(scratch->data + ENVELOPE_SIGNATURE_OFFSET, &SECOND_HAND, sizeof SECOND_HAND);
}

bool audit_entry_is_signed(const struct audit_entry *entry)
{
    return entry->class < AUDIT_REDACTED;
}

bool audit_entry_verify(const struct audit_entry *entry, const struct authority_log *log)
{
    const struct public_key *key = authority_log_find_key(log, &entry->envelope.signer);
    return key &&
           (!audit_entry_is_signed(entry) || !envelope_verify(&entry->envelope, &log->fleet, key, NULL));
}

bool audit_range_decode(struct bytes body, struct audit_range *ret)
{
    struct reader reader = reader_of(body);
    reader_copy(&reader, &ret->after, sizeof ret->after);
    reader_copy(&reader, &ret->until, sizeof ret->until);
    ret->items = reader_bytes(&reader, reader_u32(&reader));
    return !reader.failed && memcmp(&ret->after, &ret->until, sizeof ret->after) < 0;
}

void audit_range_encode(const struct audit_range *range, struct buffer *out)
{
    buffer_add(out, &range->after, sizeof range->after);
    buffer_add(out, &range->until, sizeof range->until);
    buffer_add_u32(out, (uint32_t)range->items.size);
    buffer_add(out, range->items.data, range->items.size);
}
