#include "node/cli/client/result_fields.h"

#include "node/core/event.h"
#include "node/ledger/row_accessors.h"
#include "proto/record/parameters.h"
#include "proto/record/signed_envelope.h"

#include <string.h>

enum { RECORD_RUN_COUNT = 32 }; // runs whose records are fetched to find those of one run

static bool is_wanted(const struct event_row *row, const struct result_query *query)
{
    if (strcmp(row_occurrence(row)->job, query->job) != 0)
        return false;
    if (query->run)
        return row->kind == EVENT_ROW_RESULT && run_id_equal(&row->is.result.run, query->run) &&
               (row->is.result.values.size || row->is.result.files.size_bytes);
    return hash_equal(&row_occurrence(row)->cause, query->cause) &&
           (query->wants_parameters ? row_parameters(row) : row_cause_record(row)).size;
}

bool result_fetch(struct client *client, const struct result_query *query, struct arena *arena,
                  struct event_row *ret_row)
{
    struct control_reply reply;
    struct event_row found = {0};
    client_send(client, &(struct control_request){.kind = CONTROL_BACKUP,
                                                  .job = query->job,
                                                  .until_ms = query->listed_ms,
                                                  .cause = query->cause ? *query->cause : (struct hash){{0}},
                                                  .limit = RECORD_RUN_COUNT});
    while (client_next(client, CONTROL_REPLY_RECORD, &reply)) {
        CLEANUP(arena_deinit) struct arena scratch = {0};
        struct envelope envelope;
        struct row_list list;
        if (found.envelope.size || envelope_parse(reply.is.record, &envelope) ||
            (envelope.kind != ENVELOPE_RESULT && envelope.kind != ENVELOPE_SKIP &&
             envelope.kind != ENVELOPE_CLAIM) ||
            row_list_decode(&envelope, &scratch, &list))
            continue;
        for (size_t i = 0; i < list.count && !found.envelope.size; i++) {
            const struct bytes record = reply.is.record;
            row_list_get(&list, i, &found);
            if (is_wanted(&found, query))
                found.envelope = bytes_of(
                    memcpy(arena_alloc(arena, record.size, 1), record.data, record.size), record.size);
        }
    }
    if (!found.envelope.size || !row_decode(arena, &found))
        return false;
    *ret_row = found;
    return true;
}

struct bytes result_fetch_field(struct client *client, const struct result_query *query, struct arena *arena)
{
    struct event_row row;
    if (!result_fetch(client, query, arena, &row))
        return (struct bytes){0};
    return query->run ? row.is.result.values : row_cause_record(&row);
}

bool result_fetch_parameters(struct client *client, const struct control_run *run, struct arena *arena,
                             struct parameter_set *ret_set)
{
    const struct result_query query = {run->job, .cause = &run->cause, .wants_parameters = true};
    struct event_row row;
    return run->has_parameters && result_fetch(client, &query, arena, &row) &&
           parameters_open(row_parameters(&row), arena, ret_set);
}
