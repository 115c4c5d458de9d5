// refused_records.h - remembers the refused records that `status` must report.
#ifndef NODE_CORE_REQUESTS_INGEST_REFUSED_RECORDS_H
#define NODE_CORE_REQUESTS_INGEST_REFUSED_RECORDS_H

#include "proto/base/name_validation.h"

#define REFUSED_RIVAL_META "rival"

struct envelope;
struct self;

struct refused_job {
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
};

struct refused_records {
    struct refused_job *jobs; // owned; the first 64 whose stored edit or deletion was not loaded
    size_t job_count, job_capacity;
    uint64_t rival_until; // as stored: the number of the checkpoint that ends the report of a rival, or 0
};

void refused_deinit(struct refused_records *refused);

// Notes a stored record that was not loaded. While it was valid, it may have replaced a version of a job that
// has been pruned since.
void refused_on_load(struct refused_records *refused, const struct self *self,
                     const struct envelope *envelope);
// Returns true if the job table has neither a definition nor a deletion of the job.
bool refused_is_lost(const struct self *self, const struct refused_job *job);

// These keep `has_rival` of the authority log across restarts. The first writes at most once in a term.
void refused_save_rival(struct refused_records *refused, struct self *self);
void refused_load_rival(struct refused_records *refused, struct self *self, struct bytes value);

#endif
