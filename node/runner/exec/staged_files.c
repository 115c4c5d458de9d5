#include "node/runner/exec/staged_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/os/path_owner.h"
#include "node/os/process_log.h"
#include "node/runner/exec/overlay_mount.h"
#include "node/runner/sandbox/network_child_supervisor.h"

#define FOLDER "files"
#define LOWER  FOLDER "/lower" // only root can enter it; see overlay_mount.h

enum {
    // Helpers at a time and per user
    HELPER_COUNT = 4,           // for unpacking the files of one key from one source, and for removing
    UPSTREAM_HELPER_COUNT = 32, // for the upstream files of one key from all sources

    REPEAT_MS = 900,        // a problem is also the answer for this long after it was first given
    MISSING_MS = 20 * 1000, // files that no node has may still be on their way to the replicas
    RETRY_BYTES_PER_MS = 1000,
    RESTORE_MS = 1000, // a run keeps its slot for this long, or each task of a batch would lose its turn

    // After this many slow mounts in a row, runs get copies for a while.
    SLOW_MOUNT_COUNT = 2,
    SLOW_MOUNT_MS = 50,
    MOUNT_PAUSE_MS = 3600 * 1000,

    // How long a copy is kept after a run last asked for it
    OBSOLETE_MS = 10 * 1000,
    PREPARED_MS = 60 * 1000, // even on a full disk
    INCOMPLETE_MS = 10 * 60 * 1000,
    COMPLETE_MS = 8 * 24 * 3600 * 1000,
};

struct staged_copy {
    struct run_id id;
    enum copy_state { // a run prefers the later ones
        COPY_DISCARDED,
        COPY_UNMOUNTED, // the changes of an overlay
        COPY_INCOMPLETE,
        COPY_CHANGED,
        COPY_FRESH,
        COPY_USED,
        COPY_OVERLAY,
    } state;
    bool is_lower;           // it is in LOWER
    struct staged_wish wish; // the latest
    struct hash definition;  // the job's current one at that time
    struct hash fingerprint;
    struct files_helper helper;
    uid_t user;            // of the helper
    struct reason problem; // of the last try
    uint64_t pause_ms;     // before the next try, so that one which fails late does not wear the disk out
    uint64_t wanted_ms, answered_ms, missing_ms, remove_ms, restore_ms; // monotonic, or 0
};

struct copy_name {
    char text[sizeof LOWER "//" + 4 * sizeof(struct run_id)];
};

static struct copy_name name_in(const char *folder, const struct run_id *id)
{
    struct copy_name name;
    hex_encode(id->b, sizeof id->b, stpcpy(stpcpy(name.text, folder), "/"));
    return name;
}

static struct copy_name name_of(const struct run_id *id)
{
    return name_in(FOLDER, id);
}

static struct copy_name place_of(const struct staged_copy *copy)
{
    return name_in(copy->is_lower ? LOWER : FOLDER, &copy->id);
}

static int move(const struct staged_files *staged, const struct run_id *id, const char *from, const char *to)
{
    return renameat(staged->directory, name_in(from, id).text, staged->directory, name_in(to, id).text) == 0
               ? 0
               : -errno;
}

static struct staged_path folder_of(const struct staged_files *staged, struct copy_name name)
{
    struct staged_path path = {""};
    char link[32];
    snprintf(link, sizeof link, "/proc/self/fd/%d", staged->directory);
    const ssize_t size =
        readlink(link, path.text, sizeof path.text - sizeof(struct copy_name) - sizeof "/" FILES_TREE);
    if (size > 0)
        snprintf(path.text + size, sizeof(struct copy_name) + 1, "/%s", name.text);
    return path;
}

struct staged_path staged_path(const struct staged_files *staged, const struct run_id *copy)
{
    if (run_id_equal(copy, &(struct run_id){{0}}))
        return (struct staged_path){""};
    struct staged_path path = folder_of(staged, name_of(copy));
    memcpy(path.text + strlen(path.text), "/" FILES_TREE, sizeof "/" FILES_TREE);
    return path;
}

