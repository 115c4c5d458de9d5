// fuzz_audit.c - reads the input as an entry of the audit log, as a range of that log, and as a task index.
// An entry must stay the same from peer to peer, and the names in an index must not leave their folder.
#include <string.h>

#include "node/core/jobs/content/task_index.h"
#include "node/ledger/audit_entry.h"
#include "tests/fuzz/fuzz.h"

static void check_entry(struct bytes record)
{
    CLEANUP(buffer_deinit) struct buffer scratch = {0}, copy_scratch = {0};
    struct audit_entry entry, copy;
    if (!audit_entry_read(record, &scratch, &entry))
        return;
    assert(audit_key_stamp(&entry.key) == entry.stamp);
    assert(!audit_entry_is_redacted(&entry) || entry.role == AUDIT_NOTE); // `revert` takes nothing unsigned
    const bool is_read = audit_entry_read(entry.envelope.raw, &copy_scratch, &copy);
    assert(is_read && copy.class == entry.class && memcmp(&copy.key, &entry.key, sizeof copy.key) == 0);
}

static void check_range(struct bytes body)
{
    CLEANUP(buffer_deinit) struct buffer encoded = {0};
    struct audit_range range;
    if (!audit_range_decode(body, &range))
        return;
    audit_range_encode(&range, &encoded);
    assert(encoded.size <= body.size &&
           bytes_equal(buffer_view(&encoded), bytes_of(body.data, encoded.size)));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes input = bytes_of(data, size);
    check_entry(input);
    check_range(input);
    struct task_index_entry entry;
    for (struct reader entries = reader_of(input); task_index_next(&entries, &entry);)
        assert(!strchr(entry.folder, '/') && entry.folder[0] != '.' &&
               entry.files.size_bytes <= CONTENT_SIZE_MAX);
    return 0;
}
