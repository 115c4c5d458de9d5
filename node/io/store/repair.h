// repair.h - opens the store's files, and first repairs them if they are damaged.
//
// A database that is damaged, missing, or behind its redo log is rebuilt from its intact rows (salvage.h) and
// the mirror (record_mirror.h); peers then refill the history. A database without checksums is converted in
// the same way. Damage that is found later ends the process, so a repair always precedes the core.
//
// Files next to the database let a crash at any point resume the repair:
//     -repair   empty; the database is known to be damaged
//     -new      the copy while it is built; discarded after a crash
//     -ready    the complete copy; replaces the database and its WAL
//     -undo     the database from before a failed upgrade; like -ready, but its age is no sign of damage
//     -damaged  the last damaged database, kept if space is ample so that its bad sectors are not reused
#ifndef NODE_IO_STORE_REPAIR_H
#define NODE_IO_STORE_REPAIR_H

#include "node/io/store/record_mirror.h"
#include "node/io/store/transaction.h"
#include "node/os/disk_budget.h"

struct repair {       // all borrowed
    const char *path; // of the database
    int directory;
    const struct store_options *options;
    const struct disk_budget *budget;
    struct database *database;
    struct transaction *transaction;
    struct mirror *mirror;
};

// Opens the database, the transaction and the mirror, and records any damage in the table `state`. Returns
// the outcomes of store_open, and leaves nothing open on failure.
int repair_open(const struct repair *repair) WARN_UNUSED;
// Makes the next repair_open rebuild the database. Returns false if that could not be recorded.
bool repair_request(struct database *database) WARN_UNUSED;
void repair_discard_damaged(struct database *database); // deletes the file -damaged

#endif
