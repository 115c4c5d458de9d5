#include "tests/sim/world/sim_rogue.h"

#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/core_state.h"
#include "node/core/fleet/transport/datagram_peers.h"
#include "node/core/fleet/transport/links.h"
#include "node/ledger/occurrence_id.h"
#include "proto/peer/permit_list_message.h"
#include "proto/reason/reason.h"
#include "tests/sim/world/sim_job.h"
#include "tests/sim/world/sim_malicious.h"

#include <stdio.h>
#include <string.h>

enum { STEP_MS = 10 * 1000, GARBAGE_SIZE_MAX = 200 };

struct lie { // the random subject of one piece of traffic
    struct sim_node *rogue;
    struct sim *sim;
    const struct sim_node *other;
    struct ledger_occurrence of;
    struct run_id own_run, other_run; // the first attempt of `of`, on the rogue and on `other`
    struct ledger_epoch epoch;
    int64_t wall_ms;
};

static struct lie draw_lie(struct sim_node *rogue)
{
    struct sim *sim = rogue->sim;
    struct lie lie = {.rogue = rogue, .sim = sim, .wall_ms = sim_wall_ms(sim)};
    const char *job = sim->jobs->names[sim_random(sim, sim->jobs->name_count)].full;
    lie.other = sim->nodes[sim_random(sim, sim->node_count)];
    lie.of =
        sim_malicious_due(rogue, job, (lie.wall_ms / STEP_MS + 1 - (int64_t)sim_random(sim, 12)) * STEP_MS);
    lie.of.incarnation += sim_chance(sim, 100) ? 2 : 0;
    if (sim_chance(sim, 200))
        lie.of.target = sim_chance(sim, 500) ? rogue->identity->id : lie.other->identity->id;
    const struct occurrence_id id = occurrence_id_of(&lie.of);
    lie.own_run = run_id_of(&id, &rogue->identity->id, rogue->generation, 1);
    lie.other_run = run_id_of(&id, &lie.other->identity->id, lie.other->generation, 1);
    lie.epoch = (struct ledger_epoch){sim_between(sim, 1, 8), rogue->identity->id};
    return lie;
}

static void add_garbage(struct sim *sim, struct buffer *out)
{
    for (size_t size = sim_random(sim, GARBAGE_SIZE_MAX); size > 0; size--)
        buffer_add_u8(out, (uint8_t)sim_random(sim, sim_chance(sim, 500) ? 3 : 256));
}

// --- signed records ---

static struct ledger_claim claim_of(const struct lie *lie, bool is_own)
{
    const struct sim_node *executor = is_own ? lie->rogue : lie->other;
    return (struct ledger_claim){.occurrence = lie->of,
                                 .run = is_own ? lie->own_run : lie->other_run,
                                 .executor = executor->identity->id,
                                 .executor_generation = executor->generation,
                                 .attempt = 1,
                                 .epoch = lie->epoch,
                                 .definition = {{1}},
                                 .count = 1,
                                 .at_ms = lie->wall_ms};
}

static void write_ledger(const struct lie *lie, uint8_t kind, struct buffer *out)
{
    const bool is_own = sim_chance(lie->sim, 800), is_ok = sim_chance(lie->sim, 500);
    const struct ledger_claim claim = claim_of(lie, is_own);
    const struct ledger_result result = {.occurrence = lie->of,
                                         .run = claim.run,
                                         .attempt = 1,
                                         .status = is_ok ? LEDGER_OK : LEDGER_FAILED,
                                         .exit_code = !is_ok,
                                         .reason = "",
                                         .started_ms = lie->of.due_ms,
                                         .ended_ms = lie->of.due_ms,
                                         .count = 1,
                                         .generation = lie->rogue->generation,
                                         .definition = {{1}}};
    const struct ledger_skip skip = {.occurrence = lie->of,
                                     .last_due_ms = lie->of.due_ms,
                                     .count = 1,
                                     .status = is_ok ? LEDGER_SKIPPED : LEDGER_MISSED,
                                     .reason = "a lie",
                                     .at_ms = lie->wall_ms};
    struct ledger_cursor cursor = {.incarnation = lie->of.incarnation,
                                   .schedule_version = lie->of.schedule_version,
                                   .target = lie->of.target,
                                   .decided_ms = lie->of.due_ms,
                                   .epoch = lie->epoch};
    struct ledger_segment segment = {.run = claim.run,
                                     .stream = 1,
                                     .at_ms = lie->wall_ms,
                                     .data = bytes_of_text("a lie"),
                                     .occurrence = occurrence_id_of(&lie->of).hash,
                                     .generation = claim.executor_generation,
                                     .attempt = 1};
    memcpy(cursor.job, lie->of.job, sizeof cursor.job);
    segment.hash = ledger_segment_hash(&segment);
    if (kind == ENVELOPE_CLAIM)
        ledger_claims_encode(&claim, 1, out);
    else if (kind == ENVELOPE_RESULT)
        ledger_results_encode(&result, 1, out);
    else if (kind == ENVELOPE_SKIP)
        ledger_skips_encode(&skip, 1, out);
    else if (kind == ENVELOPE_CURSOR)
        ledger_cursors_encode(&cursor, 1, out);
    else
        ledger_segments_encode(&segment, 1, out);
}

