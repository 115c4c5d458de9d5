// the `backup` command: writes all signed records of a fleet, unmodified, to one encrypted file
// (backup_archive.h). Records are verified as they arrive from the agent, so that a finished backup can
// always be restored (restore.c).
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/cli/client/backup_inventory.h"
#include "node/cli/client/change_list.h"
#include "node/cli/client/directory_location.h"
#include "node/cli/client/shown_versions.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/client/verified_secrets.h"
#include "node/cli/commands.h"
#include "node/cli/files/safe_path.h"
#include "node/cli/keys/backup_archive.h"
#include "node/cli/keys/keystore.h"
#include "node/cli/keys/passphrase.h"
#include "node/ledger/row_accessors.h"
#include "node/os/atomic_file_update.h"
#include "node/os/capacity.h"
#include "node/os/clock.h"
#include "proto/base/sorted_array.h"
#include "proto/record/transient_job.h"

enum {
    DUE_COUNT_MAX = 10000, // the history of at most this many scheduled runs is saved per job
    SEGMENT_PAGE = 64,
    SPARE_MEMORY_BYTES = 2 * 1024 * 1024, // the backup gives up if less memory than this is available
};

struct ids {
    struct hash *items; // owned, sorted
    size_t count, capacity;
};

struct backup {
    const struct command_line *line;
    struct session session;
    struct table table;
    struct archive_writer writer;
    struct inventory inventory;
    struct ids written;     // history records already written; several replicas send the same one
    struct ids output_runs; // ids of the runs that have output, for the job being saved
    uint32_t segment_end;   // highest output segment index seen for the current run, plus 1
    size_t outdated_count;
    bool is_key_in_agent, lacks_changes;
    char key_name[NAME_SIZE];    // name of the included operator key, or "" if none
    char unreachable[NAME_SIZE]; // name of an unreachable node that may hold more history, or "" if none
};

static int compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct hash));
}

// Inserts `id` into the sorted set. Returns false if it was already present.
static bool add_id(struct ids *ids, const void *id, size_t size)
{
    struct hash padded = {{0}};
    size_t at;
    memcpy(padded.b, id, size);
    if (sorted_find(SORTED(ids->items, ids->count, compare_ids), &padded, &at))
        return false;
    *SORTED_INSERT(ids->items, ids->count, ids->capacity, at) = padded;
    return true;
}

// ---- operators and nodes ----

static void add_head(struct backup *backup)
{
    const struct trust *trust = &backup->session.trust;
    CLEANUP(buffer_deinit) struct buffer head = {0};
    buffer_add(&head, &trust->log.fleet, sizeof trust->log.fleet);
    buffer_add(&head, &trust->node, sizeof trust->node);
    buffer_add_u64(&head, (uint64_t)clock_wall_ms());
    archive_add(&backup->writer, ARCHIVE_HEAD, buffer_view(&head));
}

// Adds the operator key file to the backup unmodified, so a passphrase-protected key stays protected.
static int add_key(struct backup *backup)
{
    const char *chosen = command_line_find(backup->line, "operator");
    struct keystore_text file;
    struct keystore_key key;
    AUTO_FREE char *path = location_operator_key(backup->line, backup->session.trust.keys);
    if (command_line_has(backup->line, "no-key") || (!chosen && access(path, F_OK) != 0))
        return COMMAND_DONE;
    int status = keystore_read(path, &file, &key);
    if (status == COMMAND_DONE) {
        if (key.role != KEYSTORE_OPERATOR ||
            !hash_equal(&key.fleet.hash, &backup->session.trust.log.fleet.hash))
            status = print_failure(
                "%s is not an operator key of this fleet; specify another, or add --no-key", path);
        else
            archive_add(&backup->writer, ARCHIVE_KEY, bytes_of_text(file.text));
        memcpy(backup->key_name, key.name, sizeof backup->key_name);
        backup->is_key_in_agent = key.is_in_agent;
    }
    sodium_memzero(&file, sizeof file);
    return status;
}

