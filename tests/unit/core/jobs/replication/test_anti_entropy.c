// test_anti_entropy.c - tests anti-entropy, which copies old records to a job's current replicas: compare,
// offer, send.
#include "node/core/jobs/replication/anti_entropy.h"
#include "proto/base/arena.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_core *const core = &support_core_fixture;
static struct ledger *const ledger = &support_core_fixture.ledger;
static struct node_id replica;
static const struct message_windows here = {.from_ms = 1000, .digests = {[1] = {5}, [3] = {6}}};
static const struct hash records[] = {{{1}}, {{2}}, {{3}}};

static int set_up(void **state)
{
    const struct definition definition = support_definition("backup");
    support_core_set_up(state);
    support_core_wait(core, NULL);
    replica = support_core_add_peer(core, OTHER, NULL);
    (void)support_core_job(core, &definition);
    return 0;
}

// Asserts that the next store query is of this kind, answers it with `list`, and returns the query.
static struct effect_query answer_query(enum effect_query_kind kind, struct bytes list)
{
    const struct effect *effect = support_core_next(core, EFFECT_QUERY);
    assert_non_null(effect);
    assert_int_equal(effect->is.query.kind, kind);
    const struct effect_query query = effect->is.query;
    struct event_row row = {.kind = EVENT_ROW_LIST, .is.list = list};
    if (kind == EFFECT_QUERY_RECORDS)
        row = (struct event_row){.kind = EVENT_ROW_RESULT, .envelope = list};
    disk_read_on_row(&core->self, query.query, &row);
    disk_read_on_done(&core->self, query.query, false, false);
    return query;
}

static void digest_of(const struct message_windows *windows, uint8_t out[MESSAGE_DIGEST_SIZE])
{
    message_digest(bytes_of(windows->digests, sizeof windows->digests), out);
}

// Makes this node send the replica a digest of the only job in its ledger. Returns the number of the
// comparison.
static uint64_t compare(void)
{
    anti_entropy_changed(ledger, &replica);
    support_core_advance(core, 2 * ANTI_ENTROPY_SETTLE_MS);
    support_core_run_timers(core);
    answer_query(EFFECT_QUERY_JOBS, bytes_of("main/backup", sizeof "main/backup"));
    answer_query(EFFECT_QUERY_DIGESTS, bytes_of(&here, sizeof here));
    struct arena arena = {0};
    struct message_compare asked;
    uint8_t digest[MESSAGE_DIGEST_SIZE];
    digest_of(&here, digest);
    assert_int_equal(
        message_compare_decode(support_core_last_sent(core, &replica, MESSAGE_COMPARE), &arena, &asked), 0);
    assert_int_equal(asked.count, 1);
    assert_memory_equal(asked.jobs[0].digest, digest, sizeof digest);
    assert_int_equal(asked.jobs[0].from_ms, here.from_ms);
    const uint64_t number = asked.number;
    arena_deinit(&arena);
    return number;
}

// Delivers the replica's reply to a comparison. `there` holds its window digests, or is NULL if they match
// ours.
static void reply_compared(uint64_t number, const struct message_windows *there)
{
    struct message_compared compared = {.number = number, .count = there ? 1 : 0};
    if (there)
        compared.differing[0].windows = *there;
    struct buffer body = {0};
    message_compared_encode(&compared, &body);
    assert_true(anti_entropy_on_compared(ledger, &replica, buffer_view(&body)));
    buffer_deinit(&body);
}

static void reply_missing(uint64_t number, size_t count)
{
    const struct message_offer lack = {.number = number, .ids = records, .count = count};
    struct buffer body = {0};
    message_offer_encode(&lack, &body);
    assert_true(anti_entropy_on_missing(ledger, &replica, buffer_view(&body)));
    buffer_deinit(&body);
}

static void matching_digests_end_the_exchange(void **state)
{
    (void)state;
    reply_compared(compare(), NULL);
    assert_true(anti_entropy_is_synced(ledger));
    anti_entropy_recheck(ledger); // recheck the replica sets, which are unchanged
    support_core_advance(core, 2 * ANTI_ENTROPY_SETTLE_MS);
    support_core_run_timers(core);
    answer_query(EFFECT_QUERY_JOBS, bytes_of("main/backup", sizeof "main/backup"));
    assert_null(support_core_next(core, EFFECT_QUERY));
    assert_int_equal(support_core_count_sent(core, &replica, MESSAGE_COMPARE), 1);
    assert_true(anti_entropy_is_synced(ledger));
}

static void missing_records_are_sent_and_compared_again(void **state)
{
    (void)state;
    const uint64_t number = compare();
    reply_compared(number, &(struct message_windows){0});
    answer_query(EFFECT_QUERY_IDS, bytes_of(records, sizeof records));
    struct message_offer offer;
    assert_int_equal(message_offer_decode(support_core_last_sent(core, &replica, MESSAGE_OFFER), &offer), 0);
    assert_int_equal(offer.count, COUNT_OF(records));
    reply_missing(number, 1);
    answer_query(EFFECT_QUERY_RECORDS, bytes_of_text("envelope"));
    assert_int_equal(support_core_count_sent(core, &replica, MESSAGE_CATCH_UP),
                     2);                          // one record, then the end
    assert_false(anti_entropy_is_synced(ledger)); // not done until the replica is missing nothing
}

