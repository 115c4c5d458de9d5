#include "node/cli/output/timeline.h"

#include <stdlib.h>
#include <string.h>

#include "node/cli/output/local_time.h"
#include "proto/base/name_validation.h"
#include "proto/base/time_units.h"

enum {
    GAP_WIDTH = 2,
    TICK_WIDTH_MIN = 12,
};

static const struct {
    const char *mark, *word, *meaning;
    enum terminal_colour colour;
} KINDS[] = {
    [TIMELINE_WAITED] = {".", "waited", "waited", TERMINAL_YELLOW},
    [TIMELINE_RAN] = {"#", "ran", "ran", TERMINAL_GREEN},
    [TIMELINE_FROZEN] = {"~", "frozen", "frozen at times", TERMINAL_BLUE},
    [TIMELINE_RUNNING] = {">", "running", "still running", TERMINAL_BOLD},
    [TIMELINE_FAILED] = {"x", "failed", "failed", TERMINAL_RED},
};

void timeline_deinit(struct timeline *timeline)
{
    free(timeline->spans);
    free(timeline->rows);
    *timeline = (struct timeline){0};
}

void timeline_add_span(struct timeline *timeline, struct timeline_span span)
{
    span.until_ms = MIN_OF(span.until_ms, timeline->until_ms);
    span.from_ms = MIN_OF(span.from_ms, span.until_ms);
    if (span.until_ms >= timeline->from_ms)
        *APPEND(timeline->spans, timeline->span_count, timeline->span_capacity) = span;
}

static void add_wait(struct timeline *timeline, struct timeline_span span, uint64_t waited_ms)
{
    span.kind = TIMELINE_WAITED;
    span.until_ms = span.from_ms;
    span.from_ms -= (int64_t)waited_ms;
    if (waited_ms)
        timeline_add_span(timeline, span);
}

void timeline_add_run(struct timeline *timeline, const struct control_run *run)
{
    const struct ledger_usage *usage = &run->usage;
    // A run that was skipped without ever waiting in a queue took no time, so there is nothing to draw.
    bool is_left_out = run->status == LEDGER_SKIPPED && !usage->waited_ms;
    if (!run->has_run || run->status == LEDGER_OPEN || is_left_out)
        return;
    struct timeline_span span = {.node = run->node, .job = run->job, .run = run->run};
    span.kind = run->status != LEDGER_OK ? TIMELINE_FAILED
                : usage->frozen_ms       ? TIMELINE_FROZEN
                                         : TIMELINE_RAN;
    span.from_ms = run->started_ms ? run->started_ms : run->ended_ms;
    span.until_ms = MAX_OF(run->ended_ms, span.from_ms);
    add_wait(timeline, span, usage->waited_ms);
    timeline_add_span(timeline, span);
}

void timeline_add_entry(struct timeline *timeline, const struct control_queue_entry *run)
{
    bool has_started = run->state != CONTROL_WAITING;
    struct timeline_span span = {.node = run->node, .job = run->job, .run = run->run};
    span.kind = run->frozen_ms || run->state == CONTROL_FROZEN ? TIMELINE_FROZEN : TIMELINE_RUNNING;
    span.from_ms = has_started && run->start_ms ? run->start_ms : timeline->until_ms;
    span.until_ms = timeline->until_ms;
    add_wait(timeline, span, run->waited_ms);
    if (has_started)
        timeline_add_span(timeline, span);
}

static int compare_places(const struct timeline_span *left, const struct timeline_span *right)
{
    int order = strcmp(left->node, right->node);
    return order ? order : strcmp(left->job, right->job);
}

static int compare_spans(const void *a, const void *b)
{
    const struct timeline_span *left = a, *right = b;
    int order = compare_places(left, right);
    return order ? order : (left->from_ms > right->from_ms) - (left->from_ms < right->from_ms);
}

