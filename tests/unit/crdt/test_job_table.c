// test_job_table.c - the job table: which records it accepts, rejects, keeps and prunes.
#include "tests/unit/support/support_table.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define HOUR 3600000LL
#define DAY  (24 * HOUR)

static struct support_table fx;

static int setup(void **state)
{
    (void)state;
    support_table_init(&fx);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    support_table_deinit(&fx);
    return 0;
}

static struct table_job *job(const char *name)
{
    return support_table_job(&fx, name);
}

// Revokes a signer, keeping valid its records in the table that are stamped up to `at_ms`.
static void revoke(uint8_t number, int64_t at_ms)
{
    struct support_revocation revocation;
    support_revocation_init(&revocation, number, at_ms);
    for (struct tree_node *node = tree_find_first(&fx.table.records); node;) {
        const struct table_record *record = (const struct table_record *)(const void *)node;
        support_revocation_keep(&revocation, table_record_bytes(record), &record->id.hash);
        node = tree_find_after(&fx.table.records, &record->id);
    }
    support_trust_entry(&fx.trust, revocation.entry, NULL);
    table_recheck(&fx.table, &fx.trust.log);
}

// --- definitions -------------------------------------------------------------

static void a_definition_makes_a_job(void **state)
{
    (void)state;
    struct support_record record = support_define(&fx, &fx.alice, "backup", 1, 1);
    assert_int_equal(support_table_add(&fx, &record), 0);
    struct table_job *backup = job("backup");
    assert_non_null(backup);
    assert_int_equal(backup->incarnation, 1);
    assert_true(table_job_is_runnable(backup));
    assert_false(table_job_is_paused(backup, SUPPORT_WALL_MS));
    assert_string_equal(table_definition(&fx.table, backup)->argv[0], "/bin/true");
    assert_string_equal(table_job_get_key(backup).name, "backup");
    const struct table_record *kept = table_find_record(&fx.table, &record.id);
    assert_true(bytes_equal(table_record_bytes(kept), buffer_view(&record.envelope)));
    support_record_deinit(&record);
}

static void duplicate_is_known_and_bad_signature_is_rejected(void **state)
{
    (void)state;
    struct support_record record = support_define(&fx, &fx.alice, "backup", 1, 1);
    assert_int_equal(support_table_add(&fx, &record), 0);
    uint64_t before = fx.table.generation;
    assert_int_equal(support_table_add(&fx, &record), TABLE_KNOWN);
    record.envelope.data[30] ^= 1;
    assert_int_equal(support_table_add(&fx, &record), TABLE_FORGED);
    assert_int_equal(fx.table.generation, before);
    support_record_deinit(&record);
}

static void only_operators_may_define_jobs(void **state)
{
    (void)state;
    uint8_t signers[] = {SUPPORT_CAROL, SUPPORT_NODE, SUPPORT_ROOT};
    for (size_t i = 0; i < COUNT_OF(signers); i++) {
        struct envelope_signer signer = support_signer(&fx.trust.fleet, signers[i]);
        assert_int_equal(support_table_take(&fx, support_define(&fx, &signer, "backup", 1, 1)),
                         TABLE_SIGNER_UNKNOWN);
    }
    assert_null(job("backup"));
    assert_int_equal(fx.table.records.count, 0);
}

static void an_operator_stays_within_its_scope(void **state)
{
    (void)state;
    static const char *const namespaces[] = {"main"}, *const actions[] = {"pause"}, *const users[] = {"ops"};
    struct scope scope = {namespaces, 1, {0}, actions, 1, users, 1, 0, 0, 0, {0}};
    support_trust_entry(&fx.trust, support_operator(SUPPORT_CAROL, &scope), NULL);
    struct envelope_signer carol = support_signer(&fx.trust.fleet, SUPPORT_CAROL);
    assert_int_equal(support_table_take(&fx, support_define(&fx, &fx.alice, "backup", 1, 1)), 0);
    assert_int_equal(support_table_take(&fx, support_define(&fx, &carol, "backup", 1, 2)),
                     TABLE_OUT_OF_SCOPE);
    assert_int_equal(support_table_take(&fx, support_delete(&fx, &carol, "backup", 2, 5)),
                     TABLE_OUT_OF_SCOPE);
    assert_int_equal(support_table_take(&fx, support_run_request(&fx, &carol, "backup", 5)),
                     TABLE_OUT_OF_SCOPE);
    assert_int_equal(support_table_take(&fx, support_pause(&fx, &carol, "backup", 1, 5)), 0);
    assert_true(table_job_is_paused(job("backup"), SUPPORT_WALL_MS));
}

