#include "tests/sim/world/sim_net.h"

#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/world/sim_node.h"

#include <stdlib.h>

enum {
    LATENCY_MIN_MS = 1,
    LATENCY_MAX_MS = 3,
    RESEND_MS = 200,    // first retransmission timeout; doubles each time
    GIVE_UP_MS = 10000, // the stream closes after retransmitting for this long
    CONNECT_MS = 5000,  // connect timeout
};

// One direction of a stream.
struct wire {
    struct sim_node *to;
    uint64_t number;       // receiver's stream number, or 0 if not yet known
    uint64_t process;      // receiver's process number
    uint64_t last_ms;      // arrival time of the last data sent
    struct buffer waiting; // data held back by a partition
    bool is_waiting;
    uint64_t waiting_since_ms, again_ms;
    bool is_closing; // close once the waiting data is delivered
};

// A connection between two nodes. End 0 is the end that opened it.
struct sim_stream {
    struct sim_stream *next;
    struct sim_node *nodes[2];
    uint64_t numbers[2]; // each node's number for the stream; 0 for end 1 until accepted
    uint64_t processes[2];
    uint64_t moves[2];    // each machine's address change count at open; a change breaks the stream
    bool is_open[2];      // whether each end is still open
    size_t unread[2];     // bytes sent by each end since its last EVENT_STREAM_DRAINED
    struct wire wires[2]; // wires[i] carries what end i sends
    uint64_t number;
};

struct sim_net *sim_net_new(size_t node_count)
{
    struct sim_net *net = base_alloc(1, sizeof *net);
    net->node_count = node_count;
    net->min_ms = LATENCY_MIN_MS;
    net->max_ms = LATENCY_MAX_MS;
    net->datagram_max = LIMIT_DATAGRAM_SIZE_MAX;
    net->cuts = base_alloc(node_count * node_count, sizeof *net->cuts);
    net->blocks = base_alloc(node_count * node_count, sizeof *net->blocks);
    return net;
}

static void stream_free(struct sim_stream *stream)
{
    buffer_deinit(&stream->wires[0].waiting);
    buffer_deinit(&stream->wires[1].waiting);
    free(stream);
}

void sim_net_free(struct sim_net *net)
{
    while (net->streams) {
        struct sim_stream *stream = net->streams;
        net->streams = stream->next;
        stream_free(stream);
    }
    free(net->cuts);
    free(net->blocks);
    free(net);
}

bool sim_net_reaches(const struct sim *sim, size_t from, size_t to)
{
    const struct sim_node *receiver = sim->nodes[to], *sender = sim->nodes[from];
    bool cut = sim->net->cuts[from * sim->net->node_count + to];
    return !cut && receiver->is_on && !receiver->is_asleep && sender->is_on && !sender->is_asleep;
}

static uint64_t latency_ms(struct sim *sim)
{
    return sim_between(sim, sim->net->min_ms, sim->net->max_ms);
}

static struct sim_node *node_at(const struct sim *sim, const struct address *address)
{
    for (size_t i = 0; i < sim->node_count; i++)
        if (address_equal(&sim->fleet->identities[i].address, address))
            return sim->nodes[i];
    return NULL;
}

void sim_net_datagram(struct sim_node *from, const struct address *to, struct bytes data)
{
    struct sim *sim = from->sim;
    sim->net->broadcast_count += !to->ip_size;
    for (size_t i = 0; !to->ip_size && i < sim->node_count; i++) // broadcast: all machines are on one subnet
        if (sim->nodes[i] != from)
            sim_net_datagram(from, &sim->fleet->identities[i].address, data);
    struct sim_node *node = node_at(sim, to);
    sim->net->datagram_count++;
    sim->net->datagram_bytes += data.size;
    if (!node || !node->core || !sim_net_reaches(sim, from->index, node->index) ||
        data.size > sim->net->datagram_max ||
        sim->net->blocks[from->index * sim->net->node_count + node->index] || sim_chance(sim, sim->net->loss))
        return;
    struct event event = {.kind = EVENT_DATAGRAM, .is.datagram.from = from->identity->address};
    sim_node_post(node, latency_ms(sim), &event, data);
    if (sim_chance(sim, sim->net->duplication))
        sim_node_post(node, latency_ms(sim) + sim_random(sim, 50), &event, data);
}

// Returns which end of the stream the node's current process knows as `number`, or -1.
static int end_of(const struct sim_stream *stream, const struct sim_node *node, uint64_t number)
{
    for (int end = 0; end < 2; end++)
        if (stream->nodes[end] == node && stream->numbers[end] == number &&
            stream->processes[end] == node->process && stream->is_open[end])
            return end;
    return -1;
}

