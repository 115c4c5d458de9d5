#include "tests/sim/world/sim_node.h"

#include "node/ledger/attempt_table.h"
#include "node/ledger/row_accessors.h"
#include "proto/peer/message.h"
#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/invariants/sim_ownership.h"
#include "tests/sim/world/sim_client.h"
#include "tests/sim/world/sim_net.h"

#include <stdlib.h>
#include <string.h>

enum {
    SPIN_MAX = 1000,      // more timer events than this in 1 ms mean a busy loop
    SERVICE_MIN_MS = 200, // delay from power-on to agent start
    SERVICE_MAX_MS = 900,
    GAP_MS = 1500,    // after a longer pause, a node must take its jobs over again
    FRAMES_MS = 10,   // maximum delivery time of a frame to the runner
    BACK_MS = 60000,  // the runner detects backward clock steps larger than this
    RESTART_MS = 50,  // time for a restarting process to finish its writes
    UPTIME_MS = 1000, // monotonic time at boot
    STARVED_RUN_MS = 100,
    STARVED_STOP_MS = 2400,
    ERROR_MS = 20, // error bound of a synchronized clock
};

#define BUILT_MS (40LL * 24 * 3600 * 1000) // age of the build when the simulation starts

struct sim_node *sim_node_new(struct sim *sim, size_t index)
{
    struct sim_node *node = base_alloc(1, sizeof *node);
    static const struct resources_item slots = {RESOURCES_SLOTS, LIMIT_RUNNING_COUNT_MAX};
    node->capacity = (struct resources){&slots, 1};
    node->sim = sim;
    node->index = index;
    node->identity = &sim->fleet->identities[index];
    sim_disk_init(&node->disk, node);
    sim_runner_init(&node->runner, node);
    return node;
}

void sim_node_free(struct sim_node *node)
{
    core_free(node->core);
    sim_input_drop(&node->input);
    sim_disk_deinit(&node->disk);
    sim_runner_deinit(&node->runner);
    free(node->firewall.flows);
    free(node);
}

uint64_t sim_node_now_ms(const struct sim_node *node)
{
    uint64_t asleep_ms = node->asleep_ms + (node->is_asleep ? node->sim->now_ms - node->asleep_since_ms : 0);
    return node->sim->now_ms - node->on_ms - asleep_ms + UPTIME_MS;
}

int64_t sim_node_wall_ms(const struct sim_node *node)
{
    return sim_wall_ms(node->sim) + node->wall_offset_ms;
}

void sim_node_boot_id(const struct sim_node *node, uint8_t out[16])
{
    memset(out, 0, 16);
    memcpy(out, &node->boot, sizeof node->boot);
}

uint64_t sim_node_boottime_ns(const struct sim_node *node)
{
    return (node->sim->now_ms - node->on_ms + UPTIME_MS) * 1000000;
}

bool sim_node_is_up(const struct sim_node *node)
{
    return node->core && !node->is_stopped && !node->is_asleep;
}

static void perform_stream(struct sim_node *node, const struct effect *effect)
{
    uint64_t stream = effect->is.stream.stream;
    if (effect->kind == EFFECT_STREAM_OPEN)
        sim_net_open(node, stream, &effect->is.stream.to);
    else if (effect->kind == EFFECT_STREAM_SEND)
        sim_net_send(node, stream, effect->is.stream.data);
    else
        sim_net_close(node, stream);
}

static void trace_write(struct sim *sim, const struct effect_write *write)
{
    sim_trace_u64(sim, write->ticket << 8 | write->kind);
    sim_trace(sim, write->record.b, sizeof write->record.b);
    sim_trace(sim, write->envelope.data, write->envelope.size);
    sim_trace(sim, write->value.data, write->value.size);
    if (write->kind == EFFECT_WRITE_EVENT_LOG)
        sim_trace(sim, write->log_entry.what, strlen(write->log_entry.what));
}

// Restarts the network process at its own request. By now, its earlier writes are committed or have failed.
static void restart_network(struct sim *sim, void *context, uint64_t number)
{
    struct sim_node *node = context;
    (void)sim;
    if (!node->core || node->process != number)
        return;
    sim_disk_flush(&node->disk);
    sim_runner_forget_ahead(&node->runner);
    sim_node_kill_network(node);
}

