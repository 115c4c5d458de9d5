#include "node/cli/files/archive.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <glob.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "node/cli/files/request_order.h"
#include "node/os/atomic_file_update.h"
#include "node/os/file.h"

#define REQUEST_ATTRIBUTE "user.katydid.requested" // see request_order.h

enum { VERSION = 1, HEADER_SIZE = 12, BLOCK_SIZE = 64 * 1024, MODE_MASK = 0777 };
enum { TYPE_END = 0, TYPE_FILE = 'f', TYPE_FOLDER = 'd', TYPE_LINK = 'l' };

static const char LINK_LEAVES[] = "the link leads out of its folder",
                  PATH_LEAVES[] = "the path leads out of its folder",
                  SPECIAL[] = "not a regular file, folder or link",
                  TOO_DEEP[] = "folders are nested more than 64 deep",
                  CHANGED[] = "changed while it was read; try again",
                  MALFORMED[] = "the archive is malformed",
                  DIFFERS[] = "a different file of this name exists; --force replaces it";

static bool is_dots(const char *name)
{
    return strcmp(name, ".") == 0 || strcmp(name, "..") == 0;
}

// Returns true if `path` is relative and climbs only at its start, by at most `depth` folders.
static bool stays_within(const char *path, size_t depth)
{
    if (*path == '/')
        return false;
    while (*path) {
        const size_t size = strcspn(path, "/");
        if (strspn(path, ".") != size || size > 2)
            depth = 0;
        else if (size == 2 && depth-- == 0)
            return false;
        path += size + strspn(path + size, "/");
    }
    return true;
}

// --- choosing what to pack ---

struct item {
    char *path;       // owned
    const char *name; // the end of `path` that is still to be stored
    bool is_named;
};

struct items {
    struct item *at;
    size_t count, capacity;
};

struct packer {
    struct archive_source *source;
    content_stream_consumer *consume;
    void *sink;
    size_t depth, floor; // of the current folder, and of the one that links must not leave
};

static bool refuse(struct packer *packer, const char *path, const char *cause)
{
    snprintf(packer->source->error, ARCHIVE_ERROR_SIZE, "%.400s: %s", path, cause);
    return false;
}

// Like refuse(), where the archive stays well-formed. Returns true if the packing goes on.
static bool omit(struct packer *packer, const char *path, const char *cause)
{
    if (!packer->source->omitted_count++)
        refuse(packer, path, cause);
    return packer->source->may_omit;
}

// Like omit(), for the cause in errno. Where entries may be omitted, one that was deleted since it was found
// is no error.
static bool omit_unreadable(struct packer *packer, const struct item *item)
{
    return (errno == ENOENT && !item->is_named && packer->source->may_omit) ||
           omit(packer, item->path, strerror(errno));
}

static void items_deinit(struct items *items)
{
    for (size_t i = 0; i < items->count; i++)
        free(items->at[i].path);
    free(items->at);
}

// Adds `path`, without "." components and needless slashes, under its last component.
static struct item *add_item(struct items *items, const char *path)
{
    char *copy = base_alloc(strlen(path) + 1, 1), *end = copy, *name = copy;
    for (const char *at = path; *at; at += strspn(at, "/")) {
        const size_t size = strcspn(at, "/");
        if (size > 1 || (size == 1 && *at != '.')) {
            if (end != copy || *path == '/')
                *end++ = '/';
            name = memcpy(end, at, size);
            end += size;
        }
        at += size;
    }
    struct item *item = APPEND(items->at, items->count, items->capacity);
    *item = (struct item){.path = copy, .name = name};
    return item;
}

