// scenario_groups.c - concurrency groups across nodes, with faults in the group's owner, permit holders and
// network.
//
// The group limit itself is checked at every start (sim_group.h).
#include "tests/sim/world/scenario.h"
#include "tests/sim/world/sim_inspect.h"
#include "tests/sim/world/sim_protocol.h"
#include "tests/sim/world/sim_report.h"

#include "proto/reason/reason.h"
#include "tests/sim/world/sim_malicious.h"
#include "tests/unit/support/support_trust.h"

#include <stdio.h>
#include <string.h>

#define GROUP "main/backups"

struct fixture {
    struct sim *sim;
    struct sim_node *owner, *a, *b, *c; // the group's owner and the three other nodes
};

static struct fixture begin(void)
{
    static const struct resources_item slots = {RESOURCES_SLOTS, 4};
    struct fixture fixture = {.sim = sim_new(3, 4, scenario_time("2026-09-22 10:00:00"))};
    struct sim_node **others[] = {&fixture.a, &fixture.b, &fixture.c};
    for (size_t i = 0; i < fixture.sim->node_count; i++) {
        fixture.sim->nodes[i]->capacity = (struct resources){&slots, 1};
        sim_node_switch_on(fixture.sim->nodes[i]);
    }
    sim_run(fixture.sim, SECONDS(20));
    const struct sim_node *owner = sim_inspect_group_owner(fixture.sim->nodes[0], GROUP);
    for (size_t i = 0, count = 0; i < fixture.sim->node_count; i++) {
        struct sim_node *node = fixture.sim->nodes[i];
        *(node == owner ? &fixture.owner : others[count++]) = node;
    }
    return fixture;
}

// Defines a job in the group, pinned to `node` and due once in `in_s` seconds. The group limit defaults to 1.
static void define(struct sim_node *node, uint64_t in_s, struct sim_job job)
{
    if (!job.at_ms && !job.every_ms)
        job.at_ms = sim_wall_ms(node->sim) + (int64_t)SECONDS(in_s);
    if (job.spread == DEFINITION_SPREAD_ONE)
        job.node = node->identity->name;
    snprintf(job.group.name, sizeof job.group.name, "backups");
    job.group.limit = MAX_OF(job.group.limit, 1);
    scenario_define(node, &job);
}

// Sets up job `first` running on node a for another minute, and job `second` waiting on node b.
static struct fixture begin_waiting(void)
{
    struct fixture fixture = begin();
    define(fixture.a, 3, (struct sim_job){.name = "first", .work = {"for=67000"}});
    define(fixture.b, 5, (struct sim_job){.name = "second", .work = {"for=5000"}});
    sim_run(fixture.sim, SECONDS(10));
    assert_int_equal(scenario_starts(fixture.sim, "first"), 1);
    assert_int_equal(scenario_starts(fixture.sim, "second"), 0);
    return fixture;
}

static void assert_follows(struct sim *sim, const char *earlier, const char *later, uint64_t within_ms)
{
    const struct sim_start *one = sim_check_last_start(sim, earlier),
                           *other = sim_check_last_start(sim, later);
    assert_true(one && other && one->ended_ms);
    assert_in_range(other->started_ms, one->ended_ms, one->ended_ms + within_ms);
}

static void end_in_order(struct fixture *fixture)
{
    sim_run(fixture->sim, SECONDS(80));
    assert_follows(fixture->sim, "first", "second", 500);
    scenario_all(fixture->b, "second", LEDGER_OK);
    scenario_end(fixture->sim);
}

static size_t max_concurrent(const struct sim *sim)
{
    size_t max = 0;
    for (size_t i = 0; i < sim->check->start_count; i++) {
        size_t count = 0;
        for (size_t k = 0; k <= i; k++)
            count += !sim->check->starts[k].ended_ms ||
                     sim->check->starts[k].ended_ms > sim->check->starts[i].started_ms;
        max = MAX_OF(max, count);
    }
    return max;
}

struct report {
    struct control_queue_entry turn;
    char text[256]; // the job that blocks the run, or the run's reason
    size_t count;
};

