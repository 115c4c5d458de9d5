#include "node/cli/commands/history/top_frame.h"

#include <stdlib.h>
#include <string.h>

#include "node/cli/output/local_time.h"
#include "node/cli/output/queue_row.h"

enum pane { PANE_NODES, PANE_QUEUE, PANE_TIMELINE, PANE_COUNT };

enum {
    HEAD_HEIGHT = 2,     // lines above a table's rows: an empty line and the heading
    PANE_HEIGHT_MIN = 4, // an empty line, the heading, one row and the "and N more" line
};

struct totals {
    unsigned long long running, frozen, waiting;
};

void top_frame_deinit(struct top_frame *frame)
{
    free(frame->members);
    queues_deinit(&frame->queues);
    recent_deinit(&frame->recent);
}

static struct totals totals_of(const struct queues *queues)
{
    struct totals totals = {0};
    for (size_t i = 0; i < queues->node_count; i++) {
        totals.running += queues->nodes[i].queue.running;
        totals.frozen += queues->nodes[i].queue.frozen;
        totals.waiting += queues->nodes[i].queue.waiting;
    }
    return totals;
}

static void draw_title(const struct top_frame *frame, const struct zone *zone, struct page *page)
{
    static const char KEYS[] = "q quits";
    struct totals totals = totals_of(&frame->queues);
    page_add(page, "katydid", TERMINAL_BOLD);
    if (frame->at_ms)
        page_add(page, print_format("  %.8s", local_time_of_day(zone, frame->at_ms).text).text,
                 TERMINAL_PLAIN);
    page_skip(page, 2);
    if (frame->problem)
        page_add(page, frame->problem, TERMINAL_RED);
    else if (frame->at_ms)
        page_add(page,
                 print_format("%zu of %zu nodes  %llu running  %llu frozen  %llu waiting",
                              frame->queues.node_count, frame->member_count, totals.running, totals.frozen,
                              totals.waiting)
                     .text,
                 TERMINAL_PLAIN);
    if (frame->is_live && page->column + sizeof KEYS <= page->width) {
        page_skip(page, page->width - page->column - strlen(KEYS));
        page_add(page, KEYS, TERMINAL_DIM);
    }
    page_end_line(page);
}

static void add_node(const struct top_frame_member *member, const struct queues_node *node, struct grid *grid)
{
    static const char *const STATES[] = {[CONTROL_ALIVE] = "silent",
                                         [CONTROL_SUSPECT] = "suspect",
                                         [CONTROL_DEAD] = "dead",
                                         [CONTROL_LEFT] = "left",
                                         [CONTROL_UNCONFIRMED] = "unconfirmed"};
    CLEANUP(buffer_deinit) struct buffer used = {0};
    grid_add_format(grid, "%s%s", member->name, member->is_self ? " *" : "");
    if (!node) {
        grid_add_colour(grid, STATES[member->state],
                        member->state == CONTROL_DEAD ? TERMINAL_RED : TERMINAL_YELLOW);
        while (grid->cell_count % grid->column_count)
            grid_add(grid, "");
        return;
    }
    queue_row_print_used(&node->queue, &used);
    grid_add(grid, node->queue.discipline);
    grid_add_format(grid, "%u", node->queue.running);
    grid_add_format(grid, "%u", node->queue.frozen);
    grid_add_format(grid, "%u", node->queue.waiting);
    grid_add(grid, (const char *)used.data);
}

// Returns a node's priority for display when not all nodes fit: 2 if it did not reply, 1 if it has work, 0 if
// it is idle.
static int urgency_of(const struct queues_node *node)
{
    return !node ? 2 : node->queue.running || node->queue.frozen || node->queue.waiting;
}

static void add_nodes(const struct top_frame *frame, bool all_fit, struct grid *grid)
{
    for (int urgency = all_fit ? 0 : 2; urgency >= 0; urgency--) {
        for (size_t i = 0; i < frame->member_count; i++) {
            const struct queues_node *node = queues_find_node(&frame->queues, frame->members[i].name);
            if (all_fit || urgency_of(node) == urgency)
                add_node(&frame->members[i], node, grid);
        }
    }
}

// Draws as many rows as fit in `height`, then "and N more". `count` is the total number of rows, which may
// exceed those in `grid`.
static void draw_table(const struct grid *grid, unsigned long long count, size_t height, struct page *page)
{
    size_t visible = MIN_OF(grid_row_count(grid), height - HEAD_HEIGHT);
    if (visible < count && visible == height - HEAD_HEIGHT)
        visible--;
    page_end_line(page);
    page_add_grid(page, grid, visible);
    if (visible < count) {
        page_add(page, print_format("and %llu more", count - visible).text, TERMINAL_DIM);
        page_end_line(page);
    }
}

static void draw_nodes(const struct top_frame *frame, size_t height, struct page *page)
{
    static const char *const HEADINGS[] = {"NODE", "QUEUE", ">RUN", ">FROZEN", ">WAIT", "USED"};
    CLEANUP(grid_deinit) struct grid grid = {0};
    grid_init(&grid, HEADINGS, COUNT_OF(HEADINGS));
    add_nodes(frame, frame->member_count + HEAD_HEIGHT <= height, &grid);
    draw_table(&grid, frame->member_count, height, page);
}

