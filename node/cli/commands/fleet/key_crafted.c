// key_crafted.c - replaces a key's crafted records with deletions, before a revocation or grant voids them.
//
// A node that joined late holds only the crafted record of a name. Without a deletion in its place, that node
// would accept any old definition again.
#include <stdio.h>

#include "crdt/hlc_stamp.h"
#include "crdt/job_table.h"
#include "crdt/scope_match.h"
#include "node/cli/commands/fleet/key.h"
#include "node/cli/output/print.h"
#include "node/os/clock.h"

enum { CRAFTED_MS = 10000 }; // longest delay of the revocation by each of the two requests

// Adds the key's crafted records to `table`, which verifies them, so the agent cannot name other jobs.
// Returns false if some may be missing.
static bool load_crafted(const struct session *session, const struct node_id *key, struct table *table)
{
    CLEANUP(client_close) struct client client = {0};
    uint64_t end_ms = clock_now_ms() + CRAFTED_MS;
    const struct print_text hex = print_hex(key, sizeof *key);
    bool is_complete = true;
    if (!client_open_until(&session->client, &end_ms, &client))
        return false;
    client_send(&client,
                &(struct control_request){.kind = CONTROL_SIGNED, .run = hex.text, .crafted_only = true});
    for (struct control_reply reply; client_next(&client, CONTROL_REPLY_RECORD, &reply);) {
        struct envelope envelope;
        struct record_id id;
        // An older agent sends its ordinary list, whose items are no envelopes.
        if (!envelope_parse(reply.is.record, &envelope) && node_id_equal(&envelope.signer, key))
            is_complete &= table_add(table, &session->trust.log, reply.is.record, &id) <= TABLE_SUPERSEDED;
    }
    return client_end(&client) == COMMAND_DONE && is_complete;
}

static int draft_deletion(struct signer *signer, const struct table_job *entry, struct sign_batch *batch)
{
    const struct table_job_key name = table_job_get_key(entry);
    // The highest number that no clock of the fleet takes for crafted. This agent may have joined late too.
    struct removal removal = {.incarnation = stamp_of_wall_ms(clock_wall_ms() - LIMIT_STAMP_AHEAD_MS),
                              .stamp = sign_stamp(signer),
                              .is_secret = name.is_secret};
    snprintf(removal.namespace_name, NAME_SIZE, "%s", name.namespace_name);
    snprintf(removal.name, NAME_SIZE, "%s", name.name);
    RETURN_IF_ERROR(sign_check(signer, SCOPE_DEFINE, name.namespace_name, NULL));
    print_notice("deleting %s %s/%s, because the key has used up that name with a crafted record; add it "
                 "again if you need it",
                 name.is_secret ? "secret" : "job", name.namespace_name, name.name);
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

static bool delete_crafted(const struct command_line *line, struct session *session,
                           const struct table *table)
{
    bool is_complete = true;
    if (!session->signer.operator_ && sign_open(line, &session->client, &session->trust, &session->signer))
        return false;
    struct sign_batch *batch = sign_batch_new(&session->signer);
    for (struct table_job *entry = NULL; (entry = table_next_entry(table, entry));)
        if (table_record_is_crafted(entry->incarnation, clock_wall_ms()))
            is_complete &= draft_deletion(&session->signer, entry, batch) == COMMAND_DONE;
    is_complete &= put_deletions(session, batch);
    sign_batch_free(batch);
    return is_complete;
}

void key_replace_crafted(const struct command_line *line, struct session *session, const struct node_id *key)
{
    struct table table;
    table_init(&table);
    bool is_complete = load_crafted(session, key, &table);
    if (table_next_entry(&table, NULL))
        is_complete &= delete_crafted(line, session, &table);
    if (!is_complete)
        print_notice("warning: crafted records of the key may become void without a deletion in their place; "
                     "check `katydid jobs` on the newest nodes for jobs that you have removed");
    table_deinit(&table);
}
