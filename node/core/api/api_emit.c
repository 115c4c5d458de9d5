#include "node/core/api/api.h"

#include "crdt/stamp.h"
#include "gossip/random.h"
#include "node/core/client/answer.h"
#include "node/core/event.h"
#include "node/core/intake/intake.h"
#include "node/core/membership/fleet.h"
#include "node/core/self/clock.h"
#include "node/core/self/intake_outcome.h"
#include "node/core/self/self.h"
#include "proto/bytes.h"
#include "proto/change.h"
#include "proto/control.h"
#include "proto/envelope.h"
#include "proto/limits.h"
#include "proto/name.h"

#include <stdio.h>

// Signs an event with this node's own key and takes it. As emissions_take.
static int emit(struct api *api, struct event_record *event, struct intake_note *note)
{
    struct buffer body = {0}, envelope = {0};
    random_fill(&api->self->random, event->random, sizeof event->random);
    event->stamp = stamp_next(&api->self->stamps, api->self->wall_ms);
    event_record_encode(event, &body);
    envelope_sign(&api->self->signer, ENVELOPE_EVENT, buffer_view(&body), &envelope);
    int outcome = intake_record(api->intake, buffer_view(&envelope), INTAKE_PERSON, note);
    if (outcome == 0)
        fleet_spread(api->fleet, &note->id, buffer_view(&envelope), NULL);
    buffer_deinit(&body);
    buffer_deinit(&envelope);
    return outcome;
}

static const char *refuse_early(const struct api *api)
{
    if (answer_is_leaving(api->answers))
        return "this node is leaving the fleet, so it emits nothing; use another node";
    if (!clock_is_trusted(api->self))
        return "this node's clock is not trusted, so it emits nothing; set the clock, or `katydid clock "
               "trust`";
    if (api->self->storage == EVENT_STORAGE_FAILED)
        return "this node's disk does not keep what is written to it";
    return api->self->storage == EVENT_STORAGE_FULL ? "this node's disk is full; free some space" : NULL;
}

static bool read_event(const struct control_request *request, struct event_record *ret_event)
{
    *ret_event = (struct event_record){.expires_ms = request->at_ms};
    if (request->record_count)
        ret_event->data = request->records[0];
    return name_split_job(request->job, ret_event->namespace_name, ret_event->name) &&
           ret_event->data.size <= LIMIT_EVENT_DATA_SIZE_MAX;
}

void api_emit(struct api *api, uint64_t client, const struct control_request *request)
{
    struct event_record event;
    struct intake_note note = {.text = refuse_early(api)};
    if (!note.text && !read_event(request, &event))
        note.text = "an event has a name and at most 4096 bytes of data";
    int outcome = note.text ? INTAKE_REFUSED : emit(api, &event, &note);
    if (outcome != 0) {
        answer_last(api->answers, client, 1, "%s", note.text);
        return;
    }
    struct answer *answer = answer_new(api->answers, client, request);
    answer->stage = ANSWER_STORING;
    answer->puts = base_alloc(1, sizeof *answer->puts);
    answer->puts[answer->put_count++] = (struct control_put){
        .record = note.id.hash, .outcome = CONTROL_PUT_ADDED, .text = base_copy_text("")};
    answer->ticket = note.ticket;
}
