// `backup`: all that was signed in a fleet, byte for byte, in one sealed file (archive.h). What the agent
// shows is verified on its way, so that a file that was made can be brought back (restore.c).
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/cli/agent/archive.h"
#include "node/cli/agent/inventory.h"
#include "node/cli/agent/keystore.h"
#include "node/cli/agent/nodes.h"
#include "node/cli/agent/passphrase.h"
#include "node/cli/commands.h"
#include "node/core/ledger/row.h"
#include "node/io/clock.h"
#include "node/io/file_update.h"
#include "proto/sorted.h"

enum {
    DUE_COUNT_MAX = 10000, // of one job
    SEGMENT_PAGE = 64,
};

struct ids {
    struct hash *items; // owned, sorted
    size_t count, capacity;
};

struct backing {
    const struct command_line *line;
    struct session session;
    struct table table;
    struct archive_writer writer;
    struct inventory inventory;
    struct ids written;       // records of history: each of its keepers tells of one
    struct ids talkers;       // runs of the job at hand that have output
    uint32_t segment_end;     // of the run at hand: above the highest that was seen
    char key_name[NAME_ROOM]; // "": no key is in it
    char unasked[NAME_ROOM];  // a node that may know more history
};

static int compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct hash));
}

// False: it was there.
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

// ---- people and machines ----

static void add_head(struct backing *backing)
{
    const struct trust *trust = &backing->session.trust;
    CLEANUP(buffer_deinit) struct buffer head = {0};
    buffer_add(&head, &trust->log.fleet, sizeof trust->log.fleet);
    buffer_add(&head, &trust->node, sizeof trust->node);
    buffer_add_u64(&head, (uint64_t)clock_wall_ms());
    archive_add(&backing->writer, ARCHIVE_HEAD, buffer_view(&head));
}

// As it lies there: one with a passphrase of its own keeps that.
static int add_key(struct backing *backing)
{
    const char *chosen = command_line_find(backing->line, "operator");
    struct keystore_text file;
    struct keystore_key key;
    AUTO_FREE char *path =
        chosen ? base_copy_text(chosen) : keystore_path(backing->session.trust.keys, KEYSTORE_OPERATOR_FILE);
    bool is_wanted = !command_line_has(backing->line, "no-key") && (chosen || access(path, F_OK) == 0);
    int status = is_wanted ? keystore_read(path, &file, &key) : COMMAND_DONE;
    if (is_wanted && status == COMMAND_DONE) {
        if (key.role != KEYSTORE_OPERATOR ||
            !hash_equal(&key.fleet.hash, &backing->session.trust.log.fleet.hash))
            status =
                print_failure("%s is no operator key of this fleet; name another, or add --no-key", path);
        else
            archive_add(&backing->writer, ARCHIVE_KEY, bytes_of_text(file.text));
        memcpy(backing->key_name, key.name, sizeof backing->key_name);
    }
    sodium_memzero(&file, sizeof file);
    return status;
}

static void add_authority(struct backing *backing)
{
    const struct authority_log *log = &backing->session.trust.log;
    const struct tree *records = &backing->session.directory.records;
    archive_add(&backing->writer, ARCHIVE_RECORD, buffer_view(&log->genesis_envelope));
    for (size_t i = 0; i < log->entry_count; i++)
        archive_add(&backing->writer, ARCHIVE_RECORD, buffer_view(&log->entries[i]->envelope));
    for (const struct directory_record *record = tree_find_first(records); record;
         record = tree_find_after(records, &record->id))
        archive_add(&backing->writer, ARCHIVE_RECORD, directory_record_bytes(record));
}

static int add_members(struct backing *backing)
{
    struct client *client = &backing->session.client;
    struct control_reply reply;
    client_send(client, &(struct control_request){.kind = CONTROL_MEMBERS});
    while (client_next(client, CONTROL_REPLY_MEMBER, &reply)) {
        if (reply.is.member.state == CONTROL_LEFT)
            continue;
        archive_add(&backing->writer, ARCHIVE_MEMBER,
                    bytes_of(&reply.is.member.node, sizeof(struct node_id)));
        backing->inventory.machines++;
    }
    return client_end(client);
}