static bool add_contents(struct packer *packer, const char *path, int fd, struct items *items)
{
    DIR *folder = fd < 0 ? NULL : fdopendir(fd);
    if (!folder)
        return refuse(packer, path, strerror(errno));
    for (const struct dirent *entry; (errno = 0, entry = readdir(folder));) {
        CLEANUP(buffer_deinit) struct buffer child = {0};
        buffer_add_format(&child, "%s/%s", path, entry->d_name);
        buffer_add_u8(&child, 0);
        if (!is_dots(entry->d_name))
            add_item(items, (const char *)child.data);
    }
    const int error = errno;
    closedir(folder);
    return !error || refuse(packer, path, strerror(error));
}

bool archive_names_contents(const char *path)
{
    AUTO_FREE char *copy = base_copy_text(path);
    for (size_t size = strlen(copy); size && copy[size - 1] == '/';)
        copy[--size] = '\0';
    const char *slash = strrchr(copy, '/');
    return !*copy || is_dots(slash ? slash + 1 : copy);
}

static int is_glob_error(const char *path, int error)
{
    (void)path;
    return error != ENOENT && error != ENOTDIR;
}

// Returns the first wildcard of `pattern`, or its end. A name that exists, such as "[id].js", has none. A
// star always counts, because a careless `touch *` must not hide the other files.
static const char *find_wildcard(const char *pattern)
{
    AUTO_FREE char *path = base_copy_text(pattern);
    size_t size = strlen(path);
    for (; size && (strchr(path, '*') || !file_exists(AT_FDCWD, path)); path[size] = '\0')
        while (--size && path[size] != '/')
            ;
    return pattern + size + strcspn(pattern + size, "*?[\\");
}

static int expand(const char *pattern, glob_t *found)
{
    CLEANUP(buffer_deinit) struct buffer escaped = {0};
    for (const char *at = pattern, *wildcard = find_wildcard(pattern); *at; at++)
        buffer_add_format(&escaped, "%s%c", at < wildcard && strchr("?[\\", *at) ? "\\" : "", *at);
    buffer_add_u8(&escaped, 0);
    return glob((const char *)escaped.data, GLOB_NOSORT, is_glob_error, found);
}

bool archive_has_match(const char *pattern)
{
    CLEANUP(globfree) glob_t found = {0};
    return expand(pattern, &found) == 0;
}

static bool add_matches(struct packer *packer, const char *pattern, struct items *items)
{
    CLEANUP(items_deinit) struct items normal = {0};
    CLEANUP(globfree) glob_t found = {0};
    const int outcome = expand(pattern, &found);
    if (outcome && outcome != GLOB_NOMATCH)
        return refuse(packer, pattern, "a folder on this path cannot be read");
    const char *text = add_item(&normal, pattern)->path, *wildcard = find_wildcard(text);
    const char *kept = *text == '/' ? (const char *)memrchr(text, '/', (size_t)(wildcard - text)) + 1 : text;
    for (const char *mark = pattern, *end = find_wildcard(pattern);
         (mark = strstr(mark, "/./")) && mark < end; mark++)
        kept = text + strlen(text) - strlen(add_item(&normal, mark + 1)->path);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        if (archive_names_contents(found.gl_pathv[i])) // ".*" matches "." and ".."
            continue;
        struct item *item = add_item(items, found.gl_pathv[i]);
        item->name = item->path + (kept - text);
        item->is_named = !*wildcard;
        if (!stays_within(item->name, 0))
            return refuse(packer, item->path, PATH_LEAVES);
    }
    return true;
}

// Orders names by their components, so that a folder comes directly before its contents.
static int compare_items(const void *first, const void *second)
{
    const struct item *one = first, *other = second;
    const char *a = one->name, *b = other->name;
    for (; *a && *a == *b; a++)
        b++;
    return *a == *b ? other->is_named - one->is_named
                    : (*a == '/' ? 1 : 2 * (uint8_t)*a) - (*b == '/' ? 1 : 2 * (uint8_t)*b);
}

// --- packing ---

