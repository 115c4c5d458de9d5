#include "node/cli/files/files_process.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <grp.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

#include "node/cli/files/archive.h"
#include "node/cli/files/safe_path.h"
#include "node/cli/output/print.h"
#include "node/core/jobs/content/task_index.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/runner/sandbox/confine_process.h"
#include "proto/base/sorted_array.h"

#define SNAPSHOT_FOLDER "/var/tmp"
#define NO_SNAPSHOT     "they keep changing, and a copy cannot be written to " SNAPSHOT_FOLDER
#define TREE_TAG        "katydid-staged-tree"
#define INDEX           "index" // beside a complete tree; has its stamps

enum {
    SOURCE_WORD_COUNT = 6,
    SLICE_BYTES = 16 * 1024,
    GROWTH_MAX = 512, // a block for each of the smallest entries
    COLLECT_TRY_COUNT = 3
};

// Static, because nftw() passes no context.
static struct files_report report;
static struct {
    uint64_t *items;
    size_t count, capacity;
} stamps;                          // of the entries of a tree, sorted
static const char *partial_folder; // is emptied after a failure
static uint64_t
    earlier_bytes;        // of the upstream archives in the tree so far, which the store may have evicted
static size_t part_count; // of the archives that are in the tree so far
static bool is_repair;    // the tree has only intact entries, but not all

static void clear(const char *folder)
{
    // The folder itself goes too if this user is the agent's and is not confined.
    (void)file_remove_tree(AT_FDCWD, folder);
}

[[noreturn]] static void end(enum files_outcome outcome, const char *detail)
{
    report.outcome = outcome;
    snprintf(report.detail, sizeof report.detail, "%.255s", detail);
    if (outcome != FILES_DONE && partial_folder)
        clear(partial_folder);
    _exit(file_write_at(SPAWN_VALUES_FD, &report, sizeof report, 0) != 0);
}

[[noreturn]] static void fail_at(const char *path)
{
    char text[sizeof report.detail];
    const int error = errno;
    snprintf(text, sizeof text, "%s: %.200s", strerror(error), path);
    end(error == ENOSPC ? FILES_NO_SPACE : FILES_FAILED, text);
}

// Ends the process unless a function of content_stream.h has succeeded. `error` is that of the archive.
static void require(int outcome, const char *error)
{
    switch (outcome) {
    case CONTROL_CONTENT_OK:
        return;
    case CONTROL_CONTENT_INTERRUPTED:
        end(FILES_DIED, "");
    case CONTROL_CONTENT_MISSING:
        end(FILES_MISSING, "");
    case CONTROL_CONTENT_NO_SPACE:
        end(FILES_NO_SPACE, "");
    case CONTROL_CONTENT_UNREACHABLE:
        end(FILES_UNREACHABLE, "");
    case CONTENT_STREAM_STOPPED:
        end(FILES_FAILED, error);
    case CONTENT_STREAM_TOO_LARGE:
        end(FILES_FAILED, "they are larger than 64 GiB");
    default:
        end(FILES_FAILED, "they do not match their hash");
    }
}

// Only the runner can make a new connection.
static bool await_reply(void *context, int socket)
{
    struct pollfd ready = {.fd = socket, .events = POLLIN};
    (void)context;
    while (socket >= 0 && poll(&ready, 1, 1000) == 0) // see files_helper_tick()
        ;
    if (ready.revents != POLLIN)
        end(FILES_INTERRUPTED, "");
    return true;
}

// --- fingerprints ---

// Hashes the name and the inode's change time, which no program can set. Git's index relies on the same.
// A folder's time changes with its entries, so the size of the list of its attributes, such as ACLs, stands
// in.
static uint64_t stamp_of(const char *path, const struct stat *status)
{
    const int64_t file[] = {status->st_mode, status->st_size, status->st_ctim.tv_sec,
                            status->st_ctim.tv_nsec};
    struct hasher hasher;
    hasher_start(&hasher, "katydid-staged-entry");
    hasher_add_text(&hasher, path);
    if (S_ISDIR(status->st_mode)) {
        const int64_t folder[] = {status->st_mode, status->st_uid, status->st_gid, llistxattr(path, NULL, 0)};
        hasher_add(&hasher, folder, sizeof folder);
    } else {
        hasher_add(&hasher, file, sizeof file);
    }
    const struct hash hash = hasher_finish(&hasher);
    return reader_u64(&(struct reader){.rest = bytes_of(hash.b, HASH_SIZE)});
}

