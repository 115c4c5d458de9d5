#include "proto/local/control_protocol.h"

#include <string.h>

#include "proto/codec/protobuf_codec.h"
#include "proto/local/control_protocol.pb-c.h"
#include "proto/local/metrics_counters.h"
#include "proto/record/task_list.h"

static const struct codec_field REQUEST_FIELDS[] = {
    CODEC_NUMBER(1, struct control_request, kind, CONTROL_STATUS, CONTROL_AUDIT),
    CODEC_NUMBER(800, struct control_request, action, 0, CONTROL_CONTENT_READ),
    CODEC_ID_OR_ZERO(801, struct control_request, content.hash),
    CODEC_NUMBER(802, struct control_request, content.size_bytes, 0, CONTENT_SIZE_MAX),
    CODEC_ID_OR_ZERO(803, struct control_request, part.hash),
    CODEC_NUMBER(804, struct control_request, part.size_bytes, 0, CONTENT_SIZE_MAX),
    CODEC_JOB_TEXT(2, struct control_request, job),
    CODEC_TEXT(3, struct control_request, run, LIMIT_TEXT_SIZE_MAX),
    CODEC_BLOBS(4, struct control_request, records, record_count, CONTROL_RECORD_COUNT_MAX,
                LIMIT_RECORD_SIZE_MAX),
    CODEC_INSTANT(5, struct control_request, since_ms),
    CODEC_INSTANT(6, struct control_request, at_ms),
    CODEC_ANY(7, struct control_request, limit),
    CODEC_ANY(8, struct control_request, failed),
    CODEC_ANY(9, struct control_request, duplicates),
    CODEC_ANY(10, struct control_request, follow),
    CODEC_ANY(11, struct control_request, undo),
    CODEC_ANY(12, struct control_request, now),
    CODEC_ANY(13, struct control_request, erase),
    CODEC_TEXTS(14, struct control_request, names, name_count, CONTROL_NAME_COUNT_MAX, LIMIT_TEXT_SIZE_MAX),
    CODEC_ANY(15, struct control_request, local),
    CODEC_ANY(16, struct control_request, from_number),
    CODEC_TEXT(40, struct control_request, search, NAME_JOB_SIZE - 1),
    CODEC_ANY(41, struct control_request, conflicts),
    CODEC_TEXT(42, struct control_request, node, LIMIT_TEXT_SIZE_MAX),
    CODEC_JOB_TEXT(43, struct control_request, after),
    CODEC_ANY(59, struct control_request, paused),
    CODEC_ANY(700, struct control_request, graph),
    CODEC_ANY(732, struct control_request, overview),
    CODEC_ANY(44, struct control_request, replicas),
    CODEC_INSTANT(70, struct control_request, until_ms),
    CODEC_ANY(60, struct control_request, without_jobs),
    CODEC_ANY(620, struct control_request, tasks),
    CODEC_ANY(621, struct control_request, chunks),
    CODEC_ANY(622, struct control_request, task),
    CODEC_ANY(626, struct control_request, submission),
    CODEC_ANY(627, struct control_request, first_task),
    CODEC_ANY(628, struct control_request, last_task),
    CODEC_ANY(280, struct control_request, owner_only),
    CODEC_ANY(290, struct control_request, folds_last),
    CODEC_ANY(730, struct control_request, unfinished),
    CODEC_ANY(731, struct control_request, root_ms),
    CODEC_INSTANT(733, struct control_request, root_end_ms),
    CODEC_INSTANT(734, struct control_request, active_ms),
    CODEC_ID_OR_ZERO(735, struct control_request, cause),
    CODEC_ANY(465, struct control_request, with_spent),
};
static const struct codec_record REQUEST = {CODEC_ROWS(REQUEST_FIELDS, struct control_request),
                                            .descriptor = &katydid__control__request__descriptor,
                                            .body_max = LIMIT_CONTROL_FRAME_SIZE_MAX};

CODEC_FUNCTIONS(control_request, struct control_request, REQUEST);

// ---- reply payloads ----

static const struct codec_field PROBLEM_FIELDS[] = {
    CODEC_NUMBER(1, struct control_problem, topic, 0, CONTROL_OF_MORE),
    CODEC_TEXT(2, struct control_problem, subject, LIMIT_TEXT_SIZE_MAX),
    CODEC_REASON(3, struct control_problem, text),
};
static const struct codec_record PROBLEM = {CODEC_ROWS(PROBLEM_FIELDS, struct control_problem)};

static const struct codec_field VOTER_FIELDS[] = {
    CODEC_ID_OR_ZERO(1, struct control_voter, node),
    CODEC_TEXT(2, struct control_voter, name, LIMIT_NAME_SIZE_MAX),
    CODEC_NUMBER(3, struct control_voter, state, 0, CONTROL_VOTER_EXPELLED),
    CODEC_TEXTS(4, struct control_voter, awaited, awaited_count, LIMIT_VOTER_COUNT_MAX, LIMIT_NAME_SIZE_MAX),
};
static const struct codec_record VOTER = {CODEC_ROWS(VOTER_FIELDS, struct control_voter)};

