// api_data.c - returns the data that a run got from its event or run request.
//
// The signed record is in memory while the run is open, and later in its outcome. It holds the data or names
// a payload.
#include "node/core/requests/api/api.h"

#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/causes/run_cause.h"
#include "node/core/jobs/replication/ledger.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/query/peer_query.h"
#include "node/ledger/cause_data.h"
#include "node/ledger/row_accessors.h"

enum { PIECE_SIZE = 64 * 1024 };

void api_data(struct api *api, uint64_t client, const struct control_request *request)
{
    struct effect_query query = {.kind = EFFECT_QUERY_CAUSE};
    if (!request->job[0] || !hex_decode(request->run, query.cause.b, sizeof query.cause.b)) {
        answer_last(api->answers, client, 2, "name a job, and the cause of its run as 64 hexadecimal digits");
        return;
    }
    struct answer *answer = answer_new(api->answers, client, request);
    answer->cause = query.cause;
    query.job = answer->job;
    peer_query_fleet(api->ingest, answer, &query);
}

// Returns true if `record` has the id `cause`. An executor can put any bytes in its result.
static bool has_id(const struct self *self, struct bytes record, const struct hash *cause)
{
    struct envelope envelope;
    if (!record.size || envelope_parse(record, &envelope))
        return false;
    const struct directory_node *node = directory_find(&self->directory, &envelope.signer);
    const struct public_key *key =
        node ? &node->key : authority_log_find_key(&self->authority, &envelope.signer);
    const struct record_id id = key ? envelope_id(&envelope, &self->fleet, key) : (struct record_id){0};
    return key && hash_equal(&id.hash, cause);
}

void api_data_row(struct api *api, struct answer *answer, const struct event_row *row)
{
    const struct ledger_occurrence *run = row_occurrence(row);
    if (!run || answer->cause_record.size)
        return;
    const struct attempts_key key = attempts_key_of(run, run->due_ms);
    const struct bytes copy = row_cause_record(row);
    const struct bytes record = copy.size ? copy : cause_find_record(api->ingest->sources, &key);
    if (!has_id(api->self, record, &answer->cause))
        return;
    buffer_add(&answer->cause_record, record.data, record.size);
    answer->executor = row->signer;
}

static void reply_data(struct answers *answers, struct answer *answer, struct bytes data)
{
    for (size_t at = 0; at < data.size; at += PIECE_SIZE) {
        const struct control_log piece = {
            .offset = at,
            .stream = 1,
            .data = bytes_of(data.data + at, MIN_OF(data.size - at, (size_t)PIECE_SIZE))};
        answer_reply(answers, answer->client,
                     &(struct control_reply){.kind = CONTROL_REPLY_LOG, .is.log = piece});
    }
    answer_close(answers, answer, 0, "%s", "");
}

static void on_loaded(void *answers, const struct content_result *loaded)
{
    struct answer *answer = answer_find(answers, loaded->id);
    if (!answer)
        return;
    if (loaded->outcome == CONTENT_FOUND)
        reply_data(answers, answer, loaded->data);
    else if (loaded->outcome == CONTENT_MISSING)
        answer_close(answers, answer, 1, "no node has the data of this run any more; send it again");
    else
        answer_close(answers, answer, 5,
                     "no reachable node has the data of this run; try again when all are online");
}

void api_data_done(struct api *api, struct answer *answer)
{
    CLEANUP(cause_data_deinit) struct cause_data cause = cause_data_of(buffer_view(&answer->cause_record));
    const struct content_request request = {
        .job = answer->job,
        .ref = cause.payload,
        .hint = directory_find(&api->self->directory, &cause.signer) ? cause.signer : answer->executor};
    if (cause.payload.size_bytes)
        answer->query = content_load(&api->ledger->contents, &request, on_loaded, api->answers);
    else
        reply_data(api->answers, answer, cause.data);
}
