// missed_upstream.c - resends upstream results from the disk to a node that was offline.
//
// Each node of a per-node job keeps its own backlog, so no other node lists the runs that it misses. When it
// returns, the upstream job's owner offers the results of the last hour from memory (completion_delivery.h).
// This inquiry covers the rest of the catch-up window: it pages through the upstream job's outcomes in the
// order of their end, from the start of the absence.
//
// A replica of the upstream job sends every outcome. Any other peer sends those that it has signed, because
// after a partition no replica may have them. Peers push, because a worker may not query other jobs' history.
// Source: hinted handoff in DeCandia et al., "Dynamo" (2007), with the stored results as the hints.
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/completion_delivery.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/replication/ledger.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/reconcile/inquiry_rule.h"
#include "node/ledger/row_accessors.h"
#include "proto/base/sorted_array.h"
#include "proto/record/transient_job.h"

enum { PAGE_RUN_COUNT = BOUND(128, 4), PAGE_MS = 250, WAIT_COUNT_MAX = 40, IDLE_MS = 3600 * 1000 };

struct recipient {     // the inquiry's `list` has these, sorted by id
    struct node_id id; // must be first
    int64_t since_ms;  // wall time from which it may lack results
    bool is_served;    // it has been in contact since the present pass began
};

struct resend { // the detail of INQUIRY_UPSTREAM
    size_t count, capacity;
    int64_t since_ms;  // wall time at which the next page begins, or 0 if no pass is in progress
    int64_t until_ms;  // wall time at which the pass began
    size_t wait_count; // pauses for acknowledgements since the last page
    bool is_replica;
};

static void add_recipient(struct self *self, const char *job, const struct node_id *node, int64_t since_ms)
{
    const struct ledger_occurrence subject = inquiry_about(job);
    struct inquiry *inquiry = inquiry_find(self, INQUIRY_UPSTREAM, &subject);
    const struct resend *running = inquiry ? inquiry->detail : NULL;
    if (!running || !running->since_ms) // a pass in progress is followed by another
        inquiry = inquiry_open(self, INQUIRY_UPSTREAM, &subject, INQUIRY_SYNC_MS, sizeof(struct resend));
    struct resend *resend = inquiry->detail;
    struct recipient *list = inquiry->list;
    size_t at;
    if (sorted_find(SORTED(list, resend->count, sorted_by_node), node, &at))
        since_ms = MIN_OF(since_ms, list[at].since_ms);
    else
        (void)SORTED_INSERT(list, resend->count, resend->capacity, at);
    list[at] = (struct recipient){*node, since_ms, false};
    inquiry->list = list;
}

// Adds the nodes of `downstream` that have come into contact since the monotonic time `since_ms`.
static void add_returned(struct ingest *ingest, const struct job *upstream, const struct job *downstream,
                         int64_t since_ms)
{
    const struct contact_history *contacts = &ingest->fleet->contacts;
    const struct ledger_occurrence subject = inquiry_about(upstream->name);
    struct inquiry *open = inquiry_find(ingest->self, INQUIRY_UPSTREAM, &subject);
    if (open) // a recipient may be back from an interruption that is too brief to count as an absence
        inquiry_wake(ingest->self, open, INQUIRY_SYNC_MS);
    for (size_t i = 0; i < contacts->count; i++) {
        const struct contact_peer *peer = &contacts->peers[i];
        if (peer->since_ms && peer->since_ms >= since_ms && jobs_runs_on(ingest->jobs, downstream, &peer->id))
            add_recipient(ingest->self, upstream->name, &peer->id,
                          contact_history_absence_start_ms(ingest->fleet, peer) - INQUIRY_SYNC_MS);
    }
}

void missed_upstream_survey(struct ingest *ingest)
{
    const struct completions *store = &ingest->sources->completions;
    const int64_t since_ms = (int64_t)ingest->self->inquiries.survey.contacts_ms;
    if (ingest->self->inquiries.survey.return_count == ingest->fleet->contacts.return_count ||
        fleet_is_worker(ingest->fleet, &ingest->self->id))
        return;
    ingest->self->inquiries.survey.return_count = ingest->fleet->contacts.return_count;
    ingest->self->inquiries.survey.contacts_ms = ingest->self->now_ms;
    completions_refresh(ingest->sources);
    JOBS_FOR_EACH (i, ingest->jobs) {
        const struct job *job = ingest->jobs->items[i];
        if (!job->row || transient_is_job(job->name))
            continue;
        NAME_INDEX_FOR_EACH (k, &store->index, job->name) {
            const struct completions_downstream *downstream = &store->downstreams[k];
            if (downstream->job->spec.is_per_node &&
                completions_follows(downstream, job->name, job->spec.is_hook))
                add_returned(ingest, job, downstream->job, since_ms);
        }
    }
}

