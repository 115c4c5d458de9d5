#include "node/cli/client/verified_nodes.h"

#include <stdlib.h>
#include <string.h>

#include "crdt/scope_match.h"
#include "crdt/table_record.h"
#include "node/cli/output/print.h"
#include "node/os/clock.h"
#include "proto/base/text.h"
#include "proto/base/typo_suggestion.h"
#include "proto/record/record_batch_framing.h"

// Maximum number of times that add_all() iterates over the records; once or twice is normally enough
enum { PASS_COUNT_MAX = 64 };

static bool is_node_record(struct bytes record)
{
    return record.size && record.size <= LIMIT_RECORD_SIZE_MAX && record.data[0] >= ENVELOPE_INVITE &&
           record.data[0] <= ENVELOPE_NODE;
}

// Adds the records to the node directory. Iterates over them several times, because a record may depend on a
// later one: for example, the record that admits a node depends on its invite. Returns false if a record is
// forged or malformed.
static bool add_all(struct bytes *records, size_t count, const struct authority_log *log,
                    struct directory *directory)
{
    for (size_t pass = 0, before = count + 1; pass < PASS_COUNT_MAX && count < before; pass++) {
        before = count;
        count = 0;
        for (size_t i = 0; i < before; i++) {
            int outcome = directory_add(directory, log, records[i]);
            if (outcome == DIRECTORY_FORGED || outcome == DIRECTORY_MALFORMED)
                return false;
            if (outcome == DIRECTORY_NODE_UNKNOWN || outcome == DIRECTORY_INVITE_UNKNOWN ||
                outcome == DIRECTORY_ADMISSION_UNKNOWN)
                records[count++] = records[i];
        }
    }
    return true;
}

bool nodes_fill(struct bytes batch, const struct authority_log *log, struct directory *directory)
{
    struct bytes record;
    AUTO_FREE struct bytes *records = NULL;
    size_t count = 0, capacity = 0;
    struct reader reader = reader_of(batch);
    while (record_batch_next(&reader, &record))
        if (is_node_record(record))
            *APPEND(records, count, capacity) = record;
    return add_all(records, count, log, directory);
}

bool nodes_verify(const struct directory *directory, const struct fleet_id *fleet, struct bytes record,
                  struct envelope *ret_envelope, struct record_id *ret_id)
{
    if (envelope_parse(record, ret_envelope) || ret_envelope->kind < ENVELOPE_CLAIM ||
        ret_envelope->kind > ENVELOPE_SEGMENT)
        return false;
    const struct directory_node *node = directory_find(directory, &ret_envelope->signer);
    return node && !node->is_purged && envelope_verify(ret_envelope, fleet, &node->key, ret_id) == 0;
}

static struct hash holder_key(const struct directory_node *node)
{
    return seen_key(SEEN_HOLDER, print_hex(&node->id, sizeof node->id).text, node->name);
}

static void remember_holder(const struct session *session, const struct directory_node *node)
{
    struct seen_versions *seen = session->trust.seen;
    const struct hash name_key = seen_key(SEEN_HOLDER, "", node->name);
    const uint64_t count = seen_get(seen, name_key);
    if (!directory_node_holds_name(node) || (count && seen_get(seen, holder_key(node)) == count))
        return;
    seen_raise(seen, name_key, count + 1);
    seen_raise(seen, holder_key(node), count + 1);
}

// Returns true if the agent has no record of the node that held `name` when this user last looked. A node
// that was expelled or has lost its name keeps its records.
static bool lacks_holder(const struct session *session, const char *name)
{
    const uint64_t count = seen_get(session->trust.seen, seen_key(SEEN_HOLDER, "", name));
    for (const struct directory_node *node = NULL;
         (node = directory_next_named(&session->directory, name, node));)
        if (seen_get(session->trust.seen, holder_key(node)) == count)
            return false;
    return count != 0;
}

int nodes_check_holder(const struct session *session, const struct directory_node *node)
{
    if (node->has_lost_name)
        return print_failure("several nodes are called %s, and %s does not hold that name; use an id from "
                             "`katydid members --all --json`, or expel the wrong node",
                             node->name, print_hex(&node->id, 4).text);
    if (lacks_holder(session, node->name))
        return print_failure("the agent lacks the node that you have seen as %s, and shows another; use "
                             "another peer, or accept the new node with `katydid role %s %s`",
                             node->name, print_hex(&node->id, sizeof node->id).text,
                             node->is_worker ? "worker" : "peer");
    return COMMAND_DONE;
}

