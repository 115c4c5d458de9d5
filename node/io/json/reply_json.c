#include "node/io/json/reply_json.h"

#include "node/io/json/job_json.h"

// JSON names of enum values. Each list below must be in the order of its enum.
const char *const reply_json_member_states[] = {"alive", "suspect", "dead", "left", "unconfirmed"};
const char *const reply_json_member_roles[] = {"peer", "worker"};
const char *const reply_json_voter_states[] = {"ready",           "recovering",   "pending",
                                               "clock_untrusted", "cannot_store", "offline",
                                               "worker",          "left",         "expelled"};
static const char *const PROFILES[PROFILE_COUNT] = {"lan", "wan", "metered"};
static const char *const PATHS[] = {"unknown", "direct", "outbound_only", "relayed", "unreachable"};
static const char *const CONFINEMENTS[] = {"no", "partly", "full"};
static const char *const STORAGE_STATES[] = {"ok", "full", "failed"};
static const char *const MATTERS[] = {"fleet", "node", "clone", "job", "channel", "operator", "more"};
static const char *const STREAMS[] = {"note", "stdout", "stderr"};
static const char *const LOG_KINDS[] = {"other", "takeover", "started", "lost", "left", "back"};
static const char *const QUEUE_STATES[] = {"waiting", "running", "frozen"};
static const char *const LENGTH_SOURCES[] = {"unknown", "stated", "learnt"};
static const char *const PUT_OUTCOMES[] = {"added", "known", "refused"};

// ---- nodes ----

static void describe_finding(struct object out, const void *item)
{
    const struct control_problem *finding = item;
    object_enum(out, "topic", OBJECT_WORDS(MATTERS), finding->topic);
    object_job(out, "subject", finding->subject);
    object_reason(out, "text", finding->text);
}

static void describe_voter(struct object out, const void *item)
{
    const struct control_voter *voter = item;
    object_id(out, "id", &voter->node, sizeof voter->node);
    object_text(out, "name", voter->name);
    object_enum(out, "state", OBJECT_WORDS(reply_json_voter_states), voter->state);
    object_bool(out, "available", voter->state < CONTROL_VOTER_PENDING);
    object_texts(out, "waiting_for", voter->awaited, voter->awaited_count);
}

static void describe_voters(struct object out, const void *item)
{
    const struct control_voters *voters = item;
    object_list(out, "items", OBJECT_ARRAY(voters->items, voters->count), describe_voter);
    object_count(out, "needed", voters->needed);
    object_count(out, "available", voters->available);
    object_bool(out, "pending", voters->is_pending);
}

