#include "node/core/requests/api/job_problems.h"

#include "crdt/directory_node.h"
#include "crdt/permission_check.h"
#include "crdt/secret_reach.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/lost_requests.h"
#include "node/core/requests/api/api.h"
#include "proto/record/transient_job.h"

#include <stdlib.h>
#include <string.h>

static struct control_problem about_job(const struct job *job)
{
    return problem_about(definition_channel_name(job->name) ? CONTROL_OF_CHANNEL : CONTROL_OF_JOB, job->name);
}

static void add_failure(const struct job *job, const struct health_summary *summary,
                        struct problem_list *found)
{
    const char *outcome = ledger_status_text(summary->status), *channel = definition_channel_name(job->name);
    problem_add(found, about_job(job),
                channel ? reason_make(REASON_FINDING_CHANNEL_FAILED, channel, outcome)
                        : reason_make(REASON_FINDING_JOB_FAILED, job->name, outcome));
}

// Reports why a job cannot run or is overdue. If a problem comes from another node, the message says so,
// because this node cannot verify it.
static void add_job_problem(const struct api *api, const struct job *job, const struct api_job_state *state,
                            struct problem_list *found)
{
    const char *problem = state->health.problem.packed, *zone_problem = jobs_zone_problem(api->jobs, job);
    if (reason_find(problem, REASON_SIGNER_QUARANTINED)) // one finding covers the key
        return;
    if (transient_is_job(job->name)) {
        char batch[NAME_JOB_SIZE];
        transient_strip(job->name, batch);
        problem_add(found, about_job(job),
                    reason_make(REASON_FINDING_WORK_BLOCKED,
                                job->spec.fanout_kind == SPREAD_TASKS ? batch : job->name, problem));
        return;
    }
    if (reason_code(problem) == REASON_OVERDUE || state->health.summary.state == HEALTH_OVERDUE) {
        problem_add(found, about_job(job), reason_make(REASON_FINDING_JOB_OVERDUE, job->name, problem));
        return;
    }
    if (zone_problem && strcmp(problem, zone_problem) == 0) {
        problem_add(found, problem_about_node(api, &api->self->id),
                    reason_make(REASON_FINDING_ZONE_UNKNOWN, problem));
        return;
    }
    struct reason finding =
        reason_make(REASON_FINDING_JOB_PROBLEM, job->name,
                    state->is_reported ? reason_make(REASON_FINDING_REPORTED, problem).packed : problem);
    if (!reason_has_advice(problem))
        reason_append(&finding, reason_make(REASON_FINDING_EDIT_JOB, job->name).packed);
    problem_add(found, about_job(job), finding);
}

// Reports unhealthy jobs (alerts/health_check.h). Those that failed come first.
static void find_unhealthy(const struct api *api, uint64_t query, struct problem_list *found)
{
    const bool is_worker = fleet_is_worker(api->fleet, &api->self->id);
    const struct job **others = NULL;
    size_t count = 0, capacity = 0;
    JOBS_FOR_EACH_ACTIVE (i, api->jobs) {
        const struct job *job = api->jobs->items[i];
        if (!job->row || (is_worker && !jobs_runs_on(api->jobs, job, &api->self->id)))
            continue;
        const struct api_job_state state = api_job_state(api, job, query);
        const enum health_state health = state.health.summary.state;
        if (health == HEALTH_FAILED &&
            reason_code(state.health.problem.packed) != REASON_FAILED_ON_OFFLINE_NODE)
            add_failure(job, &state.health.summary, found);
        if (health == HEALTH_FAILED ? state.health.problem.packed[0] != 0 : health_is_bad(health))
            *APPEND(others, count, capacity) = job;
    }
    for (size_t i = 0; i < count; i++) {
        const struct api_job_state state = api_job_state(api, others[i], query);
        add_job_problem(api, others[i], &state, found);
    }
    free(others);
}

