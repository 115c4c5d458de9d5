// fast_clock.c - an LD_PRELOAD library that accelerates a cron daemon's clock and logs each start instead of
// running it.
//
// The clock starts at FAST_CLOCK_FROM and advances only when the daemon sleeps. The daemon exits at
// FAST_CLOCK_UNTIL. Both are Unix times in seconds.
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static time_t now_s;

time_t time(time_t *ret_s)
{
    now_s = now_s ? now_s : (time_t)atoll(getenv("FAST_CLOCK_FROM"));
    if (ret_s)
        *ret_s = now_s;
    return now_s;
}

unsigned sleep(unsigned seconds)
{
    while (wait(NULL) > 0)
        continue;
    now_s = time(NULL) + (time_t)seconds;
    if (now_s >= (time_t)atoll(getenv("FAST_CLOCK_UNTIL")))
        _exit(0);
    return 0;
}

// Replaces syslog(), which has this name in a fortified build. cron's child logs each command just before
// running it.
void __syslog_chk(int priority, int flag, const char *format, ...);
void __syslog_chk(int priority, int flag, const char *format, ...)
{
    char text[2048];
    va_list arguments;
    (void)priority, (void)flag;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    if (!strstr(text, ") CMD ("))
        return;
    FILE *file = fopen("/starts", "a");
    fprintf(file, "%lld %s\n", (long long)now_s, text);
    fclose(file);
    _exit(0);
}
