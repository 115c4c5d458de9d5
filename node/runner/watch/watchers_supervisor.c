#include "node/runner/watch/watchers_supervisor.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "crdt/hlc_stamp.h"
#include "node/calendar/due_times.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/os/process_log.h"
#include "node/runner/exec/spawn.h"
#include "node/runner/watch/watch_report_format.h"
#include "proto/base/backoff.h"
#include "proto/base/sorted_array.h"

// A new trigger runs for files that came after its definition was signed, but at most this long before the
// definition reached this node.
enum { NEW_TRIGGER_PAST_MS = 10000 };

static const struct backoff RESTART = {WATCHERS_RETRY_MS_MIN, WATCHERS_RETRY_MS_MAX};

void watchers_init(struct watchers *watchers, struct verified_records *verified, struct child *child)
{
    *watchers = (struct watchers){
        .verified = verified, .child = child, .directory = -1, .ready = epoll_create1(EPOLL_CLOEXEC)};
}

// Kills the watcher and closes its pipe. Its entry stays recorded, so that its exit is treated as a crash and
// the restart is delayed.
static void kill_watcher(struct watchers_item *item)
{
    if (item->watcher)
        children_send(item->watcher, SUPERVISOR_KILL);
    file_close_fd(&item->output); // closing also removes it from the epoll set
    item->is_receiving = item->is_throttled = false;
}

static void stop_watcher(struct watchers_item *item)
{
    children_abandon(&item->watcher);
    kill_watcher(item);
}

static void end_last_scan(struct watchers_item *item)
{
    stop_watcher(item);
    item->last_scan_until_ms = 0;
}

static struct watchers_item *add_item(struct watchers *watchers)
{
    struct watchers_item *item = base_alloc(1, sizeof *item);
    item->output = item->state.log.fd = -1;
    *APPEND(watchers->items, watchers->count, watchers->capacity) = item;
    return item;
}

static void free_item(struct watchers_item *item)
{
    stop_watcher(item);
    watch_state_close(&item->state);
    free(item);
}

static void delete_item(struct watchers *watchers, size_t at)
{
    watch_state_remove_log(&watchers->items[at]->state);
    free_item(watchers->items[at]);
    SORTED_REMOVE(watchers->items, watchers->count, at);
}

static int load_item(struct watchers *watchers, const char *name)
{
    struct watch_state *state = &add_item(watchers)->state;
    int r = watch_state_open(state, watchers->directory, name);
    if (r != 0)
        return r;
    if (append_log_repair(&state->log))
        process_log(EFFECT_WARNING, "runner/%s is damaged: a file trigger may miss or repeat some changes",
                    name);
    if (!state->path)
        delete_item(watchers, watchers->count - 1);
    return 0;
}

