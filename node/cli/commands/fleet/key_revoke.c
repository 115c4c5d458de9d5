// key_revoke.c - `key revoke`: invalidates an operator's key. With --adopt, also re-signs that operator's
// jobs with the caller's key.
#include <stdlib.h>
#include <string.h>

#include "crdt/permission_check.h"
#include "crdt/root_keys.h"
#include "crdt/scope_match.h"
#include "crdt/table_record.h"
#include "node/cli/client/job_view.h"
#include "node/cli/client/own_entries.h"
#include "node/cli/client/session.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/client/verified_secrets.h"
#include "node/cli/commands/batches/batches.h"
#include "node/cli/commands/fleet/key.h"
#include "node/cli/commands/fleet/revocation_list.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/ledger/definition_validator.h"
#include "node/os/clock.h"
#include "proto/base/typo_suggestion.h"
#include "proto/record/record_batch_framing.h"

// ---- selecting the key ----

enum {
    ADOPTION_MS = 10000,     // longest delay of the revocation for the sake of --adopt
    BATCH_LISTING_MS = 3000, // longest delay of the report for the sake of the key's batches
    // What is adopted counts towards the user's share of the audit log. So one command takes over this part
    // of --store-size from a restricted key, which is half of what a share has left when `status` warns.
    ADOPTION_STORE_PARTS = 32,
    // And at most this, whatever the agent says, because other peers may be smaller. It holds the 1,000 jobs
    // that such a key may have by default.
    ADOPTION_BYTES_MAX = 1024 * 1024,
};

struct adoption { // where the report names what a record adopts
    json_t *names;
    size_t index;
};

struct revoking {
    struct session session;
    struct key_root root;
    struct node_id id;
    struct public_key key;
    char name[NAME_SIZE];
    bool is_root;    // the key is a root key, not an operator key
    bool is_revoked; // the key was already revoked
    bool is_doubted; // see had_lost_rights()
    bool adopts;
    bool has_refusal;    // the user or the agent has refused an adoption
    bool may_ask;        // the revocation is stored, so a question cannot hold it up
    bool has_postponed;  // an adoption waits for `may_ask`
    json_t *result;      // owned; owns the lists below, and the nodes of `revocation`
    json_t *jobs;        // names of the jobs whose current definition this key signed
    json_t *not_adopted; // names of the jobs that --adopt leaves stopped; they are not in `jobs`
    json_t *secrets;     // names of the secrets whose current record this key signed
    json_t *rotate;      // names of the secrets that the key could read
    json_t *webhooks;    // names of other keys' jobs whose webhook URL the key could have made
    json_t *batches;     // names of the batches in which the key has unfinished tasks
    json_t *execs;       // names of the key's `exec` commands that have not expired
    struct revocation revocation;
    struct buffer entries;      // owned; the signed revocation, as a batch of records
    struct adoption *adoptions; // owned; one for each record of the session
    size_t adoption_count, adoption_capacity;
    size_t put_count;   // adoptions that the agent has accepted or refused
    int64_t room_bytes; // adopting goes on while this is positive
    bool has_rest;      // something was left for lack of room
};

// Selects which of two unranked root keys to revoke: the one that does not sign the revocation.
static int select_root(struct revoking *revoking)
{
    const struct genesis *genesis = &revoking->session.trust.log.genesis;
    for (size_t i = 0; i < genesis->root_key_count; i++) {
        const struct public_key *key = &genesis->root_keys[i];
        if (memcmp(key, &revoking->root.key.public_key, sizeof *key) == 0)
            continue;
        revoking->key = *key;
        revoking->id = node_id_of(key);
        revoking->is_root = true;
        revoking->is_revoked =
            authority_log_find_revocation(&revoking->session.trust.log, &revoking->id) != NULL;
        strcpy(revoking->name, KEY_ROOT_NAME);
        return COMMAND_DONE;
    }
    return print_failure("this fleet has only one root key, and it cannot revoke itself");
}

static int refuse_unknown(const struct authority_log *log, const char *name)
{
    struct typo typo = {.typed = name};
    for (size_t i = 0; i < log->operator_count; i++)
        typo_offer(&typo, log->operators[i].name);
    return print_status(COMMAND_NOT_FOUND, "no operator %s; %s", name,
                        typo_hint(&typo, "`katydid key list` shows them").text);
}

