// api_watch.c - streams live events from the whole fleet to subscribed clients.
//
// Changes to members and jobs are visible in this node's own tables, but runs are not. While a client is
// subscribed, this node therefore subscribes to the runs of every peer (watch_tree.h), under a lease
// that expires if this node dies. Each peer reports only its own runs, unsigned, so the data is used for
// display only.
#include "node/core/requests/api/api.h"

#include "crdt/directory_node.h"
#include "crdt/node_directory.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/net.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/worker_scope.h"
#include "node/core/requests/api/watch_tree.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/sorted_array.h"
#include "proto/peer/message.h"

// Returns the next subscribed client from index *at on, or 0 if there is none.
static uint64_t next_client(const struct api *api, size_t *at)
{
    while (*at < api->answers->count) {
        const struct answer *answer = api->answers->items[(*at)++];
        if (answer->kind == CONTROL_WATCH)
            return answer->client;
    }
    return 0;
}

static void broadcast(struct api *api, struct control_reply reply)
{
    size_t at = 0;
    for (uint64_t client; (client = next_client(api, &at));)
        answer_reply(api->answers, client, &reply);
}

static struct control_reply watch_reply(const struct api *api, uint64_t dropped)
{
    return (struct control_reply){.kind = CONTROL_REPLY_WATCH,
                                  .is.watch = {api->self->clock.system_ms, dropped}};
}

// --- member changes and peer subscriptions ---

// Returns a hash of a node's state, so that changes can be detected and sent to watching clients. Clock
// offsets and last-heard times are left out, because they change constantly.
static uint64_t fingerprint_of(const struct api *api, const struct directory_node *node)
{
    static const uint8_t key[16];
    const struct members_node *member = gossip_find(api->fleet->gossip, &node->id);
    uint64_t facts[] = {fleet_state_of(api->fleet, &node->id),
                        fleet_may_own(api->fleet, &node->id),
                        fleet_trusts_clock(api->fleet, &node->id, 0),
                        node->is_revoked,
                        node->is_worker,
                        member ? member->generation : 0,
                        member ? (uint64_t)member->storage << 8 | member->clone.ip_size : 0,
                        0};
    for (const struct label *label = node->labels.items;
         label && label < node->labels.items + node->labels.count; label++)
        facts[COUNT_OF(facts) - 1] +=
            short_hash(key, bytes_of_text(label->key)) * (short_hash(key, bytes_of_text(label->value)) | 1);
    return short_hash(key, bytes_of(facts, sizeof facts));
}

static uint64_t count_changes(const struct api *api)
{
    return gossip_members(api->fleet->gossip)->change_count + api->self->directory.generation;
}

// Sends the watching clients a row for each node whose state has changed. Also renews our subscription to
// that node's runs, because the node loses the subscription if it restarts.
static void report_members(struct api *api, bool is_first)
{
    struct subscriptions *watch = &api->answers->watch;
    watch->member_changes = count_changes(api);
    for (const struct directory_node *node = NULL; (node = directory_next(&api->self->directory, node));) {
        size_t at = 0;
        struct subscriptions_member *member =
            SORTED_GET_NODE(watch->members, watch->member_count, watch->member_capacity, &node->id);
        const uint64_t before = member->fingerprint;
        member->fingerprint = fingerprint_of(api, node);
        if (member->fingerprint == before || is_first)
            continue;
        for (uint64_t client; (client = next_client(api, &at));)
            api_member_reply(api, client, node);
        watch_tree_renew_node(api, &node->id);
    }
}

void api_watch(struct api *api, uint64_t client, const struct control_request *request)
{
    struct control_reply first = watch_reply(api, 0);
    (void)answer_new(api->answers, client, request);
    answer_reply(api->answers, client, &first);
    if (api->answers->watch.is_watched)
        return;
    api->answers->watch.is_watched = true;
    api_watch_start_timer(api);
    report_members(api, true);
    watch_tree_renew(api, SUBSCRIPTIONS_LEASE_MS);
}

// --- run notifications ---

