// test_job_completions.c - tests the set of upstream results that is kept for downstream jobs.
#include "node/calendar/trigger_error.h"
#include "node/core/jobs/causes/completion_delivery.h"
#include "node/core/jobs/causes/job_completions.h"
#include "node/core/jobs/causes/open_joins.h"
#include "node/core/jobs/causes/upstream_proof.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_core.h"
#include "tests/unit/support/support_force.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS 60000LL
#define HOUR_MS   (60 * MINUTE_MS)

enum { OTHER = SUPPORT_NODE + 1 };

static struct support_core *const core = &support_core_fixture;

static struct job *add_job(const char *name)
{
    const struct definition definition = support_definition(name);
    return support_core_job(core, &definition);
}

// Adds the job `name`, which is triggered when a job matching `after` ends with `outcome`.
static struct job *add_downstream(const char *name, const char *after, enum definition_outcome outcome)
{
    const struct definition_trigger trigger = {
        .kind = DEFINITION_AFTER, .jobs = &after, .job_count = 1, .outcome = outcome};
    struct definition definition = support_definition(name);
    definition.triggers = &trigger;
    struct job *job = support_core_job(core, &definition);
    FORCE(job->spec.has_dependencies) = true;
    FORCE(job->spec.is_hook) = upstream_is_hook(&definition);
    core->sources.completions.is_stale = true;
    return job;
}

static void on_result(void *sources, const struct event_row *row)
{
    completions_add(sources, row);
}

// Records a result, ending now, for an attempt of `job` at the due time of `minute`.
static void add_result(const char *job, int64_t minute, uint32_t attempt, enum ledger_status status)
{
    struct ledger_result result = {
        .occurrence = {.incarnation = 1,
                       .schedule_version = 1,
                       .due_ms = SUPPORT_WALL_MS + minute * MINUTE_MS},
        .run = {{(uint8_t)minute, (uint8_t)attempt}},
        .attempt = attempt,
        .status = status,
        .reason = "",
        .started_ms = core->self.wall_ms,
        .ended_ms = core->self.wall_ms,
        .count = 1,
        .generation = 1,
    };
    strcpy(result.occurrence.job, job);
    support_core_read(core, SUPPORT_NODE, &result, on_result, &core->sources);
}

static size_t count_seen(const struct job *job)
{
    struct completions_view view;
    completions_view_init(&view, &core->sources, job, NULL);
    completions_view_deinit(&view);
    return view.count;
}

static void only_results_with_dependents_are_kept_once(void **state)
{
    (void)state;
    (void)add_job("backup");
    const struct job *report = add_downstream("report", "main/backup", DEFINITION_OUTCOME_OK);
    add_result("main/other", 1, 1, LEDGER_OK);
    (void)add_downstream("hook", "lab/*", DEFINITION_OUTCOME_OK);
    add_result("lab/backup", 1, 1, LEDGER_FAILED); // a hook is no step, and needs only its outcome
    add_result("main/report", 1, 1, LEDGER_OK);    // no job depends on report
    assert_int_equal(core->sources.completions.count, 0);
    assert_false(completions_has_pending(&core->sources));
    add_result("main/backup", 2, 1, LEDGER_OK);
    add_result("main/backup", 2, 1, LEDGER_OK); // the same result from another source
    assert_int_equal(core->sources.completions.count, 1);
    assert_true(completions_has_pending(&core->sources));
    assert_int_equal(count_seen(report), 1);
}

static void failure_with_pending_retry_is_not_final(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.retry_times = 1;
    (void)support_core_job(core, &definition);
    const struct job *alert = add_downstream("alert", "main/backup", DEFINITION_OUTCOME_NOT_OK);
    add_result("main/backup", 1, 1, LEDGER_FAILED);
    assert_int_equal(count_seen(alert), 0);
    add_result("main/backup", 1, 2, LEDGER_FAILED);
    assert_int_equal(count_seen(alert), 1);
}

static void hooks_do_not_trigger_hooks(void **state)
{
    (void)state;
    (void)add_job("backup");
    const struct job *alert = add_downstream("alert", "*", DEFINITION_OUTCOME_ANY);
    const struct job *page = add_downstream("page", "*", DEFINITION_OUTCOME_ANY);
    const struct job *named = add_downstream("named", "main/page", DEFINITION_OUTCOME_ANY);
    add_result("main/page", 1, 1, LEDGER_FAILED);
    assert_int_equal(count_seen(alert), 0);
    assert_int_equal(count_seen(named), 1);
    add_result("main/backup", 1, 1, LEDGER_FAILED);
    assert_int_equal(count_seen(alert), 1);
    assert_int_equal(count_seen(page), 1);
}

