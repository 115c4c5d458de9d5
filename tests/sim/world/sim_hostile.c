#include "tests/sim/world/sim_hostile.h"

#include "node/core/core_state.h"
#include "node/core/event.h"
#include "node/core/fleet/transport/links.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/base/limits.h"
#include "proto/peer/message.h"
#include "proto/record/signed_envelope.h"
#include "tests/sim/world/sim_net.h"

static size_t size_max(uint8_t kind) // body size limit, as in proto/record/signed_envelope.c
{
    if (kind == ENVELOPE_NODE)
        return LIMIT_NODE_RECORD_SIZE_MAX;
    if (kind < 0x20)
        return LIMIT_AUTHORITY_SIZE_MAX;
    if (kind == ENVELOPE_DEFINITION)
        return LIMIT_DEFINITION_SIZE_MAX;
    size_t total = kind >> 4 == 3 ? LIMIT_RUMOR_RECORD_SIZE_MAX : LIMIT_RECORD_SIZE_MAX;
    return total - ENVELOPE_HEADER_SIZE;
}

static void send_record(struct sim_node *attacker, const struct node_id *to, uint8_t how, struct bytes record)
{
    static const enum message_type types[] = {MESSAGE_STORE, MESSAGE_PROVISIONAL, MESSAGE_RECORDS,
                                              MESSAGE_REPLY};
    struct buffer envelope = {0}, message = {0};
    if (!record.size || record.size - 1 > size_max(record.data[0]))
        return;
    envelope_sign(&attacker->identity->signer, (enum envelope_kind)record.data[0],
                  bytes_of(record.data + 1, record.size - 1), &envelope);
    struct bytes item = buffer_view(&envelope);
    const struct message_reply reply = {.number = 1, .done = true, .envelopes = {.items = &item, .count = 1}};
    if (how == SIM_HOSTILE_REPLY)
        message_reply_encode(&reply, &message);
    else
        (void)message_list_encode(&item, 1, &message);
    (void)links_send(&attacker->core->net, to, types[how - SIM_HOSTILE_KEEP], buffer_view(&message));
    buffer_deinit(&message);
    buffer_deinit(&envelope);
}

void sim_hostile_send(struct sim_node *attacker, const struct node_id *to, uint8_t what, struct bytes bytes)
{
    if (what < SIM_HOSTILE_KEEP)
        (void)links_send(&attacker->core->net, to, (enum message_type)what, bytes);
    else
        send_record(attacker, to, (uint8_t)(SIM_HOSTILE_KEEP + what % 4), bytes);
}

void sim_hostile_connect(struct sim_node *node, uint8_t source)
{
    struct event event = {.kind = EVENT_STREAM_OPENED};
    event.is.stream.stream = node->sim->net->accepted += 2;
    event.is.stream.accepted = true;
    event.is.stream.peer = node->sim->nodes[0]->identity->address;
    event.is.stream.peer.ip[2] = source;
    sim_node_post(node, 0, &event, (struct bytes){0});
}