static struct sim_stream *find(const struct sim_node *node, uint64_t number, int *ret_end)
{
    for (struct sim_stream *stream = node->sim->net->streams; stream; stream = stream->next) {
        int end = end_of(stream, node, number);
        if (end < 0)
            continue;
        *ret_end = end;
        return stream;
    }
    return NULL;
}

static void free_if_closed(struct sim *sim, struct sim_stream *stream)
{
    if (stream->is_open[0] || stream->is_open[1] || stream->wires[0].is_waiting ||
        stream->wires[1].is_waiting)
        return;
    for (struct sim_stream **at = &sim->net->streams; *at; at = &(*at)->next) {
        if (*at != stream)
            continue;
        *at = stream->next;
        stream_free(stream);
        return;
    }
}

static bool is_same_process(const struct sim_stream *stream, int end)
{
    const struct sim_node *node = stream->nodes[end];
    return node->core && node->process == stream->processes[end];
}

// Posts an event to the process at `end`, keeping the order of the stream's events.
static void post(struct sim_stream *stream, int end, uint64_t delay_ms, struct event event, struct bytes data)
{
    struct sim_node *node = stream->nodes[end];
    struct wire *wire = &stream->wires[1 - end];
    struct sim *sim = node->sim;
    wire->last_ms = MAX_OF(wire->last_ms, sim->now_ms + delay_ms);
    event.is.stream.stream = stream->numbers[end];
    event.is.stream.peer = stream->nodes[1 - end]->identity->address;
    if (is_same_process(stream, end))
        sim_node_post(node, wire->last_ms - sim->now_ms, &event, data);
}

static void close_end(struct sim_stream *stream, int end, uint64_t delay_ms)
{
    if (!stream->is_open[end])
        return;
    stream->is_open[end] = false;
    post(stream, end, delay_ms, (struct event){.kind = EVENT_STREAM_CLOSED}, (struct bytes){0});
}

static struct sim_stream *find_number(const struct sim *sim, uint64_t number)
{
    struct sim_stream *stream = sim->net->streams;
    while (stream && stream->number != number)
        stream = stream->next;
    return stream;
}

static void fail_to_connect(struct sim *sim, void *context, uint64_t number)
{
    struct sim_stream *stream = find_number(sim, number);
    (void)context;
    if (!stream)
        return;
    close_end(stream, 0, 0);
    free_if_closed(sim, stream);
}

void sim_net_open(struct sim_node *from, uint64_t number, const struct address *to)
{
    struct sim *sim = from->sim;
    struct sim_node *node = node_at(sim, to);
    struct sim_stream *stream = base_alloc(1, sizeof *stream);
    stream->next = sim->net->streams;
    sim->net->streams = stream;
    stream->number = sim->net->accepted += 2;
    stream->nodes[0] = from;
    stream->nodes[1] = node ? node : from;
    stream->numbers[0] = number;
    stream->processes[0] = from->process;
    stream->moves[0] = from->moves;
    stream->moves[1] = stream->nodes[1]->moves;
    stream->is_open[0] = true;
    bool reaches = node && sim_net_reaches(sim, from->index, node->index) &&
                   sim_net_reaches(sim, node->index, from->index);
    if (!reaches || !node->core) {
        sim_after(sim, reaches ? 2 * latency_ms(sim) : CONNECT_MS, fail_to_connect, NULL, stream->number);
        return;
    }
    uint64_t delay_ms = latency_ms(sim);
    stream->numbers[1] = stream->number;
    stream->processes[1] = node->process;
    stream->is_open[1] = true;
    post(stream, 1, delay_ms, (struct event){.kind = EVENT_STREAM_OPENED, .is.stream.accepted = true},
         (struct bytes){0});
    post(stream, 0, delay_ms + latency_ms(sim), (struct event){.kind = EVENT_STREAM_OPENED},
         (struct bytes){0});
}

static void retransmit(struct sim *sim, void *context, uint64_t number);

static void try_later(struct sim *sim, struct sim_stream *stream, int end)
{
    struct wire *wire = &stream->wires[end];
    wire->is_waiting = true;
    sim_after(sim, wire->again_ms, retransmit, NULL, stream->number << 1 | (unsigned)end);
    wire->again_ms *= 2;
}

static void wait_for_heal(struct sim *sim, struct sim_stream *stream, int end)
{
    struct wire *wire = &stream->wires[end];
    if (wire->is_waiting)
        return;
    wire->waiting_since_ms = sim->now_ms;
    wire->again_ms = RESEND_MS;
    try_later(sim, stream, end);
}

