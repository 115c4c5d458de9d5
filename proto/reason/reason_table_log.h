// reason_table_log.h - the reason codes of event-log entries and status findings; part of reason_table.h.
#ifndef PROTO_REASON_REASON_TABLE_LOG_H
#define PROTO_REASON_REASON_TABLE_LOG_H

// clang-format off
#define REASON_TABLE_LOG(ROW) \
    REASON_TABLE_LOG_NODE(ROW) REASON_TABLE_LOG_JOB(ROW) REASON_TABLE_WHY(ROW) REASON_TABLE_CLOCK(ROW) \
    REASON_TABLE_FINDING(ROW)

// Event-log entries about a node. Their texts have no subject, because they are shown after the name of the
// node that wrote them.
#define REASON_TABLE_LOG_NODE(ROW) \
    ROW(LOG_AGENT_STARTED, OTHER, "agent started (generation {generation:number})") \
    ROW(LOG_SLEPT, OTHER, "was stopped or asleep for {gap:duration}; reacquiring its jobs") \
    ROW(LOG_NODE_LOST, OTHER, "lost contact with {node}") \
    ROW(LOG_NODE_LEFT, OTHER, "saw {node} leave the fleet") \
    ROW(LOG_NODE_BACK, OTHER, "regained contact with {node}") \
    ROW(LOG_NODE_EXPELLED, OTHER, "node {node} was expelled") \
    ROW(LOG_EXPELLED, OTHER, "this node was expelled") \
    ROW(LOG_DRAINED, OTHER, "drained by an operator") \
    ROW(LOG_UNDRAINED, OTHER, "no longer drained; accepts work again") \
    ROW(LOG_RUNNER_FAILED, OTHER, "the runner cannot start jobs") \
    ROW(LOG_RUNNER_RECOVERED, OTHER, "the runner can start jobs again") \
    ROW(LOG_STALLED, OTHER, "stalled: {cause:reason}; leaving its jobs to other nodes") \
    ROW(LOG_STALL_ENDED, OTHER, "no longer stalled; taking its jobs back") \
    ROW(STALL_STARVED, OTHER, "it gets too little CPU time or memory") \
    ROW(STALL_RUNNER, OTHER, "its runner does not start runs") \
    ROW(STALL_DISK, OTHER, "its disk writes do not complete") \
    ROW(STALL_NO_LINKS, OTHER, "it has no TCP connection to any node") \
    ROW(STALL_RECOVERING, OTHER, "it recovered only recently") \
    ROW(LOG_DISK_FULL, OTHER, "the disk is full: new job definitions are rejected") \
    ROW(LOG_DISK_FAILED, OTHER, "disk writes are failing: this node schedules no runs") \
    ROW(LOG_STORE_AT_LIMIT, OTHER, \
        "the database reached its size limit of {limit_kib:number} KiB, so the oldest output and history " \
        "were deleted|; raise `agent --store-size` or free disk space to keep more") \
    ROW(LOG_DISK_RECOVERED, OTHER, "the disk has free space again") \
    ROW(LOG_CLONE_PASSIVE, OTHER, "runs no jobs: it is a clone of the node at {address}") \
    ROW(LOG_CLONE_ACTIVE, OTHER, "took over the identity of the node it was cloned from, which is offline") \
    ROW(LOG_ADDRESS_CHANGED, OTHER, "now reachable at {addresses}") \
    ROW(LOG_DISCIPLINE_CHANGED, OTHER, "the queue discipline is now {discipline}") \
    ROW(LOG_CLOCK_TRUSTED, OTHER, "the clock is trusted again") \
    ROW(LOG_CLOCK_UNTRUSTED, OTHER, "the clock is not trusted: {cause:reason}") \
    ROW(LOG_CLOCK_SET_FORWARD, OTHER, "the clock was set forward by {step:duration}") \
    ROW(LOG_CLOCK_SET_BACK, OTHER, "the clock was set back by {step:duration}; nothing runs twice") \
    ROW(LOG_CLOCK_JUMP_UNDONE, OTHER, \
        "the clock was {ahead:duration} ahead; records with future timestamps were discarded") \
    ROW(LOG_RESULT_DISCARDED, OTHER, \
        "discarded the result of run {run} ({status}, exit code {exit_code:number}): its job was deleted or " \
        "replaced, and the network process has restarted") \
    ROW(LOG_CLOCK_VOUCHED, OTHER, "an operator marked the clock as trusted") \
    ROW(LOG_CLOCK_UNVOUCHED, OTHER, "an operator stopped marking the clock as trusted")

