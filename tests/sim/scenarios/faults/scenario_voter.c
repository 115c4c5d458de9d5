// scenario_voter.c - one voter's answers to requests that an honest executor would not make, and what it
// keeps on disk.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/core/jobs/voting/vote_store.h"
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_protocol.h"
#include "tests/sim/world/sim_votes.h"

// Returns three voters that have finished their recovery, and a job that is not due for hours.
static struct sim *begin(void)
{
    struct sim *sim = scenario_begin(1, 3, "2026-09-22 10:00:00");
    struct sim_node *node = sim->nodes[0];
    assert_int_equal(sim_client_put(sim, node, sim_votes_sign_list(node, 7, false)), SIM_PUT_ADDED);
    scenario_define(
        node, &(struct sim_job){.name = "pay", .every_ms = HOURS(24), .guarantee = DEFINITION_AT_MOST_ONCE});
    sim_run(sim, SECONDS(40));
    return sim;
}

static struct vote_request request_of(const struct sim_node *node, int64_t date_ms)
{
    const struct hash run = hash_tagged("run", bytes_of(&date_ms, sizeof date_ms));
    return (struct vote_request){.ballot = {.job = "main/pay",
                                            .value = {.list = sim_protocol_voter_list(node),
                                                      .run = run,
                                                      .alias = run,
                                                      .date_ms = date_ms,
                                                      .attempt = 1,
                                                      .node = node->identity->id}}};
}

static void cast(struct sim_node *node, struct vote_request request)
{
    // A vote waits for the disk, unlike a refusal
    assert_int_equal(sim_protocol_ask_voter(node, &request.ballot.value.node, &request), VOTE_NO_ANSWER);
}

static enum vote_answer pre_vote(struct sim_node *node, struct vote_request request)
{
    request.is_pre_vote = true;
    return sim_protocol_ask_voter(node, &node->identity->id, &request);
}

static void reboot(struct sim_node *node, bool is_restored)
{
    sim_run(node->sim, SECONDS(2));
    sim_node_power_cut(node);
    if (is_restored)
        sim_disk_restore(&node->disk);
    sim_node_switch_on(node);
    sim_run(node->sim, SECONDS(25));
}

static void only_a_receipt_frees_a_vote(void **state)
{
    (void)state;
    struct sim *sim = begin();
    struct sim_node *node = sim->nodes[0];
    struct vote_request request = request_of(node, sim_inspect_node(node).wall_ms);
    struct ballot_value *value = &request.ballot.value;
    const struct hash receipt = {{1}};
    ballot_set_nonce(value, &receipt);
    cast(node, request);
    reboot(node, false);
    sim_run(sim, SECONDS(10));
    assert_int_equal(pre_vote(node, request), VOTE_WILLING);
    value->nonce[0]++;
    assert_int_equal(pre_vote(node, request), VOTE_TAKEN);
    value->attempt = 2;
    request.ballot.is_retry = true;
    request.receipts[request.receipt_count++] = (struct hash){{2}};
    assert_int_equal(pre_vote(node, request), VOTE_TAKEN);
    request.receipts[request.receipt_count++] = receipt;
    assert_int_equal(pre_vote(node, request), VOTE_WILLING);
    request.ballot.is_retry = false;
    assert_int_equal(pre_vote(node, request), VOTE_TAKEN);
    scenario_end(sim);
}

static void voter_abstains_when_it_cannot_judge(void **state)
{
    (void)state;
    struct sim *sim = begin();
    struct sim_node *node = sim->nodes[0];
    const struct vote_request valid = request_of(node, sim_inspect_node(node).wall_ms);
    struct vote_request other_list = valid, other_job = valid;
    other_list.ballot.value.list.b[0]++;
    other_job.ballot.job[0]++;
    assert_int_equal(pre_vote(node, other_list), VOTE_ABSTAINED);
    assert_int_equal(pre_vote(node, other_job), VOTE_ABSTAINED);
    assert_int_equal(pre_vote(node, request_of(node, sim_wall_ms(sim) + 1000)), VOTE_ABSTAINED);
    assert_int_equal(pre_vote(node, valid), VOTE_WILLING);
    sim_node_step_clock(node, (int64_t)HOURS(1));
    sim_run(sim, SECONDS(15));
    assert_int_equal(sim_inspect_node(node).voter.state, MEMBER_VOTER_CLOCK_UNTRUSTED);
    assert_int_equal(pre_vote(node, valid), VOTE_ABSTAINED);
    scenario_end(sim);
}

