#include "node/core/jobs/job/owner_ranking.h"

#include "crdt/directory_node.h"
#include "crdt/node_directory.h"
#include "gossip/random.h"
#include "gossip/rendezvous.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/zone_agreement.h"
#include "node/ledger/occurrence_id.h"
#include "proto/record/member_records.h"

#include <stdlib.h>
#include <string.h>

#define MODULE owner_ranking

bool owner_trusts_clock(const struct jobs *jobs, const struct job *job, const struct node_id *id)
{
    return !job->spec.needs_clock || fleet_trusts_clock(jobs->fleet, id, job->spec.max_clock_error_ms);
}

bool owner_knows_zone(const struct jobs *jobs, const struct job *job, const struct node_id *id)
{
    return !job->spec.zone_tag || fleet_knows_zone(jobs->fleet, id, job->spec.zone_tag);
}

// How suitable a node is to own a job, best class first. A node with an untrusted clock owns a job only as a
// last resort, and never a job with a calendar schedule. A node that lacks the job's time zone is worse, as
// it cannot even record which due times were missed. A node with a failed disk cannot store any records.
enum owner_class {
    CLASS_OWNER,
    CLASS_OTHER_RULES, // its rules for the job's time zone are not those that count (job/zone_agreement.h)
    CLASS_RETURNING,
    CLASS_BAD_CLOCK,
    CLASS_RECOVERING,
    CLASS_STALLED, // a stalled node owns a job only if no other node may (membership/stall.h)
    CLASS_LAST_ELIGIBLE = CLASS_STALLED,
    CLASS_REPLICA,
    CLASS_NO_ZONE,
    CLASS_QUARANTINED,
    CLASS_NO_DISK,
    CLASS_UNRANKED // a worker, unless the job is pinned to it
};

static bool is_clock_good(const struct job *job, const struct owner_view_node *node)
{
    if (!job->spec.needs_clock)
        return true;
    bool is_accurate =
        node->clock_error_ms != CLOCK_ERROR_UNKNOWN && node->clock_error_ms <= job->spec.max_clock_error_ms;
    return node->trusts_clock && (!job->spec.max_clock_error_ms || is_accurate);
}

static enum owner_class class_of(const struct job *job, const struct jobs_reach *reach,
                                 const struct owner_view_node *node, bool is_eligible)
{
    if (!node->can_store)
        return CLASS_NO_DISK;
    if (jobs_quarantine_on(reach->fleet, job, node->features))
        return CLASS_QUARANTINED;
    if (job->spec.zone_tag && !member_knows_zone(node->zones, job->spec.zone_tag))
        return CLASS_NO_ZONE;
    if (!is_clock_good(job, node) || !is_eligible)
        return CLASS_REPLICA;
    if (!node->takes_work)
        return job->spec.ignores_drain ? CLASS_LAST_ELIGIBLE : CLASS_REPLICA;
    if (node->stall)
        return node->stall == MEMBER_STALL_RECOVERING ? CLASS_RECOVERING : CLASS_STALLED;
    if (!node->trusts_clock)
        return CLASS_BAD_CLOCK;
    if (node->is_returning)
        return CLASS_RETURNING;
    return zone_agreement_deviates(job, node->zones, reach->zone_rules) ? CLASS_OTHER_RULES : CLASS_OWNER;
}

bool owner_may_run(const struct job *job, const struct jobs_reach *reach, const struct owner_view_node *node)
{
    return class_of(job, reach, node, jobs_reaches(reach, node->entry)) <= CLASS_LAST_ELIGIBLE;
}

// Returns the job's rendezvous key. The chunks of all batches of a namespace have the same one, so that a
// single owner puts their tasks in order.
static struct hash key_of(const struct job *job)
{
    return job->spec.fanout_kind == SPREAD_TASKS
               ? hash_tagged("katydid-batches-1", bytes_of(job->name, strcspn(job->name, "/")))
               : job_hash_of(job->name, job->incarnation);
}

struct ranking { // inputs shared by all candidates
    const struct job *job;
    struct jobs_reach reach;
    bool has_worker; // a worker can run the job now, so a peer that cannot is still a useful owner
    const struct owner_view *peers;
    struct owner_view_node pinned; // the other worker that the job is pinned to
    size_t count;                  // candidates: the peers, and then that worker if there is one
};

