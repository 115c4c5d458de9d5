// key_revoke.c - `key revoke`: nothing an operator's key signs counts any more; --adopt signs their jobs
// anew.
#include <stdlib.h>
#include <string.h>

#include "crdt/scope.h"
#include "node/cli/agent/job_view.h"
#include "node/cli/agent/session.h"
#include "node/cli/commands/key.h"
#include "node/cli/output/document.h"
#include "node/cli/output/print.h"
#include "node/io/clock.h"
#include "proto/typo.h"

// ---- what stays ----

// What the agent has of that key at this moment is named in the entry and stays; everything else that key
// signed, whatever date it bears, is void from now on. So nothing jumps back to an older version, and nothing
// that was deleted or stopped comes to life. Orders, events and invites nobody used are not named.
struct revocation {
    struct record_prefix *keep; // owned
    size_t keep_count, keep_capacity;
    size_t stop_count; // deletes, pauses and resumes among them
    json_t *machines;  // owned: names of those that this key let in
};

static void add_machine(struct revocation *revocation, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct admission admission;
    if (admission_decode(body, &arena, &admission) == 0)
        json_array_append_new(revocation->machines, document_text(admission.name));
}

// The id, then the envelope. An agent that lies here can void what was good or keep what was not: it could
// have done so with the records themselves, and none of them runs anything.
static bool take(struct revocation *revocation, struct bytes record)
{
    struct envelope envelope;
    if (record.size < HASH_SIZE ||
        envelope_parse(bytes_of(record.data + HASH_SIZE, record.size - HASH_SIZE), &envelope))
        return false;
    struct record_prefix *kept = APPEND(revocation->keep, revocation->keep_count, revocation->keep_capacity);
    memcpy(kept->b, record.data, sizeof kept->b);
    if (envelope.kind == ENVELOPE_ADMISSION)
        add_machine(revocation, envelope.body);
    revocation->stop_count += envelope.kind == ENVELOPE_PAUSE || envelope.kind == ENVELOPE_DELETE;
    return true;
}

// Asks the agent what counts of this key.
static int revocation_gather(struct client *client, const struct node_id *id, struct revocation *revocation)
{
    struct control_reply reply;
    const struct print_text hex = print_hex(id, sizeof *id);
    bool is_readable = true;
    client_send(client, &(struct control_request){.kind = CONTROL_SIGNED, .run = hex.text});
    while (client_next(client, CONTROL_REPLY_RECORD, &reply))
        is_readable = take(revocation, reply.is.record) && is_readable;
    int status = client_end(client);
    return status == COMMAND_DONE && !is_readable
               ? print_failure("the agent's answer cannot be read; are agent and command of one version?")
               : status;
}

static int revocation_put(const struct revocation *revocation, const struct public_key *key,
                          struct key_root *root, struct session *session)
{
    size_t count =
        MAX_OF((revocation->keep_count + LIMIT_KEEP_COUNT_MAX - 1) / LIMIT_KEEP_COUNT_MAX, (size_t)1);
    for (size_t i = 0; i < count; i++) {
        size_t named = i * LIMIT_KEEP_COUNT_MAX, left = revocation->keep_count - named;
        struct authority_entry entry = {.change = AUTHORITY_REVOKE,
                                        .revoke = {.key = *key,
                                                   .stamp = stamp_of_wall_ms(clock_wall_ms()),
                                                   .keep = revocation->keep ? revocation->keep + named : NULL,
                                                   .keep_count = MIN_OF(left, (size_t)LIMIT_KEEP_COUNT_MAX),
                                                   .more = i + 1 < count}};
        key_root_sign(root, &entry, session_add(session));
    }
    return session_put(session);
}

// ---- whom ----

struct revoking {
    struct session session;
    struct key_root root;
    struct node_id id;
    struct public_key key;
    char name[NAME_ROOM];
    bool is_root;    // a root key, not an operator's
    bool is_revoked; // already
    bool adopts;
    json_t *jobs; // signed by this key and in force
    struct revocation revocation;
};

#define ROOT_NAME "root-key"

// The root key that does not sign this.
static int take_root(struct revoking *revoking)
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
        strcpy(revoking->name, ROOT_NAME);
        return COMMAND_DONE;
    }
    return print_failure("this fleet has no root key but the one that would have to sign this");
}

static int refuse_unknown(const struct authority_log *log, const char *name)
{
    struct typo typo = {.typed = name};
    for (size_t i = 0; i < log->operator_count; i++)
        typo_offer(&typo, log->operators[i].name);
    return print_status(COMMAND_NOT_FOUND, "no operator %s; %s", name,
                        typo_hint(&typo, "`katydid key list` shows them").text);
}

static int take_whom(const struct command_line *line, struct revoking *revoking)
{
    const char *name = command_line_argument(line, 1);
    const struct authority_log_operator *operator_ = key_find_operator(&revoking->session.trust, name);
    if (!operator_ && strcmp(name, ROOT_NAME) == 0) {
        RETURN_IF_ERROR(key_root_open(line, &revoking->session.trust, &revoking->root));
        return take_root(revoking);
    }
    if (!operator_)
        return refuse_unknown(&revoking->session.trust.log, name);
    revoking->id = operator_->id;
    revoking->key = operator_->key;
    revoking->is_revoked = operator_->is_revoked;
    memcpy(revoking->name, operator_->name, strlen(operator_->name) + 1);
    return COMMAND_DONE;
}