static bool put_header(struct packer *packer, uint8_t type, mode_t mode, struct bytes name, uint64_t size)
{
    CLEANUP(buffer_deinit) struct buffer header = {0};
    buffer_add_u8(&header, type);
    buffer_add_u16(&header, mode & MODE_MASK);
    buffer_add_u8(&header, (uint8_t)name.size);
    buffer_add_u64(&header, size);
    buffer_add(&header, name.data, name.size);
    packer->source->entry_count += type != TYPE_END;
    return packer->consume(packer->sink, buffer_view(&header));
}

static uint64_t choose_size(const struct archive_source *source, uint64_t size)
{
    const size_t at = source->entry_count * sizeof size;
    while (source->sizes && source->sizes->size <= at)
        buffer_add_u64(source->sizes, size);
    return source->sizes ? MIN_OF(size, bytes_load(source->sizes->data + at, sizeof size)) : size;
}

static bool put_file(struct packer *packer, const struct item *item, int fd, const struct stat *before)
{
    AUTO_FREE uint8_t *block = base_resize(NULL, BLOCK_SIZE, 1);
    uint64_t left = choose_size(packer->source, (uint64_t)before->st_size);
    if (!put_header(packer, TYPE_FILE, before->st_mode, bytes_of_text(item->name), left))
        return false;
    while (left) {
        const ssize_t size = read(fd, block, (size_t)MIN_OF(left, (uint64_t)BLOCK_SIZE));
        if (size <= 0)
            return refuse(packer, item->path, size ? strerror(errno) : CHANGED);
        if (!packer->consume(packer->sink, bytes_of(block, (size_t)size)))
            return false;
        left -= (uint64_t)size;
    }
    struct stat after;
    const bool is_at_end = read(fd, block, 1) == 0;
    if (fstat(fd, &after) != 0)
        return refuse(packer, item->path, strerror(errno));
    if ((packer->source->sizes && after.st_size) ||
        (packer->source->may_omit && after.st_size > before->st_size))
        return true;
    if (after.st_size != before->st_size || after.st_mtim.tv_sec != before->st_mtim.tv_sec ||
        after.st_mtim.tv_nsec != before->st_mtim.tv_nsec)
        return omit(packer, item->path, CHANGED);            // it is stored, but may be a mix of two versions
    return is_at_end || refuse(packer, item->path, SPECIAL); // as in /proc
}

static bool put_link(struct packer *packer, const struct item *item, int parent, const char *path)
{
    AUTO_FREE char *target = base_alloc(PATH_MAX, 1);
    if (readlinkat(parent, path, target, PATH_MAX - 1) < 0)
        return omit_unreadable(packer, item);
    if (!stays_within(target, packer->depth - packer->floor))
        return omit(packer, item->path, LINK_LEAVES);
    return put_header(packer, TYPE_LINK, 0, bytes_of_text(item->name), strlen(target)) &&
           packer->consume(packer->sink, bytes_of_text(target));
}

static bool put_entries(struct packer *packer, int parent, struct item *items, size_t count);

// Below the paths of the source, files are opened by their parent's descriptor, so swapping a folder for a
// link has no effect.
static bool put_item(struct packer *packer, int parent, const struct item *item)
{
    const char *path = parent == AT_FDCWD ? item->path : item->name;
    struct stat status;
    if (fstatat(parent, path, &status, item->is_named ? 0 : AT_SYMLINK_NOFOLLOW) != 0)
        return omit_unreadable(packer, item);
    if (S_ISLNK(status.st_mode))
        return put_link(packer, item, parent, path);
    if (!S_ISREG(status.st_mode) && !S_ISDIR(status.st_mode))
        return omit(packer, item->path, SPECIAL);
    CLEANUP(file_close_fd)
    int fd = openat(parent, path,
                    O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC | (item->is_named ? 0 : O_NOFOLLOW));
    if (fd < 0 || fstat(fd, &status) != 0)
        return omit_unreadable(packer, item);
    if (S_ISREG(status.st_mode))
        return put_file(packer, item, fd, &status);
    CLEANUP(items_deinit) struct items contents = {0};
    struct packer inner = *packer;
    inner.depth++;
    if (item->is_named)
        inner.floor = inner.depth;
    return add_contents(packer, item->path, openat(fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC), &contents) &&
           put_header(packer, TYPE_FOLDER, status.st_mode, bytes_of_text(item->name), 0) &&
           put_entries(&inner, fd, contents.at, contents.count);
}