static bool is_able_worker(struct jobs *jobs, const struct ranking *ranking,
                           const struct directory_node *entry)
{
    struct owner_view_node node;
    jobs->self->effort.scores++;
    return entry && entry->is_worker && jobs_selects(&ranking->reach, entry) &&
           owner_view_describe(jobs, entry, &node) && owner_may_run(ranking->job, &ranking->reach, &node);
}

// Returns true if a worker can run the job now. Tries the one that was found last before all others.
static bool has_worker(struct jobs *jobs, const struct ranking *ranking, const struct node_id *without,
                       size_t without_count)
{
    const struct directory *directory = &jobs->self->directory;
    struct owners *owners = &jobs->owners;
    while (owners->worker_count <= ranking->job->index)
        *APPEND(owners->workers, owners->worker_count, owners->worker_capacity) = (struct node_id){0};
    struct node_id *hint = &owners->workers[ranking->job->index];
    if (is_able_worker(jobs, ranking, directory_find(directory, hint)) &&
        !node_id_is_among(hint, without, without_count))
        return true;
    for (const struct directory_node *entry = NULL; (entry = directory_next(directory, entry));)
        if (is_able_worker(jobs, ranking, entry) && !node_id_is_among(&entry->id, without, without_count)) {
            *hint = entry->id;
            return true;
        }
    return false;
}

static struct ranking ranking_of(struct jobs *jobs, const struct job *job, const struct node_id *without,
                                 size_t without_count)
{
    struct ranking ranking = {.job = job, .reach = jobs_reach_of(jobs, job), .peers = owner_view_peers(jobs)};
    const struct definition *definition = ranking.reach.definition;
    bool is_pinned = false;
    for (const struct directory_node *entry = NULL;
         definition && !is_pinned &&
         (entry = directory_next_named(&jobs->self->directory, definition->node, entry));)
        is_pinned = entry->is_worker && !node_id_equal(&entry->id, &jobs->self->id) &&
                    jobs_selects(&ranking.reach, entry) && owner_view_describe(jobs, entry, &ranking.pinned);
    ranking.count = ranking.peers->count + is_pinned;
    ranking.has_worker = definition && definition_lets_any_peer_own(definition) &&
                         has_worker(jobs, &ranking, without, without_count);
    return ranking;
}

static const struct owner_view_node *node_at(const struct ranking *ranking, size_t index)
{
    return index < ranking->peers->count ? &ranking->peers->nodes[index] : &ranking->pinned;
}

struct candidate {
    enum owner_class class;
    bool hands_over; // it would own the job without being able to run it
    bool is_preferred;
    enum profile profile;
    struct rendezvous_place place;
};

// Builds a node's entry for ranking the job's possible owners. The rendezvous score is left unset, because it
// is expensive and not always needed.
static struct candidate candidate_of(const struct ranking *ranking, const struct owner_view_node *node)
{
    const struct jobs_reach *reach = &ranking->reach;
    if (node->entry->is_worker && (ranking->job->spec.is_per_node || !jobs_admits_owner(reach, node->entry)))
        return (struct candidate){.class = CLASS_UNRANKED};
    const bool runs = jobs_reaches(reach, node->entry);
    const bool hands_over = !runs && ranking->has_worker && jobs_admits_owner(reach, node->entry);
    struct owner_view_node as_owner = *node;
    // As the last resort, a drained peer still gives work to workers.
    const bool only_assigns = ranking->has_worker && node->is_drained_peer;
    as_owner.takes_work |= only_assigns;
    const enum owner_class class = class_of(ranking->job, reach, &as_owner, runs || hands_over);
    return (struct candidate){.class =
                                  only_assigns && class < CLASS_LAST_ELIGIBLE ? CLASS_LAST_ELIGIBLE : class,
                              .hands_over = hands_over,
                              .profile = node->profile,
                              .is_preferred = jobs_prefers(reach, node->entry)};
}

struct first { // the best candidates so far, in rank order
    struct candidate items[OWNER_REPLICA_COUNT + 1];
    size_t count;
};

