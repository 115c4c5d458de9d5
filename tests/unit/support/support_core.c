#include "tests/unit/support/support_core.h"

#include "gossip/gossip.h"
#include "node/calendar/due_times.h"
#include "node/calendar/time_zone_tzif.h"
#include "node/calendar/trigger_error.h"
#include "node/core/jobs/job/blackout_state.h"
#include "node/core/requests/api/peer_reply.h"
#include "node/core/requests/ingest/ledger_receive.h"
#include "node/core/requests/query/peer_query.h"
#include "node/core/requests/reconcile/reconciler.h"
#include "node/core/scheduling/scheduler/launch_request.h"
#include "node/core/scheduling/scheduler/run_events.h"
#include "node/core/scheduling/triggers/triggers.h"
#include "node/ledger/occurrence_id.h"
#include "proto/peer/gossip_packet.h"
#include "tests/unit/support/support_force.h"
#include "tests/unit/support/support_nodes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { START_MS = 20 * 24 * 3600 * 1000 }; // initial monotonic time: an uptime of 20 days

struct support_core support_core_fixture;

// Wires up the top layer: takeovers, ingest and the client API.
static void connect_upper(struct support_core *core)
{
    struct self *self = &core->self;
    core->takeovers = (struct takeovers){.self = self,
                                         .fleet = &core->fleet,
                                         .net = &core->net,
                                         .jobs = &core->jobs,
                                         .ledger = &core->ledger,
                                         .runs = &core->runs,
                                         .schedule = &core->schedule};
    core->ingest = (struct ingest){.self = self,
                                   .fleet = &core->fleet,
                                   .net = &core->net,
                                   .jobs = &core->jobs,
                                   .ledger = &core->ledger,
                                   .answers = &core->answers,
                                   .sources = &core->sources,
                                   .runs = &core->runs,
                                   .schedule = &core->schedule,
                                   .takeovers = &core->takeovers};
    core->api = (struct api){.self = self,
                             .fleet = &core->fleet,
                             .net = &core->net,
                             .jobs = &core->jobs,
                             .ledger = &core->ledger,
                             .answers = &core->answers,
                             .runs = &core->runs,
                             .ingest = &core->ingest};
}

static void connect(struct support_core *core)
{
    struct self *self = &core->self;
    core->fleet.self = self;
    core->net = (struct net){.self = self, .views.self = self, .fleet = &core->fleet};
    core->jobs = (struct jobs){.self = self, .fleet = &core->fleet};
    core->ledger =
        (struct ledger){.self = self, .fleet = &core->fleet, .net = &core->net, .jobs = &core->jobs};
    content_init(&core->ledger.contents, &core->net, &core->jobs);
    core->answers.self = self;
    core->answers.net = &core->net;
    core->sources = (struct trigger_sources){
        .self = self, .fleet = &core->fleet, .jobs = &core->jobs, .ledger = &core->ledger};
    core->runs = (struct runs){.self = self,
                               .jobs = &core->jobs,
                               .ledger = &core->ledger,
                               .answers = &core->answers,
                               .sources = &core->sources};
    core->permits = (struct permits){.jobs = &core->jobs};
    core->schedule = (struct schedule){.self = self,
                                       .fleet = &core->fleet,
                                       .net = &core->net,
                                       .jobs = &core->jobs,
                                       .ledger = &core->ledger,
                                       .answers = &core->answers,
                                       .sources = &core->sources,
                                       .runs = &core->runs,
                                       .permits = &core->permits};
    triggers_init(&core->schedule);
    connect_upper(core);
    core->ingest.audit_queue.net = &core->net;
    reconciler_init(&core->ingest);
    core->answers.on_continue = api_continue_request;
    core->answers.check_peers = peer_reply_check;
    core->answers.context = &core->api;
    core->answers.read =
        (struct disk_read){api_disk_row, api_disk_done, &core->api, .on_failure = DISK_READ_FORWARD};
    core->runs.log_read =
        (struct disk_read){run_events_row, run_events_rows_done, .context = &core->schedule};
    core->jobs.low_water_read =
        (struct disk_read){takeover_on_mark, takeover_on_mark_read, .context = &core->takeovers};
}

static void add_to_directory(struct support_core *core, struct support_envelope record)
{
    int outcome = directory_add(&core->self.directory, &core->self.authority, buffer_view(&record.bytes));
    assert(outcome == 0);
    support_envelope_deinit(&record);
}

