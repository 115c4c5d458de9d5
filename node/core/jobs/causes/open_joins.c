#include "node/core/jobs/causes/open_joins.h"

#include "crdt/hlc_stamp.h"
#include "node/calendar/join_window.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/backlog.h"
#include "node/core/jobs/causes/chain_graph.h"
#include "node/core/jobs/causes/completion_delivery.h"
#include "node/core/jobs/causes/job_completions.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/causes/run_parameters.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/blackout_state.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/low_water_mark.h"
#include "node/core/jobs/job/run_record.h"
#include "node/core/jobs/job/signer_check.h"
#include "node/ledger/chain_key.h"
#include "node/ledger/join_tombstone.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/row_accessors.h"

#include <stdio.h>
#include <string.h>

enum {
    REVIEW_MS = 10 * 1000,
    SAVE_MS = 60 * 1000, // most keys are complete sooner, and a restart loads the recent results in any case
    QUERY_COUNT_MAX = BOUND(32, 2),
    STORE_SHARE = 16,        // a join may take this fraction of the database
    KEY_SHARE_COUNT = 8,     // those of a restricted key may take this many such fractions
    OLD_KEY_MS = 600 * 1000, // time for the results of a key from version 1.0.0 to turn up
};

struct pass { // one look at one join
    struct trigger_sources *sources;
    struct job *job;
    struct upstream_trigger of;
    struct join *join;
    struct buffer *restored; // collects the proofs that unfinished runs need
};

// --- collecting results by key ---

static bool has_part(const struct join_key *key, size_t upstream)
{
    return upstream < key->part_count && key->parts[upstream].first_ms;
}

// Returns the index of the first upstream job that has no result for the key, or else their number.
static uint8_t first_missing(const struct join_key *key)
{
    uint8_t index = 0;
    while (has_part(key, index))
        index++;
    return index;
}

bool joins_is_open(const struct join_key *key, const struct definition_trigger *trigger)
{
    return key->state <= JOIN_WAITING && first_missing(key) < trigger->job_count;
}

// Returns true if the key starts a run. One that was complete before the join was defined needs new results
// of all upstream jobs.
static bool is_due(const struct join_key *key, const struct upstream_trigger *of)
{
    bool is_new = false, is_renewed = true;
    for (size_t i = 0; i < key->part_count; i++) {
        is_new |= key->parts[i].first_ms > of->since_ms;
        is_renewed &= key->parts[i].last_ms > of->since_ms;
    }
    return first_missing(key) == of->trigger->job_count && (is_new || is_renewed);
}

static bool is_unsaved(const struct join_key *key)
{
    return FIND_BY(key->parts, key->part_count, is_unsaved, &(bool){true}) != NULL;
}

static bool needs_proofs(const struct join_key *key)
{
    return key->needs_offer || key->proof_state == JOIN_PROOF_WANTED;
}

// The run gets the results that were the latest when the key became complete.
static void add_result(const struct pass *pass, const struct completions_item *item, size_t upstream,
                       bool is_per_node)
{
    const struct self *self = pass->sources->self;
    const int64_t ended_ms = MAX_OF(item->result.ended_ms, 1);
    struct join_key fields = {.key = upstream_key_of(&pass->of, &item->result), .opened_ms = ended_ms};
    fields.cause = upstream_join_cause(&pass->of, &fields.key);
    struct join_key *key = stored_joins_add(pass->join, &fields, pass->of.trigger->job_count);
    struct join_part *part = &key->parts[upstream];
    const bool was_due = is_due(key, &pass->of);
    pass->join->has_work = true;
    key->is_scheduled |=
        item->occurrence.trigger != OCCURRENCE_RUN_REQUEST && key->opened_ms > pass->of.since_ms;
    if (was_due ? ended_ms < part->first_ms && ended_ms > pass->of.since_ms : ended_ms > part->last_ms) {
        key->changed_ms = is_unsaved(key) ? key->changed_ms : self->now_ms;
        buffer_clear(&part->proof);
        completions_save(item, &part->proof);
        if (item->result.root.parameters)
            run_parameters_note_part(key, buffer_view(&part->proof));
        part->last_ms = ended_ms;
        key->arrived_ms = item->is_recalled ? 0 : item->arrived_ms;
        part->is_unsaved = true;
        // Every node holds the results of a per-node join, so only their signer passes them on
        part->is_shared = run_target_of(&item->occurrence.target) == RUN_ANY_NODE &&
                          (!is_per_node || node_id_equal(&item->signer, &self->id));
    }
    part->first_ms = part->first_ms ? MIN_OF(part->first_ms, ended_ms) : ended_ms;
}

