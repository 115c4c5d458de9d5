#include "node/cli/files/archive.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/cli/files/archive_format.h"
#include "node/cli/files/safe_path.h"
#include "node/cli/output/print.h"
#include "node/os/file.h"

enum { BLOCK_SIZE = 64 * 1024, PAGE_BYTES = 4096 };

static const char CHANGED[] = "changed while it was read; try again";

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
    snprintf(packer->source->error, ARCHIVE_ERROR_SIZE, "%.300s: %.200s", path, cause);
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

static bool add_contents_of(struct packer *packer, const char *text, struct items *items)
{
    if (!packer->source->is_globs)
        return add_contents(packer, text, open(text, O_RDONLY | O_DIRECTORY | O_CLOEXEC), items);
    CLEANUP(safe_path_close) struct safe_path path = {.use = SAFE_PATH_READ};
    if (!safe_path_open(&path, text))
        return refuse(packer, text, path.error);
    return add_contents(packer, text, openat(path.folder, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC), items);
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
    return pattern + size + strcspn(pattern + size, ARCHIVE_WILDCARDS);
}

// Adds the matches of `pattern`, which is literal up to `wildcard`. Unlike glob(3), this looks behind no link
// that safe_path.h refuses.
static bool expand(struct packer *packer, const char *pattern, const char *wildcard, struct items *items)
{
    const char *start = wildcard, *rest = wildcard + strcspn(wildcard, "/");
    while (*wildcard && start > pattern && start[-1] != '/')
        start--;
    AUTO_FREE char *literal = print_new("%.*s%s", (int)(start - pattern), pattern, *wildcard ? "." : "");
    CLEANUP(safe_path_close) struct safe_path path = {.use = SAFE_PATH_INSPECT};
    CLEANUP(items_deinit) struct items contents = {0};
    struct stat status;
    if (!safe_path_open(&path, literal))
        return errno == EPERM
                   ? omit(packer, pattern, path.error)
                   : !*wildcard || errno == ENOENT || errno == ENOTDIR || refuse(packer, pattern, path.error);
    if (!*wildcard) {
        if (fstatat(path.folder, path.name, &status, AT_SYMLINK_NOFOLLOW) == 0)
            add_item(items, pattern);
        return true;
    }
    AUTO_FREE char *glob = print_new("%.*s", (int)(rest - start), start);
    bool is_listed = add_contents_of(packer, literal, &contents);
    for (size_t i = 0; is_listed && i < contents.count; i++) {
        const struct item *item = &contents.at[i];
        AUTO_FREE char *next = print_new("%s%s", item->path, rest);
        if (fnmatch(glob, item->name, FNM_PERIOD) == 0)
            is_listed =
                expand(packer, next, next + strlen(item->path) + strcspn(rest, ARCHIVE_WILDCARDS), items);
    }
    return is_listed;
}

bool archive_has_match(const char *pattern)
{
    CLEANUP(items_deinit) struct items found = {0};
    struct archive_source source = {.is_globs = true, .may_omit = true};
    return expand(&(struct packer){.source = &source}, pattern, find_wildcard(pattern), &found) &&
           (found.count || source.omitted_count);
}

static bool add_matches(struct packer *packer, const char *pattern, struct items *items)
{
    CLEANUP(items_deinit) struct items normal = {0};
    const size_t first = items->count;
    if (!expand(packer, pattern, find_wildcard(pattern), items))
        return false;
    const char *text = add_item(&normal, pattern)->path, *wildcard = text + strcspn(text, ARCHIVE_WILDCARDS);
    const bool is_named = !*find_wildcard(text);
    const char *kept = *text == '/' ? (const char *)memrchr(text, '/', (size_t)(wildcard - text)) + 1 : text;
    for (const char *mark = pattern, *end = pattern + strcspn(pattern, ARCHIVE_WILDCARDS);
         (mark = strstr(mark, "/./")) && mark < end; mark++)
        kept = text + strlen(text) - strlen(add_item(&normal, mark + 1)->path);
    for (size_t i = first; i < items->count; i++) {
        struct item *item = &items->at[i];
        item->name = item->path + (kept - text);
        item->is_named = is_named;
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

uint64_t archive_skip_zeros(int fd, uint64_t at, uint64_t end)
{
    for (uint8_t page[PAGE_BYTES]; at < end;) {
        const size_t size = (size_t)MIN_OF(end - at, (uint64_t)sizeof page);
        if (pread(fd, page, size, (off_t)at) != (ssize_t)size || !is_zero(page, size))
            return at;
        at += size;
        off_t data = lseek(fd, (off_t)at, SEEK_DATA);
        if (data < 0 && errno == ENXIO)
            data = lseek(fd, 0, SEEK_END);
        if (data > (off_t)at)
            at += ((uint64_t)data - at) / sizeof page * sizeof page;
    }
    return end;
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
static bool put_item(struct packer *packer, const struct item *item, int parent, const char *path)
{
    const bool follows = parent == AT_FDCWD && item->is_named;
    struct stat status;
    if (fstatat(parent, path, &status, follows ? 0 : AT_SYMLINK_NOFOLLOW) != 0)
        return omit_unreadable(packer, item);
    if (S_ISLNK(status.st_mode))
        return put_link(packer, item, parent, path);
    if (!S_ISREG(status.st_mode) && !S_ISDIR(status.st_mode))
        return omit(packer, item->path, SPECIAL);
    CLEANUP(file_close_fd)
    int fd = openat(parent, path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC | (follows ? 0 : O_NOFOLLOW));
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

static bool put_match(struct packer *packer, const struct item *item)
{
    CLEANUP(safe_path_close)
    struct safe_path path = {.use = item->is_named ? SAFE_PATH_READ : SAFE_PATH_INSPECT};
    if (safe_path_open(&path, item->path))
        return put_item(packer, item, path.folder, path.name);
    return errno == ENOENT ? omit_unreadable(packer, item) : omit(packer, item->path, path.error);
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
        if (parent != AT_FDCWD)
            return put_item(packer, items, parent, items->name);
        return packer->source->is_globs ? put_match(packer, items)
                                        : put_item(packer, items, AT_FDCWD, items->path);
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
            is_listed = add_contents_of(&packer, path, &items);
        else if (source->is_globs)
            is_listed = add_matches(&packer, path, &items);
        else
            add_item(&items, path)->is_named = true;
    }
    return is_listed && consume(sink, bytes_of(&(uint8_t){VERSION}, 1)) &&
           put_entries(&packer, AT_FDCWD, items.at, items.count);
}
