#include "node/ledger/record_signer.h"

#include "crdt/directory_node.h"
#include "crdt/hlc_stamp.h"
#include "node/ledger/row_accessors.h"
#include "node/ledger/run_kind.h"
#include "proto/base/limits.h"
#include "proto/reason/reason.h"
#include "proto/record/definition.h"
#include "proto/record/spread_settings.h"

struct signer_statement signer_statement_of(const struct event_row *row)
{
    const struct ledger_occurrence *of = row_occurrence(row);
    const bool is_result = row->kind == EVENT_ROW_RESULT;
    const bool is_attempt_result = is_result && !row_is_summary(row);
    const bool is_bound = run_target_of(&of->target) == RUN_ONE_NODE;
    const int64_t written_ms = row_written_ms(row);
    const int64_t started_ms =
        is_result && row->is.result.started_ms ? row->is.result.started_ms : written_ms;
    return (struct signer_statement){
        .began_ms = of->due_ms ? row_last_due_ms(row) : started_ms,
        .written_ms = written_ms,
        .is_for_other_node = is_result && is_bound && !node_id_equal(&of->target, &row->signer),
        .is_summary = row_is_summary(row),
        .is_for_task = run_target_of(&of->target) != RUN_ANY_NODE,
        .is_attempt_result = is_attempt_result,
        .is_attempt_success =
            is_attempt_result &&
            (row_status(row) == LEDGER_OK || row->is.result.values.size || row->is.result.files.size_bytes),
        .is_open_to_all = row->kind == EVENT_ROW_SKIP
                              ? reason_code(row->is.skip.reason) != REASON_SELF_PAUSED
                              : row_is_summary(row) && row_status(row) != LEDGER_OK &&
                                    !row->is.result.values.size && !row->is.result.files.size_bytes};
}

struct subject { // a statement, and the version of the job by which it is judged
    const struct signer_statement *statement;
    const struct definition *definition;
};

// Returns true if a node with this name, these labels and this role may make the statement.
static bool has_say(const void *context, const char *name, const struct labels *labels, bool is_worker)
{
    const struct signer_statement *statement = ((const struct subject *)context)->statement;
    const struct definition *definition = ((const struct subject *)context)->definition;
    const bool is_selected = definition_selects(definition, name, labels, is_worker);
    if (definition->node[0] || !definition_allows_workers(definition))
        return is_selected;
    const bool is_owned_by_peer = definition_lets_any_peer_own(definition);
    const bool is_summary = statement->is_summary || (definition->fanout.kind && !statement->is_for_task);
    if (is_worker)
        return is_selected && !is_summary && (statement->is_attempt_result || !is_owned_by_peer);
    return is_selected || is_summary || (is_owned_by_peer && !statement->is_attempt_success);
}

// Returns true if the version dates from after `lost_ms`, when the signer lost the labels or role that it
// needs. A version with a changed schedule does not show the job's age, so it still covers runs that began
// earlier.
static bool is_newer_than_loss(const struct signer_statement *statement, const struct definition *definition,
                               int64_t lost_ms)
{
    return stamp_wall_ms(definition->nodes_since) > lost_ms ||
           (stamp_wall_ms(definition->since) > lost_ms &&
            (definition->schedule_version <= 1 || statement->began_ms > lost_ms));
}

static enum signer_verdict judge_selection(const struct signer_statement *statement,
                                           const struct directory_node *signer,
                                           const struct definition *definition, int64_t until_ms)
{
    if (definition && definition->node[0] && signer->has_weak_name && signer->has_lost_name)
        return SIGNER_REFUSED;
    if (definition) {
        const int64_t lost_ms =
            directory_node_matched_until_ms(signer, has_say, &(struct subject){statement, definition});
        if (is_newer_than_loss(statement, definition, lost_ms))
            return SIGNER_REFUSED;
        until_ms = MIN_OF(until_ms, lost_ms);
    }
    if (until_ms == INT64_MAX)
        return SIGNER_SELECTED;
    const int64_t limit_ms = definition && definition->time_limit_ms ? (int64_t)definition->time_limit_ms
                                                                     : DEFINITION_TIME_LIMIT_MS_DEFAULT;
    const int64_t grace_ms = definition ? LIMIT_REPLACED_UNSIGNED_MS : SIGNER_UNKNOWN_VERSION_MS;
    if (!until_ms || (!definition && statement->began_ms - LIMIT_REPLACED_UNSIGNED_MS > until_ms))
        return SIGNER_REFUSED;
    return statement->began_ms - grace_ms <= until_ms &&
                   statement->written_ms - limit_ms - LIMIT_REPLACED_UNSIGNED_MS <= until_ms
               ? SIGNER_SELECTED
               : SIGNER_HISTORY_ONLY;
}

enum signer_verdict signer_judge(const struct signer_statement *statement,
                                 const struct directory_node *signer, const struct definition *definition,
                                 int64_t until_ms)
{
    if (statement->is_for_other_node)
        return SIGNER_REFUSED;
    const enum signer_verdict verdict = judge_selection(statement, signer, definition, until_ms);
    if (verdict == SIGNER_SELECTED || !statement->is_open_to_all || signer->is_worker)
        return verdict;
    return statement->is_too_old ? SIGNER_BYSTANDER : SIGNER_NOT_YET;
}

bool signer_counts(enum signer_verdict verdict)
{
    return verdict >= SIGNER_BYSTANDER;
}