// Adds a node record signed by Alice and the node's keys record to the directory.
static void admit(struct support_core *core, uint8_t number, const struct labels *labels)
{
    const struct envelope_signer node = support_signer(&core->self.fleet, number);
    struct support_envelope record = support_sign_node(&core->keys.alice, number, labels, 1,
                                                       authority_log_get_head(&core->self.authority).number);
    const struct record_id id = record.id;
    add_to_directory(core, record);
    add_to_directory(core, support_sign_keys(&node, &id, 1));
}

static void load_authority(struct support_core *core)
{
    const struct authority_log *log = &core->keys.trust.log;
    uint64_t needed;
    support_trust_new_log(&core->keys.trust, &core->self.authority);
    for (size_t i = 0; i < log->entry_count; i++)
        if (!authority_log_has(&core->self.authority, log->entries[i]->number, &log->entries[i]->id.hash)) {
            int outcome =
                authority_log_add(&core->self.authority, buffer_view(&log->entries[i]->envelope), &needed);
            assert(outcome == 0);
        }
}

static void start_self(struct support_core *core)
{
    static const uint8_t seed[RANDOM_SEED_SIZE] = {1}, secret[32] = {2};
    struct self *self = &core->self;
    self->fleet = core->keys.trust.fleet;
    self->signer = support_signer(&self->fleet, SUPPORT_NODE);
    self->id = node_id_of(&self->signer.key);
    self->generation = self->announced = 1;
    self->slots = 4;
    self->is_booted = self->is_loaded = self->is_runner_ready = self->is_ready = true;
    self->now_ms = self->booted_ms = START_MS;
    self->wall_ms = self->clock.system_ms = self->clock.aging_ms = SUPPORT_WALL_MS;
    self->clock.was_checked = true;
    random_init(&self->random, seed);
    table_init(&self->table);
    directory_init(&self->directory);
    event_set_init(&self->events);
    load_authority(core);
    memcpy(self->datagram_secret, secret, sizeof self->datagram_secret);
    peers_init(&core->net, secret);
}

void support_core_init(struct support_core *core)
{
    *core = (struct support_core){0};
    support_table_init(&core->keys);
    connect(core);
    start_self(core);
    dispatch_init(&core->schedule, NULL);
    const struct gossip_options options = {
        .self = core->self.id, .now_ms = core->self.now_ms, .wall_ms = core->self.wall_ms};
    core->fleet.gossip = gossip_new(&options);
    core->fleet.recheck_ms = UINT64_MAX;
    core->fleet.returned_ms = core->self.now_ms;
    admit(core, SUPPORT_NODE, NULL);
}

void support_core_deinit(struct support_core *core)
{
    outbox_deinit(&core->self.outbox);
    record_queue_deinit(&core->self.unfed);
    disk_read_drop_all(&core->self);
    gossip_free(core->fleet.gossip);
    free(core->fleet.refusals.items);
    peers_deinit(&core->net.peers);
    links_deinit(&core->net.links);
    paths_deinit(&core->net.paths);
    connection_limit_deinit(&core->net.callers);
    timer_queue_deinit(&core->net.timers);
    join_sessions_deinit(&core->net.joins);
    sync_deinit(&core->net.sync);
    views_deinit(&core->net.views);
    view_sync_deinit(&core->net.view_sync);
    content_deinit(&core->ledger.contents);
    takeovers_deinit(&core->takeovers);
    peer_query_deinit(&core->ingest);
    inquiries_deinit(&core->self.inquiries);
    audit_queue_deinit(&core->ingest.audit_queue);
    held_deinit(&core->ingest.held);
    refused_deinit(&core->ingest.refused);
    replication_deinit(&core->ledger.replication);
    anti_entropy_deinit(&core->ledger.anti_entropy);
    catch_up_deinit(&core->ledger.catch_up);
    provisional_deinit(&core->ledger.provisional);
    coalesce_deinit(&core->runs.held);
    runs_deinit(&core->runs);
    orphans_deinit(&core->schedule.orphans);
    remote_dispatch_deinit(&core->schedule.remote);
    free(core->schedule.probes.items);
    permits_deinit(&core->permits);
    answers_deinit(&core->answers);
    completions_deinit(&core->sources.completions);
    stored_joins_deinit(&core->sources);
    member_events_deinit(&core->sources.member_events);
    backlogs_deinit(&core->schedule.backlogs);
    custom_events_deinit(&core->sources.custom_events);
    owners_deinit(&core->jobs.owners);
    jobs_deinit(&core->jobs);
    ledger_writer_deinit(&core->ledger.writer);
    timer_queue_deinit(&core->self.timers);
    zones_deinit(&core->self.zones);
    quarantine_deinit(&core->self.quarantine);
    time_share_deinit(&core->self.time_shares);
    event_set_deinit(&core->self.events);
    table_deinit(&core->self.table);
    directory_deinit(&core->self.directory);
    authority_log_deinit(&core->self.authority);
    support_table_deinit(&core->keys);
}