static void collect_reply(const struct control_reply *reply, void *context)
{
    struct report *report = context;
    if (reply->kind == CONTROL_REPLY_QUEUE_ENTRY && !report->count++) {
        report->turn = reply->is.queue_entry;
        snprintf(report->text, sizeof report->text, "%s", reply->is.queue_entry.behind);
    } else if (reply->kind == CONTROL_REPLY_RUN && !report->count++) {
        reason_copy(report->text, sizeof report->text, reason_text(reply->is.run.reason).text);
    }
}

static struct report query(struct sim_node *node, enum control_request_kind kind, const char *job)
{
    struct report report = {0};
    scenario_request(node, &(struct control_request){.kind = kind, .job = job}, collect_reply, &report);
    return report;
}

static void five_jobs_go_one_after_the_other_by_priority_and_name(void **state)
{
    (void)state;
    static const char *const order[] = {"urgent", "a", "b", "c", "d"};
    struct fixture fixture = begin();
    struct sim_node *nodes[] = {fixture.c, fixture.a, fixture.b, fixture.a, fixture.owner};
    int64_t at_ms = sim_wall_ms(fixture.sim) + 10000;
    for (size_t i = COUNT_OF(order); i-- > 0;)
        define(nodes[i], 0,
               (struct sim_job){
                   .name = order[i], .at_ms = at_ms, .priority = i ? 0 : 90, .work = {"for=40000"}});
    sim_run(fixture.sim, MINUTES(4));
    assert_in_range(sim_check_last_start(fixture.sim, "urgent")->started_wall_ms - at_ms, 0, 500);
    for (size_t i = 1; i < COUNT_OF(order); i++) {
        assert_follows(fixture.sim, order[i - 1], order[i], 200);
        scenario_all(fixture.c, order[i], LEDGER_OK);
    }
    scenario_end(fixture.sim);
}

static void waiting_run_uses_no_slot_and_reports_blocker(void **state)
{
    (void)state;
    struct fixture fixture = begin_waiting();
    sim_run(fixture.sim, SECONDS(1));
    const struct report report = query(fixture.c, CONTROL_QUEUE, "main/second");
    assert_int_equal(report.turn.state, CONTROL_WAITING);
    assert_string_equal(report.turn.group, "backups");
    assert_int_equal(report.turn.group_held, 1);
    assert_string_equal(report.text, "main/first");
    assert_int_equal(query(fixture.c, CONTROL_QUEUE, "").count, 2);
    assert_false(sim_inspect_node(fixture.b).has_reservations);
    sim_run(fixture.sim, SECONDS(80));
    assert_string_equal(query(fixture.c, CONTROL_RUNS, "main/second").text,
                        "waited 1m5s for group backups, behind first");
    scenario_end(fixture.sim);
}

static void per_node_job_runs_two_at_a_time(void **state)
{
    (void)state;
    struct fixture fixture = begin();
    define(fixture.a, 3,
           (struct sim_job){
               .name = "all", .spread = DEFINITION_SPREAD_ALL, .group.limit = 2, .work = {"for=9000"}});
    sim_run(fixture.sim, SECONDS(25));
    assert_int_equal(scenario_starts(fixture.sim, "all"), 4);
    assert_int_equal(max_concurrent(fixture.sim), 2);
    scenario_end(fixture.sim);
}

static void shards_request_permits_on_their_executor(void **state)
{
    (void)state;
    struct fixture fixture = begin();
    scenario_define(fixture.a, &(struct sim_job){.name = "shards",
                                                 .at_ms = sim_wall_ms(fixture.sim) + 3000,
                                                 .parts = {.kind = SPREAD_SHARDS, .count = 6},
                                                 .group = {"backups", 2, ""},
                                                 .work = {"for=30000"}});
    sim_run(fixture.sim, MINUTES(2));
    assert_int_equal(scenario_starts(fixture.sim, "shards"), 6);
    assert_int_equal(max_concurrent(fixture.sim), 2);
    for (size_t i = 0; i < fixture.sim->node_count; i++)
        assert_true(fixture.sim->nodes[i]->started_count);
    scenario_end(fixture.sim);
}

