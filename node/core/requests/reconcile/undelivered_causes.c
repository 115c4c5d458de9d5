// undelivered_causes.c - reports the events and run requests that expire on a worker before a peer has them.
//
// A worker neither knows all jobs that wait for an event, nor may it record their runs. So it reports the
// expiry in its event log and in `status`. A peer only notes what may be undelivered, for expired_work.c.
#include "crdt/event_set.h"
#include "crdt/job_table.h"
#include "gossip/gossip.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/content/data_problems.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/replication/ledger.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/reconcile/inquiry_rule.h"
#include "node/core/requests/reconcile/reconciler.h"
#include "node/core/scheduling/scheduler/failover_recovery.h"

enum {
    DIGEST_MS = 2000,     // time for a new record to reach this node's digest
    SYNC_MS = 120 * 1000, // table sync delivers everything over a link that works for this long
};

static void store(struct ingest *ingest, uint64_t stamp)
{
    CLEANUP(buffer_deinit) struct buffer value = {0};
    ingest->self->inquiries.unconfirmed.stamp = stamp;
    if (stamp)
        buffer_add_u64(&value, stamp);
    outbox_write_meta(&ingest->self->outbox, INQUIRY_UNCONFIRMED_META, buffer_view(&value));
}

bool inquiry_may_be_undelivered(const struct ingest *ingest, uint64_t stamp)
{
    return ingest->self->inquiries.unconfirmed.stamp && stamp >= ingest->self->inquiries.unconfirmed.stamp;
}

void reconciler_note_unconfirmed(struct ingest *ingest, const struct hash *record)
{
    const struct table_run_request *request = jobs_find_request(ingest->jobs, record);
    const struct event_set_item *event = event_set_find(&ingest->self->events, record);
    if (!request && !event)
        return;
    const uint64_t stamp = request ? request->body.stamp : event->stamp;
    ingest->self->inquiries.unconfirmed.noted_ms = ingest->self->now_ms;
    if (!inquiry_may_be_undelivered(ingest, stamp))
        store(ingest, stamp);
}

// Returns true if a peer has this node's records. The digests of a busy node may never be equal.
static bool is_delivered(const struct ingest *ingest)
{
    const int64_t noted_ms =
        MAX_OF((int64_t)ingest->self->inquiries.unconfirmed.noted_ms, ingest->fleet->contacts.awake_ms);
    for (const struct directory_node *node = NULL;
         (node = directory_next_peer(&ingest->self->directory, node));) {
        const struct contact_span span = contact_history_get(ingest->fleet, &node->id);
        if (span.is_alive && span.message_ms > MAX_OF(span.since_ms, noted_ms) + SYNC_MS)
            return true;
    }
    return (int64_t)ingest->self->now_ms > noted_ms + DIGEST_MS && gossip_is_shared(ingest->fleet->gossip);
}

// Returns true if the request concerns no other node, so that this worker records its outcome.
static bool is_local(const struct ingest *ingest, const struct job *job, const struct run_request *request)
{
    return jobs_may_own(ingest->jobs, job, &ingest->self->id) &&
           recovery_targets_self(ingest->schedule, request) &&
           (!job->spec.is_per_node || request->target_count == 1);
}

static void report_expired(struct ingest *ingest, int64_t since_ms, int64_t until_ms)
{
    const struct self *self = ingest->self;
    for (size_t i = 0; i < self->events.count; i++) {
        const struct event_set_item *event = self->events.items[i];
        if (since_ms < event->expires_ms && event->expires_ms <= until_ms &&
            inquiry_may_be_undelivered(ingest, event->stamp))
            data_problems_note_expiry(&ingest->ledger->contents, event->name);
    }
    for (const struct table_run_request *row = NULL;
         (row = table_next_expiring(&self->table, since_ms, until_ms, row));) {
        char name[NAME_JOB_SIZE];
        const struct run_request *request = &row->body;
        name_join_job(request->namespace_name, request->name, name);
        const struct job *job = jobs_find(ingest->jobs, name);
        if (request->action == RUN_REQUEST_RUN && inquiry_may_be_undelivered(ingest, request->stamp) &&
            !(job && job->row && is_local(ingest, job, request)))
            data_problems_note_expiry(&ingest->ledger->contents, name);
    }
}

void undelivered_causes_survey(struct ingest *ingest, int64_t since_ms, int64_t until_ms)
{
    if (!ingest->self->inquiries.unconfirmed.stamp)
        return;
    // The last pass covers everything that has expired, because a peer does not run what it gets too late
    const bool is_last = !ingest->self->inquiries.survey.checking_count && is_delivered(ingest);
    if (fleet_is_worker(ingest->fleet, &ingest->self->id))
        report_expired(ingest, since_ms, is_last ? ingest->self->wall_ms : until_ms);
    if (is_last)
        store(ingest, 0);
}
