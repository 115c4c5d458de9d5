// voting_liveness.c - decides from the injected faults which runs of a voting run had to start.
//
// A node is healthy if it runs, its clock is right and its disk has space. Three rules apply:
//
// - Prompt: from 15 s before a run's date until 10 s after it is ready, some healthy nodes are connected to
//   each other and to no other node. They include a majority and a node that may run the job. Then the run
//   starts within those 10 s and gets all its shards and retries, unless another run keeps the job busy.
// - Elected: a single node asks for votes, at most 250 ms early. It is connected to a majority from 15 s
//   before the run's date until 3 s after it asks. Then the run starts, whatever the other nodes do.
// - Caught up: a run that may wait (an event, or --catch-up all) starts in the end. Exempt are runs whose
//   votes were cast amid a fault or list change, that a seal, a low-water mark or a clock jump may have
//   expired, that fell due during another run without --busy queue, or that a later pause or new schedule
//   left `missed` or `skipped`.
//
// None applies during a pause, while the poison-job guard holds the job back, or to a run whose schedule is
// replaced in the 300 ms before it is due. Runs may be missed in a fleet that has lost the time.
#include "crdt/voter_list.h"
#include "tests/sim/voting/voting_world.h"

enum {
    PROMPT_MS = 10000,
    RECOVERY_MS = 45000,
    ROUND_MS = 3000,
    EARLY_MS = 250,
    BUSY_MARGIN_MS = 200,
    BALLOT_INTERVAL_MS = 5000
};

// --- the history of the faults ---

unsigned voting_healthy_nodes(const struct voting_world *world)
{
    unsigned healthy = 0;
    for (size_t i = 0; i < world->sim->node_count; i++) {
        const struct sim_node *node = world->sim->nodes[i];
        if (sim_node_is_up(node) && !node->disk.is_full &&
            world->nodes[i].clock_wrong_until_ms < sim_wall_ms(world->sim))
            healthy |= 1U << i;
    }
    return healthy;
}

// Returns the links that held throughout the period, and the contacts and pauses at any time in it.
static struct voting_network network_during(const struct voting_world *world, int64_t from_ms,
                                            int64_t until_ms)
{
    struct voting_network sum = {.from_ms = from_ms};
    memset(sum.linked, 0xff, sizeof sum.linked);
    for (size_t at = world->network_count; at-- > 0;) {
        const struct voting_network *network = &world->networks[at];
        if (network->from_ms > until_ms)
            continue;
        sum.paused |= network->paused;
        for (size_t i = 0; i < VOTING_NODE_COUNT_MAX; i++) {
            sum.linked[i] &= network->linked[i];
            sum.touched[i] |= network->touched[i];
        }
        if (network->from_ms < from_ms)
            break;
    }
    return sum;
}

// Returns true if the nodes are healthy, and connected to each other and to no other node.
static bool is_partition(const struct voting_network *network, unsigned nodes)
{
    for (size_t i = 0; i < VOTING_NODE_COUNT_MAX; i++)
        if (nodes >> i & 1 && (network->linked[i] != nodes || network->touched[i] != nodes))
            return false;
    return true;
}

static bool was_calm(const struct voting_world *world, int64_t from_ms, int64_t until_ms)
{
    const struct voting_network network = network_during(world, from_ms, until_ms);
    return is_partition(&network, world->all);
}

bool voting_is_calm(const struct voting_world *world, int64_t for_ms)
{
    const int64_t from_ms = sim_wall_ms(world->sim) - for_ms;
    return world->list_count && world->lists[world->list_count - 1].set_ms < from_ms &&
           was_calm(world, from_ms, INT64_MAX);
}

// Returns the id of the list that must be in force. At each fork of the authority log, the lower id wins.
static struct hash winning_list(const struct voting_world *world)
{
    const struct voting_list *winner = world->lists;
    for (const struct voting_list *parent = NULL; parent != winner;) {
        parent = winner;
        for (const struct voting_list *list = world->lists; list < world->lists + world->list_count; list++)
            if (hash_equal(&list->parent, &parent->id) &&
                (winner == parent || memcmp(&list->id, &winner->id, sizeof list->id) < 0))
                winner = list;
    }
    return winner->id;
}

