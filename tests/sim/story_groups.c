// story_groups.c - jobs on many nodes share a limit, and its owner, its holders and the wires meet
// misfortune.
//
// That no more run than a group allows is watched at every start (sim_group.h).
#include "tests/sim/story.h"

#include "gossip/gossip.h"
#include "gossip/members.h"
#include "node/core/state.h"
#include "proto/reason.h"
#include "tests/sim/sim_liar.h"
#include "tests/unit/support_trust.h"

#include <stdio.h>
#include <string.h>

#define GROUP "main/backups"

struct scene {
    struct sim *sim;
    struct sim_node *owner, *a, *b, *c; // of the group, and the others
};

static struct scene begin(void)
{
    static const struct resources_item slots = {RESOURCES_SLOTS, 4};
    struct scene scene = {.sim = sim_new(3, 4, story_time("2026-09-22 10:00:00"))};
    struct sim_node **others[] = {&scene.a, &scene.b, &scene.c};
    for (size_t i = 0; i < scene.sim->node_count; i++) {
        scene.sim->nodes[i]->capacity = (struct resources){&slots, 1};
        sim_node_switch_on(scene.sim->nodes[i]);
    }
    sim_run(scene.sim, SECONDS(20));
    const struct node_id owner = *groups_find_owner(&scene.sim->nodes[0]->core->groups, GROUP);
    for (size_t i = 0, count = 0; i < scene.sim->node_count; i++) {
        struct sim_node *node = scene.sim->nodes[i];
        *(node_id_equal(&node->identity->id, &owner) ? &scene.owner : others[count++]) = node;
    }
    return scene;
}

// Due once, in so many seconds, on this node; in the group, which allows one unless the job says more.
static void define(struct sim_node *node, uint64_t in_s, struct sim_job job)
{
    if (!job.at_ms && !job.every_ms)
        job.at_ms = sim_wall_ms(node->sim) + (int64_t)SECONDS(in_s);
    if (job.spread == DEFINITION_SPREAD_ONE)
        job.node = node->identity->name;
    snprintf(job.group.name, sizeof job.group.name, "backups");
    job.group.limit = MAX_OF(job.group.limit, 1);
    story_define(node, &job);
}

// `first` runs on a, with a minute to go, and `second` waits on b.
static struct scene begin_waiting(void)
{
    struct scene scene = begin();
    define(scene.a, 3, (struct sim_job){.name = "first", .work = {"for=67000"}});
    define(scene.b, 5, (struct sim_job){.name = "second", .work = {"for=5000"}});
    sim_run(scene.sim, SECONDS(10));
    assert_int_equal(story_starts(scene.sim, "first"), 1);
    assert_int_equal(story_starts(scene.sim, "second"), 0);
    return scene;
}

static void assert_follows(struct sim *sim, const char *earlier, const char *later, uint64_t within_ms)
{
    const struct sim_start *one = sim_check_last_start(sim, earlier),
                           *other = sim_check_last_start(sim, later);
    assert_true(one && other && one->ended_ms);
    assert_in_range(other->started_ms, one->ended_ms, one->ended_ms + within_ms);
}

static void end_in_order(struct scene *scene)
{
    sim_run(scene->sim, SECONDS(80));
    assert_follows(scene->sim, "first", "second", 500);
    story_all(scene->b, "second", LEDGER_OK);
    story_end(scene->sim);
}

static size_t most_at_once(const struct sim *sim)
{
    size_t most = 0;
    for (size_t i = 0; i < sim->check->start_count; i++) {
        size_t count = 0;
        for (size_t k = 0; k <= i; k++)
            count += !sim->check->starts[k].ended_ms ||
                     sim->check->starts[k].ended_ms > sim->check->starts[i].started_ms;
        most = MAX_OF(most, count);
    }
    return most;
}

struct told {
    struct control_turn turn;
    char text[256]; // behind whom; the reason
    size_t count;
};

static void note(const struct control_reply *reply, void *context)
{
    struct told *told = context;
    if (reply->kind == CONTROL_REPLY_TURN && !told->count++) {
        told->turn = reply->is.turn;
        snprintf(told->text, sizeof told->text, "%s", reply->is.turn.behind);
    } else if (reply->kind == CONTROL_REPLY_RUN && !told->count++) {
        reason_copy(told->text, sizeof told->text, reason_text(reply->is.run.reason).text);
    }
}

static struct told ask(struct sim_node *node, enum control_request_kind kind, const char *job)
{
    struct told told = {0};
    story_ask(node, &(struct control_request){.kind = kind, .job = job}, note, &told);
    return told;
}

