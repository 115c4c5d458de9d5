#include "node/core/jobs/replication/audit_log.h"

#include <stdlib.h>
#include <string.h>

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/net.h"

enum {
    FIRST_ROUND_MS = 30 * 1000, // on a new peer
    RESTART_ROUND_MS = 10 * 60 * 1000,
    ROUND_MS = 6 * 3600 * 1000,
    RETURN_MS = 2000, // and at least a second for each ten peers
    REPLY_MS = 20 * 1000,
    CLIENT_MS = 3000, // a client waits this long for the round
    CLIENT_PULL_COUNT = 3,
    REPORTED_FAILURE_COUNT = 5, // a round asks a peer up to twice, so this takes at least three
    PAGE_COUNT_MAX = 4096,      // more than the largest log needs
    NODE_QUERY_COUNT_MAX = 4,
};

struct audit_query {
    uint64_t id;
    enum effect_query_kind kind;
    uint64_t client;
    struct node_id node;
};

void audit_log_deinit(struct audit_log *log)
{
    free(log->queries);
    free(log->clients);
    free(log->returned);
}

static disk_row_callback on_row;
static disk_done_callback on_rows_done;

static void start_query(struct audit_log *log, struct audit_query asker, struct effect_query query)
{
    asker.id = disk_read_start(
        log->net->self, &query,
        (struct disk_read){on_row, on_rows_done, .context = log, .on_failure = DISK_READ_END});
    asker.kind = query.kind;
    *APPEND(log->queries, log->query_count, log->query_capacity) = asker;
}

static void reply_record(struct audit_log *log, uint64_t client, struct bytes record)
{
    outbox_reply(&log->net->self->outbox, client,
                 &(struct control_reply){.kind = CONTROL_REPLY_RECORD, .text = "", .is.record = record});
}

static void reply_log(struct audit_log *log, uint64_t client, struct bytes row, bool has_time)
{
    struct reader reader = reader_of(row);
    const int64_t at_ms = has_time ? (int64_t)reader_u64(&reader) : 0;
    outbox_reply(&log->net->self->outbox, client,
                 &(struct control_reply){.kind = CONTROL_REPLY_LOG,
                                         .text = "",
                                         .is.log = {.stream = 1, .at_ms = at_ms, .data = reader.rest}});
}

static void reply_last(struct audit_log *log, uint64_t client, uint32_t exit_status, const char *text)
{
    outbox_reply(&log->net->self->outbox, client,
                 &(struct control_reply){
                     .kind = CONTROL_REPLY_END, .last = true, .exit_status = exit_status, .text = text});
}

static void release_clients(void *context, struct timeout *timer)
{
    struct audit_log *log = context;
    timer_stop(&log->net->self->timers, timer);
    while (log->client_count)
        start_query(log, (struct audit_query){.client = log->clients[--log->client_count]},
                    (struct effect_query){.kind = EFFECT_QUERY_AUDIT_GAPS});
}

// --- pulling ---

static timer_callback on_timer;

static void plan(struct audit_log *log, uint64_t delay_ms)
{
    struct self *self = log->net->self;
    timer_stop(&self->timers, &log->timer);
    timer_start_lazy(&self->timers, &log->timer, self->now_ms + delay_ms, on_timer, log);
}

static void ask(struct audit_log *log)
{
    plan(log, REPLY_MS);
    start_query(log, (struct audit_query){.node = log->partner},
                (struct effect_query){.kind = EFFECT_QUERY_AUDIT_KEYS,
                                      .ids = bytes_of(&log->cursor, sizeof log->cursor)});
}

// Metered links are used only for a client.
static bool may_pull_from(const struct audit_log *log, const struct node_id *node)
{
    const struct self *self = log->net->self;
    const struct fleet *fleet = log->net->fleet;
    if (fleet_is_worker(fleet, &self->id) || fleet_is_worker(fleet, node) || node_id_equal(node, &self->id) ||
        fleet_is_offline(fleet, node))
        return false;
    const struct features *features = fleet_features(fleet, node);
    const bool is_metered = self->profile == PROFILE_METERED || fleet_profile(fleet, node) == PROFILE_METERED;
    return features && features_has(features, FEATURES_AUDIT) && (log->client_count || !is_metered);
}

