#include "node/runner/watch/change_tracker.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/sorted_array.h"
#include "proto/record/definition.h"

void tracker_deinit(struct tracker *tracker)
{
    for (size_t i = 0; i < tracker->count; i++)
        free(tracker->files[i].name);
    free(tracker->files);
    *tracker = (struct tracker){0};
}

static int compare_with_name(const void *element, const void *key)
{
    const struct tracker_file *file = element;
    return strcmp(file->name, key);
}

struct tracker_file *tracker_get(struct tracker *tracker, const char *name)
{
    size_t at = 0;
    if (!sorted_find(SORTED(tracker->files, tracker->count, compare_with_name), name, &at))
        SORTED_INSERT(tracker->files, tracker->count, tracker->capacity, at)->name = base_copy_text(name);
    return &tracker->files[at];
}

// --- snapshots ---

static bool is_trustworthy(struct tracker *tracker, const struct snapshot *snapshot)
{
    uint64_t known = tracker_get(tracker, SNAPSHOT_DIRECTORY)->known;
    const struct file_entry *directory = file_list_find(&snapshot->files, SNAPSHOT_DIRECTORY);
    if (snapshot->problem)
        return snapshot->problem == ENOENT && !known;
    return !known || !directory || directory->fingerprint == known || snapshot->files.count > 1;
}

static void update_file(struct tracker_file *file, uint64_t fingerprint, uint64_t now_ms)
{
    if (fingerprint != file->current)
        file->changed_ms = now_ms;
    file->current = fingerprint;
    file->was_absent |= !fingerprint;
    if (!file->waiting_ms && (file->current != file->known || file->was_absent))
        file->waiting_ms = file->changed_ms = now_ms;
}

bool tracker_update(struct tracker *tracker, const struct snapshot *snapshot, uint64_t now_ms)
{
    if (!is_trustworthy(tracker, snapshot))
        return false;
    const struct file_list *found = &snapshot->files;
    struct tracker_file *old = tracker->files;
    size_t old_count = tracker->count;
    tracker->files = NULL;
    tracker->count = tracker->capacity = 0;
    for (size_t i = 0, k = 0; i < old_count || k < found->count;) { // merge the two sorted lists
        int order = i == old_count ? 1 : k == found->count ? -1 : strcmp(old[i].name, found->items[k].name);
        struct tracker_file file =
            order <= 0 ? old[i++] : (struct tracker_file){.name = base_copy_text(found->items[k].name)};
        update_file(&file, order >= 0 ? found->items[k++].fingerprint : 0, now_ms);
        if (file.known || file.current)
            *APPEND(tracker->files, tracker->count, tracker->capacity) = file;
        else
            free(file.name);
    }
    free(old);
    return true;
}

// --- readiness ---

uint64_t tracker_ready_ms(const struct tracker *tracker)
{
    uint64_t first_ms = UINT64_MAX, last_ms = 0;
    for (size_t i = 0; i < tracker->count; i++)
        if (tracker->files[i].waiting_ms && !tracker->files[i].is_held)
            first_ms = MIN_OF(first_ms, tracker->files[i].changed_ms);
    if (first_ms == UINT64_MAX)
        return UINT64_MAX;
    for (size_t i = 0; i < tracker->count; i++) {
        const struct tracker_file *file = &tracker->files[i];
        if (file->waiting_ms && !file->is_held &&
            file->changed_ms <= first_ms + MIN_OF(tracker->quiet_ms, (uint64_t)TRACKER_GATHER_MS))
            last_ms = MAX_OF(last_ms, file->changed_ms);
    }
    return last_ms + tracker->quiet_ms;
}

static bool is_quiet(const struct tracker *tracker, const struct tracker_file *file, uint64_t now_ms)
{
    return file->waiting_ms && file->changed_ms + tracker->quiet_ms <= now_ms;
}

