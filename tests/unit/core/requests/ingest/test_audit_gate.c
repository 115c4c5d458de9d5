// test_audit_gate.c - tests what a peer's audit log takes from a worker's runs, and from which peers it
// pulls.
#include "node/core/requests/ingest/audit_gate.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct support_core *const core = &support_core_fixture;

static bool is_logged(struct ledger_occurrence run, const struct support_record *record)
{
    support_core_drain(core);
    audit_gate_on_cause(&core->self, &run, buffer_view(&record->envelope));
    return support_core_next(core, EFFECT_STORE) != NULL;
}

static void a_request_is_logged_only_with_a_run_that_it_has_caused(void **state)
{
    (void)state;
    CLEANUP(support_record_deinit)
    struct support_record request = support_run_request(&core->keys, &core->keys.alice, "backup", 1);
    assert_false(is_logged((struct ledger_occurrence){.job = "main/backup", .cause = {{1}}}, &request));
    assert_false(
        is_logged((struct ledger_occurrence){.job = "main/other", .cause = request.id.hash}, &request));
    assert_true(
        is_logged((struct ledger_occurrence){.job = "main/backup", .cause = request.id.hash}, &request));
}

static void a_request_is_logged_although_its_key_was_narrowed_since(void **state)
{
    (void)state;
    CLEANUP(support_record_deinit)
    struct support_record request = support_run_request(&core->keys, &core->keys.alice, "backup", 1);
    struct scope other = support_scope_all();
    other.namespaces = (const char *const[]){"lab"};
    CLEANUP(buffer_deinit) struct buffer narrowing = {0};
    uint64_t needed;
    support_trust_entry(&core->keys.trust, support_operator(SUPPORT_ALICE, &other), &narrowing);
    assert_int_equal(authority_log_add(&core->self.authority, buffer_view(&narrowing), &needed), 0);
    assert_true(
        is_logged((struct ledger_occurrence){.job = "main/backup", .cause = request.id.hash}, &request));
}

static bool is_upload_logged(const struct support_record *record)
{
    support_core_drain(core);
    assert_true(audit_gate_on_upload(&core->self, buffer_view(&record->envelope)));
    const struct effect *effect = support_core_next(core, EFFECT_STORE);
    assert_true(!effect || effect->is.write.is_foreign); // so it moves no entry that the log has
    return effect != NULL;
}

static void a_stolen_worker_uploads_no_forgery_no_definition_and_nothing_out_of_scope(void **state)
{
    (void)state;
    CLEANUP(support_record_deinit)
    struct support_record request = support_run_request(&core->keys, &core->keys.alice, "backup", 1),
                          job = support_define(&core->keys, &core->keys.alice, "backup", 1, 1);
    assert_true(is_upload_logged(&request));
    assert_false(is_upload_logged(&job));
    request.envelope.data[ENVELOPE_SIGNATURE_OFFSET] ^= 1;
    assert_false(is_upload_logged(&request));

    struct scope other = support_scope_all();
    other.namespaces = (const char *const[]){"lab"};
    CLEANUP(buffer_deinit) struct buffer narrowing = {0};
    uint64_t needed;
    support_trust_entry(&core->keys.trust, support_operator(SUPPORT_ALICE, &other), &narrowing);
    CLEANUP(support_record_deinit)
    struct support_record later = support_run_request(&core->keys, &core->keys.alice, "backup", 2);
    assert_false(audit_gate_on_upload(&core->self, buffer_view(&later.envelope))); // its grant is unknown
    assert_int_equal(authority_log_add(&core->self.authority, buffer_view(&narrowing), &needed), 0);
    assert_false(is_upload_logged(&later));
}

static size_t count_pulls(void)
{
    struct audit_log *log = &core->ledger.audit;
    log->pull_count = 0;
    audit_log_on_request(log, 1, &(struct control_request){.job = ""});
    return log->pull_count;
}

static void history_asks_all_peers_once_one_has_returned(void **state)
{
    (void)state;
    core->ledger.audit.net = &core->net;
    core->ledger.audit.is_kept = true;
    for (uint8_t i = 1; i <= 5; i++) {
        (void)support_core_add_peer(core, SUPPORT_NODE + i, NULL);
        (void)support_core_alive(core, SUPPORT_NODE + i,
                                 (struct member_alive){.incarnation = 2, .features = features_of_build()});
    }
    assert_int_equal(count_pulls(), 5);
    assert_int_equal(count_pulls(), 3);
    core->fleet.contacts.return_count++;
    assert_int_equal(count_pulls(), 5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(a_request_is_logged_only_with_a_run_that_it_has_caused),
        SUPPORT_CORE_TEST(a_request_is_logged_although_its_key_was_narrowed_since),
        SUPPORT_CORE_TEST(a_stolen_worker_uploads_no_forgery_no_definition_and_nothing_out_of_scope),
        SUPPORT_CORE_TEST(history_asks_all_peers_once_one_has_returned),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
