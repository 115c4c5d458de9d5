#include "node/core/scheduling/alerts/health_report.h"

#include "crdt/directory_node.h"
#include "crdt/hlc_stamp.h"
#include "crdt/node_directory.h"
#include "gossip/gossip.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/alert_policy.h"
#include "node/core/jobs/job/job_health.h"
#include "node/core/jobs/job/job_outcomes.h"
#include "node/core/jobs/job/job_rollout.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/job/signer_check.h"
#include "node/core/jobs/job/worker_scope.h"
#include "node/core/scheduling/alerts/health_check.h"
#include "node/core/scheduling/alerts/overdue.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/row_accessors.h"
#include "proto/base/sorted_array.h"

#define MODULE job_health

#include <string.h>

enum {
    READ_COUNT = BOUND(16, 4), // number of recent due times read from disk to determine a job's health
    // Number of recent failures to read from disk per job. One is not enough, because the latest failure does
    // not count if it will be retried.
    RECALL_COUNT = 4,
    READ_CHANNEL_COUNT = BOUND(2048, 4), // number of past alerts read from disk per alert channel
    DATAGRAM_COUNT_MAX = BOUND(32, 2),   // reports per batch that are also sent by datagram
    DATAGRAM_PROBLEM_SIZE = 256,         // a longer problem text is left out of a datagram
    CHECK_INTERVAL_S = 4,                // how often a job is checked while no new failure has arrived
    MISSED_WAIT_S = 10, // delay before reporting a missed run, so that a catch-up run can clear it first
    // Delay before reporting a failure that arrived as part of older history, because a later success may
    // follow
    OLD_WAIT_MS = 30 * 1000,
    READ_CHANNEL_MS = ALERT_REMINDER_MS + 3600 * 1000,
};

static struct job_health *edit(struct job *job)
{
    return ON_DEMAND(OWN(job, health));
}

static bool is_self(const struct schedule *schedule, const struct node_id *id)
{
    return node_id_equal(id, &schedule->self->id);
}

static bool is_responsible(const struct job *job)
{
    return !job->spec.is_paused && backlog_is_responsible(job);
}

// --- reading history ---

enum purpose {           // the detail of a disk read
    READ_RECENT,         // a job's recent runs
    READ_LATEST,         // its last success and failure, however old
    READ_OFFLINE_LATEST, // the same for the tasks of an offline node
};

static void on_row(const struct disk_read *read, const struct event_row *row)
{
    struct schedule *schedule = read->context;
    const enum purpose *purpose = read->detail;
    const bool is_outcome = row->kind == EVENT_ROW_RESULT || row->kind == EVENT_ROW_SKIP;
    struct job *job = is_outcome ? jobs_find(schedule->jobs, row_job(row)) : NULL;
    if (!job || fleet_is_expelled(schedule->fleet, &row->signer) ||
        !signer_counts(signer_check(schedule->jobs, row)))
        return;
    const struct ledger_result *result = &row->is.result;
    jobs_wake(schedule->jobs, job);
    if (row_occurrence(row)->incarnation != job->incarnation ||
        row_last_due_ms(row) > schedule->self->wall_ms)
        return;
    if (directory_find(&schedule->self->directory, &row->signer)) {
        outcomes_add_node_row(schedule->jobs, row);
        outcomes_add_task_row(schedule->jobs, row);
    }
    if (*purpose == READ_OFFLINE_LATEST)
        return;
    if (row->kind == EVENT_ROW_RESULT)
        outcomes_add_result(schedule->jobs, job, result);
    else
        outcomes_add_skip(schedule->jobs, job, &row->is.skip);
    struct alert alert;
    if (job->spec.has_alert_trigger && *purpose == READ_RECENT && row->kind == EVENT_ROW_RESULT &&
        result->status == LEDGER_OK && result->count == 1 && alert_decode(&result->occurrence.cause, &alert))
        attempts_result(&job->attempts, result, &row->signer);
}

static void on_rows_done(const struct disk_read *read)
{
    struct schedule *schedule = read->context;
    const enum purpose *purpose = read->detail;
    struct job *job = schedule->jobs->by_index[read->job_index];
    schedule->sources->health.query_count--;
    if (job && *purpose == READ_LATEST)
        edit(job)->metrics_read = jobs_health(job)->metrics_queried;
    else if (job && *purpose == READ_RECENT)
        edit(job)->is_read = jobs_health(job)->is_queried;
}

