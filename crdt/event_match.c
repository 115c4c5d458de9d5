#include "crdt/event_match.h"

#include "proto/record/definition.h"

bool event_fires(const struct directory *directory, const struct definition *definition,
                 const struct definition_trigger *trigger, const struct event_set_item *event)
{
    if (event->is_webhook)
        return directory_node_delivers(directory_find(directory, &event->signer), event->name, definition,
                                       trigger);
    if (event->is_denied || !name_glob(trigger->name, event->name))
        return false;
    if (!event->is_from_node)
        return trigger->from != DEFINITION_FROM_NODES;
    const struct directory_node *node = directory_find(directory, &event->signer);
    return trigger->from != DEFINITION_FROM_OPERATORS && node &&
           directory_node_fires(node, definition, trigger);
}
