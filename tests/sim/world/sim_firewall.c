#include "tests/sim/world/sim_firewall.h"

#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/world/sim_node.h"

enum { FIRST_PORT = 32768, PORT_COUNT = 28000 };

bool sim_firewall_is_nat(const struct sim_node *node)
{
    return node->firewall.kind == SIM_FIREWALL_NAT || node->firewall.kind == SIM_FIREWALL_SYMMETRIC_NAT;
}

void sim_firewall_set(struct sim_node *node, enum sim_firewall_kind kind)
{
    static const char *const names[] = {"no firewall", "a firewall that drops", "a firewall that rejects",
                                        "a NAT", "a symmetric NAT"};
    struct sim_firewall *firewall = &node->firewall;
    bool was_nat = sim_firewall_is_nat(node);
    sim_check_disturbed(node->sim);
    sim_log(node->sim, "%s: is behind %s", node->identity->name, names[kind]);
    firewall->kind = kind;
    firewall->udp_idle_ms = SIM_FIREWALL_UDP_IDLE_MS;
    firewall->tcp_idle_ms = SIM_FIREWALL_TCP_IDLE_MS;
    firewall->flow_count = 0;
    node->moves += was_nat || sim_firewall_is_nat(node);
}

void sim_firewall_flush(struct sim_node *node)
{
    sim_check_disturbed(node->sim);
    sim_log(node->sim, "%s: the firewall loses its state", node->identity->name);
    node->firewall.flow_count = 0;
    node->moves++;
}

struct address sim_firewall_public_address(const struct sim_node *node)
{
    if (!sim_firewall_is_nat(node))
        return node->identity->address;
    struct address address = sim_fleet_address(node->index, 0);
    address.ip[0] = 203;
    address.ip[2] = 113;
    address.port = node->identity->address.port;
    return address;
}

static uint16_t next_port(struct sim_firewall *firewall)
{
    firewall->last_port = (uint16_t)((firewall->last_port + 1) % PORT_COUNT);
    return (uint16_t)(FIRST_PORT + firewall->last_port);
}

// Removes the expired flows, and returns the flow for `remote` or NULL.
static struct sim_flow *find_flow(struct sim_node *node, const struct address *remote)
{
    struct sim_firewall *firewall = &node->firewall;
    for (size_t i = firewall->flow_count; i-- > 0;)
        if (node->sim->now_ms - firewall->flows[i].used_ms > firewall->udp_idle_ms)
            firewall->flows[i] = firewall->flows[--firewall->flow_count];
    for (size_t i = 0; i < firewall->flow_count; i++)
        if (address_equal(&firewall->flows[i].remote, remote))
            return &firewall->flows[i];
    return NULL;
}

static struct sim_flow *add_flow(struct sim_node *node, const struct address *remote)
{
    struct sim_firewall *firewall = &node->firewall;
    uint16_t port = node->identity->address.port;
    if (firewall->kind == SIM_FIREWALL_NAT && firewall->flow_count)
        port = firewall->flows[0].port;
    else if (sim_firewall_is_nat(node))
        port = next_port(firewall);
    GROW(firewall->flows, firewall->flow_count + 1, firewall->flow_capacity);
    firewall->flows[firewall->flow_count] = (struct sim_flow){.remote = *remote, .port = port};
    return &firewall->flows[firewall->flow_count++];
}

struct address sim_firewall_send(struct sim_node *node, const struct address *to)
{
    struct address source = sim_firewall_public_address(node);
    if (!node->firewall.kind)
        return source;
    struct sim_flow *flow = find_flow(node, to);
    if (!flow)
        flow = add_flow(node, to);
    flow->used_ms = node->sim->now_ms;
    source.port = flow->port;
    return source;
}

bool sim_firewall_receive(struct sim_node *node, const struct address *from, const struct address *to)
{
    if (node->firewall.is_resetting)
        return false;
    if (!node->firewall.kind)
        return to->port == node->identity->address.port;
    struct sim_flow *flow = find_flow(node, from);
    if (!flow || flow->port != to->port)
        return false;
    flow->used_ms = node->sim->now_ms;
    return true;
}

struct address sim_firewall_connect(struct sim_node *node)
{
    struct address source = sim_firewall_public_address(node);
    if (sim_firewall_is_nat(node))
        source.port = next_port(&node->firewall);
    return source;
}