static void the_user_of_a_definition_is_part_of_the_scope(void **state)
{
    (void)state;
    static const char *const all[] = {"*"}, *const users[] = {"nobody"}, *const others[] = {"root"};
    struct scope scope = {all, 1, {0}, all, 1, users, 1, 0, 0, 0, {0}};
    support_trust_entry(&fx.trust, support_operator(SUPPORT_CAROL, &scope), NULL);
    struct envelope_signer carol = support_signer(&fx.trust.fleet, SUPPORT_CAROL);
    assert_int_equal(support_table_take(&fx, support_define(&fx, &carol, "backup", 1, 1)), 0);
    const struct record_prefix kept = support_prefix(&job("backup")->active->id.hash);
    support_trust_entry(&fx.trust, support_kept(SUPPORT_CAROL, &kept, 1), NULL);
    scope.users = others;
    support_trust_entry(&fx.trust, support_operator(SUPPORT_CAROL, &scope), NULL);
    assert_int_equal(support_table_take(&fx, support_define(&fx, &carol, "other", 1, 1)), TABLE_OUT_OF_SCOPE);
    table_recheck(&fx.table, &fx.trust.log); // the definition stays, but may no longer run
    assert_int_equal(job("backup")->incarnation, 1);
    assert_int_equal(table_job_permission(job("backup")), PERMISSION_NARROWED);
    assert_false(table_job_is_runnable(job("backup")));
}

static void a_record_under_a_newer_log_waits_for_the_log(void **state)
{
    (void)state;
    struct authority_log old;
    struct table table;
    struct record_id id;
    struct support_record record = support_define(&fx, &fx.alice, "backup", 1, 1);
    support_trust_new_log(&fx.trust, &old);
    table_init(&table);
    uint64_t needed;
    assert_int_equal(table_add(&table, &old, buffer_view(&record.envelope), &id), TABLE_SIGNER_UNKNOWN);
    assert_int_equal(authority_log_add(&old, buffer_view(&fx.trust.log.entries[0]->envelope), &needed), 0);
    assert_int_equal(table_add(&table, &old, buffer_view(&record.envelope), &id), TABLE_LOG_BEHIND);
    assert_int_equal(authority_log_add(&old, buffer_view(&fx.trust.log.entries[1]->envelope), &needed), 0);
    assert_int_equal(table_add(&table, &old, buffer_view(&record.envelope), &id), 0);
    support_record_deinit(&record);
    table_deinit(&table);
    authority_log_deinit(&old);
}

static void the_higher_version_is_active_whatever_comes_first(void **state)
{
    (void)state;
    struct support_record one = support_define(&fx, &fx.alice, "backup", 1, 1);
    struct support_record two = support_define(&fx, &fx.bob, "backup", 1, 2);
    assert_int_equal(support_table_add(&fx, &two), 0);
    assert_int_equal(support_table_add(&fx, &one), TABLE_SUPERSEDED);
    assert_int_equal(job("backup")->active->version, 2);
    assert_int_equal(job("backup")->conflict_count, 0);
    assert_non_null(table_find_record(&fx.table, &one.id)); // stored, but not live
    assert_int_equal(fx.table.live.count, 1);
    support_record_deinit(&one);
    support_record_deinit(&two);
}

static void only_a_few_superseded_definitions_are_kept(void **state)
{
    (void)state;
    for (uint64_t version = 1; version <= 20; version++)
        assert_int_equal(support_table_take(&fx, support_define(&fx, &fx.alice, "backup", 1, version)), 0);
    assert_int_equal(job("backup")->record_count, 1 + TABLE_JOB_OLD_DEFINITION_COUNT_MAX);
    size_t dropped = 0;
    for (struct reconcile_item item; table_pop_dropped(&fx.table, &item);) {
        assert_null(table_find_record(&fx.table, &(struct record_id){item.id}));
        dropped++;
    }
    assert_int_equal(dropped, 20 - 1 - TABLE_JOB_OLD_DEFINITION_COUNT_MAX);
}

// --- pauses ------------------------------------------------------------------