int support_core_set_up(void **state)
{
    (void)state;
    support_core_init(&support_core_fixture);
    return 0;
}

int support_core_tear_down(void **state)
{
    (void)state;
    support_core_deinit(&support_core_fixture);
    return 0;
}

void support_core_advance(struct support_core *core, int64_t ms)
{
    core->self.now_ms += (uint64_t)ms;
    core->self.wall_ms += ms;
    core->self.clock.system_ms += ms;
    core->self.clock.aging_ms += ms;
    core->self.boottime_ns += (uint64_t)ms * 1000000;
}

struct node_id support_core_alive(struct support_core *core, uint8_t number, struct member_alive alive)
{
    const struct envelope_signer signer = support_signer(&core->self.fleet, number);
    const struct address address = {.ip = {192, 0, 2, number}, .ip_size = 4, .port = 5289};
    struct buffer body = {0}, envelope = {0};
    alive.generation = alive.generation ? alive.generation : 1;
    strcpy(alive.version, "0.1.0");
    if (!alive.address_count) {
        alive.addresses = &address;
        alive.address_count = 1;
    }
    member_alive_encode(&alive, &body);
    envelope_sign(&signer, ENVELOPE_ALIVE, buffer_view(&body), &envelope);
    // Setting `from` to this node marks the member as having just answered us directly.
    const struct gossip_record record = {
        .signer = node_id_of(&signer.key), .envelope = buffer_view(&envelope), .from = core->self.id};
    int outcome = gossip_add_alive(core->fleet.gossip, &record, &alive);
    assert(outcome == 0 && fleet_is_counted(&core->fleet, &record.signer));
    buffer_deinit(&envelope);
    buffer_deinit(&body);
    return record.signer;
}

struct node_id support_core_add_peer(struct support_core *core, uint8_t number, const struct labels *labels)
{
    const struct member_alive alive = {
        .incarnation = 1, .slots = 4, .accepts_work = true, .clock_trusted = true};
    admit(core, number, labels);
    (void)peers_update(&core->net);
    return support_core_alive(core, number, alive);
}

struct node_id support_core_add_executor(struct support_core *core, uint8_t number, uint8_t free_count)
{
    static const struct resources_item slots = {RESOURCES_SLOTS, 4};
    const struct member_alive alive = {
        .incarnation = 1, .slots = 4, .capacity = {&slots, 1}, .accepts_work = true, .clock_trusted = true};
    admit(core, number, NULL);
    (void)peers_update(&core->net);
    const struct node_id id = support_core_alive(core, number, alive);
    gossip_set_peer_slots(core->fleet.gossip, &id, free_count);
    return id;
}

void support_core_lose(struct support_core *core, const struct node_id *id)
{
    gossip_expel(core->fleet.gossip, id);
}

void support_core_expel(struct support_core *core, uint8_t number)
{
    uint64_t authority_number = authority_log_get_head(&core->self.authority).number;
    add_to_directory(core, support_sign_expulsion(&core->keys.alice, number, authority_number));
}

static void add_suspicion(struct support_core *core, const struct member_suspicion *suspicion)
{
    struct buffer body = {0}, envelope = {0};
    member_suspicion_encode(suspicion, &body);
    envelope_sign(&core->self.signer, ENVELOPE_SUSPICION, buffer_view(&body), &envelope);
    const struct gossip_record record = {
        .signer = core->self.id, .envelope = buffer_view(&envelope), .vouched_ms = GOSSIP_NOT_VOUCHED};
    (void)gossip_add_suspicion(core->fleet.gossip, &record, suspicion);
    buffer_deinit(&envelope);
    buffer_deinit(&body);
}

static void advance(struct support_core *core, int64_t ms)
{
    support_core_advance(core, ms);
    gossip_advance(core->fleet.gossip, core->self.now_ms, core->self.clock.system_ms, 0);
}

