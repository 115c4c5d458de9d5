#include "node/core/jobs/job/evidence.h"

#include "crdt/directory_node.h"
#include "crdt/hlc_stamp.h"
#include "crdt/node_directory.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "proto/record/definition.h"

#define MODULE evidence

// Converting between the two clocks adds jitter, so the horizon moves only in steps of at least this size
enum { STEP_MIN_MS = 1000 };

static int64_t to_wall_ms(const struct self *self, int64_t monotonic_ms)
{
    return monotonic_ms == EVIDENCE_COMPLETE ? monotonic_ms
                                             : self->wall_ms - ((int64_t)self->now_ms - monotonic_ms);
}

void evidence_reset(struct job *job)
{
    OWN(job, evidence) = (struct evidence){0};
}

void evidence_on_ranked(struct jobs *jobs, struct job *job)
{
    // The owner keeps its job until another node takes over, even if it no longer ranks among the replicas
    if ((job->spec.is_per_node || job->ownership.role == OWNER_STATE_NONE) && !owner_is_replica(jobs, job)) {
        OWN(job, evidence).replica_ms = 0;
    } else if (!job->evidence.replica_ms) {
        bool is_new = jobs->self->wall_ms - stamp_wall_ms(job->spec.since) < EVIDENCE_NEW_JOB_MS &&
                      jobs_definition(jobs, job)->version == 1;
        OWN(job, evidence).replica_ms = is_new ? 1 : jobs->self->now_ms;
    }
    witness_on_ranked(jobs, job);
}

// --- this node's own knowledge ---

struct survey {
    // Input: the nodes whose records are at hand anyway
    const struct node_id *candidate; // may be NULL
    bool skips_answered, skips_online;

    struct evidence_claim claim;
    int64_t awaited_ms;           // the horizon without expelled nodes
    const struct node_id *latest; // the node that determines the horizon; an expelled one only if no other
};

static const struct definition *constraints_of(const struct jobs *jobs, const struct job *job)
{
    return job->former ? job->former : job->spec.runs_anywhere ? NULL : jobs_definition(jobs, job);
}

// Returns the time up to which `node` may have been eligible for the job. Earlier definitions and earlier
// labels are not kept, so any node may have matched them.
static int64_t eligible_until_ms(const struct jobs *jobs, const struct job *job,
                                 const struct directory_node *node)
{
    const struct definition *definition = constraints_of(jobs, job);
    if (node->is_worker && !(definition && strcmp(definition->node, node->name) == 0)) {
        // Peers claim every attempt that such a worker runs, but an earlier version may have been pinned to
        // it
        return definition && definition->nodes_since
                   ? (int64_t)jobs->self->now_ms -
                         (jobs->self->wall_ms - stamp_wall_ms(definition->nodes_since))
                   : EVIDENCE_COMPLETE;
    }
    if (!definition || definition_lets_any_peer_own(definition) ||
        (definition_allows_name(definition, node->name) &&
         (node->serial || labels_cover(&node->labels, &definition->where))))
        return INT64_MAX;
    if (definition->version == 1)
        return EVIDENCE_COMPLETE;
    return (int64_t)jobs->self->now_ms - (jobs->self->wall_ms - stamp_wall_ms(definition->stamp));
}

// Returns true if anti-entropy has delivered what the peer wrote before `from_ms`. Answered probes alone do
// not show that: the links may never have worked, and a long history takes longer than EVIDENCE_SYNC_MS.
static bool has_delivered(const struct contact_span *span, int64_t from_ms)
{
    return span->until_ms - from_ms >= EVIDENCE_SYNC_MS + span->unnoticed_ms &&
           span->until_ms - span->backlog_ms >= EVIDENCE_QUIET_MS &&
           !(span->is_silent && span->message_ms < from_ms);
}

// Returns the time since which the peer has been sending its new records of the job to this replica.
static int64_t receiving_since_ms(const struct jobs *jobs, const struct job *job,
                                  const struct contact_span *span)
{
    return MAX_OF(MAX_OF((int64_t)job->evidence.replica_ms, jobs->fleet->contacts.awake_ms), span->since_ms);
}

int64_t evidence_receiving_since_ms(const struct jobs *jobs, const struct job *job,
                                    const struct node_id *node)
{
    const struct contact_span span = contact_history_get(jobs->fleet, node);
    return job->evidence.replica_ms ? to_wall_ms(jobs->self, receiving_since_ms(jobs, job, &span))
                                    : jobs->self->wall_ms;
}

