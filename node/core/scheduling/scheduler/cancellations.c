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

#define MODULE cancellations

struct cancellation {
    struct run_id run; // zero for the whole job, and for a chain run
    uint64_t chain;    // the tag of a chain run, or 0
    uint64_t stamp;
};

struct cancellation_index {
    uint64_t incarnation, generation; // of the job and of the job table, when it was built
    size_t count;
    struct cancellation items[]; // sorted by target
};

static int by_target(const void *left, const void *right)
{
    const struct cancellation *a = left, *b = right;
    return a->chain != b->chain ? (a->chain > b->chain) - (a->chain < b->chain)
                                : memcmp(&a->run, &b->run, sizeof a->run);
}

// Sorts the items, and keeps the latest of each target.
static void merge(struct cancellation_index *index)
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

static struct cancellation_index *new_index(const struct self *self, const struct job *job)
{
    AUTO_FREE struct cancellation *items = NULL;
    size_t count = 0, capacity = 0;
    for (const struct table_run_request *row = NULL;
         (row = table_next_request_of(&self->table, job->name, RUN_REQUEST_CANCEL, row));) {
        const struct run_request *request = &row->body;
        if (table_run_request_is_denied(row) || !run_request_targets(request, &self->id) ||
            request->incarnation != job->incarnation)
            continue;
        *APPEND(items, count, capacity) = (struct cancellation){.run = request->run, .stamp = request->stamp};
        if (request->cancelled_chain)
            *APPEND(items, count, capacity) =
                (struct cancellation){.chain = (uint64_t)request->cancelled_chain, .stamp = request->stamp};
    }
    struct cancellation_index *index = base_alloc(1, sizeof *index + count * sizeof *items);
    *index = (struct cancellation_index){job->incarnation, self->table.generation, count};
    if (count)
        memcpy(index->items, items, count * sizeof *items);
    merge(index);
    return index;
}

// Returns NULL if the job has no cancellation.
static const struct cancellation_index *get_index(const struct schedule *schedule, struct job *job)
{
    const struct table *table = &schedule->self->table;
    const struct cancellation_index *index = job->cancellations;
    if (index && index->generation == table->generation && index->incarnation == job->incarnation)
        return index;
    free(job->cancellations);
    const bool has_any = table_next_request_of(table, job->name, RUN_REQUEST_CANCEL, NULL) != NULL;
    OWN(job, cancellations) = has_any ? new_index(schedule->self, job) : NULL;
    return job->cancellations;
}

static const struct cancellation *find(const struct cancellation_index *index, struct cancellation target)
{
    return sorted_lookup(SORTED(index->items, index->count, by_target), &target);
}

static bool has_since(const struct cancellation_index *index, struct run_id run, uint64_t since)
{
    const struct cancellation *found = find(index, (struct cancellation){.run = run});
    return found && found->stamp >= since;
}

bool cancellations_cover(const struct schedule *schedule, const struct job *job,
                         const struct attempts_row *due, uint64_t since)
{
    struct job *stored = jobs_find(schedule->jobs, job->name); // `job` may stand in for a deleted one
    AUTO_FREE struct cancellation_index *own = stored == job ? NULL : new_index(schedule->self, job);
    const struct cancellation_index *index = own ? own : get_index(schedule, stored);
    if (!index)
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
