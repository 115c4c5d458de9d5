#include "node/os/worker_thread.h"

#include <signal.h>
#include <time.h>

void worker_init(struct worker *worker)
{
    pthread_condattr_t attributes;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_cond_init(&worker->change, &attributes);
    pthread_condattr_destroy(&attributes);
    pthread_mutex_init(&worker->mutex, NULL);
    worker->reference_count = 1;
}

int worker_start(struct worker *worker, void *(*run)(void *), void *argument, size_t stack_size)
{
    sigset_t all, before;
    pthread_attr_t attributes;
    pthread_t thread;
    pthread_attr_init(&attributes);
    pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
    if (stack_size)
        pthread_attr_setstacksize(&attributes, stack_size);
    worker->reference_count++; // increment first, because the thread may release its reference immediately
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int error = pthread_create(&thread, &attributes, run, argument);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    pthread_attr_destroy(&attributes);
    if (error)
        worker->reference_count--;
    return error;
}

bool worker_wait(struct worker *worker, uint64_t until_ms)
{
    const struct timespec until = {.tv_sec = (time_t)(until_ms / 1000),
                                   .tv_nsec = (long)(until_ms % 1000) * 1000000};
    return pthread_cond_timedwait(&worker->change, &worker->mutex, &until) == 0;
}

bool worker_release(struct worker *worker)
{
    bool is_last = --worker->reference_count == 0;
    pthread_mutex_unlock(&worker->mutex);
    if (is_last) {
        pthread_cond_destroy(&worker->change);
        pthread_mutex_destroy(&worker->mutex);
    }
    return is_last;
}
