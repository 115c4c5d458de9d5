#include "node/core/core.h"

#include "gossip/random.h"
#include "node/core/core_state.h"
#include "node/core/event.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/ingest_outcome.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/runner_feed.h"
#include "node/core/fleet/state/time_zones.h"
#include "node/core/fleet/transport/datagram_peers.h"
#include "node/core/fleet/transport/discovery.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/causes/job_completions.h"
#include "node/core/jobs/causes/member_events.h"
#include "node/core/jobs/causes/pinned_share.h"
#include "node/core/jobs/content/content_clients.h"
#include "node/core/jobs/content/data_problems.h"
#include "node/core/jobs/content/file_keeper.h"
#include "node/core/jobs/deliveries/inbox_arrivals.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/replication/replication.h"
#include "node/core/jobs/run/coalesce_results.h"
#include "node/core/jobs/run/ledger_flush.h"
#include "node/core/requests/clock/clock_jump.h"
#include "node/core/requests/ingest/job_compile.h"
#include "node/core/requests/ingest/keys_record.h"
#include "node/core/requests/join/join_server.h"
#include "node/core/requests/query/peer_query.h"
#include "node/core/routing/handlers/address_change.h"
#include "node/core/routing/handlers/housekeeping.h"
#include "node/core/routing/handlers/link_loss.h"
#include "node/core/routing/handlers/membership_change.h"
#include "node/core/routing/handlers/peer_input.h"
#include "node/core/routing/handlers/stall_detection.h"
#include "node/core/routing/handlers/stored_state.h"
#include "node/core/scheduling/rollouts/rollout_trial.h"
#include "node/core/scheduling/scheduler/files_wait.h"
#include "node/core/scheduling/scheduler/hand_back.h"
#include "node/core/scheduling/scheduler/launch_request.h"
#include "node/core/scheduling/scheduler/orphan_runs.h"
#include "node/core/scheduling/scheduler/run_events.h"
#include "node/core/scheduling/scheduler/vote_wait.h"
#include "node/core/scheduling/triggers/dependency_trigger.h"
#include "node/core/scheduling/triggers/stream_trigger.h"
#include "node/core/scheduling/triggers/triggers.h"
#include "proto/base/time_units.h"
#include "proto/base/timer_heap.h"
#include "proto/reason/reason.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

// Maximum runner messages buffered during startup: one RUNNING and one ENDED per run
enum { CORE_EARLY_MAX = 2 * LIMIT_OPEN_COUNT_MAX };

static void boot(struct core *core, const struct event_boot *boot)
{
    struct self *self = &core->self;
    self->id = node_id_of(&boot->node_key);
    self->signer =
        (struct envelope_signer){.fleet = boot->fleet, .key = boot->node_key, .secret = boot->node_secret};
    memcpy(self->datagram_secret, boot->datagram_secret, sizeof self->datagram_secret);
    verified_records_init(&self->verified, bytes_of(self->datagram_secret, sizeof self->datagram_secret));
    memcpy(self->instance, boot->instance, sizeof self->instance);
    self->fleet = boot->fleet;
    self->generation = self->announced = boot->generation;
    core->fleet.clone.active_ms = core->self.now_ms;
    self->booted_ms = core->self.now_ms;
    core->voter.recovery.started_ns = self->boottime_ns;
    self->address_count = MIN_OF(boot->address_count, (size_t)LIMIT_ADDRESS_COUNT_MAX);
    for (size_t i = 0; i < self->address_count; i++)
        self->addresses[i] = boot->addresses[i];
    self->capacity =
        (struct resources){self->resources, MIN_OF(boot->capacity.count, COUNT_OF(self->resources))};
    for (size_t i = 0; i < self->capacity.count; i++)
        self->resources[i] = boot->capacity.items[i];
    core->self.retention = boot->retention;
    dispatch_init(&core->schedule, boot->discipline);
    core->net.sockets.count = boot->stream_count_max;
    self->profile = boot->profile;
    self->confined = boot->confined;
    self->features = features_of_build();
    if (boot->only_user)
        features_limit_user(&self->features, boot->only_user);
    features_add_platform(&self->features, boot->platform);
    snprintf(self->confined_text, sizeof self->confined_text, "%s", boot->confined_text);
    snprintf(self->version, sizeof self->version, "%s", boot->version);
    random_init(&core->self.random, boot->seed);
    core->self.clock.built_ms = boot->built_ms;
    fleet_boot(core, boot);
    core->self.is_booted = true;
}