// Marks the new lists as known to all nodes. If the authority log has forked, moves the winner to the end.
static void settle_lists(struct voting_world *world)
{
    const struct hash id = winning_list(world);
    for (size_t i = 0; i < world->sim->node_count; i++) {
        const struct hash used = voter_list_current(sim_runner_authority(&world->sim->nodes[i]->runner)).id;
        if (!sim_rule(world->sim, SIM_RULE_TABLES, hash_equal(&used, &id)))
            sim_fail(world->sim, "n%zu does not use the voter list that must be in force", i + 1);
    }
    struct voting_list *last = &world->lists[world->list_count - 1];
    for (struct voting_list *list = last; !list->settled_ms; list -= list > world->lists) {
        list->settled_ms = sim_wall_ms(world->sim);
        if (hash_equal(&list->id, &id) && !hash_equal(&last->id, &id)) {
            const struct voting_list winner = *list;
            *list = *last;
            *last = winner;
        }
    }
}

void voting_observe(struct voting_world *world)
{
    const struct sim *sim = world->sim;
    const unsigned healthy = voting_healthy_nodes(world);
    struct voting_network now = {.from_ms = sim_wall_ms(sim)};
    for (size_t i = 0; i < VOTING_JOB_COUNT; i++)
        now.paused |= (unsigned)(world->jobs[i].paused_until_ms > now.from_ms) << i;
    for (size_t i = 0; i < sim->node_count; i++)
        for (size_t k = 0; k < sim->node_count; k++) {
            const bool sends = !sim->net->cuts[i * sim->node_count + k],
                       hears = !sim->net->cuts[k * sim->node_count + i];
            now.linked[i] |= (unsigned)(sends && hears && healthy >> i & healthy >> k & 1) << k;
            now.touched[i] |= (unsigned)((sends || hears) && sim_node_is_up(sim->nodes[k])) << k;
        }
    const struct voting_network *last =
        world->network_count ? &world->networks[world->network_count - 1] : NULL;
    if (!last || last->paused != now.paused || memcmp(last->linked, now.linked, sizeof now.linked) != 0 ||
        memcmp(last->touched, now.touched, sizeof now.touched) != 0)
        *APPEND(world->networks, world->network_count, world->network_capacity) = now;
    if (voting_is_calm(world, VOTING_SETTLE_MS))
        settle_lists(world);
}

bool voting_was_restored(const struct voting_world *world, unsigned nodes, int64_t since_ms)
{
    for (size_t i = 0; i < world->sim->node_count; i++)
        if (nodes >> i & 1 && world->nodes[i].restored_ms + VOTING_SKEW_MS >= since_ms)
            return true;
    return false;
}

// Returns true if the nodes have a majority throughout the period. During a list change, they need one of
// each list involved, and the node that was given the new list.
static bool has_majority(const struct voting_world *world, unsigned nodes, int64_t from_ms, int64_t until_ms)
{
    for (size_t i = world->list_count; i-- > 0;) {
        const struct voting_list *list = &world->lists[i];
        if (list->set_ms > until_ms)
            continue;
        if (list->set_ms > from_ms || !voting_is_majority(nodes, list->voters))
            return false;
        if (list->settled_ms && list->settled_ms <= from_ms + VOTING_SETTLE_MS)
            return true;
        if (!(nodes & list->origin))
            return false;
    }
    return true;
}

// --- the rules ---

static bool is_paused(const struct voting_world *world, const struct voting_network *network,
                      const struct voting_job *job)
{
    return network->paused >> (job - world->jobs) & 1;
}

// Returns when the run became ready by the clock that is furthest ahead, which may be its owner's.
static int64_t first_ready_ms(const struct voting_world *world, const struct voting_job *job,
                              const struct voting_occurrence *run)
{
    int64_t ahead_ms = 0;
    for (size_t i = 0; job->trigger <= BY_ONE_TIME && i < world->sim->node_count; i++)
        ahead_ms = MAX_OF(ahead_ms, world->nodes[i].skew_ms);
    return run->ready_ms - ahead_ms;
}

