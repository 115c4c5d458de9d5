#include "node/io/store/record_mirror.h"

#include <string.h>
#include <unistd.h>

#include "node/core/fleet/state/clone_state.h"
#include "node/io/store/redo_entry.h"
#include "node/io/store/row_writer.h"
#include "node/os/disk_budget.h"
#include "node/os/file.h"
#include "proto/record/change_records.h"
#include "proto/record/definition.h"
#include "proto/record/transient_job.h"

enum {
    ENTRY_OVERHEAD_BYTES = 64, // upper bound for the headers of redo_entry.h and append_log.h
    SLACK_BYTES = 8 * 1024,
};

static_assert(LIMIT_RECORD_SIZE_MAX + ENTRY_OVERHEAD_BYTES <= APPEND_LOG_ENTRY_SIZE_MAX,
              "a record fits an entry");

static const char *const META_KEYS[] = {"drained", CLONE_META};

// One pass over the file or over the database.
struct pass {
    struct database *database;
    struct append_log *copy; // receives the database's writes, unless NULL
    int outcome;
    uint64_t size_bytes;
    // The XOR of the record ids, in which a deletion cancels its record, and the size of each meta value
    uint64_t fingerprint[1 + COUNT_OF(META_KEYS)];
};

bool mirror_job_of(struct bytes record, char ret_job[NAME_JOB_SIZE])
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope;
    struct definition definition;
    struct pause pause;
    struct removal removal;
    if (envelope_parse(record, &envelope))
        return false;
    if (envelope.kind == ENVELOPE_DEFINITION && !definition_decode(envelope.body, &arena, &definition))
        name_join_job(definition.namespace_name, definition.name, ret_job);
    else if (envelope.kind == ENVELOPE_PAUSE && !pause_decode(envelope.body, &arena, &pause))
        name_join_job(pause.namespace_name, pause.name, ret_job);
    else if (envelope.kind == ENVELOPE_DELETE && !removal_decode(envelope.body, &arena, &removal))
        name_join_job(removal.namespace_name, removal.name, ret_job);
    else
        return false;
    return true;
}

static bool is_mirrored(struct bytes record)
{
    char job[NAME_JOB_SIZE];
    struct envelope envelope;
    if (envelope_parse(record, &envelope) || envelope.kind == ENVELOPE_EVENT ||
        envelope.kind == ENVELOPE_RUN_REQUEST)
        return false;
    // The search only saves decoding most records.
    return !(memmem(record.data, record.size, ".tmp", 4) && mirror_job_of(record, job) &&
             transient_is_job(job));
}

// Returns the position of `key` in META_KEYS, counted from 1, or 0.
static size_t find_key(const char *key)
{
    size_t position = COUNT_OF(META_KEYS);
    while (position && strcmp(key, META_KEYS[position - 1]) != 0)
        position--;
    return position;
}

static void append(struct append_log *log, const struct effect_write *write)
{
    CLEANUP(buffer_deinit) struct buffer entry = {0};
    if (redo_entry_encode(write, &entry))
        append_log_append_buffered(log, buffer_view(&entry));
}

static void visit(struct pass *pass, const struct effect_write *write)
{
    if (write->kind == EFFECT_WRITE_META)
        pass->fingerprint[find_key(write->key)] = write->value.size;
    else
        pass->fingerprint[0] ^= bytes_load(write->record.b, sizeof(uint64_t));
    pass->size_bytes += ENTRY_OVERHEAD_BYTES + write->envelope.size + write->value.size;
    if (pass->copy)
        append(pass->copy, write);
}

static void visit_database(void *context, struct append_log *copy)
{
    struct pass *pass = context;
    pass->copy = copy;
    sqlite3_stmt *rows =
        database_prepare(pass->database, "SELECT id, stamp, kind, envelope FROM record", NULL);
    while (database_next(pass->database, rows, &pass->outcome)) {
        struct effect_write write = {.kind = EFFECT_WRITE_RECORD,
                                     .stamp = (uint64_t)sqlite3_column_int64(rows, 1),
                                     .record_kind = (uint8_t)sqlite3_column_int(rows, 2),
                                     .envelope = database_column_bytes(rows, 3)};
        if (database_column_id(rows, 0, write.record.b, sizeof write.record.b) && is_mirrored(write.envelope))
            visit(pass, &write);
    }
    for (size_t i = 0; i < COUNT_OF(META_KEYS) && !pass->outcome; i++) {
        rows = database_prepare(pass->database, "SELECT value FROM meta WHERE key = ?1",
                                SQL_VALUES(SQL_TEXT(META_KEYS[i])));
        while (database_next(pass->database, rows, &pass->outcome))
            visit(pass, &(struct effect_write){.kind = EFFECT_WRITE_META,
                                               .key = META_KEYS[i],
                                               .value = database_column_bytes(rows, 0)});
    }
    if (copy && pass->outcome)
        append_log_close(copy); // fails the replacement, so that the old file stays for the repair
}

