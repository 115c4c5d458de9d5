#include "proto/record/ballot.h"

#include <string.h>

#include "proto/record/spread_settings.h"

enum { BODY_VOTE = 1, BODY_RECEIPT }; // first byte of the signed body

void ballot_wire_date(struct wire *wire, int64_t *date_ms)
{
    WIRE_NUMBER(wire, *date_ms, 8);
    wire_check(wire, *date_ms >= 0 && *date_ms <= LIMIT_WALL_MS_MAX);
}

void ballot_wire_value(struct wire *wire, struct ballot_value *value)
{
    WIRE_BYTES(wire, value->list.b);
    WIRE_BYTES(wire, value->run.b);
    WIRE_BYTES(wire, value->alias.b);
    WIRE_BYTES(wire, value->target.b);
    WIRE_BYTES(wire, value->occurrence.b);
    ballot_wire_date(wire, &value->date_ms);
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

bool ballot_overlaps(const struct ballot_value *a, const struct ballot_value *b)
{
    if (!hash_equal(&a->run, &b->run) && !hash_equal(&a->alias, &b->alias))
        return false;
    return node_id_equal(&a->target, &b->target) || node_id_is_zero(&a->target) ||
           node_id_is_zero(&b->target) ||
           spread_task_of(&a->target).count != spread_task_of(&b->target).count;
}

int64_t ballot_fence(const struct ballot_value *value)
{
    return value->date_ms * LIMIT_ATTEMPT_MAX + value->attempt;
}

static struct signature sign(const struct buffer *body, const struct envelope_signer *signer)
{
    CLEANUP(buffer_deinit) struct buffer envelope = {0};
    struct signature signature;
    envelope_sign(signer, ENVELOPE_VOTE, buffer_view(body), &envelope);
    memcpy(signature.b, envelope.data + ENVELOPE_SIGNATURE_OFFSET, sizeof signature.b);
    return signature;
}

static bool verify(const struct buffer *body, const struct fleet_id *fleet, const struct public_key *key,
                   const struct signature *signature)
{
    const struct envelope envelope = {.kind = ENVELOPE_VOTE,
                                      .version = ENVELOPE_VERSION,
                                      .signer = node_id_of(key),
                                      .signature = *signature,
                                      .body = buffer_view(body)};
    return envelope_verify(&envelope, fleet, key, NULL) == 0;
}

static struct buffer vote_body(const struct ballot *ballot)
{
    struct buffer body = {0};
    buffer_add_u8(&body, BODY_VOTE);
    ballot_encode(ballot, &body);
    return body;
}

struct ballot_vote ballot_sign(const struct ballot *ballot, const struct envelope_signer *voter)
{
    CLEANUP(buffer_deinit) struct buffer body = vote_body(ballot);
    return (struct ballot_vote){voter->key, sign(&body, voter)};
}

bool ballot_verify(const struct ballot *ballot, const struct fleet_id *fleet, const struct ballot_vote *vote)
{
    CLEANUP(buffer_deinit) struct buffer body = vote_body(ballot);
    return verify(&body, fleet, &vote->key, &vote->signature);
}

static struct buffer receipt_body(const struct hash *occurrence, uint32_t attempt)
{
    struct buffer body = {0};
    buffer_add_u8(&body, BODY_RECEIPT);
    buffer_add(&body, occurrence->b, sizeof occurrence->b);
    buffer_add_u32(&body, attempt);
    return body;
}

struct signature ballot_sign_receipt(const struct hash *occurrence, uint32_t attempt,
                                     const struct envelope_signer *executor)
{
    CLEANUP(buffer_deinit) struct buffer body = receipt_body(occurrence, attempt);
    return sign(&body, executor);
}

bool ballot_verify_receipt(const struct ballot_value *failed, const struct fleet_id *fleet,
                           const struct public_key *key, const struct signature *receipt)
{
    CLEANUP(buffer_deinit) struct buffer body = receipt_body(&failed->occurrence, failed->attempt);
    return verify(&body, fleet, key, receipt);
}
