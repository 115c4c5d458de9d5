#include "node/core/requests/api/api.h"

#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "crdt/permission_check.h"
#include "gossip/gossip.h"
#include "gossip/random.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/ingest_outcome.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/table_sync.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/causes/job_completions.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/causes/webhooks.h"
#include "node/core/jobs/deliveries/inbox_arrivals.h"
#include "node/core/jobs/deliveries/inbox_sync.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/query/query_window.h"
#include "node/core/requests/reconcile/reconciler.h"
#include "node/core/scheduling/triggers/event_trigger.h"
#include "node/ledger/definition_validator.h"
#include "proto/record/change_records.h"
#include "proto/record/parameters.h"
#include "proto/record/signed_envelope.h"
#include "proto/record/transient_job.h"

struct intent { // what a run request or a resume asks of a job
    char job[NAME_JOB_SIZE];
    bool is_run, is_resume;
    uint32_t run_count;  // that a run request asks for
    const char *feature; // without which a node of the job would misread it, or NULL
};

static struct intent read_intent(const struct envelope *envelope)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct intent intent = {0};
    struct run_request request;
    struct pause pause;
    if (envelope->kind == ENVELOPE_RUN_REQUEST && !run_request_decode(envelope->body, &arena, &request)) {
        name_join_job(request.namespace_name, request.name, intent.job);
        intent.is_run = request.action == RUN_REQUEST_RUN;
        intent.run_count = run_request_run_count(&request);
        intent.feature = request.tasks.kind        ? FEATURES_TASK_CHANGES
                         : request.payload_bytes   ? FEATURES_DELIVERIES
                         : request.done_nodes.size ? FEATURES_LARGE_ROLLOUTS
                                                   : NULL;
    } else if (envelope->kind == ENVELOPE_PAUSE && !pause_decode(envelope->body, &arena, &pause)) {
        name_join_job(pause.namespace_name, pause.name, intent.job);
        intent.is_resume = pause.lift_count;
        intent.feature = pause.tasks.kind ? FEATURES_TASK_CHANGES : NULL;
    }
    return intent;
}

// Returns true if the record revokes or replaces a key, or expels a node. The effect of neither depends on
// its date.
static bool is_revocation(struct bytes record)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope;
    struct authority_entry entry;
    struct node_record node;
    if (envelope_parse(record, &envelope))
        return false;
    if (envelope.kind == ENVELOPE_NODE)
        return !node_record_decode(envelope.body, &arena, &node) && node.is_expelled;
    return envelope.kind == ENVELOPE_AUTHORITY && !authority_entry_decode(envelope.body, &arena, &entry) &&
           (entry.change == AUTHORITY_REVOKE || entry.change == AUTHORITY_CHECKPOINT);
}

// Judges the request as a whole, because a new grant or the replacement of a node also contains a revocation.
static bool only_revokes(const struct bytes *records, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!is_revocation(records[i]))
            return false;
    return true;
}

// Returns true if the record's author must have seen more than a worker's view. A new job or secret could
// lose to one of the same name, and an expulsion could overlook nodes. Root keys are exempt, because a thief
// can make every node a worker.
static bool needs_whole_table(const struct api *api, struct bytes record)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope;
    struct table_record_fields fields;
    if (envelope_parse(record, &envelope) || envelope.kind == ENVELOPE_EVENT ||
        envelope.kind == ENVELOPE_AUTHORITY)
        return false;
    if (table_record_read(&envelope, &arena, &fields) || fields.is_secret)
        return true;
    const struct table_job *row = table_find_job(&api->self->table, fields.namespace_name, fields.name);
    return fields.kind == TABLE_RECORD_DEFINITION && !transient_is_job(fields.name) &&
           (!row || !row->active || row->is_withdrawn);
}