static const struct codec_field STATUS_FIELDS[] = {
    CODEC_ID_OR_ZERO(1, struct control_status, node),
    CODEC_TEXT(2, struct control_status, node_name, LIMIT_TEXT_SIZE_MAX),
    CODEC_ID_OR_ZERO(3, struct control_status, fleet),
    CODEC_TEXT(4, struct control_status, fleet_name, LIMIT_TEXT_SIZE_MAX),
    CODEC_TEXT(5, struct control_status, version, LIMIT_TEXT_SIZE_MAX),
    CODEC_ANY(6, struct control_status, stamp),
    CODEC_ANY(7, struct control_status, wall_ms),
    CODEC_ANY(8, struct control_status, authority_number),
    CODEC_ID_OR_ZERO(9, struct control_status, authority_head),
    CODEC_ANY(10, struct control_status, members_alive),
    CODEC_ANY(11, struct control_status, members_suspect),
    CODEC_ANY(12, struct control_status, members_dead),
    CODEC_ANY(13, struct control_status, jobs),
    CODEC_ANY(14, struct control_status, jobs_paused),
    CODEC_ANY(15, struct control_status, jobs_owned),
    CODEC_ANY(16, struct control_status, running),
    CODEC_ANY(17, struct control_status, queued),
    CODEC_ANY(18, struct control_status, accepts_work),
    CODEC_ANY(19, struct control_status, drained),
    CODEC_ANY(20, struct control_status, clock_trusted),
    CODEC_NUMBER(21, struct control_status, confined, 0, MEMBER_CONFINED_FULL),
    CODEC_NUMBER(22, struct control_status, storage, 0, MEMBER_STORAGE_FAILED),
    CODEC_ANY(23, struct control_status, generation),
    CODEC_ANY(24, struct control_status, up_ms),
    CODEC_TEXTS(25, struct control_status, listen, listen_count, CONTROL_NAME_COUNT_MAX, LIMIT_TEXT_SIZE_MAX),
    CODEC_TEXTS(26, struct control_status, problems, problem_count, CONTROL_NAME_COUNT_MAX,
                LIMIT_TEXT_SIZE_MAX),
    CODEC_TEXT(27, struct control_status, confinement_missing, LIMIT_TEXT_SIZE_MAX),
    CODEC_ID_OR_ZERO(28, struct control_status, table_digest),
    CODEC_ANY(29, struct control_status, repair_bytes),
    CODEC_ANY(30, struct control_status, rejected),
    CODEC_ANY(31, struct control_status, records),
    CODEC_REASON(32, struct control_status, clock_reason),
    CODEC_ANY(33, struct control_status, clock_error_ms),
    CODEC_ANY(34, struct control_status, clock_peers),
    CODEC_ANY(35, struct control_status, clock_offset_ms),
    CODEC_ANY(36, struct control_status, isolated),
    CODEC_ANY(37, struct control_status, is_clone),
    CODEC_PARTS(40, struct control_status, findings, finding_count, CONTROL_NAME_COUNT_MAX,
                struct control_problem, &PROBLEM),
    CODEC_ANY(50, struct control_status, storage_max_bytes),
    CODEC_ANY(51, struct control_status, history_dropped_ms),
    CODEC_ANY(52, struct control_status, keep_ms),
    CODEC_ANY(53, struct control_status, keep_runs),
    CODEC_PARTS(54, struct control_status, voters.items, voters.count, LIMIT_VOTER_COUNT_MAX,
                struct control_voter, &VOTER),
    CODEC_ANY(55, struct control_status, voters.needed),
    CODEC_ANY(56, struct control_status, voters.available),
    CODEC_ANY(57, struct control_status, voters.is_pending),
    CODEC_TEXTS(86, struct control_status, drained_nodes, drained_count, CONTROL_NAME_COUNT_MAX,
                LIMIT_NAME_SIZE_MAX),
    CODEC_ANY(60, struct control_status, storage_repaired_ms),
    CODEC_ANY(61, struct control_status, storage_lost_ms),
    CODEC_ANY(62, struct control_status, is_storage_unprotected),
    CODEC_ANY(87, struct control_status, has_audit_gaps),
};

static const struct codec_field MEMBER_FIELDS[] = {
    CODEC_ID_OR_ZERO(1, struct control_member, node),
    CODEC_TEXT(2, struct control_member, name, LIMIT_TEXT_SIZE_MAX),
    CODEC_NUMBER(3, struct control_member, state, 0, CONTROL_UNCONFIRMED),
    CODEC_TEXT(4, struct control_member, address, LIMIT_TEXT_SIZE_MAX),
    CODEC_LABELS(5, struct control_member, labels),
    CODEC_ANY(6, struct control_member, self),
    CODEC_ANY(7, struct control_member, clock_offset_ms),
    CODEC_NUMBER(8, struct control_member, confined, 0, MEMBER_CONFINED_FULL),
    CODEC_TEXT(9, struct control_member, version, LIMIT_TEXT_SIZE_MAX),
    CODEC_ANY(10, struct control_member, generation),
    CODEC_ANY(11, struct control_member, accepts_work),
    CODEC_ANY(12, struct control_member, clock_trusted),
    CODEC_ANY(13, struct control_member, silent_ms),
    CODEC_ANY(14, struct control_member, clock_known),
    CODEC_ANY(15, struct control_member, isolated),
    RESOURCES_ROW(16, struct control_member, capacity),
    CODEC_TEXT(40, struct control_member, clone_address, LIMIT_TEXT_SIZE_MAX),
    CODEC_NUMBER(50, struct control_member, path, 0, CONTROL_PATH_UNREACHABLE),
    CODEC_TEXT(51, struct control_member, via, LIMIT_TEXT_SIZE_MAX),
    CODEC_NUMBER(52, struct control_member, profile, 0, PROFILE_COUNT - 1),
    CODEC_ANY(53, struct control_member, idle_bytes_per_day),
    CODEC_ANY(80, struct control_member, is_tcp_only),
    CODEC_ANY(81, struct control_member, lacks_zones),
    CODEC_ANY(430, struct control_member, is_worker),
    CODEC_ID_OR_ZERO(680, struct control_member, features),
    CODEC_ANY(681, struct control_member, has_unknown_features),
    CODEC_ANY(722, struct control_member, is_attached),
};

