// content_table.h - which attached and collected files this node has, what needs them, and their budget.
//
//     item.files, a pin --> content_use (job, hash) --> content (a copy) <-- chunk
//
// Jobs to which one key has attached the same content share a copy. Its `state` is an enum
// effect_content_state; an absent one waits for chunk_table_reclaim(). Its `need` is 2 if it is pinned, 1 if
// a stored result names it, and 0 if it is only cached. Triggers (schema.c) keep that, and the sums of the
// accounts.
//
// New content displaces the cache, and then the oldest collected files of its own account, never those of
// another. An account other than zero needs or uses at most as much as all leave free (crdt/fair_share.h).
//
// No signature vouches for what a guest on the control socket uploads or fetches. Until a definition names
// it, its account is the guest's user id, in 4 bytes. It displaces no collected files, and makes way for the
// node and for any guest that would hold less.
//
// Functions return 0 or an error of database_run.
#ifndef NODE_IO_STORE_CONTENT_TABLE_H
#define NODE_IO_STORE_CONTENT_TABLE_H

#include "node/io/store/result_set.h"

enum {
    CONTENT_TABLE_CACHE_MS = 24 * 3600 * 1000,
    CONTENT_TABLE_ROW_BYTES = 1024,  // what a copy costs beyond its size
    CONTENT_TABLE_CHUNK_BYTES = 128, // and a guest's chunk
};

// Conditions on a row of `content`. The index content_open serves only queries that have the first.
#define CONTENT_TABLE_IS_INCOMPLETE " state < 2 "
#define CONTENT_TABLE_IS_ABSENT     " state = 0 "

// An estimate of the database's bytes that files take
#define CONTENT_TABLE_SIZE                                                                                   \
    "(SELECT 200 * COUNT(*) FROM chunk WHERE copy > 0) + (SELECT 400 * COUNT(*) FROM content)"

// The three EFFECT_WRITE_CONTENT kinds
int content_table_reserve(struct database *database, const struct effect_write *write) WARN_UNUSED;
int content_table_complete(struct database *database, const struct effect_write *write) WARN_UNUSED;
int content_table_pin(struct database *database, const struct effect_write *write) WARN_UNUSED;
// Notes that the item which was just stored names collected files.
int content_table_add_result(struct database *database, const char *job, const struct content_ref *files,
                             const struct node_id *executor, int64_t at_ms) WARN_UNUSED;
// Decides whether a chunk of a file may be written. It needs a reservation, which is cancelled if the disk is
// nearly full. A complete copy takes only repairs of its own chunks. Guests can add twice the size of a copy.
int content_table_admit(struct database *database, const struct effect_write *write,
                        bool *ret_is_admitted) WARN_UNUSED;
// The first sets `files.has_garbage` if cached files have expired, and the second drops some. On a nearly
// full disk, they expire after a minute.
int content_table_review(struct database *database, int64_t wall_ms) WARN_UNUSED;
int content_table_expire(struct database *database, int64_t wall_ms) WARN_UNUSED;
int content_table_mend(struct database *database) WARN_UNUSED; // makes the tables agree after rows were lost

int content_table_read(struct result_set *set,
                       const struct effect_query *query) WARN_UNUSED; // EFFECT_QUERY_CONTENT
int content_table_list(struct result_set *set,
                       const struct effect_query *query) WARN_UNUSED; // EFFECT_QUERY_FILES

#endif
