#include "node/core/requests/ingest/ingest.h"

#include "crdt/authority_log.h"
#include "crdt/directory_node.h"
#include "crdt/event_set.h"
#include "crdt/fair_share.h"
#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "crdt/node_directory.h"
#include "crdt/permission_check.h"
#include "crdt/table_job_merge.h"
#include "crdt/table_record.h"
#include "gossip/gossip.h"
#include "node/core/effect.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/runner_feed.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/net.h"
#include "node/core/fleet/transport/table_sync.h"
#include "node/core/jobs/causes/custom_events.h"
#include "node/core/jobs/causes/pinned_share.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/replication/ledger.h"
#include "node/core/jobs/run/ledger_flush.h"
#include "node/core/requests/ingest/audit_gate.h"
#include "node/core/requests/ingest/job_compile.h"
#include "node/core/requests/ingest/key_quarantine.h"
#include "node/core/requests/ingest/withdrawals.h"
#include "node/core/scheduling/ownership/takeover.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/core/scheduling/triggers/event_trigger.h"
#include "node/core/scheduling/triggers/manual_runs.h"
#include "node/core/scheduling/triggers/triggers.h"
#include "proto/base/arena.h"
#include "proto/peer/message.h"
#include "proto/record/signed_envelope.h"

// Returns true if records of this kind must be forwarded to the runner process as soon as they arrive.
// Another node's proof of membership need not be: runner_feed_node() sends it when the runner has to verify a
// record from that node.
static bool concerns_runner(uint8_t kind)
{
    return kind == ENVELOPE_AUTHORITY || kind == ENVELOPE_NODE || kind == ENVELOPE_DEFINITION ||
           kind == ENVELOPE_PAUSE || kind == ENVELOPE_DELETE || kind == ENVELOPE_RUN_REQUEST ||
           kind == ENVELOPE_SECRET || kind == ENVELOPE_OUTLINE;
}

// Returns true for the very first definition of a job, which is not forwarded to the runner until the runner
// asks for it. Thousands of new jobs may arrive together. The delay is safe because there is no older
// definition that an attacker could pass off as current.
static bool is_fetched_on_demand(const struct ingest *ingest, const struct envelope *envelope,
                                 const struct record_id *id)
{
    const struct table_record *record =
        envelope->kind == ENVELOPE_DEFINITION || envelope->kind == ENVELOPE_OUTLINE
            ? table_find_record(&ingest->self->table, id)
            : NULL;
    return record && record->incarnation == 1 && record->version == 1;
}

// Returns true for a pause that has arrived after its resume. The runner may have forgotten that resume.
static bool is_lifted_pause(const struct ingest *ingest, const struct envelope *envelope,
                            const struct record_id *id)
{
    const struct table_record *record =
        envelope->kind == ENVELOPE_PAUSE ? table_find_record(&ingest->self->table, id) : NULL;
    // A pause that has arrived before its job's definition is not live either
    return record && record->kind == TABLE_RECORD_PAUSE && !record->is_live && record->job->active &&
           record->incarnation == record->job->incarnation;
}

// Returns true if a node that lacks a record of this kind undoes no revocation, pause or deletion.
static bool is_dispensable(uint8_t kind)
{
    return kind == ENVELOPE_DEFINITION || kind == ENVELOPE_RUN_REQUEST || kind == ENVELOPE_EVENT;
}

// If the disk is full, definitions, run requests and events from a peer may be dropped, since that peer has
// stored them; the store sees to their audit entries. What an operator hands in here or at a worker has
// already taken effect and must be kept, so it is written to the reserved disk space. Further ones are then
// refused (api/api_put_records.c, audit_gate.h).
static enum effect_write_class write_class_of(const struct ingest *ingest, const struct envelope *envelope,
                                              enum ingest_origin origin)
{
    const bool is_only_copy =
        origin == INGEST_CLIENT ||
        (origin == INGEST_WORKER && authority_log_find_operator(&ingest->self->authority, &envelope->signer));
    return is_only_copy || !is_dispensable(envelope->kind) ? EFFECT_WRITE_MUST : EFFECT_WRITE_MAY;
}

