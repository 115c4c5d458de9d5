// `invite`: a token for a machine that is to join. The key in it is made here and goes nowhere else; the
// agent gets the signed invite, and the token tells a machine where that agent is and how to know it.
#include <sodium.h>
#include <stdio.h>

#include "crdt/permission.h"
#include "crdt/scope.h"
#include "node/cli/agent/nodes.h"
#include "node/cli/agent/option.h"
#include "node/cli/agent/session.h"
#include "node/cli/commands.h"
#include "node/cli/job/zone_file.h"
#include "node/cli/output/document.h"
#include "node/cli/output/grid.h"
#include "node/cli/output/local_time.h"
#include "node/cli/output/print.h"
#include "node/io/clock.h"
#include "node/io/socket.h"
#include "proto/token.h"

enum { EXPIRES_MS_DEFAULT = 24 * 3600 * 1000 };

struct inviting {
    struct session session;
    struct arena arena; // of the labels
    struct invite invite;
    struct token token;
    struct secret_key token_secret;
    struct buffer expels; // --replace: the envelope that ends the old machine's key
};

// ---- what was asked for ----

static int read_options(const struct command_line *line, struct inviting *inviting)
{
    struct invite *invite = &inviting->invite;
    const char *uses = command_line_find(line, "uses");
    uint64_t duration_ms = EXPIRES_MS_DEFAULT;
    *invite = (struct invite){.name_pattern = "*", .made_ms = clock_wall_ms(), .uses = 1};
    RETURN_IF_ERROR(option_labels(line, &inviting->arena, &invite->labels));
    if (uses && !command_line_parse_count(uses, LIMIT_MEMBER_COUNT_MAX, &invite->uses))
        return print_usage("--uses %s: a number from 1 to %d belongs there", uses, LIMIT_MEMBER_COUNT_MAX);
    RETURN_IF_ERROR(option_duration(line, "expires", &duration_ms));
    if (duration_ms == 0)
        return print_usage("--expires 0s: such a token could never be used");
    invite->expires_ms = clock_wall_ms() + (int64_t)duration_ms;
    return COMMAND_DONE;
}

// ---- where the new machine has to go ----

// The pin says which node lives here, and the directory, from signed records, what its key is.
static int take_key(struct inviting *inviting)
{
    const struct directory_node *self =
        directory_find(&inviting->session.directory, &inviting->invite.redeemer);
    if (!self || !self->has_keys || self->is_revoked)
        return print_failure("the agent does not show that its node belongs to the fleet%s",
                             self && self->is_revoked ? ": it was expelled" : "; do not trust it");
    inviting->token.redeemer_key = self->datagram_key;
    return COMMAND_DONE;
}

// The new machine gets name and labels of the old one, whose key ends when the new one is let in.
static int replace(const struct command_line *line, struct inviting *inviting)
{
    const char *name = command_line_find(line, "replace");
    const struct directory_node *node;
    if (!name)
        return COMMAND_DONE;
    RETURN_IF_ERROR(nodes_find(&inviting->session, name, &node));
    if (node_id_equal(&node->id, &inviting->invite.redeemer))
        return print_failure("%s is the node that would let the new machine in: run this on another one",
                             node->name);
    inviting->invite.name_pattern = node->name;
    if (!inviting->invite.labels.count)
        inviting->invite.labels = node->labels;
    if (!node->is_revoked)
        RETURN_IF_ERROR(nodes_expel(&inviting->session, node, false, &inviting->expels));
    inviting->invite.expels = buffer_view(&inviting->expels);
    return COMMAND_DONE;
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

// Where the agent says it is reached: not proved, and it need not be, since the key decides who answers.
static int take_addresses(struct inviting *inviting)
{
    struct control_reply reply;
    bool all_local = true;
    RETURN_IF_ERROR(client_ask_self(&inviting->session.client, &reply));
    for (size_t i = 0; i < reply.is.status.listen_count; i++)
        add_address(&inviting->token, reply.is.status.listen[i], &all_local);
    if (!inviting->token.address_count)
        return print_failure(
            "the agent has no address where others could reach it; start it with --advertise");
    if (all_local)
        print_notice(
            "this machine has no network yet, or its agent listens on this machine only: elsewhere the token "
            "works only with `katydid join - --at ADDRESS`");
    return COMMAND_DONE;
}

// ---- the token ----

static void sign_invite(struct session *session, struct invite *invite)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    invite->authority_number = session->signer.authority_number;
    invite_encode(invite, &body);
    envelope_sign(&session->signer.key, ENVELOPE_INVITE, buffer_view(&body), session_add(session));
}

