// fuzz_dispatch.c - plays a compromised network process on the socket of a real runner: the frames of a
// script (script.h) pass through runner_listen() and its handlers. Nothing is executed or signalled
// (fake_machine.h).
//
//     wait       lets time pass: commands are spawned, and end after COMMAND_MS
//     partition  suspends the runner        restart  closes the socket        start  sends a START frame
//     send       sends a frame of any `kind` (see send_any). `flip` is XORed into the byte at `offset`, `cut`
//                drops bytes from the end, and `descriptor` attaches descriptors.
//
// Records with a NODE other than 1 are withheld until a frame names them.
//
// The runner must disconnect exactly after an invalid frame, send only valid frames, acknowledge each record,
// account for each START, start nothing while suspended, and leak no descriptor.
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "node/os/clock.h"
#include "tests/fuzz/fake_machine.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/scratch.h"
#include "tests/fuzz/script_sender.h"
#include "tests/sim/world/sim_authorize.h"
#include "tests/unit/support/support_trust.h"

enum { COMMAND_MS = 3000, VOTER_COUNT = 3, DESCRIPTOR_COUNT_MAX = 256 };

struct world {
    struct runner runner;
    struct script script;
    struct script_sender sender;
    struct link link;                  // the network process's end of the socket
    struct ballot ballot;              // the latest that the runner has drawn
    size_t received[FRAME_KIND_COUNT]; // number of replies to the latest frame, by kind
    bool is_accepted;                  // the latest record
    bool is_suspended;                 // no RESUME was sent since the runner was suspended
};

// --- the socket ---

static void read_replies(struct world *world)
{
    struct link_delivery delivery;
    const struct frame *frame = &delivery.frame;
    int outcome;
    memset(world->received, 0, sizeof world->received);
    while ((outcome = link_receive(&world->link, &delivery)) == 0) {
        if (getenv("SIM_LOUD"))
            fprintf(stderr, "line %zu: frame %d %s\n", world->script.step_count, (int)frame->kind,
                    reason_text(frame->reason).text);
        world->received[frame->kind]++;
        for (size_t i = 0; i < delivery.descriptor_count; i++)
            close(delivery.descriptors[i]);
        if (frame->kind == FRAME_RECORD_ACK)
            world->is_accepted = frame->ok;
        if (frame->kind == FRAME_BALLOT) {
            struct wire wire = wire_reading(frame->data);
            world->ballot = (struct ballot){0};
            ballot_wire(&wire, &world->ballot);
        }
        (void)!link_flush(&world->runner.child.link);
    }
    assert(outcome != LINK_MALFORMED);
}

// Replaces the network process.
static void reconnect(struct world *world)
{
    struct child *child = &world->runner.child;
    int ends[2];
    assert(!child_is_connected(child));
    link_deinit(&world->link);
    if (link_pair(ends))
        abort();
    *child = (struct child){.state = CHILD_STARTING, .pid = FAKE_MACHINE_NETWORK_PID};
    link_init(&child->link, ends[0]);
    link_init(&world->link, ends[1]);
    runner_greet(&world->runner);
    read_replies(world);
}

// Lets the runner handle the message that was just sent. `kind` is 0 if that is not a frame.
static void dispatch(struct world *world, enum frame_kind kind)
{
    struct runner *runner = &world->runner;
    const size_t run_count = runner->processes.count, parked_count = runner->parked.count;
    const bool is_valid = kind >= FRAME_RECORD && kind != FRAME_FILES_CLIENT && kind != FRAME_FILES_READY &&
                          kind != FRAME_BALLOT && kind < FRAME_ADDRESSES &&
                          (kind < FRAME_STREAM || kind > FRAME_LINE_PART);
    world->is_suspended &= kind != FRAME_RESUME;
    world->is_accepted = false;
    runner_listen(runner);
    read_replies(world);
    assert(child_is_connected(&runner->child) == is_valid);
    assert(world->received[FRAME_RECORD_ACK] == (kind == FRAME_RECORD || kind == FRAME_PROOF));
    assert(!world->is_suspended || runner->processes.count <= run_count);
    if (!is_valid)
        reconnect(world);
    else if (kind != FRAME_ENDED_ACK)
        assert(runner->processes.count + runner->parked.count + world->received[FRAME_DENIED] ==
               run_count + parked_count + (kind == FRAME_START));
}

static void send_damaged(struct world *world, const struct frame *frame, const struct script_action *damage)
{
    CLEANUP(buffer_deinit) struct buffer message = {0};
    struct frame decoded = {0};
    frame_encode(frame, &message);
    message.data[(uint64_t)damage->offset % message.size] ^= (uint8_t)damage->flip;
    message.size -= (size_t)((uint64_t)damage->cut % message.size);
    if (send(world->link.fd, message.data, message.size, 0) < 0)
        return; // too large for the socket
    (void)!frame_decode(buffer_view(&message), &decoded);
    dispatch(world, decoded.kind);
}

