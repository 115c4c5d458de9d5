#include "node/cli/output/progress_bar.h"

#include <stdio.h>
#include <unistd.h>

#include "node/cli/output/print.h"
#include "node/cli/output/terminal_escaping.h"
#include "node/os/clock.h"

enum { BAR_WIDTH = 20, DELAY_MS = 1000, REDRAW_MS = 100 };

static bool is_drawn;

void progress_bar_draw(uint64_t done, uint64_t total, const char *text)
{
    char bar[BAR_WIDTH + 1] = "";
    if (!isatty(STDERR_FILENO))
        return;
    for (uint64_t i = 0; i < BAR_WIDTH; i++)
        bar[i] = (i + 1) * total <= done * BAR_WIDTH ? '#' : '-';
    const struct print_text line = print_format("[%s] %s", bar, text);
    fprintf(stderr, "\r\033[K%.*s\r", (int)MIN_OF(terminal_columns(stderr) - 1, sizeof line), line.text);
    is_drawn = true;
}

void progress_bar_erase(void)
{
    if (is_drawn)
        fputs("\r\033[K\r", stderr);
    is_drawn = false;
}

void progress_bar_on_bytes(void *context, uint64_t done_bytes, uint64_t size_bytes)
{
    struct progress_transfer *transfer = context;
    const uint64_t now_ms = clock_now_ms();
    if (!transfer->next_ms)
        transfer->next_ms = now_ms + DELAY_MS;
    if (now_ms < transfer->next_ms)
        return;
    transfer->next_ms = now_ms + REDRAW_MS;
    const struct print_text total =
        size_bytes ? print_format(" of %s", print_size(size_bytes).text) : (struct print_text){""};
    progress_bar_draw(
        size_bytes ? done_bytes : 0, MAX_OF(size_bytes, UINT64_C(1)),
        print_format("%s%s, %s", print_size(done_bytes).text, total.text, transfer->activity).text);
}
