// signature_cache.h - a persistent cache of the records whose signatures this user's commands have verified.
//
// Verifying a signature takes longer than everything else that `katydid jobs` does for a job. The cache
// stores a prefix of the record id. The id is a hash of the signed content and the key, so an attacker cannot
// present other content under it. The signer's permissions are not cached. The prefixes are appended to the
// file `proven` in the key directory (keystore.h). If that file is lost or damaged, signatures are verified
// again.
#ifndef NODE_CLI_CLIENT_SIGNATURE_CACHE_H
#define NODE_CLI_CLIENT_SIGNATURE_CACHE_H

#include "proto/base/bytes.h"
#include "proto/base/ids.h"

struct signature_cache {
    size_t unloaded_count; // entries of the file, until they are in `slots`
    size_t scan_count;
    int file;                    // the cache file, or -1 if the cache is in memory only
    struct record_prefix *slots; // owned; hash table, at most half full; a zeroed slot is free
    size_t slot_count;           // size of `slots`; a power of two
    size_t count;
    struct buffer unsaved; // owned; prefixes that are not yet written to the file
};

// Loads the cache from the key directory. If that directory does not exist, the cache is in memory only.
struct signature_cache *signature_cache_open(const char *directory);
// Saves new entries and frees the cache. Accepts NULL.
void signature_cache_close(struct signature_cache *cache);
bool signature_cache_has(struct signature_cache *cache, const struct record_id *id);
void signature_cache_add(struct signature_cache *cache, const struct record_id *id);

#endif