uint64_t joins_id(const struct trigger_sources *sources, const struct job *job, uint16_t trigger)
{
    const struct hash settings = upstream_join_settings(jobs_definition(sources->jobs, job), trigger);
    return bytes_load(job_hash_of(job->name, job->incarnation).b, 8) ^ bytes_load(settings.b, 8) ^ trigger;
}

struct join *joins_update(struct trigger_sources *sources, const struct job *job, uint16_t trigger)
{
    CLEANUP(completions_view_deinit) struct completions_view view = {0};
    uint64_t *id = &job->triggers[trigger].join->id;
    *id = *id ? *id : joins_id(sources, job, trigger);
    struct join *join = stored_joins_get(sources, *id);
    memcpy(join->job, job->name, strlen(job->name) + 1);
    if (!join->origins[0]) {
        const struct definition_trigger *of = trigger_by_number(jobs_definition(sources->jobs, job), trigger);
        for (size_t i = 0; i < of->job_count; i++)
            join->origins[i] = completions_origin_of(of->jobs[i]);
    }
    // A key that has run stays complete after an edit, whereas one that was skipped may still run
    for (size_t i = 0; join->schedule_version != job->triggers[trigger].schedule_version && i < join->count;
         i++)
        join->keys[i].state = join->keys[i].state == JOIN_WAITING ? JOIN_WAITING : JOIN_UNCHECKED;
    join->schedule_version = job->triggers[trigger].schedule_version;
    if (join->serial == sources->completions.serial)
        return join;
    completions_view_init_since(&view, sources, job, join->serial);
    const struct pass pass = {
        .sources = sources, .of = completions_trigger(sources, job, trigger), .join = join};
    // After a repeat, the other parts may be out of date, which only requests/chains/step_inquiry.c can tell.
    const bool waits_for_pass = !pass.of.window && completions_joins_again(job);
    for (size_t i = 0; i < view.count; i++)
        for (size_t k = 0; k < pass.of.trigger->job_count; k++)
            if (upstream_fires(&pass.of, &view.results[i]) &&
                !(waits_for_pass && view.results[i].root.pass.is_repeat) &&
                strcmp(pass.of.trigger->jobs[k], view.results[i].job) == 0)
                add_result(&pass, view.items[i], k, job->spec.is_per_node);
    join->serial = sources->completions.serial;
    return join;
}

void joins_update_after(struct trigger_sources *sources, const char *upstream)
{
    NAME_INDEX_FOR_EACH (i, &sources->completions.index, upstream) {
        const struct completions_downstream *downstream = &sources->completions.downstreams[i];
        if (downstream->job->triggers[downstream->trigger].join)
            joins_update(sources, downstream->job, downstream->trigger);
    }
}

// --- what a join waits for ---

// Returns true if the chain may have begun with a file change or a boot, and nothing shows that it did so on
// this node: neither the task that began it, nor a result of an upstream job that follows that task.
static bool is_foreign(const struct pass *pass, const struct join_key *key)
{
    const struct node_id *self = &pass->sources->self->id;
    bool may_be_local = false;
    for (size_t i = 0;
         pass->job->spec.is_per_node && !key->key.root.time_ms && i < pass->of.trigger->job_count; i++) {
        const struct definition_trigger single = {
            .kind = DEFINITION_AFTER, .jobs = &pass->of.trigger->jobs[i], .job_count = 1};
        const struct job *origin =
            run_record_find_origin(pass->sources->jobs, pass->job, &single, self, NULL).job;
        for (uint16_t k = 0; origin && k < origin->trigger_count; k++)
            if (has_part(key, i) || cause_is_known(pass->sources, origin, k, &key->key.root.cause))
                return false;
        may_be_local |= origin != NULL;
    }
    return may_be_local;
}

