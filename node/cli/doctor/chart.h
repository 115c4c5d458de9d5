// chart.h - all that `doctor` knows of one job: what was signed, how it stands, and its latest due times.
//
// Texts live in the arena of the checkup.
#ifndef NODE_CLI_DOCTOR_CHART_H
#define NODE_CLI_DOCTOR_CHART_H

#include "node/cli/agent/job_view.h"
#include "node/cli/doctor/checkup.h"

enum {
    CHART_ROW_COUNT_MAX = 500, // due times of one job
    CHART_LATE_MS = 2000,      // a start that is later than this is worth a word
};

struct chart {
    const char *job, *name; // "namespace/name", and as people type it
    const char *problem;    // a packed reason; "": none
    const char *when;       // it is due, in words
    bool is_paused;
    bool is_wrong;     // its last due time, as `status` judges it
    bool is_each;      // each node sees to it itself
    bool is_spread;    // a due time runs on several nodes
    bool has_shards;   // its tasks do different work, unlike those of other fan-out runs
    bool replaces;     // its run that goes on, when it is due again
    bool has_conflict; // another version was written at the same time
    enum ledger_status last_status;
    int64_t last_due_ms, next_ms;
    uint64_t version, output_limit_bytes;
    int64_t changed_ms; // when that version was signed
    uint32_t keep_runs;
    const char **upstreams; // owned; jobs that all have to end well, or it is never due
    size_t upstream_count, upstream_capacity;

    const struct chart *blocker;     // one of the upstreams, which did not; NULL: none
    const char *missing;             // one of them that is no job; NULL: none
    const struct chart *resting;     // one of them that is paused; NULL: none
    const struct control_turn *turn; // of a run of it that waits in a queue; NULL: none
    size_t alike_count;              // other jobs with the same problem, which are told with this one
    bool is_told;                    // with another
    bool is_suspect;                 // among the runs of the fleet there was one of it to look into
    struct control_run *rows;        // owned, newest first, older than the checkup's since_ms too
    size_t row_count, row_capacity;
};

void chart_init(struct chart *chart, struct checkup *checkup, const struct job_view *view);
void chart_deinit(struct chart *chart);
void chart_ask_rows(struct chart *chart, struct checkup *checkup);

// It lies in the time that is looked at, or it is what went wrong last, however long ago.
bool chart_is_of_interest(const struct chart *chart, const struct checkup *checkup,
                          const struct control_run *row);
// How much later than its due time and jitter it started, or has not yet; 0: that is no question of this row.
int64_t chart_late_ms(const struct control_run *row, int64_t now_ms);

// The command for the finding that was added last: the story of this row, or what its run wrote.
void chart_advise_why(const struct chart *chart, struct checkup *checkup, const struct control_run *row);
void chart_advise_logs(struct checkup *checkup, const struct control_run *row);

#endif
