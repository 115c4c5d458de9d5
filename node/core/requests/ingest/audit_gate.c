#include "node/core/requests/ingest/audit_gate.h"

#include "crdt/hlc_stamp.h"
#include "crdt/table_record.h"
#include "node/calendar/text/job_text.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/run_parameters.h"
#include "node/core/requests/ingest/key_quarantine.h"
#include "node/ledger/audit_entry.h"
#include "proto/base/time_units.h"
#include "proto/record/parameters.h"
#include "proto/record/transient_job.h"

// Bytes of a command in one line of the agent's log, which holds 2,048 after escaping has made up to four of
// each
enum { COMMAND_SIZE_MAX = 400 };

static enum audit_urgency urgency_min(const struct self *self, const struct envelope *envelope,
                                      bool is_of_events)
{
    for (size_t i = 0; i < EVENT_FULL_KEY_COUNT_MAX; i++)
        if (node_id_equal(&self->store_space.full_keys[i].key, &envelope->signer) &&
            self->store_space.full_keys[i].is_of_events == is_of_events)
            return self->store_space.full_keys[i].urgency_min;
    return AUDIT_WORK;
}

bool audit_gate_refuses_below(const struct self *self, struct bytes record, enum audit_urgency floor)
{
    CLEANUP(buffer_deinit) struct buffer scratch = {0};
    struct envelope envelope;
    struct audit_entry entry;
    if (envelope_parse(record, &envelope))
        return false;
    const enum audit_urgency floors[] = {MAX_OF(floor, urgency_min(self, &envelope, false)),
                                         MAX_OF(floor, urgency_min(self, &envelope, true))};
    if (floors[0] == AUDIT_WORK && floors[1] == AUDIT_WORK)
        return false;
    const struct authority_log_operator *signer =
        authority_log_find_operator(&self->authority, &envelope.signer);
    if (!signer || !audit_entry_read(record, &scratch, &entry))
        return false;
    const struct record_id id = envelope_id(&envelope, &self->fleet, &signer->key);
    return entry.urgency < floors[entry.class == AUDIT_EVENTS] && !event_set_find(&self->events, &id.hash) &&
           !table_find_record(&self->table, &id) && !directory_find_record(&self->directory, &id);
}

bool audit_gate_refuses(const struct self *self, struct bytes record)
{
    return audit_gate_refuses_below(self, record, AUDIT_WORK);
}

bool audit_gate_refuses_upload(const struct self *self, struct bytes record)
{
    return audit_gate_refuses_below(self, record,
                                    self->storage == EVENT_STORAGE_OK ? AUDIT_WORK : AUDIT_STOP);
}

// Returns true if further pauses and resumes of the key could come to evict a record that is in effect. The
// last part of its limit is left to definitions, of which few can be in effect at once.
static bool is_at_limit(const struct table *table, const struct table_record_fields *fields,
                        const struct node_id *key)
{
    const struct table_job *job = table_find_job(table, fields->namespace_name, fields->name);
    const size_t count_max = table->job_record_count_max - table->job_record_count_max / 64;
    return job && job->record_count >= count_max && table_job_find_own(job, key).pause_count >= count_max;
}

// Returns true if a new cancellation finds as many of its restricted key for the job as that key may have
// waiting runs. Each is compared with all of the job's runs, and those of an `exec` are in no log.
static bool cancels_too_often(const struct self *self, const struct envelope *envelope,
                              const struct run_request *request)
{
    const struct authority_log_operator *signer =
        authority_log_find_operator(&self->authority, &envelope->signer);
    char job[NAME_JOB_SIZE];
    uint64_t count = 0;
    if (request->action != RUN_REQUEST_CANCEL || !signer ||
        !share_key_is_restricted(&self->authority, &signer->id))
        return false;
    const struct record_id id = envelope_id(envelope, &self->fleet, &signer->key);
    if (table_find_record(&self->table, &id))
        return false;
    name_join_job(request->namespace_name, request->name, job);
    for (const struct table_run_request *row = NULL;
         (row = table_next_request_of(&self->table, job, RUN_REQUEST_CANCEL, row));) {
        const struct node_id other = table_record_signer(row->record);
        if (node_id_equal(&other, &signer->id) && ++count == SHARE_REQUESTED.budget.count)
            return true;
    }
    return false;
}

