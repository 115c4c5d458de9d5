// test_runner_votes.c - a compromised network process tries to start an at-most-once job without a valid
// majority.
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "node/calendar/time_zone_tzif.h"
#include "node/os/clock.h"
#include "node/runner/trust/ballot_box.h"
#include "tests/unit/support/runner/support_attack.h"

enum { A = 110, B, C, D }; // key seeds of the voters

static void set_voters(struct support_runner *runner, uint8_t first)
{
    struct node_id nodes[3];
    for (size_t i = 0; i < COUNT_OF(nodes); i++) {
        const struct envelope_signer voter = support_signer(&runner->trust.fleet, (uint8_t)(first + i));
        nodes[i] = node_id_of(&voter.key);
    }
    assert_true(support_attack_entry(
        runner, (struct authority_entry){.change = AUTHORITY_VOTERS, .voters = {nodes, 3, 0}}));
}

static struct definition definition_of(const struct support_runner *runner)
{
    struct definition definition = support_runner_definition(runner, "pay", "echo $KATYDID_FENCE");
    definition.guarantee = DEFINITION_AT_MOST_ONCE;
    definition.retry_times = 1;
    return definition;
}

static struct frame_start define(struct support_runner *runner)
{
    const struct definition definition = definition_of(runner);
    set_voters(runner, A);
    struct frame_start start = support_attack_define(runner, &definition);
    start.cause = FRAME_QUEUED;
    return start;
}

static struct ballot decode(struct bytes bytes)
{
    struct ballot ballot = {0};
    struct wire wire = wire_reading(bytes);
    ballot_wire(&wire, &ballot);
    assert_true(wire_is_done(&wire));
    return ballot;
}

// Asserts that the START gets a ballot instead of a run.
static struct ballot expect_ballot(struct support_runner *runner, struct frame_start start)
{
    start.sent_boottime_ns = clock_boottime_ns();
    support_runner_send(runner, &(struct frame){.kind = FRAME_START, .start = start});
    const struct frame *frame = support_runner_wait(runner, 1U << FRAME_BALLOT | 1U << FRAME_STARTED |
                                                                1U << FRAME_ENDED | 1U << FRAME_DENIED);
    assert_int_equal(frame->kind, FRAME_BALLOT);
    const struct ballot ballot = decode(frame->data);
    assert_int_equal(support_runner_wait(runner, 1U << FRAME_DENIED)->denied.rule, FRAME_RULE_PENDING);
    return ballot;
}

static struct ballot_vote vote(const struct support_runner *runner, uint8_t seed, const struct ballot *ballot)
{
    const struct envelope_signer voter = support_signer(&runner->trust.fleet, seed);
    return ballot_sign(ballot, &voter);
}

// Encodes the honest vote of B, together with `other`.
static struct buffer encode_votes(const struct support_runner *runner, const struct ballot *ballot,
                                  struct ballot_vote other)
{
    struct ballot_votes votes = {.items = {vote(runner, B, ballot), other}, .count = 2};
    struct buffer payload = {0};
    struct wire wire = wire_writing(&payload);
    memcpy(votes.challenge, ballot->challenge, sizeof votes.challenge);
    ballot_wire_votes(&wire, &votes);
    return payload;
}

static void send_votes(struct support_runner *runner, const struct ballot *ballot, struct ballot_vote other)
{
    CLEANUP(buffer_deinit) struct buffer payload = encode_votes(runner, ballot, other);
    support_runner_send(runner, &(struct frame){.kind = FRAME_VOTES, .data = buffer_view(&payload)});
}

static void majority_starts_the_run_once(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start = define(runner);
    const struct ballot ballot = expect_ballot(runner, start);
    send_votes(runner, &ballot, vote(runner, C, &ballot));
    support_runner_run(runner, &start);
    CLEANUP(buffer_deinit) struct buffer output = support_runner_output(runner);
    buffer_add_u8(&output, 0);
    assert_int_equal(strtoll((const char *)output.data, NULL, 10), start.due_ms * 64 + 1);
    const struct run_id run = support_runner_wait(runner, 1U << FRAME_ENDED)->run;
    support_runner_acknowledge(runner, &run);
    send_votes(runner, &ballot, vote(runner, C, &ballot));
    start.attempt = 2;
    assert_true(expect_ballot(runner, start).is_retry);
    start.attempt = 3; // beyond the job's retries, so the voters accept no receipt
    assert_false(expect_ballot(runner, start).is_retry);
}

