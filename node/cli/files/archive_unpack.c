// archive_unpack.c - the half of archive.h that writes files. Its input is not trusted.
#include "node/cli/files/archive.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "node/cli/files/archive_format.h"
#include "node/cli/files/safe_path.h"
#include "node/cli/output/print.h"
#include "node/os/file.h"

static const char MALFORMED[] = "the archive is malformed",
                  DIFFERS[] = "a different file of this name exists; --force replaces it";

enum { LINK_CHAIN_MAX = 8, LINK_BYTES_MAX = 64 * 1024 * 1024 };

struct file_id {
    uint64_t device, inode;
};

struct archive_unpacker {
    enum unpacker_state { AT_VERSION, AT_HEADER, AT_NAME, AT_TARGET, AT_EXTENT, AT_CONTENTS, AT_END } state;
    uint64_t left_bytes; // of the state's field
    struct buffer field; // except for contents
    uint8_t type;
    mode_t mode;
    uint64_t size_bytes;
    uint64_t sparse_bytes;     // of a sparse file, after the current extent
    uint64_t all_sparse_bytes; // the lengths of all sparse files so far
    int fd;                    // with ARCHIVE_CREATE, the file that is written, or -1
    struct file_install file;  // with the other policies
    struct rename_batch *batch, own_batch;
    struct buffer path;      // see path_of()
    bool is_named_by_node;   // the current entry lands among the user's files, under a name that nobody typed
    bool is_all_new;         // the typed destination is a folder that this archive has created
    bool has_renamed;        // an ignore file
    struct buffer delivered; // of a download: a struct file_id for each file and each new folder
    struct buffer links;     // of a download, yet to be made: path | NUL | target | NUL
    size_t depth;
    struct level {
        int fd;                  // in a dry run, -1 for a new folder
        uid_t renamer;           // safe_path_add_renamer() of this folder and those above it
        mode_t withheld;         // rights that a sent folder denies and the one in its place does not
        char name[NAME_MAX + 1]; // of the newest entry
        char sent[NAME_MAX + 1]; // its name in the archive
    } levels[ARCHIVE_DEPTH_MAX + 1];
};

// Returns the path of the newest entry, which is valid until the next call. That of a folder which has just
// been entered ends with a slash.
static const char *path_of(struct archive_unpacker *unpacker)
{
    buffer_clear(&unpacker->path);
    for (size_t i = 0; i <= unpacker->depth; i++) {
        buffer_add_text(&unpacker->path, unpacker->levels[i].name);
        buffer_add_u8(&unpacker->path, i < unpacker->depth ? '/' : 0);
    }
    return (const char *)unpacker->path.data;
}

static bool fail(struct archive_target *target, const char *cause)
{
    const char *path = path_of(target->unpacker);
    snprintf(target->error, sizeof target->error, "%.400s%s%s", path, *path ? ": " : "", cause);
    return false;
}

// Fails unless `error`, which is as in file_install.h, is 0.
static bool check(struct archive_target *target, int error)
{
    if (error == -EEXIST && target->policy == ARCHIVE_KEEP)
        return fail(target, DIFFERS);
    return !error ||
           fail(target, error == -EAGAIN ? "changed while it was compared; try again" : strerror(-error));
}

static bool commit(struct archive_target *target)
{
    if (!rename_batch_commit(target->unpacker->batch) && !target->error[0])
        snprintf(target->error, sizeof target->error, "%s", target->unpacker->batch->error);
    return !target->error[0];
}

static bool commit_if_full(struct archive_target *target)
{
    return rename_batch_percent(target->unpacker->batch) < 100 || commit(target);
}

static bool expect(struct archive_unpacker *unpacker, enum unpacker_state state, uint64_t size_bytes)
{
    unpacker->state = state;
    unpacker->left_bytes = size_bytes;
    buffer_clear(&unpacker->field);
    return true;
}

static bool is_planted(const struct level *level, int fd)
{
    struct stat status;
    return fstat(fd, &status) != 0 || safe_path_is_planted_at(level->fd, fd, &status);
}

static void note_delivered(struct archive_target *target, int fd)
{
    struct stat status;
    if (target->expected && fstat(fd, &status) == 0)
        buffer_add(&target->unpacker->delivered, &(struct file_id){status.st_dev, status.st_ino},
                   sizeof(struct file_id));
}