static bool comes_before(const struct candidate *left, const struct candidate *right)
{
    if (left->class != right->class)
        return left->class < right->class;
    if (left->hands_over != right->hands_over)
        return right->hands_over;
    if (left->is_preferred != right->is_preferred)
        return left->is_preferred;
    if (left->profile != right->profile)
        return left->profile < right->profile;
    return rendezvous_compare(&left->place, &right->place) < 0;
}

static void add_candidate(struct first *first, const struct candidate *candidate)
{
    size_t at = first->count;
    assert(at <= OWNER_REPLICA_COUNT); // `items` has one spare slot
    for (; at > 0 && comes_before(candidate, &first->items[at - 1]); at--)
        first->items[at] = first->items[at - 1];
    first->items[at] = *candidate;
    first->count = MIN_OF(first->count + 1, (size_t)OWNER_REPLICA_COUNT);
}

// Drops the last replica if it is the only metered one.
static void spare_metered(struct first *first)
{
    size_t faster_count = 0;
    while (faster_count < first->count && first->items[faster_count].profile != PROFILE_METERED)
        faster_count++;
    if (faster_count == OWNER_REPLICA_COUNT - 1)
        first->count = faster_count;
}

void owner_rank(struct jobs *jobs, const struct job *job, const struct node_id *without, size_t without_count,
                struct owner_rank *ret_rank)
{
    const struct ranking ranking = ranking_of(jobs, job, without, without_count);
    const struct hash key = key_of(job);
    struct first first = {0};
    for (size_t i = 0; i < ranking.count; i++) {
        const struct owner_view_node *node = node_at(&ranking, i);
        struct candidate candidate = candidate_of(&ranking, node);
        bool is_behind =
            first.count == OWNER_REPLICA_COUNT && candidate.class > first.items[first.count - 1].class;
        if (is_behind || candidate.class == CLASS_UNRANKED ||
            node_id_is_among(&node->rank.id, without, without_count))
            continue;
        candidate.place = rendezvous_draw(&key, &node->rank);
        jobs->self->effort.scores++;
        add_candidate(&first, &candidate);
    }
    spare_metered(&first);
    *ret_rank = (struct owner_rank){
        .count = first.count, .none_eligible = !first.count || first.items[0].class > CLASS_LAST_ELIGIBLE};
    for (size_t i = 0; i < first.count; i++)
        ret_rank->nodes[i] = *first.items[i].place.id;
}

// Returns true if at least `count` nodes of class `worst` or better rank ahead of `node`. The search stops as
// soon as the answer is known. For the node ranked k-th of n, finding a better node takes about n / k score
// computations, or ln n on average.
static bool is_outranked(struct jobs *jobs, const struct job *job, const struct owner_view_node *node,
                         size_t count, enum owner_class worst)
{
    const struct ranking ranking = ranking_of(jobs, job, NULL, 0);
    const struct hash key = key_of(job);
    struct candidate own = {.class = CLASS_REPLICA};
    if (node) {
        own = candidate_of(&ranking, node);
        own.place = rendezvous_draw(&key, &node->rank);
    }
    for (size_t i = 0; i < ranking.count; i++) {
        struct candidate other = candidate_of(&ranking, node_at(&ranking, i));
        jobs->self->effort.scores++;
        if (other.class > MIN_OF(own.class, worst))
            continue;
        other.place = rendezvous_draw(&key, &node_at(&ranking, i)->rank);
        if (comes_before(&other, &own) && --count == 0)
            return true;
    }
    return false;
}

bool owner_is_another(struct jobs *jobs, const struct job *job)
{
    return is_outranked(jobs, job, owner_view_peers(jobs)->own, 1, CLASS_LAST_ELIGIBLE);
}

bool owner_is_replica(struct jobs *jobs, const struct job *job)
{
    if (fleet_is_worker(jobs->fleet, &jobs->self->id))
        return !job->spec.is_per_node && jobs_may_own(jobs, job, &jobs->self->id);
    if (is_outranked(jobs, job, owner_view_peers(jobs)->own, OWNER_REPLICA_COUNT, CLASS_NO_DISK))
        return false;
    if (jobs->self->profile != PROFILE_METERED)
        return true;
    struct owner_rank rank;
    owner_rank(jobs, job, NULL, 0, &rank);
    return node_id_is_among(&jobs->self->id, rank.nodes, rank.count);
}