// Returns the kind of change of a file that exists. A file that took the place of another counts as changed,
// or as created if the name was absent in between or the trigger ignores changes.
static uint8_t kind_of(const struct tracker *tracker, const struct tracker_file *file)
{
    bool is_replaced = file->was_absent || !snapshot_is_same_file(file->known, file->current);
    bool prefers_create = file->was_absent ? tracker->wanted & DEFINITION_FILE_CREATE
                                           : !(tracker->wanted & DEFINITION_FILE_CHANGE);
    return !file->known || (is_replaced && prefers_create) ? DEFINITION_FILE_CREATE : DEFINITION_FILE_CHANGE;
}

static void report(struct tracker_file *file, uint8_t kind, struct file_list *changes)
{
    file_list_append(changes, file->name, file->current, strcmp(file->name, SNAPSHOT_DIRECTORY) ? kind : 0);
    file->known = file->current;
    file->waiting_ms = 0;
    file->was_absent = file->is_held = false;
}

struct removed { // a known file that is absent now
    uint64_t fingerprint;
    struct tracker_file *file; // borrowed
};

static int compare_fingerprints(const void *a, const void *b)
{
    const struct removed *left = a, *right = b;
    return ORDER_OF(left->fingerprint, right->fingerprint);
}

// Lists the removed files by fingerprint, which a rename does not change. The caller frees the result.
static struct removed *list_removed(const struct tracker *tracker, size_t *ret_count)
{
    struct removed *removed = base_alloc(tracker->count + 1, sizeof *removed);
    size_t count = 0;
    for (size_t i = 0; i < tracker->count; i++)
        if (tracker->files[i].waiting_ms && !tracker->files[i].current)
            removed[count++] = (struct removed){tracker->files[i].known, &tracker->files[i]};
    qsort(removed, count, sizeof *removed, compare_fingerprints);
    *ret_count = count;
    return removed;
}

void tracker_collect(struct tracker *tracker, uint64_t now_ms, struct file_list *changes)
{
    for (size_t i = 0; i < tracker->count; i++) {
        struct tracker_file *file = &tracker->files[i];
        file->is_held = is_quiet(tracker, file, now_ms) && file->current &&
                        !(tracker->wanted & DEFINITION_FILE_WRITE) &&
                        tracker->is_open(tracker->context, file);
    }
    if (now_ms < tracker_ready_ms(tracker))
        return;
    size_t removed_count = 0;
    AUTO_FREE struct removed *removed = list_removed(tracker, &removed_count);
    for (size_t i = 0; i < tracker->count; i++) {
        struct tracker_file *file = &tracker->files[i];
        if (!is_quiet(tracker, file, now_ms) || !file->current || file->is_held)
            continue;
        const struct removed *old = bsearch(&(struct removed){.fingerprint = file->current}, removed,
                                            removed_count, sizeof *removed, compare_fingerprints);
        if (old && old->file->waiting_ms && !file->known) {
            report(old->file, DEFINITION_FILE_MOVE, changes);
            report(file, DEFINITION_FILE_MOVE, changes);
        } else {
            uint8_t kind = kind_of(tracker, file);
            bool is_write = tracker->wanted & DEFINITION_FILE_WRITE &&
                            (!(tracker->wanted & kind) || tracker->is_open(tracker->context, file));
            report(file, is_write ? DEFINITION_FILE_WRITE : kind, changes);
        }
    }
    for (size_t i = 0; i < removed_count; i++)
        if (is_quiet(tracker, removed[i].file, now_ms))
            report(removed[i].file, DEFINITION_FILE_REMOVE, changes);
}

const struct tracker_file *tracker_find_oldest(const struct tracker *tracker)
{
    const struct tracker_file *oldest = NULL;
    for (size_t i = 0; i < tracker->count; i++)
        if (tracker->files[i].waiting_ms && (!oldest || tracker->files[i].waiting_ms < oldest->waiting_ms))
            oldest = &tracker->files[i];
    return oldest;
}