void timeline_finish(struct timeline *timeline)
{
    struct timeline_row *row = NULL;
    if (timeline->span_count)
        qsort(timeline->spans, timeline->span_count, sizeof *timeline->spans, compare_spans);
    for (size_t i = 0; i < timeline->span_count; i++) {
        const struct timeline_span *span = &timeline->spans[i];
        if (!row || compare_places(span - 1, span)) {
            row = APPEND(timeline->rows, timeline->row_count, timeline->row_capacity);
            *row = (struct timeline_row){.span_index = i};
        }
        row->span_count++;
        if (span->kind != TIMELINE_WAITED)
            row->ran_ms = MAX_OF(row->ran_ms, span->until_ms);
    }
}

// ---- drawing ----

struct layout {
    size_t node_width, job_width, bar_width;
};

static int compare_by_place(const void *a, const void *b)
{
    const struct timeline_row *left = a, *right = b;
    return (left->span_index > right->span_index) - (left->span_index < right->span_index);
}

static int compare_by_recency(const void *a, const void *b)
{
    const struct timeline_row *left = a, *right = b;
    int order = (left->ran_ms < right->ran_ms) - (left->ran_ms > right->ran_ms);
    return order ? order : compare_by_place(a, b);
}

static struct layout lay_out(const struct timeline *timeline, size_t row_count, size_t width)
{
    size_t node_width = strlen("NODE"), job_width = strlen("JOB");
    for (size_t i = 0; i < row_count; i++) {
        const struct timeline_span *span = &timeline->spans[timeline->rows[i].span_index];
        node_width = MAX_OF(node_width, terminal_width(span->node));
        job_width = MAX_OF(job_width, terminal_width(print_job_name(span->job).text));
    }
    node_width = MIN_OF(node_width, width / 6);
    job_width = MIN_OF(job_width, width / 4);
    size_t used = node_width + job_width + 2 * GAP_WIDTH;
    return (struct layout){node_width, job_width, width > used ? width - used : 1};
}

static size_t column_of(const struct timeline *timeline, const struct layout *layout, int64_t at_ms)
{
    double share =
        (double)MAX_OF(at_ms - timeline->from_ms, 0) / (double)(timeline->until_ms - timeline->from_ms);
    return MIN_OF((size_t)(share * (double)layout->bar_width), layout->bar_width - 1);
}

// Returns the smallest round tick interval that leaves enough space for the time labels.
static int64_t tick_step_ms(const struct timeline *timeline, const struct layout *layout)
{
    static const int64_t STEPS_MS[] = {
        1000,      2000,          5000,          10000,          15000,          30000,
        MINUTE_MS, 2 * MINUTE_MS, 5 * MINUTE_MS, 10 * MINUTE_MS, 15 * MINUTE_MS, 30 * MINUTE_MS,
        HOUR_MS,   2 * HOUR_MS,   3 * HOUR_MS,   6 * HOUR_MS,    12 * HOUR_MS};
    int64_t min_ms = (timeline->until_ms - timeline->from_ms) / (int64_t)layout->bar_width * TICK_WIDTH_MIN;
    for (size_t i = 0; i < COUNT_OF(STEPS_MS); i++)
        if (STEPS_MS[i] >= min_ms)
            return STEPS_MS[i];
    return (min_ms + DAY_MS - 1) / DAY_MS * DAY_MS;
}

static struct print_text describe_tick(const struct zone *zone, int64_t at_ms, int64_t step_ms)
{
    struct print_text day = local_time_long(zone, at_ms), time = local_time_of_day(zone, at_ms);
    if (step_ms >= DAY_MS)
        return print_format("|%.10s", day.text + strlen("Sun "));
    if (step_ms >= 3 * HOUR_MS)
        return print_format("|%.3s %.5s", day.text, time.text);
    return print_format("|%.*s", step_ms >= MINUTE_MS ? 5 : 8, time.text);
}

static void draw_names(struct page *page, const struct layout *layout, const char *node, const char *job,
                       enum terminal_colour colour)
{
    page_add_within(page, node, colour, layout->node_width);
    page_skip(page, GAP_WIDTH);
    page_add_within(page, job, colour, layout->job_width);
    page_skip(page, GAP_WIDTH);
}

