// control_fields.h - the fields of control requests and replies (proto/local/control_protocol.h).
//
// Each row declares a struct member (control_protocol.h), its protobuf field (control_protocol.proto.in), its
// valid values (control_protocol.c) and its JSON key (node/io/json/field_json.h):
//
//   FIELD(number, kind, member, key, further arguments of the kind)
//
// Peer messages embed replies, and scripts read the keys, so never change or reuse a number or a key. `key`
// is NULL if the field is not public, or if node/io/json writes it by hand, usually under a condition.
//
//   kind          further arguments     member                  JSON, and notes
//   BOOL U32 U64 I32 I64                bool, uint32_t, ...
//   RANGE         type, min, max        type                    a number of up to 32 bits
//   ENUM          enum, last value      enum                    a word from the array <enum>_words
//   OUTCOME                             enum ledger_status      its name, or null for LEDGER_OPEN
//   TIME                                int64_t, Unix ms        RFC 3339, or null for 0
//   INSTANT                             the same                at most LIMIT_WALL_MS_MAX from 1970
//   SPAN                                uint64_t, ms            at most LIMIT_PERIOD_MS_MAX
//   TEXT                                const char *            at most LIMIT_TEXT_SIZE_MAX bytes
//   TEXT_OR_NULL                        the same                null for ""
//   SHORT_TEXT    size                  the same                at most `size` bytes
//   JOB                                 the same                "namespace/name" or ""; without "main/"
//   REASON                              the same, encoded       text, code and clauses (reason/reason.h)
//   NAME                                char[NAME_SIZE]         null for ""
//   ID            struct                struct                  hexadecimal
//   BYTES         size                  struct bytes            a string
//   LABELS RESOURCES                    struct labels, ...      an object
//   PART          struct, message       struct                  none; a nested protobuf message
//
// These take two protobuf fields. The further argument is the number of the second.
//   CONTENT       that of the size      struct content_ref      the size
//   ROOT          that of the cause     struct ledger_root      the time
//
// A list is a pointer and a size_t. Its first further arguments are the name of the latter, and its maximum.
//   TEXTS BLOBS   count, max, size      of texts, struct bytes
//   TIMES COUNTS  count, max            of int64_t, uint64_t
//   PARTS         count, max, struct, protobuf message
//
// This file includes no other, because the .proto file is made from it.
#ifndef PROTO_LOCAL_CONTROL_FIELDS_H
#define PROTO_LOCAL_CONTROL_FIELDS_H

// clang-format off

// enum control_request_kind says which fields each request uses.
#define CONTROL_REQUEST_FIELDS(FIELD) \
    FIELD(1200, BOOL, omits_later_rounds, NULL) /* than the one that has `run`, or than `at_ms` */ \
    FIELD(1, RANGE, kind, NULL, enum control_request_kind, CONTROL_STATUS, CONTROL_ERASE) \
    FIELD(1300, ROOT, root, NULL, 1301) /* CONTROL_CHAIN */ \
    FIELD(1520, ID, payer, NULL, node_id) /* the operator key that the HTTP server has authenticated */ \
    FIELD(2, JOB, job, NULL) \
    FIELD(3, TEXT, run, NULL) /* a run id or a prefix of one, in hexadecimal, or "" */ \
    FIELD(4, BLOBS, records, NULL, record_count, CONTROL_RECORD_COUNT_MAX, LIMIT_RECORD_SIZE_MAX) \
    FIELD(5, INSTANT, since_ms, NULL) \
    FIELD(70, INSTANT, until_ms, NULL) \
    FIELD(6, INSTANT, at_ms, NULL) \
    FIELD(7, U32, limit, NULL) /* 0 selects the default */ \
    FIELD(8, BOOL, failed, NULL) \
    FIELD(9, BOOL, duplicates, NULL) \
    FIELD(10, BOOL, follow, NULL) \
    FIELD(11, BOOL, undo, NULL) \
    FIELD(12, BOOL, now, NULL) \
    FIELD(13, BOOL, erase, NULL) \
    FIELD(15, BOOL, local, NULL) /* do not ask other nodes */ \
    FIELD(14, TEXTS, names, NULL, name_count, CONTROL_NAME_COUNT_MAX, LIMIT_TEXT_SIZE_MAX) \
    FIELD(16, U64, from_number, NULL) \
    FIELD(117, BOOL, arrivals, NULL) /* CONTROL_AUDIT */ \
    FIELD(1602, BOOL, peers_only, NULL) /* CONTROL_BACKUP: ask no worker */ \
    /* CONTROL_JOBS. The four texts may be NULL. */ \
    FIELD(40, SHORT_TEXT, search, NULL, NAME_JOB_SIZE - 1) /* a part of the name, in any case */ \
    FIELD(42, TEXT, node, NULL) /* only jobs owned by this node */ \
    FIELD(43, JOB, after, NULL) /* only names that sort after this one */ \
    FIELD(1120, JOB, event, NULL) /* only the definitions of its listeners; 1.1.0 lists all jobs */ \
    FIELD(41, BOOL, conflicts, NULL) /* only jobs with conflicting edits */ \
    FIELD(59, BOOL, paused, NULL) \
    FIELD(700, BOOL, graph, NULL) /* only jobs that have an upstream or a downstream job */ \
    /* CONTROL_STATUS omits the table digest. CONTROL_JOBS may omit all jobs but the unhealthy, the */ \
    /* retrying and the CONTROL_OVERVIEW_NEXT_COUNT that are due next. */ \
    FIELD(732, BOOL, overview, NULL) \
    FIELD(290, BOOL, folds_last, NULL) /* CONTROL_JOB(S): look up each per-node job's last run as a whole */ \
    FIELD(280, BOOL, owner_only, NULL) /* CONTROL_JOB: ask no other node; the health may then be too good */ \
    FIELD(60, BOOL, without_jobs, NULL) /* CONTROL_METRICS; CONTROL_STATUS: no job counts or problems */ \
    FIELD(465, BOOL, with_spent, NULL) /* CONTROL_INVITES: all without a final revocation, even used ones */ \
    FIELD(466, BOOL, without_nodes, NULL) /* CONTROL_AUTHORITY: no node records */ \
    FIELD(469, BOOL, omits_deleted, NULL) /* CONTROL_SECRETS: no deleted secret but `job` */ \
    FIELD(800, RANGE, action, NULL, enum control_content_action, 0, CONTROL_CONTENT_RENAME) \
    FIELD(801, CONTENT, content, NULL, 802) \
    FIELD(803, CONTENT, part, NULL, 804) \
    /* CONTROL_BATCHES. The last three restrict what is counted and listed; 0 for any. */ \
    FIELD(620, BOOL, tasks, NULL) /* list all tasks */ \
    FIELD(621, BOOL, chunks, NULL) /* also for CONTROL_SIGNED: the definitions of transient jobs */ \
    FIELD(622, U32, task, NULL) /* list the task with this number */ \
    FIELD(626, U32, submission, NULL) \
    FIELD(627, U32, first_task, NULL) \
    FIELD(628, U32, last_task, NULL) \
    /* CONTROL_RUNS */ \
    FIELD(44, BOOL, replicas, NULL) /* query only the job's current replicas */ \
    FIELD(730, BOOL, unfinished, NULL) /* only the newest run and those that have not ended */ \
    FIELD(735, ID, cause, NULL, hash) /* only the runs with this cause, or zero; also for CONTROL_BACKUP */ \
    /* The next three make CONTROL_RUNS search all history from `since_ms` up to `at_ms`, or up to now if */ \
    /* that is 0. Only the runs whose root has the time `root_ms`, or a time from then to before */ \
    /* `root_end_ms`. A run whose root has no time is found by 0 and by the time of its end, and may be */ \
    /* listed for other times too. */ \
    FIELD(731, TIME, root_ms, NULL) \
    FIELD(733, INSTANT, root_end_ms, NULL) \
    FIELD(734, INSTANT, active_ms, NULL) /* at least the runs that were due or have ended since then */

