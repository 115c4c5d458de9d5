#include "node/core/requests/query/output_sources.h"

#include "gossip/gossip.h"
#include "node/core/effect.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/answers/pending_answer.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/jobs/job/owner_ranking.h"
#include "node/core/jobs/replication/replication.h"
#include "node/core/jobs/run/local_runs.h"
#include "node/core/requests/ingest/ingest.h"
#include "node/core/requests/query/peer_query.h"

#include <stdio.h>
#include <string.h>

// --- listing the sources ---

static void add_source(struct answer_output_sources *sources, const struct node_id *node)
{
    if (sources->count < COUNT_OF(sources->nodes) && !node_id_is_among(node, sources->nodes, sources->count))
        sources->nodes[sources->count++] = *node;
}

// Replicas with a working link come first: they need no handshake, and are unlikely to time out.
static void add_replicas(struct ingest *ingest, struct answer_output_sources *sources, const char *job)
{
    struct owner_rank rank;
    if (!job[0] || !replication_find_replicas(ingest->ledger, job, &rank))
        return;
    for (size_t i = 0; i < rank.count; i++)
        if (links_find_working(ingest->net, &rank.nodes[i], false))
            add_source(sources, &rank.nodes[i]);
    for (size_t i = 0; i < rank.count; i++)
        add_source(sources, &rank.nodes[i]);
}

void output_sources_of_job(struct ingest *ingest, struct answer *answer, const char *job)
{
    answer->sources = (struct answer_output_sources){.nodes = {ingest->self->id}, .count = 1};
    add_replicas(ingest, &answer->sources, job);
}

void output_sources_of_run(struct ingest *ingest, struct answer *answer, const struct history_item *due,
                           const struct history_run *run)
{
    struct answer_output_sources *sources = &answer->sources;
    *sources =
        (struct answer_output_sources){.nodes = {ingest->self->id},
                                       .count = 1,
                                       .doubt_count = answer->run_prefix[0] ? 0 : answer->unreachable_count};
    snprintf(sources->job, sizeof sources->job, "%s", due->job);
    if (!answer->has_result)
        add_source(sources, &run->executor);
    add_replicas(ingest, sources, due->job);
    add_source(sources, &run->executor);
    for (size_t i = 0; i < answer->history.source_count; i++)
        if ((run->claim_holders | run->result_holders) >> i & 1)
            add_source(sources, &answer->history.sources[i]);
}

// --- asking them ---

void output_sources_rewind(struct answer *answer)
{
    answer->sources.next = 0;
    answer->sources.is_second_pass = false;
    answer->live_count = 0;
}

// Sends the query to the next source that is online and has not failed to reply. Returns false if there is
// none.
static bool query_next(struct ingest *ingest, struct answer *answer, struct effect_query *query)
{
    struct answer_output_sources *sources = &answer->sources;
    sources->unreachable_count = answer->unreachable_count;
    while (sources->next < (answer->local ? 1 : sources->count)) {
        const bool is_local = sources->next == 0;
        const struct node_id *node = &sources->nodes[sources->next++];
        if ((is_local || !answer_is_unreachable(answer, fleet_node_name(ingest->fleet, node))) &&
            peer_query_node(ingest, answer, query, node))
            return true;
    }
    return false;
}

bool output_sources_query_run(struct ingest *ingest, struct answer *answer, const struct history_run *claimed)
{
    struct effect_query query = {.kind = EFFECT_QUERY_RUN, .job = "", .limit = 1};
    memcpy(query.run_prefix, answer->run_prefix, sizeof query.run_prefix);
    if (claimed) {
        answer->executor = claimed->executor;
        add_source(&answer->sources, &claimed->executor);
    }
    return hex_decode(query.run_prefix, query.run.b, sizeof query.run.b) &&
           query_next(ingest, answer, &query);
}

// Returns true if the run is in progress and its executor has written no segment with this index yet.
static bool is_unwritten(const struct ingest *ingest, const struct answer *answer, uint32_t index)
{
    const struct run *run = runs_find(ingest->runs, &answer->run);
    if (run)
        return index >= run->log.index;
    return answer_is_live(answer, &answer->run) && fleet_can_store(ingest->fleet, &answer->executor);
}

