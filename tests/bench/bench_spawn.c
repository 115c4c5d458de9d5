// bench_spawn.c - the least that a scheduler can do: sleep until a due time and call posix_spawn.
//
//   bench_spawn COUNT GAP_MS COMMAND...
//
// Starts COMMAND COUNT times in every second, GAP_MS apart, until it is killed. Sets KATYDID_DUE for
// bench_mark.c. Stores nothing and captures no output.
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

static int spawn_at(time_t due_s, long offset_ms, char **command)
{
    char variable[64];
    const size_t size = strftime(variable, sizeof variable, "KATYDID_DUE=%Y-%m-%dT%H:%M:%S", gmtime(&due_s));
    snprintf(variable + size, sizeof variable - size, ".%03ldZ", offset_ms);
    const struct timespec due = {.tv_sec = due_s, .tv_nsec = offset_ms * 1000000};
    clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, &due, NULL);
    pid_t pid;
    return posix_spawn(&pid, command[0], NULL, NULL, command, (char *[]){variable, NULL});
}

int main(int argc, char **argv)
{
    if (argc < 4) {
        fprintf(stderr, "usage: bench_spawn COUNT GAP_MS COMMAND...\n");
        return 2;
    }
    const long count = strtol(argv[1], NULL, 10), gap_ms = strtol(argv[2], NULL, 10);
    signal(SIGCHLD, SIG_IGN); // let the kernel reap the children
    for (time_t due_s = time(NULL) + 1;; due_s++)
        for (long i = 0; i < count; i++)
            if (spawn_at(due_s, i * gap_ms % 1000, argv + 3) != 0) {
                fprintf(stderr, "bench_spawn: cannot start %s\n", argv[3]);
                return 1;
            }
}