// What every reply has, beside its payload. The keys are those of the last reply.
#define CONTROL_REPLY_FIELDS(FIELD) \
    FIELD(1, RANGE, kind, NULL, enum control_reply_kind, CONTROL_REPLY_END, CONTROL_REPLY_KIND_MAX) \
    FIELD(2, BOOL, last, NULL) \
    FIELD(3, RANGE, exit_status, "exit_status", uint32_t, 0, UINT8_MAX) /* as in node/cli/command.h */ \
    FIELD(4, TEXT, text, "text") /* an error message or a notice */ \
    FIELD(5, BOOL, complete, "complete") \
    FIELD(431, BOOL, is_own_only, NULL) /* the node is a worker, and the answer covers only its own runs */ \
    FIELD(6, TEXTS, unreachable, "unreachable", unreachable_count, CONTROL_NAME_COUNT_MAX, \
          LIMIT_TEXT_SIZE_MAX) /* node names */ \
    FIELD(720, U32, unasked_count, "unasked_workers") /* online workers not asked, which may know more */ \
    FIELD(70, TIME, next_ms, NULL) /* if results are paged by time, when the next page starts */ \
    FIELD(75, REASON, history_end, "history_end") /* where the history ends, if the runs reach that far */

// ---- nodes ----

#define CONTROL_PROBLEM_FIELDS(FIELD) \
    FIELD(1, ENUM, topic, "topic", control_topic, CONTROL_OF_MORE) \
    FIELD(2, TEXT, subject, NULL) /* the name of the node, job or operator */ \
    FIELD(3, REASON, text, "text") /* one of REASON_FINDING_* */

#define CONTROL_VOTER_FIELDS(FIELD) \
    FIELD(1, ID, node, "id", node_id) \
    FIELD(2, SHORT_TEXT, name, "name", LIMIT_NAME_SIZE_MAX) \
    FIELD(3, ENUM, state, "state", control_voter_state, CONTROL_VOTER_EXPELLED) \
    /* Names of the unavailable nodes that a recovering or pending voter waits for */ \
    FIELD(4, TEXTS, awaited, "waiting_for", awaited_count, LIMIT_VOTER_COUNT_MAX, LIMIT_NAME_SIZE_MAX)

// The newest voter list, as one node sees it; zeroed if the fleet has none. These fields are sent among those
// of the status, so the codec passes the path to the struct as `in`.
#define CONTROL_VOTERS_FIELDS(FIELD, in) \
    FIELD(54, PARTS, in items, "items", in count, LIMIT_VOTER_COUNT_MAX, control_voter, Voter) \
    FIELD(55, U32, in needed, "needed") /* size of a majority */ \
    FIELD(56, U32, in available, "available") /* voters that would vote on a new run */ \
    FIELD(57, BOOL, in is_pending, "pending") /* some online voter cannot use this list yet */

