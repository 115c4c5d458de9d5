#include "node/core/routing/handlers/stored_state.h"

#include "node/core/core_state.h"
#include "node/core/fleet/state/clock_trust.h"
#include "node/core/fleet/state/clone_state.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/transport/table_sync.h"
#include "node/core/jobs/causes/job_completions.h"
#include "node/core/jobs/content/data_problems.h"
#include "node/core/jobs/content/file_keeper.h"
#include "node/core/jobs/job/job_incident.h"
#include "node/core/jobs/job/job_rollout.h"
#include "node/core/jobs/job/lost_requests.h"
#include "node/core/jobs/job/low_water_mark.h"
#include "node/core/jobs/job/open_occurrences.h"
#include "node/core/requests/ingest/key_quarantine.h"
#include "node/core/requests/ingest/ledger_apply.h"
#include "node/core/requests/ingest/withdrawals.h"
#include "node/core/routing/clone/clone_detection.h"
#include "node/core/scheduling/triggers/delivery_runs.h"

#include <string.h>

enum { IGNORED_LINE_COUNT = 8 }; // a revoked key can leave thousands of records

static void load_record(struct core *core, struct bytes envelope)
{
    struct ingest_result result;
    const struct node_id no_node = {{0}};
    int outcome = ingest_record(&core->ingest, envelope, INGEST_DISK, &result);
    if (outcome == INGEST_REFUSED && core->self.rejected <= IGNORED_LINE_COUNT)
        outbox_notice(&core->self.outbox, EFFECT_WARNING, "ignoring a stored record: %s", result.text);
    if (outcome == INGEST_SIGNER_UNKNOWN)
        // Keep the record for later, because the record that authorizes its signer may not be loaded yet.
        sync_wait(&core->net, &no_node, envelope);
}

// Reads a number of up to 15 digits, such as a time that a step of the schema has stored.
static int64_t decimal_of(struct bytes digits)
{
    int64_t number = 0;
    for (size_t i = 0; i < MIN_OF(digits.size, (size_t)15); i++)
        number = number * 10 + (digits.data[i] - '0');
    return number;
}

