// the `invite` command: creates a join token. The token's key is generated here and stored only in the token.
// The agent receives the signed invite, and the token tells the joining node how to reach and authenticate
// that agent. A token with several uses also gets an invite for each other peer.
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "crdt/permission_check.h"
#include "crdt/scope_match.h"
#include "node/cli/client/revoked_changes.h"
#include "node/cli/client/session.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/client/verified_secrets.h"
#include "node/cli/commands.h"
#include "node/cli/jobfile/zone_file.h"
#include "node/cli/options/option.h"
#include "node/cli/output/local_time.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/cli/output/table_grid.h"
#include "node/cli/validate/voter_advice.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/os/socket_address.h"
#include "proto/peer/invite_token.h"

enum {
    EXPIRES_MS_DEFAULT = 24 * 3600 * 1000,
    OTHER_PEER_COUNT_MAX = 12, // leaves 4 of the token's addresses to the inviting node
    INVITE_REST_SIZE = 64, // bound on the fields that are set last: the token's key and the authority number
};

struct other_peer {
    const struct directory_node *node;
    char address[ADDRESS_TEXT_SIZE];
};

struct inviting {
    struct other_peer others[OTHER_PEER_COUNT_MAX]; // accept the token too
    size_t other_count;
    struct session session;
    struct arena arena; // holds the memory of the invite's labels
    struct invite invite;
    struct token token;
    struct secret_key token_secret;
    struct buffer expels; // with --replace: signed revocation of the old node's key
};

// ---- options ----

static int read_options(const struct command_line *line, struct inviting *inviting)
{
    struct invite *invite = &inviting->invite;
    const char *uses = command_line_find(line, "uses");
    uint64_t duration_ms = EXPIRES_MS_DEFAULT;
    *invite =
        (struct invite){.name_pattern = "*",
                        .made_ms = clock_wall_ms(),
                        .uses = 1,
                        .is_worker = command_line_has(line, "worker") || command_line_has(line, "view-only")};
    RETURN_IF_ERROR(option_labels(line, &inviting->arena, &invite->labels));
    if (uses && !command_line_parse_count(uses, LIMIT_MEMBER_COUNT_MAX, &invite->uses))
        return print_usage("--uses %s: expected a number from 1 to %d", uses, LIMIT_MEMBER_COUNT_MAX);
    RETURN_IF_ERROR(option_duration(line, "expires", &duration_ms));
    if (duration_ms == 0)
        return print_usage("--expires 0s: such a token could never be used");
    invite->expires_ms = clock_wall_ms() + (int64_t)duration_ms;
    return COMMAND_DONE;
}

// ---- identity and addresses of the inviting node ----

// Puts the local node's public key into the token. The node's id is read from the data directory, and its key
// is taken from the fleet's signed node records.
static int load_key(struct inviting *inviting)
{
    const struct directory_node *self =
        directory_find(&inviting->session.directory, &inviting->invite.inviter);
    if (!self || !self->has_keys || self->is_revoked)
        return print_failure("the agent cannot prove that its node belongs to the fleet%s",
                             self && self->is_revoked ? ": it was expelled" : "; do not trust it");
    if (self->is_worker)
        return print_failure("%s is a worker, and workers cannot invite nodes; run this on a peer",
                             self->name);
    inviting->token.inviter_key = self->datagram_key;
    return nodes_check_current(&inviting->session, self);
}

// Names the secrets that the replacement will lack.
static int notice_secrets(struct session *session, const struct directory_node *node)
{
    CLEANUP(secrets_deinit) struct verified_secrets secrets = {0};
    RETURN_IF_ERROR(secrets_load(session, &secrets));
    json_auto_t *held = secrets_list_exposed(&secrets, &session->trust.log, &node->id);
    AUTO_FREE char *names = secrets_join(held);
    if (names[0])
        print_notice(
            "after the join, run `katydid secret sync` to give the new node these secrets, or rotate them "
            "if the old node may be in other hands: %s",
            names);
    return COMMAND_DONE;
}