static const struct codec_field STREAM_FIELDS[] = {
    CODEC_TEXT(1, struct control_stream, node, LIMIT_NAME_SIZE_MAX),
    CODEC_ANY(2, struct control_stream, line_count),
    CODEC_NUMBER(3, struct control_stream, since_ms, 0, LIMIT_WALL_MS_MAX),
    CODEC_NUMBER(4, struct control_stream, last_line_ms, 0, LIMIT_WALL_MS_MAX),
    CODEC_NUMBER(5, struct control_stream, last_error_ms, 0, LIMIT_WALL_MS_MAX),
    CODEC_TEXT(6, struct control_stream, last_error, LIMIT_TEXT_SIZE_MAX),
};
static const struct codec_record STREAM = {CODEC_ROWS(STREAM_FIELDS, struct control_stream)};

static const struct codec_field JOB_FIELDS[] = {
    CODEC_JOB_TEXT(1, struct control_job, job),
    CODEC_ANY(2, struct control_job, incarnation),
    CODEC_ANY(3, struct control_job, version),
    CODEC_ANY(4, struct control_job, paused),
    CODEC_BYTES(5, struct control_job, definition, LIMIT_RECORD_SIZE_MAX),
    CODEC_TEXT(6, struct control_job, owner, LIMIT_TEXT_SIZE_MAX),
    CODEC_TEXTS(7, struct control_job, replicas, replica_count, CONTROL_NAME_COUNT_MAX, LIMIT_TEXT_SIZE_MAX),
    CODEC_ANY(8, struct control_job, next_ms),
    CODEC_ANY(9, struct control_job, last_due_ms),
    CODEC_NUMBER(10, struct control_job, last_status, 0, LEDGER_OK),
    CODEC_BLOBS(11, struct control_job, conflicts, conflict_count, CONTROL_RECORD_COUNT_MAX,
                LIMIT_RECORD_SIZE_MAX),
    CODEC_BLOBS(12, struct control_job, pauses, pause_count, CONTROL_RECORD_COUNT_MAX, LIMIT_RECORD_SIZE_MAX),
    CODEC_TEXT(13, struct control_job, problem, LIMIT_TEXT_SIZE_MAX),
    CODEC_ANY(14, struct control_job, running),
    CODEC_TEXT(40, struct control_job, when, LIMIT_TEXT_SIZE_MAX),
    CODEC_TEXT(41, struct control_job, where, LIMIT_TEXT_SIZE_MAX),
    CODEC_ANY(42, struct control_job, conflict_total),
    CODEC_NUMBERS(43, struct control_job, next_times_ms, next_time_count, CONTROL_NEXT_TIME_COUNT, 0, 0),
    CODEC_ANY(48, struct control_job, is_unknown),
    CODEC_NUMBER(230, struct control_job, health, 0, HEALTH_PROBLEM),
    CODEC_ANY(231, struct control_job, retry_ms),
    CODEC_REASON(290, struct control_job, last_reason),
    CODEC_ANY(291, struct control_job, last_task_count),
    CODEC_ANY(292, struct control_job, last_ok_count),
    CODEC_ANY(293, struct control_job, last_failed_count),
    CODEC_ANY(294, struct control_job, last_offline_count),
    CODEC_ANY(330, struct control_job, is_last_incomplete),
    CODEC_PARTS(338, struct control_job, streams, stream_count, CONTROL_STREAM_COUNT_MAX,
                struct control_stream, &STREAM),
};