// Returns true if a run that goes first was active when this one became ready, or shortly afterwards. A
// sharded run that has a vote may have begun, and is active while its other shards wait for theirs.
static bool was_busy(const struct voting_world *world, const struct voting_job *job,
                     const struct voting_occurrence *run)
{
    // Triggered runs keep their order, so one that starts once the voters have recovered also goes first.
    const int64_t turn_ms =
        job->trigger > BY_ONE_TIME ? MIN_OF(run->started_ms, run->ready_ms + RECOVERY_MS) : 0;
    for (const struct voting_occurrence *other = job->runs; other < run; other++) {
        if (job->options.parts.count && other->vote_ms && other->vote_ms < run->ready_ms + PROMPT_MS &&
            other->last_ballot_ms > other->ballot_ms + ROUND_MS &&
            other->last_ballot_ms + BALLOT_INTERVAL_MS > run->ready_ms)
            return true;
        if (other->ended_ms + BUSY_MARGIN_MS > first_ready_ms(world, job, run) &&
            other->started_ms < MAX_OF(run->ready_ms + PROMPT_MS, turn_ms))
            return true;
    }
    return false;
}

static bool must_be_prompt(const struct voting_world *world, const struct voting_job *job,
                           const struct voting_occurrence *run)
{
    const int64_t from_ms = MIN_OF(run->date_ms, run->ready_ms) - VOTING_SETTLE_MS,
                  until_ms = run->ready_ms + PROMPT_MS;
    const struct voting_network network = network_during(world, from_ms, until_ms);
    for (size_t i = 0; i < world->sim->node_count; i++) {
        const unsigned nodes = network.linked[i];
        if (nodes & job->nodes && !(run->origin & ~nodes) && is_partition(&network, nodes) &&
            has_majority(world, nodes, from_ms, until_ms))
            return !is_paused(world, &network, job);
    }
    return false;
}

// Returns true if the retry of a failed start met the run of a later due time, which then replaces it
// (docs/reference/job-rules.md, "Retries and lost runs").
static bool is_retry_replaced(const struct sim *sim, const struct voting_job *job,
                              const struct sim_start *failed)
{
    const uint64_t retry_ms = failed->ended_ms + job->options.retry_delay_ms;
    if (job->trigger > BY_ONE_TIME || job->options.busy == DEFINITION_BUSY_QUEUE)
        return false;
    for (const struct sim_start *other = failed; other < sim->check->starts + sim->check->start_count;
         other++)
        if (other->due_ms > failed->due_ms && strcmp(other->job, failed->job) == 0 &&
            other->started_ms < retry_ms + BUSY_MARGIN_MS && other->ended_ms + BUSY_MARGIN_MS > retry_ms)
            return true;
    return false;
}

// Returns true if the run began in time, and each task was attempted until it succeeded or had no retry left.
static bool was_prompt(const struct sim *sim, const struct voting_job *job,
                       const struct voting_occurrence *run)
{
    for (size_t i = 0; i < MAX_OF(run->shard_count, 1U); i++) {
        const struct sim_start *last =
            run->last_starts[i] ? &sim->check->starts[run->last_starts[i] - 1] : NULL;
        if (!last || (last->status == LEDGER_FAILED && last->attempt <= job->options.retry_times &&
                      !is_retry_replaced(sim, job, last)))
            return false;
    }
    return run->started_ms <= run->ready_ms + PROMPT_MS;
}

static bool must_be_elected(const struct voting_world *world, const struct voting_job *job,
                            const struct voting_occurrence *run)
{
    if (__builtin_popcount(run->executors) != 1 || run->ballot_ms < run->date_ms - EARLY_MS)
        return false;
    const int64_t from_ms = MIN_OF(run->date_ms, run->ballot_ms) - VOTING_SETTLE_MS,
                  until_ms = run->ballot_ms + ROUND_MS;
    const struct voting_network network = network_during(world, from_ms, until_ms);
    return !is_paused(world, &network, job) &&
           has_majority(world, network.linked[__builtin_ctz(run->executors)], from_ms, until_ms);
}