static bool is_replicated(enum ingest_origin origin)
{
    return origin == INGEST_PEER || origin == INGEST_WORKER;
}

// Queues the record for writing to disk, and returns the ticket that identifies the write.
static uint64_t store_record(struct ingest *ingest, const struct envelope *envelope,
                             enum ingest_origin origin, const struct ingest_result *result)
{
    bool is_of_new_node =
        is_replicated(origin) && (envelope->kind == ENVELOPE_ADMISSION || envelope->kind == ENVELOPE_KEYS);
    const struct effect_write write = {.kind = EFFECT_WRITE_RECORD,
                                       .class = write_class_of(ingest, envelope, origin),
                                       .can_wait = is_of_new_node && fleet_is_starting(ingest->fleet),
                                       .is_foreign = origin != INGEST_CLIENT,
                                       .is_restricted =
                                           quarantine_applies_to(&ingest->self->authority, &envelope->signer),
                                       .record = result->id.hash,
                                       .stamp = result->stamp,
                                       .record_kind = envelope->kind,
                                       .signer = envelope->signer,
                                       .envelope = envelope->raw};
    return outbox_write(&ingest->self->outbox, &write);
}

static int refuse(struct ingest_result *result, const char *text)
{
    result->text = text;
    return INGEST_REFUSED;
}

static const struct public_key *find_key(const struct ingest *ingest, const struct envelope *envelope)
{
    const struct public_key *key = authority_log_find_key(&ingest->self->authority, &envelope->signer);
    const struct directory_node *node =
        key ? NULL : directory_find(&ingest->self->directory, &envelope->signer);
    return node ? &node->key : key;
}

// Returns the record id of an envelope whose signer is known.
static struct record_id ingest_id(const struct ingest *ingest, const struct envelope *envelope)
{
    const struct public_key *key = find_key(ingest, envelope);
    assert(key);
    return envelope_id(envelope, &ingest->self->fleet, key);
}

void ingest_reload(struct ingest *ingest, enum effect_level level, const char *cause)
{
    outbox_notice(&ingest->self->outbox, level, "%s; reloading all records", cause);
    ledger_flush(ingest->runs);
    outbox_restart(&ingest->self->outbox);
}

enum { RELOAD_DELAY_MS = 3000 }; // leaves time to answer the operator and to pass the checkpoint on

// Restarts the process after entries or node records were taken back. Every module treats revocations and
// expulsions as final, and the records that they had barred are only on disk.
static void reload(void *context, struct timeout *timer)
{
    (void)timer;
    ingest_reload(context, EFFECT_WARNING, "a root key has undone changes of keys or nodes");
}

// Counts the expulsions, and the demotions of peers.
static size_t count_removals(const struct directory *directory)
{
    size_t count = directory->expelled_count;
    for (const struct directory_node *node = NULL; (node = directory_next_peer(directory, node));)
        count += node->is_worker;
    return count;
}

static int add_authority(struct ingest *ingest, const struct envelope *envelope, struct ingest_result *result)
{
    uint64_t needed;
    const uint64_t rewind_count = ingest->self->authority.rewind_count;
    const size_t chain_count = ingest->self->authority.chain_count;
    int outcome = ingest->self->is_loaded
                      ? authority_log_add(&ingest->self->authority, envelope->raw, &needed)
                      : authority_log_restore(&ingest->self->authority, envelope->raw);
    if (outcome == AUTHORITY_LOG_KNOWN)
        return INGEST_KNOWN;
    if (outcome == AUTHORITY_LOG_GAP)
        return INGEST_SIGNER_UNKNOWN;
    if (outcome && outcome != AUTHORITY_LOG_FORK)
        return refuse(result, authority_log_outcome_text(outcome));
    result->id = ingest_id(ingest, envelope);
    result->changes_permissions = !authority_log_gained_only_part(&ingest->self->authority, chain_count);
    if (!result->changes_permissions)
        return 0;
    key_quarantine_on_key_change(ingest);
    const size_t removal_count = count_removals(&ingest->self->directory);
    directory_recheck(&ingest->self->directory, &ingest->self->authority);
    if (ingest->self->is_loaded && (rewind_count != ingest->self->authority.rewind_count ||
                                    count_removals(&ingest->self->directory) < removal_count))
        timer_start(&ingest->net->timers, &ingest->reload_timer, ingest->self->now_ms + RELOAD_DELAY_MS,
                    reload, ingest);
    if (ingest->self->is_loaded && outcome == AUTHORITY_LOG_FORK)
        outbox_notice(&ingest->self->outbox, EFFECT_ERROR,
                      "the authority log has forked: the root key signed two entries with the same number");
    table_recheck(&ingest->self->table, &ingest->self->authority);
    custom_events_recheck(ingest->sources);
    takeover_recheck(ingest->takeovers);
    // The set of nodes on which each operator may run jobs may have changed, so recompute the job owners
    fleet_dirty(ingest->fleet);
    return 0;
}

