#include "node/cli/import/systemd/unit_import.h"

#include <errno.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/cli/import/systemd/unit_service.h"
#include "node/cli/import/systemd/unit_timer.h"
#include "node/cli/output/arena_text.h"
#include "node/os/path_owner.h"
#include "proto/base/text.h"

struct timer {
    const char *name;
    const char *link;   // symlink that enables the timer, or NULL if disabled
    bool is_by_package; // enabled by a link that `systemctl disable` does not remove
    bool is_chosen;
};

struct search {
    struct import_result *imported;
    struct unit_file_manager manager;
    bool may_delegate;
    struct timer *timers; // owned
    size_t count, capacity;
    struct buffer to_disable, to_mask; // space-separated timer names
};

// ---- selecting timers ----

static struct timer *get_timer(struct search *search, const char *name)
{
    for (size_t i = 0; i < search->count; i++)
        if (strcmp(search->timers[i].name, name) == 0)
            return &search->timers[i];
    struct timer *timer = APPEND(search->timers, search->count, search->capacity);
    *timer = (struct timer){.name = name};
    return timer;
}

static void record_link(void *context, const char *path)
{
    struct search *search = context;
    struct timer *timer = get_timer(search, strrchr(path, '/') + 1);
    timer->link = path;
    timer->is_by_package |= text_starts_with(path, "/usr/") || text_starts_with(path, "/lib/") ||
                            text_starts_with(path, "/run/") ||
                            (search->manager.user && text_starts_with(path, "/etc/"));
}

static void choose_file(void *context, const char *path)
{
    get_timer(context, strrchr(path, '/') + 1)->is_chosen = true;
}

// Returns true if `folder` holds the units of a per-user systemd. The directory is examined rather than the
// unit file, which is often a symlink to another place.
static bool is_user_unit_dir(struct arena *arena, const char *folder)
{
    AUTO_FREE char *real = realpath(folder, NULL);
    return real && strstr(arena_text_format(arena, "%s/", real), "/systemd/user/");
}

// Selects the timer file `what`, or all timers in that directory, and puts the directory first on the search
// path. Returns NULL, or an error message.
static const char *choose_path(struct search *search, const char *what)
{
    struct arena *arena = search->manager.arena;
    struct stat status;
    if (stat(what, &status) != 0)
        return arena_text_format(arena, "%s: %s", what, strerror(errno));
    if (!S_ISDIR(status.st_mode) && !arena_text_ends_with(what, ".timer"))
        return arena_text_format(
            arena, "%s is not a timer: give the .timer file; its service is looked up in the same directory",
            what);
    const char *path =
        strchr(what, '/') || S_ISDIR(status.st_mode) ? what : arena_text_format(arena, "./%s", what);
    const char *folder = S_ISDIR(status.st_mode)
                             ? path
                             : arena_text_format(arena, "%.*s", (int)(strrchr(path, '/') - path), path);
    if (!search->manager.user && is_user_unit_dir(arena, folder))
        return arena_text_format(
            arena, "%s is a user unit and would run as root; specify its owner with --user NAME", what);
    const struct unit_file_manager alone = {.arena = arena, .folders = {folder}, .folder_count = 1};
    if (S_ISDIR(status.st_mode))
        unit_file_each(&alone, "*.timer", choose_file, search);
    else
        choose_file(search, path);
    unit_file_set_folders(&search->manager, folder);
    search->manager.checks_owner = true;
    search->may_delegate = false;
    return NULL;
}

static const char *choose(struct search *search, const char *what)
{
    struct unit_file unit;
    unit_file_each(&search->manager, "*.wants/*.timer", record_link, search);
    unit_file_each(&search->manager, "*.requires/*.timer", record_link, search);
    for (size_t i = 0; !what && i < search->count; i++) {
        // A load error is reported later, when the timer is imported.
        (void)unit_file_load(&search->manager, search->timers[i].name, &unit);
        search->timers[i].is_chosen = !unit.is_masked;
    }
    if (!what)
        return NULL;
    if (strchr(what, '/') || arena_text_is_among(what, ". .."))
        return choose_path(search, what);
    const char *name = arena_text_ends_with(what, ".timer")
                           ? what
                           : arena_text_format(search->manager.arena, "%s.timer", what);
    const char *why = unit_file_load(&search->manager, name, &unit);
    // Only a path names a file, because another user may have put one into the working directory.
    if (!unit.path && access(what, F_OK) == 0)
        return arena_text_format(search->manager.arena, "%s; for the file here, write ./%s", why, what);
    get_timer(search, name)->is_chosen = true;
    return why;
}

// ---- one timer ----

static void drop_link(void *context, const char *path)
{
    import_result_note_dropped(context, "it also starts %s", strrchr(path, '/') + 1);
}

static const char *set_service(const struct search *search, struct import_result_job *job, const char *name)
{
    struct unit_file service;
    const char *why = unit_file_load(&search->manager, name, &service);
    if (why)
        return why;
    if (unit_file_is_on(&service, "RemainAfterExit"))
        return "because of RemainAfterExit=, the timer started the service only once; a job would run it at "
               "every due time";
    const struct import_result_job before = *job;
    why = unit_service_translate(job, &service);
    unit_file_each(&search->manager, arena_text_format(job->arena, "%s.wants/*", name), drop_link, job);
    unit_file_each(&search->manager, arena_text_format(job->arena, "%s.requires/*", name), drop_link, job);
    if (!search->may_delegate || (!why && job->dropped_count == before.dropped_count))
        return why;
    const char *reason = why ? why : job->last_dropped;
    *job = before;
    import_result_note(job,
                       "the job starts %s through systemd (override with --direct), because katydid cannot "
                       "reproduce the following: %s",
                       name, reason);
    why = unit_file_load(&search->manager, name, &service);
    if (!why)
        unit_service_delegate(job, &service);
    return why;
}

