#include "node/runner/trust/verified_records.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/os/file.h"

#define AUTHORITY_SPARE "authority.spare"

// --- creating ---

static int write_file(int directory, const char *name, const struct bytes *entries, size_t count)
{
    struct append_log log;
    int r = append_log_open(&log, directory, name, NULL, NULL);
    for (size_t i = 0; r == 0 && i < count; i++)
        r = append_log_append(&log, entries[i]);
    if (r == 0)
        r = append_log_sync(&log);
    append_log_close(&log);
    return r;
}

int verified_create(int runner_directory, const struct verified_initial *initial)
{
    AUTO_FREE struct bytes *chain = base_alloc(initial->authority_count + 1, sizeof *chain);
    static const char *const names[] = {"authority", "node", "floors", "journal"};
    // Remove any files left by an earlier `init` or `join` that failed partway.
    for (size_t i = 0; i < COUNT_OF(names); i++)
        unlinkat(runner_directory, names[i], 0);
    unlinkat(runner_directory, AUTHORITY_SPARE, 0);
    chain[0] = initial->genesis;
    for (size_t i = 0; i < initial->authority_count; i++)
        chain[i + 1] = initial->authority[i];
    int r = write_file(runner_directory, "authority", chain, initial->authority_count + 1);
    if (r == 0)
        r = write_file(runner_directory, "node", initial->node, initial->node_count);
    // Create the remaining files empty now, in case the disk is full when the agent first starts.
    for (size_t i = 2; r == 0 && i < COUNT_OF(names); i++)
        r = write_file(runner_directory, names[i], NULL, 0);
    if (r == 0)
        // The identity file (the pin) is written last, so its presence implies that all other files exist.
        r = pin_save(runner_directory, &initial->pin);
    return r;
}

// --- opening ---

struct node_records {
    struct buffer *items; // owned
    size_t count, capacity;
};

static void load_authority(void *context, struct bytes envelope)
{
    struct verified_records *verified = context;
    if (!verified->authority.genesis_envelope.size)
        (void)!authority_log_init(&verified->authority, envelope, &verified->pin.fleet);
    else
        // Ignore errors. If an entry of the authority log fails to load, the network process resends it and
        // all later entries.
        (void)!authority_log_restore(&verified->authority, envelope);
}

static void load_node(void *context, struct bytes envelope)
{
    struct node_records *records = context;
    struct buffer copy = {0};
    buffer_add(&copy, envelope.data, envelope.size);
    *APPEND(records->items, records->count, records->capacity) = copy;
}

// Loads the node records. Some depend on others, so the list is read repeatedly until no more can be added.
static int open_nodes(struct verified_records *verified, int directory)
{
    struct node_records records = {0};
    int r = append_log_open(&verified->node_file, directory, "node", load_node, &records);
    for (bool has_added = r == 0; has_added;) {
        has_added = false;
        for (size_t i = 0; i < records.count; i++)
            has_added |= directory_restore(&verified->directory, &verified->authority,
                                           buffer_view(&records.items[i])) == 0;
    }
    for (size_t i = 0; i < records.count; i++)
        buffer_deinit(&records.items[i]);
    free(records.items);
    return r;
}

static bool is_open(int r, const char *name, struct reason *ret_reason)
{
    if (r != 0)
        *ret_reason = reason_make(REASON_STATE_FILE_ERROR, name, strerror(-r));
    return r == 0;
}

static void write_authority(void *context, struct append_log *fresh)
{
    const struct authority_log *authority = context;
    append_log_append_buffered(fresh, buffer_view(&authority->genesis_envelope));
    for (size_t i = 0; i < authority->entry_count; i++)
        append_log_append_buffered(fresh, buffer_view(&authority->entries[i]->envelope));
}

// Loads the spare copy of the authority log, and then the log, which may have newer entries.
static int open_authority(struct verified_records *verified, int directory)
{
    CLEANUP(append_log_close) struct append_log spare = {.fd = -1};
    if (file_exists(directory, AUTHORITY_SPARE) &&
        append_log_open(&spare, directory, AUTHORITY_SPARE, load_authority, verified) == 0 &&
        !spare.damaged_bytes)
        verified->spare_bytes = spare.size_bytes;
    return append_log_open(&verified->authority_file, directory, "authority", load_authority, verified);
}

static bool open_logs(struct verified_records *verified, int directory, struct reason *ret_reason)
{
    if (!is_open(open_authority(verified, directory), "authority", ret_reason))
        return false;
    if (!verified->authority.genesis_envelope.size) {
        *ret_reason = reason_make(REASON_AUTHORITY_OTHER_FLEET);
        return false;
    }
    // After loading, apply all key revocations to the stored job states again, in case the runner crashed
    // between storing a revocation and applying it.
    return is_open(open_nodes(verified, directory), "node", ret_reason) &&
           is_open(rollback_open(&verified->rollback, directory), "floors", ret_reason) &&
           is_open(rollback_recheck(&verified->rollback, &verified->authority), "floors", ret_reason);
}