// Stores items whose names begin with the same component, of `size` bytes.
static bool put_group(struct packer *packer, int parent, struct item *items, size_t count, size_t size)
{
    const struct bytes name = bytes_of(items->name, size);
    if (packer->depth == ARCHIVE_DEPTH_MAX || size > NAME_MAX)
        return refuse(packer, items->path, size > NAME_MAX ? strerror(ENAMETOOLONG) : TOO_DEEP);
    if (!items->name[size]) { // the others must be parts of the first
        for (size_t i = 1; i < count; i++)
            if (!bytes_equal(bytes_of_text(items->path),
                             bytes_of(items[i].path, (size_t)(items[i].name - items[i].path) + size)))
                return refuse(packer, items[i].path, "another of the paths has the same name");
        return put_item(packer, parent, items);
    }
    struct packer inner = *packer;
    inner.depth++;
    for (size_t i = 0; i < count; i++)
        items[i].name += size + 1;
    return put_header(packer, TYPE_FOLDER, 0755, name, 0) && put_entries(&inner, parent, items, count);
}

static bool put_entries(struct packer *packer, int parent, struct item *items, size_t count)
{
    if (count)
        qsort(items, count, sizeof *items, compare_items);
    for (size_t first = 0, end = 0; first < count; first = end) {
        const size_t size = strcspn(items[first].name, "/");
        while (end < count && strcspn(items[end].name, "/") == size &&
               memcmp(items[end].name, items[first].name, size) == 0)
            end++;
        if (!put_group(packer, parent, items + first, end - first, size))
            return false;
    }
    return put_header(packer, TYPE_END, 0, bytes_of_text(""), 0);
}

bool archive_pack(void *context, content_stream_consumer *consume, void *sink)
{
    struct archive_source *source = context;
    struct packer packer = {.source = source, .consume = consume, .sink = sink};
    CLEANUP(items_deinit) struct items items = {0};
    bool is_listed = true;
    source->entry_count = source->omitted_count = 0;
    source->error[0] = '\0';
    for (size_t i = 0; is_listed && i < source->path_count; i++) {
        const char *path = source->paths[i];
        if (archive_names_contents(path))
            is_listed = add_contents(&packer, path, open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), &items);
        else if (source->is_globs)
            is_listed = add_matches(&packer, path, &items);
        else
            add_item(&items, path)->is_named = true;
    }
    return is_listed && consume(sink, bytes_of(&(uint8_t){VERSION}, 1)) &&
           put_entries(&packer, AT_FDCWD, items.at, items.count);
}

// --- unpacking ---

