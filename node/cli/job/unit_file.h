// unit_file.h - a unit of systemd as its manager would see it: the file, its template, its drop-ins.
//
// The first folder of the search path that has a file of the name gives it; an instance `a@b.timer` that has
// none takes `a@.timer`. Drop-ins (`NAME.d/*.conf`, also of the template, of `a-.timer` and of the type)
// follow in the order of their names, and of equal names the first on the path counts. Nothing is asked of a
// running systemd, so this works in a chroot and on files from elsewhere. Source: systemd.unit(5),
// systemd.syntax(7).
#ifndef NODE_CLI_JOB_UNIT_FILE_H
#define NODE_CLI_JOB_UNIT_FILE_H

#include "proto/arena.h"

enum { UNIT_FILE_FOLDER_COUNT_MAX = 24 };

// A manager: that of the system or of a user. All texts live in `arena`, which has no ceiling.
struct unit_file_manager {
    struct arena *arena;
    const char *user, *home; // NULL: the system's
    const char *folders[UNIT_FILE_FOLDER_COUNT_MAX];
    size_t folder_count;
};

struct unit_file_setting {
    const char *section, *key, *value;
    bool is_used; // somebody has looked at it: what is left at the end is not carried over
    struct unit_file_setting *next;
};

struct unit_file {
    const struct unit_file_manager *manager; // borrowed
    const char *name;                        // "backup@home.timer"
    const char *path;
    size_t size_bytes; // of all its files, without comments
    struct unit_file_setting
        *settings; // in the order in which they count, less those that an empty value took back
};

// The folders where it looks; $SYSTEMD_UNIT_PATH replaces them as it does for systemd. `first`: NULL, or one
// before all.
void unit_file_set_folders(struct unit_file_manager *manager, const char *first);

// NULL, or why there is none: missing, masked, unreadable.
const char *unit_file_load(const struct unit_file_manager *manager, const char *name, struct unit_file *ret);

// The next setting of this key behind `after` (NULL: the first), now used; NULL: no more.
struct unit_file_setting *unit_file_next(struct unit_file *unit, const char *key,
                                         struct unit_file_setting *after);
// The last one, which counts where a key has one value; NULL: none. All of the key are used now.
struct unit_file_setting *unit_file_find(struct unit_file *unit, const char *key);
const char *unit_file_value(struct unit_file *unit, const char *key, const char *fallback);
bool unit_file_is_on(struct unit_file *unit, const char *key);

// With %i, %n and their like put in. NULL: it has one that only the running system knows.
const char *unit_file_expand(const struct unit_file *unit, const char *text);

// Calls `visit` with the path of each entry whose name fits `pattern` (glob(7), below the folders of the
// path).
void unit_file_each(const struct unit_file_manager *manager, const char *pattern,
                    void (*visit)(void *context, const char *path), void *context);

#endif