static struct staged_copy *add_copy(struct staged_files *staged, struct staged_copy copy)
{
    *APPEND(staged->items, staged->count, staged->capacity) = copy;
    return &staged->items[staged->count - 1];
}

static bool has_served(const struct staged_copy *copy)
{
    return copy->state == COPY_USED || copy->state == COPY_CHANGED;
}

// Returns true if a command uses the copy or an overlay of it.
static bool is_in_use(const struct staged_files *staged, const struct staged_copy *copy)
{
    for (size_t i = 0; copy->is_lower && i < staged->count; i++) {
        const struct staged_copy *other = &staged->items[i];
        if (memcmp(&other->id, &copy->id, RUN_ID_SIZE / 2) == 0 &&
            (other->state == COPY_OVERLAY || staged->is_in_use(staged->context, &other->id)))
            return true;
    }
    return staged->is_in_use(staged->context, &copy->id);
}

static size_t count_removers(const struct staged_files *staged, uid_t user)
{
    size_t count = 0;
    for (size_t i = 0; i < staged->count; i++) {
        const struct staged_copy *copy = &staged->items[i];
        count += copy->helper.child && copy->user == user && copy->state == COPY_DISCARDED;
    }
    return count;
}

// Returns true if another helper may unpack for `wish`. A user can hold up its own helpers, a key can name
// files that arrive slowly, and a node can serve them slowly, so each has its own count.
static bool may_unpack(const struct staged_files *staged, uid_t user, const struct staged_wish *wish)
{
    size_t count = 0, upstream_count = 0;
    for (size_t i = 0; i < staged->count; i++) {
        const struct staged_copy *copy = &staged->items[i];
        if (!copy->helper.child || copy->user != user || copy->state == COPY_DISCARDED ||
            !node_id_equal(&wish->signer, &copy->wish.signer))
            continue;
        count += hash_equal(&wish->source, &copy->wish.source);
        upstream_count += !hash_is_zero(&copy->wish.source);
    }
    return count < HELPER_COUNT && (hash_is_zero(&wish->source) || upstream_count < UPSTREAM_HELPER_COUNT);
}

static void start_helper(struct staged_files *staged, struct staged_copy *copy, const struct account *user,
                         const struct files_task *sources)
{
    CLEANUP(files_task_deinit) struct files_task task = {0};
    if (copy->is_lower)
        files_task_add(&task, "hidden");
    files_task_add(&task, sources ? "stage" : "clear");
    files_task_add(&task, folder_of(staged, place_of(copy)).text);
    if (sources) {
        buffer_add(&task.words, sources->words.data, sources->words.size);
        buffer_add(&task.grants, sources->grants.data, sources->grants.size);
    }
    copy->user = user->user;
    files_helper_start(&copy->helper, &staged->launcher, copy->is_lower ? &(struct account){0} : user, &task);
}

// --- reclaiming ---

static struct hash definition_of(const struct staged_files *staged, const struct staged_wish *wish)
{
    const struct rollback_entry *job = rollback_find(staged->jobs, wish->namespace_name, wish->name);
    return job && job->deleted.incarnation < job->definition.incarnation ? job->definition.by.id
                                                                         : (struct hash){{0}};
}

static bool is_prepared(const struct staged_files *staged, const struct staged_copy *copy, uint64_t now_ms)
{
    const struct hash current = definition_of(staged, &copy->wish);
    return copy->wish.is_prepared && now_ms < copy->wanted_ms + PREPARED_MS &&
           hash_equal(&current, &copy->wish.version);
}

static bool has_expired(const struct staged_files *staged, const struct staged_copy *copy, uint64_t now_ms)
{
    if (copy->state == COPY_OVERLAY) // its start was put off
        return now_ms >= copy->wanted_ms + OBSOLETE_MS && !is_prepared(staged, copy, now_ms);
    const struct hash definition = definition_of(staged, &copy->wish);
    if (!hash_equal(&definition, &copy->definition) || (has_served(copy) && copy->wish.is_single_use))
        return now_ms >= copy->wanted_ms + OBSOLETE_MS;
    return now_ms >= copy->wanted_ms + (copy->state == COPY_INCOMPLETE ? INCOMPLETE_MS : COMPLETE_MS);
}