static void describe_status(struct object out, const void *item)
{
    const struct control_status *status = item;
    object_text(out, "node", status->node_name);
    object_id(out, "id", &status->node, sizeof status->node);
    object_id(out, "fleet", &status->fleet, sizeof status->fleet);
    object_text(out, "fleet_name", status->fleet_name);
    object_text(out, "version", status->version);
    object_texts(out, "listen", status->listen, status->listen_count);
    const struct object members = object_child_if(out, "members", true);
    object_count(members, "alive", status->members_alive);
    object_count(members, "suspect", status->members_suspect);
    object_count(members, "dead", status->members_dead);
    object_count(out, "jobs", status->jobs);
    object_count(out, "paused", status->jobs_paused);
    object_count(out, "owned", status->jobs_owned);
    object_count(out, "running", status->running);
    object_count(out, "queued", status->queued);
    object_bool(out, "accepts_work", status->accepts_work);
    object_bool(out, "drained", status->drained);
    object_texts(out, "drained_nodes", status->drained_nodes, status->drained_count);
    object_bool(out, "isolated", status->isolated);
    object_bool(out, "is_clone", status->is_clone);
    object_bool(out, "clock_trusted", status->clock_trusted);
    object_reason(out, "clock_reason", status->clock_reason);
    object_count_if(out, "clock_error_ms", status->clock_error_ms, status->clock_error_ms);
    object_count(out, "clock_peers", status->clock_peers);
    object_integer_if(out, "clock_offset_ms", status->clock_peers, status->clock_offset_ms);
    object_time(out, "time", status->wall_ms);
    object_enum(out, "confined", OBJECT_WORDS(CONFINEMENTS), status->confined);
    object_text(out, "confinement_missing", status->confinement_missing);
    object_enum(out, "storage", OBJECT_WORDS(STORAGE_STATES), status->storage);
    object_count(out, "storage_max_bytes", status->storage_max_bytes);
    object_time(out, "history_dropped", status->history_dropped_ms);
    object_bool(out, "changes_dropped", status->has_audit_gaps);
    object_time(out, "storage_repaired", status->storage_repaired_ms);
    object_time(out, "storage_lost", status->storage_lost_ms);
    object_bool(out, "storage_unprotected", status->is_storage_unprotected);
    object_count_if(out, "keep_for_ms", status->keep_ms > 0, status->keep_ms);
    object_count_if(out, "keep_runs", status->keep_runs > 0, status->keep_runs);
    object_count(out, "generation", status->generation);
    object_count(out, "up_ms", status->up_ms);
    object_count(out, "authority_number", status->authority_number);
    object_id(out, "authority_head", &status->authority_head, sizeof status->authority_head);
    object_id(out, "table_digest", &status->table_digest, sizeof status->table_digest);
    object_count(out, "records", status->records);
    object_count(out, "repair_bytes", status->repair_bytes);
    object_count(out, "rejected", status->rejected);
    describe_voters(object_child_if(out, "voters", true), &status->voters);
    object_reasons(out, "problems", status->problems, status->problem_count);
    object_list(out, "findings", OBJECT_ARRAY(status->findings, status->finding_count), describe_finding);
}

static void describe_member(struct object out, const void *item)
{
    const struct control_member *member = item;
    object_id(out, "id", &member->node, sizeof member->node);
    object_text(out, "name", member->name);
    object_enum(out, "role", OBJECT_WORDS(reply_json_member_roles), member->is_worker);
    object_enum(out, "state", OBJECT_WORDS(reply_json_member_states), member->state);
    object_text_or_null(out, "address", member->address);
    object_enum(out, "path", OBJECT_WORDS(PATHS), member->path);
    object_text_or_null(out, "via", member->via);
    object_enum(out, "profile", OBJECT_WORDS(PROFILES), member->profile);
    object_integer_if(out, "idle_bytes_per_day", member->self, (int64_t)member->idle_bytes_per_day);
    object_labels(out, "labels", &member->labels);
    object_resources(out, "capacity", &member->capacity);
    object_bool(out, "self", member->self);
    object_integer_if(out, "clock_offset_ms", member->clock_known, member->clock_offset_ms);
    object_bool(out, "clock_trusted", member->clock_trusted);
    object_bool(out, "accepts_work", member->accepts_work);
    object_bool(out, "isolated", member->isolated);
    object_enum(out, "confined", OBJECT_WORDS(CONFINEMENTS), member->confined);
    object_text(out, "version", member->version);
    object_count(out, "generation", member->generation);
    object_count(out, "silent_ms", member->silent_ms);
    object_text_or_null(out, "clone_address", member->clone_address);
    object_bool(out, "tcp_only", member->is_tcp_only);
    object_bool(out, "missing_time_zones", member->lacks_zones);
}

// ---- runs ----

static void describe_trigger(struct object out, bool is_due, uint16_t index, const char *text)
{
    const struct object trigger = object_child_if(out, "trigger", is_due && index != UINT16_MAX);
    object_count(trigger, "index", index);
    object_text_or_null(trigger, "text", text);
}

// Writes the difference between an actual and a predicted time. Uses unsigned arithmetic to avoid overflow,
// because the decoder does not bound these times.
static void describe_error(struct object out, const char *key, int64_t at_ms, int64_t predicted_ms)
{
    object_integer_if(out, key, at_ms && predicted_ms, (int64_t)((uint64_t)at_ms - (uint64_t)predicted_ms));
}