static void draw_times(const struct timeline *timeline, const struct layout *layout, const struct zone *zone,
                       struct page *page)
{
    int64_t step_ms = tick_step_ms(timeline, layout);
    int64_t local_ms =
        timeline->from_ms + INT64_C(1000) * zone_offset_at(zone, timeline->until_ms / 1000).utc_offset_s;
    draw_names(page, layout, "NODE", "JOB", TERMINAL_BOLD);
    size_t left = page->column;
    for (int64_t at_ms = timeline->from_ms + (step_ms - local_ms % step_ms) % step_ms;
         at_ms < timeline->until_ms; at_ms += step_ms) {
        struct print_text tick = describe_tick(zone, at_ms, step_ms);
        size_t column = left + column_of(timeline, layout, at_ms);
        if (column < page->column || column + strlen(tick.text) > page->width)
            continue;
        page_skip(page, column - page->column);
        page_add(page, tick.text, TERMINAL_BOLD);
    }
    page_end_line(page);
}

static void draw_bar(const struct timeline *timeline, const struct layout *layout,
                     const struct timeline_row *row, struct page *page)
{
    // One cell per column, holding its timeline_kind + 1, or 0 if the column is empty.
    AUTO_FREE uint8_t *cells = base_alloc(layout->bar_width, 1);
    AUTO_FREE char *marks = base_alloc(layout->bar_width + 1, 1);
    for (size_t i = 0; i < row->span_count; i++) {
        const struct timeline_span *span = &timeline->spans[row->span_index + i];
        size_t last = column_of(timeline, layout, span->until_ms);
        for (size_t k = column_of(timeline, layout, span->from_ms); k <= last; k++)
            cells[k] = MAX_OF(cells[k], (uint8_t)(span->kind + 1));
    }
    for (size_t i = 0, count; i < layout->bar_width; i += count) {
        for (count = 0; i + count < layout->bar_width && cells[i + count] == cells[i]; count++)
            marks[count] = cells[i] ? KINDS[cells[i] - 1].mark[0] : ' ';
        marks[count] = 0;
        if (cells[i])
            page_add(page, marks, KINDS[cells[i] - 1].colour);
        else
            page_skip(page, count);
    }
    page_end_line(page);
}

static void draw_legend(size_t more_count, struct page *page)
{
    if (more_count) {
        page_add(page, print_format("and %zu more", more_count).text, TERMINAL_DIM);
        page_skip(page, GAP_WIDTH);
    }
    for (size_t i = 0; i < COUNT_OF(KINDS); i++) {
        page_add(page, KINDS[i].mark, KINDS[i].colour);
        page_skip(page, 1);
        page_add(page, KINDS[i].meaning, TERMINAL_DIM);
        page_skip(page, GAP_WIDTH);
    }
    page_end_line(page);
}

void timeline_draw(struct timeline *timeline, const struct zone *zone, size_t row_count, struct page *page)
{
    const char *node = "";
    row_count = MIN_OF(row_count, timeline->row_count);
    if (row_count) {
        qsort(timeline->rows, timeline->row_count, sizeof *timeline->rows, compare_by_recency);
        qsort(timeline->rows, row_count, sizeof *timeline->rows, compare_by_place);
    }
    struct layout layout = lay_out(timeline, row_count, page->width);
    draw_times(timeline, &layout, zone, page);
    for (size_t i = 0; i < row_count; i++) {
        const struct timeline_span *span = &timeline->spans[timeline->rows[i].span_index];
        draw_names(page, &layout, strcmp(node, span->node) ? span->node : "", print_job_name(span->job).text,
                   TERMINAL_PLAIN);
        draw_bar(timeline, &layout, &timeline->rows[i], page);
        node = span->node;
    }
    draw_legend(timeline->row_count - row_count, page);
}

json_t *timeline_document(const struct timeline *timeline)
{
    json_t *items = json_array();
    for (size_t i = 0; i < timeline->span_count; i++) {
        const struct timeline_span *span = &timeline->spans[i];
        json_array_append_new(
            items, json_pack("{s:o, s:o, s:o, s:s, s:o, s:o}", "node", document_text(span->node), "job",
                             document_text(name_short_job(span->job)), "run",
                             document_hex(&span->run, sizeof span->run), "what", KINDS[span->kind].word,
                             "from", document_time(span->from_ms), "until", document_time(span->until_ms)));
    }
    return items;
}