int nodes_load(struct session *session)
{
    struct client *client = &session->client;
    const struct authority_log *log = &session->trust.log;
    struct control_reply reply;
    CLEANUP(buffer_deinit) struct buffer records = {0};
    if (session->directory.nodes.count)
        return COMMAND_DONE;
    directory_deinit(&session->directory);
    directory_init(&session->directory);
    client_send(client, &(struct control_request){.kind = CONTROL_AUTHORITY,
                                                  .from_number = authority_log_get_head(log).number + 1});
    while (client_next(client, CONTROL_REPLY_RECORD, &reply))
        if (is_node_record(reply.is.record))
            record_batch_add(&records, reply.is.record);
    RETURN_IF_ERROR(client_end(client));
    if (!nodes_fill(buffer_view(&records), log, &session->directory))
        return print_failure("the agent sent forged or malformed node records; do not trust it");
    directory_resolve_names(&session->directory);
    for (const struct directory_node *node = NULL; (node = directory_next(&session->directory, node));) {
        if (!lacks_holder(session, node->name))
            remember_holder(session, node);
        session->has_renamed_node |= strcmp(directory_node_first_name(node), node->name) != 0;
        for (const struct directory_record *record = node->records; record; record = record->next)
            if (record->kind == ENVELOPE_NODE)
                seen_add_node(session->trust.seen, &node->id, &record->signer,
                              MIN_OF(record->body.node.serial, node->serial), record->is_expelling);
    }
    return COMMAND_DONE;
}

int nodes_open(const struct command_line *line, struct session *ret_session)
{
    RETURN_IF_ERROR(session_open_signing(line, ret_session));
    return nodes_load(ret_session);
}

static bool matches_id(const struct node_id *id, const char *text)
{
    return strlen(text) >= 6 && text_starts_with(print_hex(id, sizeof *id).text, text);
}

// A node chooses its own name, so a full id is never taken for one.
static bool matches_node(const struct node_id *id, const char *name, const char *text)
{
    const bool is_id = strlen(text) == 2 * sizeof *id && !text[strspn(text, "0123456789abcdef")];
    return matches_id(id, text) || (!is_id && strcmp(name, text) == 0);
}

static int fail_ambiguous(const char *text, const struct node_id *one, const struct node_id *other)
{
    const size_t size = matches_id(one, text) || matches_id(other, text) ? sizeof *one : 4;
    return print_failure("two nodes are called %s; specify one by its id: %s or %s", text,
                         print_hex(one, size).text, print_hex(other, size).text);
}

// Resolves a name or id prefix to a node id. Prefers current members, then nodes that left, then expelled
// nodes.
static int find_id(struct session *session, const char *text, struct node_id *ret_id)
{
    struct control_reply reply;
    struct node_id current[2], left = {{0}};
    size_t count = 0;
    client_send(&session->client, &(struct control_request){.kind = CONTROL_MEMBERS});
    while (client_next(&session->client, CONTROL_REPLY_MEMBER, &reply)) {
        const struct control_member *member = &reply.is.member;
        if (!matches_node(&member->node, member->name, text))
            continue;
        if (member->state == CONTROL_LEFT)
            left = member->node;
        else if (count < COUNT_OF(current))
            current[count++] = member->node;
    }
    int status = client_end(&session->client);
    if (status == COMMAND_DONE && count > 1)
        return fail_ambiguous(text, &current[0], &current[1]);
    *ret_id = count ? current[0] : left;
    for (const struct directory_node *node = NULL; (node = directory_next(&session->directory, node));)
        if (node_id_is_zero(ret_id) && matches_node(&node->id, node->name, text))
            *ret_id = node->id;
    return status;
}

static int fail_unknown(const struct directory *directory, const char *text)
{
    struct typo typo = {.typed = text};
    for (const struct directory_node *node = NULL; (node = directory_next(directory, node));)
        if (!node->is_revoked)
            typo_offer(&typo, node->name);
    return print_status(COMMAND_NOT_FOUND, "there is no node named %s; %s", text,
                        typo_hint(&typo, "`katydid members` lists all nodes").text);
}