static void note_leaving(struct sim_node *node)
{
    const struct sim *sim = node->sim;
    if (!sim_rule(node->sim, SIM_RULE_MEMBERS, node->leaving_ms))
        sim_fail(node->sim, "%s leaves the fleet unasked", node->identity->name);
    node->has_left = true;
    node->left_heard_by = 0;
    for (size_t i = 0; i < MIN_OF(sim->node_count, (size_t)64); i++)
        node->left_heard_by |=
            (uint64_t)(sim_node_is_up(sim->nodes[i]) && sim_net_can_dial(sim, node->index, i)) << i;
}

static void perform(struct sim_node *node, const struct effect *effect)
{
    struct sim *sim = node->sim;
    sim_trace_u64(sim, effect->kind);
    switch (effect->kind) {
    case EFFECT_STORE:
        trace_write(sim, &effect->is.write);
        if (effect->is.write.kind == EFFECT_WRITE_EVENT_LOG)
            sim_log(sim, "%s: %s %s", node->identity->name, effect->is.write.log_entry.job,
                    effect->is.write.log_entry.what);
        if (sim->witness && sim->witness->on_write)
            sim->witness->on_write(sim->witness, node, &effect->is.write);
        sim_disk_write(&node->disk, &effect->is.write);
        return;
    case EFFECT_QUERY:
        sim_trace_u64(sim, effect->is.query.kind);
        sim_disk_query(&node->disk, &effect->is.query);
        return;
    case EFFECT_FRAME:
        if (effect->is.frame.kind == FRAME_START)
            sim_check_requested(sim, node, &effect->is.frame);
        sim_runner_receive(&node->runner, &effect->is.frame);
        return;
    case EFFECT_REPLY:
        sim_trace(sim, effect->is.reply.message.data, effect->is.reply.message.size);
        sim_client_reply(sim, effect->is.reply.client, effect->is.reply.message, effect->is.reply.last);
        return;
    case EFFECT_DATAGRAM:
        sim_trace(sim, effect->is.datagram.data.data, effect->is.datagram.data.size);
        sim_net_datagram(node, &effect->is.datagram.to, effect->is.datagram.data);
        return;
    case EFFECT_STREAM_OPEN:
    case EFFECT_STREAM_SEND:
    case EFFECT_STREAM_CLOSE:
        sim_trace(sim, effect->is.stream.data.data, effect->is.stream.data.size);
        perform_stream(node, effect);
        return;
    case EFFECT_STREAM_PAUSE: // the wires have no receive window
    case EFFECT_STREAM_RESUME:
        return;
    case EFFECT_NOTICE:
        if (!sim->ignores_wording)
            sim_trace(sim, effect->is.notice.text, strlen(effect->is.notice.text));
        sim_log(sim, "%s: %s", node->identity->name, effect->is.notice.text);
        return;
    case EFFECT_EXIT:
        note_leaving(node);
        return;
    case EFFECT_RESTART:
        sim_after(sim, RESTART_MS, restart_network, node, node->process);
        return;
    }
}

static void wake_up(struct sim *sim, void *context, uint64_t number)
{
    struct sim_node *node = context;
    (void)sim;
    if (number != node->wake || !sim_node_is_up(node))
        return;
    node->wake_ms = UINT64_MAX;
    struct event event = {.kind = EVENT_DEADLINE};
    sim_node_step(node, &event);
}

// Schedules the core's next wake-up at the earlier of its monotonic and wall-clock deadlines.
static void set_timer(struct sim_node *node)
{
    uint64_t now_ms;
    int64_t wall_ms;
    core_deadline(node->core, &now_ms, &wall_ms);
    uint64_t delay_ms = UINT64_MAX;
    if (now_ms != UINT64_MAX)
        delay_ms = now_ms > sim_node_now_ms(node) ? now_ms - sim_node_now_ms(node) : 0;
    if (wall_ms != INT64_MAX)
        delay_ms = MIN_OF(delay_ms, (uint64_t)MAX_OF(wall_ms - sim_node_wall_ms(node), 0));
    uint64_t wake_ms = delay_ms == UINT64_MAX ? UINT64_MAX : node->sim->now_ms + delay_ms;
    if (wake_ms == node->wake_ms)
        return;
    node->wake_ms = wake_ms;
    node->wake++;
    if (wake_ms != UINT64_MAX)
        sim_after(node->sim, delay_ms, wake_up, node, node->wake);
}

static void check_busy_loop(struct sim_node *node)
{
    if (node->spin_ms != node->sim->now_ms) {
        node->spin_ms = node->sim->now_ms;
        node->spin_count = 0;
    }
    if (++node->spin_count <= SPIN_MAX)
        return;
    uint64_t now_ms;
    int64_t wall_ms;
    core_deadline(node->core, &now_ms, &wall_ms);
    sim_fail(node->sim,
             "%s is in a busy loop: %zu timers in one millisecond; next deadlines in %lld and %lld ms",
             node->identity->name, node->spin_count, (long long)(now_ms - sim_node_now_ms(node)),
             (long long)(wall_ms - sim_node_wall_ms(node)));
}