static bool deliver(void *context, const struct frame *frame)
{
    struct world *world = context;
    send_damaged(world, frame, &(struct script_action){0});
    return world->is_accepted;
}

// --- steps ---

// Encodes votes for the latest ballot. Bit i of `nodes` stands for node i.
static void encode_votes(const struct world *world, uint64_t nodes, struct buffer *out)
{
    struct wire wire = wire_writing(out);
    struct ballot_votes votes = {0};
    memcpy(votes.challenge, world->ballot.challenge, sizeof votes.challenge);
    for (size_t i = 0; i < SCRIPT_NODE_COUNT; i++)
        if (nodes >> i & 1)
            votes.items[votes.count++] =
                ballot_sign(&world->ballot, &world->script.fleet->identities[i].signer);
    ballot_wire_votes(&wire, &votes);
}

// Sends a frame about the script's `record` and the runner's `run` (from 0). `value` is the kind's argument.
static void send_any(struct world *world, const struct script_action *action)
{
    static const char *const ZONES[] = {"Europe/Berlin", FRAME_ZONE_VERSION,  "local",
                                        "Europe",        "../../../dev/zero", ""};
    const struct processes *processes = &world->runner.processes;
    const struct sim_record *record = script_find_record(&world->script, action->record);
    const uint64_t value = (uint64_t)action->value;
    CLEANUP(buffer_deinit) struct buffer data = {0};
    struct frame frame = {.kind = (enum frame_kind)MAX_OF((uint8_t)action->kind % FRAME_KIND_COUNT, 1),
                          .start = {.due_ms = action->due_ms,
                                    .cause = FRAME_SCHEDULED,
                                    .attempt = 1,
                                    .sent_boottime_ns = clock_boottime_ns()},
                          .proof.position = (uint16_t)action->position,
                          .signal.action = (enum frame_signal)(uint8_t)value,
                          .batch = (enum frame_batch)(uint8_t)(value / 2),
                          .ok = value % 2,
                          .heartbeat.is_idle = value % 2,
                          .consumed = {value, value},
                          .resume.boottime_ns = clock_boottime_ns() + value};
    snprintf(frame.zone, sizeof frame.zone, "%s", ZONES[value % COUNT_OF(ZONES)]);
    if ((uint64_t)action->run < processes->count)
        frame.run = processes->items[action->run]->id;
    if (record)
        frame.start.definition = frame.preflight.definition = frame.cause = record->id.hash;
    if (frame.kind == FRAME_VOTES)
        encode_votes(world, value, &data);
    for (uint64_t i = 0; frame.kind == FRAME_ENDED_ACK && i <= value % (2 * FRAME_ACK_COUNT_MAX); i++)
        buffer_add(&data, frame.run.b, sizeof frame.run.b);
    frame.data = buffer_view(record ? &record->envelope : &data);
    const int descriptors[] = {world->runner.dir.directory, world->runner.dir.directory};
    if (!action->descriptor)
        send_damaged(world, &frame, action);
    else if (link_send(&world->link, &frame, descriptors, action->descriptor == 1 ? 1 : 2) == 0)
        dispatch(world, 0);
}

// Completes the journal's sync and the spawns that wait for it.
static void spawn_commands(struct runner *runner)
{
    for (durable_start_tick(runner); runner->journal.log.is_syncing; durable_start_tick(runner))
        poll(&(struct pollfd){.fd = background_sync_fd(runner->durable.sync), .events = POLLIN}, 1, -1);
    children_tick(&runner->children, clock_now_ms());
    fake_machine_supervise(COMMAND_MS);
    children_read(&runner->children);
}

static void pass_time(struct world *world, uint64_t for_ms)
{
    struct runner *runner = &world->runner;
    runner_check_gap(runner);
    spawn_commands(runner);
    fake_machine_advance(for_ms);
    gap_sleep(&runner->gap, clock_boottime_ns());
    const uint64_t now_ms = clock_now_ms();
    processes_tick(&runner->processes, now_ms);
    preflight_tick(&runner->preflight, now_ms);
    runner_report_new(runner, now_ms);
    fake_machine_supervise(COMMAND_MS);
    children_read(&runner->children);
    read_replies(world);
}

