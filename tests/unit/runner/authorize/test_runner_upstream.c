// test_runner_upstream.c - simulates a compromised network process that invents upstream results. The runner
// must deny a dependent job unless it received the result, a fleet node signed it, and it matches the cause
// of the start.
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "crdt/hlc_stamp.h"
#include "node/core/jobs/causes/upstream_fan_in.h"
#include "node/ledger/occurrence_id.h"
#include "node/os/clock.h"
#include "proto/record/authority_records.h"
#include "proto/record/ballot.h"
#include "proto/record/job_outline.h"
#include "proto/record/parameters.h"
#include "tests/unit/support/runner/support_attack.h"

#define BIT(kind) (1u << (kind))

enum { RATE = 10 };

static const char *const UP[] = {"main/up"}, *const BOTH[] = {"main/up", "main/other"};

static struct frame_start define_spread(struct support_runner *runner, const char *const *jobs, size_t count,
                                        enum definition_spread spread)
{
    for (size_t i = 0; i < count; i++)
        (void)support_attack_define_plain(runner, name_short_job(jobs[i]));
    const struct definition_trigger trigger = {
        .kind = DEFINITION_AFTER, .jobs = jobs, .job_count = count, .all = count > 1};
    struct definition definition =
        support_runner_definition(runner, "down", "echo $KATYDID_CAUSE $KATYDID_UPSTREAM_JOB");
    definition.triggers = &trigger;
    definition.rate = RATE;
    definition.spread = spread;
    struct frame_start start = support_attack_define(runner, &definition);
    start.due_ms = 0;
    start.cause = FRAME_UPSTREAM;
    start.targeted = spread == DEFINITION_SPREAD_ALL;
    return start;
}

static struct frame_start define(struct support_runner *runner, const char *const *jobs, size_t count)
{
    return define_spread(runner, jobs, count, DEFINITION_SPREAD_ONE);
}

static struct ledger_result result_of(const char *job, int64_t due_ms, enum ledger_status status)
{
    struct ledger_result result = {.occurrence = {.incarnation = 1, .schedule_version = 1, .due_ms = due_ms},
                                   .run = {{7}},
                                   .attempt = 1,
                                   .status = status,
                                   .reason = "",
                                   .started_ms = due_ms,
                                   .ended_ms = due_ms + 10,
                                   .exit_code = status == LEDGER_OK ? 0 : 1,
                                   .count = 1,
                                   .generation = 1};
    snprintf(result.occurrence.job, sizeof result.occurrence.job, "%s", job);
    return result;
}

static struct hash occurrence_of(const struct ledger_result *result)
{
    const struct ledger_occurrence *of = &result->occurrence;
    return occurrence_id_of(of).hash;
}

static struct hash downstream_of(const struct hash *cause)
{
    const struct ledger_occurrence run = {
        .job = "main/down", .incarnation = 1, .schedule_version = 1, .cause = *cause};
    return occurrence_id_of(&run).hash;
}

// Signs `result` with `signer` and sends it to the runner as proof for `cause`. Returns true if the runner
// accepts it.
static bool send_proof(struct support_runner *runner, const struct envelope_signer *signer,
                       const struct ledger_result *result, const struct hash *cause, uint8_t place)
{
    struct buffer body = {0}, envelope = {0};
    ledger_results_encode(result, 1, &body);
    envelope_sign(signer, ENVELOPE_RESULT, buffer_view(&body), &envelope);
    const struct frame frame = {.kind = FRAME_PROOF,
                                .cause = *cause,
                                .record = downstream_of(cause),
                                .proof.upstream_index = place,
                                .data = buffer_view(&envelope)};
    support_runner_send(runner, &frame);
    const struct frame *answer = support_runner_wait(runner, BIT(FRAME_RECORD_ACK));
    buffer_deinit(&body);
    buffer_deinit(&envelope);
    return answer->ok;
}

static void assert_needed(struct support_runner *runner, const struct frame_start *start)
{
    const struct frame *frame = support_runner_try(runner, start);
    assert_int_equal(frame->kind, FRAME_NEED);
    assert_true(hash_equal(&frame->record, &start->cause_record));
}