void support_core_wait(struct support_core *core, const struct node_id *id)
{
    struct gossip_output output;
    for (int i = 0; id ? fleet_state_of(&core->fleet, id) != FLEET_DEAD : !fleet_is_settled(&core->fleet);
         i++) {
        assert(i < 10000);
        advance(core, 100);
        while (gossip_next_output(core->fleet.gossip, &output)) {
            const struct member_suspicion suspicion = output.suspicion;
            if (output.kind == GOSSIP_SIGN_SUSPICION)
                add_suspicion(core, &suspicion);
        }
    }
}

static void answer_ping(struct support_core *core, const struct gossip_output *output, int64_t wall_ms)
{
    const struct node_id from = output->node;
    const struct address address = output->address;
    struct packet ping;
    struct buffer bytes = {0};
    if (output->kind != GOSSIP_SEND || packet_decode(output->data, &ping) || ping.type != PACKET_PING)
        return;
    const struct packet ack = {.type = PACKET_ACK, .sequence = ping.sequence, .wall_ms = (uint64_t)wall_ms};
    packet_encode(&ack, &bytes);
    gossip_receive(core->fleet.gossip, &from, &address, buffer_view(&bytes));
    buffer_deinit(&bytes);
}

void support_core_gossip(struct support_core *core, int64_t ms, int64_t ahead_ms)
{
    struct gossip_output output;
    for (int64_t passed_ms = 0; passed_ms < ms; passed_ms += 100) {
        advance(core, 100);
        while (gossip_next_output(core->fleet.gossip, &output))
            answer_ping(core, &output, core->self.clock.system_ms + ahead_ms);
    }
}

void support_core_add_record(struct support_core *core, struct support_record record)
{
    struct record_id id;
    int outcome = table_add(&core->self.table, &core->self.authority, buffer_view(&record.envelope), &id);
    assert(outcome == 0);
    support_record_deinit(&record);
}

static void compile(struct trigger_state *slot, const struct definition *definition, size_t trigger)
{
    const struct definition_trigger *of = &definition->triggers[trigger];
    struct trigger_error error;
    FORCE(slot->cursor.decided_ms) = FORCE(slot->cursor.written_ms) = stamp_wall_ms(definition->since);
    FORCE(slot->end_period_ms) = of->from_end ? (int64_t)of->period_ms : 0;
    if (of->kind == DEFINITION_EVERY && of->period_ms < COALESCE_PERIOD_MS)
        FORCE(slot->block_step_ms) = (uint32_t)of->period_ms;
    int outcome = due_open(definition, trigger, zone_utc(), &FORCE(slot->compiled), &error);
    if (outcome == DUE_NO_CALENDAR)
        outcome = due_open_limits(definition, zone_utc(), &FORCE(slot->blackout), &error);
    assert(outcome != DUE_REFUSED);
}

struct job *support_core_job(struct support_core *core, const struct definition *definition)
{
    struct support_record record = {0};
    struct definition made = *definition;
    char name[NAME_JOB_SIZE];
    made.authority_number = authority_log_get_head(&core->self.authority).number;
    record.id = support_sign_definition(&core->keys.alice, &made, &record.envelope);
    const struct hash id = record.id.hash;
    support_core_add_record(core, record);
    name_join_job(made.namespace_name, made.name, name);
    struct job *job = jobs_get(&core->jobs, name);
    FORCE(job->incarnation) = made.incarnation;
    FORCE(job->row) = jobs_row(&core->jobs, name);
    FORCE(job->spec.definition_id) = id;
    FORCE(job->spec.signer) = node_id_of(&core->keys.alice.key);
    FORCE(job->spec.schedule_version) = made.schedule_version;
    FORCE(job->spec.since) = FORCE(job->spec.signed_since) = made.since;
    FORCE(job->spec.max_clock_error_ms) = made.max_clock_error_ms;
    FORCE(job->spec.is_per_node) = made.spread == DEFINITION_SPREAD_ALL;
    FORCE(job->spec.fanout_kind) = (uint8_t)made.fanout.kind;
    FORCE(job->spec.runs_anywhere) = !definition_chooses_nodes(&made);
    FORCE(job->spec.zone_tag) = jobs_zone_tag(&made);
    FORCE(job->spec.zone_name_tag) = member_zone_tag(made.zone);
    jobs_reset_triggers(job, &made, 0);
    for (size_t i = 0; i < job->trigger_count; i++) {
        compile(&job->triggers[i], &made, i);
        FORCE(job->spec.needs_clock) |= due_needs_clock(&made.triggers[i]);
        FORCE(job->spec.has_event_trigger) |= !due_has_calendar(&made.triggers[i]);
    }
    FORCE(job->ownership.role) = OWNER_STATE_OWNER;
    FORCE(job->ownership.epoch) = FORCE(job->ownership.promised) = (struct ledger_epoch){1, core->self.id};
    return job;
}

