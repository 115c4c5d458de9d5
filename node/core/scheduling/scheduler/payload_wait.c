#include "node/core/scheduling/scheduler/payload_wait.h"

#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/replication/ledger.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/scheduling/scheduler/item_lists.h"
#include "node/core/scheduling/scheduler/schedule.h"
#include "node/ledger/cause_data.h"
#include "proto/reason/reason.h"

enum {
    PIECE_SIZE = 64 * 1024,
    UNANSWERED_BYTES_MAX = BOUND(8 * 1024 * 1024, 1), // well below what the link to the runner can queue
    PAUSE_MS = 10 * 1000,
    WAIT_MS_MAX = 3600 * 1000,
};

static void on_loaded(void *context, const struct content_result *loaded)
{
    struct runs *runs = context;
    for (size_t i = 0; i < runs->count; i++) {
        struct run_payload *payload = &runs->items[i]->payload;
        if (payload->transfer != loaded->id)
            continue;
        payload->state = loaded->outcome == CONTENT_FOUND     ? RUN_PAYLOAD_LOADED
                         : loaded->outcome == CONTENT_MISSING ? RUN_PAYLOAD_MISSING
                                                              : RUN_PAYLOAD_UNREACHABLE;
        buffer_add(&payload->data, loaded->data.data, loaded->data.size);
        runs_check_now(runs, runs->items[i]);
    }
}

static void load(struct schedule *schedule, struct run *run)
{
    CLEANUP(cause_data_deinit)
    struct cause_data cause = cause_data_of(cause_find_record(schedule->sources, &run->key));
    if (!cause.payload.size_bytes)
        return;
    run->payload.state = RUN_PAYLOAD_LOADING;
    run->payload.transfer =
        content_load(&schedule->ledger->contents,
                     &(struct content_request){.job = run->job, .ref = cause.payload, .hint = cause.signer},
                     on_loaded, schedule->runs);
}

// The runner keeps lists for the other tasks of the run, so they are loaded only when it asks.
static void load_lists(struct schedule *schedule, const struct job *job, struct run *run)
{
    const struct lists_source source = lists_find(schedule, job, &run->key);
    const struct content_request request = {.job = source.job,
                                            .ref = source.list.content,
                                            .hint = source.node,
                                            .whole = source.list.content.hash};
    run->payload.is_list = source.job[0] != 0;
    if (!request.ref.size_bytes)
        return;
    run->payload.state = RUN_PAYLOAD_LOADING;
    run->payload.transfer = content_load(&schedule->ledger->contents, &request, on_loaded, schedule->runs);
}

static bool is_runner_behind(const struct runs *runs)
{
    size_t size = 0;
    for (size_t i = 0; i < runs->count; i++)
        if (runs->items[i]->payload.state == RUN_PAYLOAD_SENT &&
            runs->items[i]->progress.state == ATTEMPT_STARTING)
            size += runs->items[i]->payload.data.size;
    return size >= UNANSWERED_BYTES_MAX;
}

void payload_wait_prepare(struct schedule *schedule, struct run *run)
{
    struct run_payload *payload = &run->payload;
    if (payload->state == RUN_PAYLOAD_NONE)
        load(schedule, run);
    if (payload->state != RUN_PAYLOAD_LOADED && payload->state != RUN_PAYLOAD_SENT)
        return;
    payload->state = is_runner_behind(schedule->runs) ? RUN_PAYLOAD_LOADED : RUN_PAYLOAD_SENT;
    for (size_t at = 0; payload->state == RUN_PAYLOAD_SENT && at < payload->data.size; at += PIECE_SIZE) {
        const struct bytes piece =
            bytes_of(payload->data.data + at, MIN_OF(payload->data.size - at, (size_t)PIECE_SIZE));
        outbox_frame(
            &schedule->self->outbox,
            &(struct frame){.kind = FRAME_PAYLOAD, .cause = run->key.cause, .ok = !at, .data = piece});
    }
}

// RUN_PAYLOAD_NONE means here that only the runner has the signed record.
static bool is_out_of_reach(const struct run *run)
{
    return run->payload.state == RUN_PAYLOAD_UNREACHABLE || run->payload.state == RUN_PAYLOAD_NONE;
}

bool payload_wait_on_refusal(struct schedule *schedule, struct job *job, struct run *run)
{
    if (run->payload.state == RUN_PAYLOAD_NONE) // the record may have come after the START
        load(schedule, run);
    if (run->payload.state == RUN_PAYLOAD_NONE)
        load_lists(schedule, job, run);
    if (run->payload.state == RUN_PAYLOAD_LOADED && !is_runner_behind(schedule->runs))
        runs_check_now(schedule->runs, run);
    if (!is_out_of_reach(run) || !owner_state_may_start(job))
        return false;
    const struct jobs_pending pending =
        runs_hold(schedule->runs, job, run, ATTEMPT_HOLD_PAYLOAD, schedule->self->wall_ms + PAUSE_MS);
    jobs_add_pending(job, &pending);
    return true;
}

const char *payload_wait_find_failure(const struct schedule *schedule, const struct run *run)
{
    if (run->payload.state == RUN_PAYLOAD_MISSING)
        return run->payload.is_list ? REASON_CONST(LIST_UNAVAILABLE) : REASON_CONST(PAYLOAD_MISSING);
    const bool has_waited = run->progress.hold == ATTEMPT_HOLD_PAYLOAD &&
                            schedule->self->now_ms - run->progress.held_ms >= WAIT_MS_MAX;
    if (!has_waited || !is_out_of_reach(run))
        return NULL;
    return run->payload.is_list ? REASON_CONST(LIST_UNAVAILABLE) : REASON_CONST(PAYLOAD_UNREACHABLE);
}
