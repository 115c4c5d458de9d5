// voting_witness.c - records the ballots, votes and starts of a voting run, and fails on a second start.
//
// A run is identified by its job and date. The date of a dependent run comes from the upstream results that
// its runner is shown, so two starts count as one run whatever ids the scheduler gives them.
#include "node/core/jobs/voting/vote_store.h"
#include "node/ledger/row_accessors.h"
#include "proto/base/text.h"
#include "tests/sim/voting/voting_world.h"

#include <sqlite3.h>
#include <stdio.h>

static struct voting_world *world_of(struct sim_witness *witness)
{
    return CONTAINER_OF(witness, struct voting_world, witness);
}

static struct voting_job *get_job(struct voting_world *world, const char *name)
{
    struct voting_job *job = world->jobs;
    while (strcmp(job->options.name, strchr(name, '/') + 1) != 0)
        job++;
    return job;
}

struct voting_occurrence *voting_find_run(struct voting_world *world, const char *job, int64_t due_ms,
                                          const struct hash *cause)
{
    const struct voting_cause *known = FIND_BY(world->causes, world->cause_count, id, cause);
    const int64_t date_ms = known ? known->date_ms : due_ms;
    struct voting_job *found = get_job(world, job);
    return FIND_BY(found->runs, found->run_count, date_ms, &date_ms);
}

static void note_moment(struct voting_world *world, enum voting_moment moment, const struct sim_node *node)
{
    if (world->awaited != moment || !(world->targets >> node->index & 1))
        return;
    world->awaited = AT_NO_MOMENT;
    world->actor = node->index;
}

static void on_frame(struct sim_witness *witness, const struct sim_node *node, const struct frame *frame)
{
    struct voting_world *world = world_of(witness);
    if (frame->kind == FRAME_START && sim_check_is_overtaken(node, &frame->start)) {
        const char *job = sim_jobs_version_of(world->sim, &frame->start.definition)->job;
        voting_find_run(world, job, frame->start.due_ms, &frame->start.cause_record)->was_overtaken = true;
    }
    if (frame->kind != FRAME_PROOF || FIND_BY(world->causes, world->cause_count, id, &frame->cause))
        return;
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope = {0};
    struct row_list list = {0};
    struct event_row row = {0};
    int outcome = envelope_parse(frame->data, &envelope) || row_list_decode(&envelope, &arena, &list);
    assert(outcome == 0 && frame->proof.index < list.count);
    row_list_get(&list, frame->proof.index, &row);
    const struct ledger_occurrence *upstream = row_occurrence(&row);
    const struct voting_occurrence *run =
        voting_find_run(world, upstream->job, upstream->due_ms, &upstream->cause);
    if (run)
        *APPEND(world->causes, world->cause_count, world->cause_capacity) =
            (struct voting_cause){frame->cause, run->date_ms};
}

// Acts as a compromised network process: sends the runner one vote too few, padded with those of non-voters
// and with a repeated one.
static void offer_minority(struct voting_world *world, struct sim_node *node, const struct ballot *ballot)
{
    const struct voting_list *list = FIND_BY(world->lists, world->list_count, id, &ballot->value.list);
    if (!list)
        return;
    const unsigned signers =
        ~list->voters | voting_pick(world, list->voters, __builtin_popcount(list->voters) / 2);
    CLEANUP(buffer_deinit) struct buffer payload = {0};
    struct wire wire = wire_writing(&payload);
    struct ballot_votes votes = {0};
    memcpy(votes.challenge, ballot->challenge, sizeof votes.challenge);
    for (size_t i = 0; i < world->sim->node_count; i++)
        if (signers >> i & 1)
            votes.items[votes.count++] = ballot_sign(ballot, &world->sim->nodes[i]->identity->signer);
    votes.items[votes.count++] = votes.items[0];
    ballot_wire_votes(&wire, &votes);
    sim_runner_receive(&node->runner, &(struct frame){.kind = FRAME_VOTES, .data = buffer_view(&payload)});
    world->totals[VOTING_MINORITIES]++;
}

static void on_ballot(struct sim_witness *witness, struct sim_node *node,
                      const struct ledger_occurrence *occurrence, struct bytes encoded)
{
    struct voting_world *world = world_of(witness);
    struct voting_occurrence *run =
        voting_find_run(world, occurrence->job, occurrence->due_ms, &occurrence->cause);
    struct wire wire = wire_reading(encoded);
    struct ballot ballot = {0};
    ballot_wire(&wire, &ballot);
    sim_log(world->sim, "%s: ballot for %s@%lld, attempt %u", node->identity->name, ballot.job,
            (long long)(ballot.value.date_ms - world->sim->start_wall_ms), ballot.value.attempt);
    if (sim_chance(world->sim, 20))
        offer_minority(world, node, &ballot);
    if (run && ballot.value.attempt == 1)
        run->executors |= 1U << node->index;
    if (run)
        run->last_ballot_ms = sim_wall_ms(world->sim);
    if (run && !run->ballot_ms)
        run->ballot_ms = sim_wall_ms(world->sim);
    note_moment(world, AT_BALLOT, node);
}

