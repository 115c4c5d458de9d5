#include "node/core/requests/api/status_problems.h"

#include "crdt/authority_log.h"
#include "crdt/directory_node.h"
#include "crdt/node_directory.h"
#include "crdt/permission_check.h"
#include "crdt/root_keys.h"
#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/membership/join_sessions.h"
#include "node/core/fleet/membership/voter_view.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/discovery.h"
#include "node/core/fleet/transport/net.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/causes/backlog_share.h"
#include "node/core/jobs/causes/pinned_share.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/content/data_problems.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/job/signer_check.h"
#include "node/core/jobs/replication/ledger.h"
#include "node/core/requests/api/api.h"
#include "node/core/requests/api/job_problems.h"
#include "node/core/requests/api/storage_problems.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/scheduler/vote_wait.h"
#include "node/core/scheduling/triggers/interval_fill_in.h"
#include "proto/base/address.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/base/version.h"
#include "proto/record/member_records.h"
#include "proto/record/transient_job.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    UNKNOWN_JOBS_SIZE = NAME_JOB_SIZE,        // room for the names of the jobs of a node that did not answer
    EXPIRY_WARNING_MS = 3 * 24 * 3600 * 1000, // warn this long before an operator's grant expires
    // A cursor may be this far ahead of a correct clock, because one claim can cover 10 s of due times
    CURSOR_AHEAD_MS = 15000,
    EXPEL_ADVICE_MS = 3600 * 1000, // expelling cannot be undone, so it is not suggested for a shorter outage
};

static const char *release_of(const char *version)
{
    return version[0] ? version : "unknown";
}

// Reports the time zones that jobs use and for which another node has other rules (job/zone_agreement.h).
static void compare_zone_data(const struct api *api, struct problem_list *found)
{
    const struct zones *zones = &api->self->zones;
    for (size_t i = 0; i < zones->count; i++) {
        const struct zones_agreement *agreement = &zones->items[i].agreement;
        const struct members_node *node = gossip_find(api->fleet->gossip, &agreement->other);
        if (node)
            problem_add(found, problem_about_node(api, &node->id),
                        reason_make(REASON_FINDING_ZONE_DATA_DIFFERS, zones->items[i].name,
                                    fleet_node_name(api->fleet, &node->id), release_of(zones->version),
                                    release_of(node->zone_data),
                                    fleet_node_name(api->fleet, &agreement->counting)));
    }
}

// Reports online nodes that have the same name. A job that selects a node by that name could run on either
// one.
static void compare_names(const struct api *api, struct problem_list *found)
{
    const struct directory *directory = &api->self->directory;
    char id[2 * NODE_ID_SIZE + 1];
    for (const struct directory_node *node = NULL; (node = directory_next(directory, node));) {
        if (!fleet_is_counted(api->fleet, &node->id))
            continue;
        const struct directory_node *next = directory_next_named(directory, node->name, node);
        while (next && !fleet_is_counted(api->fleet, &next->id))
            next = directory_next_named(directory, node->name, next);
        if (!next)
            continue;
        const struct directory_node *loser = node->has_lost_name ? node : next;
        hex_encode(loser->id.b, NODE_ID_SIZE, id);
        id[8] = 0;
        if (!loser->has_restricted_invite)
            problem_add(found, problem_about(CONTROL_OF_NODE, loser->name),
                        reason_make(REASON_FINDING_DUPLICATE_NAME, loser->name, id));
    }
}

static int compare_use(const void *left, const void *right)
{
    const struct directory_node *const *a = left, *const *b = right;
    const struct admission *one = &(*a)->admission->body.admission, *other = &(*b)->admission->body.admission;
    int order = memcmp(&one->invite, &other->invite, sizeof one->invite);
    return order ? order : ORDER_OF(one->use, other->use);
}

