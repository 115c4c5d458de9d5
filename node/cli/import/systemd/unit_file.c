#include "node/cli/import/systemd/unit_file.h"

#include <errno.h>
#include <glob.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/calendar/ascii.h"
#include "node/cli/import/systemd/unit_value.h"
#include "node/cli/output/arena_text.h"
#include "node/os/path_owner.h"
#include "proto/base/text.h"

// Maximum lines per unit, not counting comments; Debian's longest have about 100
enum { LINE_COUNT_MAX = 2000 };

static const char NAME_LETTERS[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789:_.@-\\";

// ---- search path ----

static void add_folders(struct unit_file_manager *manager, const char *list)
{
    while (*list && manager->folder_count < UNIT_FILE_FOLDER_COUNT_MAX) {
        int size = (int)strcspn(list, ":"), is_home = *list == '~' && manager->home;
        if (size)
            manager->folders[manager->folder_count++] = arena_text_format(
                manager->arena, "%s%.*s", is_home ? manager->home : "", size - is_home, list + is_home);
        list += size + (list[size] == ':');
    }
}

void unit_file_set_folders(struct unit_file_manager *manager, const char *first)
{
    static const char SYSTEM[] =
        "/etc/systemd/system.control:/run/systemd/system.control:/run/systemd/generator.early:"
        "/etc/systemd/system:/run/systemd/system:/run/systemd/generator:/usr/local/lib/systemd/system:"
        "/usr/lib/systemd/system:/lib/systemd/system:/run/systemd/generator.late";
    static const char USER[] =
        "~/.config/systemd/user:/etc/xdg/systemd/user:/etc/systemd/user:~/.local/share/systemd/user:"
        "/usr/local/lib/systemd/user:/usr/lib/systemd/user";
    const char *given = getenv("SYSTEMD_UNIT_PATH");
    manager->folder_count = 0;
    if (first)
        manager->folders[manager->folder_count++] = first;
    add_folders(manager, given ? given : "");
    if (!given || !*given || given[strlen(given) - 1] == ':')
        add_folders(manager, manager->user ? USER : SYSTEM);
}

// Escapes glob characters in a directory or unit name. Unit names often contain a backslash.
static const char *escape_glob(struct arena *arena, const char *text)
{
    char *out = arena_alloc(arena, 2 * strlen(text) + 1, 1), *end = out;
    for (; *text; *end++ = *text++)
        if (strchr("\\*?[", *text))
            *end++ = '\\';
    return out;
}

static void each_in(struct arena *arena, const char *folder, const char *pattern, glob_t *ret)
{
    *ret = (glob_t){0};
    (void)glob(arena_text_format(arena, "%s/%s", escape_glob(arena, folder), pattern), 0, NULL, ret);
}

void unit_file_each(const struct unit_file_manager *manager, const char *pattern,
                    void (*visit)(void *context, const char *path), void *context)
{
    for (size_t i = 0; i < manager->folder_count; i++) {
        glob_t found;
        each_in(manager->arena, manager->folders[i], pattern, &found);
        for (size_t k = 0; k < found.gl_pathc; k++)
            visit(context, arena_text_format(manager->arena, "%s", found.gl_pathv[k]));
        globfree(&found);
    }
}

static const char *find_path(const struct unit_file_manager *manager, const char *name)
{
    struct stat status;
    for (size_t i = 0; i < manager->folder_count; i++) {
        const char *path = arena_text_format(manager->arena, "%s/%s", manager->folders[i], name);
        if (lstat(path, &status) == 0)
            return path;
    }
    return NULL;
}

// Returns the template of an instance ("a@.timer" for "a@b.timer"), or any other name unchanged.
static const char *template_of(struct arena *arena, const char *name)
{
    const char *at = strchr(name, '@');
    return at ? arena_text_format(arena, "%.*s%s", (int)(at + 1 - name), name, strrchr(name, '.')) : name;
}

// ---- parsing ----

static bool is_timing(const struct unit_file_setting *setting)
{
    return strcmp(setting->section, "Timer") == 0 &&
           (strcmp(setting->key, "OnCalendar") == 0 ||
            (text_starts_with(setting->key, "On") && arena_text_ends_with(setting->key, "Sec")));
}

// Returns true if the empty assignment `empty` (such as "OnCalendar=") clears the setting `earlier`. Normally
// it clears only settings of the same key, but an empty timer, Condition or Assert setting clears all
// settings of that kind. Dependencies are never cleared.
static bool resets(const struct unit_file_setting *empty, const struct unit_file_setting *earlier)
{
    if (arena_text_is_among(empty->key,
                            "Wants Requires Requisite BindsTo Conflicts OnFailure OnSuccess After Before"))
        return false;
    return strcmp(empty->key, earlier->key) == 0 || (is_timing(empty) && is_timing(earlier)) ||
           (text_starts_with(empty->key, "Condition") && text_starts_with(earlier->key, "Condition")) ||
           (text_starts_with(empty->key, "Assert") && text_starts_with(earlier->key, "Assert"));
}

// Returns true if `section` is relevant to this unit. Sections of other unit types are ignored, and [Install]
// matters only to `systemctl enable`.
static bool is_relevant(const struct unit_file *unit, const char *section)
{
    return strcmp(section, "Unit") == 0 ||
           strcmp(section, arena_text_ends_with(unit->name, ".timer") ? "Timer" : "Service") == 0;
}

static void add_setting(struct unit_file *unit, const char *section, const char *line)
{
    struct arena *arena = unit->manager->arena;
    const char *equals = strchr(line, '=');
    if (!equals || !is_relevant(unit, section))
        return;
    struct unit_file_setting *setting = arena_alloc(arena, 1, sizeof *setting), **link = &unit->settings;
    *setting = (struct unit_file_setting){.section = section,
                                          .key = arena_text_trim(arena, line, (size_t)(equals - line)),
                                          .value = arena_text_trim(arena, equals + 1, strlen(equals + 1))};
    while (*link) {
        if (!*setting->value && resets(setting, *link))
            *link = (*link)->next;
        else
            link = &(*link)->next;
    }
    if (*setting->value)
        *link = setting;
}

static bool is_continued(const char *line)
{
    size_t size = strlen(line), count = 0;
    while (count < size && line[size - 1 - count] == '\\')
        count++;
    return count % 2;
}

// Returns the next logical line, joining continuation lines and skipping comments.
static const char *next_line(struct arena *arena, const char **text)
{
    struct buffer joined = {0};
    while (**text) {
        const char *line = arena_text_next_line(arena, text);
        char first = line[strspn(line, " \t")];
        if (first == '#' || first == ';')
            continue;
        buffer_add_text(&joined, line);
        if (!is_continued(line))
            break;
        joined.data[joined.size - 1] = ' ';
    }
    const char *line = arena_text_from_buffer(arena, &joined);
    return arena_text_trim(arena, line, strlen(line));
}

static const char *read_file(struct unit_file *unit, const char *path)
{
    struct arena *arena = unit->manager->arena;
    struct stat status;
    if (stat(path, &status) != 0)
        return arena_text_format(arena, "%s: %s", path, strerror(errno));
    const uid_t other = unit->manager->checks_owner ? path_owner_find_other(path) : 0;
    if (other && other != unit->manager->uid)
        return arena_text_format(arena,
                                 "another user controls %s, and it could run as %s; specify that user "
                                 "with --user NAME, or review it and copy it to a directory of your own",
                                 path, unit->manager->user ? unit->manager->user : "root");
    if (!S_ISREG(status.st_mode)) // reading a pipe could block forever
        return S_ISCHR(status.st_mode) ? NULL : arena_text_format(arena, "%s: not a regular file", path);
    const char *text, *section = "", *why = arena_text_read_file(arena, path, &text);
    if (why)
        return arena_text_format(arena, "%s: %s", path, why);
    text += text_starts_with(text, "\xef\xbb\xbf") ? 3 : 0;
    for (size_t count = 0; *text; count++) {
        const char *line = next_line(arena, &text);
        if (count == LINE_COUNT_MAX)
            return arena_text_format(arena, "%s: more than %d lines", path, LINE_COUNT_MAX);
        if ((unit->size_bytes += strlen(line)) > LIMIT_DEFINITION_SIZE_MAX)
            return arena_text_format(arena, "%s: the unit is too large for a job", path);
        if (*line == '[')
            section = arena_text_trim(arena, line + 1, strcspn(line + 1, "]"));
        else
            add_setting(unit, section, line);
    }
    return NULL;
}

// ---- drop-ins ----

struct drop_ins {
    const char **paths; // sorted by file name; owned
    size_t count, capacity;
};

static void add_drop_in(struct drop_ins *drop_ins, const char *path)
{
    size_t at = 0;
    while (at < drop_ins->count && strcmp(strrchr(drop_ins->paths[at], '/'), strrchr(path, '/')) < 0)
        at++;
    if (at < drop_ins->count && strcmp(strrchr(drop_ins->paths[at], '/'), strrchr(path, '/')) == 0)
        return;
    GROW(drop_ins->paths, drop_ins->count + 1, drop_ins->capacity);
    memmove(&drop_ins->paths[at + 1], &drop_ins->paths[at],
            (drop_ins->count++ - at) * sizeof *drop_ins->paths);
    drop_ins->paths[at] = path;
}

static void find_drop_ins(struct arena *arena, const char *folder, const char *name,
                          struct drop_ins *drop_ins)
{
    glob_t found;
    each_in(arena, arena_text_format(arena, "%s/%s.d", folder, name), "*.conf", &found);
    for (size_t i = 0; i < found.gl_pathc; i++)
        add_drop_in(drop_ins, arena_text_format(arena, "%s", found.gl_pathv[i]));
    globfree(&found);
}

static const char *read_drop_ins(struct unit_file *unit)
{
    const struct unit_file_manager *manager = unit->manager;
    const char *name = unit->name, *type = strrchr(name, '.'), *why = NULL;
    struct arena *arena = manager->arena;
    struct drop_ins drop_ins = {0};
    for (size_t i = 0; i < manager->folder_count; i++) {
        find_drop_ins(arena, manager->folders[i], name, &drop_ins);
        find_drop_ins(arena, manager->folders[i], template_of(arena, name), &drop_ins);
        for (int size = (int)MIN_OF(strcspn(name, "@"), (size_t)(type - name)); size > 1; size--)
            if (name[size - 1] == '-')
                find_drop_ins(arena, manager->folders[i],
                              arena_text_format(arena, "%.*s%s", size, name, type), &drop_ins);
    }
    for (size_t i = 0; i < manager->folder_count; i++)
        find_drop_ins(arena, manager->folders[i], type + 1, &drop_ins);
    for (size_t i = 0; i < drop_ins.count && !why; i++)
        why = read_file(unit, drop_ins.paths[i]);
    free(drop_ins.paths);
    return why;
}

const char *unit_file_load(const struct unit_file_manager *manager, const char *name, struct unit_file *ret)
{
    struct stat status;
    const char *type = strrchr(name, '.');
    *ret = (struct unit_file){.manager = manager, .name = name};
    if (!type || type == name || name[strspn(name, NAME_LETTERS)] || strchr(type, '@'))
        return arena_text_format(manager->arena, "%s is not a valid unit name", name);
    ret->path = find_path(manager, name);
    if (!ret->path)
        ret->path = find_path(manager, template_of(manager->arena, name));
    if (!ret->path)
        return arena_text_format(manager->arena, "there is no %s", name);
    ret->is_masked = stat(ret->path, &status) == 0 && (S_ISCHR(status.st_mode) || status.st_size == 0);
    if (ret->is_masked)
        return arena_text_format(manager->arena, "%s is masked", name);
    const char *why = read_file(ret, ret->path);
    return why ? why : read_drop_ins(ret);
}

// ---- settings ----

struct unit_file_setting *unit_file_next(struct unit_file *unit, const char *key,
                                         struct unit_file_setting *after)
{
    struct unit_file_setting *setting = after ? after->next : unit->settings;
    while (setting && strcmp(setting->key, key) != 0)
        setting = setting->next;
    if (setting)
        setting->is_used = true;
    return setting;
}

struct unit_file_setting *unit_file_find(struct unit_file *unit, const char *key)
{
    struct unit_file_setting *last = NULL;
    for (struct unit_file_setting *setting = NULL; (setting = unit_file_next(unit, key, setting));)
        last = setting;
    return last;
}

const char *unit_file_value(struct unit_file *unit, const char *key, const char *fallback)
{
    const struct unit_file_setting *setting = unit_file_find(unit, key);
    return setting ? setting->value : fallback;
}

bool unit_file_is_on(struct unit_file *unit, const char *key)
{
    return unit_value_is_on(unit_file_value(unit, key, "no"));
}

// ---- specifiers ----

// Reverses the escaping of systemd-escape(1).
static const char *unescape(struct arena *arena, const char *text)
{
    char *out = arena_alloc(arena, strlen(text) + 1, 1), *end = out;
    for (unsigned byte; *text; text++) {
        bool is_code = text_starts_with(text, "\\x") && strspn(text + 2, "0123456789abcdefABCDEF") >= 2 &&
                       sscanf(text + 2, "%2x", &byte) == 1;
        *end++ = is_code ? (char)byte : *text == '-' ? '/' : *text;
        text += is_code ? 3 : 0;
    }
    return out;
}

static const char *name_specifier(const struct unit_file *unit, char letter)
{
    struct arena *arena = unit->manager->arena;
    const char *stem = arena_text_trim(arena, unit->name, (size_t)(strrchr(unit->name, '.') - unit->name));
    const char *prefix = arena_text_trim(arena, stem, strcspn(stem, "@"));
    const char *instance = strchr(stem, '@') ? strchr(stem, '@') + 1 : "";
    const char *final = strrchr(prefix, '-') ? strrchr(prefix, '-') + 1 : prefix;
    const char *path = unescape(arena, *instance ? instance : prefix);
    const char *const values[] = {unit->name,
                                  stem,
                                  prefix,
                                  unescape(arena, prefix),
                                  instance,
                                  unescape(arena, instance),
                                  final,
                                  unescape(arena, final),
                                  arena_text_format(arena, "/%s", path + (*path == '/')),
                                  unit->path};
    static const char LETTERS[] = "nNpPiIjJfy";
    return strchr(LETTERS, letter) ? values[strchr(LETTERS, letter) - LETTERS] : NULL;
}

// Expands a specifier such as %h or %u, whose value depends on whether the system's or a user's systemd runs
// the unit. The service's User= has no effect on it. Returns NULL if the specifier is unknown.
static const char *manager_specifier(const struct unit_file_manager *manager, char letter)
{
    static const char *const PLACES[][3] = {{"S", "/var/lib", "/.local/state"},
                                            {"C", "/var/cache", "/.cache"},
                                            {"L", "/var/log", "/.local/state/log"},
                                            {"E", "/etc", "/.config"}};
    const struct passwd *entry = getpwnam(manager->user ? manager->user : "root");
    for (size_t i = 0; i < COUNT_OF(PLACES); i++)
        if (letter == PLACES[i][0][0])
            return manager->user ? arena_text_format(manager->arena, "%s%s", manager->home, PLACES[i][2])
                                 : PLACES[i][1];
    if (letter == 'u' || letter == 'T' || letter == 'V')
        return letter == 'T' ? "/tmp" : letter == 'V' ? "/var/tmp" : manager->user ? manager->user : "root";
    if (entry && letter == 'h')
        return arena_text_format(manager->arena, "%s", entry->pw_dir);
    if (letter == 't' && !manager->user)
        return "/run";
    if (entry && (letter == 't' || letter == 'U'))
        return arena_text_format(manager->arena, "%s%u", letter == 't' ? "/run/user/" : "",
                                 (unsigned)entry->pw_uid);
    return NULL;
}

static const char *resolve_specifier(const struct unit_file *unit, char letter)
{
    char host[256] = "";
    if ((letter == 'H' || letter == 'l') && gethostname(host, sizeof host - 1) == 0)
        return arena_text_trim(unit->manager->arena, host, strcspn(host, letter == 'l' ? "." : ""));
    const char *value = name_specifier(unit, letter);
    return value ? value : manager_specifier(unit->manager, letter);
}

const char *unit_file_expand(const struct unit_file *unit, const char *text)
{
    struct buffer out = {0};
    bool is_resolved = true;
    for (; *text; text++) {
        if (*text != '%' || !(ascii_is_letter(text[1]) || ascii_is_digit(text[1]))) {
            buffer_add_u8(&out, (uint8_t)*text);
            text += text_starts_with(text, "%%");
            continue;
        }
        const char *value = resolve_specifier(unit, *++text);
        buffer_add_text(&out, value ? value : "");
        is_resolved &= value != NULL;
    }
    const char *expanded = arena_text_from_buffer(unit->manager->arena, &out);
    return is_resolved ? expanded : NULL;
}