static void start_without_upstream_result_is_refused(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start = define(runner, UP, 1);
    start.cause_record.b[0] = 1;
    assert_needed(runner, &start);
    start.cause_record = (struct hash){{0}};
    support_attack_denied(runner, &start, 4, "names no trigger event");
}

static void result_of_wrong_job_or_outcome_is_denied(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start = define(runner, UP, 1);
    struct ledger_result result = result_of("main/stranger", support_runner_due(), LEDGER_OK);
    start.cause_record = occurrence_of(&result);
    assert_true(send_proof(runner, &runner->node, &result, &start.cause_record, 0));
    support_attack_denied(runner, &start, 4, "do not satisfy");
    result = result_of("main/up", support_runner_due(), LEDGER_FAILED);
    start.cause_record = occurrence_of(&result);
    assert_true(send_proof(runner, &runner->node, &result, &start.cause_record, 0));
    support_attack_denied(runner, &start, 4, "do not satisfy");
    result = result_of("main/down", support_runner_due(), LEDGER_OK); // the downstream job's own result
    start.cause_record = occurrence_of(&result);
    assert_true(send_proof(runner, &runner->node, &result, &start.cause_record, 0));
    support_attack_denied(runner, &start, 4, "do not satisfy");
}

static void cause_not_matching_the_result_is_denied(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start = define(runner, UP, 1);
    const struct ledger_result result = result_of("main/up", support_runner_due(), LEDGER_OK);
    start.cause_record = occurrence_of(&result);
    start.cause_record.b[5] ^= 1;
    assert_true(send_proof(runner, &runner->node, &result, &start.cause_record, 0));
    support_attack_denied(runner, &start, 4, "a different run");
}

static void result_of_a_single_shard_is_rejected(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start = define(runner, UP, 1);
    struct ledger_result result = result_of("main/up", support_runner_due(), LEDGER_OK);
    result.occurrence.target = spread_target((struct spread_task){2, 8});
    start.cause_record = occurrence_of(&result);
    assert_false(send_proof(runner, &runner->node, &result, &start.cause_record, 0));
    assert_needed(runner, &start);
}

static void item_must_come_from_the_signed_list(void **state)
{
    struct support_runner *runner = *state;
    (void)support_attack_define_plain(runner, "up");
    struct definition definition = support_runner_definition(runner, "down", "true");
    definition.triggers = &(struct definition_trigger){.kind = DEFINITION_AFTER, .jobs = UP, .job_count = 1};
    definition.fanout = (struct spread){.kind = SPREAD_SHARDS, .count = SPREAD_COUNT_MAX};
    definition.each = (struct definition_each){.job = UP[0], .key = "k", .count_max = 2};
    struct frame_start start = support_attack_define(runner, &definition);
    struct ledger_result result = result_of("main/up", support_runner_due(), LEDGER_OK);
    const struct bytes lists = bytes_of_text("k<<E\na\nb\nE\n"), forged = bytes_of_text("k<<E\nx\nb\nE\n");
    result.lists = content_ref_of(lists);
    result.values = bytes_of_text("k=3");
    start.due_ms = 0;
    start.cause = FRAME_UPSTREAM;
    start.cause_record = occurrence_of(&result);
    start.task = (struct spread_task){1, 3};
    assert_true(send_proof(runner, &runner->node, &result, &start.cause_record, 0));
    support_attack_denied(runner, &start, 4, "the limit is 2");
    result.values = bytes_of_text("k=2");
    assert_true(send_proof(runner, &runner->node, &result, &start.cause_record, 0));
    support_attack_denied(runner, &start, 4, "different lists");
    start.task.count = 2;
    support_runner_send(runner, &(struct frame){.kind = FRAME_PAYLOAD, .ok = true, .data = forged});
    support_attack_denied(runner, &start, 4, "different lists");
    support_runner_send(runner, &(struct frame){.kind = FRAME_PAYLOAD, .ok = true, .data = lists});
    support_attack_started(runner, &start);
    start.task.number = 2;
    support_attack_started(runner, &start);
    start.generation++;
    support_attack_denied(runner, &start, 5, "already");
}

