#include "node/core/jobs/replication/anti_entropy.h"

#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/low_water_mark.h"
#include "node/core/jobs/job/worker_scope.h"
#include "node/core/jobs/replication/ledger.h"

#include <stdlib.h>
#include <string.h>

static struct anti_entropy_request *find_request(struct ledger *ledger, const struct node_id *from)
{
    return FIND_BY(ledger->anti_entropy.requests, ledger->anti_entropy.request_count, from, from);
}

// Returns true if the peer is one of many nodes that hold only their own tasks of the job. Its digests would
// never match, and reading every node's tasks for each of them would be quadratic.
static bool holds_few_tasks(struct ledger *ledger, const struct node_id *peer, const char *name)
{
    const struct job *job = jobs_find(ledger->jobs, name);
    struct owner_rank rank;
    if (fleet_is_attached(ledger->fleet, peer))
        return job && job->row &&
               (job->spec.is_per_node || definition_lets_any_peer_own(jobs_definition(ledger->jobs, job))) &&
               worker_are_many(ledger->jobs, NULL);
    if (owner_count_online(ledger->jobs, job) <= OWNER_FEW_NODES_MAX)
        return false;
    owner_rank(ledger->jobs, job, NULL, 0, &rank);
    return !node_id_is_among(peer, rank.nodes, rank.count);
}

static void compare_digests(const struct disk_read *read, const struct event_row *row)
{
    const struct anti_entropy_scan *scan = read->detail;
    struct message_compared *compared = find_request(read->context, &scan->peer)->compared;
    struct message_compared_job *job = &compared->differing[compared->count];
    uint8_t digest[MESSAGE_DIGEST_SIZE];
    assert(row->is.list.size == sizeof job->windows);
    memcpy(&job->windows, row->is.list.data, sizeof job->windows);
    message_digest(bytes_of(job->windows.digests, sizeof job->windows.digests), digest);
    job->index = scan->index;
    compared->count += memcmp(digest, scan->digest, sizeof digest) != 0;
}

static void on_compared(const struct disk_read *read)
{
    struct ledger *ledger = read->context;
    const struct anti_entropy_scan *scan = read->detail;
    struct anti_entropy_request *request = find_request(ledger, &scan->peer);
    assert(request && request->reading > 0 && request->compared);
    if (--request->reading)
        return;
    LINKS_SEND(ledger->net, &request->from, MESSAGE_COMPARED, message_compared_encode, request->compared);
    free(request->compared);
    *request = ledger->anti_entropy.requests[--ledger->anti_entropy.request_count];
}

// Starts the disk queries that answer a peer's COMPARE request. A request that arrives while the peer's
// previous one is being answered is dropped; the peer will retry.
static void query_disk(struct ledger *ledger, const struct node_id *from,
                       const struct message_compare *compare)
{
    struct anti_entropy *state = &ledger->anti_entropy;
    if (find_request(ledger, from))
        return;
    struct message_compared *compared = base_alloc(1, sizeof *compared);
    compared->number = compare->number;
    *APPEND(state->requests, state->request_count, state->request_capacity) =
        (struct anti_entropy_request){.from = *from, .reading = compare->count, .compared = compared};
    for (size_t i = 0; i < compare->count; i++) {
        const struct message_compare_job *job = &compare->jobs[i];
        struct anti_entropy_scan scan = {.peer = *from, .index = job->index};
        struct effect_query query =
            anti_entropy_query(ledger, EFFECT_QUERY_DIGESTS, job->job, job->from_ms, compare->moment_ms);
        query.skips_digests = holds_few_tasks(ledger, from, job->job);
        // One run of the others would fill the limit, and hide what a worker did while it was offline.
        if (query.skips_digests && fleet_is_attached(ledger->fleet, from))
            query.keep_runs = 0;
        memcpy(scan.digest, job->digest, sizeof scan.digest);
        anti_entropy_begin(ledger, &scan, &query, compare_digests, on_compared);
        if (worker_may_speak(ledger->jobs, from, MESSAGE_COMPARE, job->job))
            low_water_note_omitted(ledger->jobs, job->job, job->omitted_ms);
    }
}

static bool is_limited(const struct ledger *ledger, const struct node_id *from)
{
    return !node_id_equal(from, &ledger->self->id) &&
           worker_rule_from(ledger->fleet, from, WORKER_MESSAGE, MESSAGE_COMPARE) != WORKER_ALLOWED;
}

static bool is_compared(const struct ledger *ledger, const struct node_id *from, const char *job)
{
    return !is_limited(ledger, from) ||
           (job[0] && worker_may_be_asked(ledger->jobs, from, MESSAGE_QUERY_RUNS, job));
}

bool anti_entropy_on_compare(struct ledger *ledger, const struct node_id *from, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_compare compare = {0};
    bool is_well_formed = message_compare_decode(body, &arena, &compare) == 0;
    size_t count = 0;
    // An honest worker also compares the upstream jobs whose results it holds, so this is not reported.
    for (size_t i = 0; is_well_formed && i < compare.count; i++)
        if (is_compared(ledger, from, compare.jobs[i].job))
            compare.jobs[count++] = compare.jobs[i];
    if (is_well_formed && compare.count && !count)
        LINKS_SEND(ledger->net, from, MESSAGE_COMPARED, message_compared_encode,
                   &(struct message_compared){.number = compare.number});
    compare.count = count;
    if (count)
        query_disk(ledger, from, &compare);
    return is_well_formed;
}
