#include "node/runner/disk/background_sync.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "node/os/worker_thread.h"

// Only sanitizer builds need this much stack; unused pages cost no memory.
enum { STACK_SIZE = 256 * 1024 };

struct background_sync {
    struct worker worker; // its mutex guards the members below
    int ready;            // owned eventfd
    int file;             // owned; the descriptor that the thread is to sync next, or -1
    int error;
    bool is_done, is_closing;
};

static int sync_file(int fd)
{
    return fdatasync(fd) == 0 ? 0 : -errno;
}

// Publishes the outcome of a sync. The mutex must be locked.
static void finish(struct background_sync *sync, int error)
{
    const uint64_t one = 1;
    sync->error = error;
    sync->is_done = true;
    (void)!write(sync->ready, &one, sizeof one);
}

// Drops a reference and unlocks the mutex. The last reference frees the state.
static void release(struct background_sync *sync)
{
    if (!worker_release(&sync->worker))
        return;
    if (sync->file >= 0)
        close(sync->file);
    close(sync->ready);
    free(sync);
}

static void *sync_thread(void *argument)
{
    struct background_sync *sync = argument;
    pthread_mutex_lock(&sync->worker.mutex);
    while (!sync->is_closing) {
        int file = sync->file;
        if (file < 0) {
            pthread_cond_wait(&sync->worker.change, &sync->worker.mutex);
            continue;
        }
        sync->file = -1;
        pthread_mutex_unlock(&sync->worker.mutex);
        int error = sync_file(file);
        close(file);
        pthread_mutex_lock(&sync->worker.mutex);
        finish(sync, error);
    }
    release(sync);
    return NULL;
}

struct background_sync *background_sync_open(void)
{
    int ready = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (ready < 0)
        return NULL;
    struct background_sync *sync = base_alloc(1, sizeof *sync);
    worker_init(&sync->worker);
    sync->ready = ready;
    sync->file = -1;
    return sync;
}

void background_sync_close(struct background_sync *sync)
{
    if (!sync)
        return;
    pthread_mutex_lock(&sync->worker.mutex);
    sync->is_closing = true;
    pthread_cond_signal(&sync->worker.change);
    release(sync);
}

int background_sync_fd(const struct background_sync *sync)
{
    return sync->ready;
}

void background_sync_begin(struct background_sync *sync, int fd)
{
    pthread_mutex_lock(&sync->worker.mutex);
    assert(sync->file < 0 && !sync->is_done);
    if (sync->worker.reference_count > 1 || worker_start(&sync->worker, sync_thread, sync, STACK_SIZE) == 0)
        sync->file = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    if (sync->file >= 0)
        pthread_cond_signal(&sync->worker.change);
    else
        finish(sync, sync_file(fd));
    pthread_mutex_unlock(&sync->worker.mutex);
}

bool background_sync_collect(struct background_sync *sync, int *ret_error)
{
    uint64_t count;
    pthread_mutex_lock(&sync->worker.mutex);
    bool is_done = sync->is_done;
    if (is_done) {
        (void)!read(sync->ready, &count, sizeof count);
        *ret_error = sync->error;
    }
    sync->is_done = false;
    pthread_mutex_unlock(&sync->worker.mutex);
    return is_done;
}
