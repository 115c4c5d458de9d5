#include "proto/record/ballot.h"

#include <stdlib.h>
#include <string.h>

#include "proto/record/spread_settings.h"

enum { ALIAS_SPAN_MS = 26 * 3600 * 1000 }; // largest difference between two UTC offsets

void ballot_wire_value(struct wire *wire, struct ballot_value *value)
{
    WIRE_BYTES(wire, value->list.b);
    WIRE_BYTES(wire, value->run.b);
    WIRE_BYTES(wire, value->alias.b);
    WIRE_BYTES(wire, value->target.b);
    WIRE_BYTES(wire, value->occurrence.b);
    wire_wall_ms(wire, &value->date_ms);
    WIRE_NUMBER(wire, value->attempt, 2);
    WIRE_BYTES(wire, value->node.b);
    WIRE_BYTES(wire, value->nonce);
    wire_check(wire, value->attempt >= 1 && value->attempt <= LIMIT_ATTEMPT_MAX);
}

void ballot_wire(struct wire *wire, struct ballot *ballot)
{
    size_t size = strlen(ballot->job);
    WIRE_NUMBER(wire, size, 1);
    wire_check(wire, size < sizeof ballot->job);
    if (wire->failed)
        return;
    wire_bytes(wire, ballot->job, size);
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
    wire_check(wire, strlen(ballot->job) == size && name_split_job(ballot->job, namespace_name, name));
    ballot_wire_value(wire, &ballot->value);
    wire_bool(wire, &ballot->is_retry);
    WIRE_BYTES(wire, ballot->challenge);
}

void ballot_wire_votes(struct wire *wire, struct ballot_votes *votes)
{
    WIRE_BYTES(wire, votes->challenge);
    WIRE_NUMBER(wire, votes->count, 1);
    wire_check(wire, votes->count <= COUNT_OF(votes->items));
    for (size_t i = 0; !wire->failed && i < votes->count; i++) {
        WIRE_BYTES(wire, votes->items[i].key.b);
        WIRE_BYTES(wire, votes->items[i].signature.b);
    }
}

void ballot_encode(const struct ballot *ballot, struct buffer *out)
{
    struct wire wire = wire_writing(out);
    struct ballot copy = *ballot;
    ballot_wire(&wire, &copy);
}

struct hash ballot_value_id(const struct ballot_value *value)
{
    CLEANUP(buffer_deinit) struct buffer bytes = {0};
    struct wire wire = wire_writing(&bytes);
    struct ballot_value copy = *value;
    ballot_wire_value(&wire, &copy);
    return hash_tagged("katydid-vote-value-1", buffer_view(&bytes));
}

struct hash ballot_run_id(int64_t due_ms, const struct hash *cause)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-vote-run-id-1");
    hasher_add_u64(&hasher, (uint64_t)due_ms);
    hasher_add(&hasher, cause->b, sizeof cause->b);
    return hasher_finish(&hasher);
}

static bool is_scheduled(const struct ballot_value *value)
{
    const struct hash run = ballot_run_id(value->date_ms, &(struct hash){{0}});
    return hash_equal(&run, &value->run);
}

// No runner dates a scheduled run by anything but its due time. A value that does is ignored, or a hostile
// node could take the votes for future due times now.
static bool is_same_run(const struct ballot_value *a, const struct ballot_value *b)
{
    if (hash_equal(&a->run, &b->run))
        return a->date_ms == b->date_ms || !(is_scheduled(a) || is_scheduled(b));
    return hash_equal(&a->alias, &b->alias) && !hash_equal(&a->alias, &a->run) &&
           !hash_equal(&b->alias, &b->run) && llabs(a->date_ms - b->date_ms) <= ALIAS_SPAN_MS;
}

bool ballot_overlaps(const struct ballot_value *a, const struct ballot_value *b)
{
    if (!is_same_run(a, b))
        return false;
    return node_id_equal(&a->target, &b->target) || node_id_is_zero(&a->target) ||
           node_id_is_zero(&b->target) ||
           spread_task_of(&a->target).count != spread_task_of(&b->target).count;
}

int64_t ballot_fence(const struct ballot_value *value)
{
    return value->date_ms * LIMIT_ATTEMPT_MAX + value->attempt;
}

struct ballot_vote ballot_sign(const struct ballot *ballot, const struct envelope_signer *voter)
{
    CLEANUP(buffer_deinit) struct buffer body = {0}, envelope = {0};
    struct ballot_vote vote = {.key = voter->key};
    ballot_encode(ballot, &body);
    envelope_sign(voter, ENVELOPE_VOTE, buffer_view(&body), &envelope);
    memcpy(vote.signature.b, envelope.data + ENVELOPE_SIGNATURE_OFFSET, sizeof vote.signature.b);
    return vote;
}

bool ballot_verify(const struct ballot *ballot, const struct fleet_id *fleet, const struct ballot_vote *vote)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    ballot_encode(ballot, &body);
    const struct envelope envelope = {.kind = ENVELOPE_VOTE,
                                      .version = ENVELOPE_VERSION,
                                      .signer = node_id_of(&vote->key),
                                      .signature = vote->signature,
                                      .body = buffer_view(&body)};
    return envelope_verify(&envelope, fleet, &vote->key, NULL) == 0;
}

void ballot_set_nonce(struct ballot_value *value, const struct hash *receipt)
{
    const struct hash hash = hash_tagged("katydid-vote-nonce-1", bytes_of(receipt->b, sizeof receipt->b));
    memcpy(value->nonce, hash.b, sizeof value->nonce);
}

bool ballot_verify_receipt(const struct ballot_value *failed, const struct hash *receipt)
{
    struct ballot_value expected;
    ballot_set_nonce(&expected, receipt);
    return memcmp(expected.nonce, failed->nonce, sizeof failed->nonce) == 0;
}