// Returns the node's highest mark among the signers whose changes of it have not been undone.
static uint64_t find_mark(const struct session *session, enum seen_kind kind,
                          const struct directory_node *node)
{
    const struct authority_log *log = &session->trust.log;
    uint64_t highest = 0;
    for (size_t i = 0; i < log->operator_count; i++) {
        const uint64_t mark =
            seen_get(session->trust.seen, seen_key_of_node(kind, &node->id, &log->operators[i].id));
        if (authority_log_was_unrestricted(&log->operators[i]) &&
            !authority_log_restores(log, &log->operators[i].id, &node->id))
            highest = MAX_OF(highest, mark);
    }
    return highest;
}

// An expulsion also voids the admissions that it does not list, so those of the node's inviters count too.
static bool lacks_record(const struct session *session, const struct directory_node *node)
{
    if (node->serial < find_mark(session, SEEN_NODE, node))
        return true;
    for (size_t left = session->directory.nodes.count; node && left; left--) { // admissions can form a loop
        if (!node->is_expelled && find_mark(session, SEEN_EXPULSION, node))
            return true;
        node = node->admission ? directory_find(&session->directory, &node->admission->signer) : NULL;
    }
    return false;
}

int nodes_check_current(const struct session *session, const struct directory_node *node)
{
    if (lacks_record(session, node))
        return print_failure("the agent lacks the expulsion or the labels of %s that you have seen, or the "
                             "expulsion of its inviter; use "
                             "another peer, or remove %s/versions if that change is void",
                             node->name, session->trust.keys);
    return COMMAND_DONE;
}

bool nodes_is_outdated(const struct session *session, const struct directory_node *node)
{
    return lacks_record(session, node) || lacks_holder(session, node->name);
}

// Returns the node's own runner key, or NULL if that is unknown. If its records disagree, only admissions
// count, and a first record (as from `init`) whose signer is not revoked. Later ones prove nothing, because
// each edit by version 1.1.0 copies the key in effect.
static const struct public_key *find_own_key(const struct authority_log *log,
                                             const struct directory_node *node)
{
    const struct public_key *original = NULL;
    bool is_changed = false, is_disputed = false, has_revoked_signer = false;
    for (const struct directory_record *record = node->records; record; record = record->next) {
        const bool is_admission = record->kind != ENVELOPE_NODE;
        const bool is_revoked = authority_log_find_revocation(log, &record->signer) != NULL;
        const struct public_key *key =
            is_admission ? &record->body.admission.runner_key : &record->body.node.runner_key;
        const bool is_in_effect = public_key_equal(key, &node->runner_key);
        if (is_admission && (is_in_effect || node->has_runner_conflict))
            return &node->runner_key;
        is_changed |= !is_in_effect;
        has_revoked_signer |= is_revoked;
        if (is_admission || (!is_revoked && record->body.node.serial == 1)) {
            is_disputed |= original && !public_key_equal(original, key);
            original = key;
        }
    }
    if (!is_changed && (node->has_keys || !has_revoked_signer))
        return &node->runner_key;
    return is_disputed ? NULL : original;
}

bool nodes_has_unvouched_key(const struct session *session, const struct directory_node *node)
{
    const struct public_key *own = find_own_key(&session->trust.log, node);
    return !own || !public_key_equal(own, &node->runner_key);
}

bool nodes_are_partial(const struct session *session)
{
    const struct directory_node *self = directory_find(&session->directory, &session->trust.node);
    return self && self->is_attached;
}

int nodes_refuse_listed(const char *name)
{
    return print_failure(
        "the agent lists %s, but its signed records do not match; try again, or use another peer", name);
}

int nodes_find(struct session *session, const char *text, const struct directory_node **ret_node)
{
    struct node_id id = {{0}};
    RETURN_IF_ERROR(find_id(session, text, &id));
    *ret_node = directory_find(&session->directory, &id);
    if (*ret_node && !matches_node(&id, (*ret_node)->name, text))
        return nodes_refuse_listed(text);
    for (const struct directory_node *other = NULL;
         *ret_node && (other = directory_next(&session->directory, other));)
        if (other != *ret_node && matches_id(&other->id, text))
            return fail_ambiguous(text, &id, &other->id);
    if (*ret_node && strcmp((*ret_node)->name, text) == 0)
        return nodes_check_holder(session, *ret_node);
    if (!*ret_node && nodes_are_partial(session))
        return print_status(COMMAND_NOT_FOUND,
                            "this worker knows no node named %s; use a peer from `katydid members`", text);
    return *ret_node ? COMMAND_DONE : fail_unknown(&session->directory, text);
}

