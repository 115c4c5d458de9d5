// relayed_links.h - links through a third node, for two nodes of which neither can dial the other.
//
//   A ---- direct link ----> C <---- direct link ---- B       no route between A and B
//   A ======== RELAY {to B, from A, channel, bytes} ====> B   a separate link with its own handshake
//
// The link's byte stream (proto/transport/encrypted_stream.h) is tunneled in messages through the relay. It
// is encrypted and authenticated end to end, so the relay cannot read or forge anything. A relay keeps no
// state per link. It forwards for one hop only, from the original sender to a counted node, which it dials or
// asks to dial back if necessary. Any loss breaks the link, like a closed connection.
//
// Any member can be a relay. Candidates are ranked by the evidence that they work, and then by a hash of the
// candidate and the destination. An outbound-only node keeps links to the first nodes of the same ranking
// (reachability.h), so others find those relays first. A search walks through the whole ranking, so it finds
// a relay if there is one.
#ifndef NODE_CORE_FLEET_TRANSPORT_RELAYED_LINKS_H
#define NODE_CORE_FLEET_TRANSPORT_RELAYED_LINKS_H

#include "proto/base/bytes.h"
#include "proto/base/ids.h"

struct link;
struct message_relay;
struct net;
struct path;

enum {
    RELAY_SEARCH_WIDTH = 3, // new relays that are tried in each round of a search
    // Limit on unfinished handshakes: of all links that this node opens, and of those that arrive through one
    // relay. Open links are limited per node (connection_limit.h).
    RELAY_HANDSHAKE_COUNT_MAX = 128,
    RELAY_HEARD_MS = 3000, // a candidate that has sent us data within this time is preferred
};

// Lists the live nodes that could relay to `node`, best first. Returns their number; the caller frees
// *ret_ids.
size_t relay_rank(const struct net *net, const struct node_id *node, struct node_id **ret_ids);
// Tries the best candidate and the next RELAY_SEARCH_WIDTH of the ranking.
void relay_search(struct net *net, struct path *path);
// Opens a link to `node` through `via`. Returns NULL if one is already being opened, or too many others are.
struct link *relay_open(struct net *net, const struct node_id *node, const struct node_id *via);

void relay_write(struct net *net, struct link *link, struct bytes output); // tunnels the link's output
void relay_send_close(struct net *net, const struct link *link);           // tells the other end
// Forwards a message that `from` has sent for another node. `body` is its encoding.
void relay_forward(struct net *net, const struct node_id *from, const struct message_relay *message,
                   struct bytes body);
// Returns the link that a message for this node belongs to, creating it if the message opens one. Returns
// NULL if there is none, and then tells the sender to close its end.
struct link *relay_accept(struct net *net, const struct node_id *via, const struct message_relay *message);

#endif
