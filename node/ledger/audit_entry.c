#include "node/ledger/audit_entry.h"

#include <stdio.h>
#include <string.h>

#include "crdt/hlc_stamp.h"
#include "crdt/root_keys.h"
#include "proto/base/version.h"
#include "proto/record/change_records.h"
#include "proto/record/definition.h"
#include "proto/record/parameters.h"
#include "proto/record/secret_record.h"
#include "proto/record/transient_job.h"

struct trailer {
    uint8_t tag[11];
    struct hash hash; // in a record, the salt
    struct signature signature;
};
// Field 900 of 104 bytes, and a word that no input ends up with by chance.
static const struct trailer EMPTY_TRAILER = {
    .tag = {0xa2, 0x38, 104, 'r', 'e', 'd', 'a', 'c', 't', 'e', 'd'}};
static_assert(sizeof(struct trailer) == 3 + 104, "the trailer has no padding");

// The envelope of a redacted entry has one of these in place of its signature.
static const struct signature WITNESSED = {{0}}, SECOND_HAND = {{1}};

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
    snprintf(entry->name, sizeof entry->name, "%s", name);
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

static bool read_secret(struct audit_entry *entry, struct arena *arena, struct buffer *redacted)
{
    static const uint8_t NO_VALUE[SECRET_PADDING_SIZE + SECRET_TAG_SIZE];
    static const struct secret_recipient NOBODY;
    struct secret secret;
    if (secret_decode(entry->envelope.body, arena, &secret))
        return false;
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
    entry->urgency = request.action == RUN_REQUEST_CANCEL ? AUDIT_STOP : AUDIT_WORK;
    if (!set_job(entry, request.namespace_name, request.name, request.stamp))
        entry->class = request.user[0] ? AUDIT_COMMANDS : AUDIT_RUNS;
    else if (request.action == RUN_REQUEST_CANCEL && !request.tasks.kind)
        entry->is_routine = strcmp(strchr(entry->subject, '/') + 1, TRANSIENT_EXEC) == 0;
    return true;
}

static bool read_event(struct audit_entry *entry, struct arena *arena)
{
    struct event_record event;
    if (event_record_decode(entry->envelope.body, arena, &event))
        return false;
    entry->class = AUDIT_EVENTS;
    entry->stamp = event.stamp;
    entry->is_routine = true;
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
    struct parameter_set set;
    switch (entry->envelope.kind) {
    case ENVELOPE_DEFINITION:
        return read_definition(entry, &arena, redacted);
    case ENVELOPE_SECRET:
        return read_secret(entry, &arena, redacted);
    case ENVELOPE_RUN_REQUEST:
        return read_request(entry, &arena);
    case ENVELOPE_EVENT:
        return read_event(entry, &arena);
    case ENVELOPE_PAUSE:
        if (pause_decode(body, &arena, &pause))
            return false;
        entry->urgency = pause.lift_count ? AUDIT_WORK : AUDIT_STOP;
        set_job(entry, pause.namespace_name, pause.name, pause.stamp);
        return true;
    case ENVELOPE_DELETE:
        if (removal_decode(body, &arena, &removal))
            return false;
        entry->urgency = AUDIT_STOP;
        entry->stamp = removal.stamp;
        if (!removal.is_secret && !set_job(entry, removal.namespace_name, removal.name, removal.stamp))
            entry->role = AUDIT_REMOVAL;
        return true;
    case ENVELOPE_NODE:
        if (node_record_decode(body, &arena, &node))
            return false;
        entry->urgency = node.is_expelled ? AUDIT_REVOCATION : AUDIT_WORK;
        snprintf(entry->subject, sizeof entry->subject, "%s", node.name);
        entry->stamp = stamp_of_wall_ms(node.at_ms);
        entry->role = node.is_expelled ? AUDIT_REMOVAL : AUDIT_VERSION;
        return true;
    case ENVELOPE_INVITE:
        if (invite_decode(body, &arena, &invite))
            return false;
        entry->urgency = invite.uses ? AUDIT_WORK : AUDIT_REVOCATION;
        entry->stamp = stamp_of_wall_ms(invite.made_ms);
        return true;
    case PARAMETERS_ENVELOPE:
        if (!parameters_open(entry->envelope.raw, &arena, &set))
            return false;
        entry->class = set.overridden.size ? AUDIT_COMMANDS : AUDIT_EVENTS;
        entry->urgency = AUDIT_STOP; // so the chains that began before the key's work was refused can end
        entry->stamp = set.stamp;
        return true;
    default:
        return false;
    }
}

// --- redaction ---

// Takes the trailer off `body`. Returns EMPTY_TRAILER if there is none.
static struct trailer cut_trailer(struct bytes *body)
{
    struct trailer trailer = EMPTY_TRAILER;
    if (body->size >= sizeof trailer &&
        memcmp(body->data + body->size - sizeof trailer, trailer.tag, sizeof trailer.tag) == 0) {
        body->size -= sizeof trailer;
        memcpy(&trailer, body->data + body->size, sizeof trailer);
    }
    return trailer;
}

