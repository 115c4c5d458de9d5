// progress_bar.h - draws a progress bar over the current line of stderr, if that is a terminal.
#ifndef NODE_CLI_OUTPUT_PROGRESS_BAR_H
#define NODE_CLI_OUTPUT_PROGRESS_BAR_H

#include <stdint.h>

void progress_bar_draw(uint64_t done, uint64_t total, const char *text);
void progress_bar_erase(void); // call before printing anything else

struct progress_transfer {
    const char *activity; // like "storing"
    uint64_t next_ms;     // starts as 0
};

// Draws the bar of a struct progress_transfer, once that has taken a second.
void progress_bar_on_bytes(void *context, uint64_t done_bytes, uint64_t size_bytes);

#endif
