// test_cause.c - what no calendar made due: named alike by all, known once, judged and told.
#include "node/core/calendar/zone.h"
#include "node/core/cause/boot.h"
#include "node/core/cause/cause.h"
#include "node/core/ledger/occurrence.h"
#include "proto/reason.h"
#include "tests/unit/support_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define HOUR_MS (3600 * 1000LL)

static struct support_room *const room = &support_room_fixture;
static const uint8_t this_boot[BOOT_ID_SIZE] = {1}, next_boot[BOOT_ID_SIZE] = {2};

// --- a boot ---

static void a_boot_is_one_cause_on_one_machine(void **state)
{
    (void)state;
    const struct node_id here = {{1}}, there = {{2}};
    const struct hash cause = boot_cause(this_boot, &here), again = boot_cause(this_boot, &here);
    const struct hash later = boot_cause(next_boot, &here), elsewhere = boot_cause(this_boot, &there);
    assert_true(hash_equal(&cause, &again));
    assert_false(hash_equal(&cause, &later));
    assert_false(hash_equal(&cause, &elsewhere));
}

static void who_reads_the_clocks_a_moment_later_finds_the_same_boot(void **state)
{
    (void)state;
    const uint64_t up_ns = 90 * 1000000000ULL;
    const int64_t due_ms = boot_due_ms(SUPPORT_WALL_MS, up_ns, 5000);
    assert_int_equal(due_ms, SUPPORT_WALL_MS - 90000 + 5000);
    assert_int_equal(boot_due_ms(SUPPORT_WALL_MS + 300, up_ns, 5000), due_ms);
    assert_int_equal(boot_due_ms(SUPPORT_WALL_MS - 300, up_ns, 5000), due_ms);
    assert_int_equal(boot_due_ms(1000, up_ns, 5000), 5000); // a clock that began in 1970
}

// --- an occurrence ---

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
    return support_room_job(room, &definition);
}

static void each_kind_of_trigger_has_its_own_word(void **state)
{
    (void)state;
    static const struct {
        enum definition_trigger_kind kind;
        enum frame_cause cause;
        const char *begins;
    } kinds[] = {{DEFINITION_BOOT, FRAME_BOOT, "boot"},
                 {DEFINITION_FILE, FRAME_FILE, "a file"},
                 {DEFINITION_EVENT, FRAME_EVENT, "an event"},
                 {DEFINITION_MEMBER, FRAME_MEMBER, "a membership change"},
                 {DEFINITION_AFTER, FRAME_UPSTREAM, "after "}};
    const struct hash cause = {{1}};
    for (size_t i = 0; i < COUNT_OF(kinds); i++) {
        struct reason_text text;
        support_room_deinit(room);
        support_room_init(room);
        struct job *job = job_on(kinds[i].kind);
        const struct known_key key = cause_key(&room->causes, job, 0, &cause);
        assert_int_equal(cause_kind(&room->causes, job, 0), kinds[i].cause);
        text = reason_text(cause_explain(&room->causes, job, &key).packed);
        assert_memory_equal(text.text, kinds[i].begins, strlen(kinds[i].begins));
    }
}

static void claim(struct job *job, uint8_t cause, int64_t at_ms)
{
    const struct known_key key = cause_key(&room->causes, job, 0, &(struct hash){{cause}});
    struct ledger_claim made = schedule_claim_of(&room->schedule, job, &key, 1);
    made.at_ms = at_ms;
    known_claim(&job->known, &made);
}

static void what_was_claimed_is_known_by_its_cause_and_counted_for_an_hour(void **state)
{
    (void)state;
    struct job *job = job_on(DEFINITION_FILE);
    claim(job, 1, room->self.wall_ms);
    claim(job, 2, room->self.wall_ms + HOUR_MS);
    assert_true(cause_is_known(&room->causes, job, 0, &(struct hash){{1}}));
    assert_false(cause_is_known(&room->causes, job, 0, &(struct hash){{3}}));
    assert_int_equal(cause_count_lately(&room->causes, job, 0), 2);
    support_room_pass(room, CAUSE_HOUR_MS);
    assert_int_equal(cause_count_lately(&room->causes, job, 0), 1);
    assert_int_equal(cause_count_lately(&room->causes, job, 1), 0);
    job->spec.schedule_version++; // what belonged to the schedule before counts for this one no more
    assert_int_equal(cause_count_lately(&room->causes, job, 0), 0);
}

static void what_nobody_remembers_is_not_described(void **state)
{
    (void)state;
    const struct hash gone = {{1}};
    struct frame_start start;
    struct job *job = job_on(DEFINITION_EVENT);
    struct known_key key = cause_key(&room->causes, job, 0, &gone);
    assert_false(cause_describe(&room->causes, job, &key, &start));
    support_room_deinit(room);
    support_room_init(room);
    job = job_on(DEFINITION_FILE); // the runner alone knows what it was
    key = cause_key(&room->causes, job, 0, &gone);
    assert_true(cause_describe(&room->causes, job, &key, &start));
}

// --- when jobs look ---

static void of_several_times_to_look_the_first_counts(void **state)
{
    (void)state;
    assert_true(causes_deadline_ms(&room->causes) == UINT64_MAX);
    causes_look_at(&room->causes, 500);
    causes_look_at(&room->causes, 900);
    assert_int_equal(causes_deadline_ms(&room->causes), 500);
    causes_look_at(&room->causes, 300);
    assert_int_equal(causes_deadline_ms(&room->causes), 300);
}

static void a_boot_that_the_disk_kept_badly_was_not_seen_to(void **state)
{
    (void)state;
    const uint8_t *done = room->causes.happenings.boot_done;
    causes_load(&room->causes, bytes_of(this_boot, sizeof this_boot - 1));
    assert_int_equal(done[0], 0);
    causes_load(&room->causes, bytes_of(this_boot, sizeof this_boot));
    assert_memory_equal(done, this_boot, sizeof this_boot);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_boot_is_one_cause_on_one_machine),
        cmocka_unit_test(who_reads_the_clocks_a_moment_later_finds_the_same_boot),
        SUPPORT_ROOM_TEST(each_kind_of_trigger_has_its_own_word),
        SUPPORT_ROOM_TEST(what_was_claimed_is_known_by_its_cause_and_counted_for_an_hour),
        SUPPORT_ROOM_TEST(what_nobody_remembers_is_not_described),
        SUPPORT_ROOM_TEST(of_several_times_to_look_the_first_counts),
        SUPPORT_ROOM_TEST(a_boot_that_the_disk_kept_badly_was_not_seen_to),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