static void five_jobs_go_one_after_the_other_by_priority_and_name(void **state)
{
    (void)state;
    static const char *const order[] = {"urgent", "a", "b", "c", "d"};
    struct scene scene = begin();
    struct sim_node *nodes[] = {scene.c, scene.a, scene.b, scene.a, scene.owner};
    int64_t at_ms = sim_wall_ms(scene.sim) + 10000;
    for (size_t i = COUNT_OF(order); i-- > 0;)
        define(nodes[i], 0,
               (struct sim_job){
                   .name = order[i], .at_ms = at_ms, .priority = i ? 0 : 90, .work = {"for=40000"}});
    sim_run(scene.sim, MINUTES(4));
    assert_in_range(sim_check_last_start(scene.sim, "urgent")->started_wall_ms - at_ms, 0, 500);
    for (size_t i = 1; i < COUNT_OF(order); i++) {
        assert_follows(scene.sim, order[i - 1], order[i], 200);
        story_all(scene.c, order[i], LEDGER_OK);
    }
    story_end(scene.sim);
}

static void who_waits_takes_no_slot_and_is_told_for_whom(void **state)
{
    (void)state;
    struct scene scene = begin_waiting();
    sim_run(scene.sim, SECONDS(1));
    const struct told told = ask(scene.c, CONTROL_QUEUE, "main/second");
    assert_int_equal(told.turn.state, CONTROL_WAITING);
    assert_string_equal(told.turn.group, "backups");
    assert_int_equal(told.turn.group_held, 1);
    assert_string_equal(told.text, "main/first");
    assert_int_equal(ask(scene.c, CONTROL_QUEUE, "").count, 2);
    assert_memory_equal(&scene.b->core->jobs.queue.free, &scene.b->core->jobs.queue.capacity,
                        sizeof(struct queue_amounts));
    sim_run(scene.sim, SECONDS(80));
    assert_string_equal(ask(scene.c, CONTROL_RUNS, "main/second").text,
                        "waited 1m5s for group backups, behind first");
    story_end(scene.sim);
}

static void of_all_nodes_two_go_at_a_time(void **state)
{
    (void)state;
    struct scene scene = begin();
    define(scene.a, 3,
           (struct sim_job){
               .name = "all", .spread = DEFINITION_SPREAD_ALL, .group.limit = 2, .work = {"for=9000"}});
    sim_run(scene.sim, SECONDS(25));
    assert_int_equal(story_starts(scene.sim, "all"), 4);
    assert_int_equal(most_at_once(scene.sim), 2);
    story_end(scene.sim);
}

static void shards_ask_where_they_are_handed_to(void **state)
{
    (void)state;
    struct scene scene = begin();
    story_define(scene.a, &(struct sim_job){.name = "shards",
                                            .at_ms = sim_wall_ms(scene.sim) + 3000,
                                            .parts = {.kind = PARTS_SHARDS, .count = 6},
                                            .group = {"backups", 2, ""},
                                            .work = {"for=30000"}});
    sim_run(scene.sim, MINUTES(2));
    assert_int_equal(story_starts(scene.sim, "shards"), 6);
    assert_int_equal(most_at_once(scene.sim), 2);
    for (size_t i = 0; i < scene.sim->node_count; i++)
        assert_true(scene.sim->nodes[i]->started_count);
    story_end(scene.sim);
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
    assert_int_equal(sim_person_put(node->sim, node, signed_), SIM_PUT_ADDED);
}

// Two nodes have no site, and count as one more.
static void each_site_has_the_limit_for_itself(void **state)
{
    (void)state;
    struct sim *sim = story_begin(3, 7, "2026-09-22 10:00:00");
    for (size_t i = 0; i < 5; i++)
        put_on_site(sim->nodes[i], i < 3 ? "a" : "b");
    define(sim->nodes[0], 10,
           (struct sim_job){
               .name = "all", .spread = DEFINITION_SPREAD_ALL, .group.per = "site", .work = {"for=10000"}});
    sim_run(sim, SECONDS(15));
    static const size_t started[] = {3, 6, 7};
    for (size_t i = 0; i < COUNT_OF(started); i++, sim_run(sim, SECONDS(10)))
        assert_int_equal(story_starts(sim, "all"), started[i]);
    story_end(sim);
}

static void a_new_owner_learns_what_is_held(void **state)
{
    (void)state;
    struct scene scene = begin_waiting();
    sim_node_power_cut(scene.owner);
    end_in_order(&scene);
}

static void an_owner_that_comes_back_learns_what_was_granted_meanwhile(void **state)
{
    (void)state;
    struct scene scene = begin();
    define(scene.owner, 1, (struct sim_job){.name = "opener"});
    define(scene.a, 40, (struct sim_job){.name = "first", .work = {"for=40000"}});
    sim_run(scene.sim, SECONDS(5));
    sim_node_sleep(scene.owner);
    sim_run(scene.sim, SECONDS(40));
    assert_int_equal(story_starts(scene.sim, "first"), 1);
    sim_node_wake(scene.owner);
    define(scene.owner, 1, (struct sim_job){.name = "second"});
    end_in_order(&scene);
}