static void start_read(struct schedule *schedule, const struct job *job, enum purpose purpose,
                       const struct effect_query *query)
{
    schedule->sources->health.query_count++;
    disk_read_start(schedule->self, query,
                    (struct disk_read){on_row, on_rows_done, .context = schedule,
                                       .detail = base_copy(&purpose, sizeof purpose),
                                       .job_index = job->index});
}

static void read_disk(struct schedule *schedule, struct job *job)
{
    struct health *health = &schedule->sources->health;
    if (jobs_health(job)->is_queried ||
        (health->query_count >= HEALTH_QUERY_COUNT_MAX && !job->spec.has_alert_trigger))
        return;
    edit(job)->is_queried = true;
    const struct effect_query query = {
        .kind = EFFECT_QUERY_RUNS,
        .job = job->name,
        .since_ms = job->spec.has_alert_trigger ? MAX_OF(schedule->self->wall_ms - READ_CHANNEL_MS, 0) : 0,
        .until_ms = schedule->self->wall_ms,
        .limit = job->spec.has_alert_trigger ? READ_CHANNEL_COUNT : READ_COUNT};
    start_read(schedule, job, READ_RECENT, &query);
}

// --- sending reports ---

static void send_to(struct schedule *schedule, const struct node_id *to, enum message_type type,
                    const struct message_health_list *list)
{
    for (size_t at = 0; at < list->count;) {
        CLEANUP(buffer_deinit) struct buffer body = {0};
        at += message_health_encode(list->items + at, list->count - at, &body);
        if (is_self(schedule, to))
            (void)health_report_received(schedule, to, type, buffer_view(&body));
        else
            (void)links_send(schedule->net, to, type, buffer_view(&body));
    }
}

static void add_recipient(struct health *health, const struct node_id *id)
{
    if (!node_id_is_among(id, health->recipients, health->recipient_count))
        *APPEND(health->recipients, health->recipient_count, health->recipient_capacity) = *id;
}

static void add_channel_owner(struct schedule *schedule, const struct node_id *id, struct hasher *hasher)
{
    add_recipient(&schedule->sources->health, id);
    hasher_add(hasher, id, sizeof *id);
    hasher_add_u64(hasher, is_self(schedule, id) ? 0 : fleet_generation(schedule->fleet, id));
}

// Collects the nodes that receive health reports, which are the owners of alert channels, and returns a hash
// of that list. A node that is about to become a channel's owner is included too, and stores the reports
// until it takes over.
static struct hash find_recipients(struct schedule *schedule)
{
    struct health *health = &schedule->sources->health;
    struct hasher hasher;
    hasher_start(&hasher, "katydid-hearers");
    for (size_t i = 0; i < health->channel_count; i++) {
        const struct job *channel = health->channels[i];
        struct owner_rank rank;
        owner_rank(schedule->jobs, channel, NULL, 0, &rank);
        if (rank.count && !rank.none_eligible)
            add_channel_owner(schedule, &rank.nodes[0], &hasher);
        if (channel->ownership.role == OWNER_STATE_OWNER)
            add_channel_owner(schedule, &schedule->self->id, &hasher);
        hasher_add(&hasher, &channel->spec.definition_id, sizeof channel->spec.definition_id);
    }
    return hasher_finish(&hasher);
}

// Makes the job's replicas recipients of this worker's reports. So are the peers of 1.0, which may own a
// channel and understand no forwarded report.
static void add_replicas(struct schedule *schedule, const struct job *job)
{
    struct owner_rank rank;
    owner_rank(schedule->jobs, job, NULL, 0, &rank);
    const struct owner_view *view = owner_view_get(schedule->jobs);
    for (size_t i = 0; i < view->count; i++) {
        const struct directory_node *node = view->nodes[i].entry;
        if (!node->is_worker && (!node->has_views || node_id_is_among(&node->id, rank.nodes, rank.count)))
            add_recipient(&schedule->sources->health, &node->id);
    }
}

