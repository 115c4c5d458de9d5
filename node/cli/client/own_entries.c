#include "node/cli/client/own_entries.h"

#include <fcntl.h>
#include <string.h>

#include "node/cli/client/seen_versions.h"
#include "node/cli/client/sign.h"
#include "node/cli/keys/keystore.h"
#include "node/cli/keys/sudo_caller.h"
#include "node/cli/output/print.h"
#include "node/os/atomic_file_update.h"
#include "node/os/file.h"
#include "proto/record/record_batch_framing.h"

#define FILE_NAME "last-entries"

// Appends the authority entries among `records` to `batch`. Returns the change that they make, or 0 for none.
static enum authority_change collect(const struct bytes *records, size_t count, struct buffer *batch)
{
    enum authority_change change = 0;
    for (size_t i = 0; i < count; i++) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct envelope envelope;
        struct authority_entry entry;
        if (envelope_parse(records[i], &envelope) || envelope.kind != ENVELOPE_AUTHORITY ||
            authority_entry_decode(envelope.body, &arena, &entry))
            continue;
        record_batch_add(batch, records[i]);
        change = change == AUTHORITY_CHECKPOINT ? change : entry.change;
    }
    return change;
}

void own_entries_save(const struct trust *trust, const struct bytes *records, size_t count, bool is_confirmed)
{
    CLEANUP(buffer_deinit) struct buffer batch = {0};
    const enum authority_change change = collect(records, count, &batch);
    struct reader reader = reader_of(buffer_view(&batch));
    for (struct bytes record; !is_confirmed && record_batch_next(&reader, &record);)
        seen_add_record(trust->seen, record);
    // A rotation is remembered as the head of the log.
    if (!batch.size || change == AUTHORITY_CHECKPOINT || is_confirmed == (change == AUTHORITY_REVOKE) ||
        !trust->keys || !keystore_exists(trust->keys))
        return;
    AUTO_FREE char *path = keystore_path(trust->keys, FILE_NAME);
    SUDO_ENTER_KEYS(path);
    const int error = file_update_write(&(struct file_update){.directory = AT_FDCWD, .path = path},
                                        buffer_view(&batch), 0600, (uid_t)-1, (gid_t)-1);
    if (error)
        print_notice("%s: %s; a revocation on a node that lacks this change would undo it", path,
                     strerror(-error));
}

static bool load(const struct trust *trust, struct buffer *batch)
{
    AUTO_FREE char *path = keystore_path(trust->keys, FILE_NAME);
    SUDO_ENTER_KEYS(path);
    return file_load_own(path, SIZE_MAX, batch) == 0;
}

static bool follows(struct bytes record, const struct record_id *parent)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope;
    struct authority_entry entry;
    return !envelope_parse(record, &envelope) && !authority_entry_decode(envelope.body, &arena, &entry) &&
           hash_equal(&entry.previous, &parent->hash);
}

int own_entries_catch_up(struct client *client, struct trust *trust)
{
    CLEANUP(buffer_deinit) struct buffer batch = {0};
    AUTO_FREE struct bytes *records = NULL;
    size_t count = 0, capacity = 0;
    const struct authority_log_head head = authority_log_get_head(&trust->log);
    if (!seen_get(trust->seen, seen_key_of_successor(&head.id.hash)) || !load(trust, &batch))
        return COMMAND_DONE;
    struct reader reader = reader_of(buffer_view(&batch));
    for (struct bytes record; record_batch_next(&reader, &record);)
        if (count || follows(record, &head.id))
            *APPEND(records, count, capacity) = record;
    if (!count)
        return COMMAND_DONE;
    print_notice("sending that change again; it is entry %llu in `katydid key log`",
                 (unsigned long long)(head.number + count));
    RETURN_IF_ERROR(sign_put(client, trust, records, count));
    for (size_t i = 0; i < count; i++)
        if (authority_log_add(&trust->log, records[i], &(uint64_t){0}) > AUTHORITY_LOG_FORK)
            return print_failure("%s/" FILE_NAME " is damaged; remove it", trust->keys);
    return trust_remember_head(trust);
}
