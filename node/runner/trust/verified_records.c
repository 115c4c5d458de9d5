#include "node/runner/trust/verified_records.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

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

int verified_create(int runner_directory, const struct verified_initial *first)
{
    AUTO_FREE struct bytes *chain = base_alloc(first->authority_count + 1, sizeof *chain);
    static const char *const names[] = {"authority", "node", "floors", "journal"};
    // Remove files of an earlier attempt that failed before writing the pin
    for (size_t i = 0; i < COUNT_OF(names); i++)
        unlinkat(runner_directory, names[i], 0);
    chain[0] = first->genesis;
    for (size_t i = 0; i < first->authority_count; i++)
        chain[i + 1] = first->authority[i];
    int r = write_file(runner_directory, "authority", chain, first->authority_count + 1);
    if (r == 0)
        r = write_file(runner_directory, "node", first->node, first->node_count);
    // Create them empty now, in case the disk is full at the first start
    for (size_t i = 2; r == 0 && i < COUNT_OF(names); i++)
        r = write_file(runner_directory, names[i], NULL, 0);
    if (r == 0)
        // Written last, so that a pin implies that all files exist
        r = pin_save(runner_directory, &first->pin);
    return r;
}

// --- opening ---

struct node_records {
    struct buffer *items; // owned
    size_t count, capacity;
};

static void load_authority(void *context, struct bytes envelope)
{
    struct verified_records *evidence = context;
    uint64_t needed;
    if (!evidence->authority.genesis_envelope.size)
        (void)!authority_log_init(&evidence->authority, envelope, &evidence->pin.fleet);
    else
        // After a gap, the network process resends the missing entries
        (void)!authority_log_add(&evidence->authority, envelope, &needed);
}

static void load_node(void *context, struct bytes envelope)
{
    struct node_records *records = context;
    struct buffer copy = {0};
    buffer_add(&copy, envelope.data, envelope.size);
    *APPEND(records->items, records->count, records->capacity) = copy;
}

// Loads the node records. Some depend on others, so passes repeat until one adds nothing.
static int open_nodes(struct verified_records *evidence, int directory)
{
    struct node_records records = {0};
    int r = append_log_open(&evidence->node_file, directory, "node", load_node, &records);
    for (bool has_added = r == 0; has_added;) {
        has_added = false;
        for (size_t i = 0; i < records.count; i++)
            has_added |= directory_restore(&evidence->directory, &evidence->authority,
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

static bool open_logs(struct verified_records *evidence, int directory, struct reason *ret_reason)
{
    int r = append_log_open(&evidence->authority_file, directory, "authority", load_authority, evidence);
    if (!is_open(r, "authority", ret_reason))
        return false;
    if (!evidence->authority.genesis_envelope.size) {
        *ret_reason = reason_make(REASON_AUTHORITY_OTHER_FLEET);
        return false;
    }
    // Recheck the rollback guard, in case a crash came between storing a revocation and applying it.
    return is_open(open_nodes(evidence, directory), "node", ret_reason) &&
           is_open(rollback_open(&evidence->rollback, directory), "floors", ret_reason) &&
           is_open(rollback_recheck(&evidence->rollback, &evidence->authority), "floors", ret_reason);
}

bool verified_open(struct verified_records *evidence, int runner_directory, struct reason *ret_reason)
{
    *evidence = (struct verified_records){.authority_file.fd = -1, .node_file.fd = -1, .rollback.log.fd = -1};
    directory_init(&evidence->directory);
    directory_init(&evidence->others);
    int r = pin_load(runner_directory, &evidence->pin);
    if (r == -ENOENT)
        *ret_reason = reason_make(REASON_NODE_NOT_SET_UP);
    else if (r != 0)
        *ret_reason = reason_make(REASON_STATE_FILE_ERROR, "pin", r == -EBADMSG ? "damaged" : strerror(-r));
    evidence->self = node_id_of(&evidence->pin.node_key);
    if (r == 0 && open_logs(evidence, runner_directory, ret_reason))
        return true;
    verified_close(evidence);
    return false;
}

void verified_close(struct verified_records *evidence)
{
    append_log_close(&evidence->authority_file);
    append_log_close(&evidence->node_file);
    authority_log_deinit(&evidence->authority);
    directory_deinit(&evidence->directory);
    directory_deinit(&evidence->others);
    proofs_deinit(&evidence->proofs);
    rollback_close(&evidence->rollback);
    definition_cache_deinit(&evidence->definitions);
}

uint64_t verified_lost_bytes(const struct verified_records *evidence)
{
    const struct append_log *logs[] = {&evidence->authority_file, &evidence->node_file,
                                       &evidence->rollback.log};
    uint64_t lost = 0;
    for (size_t i = 0; i < COUNT_OF(logs); i++)
        lost += logs[i]->torn_bytes + logs[i]->damaged_bytes;
    return lost;
}

bool verified_is_unsynced(const struct verified_records *evidence)
{
    return evidence->authority_file.unsynced || evidence->node_file.unsynced ||
           evidence->rollback.log.unsynced;
}

int verified_sync(struct verified_records *evidence)
{
    int authority = append_log_sync(&evidence->authority_file);
    int node = append_log_sync(&evidence->node_file);
    int floors = rollback_sync(&evidence->rollback);
    return authority ? authority : node ? node : floors;
}

const struct directory_node *verified_node(const struct verified_records *evidence, const struct node_id *id)
{
    const struct directory_node *node = directory_find(&evidence->directory, id);
    return node ? node : directory_find(&evidence->others, id);
}

const struct directory_node *verified_find_node(const struct verified_records *evidence,
                                                const struct node_id *id)
{
    const struct directory *directory =
        node_id_equal(id, &evidence->self) ? &evidence->directory : &evidence->others;
    const struct directory_node *node = directory_find(directory, id);
    return node && !node->is_revoked ? node : NULL;
}

const struct directory_node *verified_self(const struct verified_records *evidence)
{
    return directory_find(&evidence->directory, &evidence->self);
}
