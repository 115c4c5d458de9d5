// stored_state.h - hands each row that is read from the disk at startup to its module.
#ifndef NODE_CORE_ROUTING_HANDLERS_STORED_STATE_H
#define NODE_CORE_ROUTING_HANDLERS_STORED_STATE_H

struct core;
struct event_row;

void stored_state_load(struct core *core, const struct event_row *row); // ignores an unknown meta key
void stored_state_end(struct core *core);                               // call after the last row

#endif