static void result_not_signed_by_a_node_is_rejected(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start = define(runner, UP, 1);
    const struct ledger_result result = result_of("main/up", support_runner_due(), LEDGER_OK);
    start.cause_record = occurrence_of(&result);
    struct envelope_signer stranger = support_signer(&runner->trust.fleet, 99);
    assert_false(send_proof(runner, &stranger, &result, &start.cause_record, 0));
    // An operator key cannot sign results
    assert_false(send_proof(runner, &runner->alice, &result, &start.cause_record, 0));
    assert_needed(runner, &start);
}

static void result_older_than_the_schedule_is_denied(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start = define(runner, UP, 1);
    struct ledger_result result = result_of("main/up", support_runner_due() - 2 * 3600 * 1000, LEDGER_OK);
    start.cause_record = occurrence_of(&result);
    assert_true(send_proof(runner, &runner->node, &result, &start.cause_record, 0));
    support_attack_denied(runner, &start, 4, "before this schedule began");
}

static void task_of_one_node_starts_no_single_job(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start = define(runner, UP, 1);
    struct ledger_result result = result_of("main/up", support_runner_due(), LEDGER_OK);
    start.cause_record = occurrence_of(&result);
    result.occurrence.target = (struct node_id){{1, 2, 3, 4, 5, 6, 7, 8}};
    assert_false(send_proof(runner, &runner->node, &result, &start.cause_record, 0));
    result.occurrence.target = node_id_of(&runner->node.key);
    assert_true(send_proof(runner, &runner->node, &result, &start.cause_record, 0));
    support_attack_denied(runner, &start, 4, "do not satisfy");
}

static void each_run_of_a_range_proves_one_start(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start = define(runner, UP, 1);
    static const uint32_t none_ms[1] = {0};
    struct ledger_result range = result_of("main/up", support_runner_due(), LEDGER_OK);
    const struct ledger_result second = result_of("main/up", range.occurrence.due_ms + 1, LEDGER_OK);
    struct buffer body = {0}, envelope = {0};
    range.count = 2;
    range.step_ms = 1;
    range.late_ms = range.took_ms = none_ms;
    ledger_results_encode(&range, 1, &body);
    envelope_sign(&runner->node, ENVELOPE_RESULT, buffer_view(&body), &envelope);
    start.cause_record = occurrence_of(&second);
    for (uint16_t position = 3; position-- > 1;) {
        support_runner_send(runner, &(struct frame){.kind = FRAME_PROOF,
                                                    .cause = start.cause_record,
                                                    .record = downstream_of(&start.cause_record),
                                                    .proof.position = position,
                                                    .data = buffer_view(&envelope)});
        assert_int_equal(support_runner_wait(runner, BIT(FRAME_RECORD_ACK))->ok, position < range.count);
    }
    support_attack_started(runner, &start);
    buffer_deinit(&body);
    buffer_deinit(&envelope);
}

static void surplus_result_does_not_reach_the_command(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start = define(runner, UP, 1);
    const struct ledger_result result = result_of("main/up", support_runner_due(), LEDGER_OK),
                               surplus = result_of("main/stranger", support_runner_due(), LEDGER_OK);
    start.cause_record = occurrence_of(&result);
    assert_true(send_proof(runner, &runner->node, &result, &start.cause_record, 0));
    assert_true(send_proof(runner, &runner->node, &surplus, &start.cause_record, 1));
    (void)support_runner_run(runner, &start);
    struct buffer output = support_runner_output(runner);
    assert_true(bytes_equal(buffer_view(&output), bytes_of_text("after main/up\n")));
    buffer_deinit(&output);
}

static void same_result_starts_the_job_once(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start = define(runner, UP, 1);
    struct ledger_result result = result_of("main/up", support_runner_due(), LEDGER_OK);
    start.cause_record = occurrence_of(&result);
    assert_true(send_proof(runner, &runner->node, &result, &start.cause_record, 0));
    support_attack_started(runner, &start);
    support_attack_denied(runner, &start, 5, "has already started");
    result.ended_ms += 1; // a re-signed result is still the same occurrence
    assert_true(send_proof(runner, &runner->node, &result, &start.cause_record, 0));
    support_attack_denied(runner, &start, 5, "has already started");
}