// Reports admissions that honest nodes do not sign: with a second runner key, for a name that a restricted
// key may not take, or for a use of an invite that another node has consumed. The nodes need not be online.
static void check_admissions(const struct api *api, struct problem_list *found)
{
    const struct directory_node **nodes = NULL;
    size_t count = 0, capacity = 0;
    char id[2 * NODE_ID_SIZE + 1];
    for (const struct directory_node *node = NULL; (node = directory_next(&api->self->directory, node));) {
        if (!node->admission || node->is_revoked)
            continue;
        if (node->shares_use)
            *APPEND(nodes, count, capacity) = node;
        if (node->has_runner_conflict)
            problem_add(found, problem_about(CONTROL_OF_NODE, node->name),
                        reason_make(REASON_FINDING_RUNNER_KEY_CONFLICT, node->name));
        if (!node->has_restricted_invite || !node->has_lost_name)
            continue;
        hex_encode(node->id.b, NODE_ID_SIZE, id);
        id[8] = 0;
        problem_add(found, problem_about(CONTROL_OF_NODE, node->name),
                    reason_make(REASON_FINDING_NAME_CONTESTED, node->name, id));
    }
    if (count)
        qsort(nodes, count, sizeof(const struct directory_node *), compare_use);
    for (size_t i = 1; i < count; i++) {
        if (compare_use(&nodes[i - 1], &nodes[i]) != 0)
            continue;
        const char *inviter = fleet_node_name(api->fleet, &nodes[i]->admission->signer);
        problem_add(found, problem_about(CONTROL_OF_NODE, inviter),
                    reason_make(REASON_FINDING_INVITE_REUSED, inviter, nodes[i - 1]->name, nodes[i]->name));
    }
    free(nodes);
}

// Orders admissions by their token, and then by their node.
static int compare_token(const void *left, const void *right)
{
    const struct directory_record *const *a = left, *const *b = right;
    const struct invite *one = &(*a)->invite->body.invite, *other = &(*b)->invite->body.invite;
    int order = memcmp(&one->token_key, &other->token_key, sizeof one->token_key);
    if (!order)
        order = memcmp(&(*a)->invite->signer, &(*b)->invite->signer, sizeof(struct node_id));
    if (!order)
        order = ORDER_OF(one->uses, other->uses);
    return order ? order : memcmp(&(*a)->subject, &(*b)->subject, sizeof(struct node_id));
}

// Reports tokens whose peers together admitted too many nodes, which a partition makes possible.
static void check_tokens(const struct api *api, struct problem_list *found)
{
    const struct directory_record **admissions = NULL;
    size_t count = 0, capacity = 0;
    for (const struct directory_node *node = NULL; (node = directory_next(&api->self->directory, node));)
        for (const struct directory_record *record = node->records; record && record->invite;
             record = record->next)
            if (!node->is_revoked && !node->shares_use && record->invite->body.invite.uses > 1)
                *APPEND(admissions, count, capacity) = record;
    if (count)
        qsort(admissions, count, sizeof(const struct directory_record *), compare_token);
    for (size_t i = 0; i < count;) {
        const struct directory_record *last = admissions[i];
        uint32_t node_count = 1;
        while (++i < count && directory_record_is_sibling(admissions[i]->invite, last->invite)) {
            node_count += !node_id_equal(&admissions[i]->subject, &admissions[i - 1]->subject);
            if (admissions[i]->body.admission.at_ms > last->body.admission.at_ms)
                last = admissions[i];
        }
        const char *name = last->body.admission.name;
        if (node_count > last->invite->body.invite.uses &&
            !invite_tokens_is_revoked(&api->self->directory.tokens, last->invite))
            problem_add(found, problem_about(CONTROL_OF_NODE, name),
                        reason_make(REASON_FINDING_TOKEN_OVERUSED, name));
    }
    free(admissions);
}

static void find_clones(const struct api *api, struct problem_list *found)
{
    const struct members *members = gossip_members(api->fleet->gossip);
    char address[ADDRESS_TEXT_SIZE];
    for (size_t i = 0; i < members->all_count; i++) {
        if (!members->all[i]->clone.ip_size || !members_is_live(members->all[i]))
            continue;
        const char *name = fleet_node_name(api->fleet, &members->all[i]->id);
        address_print(&members->all[i]->clone, address);
        problem_add(found, problem_about(CONTROL_OF_CLONE, name),
                    reason_make(REASON_FINDING_NODE_CLONED, name, address));
    }
}