static void replica_with_a_superset_is_in_sync(void **state)
{
    (void)state;
    const uint64_t number = compare();
    reply_compared(number, &(struct message_windows){0});
    answer_query(EFFECT_QUERY_IDS, bytes_of(records, sizeof records));
    reply_missing(number, 0);
    assert_true(anti_entropy_is_synced(ledger));
}

static void window_that_is_empty_here_is_not_offered(void **state)
{
    (void)state;
    struct message_windows there = here;
    there.digests[0][0] = 7;
    reply_compared(compare(), &there);
    assert_null(support_core_next(core, EFFECT_QUERY));
    assert_true(anti_entropy_is_synced(ledger));
}

static void offer_omits_matching_and_pruned_windows(void **state)
{
    (void)state;
    struct message_windows there = here;
    there.from_ms = core->self.wall_ms;
    there.digests[1][0]++;
    reply_compared(compare(), &there);
    const struct effect_query query = answer_query(EFFECT_QUERY_IDS, bytes_of(records, sizeof records));
    assert_int_equal(query.windows, 2);
    assert_int_equal(query.since_ms, there.from_ms);
}

static void unresponsive_replica_is_retried_with_backoff(void **state)
{
    (void)state;
    uint64_t again_ms = ANTI_ENTROPY_RETRY_MS;
    (void)compare();
    for (int i = 0; i < 4; i++, again_ms *= 2) {
        support_core_advance(core, ANTI_ENTROPY_TIMEOUT_MS);
        support_core_run_timers(core);
        assert_false(ledger->anti_entropy.is_walking);
        assert_int_equal(ledger->anti_entropy.start_ms, core->self.now_ms + again_ms);
        support_core_advance(core, (int64_t)again_ms);
        support_core_run_timers(core);
        answer_query(EFFECT_QUERY_JOBS, bytes_of("main/backup", sizeof "main/backup"));
        answer_query(EFFECT_QUERY_DIGESTS, bytes_of(&here, sizeof here));
    }
}

static void worker_awaits_its_turn_while_the_link_holds(void **state)
{
    (void)state;
    reply_compared(compare(), &(struct message_windows){0});
    answer_query(EFFECT_QUERY_IDS, bytes_of(records, sizeof records));
    ((struct directory_node *)(uintptr_t)directory_find(&core->self.directory, &core->self.id))->is_attached =
        true;
    struct link *link = links_add(&core->net, 2, false);
    links_set_open(&core->net, link, &replica);
    for (int i = 0; i <= 5; i++) {
        if (i == 5)
            links_forget(&core->net, link);
        support_core_advance(core, ANTI_ENTROPY_TIMEOUT_MS);
        anti_entropy_advance(ledger, &ledger->anti_entropy.timer);
        assert_int_equal(ledger->anti_entropy.is_walking, i < 5);
    }
}

static void replica_gets_time_to_read_a_long_history(void **state)
{
    (void)state;
    anti_entropy_changed(ledger, &replica);
    support_core_advance(core, 2 * ANTI_ENTROPY_SETTLE_MS);
    support_core_run_timers(core);
    answer_query(EFFECT_QUERY_JOBS, bytes_of("main/backup", sizeof "main/backup"));
    support_core_advance(core, ANTI_ENTROPY_TIMEOUT_MS / 2);
    answer_query(EFFECT_QUERY_DIGESTS, bytes_of(&here, sizeof here));
    support_core_advance(core, 2 * ANTI_ENTROPY_TIMEOUT_MS);
    support_core_run_timers(core);
    reply_compared(ledger->anti_entropy.page.number, NULL);
    assert_int_equal(ledger->anti_entropy.settled.count, 1);
}

static void replica_restart_invalidates_running_comparison(void **state)
{
    (void)state;
    const uint64_t number = compare();
    anti_entropy_changed(ledger, &replica); // the replica restarted, possibly with another disk
    reply_compared(number, NULL);
    assert_int_equal(ledger->anti_entropy.settled.count, 0);
    assert_false(anti_entropy_is_synced(ledger));
}

// --- the responding side ---

static size_t count_differing(const struct message_windows *there)
{
    struct message_compare_job job = {.job = "main/backup", .index = 7};
    digest_of(there, job.digest);
    const struct message_compare asked = {.number = 3, .jobs = &job, .count = 1};
    struct buffer body = {0};
    struct message_compared compared;
    message_compare_encode(&asked, &body);
    assert_true(anti_entropy_on_compare(ledger, &replica, buffer_view(&body)));
    buffer_deinit(&body);
    answer_query(EFFECT_QUERY_DIGESTS, bytes_of(&here, sizeof here));
    assert_int_equal(
        message_compared_decode(support_core_last_sent(core, &replica, MESSAGE_COMPARED), &compared), 0);
    assert_int_equal(compared.number, 3);
    assert_true(!compared.count || compared.differing[0].index == 7);
    return compared.count;
}

