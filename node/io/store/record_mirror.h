// record_mirror.h - a second copy of what a node must not lose with its database: the records of its fleet,
// nodes, jobs and secrets, and whether it is drained or a clone.
//
// Peers cannot replace these: a node without its admission cannot reach them, a voter must not forget a voter
// list (rule 10), and the runner refuses older versions of a job. They change only by an operator's command,
// so the copy costs a run nothing. Events, run requests and transient jobs are left out for that reason.
//
// The file is a log of writes (redo_entry.h). It is written anew from the database when the two differ, and
// when it has doubled or half of it is deleted. A failure to write it sets `is_stale` and fails no write; the
// functions return only errors of database_run.
#ifndef NODE_IO_STORE_RECORD_MIRROR_H
#define NODE_IO_STORE_RECORD_MIRROR_H

#include "node/io/store/database.h"
#include "node/runner/disk/append_log.h"

struct mirror {
    int directory;          // borrowed
    struct append_log log;  // closed while there is nothing to copy
    uint64_t rewrite_bytes; // size of the log at which it is written anew
    bool is_stale;
    bool was_damaged; // as found by mirror_open
};

void mirror_init(struct mirror *mirror, int directory);
// Opens the file, and rewrites it if it differs from the database, which must be repaired by then.
int mirror_open(struct mirror *mirror, struct database *database) WARN_UNUSED;
void mirror_close(struct mirror *mirror);

// Queues the write if it belongs in the mirror. Call before performing it.
int mirror_add(struct mirror *mirror, struct database *database,
               const struct effect_write *write) WARN_UNUSED;
// Makes the queued writes durable if the `outcome` of their batch is 0, otherwise forgets them. Returns the
// final outcome.
int mirror_end(struct mirror *mirror, struct database *database, int outcome) WARN_UNUSED;
int mirror_rewrite(struct mirror *mirror, struct database *database) WARN_UNUSED;

// Performs the writes of the file in `directory`, inside the caller's transaction. Sets `*ret_is_whole` to
// false if the file is missing or damaged.
int mirror_restore(int directory, struct database *database, bool *ret_is_whole) WARN_UNUSED;
// Gets the job of a definition, pause or deletion. Returns false for any other record.
bool mirror_job_of(struct bytes record, char ret_job[NAME_JOB_SIZE]);

#endif