// `--adopt` vouches for a key that this command revokes. One that had lost rights before may have been
// stolen, and can have backdated its records. Call this before the revocation is signed.
static bool had_lost_rights(const struct trust *trust, const struct authority_log_operator *operator_)
{
    return operator_->is_revoked || seen_get(trust->seen, seen_key_of_id(SEEN_REVOCATION, &operator_->id)) ||
           trust_lacks_grant(trust, operator_) ||
           permission_has_expired(&trust->log, &operator_->id, clock_wall_ms());
}

static int select_key(const struct command_line *line, struct revoking *revoking)
{
    const char *name = command_line_argument(line, 1);
    const struct authority_log_operator *operator_ = NULL;
    if (strcmp(name, KEY_ROOT_NAME) == 0) {
        RETURN_IF_ERROR(key_root_open(line, &revoking->session.trust, true, &revoking->root));
        return select_root(revoking);
    }
    RETURN_IF_ERROR(key_find_operator(&revoking->session.trust, name, &operator_));
    if (!operator_)
        return refuse_unknown(&revoking->session.trust.log, name);
    revoking->id = operator_->id;
    revoking->key = operator_->key;
    revoking->is_revoked = operator_->is_revoked;
    revoking->is_doubted = had_lost_rights(&revoking->session.trust, operator_);
    memcpy(revoking->name, operator_->name, strlen(operator_->name) + 1);
    return COMMAND_DONE;
}

// ---- the operator's jobs ----

// Takes ownership of a record that adopts the job or secret that will be appended to `names`.
static void add_adoption(struct revoking *revoking, json_t *names, struct buffer record)
{
    *APPEND(revoking->adoptions, revoking->adoption_count, revoking->adoption_capacity) =
        (struct adoption){names, json_array_size(names)};
    revoking->room_bytes -= (int64_t)record.size;
    *session_add(&revoking->session) = record;
}

static bool claim_room(struct revoking *revoking)
{
    revoking->has_rest |= revoking->room_bytes <= 0;
    return revoking->room_bytes > 0;
}

// Returns false if the gate would ask before the key is revoked.
static bool may_pass_now(struct revoking *revoking, const struct gate_origin *origin)
{
    const bool must_wait = !revoking->may_ask && gate_has_doubt(origin);
    revoking->has_postponed |= must_wait;
    return !must_wait;
}

static int adopt(struct revoking *revoking, const struct job_view *view)
{
    struct signer *signer = &revoking->session.signer;
    struct definition definition = view->signed_.definition;
    struct job_change_base base;
    CLEANUP(arena_deinit) struct arena arena = {0};
    RETURN_IF_ERROR(sign_fit_definition(signer, &definition, &arena));
    job_view_base(&revoking->session.signer, view, &base);
    job_change_judge_base(&base, &view->row->rollout, true);
    job_change_set_next(&definition, &base, sign_stamp(signer));
    definition.replaced_count = 0; // nothing more may start under the revoked key's versions
    const struct reason fault = validator_check(&view->signed_.definition);
    if (fault.packed[0])
        return print_failure("%s is not adopted: %s", name_short_job(view->job),
                             reason_text(fault.packed).text);
    if (definition.webhook.gateways)
        print_notice("%s loses its webhook, because the key's holder knows the URL; `katydid hook add` makes "
                     "a new one",
                     name_short_job(view->job));
    definition.webhook = (struct definition_webhook){0};
    struct gate_origin origin = gate_origin_of_base(signer->trust, &view->signed_);
    origin.is_denied = revoking->is_doubted;
    gate_judge_job(signer, &origin, &definition, true);
    if (!may_pass_now(revoking, &origin))
        return COMMAND_FAILED;
    struct buffer record = {0};
    if (sign_definition(signer, &definition, &origin, &record, NULL) != COMMAND_DONE) {
        revoking->has_refusal = true;
        return COMMAND_FAILED;
    }
    add_adoption(revoking, revoking->jobs, record);
    return COMMAND_DONE;
}