// Warns that an operator's grant is about to expire, so that it can be renewed or the jobs signed with
// another key.
static void find_expiring(const struct api *api, const struct authority_log_operator *operator_,
                          struct problem_list *found)
{
    int64_t left_ms = operator_->grants[operator_->grant_count - 1].not_after_ms - api->self->wall_ms;
    size_t jobs = 0;
    if (left_ms < 0 || left_ms > EXPIRY_WARNING_MS)
        return;
    JOBS_FOR_EACH (k, api->jobs)
        jobs += api->jobs->items[k]->row && !transient_is_job(api->jobs->items[k]->name) &&
                node_id_equal(&api->jobs->items[k]->spec.signer, &operator_->id);
    if (jobs)
        problem_add(found, problem_about(CONTROL_OF_OPERATOR, operator_->name),
                    reason_make(REASON_FINDING_KEY_EXPIRING, operator_->name, left_ms / 60000 * 60000, jobs));
}

// Reports operator keys that have expired, are about to expire or are not valid yet. An expired key is
// reported until it is revoked, because until then its holder could sign backdated records, which nodes
// cannot tell from delayed ones.
static void find_key_problems(const struct api *api, struct problem_list *found)
{
    const struct authority_log *log = &api->self->authority;
    for (size_t i = 0; clock_is_sure(api->self) && i < log->operator_count; i++) {
        const struct authority_log_operator *operator_ = &log->operators[i];
        if (operator_->is_revoked)
            continue;
        if (permission_is_postdated(log, &operator_->id, api->self->wall_ms))
            problem_add(found, problem_about(CONTROL_OF_OPERATOR, operator_->name),
                        reason_make(REASON_FINDING_KEY_POSTDATED, operator_->name));
        else if (permission_has_expired(log, &operator_->id, api->self->wall_ms))
            problem_add(found, problem_about(CONTROL_OF_OPERATOR, operator_->name),
                        reason_make(REASON_FINDING_KEY_EXPIRED, operator_->name));
        find_expiring(api, operator_, found);
    }
}

// Reports a problem and returns true if this node was expelled from the fleet, or is inactive because it is a
// clone of another node. No other problem matters in that case. Also reports a node that lost its admission.
static bool find_excluded(const struct api *api, struct problem_list *found)
{
    char address[ADDRESS_TEXT_SIZE];
    if (api->self->is_expelled)
        problem_add(found, problem_about_node(api, &api->self->id), reason_make(REASON_FINDING_EXPELLED));
    else if (api->fleet->clone.is_passive) {
        address_print(&api->fleet->clone.address, address);
        problem_add(
            found, problem_about(CONTROL_OF_CLONE, fleet_node_name(api->fleet, &api->self->id)),
            reason_make(REASON_FINDING_IS_CLONE, fleet_node_name(api->fleet, &api->self->id), address));
    }
    if (!directory_find(&api->self->directory, &api->self->id))
        problem_add(found, problem_about_node(api, &api->self->id), reason_make(REASON_FINDING_NOT_MEMBER));
    return fleet_is_out(api->fleet);
}

// Reports dead nodes. Nodes that left deliberately or may sleep are not a problem.
static void find_dead(const struct api *api, struct problem_list *found)
{
    const struct members *members = gossip_members(api->fleet->gossip);
    for (size_t i = 0; i < members->all_count; i++) {
        const struct members_node *node = members->all[i];
        if (fleet_state_of(api->fleet, &node->id) != FLEET_DEAD || fleet_may_sleep(api->fleet, &node->id))
            continue;
        const char *name = fleet_node_name(api->fleet, &node->id);
        const uint64_t silent_ms = fleet_silent_ms(api->fleet, &node->id);
        const enum reason_code code =
            silent_ms < EXPEL_ADVICE_MS ? REASON_FINDING_NODE_OFFLINE : REASON_FINDING_NODE_LONG_OFFLINE;
        problem_add(found, problem_about(CONTROL_OF_NODE, name),
                    reason_make(code, name, silent_ms / 1000 * 1000));
    }
}

// Returns the fault that another node announces about itself, or REASON_NONE. Running `katydid status` on
// that node shows the details.
static enum reason_code degradation_of(const struct members_node *node)
{
    if (node->storage)
        return node->storage == MEMBER_STORAGE_FULL ? REASON_FINDING_NODE_DISK_FULL
                                                    : REASON_FINDING_NODE_DISK_FAILED;
    if (!node->slots)
        return REASON_FINDING_NODE_RUNNER_FAILED;
    return node->clock_trusted ? REASON_NONE : REASON_FINDING_NODE_CLOCK_UNTRUSTED;
}

