#include "node/runner/exec/spawn_pool.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "node/os/worker_thread.h"
#include "proto/reason/reason.h"

// Stack size of a spawn thread. Only sanitizer builds need this much; unused pages cost no memory.
enum { STACK_SIZE = 512 * 1024 };
enum { LOW_COUNT = 3 }; // for standard output, standard error and the values file

struct spawn_pool_item {
    struct spawn_pool *pool;
    struct spawn_pool_item *next;
    struct arena arena;           // holds the copied request
    struct spawn_request request; // deep copy of the caller's request
    struct account account;
    struct spawn_pipes pipes;
    bool is_cancelled;
    bool is_awaited; // signal `ready` when this start finishes
    pid_t pid;       // 0 until the process exists; the kernel writes it while other threads read it
    struct spawn_pool_result done;
};

struct item_list {
    struct spawn_pool_item *first, **end;
};

struct spawn_pool {
    struct worker worker; // its mutex guards the members below
    struct item_list waiting, busy, done;
    size_t waiting_count, idle_count;
    uint64_t progress_ms; // when a thread last picked up a request or was created
    // Descriptor of /dev/null; it is duplicated onto the descriptor numbers in `low` to keep them reserved
    int null;
    int low[SPAWN_POOL_COUNT]
           [LOW_COUNT]; // owned; low descriptor numbers reserved for each initial thread's pipes
    size_t low_count;   // number of rows of `low` not yet assigned to a thread
    bool is_closing;
    bool is_ready; // the `ready` eventfd has been signaled
    int ready;
};

// --- lists -------------------------------------------------------------------

static void init_list(struct item_list *list)
{
    list->first = NULL;
    list->end = &list->first;
}

static void add_last(struct item_list *list, struct spawn_pool_item *item)
{
    item->next = NULL;
    *list->end = item;
    list->end = &item->next;
}

static void remove_item(struct item_list *list, const struct spawn_pool_item *item)
{
    struct spawn_pool_item **link = &list->first;
    while (*link != item)
        link = &(*link)->next;
    *link = item->next;
    if (!*link)
        list->end = link;
}

// --- threads -----------------------------------------------------------------

static void start_command(struct spawn_pool_item *item)
{
    struct spawn_pool_result *done = &item->done;
    struct spawn_diagnosis result;
    done->is_started = spawn_exec(&item->request, &item->pipes, &item->pid, &result);
    done->reason = result.reason;
    done->exec_problem = result.exec_problem;
    memcpy(done->set_id_program, result.set_id_program, sizeof done->set_id_program);
    done->pid = done->is_started ? item->pid : 0;
}

// Moves the write ends of a command's output pipes to the reserved descriptor numbers in `low`. Low numbers
// make the start faster, because the child copies every descriptor up to the highest one that it needs
// (spawn.c), and thousands may be open. Does nothing if `low` is NULL.
static void lower_pipes(struct spawn_pipes *pipes, const int *low)
{
    if (!low || dup3(pipes->output[1], low[0], O_CLOEXEC) < 0 ||
        dup3(pipes->errors[1], low[1], O_CLOEXEC) < 0)
        return;
    spawn_close_writers(pipes);
    pipes->output[1] = low[0];
    pipes->errors[1] = low[1];
    if (pipes->values && dup3(pipes->values, low[2], O_CLOEXEC) >= 0)
        pipes->values = low[2];
}

// Closes the write ends of a command's output pipes. If they used reserved descriptor numbers, points those
// at /dev/null so that they stay reserved.
static void release_pipes(const struct spawn_pool *pool, const struct spawn_pipes *pipes, const int *low)
{
    if (!low || pipes->output[1] != low[0])
        spawn_close_writers(pipes);
    for (int i = 0; low && i < LOW_COUNT; i++)
        (void)dup3(pool->null, low[i], O_CLOEXEC);
}

// Makes the `ready` descriptor readable. The mutex must be locked.
static void signal_ready(struct spawn_pool *pool)
{
    const uint64_t one = 1;
    if (!pool->is_ready)
        (void)!write(pool->ready, &one, sizeof one);
    pool->is_ready = true;
}

static void *spawn_thread(void *argument)
{
    struct spawn_pool *pool = argument;
    pthread_mutex_lock(&pool->worker.mutex);
    const int *low = pool->low_count ? pool->low[--pool->low_count] : NULL;
    for (;;) {
        pool->idle_count++;
        while (!pool->waiting.first && !pool->is_closing)
            pthread_cond_wait(&pool->worker.change, &pool->worker.mutex);
        pool->idle_count--;
        if (pool->is_closing)
            break;
        struct spawn_pool_item *item = pool->waiting.first;
        remove_item(&pool->waiting, item);
        pool->waiting_count--;
        add_last(&pool->busy, item);
        pool->progress_ms = clock_now_ms();
        bool is_wanted = !item->is_cancelled;
        pthread_mutex_unlock(&pool->worker.mutex);
        lower_pipes(&item->pipes, low);
        if (is_wanted)
            start_command(item);
        else
            item->done.reason = reason_make(REASON_STOPPED_BEFORE_START);
        opened_secrets_deinit(&item->request.secrets);
        release_pipes(pool, &item->pipes, low);
        pthread_mutex_lock(&pool->worker.mutex);
        remove_item(&pool->busy, item);
        add_last(&pool->done, item);
        if (item->is_awaited || !item->done.is_started)
            signal_ready(pool);
    }
    pthread_cond_broadcast(&pool->worker.change);
    // Drop this thread's reference to the pool. It is never the last one, because spawn_pool_close keeps its
    // own while any thread remains.
    (void)worker_release(&pool->worker);
    return NULL;
}