static int put_invite(struct inviting *inviting)
{
    clock_entropy(inviting->token.seed, sizeof inviting->token.seed);
    envelope_keypair(inviting->token.seed, &inviting->invite.token_key, &inviting->token_secret);
    sign_invite(&inviting->session, &inviting->invite);
    return session_put(&inviting->session);
}

static void print_token(const struct command_line *line, const struct inviting *inviting)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    token_encode(&inviting->token, &text);
    if (command_line_has(line, "json")) {
        document_print(json_pack("{s:o, s:o, s:I}", "token", document_bytes(buffer_view(&text)), "expires",
                                 document_time(inviting->invite.expires_ms), "uses",
                                 (json_int_t)inviting->invite.uses));
    } else {
        print_line("%.*s", (int)text.size, (const char *)text.data);
        print_notice("give it to `katydid join -` on the new machine, on stdin; it lets %u machine%s in and "
                     "expires %s",
                     inviting->invite.uses, inviting->invite.uses == 1 ? "" : "s",
                     print_relative(inviting->invite.expires_ms, clock_wall_ms()).text);
        if (inviting->expels.size)
            print_notice("once it is used, the present %s is expelled", command_line_find(line, "replace"));
    }
    sodium_memzero(text.data, text.size);
}

static int invite(const struct command_line *line, struct inviting *inviting)
{
    RETURN_IF_ERROR(nodes_open(line, &inviting->session));
    struct authority_log_head head = authority_log_get_head(&inviting->session.trust.log);
    inviting->token.fleet = inviting->session.trust.log.fleet;
    inviting->token.authority_number = head.number;
    inviting->token.authority_head = head.id.hash;
    inviting->invite.redeemer = inviting->session.trust.node;
    RETURN_IF_ERROR(take_key(inviting));
    RETURN_IF_ERROR(replace(line, inviting));
    RETURN_IF_ERROR(nodes_check_scope(&inviting->session, &inviting->invite.labels));
    RETURN_IF_ERROR(take_addresses(inviting));
    RETURN_IF_ERROR(put_invite(inviting));
    print_token(line, inviting);
    return COMMAND_DONE;
}

// ---- --list and --revoke: tokens that could still let somebody in ----

struct opening {
    struct session session;
    bool revokes;
    struct grid grid;
    struct zone_file zone;
    json_t *documents;
};

static void add_labels(const struct labels *labels, struct buffer *out)
{
    for (size_t i = 0; i < labels->count; i++)
        buffer_add_format(out, "%s%s=%s", i ? " " : "", labels->items[i].key, labels->items[i].value);
    if (!labels->count)
        buffer_add(out, "-", 1);
    buffer_add_u8(out, 0);
}

static void show_invite(struct opening *opening, const char *by, const struct invite *invite)
{
    CLEANUP(buffer_deinit) struct buffer labels = {0};
    struct print_text expires = local_time_short(opening->zone.zone, invite->expires_ms, clock_wall_ms());
    if (permission_term_is_postdated(invite->made_ms, invite->expires_ms, clock_wall_ms()))
        expires = print_format("void: dated ahead");
    add_labels(&invite->labels, &labels);
    grid_add(&opening->grid, by);
    grid_add_format(&opening->grid, "%u", invite->uses);
    grid_add(&opening->grid, (const char *)labels.data);
    grid_add(&opening->grid, expires.text);
    json_array_append_new(opening->documents, json_pack("{s:o, s:I, s:o, s:o}", "by", document_text(by),
                                                        "uses", (json_int_t)invite->uses, "labels",
                                                        document_text((const char *)labels.data), "expires",
                                                        document_time(invite->expires_ms)));
}