static void add_authority(struct backup *backup)
{
    const struct authority_log *log = &backup->session.trust.log;
    const struct tree *records = &backup->session.directory.records;
    archive_add(&backup->writer, ARCHIVE_RECORD, buffer_view(&log->genesis_envelope));
    for (size_t i = 0; i < log->entry_count; i++)
        archive_add(&backup->writer, ARCHIVE_RECORD, buffer_view(&log->entries[i]->envelope));
    for (const struct directory_record *record = tree_find_first(records); record;
         record = tree_find_after(records, &record->id))
        archive_add(&backup->writer, ARCHIVE_RECORD, directory_record_bytes(record));
}

static int add_members(struct backup *backup)
{
    struct client *client = &backup->session.client;
    struct control_reply reply;
    client_send(client, &(struct control_request){.kind = CONTROL_MEMBERS});
    while (client_next(client, CONTROL_REPLY_MEMBER, &reply)) {
        if (reply.is.member.state == CONTROL_LEFT)
            continue;
        archive_add(&backup->writer, ARCHIVE_MEMBER, bytes_of(&reply.is.member.node, sizeof(struct node_id)));
        backup->inventory.nodes++;
    }
    return client_end(client);
}

// ---- jobs ----

static void warn_outdated(struct backup *backup, const char *kind, const char *name)
{
    print_notice(
        "warning: the backup lacks a change of %s %s that you have seen or signed; repeat it on another peer",
        kind, name);
    backup->outdated_count++;
}

// A restore signs nothing again, and a new machine remembers nothing. So no gate would ask about the state
// that a dishonest agent has chosen.
static void find_outdated(struct backup *backup)
{
    const struct session *session = &backup->session;
    const struct trust *trust = &session->trust;
    for (const struct authority_log_operator *key = NULL; (key = trust_find_lost_revocation(trust, key));)
        warn_outdated(backup, "key", key->name);
    for (size_t i = 0; i < trust->log.operator_count; i++)
        if (trust_lacks_grant(trust, &trust->log.operators[i]))
            warn_outdated(backup, "key", trust->log.operators[i].name);
    const struct authority_log_head head = authority_log_get_head(&trust->log);
    if (!backup->outdated_count && seen_get(trust->seen, seen_key_of_successor(&head.id.hash)))
        warn_outdated(backup, "the", "key log");
    for (const struct directory_node *node = NULL; (node = directory_next(&session->directory, node));)
        if (!node->is_revoked && nodes_is_outdated(session, node))
            warn_outdated(backup, "node", node->name);
    for (const struct table_job *secret = NULL; (secret = table_next_secret(&backup->table, secret));) {
        const struct table_job_key key = table_job_get_key(secret);
        if (secrets_is_outdated(session, key.namespace_name, key.name, secret))
            warn_outdated(backup, "secret", secrets_name(key.namespace_name, key.name).text);
    }
    for (const struct table_job *job = NULL; (job = table_next_job(&backup->table, job));) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        if (!job->active)
            continue;
        const struct trust_definition version = {.definition =
                                                     table_record_as_definition(job->active, &arena),
                                                 .signer_id = table_record_signer(job->active)};
        char name[NAME_JOB_SIZE];
        name_join_job(version.definition.namespace_name, version.definition.name, name);
        if (!transient_is_job(name) && shown_outranks(trust, &version))
            warn_outdated(backup, "job", name_short_job(name));
    }
}

