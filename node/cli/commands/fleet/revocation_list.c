#include "node/cli/commands/fleet/revocation_list.h"

#include <stdlib.h>
#include <string.h>

#include "crdt/hlc_stamp.h"
#include "crdt/table_record.h"
#include "node/cli/client/revoked_changes.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/os/clock.h"
#include "proto/base/version.h"
#include "proto/record/record_batch_framing.h"

// Returns false if the admission is not to be listed. A revocation also lists those that are void now, so
// that they return if their inviter does.
static bool add_node(const struct directory *directory, struct revocation *revocation, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct admission admission;
    if (admission_decode(body, &arena, &admission))
        return false;
    const struct node_id id = node_id_of(&admission.node_key);
    const bool is_member = directory_find(directory, &id) != NULL;
    if (revocation->nodes)
        json_array_append_new(is_member ? revocation->nodes : revocation->unseated_nodes,
                              document_text(admission.name));
    return is_member || revocation->nodes;
}

static bool is_undone(const struct revocation *revocation, const struct node_record *record)
{
    const struct node_id id = node_id_of(&record->node_key);
    for (size_t i = 0; i < revocation->restored_count; i++)
        if (node_id_equal(&revocation->restored[i], &id))
            return record->is_expelled || (record->is_worker && i < revocation->peer_count);
    return false;
}

// Returns false if the node record is to become void.
static bool add_changed_node(struct revocation *revocation, struct bytes body)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct node_record record;
    if (node_record_decode(body, &arena, &record) || is_undone(revocation, &record))
        return false;
    if (!record.is_expelled && table_record_is_crafted(record.serial, clock_wall_ms()))
        return false; // no later change could outrank it
    json_t *names = revocation->changed_nodes;
    json_auto_t *name = document_text(record.name);
    if (!json_equal(name, json_array_get(names, json_array_size(names) - 1))) // they come node by node
        json_array_append(names, name);
    return true;
}

// Adds a record (its id followed by its signed bytes) to the list of records that stay valid after the
// revocation. Returns false if it is malformed. The signature is not verified, because that would not stop a
// malicious agent: it could just as well withhold or replay real records. None of the listed records starts a
// run.
static bool keep_record(const struct directory *directory, struct revocation *revocation, struct bytes record)
{
    struct envelope envelope;
    if (record.size < HASH_SIZE ||
        envelope_parse(bytes_of(record.data + HASH_SIZE, record.size - HASH_SIZE), &envelope))
        return false;
    if (envelope.kind == ENVELOPE_NODE && revocation->changed_nodes &&
        !add_changed_node(revocation, envelope.body))
        return true;
    if (envelope.kind == ENVELOPE_ADMISSION && !add_node(directory, revocation, envelope.body))
        return true;
    struct record_prefix *kept = APPEND(revocation->keep, revocation->keep_count, revocation->keep_capacity);
    memcpy(kept->b, record.data, sizeof kept->b);
    revocation->stop_count += envelope.kind == ENVELOPE_PAUSE || envelope.kind == ENVELOPE_DELETE;
    return true;
}

static int compare_prefixes(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct record_prefix));
}

int revocation_gather(struct session *session, const struct node_id *id, struct revocation *revocation)
{
    struct control_reply reply;
    const struct print_text hex = print_hex(id, sizeof *id);
    bool is_readable = true;
    struct client *client = &session->client;
    RETURN_IF_ERROR(nodes_load(session));
    client_send(client, &(struct control_request){.kind = CONTROL_SIGNED, .run = hex.text});
    while (client_next(client, CONTROL_REPLY_RECORD, &reply))
        is_readable = keep_record(&session->directory, revocation, reply.is.record) && is_readable;
    int status = client_end(client);
    if (revocation->keep_count) // nodes search a sorted list in logarithmic time
        qsort(revocation->keep, revocation->keep_count, sizeof *revocation->keep, compare_prefixes);
    return status == COMMAND_DONE && !is_readable
               ? print_failure("cannot parse the agent's reply; check that the agent and this command are "
                               "the same version")
               : status;
}

// A list consists of all adjacent parts about its key, so it would take in those that a thief has left at the
// end of the log. An empty part about another key separates the two, on nodes of any version.
static void end_foreign_list(struct key_root *root, struct session *session)
{
    const struct authority_log *log = &session->trust.log;
    struct authority_entry empty = {
        .change = AUTHORITY_REVOKE,
        .revoke = {.key = root->key.public_key, .stamp = stamp_of_wall_ms(clock_wall_ms()), .more = true}};
    if (log->chain_count && log->chain[log->chain_count - 1]->entry.revoke.more)
        key_root_sign(root, &empty, session_add(session));
}

void revocation_sign(const struct revocation *revocation, const struct public_key *key, struct key_root *root,
                     struct session *session, bool precedes_grant)
{
    end_foreign_list(root, session);
    size_t first = 0;
    // Version 1.1 would reject an entry that names them. The list alone has the effect.
    const size_t restored_count =
        version_rank(session->trust.log.min_version) >= version_rank(VERSION_RANKED_ROOTS)
            ? revocation->restored_count
            : 0;
    for (bool is_last = false; !is_last; first += LIMIT_KEEP_COUNT_MAX) {
        const size_t left = revocation->keep_count - MIN_OF(first, revocation->keep_count);
        is_last = left + restored_count <= LIMIT_KEEP_COUNT_MAX;
        struct authority_entry entry = {.change = AUTHORITY_REVOKE,
                                        .revoke = {.key = *key,
                                                   .stamp = stamp_of_wall_ms(clock_wall_ms()),
                                                   .keep = left ? revocation->keep + first : NULL,
                                                   .keep_count = MIN_OF(left, (size_t)LIMIT_KEEP_COUNT_MAX),
                                                   .restored = revocation->restored,
                                                   .restored_count = is_last ? restored_count : 0,
                                                   .more = precedes_grant || !is_last}};
        key_root_sign(root, &entry, session_add(session));
    }
}

