#include "node/cli/jobfile/job_change.h"

#include "crdt/hlc_stamp.h"
#include "node/cli/output/print.h"
#include "node/ledger/service_digest.h"
#include "proto/local/control_protocol.h"
#include "proto/record/node_selection.h"

#include <string.h>

static bool has_anchor(const struct definition_trigger *trigger)
{
    return trigger->kind == DEFINITION_EVERY && !trigger->from_end;
}

// Triggers are paired by period and then by order, because an edit of other triggers changes their positions.
void job_change_keep_anchors(struct job_schema_job *job, const struct definition *base)
{
    bool is_paired[LIMIT_TRIGGER_COUNT_MAX] = {false};
    for (size_t i = 0; base && i < job->definition.trigger_count; i++) {
        struct definition_trigger *trigger = &job->triggers[i];
        for (size_t k = 0; has_anchor(trigger) && k < base->trigger_count; k++) {
            const struct definition_trigger *before = &base->triggers[k];
            if (is_paired[k] || !has_anchor(before) || before->period_ms != trigger->period_ms)
                continue;
            is_paired[k] = true;
            if (!(job->anchored >> i & 1))
                trigger->anchor_ms = before->anchor_ms;
            break;
        }
    }
}

bool job_change_is_none(const struct definition *definition, const struct definition *base)
{
    struct hash wanted = definition_content(definition), present = definition_content(base);
    return hash_equal(&wanted, &present);
}

bool job_change_is_signed(const struct definition *definition, const struct definition *base,
                          struct bytes body)
{
    struct definition same = *definition;
    CLEANUP(buffer_deinit) struct buffer encoded = {0};
    definition_set_version(&same, base);
    definition_encode(&same, &encoded);
    // If the bytes differ, compare the content too, because another version of katydid may encode it
    // differently.
    return bytes_equal(buffer_view(&encoded), body) || job_change_is_none(definition, base);
}

void job_change_set_first(struct definition *definition, uint64_t incarnation, uint64_t stamp)
{
    definition->incarnation = incarnation;
    definition->version = 1;
    definition->stamp = stamp;
    definition->edited_from = (struct hash){0};
    definition->replaced_count = 0;
    definition->nodes_since = 0;
    definition->selection_count = 0;
    definition->schedule_version = 1;
    definition->since = stamp;
    definition->relaxed_since = 0;
    definition->webhook_position = 0;
    definition->trigger_id_count = 0;
    definition->drop_count = 0;
    definition->retry_since = 0;
    definition->release = definition_has_releases(definition) ? stamp : 0;
    definition->fallback = (struct hash){0};
}

// Returns a digest of what makes a version of a job with `ensure`: what would restart a service, except for
// the retry policy, the zone of blackouts and the paths that the files came from.
static struct hash hash_ensured(struct definition job)
{
    job.retry_times = job.retry_growth_milli = 0;
    job.retry_delay_ms = job.retry_jitter_ms = 0;
    job.retry_is_linear = false;
    job.zone = "UTC";
    job.files.source_count = 0;
    return service_digest(&job);
}

void job_change_judge_base(struct job_change_base *base, const struct control_rollout *rollout,
                           bool is_doubted)
{
    // A first version need not have succeeded, because there is no better one. With stages or a check, it
    // must have passed somewhere.
    const bool is_only =
        hash_is_zero(&base->definition->fallback) &&
        (rollout->ok_count || !(rollout->failed_count || definition_needs_rollouts(base->definition)));
    // An edit that has left a service without nodes inherits the proof, but no worker could go back to it.
    const struct definition *job = base->definition;
    const bool is_nowhere = definition_is_service(job) && job->spread == DEFINITION_SPREAD_ALL &&
                            job->nodes_since > job->release && !hash_is_zero(&job->fallback) &&
                            rollout->state && !rollout->is_own_only && !rollout->total_count;
    base->is_everywhere =
        !rollout->is_own_only && rollout->ok_count && rollout->ok_count == rollout->total_count;
    base->is_rejected = rollout->state == CONTROL_ROLLOUT_REJECTED;
    base->is_good = !is_doubted && !is_nowhere && !base->is_rejected &&
                    (rollout->is_proven || is_only || rollout->state == CONTROL_ROLLOUT_NONE);
    base->drops_fallback = is_doubted;
    base->failed_count = rollout->failed_count;
}