int nodes_check_unique(const struct directory *directory, const char *text, const struct directory_node *node)
{
    for (const struct directory_node *other = NULL; (other = directory_next(directory, other));) {
        if (other == node || !matches_node(&other->id, other->name, text))
            continue;
        print_notice("%s is no longer in the fleet", print_hex(&other->id, 4).text);
        return fail_ambiguous(text, &node->id, &other->id);
    }
    return COMMAND_DONE;
}

static bool names_worker(const struct directory *directory, const char *name)
{
    for (const struct directory_node *node = NULL; (node = directory_next_named(directory, name, node));)
        if (node->is_worker && !node->is_revoked)
            return true;
    return false;
}

int nodes_allow_named_workers(struct session *session, struct definition *definition)
{
    RETURN_IF_ERROR(nodes_load(session));
    for (size_t i = 0; i < definition->selector_count; i++) {
        const char *selector = definition->selectors[i];
        if (selector[0] != '!' && !strchr(selector, '=') && strpbrk(selector, "*?"))
            return COMMAND_DONE;
    }
    for (const struct directory_node *node = NULL; (node = directory_next(&session->directory, node));) {
        if (!node->is_worker || !directory_node_holds_name(node) ||
            !definition_allows_name(definition, node->name) ||
            !label_selectors_allow(definition->selectors, definition->selector_count, node->name,
                                   &node->labels))
            continue;
        RETURN_IF_ERROR(nodes_check_holder(session, node));
        RETURN_IF_ERROR(nodes_check_current(session, node));
        definition->workers = DEFINITION_WORKERS_YES;
    }
    return COMMAND_DONE;
}

int nodes_fit_pin(struct session *session, const struct definition *base, struct definition *definition)
{
    if (base && base->node[0] && base->workers && !definition->node[0] && definition->workers)
        print_notice("warning: %s is no longer pinned but keeps `workers: yes`, so each worker that it "
                     "selects can read it",
                     definition->name);
    if (!definition->node[0] || definition->workers)
        return COMMAND_DONE;
    if (!base || base->workers || strcmp(base->node, definition->node) != 0)
        return nodes_allow_named_workers(session, definition);
    RETURN_IF_ERROR(nodes_load(session));
    if (names_worker(&session->directory, definition->node))
        print_notice(
            "%s: %s is now the name of a worker, so the job will not run; if you mean that worker, add "
            "`workers: yes` (--workers)",
            definition->name, definition->node);
    return COMMAND_DONE;
}

int nodes_check_scope(const struct session *session, const struct labels *labels)
{
    const struct signer *signer = &session->signer;
    const struct scope *scope = &signer->operator_->grants[signer->operator_->grant_count - 1].scope;
    RETURN_IF_ERROR(sign_check(signer, SCOPE_INVITE, NULL, NULL));
    if (!scope_is_unrestricted(scope) && !scope_may_invite(scope, labels))
        return print_failure(
            "operator %s may invite only nodes that have the labels listed in its grant, and no "
            "others; `katydid key list` shows them",
            signer->operator_->name);
    return COMMAND_DONE;
}

int nodes_check_unrestricted(const struct session *session)
{
    const struct authority_log_operator *operator_ = session->signer.operator_;
    if (!scope_is_unrestricted(&operator_->grants[operator_->grant_count - 1].scope))
        return print_failure("the key of %s is restricted, and only a key without restrictions may label, "
                             "drain, replace, restore or expel a node, or change its role; "
                             "choose one from `katydid key list` with --operator FILE",
                             operator_->name);
    return sign_check(&session->signer, SCOPE_INVITE, NULL, NULL);
}

struct node_record nodes_record(const struct session *session, const struct directory_node *node)
{
    struct node_record record = {.node_key = node->key,
                                 .labels = node->labels,
                                 .weight = node->weight,
                                 .is_worker = node->is_worker,
                                 .runner_key = node->runner_key,
                                 .serial = MIN_OF(node->serial + 1, (uint64_t)INT64_MAX),
                                 .at_ms = clock_wall_ms(),

