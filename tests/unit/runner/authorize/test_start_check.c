// test_start_check.c - tests the runner's start checks that are hard to trigger in a real process: run
// limits, the rate limit and a non-root agent.
//
// test_runner_attack.c and test_runner_due.c test all other rules through the runner's socket.
#include "node/ledger/boot_cause.h"
#include "node/runner/authorize/start_check.h"

#include <fcntl.h>
#include <pwd.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/ledger/ensure_cause.h"
#include "node/runner/authorize/start_gate.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_dir.h"
#include "tests/unit/support/support_nodes.h"

#define NOW_MS (SUPPORT_WALL_MS + 3600000)

static const uint8_t BOOT[BOOT_ID_SIZE] = {0xb0};

struct world {
    char path[SUPPORT_DIR_SIZE];
    int directory;
    struct support_trust trust;
    struct verified_records verified;
    struct zone_files zones;
    struct replay_guard seen;
    struct rate_limit intervals;
    struct processes processes;
    struct policy policies[2];
    struct account_cache accounts;
    struct rate_limiter start_limiter;
    struct check_context check;
    struct frame_start start;
    size_t step_count; // that the gate has taken in the outside world
    bool is_prepared;
};

static void feed_job(struct world *world, const char *user)
{
    struct envelope_signer alice = support_signer(&world->trust.fleet, SUPPORT_ALICE);
    struct definition definition = support_definition("job"); // every minute
    struct buffer envelope = {0};
    struct verified_answer answer;
    snprintf(definition.user, sizeof definition.user, "%s", user);
    struct hash id = support_sign_definition(&alice, &definition, &envelope).hash;
    assert_int_equal(verified_feed(&world->verified, buffer_view(&envelope), &answer), 0);
    assert_true(answer.ok);
    world->start = (struct frame_start){.definition = id,
                                        .due_ms = NOW_MS / 60000 * 60000,
                                        .cause = FRAME_SCHEDULED,
                                        .attempt = 1,
                                        .sent_boottime_ns = 1};
    buffer_deinit(&envelope);
}

