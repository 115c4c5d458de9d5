// test_runner_due.c - simulates a compromised network process that starts jobs on the wrong node, at the
// wrong time or too often. The runner must deny each start under the expected rule.
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "crdt/hlc_stamp.h"
#include "node/os/clock.h"
#include "node/runner/authorize/start_check.h"
#include "tests/unit/support/runner/support_attack.h"
#include "tests/unit/support/support_nodes.h"

// --- rule 3: on which node ---

static void wrong_selector_node_or_target_is_denied(void **state)
{
    struct support_runner *runner = *state;
    static const struct label web[] = {{"role", "web"}}, storage[] = {{"role", "storage"}};
    struct definition definition = support_runner_definition(runner, "web", "true");
    definition.where = (struct labels){web, 1};
    struct frame_start start = support_attack_define(runner, &definition);
    support_attack_denied(runner, &start, 3, "selector");
    definition = support_runner_definition(runner, "elsewhere", "true");
    strcpy(definition.node, "gw-1");
    start = support_attack_define(runner, &definition);
    support_attack_denied(runner, &start, 3, "gw-1");
    definition = support_runner_definition(runner, "ruled-out", "true");
    char own[NAME_SIZE];
    snprintf(own, sizeof own, "node-%d", SUPPORT_RUNNER_NODE);
    definition.not_nodes = (const char *[]){"gw-1", own};
    definition.not_node_count = 2;
    start = support_attack_define(runner, &definition);
    support_attack_denied(runner, &start, 3, "must not run on");
    definition = support_runner_definition(runner, "here", "true");
    definition.where = (struct labels){storage, 1};
    start = support_attack_define(runner, &definition);
    start.targeted = true; // this would create a second occurrence for the same due time
    support_attack_denied(runner, &start, 3, "one node");
    start.targeted = false;
    support_attack_started(runner, &start);
    definition = support_runner_definition(runner, "each", "true");
    definition.spread = DEFINITION_SPREAD_ALL;
    start = support_attack_define(runner, &definition);
    support_attack_denied(runner, &start, 3, "every node");
    start.targeted = true;
    support_attack_started(runner, &start);
}

static void worker_starts_only_jobs_that_allow_workers(void **state)
{
    struct support_runner *runner = *state;
    CLEANUP(buffer_deinit) struct buffer body = {0}, envelope = {0};
    struct node_record record = {.node_key = support_signer(NULL, SUPPORT_RUNNER_NODE).key,
                                 .weight = 100,
                                 .is_worker = true,
                                 .serial = 2,
                                 .authority_number = 1};
    snprintf(record.name, sizeof record.name, "node-%d", SUPPORT_RUNNER_NODE);
    node_record_encode(&record, &body);
    (void)envelope_sign(&runner->alice, ENVELOPE_NODE, buffer_view(&body), &envelope);
    assert_true(support_runner_feed(runner, buffer_view(&envelope)));
    struct definition definition = support_runner_definition(runner, "plain", "true");
    struct frame_start start = support_attack_define(runner, &definition);
    support_attack_denied(runner, &start, 3, "is a worker");
    definition = support_runner_definition(runner, "field", "true");
    definition.workers = DEFINITION_WORKERS_YES;
    start = support_attack_define(runner, &definition);
    support_attack_started(runner, &start);
}