// Returns true if the row is a failed attempt that another one follows.
static bool is_retrying(const struct api *api, const struct control_run *run)
{
    const struct job *job = run->has_run ? jobs_find(api->jobs, run->job) : NULL;
    const struct ledger_result result = {.occurrence.target = run->target,
                                         .attempt = run->attempt,
                                         .waived_count = run->waived_count,
                                         .status = run->status,
                                         .ended_ms = run->ended_ms};
    return job && job->row && !run_result_is_final(jobs_definition(api->jobs, job), &result);
}

static void forward_run(struct api *api, struct control_run run, const char *sender)
{
    struct subscriptions *watch = &api->answers->watch;
    if (!subscriptions_is_within(watch->received_count, SUBSCRIPTIONS_RECEIVED_PER_S, run.status)) {
        watch->fleet_drops++;
        return;
    }
    watch->received_count++;
    run.node = run.node[0] ? sender : "";
    run.owner = run.owner[0] ? sender : "";
    run.is_retrying = is_retrying(api, &run);
    broadcast(api, (struct control_reply){.kind = CONTROL_REPLY_RUN, .is.run = run});
}

// Handles one live update from a node. Returns false if it is malformed.
static bool handle_update(struct api *api, struct bytes update, const struct node_id *from)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct control_reply decoded;
    bool is_valid = !control_reply_decode(update, &arena, &decoded) &&
                    (decoded.kind == CONTROL_REPLY_RUN || decoded.kind == CONTROL_REPLY_WATCH);
    if (is_valid && decoded.kind == CONTROL_REPLY_RUN &&
        worker_is_heard(api->jobs, from, MESSAGE_WATCH_EVENTS, decoded.is.run.job))
        forward_run(api, decoded.is.run, fleet_node_name(api->fleet, from));
    else if (is_valid && decoded.kind == CONTROL_REPLY_WATCH)
        api->answers->watch.fleet_drops += MIN_OF(decoded.is.watch.dropped_count, (uint64_t)UINT32_MAX);
    return is_valid;
}

void api_watch_forward(struct api *api, const struct message_list *updates, const struct node_id *from)
{
    struct subscriptions *watch = &api->answers->watch;
    timer_hasten(watch->timers, &watch->timer); // to report drops
    for (size_t i = 0; watch->is_watched && i < updates->count; i++) {
        if (!handle_update(api, updates->items[i], from)) {
            api->self->rejected++;
            return;
        }
    }
}

static bool receive(struct api *api, const struct node_id *origin, const struct node_id *via,
                    struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_list updates;
    if (message_list_decode(body, &arena, &updates))
        return false;
    if (!via || watch_tree_expects(api, origin, via)) // this node's own updates have no `via`
        api_watch_forward(api, &updates, origin);
    return true;
}

bool api_watch_receive(struct api *api, const struct node_id *from, struct bytes body)
{
    if (!receive(api, from, &(struct node_id){0}, body))
        return false;
    // Pass the updates on to the peers that read the sender's feed here.
    CLEANUP(buffer_deinit) struct buffer forwarded = {0};
    buffer_add(&forwarded, from->b, sizeof from->b);
    buffer_add(&forwarded, body.data, body.size);
    api->answers->watch.local_drops +=
        topics_publish(api->answers, from, MESSAGE_WATCH_FORWARDED, buffer_view(&forwarded));
    return true;
}

bool api_watch_receive_forwarded(struct api *api, const struct node_id *from, struct bytes body)
{
    struct reader reader = reader_of(body);
    const struct bytes origin = reader_bytes(&reader, NODE_ID_SIZE);
    return !reader.failed && receive(api, (const struct node_id *)origin.data, from, reader.rest);
}

static void flush_updates(struct api *api)
{
    struct subscriptions *watch = &api->answers->watch;
    const struct node_id *self = &api->self->id;
    subscriptions_report_drops(watch);
    if (!watch->updates.size)
        return;
    (void)topics_publish(api->answers, self, MESSAGE_WATCH_EVENTS, buffer_view(&watch->updates));
    (void)receive(api, self, NULL, buffer_view(&watch->updates));
    buffer_clear(&watch->updates);
}