// Visits an entry of the file, and performs it if the pass has a database.
static void visit_entry(void *context, struct bytes payload)
{
    struct pass *pass = context;
    struct reader reader = reader_of(payload);
    struct effect_write write;
    if (pass->outcome || !redo_entry_decode(&reader, &write))
        return;
    visit(pass, &write);
    if (pass->database) {
        database_report_progress(pass->database);
        pass->outcome = writer_perform(pass->database, &write);
    }
}

void mirror_init(struct mirror *mirror, int directory)
{
    *mirror = (struct mirror){.directory = directory, .log.fd = -1};
}

void mirror_close(struct mirror *mirror)
{
    append_log_close(&mirror->log);
}

// Returns true if `size_bytes` can be written without using the space that the database needs.
static bool has_space(const struct mirror *mirror, uint64_t size_bytes)
{
    return disk_budget_free_bytes(mirror->directory) >=
           size_bytes + disk_budget_of(mirror->directory).transaction_bytes;
}

int mirror_rewrite(struct mirror *mirror, struct database *database)
{
    struct pass pass = {.database = database};
    mirror_close(mirror);
    mirror->log = (struct append_log){.directory = mirror->directory, .name = STORE_MIRROR_FILE, .fd = -1};
    mirror->is_stale = true;
    visit_database(&pass, NULL);
    mirror->rewrite_bytes = 2 * pass.size_bytes + SLACK_BYTES;
    if (!pass.outcome && pass.size_bytes < APPEND_LOG_FILE_SIZE_MAX && has_space(mirror, pass.size_bytes))
        mirror->is_stale = append_log_replace(&mirror->log, visit_database, &pass) != 0;
    return pass.outcome;
}

int mirror_open(struct mirror *mirror, struct database *database)
{
    struct pass file = {0}, stored = {.database = database};
    visit_database(&stored, NULL);
    if (stored.outcome)
        return stored.outcome;
    if (file_exists(mirror->directory, STORE_MIRROR_FILE)) {
        mirror->was_damaged =
            append_log_open(&mirror->log, mirror->directory, STORE_MIRROR_FILE, visit_entry, &file) ||
            mirror->log.damaged_bytes;
        mirror->rewrite_bytes = 2 * stored.size_bytes + SLACK_BYTES;
    }
    const bool differs = memcmp(file.fingerprint, stored.fingerprint, sizeof file.fingerprint) != 0;
    return differs || mirror->was_damaged ? mirror_rewrite(mirror, database) : 0;
}

int mirror_add(struct mirror *mirror, struct database *database, const struct effect_write *write)
{
    int outcome = 0;
    if (write->kind == EFFECT_WRITE_RECORD_DROP) {
        sqlite3_stmt *rows =
            database_prepare(database, "SELECT envelope FROM record WHERE id = ?1 AND stamp IN (0, ?2)",
                             SQL_VALUES(SQL_HASH(write->record), SQL_NUMBER(write->stamp)));
        while (database_next(database, rows, &outcome)) {
            const struct bytes record = database_column_bytes(rows, 0);
            if (!is_mirrored(record))
                continue;
            append(&mirror->log, write);
            mirror->rewrite_bytes -= MIN_OF(mirror->rewrite_bytes, 2 * (uint64_t)record.size);
        }
    } else if ((write->kind == EFFECT_WRITE_RECORD && is_mirrored(write->envelope)) ||
               (write->kind == EFFECT_WRITE_META && find_key(write->key))) {
        append(&mirror->log, write);
    }
    return outcome;
}

int mirror_end(struct mirror *mirror, struct database *database, int outcome)
{
    if (!outcome && mirror->log.unwritten.size && !mirror->is_stale) {
        if (mirror->log.size_bytes >= mirror->rewrite_bytes)
            return mirror_rewrite(mirror, database);
        mirror->is_stale =
            !has_space(mirror, mirror->log.unwritten.size) || append_log_sync(&mirror->log) != 0;
    }
    buffer_deinit(&mirror->log.unwritten);
    return outcome;
}

int mirror_restore(int directory, struct database *database, bool *ret_is_whole)
{
    CLEANUP(append_log_close) struct append_log log = {.fd = -1};
    struct pass pass = {.database = database};
    const int error = append_log_open(&log, directory, STORE_MIRROR_FILE, visit_entry, &pass);
    *ret_is_whole = !error && pass.size_bytes && !log.damaged_bytes && !log.torn_bytes;
    return pass.outcome;
}