static int add_entry(const char *path, const struct stat *status, int kind, struct FTW *position)
{
    (void)position;
    if (kind == FTW_NS)
        return 1;
    *APPEND(stamps.items, stamps.count, stamps.capacity) = stamp_of(path, status);
    return 0;
}

static struct bytes stamp_bytes(void)
{
    return bytes_of(stamps.items, stamps.count * sizeof *stamps.items);
}

// Like chdir(), but refuses a link that a run has put in the folder's place.
static bool enter(const char *folder)
{
    CLEANUP(file_close_fd) int fd = open(folder, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    return fd >= 0 && fchdir(fd) == 0;
}

// Returns true if a run has written beside the tree, which is the working directory, as in ../build.
static bool has_neighbours(void)
{
    DIR *entries = opendir("..");
    bool has_any = !entries;
    for (const struct dirent *entry; !has_any && (entry = readdir(entries));)
        has_any = !name_is_listed(entry->d_name, ".,..," INDEX "," FILES_TREE);
    if (entries)
        closedir(entries);
    return has_any;
}

// Leaves the working directory in the tree.
static struct hash fingerprint_of(const char *tree)
{
    stamps.count = 0;
    if (!enter(tree) || has_neighbours() || nftw(".", add_entry, 2 * ARCHIVE_DEPTH_MAX, FTW_PHYS) != 0)
        stamps.count = 0;
    else
        qsort(stamps.items, stamps.count, sizeof *stamps.items, sorted_by_uint64);
    return hash_tagged(TREE_TAG, stamp_bytes());
}

// Removes what the index lacks at and below `path`, which is `name` in `parent`. Returns the number of
// entries that stay.
static size_t prune(int parent, const char *name, const char *path, struct bytes index)
{
    struct stat status;
    size_t count = 1;
    if (fstatat(parent, name, &status, AT_SYMLINK_NOFOLLOW) != 0)
        fail_at(path);
    const uint64_t stamp = stamp_of(path, &status);
    if (!bsearch(&stamp, index.data, index.size / sizeof stamp, sizeof stamp, sorted_by_uint64)) {
        if ((errno = -file_remove_tree(parent, name)))
            fail_at(path);
        return 0;
    }
    if (!S_ISDIR(status.st_mode))
        return count;
    DIR *entries = opendir(path);
    if (!entries)
        fail_at(path);
    for (const struct dirent *entry; (entry = readdir(entries));) {
        AUTO_FREE char *below = print_new("%s/%s", path, entry->d_name);
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            count += prune(dirfd(entries), entry->d_name, below, index);
    }
    closedir(entries);
    return count;
}

// Removes what runs have added or changed, and ends the process if the tree is then as it was unpacked.
// Returns false if all must be unpacked again.
static bool restore(const char *folder)
{
    CLEANUP(buffer_deinit) struct buffer index = {0};
    if (!enter(folder) || file_load(INDEX, SIZE_MAX, &index) != 0 || !index.size || !enter(FILES_TREE) ||
        has_neighbours())
        return false;
    report.fingerprints[0] = hash_tagged(TREE_TAG, buffer_view(&index));
    if (prune(AT_FDCWD, ".", ".", buffer_view(&index)) * sizeof *stamps.items == index.size)
        end(FILES_DONE, "");
    return true;
}

// Waits for the next tick of the clock that stamps files, so that any further change gets another time.
static void await_tick(void)
{
    struct timespec tick = {0};
    clock_getres(CLOCK_REALTIME_COARSE, &tick);
    nanosleep(&tick, NULL);
}

// --- tasks ---

// `word` is a pair key or "". The result borrows `key`.
static struct content_seal read_seal(const char *word, struct hash *key)
{
    struct content_seal seal = {.pair_keys = key, .count = hex_decode(word, key, sizeof *key)};
    clock_entropy(&seal.content_key, sizeof seal.content_key);
    return seal;
}

// Returns true if the tree's entries have taken more blocks or inodes than they leave free
// (crdt/fair_share.h). The store has charged only the present archive's bytes to the node that has sent it.
static bool exceeds_share(const struct archive_target *target)
{
    struct statvfs disk;
    return fstatvfs(target->directory, &disk) == 0 && disk.f_blocks &&
           (target->part_count + earlier_bytes / disk.f_frsize >
                files_space_bytes(target->directory) / disk.f_frsize ||
            (disk.f_files && target->part_count > disk.f_favail));
}

// Looks at the disk often, because small files take far more space there than in the archive.
static bool unpack_within_space(void *context, struct bytes data)
{
    struct archive_target *target = context;
    if (target->is_signed && files_space_bytes(target->directory) / GROWTH_MAX > data.size)
        return archive_unpack(target, data);
    for (size_t at = 0; at < data.size; at += SLICE_BYTES) {
        const bool is_good =
            archive_unpack(target, bytes_of(data.data + at, MIN_OF(data.size - at, (size_t)SLICE_BYTES)));
        if (!files_space_bytes(target->directory) || (!target->is_signed && exceeds_share(target)))
            end(FILES_NO_SPACE, "");
        if (!is_good)
            return false;
    }
    return true;
}

static void unpack_archive(const struct content_stream *stream, const char *folder)
{
    struct archive_target target = {.policy = is_repair ? ARCHIVE_KEEP : ARCHIVE_CREATE,
                                    .part_count = part_count,
                                    .directory =
                                        open(folder, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)};
    target.is_signed = strcmp(folder, ".") == 0; // attached files, as opposed to an upstream run's
    if (target.directory < 0)
        fail_at(folder);
    if (!is_repair && files_space_bytes(target.directory) < stream->ref.size_bytes)
        end(FILES_NO_SPACE, "");
    require(content_stream_download(stream, unpack_within_space, &target), target.error);
    if (!archive_finish(&target))
        end(FILES_FAILED, target.error);
    part_count = target.part_count;
    earlier_bytes += target.is_signed ? 0 : stream->ref.size_bytes;
    close(target.directory);
}

static bool add_to_index(void *context, struct bytes data)
{
    struct buffer *index = context;
    buffer_add(index, data.data, data.size);
    return !index->size || index->data[0] == TASK_INDEX_TAG;
}

// Returns false if the content is no task index.
static bool read_index(const struct content_stream *stream, struct buffer *index)
{
    buffer_clear(index);
    if (stream->ref.size_bytes > TASK_INDEX_SIZE_MAX)
        return false;
    const int outcome = content_stream_download(stream, add_to_index, index);
    if (outcome != CONTENT_STREAM_STOPPED)
        require(outcome, "");
    return outcome != CONTENT_STREAM_STOPPED;
}

// Writes a task's values beside its folder, as complete lines.
static void write_values(const char *folder, struct bytes values)
{
    if (!values.size)
        return;
    AUTO_FREE char *path = print_new("%s.values", folder);
    CLEANUP(file_close_fd) int file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    if (file < 0 || file_write(file, values) != 0 ||
        (values.data[values.size - 1] != '\n' && file_write(file, bytes_of_text("\n")) != 0))
        fail_at(path);
}

// Gives each task a subfolder. The tasks of a retry come first, and hide those that they have repeated.
static void unpack_tasks(struct content_stream stream, struct buffer *index, const char *folder)
{
    struct task_index_entry entry;
    CLEANUP(file_close_fd) int top = open(folder, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (top < 0)
        fail_at(folder);
    for (struct reader entries = reader_of(bytes_of(index->data + 1, index->size - 1));
         reader_has_more(&entries);) {
        if (!task_index_next(&entries, &entry))
            end(FILES_FAILED, "the list of the upstream run's tasks is invalid");
        AUTO_FREE char *path = print_new("%s/%s", folder, entry.folder);
        stream.ref = entry.files;
        stream.node = entry.node[0] ? entry.node : NULL;
        if (!entry.folder[0]) {
            if (!entry.files.size_bytes || !read_index(&stream, index))
                end(FILES_FAILED,
                    "the upstream run is a retry that lacks those of the earlier tasks; run that job again");
            entries = reader_of(bytes_of(index->data + 1, index->size - 1));
        } else if (mkdir(path, 0755) != 0) {
            if (errno != EEXIST)
                fail_at(path);
        } else {
            part_count += 2 + entry.values.size / 4096; // the folder and the values
            if (!files_space_bytes(top) ||
                exceeds_share(&(struct archive_target){.directory = top, .part_count = part_count}))
                end(FILES_NO_SPACE, "");
            write_values(path, entry.values);
            if (!entry.files.size_bytes)
                continue;
            require(content_stream_await(&stream, CONTROL_CONTENT_FETCH), "");
            unpack_archive(&stream, path);
        }
    }
}

static void unpack(struct client *client, const char *const source[SOURCE_WORD_COUNT])
{
    CLEANUP(buffer_deinit) struct buffer index = {0};
    struct hash key;
    struct content_stream stream = {.client = client,
                                    .seal = read_seal(source[5], &key),
                                    .job = source[0],
                                    .ref.size_bytes = strtoull(source[2], NULL, 10),
                                    .node = source[3][0] ? source[3] : NULL};
    (void)!hex_decode(source[1], &stream.ref.hash, HASH_SIZE);
    require(content_stream_await(&stream, CONTROL_CONTENT_FETCH), "");
    if (stream.seal.count) // see struct files_sealed
        return;
    (void)mkdir(source[4], 0755);
    if (strcmp(source[4], ".") != 0 && read_index(&stream, &index))
        unpack_tasks(stream, &index, source[4]);
    else
        unpack_archive(&stream, source[4]);
}

static void stage(struct client *client, const char *folder, const char *const *sources, size_t word_count)
{
    CLEANUP(file_close_fd) int top = open(folder, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (top < 0 || (errno = -confine_writes(top)))
        fail_at(folder);
    // Upstream files start over, because unpack_tasks() skips the folders that exist.
    is_repair = restore(folder) && word_count == SOURCE_WORD_COUNT && strcmp(sources[4], ".") == 0;
    partial_folder = folder;
    if (!is_repair) {
        clear(folder);
        (void)mkdir(folder, 0700);
        if (!enter(folder) || mkdir(FILES_TREE, 0755) != 0 || !enter(FILES_TREE))
            fail_at(folder);
    }
    for (size_t i = 0; i + SOURCE_WORD_COUNT <= word_count; i += SOURCE_WORD_COUNT)
        unpack(client, sources + i);
    report.fingerprints[0] = fingerprint_of(".");
    CLEANUP(file_close_fd) int index = open("../new", O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0400);
    if (!stamps.count || index < 0 || file_write(index, stamp_bytes()) != 0 ||
        rename("../new", "../" INDEX) != 0)
        fail_at(folder);
    await_tick();
}

static const char *find_unmatched(const char *const *globs, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!archive_has_match(globs[i]))
            return globs[i];
    return "";
}

static bool add_to_snapshot(void *snapshot, struct bytes data)
{
    const int fd = *(int *)snapshot;
    if (files_space_bytes(fd) < data.size || file_write(fd, data) != 0)
        end(FILES_FAILED, NO_SNAPSHOT);
    return true;
}

static bool read_snapshot(void *snapshot, content_stream_consumer *consume, void *sink)
{
    uint8_t block[SLICE_BYTES];
    ssize_t size;
    for (off_t at = 0; (size = pread(*(int *)snapshot, block, sizeof block, at)) > 0; at += size)
        if (!consume(sink, bytes_of(block, (size_t)size)))
            return false;
    return size == 0;
}

// An upload reads the files twice, and needs the same bytes both times. Files that change are therefore read
// once, into a file without a name.
static int upload_snapshot(struct content_stream *stream, struct archive_source *source)
{
    CLEANUP(file_close_fd) int snapshot = open(SNAPSHOT_FOLDER, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (snapshot < 0)
        end(FILES_FAILED, NO_SNAPSHOT);
    source->sizes = NULL;
    source->snapshot = &snapshot;
    const bool is_packed = archive_pack(source, add_to_snapshot, &snapshot);
    source->snapshot = NULL;
    if (!is_packed || (!source->entry_count && source->omitted_count))
        return CONTENT_STREAM_STOPPED;
    const int outcome = content_stream_hash(&stream->seal, read_snapshot, &snapshot, &stream->ref);
    return outcome ? outcome : content_stream_upload(stream, read_snapshot, &snapshot);
}

// Returns a glob that matches nothing, or "".
static const char *collect(struct content_stream stream, const char *excludes, const char *const *globs,
                           size_t count)
{
    CLEANUP(buffer_deinit) struct buffer sizes = {0};
    struct archive_source source = {.paths = globs,
                                    .path_count = count,
                                    .is_globs = true,
                                    .may_omit = true,
                                    .sizes = &sizes,
                                    .excludes = excludes,
                                    .keeps_private = stream.seal.count > 0};
    int outcome = content_stream_hash(&stream.seal, archive_pack, &source, &stream.ref);
    if (!outcome && !source.entry_count && source.omitted_count)
        end(FILES_FAILED, source.error);
    if (!outcome && !source.entry_count)
        return globs[0];
    if (!outcome)
        outcome = content_stream_upload(&stream, archive_pack, &source);
    for (int i = 1;
         i < COLLECT_TRY_COUNT && (outcome == CONTENT_STREAM_CHANGED || outcome == CONTENT_STREAM_STOPPED);
         i++)
        outcome = upload_snapshot(&stream, &source);
    require(outcome, source.error);
    report.collected = stream.ref;
    if (source.omitted_count)
        end(FILES_FAILED,
            print_new("all but %zu were collected: %.220s", source.omitted_count, source.error));
    return find_unmatched(globs, count);
}

static void enter_folder(const char *text)
{
    CLEANUP(safe_path_close) struct safe_path path = {.use = SAFE_PATH_READ};
    AUTO_FREE char *folder = print_new("%s/.", text);
    if (!safe_path_open(&path, folder))
        end(FILES_FAILED, print_new("%s: %s", text, path.error));
    if (fchdir(path.folder) != 0)
        fail_at(text);
}

static void finish(struct client *client, const char *key_word, const char *excludes,
                   const char *const *words, size_t count)
{
    enum { JOB = FILES_FOLDER_COUNT, HOME, DIRECTORY, GLOBS };
    for (size_t i = 0; i < FILES_FOLDER_COUNT; i++)
        report.fingerprints[i] = fingerprint_of(words[i]);
    if (count <= GLOBS)
        return;
    for (size_t i = words[DIRECTORY][0] == '/' ? DIRECTORY : HOME; i <= DIRECTORY; i++)
        enter_folder(words[i]);
    struct hash key;
    const bool has_refusal = !words[count - 1][0]; // see start_files_plan()
    const char *unmatched = collect(
        (struct content_stream){.client = client, .job = words[JOB], .seal = read_seal(key_word, &key)},
        excludes, words + GLOBS, count - GLOBS - has_refusal);
    if (has_refusal)
        end(FILES_FAILED,
            "a variable in --collect is empty, or names a parent folder, a hidden file or an absolute path");
    end(FILES_DONE, unmatched);
}

// Opens a folder that only root can reach, becomes its owner, and returns a path that still leads there. The
// saved id stays root's until this process is undumpable again, so the owner can never trace it. Other
// helpers cannot hide this way: they need the groups and the keyring of their user, which spawn.c sets up.
static const char *become_owner(const char *folder)
{
    static struct print_text path;
    struct stat owner;
    const int fd = open(folder, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &owner) != 0 || (owner.st_uid && setgroups(0, NULL) != 0) ||
        setgid(owner.st_gid) != 0 || setresuid(owner.st_uid, owner.st_uid, 0) != 0 ||
        prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) != 0 || setresuid(owner.st_uid, owner.st_uid, owner.st_uid) != 0)
        fail_at(folder);
    prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0); // a change of user resets it
    path = print_format("/proc/self/fd/%d/.", fd);
    return path.text;
}