static void find_degraded(const struct api *api, struct problem_list *found)
{
    const struct members *members = gossip_members(api->fleet->gossip);
    for (size_t i = 0; i < members->all_count; i++) {
        const struct members_node *node = members->all[i];
        bool is_live_peer = !members_is_self(members, node) && members_is_live(node) && node->record.size;
        if (is_live_peer && degradation_of(node))
            problem_add(found, problem_about_node(api, &node->id),
                        reason_make(degradation_of(node), fleet_node_name(api->fleet, &node->id)));
        if (stall_of(api->fleet, &node->id) && members_is_live(node))
            problem_add(found, problem_about_node(api, &node->id),
                        reason_make(REASON_FINDING_NODE_STALLED, fleet_node_name(api->fleet, &node->id),
                                    stall_explain(stall_of(api->fleet, &node->id)).packed));
    }
}

static void find_data_problems(const struct api *api, struct problem_list *found)
{
    const struct members *members = gossip_members(api->fleet->gossip);
    for (size_t i = 0; i < members->all_count; i++)
        for (enum data_problem kind = 0; kind < DATA_PROBLEM_COUNT && members_is_live(members->all[i]);
             kind++) {
            const struct reason finding =
                data_problems_find(&api->ledger->contents, &members->all[i]->id, kind);
            if (finding.packed[0])
                problem_add(found, problem_about_node(api, &members->all[i]->id), finding);
        }
}

// Reports nodes that are online but have not answered our request to take over a job in time.
static void find_silent(const struct api *api, struct problem_list *found)
{
    JOBS_FOR_EACH_ACTIVE (i, api->jobs) {
        const struct job *job = api->jobs->items[i];
        for (size_t k = 0; k < jobs_takeover(job)->peer_count; k++) {
            const struct job_takeover_peer *peer = &jobs_takeover(job)->peers[k];
            if (peer->is_overdue && !peer->answered && !fleet_is_offline(api->fleet, &peer->id))
                problem_add(
                    found, problem_about_node(api, &peer->id),
                    reason_make(REASON_FINDING_TAKEOVER_BLOCKED, fleet_node_name(api->fleet, &peer->id)));
        }
    }
}

// Reports the nodes whose records are ignored, each with the job of its latest one.
static void find_ignored(const struct api *api, struct problem_list *found)
{
    const struct held_records *held = &api->ingest->held;
    AUTO_FREE struct node_id *signers = base_alloc(held->count + 1, sizeof *signers);
    size_t count = 0;
    for (size_t i = held->count; i-- > 0;) {
        const struct held_row *item = &held->items[i];
        if (!held_is_reported(item, api->self) || node_id_is_among(&item->signer, signers, count))
            continue;
        signers[count++] = item->signer;
        problem_add(found, problem_about_node(api, &item->signer),
                    reason_make(REASON_FINDING_RECORDS_IGNORED, fleet_node_name(api->fleet, &item->signer),
                                item->job));
    }
}

static bool is_within(const struct api *api, uint64_t at_ms, uint64_t span_ms)
{
    return at_ms && api->self->now_ms - at_ms < span_ms;
}

// Reports a peer of 1.0 that has joined or returned after workers have attached.
static void find_old_peer(const struct api *api, struct problem_list *found)
{
    const struct members *members = gossip_members(api->fleet->gossip);
    const struct directory_node *peer =
        members->all_count > members->count ? fleet_find_old_peer(api->fleet) : NULL;
    if (peer)
        problem_add(found, problem_about_node(api, &peer->id),
                    reason_make(REASON_FINDING_OLD_PEER, peer->name));
}

static void find_unfetched_changes(const struct api *api, struct problem_list *found)
{
    const struct node_id *peer = audit_log_find_silent(&api->ledger->audit);
    if (peer)
        problem_add(found, problem_about_node(api, peer),
                    reason_make(REASON_FINDING_CHANGES_NOT_FETCHED, fleet_node_name(api->fleet, peer)));
}