#define CONTROL_STATUS_FIELDS(FIELD) \
    FIELD(2, TEXT, node_name, "node") \
    FIELD(1, ID, node, "id", node_id) \
    FIELD(3, ID, fleet, "fleet", fleet_id) \
    FIELD(4, TEXT, fleet_name, "fleet_name") \
    FIELD(5, TEXT, version, "version") \
    FIELD(25, TEXTS, listen, "listen", listen_count, CONTROL_NAME_COUNT_MAX, LIMIT_TEXT_SIZE_MAX) \
    FIELD(10, U32, members_alive, NULL) \
    FIELD(11, U32, members_suspect, NULL) \
    FIELD(12, U32, members_dead, NULL) \
    FIELD(13, U32, jobs, "jobs") \
    FIELD(14, U32, jobs_paused, "paused") \
    FIELD(15, U32, jobs_owned, "owned") \
    FIELD(16, U32, running, "running") \
    FIELD(17, U32, queued, "queued") \
    FIELD(18, BOOL, accepts_work, "accepts_work") \
    FIELD(19, BOOL, drained, "drained") \
    FIELD(1600, REASON, aside, "stepped_aside") /* why, or empty */ \
    FIELD(86, TEXTS, drained_nodes, "drained_nodes", drained_count, CONTROL_NAME_COUNT_MAX, \
          LIMIT_NAME_SIZE_MAX) /* the first names, if there are more */ \
    FIELD(1601, BOOL, may_be_aside, NULL) /* one of them may not obey `drain NODE --undo` */ \
    FIELD(36, BOOL, isolated, "isolated") /* no other node responds to this one */ \
    FIELD(37, BOOL, is_clone, "is_clone") /* this node is a clone of one that runs elsewhere */ \
    FIELD(20, BOOL, clock_trusted, "clock_trusted") \
    FIELD(32, REASON, clock_reason, "clock_reason") /* why the clock is not trusted */ \
    FIELD(33, U32, clock_error_ms, NULL) /* estimated clock error, or 0 if unknown */ \
    FIELD(34, U32, clock_peers, "clock_peers") /* number of peer clocks compared with ours */ \
    FIELD(35, I64, clock_offset_ms, NULL) /* offset from the median of the peer clocks */ \
    FIELD(6, U64, stamp, NULL) \
    FIELD(7, TIME, wall_ms, "time") \
    FIELD(21, ENUM, confined, "confined", member_confined, MEMBER_CONFINED_FULL) \
    FIELD(27, TEXT, confinement_missing, "confinement_missing") /* what the sandbox lacks, for people */ \
    FIELD(22, ENUM, storage, "storage", member_storage, MEMBER_STORAGE_FAILED) \
    FIELD(50, U64, storage_max_bytes, "storage_max_bytes") /* size limit of the database */ \
    FIELD(51, TIME, history_dropped_ms, "history_dropped") /* the last deletion for lack of space */ \
    /* The next four are as in struct event_store_space. */ \
    FIELD(87, BOOL, has_audit_gaps, "changes_dropped") \
    FIELD(60, TIME, storage_repaired_ms, "storage_repaired") \
    FIELD(61, TIME, storage_lost_ms, "storage_lost") \
    FIELD(62, BOOL, is_storage_unprotected, "storage_unprotected") \
    FIELD(52, U64, keep_ms, NULL) /* `agent --keep-for`, or 0 */ \
    FIELD(53, U32, keep_runs, NULL) /* `agent --keep-runs`, or 0 */ \
    FIELD(23, U64, generation, "generation") \
    FIELD(24, U64, up_ms, "up_ms") \
    FIELD(8, U64, authority_number, "authority_number") \
    FIELD(9, ID, authority_head, "authority_head", hash) \
    FIELD(28, ID, table_digest, "table_digest", hash) \
    FIELD(31, U32, records, "records") \
    FIELD(29, U64, repair_bytes, "repair_bytes") /* of the job table, sent by anti-entropy so far */ \
    FIELD(30, U64, rejected, "rejected") /* records and packets, since the agent started */ \
    /* Everything that needs attention: as encoded reasons, and again with the topic of each */ \
    FIELD(26, TEXTS, problems, NULL, problem_count, CONTROL_NAME_COUNT_MAX, LIMIT_TEXT_SIZE_MAX) \
    FIELD(40, PARTS, findings, "findings", finding_count, CONTROL_NAME_COUNT_MAX, control_problem, Problem)

#define CONTROL_MEMBER_FIELDS(FIELD) \
    FIELD(1, ID, node, "id", node_id) \
    FIELD(2, TEXT, name, "name") \
    FIELD(3, ENUM, state, "state", control_state, CONTROL_UNCONFIRMED) \
    FIELD(4, TEXT_OR_NULL, address, "address") \
    FIELD(50, ENUM, path, "path", control_path, CONTROL_PATH_UNREACHABLE) \
    FIELD(51, TEXT_OR_NULL, via, "via") /* name of the relay for CONTROL_PATH_RELAYED */ \
    FIELD(52, ENUM, profile, "profile", profile, PROFILE_COUNT - 1) \
    FIELD(53, U64, idle_bytes_per_day, NULL) /* expected traffic while no job runs; only for `self` */ \
    FIELD(5, LABELS, labels, "labels") \
    FIELD(16, RESOURCES, capacity, "capacity") /* what the node offers; empty if it has announced none */ \
    FIELD(7, I64, clock_offset_ms, NULL) \
    FIELD(6, BOOL, self, "self") \
    FIELD(14, BOOL, clock_known, NULL) \
    FIELD(12, BOOL, clock_trusted, "clock_trusted") \
    FIELD(11, BOOL, accepts_work, "accepts_work") \
    FIELD(15, BOOL, isolated, "isolated") /* no other node responds to this node; only for `self` */ \
    FIELD(8, ENUM, confined, "confined", member_confined, MEMBER_CONFINED_FULL) \
    FIELD(9, TEXT, version, "version") \
    FIELD(10, U64, generation, "generation") \
    FIELD(13, U64, silent_ms, "silent_ms") /* time since the node was last heard from */ \
    /* Address of a second machine that has this node's key and runs no jobs */ \
    FIELD(40, TEXT_OR_NULL, clone_address, "clone_address") \
    FIELD(80, BOOL, is_tcp_only, "tcp_only") /* the node answers pings over TCP but no longer over UDP */ \
    FIELD(81, BOOL, lacks_zones, "missing_time_zones") /* all zone data, or a zone that a job uses */ \
    FIELD(430, BOOL, is_worker, NULL) \
    FIELD(722, BOOL, is_attached, NULL) /* a worker that gets only its view */ \
    FIELD(681, BOOL, has_unknown_features, NULL) /* see fleet_believes_features() */           \
    FIELD(680, ID, features, NULL, features) /* in the byte order of this machine */