static int visit_job(void *context, const struct job_view *view)
{
    struct revoking *revoking = context;
    const struct definition *job = &view->signed_.definition;
    if (!node_id_equal(&view->signed_.signer_id, &revoking->id)) {
        if (job->webhook.gateways &&
            authority_log_could_define(
                authority_log_find_operator(&revoking->session.trust.log, &revoking->id),
                job->namespace_name))
            json_array_append_new(revoking->webhooks, document_text(name_short_job(view->job)));
        return COMMAND_DONE;
    }
    // A job that reduced permissions had stopped must not run again merely because its author leaves.
    const struct permission_request request = permission_for_definition(job);
    const struct scope *scope = permission_find_scope(&revoking->session.trust.log, &revoking->id);
    const bool is_left = revoking->adopts && (!permission_is_in_scope(scope, &request) ||
                                              job_view_check_supported(view) != COMMAND_DONE ||
                                              !claim_room(revoking) || adopt(revoking, view) != COMMAND_DONE);
    json_array_append_new(is_left ? revoking->not_adopted : revoking->jobs,
                          document_text(name_short_job(view->job)));
    return COMMAND_DONE;
}

static bool is_in_any_page(struct table_job *entry, const struct node_id *id)
{
    const struct table_job_page *page = table_job_next_page(entry, NULL);
    while (page && !secret_find_recipient(&page->secret, id))
        page = table_job_next_page(entry, page);
    return page != NULL;
}

static int adopt_secret(struct revoking *revoking, struct table_job *entry)
{
    const uint64_t stamp = sign_stamp(&revoking->session.signer);
    for (const struct table_job_page *page = NULL; (page = table_job_next_page(entry, page));) {
        struct secret secret = page->secret;
        secret.version++;
        secret.stamp = stamp;
        if (!table_record_is_sibling(page->record, entry->active))
            continue;
        struct buffer record = {0};
        RETURN_IF_ERROR(sign_secret(&revoking->session.signer, &secret, &record));
        add_adoption(revoking, revoking->secrets, record);
    }
    return COMMAND_DONE;
}

// Lists the secrets that the key signed or could read. --adopt signs the former again, still encrypted.
static int collect_secrets(struct revoking *revoking)
{
    struct session *session = &revoking->session;
    const struct scope *scope = permission_find_scope(&session->trust.log, &revoking->id);
    CLEANUP(secrets_deinit) struct verified_secrets secrets = {0};
    RETURN_IF_ERROR(secrets_load(session, &secrets));
    json_auto_t *exposed = secrets_list_exposed(&secrets, &session->trust.log, &revoking->id);
    json_array_extend(revoking->rotate, exposed);
    for (struct table_job *entry = NULL; (entry = table_next_secret(&secrets.table, entry));) {
        const struct node_id signer =
            entry->active ? table_record_signer(entry->active) : (struct node_id){{0}};
        if (!node_id_equal(&signer, &revoking->id))
            continue;
        const struct secret secret = *table_job_secret(entry);
        const struct permission_request request = permission_for_secret(&secret);
        // A secret that reduced permissions had disabled stays disabled.
        if (!permission_is_in_scope(scope, &request) || secret.version == INT64_MAX ||
            table_record_is_crafted(secret.incarnation, clock_wall_ms()))
            continue;
        const struct secret_name name = secrets_name(secret.namespace_name, secret.name);
        // `secret set` trusts the selection of a record whose signer is among its recipients.
        if (revoking->adopts && is_in_any_page(entry, &session->signer.operator_->id)) {
            print_notice(
                "secret %s is not adopted: its record was crafted to look like yours; replace it with "
                "`katydid secret set %s --node NODE`",
                name.text, name.text);
            continue;
        }
        if (revoking->adopts && sign_check(&session->signer, request.action, secret.namespace_name, NULL)) {
            print_notice("secret %s is not adopted", name.text);
            continue;
        }
        struct gate_origin origin = secrets_origin(session, entry);
        origin.is_denied = revoking->is_doubted;
        if (revoking->adopts && (!claim_room(revoking) || !may_pass_now(revoking, &origin)))
            continue;
        if (revoking->adopts &&
            (gate_pass(&session->signer, &origin, (struct bytes){0}) || adopt_secret(revoking, entry))) {
            revoking->has_refusal = true;
            continue;
        }
        json_array_append_new(revoking->secrets, document_text(name.text));
    }
    return COMMAND_DONE;
}

