#include "node/core/requests/query/query_targets.h"

#include "crdt/directory_node.h"
#include "crdt/hlc_stamp.h"
#include "crdt/node_directory.h"
#include "crdt/voter_list.h"
#include "gossip/gossip.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/live_runs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/job/worker_scope.h"
#include "node/core/jobs/replication/anti_entropy.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/query/query_window.h"
#include "node/ledger/history_page.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/sorted_array.h"
#include "proto/record/definition.h"
#include "proto/record/transient_job.h"

#include <stdlib.h>
#include <string.h>

// --- offline nodes ---

// Returns true if `member` cannot have written any records of the job itself, and so holds at most copies.
// That is the case if the job was already pinned to a different node when the member was last heard from, and
// that different node is online.
static bool has_only_copies(const struct ingest *ingest, const struct job *job,
                            const struct members_node *member)
{
    const struct definition *definition = jobs_definition(ingest->jobs, job);
    const int64_t heard_ms = ingest->self->wall_ms - (int64_t)(ingest->self->now_ms - member->contact_ms);
    bool was_pinned =
        definition->version == 1 || (member->contact_ms && stamp_wall_ms(definition->stamp) < heard_ms);
    struct owner_rank rank;
    if (!definition->node[0] || !was_pinned ||
        strcmp(definition->node, fleet_node_name(ingest->fleet, &member->id)) == 0)
        return false;
    owner_rank(ingest->jobs, job, NULL, 0, &rank);
    return !rank.none_eligible;
}

// Returns true if the unreachable node may store records that the query needs, so that the answer may be
// incomplete. For a query about one job, this is the case if the node may have been one of the job's
// replicas. Nodes that were dropped from the gossip member list are ignored.
static bool may_know_more(const struct ingest *ingest, const char *name, const struct node_id *id)
{
    const struct job *job = name[0] ? jobs_find(ingest->jobs, name) : NULL;
    const struct members_node *member = gossip_find(ingest->fleet->gossip, id);
    if (!member || !worker_may_be_asked(ingest->jobs, id, MESSAGE_QUERY_RUNS, name))
        return false;
    return !job || !job->row || job->spec.is_per_node ||
           (owner_may_store(ingest->jobs, job, id) && !has_only_copies(ingest, job, member));
}

size_t targets_find_offline(const struct ingest *ingest, const char *job,
                            struct node_id out[MESSAGE_OFFLINE_MAX])
{
    const struct members *members = gossip_members(ingest->fleet->gossip);
    const struct job *known = jobs_find(ingest->jobs, job);
    size_t count = 0;
    // Each offline node costs a ranking, so in a large fleet only the replicas search.
    if (known && known->row && !known->evidence.replica_ms && members->count > TARGETS_SMALL_FLEET_COUNT)
        return 0;
    for (size_t i = 0; i < members->count && count < MESSAGE_OFFLINE_MAX; i++) {
        const struct members_node *member = members->nodes[i];
        if (member->state != MEMBERS_LEFT && !members_is_trusted(member) &&
            may_know_more(ingest, job, &member->id))
            out[count++] = member->id;
    }
    return count;
}

// --- referrals ---

static void refer(const struct ingest *ingest, const struct node_id *id, struct node_id *storage,
                  struct message_reply *reply)
{
    if (reply->refers_to_all || node_id_equal(id, &ingest->self->id) ||
        !fleet_is_counted(ingest->fleet, id) || node_id_is_among(id, storage, reply->referral_count))
        return;
    if (reply->referral_count >= WORKER_ASKED_COUNT_MAX && fleet_is_attached(ingest->fleet, id))
        return; // the requester finds further workers by itself
    reply->refers_to_all = reply->referral_count == MESSAGE_REFERRAL_MAX;
    if (reply->refers_to_all)
        reply->referral_count = 0;
    else
        storage[reply->referral_count++] = *id;
}

void targets_refer_worker(const struct ingest *ingest, const char *name, struct message_reply *reply)
{
    const struct job *job = jobs_find(ingest->jobs, name);
    reply->refers_to_all = !job || !job->evidence.replica_ms || ingest->self->storage != EVENT_STORAGE_OK ||
                           ingest->self->now_ms - job->evidence.replica_ms < EVIDENCE_SYNC_MS;
}

