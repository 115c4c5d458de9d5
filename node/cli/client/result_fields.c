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
               row->is.result.values.size;
    return hash_equal(&row_occurrence(row)->cause, query->cause) &&
           (query->wants_parameters ? row_parameters(row) : row_cause_record(row)).size;
}

void result_each_record(struct client *client, const struct result_query *query, result_visit *visit,
                        void *context)
{
    client_send(client, &(struct control_request){.kind = CONTROL_BACKUP,
                                                  .job = query->job,
                                                  .until_ms = query->listed_ms,
                                                  .cause = query->cause ? *query->cause : (struct hash){{0}},
                                                  .limit = RECORD_RUN_COUNT});
    for (struct control_reply reply; client_next(client, CONTROL_REPLY_RECORD, &reply);) {
        CLEANUP(arena_deinit) struct arena scratch = {0};
        struct envelope envelope;
        struct row_list list;
        if (envelope_parse(reply.is.record, &envelope) == 0 &&
            (envelope.kind == ENVELOPE_RESULT || envelope.kind == ENVELOPE_SKIP ||
             envelope.kind == ENVELOPE_CLAIM) &&
            row_list_decode(&envelope, &scratch, &list) == 0)
            visit(context, reply.is.record, &list);
    }
}

struct search {
    const struct result_query *query;
    struct arena *arena;
    struct event_row found; // only `envelope` and `index` outlast the visit
};

static void search_record(void *context, struct bytes record, const struct row_list *list)
{
    struct search *search = context;
    for (size_t i = 0; i < list->count && !search->found.envelope.size; i++) {
        row_list_get(list, i, &search->found);
        if (is_wanted(&search->found, search->query))
            search->found.envelope = bytes_of(arena_text(search->arena, record), record.size);
    }
}

// Finds the item that has the field. It is valid as long as `arena`, and is not verified.
static bool fetch_item(struct client *client, const struct result_query *query, struct arena *arena,
                       struct event_row *ret_row)
{
    struct search search = {.query = query, .arena = arena};
    result_each_record(client, query, search_record, &search);
    if (!search.found.envelope.size || !row_decode(arena, &search.found))
        return false;
    *ret_row = search.found;
    return true;
}

struct bytes result_fetch_field(struct client *client, const struct result_query *query, struct arena *arena)
{
    struct event_row row;
    if (!fetch_item(client, query, arena, &row))
        return (struct bytes){0};
    return query->run ? row.is.result.values : row_cause_record(&row);
}

bool result_fetch_parameters(struct client *client, const struct control_run *run, struct arena *arena,
                             struct parameter_set *ret_set)
{
    const struct result_query query = {run->job, .cause = &run->cause, .wants_parameters = true};
    struct event_row row;
    return run->has_parameters && fetch_item(client, &query, arena, &row) &&
           parameters_open(row_parameters(&row), arena, ret_set);
}
