#include "node/cli/client/verified_secrets.h"

#include <stdlib.h>

#include "crdt/scope_match.h"
#include "crdt/secret_reach.h"
#include "node/cli/client/shown_versions.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "proto/base/sorted_array.h"

enum { JOINED_COUNT_MAX = 20 };

static void notice_skipped(struct bytes record, int outcome)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope;
    struct table_record_fields fields;
    const bool has_name =
        !envelope_parse(record, &envelope) && !table_record_read(&envelope, &arena, &fields);
    print_notice("a record of secret %s is left out (%s); if this repeats, do not trust the agent",
                 has_name ? secrets_name(fields.namespace_name, fields.name).text : "(unreadable)",
                 table_outcome_text(outcome));
}

// Deletions stay for good, and a key can sign 200,000, so only that of the named secret is read.
static int load_records(struct session *session, const char *named, struct table *table)
{
    struct control_reply reply;
    struct record_id id;
    client_send(&session->client,
                &(struct control_request){.kind = CONTROL_SECRETS, .job = named, .omits_deleted = true});
    while (client_next(&session->client, CONTROL_REPLY_RECORD, &reply)) {
        const int outcome = table_add(table, &session->trust.log, reply.is.record, &id);
        if (outcome > TABLE_SUPERSEDED) {
            notice_skipped(reply.is.record, outcome);
            continue;
        }
        shown_add(&session->trust, reply.is.record, SHOWN_CURRENT);
    }
    return client_end(&session->client);
}

static int load_members(struct client *client, struct verified_secrets *secrets)
{
    struct control_reply reply;
    client_send(client, &(struct control_request){.kind = CONTROL_MEMBERS});
    while (client_next(client, CONTROL_REPLY_MEMBER, &reply)) {
        const struct control_member *member = &reply.is.member;
        if (member->state == CONTROL_LEFT)
            *APPEND(secrets->left, secrets->left_count, secrets->left_capacity) = member->node;
        else if (!features_has(&member->features, FEATURES_SECRET_PAGES))
            *APPEND(secrets->old, secrets->old_count, secrets->old_capacity) =
                (struct secrets_old_node){member->node, !member->has_unknown_features};
    }
    return client_end(client);
}

int secrets_load(struct session *session, struct verified_secrets *secrets)
{
    return secrets_load_with(session, "", secrets);
}

int secrets_load_with(struct session *session, const char *named, struct verified_secrets *secrets)
{
    if (secrets->is_loaded)
        return COMMAND_DONE;
    secrets_deinit(secrets);
    table_init(&secrets->table);
    RETURN_IF_ERROR(nodes_load(session));
    RETURN_IF_ERROR(load_records(session, named, &secrets->table));
    RETURN_IF_ERROR(load_members(&session->client, secrets));
    secrets->is_loaded = true;
    return COMMAND_DONE;
}

void secrets_deinit(struct verified_secrets *secrets)
{
    table_deinit(&secrets->table);
    free(secrets->left);
    free(secrets->old);
    *secrets = (struct verified_secrets){0};
}

const struct directory_node *secrets_next_node(const struct session *session,
                                               const struct verified_secrets *secrets,
                                               const struct directory_node *last)
{
    size_t at;
    while ((last = directory_next(&session->directory, last)))
        if (!last->is_revoked &&
            !sorted_find(SORTED(secrets->left, secrets->left_count, sorted_by_node), &last->id, &at))
            break;
    return last;
}

struct secret_name secrets_name(const char *namespace_name, const char *name)
{
    char full[NAME_JOB_SIZE];
    struct secret_name shown;
    name_join_job(namespace_name, name, full);
    snprintf(shown.text, sizeof shown.text, "%s", name_short_job(full));
    return shown;
}

bool secrets_can_sync(const struct session *session, struct table_job *entry)
{
    const struct node_id signer = table_record_signer(entry->active);
    const struct authority_log_operator *user = session->signer.operator_;
    return table_job_is_runnable(entry) && secret_find_recipient(table_job_secret(entry), &signer) &&
           (!user || node_id_equal(&user->id, &signer));
}

bool secrets_is_outdated(const struct session *session, const char *namespace_name, const char *name,
                         const struct table_job *entry)
{
    const struct table_record *newest = entry ? table_job_next_record(entry, NULL) : NULL;
    return shown_outranks_secret(&session->trust, namespace_name, name, newest);
}

struct gate_origin secrets_origin(const struct session *session, const struct table_job *entry)
{
    const struct table_job_key key = table_job_get_key(entry);
    const struct node_id signer = table_record_signer(entry->active);
    struct gate_origin origin =
        gate_origin_of(&session->trust, &signer, &entry->active->id, table_job_permission(entry));
    snprintf(origin.subject, sizeof origin.subject, "version %llu of secret %s",
             (unsigned long long)entry->active->version, secrets_name(key.namespace_name, key.name).text);
    origin.is_outdated = secrets_is_outdated(session, key.namespace_name, key.name, entry);
    return origin;
}

json_t *secrets_list_exposed(const struct verified_secrets *secrets, const struct authority_log *log,
                             const struct node_id *id)
{
    json_t *names = json_array();
    for (struct table_job *entry = NULL; (entry = table_next_secret(&secrets->table, entry));) {
        const struct secret *secret = table_job_secret(entry);
        if (secret &&
            (secret_is_sealed_to(entry, id) ||
             authority_log_could_define(authority_log_find_operator(log, id), secret->namespace_name)))
            json_array_append_new(names,
                                  json_string(secrets_name(secret->namespace_name, secret->name).text));
    }
    return names;
}

char *secrets_join(const json_t *names)
{
    return result_join(names, JOINED_COUNT_MAX);
}