void targets_refer(const struct ingest *ingest, const char *name, bool wants_executors,
                   struct node_id storage[MESSAGE_REFERRAL_MAX], struct message_reply *reply)
{
    const struct job *job = name[0] ? jobs_find(ingest->jobs, name) : NULL;
    reply->referrals = storage;
    reply->refers_to_all = !job || !job->row || !job->evidence.replica_ms ||
                           ingest->self->storage != EVENT_STORAGE_OK || !owner_is_replica(ingest->jobs, job);
    if (reply->refers_to_all)
        return;
    const bool may_stand_in =
        ingest->self->now_ms - job->evidence.replica_ms < ANTI_ENTROPY_STALE_MS + EVIDENCE_SYNC_MS;
    const bool spares_workers = worker_are_many(ingest->jobs, job);
    for (const struct directory_node *node = NULL; (node = directory_next(&ingest->self->directory, node));) {
        if (node->is_attached && (spares_workers || !jobs_runs_on(ingest->jobs, job, &node->id)))
            continue;
        if (!evidence_has_records(ingest->jobs, job, &node->id) ||
            (may_stand_in && !fleet_may_own(ingest->fleet, &node->id)))
            refer(ingest, &node->id, storage, reply);
    }
    if (wants_executors)
        refer(ingest, &job->ownership.promised.node, storage, reply);
    for (size_t i = 0; wants_executors && job->live && !job->spec.is_per_node && i < job->live->count; i++)
        refer(ingest, &job->live->items[i].report.node, storage, reply);
    for (size_t i = 0; wants_executors && i < job->attempts.count; i++) {
        const struct attempt *open = attempts_open_attempt(&job->attempts.items[i]);
        if (open && run_task_may_be_open(&job->attempts.items[i]))
            refer(ingest, &open->executor, storage, reply);
    }
}

// --- choosing nodes ---

static bool may_ask(const struct ingest *ingest, const struct answer *answer,
                    const struct directory_node *node)
{
    return !node_id_equal(&node->id, &ingest->self->id) && !node->is_revoked &&
           links_may_send(ingest->net, &node->id, (enum message_type)answer->targets.query.type) &&
           !(node->is_worker &&
             (answer->skips_workers || fleet_is_worker(ingest->fleet, &ingest->self->id))) &&
           worker_may_be_asked(ingest->jobs, &node->id, (uint8_t)answer->targets.query.type, answer->job);
}

// Like fleet_state_of(), but a restarted node that has opened a link can answer before gossip confirms it.
static enum fleet_state state_of(const struct ingest *ingest, const struct node_id *id)
{
    const enum fleet_state state = fleet_state_of(ingest->fleet, id);
    return state == FLEET_UNHEARD && gossip_find(ingest->fleet->gossip, id) && links_is_open(ingest->net, id)
               ? FLEET_ALIVE
               : state;
}

// Sends the query to the node. Returns NULL if the node is offline, may not be asked, or has been asked.
static struct answer_peer *send_query(struct ingest *ingest, struct answer *answer, const struct node_id *id)
{
    struct answer_targets *targets = &answer->targets;
    const struct directory_node *node = directory_find(&ingest->self->directory, id);
    const enum fleet_state state = state_of(ingest, id);
    size_t at;
    if (!node || (state != FLEET_ALIVE && state != FLEET_SUSPECT) || !may_ask(ingest, answer, node) ||
        sorted_find(SORTED(targets->nodes, targets->count, sorted_by_node), id, &at))
        return NULL;
    *SORTED_INSERT(targets->nodes, targets->count, targets->capacity, at) = *id;
    const struct features *features = fleet_features(ingest->fleet, id);
    if (!features || !features_has(features, FEATURES_TOPICS) ||
        fleet_is_worker(ingest->fleet, &ingest->self->id))
        topics_doubt(ingest->answers, answer);
    return query_window_add(ingest, answer, id, &targets->query);
}