// Drops the recipients of this worker that are offline or hold none of its reports any more. A former replica
// thus still learns of a recovery. Returns a hash that changes when a peer comes, goes or restarts.
static struct hash review_replicas(struct schedule *schedule)
{
    struct health *health = &schedule->sources->health;
    const struct owner_view *view = owner_view_get(schedule->jobs);
    struct hasher hasher;
    for (size_t i = health->recipient_count; i-- > 0;)
        if (schedule->self->now_ms - health->sent_ms > HEALTH_KEEP_MS ||
            !fleet_is_counted(schedule->fleet, &health->recipients[i]))
            SORTED_REMOVE(health->recipients, health->recipient_count, i);
    hasher_start(&hasher, "katydid-hearers");
    for (const struct owner_view_node *node = view->nodes; node < view->nodes + view->count; node++)
        if (!node->entry->is_worker) {
            hasher_add(&hasher, &node->rank.id, sizeof node->rank.id);
            hasher_add_u64(&hasher, fleet_generation(schedule->fleet, &node->rank.id));
        }
    return hasher_finish(&hasher);
}

// Passes a worker's report on to the owners of the channels. The worker's next repetition makes up for a
// loss.
static void forward(struct schedule *schedule, const struct node_id *worker,
                    const struct message_health *report)
{
    const struct health *health = &schedule->sources->health;
    CLEANUP(buffer_deinit) struct buffer body = {0};
    message_forwarded_health_encode(worker, report, &body);
    for (size_t i = 0; i < health->recipient_count; i++)
        if (!is_self(schedule, &health->recipients[i]) &&
            !links_is_congested(schedule->net, &health->recipients[i]))
            (void)links_send(schedule->net, &health->recipients[i], MESSAGE_HEALTH_FORWARDED,
                             buffer_view(&body));
}

// A node that has just begun to receive health reports gets them again after this delay, in case it was not
// ready the first time
enum { SOON_MS = 5000 };

void health_report_tick(struct schedule *schedule)
{
    struct health *health = &schedule->sources->health;
    health->is_attached = fleet_is_attached(schedule->fleet, &schedule->self->id);
    if (!health->is_attached)
        health->recipient_count = 0;
    if (!hash_equal(&health->view, &schedule->jobs->owners.fingerprint) ||
        !fleet_is_settled(schedule->fleet)) {
        health->view = schedule->jobs->owners.fingerprint;
        health->view_ms = schedule->self->now_ms;
        const struct hash peers_view = owner_view_hash(schedule->jobs, false);
        if (!hash_equal(&health->peers_view, &peers_view) || !fleet_is_settled(schedule->fleet))
            health->peers_view_ms = schedule->self->now_ms;
        health->peers_view = peers_view;
    }
    if (!health_has_audience(health))
        return;
    const struct hash digest = health->is_attached ? review_replicas(schedule) : find_recipients(schedule);
    bool is_change = !hash_equal(&digest, &health->recipients_digest);
    health->recipients_digest = digest;
    if (is_change)
        health->recipients_ms = schedule->self->now_ms;
    for (size_t i = 0; is_change && i < health->report_count; i++)
        if (health->reports[i].is_of_worker)
            forward(schedule, &health->reports[i].from, &health->reports[i].message);
    health->is_repeating = is_change || schedule->self->now_ms >= health->repeat_ms;
    if (health->is_repeating)
        health->repeat_ms = schedule->self->now_ms + (is_change ? SOON_MS : HEALTH_REPEAT_MS);
}

static void recall(struct schedule *schedule, const struct job *job, enum purpose purpose,
                   struct node_id target)
{
    start_read(schedule, job, purpose,
               &(struct effect_query){.kind = EFFECT_QUERY_LATEST,
                                      .job = job->name,
                                      .target = target,
                                      .until_ms = schedule->self->wall_ms,
                                      .limit = RECALL_COUNT});
}

bool health_report_load(struct schedule *schedule, struct job *job)
{
    struct job_health *own = edit(job);
    if (own->metrics_queried || schedule->sources->health.query_count >= HEALTH_QUERY_COUNT_MAX)
        return own->metrics_read;
    own->metrics_queried = true;
    recall(schedule, job, READ_LATEST, jobs_target(schedule->jobs, job));
    return false;
}