// Event-log entries about a job or one of its due times.
#define REASON_TABLE_LOG_JOB(ROW) \
    ROW(LOG_FIRST_OWNER, OTHER, "became the job's first owner (nodes asked: {asked:number})") \
    ROW(LOG_TOOK_OVER, OTHER, "took over the job (epoch {epoch:number}, nodes asked: {asked:number})") \
    ROW(LOG_REACQUIRED_AFTER_RETURN, OTHER, \
        "reacquired the job after a node came back (epoch {epoch:number}, nodes asked: {asked:number})") \
    ROW(LOG_REACQUIRED_AFTER_RECORDS, OTHER, \
        "reacquired the job after new records arrived (epoch {epoch:number}, nodes asked: {asked:number})") \
    ROW(LOG_TAKEOVER_UNANSWERED, OTHER, \
        "stopped waiting for {node}, which has not answered the takeover for {silent:duration}") \
    ROW(LOG_CAUGHT_UP, OTHER, "caught up on due times that passed while no node was online: {count:number}") \
    ROW(LOG_TRIGGERED, OTHER, "triggered by {cause:reason}") \
    ROW(LOG_MANUAL_RUN, OTHER, \
        "manual run requested by {user}[; variables: {variables}][; arguments: {arguments}]") \
    ROW(LOG_MANUAL_RETRY, OTHER, \
        "retry requested by {user}[; variables: {variables}][; arguments: {arguments}]") \
    ROW(LOG_NO_ARGUMENTS, OTHER, "no arguments") \
    ROW(LOG_FILE_CHANGED, OTHER, "file changed: {path}") \
    ROW(LOG_STREAM_RECOVERED, OTHER, "the stream has no problem any more") \
    ROW(LOG_WATCH_RECOVERED, OTHER, "the watched path is accessible again") \
    ROW(LOG_EVENTS_RESUMED, OTHER, "events are no longer held back by the hourly rate limit") \
    ROW(LOG_UPSTREAM_NOT_OK, OTHER, \
        "not triggered: the outcome of upstream job {upstream:job} was {outcome}") \
    ROW(LOG_UPSTREAM_RANGE_TOO_LONG, OTHER, \
        "this node missed more than {limit:number} runs of {upstream:job} at once; the tasks that follow " \
        "its runs from {first:time} to {last:time} stay open until their catch-up window closes") \
    ROW(LOG_CONDITION_WAIT, OTHER, "waiting up to {limit:duration} for a condition: {condition:reason}") \
    ROW(LOG_OFFLOADED, OTHER, "dispatched to {node}, which has free capacity") \
    ROW(LOG_CLAIM_UNCONFIRMED, OTHER, "stopped waiting for the replica {node} to store the claim") \
    ROW(LOG_RUNNER_DENIED, OTHER, "denied by the runner (rule {rule:number}): {cause:reason}") \
    ROW(LOG_ADOPTED, OTHER, "adopted the run, which was still in progress") \
    ROW(LOG_EXECUTOR_DIED, OTHER, "{node} died after claiming attempt {attempt:number}") \
    ROW(LOG_EXECUTOR_UNREACHABLE, OTHER, "took attempt {attempt:number} back from {node}, which is unreachable") \
    ROW(LOG_RETRY, OTHER, "retrying as attempt {attempt:number} (attempt {previous:number}: {outcome})") \
    ROW(LOG_WAITS_FOR_LOCAL_TIME, OTHER, \
        "waits until {until:time}, when the run is due by this node's time zone data; update tzdata") \
    ROW(LOG_WRONG_CLOCK_RUN_ENDED, OTHER, "a run that started while the clock was wrong has ended: {outcome}")

