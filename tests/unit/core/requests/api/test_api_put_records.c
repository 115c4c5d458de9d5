// test_api_put_records.c - tests submitting records: each is either refused with a reason or durable before
// the reply.
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/requests/api/api.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/scheduling/ownership/takeover.h"
#include "proto/base/arena.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { CLIENT = 7 };

static struct support_core *const core = &support_core_fixture;

static void put_batch(const struct support_record *record, bool follow)
{
    const struct bytes bytes = buffer_view(&record->envelope);
    const struct control_request request = {
        .kind = CONTROL_PUT, .job = "", .run = "", .records = &bytes, .record_count = 1, .follow = follow};
    api_request(&core->api, CLIENT, &request);
}

static void put(const struct support_record *record)
{
    put_batch(record, false);
}

static struct support_record definition_by(const struct envelope_signer *signer, const char *name)
{
    return support_define(&core->keys, signer, name, 1, 1);
}

static void flush_writes(void)
{
    core->self.settled_ticket = core->self.outbox.ticket;
    api_settled(&core->api);
}

// Returns the outcome of the submitted record and copies its text to `reason`. Returns -1 if there is no
// reply yet.
static int outcome(char reason[256])
{
    int outcome = -1;
    const struct effect *effect;
    while ((effect = support_core_next(core, EFFECT_REPLY))) {
        struct control_reply reply;
        struct arena arena = {0};
        assert_int_equal(control_reply_decode(effect->is.reply.message, &arena, &reply), 0);
        if (reply.kind == CONTROL_REPLY_PUT) {
            outcome = (int)reply.is.put.outcome;
            snprintf(reason, 256, "%s", reply.is.put.text);
        }
        arena_deinit(&arena);
    }
    return outcome;
}

static void assert_refused(const struct support_record *record, const char *why)
{
    char reason[256] = "";
    put(record);
    flush_writes();
    assert_int_equal(outcome(reason), CONTROL_PUT_REFUSED);
    assert_non_null(strstr(reason, why));
}

static void definition_is_durable_before_the_reply(void **state)
{
    (void)state;
    char reason[256];
    struct support_record record = definition_by(&core->keys.alice, "backup");
    put(&record);
    assert_non_null(jobs_find(&core->jobs, "main/backup"));   // the job takes effect before it is durable
    put(&record);                                             // a repeated request waits for the write too
    core->self.settled_ticket = core->self.outbox.ticket - 1; // only earlier writes are durable
    api_settled(&core->api);
    assert_int_equal(core->answers.count, 2);
    flush_writes();
    assert_int_equal(core->answers.count, 0);
    assert_true(outcome(reason) >= 0);
    put(&record);
    flush_writes();
    assert_int_equal(outcome(reason), CONTROL_PUT_KNOWN);
    support_record_deinit(&record);
}

static void batch_waits_for_the_disk_only_once(void **state)
{
    (void)state;
    char reason[256];
    struct support_record first = definition_by(&core->keys.alice, "backup");
    struct support_record last = definition_by(&core->keys.alice, "report");
    put_batch(&first, true);
    assert_int_equal(outcome(reason), CONTROL_PUT_ADDED);
    put(&last);
    assert_int_equal(outcome(reason), -1);
    flush_writes();
    assert_int_equal(outcome(reason), CONTROL_PUT_ADDED);
    support_record_deinit(&first);
    support_record_deinit(&last);
}

static void unknown_signer_is_refused_without_a_write(void **state)
{
    (void)state;
    const struct envelope_signer stranger = support_signer(&core->self.fleet, 77);
    struct support_record record = definition_by(&stranger, "backup");
    const uint64_t ticket = core->self.outbox.ticket;
    assert_refused(&record, "unknown signer");
    assert_int_equal(core->self.outbox.ticket, ticket);
    assert_null(jobs_find(&core->jobs, "main/backup"));
    support_record_deinit(&record);
}

