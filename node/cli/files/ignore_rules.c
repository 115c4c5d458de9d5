#include "node/cli/files/ignore_rules.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/cli/command.h"
#include "node/cli/files/safe_path.h"
#include "node/cli/keys/sudo_caller.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/output/print.h"
#include "node/os/file.h"
#include "proto/base/text.h"

enum { FILE_SIZE_MAX = 1024 * 1024 };

struct ignore_rule {
    const struct ignore_rule *older;
    const char *globs, *end; // one for each component, each with its NUL
    size_t base;             // length of the path of the rule's folder
    bool is_negated, is_anchored, needs_folder;
};

static void split(char *path)
{
    while ((path = strchr(path, '/')))
        *path++ = '\0';
}

static void add_rule(struct ignore_list *list, const char *line, struct arena *arena)
{
    struct ignore_rule rule = {.older = list->newest, .base = list->folder.size, .is_negated = *line == '!'};
    size_t size = 0; // without trailing spaces, unless they are escaped
    line += rule.is_negated;
    for (size_t at = 0; line[at]; at++) {
        if (line[at] == ' ')
            continue;
        at += line[at] == '\\' && line[at + 1];
        size = at + 1;
    }
    rule.needs_folder = size && line[size - 1] == '/';
    size -= rule.needs_folder;
    if (!size)
        return;
    char *globs = memcpy(arena_alloc(arena, size + 1, 1), line, size);
    rule.is_anchored = strchr(globs, '/');
    rule.globs = globs + (*globs == '/');
    rule.end = globs + size + 1;
    split(globs);
    list->newest = arena_keep(arena, &rule, sizeof rule);
}

void ignore_add(struct ignore_rules *rules, enum ignore_origin origin, const char *lines)
{
    while (lines && *lines) {
        const char *line = arena_text_next_line(rules->arena, &lines);
        if (origin == IGNORE_OPTION || (*line != '#' && !(*line == '!' && rules->only_excludes)))
            add_rule(&rules->lists[origin], line, rules->arena);
    }
}

static const char *path_of(const struct ignore_list *list)
{
    return list->folder.size ? (const char *)list->folder.data : "";
}

void ignore_enter(struct ignore_rules *rules, const char *name)
{
    for (struct ignore_list *list = rules->lists; list <= rules->lists + rules->last; list++)
        if (list->newest)
            list->folder = bytes_of_text(arena_text_format(rules->arena, "%s%s/", path_of(list), name));
}

// Like git, this follows no link to an ignore file. Git then ignores nothing by it, but a linked
// .katydidignore is an error.
static int read_file(struct ignore_rules *rules, enum ignore_origin origin, int folder, const char *name)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    struct stat status;
    if (origin > rules->last || fstatat(folder, name, &status, AT_SYMLINK_NOFOLLOW) != 0)
        return 0;
    if (!S_ISREG(status.st_mode))
        return origin == IGNORE_OWN && S_ISLNK(status.st_mode) ? -ELOOP : 0;
    CLEANUP(file_close_fd) int fd = openat(folder, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    RETURN_IF_ERROR(fd < 0 ? -errno : file_read(fd, FILE_SIZE_MAX, &text));
    if (text.size > FILE_SIZE_MAX)
        return -EFBIG;
    buffer_add_u8(&text, 0);
    const char *lines = (const char *)text.data;
    ignore_add(rules, origin, lines + (text_starts_with(lines, "\xEF\xBB\xBF") ? 3 : 0)); // byte order mark
    return 0;
}

struct users_file {    // the last answer of git, because one `apply` can attach from a checkout thousands of
                       // times
    const char *setup; // shell commands that select the user
    struct stat checkout;
    char *path; // owned and real, or NULL
};

// Only git knows all the places that can set the file, and some depend on the checkout. A checkout can come
// from a node, so git must use none of its settings. Its owner can make git wait, hence the deadline.
static char *find_users_file(int folder, const char *setup, struct arena *arena)
{
    char path[PATH_MAX] = "";
    CLEANUP(file_close_fd) int inherited = dup(folder);
    FILE *git = popen(
        arena_text_format(
            arena,
            "exec </dev/null 2>/dev/null; cd /; %s $(command -v timeout >/dev/null && echo timeout 10) "
            "git --git-dir=/proc/self/fd/%d/.git config --global "
            "--includes --path core.excludesFile || "
            "git config --path core.excludesFile || echo \"${XDG_CONFIG_HOME:-$HOME/.config}/git/ignore\"",
            setup, inherited),
        "re");
    if (git) {
        path[fgets(path, sizeof path, git) ? strcspn(path, "\n") : 0] = '\0';
        pclose(git);
    }
    return realpath(path, NULL);
}

