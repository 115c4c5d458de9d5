// planted.c - mutation test for the simulator: enables each planted bug and runs seeds until one fails.
//
//   sim_planted [--plant NAME] [--quick] [--seed N] [--count N] [--parallel N]
// --quick skips the bugs that need many seeds. Each bug must be found within --count seeds (default 1,000).
#include "tests/sim/random/planted_bugs.h"
#include "tests/sim/random/random_runs.h"

#include <getopt.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct finding {
    uint64_t seed;
    char failure[1024];
    enum sim_rule broken_rule;
    bool has_crashed; // proves nothing about the rules, so the search goes on
    double since_s;
};

static void record_failure(void *context, uint64_t seed, const struct sim_world_result *result)
{
    struct finding *finding = context;
    if (!result->failure[0] || finding->seed)
        return;
    finding->seed = seed;
    finding->has_crashed = result->has_crashed;
    finding->broken_rule = result->broken_rule;
    memcpy(finding->failure, result->failure, sizeof finding->failure);
}

// Returns whether the seed also fails without a planted bug, in which case its failure proves nothing.
static bool fails_without_bug(uint64_t seed, const struct plant *plant)
{
    const enum sim_campaign campaign = sim_rule_campaign(plant->found_by);
    static uint64_t known[SIM_CAMPAIGN_VOTING + 1]
                         [64]; // seeds known to pass; the same few seeds find most bugs
    uint64_t *passing = &known[campaign][seed % COUNT_OF(known[0])];
    struct finding finding = {0};
    uint64_t failed;
    if (*passing == seed && !plant->run)
        return false;
    plants_choose(NULL);
    seed_batch_run(
        &(struct seed_batch){
            .first = seed, .count = 1, .parallel = 1, .campaign = campaign, .run = plant->run},
        record_failure, &finding, &failed);
    if (failed)
        printf("planted: seed %llu FAILS WITHOUT A PLANTED BUG: %s\n", (unsigned long long)seed,
               finding.failure);
    else if (!plant->run)
        *passing = seed;
    return failed > 0;
}

static bool is_mixed_run(uint64_t seed)
{
    return !sim_world_is_network_run(seed);
}

// Runs seeds until one finds the bug. Returns their number.
static uint64_t search(const struct plant *plant, struct seed_batch batch, struct finding *finding)
{
    uint64_t done = 0, failed, end = batch.first + batch.count;
    batch.campaign = sim_rule_campaign(plant->found_by);
    batch.run = plant->run;
    if (batch.campaign == SIM_CAMPAIGN_RANDOM && !plant->run)
        batch.accepts = plant->found_by ? sim_world_is_network_run : is_mixed_run;
    do {
        finding->seed = 0;
        done += seed_batch_run(&batch, record_failure, finding, &failed);
        batch.first = finding->seed + 1;
        batch.count = end - batch.first;
    } while (failed &&
             (finding->has_crashed || (plant->found_by && finding->broken_rule != plant->found_by)));
    return done;
}

static bool is_found(const struct plant *plant, const struct seed_batch *batch)
{
    struct finding finding = {.since_s = monotonic_seconds()};
    plants_choose(plant);
    uint64_t done = search(plant, *batch, &finding);
    bool failed = finding.seed != 0;
    double seconds = monotonic_seconds() - finding.since_s;
    if (failed)
        printf("planted: rule %u: %s: found after %llu seeds, %.1f s, by seed %llu: %s\n", plant->rule,
               plant->what, (unsigned long long)done, seconds, (unsigned long long)finding.seed,
               finding.failure);
    else
        printf("planted: rule %u: %s (%s): NOT FOUND in %llu seeds, %.1f s\n", plant->rule, plant->what,
               plant->name, (unsigned long long)done, seconds);
    return failed && !fails_without_bug(finding.seed, plant);
}

int main(int argc, char **argv)
{
    static const struct option options[] = {
        {"plant", required_argument, NULL, 'n'}, {"seed", required_argument, NULL, 's'},
        {"count", required_argument, NULL, 'c'}, {"parallel", required_argument, NULL, 'p'},
        {"quick", no_argument, NULL, 'q'},       {0}};
    struct seed_batch batch = {.first = 1, .count = 1000, .seconds = HUGE_VAL, .parallel = 1};
    const char *only = NULL;
    bool is_quick = false;
    size_t tried = 0, found = 0;
    int option;
    while ((option = getopt_long(argc, argv, "", options, NULL)) != -1) {
        if (option == 'n')
            only = optarg;
        else if (option == 's')
            batch.first = strtoull(optarg, NULL, 10);
        else if (option == 'c')
            batch.count = strtoull(optarg, NULL, 10);
        else if (option == 'p')
            batch.parallel = (size_t)MAX_OF(atoi(optarg), 1);
        else if (option == 'q')
            is_quick = true;
        else
            return 2;
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    setenv("SIM_QUIET", "1", 1); // otherwise each run prints its own failure
    for (size_t i = 0; i < plant_count; i++) {
        if (is_quick && plants[i].is_slow)
            continue;
        if (only && strcmp(only, plants[i].name) != 0)
            continue;
        tried++;
        struct seed_batch range = batch;
        range.first += is_quick ? plants[i].skipped_count : 0;
        found += is_found(&plants[i], &range);
    }
    printf("planted: %zu of %zu bugs found\n", found, tried);
    return tried && found == tried ? 0 : 1;
}
