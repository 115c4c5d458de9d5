#include "crdt/permission_check.h"

#include "crdt/hlc_stamp.h"
#include "crdt/scope_match.h"
#include "proto/record/change_records.h"
#include "proto/record/definition.h"
#include "proto/record/secret_record.h"
#include "proto/record/transient_job.h"

#include <stdio.h>
#include <string.h>

bool permission_is_in_scope(const struct scope *scope, const struct permission_request *request)
{
    if (request->needs_unrestricted && !scope_is_unrestricted(scope))
        return false;
    return scope_has_action(scope, request->action) &&
           (!request->other_action || scope_has_action(scope, request->other_action)) &&
           (!request->namespace_name || scope_has_namespace(scope, request->namespace_name)) &&
           (!request->user || scope_has_user(scope, request->user)) &&
           (!request->labels || scope_has_node(scope, request->labels));
}

static bool grant_covers(const struct authority_log_grant *grant, const struct permission_request *request)
{
    if (grant->not_after_ms && request->stamp && stamp_wall_ms(request->stamp) > grant->not_after_ms)
        return false;
    return permission_is_in_scope(&grant->scope, request);
}

const struct scope *permission_find_scope(const struct authority_log *log, const struct node_id *signer)
{
    const struct authority_log_operator *operator_ = authority_log_find_operator(log, signer);
    return operator_ ? &operator_->grants[operator_->grant_count - 1].scope : NULL;
}

struct permission_request permission_for_definition(const struct definition *definition)
{
    return (struct permission_request){.action = SCOPE_DEFINE,
                                       .namespace_name = definition->namespace_name,
                                       .user = definition->user,
                                       .labels = &definition->where,
                                       .job = definition,
                                       .priority = definition_priority(definition),
                                       .needs_unrestricted = definition->is_upgrade,
                                       .stamp = definition->stamp,
                                       .incarnation = definition->incarnation,
                                       .authority_number = definition->authority_number};
}

struct permission_request permission_for_fallback(const struct definition *current,
                                                  const struct definition *fallback)
{
    struct permission_request request = permission_for_definition(current);
    request.user = fallback->user;
    request.needs_unrestricted |= fallback->is_upgrade;
    return request;
}

struct permission_request permission_for_secret(const struct secret *secret)
{
    return (struct permission_request){.action = SCOPE_DEFINE,
                                       .namespace_name = secret->namespace_name,
                                       .stamp = secret->stamp,
                                       .incarnation = secret->incarnation,
                                       .authority_number = secret->authority_number};
}

struct permission_request permission_for_pause(const struct pause *pause)
{
    return (struct permission_request){.action = SCOPE_PAUSE,
                                       .namespace_name = pause->namespace_name,
                                       .stamp = pause->stamp,
                                       .authority_number = pause->authority_number};
}

struct permission_request permission_for_removal(const struct removal *removal)
{
    return (struct permission_request){.action = SCOPE_DEFINE,
                                       .namespace_name = removal->namespace_name,
                                       .stamp = removal->stamp,
                                       .incarnation = removal->incarnation,
                                       .authority_number = removal->authority_number};
}

// Returns true if the operator has lost the permission for a record, and the grant that withdrew it does not
// list the record. Such a record may be backdated.
static bool is_withdrawn(const struct authority_log_operator *operator_,
                         const struct permission_request *request)
{
    const struct authority_log_grant *narrowing = NULL;
    for (size_t i = operator_->grant_count;
         i-- > 0 && !permission_is_in_scope(&operator_->grants[i].scope, request);)
        narrowing = &operator_->grants[i];
    return narrowing && !(request->record && authority_log_keeps(&narrowing->kept, request->record));
}

struct permission_request permission_for_run_request(const char *namespace_name, const char *user,
                                                     uint64_t stamp, uint64_t authority_number)
{
    return (struct permission_request){.action = SCOPE_TRIGGER,
                                       .other_action = user[0] ? SCOPE_DEFINE : NULL,
                                       .namespace_name = namespace_name,
                                       .user = user[0] ? user : NULL,
                                       .stamp = stamp,
                                       .authority_number = authority_number};
}

struct permission_request permission_for_request(const struct run_request *request)
{
    struct permission_request permission = permission_for_run_request(
        request->namespace_name, request->user, request->stamp, request->authority_number);
    if (run_request_names_content(request))
        permission.other_action = SCOPE_DEFINE;
    return permission;
}

static bool is_foreign(const struct scope *scope, const char *pattern)
{
    char namespace_name[NAME_JOB_SIZE];
    snprintf(namespace_name, sizeof namespace_name, "%.*s", (int)strcspn(pattern, "/"), pattern);
    return !scope_has_namespace(scope, namespace_name);
}

const char *permission_find_foreign_source(const struct scope *scope, const struct definition *job)
{
    for (size_t i = job->trigger_count; i-- > 0;) {
        const struct definition_trigger *trigger = &job->triggers[i];
        if (trigger->kind == DEFINITION_EVENT && is_foreign(scope, trigger->name))
            return trigger->name;
        for (size_t k = 0; trigger->kind == DEFINITION_AFTER && k < trigger->job_count; k++)
            if (is_foreign(scope, trigger->jobs[k]))
                return trigger->jobs[k];
    }
    return NULL;
}

bool permission_was_granted(const struct authority_log *log, const struct node_id *signer,
                            const struct permission_request *request)
{
    const struct authority_log_operator *operator_ = authority_log_find_operator(log, signer);
    const struct authority_log_grant *then =
        operator_ ? authority_log_find_grant(operator_, request->authority_number) : NULL;
    // A priority limit that was set later does not stop the job: the run queue lowers its priority.
    return then && grant_covers(then, request) && scope_has_priority(&then->scope, request->priority);
}