// Returns the number of threads. The caller must hold the mutex, as must callers of add_thread.
static size_t thread_count(const struct spawn_pool *pool)
{
    return pool->worker.reference_count - 1;
}

static int add_thread(struct spawn_pool *pool)
{
    pool->progress_ms = clock_now_ms();
    return worker_start(&pool->worker, spawn_thread, pool, STACK_SIZE);
}

static int open_low(struct spawn_pool *pool)
{
    pool->null = open("/dev/null", O_RDWR | O_CLOEXEC);
    for (; pool->null >= 0 && pool->low_count < SPAWN_POOL_COUNT; pool->low_count++)
        for (int i = 0; i < LOW_COUNT; i++)
            if ((pool->low[pool->low_count][i] = fcntl(pool->null, F_DUPFD_CLOEXEC, 0)) < 0)
                return -1;
    return pool->null;
}

static void close_low(const struct spawn_pool *pool)
{
    for (size_t i = 0; i < SPAWN_POOL_COUNT; i++)
        for (int k = 0; k < LOW_COUNT; k++)
            if (pool->low[i][k] > 0)
                close(pool->low[i][k]);
    if (pool->null >= 0)
        close(pool->null);
}

struct spawn_pool *spawn_pool_open(void)
{
    struct spawn_pool *pool = base_alloc(1, sizeof *pool);
    init_list(&pool->waiting);
    init_list(&pool->busy);
    init_list(&pool->done);
    worker_init(&pool->worker);
    pool->null = -1;
    pool->ready = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    int error = pool->ready < 0 || open_low(pool) < 0 ? errno : add_thread(pool);
    if (!error)
        return pool;
    close_low(pool);
    if (pool->ready >= 0)
        close(pool->ready);
    free(pool);
    errno = error;
    return NULL;
}

static void free_items(struct item_list *list)
{
    while (list->first) {
        struct spawn_pool_item *item = list->first;
        list->first = item->next;
        opened_secrets_deinit(&item->request.secrets);
        arena_deinit(&item->arena);
        free(item);
    }
}

void spawn_pool_close(struct spawn_pool *pool)
{
    if (!pool)
        return;
    pthread_mutex_lock(&pool->worker.mutex);
    pool->is_closing = true;
    pthread_cond_broadcast(&pool->worker.change);
    while (thread_count(pool) && !pool->busy.first)
        pthread_cond_wait(&pool->worker.change, &pool->worker.mutex);
    // If a thread is still blocked on a file system, leak the pool. The process is exiting anyway.
    if (thread_count(pool)) {
        pthread_mutex_unlock(&pool->worker.mutex);
        return;
    }
    (void)worker_release(&pool->worker);
    free_items(&pool->waiting);
    free_items(&pool->done);
    close_low(pool);
    close(pool->ready);
    free(pool);
}

int spawn_pool_fd(const struct spawn_pool *pool)
{
    return pool->ready;
}

// --- calls from the runner ---

static char *const *copy_list(struct arena *arena, char *const *list)
{
    size_t count = 0;
    while (list[count])
        count++;
    const char **copy = arena_alloc(arena, count + 1, sizeof *copy);
    for (size_t i = 0; i < count; i++)
        copy[i] = arena_text(arena, bytes_of_text(list[i]));
    return (char *const *)(uintptr_t)copy; // exec does not modify the strings
}

static void copy_request(struct spawn_pool_item *item, const struct spawn_request *request)
{
    struct arena *arena = &item->arena;
    const struct account *account = request->account;
    struct bytes input = request->standard_input;
    arena->ceiling = SIZE_MAX;
    item->account = *account;
    item->account.groups = arena_alloc(arena, account->group_count + 1, sizeof *account->groups);
    if (account->group_count) // Skip the copy if there are no groups, as for a user without a passwd entry.
        memcpy(item->account.groups, account->groups, account->group_count * sizeof *account->groups);
    item->request = (struct spawn_request){
        .argv = copy_list(arena, request->argv),
        .environment = copy_list(arena, request->environment),
        .path = arena_text(arena, bytes_of_text(request->path)),
        .account = &item->account,
        .directory = request->directory ? arena_text(arena, bytes_of_text(request->directory)) : NULL,
        .script = request->script ? arena_text(arena, bytes_of_text(request->script)) : NULL,
        .script_index = request->script_index,
        .env_file = env_file_copy(&request->env_file, arena),
        .secrets = opened_secrets_copy(&request->secrets),
        .limits = request->limits,
        .subject = request->subject,
        .reports_set_id = request->reports_set_id,
        .is_dry_run = request->is_dry_run,
        .gets_own_program = request->gets_own_program};
    if (request->limits.cpus)
        item->request.limits.cpus = arena_text(arena, bytes_of_text(request->limits.cpus));
    if (input.size) {
        uint8_t *copy = arena_alloc(arena, input.size, 1);
        memcpy(copy, input.data, input.size);
        item->request.standard_input = bytes_of(copy, input.size);
    }
}