// ---- jobs ----

// A job's stream on one node; see struct stream_activity.
#define CONTROL_STREAM_FIELDS(FIELD) \
    FIELD(1, SHORT_TEXT, node, "node", LIMIT_NAME_SIZE_MAX) \
    FIELD(2, U64, line_count, "line_count") \
    FIELD(3, INSTANT, since_ms, "since") \
    FIELD(4, INSTANT, last_line_ms, "last_line_at") \
    FIELD(5, INSTANT, last_error_ms, "last_error_at") \
    FIELD(6, TEXT_OR_NULL, last_error, "last_error")

// The nodes of a rollout that are in the same state.
#define CONTROL_ROLLOUT_GROUP_FIELDS(FIELD)\
    FIELD(1, U64, version, "version") /* of the job, as last started there; 0 for none, or if unknown */\
    FIELD(2, ENUM, phase, "phase", rollout_phase, ROLLOUT_COMMITTED)\
    FIELD(3, BOOL, is_offline, "offline")\
    FIELD(4, U32, count, "count")

#define CONTROL_ROLLOUT_NODE_FIELDS(FIELD)\
    FIELD(1, SHORT_TEXT, name, "node", LIMIT_NAME_SIZE_MAX)\
    FIELD(2, U64, version, "version")\
    FIELD(3, ENUM, phase, "phase", rollout_phase, ROLLOUT_COMMITTED)\
    FIELD(4, BOOL, is_offline, "offline")\
    FIELD(5, REASON, reason, "reason") /* why the node waits or has failed */\
    FIELD(6, ID, run, NULL, run_id) /* of its latest trial, or zero */

// The rollout of the current release of a service or of a job with `ensure`.
#define CONTROL_ROLLOUT_FIELDS(FIELD)\
    FIELD(1, ENUM, state, "state", control_rollout_state, CONTROL_ROLLOUT_REJECTED)\
    FIELD(2, BOOL, is_proven, NULL) /* the release has succeeded, perhaps with earlier secrets */\
    FIELD(3, BOOL, is_own_only, "own_only") /* a worker knows the state of no other node */\
    FIELD(4, U64, fallback_version, NULL) /* 0 unless the fallback is known and authorized */\
    FIELD(5, BYTES, fallback, NULL, LIMIT_RECORD_SIZE_MAX) /* its envelope, if the job was asked for by name */\
    FIELD(6, U32, total_count, "node_count")\
    FIELD(7, U32, ok_count, "nodes_ok")\
    FIELD(8, U32, failed_count, "nodes_failed")\
    /* Newest version first, and online before offline */\
    FIELD(9, PARTS, groups, "groups", group_count, CONTROL_ROLLOUT_LIST_MAX, control_rollout_group,\
          RolloutGroup)           \
    /* Only in a reply to CONTROL_JOB; failed nodes first, and committed ones last */\
    FIELD(10, PARTS, nodes, NULL, node_count, CONTROL_ROLLOUT_LIST_MAX, control_rollout_node, RolloutNode)

// The keys are written only for a job that has a definition.
#define CONTROL_JOB_FIELDS(FIELD) \
    FIELD(1, JOB, job, NULL) \
    FIELD(2, U64, incarnation, NULL) \
    FIELD(3, U64, version, NULL) \
    FIELD(5, BYTES, definition, NULL, LIMIT_RECORD_SIZE_MAX) /* the envelope; clients must verify it */ \
    FIELD(1200, BYTES, deletion, NULL, LIMIT_RECORD_SIZE_MAX) /* its envelope, in place of a definition */ \
    /* The envelopes of conflicting edits and of pauses */ \
    FIELD(11, BLOBS, conflicts, NULL, conflict_count, CONTROL_RECORD_COUNT_MAX, LIMIT_RECORD_SIZE_MAX) \
    FIELD(12, BLOBS, pauses, NULL, pause_count, CONTROL_RECORD_COUNT_MAX, LIMIT_RECORD_SIZE_MAX) \
    /* When and on which nodes the job runs; empty if the request listed jobs in `names` */ \
    FIELD(40, TEXT, when, "when_text") /* such as "02:30 daily (Berlin)" */ \
    FIELD(41, TEXT, where, "where_text") /* such as "role=gateway, all" */ \
    FIELD(4, BOOL, paused, NULL) \
    FIELD(14, BOOL, running, "running") \
    FIELD(1330, BOOL, has_next_step, NULL) /* a job continues its chain runs; workers leave this false */ \
    FIELD(6, TEXT_OR_NULL, owner, "owner") /* node name, or "" if unknown */ \
    FIELD(7, TEXTS, replicas, "replicas", replica_count, CONTROL_NAME_COUNT_MAX, LIMIT_TEXT_SIZE_MAX) \
    FIELD(8, TIME, next_ms, NULL) \
    FIELD(13, REASON, problem, "problem") /* why the job cannot run or is overdue */ \
    FIELD(230, ENUM, health, "health", health_state, HEALTH_PROBLEM) \
    FIELD(231, TIME, retry_ms, "retry") /* start of the next retry */ \
    FIELD(48, BOOL, is_unknown, "state_unknown") /* a node that runs the job did not answer */ \
    FIELD(42, U32, conflict_total, "conflict_count") /* set even if `conflicts` is omitted */ \
    FIELD(1510, PART, rollout, NULL, control_rollout, Rollout)\
    FIELD(9, TIME, last_due_ms, NULL) \
    FIELD(10, OUTCOME, last_status, NULL) \
    /* The job runs on every node, and `last_status` is the result of one node instead of the whole run */ \
    FIELD(330, BOOL, is_last_incomplete, NULL) \
    /* Set if the request had `folds_last`, and the last run of a per-node job that ended did not succeed */ \
    FIELD(290, REASON, last_reason, NULL) \
    FIELD(291, U32, last_task_count, NULL) \
    FIELD(292, U32, last_ok_count, NULL) \
    FIELD(293, U32, last_failed_count, NULL) \
    FIELD(294, U32, last_offline_count, NULL) \
    /* Only in a reply to CONTROL_JOB: the next due times, and the streams of the nodes that answered */ \
    FIELD(43, TIMES, next_times_ms, NULL, next_time_count, CONTROL_NEXT_TIME_COUNT) \
    FIELD(338, PARTS, streams, NULL, stream_count, CONTROL_STREAM_COUNT_MAX, control_stream, Stream)