static void load_meta(struct core *core, const char *key, struct bytes value)
{
    if (strcmp(key, "unpinned") == 0)
        core->jobs.unpinned_ms = decimal_of(value);
    else if (strcmp(key, COMPLETIONS_REWIRED_META) == 0)
        core->sources.completions.rewired_ms = (int64_t)reader_u64(&(struct reader){.rest = value});
    else if (strcmp(key, "unchained") == 0)
        core->sources.completions.unchained_ms = decimal_of(value);
    else if (strcmp(key, "drained") == 0)
        core->self.drained |= core->self.is_drain_ordered = value.size > 0;
    else if (strcmp(key, INQUIRY_UNCONFIRMED_META) == 0)
        core->self.inquiries.unconfirmed.stamp = reader_u64(&(struct reader){.rest = value});
    else if (strcmp(key, DATA_PROBLEM_EXPIRY_META) == 0)
        data_problems_load_expiry(&core->ledger.contents, value);
    else if (strncmp(key, WITNESS_META_PREFIX, strlen(WITNESS_META_PREFIX)) == 0)
        witness_load(&core->jobs, key);
    else if (strcmp(key, API_DRAIN_META) == 0 && value.size == sizeof(uint64_t))
        core->self.drain_request = bytes_load(value.data, sizeof(uint64_t));
    else if (strncmp(key, "epoch/", 6) == 0)
        takeover_load(&core->takeovers, key, value);
    else if (strcmp(key, DELIVERY_META) == 0)
        inbox_load(&core->sources.deliveries, value);
    else if (strcmp(key, DELIVERY_CLAIMED_META) == 0)
        delivery_runs_load(&core->sources.deliveries, value);
    else if (strcmp(key, EFFECT_FILES_META) == 0)
        keeper_add(&core->ledger.contents, value);
    else if (strcmp(key, BACKLOG_META) == 0)
        backlog_load(&core->schedule.backlogs, value);
    else if (strncmp(key, WITHDRAWALS_META_PREFIX, strlen(WITHDRAWALS_META_PREFIX)) == 0)
        withdrawals_load(&core->ingest, value);
    else if (strcmp(key, AUDIT_META) == 0)
        core->ledger.audit.is_kept = true;
    else if (strncmp(key, AUDIT_QUEUE_META_PREFIX, strlen(AUDIT_QUEUE_META_PREFIX)) == 0)
        audit_queue_load(&core->ingest.audit_queue,
                         (uint64_t)decimal_of(bytes_of_text(key + strlen(AUDIT_QUEUE_META_PREFIX))), value);
    else if (strncmp(key, ENSURED_META_PREFIX, strlen(ENSURED_META_PREFIX)) == 0)
        ensured_load(&core->sources, key, value);
    else if (strncmp(key, ROLLOUT_META_PREFIX, strlen(ROLLOUT_META_PREFIX)) == 0)
        rollout_load(&core->jobs, key, value);
    else if (strcmp(key, REFUSED_RIVAL_META) == 0)
        refused_load_rival(&core->ingest.refused, &core->self, value);
    else if (strcmp(key, "boot") == 0)
        sources_load(&core->sources, value);
    else if (strncmp(key, "clock/", 6) == 0)
        clock_load(&core->self, key, value);
    else if (strcmp(key, CLONE_META) == 0)
        clone_load(core, value);
    else if (strncmp(key, "member/", 7) == 0)
        fleet_load_member(&core->fleet, value);
    else if (strncmp(key, CONTACT_META_PREFIX, strlen(CONTACT_META_PREFIX)) == 0)
        contact_history_load(&core->fleet, key, value);
    else if (strncmp(key, OPEN_META_PREFIX, strlen(OPEN_META_PREFIX)) == 0)
        open_load(&core->jobs, key, value);
    else if (strncmp(key, VOTE_STORE_META_PREFIX, strlen(VOTE_STORE_META_PREFIX)) == 0)
        voter_load(&core->voter, key, value);
    else if (strncmp(key, INCIDENT_META_PREFIX, strlen(INCIDENT_META_PREFIX)) == 0)
        incident_load(&core->jobs, key, value);
    else if (strncmp(key, LOST_META_PREFIX, strlen(LOST_META_PREFIX)) == 0)
        lost_load(&core->jobs, key, value);
    else if (strcmp(key, STORED_JOINS_OLD_META) == 0)
        stored_joins_load_old(&core->sources, value);
    else if (strncmp(key, STORED_JOINS_META_PREFIX, strlen(STORED_JOINS_META_PREFIX)) == 0)
        stored_joins_load(&core->sources, value);
}

void stored_state_load(struct core *core, const struct event_row *row)
{
    if (row->kind == EVENT_ROW_RECORD) {
        load_record(core, row->envelope);
        return;
    }
    key_quarantine_begin(&core->ingest);
    ingest_retry(&core->ingest);
    if (row->kind == EVENT_ROW_LIST) {
        low_water_load(&core->jobs, row->is.list);
        return;
    }
    if (row->kind != EVENT_ROW_META && !row->index)
        verified_records_add(&core->self.verified, row->envelope);
    if (row->kind != EVENT_ROW_META)
        ledger_apply_row(&core->ingest, row);
    else
        load_meta(core, row->is.meta.key, row->is.meta.value);
}

void stored_state_end(struct core *core)
{
    if (core->self.rejected > IGNORED_LINE_COUNT)
        outbox_notice(&core->self.outbox, EFFECT_WARNING, "ignoring %llu more stored records",
                      (unsigned long long)core->self.rejected - IGNORED_LINE_COUNT);
    key_quarantine_begin(&core->ingest);
    ingest_retry(&core->ingest);
}
