// reason_table_job.h - the reason codes of job problems, skip records and results; part of reason_table.h.
#ifndef PROTO_REASON_REASON_TABLE_JOB_H
#define PROTO_REASON_REASON_TABLE_JOB_H

// clang-format off
#define REASON_TABLE_JOB(ROW) \
    /* Suspended jobs */ \
    ROW(PAUSED, PAUSED, \
        "paused[ by {user}][ until {until:time}][: {note}][ (the first of {count:number} pauses)]") \
    ROW(SELF_PAUSED, SELF_PAUSED, \
        "paused itself after the run of {run:time} failed ({count:number} in a row)|; run `^katydid resume " \
        "{job:job}`") \
    ROW(DRAINED, DRAINED, "the node is drained") \
    ROW(UNTIL_UNDRAINED, OTHER, "starts if the drain ends by {until:time}") \
    ROW(BLACKOUT_UNTIL, BLACKOUT, "blackout until {until:time}^katydid next JOB") \
    ROW(BLACKOUT_UNTIL_AT_LEAST, BLACKOUT, "blackout until at least {until:time}^katydid next JOB") \
    ROW(BLACKOUT, BLACKOUT, "blackout^katydid next JOB") \
    ROW(BEFORE_NOT_BEFORE, OTHER, "before the job's not_before time") \
    ROW(AFTER_NOT_AFTER, OTHER, "after the job's not_after time") \
    /* Job problems */ \
    ROW(JOB_DENIED, DENIED, "denied: {cause:reason}") \
    ROW(ZONE_LOADING, OTHER, "waiting for time zone data^katydid members") \
    ROW(SIGNER_REVOKED, OTHER, \
        "signer revoked; if the key was stolen, the thief may have written this job, so review it before you " \
        "run `katydid key revoke {signer} --adopt`^katydid show JOB") \
    ROW(SIGNER_INVALID, OTHER, "the key that signed it is no longer valid^katydid key list") \
    ROW(SIGNER_EXPIRED, OTHER, \
        "the signer's key has expired; renew it with `katydid key grant {signer} --expires TIME`^katydid key list") \
    ROW(SIGNER_POSTDATED, OTHER, \
        "the signer's key is dated far in the future; run `katydid key grant {signer} --expires TIME`^katydid key list") \
    ROW(FEATURE_UNSUPPORTED, OTHER, "this version does not support {feature}^katydid members") \
    ROW(COUNT_WITHOUT_SCHEDULE, OTHER, \
        "`count` limits scheduled runs, so it requires a `cron` or `at` trigger, or `every` without `from: end`") \
    ROW(OWNER_TOO_OLD, OTHER, \
        "the job needs {feature}, but {node} is too old; upgrade it, then run `katydid restart`^katydid members") \
    ROW(TRIGGER_INVALID, OTHER, "trigger {trigger:number}: {error}") \
    ROW(DEFINITION_INVALID, OTHER, "{error}") \
    ROW(BLACKOUTS_NOT_SEARCHED, OTHER, "this range includes blackouts, too many to list") \
    ROW(JOB_QUARANTINED, OTHER, \
        "quarantined on {node}, whose network process crashed or hung on it twice|; report this bug, and " \
        "lift the quarantine with `katydid edit {job:job}`, `katydid rm {job}` or an upgrade") \
    ROW(RECORD_QUARANTINED, OTHER, \
        "record {record}[ of {job:job}] is quarantined and not loaded, because the network process crashed or " \
        "hung on it repeatedly|; report this bug, and replace the record or upgrade katydid") \
    ROW(KEY_QUARANTINED, OTHER, \
        "the jobs and run requests of key {key} are quarantined on {node} for an hour, because the network process kept crashing " \
        "or hanging on them|; report this bug, and if the key may be stolen, run " \
        "`katydid key revoke {key}`^katydid history") \
    ROW(KEYS_QUARANTINED, OTHER, \
        "the jobs of all keys with limits are quarantined on {node} for an hour, because the network process " \
        "kept crashing or hanging|; report this bug, and if `^katydid history` shows a flood, revoke that key") \
    ROW(KEY_UNREAD, OTHER, \
        "this node neither lists nor exports {count:number} jobs of key {key}, because the network process crashed on " \
        "them in spite of their quarantine|; report this bug, and remove them on another node or upgrade " \
        "katydid^katydid history") \
    ROW(WORKER_QUARANTINES_KEYS, OTHER, \
        "worker {node} reports that it has quarantined the jobs of a key|; `@katydid status` there says why") \
    ROW(SIGNER_QUARANTINED, OTHER, "its key is quarantined on {node}^katydid status") \
    ROW(ZONE_RULES_CHANGED, OTHER, "a change of the time zone data passed over this local time") \
    ROW(ZONE_UNKNOWN, OTHER, "time zone {zone} is unknown on this machine|: install or update tzdata") \
    ROW(ZONE_INVALID, OTHER, "time zone {zone} is unknown on this machine: {error}^katydid members") \
    ROW(ZONE_NAME_TOO_LONG, OTHER, "the time zone's name is too long") \
    ROW(QUARANTINED, OTHER, \
        "{node} and {other} went down while the job ran: it is suspended for up to an hour|; `katydid resume` lets " \
        "it go on") \
    ROW(QUARANTINED_ON_NODE, OTHER, \
        "{node} went down {count:number} times while the job ran: it is suspended for up to an hour|; `katydid " \
        "resume` lets it go on") \
    ROW(START_UNKNOWN, OTHER, \
        "a run waits for {node}, which is offline and alone knows whether it has started|; bring the node back, or " \
        "give the run up with `katydid cancel {run}`") \
    ROW(CLAIMED_BY_OFFLINE, OTHER, "no result; it may have started before its node went offline") \
    ROW(WAITS_FOR_GUARD, OTHER, "the poison-job guard") \
    ROW(UPSTREAM_ARRIVED_LATE, OTHER, \
        "the result of {upstream:job} arrived {late:duration} after it ended, beyond the catch-up window") \
    ROW(UPSTREAM_EXPIRED, OTHER, "no node could start it within the catch-up window after {upstream:job} ended") \
    ROW(JOIN_GIVEN_UP, OTHER, \
        "gave up waiting for {upstream:job}, because {limit:number} later runs are waiting too") \
    ROW(JOIN_FORGOTTEN, OTHER, \
        "gave up waiting for {upstream:job}, because the other results are too old to be kept") \
    ROW(JOIN_MAY_HAVE_RUN, OTHER, \
        "the join may already have run for {key:time}, and that history is gone; `katydid run` starts it") \
    ROW(RATE_WAITING, OTHER, \
        "rate limit reached: [{upstream:job} triggered ]more than {limit:number} runs in an hour; further " \
        "runs wait or expire (--rate)^katydid runs JOB") \
    ROW(SEE_RUNS, OTHER, "|`katydid runs {job:job}`") \
    ROW(WEBHOOK_LISTENING, OTHER, "accepts webhook requests on port {port:number}{?version:number}") \
    ROW(WEBHOOK_NO_LISTENER, OTHER, \
        "gateway {node} cannot listen on port {port:number}: {error}; choose another with `katydid hook set " \
        "{job:job} --port N`, and use `hook rotate` if another user's program may have got requests") \
    ROW(WEBHOOK_GATEWAY_DENIED, OTHER, \
        "{node} may not be the webhook's gateway: it is a worker, or outside the labels of the signer's key; " \
        "use `katydid hook set {job:job} --gateway NODE`") \
    ROW(WEBHOOK_POLICY_DENIED, OTHER, \
        "the policy of gateway {node} denies the webhook's port; change it, or use `katydid hook set {job:job}` " \
        "with another --gateway or --listen") \
    ROW(WEBHOOK_REFUSED, OTHER, \
        "webhook requests refused by {node}: {count:number} (HTTP {status:number}: {cause})^katydid show JOB") \
    ROW(DELIVERIES_ORPHANED, OTHER, \
        "{job} lost its webhook or stream here while requests or lines were waiting: {count:number}") \
    ROW(DELIVERIES_IN_DOUBT, OTHER, \
        "webhook requests wait for {node}, which may have run them; they run when it answers, or " \
        "after 3 minutes^katydid members") \
    ROW(DELIVERIES_CUT_OFF, OTHER, \
        "webhook requests wait, because neither their gateway {node} nor a majority of the peers is " \
        "reachable; check the network, or expel peers that are gone for good^katydid members") \
    ROW(DELIVERIES_OWNER_TOO_OLD, OTHER, \
        "webhook requests wait, because the job's owner {node} has version 1.0; upgrade or drain it^katydid members") \
    ROW(WEBHOOK_FILTERED, OTHER, "webhook requests that did not match the filter on {node}: {count:number}") \
    ROW(WEBHOOK_NO_SECRET, OTHER, "gateway {node} cannot verify signatures, and refuses all requests: {cause:reason}^katydid secret list") \
    ROW(WEBHOOK_SECRET_TOO_LONG, OTHER, "the secret exceeds {limit:number} bytes") \
    ROW(WEBHOOK_SECRET_WITHHELD, OTHER, "the runner's records do not give this node the webhook's secret") \
    ROW(EVENTS_QUEUED, OTHER, \
        "rate limit reached: more than {limit:number} {event:job} events an hour; further events wait or " \
        "expire (--rate)^katydid runs JOB") \
    ROW(EVENT_THROTTLED, OTHER, "throttled: at most one event in {period:duration}") \
    ROW(RATE_EXPIRED, OTHER, "expired while waiting for the limit of {limit:number} runs an hour (--rate)") \
    ROW(TRIGGERS_EDITED, OTHER, "was still waiting to start when the job's triggers were changed") \
    /* Overdue jobs */ \
    ROW(UPSTREAM_MISSING, OTHER, "it depends on {upstream:job}, which does not exist") \
    ROW(UPSTREAM_TASK_NOT_OK, OTHER, "not triggered: the outcome of {upstream:job} was {outcome}") \
    ROW(STEP_BLOCKED, OTHER, "the chain did not reach this step") \
    ROW(STEP_NOT_TAKEN, OTHER, "this branch was not taken") \
    ROW(STEP_PASSED_OVER, OTHER, "its chain run had ended without it") \
    ROW(STEP_WAITS, OTHER, "it waits for {upstream:job}") \
    ROW(STEP_DUE, OTHER, "it is due, but no run was seen|; `katydid why {job:job}` explains") \
    ROW(STEP_BY_WINDOW, OTHER, \
        "it joins by window, and so begins a chain run of its own|; see `katydid why {job:job}`") \
    ROW(STEP_REMOVED, OTHER, "it was removed from the chain") \
    ROW(STEP_CUT_OFF, OTHER, "an edit of the dependencies cut it off from its chain run") \
    ROW(STEP_GIVEN_UP, OTHER, "its chain run has stopped waiting for it") \
    ROW(JOIN_ENDED, OTHER, "it stopped waiting for its other inputs") \
    ROW(AFTER_START, OTHER, "an earlier attempt or task had run") \
    ROW(BESIDE_RUN, OTHER, "the previous run had not ended") \
    ROW(STEP_UNKNOWN, OTHER, "its outcome is unknown: no reachable node has it in its history") \
    ROW(STEP_RUNS_ONCE, OTHER, \
        "it has already run for this chain, with the earlier inputs|; `katydid retry {job:job} --again` repeats it") \
    ROW(CHAIN_AT_STEP, OTHER, "at step[ {step:job}]") \
    ROW(CHAIN_STEP_NOT_OK, OTHER, "the outcome of step[ {step:job}] was {outcome}") \
    ROW(CHAIN_TOO_LONG, OTHER, "only its first {count:number} steps are followed, and those are ok") \
    ROW(CHAIN_START_UNKNOWN, OTHER, "its outcome is unknown, because the steps before {step:job} were not found") \
    ROW(CHAIN_OLD_NODE, OTHER, "node {node} is older than 1.2, so steps after a failure or a retry may be missing") \
    ROW(BUSY_CHAIN, BUSY, "busy: the previous chain run had not ended") \
    ROW(SUMMARY_DROPPED, OTHER, \
        "more than {limit:number} runs waited for their nodes' results, so the oldest may not have triggered " \
        "their downstream jobs; shorten --catch-up-within") \
    ROW(SUMMARY_AWAITS_NODE, OTHER, \
        "a run succeeded, but its downstream jobs cannot start until one of this job's nodes is online") \
    ROW(SUMMARY_ON_WORKER, OTHER, \
        "a run succeeded, but a --spread all job that is pinned to a worker cannot start its downstream jobs; " \
        "remove --spread all, or select the worker by a label") \
    ROW(SUMMARY_EXPIRED, OTHER, \
        "a run succeeded, but did not trigger its downstream jobs, because all of this job's nodes went " \
        "offline; start them with `katydid run`") \
    ROW(SUMMARY_PRUNED, OTHER, \
        "a run outlasted the job's history without a known success, so it may not have triggered its " \
        "downstream jobs; check them with `katydid runs`, and raise --keep-runs") \
    ROW(SUMMARY_EDITED, OTHER, \
        "--spread all was removed during a run, so that run did not trigger its downstream jobs; start them " \
        "with `katydid run`") \
    ROW(SUMMARY_NODE_REMOVED, OTHER, \
        "a node was removed before its task had succeeded, so that run did not trigger the jobs that wait for " \
        "all nodes; start them or this job with `katydid run`, or repeat the step before it with `katydid retry --again`") \
    ROW(SUMMARY_NODE_DRAINED, OTHER, \
        "a drained node skipped its task, so the jobs that wait for all nodes have not started; once the node is " \
        "undrained, excluded with --not-node or removed, `katydid run` starts a new run") \
    ROW(FAILED_ON_OFFLINE_NODE, OTHER, \
        "{outcome} on {node}, which is now offline; see `katydid runs {job:job} --node {node}`") \
    ROW(HEALTH_REPORTS_DROPPED, OTHER, \
        "the table of {limit:number} health reports has no space for more, so some jobs cause no alert; " \
        "fix or pause the failing jobs that `katydid jobs` lists") \
    ROW(OVERDUE, OTHER, "overdue since {since:time}: {cause:reason}^katydid queue") \
    ROW(OVERDUE_QUEUED, OTHER, "a run is waiting for a slot or other resources") \
    ROW(OVERDUE_OTHER_KEY, OTHER, \
        "a run is waiting for {resource} that key {key} holds|; limit it with " \
        "`katydid key grant {key} --resource {resource}=AMOUNT`, and cancel its runs") \
    ROW(OVERDUE_GROUP, OTHER, "a run is waiting for group {group}") \
    ROW(OVERDUE_CONDITIONS, OTHER, "a run is waiting for its conditions") \
    ROW(OVERDUE_FILES, OTHER, "a run is waiting for its files") \
    ROW(OVERDUE_PAYLOAD, OTHER, "a run is waiting for the event's data from another node") \
    ROW(OVERDUE_PREVIOUS_RUN, OTHER, "a run is waiting for the previous one to end") \
    ROW(OVERDUE_JOIN, OTHER, "it is waiting for {upstream:job}^katydid why JOB") \
    ROW(OVERDUE_FROZEN, OTHER, "a run is frozen") \
    ROW(OVERDUE_RUNNING, OTHER, "a run has not ended") \
    ROW(OVERDUE_UNFINISHED, OTHER, "a run has no result") \
    ROW(OVERDUE_TASK_ABSENT, OTHER, "a run waits for {node}, which has not started its task") \
    ROW(OVERDUE_NODE_OFFLINE, OTHER, "it has not run on {node}, which is offline") \
    ROW(OVERDUE_UNCLAIMED, OTHER, "no node has started or skipped the run^katydid why JOB") \
    ROW(OVERDUE_SKIPPED, OTHER, "skipped[: {cause:reason}]^katydid why JOB") \
    /* Occurrences that may have run on another node */ \
    ROW(EARLIER_RUNS_UNKNOWN, OTHER, \
        "earlier runs stay open until the nodes that may have run them answer[, such as {node}]^katydid runs JOB") \
    ROW(OPEN_LIST_FULL, OTHER, "too many are open to list them all, so some may get no record") \
    ROW(MAY_HAVE_RUN, OTHER, "may have run on a node that has not answered[, such as {node}]") \
    ROW(OUTCOME_DAMAGED, OTHER, "unknown whether it ran: damaged storage may have lost its record") \
    ROW(OUTCOME_UNKNOWN, OTHER, \
        "unknown whether it ran: the nodes that could know did not come back[, such as {node}]") \
    /* Why no node is eligible */ \
    ROW(NO_ELIGIBLE_NODE, NO_NODE, "no eligible node[: {causes:reason}]") \
    ROW(NO_NODE_KNOWS_ZONE, OTHER, "no node knows the time zone {zone}|; install or update tzdata") \
    ROW(NO_PEER_ONLINE, OTHER, \
        "no peer is online, so workers run only their pinned and `--spread all` jobs and no alert is sent|; " \
        "start a peer, or promote a node with `katydid role NODE peer`. If the peers were replaced, " \
        "start this agent with `--seed` and the address of a new one") \
    ROW(NO_NODE_HAS_LABEL, OTHER, "no node has {label}") \
    ROW(NODE_UNKNOWN, OTHER, "{node} is not in the fleet") \
    ROW(NODE_LACKS_LABEL, OTHER, "{node} does not have {key}={value}") \
    ROW(NODE_LACKS_RESOURCE, OTHER, "{node} has less than {resource}={amount}") \
    ROW(NODE_RULED_OUT, OTHER, "{node} is excluded by not_node") \
    ROW(NODE_AVOIDED, OTHER, "{node} is avoided because runs failed there ({count:number} in a row)") \
    ROW(NODE_OTHER_USER, OTHER, "{node} is avoided because its agent cannot run commands as {user}") \
    ROW(NODE_OUT_OF_SCOPE, OTHER, "{node} is outside the signer's scope") \
    ROW(NODE_OFFLINE, OTHER, "{node} is offline^katydid members") \
    ROW(NODE_DRAINED, OTHER, "{node} is drained^katydid members") \
    ROW(NODE_DISK_FULL, OTHER, "{node} has a full disk^katydid members") \
    ROW(NODE_NOT_SEEN, OTHER, "{node} has yet to answer^katydid members") \
    ROW(NODE_LACKS_ZONE, OTHER, "{node} does not know the time zone^katydid members") \
    ROW(NODE_UNAVAILABLE, OTHER, "{node} is not accepting work^katydid members") \
    ROW(NODE_STALLED, OTHER, "{node} is stalled: {cause:reason}") \
    ROW(NODE_UNREACHABLE, OTHER, "{node} is unreachable from {from}|; run `katydid doctor` on both") \
    ROW(GROUP_BLOCKED, OTHER, \
        "group {group} grants no permits until {node} answers|; run `katydid doctor` there") \
    ROW(RESULTS_BLOCKED, OTHER, "its results may not reach job {job:job}: {cause:reason}") \
    ROW(ALERTS_BLOCKED, OTHER, "its alerts are not sent: {cause:reason}") \
    ROW(NODE_NOT_ALLOWED, OTHER, "{node} may not run the job") \
    ROW(NODE_CLOCK_UNTRUSTED, OTHER, "the clock on {node} is not trusted^katydid members") \
    ROW(NODE_CLOCK_ERROR_UNKNOWN, OTHER, \
        "the clock error of {node} is unknown, and the job allows at most {limit:duration}^katydid members") \
    ROW(NODE_CLOCK_FAR_OFF, OTHER, \
        "the clock on {node} may be off by more than a minute; the job allows {limit:duration}^katydid members") \
    ROW(NODE_CLOCK_IMPRECISE, OTHER, \
        "the clock on {node} may be off by {error:duration}; the job allows {limit:duration}^katydid members") \
    ROW(MORE_NODES, OTHER, "and {count:number} more") \
    ROW(DID_YOU_MEAN, OTHER, "did you mean {guess}?") \
    ROW(NO_NODE_LEFT, NO_NODE, "no eligible node is left for the run") \
    /* Occurrences that did not run */ \
    ROW(WAITS_FOR_TURN, OTHER, "the job's earlier runs") \
    ROW(WAITS_FOR_KEY_LIMIT, OTHER, "its key's limit of {resource}={amount} per node|; see `katydid key list`") \
    ROW(WAITS_FOR_RATE, OTHER, "the job's rate limit") \
    ROW(WAITS_FOR_TIME, OTHER, "the end of its delay") \
    ROW(WAITS_FOR_CONDITIONS, OTHER, "its start conditions") \
    ROW(WAITS_FOR_NODE, OTHER, "a node that can run the job") \
    ROW(WAITS_FOR_SELECTION, OTHER, "the job to select this node again") \
    ROW(WAITS_FOR_RECORDS, OTHER, "records from other nodes") \
    ROW(WAITS_FOR_GATEWAY, OTHER, "its gateway, or a majority of the peers") \
    ROW(WAITS_FOR_FILES, OTHER, "its files[ ({percent:number}% received)]") \
    ROW(WAITS_FOR_FALLBACK, OTHER, "the last good version, which it has missed") \
    ROW(WAITS_FOR_REPAIR, OTHER, "a repair on {node}|: {cause:reason}") \
    ROW(RUNS_HELD, OTHER, "runs wait for {awaited:reason}^katydid why JOB") \
    ROW(WAITS_FOR_PAYLOAD, OTHER, "the event's data from another node") \
    ROW(WAITS_FOR_RESUME, OTHER, "the end of the pause or drain") \
    ROW(WAITS_FOR_RETURN, OTHER, "the node's return") \
    ROW(MAY_WAIT_FOR_RETURN, OTHER, "the node's return, unless it ran there earlier") \
    ROW(WAITS_FOR_COMMAND, OTHER, "an earlier command") \
    ROW(WAITS_FOR_DISK, OTHER, "the disk to store earlier results") \
    ROW(BOOT_EXPIRED, OTHER, "the job could not run within an hour of the boot") \
    ROW(BUSY_QUEUED, BUSY, "busy: the previous run was still queued") \
    ROW(BUSY_RUNNING, BUSY, "busy: the previous run had not finished") \
    ROW(REPLACED, OTHER, "replaced by a later run while queued") \
    ROW(NO_NODE, NO_NODE, "no node was available to start it") \
    ROW(DUE_BEFORE_RESTORE, OTHER, "due between the backup and the restore, so the lost fleet may have run it") \
    ROW(NO_NODE_BEFORE_DEADLINE, NO_NODE, "no node was available to start it before its deadline") \
    ROW(NO_NODE_BEFORE_DELETION, NO_NODE, "no node was available to start it before the job was deleted") \
    ROW(NO_NODE_BEFORE_CHANGE, NO_NODE, "no node was available to start it before the schedule was changed") \
    ROW(NO_NODE_FOR_REQUEST, NO_NODE, "no node could start it before the run request expired") \
    ROW(EXPIRED_WHILE_OFFLINE, NO_NODE, \
        "its event, run request or upstream result expired while the node was offline") \
    ROW(REQUESTED_NODES_UNKNOWN, OTHER, \
        "the job changed before this node started; the run was requested for some nodes only, and it is no " \
        "longer known whether for this one") \
    ROW(SUSPENDED_TOO_LONG, OTHER, "the job could not run until it was too late") \
    ROW(MACHINE_SUSPENDED, OTHER, "the machine was suspended until it was too late") \
    ROW(TOTAL_LIMIT_BEFORE_START, TOTAL_LIMIT, "its total time limit passed before it could start") \
    ROW(DEADLINE_PASSED, OTHER, "its deadline passed before it could start") \
    ROW(CAUSE_EXPIRED, OTHER, "the event that triggered it has expired") \
    ROW(SCHEDULE_CHANGED_AFTER_CLAIM, OTHER, "the schedule was changed after the run was claimed") \
    ROW(VERSION_UNUSABLE, OTHER, \
        "the job was edited, and the run cannot continue under its old version; start it again with `katydid retry`") \
    ROW(NODES_REPLACED, OTHER, \
        "the job's nodes changed before any of them started the run; `katydid retry` starts it on the present ones") \
    ROW(SCHEDULE_CHANGED_BEFORE_START, OTHER, "the schedule was changed before the run started") \
    ROW(REMOVED_BEFORE_START, OTHER, "the node was removed from the job while its task waited") \
    ROW(REMOVED_BEFORE_DUE, OTHER, "the node was removed from the job before the run was due") \
    ROW(BACKFILL_OVERTAKEN, OTHER, \
        "the job was edited, and some due times of this backfill may have no run and no record; repeat it with `katydid run --from TIME --missing`") \
    ROW(DELETED_BEFORE_START, OTHER, "the job was deleted before the run started") \
    ROW(JOB_DELETED, OTHER, "the job was deleted") \
    ROW(CANCELLED_BEFORE_START, OTHER, "cancelled before it started") \
    ROW(CANCELLED_BUT_CUT_OFF, OTHER, \
        "cancelled, but attempt {attempt:number} may be running on {node}, which has gone offline") \
    ROW(OWNER_CHANGED, OTHER, "the job moved to another node before the run started") \
    ROW(EXECUTOR_UNABLE, OTHER, "the target node cannot run the job") \
    ROW(EXECUTOR_NOT_DUE, OTHER, "the run is not yet due by the target node's clock") \
    ROW(EXECUTOR_LACKS_DEFINITION, OTHER, \
        "the target node does not have the job's definition") \
    ROW(EXECUTOR_LACKS_CAUSE, OTHER, "the target node has not received the trigger event") \
    ROW(EXECUTOR_EXPELLED, OTHER, "its node was expelled before reporting the result") \
    ROW(EXECUTOR_LEFT, OTHER, "{node} left the fleet before reporting the result") \
    ROW(EXECUTOR_DIED, OTHER, "{node} died after claiming the run") \
    ROW(CLAIM_ABANDONED, OTHER, "{node} claimed the run but did not start it") \
    ROW(RETRY_CANCELLED, OTHER, "cancelled before attempt {attempt:number} started") \
    ROW(RETRY_QUARANTINED, OTHER, \
        "{node} and {other} went down while running the job, so it is not retried elsewhere") \
    ROW(RETRY_QUARANTINED_ON_NODE, OTHER, \
        "{node} went down {count:number} times while running the job, so it is not retried") \
    ROW(RETRY_AFTER_TOTAL_LIMIT, TOTAL_LIMIT, \
        "attempt {attempt:number} would begin after the total time limit") \
    ROW(RETRY_REMOVED, OTHER, "the job was edited to allow no attempt {attempt:number}") \
    ROW(RETRY_SCHEDULE_CHANGED, OTHER, "the schedule was changed before attempt {attempt:number}") \
    ROW(RETRY_NO_NODE, NO_NODE, "no node was available to start attempt {attempt:number} in time") \
    /* Waiting */ \
    ROW(WAIT_LIMIT_QUEUE, WAIT_LIMIT, "wait limit: waited {limit:duration} in the queue") \
    ROW(WAIT_LIMIT_GROUP, WAIT_LIMIT, "wait limit: waited {limit:duration} for group {group}") \
    ROW(WAIT_LIMIT_FILES, WAIT_LIMIT, "wait limit: waited {limit:duration} for its files") \
    ROW(WAIT_LIMIT_CONDITIONS, WAIT_LIMIT, "wait limit: waited {limit:duration} for its conditions") \
    ROW(WAIT_LIMIT_PREVIOUS_RUN, WAIT_LIMIT, "wait limit: waited {limit:duration} for the previous run") \
    ROW(REQUEST_EXPIRED_IN_QUEUE, OTHER, "still queued when the run request expired (`--within`)") \
    ROW(QUEUED, OTHER, "{state}") \
    ROW(WAITED, OTHER, "waited {waited:duration}") \
    ROW(WAITED_IN_QUEUE, OTHER, "waited {waited:duration} in the queue") \
    ROW(WAITED_BEHIND, OTHER, "waited {waited:duration} behind {job:job}, priority {priority:number}") \
    ROW(WAITED_FOR_DISK, OTHER, "waited {waited:duration} in the queue, until the disk had stored earlier results") \
    ROW(WAITED_FOR_GROUP, OTHER, "waited {waited:duration} for group {group}[, behind {job:job}]") \
    ROW(FROZEN, OTHER, "frozen for {frozen:duration}") \
    ROW(SUPERSEDED, OTHER, "superseded by the next due time") \
    ROW(TOO_MANY_WAITING, OTHER, "too many runs of the job are already waiting") \
    /* Runs */ \
    ROW(CLAIMED, OTHER, "claimed, not started yet") \
    ROW(WAITS_FOR_RETRY, OTHER, "waiting to be retried") \
    ROW(CLAIMED_ON_WORKER, OTHER, "no result yet; --node asks the worker whether it has started") \
    ROW(RUNNING, OTHER, "running") \
    ROW(FINISHING, OTHER, "finished, saving the result") \
    ROW(IN_PROGRESS, OTHER, "in progress") \
    ROW(TOTAL_LIMIT, TOTAL_LIMIT, "still running when its total time limit passed") \
    ROW(FAILURE_PATTERN_FOUND, PATTERN, "the output matches the failure pattern") \
    ROW(SUCCESS_PATTERN_FOUND, PATTERN, "the output matches the success pattern") \
    ROW(SUCCESS_PATTERN_MISSING, PATTERN, "the output does not match the success pattern") \
    ROW(OUTPUT_MISSING, OTHER, "{size:number} bytes of output are missing here, from byte {offset:number}") \
    ROW(OUTPUT_OMITTED, OTHER, "{size:number} bytes of output omitted here: the output limit was exceeded") \
    ROW(OUTPUT_HELD, OTHER, \
        "the output limit is reached; newer output appears when the run ends or the replica {node} is upgraded") \
    ROW(OUTPUT_UNVERIFIED, OTHER, \
        "the output may be wrong here: its hash chain is broken at byte {offset:number}") \
    ROW(OUTPUT_LOST_IN_RESTART, OTHER, "that output was not yet on disk when the agent restarted") \
    /* Fan-out runs; the unit is "shards", "nodes" or "tasks" */ \
    ROW(TASKS_OK, OTHER, "{count:number} of {total:number} {unit} ok") \
    ROW(TASKS_FAILED, OTHER, \
        "{count:number} of {total:number} {unit} failed[, {unfinished:number} did not finish]") \
    ROW(TASKS_UNFINISHED, OTHER, "{count:number} of {total:number} {unit} did not finish") \
    ROW(TASKS_COUNTED, OTHER, \
        "{ok:number} ok[, {failed:number} failed][, {unfinished:number} did not finish]" \
        "[, {open:number} in progress][, {offline:number} offline]") \
    ROW(TASK_NODE_OFFLINE, OTHER, "the node is offline") \
    ROW(RETRY_DUPLICATE, BUSY, "another retry of that run was under way or had succeeded") \
    ROW(ROUND_NOT_RUN, OTHER, "round {round:number} was {outcome}[: {cause:reason}]") \
    ROW(TASK_NOT_STARTED, OTHER, "the node has no record of this run") \
    ROW(TASK_NODE_REMOVED, OTHER, "the job no longer selects the node") \
    ROW(ROLLOUT_STOPPED, OTHER, "stopped: continue with `katydid resume {job:job}`") \
    ROW(ROLLOUT_STOPPED_TOO_OFTEN, OTHER, "the rollout was stopped too many times") \
    ROW(ROLLOUT_NODE_DIED, OTHER, "waits until {node}, which went offline, is back and reports success") \
    ROW(ROLLOUT_AWAITS_NODES, OTHER, \
        "{count:number} of {total:number} nodes ok; waiting for {node}[ and {more:number} more] to come online until {until:time}") \
    ROW(ROLLOUT_AWAITS_REBOOT, OTHER, \
        "{node} went offline during its task, and has up to 10 minutes to return before the task is lost") \
    ROW(ROLLOUT_NODES_REMOVED, OTHER, \
        "nodes that were removed from the job or the fleet before their turn: {count:number}") \
    ROW(FANOUT_SUPERSEDED, OTHER, "superseded by a later due time") \
    ROW(FANOUT_TOO_MANY_NODES, OTHER, "a rollout covers at most 2048 nodes; select fewer with --where") \
    ROW(FANOUT_TOTAL_LIMIT, TOTAL_LIMIT, "its total time limit has passed") \
    ROW(FANOUT_TOO_LONG, OTHER, "not finished by {until:time}") \
    ROW(FANOUT_CANCELLED, OTHER, "cancelled") \
    /* What triggered a run */ \
    ROW(BACKFILL, OTHER, "backfill") \
    ROW(RAN_LATER_VERSION, OTHER, "ran version {version:number} of the job, saved after the run was due") \
    ROW(BY_BOOT, OTHER, "boot") \
    ROW(BY_ENSURE, OTHER, "a version that is new to the node") \
    ROW(VERSION_OUTDATED, OTHER, "the job has a newer version, which runs instead") \
    ROW(BY_FILL_IN, OTHER, "fill-in run, because the clock went back") \
    ROW(BY_STREAM, OTHER, "a line of the stream") \
    ROW(BY_FILE, OTHER, "a file change") \
    ROW(BY_EVENT, OTHER, "event {event} from {source}") \
    ROW(BY_EXPIRED_EVENT, OTHER, "an event that has expired") \
    ROW(BY_MEMBER, OTHER, "member {node} {change}") \
    ROW(BY_SOME_MEMBER, OTHER, "a membership change") \
    ROW(BY_UPSTREAM, OTHER, "after {job:job} {outcome}[, due {due:time}]") \
    ROW(BY_SOME_UPSTREAM, OTHER, "after another job") \
    ROW(BY_UNKNOWN, OTHER, "a trigger event") \
    ROW(BY_ALERT, OTHER, "an alert") \
    ROW(BY_ALERT_FAILING, OTHER, "alert: a job is failing") \
    ROW(BY_ALERT_STILL_FAILING, OTHER, "alert: a job is still failing") \
    ROW(BY_ALERT_RECOVERED, OTHER, "alert: a job has recovered") \
    ROW(BY_ALERT_FAILED_AND_RECOVERED, OTHER, "alert: a job failed and has recovered") \
    ROW(BY_ALERT_ZONES_DIFFER, OTHER, "alert: time zone data differs between nodes") \
    ROW(BY_ALERT_ZONES_AGREE, OTHER, "alert: time zone data agrees again") \
    ROW(BY_ALERT_NODE_OFFLINE, OTHER, "alert: a node is offline") \
    ROW(BY_ALERT_NODE_WAS_OFFLINE, OTHER, "alert: jobs missed runs while a node was offline") \
    ROW(BY_ALERT_NODE_ONLINE, OTHER, "alert: a node is back online") \
    ROW(WEBHOOK_GATEWAY_MISSING, OTHER, \
        "the webhook's gateway {node} is no longer a peer of this fleet; choose another with `katydid hook set " \
        "{job:job} --gateway NODE`") \
    ROW(GUARANTEE_GATEWAYS, DENIED, \
        "at-most-once cannot be combined with several webhook gateways, because each could start the same " \
        "delivery|; give `katydid hook` one --gateway")
// clang-format on

#endif
