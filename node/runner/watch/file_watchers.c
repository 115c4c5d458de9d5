#include "node/runner/watch/file_watchers.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "node/os/process_log.h"
#include "node/runner/exec/spawn.h"

void watchers_init(struct watchers *watches, struct verified_records *verified, struct child *child)
{
    *watches = (struct watchers){.verified = verified, .child = child, .ready = epoll_create1(EPOLL_CLOEXEC)};
}

// Kills the watcher and closes its pipe. The pid is kept, so that reaping it counts as a crash and triggers
// the backoff.
static void kill_watcher(struct watchers_item *item)
{
    if (item->pid)
        kill(item->pid, SIGKILL);
    if (item->former_pid)
        kill(item->former_pid, SIGKILL);
    if (item->output >= 0)
        close(item->output); // closing also removes it from the epoll set
    item->output = -1;
}

static void stop_watcher(struct watchers_item *item)
{
    kill_watcher(item);
    item->pid = item->former_pid = 0;
}

void watchers_deinit(struct watchers *watches)
{
    for (size_t i = 0; i < watches->count; i++)
        stop_watcher(&watches->items[i]);
    if (watches->ready >= 0)
        close(watches->ready);
    free(watches->items);
    free(watches->changes);
    *watches = (struct watchers){.ready = -1};
}

bool watchers_has(const struct watchers *watches, pid_t pid)
{
    for (size_t i = 0; i < watches->count; i++)
        if (watches->items[i].pid == pid || watches->items[i].former_pid == pid)
            return true;
    return false;
}

void watchers_ended(struct watchers *watches, pid_t pid, uint64_t now_ms)
{
    for (size_t i = 0; i < watches->count; i++) {
        struct watchers_item *item = &watches->items[i];
        if (item->former_pid == pid)
            item->former_pid = 0;
        if (item->pid != pid)
            continue;
        item->pid = 0;
        stop_watcher(item);
        item->deaths = now_ms - item->started_ms >= WATCHERS_STABLE_MS ? 1 : item->deaths + 1;
        uint64_t wait_ms = (uint64_t)WATCHERS_RETRY_MS_MIN << MIN_OF(item->deaths, 9u);
        item->retry_ms = now_ms + MIN_OF(wait_ms, (uint64_t)WATCHERS_RETRY_MS_MAX);
    }
}

const struct watchers_change *watchers_find(const struct watchers *watches, const struct hash *token)
{
    return FIND_BY(watches->changes, watches->change_count, token, token);
}

void watchers_consume(struct watchers *watches, const struct hash *token)
{
    for (size_t i = 0; i < watches->change_count; i++)
        if (hash_equal(&watches->changes[i].token, token))
            watches->changes[i].sent_ms = UINT64_MAX; // keep the entry, because a retry may follow
}

// --- processes ---------------------------------------------------------------

static struct watchers_item *find_item(const struct watchers *watches, const struct hash *definition,
                                       uint16_t trigger)
{
    for (size_t i = 0; i < watches->count; i++)
        if (hash_equal(&watches->items[i].definition, definition) && watches->items[i].trigger == trigger)
            return &watches->items[i];
    return NULL;
}

static void send_status(struct watchers *watches, const struct watchers_item *item)
{
    struct frame frame = {.kind = FRAME_WATCH};
    frame.start = (struct frame_start){
        .definition = item->definition, .trigger = item->trigger, .cause = FRAME_FILE, .attempt = 1};
    memcpy(frame.reason, item->error, sizeof frame.reason);
    child_send(watches->child, &frame);
}

// Sets the watcher's status and reports it if it changed. `reason` is packed, or "" if the watcher works.
static void set_status(struct watchers *watches, struct watchers_item *item, const char *reason)
{
    char text[FRAME_REASON_SIZE];
    reason_copy(text, sizeof text, reason);
    if (item->is_reported && strcmp(text, item->error) == 0)
        return;
    item->is_reported = true;
    memcpy(item->error, text, sizeof item->error);
    send_status(watches, item);
}

static void add(struct watchers *watches, const struct hash *definition, uint16_t trigger)
{
    if (watches->count == WATCHERS_COUNT_MAX) {
        process_log_log(EFFECT_WARNING, "more than %d file triggers on this node: ignoring one",
                        WATCHERS_COUNT_MAX);
        return;
    }
    *APPEND(watches->items, watches->count, watches->capacity) =
        (struct watchers_item){.definition = *definition, .trigger = trigger, .output = -1};
}