int watchers_open(struct watchers *watchers, int directory)
{
    int r = 0, fd = openat(directory, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *folder = fd < 0 ? NULL : fdopendir(fd);
    watchers->directory = directory;
    if (!folder) {
        r = -errno;
        file_close_fd(&fd);
        return r;
    }
    for (const struct dirent *entry; r == 0 && (entry = readdir(folder));)
        // A name with a dot is what an interrupted compaction left behind; the next one replaces it.
        if (strncmp(entry->d_name, WATCH_STATE_PREFIX, strlen(WATCH_STATE_PREFIX)) == 0 &&
            !strchr(entry->d_name, '.'))
            r = load_item(watchers, entry->d_name);
    closedir(folder);
    return r;
}

void watchers_deinit(struct watchers *watchers)
{
    for (size_t i = 0; i < watchers->count; i++)
        free_item(watchers->items[i]);
    background_sync_close(watchers->sync);
    file_close_fd(&watchers->ready);
    free(watchers->items);
    *watchers = (struct watchers){.directory = -1, .ready = -1};
}

// --- definitions ---

static bool is_of_job(const struct watchers_item *item, const struct definition *definition)
{
    char job[NAME_JOB_SIZE];
    name_join_job(definition->namespace_name, definition->name, job);
    return item->state.incarnation == definition->incarnation && strcmp(item->state.job, job) == 0;
}

static bool is_of_user(const struct watchers_item *item, const char *user)
{
    return !item->state.user[0] || strcmp(item->state.user, user) == 0;
}

// Finds a state of the job that watches the trigger's path and that no other trigger of definition `id` uses.
// A restricted key gets no state of another user, whose file names its own user may be unable to list.
static struct watchers_item *find_unused(const struct watchers *watchers, const struct definition *definition,
                                         const struct hash *id, size_t trigger, bool needs_same_pattern)
{
    const struct definition_trigger *wanted = &definition->triggers[trigger];
    const struct node_id *signer = &definition_cache_find(&watchers->verified->definitions, id)->signer;
    const bool is_restricted = share_key_is_restricted(&watchers->verified->authority, signer);
    for (size_t i = 0; i < watchers->count; i++) {
        struct watchers_item *item = watchers->items[i];
        if (!hash_equal(&item->definition, id) && is_of_job(item, definition) &&
            strcmp(item->state.path, wanted->path) == 0 &&
            (!is_restricted || is_of_user(item, definition->user)) &&
            (!needs_same_pattern || strcmp(item->state.pattern, wanted->name ? wanted->name : "") == 0))
            return item;
    }
    return NULL;
}

// Returns the Unix time since which the job has tried in vain to watch all the paths that definition `id`
// replaces, or `wall_ms`. They were probably mistyped, and their successors make up for that time.
static int64_t find_vain_start_ms(const struct watchers *watchers, const struct definition *definition,
                                  const struct hash *id, int64_t wall_ms)
{
    int64_t start_ms = wall_ms;
    for (size_t i = 0; i < watchers->count; i++) {
        const struct watchers_item *item = watchers->items[i];
        if (!is_of_job(item, definition) || hash_equal(&item->definition, id) ||
            !hash_is_zero(&item->dropped_by))
            continue;
        if (wall_ms - item->vain_since_ms >= WATCH_GAPS_KEEP_MS)
            return wall_ms;
        start_ms = MIN_OF(start_ms, item->vain_since_ms);
    }
    return start_ms;
}

static struct watchers_item *add_new(struct watchers *watchers, const struct definition *definition,
                                     const struct hash *id, size_t trigger)
{
    struct watchers_item *item = add_item(watchers);
    struct watch_state *state = &item->state;
    const char *pattern = definition->triggers[trigger].name;
    int64_t wall_ms = MAX_OF(clock_wall_ms(), (int64_t)NEW_TRIGGER_PAST_MS + 1); // keeps since_ms above 0
    const int64_t vain_ms =
        find_vain_start_ms(watchers, definition, id, wall_ms); // before the item has a job
    name_join_job(definition->namespace_name, definition->name, state->job);
    state->incarnation = definition->incarnation;
    state->path = base_copy_text(definition->triggers[trigger].path);
    state->pattern = base_copy_text(pattern ? pattern : "");
    memcpy(state->user, definition->user, sizeof state->user);
    state->since_ms =
        MAX_OF(MIN_OF(stamp_wall_ms(definition->stamp), wall_ms), wall_ms - NEW_TRIGGER_PAST_MS);
    state->since_ms = MIN_OF(state->since_ms, watch_gaps_start_ms(&watchers->gaps, state, wall_ms));
    state->since_ms = MIN_OF(state->since_ms, vain_ms);
    item->vain_since_ms = state->since_ms;
    item->may_fill_gap = definition->version > 1;
    return item;
}

static bool is_bound(const struct watchers *watchers, const struct hash *id, size_t trigger)
{
    for (size_t i = 0; i < watchers->count; i++)
        if (hash_equal(&watchers->items[i]->definition, id) && watchers->items[i]->trigger == trigger)
            return true;
    return false;
}

// Gives each file trigger the state with its path and pattern. Unless `is_exact`, settles for one with
// another pattern, or else a new one.
static void bind_triggers(struct watchers *watchers, const struct definition *definition,
                          const struct hash *id, bool is_exact)
{
    for (size_t i = 0; i < definition->trigger_count; i++) {
        const struct trigger_id trigger = trigger_id_at(definition, i);
        if (definition->triggers[i].kind != DEFINITION_FILE || is_bound(watchers, id, trigger.number))
            continue;
        struct watchers_item *item = find_unused(watchers, definition, id, i, is_exact);
        if (!item && is_exact)
            continue;
        item = item ? item : add_new(watchers, definition, id, i);
        if (item->last_scan_until_ms)
            end_last_scan(item);
        item->definition = *id;
        item->dropped_by = (struct hash){{0}};
        item->schedule_version = trigger.schedule_version;
        item->trigger = trigger.number;
        item->is_enabled = false; // until the new definition has been authorized
        item->retry_ms = item->returned_ms = 0;
    }
}

static void drop(struct watchers_item *item, const struct hash *definition)
{
    const struct hash dropped_by = *definition; // may point into the item
    if (hash_is_zero(&item->dropped_by)) {
        watchers_disable(item, REASON_NONE, "");
        item->last_scan_until_ms = clock_now_ms() + WATCHERS_LAST_SCAN_MS;
        item->is_unchecked = true;
    }
    item->definition = (struct hash){{0}};
    item->dropped_by = dropped_by;
}

void watchers_leave(struct watchers *watchers, struct watchers_item *item)
{
    watch_gaps_forget_job(&watchers->gaps, &item->state);
    if (item->state.log.fd >= 0) {
        drop(item, &item->definition);
    } else { // the files up to now are another node's
        watchers_disable(item, REASON_NONE, "");
        item->state.since_ms = item->vain_since_ms = clock_wall_ms();
    }
}

bool watchers_has_dropped_changes(const struct watchers_item *item)
{
    return !hash_is_zero(&item->dropped_by) && !item->last_scan_until_ms &&
           (item->is_unchecked || watch_state_count_waiting(&item->state));
}

// Notes the paths that the definition with this id has just replaced, and forgets those that it has.
static void update_gaps(struct watchers *watchers, const struct definition *definition, const struct hash *id)
{
    for (size_t i = 0; due_count_kind(definition, DEFINITION_FILE) && i < watchers->count; i++) {
        const struct watchers_item *item = watchers->items[i];
        if (is_of_job(item, definition) && item->state.log.fd >= 0 && hash_is_zero(&item->dropped_by) &&
            !hash_equal(&item->definition, id))
            watch_gaps_open(&watchers->gaps, &item->state, clock_wall_ms(),
                            item->owner.class != SHARE_RESTRICTED);
    }
    for (size_t i = 0; i < watchers->count; i++)
        if (hash_equal(&watchers->items[i]->definition, id))
            watch_gaps_close(&watchers->gaps, &watchers->items[i]->state);
}

// Deletes the triggers that earlier definitions placed on other nodes. Their start time is that of the last
// beat, so a definition that brings the job here would repeat the files that were handled there since.
static void delete_elsewhere(struct watchers *watchers, const struct definition *definition,
                             const struct hash *id)
{
    for (size_t i = watchers->count; i-- > 0;) {
        const struct watchers_item *item = watchers->items[i];
        if (item->is_elsewhere && item->state.log.fd < 0 && is_of_job(item, definition) &&
            !hash_equal(&item->definition, id))
            delete_item(watchers, i);
    }
}

bool watchers_register(struct watchers *watchers, const struct hash *definition)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct definition decoded;
    bool has_some = false;
    if (!rollback_has_definition(&watchers->verified->rollback, definition) ||
        !definition_cache_decode(&watchers->verified->definitions, definition, &arena, &decoded))
        return false;
    delete_elsewhere(watchers, &decoded, definition);
    bind_triggers(watchers, &decoded, definition, true);
    bind_triggers(watchers, &decoded, definition, false);
    update_gaps(watchers, &decoded, definition);
    for (size_t i = watchers->count; i-- > 0;) {
        struct watchers_item *item = watchers->items[i];
        if (hash_equal(&item->definition, definition)) {
            item->is_reported = false; // the network process may have restarted and lost the status
            has_some = true;
        } else if (is_of_job(item, &decoded) && item->state.log.fd >= 0) {
            drop(item, definition);
        } else if (is_of_job(item, &decoded)) {
            delete_item(watchers, i);
        }
    }
    return has_some;
}