struct spawn_pool_item *spawn_pool_prepare(struct spawn_pool *pool, const struct run_id *run,
                                           const struct spawn_request *request,
                                           const struct spawn_pipes *pipes)
{
    struct spawn_pool_item *item = base_alloc(1, sizeof *item);
    copy_request(item, request);
    item->pipes = *pipes;
    item->done.run = *run;
    item->pool = pool;
    return item;
}

void spawn_pool_submit(struct spawn_pool_item *item)
{
    struct spawn_pool *pool = item->pool;
    pthread_mutex_lock(&pool->worker.mutex);
    add_last(&pool->waiting, item);
    if (++pool->waiting_count > pool->idle_count && thread_count(pool) < SPAWN_POOL_COUNT)
        (void)add_thread(pool); // on failure the existing threads handle the request
    pthread_cond_signal(&pool->worker.change);
    pthread_mutex_unlock(&pool->worker.mutex);
}

struct spawn_pool_item *spawn_pool_add(struct spawn_pool *pool, const struct run_id *run,
                                       const struct spawn_request *request, const struct spawn_pipes *pipes)
{
    struct spawn_pool_item *item = spawn_pool_prepare(pool, run, request, pipes);
    spawn_pool_submit(item);
    return item;
}

bool spawn_pool_pop(struct spawn_pool *pool, struct spawn_pool_result *ret_done)
{
    uint64_t count;
    pthread_mutex_lock(&pool->worker.mutex);
    struct spawn_pool_item *item = pool->done.first;
    if (item)
        remove_item(&pool->done, item);
    else if (pool->is_ready)
        pool->is_ready = read(pool->ready, &count, sizeof count) < 0;
    pthread_mutex_unlock(&pool->worker.mutex);
    if (!item)
        return false;
    *ret_done = item->done;
    arena_deinit(&item->arena);
    free(item);
    return true;
}

static pid_t pid_of(const struct spawn_pool_item *item)
{
    return __atomic_load_n(&item->pid, __ATOMIC_ACQUIRE);
}

void spawn_pool_cancel(struct spawn_pool_item *item)
{
    struct spawn_pool *pool = item->pool;
    pthread_mutex_lock(&pool->worker.mutex);
    item->is_cancelled = true;
    // The pid is still valid: the child is reaped only after its item is popped, or by its own thread after
    // clearing the pid.
    if (pid_of(item) > 0)
        kill(pid_of(item), SIGKILL);
    pthread_mutex_unlock(&pool->worker.mutex);
}

void spawn_pool_await(struct spawn_pool_item *item)
{
    struct spawn_pool *pool = item->pool;
    pthread_mutex_lock(&pool->worker.mutex);
    item->is_awaited = true;
    // Wake the runner now if any start has already finished, because the awaited start may be among them.
    if (pool->done.first)
        signal_ready(pool);
    pthread_mutex_unlock(&pool->worker.mutex);
}

static struct spawn_pool_item *find(const struct item_list *list, pid_t pid)
{
    struct spawn_pool_item *item = list->first;
    while (item && pid_of(item) != pid)
        item = item->next;
    return item;
}

bool spawn_pool_has(struct spawn_pool *pool, pid_t pid)
{
    pthread_mutex_lock(&pool->worker.mutex);
    struct spawn_pool_item *item = find(&pool->busy, pid);
    bool is_done = !item && find(&pool->done, pid);
    if (item)
        item->is_awaited = true;
    if (is_done)
        signal_ready(pool);
    pthread_mutex_unlock(&pool->worker.mutex);
    return item || is_done;
}

void spawn_pool_tick(struct spawn_pool *pool, uint64_t now_ms)
{
    if (now_ms < spawn_pool_deadline_ms(pool))
        return;
    pthread_mutex_lock(&pool->worker.mutex);
    (void)add_thread(pool); // If this fails, it is tried again after SPAWN_POOL_STUCK_MS.
    pthread_mutex_unlock(&pool->worker.mutex);
}

uint64_t spawn_pool_deadline_ms(struct spawn_pool *pool)
{
    pthread_mutex_lock(&pool->worker.mutex);
    bool is_stuck = pool->waiting.first && !pool->idle_count;
    uint64_t deadline_ms = is_stuck ? pool->progress_ms + SPAWN_POOL_STUCK_MS : UINT64_MAX;
    pthread_mutex_unlock(&pool->worker.mutex);
    return deadline_ms;
}
