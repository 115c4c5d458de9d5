#include "node/cli/client/seen_versions.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "crdt/hlc_stamp.h"
#include "crdt/table_record.h"
#include "node/cli/keys/keystore.h"
#include "node/cli/keys/sudo_caller.h"
#include "node/cli/output/print.h"
#include "node/os/atomic_file_update.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "proto/record/transient_job.h"

#define FILE_NAME "versions"
// New marks are also appended here at once, unsorted, because a listing often ends by SIGPIPE or Ctrl-C.
#define JOURNAL_NAME "versions.new"
#define SERIAL_FLAG  (1ULL << 63) // in a stored mark: it is no stamp, so it cannot be in the future

// An entry is a key and a 64-bit mark. The file is sorted by key.
enum { NUMBER_SIZE = 8, ENTRY_SIZE = HASH_SIZE + NUMBER_SIZE };

struct seen_versions {
    char *directory, *path, *journal_path;
    int journal;                  // or -1
    struct buffer loaded, raised; // of entries; only `loaded` is sorted
};

static int compare_keys(const void *a, const void *b)
{
    return memcmp(a, b, HASH_SIZE);
}

static bool is_future(uint64_t mark)
{
    return stamp_wall_ms(mark) > clock_wall_ms() + LIMIT_STAMP_AHEAD_MS;
}

// A stored mark is in the future if this machine's clock was wrong when it was raised.
static uint64_t mark_of(const uint8_t *entry)
{
    const uint64_t mark = bytes_load(entry + HASH_SIZE, NUMBER_SIZE);
    if (mark & SERIAL_FLAG)
        return mark & ~SERIAL_FLAG;
    return is_future(mark) ? 0 : mark;
}

// Appends the file's entries to `out`. Returns 0 or -errno.
static int load(const char *path, struct buffer *out)
{
    const int error = file_load_own(path, SIZE_MAX, out);
    out->size -= out->size % ENTRY_SIZE;
    return error == -ENOENT ? 0 : error;
}

static void notice_error(const struct seen_versions *seen, int error)
{
    if (error && keystore_exists(seen->directory))
        print_notice("%s: %s; until that is fixed, an agent could show outdated jobs unnoticed", seen->path,
                     strerror(-error));
}

// Sorts the entries, and keeps the highest mark of each key.
static void merge(struct buffer *entries)
{
    uint8_t *last = entries->data;
    qsort(entries->data, entries->size / ENTRY_SIZE, ENTRY_SIZE, compare_keys);
    for (const uint8_t *entry = last; entry < entries->data + entries->size; entry += ENTRY_SIZE) {
        if (compare_keys(entry, last) != 0)
            last += ENTRY_SIZE;
        else if (mark_of(entry) <= mark_of(last))
            continue;
        memmove(last, entry, ENTRY_SIZE);
    }
    entries->size = (size_t)(last - entries->data) + ENTRY_SIZE;
}

struct seen_versions *seen_open(const char *directory)
{
    struct seen_versions *seen = base_alloc(1, sizeof *seen);
    seen->directory = base_copy_text(directory);
    seen->path = keystore_path(directory, FILE_NAME);
    seen->journal_path = keystore_path(directory, JOURNAL_NAME);
    seen->journal = -1;
    SUDO_ENTER_KEYS(seen->path);
    notice_error(seen,
                 load(seen->journal_path, &seen->loaded)); // first, as a save moves its entries to the file
    const bool is_sorted = !seen->loaded.size;
    notice_error(seen, load(seen->path, &seen->loaded));
    if (!is_sorted)
        merge(&seen->loaded);
    return seen;
}