static const struct codec_field RUN_FIELDS[] = {
    CODEC_ID_OR_ZERO(800, struct control_run, files.hash),
    CODEC_NUMBER(801, struct control_run, files.size_bytes, 0, CONTENT_SIZE_MAX),
    CODEC_ID_OR_ZERO(802, struct control_run, task_index.hash),
    CODEC_NUMBER(803, struct control_run, task_index.size_bytes, 0, CONTENT_SIZE_MAX),
    CODEC_JOB_TEXT(1, struct control_run, job),
    CODEC_ID_OR_ZERO(2, struct control_run, run),
    CODEC_ANY(3, struct control_run, due_ms),
    CODEC_ANY(4, struct control_run, last_due_ms),
    CODEC_ANY(5, struct control_run, count),
    CODEC_ANY(6, struct control_run, attempt),
    CODEC_TEXT(7, struct control_run, owner, LIMIT_TEXT_SIZE_MAX),
    CODEC_TEXT(8, struct control_run, node, LIMIT_TEXT_SIZE_MAX),
    CODEC_NUMBER(9, struct control_run, status, 0, LEDGER_OK),
    CODEC_REASON(10, struct control_run, reason),
    CODEC_ANY(11, struct control_run, claimed_ms),
    CODEC_ANY(12, struct control_run, started_ms),
    CODEC_ANY(13, struct control_run, ended_ms),
    CODEC_ANY(14, struct control_run, exit_code),
    CODEC_ANY(15, struct control_run, signal),
    CODEC_ANY(16, struct control_run, copies),
    CODEC_ID_OR_ZERO(17, struct control_run, duplicate_of),
    CODEC_ANY(18, struct control_run, output_bytes),
    CODEC_NUMBER(19, struct control_run, trigger, 0, UINT16_MAX),
    CODEC_ID_OR_ZERO(20, struct control_run, cause),
    CODEC_ANY(210, struct control_run, root.time_ms),
    CODEC_ID_OR_ZERO(211, struct control_run, root.cause),
    CODEC_ID_OR_ZERO(212, struct control_run, target),
    CODEC_ANY(21, struct control_run, step_ms),
    CODEC_TEXT(22, struct control_run, trigger_text, LIMIT_TEXT_SIZE_MAX),
    CODEC_ANY(23, struct control_run, jitter_ms),
    CODEC_PART_OR_NONE(24, struct control_run, usage, &ledger_usage_record),
    CODEC_ANY(25, struct control_run, task_count),
    CODEC_ANY(200, struct control_run, ok_count),
    CODEC_ANY(201, struct control_run, failed_count),
    CODEC_ANY(202, struct control_run, offline_count),
    CODEC_ANY(203, struct control_run, is_per_node),
    CODEC_ANY(280, struct control_run, is_retrying),
    CODEC_ANY(26, struct control_run, is_task),
    CODEC_ANY(27, struct control_run, task_number),
    CODEC_TEXT(28, struct control_run, task_text, LIMIT_TEXT_SIZE_MAX),
    CODEC_ANY(70, struct control_run, duplicate_count),
    CODEC_ANY(520, struct control_run, triggered_ms),
};

// Sets `has_run` and `is_duplicate` after decoding. They are not sent, but follow from whether the
// corresponding ids are present.
static void read_run(struct codec *codec, void *out)
{
    const Katydid__Control__Run *in = codec->message;
    struct control_run *run = out;
    run->has_run = in->run.len > 0;
    run->is_duplicate = in->duplicate_of.len > 0;
}

static void write_run(const void *in, struct arena *scratch, void *message)
{
    const struct control_run *run = in;
    Katydid__Control__Run *out = message;
    (void)scratch;
    out->run.len = run->has_run ? sizeof run->run : 0;
    out->duplicate_of.len = run->is_duplicate ? sizeof run->duplicate_of : 0;
}

static const struct codec_field LOG_FIELDS[] = {
    CODEC_ID_OR_ZERO(1, struct control_log, run),
    CODEC_ANY(2, struct control_log, offset),
    CODEC_NUMBER(3, struct control_log, stream, 0, 2),
    CODEC_ANY(4, struct control_log, at_ms),
    CODEC_BYTES(5, struct control_log, data, LIMIT_CONTROL_FRAME_SIZE_MAX),
    CODEC_ANY(6, struct control_log, is_gap),
};

static const struct codec_field WHY_FIELDS[] = {
    CODEC_JOB_TEXT(1, struct control_why, job),
    CODEC_ANY(2, struct control_why, due_ms),
    CODEC_ANY(520, struct control_why, triggered_ms),
    CODEC_NUMBER(3, struct control_why, status, 0, LEDGER_OK),
    CODEC_REASON(4, struct control_why, reason),
    CODEC_TEXT(5, struct control_why, owner, LIMIT_TEXT_SIZE_MAX),
    CODEC_TEXT(6, struct control_why, node, LIMIT_TEXT_SIZE_MAX),
    CODEC_ID_OR_ZERO(7, struct control_why, run),
    CODEC_ANY(8, struct control_why, before_ms),
    CODEC_ANY(9, struct control_why, after_ms),
    CODEC_ANY(10, struct control_why, is_due),
    CODEC_NUMBER(11, struct control_why, trigger, 0, UINT16_MAX),
    CODEC_TEXT(12, struct control_why, trigger_text, LIMIT_TEXT_SIZE_MAX),
    CODEC_TEXTS(13, struct control_why, voters, voter_count, LIMIT_VOTER_COUNT_MAX, LIMIT_NAME_SIZE_MAX),
    CODEC_ANY(14, struct control_why, fence),
    CODEC_ANY(500, struct control_why, is_retrying),
    CODEC_ANY(501, struct control_why, is_manual_retry),
    CODEC_ID_OR_ZERO(502, struct control_why, cause),
};

static void read_why(struct codec *codec, void *out)
{
    const Katydid__Control__Why *in = codec->message;
    struct control_why *why = out;
    why->has_run = in->run.len > 0;
}