static void pre_vote_holds_off_a_contender_briefly(void **state)
{
    (void)state;
    struct sim *sim = begin();
    struct sim_node *node = sim->nodes[0], *contender = sim->nodes[1];
    const int64_t date_ms = sim_inspect_node(node).wall_ms;
    struct vote_request request = request_of(contender, date_ms);
    request.is_pre_vote = true;
    assert_false(sim_protocol_request_vote(node, &sim->nodes[2]->identity->id, &request));
    assert_true(sim_protocol_request_vote(node, &contender->identity->id, &request));
    assert_int_equal(pre_vote(node, request_of(node, date_ms)), VOTE_ABSTAINED);
    sim_run(sim, SECONDS(2));
    assert_int_equal(pre_vote(node, request_of(node, date_ms)), VOTE_WILLING);
    scenario_end(sim);
}

static void forgotten_votes_stay_refused_after_a_reboot_and_a_restore(void **state)
{
    (void)state;
    struct sim *sim = begin();
    struct sim_node *node = sim->nodes[0], *restored = sim->nodes[1];
    const int64_t first_ms = sim_wall_ms(sim) - 10000,
                  old_ms = first_ms - VOTE_STORE_KEEP_MS - (int64_t)HOURS(24);
    sim_disk_save(&restored->disk);
    cast(node, request_of(node, old_ms));
    assert_int_equal(pre_vote(node, request_of(node, old_ms)), VOTE_TOO_OLD);
    for (int64_t i = 0; i <= VOTE_STORE_JOB_COUNT_MAX; i++) {
        cast(node, request_of(node, first_ms + i));
        if (i % 256 == 0)
            sim_run(sim, SECONDS(1));
    }
    reboot(node, false);
    assert_int_equal(sim_inspect_count(node, SIM_COUNT_VOTES), VOTE_STORE_JOB_COUNT_MAX);
    assert_int_equal(pre_vote(node, request_of(node, first_ms)), VOTE_TOO_OLD);
    reboot(restored, true);
    assert_int_equal(pre_vote(restored, request_of(restored, first_ms + 9000)), VOTE_ABSTAINED);
    sim_run(sim, SECONDS(10));
    assert_int_equal(sim_inspect_count(restored, SIM_COUNT_VOTES), VOTE_STORE_JOB_COUNT_MAX);
    assert_int_equal(pre_vote(restored, request_of(restored, first_ms)), VOTE_TOO_OLD);
    assert_int_equal(pre_vote(restored, request_of(restored, first_ms + 1)), VOTE_TAKEN);
    assert_int_equal(pre_vote(restored, request_of(restored, first_ms + 9000)), VOTE_WILLING);
    scenario_end(sim);
}

// The disk may be from before an earlier restore, after which this voter helped the other value to a
// majority.
static void own_vote_does_not_outweigh_a_copied_one(void **state)
{
    (void)state;
    struct sim *sim = begin();
    struct sim_node *node = sim->nodes[0], *other = sim->nodes[1];
    const int64_t date_ms = sim_inspect_node(node).wall_ms;
    cast(node, request_of(node, date_ms));
    cast(other, request_of(other, date_ms));
    reboot(node, false);
    sim_run(sim, SECONDS(10));
    assert_int_equal(pre_vote(node, request_of(node, date_ms)), VOTE_TAKEN);
    scenario_end(sim);
}

static void idle_voters_send_nothing(void **state)
{
    (void)state;
    struct sim *sim = begin();
    sim_run(sim, MINUTES(2));
    const uint64_t before = sim_inspect_received_bytes(sim->nodes[0], MESSAGE_VOTE_COPY);
    assert_true(before > 0);
    sim_run(sim, MINUTES(10));
    assert_int_equal(sim_inspect_received_bytes(sim->nodes[0], MESSAGE_VOTE_COPY), before);
    scenario_run_now(sim->nodes[0], "pay");
    sim_run(sim, SECONDS(1));
    assert_int_equal(scenario_starts(sim, "pay"), 1);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_receipt_frees_a_vote),
        cmocka_unit_test(voter_abstains_when_it_cannot_judge),
        cmocka_unit_test(pre_vote_holds_off_a_contender_briefly),
        cmocka_unit_test(forgotten_votes_stay_refused_after_a_reboot_and_a_restore),
        cmocka_unit_test(own_vote_does_not_outweigh_a_copied_one),
        cmocka_unit_test(idle_voters_send_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