static int open_adopter(const struct command_line *line, struct revoking *revoking)
{
    struct session *session = &revoking->session;
    RETURN_IF_ERROR(sign_open(line, &session->client, &session->trust, &session->signer));
    if (node_id_equal(&session->signer.operator_->id, &revoking->id))
        return print_failure("--adopt signs with your own key, which is the one being revoked; choose "
                             "another with --operator FILE");
    const struct scope *scope = permission_find_scope(&session->trust.log, &revoking->id);
    const uint64_t part_bytes = session->signer.store_size_bytes / ADOPTION_STORE_PARTS;
    revoking->room_bytes = scope && scope_is_unrestricted(scope)           ? INT64_MAX
                           : part_bytes && part_bytes < ADOPTION_BYTES_MAX ? (int64_t)part_bytes
                                                                           : ADOPTION_BYTES_MAX;
    return COMMAND_DONE;
}

// Submits `count` of the session's records, from index `first`. Submitting one twice does no harm.
static int put_records(struct session *session, size_t first, size_t count)
{
    AUTO_FREE struct bytes *records = base_alloc(count, sizeof *records);
    for (size_t i = 0; i < count; i++)
        records[i] = buffer_view(&session->records[first + i]);
    return sign_put(&session->client, &session->trust, records, count);
}

// Submits the adopting records that the agent has not confirmed. If it refuses any, submits them one by one,
// and moves the names of the refused ones to `not_adopted`.
static void put_adopted(struct revoking *revoking)
{
    struct session *session = &revoking->session;
    const bool is_put = put_records(session, revoking->put_count,
                                    revoking->adoption_count - revoking->put_count) == COMMAND_DONE;
    for (size_t i = revoking->adoption_count; !is_put && i-- > revoking->put_count;) {
        const struct adoption *adoption = &revoking->adoptions[i];
        const size_t end = i + 1; // the pages of a secret go together
        while (i > revoking->put_count && revoking->adoptions[i - 1].names == adoption->names &&
               revoking->adoptions[i - 1].index == adoption->index)
            i--;
        if (put_records(session, i, end - i) == COMMAND_DONE)
            continue;
        revoking->has_refusal = true;
        json_array_append(revoking->not_adopted, json_array_get(adoption->names, adoption->index));
        json_array_remove(adoption->names, adoption->index);
    }
    revoking->put_count = revoking->adoption_count;
}

// Lists the key's jobs and secrets and, with --adopt, signs the records that adopt them. Returns false if a
// listing failed.
static bool collect_jobs(struct revoking *revoking)
{
    struct session *session = &revoking->session;
    json_array_clear(revoking->not_adopted);
    json_array_clear(revoking->rotate);
    json_array_clear(revoking->webhooks);
    const int secrets_status = collect_secrets(revoking);
    const int jobs_status = job_view_each_local(&session->client, &session->trust, visit_job, revoking);
    return secrets_status == COMMAND_DONE && jobs_status == COMMAND_DONE;
}

// Adopts before the revocation, so that the jobs keep running throughout. Uses a connection of its own and
// gives up after ADOPTION_MS, so that no job can hold the revocation up. Returns false if a listing failed.
static bool adopt_briefly(struct revoking *revoking)
{
    struct session *session = &revoking->session;
    const struct client original = session->client;
    uint64_t end_ms = clock_now_ms() + ADOPTION_MS;
    const bool is_listed = client_open_until(&original, &end_ms, &session->client) && collect_jobs(revoking);
    if (is_listed && put_records(session, 0, revoking->adoption_count) == COMMAND_DONE)
        revoking->put_count = revoking->adoption_count;
    client_close(&session->client);
    session->client = original;
    return is_listed;
}

// Submits the revocation by itself, whatever adopting records the session holds.
static int put_revocation(struct revoking *revoking)
{
    struct session *session = &revoking->session;
    const size_t first = session->record_count;
    RETURN_IF_ERROR(revocation_gather(session, &revoking->id, &revoking->revocation));
    revocation_sign(&revoking->revocation, &revoking->key, &revoking->root, session, false);
    const int status = put_records(session, first, session->record_count - first);
    for (size_t i = first; i < session->record_count; i++) {
        record_batch_add(&revoking->entries, buffer_view(&session->records[i]));
        buffer_deinit(&session->records[i]);
    }
    session->record_count = first;
    return status;
}

