#include "node/core/inbox/housekeeping.h"

#include "crdt/table.h"
#include "crdt/table_job.h"
#include "node/core/cause/comings.h"
#include "node/core/cause/emissions.h"
#include "node/core/inbox/twin.h"
#include "node/core/intake/jobs_follow.h"
#include "node/core/intake/past.h"
#include "node/core/ledger/known.h"
#include "node/core/replication/anti_entropy.h"
#include "node/core/replication/ledger_writer.h"
#include "node/core/replication/provisional.h"
#include "node/core/replication/replication.h"
#include "node/core/replication/retention.h"
#include "node/core/schedule/barred.h"
#include "node/core/schedule/stall.h"
#include "node/core/schedule/whole.h"
#include "node/core/self/clock.h"
#include "node/core/state.h"
#include "node/core/transport/links.h"
#include "node/core/trigger/bulletin.h"
#include "node/core/trigger/orders.h"
#include "node/core/trigger/triggers.h"

enum {
    INTERVAL_MS = 1000,
    STEP_JOB_COUNT = 1024,         // jobs processed in one step; this takes about 1 ms
    SETTLED_KEEP_MS = 600 * 1000,  // settled occurrences stay in memory this long
    SETTLED_KEEP_COUNT = 64,       // and the newest of each job stay regardless of age
    CURSOR_WRITE_MS = 1800 * 1000, // a cursor is written to disk once it has moved this far
};

static void write_cursors(struct core *core, struct job *job)
{
    for (size_t i = 0; i < job->trigger_count && job->row; i++) {
        struct trigger_state *slot = &job->triggers[i];
        if (slot->cursor.decided_ms - slot->cursor.written_ms < CURSOR_WRITE_MS)
            continue;
        const struct ledger_cursor cursor =
            jobs_cursor(&core->jobs, job, slot->trigger, slot->cursor.decided_ms);
        ledger_writer_cursor(&core->ledger, &cursor);
        cursor_mark_written(&slot->cursor);
    }
}

static void keep_job(struct core *core, struct job *job)
{
    takeover_keep_job(&core->takeovers, job);
    bulletin_keep_job(&core->schedule, job);
    triggers_look(&core->schedule, job);
    known_forget(&job->known, core->self.wall_ms - SETTLED_KEEP_MS, SETTLED_KEEP_COUNT);
    core->house.known_count += job->known.count;
    write_cursors(core, job);
    stall_tick(&core->schedule, job);
    schedule_expire(&core->schedule, job);
    whole_advance(&core->schedule, job);
    schedule_show(&core->schedule, job);
    barred_tick(&core->schedule, job);
    jobs_tick(&core->intake, job);
    struct table_job *row = job->spec.is_paused ? jobs_row(&core->jobs, job->name) : NULL;
    if (row && !table_job_is_paused(row, core->self.wall_ms))
        jobs_follow(&core->intake, row);
}

// Processes the next batch of this round's jobs. Thousands of jobs in one step would delay all other events.
static void keep_jobs(struct core *core)
{
    size_t left = MIN_OF(core->house.left_count, core->jobs.count);
    size_t end = left > STEP_JOB_COUNT ? left - STEP_JOB_COUNT : 0;
    while (left > end)
        keep_job(core, core->jobs.items[--left]);
    core->house.left_count = left;
    bulletin_send(&core->schedule);
    if (!left)
        core->jobs.known_count = core->house.known_count;
}

static void prune(struct core *core)
{
    table_prune(&core->self.table, clock_old_ms(&core->self));
    intake_follow(&core->intake);
}

static void keep_house(struct core *core)
{
    core->housekeeping_ms = core->self.now_ms + INTERVAL_MS;
    takeover_tick(&core->takeovers);
    links_tick(&core->net);
    replication_tick(&core->ledger);
    anti_entropy_tick(&core->ledger);
    emissions_keep_house(&core->causes);
    comings_keep_house(&core->causes);
    triggers_keep_house(&core->schedule);
    bulletin_keep_house(&core->schedule);
    provisional_tick(&core->ledger);
    twin_tick(core);
    past_tick(&core->intake);
    orders_tick(&core->schedule);
    dispatch_keep_house(&core->schedule);
    handover_offer(&core->schedule);
    core->house = (struct core_house){.left_count = core->jobs.count};
    keep_jobs(core);
    if (core->self.now_ms / INTERVAL_MS % 60 == 0) {
        retention_tick(&core->ledger);
        prune(core);
    }
}

void housekeeping_tick(struct core *core)
{
    if (core->self.now_ms >= core->housekeeping_ms)
        keep_house(core);
    else if (core->house.left_count && !core->self.effort.is_brief)
        keep_jobs(core);
    else if (core->self.table.pruning && !core->self.effort.is_brief)
        prune(core);
}
