#include "node/io/json/reply_json.h"

#include "node/io/json/field_json.h"
#include "node/io/json/job_json.h"
#include "node/io/json/rollout_json.h"
#include "node/io/json/root_text.h"
#include "node/ledger/occurrence_id.h"

// JSON names of enum values. Each list below must be in the order of its enum.
const char *const reply_json_member_states[] = {"alive", "suspect", "dead", "left", "unconfirmed"};
const char *const reply_json_member_roles[] = {"peer", "worker"};
const char *const reply_json_voter_states[] = {"ready",           "recovering",   "pending",
                                               "clock_untrusted", "cannot_store", "offline",
                                               "worker",          "left",         "expelled"};
#define control_state_words       reply_json_member_states
#define control_voter_state_words reply_json_voter_states
static const char *const profile_words[PROFILE_COUNT] = {"lan", "wan", "metered"};
static const char *const control_path_words[] = {"unknown", "direct", "outbound_only", "relayed",
                                                 "unreachable"};
static const char *const member_confined_words[] = {"no", "partly", "full"};
static const char *const member_storage_words[] = {"ok", "full", "failed"};
static const char *const control_topic_words[] = {"fleet",   "node",     "clone", "job",
                                                  "channel", "operator", "more"};
static const char *const STREAMS[] = {"note", "stdout", "stderr"};
static const char *const control_event_log_kind_words[] = {"other", "takeover", "started",
                                                           "lost",  "left",     "back"};
static const char *const control_queue_state_words[] = {"waiting", "running", "frozen"};
static const char *const control_length_words[] = {"unknown", "stated", "learnt"};
static const char *const PUT_OUTCOMES[] = {"added", "known", "refused"};

// ---- nodes ----

static void describe_control_problem(struct object out, const void *item)
{
    const struct control_problem *it = item;
    CONTROL_PROBLEM_FIELDS(KEY)
    object_job(out, "subject", it->subject);
}

static void describe_control_voter(struct object out, const void *item)
{
    const struct control_voter *it = item;
    CONTROL_VOTER_FIELDS(KEY)
    object_bool(out, "available", it->state < CONTROL_VOTER_PENDING);
}

static void describe_voters(struct object out, const void *item)
{
    const struct control_voters *it = item;
    CONTROL_VOTERS_FIELDS(KEY, )
}

static void describe_status(struct object out, const void *item)
{
    const struct control_status *it = item;
    CONTROL_STATUS_FIELDS(KEY)
    object_reasons(out, "problems", it->problems, it->problem_count);
    const struct object members = object_child_if(out, "members", true);
    object_count(members, "alive", it->members_alive);
    object_count(members, "suspect", it->members_suspect);
    object_count(members, "dead", it->members_dead);
    object_count_if(out, "clock_error_ms", it->clock_error_ms, it->clock_error_ms);
    object_integer_if(out, "clock_offset_ms", it->clock_peers, it->clock_offset_ms);
    object_count_if(out, "keep_for_ms", it->keep_ms > 0, it->keep_ms);
    object_count_if(out, "keep_runs", it->keep_runs > 0, it->keep_runs);
    describe_voters(object_child_if(out, "voters", true), &it->voters);
}

static void describe_member(struct object out, const void *item)
{
    const struct control_member *it = item;
    CONTROL_MEMBER_FIELDS(KEY)
    object_enum(out, "role", OBJECT_WORDS(reply_json_member_roles), it->is_worker);
    object_integer_if(out, "idle_bytes_per_day", it->self, (int64_t)it->idle_bytes_per_day);
    object_integer_if(out, "clock_offset_ms", it->clock_known, it->clock_offset_ms);
}

// ---- runs ----