static enum sim_exemption excuse_catch_up(const struct voting_world *world, const struct voting_job *job,
                                          const struct voting_occurrence *run)
{
    const bool may_be_too_old =
        world->vote_limit ||
        (world->list_count > 1 && world->lists[world->list_count - 1].settled_ms > run->date_ms);
    if (voting_was_restored(world, run->origin, run->date_ms))
        return EXEMPT_VOTING_RESTORED;
    if (run->was_overtaken && run->reason == REASON_OLDER_THAN_JOURNAL)
        return EXEMPT_TINY_JOURNAL;
    if (run->was_too_old && may_be_too_old)
        return EXEMPT_VOTING_TOO_OLD;
    if ((run->status == LEDGER_MISSED || run->status == LEDGER_SKIPPED) &&
        MAX_OF(job->paused_until_ms, job->edited_ms) >= run->date_ms)
        return EXEMPT_VOTING_CHANGED;
    if (job->options.busy != DEFINITION_BUSY_QUEUE && was_busy(world, job, run) &&
        run->status == LEDGER_SKIPPED)
        return EXEMPT_MISSED_BUSY;
    if ((run->status == LEDGER_MISSED || run->was_too_old) &&
        run->date_ms < world->clock_repaired_ms + VOTING_SETTLE_MS)
        return EXEMPT_VOTING_CLOCK;
    if ((run->status == LEDGER_BLOCKED || run->status == LEDGER_DENIED) &&
        run->date_ms < world->far_clock_repaired_ms + VOTING_SETTLE_MS)
        return EXEMPT_VOTING_CLOCK;
    const int64_t from_ms = run->vote_ms - VOTING_SETTLE_MS, until_ms = run->vote_ms + ROUND_MS;
    return sim_exempt_if(run->vote_ms && !(was_calm(world, from_ms, until_ms) &&
                                           has_majority(world, world->all, from_ms, until_ms)),
                         EXEMPT_VOTING_INTERRUPTED);
}

// Counts the job's commands that died with their nodes, or whose results did.
static size_t count_deaths(const struct sim *sim, const struct voting_job *job)
{
    size_t count = 0;
    for (size_t i = 0; i < sim->check->start_count; i++) {
        const struct sim_start *start = &sim->check->starts[i];
        count += (start->is_lost || start->is_end_lost) &&
                 strcmp(name_short_job(start->job), job->options.name) == 0;
    }
    return count;
}

// Returns an exemption from all three rules.
static enum sim_exemption excuse_start(const struct voting_world *world, const struct voting_job *job,
                                       const struct voting_occurrence *run)
{
    const bool is_quarantined =
        run->reason == REASON_QUARANTINED || run->reason == REASON_QUARANTINED_ON_NODE;
    if (run->is_rescheduled)
        return EXEMPT_VOTING_CHANGED;
    if (world->was_time_lost && run->status == LEDGER_MISSED)
        return EXEMPT_VOTING_CLOCK;
    return sim_exempt_if(is_quarantined && count_deaths(world->sim, job) >= 2, EXEMPT_MISSED_POISON);
}

void voting_check_liveness(struct voting_world *world, const struct voting_job *job,
                           const struct voting_occurrence *run)
{
    const bool may_wait = job->trigger == BY_EVENT ||
                          (job->trigger <= BY_ONE_TIME && job->options.catch_up == DEFINITION_CATCH_UP_ALL);
    const bool is_prompt = must_be_prompt(world, job, run), is_elected = must_be_elected(world, job, run);
    const enum sim_exemption any = excuse_start(world, job, run);
    const enum sim_exemption late =
        any ? any : sim_exempt_if(is_prompt && was_busy(world, job, run), EXEMPT_MISSED_BUSY);
    const enum sim_exemption never = any || !may_wait ? any : excuse_catch_up(world, job, run);
    world->totals[VOTING_DEMANDED] += (is_prompt && !late) || (is_elected && !any) || (may_wait && !never);
    if (is_prompt)
        voting_expect(world, SIM_RULE_PROMPT, job, run,
                      (struct voting_verdict){was_prompt(world->sim, job, run), late});
    if (is_elected)
        voting_expect(world, SIM_RULE_ELECTED, job, run, (struct voting_verdict){run->started_ms != 0, any});
    if (may_wait)
        voting_expect(world, SIM_RULE_CAUGHT_UP, job, run,
                      (struct voting_verdict){run->started_ms != 0, never});
}