static void put_on_site(struct sim_node *node, const char *site)
{
    struct label label = {.key = "site"};
    struct node_record record = {.node_key = node->identity->signer.key,
                                 .labels = {&label, 1},
                                 .weight = 100,
                                 .serial = 2,
                                 .authority_number = 1};
    struct sim_record signed_ = {0};
    struct buffer body = {0};
    snprintf(label.value, sizeof label.value, "%s", site);
    memcpy(record.name, node->identity->name, sizeof record.name);
    memset(record.salt, (int)(node->index + 1), sizeof record.salt);
    node_record_encode(&record, &body);
    signed_.id =
        envelope_sign(&node->sim->fleet->operator_, ENVELOPE_NODE, buffer_view(&body), &signed_.envelope);
    buffer_deinit(&body);
    assert_int_equal(sim_client_put(node->sim, node, signed_), SIM_PUT_ADDED);
}

// Two nodes have no site label, and together count as one more site.
static void each_site_has_the_limit_for_itself(void **state)
{
    (void)state;
    struct sim *sim = scenario_begin(3, 7, "2026-09-22 10:00:00");
    for (size_t i = 0; i < 5; i++)
        put_on_site(sim->nodes[i], i < 3 ? "a" : "b");
    define(sim->nodes[0], 10,
           (struct sim_job){
               .name = "all", .spread = DEFINITION_SPREAD_ALL, .group.per = "site", .work = {"for=10000"}});
    sim_run(sim, SECONDS(15));
    static const size_t started[] = {3, 6, 7};
    for (size_t i = 0; i < COUNT_OF(started); i++, sim_run(sim, SECONDS(10)))
        assert_int_equal(scenario_starts(sim, "all"), started[i]);
    scenario_end(sim);
}

static void new_owner_learns_held_permits(void **state)
{
    (void)state;
    struct fixture fixture = begin_waiting();
    sim_node_power_cut(fixture.owner);
    end_in_order(&fixture);
}

static void an_owner_that_comes_back_learns_what_was_granted_meanwhile(void **state)
{
    (void)state;
    struct fixture fixture = begin();
    define(fixture.owner, 1, (struct sim_job){.name = "opener"});
    define(fixture.a, 40, (struct sim_job){.name = "first", .work = {"for=40000"}});
    sim_run(fixture.sim, SECONDS(5));
    sim_node_sleep(fixture.owner);
    sim_run(fixture.sim, SECONDS(40));
    assert_int_equal(scenario_starts(fixture.sim, "first"), 1);
    sim_node_wake(fixture.owner);
    define(fixture.owner, 1, (struct sim_job){.name = "second"});
    end_in_order(&fixture);
}

static void restarts_of_owner_holder_and_waiter_lose_nothing(void **state)
{
    (void)state;
    struct fixture fixture = begin_waiting();
    struct sim_node *nodes[] = {fixture.a, fixture.owner, fixture.b};
    for (size_t i = 0; i < COUNT_OF(nodes); i++, sim_run(fixture.sim, SECONDS(12)))
        sim_node_kill_network(nodes[i]);
    end_in_order(&fixture);
}

static void permits_of_dead_node_are_released(void **state)
{
    (void)state;
    struct fixture fixture = begin_waiting();
    sim_node_power_cut(fixture.a);
    sim_run(fixture.sim, SECONDS(30));
    scenario_all(fixture.b, "second", LEDGER_OK);
    scenario_end(fixture.sim);
}

static void pause_cancel_or_delete_ends_wait(void **state)
{
    (void)state;
    struct fixture fixture = begin_waiting();
    static const char *const names[] = {"paused", "cancelled", "deleted"};
    for (size_t i = 0; i < COUNT_OF(names); i++)
        define(fixture.c, 2, (struct sim_job){.name = names[i], .priority = 90});
    sim_run(fixture.sim, SECONDS(5));
    assert_int_equal(query(fixture.a, CONTROL_QUEUE, "").count, 5);
    scenario_pause(fixture.a, "paused");
    scenario_cancel(fixture.a, "cancelled");
    scenario_delete(fixture.a, "deleted");
    sim_run(fixture.sim, SECONDS(3));
    assert_int_equal(sim_inspect_count(fixture.c, SIM_COUNT_USED_GROUPS), 0);
    end_in_order(&fixture);
}

