// event_match.h - which events a trigger accepts.
#ifndef CRDT_EVENT_MATCH_H
#define CRDT_EVENT_MATCH_H

#include "crdt/event_set.h"

// Returns true if the event's name and signer suit this event trigger of the job. Its times are not checked.
bool event_fires(const struct directory *directory, const struct definition *definition,
                 const struct definition_trigger *trigger, const struct event_set_item *event);

#endif
