#include "tests/unit/support_room.h"

#include "gossip/gossip.h"
#include "node/core/calendar/due.h"
#include "node/core/calendar/trigger_error.h"
#include "node/core/calendar/zone.h"
#include "node/core/intake/ask.h"
#include "node/core/intake/ledger_receive.h"
#include "node/core/job/blackout.h"
#include "node/core/ledger/occurrence.h"
#include "proto/packet.h"
#include "tests/unit/support_nodes.h"

#include <stdio.h>
#include <string.h>

enum { START_MS = 20 * 24 * 3600 * 1000 }; // monotonic: this machine has been up for long

struct support_room support_room_fixture;

// Those that see what comes in, and what people ask.
static void connect_upper(struct support_room *room)
{
    struct self *self = &room->self;
    room->takeovers = (struct takeovers){.self = self,
                                         .fleet = &room->fleet,
                                         .net = &room->net,
                                         .jobs = &room->jobs,
                                         .ledger = &room->ledger,
                                         .runs = &room->runs,
                                         .schedule = &room->schedule};
    room->intake = (struct intake){.self = self,
                                   .fleet = &room->fleet,
                                   .net = &room->net,
                                   .jobs = &room->jobs,
                                   .ledger = &room->ledger,
                                   .answers = &room->answers,
                                   .causes = &room->causes,
                                   .runs = &room->runs,
                                   .schedule = &room->schedule,
                                   .takeovers = &room->takeovers};
    room->api = (struct api){.self = self,
                             .fleet = &room->fleet,
                             .net = &room->net,
                             .jobs = &room->jobs,
                             .ledger = &room->ledger,
                             .answers = &room->answers,
                             .runs = &room->runs,
                             .intake = &room->intake};
}

static void connect(struct support_room *room)
{
    struct self *self = &room->self;
    room->fleet.self = self;
    room->net = (struct net){.self = self, .fleet = &room->fleet};
    room->jobs = (struct jobs){.self = self, .fleet = &room->fleet};
    room->ledger =
        (struct ledger){.self = self, .fleet = &room->fleet, .net = &room->net, .jobs = &room->jobs};
    room->answers.self = self;
    room->causes =
        (struct causes){.self = self, .fleet = &room->fleet, .jobs = &room->jobs, .ledger = &room->ledger};
    room->runs = (struct runs){.self = self,
                               .jobs = &room->jobs,
                               .ledger = &room->ledger,
                               .answers = &room->answers,
                               .causes = &room->causes};
    room->permits = (struct permits){.jobs = &room->jobs};
    room->schedule = (struct schedule){.self = self,
                                       .fleet = &room->fleet,
                                       .net = &room->net,
                                       .jobs = &room->jobs,
                                       .ledger = &room->ledger,
                                       .answers = &room->answers,
                                       .causes = &room->causes,
                                       .runs = &room->runs,
                                       .permits = &room->permits};
    connect_upper(room);
}

static void add_to_directory(struct support_room *room, struct support_envelope record)
{
    int outcome = directory_add(&room->self.directory, &room->self.authority, buffer_view(&record.bytes));
    assert(outcome == 0);
    support_envelope_deinit(&record);
}

// Its node record by Alice, and its own keys.
static void admit(struct support_room *room, uint8_t number, const struct labels *labels)
{
    const struct envelope_signer node = support_signer(&room->self.fleet, number);
    struct support_envelope record = support_sign_node(&room->paper.alice, number, labels, 1,
                                                       authority_log_get_head(&room->self.authority).number);
    const struct record_id id = record.id;
    add_to_directory(room, record);
    add_to_directory(room, support_sign_keys(&node, &id, 1));
}