static void node_cannot_relabel_itself(void **state)
{
    struct support_runner *runner = *state;
    static const struct label web[] = {{"role", "web"}};
    const struct labels labels = {web, 1};
    struct invite invite = {.token_key = support_signer(NULL, SUPPORT_TOKEN).key,
                            .inviter = runner->self,
                            .labels = labels,
                            .uses = 5,
                            .expires_ms = clock_wall_ms() + 3600000,
                            .name_pattern = "*",
                            .authority_number = 1};
    struct support_envelope invited = support_sign_invite(&runner->alice, &invite);
    struct admission admission = {
        .invite = invited.id.hash, .node_key = runner->node.key, .name = "nas", .at_ms = clock_wall_ms()};
    struct support_envelope admitted = support_sign_admission(&runner->node, &admission);
    struct support_envelope keys = support_sign_keys(&runner->node, &admitted.id, 9);
    struct definition definition = support_runner_definition(runner, "web", "true");
    definition.where = labels;
    struct frame_start start = support_attack_define(runner, &definition);
    support_runner_feed(runner, buffer_view(&invited.bytes));
    support_runner_feed(runner, buffer_view(&admitted.bytes));
    support_runner_feed(runner, buffer_view(&keys.bytes));
    support_attack_denied(runner, &start, 3, "selector");
    // An operator is allowed to change the node's labels.
    struct support_envelope record = support_sign_node(&runner->alice, SUPPORT_RUNNER_NODE, &labels, 2, 1);
    assert_true(support_runner_feed(runner, buffer_view(&record.bytes)));
    start.due_ms = support_runner_due();
    support_attack_started(runner, &start);
    support_runner_stop(runner, SIGKILL);
    support_runner_start(runner);
    strcpy(definition.name, "web-2");
    start = support_attack_define(runner, &definition);
    support_attack_started(runner, &start);
    support_envelope_deinit(&invited);
    support_envelope_deinit(&admitted);
    support_envelope_deinit(&keys);
    support_envelope_deinit(&record);
}

// --- rule 4: at what time ---

static void invalid_future_or_stale_due_time_is_denied(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(runner, "job", "true");
    static const struct definition_trigger minutely = {.kind = DEFINITION_EVERY, .period_ms = 60000};
    definition.triggers = &minutely;
    struct frame_start start = support_attack_define(runner, &definition);
    int64_t due_ms = clock_wall_ms() / 60000 * 60000;
    start.due_ms = due_ms - 1000;
    support_attack_denied(runner, &start, 4, "no trigger");
    start.due_ms = due_ms - 1;
    support_attack_denied(runner, &start, 4, "no trigger");
    start.due_ms = due_ms + 60000;
    support_attack_denied(runner, &start, 4, "by this node's clock");
    start.due_ms = due_ms - 5 * 60000;
    support_attack_denied(runner, &start, 4, "late");
    start.due_ms = due_ms - 61 * 60000;
    support_attack_denied(runner, &start, 4, "before this schedule began");
    start.due_ms = due_ms;
    start.trigger = 1;
    support_attack_denied(runner, &start, 4, "no trigger 2");
    start.trigger = 0;
    start.cause = FRAME_EVENT;
    support_attack_denied(runner, &start, 4, "cannot also have a trigger event");
    start.cause = FRAME_SCHEDULED;
    start.cause_record.b[0] = 1; // this would create a second occurrence for the same due time
    support_attack_denied(runner, &start, 4, "cannot also have a trigger event");
    start.cause_record.b[0] = 0;
    support_attack_started(runner, &start);
}

static void lateness_within_the_window_or_after_waiting_is_accepted(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(runner, "job", "true");
    definition.catch_up_within_ms = 10 * 60000;
    struct frame_start start = support_attack_define(runner, &definition);
    start.due_ms -= 9 * 60000;
    start.cause = FRAME_CATCH_UP;
    support_attack_started(runner, &start);
    start.due_ms -= 10 * 60000;
    support_attack_denied(runner, &start, 4, "late");
    start.cause = FRAME_QUEUED;
    support_attack_started(runner, &start);
    definition = support_runner_definition(runner, "none", "true");
    definition.catch_up = DEFINITION_CATCH_UP_NONE;
    start = support_attack_define(runner, &definition);
    start.due_ms -= 2 * 60000;
    support_attack_denied(runner, &start, 4, "late");
    start.attempt = 2; // a retry may be late, because the first attempt took time
    start.cause = FRAME_RETRY;
    support_attack_started(runner, &start);
}

static void no_attempt_begins_after_the_total_limit(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(runner, "job", "true");
    definition.total_limit_ms = 20 * 60000;
    struct frame_start start = support_attack_define(runner, &definition);
    start.attempt = 2;
    start.cause = FRAME_RETRY;
    start.due_ms -= 5 * 60000;
    support_attack_started(runner, &start);
    start.due_ms -= 20 * 60000;
    support_attack_denied(runner, &start, 4, "beyond its total time limit");
}