static void only_results_that_a_join_needs_are_kept_past_a_day(void **state)
{
    (void)state;
    static const char *const BOTH[] = {"main/backup", "main/slow"};
    const struct definition_trigger trigger = {
        .kind = DEFINITION_AFTER, .jobs = BOTH, .job_count = 2, .all = true};
    struct definition join = support_definition("prune");
    join.triggers = &trigger;
    join.trigger_count = 1;
    struct job *prune = support_core_job(core, &join);
    FORCE(prune->spec.has_dependencies) = true;
    FORCE(prune->triggers[0].join) = base_alloc(1, sizeof *prune->triggers[0].join);
    (void)add_downstream("report", "main/*", DEFINITION_OUTCOME_ANY);
    add_result("main/backup", 1, 1, LEDGER_FAILED);
    add_result("main/backup", 2, 1, LEDGER_OK);
    support_core_advance(core, 26 * HOUR_MS);
    add_result("main/sync", 3, 1, LEDGER_OK); // adding a result prunes old ones
    assert_int_equal(core->sources.completions.count, 1);
    for (int i = 0; i <= COMPLETIONS_COUNT_MAX; i++)
        add_result("main/sync", 4 + i, 1, LEDGER_OK);
    assert_in_range(core->sources.completions.count, 2, COMPLETIONS_COUNT_MAX + 1);
    assert_int_equal(core->sources.joins->count, 1);
    assert_int_equal(core->sources.joins->keys->key.root.time_ms, SUPPORT_WALL_MS + 2 * MINUTE_MS);
}

static void final_failure_is_kept_for_the_step_that_it_blocks(void **state)
{
    (void)state;
    struct definition definition = support_definition("backup");
    definition.retry_times = 1;
    (void)support_core_job(core, &definition);
    const struct job *report = add_downstream("report", "main/backup", DEFINITION_OUTCOME_OK);
    support_core_drain(core);
    add_result("main/backup", 1, 1, LEDGER_FAILED);
    assert_int_equal(count_seen(report), 0); // a retry is still pending
    add_result("main/backup", 1, 2, LEDGER_FAILED);
    assert_null(support_core_next(core, EFFECT_STORE)); // the step gets a record, and no log line
    const struct upstream_trigger of = completions_trigger(&core->sources, report, 0);
    CLEANUP(completions_view_deinit) struct completions_view view = {0};
    completions_view_init(&view, &core->sources, report, NULL);
    assert_int_equal(view.count, 1);
    assert_false(upstream_fires(&of, view.results));
    assert_string_equal(reason_text(upstream_explain_unreached(view.results).packed).text,
                        "not triggered: the outcome of backup was failed; the chain did not reach this step");
}

static struct attempts_key occurrence_after(const struct job *job, size_t newest)
{
    const struct upstream_trigger of = completions_trigger(&core->sources, job, 0);
    struct completions_view view;
    struct completions_found found;
    completions_view_init(&view, &core->sources, job, NULL);
    assert_true(completions_find(&of, &view, newest, &found));
    completions_view_deinit(&view);
    return cause_key(&core->sources, job, 0, &found.cause);
}

static void results_behind_an_occurrence_are_sent_as_proof(void **state)
{
    (void)state;
    struct reason_text text;
    (void)add_job("backup");
    const struct job *report = add_downstream("report", "main/backup", DEFINITION_OUTCOME_ANY);
    add_result("main/backup", 1, 1, LEDGER_OK);
    add_result("main/backup", 2, 1, LEDGER_FAILED);
    struct attempts_key key = occurrence_after(report, 0);
    support_core_drain(core);
    assert_true(completions_prove(&core->sources, report, &key));
    const struct frame *shown = support_core_next_frame(core, FRAME_PROOF);
    assert_memory_equal(&shown->cause, &key.cause, sizeof key.cause);
    const struct buffer *record = &core->sources.completions.items[0]->envelope;
    assert_int_equal(shown->data.size, record->size);
    assert_memory_equal(shown->data.data, record->data, record->size);
    text = reason_text(completions_explain(&core->sources, report, &key).packed);
    assert_string_equal(text.text, "after backup ok, due 2026-09-21T14:14:20.000Z");
    key.cause.b[0] ^= 1;
    assert_false(completions_prove(&core->sources, report, &key));
    text = reason_text(completions_explain(&core->sources, report, &key).packed);
    assert_string_equal(text.text, "after another job");
}

// The runner may read the frames one by one, and judges a waiting start as soon as it has position 0.
static void first_position_of_a_proof_is_sent_last(void **state)
{
    (void)state;
    const char *const upstream[] = {"main/build", "main/test"};
    const struct definition_trigger trigger = {.kind = DEFINITION_AFTER,
                                               .jobs = upstream,
                                               .job_count = 2,
                                               .all = true,
                                               .outcome = DEFINITION_OUTCOME_OK};
    struct definition definition = support_definition("ship");
    definition.triggers = &trigger;
    (void)add_job("build");
    (void)add_job("test");
    struct job *ship = support_core_job(core, &definition);
    FORCE(ship->spec.has_dependencies) = true;
    core->sources.completions.is_stale = true;
    support_core_advance(core, MINUTE_MS);
    add_result("main/build", 1, 1, LEDGER_OK);
    add_result("main/test", 1, 1, LEDGER_OK);
    core->sources.completions.items[1]->result.root = core->sources.completions.items[0]->result.root;
    const struct attempts_key key = occurrence_after(ship, 1);
    support_core_drain(core);
    assert_true(completions_prove(&core->sources, ship, &key));
    assert_int_equal(support_core_next_frame(core, FRAME_PROOF)->proof.upstream_index, 1);
    assert_int_equal(support_core_next_frame(core, FRAME_PROOF)->proof.upstream_index, 0);
}

