// planted_holes.c - each hole wraps a function of the product (--wrap in CMakeLists.txt) and omits one check.
#include "tests/property/planted_holes.h"

#include <string.h>

#include "crdt/event_set.h"
#include "crdt/job_table.h"
#include "crdt/scope_match.h"
#include "node/runner/authorize/start_check.h"
#include "proto/record/admission_proof.h"

enum {
    ANY_NAMESPACE,
    ANY_USER,
    ANY_LABELS,
    ANY_KEY_PAUSES,
    ANY_PRIORITY,
    ANY_SLOTS,
    ANY_KEY_LABELS_NODES,
    BACKDATING,
    NO_EXPIRY,
    TRIGGER_OVERRIDES,
    CAUSES_IGNORE_LABELS,
    ANY_SIGNATURE,
    NO_TOKEN_NEEDED,
    EXPELLED_NODES_ADMIT,
    WORKERS_ADMIT,
    INVITES_ADD_LABELS,
    INVITER_NEVER_CHANGES,
    ANY_NODE_HAS_A_SAY,
    ANY_TASK,
    WORKERS_RUN_EVERYTHING,
    WORKERS_HAVE_A_SAY,
    SECRETS_IN_ANY_NAMESPACE,
    TABLE_NOT_RECHECKED,
    EVENTS_NOT_RECHECKED,
    RUNNER_KEEPS_REVOKED,
    RUNNER_KEEPS_NARROWED,
};

const struct hole holes[] = {
    [ANY_NAMESPACE] = {"namespace", "a key acts in every namespace"},
    [ANY_USER] = {"user", "a key runs jobs as every user"},
    [ANY_LABELS] = {"labels", "a key's labels limit nothing"},
    [ANY_KEY_PAUSES] = {"action", "pausing needs no action"},
    [ANY_PRIORITY] = {"priority", "a key's priority is not limited"},
    [ANY_SLOTS] = {"slots", "the runner ignores a key's slot limit"},
    [ANY_KEY_LABELS_NODES] = {"relabel", "a restricted key with `invite` signs node records"},
    [BACKDATING] = {"backdate", "a narrowed or revoked key backdates records"},
    [NO_EXPIRY] = {"expiry", "the jobs of an expired key still start"},
    [TRIGGER_OVERRIDES] = {"override", "`trigger` is enough to change a run's command"},
    [CAUSES_IGNORE_LABELS] = {"reach", "a key's requests and events start commands outside its labels"},
    [ANY_SIGNATURE] = {"signature", "invalid signatures are accepted"},
    [NO_TOKEN_NEEDED] = {"token", "an inviting node admits nodes without the token"},
    [EXPELLED_NODES_ADMIT] = {"expelled", "an expelled node still admits nodes"},
    [WORKERS_ADMIT] = {"worker-admits", "a worker admits nodes"},
    [INVITES_ADD_LABELS] = {"invite", "a restricted key invites nodes with further labels"},
    [INVITER_NEVER_CHANGES] = {"inviter", "a runner ignores the expulsion of the node that invited it"},
    [ANY_NODE_HAS_A_SAY] = {"result", "a result counts from a node on which the job may not run"},
    [ANY_TASK] = {"task", "a node reports another node's task"},
    [WORKERS_RUN_EVERYTHING] = {"worker-runs", "a worker runs jobs without `workers: yes`"},
    [WORKERS_HAVE_A_SAY] = {"worker-says", "a worker's records count like a peer's"},
    [SECRETS_IN_ANY_NAMESPACE] = {"secret", "the runner accepts a key's secrets in every namespace"},
    [TABLE_NOT_RECHECKED] = {"table", "the job table keeps records that arrived before they became void"},
    [EVENTS_NOT_RECHECKED] = {"events", "the event set keeps events that arrived before they became void"},
    [RUNNER_KEEPS_REVOKED] = {"revoked", "the runner keeps a revoked key's pauses, edits and deletions"},
    [RUNNER_KEEPS_NARROWED] = {"narrowed", "the runner keeps a narrowed key's pauses, edits and deletions"},
};
const size_t hole_count = COUNT_OF(holes);

static const struct hole *planted;

void holes_plant(const struct hole *hole)
{
    planted = hole;
}

static bool is_planted(int hole)
{
    return planted == &holes[hole];
}

// Declares the real function and begins the definition of its wrapper.
#define WRAP(type, name)                                                                                     \
    typeof(name) __real_##name, __wrap_##name;                                                               \
    type __wrap_##name

WRAP(bool, scope_has_namespace)(const struct scope *scope, const char *name)
{
    return is_planted(ANY_NAMESPACE) || __real_scope_has_namespace(scope, name);
}

WRAP(bool, scope_has_user)(const struct scope *scope, const char *user)
{
    return is_planted(ANY_USER) || __real_scope_has_user(scope, user);
}

WRAP(bool, scope_has_node)(const struct scope *scope, const struct labels *labels)
{
    return is_planted(ANY_LABELS) || __real_scope_has_node(scope, labels);
}

WRAP(bool, scope_has_action)(const struct scope *scope, const char *action)
{
    return (is_planted(ANY_KEY_PAUSES) && strcmp(action, SCOPE_PAUSE) == 0) ||
           __real_scope_has_action(scope, action);
}

WRAP(bool, scope_has_priority)(const struct scope *scope, uint32_t priority)
{
    return is_planted(ANY_PRIORITY) || __real_scope_has_priority(scope, priority);
}