static void write_membership(const struct lie *lie, uint8_t kind, struct buffer *out)
{
    const struct fleet *fleet = &lie->rogue->core->fleet;
    const struct members_node *self = gossip_find(fleet->gossip, &lie->rogue->identity->id);
    const struct members_node *other = gossip_find(fleet->gossip, &lie->other->identity->id);
    struct member_alive alive = fleet_describe_self(fleet, self->incarnation + 1);
    alive.clock_trusted = alive.clock_synced = true;
    alive.accepts_work = sim_chance(lie->sim, 500);
    alive.clone = lie->other->identity->address;
    if (kind == ENVELOPE_ALIVE)
        member_alive_encode(&alive, out);
    else if (kind == ENVELOPE_LEAVE)
        member_leave_encode(&(struct member_leave){self->generation, self->incarnation + 1}, out);
    else if (other)
        member_suspicion_encode(
            &(struct member_suspicion){other->id, other->generation, other->incarnation, 0}, out);
}

static void sign(const struct lie *lie, uint8_t kind, struct buffer *out)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    if (kind == ENVELOPE_EVENT) {
        struct sim_record event = sim_job_emit_as(lie->sim, lie->rogue, "go", 60 * 1000);
        buffer_add(out, event.envelope.data, event.envelope.size);
        buffer_deinit(&event.envelope);
        return;
    }
    if (kind < ENVELOPE_ALIVE || sim_chance(lie->sim, 30))
        add_garbage(lie->sim, &body);
    else if (kind < ENVELOPE_CLAIM)
        write_membership(lie, kind, &body);
    else
        write_ledger(lie, kind, &body);
    envelope_sign(&lie->rogue->identity->signer, (enum envelope_kind)kind, buffer_view(&body), out);
}

static uint8_t draw_ledger_kind(struct sim *sim)
{
    return (uint8_t)sim_between(sim, ENVELOPE_CLAIM, ENVELOPE_SEGMENT);
}

static void write_records(const struct lie *lie, uint8_t kind, struct buffer *out)
{
    CLEANUP(buffer_deinit) struct buffer envelope = {0};
    sign(lie, kind, &envelope);
    const struct bytes item = buffer_view(&envelope);
    (void)message_list_encode(&item, 1, out);
}

// --- reports ---

static struct message_health health_of(const struct lie *lie)
{
    struct message_health health = {.incarnation = lie->of.incarnation,
                                    .problem = "",
                                    .summary = {.bad_ms = lie->wall_ms,
                                                .since_ms = lie->wall_ms,
                                                .last_ms = lie->wall_ms,
                                                .state = HEALTH_FAILED,
                                                .status = LEDGER_FAILED,
                                                .last_status = LEDGER_FAILED}};
    memcpy(health.job, lie->of.job, sizeof health.job);
    return health;
}

static void write_update(const struct lie *lie, struct buffer *out)
{
    CLEANUP(buffer_deinit) struct buffer update = {0};
    control_reply_encode(&(struct control_reply){.kind = CONTROL_REPLY_RUN,
                                                 .text = "",
                                                 .is.run = {.job = lie->of.job,
                                                            .owner = "",
                                                            .node = "x",
                                                            .reason = "",
                                                            .trigger_text = "",
                                                            .count = 1,
                                                            .status = LEDGER_FAILED}},
                         &update);
    const struct bytes item = buffer_view(&update);
    (void)message_list_encode(&item, 1, out);
}