static void learn_authority(struct support_room *room)
{
    const struct authority_log *log = &room->paper.trust.log;
    uint64_t needed;
    support_trust_new_log(&room->paper.trust, &room->self.authority);
    for (size_t i = 0; i < log->entry_count; i++)
        if (!authority_log_has(&room->self.authority, log->entries[i]->number, &log->entries[i]->id.hash)) {
            int outcome =
                authority_log_add(&room->self.authority, buffer_view(&log->entries[i]->envelope), &needed);
            assert(outcome == 0);
        }
}

static void start_self(struct support_room *room)
{
    static const uint8_t seed[RANDOM_SEED_SIZE] = {1}, secret[32] = {2};
    struct self *self = &room->self;
    self->fleet = room->paper.trust.fleet;
    self->signer = support_signer(&self->fleet, SUPPORT_NODE);
    self->id = node_id_of(&self->signer.key);
    self->generation = self->spoken = 1;
    self->slots = 4;
    self->is_booted = self->is_loaded = self->is_runner_ready = self->is_ready = true;
    self->now_ms = self->booted_ms = START_MS;
    self->wall_ms = self->clock.shown_ms = self->clock.old_ms = SUPPORT_WALL_MS;
    self->clock.is_begun = true;
    random_init(&self->random, seed);
    table_init(&self->table);
    directory_init(&self->directory);
    event_set_init(&self->events);
    learn_authority(room);
    memcpy(self->datagram_secret, secret, sizeof self->datagram_secret);
    peers_init(&room->net, secret);
}

void support_room_init(struct support_room *room)
{
    *room = (struct support_room){0};
    support_table_init(&room->paper);
    connect(room);
    start_self(room);
    dispatch_begin(&room->schedule, NULL);
    const struct gossip_options options = {
        .self = room->self.id, .now_ms = room->self.now_ms, .wall_ms = room->self.wall_ms};
    room->fleet.gossip = gossip_new(&options);
    room->fleet.recheck_ms = UINT64_MAX;
    room->fleet.returned_ms = room->self.now_ms;
    admit(room, SUPPORT_NODE, NULL);
}

void support_room_deinit(struct support_room *room)
{
    outbox_deinit(&room->self.outbox);
    gossip_free(room->fleet.gossip);
    peers_deinit(&room->net.peers);
    links_deinit(&room->net.links);
    door_guests_deinit(&room->net.door);
    sync_deinit(&room->net.sync);
    takeovers_deinit(&room->takeovers);
    ask_deinit(&room->intake);
    past_deinit(&room->intake.past);
    replication_deinit(&room->ledger.replication);
    anti_entropy_deinit(&room->ledger.anti_entropy);
    provisional_deinit(&room->ledger.provisional);
    coalesce_deinit(&room->runs.held);
    runs_deinit(&room->runs);
    strays_deinit(&room->schedule.strays);
    handover_deinit(&room->schedule.handover);
    permits_deinit(&room->permits);
    answers_deinit(&room->answers);
    ends_deinit(&room->causes.ends);
    comings_deinit(&room->causes.comings);
    owners_deinit(&room->jobs.owners);
    jobs_deinit(&room->jobs);
    ledger_writer_deinit(&room->ledger.writer);
    zones_deinit(&room->self.zones);
    event_set_deinit(&room->self.events);
    table_deinit(&room->self.table);
    directory_deinit(&room->self.directory);
    authority_log_deinit(&room->self.authority);
    support_table_deinit(&room->paper);
}

int support_room_set_up(void **state)
{
    (void)state;
    support_room_init(&support_room_fixture);
    return 0;
}

int support_room_tear_down(void **state)
{
    (void)state;
    support_room_deinit(&support_room_fixture);
    return 0;
}

void support_room_pass(struct support_room *room, int64_t ms)
{
    room->self.now_ms += (uint64_t)ms;
    room->self.wall_ms += ms;
    room->self.clock.shown_ms += ms;
    room->self.clock.old_ms += ms;
    room->self.boottime_ns += (uint64_t)ms * 1000000;
}

