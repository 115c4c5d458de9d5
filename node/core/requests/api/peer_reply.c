#include "node/core/requests/api/peer_reply.h"

#include "gossip/gossip.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/net.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/job/worker_scope.h"
#include "node/core/requests/api/api.h"
#include "node/core/requests/api/run_counter.h"
#include "node/core/requests/ingest/ledger_receive.h"
#include "node/core/requests/query/peer_query.h"
#include "node/core/requests/query/query_targets.h"
#include "node/core/requests/query/query_window.h"
#include "node/ledger/history_page.h"
#include "proto/base/arena.h"
#include "proto/base/ids.h"
#include "proto/base/limits.h"
#include "proto/peer/message.h"

#include <string.h>

// Stops waiting for a reply from the peer at index `at`. If it was the last peer that had to reply, resumes
// processing of the client's request.
static void finish_peer(struct api *api, size_t at, bool has_failed)
{
    const struct answer_peer peer = api->answers->peers[at];
    query_window_remove(api->ingest, at);
    api_peer_done(api, peer.query, has_failed ? fleet_node_name(api->fleet, &peer.node) : NULL);
}

// Returns true if the peer's reply is overdue, but probably on its way.
static bool is_only_slow(const struct api *api, const struct answer *answer, const struct answer_peer *peer)
{
    const struct link *link = links_find_node(api->net, &peer->node);
    uint64_t since_ms = peer->sent_ms;
    if (link && answer->kind == CONTROL_LOGS) // the reply may queue behind output for the replicas
        since_ms = MAX_OF(since_ms, MIN_OF(link->received_ms, peer->sent_ms + PEER_QUERY_LONG_MS));
    if (api->self->now_ms >= since_ms + QUERY_PATIENCE_MS || !fleet_is_counted(api->fleet, &peer->node))
        return false;
    if (gossip_is_lossy(api->fleet->gossip))
        return true;
    return link && link->received_ms > peer->sent_ms;
}

static bool has_timed_out(const struct api *api, const struct answer *answer, const struct answer_peer *peer)
{
    const uint64_t now_ms = api->self->now_ms;
    if (answer->kind == CONTROL_METRICS && now_ms >= answer->metrics.end_ms)
        return true;
    if (peer->is_queued)
        return now_ms >= answer->asked_ms + QUERY_WINDOW_WAIT_MS;
    // A wait repeats its query anyway, and a preflight check is only advisory.
    const bool is_patient = answer->kind != CONTROL_WAIT && answer->kind != CONTROL_PREFLIGHT;
    const uint64_t probe_ms = profile_timeout_ms(fleet_pace(api->fleet, &peer->node));
    return now_ms >= peer->sent_ms + MAX_OF(probe_ms, (uint64_t)QUERY_TIMEOUT_MS) &&
           !(is_patient && is_only_slow(api, answer, peer));
}

// Sends the query again if its link has closed or was replaced. Returns false if there is no point in
// waiting.
static bool follow_link(struct api *api, struct answer_peer *peer)
{
    if (peer->is_queued || (!peer->is_lost && api->self->now_ms < peer->check_ms))
        return true;
    const uint64_t link = query_window_link(api->ingest, &peer->node);
    // Count from the query, so that a check falls on its timeout.
    peer->check_ms = api->self->now_ms + QUERY_WINDOW_CHECK_MS -
                     (api->self->now_ms - peer->sent_ms) % QUERY_WINDOW_CHECK_MS;
    peer->link = peer->link ? peer->link : link;
    if (!peer->is_lost && (!link || link == peer->link))
        return true;
    if (!peer->resends_left || !fleet_is_counted(api->fleet, &peer->node))
        return !peer->is_lost;
    peer->resends_left--;
    query_window_send(api->ingest, peer);
    return true;
}

void peer_reply_check(void *context, struct timeout *timer)
{
    struct api *api = context;
    for (size_t i = api->answers->peer_count; i-- > 0;) {
        if (i >= api->answers->peer_count)
            continue;
        struct answer_peer *peer = &api->answers->peers[i];
        const struct answer *answer = answer_find(api->answers, peer->query);
        if (!answer || has_timed_out(api, answer, peer) || !follow_link(api, peer))
            finish_peer(api, i, true);
    }
    query_window_advance(api->ingest);
    timer_stop(&api->self->timers, timer);
    for (size_t i = 0; i < api->answers->peer_count; i++) {
        answer_check_peers_by(api->answers, api->answers->peers[i].check_ms);
        if (api->answers->peers[i].is_queued) // any event may end a dial, which makes room in the window
            timer_start_lazy(&api->self->timers, timer, api->self->now_ms + 1, peer_reply_check, api);
    }
}

void peer_reply_disconnected(struct api *api, const struct node_id *node)
{
    for (size_t i = 0; i < api->answers->peer_count; i++)
        api->answers->peers[i].is_lost |= node_id_equal(&api->answers->peers[i].node, node);
    answer_check_peers_by(api->answers, api->self->now_ms);
}

