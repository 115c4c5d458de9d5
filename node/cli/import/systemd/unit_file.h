// unit_file.h - loads a systemd unit as systemd would: the unit file, its template and its drop-ins.
//
// The first matching file on the search path is used. An instance `a@b.timer` without its own file uses
// `a@.timer`. Drop-ins (`NAME.d/*.conf`, also for the template, the prefix `a-.timer` and the unit type) are
// applied in name order; for equal names, the first on the path wins. No running systemd is needed, so this
// works in a chroot and on copied files. Source: systemd.unit(5), systemd.syntax(7).
#ifndef NODE_CLI_IMPORT_SYSTEMD_UNIT_FILE_H
#define NODE_CLI_IMPORT_SYSTEMD_UNIT_FILE_H

#include <sys/types.h>

#include "proto/base/arena.h"

enum { UNIT_FILE_FOLDER_COUNT_MAX = 24 };

// A systemd instance (system or per-user) and its unit search path. All strings are allocated in `arena`,
// which has no size limit.
struct unit_file_manager {
    struct arena *arena;
    // The user of a per-user systemd and their home directory; NULL for the system instance
    const char *user, *home;
    const char *folders[UNIT_FILE_FOLDER_COUNT_MAX];
    size_t folder_count;
    uid_t uid;         // of `user`, or 0
    bool checks_owner; // refuses the files that others control than root, the caller and `user`
};

struct unit_file_setting {
    const char *section, *key, *value;
    bool is_used; // true once the importer has read this setting; unread settings are reported as dropped
    struct unit_file_setting *next;
};

struct unit_file {
    const struct unit_file_manager *manager; // borrowed
    const char *name;                        // full unit name, like "backup@home.timer"
    const char *path;
    bool is_masked;    // the unit file is empty or a link to /dev/null
    size_t size_bytes; // total size of the unit's files, without comments
    // Linked list of the settings in the order that systemd applies them. It omits those that were cleared by
    // a later empty assignment.
    struct unit_file_setting *settings;
};

// Sets the unit search path. As in systemd, $SYSTEMD_UNIT_PATH overrides the default. If not NULL, the
// directory `first` is searched before all others.
void unit_file_set_folders(struct unit_file_manager *manager, const char *first);

// Loads the unit `name`. Returns NULL, or an error message if it is missing, masked or unreadable.
const char *unit_file_load(const struct unit_file_manager *manager, const char *name, struct unit_file *ret);

// Returns the next setting of `key` after `after` (the first if NULL) and marks it as used. Returns NULL at
// the end.
struct unit_file_setting *unit_file_next(struct unit_file *unit, const char *key,
                                         struct unit_file_setting *after);
// Returns the last setting of `key`, which is the effective one for single-valued keys, or NULL. Marks all
// settings of `key` as used.
struct unit_file_setting *unit_file_find(struct unit_file *unit, const char *key);
const char *unit_file_value(struct unit_file *unit, const char *key, const char *fallback);
bool unit_file_is_on(struct unit_file *unit, const char *key);

// Expands specifiers such as %i and %n. Returns NULL if one can be resolved only by a running systemd.
const char *unit_file_expand(const struct unit_file *unit, const char *text);

// Calls `visit` with each path that matches the glob(7) `pattern` in a directory of the search path.
void unit_file_each(const struct unit_file_manager *manager, const char *pattern,
                    void (*visit)(void *context, const char *path), void *context);

#endif
