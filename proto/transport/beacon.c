#include "proto/transport/beacon.h"

#include <sodium.h>
#include <string.h>

enum {
    HEADER_SIZE = 1 + DATAGRAM_NONCE_SIZE,
    PLAIN_SIZE = BEACON_SIZE - HEADER_SIZE - DATAGRAM_TAG_SIZE,
    FLAG_ISOLATED = 1,
};

void beacon_key(const struct fleet_id *fleet, uint8_t ret_key[BEACON_KEY_SIZE])
{
    static const char purpose[] = "katydid/1 beacon";
    crypto_generichash(ret_key, BEACON_KEY_SIZE, (const uint8_t *)purpose, sizeof purpose, fleet->hash.b,
                       sizeof fleet->hash.b);
}

void beacon_seal(const struct beacon *beacon, const uint8_t key[BEACON_KEY_SIZE],
                 const struct datagram_nonce *nonce, struct buffer *out)
{
    uint8_t plain[PLAIN_SIZE] = {0}, packet[BEACON_SIZE];
    unsigned long long size;
    memcpy(plain, beacon->sender.b, NODE_ID_SIZE);
    plain[NODE_ID_SIZE] = beacon->is_isolated ? FLAG_ISOLATED : 0;
    packet[0] = BEACON_KIND;
    memcpy(packet + 1, nonce->b, DATAGRAM_NONCE_SIZE);
    crypto_aead_xchacha20poly1305_ietf_encrypt(packet + HEADER_SIZE, &size, plain, sizeof plain, packet,
                                               HEADER_SIZE, NULL, nonce->b, key);
    buffer_add(out, packet, sizeof packet);
}

bool beacon_open(struct bytes packet, const uint8_t key[BEACON_KEY_SIZE], struct beacon *ret)
{
    uint8_t plain[PLAIN_SIZE];
    if (packet.size != BEACON_SIZE || packet.data[0] != BEACON_KIND ||
        crypto_aead_xchacha20poly1305_ietf_decrypt(plain, NULL, NULL, packet.data + HEADER_SIZE,
                                                   packet.size - HEADER_SIZE, packet.data, HEADER_SIZE,
                                                   packet.data + 1, key) != 0)
        return false;
    memcpy(ret->sender.b, plain, NODE_ID_SIZE);
    ret->is_isolated = plain[NODE_ID_SIZE] & FLAG_ISOLATED;
    return true;
}