// Returns true if the record brings or replaces a command, secret or label that may be this node's. A peer
// must log that first: the command could erase the worker's audit queue (ingest/audit_queue.h), which holds
// none of these.
static bool brings_own_command(const struct api *api, struct bytes record)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    const struct directory_node *own = directory_find(&api->self->directory, &api->self->id);
    struct envelope envelope;
    struct definition definition;
    struct run_request request;
    struct parameter_set set;
    if (!own || envelope_parse(record, &envelope))
        return false;
    if (envelope.kind == ENVELOPE_SECRET || envelope.kind == ENVELOPE_NODE)
        return !is_revocation(record);
    if (envelope.kind == ENVELOPE_DEFINITION && !definition_decode(envelope.body, &arena, &definition)) {
        const struct table_job *row =
            table_find_job(&api->self->table, definition.namespace_name, definition.name);
        const struct definition present = table_record_as_definition(row ? row->active : NULL, &arena);
        return directory_node_is_selected(own, &definition) ||
               (row && row->active && directory_node_is_selected(own, &present));
    }
    if (envelope.kind != ENVELOPE_RUN_REQUEST || run_request_decode(envelope.body, &arena, &request))
        return false;
    return run_request_changes_command(&request) || run_request_names_content(&request) ||
           (parameters_open(request.parameters, &arena, &set) && set.overridden.size);
}

// Returns why this node cannot accept a client's record, or NULL if it can. While the disk is full, records
// that would start runs are refused, because those runs could not be recorded.
static const char *refuse_record(const struct api *api, struct bytes record, bool is_urgent)
{
    if (answer_is_leaving(api->answers))
        return "this node is leaving the fleet and accepts no changes; use another node";
    if (fleet_is_attached(api->fleet, &api->self->id) && needs_whole_table(api, record))
        return "this worker holds only its own jobs; add jobs and change secrets or nodes on a peer";
    if (fleet_is_worker(api->fleet, &api->self->id) && brings_own_command(api, record))
        return "a worker keeps no history of changes, so it takes its jobs, secrets, files, arguments and "
               "variables only from a peer; repeat this there, or with --url ssh://PEER";
    if (!is_urgent && !clock_is_trusted(api->self))
        return "this node's clock is not trusted, so it accepts no changes; use another node, set the clock, "
               "or run `katydid clock trust`";
    struct envelope envelope;
    if (!is_urgent && api->self->storage == EVENT_STORAGE_FAILED)
        return "this node's disk has failed; use another node and replace the disk";
    if (api->self->storage == EVENT_STORAGE_FULL && !envelope_parse(record, &envelope) &&
        (envelope.kind == ENVELOPE_DEFINITION || envelope.kind == ENVELOPE_SECRET ||
         envelope.kind == ENVELOPE_EVENT || read_intent(&envelope).is_run))
        return "this node's disk is full: it accepts pauses and deletions, but no new definitions, events or "
               "manual runs; free some space (`katydid status` says how much)";
    return NULL;
}

// Returns why the record is an invalid definition, or an empty reason.
static struct reason validate(struct bytes record)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope;
    struct definition definition;
    if (envelope_parse(record, &envelope) || envelope.kind != ENVELOPE_DEFINITION ||
        definition_decode(envelope.body, &arena, &definition))
        return (struct reason){0};
    return validator_check(&definition);
}

// Returns why a record about a job would have no effect, or NULL. The result may point to `text`.
static const char *refuse_ineffective(const struct api *api, struct bytes record,
                                      char text[LIMIT_TEXT_SIZE_MAX])
{
    struct envelope envelope;
    if (envelope_parse(record, &envelope))
        return NULL;
    const struct intent intent = read_intent(&envelope);
    const struct job *job = jobs_find(api->jobs, intent.job);
    if (!job || !job->row)
        return NULL;
    const bool repeats = intent.is_run || (intent.is_resume && job->spec.fanout_kind == SPREAD_ROLLING);
    if (repeats &&
        !permission_may_repeat(&api->self->authority, &envelope.signer, jobs_definition(api->jobs, job)))
        return "repeating one-off work needs the permissions `define` and `trigger` for its user and nodes";
    if (intent.is_run && !jobs_admit_requested(api->jobs, job, &envelope.signer, intent.run_count))
        return SHARE_REQUESTED.refusal;
    for (const struct directory_node *node = NULL;
         intent.feature && (node = directory_next(&api->self->directory, node));) {
        if (!fleet_lacks_feature(api->fleet, &node->id, intent.feature) || node->is_revoked ||
            fleet_state_of(api->fleet, &node->id) == FLEET_LEFT)
            continue;
        if (jobs_may_own(api->jobs, job, &node->id) || jobs_runs_on(api->jobs, job, &node->id)) {
            snprintf(text, LIMIT_TEXT_SIZE_MAX,
                     "node %s has an older version and would ignore this; upgrade it%s", node->name,
                     job->spec.fanout_kind == SPREAD_TASKS ? ", or cancel the whole submission" : "");
            return text;
        }
    }
    return NULL;
}