bool owner_is(struct jobs *jobs, const struct job *job, const struct owner_view_node *node)
{
    const struct ranking ranking = ranking_of(jobs, job, NULL, 0);
    jobs->self->effort.scores++;
    if (job->spec.is_per_node)
        return owner_may_run(job, &ranking.reach, node);
    return candidate_of(&ranking, node).class <= CLASS_LAST_ELIGIBLE &&
           !is_outranked(jobs, job, node, 1, CLASS_LAST_ELIGIBLE);
}

bool owner_may_store(const struct jobs *jobs, const struct job *job, const struct node_id *id)
{
    const struct jobs_reach reach = jobs_reach_of(jobs, job);
    const struct hash key = key_of(job);
    struct first first = {0};
    if (fleet_is_worker(jobs->fleet, id))
        return jobs_runs_on(jobs, job, id);
    for (const struct directory_node *node = NULL;
         (node = directory_next_peer(&jobs->self->directory, node));) {
        if (fleet_state_of(jobs->fleet, &node->id) == FLEET_LEFT || node->is_worker ||
            !jobs_reaches(&reach, node))
            continue;
        struct rendezvous_node rank = {.id = node->id, .weight = node->weight};
        memcpy(rank.salt, node->salt, sizeof rank.salt);
        struct candidate candidate = {.is_preferred = jobs_prefers(&reach, node),
                                      .profile = fleet_profile(jobs->fleet, &node->id),
                                      .place = rendezvous_draw(&key, &rank)};
        // Point to the node's own id, because the copy in `rank` goes out of scope after this iteration
        candidate.place.id = &node->id;
        add_candidate(&first, &candidate);
    }
    if (first.count < OWNER_REPLICA_COUNT)
        return true;
    spare_metered(&first);
    for (size_t i = 0; i < first.count; i++)
        if (node_id_equal(first.items[i].place.id, id))
            return true;
    return false;
}

void owner_enqueue(struct jobs *jobs, struct job *job)
{
    struct owners *owners = &jobs->owners;
    if (job->ranking.is_queued || !job->row)
        return;
    *APPEND(owners->queue, owners->end, owners->capacity) = job->index;
    OWN(&job->ranking, is_queued) = true;
}

struct job *owner_dequeue(struct jobs *jobs)
{
    struct owners *owners = &jobs->owners;
    struct job *job = jobs->by_index[owners->queue[owners->next++]];
    if (owners->next == owners->end)
        owners->next = owners->end = 0;
    if (!job || !job->ranking.is_queued)
        return NULL; // the job was deleted, and its index may have been reused
    OWN(&job->ranking, is_queued) = false;
    return job;
}

bool owner_has_work(const struct jobs *jobs)
{
    return jobs->self->is_ready && jobs->owners.next < jobs->owners.end;
}

void owners_deinit(struct owners *owners)
{
    free(owners->view.nodes);
    free(owners->peers.nodes);
    free(owners->workers);
    free(owners->queue);
    *owners = (struct owners){0};
}

void owner_recheck_later(struct jobs *jobs, struct job *job)
{
    jobs_wake(jobs, job);
    if (!job->ranking.recheck_ms)
        OWN(&job->ranking, recheck_ms) =
            jobs->self->now_ms + OWNER_RECHECK_MS + random_below(&jobs->self->random, 1000);
}

void owner_cancel_recheck(struct job *job)
{
    OWN(&job->ranking, recheck_ms) = 0;
}

size_t owner_count_online(struct jobs *jobs, const struct job *job)
{
    if (!job || !job->row || !job->spec.is_per_node)
        return 0;
    const struct owner_view *view = owner_view_get(jobs);
    const struct jobs_reach reach = jobs_reach_of(jobs, job);
    size_t count = 0;
    for (size_t i = 0; i < view->count; i++)
        count += jobs_reaches(&reach, view->nodes[i].entry);
    return count;
}