// Reads the latest outcomes of the offline nodes of a job that runs on every node, because they may be older
// than what was loaded at the start. Looks for such nodes after each change of the membership, and once a
// minute.
static void recall_offline_nodes(struct schedule *schedule, struct job *job)
{
    const struct self *self = schedule->self;
    const struct health *health = &schedule->sources->health;
    const int64_t booted_ms = self->wall_ms - (int64_t)(self->now_ms - self->booted_ms);
    if (!job->row || !job->spec.is_per_node || health->view_ms == self->now_ms ||
        (jobs_health(job)->recall_ms > health->view_ms &&
         self->now_ms - jobs_health(job)->recall_ms < HEALTH_REPEAT_MS))
        return;
    if (job->evidence.replica_ms && !jobs_health(job)->has_run_record) {
        if (health->query_count >= HEALTH_QUERY_COUNT_MAX)
            return;
        edit(job)->has_run_record = true;
        recall(schedule, job, READ_OFFLINE_LATEST, row_record_page(0));
        return; // its nodes are next
    }
    for (const struct directory_node *node = NULL; (node = directory_next(&self->directory, node));) {
        const struct job_node_outcomes *known = outcomes_find_node(job, &node->id);
        if ((known && (known->is_recalled || known->good_ms > booted_ms)) ||
            !((known && known->owed[1].at_ms) || health_is_node_offline(schedule, job, node)))
            continue;
        if (!job->evidence.replica_ms)
            break;
        if (health->query_count >= HEALTH_QUERY_COUNT_MAX)
            return;
        outcomes_set_recalled(job, &node->id);
        recall(schedule, job, READ_OFFLINE_LATEST, node->id);
    }
    edit(job)->recall_ms = self->now_ms;
}

// Returns true if the job is due for a check in this tick. A check may decode the definition or rank the
// nodes, which is too slow to do for every job in every second.
static bool needs_check(const struct schedule *schedule, const struct job *job)
{
    const struct job_health *own = jobs_health(job);
    const struct job_outcomes *outcomes = outcomes_of(job);
    const bool has_turn = (job->index + schedule->self->now_ms / 1000) % CHECK_INTERVAL_S == 0;
    if (schedule->sources->health.is_repeating || own->is_unreported ||
        (own->open_ms && MAX_OF(outcomes->good_ms, outcomes->served_ms) >= own->open_ms &&
         own->state != HEALTH_PROBLEM))
        return true;
    if (!backlog_is_responsible(job))
        return has_turn && (own->state != HEALTH_UNKNOWN || job->pending.count || job->run_count);
    return has_turn || own->bad_ms != MAX_OF(outcomes->failure.due_ms, outcomes->outage.due_ms);
}

// Compares the job's health with the last report, and sets `is_unreported` if the channels need to know.
static void note_changes(const struct schedule *schedule, struct job *job,
                         const struct health_summary *summary)
{
    struct job_health *own = edit(job);
    const int64_t bad_ms = MAX_OF(outcomes_of(job)->failure.due_ms, outcomes_of(job)->outage.due_ms);
    const bool is_bad = health_is_bad(summary->state) && summary->since_ms,
               was_bad = health_is_bad(own->state);
    const int64_t release_ms = job->rollout ? stamp_wall_ms(job->rollout->current.release) : 0;
    const bool is_resolved =
        own->open_ms && !is_bad &&
        (summary->state == HEALTH_UNKNOWN || MAX_OF(summary->good_ms, summary->since_ms) >= own->open_ms);
    if (is_bad && !was_bad && !own->is_unreported && summary->state == HEALTH_FAILED &&
        summary->status == LEDGER_MISSED)
        own->wait_s = MISSED_WAIT_S;
    if (summary->state == HEALTH_UNKNOWN)
        own->is_unreported |= own->state != HEALTH_UNKNOWN; // withdraw the last report
    else if (is_bad)
        own->is_unreported |= summary->state != own->state || summary->status != own->status ||
                              !own->open_ms || (own->open_ms < release_ms && release_ms <= summary->since_ms);
    else // a new owner also reports an earlier failure, in case its predecessor did not report the recovery
        own->is_unreported |= was_bad || is_resolved ||
                              (summary->bad_ms && (bad_ms != own->bad_ms || own->state == HEALTH_UNKNOWN));
    own->bad_ms = bad_ms;
    own->open_ms = is_bad ? summary->since_ms : is_resolved ? 0 : own->open_ms;
    own->problem_ms = summary->state != HEALTH_PROBLEM ? 0
                      : own->problem_ms                ? own->problem_ms
                                                       : schedule->self->wall_ms;
}