void watchers_settle_dropped(struct watchers *watchers, const struct hash *token)
{
    for (size_t i = watchers->count; i-- > 0;) {
        if (hash_is_zero(&watchers->items[i]->dropped_by))
            continue;
        const struct hash id = watch_state_id(&watchers->items[i]->state);
        if (hash_equal(&id, token))
            delete_item(watchers, i);
    }
}

const struct hash *watchers_latest_definition(const struct watchers *watchers,
                                              const struct watchers_item *item)
{
    const struct rollback_entry *latest = rollback_find_job(&watchers->verified->rollback, item->state.job);
    return latest && latest->definition.incarnation ? &latest->definition.by.id : NULL;
}

static bool is_job_deleted(const struct watchers *watchers, const struct watch_state *state)
{
    const struct rollback_entry *latest = rollback_find_job(&watchers->verified->rollback, state->job);
    return latest && rollback_incarnation(latest) > state->incarnation;
}

void watchers_prune(struct watchers *watchers, bool is_stopping)
{
    for (size_t i = watchers->count; i-- > 0;) {
        struct watchers_item *item = watchers->items[i];
        const bool is_empty = !hash_is_zero(&item->dropped_by) && !item->last_scan_until_ms &&
                              !watchers_has_dropped_changes(item);
        if (is_empty || is_job_deleted(watchers, &item->state)) {
            delete_item(watchers, i);
        } else if (is_stopping ||
                   (!item->last_scan_until_ms &&
                    !rollback_has_definition(&watchers->verified->rollback, &item->definition))) {
            watchers_disable(item, REASON_NONE, "");
            item->definition = (struct hash){{0}};
        }
    }
}

