#include "node/runner/exec/staged_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "node/os/process_log.h"
#include "node/runner/exec/script_file.h"
#include "node/runner/sandbox/network_child_supervisor.h"

#define FOLDER "files"

enum {
    // Helpers at a time and per user
    HELPER_COUNT = 4,           // for unpacking the files of one key from one source, and for removing
    UPSTREAM_HELPER_COUNT = 32, // for the upstream files of one key from all sources

    REPEAT_MS = 900,        // a problem is also the answer for this long after it was first given
    MISSING_MS = 20 * 1000, // files that no node has may still be on their way to the replicas
    RETRY_BYTES_PER_MS = 1000,
    RESTORE_MS = 1000, // a run keeps its slot for this long, or each task of a batch would lose its turn

    // How long a copy is kept after a run last asked for it
    OBSOLETE_MS = 10 * 1000,
    INCOMPLETE_MS = 10 * 60 * 1000,
    COMPLETE_MS = 8 * 24 * 3600 * 1000,
};

struct staged_copy {
    struct run_id id;
    enum copy_state { COPY_INCOMPLETE, COPY_CHANGED, COPY_FRESH, COPY_USED, COPY_DISCARDED } state;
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
    char text[sizeof FOLDER "/" + 2 * sizeof(struct run_id)];
};

static struct copy_name name_of(const struct run_id *id)
{
    struct copy_name name = {FOLDER "/"};
    hex_encode(id->b, sizeof id->b, name.text + strlen(name.text));
    return name;
}

static struct staged_path folder_of(const struct staged_files *staged, const struct run_id *copy)
{
    struct staged_path path = {""};
    char link[32];
    snprintf(link, sizeof link, "/proc/self/fd/%d", staged->directory);
    const ssize_t size =
        readlink(link, path.text, sizeof path.text - sizeof(struct copy_name) - sizeof "/" FILES_TREE);
    if (size > 0)
        snprintf(path.text + size, sizeof(struct copy_name) + 1, "/%s", name_of(copy).text);
    return path;
}

struct staged_path staged_path(const struct staged_files *staged, const struct run_id *copy)
{
    if (run_id_equal(copy, &(struct run_id){{0}}))
        return (struct staged_path){""};
    struct staged_path path = folder_of(staged, copy);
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
    files_task_add(&task, sources ? "stage" : "clear");
    files_task_add(&task, folder_of(staged, &copy->id).text);
    if (sources) {
        buffer_add(&task.words, sources->words.data, sources->words.size);
        buffer_add(&task.grants, sources->grants.data, sources->grants.size);
    }
    copy->user = user->user;
    files_helper_start(&copy->helper, &staged->launcher, user, &task);
}

// --- reclaiming ---

static struct hash definition_of(const struct staged_files *staged, const struct staged_wish *wish)
{
    const struct rollback_entry *job = rollback_find(staged->jobs, wish->namespace_name, wish->name);
    return job && job->deleted.incarnation < job->definition.incarnation ? job->definition.by.id
                                                                         : (struct hash){{0}};
}

static bool has_expired(const struct staged_files *staged, const struct staged_copy *copy, uint64_t now_ms)
{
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
        if (is_idle && (!oldest || copy->wanted_ms < oldest->wanted_ms) &&
            !staged->is_in_use(staged->context, &copy->id))
            oldest = copy;
    }
    if (oldest)
        oldest->state = COPY_DISCARDED;
    return oldest != NULL;
}

static void remove_discarded(struct staged_files *staged, uint64_t now_ms)
{
    for (size_t i = staged->count; i-- > 0;) {
        struct staged_copy *copy = &staged->items[i];
        struct stat status;
        if (copy->state != COPY_DISCARDED || copy->helper.child ||
            staged->is_in_use(staged->context, &copy->id))
            continue;
        if (unlinkat(staged->directory, name_of(&copy->id).text, AT_REMOVEDIR) == 0 ||
            fstatat(staged->directory, name_of(&copy->id).text, &status, AT_SYMLINK_NOFOLLOW) != 0) {
            *copy = staged->items[--staged->count];
        } else if (now_ms >= copy->remove_ms && count_removers(staged, status.st_uid) < HELPER_COUNT) {
            if (copy->remove_ms)
                process_log(EFFECT_WARNING, "cannot remove %s as its owner; remove it by hand",
                            folder_of(staged, &copy->id).text);
            copy->remove_ms = now_ms + INCOMPLETE_MS;
            start_helper(staged, copy, &(struct account){.user = status.st_uid, .group = status.st_gid},
                         NULL);
        }
    }
}