// ---- their jobs ----

static int adopt(struct revoking *revoking, const struct job_view *view)
{
    struct signer *signer = &revoking->session.signer;
    struct definition definition = view->signed_.definition;
    struct job_change_base base;
    RETURN_IF_ERROR(sign_check(signer, SCOPE_DEFINE, definition.namespace_name, definition.user));
    job_view_base(&revoking->session.trust, view, &base);
    job_change_follow(&definition, &base, sign_stamp(signer));
    sign_definition(signer, &definition, session_add(&revoking->session));
    return COMMAND_DONE;
}

static int visit(void *context, const struct job_view *view)
{
    struct revoking *revoking = context;
    if (!node_id_equal(&view->signed_.signer_id, &revoking->id))
        return COMMAND_DONE;
    json_array_append_new(revoking->jobs, document_text(name_short_job(view->job)));
    return revoking->adopts ? adopt(revoking, view) : COMMAND_DONE;
}

// Before the revocation, so that no job stands still in between.
static int take_jobs(const struct command_line *line, struct revoking *revoking)
{
    struct session *session = &revoking->session;
    if (revoking->adopts)
        RETURN_IF_ERROR(sign_open(line, &session->client, &session->trust, &session->signer));
    if (revoking->adopts && node_id_equal(&session->signer.operator_->id, &revoking->id))
        return print_failure("--adopt signs with your own key, and that is the one to revoke; name another "
                             "with --operator FILE");
    RETURN_IF_ERROR(job_view_each(&session->client, &session->trust, visit, revoking));
    return session_put(session);
}

// ---- done ----

static void print_names(const char *title, const json_t *names, const char *after)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    for (size_t i = 0; i < json_array_size(names); i++)
        buffer_add_format(&text, "%s%s", i ? ", " : "", json_string_value(json_array_get(names, i)));
    buffer_add_u8(&text, 0);
    if (json_array_size(names))
        print_line("%-9s %s%s", title, (const char *)text.data, after);
}

static bool has_others(const struct revoking *revoking)
{
    const struct authority_log *log = &revoking->session.trust.log;
    for (size_t i = 0; i < log->operator_count; i++)
        if (!log->operators[i].is_revoked && !node_id_equal(&log->operators[i].id, &revoking->id))
            return true;
    return false;
}

static void print_revoked(const struct command_line *line, const struct revoking *revoking)
{
    json_t *machines = revoking->revocation.machines;
    const struct print_text id = print_hex(&revoking->id, sizeof revoking->id);
    if (command_line_has(line, "json")) {
        document_print(json_pack("{s:s, s:s, s:O, s:b, s:O}", "name", revoking->name, "id", id.text, "jobs",
                                 revoking->jobs, "adopted", revoking->adopts, "machines", machines));
        return;
    }
    print_line("the key of %s (%.8s) is revoked: nothing it signs counts any more, whatever date it bears",
               revoking->name, id.text);
    if (revoking->adopts)
        print_names("adopted", revoking->jobs, ": signed by you now, and they go on");
    else
        print_names("stopped", revoking->jobs, "");
    if (!revoking->adopts && json_array_size(revoking->jobs))
        print_line("          read one with `katydid show JOB`; `katydid key revoke %.8s --adopt` signs them "
                   "all as yours, and they go on",
                   id.text);
    print_names("let in", machines, ": they stay; `katydid members` shows them");
    if (revoking->revocation.stop_count)
        print_line("kept      what it had paused, resumed or deleted until now");
    if (!has_others(revoking))
        print_notice(
            "nobody may sign now: `katydid key request NAME --out FILE` makes a new key, `katydid key "
            "grant` lets it sign, and `--operator FILE` signs with it");
}

static int revoke(const struct command_line *line, struct revoking *revoking)
{
    struct session *session = &revoking->session;
    revoking->adopts = command_line_has(line, "adopt");
    RETURN_IF_ERROR(session_open(line, session));
    RETURN_IF_ERROR(take_whom(line, revoking));
    if (revoking->is_revoked && !revoking->adopts)
        return print_failure("the key of %s is revoked already", revoking->name);
    if (!revoking->is_revoked && !revoking->is_root)
        RETURN_IF_ERROR(key_root_open(line, &session->trust, &revoking->root));
    if (!revoking->is_root)
        RETURN_IF_ERROR(take_jobs(line, revoking));
    if (!revoking->is_revoked)
        RETURN_IF_ERROR(revocation_gather(&session->client, &revoking->id, &revoking->revocation));
    if (!revoking->is_revoked)
        RETURN_IF_ERROR(revocation_put(&revoking->revocation, &revoking->key, &revoking->root, session));
    print_revoked(line, revoking);
    return COMMAND_DONE;
}

int key_revoke(const struct command_line *line)
{
    struct revoking revoking = {.jobs = json_array(), .revocation.machines = json_array()};
    int status = revoke(line, &revoking);
    json_decref(revoking.jobs);
    json_decref(revoking.revocation.machines);
    free(revoking.revocation.keep);
    key_root_close(&revoking.root);
    session_close(&revoking.session);
    return status;
}