// --- processes ---------------------------------------------------------------

static void set_problem(struct watchers_item *item, const char *reason)
{
    reason_copy(item->problem, sizeof item->problem, reason);
}

// Returns false, and says why in the item's status, if its key has used up its share of watchers.
static bool check_share(const struct watchers *watchers, struct watchers_item *item)
{
    CLEANUP(share_deinit) struct share_accounts shares = {0};
    size_t count = 0;
    for (size_t i = 0; i < watchers->count; i++)
        if (watchers->items[i]->watcher) {
            share_charge(&shares, &watchers->items[i]->owner, SHARE_ONE);
            count++;
        }
    if (!children_share_is_used_up(&shares, &item->owner, &SHARE_WATCHERS))
        return true;
    struct reason reason = reason_make(REASON_WATCH_TOO_MANY, item->state.path, count);
    reason_append(&reason,
                  share_explain_key(&SHARE_WATCHERS, &watchers->verified->authority, &item->owner.id).packed);
    set_problem(item, reason.packed);
    return false;
}

static struct hash hash_arguments(const struct definition_trigger *trigger, const struct account *user)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-watcher");
    hasher_add_text(&hasher, trigger->name ? trigger->name : "");
    hasher_add_text(&hasher, user->name);
    hasher_add_u64(&hasher, trigger->changes);
    hasher_add_u64(&hasher, trigger->quiet_ms);
    return hasher_finish(&hasher);
}

static void fail_start(struct watchers_item *item, const char *reason, uint64_t now_ms)
{
    set_problem(item, reason_make(REASON_WATCH_FAILED, item->state.path, reason).packed);
    item->retry_ms = now_ms + WATCHERS_RETRY_MS_MAX;
}

static void start_watcher(struct watchers *watchers, struct watchers_item *item,
                          const struct definition_trigger *trigger, const struct account *user,
                          uint64_t now_ms)
{
    CLEANUP(buffer_deinit) struct buffer known = {0};
    char changes[24], quiet[24], since[24];
    snprintf(changes, sizeof changes, "%u", (unsigned)trigger->changes);
    snprintf(quiet, sizeof quiet, "%llu", (unsigned long long)trigger->quiet_ms);
    snprintf(since, sizeof since, "%lld", (long long)item->state.since_ms);
    watch_state_encode_known(&item->state, &known);
    const char *const words[] = {"/proc/self/exe", WATCH_ARGUMENT, trigger->path, item->state.pattern,
                                 changes,          quiet,          since,         NULL};
    char *const environment[] = {NULL};
    char *argv[COUNT_OF(words)];
    // Copy the pointers to drop const. This is safe, because exec does not modify the strings.
    memcpy(argv, words, sizeof argv);
    const struct spawn_request request = {.argv = argv,
                                          .environment = environment,
                                          .path = "/",
                                          .account = user,
                                          .directory = "/",
                                          .standard_input = buffer_view(&known),
                                          .forwarding.message_size = sizeof(struct watch_report)};
    struct spawn_pipes pipes;
    if (!spawn_open_pipes(&pipes)) {
        fail_start(item, reason_make(REASON_START_ERROR, strerror(errno)).packed, now_ms);
        return;
    }
    close(pipes.errors[0]);
    item->output = pipes.output[0];
    item->started_ms = now_ms;
    item->watcher = children_submit(children_prepare(watchers->children, NULL, &request, &pipes,
                                                     (struct children_owner){watchers_on_change, item}));
    (void)epoll_ctl(watchers->ready, EPOLL_CTL_ADD, item->output, &(struct epoll_event){.events = EPOLLIN});
}