// If the record says that an expelled node's history is to be purged, deletes the ledger records signed by
// that node. Call this before storing the record itself, so that a power loss in between causes the purge to
// be repeated.
static void apply_purge(struct ingest *ingest, const struct record_id *id)
{
    const struct directory_record *record = directory_find_record(&ingest->self->directory, id);
    if (!record || record->kind != ENVELOPE_NODE || !record->body.node.is_purged)
        return;
    const struct effect_write write = {
        .kind = EFFECT_WRITE_PURGE, .class = EFFECT_WRITE_MUST, .signer = record->subject};
    outbox_write(&ingest->self->outbox, &write);
}

// Starts the file watchers of the jobs that match this node, if the record may have changed its labels.
static void watch_matching_jobs(struct ingest *ingest, const struct record_id *id)
{
    const struct directory_record *record = directory_find_record(&ingest->self->directory, id);
    if (!record || !node_id_equal(&record->subject, &ingest->self->id))
        return;
    JOBS_FOR_EACH (i, ingest->jobs)
        triggers_watch_files(ingest->schedule, ingest->jobs->items[i]);
}

static int add_to_directory(struct ingest *ingest, const struct envelope *envelope, enum ingest_origin origin,
                            struct ingest_result *result)
{
    int outcome = origin == INGEST_DISK
                      ? directory_restore(&ingest->self->directory, &ingest->self->authority, envelope->raw)
                      : (is_replicated(origin) ? directory_add : directory_submit)(
                            &ingest->self->directory, &ingest->self->authority, envelope->raw);
    result->text = outcome ? directory_outcome_text(outcome) : "";
    switch (outcome) {
    case 0:
        result->id = ingest_id(ingest, envelope);
        if (origin != INGEST_DISK)
            apply_purge(ingest, &result->id);
        // An operator's record may have removed nodes. Nodes that lack their events would refuse them now.
        if (envelope->kind == ENVELOPE_NODE || envelope->kind == ENVELOPE_INVITE)
            custom_events_recheck(ingest->sources);
        return 0;
    case DIRECTORY_KNOWN:
    case DIRECTORY_OUTDATED:
        return INGEST_KNOWN;
    case DIRECTORY_SIGNER_UNKNOWN:
    case DIRECTORY_LOG_BEHIND:
    case DIRECTORY_NODE_UNKNOWN:
    case DIRECTORY_INVITE_UNKNOWN:
    case DIRECTORY_ADMISSION_UNKNOWN:
        return INGEST_SIGNER_UNKNOWN;
    default:
        return INGEST_REFUSED;
    }
}

// Edits take effect at their stamp, and the command line takes that from this clock. So a restricted key may
// put it only slightly ahead.
static void follow_stamp(struct self *self, const struct node_id *signer, uint64_t stamp)
{
    enum { RESTRICTED_AHEAD_MS = 1000 };
    const bool is_trusted = !share_key_is_restricted(&self->authority, signer);
    if (is_trusted || stamp_wall_ms(stamp) <= self->wall_ms + RESTRICTED_AHEAD_MS)
        stamp_seen(&self->stamps, stamp);
}

