#include "node/cli/client/result_fields.h"

#include "node/core/event.h"
#include "node/ledger/row_accessors.h"
#include "proto/record/signed_envelope.h"

#include <string.h>

enum { RECORD_RUN_COUNT = 32 }; // runs whose records are fetched to find those of one run

static struct bytes field_of(const struct row_list *list, size_t index, const struct result_query *query)
{
    struct event_row row = {0};
    row_list_get(list, index, &row);
    if (query->run)
        return row.kind == EVENT_ROW_RESULT && run_id_equal(&row.is.result.run, query->run)
                   ? row.is.result.values
                   : (struct bytes){0};
    return hash_equal(&row_occurrence(&row)->cause, query->cause) ? row_cause_record(&row)
                                                                  : (struct bytes){0};
}

struct bytes result_fetch_field(struct client *client, const struct result_query *query, struct arena *arena)
{
    struct control_reply reply;
    struct bytes found = {0};
    client_send(client, &(struct control_request){.kind = CONTROL_BACKUP,
                                                  .job = query->job,
                                                  .until_ms = query->listed_ms,
                                                  .cause = query->cause ? *query->cause : (struct hash){{0}},
                                                  .limit = RECORD_RUN_COUNT});
    while (client_next(client, CONTROL_REPLY_RECORD, &reply)) {
        CLEANUP(arena_deinit) struct arena scratch = {0};
        struct envelope envelope;
        struct row_list list;
        if (found.size || envelope_parse(reply.is.record, &envelope) ||
            (envelope.kind != ENVELOPE_RESULT && envelope.kind != ENVELOPE_SKIP &&
             envelope.kind != ENVELOPE_CLAIM) ||
            row_list_decode(&envelope, &scratch, &list))
            continue;
        for (size_t i = 0; i < list.count && !found.size; i++) {
            const struct bytes field = field_of(&list, i, query);
            if (field.size)
                found =
                    bytes_of(memcpy(arena_alloc(arena, field.size, 1), field.data, field.size), field.size);
        }
    }
    return found;
}
