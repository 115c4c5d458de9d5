// Restores the original fleet, not a copy: every record is verified and stored as it was signed, so operator
// keys, revocations and surviving nodes stay valid. A backup holds no private node keys, so an operator key
// admits this machine as a new node and expels the node whose name it takes.
#include "node/cli/commands/fleet/restore.h"

#include <string.h>
#include <unistd.h>

#include "crdt/voter_list.h"
#include "node/cli/client/backup_inventory.h"
#include "node/cli/client/directory_location.h"
#include "node/cli/client/revoked_changes.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/commands/fleet/service.h"
#include "node/cli/jobfile/due_time_preview.h"
#include "node/cli/keys/backup_archive.h"
#include "node/cli/keys/keystore.h"
#include "node/cli/options/option.h"
#include "node/cli/setup/node_setup.h"
#include "node/ledger/audit_entry.h"
#include "node/ledger/row_accessors.h"
#include "node/os/clock.h"
#include "proto/base/arena.h"
#include "proto/reason/reason.h"
#include "proto/record/record_batch_framing.h"

struct restoring {
    const struct command_line *line;
    const char *path;
    struct archive archive;
    struct fleet_id fleet;
    struct node_id maker;
    int64_t made_ms, restored_ms;
    struct session session; // a session without an agent; holds the authority log, node directory and signer
    struct table table;
    // The operator key from the backup if the user has none on this machine, else ""
    struct keystore_text key;
    struct agent_keys node;
    struct dh_secret runner_key;
    struct node_id self;
    char name[NAME_SIZE];
    bool has_expelled;
    struct arena arena;     // holds the memory of this node's labels
    struct buffer closings; // batch of the signed records that close the due times before the restore
    struct node_setup_records records;
    struct inventory inventory;
};

static struct bytes find_item(const struct archive *archive, enum archive_kind kind)
{
    for (size_t i = 0; i < archive->count; i++)
        if (archive->items[i].kind == kind)
            return archive->items[i].bytes;
    return (struct bytes){0};
}

// Finds the next record, starting at index *at, whose kind is between `first` and `last`. Returns false at
// the end.
static bool next_record(const struct archive *archive, uint8_t first, uint8_t last, size_t *at,
                        struct bytes *ret_record)
{
    while (*at < archive->count) {
        const struct archive_item *item = &archive->items[(*at)++];
        if (item->kind == ARCHIVE_RECORD && item->bytes.size && item->bytes.size <= LIMIT_RECORD_SIZE_MAX &&
            item->bytes.data[0] >= first && item->bytes.data[0] <= last) {
            *ret_record = item->bytes;
            return true;
        }
    }
    return false;
}

// ---- loading and verifying the backup ----

static bool load_head(struct restoring *restoring)
{
    struct reader reader = reader_of(find_item(&restoring->archive, ARCHIVE_HEAD));
    reader_copy(&reader, &restoring->fleet, sizeof restoring->fleet);
    reader_copy(&reader, &restoring->maker, sizeof restoring->maker);
    uint64_t made_ms = reader_u64(&reader);
    restoring->made_ms = (int64_t)MIN_OF(made_ms, (uint64_t)LIMIT_WALL_MS_MAX);
    restoring->restored_ms = MAX_OF(restoring->made_ms, clock_wall_ms());
    return !reader.failed;
}

static bool load_log(struct restoring *restoring)
{
    struct authority_log *log = &restoring->session.trust.log;
    struct bytes record;
    size_t at = 0;
    if (!next_record(&restoring->archive, ENVELOPE_GENESIS, ENVELOPE_GENESIS, &at, &record) ||
        authority_log_init(log, record, &restoring->fleet) != 0)
        return false;
    while (next_record(&restoring->archive, ENVELOPE_AUTHORITY, ENVELOPE_AUTHORITY, &at, &record))
        if (authority_log_replay(log, record))
            return false;
    return true;
}