static void nothing_begins_after_its_deadline(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(runner, "job", "true");
    int64_t now_ms = clock_wall_ms(), instants_ms[] = {now_ms - 50000, now_ms - 20000};
    const struct definition_trigger at = {
        .kind = DEFINITION_AT, .instants_ms = instants_ms, .instant_count = 2, .expires_ms = 40000};
    definition.triggers = &at;
    definition.catch_up_within_ms = 3600000;
    definition.jitter_ms = 600000;
    struct frame_start start = support_attack_define(runner, &definition);
    start.due_ms = instants_ms[0];
    support_attack_denied(runner, &start, 4, "late");
    start.cause = FRAME_CATCH_UP;
    support_attack_denied(runner, &start, 4, "late");
    start.cause = FRAME_QUEUED;
    support_attack_denied(runner, &start, 4, "late");
    start.due_ms = instants_ms[1];
    start.cause = FRAME_SCHEDULED;
    support_attack_started(runner, &start);
    start.due_ms = instants_ms[0];
    start.attempt = 2; // a retry is allowed, because the first attempt started in time
    start.cause = FRAME_RETRY;
    support_attack_started(runner, &start);
}

static void jitter_and_spread_make_the_window_wider(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(runner, "job", "true");
    definition.catch_up = DEFINITION_CATCH_UP_NONE;
    definition.jitter_ms = 3 * 60000;
    definition.catch_up_spread_ms = 20 * 60000; // applies only to catch-up runs, which are disabled here
    struct frame_start start = support_attack_define(runner, &definition);
    start.due_ms -= 5 * 60000;
    support_attack_denied(runner, &start, 4, "late");
    start.due_ms += 2 * 60000;
    support_attack_started(runner, &start);
    definition = support_runner_definition(runner, "spread", "true");
    definition.catch_up_within_ms = 10 * 60000;
    definition.catch_up_spread_ms = 20 * 60000;
    start = support_attack_define(runner, &definition);
    start.due_ms -= 32 * 60000;
    support_attack_denied(runner, &start, 4, "late");
    start.due_ms += 4 * 60000;
    support_attack_started(runner, &start);
}

static void from_end_interval_cannot_start_early(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(runner, "job", "true");
    static const struct definition_trigger after = {
        .kind = DEFINITION_EVERY, .period_ms = 20 * 60000, .from_end = true};
    definition.triggers = &after;
    struct frame_start start = support_attack_define(runner, &definition);
    int64_t now_ms = clock_wall_ms();
    start.due_ms = stamp_wall_ms(definition.since) + 19 * 60000; // the first run is due after 20 minutes
    support_attack_denied(runner, &start, 4, "before the interval schedule starts");
    start.due_ms = now_ms + 5000;
    support_attack_denied(runner, &start, 4, "by this node's clock");
    start.due_ms = now_ms - 5000;
    start.cause_record.b[0] = 1;
    support_attack_denied(runner, &start, 4, "cannot also have a trigger event");
    start.cause_record.b[0] = 0;
    support_attack_started(runner, &start);
    start.due_ms -= 25 * 60000; // a different due time, which a forged ledger could justify
    support_attack_denied(runner, &start, 4, "its period is");
    start.due_ms += 25 * 60000 + 1;
    support_attack_denied(runner, &start, 4, "its period is");
    start.attempt = 2;
    support_attack_denied(runner, &start, 4, "its period is");
    start.due_ms -= 1; // a retry of the occurrence that started
    support_attack_started(runner, &start);
}

static void claimed_clock_offset_cannot_speed_up_a_job(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(runner, "job", "true");
    static const struct definition_trigger every = {.kind = DEFINITION_EVERY, .period_ms = 60000};
    static const struct definition_trigger cron = {.kind = DEFINITION_CRON, .expression = "* * * * *"};
    definition.triggers = &every;
    struct frame_start start = support_attack_define(runner, &definition);
    int64_t due_ms = clock_wall_ms() / 60000 * 60000;
    start.due_ms = due_ms - 10 * 60000;
    support_attack_denied(runner, &start, 4, "late");
    start.clock_offset_ms = -10 * 60000;
    support_attack_started(runner, &start);
    start.due_ms = due_ms + 20 * 60000;
    support_attack_denied(runner, &start, 4, "by this node's clock");
    start.clock_offset_ms = 20 * 60000;
    support_attack_started(runner, &start);
    start.due_ms += 60000;
    start.clock_offset_ms += 60000; // a third start within a minute is denied whatever the claimed offset
    support_attack_denied(runner, &start, 4, "only once per period");
    start.attempt = 2; // posing as a retry saves nothing
    support_attack_denied(runner, &start, 4, "only once per period");
    definition = support_runner_definition(runner, "calendar", "true");
    definition.triggers = &cron;
    start = support_attack_define(runner, &definition);
    start.due_ms = due_ms - 10 * 60000;
    start.clock_offset_ms = -10 * 60000;
    support_attack_denied(runner, &start, 4, "reported to be wrong");
    definition = support_runner_definition(runner, "bounded", "true");
    definition.triggers = &every;
    definition.not_after_ms = due_ms - 5 * 60000;
    start = support_attack_define(runner, &definition);
    start.due_ms = due_ms - 10 * 60000;
    start.clock_offset_ms = -10 * 60000;
    support_attack_denied(runner, &start, 4, "reported to be wrong");
}