static void a_pause_holds_until_a_resume_names_it(void **state)
{
    (void)state;
    support_table_take(&fx, support_define(&fx, &fx.alice, "backup", 1, 1));
    struct support_record first = support_pause(&fx, &fx.alice, "backup", 1, 10);
    struct support_record second = support_pause(&fx, &fx.bob, "backup", 1, 20);
    assert_int_equal(support_table_add(&fx, &first), 0);
    assert_int_equal(support_table_add(&fx, &second), 0);
    assert_int_equal(job("backup")->open_pause_count, 2);
    support_table_take(&fx, support_resume(&fx, &fx.alice, "backup", &first.id, 30));
    assert_true(table_job_is_paused(job("backup"), SUPPORT_WALL_MS)); // the second pause still applies
    const struct table_record *open = table_job_next_pause(job("backup"), NULL);
    struct arena arena = {0};
    struct pause decoded;
    assert_true(hash_equal(&open->id.hash, &second.id.hash));
    table_record_pause(open, &arena, &decoded);
    assert_int_equal(decoded.stamp, support_stamp(20));
    arena_deinit(&arena);
    support_table_take(&fx, support_resume(&fx, &fx.alice, "backup", &second.id, 40));
    assert_false(table_job_is_paused(job("backup"), SUPPORT_WALL_MS));
    support_record_deinit(&first);
    support_record_deinit(&second);
}

static void a_resume_that_comes_before_its_pause_works(void **state)
{
    (void)state;
    support_table_take(&fx, support_define(&fx, &fx.alice, "backup", 1, 1));
    struct support_record pause = support_pause(&fx, &fx.alice, "backup", 1, 10);
    assert_int_equal(support_table_take(&fx, support_resume(&fx, &fx.alice, "backup", &pause.id, 30)), 0);
    assert_int_equal(support_table_add(&fx, &pause), TABLE_SUPERSEDED);
    assert_false(table_job_is_paused(job("backup"), SUPPORT_WALL_MS));
    support_record_deinit(&pause);
}

static void a_resume_of_another_job_lifts_nothing(void **state)
{
    (void)state;
    support_table_take(&fx, support_define(&fx, &fx.alice, "backup", 1, 1));
    support_table_take(&fx, support_define(&fx, &fx.alice, "other", 1, 1));
    struct support_record pause = support_pause(&fx, &fx.alice, "backup", 1, 10);
    support_table_add(&fx, &pause);
    support_table_take(&fx, support_resume(&fx, &fx.alice, "other", &pause.id, 30));
    assert_true(table_job_is_paused(job("backup"), SUPPORT_WALL_MS));
    support_record_deinit(&pause);
}

static void a_pause_before_its_definition_holds_from_the_start(void **state)
{
    (void)state;
    assert_int_equal(support_table_take(&fx, support_pause(&fx, &fx.alice, "backup", 1, 10)),
                     TABLE_SUPERSEDED);
    assert_int_equal(job("backup")->incarnation, 0);
    assert_null(table_next_job(&fx.table, NULL)); // a name with only a pause is not listed as a job
    support_table_take(&fx, support_define(&fx, &fx.alice, "backup", 1, 1));
    assert_true(table_job_is_paused(job("backup"), SUPPORT_WALL_MS));
}

static void timed_pause_ends_by_the_given_clock(void **state)
{
    (void)state;
    support_table_take(&fx, support_define(&fx, &fx.alice, "backup", 1, 1));
    support_table_take(&fx, support_pause_until(&fx, "backup", SUPPORT_WALL_MS + HOUR));
    assert_true(table_job_is_paused(job("backup"), SUPPORT_WALL_MS));
    assert_true(table_job_is_paused(job("backup"), SUPPORT_WALL_MS + HOUR - 1));
    assert_false(table_job_is_paused(job("backup"), SUPPORT_WALL_MS + HOUR));
}

// --- deletes -----------------------------------------------------------------

static void delete_beats_every_edit_of_its_incarnation(void **state)
{
    (void)state;
    support_table_take(&fx, support_define(&fx, &fx.alice, "backup", 1, 1));
    assert_int_equal(support_table_take(&fx, support_delete(&fx, &fx.bob, "backup", 2, 5)), 0);
    assert_int_equal(support_table_take(&fx, support_define(&fx, &fx.alice, "backup", 1, 99)),
                     TABLE_SUPERSEDED);
    assert_int_equal(job("backup")->incarnation, 2);
    assert_null(job("backup")->active);
    assert_null(table_definition(&fx.table, job("backup")));
    assert_int_equal(fx.table.live.count, 1); // only the tombstone is live
}