// Returns false for an attached worker that must not learn the name of the query's job.
static bool may_know_job(const struct ingest *ingest, const struct answer *answer, const struct node_id *id)
{
    if (!answer->targets.query.job[0] || !fleet_is_attached(ingest->fleet, id))
        return true;
    const struct job *job = jobs_find(ingest->jobs, answer->targets.query.job);
    return job && job->row && jobs_runs_on(ingest->jobs, job, id);
}

// Like send_query(), for a node that the client or the job names.
static struct answer_peer *ask_named(struct ingest *ingest, struct answer *answer, const struct node_id *id)
{
    return may_know_job(ingest, answer, id) ? send_query(ingest, answer, id) : NULL;
}

static bool is_spared(const struct ingest *ingest, const struct answer *answer, const struct node_id *id)
{
    return answer->targets.spares_workers && fleet_is_attached(ingest->fleet, id);
}

// Like ask_named(), but passes over one of many workers.
static struct answer_peer *ask(struct ingest *ingest, struct answer *answer, const struct node_id *id)
{
    return is_spared(ingest, answer, id) ? NULL : ask_named(ingest, answer, id);
}

bool targets_is_unasked(const struct ingest *ingest, const struct answer *answer, const struct node_id *id)
{
    return is_spared(ingest, answer, id) && fleet_is_counted(ingest->fleet, id) &&
           !sorted_find(SORTED(answer->targets.nodes, answer->targets.count, sorted_by_node), id,
                        &(size_t){0});
}

// Sends the query to an attached worker that knows the job. Returns false if the request has asked too many
// others.
static bool ask_worker(struct ingest *ingest, struct answer *answer, const struct node_id *id)
{
    struct answer_targets *targets = &answer->targets;
    const bool is_new = !node_id_is_among(id, targets->workers, targets->worker_count);
    if (is_new && targets->worker_count == WORKER_ASKED_COUNT_MAX)
        return sorted_find(SORTED(targets->nodes, targets->count, sorted_by_node), id, &(size_t){0});
    if (send_query(ingest, answer, id) && is_new)
        *APPEND(targets->workers, targets->worker_count, targets->worker_capacity) = *id;
    return true;
}

// Like ask_worker(), but adds a worker that is left out to the set `unasked`.
static void ask_or_count(struct ingest *ingest, struct answer *answer, const struct node_id *id,
                         struct hash_index *unasked)
{
    if (fleet_is_attached(ingest->fleet, id) && fleet_is_counted(ingest->fleet, id) &&
        !ask_worker(ingest, answer, id))
        hash_index_put(unasked, bytes_load(id->b, sizeof(uint64_t)) | 1, 1);
}

static void ask_executors(struct ingest *ingest, struct answer *answer, const struct history *history,
                          struct hash_index *unasked)
{
    for (size_t i = 0; i < history->count; i++) {
        const struct history_item *due = &history->items[i];
        const bool may_run =
            due->skip == LEDGER_OPEN && history_status(due) != LEDGER_OK &&
            history_time_ms(due) <= ingest->self->wall_ms &&
            (!answer->targets.query.job[0] || strcmp(answer->targets.query.job, due->job) == 0);
        for (size_t k = 0; may_run && k < due->run_count; k++)
            if (due->runs[k].status == LEDGER_OPEN)
                ask_or_count(ingest, answer, &due->runs[k].executor, unasked);
    }
}

// Asks the attached workers that may know more than the peers have answered.
static void seek_workers(struct ingest *ingest, struct answer *answer)
{
    CLEANUP(hash_index_deinit) struct hash_index unasked = {0};
    answer->targets.seeks_workers = false;
    ask_executors(ingest, answer, &answer->history, &unasked);
    for (size_t i = 0; answer->page && i < HISTORY_PAGE_BUCKETS; i++)
        ask_executors(ingest, answer, &answer->page->buckets[i].rows, &unasked);
    for (const struct directory_node *node = NULL;
         answer->targets.spares_workers && (node = directory_next(&ingest->self->directory, node));)
        if (node->is_attached &&
            (evidence_is_delivering(ingest->jobs, &node->id) || stall_of(ingest->fleet, &node->id)) &&
            may_know_job(ingest, answer, &node->id))
            ask_or_count(ingest, answer, &node->id, &unasked);
    answer->targets.unasked_count = MAX_OF(answer->targets.unasked_count, unasked.count);
}