static void fill_in_runs_are_limited_to_one_per_period(void **state)
{
    struct support_runner *runner = *state;
    const struct definition_trigger every = {.kind = DEFINITION_EVERY, .period_ms = 60000};
    struct definition definition = support_runner_definition(runner, "job", "true");
    definition.triggers = &every;
    struct frame_start start = support_attack_define(runner, &definition);
    start.due_ms = 0;
    start.cause_record.b[0] = 1;
    support_attack_started(runner, &start);
    support_attack_denied(runner, &start, 5, "attempt");
    start.clock_offset_ms = -10 * 60000; // posing as the repeat of a start that came too early
    start.generation++;
    support_attack_denied(runner, &start, 5, "attempt");
    start.cause_record.b[0] = 2;
    support_attack_started(runner, &start);
    start.cause_record.b[0] = 3;
    start.attempt = 2; // posing as a retry saves nothing
    support_attack_denied(runner, &start, 4, "only once per period");
    definition = support_runner_definition(runner, "counted", "true");
    definition.triggers = &every;
    definition.due_count = 3;
    start = support_attack_define(runner, &definition);
    start.due_ms = 0;
    start.cause_record.b[0] = 1;
    support_attack_denied(runner, &start, 4, "reported to be wrong");
}

static void shifted_due_time_is_checked_by_the_runners_own_rules(void **state)
{
    struct support_runner *runner = *state;
    const struct definition_trigger every_minute = {.kind = DEFINITION_CRON, .expression = "* * * * *"};
    struct definition definition = support_runner_definition(runner, "job", "true");
    definition.triggers = &every_minute;
    definition.zone = "TZ=JST-9";
    struct frame_start start = support_attack_define(runner, &definition);
    const int64_t due_ms = clock_wall_ms() / 60000 * 60000;
    start.cause = FRAME_QUEUED;
    start.due_ms = due_ms;
    start.zone_shift_ms = 3600 * 1000;
    support_attack_denied(runner, &start, 4, "by this node's clock");
    start.due_ms = due_ms - 7000;
    start.zone_shift_ms = 7000;
    support_attack_started(runner, &start);
    start.due_ms = due_ms + 9000; // the same local time under another name
    start.zone_shift_ms = -9000;
    support_attack_denied(runner, &start, 5, "attempt");
    definition = support_runner_definition(runner, "utc", "true");
    definition.triggers = &every_minute;
    start = support_attack_define(runner, &definition);
    start.due_ms = due_ms - 7000;
    start.zone_shift_ms = 7000;
    support_attack_denied(runner, &start, 4, "due at that time");
}

static void unknown_zone_and_unpinned_local_zone_are_denied(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(runner, "job", "true");
    const struct definition_trigger every_minute = {.kind = DEFINITION_CRON, .expression = "* * * * *"};
    definition.triggers = &every_minute;
    definition.zone = "Mars/Olympus";
    struct frame_start start = support_attack_define(runner, &definition);
    support_attack_denied(runner, &start, 4, "Mars/Olympus");
    definition.version = 2;
    definition.zone = "local";
    start = support_attack_define(runner, &definition);
    support_attack_denied(runner, &start, 4, "local");
}

