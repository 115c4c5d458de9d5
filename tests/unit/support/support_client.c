#include "tests/unit/support/support_client.h"

#include "node/core/event.h"
#include "proto/base/arena.h"
#include "tests/unit/support/support_core.h"

void support_client_send(struct support_core *core, struct control_request request)
{
    request.job = request.job ? request.job : "";
    request.run = request.run ? request.run : "";
    api_request(&core->api, SUPPORT_CLIENT, &request);
}

const struct support_replies *support_client_read(struct support_core *core)
{
    static struct arena arena;
    static struct support_replies received;
    const struct effect *effect;
    arena_deinit(&arena);
    received = (struct support_replies){0};
    while ((effect = support_core_next(core, EFFECT_REPLY))) {
        struct control_reply reply;
        int outcome = control_reply_decode(effect->is.reply.message, &arena, &reply);
        assert(outcome == 0 && !received.is_over && received.count < SUPPORT_REPLIES_MAX);
        assert(effect->is.reply.client == SUPPORT_CLIENT);
        if (reply.last)
            received.last = reply;
        else
            received.replies[received.count++] = reply;
        received.is_over = reply.last;
    }
    return &received;
}

static uint64_t query_of(const struct support_core *core)
{
    assert(core->answers.count == 1 && core->answers.items[0]->query);
    return core->answers.items[0]->query;
}

void support_client_row(struct support_core *core, const struct event_row *row, const struct node_id *source)
{
    api_row(&core->api, query_of(core), row, source);
}

void support_client_rows_done(struct support_core *core)
{
    api_disk_done(&(struct disk_read){.context = &core->api, .id = query_of(core)});
}
