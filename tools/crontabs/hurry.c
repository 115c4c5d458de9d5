// hurry.c - preloaded into a cron daemon, days pass in seconds, and each start is printed instead of made.
//
// Its clock begins at HURRY_FROM and moves only when it sleeps; at HURRY_UNTIL it ends. Both are unix
// seconds.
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
    now_s = now_s ? now_s : (time_t)atoll(getenv("HURRY_FROM"));
    if (ret_s)
        *ret_s = now_s;
    return now_s;
}

unsigned sleep(unsigned seconds)
{
    while (wait(NULL) > 0)
        continue;
    now_s = time(NULL) + (time_t)seconds;
    if (now_s >= (time_t)atoll(getenv("HURRY_UNTIL")))
        _exit(0);
    return 0;
}

// What syslog() becomes in a hardened build. The child that is about to start a command logs it first.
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
