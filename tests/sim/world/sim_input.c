#include "tests/sim/world/sim_input.h"

#include "proto/base/sorted_array.h"
#include "tests/sim/world/sim_node.h"

#include <stdlib.h>
#include <string.h>

enum {
    HELD_MAX = 512, // socket backlog of a process; further datagrams are dropped
    ROUND_DATAGRAM_COUNT = 32,
};

struct sim_delivery {
    struct sim_node *node;
    uint64_t process;
    struct event event;
    bool was_skipped; // by an earlier round
    size_t size;
    uint8_t bytes[];
};

void sim_input_drop(struct sim_input *input)
{
    for (size_t i = 0; i < input->count; i++)
        free(input->held[i]);
    free(input->held);
    *input = (struct sim_input){0};
}

static void deliver_request(struct sim_node *node, struct event *event, struct bytes message)
{
    struct arena arena = {0};
    arena_allow(&arena, message.size);
    int outcome = control_request_decode(message, &arena, &event->is.control.request);
    assert(outcome == 0);
    if (event->is.control.request.kind == CONTROL_LEAVE)
        node->leaving_ms = node->sim->now_ms;
    sim_node_step(node, event);
    arena_deinit(&arena);
}

static void deliver(struct sim_node *node, const struct sim_delivery *delivery)
{
    struct event event = delivery->event;
    struct bytes data = bytes_of(delivery->bytes, delivery->size);
    if (event.kind == EVENT_CONTROL) {
        deliver_request(node, &event, data);
        return;
    }
    if (event.kind == EVENT_FRAME) {
        int outcome = frame_decode(data, &event.is.frame);
        assert(outcome == 0);
    } else if (event.kind == EVENT_OUTPUT) {
        event.is.output.data = data;
    } else if (event.kind == EVENT_DATAGRAM) {
        event.is.datagram.data = data;
    } else if (event.kind == EVENT_STREAM_BYTES) {
        event.is.stream.data = data;
    }
    sim_node_step(node, &event);
}

static void deliver_held(struct sim_node *node, size_t index)
{
    AUTO_FREE struct sim_delivery *delivery = node->input.held[index];
    SORTED_REMOVE(node->input.held, node->input.count, index);
    deliver(node, delivery);
}

// Returns the index of the event that a slow process reads next. There must be one.
static size_t choose_next(struct sim_input *input)
{
    for (;; input->next++) {
        if (input->next == input->end) {
            input->next = input->datagram_count = 0;
            input->end = input->count;
        }
        struct sim_delivery *delivery = input->held[input->next];
        if (delivery->event.kind == EVENT_DATAGRAM
                ? input->datagram_count++ < ROUND_DATAGRAM_COUNT
                : delivery->event.kind != EVENT_OUTPUT || delivery->was_skipped) {
            input->end--;
            return input->next;
        }
        delivery->was_skipped = true;
    }
}

static sim_event_fn read_next;

static void plan_read(struct sim_node *node)
{
    if (node->input.is_reading || !node->input.count || !sim_node_is_up(node))
        return;
    node->input.is_reading = true;
    sim_after(node->sim, node->input_ms, read_next, node, node->process);
}

static void read_next(struct sim *sim, void *context, uint64_t number)
{
    struct sim_node *node = context;
    (void)sim;
    if (node->process != number)
        return;
    node->input.is_reading = false;
    if (node->input.count && sim_node_is_up(node))
        deliver_held(node, choose_next(&node->input));
    plan_read(node);
}

void sim_input_thaw(struct sim_node *node)
{
    node->input.next = node->input.end = 0;
    while (node->input.count && !node->input_ms)
        deliver_held(node, 0);
    plan_read(node);
}

static void arrive(struct sim *sim, void *context, uint64_t number)
{
    const struct sim_delivery *delivery = context;
    struct sim_node *node = delivery->node;
    struct sim_input *input = &node->input;
    (void)sim;
    (void)number;
    if (!node->core || node->process != delivery->process)
        return;
    if (sim_node_is_up(node) && !node->input_ms && !input->count)
        deliver(node, delivery);
    else if (input->count < HELD_MAX || delivery->event.kind != EVENT_DATAGRAM)
        *APPEND(input->held, input->count, input->capacity) =
            base_copy(delivery, sizeof *delivery + delivery->size);
    plan_read(node);
}

void sim_node_post(struct sim_node *node, uint64_t delay_ms, const struct event *event, struct bytes data)
{
    struct sim_delivery *delivery = base_alloc(1, sizeof *delivery + data.size);
    delivery->node = node;
    delivery->process = node->process;
    delivery->event = *event;
    delivery->size = data.size;
    if (data.size)
        memcpy(delivery->bytes, data.data, data.size);
    sim_after_owned(node->sim, delay_ms, arrive, delivery);
}