static void restarts_of_owner_holder_and_who_waits_lose_nothing(void **state)
{
    (void)state;
    struct scene scene = begin_waiting();
    struct sim_node *nodes[] = {scene.a, scene.owner, scene.b};
    for (size_t i = 0; i < COUNT_OF(nodes); i++, sim_run(scene.sim, SECONDS(12)))
        sim_node_kill_network(nodes[i]);
    end_in_order(&scene);
}

static void what_a_dead_node_held_is_free(void **state)
{
    (void)state;
    struct scene scene = begin_waiting();
    sim_node_power_cut(scene.a);
    sim_run(scene.sim, SECONDS(30));
    story_all(scene.b, "second", LEDGER_OK);
    story_end(scene.sim);
}

static void what_is_paused_cancelled_or_deleted_waits_no_more(void **state)
{
    (void)state;
    struct scene scene = begin_waiting();
    static const char *const names[] = {"paused", "cancelled", "deleted"};
    for (size_t i = 0; i < COUNT_OF(names); i++)
        define(scene.c, 2, (struct sim_job){.name = names[i], .priority = 90});
    sim_run(scene.sim, SECONDS(5));
    assert_int_equal(ask(scene.a, CONTROL_QUEUE, "").count, 5);
    story_pause(scene.a, "paused");
    story_cancel(scene.a, "cancelled");
    story_delete(scene.a, "deleted");
    sim_run(scene.sim, SECONDS(3));
    assert_int_equal(scene.c->core->groups.permits.count, 0);
    end_in_order(&scene);
}

static void a_run_holds_its_permit_through_pause_and_deletion(void **state)
{
    (void)state;
    struct scene scene = begin_waiting();
    story_pause(scene.c, "first");
    sim_run(scene.sim, SECONDS(10));
    story_delete(scene.c, "first");
    end_in_order(&scene);
}

static void a_run_that_is_cancelled_gives_way(void **state)
{
    (void)state;
    struct scene scene = begin_waiting();
    story_cancel(scene.c, "first");
    sim_run(scene.sim, SECONDS(5));
    assert_follows(scene.sim, "first", "second", 500);
    story_end(scene.sim);
}

static void waiting_has_its_limit_and_makes_the_job_busy(void **state)
{
    (void)state;
    struct scene scene = begin_waiting();
    define(scene.c, 1, (struct sim_job){.name = "hasty", .wait_limit_ms = 10000});
    define(scene.c, 0, (struct sim_job){.name = "often", .every_ms = 10000});
    sim_run(scene.sim, SECONDS(45));
    story_all(scene.a, "hasty", LEDGER_MISSED);
    assert_string_equal(ask(scene.a, CONTROL_RUNS, "main/hasty").text,
                        "wait limit: waited 10s for group backups");
    assert_int_equal(ask(scene.a, CONTROL_QUEUE, "main/often").count, 1);
    sim_run(scene.sim, SECONDS(40));
    assert_in_range(story_count(scene.a, "often", LEDGER_SKIPPED), 5, 7);
    assert_true(story_count(scene.a, "often", LEDGER_OK) >= 2);
    story_end(scene.sim);
}

static void each_side_of_a_cut_has_the_limit_and_after_it_all_count(void **state)
{
    (void)state;
    struct scene scene = begin();
    struct sim *sim = scene.sim;
    define(scene.a, 3, (struct sim_job){.name = "short", .work = {"for=80000"}});
    define(scene.b, 5, (struct sim_job){.name = "first", .work = {"for=120000"}});
    sim_run(sim, SECONDS(10));
    story_cut(sim, 1u << scene.owner->index | 1u << scene.a->index,
              1u << scene.b->index | 1u << scene.c->index);
    sim_run(sim, SECONDS(40));
    assert_int_equal(most_at_once(sim), 2);
    sim_net_heal_all(sim);
    story_wait(sim, story_all_see_all, NULL, SECONDS(30));
    define(scene.a, 1, (struct sim_job){.name = "second"});
    sim_run(sim, SECONDS(40));
    end_in_order(&scene);
}

static void a_missing_wire_to_the_owner_is_gone_round(void **state)
{
    (void)state;
    struct scene scene = begin();
    story_cut(scene.sim, 1u << scene.owner->index, 1u << scene.a->index | 1u << scene.b->index);
    define(scene.a, 3, (struct sim_job){.name = "first", .work = {"for=30000"}});
    define(scene.b, 20, (struct sim_job){.name = "second"});
    sim_run(scene.sim, SECONDS(90));
    assert_follows(scene.sim, "first", "second", SECONDS(10));
    story_end(scene.sim);
}