// Allows this node to start scheduling jobs, once the database is loaded and the runner has reported its
// running processes.
static void become_ready(struct core *core)
{
    if (core->self.is_ready || !core->self.is_loaded || !core->self.is_runner_ready)
        return;
    for (size_t i = 0; i < core->early_count; i++) {
        run_events_frame(&core->schedule, &core->early[i]);
        free((void *)(uintptr_t)core->early[i].data.data);
    }
    orphans_replay_output(&core->schedule);
    free(core->early);
    core->early = NULL;
    core->early_count = core->early_capacity = 0;
    core->self.is_ready = true;
    clock_begin(&core->ingest);
    contact_history_note_downtime(&core->fleet, core->self.clock.written_ms);
    core->self.clock.query_until_ms = core->self.now_ms + CLOCK_QUERY_MS;
    clock_evaluate(&core->ingest);
    housekeeping_plan_pruning(core);
    custom_events_start_pruning(&core->sources);
    zones_want_version(&core->self);
    triggers_ready(&core->schedule);
    member_events_ready(&core->sources);
    event_log_add(&core->self, NULL, NULL, REASON_LOG_AGENT_STARTED,
                  core->self.generation >> MEMBER_GENERATION_RANDOM_BITS);
    core->fleet.returned_ms = core->self.now_ms;
    fleet_renew(&core->fleet);
    fleet_dirty(&core->fleet);
}

static void buffer_frame(struct core *core, const struct frame *frame)
{
    if (core->early_count == CORE_EARLY_MAX)
        return;
    GROW(core->early, core->early_count + 1, core->early_capacity);
    core->early[core->early_count] = *frame;
    core->early[core->early_count++].data.data =
        frame->data.size ? base_copy(frame->data.data, frame->data.size) : NULL;
}

static void warn_if_rejected(struct core *core, const struct frame *frame)
{
    if (frame->ok)
        return;
    char id[2 * HASH_SIZE + 1];
    hex_encode(frame->record.b, HASH_SIZE, id);
    outbox_notice(&core->self.outbox, EFFECT_WARNING, "the runner rejected record %.12s: %s", id,
                  reason_text(frame->reason).text);
}

// Converts a timestamp from the runner to the time that the scheduler uses. The runner reads the system
// clock, whereas the scheduler adds a correction if that clock is wrong. The correction is added only if it
// brings the timestamp closer to now, because the timestamp may date from before the clock went wrong.
static int64_t corrected_ms(const struct core *core, int64_t reported_ms)
{
    const int64_t correction_ms = core->self.clock.correction_ms;
    // A clock that has just jumped is trusted until the peers reply, but they will accept only a small step.
    if (clock_is_trusted(&core->self) && llabs(correction_ms) <= CLOCK_FAR_MS)
        return reported_ms;
    int64_t corrected_ms = reported_ms + correction_ms;
    bool is_nearer = llabs(corrected_ms - core->self.wall_ms) < llabs(reported_ms - core->self.wall_ms);
    return reported_ms && is_nearer ? corrected_ms : reported_ms;
}

static void run_frame(struct core *core, const struct frame *frame)
{
    struct frame corrected = *frame;
    corrected.started_ms = corrected_ms(core, frame->started_ms);
    corrected.result.ended_ms = corrected_ms(core, frame->result.ended_ms);
    stall_detection_on_frame(core, frame);
    run_events_frame(&core->schedule, &corrected);
}