static struct hash hash_private(struct bytes salt, struct bytes body)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-private-1");
    hasher_add_u64(&hasher, salt.size);
    hasher_add(&hasher, salt.data, salt.size);
    hasher_add(&hasher, body.data, body.size);
    return hasher_finish(&hasher);
}

// Returns what a trailer's signature covers. That is signed as ENVELOPE_REDACTED, so that no entry can run.
static struct hash hash_redacted(uint8_t kind, struct bytes redacted, const struct hash *private_hash)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-redacted-1");
    hasher_add_u64(&hasher, kind);
    hasher_add(&hasher, private_hash, sizeof *private_hash);
    hasher_add(&hasher, redacted.data, redacted.size);
    return hasher_finish(&hasher);
}

void audit_entry_add_trailer(const struct envelope_signer *signer, enum envelope_kind kind,
                             const struct hash *salt, struct buffer *body)
{
    CLEANUP(buffer_deinit) struct buffer redacted = {0}, proof = {0};
    struct audit_entry entry = {.envelope = {.kind = (uint8_t)kind, .body = buffer_view(body)}};
    struct trailer trailer = EMPTY_TRAILER;
    if (!read_body(&entry, &redacted) || !redacted.size ||
        body->size + sizeof trailer > envelope_body_max(entry.envelope.kind))
        return;
    const struct hash private_hash = hash_private(bytes_of(salt, sizeof *salt), buffer_view(body)),
                      hash = hash_redacted(entry.envelope.kind, buffer_view(&redacted), &private_hash);
    envelope_sign(signer, ENVELOPE_REDACTED, bytes_of(&hash, sizeof hash), &proof);
    trailer.hash = *salt;
    memcpy(&trailer.signature, proof.data + ENVELOPE_SIGNATURE_OFFSET, sizeof trailer.signature);
    buffer_add(body, &trailer, sizeof trailer);
}

static bool has_mark(const struct envelope *envelope, const struct signature *mark)
{
    return memcmp(&envelope->signature, mark, sizeof *mark) == 0;
}

// Writes the entry of a record, whose `redacted` body lacks only the trailer. An entry is copied as it is.
static void write_redacted(struct envelope envelope, struct buffer *redacted, struct buffer *out)
{
    if (!has_mark(&envelope, &WITNESSED) && !has_mark(&envelope, &SECOND_HAND)) {
        struct trailer trailer = cut_trailer(&envelope.body);
        const struct bytes salt = hash_is_zero(&trailer.hash)
                                      ? bytes_of(&envelope.signature, sizeof envelope.signature)
                                      : bytes_of(&trailer.hash, sizeof trailer.hash);
        trailer.hash = hash_private(salt, envelope.body);
        buffer_add(redacted, &trailer, sizeof trailer);
        envelope = (struct envelope){.kind = envelope.kind,
                                     .version = ENVELOPE_VERSION,
                                     .signer = envelope.signer,
                                     .body = buffer_view(redacted)};
    }
    envelope_write(&envelope, out);
}

static struct audit_key key_of(const struct audit_entry *entry, struct bytes body)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-audit-1");
    hasher_add_u64(&hasher, entry->envelope.kind);
    hasher_add(&hasher, &entry->envelope.signer, sizeof entry->envelope.signer);
    hasher_add(&hasher, body.data, body.size);
    const struct hash hash = hasher_finish(&hasher);
    struct audit_key key = audit_key_at(entry->stamp);
    memcpy(key.b + sizeof entry->stamp, &hash, sizeof key - sizeof entry->stamp);
    return key;
}

// Leaves the entry whole if its redacted form could not be read again.
static void redact(struct audit_entry *entry, struct buffer *redacted, struct buffer *scratch)
{
    struct audit_entry result = {0};
    write_redacted(entry->envelope, redacted, scratch);
    if (envelope_parse(buffer_view(scratch), &result.envelope) || !read_body(&result, redacted))
        return;
    struct bytes body = result.envelope.body;
    result.class = has_mark(&result.envelope, &SECOND_HAND) ? AUDIT_SECOND_HAND : AUDIT_REDACTED;
    result.private_hash = cut_trailer(&body).hash;
    result.bare_key = key_of(&result, body);
    *entry = result;
}

bool audit_entry_read(struct bytes record, struct buffer *scratch, struct audit_entry *ret)
{
    CLEANUP(buffer_deinit) struct buffer redacted = {0};
    struct audit_entry entry = {0};
    if (envelope_parse(record, &entry.envelope) || !read_body(&entry, &redacted))
        return false;
    if (redacted.size)
        redact(&entry, &redacted, scratch);
    entry.key = key_of(&entry, entry.envelope.body);
    *ret = entry;
    return true;
}

