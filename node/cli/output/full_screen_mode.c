#include "node/cli/output/full_screen_mode.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

// Switches to the alternate screen, hides the cursor and disables line wrap, because the terminal may draw a
// character wider than we expect.
#define ENTER "\x1b[?1049h\x1b[?25l\x1b[?7l"
#define LEAVE "\x1b[0m\x1b[?7h\x1b[?25h\x1b[?1049l"

enum { WIDTH_DEFAULT = 80, HEIGHT_DEFAULT = 24, WIDTH_MAX = 1000 };

bool screen_is_possible(void)
{
    const char *kind = getenv("TERM");
    return isatty(STDOUT_FILENO) && !(kind && strcmp(kind, "dumb") == 0);
}

struct screen_size screen_size(void)
{
    struct winsize size;
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || !size.ws_col || !size.ws_row)
        return (struct screen_size){WIDTH_DEFAULT, HEIGHT_DEFAULT};
    return (struct screen_size){MIN_OF((size_t)size.ws_col, (size_t)WIDTH_MAX), size.ws_row};
}

static void enter(struct screen *screen)
{
    struct termios modes = screen->modes_before;
    modes.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
    modes.c_cc[VMIN] = 1;
    modes.c_cc[VTIME] = 0;
    if (screen->has_keys)
        tcsetattr(STDIN_FILENO, TCSANOW, &modes);
    buffer_clear(&screen->shown);
    fputs(ENTER, stdout);
    fflush(stdout);
}

static void leave(const struct screen *screen)
{
    fputs(LEAVE, stdout);
    fflush(stdout);
    if (screen->has_keys)
        tcsetattr(STDIN_FILENO, TCSANOW, &screen->modes_before);
}

int screen_open(struct screen *ret_screen)
{
    static const int HANDLED[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGTSTP, SIGCONT, SIGWINCH};
    sigset_t handled;
    sigemptyset(&handled);
    for (size_t i = 0; i < COUNT_OF(HANDLED); i++)
        sigaddset(&handled, HANDLED[i]);
    int signals = signalfd(-1, &handled, SFD_CLOEXEC | SFD_NONBLOCK);
    if (signals < 0)
        return -errno;
    *ret_screen = (struct screen){.signals = signals};
    ret_screen->has_keys = tcgetattr(STDIN_FILENO, &ret_screen->modes_before) == 0;
    sigprocmask(SIG_BLOCK, &handled, &ret_screen->mask_before);
    enter(ret_screen);
    return 0;
}

void screen_close(struct screen *screen)
{
    leave(screen);
    close(screen->signals);
    buffer_deinit(&screen->shown);
    sigprocmask(SIG_SETMASK, &screen->mask_before, NULL);
}

// Removes the first line from `rest` and returns it without its newline. Returns an empty line at the end.
static struct bytes next_line(struct bytes *rest)
{
    const uint8_t *end = rest->size ? memchr(rest->data, '\n', rest->size) : NULL;
    if (!end)
        return bytes_of_text("");
    struct bytes line = bytes_of(rest->data, (size_t)(end - rest->data));
    *rest = bytes_of(end + 1, rest->size - line.size - 1);
    return line;
}

void screen_show(struct screen *screen, const struct page *page, size_t height)
{
    struct bytes before = buffer_view(&screen->shown), after = buffer_view(&page->text);
    if (!before.size)
        fputs("\x1b[2J", stdout);
    for (size_t row = 1; row <= height; row++) {
        struct bytes old = next_line(&before), line = next_line(&after);
        if (!bytes_equal(old, line))
            printf("\x1b[%zuH\x1b[K%.*s", row, (int)line.size, (const char *)line.data);
    }
    fflush(stdout);
    buffer_clear(&screen->shown);
    buffer_add(&screen->shown, page->text.data, page->text.size);
}

// Handles Ctrl-Z: restores the terminal for the shell and stops the process until it is continued.
static void suspend(const struct screen *screen)
{
    sigset_t stop;
    sigemptyset(&stop);
    sigaddset(&stop, SIGTSTP);
    leave(screen);
    raise(SIGTSTP);
    sigprocmask(SIG_UNBLOCK, &stop, NULL);
    sigprocmask(SIG_BLOCK, &stop, NULL);
}

static enum screen_event handle_signal(struct screen *screen)
{
    struct signalfd_siginfo signal;
    if (read(screen->signals, &signal, sizeof signal) != (ssize_t)sizeof signal)
        return SCREEN_NOTHING;
    if (signal.ssi_signo == SIGTSTP)
        suspend(screen);
    if (signal.ssi_signo == SIGTSTP || signal.ssi_signo == SIGCONT)
        enter(screen);
    else if (signal.ssi_signo != SIGWINCH)
        return SCREEN_QUIT;
    buffer_clear(&screen->shown);
    return SCREEN_CHANGED;
}

static enum screen_event handle_keys(struct screen *screen)
{
    char keys[64];
    ssize_t size = read(STDIN_FILENO, keys, sizeof keys);
    if (size < 0 && (errno == EINTR || errno == EAGAIN))
        return SCREEN_NOTHING;
    if (size <= 0 || memchr(keys, 'q', (size_t)size))
        return SCREEN_QUIT;
    if (!memchr(keys, '\f', (size_t)size)) // Ctrl-L
        return SCREEN_NOTHING;
    buffer_clear(&screen->shown);
    return SCREEN_CHANGED;
}

enum screen_event screen_wait(struct screen *screen, int descriptor, uint64_t timeout_ms)
{
    struct pollfd watched[] = {{.fd = screen->signals, .events = POLLIN},
                               {.fd = screen->has_keys ? STDIN_FILENO : -1, .events = POLLIN},
                               {.fd = descriptor, .events = POLLIN}};
    if (ferror(stdout))
        return SCREEN_QUIT;
    if (poll(watched, COUNT_OF(watched), (int)timeout_ms) <= 0)
        return SCREEN_NOTHING;
    if (watched[0].revents)
        return handle_signal(screen);
    return watched[1].revents ? handle_keys(screen) : SCREEN_READABLE;
}
