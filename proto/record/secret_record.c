#include "proto/record/secret_record.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "proto/codec/protobuf_codec.h"
#include "proto/record/incarnation.h"
#include "proto/record/secret_record.pb-c.h"

static_assert((int)SECRET_MALFORMED == (int)CODEC_MALFORMED, "error codes must match");

static const uint8_t ZERO_NONCE[24] = {0};

// Compares two recipients, or an id with a recipient, whose first member is its id.
static int compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct node_id));
}

static void secret_check(struct codec *codec, void *out)
{
    const struct secret *secret = out;
    const struct secret_selection *selection = &secret->selection;
    codec_check(codec, incarnation_exists(secret->incarnation) && secret->recipient_count > 0);
    codec_check(codec,
                secret->page.bits <= SECRET_PAGE_BITS_MAX && secret->page.number >> secret->page.bits == 0);
    codec_check(codec, secret->ciphertext.size > SECRET_TAG_SIZE &&
                           secret->ciphertext.size % SECRET_PADDING_SIZE == SECRET_TAG_SIZE);
    codec_check(codec, !selection->node_count || (!selection->where.count && !selection->has_workers));
    for (size_t i = 0; i < selection->node_count; i++)
        codec_check(codec, name_is_valid(bytes_of_text(selection->nodes[i])));
    for (size_t i = 1; i < secret->recipient_count; i++)
        codec_check(codec, compare_ids(&secret->recipients[i - 1], &secret->recipients[i]) < 0);
}

static const struct codec_field SECRET_FIELDS[] = {
    CODEC_NAME(1, struct secret, namespace_name),
    CODEC_NAME(2, struct secret, name),
    CODEC_NUMBER(3, struct secret, incarnation, 1, INT64_MAX),
    CODEC_NUMBER(4, struct secret, version, 1, INT64_MAX),
    CODEC_STAMP(5, struct secret, stamp),
    CODEC_COUNTER(6, struct secret, authority_number),
    CODEC_LABELS(7, struct secret, selection.where),
    CODEC_TEXTS(8, struct secret, selection.nodes, selection.node_count, SECRET_NODE_NAME_COUNT_MAX,
                LIMIT_NAME_SIZE_MAX),
    CODEC_ANY(9, struct secret, selection.has_workers),
    CODEC_ID(10, struct secret, ephemeral_key),
    CODEC_IDS(11, struct secret, recipients, recipient_count, SECRET_NODE_COUNT_MAX + 1),
    CODEC_BYTES(12, struct secret, ciphertext, SECRET_CIPHERTEXT_SIZE_MAX),
    CODEC_ANY(13, struct secret, value_stamp),
    CODEC_NUMBER(14, struct secret, page.number, 0, UINT16_MAX),
    CODEC_NUMBER(15, struct secret, page.bits, 0, SECRET_PAGE_BITS_MAX),
};
static const struct codec_record SECRET = {CODEC_ROWS(SECRET_FIELDS, struct secret),
                                           .descriptor = &katydid__secret__secret__descriptor,
                                           .read = secret_check};

CODEC_FUNCTIONS(secret, struct secret, SECRET);

static struct hash associated_data(const struct secret *secret, const struct fleet_id *fleet)
{
    const struct secret_selection *selection = &secret->selection;
    struct hasher hasher;
    hasher_start(&hasher, "katydid-secret-1");
    hasher_add(&hasher, fleet, sizeof *fleet);
    hasher_add_text(&hasher, secret->namespace_name);
    hasher_add_text(&hasher, secret->name);
    hasher_add_u64(&hasher, selection->has_workers);
    hasher_add_u64(&hasher, selection->node_count);
    for (size_t i = 0; i < selection->node_count; i++)
        hasher_add_text(&hasher, selection->nodes[i]);
    hasher_add_u64(&hasher, secret->recipient_count);
    for (size_t i = 0; i < secret->recipient_count; i++)
        hasher_add(&hasher, &secret->recipients[i].id, sizeof(struct node_id));
    for (size_t i = 0; i < selection->where.count; i++) {
        hasher_add_text(&hasher, selection->where.items[i].key);
        hasher_add_text(&hasher, selection->where.items[i].value);
    }
    return hasher_finish(&hasher);
}

