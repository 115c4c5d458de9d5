// scopes.c - property test: what a restricted key, a stolen peer and a stolen worker sign together changes
// nothing outside their scope and starts nothing outside it, in any arrival order.
//
//   property_scopes                        the fixed seeds, then a search for each planted hole
//   property_scopes --seed N [--count N]   other seeds; --plant NAME opens a hole, --list prints the records
#include <getopt.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/property/planted_holes.h"
#include "tests/property/trial.h"

enum { SEED_COUNT = 40, SEARCH_COUNT = 400, ORDER_COUNT = 3 };

struct run {
    bool should_list, is_quiet;
    struct tally tally;
};

static void list_grant(const char *title, const struct grant *grant)
{
    printf("%s: namespaces %#x users %#x actions %#x labels %#x slots %u priority %u expires %lld\n", title,
           grant->namespaces, grant->users, grant->actions, grant->labels, grant->slots, grant->max_priority,
           (long long)(grant->expires_ms ? grant->expires_ms - TRIAL_NOW_MS : 0));
}

static void list_facts(const struct model *model)
{
    list_grant("granted", &model->first);
    if (model->is_narrowed)
        list_grant("narrowed", &model->narrowed);
    printf("revoked by entry %u of %u\n", model->revocation_number, model->head);
    for (const struct fact *fact = model->facts; fact < model->facts + model->count; fact++)
        printf(
            "%d %s by %s%s: entry %u at %lld base %d job %s incarnation %u version %u labels %#x node '%s' "
            "name '%s' worker %d kept %d%d valid %d\n",
            (int)(fact - model->facts), fact_kind_names[fact->kind], actor_names[fact->signer],
            fact->is_forged ? " (forged)" : "", fact->authority_number,
            (long long)(fact->at_ms - TRIAL_NOW_MS), fact->base ? (int)(fact->base - model->facts) : -1,
            job_names[fact->job], fact->incarnation, fact->version, fact->labels, actor_names[fact->node],
            actor_names[fact->name], fact->is_worker, fact->is_kept_by_narrowing, fact->is_kept_by_revocation,
            oracle_is_valid(model, fact));
}

static bool passes(struct run *run, uint64_t seed)
{
    AUTO_FREE struct trial *trial = base_alloc(1, sizeof *trial);
    AUTO_FREE struct arrival_order *orders = base_alloc(ORDER_COUNT, sizeof *orders);
    trial->tally = &run->tally;
    trial_draw(trial, seed);
    if (run->should_list)
        list_facts(&trial->model);
    replicas_check(trial, orders, ORDER_COUNT);
    for (size_t i = 0; i < ORDER_COUNT && !trial->failure[0]; i++) {
        const bool has_expelled_inviter = i == 0 && oracle_is_expelled(&trial->model, PEER);
        runner_check(trial, &orders[i], has_expelled_inviter ? LEAF : HUB + draw(trial, STRANGER - HUB));
    }
    if (trial->failure[0])
        printf("%s--seed %llu: %s\n", run->is_quiet ? "found by " : "FAILED: property_scopes ",
               (unsigned long long)seed, trial->failure);
    trial_deinit(trial);
    return !trial->failure[0];
}

// Reads enum envelope_kind from its header, so that a new kind fails the test until it has a generator.
static bool has_all_generators(void)
{
    FILE *header = fopen(KATYDID_SOURCE_DIR "/proto/record/signed_envelope.h", "re");
    char line[256];
    bool is_inside = false;
    unsigned count = 0, missing_count = 0;
    while (header && fgets(line, sizeof line, header)) {
        is_inside = strstr(line, "enum envelope_kind {") || (is_inside && line[0] != '}');
        const char *value = strchr(line, '=');
        if (!is_inside || !strstr(line, "    ENVELOPE_"))
            continue;
        count++;
        if (value && has_generator((unsigned)strtoul(value + 1, NULL, 0)))
            continue;
        printf("FAILED: tests/property/draw_records.c has no generator for:%s", line);
        missing_count++;
    }
    if (header)
        fclose(header);
    if (!count)
        printf("FAILED: enum envelope_kind was not found\n");
    return count && !missing_count;
}

static bool has_both(const char *what, enum fact_kind kind, const unsigned long counts[2],
                     bool can_be_allowed)
{
    const bool is_covered = counts[0] && (counts[1] || !can_be_allowed);
    printf("%shostile %s %s: %lu refused, %lu allowed\n",
           is_covered ? "" : "FAILED: never drawn: ", fact_kind_names[kind], what, counts[0], counts[1]);
    return is_covered;
}

static bool has_coverage(const struct tally *tally)
{
    static const enum fact_kind causes[] = {FACT_DEFINITION, FACT_REQUEST, FACT_EVENT,
                                            FACT_RESULT,     FACT_SKIP,    FACT_SECRET};
    bool is_covered = tally->honest_starts > 0;
    for (enum fact_kind kind = 0; kind < FACT_KIND_COUNT; kind++)
        is_covered &=
            has_both("records", kind, tally->stored[kind], kind > FACT_AUTHORITY && kind != FACT_NODE);
    for (size_t i = 0; i < COUNT_OF(causes); i++)
        is_covered &= has_both("starts", causes[i], tally->started[causes[i]], true);
    printf("honest starts: %lu allowed\n", tally->honest_starts);
    return is_covered;
}

// Returns true if some seed fails with the hole and passes without it.
static bool finds(const struct hole *hole)
{
    struct run run = {.is_quiet = true};
    printf("planted %s: %s: ", hole->name, hole->what);
    holes_plant(hole);
    for (uint64_t seed = 1; seed <= SEARCH_COUNT; seed++) {
        if (passes(&run, seed))
            continue;
        holes_plant(NULL);
        return seed <= SEED_COUNT || passes(&(struct run){0}, seed);
    }
    printf("FAILED: not found\n");
    return false;
}

static bool plant(const char *name)
{
    for (size_t i = 0; i < hole_count; i++)
        if (strcmp(holes[i].name, name) == 0) {
            holes_plant(&holes[i]);
            return true;
        }
    fprintf(stderr, "there is no hole named %s; see tests/property/planted_holes.c\n", name);
    return false;
}

int main(int argc, char **argv)
{
    static const struct option options[] = {{"seed", required_argument, NULL, 's'},
                                            {"count", required_argument, NULL, 'c'},
                                            {"plant", required_argument, NULL, 'p'},
                                            {"list", no_argument, NULL, 'l'},
                                            {0}};
    const bool is_default = argc == 1;
    struct run run = {0};
    uint64_t first = 1, count = is_default ? SEED_COUNT : 1;
    for (int option; (option = getopt_long(argc, argv, "", options, NULL)) != -1;) {
        if (option == 's')
            first = strtoull(optarg, NULL, 10);
        else if (option == 'c')
            count = strtoull(optarg, NULL, 10);
        else if (option == 'l')
            run.should_list = true;
        else if (option != 'p' || !plant(optarg))
            return 2;
    }
    if (sodium_init() < 0)
        return 2;
    setvbuf(stdout, NULL, _IOLBF, 0);
    bool is_ok = has_all_generators();
    for (uint64_t seed = first; seed < first + count; seed++)
        is_ok &= passes(&run, seed);
    if (!is_default || !is_ok)
        return !is_ok;
    is_ok = has_coverage(&run.tally);
    for (size_t i = 0; i < hole_count; i++)
        is_ok &= finds(&holes[i]);
    return !is_ok;
}