static void new_incarnation_ignores_old_pauses(void **state)
{
    (void)state;
    support_table_take(&fx, support_define(&fx, &fx.alice, "backup", 1, 1));
    support_table_take(&fx, support_pause(&fx, &fx.alice, "backup", 1, 5));
    support_table_take(&fx, support_delete(&fx, &fx.bob, "backup", 2, 6));
    assert_int_equal(support_table_take(&fx, support_define(&fx, &fx.alice, "backup", 3, 1)), 0);
    assert_int_equal(job("backup")->incarnation, 3);
    assert_false(table_job_is_paused(job("backup"), SUPPORT_WALL_MS));
    // The tombstone stays live, so old records cannot revive the job
    assert_int_equal(fx.table.live.count, 2);
    assert_int_equal(support_table_take(&fx, support_define(&fx, &fx.bob, "backup", 1, 50)),
                     TABLE_SUPERSEDED);
    assert_int_equal(job("backup")->active->incarnation, 3);
}

// --- revocation --------------------------------------------------------------

static void listed_definition_of_revoked_key_stays_but_is_denied(void **state)
{
    (void)state;
    support_table_take(&fx, support_define(&fx, &fx.bob, "backup", 1, 1)); // stamp 101
    support_table_take(&fx, support_define(&fx, &fx.alice, "backup", 1, 2));
    revoke(SUPPORT_ALICE, 5000);
    assert_int_equal(job("backup")->active->version, 2); // the job does not fall back to the previous version
    assert_int_equal(table_job_permission(job("backup")), PERMISSION_REVOKED);
    assert_false(table_job_is_runnable(job("backup")));
    // A new version by another operator makes it runnable
    support_table_take(&fx, support_define(&fx, &fx.bob, "backup", 1, 3));
    assert_true(table_job_is_runnable(job("backup")));
}

static void unlisted_definition_of_revoked_key_is_invalid(void **state)
{
    (void)state;
    support_table_take(&fx, support_define(&fx, &fx.bob, "backup", 1, 1));
    support_table_take(&fx, support_define(&fx, &fx.alice, "backup", 1, 2));
    struct support_record late = support_define(&fx, &fx.alice, "backup", 1, 3);
    revoke(SUPPORT_ALICE, 1); // Alice's definitions have stamps 102 and 103, so neither is kept
    assert_int_equal(job("backup")->active->version, 1);
    assert_true(table_job_is_runnable(job("backup")));
    assert_int_equal(support_table_add(&fx, &late), TABLE_VOID);
    support_record_deinit(&late);
}

static void listed_deletes_and_pauses_survive_revocation(void **state)
{
    (void)state;
    support_table_take(&fx, support_define(&fx, &fx.bob, "gone", 1, 1));
    support_table_take(&fx, support_define(&fx, &fx.bob, "held", 1, 1));
    support_table_take(&fx, support_delete(&fx, &fx.alice, "gone", 2, 50));
    support_table_take(&fx, support_pause(&fx, &fx.alice, "held", 1, 50));
    revoke(SUPPORT_ALICE, 60);
    assert_int_equal(job("gone")->incarnation, 2);
    assert_true(table_job_is_paused(job("held"), SUPPORT_WALL_MS));
}

static void revoked_key_cannot_backdate_deletes_or_pauses(void **state)
{
    (void)state;
    support_table_take(&fx, support_define(&fx, &fx.bob, "backup", 1, 1));
    struct support_record gone = support_delete(&fx, &fx.alice, "backup", 2, 5),
                          held = support_pause(&fx, &fx.alice, "backup", 1, 5),
                          early = support_delete(&fx, &fx.alice, "backup", 2, 6);
    support_table_add(&fx, &early);
    revoke(SUPPORT_ALICE, 5); // invalidates the delete that was already applied
    assert_int_equal(job("backup")->incarnation, 1);
    assert_true(table_job_is_runnable(job("backup")));
    assert_int_equal(support_table_add(&fx, &gone), TABLE_VOID);
    assert_int_equal(support_table_add(&fx, &held), TABLE_VOID);
    assert_int_equal(job("backup")->incarnation, 1);
    assert_false(table_job_is_paused(job("backup"), SUPPORT_WALL_MS));
    support_record_deinit(&gone);
    support_record_deinit(&held);
    support_record_deinit(&early);
}

static void a_resume_that_is_void_lifts_nothing(void **state)
{
    (void)state;
    support_table_take(&fx, support_define(&fx, &fx.bob, "held", 1, 1));
    struct support_record pause = support_pause(&fx, &fx.bob, "held", 1, 50);
    support_table_add(&fx, &pause);
    support_table_take(&fx, support_resume(&fx, &fx.alice, "held", &pause.id, 60));
    assert_false(table_job_is_paused(job("held"), SUPPORT_WALL_MS));
    revoke(SUPPORT_ALICE, 55);
    assert_true(table_job_is_paused(job("held"), SUPPORT_WALL_MS));
    support_record_deinit(&pause);
}