static void describe_usage(struct object out, const struct control_run *run)
{
    const struct ledger_usage *usage = &run->usage;
    object_integer_if(out, "took_ms", control_run_took_ms(run) >= 0, control_run_took_ms(run));
    object_count(out, "waited_ms", usage->waited_ms);
    object_count(out, "frozen_ms", usage->frozen_ms);
    object_count(out, "cpu_ms", usage->cpu_ms);
    object_count(out, "memory_bytes", usage->memory_bytes);
    object_count(out, "written_bytes", usage->written_bytes);
    object_time(out, "predicted_start", usage->predicted_start_ms);
    object_time(out, "predicted_end", usage->predicted_end_ms);
    describe_error(out, "start_error_ms", run->started_ms, usage->predicted_start_ms);
    describe_error(out, "end_error_ms", run->ended_ms, usage->predicted_end_ms);
}

static void describe_run(struct object out, const void *item)
{
    const struct control_run *run = item;
    object_id(out, "run", run->has_run ? &run->run : NULL, sizeof run->run);
    object_job(out, "job", run->job);
    object_time(out, "due", run->due_ms);
    object_time(out, "triggered", run->triggered_ms);
    if (object_has(out, run->count > 1)) {
        object_time(out, "last_due", run->last_due_ms);
        object_count(out, "count", run->count);
        object_count(out, "step_ms", run->step_ms);
    }
    object_count(out, "jitter_ms", run->jitter_ms);
    object_count(out, "attempt", run->attempt);
    object_text_or_null(out, "owner", run->owner);
    object_text_or_null(out, "node", run->node);
    object_outcome(out, "outcome", run->status);
    object_bool(out, "retrying", run->is_retrying);
    object_reason(out, "reason", run->reason);
    object_time(out, "claimed", run->claimed_ms);
    object_time(out, "started", run->started_ms);
    object_time(out, "ended", run->ended_ms);
    object_integer_if(out, "exit_code", run->ended_ms && run->exit_code >= 0, run->exit_code);
    object_integer_if(out, "signal", run->signal, run->signal);
    object_count(out, "copies", run->copies);
    object_count(out, "output_bytes", run->output_bytes);
    object_count(out, "files_bytes", run->files.size_bytes);
    describe_trigger(out, true, run->trigger, run->trigger_text);
    object_bool(out, "manual", run->trigger == UINT16_MAX);
    object_bool(out, "manual_retry", control_run_is_retry(run));
    object_id(out, "cause", hash_is_zero(&run->cause) ? NULL : &run->cause, sizeof run->cause);
    object_id(out, "duplicate_of", run->is_duplicate ? &run->duplicate_of : NULL, sizeof run->duplicate_of);
    object_count(out, "duplicate_count", run->duplicate_count);
    describe_usage(out, run);
    object_text_or_null(out, "task", run->task_text);
    object_count_if(out, "shard", run->task_number, run->task_number - 1);
    // Write `is_task` and `task_count` explicitly, because clients cannot derive them from the run's `tasks`
    // array of tasks: event streams send tasks separately, and the `failed` filter omits some.
    object_bool(out, "is_task", run->is_task);
    object_count(out, "task_count", run->task_count);
    object_count(out, "tasks_ok", run->ok_count);
    object_count(out, "tasks_failed", run->failed_count);
    object_count(out, "tasks_offline", run->offline_count);
    object_placeholder(out, "tasks", "run");
}

static void describe_log(struct object out, const void *item)
{
    const struct control_log *log = item;
    object_id(out, "run", &log->run, sizeof log->run);
    object_count(out, "offset", log->offset);
    object_enum(out, "stream", OBJECT_WORDS(STREAMS), log->stream);
    object_time(out, "at", log->at_ms);
    object_bool(out, "gap", log->is_gap);
    object_bytes(out, "data", log->data);
    if (object_is_requested(out, "data_base64"))
        object_base64(out, "data_base64", log->data);
}