// Reads the file again, because other commands may have raised marks meanwhile. Returns 0 or -errno.
static int save(struct seen_versions *seen)
{
    if (!keystore_exists(seen->directory))
        return -ENOENT;
    CLEANUP(file_close_fd) int lock = keystore_open_lock(seen->directory, "versions.lock");
    if (lock < 0)
        return -errno;
    (void)flock(lock, LOCK_EX); // without locks, as on NFS, concurrent commands can lose a mark
    SUDO_ENTER_KEYS(seen->path);
    RETURN_IF_ERROR(load(seen->path, &seen->raised));
    RETURN_IF_ERROR(load(seen->journal_path, &seen->raised));
    merge(&seen->raised);
    RETURN_IF_ERROR(file_update_write(&(struct file_update){.directory = AT_FDCWD, .path = seen->path},
                                      buffer_view(&seen->raised), 0600, (uid_t)-1, (gid_t)-1));
    unlink(seen->journal_path);
    return 0;
}

void seen_save(struct seen_versions *seen)
{
    if (seen->raised.size)
        notice_error(seen, save(seen));
    buffer_clear(&seen->raised);
    file_close_fd(&seen->journal);
}

void seen_close(struct seen_versions *seen)
{
    if (!seen)
        return;
    seen_save(seen);
    buffer_deinit(&seen->loaded);
    buffer_deinit(&seen->raised);
    free(seen->directory);
    free(seen->path);
    free(seen->journal_path);
    free(seen);
}

// The whole hash is kept, because other keys choose names, and some marks spare a question.
struct hash seen_key(enum seen_kind kind, const char *namespace_name, const char *name)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-seen-1");
    hasher_add_u64(&hasher, kind);
    hasher_add_text(&hasher, namespace_name);
    hasher_add_text(&hasher, name);
    return hasher_finish(&hasher);
}

struct hash seen_key_of_id(enum seen_kind kind, const struct node_id *id)
{
    return seen_key(kind, "", print_hex(id, sizeof *id).text);
}

struct hash seen_key_of_node(enum seen_kind kind, const struct node_id *node, const struct node_id *signer)
{
    return seen_key(kind, print_hex(signer, sizeof *signer).text, print_hex(node, sizeof *node).text);
}

uint64_t seen_get(const struct seen_versions *seen, struct hash key)
{
    if (!seen->loaded.size)
        return 0;
    const uint8_t *entry =
        bsearch(&key, seen->loaded.data, seen->loaded.size / ENTRY_SIZE, ENTRY_SIZE, compare_keys);
    return entry ? mark_of(entry) : 0;
}