// Finds an upstream job from which the key can expect a result. Returns false if there is none.
static bool find_awaited(const struct trigger_sources *sources, const struct upstream_trigger *of,
                         const struct join_key *key, uint8_t *ret_index)
{
    for (size_t i = 0; i < of->trigger->job_count; i++) {
        const struct job *upstream = has_part(key, i) ? NULL : jobs_find(sources->jobs, of->trigger->jobs[i]);
        if (upstream &&
            ((key->is_scheduled && stored_joins_time_ms(key) > stamp_wall_ms(jobs_first_since(upstream))) ||
             stored_joins_is_due_in_window(upstream, key, of->since_ms))) {
            *ret_index = (uint8_t)i;
            return true;
        }
    }
    return false;
}

static bool is_own_key(const struct trigger_sources *sources, const struct upstream_trigger *of,
                       const struct upstream_key *key, int64_t opened_ms, size_t missing)
{
    if (opened_ms > of->since_ms || key->end_ms)
        return MAX_OF(opened_ms, key->end_ms) > of->since_ms;
    const struct job *upstream = jobs_find(sources->jobs, of->trigger->jobs[missing]);
    return opened_ms > of->since_ms - JOINS_ADOPT_MS && upstream &&
           opened_ms > stamp_wall_ms(jobs_first_since(upstream));
}

bool joins_find_wait(const struct trigger_sources *sources, const struct job *job, struct joins_wait *ret)
{
    const struct definition *definition =
        job->row && job->spec.has_dependencies ? jobs_definition(sources->jobs, job) : NULL;
    const bool is_partial =
        fleet_is_attached(sources->fleet, &sources->self->id); // it lacks other nodes' jobs
    struct joins_wait wait = {0};
    for (size_t i = 0; definition && i < job->trigger_count; i++) {
        const struct definition_trigger *trigger = trigger_by_number(definition, i);
        const struct join *join = job->triggers[i].join ? sources->joins : NULL;
        while (join && join->id != job->triggers[i].join->id)
            join = join->next;
        for (size_t k = 0; trigger->kind == DEFINITION_AFTER && k < trigger->job_count; k++) {
            const struct job *upstream = jobs_find(sources->jobs, trigger->jobs[k]);
            if ((upstream && upstream->row) || strpbrk(trigger->jobs[k], "*?") || is_partial)
                continue;
            *ret = (struct joins_wait){.is_missing = true};
            snprintf(ret->upstream, sizeof ret->upstream, "%s", trigger->jobs[k]);
            return true;
        }
        if (!join || !join->since_ms || (wait.since_ms && wait.due_ms <= join->due_ms))
            continue;
        wait = (struct joins_wait){
            .since_ms = join->since_ms, .due_ms = join->due_ms, .has_window = window_is_set(trigger)};
        snprintf(wait.upstream, sizeof wait.upstream, "%s", trigger->jobs[join->awaited]);
    }
    if (wait.since_ms)
        *ret = wait;
    return wait.since_ms != 0;
}

// Finds the oldest expected key since the last complete one.
static void update_wait(const struct pass *pass)
{
    struct join *join = pass->join;
    size_t at = join->count;
    while (at && joins_is_open(&join->keys[at - 1], pass->of.trigger))
        at--;
    for (join->since_ms = 0; !join->since_ms && at < join->count; at++) {
        const struct join_key *key = &join->keys[at];
        if (key->state != JOIN_WAITING || (key->unreached && !pass->job->spec.expect_within_ms) ||
            (!key->is_own && is_foreign(pass, key)) ||
            !find_awaited(pass->sources, &pass->of, key, &join->awaited))
            continue;
        join->since_ms = key->opened_ms;
        join->due_ms = pass->of.window ? key->key.end_ms : key->opened_ms;
    }
}

// --- saving, offering and giving up ---

static bool is_replica(const struct job *job)
{
    return job->ownership.role == OWNER_STATE_OWNER || (job->evidence.replica_ms && !job->spec.is_per_node);
}