static void describe_log_entry(struct object out, const void *item)
{
    const struct control_log_entry *entry = item;
    object_time(out, "at", entry->at_ms);
    object_text(out, "node", entry->node);
    object_reason(out, "what", entry->what);
    object_bool(out, "is_internal", entry->is_internal);
    object_job(out, "job", entry->job);
    object_enum(out, "kind", OBJECT_WORDS(LOG_KINDS), entry->kind);
    object_text_or_null(out, "about", entry->about);
}

static void describe_why(struct object out, const void *item)
{
    const struct control_why *why = item;
    object_job(out, "job", why->job);
    object_time(out, "due", why->due_ms);
    object_time(out, "triggered", why->triggered_ms);
    object_bool(out, "is_due", why->is_due);
    object_time(out, "before", why->before_ms);
    object_time(out, "after", why->after_ms);
    object_outcome(out, "outcome", why->is_due ? why->status : LEDGER_OPEN);
    object_bool(out, "retrying", why->is_retrying);
    object_bool(out, "manual_retry", why->is_manual_retry);
    object_reason(out, "reason", why->reason);
    object_text_or_null(out, "owner", why->owner);
    object_text_or_null(out, "node", why->node);
    object_id(out, "run", why->has_run ? &why->run : NULL, sizeof why->run);
    describe_trigger(out, why->is_due, why->trigger, why->trigger_text);
    object_texts(out, "voters", why->voters, why->voter_count);
    object_count_if(out, "fence", why->fence > 0, why->fence);
    object_placeholder(out, "tasks", "run");
    object_placeholder(out, "event_log", "event_log");
}

// ---- ownership and queues ----

static void describe_owner(struct object out, const void *item)
{
    const struct control_owner *owner = item;
    object_job(out, "job", owner->job);
    object_text_or_null(out, "owner", owner->owner);
    object_texts(out, "replicas", owner->replicas, owner->replica_count);
    object_bool(out, "per_node", owner->is_per_node);
}

static void describe_tally(struct object out, const void *item)
{
    const struct control_tally *tally = item;
    object_count(out, "job_count", tally->job_count);
    object_count(out, "match_count", tally->match_count);
    object_count(out, "orphan_count", tally->orphan_count);
}

static void describe_queue(struct object out, const void *item)
{
    const struct control_queue *queue = item;
    object_text(out, "node", queue->node);
    object_text(out, "discipline", queue->discipline);
    object_bool(out, "is_own", queue->is_own);
    object_resources(out, "capacity", &queue->capacity);
    object_resources(out, "used", &queue->used);
    object_count(out, "running", queue->running);
    object_count(out, "frozen", queue->frozen);
    object_count(out, "waiting", queue->waiting);
    object_count(out, "jobs_owned", queue->jobs_owned);
    object_bool(out, "offline", queue->is_offline);
    object_placeholder(out, "runs", "queue_entry");
    // `more` counts the runs that `runs` does not list. reply_json_nest() decrements it for each run added.
    object_count(out, "more", (uint64_t)queue->running + queue->frozen + queue->waiting);
}