// Entries that `katydid why` derives from the run history, and its explanations for a due time that has no
// record.
#define REASON_TABLE_WHY(ROW) \
    ROW(LOG_CLAIMED, OTHER, "claimed attempt {attempt:number}") \
    ROW(LOG_FANOUT_CLAIMED, OTHER, "claimed the run to coordinate its tasks") \
    ROW(LOG_DISPATCHED, OTHER, "dispatched attempt {attempt:number} to {node}") \
    ROW(LOG_RUN_STARTED, OTHER, "started run {run}") \
    ROW(LOG_OUTCOME, OTHER, "{outcome}[: {cause:reason}]") \
    ROW(LOG_RANGE_OUTCOME, OTHER, "{outcome} (one of {count:number} due times)[: {cause:reason}]") \
    ROW(LOG_RUN_EXITED, OTHER, "{outcome}: exit {exit_code:number}[, {cause:reason}]") \
    ROW(LOG_RUN_SIGNALED, OTHER, "{outcome}: ended by signal {signal:number}[, {cause:reason}]") \
    ROW(LOG_HAS_OUTPUT, OTHER, "log: katydid logs {run}") \
    ROW(LOG_NO_OUTPUT, OTHER, "no output") \
    ROW(LOG_REPLICAS, OTHER, "replicas {count:number}/{wanted:number}: {nodes}") \
    ROW(WHY_NOT_DUE, OTHER, "the job was not due at that time") \
    ROW(WHY_IN_FUTURE, OTHER, "this due time is in the future[; {suspension:reason}]") \
    ROW(WHY_BEFORE_SCHEDULE, OTHER, "this time is before the current schedule took effect") \
    ROW(WHY_JOB_DELETED, OTHER, "the job was deleted before anything was recorded for this due time") \
    ROW(WHY_UPSTREAM, OTHER, \
        "upstream job {job:job} {state}[ at {ended:time}][, due {due:time}][ ({cause:reason})]") \
    ROW(HISTORY_ENDS, OTHER, \
        "the history of {job:job} ends at {until:time}: runs up to then were deleted {cause:reason}") \
    ROW(PRUNED_BY_AGE, OTHER, \
        "because of their age; raise `keep.for` to keep more, and `agent --keep-for` if it is set") \
    ROW(PRUNED_BY_COUNT, OTHER, \
        "because of their number; raise `keep.runs` to keep more, and `agent --keep-runs` if it is set") \
    ROW(PRUNED_BY_SIZE, OTHER, \
        "because a node's database reached its size limit; raise `agent --store-size`, or lower " \
        "`keep.runs` of frequent jobs to make room") \
    ROW(WHY_NO_RECORD, OTHER, "this node has no record of this due time") \
    ROW(HISTORY_NOT_COPIED, OTHER, \
        "the history of {job:job} may be incomplete up to {until:time}: earlier runs were not copied to a " \
        "new or returning replica")

// Why a node does not trust its clock.
#define REASON_TABLE_CLOCK(ROW) \
    ROW(CLOCK_BEFORE_BUILD, OTHER, "it shows a time before this program was built") \
    ROW(CLOCK_BEFORE_STORED, OTHER, "it is earlier than the last time saved on this node") \
    ROW(CLOCK_BEHIND, OTHER, "it is {offset:duration} behind the other nodes ({count:number} compared)") \
    ROW(CLOCK_AHEAD, OTHER, "it is {offset:duration} ahead of the other nodes ({count:number} compared)")