static struct run_request some_request(const char *name)
{
    struct run_request request = {.action = RUN_REQUEST_RUN,
                                  .namespace_name = "main",
                                  .incarnation = 1,
                                  .not_before_ms = clock_wall_ms() - 1000,
                                  .not_after_ms = clock_wall_ms() + 600000,
                                  .stamp = support_attack_stamp(),
                                  .authority_number = 1};
    snprintf(request.name, sizeof request.name, "%s", name);
    clock_entropy(request.random, sizeof request.random);
    return request;
}

static struct frame_start request_start(struct support_runner *runner, const struct run_request *request,
                                        const struct hash *definition)
{
    struct buffer envelope = {0};
    struct frame_start start = {.definition = *definition,
                                .trigger = FRAME_TRIGGER_MANUAL,
                                .cause = FRAME_MANUAL,
                                .attempt = 1,
                                .generation = 1,
                                .cause_record =
                                    support_sign_run_request(&runner->alice, request, &envelope).hash};
    assert_true(support_runner_feed(runner, buffer_view(&envelope)));
    buffer_deinit(&envelope);
    return start;
}

static void run_request_is_bound_to_job_nodes_and_window(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(runner, "job", "true");
    struct hash job = support_attack_define(runner, &definition).definition,
                other = support_attack_define_plain(runner, "other").definition;
    struct run_request request = some_request("job");
    struct frame_start start = request_start(runner, &request, &job);
    start.due_ms = 1000;
    support_attack_denied(runner, &start, 4, "cannot have a due time");
    start.due_ms = 0;
    start.definition = other;
    support_attack_denied(runner, &start, 4, "another job");
    start.definition = job;
    support_attack_started(runner, &start);
    support_attack_denied(runner, &start, 5, "has already started");
    start.targeted = true; // the same request disguised as a different occurrence
    start.generation = 2;
    support_attack_denied(runner, &start, 5, "has already started");
    support_runner_stop(runner, SIGKILL);
    support_runner_start(runner);
    support_attack_define(runner, &definition);
    start = request_start(runner, &request, &job);
    support_attack_denied(runner, &start, 5, "has already started");

    const struct node_id stranger = {{1}};
    request = some_request("job");
    request.targets = &stranger;
    request.target_count = 1;
    start = request_start(runner, &request, &job);
    support_attack_denied(runner, &start, 3, "other nodes");
    request = some_request("job");
    request.not_before_ms += 300000;
    start = request_start(runner, &request, &job);
    support_attack_denied(runner, &start, FRAME_RULE_PENDING, "for a later time");
    request = some_request("job");
    request.not_before_ms -= 600000;
    request.not_after_ms = clock_wall_ms() - 1000;
    start = request_start(runner, &request, &job);
    support_attack_denied(runner, &start, 4, "request has expired");
    request = some_request("job");
    request.incarnation = 3;
    start = request_start(runner, &request, &job);
    support_attack_denied(runner, &start, 4, "another job of the same name");
    start.cause_record.b[0] ^= 1; // a run request that was never signed
    assert_int_equal(support_runner_try(runner, &start)->kind, FRAME_NEED);
}