static int add_table(struct backup *backup)
{
    struct client *client = &backup->session.client;
    struct control_reply reply;
    int refusal = 0;
    client_send(client, &(struct control_request){.kind = CONTROL_BACKUP});
    while (client_next(client, CONTROL_REPLY_RECORD, &reply)) {
        if (capacity_available_memory_bytes() < SPARE_MEMORY_BYTES)
            return print_failure("not enough memory to verify all jobs; run the backup on another node");
        struct record_id id;
        int outcome = table_add(&backup->table, &backup->session.trust.log, reply.is.record, &id);
        if (outcome == 0 || outcome == TABLE_SUPERSEDED)
            archive_add(&backup->writer, ARCHIVE_RECORD, reply.is.record);
        else if (!inventory_admits(&backup->inventory, reply.is.record, outcome))
            refusal = outcome;
    }
    RETURN_IF_ERROR(client_end(client));
    if (refusal)
        return print_failure(
            "the agent sent an invalid job record (%s); try again, or run the backup on another node",
            table_outcome_text(refusal));
    find_outdated(backup);
    return COMMAND_DONE;
}

// ---- history ----

static void scan_rows(struct backup *backup, const struct envelope *envelope)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct row_list list;
    bool is_read = row_list_decode(envelope, &arena, &list) == 0;
    for (size_t i = 0; is_read && i < list.count; i++)
        if (list.kind == EVENT_ROW_RESULT && list.results[i].output_bytes)
            (void)add_id(&backup->output_runs, &list.results[i].run, sizeof(struct run_id));
        else if (list.kind == EVENT_ROW_SEGMENT)
            backup->segment_end = MAX_OF(backup->segment_end, list.segments[i].index + 1);
}

// A backup makes a query for each job and run. It asks no worker, because a slow one could delay each query
// by seconds.
static int add_replies(struct backup *backup, struct control_request request)
{
    struct client *client = &backup->session.client;
    struct control_reply reply;
    request.peers_only = true;
    client_send(client, &request);
    while (client_next(client, CONTROL_REPLY_RECORD, &reply)) {
        struct envelope envelope;
        struct record_id id;
        if (!nodes_verify(&backup->session.directory, &backup->session.trust.log.fleet, reply.is.record,
                          &envelope, &id) ||
            !add_id(&backup->written, &id, sizeof id))
            continue;
        archive_add(&backup->writer, ARCHIVE_RECORD, reply.is.record);
        backup->inventory.history++;
        scan_rows(backup, &envelope);
    }
    if (client->end.unreachable_count)
        snprintf(backup->unreachable, sizeof backup->unreachable, "%s", client->end.unreachable[0]);
    return client_end(client);
}

static int add_output(struct backup *backup, const char *job, const struct hash *run)
{
    const struct print_text id = print_hex(run, sizeof(struct run_id));
    struct control_request request = {
        .kind = CONTROL_BACKUP, .job = job, .run = id.text, .limit = SEGMENT_PAGE};
    int status;
    backup->segment_end = 0;
    do {
        request.from_number = backup->segment_end;
        status = add_replies(backup, request);
    } while (status == COMMAND_DONE && backup->segment_end >= request.from_number + SEGMENT_PAGE);
    return status;
}

static int add_history(struct backup *backup)
{
    for (const struct table_job *job = NULL; (job = table_next_job(&backup->table, job));) {
        const struct table_job_key key = table_job_get_key(job);
        char name[NAME_JOB_SIZE];
        snprintf(name, sizeof name, "%s/%s", key.namespace_name, key.name);
        backup->output_runs.count = 0;
        RETURN_IF_ERROR(add_replies(
            backup, (struct control_request){.kind = CONTROL_BACKUP, .job = name, .limit = DUE_COUNT_MAX}));
        for (size_t i = 0; i < backup->output_runs.count; i++)
            RETURN_IF_ERROR(add_output(backup, name, &backup->output_runs.items[i]));
    }
    return COMMAND_DONE;
}

static void add_time(struct backup *backup, enum archive_kind kind, int64_t wall_ms)
{
    uint8_t item[sizeof wall_ms];
    bytes_store((uint64_t)wall_ms, item, sizeof item);
    archive_add(&backup->writer, kind, bytes_of(item, sizeof item));
}

static int64_t last_gap_ms(const struct change_list *list)
{
    int64_t last_ms = 0;
    for (struct reader gaps = reader_of(buffer_view(&list->gaps)); reader_has_more(&gaps);) {
        struct audit_gap gap;
        reader_copy(&gaps, &gap, sizeof gap);
        last_ms = MAX_OF(last_ms, stamp_wall_ms(audit_key_stamp(&gap.last)));
    }
    return last_ms;
}

