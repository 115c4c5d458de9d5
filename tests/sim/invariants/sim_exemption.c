#include "tests/sim/invariants/sim_exemption.h"

#include <stdio.h>

static const char *const TEXTS[EXEMPT_COUNT] = {
    [EXEMPT_DUE_CLOCK_OFF] = "start at no due time: the node's clock is far off or was just set",
    [EXEMPT_DENIED_EDITED] = "denial: the operator has replaced or deleted the definition",
    [EXEMPT_DENIED_ZONE_REMOVED] = "denial: the node's time zone data was removed just now",
    [EXEMPT_DENIED_CLOCK_OFF] = "denial: the node's clock is far off or was just set",
    [EXEMPT_DENIED_LOST_DATA] = "denial: the node's database has lost records",
    [EXEMPT_DENIED_TIME_UNKNOWN] = "denial: most clocks of the fleet may be wrong",
    [EXEMPT_DENIED_NO_SECRET] = "denial: the operator has not stored the job's secret",
    [EXEMPT_PROMISE_UNREACHABLE] =
        "takeover without a node's promise: the node was down or may have been cut off",
    [EXEMPT_PROMISE_DISK] = "takeover without a node's promise: its disk was full, broken or replaced",
    [EXEMPT_PROMISE_CLONED] = "takeover without a node's promise: the node was cloned",
    [EXEMPT_ATTEMPT_LOST] = "same attempt twice: the first died with its runner",
    [EXEMPT_ATTEMPT_FLEET_TIME] = "same attempt twice: wrong clock, and the database has lost records",
    [EXEMPT_DUPLICATE_EARLY] = "duplicate: a clock that was ahead started the first run",
    [EXEMPT_DUPLICATE_SEEMED_DEAD] = "duplicate: the first node's network process was down for 2 s",
    [EXEMPT_DUPLICATE_END_UNKNOWN] = "duplicate: a crash kept the first result from arriving",
    [EXEMPT_DUPLICATE_DISTURBED] =
        "duplicate: a partition, stall or clock step since 60 s before the first run",
    [EXEMPT_DUPLICATE_CLONED] = "duplicate: two machines acted as one node",
    [EXEMPT_DUPLICATE_LOST_DATA] = "duplicate: the record of the first run was lost with a disk",
    [EXEMPT_DUPLICATE_PACKET_LOSS] = "duplicate: lost datagrams made a running node seem dead",
    [EXEMPT_OUTCOME_RUNNING] = "no outcome: the run, or one that it queues behind, is in progress",
    [EXEMPT_OUTCOME_GROUP_FULL] = "no outcome: its tasks wait for a concurrency group that is full",
    [EXEMPT_OUTCOME_LEFT_UNHEARD] = "no outcome: a node that may have run it left the fleet while cut off",
    [EXEMPT_OUTCOME_FORGED] = "no outcome: a malicious node has claimed it recently",
    [EXEMPT_OUTCOME_CUT_OFF] = "no outcome: the schedule was replaced before it could reach the node",
    [EXEMPT_OUTCOME_RESTORED] = "no outcome: a disk was restored to an earlier state",
    [EXEMPT_OUTCOME_ALL_LOST_DATA] = "no outcome: every node has lost records",
    [EXEMPT_INVENTED_CLOCK_BEHIND] = "due time before the job existed: most clocks may be wrong",
    [EXEMPT_ACCURATE_CLOCK] = "wrong start or end time: a clock was wrong",
    [EXEMPT_ACCURATE_JUDGED] =
        "outcome differs from the exit status: the job has success rules or a deadline",
    [EXEMPT_SAME_CHANGING] = "nodes report different outcomes: the run was alive during the queries",
    [EXEMPT_MALICIOUS] = "false or unreplicated record: a node is malicious",
    [EXEMPT_FANOUT_DISTURBED] = "rollout ok despite an unsuccessful task: owners may have been separated",
    [EXEMPT_MONOTONIC_RESTORED] = "outcome regressed: a disk was restored to an earlier state",
    [EXEMPT_MONOTONIC_CLONED] = "outcome regressed: two machines acted as one node",
    [EXEMPT_REPLICATED_ANCIENT] = "record not replicated: a wrong clock dated it before the simulation",
    [EXEMPT_GROUP_SPLIT] = "group over its limit: a fault made a running node seem dead, or cloned it",
    [EXEMPT_GROUP_UNREPORTED] =
        "group over its limit: a run is on a passive clone, or outlived its job and process",
    [EXEMPT_QUEUE_LOST_DATA] = "node or job over its limit: the records of an adopted run were lost",
    [EXEMPT_PINNED_ADOPTED] = "unpreemptible run frozen: an earlier network process started it",
    [EXEMPT_THAWED_RESUMING] = "frozen run forgotten: the node has just resumed",
    [EXEMPT_PASSIVE_NOT_STORED] = "passive clone active again: its disk could not keep that state",
    [EXEMPT_MISSED_BUSY] = "run missed: the job's previous run was alive",
    [EXEMPT_MISSED_POISON] = "run missed or held: several runs of the job died with their nodes",
    [EXEMPT_MISSED_REPORT_ONLY] = "run missed: the job only reports lost runs",
    [EXEMPT_REPORTED_PAUSED] = "status silent: the job was paused",
    [EXEMPT_REPORTED_RECOVERED] = "status silent: a later run has succeeded",
    [EXEMPT_HEALTHY_DEAD_BRANCH] = "status names a join: one branch does not run where the file changed",
    [EXEMPT_DURABLE_STORE_FULL] = "vote not on disk: a full store replaced it with its low-water mark",
    [EXEMPT_DURABLE_RESTORED] = "vote not on disk: a voter's disk was restored",
    [EXEMPT_VOTING_RESTORED] = "at-most-once run not started or misreported: a disk was restored",
    [EXEMPT_VOTING_END_LOST] = "upstream success not followed: a power cut erased the result",
    [EXEMPT_VOTING_CLOCK] = "at-most-once run not started or not recorded: clocks were wrong",
    [EXEMPT_VOTING_CHANGED] = "at-most-once run not started: the job was paused or rescheduled",
    [EXEMPT_VOTING_TOO_OLD] = "at-most-once run not caught up: a seal or a full store expired it",
    [EXEMPT_VOTING_INTERRUPTED] = "at-most-once run not caught up: its votes were cast amid a fault",
    [EXEMPT_TINY_HISTORY] = "tiny: record not replicated, after more runs than anti-entropy compares",
    [EXEMPT_TINY_JOURNAL] = "tiny: late run denied, after its node started 32 later due times of the job",
};

void sim_exemption_print(const uint64_t counts[EXEMPT_COUNT], bool includes_unused)
{
    for (size_t i = EXEMPT_NONE + 1; i < EXEMPT_COUNT; i++)
        if (counts[i] || includes_unused)
            printf("sim: %12llu excused: %s\n", (unsigned long long)counts[i], TEXTS[i]);
}
