#include "node/core/requests/query/query_window.h"

#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/fleet/transport/net.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/requests/ingest/ingest.h"

uint64_t query_window_link(const struct ingest *ingest, const struct node_id *node)
{
    const struct link *link = links_find_open(ingest->net, node, false);
    return link ? link->id : 0;
}

void query_window_send(struct ingest *ingest, struct answer_peer *peer)
{
    (void)links_send(ingest->net, &peer->node, (enum message_type)peer->type, buffer_view(&peer->request));
    if (peer->is_queued)
        peer->sent_ms = ingest->self->now_ms;
    peer->link = query_window_link(ingest, &peer->node);
    peer->check_ms = ingest->self->now_ms + QUERY_WINDOW_CHECK_MS;
    peer->is_lost = peer->is_queued = false;
}

struct answer_peer *query_window_add(struct ingest *ingest, struct answer *answer, const struct node_id *node,
                                     const struct message_query *query)
{
    struct answers *answers = ingest->answers;
    struct answer_peer *peer = APPEND(answers->peers, answers->peer_count, answers->peer_capacity);
    *peer = (struct answer_peer){.query = answer->query,
                                 .node = *node,
                                 .type = (uint8_t)query->type,
                                 .check_ms = ingest->self->now_ms,
                                 .is_queued = true,
                                 .resends_left = QUERY_RESEND_COUNT_MAX};
    message_query_encode(query, &peer->request);
    // Metrics add their nodes a few at a time, and `logs` asks the executor of one task after another, so
    // each of those nodes could pass for one of the first.
    const bool is_one_of_many =
        query->type == MESSAGE_QUERY_METRICS || (!answer->follow && node_id_equal(node, &answer->executor));
    const bool is_exempt = ++answer->waiting <= QUERY_WINDOW_EXEMPT_COUNT && !is_one_of_many;
    if (is_exempt || links_is_open(ingest->net, node))
        query_window_send(ingest, peer);
    answer_check_peers_by(answers, peer->check_ms);
    return peer;
}

void query_window_advance(struct ingest *ingest)
{
    const struct answers *answers = ingest->answers;
    size_t used = 0, dial_count = links_dial_count(ingest->net);
    for (size_t i = 0; i < answers->peer_count; i++)
        used += answers->peers[i].is_in_window;
    for (size_t i = 0; i < answers->peer_count; i++) {
        struct answer_peer *peer = &answers->peers[i];
        if (!peer->is_queued)
            continue;
        peer->check_ms = ingest->self->now_ms + QUERY_WINDOW_CHECK_MS;
        if (used >= QUERY_WINDOW_COUNT || dial_count >= QUERY_WINDOW_DIAL_COUNT_MAX)
            continue;
        used++;
        dial_count++;
        peer->is_in_window = true;
        query_window_send(ingest, peer);
    }
}

void query_window_remove(struct ingest *ingest, size_t at)
{
    struct answers *answers = ingest->answers;
    const struct node_id node = answers->peers[at].node;
    const bool was_in_window = answers->peers[at].is_in_window;
    answer_remove_peer(answers, at);
    struct link *link = was_in_window ? links_find_open(ingest->net, &node, false) : NULL;
    if (!link)
        return;
    struct answer_peer *next = FIND_BY(answers->peers, answers->peer_count, node, &node);
    if (next) { // another query for the node inherits the link and its place in the window
        next->is_in_window = true;
        if (next->is_queued)
            query_window_send(ingest, next);
    } else if (!link->is_shared && !link->is_kept && ingest->net->links.count > QUERY_WINDOW_KEPT_COUNT) {
        links_close(ingest->net, link);
    }
}
