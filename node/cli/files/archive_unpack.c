// archive_unpack.c - the half of archive.h that writes files. Its input is not trusted.
#include "node/cli/files/archive.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "node/cli/files/archive_format.h"
#include "node/cli/files/request_order.h"
#include "node/cli/files/safe_path.h"
#include "node/os/atomic_file_update.h"
#include "node/os/file.h"

#define REQUEST_ATTRIBUTE "user.katydid.requested" // see request_order.h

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
    mode_t mode, umask;
    uint64_t size_bytes;
    uint64_t sparse_bytes; // of a sparse file, after the current extent
    int fd;                // the file that is written or compared, or -1
    bool is_comparing;
    struct file_update update; // has a path while `fd` is a temporary file
    char top[NAME_MAX + 1];    // the name of the newest top entry before `rename`
    struct buffer delivered;   // of a download: a struct file_id for each file and each new folder
    struct buffer links;       // of a download, yet to be made: path | NUL | target | NUL
    size_t depth;
    struct level {
        int fd;
        char name[NAME_MAX + 1]; // of the newest entry
    } levels[ARCHIVE_DEPTH_MAX + 1];
};

static const struct file_update *volatile unfinished;

static void on_signal(int number)
{
    if (unfinished)
        unlinkat(unfinished->directory, unfinished->temporary, 0);
    signal(number, SIG_DFL);
    raise(number);
}

void archive_handle_signals(void)
{
    static const int NUMBERS[] = {SIGHUP, SIGINT, SIGTERM};
    for (size_t i = 0; i < COUNT_OF(NUMBERS); i++)
        if (signal(NUMBERS[i], on_signal) == SIG_IGN)
            signal(NUMBERS[i], SIG_IGN);
}

// Appends the path of the newest entry, and a NUL.
static void add_path(const struct archive_unpacker *unpacker, struct buffer *out)
{
    for (size_t i = 0; i <= unpacker->depth && unpacker->levels[i].name[0]; i++)
        buffer_add_format(out, "%s%s", i ? "/" : "", unpacker->levels[i].name);
    buffer_add_u8(out, 0);
}

static bool fail(struct archive_target *target, const char *cause)
{
    CLEANUP(buffer_deinit) struct buffer path = {0};
    add_path(target->unpacker, &path);
    snprintf(target->error, sizeof target->error, "%.400s%s%s", (const char *)path.data,
             path.size > 1 ? ": " : "", cause);
    return false;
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
    return fstat(fd, &status) != 0 || safe_path_is_planted(level->fd, &status);
}

static void note_delivered(struct archive_target *target, int fd)
{
    struct stat status;
    if (target->expected && fstat(fd, &status) == 0)
        buffer_add(&target->unpacker->delivered, &(struct file_id){status.st_dev, status.st_ino},
                   sizeof(struct file_id));
}

static bool enter_folder(struct archive_target *target, struct level *level)
{
    level[1] =
        (struct level){.fd = openat(level->fd, level->name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)};
    if (level[1].fd < 0)
        return fail(target,
                    errno == ENOTDIR ? "a file or link has the name of this folder" : strerror(errno));
    target->unpacker->depth++;
    if (is_planted(level, level[1].fd))
        return fail(target, SAFE_PATH_PLANTED);
    return expect(target->unpacker, AT_HEADER, HEADER_SIZE);
}

static bool make_folder(struct archive_target *target, struct level *level)
{
    const bool is_new = mkdirat(level->fd, level->name, target->unpacker->mode | S_IRWXU) == 0;
    if (!is_new && errno != EEXIST)
        return fail(target, strerror(errno));
    if (!enter_folder(target, level))
        return false;
    if (is_new)
        note_delivered(target, level[1].fd);
    return true;
}

static bool leave_folder(struct archive_target *target, struct level *level)
{
    if (target->policy != ARCHIVE_CREATE && fsync(level->fd) != 0 && errno != EINVAL)
        return fail(target, strerror(errno));
    if (!target->unpacker->depth)
        return expect(target->unpacker, AT_END, 1);
    close(level->fd);
    target->unpacker->depth--;
    return expect(target->unpacker, AT_HEADER, HEADER_SIZE);
}

// Returns 0 or -errno. `old` is the file that will be replaced, or NULL.
static int open_temporary(struct archive_target *target, const struct level *level, const struct stat *old)
{
    struct archive_unpacker *unpacker = target->unpacker;
    unpacker->update = (struct file_update){.directory = level->fd, .path = level->name};
    const int error = file_update_begin(&unpacker->update);
    const int fd = unpacker->fd = unpacker->update.fd;
    if (error)
        return error;
    unfinished = &unpacker->update;
    if (target->keeps_order) // not all file systems have attributes
        (void)fsetxattr(fd, REQUEST_ATTRIBUTE, request_order_own(), strlen(request_order_own()), 0);
    mode_t mode = old ? old->st_mode & MODE_MASK : unpacker->mode & ~unpacker->umask;
    if (old && fchown(fd, old->st_uid, old->st_gid) != 0 && fchown(fd, (uid_t)-1, old->st_gid) != 0)
        mode &= ~(mode_t)S_IRWXG | mode << 3;                    // the new group gains no rights
    return fchmod(fd, mode) == 0 || errno == EPERM ? 0 : -errno; // FAT has no modes
}

