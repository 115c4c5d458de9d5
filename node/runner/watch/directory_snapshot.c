#include "node/runner/watch/directory_snapshot.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/name_validation.h"
#include "proto/record/definition.h"

static void add(struct snapshot *snapshot, const char *name, const struct stat *status)
{
    struct snapshot_entry *entry = APPEND(snapshot->entries, snapshot->count, snapshot->capacity);
    *entry = (struct snapshot_entry){.device = status->st_dev,
                                     .inode = status->st_ino,
                                     .size = status->st_size,
                                     .changed = status->st_mtim};
    snprintf(entry->name, sizeof entry->name, "%s", name);
}

static int compare_names(const void *a, const void *b)
{
    const struct snapshot_entry *left = a, *right = b;
    return strcmp(left->name, right->name);
}

static void read_directory(DIR *folder, const char *pattern, struct snapshot *snapshot)
{
    const struct dirent *item;
    int descriptor = dirfd(folder);
    while (descriptor >= 0 && (item = readdir(folder))) {
        struct stat status;
        bool is_self = strcmp(item->d_name, ".") == 0 || strcmp(item->d_name, "..") == 0;
        if (is_self || (pattern && !name_glob(pattern, item->d_name)))
            continue;
        if (snapshot->count == SNAPSHOT_COUNT_MAX)
            return;
        if (fstatat(descriptor, item->d_name, &status, AT_SYMLINK_NOFOLLOW) == 0)
            add(snapshot, item->d_name, &status);
        else if (errno != ENOENT)
            snapshot->problem = errno;
    }
}

void snapshot_take(const char *path, const char *pattern, struct snapshot *ret)
{
    struct stat status;
    *ret = (struct snapshot){0};
    if (stat(path, &status) != 0) {
        ret->problem = errno;
        return;
    }
    ret->device = status.st_dev;
    ret->inode = status.st_ino;
    DIR *folder = S_ISDIR(status.st_mode) ? opendir(path) : NULL;
    if (folder) {
        read_directory(folder, pattern, ret);
        closedir(folder);
    } else if (!S_ISDIR(status.st_mode)) {
        add(ret, "", &status);
        ret->problem = pattern ? ENOTDIR : 0;
    } else {
        ret->problem = errno;
    }
    if (ret->count)
        qsort(ret->entries, ret->count, sizeof *ret->entries, compare_names);
}

void snapshot_deinit(struct snapshot *snapshot)
{
    free(snapshot->entries);
    *snapshot = (struct snapshot){0};
}

static bool is_same_file(const struct snapshot_entry *a, const struct snapshot_entry *b)
{
    return a->device == b->device && a->inode == b->inode;
}

static bool has_changed(const struct snapshot_entry *a, const struct snapshot_entry *b)
{
    return !is_same_file(a, b) || a->size != b->size || a->changed.tv_sec != b->changed.tv_sec ||
           a->changed.tv_nsec != b->changed.tv_nsec;
}

static const struct snapshot_entry *find(const struct snapshot *snapshot, const struct snapshot_entry *key)
{
    return snapshot->count ? bsearch(key, snapshot->entries, snapshot->count, sizeof *key, compare_names)
                           : NULL;
}

// Returns true if the file was renamed: snapshot `there` contains the same file as `entry`, under a name that
// snapshot `here` lacks.
static bool has_moved(const struct snapshot *here, const struct snapshot *there,
                      const struct snapshot_entry *entry)
{
    for (size_t i = 0; i < there->count; i++)
        if (is_same_file(&there->entries[i], entry) && !find(here, &there->entries[i]))
            return true;
    return false;
}

static void add_change(struct snapshot_changes *changes, uint32_t kind, const char *name)
{
    if (!kind)
        return;
    struct snapshot_change *change = APPEND(changes->items, changes->count, changes->capacity);
    change->kind = kind;
    snprintf(change->name, sizeof change->name, "%s", name);
}

struct snapshot_changes snapshot_compare(const struct snapshot *before, const struct snapshot *after,
                                         uint32_t wanted)
{
    struct snapshot_changes changes = {0};
    for (size_t i = 0; i < after->count; i++) {
        const struct snapshot_entry *now = &after->entries[i], *old = find(before, now);
        if (!old)
            add_change(&changes,
                       wanted &
                           (has_moved(after, before, now) ? DEFINITION_FILE_MOVE : DEFINITION_FILE_CREATE),
                       now->name);
        else if (has_changed(old, now))
            add_change(&changes, wanted & DEFINITION_FILE_CHANGE, now->name);
    }
    for (size_t i = 0; i < before->count; i++) {
        const struct snapshot_entry *old = &before->entries[i];
        if (!find(after, old) && !has_moved(before, after, old))
            add_change(&changes, wanted & DEFINITION_FILE_REMOVE, old->name);
    }
    return changes;
}
