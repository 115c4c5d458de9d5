// record_signer.h - decides whether the signer of a claim, result, skip record or summary has a say on the
// job (rule 7 in docs/design/protocol.md). The core and the runner both use this rule.
//
// - A record counts if the job's definition selects its signer, by name, labels and role. Any such peer
//   may own the job, so it may also claim, skip and summarize.
// - A worker owns only a job that is pinned to it, and its own task of a job that runs on every node. Of any
//   other job it may sign only results. Every peer may own or summarize such a job, but only a node that the
//   job selects may report that an attempt succeeded.
// - The result of a task that is bound to a node counts only from that node.
// - A node that was selected before an edit or a change of its labels may not have heard of the change. Its
//   records count for LIMIT_REPLACED_UNSIGNED_MS more, plus the job's time limit. Later ones are only
//   history. Former labels or a former role give no say on a job that was added or moved after the change.
// - Any other peer is a bystander. If no selected node is available, a bystander records that runs did not
//   happen. That counts only for a run that is too old to start, and never pauses the job.
//
// Labels and definitions change, so the rule applies where a record is used, never where it is stored.
#ifndef NODE_LEDGER_RECORD_SIGNER_H
#define NODE_LEDGER_RECORD_SIGNER_H

#include <stdint.h>

struct definition;
struct directory_node;
struct event_row;

// If the version before an edit is unknown, any node may have begun a run up to this long after the edit
enum { SIGNER_UNKNOWN_VERSION_MS = 5 * 60 * 1000 };

enum signer_verdict { // in ascending order: among the versions of a job, the highest verdict applies
    SIGNER_REFUSED,
    SIGNER_HISTORY_ONLY, // the signer was selected once, but too long before the record
    SIGNER_NOT_YET,      // shown as history; may count once more time has passed or more records are known
    SIGNER_BYSTANDER,    // counts: a bystander's record of a run that can no longer start
    SIGNER_SELECTED,     // counts
};

struct signer_statement { // the parts of a record that the rule reads
    // Wall times by the signer's clock: when the last run that the record covers was due or began, and when
    // the record was written
    int64_t began_ms, written_ms;
    bool is_for_other_node; // the result of a task that is bound to another node than the signer
    bool is_summary;
    bool is_for_task;        // about one task of a fan-out, not about the whole run
    bool is_attempt_result;  // a result other than a summary
    bool is_attempt_success; // such a result that is ok or has step values
    bool is_open_to_all;     // a bystander may write such a record
    bool is_too_old;         // set by the caller: the run can no longer start
};

// `row` must be a claim, result or skip record.
struct signer_statement signer_statement_of(const struct event_row *row);
// Judges a statement by one version of the job, which was in effect until wall time `until_ms` (INT64_MAX for
// the current version). `definition` is NULL for a version whose record is unknown.
enum signer_verdict signer_judge(const struct signer_statement *statement,
                                 const struct directory_node *signer, const struct definition *definition,
                                 int64_t until_ms);
bool signer_counts(enum signer_verdict verdict);

#endif