static const struct sim_node *stepping; // the node whose core is executing, or NULL

// Shows the checker each takeover reply as it is sent, because the simulated wires carry only ciphertext.
size_t __real_message_promise_encode(const struct message_promise_job *jobs, size_t count,
                                     struct buffer *out);
size_t __wrap_message_promise_encode(const struct message_promise_job *jobs, size_t count,
                                     struct buffer *out);
size_t __wrap_message_promise_encode(const struct message_promise_job *jobs, size_t count, struct buffer *out)
{
    const size_t written = __real_message_promise_encode(jobs, count, out);
    for (size_t i = 0; stepping && i < written; i++)
        sim_ownership_replied(stepping->sim, stepping, &jobs[i]);
    return written;
}

// The same for each dispatch.
void __real_message_dispatch_encode(const struct message_dispatch *dispatch, struct buffer *out);
void __wrap_message_dispatch_encode(const struct message_dispatch *dispatch, struct buffer *out);
void __wrap_message_dispatch_encode(const struct message_dispatch *dispatch, struct buffer *out)
{
    __real_message_dispatch_encode(dispatch, out);
    if (stepping && dispatch->kind == MESSAGE_DISPATCH_START)
        sim_ownership_dispatched(stepping->sim, &dispatch->claim.run);
}

// The same for each claim that a node makes for itself.
void __real_attempts_claim(struct attempt_table *table, const struct ledger_claim *claim);
void __wrap_attempts_claim(struct attempt_table *table, const struct ledger_claim *claim);
void __wrap_attempts_claim(struct attempt_table *table, const struct ledger_claim *claim)
{
    __real_attempts_claim(table, claim);
    if (!stepping || !node_id_equal(&claim->epoch.node, &stepping->identity->id) ||
        !node_id_equal(&claim->executor, &claim->epoch.node))
        return;
    const struct event_row row = {.kind = EVENT_ROW_CLAIM, .is.claim = *claim};
    struct row_run run;
    for (uint32_t i = 0; row_run(&row, i, &run); i++)
        sim_ownership_claimed(stepping->sim, &run.id);
}

void sim_node_step(struct sim_node *node, struct event *event)
{
    struct sim *sim = node->sim;
    struct effect effect;
    event->now_ms = sim_node_now_ms(node);
    event->wall_ms = sim_node_wall_ms(node);
    event->boottime_ns = sim_node_boottime_ns(node);
    event->gap_ms = node->gap_ms;
    event->busy_us = node->busy_ms * 1000;
    node->gap_ms = node->busy_ms = 0;
    sim->step_count++;
    node->step_count++;
    if (node->sim->wiretap && (event->kind == EVENT_DATAGRAM || event->kind == EVENT_STREAM_BYTES))
        node->sim->wiretap(node,
                           event->kind == EVENT_DATAGRAM ? event->is.datagram.data : event->is.stream.data);
    sim_trace_u64(sim, sim->now_ms << 16 | node->index << 8 | event->kind);
    if (event->kind == EVENT_DEADLINE)
        check_busy_loop(node);
    stepping = node;
    core_step(node->core, event);
    stepping = NULL;
    sim_check_stepped(sim, node);
    while (core_next_effect(node->core, &effect))
        perform(node, &effect);
    if (node->has_left) // the agent exits, which ends its jobs
        sim_node_kill(node);
    else
        set_timer(node);
}

static void random_bytes(struct sim *sim, uint8_t *out, size_t size)
{
    for (size_t i = 0; i < size; i++)
        out[i] = (uint8_t)sim_random(sim, 256);
}

static void report_time_source(struct sim_node *node)
{
    struct event event = {.kind = EVENT_CLOCK,
                          .is.clock = {.is_synchronised = node->has_time_source, .error_ms = ERROR_MS}};
    sim_node_step(node, &event);
}