#define CONTROL_PUT_FIELDS(FIELD) \
    FIELD(1, ID, record, NULL, hash) \
    FIELD(2, RANGE, outcome, NULL, enum control_put_outcome, CONTROL_PUT_ADDED, CONTROL_PUT_REFUSED) \
    FIELD(3, TEXT_OR_NULL, text, "text")

#define CONTROL_OWNER_FIELDS(FIELD) \
    FIELD(1, JOB, job, "job") \
    FIELD(2, TEXT_OR_NULL, owner, "owner") \
    FIELD(3, TEXTS, replicas, "replicas", replica_count, CONTROL_NAME_COUNT_MAX, LIMIT_TEXT_SIZE_MAX) \
    FIELD(40, BOOL, is_per_node, "per_node") /* each matching node runs the job, so there is no takeover */

// The outcomes of the tasks of one chunk of a batch, as one node has counted them for another.
#define CONTROL_CHUNK_FIELDS(FIELD) \
    FIELD(1, ID, definition, NULL, hash) \
    FIELD(2, RANGE, state, NULL, enum control_chunk_state, CONTROL_CHUNK_UNKNOWN, CONTROL_CHUNK_FINAL) \
    FIELD(3, ID, statuses, NULL, control_statuses) \
    FIELD(4, INSTANT, started_ms, NULL) \
    FIELD(5, INSTANT, ended_ms, NULL) \
    FIELD(6, RANGE, timed_count, NULL, uint32_t, 0, SPREAD_COUNT_MAX) /* tasks that ran to their end */ \
    FIELD(7, U64, held_ms, NULL) /* their total time from claim to end */

// The totals at the end of a list.
#define CONTROL_TALLY_FIELDS(FIELD) \
    FIELD(1, U32, job_count, "job_count") /* all jobs */ \
    FIELD(2, U32, match_count, "match_count") /* those that match the filters, ignoring `limit`, `after` */ \
    FIELD(3, U32, orphan_count, "orphan_count") /* CONTROL_OWNER: those that no other node could take */ \
    /* The rest is for CONTROL_COUNTS, where `match_count` is the number of jobs counted completely. */ \
    FIELD(4, U32, pruned_count, NULL) /* jobs that no longer keep all their runs of the period */ \
    FIELD(5, U64, duplicate_count, NULL) /* due times and tasks that ran more than once */ \
    FIELD(6, COUNTS, run_counts, NULL, status_count, LEDGER_OK + 1) /* indexed by enum ledger_status */ \
    FIELD(1120, PARTS, chunks, NULL, chunk_count, CONTROL_CHUNK_COUNT_MAX, control_chunk, Chunk) \
    FIELD(7, TEXTS, troubled, NULL, troubled_count, CONTROL_NAME_COUNT_MAX, LIMIT_TEXT_SIZE_MAX) /* jobs */

// ---- runs ----