// Sends a record that a local client submitted directly to the peers that are watching this node, which is
// faster than gossip. The number of records per second is limited.
void api_watch_record(struct api *api, struct bytes record)
{
    struct subscriptions *watch = &api->answers->watch;
    CLEANUP(buffer_deinit) struct buffer body = {0};
    if (!api->answers->feed_topics.count || watch->record_count++ >= SUBSCRIPTIONS_RECORDS_PER_S)
        return;
    message_list_encode(&record, 1, &body);
    (void)topics_publish(api->answers, &api->self->id, MESSAGE_RECORDS, buffer_view(&body));
}

static void flush_jobs(struct api *api)
{
    struct subscriptions *watch = &api->answers->watch;
    size_t at = 0;
    for (uint64_t client; (client = next_client(api, &at));)
        for (size_t i = 0; i < watch->job_count; i++)
            api_job_changed_reply(api, client, watch->jobs[i]);
    watch->job_count = 0;
}

// --- timers ---

static bool has_new_members(const struct api *api)
{
    return api->answers->watch.is_watched && api->answers->watch.member_changes != count_changes(api);
}

static uint64_t flush_due_ms(const struct api *api)
{
    const struct subscriptions *watch = &api->answers->watch;
    if (watch->updates.size || watch->job_count || has_new_members(api))
        return watch->flushed_ms + SUBSCRIPTIONS_FLUSH_MS;
    return watch->local_drops ? watch->flushed_ms + SUBSCRIPTIONS_DROPS_MS : UINT64_MAX;
}

static uint64_t drop_report_ms(const struct subscriptions *watch)
{
    return watch->fleet_drops ? watch->drops_sent_ms + SUBSCRIPTIONS_DROPS_MS : UINT64_MAX;
}

static void expire_subscribers(struct api *api)
{
    struct subscriptions *watch = &api->answers->watch;
    topics_expire_feeds(api->answers);
    if (watch->is_watched && !next_client(api, &(size_t){0})) {
        watch_tree_renew(api, 0);
        watch->is_watched = false;
        watch->member_count = watch->job_count = 0;
        watch->fleet_drops = 0;
    }
}

static void begin_second(struct api *api)
{
    struct subscriptions *watch = &api->answers->watch;
    watch->second_ms = api->self->now_ms;
    watch->queued_count = watch->received_count = watch->record_count = 0;
    if (watch->is_watched)
        // Look for node state changes every second, because the membership change counter does not count
        // changes to our own node
        report_members(api, false);
    if (watch->is_watched && api->self->now_ms >= watch->renew_ms)
        watch_tree_renew(api, SUBSCRIPTIONS_LEASE_MS);
}

static void send_due(void *context, struct timeout *timer)
{
    struct api *api = context;
    struct subscriptions *watch = &api->answers->watch;
    uint64_t now_ms = api->self->now_ms;
    if (now_ms >= watch->second_ms + 1000)
        begin_second(api);
    if (now_ms >= flush_due_ms(api)) {
        watch->flushed_ms = now_ms;
        if (has_new_members(api))
            report_members(api, false);
        flush_jobs(api);
        flush_updates(api);
    }
    if (now_ms >= drop_report_ms(watch)) {
        broadcast(api, watch_reply(api, watch->fleet_drops));
        watch->fleet_drops = 0;
        watch->drops_sent_ms = now_ms;
    }
    expire_subscribers(api);
    if (!watch->is_watched && !api->answers->feed_topics.count) {
        subscriptions_deinit(watch);
        return;
    }
    timer_start(watch->timers, timer, MIN_OF(flush_due_ms(api), drop_report_ms(watch)), send_due, api);
    timer_start_lazy(watch->timers, timer, watch->second_ms + 1000, send_due, api);
}

void api_watch_start_timer(struct api *api)
{
    struct subscriptions *watch = &api->answers->watch;
    watch->timers = &api->net->timers; // they run last in a step, and also before the node is ready
    timer_start(watch->timers, &watch->timer, api->self->now_ms, send_due, api);
}
