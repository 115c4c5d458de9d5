// chunk_tally.h - finds the outcomes of the tasks of one chunk of a batch (proto/record/task_list.h).
//
// A task that was never claimed has no record, and takes its outcome from the run of its chunk. Clients poll,
// so a final tally is cached.
#ifndef NODE_CORE_REQUESTS_API_CHUNK_TALLY_H
#define NODE_CORE_REQUESTS_API_CHUNK_TALLY_H

#include "node/core/requests/api/api.h"

struct chunk_cache { // spares a listing the decoding of hundreds of large definitions
    char batch[NAME_JOB_SIZE];
    uint64_t submission;
    uint32_t round, first_task, last_task;
    struct control_chunk tally; // final or unknown
    bool is_verified;           // this node has counted the signed records; a peer's tally is unsigned
};

struct chunk_rows {                                         // points into the history of a request
    const struct history_item *items[1 + SPREAD_COUNT_MAX]; // the run, then its tasks; NULL without a record
    struct control_run unclaimed;                           // the row of the tasks without a record
    struct api_row_texts run_texts, texts;
};

bool chunk_tally_applies(const struct job *job); // true if `job`, which may be NULL, is a chunk
// Returns the chunk's cache, which the job owns, and fills it in on first use.
const struct chunk_cache *chunk_cache_get(const struct jobs *jobs, struct job *job);
// Returns the tally if this node knows it without reading records. Otherwise its state is
// CONTROL_CHUNK_UNKNOWN.
struct control_chunk chunk_tally_recall(const struct api *api, struct job *job);
// Counts the chunk's records, which `answer` has collected.
struct control_chunk chunk_tally_fold(struct api *api, struct answer *answer, struct job *job,
                                      struct chunk_rows *ret_rows);
// Returns the row of the task at `place`, from 1. Its texts are valid until the next call.
struct control_run chunk_tally_row(struct api *api, struct chunk_rows *rows, size_t place);
// Replaces the job's cached tally. Returns false, and changes nothing, if `tally` is malformed or of another
// version.
bool chunk_tally_accept(struct job *job, const struct control_chunk *tally);
int64_t chunk_earlier_ms(int64_t a_ms, int64_t b_ms); // 0 stands for no time

#endif