// Like ingest_record(). An event counts towards its key's pace for each listener, whichever of the two comes
// first.
static int ingest_at_pace(struct api *api, struct bytes record, struct ingest_result *result)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct self *self = api->self;
    struct envelope envelope;
    struct definition job;
    const bool is_restricted =
        !envelope_parse(record, &envelope) && share_key_is_restricted(&self->authority, &envelope.signer);
    const uint32_t backdated = is_restricted && envelope.kind == ENVELOPE_DEFINITION &&
                                       !definition_decode(envelope.body, &arena, &job)
                                   ? event_trigger_find_backdated(self, &job)
                                   : 0;
    if (backdated && table_shares_must_wait(&self->table.shares, &self->authority, &envelope.signer, NULL)) {
        result->text = SHARE_PACE.refusal;
        return INGEST_REFUSED;
    }
    const int outcome = ingest_record(api->ingest, record, INGEST_CLIENT, result);
    if (backdated && !outcome)
        table_shares_add_runs(&self->table.shares, &self->authority, &envelope.signer,
                              event_trigger_count_backdated(self, &job, backdated));
    return outcome;
}

// Returns true if the record would start a transient job whose definition this request has failed to add.
static bool starts_refused_job(const struct api *api, const struct answer *answer, struct bytes record)
{
    struct envelope envelope;
    if (answer->put_count < 2 || answer->puts[answer->put_count - 2].outcome != CONTROL_PUT_REFUSED ||
        envelope_parse(record, &envelope))
        return false;
    const struct intent intent = read_intent(&envelope);
    return intent.is_run && transient_is_job(intent.job) && !table_find_named(&api->self->table, intent.job);
}

// Any client can name a restricted key in a record, or send one of that key's again. Neither may cost the
// searches of the gates, nor count against that key.
enum provenance { PROVENANCE_UNCHECKED, PROVENANCE_KNOWN, PROVENANCE_FORGED, PROVENANCE_RESTRICTED };

static enum provenance find_provenance(const struct self *self, const struct envelope *envelope,
                                       struct envelope_group *last)
{
    const struct authority_log_operator *signer =
        authority_log_find_operator(&self->authority, &envelope->signer);
    struct record_id id;
    if (!signer || envelope->kind == ENVELOPE_AUTHORITY ||
        !share_key_is_restricted(&self->authority, &signer->id))
        return PROVENANCE_UNCHECKED;
    if (envelope_verify_next(envelope, &self->fleet, &signer->key, last, &id))
        return PROVENANCE_FORGED;
    return table_find_record(&self->table, &id) || event_set_find(&self->events, &id.hash) ||
                   directory_find_record(&self->directory, &id)
               ? PROVENANCE_KNOWN
               : PROVENANCE_RESTRICTED;
}

static void ingest_one(struct api *api, struct answer *answer, struct bytes record, bool is_urgent,
                       enum provenance provenance)
{
    struct control_put *put = &answer->puts[answer->put_count++];
    if (provenance == PROVENANCE_FORGED) {
        api->self->rejected++;
        *put = (struct control_put){.outcome = CONTROL_PUT_REFUSED,
                                    .text = base_copy_text(envelope_outcome_text(ENVELOPE_FORGED))};
        return;
    }
    const struct reason_text fault = reason_text(validate(record).packed);
    struct ingest_result result = {.text =
                                       fault.text[0] ? fault.text : refuse_record(api, record, is_urgent)};
    char text[LIMIT_TEXT_SIZE_MAX];
    if (!result.text && starts_refused_job(api, answer, record))
        result.text = put[-1].text;
    if (!result.text && provenance != PROVENANCE_KNOWN)
        result.text = refuse_ineffective(api, record, text);
    int outcome = result.text ? INGEST_REFUSED : ingest_at_pace(api, record, &result);
    if (outcome == 0) {
        fleet_spread(api->fleet, &result.id, record, NULL);
        api_watch_record(api, record);
    }
    // Count the client's record as rejected if its signer is unknown; only records from peers are kept until
    // the signer becomes known. If we already have the record, it may not be on disk yet, so delay the reply
    // until all pending writes are done.
    api->self->rejected += outcome == INGEST_SIGNER_UNKNOWN;
    if (outcome == INGEST_KNOWN)
        result.ticket = api->self->outbox.ticket;
    put->record = result.id.hash;
    put->text =
        base_copy_text(outcome == INGEST_REFUSED || outcome == INGEST_SIGNER_UNKNOWN ? result.text : "");
    put->outcome = outcome == 0              ? CONTROL_PUT_ADDED
                   : outcome == INGEST_KNOWN ? CONTROL_PUT_KNOWN
                                             : CONTROL_PUT_REFUSED;
    answer->ticket = MAX_OF(answer->ticket, result.ticket);
}