static void describe_queue_entry(struct object out, const void *item)
{
    const struct control_queue_entry *run = item;
    bool is_behind = run->behind && run->behind[0], has_group = run->group[0];
    object_id(out, "run", &run->run, sizeof run->run);
    object_job(out, "job", run->job);
    object_text(out, "node", run->node);
    object_enum(out, "state", OBJECT_WORDS(QUEUE_STATES), run->state);
    object_count(out, "priority", run->priority);
    object_time(out, "due", run->due_ms);
    object_count(out, "waited_ms", run->waited_ms);
    object_count(out, "ran_ms", run->ran_ms);
    object_count(out, "frozen_ms", run->frozen_ms);
    object_count_if(out, "length_ms", run->length_from != CONTROL_LENGTH_UNKNOWN, run->length_ms);
    object_count_if(out, "spread_ms", run->length_from == CONTROL_LENGTH_LEARNT, run->spread_ms);
    object_enum(out, "length_from", OBJECT_WORDS(LENGTH_SOURCES), run->length_from);
    object_time(out, "start", run->start_ms);
    object_time(out, "end", run->end_ms);
    object_bool(out, "is_guess", run->is_guess);
    object_job(out, "behind", run->behind);
    object_count_if(out, "behind_priority", is_behind && !has_group, run->behind_priority);
    object_text_or_null(out, "group", run->group);
    object_count_if(out, "group_limit", has_group, run->group_limit);
    object_count_if(out, "group_held", has_group, run->group_held);
    object_text_or_null(out, "group_awaited", run->group_awaited);
    object_count_if(out, "key_slots", run->key_slots > 0, run->key_slots);
    object_count_if(out, "task", run->task > 0, run->task);
    object_reason(out, "waits_for", run->waits_for);
    object_bool(out, "is_slot_reserved", run->is_slot_reserved);
    object_bool(out, "awaits_votes", run->awaits_votes);
}

// ---- metrics ----

static void describe_outcome_count(struct object out, const void *item)
{
    const struct control_count *count = item;
    object_outcome(out, "outcome", count->outcome);
    object_text(out, "reason", count->reason);
    object_count(out, "count", count->count);
}

static void describe_traffic(struct object out, const void *item)
{
    const struct control_traffic *traffic = item;
    object_text(out, "name", traffic->name);
    object_count(out, "sent_bytes", traffic->sent_bytes);
    object_count(out, "received_bytes", traffic->received_bytes);
}

static void describe_metrics(struct object out, const void *item)
{
    const struct control_metrics *metrics = item;
    object_text(out, "node", metrics->node);
    object_enum(out, "state", OBJECT_WORDS(reply_json_member_states), metrics->state);
    object_text(out, "version", metrics->version);
    object_bool(out, "answered", metrics->answered);
    object_bool(out, "unasked", metrics->is_unasked);
    object_count(out, "up_ms", metrics->up_ms);
    object_bool(out, "accepts_work", metrics->accepts_work);
    object_bool(out, "clock_trusted", metrics->clock_trusted);
    object_integer_if(out, "clock_offset_ms", metrics->answered, metrics->clock_offset_ms);
    object_count(out, "members_alive", metrics->members_alive);
    object_count(out, "members_suspect", metrics->members_suspect);
    object_count(out, "members_dead", metrics->members_dead);
    object_count(out, "zones_differing", metrics->zones_differing);
    object_count(out, "voters_needed", metrics->voters_needed);
    object_count(out, "voters_available", metrics->voters_available);
    object_count(out, "jobs_owned", metrics->jobs_owned);
    object_count(out, "running", metrics->running);
    object_count(out, "waiting", metrics->waiting);
    object_enum(out, "storage", OBJECT_WORDS(STORAGE_STATES), metrics->storage);
    object_count(out, "storage_bytes", metrics->storage_bytes);
    object_count(out, "storage_max_bytes", metrics->storage_max_bytes);
    object_count(out, "disk_free_bytes", metrics->disk_free_bytes);
    object_count(out, "takeovers", metrics->takeovers);
    object_count(out, "rejected", metrics->rejected);
    object_list(out, "outcomes", OBJECT_ARRAY(metrics->outcomes, metrics->outcome_count),
                describe_outcome_count);
    object_counts(out, "late_counts", metrics->late_counts, metrics->late_bucket_count);
    object_count(out, "late_sum_ms", metrics->late_sum_ms);
    object_list(out, "traffic", OBJECT_ARRAY(metrics->traffic, metrics->traffic_count), describe_traffic);
}