// ---- jobs ----

static int add_table(struct backing *backing)
{
    struct client *client = &backing->session.client;
    struct control_reply reply;
    int refusal = 0;
    client_send(client, &(struct control_request){.kind = CONTROL_BACKUP});
    while (client_next(client, CONTROL_REPLY_RECORD, &reply)) {
        struct record_id id;
        int outcome = table_add(&backing->table, &backing->session.trust.log, reply.is.record, &id);
        if (outcome == 0 || outcome == TABLE_SUPERSEDED)
            archive_add(&backing->writer, ARCHIVE_RECORD, reply.is.record);
        else
            refusal = outcome;
    }
    RETURN_IF_ERROR(client_end(client));
    if (refusal)
        return print_failure("the agent shows a record of a job that does not hold (%s); try again, or at "
                             "another node",
                             table_outcome_text(refusal));
    return COMMAND_DONE;
}

// ---- history ----

static void note_items(struct backing *backing, const struct envelope *envelope)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct row_list list;
    bool is_read = row_list_decode(envelope, &arena, &list) == 0;
    for (size_t i = 0; is_read && i < list.count; i++)
        if (list.kind == EVENT_ROW_RESULT && list.results[i].output_bytes)
            (void)add_id(&backing->talkers, &list.results[i].run, sizeof(struct run_id));
        else if (list.kind == EVENT_ROW_SEGMENT)
            backing->segment_end = MAX_OF(backing->segment_end, list.segments[i].index + 1);
}

static int add_answer(struct backing *backing, const struct control_request *request)
{
    struct client *client = &backing->session.client;
    struct control_reply reply;
    client_send(client, request);
    while (client_next(client, CONTROL_REPLY_RECORD, &reply)) {
        struct envelope envelope;
        struct record_id id;
        if (!nodes_verify(&backing->session.directory, &backing->session.trust.log.fleet, reply.is.record,
                          &envelope, &id) ||
            !add_id(&backing->written, &id, sizeof id))
            continue;
        archive_add(&backing->writer, ARCHIVE_RECORD, reply.is.record);
        backing->inventory.history++;
        note_items(backing, &envelope);
    }
    if (client->end.unreachable_count)
        snprintf(backing->unasked, sizeof backing->unasked, "%s", client->end.unreachable[0]);
    return client_end(client);
}

static int add_output(struct backing *backing, const char *job, const struct hash *run)
{
    const struct print_text id = print_hex(run, sizeof(struct run_id));
    struct control_request request = {
        .kind = CONTROL_BACKUP, .job = job, .run = id.text, .limit = SEGMENT_PAGE};
    int status;
    backing->segment_end = 0;
    do {
        request.from_number = backing->segment_end;
        status = add_answer(backing, &request);
    } while (status == COMMAND_DONE && backing->segment_end >= request.from_number + SEGMENT_PAGE);
    return status;
}

static int add_history(struct backing *backing)
{
    for (const struct table_job *job = NULL; (job = table_next_job(&backing->table, job));) {
        const struct table_job_key key = table_job_get_key(job);
        char name[NAME_JOB_ROOM];
        snprintf(name, sizeof name, "%s/%s", key.namespace_name, key.name);
        backing->talkers.count = 0;
        RETURN_IF_ERROR(add_answer(
            backing, &(struct control_request){.kind = CONTROL_BACKUP, .job = name, .limit = DUE_COUNT_MAX}));
        for (size_t i = 0; i < backing->talkers.count; i++)
            RETURN_IF_ERROR(add_output(backing, name, &backing->talkers.items[i]));
    }
    return COMMAND_DONE;
}

// ---- the file ----