// Where others can create folders first, the one in the place of the newest entry may not protect its files.
static mode_t find_withheld(const struct archive_target *target, int folder)
{
    struct stat status;
    if (fstat(folder, &status) != 0 || (status.st_uid != 0 && status.st_uid != geteuid() &&
                                        !(target->options.has_user && status.st_uid == target->options.user)))
        status.st_mode = 0777;
    // Whoever has chosen the folder's group or ACL can be among those that it admits.
    else if (status.st_mode & S_IXGRP &&
             (status.st_gid != (target->options.has_group ? target->options.group : getegid()) ||
              getxattr(print_format("/proc/self/fd/%d", folder).text, "system.posix_acl_access", NULL, 0) >
                  0))
        status.st_mode |= S_IXOTH;
    const mode_t gained = status.st_mode & ~target->unpacker->mode;
    return (gained & S_IXGRP ? S_IRWXG : 0) | (gained & S_IXOTH ? S_IRWXO : 0);
}

static bool enter_folder(struct archive_target *target, struct level *level)
{
    level[1] = (struct level){.fd = safe_path_open_folder(level->fd, level->name)};
    if (level[1].fd < 0)
        return fail(target,
                    errno == ENOTDIR ? "a file or link has the name of this folder" : strerror(errno));
    target->unpacker->depth++;
    level[1].renamer = safe_path_add_renamer(level->renamer, level[1].fd);
    // Without --owner, what root puts into a user's folder is meant for that user.
    const bool is_open =
        level->renamer == SAFE_PATH_MANY_USERS ||
        (level->renamer && target->options.has_user && level->renamer != target->options.user);
    level[1].withheld = level->withheld | (is_open ? find_withheld(target, level[1].fd) : 0);
    if (is_planted(level, level[1].fd))
        return fail(target, SAFE_PATH_PLANTED);
    return expect(target->unpacker, AT_HEADER, HEADER_SIZE);
}

static void sweep(const struct archive_target *target, int folder)
{
    if (target->policy != ARCHIVE_CREATE && !target->options.is_dry)
        rename_batch_sweep(folder);
}

static bool is_expected(const struct archive_target *target, uint8_t type)
{
    if (!target->expected)
        return true;
    CLEANUP(buffer_deinit) struct buffer path = {0};
    for (size_t i = 0; i <= target->unpacker->depth; i++)
        buffer_add_format(&path, "%s/", target->unpacker->levels[i].sent);
    buffer_add_u8(&path, 0);
    if (expected_is_excluded(target->expected, (const char *)path.data, type == TYPE_FOLDER))
        return false;
    return expected_match(target->expected, (const char *)path.data) >= (type == TYPE_FOLDER ? EXPECTED_PARENT
                                                                         : type == TYPE_LINK
                                                                             ? EXPECTED_FOUND
                                                                             : EXPECTED_NAMED);
}