void sim_rogue_reply(struct sim_node *rogue, uint64_t number, uint8_t type, struct buffer *out)
{
    enum { COUNT = 24 };
    struct buffer envelopes[COUNT] = {{0}};
    struct bytes records[COUNT];
    struct message_health latest[COUNT];
    struct message_log_entry entries[COUNT];
    struct run_id live[COUNT];
    int64_t started_ms[COUNT];
    for (size_t i = 0; i < COUNT; i++) {
        const struct lie lie = draw_lie(rogue);
        sign(&lie, draw_ledger_kind(lie.sim), &envelopes[i]);
        records[i] = buffer_view(&envelopes[i]);
        latest[i] = health_of(&lie);
        entries[i] = (struct message_log_entry){
            .stamp = stamp_of_wall_ms(lie.wall_ms), .node = rogue->identity->id, .what = "a lie"};
        memcpy(entries[i].job, lie.of.job, sizeof entries[i].job);
        live[i] = lie.other_run;
        started_ms[i] = lie.wall_ms;
    }
    struct message_reply reply = {.number = number, .done = true};
    if (type == MESSAGE_QUERY_METRICS) {
        reply.metrics.jobs = (struct message_health_list){latest, COUNT};
    } else if (type == MESSAGE_QUERY_STATUS) {
        reply.latest = latest;
        reply.latest_count = COUNT;
    } else {
        reply = (struct message_reply){.number = number,
                                       .done = true,
                                       .envelopes = {records, COUNT},
                                       .log_entries = entries,
                                       .log_entry_count = COUNT,
                                       .live = live,
                                       .live_started_ms = started_ms,
                                       .live_count = COUNT};
    }
    message_reply_encode(&reply, out);
    for (size_t i = 0; i < COUNT; i++)
        buffer_deinit(&envelopes[i]);
}

// --- messages ---

static void write_takeover(const struct lie *lie, uint8_t type, struct buffer *out)
{
    struct message_takeover_job request = {.incarnation = lie->of.incarnation,
                                           .epoch_number = lie->epoch.number};
    struct message_promise_job reply = {.incarnation = lie->of.incarnation,
                                        .request_epoch = lie->epoch.number,
                                        .epoch_number = lie->epoch.number + 1,
                                        .epoch_node = lie->epoch.node};
    memcpy(request.job, lie->of.job, sizeof request.job);
    memcpy(reply.job, lie->of.job, sizeof reply.job);
    (void)(type == MESSAGE_TAKEOVER ? message_takeover_encode(&request, 1, out)
                                    : message_promise_encode(&reply, 1, out));
}

static void write_permits(const struct lie *lie, struct buffer *out)
{
    struct permit_list_item item = {.id = 1, .limit = 1, .is_held = true};
    memcpy(item.job, lie->of.job, sizeof item.job);
    permit_list_encode(&(struct permit_list){.group = "main/one",
                                             .generation = lie->rogue->generation + 1,
                                             .serial = lie->sim->now_ms,
                                             .items = &item,
                                             .count = 1},
                       out);
}

static void write_query(const struct lie *lie, uint8_t type, struct buffer *out)
{
    struct message_query query = {.type = type,
                                  .number = 1,
                                  .limit = 20,
                                  .run = lie->other_run,
                                  .until_ms = lie->wall_ms,
                                  .wants_jobs = true};
    if (sim_chance(lie->sim, 800))
        memcpy(query.job, lie->of.job, sizeof query.job);
    message_query_encode(&query, out);
}

static void write_compare(const struct lie *lie, struct buffer *out)
{
    struct message_compare_job job = {.omitted_ms = lie->of.due_ms};
    memcpy(job.job, lie->of.job, sizeof job.job);
    message_compare_encode(&(struct message_compare){1, lie->wall_ms, &job, 1}, out);
}

static void write_packet(const struct lie *lie, struct buffer *out)
{
    CLEANUP(buffer_deinit) struct buffer items = {0}, data = {0};
    static const uint8_t classes[] = {RUMOR_ALIVE,        RUMOR_LEAVE,    RUMOR_SUSPICION,    RUMOR_SUSPICION,
                                      FLEET_CLASS_RECORD, FLEET_CLASS_ID, FLEET_CLASS_HEALTH, UINT8_MAX};
    const uint8_t class = classes[sim_random(lie->sim, COUNT_OF(classes))];
    const struct message_health health = health_of(lie);
    if (class == RUMOR_ALIVE)
        buffer_add_u8(&data, 0); // time since the last contact
    if (class <= FLEET_CLASS_RECORD)
        sign(lie, class < RUMOR_APP ? (uint8_t)(ENVELOPE_ALIVE + class - RUMOR_ALIVE) : ENVELOPE_EVENT,
             &data);
    else if (class == FLEET_CLASS_HEALTH)
        (void)message_health_encode(&health, 1, &data);
    else
        buffer_add(&data, lie->of.job, HASH_SIZE);
    packet_add_item(&items, class, buffer_view(&data));
    packet_encode(
        &(struct packet){.type = (enum packet_type)sim_between(lie->sim, PACKET_PING, PACKET_RUMORS),
                         .sequence = (uint32_t)sim_random(lie->sim, 1000),
                         .target = lie->other->identity->id,
                         .wait_ms = 500,
                         .items = buffer_view(&items)},
        out);
}