// ---- one-off work ----

// Adds a transient job to the `exec` commands, or its batch to the keys of `batches`.
static void list_one_off(struct revoking *revoking, struct bytes record, json_t *batches)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope;
    struct definition definition;
    char name[NAME_JOB_SIZE];
    if (envelope_parse(record, &envelope) || definition_decode(envelope.body, &arena, &definition))
        return;
    name_join_job(definition.namespace_name, definition.batch.count ? definition.batch.name : definition.name,
                  name);
    if (definition.batch.count)
        json_object_set_new(batches, name, json_null());
    else
        json_array_append_new(revoking->execs, document_text(name_short_job(name)));
}

// Lists the revoked key's one-off work and, with --adopt, takes over its batches. Returns false if the
// listing failed.
static bool collect_one_off(const struct command_line *line, struct revoking *revoking)
{
    struct client *client = &revoking->session.client;
    json_auto_t *batches = json_object();
    const struct print_text id = print_hex(&revoking->id, sizeof revoking->id);
    client_send(client, &(struct control_request){.kind = CONTROL_SIGNED, .run = id.text, .chunks = true});
    for (struct control_reply reply; client_next(client, CONTROL_REPLY_RECORD, &reply);)
        list_one_off(revoking, reply.is.record, batches);
    struct batches_orphans orphans = {.key = revoking->id,
                                      .adopts = revoking->adopts,
                                      .is_doubted = revoking->is_doubted,
                                      .until_ms = clock_now_ms() + BATCHES_TASK_STOP_MS,
                                      .room_bytes = revoking->room_bytes};
    // The key chooses the number of batches, and each takes a query. A repeated --adopt has no urgent report.
    const uint64_t until_ms = revoking->is_revoked
                                  ? UINT64_MAX
                                  : (revoking->adopts ? orphans.until_ms : clock_now_ms()) + BATCH_LISTING_MS;
    size_t late_count = 0;
    for (void *at = json_object_iter(batches); at; at = json_object_iter_next(batches, at)) {
        const char *batch = json_object_iter_key(at);
        if (clock_now_ms() > until_ms) {
            late_count++;
            json_array_append_new(revoking->adopts ? revoking->not_adopted : revoking->batches,
                                  document_text(name_short_job(batch)));
            continue;
        }
        orphans.has_rest = false;
        const bool has_failed = batches_adopt(line, batch, &orphans) != COMMAND_DONE || orphans.has_rest;
        revoking->has_rest |= orphans.has_rest;
        revoking->has_refusal |= has_failed && orphans.adopts;
        if (has_failed || orphans.count)
            json_array_append_new(has_failed && revoking->adopts ? revoking->not_adopted : revoking->batches,
                                  document_text(name_short_job(batch)));
    }
    if (late_count)
        print_notice("%zu batches were not examined in time, so they are listed even if they have ended%s",
                     late_count, revoking->adopts ? "; repeat this command to adopt them" : "");
    revoking->has_refusal |= late_count && revoking->adopts;
    return client_end(client) == COMMAND_DONE;
}

// ---- output ----

static void print_names(const char *title, const json_t *names, const char *after)
{
    enum { NAMED_COUNT_MAX = 200 }; // a flood of one kind must not bury the others; --json has all
    AUTO_FREE char *text = result_join(names, NAMED_COUNT_MAX);
    if (text[0])
        print_line("%-9s %s%s", title, text, after);
}

static bool has_others(const struct revoking *revoking)
{
    const struct authority_log *log = &revoking->session.trust.log;
    for (size_t i = 0; i < log->operator_count; i++)
        if (!log->operators[i].is_revoked && !node_id_equal(&log->operators[i].id, &revoking->id))
            return true;
    return false;
}