static void write_why(const void *in, struct arena *scratch, void *message)
{
    const struct control_why *why = in;
    Katydid__Control__Why *out = message;
    (void)scratch;
    out->run.len = why->has_run ? sizeof why->run : 0;
}

static const struct codec_field LOG_ENTRY_FIELDS[] = {
    CODEC_ANY(1, struct control_log_entry, at_ms),
    CODEC_TEXT(2, struct control_log_entry, node, LIMIT_TEXT_SIZE_MAX),
    CODEC_REASON(3, struct control_log_entry, what),
    CODEC_JOB_TEXT(4, struct control_log_entry, job),
    CODEC_ANY(5, struct control_log_entry, stamp),
    CODEC_NUMBER(70, struct control_log_entry, kind, CONTROL_EVENT_LOG_OTHER, CONTROL_EVENT_LOG_BACK),
    CODEC_TEXT(71, struct control_log_entry, about, LIMIT_TEXT_SIZE_MAX),
    CODEC_ANY(72, struct control_log_entry, is_internal),
};

static const struct codec_field PUT_FIELDS[] = {
    CODEC_ID_OR_ZERO(1, struct control_put, record),
    CODEC_NUMBER(2, struct control_put, outcome, CONTROL_PUT_ADDED, CONTROL_PUT_REFUSED),
    CODEC_TEXT(3, struct control_put, text, LIMIT_TEXT_SIZE_MAX),
};

static const struct codec_field OWNER_FIELDS[] = {
    CODEC_JOB_TEXT(1, struct control_owner, job),
    CODEC_TEXT(2, struct control_owner, owner, LIMIT_TEXT_SIZE_MAX),
    CODEC_TEXTS(3, struct control_owner, replicas, replica_count, CONTROL_NAME_COUNT_MAX,
                LIMIT_TEXT_SIZE_MAX),
    CODEC_ANY(40, struct control_owner, is_per_node),
};

static const struct codec_field BATCH_FIELDS[] = {
    CODEC_JOB_TEXT(1, struct control_batch, batch),
    CODEC_TEXT(2, struct control_batch, command, LIMIT_TEXT_SIZE_MAX),
    CODEC_NUMBER(3, struct control_batch, status, 0, LEDGER_OK),
    CODEC_ANY(4, struct control_batch, task_count),
    CODEC_ANY(5, struct control_batch, ok_count),
    CODEC_ANY(6, struct control_batch, failed_count),
    CODEC_ANY(7, struct control_batch, unrun_count),
    CODEC_ANY(8, struct control_batch, running_count),
    CODEC_ANY(9, struct control_batch, waiting_count),
    CODEC_ANY(10, struct control_batch, missing_count),
    CODEC_INSTANT(11, struct control_batch, submitted_ms),
    CODEC_INSTANT(12, struct control_batch, started_ms),
    CODEC_INSTANT(13, struct control_batch, ended_ms),
    CODEC_INSTANT(14, struct control_batch, predicted_end_ms),
    CODEC_INSTANT(15, struct control_batch, expires_ms),
    CODEC_ANY(626, struct control_batch, cancelled_count),
    CODEC_ANY(627, struct control_batch, paused_count),
};

static const struct codec_field BATCH_TASK_FIELDS[] = {
    CODEC_JOB_TEXT(1, struct control_batch_task, batch),
    CODEC_JOB_TEXT(2, struct control_batch_task, job),
    CODEC_ANY(3, struct control_batch_task, number),
    CODEC_ANY(4, struct control_batch_task, priority),
    CODEC_TEXTS(5, struct control_batch_task, arguments, argument_count, TASK_LIST_ARGUMENT_COUNT_MAX,
                TASK_LIST_ARGUMENTS_SIZE_MAX),
    CODEC_SPAN(6, struct control_batch_task, length_ms),
    RESOURCES_ROW(7, struct control_batch_task, demand),
    CODEC_NUMBER(8, struct control_batch_task, status, 0, LEDGER_OK),
    CODEC_REASON(9, struct control_batch_task, reason),
    CODEC_ANY(10, struct control_batch_task, attempt),
    CODEC_ID_OR_ZERO(11, struct control_batch_task, run),
    CODEC_TEXT(12, struct control_batch_task, node, LIMIT_TEXT_SIZE_MAX),
    CODEC_ANY(13, struct control_batch_task, exit_code),
    CODEC_INSTANT(14, struct control_batch_task, started_ms),
    CODEC_INSTANT(15, struct control_batch_task, ended_ms),
    CODEC_ANY(626, struct control_batch_task, submission),
    CODEC_ANY(627, struct control_batch_task, is_paused),
    CODEC_ANY(628, struct control_batch_task, is_cancelled),
};

static const struct codec_field TALLY_FIELDS[] = {
    CODEC_ANY(1, struct control_tally, job_count),
    CODEC_ANY(2, struct control_tally, match_count),
    CODEC_ANY(3, struct control_tally, orphan_count),
    CODEC_ANY(4, struct control_tally, pruned_count),
    CODEC_ANY(5, struct control_tally, duplicate_count),
    CODEC_NUMBERS(6, struct control_tally, run_counts, status_count, LEDGER_OK + 1, 0, 0),
    CODEC_TEXTS(7, struct control_tally, troubled, troubled_count, CONTROL_NAME_COUNT_MAX,
                LIMIT_TEXT_SIZE_MAX),
};