static void find_refused_workers(const struct api *api, struct problem_list *found)
{
    for (size_t i = 0; i < api->fleet->refusals.count; i++) {
        const struct worker_refusal *entry = &api->fleet->refusals.items[i];
        const struct control_problem subject = problem_about_node(api, &entry->node);
        const char *name = fleet_node_name(api->fleet, &entry->node);
        const struct directory_node *node = directory_find(&api->self->directory, &entry->node);
        if (!node || node->is_revoked || !node->is_worker)
            continue;
        const bool may_be_unaware =
            directory_node_may_admit(node) && entry->refused_ms - entry->first_ms < WORKER_NEW_ROLE_MS;
        if (is_within(api, entry->refused_ms, WORKER_REPORT_MS) && !may_be_unaware)
            problem_add(found, subject, reason_make(REASON_FINDING_WORKER_REFUSED, name, entry->kind));
        else if (is_within(api, entry->job_ms, WORKER_REPORT_MS) &&
                 !is_within(api, entry->job_ms, HELD_REPORT_MS) &&
                 signer_check_executor(api->jobs, entry->job, &entry->node) == SIGNER_REFUSED)
            problem_add(found, subject, reason_make(REASON_FINDING_RECORDS_IGNORED, name, entry->job));
        if (is_within(api, entry->throttled_ms, WORKER_THROTTLED_MS))
            problem_add(found, subject, reason_make(REASON_FINDING_WORKER_THROTTLED, name));
        const struct authority_log_operator *key =
            authority_log_find_operator(&api->self->authority, &entry->full_key);
        if (key && is_within(api, entry->full_ms, WORKER_THROTTLED_MS))
            problem_add(found, subject, reason_make(REASON_FINDING_UPLOAD_WAITS, name, key->name));
    }
}

static void report_key(const struct api *api, const struct share_table *table, const struct node_id *key,
                       struct problem_list *found)
{
    const struct authority_log_operator *holder = authority_log_find_operator(&api->self->authority, key);
    if (holder)
        problem_add(found, problem_about(CONTROL_OF_OPERATOR, holder->name),
                    share_explain(table, "key", holder->name));
}

static void find_full_inboxes(const struct deliveries *deliveries, struct problem_list *found)
{
    static const struct share_table DISK = {
        .name = "the disk for waiting requests",
        .remedy = "let the job catch up, `katydid cancel` them, or raise `agent --store-size`"};
    for (size_t i = 0; i < deliveries->count; i++) {
        const struct inbox *inbox = deliveries->items[i];
        if (inbox->id.source != INBOX_STREAM && inbox->held.count && inbox_job(inbox) &&
            inbox_used_bytes(inbox) >= inbox_share_bytes(inbox))
            problem_add(found, problem_about(CONTROL_OF_JOB, inbox->id.job),
                        share_explain(&DISK, "webhook", name_short_job(inbox->id.job)));
    }
}

static void find_full_keys(const struct api *api, struct problem_list *found)
{
    const struct table_shares *jobs = &api->self->table.shares;
    const struct share_accounts *nodes = &api->self->directory.shares;
    const struct backlogs *backlogs = &api->ingest->schedule->backlogs;
    const struct share_table *table;
    JOBS_FOR_EACH (i, backlogs->jobs) {
        const struct job *job = backlogs->jobs->items[i];
        if (job->row && (pinned_share_skips(backlogs, job) ||
                         backlog_share_reaches(backlogs, job, BACKLOG_SHARE_USED_UP)))
            problem_add(found, problem_about(CONTROL_OF_JOB, job->name),
                        share_explain(&SHARE_BACKLOG, "job", job->name));
    }
    for (size_t i = 0; i < api->self->authority.operator_count; i++) {
        const struct authority_log_operator *key = &api->self->authority.operators[i];
        if (!key->is_revoked && pinned_share_names_key(backlogs, &key->id))
            report_key(api, &SHARE_BACKLOG, &key->id, found);
        if (!key->is_revoked && audit_queue_refuses_work(&api->ingest->audit_queue, &key->id))
            report_key(api, &SHARE_AUDIT_QUEUE, &key->id, found);
    }
    for (size_t i = 0; i < jobs->live.count; i++)
        if ((table = table_shares_find_used_up(jobs, &api->self->authority, &jobs->live.items[i].owner.id)))
            report_key(api, table, &jobs->live.items[i].owner.id, found);
        else if (inquiry_has_skipped(api->self, &jobs->live.items[i].owner.id))
            report_key(api, &SHARE_WAITING, &jobs->live.items[i].owner.id, found);
    for (size_t i = 0; i < nodes->count; i++)
        if (share_is_used_up(nodes, &nodes->items[i].owner.id, SHARE_DIRECTORY.budget))
            report_key(api, &SHARE_DIRECTORY, &nodes->items[i].owner.id, found);
    for (size_t i = 0; i < EVENT_FULL_KEY_COUNT_MAX; i++) {
        const struct event_full_key *full = &api->self->store_space.full_keys[i];
        const struct authority_log_operator *holder =
            authority_log_find_operator(&api->self->authority, &full->key);
        if (holder && !holder->is_revoked)
            problem_add(found, problem_about(CONTROL_OF_OPERATOR, holder->name),
                        full->urgency_min ? share_explain(&SHARE_AUDIT, "key", holder->name)
                                          : reason_make(REASON_FINDING_AUDIT_FILLING, holder->name));
    }
}