static void run_step(struct world *world)
{
    struct script *script = &world->script;
    if (script_verbs[script->verb].kind) {
        const struct sim_record *record = script_sign(script, &world->sender.table);
        if (script->node == 0)
            script_sender_feed(&world->sender, record);
    } else if (script->verb == SCRIPT_START) {
        deliver(world, &(struct frame){.kind = FRAME_START,
                                       .start = script_sender_prepare_start(&world->sender, clock_now_ms())});
    } else if (script->verb == SCRIPT_SEND) {
        const struct script_action action = script_read_action(script);
        send_any(world, &action);
    } else if (script->verb == SCRIPT_WAIT) {
        pass_time(world, (uint64_t)script_read_action(script).ms);
    } else if (script->verb == SCRIPT_PARTITION) {
        fake_machine_advance(2 * RUNNER_GAP_MS);
        world->is_suspended = true;
    } else if (script->verb == SCRIPT_RESTART) {
        shutdown(world->link.fd, SHUT_WR);
        dispatch(world, 0);
    }
}

// --- setup ---

static void open_runner(struct runner *runner, int directory, struct background_sync *sync)
{
    static const struct runner_options OPTIONS = {.build = "fuzz", .machine.root = "/nonexistent"};
    struct reason reason;
    runner->options = &OPTIONS;
    runner->dir = (struct agent_dir){.directory = directory, .runner = directory, .net = -1, .lock = -1};
    runner->sync_at_ms = runner->report_at_ms = UINT64_MAX;
    runner->start_limiter = (struct rate_limiter){0};
    runner->durable.sync = sync;
    runner->preflight.child = &runner->child;
    runner->preflight.children = &runner->children;
    zone_files_init(&runner->zones);
    watchers_init(&runner->watchers, &runner->verified, &runner->child);
    runner->streams = (struct streams){.child = &runner->child, .ready = runner->watchers.ready};
    if (children_open(&runner->children) || !verified_open(&runner->verified, directory, &reason) ||
        journal_open(&runner->journal, directory, clock_wall_ms(), runner_add_leftover, runner) ||
        watchers_open(&runner->watchers, directory))
        abort();
}

static void close_runner(struct runner *runner)
{
    spawn_commands(runner);
    streams_deinit(&runner->streams);
    condition_commands_deinit(&runner->conditions);
    sensor_cache_free(runner->sensors);
    processes_deinit(&runner->processes);
    watchers_deinit(&runner->watchers);
    link_deinit(&runner->child.link);
    children_close(&runner->children);
    children_deinit(&runner->children);
    journal_close(&runner->journal);
    rate_limit_deinit(&runner->rate_limit);
    ballot_box_deinit(&runner->ballots);
    verified_close(&runner->verified);
    zone_files_deinit(&runner->zones);
    free(runner->durable.held);
    free(runner->answers);
}

static void send_fleet(struct world *world, const struct sim_fleet *fleet)
{
    struct node_id voters[VOTER_COUNT];
    struct sim_record list = {0};
    for (size_t i = 0; i < fleet->record_count; i++)
        script_sender_feed(&world->sender, &fleet->records[i]);
    for (size_t i = 0; i < VOTER_COUNT; i++)
        voters[i] = fleet->identities[i].id;
    const struct authority_entry entry = {.change = AUTHORITY_VOTERS,
                                          .voters = {.nodes = voters, .node_count = VOTER_COUNT}};
    list.id = support_sign_entry(&fleet->root, 2, &fleet->records[1].id.hash, entry, &list.envelope);
    script_sender_feed(&world->sender, &list);
    assert(world->is_accepted);
    buffer_deinit(&list.envelope);
}

static int count_descriptors(void)
{
    int count = 0;
    for (int fd = 0; fd < DESCRIPTOR_COUNT_MAX; fd++)
        count += fcntl(fd, F_GETFD) >= 0;
    return count;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct sim_fleet *fleet;
    static struct background_sync *sync;
    fleet = fleet ? fleet : sim_fleet_new(SCRIPT_NODE_COUNT);
    sync = sync ? sync : background_sync_open();
    const int directory = scratch_reset(), descriptor_count = count_descriptors();
    AUTO_FREE struct world *world = base_alloc(1, sizeof *world);
    world->sender = (struct script_sender){
        .script = &world->script, .runner = &world->runner, .deliver = deliver, .context = world};
    table_init(&world->sender.table);
    script_init(&world->script, fleet, bytes_of(data, size));
    sim_authorize_create_files(fleet, &fleet->identities[0], directory);
    open_runner(&world->runner, directory, sync);
    reconnect(world);
    send_fleet(world, fleet);
    while (script_next(&world->script, clock_wall_ms()))
        run_step(world);
    close_runner(&world->runner);
    link_deinit(&world->link);
    script_deinit(&world->script);
    table_deinit(&world->sender.table);
    fake_machine_reset();
    assert(count_descriptors() == descriptor_count);
    return 0;
}
