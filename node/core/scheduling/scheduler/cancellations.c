#include "node/core/scheduling/scheduler/cancellations.h"

#include <stdlib.h>
#include <string.h>

#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/chain_key.h"
#include "proto/base/sorted_array.h"

struct cancellation {
    struct run_id run; // zero for the whole job, and for a chain run
    uint64_t chain;    // the tag of a chain run, or 0
    uint64_t stamp;
};

static int by_target(const void *left, const void *right)
{
    const struct cancellation *a = left, *b = right;
    return a->chain != b->chain ? (a->chain > b->chain) - (a->chain < b->chain)
                                : memcmp(&a->run, &b->run, sizeof a->run);
}

// Sorts the items, and keeps the latest of each target.
static void merge(struct jobs_cancellations *index)
{
    size_t count = 0;
    qsort(index->items, index->count, sizeof *index->items, by_target);
    for (const struct cancellation *item = index->items; item < index->items + index->count; item++) {
        if (!count || by_target(&index->items[count - 1], item) != 0)
            index->items[count++] = *item;
        index->items[count - 1].stamp = MAX_OF(index->items[count - 1].stamp, item->stamp);
    }
    index->count = count;
}

static const struct jobs_cancellations *get_index(const struct schedule *schedule, const struct job *job)
{
    struct jobs_cancellations *index = &schedule->jobs->cancellations;
    const struct table *table = &schedule->self->table;
    if (index->generation == table->generation && index->incarnation == job->incarnation &&
        strcmp(index->job, job->name) == 0)
        return index;
    index->generation = table->generation;
    index->incarnation = job->incarnation;
    index->count = 0;
    memcpy(index->job, job->name, strlen(job->name) + 1);
    for (const struct table_run_request *row = NULL;
         (row = table_next_request_of(table, job->name, RUN_REQUEST_CANCEL, row));) {
        const struct run_request *request = &row->body;
        if (table_run_request_is_denied(row) || !run_request_targets(request, &schedule->self->id) ||
            request->incarnation != job->incarnation)
            continue;
        *APPEND(index->items, index->count, index->capacity) =
            (struct cancellation){.run = request->run, .stamp = request->stamp};
        if (request->cancelled_chain)
            *APPEND(index->items, index->count, index->capacity) =
                (struct cancellation){.chain = (uint64_t)request->cancelled_chain, .stamp = request->stamp};
    }
    if (index->count)
        merge(index);
    return index;
}

static const struct cancellation *find(const struct jobs_cancellations *index, struct cancellation target)
{
    return sorted_lookup(SORTED(index->items, index->count, by_target), &target);
}

static bool has_since(const struct jobs_cancellations *index, struct run_id run, uint64_t since)
{
    const struct cancellation *found = find(index, (struct cancellation){.run = run});
    return found && found->stamp >= since;
}

bool cancellations_cover(const struct schedule *schedule, const struct job *job,
                         const struct attempts_row *due, uint64_t since)
{
    const struct jobs_cancellations *index = get_index(schedule, job);
    if (!index->count)
        return false;
    const struct ledger_root root = ledger_root_of(&due->root, due->key.due_ms);
    const uint64_t chain = (uint64_t)chain_key_tag(&root);
    const struct cancellation *step = chain ? find(index, (struct cancellation){.chain = chain}) : NULL;
    bool is_covered = (step && root.pass.at_ms <= stamp_wall_ms(step->stamp)) ||
                      has_since(index, (struct run_id){{0}}, since);
    for (size_t i = 0; !is_covered && i < due->attempt_count; i++)
        is_covered = has_since(index, due->attempts[i].run, since);
    return is_covered;
}