const char *audit_gate_find_refusal(const struct self *self, struct bytes record)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope;
    struct table_record_fields fields;
    struct run_request request;
    if (envelope_parse(record, &envelope))
        return NULL;
    const char *refusal = key_quarantine_find_refusal(self, &envelope.signer);
    if (refusal)
        return refusal;
    const bool is_request =
        envelope.kind == ENVELOPE_RUN_REQUEST && !run_request_decode(envelope.body, &arena, &request);
    if (is_request && cancels_too_often(self, &envelope, &request))
        return "this key has 2000 cancellations of this job that are not yet a day past their expiry; wait, "
               "or use `katydid pause`, `katydid rm` or another key";
    // An entry ages from its arrival and its stamp, so it would be gone when the run starts.
    if (is_request &&
        request.not_before_ms > MAX_OF(self->wall_ms, stamp_wall_ms(request.stamp)) + TABLE_OLD_MS)
        return "a run request cannot be put off by more than 35 days; use a job with --at";
    if (envelope.kind != ENVELOPE_DEFINITION && envelope.kind != ENVELOPE_PAUSE)
        return NULL;
    const struct authority_log_operator *signer =
        authority_log_find_operator(&self->authority, &envelope.signer);
    if (!signer || table_record_read(&envelope, &arena, &fields))
        return NULL;
    // A postdated command would outrank a much later decoy, which `history` would show as the one that
    // started.
    if (envelope.kind == ENVELOPE_DEFINITION)
        return transient_is_job(fields.name) &&
                       fields.stamp > stamp_of_wall_ms(self->wall_ms + LIMIT_STAMP_AHEAD_MS)
                   ? table_outcome_text(TABLE_AHEAD)
                   : NULL;
    const struct record_id id = envelope_id(&envelope, &self->fleet, &signer->key);
    if (!share_key_is_restricted(&self->authority, &signer->id) || table_find_record(&self->table, &id))
        return NULL;
    // A backdated resume would expire before its pause is forgotten, and a forgotten pause could come back.
    // A worker is stricter, so that its peer does not refuse a moment later what has taken effect there.
    const struct directory_node *own = directory_find(&self->directory, &self->id);
    if (stamp_wall_ms(fields.stamp) < self->wall_ms - (own && own->is_worker ? HOUR_MS : TABLE_OLD_MS))
        return "the timestamp is too far behind this node's clock; check the clocks and repeat the "
               "command";
    return is_at_limit(&self->table, &fields, &signer->id) ? table_outcome_text(TABLE_PAUSED_TOO_OFTEN)
                                                           : NULL;
}

// Returns true if the entry belongs in the log. The cancellation with which each `exec` ends does not, if its
// signer, and no other key, is known to have defined the job.
static bool is_listed(const struct self *self, const struct audit_entry *entry)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct run_request request;
    if (entry->class == AUDIT_EVENTS)
        return audit_has_event_entries(&self->authority);
    if (!entry->is_routine || run_request_decode(entry->envelope.body, &arena, &request))
        return true;
    const struct table_job *job = table_find_job(&self->table, request.namespace_name, request.name);
    for (const struct table_record *record = job ? job->records : NULL; record; record = record->next) {
        const struct node_id author = table_record_signer(record);
        if (!node_id_equal(&author, &entry->envelope.signer))
            return true;
    }
    return !job || !job->active;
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

static void add_words(const char *lead, const char *const *words, size_t count, struct buffer *out)
{
    for (size_t i = 0; i < count; i++)
        buffer_add_format(out, "%s %s", i ? "" : lead, words[i]);
}

// `items` are NAME=VALUE.
static void add_variables(const char *const *items, size_t count, bool has_values, struct buffer *out)
{
    for (size_t i = 0; i < count; i++)
        buffer_add_format(out, "%s %.*s", i ? "" : " with", (int)strcspn(items[i], has_values ? "" : "="),
                          items[i]);
}

// Tasks and the values of variables are left to `history`, unless `is_whole`.
static void describe_job(const struct definition *job, bool is_whole, struct buffer *out)
{
    buffer_add_format(out, " as %s:", job->user);
    if (job->shell || job->script)
        buffer_add_format(out, " %s", job->shell ? job->shell : job->script);
    add_words("", job->argv, job->argument_count, out);
    job_text_side_commands(job, out);
    add_words(" collecting", job->files.collect, job->files.collect_count, out);
    if (job->files.attached.size_bytes) {
        char hash[2 * HASH_SIZE + 1];
        hex_encode(&job->files.attached.hash, HASH_SIZE, hash);
        buffer_add_format(out, " with files %.32s", hash);
    }
    for (size_t i = 0; is_whole && i < job->environment_count; i++)
        buffer_add_format(out, "%s %s=%s", i ? "" : " with", job->environment[i].key,
                          job->environment[i].value);
    for (size_t i = 0; is_whole && i < job->parameter_count; i++)
        buffer_add_format(out, "%s %s=%s", i ? "" : " by default", job->parameters[i].name,
                          job->parameters[i].default_value);
    for (size_t i = 0; is_whole && i < job->batch.count; i++) {
        const char *words[TASK_LIST_ARGUMENT_COUNT_MAX];
        add_words("; task:", words, task_list_split(&job->batch.items[i], words), out);
    }
}

