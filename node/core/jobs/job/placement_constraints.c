// placement_constraints.c - decides which nodes may run a job: scope, labels, names, resources, features and
// secrets.
#include "node/core/jobs/job/jobs.h"

#include "crdt/authority_log.h"
#include "crdt/directory_node.h"
#include "crdt/node_directory.h"
#include "crdt/secret_reach.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/zone_agreement.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"

#include <string.h>

const struct resources_item *
jobs_find_shortage(const struct fleet *fleet, const struct definition *definition, const struct node_id *node)
{
    const struct resources *capacity = definition->demand.count ? fleet_capacity(fleet, node) : NULL;
    return capacity ? resources_find_shortage(capacity, &definition->demand) : NULL;
}

const char *jobs_find_missing_feature(const struct fleet *fleet, const struct definition *definition,
                                      const struct node_id *node)
{
    const struct features *features = definition->need_count ? fleet_features(fleet, node) : NULL;
    return features ? features_find_missing(features, definition) : NULL;
}

static uint32_t quarantine_tag(const uint8_t id[static 4])
{
    return (uint32_t)bytes_load(id, 4) | 1;
}

bool jobs_announces_quarantine(const struct features *features, const uint8_t id[static 4])
{
    return features && features_has_tag(features, quarantine_tag(id));
}

static bool announces_key(const struct authority_log *log, const struct features *features,
                          const struct node_id *key)
{
    return (jobs_announces_quarantine(features, key->b) ||
            jobs_announces_quarantine(features, (struct node_id){0}.b)) &&
           quarantine_applies_to(log, key);
}

enum quarantine_cause jobs_quarantine_on(const struct fleet *fleet, const struct job *job,
                                         const struct features *features)
{
    if (jobs_announces_quarantine(features, job->spec.definition_id.b))
        return QUARANTINE_BY_JOB;
    return announces_key(&fleet->self->authority, features, &job->spec.signer) ? QUARANTINE_BY_KEY
                                                                               : QUARANTINE_BY_NOTHING;
}

// Those about a job that runs here do not wait, so that it can be cancelled.
bool jobs_holds_requests(const struct jobs *jobs, const struct job *job, const struct node_id *signer)
{
    const struct quarantine_held_key *held = quarantine_find_held(&jobs->self->quarantine, signer);
    return held && !job->run_count && (held->is_blamed || job->spec.quarantine == QUARANTINE_BY_KEY);
}

struct reason jobs_explain_quarantine(const struct jobs *jobs, const struct job *job,
                                      const struct node_id *node)
{
    const enum quarantine_cause cause =
        jobs_quarantine_on(jobs->fleet, job, fleet_features(jobs->fleet, node));
    const char *name = fleet_node_name(jobs->fleet, node);
    if (cause == QUARANTINE_BY_JOB)
        return reason_make(REASON_JOB_QUARANTINED, name, job->name);
    return cause ? reason_make(REASON_SIGNER_QUARANTINED, name) : (struct reason){0};
}

struct reason jobs_explain_key_quarantine(const struct jobs *jobs, const struct node_id *node,
                                          const struct node_id *key)
{
    const struct authority_log_operator *operator_ = authority_log_find_operator(&jobs->self->authority, key);
    const char *name = fleet_node_name(jobs->fleet, node);
    return operator_ ? reason_make(REASON_KEY_QUARANTINED, operator_->name, name)
                     : reason_make(REASON_KEYS_QUARANTINED, name);
}

void jobs_announce_quarantine(struct jobs *jobs, const uint8_t id[static 4])
{
    if (!features_set_tag(&jobs->self->features, quarantine_tag(id), true))
        return;
    if (!jobs->self->is_ready) // the node announces itself when it gets ready
        return;
    fleet_renew_later(jobs->fleet);
    fleet_dirty(jobs->fleet);
}

struct reason jobs_explain_secrets(const struct jobs *jobs, const struct definition *definition,
                                   const struct directory_node *node)
{
    const struct table *table = &jobs->self->table;
    const char *missing = secret_find_missing(table, definition, &node->id);
    char full[NAME_JOB_SIZE];
    if (!missing)
        return (struct reason){0};
    name_join_job(definition->namespace_name, missing, full);
    const char *name = name_short_job(full);
    return secret_find(table, definition->namespace_name, missing)
               ? reason_make(REASON_SECRET_NOT_SEALED, name, node->name)
               : reason_make(REASON_SECRET_UNKNOWN, name, name);
}

