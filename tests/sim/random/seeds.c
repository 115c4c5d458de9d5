// seeds.c - runs the simulator on random scenarios, one per seed. tools/sim builds and calls this program.
//
//   sim_seeds [--crossings | --bursts | --at-most-once] [--seed N] [--count N] [--seconds N] [--parallel N]
//             [--go-on] [--loud] [--twice | --traces] [--nodes N]
//
// The first seed defaults to the current time in ms. The time limit defaults to 60 s, or to none if --count
// is given. The first failing seed ends the run (unless --go-on) and is printed with a command to replay it.
// An invariant that was never exercised in a long run is a failure too.
//
// --crossings combines job features and compares with a reference model (tests/sim/crossings).
// --bursts does the same for the backlog: every kind of trigger, order and cancellation.
// --at-most-once runs such jobs under faults that are aimed at their votes (tests/sim/voting).
// --scramble makes the second run of --twice render all reasons as gibberish (testing builds only).
// --twice runs each seed twice and checks that the traces are identical. --traces prints only one
// "seed trace-hash" line per seed, in seed order, so that two versions of the code can be compared with diff.
#include "tests/sim/invariants/sim_rule.h"
#include "tests/sim/random/random_runs.h"
#include "tests/sim/voting/voting_run.h"

#include <getopt.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { RULES_NEED_SEEDS = 60 }; // with fewer seeds, an invariant may go unexercised by chance

struct tally {
    uint64_t steps, starts, held_ms;
    uint64_t rules[SIM_RULE_COUNT], excused[EXEMPT_COUNT], totals[SIM_WORLD_TOTALS_MAX];
    // Trace hashes of the first pass, indexed by seed - first; 0 if the seed failed or did not run
    uint64_t *traces;
    uint64_t first;
    enum sim_campaign campaign;
    bool is_second;
    uint64_t differing;
    char mode[32]; // the options that a replay needs besides the seed
};

static void print_faults(unsigned troubles)
{
    const char *before = "";
    for (size_t i = 0; i < SIM_FAULT_COUNT; i++) {
        if (!(troubles >> i & 1))
            continue;
        printf("%s%s", before, sim_fault_text(i));
        before = ", ";
    }
}

static void print_result(const struct tally *tally, uint64_t seed, const struct sim_world_result *result)
{
    printf("sim: seed %llu: %zu nodes, %zu jobs, %zu starts, %zu duplicates, %zu faults (",
           (unsigned long long)seed, result->node_count, result->job_count, result->start_count,
           result->duplicate_count, result->fault_count);
    print_faults(result->faults);
    printf("%s), %llu steps, trace %016llx\n", result->summary, (unsigned long long)result->step_count,
           (unsigned long long)result->trace);
    if (result->failure[0])
        printf("sim: seed %llu FAILED: %s\n     replay it: tools/sim %s%s%s--seed %llu --count 1 --loud\n",
               (unsigned long long)seed, result->failure, getenv("SIM_SANITIZE") ? "--sanitize " : "",
               SIM_IS_TINY ? "--tiny " : "", tally->mode, (unsigned long long)seed);
}

static void record_result(void *context, uint64_t seed, const struct sim_world_result *result)
{
    struct tally *tally = context;
    tally->steps += result->step_count;
    tally->starts += result->start_count;
    tally->held_ms += result->elapsed_ms;
    for (size_t i = 0; i < SIM_RULE_COUNT; i++)
        tally->rules[i] += result->rules[i];
    for (size_t i = 0; i < EXEMPT_COUNT; i++)
        tally->excused[i] += result->excused[i];
    for (size_t i = 0; i < SIM_WORLD_TOTALS_MAX; i++)
        tally->totals[i] += result->totals[i];
    uint64_t *trace = tally->traces ? &tally->traces[seed - tally->first] : NULL;
    if (tally->is_second && *trace && *trace != result->trace) {
        printf("sim: seed %llu FAILED: the second run differs from the first\n", (unsigned long long)seed);
        tally->differing++;
    }
    if (!tally->is_second)
        print_result(tally, seed, result);
    if (trace && !tally->is_second)
        *trace = result->failure[0] ? 0 : result->trace;
}