static void only_a_failure_reveals_the_receipt(void **state)
{
    struct support_runner *runner = *state;
    static const struct {
        const char *name, *command, *pattern;
        enum ledger_status status;
        bool is_revealed;
    } CASES[] = {{"ok", "true", NULL, LEDGER_OK, false},
                 {"killed", "sleep 600", NULL, LEDGER_CANCELLED, false},
                 {"lost", "sleep 600", NULL, LEDGER_LOST, false},
                 {"failed", "false", NULL, LEDGER_FAILED, true},
                 {"pattern", "true", "done", LEDGER_OK, true}};
    set_voters(runner, A);
    for (size_t i = 0; i < COUNT_OF(CASES); i++) {
        struct definition definition = support_runner_definition(runner, CASES[i].name, CASES[i].command);
        definition.guarantee = DEFINITION_AT_MOST_ONCE;
        definition.success_pattern = CASES[i].pattern;
        const struct frame_start start = support_attack_define(runner, &definition);
        const struct ballot ballot = expect_ballot(runner, start);
        send_votes(runner, &ballot, vote(runner, C, &ballot));
        const struct run_id run = support_runner_run(runner, &start);
        if (CASES[i].status == LEDGER_CANCELLED)
            support_runner_send(
                runner, &(struct frame){.kind = FRAME_SIGNAL, .run = run, .signal.action = FRAME_KILL});
        if (CASES[i].status == LEDGER_FAILED) // the journal keeps the receipt
            support_runner_wait(runner, 1U << FRAME_ENDED);
        if (CASES[i].status == LEDGER_FAILED || CASES[i].status == LEDGER_LOST) {
            support_runner_stop(runner, SIGKILL);
            support_runner_start(runner);
        }
        const struct frame *ended = support_runner_wait(runner, 1U << FRAME_ENDED);
        assert_int_equal(ended->result.status, CASES[i].status);
        assert_int_equal(ballot_verify_receipt(&ballot.value, &ended->result.receipt), CASES[i].is_revealed);
        support_runner_acknowledge(runner, &run);
    }
}

static void forged_and_foreign_votes_do_not_count(void **state)
{
    struct support_runner *runner = *state;
    const struct frame_start start = define(runner);
    struct ballot ballot = expect_ballot(runner, start);
    assert_true(support_attack_entry(runner, support_revoke(A, support_attack_stamp())));
    static const uint8_t SIGNERS[] = {A, B, D}; // revoked, counted already, not a voter
    for (size_t i = 0; i < COUNT_OF(SIGNERS); i++) {
        send_votes(runner, &ballot, vote(runner, SIGNERS[i], &ballot));
        ballot = expect_ballot(runner, start);
    }
    send_votes(runner, &ballot,
               (struct ballot_vote){vote(runner, C, &ballot).key, vote(runner, D, &ballot).signature});
#define AT(field) offsetof(struct ballot, field)
    static const size_t FIELDS[] = {AT(job),           AT(value.list),    AT(value.run),
                                    AT(value.alias),   AT(value.target),  AT(value.occurrence),
                                    AT(value.date_ms), AT(value.attempt), AT(value.node),
                                    AT(value.nonce),   AT(is_retry),      AT(challenge)};
    for (size_t i = 0; i < COUNT_OF(FIELDS); i++) {
        ballot = expect_ballot(runner, start);
        struct ballot other = ballot;
        ((uint8_t *)&other)[FIELDS[i]] ^= 1;
        send_votes(runner, &ballot, vote(runner, C, &other));
    }
    ballot = expect_ballot(runner, start);
    send_votes(runner, &ballot, vote(runner, C, &ballot));
    support_attack_started(runner, &start);
}