// Problems that `katydid status` lists as needing attention.
#define REASON_TABLE_FINDING(ROW) \
    ROW(FINDING_EXPELLED, OTHER, \
        "this node was expelled from its fleet and runs no jobs; to rejoin, run `katydid invite` on " \
        "another node, then `katydid join --new-identity -` here") \
    ROW(FINDING_NOT_MEMBER, OTHER, \
        "this node is not a member of its fleet, because its admission is no longer valid; to rejoin, run " \
        "`katydid invite` on another node, then `katydid join --new-identity -` here") \
    ROW(FINDING_IS_CLONE, OTHER, \
        "this is a clone of node {node} at {address} and runs no jobs; to make it a separate node, run " \
        "`katydid invite` on another node, then `katydid join --new-identity -` here") \
    ROW(FINDING_DISK_FULL, OTHER, \
        "the disk is full: new job definitions are rejected; free some space in the node's directory" \
        "[, which needs {needed_kib:number} KiB free]") \
    ROW(FINDING_STORE_EXCEEDED, OTHER, \
        "the history takes {used_kib:number} KiB, more than `agent --store-size`, because unfinished runs or " \
        "recent events still need it|; cancel what waits in `katydid queue`, or raise that size") \
    ROW(FINDING_DISK_FAILED, OTHER, \
        "disk writes are failing: this node schedules no runs; replace the disk") \
    ROW(FINDING_STORAGE_LOST_HISTORY, OTHER, \
        "damaged storage was repaired at {at:time}: all jobs were kept, but runs, output, events and " \
        "one-off work from before may be missing, and no peer is online to restore them") \
    ROW(FINDING_STORAGE_LOST_JOBS, OTHER, \
        "damaged storage was repaired at {at:time}: jobs, changes to them and history may be missing, and " \
        "no peer is online to restore them[; lost jobs: {jobs}]") \
    ROW(FINDING_UPGRADE_UNDONE, OTHER, \
        "this node undid an upgrade at {at:time}: all jobs were kept, but runs, output, events and " \
        "one-off work from its trial may be missing, and no peer is online to restore them^katydid status") \
    ROW(FINDING_FILES_NO_SPACE, OTHER, \
        "{node} has no space for files[ of job {job}]; free disk space there, or raise `agent --files-size`@katydid status") \
    ROW(FINDING_FILES_UNAVAILABLE, OTHER, \
        "{node} cannot fetch files[ of job {job}]: no online node has them all; start the offline nodes, " \
        "or attach or collect the files again@katydid status") \
    ROW(FINDING_FILES_DROPPED, OTHER, \
        "{node} has deleted the oldest collected files[ of job {job}] for lack of space; keep fewer runs, " \
        "free disk space there, or raise `agent --files-size`@katydid status") \
    ROW(FINDING_FILES_DAMAGED, OTHER, \
        "{node} has read a damaged copy of files or payloads[ of job {job}][ from {holder}]; a disk may be " \
        "failing@katydid status") \
    ROW(LOG_STORAGE_REPAIRED, OTHER, "damaged storage was repaired at {at:time}; the disk may be failing") \
    ROW(FINDING_RUNNER_FAILED, OTHER, \
        "no job can start on this node because the runner cannot write its journal; check the disk of the " \
        "node's directory, then restart the agent") \
    ROW(FINDING_CLOCK_WENT_BACK, OTHER, \
        "the clock went back: due times up to {until:time} have already run, so calendar jobs wait until " \
        "then; interval jobs continue|; set the clock if it is wrong^katydid clock") \
    ROW(FINDING_CLOCK_UNTRUSTED, OTHER, \
        "the clock is not trusted: {cause:reason}; set it, or run `katydid clock trust`^katydid clock") \
    ROW(FINDING_UNCONFINED, OTHER, "the network process is not confined: {cause}^katydid status --node") \
    ROW(FINDING_NOT_LISTENING, OTHER, \
        "cannot listen on {address}: {cause}; the agent keeps trying, or choose another address with " \
        "--{option}") \
    ROW(FINDING_PORT_TAKEN, OTHER, \
        "another program has taken port {port:number}, so this node listens on {other:number}; stop that " \
        "program, and run `katydid restart`") \
    ROW(FINDING_OVERLOADED, OTHER, \
        "{node} is overloaded: more nodes are connecting than it can admit, so they wait and try again; " \
        "add peers if this lasts") \
    ROW(FINDING_SOCKETS_FULL, OTHER, \
        "{node} is closing links because all are in use; raise its agent's limit of open " \
        "files (LimitNOFILE, `ulimit -Hn`), or add peers") \
    ROW(FINDING_NO_HTTP_TOKEN, OTHER, "cannot serve HTTP: DIR/net/{file}: {cause}") \
    ROW(FINDING_ISOLATED, OTHER, \
        "no other node is reachable: check the network; if the other nodes have new addresses, run " \
        "`katydid rejoin ADDRESS` with one of them^ip address") \
    ROW(FINDING_NODE_OFFLINE, OTHER, \
        "node {node} has been offline for {silent:duration}; to find out why, run `katydid doctor`") \
    ROW(FINDING_NODE_LONG_OFFLINE, OTHER, \
        "node {node} has been offline for {silent:duration}; if it is gone for good, run `katydid expel " \
        "{node}`") \
    ROW(FINDING_NO_ANSWER, OTHER, \
        "node {node} did not answer, so this report may be incomplete|; run `@katydid status` there") \
    ROW(FINDING_JOBS_UNKNOWN, OTHER, \
        "node {node} did not answer, so the state of its jobs is unknown: {jobs}[ and {more:number} " \
        "more]|; run `@katydid status` there") \
    ROW(FINDING_NODE_DISK_FULL, OTHER, \
        "node {node} is degraded: its disk is full|; run `@katydid status` there") \
    ROW(FINDING_NODE_DISK_FAILED, OTHER, \
        "node {node} is degraded: its disk writes are failing|; run `@katydid status` there") \
    ROW(FINDING_NODE_RUNNER_FAILED, OTHER, \
        "node {node} is degraded: its runner cannot write its journal|; run `@katydid status` there") \
    ROW(FINDING_NODE_POLICY_INVALID, OTHER, \
        "node {node} starts no job, because its policy file is missing or invalid|; run `@katydid status` there") \
    ROW(FINDING_NODE_CLOCK_UNTRUSTED, OTHER, \
        "node {node} is degraded: its clock is not trusted|; run `katydid status` there") \
    ROW(FINDING_TAKEOVER_BLOCKED, OTHER, \
        "node {node} does not answer takeover requests, so some runs may be duplicated; run " \
        "`@katydid doctor` there") \
    ROW(FINDING_RECORDS_IGNORED, OTHER, \
        "node {node} reported runs of job {job:job} that it may not execute, so its records are ignored; if " \
        "the node may be compromised, run `katydid expel {node}`") \
    ROW(FINDING_WORKER_REFUSED, OTHER, \
        "worker {node} sent what a worker may not send ({kind}), and it was refused; if the device may be " \
        "compromised, run `katydid expel {node}`") \
    ROW(SHARE_USED_UP, OTHER, "{kind} {owner} has used up its share of {table}|; {remedy}") \
    ROW(LOG_EXPIRED_UNRECORDED, OTHER, \
        "expired events and run requests that may lack a `missed` row, because the key is over its share or " \
        "quarantined: {count:number}") \
    ROW(LOG_BACKLOG_FULL, OTHER, "runs of this key's jobs are being dropped, and may get no record") \
    ROW(FINDING_OLD_PEER, OTHER, "peer {node} has version 1.0, so it cannot give work to newer workers or hide other jobs from them; upgrade it") \
    ROW(FINDING_FLOOD, OTHER, \
        "node {node} signed more records about {job:job} in a minute than this node stores, so its history here " \
        "is incomplete; give the job a --rate, or run `katydid expel {node}` if the node may be compromised") \
    ROW(FINDING_GUEST_DROPPED, OTHER, \
        "dropped a connection of uid {uid:number}, which left over 32 MiB of replies unread; " \
        "stop that user's katydid commands, or remove the user from the group of `agent --group`") \
    ROW(FINDING_WORKER_THROTTLED, OTHER, \
        "worker {node} sends history faster than a worker may, so it arrives late; reduce the output of its " \
        "jobs, or run `katydid expel {node}` if the device may be compromised") \
    ROW(FINDING_UPLOAD_WAITS, OTHER, \
        "changes made on worker {node} wait there, because key {key} has used up its share; remove some of " \
        "its jobs, or raise `katydid key grant {key} --triggers`") \
    ROW(FINDING_NODE_STALLED, OTHER, \
        "node {node} is stalled: {cause:reason}|; it owns only the jobs that no other node can run") \
    ROW(FINDING_NODE_CLONED, OTHER, \
        "node {node} was cloned: the clone at {address} runs no jobs until you run `katydid join --new-identity " \
        "-` there, with a token from `katydid invite`") \
    ROW(FINDING_DUPLICATE_NAME, OTHER, \
        "two nodes are named {node}: jobs pinned to that name run on the newer one; to remove the older " \
        "one, run `katydid expel {id}`") \
    ROW(FINDING_NAME_CONTESTED, OTHER, \
        "two nodes are named {node}: node {id} was invited by a restricted key and runs no jobs pinned to " \
        "that name; see `katydid members`, and remove the wrong one with `katydid expel ID`") \
    ROW(FINDING_READ_FAILED, OTHER, \
        "a read from the database failed on {node}, so runs may be late, repeat or be reported wrongly; " \
        "check that node's memory and disk, and whether another node floods its history, then run `katydid restart` there") \
    ROW(FINDING_WORK_EXPIRED, OTHER, \
        "{node} was offline or cut off when an event or one-off work[ ({job})] expired, so some of its runs " \
        "may be missing; its log names each; check what has run before you send them again") \
    ROW(FINDING_CHANGES_NOT_FETCHED, OTHER, \
        "this node cannot fetch the history of changes from {node}, so `katydid history` may be incomplete; " \
        "run `katydid doctor` on both") \
    ROW(FINDING_TOKEN_OVERUSED, OTHER, \
        "peers that were out of touch admitted more nodes than a token allows, last {node}; check `katydid " \
        "members`, then `katydid expel` the surplus or keep all with `katydid invite --revoke`") \
    ROW(FINDING_INVITE_REUSED, OTHER, \
        "node {inviter} admitted both {node} and {other} for one use of an invite, so it may be " \
        "compromised, and neither gets new secrets; remove any node that you do not know with " \
        "`katydid expel NODE`") \
    ROW(FINDING_RUNNER_KEY_CONFLICT, OTHER, \
        "node {node} joined twice with different runner keys, so it may be compromised and gets no new " \
        "secrets; replace it with `katydid invite --replace NODE`") \
    ROW(FINDING_ZONE_DATA_DIFFERS, OTHER, \
        "time zone data differs for {zone} from that of node {node}: {here} here, {there} there; jobs " \
        "follow the rules on {counting}|; update tzdata on all nodes") \
    ROW(FINDING_ZONE_UNKNOWN, OTHER, "{cause:reason}") \
    ROW(FINDING_KEY_EXPIRING, OTHER, \
        "the key of operator {operator} expires in {left:duration}, which stops the jobs it signed " \
        "({jobs:number}); renew it with `katydid key grant {operator} --expires TIME`^katydid key list") \
    ROW(FINDING_KEY_EXPIRED, OTHER, \
        "the key of operator {operator} has expired: run `katydid key revoke {operator} --adopt` to " \
        "prevent backdated records, or renew it with `katydid key grant`^katydid key list") \
    ROW(FINDING_KEY_POSTDATED, OTHER, \
        "the key of operator {operator} is not valid: it was granted while a clock was far ahead; grant " \
        "it again with `katydid key grant {operator} --expires TIME`^katydid key list") \
    ROW(FINDING_VOTERS_AT_RISK, OTHER, \
        "only {available:number} of {count:number} voters can vote (missing: {missing}), so one more failure " \
        "blocks all at-most-once jobs|; see `^katydid voters`") \
    ROW(FINDING_VOTERS_NO_MAJORITY, OTHER, \
        "at-most-once jobs are blocked: {available:number} of {count:number} voters can vote (missing: " \
        "{missing}), which is no majority|; see `^katydid voters`") \
    ROW(FINDING_VOTERS_PENDING, OTHER, \
        "at-most-once jobs are blocked until a majority of the previous voters confirms the new voter list" \
        "[; waiting for {missing}]|; see `^katydid voters`") \
    ROW(FINDING_VOTER_REMOVED, OTHER, \
        "voter {node} is no longer a peer of the fleet, and no other node inherits its vote|; choose the voters " \
        "again with `katydid voters set`^katydid voters") \
    ROW(FINDING_AUTHORITY_FORK, OTHER, \
        "the root key signed two different authority log entries with the same number; find out who has a " \
        "copy of it|; see `^katydid key log`") \
    ROW(FINDING_AUTHORITY_VOID, OTHER, \
        "a root key was used behind the back of its replacement; void entries of the authority log: " \
        "{count:number}|; see `^katydid key log`") \
    ROW(FINDING_AUTHORITY_RIVAL, OTHER, \
        "a replaced key has named other root keys, and the nodes that it reached first obey those|; compare " \
        "`^katydid key log` on each node, and expel those that differ") \
    ROW(FINDING_AUDIT_FILLING, OTHER, \
        "key {key} has used three quarters of its space in the history of changes, and is refused once that is " \
        "full|; replace the key, or raise `agent --store-size` on each peer") \
    ROW(FINDING_JOB_VOID, OTHER, \
        "job {job:job} is missing: its last change is no longer authorized, and no valid version is stored|; " \
        "add it again, and `katydid rm` it then if it is unwanted") \
    ROW(FINDING_BELOW_MIN_VERSION, OTHER, \
        "node {node} runs katydid {version}, but the fleet needs {minimum} or later|; upgrade it") \
    ROW(FINDING_JOB_OVERDUE, OTHER, "job {job:job}: {problem:reason}; see `katydid doctor {job}`") \
    ROW(FINDING_JOB_FAILED, OTHER, "job {job:job}: {outcome}; see `katydid why {job}`") \
    ROW(FINDING_CHANNEL_FAILED, OTHER, \
        "channel {channel} cannot send: {outcome}; try `katydid notify test {channel}`") \
    ROW(FINDING_JOB_PROBLEM, OTHER, "job {job:job}: {problem:reason}") \
    ROW(FINDING_REQUESTS_DROPPED, OTHER, \
        "job {job:job} has dropped accepted requests (at least {count:number}, the last at {last:time})|; see " \
        "`^katydid runs {job} --failed`, then `katydid retry RUN`, or dismiss them with `katydid cancel {job} " \
        "--dropped`") \
    ROW(FINDING_WORK_BLOCKED, OTHER, "{name:job} cannot go on: {problem:reason}|; `katydid cancel {name}` gives it up^katydid queue") \
    ROW(FINDING_BATCH_FAILED, OTHER, \
        "batch {name:job} has tasks that failed or did not run|; repeat them with `katydid retry {name} " \
        "--failed`, or give the batch up with `katydid cancel {name}`^katydid batches JOB --failed") \
    ROW(FINDING_EXEC_FAILED, OTHER, \
        "command or upgrade {name:job} has failed on some nodes|; dismiss it with `katydid cancel {name}`^katydid runs JOB") \
    ROW(FINDING_EXEC_STOPPED, OTHER, \
        "rolling command or upgrade {name:job} has stopped|; continue with `katydid resume {name}`, or give it " \
        "up with `katydid cancel {name}`^katydid runs JOB") \
    ROW(FINDING_NODE_AVOIDED, OTHER, \
        "job {job:job} works on other nodes, but {nodes:reason}; see `katydid runs {job:job}`") \
    ROW(FINDING_NODE_AVOIDED_BY_BATCH, OTHER, \
        "batch {batch:job} works on other nodes, but {nodes:reason}; see `katydid batches {batch:job}`") \
    ROW(FINDING_REPORTED, OTHER, "another node reports: {problem:reason}") \
    ROW(FINDING_EDIT_JOB, OTHER, "`katydid edit {job:job}`") \
    ROW(FINDING_MORE, OTHER, "and {count:number} more")
// clang-format on

#endif