void sim_node_start_network(struct sim_node *node)
{
    struct sim *sim = node->sim;
    AUTO_FREE struct address *seeds = base_alloc(sim->node_count, sizeof *seeds);
    size_t seed_count = 0;
    node->generation = sim_disk_next_generation(&node->disk, (uint32_t)(node->index << 12 | node->process));
    for (size_t i = 0; i < sim->node_count; i++)
        if (i != node->index && i < sim->fleet->first_late && !sim->fleet->identities[i].is_worker)
            seeds[seed_count++] = sim->fleet->identities[i].first_address;
    struct event event = {.kind = EVENT_BOOT};
    event.is.boot = (struct event_boot){.node_key = node->identity->signer.key,
                                        .node_secret = node->identity->signer.secret,
                                        .fleet = sim->fleet->id,
                                        .generation = node->generation,
                                        .addresses = &node->identity->address,
                                        .address_count = 1,
                                        .confined = MEMBER_CONFINED_FULL,
                                        .confined_text = "",
                                        .version = "0.1.0",
                                        .built_ms = sim->start_wall_ms - BUILT_MS,
                                        .capacity = node->capacity,
                                        .discipline = node->discipline,
                                        .profile = node->profile,
                                        .stream_count_max = sim->net->stream_count_max,
                                        .seeds = seeds,
                                        .seed_count = seed_count};
    memcpy(event.is.boot.datagram_secret, node->identity->datagram_secret.b,
           sizeof event.is.boot.datagram_secret);
    random_bytes(sim, event.is.boot.seed, sizeof event.is.boot.seed);
    random_bytes(sim, event.is.boot.instance, sizeof event.is.boot.instance);
    sim_log(sim, "%s: network process starts, generation %llu", node->identity->name,
            (unsigned long long)node->generation);
    node->core = core_new();
    node->process++;
    node->up_ms = sim->now_ms;
    node->wake_ms = UINT64_MAX;
    sim_check_booted(sim, node);
    sim_node_step(node, &event);
    if (node->has_time_source)
        report_time_source(node);
    sim_disk_attach(&node->disk);
}

void sim_node_end_network(struct sim_node *node)
{
    if (!node->core)
        return;
    sim_check_exited(node->sim, node);
    core_free(node->core);
    node->core = NULL;
    node->process++;
    node->wake++;
    node->gap_ms = 0;
    sim_input_drop(&node->input);
    sim_disk_detach(&node->disk);
    sim_clients_drop(node->sim, node);
    sim_net_end_process(node, node->is_on);
}

static void start_service(struct sim *sim, void *context, uint64_t number)
{
    struct sim_node *node = context;
    (void)sim;
    if (node->is_on && node->boot == number)
        sim_node_start(node);
}

void sim_node_switch_on(struct sim_node *node)
{
    if (node->is_on)
        return;
    struct sim *sim = node->sim;
    node->is_on = true;
    node->boot++;
    node->on_ms = sim->now_ms;
    node->asleep_ms = 0;
    sim_log(sim, "%s: powered on", node->identity->name);
    sim_after(sim, sim_between(sim, SERVICE_MIN_MS, SERVICE_MAX_MS), start_service, node, node->boot);
}

void sim_node_power_cut(struct sim_node *node)
{
    if (!node->is_on)
        return;
    sim_log(node->sim, "%s: power cut", node->identity->name);
    node->is_on = node->is_asleep = node->is_stopped = node->is_starved = false;
    sim_node_end_network(node);
    sim_runner_power_cut(&node->runner);
}

void sim_node_shut_down(struct sim_node *node)
{
    struct event stopping = {.kind = EVENT_STOPPING};
    if (!node->is_on)
        return;
    sim_node_starve(node, false);
    sim_node_continue(node);
    sim_node_wake(node);
    sim_log(node->sim, "%s: shuts down", node->identity->name);
    if (node->core) {
        sim_runner_stop(&node->runner);
        sim_run(node->sim, 1000);
    }
    if (node->core)
        sim_node_step(node, &stopping);
    sim_disk_flush(&node->disk);
    sim_node_end_network(node);
    sim_processes_terminate_runs(&node->runner);
    sim_runner_kill(&node->runner);
    node->is_on = false;
}

void sim_node_kill(struct sim_node *node)
{
    if (!node->is_on)
        return;
    sim_log(node->sim, "%s: killed", node->identity->name);
    node->is_stopped = false;
    sim_node_end_network(node);
    sim_runner_kill(&node->runner);
}

void sim_node_start(struct sim_node *node)
{
    if (node->is_on && !node->has_left)
        sim_runner_start(&node->runner);
}

void sim_node_kill_network(struct sim_node *node)
{
    if (!node->core)
        return;
    sim_log(node->sim, "%s: network process killed", node->identity->name);
    sim_node_end_network(node);
    sim_runner_network_died(&node->runner);
}

