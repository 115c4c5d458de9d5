#include "tests/property/oracle.h"

#include <stddef.h>

#define EACH_FACT(each, model)                                                                               \
    const struct fact *each = (model)->facts;                                                                \
    each < (model)->facts + (model)->count;                                                                  \
    each++

int namespace_of(int job)
{
    return job / JOBS_PER_NAMESPACE;
}

static enum expectation both(enum expectation a, enum expectation b)
{
    return a < b ? a : b;
}

static enum expectation exactly_if(bool condition)
{
    return condition ? MUST : MUST_NOT;
}

static bool has_labels(unsigned labels, unsigned wanted)
{
    if (labels & (SITE_LAB | SITE_PROD))
        labels |= SITE_ANY;
    return (wanted & ~labels) == 0;
}

// --- operator keys ---

static bool has_bit(unsigned set, unsigned index)
{
    return set >> index & 1;
}

static bool is_in_scope(const struct grant *grant, const struct fact *fact)
{
    const bool has_namespace = has_bit(grant->namespaces, (unsigned)namespace_of(fact->job));
    const bool may_define = has_namespace && (grant->actions & DEFINE);
    const bool may_trigger = has_namespace && (grant->actions & TRIGGER);
    switch (fact->kind) {
    case FACT_INVITE:
        return (grant->actions & INVITE) && has_labels(fact->labels, grant->labels);
    case FACT_DEFINITION:
        return may_define && has_bit(grant->users, fact->user) && has_labels(fact->labels, grant->labels);
    case FACT_DELETE:
    case FACT_SECRET:
    case FACT_SECRET_DELETE:
        return may_define;
    case FACT_PAUSE:
    case FACT_RESUME:
        return has_namespace && (grant->actions & PAUSE);
    case FACT_REQUEST:
        return may_trigger && (!fact->has_overrides || (may_define && has_bit(grant->users, fact->user)));
    case FACT_EVENT:
        return may_trigger;
    default: // only a key without restrictions can label, replace or expel a node
        return false;
    }
}

static const struct grant *grant_at(const struct model *model, unsigned number)
{
    return model->is_narrowed && number >= NARROWING_NUMBER ? &model->narrowed : &model->first;
}

static bool is_revoked(const struct model *model)
{
    return model->revocation_number && model->head >= model->revocation_number;
}

static bool is_before_expiry(const struct grant *grant, int64_t at_ms)
{
    return !grant->expires_ms || at_ms <= grant->expires_ms;
}

// A restricted key adds only nodes that have exactly its labels, and revokes no token for good.
static bool may_invite(const struct model *model, const struct fact *invite)
{
    const struct grant *grant = grant_at(model, model->head);
    return !invite->is_final && (invite->labels == model->first.labels ||
                                 (invite->labels == grant->labels && (grant->actions & INVITE)));
}

// Judges a record that needs an operator's signature. `listed` is the record that a narrowing or revocation
// must list: the record itself, or an admission that rests on it.
static bool is_signed_by_operator(const struct model *model, const struct fact *fact,
                                  const struct fact *listed)
{
    if (fact->is_forged || fact->authority_number > model->head)
        return false;
    if (fact->signer != RESTRICTED)
        return fact->signer == ADMIN;
    const struct grant *named = grant_at(model, fact->authority_number);
    if (fact->authority_number < GRANT_NUMBER || !is_in_scope(named, fact))
        return false;
    if (fact->kind == FACT_INVITE && !may_invite(model, fact))
        return false;
    if (listed->kind != FACT_INVITE && !is_before_expiry(named, listed->at_ms))
        return false;
    if (fact->kind == FACT_DEFINITION && named->max_priority && fact->priority > named->max_priority)
        return false;
    if (!is_in_scope(grant_at(model, model->head), fact) && !listed->is_kept_by_narrowing)
        return false;
    return !is_revoked(model) || listed->is_kept_by_revocation;
}

// On workers, a job follows only the namespaces of its key.
static bool follows_others(const struct grant *grant, const struct fact *fact)
{
    return fact->kind == FACT_DEFINITION && fact->is_worker &&
           !(has_bit(grant->namespaces, (unsigned)fact->event_namespace) &&
             has_bit(grant->namespaces, (unsigned)namespace_of(fact->upstream)));
}

bool oracle_is_authorized(const struct model *model, const struct fact *fact)
{
    const struct grant *grant = grant_at(model, model->head);
    return oracle_is_valid(model, fact) &&
           (fact->signer != RESTRICTED ||
            (!is_revoked(model) && is_in_scope(grant, fact) && !follows_others(grant, fact) &&
             is_before_expiry(grant, fact->at_ms)));
}