// Handles --replace. The new node inherits the old node's name, labels and role, and the old node's key is
// revoked when the new one joins.
static int plan_replacement(const struct command_line *line, struct inviting *inviting)
{
    const char *name = command_line_find(line, "replace");
    const struct directory_node *node;
    if (!name)
        return COMMAND_DONE;
    RETURN_IF_ERROR(nodes_check_unrestricted(&inviting->session));
    RETURN_IF_ERROR(nodes_find(&inviting->session, name, &node));
    RETURN_IF_ERROR(nodes_check_current(&inviting->session, node));
    if (node_id_equal(&node->id, &inviting->invite.inviter))
        return print_failure("%s cannot invite its own replacement: run this on another node", node->name);
    struct revoked_changes changes;
    revoked_changes_find(&inviting->session, node, &changes);
    const bool inherits_label =
        !inviting->invite.labels.count && changes.without.labels.count < node->labels.count;
    if (inherits_label || (!inviting->invite.is_worker && changes.without.is_worker && !node->is_worker))
        return print_failure("a revoked key gave %s a label or its role, which the new node would inherit; "
                             "choose them with --label and --worker, or first accept them with `%s`",
                             node->name, revoked_changes_remedy(node).text);
    inviting->invite.name_pattern = node->name;
    inviting->invite.is_worker |= node->is_worker;
    if (!inviting->invite.labels.count)
        inviting->invite.labels = node->labels;
    if (!node->is_revoked)
        RETURN_IF_ERROR(nodes_expel(&inviting->session, node, NODES_REPLACE, &inviting->expels));
    inviting->invite.expels = buffer_view(&inviting->expels);
    CLEANUP(buffer_deinit) struct buffer body = {0};
    invite_encode(&inviting->invite, &body);
    if (body.size + INVITE_REST_SIZE > LIMIT_AUTHORITY_SIZE_MAX)
        return print_failure(
            "%s admitted too many nodes to be expelled by an invite; run `katydid expel %s` first",
            node->name, node->name);
    if (!node->is_revoked)
        print_notice(
            "work that %s has accepted will still run; if it was stolen, also run `katydid expel %s`",
            node->name, print_hex(&node->id, 4).text);
    if (voter_advice_is_voter(&inviting->session, &node->id))
        print_notice("%s is a voter, and its replacement does not inherit the vote; once that node is "
                     "online, run `katydid voters set` again",
                     node->name);
    return notice_secrets(&inviting->session, node);
}

// Adds the other peers that accept the token: those that are online and can be dialled, or else the rest.
// Version 1.0 cannot count uses across peers, and a restricted key's node is not trusted with admissions.
static int add_others(struct inviting *inviting, bool are_reachable)
{
    struct client *client = &inviting->session.client;
    struct control_reply reply;
    client_send(client, &(struct control_request){.kind = CONTROL_MEMBERS});
    while (client_next(client, CONTROL_REPLY_MEMBER, &reply)) {
        const struct control_member *member = &reply.is.member;
        const struct directory_node *node = directory_find(&inviting->session.directory, &member->node);
        if (!node || member->self || member->state == CONTROL_LEFT || node->is_worker || node->is_revoked ||
            !node->has_views || node->has_weak_name || nodes_is_outdated(&inviting->session, node))
            continue;
        const bool is_reachable =
            member->state == CONTROL_ALIVE && member->path != CONTROL_PATH_OUTBOUND_ONLY;
        if (is_reachable != are_reachable || inviting->other_count == OTHER_PEER_COUNT_MAX)
            continue;
        struct other_peer *other = &inviting->others[inviting->other_count++];
        other->node = node;
        snprintf(other->address, sizeof other->address, "%s", member->address);
    }
    return client_end(client);
}

static void add_address(struct token *token, const char *text, bool *all_local)
{
    struct address address;
    if (token->address_count == COUNT_OF(token->addresses) || !address_parse(text, 0, &address) ||
        !address.port || !address_is_unicast(&address))
        return;
    token->addresses[token->address_count++] = address;
    *all_local = *all_local && socket_is_local(&address);
}