static void listen_to(const struct watchers *watches, const struct watchers_item *item)
{
    struct epoll_event wanted = {.events = EPOLLIN};
    if (item->output >= 0)
        (void)epoll_ctl(watches->ready, EPOLL_CTL_ADD, item->output, &wanted);
}

void watchers_adopt(struct watchers *watches, const struct watchers_item *item)
{
    *APPEND(watches->items, watches->count, watches->capacity) = *item;
    watches->items[watches->count - 1].is_adopted = true;
    listen_to(watches, item);
}

// Tells an inherited watcher to exit. Its pipe is removed from the epoll set explicitly, because the
// replacement still has it open.
static void retire(const struct watchers *watches, struct watchers_item *item)
{
    (void)epoll_ctl(watches->ready, EPOLL_CTL_DEL, item->output, NULL);
    close(item->output);
    kill(item->pid, WATCH_RETIRE_SIGNAL);
    item->former_pid = item->pid;
}

void watchers_register(struct watchers *watches, const struct hash *definition)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct definition decoded;
    if (!definition_cache_decode(&watches->verified->definitions, definition, &arena, &decoded))
        return;
    for (size_t i = 0; i < decoded.trigger_count; i++) {
        const struct watchers_item *item = find_item(watches, definition, (uint16_t)i);
        if (decoded.triggers[i].kind == DEFINITION_FILE && !item)
            add(watches, definition, (uint16_t)i);
        else if (item && item->error[0])
            send_status(watches, item); // the network process may have restarted
    }
}

void watchers_enable(struct watchers *watches, struct watchers_item *item,
                     const struct definition *definition, const struct account *user, uint64_t now_ms)
{
    bool is_needed = !item->pid || (item->is_adopted && item->output >= 0);
    if (!is_needed || now_ms < item->retry_ms)
        return;
    const struct definition_trigger *trigger = &definition->triggers[item->trigger];
    char changes[24], quiet[24], throttle[24];
    snprintf(changes, sizeof changes, "%u", (unsigned)trigger->changes);
    snprintf(quiet, sizeof quiet, "%llu", (unsigned long long)trigger->quiet_ms);
    snprintf(throttle, sizeof throttle, "%llu", (unsigned long long)trigger->throttle_ms);
    const char *const words[] = {
        "/proc/self/exe", WATCH_ARGUMENT, trigger->path, trigger->name ? trigger->name : "",
        changes,          quiet,          throttle,      NULL};
    char *const environment[] = {NULL};
    char *argv[COUNT_OF(words)];
    memcpy(argv, words, sizeof argv); // exec does not modify the strings
    const struct spawn_request request = {.argv = argv,
                                          .environment = environment,
                                          .path = "/",
                                          .account = user,
                                          .directory = "/",
                                          .input = item->pid ? item->output : 0};
    struct spawn_process process;
    struct reason reason;
    if (!spawn_start(&request, &process, &reason)) {
        set_status(watches, item, reason_make(REASON_WATCH_FAILED, trigger->path, reason.packed).packed);
        item->retry_ms = now_ms + WATCHERS_RETRY_MS_MAX;
        return;
    }
    close(process.errors);
    if (item->pid)
        retire(watches, item);
    item->is_adopted = false;
    item->pid = process.pid;
    item->output = process.output;
    item->started_ms = now_ms;
    listen_to(watches, item);
}

void watchers_disable(struct watchers *watches, struct watchers_item *item, enum reason_code user_error,
                      const char *user)
{
    stop_watcher(item);
    if (user_error)
        set_status(watches, item,
                   reason_make(REASON_WATCH_FAILED, "", reason_make(user_error, user).packed).packed);
    else
        set_status(watches, item, "");
}

// --- file changes ---

// Copies a file name for display, replacing unprintable bytes with '?'.
static void print_name(const char *name, char out[WATCHERS_NAME_SIZE])
{
    bool is_text = name_is_text(bytes_of_text(name), NAME_MAX);
    size_t size = strnlen(name, WATCHERS_NAME_SIZE - 1);
    while (is_text && name[size] && size && ((uint8_t)name[size] & 0xc0) == 0x80)
        size--; // do not split a UTF-8 character
    for (size_t i = 0; i < size; i++) {
        uint8_t c = (uint8_t)name[i];
        out[i] = c < ' ' || c == 0x7f || (c >= 0x80 && !is_text) ? '?' : name[i];
    }
    out[size] = 0;
}