static bool load_nodes(struct restoring *restoring)
{
    CLEANUP(buffer_deinit) struct buffer batch = {0};
    struct bytes record;
    for (size_t at = 0; next_record(&restoring->archive, ENVELOPE_INVITE, ENVELOPE_NODE, &at, &record);)
        record_batch_add(&batch, record);
    bool is_valid =
        nodes_fill(buffer_view(&batch), &restoring->session.trust.log, &restoring->session.directory);
    directory_resolve_names(&restoring->session.directory);
    return is_valid && directory_find(&restoring->session.directory, &restoring->maker);
}

static bool load_table(struct restoring *restoring)
{
    struct bytes record;
    struct record_id id;
    for (size_t at = 0;
         next_record(&restoring->archive, ENVELOPE_DEFINITION, ENVELOPE_SECRET, &at, &record);) {
        if (record.data[0] == ENVELOPE_RUN_REQUEST)
            continue; // it would run again
        int outcome = table_add(&restoring->table, &restoring->session.trust.log, record, &id);
        if (!inventory_admits(&restoring->inventory, record, outcome))
            return false;
    }
    return true;
}

static int load_backup(struct restoring *restoring)
{
    RETURN_IF_ERROR(archive_open(restoring->line, restoring->path, &restoring->archive));
    if (!load_head(restoring) || !load_log(restoring) || !load_nodes(restoring) || !load_table(restoring))
        return print_failure("%s contains records that its fleet did not sign; do not trust it",
                             restoring->path);
    restoring->session.trust.keys = location_keys(restoring->line, &restoring->fleet);
    return COMMAND_DONE;
}

// ---- the operator ----

// Fails if the user has seen or signed authority log entries newer than the backup, because restoring it
// could reinstate a revoked key.
static int check_seen(const struct restoring *restoring)
{
    const struct trust *trust = &restoring->session.trust;
    struct keystore_seen seen = {0};
    if (keystore_exists(trust->keys))
        RETURN_IF_ERROR(keystore_load_seen(trust->keys, &seen));
    if (hash_is_zero(&seen.fleet.hash))
        return COMMAND_DONE;
    if (!hash_equal(&seen.fleet.hash, &restoring->fleet.hash))
        return print_failure("the keys in %s belong to another fleet; choose another directory with --keys",
                             trust->keys);
    // An entry counts as seen once a later command has read it, but as signed at once.
    struct seen_versions *marks = seen_open(trust->keys);
    const struct authority_log_head head = authority_log_get_head(&trust->log);
    const bool has_signed_more = seen_get(marks, seen_key_of_successor(&head.id.hash)) != 0;
    seen_close(marks);
    if (has_signed_more || !trust_log_covers(&trust->log, &seen))
        return print_failure("keys were granted or revoked, or voters changed, after this backup, and "
                             "restoring would undo that: "
                             "use a newer backup, or remove %s/seen",
                             trust->keys);
    return COMMAND_DONE;
}

static int load_key(struct restoring *restoring, struct keystore_key *ret_key)
{
    const char *chosen = command_line_find(restoring->line, "operator");
    const struct bytes saved = find_item(&restoring->archive, ARCHIVE_KEY);
    AUTO_FREE char *own = location_operator_key(restoring->line, restoring->session.trust.keys);
    if (chosen || access(own, F_OK) == 0)
        return keystore_load(own, ret_key);
    if (!saved.size || saved.size >= sizeof restoring->key.text)
        return print_failure(
            "%s contains no operator key, and one is needed to admit this machine: use --operator FILE",
            restoring->path);
    memcpy(restoring->key.text, saved.data, saved.size);
    return keystore_open("the key in the backup", &restoring->key, ret_key);
}

static int open_signer(struct restoring *restoring)
{
    CLEANUP(keystore_wipe) struct keystore_key key = {0};
    RETURN_IF_ERROR(check_seen(restoring));
    RETURN_IF_ERROR(load_key(restoring, &key));
    return sign_open_with(&key, &restoring->session.trust, &restoring->session.signer);
}

// ---- this machine ----

static const struct directory_node *find_former(const struct restoring *restoring)
{
    for (const struct directory_node *node = NULL;
         (node = directory_next(&restoring->session.directory, node));)
        if (directory_node_holds_name(node) && strcmp(node->name, restoring->name) == 0)
            return node;
    return NULL;
}

