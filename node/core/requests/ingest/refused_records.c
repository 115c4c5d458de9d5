#include "node/core/requests/ingest/refused_records.h"

#include "crdt/job_table.h"
#include "crdt/root_keys.h"
#include "crdt/table_job_merge.h"
#include "crdt/table_record.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/self.h"

#include <stdlib.h>
#include <string.h>

enum { JOB_COUNT_MAX = BOUND(64, 2) };

void refused_deinit(struct refused_records *refused)
{
    free(refused->jobs);
    *refused = (struct refused_records){0};
}

bool refused_is_lost(const struct self *self, const struct refused_job *job)
{
    const struct table_job *row = table_find_job(&self->table, job->namespace_name, job->name);
    for (const struct table_record *record = row ? row->records : NULL; record; record = record->next)
        if (record->kind == TABLE_RECORD_DEFINITION || record->kind == TABLE_RECORD_DELETE)
            return false;
    return true;
}

static bool replaces_version(const struct table_record_fields *fields)
{
    if (fields->is_secret || fields->expires_ms)
        return false;
    return fields->kind == TABLE_RECORD_DELETE ||
           (fields->kind == TABLE_RECORD_DEFINITION && (fields->version > 1 || fields->incarnation > 1));
}

void refused_on_load(struct refused_records *refused, const struct self *self,
                     const struct envelope *envelope)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct table_record_fields fields;
    struct refused_job job = {0};
    if (refused->job_count == JOB_COUNT_MAX || table_record_read(envelope, &arena, &fields) ||
        !replaces_version(&fields))
        return;
    memcpy(job.namespace_name, fields.namespace_name, strlen(fields.namespace_name) + 1);
    memcpy(job.name, fields.name, strlen(fields.name) + 1);
    for (size_t i = 0; i < refused->job_count; i++)
        if (memcmp(&refused->jobs[i], &job, sizeof job) == 0)
            return;
    if (refused_is_lost(self, &job))
        *APPEND(refused->jobs, refused->job_count, refused->job_capacity) = job;
}

void refused_save_rival(struct refused_records *refused, struct self *self)
{
    if (!self->authority.has_rival || refused->rival_until == root_keys_next_term(&self->authority))
        return;
    refused->rival_until = root_keys_next_term(&self->authority);
    outbox_write_number(&self->outbox, REFUSED_RIVAL_META, refused->rival_until);
}

void refused_load_rival(struct refused_records *refused, struct self *self, struct bytes value)
{
    refused->rival_until = reader_u64(&(struct reader){.rest = value});
    self->authority.has_rival |= refused->rival_until == root_keys_next_term(&self->authority);
}