// Makes the source of the last query the next one again if it may have more: it has filled the requested
// range, or has timed out on a slow link after a part of it.
static void keep_useful_source(struct answer *answer, const struct output_chain_gap *gap)
{
    struct answer_output_sources *sources = &answer->sources;
    const bool has_timed_out = answer->unreachable_count > sources->unreachable_count;
    if (sources->next == 1 || sources->is_second_pass || gap->index < sources->asked.index ||
        gap->index - sources->asked.index < (has_timed_out ? 1 : sources->asked.count))
        return;
    answer->unreachable_count = sources->unreachable_count;
    sources->next--;
}

static bool query_range(struct ingest *ingest, struct answer *answer, const struct output_chain_gap *range)
{
    struct effect_query query = {.kind = EFFECT_QUERY_SEGMENTS,
                                 .job = "",
                                 .run = answer->run,
                                 .from = range->index,
                                 .limit = range->count};
    answer->sources.asked = *range;
    answer->sources.has_asked_cut = false;
    return query_next(ingest, answer, &query);
}

// Asks the source that has just replied for the run's latest cut, once. Returns false if nothing was asked.
static bool query_cut(struct ingest *ingest, struct answer *answer)
{
    struct answer_output_sources *sources = &answer->sources;
    struct effect_query query = {
        .kind = EFFECT_QUERY_SEGMENTS, .job = "", .run = answer->run, .from = LEDGER_LATEST_CUT, .limit = 1};
    if (sources->has_asked_cut || answer->unreachable_count > sources->unreachable_count)
        return false;
    sources->has_asked_cut = true;
    return peer_query_node(ingest, answer, &query, &sources->nodes[sources->next - 1]);
}

bool output_sources_query_page(struct ingest *ingest, struct answer *answer)
{
    struct answer_output_sources *sources = &answer->sources;
    const struct output_chain_gap page = {.index = answer->output.next_index, .count = ANSWER_LOGS_PAGE};
    struct output_chain_gap gap;
    if (sources->next == 0)
        return query_range(ingest, answer, &page);
    if (!output_chain_find_gap(&answer->output, &gap))
        return false;
    if (gap.may_be_cut && query_cut(ingest, answer))
        return true;
    const size_t next = sources->next;
    keep_useful_source(answer, &gap);
    if (sources->next == next && !gap.is_certain && is_unwritten(ingest, answer, gap.index))
        return false;
    if (!sources->is_second_pass) {
        if (query_range(ingest, answer, &gap))
            return true;
        if (!gap.is_certain || !answer->output.count)
            return false;
        sources->is_second_pass = true;
        sources->next = 1;
    }
    return query_range(ingest, answer, &page);
}

void output_sources_finish(struct ingest *ingest, struct answer *answer)
{
    const struct output_chain *output = &answer->output;
    if (output->has_reached_end && !output->has_gap) {
        answer->unreachable_count = MIN_OF(answer->unreachable_count, answer->sources.doubt_count);
        return;
    }
    const struct job *job = jobs_find(ingest->jobs, answer->sources.job);
    const bool names_replicas = job && job->row && (output->has_gap || output->end_bytes);
    const struct members *members = gossip_members(ingest->fleet->gossip);
    for (size_t i = 0; i < members->all_count && !answer->local && !answer->is_own_only; i++) {
        const struct node_id *id = &members->all[i]->id;
        const enum fleet_state state = fleet_state_of(ingest->fleet, id);
        const struct directory_node *node = directory_find(&ingest->self->directory, id);
        if ((state == FLEET_DEAD || state == FLEET_UNHEARD) && node && !node->is_revoked &&
            (node_id_equal(id, &answer->executor) ||
             (names_replicas && !node->is_worker && owner_may_store(ingest->jobs, job, id))))
            answer_unreachable(answer, node->name);
    }
}
