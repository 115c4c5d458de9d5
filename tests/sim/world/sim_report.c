#include "tests/sim/world/sim_report.h"

#include "proto/local/metrics_counters.h"
#include "tests/sim/world/scenario.h"

#include <string.h>

// Returns whether the reply has this kind and is about the node or job `name`.
static bool is_about(const struct control_reply *reply, enum control_reply_kind kind, const char *name)
{
    if (reply->kind != kind)
        return false;
    if (kind == CONTROL_REPLY_MEMBER)
        return strcmp(reply->is.member.name, name) == 0;
    return kind != CONTROL_REPLY_JOB || strcmp(reply->is.job.job, name) == 0;
}

// Returns the first matching reply to a request that involves no other node. It points into the arena.
static struct control_reply ask(struct sim_node *node, enum control_request_kind request,
                                enum control_reply_kind kind, const char *name, struct arena *arena)
{
    struct sim_answer *answer =
        sim_client_request(node->sim, node, &(struct control_request){.kind = request, .local = true});
    struct control_reply reply = {0};
    bool is_found = false;
    assert_string_equal(node->sim->failure, "");
    assert_true(answer->is_done);
    for (size_t i = 0; i < answer->count && !is_found; i++) {
        sim_answer_get(answer, i, arena, &reply);
        is_found = is_about(&reply, kind, name);
    }
    sim_answer_free(answer);
    assert_true(is_found);
    return reply;
}

struct sim_report_status sim_report_status(struct sim_node *node)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    const struct control_status status =
        ask(node, CONTROL_STATUS, CONTROL_REPLY_STATUS, "", &arena).is.status;
    return (struct sim_report_status){.storage = status.storage,
                                      .is_clone = status.is_clone,
                                      .is_clock_trusted = status.clock_trusted,
                                      .clock_peer_count = status.clock_peers,
                                      .rejected_count = status.rejected};
}

struct sim_report_member sim_report_member(struct sim_node *node, const struct sim_node *of)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    const struct control_member member =
        ask(node, CONTROL_MEMBERS, CONTROL_REPLY_MEMBER, of->identity->name, &arena).is.member;
    return (struct sim_report_member){.state = member.state,
                                      .clock_offset_ms = member.clock_offset_ms,
                                      .slot_count = resources_capacity(&member.capacity, RESOURCES_SLOTS),
                                      .idle_bytes_per_day = member.idle_bytes_per_day};
}

struct sim_report_job sim_report_job(struct sim_node *node, const char *name)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    const struct control_job job = ask(node, CONTROL_JOBS, CONTROL_REPLY_JOB, name, &arena).is.job;
    struct sim_report_job report = {.is_paused = job.paused};
    reason_copy(report.problem.packed, sizeof report.problem.packed, job.problem);
    return report;
}

static struct control_metrics scrape(struct sim_node *node, struct arena *arena)
{
    const struct control_metrics metrics =
        ask(node, CONTROL_METRICS, CONTROL_REPLY_METRICS, "", arena).is.metrics;
    assert_true(metrics.answered);
    return metrics;
}

struct sim_report_metrics sim_report_metrics(struct sim_node *node)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    const struct control_metrics metrics = scrape(node, &arena);
    return (struct sim_report_metrics){.takeover_count = metrics.takeovers,
                                       .differing_zone_count = metrics.zones_differing};
}

uint64_t sim_report_outcome_count(struct sim_node *node, enum ledger_status outcome, const char *reason)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    const struct control_metrics metrics = scrape(node, &arena);
    struct metrics counters = {0};
    for (size_t i = 0; i < metrics.outcome_count; i++) {
        const struct control_count *row = &metrics.outcomes[i];
        counters.outcomes[metrics_reason_index(row->outcome, row->reason)] += row->count;
    }
    return *metrics_outcome(&counters, outcome, reason);
}
