#include "node/core/jobs/causes/upstream_proof.h"

#include "crdt/hlc_stamp.h"
#include "crdt/table_job_merge.h"
#include "node/calendar/calendar_trigger.h"
#include "node/calendar/join_window.h"
#include "node/calendar/trigger_error.h"
#include "node/core/event.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/runner_feed.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/job_completions.h"
#include "node/core/jobs/causes/run_parameters.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/run_version.h"
#include "node/core/jobs/replication/replication.h"
#include "node/ledger/attempt_table.h"
#include "node/ledger/occurrence_id.h"
#include "proto/local/runner_frame.h"

#include <string.h>

static bool find_cause(struct upstream_trigger *of, const struct completions_view *view,
                       const struct hash *wanted, struct completions_found *ret)
{
    struct upstream_key tried = {0};
    for (size_t i = view->count; i-- > 0;) {
        // Compare a join's key first, because choosing the results takes a pass over the view
        if (of->trigger->all) {
            if (!upstream_has_key(&view->results[i], &tried))
                tried = upstream_key_of(of, &view->results[i]);
            of->pass_ms = 0;
            struct hash cause = upstream_join_cause(of, &tried);
            of->pass_ms = hash_equal(&cause, wanted) ? 0 : view->results[i].root.pass.at_ms;
            cause = of->pass_ms ? upstream_join_cause(of, &tried) : cause;
            if (!hash_equal(&cause, wanted))
                continue;
        }
        if (completions_find(of, view, i, ret) && hash_equal(&ret->cause, wanted)) {
            ret->root = completions_derive_root(of, view, ret->chosen, ret->count);
            return true;
        }
    }
    return false;
}

// Finds the completions that triggered this occurrence, which may belong to a replaced schedule. The caller
// must free `view`, even on failure.
static bool find_upstreams(const struct trigger_sources *sources, const struct job *job,
                           const struct attempts_key *key, struct completions_view *view,
                           struct completions_found *ret)
{
    CLEANUP(run_version_deinit) struct run_version version = {0};
    const struct definition_trigger *trigger = run_version_init_trigger(&version, sources->jobs, job, key);
    if (!trigger || trigger->kind != DEFINITION_AFTER)
        return false;
    if (run_version_is_of_schedule(job, key)) {
        if (trigger->outcome == DEFINITION_OUTCOME_NOT_OK)
            completions_view_init(view, sources, job, NULL);
        else
            completions_view_init_cause(view, sources, job, &key->cause);
        struct upstream_trigger of = completions_trigger(sources, job, key->trigger);
        return find_cause(&of, view, &key->cause, ret);
    }
    struct trigger *window = NULL;
    if (window_is_set(trigger)) {
        const char *problem = NULL;
        const struct zone *zone = zones_find(sources->self, version.definition->zone, &problem);
        if (!zone || window_compile(version.definition, trigger, zone, &window, &(struct trigger_error){0}))
            return false;
    }
    completions_view_init(view, sources, job, version.definition);
    struct upstream_trigger of = {job->name, trigger, key->trigger, window,
                                  .since_ms =
                                      stamp_wall_ms(trigger_id_of(version.definition, key->trigger).since)};
    const bool is_found = find_cause(&of, view, &key->cause, ret);
    trigger_free(window);
    return is_found;
}

// Sends the runner the records by which it decides whether the item's signer may run the upstream job.
static void prove_signer(struct trigger_sources *sources, const struct completions_item *item)
{
    const struct table_job *upstream = jobs_row(sources->jobs, item->occurrence.job);
    const struct table_record *current = upstream ? upstream->active : NULL;
    if (!node_id_equal(&item->signer, &sources->self->id))
        runner_feed_node(sources->self, &item->signer);
    if (current)
        runner_feed_record(sources->self, &current->id.hash);
    if (!current || !hash_equal(&current->id.hash, &item->definition))
        runner_feed_record(sources->self, &item->definition);
    const struct table_record *newest = upstream ? table_job_outline(upstream) : NULL;
    for (const struct table_record *record = upstream ? upstream->records : NULL; record;
         record = record->next) {
        if (record->kind != TABLE_RECORD_OUTLINE || !table_record_counts(record))
            continue;
        const struct envelope outline = table_record_envelope(record);
        const struct hash definition = envelope_neighbour(&outline);
        if (record == newest || hash_equal(&definition, &item->definition))
            runner_feed_bytes(sources->self, outline.raw);
    }
}

