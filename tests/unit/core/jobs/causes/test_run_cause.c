// test_run_cause.c - tests the causes of non-calendar runs: their fleet-wide ids, deduplication and
// descriptions.
#include "node/calendar/time_zone_tzif.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/ledger/boot_cause.h"
#include "node/ledger/occurrence_id.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define HOUR_MS (3600 * 1000LL)

static struct support_core *const core = &support_core_fixture;
static const uint8_t this_boot[BOOT_ID_SIZE] = {1}, next_boot[BOOT_ID_SIZE] = {2};

// --- boot triggers ---

static void boot_cause_is_unique_per_boot_and_node(void **state)
{
    (void)state;
    const struct node_id here = {{1}}, there = {{2}};
    const struct hash cause = boot_cause(this_boot, &here), again = boot_cause(this_boot, &here);
    const struct hash later = boot_cause(next_boot, &here), elsewhere = boot_cause(this_boot, &there);
    assert_true(hash_equal(&cause, &again));
    assert_false(hash_equal(&cause, &later));
    assert_false(hash_equal(&cause, &elsewhere));
}

static void boot_due_time_tolerates_clock_jitter(void **state)
{
    (void)state;
    const uint64_t up_ns = 90 * 1000000000ULL;
    const int64_t due_ms = boot_due_ms(SUPPORT_WALL_MS, up_ns, 5000);
    assert_int_equal(due_ms, SUPPORT_WALL_MS - 90000 + 5000);
    assert_int_equal(boot_due_ms(SUPPORT_WALL_MS + 300, up_ns, 5000), due_ms);
    assert_int_equal(boot_due_ms(SUPPORT_WALL_MS - 300, up_ns, 5000), due_ms);
    assert_int_equal(boot_due_ms(1000, up_ns, 5000), 5000); // the boot time is clamped to 1970
}

// --- occurrences ---

static struct job *job_on(enum definition_trigger_kind kind)
{
    static struct definition_trigger trigger;
    static const char *const names[] = {"main/a"};
    struct definition definition = support_definition("backup");
    trigger = (struct definition_trigger){.kind = kind,
                                          .name = kind == DEFINITION_EVENT ? "main/deploy" : NULL,
                                          .changes = kind == DEFINITION_MEMBER || kind == DEFINITION_FILE,
                                          .path = kind == DEFINITION_FILE ? "/tmp/x" : NULL,
                                          .jobs = kind == DEFINITION_AFTER ? names : NULL,
                                          .job_count = kind == DEFINITION_AFTER};
    definition.triggers = &trigger;
    return support_core_job(core, &definition);
}

static void each_trigger_kind_has_its_own_description(void **state)
{
    (void)state;
    static const struct {
        enum definition_trigger_kind kind;
        enum frame_cause cause;
        const char *prefix;
    } kinds[] = {{DEFINITION_BOOT, FRAME_BOOT, "boot"},
                 {DEFINITION_FILE, FRAME_FILE, "a file"},
                 {DEFINITION_EVENT, FRAME_EVENT, "an event"},
                 {DEFINITION_MEMBER, FRAME_MEMBER, "a membership change"},
                 {DEFINITION_AFTER, FRAME_UPSTREAM, "after "}};
    const struct hash cause = {{1}};
    for (size_t i = 0; i < COUNT_OF(kinds); i++) {
        struct reason_text text;
        support_core_deinit(core);
        support_core_init(core);
        struct job *job = job_on(kinds[i].kind);
        const struct attempts_key key = cause_key(&core->sources, job, 0, &cause);
        assert_int_equal(cause_kind(&core->sources, job,
                                    &(struct attempts_key){.schedule_version = job->spec.schedule_version}),
                         kinds[i].cause);
        text = reason_text(cause_explain(&core->sources, job, &key).packed);
        assert_memory_equal(text.text, kinds[i].prefix, strlen(kinds[i].prefix));
    }
}

static void claim(struct job *job, uint8_t cause, int64_t at_ms)
{
    const struct attempts_key key = cause_key(&core->sources, job, 0, &(struct hash){{cause}});
    struct ledger_claim made = schedule_claim_of(&core->schedule, job, &key, 1);
    made.at_ms = at_ms;
    attempts_claim(&job->attempts, &made);
}

static void claimed_causes_are_known_and_counted_per_hour(void **state)
{
    (void)state;
    struct job *job = job_on(DEFINITION_FILE);
    claim(job, 1, core->self.wall_ms);
    claim(job, 2, core->self.wall_ms + HOUR_MS);
    assert_true(cause_is_known(&core->sources, job, 0, &(struct hash){{1}}));
    assert_false(cause_is_known(&core->sources, job, 0, &(struct hash){{3}}));
    assert_int_equal(cause_count_since(job, 0, core->self.wall_ms - CAUSE_HOUR_MS), 2);
    support_core_advance(core, CAUSE_HOUR_MS);
    assert_int_equal(cause_count_since(job, 0, core->self.wall_ms - CAUSE_HOUR_MS), 1);
    assert_int_equal(cause_count_since(job, 1, core->self.wall_ms - CAUSE_HOUR_MS), 0);
    FORCE(job->triggers[0].schedule_version)++; // claims of a replaced trigger no longer count
    assert_int_equal(cause_count_since(job, 0, core->self.wall_ms - CAUSE_HOUR_MS), 0);
}

static void unknown_event_cannot_be_described(void **state)
{
    (void)state;
    const struct hash gone = {{1}};
    struct frame_start start;
    struct job *job = job_on(DEFINITION_EVENT);
    struct attempts_key key = cause_key(&core->sources, job, 0, &gone);
    assert_false(cause_describe(&core->sources, job, &key, &start));
    support_core_deinit(core);
    support_core_init(core);
    job = job_on(DEFINITION_FILE); // only the runner knows the details of a file change
    key = cause_key(&core->sources, job, 0, &gone);
    assert_true(cause_describe(&core->sources, job, &key, &start));
}

// --- wake-ups and stored state ---

static void truncated_stored_boot_id_is_ignored(void **state)
{
    (void)state;
    const uint8_t *done = core->sources.check.boot_done;
    sources_load(&core->sources, bytes_of(this_boot, sizeof this_boot - 1));
    assert_int_equal(done[0], 0);
    sources_load(&core->sources, bytes_of(this_boot, sizeof this_boot));
    assert_memory_equal(done, this_boot, sizeof this_boot);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(boot_cause_is_unique_per_boot_and_node),
        cmocka_unit_test(boot_due_time_tolerates_clock_jitter),
        SUPPORT_CORE_TEST(each_trigger_kind_has_its_own_description),
        SUPPORT_CORE_TEST(claimed_causes_are_known_and_counted_per_hour),
        SUPPORT_CORE_TEST(unknown_event_cannot_be_described),
        SUPPORT_CORE_TEST(truncated_stored_boot_id_is_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
