#include "node/io/store/chain_lookup.h"

#include "node/io/store/schema.h"
#include "node/ledger/chain_key.h"

int chain_lookup_gather(struct result_set *set, const struct chain_filter *filter)
{
    // A run with a due time stores no root, and may be part of a block.
    static const char sql[] =
        "SELECT ledger, position, job FROM item INDEXED BY item_chain WHERE root = ?1 AND " SCHEMA_IS_OF_CHAIN
        " UNION ALL SELECT ledger, position, job FROM item INDEXED BY item_last WHERE last = ?1 AND "
        "(NOT " SCHEMA_IS_NUMBERED_TASK " OR status IN (3, 4))"
        " UNION ALL SELECT ledger, position, job FROM item INDEXED BY item_range WHERE count > 1 AND last > "
        "?1 AND last < ?1 + 60000 AND first <= ?1";
    sqlite3_stmt *statement = database_prepare(set->database, sql, SQL_VALUES(SQL_NUMBER(filter->tag)));
    int outcome = 0;
    while (database_next(set->database, statement, &outcome)) {
        const char *job = (const char *)sqlite3_column_text(statement, 2);
        if (job && chain_key_may_have_step(&filter->steps, chain_key_step(job)))
            *APPEND(set->references, set->count, set->capacity) = (struct result_set_reference){
                sqlite3_column_int64(statement, 0), sqlite3_column_int64(statement, 1)};
    }
    return outcome;
}

int chain_lookup_unreached(struct result_set *set, const char *job, int64_t tag)
{
    static const char sql[] = "SELECT ledger, position FROM item INDEXED BY item_unreached WHERE root = ?1 "
                              "AND job = ?2 AND is_unreached";
    return result_set_gather(
        set, database_prepare(set->database, sql, SQL_VALUES(SQL_NUMBER(tag), SQL_TEXT(job))));
}
