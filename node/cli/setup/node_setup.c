#include "node/cli/setup/node_setup.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/cli/output/print.h"
#include "node/io/store/store.h"
#include "node/os/atomic_file_update.h"
#include "node/os/clock.h"
#include "node/os/disk_budget.h"
#include "node/os/disk_reserve_file.h"
#include "node/os/file.h"

static const char SEEDS[] = "seeds";

struct record_id node_setup_sign_keys(const struct agent_keys *keys, const struct record_id *admission,
                                      bool has_views, struct buffer *out)
{
    struct node_keys record = {.datagram_key = agent_keys_datagram_key(keys),
                               .serial = has_views ? NODE_KEYS_VIEWS_SERIAL : 1,
                               .admission = admission->hash};
    struct envelope_signer signer = agent_keys_signer(keys);
    CLEANUP(buffer_deinit) struct buffer body = {0};
    snprintf(record.version, sizeof record.version, "%s", KATYDID_VERSION);
    node_keys_encode(&record, &body);
    struct record_id id = envelope_sign(&signer, ENVELOPE_KEYS, buffer_view(&body), out);
    sodium_memzero(&signer, sizeof signer);
    return id;
}

struct public_key node_setup_generate_runner_key(struct dh_secret *ret_secret)
{
    clock_entropy(ret_secret->b, sizeof ret_secret->b);
    return dh_public_of(ret_secret);
}

int node_setup_save_runner_key(const struct agent_dir *dir, const struct dh_secret *secret)
{
    int error = runner_key_save(dir->runner, secret);
    return error ? print_failure("%s/runner/" RUNNER_KEY_FILE ": %s", dir->path, strerror(-error))
                 : COMMAND_DONE;
}

static struct envelope parse(struct bytes verified)
{
    struct envelope envelope;
    int outcome = envelope_parse(verified, &envelope);
    assert(outcome == 0);
    return envelope;
}

struct effect_write *node_setup_add_record(struct node_setup_records *records, const struct hash *id,
                                           struct bytes envelope)
{
    const struct envelope parsed = parse(envelope);
    *APPEND(records->writes, records->count, records->capacity) =
        (struct effect_write){.kind = EFFECT_WRITE_RECORD,
                              .record = *id,
                              .record_kind = parsed.kind,
                              .signer = parsed.signer,
                              .envelope = envelope};
    return &records->writes[records->count - 1];
}

// Adds another node's signed announcement (its alive record) to the initial database. It is stored under the
// key "member/ID", where the agent expects it.
void node_setup_add_member(struct node_setup_records *records, struct bytes envelope)
{
    const struct node_id signer = parse(envelope).signer;
    char key[sizeof "member/" + 2 * sizeof signer] = "member/";
    hex_encode(signer.b, sizeof signer, key + strlen(key));
    arena_allow(&records->arena, sizeof key);
    *APPEND(records->writes, records->count, records->capacity) = (struct effect_write){
        .kind = EFFECT_WRITE_META, .key = arena_text(&records->arena, bytes_of_text(key)), .value = envelope};
}

void node_setup_records_deinit(struct node_setup_records *records)
{
    free(records->writes);
    arena_deinit(&records->arena);
}

// Creates the node's database. It is built in the runner/ directory, because no other user can plant a file
// or symlink there for SQLite to open.
static int make_store(const struct agent_dir *dir, const struct node_setup_records *records)
{
    char path[PATH_MAX];
    struct store *store = NULL;
    if (snprintf(path, sizeof path, "%s/runner/" STORE_FILE, dir->path) >= (int)sizeof path)
        return -ENAMETOOLONG;
    unlinkat(dir->runner, STORE_FILE, 0); // remove any database left by an earlier attempt
    unlinkat(dir->runner, STORE_MIRROR_FILE, 0);
    int outcome = store_open(path, &(struct store_options){.is_movable = true}, &store);
    if (!outcome)
        outcome = store_write_now(store, records->writes, records->count);
    store_close(store);
    unlinkat(dir->runner, STORE_FILE STORE_REDO_SUFFIX, 0); // store_write_now leaves it empty
    // SQLite removes the WAL on close, so a leftover WAL means that the disk is full.
    bool is_log_left = unlinkat(dir->runner, STORE_FILE "-wal", 0) == 0;
    return outcome == STORE_FULL || is_log_left ? -ENOSPC : outcome ? -EIO : 0;
}

static int move_to_net(const struct agent_dir *dir, const char *name)
{
    bool is_done = fchmodat(dir->runner, name, 0600, 0) == 0 &&
                   fchownat(dir->runner, name, dir->network_user, dir->network_group, 0) == 0 &&
                   renameat(dir->runner, name, dir->net, name) == 0 && fsync(dir->net) == 0;
    return is_done ? 0 : -errno;
}

// Creates the files that reserve disk space for use when the disk fills up. If there is not enough space now,
// the agent tries again later.
static void make_reserves(const struct agent_dir *dir)
{
    const struct disk_budget budget = disk_budget_of(dir->runner);
    if (reserve_file_make(dir->runner, budget.store_reserve_bytes) &&
        move_to_net(dir, RESERVE_FILE_NAME) == 0)
        (void)reserve_file_make(dir->runner, budget.runner_reserve_bytes);
}

static int rename_if_exists(int directory, const char *from, const char *to)
{
    return renameat(directory, from, directory, to) == 0 || errno == ENOENT ? 0 : -errno;
}