// Returns true if the newest entry, a folder, replaces a file. The sender must be allowed to overwrite that
// file, and as with rsync it must not be the destination itself.
static bool replaces_file(const struct archive_target *target, const struct level *level)
{
    struct stat old;
    if (target->policy != ARCHIVE_REPLACE || (target->rename && !target->unpacker->depth))
        return false;
    if (fstatat(level->fd, level->name, &old, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISREG(old.st_mode))
        return false;
    return is_expected(target, TYPE_FILE) && !safe_path_is_planted(level->fd, &old) &&
           !rename_batch_is_superseded(target->unpacker->batch, level->fd, level->name);
}

static bool make_folder(struct archive_target *target, struct level *level)
{
    struct archive_unpacker *unpacker = target->unpacker;
    const enum copy_change change = replaces_file(target, level) ? COPY_UPDATED : COPY_CREATED;
    const bool is_destination = target->rename && !unpacker->depth;
    if (target->options.is_dry && (change == COPY_UPDATED || !file_exists(level->fd, level->name))) {
        if (!check(target, safe_path_check_writable(level->fd)))
            return false;
        unpacker->is_all_new |= is_destination;
        unpacker->levels[++unpacker->depth] = (struct level){.fd = -1};
        copy_changes_add(unpacker->batch->changes, change, path_of(unpacker));
        return expect(unpacker, AT_HEADER, HEADER_SIZE);
    }
    if (change == COPY_UPDATED && unlinkat(level->fd, level->name, 0) != 0)
        return fail(target, strerror(errno));
    const bool is_new = mkdirat(level->fd, level->name, unpacker->mode | S_IRWXU) == 0;
    if (!is_new && errno != EEXIST)
        return fail(target, strerror(errno));
    if (!enter_folder(target, level))
        return false;
    if (!is_new) {
        sweep(target, level[1].fd);
        return true;
    }
    unpacker->is_all_new |= is_destination;
    note_delivered(target, level[1].fd);
    copy_changes_add(unpacker->batch->changes, change, path_of(unpacker));
    return target->policy == ARCHIVE_CREATE ||
           (check(target, install_set_folder_owner(&target->options, level[1].fd)) &&
            check(target, rename_batch_sync(unpacker->batch, level->fd)));
}

static bool leave_folder(struct archive_target *target, struct level *level)
{
    if (!target->unpacker->depth)
        return expect(target->unpacker, AT_END, 1);
    file_close_fd(&level->fd);
    target->unpacker->depth--;
    return expect(target->unpacker, AT_HEADER, HEADER_SIZE);
}

// Describes the file or link that the newest entry replaces. Leaves `old` zeroed if there is none.
static bool inspect_old(struct archive_target *target, const struct level *level, struct stat *old)
{
    if (fstatat(level->fd, level->name, old, AT_SYMLINK_NOFOLLOW) != 0)
        return errno == ENOENT || level->fd < 0 || fail(target, strerror(errno));
    if (safe_path_is_planted(level->fd, old))
        return fail(target, SAFE_PATH_PLANTED);
    return S_ISREG(old->st_mode) || S_ISLNK(old->st_mode) ||
           fail(target, "a folder or special file has the name of this file");
}

static bool open_file(struct archive_target *target, const struct level *level)
{
    struct archive_unpacker *unpacker = target->unpacker;
    unpacker->sparse_bytes = unpacker->type == TYPE_SPARSE ? unpacker->size_bytes : 0;
    if (!target->is_signed && unpacker->sparse_bytes > CONTENT_SIZE_MAX - unpacker->all_sparse_bytes)
        return fail(target, TOO_SPARSE);
    unpacker->all_sparse_bytes += unpacker->sparse_bytes;
    expect(unpacker, AT_CONTENTS, unpacker->size_bytes - unpacker->sparse_bytes);
    if (target->policy == ARCHIVE_CREATE) {
        unpacker->fd =
            openat(level->fd, level->name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, unpacker->mode);
        return unpacker->fd >= 0 || fail(target, strerror(errno));
    }
    unpacker->file = (struct file_install){.options = &target->options,
                                           .batch = unpacker->batch,
                                           .folder = level->fd,
                                           .name = level->name,
                                           .path = path_of(unpacker),
                                           .source_mode = unpacker->mode & ~level->withheld,
                                           .renamer = level->renamer,
                                           .size_bytes = unpacker->size_bytes,
                                           .is_download = unpacker->is_named_by_node};
    return inspect_old(target, level, &unpacker->file.old) && check(target, install_open(&unpacker->file));
}

static bool on_extent(struct archive_target *target)
{
    struct archive_unpacker *unpacker = target->unpacker;
    struct reader extent = reader_of(buffer_view(&unpacker->field));
    const uint64_t hole = reader_u64(&extent), size = reader_u64(&extent), left = unpacker->sparse_bytes;
    if (!(hole | size) || left > INT64_MAX || hole > left || size > left - hole)
        return fail(target, MALFORMED);
    const off_t end = (off_t)(unpacker->size_bytes - left + hole);
    unpacker->sparse_bytes -= hole + size;
    target->part_count++;
    expect(unpacker, AT_CONTENTS, size);
    if (target->policy != ARCHIVE_CREATE)
        return check(target, install_skip(&unpacker->file, hole));
    return (ftruncate(unpacker->fd, end) == 0 && lseek(unpacker->fd, end, SEEK_SET) >= 0) ||
           fail(target, strerror(errno));
}

static bool add_to_file(struct archive_target *target, struct bytes data)
{
    return check(target, target->policy == ARCHIVE_CREATE ? file_write(target->unpacker->fd, data)
                                                          : install_write(&target->unpacker->file, data));
}

static bool end_file(struct archive_target *target)
{
    struct archive_unpacker *unpacker = target->unpacker;
    struct file_install *file = &unpacker->file;
    if (!check(target, install_finish(file)))
        return false;
    note_delivered(target, unpacker->fd >= 0   ? unpacker->fd
                           : file->new_fd >= 0 ? file->new_fd
                                               : file->old_fd);
    file_close_fd(&unpacker->fd);
    install_close(file);
    target->file_count++;
    return commit_if_full(target) && expect(unpacker, AT_HEADER, HEADER_SIZE);
}

static bool has_link(const struct level *level, const char *text)
{
    char old[PATH_MAX] = "";
    return readlinkat(level->fd, level->name, old, sizeof old - 1) > 0 && strcmp(old, text) == 0;
}

// An inner link is harmless in a folder that holds nothing else, or if the operator who sends it has made it.
static bool create_link(struct archive_target *target, int folder, const char *name, const char *text)
{
    const bool is_harmless = (target->policy == ARCHIVE_CREATE || target->is_signed) &&
                             !target->unpacker->mode && stays_within(text, target->unpacker->depth);
    return check(target, symlinkat(text, folder, name) == 0 ? 0 : -errno) &&
           (is_harmless || check(target, safe_path_distrust_link(folder, name)));
}

static bool make_link(struct archive_target *target, const struct level *level, const char *text)
{
    struct rename_batch *batch = target->unpacker->batch;
    const char *path = path_of(target->unpacker), *temporary;
    struct stat old = {0};
    if (target->policy == ARCHIVE_CREATE)
        return create_link(target, level->fd, level->name, text);
    if (!inspect_old(target, level, &old))
        return false;
    enum copy_change change = old.st_mode ? COPY_UPDATED : COPY_CREATED;
    if (has_link(level, text))
        change = install_has_owner(&target->options, &old) ? COPY_UNCHANGED : COPY_PERMISSIONS;
    if (change == COPY_UNCHANGED || target->options.is_dry) {
        if (change != COPY_UNCHANGED && !check(target, safe_path_check_writable(level->fd)))
            return false;
        copy_changes_add(batch->changes, change, path);
        return true;
    }
    if (old.st_mode && target->policy == ARCHIVE_KEEP)
        return fail(target, DIFFERS);
    if (!check(target, rename_batch_add(batch, level->fd, path, change, &temporary)))
        return false;
    if (create_link(target, level->fd, temporary, text) &&
        check(target, install_set_link_owner(&target->options, level->fd, temporary)) &&
        check(target, rename_batch_sync(batch, level->fd)))
        return commit_if_full(target);
    rename_batch_drop(batch);
    return false;
}

static bool on_link(struct archive_target *target, const struct level *level, const char *text)
{
    struct archive_unpacker *unpacker = target->unpacker;
    const size_t floor = target->rename != NULL; // a renamed entry is the whole destination
    if (unpacker->depth < floor || !(target->is_signed || stays_within(text, unpacker->depth - floor)))
        return fail(target, LINK_LEAVES);
    if (!target->expected || target->options.is_dry || has_link(level, text))
        return make_link(target, level, text);
    buffer_add_text(&unpacker->links, path_of(unpacker));
    buffer_add_u8(&unpacker->links, 0);
    buffer_add(&unpacker->links, text, strlen(text) + 1);
    return unpacker->links.size <= LINK_BYTES_MAX ||
           fail(target, "too many links; download fewer folders at once");
}

static int compare_files(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct file_id));
}