// Updates the number of runs that this node can execute at once. A node that can execute none cannot own
// jobs, so a change to or from zero is announced to the fleet.
static void slots_changed(struct core *core, uint16_t slots)
{
    bool has_changed = !core->self.slots != !slots;
    core->self.slots = slots;
    queue_set_processes(&core->jobs.queue, slots);
    if (!has_changed || !core->self.is_ready)
        return;
    event_log_add(&core->self, NULL, NULL, slots ? REASON_LOG_RUNNER_RECOVERED : REASON_LOG_RUNNER_FAILED);
    fleet_renew(&core->fleet);
    fleet_dirty(&core->fleet);
}

enum { HANDOVER_MS = 3000 }; // a shorter stop is often a restart, and not worth moving the jobs

// Records the outcomes that only this node knows, while its peers can still receive them.
static void prepare_stop(struct core *core)
{
    core->self.is_stopping = true;
    core->self.handover_ms = core->self.now_ms + HANDOVER_MS;
    for (size_t i = 0; core->self.drained && i < core->jobs.count; i++)
        schedule_expire(&core->schedule, core->jobs.items[i]);
    coalesce_write_all(&core->runs);
}

// Gives the jobs to other nodes while a long grace period holds up the stop.
static void hand_over_if_slow(struct core *core)
{
    struct self *self = &core->self;
    if (!self->is_stopping || self->is_handing_over || !self->is_ready || self->now_ms < self->handover_ms)
        return;
    self->is_handing_over = true;
    fleet_renew(&core->fleet);
    fleet_dirty(&core->fleet);
}

static void on_heartbeat(struct core *core, const struct frame *frame)
{
    // A heartbeat means that the runner has reported all running processes, because it sends those first
    core->self.is_runner_ready = true;
    if (frame->heartbeat.is_stopping && !core->self.is_stopping)
        prepare_stop(core);
    core->self.is_stopping = frame->heartbeat.is_stopping;
    reason_copy(core->self.policy_problem.packed, sizeof core->self.policy_problem.packed, frame->reason);
    hand_back_review(&core->schedule, frame->data);
    become_ready(core);
    hand_over_if_slow(core);
}

static void send_needed(struct core *core, const struct hash *record)
{
    run_events_send_successor(&core->schedule, record);
    if (!launch_send_upstream(&core->schedule, record))
        runner_feed_record(&core->self, record);
}

static void on_hello(struct core *core, const struct frame *frame)
{
    core->self.is_resumed |= frame->hello.is_resumed && !core->self.is_runner_ready;
    slots_changed(core, frame->hello.slots);
    memcpy(core->sources.check.boot, frame->hello.boot, sizeof core->sources.check.boot);
    run_events_resume(&core->schedule);
}

static void run_report(struct core *core, const struct frame *frame)
{
    switch (frame->kind) {
    case FRAME_FINALLY_FAILED:
    case FRAME_STARTED:
    case FRAME_DENIED:
    case FRAME_LISTS:
    case FRAME_CHECKED:
    case FRAME_ENDED:
    case FRAME_RUNNING:
        // A result must not overtake its lists.
        if (core->self.is_loaded &&
            !(core->early_count && core->early[core->early_count - 1].kind == FRAME_LISTS))
            run_frame(core, frame);
        else
            buffer_frame(core, frame);
        return;
    default: // FRAME_DRAINED is for the I/O layer, and the others are sent to the runner
        return;
    }
}