bool verified_open(struct verified_records *verified, int runner_directory, struct reason *ret_reason)
{
    *verified = (struct verified_records){.authority_file.fd = -1, .node_file.fd = -1, .rollback.log.fd = -1};
    directory_init(&verified->directory);
    directory_init(&verified->others);
    int r = pin_load(runner_directory, &verified->pin);
    if (r == -ENOENT)
        *ret_reason = reason_make(REASON_NODE_NOT_SET_UP);
    else if (r != 0)
        *ret_reason =
            reason_make(REASON_IDENTITY_UNREADABLE, "runner/pin", r == -EBADMSG ? "damaged" : strerror(-r));
    verified->self = node_id_of(&verified->pin.node_key);
    if (r == 0 && open_logs(verified, runner_directory, ret_reason))
        return true;
    verified_close(verified);
    return false;
}

bool verified_repair(struct verified_records *verified)
{
    struct append_log *log = &verified->authority_file;
    CLEANUP(append_log_close)
    struct append_log spare = {.directory = log->directory, .name = AUTHORITY_SPARE, .fd = -1};
    bool was_damaged = log->damaged_bytes || log->size_bytes < verified->spare_bytes;
    if (was_damaged)
        (void)!append_log_replace(log, write_authority, &verified->authority);
    if (log->size_bytes != verified->spare_bytes)
        (void)!append_log_replace(&spare, write_authority, &verified->authority);
    was_damaged |= append_log_repair(&verified->node_file);
    was_damaged |= append_log_repair(&verified->rollback.log);
    return pin_repair(log->directory) || was_damaged;
}

static void export_record(const struct hash *id, struct bytes envelope, struct buffer *out)
{
    buffer_add(out, id->b, sizeof id->b);
    buffer_add_blob(out, envelope);
}

void verified_export_identity(const struct verified_records *verified, struct buffer *out)
{
    const struct authority_log *authority = &verified->authority;
    CLEANUP(record_queue_deinit) struct record_queue proof = {0};
    export_record(&authority->fleet.hash, buffer_view(&authority->genesis_envelope), out);
    for (size_t i = 0; i < authority->entry_count; i++)
        export_record(&authority->entries[i]->id.hash, buffer_view(&authority->entries[i]->envelope), out);
    directory_prove(&verified->directory, &verified->self, &proof);
    for (struct record_id id; record_queue_pop(&proof, &id);)
        export_record(&id.hash, directory_record_bytes(directory_find_record(&verified->directory, &id)),
                      out);
}

void verified_close(struct verified_records *verified)
{
    append_log_close(&verified->authority_file);
    append_log_close(&verified->node_file);
    authority_log_deinit(&verified->authority);
    directory_deinit(&verified->directory);
    directory_deinit(&verified->others);
    proofs_deinit(&verified->proofs);
    rollback_close(&verified->rollback);
    definition_cache_deinit(&verified->definitions);
    definition_cache_deinit(&verified->outlines);
    definition_cache_deinit(&verified->outlined);
    definition_cache_deinit(&verified->secrets);
}

uint64_t verified_lost_bytes(const struct verified_records *verified)
{
    const struct append_log *logs[] = {&verified->authority_file, &verified->node_file,
                                       &verified->rollback.log};
    uint64_t lost = 0;
    for (size_t i = 0; i < COUNT_OF(logs); i++)
        lost += logs[i]->torn_bytes + logs[i]->damaged_bytes;
    return lost;
}

bool verified_is_unsynced(const struct verified_records *verified)
{
    return verified->authority_file.unsynced || verified->node_file.unsynced ||
           verified->rollback.log.unsynced;
}

int verified_sync(struct verified_records *verified)
{
    int authority = append_log_sync(&verified->authority_file);
    int node = append_log_sync(&verified->node_file);
    int guard = rollback_sync(&verified->rollback);
    return authority ? authority : node ? node : guard;
}

const struct directory_node *verified_node(const struct verified_records *verified, const struct node_id *id)
{
    // `directory` also has the nodes that invited this one, but without their later labels and expulsions
    const struct directory_node *node =
        node_id_equal(id, &verified->self) ? NULL : directory_find(&verified->others, id);
    return node ? node : directory_find(&verified->directory, id);
}

const struct directory_node *verified_find_node(const struct verified_records *verified,
                                                const struct node_id *id)
{
    const struct directory *directory =
        node_id_equal(id, &verified->self) ? &verified->directory : &verified->others;
    return directory_find(directory, id);
}

const struct directory_node *verified_self(const struct verified_records *verified)
{
    return directory_find(&verified->directory, &verified->self);
}
