#include "node/ledger/occurrence_id.h"

#include "proto/record/ledger_records.h"

#include <string.h>

struct occurrence_id occurrence_id_of(const struct ledger_occurrence *occurrence)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-occurrence-1");
    hasher_add_text(&hasher, occurrence->job);
    hasher_add_u64(&hasher, occurrence->incarnation);
    hasher_add_u64(&hasher, occurrence->schedule_version);
    hasher_add_u64(&hasher, occurrence->trigger);
    hasher_add(&hasher, occurrence->target.b, sizeof occurrence->target.b);
    hasher_add_u64(&hasher, (uint64_t)occurrence->due_ms);
    hasher_add(&hasher, occurrence->cause.b, sizeof occurrence->cause.b);
    return (struct occurrence_id){hasher_finish(&hasher)};
}

struct occurrence_id occurrence_id_of_run(const struct ledger_occurrence *occurrence)
{
    struct ledger_occurrence run = *occurrence;
    run.target = (struct node_id){{0}};
    return occurrence_id_of(&run);
}

struct occurrence_id occurrence_id_as_upstream(const struct ledger_occurrence *occurrence,
                                               const struct ledger_root *root, bool is_per_node)
{
    struct ledger_occurrence run = *occurrence;
    if (is_per_node && !run.due_ms && !hash_equal(&root->cause, &run.cause))
        run.schedule_version = 0;
    return occurrence_id_of_run(&run);
}

struct run_id run_id_of(const struct occurrence_id *occurrence, const struct node_id *node,
                        uint64_t generation, uint32_t attempt)
{
    struct hasher hasher;
    struct run_id run;
    hasher_start(&hasher, "katydid-run-1");
    hasher_add(&hasher, occurrence->hash.b, sizeof occurrence->hash.b);
    hasher_add(&hasher, node->b, sizeof node->b);
    hasher_add_u64(&hasher, generation);
    hasher_add_u64(&hasher, attempt);
    struct hash hash = hasher_finish(&hasher);
    memcpy(run.b, hash.b, sizeof run.b);
    return run;
}

bool run_id_fits_claim(const struct ledger_claim *claim)
{
    const struct occurrence_id occurrence = occurrence_id_of(&claim->occurrence);
    const struct run_id run =
        run_id_of(&occurrence, &claim->executor, claim->executor_generation, claim->attempt);
    return run_id_equal(&run, &claim->run);
}

struct hash job_hash_of(const char *job, uint64_t incarnation)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-job-1");
    hasher_add_text(&hasher, job);
    hasher_add_u64(&hasher, incarnation);
    return hasher_finish(&hasher);
}