static bool open_file(struct archive_target *target, const struct level *level)
{
    struct archive_unpacker *unpacker = target->unpacker;
    struct stat old = {0};
    const bool exists = fstatat(level->fd, level->name, &old, AT_SYMLINK_NOFOLLOW) == 0;
    if (exists && safe_path_is_planted(level->fd, &old))
        return fail(target, SAFE_PATH_PLANTED);
    if (exists && !S_ISREG(old.st_mode) && !S_ISLNK(old.st_mode))
        return fail(target, "a folder or special file has the name of this file");
    unpacker->is_comparing = exists && target->policy == ARCHIVE_KEEP;
    if (unpacker->is_comparing && (uint64_t)old.st_size != unpacker->size_bytes)
        return fail(target, DIFFERS);
    int error;
    if (unpacker->is_comparing || target->policy == ARCHIVE_CREATE) {
        const int flags = unpacker->is_comparing ? O_RDONLY : O_WRONLY | O_CREAT | O_EXCL;
        unpacker->fd = openat(level->fd, level->name, flags | O_NOFOLLOW | O_CLOEXEC, unpacker->mode);
        error = unpacker->fd < 0 ? -errno : 0;
    } else {
        error = open_temporary(target, level,
                               S_ISREG(old.st_mode) && safe_path_may_inherit(level->fd, &old) ? &old : NULL);
    }
    unpacker->sparse_bytes = unpacker->type == TYPE_SPARSE ? unpacker->size_bytes : 0;
    return error ? fail(target, strerror(-error))
                 : expect(unpacker, AT_CONTENTS, unpacker->size_bytes - unpacker->sparse_bytes);
}

static bool on_extent(struct archive_target *target)
{
    struct archive_unpacker *unpacker = target->unpacker;
    struct reader extent = reader_of(buffer_view(&unpacker->field));
    const uint64_t hole = reader_u64(&extent), size = reader_u64(&extent), left = unpacker->sparse_bytes;
    if (!(hole | size) || left > INT64_MAX || hole > left || size > left - hole)
        return fail(target, MALFORMED);
    const uint64_t start = unpacker->size_bytes - left, end = start + hole;
    if (unpacker->is_comparing && archive_skip_zeros(unpacker->fd, start, end) != end)
        return fail(target, DIFFERS);
    if ((!unpacker->is_comparing && ftruncate(unpacker->fd, (off_t)end) != 0) ||
        lseek(unpacker->fd, (off_t)end, SEEK_SET) < 0)
        return fail(target, strerror(errno));
    unpacker->sparse_bytes -= hole + size;
    return expect(unpacker, AT_CONTENTS, size);
}

static bool add_to_file(struct archive_target *target, struct bytes data)
{
    if (target->unpacker->is_comparing) {
        AUTO_FREE uint8_t *old = base_resize(NULL, data.size, 1);
        return (read(target->unpacker->fd, old, data.size) == (ssize_t)data.size &&
                memcmp(old, data.data, data.size) == 0) ||
               fail(target, DIFFERS);
    }
    const int error = file_write(target->unpacker->fd, data);
    return !error || fail(target, strerror(-error));
}

static int close_file(struct archive_unpacker *unpacker, int error)
{
    if (unpacker->update.path)
        error = file_update_finish(&unpacker->update, error);
    unfinished = NULL;
    unpacker->update.path = NULL;
    file_close_fd(&unpacker->fd);
    return error;
}

