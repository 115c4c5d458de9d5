// key_crafted.c - offers deletions in place of the crafted records that a revocation or grant has voided.
//
// A node that joined late holds only the crafted record of a name. Without a deletion in its place, that node
// would accept any old definition again. A secret gets none: no old value is sealed to such a node, and the
// user's own deletion would reset the secret's selection to all peers.
#include <stdio.h>

#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "crdt/scope_match.h"
#include "node/cli/client/sign_gate.h"
#include "node/cli/commands/fleet/key.h"
#include "node/cli/output/print.h"
#include "node/os/clock.h"

enum {
    CRAFTED_MS = 10000,     // time limit of each of the two requests
    CRAFTED_COUNT_MAX = 20, // fits on a screen, and cannot fill the user's share of the audit log
};

static void warn_unreplaced(void)
{
    print_notice(
        "warning: the key may have crafted records that no deletion replaces; check `katydid jobs` on "
        "the newest nodes, and `katydid rm` any removed job that is back");
}

// Adds the key's crafted records to `table`, which verifies them, so the agent cannot name other jobs.
// Returns false if some may be missing.
static bool load_crafted(const struct session *session, const struct node_id *key, struct table *table)
{
    CLEANUP(client_close) struct client client = {0};
    uint64_t end_ms = clock_now_ms() + CRAFTED_MS;
    const struct print_text hex = print_hex(key, sizeof *key);
    bool is_complete = true;
    size_t count = 0;
    if (!client_open_until(&session->client, &end_ms, &client))
        return false;
    client_send(&client,
                &(struct control_request){.kind = CONTROL_SIGNED, .run = hex.text, .crafted_only = true});
    for (struct control_reply reply; client_next(&client, CONTROL_REPLY_RECORD, &reply);) {
        struct envelope envelope;
        struct record_id id;
        // An older agent sends its ordinary list, whose items are no envelopes.
        if (envelope_parse(reply.is.record, &envelope) || !node_id_equal(&envelope.signer, key))
            continue;
        if (++count > CRAFTED_COUNT_MAX)
            return false;
        is_complete &= table_add(table, &session->trust.log, reply.is.record, &id) <= TABLE_SUPERSEDED;
    }
    return client_end(&client) == COMMAND_DONE && is_complete;
}

void key_load_crafted(const struct session *session, const struct node_id *key, struct table *ret_table)
{
    table_init(ret_table);
    if (!load_crafted(session, key, ret_table))
        warn_unreplaced();
}

static int draft_deletion(struct signer *signer, const struct table_job *entry, struct sign_batch *batch)
{
    const struct table_job_key name = table_job_get_key(entry);
    // The highest number that no clock of the fleet takes for crafted. This agent may have joined late too.
    struct removal removal = {.incarnation = stamp_of_wall_ms(clock_wall_ms() - LIMIT_STAMP_AHEAD_MS),
                              .stamp = sign_stamp(signer)};
    snprintf(removal.namespace_name, NAME_SIZE, "%s", name.namespace_name);
    snprintf(removal.name, NAME_SIZE, "%s", name.name);
    RETURN_IF_ERROR(sign_check(signer, SCOPE_DEFINE, name.namespace_name, NULL));
    return sign_batch_add_removal(batch, &removal);
}

static bool put_deletions(const struct session *session, struct sign_batch *batch)
{
    CLEANUP(client_close) struct client client = {0};
    size_t count;
    AUTO_FREE struct bytes *records = sign_batch_finish(batch, &count);
    uint64_t end_ms = clock_now_ms() + CRAFTED_MS;
    return client_open_until(&session->client, &end_ms, &client) &&
           sign_put(&client, &session->trust, records, count) == COMMAND_DONE;
}

static bool delete_jobs(const struct command_line *line, struct session *session,
                        const struct table_job *const *jobs, size_t count)
{
    bool is_complete = true;
    if (!session->signer.operator_ && sign_open(line, &session->client, &session->trust, &session->signer))
        return false;
    struct sign_batch *batch = sign_batch_new(&session->signer);
    for (size_t i = 0; i < count; i++)
        is_complete &= draft_deletion(&session->signer, jobs[i], batch) == COMMAND_DONE;
    is_complete &= put_deletions(session, batch);
    sign_batch_free(batch);
    return is_complete;
}

void key_replace_crafted(const struct command_line *line, struct session *session, const struct node_id *key,
                         const struct table *table)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    struct gate_origin origin =
        gate_origin_of(&session->trust, key, &(struct record_id){0}, PERMISSION_GRANTED);
    const struct table_job *jobs[CRAFTED_COUNT_MAX];
    size_t count = 0;
    for (struct table_job *entry = NULL;
         count < COUNT_OF(jobs) && (entry = table_next_entry(table, entry));) {
        const struct table_job_key name = table_job_get_key(entry);
        if (!table_record_is_crafted(entry->incarnation, clock_wall_ms()))
            continue;
        if (name.is_secret) {
            print_notice(
                "%s has crafted a record of secret %s/%s; change its value with `katydid secret set` and "
                "--node, --where or --all",
                origin.author, name.namespace_name, name.name);
            continue;
        }
        buffer_add_format(&text, "  rm %s/%s\n", name.namespace_name, name.name);
        jobs[count++] = entry;
    }
    if (!count)
        return;
    origin.is_unproven = true;
    snprintf(origin.subject, sizeof origin.subject, "a list of crafted records");
    buffer_add_text(&text, "The key has used up these names. Deleting the jobs keeps their old versions from "
                           "returning; decline if you still need one.\n");
    if (!gate_confirm(line, &origin, buffer_view(&text)) || !delete_jobs(line, session, jobs, count))
        warn_unreplaced();
}