static bool is_connected(const struct sim *sim, const struct sim_stream *stream, int end)
{
    size_t from = stream->nodes[end]->index, to = stream->nodes[1 - end]->index;
    bool has_moved =
        stream->moves[0] != stream->nodes[0]->moves || stream->moves[1] != stream->nodes[1]->moves;
    return !has_moved && sim_net_reaches(sim, from, to) && sim_net_reaches(sim, to, from);
}

// Delivers data, and a pending close, to the other end.
static void deliver(struct sim *sim, struct sim_stream *stream, int end, struct bytes data)
{
    int other = 1 - end;
    // The peer's kernel resets a stream that it no longer knows.
    if (!is_same_process(stream, other) || (!stream->is_open[other] && !stream->wires[end].is_closing)) {
        close_end(stream, end, latency_ms(sim));
        return;
    }
    sim->net->stream_count += data.size > 0;
    sim->net->stream_bytes += data.size;
    if (data.size)
        post(stream, other, latency_ms(sim), (struct event){.kind = EVENT_STREAM_BYTES}, data);
    stream->unread[end] += data.size;
    if (stream->unread[end] >= LIMIT_STREAM_BURST_SIZE) {
        stream->unread[end] = 0;
        post(stream, end, latency_ms(sim), (struct event){.kind = EVENT_STREAM_DRAINED}, (struct bytes){0});
    }
    if (stream->wires[end].is_closing)
        close_end(stream, other, latency_ms(sim));
}

static void retransmit(struct sim *sim, void *context, uint64_t number)
{
    struct sim_stream *stream = find_number(sim, number >> 1);
    int end = (int)(number & 1);
    (void)context;
    if (!stream || !stream->wires[end].is_waiting)
        return;
    struct wire *wire = &stream->wires[end];
    wire->is_waiting = false;
    if (is_connected(sim, stream, end)) {
        deliver(sim, stream, end, buffer_view(&wire->waiting));
        buffer_clear(&wire->waiting);
    } else if (sim->now_ms - wire->waiting_since_ms > GIVE_UP_MS || !is_same_process(stream, end)) {
        close_end(stream, end, 0);
        buffer_clear(&wire->waiting);
    } else {
        try_later(sim, stream, end);
    }
    free_if_closed(sim, stream);
}

static void send_or_wait(struct sim *sim, struct sim_stream *stream, int end, struct bytes data)
{
    struct wire *wire = &stream->wires[end];
    if (!wire->is_waiting && is_connected(sim, stream, end)) {
        deliver(sim, stream, end, data);
        return;
    }
    buffer_add(&wire->waiting, data.data, data.size);
    wait_for_heal(sim, stream, end);
}

void sim_net_send(struct sim_node *from, uint64_t number, struct bytes data)
{
    int end;
    struct sim_stream *stream = find(from, number, &end);
    if (stream && stream->numbers[1 - end])
        send_or_wait(from->sim, stream, end, data);
}

void sim_net_close(struct sim_node *from, uint64_t number)
{
    int end;
    struct sim_stream *stream = find(from, number, &end);
    if (!stream)
        return;
    stream->is_open[end] = false;
    stream->wires[end].is_closing = true;
    if (stream->numbers[1])
        send_or_wait(from->sim, stream, end, (struct bytes){0});
    free_if_closed(from->sim, stream);
}

// Drops the streams of a process that has ended. Peers see a close only if the machine still has power.
void sim_net_end_process(struct sim_node *node, bool host_stays_up)
{
    struct sim *sim = node->sim;
    for (struct sim_stream *stream = sim->net->streams, *next; stream; stream = next) {
        next = stream->next;
        for (int end = 0; end < 2; end++) {
            if (stream->nodes[end] != node || !stream->is_open[end] || is_same_process(stream, end))
                continue;
            stream->is_open[end] = false;
            if (host_stays_up && is_connected(sim, stream, end))
                close_end(stream, 1 - end, latency_ms(sim));
        }
        free_if_closed(sim, stream);
    }
}

void sim_net_cut(struct sim *sim, size_t from, size_t to)
{
    sim_check_disturbed(sim);
    sim->net->cuts[from * sim->net->node_count + to] = true;
}

void sim_net_block(struct sim *sim, size_t one, size_t other)
{
    sim->net->blocks[one * sim->net->node_count + other] = true;
    sim->net->blocks[other * sim->net->node_count + one] = true;
}

void sim_net_heal(struct sim *sim, size_t from, size_t to)
{
    sim_check_disturbed(sim);
    sim->net->cuts[from * sim->net->node_count + to] = false;
}

void sim_net_heal_all(struct sim *sim)
{
    sim_check_disturbed(sim);
    for (size_t i = 0; i < sim->net->node_count * sim->net->node_count; i++)
        sim->net->cuts[i] = sim->net->blocks[i] = false;
}