static int add_to_table(struct ingest *ingest, const struct envelope *envelope, enum ingest_origin origin,
                        struct ingest_result *result)
{
    int outcome;
    if (origin == INGEST_DISK)
        outcome = table_restore(&ingest->self->table, &ingest->self->authority, envelope->raw);
    else if (origin == INGEST_CLIENT)
        outcome = table_submit(&ingest->self->table, &ingest->self->authority, envelope->raw,
                               ingest->self->wall_ms, &result->id);
    else
        outcome = table_add(&ingest->self->table, &ingest->self->authority, envelope->raw, &result->id);
    if (outcome == 0 || outcome == TABLE_SUPERSEDED) {
        if (origin == INGEST_DISK)
            result->id = ingest_id(ingest, envelope);
        const struct table_record *record = table_find_record(&ingest->self->table, &result->id);
        if (record)
            follow_stamp(ingest->self, &envelope->signer, result->stamp = record->stamp);
        return 0;
    }
    if (outcome == TABLE_KNOWN)
        return INGEST_KNOWN;
    if (origin == INGEST_DISK)
        refused_on_load(&ingest->refused, ingest->self, envelope);
    result->text = table_outcome_text(outcome);
    return outcome == TABLE_SIGNER_UNKNOWN || outcome == TABLE_LOG_BEHIND ? INGEST_SIGNER_UNKNOWN
                                                                          : INGEST_REFUSED;
}

// Only an attached worker keeps an outline. A peer gets one back when it has left the worker's view.
static int add_outline(struct ingest *ingest, const struct envelope *envelope, enum ingest_origin origin,
                       struct ingest_result *result)
{
    if (origin == INGEST_CLIENT)
        return refuse(result, "an outline is accepted only from a node");
    if (origin == INGEST_DISK || fleet_is_attached(ingest->fleet, &ingest->self->id))
        return add_to_table(ingest, envelope, origin, result);
    const struct authority_log_operator *signer =
        authority_log_find_operator(&ingest->self->authority, &envelope->signer);
    if (!signer)
        return INGEST_SIGNER_UNKNOWN;
    const int outcome = envelope_verify(envelope, &ingest->self->fleet, &signer->key, NULL);
    return outcome ? refuse(result, envelope_outcome_text(outcome)) : INGEST_KNOWN;
}

// Returns true if the record names a worker as its signer, and workers may not sign its kind. The worker is
// reported only if the signature is its own.
static bool is_refused_from_worker(struct ingest *ingest, const struct envelope *envelope)
{
    // Another operator can register an operator's key as a worker, which must not silence it.
    if (envelope->kind != ENVELOPE_ADMISSION &&
        authority_log_find_operator(&ingest->self->authority, &envelope->signer))
        return false;
    if (worker_rule_from(ingest->fleet, &envelope->signer, WORKER_SIGNED_RECORD, envelope->kind) !=
        WORKER_REFUSED)
        return false;
    const struct directory_node *worker = directory_find(&ingest->self->directory, &envelope->signer);
    if (envelope->kind == ENVELOPE_ADMISSION && directory_node_may_admit(worker))
        return false;
    if (!envelope_verify(envelope, &ingest->self->fleet, &worker->key, NULL))
        worker_refuse(ingest->fleet, &worker->id, WORKER_SIGNED_RECORD, envelope->kind);
    return true;
}

// Returns true if the record requests a run that would add to its signer's full share of the disk.
static bool requests_full_job(const struct ingest *ingest, const struct envelope *envelope)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct run_request request;
    char name[NAME_JOB_SIZE];
    if (envelope->kind != ENVELOPE_RUN_REQUEST || run_request_decode(envelope->body, &arena, &request) ||
        request.action != RUN_REQUEST_RUN)
        return false;
    name_join_job(request.namespace_name, request.name, name);
    return pinned_share_refuses_request(&ingest->schedule->backlogs, &envelope->signer, name);
}

