// job_records.h - which records of the ledger speak of a job: what two nodes compare of it
// (node/core/replication/anti_entropy.h).
#ifndef NODE_IO_STORE_JOB_RECORDS_H
#define NODE_IO_STORE_JOB_RECORDS_H

#include "node/io/store/reading.h"

// EFFECT_QUERY_JOBS, one row. *ret_more: there are names beyond the limit.
int job_records_names(struct reading *reading, const struct effect_query *query, bool *ret_more) WARN_UNUSED;

// EFFECT_QUERY_IDS, one row. Bounded from the newest due time back, and never within one, so that equal sets
// are cut alike, and as retain.h cuts them. A record counts while any of its items about the job is here, and
// belongs to one window, by the newest time that it gives for the job; cursors to the first.
int job_records_ids(struct reading *reading, const struct effect_query *query) WARN_UNUSED;
// EFFECT_QUERY_DIGESTS, one row.
int job_records_digests(struct reading *reading, const struct effect_query *query) WARN_UNUSED;

// EFFECT_QUERY_RECORDS: the first item stands for its record.
int job_records_find(struct reading *reading, const struct effect_query *query) WARN_UNUSED;
// EFFECT_QUERY_MISSING, one row.
int job_records_missing(struct reading *reading, const struct effect_query *query) WARN_UNUSED;

// The row of the ledger with this id, of HASH_SIZE bytes; *ret_ledger stays where there is none.
int job_records_row(struct database *database, const uint8_t *id, int64_t *ret_ledger) WARN_UNUSED;

#endif