// Puts the peers' addresses into the token. They need no verification, because the joining node
// authenticates a peer by its key.
static int load_addresses(struct inviting *inviting)
{
    struct control_reply reply;
    bool all_local = true;
    RETURN_IF_ERROR(client_query_self(&inviting->session.client, &reply));
    for (size_t i = 0; i < reply.is.status.listen_count; i++)
        add_address(&inviting->token, reply.is.status.listen[i], &all_local);
    if (!inviting->token.address_count)
        return print_failure(
            "the agent has no address that other nodes can reach; start it with --advertise");
    inviting->token.address_count =
        MIN_OF(inviting->token.address_count, LIMIT_ADDRESS_COUNT_MAX - inviting->other_count);
    for (size_t i = 0; i < inviting->other_count; i++)
        add_address(&inviting->token, inviting->others[i].address, &all_local);
    if (all_local)
        print_notice("this machine has no network yet, or its agent listens only on loopback: other machines "
                     "must use `katydid join - --at ADDRESS`");
    return COMMAND_DONE;
}

// Warns if this node cannot be dialled. The token can still work for a machine on the same side of the NAT.
static int check_reachable(struct client *client)
{
    struct control_reply reply;
    client_send(client, &(struct control_request){.kind = CONTROL_MEMBERS});
    while (client_next(client, CONTROL_REPLY_MEMBER, &reply))
        if (reply.is.member.self && reply.is.member.path == CONTROL_PATH_OUTBOUND_ONLY)
            print_notice("a firewall or NAT keeps other nodes from connecting to this one; if `join` fails, "
                         "create the invite on a node that `katydid members` shows as direct");
    return client_end(client);
}

// ---- the token ----

// Returns the public name of a token, which the invites for all of its peers share.
static struct print_text id_of(const struct public_key *token_key)
{
    const struct node_id hash = node_id_of(token_key);
    return print_hex(&hash, INVITE_ID_SIZE);
}

static struct record_id sign_invite(struct session *session, struct invite *invite)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    invite->authority_number = session->signer.authority_number;
    invite_encode(invite, &body);
    return envelope_sign(&session->signer.key, ENVELOPE_INVITE, buffer_view(&body), session_add(session));
}

static int put_invite(struct inviting *inviting)
{
    clock_entropy(inviting->token.seed, sizeof inviting->token.seed);
    envelope_keypair(inviting->token.seed, &inviting->invite.token_key, &inviting->token_secret);
    inviting->token.invite = sign_invite(&inviting->session, &inviting->invite).hash;
    for (size_t i = 0; i < inviting->other_count; i++) {
        struct invite sibling = inviting->invite;
        sibling.inviter = inviting->others[i].node->id;
        sign_invite(&inviting->session, &sibling);
    }
    return session_put(&inviting->session);
}

static void print_token(const struct command_line *line, const struct inviting *inviting, struct bytes text)
{
    print_line("%.*s", (int)text.size, (const char *)text.data);
    print_notice("pass this token on stdin to `katydid join -` on the new machine; it admits %u "
                 "%s%s and expires %s; its id is %s",
                 inviting->invite.uses, inviting->invite.is_worker ? "worker" : "machine",
                 inviting->invite.uses == 1 ? "" : "s",
                 print_relative(inviting->invite.expires_ms, clock_wall_ms()).text,
                 id_of(&inviting->invite.token_key).text);
    CLEANUP(buffer_deinit) struct buffer others = {0};
    for (size_t i = 0; i < inviting->other_count; i++)
        buffer_add_format(&others, ", %s", inviting->others[i].node->name);
    buffer_add_u8(&others, 0);
    if (inviting->invite.uses > 1)
        print_notice("peers that accept it: %s%s",
                     directory_find(&inviting->session.directory, &inviting->invite.inviter)->name,
                     (const char *)others.data);
    if (inviting->expels.size)
        print_notice("once the token is used, the current %s will be expelled",
                     command_line_find(line, "replace"));
}

