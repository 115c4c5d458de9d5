// reconnect.h - probes dead members and seed addresses, so that a partition heals without an operator.
#ifndef GOSSIP_RECONNECT_H
#define GOSSIP_RECONNECT_H

struct gossip;

// Makes a few random attempts. Call once per probe interval.
void reconnect_round(struct gossip *gossip);

#endif