// Writes a body that is plausible for the type. The types that are not listed get garbage.
static void write_message(const struct lie *lie, const struct sim_node *to, uint8_t type, struct buffer *out)
{
    const struct message_health health = health_of(lie);
    const struct message_dispatch dispatch = {
        (enum message_dispatch_kind)sim_between(lie->sim, MESSAGE_DISPATCH_OFFER, MESSAGE_DISPATCH_DEFERRED),
        true, lie->wall_ms, claim_of(lie, sim_chance(lie->sim, 500)), 0};
    const struct message_relay relay = {.to = to->identity->id,
                                        .from = lie->other->identity->id,
                                        .is_caller = true,
                                        .kind = MESSAGE_RELAY_OPEN};
    if (type == MESSAGE_STORE || type == MESSAGE_CATCH_UP || type == MESSAGE_PROVISIONAL)
        write_records(lie, draw_ledger_kind(lie->sim), out);
    else if (type == MESSAGE_RECORDS)
        write_records(lie, (uint8_t)(sim_random(lie->sim, 6) << 4 | sim_random(lie->sim, 5)), out);
    else if (type == MESSAGE_TAKEOVER || type == MESSAGE_TAKEOVER_REPLY)
        write_takeover(lie, type, out);
    else if (type == MESSAGE_DISPATCH)
        message_dispatch_encode(&dispatch, out);
    else if (type == MESSAGE_PERMITS || type == MESSAGE_PERMITTED)
        write_permits(lie, out);
    else if (type == MESSAGE_HEALTH || type == MESSAGE_HEALTH_WANT)
        (void)message_health_encode(&health, 1, out);
    else if (type == MESSAGE_WATCH)
        message_watch_encode(&(struct message_watch){.lease_ms = 60 * 1000}, out);
    else if (type == MESSAGE_WATCH_EVENTS)
        write_update(lie, out);
    else if (type == MESSAGE_COMPARE)
        write_compare(lie, out);
    else if (type == MESSAGE_OFFER || type == MESSAGE_MISSING)
        message_offer_encode(&(struct message_offer){sim_random(lie->sim, 20), &(struct hash){{1}}, 1}, out);
    else if (type == MESSAGE_RELAY)
        message_relay_encode(&relay, out);
    else if (type == MESSAGE_PROBE)
        write_packet(lie, out);
    else if (type == MESSAGE_PATH)
        buffer_add_u8(out, (uint8_t)sim_random(lie->sim, MESSAGE_PATH_FAILED + 1));
    else if (message_is_query(type))
        write_query(lie, type, out);
    else
        add_garbage(lie->sim, out);
}

void sim_rogue_send(struct sim_node *rogue, const struct sim_node *to)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    struct sim *sim = rogue->sim;
    if (!sim_node_is_up(rogue) || !rogue->core->self.is_ready || rogue == to)
        return;
    const struct lie lie = draw_lie(rogue);
    const uint8_t type =
        sim_chance(sim, 300) ? MESSAGE_STORE : (uint8_t)sim_random(sim, MESSAGE_TYPE_COUNT + 1);
    const bool is_datagram = sim_chance(sim, 150);
    rogue->is_malicious = true;
    if (sim_chance(sim, 20))
        add_garbage(sim, &body);
    else
        write_message(&lie, to, is_datagram ? MESSAGE_PROBE : type, &body);
    if (is_datagram && body.size)
        peers_send(&rogue->core->net, &to->identity->id, &to->identity->address, buffer_view(&body));
    else // unlike links_send(), this sends what a worker may not
        (void)links_send_direct(&rogue->core->net, &to->identity->id, type, buffer_view(&body));
    sim_node_step(rogue,
                  &(struct event){.kind = EVENT_STORED}); // a no-op, to make the core flush its effects
}
