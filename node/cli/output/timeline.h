// timeline.h - runs over nodes as text: a row for each job on each node, time from left to right.
//
//   NODE  JOB     |02:30:00       |02:30:20       |02:30:40
//   nas   backup    ###########
//         report       ........######>>>>
//
// History tells how long a run was frozen, not when: such a run is marked as a whole.
#ifndef NODE_CLI_OUTPUT_TIMELINE_H
#define NODE_CLI_OUTPUT_TIMELINE_H

#include "node/cli/output/document.h"
#include "node/cli/output/page.h"
#include "node/core/calendar/zone.h"
#include "proto/control.h"

// Where several fall into one column, the later in this list is seen.
enum timeline_kind { TIMELINE_WAITED, TIMELINE_RAN, TIMELINE_SHARED, TIMELINE_RUNS, TIMELINE_FAILED };

struct timeline_span {
    const char *node, *job;
    struct run_id run;
    enum timeline_kind kind;
    int64_t from_ms, until_ms;
};

struct timeline_row {
    size_t span_index, span_count;
    int64_t ran_ms; // when it last did; 0: it only waited
};

struct timeline {
    int64_t from_ms, until_ms;   // set these in a zeroed one; until is now, and later than from
    struct timeline_span *spans; // owned; their texts are borrowed from what was added
    size_t span_count, span_capacity;
    struct timeline_row *rows; // owned; after timeline_finish
    size_t row_count, row_capacity;
};

enum { TIMELINE_FRAME_HEIGHT = 2 }; // lines beside the rows: the times, and what the marks mean

void timeline_deinit(struct timeline *timeline);

void timeline_add_run(struct timeline *timeline, const struct control_run *run);    // if it has ended
void timeline_add_turn(struct timeline *timeline, const struct control_turn *turn); // one that has not
void timeline_finish(struct timeline *timeline);

// Of more rows than `row_count` those that ran last are drawn.
void timeline_draw(struct timeline *timeline, const struct zone *zone, size_t row_count, struct page *page);
json_t *timeline_document(const struct timeline *timeline); // the spans

#endif