static int read_users_file(struct ignore_rules *rules, int folder, struct users_file *file)
{
    struct stat checkout;
    if (fstat(folder, &checkout) != 0)
        return -errno;
    if (checkout.st_dev != file->checkout.st_dev || checkout.st_ino != file->checkout.st_ino) {
        free(file->path);
        file->path = find_users_file(folder, file->setup, rules->arena);
        file->checkout = checkout;
    }
    return file->path ? read_file(rules, IGNORE_GIT, folder, file->path) : 0;
}

// Returns the folder with the checkout's settings. In a submodule or worktree, .git is a file that names the
// folder. Worktrees share the rules of their repository (gitrepository-layout(5)).
static const char *find_repository(int folder, struct arena *arena)
{
    char text[PATH_MAX];
    text[strcspn(file_read_text(folder, ".git", O_NONBLOCK, text, sizeof text), "\r\n")] = '\0';
    const char *named = text_after(text, "gitdir: "), *git = named ? named : ".git";
    const bool is_worktree = file_exists(folder, arena_text_format(arena, "%s/commondir", git));
    return arena_text_format(arena, "%s/%s", git, is_worktree ? "../../" : "");
}

// Returns true if the checkout names another file for its rules. Reading that would let a node test guesses
// at any private file.
static bool names_other_file(int folder, const char *repository, struct arena *arena)
{
    enum { CONFIG_SIZE_MAX = 64 * 1024 };
    AUTO_FREE char *text = base_alloc(CONFIG_SIZE_MAX, 1);
    struct stat status;
    if (fstatat(folder, arena_text_format(arena, "%sinfo/exclude", repository), &status,
                AT_SYMLINK_NOFOLLOW) == 0 &&
        S_ISLNK(status.st_mode))
        return true;
    const char *config = arena_text_format(arena, "%sconfig", repository);
    return strcasestr(file_read_text(folder, config, O_NONBLOCK | O_NOFOLLOW, text, CONFIG_SIZE_MAX),
                      "excludesfile") != NULL;
}

static int read_checkout(struct ignore_rules *rules, int folder)
{
    static struct users_file own = {.setup = ""},
                             callers = {
                                 .setup =
                                     "export HOME=\"$(getent passwd -- \"$SUDO_USER\" | cut -d: -f6)\";"};
    const char *repository = find_repository(folder, rules->arena);
    if (names_other_file(folder, repository, rules->arena)) {
        print_notice("a git checkout has its own core.excludesFile, or a link as .git/info/exclude, and "
                     "katydid follows neither; "
                     "make .git/info/exclude a file with those rules and unset the setting, or use "
                     "--attach-ignored with --exclude");
        return -ENOTSUP;
    }
    RETURN_IF_ERROR(read_users_file(rules, folder, &own));
    if (sudo_find_caller())
        RETURN_IF_ERROR(read_users_file(rules, folder, &callers));
    return read_file(rules, IGNORE_GIT, folder,
                     arena_text_format(rules->arena, "%sinfo/exclude", repository));
}

int ignore_read(struct ignore_rules *rules, int folder)
{
    struct stat git;
    rules->only_excludes = safe_path_is_drop_folder(folder);
    if (rules->last != IGNORE_OPTION && fstatat(folder, ".git", &git, 0) == 0) {
        if (!rules->only_excludes) {
            rules->is_private_checkout = !(git.st_mode & (S_IRGRP | S_IROTH));
            rules->lists[IGNORE_GIT].newest = NULL; // a submodule inherits nothing
        }
        if (rules->last == IGNORE_GIT)
            RETURN_IF_ERROR(read_checkout(rules, folder));
    }
    RETURN_IF_ERROR(read_file(rules, IGNORE_GIT, folder, ".gitignore"));
    return read_file(rules, IGNORE_OWN, folder, ".katydidignore");
}