enum permission permission_check(const struct authority_log *log, const struct node_id *signer,
                                 const struct permission_request *request)
{
    const struct authority_log_operator *operator_ = authority_log_find_operator(log, signer);
    if (request->authority_number > authority_log_get_head(log).number)
        return PERMISSION_BEHIND;
    if (!operator_)
        return PERMISSION_UNKNOWN;
    if (!permission_was_granted(log, signer, request) || is_withdrawn(operator_, request))
        return PERMISSION_OUT_OF_SCOPE;
    if (operator_->is_revoked)
        return permission_of_revoked(log, signer, request->record, request->incarnation);
    const struct authority_log_grant *now = &operator_->grants[operator_->grant_count - 1];
    if (!grant_covers(now, request))
        return PERMISSION_NARROWED;
    return request->job && definition_allows_workers(request->job) &&
                   permission_find_foreign_source(&now->scope, request->job)
               ? PERMISSION_FOREIGN
               : PERMISSION_GRANTED;
}

bool permission_is_void(const struct authority_log *log, const struct node_id *signer,
                        const struct hash *record)
{
    const struct authority_log_revocation *revocation = authority_log_find_revocation(log, signer);
    return revocation && !(record && authority_log_keeps(&revocation->kept, record));
}

enum permission permission_of_revoked(const struct authority_log *log, const struct node_id *signer,
                                      const struct hash *record, uint64_t incarnation)
{
    return permission_is_void(log, signer, record) || permission_voids_incarnation(log, signer, incarnation)
               ? PERMISSION_VOID
               : PERMISSION_REVOKED;
}

bool permission_voids_incarnation(const struct authority_log *log, const struct node_id *signer,
                                  uint64_t incarnation)
{
    const struct authority_log_revocation *revocation = authority_log_find_revocation(log, signer);
    return revocation && incarnation > PERMISSION_COUNTED_INCARNATION_MAX && incarnation > revocation->stamp;
}

bool permission_has_expired(const struct authority_log *log, const struct node_id *signer, int64_t wall_ms)
{
    const struct authority_log_operator *operator_ = authority_log_find_operator(log, signer);
    int64_t end_ms = operator_ ? operator_->grants[operator_->grant_count - 1].not_after_ms : 0;
    return end_ms && wall_ms > end_ms;
}

bool permission_term_is_postdated(int64_t begin_ms, int64_t end_ms, int64_t wall_ms)
{
    const int64_t skew_ms = 60000; // largest assumed difference between two correct clocks
    return end_ms && begin_ms - wall_ms > MAX_OF(end_ms - begin_ms, skew_ms);
}

bool permission_is_postdated(const struct authority_log *log, const struct node_id *signer, int64_t wall_ms)
{
    const struct authority_log_operator *operator_ = authority_log_find_operator(log, signer);
    const struct authority_log_grant *now = operator_ ? &operator_->grants[operator_->grant_count - 1] : NULL;
    return now && permission_term_is_postdated(now->granted_ms, now->not_after_ms, wall_ms);
}

enum permission permission_check_at(const struct authority_log *log, const struct node_id *signer,
                                    const struct permission_request *request, int64_t wall_ms)
{
    enum permission permission = permission_check(log, signer, request);
    bool is_expired = permission == PERMISSION_GRANTED && permission_has_expired(log, signer, wall_ms);
    return is_expired ? PERMISSION_EXPIRED : permission;
}

struct permission_reach permission_reach_of(const struct authority_log *log, const struct node_id *signer,
                                            uint64_t authority_number)
{
    const struct authority_log_operator *operator_ = authority_log_find_operator(log, signer);
    if (!operator_ || operator_->is_revoked)
        return (struct permission_reach){0};
    const struct authority_log_grant *then = authority_log_find_grant(operator_, authority_number);
    const struct authority_log_grant *now = &operator_->grants[operator_->grant_count - 1];
    return (struct permission_reach){then ? &then->scope : NULL, &now->scope};
}

bool permission_reaches(const struct permission_reach *reach, const struct labels *labels)
{
    return reach->then && scope_has_node(reach->then, labels) && scope_has_node(reach->now, labels);
}

bool permission_is_accepted(enum permission permission)
{
    return permission <= PERMISSION_FOREIGN;
}

const char *permission_text(enum permission permission)
{
    static const char *const TEXTS[] = {
        [PERMISSION_GRANTED] = "granted",
        [PERMISSION_REVOKED] = "signer revoked",
        [PERMISSION_EXPIRED] = "the signer's key has expired",
        [PERMISSION_NARROWED] = "the signer's permissions no longer allow this",
        [PERMISSION_FOREIGN] =
            "on workers, a job may follow only the namespaces of its key; sign it with a wider key",
        [PERMISSION_VOID] = "its signer is revoked",
        [PERMISSION_OUT_OF_SCOPE] = "the signer's permissions do not allow this",
        [PERMISSION_UNKNOWN] = "unknown signer",
        [PERMISSION_BEHIND] = "signed under an authority log entry that this node does not have yet",
    };
    return TEXT_AT(TEXTS, permission, "refused");
}

bool permission_may_repeat(const struct authority_log *log, const struct node_id *signer,
                           const struct definition *definition)
{
    const struct scope *scope = permission_find_scope(log, signer);
    struct permission_request request = permission_for_definition(definition);
    request.other_action = SCOPE_TRIGGER;
    return !transient_is_job(definition->name) || (scope && permission_is_in_scope(scope, &request));
}