static int find_last_gap(struct backup *backup, int64_t *ret_ms)
{
    CLEANUP(change_list_deinit)
    struct change_list list = {&backup->session, .subject = "", .is_by_arrival = true};
    RETURN_IF_ERROR(change_list_refresh(&list));
    const bool has_doubt = backup->session.client.end.text[0]; // the agent may not have all
    backup->lacks_changes |= has_doubt;
    *ret_ms = MAX_OF(has_doubt ? clock_wall_ms() : 0, last_gap_ms(&list));
    return COMMAND_DONE;
}

// Holds one page of the audit log in memory at a time.
static int add_changes(struct backup *backup)
{
    int64_t gap_ms;
    RETURN_IF_ERROR(find_last_gap(backup, &gap_ms));
    for (struct change_list next = {&backup->session, .subject = "", .is_by_arrival = true};
         !next.is_complete;) {
        CLEANUP(change_list_deinit) struct change_list page = next;
        const struct change *first;
        RETURN_IF_ERROR(change_list_get(&page, 0, &first));
        for (size_t i = 0; i < page.count; i++) {
            add_time(backup, ARCHIVE_ARRIVAL, page.items[i]->arrived_ms);
            archive_add(&backup->writer, ARCHIVE_CHANGE, page.items[i]->entry.envelope.raw);
        }
        gap_ms = MAX_OF(gap_ms, last_gap_ms(&page)); // entries that this version cannot read
        backup->lacks_changes |= page.gaps.size > 0;
        next.is_complete = page.is_complete;
        next.cursor = page.cursor;
        next.cursor_ms = page.cursor_ms;
    }
    add_time(backup, ARCHIVE_CHANGES_GAP, gap_ms);
    return COMMAND_DONE;
}

// ---- the backup file ----

static int write_all(struct backup *backup, FILE *file, const char *passphrase)
{
    RETURN_IF_ERROR(archive_begin(&backup->writer, file, passphrase));
    add_head(backup);
    add_authority(backup);
    RETURN_IF_ERROR(add_key(backup));
    RETURN_IF_ERROR(add_members(backup));
    RETURN_IF_ERROR(add_table(backup));
    if (command_line_has(backup->line, "history")) {
        RETURN_IF_ERROR(add_history(backup));
        if (add_changes(backup) != COMMAND_DONE) // an agent of 1.0 has none
            backup->lacks_changes = true;
        if (backup->lacks_changes)
            print_notice("the backup may lack entries of `katydid history`");
    }
    archive_end(&backup->writer);
    if (fflush(file) != 0 || ferror(file))
        return print_failure("cannot write the backup: %s", strerror(errno));
    return COMMAND_DONE;
}

static int check_target(const char *path)
{
    struct stat status;
    if (lstat(path, &status) != 0)
        return COMMAND_DONE;
    if (!S_ISREG(status.st_mode))
        return print_failure("%s is not a regular file; specify one, or redirect the output with >", path);
    if (!archive_may_replace(path))
        return print_failure("%s exists and is not a backup, so it was not overwritten; choose another file",
                             path);
    return COMMAND_DONE;
}

// Writes the backup to `path`. An existing backup is replaced only once the new one is complete and on disk.
static int write_file(struct backup *backup, const char *path, const char *passphrase)
{
    CLEANUP(safe_path_close)
    struct safe_path place = {.use = SAFE_PATH_WRITE, .creates = SAFE_PATH_NEVER, .is_for_user = true};
    if (!safe_path_open(&place, path))
        return print_failure("%s: %s", path, place.error);
    struct file_update update = {.directory = place.folder, .path = place.name};
    FILE *file = file_update_begin(&update) == 0 ? fdopen(update.fd, "w") : NULL;
    int status = file ? write_all(backup, file, passphrase) : print_failure("%s: %s", path, strerror(errno));
    int error = file_update_finish(&update, status == COMMAND_DONE ? 0 : -ECANCELED);
    // Some network file systems do not support fsync on a directory
    bool is_unsupported = update.is_in_place && error == -EINVAL;
    if (status == COMMAND_DONE && error && !is_unsupported)
        status = print_failure("%s: %s", path, strerror(-error));
    if (file)
        fclose(file);
    return status;
}