static void full_disk_accepts_only_records_that_stop_jobs(void **state)
{
    (void)state;
    char reason[256];
    struct support_record job = definition_by(&core->keys.alice, "backup");
    struct support_record run = support_run_request(&core->keys, &core->keys.alice, "backup", 10);
    struct support_record pause = support_pause(&core->keys, &core->keys.alice, "backup", 1, 20);
    struct support_record late = definition_by(&core->keys.alice, "report");
    put(&job);
    flush_writes();
    (void)outcome(reason);
    core->self.storage = EVENT_STORAGE_FULL;
    assert_refused(&late, "disk is full");
    assert_refused(&run, "disk is full");
    put(&pause);
    flush_writes();
    assert_int_equal(outcome(reason), CONTROL_PUT_ADDED);
    support_record_deinit(&job);
    support_record_deinit(&run);
    support_record_deinit(&pause);
    support_record_deinit(&late);
}

static void bad_clock_or_failed_disk_refuses_changes(void **state)
{
    (void)state;
    struct support_record record = definition_by(&core->keys.alice, "backup");
    core->self.clock.is_distrusted = true;
    assert_refused(&record, "clock is not trusted");
    core->self.clock.is_distrusted = false;
    core->self.storage = EVENT_STORAGE_FAILED;
    assert_refused(&record, "disk has failed");
    support_record_deinit(&record);
}

static void failed_disk_lets_a_revocation_through(void **state)
{
    (void)state;
    struct support_record record = {0};
    support_trust_entry(&core->keys.trust, support_revoke(SUPPORT_ALICE, SUPPORT_STAMP), &record.envelope);
    const struct node_id alice = node_id_of(&core->keys.alice.key);
    core->self.storage = EVENT_STORAGE_FAILED;
    put(&record);
    assert_true(authority_log_find_operator(&core->self.authority, &alice)->is_revoked);
    assert_int_equal(core->answers.count, 0);
    support_record_deinit(&record);
}

static void assert_added(struct support_record *record)
{
    char reason[256];
    put(record);
    flush_writes();
    assert_int_equal(outcome(reason), CONTROL_PUT_ADDED);
    support_record_deinit(record);
}

static void a_key_is_not_silenced_by_giving_it_another_role(void **state)
{
    (void)state;
    const struct public_key keys[] = {core->keys.trust.root.key, core->keys.alice.key};
    const struct scope all = support_scope_all();
    struct support_record record = {0};
    for (size_t i = 0; i < COUNT_OF(keys); i++) {
        CLEANUP(buffer_deinit) struct buffer body = {0};
        node_record_encode(
            &(struct node_record){
                .node_key = keys[i], .name = "decoy", .is_worker = true, .serial = 1, .authority_number = 1},
            &body);
        envelope_sign(&core->keys.alice, ENVELOPE_NODE, buffer_view(&body), &record.envelope);
        assert_added(&record);
    }
    record = definition_by(&core->keys.alice, "backup");
    assert_added(&record);
    struct authority_entry entries[] = {support_operator(SUPPORT_ROOT, &all),
                                        support_revoke(SUPPORT_BOB, SUPPORT_STAMP)};
    entries[0].operator_.not_after_ms = 1000;
    for (size_t i = 0; i < COUNT_OF(entries); i++) {
        support_trust_entry(&core->keys.trust, entries[i], &record.envelope);
        assert_added(&record);
    }
}

static void disk_failure_ends_pending_requests(void **state)
{
    (void)state;
    struct support_record record = definition_by(&core->keys.alice, "backup");
    put(&record);
    api_disk_failed(&core->api);
    const struct effect *last = support_core_next(core, EFFECT_REPLY);
    assert_true(last->is.reply.last);
    assert_int_equal(core->answers.count, 0);
    support_record_deinit(&record);
}

static void requests_are_refused_while_loading(void **state)
{
    (void)state;
    struct support_record record = definition_by(&core->keys.alice, "backup");
    core->self.is_loaded = false;
    put(&record);
    assert_true(support_core_next(core, EFFECT_REPLY)->is.reply.last);
    assert_null(jobs_find(&core->jobs, "main/backup"));
    support_record_deinit(&record);
}