bool completions_prove(struct trigger_sources *sources, const struct job *job, const struct attempts_key *key)
{
    CLEANUP(completions_view_deinit) struct completions_view view = {0};
    struct completions_found found;
    bool is_found = find_upstreams(sources, job, key, &view, &found);
    // Position 0 is sent last, because the runner may judge the start as soon as it has that one.
    for (size_t i = is_found ? found.count : 0; i-- > 0;) {
        const struct completions_item *item = view.items[found.chosen[i]];
        prove_signer(sources, item);
        run_parameters_prove(sources, item);
        const struct ledger_occurrence downstream = jobs_occurrence(job, key);
        const struct frame frame = {.kind = FRAME_PROOF,
                                    .record = occurrence_id_of_run(&downstream).hash,
                                    .cause = key->cause,
                                    .proof.upstream_index = (uint8_t)i,
                                    .proof.index = (uint16_t)item->index,
                                    .proof.position = (uint16_t)item->position,
                                    .data = buffer_view(&item->envelope)};
        outbox_frame(&sources->self->outbox, &frame);
    }
    return is_found;
}

bool completions_send(struct trigger_sources *sources, const struct job *job, const struct attempts_key *key,
                      const struct node_id *to)
{
    CLEANUP(completions_view_deinit) struct completions_view view = {0};
    struct completions_found found;
    bool is_found = find_upstreams(sources, job, key, &view, &found);
    for (size_t i = 0; to && is_found && i < found.count; i++) {
        const struct bytes envelope = buffer_view(&view.items[found.chosen[i]]->envelope);
        (void)replication_send_needed(sources->ledger, to, &envelope, 1);
    }
    return is_found;
}

struct event_row completions_find_row(const struct trigger_sources *sources, const struct job *job,
                                      const struct attempts_key *key, const char *upstream)
{
    CLEANUP(completions_view_deinit) struct completions_view view = {0};
    struct completions_found found;
    for (size_t i = find_upstreams(sources, job, key, &view, &found) ? found.count : 0; i-- > 0;) {
        const struct completions_item *item = view.items[found.chosen[i]];
        if (strcmp(item->occurrence.job, upstream) == 0)
            return (struct event_row){
                .signer = item->signer, .index = item->index, .envelope = buffer_view(&item->envelope)};
    }
    return (struct event_row){0};
}

void completions_root(const struct trigger_sources *sources, const struct job *job,
                      const struct attempts_key *key, struct ledger_root *ret_root)
{
    CLEANUP(completions_view_deinit) struct completions_view view = {0};
    struct completions_found found;
    if (find_upstreams(sources, job, key, &view, &found))
        *ret_root = found.root;
}

int64_t completions_triggered_ms(const struct trigger_sources *sources, const struct job *job,
                                 const struct attempts_key *key)
{
    CLEANUP(completions_view_deinit) struct completions_view view = {0};
    struct completions_found found;
    int64_t last_ms = 0;
    for (size_t i = find_upstreams(sources, job, key, &view, &found) ? found.count : 0; i-- > 0;)
        last_ms = MAX_OF(last_ms, view.results[found.chosen[i]].ended_ms);
    return last_ms;
}

struct reason completions_explain(const struct trigger_sources *sources, const struct job *job,
                                  const struct attempts_key *key)
{
    CLEANUP(completions_view_deinit) struct completions_view view = {0};
    struct completions_found found;
    struct reason reason = {0};
    bool is_found = find_upstreams(sources, job, key, &view, &found);
    for (size_t i = 0; is_found && i < found.count; i++) {
        const struct upstream_result *result = &view.results[found.chosen[i]];
        reason_append(&reason, reason_make(REASON_BY_UPSTREAM, result->job,
                                           ledger_status_text(result->status), result->due_ms)
                                   .packed);
    }
    return reason.packed[0] ? reason : reason_make(REASON_BY_SOME_UPSTREAM);
}