void targets_follow(struct ingest *ingest, struct answer *answer, const struct message_reply *reply)
{
    if (!answer->targets.may_grow)
        return;
    for (size_t i = 0; i < reply->referral_count; i++)
        if (is_spared(ingest, answer, &reply->referrals[i]) &&
            may_know_job(ingest, answer, &reply->referrals[i]))
            (void)ask_worker(ingest, answer, &reply->referrals[i]);
        else if (!ask(ingest, answer, &reply->referrals[i]) &&
                 fleet_state_of(ingest->fleet, &reply->referrals[i]) == FLEET_DEAD &&
                 !fleet_is_worker(ingest->fleet, &reply->referrals[i]))
            answer_unreachable(answer, fleet_node_name(ingest->fleet, &reply->referrals[i]));
    for (size_t i = 0; i < reply->offline_count; i++) // this node may reach what the replica cannot
        (void)ask(ingest, answer, &reply->offline[i]);
    answer->targets.wants_all |= reply->refers_to_all;
    answer->targets.informed_count += reply->done && !reply->refers_to_all;
}

// Returns true if the result reaches back to history that was not copied to the present replicas.
static bool needs_former_replicas(const struct answer *answer)
{
    const int64_t end_ms = answer->history_end.deleted_ms;
    const struct message_query *query = &answer->targets.query;
    size_t newer = 0;
    if (answer->counter || answer->history_end.limit != HISTORY_NOT_COPIED)
        return false;
    for (size_t i = 0; i < answer->history.count; i++)
        newer += history_time_ms(&answer->history.items[i]) > end_ms;
    return answer->page ? history_page_cutoff_ms(answer->page) < end_ms
                        : query->since_ms <= end_ms && newer < query->limit;
}

void targets_widen(struct ingest *ingest, struct answer *answer)
{
    struct answer_targets *targets = &answer->targets;
    const bool is_doubtful = targets->wants_all && targets->informed_count <= OWNER_REPLICA_COUNT / 2;
    if (targets->may_grow && (is_doubtful || needs_former_replicas(answer))) {
        targets->may_grow = false;
        for (const struct directory_node *node = NULL;
             (node = directory_next(&ingest->self->directory, node));)
            (void)ask(ingest, answer, &node->id);
    }
    if (targets->seeks_workers && answer->waiting == 1)
        seek_workers(ingest, answer);
}

static bool is_metered(const struct ingest *ingest, const struct node_id *id)
{
    return fleet_profile(ingest->fleet, id) == PROFILE_METERED;
}

// Asks the nodes that wrote the records which the request has collected, and the voters if the job needs
// them. An event log is not replicated. Of many workers, only those of the task that is shown are asked.
static void ask_writers(struct ingest *ingest, struct answer *answer, const struct job *job)
{
    const struct voter_list voters = voter_list_current(&ingest->self->authority);
    for (size_t i = 0; job->spec.is_at_most_once && i < voters.count; i++)
        (void)ask(ingest, answer, &voters.nodes[i]);
    for (size_t i = 0; i < answer->history.count; i++) {
        const struct history_item *due = &answer->history.items[i];
        const struct ledger_occurrence of = attempts_occurrence(due->job, due->incarnation, &due->key);
        const struct occurrence_id id = occurrence_id_of(&of);
        const bool is_shown = hash_equal(&id.hash, &answer->cause);
        if (is_shown)
            (void)ask_named(ingest, answer, &due->key.target);
        (void)ask(ingest, answer, &due->skipped_by);
        for (size_t k = 0; k < due->run_count; k++) {
            (void)ask(ingest, answer, &due->runs[k].owner);
            (void)(is_shown ? send_query : ask)(ingest, answer, &due->runs[k].executor);
        }
    }
}