static void raise_mark(struct seen_versions *seen, struct hash key, uint64_t mark, uint64_t flag)
{
    if (mark <= seen_get(seen, key))
        return;
    buffer_add(&seen->raised, &key, sizeof key);
    buffer_add_u64(&seen->raised, mark | flag);
    struct stat journal;
    const bool is_removed =
        seen->journal >= 0 && fstat(seen->journal, &journal) == 0 && !journal.st_nlink; // by another command
    if (seen->raised.size == ENTRY_SIZE || is_removed) {
        file_close_fd(&seen->journal);
        SUDO_ENTER_KEYS(seen->path);
        if (keystore_exists(seen->directory))
            seen->journal =
                open(seen->journal_path, O_WRONLY | O_APPEND | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    }
    if (seen->journal >= 0) // seen_save() reports a disk that takes no marks
        (void)!write(seen->journal, seen->raised.data + seen->raised.size - ENTRY_SIZE, ENTRY_SIZE);
}

void seen_raise(struct seen_versions *seen, struct hash key, uint64_t mark)
{
    if (!is_future(mark))
        raise_mark(seen, key, mark, 0);
}

void seen_raise_number(struct seen_versions *seen, struct hash key, uint64_t mark)
{
    raise_mark(seen, key, mark, SERIAL_FLAG);
}

void seen_add_node(struct seen_versions *seen, const struct node_id *node, const struct node_id *signer,
                   uint64_t serial, bool is_expelled)
{
    if (!table_record_is_crafted(serial, clock_wall_ms())) // a revocation makes such a record void
        seen_raise_number(seen, seen_key_of_node(SEEN_NODE, node, signer), serial);
    if (is_expelled)
        seen_raise(seen, seen_key_of_node(SEEN_EXPULSION, node, signer), 1);
}

// Returns 0 if the record has no mark.
static int kind_of(const struct table_record_fields *fields)
{
    if (fields->is_secret)
        return SEEN_SECRET;
    if (transient_is_job(fields->name)) // it has only one version
        return 0;
    switch (fields->kind) {
    case TABLE_RECORD_DEFINITION:
        return SEEN_DEFINITION;
    case TABLE_RECORD_DELETE:
        return SEEN_DELETION;
    case TABLE_RECORD_RUN_REQUEST:
        return fields->is_cancel || run_request_is_retry(&fields->body.request) ? 0 : SEEN_MANUAL_RUN;
    default:
        return 0;
    }
}

struct hash seen_key_of_successor(const struct hash *entry)
{
    return seen_key(SEEN_SUCCESSOR, "", print_hex(entry, HASH_SIZE).text);
}

struct hash seen_key_of_removed(const struct record_id *version)
{
    return seen_key(SEEN_REMOVED, "", print_hex(version, HASH_SIZE).text);
}

struct hash seen_key_of_version(const struct definition *job, const struct node_id *signer)
{
    AUTO_FREE char *name = print_new("%s %llu %s", job->name, (unsigned long long)job->incarnation,
                                     print_hex(signer, sizeof *signer).text);
    return seen_key(SEEN_VERSION, job->namespace_name, name);
}

struct hash seen_key_of_own_entry(struct bytes record)
{
    struct hash hash;
    crypto_generichash(hash.b, HASH_SIZE, record.data, record.size, NULL, 0);
    return seen_key(SEEN_OWN_ENTRY, "", print_hex(&hash, HASH_SIZE).text);
}

void seen_add_record(struct seen_versions *seen, struct bytes record)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope;
    struct node_record node;
    struct authority_entry entry;
    struct table_record_fields fields;
    if (envelope_parse(record, &envelope))
        return;
    if (envelope.kind == ENVELOPE_NODE && !node_record_decode(envelope.body, &arena, &node)) {
        const struct node_id id = node_id_of(&node.node_key);
        seen_add_node(seen, &id, &envelope.signer, node.serial, node.is_expelled);
    } else if (envelope.kind == ENVELOPE_AUTHORITY &&
               !authority_entry_decode(envelope.body, &arena, &entry)) {
        const struct hash own = seen_key_of_own_entry(record),
                          parent = seen_key_of_successor(&entry.previous);
        if (!seen_get(seen, own))
            seen_raise(seen, parent, seen_get(seen, parent) + 1);
        seen_raise(seen, own, 1);
        const struct node_id id =
            node_id_of(entry.change == AUTHORITY_OPERATOR ? &entry.operator_.key : &entry.revoke.key);
        if (entry.change == AUTHORITY_OPERATOR)
            seen_raise_number(seen, seen_key_of_id(SEEN_GRANT, &id), entry.number);
        if (entry.change == AUTHORITY_CHECKPOINT)
            seen_raise_number(seen, seen_key(SEEN_ROTATION, "", ""), (uint64_t)entry.checkpoint.at_ms);
        if (entry.change == AUTHORITY_REVOKE && !entry.revoke.more)
            seen_raise(seen, seen_key_of_id(SEEN_REVOCATION, &id), 1);
    } else if (!table_record_read(&envelope, &arena, &fields) && kind_of(&fields)) {
        seen_raise(seen, seen_key((enum seen_kind)kind_of(&fields), fields.namespace_name, fields.name),
                   fields.stamp);
        if (kind_of(&fields) == SEEN_DEFINITION)
            seen_raise_number(seen, seen_key_of_version(&fields.body.definition, &(struct node_id){{0}}),
                              fields.body.definition.version);
        if (kind_of(&fields) == SEEN_MANUAL_RUN && fields.body.request.target_count)
            seen_raise(seen, seen_key(SEEN_PINNED_RUN, fields.namespace_name, fields.name), fields.stamp);
    }
}