static void describe_trigger(struct object out, bool is_due, uint16_t index, const char *text)
{
    const struct object trigger = object_child_if(out, "trigger", is_due && index != OCCURRENCE_RUN_REQUEST);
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

static void describe_step(struct object out, const struct control_run *run)
{
    static const char *const STEPS[] = {"chain", "run", "not_reached", "waiting", "due", "absent", "outside"};
    object_enum(out, "step", OBJECT_WORDS(STEPS), run->step - CONTROL_STEP_CHAIN);
    object_bool(out, "clean_up", run->is_clean_up);
    object_jobs(out, "after", run->after, run->after_count);
}

static void describe_run(struct object out, const void *item)
{
    const struct control_run *it = item;
    object_id(out, "run", it->has_run ? &it->run : NULL, sizeof it->run);
    CONTROL_RUN_FIELDS(KEY)
    if (object_has(out, it->count > 1)) {
        object_time(out, "last_due", it->last_due_ms);
        object_count(out, "count", it->count);
        object_count(out, "step_ms", it->step_ms);
    }
    object_integer_if(out, "exit_code", it->ended_ms && it->exit_code >= 0, it->exit_code);
    object_integer_if(out, "signal", it->signal, it->signal);
    describe_trigger(out, true, it->trigger, it->trigger_text);
    object_bool(out, "manual", it->trigger == OCCURRENCE_RUN_REQUEST);
    object_bool(out, "manual_retry", control_run_is_retry(it));
    object_id(out, "cause", control_run_is_calendar(it) ? NULL : &it->cause, sizeof it->cause);
    object_text_or_null(out, "root", root_text_of(&it->root).text);
    object_id(out, "duplicate_of", it->is_duplicate ? &it->duplicate_of : NULL, sizeof it->duplicate_of);
    describe_usage(out, it);
    object_count_if(out, "shard", it->task_number, it->task_number - 1);
    object_placeholder(out, "tasks", "run");
    if (object_has(out, it->step != CONTROL_STEP_NONE))
        describe_step(out, it);
}

static void describe_log(struct object out, const void *item)
{
    const struct control_log *it = item;
    CONTROL_LOG_FIELDS(KEY)
    object_enum(out, "stream", OBJECT_WORDS(STREAMS), it->stream);
    if (object_is_requested(out, "data_base64"))
        object_base64(out, "data_base64", it->data);
}

static void describe_log_entry(struct object out, const void *item)
{
    const struct control_log_entry *it = item;
    CONTROL_LOG_ENTRY_FIELDS(KEY)
}

static void describe_why(struct object out, const void *item)
{
    const struct control_why *it = item;
    CONTROL_WHY_FIELDS(KEY)
    object_outcome(out, "outcome", it->is_due ? it->status : LEDGER_OPEN);
    object_id(out, "run", it->has_run ? &it->run : NULL, sizeof it->run);
    describe_trigger(out, it->is_due, it->trigger, it->trigger_text);
    object_count_if(out, "fence", it->fence > 0, it->fence);
    object_placeholder(out, "tasks", "run");
    object_placeholder(out, "event_log", "event_log");
}

// ---- ownership and queues ----

static void describe_owner(struct object out, const void *item)
{
    const struct control_owner *it = item;
    CONTROL_OWNER_FIELDS(KEY)
}

static void describe_control_chunk(struct object out, const void *item)
{
    const struct control_chunk *it = item;
    CONTROL_CHUNK_FIELDS(KEY)
}

static void describe_tally(struct object out, const void *item)
{
    const struct control_tally *it = item;
    CONTROL_TALLY_FIELDS(KEY)
}

static void describe_queue(struct object out, const void *item)
{
    const struct control_queue *it = item;
    CONTROL_QUEUE_FIELDS(KEY)
    object_placeholder(out, "runs", "queue_entry");
    // `more` counts the runs that `runs` does not list. reply_json_nest() decrements it for each run added.
    object_count(out, "more", (uint64_t)it->running + it->frozen + it->waiting);
}

static void describe_queue_entry(struct object out, const void *item)
{
    const struct control_queue_entry *it = item;
    bool is_behind = it->behind && it->behind[0], has_group = it->group[0];
    CONTROL_QUEUE_ENTRY_FIELDS(KEY)
    object_count_if(out, "length_ms", it->length_from != CONTROL_LENGTH_UNKNOWN, it->length_ms);
    object_count_if(out, "spread_ms", it->length_from == CONTROL_LENGTH_LEARNT, it->spread_ms);
    object_count_if(out, "behind_priority", is_behind && !has_group, it->behind_priority);
    object_count_if(out, "group_limit", has_group, it->group_limit);
    object_count_if(out, "group_held", has_group, it->group_held);
    object_count_if(out, "key_slots", it->key_slots > 0, it->key_slots);
    object_count_if(out, "task", it->task > 0, it->task);
}

// ---- metrics ----

static void describe_control_count(struct object out, const void *item)
{
    const struct control_count *it = item;
    object_outcome(out, "outcome", it->outcome);
    CONTROL_COUNT_FIELDS(KEY)
}

static void describe_control_traffic(struct object out, const void *item)
{
    const struct control_traffic *it = item;
    CONTROL_TRAFFIC_FIELDS(KEY)
}

static void describe_metrics(struct object out, const void *item)
{
    const struct control_metrics *it = item;
    CONTROL_METRICS_FIELDS(KEY)
    object_integer_if(out, "clock_offset_ms", it->answered, it->clock_offset_ms);
}

static void describe_job_health(struct object out, const void *item)
{
    const struct control_job_health *it = item;
    CONTROL_JOB_HEALTH_FIELDS(KEY)
    rollout_json_describe(out, &it->rollout);
    object_count_if(out, "nodes_healthy", it->is_per_node, it->healthy_count);
    object_count_if(out, "nodes_failing", it->is_per_node, it->failing_count);
    object_count_if(out, "nodes_offline", it->is_per_node, it->offline_count);
}

// ---- batches ----

static void describe_batch(struct object out, const void *item)
{
    const struct control_batch *it = item;
    CONTROL_BATCH_FIELDS(KEY)
}

static void describe_batch_task(struct object out, const void *item)
{
    const struct control_batch_task *it = item;
    char submission[sizeof "01234567"];
    snprintf(submission, sizeof submission, "%08x", it->submission);
    CONTROL_BATCH_TASK_FIELDS(KEY)
    object_text(out, "submission", submission);
    object_count_if(out, "length_ms", it->length_ms, it->length_ms);
    object_id(out, "run", it->attempt ? &it->run : NULL, sizeof it->run);
    object_integer_if(out, "exit_code", it->ended_ms && it->exit_code >= 0, it->exit_code);
}

// ---- other replies ----

static void describe_record(struct object out, const void *item)
{
    object_base64(out, "envelope", *(const struct bytes *)item);
}

static void describe_put(struct object out, const void *item)
{
    const struct control_put *it = item;
    object_id(out, "record", hash_is_zero(&it->record) ? NULL : &it->record, sizeof it->record);
    object_enum(out, "outcome", OBJECT_WORDS(PUT_OUTCOMES), (unsigned)it->outcome - CONTROL_PUT_ADDED);
    CONTROL_PUT_FIELDS(KEY)
}

static void describe_watch(struct object out, const void *item)
{
    const struct control_watch *it = item;
    CONTROL_WATCH_FIELDS(KEY)
}

static void describe_end(struct object out, const void *item)
{
    const struct control_reply *it = item;
    CONTROL_REPLY_FIELDS(KEY)
    object_integer_if(out, "next_ms", it->next_ms, it->next_ms);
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
