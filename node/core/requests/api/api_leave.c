#include "node/core/requests/api/api.h"

#include "crdt/directory_node.h"
#include "crdt/node_directory.h"
#include "gossip/gossip.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/content/file_handover.h"
#include "node/core/jobs/deliveries/inbox_sync.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/replication/anti_entropy.h"
#include "node/core/jobs/replication/ledger.h"
#include "node/core/jobs/replication/replication.h"
#include "node/core/jobs/run/coalesce_results.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/scheduling/scheduler/removed_tasks.h"
#include "node/core/scheduling/triggers/inbox_upkeep.h"
#include "proto/record/transient_job.h"

enum {
    ANSWER_DRAIN_POLL_MS = 100,
    STARTUP_MS = 2000,      // time after startup until peers can verify this node's messages
    FIND_PEER_MS = 5000,    // maximum wait to reach a peer and share the latest changes
    REPLICATE_MS = 15000,   // maximum wait for this node's history to be replicated
    ANSWER_LEAVE_MS = 1500, // time allowed for gossip to spread the departure
};

static void set_drained(struct api *api, bool drained)
{
    const uint8_t one = 1;
    outbox_write_meta(&api->self->outbox, "drained", bytes_of(&one, drained ? 1 : 0));
    api->self->is_drain_ordered = drained;
    api->self->drained = drained || api->self->aside.packed[0];
    event_log_add(api->self, NULL, NULL, drained ? REASON_LOG_DRAINED : REASON_LOG_UNDRAINED);
    fleet_renew(api->fleet);
    fleet_dirty(api->fleet);
}

void api_drain_follow_directory(struct api *api)
{
    const struct directory_node *node = directory_find(&api->self->directory, &api->self->id);
    const uint64_t request = node ? node->serial >> NODE_RECORD_DRAIN_SHIFT : 0;
    if (!node || request == api->self->drain_request)
        return;
    set_drained(api, request % 2);
    api->self->drain_request = request;
    outbox_write_number(&api->self->outbox, API_DRAIN_META, request);
}

// Returns true if this node, which is being drained, still owns a job that another node will take over.
static bool may_move(struct api *api)
{
    JOBS_FOR_EACH (i, api->jobs) {
        const struct job *job = api->jobs->items[i];
        if (job->row && job->ownership.role == OWNER_STATE_OWNER && !job->spec.is_per_node &&
            owner_is_another(api->jobs, job))
            return true;
    }
    return false;
}

// Returns true if a run is in progress, other than those that wait for the drain themselves.
static bool has_other_runs(const struct api *api)
{
    for (size_t i = 0; i < api->runs->count; i++) {
        bool is_draining = false;
        for (size_t k = 0; k < api->answers->count; k++)
            is_draining |= api->answers->items[k]->stage == ANSWER_DRAINING &&
                           run_id_equal(&api->answers->items[k]->run, &api->runs->items[i]->id);
        if (!is_draining)
            return true;
    }
    return false;
}

void api_drain(struct api *api, uint64_t client, const struct control_request *request)
{
    set_drained(api, !request->undo);
    const char *aside = api->self->aside.packed;
    if (request->undo && aside[0] && reason_code(aside) != REASON_ASIDE_BY_OWNER) {
        answer_last(api->answers, client, 0, "%s",
                    "accepts work again once the conditions of `agent --when` hold");
        return;
    }
    if (request->undo || request->now) {
        answer_last(api->answers, client, 0, "%s",
                    request->undo ? "no longer drained; accepts work again"
                                  : "drained; runs in progress will continue");
        return;
    }
    struct answer *answer = answer_new(api->answers, client, request);
    answer->stage = ANSWER_DRAINING;
    answer->has_run = hex_decode(request->run, answer->run.b, sizeof answer->run.b); // the run that asks
    answer_continue_at(api->answers, answer, api->self->now_ms);
}

// Returns true if the fleet has other nodes. This checks the list of admitted nodes rather than gossip,
// because a node that just joined may not have heard from any peer yet.
static bool has_others(const struct api *api)
{
    for (const struct directory_node *node = NULL; (node = directory_next(&api->self->directory, node));)
        if (!node_id_equal(&node->id, &api->self->id) && fleet_state_of(api->fleet, &node->id) != FLEET_LEFT)
            return true;
    return false;
}

void api_drain_more(struct api *api, struct answer *answer)
{
    size_t kept = 0;
    if (!api->self->drained) {
        answer_close(api->answers, answer, 1, "the drain was cancelled by another command");
        return;
    }
    coalesce_write_all(api->runs);
    char job[NAME_JOB_SIZE]; // a drained node is usually switched off next
    const enum handover_state state = has_other_runs(api) || api->runs->finished_count || may_move(api)
                                          ? HANDOVER_BUSY
                                      : !has_others(api) ? HANDOVER_DONE
                                                         : handover_poll(&api->ledger->contents, job);
    if (state == HANDOVER_BUSY) {
        answer_continue_at(api->answers, answer, api->self->now_ms + ANSWER_DRAIN_POLL_MS);
        return;
    }
    JOBS_FOR_EACH (i, api->jobs)
        kept += api->jobs->items[i]->ownership.role == OWNER_STATE_OWNER &&
                !transient_is_job(api->jobs->items[i]->name);
    if (state == HANDOVER_FAILED)
        answer_close(api->answers, answer, 5,
                     "drained, but this node may have the only copy of files of job %s; see `katydid status`",
                     name_short_job(job));
    else if (kept)
        answer_close(api->answers, answer, 0,
                     "drained; %zu job%s here because no other node is eligible to run %s", kept,
                     kept == 1 ? " stays" : "s stay", kept == 1 ? "it" : "them");
    else
        answer_close(api->answers, answer, 0, "drained; this node owns no jobs and has no runs in progress");
}