void watchers_on_change(void *context, const struct children_entry *watcher)
{
    struct watchers_item *item = context;
    const uint64_t now_ms = clock_now_ms();
    if (watcher->report.phase < SUPERVISOR_EXITED)
        return;
    stop_watcher(item);
    item->deaths = now_ms - item->started_ms >= WATCHERS_STABLE_MS ? 1 : item->deaths + 1;
    item->retry_ms = now_ms + backoff_after_ms(&RESTART, item->deaths);
    if (!watcher->report.pid && !watcher->is_lost)
        fail_start(item, watcher->report.diagnosis.reason.packed, now_ms);
    else if (item->deaths > 1)
        set_problem(item, reason_make(REASON_WATCH_DIED, item->state.path).packed);
}

void watchers_cancel_overdue(struct watchers *watchers, uint64_t now_ms)
{
    for (size_t i = 0; i < watchers->count; i++) {
        struct watchers_item *item = watchers->items[i];
        if (!children_is_starting(item->watcher) || now_ms < item->started_ms + WATCHERS_START_MS)
            continue;
        kill_watcher(item);
        set_problem(item, reason_make(REASON_WATCH_DIED, item->state.path).packed);
    }
}

void watchers_enable(struct watchers *watchers, struct watchers_item *item,
                     const struct definition *definition, const struct account *user, uint64_t now_ms)
{
    const struct definition_trigger *trigger = trigger_by_number(definition, item->trigger);
    const struct hash arguments = hash_arguments(trigger, user);
    if (!hash_equal(&arguments, &item->arguments))
        stop_watcher(item);
    item->arguments = arguments;
    item->wanted = trigger->changes;
    item->throttle_ms = trigger->throttle_ms;
    item->is_enabled = true;
    if (item->lacks_share && now_ms >= item->retry_ms && !watchers_share_is_full(watchers, item)) {
        item->lacks_share = false;
        stop_watcher(item); // the next one finds the files that were left out
    }
    if (item->watcher || now_ms < item->retry_ms || !check_share(watchers, item))
        return;
    if (item->state.log.fd < 0 && watchers_share_is_full(watchers, item)) {
        item->lacks_share = true;
        return;
    }
    item->write_error = item->state.log.failed && item->state.log.fd >= 0 ? -EIO : 0;
    if (item->state.log.fd < 0)
        item->write_error = watch_state_create(&item->state, watchers->directory);
    if (!item->write_error)
        item->write_error =
            watch_state_set_watcher(&item->state, trigger->name ? trigger->name : "", definition->user);
    if (item->write_error)
        item->retry_ms = now_ms + WATCHERS_WRITE_RETRY_MS;
    else
        start_watcher(watchers, item, trigger, user, now_ms);
}

void watchers_scan_dropped(struct watchers *watchers, struct watchers_item *item, const struct account *user,
                           uint64_t now_ms)
{
    item->wanted = item->wanted ? item->wanted : DEFINITION_FILE_DEFAULT; // the kinds are not kept on disk
    const struct definition_trigger trigger = {
        .path = item->state.path, .changes = item->wanted, .quiet_ms = WATCH_QUIET_NONE};
    if (!user || !is_of_user(item, user->name)) // nobody has signed that path for this user
        end_last_scan(item);
    else if (!item->watcher)
        start_watcher(watchers, item, &trigger, user, now_ms);
}

void watchers_disable(struct watchers_item *item, enum reason_code user_error, const char *user)
{
    stop_watcher(item);
    item->is_enabled = false;
    item->returned_ms = item->returns = 0;
    set_problem(item, user_error
                          ? reason_make(REASON_WATCH_FAILED, "", reason_make(user_error, user).packed).packed
                          : "");
}

// --- reports ---

