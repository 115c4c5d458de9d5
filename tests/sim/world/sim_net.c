#include "tests/sim/world/sim_net.h"

#include "node/io/tcp.h"
#include "proto/base/sorted_array.h"
#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/invariants/sim_loss.h"
#include "tests/sim/world/sim_node.h"

#include <stdlib.h>
#include <string.h>

enum {
    LATENCY_MIN_MS = 1,
    LATENCY_MAX_MS = 3,
    RESEND_MS = 200,       // first retransmission timeout; doubles each time
    GIVE_UP_MS = 10000,    // the stream closes after retransmitting for this long
    UNREACHABLE_MS = 5000, // time until a connection to a machine that is off or cut off fails
    SYN_RESEND_MS = 1000,  // first retransmission timeout of a SYN; doubles each time
    HELD_POLL_MS = 50,
    UDP_HEADERS_SIZE = 28,
    TCP_HEADERS_SIZE = 52,
    KEEP_ALIVE_MS = TCP_KEEP_ALIVE_S * 1000,
};

// One direction of a stream.
struct sim_wire {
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
    struct sim_node *nodes[2];
    uint64_t numbers[2]; // each node's number for the stream; 0 for end 1 until accepted
    uint64_t processes[2];
    uint64_t moves[2];        // each machine's address change count at open; a change breaks the stream
    bool is_open[2];          // whether each end is still open
    size_t unread[2];         // bytes sent by each end since its last EVENT_STREAM_DRAINED
    struct sim_wire wires[2]; // wires[i] carries what end i sends
    uint64_t number;
    struct address source, target; // the addresses of end 0 as end 1 sees it, and the reverse
    enum event_stream_end end;
    uint64_t opened_ms, used_ms; // true times of the first SYN and of the last segment that arrived
};