static const struct codec_field WATCH_FIELDS[] = {
    CODEC_ANY(1, struct control_watch, wall_ms),
    CODEC_ANY(2, struct control_watch, dropped_count),
};

// Queue replies can come from other nodes, which are not trusted, so each field's range is checked.
static const struct codec_field QUEUE_FIELDS[] = {
    CODEC_TEXT(1, struct control_queue, node, LIMIT_NAME_SIZE_MAX),
    CODEC_TEXT(2, struct control_queue, discipline, LIMIT_NAME_SIZE_MAX),
    CODEC_ANY(3, struct control_queue, is_own),
    RESOURCES_ROW(4, struct control_queue, capacity),
    RESOURCES_ROW(5, struct control_queue, used),
    CODEC_ANY(6, struct control_queue, running),
    CODEC_ANY(7, struct control_queue, frozen),
    CODEC_ANY(8, struct control_queue, waiting),
    CODEC_ANY(40, struct control_queue, jobs_owned),
    CODEC_ANY(41, struct control_queue, is_offline),
};

static const struct codec_field QUEUE_ENTRY_FIELDS[] = {
    CODEC_TEXT(1, struct control_queue_entry, node, LIMIT_NAME_SIZE_MAX),
    CODEC_JOB_TEXT(2, struct control_queue_entry, job),
    CODEC_ID_OR_ZERO(3, struct control_queue_entry, run),
    CODEC_NUMBER(4, struct control_queue_entry, state, 0, CONTROL_FROZEN),
    CODEC_NUMBER(5, struct control_queue_entry, priority, 0, 100),
    CODEC_INSTANT(6, struct control_queue_entry, due_ms),
    CODEC_SPAN(7, struct control_queue_entry, waited_ms),
    CODEC_SPAN(8, struct control_queue_entry, ran_ms),
    CODEC_SPAN(9, struct control_queue_entry, frozen_ms),
    CODEC_SPAN(10, struct control_queue_entry, length_ms),
    CODEC_SPAN(11, struct control_queue_entry, spread_ms),
    CODEC_NUMBER(12, struct control_queue_entry, length_from, 0, CONTROL_LENGTH_LEARNT),
    CODEC_INSTANT(13, struct control_queue_entry, start_ms),
    CODEC_INSTANT(14, struct control_queue_entry, end_ms),
    CODEC_ANY(15, struct control_queue_entry, is_guess),
    CODEC_JOB_TEXT(16, struct control_queue_entry, behind),
    CODEC_NUMBER(17, struct control_queue_entry, behind_priority, 0, 100),
    CODEC_NAME_OR_EMPTY(30, struct control_queue_entry, group),
    CODEC_ANY(31, struct control_queue_entry, group_limit),
    CODEC_ANY(32, struct control_queue_entry, group_held),
    CODEC_NAME_OR_EMPTY(33, struct control_queue_entry, group_awaited),
    CODEC_ANY(410, struct control_queue_entry, key_slots),
    CODEC_ANY(411, struct control_queue_entry, is_slot_reserved),
    CODEC_ANY(412, struct control_queue_entry, awaits_votes),
    CODEC_REASON(413, struct control_queue_entry, waits_for),
    CODEC_ANY(626, struct control_queue_entry, task),
};

// Maximum number of counters in the metrics received from another node. It leaves space for later versions to
// add counters.
enum { METRICS_ROW_COUNT_MAX = 64 };

static const struct codec_field OUTCOME_FIELDS[] = {
    CODEC_NUMBER(1, struct control_count, outcome, LEDGER_DENIED, LEDGER_OK),
    CODEC_TEXT(2, struct control_count, reason, LIMIT_NAME_SIZE_MAX),
    CODEC_ANY(3, struct control_count, count),
};
static const struct codec_record OUTCOME = {CODEC_ROWS(OUTCOME_FIELDS, struct control_count)};

static const struct codec_field TRAFFIC_FIELDS[] = {
    CODEC_TEXT(1, struct control_traffic, name, LIMIT_NAME_SIZE_MAX),
    CODEC_ANY(2, struct control_traffic, sent_bytes),
    CODEC_ANY(3, struct control_traffic, received_bytes),
};
static const struct codec_record TRAFFIC = {CODEC_ROWS(TRAFFIC_FIELDS, struct control_traffic)};