// Signs the records that add this machine to the fleet and expel every other node with the same name. `own`
// holds the labels from the command line.
static int sign_membership(struct restoring *restoring, const struct labels *own)
{
    struct session *session = &restoring->session;
    const struct directory_node *former = find_former(restoring);
    struct node_record record =
        former ? nodes_record(session, former)
               : (struct node_record){.weight = NODE_SETUP_WEIGHT,
                                      .authority_number = session->signer.authority_number};
    record.node_key = agent_keys_node_key(&restoring->node);
    record.runner_key = node_setup_generate_runner_key(&restoring->runner_key);
    record.serial = 1;
    struct revoked_changes changes;
    if (former && !own->count) { // the new record would make a thief's labels the user's own
        revoked_changes_find(session, former, &changes);
        if (changes.without.labels.count < record.labels.count)
            print_notice("%s does not get the labels that a revoked key gave it; add those that you want "
                         "with `katydid label`",
                         restoring->name);
        record.labels = changes.without.labels;
    }
    record.labels = own->count ? *own : record.labels;
    memcpy(record.name, restoring->name, sizeof record.name);
    clock_entropy(record.salt, sizeof record.salt);
    RETURN_IF_ERROR(nodes_check_unrestricted(session));
    for (const struct directory_node *node = NULL; (node = directory_next(&session->directory, node));) {
        if (node->is_revoked || strcmp(node->name, restoring->name) != 0)
            continue;
        RETURN_IF_ERROR(nodes_expel(session, node, NODES_EXPEL, session_add(session)));
    }
    restoring->has_expelled = former != NULL;
    const struct record_id id = nodes_sign(session, &record, session_add(session));
    (void)node_setup_sign_keys(&restoring->node, &id, true, session_add(session));
    return COMMAND_DONE;
}

static int admit_self(struct restoring *restoring)
{
    struct session *session = &restoring->session;
    struct labels labels = {0};
    snprintf(restoring->name, sizeof restoring->name, "%s",
             directory_find(&session->directory, &restoring->maker)->name);
    agent_keys_generate(&restoring->node);
    restoring->node.fleet = restoring->fleet;
    const struct public_key key = agent_keys_node_key(&restoring->node);
    restoring->self = node_id_of(&key);
    RETURN_IF_ERROR(option_name(restoring->line, "name", restoring->name));
    RETURN_IF_ERROR(option_labels(restoring->line, &restoring->arena, &labels));
    RETURN_IF_ERROR(sign_membership(restoring, &labels));
    for (size_t i = 0; i < session->record_count; i++) {
        int outcome =
            directory_add(&session->directory, &session->trust.log, buffer_view(&session->records[i]));
        if (outcome)
            return print_failure("cannot admit this machine: %s", directory_outcome_text(outcome));
    }
    return COMMAND_DONE;
}

// ---- saving ----

static void add_closing(struct restoring *restoring, uint8_t kind, const struct buffer *body)
{
    struct envelope_signer signer = agent_keys_signer(&restoring->node);
    CLEANUP(buffer_deinit) struct buffer envelope = {0};
    envelope_sign(&signer, kind, buffer_view(body), &envelope);
    record_batch_add(&restoring->closings, buffer_view(&envelope));
    sodium_memzero(&signer, sizeof signer);
}

// Returns the time after which the job's due times were missed: the backup, or the end of its pauses.
static int64_t missed_after_ms(const struct restoring *restoring, const struct table_job *job)
{
    int64_t after_ms = restoring->made_ms;
    for (const struct table_record *pause = NULL; (pause = table_job_next_pause(job, pause));)
        after_ms = MAX_OF(after_ms, pause->until_ms ? pause->until_ms - 1 : restoring->restored_ms);
    return MIN_OF(after_ms, restoring->restored_ms);
}