// Returns true if `name` marks the folder as the top of a project. In a folder like /tmp, that of a user
// other than `owner`, this one and the caller of sudo does not.
static bool starts_project(int folder, const char *name, uid_t owner)
{
    const struct sudo_caller *caller = sudo_find_caller();
    struct stat status;
    return fstatat(folder, name, &status, AT_SYMLINK_NOFOLLOW) == 0 &&
           (!S_ISLNK(status.st_mode) || strcmp(name, ".git") == 0) &&
           (!safe_path_is_drop_folder(folder) || status.st_uid == owner || status.st_uid == geteuid() ||
            (caller && status.st_uid == caller->user));
}

int ignore_read_parents(struct ignore_rules *rules, const char *path)
{
    AUTO_FREE char *real = rules->last == IGNORE_OPTION ? NULL : realpath(path, NULL);
    struct ignore_rules outer = {.arena = rules->arena, .last = rules->last};
    struct stat status;
    bool is_inside = false, is_doubtful = false;
    if (!real || stat(real, &status) != 0)
        return 0; // whoever opens the path reports that
    for (const char *slash = real; slash; slash = strchr(slash + 1, '/')) {
        const char *parent = arena_text(rules->arena, bytes_of(real, (size_t)(slash + 1 - real)));
        const char *name = arena_text(rules->arena, bytes_of(slash + 1, strcspn(slash + 1, "/")));
        CLEANUP(file_close_fd) int folder = open(parent, O_PATH | O_CLOEXEC);
        is_inside |= starts_project(folder, ".git", status.st_uid) ||
                     starts_project(folder, ".katydidignore", status.st_uid);
        if (is_inside)
            RETURN_IF_ERROR(ignore_read(&outer, folder));
        const enum ignore_origin origin = ignore_match(&outer, name, true);
        is_doubtful |= outer.only_excludes;
        if (origin != IGNORE_ORIGIN_COUNT && !is_doubtful) {
            outer.lists[origin].newest = NULL; // as with `git add --force`; *.js could leave nothing of dist
            outer.is_forced = S_ISDIR(status.st_mode);
        }
        ignore_enter(&outer, name);
    }
    outer.lists[IGNORE_OPTION] = rules->lists[IGNORE_OPTION];
    *rules = outer;
    return 0;
}

static const char *next(const char *component)
{
    return component + strlen(component) + 1;
}

// Only the last "**" is tried again, so the time is never exponential (Cox, "Glob Matching Can Be Simple And
// Fast Too", 2017).
static bool matches_path(const struct ignore_rule *rule, const char *name, const char *end)
{
    const char *glob = rule->globs, *retry_glob = NULL, *retry_name = NULL;
    while (name < end) {
        if (glob < rule->end && text_starts_with(glob, "**") && !glob[strspn(glob, "*")]) {
            retry_glob = glob = next(glob);
            retry_name = name;
        } else if (glob < rule->end && fnmatch(glob, name, 0) == 0) {
            glob = next(glob);
            name = next(name);
        } else if (retry_glob) {
            glob = retry_glob;
            name = retry_name = next(retry_name);
        } else {
            return false;
        }
    }
    return glob == rule->end;
}

static const struct ignore_rule *find_rule(const struct ignore_list *list, const char *name, bool is_folder)
{
    if (!list->newest)
        return NULL;
    AUTO_FREE char *path = base_alloc(list->folder.size + strlen(name) + 1, 1);
    const char *end = stpcpy(stpcpy(path, path_of(list)), name) + 1;
    split(path);
    for (const struct ignore_rule *rule = list->newest; rule; rule = rule->older)
        if ((is_folder || !rule->needs_folder) &&
            (rule->is_anchored ? matches_path(rule, path + rule->base, end)
                               : fnmatch(rule->globs, name, 0) == 0))
            return rule;
    return NULL;
}

enum ignore_origin ignore_match(const struct ignore_rules *rules, const char *name, bool is_folder)
{
    for (enum ignore_origin origin = IGNORE_OPTION; origin <= rules->last; origin++) {
        if (origin == IGNORE_GIT && strcmp(name, ".git") == 0)
            return origin;
        const struct ignore_rule *rule = find_rule(&rules->lists[origin], name, is_folder);
        if (rule)
            return rule->is_negated ? IGNORE_ORIGIN_COUNT : origin;
    }
    return IGNORE_ORIGIN_COUNT;
}