static void a_backfill_starts_the_due_times_of_its_range_once(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(runner, "job", "true");
    static const struct definition_trigger minutely = {.kind = DEFINITION_EVERY, .period_ms = 60000};
    definition.triggers = &minutely;
    struct hash job = support_attack_define(runner, &definition).definition;
    int64_t last_ms = clock_wall_ms() / 60000 * 60000;
    struct run_request request = some_request("job");
    request.from_ms = last_ms - 200 * 60000LL; // before the job was created
    request.until_ms = last_ms - 100 * 60000LL;
    struct frame_start start = request_start(runner, &request, &job);
    // A backfill request cannot start an ordinary manual run
    support_attack_denied(runner, &start, 4, "for past due times");
    start.trigger = 0;
    start.due_ms = last_ms - 150 * 60000LL;
    support_attack_denied(runner, &start, 4,
                          "cannot also have a trigger event"); // the start names the wrong cause
    start.cause = FRAME_BACKFILL;
    start.due_ms += 1000;
    support_attack_denied(runner, &start, 4, "no trigger");
    start.due_ms = request.from_ms - 60000;
    support_attack_denied(runner, &start, 4, "other due times");
    start.due_ms = request.until_ms + 60000;
    support_attack_denied(runner, &start, 4, "other due times");
    start.due_ms = request.until_ms;
    support_attack_started(runner, &start);
    support_attack_denied(runner, &start, 5, "has already started");
    start.generation = 2;
    support_attack_denied(runner, &start, 5, "has already started");
    start.clock_offset_ms = -300 * 60000LL; // posing as the repeat of a start that came too early
    support_attack_denied(runner, &start, 5, "has already started");
    start.clock_offset_ms = 0;
    start.due_ms = request.from_ms;
    support_attack_started(runner, &start);
    start.targeted = true;
    support_attack_denied(runner, &start, 3, "cannot name a target node");
    start.targeted = false;
    start.trigger = 1;
    support_attack_denied(runner, &start, 4, "no trigger 2");

    request = some_request("job"); // a plain request without a backfill range
    start = request_start(runner, &request, &job);
    start.trigger = 0;
    start.cause = FRAME_BACKFILL;
    start.due_ms = last_ms - 60000;
    support_attack_denied(runner, &start, 4, "other due times");
    request = some_request("other");
    request.from_ms = last_ms - 60000;
    request.until_ms = last_ms + 600000;
    start = request_start(runner, &request, &job);
    start.trigger = 0;
    start.cause = FRAME_BACKFILL;
    start.due_ms = last_ms - 60000;
    support_attack_denied(runner, &start, 4, "another job");
    start.due_ms = last_ms + 2 * 60000;
    support_attack_denied(runner, &start, 4, "by this node's clock");
}

// --- rule 5: how often ---

static void duplicate_or_excess_attempt_is_denied(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(runner, "job", "true");
    definition.retry_times = 1;
    struct frame_start start = support_attack_define(runner, &definition);
    start.attempt = 99;
    support_attack_denied(runner, &start, 5, "attempt 99 exceeds the limit of 4");
    start.attempt = 5;
    support_attack_denied(runner, &start, 5, "attempt 5 exceeds the limit of 4");
    start.attempt = 2;
    support_attack_started(runner, &start);
    support_attack_denied(runner, &start, 5, "has already started");
    start.generation = 7; // a different run id for the same attempt
    support_attack_denied(runner, &start, 5, "has already started");
    start.attempt = 1;
    support_attack_denied(runner, &start, 5, "has already started");
    start.attempt = 3;
    support_attack_started(runner, &start);
}

static void a_busy_job_runs_once_at_a_time_unless_it_may_overlap(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(runner, "busy", "exec sleep 1000");
    struct frame_start start = support_attack_define(runner, &definition);
    support_runner_run(runner, &start);
    start.due_ms -= 1000;
    support_attack_denied(runner, &start, 5, "busy");
    definition = support_runner_definition(runner, "overlaps", "exec sleep 1000");
    definition.busy = DEFINITION_BUSY_ALLOW;
    start = support_attack_define(runner, &definition);
    const int64_t due_ms = start.due_ms;
    for (int i = 0; i < LIMIT_PARALLEL_COUNT_MAX; i++) {
        start.due_ms = due_ms - (i % 50) * 1000;
        start.attempt = i < 50 ? 1 : 2;
        start.cause = FRAME_QUEUED;
        support_runner_run(runner, &start);
    }
    start.attempt = 3;
    support_attack_denied(runner, &start, 5, "has 64 active runs of the job (limit 64)");
}

// --- fan-out tasks ---

static struct frame_start define_parts(struct support_runner *runner, const char *name, const char *text,
                                       struct spread parts)
{
    struct definition definition = support_runner_definition(runner, name, text);
    definition.fanout = parts;
    return support_attack_define(runner, &definition);
}