// Signs a `missed` record for the due times of the cursor's trigger between `after_ms` and the restore.
static void sign_missed(struct restoring *restoring, const struct due *due,
                        const struct ledger_cursor *cursor, int64_t after_ms)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    struct ledger_skip skip = {.occurrence = {.incarnation = cursor->incarnation,
                                              .schedule_version = cursor->schedule_version,
                                              .trigger = cursor->trigger,
                                              .target = cursor->target},
                               .status = LEDGER_MISSED,
                               .reason = REASON_CONST(DUE_BEFORE_RESTORE),
                               .at_ms = cursor->decided_ms};
    memcpy(skip.occurrence.job, cursor->job, sizeof skip.occurrence.job);
    skip.count = due_count_between(due, after_ms, cursor->decided_ms, UINT32_MAX, &skip.last_due_ms);
    if (!skip.count || !due_next(due, after_ms, &skip.occurrence.due_ms))
        return;
    ledger_skips_encode(&skip, 1, &body);
    add_closing(restoring, ENVELOPE_SKIP, &body);
}

// Closes the job's due times up to the restore, so that none is caught up: the lost fleet may have run them.
// A trigger whose due times this machine cannot compute is closed only up to the backup, because the rest
// would get no record.
static void close_due_times(struct restoring *restoring, const struct table_job *job)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    CLEANUP(buffer_deinit) struct buffer body = {0};
    CLEANUP(preview_close) struct preview preview = {0};
    struct preview_error error;
    struct definition definition;
    struct ledger_cursor cursors[LIMIT_TRIGGER_COUNT_MAX];
    table_record_definition(job->active, &arena, &definition);
    const bool has_calendars = preview_open_definition(&definition, NULL, &preview, &error) == 0;
    for (size_t i = 0, calendar = 0; i < definition.trigger_count; i++) {
        cursors[i] =
            (struct ledger_cursor){.incarnation = job->incarnation,
                                   .schedule_version = trigger_id_at(&definition, i).schedule_version,
                                   .trigger = trigger_id_at(&definition, i).number,
                                   .decided_ms = restoring->made_ms,
                                   .epoch = {.number = 1, .node = restoring->self}};
        if (definition.spread == DEFINITION_SPREAD_ALL)
            cursors[i].target = restoring->self;
        name_join_job(definition.namespace_name, definition.name, cursors[i].job);
        if (has_calendars && due_has_calendar(&definition.triggers[i])) {
            cursors[i].decided_ms = restoring->restored_ms;
            sign_missed(restoring, preview.dues[calendar++], &cursors[i], missed_after_ms(restoring, job));
        }
    }
    if (definition.trigger_count) {
        ledger_cursors_encode(cursors, definition.trigger_count, &body);
        add_closing(restoring, ENVELOPE_CURSOR, &body);
    }
}

static void pack_table(struct restoring *restoring)
{
    for (const struct table_job *job = NULL; (job = table_next_entry(&restoring->table, job));) {
        for (const struct table_record *record = NULL; (record = table_job_next_record(job, record));)
            node_setup_add_record(&restoring->records, &record->id.hash, table_record_bytes(record))->stamp =
                record->stamp;
        if (job->active && !job->is_secret)
            close_due_times(restoring, job);
    }
}

static bool pack_ledger(struct restoring *restoring, struct bytes record)
{
    struct envelope envelope;
    struct record_id id;
    CLEANUP(arena_deinit) struct arena arena = {0};
    if (!nodes_verify(&restoring->session.directory, &restoring->fleet, record, &envelope, &id) ||
        row_list_decode(&envelope, &arena, &(struct row_list){0}))
        return false;
    node_setup_add_record(&restoring->records, &id.hash, record)->kind =
        envelope.kind == ENVELOPE_SEGMENT ? EFFECT_WRITE_SEGMENT : EFFECT_WRITE_LEDGER;
    return true;
}

static void pack_history(struct restoring *restoring)
{
    struct reader reader;
    struct bytes record;
    for (size_t at = 0; next_record(&restoring->archive, ENVELOPE_CLAIM, ENVELOPE_SEGMENT, &at, &record);)
        restoring->inventory.history += pack_ledger(restoring, record);
    for (reader = reader_of(buffer_view(&restoring->closings)); record_batch_next(&reader, &record);)
        (void)pack_ledger(restoring, record);
}