static struct reason explain_problem(const struct watchers *watchers, const struct watchers_item *item,
                                     int problem, const struct file_list *files)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct definition definition = {0};
    const char *path = item->state.path;
    char name[WATCHERS_NAME_SIZE] = "";
    switch (problem) {
    case 0:
        return (struct reason){0};
    case WATCH_TOO_MANY_FILES:
        return reason_make(REASON_WATCH_TOO_MANY_FILES, path, LIMIT_WATCHED_FILE_COUNT_MAX);
    case WATCH_SPECIAL_FILE:
        return reason_make(REASON_WATCH_SPECIAL_FILE, path);
    case WATCH_NEVER_READY:
        watchers_print_name(files->count ? files->items[0].name : "", name);
        return reason_make(REASON_WATCH_NEVER_READY, name[0] ? name : path, WATCH_WAIT_MS);
    case EACCES:
        (void)definition_cache_decode(&watchers->verified->definitions, &item->definition, &arena,
                                      &definition);
        return reason_make(REASON_WATCH_UNREADABLE, path, definition.user);
    case ENOENT:
        return reason_make(item->state.pattern[0] ? REASON_WATCH_NO_DIRECTORY : REASON_WATCH_NO_FILE, path);
    default:
        return reason_make(REASON_WATCH_ERROR, path,
                           problem == ENOTDIR ? "not a directory" : strerror(problem));
    }
}

// Removes the files that the state does not hold yet. Changes of the others go on, so that it can shrink.
static void leave_out_new(struct watchers_item *item, struct file_list *files)
{
    size_t count = 0;
    for (size_t i = 0; i < files->count; i++) {
        const struct file_entry *file = &files->items[i],
                                *known = file_list_find(&item->state.files, file->name);
        if (known && (known->fingerprint || known->kind))
            files->items[count++] = *file;
        else
            free(file->name);
    }
    if (count < files->count && !item->lacks_share) {
        item->lacks_share = true;
        item->retry_ms = clock_now_ms() + WATCHERS_WRITE_RETRY_MS;
    }
    files->count = count;
}

// Returns false if the report is malformed or cannot be saved. The next watcher then finds its changes again.
static bool handle_report(struct watchers *watchers, struct watchers_item *item,
                          const struct watch_report *report)
{
    CLEANUP(file_list_deinit) struct file_list files = {0};
    if (report->size > sizeof report->entries ||
        !file_list_decode(bytes_of(report->entries, report->size), &files))
        return false;
    if (report->type == WATCH_REPORT_STATUS && item->last_scan_until_ms) { // a scan ends with its status
        item->is_unchecked = item->lacks_share || (report->problem && report->problem != ENOENT);
        end_last_scan(item);
        return true;
    }
    if (report->type == WATCH_REPORT_STATUS) {
        set_problem(item, explain_problem(watchers, item, report->problem, &files).packed);
        return true;
    }
    if (files.count) // a directory counts as a file
        item->vain_since_ms = 0;
    item->is_receiving = report->type == WATCH_REPORT_FILES_PART;
    if (item->lacks_share || watchers_share_is_full(watchers, item)) // this watcher takes them for known
        leave_out_new(item, &files);
    item->write_error = watch_state_add(&item->state, &files, item->wanted);
    if (item->may_fill_gap && item->state.pending_count) { // the old path may lead to the same files
        item->may_fill_gap = false;
        watch_gaps_forget_job(&watchers->gaps, &item->state);
    }
    if (!item->write_error && !item->is_receiving && !item->lacks_share)
        item->write_error = watch_state_end_baseline(&item->state);
    if (!item->state.log.is_syncing)
        watch_state_compact_if_large(&item->state);
    return !item->write_error;
}

void watchers_read(struct watchers *watchers)
{
    for (size_t i = 0; i < watchers->count; i++) {
        struct watchers_item *item = watchers->items[i];
        struct watch_report report;
        if (item->output < 0 || item->is_throttled || watchers_throttle(watchers, item))
            continue;
        const uint64_t began_ns = clock_boottime_ns();
        ssize_t size = read(item->output, &report, sizeof report);
        if (size < 0 && errno == EAGAIN)
            continue;
        if (size != (ssize_t)sizeof report || !handle_report(watchers, item, &report))
            kill_watcher(item);
        watchers_charge_time(watchers, item, began_ns);
    }
}