static void votes_end_with_their_challenge_list_and_runner(void **state)
{
    struct support_runner *runner = *state;
    const struct frame_start start = define(runner);
    const struct ballot first = expect_ballot(runner, start);
    (void)expect_ballot(runner, start);
    send_votes(runner, &first, vote(runner, C, &first));
    struct ballot ballot = expect_ballot(runner, start);
    assert_memory_equal(ballot.value.nonce, first.value.nonce, BALLOT_RANDOM_SIZE);
    send_votes(runner, &ballot, vote(runner, C, &ballot));
    set_voters(runner, B);
    ballot = expect_ballot(runner, start);
    send_votes(runner, &ballot, vote(runner, A, &ballot)); // a majority of the old list only
    ballot = expect_ballot(runner, start);
    support_runner_stop(runner, SIGKILL);
    support_runner_start(runner);
    struct definition again = definition_of(runner);
    again.version = 2;
    struct frame_start later = start;
    later.definition = support_attack_define(runner, &again).definition;
    send_votes(runner, &ballot, vote(runner, C, &ballot));
    const struct ballot fresh = expect_ballot(runner, later);
    assert_true(ballot_overlaps(&fresh.value, &ballot.value));
    assert_memory_not_equal(fresh.value.nonce, ballot.value.nonce, BALLOT_RANDOM_SIZE);
}

static void replaced_version_without_the_guarantee_needs_votes(void **state)
{
    struct support_runner *runner = *state;
    const struct frame_start start = support_attack_define_plain(runner, "pay");
    struct definition definition = definition_of(runner);
    definition.version = 2;
    definition.replaced = &(struct definition_replaced){start.definition, start.due_ms};
    definition.replaced_count = 1;
    (void)support_attack_define(runner, &definition);
    (void)expect_ballot(runner, start);
}

static void assert_same_task(struct support_runner *runner, struct frame_start start,
                             const struct ballot *first)
{
    const struct ballot other = expect_ballot(runner, start);
    assert_true(ballot_overlaps(&other.value, &first->value));
    assert_int_equal(other.value.date_ms, first->value.date_ms);
}

static void no_field_of_the_start_makes_a_task_new(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = definition_of(runner);
    const struct definition_trigger triggers[] = {{.kind = DEFINITION_CRON, .expression = "* * * * *"},
                                                  definition.triggers[0]};
    definition.triggers = triggers;
    definition.trigger_count = COUNT_OF(triggers);
    definition.zone = "Asia/Tokyo";
    struct frame_start start = support_attack_define(runner, &definition);
    support_runner_send(runner, &(struct frame){.kind = FRAME_ZONE_REQUEST, .zone = "Asia/Tokyo"});
    start.cause = FRAME_QUEUED;
    start.due_ms -= start.due_ms % 60000;
    const struct ballot first = expect_ballot(runner, start);
    struct frame_start other = start;
    other.due_ms -= other.zone_shift_ms = 60000;
    assert_same_task(runner, other, &first);
    other = start;
    other.trigger = 1;
    other.attempt = 3;
    other.generation++;
    assert_same_task(runner, other, &first);
    other.cause_record.b[0] = 1;
    support_attack_denied(runner, &other, 4, "");
    other = start;
    other.targeted = true;
    support_attack_denied(runner, &other, 3, "");
    other = start;
    other.task = (struct spread_task){2, 2};
    support_attack_denied(runner, &other, 3, "");
    definition.version = definition.schedule_version = 2;
    definition.fanout = (struct spread){.kind = SPREAD_SHARDS, .count = 2};
    other.definition = support_attack_define(runner, &definition).definition;
    assert_same_task(runner, other, &first);
    assert_true(support_attack_delete(runner, &runner->alice, "pay", 2));
    definition.incarnation = 3;
    other.definition = support_attack_define(runner, &definition).definition;
    assert_same_task(runner, other, &first);
}

static void fill_in_runs_and_clock_offsets_are_denied(void **state)
{
    struct support_runner *runner = *state;
    struct frame_start start = define(runner);
    start.clock_offset_ms = 1;
    support_attack_denied(runner, &start, 6, "clock");
    start.clock_offset_ms = start.due_ms = 0;
    start.cause_record.b[0] = 1;
    support_attack_denied(runner, &start, 6, "at-most-once");
}