// Returns true if the job's runs go only to nodes that have its secrets: some node that it selects has them
// all, online or not. Otherwise, and in a job for every node, the runner denies the run and says why.
static bool follows_secrets(const struct jobs *jobs, const struct jobs_reach *reach)
{
    const struct definition *definition = reach->definition;
    const struct table *table = &jobs->self->table;
    if (!definition || !definition->secret_count || definition->spread == DEFINITION_SPREAD_ALL ||
        definition->fanout.kind == SPREAD_ROLLING)
        return false;
    struct table_job *first =
        table_find_secret(table, definition->namespace_name, definition->secrets[0].name);
    for (const struct table_job_page *page = NULL; first && (page = table_job_next_page(first, page));)
        for (size_t i = 0; i < page->secret.recipient_count; i++) {
            const struct directory_node *node =
                directory_find(&jobs->self->directory, &page->secret.recipients[i].id);
            if (node && jobs_selects(reach, node) && fleet_state_of(jobs->fleet, &node->id) != FLEET_LEFT &&
                !secret_find_missing(table, definition, &node->id))
                return true;
        }
    return false;
}

// Computes the constraints on which nodes may run the job. A job whose signer is revoked still matches nodes:
// it may not run, but it needs an owner to report that. A deleted job that still has a run in progress
// matches no node.
struct jobs_reach jobs_reach_of(const struct jobs *jobs, const struct job *job)
{
    struct jobs_reach reach = {.is_nowhere = !job->former && !(job->row && job->row->active),
                               .excluded = fleet_is_out(jobs->fleet) || (job->row && job->row->is_withdrawn)
                                               ? &jobs->self->id
                                               : NULL,
                               .fleet = jobs->fleet};
    if (reach.is_nowhere)
        return reach;
    uint64_t number = job->former ? job->former->authority_number : job->row->active->authority_number;
    reach.is_beyond_scope = authority_log_find_revocation(&jobs->self->authority, &job->spec.signer) != NULL;
    reach.scope = permission_reach_of(&jobs->self->authority, &job->spec.signer, number);
    reach.definition = job->spec.runs_anywhere ? NULL : jobs_definition(jobs, job);
    reach.zone_rules = zone_agreement_rules(jobs, job);
    reach.secrets = follows_secrets(jobs, &reach) ? &jobs->self->table : NULL;
    return reach;
}

bool jobs_selects(const struct jobs_reach *reach, const struct directory_node *node)
{
    const struct definition *definition = reach->definition;
    if (node->is_revoked || reach->is_nowhere ||
        (reach->excluded && node_id_equal(reach->excluded, &node->id)) ||
        (!reach->is_beyond_scope && !permission_reaches(&reach->scope, &node->labels)))
        return false;
    if (!definition)
        return !node->is_worker;
    return directory_node_is_selected(node, definition) &&
           !jobs_find_shortage(reach->fleet, definition, &node->id) &&
           !(definition->node[0] && node->has_lost_name);
}

bool jobs_reaches(const struct jobs_reach *reach, const struct directory_node *node)
{
    if (!jobs_selects(reach, node))
        return false;
    return !reach->definition ||
           (!jobs_find_missing_feature(reach->fleet, reach->definition, &node->id) &&
            !(reach->secrets && secret_find_missing(reach->secrets, reach->definition, &node->id)));
}

bool jobs_admits_owner(const struct jobs_reach *reach, const struct directory_node *node)
{
    if (!reach->definition || !definition_lets_any_peer_own(reach->definition))
        return jobs_reaches(reach, node);
    return !node->is_worker && !node->is_revoked &&
           !(reach->excluded && node_id_equal(reach->excluded, &node->id)) &&
           !jobs_find_missing_feature(reach->fleet, reach->definition, &node->id);
}

bool jobs_may_own(const struct jobs *jobs, const struct job *job, const struct node_id *id)
{
    const struct directory_node *node = directory_find(&jobs->self->directory, id);
    const struct jobs_reach reach = jobs_reach_of(jobs, job);
    return node && jobs_admits_owner(&reach, node);
}

bool jobs_prefers(const struct jobs_reach *reach, const struct directory_node *node)
{
    const char *name = reach->definition ? reach->definition->prefer : "";
    return name[0] && !node->has_lost_name && strcmp(name, node->name) == 0;
}

bool jobs_runs_on(const struct jobs *jobs, const struct job *job, const struct node_id *id)
{
    const struct directory_node *node = directory_find(&jobs->self->directory, id);
    const struct jobs_reach reach = jobs_reach_of(jobs, job);
    return node && jobs_reaches(&reach, node);
}

const struct directory_node *jobs_next_node(const struct jobs *jobs, const struct job *job,
                                            const struct directory_node *last)
{
    const struct jobs_reach reach = jobs_reach_of(jobs, job);
    const struct directory *directory = &jobs->self->directory;
    const char *pin = reach.definition ? reach.definition->node : "";
    const bool has_workers = reach.definition && definition_allows_workers(reach.definition);
    while ((last = pin[0]        ? directory_next_named(directory, pin, last)
                   : has_workers ? directory_next(directory, last)
                                 : directory_next_peer(directory, last)))
        if (jobs_selects(&reach, last) && fleet_state_of(jobs->fleet, &last->id) != FLEET_LEFT &&
            !fleet_is_obsolete(jobs->fleet, last))
            break;
    return last;
}
