#include "node/ledger/cause_data.h"

#include "proto/record/change_records.h"
#include "proto/record/signed_envelope.h"

struct cause_data cause_data_of(struct bytes record)
{
    struct arena arena = {0};
    struct envelope envelope;
    struct event_record event;
    struct run_request request;
    if (!record.size || envelope_parse(record, &envelope))
        return (struct cause_data){0};
    if (envelope.kind == ENVELOPE_EVENT && !event_record_decode(envelope.body, &arena, &event))
        return (struct cause_data){event.data, event.payload, envelope.signer, arena};
    if (envelope.kind == ENVELOPE_RUN_REQUEST && !run_request_decode(envelope.body, &arena, &request))
        return (struct cause_data){request.data, run_request_payload(&request), envelope.signer, arena};
    return (struct cause_data){.arena = arena};
}

void cause_data_deinit(struct cause_data *cause)
{
    arena_deinit(&cause->arena);
}
