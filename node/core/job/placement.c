#include "node/core/job/placement.h"

#include "crdt/directory_node.h"
#include "crdt/table.h"
#include "gossip/rendezvous.h"
#include "node/core/job/jobs.h"
#include "node/core/ledger/occurrence.h"
#include "node/core/membership/fleet.h"
#include "node/core/self/self.h"
#include "proto/definition.h"
#include "proto/reason.h"

#include <stdio.h>
#include <stdlib.h>

// NULL: no order made it due, or one for any node.
static const struct order *find_order(const struct jobs *jobs, const struct known_key *key)
{
    bool is_ordered = key->trigger == OCCURRENCE_ORDER || known_is_backfill(key);
    const struct table_order *row =
        is_ordered ? table_find_order(&jobs->self->table, &(struct record_id){key->cause}) : NULL;
    return row && row->order.target_count ? &row->order : NULL;
}

bool placement_is_ordered(const struct jobs *jobs, const struct known_key *key, const struct node_id *node)
{
    const struct order *order = find_order(jobs, key);
    return !order || node_id_is_among(node, order->targets, order->target_count);
}

static bool is_pinned(const struct known_key *key)
{
    return !node_id_is_zero(&key->target) && !parts_place_of(&key->target).number;
}

// Who came, left or died is for each node to see: a runner elsewhere would not believe it.
static bool can_travel(const struct definition *definition, const struct known_key *key)
{
    return !known_has_happened(key) || (key->trigger < definition->trigger_count &&
                                        definition->triggers[key->trigger].kind != DEFINITION_MEMBER);
}

bool placement_is_needed(const struct jobs *jobs, const struct job *job, const struct known_key *key,
                         uint32_t attempt)
{
    return !job->spec.is_per_node &&
           (jobs_is_part(job, &key->target) || find_order(jobs, key) ||
            (attempt > 1 && jobs_definition(jobs, job)->retry_on == DEFINITION_RETRY_ON_OTHER));
}

struct candidate { // the lower is the better, in this order
    bool is_doubtful;
    uint32_t failed_attempt; // the last that did there; 0: none
    bool is_full;
    uint32_t part_count;
    bool is_second_choice; // the job does not prefer it
    bool is_other;
    struct rendezvous_place place;
};

#define ORDER(field)                                                                                         \
    if (a->field != b->field)                                                                                \
    return a->field < b->field

static bool is_better(const struct candidate *a, const struct candidate *b)
{
    ORDER(is_doubtful);
    ORDER(failed_attempt);
    ORDER(is_full);
    ORDER(part_count);
    ORDER(is_second_choice);
    ORDER(is_other);
    return rendezvous_compare(&a->place, &b->place) < 0;
}

struct choice { // what is the same for all nodes
    struct jobs *jobs;
    const struct job *job;
    const struct jobs_reach *reach;
    const struct placement_wish *wish;
    const struct known_due *due; // where it matters on which nodes it failed; else NULL
    bool can_travel;
    struct hash key;
    struct node_id *taken; // owned: where the other parts are, one entry each
    size_t taken_count, taken_capacity;
};

static void find_parts(struct choice *choice)
{
    const struct known_key *key = choice->wish->key, whole = known_whole_of(key);
    for (const struct known_due *part = NULL; (part = known_next_part(&choice->job->known, &whole, part));) {
        const struct known_attempt *ended = known_last_ended(part);
        const struct known_attempt *open = known_open_above(part, ended ? ended->number : 0);
        bool goes_on = open && part->verdict == LEDGER_OPEN;
        if (known_key_compare(&part->key, key) != 0 && (goes_on || ended))
            *APPEND(choice->taken, choice->taken_count, choice->taken_capacity) =
                (goes_on ? open : ended)->executor;
    }
}

