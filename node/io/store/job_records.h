// job_records.h - queries for the ledger records of a job, which nodes compare in anti-entropy
// (node/core/jobs/replication/anti_entropy.h).
#ifndef NODE_IO_STORE_JOB_RECORDS_H
#define NODE_IO_STORE_JOB_RECORDS_H

#include "node/io/store/result_set.h"

// Answers EFFECT_QUERY_JOBS with one row of job names. Sets `*ret_more` if the limit truncated the list.
// If the query's `ids` holds names, each followed by a NUL, the row instead lists those of them, in the same
// order, that have history from `since_ms` on, whether stored, pruned or left on another node.
int job_records_names(struct result_set *set, const struct effect_query *query, bool *ret_more) WARN_UNUSED;

// Answers EFFECT_QUERY_IDS with one row that lists the ids of a job's records. If the limit is exceeded, the
// newest due times are listed, each with all its records, so that nodes with the same records list the same
// ids. A record is listed as long as any of its items for the job is stored. The ids are grouped into time
// windows: a record belongs to the window of its newest such item, and a cursor record to the newest window.
int job_records_ids(struct result_set *set, const struct effect_query *query) WARN_UNUSED;
// Answers EFFECT_QUERY_DIGESTS with one row that holds a digest of the job's record ids for each time window.
int job_records_digests(struct result_set *set, const struct effect_query *query) WARN_UNUSED;

// Finds the oldest due time that the two queries above include: the latest of `since_ms`, the end of pruned
// history, the due time of the `limit`th newest item, and the `keep_runs`th newest due time; with
// `skips_digests` and no `keep_runs`, neither is counted. `recent_ms` may make it later still. The items of
// the hour after `until_ms` do not count towards `limit`: a clock that was ahead has left them, and they
// would displace the runs that have happened.
int job_records_start(struct database *database, const struct effect_query *query,
                      int64_t *ret_from_ms) WARN_UNUSED;

// Answers EFFECT_QUERY_RECORDS. Each record is returned as the row of its first item.
int job_records_find(struct result_set *set, const struct effect_query *query) WARN_UNUSED;
// Answers EFFECT_QUERY_MISSING with one row: the ids that are absent or only partly stored.
int job_records_missing(struct result_set *set, const struct effect_query *query) WARN_UNUSED;

// Finds the ledger row number of a record id (HASH_SIZE bytes). Leaves `*ret_ledger` unchanged if there is
// none.
int job_records_row(struct database *database, const uint8_t *id, int64_t *ret_ledger) WARN_UNUSED;

#endif