// Sets `is_unreported` if the peers of this worker need to know of a change for `status`, which shows more
// than alerts do: retries, and problems that have affected no run yet.
static void note_detail(struct job *job, const struct health_check *check)
{
    const struct health_summary *summary = &check->summary;
    const uint32_t detail =
        health_is_bad(summary->state) || summary->retry_ms
            ? ((uint32_t)summary->retry_ms + reason_code(check->problem.packed)) << 4 | summary->state
            : 0;
    edit(job)->is_unreported |= detail != jobs_health(job)->detail;
    edit(job)->detail = detail;
}

// Returns true if an unchanged report is sent again. An attached worker repeats a recovery only for as long
// as a peer may still hold the failure, or may be new.
static bool is_repeated(const struct schedule *schedule, const struct job *job,
                        const struct health_summary *summary)
{
    const struct health *health = &schedule->sources->health;
    const struct job_health *own = jobs_health(job);
    const uint64_t now_ms = schedule->self->now_ms;
    if (!health->is_repeating || summary->state == HEALTH_UNKNOWN)
        return false;
    const bool is_recent = own->open_ms || summary->bad_ms > schedule->self->wall_ms - ALERT_FRESH_MS;
    if (!health->is_attached)
        return is_recent;
    return own->detail || (own->changed_ms && now_ms - own->changed_ms < HEALTH_KEEP_MS) ||
           (is_recent && now_ms - health->recipients_ms < HEALTH_KEEP_MS);
}

static bool can_report(const struct schedule *schedule, const struct job *job)
{
    const uint64_t old_ms = outcomes_of(job)->old_failure_ms;
    return job->row && !job->spec.is_paused && (jobs_health(job)->is_read || !backlog_is_responsible(job)) &&
           !jobs_health(job)->wait_s && (!old_ms || schedule->self->now_ms - old_ms >= OLD_WAIT_MS) &&
           worker_may_speak(schedule->jobs, &schedule->self->id, MESSAGE_HEALTH, job->name);
}

void health_report_tick_job(struct schedule *schedule, struct job *job)
{
    struct health *health = &schedule->sources->health;
    struct health_check check;
    if (jobs_health(job)->wait_s)
        edit(job)->wait_s--;
    // Skip records may have pushed a failure out of the history that was loaded at the start.
    if (outcomes_of(job)->last.status == LEDGER_SKIPPED && !outcomes_of(job)->good_ms && is_responsible(job))
        (void)health_report_load(schedule, job);
    recall_offline_nodes(schedule, job);
    if (job->spec.is_paused &&
        jobs_health(job)->detail) // the report will expire, so send it again after the pause
        edit(job)->detail = 0;
    if (!health_has_audience(health) || !job->row || job->spec.is_paused)
        return;
    if (backlog_is_responsible(job))
        read_disk(schedule, job);
    if (!needs_check(schedule, job))
        return;
    health_check_job(schedule, job, HEALTH_FOR_ALERTS, &check);
    if (!backlog_is_responsible(job) && check.summary.state == HEALTH_FAILED &&
        check.summary.bad_ms > schedule->self->wall_ms - OVERDUE_REPLICA_MS)
        check.summary.state = HEALTH_UNKNOWN; // leave a new failure to the owner
    note_changes(schedule, job, &check.summary);
    if (health->is_attached)
        note_detail(job, &check);
    struct job_health *own = edit(job);
    if (!can_report(schedule, job) || !(own->is_unreported || is_repeated(schedule, job, &check.summary)))
        return;
    if (own->is_unreported)
        own->changed_ms = schedule->self->now_ms;
    own->is_unreported = false;
    own->state =
        check.summary.since_ms || !health_is_bad(check.summary.state) ? check.summary.state : HEALTH_OK;
    own->status = check.summary.status;
    struct message_health *report = APPEND(health->unsent, health->unsent_count, health->unsent_capacity);
    *report = health_check_message(job, &check.summary);
    report->problem = base_copy_text(health->is_attached ? check.problem.packed : "");
    health->sent_ms = schedule->self->now_ms;
    if (health->is_attached)
        add_replicas(schedule, job);
}

