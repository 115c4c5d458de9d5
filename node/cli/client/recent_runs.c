#include "node/cli/client/recent_runs.h"

// History is queried by due time, and a run can end long after it was due, so the query starts this much
// earlier.
enum { LOOK_BACK_MS = 24 * 3600 * 1000 };

static void add_run(struct recent *recent, struct control_run run)
{
    run.job = arena_text(&recent->arena, bytes_of_text(run.job));
    run.node = arena_text(&recent->arena, bytes_of_text(run.node));
    timeline_add_run(&recent->ended, &run);
}

bool recent_fetch(struct client *client, int64_t since_ms, uint32_t limit, struct recent *recent)
{
    struct control_reply reply;
    uint32_t count = 0;
    recent->arena.ceiling = SIZE_MAX;
    recent->ended.until_ms = INT64_MAX;
    client_send(client, &(struct control_request){.kind = CONTROL_RUNS,
                                                  .since_ms = MAX_OF(since_ms - LOOK_BACK_MS, 0),
                                                  // only a search can return any number of runs
                                                  .active_ms = limit == RECENT_ALL ? MAX_OF(since_ms, 1) : 0,
                                                  .limit = limit});
    while (client_next(client, CONTROL_REPLY_RUN, &reply)) {
        const struct control_run *run = &reply.is.run;
        if (!run->task_count && MAX_OF(run->started_ms, run->ended_ms) >= since_ms)
            add_run(recent, *run);
        if (!run->is_task && ++count == limit && run->due_ms > since_ms)
            recent->complete_since_ms = run->due_ms;
    }
    return client_has_answer(client);
}

void recent_deinit(struct recent *recent)
{
    timeline_deinit(&recent->ended);
    arena_deinit(&recent->arena);
    *recent = (struct recent){0};
}

void recent_fill(const struct recent *recent, const struct queues *queues, struct timeline *timeline)
{
    for (size_t i = 0; i < recent->ended.span_count; i++)
        timeline_add_span(timeline, recent->ended.spans[i]);
    for (size_t i = 0; i < queues->entry_count; i++)
        timeline_add_entry(timeline, &queues->entries[i]);
    timeline_finish(timeline);
}
