#include "node/core/api/told.h"

#include "gossip/gossip.h"
#include "node/core/api/api.h"
#include "node/core/client/answer.h"
#include "node/core/event.h"
#include "node/core/intake/ledger_receive.h"
#include "node/core/membership/fleet.h"
#include "node/core/self/self.h"
#include "proto/arena.h"
#include "proto/ids.h"
#include "proto/limits.h"
#include "proto/message.h"

#include <string.h>

// One node less to wait for; the answer goes on when it was the last.
static void one_less(struct api *api, size_t at, bool in_vain)
{
    const struct ask_peer peer = api->answers->peers[at];
    api->answers->peers[at] = api->answers->peers[--api->answers->peer_count];
    api_peer_done(api, peer.query, in_vain ? fleet_node_name(api->fleet, &peer.node) : NULL);
}

void told_tick(struct api *api)
{
    for (size_t i = api->answers->peer_count; i-- > 0;)
        if (i < api->answers->peer_count && answer_is_late(api->answers, api->answers->peers[i].query))
            one_less(api, i, true);
}

void told_disconnected(struct api *api, const struct node_id *node)
{
    for (size_t i = api->answers->peer_count; i-- > 0;)
        if (i < api->answers->peer_count && node_id_equal(&api->answers->peers[i].node, node))
            one_less(api, i, true);
}

// --- being told ---

struct telling {
    struct api *api;
    uint64_t query;
    const struct node_id *from;
};

static void told_row(void *context, const struct event_row *row)
{
    const struct telling *telling = context;
    api_row(telling->api, telling->query, row, telling->from);
}

static size_t find_peer(const struct api *api, uint64_t query, const struct node_id *node)
{
    for (size_t i = 0; i < api->answers->peer_count; i++)
        if (api->answers->peers[i].query == query && node_id_equal(&api->answers->peers[i].node, node))
            return i;
    return SIZE_MAX;
}

// A node tells its own lines alone.
static void take_story(const struct telling *telling, const struct message_story *story)
{
    char namespace_name[NAME_ROOM], name[NAME_ROOM];
    if (!node_id_equal(&story->node, telling->from) ||
        (story->job[0] && !(strchr(story->job, '/') && name_split_job(story->job, namespace_name, name)))) {
        telling->api->self->rejected++;
        return;
    }
    struct event_row row = {.kind = EVENT_ROW_STORY};
    row.is.story = (struct event_story){
        .occurrence = story->occurrence, .stamp = story->stamp, .node = story->node, .what = story->what};
    memcpy(row.is.story.job, story->job, sizeof row.is.story.job);
    api_row(telling->api, telling->query, &row, telling->from);
}

static void take_live(struct api *api, uint64_t query, const struct run_id *run, int64_t started_ms)
{
    struct answer *answer = answer_find(api->answers, query);
    if (!answer || answer->live_count == LIMIT_RUNNING_COUNT_MAX)
        return;
    answer->live = base_resize(answer->live, answer->live_count + 1, sizeof *answer->live);
    answer->live[answer->live_count++] = (struct answer_live_run){*run, started_ms};
}

// Of members that it knows this node judges for itself.
static void take_away(struct api *api, uint64_t query, const struct node_id *id)
{
    struct answer *answer = answer_find(api->answers, query);
    const struct directory_node *node = directory_find(&api->self->directory, id);
    if (answer && node && !node->is_revoked && !gossip_find(api->fleet->gossip, id))
        answer_unreachable(answer, node->name);
}

// Applies a reply to a history or status query.
static void apply_rows(struct api *api, const struct message_told *told, const struct node_id *from)
{
    struct telling telling = {api, told->number, from};
    for (size_t i = 0; i < told->envelopes.count; i++)
        if (!ledger_receive_read(api->self, told->envelopes.items[i], told_row, &telling))
            api->self->rejected++;
    for (size_t i = 0; i < told->story_count; i++)
        take_story(&telling, &told->stories[i]);
    for (size_t i = 0; i < told->live_count; i++)
        take_live(api, told->number, &told->live[i], told->live_started_ms[i]);
    for (size_t i = 0; i < told->latest_count; i++)
        api_latest(api, told->number, &told->latest[i]);
    for (size_t i = 0; i < told->away_count; i++)
        take_away(api, told->number, &told->away[i]);
}

// Applies a reply to a query of this type. Returns true if no further reply is expected from that node.
static bool apply_reply(struct api *api, uint8_t type, const struct message_told *told,
                        const struct node_id *from)
{
    struct answer *answer = answer_find(api->answers, told->number);
    if (!answer)
        return told->done;
    switch (type) {
    case MESSAGE_QUERY_QUEUE:
        api_queue_told(api, answer, &told->queue, from);
        return true;
    case MESSAGE_QUERY_METRICS:
        api_metrics_told(api, answer, &told->metrics, from);
        return true;
    case MESSAGE_QUERY_PREFLIGHT:
        api_look_told(api, answer, told->preflight_problem, from);
        return true;
    default:
        apply_rows(api, told, from);
        return told->done;
    }
}

bool told_received(struct api *api, const struct node_id *from, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct message_told told;
    bool is_well_formed = message_told_decode(body, &arena, &told) == 0;
    size_t at = is_well_formed ? find_peer(api, told.number, from) : SIZE_MAX;
    if (at != SIZE_MAX && apply_reply(api, api->answers->peers[at].type, &told, from) &&
        (at = find_peer(api, told.number, from)) != SIZE_MAX)
        one_less(api, at, false);
    return is_well_formed;
}

bool told_unsupported(struct api *api, const struct node_id *from, struct bytes body)
{
    struct message_unsupported rejected;
    if (message_unsupported_decode(body, &rejected))
        return false;
    const size_t at = find_peer(api, rejected.number, from);
    if (at != SIZE_MAX && api->answers->peers[at].type == rejected.type)
        one_less(api, at, true);
    return true;
}