// One row of a job's history: a run, a due time without a run, or several consecutive due times.
#define CONTROL_RUN_FIELDS(FIELD) \
    FIELD(2, ID, run, NULL, run_id) \
    FIELD(1, JOB, job, "job") \
    FIELD(3, TIME, due_ms, "due") /* a run without a due time is listed under that of its first record */ \
    FIELD(520, TIME, triggered_ms, "triggered") /* `due_ms`, or earlier if the run was recorded late */ \
    FIELD(4, TIME, last_due_ms, NULL) /* if this row covers several due times */ \
    FIELD(5, U64, count, NULL) /* number of due times that this row covers */ \
    FIELD(21, U64, step_ms, NULL) \
    FIELD(23, U64, jitter_ms, "jitter_ms") /* planned delay after the due time, or 0 if none or unknown */ \
    FIELD(6, U32, attempt, "attempt") \
    FIELD(1000, U32, waived_count, NULL) /* in live updates: as in struct ledger_result */ \
    FIELD(7, TEXT_OR_NULL, owner, "owner") \
    FIELD(8, TEXT_OR_NULL, node, "node") \
    FIELD(9, OUTCOME, status, "outcome") \
    FIELD(280, BOOL, is_retrying, "retrying") /* `status` is not final: another attempt waits or runs */ \
    FIELD(10, REASON, reason, "reason") \
    FIELD(11, TIME, claimed_ms, "claimed") \
    FIELD(12, TIME, started_ms, "started") \
    FIELD(13, TIME, ended_ms, "ended") \
    FIELD(14, I32, exit_code, NULL) \
    FIELD(15, I32, signal, NULL) \
    FIELD(16, U32, copies, "copies") \
    FIELD(70, U32, duplicate_count, "duplicate_count") /* number of extra times that the due time ran */ \
    FIELD(17, ID, duplicate_of, NULL, run_id) \
    FIELD(18, U64, output_bytes, "output_bytes") \
    FIELD(19, RANGE, trigger, NULL, uint16_t, 0, UINT16_MAX) /* its index, or 0xffff for a manual run */ \
    FIELD(22, TEXT, trigger_text, NULL) /* "" for a manual run, or if the schedule has been replaced */ \
    FIELD(20, ID, cause, NULL, hash) \
    FIELD(210, ROOT, root, NULL, 211) /* of the first run, if this row covers several */ \
    FIELD(1200, RANGE, round, "round", uint16_t, 0, UINT16_MAX) /* 1, or more after a `katydid retry` */ \
    /* With `trigger`, `cause` and `root`, these name the run in a retry (struct ledger_round). */ \
    FIELD(1201, U64, schedule_version, NULL) \
    FIELD(1202, BOOL, has_due_time, NULL) \
    FIELD(1203, ID, root_request, NULL, hash) \
    FIELD(1270, BOOL, has_parameters, NULL) \
    FIELD(1190, TIME, order_ms, NULL) \
    FIELD(1300, BOOL, is_repeat, NULL) /* as in struct ledger_pass */ \
    /* For CONTROL_CHAIN. A clean-up runs also after a failure or a cancellation. */ \
    FIELD(1301, RANGE, step, NULL, enum control_step, 0, CONTROL_STEP_OUTSIDE) \
    FIELD(1302, BOOL, is_clean_up, NULL) \
    FIELD(1303, TEXTS, after, NULL, after_count, CONTROL_NAME_COUNT_MAX, NAME_JOB_SIZE) /* its inputs */ \
    FIELD(24, PART, usage, NULL, ledger_usage, Usage) \
    FIELD(800, CONTENT, files, "files_bytes", 801) /* what the run has collected */ \
    FIELD(802, CONTENT, task_index, NULL, 803) /* lists what its tasks have collected */ \
    FIELD(1280, U64, list_tag, NULL) /* as in struct ledger_result */ \
    /* For fan-out runs (proto/record/spread_settings.h). JSON has `is_task` and the counts, because */ \
    /* event streams send tasks separately, and the `failed` filter omits some. */ \
    FIELD(212, ID, target, NULL, node_id) /* of a task, or zero */ \
    FIELD(28, TEXT_OR_NULL, task_text, "task") /* label of a task, such as "shard 3/8" */ \
    FIELD(27, U32, task_number, NULL) /* from 1, or 0 if not numbered */ \
    FIELD(26, BOOL, is_task, "is_task") /* a shard, or one node's part, of the run listed before it */ \
    FIELD(203, BOOL, is_per_node, NULL) /* of a job on every node, so each task was scheduled on its own */ \
    FIELD(25, U32, task_count, "task_count") /* the known tasks, or 0 if the run is not split */ \
    FIELD(200, U32, ok_count, "tasks_ok") /* see node/ledger/run_outcome.h */ \
    FIELD(201, U32, failed_count, "tasks_failed") \
    FIELD(202, U32, offline_count, "tasks_offline")

// A piece of a run's output.
#define CONTROL_LOG_FIELDS(FIELD) \
    FIELD(1, ID, run, "run", run_id) \
    FIELD(2, U64, offset, "offset") \
    FIELD(3, RANGE, stream, NULL, uint8_t, 0, 2) /* 1 stdout, 2 stderr, 0 a note from the agent */ \
    FIELD(4, TIME, at_ms, "at") \
    FIELD(6, BOOL, is_gap, "gap") /* the note says that output before `offset` is missing or unverified */ \
    FIELD(5, BYTES, data, "data", LIMIT_CONTROL_FRAME_SIZE_MAX)

// An entry of the event log.
#define CONTROL_LOG_ENTRY_FIELDS(FIELD) \
    FIELD(1, TIME, at_ms, "at") \
    FIELD(5, U64, stamp, NULL) \
    FIELD(2, TEXT, node, "node") \
    FIELD(3, REASON, what, "what") \
    FIELD(72, BOOL, is_internal, "is_internal") /* routine, so `katydid why` shows it only with --all */ \
    FIELD(4, JOB, job, "job") \
    FIELD(70, ENUM, kind, "kind", control_event_log_kind, CONTROL_EVENT_LOG_BACK) \
    FIELD(71, TEXT_OR_NULL, about, "about") /* name of the other node that the entry is about */

#define CONTROL_WHY_FIELDS(FIELD) \
    FIELD(1, JOB, job, "job") \
    FIELD(2, TIME, due_ms, "due") \
    FIELD(520, TIME, triggered_ms, "triggered") /* as in struct control_run */ \
    FIELD(10, BOOL, is_due, "is_due") /* if the job was not due then, the next two are the nearest times */ \
    FIELD(8, TIME, before_ms, "before") \
    FIELD(9, TIME, after_ms, "after") \
    FIELD(3, OUTCOME, status, NULL) \
    FIELD(500, BOOL, is_retrying, "retrying") /* see run_reply_is_retrying(); `status` is of one attempt */ \
    FIELD(501, BOOL, is_manual_retry, "manual_retry") /* the run was started by `katydid retry` */ \
    FIELD(4, REASON, reason, "reason") \
    FIELD(5, TEXT_OR_NULL, owner, "owner") \
    FIELD(6, TEXT_OR_NULL, node, "node") \
    FIELD(7, ID, run, NULL, run_id) \
    /* The next four are as in struct control_run. */ \
    FIELD(502, ID, cause, NULL, hash) \
    FIELD(1330, ROOT, root, NULL, 1331) \
    FIELD(11, RANGE, trigger, NULL, uint16_t, 0, UINT16_MAX) \
    FIELD(12, TEXT, trigger_text, NULL) \
    /* For an at-most-once job: who voted for the last attempt, and its fencing token, or 0 if unknown */ \
    FIELD(13, TEXTS, voters, "voters", voter_count, LIMIT_VOTER_COUNT_MAX, LIMIT_NAME_SIZE_MAX) \
    FIELD(14, U64, fence, NULL)

// The first reply to CONTROL_WATCH confirms the subscription; later ones report dropped events.
#define CONTROL_WATCH_FIELDS(FIELD) \
    FIELD(1, TIME, wall_ms, "time") \
    FIELD(2, U64, dropped_count, "left_out_count") /* since the previous reply.watch */

