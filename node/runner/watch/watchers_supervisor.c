#include "node/runner/watch/watchers_supervisor.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/os/process_log.h"
#include "node/runner/exec/spawn.h"

void watchers_init(struct watchers *watchers, struct verified_records *verified, struct child *child)
{
    *watchers =
        (struct watchers){.verified = verified, .child = child, .ready = epoll_create1(EPOLL_CLOEXEC)};
}

// Kills the watcher and closes its pipe. Its pid stays recorded, so that its exit is treated as a crash and
// the restart is delayed.
static void kill_watcher(struct watchers_item *item)
{
    if (item->pid)
        kill(item->pid, SIGKILL);
    if (item->former_pid)
        kill(item->former_pid, SIGKILL);
    file_close_fd(&item->output); // closing also removes it from the epoll set
}

static void stop_watcher(struct watchers_item *item)
{
    kill_watcher(item);
    item->pid = item->former_pid = 0;
}

void watchers_deinit(struct watchers *watchers)
{
    for (size_t i = 0; i < watchers->count; i++)
        stop_watcher(&watchers->items[i]);
    file_close_fd(&watchers->ready);
    free(watchers->items);
    free(watchers->changes);
    *watchers = (struct watchers){.ready = -1};
}

bool watchers_has(const struct watchers *watchers, pid_t pid)
{
    for (size_t i = 0; i < watchers->count; i++)
        if (watchers->items[i].pid == pid || watchers->items[i].former_pid == pid)
            return true;
    return false;
}

void watchers_ended(struct watchers *watchers, pid_t pid, uint64_t now_ms)
{
    for (size_t i = 0; i < watchers->count; i++) {
        struct watchers_item *item = &watchers->items[i];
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

const struct watchers_change *watchers_find(const struct watchers *watchers, const struct hash *token)
{
    return FIND_BY(watchers->changes, watchers->change_count, token, token);
}

void watchers_consume(struct watchers *watchers, const struct hash *token)
{
    for (size_t i = 0; i < watchers->change_count; i++)
        if (hash_equal(&watchers->changes[i].token, token))
            // Stop resending the change, but keep it, because a retry of the run may need it.
            watchers->changes[i].sent_ms = UINT64_MAX;
}

// --- processes ---------------------------------------------------------------

static struct watchers_item *find_item(const struct watchers *watchers, const struct hash *definition,
                                       uint16_t trigger)
{
    for (size_t i = 0; i < watchers->count; i++)
        if (hash_equal(&watchers->items[i].definition, definition) && watchers->items[i].trigger == trigger)
            return &watchers->items[i];
    return NULL;
}

static void send_status(struct watchers *watchers, const struct watchers_item *item)
{
    struct frame frame = {.kind = FRAME_WATCH};
    frame.start = (struct frame_start){
        .definition = item->definition, .trigger = item->trigger, .cause = FRAME_FILE, .attempt = 1};
    memcpy(frame.reason, item->error, sizeof frame.reason);
    child_send(watchers->child, &frame);
}

// Sets the watcher's status and reports it if it changed. `reason` is an encoded reason for the failure, or
// "" if the watcher works.
static void set_status(struct watchers *watchers, struct watchers_item *item, const char *reason)
{
    char text[FRAME_REASON_SIZE];
    reason_copy(text, sizeof text, reason);
    if (item->is_reported && strcmp(text, item->error) == 0)
        return;
    item->is_reported = true;
    memcpy(item->error, text, sizeof item->error);
    send_status(watchers, item);
}

static void add(struct watchers *watchers, const struct hash *definition, uint16_t trigger)
{
    if (watchers->count == WATCHERS_COUNT_MAX) {
        process_log(EFFECT_WARNING, "more than %d file triggers on this node: ignoring one",
                    WATCHERS_COUNT_MAX);
        return;
    }
    *APPEND(watchers->items, watchers->count, watchers->capacity) =
        (struct watchers_item){.definition = *definition, .trigger = trigger, .output = -1};
}

static void listen_to(const struct watchers *watchers, const struct watchers_item *item)
{
    struct epoll_event wanted = {.events = EPOLLIN};
    if (item->output >= 0)
        (void)epoll_ctl(watchers->ready, EPOLL_CTL_ADD, item->output, &wanted);
}

void watchers_adopt(struct watchers *watchers, const struct watchers_item *item)
{
    *APPEND(watchers->items, watchers->count, watchers->capacity) = *item;
    watchers->items[watchers->count - 1].is_adopted = true;
    listen_to(watchers, item);
}

// Tells a watcher process from before a hot upgrade to hand over its state and exit. Its pipe must be removed
// from the epoll set explicitly: closing it would not do so, because the new watcher also has it open.
static void retire(const struct watchers *watchers, struct watchers_item *item)
{
    (void)epoll_ctl(watchers->ready, EPOLL_CTL_DEL, item->output, NULL);
    close(item->output);
    kill(item->pid, WATCH_RETIRE_SIGNAL);
    item->former_pid = item->pid;
}

void watchers_register(struct watchers *watchers, const struct hash *definition)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct definition decoded;
    if (!definition_cache_decode(&watchers->verified->definitions, definition, &arena, &decoded))
        return;
    for (size_t i = 0; i < decoded.trigger_count; i++) {
        const struct watchers_item *item = find_item(watchers, definition, (uint16_t)i);
        if (decoded.triggers[i].kind == DEFINITION_FILE && !item)
            add(watchers, definition, (uint16_t)i);
        else if (item && item->error[0])
            // Send the error again, because the network process may have restarted and lost it.
            send_status(watchers, item);
    }
}

void watchers_enable(struct watchers *watchers, struct watchers_item *item,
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
    // Copy the pointers to drop const. This is safe, because exec does not modify the strings.
    memcpy(argv, words, sizeof argv);
    const struct spawn_request request = {.argv = argv,
                                          .environment = environment,
                                          .path = "/",
                                          .account = user,
                                          .directory = "/",
                                          .input = item->pid ? item->output : 0};
    struct spawn_process process;
    struct reason reason;
    if (!spawn_start(&request, &process, &reason)) {
        set_status(watchers, item, reason_make(REASON_WATCH_FAILED, trigger->path, reason.packed).packed);
        item->retry_ms = now_ms + WATCHERS_RETRY_MS_MAX;
        return;
    }
    close(process.errors);
    if (item->pid)
        retire(watchers, item);
    item->is_adopted = false;
    item->pid = process.pid;
    item->output = process.output;
    item->started_ms = now_ms;
    listen_to(watchers, item);
}

void watchers_disable(struct watchers *watchers, struct watchers_item *item, enum reason_code user_error,
                      const char *user)
{
    stop_watcher(item);
    if (user_error)
        set_status(watchers, item,
                   reason_make(REASON_WATCH_FAILED, "", reason_make(user_error, user).packed).packed);
    else
        set_status(watchers, item, "");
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
    uint32_t kind = 0;
    const char *first = watch_report_next(report, NULL, &kind);
    print_name(first, name);
    snprintf(out, FRAME_NAME_SIZE, "%s %s", definition_file_change_text(kind), name);
    if (report->count > 1)
        snprintf(out + strlen(out), FRAME_NAME_SIZE - strlen(out), " and %u more", report->count - 1);
}

static void send_change(struct watchers *watchers, struct watchers_change *change, uint64_t now_ms)
{
    struct frame frame = {.kind = FRAME_FILE_CHANGED};
    frame.start = (struct frame_start){.definition = change->definition,
                                       .trigger = change->trigger,
                                       .cause = FRAME_FILE,
                                       .cause_record = change->token,
                                       .attempt = 1};
    print_change(&change->report, frame.file_change);
    change->sent_ms = now_ms;
    child_send(watchers->child, &frame);
}

// Converts the errno value that a watcher reported into a status for the user.
static void handle_status(struct watchers *watchers, struct watchers_item *item, int problem)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct definition definition;
    if (!definition_cache_decode(&watchers->verified->definitions, &item->definition, &arena, &definition))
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
    set_status(watchers, item, reason.packed);
}