// Regression test for seed 1110000940.
static void leaving_node_refuses_records(void **state)
{
    (void)state;
    struct support_record record = definition_by(&core->keys.alice, "backup");
    api_request(&core->api, CLIENT + 1,
                &(struct control_request){.kind = CONTROL_LEAVE, .job = "", .run = ""});
    assert_refused(&record, "is leaving the fleet");
    buffer_deinit(&record.envelope);
}

static void restrict_bob(void)
{
    const struct node_id id = node_id_of(&core->keys.bob.key);
    struct authority_log_operator *bob =
        (void *)(uintptr_t)authority_log_find_operator(&core->self.authority, &id);
    bob->grants[bob->grant_count - 1].scope.slots = 1;
}

// Begins a further step, `after_ms` later. The last one has taken `busy_ms`.
static void step(uint64_t busy_ms, int64_t after_ms)
{
    support_core_advance(core, after_ms);
    time_share_settle(&core->self, busy_ms * 1000);
    support_core_run_timers(core);
    flush_writes();
}

static void costly_records_of_a_restricted_key_wait_for_its_share(void **state)
{
    (void)state;
    char reason[256];
    struct support_record costly = definition_by(&core->keys.bob, "costly");
    struct support_record next = definition_by(&core->keys.bob, "next");
    struct support_record other = definition_by(&core->keys.alice, "other");
    restrict_bob();
    assert_added(&costly);
    step(3000, 0); // 2 s beyond the burst
    put(&next);
    support_record_deinit(&next);
    assert_true(time_share_is_used_up(&core->self, core->self.time_shares.accounts));
    assert_added(&other);
    step(3000, 3900); // the other key's step is not charged
    assert_null(jobs_find(&core->jobs, "main/next"));
    step(0, 200);
    assert_non_null(jobs_find(&core->jobs, "main/next"));
    assert_int_equal(outcome(reason), CONTROL_PUT_ADDED);
}

static void any_request_of_a_restricted_key_waits_for_its_share(void **state)
{
    (void)state;
    const struct control_request read = {
        .kind = CONTROL_SECRETS, .job = "", .run = "", .payer = node_id_of(&core->keys.bob.key)};
    restrict_bob();
    api_request(&core->api, CLIENT, &read);
    assert_non_null(support_core_next(core, EFFECT_REPLY));
    step(3000, 0); // 2 s beyond the burst
    support_core_drain(core);
    api_request(&core->api, CLIENT, &read);
    step(0, 3900);
    assert_null(support_core_next(core, EFFECT_REPLY));
    step(0, 200);
    assert_true(support_core_next(core, EFFECT_REPLY)->is.reply.last);
    assert_int_equal(core->answers.count, 0);
}

static void forged_record_costs_its_key_no_time(void **state)
{
    (void)state;
    struct support_record forged = definition_by(&core->keys.bob, "forged");
    struct support_record honest = definition_by(&core->keys.bob, "honest");
    restrict_bob();
    forged.envelope.data[2 + NODE_ID_SIZE] ^= 1;
    assert_refused(&forged, "signature");
    support_record_deinit(&forged);
    step(3000, 0);
    assert_added(&honest);
}

// Each event after an edit makes the index of listeners be built again.
static void event_after_an_edit_takes_a_step_of_its_own(void **state)
{
    (void)state;
    struct support_record job = definition_by(&core->keys.bob, "listener");
    CLEANUP(buffer_deinit) struct buffer body = {0}, event = {0};
    restrict_bob();
    event_record_encode(&(struct event_record){.namespace_name = "main",
                                               .name = "go",
                                               .stamp = stamp_of_wall_ms(core->self.wall_ms),
                                               .expires_ms = core->self.wall_ms + 60000,
                                               .authority_number = 2},
                        &body);
    envelope_sign(&core->keys.bob, ENVELOPE_EVENT, buffer_view(&body), &event);
    const struct bytes records[] = {buffer_view(&job.envelope), buffer_view(&event)};
    api_request(&core->api, CLIENT,
                &(struct control_request){
                    .kind = CONTROL_PUT, .job = "", .run = "", .records = records, .record_count = 2});
    assert_int_equal(core->self.events.count, 0);
    step(0, 1);
    assert_int_equal(core->self.events.count, 1);
    assert_int_equal(core->answers.count, 0);
    support_record_deinit(&job);
}