struct node_id support_room_hear(struct support_room *room, uint8_t number, struct member_alive alive)
{
    const struct envelope_signer signer = support_signer(&room->self.fleet, number);
    const struct address address = {.ip = {192, 0, 2, number}, .ip_size = 4, .port = 5289};
    struct buffer body = {0}, envelope = {0};
    alive.generation = alive.generation ? alive.generation : 1;
    alive.probe_interval_ms = GOSSIP_PROBE_INTERVAL_MS;
    strcpy(alive.version, "0.1.0");
    if (!alive.address_count) {
        alive.addresses = &address;
        alive.address_count = 1;
    }
    member_alive_encode(&alive, &body);
    envelope_sign(&signer, ENVELOPE_ALIVE, buffer_view(&body), &envelope);
    // `from`: this node itself has just had an answer of it.
    const struct gossip_record record = {
        .signer = node_id_of(&signer.key), .envelope = buffer_view(&envelope), .from = room->self.id};
    int outcome = gossip_add_alive(room->fleet.gossip, &record, &alive);
    assert(outcome == 0 && fleet_is_counted(&room->fleet, &record.signer));
    buffer_deinit(&envelope);
    buffer_deinit(&body);
    return record.signer;
}

struct node_id support_room_meet(struct support_room *room, uint8_t number, const struct labels *labels)
{
    const struct member_alive alive = {
        .incarnation = 1, .slots = 4, .takes_work = true, .clock_trusted = true};
    admit(room, number, labels);
    (void)peers_follow(&room->net);
    return support_room_hear(room, number, alive);
}

struct node_id support_room_meet_executor(struct support_room *room, uint8_t number, uint8_t free_count)
{
    static const struct resources_item slots = {RESOURCES_SLOTS, 4};
    const struct member_alive alive = {
        .incarnation = 1, .slots = 4, .capacity = {&slots, 1}, .takes_work = true, .clock_trusted = true};
    admit(room, number, NULL);
    (void)peers_follow(&room->net);
    const struct node_id id = support_room_hear(room, number, alive);
    gossip_note_free_slots(room->fleet.gossip, &id, free_count);
    return id;
}

void support_room_lose(struct support_room *room, const struct node_id *id)
{
    gossip_expel(room->fleet.gossip, id);
}

void support_room_expel(struct support_room *room, uint8_t number)
{
    uint64_t authority_number = authority_log_get_head(&room->self.authority).number;
    add_to_directory(room, support_sign_expulsion(&room->paper.alice, number, authority_number));
}

static void accuse(struct support_room *room, const struct member_suspicion *suspicion)
{
    struct buffer body = {0}, envelope = {0};
    member_suspicion_encode(suspicion, &body);
    envelope_sign(&room->self.signer, ENVELOPE_SUSPICION, buffer_view(&body), &envelope);
    const struct gossip_record record = {
        .signer = room->self.id, .envelope = buffer_view(&envelope), .vouched_ms = GOSSIP_NOT_VOUCHED};
    (void)gossip_add_suspicion(room->fleet.gossip, &record, suspicion);
    buffer_deinit(&envelope);
    buffer_deinit(&body);
}

static void advance(struct support_room *room, int64_t ms)
{
    support_room_pass(room, ms);
    gossip_advance(room->fleet.gossip, room->self.now_ms, room->self.clock.shown_ms, 0);
}

void support_room_wait(struct support_room *room, const struct node_id *id)
{
    struct gossip_output output;
    for (int i = 0; id ? fleet_state_of(&room->fleet, id) != FLEET_DEAD : !fleet_is_settled(&room->fleet);
         i++) {
        assert(i < 10000);
        advance(room, 100);
        while (gossip_next_output(room->fleet.gossip, &output)) {
            const struct member_suspicion suspicion = output.suspicion;
            if (output.kind == GOSSIP_SIGN_SUSPICION)
                accuse(room, &suspicion);
        }
    }
}

