#include "node/core/jobs/content/file_handover.h"

#include <string.h>

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/content/swarm.h"
#include "node/core/jobs/job/jobs.h"

enum { FRESH_MS = 2000 }; // an older end belongs to a command that was interrupted

struct handover {
    struct effect_files page;
    size_t open_count;
    const char *failed_job; // points into `page`, or is NULL
    uint64_t ended_ms;      // monotonic, or 0
};

static content_query_callback on_page;

static void read_page(struct contents *contents, int64_t after)
{
    content_state_query(contents,
                        (struct effect_query){.kind = EFFECT_QUERY_FILES, .job = "", .since_ms = after},
                        on_page, contents->handover);
}

static void go_on(struct contents *contents)
{
    struct handover *handover = contents->handover;
    if (handover->open_count)
        return;
    if (handover->page.count && !handover->failed_job)
        read_page(contents, handover->page.items[handover->page.count - 1].row);
    else
        handover->ended_ms = contents->self->now_ms;
}

static void on_handed_over(void *context, const struct content_result *result)
{
    struct contents *contents = context;
    struct handover *handover = contents->handover;
    const struct effect_file *file =
        FIND_BY(handover->page.items, handover->page.count, ref.hash, &result->ref.hash);
    if (result->outcome != CONTENT_FOUND)
        handover->failed_job = file->job;
    handover->open_count--;
    go_on(contents);
}

// A disk that cannot be read has nothing to hand over, and a worker has its attachments from peers.
static void on_page(struct contents *contents, void *context, const struct bytes *row)
{
    struct handover *handover = context;
    const bool is_worker = fleet_is_worker(contents->jobs->fleet, &contents->self->id);
    handover->page.count = 0;
    if (row)
        memcpy(&handover->page, row->data, sizeof handover->page);
    for (size_t i = 0; i < handover->page.count; i++) {
        const struct effect_file *file = &handover->page.items[i];
        if (!jobs_find_present(contents->jobs, file->job) || (is_worker && node_id_is_zero(&file->executor)))
            continue;
        swarm_fetch(contents, &(struct content_request){.job = file->job, .ref = file->ref},
                    SWARM_TO_ONE_REPLICA, on_handed_over, contents);
        handover->open_count++;
    }
    go_on(contents);
}

enum handover_state handover_poll(struct contents *contents, char ret_job[NAME_JOB_SIZE])
{
    if (!contents->keeper)
        return HANDOVER_DONE;
    if (!contents->handover) {
        contents->handover = base_alloc(1, sizeof *contents->handover);
        read_page(contents, 0);
    }
    if (!contents->handover->ended_ms)
        return HANDOVER_BUSY;
    AUTO_FREE struct handover *handover = contents->handover;
    contents->handover = NULL;
    if (contents->self->now_ms > handover->ended_ms + FRESH_MS)
        return HANDOVER_BUSY;
    if (handover->failed_job)
        memcpy(ret_job, handover->failed_job, NAME_JOB_SIZE);
    return handover->failed_job ? HANDOVER_FAILED : HANDOVER_DONE;
}
