// invite_open.c - `invite --list` and `invite --revoke`: tokens that could still let somebody in.
//
// A token is taken back by an invite for the same token key that lets nobody in. The node that would have
// opened the door sees it and keeps it shut; who came in before stays.
#include <stdio.h>
#include <stdlib.h>

#include "crdt/permission.h"
#include "crdt/scope.h"
#include "node/cli/agent/session.h"
#include "node/cli/commands/invite_open.h"
#include "node/cli/job/zone_file.h"
#include "node/cli/output/document.h"
#include "node/cli/output/grid.h"
#include "node/cli/output/local_time.h"
#include "node/cli/output/print.h"
#include "node/io/clock.h"

struct opening {
    struct session session;
    bool revokes;
    struct grid grid;
    struct zone_file zone;
    json_t *documents;
    struct buffer *withdrawals; // owned
    size_t count, capacity;
};

static void add_labels(const struct labels *labels, struct buffer *out)
{
    for (size_t i = 0; i < labels->count; i++) {
        if (i)
            buffer_add(out, " ", 1);
        buffer_add_text(out, labels->items[i].key);
        buffer_add(out, "=", 1);
        buffer_add_text(out, labels->items[i].value);
    }
    if (!labels->count)
        buffer_add(out, "-", 1);
    buffer_add_u8(out, 0);
}

static void show(struct opening *opening, const char *by, const struct invite *invite)
{
    char expires[LOCAL_TIME_ROOM];
    struct buffer labels = {0};
    local_time_short(opening->zone.zone, invite->expires_ms, clock_wall_ms(), expires);
    if (permission_term_is_postdated(invite->made_ms, invite->expires_ms, clock_wall_ms()))
        snprintf(expires, sizeof expires, "void: dated ahead");
    add_labels(&invite->labels, &labels);
    grid_add(&opening->grid, by);
    grid_add_format(&opening->grid, "%u", invite->uses);
    grid_add(&opening->grid, (const char *)labels.data);
    grid_add(&opening->grid, expires);
    json_array_append_new(opening->documents, json_pack("{s:o, s:I, s:o, s:o}", "by", document_text(by),
                                                        "uses", (json_int_t)invite->uses, "labels",
                                                        document_text((const char *)labels.data), "expires",
                                                        document_time(invite->expires_ms)));
    buffer_deinit(&labels);
}

static void withdraw(struct opening *opening, struct invite invite)
{
    const struct signer *signer = &opening->session.signer;
    struct buffer body = {0};
    GROW(opening->withdrawals, opening->count + 1, opening->capacity);
    opening->withdrawals[opening->count] = (struct buffer){0};
    invite.uses = 0;
    invite.expels = (struct bytes){0};
    invite.authority_number = signer->authority_number;
    invite_encode(&invite, &body);
    envelope_sign(&signer->key, ENVELOPE_INVITE, buffer_view(&body), &opening->withdrawals[opening->count++]);
    buffer_deinit(&body);
}

static int take(struct opening *opening, struct bytes record)
{
    struct envelope envelope;
    struct invite invite;
    struct arena arena = {0};
    int outcome = envelope_parse(record, &envelope);
    arena_allow(&arena, record.size);
    outcome = outcome ? outcome : invite_decode(envelope.body, &arena, &invite);
    if (!outcome) {
        const struct authority_log_operator *by =
            authority_log_find_operator(&opening->session.trust.log, &envelope.signer);
        show(opening, by ? by->name : "?", &invite);
        if (opening->revokes)
            withdraw(opening, invite);
    }
    arena_deinit(&arena);
    return outcome ? print_failure("the agent shows an invite that cannot be read") : COMMAND_DONE;
}

static int put(struct opening *opening)
{
    struct bytes *views = base_alloc(opening->count + 1, sizeof *views);
    for (size_t i = 0; i < opening->count; i++)
        views[i] = buffer_view(&opening->withdrawals[i]);
    int status = sign_put(&opening->session.client, views, opening->count);
    free(views);
    return status;
}

static int run(const struct command_line *line, struct opening *opening)
{
    struct client *client = &opening->session.client;
    struct control_reply reply;
    int status = opening->revokes ? session_open_signing(line, &opening->session)
                                  : session_open(line, &opening->session);
    if (status == COMMAND_DONE && opening->revokes)
        status = sign_check(&opening->session.signer, SCOPE_INVITE, NULL, NULL);
    if (status != COMMAND_DONE)
        return status;
    client_send(client, &(struct control_request){.kind = CONTROL_INVITES});
    while (client_next(client, CONTROL_REPLY_RECORD, &reply))
        if (status == COMMAND_DONE)
            status = take(opening, reply.is.record);
    int end = client_end(client);
    status = status == COMMAND_DONE ? end : status;
    return status == COMMAND_DONE ? put(opening) : status;
}

static void print(const struct command_line *line, struct opening *opening)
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

int invite_open(const struct command_line *line)
{
    static const char *const HEADINGS[] = {"BY", "USES", "LABELS", "EXPIRES"};
    struct opening opening = {.session = {.client = {.socket = -1}},
                              .revokes = command_line_has(line, "revoke"),
                              .documents = json_array()};
    grid_init(&opening.grid, HEADINGS, COUNT_OF(HEADINGS));
    zone_file_open_local(&opening.zone);
    int status = run(line, &opening);
    if (status == COMMAND_DONE)
        print(line, &opening);
    for (size_t i = 0; i < opening.count; i++)
        buffer_deinit(&opening.withdrawals[i]);
    free(opening.withdrawals);
    json_decref(opening.documents);
    grid_deinit(&opening.grid);
    session_close(&opening.session);
    return status;
}