// Moves on to a peer that has returned, or for a round's last pull to the one that has failed, or else to the
// next peer in the ring of ids.
static bool choose_partner(struct audit_log *log, bool is_last)
{
    const struct directory *directory = &log->net->self->directory;
    if (log->failure_count && !may_pull_from(log, &log->silent))
        log->failure_count = 0;
    while (log->returned_count) {
        log->partner = log->returned[--log->returned_count];
        if (may_pull_from(log, &log->partner))
            return true;
    }
    if (log->failure_count && is_last) {
        log->partner = log->silent;
        return true;
    }
    const struct directory_node *node = directory_find(directory, &log->turn);
    for (size_t i = 0; i <= directory->peers.count; i++) {
        node = directory_next_peer(directory, node);
        if (node && may_pull_from(log, &node->id)) {
            log->partner = log->turn = node->id;
            return true;
        }
    }
    return false;
}

// Starts the first of `count` pulls, or ends the round. Expiry comes last, because a pull may bring expired
// entries back.
static void pull(struct audit_log *log, size_t count)
{
    struct self *self = log->net->self;
    log->pull_count = count && log->is_kept && choose_partner(log, count == 1) ? count : 0;
    log->cursor = audit_key_at(0);
    log->page_count = 0;
    if (log->pull_count) {
        if (node_id_equal(&log->partner, &log->unverified))
            log->unverified = (struct node_id){0};
        ask(log);
        return;
    }
    if (log->is_kept && clock_is_trusted(self) && self->wall_ms > AUDIT_KEEP_MS)
        outbox_write(&self->outbox, &(struct effect_write){.kind = EFFECT_WRITE_AUDIT_EXPIRE,
                                                           .can_wait = true,
                                                           .before_ms = self->wall_ms - AUDIT_KEEP_MS});
    release_clients(log, &log->client_timer);
    plan(log, log->is_kept && log->failure_count ? RESTART_ROUND_MS : ROUND_MS);
}

static void start_round(struct audit_log *log, size_t count)
{
    pull(log, MAX_OF(count, log->returned_count) + (log->failure_count > 0));
}

static void end_pull(struct audit_log *log, bool is_complete)
{
    if (!log->failure_count)
        log->silent = log->partner;
    if (node_id_equal(&log->silent, &log->partner))
        log->failure_count = is_complete ? 0 : log->failure_count + 1;
    pull(log, MAX_OF(log->pull_count - 1, log->returned_count));
}

static void on_timer(void *context, struct timeout *timer)
{
    struct audit_log *log = context;
    (void)timer;
    if (log->pull_count)
        end_pull(log, false);
    else
        start_round(log, 1);
}

// Returns true if this node is the first peer after `node` in the ring that is not offline.
static bool is_successor(const struct audit_log *log, const struct directory_node *node)
{
    const struct self *self = log->net->self;
    for (size_t i = 0; i <= self->directory.peers.count; i++) {
        node = directory_next_peer(&self->directory, node);
        if (node && (node_id_equal(&node->id, &self->id) || may_pull_from(log, &node->id)))
            return node_id_equal(&node->id, &self->id);
    }
    return false;
}

void audit_log_on_return(struct audit_log *log, const struct node_id *id)
{
    const struct directory *directory = &log->net->self->directory;
    const struct directory_node *node = directory_find(directory, id);
    if (!log->is_kept || !node || !may_pull_from(log, id) || !is_successor(log, node) ||
        node_id_is_among(id, log->returned, log->returned_count))
        return;
    *APPEND(log->returned, log->returned_count, log->returned_capacity) = *id;
    if (log->pull_count && node_id_equal(&log->partner, id)) // the last question may have been lost
        pull(log, log->pull_count);
    else if (!log->pull_count && log->returned_count == 1)
        plan(log, MAX_OF((uint64_t)RETURN_MS, (uint64_t)directory->peers.count * 100));
}

const struct node_id *audit_log_find_silent(const struct audit_log *log)
{
    return log->is_kept && log->failure_count >= REPORTED_FAILURE_COUNT && may_pull_from(log, &log->silent)
               ? &log->silent
               : NULL;
}

void audit_log_follow_role(struct audit_log *log)
{
    struct self *self = log->net->self;
    const struct directory_node *own = directory_find(&self->directory, &self->id);
    const bool begins = own && !own->is_worker && !log->is_kept;
    if (begins)
        outbox_write_meta(&self->outbox, AUDIT_META, bytes_of_text("1"));
    log->is_kept |= begins;
    if (begins || (log->is_kept && !timer_is_running(&log->timer))) {
        log->turn = self->id;
        // Many peers have many copies, and enough to do when they start together.
        plan(log, MAX_OF((uint64_t)(begins ? FIRST_ROUND_MS : RESTART_ROUND_MS),
                         (uint64_t)self->directory.peers.count * 1000));
    }
}