// Returns the time up to which a peer may have run the job without sending its records to this node.
static int64_t unseen_until_ms(const struct jobs *jobs, const struct job *job,
                               const struct contact_span *span)
{
    const struct evidence *evidence = &job->evidence;
    if (!evidence->replica_ms)
        return span->until_ms;
    const int64_t from_ms = receiving_since_ms(jobs, job, span);
    if (has_delivered(span, from_ms))
        return EVIDENCE_COMPLETE;
    const int64_t until_ms = MIN_OF(span->until_ms, from_ms);
    const bool is_covered = evidence->takeover_ms && from_ms <= (int64_t)evidence->takeover_ms;
    return is_covered ? MIN_OF(until_ms, evidence->known.horizon_ms) : until_ms;
}

// Returns true if no job of this name can have had records at monotonic time `at_ms`.
static bool is_before_job(const struct jobs *jobs, const struct job *job, int64_t at_ms)
{
    return job->incarnation == 1 && jobs_definition(jobs, job)->version == 1 &&
           to_wall_ms(jobs->self, at_ms) < stamp_wall_ms(job->spec.since);
}

bool evidence_has_records(const struct jobs *jobs, const struct job *job, const struct node_id *node)
{
    struct contact_span span = contact_history_get(jobs->fleet, node);
    // Only a message clears this flag, and most nodes of a large fleet never send one. Their stalls do end.
    span.is_silent = false;
    // The first replicas of a job that was added again have missed the runs of its earlier incarnations.
    const bool is_readded =
        job->incarnation > 1 && jobs->self->wall_ms - stamp_wall_ms(job->spec.since) < EVIDENCE_SYNC_MS;
    if (stall_of(jobs->fleet, node) || is_readded)
        return false;
    const int64_t from_ms = receiving_since_ms(jobs, job, &span);
    return has_delivered(&span, from_ms) ||
           (job->evidence.replica_ms == 1 && is_before_job(jobs, job, from_ms));
}

bool evidence_is_delivering(const struct jobs *jobs, const struct node_id *node)
{
    struct contact_span span = contact_history_get(jobs->fleet, node);
    span.is_silent = false; // as in evidence_has_records()
    return span.is_alive && !has_delivered(&span, MAX_OF(jobs->fleet->contacts.awake_ms, span.since_ms));
}

bool evidence_has_returned(const struct jobs *jobs, const struct job *job, const struct node_id *node)
{
    const struct contact_span span = contact_history_get(jobs->fleet, node);
    return span.is_alive && span.until_ms - span.since_ms < EVIDENCE_SYNC_MS &&
           !is_before_job(jobs, job, span.since_ms);
}

static bool is_skipped(const struct jobs *jobs, const struct job *job, const struct survey *survey,
                       const struct directory_node *node)
{
    const struct job_takeover_peer *peer = survey->skips_answered ? jobs_find_queried(job, &node->id) : NULL;
    // A node that leaves of its own accord hands over its records first
    const bool has_left = !node->is_revoked && fleet_state_of(jobs->fleet, &node->id) == FLEET_LEFT;
    // The records of a purged node would be ignored
    return node_id_equal(&node->id, &jobs->self->id) || has_left || node->is_purged ||
           (peer && peer->answered) || (survey->candidate && node_id_equal(&node->id, survey->candidate)) ||
           (survey->skips_online && fleet_is_counted(jobs->fleet, &node->id));
}

// Iterates over the nodes that can have owned the job: the workers that it is pinned to, and then the peers.
// If it has been pinned elsewhere before, that is any node.
static const struct directory_node *next_owner(const struct jobs *jobs, const struct job *job,
                                               const struct directory_node *last)
{
    const struct directory *directory = &jobs->self->directory;
    const struct definition *definition = constraints_of(jobs, job);
    if (definition && definition->nodes_since)
        return directory_next(directory, last);
    if (definition && (!last || !directory_node_may_admit(last)))
        while ((last = directory_next_named(directory, definition->node, last)))
            if (!directory_node_may_admit(last))
                return last;
    return directory_next_peer(directory, last);
}

static struct survey survey_nodes(const struct jobs *jobs, const struct job *job, struct survey survey)
{
    survey.claim.horizon_ms = survey.claim.lost_ms = survey.awaited_ms = EVIDENCE_COMPLETE;
    for (const struct directory_node *node = NULL;
         !job->spec.is_per_node && (node = next_owner(jobs, job, node));) {
        if (is_skipped(jobs, job, &survey, node))
            continue;
        const struct contact_span span = contact_history_get(jobs->fleet, &node->id);
        const int64_t eligible_ms = eligible_until_ms(jobs, job, node);
        const int64_t until_ms = MIN_OF(unseen_until_ms(jobs, job, &span), eligible_ms);
        if (!span.is_alive && !span.is_assumed)
            survey.claim.lost_ms = MAX_OF(survey.claim.lost_ms, MIN_OF(span.until_ms, eligible_ms));
        if (until_ms > survey.awaited_ms && (!node->is_revoked || !survey.latest))
            survey.latest = &node->id;
        if (!node->is_revoked)
            survey.awaited_ms = MAX_OF(survey.awaited_ms, until_ms);
        survey.claim.horizon_ms = MAX_OF(survey.claim.horizon_ms, until_ms);
    }
    return survey;
}

