// test_run_counter.c - tests where the count of a job's runs continues after a page.
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/requests/api/run_counter.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { RUN_COUNT = 12, PERIOD_MS = 60000 };

static struct support_core *const core = &support_core_fixture;

// Delivers a page with fewer runs than were requested. Returns true if older runs are queried next.
static bool asks_for_more(size_t task_count)
{
    static const char NAME[] = "main/backup";
    static const struct definition_trigger EVERY = {
        .kind = DEFINITION_EVERY, .period_ms = PERIOD_MS, .anchor_ms = SUPPORT_WALL_MS};
    struct definition definition = support_definition("backup");
    definition.triggers = &EVERY;
    definition.version = definition.schedule_version = 2;
    struct job *job = support_core_job(core, &definition);
    struct event_row row = {.kind = EVENT_ROW_CLAIM,
                            .signer = core->self.id,
                            .is.claim = support_core_claim(core, job, SUPPORT_WALL_MS, &core->self.id)};
    row.is.claim.occurrence.schedule_version--;
    support_core_advance(core, (RUN_COUNT + 1LL) * PERIOD_MS);
    struct answer *answer = run_counter_start(&core->api, &core->self.id,
                                              &(struct message_query){.jobs = bytes_of(NAME, sizeof NAME)});
    run_counter_on_rows(&core->api, answer);
    run_counter_continue(&core->api, answer, NULL);
    history_seek_merge(&answer->seek, (struct bytes){0}); // allows no jump
    run_counter_on_rows(&core->api, answer);
    run_counter_continue(&core->api, answer, NULL);
    for (size_t run = 0; run < RUN_COUNT; run++) {
        row.is.claim.occurrence.due_ms += PERIOD_MS;
        for (size_t task = 1; task <= task_count; task++) {
            bytes_store(task, row.is.claim.occurrence.target.b, 2);
            run_counter_on_record(answer, &row);
            history_row(&answer->history, &row, &row.signer);
        }
    }
    run_counter_on_rows(&core->api, answer);
    return answer->at_ms > SUPPORT_WALL_MS;
}

static void short_page_is_the_last(void **state)
{
    (void)state;
    assert_false(asks_for_more(3));
}

// The job ran on every node of a large fleet before it was edited.
static void page_with_many_tasks_may_have_ended_early(void **state)
{
    (void)state;
    assert_true(asks_for_more(400));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(short_page_is_the_last),
        SUPPORT_CORE_TEST(page_with_many_tasks_may_have_ended_early),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