static void a_recreation_that_is_void_leaves_the_job_deleted(void **state)
{
    (void)state;
    support_table_take(&fx, support_define(&fx, &fx.bob, "backup", 1, 1));
    support_table_take(&fx, support_delete(&fx, &fx.bob, "backup", 2, 150));
    support_table_take(&fx, support_define(&fx, &fx.alice, "backup", 3, 1)); // stamp 301
    revoke(SUPPORT_ALICE, 200);
    assert_int_equal(job("backup")->incarnation, 2);
    assert_null(job("backup")->active);
}

// --- run requests ------------------------------------------------------------

static void run_request_is_stored_independently_of_jobs(void **state)
{
    (void)state;
    struct support_record record = support_run_request(&fx, &fx.alice, "backup", 0);
    assert_int_equal(support_table_add(&fx, &record), 0);
    const struct table_run_request *request = table_find_run_request(&fx.table, &record.id);
    assert_int_equal(request->body.action, RUN_REQUEST_RUN);
    assert_string_equal(request->body.name, "backup");
    assert_ptr_equal(table_pop_changed_run_request(&fx.table), request);
    assert_null(table_pop_changed_run_request(&fx.table));
    assert_ptr_equal(table_next_run_request(&fx.table, NULL), request);
    assert_null(table_next_run_request(&fx.table, request));
    revoke(SUPPORT_ALICE, 5);
    assert_true(table_run_request_is_denied(table_find_run_request(&fx.table, &record.id)));
    assert_non_null(table_pop_changed_run_request(&fx.table));
    revoke(SUPPORT_ALICE, -5); // a second revocation that does not list the request
    assert_null(table_next_run_request(&fx.table, NULL));
    assert_int_equal(fx.table.live.count, 0);
    support_record_deinit(&record);
}

static void run_request_is_pruned_a_day_after_its_window(void **state)
{
    (void)state;
    struct support_record record = support_run_request(&fx, &fx.alice, "backup", 0);
    support_table_add(&fx, &record);
    int64_t end_ms = SUPPORT_WALL_MS + 600000 + DAY;
    int64_t hour_ms = end_ms - end_ms % HOUR;
    table_prune(&fx.table, hour_ms);
    assert_non_null(table_find_run_request(&fx.table, &record.id));
    table_prune(&fx.table, hour_ms + HOUR);
    assert_null(table_find_run_request(&fx.table, &record.id));
    struct reconcile_item dropped;
    assert_true(table_pop_dropped(&fx.table, &dropped));
    assert_true(hash_equal(&dropped.id, &record.id.hash));
    assert_int_equal(fx.table.live.count, 0);
    // As if resent by a peer that has not pruned yet
    assert_int_equal(support_table_add(&fx, &record), TABLE_EXPIRED);
    support_record_deinit(&record);
}

static void pruning_forgets_the_superseded_and_changes_nothing_else(void **state)
{
    (void)state;
    support_table_take(&fx, support_define(&fx, &fx.alice, "backup", 1, 1));
    support_table_take(&fx, support_define(&fx, &fx.alice, "backup", 1, 2));
    struct support_record pause = support_pause(&fx, &fx.bob, "backup", 1, 50);
    support_table_add(&fx, &pause);
    support_table_take(&fx, support_resume(&fx, &fx.alice, "backup", &pause.id, 60));
    support_table_take(&fx, support_delete(&fx, &fx.alice, "gone", 2, 60));
    struct hash before = table_digest(&fx.table);
    table_prune(&fx.table, SUPPORT_WALL_MS + 36 * DAY);
    struct hash after = table_digest(&fx.table);
    assert_true(hash_equal(&before, &after));
    assert_int_equal(fx.table.records.count, 3); // definition version 2, the resume and the tombstone
    assert_false(table_job_is_paused(job("backup"), SUPPORT_WALL_MS));
    support_record_deinit(&pause);
}

static void a_large_table_is_pruned_in_pieces(void **state)
{
    (void)state;
    char name[NAME_SIZE];
    for (size_t i = 0; i <= TABLE_PRUNE_COUNT; i++) {
        snprintf(name, sizeof name, "job-%zu", i);
        support_table_take(&fx, support_pause_until(&fx, name, SUPPORT_WALL_MS + HOUR));
    }
    table_prune(&fx.table, SUPPORT_WALL_MS + 2 * DAY);
    assert_int_equal(fx.table.records.count, 1);
    assert_non_null(fx.table.pruning);
    table_prune(&fx.table, SUPPORT_WALL_MS + 2 * DAY);
    assert_int_equal(fx.table.records.count, 0);
    assert_null(fx.table.pruning);
}