// Discards the idle copy that was wanted longest ago. Returns false if no space is going to be freed.
static bool make_space(struct staged_files *staged, uint64_t now_ms)
{
    struct staged_copy *oldest = NULL;
    for (size_t i = 0; i < staged->count; i++) {
        struct staged_copy *copy = &staged->items[i];
        assert(copy);
        if (copy->state == COPY_DISCARDED && copy->helper.child)
            return true;
        const bool is_idle = has_served(copy) || (copy->state == COPY_DISCARDED && !copy->remove_ms) ||
                             (copy->state == COPY_FRESH && now_ms >= copy->wanted_ms + OBSOLETE_MS);
        if (is_idle && (!oldest || copy->wanted_ms < oldest->wanted_ms) && !is_in_use(staged, copy) &&
            !is_prepared(staged, copy, now_ms))
            oldest = copy;
    }
    if (oldest)
        oldest->state = COPY_DISCARDED;
    return oldest != NULL;
}

static bool is_empty(int directory, const char *folder)
{
    const int fd = openat(directory, folder, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *entries = fd < 0 ? NULL : fdopendir(fd);
    if (!entries)
        return false;
    size_t count = 0;
    while (count <= 2 && readdir(entries))
        count++;
    closedir(entries);
    return count == 2; // "." and ".."
}

// Takes a folder from its user, unless it has contents. Root must not delete those: the user may have moved
// other users' files there.
static bool take_if_empty(int directory, const char *folder, const struct stat *status)
{
    if (!is_empty(directory, folder) || fchownat(directory, folder, 0, 0, AT_SYMLINK_NOFOLLOW) != 0)
        return false;
    if (fchmodat(directory, folder, 0700, 0) == 0 && is_empty(directory, folder))
        return true;
    (void)!fchownat(directory, folder, status->st_uid, status->st_gid, AT_SYMLINK_NOFOLLOW);
    return false;
}

// Moves a user's former folder into a new one, which a helper then clears. Removing the folder frees every
// name that the user has looked up in it, so the runner must not do that itself. Returns false on failure.
static bool wrap_for_removal(const struct staged_files *staged, struct staged_copy *copy)
{
    struct staged_copy wrapper = {.state = COPY_DISCARDED};
    randombytes_buf(&wrapper.id, sizeof wrapper.id);
    if (mkdirat(staged->directory, place_of(&wrapper).text, 0700) != 0)
        return false;
    if (move(staged, &copy->id, copy->is_lower ? LOWER : FOLDER, place_of(&wrapper).text) != 0) {
        (void)unlinkat(staged->directory, place_of(&wrapper).text, AT_REMOVEDIR);
        return false;
    }
    *copy = wrapper;
    return true;
}

// Takes the next step in removing a discarded copy. Returns true if it is gone.
static bool remove_copy(struct staged_files *staged, struct staged_copy *copy, uint64_t now_ms)
{
    struct stat status;
    overlay_unmount(staged->directory, place_of(copy).text);
    if (fstatat(staged->directory, place_of(copy).text, &status, AT_SYMLINK_NOFOLLOW) != 0)
        return true;
    const bool is_own = status.st_uid == geteuid(), was_cleared = copy->remove_ms != 0;
    if (!is_own && was_cleared && take_if_empty(staged->directory, place_of(copy).text, &status) &&
        wrap_for_removal(staged, copy))
        return remove_copy(staged, copy, now_ms);
    if ((is_own || was_cleared) && unlinkat(staged->directory, place_of(copy).text, AT_REMOVEDIR) == 0)
        return true;
    if (now_ms < copy->remove_ms || count_removers(staged, status.st_uid) >= HELPER_COUNT)
        return false;
    if (was_cleared)
        process_log(EFFECT_WARNING, "cannot remove %s as its owner; remove it by hand",
                    folder_of(staged, place_of(copy)).text);
    copy->remove_ms = now_ms + INCOMPLETE_MS;
    start_helper(staged, copy, &(struct account){.user = status.st_uid, .group = status.st_gid}, NULL);
    return false;
}

static void remove_discarded(struct staged_files *staged, uint64_t now_ms)
{
    for (size_t i = staged->count; i-- > 0;) {
        struct staged_copy *copy = &staged->items[i];
        if (copy->state == COPY_DISCARDED && !copy->helper.child && !is_in_use(staged, copy) &&
            remove_copy(staged, copy, now_ms))
            *copy = staged->items[--staged->count];
    }
}

// Moves the changes of all past overlays into one folder, so that one helper removes them.
static void discard_unmounted(struct staged_files *staged)
{
    const struct staged_copy *first = NULL;
    for (size_t i = 0; i < staged->count; i++) {
        struct staged_copy *copy = &staged->items[i];
        if (copy->state != COPY_UNMOUNTED)
            continue;
        copy->state = COPY_DISCARDED;
        if (first)
            (void)move(staged, &copy->id, FOLDER, name_of(&first->id).text);
        else
            first = copy;
    }
}

// Notes that the lower copies of all overlays are still wanted. There are few overlays, but a key can ask for
// many copies.
static void renew_lower(struct staged_files *staged, uint64_t now_ms)
{
    for (size_t i = 0; i < staged->count; i++) {
        const struct staged_copy *user = &staged->items[i];
        if (user->state != COPY_OVERLAY && !staged->is_in_use(staged->context, &user->id))
            continue;
        for (struct staged_copy *copy = staged->items; copy < staged->items + staged->count; copy++)
            if (copy->is_lower && memcmp(&copy->id, &user->id, RUN_ID_SIZE / 2) == 0)
                copy->wanted_ms = now_ms;
    }
}

void staged_tick(struct staged_files *staged)
{
    const uint64_t now_ms = clock_now_ms();
    discard_unmounted(staged);
    renew_lower(staged, now_ms);
    for (size_t i = 0; i < staged->count; i++) {
        struct staged_copy *copy = &staged->items[i];
        files_helper_tick(&copy->helper);
        if (copy->state == COPY_DISCARDED || !has_expired(staged, copy, now_ms) || is_in_use(staged, copy))
            continue;
        copy->state = COPY_DISCARDED;
        if (copy->helper.child)
            children_send(copy->helper.child, SUPERVISOR_KILL);
    }
    if (staged->count && !files_space_bytes(staged->directory))
        (void)make_space(staged, now_ms);
    remove_discarded(staged, now_ms);
}

// --- after a run ---

bool staged_needs_fingerprint(const struct staged_files *staged, const struct run_id *id)
{
    const struct staged_copy *copy = FIND_BY(staged->items, staged->count, id, id);
    return copy && copy->state != COPY_OVERLAY && !copy->wish.expects_changes;
}

void staged_assume_changed(struct staged_files *staged, const struct run_id *id)
{
    struct staged_copy *copy = FIND_BY(staged->items, staged->count, id, id);
    if (copy)
        copy->state = copy->state == COPY_OVERLAY ? COPY_DISCARDED : COPY_CHANGED;
}

bool staged_release(struct staged_files *staged, const struct run_id *id, const struct hash *fingerprint)
{
    struct staged_copy *copy = FIND_BY(staged->items, staged->count, id, id);
    bool has_changed;
    if (!copy || copy->state == COPY_DISCARDED)
        return false;
    if (copy->state == COPY_OVERLAY) {
        overlay_unmount(staged->directory, name_of(id).text);
        copy->state = COPY_UNMOUNTED;
        has_changed = overlay_has_changed(staged->directory, name_of(id).text, FILES_TREE);
    } else {
        const bool is_intact = hash_equal(fingerprint, &copy->fingerprint);
        copy->wanted_ms = clock_now_ms();
        copy->state = is_intact && copy->state != COPY_CHANGED ? COPY_USED : COPY_CHANGED;
        has_changed = !is_intact && !hash_is_zero(fingerprint);
    }
    return has_changed && !copy->wish.is_single_use && !copy->wish.expects_changes;
}

// --- unpacking ---

// Returns true if the runs that want this copy can take turns with another.
static bool has_sibling(const struct staged_files *staged, const struct staged_copy *copy)
{
    for (size_t i = 0; i < staged->count; i++) {
        const struct staged_copy *other = &staged->items[i];
        if (other->state >= COPY_INCOMPLETE && (other->state != COPY_INCOMPLETE || other->helper.child) &&
            hash_equal(&other->wish.key, &copy->wish.key))
            return true;
    }
    return false;
}

static void apply_report(struct staged_files *staged, struct staged_copy *copy,
                         const struct files_report *report, uint64_t now_ms)
{
    if (report->outcome != FILES_MISSING)
        copy->missing_ms = 0;
    else if (!copy->missing_ms)
        copy->missing_ms = now_ms;
    switch (report->outcome) {
    case FILES_DONE:
        copy->state = COPY_FRESH;
        copy->fingerprint = report->fingerprints[0];
        break;
    case FILES_INTERRUPTED:
        break;
    case FILES_UNREACHABLE:
        copy->problem = reason_make(REASON_FILES_UNREACHABLE);
        break;
    case FILES_MISSING:
        copy->problem = reason_make(now_ms < copy->missing_ms + MISSING_MS ? REASON_FILES_UNREACHABLE
                                                                           : REASON_FILES_MISSING);
        break;
    case FILES_NO_SPACE:
        if (!has_sibling(staged, copy) && !make_space(staged, now_ms))
            copy->problem = reason_make(REASON_FILES_NO_SPACE);
        break;
    default:
        if (copy->restore_ms) { // a run has left something that its user cannot undo
            process_log(EFFECT_INFO, "cannot repair %s: %s; unpacking a new copy",
                        folder_of(staged, place_of(copy)).text, report->detail);
            copy->state = COPY_DISCARDED;
        }
        copy->problem = reason_make(REASON_FILES_NOT_UNPACKED, report->detail);
    }
}

static void on_change(void *context, const struct children_entry *child)
{
    struct staged_files *staged = context;
    if (child->report.phase != SUPERVISOR_DONE)
        return;
    struct staged_copy *copy = staged->items;
    while (copy->helper.child != child)
        copy++;
    const struct files_report report = files_helper_end(&copy->helper);
    copy->pause_ms = report.outcome == FILES_UNREACHABLE || report.outcome == FILES_NO_SPACE
                         ? child->report.written_bytes / RETRY_BYTES_PER_MS
                         : 0;
    if (copy->state == COPY_INCOMPLETE)
        apply_report(staged, copy, &report, clock_now_ms());
    const bool awaits_space = report.outcome == FILES_NO_SPACE && !copy->problem.packed[0];
    remove_discarded(staged, clock_now_ms());
    if (!awaits_space)
        child_send(staged->launcher.network, &(struct frame){.kind = FRAME_FILES_READY});
}

static struct reason make_folder(const struct staged_files *staged, const struct staged_copy *copy,
                                 const struct account *user)
{
    const bool is_root = geteuid() == 0;
    (void)mkdirat(staged->directory, FOLDER, 0711);
    (void)!fchmodat(staged->directory, FOLDER, 0711, 0); // whatever the umask is
    if (copy->is_lower)
        (void)mkdirat(staged->directory, LOWER, 0700);
    if ((mkdirat(staged->directory, place_of(copy).text, 0700) != 0 && errno != EEXIST) ||
        (is_root &&
         fchownat(staged->directory, place_of(copy).text, user->user, user->group, AT_SYMLINK_NOFOLLOW) != 0))
        return errno == ENOSPC || errno == ENOENT ? reason_make(REASON_FILES_NO_SPACE)
                                                  : reason_make(REASON_FILES_NOT_UNPACKED, strerror(errno));
    if (is_root && !path_owner_has_safe_parents(folder_of(staged, place_of(copy)).text))
        return reason_make(REASON_FILES_NOT_UNPACKED,
                           "a user other than root can rename a folder above the agent's directory");
    return (struct reason){0};
}

// Prefers the copy that needs the least work.
static struct staged_copy *get_copy(struct staged_files *staged, const struct staged_wish *wish)
{
    struct staged_copy *best = NULL;
    const bool may_mount = clock_now_ms() >= staged->mount_again_ms;
    for (size_t i = 0; i < staged->count; i++) {
        struct staged_copy *copy = &staged->items[i];
        if (copy->state < COPY_INCOMPLETE || !hash_equal(&copy->wish.key, &wish->key))
            continue;
        if (copy->is_lower ? !may_mount : is_in_use(staged, copy))
            continue;
        if (!best || copy->state > best->state || (copy->state == best->state && copy->helper.child))
            best = copy;
    }
    if (!best) {
        best = add_copy(
            staged, (struct staged_copy){.state = COPY_INCOMPLETE,
                                         .is_lower = staged->may_mount && may_mount && !wish->wants_copy});
        randombytes_buf(&best->id, sizeof best->id);
    }
    return best;
}

// Returns the processor time of this thread. The load of the machine does not count.
static uint64_t cpu_ms(void)
{
    struct timespec used = {0};
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
#ifdef KATYDID_TESTING
    if (getenv("KATYDID_SLOW_MOUNTS"))
        return (uint64_t)used.tv_sec * 1000000000 + (uint64_t)used.tv_nsec;
#endif
    return (uint64_t)used.tv_sec * 1000 + (uint64_t)used.tv_nsec / 1000000;
}

// A mount is repeated in every mount namespace that follows ours, and users can make many. The runner cannot
// afford that for each run.
static int mount_overlay(struct staged_files *staged, const struct staged_copy *copy,
                         const struct run_id *overlay, const struct account *user)
{
    // FOLDER may be a mount point.
    CLEANUP(file_close_fd) int folder = openat(staged->directory, FOLDER, O_PATH | O_CLOEXEC);
    const uint64_t began_ms = cpu_ms();
    const int error = overlay_mount(folder, name_of(overlay).text + sizeof FOLDER,
                                    place_of(copy).text + sizeof FOLDER, user);
    staged->slow_mount_count = cpu_ms() - began_ms >= SLOW_MOUNT_MS ? staged->slow_mount_count + 1 : 0;
    if (staged->slow_mount_count >= SLOW_MOUNT_COUNT) {
        staged->mount_again_ms = clock_now_ms() + MOUNT_PAUSE_MS;
        process_log(EFFECT_WARNING, "mounting an overlay is slow; runs get copies of their files for an "
                                    "hour; `lsns -t mnt` may show why");
    }
    return error;
}

// Answers with a new overlay of a complete copy. If the first mount fails, runs get the copy itself.
static struct staged_answer add_overlay(struct staged_files *staged, struct staged_copy *copy,
                                        const struct account *user)
{
    struct staged_copy overlay = {
        .id = copy->id, .state = COPY_DISCARDED, .wish = copy->wish, .wanted_ms = copy->wanted_ms};
    struct staged_answer answer = {.state = STAGED_READY, .copy = copy->id};
    randombytes_buf(overlay.id.b + RUN_ID_SIZE / 2, RUN_ID_SIZE / 2);
    const bool is_first = copy->state == COPY_FRESH;
    const int error = mount_overlay(staged, copy, &overlay.id, user);
    copy->state = COPY_USED;
    if (!error) {
        overlay.state = COPY_OVERLAY;
        answer.copy = overlay.id;
    } else if (is_first && move(staged, &copy->id, LOWER, FOLDER) == 0) {
        copy->is_lower = false;
        staged->may_mount = error == -ENOSPC;
        process_log(EFFECT_INFO, "cannot mount an overlay: %s; runs get copies of their files",
                    strerror(-error));
    } else {
        copy->state = COPY_DISCARDED;
        answer = (struct staged_answer){.state = STAGED_PENDING};
    }
    add_copy(staged, overlay);
    return answer;
}

struct staged_answer staged_request(struct staged_files *staged, const struct staged_wish *wish,
                                    const struct account *user, const struct files_task *sources)
{
    const uint64_t now_ms = clock_now_ms();
    struct staged_copy *copy = get_copy(staged, wish);
    copy->wish = *wish;
    copy->definition = definition_of(staged, wish);
    copy->wanted_ms = now_ms;
    if (copy->state == COPY_CHANGED) {
        copy->state = COPY_INCOMPLETE;
        copy->restore_ms = now_ms;
    }
    if (copy->is_lower && copy->state != COPY_INCOMPLETE)
        return add_overlay(staged, copy, user);
    if (copy->state != COPY_INCOMPLETE)
        return (struct staged_answer){.state = STAGED_READY, .copy = copy->id};
    if (copy->answered_ms && now_ms >= copy->answered_ms + REPEAT_MS + copy->pause_ms) {
        copy->problem = (struct reason){0};
        copy->answered_ms = 0;
    }
    if (!copy->problem.packed[0] && !copy->helper.child && may_unpack(staged, user->user, wish)) {
        copy->problem = make_folder(staged, copy, user);
        if (!copy->problem.packed[0])
            start_helper(staged, copy, user, sources);
    }
    if (!copy->problem.packed[0] && now_ms < copy->restore_ms + RESTORE_MS)
        return (struct staged_answer){.state = STAGED_PENDING};
    if (!copy->problem.packed[0])
        return (struct staged_answer){.state = STAGED_PENDING,
                                      .reason = reason_make(REASON_WAITS_FOR_FILES, 0)};
    if (!copy->answered_ms)
        copy->answered_ms = now_ms;
    return (struct staged_answer){.state = reason_code(copy->problem.packed) == REASON_FILES_UNREACHABLE
                                               ? STAGED_PENDING
                                               : STAGED_FAILED,
                                  .reason = copy->problem};
}

bool staged_is_unpacked(const struct staged_files *staged, const struct staged_wish *wish)
{
    for (size_t i = 0; i < staged->count; i++)
        if (staged->items[i].state > COPY_CHANGED && hash_equal(&staged->items[i].wish.key, &wish->key))
            return true;
    return false;
}

void staged_pause(struct staged_files *staged, const struct hash *version)
{
    for (size_t i = 0; i < staged->count; i++) {
        struct staged_copy *copy = &staged->items[i];
        if (copy->state != COPY_INCOMPLETE || !copy->helper.child ||
            !hash_equal(&copy->wish.version, version))
            continue;
        copy->helper.death_count = 0;
        children_send(copy->helper.child, SUPERVISOR_KILL);
    }
}

static void find_copies(struct staged_files *staged, bool is_lower)
{
    const int fd = openat(staged->directory, is_lower ? LOWER : FOLDER, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *folder = fd < 0 ? NULL : fdopendir(fd);
    if (!folder)
        return;
    struct staged_copy copy = {.state = COPY_DISCARDED, .is_lower = is_lower};
    for (const struct dirent *entry; (entry = readdir(folder));)
        if (hex_decode(entry->d_name, copy.id.b, sizeof copy.id.b))
            add_copy(staged, copy);
    closedir(folder);
}

void staged_open(struct staged_files *staged)
{
    staged->launcher.owner = (struct children_owner){on_change, staged};
    staged->may_mount = overlay_is_usable();
    find_copies(staged, true);
    find_copies(staged, false);
}

void staged_close(struct staged_files *staged)
{
    if (staged->count)
        overlay_unmount_all(staged->directory, FOLDER);
    for (size_t i = 0; i < staged->count; i++)
        files_helper_close(&staged->items[i].helper);
    free(staged->items);
}