void staged_tick(struct staged_files *staged)
{
    const uint64_t now_ms = clock_now_ms();
    for (size_t i = 0; i < staged->count; i++) {
        struct staged_copy *copy = &staged->items[i];
        files_helper_tick(&copy->helper);
        if (copy->state == COPY_DISCARDED || !has_expired(staged, copy, now_ms) ||
            staged->is_in_use(staged->context, &copy->id))
            continue;
        copy->state = COPY_DISCARDED;
        if (copy->helper.child)
            children_send(copy->helper.child, SUPERVISOR_KILL);
    }
    if (staged->count && !files_space_bytes(staged->directory))
        (void)make_space(staged, now_ms);
    remove_discarded(staged, now_ms);
}

bool staged_verify(struct staged_files *staged, const struct run_id *id, const struct hash *fingerprint)
{
    struct staged_copy *copy = FIND_BY(staged->items, staged->count, id, id);
    if (!copy || copy->state == COPY_DISCARDED)
        return false;
    copy->wanted_ms = clock_now_ms();
    const bool is_intact = hash_equal(fingerprint, &copy->fingerprint);
    copy->state = is_intact && copy->state != COPY_CHANGED ? COPY_USED : COPY_CHANGED;
    return !is_intact && !hash_is_zero(fingerprint) && !copy->wish.is_single_use &&
           !copy->wish.expects_changes;
}

// --- unpacking ---

// Returns true if the runs that want this copy can take turns with another.
static bool has_sibling(const struct staged_files *staged, const struct staged_copy *copy)
{
    for (size_t i = 0; i < staged->count; i++) {
        const struct staged_copy *other = &staged->items[i];
        if (other->state != COPY_DISCARDED && (other->state != COPY_INCOMPLETE || other->helper.child) &&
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

static struct reason make_folder(const struct staged_files *staged, const struct run_id *id,
                                 const struct account *user)
{
    const bool is_root = geteuid() == 0;
    (void)mkdirat(staged->directory, FOLDER, 0711);
    (void)!fchmodat(staged->directory, FOLDER, 0711, 0); // whatever the umask is
    if ((mkdirat(staged->directory, name_of(id).text, 0700) != 0 && errno != EEXIST) ||
        (is_root &&
         fchownat(staged->directory, name_of(id).text, user->user, user->group, AT_SYMLINK_NOFOLLOW) != 0))
        return errno == ENOSPC || errno == ENOENT ? reason_make(REASON_FILES_NO_SPACE)
                                                  : reason_make(REASON_FILES_NOT_UNPACKED, strerror(errno));
    if (is_root && !script_file_has_trusted_parents(folder_of(staged, id).text))
        return reason_make(REASON_FILES_NOT_UNPACKED,
                           "a user other than root can rename a folder above the agent's directory");
    return (struct reason){0};
}

// Prefers the copy that needs the least work.
static struct staged_copy *get_copy(struct staged_files *staged, const struct staged_wish *wish)
{
    struct staged_copy *best = NULL;
    for (size_t i = 0; i < staged->count; i++) {
        struct staged_copy *copy = &staged->items[i];
        if (copy->state == COPY_DISCARDED || !hash_equal(&copy->wish.key, &wish->key))
            continue;
        if ((wish->is_exclusive || copy->state == COPY_CHANGED) &&
            staged->is_in_use(staged->context, &copy->id))
            continue;
        if (!best || copy->state > best->state || (copy->state == best->state && copy->helper.child))
            best = copy;
    }
    if (!best) {
        best = add_copy(staged, (struct staged_copy){0});
        randombytes_buf(&best->id, sizeof best->id);
    }
    return best;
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
    if (copy->state != COPY_INCOMPLETE)
        return (struct staged_answer){.state = STAGED_READY, .copy = copy->id};
    if (copy->answered_ms && now_ms >= copy->answered_ms + REPEAT_MS + copy->pause_ms) {
        copy->problem = (struct reason){0};
        copy->answered_ms = 0;
    }
    if (!copy->problem.packed[0] && !copy->helper.child && may_unpack(staged, user->user, wish)) {
        copy->problem = make_folder(staged, &copy->id, user);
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

void staged_open(struct staged_files *staged)
{
    staged->launcher.owner = (struct children_owner){on_change, staged};
    const int fd = openat(staged->directory, FOLDER, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *folder = fd < 0 ? NULL : fdopendir(fd);
    if (!folder)
        return;
    struct staged_copy copy = {.state = COPY_DISCARDED};
    for (const struct dirent *entry; (entry = readdir(folder));)
        if (hex_decode(entry->d_name, copy.id.b, sizeof copy.id.b))
            add_copy(staged, copy);
    closedir(folder);
}

void staged_close(struct staged_files *staged)
{
    for (size_t i = 0; i < staged->count; i++)
        files_helper_close(&staged->items[i].helper);
    free(staged->items);
}