// A worker keeps no history, and its peers may refuse what it has run. So its log gets the whole command.
static void describe_command(const struct self *self, const struct envelope *envelope, struct buffer *out)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    const struct directory_node *own = directory_find(&self->directory, &self->id);
    const bool is_whole = own && own->is_worker;
    struct definition job;
    struct run_request request;
    struct parameter_set set;
    if (envelope->kind == ENVELOPE_DEFINITION && !definition_decode(envelope->body, &arena, &job))
        describe_job(&job, is_whole, out);
    if (envelope->kind != ENVELOPE_RUN_REQUEST || run_request_decode(envelope->body, &arena, &request))
        return;
    add_words(" --", request.arguments, request.argument_count, out);
    add_variables(request.variables, request.variable_count, is_whole, out);
    if (parameters_open(request.parameters, &arena, &set))
        add_variables(set.values, set.count, is_whole, out);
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
    if (authority_entry_decode(envelope->body, &arena, &entry))
        return;
    const struct node_id subject =
        node_id_of(entry.change == AUTHORITY_REVOKE ? &entry.revoke.key : &entry.operator_.key);
    const bool is_void = self->authority.checkpoint && entry.number < self->authority.checkpoint->number;
    if (entry.change <= AUTHORITY_REVOKE)
        hex_encode(&subject, 4, key);
    outbox_notice(&self->outbox, EFFECT_INFO, "audit: record %.32s: root key %.8s %s%s%s %s%s", id, signer,
                  entry.revoke.more ? "listed records of " : ACTIONS[entry.change], key, entry.setting.key,
                  entry.operator_.name, is_void ? " (void)" : "");
}

// With `is_foreign`, the entry's time holds only until this node gets the record itself.
static void add_entry(struct self *self, const struct envelope *envelope, enum effect_write_class class,
                      bool is_foreign)
{
    outbox_write(&self->outbox, &(struct effect_write){.kind = EFFECT_WRITE_AUDIT,
                                                       .class = class,
                                                       .is_foreign = is_foreign,
                                                       .is_restricted = share_key_is_restricted(
                                                           &self->authority, &envelope->signer),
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
}

// Tells run_parameters.h that the entry of a request or event shows its parameters.
static void note_parameters(struct self *self, const struct envelope *envelope)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct run_request request;
    struct event_record event;
    if (envelope->kind == ENVELOPE_RUN_REQUEST && !run_request_decode(envelope->body, &arena, &request) &&
        request.action == RUN_REQUEST_RUN)
        run_parameters_note_logged(self, request.parameters, &envelope->signer);
    else if (envelope->kind == ENVELOPE_EVENT && !event_record_decode(envelope->body, &arena, &event))
        run_parameters_note_logged(self, event.parameters, &envelope->signer);
}

// Writes the record's lines to the agent's log. Returns true if it is listed, and the store does not log it.
static bool report(struct self *self, const struct envelope *envelope, const struct record_id *id)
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
    if (signer)
        note_parameters(self, envelope);
    if (signer && envelope->kind == ENVELOPE_EVENT)
        log_event(self, envelope, hash, signer->name, key);
    if (!signer || !audit_entry_read(envelope->raw, &scratch, &entry) || !is_listed(self, &entry))
        return false;
    if (envelope->kind == ENVELOPE_EVENT)
        return true;
    if (audit_entry_is_redacted(&entry)) // the record's id could confirm a guess at its input
        hex_encode(&entry.private_hash, HASH_SIZE, hash);
    describe_command(self, &entry.envelope, &command);
    buffer_add_u8(&command, 0);
    outbox_notice(&self->outbox, EFFECT_INFO, "audit: %s %.32s: %s (key %.8s) %s%s%s%.*s",
                  audit_entry_is_redacted(&entry) ? "input" : "record", hash, signer->name, key,
                  action_of(&entry), entry.subject, transient_is_job(entry.name) ? " (one-off)" : "",
                  COMMAND_SIZE_MAX, (const char *)command.data);
    for (size_t at = COMMAND_SIZE_MAX; at + 1 < command.size; at += COMMAND_SIZE_MAX)
        outbox_notice(&self->outbox, EFFECT_INFO, "audit: continued %.32s: %.*s", hash, COMMAND_SIZE_MAX,
                      (const char *)command.data + at);
    return entry.is_routine;
}

void audit_gate_on_accepted(struct self *self, const struct envelope *envelope, const struct record_id *id,
                            enum effect_write_class class)
{
    if (report(self, envelope, id))
        add_entry(self, envelope, class, false);
}

// --- records that only a worker has had ---

bool audit_gate_read_upload(struct bytes record, struct audit_entry *ret)
{
    CLEANUP(buffer_deinit) struct buffer scratch = {0}; // these kinds are not redacted
    struct envelope envelope;
    return !envelope_parse(record, &envelope) &&
           (envelope.kind == ENVELOPE_RUN_REQUEST || envelope.kind == ENVELOPE_EVENT ||
            envelope.kind == ENVELOPE_PAUSE || envelope.kind == ENVELOPE_DELETE) &&
           audit_entry_read(record, &scratch, ret);
}

