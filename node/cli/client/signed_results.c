#include "node/cli/client/signed_results.h"

#include "node/cli/client/verified_nodes.h"
#include "node/ledger/record_signer.h"
#include "node/ledger/row_accessors.h"
#include "proto/base/sorted_array.h"

#include <stdlib.h>
#include <string.h>

struct load {
    const struct session *session;
    const struct job_view *job;
    const struct upstream_key *key;
    struct arena *arena;
    struct signed_results *results;
};

static bool has_say(const struct load *load, const struct event_row *row)
{
    const struct session *session = load->session;
    const struct trust_definition *job = &load->job->signed_;
    const struct directory_node *node = directory_find(&session->directory, &row->signer);
    const struct signer_statement statement = signer_statement_of(row);
    if (!load->job->row)
        return false;
    const struct gate_origin version = gate_origin_of_job(&session->trust, job);
    return !gate_has_doubt(&version) && node && directory_node_is_trusted_at(node, row->is.result.ended_ms) &&
           !node->has_lost_name && !nodes_is_outdated(session, node) &&
           signer_counts(signer_judge(&statement, node, &job->definition, INT64_MAX));
}

struct position { // of a run in a record
    size_t item;
    uint32_t run;
};

// Finds the next run of the list that belongs to the job and has the key.
static bool next_run(const struct load *load, const struct row_list *list, struct position *at,
                     struct event_row *ret)
{
    for (; at->item < list->count; *at = (struct position){at->item + 1, 0}) {
        struct event_row row = {0};
        row_list_get(list, at->item, &row);
        if (strcmp(row_job(&row), load->job->job) != 0 || row_is_run_record(&row))
            continue;
        while (row_single(&row, at->run++, ret)) {
            const struct upstream_result result = upstream_result_of(ret);
            if (upstream_has_key(&result, load->key))
                return true;
        }
    }
    return false;
}

static void add_record(void *context, struct bytes record, const struct row_list *list)
{
    const struct load *load = context;
    const struct session *session = load->session;
    struct signed_results *results = load->results;
    struct envelope envelope;
    struct event_row row;
    struct row_list kept;
    if (list->kind != EVENT_ROW_RESULT || !next_run(load, list, &(struct position){0}, &row))
        return;
    const struct bytes copy = bytes_of(arena_text(load->arena, record), record.size);
    if (envelope_parse(copy, &envelope) || row_list_decode(&envelope, load->arena, &kept))
        return;
    const bool is_verified =
        nodes_verify(&session->directory, &session->trust.log.fleet, copy, &envelope, &(struct record_id){0});
    for (struct position at = {0}; next_run(load, &kept, &at, &row);) {
        row.signer = envelope.signer;
        *APPEND(results->items, results->count, results->capacity) = (struct signed_result){
            row.is.result, is_verified ? directory_find(&session->directory, &row.signer)->name : NULL,
            is_verified && has_say(load, &row)};
    }
}

static int compare_target(const void *element, const void *key)
{
    const struct signed_result *item = element;
    return memcmp(&item->result.occurrence.target, key, sizeof(struct node_id));
}

static int compare_items(const void *a, const void *b)
{
    return compare_target(a, &((const struct signed_result *)b)->result.occurrence.target);
}

int signed_results_load(struct session *session, const struct result_query *query,
                        const struct upstream_key *key, struct arena *arena, struct signed_results *results)
{
    CLEANUP(job_view_close) struct job_view job = {0};
    RETURN_IF_ERROR(nodes_load(session));
    RETURN_IF_ERROR(job_view_open_or_none(&session->client, &session->trust, query->job, &job));
    result_each_record(&session->client, query, add_record,
                       &(struct load){session, &job, key, arena, results});
    if (results->count)
        qsort(results->items, results->count, sizeof *results->items, compare_items);
    return COMMAND_DONE;
}

void signed_results_deinit(struct signed_results *results)
{
    free(results->items);
    *results = (struct signed_results){0};
}

static bool matches(const struct ledger_result *result, const struct signed_results_filter *filter)
{
    return (filter->status == LEDGER_OPEN || result->status == filter->status) &&
           (!filter->files || content_ref_equal(&result->files, filter->files)) &&
           (!filter->run || run_id_equal(&result->run, filter->run));
}

const struct signed_result *signed_results_find(const struct signed_results *results,
                                                const struct signed_results_filter *filter)
{
    const struct signed_result *found = NULL;
    size_t at;
    if (!sorted_find(SORTED(results->items, results->count, compare_target), &filter->target, &at))
        return NULL;
    for (; at < results->count && compare_target(&results->items[at], &filter->target) == 0; at++)
        if (matches(&results->items[at].result, filter) && !(found && found->is_proven))
            found = &results->items[at];
    return found;
}

bool signed_results_prove(const struct signed_results *results, const struct signed_results_filter *filter)
{
    const struct signed_result *found = signed_results_find(results, filter);
    return found && found->is_proven;
}