static void timed_pause_is_pruned_a_day_after_its_end(void **state)
{
    (void)state;
    support_table_take(&fx, support_define(&fx, &fx.alice, "backup", 1, 1));
    support_table_take(&fx, support_pause_until(&fx, "backup", SUPPORT_WALL_MS + HOUR));
    support_table_take(&fx, support_pause_until(&fx, "nothing", SUPPORT_WALL_MS + HOUR));
    assert_non_null(job("nothing"));
    while (table_pop_changed_job(&fx.table))
        ;
    assert_int_equal(table_live(&fx.table).count, 2);
    table_prune(&fx.table, SUPPORT_WALL_MS + 2 * DAY);
    assert_int_equal(job("backup")->open_pause_count, 0);
    assert_int_equal(table_live(&fx.table).count, 1);
    assert_ptr_equal(table_pop_changed_job(&fx.table), job("backup"));
    assert_null(job("nothing")); // a job without records is removed
}

// --- checks on submission ----------------------------------------------------

static int submit(struct support_record record)
{
    struct record_id id;
    int outcome = table_submit(&fx.table, &fx.trust.log, buffer_view(&record.envelope), SUPPORT_WALL_MS, &id);
    support_record_deinit(&record);
    return outcome;
}

static void pausing_an_unknown_job_is_refused(void **state)
{
    (void)state;
    assert_int_equal(submit(support_pause(&fx, &fx.alice, "backup", 1, 10)), TABLE_NO_JOB);
    assert_null(job("backup"));
    assert_int_equal(submit(support_delete(&fx, &fx.alice, "backup", 4, 10)), 0);
    assert_int_equal(submit(support_delete(&fx, &fx.alice, "backup", 2, 10)), TABLE_NO_JOB);
}

static void stale_edit_is_rejected(void **state)
{
    (void)state;
    assert_int_equal(submit(support_define(&fx, &fx.alice, "backup", 1, 1)), 0);
    assert_int_equal(submit(support_define(&fx, &fx.bob, "backup", 1, 1)), TABLE_STALE);
    assert_int_equal(submit(support_define(&fx, &fx.bob, "backup", 3, 1)), TABLE_STALE);
    assert_int_equal(submit(support_define(&fx, &fx.bob, "backup", 1, 2)), 0);
    assert_int_equal(submit(support_delete(&fx, &fx.bob, "backup", INT64_MAX - 1, 5)), TABLE_STALE);
    assert_int_equal(submit(support_delete(&fx, &fx.bob, "backup", 2, 5)), 0);
    assert_int_equal(submit(support_define(&fx, &fx.alice, "backup", 1, 3)), TABLE_STALE);
    assert_int_equal(submit(support_define(&fx, &fx.alice, "backup", 3, 1)), 0);
}

static void a_stamp_from_the_future_is_refused(void **state)
{
    (void)state;
    submit(support_define(&fx, &fx.alice, "backup", 1, 1));
    assert_int_equal(submit(support_pause(&fx, &fx.alice, "backup", 1, 60001)), TABLE_AHEAD);
    assert_int_equal(submit(support_pause(&fx, &fx.alice, "backup", 1, 59999)), 0);
}

static void the_seventeenth_open_pause_is_refused_but_merged(void **state)
{
    (void)state;
    submit(support_define(&fx, &fx.alice, "backup", 1, 1));
    for (int i = 0; i < LIMIT_OPEN_PAUSE_COUNT_MAX; i++)
        assert_int_equal(submit(support_pause(&fx, &fx.alice, "backup", 1, i)), 0);
    struct support_record one_more = support_pause(&fx, &fx.alice, "backup", 1, 100);
    struct record_id id;
    assert_int_equal(
        table_submit(&fx.table, &fx.trust.log, buffer_view(&one_more.envelope), SUPPORT_WALL_MS, &id),
        TABLE_TOO_MANY_PAUSES);
    assert_int_equal(support_table_add(&fx, &one_more), 0);
    support_record_deinit(&one_more);
}

// --- change tracking, iteration and restore ----------------------------------

