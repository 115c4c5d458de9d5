// profile.h - network profiles: how often a node takes part in failure detection (`katydid agent --profile`).
//
// Each node announces its profile in its alive record, and a fleet may mix them. A slower profile costs less
// traffic, and the fleet takes longer to notice that such a node has failed.
#ifndef PROTO_RECORD_PROFILE_H
#define PROTO_RECORD_PROFILE_H

#include "proto/base/base.h"

enum profile { PROFILE_LAN, PROFILE_WAN, PROFILE_METERED, PROFILE_COUNT }; // fastest first

const char *profile_name(enum profile profile);
// Returns false if no profile has this name.
bool profile_parse(const char *name, enum profile *ret_profile) WARN_UNUSED;
// Returns the time between two probes by a node, which is also the mean time between two probes of that node.
uint64_t profile_interval_ms(enum profile profile);
// Returns the time allowed for one probe by or of a node, half for the direct ping and half for indirect
// ones. It covers the round trip, and the time that a sleeping modem takes to wake up.
uint64_t profile_timeout_ms(enum profile profile);

#endif