static void set_state(const struct trigger_sources *sources, struct join_key *key, enum join_state state)
{
    assert(state >= key->state);
    key->state = state;
    key->changed_ms = sources->self->now_ms;
}

// Ends the key with a skip record, unless its run turns out to have a record.
static void close_key(const struct pass *pass, struct join_key *key, enum ledger_status status,
                      const char *reason)
{
    struct self *self = pass->sources->self;
    const struct attempts_key run = cause_key(pass->sources, pass->job, pass->of.index, &key->cause);
    const struct ledger_occurrence subject = jobs_occurrence(pass->job, &run);
    attempts_keep_set(&pass->job->attempts, buffer_view(&key->parameters));
    const struct inquiry_cause cause = {
        .root = key->key.root,
        .at_ms = self->wall_ms,
        .since_ms = self->wall_ms,
        .status = key->unreached == UPSTREAM_NOT_TAKEN ? LEDGER_SKIPPED : status,
        .condition = pass->job->spec.is_per_node ? INQUIRY_IF_NOT_HERE : INQUIRY_IF_NOWHERE,
        .origin = INQUIRY_GIVEN_UP};
    struct reason whole = {0};
    reason_append(&whole, reason);
    if (key->unreached)
        reason_append(&whole, REASON_CONST(STEP_PASSED_OVER));
    if (backlog_is_responsible(pass->job))
        inquiry_open_cause(self, &subject, &cause, whole.packed, 0);
    set_state(pass->sources, key, JOIN_DONE);
}

// Other inputs may still be running, so the record must start no clean-up (chains/cut_off_steps.c).
static void end_key(const struct pass *pass, struct join_key *key, const struct ledger_skip *outcome)
{
    struct reason reason = {0};
    reason_append(&reason, outcome->reason);
    if (!key->key.end_ms && completions_has_next_step(pass->sources, pass->job->name) &&
        !chain_graph_find_old_node(pass->sources->jobs))
        reason_append(&reason, REASON_CONST(JOIN_ENDED));
    close_key(pass, key, outcome->status, reason.packed);
}

// Returns the wall time at which the key's latest result ended, or 0.
static int64_t last_result_ms(const struct join_key *key)
{
    int64_t last_ms = 0;
    for (size_t i = 0; i < key->part_count; i++)
        last_ms = MAX_OF(last_ms, key->parts[i].last_ms);
    return last_ms;
}

void joins_end(struct trigger_sources *sources, struct job *job, uint16_t trigger,
               const struct ledger_skip *outcome)
{
    const uint64_t id = job->triggers[trigger].join ? job->triggers[trigger].join->id : 0;
    const bool is_edited = job->row->active && job->row->incarnation == job->incarnation;
    // Beside nodes of 1.1 a trigger is renewed although it is the same, and then takes the keys over.
    if (!id || (is_edited && joins_id(sources, job, trigger) == id))
        return;
    const struct pass pass = {sources, job, .of.index = trigger, .join = stored_joins_get(sources, id)};
    const int64_t since_ms = stamp_wall_ms(jobs_since(job, trigger));
    // A new result may not have been reviewed yet. Those from before the join also arrive, when it is
    // defined.
    for (struct join_key *key = pass.join->keys; key < pass.join->keys + pass.join->count; key++)
        if (key->state <= JOIN_WAITING &&
            (key->is_own ||
             (key->arrived_ms > sources->self->wall_ms - REVIEW_MS && last_result_ms(key) > since_ms)) &&
            !(is_edited && stored_joins_is_continued(sources, pass.join, key, job)))
            end_key(&pass, key, outcome);
    stored_joins_end(sources, pass.join);
}

static struct join_key *find_key(struct trigger_sources *sources, const struct job *job, uint16_t trigger,
                                 const struct ledger_root *root)
{
    const struct upstream_trigger of = completions_trigger(sources, job, trigger);
    const struct hash cause = upstream_join_cause(&of, &(struct upstream_key){.root = *root});
    return stored_joins_find(joins_update(sources, job, trigger), &cause);
}

void joins_supersede(struct trigger_sources *sources, const struct job *job, uint16_t trigger,
                     const struct ledger_root *root)
{
    struct join_key *key = find_key(sources, job, trigger, root);
    if (key)
        set_state(sources, key, JOIN_DONE);
}