static void chain_values_are_verified(void **state)
{
    struct support_runner *runner = *state;
    enum fault { NONE, LEFT_OUT, ALTERED, OLD };
    const struct {
        const struct envelope_signer *signer;
        const char *value, *overridden;
        enum fault fault;
        const char *denial;
    } cases[] = {
        {&runner->node, "DECLARED=x", NULL, NONE, NULL},
        {&runner->alice, "OWN=x", "down", NONE, NULL},
        {&runner->alice, "DECLARED=x", NULL, LEFT_OUT, "did not reach"},
        {&runner->alice, "DECLARED=x", NULL, ALTERED, "not signed"},
        {&runner->alice, "DECLARED=x y", "down", NONE, "special characters"},
        {&runner->alice, "OWN=x", "other", NONE, "may not replace"},
        {&runner->alice, "OWN=x", "down", OLD, "30 days"},
        {&runner->node, "OWN=x", "down", NONE, "not signed"},
        {&runner->bob, "DECLARED=x", NULL, NONE, "may not do so"},
    };
    struct definition down = support_runner_definition(runner, "down", "true");
    down.triggers = &(struct definition_trigger){.kind = DEFINITION_AFTER, .jobs = UP, .job_count = 1};
    down.parameters = &(struct parameter){.name = "DECLARED", .default_value = ""};
    down.environment = &(struct definition_pair){"OWN", ""};
    down.parameter_count = down.environment_count = 1;
    (void)support_attack_define_plain(runner, "up");
    assert_true(support_attack_entry(runner, support_revoke(SUPPORT_BOB, 1)));
    struct frame_start start = support_attack_define(runner, &down);
    start.due_ms = 0;
    start.cause = FRAME_UPSTREAM;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        CLEANUP(buffer_deinit) struct buffer steps = {0}, record = {0};
        if (cases[i].overridden) {
            const struct definition step = support_runner_definition(runner, cases[i].overridden, "true");
            parameters_add_step(&step, &steps);
        }
        const struct parameter_set set = {"main",
                                          cases[i].fault == OLD ? 1 : support_attack_stamp(),
                                          down.authority_number,
                                          &cases[i].value,
                                          1,
                                          .overridden = buffer_view(&steps)};
        parameters_sign(&set, cases[i].signer, &record);
        record.data[record.size - 1] ^= cases[i].fault == ALTERED;
        struct ledger_result result = result_of("main/up", support_runner_due() + (int64_t)i, LEDGER_OK);
        result.root.parameters = parameters_tag(buffer_view(&record));
        result.parameters = cases[i].fault == LEFT_OUT ? (struct bytes){0} : buffer_view(&record);
        start.cause_record = occurrence_of(&result);
        assert_true(send_proof(runner, &runner->node, &result, &start.cause_record, 0));
        if (cases[i].denial)
            support_attack_denied(runner, &start, 7, cases[i].denial);
        else
            support_attack_started(runner, &start);
    }
}

// Signs version `version` of the job `up`, which selects the node `node` since `since_ms`.
static struct hash move_upstream(struct support_runner *runner, uint64_t version, const char *node,
                                 int64_t since_ms)
{
    struct definition definition = support_runner_definition(runner, "up", "true");
    definition.version = version;
    definition.nodes_since = stamp_of_wall_ms(since_ms);
    snprintf(definition.node, sizeof definition.node, "%s", node);
    return support_attack_define(runner, &definition).definition;
}

static void result_of_a_node_that_may_not_run_the_job_is_denied(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start = define(runner, UP, 1);
    const int64_t due_ms = support_runner_due(), week_ms = 7 * 24 * 3600 * 1000;
    struct ledger_result result = result_of("main/up", due_ms, LEDGER_OK);
    const struct hash anywhere = move_upstream(runner, 2, "", 0);
    const struct hash versions[] = {anywhere, move_upstream(runner, 3, "elsewhere", due_ms - week_ms),
                                    start.definition};
    start.cause_record = occurrence_of(&result);
    for (size_t i = 0; i < COUNT_OF(versions); i++) {
        result.definition = versions[i];
        assert_true(send_proof(runner, &runner->node, &result, &start.cause_record, 0));
        support_attack_denied(runner, &start, 4, "no known definition lets it run");
    }
    // The run was in progress when the job was moved.
    (void)move_upstream(runner, 4, "another", due_ms);
    result.definition = anywhere;
    assert_true(send_proof(runner, &runner->node, &result, &start.cause_record, 0));
    support_attack_started(runner, &start);
}