// --- replies ---

struct source {
    struct api *api;
    uint64_t query;
    const struct node_id *from;
    size_t envelope; // index of the record that is being read
    bool selects_claims;
    struct reader claims; // the rest of message_reply.counts
};

// Returns true if the peer has named this claim of the current record. A record stays whole while any of its
// claims is kept, so the others may have lost their results to pruning, and would seem open.
static bool is_selected(struct source *source, uint32_t index)
{
    for (struct reader next = source->claims;; source->claims = next) {
        const size_t envelope = reader_u16(&next), selected = reader_u16(&next);
        if (next.failed || envelope > source->envelope)
            return false;
        if (envelope == source->envelope && selected >= index)
            return selected == index;
    }
}

static void accept_row(void *context, const struct event_row *row)
{
    struct source *source = context;
    if (row->kind != EVENT_ROW_CLAIM || !source->selects_claims || is_selected(source, row->index))
        api_row(source->api, source->query, row, source->from);
}

static size_t find_peer(const struct api *api, uint64_t query, const struct node_id *node)
{
    for (size_t i = 0; i < api->answers->peer_count; i++)
        if (api->answers->peers[i].query == query && node_id_equal(&api->answers->peers[i].node, node))
            return i;
    return SIZE_MAX;
}

static bool is_limited(const struct api *api, const struct node_id *from)
{
    return worker_rule_from(api->fleet, from, WORKER_MESSAGE, MESSAGE_REPLY) != WORKER_ALLOWED;
}

// Accepts an event-log entry from a peer. A peer may report only its own entries.
static void accept_log_entry(const struct source *source, const struct message_log_entry *entry)
{
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
    if (!node_id_equal(&entry->node, source->from) ||
        (entry->job[0] && !(strchr(entry->job, '/') && name_split_job(entry->job, namespace_name, name)))) {
        source->api->self->rejected++;
        return;
    }
    // Entries without a job are about other nodes, on which a worker has no say.
    if (entry->job[0] ? !worker_is_heard(source->api->jobs, source->from, MESSAGE_REPLY, entry->job)
                      : is_limited(source->api, source->from) && !hash_is_zero(&entry->occurrence))
        return;
    struct event_row row = {.kind = EVENT_ROW_LOG_ENTRY};
    row.is.log_entry = (struct event_log_entry){
        .occurrence = entry->occurrence, .stamp = entry->stamp, .node = entry->node, .what = entry->what};
    memcpy(row.is.log_entry.job, entry->job, sizeof row.is.log_entry.job);
    api_row(source->api, source->query, &row, source->from);
}

static void accept_live_run(struct answer *answer, struct answer_live_run live)
{
    if (answer->live_count == LIMIT_RUNNING_COUNT_MAX)
        return;
    answer->live = base_resize(answer->live, answer->live_count + 1, sizeof *answer->live);
    answer->live[answer->live_count++] = live;
}

// Adds a node that a peer reported as offline to the request's list of unreachable nodes. The report is
// ignored if gossip has already told the local node about the reported one.
static void accept_offline(struct api *api, struct answer *answer, const struct node_id *id)
{
    const struct directory_node *node = directory_find(&api->self->directory, id);
    if (node && !node->is_revoked && !gossip_find(api->fleet->gossip, id))
        answer_unreachable(answer, node->name);
}

// A large answer overflows the node's cache of verified records, and so remembers its own.
static void accept_record(struct source *source, struct answer *answer, struct bytes envelope)
{
    struct self *self = source->api->self;
    const uint64_t tag = verified_records_tag(&self->verified, envelope);
    if (hash_index_get(&answer->verified, tag))
        verified_records_add(&self->verified, envelope);
    if (!ledger_receive_screen(source->api->ingest, source->from, envelope))
        return;
    if (ledger_receive_read(self, envelope, accept_row, source))
        hash_index_put(&answer->verified, tag, 1);
    else
        self->rejected++;
}

// Counts the copies of a node whose reply would have equalled that of the local disk.
static void accept_same(struct api *api, struct answer *answer, const struct node_id *from)
{
    history_add_holder(&answer->history, from, &api->self->id);
    for (size_t i = 0; answer->page && i < HISTORY_PAGE_BUCKETS; i++)
        history_add_holder(&answer->page->buckets[i].rows, from, &api->self->id);
}

static void accept_overload(struct api *api, const struct node_id *from, uint8_t overload)
{
    struct peer_state *peer = peers_find(&api->net->peers, from);
    if (!peer)
        return;
    peer->overload = overload;
    peer->overload_ms = api->self->now_ms;
}