static void responder_lists_the_jobs_that_differ(void **state)
{
    (void)state;
    assert_int_equal(count_differing(&here), 0);
    assert_int_equal(count_differing(&(struct message_windows){0}), 1);
}

// Regression test for seed 1290001842. Every node is a replica of a per-node job, so no node forwarded the
// last claim of a node that had left.
static void record_from_departed_node_unsettles_the_job(void **state)
{
    (void)state;
    struct settled_jobs *settled = &ledger->anti_entropy.settled;
    const struct settled_replicas each = {.keys = {1}, .is_per_node = true};
    settled_jobs_add(settled, "main/backup", &each);
    anti_entropy_received(ledger, "main/backup", &replica, SUPPORT_WALL_MS);
    assert_true(settled_jobs_has(settled, "main/backup", &each));
    support_core_lose(core, &replica);
    anti_entropy_received(ledger, "main/backup", &replica, SUPPORT_WALL_MS);
    assert_false(settled_jobs_has(settled, "main/backup", &each));
}

static void only_missing_records_of_an_offer_are_requested(void **state)
{
    (void)state;
    const struct message_offer offer = {.number = 9, .ids = records, .count = COUNT_OF(records)};
    struct message_offer lack;
    struct buffer body = {0};
    message_offer_encode(&offer, &body);
    core->self.storage = EVENT_STORAGE_FULL; // a node with a full disk requests no records
    assert_true(catch_up_on_offer(ledger, &replica, buffer_view(&body)));
    assert_null(support_core_next(core, EFFECT_QUERY));
    core->self.storage = EVENT_STORAGE_OK;
    assert_true(catch_up_on_offer(ledger, &replica, buffer_view(&body)));
    assert_int_equal(support_core_next(core, EFFECT_QUERY)->is.query.kind, EFFECT_QUERY_MISSING);
    disk_read_on_row(
        &core->self, ledger->catch_up.query,
        &(struct event_row){.kind = EVENT_ROW_LIST, .is.list = bytes_of(records[1].b, sizeof records[1])});
    disk_read_on_done(&core->self, ledger->catch_up.query, false, false);
    assert_int_equal(message_offer_decode(support_core_last_sent(core, &replica, MESSAGE_MISSING), &lack), 0);
    assert_int_equal(lack.number, 9);
    assert_int_equal(lack.count, 1);
    assert_memory_equal(lack.ids, &records[1], sizeof records[1]);
    buffer_deinit(&body);
}

static bool serves_next_offer(void)
{
    if (!support_core_next(core, EFFECT_QUERY))
        return false;
    disk_read_on_row(
        &core->self, ledger->catch_up.query,
        &(struct event_row){.kind = EVENT_ROW_LIST, .is.list = bytes_of(records, sizeof records)});
    disk_read_on_done(&core->self, ledger->catch_up.query, false, false);
    return true;
}

static void peers_take_turns_and_a_silent_one_loses_its_turn(void **state)
{
    (void)state;
    const struct node_id second = support_core_add_peer(core, OTHER + 1, NULL);
    CLEANUP(buffer_deinit) struct buffer body = {0};
    message_offer_encode(&(struct message_offer){.ids = records, .count = COUNT_OF(records)}, &body);
    assert_true(catch_up_on_offer(ledger, &replica, buffer_view(&body)));
    for (int i = 0; i < 3; i++)
        assert_true(catch_up_on_offer(ledger, &second, buffer_view(&body)));
    assert_int_equal(ledger->catch_up.count, 1);
    assert_true(serves_next_offer());
    catch_up_received(ledger, &second, 0); // only the peer whose turn it is can end it
    catch_up_received(ledger, &replica, COUNT_OF(records));
    assert_false(serves_next_offer());
    catch_up_received(ledger, &replica, 0);
    assert_true(serves_next_offer());
    assert_true(catch_up_on_offer(ledger, &replica, buffer_view(&body)));
    support_core_run_timers(core);
    assert_false(serves_next_offer());
    support_core_advance(core, CATCH_UP_TURN_MS);
    support_core_run_timers(core);
    assert_true(serves_next_offer());
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, support_core_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(matching_digests_end_the_exchange),
        TEST(missing_records_are_sent_and_compared_again),
        TEST(replica_with_a_superset_is_in_sync),
        TEST(window_that_is_empty_here_is_not_offered),
        TEST(offer_omits_matching_and_pruned_windows),
        TEST(unresponsive_replica_is_retried_with_backoff),
        TEST(replica_gets_time_to_read_a_long_history),
        TEST(worker_awaits_its_turn_while_the_link_holds),
        TEST(replica_restart_invalidates_running_comparison),
        TEST(responder_lists_the_jobs_that_differ),
        TEST(record_from_departed_node_unsettles_the_job),
        TEST(only_missing_records_of_an_offer_are_requested),
        TEST(peers_take_turns_and_a_silent_one_loses_its_turn),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