static uint64_t read_varint(struct reader *reader)
{
    uint64_t value = 0;
    for (unsigned shift = 0, byte = 0x80; byte & 0x80; shift += 7) {
        byte = reader_u8(reader);
        value |= shift < 64 ? (uint64_t)(byte & 0x7f) << shift : 0;
    }
    return value;
}

// Returns the last value of a varint field of a protobuf message, or 0. The other fields may hold anything.
static uint64_t find_number(struct bytes body, uint64_t field)
{
    enum { VARINT = 0, FIXED_64 = 1, DELIMITED = 2 };
    uint64_t found = 0;
    for (struct reader reader = reader_of(body); reader_has_more(&reader);) {
        const uint64_t tag = read_varint(&reader), type = tag & 7;
        const uint64_t value = type == VARINT || type == DELIMITED ? read_varint(&reader)
                               : type == FIXED_64                  ? 8
                                                                   : 4;
        if (type != VARINT)
            (void)reader_bytes(&reader, (size_t)MIN_OF(value, (uint64_t)body.size + 1));
        else if (tag >> 3 == field)
            found = value;
    }
    return found;
}

bool audit_entry_read_opaque(struct bytes record, struct audit_entry *ret)
{
    static const uint8_t TIME_FIELDS[] = {
        [ENVELOPE_INVITE] = 9, [ENVELOPE_NODE] = 200,      [ENVELOPE_DEFINITION] = 5, [ENVELOPE_PAUSE] = 4,
        [ENVELOPE_DELETE] = 4, [ENVELOPE_RUN_REQUEST] = 9, [ENVELOPE_SECRET] = 5};
    struct audit_entry entry = {.class = AUDIT_COMMANDS};
    if (envelope_parse(record, &entry.envelope) || entry.envelope.kind >= COUNT_OF(TIME_FIELDS) ||
        !TIME_FIELDS[entry.envelope.kind])
        return false;
    const uint64_t time = find_number(entry.envelope.body, TIME_FIELDS[entry.envelope.kind]);
    entry.stamp = entry.envelope.kind > ENVELOPE_NODE
                      ? time
                      : stamp_of_wall_ms((int64_t)MIN_OF(time, (uint64_t)LIMIT_WALL_MS_MAX));
    entry.key = key_of(&entry, entry.envelope.body);
    *ret = entry;
    return true;
}

void audit_entry_mark_second_hand(struct audit_entry *entry, struct buffer *scratch)
{
    entry->class = AUDIT_SECOND_HAND;
    memcpy(scratch->data + ENVELOPE_SIGNATURE_OFFSET, &SECOND_HAND, sizeof SECOND_HAND);
}

bool audit_has_event_entries(const struct authority_log *log)
{
    return root_keys_in_force(log) || version_rank(log->min_version) >= version_rank(VERSION_RANKED_ROOTS);
}

bool audit_entry_is_redacted(const struct audit_entry *entry)
{
    return entry->class == AUDIT_REDACTED || entry->class == AUDIT_SECOND_HAND;
}

bool audit_entry_is_signed(const struct audit_entry *entry, const struct fleet_id *fleet,
                           const struct public_key *key, struct record_id *ret_id)
{
    if (!audit_entry_is_redacted(entry))
        return !envelope_verify(&entry->envelope, fleet, key, ret_id);
    struct bytes body = entry->envelope.body;
    const struct trailer trailer = cut_trailer(&body);
    const struct hash hash = hash_redacted(entry->envelope.kind, body, &trailer.hash);
    const struct envelope proof = {.kind = ENVELOPE_REDACTED,
                                   .version = ENVELOPE_VERSION,
                                   .signer = entry->envelope.signer,
                                   .signature = trailer.signature,
                                   .body = bytes_of(&hash, sizeof hash)};
    return !envelope_verify(&proof, fleet, key, NULL);
}

bool audit_entry_verify(const struct audit_entry *entry, const struct authority_log *log)
{
    const struct public_key *key = authority_log_find_key(log, &entry->envelope.signer);
    return key && (audit_entry_is_redacted(entry) || audit_entry_is_signed(entry, &log->fleet, key, NULL));
}

bool audit_range_decode(struct bytes body, struct audit_range *ret)
{
    struct reader reader = reader_of(body);
    reader_copy(&reader, &ret->after, sizeof ret->after);
    reader_copy(&reader, &ret->until, sizeof ret->until);
    ret->items = reader_bytes(&reader, reader_u32(&reader));
    ret->arrivals = reader.rest;
    return !reader.failed && memcmp(&ret->after, &ret->until, sizeof ret->after) < 0;
}

void audit_range_encode(const struct audit_range *range, struct buffer *out)
{
    buffer_add(out, &range->after, sizeof range->after);
    buffer_add(out, &range->until, sizeof range->until);
    buffer_add_blob(out, range->items);
    buffer_add(out, range->arrivals.data, range->arrivals.size);
}
