#include "tests/sim/world/sim_client.h"

#include "node/core/core_state.h"
#include "tests/sim/world/sim_node.h"

#include <stdio.h>
#include <stdlib.h>

enum { TIMEOUT_MS = 10000 };

void sim_answer_free(struct sim_answer *answer)
{
    if (!answer)
        return;
    for (size_t i = 0; i < answer->count; i++)
        buffer_deinit(&answer->messages[i]);
    free(answer->messages);
    free(answer);
}

void sim_clients_deinit(struct sim_clients *clients)
{
    for (size_t i = 0; i < clients->count; i++)
        sim_answer_free(clients->answers[i]);
    free(clients->answers);
}

static void finish(struct sim_answer *answer, uint32_t exit_status, const char *text)
{
    answer->is_done = true;
    answer->exit_status = exit_status;
    snprintf(answer->text, sizeof answer->text, "%s", text);
}

void sim_clients_drop(struct sim *sim, const struct sim_node *node)
{
    for (size_t i = 0; i < sim->clients->count; i++)
        if (sim->clients->answers[i]->node == node && !sim->clients->answers[i]->is_done)
            finish(sim->clients->answers[i], 3, "the node died");
}

static struct sim_answer *find(const struct sim *sim, uint64_t client)
{
    for (size_t i = 0; i < sim->clients->count; i++)
        if (sim->clients->answers[i]->client == client)
            return sim->clients->answers[i];
    return NULL;
}

void sim_client_reply(struct sim *sim, uint64_t client, struct bytes message, bool last)
{
    struct sim_answer *answer = find(sim, client);
    if (!answer)
        return;
    struct control_reply reply;
    struct arena arena = {0};
    arena_allow(&arena, message.size);
    int outcome = control_reply_decode(message, &arena, &reply);
    assert(outcome == 0);
    answer->unasked_count = reply.unasked_count;
    if (last)
        finish(answer, reply.exit_status, reply.text);
    if (last)
        reason_copy(answer->history_end.packed, sizeof answer->history_end.packed, reply.history_end);
    if (reply.kind == CONTROL_REPLY_LOG) { // the client drains its socket immediately
        const struct event event = {.kind = EVENT_CONTROL_DRAINED, .is.control.client = client};
        sim_node_post(answer->node, 1, &event, (struct bytes){0});
    }
    answer->progress_count += reply.kind == CONTROL_REPLY_END && !last;
    if (reply.kind != CONTROL_REPLY_END) {
        GROW(answer->messages, answer->count + 1, answer->capacity);
        answer->messages[answer->count] = (struct buffer){0};
        buffer_add(&answer->messages[answer->count++], message.data, message.size);
    }
    arena_deinit(&arena);
}

void sim_answer_get(const struct sim_answer *answer, size_t index, struct arena *arena,
                    struct control_reply *ret_reply)
{
    arena_allow(arena, answer->messages[index].size);
    int outcome = control_reply_decode(buffer_view(&answer->messages[index]), arena, ret_reply);
    assert(outcome == 0);
}

static bool is_done(struct sim *sim, void *context)
{
    const struct sim_answer *answer = context;
    (void)sim;
    return answer->is_done;
}

static void forget(struct sim *sim, const struct sim_answer *answer)
{
    struct sim_clients *clients = sim->clients;
    for (size_t i = 0; i < clients->count; i++) {
        if (clients->answers[i] != answer)
            continue;
        clients->answers[i] = clients->answers[--clients->count];
        return;
    }
}

static struct sim_answer *new_answer(struct sim_node *node)
{
    struct sim_clients *clients = node->sim->clients;
    struct sim_answer *answer = base_alloc(1, sizeof *answer);
    *APPEND(clients->answers, clients->count, clients->capacity) = answer;
    answer->client = ++clients->client;
    answer->node = node;
    return answer;
}

struct sim_answer *sim_client_post(struct sim_node *node, struct webhook_report report)
{
    struct sim_answer *answer = new_answer(node);
    report.client = answer->client;
    if (sim_node_is_up(node) && node->core->self.is_ready)
        sim_node_step(node, &(struct event){.kind = EVENT_WEBHOOK, .is.webhook = &report});
    else
        finish(answer, 3, "no agent");
    return answer;
}

enum webhook_outcome sim_client_response(struct sim *sim, struct sim_answer *answer)
{
    (void)sim_run_until(sim, is_done, answer, TIMEOUT_MS);
    forget(sim, answer);
    const uint32_t status = answer->is_done ? answer->exit_status : 3;
    sim_answer_free(answer);
    return status >= WEBHOOK_EXIT_BASE ? (enum webhook_outcome)(status - WEBHOOK_EXIT_BASE)
                                       : WEBHOOK_UNAVAILABLE;
}

struct sim_answer *sim_client_send(struct sim *sim, struct sim_node *node,
                                   const struct control_request *request)
{
    assert(node->sim == sim);
    struct sim_answer *answer = new_answer(node);
    if (!node->core) {
        finish(answer, 3, "no agent");
    } else {
        struct control_request filled = *request;
        filled.job = request->job ? request->job : "";
        filled.run = request->run ? request->run : "";
        struct buffer message = {0};
        control_request_encode(&filled, &message);
        const struct event event = {.kind = EVENT_CONTROL, .is.control.client = answer->client};
        sim_node_post(node, 0, &event, buffer_view(&message));
        buffer_deinit(&message);
    }
    return answer;
}

void sim_client_hang_up(struct sim *sim, struct sim_answer *answer)
{
    const struct event event = {.kind = EVENT_CONTROL_CLOSED, .is.control.client = answer->client};
    if (!answer->is_done)
        sim_node_post(answer->node, 0, &event, (struct bytes){0});
    forget(sim, answer);
    sim_answer_free(answer);
}

struct sim_answer *sim_client_request(struct sim *sim, struct sim_node *node,
                                      const struct control_request *request)
{
    struct sim_answer *answer = sim_client_send(sim, node, request);
    (void)sim_run_until(sim, is_done, answer, TIMEOUT_MS);
    forget(sim, answer);
    return answer;
}

enum sim_put sim_client_put(struct sim *sim, struct sim_node *node, struct sim_record record)
{
    struct bytes records[] = {buffer_view(&record.envelope)};
    const struct control_request request = {.kind = CONTROL_PUT, .records = records, .record_count = 1};
    struct sim_answer *answer = sim_client_request(sim, node, &request);
    // 3 = no agent, 5 = incomplete
    bool is_known = answer->is_done && answer->exit_status != 3 && answer->exit_status != 5;
    enum sim_put outcome = is_known ? SIM_PUT_REFUSED : SIM_PUT_UNANSWERED;
    struct arena arena = {0};
    struct control_reply reply;
    struct envelope envelope;
    if (!envelope_parse(records[0], &envelope))
        sim_log(sim, "a client sends %s a record of kind %02x%s", node->identity->name, envelope.kind,
                outcome == SIM_PUT_UNANSWERED ? ", without a reply" : "");
    if (answer->count) {
        sim_answer_get(answer, 0, &arena, &reply);
        if (reply.is.put.outcome == CONTROL_PUT_REFUSED)
            sim_log(sim, "%s rejects a record: %s", node->identity->name, reply.is.put.text);
        outcome = reply.is.put.outcome == CONTROL_PUT_ADDED   ? SIM_PUT_ADDED
                  : reply.is.put.outcome == CONTROL_PUT_KNOWN ? SIM_PUT_KNOWN
                                                              : SIM_PUT_REFUSED;
    }
    arena_deinit(&arena);
    sim_answer_free(answer);
    buffer_deinit(&record.envelope);
    return outcome;
}