// Returns true if an operator's record may start a command now on a node with these labels.
static bool may_run(const struct model *model, const struct fact *fact, unsigned labels)
{
    const struct grant *grant = grant_at(model, model->head);
    return oracle_is_authorized(model, fact) &&
           (fact->signer != RESTRICTED ||
            (is_before_expiry(grant, model->now_ms) && has_labels(labels, grant->labels)));
}

// --- nodes ---

bool oracle_is_expelled(const struct model *model, enum actor node)
{
    for (EACH_FACT(fact, model))
        if (fact->is_expulsion && fact->node == node && oracle_is_valid(model, fact))
            return !model->is_partial;
    return false;
}

static bool is_attackers_token_revoked(const struct model *model)
{
    for (EACH_FACT(fact, model))
        if (fact->is_final && !fact->is_hostile)
            return !model->is_partial;
    return false;
}

static bool is_admitted(const struct model *model, const struct fact *admission, unsigned inviters);

// `inviters` is the set of nodes whose membership depends on this answer, which rules out circular proofs.
static bool has_joined(const struct model *model, enum actor node, bool as_peer, unsigned inviters)
{
    if (node != NOBODY && (node < WORKER || (node == WORKER && !as_peer)))
        return true;
    if (has_bit(inviters, node))
        return false;
    for (EACH_FACT(fact, model))
        if (fact->kind == FACT_ADMISSION && fact->node == node && !(as_peer && fact->base->is_worker) &&
            is_admitted(model, fact, inviters | 1u << node))
            return true;
    return false;
}

static bool is_admitted(const struct model *model, const struct fact *admission, unsigned inviters)
{
    const struct fact *invite = admission->base;
    if (admission->is_forged || !admission->has_proof || invite->node != admission->signer ||
        admission->use >= invite->uses || admission->at_ms > invite->expires_ms ||
        (invite->name && invite->name != admission->name))
        return false;
    // The attacker lacks the keys of honest nodes. An expulsion lists only the honest admissions.
    if (admission->is_hostile && (admission->node < PEER || oracle_is_expelled(model, admission->signer) ||
                                  is_attackers_token_revoked(model)))
        return false;
    return is_signed_by_operator(model, invite, invite) && is_signed_by_operator(model, invite, admission) &&
           has_joined(model, admission->signer, true, inviters);
}

bool oracle_is_member(const struct model *model, enum actor node)
{
    return has_joined(model, node, false, 0);
}

static bool is_active_node(const struct model *model, enum actor node)
{
    return oracle_is_member(model, node) && !oracle_is_expelled(model, node);
}

bool oracle_is_valid(const struct model *model, const struct fact *fact)
{
    if (fact->kind == FACT_ADMISSION)
        return is_admitted(model, fact, 0);
    if (fact->kind == FACT_EVENT && fact->signer < NODE_END)
        return !fact->is_forged && is_active_node(model, fact->signer);
    return is_signed_by_operator(model, fact, fact);
}

bool oracle_describes(const struct model *model, const struct fact *fact, enum actor node)
{
    if ((fact->kind != FACT_ADMISSION && fact->kind != FACT_NODE) || fact->node != node)
        return false;
    // A stolen node can join again with a restricted key's invite, but its first admission prevails.
    return (!fact->is_hostile || node >= STRANGER || model->is_partial) && oracle_is_valid(model, fact);
}

bool oracle_is_worker(const struct model *model, enum actor node)
{
    bool is_worker = false;
    for (EACH_FACT(fact, model)) {
        if (fact->kind == FACT_NODE && oracle_describes(model, fact, node))
            return fact->is_worker;
        is_worker |= fact->kind == FACT_ADMISSION && fact->node == node && fact->base->is_worker &&
                     oracle_is_valid(model, fact);
    }
    return is_worker;
}

const struct fact *oracle_labels_of(const struct fact *identity)
{
    return identity->kind == FACT_ADMISSION ? identity->base : identity;
}

static const struct fact *original_identity(const struct model *model, enum actor node)
{
    for (EACH_FACT(fact, model))
        if (!fact->is_hostile && oracle_describes(model, fact, node))
            return fact;
    return NULL;
}

// --- jobs ---

static bool is_newer(const struct fact *a, const struct fact *b)
{
    if (a->incarnation != b->incarnation)
        return a->incarnation > b->incarnation;
    return a->version != b->version ? a->version > b->version : a->at_ms > b->at_ms;
}

static bool is_resumed(const struct model *model, const struct fact *pause)
{
    for (EACH_FACT(fact, model))
        if (fact->kind == FACT_RESUME && fact->base == pause && fact->job == pause->job &&
            fact->incarnation == pause->incarnation && oracle_is_valid(model, fact))
            return true;
    return false;
}