void joins_note_unreached(struct trigger_sources *sources, const struct ledger_skip *skip)
{
    const struct ledger_occurrence *run = &skip->occurrence;
    const struct job *job = jobs_find_incarnation(sources->jobs, run->job, run->incarnation);
    const struct trigger_state *state =
        job && job->row ? jobs_find_trigger(job, run->schedule_version, run->trigger) : NULL;
    struct join_key *key = state && state->join && chain_key_is_unreached(skip)
                               ? find_key(sources, job, run->trigger, &skip->root)
                               : NULL;
    if (key)
        key->unreached = upstream_end_of(skip->status, skip->reason, false);
}

static void give_up(const struct pass *pass, struct join_key *key, size_t later_count)
{
    uint8_t awaited = first_missing(key);
    const bool is_expected = find_awaited(pass->sources, &pass->of, key, &awaited);
    const char *upstream = pass->of.trigger->jobs[awaited];
    const struct reason reason = later_count
                                     ? reason_make(REASON_JOIN_GIVEN_UP, upstream, (uint32_t)later_count)
                                     : reason_make(REASON_JOIN_FORGOTTEN, upstream);
    close_key(pass, key, is_expected ? LEDGER_MISSED : LEDGER_SKIPPED, reason.packed);
}

// Gives up the keys that are older, or more, than the history. Other nodes than the owner keep twice as much.
static void enforce_limits(const struct pass *pass)
{
    const struct self *self = pass->sources->self;
    const struct definition *definition = jobs_definition(pass->sources->jobs, pass->job);
    const struct node_id *signer = &pass->job->spec.signer;
    const struct share_amount used = share_used(&pass->sources->join_shares, signer);
    const uint64_t factor = backlog_is_responsible(pass->job) ? 1 : 2,
                   part_bytes = factor * self->store_space.size_max_bytes / STORE_SHARE;
    const uint64_t divisor = part_bytes && used.bytes > KEY_SHARE_COUNT * part_bytes
                                 ? (used.count - 1) / KEY_SHARE_COUNT + 1
                                 : 1,
                   size_max_bytes = part_bytes / divisor,
                   count_min = factor * ((JOINS_OPEN_MIN - 1) / divisor + 1);
    const uint64_t count_max = factor * MAX_OF(definition->keep_runs, (uint32_t)DEFINITION_KEEP_RUNS_DEFAULT),
                   keep_ms = MAX_OF(definition->keep_ms, (uint64_t)DEFINITION_KEEP_MS_DEFAULT);
    uint64_t size_bytes = 0, kept_bytes = 0;
    for (size_t i = pass->join->count, count = 0; i-- > 0;) {
        struct join_key *key = &pass->join->keys[i];
        if (!key->is_own || !joins_is_open(key, pass->of.trigger))
            continue;
        for (size_t k = 0; k < key->part_count; k++)
            size_bytes += MAX_OF((size_t)key->parts[k].saved_bytes, key->parts[k].proof.size);
        if (count >= count_max || (count >= count_min && size_max_bytes && size_bytes > size_max_bytes))
            give_up(pass, key, count);
        else if (MAX_OF(key->opened_ms, key->key.end_ms) <
                 clock_aging_ms(self) - (int64_t)(key->part_count ? factor * keep_ms : OLD_KEY_MS))
            give_up(pass, key, 0);
        else
            count++;
        kept_bytes = joins_is_open(key, pass->of.trigger) ? size_bytes : kept_bytes;
    }
    stored_joins_charge(pass->sources, pass->join, signer,
                        share_key_is_restricted(&self->authority, signer) ? kept_bytes : 0);
}

// Returns true if the key may have run although it has no tombstone: because that is gone too, or because the
// run came and went while this node was not a replica. A key after the newest complete one is taken to be
// new.
static bool may_have_run(const struct pass *pass, const struct join_key *key)
{
    const int64_t at_ms = stored_joins_time_ms(key), newest_ms = pass->join->newest_ms;
    if (key->is_own || at_ms <= pass->of.since_ms || (newest_ms && at_ms > newest_ms))
        return false;
    const bool is_shared = !pass->job->spec.is_per_node && pass->sources->self->directory.nodes.count > 1;
    return key->predates_tombstones || (is_shared && low_water_covers(pass->sources->jobs, pass->job, at_ms));
}

