#include "node/core/jobs/causes/ensured_versions.h"

#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/jobs.h"
#include "node/ledger/run_outcome.h"
#include "proto/base/sorted_array.h"
#include "proto/reason/reason.h"

#include <stdio.h>
#include <string.h>

struct ensured_version *ensured_get(struct trigger_sources *sources, const char *job)
{
    struct ensured_versions *all = &sources->ensured;
    size_t at;
    if (sorted_find(SORTED(all->items, all->count, sorted_by_text), job, &at))
        return &all->items[at];
    struct ensured_version *version = SORTED_INSERT(all->items, all->count, all->capacity, at);
    *version = (struct ensured_version){.status = LEDGER_OPEN};
    snprintf(version->job, sizeof version->job, "%s", job);
    return version;
}

void ensured_load(struct trigger_sources *sources, const char *key, struct bytes value)
{
    struct ensured_version *version = ensured_get(sources, key + strlen(ENSURED_META_PREFIX));
    struct reader reader = reader_of(value);
    reader_copy(&reader, &version->cause, sizeof version->cause);
    version->secrets_stamp = reader_u64(&reader);
    version->status = (enum ledger_status)reader_u8(&reader);
    version->ended_ms = (int64_t)reader_u64(&reader);
}

void ensured_store(struct trigger_sources *sources, struct ensured_version *version,
                   enum ledger_status status)
{
    CLEANUP(buffer_deinit) struct buffer value = {0};
    version->status = status;
    version->ended_ms = sources->self->wall_ms;
    buffer_add(&value, &version->cause, sizeof version->cause);
    buffer_add_u64(&value, version->secrets_stamp);
    buffer_add_u8(&value, (uint8_t)status);
    buffer_add_u64(&value, (uint64_t)version->ended_ms);
    outbox_write_job_meta(&sources->self->outbox, ENSURED_META_PREFIX, version->job, buffer_view(&value));
}

void ensured_on_result(struct trigger_sources *sources, const struct job *job,
                       const struct ledger_result *result)
{
    struct ensured_version *version =
        sorted_lookup(SORTED(sources->ensured.items, sources->ensured.count, sorted_by_text), job->name);
    if (!version)
        return;
    if (!hash_equal(&version->cause, &result->occurrence.cause)) {
        if (result->status == LEDGER_OK && ledger_status_is(version->status, LEDGER_IS_FAILURE))
            ensured_store(sources, version, LEDGER_OK); // a manual run has made up for the failure
    } else if (!ledger_status_is(result->status, LEDGER_IS_NOT_RUN) &&
               reason_class(result->reason) != REASON_CLASS_OBSTACLE &&
               run_result_is_final(jobs_definition(sources->jobs, job), result)) {
        ensured_store(sources, version, result->status);
    }
}