// The node record takes away the label role=storage. The second version of `up` is newer than that, the third
// older.
static void former_label_gives_no_say_on_a_later_job(void **state)
{
    static const struct label storage = {"role", "storage"};
    struct support_runner *runner = *state;
    struct frame_start start = define(runner, UP, 1);
    const int64_t due_ms = support_runner_due(), lost_ms = due_ms - 60000;
    struct node_record record = {
        .node_key = runner->node.key, .weight = 100, .serial = 2, .at_ms = lost_ms, .authority_number = 1};
    CLEANUP(buffer_deinit) struct buffer body = {0};
    CLEANUP(buffer_deinit) struct buffer envelope = {0};
    snprintf(record.name, sizeof record.name, "node-%d", SUPPORT_RUNNER_NODE);
    node_record_encode(&record, &body);
    (void)envelope_sign(&runner->alice, ENVELOPE_NODE, buffer_view(&body), &envelope);
    assert_true(support_runner_feed(runner, buffer_view(&envelope)));
    struct ledger_result result = result_of("main/up", due_ms, LEDGER_OK);
    struct definition up = support_runner_definition(runner, "up", "true");
    start.cause_record = occurrence_of(&result);
    up.where = (struct labels){&storage, 1};
    for (up.version = 2; up.version <= 3; up.version++) {
        up.since = stamp_of_wall_ms(up.version == 2 ? lost_ms + 1 : lost_ms - 1);
        result.definition = support_attack_define(runner, &up).definition;
        assert_true(send_proof(runner, &runner->node, &result, &start.cause_record, 0));
        if (up.version == 2)
            support_attack_denied(runner, &start, 4, "no known definition lets it run");
    }
    support_attack_started(runner, &start);
}

// Returns the successful result of a retry of `failed`.
static struct ledger_result retry_of(const struct ledger_result *failed)
{
    struct ledger_result retry = result_of("main/up", failed->occurrence.due_ms, LEDGER_OK);
    retry.occurrence = (struct ledger_occurrence){.job = "main/up",
                                                  .incarnation = 1,
                                                  .trigger = OCCURRENCE_RUN_REQUEST,
                                                  .target = failed->occurrence.target,
                                                  .cause = {{9}}};
    retry.root.time_ms = failed->occurrence.due_ms;
    retry.root.round = (struct ledger_round){.schedule_version = failed->occurrence.schedule_version,
                                             .time_ms = failed->occurrence.due_ms,
                                             .number = 2,
                                             .has_due_time = true};
    return retry;
}

static void round_starts_only_the_run_that_it_names(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start = define_spread(runner, UP, 1, DEFINITION_SPREAD_ALL);
    struct ledger_result failed = result_of("main/up", support_runner_due(), LEDGER_FAILED);
    failed.occurrence.target = node_id_of(&runner->node.key);
    const struct ledger_result retry = retry_of(&failed);
    struct ledger_result others[] = {retry, retry};
    others[0].root.round.time_ms--;
    others[1].root.round = (struct ledger_round){0};
    start.cause_record = occurrence_id_of_run(&retry.occurrence).hash; // which would start the job once more
    assert_true(send_proof(runner, &runner->node, &retry, &start.cause_record, 0));
    support_attack_denied(runner, &start, 4, "a different run");
    start.cause_record = occurrence_id_of_run(&failed.occurrence).hash;
    for (size_t i = 0; i < COUNT_OF(others); i++) {
        assert_true(send_proof(runner, &runner->node, &others[i], &start.cause_record, 0));
        support_attack_denied(runner, &start, 4, "a different run");
    }
    const struct envelope_signer stranger = support_signer(&runner->trust.fleet, 99);
    assert_false(send_proof(runner, &stranger, &retry, &start.cause_record, 0));
    others[0].occurrence.target = (struct node_id){{1, 2, 3, 4, 5, 6, 7, 8}};
    assert_false(send_proof(runner, &runner->node, &others[0], &start.cause_record, 0));
    assert_true(send_proof(runner, &runner->node, &retry, &start.cause_record, 0));
    support_attack_started(runner, &start);
}

