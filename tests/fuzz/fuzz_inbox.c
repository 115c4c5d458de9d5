// fuzz_inbox.c - sends MESSAGE_INBOX from a malicious gateway to a simulated node that holds deliveries, and
// checks that a valid message encodes back to its first bytes.
//
// Input: the message. Its job is `main/one` or `main/all`. Series 1 stands for the victim's current one, and
// each record is the body of an event, which the attacker signs. One fleet is reused for 300 inputs.
#include "node/core/core_state.h"
#include "tests/fuzz/fuzz.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_hostile.h"

enum { INPUTS_PER_FLEET = 300 };

static struct sim *new_fleet(void)
{
    static const struct definition_trigger TRIGGER = {.kind = DEFINITION_EVENT, .name = "main/event"};
    struct sim *sim = scenario_begin(1, 2, "2026-09-22 10:00:00");
    for (size_t i = 0; i < 2; i++)
        scenario_define(sim->nodes[0], &(struct sim_job){.name = i ? "all" : "one",
                                                         .spread = i ? DEFINITION_SPREAD_ALL : 0,
                                                         .waits = &TRIGGER,
                                                         .work = {"for=500"},
                                                         .webhook = {.gateways = "n1,n2", .port = 5281}});
    sim_run(sim, SECONDS(3));
    return sim;
}

static void aim(struct range *ranges, size_t count, const struct inbox *inbox)
{
    for (size_t i = 0; inbox && i < count; i++)
        if (ranges[i].series == 1)
            ranges[i].series = inbox->arrivals.next.series;
}

static void attack(struct sim *sim, struct inbox_message *message)
{
    CLEANUP(buffer_deinit) struct buffer records = {0}, body = {0};
    struct sim_node *victim = sim->nodes[0], *attacker = sim->nodes[1];
    struct webhook_report request = {0};
    memcpy(request.job, message->id.job, sizeof request.job);
    (void)sim_client_response(sim, sim_client_post(victim, request));
    const struct inbox *inbox = inbox_find(&victim->core->sources.deliveries, message->id);
    aim(message->held.items, message->held.count, inbox);
    aim(message->settled.items, message->settled.count, inbox);
    aim(&message->wanted, 1, inbox);
    for (struct bytes each; records.size < INBOX_MESSAGE_RECORDS_SIZE &&
                            inbox_next_record(&message->records, &each) &&
                            each.size <= LIMIT_EVENT_DATA_SIZE_MAX;) {
        CLEANUP(buffer_deinit) struct buffer record = {0};
        envelope_sign(&attacker->identity->signer, ENVELOPE_EVENT, each, &record);
        inbox_add_record(&records, buffer_view(&record));
    }
    message->records = buffer_view(&records);
    inbox_message_encode(message, &body);
    sim_hostile_send(attacker, &victim->identity->id, MESSAGE_INBOX, buffer_view(&body));
    sim_node_step(attacker, &(struct event){.kind = EVENT_DEADLINE}); // flushes the message
    sim_run(sim, 250);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct sim *sim;
    static unsigned count;
    CLEANUP(buffer_deinit) struct buffer again = {0};
    struct inbox_message message;
    if (!inbox_message_decode(bytes_of(data, size), &message))
        return 0;
    inbox_message_encode(&message, &again);
    assert(again.size <= size && bytes_equal(buffer_view(&again), bytes_of(data, again.size)));
    if (count++ % INPUTS_PER_FLEET == 0 || sim->failure[0]) {
        if (sim)
            sim_free(sim);
        sim = new_fleet();
    }
    attack(sim, &message);
    return 0;
}