static void describe_job_health(struct object out, const void *item)
{
    const struct control_job_health *health = item;
    object_job(out, "job", health->job);
    object_bool(out, "paused", health->paused);
    object_bool(out, "known", health->is_reported);
    object_count(out, "failing", health->failing);
    object_count_if(out, "nodes_healthy", health->is_per_node, health->healthy_count);
    object_count_if(out, "nodes_failing", health->is_per_node, health->failing_count);
    object_count_if(out, "nodes_offline", health->is_per_node, health->offline_count);
    object_time(out, "last_success", health->last_success_ms);
    object_time(out, "last_failure", health->last_failure_ms);
    object_outcome(out, "last_failure_outcome", health->last_failure);
}

// ---- batches ----

static void describe_batch(struct object out, const void *item)
{
    const struct control_batch *batch = item;
    object_job(out, "batch", batch->batch);
    object_text(out, "command", batch->command);
    object_outcome(out, "outcome", batch->status);
    object_count(out, "task_count", batch->task_count);
    object_count(out, "tasks_ok", batch->ok_count);
    object_count(out, "tasks_failed", batch->failed_count);
    object_count(out, "tasks_not_run", batch->unrun_count);
    object_count(out, "tasks_running", batch->running_count);
    object_count(out, "tasks_waiting", batch->waiting_count);
    object_count(out, "tasks_missing", batch->missing_count);
    object_count(out, "tasks_cancelled", batch->cancelled_count);
    object_count(out, "tasks_paused", batch->paused_count);
    object_time(out, "submitted", batch->submitted_ms);
    object_time(out, "started", batch->started_ms);
    object_time(out, "ended", batch->ended_ms);
    object_time(out, "predicted_end", batch->predicted_end_ms);
    object_time(out, "expires", batch->expires_ms);
}

static void describe_batch_task(struct object out, const void *item)
{
    const struct control_batch_task *task = item;
    object_job(out, "batch", task->batch);
    object_count(out, "task", task->number);
    char submission[sizeof "01234567"];
    snprintf(submission, sizeof submission, "%08x", task->submission);
    object_text(out, "submission", submission);
    object_bool(out, "is_paused", task->is_paused);
    object_texts(out, "args", task->arguments, task->argument_count);
    object_count(out, "priority", task->priority);
    object_count_if(out, "length_ms", task->length_ms, task->length_ms);
    object_resources(out, "demand", &task->demand);
    object_job(out, "job", task->job);
    object_id(out, "run", task->attempt ? &task->run : NULL, sizeof task->run);
    object_text_or_null(out, "node", task->node);
    object_count(out, "attempt", task->attempt);
    object_outcome(out, "outcome", task->status);
    object_reason(out, "reason", task->reason);
    object_integer_if(out, "exit_code", task->ended_ms && task->exit_code >= 0, task->exit_code);
    object_time(out, "started", task->started_ms);
    object_time(out, "ended", task->ended_ms);
}

// ---- other replies ----

static void describe_record(struct object out, const void *item)
{
    object_base64(out, "envelope", *(const struct bytes *)item);
}

static void describe_put(struct object out, const void *item)
{
    const struct control_put *put = item;
    object_id(out, "record", hash_is_zero(&put->record) ? NULL : &put->record, sizeof put->record);
    object_enum(out, "outcome", OBJECT_WORDS(PUT_OUTCOMES), (unsigned)put->outcome - CONTROL_PUT_ADDED);
    object_text_or_null(out, "text", put->text);
}

static void describe_watch(struct object out, const void *item)
{
    const struct control_watch *watch = item;
    object_time(out, "time", watch->wall_ms);
    object_count(out, "left_out_count", watch->dropped_count);
}

static void describe_end(struct object out, const void *item)
{
    const struct control_reply *end = item;
    object_count(out, "exit_status", end->exit_status);
    object_text(out, "text", end->text);
    object_bool(out, "complete", end->complete);
    object_texts(out, "unreachable", end->unreachable, end->unreachable_count);
    object_count(out, "unasked_workers", end->unasked_count);
    object_integer_if(out, "next_ms", end->next_ms, end->next_ms);
    object_reason(out, "history_end", end->history_end);
}