// Returns the time for which the node has been in contact, or -1 if it is offline.
static int64_t online_ms(const struct ingest *ingest, const struct node_id *node)
{
    return fleet_is_counted(ingest->fleet, node)
               ? (int64_t)ingest->self->now_ms - contact_history_get(ingest->fleet, node).since_ms
               : -1;
}

// Drops the recipients that have been served or need nothing any more. Has the others served once they have
// had the time to get the job table. Returns false if none has.
static bool begin_pass(struct ingest *ingest, struct inquiry *inquiry)
{
    struct resend *resend = inquiry->detail;
    struct recipient *list = inquiry->list;
    size_t kept = 0;
    for (size_t i = 0; i < resend->count; i++) {
        const struct node_id id = list[i].id;
        const int64_t window_ms = completions_resend_window_ms(ingest->sources, inquiry->subject.job, &id),
                      back_ms = online_ms(ingest, &id);
        if (!window_ms || (list[i].is_served && back_ms >= 0) || fleet_is_expelled(ingest->fleet, &id))
            continue;
        const int64_t since_ms = MAX_OF(MAX_OF(list[i].since_ms, ingest->self->wall_ms - window_ms), 1);
        list[kept++] = (struct recipient){id, since_ms, back_ms >= INQUIRY_SYNC_MS};
        if (back_ms >= INQUIRY_SYNC_MS)
            resend->since_ms = resend->since_ms ? MIN_OF(resend->since_ms, since_ms) : since_ms;
        else if (back_ms >= 0)
            inquiry_wake(ingest->self, inquiry, (uint64_t)(INQUIRY_SYNC_MS - back_ms));
    }
    resend->count = kept;
    resend->until_ms = ingest->self->wall_ms;
    return resend->since_ms > 0;
}

static enum inquiry_next_step ask(struct ingest *ingest, struct inquiry *inquiry, struct inquiry_query *query)
{
    struct resend *resend = inquiry->detail;
    struct recipient *list = inquiry->list;
    struct node_id awaited;
    if (!resend->since_ms && !begin_pass(ingest, inquiry))
        return resend->count ? INQUIRY_WAIT : INQUIRY_SETTLED;
    // The list of unacknowledged records drops its oldest. Those that are only passed on have no disk write.
    // A node that never acknowledges slows the pass down, but does not stop it.
    if (ingest->ledger->replication.count > REPLICATION_WAITING_COUNT_MAX / 2 &&
        !replication_is_stored(ingest->ledger, 0, 0, &awaited) && ++resend->wait_count < WAIT_COUNT_MAX) {
        inquiry_wake(ingest->self, inquiry, PAGE_MS);
        return INQUIRY_WAIT;
    }
    resend->wait_count = 0;
    for (size_t i = 0; i < resend->count; i++)
        list[i].is_served &= fleet_is_counted(ingest->fleet, &list[i].id);
    const struct job *job = jobs_find(ingest->jobs, inquiry->subject.job);
    resend->is_replica = job && job->row && owner_is_replica(ingest->jobs, job);
    *query = (struct inquiry_query){{.kind = EFFECT_QUERY_ENDED,
                                     .job = inquiry->subject.job,
                                     .since_ms = resend->since_ms,
                                     .until_ms = resend->until_ms,
                                     .limit = PAGE_RUN_COUNT},
                                    .reach = QUERY_LOCAL};
    return INQUIRY_ASK;
}

static void on_row(struct ingest *ingest, struct inquiry *inquiry, const struct event_row *row)
{
    const struct resend *resend = inquiry->detail;
    const struct recipient *list = inquiry->list;
    AUTO_FREE struct node_id *nodes = base_alloc(resend->count + 1, sizeof *nodes);
    size_t count = 0;
    for (size_t i = 0; i < resend->count; i++)
        if (list[i].is_served && row_written_ms(row) >= list[i].since_ms)
            nodes[count++] = list[i].id;
    if (resend->is_replica || node_id_equal(&row->signer, &ingest->self->id))
        completions_resend(ingest->sources, row, nodes, count);
}

static enum inquiry_next_step judge(struct ingest *ingest, struct inquiry *inquiry, struct answer *answer)
{
    struct resend *resend = inquiry->detail;
    resend->since_ms = answer->seek.next_ms;
    inquiry_wake(ingest->self, inquiry, PAGE_MS);
    return INQUIRY_WAIT;
}

const struct inquiry_rule UPSTREAM_RULE = {
    ask, judge, .on_row = on_row, .parallel_count = 1, .wait_min_ms = IDLE_MS, .wait_max_ms = IDLE_MS};