static void print_key_notes(const struct backup *backup)
{
    AUTO_FREE char *root = keystore_path(backup->session.trust.keys, KEYSTORE_ROOT_FILE);
    if (backup->is_key_in_agent)
        print_notice("the backup does not include the ssh key of operator %s, and `init --from` needs it in "
                     "ssh-agent: store it separately",
                     backup->key_name);
    else if (backup->key_name[0])
        print_notice(
            "the backup includes the key of operator %s: anyone with the file and passphrase can act as %s",
            backup->key_name, backup->key_name);
    else
        print_notice(
            "the backup includes no operator key, and `init --from` needs one: store one separately");
    if (access(root, F_OK) == 0)
        print_notice("root keys are never backed up; %s is still on this machine: move it somewhere safe",
                     root);
    else
        print_notice("root keys are never backed up");
}

static json_t *summary_document(const struct backup *backup)
{
    json_t *document = inventory_document(&backup->inventory);
    json_object_set_new(document, "key", document_text_or_null(backup->key_name));
    json_object_set_new(document, "complete",
                        json_boolean(!backup->unreachable[0] && !backup->outdated_count &&
                                     !backup->lacks_changes && !backup->inventory.left_out));
    return document;
}

static void print_summary(const struct backup *backup)
{
    print_notice("backed up fleet %s: %s", backup->session.trust.log.genesis.name,
                 inventory_print(&backup->inventory).text);
    const struct directory_node *maker =
        directory_find(&backup->session.directory, &backup->session.trust.node);
    if (maker) // an ssh host could name any node
        print_notice("`init --from` will replace node %s, unless you pass --name", maker->name);
    if (backup->inventory.attaching)
        print_notice("the files attached to %s are not backed up: keep their originals",
                     print_count(backup->inventory.attaching, "job").text);
    print_key_notes(backup);
}

int commands_backup(const struct command_line *line)
{
    static const char NO_FILE[] = "specify an output file: katydid backup home.katydid";
    const char *path = command_line_argument(line, 0);
    struct backup backup = {.line = line};
    char *passphrase = NULL;
    path = path && strcmp(path, "-") != 0 ? path : NULL;
    if (!path)
        RETURN_IF_ERROR(isatty(STDOUT_FILENO) ? print_usage("%s", NO_FILE) : result_refuse_json(NO_FILE));
    table_init(&backup.table);
    int status = session_open(line, &backup.session);
    if (status == COMMAND_DONE && path)
        status = check_target(path);
    if (status == COMMAND_DONE)
        status = nodes_load(&backup.session);
    if (status == COMMAND_DONE && nodes_are_partial(&backup.session))
        status = print_failure("this worker holds only its own jobs; back up the fleet on a peer");
    if (status == COMMAND_DONE)
        status = archive_ask_passphrase(line, true, &passphrase);
    if (status == COMMAND_DONE)
        status = path ? write_file(&backup, path, passphrase) : write_all(&backup, stdout, passphrase);
    if (status == COMMAND_DONE) {
        inventory_count(&backup.inventory, &backup.session.trust.log, &backup.table);
        if (backup.unreachable[0])
            print_notice("%s is unreachable; the history may be incomplete", backup.unreachable);
        RESULT_SHOW(summary_document(&backup), print_summary(&backup));
    }
    passphrase_wipe(passphrase);
    sodium_memzero(&backup.writer, sizeof backup.writer);
    free(backup.written.items);
    free(backup.output_runs.items);
    table_deinit(&backup.table);
    session_close(&backup.session);
    return status;
}