static void find_slowed_senders(const struct api *api, struct problem_list *found)
{
    const struct time_shares *shares = &api->self->time_shares;
    for (size_t i = 0; i < shares->count; i++) {
        const struct node_id *id = &shares->accounts[i].sender;
        if (!time_share_is_used_up(api->self, &shares->accounts[i]))
            continue;
        if (directory_find(&api->self->directory, id))
            problem_add(found, problem_about_node(api, id),
                        share_explain(&SHARE_TIME, "worker", fleet_node_name(api->fleet, id)));
        else
            report_key(api, &SHARE_TIME, id, found);
    }
}

static void report_sender(const struct api *api, const struct event_set_item *event,
                          struct problem_list *found)
{
    if (!event->is_from_node)
        report_key(api, &SHARE_EVENTS, &event->signer, found);
    else
        problem_add(found, problem_about(CONTROL_OF_JOB, event->name),
                    share_explain(&SHARE_EVENTS, "webhook", name_short_job(event->name)));
}

// Reports the owners that have used up their share of a replicated table. A share of one node's resources
// shows as a problem of the job that was refused.
static void find_full_shares(const struct api *api, struct problem_list *found)
{
    const struct event_set *events = &api->self->events;
    find_full_keys(api, found);
    find_slowed_senders(api, found);
    find_full_inboxes(&api->ingest->sources->deliveries, found);
    for (size_t i = 0; i < events->shares.count; i++) {
        const struct share_owner *owner = &events->shares.items[i].owner;
        if (!event_set_is_used_up(events, owner))
            continue;
        if (directory_find(&api->self->directory, &owner->id))
            problem_add(found, problem_about_node(api, &owner->id),
                        share_explain(&SHARE_EVENTS, "node", fleet_node_name(api->fleet, &owner->id)));
        else
            report_sender(api, events->items[event_set_find_newest(events, &owner->id)], found);
    }
}

// Returns the finding for a node that did not answer, which names the first jobs that only it can report on.
static struct reason describe_unanswered(const struct api *api, const struct node_id *id)
{
    const struct owner_view *view = owner_view_get(api->jobs);
    const struct owner_view_node *owner = owner_view_find(view, id);
    char names[UNKNOWN_JOBS_SIZE] = "";
    size_t more = 0;
    JOBS_FOR_EACH (i, api->jobs) {
        const struct job *job = api->jobs->items[i];
        const char *name = name_short_job(job->name);
        if (!job->row || transient_is_job(name) ||
            !(job->spec.is_per_node ? jobs_runs_on(api->jobs, job, id)
                                    : owner && owner_is(api->jobs, job, owner)))
            continue;
        size_t used = strlen(names);
        if (!more && (!used || used + 2 + strlen(name) < sizeof names))
            snprintf(names + used, sizeof names - used, "%s%s", used ? ", " : "", name);
        else
            more++;
    }
    const char *node = fleet_node_name(api->fleet, id);
    return names[0] ? reason_make(REASON_FINDING_JOBS_UNKNOWN, node, names, more)
                    : reason_make(REASON_FINDING_NO_ANSWER, node);
}

// Reports nodes that are not known to be offline but did not answer the status query. Their jobs may be
// failing.
static void find_unanswered(const struct api *api, uint64_t since_ms, struct problem_list *found)
{
    for (size_t i = 0; i < api->net->peers.count; i++) {
        const struct peer_state *peer = api->net->peers.items[i];
        const struct node_id *id = &peer->datagram.id;
        if (!peer->silent_ms || peer->silent_ms < since_ms || fleet_may_sleep(api->fleet, id))
            continue;
        problem_add(found, problem_about_node(api, id),
                    found->problems->count < PROBLEMS_COUNT_MAX - 1
                        ? describe_unanswered(api, id)
                        : reason_make(REASON_FINDING_NO_ANSWER, fleet_node_name(api->fleet, id)));
    }
}