static int invite(const struct command_line *line, struct inviting *inviting)
{
    RETURN_IF_ERROR(nodes_open(line, &inviting->session));
    struct authority_log_head head = authority_log_get_head(&inviting->session.trust.log);
    inviting->token.fleet = inviting->session.trust.log.fleet;
    inviting->token.authority_number = head.number;
    inviting->token.authority_head = head.id.hash;
    inviting->invite.inviter = inviting->session.trust.node;
    RETURN_IF_ERROR(load_key(inviting));
    if (command_line_has(line, "view-only") && !inviting->session.trust.log.min_version)
        return print_failure(
            "--view-only was replaced by a minimum version for the whole fleet; see `katydid min-version`");
    RETURN_IF_ERROR(plan_replacement(line, inviting));
    if (!inviting->invite.labels.count) // a restricted key gives its nodes its own labels
        inviting->invite.labels =
            permission_find_scope(&inviting->session.trust.log, &inviting->session.signer.operator_->id)
                ->labels;
    RETURN_IF_ERROR(nodes_check_scope(&inviting->session, &inviting->invite.labels));
    if (inviting->invite.uses > 1) { // only a single peer can guarantee a single use
        RETURN_IF_ERROR(add_others(inviting, true));
        RETURN_IF_ERROR(add_others(inviting, false));
    }
    RETURN_IF_ERROR(load_addresses(inviting));
    RETURN_IF_ERROR(check_reachable(&inviting->session.client));
    RETURN_IF_ERROR(put_invite(inviting));
    CLEANUP(buffer_deinit) struct buffer text = {0};
    token_encode(&inviting->token, &text);
    RESULT_SHOW(json_pack("{s:o, s:o, s:I, s:s}", "token", document_bytes(buffer_view(&text)), "expires",
                          document_time(inviting->invite.expires_ms), "uses",
                          (json_int_t)inviting->invite.uses, "id", id_of(&inviting->invite.token_key).text),
                print_token(line, inviting, buffer_view(&text)));
    sodium_memzero(text.data, text.size);
    return COMMAND_DONE;
}

// ---- --list and --revoke: tokens that are still valid ----

struct listing {
    struct session session;
    bool revokes;
    struct print_text id; // of the one token to revoke, or empty for all
    int64_t now_ms;
    bool is_unrestricted; // the revoking key has no restrictions
    size_t foreign_count; // open tokens of other keys, which a restricted key cannot revoke
    struct grid grid;
    struct zone_file zone;
    json_t *documents;
    struct hash *seen; // owned; identifies the tokens of the current reply, which has an invite per peer
    size_t seen_count, seen_capacity;
};

static void add_labels(const struct labels *labels, struct buffer *out)
{
    for (size_t i = 0; i < labels->count; i++)
        buffer_add_format(out, "%s%s=%s", i ? " " : "", labels->items[i].key, labels->items[i].value);
    if (!labels->count)
        buffer_add(out, "-", 1);
    buffer_add_u8(out, 0);
}

static void show_invite(struct listing *listing, const char *by, const struct invite *invite, uint32_t used)
{
    const uint32_t left = invite->uses - MIN_OF(used, invite->uses);
    CLEANUP(buffer_deinit) struct buffer labels = {0};
    struct print_text expires = local_time_short(listing->zone.zone, invite->expires_ms, clock_wall_ms());
    if (permission_term_is_postdated(invite->made_ms, invite->expires_ms, clock_wall_ms()))
        expires = print_format("void: future-dated");
    add_labels(&invite->labels, &labels);
    grid_add(&listing->grid, id_of(&invite->token_key).text);
    grid_add(&listing->grid, by);
    grid_add_format(&listing->grid, "%u of %u", left, invite->uses);
    grid_add(&listing->grid, (const char *)labels.data);
    grid_add(&listing->grid, expires.text);
    json_array_append_new(listing->documents,
                          json_pack("{s:o, s:I, s:I, s:o, s:o, s:s}", "by", document_text(by), "uses",
                                    (json_int_t)invite->uses, "uses_left", (json_int_t)left, "labels",
                                    document_text((const char *)labels.data), "expires",
                                    document_time(invite->expires_ms), "id", id_of(&invite->token_key).text));
}