// Asks the nodes that need no referral, apart from the replicas. A wait is repeated until the replicas have
// every task, so it does not ask the tasks' nodes.
static void ask_without_referral(struct ingest *ingest, struct answer *answer, const struct job *job)
{
    const bool is_small = owner_view_get(ingest->jobs)->count <= TARGETS_SMALL_FLEET_COUNT;
    const bool asks_selected = job->spec.is_per_node && answer->kind != CONTROL_WAIT;
    for (const struct directory_node *node = NULL; (node = directory_next(&ingest->self->directory, node));) {
        if (is_spared(ingest, answer, &node->id))
            continue;
        const bool is_selected = asks_selected && jobs_runs_on(ingest->jobs, job, &node->id);
        const bool is_wanted = is_metered(ingest, &node->id)
                                   ? is_selected && answer->targets.query.type == MESSAGE_QUERY_STATUS
                                   : is_selected || is_small;
        if (is_wanted || evidence_has_returned(ingest->jobs, job, &node->id))
            (void)ask(ingest, answer, &node->id);
    }
    if (answer->targets.query.type == MESSAGE_QUERY_EVENT_LOG)
        ask_writers(ingest, answer, job);
}

// A replica that counts runs relies on its own disk and its own referrals.
static void ask_about_job(struct ingest *ingest, struct answer *answer, const struct job *job)
{
    struct owner_rank rank;
    struct node_id referrals[MESSAGE_REFERRAL_MAX];
    struct message_reply own = {0};
    owner_rank(ingest->jobs, job, NULL, 0, &rank);
    const bool is_replica = node_id_is_among(&ingest->self->id, rank.nodes, rank.count) &&
                            !fleet_is_worker(ingest->fleet, &ingest->self->id);
    for (size_t i = 0; i < rank.count && !(is_replica && answer->counter); i++) {
        struct answer_peer *peer = ask(ingest, answer, &rank.nodes[i]);
        if (peer)
            peer->is_replica = true;
    }
    if (!answer->counter)
        ask_without_referral(ingest, answer, job);
    if (is_replica)
        targets_refer(ingest, job->name,
                      !answer->counter && answer->targets.query.type != MESSAGE_QUERY_CAUSE, referrals, &own);
    own.done = is_replica;
    answer->targets.may_grow = true;
    targets_follow(ingest, answer, &own);
}

// Returns true if so many other nodes are fit to own jobs that a metered one ranks only for a job that
// selects nodes.
static bool has_unmetered_replicas(struct ingest *ingest)
{
    const struct owner_view *view = owner_view_get(ingest->jobs);
    size_t count = 0;
    for (const struct owner_view_node *node = view->nodes; node < view->nodes + view->count; node++)
        count += !node->entry->is_worker && node->takes_work && node->trusts_clock && !node->stall &&
                 !node->is_returning && !is_metered(ingest, &node->rank.id);
    return count >= OWNER_REPLICA_COUNT;
}

// Asks those of the `metered` nodes that store a job's records or are likely to run it. Returns false if it
// takes too long to find out.
static bool ask_involved(struct ingest *ingest, struct answer *answer, const struct node_id *metered,
                         size_t count)
{
    const bool has_others = has_unmetered_replicas(ingest);
    size_t score_count = 0;
    JOBS_FOR_EACH (i, ingest->jobs) {
        const struct job *job = ingest->jobs->items[i];
        const bool has_tasks = job->spec.is_per_node || job->spec.fanout_kind;
        if (!job->row || transient_is_job(job->name) ||
            (has_others && job->spec.runs_anywhere && !has_tasks && !job->spec.max_clock_error_ms))
            continue;
        score_count += owner_view_get(ingest->jobs)->count;
        if (score_count > TARGETS_SCORE_COUNT_MAX)
            return false;
        struct owner_rank rank;
        owner_rank(ingest->jobs, job, NULL, 0, &rank);
        for (const struct node_id *id = metered; id < metered + count; id++)
            if (node_id_is_among(id, rank.nodes, rank.count) ||
                ((has_tasks || fleet_is_worker(ingest->fleet, id)) && jobs_runs_on(ingest->jobs, job, id)))
                (void)ask(ingest, answer, id);
    }
    return true;
}

