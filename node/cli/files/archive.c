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
#include "node/runner/disk/agent_keys.h"
#include "proto/base/text.h"

enum { BLOCK_SIZE = 64 * 1024, PAGE_BYTES = 4096, HOLE_BYTES_MIN = 1024 * 1024, IGNORED_NAMES_MAX = 8 };

static const char CHANGED[] = "changed while it was read; try again";
static const char GENERATED[] = "its size is not that of its contents, as in /proc or /sys; read it with cat";

// --- choosing what to pack ---

struct item {
    char *path;       // owned
    const char *name; // the end of `path` that is still to be stored
    bool is_named;
    mode_t withheld;                  // rights that its folder denies, if that is not stored itself
    uint8_t type;                     // DT_UNKNOWN unless it was found in a folder
    const struct ignore_rules *rules; // of that folder; NULL for the paths and matches of the source
};

struct items {
    struct item *at;
    size_t count, capacity;
};

struct packer {
    struct archive_source *source;
    content_stream_consumer *consume;
    void *sink;
    uint8_t *block;                   // of BLOCK_SIZE bytes
    const struct ignore_rules *rules; // the excludes, for the paths and matches in the current folder
    size_t depth, floor;              // of the current folder, and of the one that links must not leave
    size_t name_offset;               // where the stored path begins in a match of the current glob
};

static bool refuse(struct packer *packer, const char *path, const char *cause)
{
    snprintf(packer->source->error, ARCHIVE_ERROR_SIZE, "%.300s: %.200s", path, cause);
    return false;
}