static void repeated_summary_needs_a_signer_that_may_run_the_job(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start = define_spread(runner, UP, 1, DEFINITION_SPREAD_ALL);
    struct ledger_result failed = result_of("main/up", support_runner_due(), LEDGER_FAILED),
                         retry = retry_of(&failed);
    retry.is_summary = true;
    const struct hash here = move_upstream(runner, 2, "", 0);
    retry.definition = move_upstream(runner, 3, "elsewhere", support_runner_due());
    start.cause_record = occurrence_id_of_run(&failed.occurrence).hash;
    assert_true(send_proof(runner, &runner->node, &retry, &start.cause_record, 0));
    support_attack_denied(runner, &start, 4, "no known definition lets it run");
    retry.definition = here;
    assert_true(send_proof(runner, &runner->node, &retry, &start.cause_record, 0));
    support_attack_started(runner, &start);
}

static bool feed_outline(struct support_runner *runner, const struct definition *definition, bool is_altered)
{
    CLEANUP(buffer_deinit) struct buffer record = {0}, outline = {0};
    struct envelope envelope;
    definition_encode(definition, &record);
    outline_sign_all(&runner->alice, &(struct envelope_draft){.kind = ENVELOPE_DEFINITION, .record = &record},
                     1);
    assert_int_equal(envelope_parse(buffer_view(&record), &envelope), 0);
    assert_true(outline_derive(&envelope, &runner->alice.fleet, &runner->alice.key, &outline));
    assert_null(memmem(outline.data, outline.size, "private", 7));
    outline.data[ENVELOPE_HEADER_SIZE + 2] ^= is_altered;
    return support_runner_feed(runner, buffer_view(&outline));
}

static void newest_outline_decides_who_may_run_the_job(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start = define(runner, UP, 1);
    const struct ledger_result result = result_of("main/up", support_runner_due(), LEDGER_OK);
    struct definition anywhere = support_runner_definition(runner, "up", "private"), pinned = anywhere;
    strcpy(pinned.node, "elsewhere");
    anywhere.version = 2;
    pinned.version = 3;
    assert_true(feed_outline(runner, &pinned, false) && feed_outline(runner, &anywhere, false));
    anywhere.version = 4;
    assert_false(feed_outline(runner, &anywhere, true));
    start.cause_record = occurrence_of(&result);
    assert_true(send_proof(runner, &runner->node, &result, &start.cause_record, 0));
    support_attack_denied(runner, &start, 4, "no known definition lets it run");
    assert_true(feed_outline(runner, &anywhere, false));
    support_attack_started(runner, &start);
}

static void result_of_a_deleted_job_needs_its_definition(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start = define(runner, UP, 1);
    struct ledger_result result = result_of("main/up", support_runner_due(), LEDGER_OK);
    const struct hash last = move_upstream(runner, 2, "", 0);
    assert_true(support_attack_delete(runner, &runner->alice, "up", 2));
    start.cause_record = occurrence_of(&result);
    assert_true(send_proof(runner, &runner->node, &result, &start.cause_record, 0));
    support_attack_denied(runner, &start, 4, "no known definition lets it run");
    result.definition = last;
    assert_true(send_proof(runner, &runner->node, &result, &start.cause_record, 0));
    support_attack_started(runner, &start);
}

static void fan_in_needs_all_upstream_results(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start = define(runner, BOTH, 2);
    int64_t due_ms = support_runner_due();
    const struct ledger_result up = result_of("main/up", due_ms, LEDGER_OK),
                               other = result_of("main/other", due_ms, LEDGER_OK),
                               later = result_of("main/other", due_ms + 1, LEDGER_OK);
    const struct definition_trigger trigger = {
        .kind = DEFINITION_AFTER, .jobs = BOTH, .job_count = 2, .all = true};
    const struct upstream_trigger of = {.downstream = "main/down", .trigger = &trigger, .index = 0};
    const struct upstream_result ends[] = {
        {.job = "main/up", .root.time_ms = due_ms, .status = LEDGER_OK},
        {.job = "main/other", .root.time_ms = due_ms, .status = LEDGER_OK}};
    assert_true(upstream_cause(&of, ends, 2, &start.cause_record));
    assert_true(send_proof(runner, &runner->node, &up, &start.cause_record, 0));
    assert_needed(runner, &start);
    assert_true(send_proof(runner, &runner->node, &later, &start.cause_record, 1));
    support_attack_denied(runner, &start, 4, "do not satisfy");
    assert_true(send_proof(runner, &runner->node, &other, &start.cause_record, 1));
    support_attack_started(runner, &start);
}