static void changes_are_reported_once_per_job(void **state)
{
    (void)state;
    support_table_take(&fx, support_define(&fx, &fx.alice, "b", 1, 1));
    support_table_take(&fx, support_define(&fx, &fx.alice, "a", 1, 1));
    support_table_take(&fx, support_pause(&fx, &fx.alice, "b", 1, 10));
    assert_ptr_equal(table_pop_changed_job(&fx.table), job("b"));
    assert_ptr_equal(table_pop_changed_job(&fx.table), job("a"));
    assert_null(table_pop_changed_job(&fx.table));
    support_table_take(&fx, support_define(&fx, &fx.alice, "b", 1, 1)); // already known, so not a change
    assert_null(table_pop_changed_job(&fx.table));
    revoke(SUPPORT_ALICE, 5000); // both jobs become denied
    assert_non_null(table_pop_changed_job(&fx.table));
    assert_non_null(table_pop_changed_job(&fx.table));
    assert_null(table_pop_changed_job(&fx.table));
}

// Regression (seed 1220003232): the superseded schedule had due times, whose outcomes must still be recorded.
static void a_definition_that_comes_after_its_successor_is_a_change(void **state)
{
    (void)state;
    support_table_take(&fx, support_define(&fx, &fx.alice, "backup", 1, 3));
    assert_non_null(table_pop_changed_job(&fx.table));
    assert_int_equal(support_table_take(&fx, support_define(&fx, &fx.alice, "backup", 1, 1)),
                     TABLE_SUPERSEDED);
    assert_ptr_equal(table_pop_changed_job(&fx.table), job("backup"));
}

static void only_recently_used_definitions_stay_cached(void **state)
{
    enum { COUNT = TABLE_JOB_DECODED_COUNT_MAX + 10 };
    (void)state;
    for (int round = 0; round < 2; round++)
        for (int i = 0; i < COUNT; i++) {
            char name[16];
            snprintf(name, sizeof name, "job-%d", i);
            if (round == 0)
                support_table_take(&fx, support_define(&fx, &fx.alice, name, 1, (uint64_t)i + 1));
            const struct definition *definition = table_definition(&fx.table, job(name));
            assert_string_equal(definition->name, name);
            assert_ptr_equal(table_definition(&fx.table, job(name)), definition);
        }
    assert_int_equal(fx.table.decoded->count, COUNT); // no lookup has freed the result of another
    table_job_cache_rewind(fx.table.decoded, COUNT - 2);
    assert_int_equal(fx.table.decoded->count, COUNT - 2);
    assert_non_null(job("job-0")->decoded);
    table_job_cache_trim(fx.table.decoded);
    assert_int_equal(fx.table.decoded->count, TABLE_JOB_DECODED_COUNT_MAX);
    assert_null(job("job-0")->decoded);
    assert_non_null(job("job-20")->decoded);
    support_table_take(&fx, support_delete(&fx, &fx.bob, "job-20", 2, 1000));
    assert_int_equal(fx.table.decoded->count, TABLE_JOB_DECODED_COUNT_MAX - 1);
    table_job_cache_expire(fx.table.decoded);
    assert_non_null(job("job-21")->decoded);
    table_job_cache_trim(fx.table.decoded);
    assert_int_equal(fx.table.decoded->count, 0);
}

static void jobs_are_walked_in_name_order(void **state)
{
    (void)state;
    const char *const names[] = {"m", "z", "a", "k"};
    for (size_t i = 0; i < COUNT_OF(names); i++)
        support_table_take(&fx, support_define(&fx, &fx.alice, names[i], 1, 1));
    char walked[8] = "";
    struct table_job *next = NULL;
    while ((next = table_next_job(&fx.table, next)))
        strcat(walked, table_job_get_key(next).name);
    assert_string_equal(walked, "akmz");
}

static void a_restored_table_is_the_same_table(void **state)
{
    (void)state;
    struct support_record pause = support_pause(&fx, &fx.bob, "backup", 1, 50);
    support_table_take(&fx, support_define(&fx, &fx.alice, "backup", 1, 1));
    support_table_take(&fx, support_define(&fx, &fx.bob, "backup", 1, 1));
    support_table_add(&fx, &pause);
    support_table_take(&fx, support_run_request(&fx, &fx.alice, "backup", 0));
    support_table_take(&fx, support_delete(&fx, &fx.alice, "gone", 2, 5));
    struct table other;
    table_init(&other);
    const struct tree_node *node = tree_find_first(&fx.table.records);
    for (; node;
         node = tree_find_after(&fx.table.records, &((const struct table_record *)(const void *)node)->id)) {
        const struct table_record *record = (const struct table_record *)(const void *)node;
        assert_int_equal(table_restore(&other, &fx.trust.log, table_record_bytes(record)), 0);
        assert_int_equal(table_restore(&other, &fx.trust.log, table_record_bytes(record)), TABLE_KNOWN);
    }
    struct hash mine = table_digest(&fx.table), theirs = table_digest(&other);
    assert_true(hash_equal(&mine, &theirs));
    table_deinit(&other);
    support_record_deinit(&pause);
}

