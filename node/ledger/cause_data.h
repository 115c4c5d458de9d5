// cause_data.h - the data that an event or a run request passes to the command.
#ifndef NODE_LEDGER_CAUSE_DATA_H
#define NODE_LEDGER_CAUSE_DATA_H

#include "proto/base/arena.h"
#include "proto/record/content_ref.h"

struct cause_data {
    struct bytes data; // in the arena; to be ignored if there is a payload
    struct content_ref payload;
    struct node_id signer;
    struct arena arena;
};

// Reads a `cause_record` (see struct ledger_result) without verifying it. Other causes have no data.
struct cause_data cause_data_of(struct bytes record) WARN_UNUSED;
void cause_data_deinit(struct cause_data *cause);

#endif