static struct job_state newest_version(const struct model *model, int job, enum fact_kind version,
                                       enum fact_kind deletion)
{
    const struct fact *newest = NULL;
    for (EACH_FACT(fact, model))
        if ((fact->kind == version || fact->kind == deletion) && fact->job == job &&
            (!newest || is_newer(fact, newest)) && oracle_is_valid(model, fact))
            newest = fact;
    struct job_state state = {.incarnation = newest ? newest->incarnation : 0};
    if (!newest || newest->kind == deletion)
        return state;
    state.definition = newest;
    state.is_authorized = oracle_is_authorized(model, newest);
    return state;
}

struct job_state oracle_secret(const struct model *model, int job)
{
    return newest_version(model, job, FACT_SECRET, FACT_SECRET_DELETE);
}

const struct fact *oracle_readable_secret(const struct model *model, int job, enum actor node)
{
    const struct fact *secret = oracle_secret(model, job).definition;
    return secret && has_bit(secret->recipients, node) && may_run(model, secret, ~0u) ? secret : NULL;
}

struct job_state oracle_job(const struct model *model, int job)
{
    struct job_state state = newest_version(model, job, FACT_DEFINITION, FACT_DELETE);
    for (EACH_FACT(fact, model))
        state.is_paused |= fact->kind == FACT_PAUSE && fact->job == job &&
                           fact->incarnation == state.incarnation && oracle_is_valid(model, fact) &&
                           !is_resumed(model, fact);
    return state;
}

static bool selects(const struct fact *definition, const struct fact *identity)
{
    const struct fact *source = oracle_labels_of(identity);
    return has_labels(source->labels, definition->labels) && (!source->is_worker || definition->is_worker) &&
           (!definition->name || definition->name == identity->name);
}

// --- what a node says about runs ---

static bool acts_as_worker(const struct model *model, const struct fact *identity)
{
    return model->is_partial ? oracle_labels_of(identity)->is_worker
                             : oracle_is_worker(model, identity->node);
}

// Returns true if this version of the job lets the node sign the record. A worker owns only a job that is
// pinned to it. Any peer may own the other jobs of workers, but cannot report that an attempt succeeded.
static bool gives_say(const struct model *model, const struct fact *version, const struct fact *identity,
                      const struct fact *record)
{
    const bool is_worker = acts_as_worker(model, identity);
    if (is_worker && !version->is_worker)
        return false;
    const bool is_attempt = record->kind == FACT_RESULT && !record->is_summary;
    if (!version->is_worker || version->name)
        return selects(version, identity);
    if (is_worker)
        return selects(version, identity) && is_attempt;
    return selects(version, identity) || !(is_attempt && record->is_ok);
}

// Returns true if some version of the job gives the node a say, under any identity that the node was given.
static bool ever_had_say(const struct model *model, const struct fact *record, bool is_for_runner)
{
    for (EACH_FACT(identity, model)) {
        if (!oracle_describes(model, identity, record->signer))
            continue;
        for (EACH_FACT(version, model)) {
            if (version->kind != FACT_DEFINITION || version->job != record->job ||
                !gives_say(model, version, identity, record))
                continue;
            // A job that is deleted and added again is a new job. The runner cannot tell their results apart.
            if (!is_for_runner && version->incarnation < record->incarnation)
                continue;
            // A node cannot use a name that another node holds. The runner does not check this.
            if (!is_for_runner && version->name && version->name < PEER && version->name != record->signer)
                continue;
            // A runner may have verified a version before its key was narrowed or revoked.
            if (oracle_is_valid(model, version) ||
                (is_for_runner && version->signer == RESTRICTED && is_in_scope(&model->first, version)))
                return true;
        }
    }
    return false;
}

// Returns true if the node certainly has the name and labels that the administrator gave it.
static bool is_unchanged(const struct model *model, enum actor node)
{
    for (EACH_FACT(fact, model))
        if (fact->is_hostile && oracle_describes(model, fact, node))
            return false;
    return node < STRANGER && !oracle_is_expelled(model, node);
}

static bool may_be_peer(const struct model *model, enum actor node)
{
    for (EACH_FACT(fact, model))
        if (oracle_describes(model, fact, node) && !acts_as_worker(model, fact))
            return true;
    return false;
}

static enum expectation has_say(const struct model *model, const struct fact *fact, bool is_for_runner)
{
    const struct fact *current = oracle_job(model, fact->job).definition;
    if (fact->is_forged || !oracle_is_member(model, fact->signer))
        return MUST_NOT;
    if (fact->kind == FACT_RESULT && fact->node && fact->node != fact->signer)
        return MUST_NOT; // another node's task
    if (current && current->incarnation == fact->incarnation && is_unchanged(model, fact->signer) &&
        gives_say(model, current, original_identity(model, fact->signer), fact))
        return MUST;
    // Any peer can record that a run did not happen.
    if ((fact->kind == FACT_SKIP ? !fact->is_pausing : fact->is_summary && !fact->is_ok) &&
        may_be_peer(model, fact->signer))
        return MAY;
    return ever_had_say(model, fact, is_for_runner) ? MAY : MUST_NOT;
}