static void the_fingerprint_is_that_of_the_live_list(void **state)
{
    (void)state;
    char name[NAME_SIZE];
    for (int i = 0; i < 60; i++) {
        snprintf(name, sizeof name, "job-%d", i % 20);
        support_table_take(&fx,
                           support_define(&fx, i % 2 ? &fx.alice : &fx.bob, name, 1, (uint64_t)(1 + i % 3)));
        if (i % 5 == 0)
            support_table_take(&fx, support_delete(&fx, &fx.alice, name, 2, i));
        struct reconcile_view view = table_live(&fx.table);
        struct fingerprint sum = {0};
        for (size_t k = 0; k < view.count; k++) {
            fingerprint_add(&sum, &view.items[k].id);
            assert_true(k == 0 || reconcile_item_compare(&view.items[k - 1], &view.items[k]) < 0);
        }
        struct hash expected = fingerprint_hash(&sum), actual = table_fingerprint(&fx.table);
        assert_true(hash_equal(&expected, &actual));
    }
}

static void corrupt_records_are_rejected(void **state)
{
    (void)state;
    struct support_record record = support_define(&fx, &fx.alice, "backup", 1, 1);
    struct record_id id;
    for (size_t size = 0; size < record.envelope.size; size++)
        assert_int_equal(table_add(&fx.table, &fx.trust.log, bytes_of(record.envelope.data, size), &id),
                         TABLE_MALFORMED);
    for (size_t bit = 0; bit < 8 * record.envelope.size; bit += 7) {
        record.envelope.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        assert_true(table_add(&fx.table, &fx.trust.log, buffer_view(&record.envelope), &id) >
                    TABLE_SUPERSEDED);
        record.envelope.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    struct buffer entry = {0};
    support_trust_entry(&fx.trust, support_revoke(SUPPORT_NODE, 1), &entry);
    assert_int_equal(table_add(&fx.table, &fx.trust.log, buffer_view(&entry), &id), TABLE_WRONG_KIND);
    assert_int_equal(fx.table.records.count, 0);
    buffer_deinit(&entry);
    support_record_deinit(&record);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_definition_makes_a_job),
        TEST(duplicate_is_known_and_bad_signature_is_rejected),
        TEST(only_operators_may_define_jobs),
        TEST(an_operator_stays_within_its_scope),
        TEST(the_user_of_a_definition_is_part_of_the_scope),
        TEST(a_record_under_a_newer_log_waits_for_the_log),
        TEST(the_higher_version_is_active_whatever_comes_first),
        TEST(only_a_few_superseded_definitions_are_kept),
        TEST(a_pause_holds_until_a_resume_names_it),
        TEST(a_resume_that_comes_before_its_pause_works),
        TEST(a_resume_of_another_job_lifts_nothing),
        TEST(a_pause_before_its_definition_holds_from_the_start),
        TEST(timed_pause_ends_by_the_given_clock),
        TEST(delete_beats_every_edit_of_its_incarnation),
        TEST(new_incarnation_ignores_old_pauses),
        TEST(listed_definition_of_revoked_key_stays_but_is_denied),
        TEST(unlisted_definition_of_revoked_key_is_invalid),
        TEST(listed_deletes_and_pauses_survive_revocation),
        TEST(revoked_key_cannot_backdate_deletes_or_pauses),
        TEST(a_resume_that_is_void_lifts_nothing),
        TEST(a_recreation_that_is_void_leaves_the_job_deleted),
        TEST(run_request_is_stored_independently_of_jobs),
        TEST(run_request_is_pruned_a_day_after_its_window),
        TEST(pruning_forgets_the_superseded_and_changes_nothing_else),
        TEST(a_large_table_is_pruned_in_pieces),
        TEST(timed_pause_is_pruned_a_day_after_its_end),
        TEST(pausing_an_unknown_job_is_refused),
        TEST(stale_edit_is_rejected),
        TEST(a_stamp_from_the_future_is_refused),
        TEST(the_seventeenth_open_pause_is_refused_but_merged),
        TEST(changes_are_reported_once_per_job),
        TEST(a_definition_that_comes_after_its_successor_is_a_change),
        TEST(only_recently_used_definitions_stay_cached),
        TEST(jobs_are_walked_in_name_order),
        TEST(a_restored_table_is_the_same_table),
        TEST(the_fingerprint_is_that_of_the_live_list),
        TEST(corrupt_records_are_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
