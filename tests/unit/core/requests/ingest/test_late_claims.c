// test_late_claims.c - tests what is read from disk after claims have arrived late.
#include "node/core/event.h"
#include "node/core/requests/ingest/late_claims.h"
#include "tests/unit/support/support_core.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct support_core *const core = &support_core_fixture;

// The attempt table is sorted by due time, so the rows of such backfills alternate.
static void overlapping_backfills_are_each_read_once(void **state)
{
    (void)state;
    const struct definition definition = support_definition("backup");
    struct job *job = support_core_job(core, &definition);
    struct event_row row = {.kind = EVENT_ROW_CLAIM,
                            .is.claim = support_core_claim(core, job, SUPPORT_WALL_MS, &core->self.id)};
    row.is.claim.epoch.number++;
    for (uint8_t i = 0; i < 20; i++) {
        row.is.claim.occurrence.due_ms = SUPPORT_WALL_MS - 60000 * (1 + i / 2);
        row.is.claim.occurrence.cause.b[0] = 1 + i % 2;
        assert_false(late_claims_defer(&core->ingest, job, &row, LATE_CLAIMS_CATCH_UP));
        attempts_claim(&job->attempts, &row.is.claim);
    }
    support_core_drain(core);
    (void)late_claims_maintain(&core->ingest, job);
    size_t count = 0;
    for (const struct effect *effect; (effect = support_core_next(core, EFFECT_QUERY));)
        count += effect->is.query.kind == EFFECT_QUERY_CAUSE;
    assert_int_equal(count, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {SUPPORT_CORE_TEST(overlapping_backfills_are_each_read_once)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