void api_leave(struct api *api, uint64_t client, const struct control_request *request)
{
    struct answer *answer = answer_new(api->answers, client, request);
    answer->stage = ANSWER_FINDING_PEER;
    answer->deadline_ms = api->self->now_ms + FIND_PEER_MS;
    answer_continue_at(api->answers, answer, api->self->now_ms);
    gossip_share(api->fleet->gossip);
}

static bool runs_service(const struct api *api)
{
    for (size_t i = 0; i < api->runs->count; i++)
        if (api->runs->items[i]->is_service)
            return true;
    return false;
}

// Waits until this node has reached a peer and shared its recent changes. Leaving earlier would lose those
// changes, and no peer would learn of the departure.
void api_leave_find_peer(struct api *api, struct answer *answer)
{
    bool is_new = api->self->now_ms - api->self->booted_ms < STARTUP_MS || fleet_is_alone(api->fleet);
    bool is_early = is_new || !gossip_is_shared(api->fleet->gossip);
    answer_continue_at(api->answers, answer, api->self->now_ms + ANSWER_DRAIN_POLL_MS);
    if (has_others(api) && is_early && api->self->now_ms < answer->deadline_ms)
        return;
    if (runs_service(
            api)) { // it must end first, or the fleet would start a second copy during its grace period
        if (!api->self->is_drain_ordered)
            set_drained(api, true);
        return;
    }
    answer->stage = ANSWER_REPLICATING;
    answer->deadline_ms = api->self->now_ms + REPLICATE_MS;
    api_leave_replicate(api, answer);
}

// Returns true if no files would leave with this node, or if the request is `local`. Copying them takes as
// long as it makes progress. After a failure, the answer is closed.
static bool has_handed_files_over(struct api *api, struct answer *answer)
{
    char job[NAME_JOB_SIZE];
    if (answer->local || !has_others(api) || fleet_is_out(api->fleet))
        return true;
    const enum handover_state state = handover_poll(&api->ledger->contents, job);
    if (state == HANDOVER_FAILED)
        answer_close(api->answers, answer, 1,
                     "this node may have the only copy of files of job %s, and no replica has taken them; "
                     "see `katydid status`, or give them up with `katydid leave --force`",
                     name_short_job(job));
    else if (state == HANDOVER_BUSY && api->self->now_ms >= answer->deadline_ms) // keeps the client waiting
        answer_reply(api->answers, answer->client,
                     &(struct control_reply){.kind = CONTROL_REPLY_LOG, .text = "", .is.log.stream = 1});
    return state == HANDOVER_DONE;
}

// Waits until other nodes have copies of this node's run history, then leaves the fleet. This node may hold
// the only record of runs that it made while disconnected.
void api_leave_replicate(struct api *api, struct answer *answer)
{
    bool is_done = anti_entropy_is_synced(api->ledger) &&
                   inbox_sync_is_complete(&api->ingest->sources->deliveries) &&
                   !replication_is_pending(api->ledger) && !api->ingest->audit_queue.count;
    answer_continue_at(api->answers, answer, api->self->now_ms + ANSWER_DRAIN_POLL_MS);
    if (!fleet_is_alone(api->fleet) && !is_done && api->self->now_ms < answer->deadline_ms)
        return;
    coalesce_write_all(api->runs);
    if (api->ingest->audit_queue.count && !answer->local && !fleet_is_out(api->fleet)) {
        answer_close(api->answers, answer, 1,
                     "operators have given this worker commands that no peer has confirmed for its history; "
                     "bring a peer online and see `katydid status` there, or give those entries up with "
                     "`katydid leave --force`");
        return;
    }
    if (!has_handed_files_over(api, answer))
        return;
    answer->is_unsynced = !is_done && has_others(api) && !fleet_is_out(api->fleet);
    removed_tasks_close_all(api->ingest->schedule);
    coalesce_write_all(api->runs); // their records
    // Those must be confirmed too: a record that is on its way when the departure is announced can be lost.
    if (is_done && api->ledger->writer.skip_count && api->self->now_ms < answer->deadline_ms)
        return;
    fleet_leave(api->fleet);
    answer->stage = ANSWER_LEAVING;
    answer_continue_at(api->answers, answer, api->self->now_ms + ANSWER_LEAVE_MS);
}

void api_leave_more(struct api *api, struct answer *answer)
{
    // Warn the user if this node leaves with data that its peers may not have received. There is no warning
    // if this node is a clone or was expelled, because it no longer takes part in the fleet. The command
    // keeps the directory after any text. The status stays 0, or a command of 1.0 would cancel the departure.
    bool is_lost = !fleet_is_out(api->fleet) && has_others(api) &&
                   (!gossip_is_shared(api->fleet->gossip) || replication_is_pending(api->ledger));
    const char *unfinished = inbox_upkeep_find_lines(&api->ingest->sources->deliveries);
    if (is_lost)
        answer_close(api->answers, answer, 0,
                     "the latest changes and this node's departure may not have reached any peer; if other "
                     "nodes still list it, run `katydid expel %s` there",
                     fleet_node_name(api->fleet, &api->self->id));
    else if (answer->is_unsynced)
        answer_close(api->answers, answer, 0,
                     "the other nodes have not confirmed their copies of this node's run history and webhook "
                     "requests, so some may be lost; check `katydid runs` on a peer");
    else if (unfinished)
        answer_close(api->answers, answer, 0,
                     "lines of the stream of %s were still waiting on this node, and no other node runs them",
                     name_short_job(unfinished));
    else
        answer_close(api->answers, answer, 0, "%s", "");
    outbox_exit(&api->self->outbox);
}