static void print_revoked(const struct revoking *revoking)
{
    const struct print_text id = print_hex(&revoking->id, sizeof revoking->id);
    print_line("the key of %s (%.8s) is revoked: its signatures are no longer accepted, whatever their date",
               revoking->name, id.text);
    if (revoking->adopts)
        print_names("adopted", revoking->jobs, ": now signed by you, and they keep running");
    else
        print_names("stopped", revoking->jobs, ": no new run starts");
    if (!revoking->adopts && json_array_size(revoking->jobs))
        print_line("          review each job with `katydid show JOB`; `katydid key revoke %.8s --adopt` "
                   "shows each, and re-signs it with your key if you agree",
                   id.text);
    print_names("batches", revoking->batches,
                revoking->adopts
                    ? ": the unfinished tasks are now yours, and those that were running start again"
                    : ": no more of the key's tasks start, unless you adopt them");
    print_names("exec", revoking->execs,
                ": these start on no further node; review each with `katydid show` and `katydid runs`");
    print_names("skipped", revoking->not_adopted,
                ": already stopped by the key's reduced permissions, or for the reason above; `katydid "
                "edit JOB` signs one again");
    if (revoking->is_root)
        print_line("next      only upgraded nodes enforce this; once all are, make it final with `katydid "
                   "key rotate root`");
    else
        print_line(
            "running   commands that this key defined or requested%s are terminated within 15 s of their "
            "node receiving the revocation; background processes and changed files remain",
            revoking->adopts ? ", and that you did not adopt," : "");
    print_names("secrets", revoking->secrets,
                revoking->adopts ? ": now signed by you, with the same values; they cannot be synced, so add "
                                   "nodes with `katydid secret set NAME`"
                                 : ": set by this key, so runs that use them are denied");
    print_names("rotate", revoking->rotate,
                ": the key could read these secrets; change each with `katydid secret set NAME`");
    print_names("webhooks", revoking->webhooks,
                ": the key's holder may know these URLs; replace each with `katydid hook rotate JOB`");
    print_names("admitted", revoking->revocation.nodes, ": they remain in the fleet; see `katydid members`");
    print_names("unseated", revoking->revocation.unseated_nodes,
                ": their inviter was expelled or their token revoked, so they obey "
                "this key until you restore the inviter, or they `katydid join --new-identity`");
    print_names("changed", revoking->revocation.changed_nodes,
                ": the key has added, labelled or expelled these nodes; `katydid expel` any that you do not "
                "know, and `--restore NODE` undoes an expulsion");
    if (revoking->revocation.stop_count)
        print_line("kept      its existing pauses, resumes and deletions");
}

static void warn_if_expelled(const struct session *session)
{
    const struct directory_node *own = directory_find(&session->directory, &session->trust.node);
    if (own && own->is_revoked)
        print_notice("this node was expelled, so no other node learns of this; repeat it on those that "
                     "remain, or with `--restore %s` if this key's thief did that",
                     own->name);
}

// Opens the root key, to sign after the user's last change even if the agent lacks that.
static int open_root(const struct command_line *line, struct revoking *revoking)
{
    struct session *session = &revoking->session;
    RETURN_IF_ERROR(key_root_open(line, &session->trust, true, &revoking->root));
    if (own_entries_catch_up(&session->client, &session->trust) && !command_line_has(line, "force"))
        return print_failure("nothing was revoked, because that would undo your last change; use another "
                             "node, or add --force and repeat that change afterwards");
    key_root_follow_head(&revoking->root, &session->trust);
    return COMMAND_DONE;
}

