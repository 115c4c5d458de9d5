// bench_mark.c - a command that records its own start time. The jobs of `tools/bench starts` run it.
//
//   bench_mark FILE
//
// Appends two 64-bit numbers to FILE: the due time and the start time, in microseconds. Without KATYDID_DUE,
// due times are assumed to be whole seconds.
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

static int64_t due_us(const char *text, int64_t now_us)
{
    struct tm parts = {0};
    int milliseconds;
    if (!text || sscanf(text, "%d-%d-%dT%d:%d:%d.%dZ", &parts.tm_year, &parts.tm_mon, &parts.tm_mday,
                        &parts.tm_hour, &parts.tm_min, &parts.tm_sec, &milliseconds) != 7)
        return now_us / 1000000 * 1000000;
    parts.tm_year -= 1900;
    parts.tm_mon--;
    return (int64_t)timegm(&parts) * 1000000 + milliseconds * 1000;
}

int main(int argc, char **argv)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    int64_t now_us = (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
    int64_t mark[2] = {due_us(getenv("KATYDID_DUE"), now_us), now_us};
    int file = open(argc == 2 ? argv[1] : "", O_WRONLY | O_APPEND | O_CREAT, 0644);
    return write(file, mark, sizeof mark) == sizeof mark ? 0 : 1;
}
