// sim_client.h - simulated clients of a node's control socket. Requests and replies pass through the real
// codecs.
#ifndef TESTS_SIM_WORLD_SIM_CLIENT_H
#define TESTS_SIM_WORLD_SIM_CLIENT_H

#include "node/core/jobs/causes/webhooks.h"
#include "proto/local/control_protocol.h"
#include "proto/reason/reason.h"
#include "tests/sim/world/sim_job.h"

struct sim;
struct sim_node;

struct sim_answer { // the replies to one request
    uint64_t client;
    struct sim_node *node;
    bool is_done;
    size_t progress_count; // reports of progress
    uint32_t exit_status;  // 3 if the node died before answering
    char text[256];
    uint32_t unasked_count;    // from the final END
    struct reason history_end; // from the final END
    struct buffer *messages;   // owned; encoded replies, without the final END
    size_t count, capacity;
};

struct sim_clients {
    struct sim_answer **answers; // owned; requests in progress
    size_t count, capacity;
    uint64_t client;
};

void sim_clients_deinit(struct sim_clients *clients);
// Fails the requests to a process that ended
void sim_clients_drop(struct sim *sim, const struct sim_node *node);
void sim_client_reply(struct sim *sim, uint64_t client, struct bytes message, bool last);

// Sends a request and runs the simulation until it is answered, for at most 10 s. Free with sim_answer_free.
struct sim_answer *sim_client_request(struct sim *sim, struct sim_node *node,
                                      const struct control_request *request) WARN_UNUSED;
// Sends a request without waiting. Replies accumulate until sim_client_hang_up, which frees the answer.
struct sim_answer *sim_client_send(struct sim *sim, struct sim_node *node,
                                   const struct control_request *request) WARN_UNUSED;
void sim_client_hang_up(struct sim *sim, struct sim_answer *answer);
// Makes a webhook request. sim_client_response() waits for its outcome, and frees the answer.
struct sim_answer *sim_client_post(struct sim_node *node, struct webhook_report report) WARN_UNUSED;
enum webhook_outcome sim_client_response(struct sim *sim, struct sim_answer *answer);
void sim_answer_free(struct sim_answer *answer);
// Decodes one reply into the arena.
void sim_answer_get(const struct sim_answer *answer, size_t index, struct arena *arena,
                    struct control_reply *ret_reply);

// Result of sim_client_put, which submits a signed record and frees it. SIM_PUT_ADDED means that it is
// durable.
enum sim_put { SIM_PUT_ADDED, SIM_PUT_KNOWN, SIM_PUT_REFUSED, SIM_PUT_UNANSWERED };
enum sim_put sim_client_put(struct sim *sim, struct sim_node *node, struct sim_record record);

#endif
