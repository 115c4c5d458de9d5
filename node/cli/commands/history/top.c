// the `top` command: a live view of nodes, queues and runs. Keys and signals are also handled while waiting
// for the agent.
#include <stdlib.h>
#include <string.h>

#include "node/cli/commands.h"
#include "node/cli/commands/history/top_frame.h"
#include "node/cli/jobfile/zone_file.h"
#include "node/cli/options/option.h"
#include "node/cli/output/full_screen_mode.h"
#include "node/cli/output/print.h"
#include "node/os/clock.h"

enum {
    REFRESH_MS = 1000,
    // Interval between history queries, unless a run ends sooner. It is long because each query makes every
    // node read its disk.
    HISTORY_REFRESH_MS = 5000,
    SPAN_DEFAULT_MS = 60 * 1000,
    RUN_COUNT_MAX = 1000,
    ONCE_HEIGHT = 1000,
    ONCE_ENTRY_COUNT = 20,
};

struct top {
    struct client client;
    struct screen screen;
    struct top_frame frame;
    const struct zone *zone;
    uint64_t history_due_ms;
    bool is_quit;
};

static int compare_members(const void *a, const void *b)
{
    const struct top_frame_member *left = a, *right = b;
    return strcmp(left->name, right->name);
}

static bool fetch_members(struct client *client, struct top_frame *frame)
{
    struct control_reply reply;
    client_send(client, &(struct control_request){.kind = CONTROL_MEMBERS});
    while (client_next(client, CONTROL_REPLY_MEMBER, &reply)) {
        const struct control_member *row = &reply.is.member;
        if (row->state == CONTROL_LEFT)
            continue;
        struct top_frame_member *member = APPEND(frame->members, frame->member_count, frame->member_capacity);
        *member = (struct top_frame_member){.state = row->state, .is_self = row->self};
        snprintf(member->name, sizeof member->name, "%s", row->name);
    }
    if (frame->member_count)
        qsort(frame->members, frame->member_count, sizeof *frame->members, compare_members);
    return client->end.exit_status == COMMAND_DONE;
}

static bool has_run_ended(const struct queues *before, const struct queues *after)
{
    for (size_t i = 0; i < before->entry_count; i++) {
        const struct control_queue_entry *entry = &before->entries[i];
        if (entry->state != CONTROL_WAITING && !queues_find_run(after, entry->node, &entry->run))
            return true;
    }
    return false;
}

static bool fetch_history(struct top *top, struct top_frame *next)
{
    if (clock_now_ms() < top->history_due_ms && !has_run_ended(&top->frame.queues, &next->queues)) {
        next->recent = top->frame.recent;
        top->frame.recent = (struct recent){0};
        return true;
    }
    top->history_due_ms = clock_now_ms() + HISTORY_REFRESH_MS;
    return recent_fetch(&top->client, next->at_ms - (int64_t)next->span_ms, RUN_COUNT_MAX, &next->recent);
}

// Fetches the data for the next screen. On failure returns false and keeps the old data; top->client.end has
// the error.
static bool refresh(struct top *top, uint32_t entry_count)
{
    const struct control_request request = {.kind = CONTROL_QUEUE, .limit = entry_count};
    struct top_frame next = {.span_ms = top->frame.span_ms, .is_live = top->frame.is_live};
    bool is_ok = fetch_members(&top->client, &next) && queues_fetch(&top->client, &request, &next.queues);
    next.at_ms = clock_wall_ms();
    is_ok = is_ok && fetch_history(top, &next);
    top_frame_deinit(is_ok ? &top->frame : &next);
    if (is_ok)
        top->frame = next;
    return is_ok;
}

static void draw(struct top *top)
{
    struct screen_size size = screen_size();
    CLEANUP(page_deinit) struct page page = {.width = size.width, .has_colour = terminal_has_colour(stdout)};
    top_frame_draw(&top->frame, top->zone, size.height, &page);
    screen_show(&top->screen, &page, size.height);
}

// Handles terminal events until `socket` (-1 for none) is readable or `span_ms` has passed. Returns true if
// the socket is readable.
static bool poll_screen(struct top *top, int socket, uint64_t span_ms)
{
    uint64_t now_ms = clock_now_ms(), until_ms = now_ms + span_ms;
    for (; !top->is_quit && now_ms < until_ms; now_ms = clock_now_ms()) {
        enum screen_event event = screen_wait(&top->screen, socket, until_ms - now_ms);
        if (event == SCREEN_READABLE)
            return true;
        if (event == SCREEN_CHANGED)
            draw(top);
        top->is_quit = event == SCREEN_QUIT;
    }
    return false;
}

static bool wait_for_agent(void *context, int socket)
{
    struct top *top = context;
    if (poll_screen(top, socket, CLIENT_NOTICE_MS))
        return true;
    top->frame.problem = "the agent is not responding; waiting for it";
    draw(top);
    return poll_screen(top, socket, CLIENT_TIMEOUT_MS);
}

// Reconnects to the agent, so that the rest of an interrupted reply is not mistaken for the next reply.
static void reconnect(struct top *top)
{
    struct client client;
    bool is_open = client_open_quietly(top->client.directory, &client);
    client_close(&top->client);
    top->client = client;
    top->frame.problem =
        is_open ? "the agent's reply was interrupted; retrying" : "no agent is running; waiting for it";
    top->history_due_ms = 0;
}

static int watch(struct top *top)
{
    int error = screen_open(&top->screen);
    if (error)
        return print_failure("cannot set up the terminal: %s", strerror(-error));
    top->frame.is_live = true;
    draw(top);
    while (!top->is_quit) {
        top->client.wait = wait_for_agent;
        top->client.wait_context = top;
        uint32_t entry_count = (uint32_t)MIN_OF(screen_size().height, (size_t)QUEUES_LIMIT_MAX);
        if ((top->client.socket < 0 || !refresh(top, entry_count)) && !top->is_quit)
            reconnect(top);
        draw(top);
        (void)poll_screen(top, -1, REFRESH_MS);
    }
    screen_close(&top->screen);
    return COMMAND_DONE;
}

static int print_once(struct top *top)
{
    CLEANUP(page_deinit) struct page page = {.width = screen_size().width};
    if (refresh(top, ONCE_ENTRY_COUNT)) {
        top_frame_draw(&top->frame, top->zone, ONCE_HEIGHT, &page);
        fwrite(page.text.data, 1, page.text.size, stdout);
    }
    return client_end(&top->client);
}

int commands_top(const struct command_line *line)
{
    struct top top = {.frame.span_ms = SPAN_DEFAULT_MS, .zone = zone_file_local().zone};
    RETURN_IF_ERROR(result_refuse_json(
        "`katydid top` has no JSON output; use `katydid queue --json` or `katydid timeline --json`"));
    int status = option_duration(line, "span", &top.frame.span_ms);
    if (status == COMMAND_DONE)
        status = client_open(line, &top.client);
    if (status == COMMAND_DONE)
        status = screen_is_possible() ? watch(&top) : print_once(&top);
    top_frame_deinit(&top.frame);
    client_close(&top.client);
    return status;
}