static bool is_delivered(const struct buffer *delivered, int folder, const char *path)
{
    struct stat status;
    return delivered->size && fstatat(folder, path, &status, 0) == 0 &&
           bsearch(&(struct file_id){status.st_dev, status.st_ino}, delivered->data,
                   delivered->size / sizeof(struct file_id), sizeof(struct file_id), compare_files);
}

// Makes the link at `path` below `level` if its target was delivered, and otherwise defers it again.
static bool try_link(struct archive_target *target, struct level *level, const char *path, const char *text)
{
    const size_t size = strcspn(path, "/");
    snprintf(level->name, sizeof level->name, "%.*s", (int)size, path);
    if (path[size])
        return enter_folder(target, level) && try_link(target, level + 1, path + size + 1, text) &&
               leave_folder(target, level + 1);
    return is_delivered(&target->unpacker->delivered, level->fd, text) ? make_link(target, level, text)
                                                                       : on_link(target, level, text);
}

static const char *next_text(struct reader *list)
{
    return (const char *)reader_bytes(list, strlen((const char *)list->rest.data) + 1).data;
}

// A link to anything that was here before could make a later upload send that. Each pass makes at least one
// more link of a chain.
static bool make_deferred_links(struct archive_target *target)
{
    struct archive_unpacker *unpacker = target->unpacker;
    if (unpacker->delivered.size)
        qsort(unpacker->delivered.data, unpacker->delivered.size / sizeof(struct file_id),
              sizeof(struct file_id), compare_files);
    for (size_t pass = 0, size = 0; pass < LINK_CHAIN_MAX && size != unpacker->links.size; pass++) {
        CLEANUP(buffer_deinit) struct buffer links = unpacker->links;
        unpacker->links = (struct buffer){0};
        size = links.size;
        if (size && !commit(target)) // the targets need their final names
            return false;
        for (struct reader list = reader_of(buffer_view(&links)); reader_has_more(&list);) {
            const char *path = next_text(&list);
            if (!try_link(target, unpacker->levels, path, next_text(&list)))
                return false;
        }
    }
    for (struct reader list = reader_of(buffer_view(&unpacker->links)); reader_has_more(&list);
         next_text(&list)) {
        const size_t size = strlen(target->omitted_links);
        const char *path = next_text(&list);
        target->has_outdated_link |= file_exists(unpacker->levels->fd, path);
        snprintf(target->omitted_links + size, sizeof target->omitted_links - size, "%s%s", size ? ", " : "",
                 path);
        target->omitted_link_count++;
    }
    return true;
}

