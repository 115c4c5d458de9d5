#include "node/runner/exec/children.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/os/process_log.h"
#include "node/runner/exec/supervisor.h"
#include "proto/base/sorted_array.h"

enum { CHECK_MS = 100, KILL_MS = 10000, CLOSE_MS = 2000, EVENT_COUNT = 64 };

// --- the table ---

static struct children_entry *add_entry(struct children *children, const struct children_entry *from)
{
    struct children_entry *entry = base_copy(from, sizeof *from);
    entry->table = children;
    entry->index = children->count;
    *APPEND(children->items, children->count, children->capacity) = entry;
    return entry;
}

static void close_files(int *files, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (files[i] > 0)
            file_close_fd(&files[i]);
        files[i] = 0;
    }
}

static bool watch_socket(struct children_entry *entry, int operation)
{
    return epoll_ctl(entry->table->ready, operation, entry->socket,
                     &(struct epoll_event){.events = EPOLLIN, .data.ptr = entry}) == 0;
}

static void close_socket(struct children_entry *entry)
{
    if (entry->socket) // closing alone leaves it in the epoll set while a forked child has a copy
        (void)watch_socket(entry, EPOLL_CTL_DEL);
    close_files(&entry->socket, 1);
}

static void remove_entry(struct children_entry *entry)
{
    struct children *children = entry->table;
    struct children_entry *last = children->items[--children->count];
    children->items[entry->index] = last;
    last->index = entry->index;
    close_socket(entry);
    close_files(entry->files, SUPERVISOR_VALUES);
    close_files(entry->legacy.lifeline, COUNT_OF(entry->legacy.lifeline));
    if (entry->legacy.guard)
        kill(entry->legacy.guard, SIGKILL);
    free(entry);
}

static void notify(struct children_entry *entry)
{
    if (entry->owner.on_change)
        entry->owner.on_change(entry->owner.context, entry);
    if (entry->report.phase == SUPERVISOR_DONE)
        entry->owner.on_change = NULL;
}

static void finish(struct children_entry *entry)
{
    entry->report.phase = SUPERVISOR_DONE;
    notify(entry);
    remove_entry(entry);
}

struct children_entry *children_add_plain(struct children *children, pid_t pid, struct children_owner owner)
{
    return add_entry(children, &(struct children_entry){.state = CHILDREN_PLAIN, .pid = pid, .owner = owner});
}

struct children_entry *children_inherit(struct children *children, const struct children_entry *saved)
{
    struct children_entry *entry = add_entry(children, saved);
    entry->state = entry->pid ? CHILDREN_SUPERVISED : CHILDREN_UNSUPERVISED;
    entry->is_inherited = true;
    return entry;
}

// A process that has left its session and environment is taken for part of a command whose supervisor died
// if it is younger than the command, and no other child accounts for it.
static bool owns_orphan(const void *context, pid_t session, uint64_t start_ticks)
{
    const struct children_entry *entry = context;
    const struct children *children = entry->table;
    for (size_t i = 0; i < children->count; i++)
        if (session == children->items[i]->pid || session == children->items[i]->report.pid)
            return false;
    return start_ticks >= entry->start_ticks && !FIND_BY(children->idle, children->idle_count, pid, &session);
}

struct process_set children_set_of(const struct children_entry *entry)
{
    const bool is_init = getpid() == 1; // it inherits the orphans of the whole container
    return (struct process_set){.supervisor = entry->pid,
                                .session = entry->report.pid,
                                .run = entry->run,
                                .owns_orphan = entry->start_ticks && !is_init ? owns_orphan : NULL,
                                .context = entry};
}

[[noreturn]] static void guard_main(pid_t runner, const struct process_set *set)
{
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    file_close_range(0, INT_MAX);
    setpgid(0, 0);
    prctl(PR_SET_NAME, "katydid-guard", 0, 0, 0);
    prctl(PR_SET_PDEATHSIG, SIGCONT, 0, 0, 0);
    while (getppid() == runner)
        sigwaitinfo(&all, NULL);
    process_set_kill_orphaned(set);
    _exit(0);
}