static bool has_later_file(const struct level *level)
{
    char other[INSTANT_TEXT_SIZE] = "";
    CLEANUP(file_close_fd)
    int fd = openat(level->fd, level->name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    return fd >= 0 && !is_planted(level, fd) &&
           fgetxattr(fd, REQUEST_ATTRIBUTE, other, sizeof other - 1) > 0 && request_order_is_later(other);
}

static bool end_file(struct archive_target *target, const struct level *level)
{
    struct archive_unpacker *unpacker = target->unpacker;
    // Syncing first leaves another process almost no time between the check and the rename.
    int error = target->keeps_order && fsync(unpacker->fd) != 0 ? -errno : 0;
    if (!error && target->keeps_order && has_later_file(level)) {
        close_file(unpacker, -ECANCELED);
        target->superseded_count++;
    } else {
        note_delivered(target, unpacker->fd);
        error = close_file(unpacker, error);
        target->file_count += !error;
    }
    return error ? fail(target, strerror(-error)) : expect(unpacker, AT_HEADER, HEADER_SIZE);
}

static bool has_link(const struct level *level, const char *text)
{
    char old[PATH_MAX] = "";
    return readlinkat(level->fd, level->name, old, sizeof old - 1) > 0 && strcmp(old, text) == 0;
}

static bool make_link(struct archive_target *target, const struct level *level, const char *text)
{
    char temporary[32];
    CLEANUP(file_close_fd) int fd = openat(level->fd, level->name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (fd >= 0 && is_planted(level, fd))
        return fail(target, SAFE_PATH_PLANTED);
    if (fd >= 0 && has_link(level, text))
        return true;
    if (target->policy != ARCHIVE_REPLACE)
        return symlinkat(text, level->fd, level->name) == 0 ||
               fail(target, errno == EEXIST && target->policy == ARCHIVE_KEEP ? DIFFERS : strerror(errno));
    snprintf(temporary, sizeof temporary, ".katydid-link.%d", (int)getpid());
    if (symlinkat(text, level->fd, temporary) == 0 &&
        renameat(level->fd, temporary, level->fd, level->name) == 0)
        return true;
    fail(target, strerror(errno));
    unlinkat(level->fd, temporary, 0);
    return false;
}

static bool on_link(struct archive_target *target, const struct level *level, const char *text)
{
    struct archive_unpacker *unpacker = target->unpacker;
    const size_t floor = target->rename != NULL; // a renamed entry is the whole destination
    if (unpacker->depth < floor || !(target->allows_any_link || stays_within(text, unpacker->depth - floor)))
        return fail(target, LINK_LEAVES);
    if (!target->expected || has_link(level, text))
        return make_link(target, level, text);
    add_path(unpacker, &unpacker->links);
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
        for (struct reader list = reader_of(buffer_view(&links)); list.rest.size;) {
            const char *path = next_text(&list);
            if (!try_link(target, unpacker->levels, path, next_text(&list)))
                return false;
        }
    }
    for (struct reader list = reader_of(buffer_view(&unpacker->links)); list.rest.size; next_text(&list)) {
        const size_t size = strlen(target->omitted_links);
        snprintf(target->omitted_links + size, sizeof target->omitted_links - size, "%s%s", size ? ", " : "",
                 next_text(&list));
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

static bool is_expected(const struct archive_target *target)
{
    const uint8_t type = target->unpacker->type;
    CLEANUP(buffer_deinit) struct buffer path = {0};
    for (size_t i = 0; i <= target->unpacker->depth; i++)
        buffer_add_format(&path, "%s/", i ? target->unpacker->levels[i].name : target->unpacker->top);
    buffer_add_u8(&path, 0);
    return expected_match(target->expected, (const char *)path.data) >= (type == TYPE_FOLDER ? EXPECTED_PARENT
                                                                         : type == TYPE_LINK
                                                                             ? EXPECTED_FOUND
                                                                             : EXPECTED_NAMED);
}

static bool on_name(struct archive_target *target, struct level *level, const char *name)
{
    struct archive_unpacker *unpacker = target->unpacker;
    if (!unpacker->depth)
        snprintf(unpacker->top, sizeof unpacker->top, "%s", name);
    if (target->rename && !unpacker->depth)
        name = target->rename; // a second entry is then out of order
    if (strcmp(level->name, name) >= 0)
        return fail(target, MALFORMED);
    if (snprintf(level->name, sizeof level->name, "%s", name) > NAME_MAX)
        return fail(target, strerror(ENAMETOOLONG));
    if (is_dots(name) || strchr(name, '/'))
        return fail(target, PATH_LEAVES);
    target->has_unexpected = target->expected && !is_expected(target);
    if (target->has_unexpected)
        return fail(target, unpacker->type == TYPE_LINK ? "this link was not requested"
                                                        : "this file was not requested");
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
        return unpacker->sparse_bytes ? expect(unpacker, AT_EXTENT, EXTENT_SIZE) : end_file(target, level);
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
        *ON_DEMAND(target->unpacker) = (struct archive_unpacker){
            .left_bytes = 1, .umask = umask(077), .fd = -1, .levels[0].fd = target->directory};
        umask(target->unpacker->umask);
    }
    return target->unpacker;
}

bool archive_unpack(void *context, struct bytes data)
{
    struct archive_target *target = context;
    struct archive_unpacker *unpacker = get_unpacker(target);
    for (struct reader input = reader_of(data); !target->error[0] && input.rest.size;) {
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
    close_file(unpacker, -ECANCELED);
    while (unpacker->depth)
        close(unpacker->levels[unpacker->depth--].fd);
    buffer_deinit(&unpacker->field);
    buffer_deinit(&unpacker->delivered);
    buffer_deinit(&unpacker->links);
    free(unpacker);
    target->unpacker = NULL;
    return !target->error[0];
}
