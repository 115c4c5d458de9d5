// bench_wear.c - writes the records of ordinary runs to a store, so that flash.py can count what its commits
// and checkpoints cost over more runs than it can wait for.
//
//   bench_wear DIRECTORY FIRST COUNT BATCH    runs FIRST to FIRST + COUNT - 1, with two syncs for each BATCH
//   runs
//
// Unless FIRST is 0, old runs are pruned as on a node that has reached its retention, so that FIRST remain.
#include <stdio.h>
#include <stdlib.h>

#include "tests/unit/support/store/support_store.h"

enum { JOB_COUNT = 20, GAP_MS = 3000, RUNS_PER_PRUNING = 3 };

static void write_run(struct support_store *store, int64_t number, bool waits)
{
    char job[16];
    struct buffer body = {0};
    snprintf(job, sizeof job, "job%d", (int)(number % JOB_COUNT));
    const struct ledger_occurrence due = support_due(job, SUPPORT_WALL_MS + number * GAP_MS);
    const struct ledger_claim claim = support_claim(&due);
    const struct ledger_result result = support_result(&due, LEDGER_OK);
    struct ledger_segment segment = {.run = result.run,
                                     .data = bytes_of_text("the sensor reads 20 degrees\n")};
    support_store_claim(store, &claim);
    if (waits)
        support_store_settle(store);
    segment.hash = ledger_segment_hash(&segment);
    ledger_segments_encode(&segment, 1, &body);
    support_store_sign(store, 1, ENVELOPE_SEGMENT, &body);
    support_store_result(store, &result);
    if (waits)
        support_store_settle(store);
}

// An agent prunes one job a minute, in which twenty ordinary jobs have three runs.
static void prune_next_job(struct support_store *store, int64_t oldest_number)
{
    char job[16];
    snprintf(job, sizeof job, "main/job%d", (int)(oldest_number / RUNS_PER_PRUNING % JOB_COUNT));
    support_store_write(store, &(struct effect_write){.kind = EFFECT_WRITE_RETAIN,
                                                      .job = job,
                                                      .before_ms = SUPPORT_WALL_MS + oldest_number * GAP_MS});
}

int main(int argc, char **argv)
{
    struct support_store store = {0};
    if (argc != 5)
        return 2;
    const int64_t first = strtoll(argv[2], NULL, 10), count = strtoll(argv[3], NULL, 10);
    const int64_t batch = strtoll(argv[4], NULL, 10);
    if (batch < 1 ||
        snprintf(store.path, sizeof store.path, "%s/" STORE_FILE, argv[1]) >= (int)sizeof store.path)
        return 2;
    support_store_open(&store);
    for (int64_t number = first; number < first + count; number++) {
        write_run(&store, number, number % batch == 0);
        if (first && number % RUNS_PER_PRUNING == 0)
            prune_next_job(&store, number - first);
    }
    support_store_close(&store);
    return 0;
}