// Like refuse(), where the archive stays well-formed. Returns true if the packing goes on.
static bool omit(struct packer *packer, const char *path, const char *cause)
{
    const char *slash = strrchr(path, '/');
    const size_t size = strlen(packer->source->error);
    if (!packer->source->omitted_count++)
        refuse(packer, path, cause);
    else
        snprintf(packer->source->error + size, ARCHIVE_ERROR_SIZE - size, "%s %s",
                 packer->source->omitted_count == 2 ? "; also left out:" : ",", slash ? slash + 1 : path);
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

static bool is_left_out(struct archive_source *source, const struct ignore_rules *rules,
                        const struct item *item, bool is_folder)
{
    const enum ignore_origin origin = ignore_match(rules, item->name, is_folder);
    source->has_excluded |= origin == IGNORE_OPTION;
    if (origin == IGNORE_GIT && source->ignored_count++ <= IGNORED_NAMES_MAX) {
        const size_t size = strlen(source->ignored);
        snprintf(source->ignored + size, sizeof source->ignored - size, "%s%s", size ? ", " : "",
                 source->ignored_count > IGNORED_NAMES_MAX ? "..." : item->path);
    }
    return origin != IGNORE_ORIGIN_COUNT;
}

// Closes `fd`. The items borrow `rules`.
static bool add_contents(struct packer *packer, const char *path, int fd, const struct ignore_rules *rules,
                         struct items *items)
{
    DIR *folder = fd < 0 ? NULL : fdopendir(fd);
    if (!folder)
        return refuse(packer, path, strerror(errno));
    AUTO_FREE char *child = base_alloc(strlen(path) + NAME_MAX + 3, 1);
    char *name = stpcpy(stpcpy(child, path), "/");
    for (const struct dirent *entry; (errno = 0, entry = readdir(folder));) {
        struct stat status;
        if (is_dots(entry->d_name))
            continue;
        strncpy(name, entry->d_name, NAME_MAX + 1);
        struct item *item = add_item(items, child);
        item->rules = rules;
        item->type = entry->d_type;
        if (item->type == DT_UNKNOWN && fstatat(fd, name, &status, AT_SYMLINK_NOFOLLOW) == 0)
            item->type = (uint8_t)IFTODT(status.st_mode);
        if (rules && is_left_out(packer->source, rules, item, item->type == DT_DIR))
            free(items->at[--items->count].path);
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

static bool check_rules(struct packer *packer, const char *path, int error)
{
    const char *why =
        error == -ELOOP ? "one is a link; replace it with a copy of its target" : strerror(-error);
    return !error || refuse(packer, path, print_format("cannot read its ignore files: %s", why).text);
}

static bool read_parent_rules(struct packer *packer, const char *path, struct ignore_rules *rules)
{
    if (!check_rules(packer, path, ignore_read_parents(rules, path)))
        return false;
    if (rules->is_forced)
        snprintf(packer->source->forced, sizeof packer->source->forced, "%s", path);
    return true;
}

// Returns the rights that the folder denies to its group and to others, by not letting them enter.
static mode_t find_withheld(int parent, const char *folder)
{
    struct stat status = {0};
    (void)fstatat(parent, folder, &status, 0);
    return (status.st_mode & S_IXGRP ? 0 : S_IRWXG) | (status.st_mode & S_IXOTH ? 0 : S_IRWXO);
}

// `rules` is NULL, or gains those of the folder.
static bool add_contents_of(struct packer *packer, const char *text, struct ignore_rules *rules,
                            struct items *items)
{
    CLEANUP(safe_path_close)
    struct safe_path path = {.use = SAFE_PATH_READ, .is_for_user = !packer->source->is_globs};
    if (!safe_path_open(&path, text))
        return refuse(packer, text, path.error);
    if (rules && !(read_parent_rules(packer, text, rules) &&
                   check_rules(packer, text, ignore_read(rules, path.folder))))
        return false;
    const size_t first = items->count;
    if (!add_contents(packer, text, openat(path.folder, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC), rules,
                      items))
        return false;
    const mode_t withheld = rules && packer->source->keeps_private ? find_withheld(path.folder, ".") : 0;
    for (size_t i = first; i < items->count; i++)
        items->at[i].withheld = withheld;
    return true;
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

static bool expand(struct packer *packer, const char *pattern, const char *wildcard, struct items *items);

// Returns true if a folder on the way to a glob's matches is excluded, or one of its parents.
static bool is_excluded_folder(const struct packer *packer, const char *path)
{
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    CLEANUP(items_deinit) struct items normal = {0};
    struct ignore_rules rules = *packer->rules;
    struct item *item = add_item(&normal, path);
    rules.arena = &arena;
    for (char *rest = item->path + strnlen(item->path, packer->name_offset); rest && *rest;) {
        item->name = strsep(&rest, "/");
        if (is_left_out(packer->source, &rules, item, true))
            return true;
        ignore_enter(&rules, item->name);
    }
    return false;
}

// Adds the matches of `rest`, which is empty or starts with a slash, below the literal `path`.
static bool expand_below(struct packer *packer, const char *path, const char *rest, struct items *items)
{
    AUTO_FREE char *pattern = print_new("%s%s", path, rest);
    struct packer inner = *packer;
    if (inner.depth++ > ARCHIVE_DEPTH_MAX)
        return omit(packer, path, TOO_DEEP);
    return expand(&inner, pattern, pattern + strlen(path) + strcspn(rest, ARCHIVE_WILDCARDS), items);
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
    if (*wildcard && packer->source->excludes && is_excluded_folder(packer, literal))
        return true;
    if (!safe_path_open(&path, literal))
        return (errno != EPERM && (!*wildcard || errno == ENOENT || errno == ENOTDIR)) ||
               omit(packer, pattern, path.error);
    if (!*wildcard) {
        if (fstatat(path.folder, path.name, &status, AT_SYMLINK_NOFOLLOW) == 0)
            add_item(items, pattern);
        return true;
    }
    AUTO_FREE char *glob = print_new("%.*s", (int)(rest - start), start);
    // At the end, "**" is a star, because a folder is stored with its contents.
    AUTO_FREE char *deeper =
        strcmp(glob, "**") == 0 && rest[strspn(rest, "/")] ? print_new("/%s", start) : NULL;
    if (!add_contents_of(packer, literal, NULL, &contents)) {
        packer->source->omitted_count++;
        return packer->source->may_omit;
    }
    bool is_listed = !deeper || expand_below(packer, literal, rest, items);
    for (size_t i = 0; is_listed && i < contents.count; i++) {
        const struct item *item = &contents.at[i];
        if (fnmatch(glob, item->name, FNM_PERIOD) == 0 && (!deeper || item->type == DT_DIR))
            is_listed = expand_below(packer, item->path, deeper ? deeper : rest, items);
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

// Returns what the folders in the stored path of a match deny, and if `includes_top` also the one above them.
static mode_t find_withheld_above(const struct item *item, bool includes_top)
{
    mode_t withheld = 0;
    for (const char *end = includes_top ? item->name : strchr(item->name, '/'); end;
         end = strchr(end + 1, '/')) {
        AUTO_FREE char *folder =
            print_new("%.*s%s", (int)(end - item->path), item->path, *end == '/' ? "" : ".");
        withheld |= find_withheld(AT_FDCWD, folder);
    }
    return withheld;
}

static bool add_matches(struct packer *packer, const char *pattern, struct items *items)
{
    CLEANUP(items_deinit) struct items normal = {0};
    const size_t first = items->count;
    const char *text = add_item(&normal, pattern)->path, *wildcard = text + strcspn(text, ARCHIVE_WILDCARDS);
    const bool is_named = !*find_wildcard(text);
    const char *kept = *text == '/' ? (const char *)memrchr(text, '/', (size_t)(wildcard - text)) + 1 : text;
    for (const char *mark = pattern, *end = pattern + strcspn(pattern, ARCHIVE_WILDCARDS);
         (mark = strstr(mark, "/./")) && mark < end; mark++)
        kept = text + strlen(text) - strlen(add_item(&normal, mark + 1)->path);
    packer->name_offset = (size_t)(kept - text);
    if (!expand(packer, pattern, find_wildcard(pattern), items))
        return false;
    for (size_t i = first; i < items->count; i++) {
        struct item *item = &items->at[i];
        item->name = item->path + packer->name_offset;
        item->is_named = is_named;
        item->withheld = find_withheld_above(item, packer->source->keeps_private && !is_named);
        if (!stays_within(item->name, 0))
            return refuse(packer, item->path, PATH_LEAVES);
    }
    return true;
}

static int compare_items(const void *first, const void *second)
{
    const struct item *one = first, *other = second;
    const int order = compare_paths(one->name, other->name);
    return order ? order : other->is_named - one->is_named;
}

// --- packing ---

static bool put_header(struct packer *packer, uint8_t type, mode_t mode, struct bytes name, uint64_t size)
{
    uint8_t header[HEADER_SIZE + NAME_MAX] = {type, [3] = (uint8_t)name.size};
    bytes_store(mode & MODE_MASK, header + 1, sizeof(uint16_t));
    bytes_store(size, header + 4, sizeof size);
    memcpy(header + HEADER_SIZE, name.data, name.size);
    packer->source->entry_count += type != TYPE_END;
    return packer->consume(packer->sink, bytes_of(header, HEADER_SIZE + name.size));
}

// What only its owner can read stays so, because ssh and others insist on that, unless the whole checkout is
// so.
static mode_t undo_umask(mode_t mode, const struct ignore_rules *rules)
{
    const mode_t shared =
        mode & (S_IRGRP | S_IROTH) || rules->is_private_checkout ? mode & (S_IRUSR | S_IXUSR) : 0;
    return (mode & (S_IFMT | S_IRWXU)) | shared >> 3 | shared >> 6;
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

// Returns true if an aligned MiB of the file is zero. That depends on the contents alone, and is rare enough
// that most trees need no FEATURES_TREES. Nothing checks who reads collected files, so those must also have
// real holes.
static bool is_sparse(const struct packer *packer, int fd, uint64_t size)
{
    if (size < HOLE_BYTES_MIN || (packer->source->is_globs && lseek(fd, 0, SEEK_HOLE) >= (off_t)size))
        return false;
    for (uint64_t end = HOLE_BYTES_MIN; end <= size; end += HOLE_BYTES_MIN)
        if (archive_skip_zeros(fd, end - HOLE_BYTES_MIN, end) == end)
            return true;
    return false;
}

// Begins the extent that ends at the block's first page of zeros, and reduces `*size` to that.
static bool put_extent(struct packer *packer, uint64_t hole, size_t *size)
{
    uint8_t extent[EXTENT_SIZE];
    for (size_t at = PAGE_BYTES; at < *size; at += PAGE_BYTES)
        if (is_zero(packer->block + at, MIN_OF(*size - at, (size_t)PAGE_BYTES)))
            *size = at;
    bytes_store(hole, extent, sizeof hole);
    bytes_store(*size, extent + sizeof hole, sizeof hole);
    return packer->consume(packer->sink, bytes_of(extent, sizeof extent));
}

static bool is_unchanged(const struct stat *before, const struct stat *after)
{
    return after->st_size == before->st_size && after->st_mtim.tv_sec == before->st_mtim.tv_sec &&
           after->st_mtim.tv_nsec == before->st_mtim.tv_nsec;
}

static bool is_private_key(int fd)
{
    char head[32] = "";
    return pread(fd, head, sizeof head - 1, 0) > 0 &&
           (text_starts_with(head, "katydid-key 1\nrole ") || text_starts_with(head, AGENT_KEYS_TAG));
}

struct open_file {
    const struct item *item;
    int fd;
    const struct stat *before; // its status before it was read
    uint64_t size;             // to be stored
    bool has_holes;
};

// Sets `*ret_is_at_end` if the file has no further byte.
static bool put_contents(struct packer *packer, const struct open_file *file, bool *ret_is_at_end)
{
    const uint64_t end = file->size;
    struct stat after;
    uint64_t at = 0;
    do { // asking for one more byte finds the end without another call
        const uint64_t start = file->has_holes ? archive_skip_zeros(file->fd, at, end) : at;
        const ssize_t got = pread(file->fd, packer->block,
                                  (size_t)MIN_OF(end - start + 1, (uint64_t)BLOCK_SIZE), (off_t)start);
        if (got <= 0 && start < end)
            return refuse(packer, file->item->path,
                          got || fstat(file->fd, &after) != 0  ? strerror(errno)
                          : is_unchanged(file->before, &after) ? GENERATED
                                                               : CHANGED);
        size_t size = (size_t)MIN_OF(end - start, (uint64_t)got);
        *ret_is_at_end = got == (ssize_t)size;
        if ((file->has_holes && !put_extent(packer, start - at, &size)) ||
            (size && !packer->consume(packer->sink, bytes_of(packer->block, size))))
            return false;
        at = start + size;
    } while (at < end);
    return true;
}

struct comparison {
    int fd;
    off_t at;
    uint8_t block[BLOCK_SIZE];
};

static bool compare_next(void *context, struct bytes data)
{
    struct comparison *stored = context;
    const ssize_t size = pread(stored->fd, stored->block, data.size, stored->at);
    stored->at += (off_t)data.size;
    return size >= 0 && bytes_equal(data, bytes_of(stored->block, (size_t)size));
}

// Keeps the snapshot's last entry, which begins at `entry_at`, if its file still begins with the same bytes,
// as a log does. Anything else may be a mix of two versions.
static bool keep_if_equal(struct packer *packer, const struct open_file *file, off_t entry_at)
{
    const int snapshot = *packer->source->snapshot;
    AUTO_FREE struct comparison *stored = base_alloc(1, sizeof *stored);
    stored->fd = snapshot;
    stored->at = entry_at + HEADER_SIZE + (off_t)strlen(file->item->name);
    struct packer again = {&(struct archive_source){0}, compare_next, stored, .block = packer->block};
    if (put_contents(&again, file, &(bool){false}))
        return true;
    if (ftruncate(snapshot, entry_at) != 0 || lseek(snapshot, entry_at, SEEK_SET) < 0)
        return refuse(packer, file->item->path, strerror(errno));
    packer->source->entry_count--;
    return omit(packer, file->item->path, CHANGED);
}

static bool put_file(struct packer *packer, const struct item *item, int fd, const struct stat *before)
{
    struct archive_source *source = packer->source;
    const uint64_t length = (uint64_t)before->st_size;
    if (source->refuses_keys && !item->is_named && is_private_key(fd))
        return refuse(
            packer, item->path,
            "is a private key, which the job and the peers could read; leave its folder out with --exclude");
    if (source->ignores == IGNORE_GIT && !item->is_named && safe_path_is_download(fd))
        return refuse(packer, item->path,
                      "was put here by a download from a node; leave it out with --exclude or "
                      ".katydidignore, or check it and use --attach-ignored");
    if (source->is_globs && length > CONTENT_SIZE_MAX - source->sparse_bytes && is_sparse(packer, fd, length))
        return omit(packer, item->path, TOO_SPARSE);
    const uint64_t size = choose_size(source, length);
    const struct open_file file = {item, fd, before, size, is_sparse(packer, fd, size)};
    const off_t entry_at = source->snapshot ? lseek(*source->snapshot, 0, SEEK_CUR) : 0;
    struct stat after;
    bool is_at_end;
    source->needs_trees |= file.has_holes;
    source->sparse_bytes += file.has_holes ? size : 0;
    if (!put_header(packer, file.has_holes ? TYPE_SPARSE : TYPE_FILE, before->st_mode,
                    bytes_of_text(item->name), size) ||
        !put_contents(packer, &file, &is_at_end))
        return false;
    if (fstat(fd, &after) != 0)
        return refuse(packer, item->path, strerror(errno));
    if (source->sizes && after.st_size)
        return true;
    if (!is_unchanged(before, &after))
        return source->snapshot ? keep_if_equal(packer, &file, entry_at)
                                : refuse(packer, item->path, CHANGED);
    return is_at_end || refuse(packer, item->path, GENERATED);
}

static bool put_link(struct packer *packer, const struct item *item, int parent, const char *path)
{
    AUTO_FREE char *target = base_alloc(PATH_MAX, 1);
    if (readlinkat(parent, path, target, PATH_MAX - 1) < 0)
        return omit_unreadable(packer, item);
    const bool leaves = !stays_within(target, packer->depth - packer->floor);
    if (leaves && packer->source->is_globs)
        return omit(packer, item->path, LINK_LEAVES);

    const bool is_distrusted =
        leaves || (packer->source->marks_foreign_links && !safe_path_has_own_link(parent, path));
    packer->source->needs_trees |= is_distrusted;
    return put_header(packer, TYPE_LINK, is_distrusted, bytes_of_text(item->name), strlen(target)) &&
           packer->consume(packer->sink, bytes_of_text(target));
}

static bool put_entries(struct packer *packer, int parent, struct item *items, size_t count);

// Changes `rules` from those of the item's parent to its own. `folder` is -1 for a file.
static bool read_rules(struct packer *packer, const struct item *item, int folder, struct ignore_rules *rules)
{
    if (folder >= 0)
        ignore_enter(rules, item->name);
    if (item->is_named) {
        rules->last = packer->source->ignores;
        ignore_add(rules, IGNORE_OPTION, packer->source->excludes);
        if (!read_parent_rules(packer, item->path, rules))
            return false;
    }
    return folder < 0 || check_rules(packer, item->path, ignore_read(rules, folder));
}

// Below the paths of the source, files are opened by their parent's descriptor, so swapping a folder for a
// link has no effect.
static bool put_item(struct packer *packer, const struct item *item, int parent, const char *path)
{
    struct ignore_rules rules = *(item->rules ? item->rules : packer->rules);
    struct stat status = {.st_mode = (mode_t)DTTOIF(item->type)};
    if (item->type == DT_UNKNOWN && fstatat(parent, path, &status, AT_SYMLINK_NOFOLLOW) != 0)
        return omit_unreadable(packer, item);
    if (!item->rules && is_left_out(packer->source, &rules, item, S_ISDIR(status.st_mode)))
        return true;
    if (S_ISLNK(status.st_mode))
        return put_link(packer, item, parent, path);
    if (!S_ISREG(status.st_mode) && !S_ISDIR(status.st_mode))
        return omit(packer, item->path, SPECIAL);
    CLEANUP(file_close_fd)
    int fd = openat(parent, path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0 || fstat(fd, &status) != 0)
        return omit_unreadable(packer, item);
    if (!read_rules(packer, item, S_ISDIR(status.st_mode) ? fd : -1, &rules))
        return false;
    if (status.st_mode & item->withheld)
        packer->source->has_withheld = true;
    status.st_mode &= ~item->withheld;
    if (packer->source->undoes_umask)
        status.st_mode = undo_umask(status.st_mode, &rules);
    if (S_ISREG(status.st_mode))
        return put_file(packer, item, fd, &status);
    CLEANUP(items_deinit) struct items contents = {0};
    struct packer inner = *packer;
    inner.depth++;
    if (item->is_named)
        inner.floor = inner.depth;
    return add_contents(packer, item->path, openat(fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC), &rules,
                        &contents) &&
           put_header(packer, TYPE_FOLDER, status.st_mode, bytes_of_text(item->name), 0) &&
           put_entries(&inner, fd, contents.at, contents.count);
}

static bool put_match(struct packer *packer, const struct item *item)
{
    CLEANUP(safe_path_close)
    struct safe_path path = {.use = item->is_named ? SAFE_PATH_READ : SAFE_PATH_INSPECT,
                             .is_for_user = !packer->source->is_globs};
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
        return parent == AT_FDCWD ? put_match(packer, items) : put_item(packer, items, parent, items->name);
    }
    struct packer inner = *packer;
    struct ignore_rules rules = *packer->rules;
    AUTO_FREE char *folder = print_new("%.*s", (int)size, items->name);
    if (is_left_out(packer->source, &rules, &(struct item){.path = folder, .name = folder}, true))
        return true;
    ignore_enter(&rules, folder);
    inner.rules = &rules;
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
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    struct ignore_rules top = {.arena = &arena};
    struct packer packer = {.source = source,
                            .consume = consume,
                            .sink = sink,
                            .block = arena_alloc(&arena, BLOCK_SIZE, 1),
                            .rules = &top};
    CLEANUP(items_deinit) struct items items = {0};
    bool is_listed = true;
    source->entry_count = source->omitted_count = source->ignored_count = 0;
    source->sparse_bytes = 0;
    source->error[0] = source->ignored[0] = source->forced[0] = '\0';
    ignore_add(&top, IGNORE_OPTION, source->excludes);
    struct ignore_rules contents = top;
    contents.last = source->ignores;
    for (size_t i = 0; is_listed && i < source->path_count; i++) {
        const char *path = source->paths[i];
        if (archive_names_contents(path))
            is_listed =
                add_contents_of(&packer, path, arena_keep(&arena, &contents, sizeof contents), &items);
        else if (source->is_globs)
            is_listed = add_matches(&packer, path, &items);
        else
            add_item(&items, path)->is_named = true;
    }
    if (!is_listed || !consume(sink, bytes_of(&(uint8_t){VERSION}, 1)) ||
        !put_entries(&packer, AT_FDCWD, items.at, items.count))
        return false;
    return source->entry_count || source->omitted_count || !source->has_excluded ||
           refuse(&packer, source->paths[0], "--exclude leaves nothing to send");
}