// A token is taken back by an invite for the same token key that lets nobody in. The node that would have
// opened the door sees it and keeps it shut; who came in before stays.
static void withdraw(struct session *session, struct invite *invite)
{
    invite->uses = 0;
    invite->expels = (struct bytes){0};
    sign_invite(session, invite);
}

static int take_invite(struct opening *opening, struct bytes record)
{
    struct envelope envelope;
    struct invite invite;
    CLEANUP(arena_deinit) struct arena arena = {0};
    int outcome = envelope_parse(record, &envelope);
    outcome = outcome ? outcome : invite_decode(envelope.body, &arena, &invite);
    if (!outcome) {
        const struct authority_log_operator *by =
            authority_log_find_operator(&opening->session.trust.log, &envelope.signer);
        show_invite(opening, by ? by->name : "?", &invite);
        if (opening->revokes)
            withdraw(&opening->session, &invite);
    }
    return outcome ? print_failure("the agent shows an invite that cannot be read") : COMMAND_DONE;
}

static int take_invites(const struct command_line *line, struct opening *opening)
{
    struct client *client = &opening->session.client;
    struct control_reply reply;
    RETURN_IF_ERROR(opening->revokes ? session_open_signing(line, &opening->session)
                                     : session_open(line, &opening->session));
    if (opening->revokes)
        RETURN_IF_ERROR(sign_check(&opening->session.signer, SCOPE_INVITE, NULL, NULL));
    int status = COMMAND_DONE;
    client_send(client, &(struct control_request){.kind = CONTROL_INVITES});
    while (client_next(client, CONTROL_REPLY_RECORD, &reply))
        if (status == COMMAND_DONE)
            status = take_invite(opening, reply.is.record);
    int end = client_end(client);
    status = status == COMMAND_DONE ? end : status;
    return status == COMMAND_DONE ? session_put(&opening->session) : status;
}

static void print_invites(const struct command_line *line, struct opening *opening)
{
    size_t count = json_array_size(opening->documents);
    if (command_line_has(line, "json")) {
        document_print(json_incref(opening->documents));
        return;
    }
    if (count)
        grid_print(&opening->grid, stdout);
    if (opening->revokes)
        print_notice(
            "no token lets anybody in any more (%zu taken back); `katydid members` shows who came in "
            "before",
            count);
    else if (!count)
        print_notice("no token is open");
}

static int invite_open(const struct command_line *line)
{
    static const char *const HEADINGS[] = {"BY", "USES", "LABELS", "EXPIRES"};
    struct opening opening = {
        .revokes = command_line_has(line, "revoke"), .documents = json_array(), .zone = zone_file_local()};
    grid_init(&opening.grid, HEADINGS, COUNT_OF(HEADINGS));
    int status = take_invites(line, &opening);
    if (status == COMMAND_DONE)
        print_invites(line, &opening);
    json_decref(opening.documents);
    grid_deinit(&opening.grid);
    session_close(&opening.session);
    return status;
}

int commands_invite(const struct command_line *line)
{
    struct inviting inviting = {0};
    if (command_line_has(line, "list") || command_line_has(line, "revoke"))
        return invite_open(line);
    if (command_line_has(line, "replace") && command_line_has(line, "uses"))
        return print_usage("--replace and --uses together: one machine takes the place of one");
    int status = read_options(line, &inviting);
    if (status == COMMAND_DONE)
        status = invite(line, &inviting);
    session_close(&inviting.session);
    buffer_deinit(&inviting.expels);
    arena_deinit(&inviting.arena);
    sodium_memzero(&inviting, sizeof inviting);
    return status;
}
