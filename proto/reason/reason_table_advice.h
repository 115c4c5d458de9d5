// reason_table_advice.h - advice on what `doctor`, `status` and `why` find out by themselves; part of
// reason_table.h.
//
// These codes are never stored or sent, so their names may change, and their commands may contain any of
// their arguments; see reason_advice_command(). The text before `|` or `^` continues the finding's sentence.
#ifndef PROTO_REASON_REASON_TABLE_ADVICE_H
#define PROTO_REASON_REASON_TABLE_ADVICE_H

// clang-format off
#define REASON_TABLE_ADVICE(ROW) REASON_TABLE_ADVICE_HOST(ROW) REASON_TABLE_ADVICE_FLEET(ROW) REASON_TABLE_ADVICE_JOB(ROW)

// A {path} is quoted for the shell. A {command} is one of the service manager's.
#define REASON_TABLE_ADVICE_HOST(ROW) \
    ROW(ADVICE_START_AGENT, ADVICE, "^katydid agent") \
    ROW(ADVICE_START_SERVICE, ADVICE, "see `{log}` for the cause^{command}") \
    ROW(ADVICE_USE_SERVICE, ADVICE, "^{command}") \
    ROW(ADVICE_INSTALL_SERVICE, ADVICE, "stop it if you started it manually, then run:^katydid service install") \
    ROW(ADVICE_LINGER, ADVICE, "^sudo loginctl enable-linger $USER") \
    ROW(ADVICE_CONTINUE_AGENT, ADVICE, "^kill -CONT {pids}") \
    ROW(ADVICE_SEE_PROCESSES, ADVICE, "^ps -o pid,stat,wchan,args -p {runner:number} --ppid {runner:number}") \
    ROW(ADVICE_SWITCH_BINARY, ADVICE, "to switch the agent to this binary, run:^katydid restart") \
    ROW(ADVICE_FREE_PORT, ADVICE, "free it or use --listen^ss -lntup sport = :{port:number}") \
    ROW(ADVICE_SEE_DISK, ADVICE, "^df -h {path}") \
    ROW(ADVICE_SEE_PATH, ADVICE, "move it, or let no other user own or write to a folder above it^namei -l {path}") \
    ROW(ADVICE_SEE_KERNEL_LOG, ADVICE, "the kernel may have remounted it after I/O errors^dmesg") \
    ROW(ADVICE_GUARD_STORAGE, ADVICE, "free some, then run `katydid restart`") \
    ROW(ADVICE_SEE_STORE_SIZE, ADVICE, "see `agent --store-size`") \
    ROW(ADVICE_TZDATA_APT, ADVICE, "^apt-get install tzdata") \
    ROW(ADVICE_TZDATA_DNF, ADVICE, "^dnf install tzdata") \
    ROW(ADVICE_TZDATA_APK, ADVICE, "^apk add --upgrade tzdata") \
    ROW(ADVICE_TZDATA_OPKG, ADVICE, "^opkg install zoneinfo-all")