static void majority_expires_and_is_used_up(void **state)
{
    struct support_runner *runner = *state;
    set_voters(runner, A);
    const struct definition definition = definition_of(runner);
    const struct ledger_occurrence occurrence = {.job = "main/pay", .due_ms = SUPPORT_WALL_MS};
    const struct ballot described = ballot_box_describe(
        &(struct ballot_box_start){
            .definition = &definition, .occurrence = &occurrence, .attempt = 1, .due_ms = SUPPORT_WALL_MS},
        &runner->trust.log);
    struct hash receipt;
    const uint64_t last_ns = UINT64_C(30000000000);
    CLEANUP(ballot_box_deinit) struct ballot_box box = {0};
    CLEANUP(buffer_deinit) struct buffer drawn = {0};
    ballot_box_draw(&box, &described, (const uint8_t[2 * BALLOT_RANDOM_SIZE]){1}, 0, &drawn);
    const struct ballot ballot = decode(buffer_view(&drawn));
    CLEANUP(buffer_deinit) struct buffer votes = encode_votes(runner, &ballot, vote(runner, C, &ballot));
    ballot_box_add_votes(&box, &runner->trust.log, buffer_view(&votes));
    assert_false(ballot_box_consume(&box, &described, last_ns + 1, &receipt));
    assert_true(ballot_box_consume(&box, &described, last_ns, &receipt));
    ballot_box_add_votes(&box, &runner->trust.log, buffer_view(&votes));
    assert_false(ballot_box_consume(&box, &described, last_ns, &receipt));
}

// Describes a run of an hourly cron job on a node whose zone has this POSIX rule.
static struct ballot_value describe_in_zone(const struct support_runner *runner, const char *rule,
                                            int64_t due_ms)
{
    struct definition definition = definition_of(runner);
    CLEANUP(buffer_deinit) struct buffer file = {0};
    struct zone *zone = NULL;
    definition.triggers = &(struct definition_trigger){.kind = DEFINITION_CRON, .expression = "0 * * * *"};
    definition.zone = "Europe/Berlin";
    assert_true(zone_add_rule_file(rule, &file));
    assert_int_equal(zone_decode(buffer_view(&file), &zone), 0);
    const struct ledger_occurrence occurrence = {.job = "main/pay", .due_ms = due_ms};
    const struct ballot ballot = ballot_box_describe(&(struct ballot_box_start){.definition = &definition,
                                                                                .occurrence = &occurrence,
                                                                                .attempt = 1,
                                                                                .due_ms = due_ms,
                                                                                .zone = zone},
                                                     &runner->trust.log);
    zone_free(zone);
    return ballot.value;
}

static void one_local_time_is_one_run_under_any_zone_rules(void **state)
{
    struct support_runner *runner = *state;
    const char *const with_dst = "CET-1CEST,M3.5.0,M10.5.0/3";
    const int64_t hour_ms = 3600000, change_ms = 1792890000000; // 2026-10-25 01:00 UTC, the end of DST
    const struct ballot_value first = describe_in_zone(runner, with_dst, change_ms - hour_ms),
                              repeated = describe_in_zone(runner, with_dst, change_ms),
                              outdated = describe_in_zone(runner, "CET-1", change_ms);
    assert_true(ballot_overlaps(&first, &outdated));
    assert_false(ballot_overlaps(&first, &repeated));
}

int main(int argc, char **argv)
{
    if (support_runner_relay(argc, argv))
        return 0;
#define TEST(name) cmocka_unit_test_setup_teardown(name, support_runner_set_up, support_runner_tear_down)
    const struct CMUnitTest tests[] = {
        TEST(majority_starts_the_run_once),
        TEST(only_a_failure_reveals_the_receipt),
        TEST(forged_and_foreign_votes_do_not_count),
        TEST(votes_end_with_their_challenge_list_and_runner),
        TEST(replaced_version_without_the_guarantee_needs_votes),
        TEST(no_field_of_the_start_makes_a_task_new),
        TEST(fill_in_runs_and_clock_offsets_are_denied),
        TEST(majority_expires_and_is_used_up),
        TEST(one_local_time_is_one_run_under_any_zone_rules),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