// See `is_untraceable` in spawn.h. The saved group stays until this process is undumpable, which the change
// of the effective one may undo.
static void drop_group(void)
{
    const gid_t group = getgid();
    if (setresgid(group, group, (gid_t)-1) != 0 || prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) != 0 ||
        setresgid(group, group, group) != 0 || prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0)
        fail_at("the helper's group");
    prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0); // a change of group resets it
}

[[noreturn]] void files_process_main(void)
{
    struct client client = {.directory = (char[]){""}, .socket = STDOUT_FILENO, .wait = await_reply};
    struct buffer input = {0};
    const char *words[8 + DEFINITION_PATH_COUNT_MAX + SOURCE_WORD_COUNT * LIMIT_UPSTREAM_COUNT_MAX];
    size_t count = 0;
    prctl(PR_SET_NAME, "katydid-files", 0, 0, 0);
    drop_group();
    if (file_read(STDIN_FILENO, SIZE_MAX, &input) != 0)
        fail_at("standard input");
    buffer_add_u8(&input, 0);
    for (size_t at = 0; at + 1 < input.size && count < COUNT_OF(words); at += strlen(words[count++]) + 1)
        words[count] = (const char *)input.data + at;
    if (count > 2 && strcmp(words[0], "hidden") == 0) {
        memmove(words, words + 1, --count * sizeof *words);
        words[1] = become_owner(words[1]);
    }
    if (count > 1 && strcmp(words[0], "stage") == 0)
        stage(&client, words[1], words + 2, count - 2);
    else if (count > FILES_FOLDER_COUNT && strcmp(words[0], "finish") == 0)
        finish(&client, "", "", words + 1, count - 1);
    else if (count > 2 + FILES_FOLDER_COUNT && strcmp(words[0], "seal") == 0)
        finish(&client, words[1], words[2], words + 3, count - 3);
    else if (count > 1 && strcmp(words[0], "clear") == 0)
        clear(words[1]);
    end(FILES_DONE, "");
}