static bool on_header(struct archive_target *target, struct level *level)
{
    struct archive_unpacker *unpacker = target->unpacker;
    struct reader header = reader_of(buffer_view(&unpacker->field));
    unpacker->type = reader_u8(&header);
    unpacker->mode = reader_u16(&header);
    const size_t name_size = reader_u8(&header);
    unpacker->size_bytes = reader_u64(&header);
    if (!(unpacker->type | unpacker->mode | name_size | unpacker->size_bytes))
        return (unpacker->depth || make_deferred_links(target)) && leave_folder(target, level);
    if (unpacker->depth == ARCHIVE_DEPTH_MAX)
        return fail(target, TOO_DEEP);
    return unpacker->mode > MODE_MASK ? fail(target, MALFORMED) : expect(unpacker, AT_NAME, name_size);
}

bool archive_starts_with(struct bytes start, const char *name)
{
    struct reader reader = reader_of(start);
    (void)reader_u32(&reader); // version, type and mode
    const size_t name_size = reader_u8(&reader);
    (void)reader_u64(&reader);
    return bytes_equal(reader_bytes(&reader, name_size), bytes_of_text(name));
}

// A download must not decide what a later upload leaves out. Some file systems ignore the case.
static void rename_ignore_file(struct archive_unpacker *unpacker, struct level *level)
{
    if (strcasecmp(level->sent, ".git") != 0 && strcasecmp(level->sent, ".gitignore") != 0 &&
        strcasecmp(level->sent, ".katydidignore") != 0)
        return;
    snprintf(level->name, sizeof level->name, "%.20s.downloaded", level->sent);
    if (!unpacker->has_renamed)
        print_notice(
            "%s: each .git, .gitignore and .katydidignore gets this suffix, because they decide what "
            "--attach sends; rename those that you trust",
            path_of(unpacker));
    unpacker->has_renamed = true;
}