static void runner_frame(struct core *core, const struct frame *frame)
{
    switch (frame->kind) {
    case FRAME_HELLO:
        on_hello(core, frame);
        return;
    case FRAME_HEARTBEAT:
        on_heartbeat(core, frame);
        webhooks_on_heartbeat(&core->sources.webhooks, frame);
        return;
    case FRAME_ZONE:
        jobs_on_zone(&core->ingest, frame);
        return;
    case FRAME_RECORD_ACK:
        warn_if_rejected(core, frame);
        return;
    case FRAME_NEED:
        send_needed(core, &frame->record);
        return;
    case FRAME_FILE_CHANGED:
        triggers_on_file(&core->schedule, frame);
        return;
    case FRAME_DROPPED:
        triggers_on_dropped_files(&core->schedule, frame);
        return;
    case FRAME_WATCH:
        triggers_on_watch(&core->schedule, frame);
        return;
    case FRAME_FILES_READY:
        files_wait_on_ready(&core->schedule);
        return;
    case FRAME_STREAM:
        stream_trigger_on_report(&core->schedule, frame);
        return;
    case FRAME_LINE:
    case FRAME_LINE_PART:
        stream_trigger_on_line(&core->schedule, frame);
        return;
    case FRAME_PREFLIGHT:
        peer_query_preflight_done(&core->ingest, frame);
        return;
    case FRAME_WEBHOOK_SECRET:
        webhooks_on_secret(&core->sources, frame);
        return;
    case FRAME_PREPARE:
        trial_on_frame(&core->schedule, frame);
        return;
    case FRAME_SENSORS:
        keeper_on_sensors(&core->ledger.contents, &frame->record, frame->ok);
        return;
    case FRAME_PROBE:
        probe_on_frame(&core->schedule, frame);
        return;
    case FRAME_BALLOT:
        vote_wait_on_ballot(&core->schedule, frame);
        return;
    default:
        run_report(core, frame);
    }
}

static void storage_changed(struct core *core, enum event_storage storage)
{
    static const enum reason_code CODES[] = {REASON_LOG_DISK_RECOVERED, REASON_LOG_DISK_FULL,
                                             REASON_LOG_DISK_FAILED};
    if (core->self.storage == storage)
        return;
    core->self.storage = storage;
    event_log_announce(&core->self, storage == EVENT_STORAGE_OK ? EFFECT_INFO : EFFECT_ERROR, NULL, NULL,
                       reason_make(CODES[storage]).packed);
    takeover_settled(&core->takeovers);
    inbox_arrivals_on_stored(&core->sources.deliveries);
    if (storage == EVENT_STORAGE_FAILED)
        api_disk_failed(&core->api);
    fleet_renew(&core->fleet);
    fleet_dirty(&core->fleet);
}

// Notes the store's report, and logs a recent repair, and the first deletion for lack of space on each day.
static void store_space_changed(struct core *core, const struct event_store_space *space)
{
    struct self *self = &core->self;
    if (self->store_space.size_max_bytes &&
        space->dropped_ms / DAY_MS != self->store_space.dropped_ms / DAY_MS)
        event_log_announce(self, EFFECT_WARNING, NULL, NULL,
                           reason_make(REASON_LOG_STORE_AT_LIMIT, space->size_max_bytes / 1024).packed);
    if (space->repaired_ms != self->store_space.repaired_ms && self->wall_ms - space->repaired_ms < DAY_MS)
        event_log_announce(self, EFFECT_WARNING, NULL, NULL,
                           reason_make(REASON_LOG_STORAGE_REPAIRED, space->repaired_ms).packed);
    self->store_space = *space;
    pinned_share_on_store_space(&core->schedule.backlogs);
}

static void handle_stored(struct core *core, uint64_t ticket)
{
    core->self.settled_ticket = MAX_OF(core->self.settled_ticket, ticket);
    api_settled(&core->api);
    runs_settled(&core->runs);
    content_settled(&core->ledger.contents);
    content_clients_settled(&core->ledger.contents);
    replication_settled(&core->ledger);
    takeover_settled(&core->takeovers);
    inbox_arrivals_on_stored(&core->sources.deliveries);
    join_server_settled(&core->ingest);
    audit_queue_settled(&core->ingest.audit_queue);
}