void children_guard_legacy(struct children *children)
{
    const pid_t runner = getpid();
    for (size_t i = 0; i < children->count; i++) {
        struct children_entry *entry = children->items[i];
        const struct process_set set = children_set_of(entry);
        if (entry->pid || entry->start_ticks || !set.session || entry->legacy.guard ||
            entry->command == SUPERVISOR_RELEASE)
            continue;
        const pid_t pid = fork();
        if (pid == 0)
            guard_main(runner, &set);
        if (pid < 0)
            process_log(EFFECT_WARNING, "the children of process %ld may outlive the agent: fork: %s",
                        (long)set.session, strerror(errno));
        entry->legacy.guard = MAX_OF(pid, 0);
    }
}

void children_wire_authority(struct wire *wire, struct run_authority *member)
{
    supervisor_wire_text(wire, member->job, sizeof member->job);
    WIRE_BYTES(wire, member->definer.b);
    WIRE_BYTES(wire, member->requester.b);
    WIRE_BYTES(wire, member->command.b);
}

void children_wire_grant(struct wire *wire, struct run_authority *member)
{
    if (!wire->out && !wire->reader.rest.size)
        return;
    WIRE_NUMBER(wire, member->grant.number, 8);
    WIRE_BYTES(wire, member->grant.id.hash.b);
}

void children_note_grant(struct run_authority *authority, const struct authority_log *log,
                         const struct node_id *signer)
{
    const struct authority_log_head grant = authority_log_get_grant(log, signer);
    if (grant.number > authority->grant.number || !authority_log_extends(log, &authority->grant))
        authority->grant = grant;
}

bool children_is_starting(const struct children_entry *entry)
{
    return entry && entry->report.phase == SUPERVISOR_STARTING;
}

// --- starting ---

struct children_entry *children_prepare(struct children *children, const struct run_id *run,
                                        const struct spawn_request *request, const struct spawn_pipes *pipes,
                                        struct children_owner owner)
{
    struct children_entry entry = {
        .owner = owner,
        .user = request->account->user,
        .files = {supervisor_write_request(request), pipes->output[1], pipes->errors[1], pipes->values}};
    if (entry.files[SUPERVISOR_REQUEST] < 0)
        entry.report.diagnosis.reason = reason_make(REASON_START_ERROR, strerror(errno));
    if (run)
        entry.run = *run;
    return add_entry(children, &entry);
}

struct children_entry *children_submit(struct children_entry *entry)
{
    struct children *children = entry->table;
    assert(entry->state == CHILDREN_PREPARED);
    entry->state = CHILDREN_WAITING;
    entry->turn = children->turn + 1;
    struct children_entry **link = &children->first_waiting;
    for (; *link && (*link)->turn <= entry->turn; link = &(*link)->next_waiting)
        entry->turn += (*link)->user == entry->user && (*link)->turn == entry->turn;
    entry->next_waiting = *link;
    *link = entry;
    return entry;
}

static bool add_spare(struct children *children, uint64_t now_ms)
{
    struct children_idle spare = {.since_ms = now_ms};
    if (!supervisor_launch(&spare.pid, &spare.socket))
        return false;
    children->idle[children->idle_count++] = spare;
    return true;
}

// Sends the START to an idle supervisor, or to a new one if all have died. Returns false with a reason in the
// report.
static bool assign(struct children *children, struct children_entry *entry, uint64_t now_ms)
{
    entry->start_ticks = process_set_now_ticks();
    for (bool is_new = false; !is_new; close_socket(entry)) {
        is_new = !children->idle_count;
        if (is_new && !add_spare(children, now_ms))
            break;
        const struct children_idle *idle = &children->idle[--children->idle_count];
        entry->socket = idle->socket;
        if (!watch_socket(entry, EPOLL_CTL_ADD) ||
            !supervisor_send(entry->socket, SUPERVISOR_START, entry->files))
            continue;
        entry->pid = idle->pid;
        entry->state = CHILDREN_SUPERVISED;
        children->starting_count++;
        children->assigned_ms = now_ms;
        return true;
    }
    entry->report.diagnosis.reason = reason_make(REASON_START_ERROR, strerror(errno));
    return false;
}