// Reports the nodes that a job for all nodes leaves out because they lack a feature. Other jobs simply run
// elsewhere, or have no eligible node.
static void find_missing_features(const struct api *api, struct problem_list *found)
{
    JOBS_FOR_EACH_ACTIVE (i, api->jobs) {
        const struct job *job = api->jobs->items[i];
        bool is_for_all = job->spec.is_per_node || job->spec.fanout_kind == SPREAD_ROLLING;
        if (!job->row || !is_for_all || job->spec.runs_anywhere || job->problem ||
            transient_is_job(job->name))
            continue;
        const struct jobs_reach reach = jobs_reach_of(api->jobs, job);
        for (const struct directory_node *node = NULL;
             reach.definition && (node = directory_next(&api->self->directory, node));) {
            const char *feature = jobs_find_missing_feature(api->fleet, reach.definition, &node->id);
            if (feature && fleet_is_counted(api->fleet, &node->id) && jobs_selects(&reach, node))
                problem_add(found, about_job(job),
                            reason_make(REASON_FINDING_JOB_PROBLEM, job->name,
                                        reason_make(REASON_OWNER_TOO_OLD, feature, node->name).packed));
        }
    }
}

// Returns what keeps the job from using the secret, or an empty reason. A node without the secret is no
// problem if the secret's selection leaves it out and the job runs elsewhere.
static struct reason check_secret(const struct api *api, const struct job *job, const char *secret_name)
{
    const struct jobs_reach reach = jobs_reach_of(api->jobs, job);
    const char *namespace_name = reach.definition->namespace_name;
    struct table_job *entry = table_find_secret(&api->self->table, namespace_name, secret_name);
    char full[NAME_JOB_SIZE];
    name_join_job(namespace_name, secret_name, full);
    const char *name = name_short_job(full);
    if (!entry || !entry->active)
        return reason_make(REASON_SECRET_UNKNOWN, name, name);
    const struct node_id signer = table_record_signer(entry->active);
    if (!table_job_is_runnable(entry) ||
        permission_has_expired(&api->self->authority, &signer, api->self->wall_ms))
        return reason_make(REASON_SECRET_SIGNER_DENIED, name, name);
    const struct secret *secret = table_job_secret(entry);
    for (const struct directory_node *node = NULL; (node = jobs_next_node(api->jobs, job, node));)
        if (!secret_is_sealed_to(entry, &node->id) &&
            (!reach.secrets || secret_selects(&secret->selection, node)))
            return reason_make(REASON_SECRET_NOT_SEALED, name, node->name);
    return (struct reason){0};
}

// Reports each job's first unusable secret, before a run is denied for it.
static void find_missing_secrets(const struct api *api, struct problem_list *found)
{
    JOBS_FOR_EACH_ACTIVE (i, api->jobs) {
        const struct job *job = api->jobs->items[i];
        if (!job->row || !job->row->active || job->spec.runs_anywhere || job->problem ||
            transient_is_job(job->name))
            continue;
        const struct definition *definition = jobs_definition(api->jobs, job);
        struct reason problem = {0};
        for (size_t k = 0; k < definition->secret_count && !problem.packed[0]; k++)
            problem = check_secret(api, job, definition->secrets[k].name);
        if (problem.packed[0])
            problem_add(found, about_job(job),
                        reason_make(REASON_FINDING_JOB_PROBLEM, job->name, problem.packed));
    }
}

// Returns true if one of the tags may stand for a quarantined job or key.
static bool may_have_quarantined(const struct features *features)
{
    const struct features plain = features_of_build();
    for (size_t i = 0; features && i < COUNT_OF(features->tags); i++)
        if (features->tags[i] & 1 && !features_has_tag(&plain, features->tags[i]))
            return true;
    return false;
}

// A worker may be stolen, so its word accuses no key on other nodes.
static void find_quarantined_keys(const struct api *api, const struct directory_node *node,
                                  struct problem_list *found)
{
    const struct authority_log *log = &api->self->authority;
    const struct features *features = fleet_features(api->fleet, &node->id);
    const bool is_trusted = !node->is_worker || node_id_equal(&node->id, &api->self->id);
    for (size_t i = 0; i <= log->operator_count; i++) {
        const struct node_id key = i ? log->operators[i - 1].id : (struct node_id){0};
        if (jobs_announces_quarantine(features, key.b) &&
            (!i || share_owner_of_key(log, &key).class == SHARE_RESTRICTED))
            problem_add(found, problem_about_node(api, &node->id),
                        is_trusted ? jobs_explain_key_quarantine(api->jobs, &node->id, &key)
                                   : reason_make(REASON_WORKER_QUARANTINES_KEYS, node->name));
    }
}