static void finish_loading(struct core *core)
{
    stored_state_end(core);
    keys_record_update(&core->ingest);
    fleet_loaded(core);
    core->self.is_loaded = true;
    runner_feed_all(&core->self);
    become_ready(core);
}

static void end_read(struct core *core, uint64_t id, bool has_failed, bool has_more)
{
    const struct disk_read *read = has_failed ? disk_read_find(&core->self, id) : NULL;
    if (read && read->on_failure != DISK_READ_FORWARD)
        data_problems_note_unreadable(&core->ledger.contents);
    disk_read_on_done(&core->self, id, has_failed, has_more);
}

// Handles a row from the disk or the end of a query. Query id 0 is the initial load at startup.
static void read_result(struct core *core, const struct event *event)
{
    if (event->kind == EVENT_ROW && event->is.row.query)
        disk_read_on_row(&core->self, event->is.row.query, &event->is.row.row);
    else if (event->kind == EVENT_ROW)
        stored_state_load(core, &event->is.row.row);
    else if (event->is.rows_done.query)
        end_read(core, event->is.rows_done.query, event->is.rows_done.failed, event->is.rows_done.more);
    else
        finish_loading(core);
    if (event->kind == EVENT_ROWS_DONE && !event->is.rows_done.query && event->is.rows_done.more)
        data_problems_note_unreadable(&core->ledger.contents);
}

static void handle_output(struct core *core, const struct event *event)
{
    if (core->self.is_ready)
        run_events_output(&core->schedule, &event->is.output);
    else
        orphans_hold_output(&core->schedule.orphans, &event->is.output);
}

static void handle_opened(struct core *core, const struct event *event)
{
    if (core->self.is_loaded)
        peer_input_opened(core, event->is.stream.stream, &event->is.stream.peer, event->is.stream.accepted);
}

static void handle_stream(struct core *core, const struct event *event)
{
    if (event->kind == EVENT_STREAM_OPENED) {
        handle_opened(core, event);
    } else if (event->kind == EVENT_STREAM_BYTES) {
        peer_input_bytes(core, event->is.stream.stream, event->is.stream.data);
    } else if (event->kind == EVENT_STREAM_DRAINED) {
        links_drained(&core->net, event->is.stream.stream);
        peer_input_serve(core); // before a backlog of records fills the link again
        replication_drained(&core->ledger);
    } else {
        port_check_on_closed(&core->net, event->is.stream.stream, event->is.stream.end);
        links_closed(core, event->is.stream.stream);
    }
}

// Logs at most once a minute that a member of the agent's group has lost a connection.
static void note_dropped_guest(struct self *self, uint32_t user)
{
    if (!user || (self->dropped_guest_ms && self->now_ms < self->dropped_guest_ms + 60000))
        return;
    self->dropped_guest = user;
    self->dropped_guest_ms = self->now_ms;
    event_log_announce(self, EFFECT_WARNING, NULL, NULL,
                       reason_make(REASON_FINDING_GUEST_DROPPED, user).packed);
}

static void handle_closed(struct core *core, const struct event *event)
{
    note_dropped_guest(&core->self, event->is.control.dropped_guest);
    answer_drop_client(&core->answers, event->is.control.client);
    content_clients_on_closed(&core->ledger.contents, event->is.control.client);
}