// Formats a change report, such as "create a.csv" or "create a.csv and 3 more".
static void print_change(const struct watch_report *report, char out[FRAME_NAME_SIZE])
{
    char name[WATCHERS_NAME_SIZE] = "";
    uint32_t what = 0;
    const char *first = watch_report_next(report, NULL, &what);
    print_name(first, name);
    snprintf(out, FRAME_NAME_SIZE, "%s %s", definition_file_change_text(what), name);
    if (report->count > 1)
        snprintf(out + strlen(out), FRAME_NAME_SIZE - strlen(out), " and %u more", report->count - 1);
}

static void send_change(struct watchers *watches, struct watchers_change *change, uint64_t now_ms)
{
    struct frame frame = {.kind = FRAME_FILE_CHANGED};
    frame.start = (struct frame_start){.definition = change->definition,
                                       .trigger = change->trigger,
                                       .cause = FRAME_FILE,
                                       .cause_record = change->token,
                                       .attempt = 1};
    print_change(&change->report, frame.file_change);
    change->sent_ms = now_ms;
    child_send(watches->child, &frame);
}

// Converts the errno value that a watcher reported into a status for the user.
static void handle_status(struct watchers *watches, struct watchers_item *item, int problem)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct definition definition;
    if (!definition_cache_decode(&watches->verified->definitions, &item->definition, &arena, &definition))
        return;
    const struct definition_trigger *trigger = &definition.triggers[item->trigger];
    bool is_folder = trigger->name && trigger->name[0];
    struct reason reason = {0};
    if (problem == EACCES)
        reason = reason_make(REASON_WATCH_UNREADABLE, trigger->path, definition.user);
    else if (problem == ENOENT)
        reason = reason_make(is_folder ? REASON_WATCH_NO_DIRECTORY : REASON_WATCH_NO_FILE, trigger->path);
    else if (problem)
        reason = reason_make(REASON_WATCH_ERROR, trigger->path,
                             problem == ENOTDIR ? "not a directory" : strerror(problem));
    set_status(watches, item, reason.packed);
}

static void handle_report(struct watchers *watches, const struct watchers_item *item,
                          const struct watch_report *report)
{
    if (!watch_report_is_valid(report) || !report->count ||
        watches->change_count == WATCHERS_CHANGE_COUNT_MAX) {
        if (!watches->lost_count++)
            process_log_log(EFFECT_WARNING,
                            "file changes arrive faster than their jobs can run; some were dropped");
        return;
    }
    struct watchers_change *change =
        APPEND(watches->changes, watches->change_count, watches->change_capacity);
    *change = (struct watchers_change){.definition = item->definition,
                                       .trigger = item->trigger,
                                       .report = *report,
                                       .wall_ms = clock_wall_ms(),
                                       .seen_ms = clock_now_ms()};
    clock_entropy(change->token.b, sizeof change->token.b);
    send_change(watches, change, change->seen_ms);
}

void watchers_read(struct watchers *watches)
{
    for (size_t i = 0; i < watches->count; i++) {
        struct watchers_item *item = &watches->items[i];
        struct watch_report report;
        ssize_t size = item->output < 0 ? 0 : read(item->output, &report, sizeof report);
        if (size == (ssize_t)sizeof report && watch_report_is_valid(&report) && !report.count)
            handle_status(watches, item, report.problem);
        else if (size == (ssize_t)sizeof report)
            handle_report(watches, item, &report);
        else if (item->output >= 0 && (size >= 0 || errno != EAGAIN))
            kill_watcher(item); // the watcher exited or sent a malformed report
    }
}

static void forget_old(struct watchers *watches, uint64_t now_ms)
{
    size_t kept = 0;
    for (size_t i = 0; i < watches->change_count; i++)
        if (now_ms - watches->changes[i].seen_ms < WATCHERS_CHANGE_MS)
            watches->changes[kept++] = watches->changes[i];
    watches->change_count = kept;
    if (!kept)
        watches->lost_count = 0;
}

void watchers_prune(struct watchers *watches, bool is_stopping)
{
    size_t kept = 0;
    for (size_t i = 0; i < watches->count; i++) {
        if (!is_stopping &&
            rollback_has_definition(&watches->verified->rollback, &watches->items[i].definition))
            watches->items[kept++] = watches->items[i];
        else
            stop_watcher(&watches->items[i]);
    }
    watches->count = kept;
}

void watchers_tick(struct watchers *watches, uint64_t now_ms)
{
    forget_old(watches, now_ms);
    for (size_t i = 0; i < watches->change_count; i++)
        if (watches->changes[i].sent_ms != UINT64_MAX &&
            now_ms - watches->changes[i].sent_ms >= WATCHERS_RESEND_MS)
            send_change(watches, &watches->changes[i], now_ms);
}
