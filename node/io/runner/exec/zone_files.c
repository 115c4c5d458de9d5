#include "node/io/runner/exec/zone_files.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/core/calendar/zone_link.h"
#include "node/io/zone_source.h"
#include "proto/definition.h"

void zone_files_init(struct zone_files *files)
{
    *files = (struct zone_files){
        .folder = "/usr/share/zoneinfo", .local = "/etc/localtime", .local_rule = ZONE_SOURCE_RULE_FILE};
}

void zone_files_deinit(struct zone_files *files)
{
    for (size_t i = 0; i < files->count; i++) {
        buffer_deinit(&files->items[i]->bytes);
        zone_free(files->items[i]->zone);
        free(files->items[i]);
    }
    free(files->items);
    *files = (struct zone_files){0};
}

static bool is_letter(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' ||
           c == '-' || c == '+';
}

// Parts of letters divided by single slashes; no dot, so neither "." nor "..".
bool zone_files_is_name(const char *name)
{
    bool in_part = false;
    for (; *name; name++) {
        if (*name == '/' ? !in_part : !is_letter(*name))
            return false;
        in_part = *name != '/';
    }
    return in_part;
}

// The link of a machine whose data is not installed may still name a zone.
static bool local_is_utc(const char *local)
{
    static const char folder[] = "zoneinfo/";
    char target[PATH_MAX];
    ssize_t size = readlink(local, target, sizeof target - 1);
    if (size < 0)
        return errno == ENOENT;
    target[size] = 0;
    const char *name = strstr(target, folder);
    return name && zone_link_is_utc(name + sizeof folder - 1);
}

static void add_local(const struct zone_files *files, struct buffer *out)
{
    struct buffer text = {0};
    const char *rule = zone_source_load_rule(files->local_rule, &text);
    if (*rule && !zone_link_is_utc(rule))
        (void)zone_add_rule_file(rule, out);
    else if (*rule || local_is_utc(files->local))
        buffer_add(out, zone_utc_file().data, zone_utc_file().size);
    buffer_deinit(&text);
}

// The item's file; -1 with what stands for it, or nothing, in `out`.
static int open_item(const struct zone_files *files, const char *name, struct buffer *out)
{
    bool is_local = strcmp(name, "local") == 0;
    if (strcmp(name, FRAME_ZONE_VERSION) == 0)
        return zone_source_open(files->folder, "tzdata.zi");
    if (definition_zone_rule(name)) {
        (void)zone_add_rule_file(definition_zone_rule(name), out);
        return -1;
    }
    int fd = is_local ? open(files->local, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK)
                      : zone_source_open(files->folder, name);
    if (fd < 0 && is_local)
        add_local(files, out);
    else if (fd < 0 && zone_link_is_utc(name))
        buffer_add(out, zone_utc_file().data, zone_utc_file().size);
    return fd;
}

static bool is_same_file(const struct stat *a, const struct stat *b)
{
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino && a->st_size == b->st_size &&
           a->st_mtim.tv_sec == b->st_mtim.tv_sec && a->st_mtim.tv_nsec == b->st_mtim.tv_nsec;
}

// All of it is large, and its first line is what is wanted.
static void read_version(int fd, struct buffer *out)
{
    uint8_t line[64];
    ssize_t size = read(fd, line, sizeof line);
    if (size > 0)
        buffer_add(out, line, (size_t)size);
}

// Looks at the file; true when its bytes are others than before. What cannot be read has no bytes.
static bool refresh(const struct zone_files *files, struct zone_file *item)
{
    struct stat status = {0};
    struct buffer bytes = {0};
    int fd = open_item(files, item->name, &bytes);
    if (fd >= 0 && (fstat(fd, &status) != 0 || !S_ISREG(status.st_mode)))
        status = (struct stat){0};
    if (fd >= 0 && is_same_file(&status, &item->status)) {
        close(fd);
        return false;
    }
    if (fd >= 0) {
        if (S_ISREG(status.st_mode) && strcmp(item->name, FRAME_ZONE_VERSION) == 0)
            read_version(fd, &bytes);
        else if (S_ISREG(status.st_mode))
            (void)zone_source_read(fd, &bytes);
        close(fd);
    }
    item->status = status;
    bool changed = !bytes_equal(buffer_view(&bytes), buffer_view(&item->bytes));
    buffer_deinit(&item->bytes);
    item->bytes = bytes;
    if (changed) {
        zone_free(item->zone);
        item->zone = NULL;
        if (bytes.size && zone_decode(buffer_view(&bytes), &item->zone) != 0)
            item->zone = NULL;
    }
    return changed;
}

struct zone_file *zone_files_get(struct zone_files *files, const char *name)
{
    for (size_t i = 0; i < files->count; i++)
        if (strcmp(files->items[i]->name, name) == 0)
            return files->items[i];
    if (!(zone_files_is_name(name) || definition_zone_rule(name)) || strlen(name) >= FRAME_NAME_ROOM ||
        files->count >= ZONE_FILES_COUNT_MAX)
        return NULL;
    GROW(files->items, files->count + 1, files->capacity);
    struct zone_file *item = base_alloc(1, sizeof *item);
    strcpy(item->name, name);
    (void)refresh(files, item); // new: nobody has seen other bytes
    files->items[files->count++] = item;
    return item;
}

const struct zone *zone_files_zone(struct zone_files *files, const char *name)
{
    if (strcmp(name, "UTC") == 0)
        return zone_utc();
    const struct zone_file *item = zone_files_get(files, name);
    return item ? item->zone : NULL;
}

bool zone_files_check(struct zone_files *files, uint64_t now_ms)
{
    bool changed = false;
    if (now_ms - files->checked_ms < ZONE_FILES_CHECK_MS)
        return false;
    files->checked_ms = now_ms;
    for (size_t i = 0; i < files->count; i++) {
        files->items[i]->has_changed |= refresh(files, files->items[i]);
        changed |= files->items[i]->has_changed;
    }
    return changed;
}
