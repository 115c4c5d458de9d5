#include "node/runner/disk/agent_keys.h"

#include <sodium.h>

#include "node/os/clock.h"
#include "node/runner/disk/checksummed_file.h"

static const char TAG[] = AGENT_KEYS_TAG;
static_assert(sizeof(struct agent_keys) == HASH_SIZE + 32 + 32,
              "the key file stores this struct without padding");

void agent_keys_generate(struct agent_keys *ret_keys)
{
    *ret_keys = (struct agent_keys){0};
    clock_entropy(ret_keys->signing_seed, sizeof ret_keys->signing_seed);
    clock_entropy(ret_keys->datagram_secret, sizeof ret_keys->datagram_secret);
}

void agent_keys_wipe(struct agent_keys *keys)
{
    sodium_memzero(keys, sizeof *keys);
}

struct public_key agent_keys_node_key(const struct agent_keys *keys)
{
    struct envelope_signer signer = agent_keys_signer(keys);
    struct public_key key = signer.key;
    sodium_memzero(&signer, sizeof signer);
    return key;
}

struct public_key agent_keys_datagram_key(const struct agent_keys *keys)
{
    struct public_key key;
    int r = crypto_scalarmult_base(key.b, keys->datagram_secret);
    assert(r == 0); // computing an X25519 public key cannot fail for any secret key
    return key;
}

struct envelope_signer agent_keys_signer(const struct agent_keys *keys)
{
    struct envelope_signer signer = {.fleet = keys->fleet};
    envelope_keypair(keys->signing_seed, &signer.key, &signer.secret);
    return signer;
}

int agent_keys_save(int net_directory, uid_t user, gid_t group, const struct agent_keys *keys)
{
    struct checksummed_file file = {
        .directory = net_directory, .name = "keys", .tag = TAG, .user = user, .group = group};
    return checksummed_file_write(&file, bytes_of(keys, sizeof *keys));
}

int agent_keys_load(int net_directory, struct agent_keys *ret_keys)
{
    struct checksummed_file file = {.directory = net_directory, .name = "keys", .tag = TAG};
    return checksummed_file_read_secret(&file, ret_keys, sizeof *ret_keys);
}

bool agent_keys_repair(int net_directory)
{
    const struct checksummed_file file = {
        .directory = net_directory, .name = "keys", .tag = TAG, .user = (uid_t)-1};
    return checksummed_file_repair(&file);
}