static void report_overload(const struct api *api, const struct node_id *id, uint8_t overload,
                            struct problem_list *found)
{
    if (overload & MESSAGE_LACKS_TIME)
        problem_add(found, problem_about_node(api, id),
                    reason_make(REASON_FINDING_OVERLOADED, fleet_node_name(api->fleet, id)));
    if (overload & MESSAGE_LACKS_SOCKETS)
        problem_add(found, problem_about_node(api, id),
                    reason_make(REASON_FINDING_SOCKETS_FULL, fleet_node_name(api->fleet, id)));
    if (overload & MESSAGE_LACKS_POLICY)
        problem_add(found, problem_about_node(api, id),
                    reason_make(REASON_FINDING_NODE_POLICY_INVALID, fleet_node_name(api->fleet, id)));
}

static void find_overloaded(const struct api *api, uint64_t since_ms, struct problem_list *found)
{
    report_overload(api, &api->self->id, socket_overload(api->net), found);
    for (size_t i = 0; i < api->net->peers.count; i++) {
        const struct peer_state *peer = api->net->peers.items[i];
        if (peer->overload_ms >= since_ms)
            report_overload(api, &peer->datagram.id, peer->overload, found);
    }
}

static void find_own(const struct api *api, struct problem_list *found)
{
    const struct control_problem own = problem_about_node(api, &api->self->id);
    if (api->self->storage == EVENT_STORAGE_FULL)
        problem_add(found, own,
                    reason_make(REASON_FINDING_DISK_FULL, api->self->store_space.needed_bytes / 1024));
    if (api->self->store_space.stuck_bytes / 2 > api->self->store_space.size_max_bytes) // shares allow less
        problem_add(found, own,
                    reason_make(REASON_FINDING_STORE_EXCEEDED, api->self->store_space.stuck_bytes / 1024));
    if (api->self->storage == EVENT_STORAGE_FAILED)
        problem_add(found, own, reason_make(REASON_FINDING_DISK_FAILED));
    if (api->self->is_ready && !api->self->slots)
        problem_add(found, own, reason_make(REASON_FINDING_RUNNER_FAILED));
    if (!clock_is_trusted(api->self))
        problem_add(found, own, reason_make(REASON_FINDING_CLOCK_UNTRUSTED, api->self->clock.reason));
    if (api->self->policy_problem.packed[0])
        problem_add(found, own, api->self->policy_problem);
    if (api->self->listeners.packed[0])
        problem_add(found, own, api->self->listeners);
    if (is_within(api, api->self->dropped_guest_ms, 3600 * 1000))
        problem_add(found, own, reason_make(REASON_FINDING_GUEST_DROPPED, api->self->dropped_guest));
    if (api->self->confined == MEMBER_CONFINED_NO)
        problem_add(found, own, reason_make(REASON_FINDING_UNCONFINED, api->self->confined_text));
    if (fleet_is_settled(api->fleet) && fleet_lacks_peer(api->fleet))
        problem_add(found, problem_about(CONTROL_OF_FLEET, ""), reason_make(REASON_NO_PEER_ONLINE));
    if (discovery_has_failed(api->net))
        problem_add(found, own, reason_make(REASON_FINDING_ISOLATED));
}

// Reports that the clock is repeating due times that already ran (triggers/interval_fill_in.h).
static void find_clock_behind(const struct api *api, struct problem_list *found)
{
    int64_t until_ms = 0;
    JOBS_FOR_EACH_ACTIVE (i, api->jobs) {
        const struct job *job = api->jobs->items[i];
        for (size_t k = 0; job->ownership.role == OWNER_STATE_OWNER && k < job->trigger_count; k++)
            until_ms = MAX_OF(until_ms, fill_in_until_ms(api->ingest->schedule, &job->triggers[k]));
    }
    if (until_ms > api->self->wall_ms + CURSOR_AHEAD_MS)
        problem_add(found, problem_about_node(api, &api->self->id),
                    reason_make(REASON_FINDING_CLOCK_WENT_BACK, until_ms));
}

