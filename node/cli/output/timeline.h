// timeline.h - draws runs as a text Gantt chart, with one row per job and node and time from left to right.
//
//   NODE  JOB     |02:30:00       |02:30:20       |02:30:40
//   nas   backup    ###########
//         report       ........######>>>>
//
// The history records how long a run was frozen but not when, so the entire run is marked as frozen.
#ifndef NODE_CLI_OUTPUT_TIMELINE_H
#define NODE_CLI_OUTPUT_TIMELINE_H

#include "node/calendar/time_zone_tzif.h"
#include "node/cli/output/result.h"
#include "node/cli/output/text_page.h"
#include "proto/local/control_protocol.h"

// The states of a run in the chart. If several fall into one character cell, the one that is later in this
// list is drawn.
enum timeline_kind { TIMELINE_WAITED, TIMELINE_RAN, TIMELINE_FROZEN, TIMELINE_RUNNING, TIMELINE_FAILED };

struct timeline_span {
    const char *node, *job;
    struct run_id run;
    enum timeline_kind kind;
    int64_t from_ms, until_ms;
};

struct timeline_row {
    size_t span_index, span_count;
    int64_t ran_ms; // when the job last ran, or 0 if it only waited
};

struct timeline {
    int64_t from_ms, until_ms;   // the time range, set by the caller on a zeroed struct; `until_ms` is now
    struct timeline_span *spans; // owned; the strings are borrowed from the added runs
    size_t span_count, span_capacity;
    struct timeline_row *rows; // owned; filled by timeline_finish()
    size_t row_count, row_capacity;
};

enum { TIMELINE_FRAME_HEIGHT = 2 }; // number of lines for the time axis and the legend

void timeline_deinit(struct timeline *timeline);

// Adds a bar to the chart if it overlaps the displayed time range. Times are clamped to now, because another
// node's clock may be ahead of ours.
void timeline_add_span(struct timeline *timeline, struct timeline_span span);
// Adds a run from the history. Ignores runs that have not ended.
void timeline_add_run(struct timeline *timeline, const struct control_run *run);
// Adds a queue entry: a run that is waiting or in progress.
void timeline_add_entry(struct timeline *timeline, const struct control_queue_entry *run);
void timeline_finish(struct timeline *timeline);

// Draws the chart onto `page`. If there are more than `row_count` rows, the most recently active ones are
// shown.
void timeline_draw(struct timeline *timeline, const struct zone *zone, size_t row_count, struct page *page);
json_t *timeline_document(const struct timeline *timeline); // Returns the spans as a JSON array.

#endif
