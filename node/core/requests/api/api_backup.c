// api_backup.c - exports signed records verbatim for `katydid backup`.
#include "node/core/requests/api/api.h"

#include "crdt/job_table.h"
#include "crdt/table_job_merge.h"
#include "crdt/table_record.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/requests/query/peer_query.h"
#include "proto/record/transient_job.h"

// Sends the client all records of the job table that are still in effect. Run requests are left out, because
// they would run again after a restore, and so are transient jobs.
static void reply_table(struct api *api, uint64_t client)
{
    for (struct table_job *job = NULL; (job = table_next_entry(&api->self->table, job));)
        for (const struct table_record *record = job->records; record; record = record->next)
            if ((record->is_live || record == table_job_last_good(job)) &&
                (job->is_secret || !transient_is_job(table_job_get_key(job).name)))
                api_reply_record(api, client, table_record_bytes(record));
    answer_last(api->answers, client, 0, "%s", "");
}

void api_backup(struct api *api, uint64_t client, const struct control_request *request)
{
    struct effect_query query = {.kind = request->run[0] ? EFFECT_QUERY_SEGMENTS : EFFECT_QUERY_RUNS,
                                 .until_ms = request->run[0]     ? 0
                                             : request->until_ms ? request->until_ms
                                                                 : api->self->wall_ms,
                                 .from = (uint32_t)request->from_number,
                                 .limit = MAX_OF(request->limit, 1u)};
    if (fleet_is_attached(api->fleet, &api->self->id)) {
        answer_last(api->answers, client, 1,
                    "this worker holds only its own jobs; back up the fleet on a peer");
    } else if (!request->job[0]) {
        reply_table(api, client);
    } else if (request->run[0] && !hex_decode(request->run, query.run.b, sizeof query.run.b)) {
        answer_last(api->answers, client, 1, "invalid run id");
    } else {
        struct answer *answer = answer_new(api->answers, client, request);
        if (!hash_is_zero(&request->cause))
            query = (struct effect_query){.kind = EFFECT_QUERY_CAUSE, .cause = request->cause};
        answer->skips_workers = request->peers_only;
        query.job = request->run[0] ? "" : answer->job;
        peer_query_fleet(api->ingest, answer, &query);
    }
}

// Sends each record once. Rows of the same record arrive consecutively, so comparing with the previous hash
// is enough.
void api_backup_row(struct api *api, struct answer *answer, const struct event_row *row)
{
    if (row->kind == EVENT_ROW_LOG_ENTRY || hash_equal(&answer->cause, &row->record))
        return;
    answer->cause = row->record;
    api_reply_record(api, answer->client, row->envelope);
}
