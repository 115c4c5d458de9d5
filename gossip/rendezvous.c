#include "gossip/rendezvous.h"

#include <string.h>

// Returns -log2(value / 2^64) in units of 2^-32, between 0 and 64 * 2^32. Requires value >= 1.
static uint64_t negative_log2(uint64_t value)
{
    int top = 63 - __builtin_clzll(value);
    uint64_t integer = (uint64_t)(63 - top) << 32; // leading zeros
    uint64_t mantissa = value << (63 - top);       // fixed-point number in [1, 2), with 63 fractional bits
    uint64_t fraction = 0;
    for (int bit = 31; bit >= 0; bit--) {
        uint64_t high = mantissa >> 32, low = mantissa & UINT32_MAX;
        uint64_t rest = high * low + (low * low >> 33); // the square is high^2 * 2^64 + rest * 2^33
        mantissa = high * high + (rest >> 31);
        if (mantissa >> 63) // the square is 2 or more: this bit of the logarithm is set
            fraction |= UINT64_C(1) << bit;
        else
            mantissa = 2 * high * high + (rest >> 30);
    }
    // log2(value) = top + fraction; -log2(value / 2^64) = 64 - top - fraction = integer + 1 - fraction
    return integer + (UINT64_C(1) << 32) - fraction;
}

// Returns weight * 2^48 / divisor, saturating at UINT64_MAX. Divides in 16-bit steps to avoid overflow, as
// the divisor has up to 39 bits.
static uint64_t divide(uint32_t weight, uint64_t divisor)
{
    uint64_t dividend = (uint64_t)weight << 16;
    uint64_t quotient = dividend / divisor;
    if (quotient >> 32)
        return UINT64_MAX;
    for (int step = 0; step < 2; step++) {
        dividend = dividend % divisor << 16;
        quotient = quotient << 16 | dividend / divisor;
    }
    return quotient;
}

struct rendezvous_place rendezvous_draw(const struct hash *job, const struct rendezvous_node *node)
{
    uint8_t text[HASH_SIZE + NODE_ID_SIZE];
    memcpy(text, job->b, HASH_SIZE);
    memcpy(text + HASH_SIZE, node->id.b, NODE_ID_SIZE);
    uint64_t draw = short_hash(node->salt, bytes_of(text, sizeof text)) | 1;
    return (struct rendezvous_place){node->weight ? draw : 0, node->weight, &node->id};
}

uint64_t rendezvous_score(const struct rendezvous_place *place)
{
    return place->weight ? divide(place->weight, negative_log2(place->draw) + 1) : 0;
}

static int compare(uint64_t left, uint64_t right)
{
    return (left < right) - (left > right);
}

int rendezvous_compare(const struct rendezvous_place *left, const struct rendezvous_place *right)
{
    int order = 0;
    if (left->weight != right->weight)
        order = compare(rendezvous_score(left), rendezvous_score(right));
    if (!order)
        order = compare(left->draw, right->draw);
    return order ? order : memcmp(left->id, right->id, sizeof *left->id);
}