// Reports the jobs that jobs_update() has left out, also after their key is revoked.
static void find_unread_jobs(const struct api *api, const struct node_id *key, struct problem_list *found)
{
    uint64_t count = 0;
    for (const struct table_job *row = NULL; (row = table_next_job(&api->self->table, row));) {
        const struct node_id signer = row->active ? table_record_signer(row->active) : (struct node_id){};
        char name[NAME_JOB_SIZE];
        table_job_get_name(row, name);
        count += node_id_equal(&signer, key) && !jobs_find(api->jobs, name);
    }
    const struct authority_log_operator *operator_ = authority_log_find_operator(&api->self->authority, key);
    if (count && operator_)
        problem_add(found, problem_about_node(api, &api->self->id),
                    reason_make(REASON_KEY_UNREAD, count, operator_->name));
}

void job_problems_find_quarantined(const struct api *api, struct problem_list *found)
{
    for (size_t i = 0; i < api->self->quarantine.held_count; i++)
        if (api->self->quarantine.held[i].is_unread)
            find_unread_jobs(api, &api->self->quarantine.held[i].id, found);
    for (size_t i = 0; i < api->self->quarantine.count; i++) {
        const struct quarantine_item *item = &api->self->quarantine.items[i];
        char id[2 * 6 + 1];
        hex_encode(item->mark.record.b, sizeof id / 2, id);
        if (quarantine_is_missing(item, &api->self->table))
            problem_add(found, problem_about_node(api, &api->self->id),
                        reason_make(REASON_RECORD_QUARANTINED, id, item->mark.job));
    }
    for (const struct directory_node *node = NULL; (node = directory_next(&api->self->directory, node));) {
        const struct features *features = node->is_revoked ? NULL : fleet_features(api->fleet, &node->id);
        if (!may_have_quarantined(features))
            continue;
        find_quarantined_keys(api, node, found);
        for (size_t i = 0; i < api->jobs->count; i++) {
            const struct job *job = api->jobs->items[i];
            if (job->row && jobs_announces_quarantine(features, job->spec.definition_id.b))
                problem_add(found, about_job(job),
                            reason_make(REASON_FINDING_JOB_PROBLEM, job->name,
                                        reason_make(REASON_JOB_QUARANTINED, node->name, job->name).packed));
        }
    }
}

// Reports the nodes that the owners of jobs and batches avoid (job/outliers.h).
static void find_avoided_nodes(const struct api *api, uint64_t query, struct problem_list *found)
{
    JOBS_FOR_EACH_ACTIVE (i, api->jobs) {
        const struct job *job = api->jobs->items[i];
        const struct job_reported *reported = outcomes_reported(job);
        struct reason finding = outliers_finding(api->jobs, job);
        if (!finding.packed[0] && reported->query >= query && outliers_is_finding(reported->problem))
            reason_append(&finding, reported->problem);
        if (finding.packed[0])
            problem_add(found, about_job(job), finding);
    }
}

static void find_lost_requests(const struct api *api, uint64_t query, struct problem_list *found)
{
    JOBS_FOR_EACH (i, api->jobs) {
        const struct job *job = api->jobs->items[i];
        if (!job->lost)
            continue;
        const struct reason finding = lost_finding(api->jobs, job, query);
        if (finding.packed[0])
            problem_add(found, about_job(job), finding);
    }
}

void job_problems_find(const struct api *api, uint64_t query, struct problem_list *found)
{
    find_unhealthy(api, query, found);
    find_lost_requests(api, query, found);
    find_avoided_nodes(api, query, found);
    find_missing_features(api, found);
    find_missing_secrets(api, found);
}