static bool on_name(struct archive_target *target, struct level *level, const char *name)
{
    struct archive_unpacker *unpacker = target->unpacker;
    const bool is_typed = target->rename && !unpacker->depth;
    if (is_typed ? level->name[0] != '\0' : strcmp(level->sent, name) >= 0)
        return fail(target, MALFORMED);
    snprintf(level->sent, sizeof level->sent, "%s", name);
    if (is_typed)
        name = target->rename;
    if (snprintf(level->name, sizeof level->name, "%s", name) > NAME_MAX)
        return fail(target, strerror(ENAMETOOLONG));
    if (is_dots(name) || strchr(name, '/'))
        return fail(target, PATH_LEAVES);
    target->has_unexpected = !is_expected(target, unpacker->type);
    if (target->has_unexpected)
        return fail(target, unpacker->type == TYPE_LINK ? "this link was not requested"
                                                        : "this file was not requested");
    unpacker->is_named_by_node = target->expected && !is_typed && !unpacker->is_all_new;
    if (unpacker->is_named_by_node)
        rename_ignore_file(unpacker, level);
    target->part_count++;
    switch (unpacker->type) {
    case TYPE_FILE:
    case TYPE_SPARSE:
        return open_file(target, level);
    case TYPE_FOLDER:
        return unpacker->size_bytes ? fail(target, MALFORMED) : make_folder(target, level);
    case TYPE_LINK:
        return unpacker->size_bytes >= PATH_MAX ? fail(target, MALFORMED)
                                                : expect(unpacker, AT_TARGET, unpacker->size_bytes);
    default:
        return fail(target, SPECIAL);
    }
}

static bool on_field(struct archive_target *target)
{
    struct archive_unpacker *unpacker = target->unpacker;
    struct level *level = &unpacker->levels[unpacker->depth];
    if (unpacker->state == AT_HEADER)
        return on_header(target, level);
    if (unpacker->state == AT_CONTENTS)
        return unpacker->sparse_bytes ? expect(unpacker, AT_EXTENT, EXTENT_SIZE) : end_file(target);
    if (unpacker->state == AT_EXTENT)
        return on_extent(target);
    buffer_add_u8(&unpacker->field, 0);
    const char *text = (const char *)unpacker->field.data;
    if (unpacker->state == AT_END || strlen(text) + 1 != unpacker->field.size)
        return fail(target, MALFORMED);
    if (unpacker->state == AT_NAME)
        return on_name(target, level, text);
    if (unpacker->state == AT_TARGET)
        return on_link(target, level, text) && expect(unpacker, AT_HEADER, HEADER_SIZE);
    return *text == VERSION ? expect(unpacker, AT_HEADER, HEADER_SIZE)
                            : fail(target, "the archive has an unknown format; upgrade katydid");
}

static struct archive_unpacker *get_unpacker(struct archive_target *target)
{
    if (!target->unpacker) {
        *ON_DEMAND(target->unpacker) =
            (struct archive_unpacker){.left_bytes = 1, .fd = -1, .levels[0].fd = target->directory};
        target->unpacker->levels[0].renamer = safe_path_add_renamer(target->renamer, target->directory);
        target->unpacker->batch = target->batch ? target->batch : &target->unpacker->own_batch;
        target->unpacker->batch->must_be_new = target->policy == ARCHIVE_KEEP;
        sweep(target, target->directory);
    }
    return target->unpacker;
}

bool archive_unpack(void *context, struct bytes data)
{
    struct archive_target *target = context;
    struct archive_unpacker *unpacker = get_unpacker(target);
    for (struct reader input = reader_of(data); !target->error[0] && reader_has_more(&input);) {
        const struct bytes part = reader_bytes(&input, (size_t)MIN_OF(unpacker->left_bytes, input.rest.size));
        unpacker->left_bytes -= part.size;
        if (unpacker->state != AT_CONTENTS)
            buffer_add(&unpacker->field, part.data, part.size);
        else if (!add_to_file(target, part))
            return false;
        while (!unpacker->left_bytes)
            if (!on_field(target))
                return false;
    }
    return !target->error[0];
}

bool archive_finish(struct archive_target *target)
{
    struct archive_unpacker *unpacker = get_unpacker(target);
    if (!target->error[0] && unpacker->state != AT_END)
        fail(target, "the archive is incomplete");
    file_close_fd(&unpacker->fd);
    install_close(&unpacker->file);
    if (!target->batch)
        (void)commit(target);
    rename_batch_deinit(&unpacker->own_batch);
    while (unpacker->depth)
        file_close_fd(&unpacker->levels[unpacker->depth--].fd);
    buffer_deinit(&unpacker->path);
    buffer_deinit(&unpacker->field);
    buffer_deinit(&unpacker->delivered);
    buffer_deinit(&unpacker->links);
    free(unpacker);
    target->unpacker = NULL;
    return !target->error[0];
}