static int run_revocation(const struct command_line *line, struct revoking *revoking)
{
    struct session *session = &revoking->session;
    RETURN_IF_ERROR(session_open(line, session));
    const bool names_root = strcmp(command_line_argument(line, 1), KEY_ROOT_NAME) == 0;
    const struct authority_log_operator *namesake = NULL;
    if (names_root && !key_find_operator(&session->trust, KEY_ROOT_NAME, &namesake) && namesake &&
        !namesake->is_revoked) // earlier versions granted that name
        print_notice("this concerns the root key; to revoke the operator named " KEY_ROOT_NAME
                     ", run `katydid key revoke %s`",
                     print_hex(&namesake->id, sizeof namesake->id).text);
    if (names_root && root_keys_in_force(&session->trust.log))
        return key_replace(line, false);
    RETURN_IF_ERROR(select_key(line, revoking));
    RETURN_IF_ERROR(revocation_select_restored(line, true, session, &revoking->revocation));
    RETURN_IF_ERROR(revocation_select_restored(line, false, session, &revoking->revocation));
    // A second revocation narrows the list of the first.
    const bool signs = !revoking->is_revoked || revoking->revocation.restored_count;
    if (!signs && !revoking->adopts)
        return key_replace_crafted(line, session, &revoking->id)
                   ? COMMAND_DONE
                   : print_failure("the key of %s is already revoked", revoking->name);
    if (signs && !revoking->is_root)
        RETURN_IF_ERROR(open_root(line, revoking));
    if (signs && !command_line_has(line, "force"))
        RETURN_IF_ERROR(revocation_check_view(session));
    if (!revoking->revocation.restored_count)
        warn_if_expelled(session);
    bool is_complete = revoking->is_root; // a root key signs no jobs
    if (!is_complete && revoking->adopts) {
        RETURN_IF_ERROR(open_adopter(line, revoking));
        is_complete = !revoking->is_revoked && adopt_briefly(revoking) && !revoking->has_postponed;
    }
    if (signs)
        RETURN_IF_ERROR(put_revocation(revoking));
    revoking->has_refusal |= !revocation_check_restored(session, &revoking->revocation, &revoking->id);

    revoking->may_ask = true;
    put_adopted(revoking);
    if (!is_complete) {
        is_complete = collect_jobs(revoking);
        put_adopted(revoking);
    }
    is_complete &= collect_one_off(line, revoking);
    revoking->has_refusal |= revoking->has_rest;
    if (revoking->has_rest)
        print_notice("not all of the key's work is adopted, because it could fill your share of the history "
                     "of changes; remove what is not needed, and repeat this command to adopt more");
    json_object_set_new(revoking->result, "name", json_string(revoking->name));
    json_object_set_new(revoking->result, "id", document_hex(&revoking->id, sizeof revoking->id));
    RESULT_SHOW(json_incref(revoking->result), print_revoked(revoking));
    (void)key_replace_crafted(line, session, &revoking->id);
    revocation_warn_of_nodes(session, buffer_view(&revoking->entries));
    if (!has_others(revoking))
        print_notice("no operator is left: create a key with `katydid key request NAME --out FILE`, "
                     "authorize it with `katydid key grant`, and sign with `--operator FILE`");
    if (is_complete)
        return revoking->has_refusal ? COMMAND_FAILED : COMMAND_DONE;
    print_notice("the key is revoked, but not all of its jobs and secrets could be listed%s",
                 revoking->adopts ? "; repeat this command to adopt the rest" : "");
    return revoking->adopts ? COMMAND_FAILED : COMMAND_DONE;
}

int key_revoke(const struct command_line *line)
{
    struct revoking revoking = {
        .adopts = command_line_has(line, "adopt"),
        .jobs = json_array(),
        .not_adopted = json_array(),
        .secrets = json_array(),
        .rotate = json_array(),
        .webhooks = json_array(),
        .batches = json_array(),
        .execs = json_array(),
        .revocation = {.nodes = json_array(), .changed_nodes = json_array(), .unseated_nodes = json_array()}};
    revoking.result =
        json_pack("{s:n, s:n, s:o, s:b, s:o, s:o, s:o, s:o, s:o, s:o}", "name", "id", "jobs", revoking.jobs,
                  "adopted", revoking.adopts, "not_adopted", revoking.not_adopted, "secrets",
                  revoking.secrets, "rotate", revoking.rotate, "nodes", revoking.revocation.nodes, "batches",
                  revoking.batches, "execs", revoking.execs);
    json_object_set_new(revoking.result, "webhooks", revoking.webhooks);
    json_object_set_new(revoking.result, "changed_nodes", revoking.revocation.changed_nodes);
    json_object_set_new(revoking.result, "unseated_nodes", revoking.revocation.unseated_nodes);
    int status = run_revocation(line, &revoking);
    json_decref(revoking.result);
    free(revoking.revocation.keep);
    free(revoking.adoptions);
    buffer_deinit(&revoking.entries);
    key_root_close(&revoking.root);
    session_close(&revoking.session);
    return status;
}