static void on_write(struct sim_witness *witness, const struct sim_node *node,
                     const struct effect_write *write)
{
    struct voting_world *world = world_of(witness);
    if (write->kind != EFFECT_WRITE_META || !text_after(write->key, VOTE_STORE_META_PREFIX "row/"))
        return;
    struct wire wire = wire_reading(write->value);
    struct hash job = {{0}};
    struct vote_row row = {0};
    WIRE_BYTES(&wire, job.b);
    vote_wire_row(&wire, &row);
    world->totals[VOTING_FORGOTTEN] += !write->value.size;
    if (!wire_is_done(&wire) || row.has_failed)
        return;
    struct voting_vote *vote = APPEND(world->votes, world->vote_count, world->vote_capacity);
    vote->value = row.value;
    snprintf(vote->key, sizeof vote->key, "%s", write->key);
    for (size_t i = 0; i < VOTING_JOB_COUNT; i++) {
        const struct hash id = vote_store_job_id(world->sim->jobs->names[i].full);
        struct voting_occurrence *run =
            hash_equal(&id, &job)
                ? FIND_BY(world->jobs[i].runs, world->jobs[i].run_count, date_ms, &row.value.date_ms)
                : NULL;
        if (run && !run->vote_ms)
            run->vote_ms = sim_wall_ms(world->sim);
    }
    note_moment(world, AT_VOTE, node);
}

// Returns the nodes that have committed this key of the meta table.
static unsigned find_holders(struct sim *sim, const char *key)
{
    unsigned holders = 0;
    for (size_t i = 0; i < sim->node_count; i++) {
        struct database *database = &sim->nodes[i]->disk.database;
        sqlite3_stmt *statement =
            database_prepare(database, "SELECT value FROM meta WHERE key = ?1", SQL_VALUES(SQL_TEXT(key)));
        int outcome;
        holders |= (unsigned)database_next(database, statement, &outcome) << i;
        sqlite3_reset(statement);
    }
    return holders;
}

// Returns whether a majority has stored the vote for the start, if the nodes in `presumed` have.
static bool has_durable_majority(struct voting_world *world, const struct sim_node *node,
                                 const struct sim_run *started, unsigned presumed)
{
    for (size_t i = world->vote_count; i-- > 0;) {
        const struct ballot_value *value = &world->votes[i].value;
        if (!hash_equal(&value->occurrence, &started->occurrence) ||
            value->attempt != started->start.attempt || !node_id_equal(&value->node, &node->identity->id))
            continue;
        const struct voting_list *list = FIND_BY(world->lists, world->list_count, id, &value->list);
        if (list &&
            voting_is_majority(find_holders(world->sim, world->votes[i].key) | presumed, list->voters))
            return true;
    }
    return false;
}

static void on_start(struct sim_witness *witness, const struct sim_node *node, struct sim_run *started,
                     const struct ledger_occurrence *occurrence)
{
    struct voting_world *world = world_of(witness);
    struct sim *sim = world->sim;
    const struct voting_job *job = get_job(world, occurrence->job);
    struct voting_occurrence *run =
        voting_find_run(world, occurrence->job, occurrence->due_ms, &occurrence->cause);
    const struct frame_start *start = &started->start;
    started->work = (struct sim_work){.for_ms = 20,
                                      .spread_ms = 200,
                                      .exit_code = sim_chance(sim, job->options.every_ms == 1000 ? 20 : 150)};
    if (!run) {
        sim_fail(sim, "%s starts %s for no known cause", node->identity->name, occurrence->job);
        return;
    }
    sim_log(sim, "%s: command of %s@%lld, shard %u of %u", node->identity->name, occurrence->job,
            (long long)(run->date_ms - sim->start_wall_ms), start->task.number, start->task.count);
    if (!run->started_ms) {
        run->started_ms = sim_wall_ms(sim);
        run->shard_count = start->task.count;
    }
    size_t *last = &run->last_starts[start->task.count ? start->task.number - 1 : 0];
    const struct sim_start *earlier = *last ? &sim->check->starts[*last - 1] : NULL;
    *last = sim->check->start_count;
    if (job->options.guarantee != DEFINITION_AT_MOST_ONCE)
        return;
    const bool is_retry = earlier && earlier->status == LEDGER_FAILED && earlier->attempt < start->attempt &&
                          start->attempt <= 1 + job->options.retry_times;
    voting_expect(
        world, SIM_RULE_ONCE, job, run,
        (struct voting_verdict){.holds = run->shard_count == start->task.count && (!earlier || is_retry)});
    if (!has_durable_majority(world, node, started, world->recovering))
        run->lacked_votes = true;
    else if (world->recovering)
        sim_rule_unless(sim, SIM_RULE_DURABLE, has_durable_majority(world, node, started, 0),
                        EXEMPT_DURABLE_RESTORED);
    world->totals[VOTING_STARTS]++;
    note_moment(world, AT_START, node);
}

void voting_witness_init(struct voting_world *world)
{
    world->witness = (struct sim_witness){on_frame, on_start, on_ballot, .on_write = on_write};
    world->sim->witness = &world->witness;
}