static const struct codec_field METRICS_FIELDS[] = {
    CODEC_TEXT(1, struct control_metrics, node, LIMIT_NAME_SIZE_MAX),
    CODEC_NUMBER(2, struct control_metrics, state, 0, CONTROL_UNCONFIRMED),
    CODEC_TEXT(3, struct control_metrics, version, LIMIT_NAME_SIZE_MAX),
    CODEC_ANY(4, struct control_metrics, answered),
    CODEC_ANY(721, struct control_metrics, is_unasked),
    CODEC_ANY(5, struct control_metrics, up_ms),
    CODEC_ANY(6, struct control_metrics, accepts_work),
    CODEC_ANY(7, struct control_metrics, clock_trusted),
    CODEC_ANY(8, struct control_metrics, clock_offset_ms),
    CODEC_ANY(9, struct control_metrics, members_alive),
    CODEC_ANY(10, struct control_metrics, members_suspect),
    CODEC_ANY(11, struct control_metrics, members_dead),
    CODEC_ANY(12, struct control_metrics, jobs_owned),
    CODEC_ANY(13, struct control_metrics, running),
    CODEC_ANY(14, struct control_metrics, waiting),
    CODEC_NUMBER(15, struct control_metrics, storage, 0, MEMBER_STORAGE_FAILED),
    CODEC_ANY(16, struct control_metrics, storage_bytes),
    CODEC_ANY(17, struct control_metrics, storage_max_bytes),
    CODEC_ANY(18, struct control_metrics, disk_free_bytes),
    CODEC_ANY(40, struct control_metrics, storage_repaired_ms),
    CODEC_ANY(19, struct control_metrics, takeovers),
    CODEC_ANY(20, struct control_metrics, rejected),
    CODEC_PARTS(21, struct control_metrics, outcomes, outcome_count, METRICS_ROW_COUNT_MAX,
                struct control_count, &OUTCOME),
    CODEC_NUMBERS(22, struct control_metrics, late_counts, late_bucket_count, METRICS_BUCKET_COUNT, 0, 0),
    CODEC_ANY(23, struct control_metrics, late_sum_ms),
    CODEC_ANY(30, struct control_metrics, zones_differing),
    CODEC_ANY(31, struct control_metrics, voters_needed),
    CODEC_ANY(32, struct control_metrics, voters_available),
    CODEC_PARTS(24, struct control_metrics, traffic, traffic_count, METRICS_ROW_COUNT_MAX,
                struct control_traffic, &TRAFFIC),
};

static const struct codec_field HEALTH_FIELDS[] = {
    CODEC_JOB_TEXT(1, struct control_job_health, job),
    CODEC_ANY(2, struct control_job_health, paused),
    CODEC_ANY(3, struct control_job_health, is_reported),
    CODEC_ANY(4, struct control_job_health, failing),
    CODEC_ANY(280, struct control_job_health, healthy_count),
    CODEC_ANY(281, struct control_job_health, offline_count),
    CODEC_ANY(283, struct control_job_health, failing_count),
    CODEC_ANY(282, struct control_job_health, is_per_node),
    CODEC_INSTANT(5, struct control_job_health, last_success_ms),
    CODEC_INSTANT(6, struct control_job_health, last_failure_ms),
    CODEC_NUMBER(7, struct control_job_health, last_failure, 0, LEDGER_OK),
};

#define PART(member, rows, type, reader, writer)                                                             \
    {                                                                                                        \
        offsetof(Katydid__Control__Reply, member),                                                           \
        {                                                                                                    \
            CODEC_ROWS(rows, type), .descriptor = &katydid__control__##member##__descriptor,                 \
                                    .read = (reader), .write = (writer)                                      \
        }                                                                                                    \
    }

// For each reply kind, the offset of its payload pointer in the protobuf-c message, and the payload's table.
static const struct {
    size_t offset;
    struct codec_record record;
} PARTS[] = {
    [CONTROL_REPLY_STATUS] = PART(status, STATUS_FIELDS, struct control_status, NULL, NULL),
    [CONTROL_REPLY_MEMBER] = PART(member, MEMBER_FIELDS, struct control_member, NULL, NULL),
    [CONTROL_REPLY_PUT] = PART(put, PUT_FIELDS, struct control_put, NULL, NULL),
    [CONTROL_REPLY_JOB] = PART(job, JOB_FIELDS, struct control_job, NULL, NULL),
    [CONTROL_REPLY_RUN] = PART(run, RUN_FIELDS, struct control_run, read_run, write_run),
    [CONTROL_REPLY_LOG] = PART(log, LOG_FIELDS, struct control_log, NULL, NULL),
    [CONTROL_REPLY_WHY] = PART(why, WHY_FIELDS, struct control_why, read_why, write_why),
    [CONTROL_REPLY_EVENT_LOG] = PART(log_entry, LOG_ENTRY_FIELDS, struct control_log_entry, NULL, NULL),
    [CONTROL_REPLY_OWNER] = PART(owner, OWNER_FIELDS, struct control_owner, NULL, NULL),
    [CONTROL_REPLY_QUEUE] = PART(queue, QUEUE_FIELDS, struct control_queue, NULL, NULL),
    [CONTROL_REPLY_QUEUE_ENTRY] =
        PART(queue_entry, QUEUE_ENTRY_FIELDS, struct control_queue_entry, NULL, NULL),
    [CONTROL_REPLY_BATCH] = PART(batch, BATCH_FIELDS, struct control_batch, NULL, NULL),
    [CONTROL_REPLY_BATCH_TASK] = PART(batch_task, BATCH_TASK_FIELDS, struct control_batch_task, NULL, NULL),
    [CONTROL_REPLY_TALLY] = PART(tally, TALLY_FIELDS, struct control_tally, NULL, NULL),
    [CONTROL_REPLY_WATCH] = PART(watch, WATCH_FIELDS, struct control_watch, NULL, NULL),
    [CONTROL_REPLY_METRICS] = PART(metrics, METRICS_FIELDS, struct control_metrics, NULL, NULL),
    [CONTROL_REPLY_HEALTH] = PART(job_health, HEALTH_FIELDS, struct control_job_health, NULL, NULL),
};

