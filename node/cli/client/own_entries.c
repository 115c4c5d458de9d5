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

void own_entries_save(const struct trust *trust, const struct bytes *records, size_t count)
{
    CLEANUP(buffer_deinit) struct buffer batch = {0};
    struct envelope envelope;
    for (size_t i = 0; i < count; i++)
        if (!envelope_parse(records[i], &envelope) && envelope.kind == ENVELOPE_AUTHORITY) {
            record_batch_add(&batch, records[i]);
            seen_add_record(trust->seen, records[i]);
        }
    if (!batch.size || !trust->keys || !keystore_exists(trust->keys))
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

// Finds the key that the saved change revokes, or whose scope it changes: those have a list of that key's
// records. Returns false for a change that takes no right away, and for a rotation, which needs its new key.
static bool find_subject(struct bytes batch, struct node_id *ret_id)
{
    struct reader reader = reader_of(batch);
    struct node_id id = {{0}};
    for (struct bytes record; record_batch_next(&reader, &record);) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        struct envelope envelope;
        struct authority_entry entry;
        if (envelope_parse(record, &envelope) || authority_entry_decode(envelope.body, &arena, &entry) ||
            entry.change == AUTHORITY_CHECKPOINT)
            return false;
        if (entry.change == AUTHORITY_REVOKE)
            id = node_id_of(&entry.revoke.key);
    }
    *ret_id = id;
    return !node_id_is_zero(&id);
}

int own_entries_catch_up(struct client *client, struct trust *trust)
{
    CLEANUP(buffer_deinit) struct buffer batch = {0};
    AUTO_FREE struct bytes *records = NULL;
    size_t count = 0, capacity = 0;
    struct node_id subject;
    const struct authority_log_head head = authority_log_get_head(&trust->log);
    if (!seen_get(trust->seen, seen_key_of_successor(&head.id.hash)) || !load(trust, &batch) ||
        !find_subject(buffer_view(&batch), &subject))
        return COMMAND_DONE;
    struct reader reader = reader_of(buffer_view(&batch));
    for (struct bytes record; record_batch_next(&reader, &record);)
        if (authority_log_add(&trust->log, record, &(uint64_t){0}) == 0)
            *APPEND(records, count, capacity) = record;
    if (!count)
        return COMMAND_DONE;
    print_notice("the agent lacks your last change of the key %s; sending it again",
                 print_hex(&subject, 4).text);
    RETURN_IF_ERROR(sign_put(client, trust, records, count));
    return trust_remember_head(trust);
}