static const struct {
    const char *name;
    object_description *describe;
} KINDS[CONTROL_REPLY_KIND_MAX + 1] = {
    [CONTROL_REPLY_END] = {"end", describe_end},
    [CONTROL_REPLY_STATUS] = {"status", describe_status},
    [CONTROL_REPLY_MEMBER] = {"member", describe_member},
    [CONTROL_REPLY_RECORD] = {"record", describe_record},
    [CONTROL_REPLY_PUT] = {"put", describe_put},
    [CONTROL_REPLY_JOB] = {"job", job_json_describe},
    [CONTROL_REPLY_RUN] = {"run", describe_run},
    [CONTROL_REPLY_LOG] = {"log", describe_log},
    [CONTROL_REPLY_WHY] = {"why", describe_why},
    [CONTROL_REPLY_EVENT_LOG] = {"event_log", describe_log_entry},
    [CONTROL_REPLY_OWNER] = {"owner", describe_owner},
    [CONTROL_REPLY_QUEUE] = {"queue", describe_queue},
    [CONTROL_REPLY_QUEUE_ENTRY] = {"queue_entry", describe_queue_entry},
    [CONTROL_REPLY_BATCH] = {"batch", describe_batch},
    [CONTROL_REPLY_BATCH_TASK] = {"batch_task", describe_batch_task},
    [CONTROL_REPLY_TALLY] = {"tally", describe_tally},
    [CONTROL_REPLY_WATCH] = {"watch", describe_watch},
    [CONTROL_REPLY_METRICS] = {"node_metrics", describe_metrics},
    [CONTROL_REPLY_HEALTH] = {"job_health", describe_job_health},
};

const char *reply_json_name(enum control_reply_kind kind)
{
    return KINDS[kind].name;
}

json_t *reply_json_schema(enum control_reply_kind kind)
{
    return object_schema(KINDS[kind].describe, sizeof(struct control_reply));
}

json_t *reply_json(const struct control_reply *reply, const char *only)
{
    return reply->kind == CONTROL_REPLY_END ? object_build(describe_end, reply, NULL)
                                            : object_build(KINDS[reply->kind].describe, &reply->is, only);
}

json_t *reply_json_run(const struct control_run *run)
{
    return object_build(describe_run, run, NULL);
}

json_t *reply_json_voters(const struct control_voters *voters)
{
    return object_build(describe_voters, voters, NULL);
}

json_t *reply_json_entry(const struct control_queue_entry *run)
{
    return run ? object_build(describe_queue_entry, run, NULL) : json_null();
}

// Returns the key of the parent's array that holds such a child, or NULL.
static const char *find_array(enum control_reply_kind parent, const struct control_reply *child)
{
    if (child->kind == CONTROL_REPLY_RUN &&
        (parent == CONTROL_REPLY_WHY || (parent == CONTROL_REPLY_RUN && child->is.run.is_task)))
        return "tasks";
    if (child->kind == CONTROL_REPLY_EVENT_LOG && parent == CONTROL_REPLY_WHY)
        return "event_log";
    return child->kind == CONTROL_REPLY_QUEUE_ENTRY && parent == CONTROL_REPLY_QUEUE ? "runs" : NULL;
}

bool reply_json_nest(json_t *parent, enum control_reply_kind parent_kind, const struct control_reply *child,
                     const char *only)
{
    const char *key = parent ? find_array(parent_kind, child) : NULL;
    if (!key)
        return false;
    json_t *array = json_object_get(parent, key), *more = json_object_get(parent, "more");
    if (array) // the array is missing if `only` filtered it out
        json_array_append_new(array, reply_json(child, only));
    if (json_integer_value(more) > 0)
        json_integer_set(more, json_integer_value(more) - 1);
    return true;
}
