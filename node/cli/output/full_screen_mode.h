// full_screen_mode.h - full-screen terminal mode, using plain ANSI escape sequences.
//
// While the screen is open, termination, stop and resize signals are blocked and handled only in
// screen_wait(). This ensures that the terminal is restored on every way out.
#ifndef NODE_CLI_OUTPUT_FULL_SCREEN_MODE_H
#define NODE_CLI_OUTPUT_FULL_SCREEN_MODE_H

#include <sys/signalfd.h> // defines sigset_t regardless of feature test macros
#include <termios.h>

#include "node/cli/output/text_page.h"

struct screen_size {
    size_t width, height;
};

struct screen {
    int signals;
    sigset_t mask_before;
    bool has_keys; // true if stdin is a terminal
    struct termios modes_before;
    struct buffer shown; // owned; the lines now on screen, or empty to force a full redraw
};

enum screen_event {
    SCREEN_NOTHING,  // the wait timed out, or the user pressed a key that does nothing
    SCREEN_READABLE, // the descriptor is readable
    SCREEN_CHANGED,  // the screen must be redrawn
    SCREEN_QUIT,     // q, Ctrl-C, SIGTERM, or the terminal was closed
};

bool screen_is_possible(void); // Returns true if stdout is a terminal that supports cursor movement.
// Returns the size of the terminal on stdout, or 80x24 if it is unknown.
struct screen_size screen_size(void);

// Switches the terminal to full-screen mode. Returns 0 or -errno.
int screen_open(struct screen *ret_screen) WARN_UNUSED;
void screen_close(struct screen *screen);

// Draws the page, sending only the lines that changed. Lines beyond `height` are omitted.
void screen_show(struct screen *screen, const struct page *page, size_t height);
// Waits up to `timeout_ms` for a key, a signal or input on `descriptor`, which may be -1.
enum screen_event screen_wait(struct screen *screen, int descriptor, uint64_t timeout_ms);

#endif
