#include "tests/sim/random/random_runs.h"

#include "tests/sim/crossings/burst_run.h"
#include "tests/sim/crossings/crossing_run.h"
#include "tests/sim/voting/voting_run.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum {
    PARALLEL_MAX = 64,
    CPU_LIMIT_S = 900, // a run that takes more CPU time is assumed to hang
};

struct child {
    uint64_t seed;
    pid_t pid; // 0 if this slot is free
    int pipe;  // read end, for the child's result
};

double monotonic_seconds(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static void run_child(const struct seed_batch *batch, uint64_t seed, int out)
{
    setrlimit(RLIMIT_CPU, &(struct rlimit){CPU_LIMIT_S, CPU_LIMIT_S + 1});
    struct sim_world_result result = batch->run                                  ? batch->run(seed)
                                     : batch->campaign == SIM_CAMPAIGN_CROSSINGS ? crossing_run(seed)
                                     : batch->campaign == SIM_CAMPAIGN_BURSTS    ? burst_run(seed)
                                     : batch->campaign == SIM_CAMPAIGN_VOTING
                                         ? voting_run(seed)
                                         : sim_world_run(seed, batch->node_count);
    ssize_t written = write(out, &result, sizeof result);
    fflush(NULL);
    _exit(written == (ssize_t)sizeof result ? 0 : 1);
}

static void start_child(const struct seed_batch *batch, struct child *child, uint64_t seed)
{
    int ends[2];
    fflush(NULL);
    if (pipe(ends) < 0) {
        perror("pipe");
        exit(2);
    }
    *child = (struct child){.seed = seed, .pipe = ends[0]};
    child->pid = fork();
    if (child->pid < 0) {
        perror("fork");
        exit(2);
    }
    if (child->pid == 0) {
        close(ends[0]);
        run_child(batch, seed, ends[1]);
    }
    close(ends[1]);
}

static void describe_death(int status, char *out, size_t size)
{
    if (WIFSIGNALED(status))
        snprintf(out, size, "the simulator crashed: %s", strsignal(WTERMSIG(status)));
    else
        snprintf(out, size, "the simulator exited with status %d", WEXITSTATUS(status));
}

// Reads a child's result and reaps the child. Call this once its pipe is readable or closed.
static struct sim_world_result reap_child(struct child *child)
{
    struct sim_world_result result = {0};
    int status = 0;
    ssize_t size = read(child->pipe, &result, sizeof result);
    close(child->pipe);
    waitpid(child->pid, &status, 0);
    child->pid = 0;
    if (size != (ssize_t)sizeof result) {
        result = (struct sim_world_result){.has_crashed = true};
        describe_death(status, result.failure, sizeof result.failure);
    }
    return result;
}

// Waits until a child has a result or has died, and returns it.
static struct child *wait_for_one(struct child *running, size_t parallel)
{
    struct pollfd polls[PARALLEL_MAX];
    for (;;) {
        for (size_t i = 0; i < parallel; i++)
            polls[i] = (struct pollfd){.fd = running[i].pid ? running[i].pipe : -1, .events = POLLIN};
        int ready = poll(polls, parallel, -1);
        if (ready < 0 && errno != EINTR) {
            perror("poll");
            exit(2);
        }
        for (size_t i = 0; ready > 0 && i < parallel; i++)
            if (polls[i].revents)
                return &running[i];
    }
}

// Turns off SQLite's locking and statistics. Each run is single-threaded and spends half its time in SQLite.
static void prepare_storage(void)
{
    int outcome = sqlite3_config(SQLITE_CONFIG_SINGLETHREAD);
    assert(outcome == SQLITE_OK);
    outcome = sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
    assert(outcome == SQLITE_OK);
}

uint64_t seed_batch_run(const struct seed_batch *batch, random_runs_done_fn *ended, void *context,
                        uint64_t *ret_failed_count)
{
    struct child running[PARALLEL_MAX] = {0};
    size_t parallel = MIN_OF(batch->parallel, (size_t)PARALLEL_MAX), running_count = 0;
    uint64_t started = 0, done = 0, failed = 0;
    double end_s = monotonic_seconds() + batch->seconds;
    prepare_storage();
    for (;;) {
        for (size_t i = 0; i < parallel; i++) {
            while (batch->accepts && started < batch->count && !batch->accepts(batch->first + started))
                started++;
            bool may_start = started < batch->count && (started == 0 || monotonic_seconds() < end_s) &&
                             (batch->keep_going || !failed);
            if (running[i].pid || !may_start)
                continue;
            start_child(batch, &running[i], batch->first + started++);
            running_count++;
        }
        if (!running_count)
            break;
        struct child *child = wait_for_one(running, parallel);
        struct sim_world_result result = reap_child(child);
        running_count--;
        done++;
        failed += result.failure[0] != 0;
        ended(context, child->seed, &result);
    }
    *ret_failed_count = failed;
    return done;
}