static void answer(struct support_room *room, const struct gossip_output *asked, int64_t wall_ms)
{
    const struct node_id from = asked->node;
    const struct address address = asked->address;
    struct packet ping;
    struct buffer bytes = {0};
    if (asked->kind != GOSSIP_SEND || packet_decode(asked->data, &ping) || ping.type != PACKET_PING)
        return;
    const struct packet ack = {.type = PACKET_ACK, .sequence = ping.sequence, .wall_ms = (uint64_t)wall_ms};
    packet_encode(&ack, &bytes);
    gossip_receive(room->fleet.gossip, &from, &address, buffer_view(&bytes));
    buffer_deinit(&bytes);
}

void support_room_talk(struct support_room *room, int64_t ms, int64_t ahead_ms)
{
    struct gossip_output output;
    for (int64_t passed_ms = 0; passed_ms < ms; passed_ms += 100) {
        advance(room, 100);
        while (gossip_next_output(room->fleet.gossip, &output))
            answer(room, &output, room->self.clock.shown_ms + ahead_ms);
    }
}

void support_room_take(struct support_room *room, struct support_record record)
{
    struct record_id id;
    int outcome = table_add(&room->self.table, &room->self.authority, buffer_view(&record.envelope), &id);
    assert(outcome == 0);
    support_record_deinit(&record);
}

static void compile(struct trigger_state *slot, const struct definition *definition, size_t trigger)
{
    const struct definition_trigger *of = &definition->triggers[trigger];
    struct trigger_error error;
    slot->trigger = (uint16_t)trigger;
    slot->cursor.decided_ms = slot->cursor.written_ms = stamp_wall_ms(definition->since);
    slot->end_period_ms = of->from_end ? (int64_t)of->period_ms : 0;
    if (of->kind == DEFINITION_EVERY && of->period_ms < COALESCE_PERIOD_MS)
        slot->block_step_ms = (uint32_t)of->period_ms;
    int outcome = due_open(definition, trigger, zone_utc(), &slot->compiled, &error);
    if (outcome == DUE_NO_CALENDAR)
        outcome = blackout_open(definition, zone_utc(), &slot->barred, &error);
    assert(outcome != DUE_REFUSED);
}

struct job *support_room_job(struct support_room *room, const struct definition *definition)
{
    struct support_record record = {0};
    struct definition made = *definition;
    char name[NAME_JOB_ROOM];
    made.authority_number = authority_log_get_head(&room->self.authority).number;
    record.id = support_sign_definition(&room->paper.alice, &made, &record.envelope);
    const struct hash id = record.id.hash;
    support_room_take(room, record);
    name_join_job(made.namespace_name, made.name, name);
    struct job *job = jobs_get(&room->jobs, name);
    jobs_free_triggers(job);
    job->life = made.life;
    job->row = jobs_row(&room->jobs, name);
    job->spec.definition_id = id;
    job->spec.signer = node_id_of(&room->paper.alice.key);
    job->spec.schedule_version = made.schedule_version;
    job->spec.since = job->spec.signed_since = made.since;
    job->spec.max_clock_error_ms = made.max_clock_error_ms;
    job->spec.is_per_node = made.spread == DEFINITION_SPREAD_ALL;
    job->spec.fanout_kind = (uint8_t)made.parts.kind;
    job->spec.runs_anywhere = !definition_chooses_nodes(&made);
    job->spec.zone_tag = jobs_zone_tag(&made);
    job->trigger_count = made.trigger_count;
    job->triggers = base_alloc(job->trigger_count, sizeof *job->triggers);
    for (size_t i = 0; i < job->trigger_count; i++) {
        compile(&job->triggers[i], &made, i);
        job->spec.needs_clock |= due_needs_clock(&made.triggers[i]);
        job->spec.has_event_trigger |= !due_has_calendar(&made.triggers[i]);
    }
    job->tenure.role = TENURE_OWNER;
    job->tenure.epoch = job->tenure.promised = (struct ledger_epoch){1, room->self.id};
    return job;
}