static void check_voters(const struct api *api, struct problem_list *found)
{
    struct voter_view view;
    voter_view_get(api->fleet, &view);
    if (view.voters.available == view.voters.count || !vote_wait_has_jobs(api->jobs))
        return;
    const struct reason finding = voter_view_check(&view.voters);
    if (finding.packed[0])
        problem_add(found, problem_about(CONTROL_OF_FLEET, ""), finding);
    for (size_t i = 0; i < view.voters.count; i++)
        if (view.items[i].state >= CONTROL_VOTER_WORKER)
            problem_add(found, problem_about(CONTROL_OF_FLEET, ""),
                        reason_make(REASON_FINDING_VOTER_REMOVED, view.items[i].name));
}

static void find_authority_problems(const struct api *api, struct problem_list *found)
{
    const struct authority_log *log = &api->self->authority;
    const struct members *members = gossip_members(api->fleet->gossip);
    uint64_t void_count = 0;
    for (size_t i = 0; i < log->entry_count; i++)
        void_count += root_keys_is_unreviewed(log, log->entries[i]);
    if (log->has_fork)
        problem_add(found, problem_about(CONTROL_OF_FLEET, ""), reason_make(REASON_FINDING_AUTHORITY_FORK));
    if (log->has_rival)
        problem_add(found, problem_about(CONTROL_OF_FLEET, ""), reason_make(REASON_FINDING_AUTHORITY_RIVAL));
    if (void_count)
        problem_add(found, problem_about(CONTROL_OF_FLEET, ""),
                    reason_make(REASON_FINDING_AUTHORITY_VOID, void_count));
    for (size_t i = 0; i < members->all_count; i++) {
        const struct members_node *node = members->all[i];
        if (members_is_live(node) && node->version[0] &&
            version_rank(node->version) < version_rank(log->min_version))
            problem_add(found, problem_about_node(api, &node->id),
                        reason_make(REASON_FINDING_BELOW_MIN_VERSION, fleet_node_name(api->fleet, &node->id),
                                    node->version, log->min_version));
    }
}

static void find_lost_jobs(const struct api *api, struct problem_list *found)
{
    const struct refused_records *refused = &api->ingest->refused;
    if (fleet_is_attached(api->fleet, &api->self->id)) // the valid version may be outside the worker's view
        return;
    for (size_t i = 0; i < refused->job_count; i++) {
        char job[NAME_JOB_SIZE];
        name_join_job(refused->jobs[i].namespace_name, refused->jobs[i].name, job);
        if (refused_is_lost(api->self, &refused->jobs[i]))
            problem_add(found, problem_about(CONTROL_OF_FLEET, ""),
                        reason_make(REASON_FINDING_JOB_VOID, job));
    }
}

void problems_find(const struct api *api, const struct answer *status, struct problems *ret)
{
    struct problem_list found = {.api = api, .problems = ret};
    *ret = (struct problems){0};
    if (find_excluded(api, &found))
        return;
    find_own(api, &found);
    find_overloaded(api, status->asked_ms, &found);
    job_problems_find_quarantined(api, &found);
    storage_problems_find(api, &found);
    find_clock_behind(api, &found);
    check_voters(api, &found);
    find_dead(api, &found);
    find_unanswered(api, status->asked_ms, &found);
    find_degraded(api, &found);
    find_silent(api, &found);
    find_ignored(api, &found);
    find_old_peer(api, &found);
    find_unfetched_changes(api, &found);
    find_refused_workers(api, &found);
    find_full_shares(api, &found);
    find_data_problems(api, &found);
    find_key_problems(api, &found);
    compare_zone_data(api, &found);
    compare_names(api, &found);
    check_admissions(api, &found);
    check_tokens(api, &found);
    find_clones(api, &found);
    find_authority_problems(api, &found);
    // Job problems come last, because there may be thousands and they would crowd out the others.
    find_lost_jobs(api, &found);
    job_problems_find(api, status->health_query, &found);
    for (size_t at = 0; at < status->batch_findings.size;) {
        const char *batch = (const char *)status->batch_findings.data + at, *text = batch + strlen(batch) + 1;
        struct reason finding = {0};
        reason_append(&finding, text);
        problem_add(&found, problem_about(CONTROL_OF_JOB, batch), finding);
        at += strlen(batch) + strlen(text) + 2;
    }
    problem_list_finish(&found);
}