static uint64_t next_start_ms(const struct children *children)
{
    if (!children->first_waiting)
        return UINT64_MAX;
    return children->idle_count || children->starting_count < CHILDREN_STARTING_COUNT
               ? 0
               : children->assigned_ms + CHILDREN_STUCK_MS;
}

static void start_next(struct children *children, uint64_t now_ms)
{
    struct children_entry *entry = children->first_waiting;
    children->first_waiting = entry->next_waiting;
    children->turn = entry->turn;
    const bool is_assigned = !entry->report.diagnosis.reason.packed[0] && assign(children, entry, now_ms);
    close_files(entry->files, SUPERVISOR_VALUES);
    if (!is_assigned)
        finish(entry);
}

void children_keep_spare(struct children *children, uint64_t now_ms)
{
    while (children->idle_count && now_ms >= children->idle[0].since_ms + CHILDREN_IDLE_MS) {
        close(children->idle[0].socket);
        SORTED_REMOVE(children->idle, children->idle_count, 0);
    }
    if (!children->idle_count && children->assigned_ms && now_ms < children->assigned_ms + CHILDREN_IDLE_MS)
        (void)add_spare(children, now_ms); // on failure, the next start tries again and reports why
}

// --- signalling ---

static void signal_set(const struct children_entry *entry, int signal)
{
    const struct process_set set = children_set_of(entry);
    process_set_signal(&set, signal);
}

void children_send(struct children_entry *entry, enum supervisor_command command)
{
    if (entry->command == SUPERVISOR_KILL || (entry->report.phase == SUPERVISOR_DONE && !entry->socket))
        return;
    entry->command = command;
    entry->table->check_at_ms = 0;
    if (entry->state <= CHILDREN_WAITING) {
        entry->report.diagnosis.reason = reason_make(REASON_STOPPED_BEFORE_START);
    } else if (entry->socket) {
        (void)supervisor_send(entry->socket, command, NULL); // fails only if the supervisor has died
        kill(entry->pid, SIGCONT); // a command of the same user may have stopped its parent
    } else if (command == SUPERVISOR_TERM) {
        signal_set(entry, SIGTERM);
        signal_set(entry, SIGCONT);
    }
}

void children_release(struct children_entry *entry, const struct run_authority *authority)
{
    entry->authority = *authority;
    children_send(entry, SUPERVISOR_RELEASE);
}

void children_abandon(struct children_entry **entry)
{
    if (!*entry)
        return;
    (*entry)->owner.on_change = NULL;
    if ((*entry)->state == CHILDREN_PLAIN)
        remove_entry(*entry);
    else if ((*entry)->command != SUPERVISOR_RELEASE)
        children_send(*entry, SUPERVISOR_KILL);
    *entry = NULL;
}

// --- reports and exits ---

// Reads one report and passes it on. Returns false if there is none.
static bool read_report(struct children_entry *entry)
{
    uint8_t message[2 * sizeof entry->report + SUPERVISOR_VALUES_SIZE];
    const ssize_t size = entry->socket ? recv(entry->socket, message, sizeof message, MSG_DONTWAIT) : 0;
    if (size == 0)
        close_socket(entry);
    if (size <= 0)
        return size < 0 &&
               errno == ECONNRESET; // the dead supervisor left a command unread; its reports follow
    struct wire wire = wire_reading(bytes_of(message, (size_t)size));
    entry->table->starting_count -= children_is_starting(entry);
    entry->report = (struct supervisor_report){0};
    supervisor_wire_report(&wire, &entry->report);
    entry->report.sync = reader_u8(&wire.reader);
    entry->masked_values = reader_u8(&wire.reader) ? &wire.reader.rest : NULL;
    notify(entry);
    entry->masked_values = NULL;
    return true;
}