static int add_record(struct ingest *ingest, const struct envelope *envelope, enum ingest_origin origin,
                      struct ingest_result *result)
{
    // Only the log judges its entries. A thief can register a root key as an expired operator or as a worker.
    if (envelope->kind == ENVELOPE_AUTHORITY)
        return add_authority(ingest, envelope, result);
    // Reject a local client's record if its key has expired, whatever date the record carries. Records from
    // peers are not rejected here, as they may have been signed before the key expired.
    if (origin == INGEST_CLIENT &&
        permission_has_expired(&ingest->self->authority, &envelope->signer, ingest->self->wall_ms))
        return refuse(result, permission_text(PERMISSION_EXPIRED));
    if (origin == INGEST_CLIENT && audit_gate_refuses(ingest->self, envelope->raw))
        return refuse(result, SHARE_AUDIT.refusal);
    if (origin == INGEST_CLIENT &&
        audit_gate_refuses_below(ingest->self, envelope->raw,
                                 audit_queue_urgency_min(&ingest->audit_queue, &envelope->signer,
                                                         envelope->kind == ENVELOPE_EVENT)))
        return refuse(result, SHARE_AUDIT_QUEUE.refusal);
    if (origin == INGEST_CLIENT && requests_full_job(ingest, envelope))
        return refuse(result, SHARE_BACKLOG.refusal);
    const char *evasion =
        origin == INGEST_CLIENT ? audit_gate_find_refusal(ingest->self, envelope->raw) : NULL;
    if (evasion)
        return refuse(result, evasion);
    if (origin != INGEST_DISK && is_refused_from_worker(ingest, envelope))
        return refuse(result, "a worker may not sign this kind of record");
    switch (envelope->kind) {
    case ENVELOPE_GENESIS:
        if (origin != INGEST_DISK)
            return INGEST_KNOWN; // every node received the genesis record when it joined
        if (authority_log_init(&ingest->self->authority, envelope->raw, &ingest->self->fleet))
            return refuse(result, "the genesis record belongs to another fleet");
        return 0;
    case ENVELOPE_INVITE:
    case ENVELOPE_ADMISSION:
    case ENVELOPE_KEYS:
    case ENVELOPE_NODE:
        return add_to_directory(ingest, envelope, origin, result);
    case ENVELOPE_DEFINITION:
    case ENVELOPE_PAUSE:
    case ENVELOPE_DELETE:
    case ENVELOPE_RUN_REQUEST:
    case ENVELOPE_SECRET:
        return add_to_table(ingest, envelope, origin, result);
    case ENVELOPE_OUTLINE:
        return add_outline(ingest, envelope, origin, result);
    case ENVELOPE_EVENT:
        return event_trigger_add(ingest->schedule, envelope, origin, result);
    default:
        return refuse(result, "this kind of record is not accepted here");
    }
}

// Adds a definition with its job's name in the crash mark. That takes a second decoding, so it is done only
// after a crash.
static int add_suspect(struct ingest *ingest, const struct envelope *envelope, enum ingest_origin origin,
                       struct ingest_result *result)
{
    struct quarantine_mark *mark = &ingest->self->quarantine.current;
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct table_record_fields fields;
    if (table_record_read(envelope, &arena, &fields) == 0) {
        name_join_job(fields.namespace_name, fields.name, mark->job);
        mark->stamp = fields.stamp;
    }
    return add_record(ingest, envelope, origin, result);
}

static int refuse_quarantined(struct ingest *ingest, struct quarantine_item *item,
                              struct ingest_result *result)
{
    const bool is_new = !item->was_refused;
    const struct job *job = jobs_find(ingest->jobs, item->mark.job);
    item->was_refused = true;
    if (item->mark.job[0] && quarantine_is_missing(item, &ingest->self->table))
        jobs_announce_quarantine(ingest->jobs, item->mark.record.b);
    if (is_new && job && job->row)
        jobs_update(ingest, job->row); // stops the version that the record replaces
    return refuse(
        result, "the record is quarantined, because the network process crashed on it; see `katydid status`");
}

