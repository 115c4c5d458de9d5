// sim_disk_image.c - saving, restoring, cloning and erasing simulated disks.
#include "tests/sim/world/sim_disk.h"

#include "node/io/store/row_writer.h"
#include "proto/record/member_records.h"
#include "tests/sim/invariants/sim_check.h"
#include "tests/sim/world/sim_database.h"
#include "tests/sim/world/sim_node.h"

#include <sqlite3.h>

static uint64_t find_generation(struct sim_disk *disk)
{
    sqlite3_stmt *statement = database_prepare(&disk->database, "SELECT value FROM meta WHERE key = ?1",
                                               SQL_VALUES(SQL_TEXT(MEMBER_GENERATION_META)));
    int outcome;
    bool is_there = database_next(&disk->database, statement, &outcome);
    assert(outcome == 0);
    if (!is_there)
        return 0;
    struct reader reader = reader_of(database_column_bytes(statement, 0));
    uint64_t generation = reader_u64(&reader);
    sqlite3_reset(statement);
    return generation;
}

uint64_t sim_disk_next_generation(struct sim_disk *disk, uint32_t chance)
{
    struct buffer value = {0};
    uint64_t generation = member_next_generation(find_generation(disk), chance);
    buffer_add_u64(&value, generation);
    const struct effect_write write = {
        .kind = EFFECT_WRITE_META, .key = MEMBER_GENERATION_META, .value = buffer_view(&value)};
    int outcome = writer_perform(&disk->database, &write);
    assert(outcome == 0);
    buffer_deinit(&value);
    return generation;
}

void sim_disk_save(struct sim_disk *disk)
{
    if (!disk->has_image)
        sim_database_open(&disk->image);
    disk->has_image = true;
    disk->saved_ms = disk->node->sim->now_ms;
    sim_database_copy(&disk->image, &disk->database);
}

void sim_disk_restore(struct sim_disk *disk)
{
    assert(disk->has_image && !disk->node->core);
    sim_log(disk->node->sim, "%s: disk restored from its image", disk->node->identity->name);
    sim_database_copy(&disk->database, &disk->image);
    disk->changed_ms = disk->restored_ms = disk->node->sim->now_ms;
    disk->node->has_lost_data = true;
    sim_check_restored(disk->node->sim, disk->node);
}

void sim_disk_copy(struct sim_disk *disk, const struct sim_disk *from)
{
    sim_database_copy(&disk->database, &from->database);
    disk->has_fleet = true;
}

void sim_disk_erase(struct sim_disk *disk)
{
    assert(!disk->node->core);
    database_deinit(&disk->database);
    sim_database_open(&disk->database);
    disk->has_fleet = disk->node->has_lost_data = disk->is_full = disk->is_broken = false;
    disk->changed_ms = disk->node->sim->now_ms;
}