void children_read(struct children *children)
{
    struct epoll_event events[EVENT_COUNT];
    const int count = epoll_wait(children->ready, events, EVENT_COUNT, 0);
    for (int i = 0; i < count; i++) {
        struct children_entry *entry = events[i].data.ptr;
        if (!read_report(entry) || !entry->report.is_idle)
            continue;
        if (!entry->is_inherited && children->idle_count < CHILDREN_IDLE_COUNT_MAX &&
            watch_socket(entry, EPOLL_CTL_DEL)) {
            children->idle[children->idle_count++] =
                (struct children_idle){entry->pid, entry->socket, clock_now_ms()};
            entry->socket = 0;
        }
        remove_entry(entry);
    }
}

static bool has_survivor(const struct children_entry *entry)
{
    return entry->give_up_ms && clock_now_ms() >= entry->give_up_ms;
}

// The main process dies with its supervisor. The others are our children now, and are killed too.
static void supervisor_exited(struct children_entry *entry)
{
    struct supervisor_report *report = &entry->report;
    while (read_report(entry))
        continue;
    if (report->phase == SUPERVISOR_DONE) {
        remove_entry(entry);
        return;
    }
    process_log(EFFECT_WARNING, "supervisor %ld died; killing the processes of its command",
                (long)entry->pid);
    secret_files_sweep();
    close_socket(entry);
    entry->table->starting_count -= children_is_starting(entry);
    entry->state = CHILDREN_UNSUPERVISED;
    entry->command = SUPERVISOR_KILL;
    entry->pid = 0;
    entry->is_lost = report->phase < SUPERVISOR_EXITED;
    if (entry->is_lost) {
        report->status = SIGKILL;
        report->diagnosis.reason = has_survivor(entry)
                                       ? reason_make(REASON_PROCESS_SURVIVED, "the starting command")
                                       : reason_make(REASON_SUPERVISOR_DIED);
    }
    report->last_status = SIGKILL;
    report->is_output_incomplete |= report->phase == SUPERVISOR_EMPTY;
    report->phase = SUPERVISOR_EXITED;
}

static void unsupervised_exited(struct children_entry *entry, pid_t pid, int status,
                                const struct rusage *usage)
{
    struct supervisor_report *report = &entry->report;
    const struct process_set set = children_set_of(entry);
    for (size_t i = 0; i < COUNT_OF(entry->legacy.forwarders); i++)
        if (pid == entry->legacy.forwarders[i]) {
            entry->legacy.forwarders[i] = 0;
            report->is_output_incomplete |= status != 0;
        }
    if (pid == entry->legacy.guard)
        entry->legacy.guard = 0;
    if (pid != report->pid || report->phase != SUPERVISOR_RUNNING)
        return;
    supervisor_record_exit(report, pid, status, usage);
    if (!process_set_is_empty(&set, report->leftover))
        notify(entry);
}

void children_reap(struct children *children)
{
    struct rusage usage;
    int status;
    for (pid_t pid; (pid = wait4(-1, &status, WNOHANG, &usage)) > 0; children->check_at_ms = 0)
        for (size_t i = children->count; i-- > 0;) {
            struct children_entry *entry = children->items[i];
            if (entry->state == CHILDREN_UNSUPERVISED) {
                unsupervised_exited(entry, pid, status, &usage);
            } else if (entry->pid == pid && entry->state == CHILDREN_SUPERVISED) {
                supervisor_exited(entry);
            } else if (entry->pid == pid) {
                entry->report.status = status;
                finish(entry);
            }
        }
}

// Does a supervisor's work for a command that has none. The last process of its set is our child, so SIGCHLD
// announces every step.
static void advance_unsupervised(struct children_entry *entry)
{
    struct supervisor_report *report = &entry->report;
    const struct process_set set = children_set_of(entry);
    const pid_t forwarder = entry->legacy.forwarders[entry->legacy.forwarders[0] ? 0 : 1];
    const bool gives_up = has_survivor(entry);
    if (gives_up)
        supervisor_record_survivor(report);
    if (report->phase == SUPERVISOR_EXITED &&
        (gives_up || entry->command == SUPERVISOR_RELEASE || process_set_is_empty(&set, report->leftover))) {
        report->phase = SUPERVISOR_EMPTY;
        notify(entry);
    }
    if (report->phase >= SUPERVISOR_EMPTY && forwarder)
        kill(forwarder, OUTPUT_FORWARDER_END_SIGNAL);
    else if (report->phase >= SUPERVISOR_EMPTY)
        finish(entry);
}