// Like add_record(), but blames a crash on the record if the node can do without it, and otherwise only on
// its signer (state/quarantine.h).
static int add_guarded(struct ingest *ingest, const struct envelope *envelope, enum ingest_origin origin,
                       struct ingest_result *result)
{
    struct quarantine *quarantine = &ingest->self->quarantine;
    if (!is_dispensable(envelope->kind) || !find_key(ingest, envelope)) {
        CLEANUP(quarantine_leave)
        struct quarantine_scope scope =
            quarantine_enter_request(quarantine, &ingest->self->authority, &envelope->signer);
        QUARANTINE_TEST_POINT(quarantine, scope.quarantine ? "stop" : "trust");
        return add_record(ingest, envelope, origin, result);
    }
    const struct record_id id = ingest_id(ingest, envelope);
    struct quarantine_item *item = quarantine_find(quarantine, &id.hash);
    if (quarantine_level_of(item) == QUARANTINE_NOT_LOADED)
        return refuse_quarantined(ingest, item, result);
    struct quarantine_scope scope = quarantine_enter_ingest(quarantine, &id.hash, &envelope->signer);
    const bool is_suspect = item && envelope->kind == ENVELOPE_DEFINITION;
    const int outcome = (is_suspect ? add_suspect : add_record)(ingest, envelope, origin, result);
    QUARANTINE_TEST_POINT(quarantine, "ingest");
    quarantine_leave(&scope);
    return outcome;
}

static void note_cause(struct ingest *ingest, uint8_t kind, const struct ingest_result *result)
{
    const struct event_set_item *event =
        kind == ENVELOPE_EVENT ? event_set_find(&ingest->self->events, &result->id.hash) : NULL;
    if ((event && !event->is_from_worker) || kind == ENVELOPE_RUN_REQUEST)
        contact_history_on_cause(ingest->fleet, stamp_wall_ms(event ? event->stamp : result->stamp));
}

int ingest_record(struct ingest *ingest, struct bytes bytes, enum ingest_origin origin,
                  struct ingest_result *ret_result)
{
    struct envelope envelope;
    *ret_result = (struct ingest_result){.text = ""};
    int malformed = envelope_parse(bytes, &envelope);
    int outcome = malformed ? refuse(ret_result, envelope_outcome_text(malformed))
                            : add_guarded(ingest, &envelope, origin, ret_result);
    if (outcome == INGEST_REFUSED)
        ingest->self->rejected++;
    refused_save_rival(&ingest->refused, ingest->self);
    if (outcome || origin == INGEST_DISK)
        return outcome;
    if (origin != INGEST_CLIENT)
        note_cause(ingest, envelope.kind, ret_result);
    if (origin == INGEST_CLIENT || !fleet_is_worker(ingest->fleet, &ingest->self->id) ||
        ingest->ledger->audit.is_kept)
        audit_gate_on_accepted(ingest->self, &envelope, &ret_result->id,
                               write_class_of(ingest, &envelope, origin));
    if (origin == INGEST_CLIENT && fleet_is_worker(ingest->fleet, &ingest->self->id))
        audit_queue_add(&ingest->audit_queue, bytes);
    ret_result->ticket = store_record(ingest, &envelope, origin, ret_result);
    if (concerns_runner(envelope.kind) && !is_fetched_on_demand(ingest, &envelope, &ret_result->id) &&
        !is_lifted_pause(ingest, &envelope, &ret_result->id))
        runner_feed_bytes(ingest->self, bytes);
    if (envelope.kind == ENVELOPE_NODE)
        watch_matching_jobs(ingest, &ret_result->id);
    if (ret_result->changes_permissions)
        // Send the runner the jobs' pause and deletion records again. If a key was revoked, a resume or a new
        // definition signed with it is now void, so an earlier pause or deletion may be in force again.
        runner_feed_stops(ingest->self);
    return 0;
}

void ingest_drop_record(struct ingest *ingest, const struct hash *id, uint64_t stamp)
{
    const struct effect_write write = {
        .kind = EFFECT_WRITE_RECORD_DROP, .class = EFFECT_WRITE_MUST, .record = *id, .stamp = stamp};
    outbox_write(&ingest->self->outbox, &write);
}