static bool push_to(struct api *api, const struct node_id *id, struct bytes records)
{
    return !node_id_equal(id, &api->self->id) && !fleet_is_offline(api->fleet, id) &&
           !fleet_is_attached(api->fleet, id) && fleet_profile(api->fleet, id) == PROFILE_LAN &&
           links_send(api->net, id, MESSAGE_RECORDS, records);
}

// Sends a request about a transient per-node job, with the definition, straight to the job's nodes. An
// operator waits for the slowest of them, and the first wave of gossip usually misses a few.
static void push_request(struct api *api, const struct hash *id)
{
    enum { NODE_COUNT_MAX = 64 };
    const struct table_run_request *row = jobs_find_request(api->jobs, id);
    char name[NAME_JOB_SIZE];
    if (!row || !transient_is_job(row->body.name))
        return;
    name_join_job(row->body.namespace_name, row->body.name, name);
    const struct job *job = jobs_find(api->jobs, name);
    if (!job || !job->row || !job->spec.is_per_node)
        return;
    const struct bytes records[] = {table_record_bytes(job->row->active), table_record_bytes(row->record)};
    CLEANUP(buffer_deinit) struct buffer body = {0};
    struct owner_rank rank;
    size_t count = 0;
    message_list_encode(records, COUNT_OF(records), &body);
    owner_rank(api->jobs, job, NULL, 0, &rank);
    for (size_t i = 0; i < rank.count; i++) // replicas first, since they drop the results of an unknown job
        count += push_to(api, &rank.nodes[i], buffer_view(&body));
    for (const struct directory_node *node = NULL;
         count < NODE_COUNT_MAX && (node = jobs_next_node(api->jobs, job, node));)
        if (!node_id_is_among(&node->id, rank.nodes, rank.count))
            count += push_to(api, &node->id, buffer_view(&body));
}

// Returns how well the peer is suited to store a copy of a client's records, or 0 if it cannot.
static unsigned rate_peer(const struct api *api, const struct node_id *id)
{
    const struct members_node *member = gossip_find(api->fleet->gossip, id);
    if (!member || member->storage != MEMBER_STORAGE_OK || fleet_is_offline(api->fleet, id) ||
        (fleet_is_attached(api->fleet, &api->self->id) && !fleet_is_home_link(api->fleet, id)))
        return 0;
    return 1u + links_is_open(api->net, id) + 2u * (fleet_state_of(api->fleet, id) == FLEET_ALIVE) +
           8u * (fleet_profile(api->fleet, id) == PROFILE_LAN);
}

// Sends the records to two peers, and makes the answer wait for the first that has them on disk. Any peer
// will do, because table sync passes them on. The confirmation is the reply to a query for no run: a node of
// any version reads its disk only after the earlier writes are durable.
static void copy_to_peers(struct api *api, struct answer *answer, const struct bytes *records, size_t count)
{
    struct candidate {
        const struct node_id *id;
        unsigned rating;
    } best[2] = {{0}};
    for (const struct directory_node *node = NULL;
         (node = directory_next_peer(&api->self->directory, node));) {
        if (node_id_equal(&node->id, &api->self->id) || node->is_revoked ||
            fleet_state_of(api->fleet, &node->id) == FLEET_LEFT || fleet_is_obsolete(api->fleet, node))
            continue;
        const struct candidate peer = {&node->id, rate_peer(api, &node->id)};
        struct candidate *worse = &best[best[1].rating < best[0].rating];
        *worse = peer.rating > worse->rating ? peer : *worse;
        answer->is_unsynced = !answer->follow;
    }
    answer_begin_query(api->answers, answer);
    const struct message_query query = {.type = MESSAGE_QUERY_CAUSE, .number = answer->query};
    const unsigned rating_min = (MAX_OF(best[0].rating, best[1].rating) + 1) / 2; // spares a slow second
    for (const struct candidate *peer = best; peer < best + COUNT_OF(best); peer++)
        if (peer->id && peer->rating >= rating_min && sync_push(api->net, peer->id, records, count) &&
            !answer->follow)
            // On another link the query would not follow the records
            query_window_add(api->ingest, answer, peer->id, &query)->resends_left = 0;
    answer->query = answer->waiting ? answer->query : 0;
}

