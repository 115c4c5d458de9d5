// fuzz_authority_log.c - checks that the authority log converges in any order of entries, with forks and
// corruption.
//
// Each pair of bytes creates a signed entry: the first byte selects the change and the second the parent
// entry. The entries are added to one log in order and to another in reverse, repeatedly until no more are
// accepted. Both logs must end up equal. A pair starting with 7 corrupts the previous entry, which must then
// be rejected. Any remaining bytes are added as a raw envelope.
#include "crdt/root_keys.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/trust.h"

#include <sodium.h>

enum { ENTRY_COUNT_MAX = 6 };

struct entry {
    struct buffer envelope;
    struct record_id id;
    uint64_t number;
    bool is_damaged;
};

static struct fleet_id fleet;

typeof(crypto_sign_verify_detached) __real_crypto_sign_verify_detached, __wrap_crypto_sign_verify_detached;

// Remembers the results of signature checks, because most inputs consist of the same few entries.
int __wrap_crypto_sign_verify_detached(const unsigned char *signature, const unsigned char *data,
                                       unsigned long long size, const unsigned char *key)
{
    static struct {
        struct buffer arguments;
        int result;
    } checks[1 << 16];
    const size_t at = signature[0] * 256u + signature[1];
    struct buffer arguments = {0};
    buffer_add(&arguments, signature, crypto_sign_BYTES);
    buffer_add(&arguments, key, crypto_sign_PUBLICKEYBYTES);
    buffer_add(&arguments, data, (size_t)size);
    if (!bytes_equal(buffer_view(&arguments), buffer_view(&checks[at].arguments)))
        checks[at].result = __real_crypto_sign_verify_detached(signature, data, size, key);
    buffer_deinit(&checks[at].arguments);
    checks[at].arguments = arguments;
    return checks[at].result;
}

static struct authority_entry entry_of(uint8_t what)
{
    struct authority_entry entry = {.change = AUTHORITY_SETTING};
    memcpy(entry.setting.key, "color", 6);
    entry.setting.value = what & 8 ? "red" : "blue";
    switch (what % 8) {
    case 0:
    case 1:
        return trust_operator((uint8_t)(2 + what / 8 % 3));
    case 2:
    case 3:
        return trust_revoke((uint8_t)(2 + what / 8 % 3), what);
    case 4:
        return trust_revoke(1, what); // revokes the root key
    default:
        return entry;
    }
}

// Builds signed entries from the input. Returns the number of bytes consumed.
static size_t make_entries(const uint8_t *data, size_t size, struct entry *entries, size_t *count)
{
    size_t used = 0;
    for (*count = 0; *count < ENTRY_COUNT_MAX && used + 2 <= size; used += 2) {
        uint8_t what = data[used], after = data[used + 1];
        if (what % 8 == 7 && *count && !entries[*count - 1].is_damaged) {
            struct entry *last = &entries[*count - 1];
            last->envelope.data[after % last->envelope.size] ^= (uint8_t)(1 + what / 8);
            last->is_damaged = true;
            continue;
        }
        size_t parent = after % (*count + 1);
        struct authority_entry entry = entry_of(what);
        entry.number = parent ? entries[parent - 1].number + 1 : 1;
        entry.previous = parent ? entries[parent - 1].id.hash : fleet.hash;
        entries[*count] = (struct entry){.number = entry.number};
        entries[*count].id = trust_sign_entry(&fleet, entry, &entries[*count].envelope);
        (*count)++;
    }
    return used;
}

static void add_all(struct authority_log *log, const struct entry *entries, size_t count, bool is_reversed)
{
    for (size_t before = SIZE_MAX; before != log->entry_count;) {
        before = log->entry_count;
        for (size_t i = 0; i < count; i++) {
            const struct entry *entry = &entries[is_reversed ? count - 1 - i : i];
            uint64_t needed = 0;
            int outcome = authority_log_add(log, buffer_view(&entry->envelope), &needed);
            assert(!entry->is_damaged || outcome > AUTHORITY_LOG_GAP);
            assert(outcome != AUTHORITY_LOG_GAP || (needed > 0 && needed < entry->number));
        }
    }
}

static void check_log(const struct authority_log *log)
{
    struct authority_log_head head = authority_log_get_head(log);
    assert(head.number == log->chain_count);
    assert(authority_log_has(log, head.number, &head.id.hash));
    for (size_t i = 0; i < log->operator_count; i++) {
        const struct authority_log_operator *operator_ = &log->operators[i];
        assert(operator_->grant_count > 0);
        assert(operator_->is_revoked == !!authority_log_find_revocation(log, &operator_->id));
    }
}

static void check_orders(const uint8_t *data, size_t size, struct bytes genesis)
{
    struct entry entries[ENTRY_COUNT_MAX];
    struct authority_log logs[2];
    size_t count;
    uint64_t needed;
    size_t used = make_entries(data, size, entries, &count);
    for (int i = 0; i < 2; i++) {
        int outcome = authority_log_init(&logs[i], genesis, &fleet);
        assert(outcome == 0);
        add_all(&logs[i], entries, count, i);
        check_log(&logs[i]);
    }
    struct hash first = authority_log_summary(&logs[0]), second = authority_log_summary(&logs[1]);
    const struct public_key *root = logs[0].genesis.root_keys;
    const bool may_sign = root_keys_may_sign(&logs[0], root);
    assert(may_sign == root_keys_may_sign(&logs[1], root));
    // Once an unranked key is revoked, a log accepts nothing more from it, whatever the parent.
    assert(may_sign ? hash_equal(&first, &second) : !logs[0].genesis.is_ranked);
    assert(authority_log_add(&logs[0], bytes_of(data + used, size - used), &needed) > AUTHORITY_LOG_GAP);
    for (size_t i = 0; i < count; i++)
        buffer_deinit(&entries[i].envelope);
    authority_log_deinit(&logs[0]);
    authority_log_deinit(&logs[1]);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct buffer geneses[2];
    static struct fleet_id fleets[2];
    const bool is_ranked = size && data[0] & 0x80;
    if (!geneses[is_ranked].size)
        fleets[is_ranked] = trust_genesis(is_ranked, &geneses[is_ranked]);
    fleet = fleets[is_ranked];
    check_orders(data, size, buffer_view(&geneses[is_ranked]));
    return 0;
}
