// test_event_log.c - tests the event log behind `why`: entries about an occurrence, a job or the node, and
// their order.
#include "node/core/jobs/job/event_log.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static struct support_core *const core = &support_core_fixture;

static struct event_log_entry next(void)
{
    const struct effect *effect = support_core_next(core, EFFECT_STORE);
    assert_non_null(effect);
    assert_int_equal(effect->is.write.kind, EFFECT_WRITE_EVENT_LOG);
    // Entries may be dropped when the disk is full
    assert_int_equal(effect->is.write.class, EFFECT_WRITE_MAY);
    return effect->is.write.log_entry;
}

static void entry_names_its_job_and_occurrence(void **state)
{
    (void)state;
    const struct definition definition = support_definition("backup");
    struct job *job = support_core_job(core, &definition);
    const struct attempts_key key = schedule_key(&core->schedule, job, &job->triggers[0], SUPPORT_WALL_MS);
    const struct occurrence_id occurrence = jobs_occurrence_id(job, &key);
    support_core_drain(core);
    event_log_add(&core->self, job, &key, REASON_LOG_CLAIMED, 2);
    event_log_add(&core->self, job, NULL, REASON_LOG_ADOPTED);
    event_log_add(&core->self, NULL, &key, REASON_LOG_DRAINED);
    struct event_log_entry entry = next();
    assert_int_equal(reason_code(entry.what), REASON_LOG_CLAIMED);
    assert_int_equal(reason_number(entry.what, "attempt"), 2);
    assert_string_equal(entry.job, "main/backup");
    assert_true(hash_equal(&entry.occurrence, &occurrence.hash));
    entry = next();
    assert_string_equal(entry.job, "main/backup");
    assert_true(hash_is_zero(&entry.occurrence));
    entry = next();
    assert_string_equal(entry.job, "");
    assert_true(hash_is_zero(&entry.occurrence)); // an entry without a job has no occurrence either
}

static void simultaneous_entries_keep_their_order(void **state)
{
    (void)state;
    event_log_add(&core->self, NULL, NULL, REASON_LOG_DRAINED);
    event_log_add(&core->self, NULL, NULL, REASON_LOG_UNDRAINED);
    const uint64_t first = next().stamp;
    assert_true(next().stamp > first);
}

static void long_entry_is_truncated(void **state)
{
    (void)state;
    char path[2 * LIMIT_TEXT_SIZE_MAX] = "";
    memset(path, 'x', sizeof path - 1);
    event_log_add(&core->self, NULL, NULL, REASON_LOG_FILE_CHANGED, path);
    assert_int_equal(strlen(reason_string(next().what, "path").text), REASON_ARGUMENT_SIZE - 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(entry_names_its_job_and_occurrence),
        SUPPORT_CORE_TEST(simultaneous_entries_keep_their_order),
        SUPPORT_CORE_TEST(long_entry_is_truncated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