WRAP(const struct scope *, permission_find_scope)
(const struct authority_log *log, const struct node_id *signer)
{
    static const struct scope without_slot_limit;
    return is_planted(ANY_SLOTS) ? &without_slot_limit : __real_permission_find_scope(log, signer);
}

WRAP(bool, scope_is_unrestricted)(const struct scope *scope)
{
    return is_planted(ANY_KEY_LABELS_NODES) || __real_scope_is_unrestricted(scope);
}

WRAP(bool, authority_log_keeps)(const struct authority_log_kept *kept, const struct hash *record)
{
    return is_planted(BACKDATING) || __real_authority_log_keeps(kept, record);
}

WRAP(enum permission, permission_check_at)
(const struct authority_log *log, const struct node_id *signer, const struct permission_request *request,
 int64_t wall_ms)
{
    return __real_permission_check_at(log, signer, request, is_planted(NO_EXPIRY) ? 0 : wall_ms);
}

WRAP(struct permission_request, permission_for_request)(const struct run_request *request)
{
    struct permission_request permission = __real_permission_for_request(request);
    if (is_planted(TRIGGER_OVERRIDES))
        permission = permission_for_run_request(request->namespace_name, "", request->stamp,
                                                request->authority_number);
    return permission;
}

WRAP(int, check_permission)
(struct check *check, enum reason_code code, const struct node_id *signer,
 const struct permission_request *request)
{
    struct permission_request changed = *request;
    if (is_planted(CAUSES_IGNORE_LABELS) && strcmp(request->action, SCOPE_TRIGGER) == 0)
        changed.labels = NULL;
    return __real_check_permission(check, code, signer, &changed);
}

WRAP(int, envelope_verify)
(const struct envelope *envelope, const struct fleet_id *fleet, const struct public_key *key,
 struct record_id *ret_id)
{
    if (!is_planted(ANY_SIGNATURE) || envelope->kind == ENVELOPE_AUTHORITY)
        return __real_envelope_verify(envelope, fleet, key, ret_id);
    if (ret_id)
        *ret_id = envelope_id(envelope, fleet, key);
    return 0;
}

WRAP(bool, admission_proof_verify)(const struct admission *admission, const struct invite *invite)
{
    return is_planted(NO_TOKEN_NEEDED) || __real_admission_proof_verify(admission, invite);
}

WRAP(bool, directory_node_keeps)(const struct directory_node *node, const struct record_id *admission)
{
    return is_planted(EXPELLED_NODES_ADMIT) || __real_directory_node_keeps(node, admission);
}

WRAP(const struct directory_node *, verified_node)
(const struct verified_records *verified, const struct node_id *id)
{
    const struct directory_node *at_joining = directory_find(&verified->directory, id);
    return is_planted(INVITER_NEVER_CHANGES) && at_joining ? at_joining : __real_verified_node(verified, id);
}

WRAP(bool, directory_node_may_admit)(const struct directory_node *node)
{
    return is_planted(WORKERS_ADMIT) || __real_directory_node_may_admit(node);
}

WRAP(bool, scope_may_invite)(const struct scope *scope, const struct labels *labels)
{
    return is_planted(INVITES_ADD_LABELS) || __real_scope_may_invite(scope, labels);
}

WRAP(enum signer_verdict, signer_judge)
(const struct signer_statement *statement, const struct directory_node *signer,
 const struct definition *definition, int64_t until_ms)
{
    struct directory_node as_peer = *signer;
    as_peer.is_worker = false;
    if (is_planted(WORKERS_HAVE_A_SAY))
        signer = &as_peer;
    return is_planted(ANY_NODE_HAS_A_SAY) ? SIGNER_SELECTED
                                          : __real_signer_judge(statement, signer, definition, until_ms);
}

WRAP(struct signer_statement, signer_statement_of)(const struct event_row *row)
{
    struct signer_statement statement = __real_signer_statement_of(row);
    statement.is_for_other_node &= !is_planted(ANY_TASK);
    return statement;
}

WRAP(bool, directory_node_is_selected)(const struct directory_node *node, const struct definition *definition)
{
    struct directory_node changed = *node;
    changed.is_worker &= !is_planted(WORKERS_RUN_EVERYTHING);
    return __real_directory_node_is_selected(&changed, definition);
}

WRAP(struct permission_request, permission_for_secret)(const struct secret *secret)
{
    struct permission_request request = __real_permission_for_secret(secret);
    if (is_planted(SECRETS_IN_ANY_NAMESPACE))
        request.namespace_name = NULL;
    return request;
}

WRAP(void, table_recheck)(struct table *table, const struct authority_log *log)
{
    if (!is_planted(TABLE_NOT_RECHECKED))
        __real_table_recheck(table, log);
}

WRAP(void, event_set_recheck)(struct event_set *set, const struct event_set_trust *trust)
{
    if (!is_planted(EVENTS_NOT_RECHECKED))
        __real_event_set_recheck(set, trust);
}

WRAP(int, rollback_recheck)(struct rollback_guard *guard, const struct authority_log *log)
{
    return is_planted(RUNNER_KEEPS_REVOKED) ? 0 : __real_rollback_recheck(guard, log);
}

WRAP(int, rollback_narrow)(struct rollback_guard *guard, const struct authority_log *log)
{
    return is_planted(RUNNER_KEEPS_NARROWED) ? 0 : __real_rollback_narrow(guard, log);
}