// Sends the first queued reports in datagrams as well, one each, since no link may ever open.
static void send_datagrams(struct schedule *schedule, const struct node_id *to)
{
    const struct health *health = &schedule->sources->health;
    for (size_t i = 0; i < MIN_OF(health->unsent_count, (size_t)DATAGRAM_COUNT_MAX); i++) {
        CLEANUP(buffer_deinit) struct buffer body = {0};
        struct message_health report = health->unsent[i];
        if (strlen(report.problem) > DATAGRAM_PROBLEM_SIZE)
            report.problem = "";
        (void)message_health_encode(&report, 1, &body);
        gossip_send_to(schedule->fleet->gossip, to, FLEET_CLASS_HEALTH, buffer_view(&body));
    }
}

void health_report_send(struct schedule *schedule)
{
    struct health *health = &schedule->sources->health;
    for (size_t i = 0; i < health->recipient_count; i++) {
        const struct node_id *to = &health->recipients[i];
        if (health->unsent_count && !is_self(schedule, to) && !links_is_open(schedule->net, to))
            send_datagrams(schedule, to);
        send_to(schedule, to, MESSAGE_HEALTH,
                &(struct message_health_list){health->unsent, health->unsent_count});
    }
    health_clear_unsent(health);
}

// --- requesting and receiving reports ---

void health_report_request(struct schedule *schedule, const struct job *job)
{
    struct message_health wanted = health_check_message(job, &(struct health_summary){0});
    struct owner_rank rank;
    owner_rank(schedule->jobs, job, NULL, 0, &rank);
    if (rank.count)
        send_to(schedule, &rank.nodes[0], MESSAGE_HEALTH_WANT, &(struct message_health_list){&wanted, 1});
}

// Replies to a peer that asked for the health of some jobs. The reports overwrite the items of the request's
// `list`.
static void reply_reports(struct schedule *schedule, const struct node_id *to,
                          struct message_health_list *list)
{
    size_t count = 0;
    for (size_t i = 0; i < list->count; i++) {
        const struct job *job = jobs_find(schedule->jobs, list->items[i].job);
        struct health_check check;
        if (!job || !is_responsible(job) || !can_report(schedule, job))
            continue;
        health_check_job(schedule, job, HEALTH_FOR_ALERTS, &check);
        list->items[count++] = health_check_message(job, &check.summary);
    }
    list->count = count;
    send_to(schedule, to, MESSAGE_HEALTH, list);
}

bool health_report_received(struct schedule *schedule, const struct node_id *from, enum message_type type,
                            struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_health_list list = {0};
    struct node_id worker;
    const struct node_id *origin = type == MESSAGE_HEALTH_FORWARDED ? &worker : from;
    if (type == MESSAGE_HEALTH_FORWARDED ? message_forwarded_health_decode(body, &arena, &worker, &list)
                                         : message_health_decode(body, &arena, &list))
        return false;
    const bool is_of_worker = fleet_is_attached(schedule->fleet, origin);
    if (type == MESSAGE_HEALTH_WANT) {
        reply_reports(schedule, from, &list);
        return true;
    }
    for (size_t i = 0; i < list.count; i++) {
        const struct message_health *report = &list.items[i];
        const bool is_heard =
            type == MESSAGE_HEALTH
                ? worker_is_heard(schedule->jobs, origin, MESSAGE_HEALTH, report->job)
                : is_of_worker && worker_may_speak(schedule->jobs, origin, MESSAGE_HEALTH, report->job);
        if (is_heard)
            health_receive(schedule->sources, origin, report);
        if (is_heard && is_of_worker && type == MESSAGE_HEALTH)
            forward(schedule, origin, report);
    }
    return true;
}

bool health_report_is_settled(const struct schedule *schedule, const struct job *job)
{
    const struct job_health *own = jobs_health(job);
    if (!health_has_audience(&schedule->sources->health))
        return true;
    if (own->is_unreported || own->open_ms || own->problem_ms || own->detail || health_is_bad(own->state))
        return false;
    return backlog_is_responsible(job) ? own->is_read : own->state == HEALTH_UNKNOWN;
}

uint64_t health_report_rest_ms(const struct schedule *schedule, const struct job *job)
{
    const struct health *health = &schedule->sources->health;
    if (jobs_health(job)->wait_s || health->query_count >= HEALTH_QUERY_COUNT_MAX)
        return 0;
    if (!health_has_audience(health))
        return UINT64_MAX;
    const uint64_t period_ms = CHECK_INTERVAL_S * UINT64_C(1000);
    return jobs_health(job)->is_unreported
               ? 0
               : period_ms - 1 - (job->index * UINT64_C(1000) + schedule->self->now_ms) % period_ms;
}