// Closes a key that may have run if it has got a new result. A key with old results only shows how far the
// join had come.
static void check_pruned(const struct pass *pass, struct join_key *key)
{
    const bool is_old = low_water_covers(pass->sources->jobs, pass->job, last_result_ms(key));
    if (is_old && is_due(key, &pass->of))
        pass->join->newest_ms = MAX_OF(pass->join->newest_ms, stored_joins_time_ms(key));
    else if (!is_old && may_have_run(pass, key))
        close_key(pass, key, LEDGER_SKIPPED,
                  reason_make(REASON_JOIN_MAY_HAVE_RUN, stored_joins_time_ms(key)).packed);
}

// Returns true if the key may have had its outcome, although the disk has no record under its cause: the
// record was pruned, or the key was counted in a blackout's record before this process started.
static bool may_be_settled(const struct pass *pass, const struct join_key *key)
{
    return low_water_covers(pass->sources->jobs, pass->job, key->opened_ms) || may_have_run(pass, key) ||
           (!key->arrived_ms && blackout_reason(pass->job, pass->of.index, key->opened_ms));
}

// Notes whether the key has run or is this node's to keep, and saves it. Returns true if it must stay.
static bool review_key(const struct pass *pass, struct join_key *key, bool is_crowded)
{
    struct trigger_sources *sources = pass->sources;
    const struct attempts_key run = cause_key(sources, pass->job, pass->of.index, &key->cause);
    if (key->state != JOIN_DONE &&
        (attempts_is_handled(&pass->job->attempts, &run) || cause_ran_before_edit(pass->job, &run)))
        set_state(sources, key, JOIN_DONE);
    const bool is_open = joins_is_open(key, pass->of.trigger),
               is_recent = sources->self->now_ms < key->changed_ms + SAVE_MS;
    const bool is_pending = key->state <= JOIN_WAITING && is_due(key, &pass->of);
    const bool is_running = is_replica(pass->job) && completions_is_needed_by(sources, pass->job, &run);
    bool is_saved = false;
    key->proof_state = is_running ? MAX_OF(key->proof_state, JOIN_PROOF_WANTED) : JOIN_PROOF_UNUSED;
    if (!key->is_own && is_open && key->state == JOIN_WAITING && is_replica(pass->job))
        key->is_own = !may_be_settled(pass, key) && !is_foreign(pass, key) &&
                      is_own_key(sources, &pass->of, &key->key, key->opened_ms, first_missing(key));
    for (size_t i = 0; i < key->part_count; i++) {
        is_saved |= key->parts[i].saved_bytes != 0;
        if (!key->parts[i].is_unsaved && !key->query && !is_pending && !needs_proofs(key))
            buffer_deinit(&key->parts[i].proof);
    }
    if ((is_saved || is_running || (key->is_own && is_open)) && (!is_recent || is_crowded) &&
        sources->self->storage == EVENT_STORAGE_OK)
        stored_joins_save(sources, pass->join, key);
    if (key->state == JOIN_DONE)
        return is_running || (is_saved && is_recent); // a claim or a row in the backlog is on disk by then
    return key->state == JOIN_UNCHECKED || (is_open && key->is_own) || (is_pending && is_replica(pass->job));
}

