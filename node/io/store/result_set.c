#include "node/io/store/result_set.h"

#include <stdlib.h>

#include "node/io/store/bulk_output.h"
#include "node/ledger/row_accessors.h"

static int compare_references(const void *a, const void *b)
{
    const struct result_set_reference *left = a, *right = b;
    if (left->ledger != right->ledger)
        return left->ledger < right->ledger ? -1 : 1;
    return left->position < right->position ? -1 : left->position > right->position;
}

int result_set_gather(struct result_set *set, sqlite3_stmt *statement)
{
    int outcome;
    while (database_next(set->database, statement, &outcome))
        *APPEND(set->references, set->count, set->capacity) = (struct result_set_reference){
            .ledger = sqlite3_column_int64(statement, 0), .position = sqlite3_column_int64(statement, 1)};
    return outcome;
}

int result_set_digest(struct result_set *set, uint64_t *digest)
{
    int outcome = 0;
    if (set->count)
        qsort(set->references, set->count, sizeof *set->references, compare_references);
    for (size_t i = 0; i < set->count && !outcome; i++) {
        const struct result_set_reference *item = &set->references[i];
        struct hash id;
        if (i && compare_references(item, item - 1) == 0)
            continue;
        sqlite3_stmt *statement = database_prepare(set->database, "SELECT id FROM ledger WHERE row = ?1",
                                                   SQL_VALUES(SQL_NUMBER(item->ledger)));
        if (database_next(set->database, statement, &outcome) &&
            database_column_id(statement, 0, id.b, sizeof id.b))
            *digest += row_digest(&id, (uint32_t)item->position);
        sqlite3_reset(statement);
    }
    return outcome;
}

// Loads the ledger record of reference `at`, and decodes the items that this and the adjacent references
// name. Leaves `*ret_packet` NULL if the record has been deleted.
static int fetch(struct result_set *set, size_t at, struct decoded_record **ret_packet)
{
    const int64_t ledger = set->references[at].ledger;
    size_t first = SIZE_MAX, last = 0;
    for (; at < set->count && set->references[at].ledger == ledger; at++) {
        first = MIN_OF(first, (size_t)set->references[at].position);
        last = MAX_OF(last, (size_t)set->references[at].position);
    }
    int outcome;
    sqlite3_stmt *statement = database_prepare(
        set->database, "SELECT id, envelope FROM ledger WHERE row = ?1", SQL_VALUES(SQL_NUMBER(ledger)));
    if (!database_next(set->database, statement, &outcome))
        return outcome;
    struct hash id = {0};
    CLEANUP(buffer_deinit) struct buffer envelope = {0};
    struct bytes stored = database_column_bytes(statement, 1);
    bool ok = database_column_id(statement, 0, id.b, sizeof id.b);
    if (ok)
        buffer_add(&envelope, stored.data, stored.size);
    sqlite3_reset(statement);
    if ((outcome = bulk_output_read(set->database, ledger, &envelope)))
        return outcome;
    *ret_packet = ok ? decoded_record_new_part(&envelope, &id, first, last) : NULL;
    return *ret_packet ? 0 : STORE_CORRUPT;
}

void result_set_emit(struct result_set *set, const struct event_row *row, struct decoded_record *record)
{
    if (!set->stopped)
        set->stopped = !set->sink->on_row(set->sink->context, row, record);
}

void result_set_emit_list(struct result_set *set, struct bytes list)
{
    result_set_emit(set, &(struct event_row){.kind = EVENT_ROW_LIST, .is.list = list}, NULL);
}

int result_set_finish(struct result_set *set, int outcome)
{
    struct decoded_record *record = NULL;
    int64_t ledger = -1;
    if (!outcome && set->count && !set->is_ordered)
        qsort(set->references, set->count, sizeof *set->references, compare_references);
    for (size_t i = 0; i < set->count && !outcome && !set->stopped; i++) {
        const struct result_set_reference *reference = &set->references[i];
        if (i && compare_references(reference, reference - 1) == 0)
            continue;
        if (reference->ledger != ledger) {
            decoded_record_release(record);
            record = NULL;
            ledger = reference->ledger;
            outcome = fetch(set, i, &record);
        }
        if (outcome || !record || (size_t)reference->position >= record->first_index + record->items.count)
            continue;
        struct event_row row;
        decoded_record_row(record, (size_t)reference->position, &row);
        result_set_emit(set, &row, record);
    }
    decoded_record_release(record);
    free(set->references);
    return outcome;
}
