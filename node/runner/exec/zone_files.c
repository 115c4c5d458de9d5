#include "node/runner/exec/zone_files.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/calendar/zone_link.h"
#include "node/os/file.h"
#include "node/os/zone_source.h"
#include "proto/base/sorted_array.h"
#include "proto/record/definition.h"

void zone_files_init(struct zone_files *files)
{
    *files = (struct zone_files){
        .folder = zone_source_folder(), .local = ZONE_SOURCE_LOCAL_FILE, .local_rule = ZONE_SOURCE_RULE_FILE};
}

static void free_item(struct zone_file *item)
{
    buffer_deinit(&item->bytes);
    zone_free(item->zone);
    free(item);
}

void zone_files_deinit(struct zone_files *files)
{
    for (size_t i = 0; i < files->count; i++)
        free_item(files->items[i]);
    free(files->items);
    *files = (struct zone_files){0};
}

// Returns true if the symbolic link for the local time zone (/etc/localtime) is missing or points to UTC. Its
// target need not exist, since the machine may have no zone data installed.
static bool local_is_utc(const char *local)
{
    char name[FRAME_NAME_SIZE];
    int error = zone_source_read_link(local, name, sizeof name);
    return error ? error == -ENOENT : zone_link_is_utc(name);
}

static void add_local(const struct zone_files *files, struct buffer *out)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    const char *rule = zone_source_load_rule(files->local_rule, &text);
    if (*rule && !zone_link_is_utc(rule))
        (void)zone_add_rule_file(rule, out);
    else if (*rule || local_is_utc(files->local))
        buffer_add(out, zone_utc_file().data, zone_utc_file().size);
}

// Appends the start of tzdata.zi, whose first line holds the zone data version.
static void read_version(const char *folder, struct buffer *out)
{
    char path[PATH_MAX], line[64];
    snprintf(path, sizeof path, "%s/tzdata.zi", folder);
    buffer_add_text(out, file_read_text(AT_FDCWD, path, O_NONBLOCK, line, sizeof line));
}

static void load(const struct zone_files *files, const char *name, struct buffer *out)
{
    if (strcmp(name, FRAME_ZONE_VERSION) == 0)
        read_version(files->folder, out);
    else if (strcmp(name, "local") != 0)
        (void)zone_source_load(files->folder, name, out);
    else if (zone_source_read(files->local, out) != 0 && access(files->local, R_OK) != 0)
        add_local(files, out);
}

// Rereads a zone file and returns true if its contents changed. An unreadable file counts as empty.
static bool refresh(const struct zone_files *files, struct zone_file *item)
{
    struct buffer bytes = {0};
    load(files, item->name, &bytes);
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

// Evicts the oldest rule or unknown name. Installed zones stay if possible, so that their updates are
// noticed.
static void evict(struct zone_files *files)
{
    size_t at = 0;
    while (at + 1 < files->count && files->items[at]->bytes.size &&
           !definition_zone_rule(files->items[at]->name))
        at++;
    free_item(files->items[at]);
    SORTED_REMOVE(files->items, files->count, at);
}

struct zone_file *zone_files_get(struct zone_files *files, const char *name)
{
    for (size_t i = 0; i < files->count; i++)
        if (strcmp(files->items[i]->name, name) == 0)
            return files->items[i];
    if (!(zone_source_is_name(name) || definition_zone_rule(name)) || strlen(name) >= FRAME_NAME_SIZE)
        return NULL;
    if (files->count == ZONE_FILES_COUNT_MAX)
        evict(files);
    GROW(files->items, files->count + 1, files->capacity);
    struct zone_file *item = base_alloc(1, sizeof *item);
    strcpy(item->name, name);
    // Ignore the result, because the first load of a file does not count as a change.
    (void)refresh(files, item);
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