static void a_run_holds_its_permit_through_pause_and_deletion(void **state)
{
    (void)state;
    struct fixture fixture = begin_waiting();
    scenario_pause(fixture.c, "first");
    sim_run(fixture.sim, SECONDS(10));
    scenario_delete(fixture.c, "first");
    end_in_order(&fixture);
}

static void cancelled_run_releases_its_permit(void **state)
{
    (void)state;
    struct fixture fixture = begin_waiting();
    scenario_cancel(fixture.c, "first");
    sim_run(fixture.sim, SECONDS(5));
    assert_follows(fixture.sim, "first", "second", 500);
    scenario_end(fixture.sim);
}

static void waiting_has_its_limit_and_makes_the_job_busy(void **state)
{
    (void)state;
    struct fixture fixture = begin_waiting();
    define(fixture.c, 1, (struct sim_job){.name = "hasty", .wait_limit_ms = 10000});
    define(fixture.c, 0, (struct sim_job){.name = "often", .every_ms = 10000});
    sim_run(fixture.sim, SECONDS(45));
    scenario_all(fixture.a, "hasty", LEDGER_MISSED);
    assert_string_equal(query(fixture.a, CONTROL_RUNS, "main/hasty").text,
                        "wait limit: waited 10s for group backups");
    assert_int_equal(query(fixture.a, CONTROL_QUEUE, "main/often").count, 1);
    sim_run(fixture.sim, SECONDS(40));
    assert_in_range(scenario_count(fixture.a, "often", LEDGER_SKIPPED), 5, 7);
    assert_true(scenario_count(fixture.a, "often", LEDGER_OK) >= 2);
    scenario_end(fixture.sim);
}

static void limit_applies_per_partition_and_globally_after_heal(void **state)
{
    (void)state;
    struct fixture fixture = begin();
    struct sim *sim = fixture.sim;
    define(fixture.a, 3, (struct sim_job){.name = "short", .work = {"for=80000"}});
    define(fixture.b, 5, (struct sim_job){.name = "first", .work = {"for=120000"}});
    sim_run(sim, SECONDS(10));
    scenario_partition(sim, 1u << fixture.owner->index | 1u << fixture.a->index,
                       1u << fixture.b->index | 1u << fixture.c->index);
    sim_run(sim, SECONDS(40));
    assert_int_equal(max_concurrent(sim), 2);
    sim_net_heal_all(sim);
    scenario_wait(sim, scenario_all_connected, NULL, SECONDS(30));
    define(fixture.a, 1, (struct sim_job){.name = "second"});
    sim_run(sim, SECONDS(40));
    end_in_order(&fixture);
}

static void broken_link_to_owner_is_relayed(void **state)
{
    (void)state;
    struct fixture fixture = begin();
    scenario_partition(fixture.sim, 1u << fixture.owner->index,
                       1u << fixture.a->index | 1u << fixture.b->index);
    define(fixture.a, 3, (struct sim_job){.name = "first", .work = {"for=30000"}});
    define(fixture.b, 20, (struct sim_job){.name = "second"});
    sim_run(fixture.sim, SECONDS(90));
    assert_follows(fixture.sim, "first", "second", SECONDS(10));
    scenario_end(fixture.sim);
}

static void forge(struct sim_node *attacker, struct sim_node *to, enum message_type type,
                  const struct permit_list *list)
{
    struct buffer body = {0};
    permit_list_encode(list, &body);
    sim_malicious_send(attacker, to, type, buffer_view(&body));
    buffer_deinit(&body);
}