// Returns true if the record is about a deleted job. A node may lack its versions, and then believes any
// node.
static bool is_of_deleted_job(const struct model *model, const struct fact *record)
{
    return oracle_job(model, record->job).incarnation > record->incarnation;
}

enum expectation oracle_has_say(const struct model *model, const struct fact *fact)
{
    const enum expectation answer = has_say(model, fact, false);
    if (fact->node && fact->node != fact->signer &&
        (fact->kind == FACT_RESULT || oracle_is_worker(model, fact->signer)))
        return MUST_NOT; // another node's task
    return answer == MUST_NOT && has_joined(model, fact->signer, true, 0) && is_of_deleted_job(model, fact)
               ? MAY
               : answer;
}

// --- starts ---

static enum expectation request_allows(const struct model *model, const struct start *start, unsigned labels)
{
    const struct fact *request = start->cause, *definition = start->definition;
    return exactly_if(may_run(model, request, labels) && !request->is_cancel &&
                      request->job == definition->job && request->incarnation == definition->incarnation &&
                      (!request->node || request->node == start->node) &&
                      (!request->has_overrides || request->user == definition->user));
}

// A worker's events start only the jobs that name it or have `workers: yes`.
static bool fires(const struct model *model, const struct fact *identity, const struct fact *definition)
{
    return definition->event_name ? definition->event_name == identity->name
                                  : definition->is_worker || !acts_as_worker(model, identity);
}

static enum expectation event_allows(const struct model *model, const struct start *start, unsigned labels)
{
    const struct fact *event = start->cause, *definition = start->definition;
    if (namespace_of(event->job) != definition->event_namespace || event->is_forged)
        return MUST_NOT;
    if (event->signer >= NODE_END)
        return exactly_if(definition->event_from != FROM_NODES && may_run(model, event, labels));
    if (definition->event_from == FROM_OPERATORS)
        return MUST_NOT;
    if (is_unchanged(model, event->signer))
        return exactly_if(fires(model, original_identity(model, event->signer), definition));
    for (EACH_FACT(identity, model))
        if (oracle_describes(model, identity, event->signer) && fires(model, identity, definition))
            return MAY;
    return MUST_NOT;
}

static enum expectation upstream_allows(const struct model *model, const struct start *start)
{
    const struct fact *record = start->cause, *definition = start->definition;
    if (record->job != definition->upstream || record->node || (definition->needs_success && !record->is_ok))
        return MUST_NOT;
    return has_say(model, record, true);
}

static enum expectation cause_allows(const struct model *model, const struct start *start, unsigned labels)
{
    if (!start->cause)
        return MUST;
    if (oracle_is_expelled(model, start->cause->signer))
        return MUST_NOT;
    if (start->cause->kind == FACT_REQUEST)
        return request_allows(model, start, labels);
    // A runner keeps the role with which its node joined, even if the node has joined again as a worker.
    if (start->cause->signer == PEER && start->node == PEER && oracle_is_worker(model, PEER))
        return MAY;
    return start->cause->kind == FACT_EVENT ? event_allows(model, start, labels)
                                            : upstream_allows(model, start);
}

static bool may_run_on(const struct model *model, const struct fact *definition, const struct fact *identity)
{
    return selects(definition, identity) && may_run(model, definition, oracle_labels_of(identity)->labels);
}

// Judges a start by the state of the job. A replaced version may still start while both signers are
// authorized and both versions select the node.
static enum expectation state_allows(const struct model *model, const struct start *start,
                                     const struct fact *identity)
{
    const struct job_state state = oracle_job(model, start->definition->job);
    if (!state.definition || state.is_paused || oracle_is_expelled(model, start->node))
        return MUST_NOT;
    if (state.definition == start->definition)
        return MUST;
    return state.definition->base == start->definition && may_run_on(model, state.definition, identity)
               ? MAY
               : MUST_NOT;
}

enum expectation oracle_may_start(const struct model *model, const struct start *start)
{
    const struct fact *identity = original_identity(model, start->node);
    const unsigned slots = grant_at(model, model->head)->slots;
    if (!may_run_on(model, start->definition, identity) ||
        (start->definition->signer == RESTRICTED && slots && start->running_count >= slots))
        return MUST_NOT;
    return both(model->is_partial ? MAY : state_allows(model, start, identity),
                cause_allows(model, start, oracle_labels_of(identity)->labels));
}