static void only_defined_tasks_start_and_each_only_once(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start = support_attack_define_plain(runner, "plain");
    start.task = (struct spread_task){1, 2};
    support_attack_denied(runner, &start, 3, "0 numbered tasks");
    start = define_parts(runner, "job", "echo $KATYDID_SHARD/$KATYDID_SHARDS",
                         (struct spread){.kind = SPREAD_SHARDS, .count = 3});
    support_attack_denied(runner, &start, 3, "3 numbered tasks"); // the fan-out run itself cannot be started
    start.task = (struct spread_task){4, 4};
    support_attack_denied(runner, &start, 3, "not 4");
    start.task = (struct spread_task){3, 3};
    support_runner_run(runner, &start);
    struct buffer output = support_runner_output(runner);
    assert_true(bytes_equal(buffer_view(&output), bytes_of_text("2/3\n")));
    buffer_deinit(&output);
    assert_int_equal(support_runner_wait(runner, 1u << FRAME_ENDED)->start.task.number, 3);
    support_attack_denied(runner, &start, 5, "has already started");

    struct run_request request = some_request("job");
    start = request_start(runner, &request, &start.definition);
    support_attack_denied(runner, &start, 3, "3 numbered tasks");
    for (start.task = (struct spread_task){1, 3}; start.task.number <= 3; start.task.number++) {
        support_attack_started(runner, &start);
        support_attack_denied(runner, &start, 5, "has already started");
    }
}

static void shards_run_in_parallel_and_keep_their_number_after_restart(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start =
        define_parts(runner, "shards", "sleep 60", (struct spread){.kind = SPREAD_SHARDS, .count = 2});
    for (start.task = (struct spread_task){1, 2}; start.task.number <= 2; start.task.number++)
        support_runner_run(runner, &start);
    start.task.number = 1;
    start.due_ms -= 1000;
    support_attack_denied(runner, &start, 5, "has 2 active runs of the job (limit 2)");
    start = define_parts(runner, "nodes", "sleep 60", (struct spread){.kind = SPREAD_NODES, .count = 2});
    start.task = (struct spread_task){1, 2};
    struct run_id run = support_runner_run(runner, &start);

    support_runner_stop(runner, SIGKILL);
    support_runner_start(runner);
    const struct frame *lost;
    do
        lost = support_runner_wait(runner, 1u << FRAME_ENDED);
    while (!run_id_equal(&lost->run, &run));
    assert_true(lost->start.task.number == 1 && lost->start.task.count == 2);
}

static void rolling_task_needs_a_target_and_may_be_late_or_repeated(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start = define_parts(runner, "job", "true", (struct spread){.kind = SPREAD_ROLLING});
    support_attack_denied(runner, &start, 3, "rolling");
    struct run_request request = some_request("job");
    request.not_before_ms -= DAY_MS;
    request.not_after_ms = clock_wall_ms() - 23 * HOUR_MS;
    start = request_start(runner, &request, &start.definition);
    start.targeted = true;
    support_attack_started(runner, &start);
    start.attempt = LIMIT_ATTEMPT_MAX;
    support_attack_started(runner, &start);
    start.attempt++;
    support_attack_denied(runner, &start, 5, "the limit of 64");
}

int main(int argc, char **argv)
{
    if (support_runner_relay(argc, argv))
        return 0;
#define TEST(name) cmocka_unit_test_setup_teardown(name, support_runner_set_up, support_runner_tear_down)
    const struct CMUnitTest tests[] = {
        TEST(wrong_selector_node_or_target_is_denied),
        TEST(worker_starts_only_jobs_that_allow_workers),
        TEST(node_cannot_relabel_itself),
        TEST(invalid_future_or_stale_due_time_is_denied),
        TEST(from_end_interval_cannot_start_early),
        TEST(lateness_within_the_window_or_after_waiting_is_accepted),
        TEST(no_attempt_begins_after_the_total_limit),
        TEST(nothing_begins_after_its_deadline),
        TEST(claimed_clock_offset_cannot_speed_up_a_job),
        TEST(jitter_and_spread_make_the_window_wider),
        TEST(fill_in_runs_are_limited_to_one_per_period),
        TEST(shifted_due_time_is_checked_by_the_runners_own_rules),
        TEST(unknown_zone_and_unpinned_local_zone_are_denied),
        TEST(a_backfill_starts_the_due_times_of_its_range_once),
        TEST(run_request_is_bound_to_job_nodes_and_window),
        TEST(duplicate_or_excess_attempt_is_denied),
        TEST(a_busy_job_runs_once_at_a_time_unless_it_may_overlap),
        TEST(only_defined_tasks_start_and_each_only_once),
        TEST(shards_run_in_parallel_and_keep_their_number_after_restart),
        TEST(rolling_task_needs_a_target_and_may_be_late_or_repeated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
