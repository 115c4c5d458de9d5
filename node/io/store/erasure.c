#include "node/io/store/erasure.h"

#include "node/core/effect.h"
#include "node/io/store/database.h"
#include "node/io/store/repair.h"

// Runs the statements and commits.
static int execute(struct transaction *transaction, const char *sql)
{
    const int outcome = transaction_begin(transaction);
    return transaction_end(transaction, outcome ? outcome : database_execute(transaction->database, sql),
                           false);
}

int erasure_run(struct transaction *transaction, struct mirror *mirror)
{
    // SQLite's secure_delete zeroes freed rows and pages, but not the place from which it has moved a row to
    // balance the tree. So all pages of the table are freed. VACUUM would copy the history too.
    static const char rewrite[] = "CREATE TEMP TABLE kept_record AS SELECT * FROM record; DELETE FROM record;"
                                  "INSERT INTO record SELECT * FROM kept_record; DROP TABLE kept_record";
    struct database *database = transaction->database;
    int64_t is_wanted = 0;
    int outcome = transaction_restore(transaction);
    if (!outcome)
        outcome = database_number(database, "SELECT count(*) FROM meta WHERE key = '" EFFECT_ERASE_META "'",
                                  NULL, &is_wanted);
    if (outcome || !is_wanted)
        return outcome;
    repair_discard_damaged(database);
    outcome = execute(transaction, rewrite);
    outcome = outcome ? outcome : database_checkpoint(database, true);
    outcome = outcome ? outcome : redo_log_erase(&transaction->log);
    outcome = outcome ? outcome : mirror_rewrite(mirror, database);
    if (outcome || mirror->is_stale) // `status` reports a stale mirror, and the scrub rewrites it
        return outcome;
    return execute(transaction, "DELETE FROM meta WHERE key = '" EFFECT_ERASE_META "'");
}