struct sim_net *sim_net_new(size_t node_count)
{
    struct sim_net *net = base_alloc(1, sizeof *net);
    net->node_count = node_count;
    net->stream_count_max = LIMIT_STREAM_COUNT_MIN;
    net->min_ms = LATENCY_MIN_MS;
    net->max_ms = LATENCY_MAX_MS;
    net->datagram_max = LIMIT_DATAGRAM_SIZE_MAX;
    net->cuts = base_alloc(node_count * node_count, sizeof *net->cuts);
    net->blocks = base_alloc(node_count * node_count, sizeof *net->blocks);
    net->tcp_blocks = base_alloc(node_count, sizeof *net->tcp_blocks);
    net->of_node = base_alloc(node_count, sizeof *net->of_node);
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
    for (size_t i = 0; i < net->streams.count; i++)
        if (net->streams.items[i])
            stream_free(net->streams.items[i]);
    for (size_t i = 0; i < net->node_count; i++) {
        free(net->of_node[i].items);
        hash_index_deinit(&net->of_node[i].numbers);
    }
    free(net->streams.items);
    free(net->of_node);
    free(net->cuts);
    free(net->blocks);
    free(net->tcp_blocks);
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

static bool carries_tcp(const struct sim *sim, size_t one, size_t other)
{
    return sim_net_reaches(sim, one, other) && sim_net_reaches(sim, other, one) &&
           !sim->net->tcp_blocks[one] && !sim->net->tcp_blocks[other];
}

bool sim_net_can_dial(const struct sim *sim, size_t from, size_t to)
{
    return carries_tcp(sim, from, to) && !sim->nodes[to]->firewall.kind;
}

// Returns the machine that has this IP address, or whose NAT router has it. Ignores the port.
static struct sim_node *node_at(const struct sim *sim, const struct address *address)
{
    const size_t likely = sim_fleet_index_at(address);
    for (size_t i = 0; i < sim->node_count; i++) {
        struct sim_node *node = sim->nodes[(likely + i) % sim->node_count];
        struct address known = sim_firewall_public_address(node);
        known.port = address->port;
        if (address_equal(&known, address))
            return node;
    }
    return NULL;
}

static bool draw_loss(struct sim *sim, size_t from, size_t to)
{
    const bool is_lost = sim_chance(sim, sim->net->loss);
    if (is_lost)
        sim_loss_dropped(sim, from, to);
    return is_lost;
}

static bool carries_datagram(struct sim_node *from, const struct sim_node *to, size_t size)
{
    struct sim *sim = from->sim;
    return to->core && sim_net_reaches(sim, from->index, to->index) && size <= sim->net->datagram_max &&
           !sim->net->blocks[from->index * sim->net->node_count + to->index] &&
           !draw_loss(sim, from->index, to->index);
}

static void post_datagram(struct sim_node *to, const struct address *source, struct bytes data)
{
    to->wire_bytes += UDP_HEADERS_SIZE + data.size;
    struct sim *sim = to->sim;
    struct event event = {.kind = EVENT_DATAGRAM, .is.datagram.from = *source};
    sim_node_post(to, latency_ms(sim), &event, data);
    if (sim_chance(sim, sim->net->duplication))
        sim_node_post(to, latency_ms(sim) + sim_random(sim, 50), &event, data);
}

// Sends a datagram to all machines on the subnet, which are all that are not behind a NAT.
static void broadcast(struct sim_node *from, struct bytes data)
{
    struct sim *sim = from->sim;
    sim->net->broadcast_count++;
    for (size_t i = 0; i < sim->node_count && !sim_firewall_is_nat(from); i++) {
        struct sim_node *node = sim->nodes[i];
        if (node == from)
            continue;
        sim->net->datagram_count++;
        sim->net->datagram_bytes += data.size;
        if (!node->firewall.kind && carries_datagram(from, node, data.size))
            post_datagram(node, &from->identity->address, data);
    }
}

void sim_net_datagram(struct sim_node *from, const struct address *to, struct bytes data)
{
    struct sim *sim = from->sim;
    sim->net->datagram_count++;
    sim->net->datagram_bytes += data.size;
    from->wire_bytes += UDP_HEADERS_SIZE + data.size;
    if (!to->ip_size) {
        broadcast(from, data);
        return;
    }
    const struct address source = sim_firewall_send(from, to);
    struct sim_node *node = node_at(sim, to);
    if (node && carries_datagram(from, node, data.size) && sim_firewall_receive(node, &source, to))
        post_datagram(node, &source, data);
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

enum { SCANNED_COUNT = 64 }; // a node's further streams are indexed

static void index_end(struct sim_stream *stream, int end)
{
    const struct sim_node *node = stream->nodes[end];
    struct sim_streams *streams = &node->sim->net->of_node[node->index];
    if (streams->count > SCANNED_COUNT)
        hash_index_put(&streams->numbers, node->process << 40 ^ stream->numbers[end], stream->number / 2);
}

static struct sim_stream *find(const struct sim_node *node, uint64_t number, int *ret_end)
{
    const struct sim_streams *streams = &node->sim->net->of_node[node->index];
    const size_t at = hash_index_get(&streams->numbers, node->process << 40 ^ number);
    struct sim_stream *indexed = at ? node->sim->net->streams.items[at] : NULL;
    if (indexed && (*ret_end = end_of(indexed, node, number)) >= 0)
        return indexed;
    for (size_t i = 0; i < streams->count; i++) {
        struct sim_stream *stream = streams->items[i];
        int end = end_of(stream, node, number);
        if (end < 0)
            continue;
        *ret_end = end;
        return stream;
    }
    return NULL;
}

// Returns whether the node's process can have one more connection, as end `new_end`. Counts a refusal.
static bool has_socket(const struct sim_node *node, int new_end)
{
    const struct sim_streams *streams = &node->sim->net->of_node[node->index];
    size_t counts[2] = {0};
    if (streams->count + LIMIT_DIALED_STREAM_COUNT < node->sim->net->stream_count_max)
        return true;
    for (size_t i = 0; i < streams->count; i++)
        for (int end = 0; end < 2; end++)
            counts[end] += streams->items[i]->nodes[end] == node && streams->items[i]->is_open[end];
    const size_t count_max = node->sim->net->stream_count_max;
    const bool is_free =
        counts[0] + counts[1] < count_max && (!new_end || counts[1] < count_max - LIMIT_DIALED_STREAM_COUNT);
    node->sim->net->refused_count += !is_free;
    return is_free;
}

static void add_to(struct sim_streams *streams, struct sim_stream *stream)
{
    *APPEND(streams->items, streams->count, streams->capacity) = stream;
}

static void remove_from(struct sim_streams *streams, const struct sim_stream *stream)
{
    for (size_t i = streams->count; i-- > 0;)
        if (streams->items[i] == stream)
            SORTED_REMOVE(streams->items, streams->count, i);
}

static void free_if_closed(struct sim *sim, struct sim_stream *stream)
{
    if (stream->is_open[0] || stream->is_open[1] || stream->wires[0].is_waiting ||
        stream->wires[1].is_waiting)
        return;
    for (int end = 0; end < 2; end++)
        remove_from(&sim->net->of_node[stream->nodes[end]->index], stream);
    sim->net->streams.items[stream->number / 2] = NULL;
    stream_free(stream);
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
    struct sim_wire *wire = &stream->wires[1 - end];
    struct sim *sim = node->sim;
    wire->last_ms = MAX_OF(wire->last_ms, sim->now_ms + delay_ms);
    event.is.stream.stream = stream->numbers[end];
    event.is.stream.end = stream->end;
    event.is.stream.peer = end ? stream->source : stream->target;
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

// Closes `end` because the other end has sent a FIN.
static void receive_fin(struct sim_stream *stream, int end, uint64_t delay_ms)
{
    stream->end = EVENT_END_HUNG_UP;
    close_end(stream, end, delay_ms);
}

static struct sim_stream *find_number(const struct sim *sim, uint64_t number)
{
    return sim->net->streams.items[number / 2];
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

// Returns how long the stream may be idle before a firewall forgets it. Keepalives outlast longer timeouts.
static uint64_t idle_limit_ms(const struct sim_stream *stream)
{
    uint64_t limit_ms = UINT64_MAX;
    for (int end = 0; end < 2; end++) {
        const struct sim_firewall *firewall = &stream->nodes[end]->firewall;
        if (firewall->kind && firewall->tcp_idle_ms <= KEEP_ALIVE_MS)
            limit_ms = MIN_OF(limit_ms, firewall->tcp_idle_ms);
    }
    return limit_ms;
}

static bool is_forgotten(const struct sim *sim, const struct sim_stream *stream)
{
    return sim->now_ms - stream->used_ms > idle_limit_ms(stream);
}

// Closes a stream that a firewall has forgotten, once its keepalives have gone unanswered.
static void check_keep_alive(struct sim *sim, void *context, uint64_t number)
{
    struct sim_stream *stream = find_number(sim, number);
    if (!stream || idle_limit_ms(stream) == UINT64_MAX)
        return;
    uint64_t end_ms = stream->used_ms + KEEP_ALIVE_MS + GIVE_UP_MS;
    if (sim->now_ms < end_ms) {
        sim_after(sim, end_ms - sim->now_ms, check_keep_alive, context, number);
        return;
    }
    close_end(stream, 0, 0);
    close_end(stream, 1, 0);
    free_if_closed(sim, stream);
}

static void accept_stream(struct sim *sim, struct sim_stream *stream)
{
    uint64_t delay_ms = latency_ms(sim);
    if (!has_socket(stream->nodes[1], 1)) { // the kernel completes the handshake, and the process hangs up
        post(stream, 0, 2 * delay_ms, (struct event){.kind = EVENT_STREAM_OPENED}, (struct bytes){0});
        sim_after(sim, 2 * delay_ms, fail_to_connect, NULL, stream->number);
        return;
    }
    stream->numbers[1] = stream->number;
    stream->processes[1] = stream->nodes[1]->process;
    stream->is_open[1] = true;
    index_end(stream, 1);
    stream->used_ms = sim->now_ms;
    post(stream, 1, delay_ms, (struct event){.kind = EVENT_STREAM_OPENED, .is.stream.accepted = true},
         (struct bytes){0});
    post(stream, 0, delay_ms + latency_ms(sim), (struct event){.kind = EVENT_STREAM_OPENED},
         (struct bytes){0});
    if (idle_limit_ms(stream) != UINT64_MAX)
        sim_after(sim, KEEP_ALIVE_MS, check_keep_alive, NULL, stream->number);
}

enum syn_outcome { SYN_ACCEPTED, SYN_HELD, SYN_REFUSED, SYN_DROPPED, SYN_UNREACHABLE };

static enum syn_outcome outcome_of_syn(struct sim *sim, const struct sim_stream *stream)
{
    const struct sim_node *from = stream->nodes[0], *to = node_at(sim, &stream->target);
    for (size_t i = 0; !to && i < sim->node_count; i++)
        if (address_equal(&sim->nodes[i]->identity->address, &stream->target))
            return SYN_DROPPED; // a private address behind a NAT
    if (to != stream->nodes[1] || !sim_net_reaches(sim, from->index, to->index) ||
        !sim_net_reaches(sim, to->index, from->index))
        return SYN_UNREACHABLE;
    if (!carries_tcp(sim, from->index, to->index) || from->firewall.is_resetting ||
        (to->firewall.kind && to->firewall.kind != SIM_FIREWALL_REJECT))
        return SYN_DROPPED;
    for (int direction = 0; direction < 2; direction++)
        if (sim_chance(sim, sim->net->segment_loss))
            return SYN_DROPPED;
    if (to->firewall.kind || to->firewall.is_resetting || stream->target.port != to->identity->address.port)
        return SYN_REFUSED;
    return to->core ? SYN_ACCEPTED : to->runner.is_running ? SYN_HELD : SYN_REFUSED;
}

static void send_syn(struct sim *sim, void *context, uint64_t number)
{
    struct sim_stream *stream = find_number(sim, number);
    if (!stream)
        return;
    uint64_t waited_ms = sim->now_ms - stream->opened_ms, again_ms = waited_ms + SYN_RESEND_MS;
    enum syn_outcome outcome = outcome_of_syn(sim, stream);
    if (outcome == SYN_HELD) { // the runner keeps the port open for the next network process
        sim_after(sim, HELD_POLL_MS, send_syn, context, number);
        return;
    }
    stream->end = outcome == SYN_REFUSED ? EVENT_END_REFUSED : EVENT_END_BROKEN;
    for (int i = 0; i <= (outcome == SYN_ACCEPTED); i++) // a handshake, or a SYN with its repetitions
        stream->nodes[i]->wire_bytes += (outcome == SYN_DROPPED ? 1U : 4U) * (uint64_t)TCP_HEADERS_SIZE;
    if (outcome == SYN_ACCEPTED)
        accept_stream(sim, stream);
    else if (outcome == SYN_REFUSED)
        sim_after(sim, 2 * latency_ms(sim), fail_to_connect, context, number);
    else if (outcome == SYN_UNREACHABLE && !waited_ms)
        sim_after(sim, UNREACHABLE_MS, fail_to_connect, context, number);
    else if (waited_ms + again_ms < TCP_CONNECT_MS)
        sim_after(sim, again_ms, send_syn, context, number);
    else
        sim_after(sim, TCP_CONNECT_MS - MIN_OF(waited_ms, (uint64_t)TCP_CONNECT_MS), fail_to_connect, context,
                  number);
}

void sim_net_open(struct sim_node *from, uint64_t number, const struct address *to)
{
    struct sim *sim = from->sim;
    struct sim_node *node = node_at(sim, to);
    struct sim_stream *stream = base_alloc(1, sizeof *stream);
    const bool can_dial = has_socket(from, 0);
    stream->number = sim->net->accepted += 2;
    stream->nodes[0] = from;
    stream->nodes[1] = node ? node : from;
    stream->numbers[0] = number;
    stream->processes[0] = from->process;
    stream->moves[0] = from->moves;
    stream->moves[1] = stream->nodes[1]->moves;
    stream->is_open[0] = true;
    stream->source = sim_firewall_connect(from);
    stream->target = *to;
    stream->opened_ms = sim->now_ms;
    while (sim->net->streams.count < stream->number / 2)
        add_to(&sim->net->streams, NULL);
    add_to(&sim->net->streams, stream);
    add_to(&sim->net->of_node[from->index], stream);
    if (stream->nodes[1] != from)
        add_to(&sim->net->of_node[stream->nodes[1]->index], stream);
    index_end(stream, 0);
    if (can_dial)
        send_syn(sim, NULL, stream->number);
    else
        fail_to_connect(sim, NULL, stream->number);
}

static void retransmit(struct sim *sim, void *context, uint64_t number);

static void try_later(struct sim *sim, struct sim_stream *stream, int end)
{
    struct sim_wire *wire = &stream->wires[end];
    wire->is_waiting = true;
    sim_after(sim, wire->again_ms, retransmit, NULL, stream->number << 1 | (unsigned)end);
    wire->again_ms *= 2;
}

static void wait_for_heal(struct sim *sim, struct sim_stream *stream, int end)
{
    struct sim_wire *wire = &stream->wires[end];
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
    return !has_moved && carries_tcp(sim, from, to) && !is_forgotten(sim, stream);
}

// Returns how many of `size` bytes arrive before the first lost segment.
static size_t size_before_loss(struct sim *sim, size_t size)
{
    size_t arrived = 0;
    if (!sim->net->segment_loss)
        return size;
    while (arrived < size && !sim_chance(sim, sim->net->segment_loss))
        arrived += TCP_SEGMENT_SIZE_MAX;
    return MIN_OF(arrived, size);
}

// Delivers data to the other end, and a pending close if the data `is_last`.
static void deliver(struct sim *sim, struct sim_stream *stream, int end, struct bytes data, bool is_last)
{
    int other = 1 - end;
    // The peer's kernel resets a stream that it no longer knows.
    if (!is_same_process(stream, other) || stream->nodes[other]->firewall.is_resetting ||
        (!stream->is_open[other] && !stream->wires[end].is_closing)) {
        close_end(stream, end, latency_ms(sim));
        return;
    }
    stream->used_ms = sim->now_ms;
    sim->net->stream_count += data.size > 0;
    sim->net->stream_bytes += data.size;
    for (int i = 0; i < 2; i++) // the segments, and one acknowledgement
        stream->nodes[i]->wire_bytes += data.size + (data.size / TCP_SEGMENT_SIZE_MAX + 2) * TCP_HEADERS_SIZE;
    if (data.size)
        post(stream, other, latency_ms(sim), (struct event){.kind = EVENT_STREAM_BYTES}, data);
    stream->unread[end] += data.size;
    if (stream->unread[end] >= LIMIT_STREAM_BURST_SIZE) {
        stream->unread[end] = 0;
        post(stream, end, latency_ms(sim), (struct event){.kind = EVENT_STREAM_DRAINED}, (struct bytes){0});
    }
    if (stream->wires[end].is_closing && is_last)
        receive_fin(stream, other, latency_ms(sim));
}

static void retransmit(struct sim *sim, void *context, uint64_t number)
{
    struct sim_stream *stream = find_number(sim, number >> 1);
    int end = (int)(number & 1);
    (void)context;
    if (!stream || !stream->wires[end].is_waiting)
        return;
    struct sim_wire *wire = &stream->wires[end];
    wire->is_waiting = false;
    bool is_up = is_connected(sim, stream, end);
    size_t size = is_up ? size_before_loss(sim, wire->waiting.size) : 0;
    if (is_up && size == wire->waiting.size) {
        deliver(sim, stream, end, buffer_view(&wire->waiting), true);
        buffer_clear(&wire->waiting);
    } else if (size) { // progress resets the backoff
        deliver(sim, stream, end, bytes_of(wire->waiting.data, size), false);
        wire->waiting.size -= size;
        memmove(wire->waiting.data, wire->waiting.data + size, wire->waiting.size);
        wait_for_heal(sim, stream, end);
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
    struct sim_wire *wire = &stream->wires[end];
    bool is_up = !wire->is_waiting && is_connected(sim, stream, end);
    size_t size = is_up ? size_before_loss(sim, data.size) : 0;
    if (is_up && size == data.size) {
        deliver(sim, stream, end, data, true);
        return;
    }
    if (size)
        deliver(sim, stream, end, bytes_of(data.data, size), false);
    if (data.size)
        buffer_add(&wire->waiting, data.data + size, data.size - size);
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
    const struct sim_streams *streams = &sim->net->of_node[node->index];
    for (size_t i = streams->count; i-- > 0;) {
        struct sim_stream *stream = streams->items[i];
        for (int end = 0; end < 2; end++) {
            if (stream->nodes[end] != node || !stream->is_open[end] || is_same_process(stream, end))
                continue;
            stream->is_open[end] = false;
            if (host_stays_up && is_connected(sim, stream, end))
                receive_fin(stream, 1 - end, latency_ms(sim));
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

void sim_net_cut_wire(struct sim *sim, size_t one, size_t other)
{
    sim_net_cut(sim, one, other);
    sim_net_cut(sim, other, one);
}

void sim_net_star(struct sim *sim, size_t hub)
{
    for (size_t one = 0; one < sim->node_count; one++)
        for (size_t other = 0; other < one; other++)
            if (one != hub && other != hub)
                sim_net_cut_wire(sim, one, other);
}

void sim_net_isolate(struct sim *sim, size_t node)
{
    for (size_t other = 0; other < sim->node_count; other++)
        if (other != node)
            sim_net_cut_wire(sim, node, other);
}

void sim_net_block_udp(struct sim *sim, size_t node)
{
    for (size_t other = 0; other < sim->node_count; other++)
        sim_net_block(sim, node, other);
}

void sim_net_block_tcp(struct sim *sim, size_t node)
{
    sim_check_disturbed(sim);
    sim_log(sim, "n%zu: TCP is blocked", node + 1);
    sim->net->tcp_blocks[node] = true;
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
    memset(sim->net->tcp_blocks, 0, sim->net->node_count * sizeof *sim->net->tcp_blocks);
}