static void forged_grants_and_unknown_groups_are_ignored(void **state)
{
    (void)state;
    struct fixture fixture = begin_waiting();
    struct permit_list list = sim_protocol_permits(fixture.b, GROUP, 0);
    list.items[0].is_held = true;
    forge(fixture.c, fixture.b, MESSAGE_PERMITTED, &list);
    list.items[0].is_held = false;
    for (int i = 0; i < 200; i++) {
        snprintf(list.group, sizeof list.group, "main/made-up-%d", i);
        forge(fixture.c, fixture.owner, MESSAGE_PERMITS, &list);
    }
    permit_list_deinit(&list);
    sim_malicious_send(fixture.c, fixture.owner, MESSAGE_PERMITS, bytes_of_text("no list at all"));
    sim_run(fixture.sim, SECONDS(2));
    assert_int_equal(sim_inspect_count(fixture.owner, SIM_COUNT_OWNED_GROUPS), 1);
    assert_int_equal(sim_report_status(fixture.owner).rejected_count, 1);
    end_in_order(&fixture);
}

// The grant was in transit while the node answered a survey from a new permit table.
static void a_grant_from_before_the_last_answer_is_void(void **state)
{
    (void)state;
    struct fixture fixture = begin_waiting();
    struct permit_list list = sim_protocol_permits(fixture.b, GROUP, 0);
    struct permit_list answer = sim_protocol_permits(fixture.b, GROUP, 1);
    list.items[0].is_held = true;
    sim_protocol_deliver_grants(fixture.b, &list);
    permit_list_deinit(&list);
    permit_list_deinit(&answer);
    end_in_order(&fixture);
}

static void permits_of_expelled_node_are_released(void **state)
{
    (void)state;
    struct fixture fixture = begin_waiting();
    struct sim *sim = fixture.sim;
    struct permit_list_item item = {.id = 1, .limit = 1, .is_held = true, .job = "main/stolen"};
    const struct permit_list list = {.group = GROUP,
                                     .generation = fixture.c->generation,
                                     .serial = UINT64_MAX,
                                     .items = &item,
                                     .count = 1};
    item.scope = sim_protocol_permit_scope(fixture.b);
    forge(fixture.c, fixture.owner, MESSAGE_PERMITS, &list);
    sim_run(sim, SECONDS(80));
    assert_string_equal(query(fixture.b, CONTROL_QUEUE, "main/second").text, "main/stolen");
    struct sim_record record = {0};
    const struct authority_entry entry =
        support_revoke((uint8_t)(SIM_FLEET_FIRST_SEED + fixture.c->index), (uint64_t)sim_wall_ms(sim) << 16);
    record.id =
        support_sign_entry(&sim->fleet->root, 2, &sim->fleet->records[1].id.hash, entry, &record.envelope);
    assert_int_equal(sim_client_put(sim, fixture.b, record), SIM_PUT_ADDED);
    sim_run(sim, SECONDS(5));
    assert_int_equal(scenario_starts(sim, "second"), 1);
    scenario_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(five_jobs_go_one_after_the_other_by_priority_and_name),
        cmocka_unit_test(waiting_run_uses_no_slot_and_reports_blocker),
        cmocka_unit_test(per_node_job_runs_two_at_a_time),
        cmocka_unit_test(shards_request_permits_on_their_executor),
        cmocka_unit_test(each_site_has_the_limit_for_itself),
        cmocka_unit_test(new_owner_learns_held_permits),
        cmocka_unit_test(an_owner_that_comes_back_learns_what_was_granted_meanwhile),
        cmocka_unit_test(restarts_of_owner_holder_and_waiter_lose_nothing),
        cmocka_unit_test(permits_of_dead_node_are_released),
        cmocka_unit_test(pause_cancel_or_delete_ends_wait),
        cmocka_unit_test(a_run_holds_its_permit_through_pause_and_deletion),
        cmocka_unit_test(cancelled_run_releases_its_permit),
        cmocka_unit_test(waiting_has_its_limit_and_makes_the_job_busy),
        cmocka_unit_test(limit_applies_per_partition_and_globally_after_heal),
        cmocka_unit_test(broken_link_to_owner_is_relayed),
        cmocka_unit_test(forged_grants_and_unknown_groups_are_ignored),
        cmocka_unit_test(a_grant_from_before_the_last_answer_is_void),
        cmocka_unit_test(permits_of_expelled_node_are_released),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