static void downstream_replicas_get_the_result(void **state)
{
    (void)state;
    const struct node_id other = support_core_add_peer(core, OTHER, NULL);
    struct job *backup = add_job("backup");
    (void)add_downstream("report", "main/backup", DEFINITION_OUTCOME_OK);
    add_result("main/backup", 1, 1, LEDGER_OK);
    const struct completions_item *item = core->sources.completions.items[0];
    const struct hash unrelated = {{1}};
    completions_offer(&core->sources, &unrelated, buffer_view(&item->envelope));
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_STORE), 0);
    completions_offer(&core->sources, &item->record, buffer_view(&item->envelope));
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_STORE), 1);
    const struct node_id later = support_core_add_peer(core, OTHER + 1, NULL);
    completions_offer_again(&core->sources, backup); // as a new owner does after a takeover
    assert_int_equal(support_core_count_sent(core, &other, MESSAGE_STORE), 1);
    assert_int_equal(support_core_count_sent(core, &later, MESSAGE_STORE), 1);
}

static void replaced_triggers_count_towards_a_share(void **state)
{
    (void)state;
    static const char *const after = "main/up";
    struct definition_trigger triggers[LIMIT_TRIGGER_COUNT_MAX];
    struct definition_replaced replaced[LIMIT_REPLACED_COUNT_MAX];
    struct definition definition = support_definition("down");
    for (size_t i = 0; i < COUNT_OF(triggers); i++)
        triggers[i] = (struct definition_trigger){.kind = DEFINITION_AFTER, .jobs = &after, .job_count = 1};
    definition.triggers = triggers;
    definition.trigger_count = COUNT_OF(triggers);
    const struct hash first = support_core_job(core, &definition)->spec.definition_id;
    for (size_t i = 0; i < COUNT_OF(replaced); i++)
        replaced[i] = (struct definition_replaced){first, core->self.wall_ms};
    definition = support_definition("down");
    definition.version = definition.schedule_version = 2;
    definition.edited_from = first;
    definition.replaced = replaced;
    definition.replaced_count = COUNT_OF(replaced);
    struct job *job = support_core_job(core, &definition);
    struct scope scope = support_scope_all();
    scope.slots = 1;
    scope.triggers = 10;
    CLEANUP(buffer_deinit) struct buffer grant = {0};
    uint64_t needed;
    support_trust_entry(&core->keys.trust, support_operator(SUPPORT_CAROL, &scope), &grant);
    assert_int_equal(authority_log_add(&core->self.authority, buffer_view(&grant), &needed), 0);
    const struct envelope_signer carol = support_signer(&core->self.fleet, SUPPORT_CAROL);
    FORCE(job->spec.signer) = node_id_of(&carol.key);
    FORCE(job->spec.had_dependencies) = core->sources.completions.is_stale = true;
    completions_refresh(&core->sources);
    assert_int_equal(core->sources.completions.replaced_count,
                     2 * COUNT_OF(triggers)); // the second version passes 20
}

// A key could otherwise pile them up by editing its jobs.
static void a_removed_join_is_freed_at_once(void **state)
{
    (void)state;
    static const char *const upstreams[] = {"main/a", "main/b"};
    const struct definition_trigger trigger = {
        .kind = DEFINITION_AFTER, .jobs = upstreams, .job_count = 2, .all = true};
    struct definition definition = support_definition("join");
    definition.triggers = &trigger;
    struct job *job = support_core_job(core, &definition);
    assert_true(jobs_compile_join(&definition, &job->triggers[0], NULL, &(struct trigger_error){0}));
    job->triggers[0].join->id = 1; // that of an earlier version
    assert_non_null(joins_update(&core->sources, job, 0));
    joins_end(&core->sources, job, 0, &(struct ledger_skip){.status = LEDGER_SKIPPED, .reason = ""});
    assert_null(core->sources.joins);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SUPPORT_CORE_TEST(only_results_with_dependents_are_kept_once),
        SUPPORT_CORE_TEST(failure_with_pending_retry_is_not_final),
        SUPPORT_CORE_TEST(hooks_do_not_trigger_hooks),
        SUPPORT_CORE_TEST(a_removed_join_is_freed_at_once),
        SUPPORT_CORE_TEST(replaced_triggers_count_towards_a_share),
        SUPPORT_CORE_TEST(only_results_that_a_join_needs_are_kept_past_a_day),
        SUPPORT_CORE_TEST(final_failure_is_kept_for_the_step_that_it_blocks),
        SUPPORT_CORE_TEST(results_behind_an_occurrence_are_sent_as_proof),
        SUPPORT_CORE_TEST(first_position_of_a_proof_is_sent_last),
        SUPPORT_CORE_TEST(downstream_replicas_get_the_result),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
