// voter_view.h - the state of the voters as this node sees it, for `status`, `voters` and the metrics.
//
// The view comes from membership gossip, so it costs no query and may be a few seconds old. It is for display
// only: no run is started or refused by it.
#ifndef NODE_CORE_FLEET_MEMBERSHIP_VOTER_VIEW_H
#define NODE_CORE_FLEET_MEMBERSHIP_VOTER_VIEW_H

#include "proto/local/control_protocol.h"
#include "proto/reason/reason.h"

struct fleet;

struct voter_view {
    struct control_voters voters; // points into this struct, which must therefore not be copied
    struct control_voter items[LIMIT_VOTER_COUNT_MAX];
    const char *awaited[LIMIT_VOTER_COUNT_MAX][LIMIT_VOTER_COUNT_MAX];
};

// Fills the view. Its names are valid while the current event is being handled.
void voter_view_get(const struct fleet *fleet, struct voter_view *ret);
// Returns a finding if the majority is gone or one more failure would cost it, otherwise the empty reason.
struct reason voter_view_check(const struct control_voters *voters);
// Returns the names separated by commas.
struct reason_text voter_view_join(const char *const *names, size_t count);

#endif