static int write_all(struct backing *backing, FILE *file, const char *passphrase)
{
    RETURN_IF_ERROR(archive_begin(&backing->writer, file, passphrase));
    add_head(backing);
    add_authority(backing);
    RETURN_IF_ERROR(add_key(backing));
    RETURN_IF_ERROR(add_members(backing));
    RETURN_IF_ERROR(add_table(backing));
    if (command_line_has(backing->line, "history"))
        RETURN_IF_ERROR(add_history(backing));
    archive_end(&backing->writer);
    if (fflush(file) != 0 || ferror(file))
        return print_failure("the backup cannot be written: %s", strerror(errno));
    return COMMAND_DONE;
}

static int check_place(const char *path)
{
    struct stat there;
    if (lstat(path, &there) != 0)
        return COMMAND_DONE;
    if (!S_ISREG(there.st_mode))
        return print_failure("%s is no plain file; name one, or send the backup there with >", path);
    if (!archive_may_replace(path))
        return print_failure("%s is there and is no backup, so it is left as it is; name another file", path);
    return COMMAND_DONE;
}

// The previous backup is replaced only once the new one is complete and on disk.
static int write_file(struct backing *backing, const char *path, const char *passphrase)
{
    struct file_update update = {.directory = AT_FDCWD, .path = path};
    FILE *file = file_update_begin(&update) == 0 ? fdopen(update.fd, "w") : NULL;
    int status = file ? write_all(backing, file, passphrase) : print_failure("%s: %s", path, strerror(errno));
    int error = file_update_finish(&update, status == COMMAND_DONE ? 0 : -ECANCELED);
    bool is_unsupported =
        update.is_in_place && error == -EINVAL; // some network shares cannot sync a directory
    if (status == COMMAND_DONE && error && !is_unsupported)
        status = print_failure("%s: %s", path, strerror(-error));
    if (file)
        fclose(file);
    return status;
}

static void tell_keys(const struct backing *backing)
{
    AUTO_FREE char *root = keystore_path(backing->session.trust.keys, KEYSTORE_ROOT_FILE);
    if (backing->key_name[0])
        print_notice("the key of operator %s is in it: who has file and passphrase can do all that %s can",
                     backing->key_name, backing->key_name);
    else
        print_notice("no operator key is in it, and `init --from` will need one: keep one elsewhere");
    if (access(root, F_OK) == 0)
        print_notice("root keys are never in it; %s is still on this machine: keep it elsewhere", root);
    else
        print_notice("root keys are never in it");
}

static void tell(struct backing *backing)
{
    inventory_count(&backing->inventory, &backing->session.trust.log, &backing->table);
    if (backing->unasked[0])
        print_notice("%s could not be asked, and may know more history", backing->unasked);
    if (command_line_has(backing->line, "json")) {
        json_t *document = inventory_document(&backing->inventory);
        json_object_set_new(document, "key", document_text_or_null(backing->key_name));
        json_object_set_new(document, "complete", json_boolean(!backing->unasked[0]));
        document_print(document);
        return;
    }
    print_notice("sealed fleet %s: %s", backing->session.trust.log.genesis.name,
                 inventory_print(&backing->inventory).text);
    tell_keys(backing);
}

int commands_backup(const struct command_line *line)
{
    const char *path = command_line_argument(line, 0);
    struct backing backing = {.line = line};
    char *passphrase = NULL;
    path = path && strcmp(path, "-") != 0 ? path : NULL;
    if (!path && (isatty(STDOUT_FILENO) || command_line_has(line, "json")))
        return print_usage("say where it goes: katydid backup home.katydid");
    table_init(&backing.table);
    int status = session_open(line, &backing.session);
    if (status == COMMAND_DONE && path)
        status = check_place(path);
    if (status == COMMAND_DONE)
        status = archive_ask_passphrase(line, true, &passphrase);
    if (status == COMMAND_DONE)
        status = nodes_load(&backing.session);
    if (status == COMMAND_DONE)
        status = path ? write_file(&backing, path, passphrase) : write_all(&backing, stdout, passphrase);
    if (status == COMMAND_DONE)
        tell(&backing);
    passphrase_wipe(passphrase);
    sodium_memzero(&backing.writer, sizeof backing.writer);
    free(backing.written.items);
    free(backing.talkers.items);
    table_deinit(&backing.table);
    session_close(&backing.session);
    return status;
}