// Counts pairs of seeds with the same trace hash. Any such pair means that the hash covers too little.
static uint64_t count_equal_traces(const struct tally *tally, uint64_t count)
{
    uint64_t equal = 0;
    for (uint64_t i = 0; i < count; i++)
        for (uint64_t k = 0; k < i; k++)
            equal += tally->traces[i] && tally->traces[i] == tally->traces[k];
    if (equal)
        printf("sim: FAILED: %llu pairs of seeds have the same trace\n", (unsigned long long)equal);
    return equal;
}

static uint64_t count_idle_rules(const struct tally *tally)
{
    uint64_t idle = 0;
    for (size_t i = 0; i < SIM_RULE_COUNT; i++) {
        if (sim_rule_campaign((enum sim_rule)i) != tally->campaign)
            continue;
        printf("sim: %12llu times: %s\n", (unsigned long long)tally->rules[i],
               sim_rule_text((enum sim_rule)i));
        idle += tally->rules[i] == 0;
    }
    return idle;
}

static int run_all(struct seed_batch *batch, bool twice)
{
    struct tally tally = {.first = batch->first, .campaign = batch->campaign};
    uint64_t failed, failed_again = 0, idle = 0;
    double start_s = monotonic_seconds();
    if (batch->campaign == SIM_CAMPAIGN_VOTING)
        snprintf(tally.mode, sizeof tally.mode, "--at-most-once ");
    else if (batch->campaign == SIM_CAMPAIGN_CROSSINGS)
        snprintf(tally.mode, sizeof tally.mode, "--crossings ");
    else if (batch->campaign == SIM_CAMPAIGN_BURSTS)
        snprintf(tally.mode, sizeof tally.mode, "--bursts ");
    else if (batch->node_count)
        snprintf(tally.mode, sizeof tally.mode, "--nodes %zu ", batch->node_count);
    if (twice)
        tally.traces = base_alloc((size_t)batch->count, sizeof *tally.traces);
    uint64_t done = seed_batch_run(batch, record_result, &tally, &failed);
    if (twice) {
        tally.is_second = true;
        if (getenv("SIM_IGNORE_WORDING"))
            setenv("KATYDID_SCRAMBLE", "1", 1);
        batch->count = done;
        batch->seconds *= 10;
        done += seed_batch_run(batch, record_result, &tally, &failed_again);
        tally.differing += count_equal_traces(&tally, batch->count);
        free(tally.traces);
    }
    double seconds = monotonic_seconds() - start_s;
    for (size_t i = 0; batch->campaign == SIM_CAMPAIGN_VOTING && i < VOTING_TOTAL_COUNT; i++)
        printf("sim: %12llu %s\n", (unsigned long long)tally.totals[i],
               voting_total_text((enum voting_total)i));
    if (done >= RULES_NEED_SEEDS)
        idle = count_idle_rules(&tally);
    sim_exemption_print(tally.excused, done >= RULES_NEED_SEEDS);
    if (idle)
        printf("sim: FAILED: %llu invariants were never exercised\n", (unsigned long long)idle);
    bool passed = !failed && !failed_again && !tally.differing && !idle;
    printf("sim: %llu seeds, %llu steps, %llu starts, %.1f hours in %.0f s (%.0f times real time), %s\n",
           (unsigned long long)done, (unsigned long long)tally.steps, (unsigned long long)tally.starts,
           (double)tally.held_ms / 3.6e6, seconds, (double)tally.held_ms / 1000 / seconds,
           passed ? "passed" : "FAILED");
    return passed ? 0 : 1;
}