// Returns PERMISSION_GRANTED if the record was within its signer's scope, whatever has happened since.
// Otherwise returns PERMISSION_OUT_OF_SCOPE or PERMISSION_BEHIND.
static enum permission check_when_signed(const struct self *self, const struct envelope *envelope)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct table_record_fields fields;
    struct event_record event;
    const bool is_event = envelope->kind == ENVELOPE_EVENT;
    if (is_event ? event_record_decode(envelope->body, &arena, &event)
                 : table_record_read(envelope, &arena, &fields))
        return PERMISSION_OUT_OF_SCOPE;
    const struct permission_request request =
        is_event ? permission_for_run_request(event.namespace_name, "", event.stamp, event.authority_number)
                 : table_record_request(&fields);
    return request.authority_number > authority_log_get_head(&self->authority).number ? PERMISSION_BEHIND
           : permission_was_granted(&self->authority, &envelope->signer, &request)    ? PERMISSION_GRANTED
                                                                                   : PERMISSION_OUT_OF_SCOPE;
}

static struct hash mark_of(struct bytes record)
{
    return hash_tagged("katydid-logged-cause", record);
}

// Returns true if the record has had its line in the agent's log. Many workers may bring it, and many times.
static bool is_reported(const struct self *self, const struct envelope *envelope, const struct record_id *id)
{
    const struct hash mark = mark_of(envelope->raw);
    return event_set_find(&self->events, &id->hash) || table_find_record(&self->table, id) ||
           verified_records_has(&self->verified, bytes_of(&mark, sizeof mark));
}

// Logs a verified record, which the store does not get otherwise. An entry that it has keeps its time, or a
// stolen worker could reorder the history.
static void log_missed(struct self *self, const struct audit_entry *entry, const struct record_id *id)
{
    const struct hash mark = mark_of(entry->envelope.raw);
    const enum effect_write_class class =
        self->storage == EVENT_STORAGE_OK ? EFFECT_WRITE_MUST : EFFECT_WRITE_MAY;
    if (is_listed(self, entry)) // also if it is reported, because there may have been no space then
        add_entry(self, &entry->envelope, class, true);
    if (is_reported(self, &entry->envelope, id))
        return;
    verified_records_add(&self->verified, bytes_of(&mark, sizeof mark));
    (void)report(self, &entry->envelope, id);
}

bool audit_gate_on_upload(struct self *self, struct bytes record)
{
    struct audit_entry entry;
    struct record_id id;
    if (!audit_gate_read_upload(record, &entry))
        return true;
    const struct authority_log_operator *signer =
        authority_log_find_operator(&self->authority, &entry.envelope.signer);
    const enum permission permission = check_when_signed(self, &entry.envelope);
    if (!signer || permission == PERMISSION_BEHIND)
        return false;
    if (permission != PERMISSION_GRANTED ||
        envelope_verify(&entry.envelope, &self->fleet, &signer->key, &id)) {
        self->rejected++;
        return true;
    }
    log_missed(self, &entry, &id);
    return signer->is_revoked ||
           entry.urgency >= urgency_min(self, &entry.envelope, entry.class == AUDIT_EVENTS);
}

// Returns true if the operator's record is the run's cause, and a request is for that job and was in scope.
static bool is_cause_of(const struct self *self, const struct envelope *envelope, const struct record_id *id,
                        const struct ledger_occurrence *run)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct run_request request;
    char job[NAME_JOB_SIZE];
    if (!hash_equal(&id->hash, &run->cause))
        return false;
    if (envelope->kind != ENVELOPE_RUN_REQUEST || run_request_decode(envelope->body, &arena, &request))
        return envelope->kind == ENVELOPE_EVENT;
    name_join_job(request.namespace_name, request.name, job);
    return strcmp(job, run->job) == 0 && check_when_signed(self, envelope) != PERMISSION_OUT_OF_SCOPE;
}

void audit_gate_on_cause(struct self *self, const struct ledger_occurrence *run, struct bytes record)
{
    struct audit_entry entry;
    if (!record.size || !audit_gate_read_upload(record, &entry))
        return;
    const struct authority_log_operator *signer =
        authority_log_find_operator(&self->authority, &entry.envelope.signer);
    if (!signer)
        return;
    struct record_id id = envelope_id(&entry.envelope, &self->fleet, &signer->key);
    if (!is_reported(self, &entry.envelope, &id) && is_cause_of(self, &entry.envelope, &id, run) &&
        !envelope_verify(&entry.envelope, &self->fleet, &signer->key, &id))
        log_missed(self, &entry, &id);
}