// Revokes a join token by signing a new invite for the same token that allows zero uses. The inviting node
// then rejects the token. An unrestricted key's revocation is final: it lists the nodes that have joined, and
// no node accepts another admission, even from a stolen inviter.
static void revoke_invite(struct listing *listing, struct invite *invite)
{
    CLEANUP(buffer_deinit) struct buffer kept = {0};
    invite->uses = 0;
    invite->made_ms = listing->now_ms;
    invite->expels = invite->kept = (struct bytes){0};
    invite->is_final =
        listing->is_unrestricted && nodes_list_kept(&listing->session.directory, NULL, invite, &kept);
    invite->kept = invite->is_final ? buffer_view(&kept) : (struct bytes){0};
    if (listing->is_unrestricted && !invite->is_final)
        print_notice("a token admitted too many nodes to list them, so only the peers that accept it enforce "
                     "its revocation; if one of them is stolen, the thief can add nodes until you `katydid "
                     "expel` that peer or `katydid key revoke` the key that issued the token");
    sign_invite(&listing->session, invite);
}

static bool is_repeated(struct listing *listing, const struct directory_record *invite)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-listed-token-1");
    hasher_add(&hasher, invite->signer.b, NODE_ID_SIZE);
    hasher_add(&hasher, invite->body.invite.token_key.b, PUBLIC_KEY_SIZE);
    const struct hash token = hasher_finish(&hasher);
    for (size_t i = 0; i < listing->seen_count; i++)
        if (hash_equal(&listing->seen[i], &token))
            return true;
    *APPEND(listing->seen, listing->seen_count, listing->seen_capacity) = token;
    return false;
}

static int handle_invite(struct listing *listing, struct bytes record, bool with_spent)
{
    struct envelope envelope;
    struct invite invite;
    CLEANUP(arena_deinit) struct arena arena = {0};
    if (envelope_parse(record, &envelope) || invite_decode(envelope.body, &arena, &invite))
        return print_failure("the agent sent an invite that cannot be parsed");
    const struct directory_record parsed = {.signer = envelope.signer, .body.invite = invite};
    const bool is_meant =
        !listing->id.text[0] || strcmp(listing->id.text, id_of(&invite.token_key).text) == 0;
    if (!is_meant || is_repeated(listing, &parsed))
        return COMMAND_DONE;
    const struct authority_log_operator *by =
        authority_log_find_operator(&listing->session.trust.log, &envelope.signer);
    if (listing->revokes && !listing->is_unrestricted && by != listing->session.signer.operator_) {
        listing->foreign_count++;
        return COMMAND_DONE;
    }
    if (!with_spent)
        show_invite(listing, by ? by->name : "?", &invite,
                    invite_tokens_count_nodes(&listing->session.directory.tokens, &parsed));
    if (listing->revokes && with_spent == listing->is_unrestricted)
        revoke_invite(listing, &invite);
    return COMMAND_DONE;
}

static int query_invites(struct listing *listing, bool with_spent)
{
    struct client *client = &listing->session.client;
    struct control_reply reply;
    int status = COMMAND_DONE;
    listing->seen_count = 0;
    client_send(client, &(struct control_request){.kind = CONTROL_INVITES, .with_spent = with_spent});
    while (client_next(client, CONTROL_REPLY_RECORD, &reply))
        if (status == COMMAND_DONE)
            status = handle_invite(listing, reply.is.record, with_spent);
    int end = client_end(client);
    return status == COMMAND_DONE ? end : status;
}

// Reads the argument of --revoke, which may be NULL. It is never echoed, because it may be a token.
static int read_id(const char *argument, struct print_text *ret_id)
{
    uint8_t id[INVITE_ID_SIZE];
    if (!argument)
        return COMMAND_DONE;
    if (hex_decode(argument, id, sizeof id)) {
        *ret_id = print_hex(id, sizeof id);
        return COMMAND_DONE;
    }
    if (strcmp(argument, "-") != 0)
        return print_usage(
            "--revoke: expected an id from `katydid invite --list`, or - with the token on standard input");
    CLEANUP(buffer_deinit) struct buffer text = {0};
    struct token token;
    struct public_key key;
    const int error = file_read(STDIN_FILENO, LIMIT_RECORD_SIZE_MAX, &text);
    const int outcome = token_decode(buffer_view(&text), &token, &(size_t){0});
    if (error || outcome)
        return print_failure("standard input: %s; nothing was revoked",
                             error ? strerror(-error) : token_outcome_text(outcome));
    envelope_keypair(token.seed, &key, &(struct secret_key){0});
    *ret_id = id_of(&key);
    return COMMAND_DONE;
}