// A node that has just started offers nothing, so that peers which start with it read their own disks first.
static void review(const struct pass *pass)
{
    const struct self *self = pass->sources->self;
    struct join *join = pass->join;
    const uint64_t holders = self->now_ms - self->booted_ms < REVIEW_MS
                                 ? 0
                                 : completions_hand_over(pass->sources, pass->job, (struct bytes){0});
    size_t spare_count = 0, closed_count = 0;
    for (size_t i = join->count, newer_count = 0; i-- > 0; newer_count++) {
        struct join_key *key = &join->keys[i];
        const bool must_stay = review_key(pass, key, newer_count >= JOINS_OPEN_MIN);
        key->needs_offer |=
            holders != join->offered && (newer_count < JOINS_NEWEST_COUNT || key->proof_state ||
                                         (key->is_own && key->state != JOIN_DONE));
        if (must_stay || (key->state == JOIN_DONE ? ++closed_count <= JOINS_NEWEST_COUNT
                                                  : ++spare_count <= JOINS_OPEN_MIN))
            continue;
        if (key->state != JOIN_DONE && backlog_is_responsible(pass->job))
            check_pruned(pass, key); // advance_key() may not have seen it since it was read
        stored_joins_remove(pass->sources, join, i);
    }
    join->offered = holders;
    join->review_ms = self->now_ms + REVIEW_MS;
    enforce_limits(pass);
    update_wait(pass);
}

// --- reading and listing ---

static disk_row_callback on_row;
static disk_done_callback on_rows_done;

// Reads the results from before the join was defined, or from before a restart if they were too recent to be
// saved. Any number of failures may have followed an upstream job's last success.
static void recall(const struct pass *pass)
{
    struct self *self = pass->sources->self;
    for (size_t i = 0; i < 2 * pass->of.trigger->job_count; i++) {
        const struct effect_query query = {.kind = i % 2 ? EFFECT_QUERY_LATEST : EFFECT_QUERY_RUNS,
                                           .job = pass->of.trigger->jobs[i / 2],
                                           .target = jobs_target(pass->sources->jobs, pass->job),
                                           .until_ms = self->wall_ms,
                                           .limit = i % 2 ? 1 : JOINS_OPEN_MIN};
        pass->join->recall_query =
            disk_read_start(self, &query, (struct disk_read){on_row, on_rows_done, .context = pass->sources});
    }
}

// Offers and lists the key if that is due. Returns false if it has to be read first.
static bool advance_key(const struct pass *pass, struct join_key *key, joins_lister *list, void *context)
{
    if (list && (key->state == JOIN_WAITING || key->state == JOIN_LATE))
        check_pruned(pass, key);
    const bool is_listed = list &&
                           key->state <= (backlog_is_responsible(pass->job) ? JOIN_LATE : JOIN_WAITING) &&
                           is_due(key, &pass->of);
    size_t last = 0;
    if (key->state == JOIN_UNCHECKED)
        return false;
    for (size_t i = 0; (is_listed || needs_proofs(key)) && i < key->part_count; i++) {
        if (has_part(key, i) && !key->parts[i].proof.size)
            return false;
        last = key->parts[i].last_ms > key->parts[last].last_ms ? i : last;
    }
    for (size_t i = 0; key->needs_offer && i < key->part_count; i++)
        if (key->parts[i].is_shared)
            completions_hand_over(pass->sources, pass->job, buffer_view(&key->parts[i].proof));
    for (size_t i = 0; key->proof_state == JOIN_PROOF_WANTED && i < key->part_count; i++)
        buffer_add(pass->restored, key->parts[i].proof.data, key->parts[i].proof.size);
    key->proof_state = key->proof_state ? JOIN_PROOF_RESTORED : JOIN_PROOF_UNUSED;
    key->needs_offer = false;
    if (is_listed)
        set_state(pass->sources, key, list(context, pass->job, pass->of.index, key, last));
    return true;
}

void joins_advance(struct trigger_sources *sources, struct job *job, uint16_t trigger, joins_lister *list,
                   void *context)
{
    struct join *join = joins_update(sources, job, trigger);
    const uint64_t now_ms = sources->self->now_ms;
    if (join->has_work)
        join->review_ms = MIN_OF(join->review_ms, now_ms + 500);
    if (!join->has_work && now_ms < join->review_ms && join->could_list == (list != NULL))
        return;
    CLEANUP(buffer_deinit) struct buffer restored = {0};
    const struct pass pass = {sources, job, completions_trigger(sources, job, trigger), join, &restored};
    if (!join->recall_query)
        recall(&pass);
    if (!join->is_recalled)
        return;
    if (now_ms >= join->review_ms)
        review(&pass);
    join->has_work = false;
    join->could_list = list != NULL;
    for (size_t i = 0; i < join->count; i++)
        if (!join->keys[i].query && !advance_key(&pass, &join->keys[i], list, context) &&
            join->query_count < QUERY_COUNT_MAX)
            stored_joins_read(sources, job, join, &join->keys[i],
                              (struct disk_read){on_row, on_rows_done, .context = sources});
    completions_restore(sources, buffer_view(&restored)); // last, because it may move the keys
}

