#include "tests/sim/invariants/sim_rule.h"

#include "tests/sim/world/sim.h"

enum sim_campaign sim_rule_campaign(enum sim_rule rule)
{
    if (rule >= SIM_RULE_ONCE)
        return SIM_CAMPAIGN_VOTING;
    if (rule >= SIM_RULE_ACCEPTED)
        return SIM_CAMPAIGN_BURSTS;
    return rule >= SIM_RULE_REPORTED ? SIM_CAMPAIGN_CROSSINGS : SIM_CAMPAIGN_RANDOM;
}

const char *sim_rule_text(enum sim_rule rule)
{
    static const char *const texts[] = {
        [SIM_RULE_SIGNED] = "every started job was signed by an operator",
        [SIM_RULE_FORGED] = "records not signed by an operator are rejected",
        [SIM_RULE_ALLOWED] = "no job starts while known to be paused, deleted or changed",
        [SIM_RULE_EARLY] = "nothing starts before its due time",
        [SIM_RULE_DUE] = "every start is at a due time that the oracle predicts",
        [SIM_RULE_DENIED] = "the runner never has to deny a start",
        [SIM_RULE_TAKEOVER] = "an owner starts runs only after a takeover since its last restart or pause",
        [SIM_RULE_GIVEN_UP] = "a node that promised a job to another starts no run of it as owner",
        [SIM_RULE_PROMISED] = "takeover promises are kept, even after a power cut",
        [SIM_RULE_RUNNING] = "a node does not restart a due time whose run is alive",
        [SIM_RULE_ATTEMPT] = "no node starts one attempt twice",
        [SIM_RULE_DUPLICATE] = "no run is duplicated while all nodes are connected",
        [SIM_RULE_TABLES] = "all job tables converge",
        [SIM_RULE_OWNERS] = "all nodes eventually agree on owners and replicas",
        [SIM_RULE_ONE_OWNER] = "each job eventually has one owner",
        [SIM_RULE_MEMBERS] = "all nodes eventually see exactly the live members",
        [SIM_RULE_SUSPECTED] = "no node is considered dead while all are up and connected",
        [SIM_RULE_OUTCOME] = "each due time eventually has an outcome",
        [SIM_RULE_INVENTED] = "no node reports due times that are not in the schedule",
        [SIM_RULE_ACCURATE] = "reported results match what the runs did",
        [SIM_RULE_SAME] = "all nodes report the same outcomes",
        [SIM_RULE_MONOTONIC] = "an outcome in a complete reply never regresses",
        [SIM_RULE_REPLICATED] = "every ledger record eventually reaches all of its replicas",
        [SIM_RULE_EFFORT] = "no step does enough work to delay replies to peers",
        [SIM_RULE_PASSIVE] = "a passive clone starts nothing and stays passive after a restart",
        [SIM_RULE_CLONES] = "of two machines with one key, one becomes passive and is reported",
        [SIM_RULE_CAPACITY] = "runs never exceed the capacity of their node",
        [SIM_RULE_PARALLEL] = "a job never exceeds its limit of concurrent runs",
        [SIM_RULE_PINNED] = "only preemptible runs are frozen",
        [SIM_RULE_THAWED] = "a run stays frozen only while the queue wants it frozen",
        [SIM_RULE_QUEUED] = "the queue tracks exactly the waiting and running runs, and never stalls",
        [SIM_RULE_DISPATCH] =
            "an executor does not start a dispatched attempt after answering a later takeover",
        [SIM_RULE_FANOUT] = "a fan-out run is ok only if all of its tasks are",
        [SIM_RULE_GROUP] = "a group never exceeds its limit while its nodes are connected",
        [SIM_RULE_REPEATED] = "no run is repeated that ended 10 s before a fault",
        [SIM_RULE_MISSED] = "no due time is missed once an eligible node has been connected for 15 s",
        [SIM_RULE_LISTED] = "every duplicate execution is eventually listed",
        [SIM_RULE_FOLLOWED] = "a downstream job follows every upstream success",
        [SIM_RULE_STATUS] = "status is not healthy without an answer from the owners",
        [SIM_RULE_REPORTED] =
            "status names a job within the grace if an expected run is missing, late or failed",
        [SIM_RULE_REQUIRED] = "every run that the documentation promises happens",
        [SIM_RULE_UNEXPECTED] = "nothing runs that the model does not expect, except listed duplicates",
        [SIM_RULE_UPSTREAM] = "a downstream job runs once per upstream run, and after it",
        [SIM_RULE_RETRIES] = "a failed task is retried as often and where its job says",
        [SIM_RULE_OVERLAP] = "runs of one job overlap only if its busy policy allows it",
        [SIM_RULE_DEFINITION] = "a run uses one definition, the one in force when it began",
        [SIM_RULE_HEALTHY] = "status names no job whose runs went well",
        [SIM_RULE_CLOSED] = "no claim stays open, and runs lists every run with its true outcome",
        [SIM_RULE_ACCEPTED] = "accepted work runs unless it is cancelled, and has an outcome",
        [SIM_RULE_ORDER] = "a job that runs one at a time takes its causes in order, retries included",
        [SIM_RULE_CANCELLED] = "a cancellation covers all earlier causes, also on an offline node",
        [SIM_RULE_ONCE] = "an at-most-once task starts again only after it has failed",
        [SIM_RULE_FENCE] = "the fencing token follows the run's date and the attempt",
        [SIM_RULE_DURABLE] = "at a start, the vote is on the disks of a majority",
        [SIM_RULE_PROMPT] =
            "a run starts within 10 s in a partition that has a majority and an eligible node",
        [SIM_RULE_ELECTED] =
            "a run starts if its only executor reaches a majority, whatever the other nodes do",
        [SIM_RULE_CAUGHT_UP] =
            "a run that may wait starts after the heal, unless its votes are spent or sealed",
        [SIM_RULE_RECORDED] = "every at-most-once run has an outcome that agrees with its starts",
    };
    return texts[rule];
}

bool sim_rule(struct sim *sim, enum sim_rule rule, bool holds)
{
    sim->rules[rule]++;
    if (!sim->failure[0])
        sim->broken_rule = holds ? SIM_RULE_COUNT : rule;
    return holds;
}

bool sim_rule_unless(struct sim *sim, enum sim_rule rule, bool holds, enum sim_exemption exemption)
{
    if (exemption == EXEMPT_NONE)
        return sim_rule(sim, rule, holds);
    sim->excused[exemption] += !holds;
    return true;
}
