// reason_table_runner.h - the reason codes that the runner reports; part of reason_table.h.
#ifndef PROTO_REASON_REASON_TABLE_RUNNER_H
#define PROTO_REASON_REASON_TABLE_RUNNER_H

// clang-format off
#define REASON_TABLE_RUNNER(ROW) \
    /* Denials: the job and its definition */ \
    ROW(NOT_PERMITTED, OTHER, "{error}") \
    ROW(EVENT_NOT_PERMITTED, OTHER, "event: {error}") \
    ROW(REQUEST_NOT_PERMITTED, OTHER, "run request: {error}") \
    ROW(START_STALE, OTHER, "stale: the start request was sent too long ago") \
    ROW(DEFINITION_MISSING, OTHER, "this node has no active definition of {job}") \
    ROW(DEFINITION_DELETED, OTHER, "{job} has been deleted") \
    ROW(DEFINITION_REPLACED, OTHER, "the run was not due before {job} was edited, or the edit is too long ago") \
    ROW(DEFINITION_DIFFERS, OTHER, "another definition of {job} is active") \
    ROW(DEFINITION_PAUSED, OTHER, "{job} is paused") \
    ROW(FEATURE_MISSING, OTHER, "needs {feature}") \
    ROW(TRIGGER_UNSUPPORTED, OTHER, "uses a trigger type that this version does not support") \
    ROW(VARIABLE_RESERVED, OTHER, "a definition may not set {variable}") \
    ROW(SECRET_UNKNOWN, OBSTACLE, "there is no secret {secret}; store it with `katydid secret set {name}`^katydid secret list") \
    ROW(SECRET_NOT_SEALED, OBSTACLE, \
        "secret {secret} is not sealed to {node}; run `katydid secret sync`, or `katydid secret set` to select other nodes^katydid secret list") \
    ROW(SECRET_SIGNER_DENIED, OBSTACLE, \
        "the key that set secret {secret} is no longer authorized; set a new value with `katydid secret set {name}`^katydid secret list") \
    ROW(SECRET_UNREADABLE, OBSTACLE, \
        "cannot decrypt secret {secret} with this node's runner/key; restore that file, or run `katydid secret set {name}`") \
    ROW(SECRET_OVERRIDDEN, OTHER, "{variable} holds a secret, so --env cannot set it; run the job without it") \
    ROW(SECRET_HAS_ZERO_BYTE, OTHER, \
        "secret {secret} contains a zero byte, which no variable can hold; pass it with --secret-file") \
    ROW(PARAMETER_NOT_ALLOWED, OTHER, \
        "parameter {variable}: the job does not allow that value; `katydid show` lists its values") \
    ROW(PARAMETER_NOT_PLAIN, OTHER, \
        "parameter {variable}: the value starts with - or has special characters; declare it with " \
        "`values: any` to accept those") \
    ROW(PARAMETER_UNDECLARED, OTHER, \
        "the chain has a value for {variable}, which may not replace the job's own; move the variable " \
        "from `env` to `params`") \
    ROW(PARAMETER_DROPPED, OTHER, \
        "an edit removed the parameter {variable} after this run had set it; declare it again and " \
        "`katydid retry`, or start anew with `katydid run`") \
    ROW(PARAMETERS_MISSING, OTHER, \
        "the chain's parameters did not reach this step; start the chain again with `katydid run`") \
    ROW(PARAMETERS_DIFFER, OTHER, \
        "the upstream runs had different parameters; choose them with `katydid run --param`") \
    ROW(PARAMETERS_UNVERIFIED, OTHER, \
        "the chain's parameters are not signed by an operator or a gateway of this fleet; start the " \
        "chain again with `katydid run`") \
    ROW(PARAMETERS_NOT_PERMITTED, OTHER, "the key that set the chain's parameters may not do so: {error}") \
    ROW(PARAMETERS_WITHHELD, OTHER, \
        "the chain's parameters stop at a job whose key has no rights in the chain's namespace; give " \
        "them with `katydid run --param`") \
    ROW(PARAMETERS_EXPIRED, OTHER, \
        "the chain's variables were signed over 30 days ago; `katydid retry` signs them again") \
    ROW(INPUT_MISSING, OTHER, "input {variable}: {job:job} wrote no value for {key} to $KATYDID_OUTPUT") \
    ROW(INPUT_WITHOUT_UPSTREAM, OTHER, \
        "input {variable}: this run was not started by {job:job}; give a value with --env") \
    ROW(INPUT_NOT_PLAIN, OTHER, \
        "input {variable}: the value from {job:job} starts with - or has special characters; add :raw to " \
        "the input to accept it") \
    ROW(LIST_MISSING, OTHER, "{job:job} wrote no list {key} to $KATYDID_OUTPUT|; write NAME<<END, one item per line, and END") \
    ROW(LIST_WITHOUT_UPSTREAM, OTHER, "this run has no list, because no known run of {job:job} started it|; run that job") \
    ROW(LIST_TOO_LONG, OTHER, \
        "the list {key} of {job:job} has {count:number} items, but the limit is {limit:number}|; shorten it, or see --each-max") \
    ROW(LIST_CHANGED, OTHER, "the upstream run was executed twice, and the tasks got different lists|; use `katydid retry`") \
    ROW(LIST_UNAVAILABLE, OTHER, \
        "no reachable node has the upstream job's list|; use `katydid retry` when all are online, or run that job again") \
    ROW(LISTS_LOST, OTHER, "the agent stopped before the run's lists were stored") \
    ROW(LISTS_TOO_LARGE, OTHER, \
        "wrote {size:number} bytes to $KATYDID_OUTPUT, but the limit with lists is {limit:number}; shorten them") \
    ROW(LISTS_NOT_MASKED, OTHER, \
        "with secrets and `background: keep`, $KATYDID_OUTPUT holds at most 4 KiB; write the list in a job of its own") \
    ROW(LIST_MALFORMED, OTHER, \
        "line {line:number} of $KATYDID_OUTPUT is not KEY=value, an item of up to 4 KiB in UTF-8, or the start of a list that ends") \
    ROW(ITEM_NOT_PLAIN, OTHER, \
        "item {number:number} from {job:job} starts with - or has special characters; add :raw to `each` to accept it") \
    ROW(USER_NEEDS_ROOT, OTHER, \
        "user {user}: this agent was not started as root, so it cannot switch users") \
    ROW(LABELS_UNVERIFIED, OTHER, "this node's labels are not verified yet") \
    ROW(NODE_REVOKED, OTHER, "this node is revoked") \
    ROW(SELECTOR_MISMATCH, OTHER, "this node's labels do not match the selector") \
    ROW(WRONG_NODE, OTHER, "the job is for node {wanted}, but this is {node}") \
    ROW(NODE_EXCLUDED, OTHER, "the job must not run on {node}") \
    ROW(WORKERS_NOT_ALLOWED, OTHER, "{node} is a worker, and the job lacks `workers: yes` (--workers)") \
    ROW(SHARD_COUNT_MISMATCH, OTHER, "the job has {expected:number} numbered tasks, not {count:number}") \
    ROW(ROLLOUT_TARGET_MISSING, OTHER, "the start request for a rolling run must name a target node") \
    /* At-most-once jobs */ \
    ROW(GUARANTEE_PER_NODE, DENIED, \
        "at-most-once cannot be combined with --spread all, whose nodes run the job independently|; use --rolling") \
    ROW(GUARANTEE_FIXED_DELAY, DENIED, \
        "at-most-once cannot be combined with --every-from end, because nodes can disagree on its due times|; " \
        "use a fixed interval") \
    ROW(GUARANTEE_TRIGGER, DENIED, \
        "at-most-once cannot be combined with {trigger} triggers, whose runs have no time that all nodes agree on|; " \
        "let another job emit an event instead") \
    ROW(RUN_WITHOUT_DATE, OTHER, \
        "at-most-once needs a run that goes back to a due time, an event or a manual run, and this one does not") \
    ROW(NO_VOTERS, OTHER, "the job is at-most-once, but the fleet has no voters|; run `katydid voters set`^katydid voters") \
    ROW(NO_MAJORITY, OTHER, \
        "no majority: {count:number} of the {needed:number} votes needed[; no answer from {missing}]" \
        "[; {abstaining} cannot vote on this run yet]{?attempt:number}|; see `^katydid voters`") \
    ROW(VOTES_TOO_OLD, OTHER, \
        "{voters} cannot tell whether the run has started: it is older than the voter list or than their oldest " \
        "vote|; check, then use `katydid retry`") \
    ROW(VOTES_TAKEN, OTHER, \
        "{voters} voted for a start on {node} (fencing token {fence:number}), and its outcome is unknown" \
        "{?attempt:number}|; check, then use `katydid retry`") \
    ROW(VOTES_OTHER_TRIGGER, OTHER, "{node} got the votes for this run under another trigger or schedule") \
    ROW(VOTED, OTHER, "voters {voters}, fencing token {fence:number}") \
    ROW(LOG_VOTED, OTHER, "voted for attempt {attempt:number} on {node}, fencing token {fence:number}") \
    ROW(LOG_VOTE_WAIT, OTHER, "blocked, and waiting for up to {wait:duration}: {cause:reason}") \
    /* Denials: limits */ \
    ROW(ATTEMPT_LIMIT, OTHER, "attempt {attempt:number} exceeds the limit of {limit:number}") \
    ROW(ATTEMPT_REPEATED, OTHER, "attempt {attempt:number} has already started on this node") \
    ROW(OLDER_THAN_JOURNAL, OTHER, "the run is older than the journal's entries for this trigger") \
    ROW(CONCURRENCY_LIMIT, OTHER, \
        "busy: this node already has {count:number} active runs of the job (limit {limit:number})") \
    ROW(TRIGGER_RATE_LIMIT, OTHER, "this trigger started more than {limit:number} runs within an hour") \
    ROW(KEY_SLOT_LIMIT, OTHER, "its signer's key is limited to {limit:number} slots on this node, and all are in use") \
    ROW(RUN_COUNT_LIMIT, OTHER, "{limit:number} runs are already active on this node") \
    ROW(RESULT_BACKLOG, OTHER, "too many results are waiting to be stored") \
    ROW(START_RATE_LIMIT, OTHER, "more than {limit:number} runs started per second") \
    /* Denials: due times */ \
    ROW(CLOCK_WRONG_FOR_JOB, OTHER, "this node's clock is reported to be wrong, and the job depends on it") \
    ROW(CLOCK_WRONG_TOO_OFTEN, OTHER, "while the clock is wrong, the job may start only once per period") \
    ROW(DUE_BEFORE_SCHEDULE, OTHER, "the due time is before this schedule began") \
    ROW(NOT_YET_DUE, OTHER, "the run is due in {early_ms:number} ms by this node's clock") \
    ROW(NOT_A_DUE_TIME, OTHER, "the job has no trigger that is due at that time") \
    ROW(DUE_IN_BLACKOUT, OTHER, "the due time is in a blackout") \
    ROW(LATE_BEYOND_TOTAL_LIMIT, OTHER, "the run is {late_s:number} s late, beyond its total time limit") \
    ROW(LATE_BEYOND_WINDOW, OTHER, "the run is {late_s:number} s late, beyond its catch-up window") \
    ROW(ZONE_NOT_LOADED, OTHER, "time zone {zone} is unknown on this node") \
    ROW(LOCAL_ZONE_NEEDS_NODE, OTHER, \
        "time zone `local` requires a job that runs on one named node or on every node") \
    ROW(TRIGGER_WITHOUT_DUE_TIMES, OTHER, "the trigger has no due times") \
    ROW(TRIGGER_NOT_COMPUTABLE, OTHER, "the trigger is invalid: {error}") \
    ROW(BLACKOUT_NOT_COMPUTABLE, OTHER, "a blackout is invalid: {error}") \
    ROW(TRIGGER_MISSING, OTHER, "the definition has no trigger {trigger:number}") \
    ROW(CALENDAR_WITH_CAUSE, OTHER, "a scheduled run cannot also have a trigger event") \
    ROW(INTERVAL_WITH_CAUSE, OTHER, "an interval run cannot also have a trigger event") \
    ROW(INTERVAL_INACTIVE, OTHER, "that time is before the interval schedule starts or after it ends") \
    ROW(INTERVAL_TOO_SOON, OTHER, \
        "the job started {passed_ms:number} ms ago, and its period is {period_ms:number} ms") \
    /* Denials: run requests */ \
    ROW(REQUEST_OTHER_NODES, OTHER, "the run request is for other nodes") \
    ROW(REQUEST_OTHER_JOB, OTHER, "the run request is for another job") \
    ROW(REQUEST_OTHER_INCARNATION, OTHER, "the run request is for another job of the same name") \
    ROW(REQUEST_TOO_EARLY, OTHER, "the run request is for a later time") \
    ROW(REQUEST_EXPIRED, OTHER, "the run request has expired") \
    ROW(REQUEST_OTHER_DUE_TIMES, OTHER, "the run request is for other due times") \
    ROW(REQUEST_WITH_DUE_TIME, OTHER, "a manual run cannot have a due time") \
    ROW(REQUEST_IS_BACKFILL, OTHER, "the run request is for past due times") \
    ROW(REQUEST_OTHER_USER, OTHER, "the run request is for user {wanted}, but the job runs as {user}") \
    ROW(REQUEST_OTHER_VERSION, OTHER, "the run request is for a version of the job with other triggers, inputs or node; request it again") \
    ROW(REQUEST_TOO_LARGE, OTHER, "the command is too large with the requested arguments and variables") \
    /* Denials: trigger events */ \
    ROW(OTHER_BOOT, OTHER, "the run was requested for a different node or boot") \
    ROW(BOOT_TOO_SOON, OTHER, \
        "the run is due {delay_ms:number} ms after boot, {early_ms:number} ms from now") \
    ROW(BOOT_NEEDS_NODE, OTHER, "a boot trigger needs a job that runs on one named node or on every node") \
    ROW(FILES_NOT_KEPT, OTHER, "this node does not have the file list of that run|; `touch` the files to run them again") \
    ROW(FILE_CHANGE_UNSEEN, OTHER, "this node has not seen that file change") \
    ROW(EVENT_NOT_FROM_OPERATOR, OTHER, "the job accepts events from operators only") \
    ROW(EVENT_NOT_FROM_NODE, OTHER, "the job accepts events from nodes only") \
    ROW(EVENT_SOURCE_REVOKED, OTHER, "the node that emitted the event is revoked") \
    ROW(EVENT_OTHER_SOURCE, OTHER, "the job does not accept events from {node}") \
    ROW(EVENT_OTHER_NAME, OTHER, "the job is not triggered by event {event}") \
    ROW(PAYLOAD_DIFFERS, OTHER, "the event's data does not match its signed hash") \
    ROW(PAYLOAD_MISSING, OTHER, "no node has the event's data any more; send it again") \
    ROW(PAYLOAD_UNREACHABLE, OTHER, "no reachable node has the event's data; use `katydid retry` when all are online") \
    ROW(EVENT_LIFETIME, OTHER, "the event's lifetime is more than 30 days") \
    ROW(EVENT_BEFORE_SCHEDULE, OTHER, "the event came before this schedule began") \
    ROW(EVENT_IN_FUTURE, OTHER, "the event is in the future by this node's clock") \
    ROW(EVENT_EXPIRED, OTHER, "the event has expired") \
    ROW(MEMBER_EVENT_MISMATCH, OTHER, "the membership event does not match its id") \
    ROW(MEMBER_EVENT_OTHER_KIND, OTHER, "the job is not triggered by this kind of membership event") \
    ROW(MEMBER_UNVERIFIED, OTHER, "the member's identity is not verified") \
    ROW(MEMBER_EVENT_OTHER_NODE, OTHER, "the job is not triggered by membership events for {node}") \
    ROW(ALERT_INVALID, OTHER, "the run was not triggered by an alert") \
    ROW(UPSTREAM_BEFORE_SCHEDULE, OTHER, "the upstream run ended before this schedule began") \
    ROW(UPSTREAM_TOO_OLD, OTHER, "the upstream run ended too long ago") \
    ROW(UPSTREAM_SIGNER_GONE, OTHER, "the node that signed the upstream result is no longer in the fleet") \
    ROW(UPSTREAM_SIGNER_REFUSED, OTHER, \
        "node {node} signed the result of upstream job {job:job}, but no known definition lets it run that job") \
    ROW(UPSTREAM_MISMATCH, OTHER, "the upstream results do not satisfy the job's dependencies") \
    ROW(UPSTREAM_OTHER_CAUSE, OTHER, "the upstream results belong to a different run") \
    ROW(EVENT_AT_EXCLUDED_TIME, OTHER, "the trigger event came at an excluded time: {cause:reason}") \
    ROW(EVENT_WITH_DUE_TIME, OTHER, "an event-triggered run cannot have a due time") \
    ROW(CAUSE_MISSING, OTHER, "the start request names no trigger event") \
    ROW(UPSTREAM_RATE_LIMIT, OTHER, \
        "the job was already triggered[ by {job:job}] {limit:number} times within an hour") \
    ROW(TARGET_MISSING, OTHER, "the job runs on every node, so the start request must name a target node") \
    ROW(TARGET_UNEXPECTED, OTHER, \
        "the job runs on one node, so the start request cannot name a target node") \
    /* Denials: the runner's own state and policy */ \
    ROW(POLICY_SYNTAX, OTHER, "policy: line {line:number} of {path} is invalid, so no job can start") \
    ROW(POLICY_UNREADABLE, OTHER, "policy: {path}: {error}, so no job can start") \
    ROW(POLICY_NOT_TEXT, OTHER, "policy: {path} is too long or not a text file, so no job can start") \
    ROW(POLICY_WRITABLE, OTHER, "policy: {path} is writable by other users, so no job can start") \
    ROW(POLICY_DENIED, OTHER, "policy: denied by line {line:number} of {path}") \
    ROW(POLICY_UPGRADE_NOT_ALLOWED, OTHER, \
        "policy: {path} restricts this node, so an upgrade needs the line `allow upgrade *`") \
    ROW(POLICY_SETTING_NOT_ALLOWED, OTHER, \
        "policy: {path} allows this command, but the job also needs the line `allow {subject} {value}`") \
    ROW(RUNNER_SUSPENDED, OTHER, "the runner was suspended for {gap_ms:number} ms") \
    ROW(AGENT_STOPPING, OTHER, "the agent is being stopped") \
    ROW(RECORD_NOT_WRITTEN, OTHER, "cannot write the record: {error}") \
    ROW(RECORD_REFUSED, OTHER, "{error}") \
    ROW(STATE_FILE_ERROR, OTHER, "runner/{file}: {error}") \
    ROW(IDENTITY_UNREADABLE, OTHER, \
        "{file}: {error}; restore that file, or run `katydid invite` on another node, then " \
        "`katydid join --new-identity -` here") \
    ROW(AUTHORITY_OTHER_FLEET, OTHER, \
        "runner/authority does not begin with this fleet's first (genesis) record; copy that file from " \
        "another node") \
    ROW(NODE_NOT_SET_UP, OTHER, \
        "runner/pin is missing, so no node is set up here: run `katydid init` to create a fleet or " \
        "`katydid join` to join one") \
    ROW(JOURNAL_FULL, OTHER, "journal: too many run requests are recorded") \
    ROW(JOURNAL_SLOW, OTHER, "not started: the disk did not confirm the start within {waited:duration}") \
    ROW(JOURNAL_ERROR, OTHER, "journal: {error}") \
    /* Conditions */ \
    ROW(ON_BATTERY, OTHER, "on battery, but the job needs mains power") \
    ROW(LINK_MISSING, OTHER, "there is no network interface {link}") \
    ROW(LINK_DOWN, OTHER, "link {link} is down") \
    ROW(NO_DEFAULT_ROUTE, OTHER, "there is no default route") \
    ROW(LINK_METERED, OTHER, "link {link} is metered") \
    ROW(SENSOR_TOO_HIGH, OTHER, "{sensor} at {value}{unit}, but must be below {limit}{unit}") \
    ROW(SENSOR_TOO_LOW, OTHER, "{sensor} at {value}{unit}, needs {limit}{unit}") \
    ROW(SENSOR_MISSING, OTHER, \
        "when {condition}: this machine has no {sensor}; drop the condition, or run the job elsewhere") \
    ROW(SENSOR_TIMEOUT, OTHER, "the sensor for {condition} is not responding") \
    ROW(CONDITION_TIMEOUT, OTHER, "the condition command did not finish within {limit:duration}") \
    ROW(CONDITION_NOT_STARTED, OTHER, "the condition command did not start: {cause:reason}") \
    ROW(CONDITION_SIGNAL, OTHER, "the condition command was killed by signal {signal:number}") \
    ROW(CONDITION_EXIT, OTHER, "the condition command exited with status {exit_code:number}") \
    /* Failures to start the command */ \
    ROW(USER_UNKNOWN, OBSTACLE, "unknown user {user}") \
    ROW(ADD_USER, OTHER, "create the account with `useradd`, or choose another with --user") \
    ROW(USER_LOOKUP_TIMEOUT, OTHER, "the lookup of user {user} timed out") \
    ROW(EXEC_OTHER_PROCESSOR, OTHER, "exec: built for another processor architecture: {command}") \
    ROW(EXEC_NO_SHEBANG, OTHER, "exec: the script has no shebang line (such as #!/bin/sh): {command}") \
    ROW(EXEC_EMPTY_SHEBANG, OTHER, "exec: the #! line names no interpreter: {command}") \
    ROW(EXEC_LOADER_MISSING, OTHER, \
        "exec: built for another system (its dynamic loader is missing): {command}") \
    ROW(EXEC_CRLF, OTHER, \
        "exec: Windows line endings, so interpreter \"{interpreter}\\r\" is not found: {command}") \
    ROW(EXEC_INTERPRETER_MISSING, OTHER, "exec: interpreter \"{interpreter}\" not found: {command}") \
    ROW(EXEC_NOT_FOUND, OTHER, "exec: not found: {command}") \
    ROW(EXEC_NOT_EXECUTABLE, OTHER, "exec: not executable: {command}") \
    ROW(EXEC_ERROR, OTHER, "exec: {error}: {command}") \
    ROW(DIRECTORY_HANGS, OTHER, "timed out accessing the working directory: {directory}") \
    ROW(COMMAND_HANGS, OTHER, "timed out accessing the command: {command}") \
    ROW(HOME_ERROR, OTHER, "home: {error}: {directory}; create it, or set the job's working directory") \
    ROW(DIRECTORY_ERROR, OTHER, "directory: {error}: {directory}") \
    ROW(CGROUP_ERROR, OTHER, "cgroup: {error}: {path}") \
    ROW(CPUS_UNAVAILABLE, OTHER, "cpus: none of the CPUs {cpus} is available on this machine") \
    ROW(USER_ERROR, OTHER, "user: {error}: {user}") \
    ROW(ENV_FILE_ERROR, OBSTACLE, "env file {path}: {error}; user {user} must be able to read it on this node") \
    ROW(ENV_FILE_HANGS, OTHER, "timed out reading the env file {path}") \
    ROW(ENV_FILE_NOT_REGULAR, OTHER, "env file {path}: not a regular file") \
    ROW(ENV_FILE_TOO_LARGE, OTHER, "env file {path}: larger than {limit:number} bytes") \
    ROW(ENV_FILE_TOO_MANY, OTHER, "env file {path}: more than {limit:number} variables") \
    ROW(ENV_FILE_MALFORMED, OTHER, "env file {path}: line {line:number} is not NAME=value, or lacks a closing quote") \
    ROW(ENV_FILE_RESERVED, OTHER, "env file {path}: line {line:number} sets a KATYDID_ variable, which is reserved") \
    ROW(ENV_FILE_DENIED, OTHER, \
        "env file {path}: the variable in line {line:number} needs an `allow env` line in the policy {policy}") \
    ROW(SECRET_FILE_ERROR, OTHER, "cannot create the file for a secret: {error}") \
    ROW(EVENT_FILE_ERROR, OTHER, "cannot create the file for the event's data: {error}") \
    ROW(STDIN_ERROR, OTHER, "stdin: {error}") \
    ROW(START_ERROR, OTHER, "start: {error}") \
    ROW(STOPPED_BEFORE_START, OTHER, "stopped before the command started") \
    /* Preflight checks and file watches */ \
    ROW(PROGRAM_MISSING, OTHER, "{path} does not exist on {node}") \
    ROW(PROGRAM_NOT_IN_PATH, OTHER, \
        "there is no command {path} on {node} in the job's PATH; use its full path") \
    ROW(PROGRAM_FORBIDDEN, OTHER, "the job's user may not run {path} on {node}") \
    ROW(PROGRAM_NOT_A_FILE, OTHER, "{path} is not a regular file on {node}") \
    ROW(PROGRAM_NOT_EXECUTABLE, OTHER, "{path} is not executable on {node}; fix it with chmod +x") \
    ROW(PROGRAM_CRLF, OTHER, \
        "{path} on {node} has Windows line endings (CRLF); fix it with sed -i 's/\\r$//'") \
    ROW(PROGRAM_INTERPRETER_MISSING, OTHER, \
        "{path} needs the interpreter {interpreter}, which is not installed on {node}") \
    ROW(PROGRAM_READ_BY_SHELL, OTHER, \
        "{path} on {node} has no shebang line (#!), so it will run as a shell script") \
    ROW(PROGRAM_NO_SHEBANG, OTHER, "{path} on {node} has no shebang line (#!), so it cannot start") \
    ROW(PREFLIGHT_DENIED, OTHER, "{node} will deny the job: {cause:reason}") \
    ROW(PREFLIGHT_USER_UNKNOWN, OTHER, "there is no user {user} on {node}") \
    ROW(PREFLIGHT_FAILED, OTHER, "on {node}: {cause:reason}") \
    ROW(WATCH_FAILED, OTHER, "cannot watch[ {path}]: {cause:reason}") \
    ROW(WATCH_NO_FILE, OTHER, "waiting for {path}: no such file or directory") \
    ROW(WATCH_NO_DIRECTORY, OTHER, "waiting for {path}: no such directory") \
    ROW(WATCH_UNREADABLE, OTHER, "waiting for {path}: not readable by user {user}") \
    ROW(WATCH_TOO_MANY, OTHER, "cannot watch {path}: this node already has {count:number} file triggers") \
    ROW(WATCH_TOO_MANY_FILES, OTHER, \
        "cannot watch {path}: more than {count:number} files|; move some away, or narrow --file-match") \
    ROW(WATCH_SPECIAL_FILE, OTHER, \
        "cannot watch the content of {path}: not a regular file|; use --file-on create") \
    ROW(WATCH_DIED, OTHER, "cannot watch {path}: the watcher process keeps dying") \
    ROW(WATCH_NOT_SAVED, OTHER, "cannot save the changes of {path} in the agent's directory: {error}") \
    ROW(WATCH_BACKLOG, OTHER, "changes of {path} are waiting: {count:number} runs for earlier ones are unfinished") \
    ROW(WATCH_DROPPED, OTHER, "the trigger was removed from this node before {count:number} changed files had run: {path}") \
    ROW(WATCH_DROPPED_UNCHECKED, OTHER, \
        "the trigger was removed from this node, and its path could not be checked for more than the {count:number} " \
        "known changes: {path}") \
    ROW(WATCH_NEVER_READY, OTHER, \
        "waiting for {path}: open for writing or changing for over {wait:duration}|; see --file-on write") \
    ROW(WATCH_ERROR, OTHER, "waiting for {path}: {error}") \
    ROW(STREAM_EXITS, OTHER, "the stream command keeps ending ({cause:reason})[: {stderr}]") \
    ROW(STREAM_NOT_STARTED, OTHER, "cannot start the stream command: {cause:reason}") \
    ROW(STREAM_WAITS_FOR_FILES, OTHER, "the stream command is waiting for its files[ (last error: {cause:reason})]") \
    ROW(STREAM_MASKING_SLOW, OTHER, \
        "reading the stream was paused, because its key has used up its share of time for masking secrets|; print less, " \
        "or give the job fewer secrets") \
    ROW(STREAM_TOO_MANY, OTHER, "this node already has {count:number} stream commands") \
    ROW(STREAM_FULL, OTHER, \
        "the stream command is blocked, because it prints lines faster than the job runs|; filter its output, " \
        "or raise --concurrency") \
    ROW(STREAM_RATE, OTHER, \
        "lines of the stream are waiting for the limit of {rate:number} runs an hour|; filter them, or raise --rate") \
    ROW(STREAM_LINES_TOO_LONG, OTHER, \
        "lines of the stream were dropped for exceeding {limit:number} bytes[: {count:number}]|; make the stream " \
        "command shorten them") \
    ROW(STREAM_LINES_LOST, OTHER, \
        "lines were lost when the stream or its agent was stopped: about {count:number}") \
    ROW(STREAM_LINE_UNKNOWN, OTHER, "the line for this run is not one that this node's runner has read") \
    ROW(STREAM_NOT_STORED, OTHER, "the stream command is blocked, because the disk is full or has failed") \
    ROW(STREAM_LINE_INHERITED, OTHER, "version 1.0 had claimed this run; after `katydid restart` its line gets a new one") \
    ROW(STREAM_LINE_REVOKED, OTHER, \
        "the line was printed by a stream command of {operator}, whose key may not define this job any more") \
    /* How a command ended */ \
    ROW(EXIT, OTHER, "exit {exit_code:number}[: {cause:reason}]") \
    ROW(SIGNAL, SIGNAL, "signal {signal:number} ({name})") \
    ROW(CHECK_FAILED, OTHER, "its check did not succeed within {limit:duration} ({cause:reason})") \
    ROW(CHECK_UNFINISHED, OTHER, "its check had not succeeded yet") \
    ROW(FINALLY_FAILED, OTHER, "its --finally command failed ({cause:reason})") \
    ROW(LOST_FINALLY_FAILED, OTHER, \
        "after a crash, its --finally command did not clean up" \
        "|; `katydid why` names the node and run. This is reported for a day, or until the job is edited") \
    ROW(LOG_FINALLY_FAILED, OTHER, "the --finally command of lost run {run} failed on {node}: {cause:reason}") \
    ROW(WAITS_FOR_WEBHOOK_SLOT, OTHER, "a slot; a webhook, worker or limited key leaves one to other jobs") \
    ROW(WAITS_FOR_PROCESS, OTHER, "a process; the node's limit of open files leaves the rest to other keys") \
    ROW(WAITS_FOR_FINALLY, OTHER, "the --finally command of a lost run") \
    ROW(TRY_KILLED, OTHER, "the last try was still running") \
    ROW(FILES_UNREACHABLE, OTHER, "no reachable node has all of the files") \
    ROW(FILES_MISSING, OTHER, "no node has the files any more|; attach or collect them again") \
    ROW(FILES_NO_SPACE, OBSTACLE, "no space for the files on this node|; free some on the agent's disk") \
    ROW(FILES_NOT_UNPACKED, OTHER, "cannot unpack the files: {error}") \
    ROW(FILES_WITHOUT_UPSTREAM, OTHER, "the job takes the files of an upstream run, but none has started it|; run the upstream job") \
    ROW(FILES_FOREIGN, OTHER, "cannot take the files of {job:job}: it is no upstream job in the same namespace") \
    ROW(FILES_CHANGED, OTHER, "$KATYDID_FILES was changed|, which is undone before the next run") \
    ROW(COLLECT_NO_MATCH, OTHER, "no file to collect matches {pattern}") \
    ROW(UPSTREAM_FILES_EMPTY, OTHER, "got no upstream files|; check `collect` of the jobs before it") \
    ROW(COLLECT_FAILED, OTHER, "cannot collect the files: {error}") \
    ROW(COLLECT_NO_SPACE, OTHER, "no space for the collected files on this node") \
    ROW(COLLECT_IN_TASK, OTHER, "a task could not collect all its files") \
    ROW(COLLECT_INTERRUPTED, OTHER, "interrupted while its files were being collected") \
    ROW(VALUES_TOO_LARGE, OTHER, \
        "wrote {size:number} bytes to $KATYDID_OUTPUT, but the limit is {limit:number}; pass a path instead") \
    ROW(VALUES_MALFORMED, OTHER, "line {line:number} of $KATYDID_OUTPUT is not KEY=value in UTF-8") \
    ROW(TIME_LIMIT, OTHER, "time limit") \
    ROW(TIME_LIMIT_KILLED, OTHER, "time limit; killed after the grace period") \
    ROW(STOPPED_KEY_REVOKED, OTHER, "stopped because the key of {operator} was revoked") \
    ROW(STOPPED_KEY_EXPIRED, OTHER, "stopped because the key of {operator} expired") \
    ROW(STOPPED_DENIED, OTHER, "stopped because it may no longer run here: {cause:reason}") \
    ROW(SUPERVISOR_DIED, OTHER, "killed because its supervisor, the process katydid-run, died") \
    ROW(SERVICE_EDITED, OTHER, "stopped because the job was edited") \
    ROW(SERVICE_PAUSED, OTHER, "stopped because the job was paused") \
    ROW(SERVICE_REMOVED, OTHER, "stopped because the job was removed") \
    ROW(SERVICE_MOVED, OTHER, "stopped because the node was drained or may no longer run the job") \
    ROW(SERVICE_SUPERSEDED, OTHER, "stopped because another copy is running") \
    ROW(SERVICE_SECRET_CHANGED, OTHER, "stopped because one of its secrets was changed") \
    ROW(SERVICE_UPDATE_HALTED, OTHER, \
        "the update has stopped at {node}, where the service has not stayed up" \
        "|; see `katydid logs {job:job}`, then edit the job again") \
    ROW(SERVICE_UPDATE_STALLED, OTHER, \
        "the update has stopped at {node}, which does not respond or is cut off from half of the peers|; see `katydid members`") \
    ROW(SERVICE_HOLDS_UPDATES, OTHER, "updates wait until the service stays up on {node}") \
    ROW(SERVICE_ROLLED_BACK, OTHER, "stopped to go back to the last good version") \
    ROW(RELEASE_REJECTED, OTHER, \
        "version {version:number} was rejected, because it failed on {node}[: {cause:reason}]" \
        "|; see `^katydid show {job:job}`, then edit or revert the job") \
    ROW(RELEASE_HALTED, OTHER, \
        "the rollout of version {version:number} has stopped, because it fails on {node}[: {cause:reason}]" \
        "|; see `^katydid show {job:job}`, then fix the job or its secrets") \
    ROW(RELEASE_FAILED, OTHER, \
        "version {version:number} failed on {node}[: {cause:reason}]|; see `^katydid show {job:job}`") \
    ROW(RELEASE_BLOCKED, OTHER, \
        "version {version:number} cannot start on {node}[: {cause:reason}]|; see `^katydid show {job:job}`") \
    ROW(RELEASE_NO_MAJORITY, OTHER, \
        "the rollout of version {version:number} waits, because half of the peers have gone offline during it" \
        "|; bring them back, or edit the job to go on without them") \
    ROW(RELEASE_NODE_SILENT, OTHER, \
        "the rollout of version {version:number} waits for {node}, which has not reported an outcome" \
        "|; check that node, or leave it out with --not-node") \
    ROW(RELEASE_NOT_REPORTED, OTHER, "the node is older than 1.2, so it neither reports its version nor goes back") \
    ROW(RELEASE_INTERRUPTED, OTHER, "the node restarted twice during the trial") \
    ROW(RELEASE_EXITED, OTHER, "the service exited with code {code:number}") \
    ROW(RELEASE_NOT_UNDONE, OTHER, "could not go back: the run of v{version:number} ended as {outcome}") \
    ROW(RELEASE_RUN_ENDED, OTHER, "its run ended as {outcome}") \
    ROW(GROUP_EXCEEDED, OTHER, \
        "group {group} has more runs than its limit of {limit:number}, because a node was cut off|; see `katydid queue`") \
    ROW(RUNS_OVERLAP, OTHER, \
        "{count:number} runs overlap, on {node} and {other}, because a node was cut off|; see `katydid runs {job:job}`, " \
        "and stop one with `katydid cancel`") \
    ROW(SERVICE_CRASH_LOOP, OTHER, \
        "crash loop: the command keeps ending within {stable:duration} of its start|; see `^katydid logs {job:job}`") \
    ROW(AGENT_STOPPED, OTHER, "the agent was stopped") \
    ROW(HANDED_BACK, OTHER, "handed back, because its node has stepped aside") \
    ROW(STEPPED_ASIDE, OTHER, "stepped aside: {cause:reason}") \
    ROW(ASIDE_UNCHECKED, OTHER, "the conditions of `agent --when` are being checked") \
    ROW(ASIDE_BY_OWNER, OTHER, "its owner has taken the machine back, until `katydid drain --undo` is run there") \
    ROW(AGENT_DIED, OTHER, "the agent died during the run") \
    ROW(MACHINE_RESTARTED, OTHER, "the machine was restarted during the run") \
    ROW(SET_ID_IGNORED, OTHER, \
        "{path} is setuid or setgid, which has no effect without --privileges gain") \
    ROW(LEFTOVER_KILLED, OTHER, \
        "killed {process}, which the command left running; --background keep lets it continue") \
    ROW(NOT_SYNCED, OTHER, \
        "a file system did not finish writing within 5 minutes, so a power cut may undo the run" \
        "|; check the disks and mounts of its node. This is reported for a day, or until the job is edited") \
    ROW(PROCESS_SURVIVED, OTHER, \
        "{process} survived SIGKILL and may still be running|; check the node for a hung file system or device") \
    ROW(KILL_NOT_PERMITTED, OTHER, \
        "{process} is still running: the agent has no permission to kill another user's process|; " \
        "run the agent as root, and use --user instead of sudo") \
    ROW(OUTPUT_INCOMPLETE, OTHER, \
        "the output may be incomplete: the process that forwards it was stuck or killed") \
    ROW(MEMORY_LIMIT, MEMORY_LIMIT, "killed: memory limit {limit}") \
    ROW(MEMORY_RLIMIT, OTHER, "the memory limit was {limit} per process") \
    ROW(PROCESS_LIMIT, OTHER, "process limit {limit:number} was reached") \
    ROW(PROCESS_RLIMIT, OTHER, "the process limit was {limit:number}") \
    ROW(CPU_LIMIT_NOT_ENFORCED, OTHER, "cpu limit not enforced: no cgroup is available") \
    ROW(PROCESS_LIMIT_NOT_ENFORCED, OTHER, "process limit not enforced: no cgroup is available")
// clang-format on

#endif