int revocation_select_restored(const struct command_line *line, bool as_peer, struct session *session,
                               struct revocation *revocation)
{
    const char *name;
    for (size_t i = 0; (name = command_line_find_nth(line, as_peer ? "restore-peer" : "restore", i)); i++) {
        const struct directory_node *node;
        RETURN_IF_ERROR(nodes_load(session));
        RETURN_IF_ERROR(nodes_find(session, name, &node));
        RETURN_IF_ERROR(nodes_check_unique(&session->directory, name, node));
        if (as_peer && !directory_node_may_admit(node))
            return print_failure("%s was never a peer; use --restore", name);
        if (revocation->restored_count == COUNT_OF(revocation->restored))
            return print_usage("one command restores up to %d nodes; repeat it for the rest",
                               LIMIT_KEEP_COUNT_MAX);
        revocation->restored[revocation->restored_count++] = node->id;
        revocation->peer_count += as_peer;
    }
    return COMMAND_DONE;
}

bool revocation_check_restored(const struct session *session, const struct revocation *revocation,
                               const struct node_id *key)
{
    bool is_complete = true;
    for (size_t i = 0; i < revocation->restored_count; i++) {
        const struct directory_node *node = directory_find(&session->directory, &revocation->restored[i]);
        const struct directory_record *last = NULL;
        for (const struct directory_record *at = node->records; at && !(last && last->is_expelling);
             at = at->next)
            if (at->kind == ENVELOPE_NODE &&
                !(node_id_equal(&at->signer, key) && is_undone(revocation, &at->body.node)))
                last = at;
        if (last && is_undone(revocation, &last->body.node)) {
            print_notice(
                "%s is not restored: the key %s has %s it; if that key was stolen too, repeat this for it",
                node->name, print_hex(&last->signer, 4).text, last->is_expelling ? "expelled" : "demoted");
            is_complete = false;
        } else {
            print_notice("%s is restored as soon as this node reaches it; see `katydid members`", node->name);
        }
    }
    return is_complete;
}

// Returns true if secrets and `cp` will ask about the node.
static bool warn_of_node(const struct session *session, const struct directory_node *node)
{
    struct revoked_changes changes;
    const struct print_text id = print_hex(&node->id, 4);
    revoked_changes_find(session, node, &changes);
    if (strcmp(changes.without.name, node->name) != 0)
        print_notice("a revoked key has renamed node %s from %s to %s, which no command does; see `katydid "
                     "history`, and expel the node that has either name now if it is a thief's",
                     id.text, changes.without.name, node->name);
    else if (changes.has_taken_name && !node->is_revoked)
        print_notice("a revoked key has given the name %s to another node, %s; check its address in `katydid "
                     "members`, and `katydid expel %s` if it is a thief's",
                     node->name, id.text, id.text);
    if (changes.without.is_worker && !node->is_worker && !node->is_revoked)
        print_notice("a revoked key has made the worker %s a peer, which reads all jobs; `katydid role %s "
                     "worker` undoes that",
                     changes.without.name, id.text);
    return !node->is_revoked && revoked_changes_affect_selection(&changes, node);
}

void revocation_warn_of_nodes(struct session *session, struct bytes entries)
{
    struct reader reader = reader_of(entries);
    uint64_t needed;
    for (struct bytes entry; record_batch_next(&reader, &entry);)
        (void)!authority_log_add(&session->trust.log, entry, &needed); // the session may have it already
    directory_deinit(&session->directory);
    directory_init(&session->directory);
    if (nodes_load(session))
        return;
    size_t doubted_count = 0;
    for (const struct directory_node *node = NULL; (node = directory_next(&session->directory, node));)
        doubted_count += warn_of_node(session, node);
    if (doubted_count)
        print_notice(
            "a revoked key has invited or labelled %s, so `secret set`, `cp` and `exec` do not rely on that; "
            "check "
            "`katydid members`, and accept all with `katydid role '*' peer` and `katydid role '*' worker`",
            print_count(doubted_count, "node").text);
}

int revocation_check_view(struct session *session)
{
    RETURN_IF_ERROR(nodes_load(session));
    return nodes_are_partial(session) ? print_failure("this worker holds only its own jobs, so the key's "
                                                      "other jobs and nodes would become void; "
                                                      "use a peer, or `key revoke --force` if none is left")
                                      : COMMAND_DONE;
}

int key_sign_kept(struct session *session, struct key_root *root, const struct public_key *key)
{
    const struct node_id id = node_id_of(key);
    struct revocation list = {0};
    RETURN_IF_ERROR(revocation_check_view(session));
    int status = revocation_gather(session, &id, &list);
    if (status == COMMAND_DONE)
        revocation_sign(&list, key, root, session, true);
    free(list.keep);
    return status;
}