// Ingests the records that are left, until one has to wait. Returns the monotonic time until then, or 0.
static uint64_t ingest_some(struct api *api, struct answer *answer, const struct bytes *records, size_t count)
{
    struct self *self = api->self;
    const bool is_urgent = only_revokes(records, count);
    struct node_id payer = {{0}};
    struct envelope_group group = {0};
    size_t restricted_count = 0;
    uint64_t until_ms = 0;
    for (bool has_changes = false; answer->put_count < count;) {
        struct envelope envelope = {0};
        const bool is_restricted = !envelope_parse(records[answer->put_count], &envelope) &&
                                   share_key_is_restricted(&self->authority, &envelope.signer);
        const bool is_event = envelope.kind == ENVELOPE_EVENT;
        // A step has one payer. An event is charged for its listeners, which earlier records may have
        // changed.
        const bool needs_step = (is_event && has_changes) ||
                                (!node_id_is_zero(&payer) && !node_id_equal(&payer, &envelope.signer));
        if (is_restricted)
            until_ms = needs_step || restricted_count++ == TIME_SHARE_STEP_UNITS
                           ? self->now_ms + 1
                           : time_share_defer(self, &envelope.signer);
        if (until_ms)
            break;
        const enum provenance provenance = find_provenance(self, &envelope, &group);
        ingest_one(api, answer, records[answer->put_count], is_urgent, provenance);
        const bool is_added = answer->puts[answer->put_count - 1].outcome == CONTROL_PUT_ADDED;
        has_changes |= is_added && !is_event;
        if (provenance == PROVENANCE_RESTRICTED || (is_restricted && is_added)) {
            payer = envelope.signer;
            time_share_add(self, &payer, 1);
        }
    }
    ingest_apply_changes(api->ingest);
    if (!node_id_is_zero(&payer)) { // it also pays for the indexes that it has outdated, not their next user
        time_share_add(self, &payer, TIME_SHARE_STEP_UNITS);
        (void)event_trigger_listeners(api->ingest->schedule);
        completions_refresh(api->ingest->sources);
    }
    return until_ms;
}

// Returns a copy of the list and its records, in one allocation.
static struct bytes *copy_records(const struct bytes *records, size_t count)
{
    size_t size = count * sizeof *records;
    for (size_t i = 0; i < count; i++)
        size += records[i].size;
    struct bytes *copy = base_alloc(size, 1);
    uint8_t *data = (uint8_t *)(copy + count);
    for (size_t i = 0; i < count; data += records[i++].size)
        copy[i] = bytes_of(records[i].size ? memcpy(data, records[i].data, records[i].size) : data,
                           records[i].size);
    return copy;
}

static void put_records(struct api *api, struct answer *answer, const struct bytes *records, size_t count)
{
    const uint64_t until_ms = ingest_some(api, answer, records, count);
    if (until_ms) {
        answer->records = answer->records ? answer->records : copy_records(records, count);
        answer->record_count = count;
        answer->stage = ANSWER_ADMITTING;
        answer_continue_at(api->answers, answer, until_ms);
        return;
    }
    AUTO_FREE struct bytes *accepted = base_alloc(count + 1, sizeof *accepted);
    size_t accepted_count = 0;
    answer_await_disk(api->answers, answer);
    for (size_t i = 0; i < answer->put_count; i++) {
        if (answer->puts[i].outcome == CONTROL_PUT_ADDED)
            push_request(api, &answer->puts[i].record);
        if (answer->puts[i].outcome != CONTROL_PUT_REFUSED)
            accepted[accepted_count++] = records[i];
    }
    if (answer->replicas && accepted_count)
        copy_to_peers(api, answer, accepted, accepted_count);
    if (answer->follow || answer->ticket <= api->self->settled_ticket)
        api_put_done(api, answer);
    else if (api->self->storage == EVENT_STORAGE_FAILED)
        answer_close(api->answers, answer, 5,
                     "this node has applied the revocation and is sending it to the others, but cannot save "
                     "it because its disk has failed; check on another node");
}