// Applies a reply to a history or status query.
static void apply_rows(struct api *api, struct answer *answer, const struct message_reply *reply,
                       const struct node_id *from)
{
    struct source source = {api, reply->number, from, 0, reply->counts.size > 0, reader_of(reply->counts)};
    // Records in reply to a seek mean that the node has ignored the filter. A worker has no say on counts.
    if (answer->is_seeking && (reply->counts.size || reply->envelopes.count))
        history_seek_merge(&answer->seek, reply->envelopes.count || (answer->counter && is_limited(api, from))
                                              ? (struct bytes){0}
                                              : reply->counts);
    if (bytes_equal(reply->counts, bytes_of_text(HISTORY_SAME)) && !is_limited(api, from))
        accept_same(api, answer, from);
    for (; !answer->is_seeking && source.envelope < reply->envelopes.count; source.envelope++)
        accept_record(&source, answer, reply->envelopes.items[source.envelope]);
    if (reply->history_end.size && !is_limited(api, from))
        accept_row(&source, &(struct event_row){.kind = EVENT_ROW_LIST, .is.list = reply->history_end});
    for (size_t i = 0; i < reply->log_entry_count; i++)
        accept_log_entry(&source, &reply->log_entries[i]);
    for (size_t i = 0; i < reply->live_count; i++)
        accept_live_run(answer, (struct answer_live_run){reply->live[i], reply->live_started_ms[i], *from});
    for (size_t i = 0; i < reply->latest_count; i++)
        if (worker_is_heard(api->jobs, from, MESSAGE_REPLY, reply->latest[i].job))
            api_latest(api, reply->number, &reply->latest[i]);
    for (size_t i = 0; i < reply->offline_count && !is_limited(api, from); i++)
        accept_offline(api, answer, &reply->offline[i]);
    struct stream_activity activity;
    if (answer->kind == CONTROL_JOB && reply->number == answer->health_query &&
        stream_activity_decode(reply->counts, &activity))
        api_job_add_stream(api, answer, from, &activity);
}

// Applies a reply to a query of this type. Returns true if no further reply is expected from that node.
static bool apply_reply(struct api *api, struct answer *answer, uint8_t type,
                        const struct message_reply *reply, const struct node_id *from)
{
    switch (type) {
    case MESSAGE_QUERY_QUEUE:
        api_queue_received(api, answer, &reply->queue, from);
        return true;
    case MESSAGE_QUERY_METRICS: {
        struct message_metrics page = reply->metrics;
        if (!is_limited(api, from))
            page.workers = (struct message_health_list){reply->latest, reply->latest_count};
        api_metrics_received(api, answer, &page, from);
        return true;
    }
    case MESSAGE_QUERY_PREFLIGHT:
        api_preflight_received(api, answer, reply->preflight_problem, from);
        return true;
    case MESSAGE_QUERY_COUNTS:
        if (reply->done)
            api_counts_received(api, answer, reply->counts);
        return reply->done;
    default:
        if (type == MESSAGE_QUERY_STATUS && reply->done)
            accept_overload(api, from, reply->overload);
        apply_rows(api, answer, reply, from);
        return reply->done;
    }
}

bool peer_reply_received(struct api *api, const struct node_id *from, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_reply reply;
    bool is_well_formed = message_reply_decode(body, &arena, &reply) == 0;
    size_t at = is_well_formed ? find_peer(api, reply.number, from) : SIZE_MAX;
    if (at == SIZE_MAX)
        return is_well_formed;
    api->answers->peers[at].resends_left = 0; // a second reply would repeat the rows of this one
    struct answer *answer = answer_find(api->answers, reply.number);
    // A count that reports progress restarts its timeout; the report itself is a sign of life after that.
    // So does each full message of a peer's long reply.
    const bool is_long = answer && reply.envelopes.count && body.size >= PEER_QUERY_HELD_SIZE / 2 &&
                         !is_limited(api, from) && api->self->now_ms < answer->asked_ms + PEER_QUERY_LONG_MS;
    if (is_long ||
        (answer && api->answers->peers[at].type == MESSAGE_QUERY_COUNTS && run_counter_has_time(api, answer)))
        api->answers->peers[at].sent_ms = api->self->now_ms - 1;
    if (answer && api->answers->peers[at].is_replica && !is_limited(api, from))
        targets_follow(api->ingest, answer, &reply);
    if ((answer ? apply_reply(api, answer, api->answers->peers[at].type, &reply, from) : reply.done) &&
        (at = find_peer(api, reply.number, from)) != SIZE_MAX)
        finish_peer(api, at, false);
    return true;
}

bool peer_reply_unsupported(struct api *api, const struct node_id *from, struct bytes body)
{
    struct message_unsupported rejected;
    if (message_unsupported_decode(body, &rejected))
        return false;
    const size_t at = find_peer(api, rejected.number, from);
    if (at != SIZE_MAX && api->answers->peers[at].type == rejected.type)
        finish_peer(api, at, true);
    return true;
}