static int64_t read_time_ms(struct bytes item)
{
    struct reader reader = reader_of(item);
    const uint64_t wall_ms = reader_u64(&reader);
    return (int64_t)MIN_OF(wall_ms, (uint64_t)LIMIT_WALL_MS_MAX);
}

static void pack_number(struct node_setup_records *records, const char *key, int64_t number)
{
    const struct print_text digits = print_format("%lld", (long long)number);
    arena_allow(&records->arena, sizeof digits.text);
    *APPEND(records->writes, records->count, records->capacity) = (struct effect_write){
        .kind = EFFECT_WRITE_META,
        .key = key,
        .value = bytes_of_text(arena_text(&records->arena, bytes_of_text(digits.text)))};
}

// An entry keeps its time of arrival, because by the signer's own date it could expire at once.
static void pack_changes(struct restoring *restoring)
{
    struct node_setup_records *records = &restoring->records;
    const struct bytes gap = find_item(&restoring->archive, ARCHIVE_CHANGES_GAP);
    pack_number(records, AUDIT_META, 1);
    int64_t gap_ms = gap.size ? read_time_ms(gap) : restoring->made_ms, arrived_ms = 0;
    for (size_t i = 0; i < restoring->archive.count; i++) {
        CLEANUP(buffer_deinit) struct buffer scratch = {0};
        const struct archive_item *item = &restoring->archive.items[i];
        struct audit_entry entry;
        if (item->kind == ARCHIVE_ARRIVAL)
            arrived_ms = read_time_ms(item->bytes);
        if (item->kind != ARCHIVE_CHANGE)
            continue;
        if (audit_entry_read(item->bytes, &scratch, &entry) &&
            audit_entry_verify(&entry, &restoring->session.trust.log))
            *APPEND(records->writes, records->count, records->capacity) = (struct effect_write){
                .kind = EFFECT_WRITE_AUDIT, .stamp = stamp_of_wall_ms(arrived_ms), .envelope = item->bytes};
        else
            gap_ms = MAX_OF(gap_ms, arrived_ms);
    }
    pack_number(records, AUDIT_GAP_META, gap_ms);
}

static int save_key(const struct restoring *restoring)
{
    const char *keys = restoring->session.trust.keys;
    if (!restoring->key.text[0])
        return COMMAND_DONE;
    AUTO_FREE char *path = keystore_path(keys, KEYSTORE_OPERATOR_FILE);
    RETURN_IF_ERROR(keystore_prepare(keys));
    return keystore_write(path, &restoring->key);
}

static int save(struct restoring *restoring, const struct agent_dir *dir)
{
    const struct node_setup_fleet state = {&restoring->session.trust.log, &restoring->session.directory};
    RETURN_IF_ERROR(save_key(restoring));
    pack_changes(restoring); // first, or the table's records would be logged as having arrived now
    pack_table(restoring);
    pack_history(restoring);
    return node_setup_save_member(dir, &state, &restoring->node, &restoring->records, (struct bytes){0});
}

// ---- output ----

static json_t *list_missing(struct restoring *restoring)
{
    json_t *names = json_array();
    for (size_t i = 0; i < restoring->archive.count; i++) {
        const struct archive_item *item = &restoring->archive.items[i];
        struct node_id id = {{0}};
        if (item->kind == ARCHIVE_MEMBER && item->bytes.size == sizeof id)
            memcpy(&id, item->bytes.data, sizeof id);
        const struct directory_node *node = directory_find(&restoring->session.directory, &id);
        if (node && directory_node_holds_name(node))
            json_array_append_new(names, document_text(node->name));
    }
    return names;
}

static void print_missing(json_t *names)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    for (size_t i = 0; i < json_array_size(names); i++)
        buffer_add_format(&text, " %s", json_string_value(json_array_get(names, i)));
    if (text.size) {
        print_line("missing   %.*s", (int)text.size, (const char *)text.data);
        print_line("           if it still runs: katydid rejoin ADDRESS");
        print_line("           if it is lost:     katydid invite --replace NAME");
    }
}