void audit_log_erase(struct audit_log *log, uint64_t client)
{
    struct self *self = log->net->self;
    if (!fleet_is_worker(log->net->fleet, &self->id)) {
        reply_last(log, client, 1, "this node is a peer, and needs its records; make it a worker first");
        return;
    }
    if (log->is_kept) {
        outbox_notice(&self->outbox, EFFECT_INFO,
                      "audit: erasing the history at the request of this node's owner");
        outbox_write_meta(&self->outbox, AUDIT_META, bytes_of_text(""));
        outbox_write_meta(&self->outbox, EFFECT_ERASE_META, bytes_of_text("1"));
    }
    log->is_kept = false;
    reply_last(log, client, 0, "");
}

// An entry needs no permission and no plausible stamp: what a stolen key has done belongs in the log too.
static void add_entry(struct audit_log *log, struct bytes record, uint64_t arrived_ms)
{
    struct self *self = log->net->self;
    CLEANUP(buffer_deinit) struct buffer scratch = {0};
    struct audit_entry entry;
    const bool is_read =
        audit_entry_read(record, &scratch, &entry) || audit_entry_read_opaque(record, &entry);
    if (is_read && !authority_log_find_key(&self->authority, &entry.envelope.signer))
        log->unverified = log->partner;
    if (is_read && audit_entry_verify(&entry, &self->authority))
        outbox_write(&self->outbox, &(struct effect_write){.kind = EFFECT_WRITE_AUDIT,
                                                           .is_foreign = true,
                                                           .stamp = stamp_of_wall_ms((int64_t)MIN_OF(
                                                               arrived_ms, (uint64_t)self->wall_ms)),
                                                           .envelope = entry.envelope.raw});
    else
        self->rejected++;
}

bool audit_log_on_entries(struct audit_log *log, const struct node_id *from, struct bytes body)
{
    struct audit_range range;
    if (!audit_range_decode(body, &range))
        return false;
    if (!log->pull_count || !node_id_equal(from, &log->partner) ||
        memcmp(&range.after, &log->cursor, sizeof range.after) != 0)
        return true;
    struct reader arrivals = reader_of(range.arrivals);
    for (struct reader list = reader_of(range.items); reader_has_more(&list);)
        add_entry(log, reader_bytes(&list, reader_u32(&list)), reader_u64(&arrivals));
    log->cursor = range.until;
    const bool is_complete = audit_key_stamp(&range.until) == UINT64_MAX;
    if (is_complete || ++log->page_count == PAGE_COUNT_MAX)
        end_pull(log, is_complete);
    else
        ask(log);
    return true;
}

// --- serving ---

bool audit_log_on_want(struct audit_log *log, const struct node_id *from, struct bytes body)
{
    size_t count = 0;
    if (!audit_range_decode(body, &(struct audit_range){.items.size = 0}))
        return false;
    for (size_t i = 0; i < log->query_count; i++)
        count += node_id_equal(&log->queries[i].node, from);
    if (count < NODE_QUERY_COUNT_MAX)
        start_query(log, (struct audit_query){.node = *from},
                    (struct effect_query){.kind = EFFECT_QUERY_AUDIT_MISSING, .ids = body});
    return true;
}

// The table's versions are there to revert to, even if the log has had no space for them.
static void reply_versions(struct audit_log *log, uint64_t client, const char *name)
{
    const struct table_job *job = table_find_named(&log->net->self->table, name);
    for (const struct table_record *record = job ? job->records : NULL; record; record = record->next)
        if (record->kind == TABLE_RECORD_DEFINITION)
            reply_record(log, client, table_record_bytes(record));
}

// Returns from how many peers a client's round pulls. One that was out of contact may be the only one with
// some entries, so after a return the round covers all.
static size_t count_pulls(struct audit_log *log)
{
    const struct contact_history *contacts = &log->net->fleet->contacts;
    const size_t other_count = log->net->self->directory.peers.count - 1;
    const bool has_returns = !log->has_compared_all || log->return_count != contacts->return_count;
    log->has_compared_all = true;
    log->return_count = contacts->return_count;
    return has_returns ? other_count : MIN_OF(other_count, (size_t)CLIENT_PULL_COUNT);
}