// Returns true if the runner has to kill the set itself: there is no supervisor, or it may be blocked until
// exec.
static bool needs_kill(const struct children_entry *entry)
{
    return entry->command == SUPERVISOR_KILL &&
           (entry->state == CHILDREN_UNSUPERVISED || (entry->socket && children_is_starting(entry)));
}

void children_tick(struct children *children, uint64_t now_ms)
{
    while (now_ms >= next_start_ms(children))
        start_next(children, now_ms);
    if (now_ms < children->check_at_ms)
        return;
    children->check_at_ms = UINT64_MAX;
    for (size_t i = children->count; i-- > 0;) {
        struct children_entry *entry = children->items[i];
        if (needs_kill(entry)) {
            signal_set(entry, SIGKILL);
            if (!entry->give_up_ms)
                entry->give_up_ms = now_ms + KILL_MS;
            if (entry->pid && has_survivor(entry)) // the supervisor would wait for the exec for ever
                kill(entry->pid, SIGKILL);
            children->check_at_ms = MIN_OF(children->check_at_ms, now_ms + CHECK_MS);
        }
        if (entry->state == CHILDREN_UNSUPERVISED)
            advance_unsupervised(entry);
    }
}

uint64_t children_deadline_ms(const struct children *children)
{
    return MIN_OF(next_start_ms(children), children->check_at_ms);
}

// --- opening and closing ---

int children_open(struct children *children)
{
    children->ready = epoll_create1(EPOLL_CLOEXEC);
    if (children->ready < 0 || prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0)
        return -errno;
    for (size_t i = 0; i < children->count; i++)
        if (children->items[i]->socket && !watch_socket(children->items[i], EPOLL_CTL_ADD))
            return -errno;
    return 0;
}

static void await_exit(pid_t pid, uint64_t until_ms)
{
    while (waitpid(pid, NULL, WNOHANG) == 0 && clock_now_ms() < until_ms)
        usleep(1000);
}

void children_close(struct children *children)
{
    const uint64_t until_ms = clock_now_ms() + CLOSE_MS;
    for (size_t i = 0; i < children->idle_count; i++)
        close(children->idle[i].socket);
    for (size_t i = 0; i < children->count; i++) {
        if (needs_kill(children->items[i]))
            signal_set(children->items[i], SIGKILL);
        close_socket(children->items[i]);
    }
    while (children->idle_count)
        await_exit(children->idle[--children->idle_count].pid, until_ms);
    for (size_t i = 0; i < children->count; i++)
        if (children->items[i]->state == CHILDREN_SUPERVISED &&
            children->items[i]->command != SUPERVISOR_RELEASE)
            await_exit(children->items[i]->pid, until_ms);
}

void children_deinit(struct children *children)
{
    for (size_t i = children->count; i-- > 0;)
        remove_entry(children->items[i]);
    free(children->items);
    close_files(&children->ready, 1);
    *children = (struct children){0};
}

bool children_share_is_used_up(const struct share_accounts *shares, const struct share_owner *key,
                               const struct share_table *table)
{
    // Four kinds, pools of twice the budget and three descriptors for each child make under a fifth of the
    // limit.
    enum { FILES_PER_CHILD = 128 };
    struct share_amount budget = table->budget;
    struct rlimit limit;
    if (key->class == SHARE_RESTRICTED && getrlimit(RLIMIT_NOFILE, &limit) == 0)
        budget.count = MIN_OF(budget.count, (uint64_t)MAX_OF(limit.rlim_cur / FILES_PER_CHILD, (rlim_t)1));
    return share_is_used_up(shares, &key->id, budget);
}