static void put_runs(int64_t first, size_t count)
{
    AUTO_FREE struct support_record *runs = base_alloc(count, sizeof *runs);
    AUTO_FREE struct bytes *records = base_alloc(count, sizeof *records);
    for (size_t i = 0; i < count; i++) {
        runs[i] = support_run_request(&core->keys, &core->keys.bob, "backup", first + (int64_t)i);
        records[i] = buffer_view(&runs[i].envelope);
    }
    api_request(&core->api, CLIENT,
                &(struct control_request){
                    .kind = CONTROL_PUT, .job = "", .run = "", .records = records, .record_count = count});
    for (size_t i = 0; i < count; i++)
        support_record_deinit(&runs[i]);
    for (int i = 0; i < 20; i++)
        step(0, 1);
    support_core_drain(core);
}

static void restricted_key_has_a_share_of_the_waiting_runs_of_a_job(void **state)
{
    (void)state;
    const struct definition definition = support_definition("backup");
    const struct job *job = support_core_job(core, &definition);
    restrict_bob();
    for (int64_t first = 0; first < 2100; first += 300) // the step that fills the share accepts all
        put_runs(first, 300);
    assert_int_equal(job->pending.count, 2000);
    assert_int_equal(job->attempts.count, 1800 + 4 * TIME_SHARE_STEP_UNITS);
    struct support_record run = support_run_request(&core->keys, &core->keys.bob, "backup", 3000);
    assert_refused(&run, "waiting manual and backfill runs");
    const struct node_id bob = node_id_of(&core->keys.bob.key);
    assert_true(share_used(&core->self.time_shares.units, &bob).count > 0); // the search has taken time
    step(0, 1);
    run.envelope.data[2 + NODE_ID_SIZE] ^= 1; // a forgery is found out before that search
    assert_refused(&run, "signature");
    assert_int_equal(share_used(&core->self.time_shares.units, &bob).count, 0);
    support_record_deinit(&run);
    run = support_run_request(&core->keys, &core->keys.alice, "backup", 3000);
    assert_added(&run);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(definition_is_durable_before_the_reply),
        SUPPORT_CORE_TEST(batch_waits_for_the_disk_only_once),
        SUPPORT_CORE_TEST(unknown_signer_is_refused_without_a_write),
        SUPPORT_CORE_TEST(full_disk_accepts_only_records_that_stop_jobs),
        SUPPORT_CORE_TEST(bad_clock_or_failed_disk_refuses_changes),
        SUPPORT_CORE_TEST(failed_disk_lets_a_revocation_through),
        SUPPORT_CORE_TEST(a_key_is_not_silenced_by_giving_it_another_role),
        SUPPORT_CORE_TEST(disk_failure_ends_pending_requests),
        SUPPORT_CORE_TEST(requests_are_refused_while_loading),
        SUPPORT_CORE_TEST(leaving_node_refuses_records),
        SUPPORT_CORE_TEST(costly_records_of_a_restricted_key_wait_for_its_share),
        SUPPORT_CORE_TEST(any_request_of_a_restricted_key_waits_for_its_share),
        SUPPORT_CORE_TEST(forged_record_costs_its_key_no_time),
        SUPPORT_CORE_TEST(event_after_an_edit_takes_a_step_of_its_own),
        SUPPORT_CORE_TEST(restricted_key_has_a_share_of_the_waiting_runs_of_a_job),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