void audit_log_on_request(struct audit_log *log, uint64_t client, const struct control_request *request)
{
    struct self *self = log->net->self;
    if (!log->is_kept) {
        reply_last(log, client, 1,
                   "this node is a worker, and only peers keep the history; use one from `katydid members`");
    } else if (request->record_count && request->arrivals) {
        start_query(log, (struct audit_query){.client = client},
                    (struct effect_query){.kind = EFFECT_QUERY_AUDIT_TIMES, .ids = request->records[0]});
    } else if (request->record_count) {
        start_query(
            log, (struct audit_query){.client = client},
            (struct effect_query){.kind = request->until_ms ? EFFECT_QUERY_AUDIT_ARRIVED : EFFECT_QUERY_AUDIT,
                                  .until_ms = request->until_ms,
                                  .limit = request->limit,
                                  .job = request->job,
                                  .ids = request->records[0]});
    } else {
        reply_versions(log, client, request->job);
        *APPEND(log->clients, log->client_count, log->client_capacity) = client;
        timer_start(&self->timers, &log->client_timer, self->now_ms + CLIENT_MS, release_clients, log);
        if (!log->pull_count)
            start_round(log, count_pulls(log));
    }
}

static void on_row(const struct disk_read *read, const struct event_row *row)
{
    struct audit_log *log = read->context;
    const struct audit_query *query = FIND_BY(log->queries, log->query_count, id, &read->id);
    assert(query);
    if (query->kind == EFFECT_QUERY_AUDIT)
        reply_record(log, query->client, row->is.list);
    else if (query->client)
        reply_log(log, query->client, row->is.list, query->kind == EFFECT_QUERY_AUDIT_ARRIVED);
    else
        (void)links_send(log->net, &query->node,
                         query->kind == EFFECT_QUERY_AUDIT_KEYS ? MESSAGE_AUDIT_WANT : MESSAGE_AUDIT,
                         row->is.list);
}

static const struct directory_node *find_offline_peer(const struct fleet *fleet)
{
    const struct self *self = fleet->self;
    for (const struct directory_node *node = NULL; (node = directory_next_peer(&self->directory, node));)
        if (!node->is_revoked && !node_id_equal(&node->id, &self->id) && fleet_is_offline(fleet, &node->id) &&
            fleet_state_of(fleet, &node->id) != FLEET_LEFT)
            return node;
    return NULL;
}

// Ends the list of gaps with the reason why the log may lack more than those, if there is one.
static void reply_doubt(struct audit_log *log, uint64_t client)
{
    const struct fleet *fleet = log->net->fleet;
    const struct directory_node *offline = find_offline_peer(fleet);
    CLEANUP(buffer_deinit) struct buffer text = {0};
    if (fleet_is_worker(fleet, &log->net->self->id))
        buffer_add_format(&text, "this node is a worker now, and has only its own part of the changes since");
    else if (!node_id_is_zero(&log->unverified))
        buffer_add_format(&text,
                          "%s has further changes, by a key that is unknown here, such as a thief's; run "
                          "`katydid history` there",
                          fleet_node_name(fleet, &log->unverified));
    else if (log->net->self->storage != EVENT_STORAGE_OK)
        buffer_add_format(&text, "this node's disk is full or has failed; the latest changes may be missing");
    else if (log->pull_count || log->failure_count)
        buffer_add_format(&text, "another peer has not sent its history yet; this may be incomplete");
    else if (offline)
        buffer_add_format(&text, "peer %s is offline; what a key has done there since may be missing",
                          offline->name);
    buffer_add_u8(&text, 0);
    reply_last(log, client, 0, (const char *)text.data);
}

static void on_rows_done(const struct disk_read *read)
{
    struct audit_log *log = read->context;
    struct audit_query *query = FIND_BY(log->queries, log->query_count, id, &read->id);
    assert(query);
    if (query->client && query->kind == EFFECT_QUERY_AUDIT_GAPS && !read->has_failed)
        reply_doubt(log, query->client);
    else if (query->client)
        reply_last(log, query->client, read->has_failed,
                   read->has_failed ? "cannot read the database; see the agent's log" : "");
    *query = log->queries[--log->query_count];
}