// --- combining the knowledge of several nodes ---

static bool is_outdated(const struct evidence_claim *claim, int64_t lost_ms)
{
    return claim->lost_ms != EVIDENCE_COMPLETE && claim->lost_ms + EVIDENCE_PARTITION_MS < lost_ms;
}

// Returns the horizon of `claim` among nodes of which one reached the offline nodes until `lost_ms`. A node
// that lost them much earlier has its own history of the time between, but knows nothing of theirs. It must
// not vouch for the events and run requests that the other node brings along.
static int64_t horizon_among(const struct evidence_claim *claim, int64_t lost_ms)
{
    return is_outdated(claim, lost_ms) ? MAX_OF(claim->horizon_ms, lost_ms) : claim->horizon_ms;
}

static struct evidence_claim combine(const struct evidence_claim *a, const struct evidence_claim *b)
{
    const int64_t lost_ms = MAX_OF(a->lost_ms, b->lost_ms);
    return (struct evidence_claim){MIN_OF(horizon_among(a, lost_ms), horizon_among(b, lost_ms)), lost_ms};
}

// Times are sent as ages, so that the nodes' clocks need not agree.
static uint64_t age_of(const struct self *self, int64_t at_ms)
{
    return at_ms == EVIDENCE_COMPLETE ? MESSAGE_AGE_NONE : (uint64_t)MAX_OF((int64_t)self->now_ms - at_ms, 0);
}

static int64_t time_of(const struct self *self, uint64_t age_ms)
{
    return age_ms > LIMIT_WALL_MS_MAX ? EVIDENCE_COMPLETE : (int64_t)self->now_ms - (int64_t)age_ms;
}

struct message_evidence evidence_report(const struct jobs *jobs, const struct job *job,
                                        const struct node_id *candidate)
{
    const struct evidence_claim own = survey_nodes(jobs, job, (struct survey){.candidate = candidate}).claim;
    return (struct message_evidence){age_of(jobs->self, own.horizon_ms), age_of(jobs->self, own.lost_ms)};
}

void evidence_begin_takeover(struct jobs *jobs, struct job *job)
{
    evidence_on_ranked(jobs, job);
    OWN(job, evidence).replies =
        (struct evidence_claim){.horizon_ms = INT64_MAX, .lost_ms = EVIDENCE_COMPLETE};
}

void evidence_on_reply(const struct jobs *jobs, struct job *job, const struct message_evidence *report)
{
    const struct evidence_claim claim = {time_of(jobs->self, report->horizon_age_ms),
                                         time_of(jobs->self, report->lost_age_ms)};
    OWN(job, evidence).replies = combine(&job->evidence.replies, &claim);
}

void evidence_complete_takeover(const struct jobs *jobs, struct job *job)
{
    const struct evidence_claim own = survey_nodes(jobs, job, (struct survey){.skips_answered = true}).claim;
    OWN(job, evidence).known = combine(&own, &job->evidence.replies);
    // If this node saw the latest loss itself, later surveys cover it. Keeping the time would make a node
    // that has long been offline look like a partition once the recently lost one is back.
    if (own.lost_ms != EVIDENCE_COMPLETE && !is_outdated(&own, job->evidence.known.lost_ms))
        OWN(job, evidence).known.lost_ms = EVIDENCE_COMPLETE;
    OWN(job, evidence).takeover_ms = jobs->self->now_ms;
}

static bool is_owned(const struct job *job)
{
    return job->ownership.role == OWNER_STATE_OWNER && !job->spec.is_per_node;
}

bool evidence_may_improve(const struct job *job)
{
    return is_owned(job) && job->evidence.known.horizon_ms != EVIDENCE_COMPLETE;
}

bool evidence_refresh(const struct jobs *jobs, struct job *job)
{
    struct evidence_claim *known = &OWN(job, evidence).known;
    if (!evidence_may_improve(job))
        return false;
    const struct evidence_claim own = survey_nodes(jobs, job, (struct survey){0}).claim;
    const int64_t horizon_ms = horizon_among(&own, known->lost_ms);
    if (horizon_ms > known->horizon_ms - STEP_MIN_MS)
        return false;
    known->horizon_ms = horizon_ms;
    return true;
}

// --- judging occurrences ---

