// sim_node.h - a simulated machine: its clocks, its two processes, and their faults.
//
// A running machine has a runner (sim_runner.h), which supervises the network process. This module is that
// process's event loop around the real core. perform() executes the core's effects, as node/io does.
//
//   killed     the process ends at once and loses unwritten data; the machine stays up
//   stopped    both processes are paused (SIGSTOP) while clocks and jobs continue; gap_ms reports it
//   asleep     the machine is suspended: the monotonic clock stops, boottime does not
//   starved    both processes run for only 0.1 s in every 2.5 s, as on a machine that is thrashing
//   slow       the network process takes time for each input, so inputs queue up (sim_input.h)
//   power cut  everything is lost except what the disk and the runner's journal have synced
#ifndef TESTS_SIM_WORLD_SIM_NODE_H
#define TESTS_SIM_WORLD_SIM_NODE_H

#include "node/core/core.h"
#include "tests/sim/world/sim.h"
#include "tests/sim/world/sim_disk.h"
#include "tests/sim/world/sim_firewall.h"
#include "tests/sim/world/sim_fleet.h"
#include "tests/sim/world/sim_input.h"
#include "tests/sim/world/sim_runner.h"

struct sim_node {
    struct sim *sim;
    size_t index;
    const struct sim_identity *identity; // borrowed from the fleet
    struct sim_disk disk;
    struct sim_runner runner;
    struct sim_firewall firewall;
    struct sim_node *clone; // the machine with the same key and history (sim_clone.h), or NULL
    uint64_t cloned_ms;     // last true time at which both machines acted as this node
    uint64_t passive_ms;    // true time at which it became a passive clone, or 0
    uint64_t passive_until_ms;
    uint64_t passive_process; // the last process that was passive

    // The machine.
    bool is_on;
    uint64_t boot;      // number of boots
    uint64_t on_ms;     // true time of the last boot
    uint64_t joined_ms; // true time of joining, or 0 for an initial member
    bool is_asleep;
    uint64_t asleep_ms; // total time asleep since boot
    uint64_t asleep_since_ms;
    int64_t wall_offset_ms;    // wall clock minus true time
    bool has_time_source;      // the clock is synchronized, as by NTP
    struct resources capacity; // borrowed; the agent's configured capacity
    const char *discipline;
    enum profile profile; // takes effect at the next start

    // The network process.
    struct core *core; // owned; NULL if no process is running
    uint64_t process;  // incremented at each process start and exit
    uint64_t generation;
    uint64_t up_ms; // true time at which the process started
    bool is_stopped;
    uint64_t stopped_ms, continued_ms; // true times at which the last pause began and ended
    bool is_starved;
    uint64_t starvation;    // incremented to cancel the scheduled stops
    uint64_t gap_ms;        // length of a pause, to report with the next event
    uint64_t gap_end_ms;    // true time at which the last long pause ended
    uint64_t clock_set_ms;  // true time until which the runner may see requests from before a clock step
    bool has_lost_data;     // the disk lost records that the runner may still know
    uint64_t leaving_ms;    // true time at which it last received a request to leave, or 0
    bool has_left;          // the core emitted EFFECT_EXIT
    uint64_t left_heard_by; // bit set of the running nodes that it could reach then
    bool is_malicious;      // has sent forged messages (sim_malicious.h)
    uint64_t busy_ms;       // what the next event reports of the last step; a scenario may set it
    uint64_t input_ms;      // time that it takes for each input; 0 unless a scenario makes the node slow
    struct sim_input input;
    uint64_t wake, wake_ms; // sequence number and true time of the current timer
    uint64_t spin_ms;
    size_t spin_count;
    uint64_t wire_bytes;    // sent and received by the machine, with IPv4, UDP and TCP headers
    uint64_t step_count;    // events that its cores have handled
    uint64_t started_count; // runs started by the runner
    uint64_t moves;         // number of address changes and other events that break all connections
};

struct sim_node *sim_node_new(struct sim *sim, size_t index) WARN_UNUSED;
void sim_node_free(struct sim_node *node);

void sim_node_switch_on(struct sim_node *node); // also starts the agent
void sim_node_power_cut(struct sim_node *node);
void sim_node_shut_down(struct sim_node *node);    // stops the agent and its jobs within 1 s, then powers off
void sim_node_kill(struct sim_node *node);         // kills both processes, without a restart
void sim_node_start(struct sim_node *node);        // starts both processes if the machine is on
void sim_node_kill_network(struct sim_node *node); // the runner restarts the process
void sim_node_stop(struct sim_node *node);
void sim_node_continue(struct sim_node *node);
void sim_node_starve(struct sim_node *node, bool is_starved); // a power cut also ends it
void sim_node_sleep(struct sim_node *node);
void sim_node_wake(struct sim_node *node);
void sim_node_step_clock(struct sim_node *node, int64_t by_ms); // steps the wall clock
void sim_node_set_time_source(struct sim_node *node, bool has_one);
void sim_node_move(struct sim_node *node); // assigns a previously unused address

bool sim_node_is_up(const struct sim_node *node); // the network process is running and not paused
uint64_t sim_node_now_ms(const struct sim_node *node);
int64_t sim_node_wall_ms(const struct sim_node *node);
uint64_t sim_node_boottime_ns(const struct sim_node *node);
void sim_node_boot_id(const struct sim_node *node, uint8_t out[16]); // changes with each boot

// For the other simulator modules.
void sim_node_start_network(struct sim_node *node); // simulates the runner's fork
void sim_node_end_network(struct sim_node *node);
// Delivers an event to the core after a delay, unless the process has ended by then. `data` is copied and
// becomes the event's payload: the encoded frame for EVENT_FRAME, the encoded request for EVENT_CONTROL.
void sim_node_post(struct sim_node *node, uint64_t delay_ms, const struct event *event, struct bytes data);
// Delivers an event immediately. Its pointers need to be valid only during the call.
void sim_node_step(struct sim_node *node, struct event *event);

#endif
