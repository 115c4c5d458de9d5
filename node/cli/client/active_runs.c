#include "node/cli/client/active_runs.h"

#include <stdio.h>

#include "node/cli/output/print.h"
#include "node/ledger/run_outcome.h"
#include "node/os/clock.h"
#include "proto/reason/reason.h"

enum { ROW_COUNT_MAX = 300 }; // enough to see a running run behind a full queue

struct active_runs active_runs_fetch(const struct client *origin, const char *job)
{
    struct active_runs runs = {0};
    struct client client = {0};
    struct control_reply reply;
    int64_t due_ms = 0;
    if (client_open_quietly(origin->directory, &client)) {
        client_send(&client,
                    &(struct control_request){.kind = CONTROL_RUNS, .job = job, .limit = ROW_COUNT_MAX});
        while (client_next(&client, CONTROL_REPLY_RUN, &reply)) {
            const struct control_run *row = &reply.is.run;
            bool is_open = row->has_run && row->status == LEDGER_OPEN;
            bool is_latest = !row->is_task && row->due_ms > due_ms;
            bool is_idle_rollout = is_latest && (reason_find(row->reason, REASON_ROLLOUT_STOPPED) ||
                                                 reason_find(row->reason, REASON_ROLLOUT_AWAITS_NODES));
            due_ms = MAX_OF(due_ms, row->due_ms);
            runs.open_count +=
                (!row->is_task && row->has_run && run_status_of_reply(row) == LEDGER_OPEN) || is_idle_rollout;
            runs.may_be_starting |= is_open && !row->task_count && row->due_ms <= clock_wall_ms() &&
                                    reason_code(row->reason) == REASON_CLAIMED;
            if (is_open && row->started_ms && !row->task_count) {
                runs.running_count++;
                snprintf(runs.node, sizeof runs.node, "%s", row->node);
            }
        }
    }
    client_close(&client);
    return runs;
}

void active_runs_notice(const struct active_runs *runs, const char *job, enum active_runs_change change)
{
    const char *name = name_short_job(job);
    const uint32_t count = change == ACTIVE_RUNS_EDITED ? runs->open_count : runs->running_count;
    const char *them = count == 1 ? "it" : "them";
    const struct print_text where = count == 1 ? print_format("on %s", runs->node)
                                               : print_format("%u times, such as on %s", count, runs->node);
    if (!count && runs->may_be_starting && change != ACTIVE_RUNS_EDITED)
        print_notice("a run of the removed job %s may have just started; `katydid cancel %s` stops it", name,
                     name);
    if (!count)
        return;
    if (change == ACTIVE_RUNS_EDITED)
        print_notice("%s has %u unfinished run%s, which may still use the previous version; `katydid cancel "
                     "%s` stops %s",
                     name, count, count == 1 ? "" : "s", name, them);
    else if (change == ACTIVE_RUNS_REMOVED)
        print_notice("%s is still running %s; `katydid cancel %s` stops %s", name, where.text, name, them);
    else
        print_notice("the removed job %s is still running %s, and the new job does not wait for %s; `katydid "
                     "cancel %s` stops %s",
                     name, where.text, them, name, them);
}