// The network process holds the node's key and can forge results, so the rate limit is what bounds the
// damage.
static void dependent_starts_are_rate_limited_per_hour(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start = define(runner, UP, 1);
    for (int i = 0; i <= RATE * 3 / 2 + 1; i++) {
        const struct ledger_result result = result_of("main/up", support_runner_due() - i, LEDGER_OK);
        start.cause_record = occurrence_of(&result);
        assert_true(send_proof(runner, &runner->node, &result, &start.cause_record, 0));
        if (i == RATE * 3 / 2 + 1) {
            support_attack_denied(runner, &start, FRAME_RULE_PENDING, "within an hour");
            break;
        }
        struct run_id run = support_runner_run(runner, &start);
        support_runner_wait(runner, BIT(FRAME_ENDED));
        support_runner_acknowledge(runner, &run);
    }
}

static void one_upstream_due_time_is_one_run_to_the_voters(void **state)
{
    struct support_runner *runner = *state;
    (void)support_attack_define_plain(runner, "up");
    struct definition definition = support_runner_definition(runner, "down", "true");
    definition.triggers = &(struct definition_trigger){.kind = DEFINITION_AFTER, .jobs = UP, .job_count = 1};
    definition.guarantee = DEFINITION_AT_MOST_ONCE;
    struct frame_start start = support_attack_define(runner, &definition);
    struct ledger_result result = result_of("main/up", support_runner_due(), LEDGER_OK);
    struct ballot ballots[3] = {0}; // after two schedule versions, and after a backfill
    start.due_ms = 0;
    start.cause = FRAME_UPSTREAM;
    for (size_t i = 0; i < COUNT_OF(ballots); i++) {
        result.occurrence.schedule_version = 1 + i % 2;
        result.occurrence.cause.b[0] = i == 2;
        start.cause_record = occurrence_of(&result);
        assert_true(send_proof(runner, &runner->node, &result, &start.cause_record, 0));
        start.sent_boottime_ns = clock_boottime_ns();
        support_runner_send(runner, &(struct frame){.kind = FRAME_START, .start = start});
        struct wire wire = wire_reading(support_runner_wait(runner, BIT(FRAME_BALLOT))->data);
        ballot_wire(&wire, &ballots[i]);
    }
    assert_true(ballot_overlaps(&ballots[0].value, &ballots[1].value));
    assert_false(ballot_overlaps(&ballots[0].value, &ballots[2].value));
}

int main(int argc, char **argv)
{
    if (support_runner_relay(argc, argv))
        return 0;
#define TEST(name) cmocka_unit_test_setup_teardown(name, support_runner_set_up, support_runner_tear_down)
    const struct CMUnitTest tests[] = {
        TEST(start_without_upstream_result_is_refused),
        TEST(result_of_wrong_job_or_outcome_is_denied),
        TEST(cause_not_matching_the_result_is_denied),
        TEST(result_of_a_single_shard_is_rejected),
        TEST(item_must_come_from_the_signed_list),
        TEST(result_not_signed_by_a_node_is_rejected),
        TEST(result_older_than_the_schedule_is_denied),
        TEST(task_of_one_node_starts_no_single_job),
        TEST(each_run_of_a_range_proves_one_start),
        TEST(surplus_result_does_not_reach_the_command),
        TEST(chain_values_are_verified),
        TEST(same_result_starts_the_job_once),
        TEST(result_of_a_node_that_may_not_run_the_job_is_denied),
        TEST(former_label_gives_no_say_on_a_later_job),
        TEST(round_starts_only_the_run_that_it_names),
        TEST(repeated_summary_needs_a_signer_that_may_run_the_job),
        TEST(result_of_a_deleted_job_needs_its_definition),
        TEST(newest_outline_decides_who_may_run_the_job),
        TEST(one_upstream_due_time_is_one_run_to_the_voters),
        TEST(fan_in_needs_all_upstream_results),
        TEST(dependent_starts_are_rate_limited_per_hour),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