void api_put(struct api *api, uint64_t client, const struct control_request *request)
{
    struct answer *answer = answer_new(api->answers, client, request);
    answer->puts = base_alloc(request->record_count, sizeof *answer->puts);
    put_records(api, answer, request->records, request->record_count);
}

void api_put_more(struct api *api, struct answer *answer)
{
    put_records(api, answer, answer->records, answer->record_count);
}

void api_put_done(struct api *api, struct answer *answer)
{
    size_t refused = 0;
    if (answer->kind == CONTROL_CLOCK_TRUST) {
        api_clock_trusted(api, answer);
        return;
    }
    if (answer->query || (!answer->follow && answer->ticket > api->self->settled_ticket))
        return;
    for (size_t i = 0; i < answer->put_count; i++) {
        struct control_reply reply = {.kind = CONTROL_REPLY_PUT, .is.put = answer->puts[i]};
        refused += answer->puts[i].outcome == CONTROL_PUT_REFUSED;
        answer_reply(api->answers, answer->client, &reply);
        if (answer->is_unsynced || answer->follow) // only the last part of a series is confirmed
            reconciler_note_unconfirmed(api->ingest, &answer->puts[i].record);
    }
    answer_close(api->answers, answer, refused ? 1 : 0, "%s",
                 answer->is_unsynced
                     ? "no peer has confirmed a copy, so this may be stored only on this node; "
                       "keep it running until `katydid members` shows a peer online"
                     : "");
}

// --- events ---

// Signs an event with this node's key, stores it and gossips it to the fleet. Returns the same values as
// custom_events_add().
static int emit(struct api *api, struct event_record *event, struct ingest_result *result)
{
    CLEANUP(buffer_deinit) struct buffer body = {0}, envelope = {0};
    random_fill(&api->self->random, event->random, sizeof event->random);
    event->stamp = stamp_next(&api->self->stamps, api->self->wall_ms);
    event_record_encode(event, &body);
    envelope_sign(&api->self->signer, ENVELOPE_EVENT, buffer_view(&body), &envelope);
    int outcome = ingest_record(api->ingest, buffer_view(&envelope), INGEST_CLIENT, result);
    if (outcome == 0)
        fleet_spread(api->fleet, &result->id, buffer_view(&envelope), NULL);
    return outcome;
}

static const char *refuse_event(const struct api *api)
{
    if (answer_is_leaving(api->answers))
        return "this node is leaving the fleet and cannot emit events; use another node";
    if (!clock_is_trusted(api->self))
        return "this node's clock is not trusted, so it cannot emit events; set the clock, or run `katydid "
               "clock trust`";
    if (api->self->storage == EVENT_STORAGE_FAILED)
        return "this node's disk has failed";
    return api->self->storage == EVENT_STORAGE_FULL
               ? "this node's disk is full; free some space (`katydid status` says how much)"
               : NULL;
}

static bool read_event(const struct control_request *request, struct event_record *ret_event)
{
    *ret_event = (struct event_record){.expires_ms = request->at_ms};
    if (request->record_count)
        ret_event->data = request->records[0];
    return name_split_job(request->job, ret_event->namespace_name, ret_event->name) &&
           ret_event->data.size <= LIMIT_EVENT_DATA_SIZE_MAX;
}

static void reply_when_stored(struct api *api, uint64_t client, const struct ingest_result *result,
                              enum control_put_outcome outcome, bool is_copied)
{
    const struct event_set_item *event = event_set_find(&api->self->events, &result->id.hash);
    struct answer *answer = answer_new(api->answers, client,
                                       &(struct control_request){.kind = CONTROL_EMIT, .job = "", .run = ""});
    answer_await_disk(api->answers, answer);
    answer->puts = base_alloc(1, sizeof *answer->puts);
    answer->puts[answer->put_count++] =
        (struct control_put){.record = result->id.hash, .outcome = outcome, .text = base_copy_text("")};
    answer->ticket = result->ticket;
    if (is_copied && event) {
        const struct bytes record = event_set_envelope(event);
        copy_to_peers(api, answer, &record, 1);
    }
    api_put_done(api, answer);
}