bool secret_seal(struct secret *secret, const struct secret_value *value,
                 const struct secret_sealing *sealing, struct arena *arena)
{
    assert(value->size > 0 && value->size <= SECRET_VALUE_SIZE_MAX);
    arena_allow(arena, LIMIT_RECORD_SIZE_MAX);
    struct secret_recipient *recipients = arena_alloc(arena, sealing->reader_count, sizeof *recipients);
    for (size_t i = 0; i < sealing->reader_count; i++) {
        recipients[i].id = sealing->readers[i].id;
        if (crypto_box_easy(recipients[i].boxed_key, sealing->content_key, sizeof sealing->content_key,
                            ZERO_NONCE, sealing->readers[i].key.b, sealing->ephemeral_key.b) != 0)
            return false;
    }
    qsort(recipients, sealing->reader_count, sizeof *recipients, compare_ids);
    secret->recipients = recipients;
    secret->recipient_count = sealing->reader_count;

    const struct hash bound = associated_data(secret, sealing->fleet);
    uint8_t *text = arena_alloc(arena, SECRET_CIPHERTEXT_SIZE_MAX, 1);
    size_t size = 0;
    memcpy(text, value->data, value->size);
    int outcome = sodium_pad(&size, text, value->size, SECRET_PADDING_SIZE, sizeof value->data);
    assert(outcome == 0);
    crypto_aead_xchacha20poly1305_ietf_encrypt(text, NULL, text, size, bound.b, sizeof bound.b, NULL,
                                               ZERO_NONCE, sealing->content_key);
    secret->ephemeral_key = dh_public_of(&sealing->ephemeral_key);
    secret->ciphertext = bytes_of(text, size + SECRET_TAG_SIZE);
    return true;
}

uint16_t secret_page_of(const struct node_id *id, uint8_t bits)
{
    return (uint16_t)((id->b[0] << 8 | id->b[1]) >> (16 - bits));
}

bool secret_page_covers(struct secret_page page, const struct node_id *id)
{
    return secret_page_of(id, page.bits) == page.number;
}

const struct secret_recipient *secret_find_recipient(const struct secret *secret, const struct node_id *id)
{
    return bsearch(id, secret->recipients, secret->recipient_count, sizeof *secret->recipients, compare_ids);
}

bool secret_open(const struct secret *secret, const struct fleet_id *fleet, const struct node_id *id,
                 const struct dh_secret *key, struct secret_value *ret_value)
{
    const struct secret_recipient *recipient = secret_find_recipient(secret, id);
    const struct hash bound = associated_data(secret, fleet);
    const size_t padded_size = secret->ciphertext.size - SECRET_TAG_SIZE;
    uint8_t content_key[32];
    bool is_open = recipient &&
                   crypto_box_open_easy(content_key, recipient->boxed_key, sizeof recipient->boxed_key,
                                        ZERO_NONCE, secret->ephemeral_key.b, key->b) == 0 &&
                   crypto_aead_xchacha20poly1305_ietf_decrypt(
                       ret_value->data, NULL, NULL, secret->ciphertext.data, secret->ciphertext.size, bound.b,
                       sizeof bound.b, ZERO_NONCE, content_key) == 0 &&
                   sodium_unpad(&ret_value->size, ret_value->data, padded_size, SECRET_PADDING_SIZE) == 0 &&
                   ret_value->size > 0 && ret_value->size <= SECRET_VALUE_SIZE_MAX;
    sodium_memzero(content_key, sizeof content_key);
    if (is_open)
        ret_value->data[ret_value->size] = 0;
    else
        secret_value_wipe(ret_value);
    return is_open;
}

void secret_value_wipe(struct secret_value *value)
{
    sodium_memzero(value, sizeof *value);
}