// Starts a pause (stop or sleep). Returns false if the node is off or already paused.
static bool freeze(struct sim_node *node)
{
    if (!node->is_on || node->is_stopped || node->is_asleep)
        return false;
    node->stopped_ms = node->sim->now_ms;
    return true;
}

static void thaw(struct sim_node *node)
{
    sim_runner_thaw(&node->runner, node->sim->now_ms - node->stopped_ms);
    if (!node->core)
        return;
    node->continued_ms = node->sim->now_ms;
    node->gap_ms = node->sim->now_ms - node->stopped_ms;
    if (node->gap_ms > GAP_MS)
        node->gap_end_ms = node->sim->now_ms;
    node->wake_ms = UINT64_MAX;
    uint64_t process = node->process;
    if (sim_chance(node->sim, 500)) { // the timer may fire before or after the held events
        struct event event = {.kind = EVENT_DEADLINE};
        sim_node_step(node, &event);
    }
    sim_input_thaw(node);
    if (node->process != process)
        return;
    struct event event = {.kind = EVENT_DEADLINE};
    sim_node_step(node, &event);
    sim_disk_thaw(&node->disk);
}

void sim_node_stop(struct sim_node *node)
{
    if (!freeze(node))
        return;
    sim_check_disturbed(node->sim);
    sim_log(node->sim, "%s: stopped", node->identity->name);
    node->is_stopped = true;
}

void sim_node_continue(struct sim_node *node)
{
    if (!node->is_stopped)
        return;
    sim_check_disturbed(node->sim);
    sim_log(node->sim, "%s: continued", node->identity->name);
    node->is_stopped = false;
    thaw(node);
}

static void alternate_starved(struct sim *sim, void *context, uint64_t number)
{
    struct sim_node *node = context;
    if (!node->is_starved || number != node->starvation)
        return;
    if (node->is_stopped)
        sim_node_continue(node);
    else
        sim_node_stop(node);
    sim_after(sim, node->is_stopped ? STARVED_STOP_MS : STARVED_RUN_MS, alternate_starved, node, number);
}

void sim_node_starve(struct sim_node *node, bool is_starved)
{
    if (node->is_starved == is_starved || !node->is_on)
        return;
    node->is_starved = is_starved;
    if (is_starved)
        alternate_starved(node->sim, node, ++node->starvation);
    else
        sim_node_continue(node);
}

void sim_node_sleep(struct sim_node *node)
{
    if (!freeze(node))
        return;
    sim_check_disturbed(node->sim);
    sim_log(node->sim, "%s: asleep", node->identity->name);
    node->is_asleep = true;
    node->asleep_since_ms = node->sim->now_ms;
}

void sim_node_wake(struct sim_node *node)
{
    if (!node->is_asleep)
        return;
    sim_check_disturbed(node->sim);
    sim_log(node->sim, "%s: awake", node->identity->name);
    node->asleep_ms += node->sim->now_ms - node->asleep_since_ms;
    node->is_asleep = false;
    thaw(node);
}

void sim_node_step_clock(struct sim_node *node, int64_t by_ms)
{
    node->wall_offset_ms += by_ms;
    if (by_ms < 0 || by_ms > BACK_MS)
        node->clock_set_ms = node->sim->now_ms + FRAMES_MS;
    if (by_ms < -BACK_MS && node->runner.is_running)
        sim_runner_forget_ahead(&node->runner);
    sim_check_disturbed(node->sim);
    sim_log(node->sim, "%s: clock steps by %lld ms", node->identity->name, (long long)by_ms);
    if (!sim_node_is_up(node))
        return;
    struct event event = {.kind = EVENT_DEADLINE}; // a clock step fires the wall-clock timer
    node->wake_ms = UINT64_MAX;
    sim_node_step(node, &event);
}

void sim_node_set_time_source(struct sim_node *node, bool has_one)
{
    node->has_time_source = has_one;
    if (sim_node_is_up(node))
        report_time_source(node);
}

// Changes the node's address. The core is notified 50 ms later, as if by the kernel.
void sim_node_move(struct sim_node *node)
{
    struct sim *sim = node->sim;
    struct address *address = &sim->fleet->identities[node->index].address;
    struct event event = {.kind = EVENT_ADDRESSES};
    sim_check_disturbed(sim);
    node->moves++;
    *address = sim_fleet_address(node->index, node->moves);
    sim_log(sim, "%s: address is now 10.%d.%d.%d", node->identity->name, address->ip[1], address->ip[2],
            address->ip[3]);
    event.is.addresses.items = address;
    event.is.addresses.count = 1;
    if (node->core)
        sim_node_post(node, 50, &event, (struct bytes){0});
}