// Returns the Unix time before which this node has lost records through damage that no takeover brings back.
static int64_t damaged_until_ms(const struct jobs *jobs, const struct job *job)
{
    const struct self *self = jobs->self;
    if (!self->store_space.lost_ms || (!job->spec.is_per_node && fleet_has_other_peer(jobs->fleet)))
        return EVIDENCE_COMPLETE;
    return MIN_OF(self->store_space.lost_ms, to_wall_ms(self, (int64_t)self->booted_ms));
}

static int64_t wall_horizon_ms(const struct jobs *jobs, const struct job *job, int64_t horizon_ms)
{
    return MAX_OF(to_wall_ms(jobs->self, horizon_ms), damaged_until_ms(jobs, job));
}

int64_t evidence_horizon_ms(const struct jobs *jobs, const struct job *job)
{
    return wall_horizon_ms(jobs, job,
                           is_owned(job) ? job->evidence.known.horizon_ms
                                         : survey_nodes(jobs, job, (struct survey){0}).claim.horizon_ms);
}

int64_t evidence_cause_horizon_ms(const struct jobs *jobs, const struct job *job)
{
    const int64_t now_ms = (int64_t)jobs->self->now_ms;
    int64_t return_ms = EVIDENCE_COMPLETE;
    for (size_t i = 0; is_owned(job) && i < jobs_takeover(job)->peer_count; i++) {
        const struct job_takeover_peer *peer = &jobs_takeover(job)->peers[i];
        if (!peer->answered && !peer->is_overdue && !fleet_is_offline(jobs->fleet, &peer->id))
            return_ms = MAX_OF(return_ms, (int64_t)peer->asked_ms);
    }
    // Causes can arrive before the failure detector has noticed that the peer is back
    if (is_owned(job) && now_ms < jobs->fleet->contacts.reunion_ms + EVIDENCE_RETURN_MS)
        return_ms = MAX_OF(return_ms, jobs->fleet->contacts.reunion_ms);
    return MAX_OF(evidence_horizon_ms(jobs, job), to_wall_ms(jobs->self, return_ms));
}

int64_t evidence_query_horizon_ms(const struct jobs *jobs, const struct job *job)
{
    const struct evidence_claim own = survey_nodes(jobs, job, (struct survey){.skips_online = true}).claim;
    if (!is_owned(job))
        return wall_horizon_ms(jobs, job, own.horizon_ms);
    return wall_horizon_ms(
        jobs, job, MIN_OF(horizon_among(&own, job->evidence.known.lost_ms), job->evidence.known.horizon_ms));
}

enum evidence_state evidence_judge(const struct jobs *jobs, const struct job *job, int64_t horizon_ms,
                                   int64_t at_ms)
{
    if (at_ms >= horizon_ms)
        return EVIDENCE_KNOWN;
    if (jobs->self->wall_ms - horizon_ms >= EVIDENCE_WAIT_MS)
        return EVIDENCE_ABANDONED;
    const struct survey survey = survey_nodes(jobs, job, (struct survey){.skips_online = !is_owned(job)});
    bool is_unknowable = at_ms >= to_wall_ms(jobs->self, survey.awaited_ms) &&
                         at_ms < wall_horizon_ms(jobs, job, survey.claim.horizon_ms);
    return is_unknowable ? EVIDENCE_ABANDONED : EVIDENCE_AWAITED;
}

enum evidence_state evidence_at(const struct jobs *jobs, const struct job *job, int64_t at_ms)
{
    return evidence_judge(jobs, job, evidence_horizon_ms(jobs, job), at_ms);
}

bool evidence_is_expected(const struct jobs *jobs, const struct job *job, int64_t at_ms)
{
    const int64_t horizon_ms = evidence_cause_horizon_ms(jobs, job);
    return horizon_ms > jobs->self->wall_ms - EVIDENCE_HOLD_MS &&
           evidence_judge(jobs, job, horizon_ms, at_ms) == EVIDENCE_AWAITED;
}

struct reason evidence_why_unknown(const struct jobs *jobs, const struct job *job)
{
    const char *node = evidence_awaited_name(jobs, job);
    return !node[0] && damaged_until_ms(jobs, job) != EVIDENCE_COMPLETE
               ? reason_make(REASON_OUTCOME_DAMAGED)
               : reason_make(REASON_OUTCOME_UNKNOWN, node);
}

const char *evidence_awaited_name(const struct jobs *jobs, const struct job *job)
{
    const struct node_id *id = survey_nodes(jobs, job, (struct survey){.skips_online = true}).latest;
    if (!id)
        id = survey_nodes(jobs, job, (struct survey){0}).latest;
    return id ? fleet_node_name(jobs->fleet, id) : "";
}