static bool has_same_stages(const struct spread *a, const struct spread *b)
{
    return a->canary_count == b->canary_count && a->batch_count == b->batch_count &&
           a->batch_percent == b->batch_percent && a->wait_ms == b->wait_ms &&
           a->failed_percent == b->failed_percent;
}

static void set_release(struct definition *definition, const struct job_change_base *base)
{
    const struct definition *before = base->definition;
    const bool is_service = definition_is_service(definition);
    const struct hash wanted = is_service ? service_digest(definition) : hash_ensured(*definition),
                      present = is_service ? service_digest(before) : hash_ensured(*before);
    const bool has_new_plan = definition->nodes_since != before->nodes_since ||
                              !has_same_stages(&definition->stages, &before->stages);
    // A denied version may have taken the release of another command.
    const bool repeats = base->repeats_release || base->is_denied || (base->is_rejected && has_new_plan);
    const bool is_same = hash_equal(&wanted, &present) && before->release && !repeats;
    // Pause, edit and resume is the way to make sure that the old version does not run again.
    const bool is_clean_break = base->is_paused && !is_same && !definition_needs_rollouts(definition);
    definition->release = !definition_has_releases(definition) ? 0
                          : is_same                            ? before->release
                                                               : definition->stamp;
    const struct hash inherited = base->drops_fallback ? (struct hash){0} : before->fallback;
    // A node on which a service has failed still needs the version before it, also after `set --again`.
    const bool is_retry = is_service && hash_equal(&wanted, &present) && !hash_is_zero(&inherited);
    // A new selection may be a mistake, so the definition with the old one is kept.
    const bool moves = is_service && definition->spread == DEFINITION_SPREAD_ALL &&
                       definition->nodes_since != before->nodes_since && base->is_everywhere;
    definition->fallback = ((is_same || is_retry) && !moves) || !base->is_good ? inherited : base->id;
    if (is_clean_break || !definition_may_fall_back(definition, before) ||
        !(is_service || definition->stages.kind || definition->rolls_back))
        definition->fallback = (struct hash){0};
    if (is_service && base->failed_count && !hash_is_zero(&inherited) &&
        hash_equal(&definition->fallback, &base->id))
        print_notice("%s: the last good version, v%llu, has failed on %s; if the new one fails there too, "
                     "nothing that works is left there",
                     definition->name, (unsigned long long)before->version,
                     print_count(base->failed_count, "node").text);
}

static bool tries_more(const struct definition *definition, const struct definition *before)
{
    return definition->retry_times > before->retry_times ||
           (definition->on_lost == DEFINITION_ON_LOST_RERUN && before->on_lost != DEFINITION_ON_LOST_RERUN);
}

void job_change_set_next(struct definition *definition, struct job_change_base *base, uint64_t stamp)
{
    const struct definition *before = base->definition;
    // No listing shows a version's source or the identity of its triggers, so a repair takes over neither.
    const bool is_repair = base->is_denied ? !job_change_is_none(definition, before)
                                           : base->is_foreign && strcmp(definition->user, before->user) != 0;
    if (!definition->source && !(is_repair && base->is_denied))
        definition->source = before->source;
    if (content_ref_equal(&definition->files.attached, &before->files.attached))
        definition->files.changes = NULL;
    if (before->version >= INT64_MAX - 1) { // no valid version follows, so replace the job as a whole
        job_change_set_first(definition, before->incarnation + 2, stamp);
        return;
    }
    definition->incarnation = before->incarnation;
    definition->version = before->version + 1;
    definition->stamp = stamp;
    definition->edited_from = base->id;
    node_selection_inherit(definition, before, base->selections);
    if (base->is_denied) // no review shows the list, which could keep nodes from their waiting tasks
        definition->selection_count = 0;
    definition->settles = base->settles;
    definition->settle_count = base->settle_count;
    definition->replaced = base->replaced;
    definition->replaced_count = definition_list_replaced(base->is_foreign ? &(struct definition){0} : before,
                                                          &base->id, stamp_wall_ms(stamp), base->replaced);
    if (is_repair)
        trigger_ids_renew(definition, before);
    else
        trigger_ids_inherit(definition, before, base->trigger_ids);
    parameters_inherit_drops(definition, before, base->drops);
    definition->retry_since = tries_more(definition, before) ? stamp : MIN_OF(before->retry_since, stamp);
    set_release(definition, base);
}