#define REASON_TABLE_ADVICE_FLEET(ROW) \
    ROW(ADVICE_SEE_STATUS, ADVICE, "^katydid status") \
    ROW(ADVICE_SEE_MEMBERS, ADVICE, "^katydid members") \
    ROW(ADVICE_SEE_VOTERS, ADVICE, "^katydid voters") \
    ROW(ADVICE_SEE_AUDIT_GAPS, ADVICE, "`katydid history` says whose are missing") \
    ROW(ADVICE_EXAMINE, ADVICE, "^katydid doctor[ {job}]") \
    ROW(ADVICE_EXAMINE_THERE, ADVICE, "run `katydid doctor` there") \
    ROW(ADVICE_EXAMINE_ELSEWHERE, ADVICE, "run `katydid doctor` on another node") \
    ROW(ADVICE_PING, ADVICE, "^ping -c 3 {ip}") \
    ROW(ADVICE_ALLOW_UDP, ADVICE, "allow UDP to {address} in every firewall on the path^nft list ruleset") \
    ROW(ADVICE_ALLOW_TCP, ADVICE, \
        "unless it just started or went down, allow TCP to {address} in every firewall on the path^nft list ruleset") \
    ROW(ADVICE_SEE_CLOCK, ADVICE, "^katydid clock") \
    ROW(ADVICE_SYNC_CLOCK, ADVICE, "set up time synchronization (NTP) there^katydid clock") \
    ROW(ADVICE_UPGRADE_PEERS, ADVICE, "upgrade the peers^katydid members") \
    ROW(ADVICE_UPGRADE_NODE, ADVICE, "upgrade it^katydid members") \
    ROW(ADVICE_UNDRAIN, ADVICE, "|to undo: `^katydid drain[ {node}] --undo`") \
    ROW(ADVICE_SEE_ASIDE, ADVICE, "`katydid status` there says how that ends") \
    ROW(ADVICE_SEE_KEY_LOG, ADVICE, "^katydid key log") \
    ROW(ADVICE_ROTATE, ADVICE, "a rotation, with the recovery key, ends that^katydid key rotate root --root FILE") \
    ROW(ADVICE_REVIEW_JOB, ADVICE, "check its command; any edit then accepts it^katydid history {job} --diff") \
    ROW(ADVICE_MOVE_RECOVERY_KEY, ADVICE, "move it to a USB stick or a password manager^mv {path} /media/STICK/") \
    ROW(ADVICE_RANK_ROOT_KEYS, ADVICE, \
        "when all nodes are upgraded, make the spare the recovery key (with --root FILE if you have moved it)" \
        "^katydid key rotate root") \
    ROW(ADVICE_ACCEPT_NODE, ADVICE, \
        "check `katydid members`, then correct, expel or accept each^katydid role {id} {role}")

// A {job} is a short name, as the user would type it.
#define REASON_TABLE_ADVICE_JOB(ROW) \
    ROW(ADVICE_SEE_JOBS, ADVICE, "^katydid jobs") \
    ROW(ADVICE_EXAMINE_JOB, ADVICE, "`katydid doctor JOB` checks one") \
    ROW(ADVICE_SEE_CHAIN, ADVICE, "see `katydid runs {run} --chain`") \
    ROW(ADVICE_CONTINUE_CHAIN, ADVICE, "`katydid retry {run}` continues it") \
    ROW(ADVICE_SEE_JOB, ADVICE, "^katydid show {job}") \
    ROW(ADVICE_SEE_OWNER, ADVICE, "^katydid owner {job}") \
    ROW(ADVICE_SEE_WHY, ADVICE, "|`^katydid why {job}[ {due}]`") \
    ROW(ADVICE_SEE_LOGS, ADVICE, "|`^katydid logs {run}`") \
    ROW(ADVICE_SEE_QUEUE, ADVICE, "|`^katydid queue` lists what is waiting") \
    ROW(ADVICE_SEE_RUNS, ADVICE, "`katydid runs` lists them") \
    ROW(ADVICE_SEE_RUN_IDS, ADVICE, "`katydid runs` lists the ids for --run") \
    ROW(ADVICE_SEE_TIMELINE, ADVICE, "^katydid timeline --since {minutes:number}m") \
    ROW(ADVICE_SEE_EXEC, ADVICE, "`katydid runs {name}`") \
    ROW(ADVICE_SEE_BATCH, ADVICE, "`katydid batches {name}`") \
    ROW(ADVICE_SEE_FAILED_TASKS, ADVICE, "`katydid batches {name} --failed`") \
    ROW(ADVICE_SEE_ONE_OFF, ADVICE, "see `katydid batches` and `katydid runs --failed`") \
    ROW(ADVICE_SEE_ALL_ONE_OFF, ADVICE, "`katydid status --json` lists all") \
    ROW(ADVICE_PREVENT_DUPLICATES, ADVICE, "--at-most-once prevents both^katydid runs {job} --duplicates") \
    ROW(ADVICE_EDIT, ADVICE, "^katydid edit {job}") \
    ROW(ADVICE_SIGN_AGAIN, ADVICE, "any edit ends that^katydid edit {job}") \
    ROW(ADVICE_RESUME, ADVICE, "^katydid resume {job}") \
    ROW(ADVICE_RUN, ADVICE, "|`^katydid run {job}` does") \
    ROW(ADVICE_TEST_CHANNEL, ADVICE, "^katydid notify test {channel}") \
    ROW(ADVICE_RAISE_OUTPUT_LIMIT, ADVICE, "^katydid set {job} --output-limit {mebibytes:number}M")
// clang-format on

#endif