void ingest_apply_changes(struct ingest *ingest)
{
    const size_t decoded_count = jobs_decoded_count(ingest->jobs);
    for (struct table_job *job; (job = table_pop_changed_job(&ingest->self->table));) {
        if (!job->is_secret)
            views_on_job(&ingest->net->views, job);
        if (job->is_secret)
            fleet_dirty(ingest->fleet); // the nodes that can run the secret's jobs may have changed
        else
            jobs_update(ingest, job);
        jobs_rewind_decoded(ingest->jobs, decoded_count);
    }
    for (const struct table_run_request *row; (row = table_pop_changed_run_request(&ingest->self->table));) {
        manual_runs_execute(ingest->schedule, row);
        manual_runs_record_deleted(ingest->schedule, row);
    }
    for (struct reconcile_item dropped; table_pop_dropped(&ingest->self->table, &dropped);)
        ingest_drop_record(ingest, &dropped.id, dropped.stamp);
    for (struct record_id dropped; directory_pop_dropped(&ingest->self->directory, &dropped);)
        ingest_drop_record(ingest, &dropped.hash, 0);
}

// Refuses and reports a worker's new record that takes its key far beyond its share of the job table or of
// triggers.
static bool refuse_beyond_share(struct ingest *ingest, const struct node_id *worker, struct bytes record)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    const struct table *table = &ingest->self->table;
    struct envelope envelope;
    struct table_record_fields fields;
    if (envelope_parse(record, &envelope) || !find_key(ingest, &envelope))
        return false;
    struct record_id id = ingest_id(ingest, &envelope);
    if (table_find_record(table, &id) || table_record_read(&envelope, &arena, &fields))
        return false;
    if (table_shares_admit_upload(&table->shares, &ingest->self->authority, &envelope.signer,
                                  table_record_weigh(&fields)))
        return false;
    if (envelope_verify(&envelope, &ingest->self->fleet, find_key(ingest, &envelope), &id))
        return false; // it is refused as a forgery, which must not put the blame on the key
    struct worker_refusal *refusal = worker_refusals_get(ingest->fleet, worker);
    refusal->full_key = envelope.signer;
    refusal->full_ms = ingest->self->now_ms;
    return true;
}

// A worker keeps no audit log, so its records pass the gate here. The worker offers a refused one again.
static int ingest_from(struct ingest *ingest, const struct node_id *from, struct bytes record,
                       struct ingest_result *ret_result)
{
    if (!fleet_is_worker(ingest->fleet, from))
        return ingest_record(ingest, record, INGEST_PEER, ret_result);
    if (refuse_beyond_share(ingest, from, record)) {
        *ret_result = (struct ingest_result){.text = table_outcome_text(TABLE_SHARE_USED_UP)};
        return INGEST_REFUSED;
    }
    const char *refusal = audit_gate_refuses_upload(ingest->self, record)
                              ? SHARE_AUDIT.refusal
                              : audit_gate_find_refusal(ingest->self, record);
    if (!refusal)
        return ingest_record(ingest, record, INGEST_WORKER, ret_result);
    *ret_result = (struct ingest_result){.text = refusal};
    ingest->self->rejected++;
    return INGEST_REFUSED;
}

static int retry(struct ingest *ingest, const struct sync_waiting *waiting)
{
    struct bytes bytes = buffer_view(&waiting->envelope);
    struct ingest_result result;
    struct gossip_record record = {
        .from = waiting->from, .is_repair = waiting->is_listed, .vouched_ms = GOSSIP_NOT_VOUCHED};
    if (sync_is_membership(bytes))
        return fleet_add_record(ingest->fleet, bytes, &record) ? INGEST_KNOWN : INGEST_SIGNER_UNKNOWN;
    int outcome = ingest_from(ingest, &waiting->from, bytes, &result);
    if (outcome == 0 && ingest->self->is_loaded)
        fleet_spread(ingest->fleet, &result.id, bytes, &waiting->from);
    return outcome;
}

// Retries the records that arrived before their signer was known. One accepted record can unblock others, so
// the list is scanned repeatedly until no more are accepted.
void ingest_retry(struct ingest *ingest)
{
    struct sync *sync = &ingest->net->sync;
    if (sync->is_retrying)
        return;
    sync->is_retrying = true;
    bool has_progress = sync->waiting_count > 0;
    while (has_progress) {
        has_progress = false;
        for (size_t i = 0; i < sync->waiting_count;) {
            int outcome = retry(ingest, &sync->waiting[i]);
            has_progress |= outcome == 0;
            if (outcome == INGEST_SIGNER_UNKNOWN)
                i++;
            else
                sync_drop_waiting(sync, i);
        }
    }
    sync->is_retrying = false;
    ingest_apply_changes(ingest);
}