// ---- queues; these replies can come from other nodes, which are not trusted, so ranges are checked ----

// The run queue of one node.
#define CONTROL_QUEUE_FIELDS(FIELD) \
    FIELD(1, SHORT_TEXT, node, "node", LIMIT_NAME_SIZE_MAX) \
    FIELD(2, SHORT_TEXT, discipline, "discipline", LIMIT_NAME_SIZE_MAX) /* such as "round-robin:1s" */ \
    FIELD(3, BOOL, is_own, "is_own") /* the discipline was set for this node, not for the whole fleet */ \
    FIELD(4, RESOURCES, capacity, "capacity") \
    FIELD(5, RESOURCES, used, "used") \
    FIELD(6, U32, running, "running") \
    FIELD(7, U32, frozen, "frozen") \
    FIELD(8, U32, waiting, "waiting") \
    FIELD(40, U32, jobs_owned, "jobs_owned") \
    /* Such a node is listed only if the request has `tasks`; the entries are what awaits its return */ \
    FIELD(41, BOOL, is_offline, "offline")

#define CONTROL_QUEUE_ENTRY_FIELDS(FIELD) \
    FIELD(3, ID, run, "run", run_id) \
    FIELD(2, JOB, job, "job") \
    FIELD(1, SHORT_TEXT, node, "node", LIMIT_NAME_SIZE_MAX) \
    FIELD(4, ENUM, state, "state", control_queue_state, CONTROL_FROZEN) \
    FIELD(5, RANGE, priority, "priority", uint32_t, 0, 100) \
    FIELD(6, INSTANT, due_ms, "due") \
    /* Time that the run has spent waiting, running and frozen so far */ \
    FIELD(7, SPAN, waited_ms, "waited_ms") \
    FIELD(8, SPAN, ran_ms, "ran_ms") \
    FIELD(9, SPAN, frozen_ms, "frozen_ms") \
    FIELD(10, SPAN, length_ms, NULL) /* expected duration */ \
    FIELD(11, SPAN, spread_ms, NULL) /* its uncertainty */ \
    FIELD(12, ENUM, length_from, "length_from", control_length, CONTROL_LENGTH_LEARNT) \
    /* Predicted start and end, or 0 if too far ahead; once the run has started, its actual start */ \
    FIELD(13, INSTANT, start_ms, "start") \
    FIELD(14, INSTANT, end_ms, "end") \
    FIELD(15, BOOL, is_guess, "is_guess") /* the prediction rests on a run of unknown duration */ \
    FIELD(16, JOB, behind, "behind") /* job whose run must end first; "" if none or not predictable */ \
    FIELD(17, RANGE, behind_priority, NULL, uint32_t, 0, 100) \
    /* Concurrency group whose limit the run waits for; `behind` then names a job that runs in that group */ \
    FIELD(30, NAME, group, "group") \
    FIELD(31, U32, group_limit, NULL) \
    FIELD(32, U32, group_held, NULL) \
    /* Node whose reply the group's owner needs before it lets any run of the group start */ \
    FIELD(33, NAME, group_awaited, "group_awaited") \
    FIELD(410, U32, key_slots, NULL) /* slot limit of the signer's key if the run waits for it, or 0 */ \
    FIELD(626, U32, task, NULL) /* its number in a batch, or 0 */ \
    FIELD(413, REASON, waits_for, "waits_for") /* set if the run is not in the node's run queue yet */ \
    FIELD(411, BOOL, is_slot_reserved, "is_slot_reserved") /* the last slot is for keys without limits */ \
    FIELD(412, BOOL, awaits_votes, "awaits_votes") /* at-most-once, and without a majority so far */

// ---- metrics (proto/local/metrics_counters.h) ----

// How often an outcome has occurred.
#define CONTROL_COUNT_FIELDS(FIELD) \
    FIELD(1, RANGE, outcome, NULL, enum ledger_status, LEDGER_DENIED, LEDGER_OK) \
    FIELD(2, SHORT_TEXT, reason, "reason", LIMIT_NAME_SIZE_MAX) \
    FIELD(3, U64, count, "count")

#define CONTROL_TRAFFIC_FIELDS(FIELD) \
    FIELD(1, SHORT_TEXT, name, "name", LIMIT_NAME_SIZE_MAX) /* of the traffic class */ \
    FIELD(2, U64, sent_bytes, "sent_bytes") \
    FIELD(3, U64, received_bytes, "received_bytes")