static struct join_key *find_reader(const struct join *join, uint64_t query)
{
    return join->query_count ? FIND_BY(join->keys, join->count, query, &query) : NULL;
}

// Returns true if the row shows that the join has handled the row's cause. A per-node join does so on each
// node separately.
static bool is_run_of(const struct trigger_sources *sources, const struct event_row *row)
{
    const struct ledger_occurrence *run = row_occurrence(row);
    const struct job *job = jobs_find(sources->jobs, run->job);
    if (!job || !job->row || run->incarnation != job->incarnation ||
        (job->spec.is_per_node && !node_id_equal(&run->target, &sources->self->id)) ||
        run->trigger >= job->trigger_count)
        return false;
    return row->kind == EVENT_ROW_RESULT ||
           (row->kind == EVENT_ROW_SKIP && jobs_find_trigger(job, run->schedule_version, run->trigger) &&
            !attempts_is_provisional(row->is.skip.reason));
}

static void note_run(const struct trigger_sources *sources, struct join *join, struct join_key *key)
{
    join->newest_ms = MAX_OF(join->newest_ms, stored_joins_time_ms(key));
    set_state(sources, key, JOIN_DONE);
}

static void note_tombstones(const struct trigger_sources *sources, struct join *join, struct join_key *key,
                            struct tombstone_answer answer)
{
    const int64_t at_ms = stored_joins_time_ms(key);
    join->newest_ms = MAX_OF(join->newest_ms, answer.newest_ms);
    key->predates_tombstones =
        at_ms <= answer.low_water_ms && (!answer.oldest_ms || at_ms < answer.oldest_ms);
    if (answer.has_run)
        note_run(sources, join, key);
}

static void on_row(const struct disk_read *read, const struct event_row *row)
{
    struct trigger_sources *sources = read->context;
    if (row->kind != EVENT_ROW_META && row->kind != EVENT_ROW_LIST &&
        !signer_counts(signer_check(sources->jobs, row)))
        return;
    for (struct join *join = sources->joins; join; join = join->next) {
        struct join_key *key = find_reader(join, read->id);
        if (key && row->kind == EVENT_ROW_META)
            stored_joins_load(sources, row->is.meta.value);
        else if (key && row->kind == EVENT_ROW_LIST)
            note_tombstones(sources, join, key, tombstone_answer_decode(row->is.list));
        else if (key && row->kind == EVENT_ROW_SKIP && chain_key_is_unreached(&row->is.skip))
            key->unreached = upstream_result_of(row).end;
        else if (key && is_run_of(sources, row) &&
                 joins_id(sources, jobs_find(sources->jobs, row_job(row)), row_occurrence(row)->trigger) ==
                     join->id)
            note_run(sources, join, key);
        if (key)
            return;
    }
    completions_recall(sources, row);
}

static void on_rows_done(const struct disk_read *read)
{
    struct trigger_sources *sources = read->context;
    bool failed = read->has_failed;
    for (struct join *join = sources->joins; join; join = join->next) {
        struct join_key *key = find_reader(join, read->id);
        join->is_recalled |= read->id == join->recall_query;
        if (key || read->id == join->recall_query)
            completions_wake(sources, join->job);
        if (!key)
            continue;
        join->query_count--;
        key->query = 0;
        key->state = failed ? key->state : MAX_OF(key->state, JOIN_WAITING);
        // A full disk may hold the write back. A result that damage has destroyed is awaited again.
        for (size_t i = 0; i < key->part_count; i++) {
            failed |=
                has_part(key, i) && !key->parts[i].proof.size && sources->self->storage != EVENT_STORAGE_OK;
            if (!failed && !key->parts[i].proof.size)
                key->parts[i].first_ms = key->parts[i].last_ms = 0;
        }
        join->has_work |= !failed;
    }
}