static void handle_event(struct core *core, const struct event *event)
{
    switch (event->kind) {
    case EVENT_BOOT:
        boot(core, &event->is.boot);
        return;
    case EVENT_ROW:
    case EVENT_ROWS_DONE:
        read_result(core, event);
        return;
    case EVENT_DEADLINE:
        return; // nothing to do here, because timers are checked after every event
    case EVENT_STORED:
        handle_stored(core, event->is.stored.ticket);
        return;
    case EVENT_STORE_SPACE:
        store_space_changed(core, &event->is.store_space);
        return;
    case EVENT_STORAGE:
        storage_changed(core, event->is.storage);
        return;
    case EVENT_CLOCK:
        clock_kernel(&core->ingest, &event->is.clock);
        return;
    case EVENT_FRAME:
        runner_frame(core, &event->is.frame);
        return;
    case EVENT_OUTPUT:
        handle_output(core, event);
        return;
    case EVENT_CONTROL:
        api_request(&core->api, event->is.control.client, &event->is.control.request);
        return;
    case EVENT_WEBHOOK:
        api_webhook(&core->api, event->is.webhook);
        return;
    case EVENT_CONTROL_DRAINED:
        api_drained(&core->api, event->is.control.client);
        return;
    case EVENT_CONTROL_CLOSED:
        handle_closed(core, event);
        return;
    case EVENT_DATAGRAM:
        if (core->self.is_loaded)
            peer_input_datagram(core, &event->is.datagram.from, event->is.datagram.data);
        return;
    case EVENT_ADDRESSES:
        discovery_moved(core, event->is.addresses.items, event->is.addresses.count);
        return;
    case EVENT_SEEDS:
        fleet_add_seeds(&core->fleet, event->is.addresses.items, event->is.addresses.count);
        return;
    case EVENT_LISTENERS:
        reason_copy(core->self.listeners.packed, sizeof core->self.listeners.packed, event->is.listeners);
        return;
    case EVENT_UNSENT:
        fleet_send_failed(&core->fleet, &event->is.unsent);
        return;
    case EVENT_STREAM_OPENED:
    case EVENT_STREAM_BYTES:
    case EVENT_STREAM_DRAINED:
    case EVENT_STREAM_CLOSED:
        handle_stream(core, event);
        return;
    case EVENT_STOPPING:
        contact_history_on_stop(&core->fleet);
        prepare_stop(core);
        return;
    }
}

enum {
    // If this process was frozen for longer than this, it must reacquire ownership of its jobs
    CORE_GAP_MS = 1500,
    // If this process was frozen for longer than this, peers consider it dead and its sessions are stale
    CORE_SUSPEND_MS = 10000,
};

static void handle_resume(struct core *core, uint64_t gap_ms)
{
    outbox_notice(&core->self.outbox, EFFECT_WARNING, "this node was stopped or asleep for %llu ms",
                  (unsigned long long)gap_ms);
    event_log_add(&core->self, NULL, NULL, REASON_LOG_SLEPT, gap_ms);
    takeover_drop_all(&core->takeovers);
    groups_forget(&core->groups);
    if (gap_ms > CORE_SUSPEND_MS)
        peers_renew(&core->net);
    core->fleet.returned_ms = core->self.now_ms;
    run_events_resume(&core->schedule);
    fleet_dirty(&core->fleet);
}

static void tick(struct core *core)
{
    fleet_pump(core);
    if (!core->self.is_ready)
        return;
    // Check that the clock can be trusted before scheduling any jobs
    if (core->self.now_ms >= core->housekeeping_ms)
        clock_check(&core->ingest, fleet_scan_is_due(&core->fleet, &core->clock_check_ms));
    clock_tick(&core->ingest);
    clock_handle_jump(&core->ingest);
    if (core->self.clock.must_restart)
        return;
    if (!core->self.effort.is_brief)
        core->has_jobs_due = schedule_run_due(&core->schedule);
    voter_tick(&core->voter);
    vote_wait_take_own(&core->schedule);
    webhooks_refresh(&core->sources);
    triggers_tick(&core->schedule);
    dependency_trigger_tick(&core->schedule);
    housekeeping_tick(core);
    permits_sweep(
        &core->groups.permits); // before the timers, so that the next run gets its permit in this step
    if (!core->self.effort.is_brief)
        core->has_jobs_due |= timer_queue_run(&core->self.timers, core->self.now_ms);
    dispatch_run(&core->schedule);
}