// ---- replies ----

static const struct codec_field RECORD_FIELDS[] = {
    CODEC_BYTES(19, struct control_reply, is.record, LIMIT_RECORD_SIZE_MAX),
};
static const struct codec_record RECORD = {CODEC_ROWS(RECORD_FIELDS, struct control_reply)};

// Decodes the payload that belongs to the reply's kind, and fails if it is missing.
static void read_reply(struct codec *codec, void *out)
{
    struct control_reply *reply = out;
    const void *part;
    if (reply->kind == CONTROL_REPLY_END) {
        codec_check(codec, reply->last || reply->next_ms);
    } else if (reply->kind == CONTROL_REPLY_RECORD) {
        codec_read(codec, &RECORD, codec->message, reply);
        codec_check(codec, reply->is.record.size > 0);
    } else {
        memcpy(&part, (const uint8_t *)codec->message + PARTS[reply->kind].offset, sizeof part);
        codec_check(codec, part != NULL);
        if (part)
            codec_read(codec, &PARTS[reply->kind].record, part, &reply->is);
    }
}

static void write_reply(const void *in, struct arena *scratch, void *message)
{
    const struct control_reply *reply = in;
    Katydid__Control__Reply *out = message;
    if (reply->kind == CONTROL_REPLY_RECORD) // dropping const is safe, because packing only reads
        out->record =
            (ProtobufCBinaryData){reply->is.record.size, (uint8_t *)(uintptr_t)reply->is.record.data};
    if (reply->kind == CONTROL_REPLY_END || reply->kind == CONTROL_REPLY_RECORD)
        return;
    const struct codec_record *record = &PARTS[reply->kind].record;
    const void *part = codec_write(record, record->descriptor, &reply->is, scratch);
    memcpy((uint8_t *)message + PARTS[reply->kind].offset, &part, sizeof part);
}

static const struct codec_field REPLY_FIELDS[] = {
    CODEC_NUMBER(1, struct control_reply, kind, CONTROL_REPLY_END, CONTROL_REPLY_KIND_MAX),
    CODEC_ANY(2, struct control_reply, last),
    CODEC_NUMBER(3, struct control_reply, exit_status, 0, UINT8_MAX),
    CODEC_TEXT(4, struct control_reply, text, LIMIT_TEXT_SIZE_MAX),
    CODEC_ANY(5, struct control_reply, complete),
    CODEC_ANY(431, struct control_reply, is_own_only),
    CODEC_ANY(720, struct control_reply, unasked_count),
    CODEC_TEXTS(6, struct control_reply, unreachable, unreachable_count, CONTROL_NAME_COUNT_MAX,
                LIMIT_TEXT_SIZE_MAX),
    CODEC_ANY(70, struct control_reply, next_ms),
    CODEC_REASON(75, struct control_reply, history_end),
};
static const struct codec_record REPLY = {
    CODEC_ROWS(REPLY_FIELDS, struct control_reply), .descriptor = &katydid__control__reply__descriptor,
    .body_max = LIMIT_CONTROL_FRAME_SIZE_MAX, .read = read_reply, .write = write_reply};

CODEC_FUNCTIONS(control_reply, struct control_reply, REPLY);

bool control_run_is_retry(const struct control_run *run)
{
    return run->trigger == UINT16_MAX && !ledger_root_is_zero(&run->root) &&
           !hash_equal(&run->root.cause, &run->cause);
}

int64_t control_run_took_ms(const struct control_run *run)
{
    if (run->started_ms <= 0 || run->ended_ms <= 0 || run->count > 1)
        return -1;
    int64_t elapsed_ms = MAX_OF(run->ended_ms - run->started_ms, 0);
    return elapsed_ms - (int64_t)MIN_OF(run->usage.frozen_ms, (uint64_t)elapsed_ms);
}

bool control_is_unprivileged(enum control_request_kind kind)
{
    switch (kind) {
    case CONTROL_STATUS:
    case CONTROL_MEMBERS:
    case CONTROL_AUTHORITY:
    case CONTROL_PUT:
    case CONTROL_JOBS:
    case CONTROL_JOB:
    case CONTROL_RUNS:
    case CONTROL_LOGS:
    case CONTROL_DATA:
    case CONTROL_CONTENT:
    case CONTROL_AUDIT:
    case CONTROL_WHY:
    case CONTROL_OWNER:
    case CONTROL_WAIT:
    case CONTROL_SIGNED:
    case CONTROL_INVITES:
    case CONTROL_SECRETS:
    case CONTROL_QUEUE:
    case CONTROL_METRICS:
    case CONTROL_COUNTS:
    case CONTROL_BATCHES:
    case CONTROL_PREFLIGHT:
    case CONTROL_WATCH:
    case CONTROL_EVENT_LOG:
        return true;
    case CONTROL_DRAIN:
    case CONTROL_LEAVE:
    case CONTROL_CLOCK_TRUST:
    case CONTROL_EMIT:
    case CONTROL_REJOIN:
    case CONTROL_BACKUP:
        break;
    }
    return false;
}
