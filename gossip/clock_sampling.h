// clock_sampling.h - measures the clocks of other members from the acks to this node's probes.
#ifndef GOSSIP_CLOCK_SAMPLING_H
#define GOSSIP_CLOCK_SAMPLING_H

struct detector_ack;
struct gossip;
struct members_node;

// Adds the sample in an ack to the member's clock offset (gossip/clock_offset.h). A slow node that disagrees
// with its only monitor probes further members to break the tie.
void clock_sampling_on_ack(struct gossip *gossip, struct members_node *node, const struct detector_ack *ack);

#endif