static void record_trace(void *context, uint64_t seed, const struct sim_world_result *result)
{
    struct tally *tally = context;
    tally->traces[seed - tally->first] = result->trace;
    if (result->failure[0])
        fprintf(stderr, "sim: seed %llu FAILED: %s\n", (unsigned long long)seed, result->failure);
}

static int print_traces(struct seed_batch *batch)
{
    struct tally tally = {.first = batch->first};
    uint64_t failed;
    tally.traces = base_alloc((size_t)batch->count, sizeof *tally.traces);
    batch->keep_going = true;
    setenv("SIM_QUIET", "1", 1);
    uint64_t done = seed_batch_run(batch, record_trace, &tally, &failed);
    for (uint64_t i = 0; i < done; i++)
        printf("%llu %016llx\n", (unsigned long long)(batch->first + i), (unsigned long long)tally.traces[i]);
    free(tally.traces);
    return failed ? 1 : 0;
}

static uint64_t draw_seed(void)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

int main(int argc, char **argv)
{
    static const struct option options[] = {
        {"seed", required_argument, NULL, 's'},    {"count", required_argument, NULL, 'c'},
        {"seconds", required_argument, NULL, 't'}, {"parallel", required_argument, NULL, 'p'},
        {"nodes", required_argument, NULL, 'n'},   {"go-on", no_argument, NULL, 'g'},
        {"loud", no_argument, NULL, 'l'},          {"twice", no_argument, NULL, '2'},
        {"traces", no_argument, NULL, 'r'},        {"scramble", no_argument, NULL, 'x'},
        {"crossings", no_argument, NULL, 'o'},     {"bursts", no_argument, NULL, 'b'},
        {"at-most-once", no_argument, NULL, 'a'},  {0}};
    struct seed_batch batch = {.first = draw_seed(), .count = UINT64_MAX, .seconds = -1, .parallel = 1};
    bool twice = false, traces = false;
    int option;
    while ((option = getopt_long(argc, argv, "", options, NULL)) != -1) {
        if (option == 's')
            batch.first = strtoull(optarg, NULL, 10);
        else if (option == 'c')
            batch.count = strtoull(optarg, NULL, 10);
        else if (option == 't')
            batch.seconds = atof(optarg);
        else if (option == 'p')
            batch.parallel = (size_t)MAX_OF(atoi(optarg), 1);
        else if (option == 'n')
            batch.node_count = strtoul(optarg, NULL, 10);
        else if (option == 'g')
            batch.keep_going = true;
        else if (option == 'o')
            batch.campaign = SIM_CAMPAIGN_CROSSINGS;
        else if (option == 'b')
            batch.campaign = SIM_CAMPAIGN_BURSTS;
        else if (option == 'a')
            batch.campaign = SIM_CAMPAIGN_VOTING;
        else if (option == 'l')
            setenv("SIM_LOUD", "1", 1);
        else if (option == '2')
            twice = true;
        else if (option == 'r')
            traces = true;
        else if (option == 'x') // with --twice: the second run has scrambled wording
            setenv("SIM_IGNORE_WORDING", "1", 1);
        else
            return 2;
    }
    if ((twice || traces) && batch.count == UINT64_MAX) {
        fprintf(stderr, "sim_seeds: --twice and --traces need --count\n");
        return 2;
    }
    if (batch.node_count &&
        (batch.campaign != SIM_CAMPAIGN_RANDOM || batch.node_count < SIM_WORLD_NODES_MIN ||
         batch.node_count > SIM_WORLD_NODES_MAX)) {
        fprintf(stderr,
                "sim_seeds: --nodes must be from %d to %d, and does not apply to --crossings, --bursts or "
                "--at-most-once\n",
                SIM_WORLD_NODES_MIN, SIM_WORLD_NODES_MAX);
        return 2;
    }
    if (batch.seconds < 0)
        batch.seconds = batch.count == UINT64_MAX ? 60 : HUGE_VAL;
    setvbuf(stdout, NULL, _IOLBF, 0);
    return traces ? print_traces(&batch) : run_all(&batch, twice);
}