// Metrics of one node. Its counters restart from zero when its network process restarts.
#define CONTROL_METRICS_FIELDS(FIELD) \
    FIELD(1, SHORT_TEXT, node, "node", LIMIT_NAME_SIZE_MAX) \
    FIELD(2, ENUM, state, "state", control_state, CONTROL_UNCONFIRMED) /* as the asked node sees it */ \
    FIELD(3, SHORT_TEXT, version, "version", LIMIT_NAME_SIZE_MAX) \
    /* False if the node is offline, slow or does not support the query; all figures are then 0 */ \
    FIELD(4, BOOL, answered, "answered") \
    FIELD(721, BOOL, is_unasked, "unasked") /* one of many online workers */ \
    FIELD(5, U64, up_ms, "up_ms") \
    FIELD(6, BOOL, accepts_work, "accepts_work") \
    FIELD(7, BOOL, clock_trusted, "clock_trusted") \
    FIELD(8, I64, clock_offset_ms, NULL) /* offset from the median of the other clocks */ \
    FIELD(9, U32, members_alive, "members_alive") \
    FIELD(10, U32, members_suspect, "members_suspect") \
    FIELD(11, U32, members_dead, "members_dead") \
    FIELD(30, U32, zones_differing, "zones_differing") /* zones in use that differ, or that nodes lack */ \
    FIELD(31, U32, voters_needed, "voters_needed") /* as in struct control_voters */ \
    FIELD(32, U32, voters_available, "voters_available") \
    FIELD(12, U32, jobs_owned, "jobs_owned") \
    FIELD(13, U32, running, "running") \
    FIELD(14, U32, waiting, "waiting") \
    FIELD(15, ENUM, storage, "storage", member_storage, MEMBER_STORAGE_FAILED) \
    /* Storage used, its limit, and free disk space; all 0 if not yet measured */ \
    FIELD(16, U64, storage_bytes, "storage_bytes") \
    FIELD(17, U64, storage_max_bytes, "storage_max_bytes") \
    FIELD(18, U64, disk_free_bytes, "disk_free_bytes") \
    FIELD(40, U64, storage_repaired_ms, NULL) /* Unix time, or 0 */ \
    FIELD(19, U64, takeovers, "takeovers") \
    FIELD(20, U64, rejected, "rejected") \
    FIELD(21, PARTS, outcomes, "outcomes", outcome_count, CONTROL_COUNTER_COUNT_MAX, control_count, Count) \
    /* Histogram of start delays; the bucket bounds are in metrics_bounds_ms */ \
    FIELD(22, COUNTS, late_counts, "late_counts", late_bucket_count, METRICS_BUCKET_COUNT) \
    FIELD(23, U64, late_sum_ms, "late_sum_ms") \
    FIELD(24, PARTS, traffic, "traffic", traffic_count, CONTROL_COUNTER_COUNT_MAX, control_traffic, Traffic)

// Whether a job is failing, and when it last succeeded and failed.
#define CONTROL_JOB_HEALTH_FIELDS(FIELD) \
    FIELD(1, JOB, job, "job") \
    FIELD(2, BOOL, paused, "paused") \
    FIELD(1510, PART, rollout, NULL, control_rollout, Rollout)\
    FIELD(282, BOOL, is_per_node, NULL) /* the job runs on every node; the next three count those */ \
    FIELD(280, U32, healthy_count, NULL) \
    FIELD(283, U32, failing_count, NULL) /* unlike `failing`, ignores what only offline nodes caused */ \
    FIELD(281, U32, offline_count, NULL) \
    /* A node that stores the job's history has replied; the fields below are valid only then */ \
    FIELD(3, BOOL, is_reported, "known") \
    FIELD(4, U32, failing, "failing") /* 1 or 0; for a per-node job, the number of nodes where it fails */ \
    FIELD(5, INSTANT, last_success_ms, "last_success") /* for a per-node job, the oldest of its nodes */ \
    FIELD(6, INSTANT, last_failure_ms, "last_failure") \
    FIELD(7, OUTCOME, last_failure, "last_failure_outcome")

// ---- batches (proto/record/task_list.h) ----

#define CONTROL_BATCH_FIELDS(FIELD) \
    FIELD(1, JOB, batch, "batch") \
    FIELD(2, TEXT, command, "command") /* of its latest submission; may be truncated */ \
    FIELD(3, OUTCOME, status, "outcome") \
    FIELD(4, U32, task_count, "task_count") /* the sum of the next six fields */ \
    FIELD(5, U32, ok_count, "tasks_ok") \
    FIELD(6, U32, failed_count, "tasks_failed") \
    FIELD(7, U32, unrun_count, "tasks_not_run") \
    FIELD(8, U32, running_count, "tasks_running") \
    FIELD(9, U32, waiting_count, "tasks_waiting") \
    FIELD(10, U32, missing_count, "tasks_missing") /* submitted, but not received by this node */ \
    FIELD(626, U32, cancelled_count, "tasks_cancelled") /* part of `unrun_count` */ \
    FIELD(627, U32, paused_count, "tasks_paused") /* part of `waiting_count` */ \
    FIELD(628, REASON, denial, NULL) /* set if no unfinished task has a key that may start it */ \
    FIELD(11, INSTANT, submitted_ms, "submitted") \
    FIELD(12, INSTANT, started_ms, "started") \
    FIELD(13, INSTANT, ended_ms, "ended") \
    FIELD(14, INSTANT, predicted_end_ms, "predicted_end") \
    FIELD(15, INSTANT, expires_ms, "expires")

#define CONTROL_BATCH_TASK_FIELDS(FIELD) \
    FIELD(1, JOB, batch, "batch") \
    FIELD(3, U32, number, "task") \
    FIELD(626, U32, submission, NULL) \
    FIELD(627, BOOL, is_paused, "is_paused") \
    FIELD(628, BOOL, is_cancelled, NULL) /* an operator has cancelled it, perhaps after its end */ \
    FIELD(629, REASON, failure, NULL) /* while it waits for a retry: why its last attempt failed */ \
    FIELD(5, TEXTS, arguments, "args", argument_count, TASK_LIST_ARGUMENT_COUNT_MAX, \
          TASK_LIST_ARGUMENTS_SIZE_MAX) \
    FIELD(4, U32, priority, "priority") \
    FIELD(6, SPAN, length_ms, NULL) \
    FIELD(7, RESOURCES, demand, "demand") \
    FIELD(2, JOB, job, "job") /* the chunk that holds the task */ \
    FIELD(8, OUTCOME, status, "outcome") /* LEDGER_OPEN until no retry follows */ \
    FIELD(9, REASON, reason, "reason") \
    FIELD(10, U32, attempt, "attempt") /* 0 if no node ever got the task; the fields below are then unset */ \
    FIELD(11, ID, run, NULL, run_id) \
    FIELD(12, TEXT_OR_NULL, node, "node") \
    FIELD(13, I32, exit_code, NULL) \
    FIELD(14, INSTANT, started_ms, "started") \
    FIELD(15, INSTANT, ended_ms, "ended")

// clang-format on

#endif