void api_emit(struct api *api, uint64_t client, const struct control_request *request)
{
    struct event_record event;
    struct ingest_result result = {.text = refuse_event(api)};
    if (!result.text && !read_event(request, &event))
        result.text = "an event needs a valid name and at most 4096 bytes of data";
    int outcome = result.text ? INGEST_REFUSED : emit(api, &event, &result);
    if (outcome != 0) {
        answer_last(api->answers, client, 1, "%s", result.text);
        return;
    }
    reply_when_stored(api, client, &result, CONTROL_PUT_ADDED, request->replicas);
}

static void answer_sender(struct api *api, const char *job, uint64_t client, enum webhook_outcome outcome)
{
    if (outcome != WEBHOOK_ACCEPTED && outcome != WEBHOOK_DUPLICATE)
        webhooks_count(api->ingest->sources, job, outcome, 1);
    answer_last(api->answers, client, WEBHOOK_EXIT_BASE + (uint32_t)outcome, "%s", "");
}

static void on_delivery(void *api, const char *job, uint64_t client, enum delivery_outcome outcome)
{
    static const enum webhook_outcome OUTCOMES[] = {[DELIVERY_ACCEPTED] = WEBHOOK_ACCEPTED,
                                                    [DELIVERY_DUPLICATE] = WEBHOOK_DUPLICATE,
                                                    [DELIVERY_SHARE_FULL] = WEBHOOK_TOO_MANY_EVENTS,
                                                    [DELIVERY_UNAVAILABLE] = WEBHOOK_UNAVAILABLE};
    answer_sender(api, job, client, OUTCOMES[outcome]);
}

// Emits the request as a fleet-wide event, which is all that version 1.0 understands. Such an event would not
// outlast a pause.
static void emit_for_old_nodes(struct api *api, const struct job *job, uint64_t client,
                               struct event_record *event)
{
    struct ingest_result result;
    if (job->spec.is_paused)
        answer_sender(api, job->name, client, WEBHOOK_PAUSED);
    else if (event->data.size > LIMIT_EVENT_DATA_SIZE_MAX || emit(api, event, &result) != 0)
        answer_sender(api, job->name, client, WEBHOOK_OLD_NODES);
    else
        reply_when_stored(api, client, &result, CONTROL_PUT_ADDED, true);
}

void api_webhook(struct api *api, const struct webhook_report *report)
{
    struct trigger_sources *sources = api->ingest->sources;
    if (report->kind == WEBHOOK_LISTENER) {
        webhooks_on_listener(sources, report);
        return;
    }
    if (report->kind == WEBHOOK_REFUSALS) {
        webhooks_count(sources, report->job, report->outcome, report->count);
        return;
    }
    struct delivery_submission submission = {
        .data = buffer_view(&report->data), .on_done = on_delivery, .context = api, .tag = report->client};
    struct job *job = jobs_find(api->jobs, report->job);
    CLEANUP(buffer_deinit) struct buffer parameters = {0};
    enum webhook_outcome outcome = api->self->storage == EVENT_STORAGE_FULL ? WEBHOOK_DISK_FULL
                                   : refuse_event(api)                      ? WEBHOOK_UNAVAILABLE
                                                       : webhooks_admit(sources, report, &submission.event);
    if (outcome == WEBHOOK_ACCEPTED)
        outcome = webhooks_sign_parameters(sources, report, &parameters);
    submission.event.parameters = buffer_view(&parameters);
    if (outcome == WEBHOOK_DUPLICATE) // the earlier event may not be on disk yet
        reply_when_stored(api, report->client, &(struct ingest_result){.ticket = api->self->outbox.ticket},
                          CONTROL_PUT_KNOWN, false);
    else if (outcome != WEBHOOK_ACCEPTED)
        answer_sender(api, report->job, report->client, outcome);
    else if (inbox_sync_find_old_node(
                 inbox_get(&sources->deliveries, inbox_id_of(job, inbox_webhook_source(job)))))
        emit_for_old_nodes(api, job, report->client, &submission.event);
    else
        deliveries_submit(&sources->deliveries, job, &submission);
}
