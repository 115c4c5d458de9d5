#include "node/core/requests/ingest/audit_gate.h"

#include "node/calendar/text/job_text.h"
#include "node/core/fleet/state/self.h"
#include "node/ledger/audit_entry.h"
#include "proto/base/version.h"

enum { COMMAND_SIZE_MAX = 512 }; // of a line in the agent's log

static enum audit_urgency urgency_min(const struct self *self, const struct envelope *envelope)
{
    for (size_t i = 0; i < EVENT_FULL_KEY_COUNT_MAX; i++)
        if (node_id_equal(&self->store_space.full_keys[i].key, &envelope->signer) &&
            self->store_space.full_keys[i].is_of_events == (envelope->kind == ENVELOPE_EVENT))
            return self->store_space.full_keys[i].urgency_min;
    return AUDIT_WORK;
}

bool audit_gate_refuses(const struct self *self, struct bytes record)
{
    CLEANUP(buffer_deinit) struct buffer scratch = {0};
    struct envelope envelope;
    struct audit_entry entry;
    if (envelope_parse(record, &envelope) || urgency_min(self, &envelope) == AUDIT_WORK)
        return false;
    const struct authority_log_operator *signer =
        authority_log_find_operator(&self->authority, &envelope.signer);
    if (!signer || !audit_entry_read(record, &scratch, &entry))
        return false;
    const struct record_id id = envelope_id(&envelope, &self->fleet, &signer->key);
    return entry.urgency < urgency_min(self, &envelope) && !event_set_find(&self->events, &id.hash) &&
           !table_find_record(&self->table, &id) && !directory_find_record(&self->directory, &id);
}

// Returns true if the request is for a job that another key has defined.
static bool is_foreign(const struct table *table, const struct node_id *signer, const struct record_id *id)
{
    const struct table_run_request *request = table_find_run_request(table, id);
    if (!request)
        return false;
    const struct table_job *job = table_find_job(table, request->body.namespace_name, request->body.name);
    const struct node_id author = job && job->active ? table_record_signer(job->active) : *signer;
    return !node_id_equal(&author, signer);
}

static const char *action_of(const struct audit_entry *entry)
{
    const bool is_work = entry->urgency == AUDIT_WORK;
    switch (entry->envelope.kind) {
    case ENVELOPE_DEFINITION:
        return "defined ";
    case ENVELOPE_PAUSE:
        return is_work ? "resumed " : "paused ";
    case ENVELOPE_RUN_REQUEST:
        return is_work ? "requested a run of " : "cancelled ";
    case ENVELOPE_DELETE:
        return entry->subject[0] ? "removed " : "removed a secret";
    case ENVELOPE_SECRET:
        return "set a secret";
    case ENVELOPE_NODE:
        return is_work ? "changed node " : "expelled ";
    default:
        return is_work ? "made an invite" : "revoked an invite";
    }
}

static void describe_command(const struct envelope *envelope, struct buffer *out)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct definition job;
    if (envelope->kind != ENVELOPE_DEFINITION || definition_decode(envelope->body, &arena, &job))
        return;
    buffer_add_format(out, " as %s:", job.user);
    if (job.shell || job.script)
        buffer_add_format(out, " %s", job.shell ? job.shell : job.script);
    for (size_t i = 0; i < job.argument_count; i++)
        buffer_add_format(out, " %s", job.argv[i]);
    job_text_side_commands(&job, out);
}

static void log_authority(struct self *self, const struct envelope *envelope, const char *id,
                          const char *signer)
{
    static const char *const ACTIONS[] = {[AUTHORITY_OPERATOR] = "granted ",
                                          [AUTHORITY_REVOKE] = "revoked ",
                                          [AUTHORITY_VOTERS] = "chose voters",
                                          [AUTHORITY_SETTING] = "set ",
                                          [AUTHORITY_CHECKPOINT] = "replaced a root key"};
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct authority_entry entry;
    char key[2 * NODE_ID_SIZE + 1] = "";
    if (authority_entry_decode(envelope->body, &arena, &entry) || entry.revoke.more)
        return;
    const struct node_id subject =
        node_id_of(entry.change == AUTHORITY_REVOKE ? &entry.revoke.key : &entry.operator_.key);
    const bool is_void = self->authority.checkpoint && entry.number < self->authority.checkpoint->number;
    if (entry.change <= AUTHORITY_REVOKE)
        hex_encode(&subject, 4, key);
    outbox_notice(&self->outbox, EFFECT_INFO, "audit: record %.32s: root key %.8s %s%s%s %s%s", id, signer,
                  ACTIONS[entry.change], key, entry.setting.key, entry.operator_.name,
                  is_void ? " (void)" : "");
}

static void add_routine(struct self *self, const struct envelope *envelope)
{
    outbox_write(&self->outbox, &(struct effect_write){.kind = EFFECT_WRITE_AUDIT,
                                                       .stamp = stamp_of_wall_ms(self->wall_ms),
                                                       .envelope = envelope->raw});
}

static void log_event(struct self *self, const struct envelope *envelope, const char *id, const char *signer,
                      const char *key)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct event_record event;
    if (event_record_decode(envelope->body, &arena, &event) == 0)
        outbox_notice(&self->outbox, EFFECT_INFO,
                      "audit: record %.32s: %s (key %.8s) emitted %s/%s with %zu bytes of data", id, signer,
                      key, event.namespace_name, event.name, event.data.size);
    // A peer of 1.1 cannot read such an entry, and would fetch it again and again.
    if (version_rank(self->authority.min_version) >= version_rank(VERSION_RANKED_ROOTS))
        add_routine(self, envelope);
}

void audit_gate_on_accepted(struct self *self, const struct envelope *envelope, const struct record_id *id)
{
    CLEANUP(buffer_deinit) struct buffer scratch = {0}, command = {0};
    const struct authority_log_operator *signer =
        authority_log_find_operator(&self->authority, &envelope->signer);
    struct audit_entry entry;
    char key[2 * NODE_ID_SIZE + 1], hash[2 * HASH_SIZE + 1];
    hex_encode(&envelope->signer, NODE_ID_SIZE, key);
    hex_encode(id, HASH_SIZE, hash);
    if (envelope->kind == ENVELOPE_AUTHORITY)
        log_authority(self, envelope, hash, key);
    if (signer && envelope->kind == ENVELOPE_EVENT)
        log_event(self, envelope, hash, signer->name, key);
    if (!signer || !audit_entry_read(envelope->raw, &scratch, &entry) ||
        (entry.is_routine && !is_foreign(&self->table, &signer->id, id)))
        return;
    if (entry.is_routine)
        add_routine(self, envelope);
    if (audit_entry_is_redacted(&entry)) // the record's id could confirm a guess at its input
        hex_encode(&entry.private_hash, HASH_SIZE, hash);
    describe_command(&entry.envelope, &command);
    buffer_add_u8(&command, 0);
    outbox_notice(&self->outbox, EFFECT_INFO, "audit: %s %.32s: %s (key %.8s) %s%s%.*s",
                  audit_entry_is_redacted(&entry) ? "input" : "record", hash, signer->name, key,
                  action_of(&entry), entry.subject, COMMAND_SIZE_MAX, (const char *)command.data);
    for (size_t at = COMMAND_SIZE_MAX; at + 1 < command.size; at += COMMAND_SIZE_MAX)
        outbox_notice(&self->outbox, EFFECT_INFO, "audit: continued %.32s: %.*s", hash, COMMAND_SIZE_MAX,
                      (const char *)command.data + at);
}