static void note_enablement(struct import_result_job *job, const struct search *search,
                            const struct timer *timer)
{
    if (!timer->link && job->machine->is_local)
        import_result_note(job, "the timer is not enabled on this machine, but the job will run");
    else if (timer->link && !strstr(timer->link, ".target."))
        import_result_note(job, "the timer ran only after another unit had started (%s); the job always runs",
                           timer->link);
    if (search->manager.user)
        import_result_note(
            job,
            "the job also runs while %s is not logged in, and has no login session (no D-Bus or display)",
            search->manager.user);
}

static const char *make_job(const struct search *search, const struct timer *timer, const char *stem,
                            struct import_result_job *job)
{
    struct unit_file unit;
    if (arena_text_ends_with(stem, "@"))
        return "it is a template; name one of its instances, like NAME@INSTANCE.timer";
    const char *why = unit_file_load(&search->manager, timer->name, &unit);
    if (why)
        return why;
    job->source =
        strchr(stem, '@') ? arena_text_format(job->arena, "%s (%s)", timer->name, unit.path) : unit.path;
    job->definition.note = unit_file_expand(&unit, unit_file_value(&unit, "Description", ""));
    const char *service = unit_file_expand(&unit, unit_file_value(&unit, "Unit", "%N.service"));
    note_enablement(job, search, timer);
    unit_timer_set(job, &unit);
    unit_service_report_unused(job, &unit);
    if (!job->definition.trigger_count)
        return "none of its schedules can be converted to a job trigger";
    return service ? set_service(search, job, service) : "Unit= has a specifier that only systemd can expand";
}

static void import_timer(struct search *search, const struct timer *timer)
{
    struct arena *arena = search->manager.arena;
    const char *stem = arena_text_trim(arena, timer->name, strlen(timer->name) - strlen(".timer"));
    struct import_result_job job = import_result_begin(search->imported, timer->name);
    // When importing for another machine, we cannot see which timers are enabled there, so assume that this
    // timer is.
    bool is_elsewhere = job.machine->node && !job.machine->is_local;
    const char *user = search->manager.user;
    const char *hint = arena_text_format(
        arena, "%s%stimer.%s", user ? arena_text_name(arena, user, false) : "", user ? "." : "", stem);
    if (import_result_end(search->imported, &job, hint, make_job(search, timer, stem, &job)) &&
        (timer->link || is_elsewhere))
        buffer_add_format(timer->is_by_package ? &search->to_mask : &search->to_disable, " %s",
                          arena_text_quote(arena, timer->name));
}

// ---- all timers ----

static void advise_disable(struct search *search, const char *verb, const char *undo, struct buffer *names)
{
    const char *list = arena_text_from_buffer(search->manager.arena, names), *user = search->manager.user;
    if (*list)
        import_result_advise(search->imported,
                             "after `katydid apply`, turn off the old timers%s%s or the commands will run "
                             "twice (undo: %s): systemctl%s %s --now%s",
                             user ? ", logged in as " : "",
                             user ? arena_text_format(search->manager.arena, "%s,", user) : "", undo,
                             user ? " --user" : "", verb, list);
}

static int compare_timers(const void *a, const void *b)
{
    return strcmp(((const struct timer *)a)->name, ((const struct timer *)b)->name);
}

static const char *import_timers(struct import_result *imported, const struct unit_import *import,
                                 const struct passwd *entry, const char *what)
{
    const char *home = entry ? arena_text_format(&imported->arena, "%s", entry->pw_dir) : NULL;
    const uid_t uid = entry ? entry->pw_uid : 0;
    struct search search = {
        .imported = imported,
        .manager = {.arena = &imported->arena, .user = import->user, .home = home, .uid = uid},
        .may_delegate = imported->machine.is_local && !import->user && !import->is_direct};
    unit_file_set_folders(&search.manager, NULL);
    const char *why = choose(&search, what);
    if (search.count)
        qsort(search.timers, search.count, sizeof *search.timers, compare_timers);
    for (size_t i = 0; i < search.count && !why; i++)
        if (search.timers[i].is_chosen)
            import_timer(&search, &search.timers[i]);
    if (imported->job_count)
        import_result_advise(imported, "unlike a systemd timer, a job has the same random delay each time "
                                       "and skips a due time while it is still running; if its hour is *, it "
                                       "also runs in the hour that repeats when daylight saving time ends");
    advise_disable(&search, "disable", "enable --now", &search.to_disable);
    advise_disable(&search, "mask", "unmask, then start", &search.to_mask);
    free(search.timers);
    return why;
}

// Imports the selected timers. When root imports a user's timers, the units are read with that user's
// privileges. Otherwise a symlink among the units could copy a secret file into a job that the user can read.
const char *unit_import_timers(struct import_result *imported, const struct unit_import *import,
                               const char *what)
{
    const struct passwd *entry = import->user ? getpwnam(import->user) : NULL;
    if (import->user && !entry)
        return arena_text_format(&imported->arena, "there is no user %s on this machine", import->user);
    if (!entry || geteuid() != 0 || entry->pw_uid == 0)
        return import_timers(imported, import, entry, what);
    const int r = path_owner_become(entry->pw_uid);
    const char *why = r ? strerror(-r) : import_timers(imported, import, getpwnam(import->user), what);
    path_owner_restore();
    return why ? arena_text_format(&imported->arena, "%s (read with the permissions of %s)", why,
                                   import->user)
               : NULL;
}
