// sim_disk.h - a simulated disk: the real store code on an in-memory database, with random delays.
//
// As in node/io/store, writes queue up while the disk is busy and are committed together, and then waiting
// queries are answered. If the process dies, the commit in progress is applied either completely or not at
// all, and queued writes are lost.
#ifndef TESTS_SIM_WORLD_SIM_DISK_H
#define TESTS_SIM_WORLD_SIM_DISK_H

#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/io/store/database.h"
#include "node/io/store/request_copy.h"

struct sim;
struct sim_node;

struct sim_disk {
    struct sim_node *node;
    struct database database;
    uint64_t min_ms, max_ms; // range of commit durations
    struct request_list queued, in_flight;
    struct request_list waiting; // mandatory writes that wait while the disk is full
    uint64_t waiting_bytes;
    bool has_fleet; // the fleet's initial records have been written
    bool is_busy, is_loading;
    bool is_late;             // work came due while the process was stopped
    uint64_t number;          // incremented to cancel scheduled work
    enum event_storage state; // as last reported to the core
    bool prunes;              // deletes old history when the core asks for it
    bool is_full, is_broken;  // injected faults
    uint64_t failing_queries; // bit mask of the kinds of query that fail
    uint64_t changed_ms;      // true time of the last repair or restore, or 0
    uint64_t reserve_bytes;
    struct database image;
    bool has_image;
    uint64_t saved_ms, restored_ms; // true times of the last save and restore of the image, or 0
};

void sim_disk_init(struct sim_disk *disk, struct sim_node *node);
void sim_disk_deinit(struct sim_disk *disk);
void sim_disk_put_fleet(
    struct sim_disk *disk); // writes the fleet's records now, instead of at the first start

// Loads the database for a new network process. The first call writes the fleet's initial records.
void sim_disk_attach(struct sim_disk *disk);
void sim_disk_detach(struct sim_disk *disk); // called when the network process ends
void sim_disk_flush(struct sim_disk *disk);  // commits all pending writes, before an orderly stop
void sim_disk_thaw(struct sim_disk *disk);

// Increments and returns the node's generation, as node/io/store does.
uint64_t sim_disk_next_generation(struct sim_disk *disk, uint32_t chance);
// Save a disk image, and restore it while no process is running. The image can be restored repeatedly.
void sim_disk_save(struct sim_disk *disk);
void sim_disk_restore(struct sim_disk *disk);
// Replaces the contents with those of another disk.
void sim_disk_copy(struct sim_disk *disk, const struct sim_disk *from);
// Replaces the disk with an empty, healthy one. No process may be running.
void sim_disk_erase(struct sim_disk *disk);

void sim_disk_write(struct sim_disk *disk, const struct effect_write *write);
void sim_disk_query(struct sim_disk *disk, const struct effect_query *query);

void sim_disk_fill(struct sim_disk *disk, bool is_full);
void sim_disk_break(struct sim_disk *disk); // all later writes fail; a new process may retry
void sim_disk_repair(struct sim_disk *disk);

#endif