static int set_up(void **state)
{
    struct world *world = base_alloc(1, sizeof *world);
    struct reason reason;
    support_dir_make(world->path);
    world->directory = open(world->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    support_trust_init(&world->trust);
    support_trust_operators(&world->trust, 1);
    struct envelope_signer alice = support_signer(&world->trust.fleet, SUPPORT_ALICE);
    struct support_envelope node = support_sign_node(&alice, SUPPORT_NODE, NULL, 1, 1);
    const struct bytes entry = buffer_view(&world->trust.log.entries[0]->envelope);
    const struct bytes record = buffer_view(&node.bytes);
    struct verified_initial first = {.pin = {.fleet = world->trust.fleet,
                                             .node_key = support_signer(NULL, SUPPORT_NODE).key,
                                             .node_name = "nas"},
                                     .genesis = buffer_view(&world->trust.genesis),
                                     .authority = &entry,
                                     .authority_count = 1,
                                     .node = &record,
                                     .node_count = 1};
    assert_int_equal(verified_create(world->directory, &first), 0);
    assert_true(verified_open(&world->verified, world->directory, &reason));
    support_envelope_deinit(&node);
    zone_files_init(&world->zones);
    world->check = (struct check_context){.verified = &world->verified,
                                          .boot = BOOT,
                                          .zones = &world->zones,
                                          .replay_guard = &world->seen,
                                          .rate_limit = &world->intervals,
                                          .processes = &world->processes,
                                          .policies = {&world->policies[0], &world->policies[1]},
                                          .accounts = &world->accounts,
                                          .wall_ms = NOW_MS,
                                          .boottime_ns = 2,
                                          .starts = &world->start_limiter};
    feed_job(world, getpwuid(geteuid())->pw_name);
    *state = world;
    return 0;
}

static int tear_down(void **state)
{
    struct world *world = *state;
    verified_close(&world->verified);
    zone_files_deinit(&world->zones);
    replay_guard_deinit(&world->seen);
    processes_deinit(&world->processes);
    account_cache_deinit(&world->accounts);
    support_trust_deinit(&world->trust);
    close(world->directory);
    support_dir_remove(world->path);
    free(world);
    return 0;
}

static void assert_allowed(struct world *world)
{
    struct check check;
    int outcome = check_start(&check, &world->check, &world->start);
    if (outcome)
        print_error("rule %d: %s\n", check.rule, reason_text(check.reason.packed).text);
    assert_int_equal(outcome, 0);
    check_deinit(&check);
}

static void assert_denied(struct world *world, int rule, const char *words)
{
    struct check check;
    assert_int_equal(check_start(&check, &world->check, &world->start), CHECK_DENIED);
    assert_int_equal(check.rule, rule);
    assert_non_null(strstr(reason_text(check.reason.packed).text, words));
    check_deinit(&check);
}

static void waived_attempts_give_one_runner_no_more_starts(void **state)
{
    struct world *world = *state;
    world->start.attempt = 10;
    assert_denied(world, 5, "attempt");
    world->start.waived_count = LIMIT_ATTEMPT_MAX - 1;
    for (; world->start.attempt < 13; world->start.attempt++) {
        struct check check;
        assert_int_equal(check_start(&check, &world->check, &world->start), 0);
        replay_guard_add(&world->seen, &check.key, world->start.attempt, NOW_MS);
        check_deinit(&check);
    }
    assert_denied(world, 5, "attempt");
}

static void add_runs(struct world *world, size_t count, enum processes_state state)
{
    for (size_t i = 0; i < count; i++) {
        struct processes_run run = {.state = state, .output = -1, .errors = -1, .job = {{1}}};
        memcpy(run.id.b, &i, sizeof i);
        processes_add(&world->processes, &run);
    }
}

static void starts_are_rate_limited(void **state)
{
    struct world *world = *state;
    rate_limiter_charge(&world->start_limiter, 0, (CHECK_RATE_BURST - 2ULL) * CHECK_START_COST_US);
    assert_allowed(world);
    assert_allowed(world);
    assert_denied(world, 5, "started per second");
    world->check.now_ms = 1; // 1 ms refills a thousandth of CHECK_RATE_PER_SECOND
    for (int i = 0; i < CHECK_RATE_PER_SECOND / 1000; i++)
        assert_allowed(world);
    assert_denied(world, 5, "started per second");
    world->check.now_ms += 3600000;
    assert_allowed(world);
    rate_limiter_charge(&world->start_limiter, world->check.now_ms,
                        (CHECK_RATE_BURST - 1ULL) * CHECK_START_COST_US);
    assert_denied(world, 5, "started per second"); // the idle hour has saved one burst only
}

static void active_run_limit_denies_starts(void **state)
{
    struct world *world = *state;
    add_runs(world, LIMIT_RUNNING_COUNT_MAX - 1, PROCESSES_RUNNING);
    assert_allowed(world);
    add_runs(world, 1, PROCESSES_KILLED);
    assert_denied(world, 5, "runs are already active");
}

static void unacknowledged_results_deny_starts(void **state)
{
    struct world *world = *state;
    add_runs(world, LIMIT_OPEN_COUNT_MAX - 1, PROCESSES_ENDED);
    assert_allowed(world);
    add_runs(world, 1, PROCESSES_ENDED);
    assert_denied(world, 5, "waiting to be stored");
}

static void non_root_agent_cannot_switch_user(void **state)
{
    struct world *world = *state;
    if (geteuid() != 0) {
        print_message("needs root\n");
        skip();
    }
    assert_int_equal(seteuid(getpwnam("nobody")->pw_uid), 0);
    assert_denied(world, 2, "cannot switch users");
    assert_int_equal(seteuid(0), 0);
    assert_allowed(world);
}

static void verified_records_survive_a_restart(void **state)
{
    struct world *world = *state;
    struct reason reason;
    struct check check;
    verified_close(&world->verified);
    assert_true(verified_open(&world->verified, world->directory, &reason));
    assert_string_equal(verified_self(&world->verified)->name, "node-100");
    assert_int_equal(check_start(&check, &world->check, &world->start), CHECK_NEED);
    assert_memory_equal(&check.needed, &world->start.definition, sizeof check.needed);
    check_deinit(&check);
    feed_job(world, getpwuid(geteuid())->pw_name);
    assert_allowed(world);
}

static void open_fails_without_matching_pin_and_genesis(void **state)
{
    struct world *world = *state;
    struct reason reason;
    verified_close(&world->verified);
    assert_int_equal(renameat(world->directory, "authority", world->directory, "away"), 0);
    assert_false(verified_open(&world->verified, world->directory, &reason));
    assert_non_null(strstr(reason_text(reason.packed).text, "runner/authority"));
    assert_int_equal(renameat(world->directory, "away", world->directory, "authority"), 0);
    assert_int_equal(unlinkat(world->directory, "pin", 0), 0);
    assert_false(verified_open(&world->verified, world->directory, &reason));
    assert_non_null(strstr(reason_text(reason.packed).text, "runner/pin"));
    struct pin other = {.node_name = "nas", .fleet = {{{9}}}};
    assert_int_equal(pin_save(world->directory, &other), 0);
    // The pin belongs to another fleet
    assert_false(verified_open(&world->verified, world->directory, &reason));
}

// Makes `world->start` the start of a run request that became valid at `at_ms`.
static void feed_request(struct world *world, int64_t at_ms)
{
    const struct envelope_signer alice = support_signer(&world->trust.fleet, SUPPORT_ALICE);
    const struct run_request request = {.action = RUN_REQUEST_RUN,
                                        .namespace_name = "main",
                                        .name = "job",
                                        .incarnation = 1,
                                        .not_before_ms = at_ms,
                                        .not_after_ms = NOW_MS,
                                        .stamp = SUPPORT_STAMP,
                                        .authority_number = 1};
    CLEANUP(buffer_deinit) struct buffer envelope = {0};
    struct verified_answer answer;
    world->start.cause_record = support_sign_run_request(&alice, &request, &envelope).hash;
    world->start.trigger = FRAME_TRIGGER_MANUAL;
    world->start.cause = FRAME_MANUAL;
    world->start.due_ms = 0;
    assert_int_equal(verified_feed(&world->verified, buffer_view(&envelope), &answer), 0);
    assert_true(answer.ok);
}

static void evicted_requests_stay_denied_and_spare_the_schedule(void **state)
{
    struct world *world = *state;
    const struct frame_start scheduled = world->start;
    world->seen.count_max = 4;
    for (int round = 0; round < 2; round++)
        for (int i = 0; i < 40; i++) {
            struct check check;
            feed_request(world, NOW_MS - 40 + i);
            assert_int_equal(check_start(&check, &world->check, &world->start), round ? CHECK_DENIED : 0);
            if (round)
                assert_int_equal(check.rule, 5);
            else
                replay_guard_add(&world->seen, &check.key, 1, NOW_MS);
            check_deinit(&check);
        }
    assert_in_range(world->seen.count, 1, 8);
    world->start = scheduled;
    assert_allowed(world);
}

static void intervals_of_deleted_jobs_are_dropped(void **state)
{
    CLEANUP(rate_limit_deinit) struct rate_limit limit = {0};
    (void)state;
    for (uint16_t i = 0; i < 1000; i++)
        rate_limit_record_interval(&limit, &(struct rate_limit_interval){.trigger = i,
                                                                         .started_ns = i * UINT64_C(1000),
                                                                         .period_ns = i ? 1000 : 1000000});
    assert_in_range(limit.interval_count, 1, RATE_LIMIT_SAVED_MAX + 2);
    assert_non_null(rate_limit_find_interval(&limit, &(struct hash){{0}}, 0));
}

static void small_disk_allows_requests_in_reverse_order(void **state)
{
    struct world *world = *state;
    world->seen.disk_count_max = 1;
    for (int i = 0; i < 4 * REPLAY_GUARD_SERIES_COUNT_MIN; i++) {
        struct check check;
        feed_request(world, NOW_MS - i);
        assert_int_equal(check_start(&check, &world->check, &world->start), 0);
        replay_guard_add(&world->seen, &check.key, 1, NOW_MS);
        check_deinit(&check);
    }
}

static void ensure_allows_a_few_starts_of_the_current_version(void **state)
{
    struct world *world = *state;
    const struct envelope_signer alice = support_signer(&world->trust.fleet, SUPPORT_ALICE);
    struct definition definition = support_definition("app");
    definition.triggers = &(struct definition_trigger){.kind = DEFINITION_ENSURE};
    definition.spread = DEFINITION_SPREAD_ALL;
    snprintf(definition.user, sizeof definition.user, "%s", getpwuid(geteuid())->pw_name);
    world->start = (struct frame_start){.cause = FRAME_BOOT,
                                        .cause_record = boot_cause(BOOT, &world->verified.self),
                                        .targeted = true,
                                        .attempt = 1,
                                        .sent_boottime_ns = 1};
    for (; definition.version <= 2; definition.version++) {
        CLEANUP(buffer_deinit) struct buffer envelope = {0};
        struct verified_answer answer;
        definition.release = ++definition.stamp;
        world->start.definition = support_sign_definition(&alice, &definition, &envelope).hash;
        assert_int_equal(verified_feed(&world->verified, buffer_view(&envelope), &answer), 0);
        assert_denied(world, 4, "newer version");
        for (uint64_t i = 0; i <= ENSURE_STARTS_PER_HOUR; i++) {
            CLEANUP(check_deinit) struct check check = {0};
            world->start.cause_record = ensure_cause(definition.release, &world->verified.self, i);
            assert_int_equal(check_start(&check, &world->check, &world->start),
                             i < ENSURE_STARTS_PER_HOUR ? 0 : CHECK_DENIED);
            replay_guard_add(&world->seen, &check.key, 1, NOW_MS);
        }
    }
}

// --- releases ---

struct release {
    struct definition definition;
    struct hash id;
    uint8_t key;
};

static const struct definition_trigger SERVICE = {.kind = DEFINITION_EVERY,
                                                  .period_ms = 1000,
                                                  .from_end = true,
                                                  .restarts = true},
                                       ENSURE = {.kind = DEFINITION_ENSURE};

static void feed_entry(struct world *world, struct authority_entry entry)
{
    CLEANUP(buffer_deinit) struct buffer envelope = {0};
    struct verified_answer answer;
    support_trust_entry(&world->trust, entry, &envelope);
    assert_int_equal(verified_feed(&world->verified, buffer_view(&envelope), &answer), 0);
    assert_true(answer.ok);
}

static void feed_release(struct world *world, struct release *release)
{
    CLEANUP(buffer_deinit) struct buffer envelope = {0};
    const struct envelope_signer signer = support_signer(&world->trust.fleet, release->key);
    struct verified_answer answer;
    release->id = support_sign_definition(&signer, &release->definition, &envelope).hash;
    assert_int_equal(verified_feed(&world->verified, buffer_view(&envelope), &answer), 0);
}

// Signs four versions. The last names the second, which is Bob's, and has only just replaced the third.
static void feed_releases(struct world *world, const struct definition_trigger *trigger,
                          struct release ret[4])
{
    static struct definition_replaced replaced;
    const struct scope scope = support_scope_all();
    feed_entry(world, support_operator(SUPPORT_BOB, &scope));
    for (size_t i = 0; i < 4; i++) {
        ret[i] = (struct release){support_definition("app"), .key = i == 1 ? SUPPORT_BOB : SUPPORT_ALICE};
        struct definition *definition = &ret[i].definition;
        snprintf(definition->user, sizeof definition->user, "%s", getpwuid(geteuid())->pw_name);
        definition->triggers = trigger;
        definition->spread = DEFINITION_SPREAD_ALL;
        definition->authority_number = 2;
        definition->version += i;
        definition->release = definition->stamp += i;
        if (i)
            definition->fallback = ret[i == 3].id;
        if (i == 3) {
            replaced = (struct definition_replaced){.id = ret[2].id, .until_ms = NOW_MS};
            definition->replaced = &replaced;
            definition->replaced_count = 1;
        }
        feed_release(world, &ret[i]);
    }
}

static struct check_context context_of(void *world)
{
    return ((struct world *)world)->check;
}

static int count_step(void *world, struct check *check)
{
    (void)check;
    ((struct world *)world)->step_count++;
    return 0;
}

static void note_reply(void *world, const struct check *check, const struct frame *frame)
{
    (void)check;
    assert_int_equal(frame->data.size, 0);
    ((struct world *)world)->is_prepared = frame->kind == FRAME_PREPARE && frame->ok;
}

// The host has no `start`. A refusal must come before any download or condition command.
static bool prepares(struct world *world, const struct hash *id)
{
    static const struct gate_host HOST = {context_of, count_step, count_step, .send = note_reply};
    world->step_count = 0;
    gate_prepare((struct gate){.host = &HOST, .owner = world}, id);
    assert_int_equal(world->step_count > 0, world->is_prepared);
    return world->is_prepared;
}

// Offers each version's record again and tries it. `expected` has a letter for each: `p` if it can be
// prepared and started, `s` if it can only be started, or `-`.
static void assert_usable(struct world *world, struct release releases[4], const char *expected)
{
    char found[5] = "";
    for (size_t i = 4; i-- > 0;) {
        CLEANUP(check_deinit) struct check check = {0};
        struct frame_start start = {
            .definition = releases[i].id, .targeted = true, .attempt = 1, .sent_boottime_ns = 1};
        if (definition_is_ensured(&releases[i].definition)) {
            start.cause = FRAME_BOOT;
            start.cause_record = ensure_cause(releases[i].definition.release, &world->verified.self, 0);
        } else {
            start.cause = FRAME_SCHEDULED;
            start.due_ms = world->check.wall_ms;
        }
        feed_release(world, &releases[i]);
        const bool is_prepared = prepares(world, &releases[i].id);
        found[i] = (check_start(&check, &world->check, &start) ? "-?" : "sp")[is_prepared];
    }
    assert_string_equal(found, expected);
}

static void attack_releases(struct world *world, const struct definition_trigger *trigger)
{
    struct release releases[4];
    struct reason reason;
    assert_false(prepares(world, &world->start.definition)); // a scheduled job
    feed_releases(world, trigger, releases);
    assert_usable(world, releases, "-s-p");
    world->check.refusal = REASON_CONST(START_STALE);
    assert_usable(world, releases, "----");
    world->check.refusal = NULL;
    verified_close(&world->verified);
    assert_true(verified_open(&world->verified, world->directory, &reason));
    world->check.wall_ms += 400 * 86400000LL;
    assert_usable(world, releases, "-s-p");
    struct authority_entry revocation = support_revoke(SUPPORT_BOB, support_stamp(10));
    const struct record_prefix kept = support_prefix(&releases[1].id);
    revocation.revoke.keep = &kept;
    revocation.revoke.keep_count = 1;
    feed_entry(world, revocation);
    assert_usable(world, releases, "---p");
}

static void a_service_starts_only_its_version_and_its_fallback(void **state)
{
    attack_releases(*state, &SERVICE);
}

static void ensure_starts_only_its_version_and_its_fallback(void **state)
{
    attack_releases(*state, &ENSURE);
}

static void a_key_starts_no_fallback_of_a_user_outside_its_scope(void **state)
{
    static const char *const users[] = {"guest"};
    struct release releases[4];
    struct scope scope = support_scope_all();
    feed_releases(*state, &SERVICE, releases);
    scope.users = users;
    scope.user_count = 1;
    feed_entry(*state, support_operator(SUPPORT_CAROL, &scope));
    struct release named = {releases[3].definition, .key = SUPPORT_CAROL};
    named.definition.version++;
    named.definition.authority_number++;
    strcpy(named.definition.user, users[0]);
    feed_release(*state, &named);
    assert_usable(*state, releases, "----");
}

static void an_edit_withdraws_both_versions(void **state)
{
    struct release releases[4];
    feed_releases(*state, &SERVICE, releases);
    struct definition *last = &releases[3].definition;
    last->version++;
    strcpy(last->node, "elsewhere");
    feed_release(*state, &releases[3]);
    assert_usable(*state, releases, "----");
    last->version++;
    last->node[0] = '\0';
    last->fallback = (struct hash){0};
    feed_release(*state, &releases[3]);
    assert_usable(*state, releases, "---p");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(starts_are_rate_limited),
        TEST(ensure_allows_a_few_starts_of_the_current_version),
        TEST(a_service_starts_only_its_version_and_its_fallback),
        TEST(ensure_starts_only_its_version_and_its_fallback),
        TEST(an_edit_withdraws_both_versions),
        TEST(a_key_starts_no_fallback_of_a_user_outside_its_scope),
        TEST(active_run_limit_denies_starts),
        TEST(unacknowledged_results_deny_starts),
        TEST(non_root_agent_cannot_switch_user),
        TEST(verified_records_survive_a_restart),
        TEST(open_fails_without_matching_pin_and_genesis),
        TEST(evicted_requests_stay_denied_and_spare_the_schedule),
        TEST(waived_attempts_give_one_runner_no_more_starts),
        TEST(intervals_of_deleted_jobs_are_dropped),
        TEST(small_disk_allows_requests_in_reverse_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