// Only a node itself knows its queue, its event log, and what it did before it came back online.
static void ask_fleet(struct ingest *ingest, struct answer *answer)
{
    const bool may_spare = answer->targets.query.type == MESSAGE_QUERY_STATUS ||
                           answer->targets.query.type == MESSAGE_QUERY_RUNS ||
                           answer->targets.query.chain.tag;
    AUTO_FREE struct node_id *spared = NULL;
    const bool is_private = answer->targets.query.type == MESSAGE_QUERY_QUEUE ||
                            answer->targets.query.type == MESSAGE_QUERY_EVENT_LOG;
    size_t count = 0, capacity = 0, unasked_count = 0;
    for (const struct directory_node *node = NULL; (node = directory_next(&ingest->self->directory, node));) {
        if (is_spared(ingest, answer, &node->id)) {
            unasked_count += is_private && targets_is_unasked(ingest, answer, &node->id) &&
                             may_know_job(ingest, answer, &node->id);
            continue;
        }
        const struct contact_span span = contact_history_get(ingest->fleet, &node->id);
        if (may_spare && is_metered(ingest, &node->id) && span.is_alive &&
            span.until_ms - span.since_ms >= EVIDENCE_SYNC_MS)
            *APPEND(spared, count, capacity) = node->id;
        else
            (void)ask(ingest, answer, &node->id);
    }
    answer->targets.unasked_count = MAX_OF(answer->targets.unasked_count, unasked_count);
    if (count && !ask_involved(ingest, answer, spared, count))
        while (count)
            (void)ask(ingest, answer, &spared[--count]);
}

static void report_offline(struct ingest *ingest, struct answer *answer, const struct node_id *only,
                           size_t only_count)
{
    for (const struct directory_node *node = NULL; (node = directory_next(&ingest->self->directory, node));) {
        if (node->is_attached && !only_count && answer->unreachable_count >= WORKER_ASKED_COUNT_MAX)
            continue; // the client is shown only the first names
        const enum fleet_state state = state_of(ingest, &node->id);
        if ((state != FLEET_DEAD && state != FLEET_UNHEARD) || !may_ask(ingest, answer, node) ||
            (only_count && !node_id_is_among(&node->id, only, only_count)))
            continue;
        if ((only_count && answer->targets.query.type == MESSAGE_QUERY_QUEUE) ||
            may_know_more(ingest, answer->job, &node->id))
            answer_unreachable(answer, node->name);
    }
}

// Returns true if the client is shown whether runs are in progress, or the core decides by their records. A
// wait is repeated until the replicas have every task.
static bool needs_latest_runs(const struct answer *answer)
{
    const enum message_type type = answer->targets.query.type;
    return (type == MESSAGE_QUERY_RUNS || type == MESSAGE_QUERY_RUN || type == MESSAGE_QUERY_DUE ||
            type == MESSAGE_QUERY_CAUSE) &&
           answer->kind != CONTROL_WAIT && !answer->counter && !answer->parent;
}

void targets_query(struct ingest *ingest, struct answer *answer, const struct message_query *message,
                   const struct node_id *only, size_t only_count)
{
    const bool is_about_nodes = answer->kind == CONTROL_QUEUE || answer->kind == CONTROL_EVENT_LOG;
    const struct job *job = message->job[0] ? jobs_find(ingest->jobs, message->job) : NULL;
    struct node_id named;
    answer->targets.query = *message;
    // A query about a chain run may cover the jobs of any worker, and one that does not answer must not hold
    // up the chain. The peers' copies will do, because a step without a result is awaited.
    const bool is_about_chain = message->chain.tag && !message->job[0];
    answer->targets.spares_workers =
        !only_count && (is_about_chain || worker_are_many(ingest->jobs, job && job->row ? job : NULL));
    answer->targets.seeks_workers =
        !only_count && !answer->node[0] && needs_latest_runs(answer) && !(is_about_chain && answer->on_done);
    answer->targets.wants_all = false;
    answer->targets.informed_count = 0;
    report_offline(ingest, answer, only, only_count);
    for (size_t i = 0; i < only_count; i++)
        (void)ask_named(ingest, answer, &only[i]);
    if (answer->node[0] && fleet_find_node(ingest->fleet, answer->node, &named) &&
        is_spared(ingest, answer, &named))
        (void)ask_named(ingest, answer, &named);
    if (!only_count && job && job->row && !is_about_nodes)
        ask_about_job(ingest, answer, job);
    else if (!only_count && !answer->counter)
        ask_fleet(ingest, answer);
    query_window_advance(ingest);
}