// --- records from peers ---

// Handles a valid record that has passed between an attached worker and a peer. Returns true if it changes a
// job.
static bool follow_view(struct ingest *ingest, const struct node_id *from, struct bytes record,
                        uint64_t ticket)
{
    struct envelope envelope;
    const bool is_upload = fleet_is_attached(ingest->fleet, from);
    if (is_upload == fleet_is_attached(ingest->fleet, &ingest->self->id) ||
        envelope_parse(record, &envelope) || !find_key(ingest, &envelope))
        return false;
    const struct record_id id = ingest_id(ingest, &envelope);
    if (is_upload)
        view_sync_on_upload(ingest->net, from, &envelope, &id, ticket);
    return !is_upload && withdrawals_lift(ingest, &id);
}

// Ingests a peer's record. Returns 0 if it is new, in which case the caller must apply the changes.
static int add_from_peer(struct ingest *ingest, const struct node_id *from, struct bytes envelope,
                         bool should_gossip)
{
    struct ingest_result result;
    int outcome = ingest_from(ingest, from, envelope, &result);
    // Version 1.1 may drop an old last good version at once, and would spread it each time that it arrives.
    const struct table_record *record = table_find_record(&ingest->self->table, &result.id);
    if (outcome == 0 && should_gossip && !(record && table_job_is_last_good(record)))
        fleet_spread(ingest->fleet, &result.id, envelope, from);
    if (outcome == INGEST_SIGNER_UNKNOWN)
        sync_wait(ingest->net, from, envelope);
    const bool is_valid = outcome == 0 || outcome == INGEST_KNOWN;
    return is_valid && follow_view(ingest, from, envelope, result.ticket) ? 0 : outcome;
}

void ingest_retry_in_turn(struct ingest *ingest)
{
    enum { RECORD_US = 400, BURST_US = 1000 * 1000 };
    const uint64_t now_ms = ingest->self->now_ms, cost_us = ingest->net->sync.waiting_count * RECORD_US;
    if (!ingest->owes_retry)
        return;
    ingest->owes_retry = !rate_limiter_consume(&ingest->retry_rate, now_ms, (struct rate){cost_us, BURST_US});
    timer_stop(&ingest->net->timers, &ingest->retry_timer);
    if (ingest->owes_retry)
        timer_start(&ingest->net->timers, &ingest->retry_timer, now_ms + cost_us / 1000 + 1, NULL, NULL);
    else
        ingest_retry(ingest);
}

static void apply_and_retry(struct ingest *ingest)
{
    ingest_apply_changes(ingest);
    ingest->owes_retry = true;
    ingest_retry_in_turn(ingest);
}

int ingest_peer_record(struct ingest *ingest, const struct node_id *from, struct bytes envelope)
{
    const int outcome = add_from_peer(ingest, from, envelope, true);
    if (outcome == 0)
        apply_and_retry(ingest);
    return outcome;
}

// Ingests a list of records from a peer. New records are gossiped to other nodes only after this node has
// caught up with a peer for the first time. Otherwise 100 nodes starting together would resend the whole node
// directory a dozen times.
bool ingest_peer_list(struct ingest *ingest, const struct node_id *from, struct bytes body)
{
    bool should_gossip =
             gossip_was_equal(ingest->fleet->gossip, GOSSIP_TABLE) || fleet_is_attached(ingest->fleet, from),
         has_new = false;
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_list list;
    bool is_well_formed = message_list_decode(body, &arena, &list) == 0;
    size_t before = ingest->self->table.records.count;
    for (size_t i = 0; is_well_formed && i < list.count; i++)
        has_new |= add_from_peer(ingest, from, list.items[i], should_gossip) == 0;
    if (ingest->self->table.records.count >= before + SYNC_BULK_COUNT)
        sync_on_bulk(ingest->net, from, should_gossip);
    if (has_new)
        apply_and_retry(ingest);
    return is_well_formed;
}