struct archive_unpacker {
    enum unpacker_state { AT_VERSION, AT_HEADER, AT_NAME, AT_TARGET, AT_CONTENTS, AT_END } state;
    uint64_t left_bytes; // of the state's field
    struct buffer field; // except for contents
    uint8_t type;
    mode_t mode, umask;
    uint64_t size_bytes;
    int fd; // the file that is written or compared, or -1
    bool is_comparing;
    struct file_update update; // has a path while `fd` is a temporary file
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

static bool fail(struct archive_target *target, const char *cause)
{
    const struct archive_unpacker *unpacker = target->unpacker;
    CLEANUP(buffer_deinit) struct buffer path = {0};
    for (size_t i = 0; i <= unpacker->depth && unpacker->levels[i].name[0]; i++)
        buffer_add_format(&path, "%s%s", i ? "/" : "", unpacker->levels[i].name);
    buffer_add_u8(&path, 0);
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

static bool enter_folder(struct archive_target *target, struct level *level)
{
    if (mkdirat(level->fd, level->name, target->unpacker->mode | S_IRWXU) != 0 && errno != EEXIST)
        return fail(target, strerror(errno));
    level[1] =
        (struct level){.fd = openat(level->fd, level->name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)};
    if (level[1].fd < 0)
        return fail(target,
                    errno == ENOTDIR ? "a file or link has the name of this folder" : strerror(errno));
    target->unpacker->depth++;
    return expect(target->unpacker, AT_HEADER, HEADER_SIZE);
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
        error = open_temporary(target, level, S_ISREG(old.st_mode) ? &old : NULL);
    }
    return error ? fail(target, strerror(-error)) : expect(unpacker, AT_CONTENTS, unpacker->size_bytes);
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
    return fd >= 0 && fgetxattr(fd, REQUEST_ATTRIBUTE, other, sizeof other - 1) > 0 &&
           request_order_is_later(other);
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
        error = close_file(unpacker, error);
        target->file_count += !error;
    }
    return error ? fail(target, strerror(-error)) : expect(unpacker, AT_HEADER, HEADER_SIZE);
}

static bool make_link(struct archive_target *target, const struct level *level, const char *text)
{
    char old[PATH_MAX] = "", temporary[32];
    if (!stays_within(text, target->unpacker->depth))
        return fail(target, LINK_LEAVES);
    if (readlinkat(level->fd, level->name, old, sizeof old - 1) > 0 && strcmp(old, text) == 0)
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

static bool on_header(struct archive_target *target, struct level *level)
{
    struct archive_unpacker *unpacker = target->unpacker;
    struct reader header = reader_of(buffer_view(&unpacker->field));
    unpacker->type = reader_u8(&header);
    unpacker->mode = reader_u16(&header);
    const size_t name_size = reader_u8(&header);
    unpacker->size_bytes = reader_u64(&header);
    if (!(unpacker->type | unpacker->mode | name_size | unpacker->size_bytes))
        return leave_folder(target, level);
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

static bool is_requested(const struct archive_target *target, const char *name)
{
    for (size_t i = 0; i < target->pattern_count; i++)
        if (!target->patterns[i][0] || strcmp(target->patterns[i], name) == 0 ||
            fnmatch(target->patterns[i], name, FNM_PERIOD) == 0)
            return true;
    return !target->pattern_count;
}

static bool on_name(struct archive_target *target, struct level *level, const char *name)
{
    struct archive_unpacker *unpacker = target->unpacker;
    if (target->rename && !unpacker->depth)
        name = target->rename; // a second entry is then out of order
    if (strcmp(level->name, name) >= 0)
        return fail(target, MALFORMED);
    if (snprintf(level->name, sizeof level->name, "%s", name) > NAME_MAX)
        return fail(target, strerror(ENAMETOOLONG));
    if (is_dots(name) || strchr(name, '/'))
        return fail(target, PATH_LEAVES);
    if (!unpacker->depth && !target->rename && !is_requested(target, name))
        return fail(target, "this file was not requested");
    switch (unpacker->type) {
    case TYPE_FILE:
        return open_file(target, level);
    case TYPE_FOLDER:
        return unpacker->size_bytes ? fail(target, MALFORMED) : enter_folder(target, level);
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
        return end_file(target, level);
    buffer_add_u8(&unpacker->field, 0);
    const char *text = (const char *)unpacker->field.data;
    if (unpacker->state == AT_END || strlen(text) + 1 != unpacker->field.size)
        return fail(target, MALFORMED);
    if (unpacker->state == AT_NAME)
        return on_name(target, level, text);
    if (unpacker->state == AT_TARGET)
        return make_link(target, level, text) && expect(unpacker, AT_HEADER, HEADER_SIZE);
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
    free(unpacker);
    target->unpacker = NULL;
    return !target->error[0];
}