// Orders runs by state (running, frozen, waiting), then by start time, then as their nodes reported them.
static int compare_entries(const void *a, const void *b)
{
    static const int RANKS[] = {[CONTROL_RUNNING] = 0, [CONTROL_FROZEN] = 1, [CONTROL_WAITING] = 2};
    const struct control_queue_entry *left = *(const struct control_queue_entry *const *)a;
    const struct control_queue_entry *right = *(const struct control_queue_entry *const *)b;
    int64_t left_ms = left->start_ms ? left->start_ms : INT64_MAX;
    int64_t right_ms = right->start_ms ? right->start_ms : INT64_MAX;
    if (left->state != right->state)
        return RANKS[left->state] - RANKS[right->state];
    if (left_ms != right_ms)
        return left_ms < right_ms ? -1 : 1;
    return (left > right) - (left < right);
}

static void add_entry(const struct control_queue_entry *entry, int64_t now_ms, struct grid *grid)
{
    bool is_waiting = entry->state == CONTROL_WAITING;
    uint64_t span_ms = is_waiting ? entry->waited_ms : entry->ran_ms;
    grid_add(grid, queue_row_name(entry).text);
    grid_add(grid, entry->node);
    grid_add_colour(grid, queue_row_state(entry), queue_row_colour(entry));
    grid_add_format(grid, "%u", entry->priority);
    grid_add(grid, span_ms < 1000 ? "0s" : queue_row_span(span_ms / 1000 * 1000).text);
    grid_add(grid, is_waiting ? queue_row_start(entry, now_ms).text : "");
    grid_add(grid, queue_row_end(entry, now_ms).text);
    grid_add(grid, queue_row_behind(entry).text);
}

static void draw_queue(const struct top_frame *frame, unsigned long long count, size_t height,
                       struct page *page)
{
    static const char *const HEADINGS[] = {"JOB", "NODE", "STATE", ">PRI", ">TIME", "START", "END", "BEHIND"};
    const struct queues *queues = &frame->queues;
    const struct control_queue_entry **entries = base_alloc(queues->entry_count + 1, sizeof *entries);
    CLEANUP(grid_deinit) struct grid grid = {0};
    for (size_t i = 0; i < queues->entry_count; i++)
        entries[i] = &queues->entries[i];
    qsort(entries, queues->entry_count, sizeof *entries, compare_entries);
    grid_init(&grid, HEADINGS, COUNT_OF(HEADINGS));
    for (size_t i = 0; i < MIN_OF(queues->entry_count, height); i++)
        add_entry(entries[i], frame->at_ms, &grid);
    draw_table(&grid, count, height, page);
    free(entries);
}

// Divides the available lines among the screen's sections. Each section first gets its minimum height, then
// the sections take turns receiving the remaining lines.
static void divide_height(const size_t wanted[PANE_COUNT], size_t lines, size_t ret_heights[PANE_COUNT])
{
    for (size_t i = 0; i < PANE_COUNT; i++) {
        size_t min = MIN_OF(wanted[i], (size_t)PANE_HEIGHT_MIN);
        ret_heights[i] = min <= lines ? min : 0;
        lines -= ret_heights[i];
    }
    for (size_t before = 0; lines && lines != before;) {
        before = lines;
        for (size_t i = 0; i < PANE_COUNT && lines; i++) {
            bool grows = ret_heights[i] && ret_heights[i] < wanted[i];
            ret_heights[i] += grows;
            lines -= grows;
        }
    }
}

void top_frame_draw(const struct top_frame *frame, const struct zone *zone, size_t height, struct page *page)
{
    CLEANUP(timeline_deinit)
    struct timeline timeline = {.from_ms = frame->at_ms - (int64_t)frame->span_ms, .until_ms = frame->at_ms};
    struct totals totals = totals_of(&frame->queues);
    unsigned long long count = totals.running + totals.frozen + totals.waiting;
    size_t heights[PANE_COUNT], entry_count = frame->queues.entry_count;
    draw_title(frame, zone, page);
    if (!frame->at_ms)
        return;
    // Start the timeline no earlier than the time from which the fetched history is complete. An empty area
    // before that time would wrongly suggest that nothing ran.
    timeline.from_ms = MIN_OF(MAX_OF(timeline.from_ms, frame->recent.complete_since_ms), frame->at_ms - 1000);
    recent_fill(&frame->recent, &frame->queues, &timeline);
    const size_t wanted[] = {
        [PANE_NODES] = HEAD_HEIGHT + frame->member_count,
        [PANE_QUEUE] = count ? HEAD_HEIGHT + entry_count + (count > entry_count) : 0,
        [PANE_TIMELINE] = timeline.row_count ? 1 + TIMELINE_FRAME_HEIGHT + timeline.row_count : 0,
    };
    divide_height(wanted, height - 1, heights);
    if (heights[PANE_NODES])
        draw_nodes(frame, heights[PANE_NODES], page);
    if (heights[PANE_QUEUE])
        draw_queue(frame, count, heights[PANE_QUEUE], page);
    if (heights[PANE_TIMELINE]) {
        page_end_line(page);
        timeline_draw(&timeline, zone, heights[PANE_TIMELINE] - 1 - TIMELINE_FRAME_HEIGHT, page);
    }
}