                                 .authority_number = session->signer.authority_number};
    memcpy(record.name, node->name, strlen(node->name) + 1);
    memcpy(record.salt, node->salt, sizeof record.salt);
    return record;
}

struct record_id nodes_sign(const struct session *session, const struct node_record *record,
                            struct buffer *out)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    node_record_encode(record, &body);
    return envelope_sign(&session->signer.key, ENVELOPE_NODE, buffer_view(&body), out);
}

int nodes_sign_edit(struct session *session, const struct directory_node *node, struct node_record record)
{
    const struct public_key *own = find_own_key(&session->trust.log, node);
    RETURN_IF_ERROR(nodes_check_current(session, node));
    if (table_record_is_crafted(node->serial, clock_wall_ms()))
        return print_failure(
            "a crafted record keeps %s from being changed; remove it with `katydid key revoke %s --restore "
            "%s`",
            node->name,
            print_hex(&directory_find_record(&session->directory, &node->record)->signer, NODE_ID_SIZE).text,
            node->name);
    if (!own)
        return print_failure(
            "a stolen key may have chosen the runner key of %s, and the original is unknown; "
            "run `katydid expel %s`, then `katydid join --new-identity` there",
            node->name, node->name);
    if (!public_key_equal(own, &node->runner_key))
        print_notice("restoring the runner key of %s, which an operator has replaced; change the secrets "
                     "that were sealed to it since",
                     node->name);
    record.runner_key = *own;
    remember_holder(session, node);
    nodes_sign(session, &record, session_add(session));
    return COMMAND_DONE;
}

// Lists the admissions in effect that the node `inviter` signed, or else those for the token of `invite`.
static void list_admissions(const struct directory *directory, const struct node_id *inviter,
                            const struct invite *invite, bool with_shared, struct buffer *out)
{
    buffer_clear(out);
    for (const struct directory_node *node = NULL; (node = directory_next(directory, node));) {
        const struct directory_record *admission = node->admission;
        if (admission && (with_shared || !node->shares_use) &&
            (inviter ? node_id_equal(&admission->signer, inviter)
                     : directory_record_has_token(admission->invite, invite)))
            buffer_add(out, admission->id.hash.b, AUTHORITY_KEPT_SIZE);
    }
}

// Returns how many admissions a revocation can list. An invite is a much smaller record than a node record.
static size_t kept_count_max(const struct invite *invite)
{
    enum { REST_SIZE = 32 }; // the list's header, `is_final` and the authority number
    CLEANUP(buffer_deinit) struct buffer body = {0};
    if (!invite)
        return LIMIT_KEPT_COUNT_MAX;
    invite_encode(invite, &body);
    const size_t size_max = envelope_body_max(ENVELOPE_INVITE);
    return (size_max - MIN_OF(body.size + REST_SIZE, size_max)) / AUTHORITY_KEPT_SIZE;
}

bool nodes_list_kept(const struct directory *directory, const struct node_id *inviter,
                     const struct invite *invite, struct buffer *out)
{
    const size_t count_max = kept_count_max(invite), size_max = count_max * AUTHORITY_KEPT_SIZE;
    list_admissions(directory, inviter, invite, true, out);
    if (out->size <= size_max)
        return true;
    // A stolen node must not prevent its expulsion by planting more nodes than the list can hold
    list_admissions(directory, inviter, invite, false, out);
    if (out->size <= size_max)
        print_notice("more than %zu nodes were admitted, so those that share one use of an invite lose their "
                     "membership; run `katydid join --new-identity` on each one that is yours",
                     count_max);
    return out->size <= size_max;
}

int nodes_expel(const struct session *session, const struct directory_node *node, enum nodes_removal removal,
                struct buffer *out)
{
    struct node_record record = nodes_record(session, node);
    CLEANUP(buffer_deinit) struct buffer kept = {0};
    if (!nodes_list_kept(&session->directory, &node->id, NULL, &kept))
        return print_failure("%s cannot be expelled: it admitted more than %d nodes, too many for one record",
                             node->name, LIMIT_KEPT_COUNT_MAX);
    record.is_expelled = true;
    record.is_purged = removal == NODES_PURGE;
    if (removal == NODES_REPLACE)
        buffer_add(&kept, &node->id, AUTHORITY_KEPT_SIZE);
    record.kept = buffer_view(&kept);
    nodes_sign(session, &record, out);
    return COMMAND_DONE;
}