static void lie(struct sim_node *liar, struct sim_node *to, enum message_type type,
                const struct permit_list *list)
{
    struct buffer body = {0};
    permit_list_encode(list, &body);
    sim_liar_say(liar, to, type, buffer_view(&body));
    buffer_deinit(&body);
}

static void only_the_owner_grants_and_no_book_is_opened_for_a_name_made_up(void **state)
{
    (void)state;
    struct scene scene = begin_waiting();
    struct permit_list list = permits_list(&scene.b->core->groups.permits, GROUP, 0);
    list.items[0].is_held = true;
    lie(scene.c, scene.b, MESSAGE_PERMITTED, &list);
    list.items[0].is_held = false;
    for (int i = 0; i < 200; i++) {
        snprintf(list.group, sizeof list.group, "main/made-up-%d", i);
        lie(scene.c, scene.owner, MESSAGE_PERMITS, &list);
    }
    permit_list_deinit(&list);
    sim_liar_say(scene.c, scene.owner, MESSAGE_PERMITS, bytes_of_text("no list at all"));
    sim_run(scene.sim, SECONDS(2));
    assert_int_equal(scene.owner->core->groups.count, 1);
    assert_int_equal(scene.owner->core->self.rejected, 1);
    end_in_order(&scene);
}

// The grant was on its way while a question of a new book was answered.
static void a_grant_from_before_the_last_answer_is_void(void **state)
{
    (void)state;
    struct scene scene = begin_waiting();
    struct permits *permits = &scene.b->core->groups.permits;
    struct permit_list list = permits_list(permits, GROUP, 0), answer = permits_list(permits, GROUP, 1);
    list.items[0].is_held = true;
    permits_hear(permits, &list);
    permit_list_deinit(&list);
    permit_list_deinit(&answer);
    end_in_order(&scene);
}

static void what_a_liar_holds_is_free_when_it_is_expelled(void **state)
{
    (void)state;
    struct scene scene = begin_waiting();
    struct sim *sim = scene.sim;
    struct permit_list_item item = {.id = 1, .limit = 1, .is_held = true, .job = "main/stolen"};
    const struct permit_list list = {
        .group = GROUP, .generation = scene.c->generation, .serial = UINT64_MAX, .items = &item, .count = 1};
    const struct permit *waiting = tree_find_first(&scene.b->core->groups.permits.groups[0]->permits);
    item.scope = waiting->scope;
    lie(scene.c, scene.owner, MESSAGE_PERMITS, &list);
    sim_run(sim, SECONDS(80));
    assert_string_equal(ask(scene.b, CONTROL_QUEUE, "main/second").text, "main/stolen");
    struct sim_record record = {0};
    const struct authority_entry entry =
        support_revoke((uint8_t)(SIM_FLEET_FIRST_SEED + scene.c->index), (uint64_t)sim_wall_ms(sim) << 16);
    record.id =
        support_sign_entry(&sim->fleet->root, 2, &sim->fleet->records[1].id.hash, entry, &record.envelope);
    assert_int_equal(sim_person_put(sim, scene.b, record), SIM_PUT_ADDED);
    sim_run(sim, SECONDS(5));
    assert_int_equal(story_starts(sim, "second"), 1);
    story_end(sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(five_jobs_go_one_after_the_other_by_priority_and_name),
        cmocka_unit_test(who_waits_takes_no_slot_and_is_told_for_whom),
        cmocka_unit_test(of_all_nodes_two_go_at_a_time),
        cmocka_unit_test(shards_ask_where_they_are_handed_to),
        cmocka_unit_test(each_site_has_the_limit_for_itself),
        cmocka_unit_test(a_new_owner_learns_what_is_held),
        cmocka_unit_test(an_owner_that_comes_back_learns_what_was_granted_meanwhile),
        cmocka_unit_test(restarts_of_owner_holder_and_who_waits_lose_nothing),
        cmocka_unit_test(what_a_dead_node_held_is_free),
        cmocka_unit_test(what_is_paused_cancelled_or_deleted_waits_no_more),
        cmocka_unit_test(a_run_holds_its_permit_through_pause_and_deletion),
        cmocka_unit_test(a_run_that_is_cancelled_gives_way),
        cmocka_unit_test(waiting_has_its_limit_and_makes_the_job_busy),
        cmocka_unit_test(each_side_of_a_cut_has_the_limit_and_after_it_all_count),
        cmocka_unit_test(a_missing_wire_to_the_owner_is_gone_round),
        cmocka_unit_test(only_the_owner_grants_and_no_book_is_opened_for_a_name_made_up),
        cmocka_unit_test(a_grant_from_before_the_last_answer_is_void),
        cmocka_unit_test(what_a_liar_holds_is_free_when_it_is_expelled),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
