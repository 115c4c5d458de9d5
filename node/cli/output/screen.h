// screen.h - the whole terminal for one command, and the terminal as it was afterwards.
//
// Plain ANSI sequences. While it is open, signals that end or stop the process and those of a new size are
// taken in screen_wait and nowhere else, so there is no way out on which the terminal is not put back.
#ifndef NODE_CLI_OUTPUT_SCREEN_H
#define NODE_CLI_OUTPUT_SCREEN_H

#include <sys/signalfd.h> // sigset_t, whatever the standard asked for
#include <termios.h>

#include "node/cli/output/page.h"

struct screen_size {
    size_t width, height;
};

struct screen {
    int signals;
    sigset_t mask_before;
    bool has_keys; // stdin is a terminal
    struct termios modes_before;
    struct buffer shown; // owned: the lines that stand there; empty: nobody knows
};

enum screen_event {
    SCREEN_NOTHING,  // the time is up, or a key means nothing
    SCREEN_READABLE, // the descriptor is
    SCREEN_CHANGED,  // it has to be drawn anew
    SCREEN_QUIT,     // q, Ctrl-C, TERM, or the terminal is gone
};

bool screen_is_possible(void);        // stdout is a terminal that can move its cursor
struct screen_size screen_size(void); // of stdout; 80 by 24 where it has none

// 0 or -errno.
int screen_open(struct screen *ret_screen) WARN_UNUSED;
void screen_close(struct screen *screen);

// Sends the lines that differ from those that stand there; those below the last row are left out.
void screen_show(struct screen *screen, const struct page *page, size_t height);
// `descriptor` may be -1.
enum screen_event screen_wait(struct screen *screen, int descriptor, uint64_t most_ms);

#endif