// Renames an existing database to former-N.db instead of deleting it. It is left over from an earlier node in
// this directory, and the user may still want its run history.
static int rename_old_store(int directory)
{
    char file[32], log[sizeof file + 4], redo[sizeof file + sizeof STORE_REDO_SUFFIX];
    unsigned number = 0;
    do {
        snprintf(file, sizeof file, "former-%u.db", ++number);
        snprintf(log, sizeof log, "%s-wal", file);
    } while (file_exists(directory, file) || file_exists(directory, log));
    int error = rename_if_exists(directory, STORE_FILE, file);
    snprintf(redo, sizeof redo, "%s" STORE_REDO_SUFFIX, file);
    if (!error)
        error = rename_if_exists(directory, STORE_FILE STORE_REDO_SUFFIX, redo);
    return error ? error : rename_if_exists(directory, STORE_FILE "-wal", log);
}

static int save_store(const struct agent_dir *dir, const struct node_setup_records *records)
{
    int error = make_store(dir, records);
    if (!error)
        error = rename_old_store(dir->net);
    if (error)
        return error;
    unlinkat(dir->net, STORE_FILE STORE_REPAIR_SUFFIX, 0);
    unlinkat(dir->net, STORE_FILE STORE_READY_SUFFIX, 0);
    unlinkat(dir->net, STORE_FILE STORE_UNDO_SUFFIX, 0);
    unlinkat(dir->net, STORE_MIRROR_FILE, 0);
    (void)move_to_net(dir, STORE_MIRROR_FILE); // the agent writes a missing one
    return move_to_net(dir, STORE_FILE);
}

// Writes a file into net/. The network process controls that directory, so an existing entry of the same name
// is replaced and never opened.
static int save_file(const struct agent_dir *dir, const char *name, struct bytes content)
{
    struct file_update update = {.directory = dir->net, .path = name, .is_sole_writer = true};
    return file_update_write(&update, content, 0600, dir->network_user, dir->network_group);
}

int node_setup_save(const struct agent_dir *dir, const struct node_setup *setup)
{
    int error = agent_keys_save(dir->net, dir->network_user, dir->network_group, setup->keys);
    if (!error && setup->seeds.size)
        error = save_file(dir, SEEDS, setup->seeds);
    if (!error)
        error = save_store(dir, setup->records);
    if (!error && (error = verified_create(dir->runner, &setup->runner))) {
        unlinkat(dir->net, STORE_FILE, 0);
        unlinkat(dir->net, STORE_MIRROR_FILE, 0);
    }
    if (error) {
        unlinkat(dir->net, SEEDS, 0);
        return print_failure("%s: %s%s", dir->path, strerror(-error),
                             error == -ENOSPC ? "; a node needs at least 1 MiB" : "");
    }
    make_reserves(dir);
    return COMMAND_DONE;
}

// Returns the records that prove to the runner that this node belongs to the fleet. The caller frees the
// array.
static struct bytes *collect_proof(const struct directory *directory, const struct node_id *self,
                                   size_t *ret_count)
{
    CLEANUP(record_queue_deinit) struct record_queue queue = {0};
    struct record_id id;
    struct bytes *views = NULL;
    size_t capacity = 0;
    directory_prove(directory, self, &queue);
    while (record_queue_pop(&queue, &id))
        *APPEND(views, *ret_count, capacity) = directory_record_bytes(directory_find_record(directory, &id));
    return views;
}

static void add_fleet(struct node_setup_records *records, const struct node_setup_fleet *fleet)
{
    const struct authority_log *log = fleet->log;
    const struct reconcile_view nodes = directory_live(fleet->directory);
    node_setup_add_record(records, &log->fleet.hash, buffer_view(&log->genesis_envelope));
    for (size_t i = 0; i < log->entry_count; i++)
        node_setup_add_record(records, &log->entries[i]->id.hash, buffer_view(&log->entries[i]->envelope));
    for (size_t i = 0; i < nodes.count; i++) {
        const struct record_id id = {nodes.items[i].id};
        node_setup_add_record(records, &id.hash,
                              directory_record_bytes(directory_find_record(fleet->directory, &id)));
    }
}

int node_setup_save_member(const struct agent_dir *dir, const struct node_setup_fleet *fleet,
                           const struct agent_keys *keys, struct node_setup_records *records,
                           struct bytes seeds)
{
    const struct authority_log *log = fleet->log;
    const struct public_key key = agent_keys_node_key(keys);
    const struct node_id self = node_id_of(&key);
    size_t node_count = 0;
    add_fleet(records, fleet);
    AUTO_FREE struct bytes *node = collect_proof(fleet->directory, &self, &node_count);
    AUTO_FREE struct bytes *authority = base_alloc(log->entry_count + 1, sizeof *authority);
    for (size_t i = 0; i < log->entry_count; i++)
        authority[i] = buffer_view(&log->entries[i]->envelope);
    struct node_setup setup = {.keys = keys,
                               .records = records,
                               .seeds = seeds,
                               .runner = {.pin = {.fleet = log->fleet, .node_key = key},
                                          .genesis = buffer_view(&log->genesis_envelope),
                                          .authority = authority,
                                          .authority_count = log->entry_count,
                                          .node = node,
                                          .node_count = node_count}};
    snprintf(setup.runner.pin.node_name, NAME_SIZE, "%s", directory_find(fleet->directory, &self)->name);
    return node_setup_save(dir, &setup);
}