struct ledger_claim support_core_claim(struct support_core *core, struct job *job, int64_t due_ms,
                                       const struct node_id *executor)
{
    const struct attempts_key key = schedule_key(&core->schedule, job, &job->triggers[0], due_ms);
    const struct occurrence_id occurrence = jobs_occurrence_id(job, &key);
    struct ledger_claim claim = schedule_claim_of(&core->schedule, job, &key, 1);
    claim.run = run_id_of(&occurrence, executor, 1, 1);
    claim.executor = *executor;
    claim.executor_generation = 1;
    claim.epoch.node = *executor;
    claim.at_ms = due_ms - SCHEDULE_AHEAD_MS;
    attempts_claim(&job->attempts, &claim);
    return claim;
}

void support_core_end(struct support_core *core, struct job *job, const struct ledger_claim *claim,
                      enum ledger_status status)
{
    const struct ledger_result result = {.occurrence = claim->occurrence,
                                         .run = claim->run,
                                         .attempt = claim->attempt,
                                         .status = status,
                                         .reason = "",
                                         .started_ms = claim->occurrence.due_ms,
                                         .ended_ms = core->self.wall_ms,
                                         .count = 1,
                                         .generation = claim->executor_generation};
    attempts_result(&job->attempts, &result, &claim->executor);
}

void support_core_read(struct support_core *core, uint8_t number, const struct ledger_result *result,
                       void (*each)(void *context, const struct event_row *row), void *context)
{
    const struct envelope_signer signer = support_signer(&core->self.fleet, number);
    struct buffer body = {0}, envelope = {0};
    ledger_results_encode(result, 1, &body);
    envelope_sign(&signer, ENVELOPE_RESULT, buffer_view(&body), &envelope);
    bool is_read = ledger_receive_read(&core->self, buffer_view(&envelope), each, context);
    assert(is_read);
    buffer_deinit(&envelope);
    buffer_deinit(&body);
}

const struct effect *support_core_next(struct support_core *core, enum effect_kind kind)
{
    static struct effect effect;
    while (outbox_next(&core->self.outbox, &effect))
        if (effect.kind == kind)
            return &effect;
    return NULL;
}

const struct frame *support_core_next_frame(struct support_core *core, enum frame_kind kind)
{
    const struct effect *effect;
    while ((effect = support_core_next(core, EFFECT_FRAME)))
        if (effect->is.frame.kind == kind)
            return &effect->is.frame;
    return NULL;
}

void support_core_drain(struct support_core *core)
{
    struct effect effect;
    while (outbox_next(&core->self.outbox, &effect))
        ;
}

static size_t find_sent(const struct support_core *core, const struct node_id *to, enum message_type type,
                        size_t index, struct bytes *ret_body)
{
    const struct path *path = paths_find(&core->net, to);
    size_t count = 0;
    for (size_t i = 0; path && i < path->count; i++)
        if (path->queue[i].type == type && count++ == index)
            *ret_body = buffer_view(&path->queue[i].body);
    return count;
}

size_t support_core_count_sent(const struct support_core *core, const struct node_id *to,
                               enum message_type type)
{
    struct bytes none;
    return find_sent(core, to, type, SIZE_MAX, &none);
}

struct bytes support_core_sent(const struct support_core *core, const struct node_id *to,
                               enum message_type type, size_t index)
{
    struct bytes body = {0};
    (void)find_sent(core, to, type, index, &body);
    return body;
}

struct bytes support_core_last_sent(const struct support_core *core, const struct node_id *to,
                                    enum message_type type)
{
    return support_core_sent(core, to, type, support_core_count_sent(core, to, type) - 1);
}

void support_core_run_timers(struct support_core *core)
{
    while (timer_queue_run(&core->self.timers, core->self.now_ms))
        ;
}

void support_core_launch(struct support_core *core, struct job *job, struct jobs_pending pending)
{
    attempt_move(&pending.progress, ATTEMPT_QUEUED);
    (void)launch_run(&core->schedule, job, &pending);
}