// Returns true if work was left over from earlier steps. The backlog is processed on timer events only (1-2
// per loop iteration); doing it on each I/O event would delay probe replies by seconds.
static bool has_leftover_work(const struct core *core)
{
    return core->has_jobs_due || core->jobs.deferred_count || owner_has_work(&core->jobs) ||
           core->round.is_open || core->self.table.pruning || core->sources.completions.next_woken[0];
}

static void do_pending_work(struct core *core, const struct event *event)
{
    QUARANTINE_TEST_POINT(&core->self.quarantine, core->self.is_loaded ? "step" : "load");
    ingest_retry_in_turn(&core->ingest);
    if (!core->self.effort.is_brief)
        jobs_compile_deferred(&core->ingest);
    housekeeping_on_event(core, event);
    peer_input_serve(core);
    tick(core);
    ledger_flush_step(&core->runs);
    remote_dispatch_send(&core->schedule);
    fleet_pump(core);
    takeover_flush(&core->takeovers);
    permits_sweep(&core->groups.permits);
    (void)timer_queue_run(&core->net.timers, core->self.now_ms);
}

void core_step(struct core *core, const struct event *event)
{
    assert(core->self.is_booted || event->kind == EVENT_BOOT);
    if (core->self.clock.is_restarting)
        return;
    core->self.effort = (struct effort){.is_brief = event->kind != EVENT_DEADLINE && has_leftover_work(core)};
    core->self.now_ms = event->now_ms;
    core->self.boottime_ns = event->boottime_ns;
    time_share_settle(&core->self, event->busy_us);
    clock_advance(&core->ingest, event->wall_ms);
    if (core->self.is_booted)
        fleet_advance(core, event->gap_ms);
    stall_detection_on_gap(core, event->gap_ms);
    if (core->self.is_ready && event->gap_ms > CORE_GAP_MS)
        handle_resume(core, event->gap_ms);
    links_sweep(&core->net.links);
    handle_event(core, event);
    if (event->kind != EVENT_ROW) // the end of its query follows
        do_pending_work(core, event);
    clock_end(&core->ingest);
    table_job_cache_trim(core->self.table.decoded);
}

bool core_next_effect(struct core *core, struct effect *ret_effect)
{
    return outbox_next(&core->self.outbox, ret_effect);
}

bool core_is_idle(const struct core *core)
{
    return core->is_idle;
}

void core_deadline(const struct core *core, uint64_t *ret_now_ms, int64_t *ret_wall_ms)
{
    struct heap_entry first;
    *ret_now_ms = UINT64_MAX;
    *ret_wall_ms = INT64_MAX;
    if (core->self.clock.is_restarting)
        return;
    *ret_now_ms = MIN_OF(fleet_deadline_ms(core), timer_queue_deadline_ms(&core->net.timers));
    if (!core->self.is_ready) // the remaining timers do not run until startup is complete
        return;
    if (has_leftover_work(core) || completions_has_pending(&core->sources) ||
        core->sources.check.has_member_change)
        *ret_now_ms = MIN_OF(*ret_now_ms, core->self.now_ms);
    *ret_now_ms = MIN_OF(*ret_now_ms, housekeeping_deadline_ms(core));
    if (!runs_await_disk(&core->runs)) // otherwise the queue moves on with the next event from the disk
        *ret_now_ms = MIN_OF(*ret_now_ms, MAX_OF(core->jobs.queue.next_move_ms, core->self.now_ms));
    *ret_now_ms = MIN_OF(*ret_now_ms, MAX_OF(timer_queue_deadline_ms(&core->self.timers), core->self.now_ms));
    if (heap_first(&core->jobs.due, &first))
        *ret_wall_ms = first.due_ms - core->self.clock.correction_ms;
}

const struct webhooks *core_webhooks(const struct core *core)
{
    return &core->sources.webhooks;
}

const struct authority_log *core_authority(const struct core *core)
{
    return &core->self.authority;
}

struct quarantine *core_quarantine(struct core *core)
{
    return &core->self.quarantine;
}