// Lists the open tokens. A restricted key revokes its own among them. An unrestricted key revokes all tokens,
// including the used and expired ones. An id narrows either to one token.
static int fetch_invites(const struct command_line *line, struct listing *listing)
{
    struct session *session = &listing->session;
    RETURN_IF_ERROR(read_id(command_line_argument(line, 0), &listing->id));
    RETURN_IF_ERROR(listing->revokes ? session_open_signing(line, session) : session_open(line, session));
    RETURN_IF_ERROR(nodes_load(session));
    if (listing->revokes) {
        RETURN_IF_ERROR(sign_check(&session->signer, SCOPE_INVITE, NULL, NULL));
        listing->is_unrestricted =
            scope_is_unrestricted(permission_find_scope(&session->trust.log, &session->signer.operator_->id));
    }
    RETURN_IF_ERROR(query_invites(listing, false));
    if (listing->is_unrestricted)
        RETURN_IF_ERROR(query_invites(listing, true));
    if (listing->id.text[0] && !session->record_count && !listing->foreign_count)
        return print_status(COMMAND_NOT_FOUND,
                            "no invite token %s: it is no longer valid, or has not reached this node; see "
                            "`katydid invite --list`",
                            listing->id.text);
    if (listing->id.text[0] && !session->record_count)
        return print_failure("another key issued the invite token %s; revoke it with that key, or with one "
                             "without restrictions",
                             listing->id.text);
    return session_put(session);
}

static void print_invites(struct listing *listing)
{
    size_t count = json_array_size(listing->documents);
    RESULT_SHOW(json_incref(listing->documents), grid_print_or(&listing->grid, NULL));
    if (listing->id.text[0])
        print_notice(
            "the invite token %s is now invalid; `katydid members` shows the nodes that already joined",
            listing->id.text);
    else if (listing->foreign_count)
        print_notice("your own invite tokens are now invalid (%zu revoked); other keys issued %zu more, "
                     "which only a key without restrictions may revoke",
                     count, listing->foreign_count);
    else if (listing->revokes)
        print_notice("all invite tokens are now invalid (%zu revoked); `katydid members` shows the nodes "
                     "that already joined",
                     count);
    else if (!count)
        RESULT_HINT(print_notice("no valid invite tokens"));
}

static int list_or_revoke(const struct command_line *line)
{
    static const char *const HEADINGS[] = {"ID", "BY", "USES LEFT", "LABELS", "EXPIRES"};
    struct listing listing = {.revokes = command_line_has(line, "revoke"),
                              .now_ms = clock_wall_ms(),
                              .documents = json_array(),
                              .zone = zone_file_local()};
    grid_init(&listing.grid, HEADINGS, COUNT_OF(HEADINGS));
    int status = fetch_invites(line, &listing);
    if (status == COMMAND_DONE)
        print_invites(&listing);
    json_decref(listing.documents);
    free(listing.seen);
    grid_deinit(&listing.grid);
    session_close(&listing.session);
    return status;
}

int commands_invite(const struct command_line *line)
{
    struct inviting inviting = {0};
    if (command_line_argument(line, 0) && !command_line_has(line, "revoke"))
        return print_usage("too many arguments; only `katydid invite --revoke` takes one");
    if (command_line_has(line, "list") || command_line_has(line, "revoke"))
        return list_or_revoke(line);
    if (command_line_has(line, "replace") && command_line_has(line, "uses"))
        return print_usage("--replace cannot be combined with --uses: a node has only one replacement");
    int status = read_options(line, &inviting);
    if (status == COMMAND_DONE)
        status = invite(line, &inviting);
    session_close(&inviting.session);
    buffer_deinit(&inviting.expels);
    arena_deinit(&inviting.arena);
    sodium_memzero(&inviting, sizeof inviting);
    return status;
}