struct ledger_claim support_room_claim(struct support_room *room, struct job *job, int64_t due_ms,
                                       const struct node_id *executor)
{
    const struct known_key key = schedule_key(&room->schedule, job, &job->triggers[0], due_ms);
    const struct occurrence_id occurrence = jobs_occurrence_id(job, &key);
    struct ledger_claim claim = schedule_claim_of(&room->schedule, job, &key, 1);
    claim.run = run_id_of(&occurrence, executor, 1, 1);
    claim.executor = *executor;
    claim.executor_generation = 1;
    claim.epoch.node = *executor;
    claim.at_ms = due_ms - SCHEDULE_AHEAD_MS;
    known_claim(&job->known, &claim);
    return claim;
}

void support_room_end(struct support_room *room, struct job *job, const struct ledger_claim *claim,
                      enum ledger_status status)
{
    const struct ledger_result result = {.occurrence = claim->occurrence,
                                         .run = claim->run,
                                         .attempt = claim->attempt,
                                         .status = status,
                                         .reason = "",
                                         .started_ms = claim->occurrence.due_ms,
                                         .ended_ms = room->self.wall_ms,
                                         .count = 1,
                                         .generation = claim->executor_generation};
    known_result(&job->known, &result, &claim->executor);
}

void support_room_read(struct support_room *room, uint8_t number, const struct ledger_result *result,
                       void (*each)(void *context, const struct event_row *row), void *context)
{
    const struct envelope_signer signer = support_signer(&room->self.fleet, number);
    struct buffer body = {0}, envelope = {0};
    ledger_results_encode(result, 1, &body);
    envelope_sign(&signer, ENVELOPE_RESULT, buffer_view(&body), &envelope);
    bool is_read = ledger_receive_read(&room->self, buffer_view(&envelope), each, context);
    assert(is_read);
    buffer_deinit(&envelope);
    buffer_deinit(&body);
}

const struct effect *support_room_next(struct support_room *room, enum effect_kind kind)
{
    static struct effect effect;
    while (outbox_next(&room->self.outbox, &effect))
        if (effect.kind == kind)
            return &effect;
    return NULL;
}

const struct frame *support_room_next_frame(struct support_room *room, enum frame_kind kind)
{
    const struct effect *effect;
    while ((effect = support_room_next(room, EFFECT_FRAME)))
        if (effect->is.frame.kind == kind)
            return &effect->is.frame;
    return NULL;
}

void support_room_forget(struct support_room *room)
{
    struct effect effect;
    while (outbox_next(&room->self.outbox, &effect))
        ;
}

static size_t read_said(const struct support_room *room, const struct node_id *to, enum message_type type,
                        size_t index, struct bytes *ret_body)
{
    const struct link *link = links_find_node(&room->net, to);
    size_t count = 0;
    struct reader reader = reader_of(link ? buffer_view(&link->waiting) : (struct bytes){0});
    while (reader.rest.size) {
        bool is_one = reader_u8(&reader) == type;
        const struct bytes body = reader_bytes(&reader, reader_u32(&reader));
        if (is_one && count++ == index)
            *ret_body = body;
    }
    return count;
}

size_t support_room_count_said(const struct support_room *room, const struct node_id *to,
                               enum message_type type)
{
    struct bytes none;
    return read_said(room, to, type, SIZE_MAX, &none);
}

struct bytes support_room_said(const struct support_room *room, const struct node_id *to,
                               enum message_type type, size_t index)
{
    struct bytes body = {0};
    (void)read_said(room, to, type, index, &body);
    return body;
}

struct bytes support_room_last_said(const struct support_room *room, const struct node_id *to,
                                    enum message_type type)
{
    return support_room_said(room, to, type, support_room_count_said(room, to, type) - 1);
}