static struct candidate weigh(const struct choice *choice, const struct owner_view_node *node)
{
    const struct fleet *fleet = choice->jobs->fleet;
    const struct node_id *id = &node->rank.id;
    bool is_self = node_id_equal(id, &choice->jobs->self->id);
    bool is_preferred = jobs_prefers(choice->reach, node->entry);
    bool is_worth_waiting = is_preferred && !choice->wish->is_relief;
    struct candidate candidate = {.is_doubtful = !is_self && (fleet_state_of(fleet, id) != FLEET_ALIVE ||
                                                              node_id_is_among(id, choice->wish->declined,
                                                                               choice->wish->declined_count)),
                                  .is_full = !fleet_free_slots(fleet, id) && !is_worth_waiting,
                                  .is_second_choice = !is_preferred,
                                  .is_other = !is_self && node_id_is_zero(&choice->wish->key->target),
                                  .place = rendezvous_draw(&choice->key, &node->rank)};
    for (size_t i = 0; i < choice->taken_count; i++)
        candidate.part_count += node_id_equal(&choice->taken[i], id);
    for (size_t i = 0; choice->due && i < choice->due->attempt_count; i++) {
        const struct known_attempt *attempt = &choice->due->attempts[i];
        if (attempt->status != LEDGER_OPEN && node_id_equal(&attempt->executor, id))
            candidate.failed_attempt = attempt->number;
    }
    return candidate;
}

static bool is_allowed(const struct choice *choice, const struct node_id *id)
{
    const struct known_key *key = choice->wish->key;
    if (node_id_equal(id, &choice->jobs->self->id) ? choice->wish->is_relief : !choice->can_travel)
        return false;
    return is_pinned(key) ? node_id_equal(id, &key->target) : placement_is_ordered(choice->jobs, key, id);
}

static bool will_do(const struct choice *choice, const struct candidate *candidate)
{
    if (choice->job->spec.fanout_kind == PARTS_NODES && candidate->part_count)
        return false;
    return !choice->wish->is_relief ||
           !(candidate->is_doubtful || candidate->is_full || candidate->failed_attempt);
}

static struct hash key_of(const struct job *job, const struct known_key *key)
{
    struct hash hash = job_hash_of(job->name, job->life);
    return node_id_is_zero(&key->target)
               ? hash
               : jobs_occurrence_id(job, &(struct known_key){.target = key->target}).hash;
}

bool placement_choose(struct jobs *jobs, const struct job *job, const struct placement_wish *wish,
                      struct node_id *ret_node)
{
    const struct owner_view *view = owner_view_get(jobs);
    const struct jobs_reach reach = jobs_reach_of(jobs, job);
    const struct definition *definition = jobs_definition(jobs, job);
    struct choice choice = {.jobs = jobs,
                            .job = job,
                            .reach = &reach,
                            .wish = wish,
                            .key = key_of(job, wish->key),
                            .due = definition->retry_on ? known_find(&job->known, wish->key) : NULL,
                            .can_travel = can_travel(definition, wish->key)};
    struct candidate best = {0};
    if (wish->is_relief && view->own && jobs_prefers(&reach, view->own->entry) &&
        !jobs_is_part(job, &wish->key->target))
        return false;
    if (parts_place_of(&wish->key->target).number)
        find_parts(&choice);
    for (size_t i = 0; i < view->count; i++) {
        const struct owner_view_node *node = &view->nodes[i];
        if (!is_allowed(&choice, &node->rank.id) || !owner_may_run(job, &reach, node))
            continue;
        const struct candidate candidate = weigh(&choice, node);
        if (will_do(&choice, &candidate) && (!best.place.id || is_better(&candidate, &best)))
            best = candidate;
    }
    free(choice.taken);
    if (best.place.id)
        *ret_node = *best.place.id;
    return best.place.id != NULL;
}

struct reason placement_explain(const struct jobs *jobs, const struct job *job, const struct known_key *key)
{
    const struct order *order = find_order(jobs, key);
    const struct node_id *node = is_pinned(key)                                  ? &key->target
                                 : order && job->spec.fanout_kind != PARTS_NODES ? order->targets
                                                                                 : NULL;
    if (!node)
        return reason_make(REASON_NO_NODE_LEFT);
    enum reason_code code = !fleet_is_counted(jobs->fleet, node) ? REASON_NODE_OFFLINE
                            : !fleet_may_own(jobs->fleet, node)  ? REASON_NODE_UNAVAILABLE
                                                                 : REASON_NODE_NOT_ALLOWED;
    return reason_make(code, fleet_node_name(jobs->fleet, node));
}