static void handle_report(struct watchers *watchers, const struct watchers_item *item,
                          const struct watch_report *report)
{
    if (!watch_report_is_valid(report) || !report->count ||
        watchers->change_count == WATCHERS_CHANGE_COUNT_MAX) {
        if (!watchers->lost_count++)
            process_log(EFFECT_WARNING,
                        "file changes arrive faster than their jobs can run; some were dropped");
        return;
    }
    struct watchers_change *change =
        APPEND(watchers->changes, watchers->change_count, watchers->change_capacity);
    *change = (struct watchers_change){.definition = item->definition,
                                       .trigger = item->trigger,
                                       .report = *report,
                                       .wall_ms = clock_wall_ms(),
                                       .seen_ms = clock_now_ms()};
    clock_entropy(change->token.b, sizeof change->token.b);
    send_change(watchers, change, change->seen_ms);
}

void watchers_read(struct watchers *watchers)
{
    for (size_t i = 0; i < watchers->count; i++) {
        struct watchers_item *item = &watchers->items[i];
        struct watch_report report;
        ssize_t size = item->output < 0 ? 0 : read(item->output, &report, sizeof report);
        if (size == (ssize_t)sizeof report && watch_report_is_valid(&report) && !report.count)
            handle_status(watchers, item, report.problem);
        else if (size == (ssize_t)sizeof report)
            handle_report(watchers, item, &report);
        else if (item->output >= 0 && (size >= 0 || errno != EAGAIN))
            kill_watcher(item); // the watcher exited or sent a malformed report
    }
}

static void forget_old(struct watchers *watchers, uint64_t now_ms)
{
    size_t kept = 0;
    for (size_t i = 0; i < watchers->change_count; i++)
        if (now_ms - watchers->changes[i].seen_ms < WATCHERS_CHANGE_MS)
            watchers->changes[kept++] = watchers->changes[i];
    watchers->change_count = kept;
    if (!kept)
        watchers->lost_count = 0;
}

void watchers_prune(struct watchers *watchers, bool is_stopping)
{
    size_t kept = 0;
    for (size_t i = 0; i < watchers->count; i++) {
        if (!is_stopping &&
            rollback_has_definition(&watchers->verified->rollback, &watchers->items[i].definition))
            watchers->items[kept++] = watchers->items[i];
        else
            stop_watcher(&watchers->items[i]);
    }
    watchers->count = kept;
}

void watchers_tick(struct watchers *watchers, uint64_t now_ms)
{
    forget_old(watchers, now_ms);
    for (size_t i = 0; i < watchers->change_count; i++)
        if (watchers->changes[i].sent_ms != UINT64_MAX &&
            now_ms - watchers->changes[i].sent_ms >= WATCHERS_RESEND_MS)
            send_change(watchers, &watchers->changes[i], now_ms);
}