static void print_screen(const struct restoring *restoring, json_t *missing, const char *directory)
{
    AUTO_FREE char *advice = service_advice(restoring->line, directory);
    print_line("fleet %s is restored: %s", restoring->session.trust.log.genesis.name,
               inventory_print(&restoring->inventory).text);
    print_line("backup     made %s; runs due since then count as missed and are not caught up",
               print_relative(restoring->made_ms, clock_wall_ms()).text);
    print_line("this node  %s%s", restoring->name,
               restoring->has_expelled ? ", replacing the old node, whose key is revoked" : "");
    if (restoring->key.text[0])
        print_line("your key   %s/%s; root keys are never backed up", restoring->session.trust.keys,
                   KEYSTORE_OPERATOR_FILE);
    if (restoring->inventory.secrets)
        print_line("secrets    not sealed to this node yet; once the agent runs: katydid secret sync");
    if (restoring->inventory.attaching)
        print_line(
            "files      a backup holds none; unless a node that has them rejoins, attach those of %s again",
            print_count(restoring->inventory.attaching, "job").text);
    if (voter_list_current(&restoring->session.trust.log).count)
        print_line("voters     a backup holds no votes, so this node is no voter; once the agent runs: "
                   "katydid voters");
    print_missing(missing);
    if (advice)
        print_line("next       %s", advice);
}

static json_t *restored_document(const struct restoring *restoring, json_t *missing, const char *directory)
{
    json_t *document = inventory_document(&restoring->inventory);
    json_object_update_new(
        document,
        json_pack("{s:o, s:s, s:o, s:o, s:O, s:o, s:o}", "fleet", document_hex(&restoring->fleet, HASH_SIZE),
                  "node", restoring->name, "id", document_hex(&restoring->self, sizeof restoring->self),
                  "made", document_time(restoring->made_ms), "missing", missing, "dir",
                  document_text(directory), "keys", document_text(restoring->session.trust.keys)));
    return document;
}

static void print_restored(struct restoring *restoring, const char *directory)
{
    json_auto_t *missing = list_missing(restoring);
    inventory_count(&restoring->inventory, &restoring->session.trust.log, &restoring->table);
    restoring->inventory.nodes = json_array_size(missing) + 1;
    RESULT_SHOW(restored_document(restoring, missing, directory),
                print_screen(restoring, missing, directory));
}

static int create_node(struct restoring *restoring)
{
    struct agent_dir dir;
    AUTO_FREE char *path = location_dir(restoring->line);
    int status = agent_dir_create(&dir, path) ? print_failure("%s", dir.why)
                                              : node_setup_save_runner_key(&dir, &restoring->runner_key);
    if (status == COMMAND_DONE)
        status = save(restoring, &dir);
    if (status == COMMAND_DONE)
        print_restored(restoring, path);
    agent_dir_close(&dir);
    return status;
}

int restore_fleet(const struct command_line *line)
{
    struct restoring restoring = {.line = line, .path = command_line_find(line, "from")};
    if (command_line_has(line, "fleet") || command_line_has(line, "passphrase"))
        return print_usage("--from restores the fleet's name and keys: omit --fleet and --passphrase");
    table_init(&restoring.table);
    directory_init(&restoring.session.directory);
    int status = load_backup(&restoring);
    if (status == COMMAND_DONE)
        status = open_signer(&restoring);
    if (status == COMMAND_DONE)
        status = admit_self(&restoring);
    if (status == COMMAND_DONE)
        status = service_prepare(line);
    if (status == COMMAND_DONE)
        status = create_node(&restoring);
    node_setup_records_deinit(&restoring.records);
    buffer_deinit(&restoring.closings);
    arena_deinit(&restoring.arena);
    table_deinit(&restoring.table);
    session_close(&restoring.session);
    archive_close(&restoring.archive);
    sodium_memzero(&restoring, sizeof restoring);
    return status;
}
