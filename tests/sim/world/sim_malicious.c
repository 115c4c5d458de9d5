#include "tests/sim/world/sim_malicious.h"

#include "node/core/core_state.h"
#include "node/core/event.h"
#include "node/core/fleet/transport/links.h"
#include "node/core/jobs/job/jobs.h"
#include "node/ledger/occurrence_id.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/base/limits.h"
#include "proto/peer/message.h"
#include "proto/record/ledger_records.h"
#include "proto/record/signed_envelope.h"
#include "tests/sim/invariants/sim_check.h"

#include <stdio.h>
#include <string.h>

void sim_malicious_send(struct sim_node *attacker, const struct sim_node *to, enum message_type type,
                        struct bytes body)
{
    struct event event = {.kind = EVENT_STORED}; // a no-op event, to make the core flush its effects
    if (!sim_node_is_up(attacker) || !attacker->core->self.is_loaded || attacker == to)
        return;
    attacker->is_malicious = true;
    links_send(&attacker->core->net, &to->identity->id, type, body);
    sim_node_step(attacker, &event);
}

void sim_malicious_takeover(struct sim_node *attacker, const struct sim_node *to, const char *job,
                            uint64_t incarnation, uint64_t number)
{
    struct message_takeover_job asked = {.incarnation = incarnation, .epoch_number = number};
    struct buffer body = {0};
    snprintf(asked.job, sizeof asked.job, "%s", job);
    message_takeover_encode(&asked, 1, &body);
    sim_malicious_send(attacker, to, MESSAGE_TAKEOVER, buffer_view(&body));
    buffer_deinit(&body);
}

// Stores a placeholder row for a forged record. Peers replicate the record back to the attacker, whose agent
// then ignores it as already known and keeps behaving normally.
static void store_placeholder(struct database *database, const struct hash *record, struct bytes envelope)
{
    const int outcome =
        database_run(database, "INSERT OR IGNORE INTO ledger (id, kind, envelope) VALUES (?1, 0, ?2)",
                     SQL_VALUES(SQL_HASH(*record), SQL_BYTES(envelope)));
    assert(outcome == 0);
}

static void send_record(struct sim_node *attacker, const struct sim_node *to, enum envelope_kind kind,
                        struct buffer *body)
{
    struct buffer envelope = {0}, message = {0};
    const struct record_id id =
        envelope_sign(&attacker->identity->signer, kind, buffer_view(body), &envelope);
    store_placeholder(&attacker->disk.database, &id.hash, buffer_view(&envelope));
    if (attacker->disk.has_image) // the placeholder must survive a disk restore
        store_placeholder(&attacker->disk.image, &id.hash, buffer_view(&envelope));
    struct bytes item = buffer_view(&envelope);
    message_list_encode(&item, 1, &message);
    sim_malicious_send(attacker, to, MESSAGE_STORE, buffer_view(&message));
    buffer_deinit(&message);
    buffer_deinit(&envelope);
    buffer_deinit(body);
}

static struct run_id run_of(const struct sim_node *attacker, const struct ledger_occurrence *of,
                            uint32_t attempt)
{
    const struct occurrence_id id = occurrence_id_of(of);
    return run_id_of(&id, &attacker->identity->id, attacker->generation, attempt);
}

void sim_malicious_claim(struct sim_node *attacker, const struct sim_node *to,
                         const struct ledger_claim *claim)
{
    struct ledger_claim made = *claim;
    attacker->sim->has_forged_claims = true;
    struct buffer body = {0};
    made.attempt = MAX_OF(claim->attempt, 1u);
    made.count = MAX_OF(claim->count, 1u);
    if (node_id_is_zero(&made.executor)) {
        made.executor = attacker->identity->id;
        made.executor_generation = attacker->generation;
        made.run = run_of(attacker, &made.occurrence, made.attempt);
    }
    made.at_ms = claim->at_ms ? claim->at_ms : sim_node_wall_ms(attacker);
    if (node_id_is_zero(&made.epoch.node))
        made.epoch.node = attacker->identity->id;
    memset(&made.definition, 1, sizeof made.definition);
    ledger_claims_encode(&made, 1, &body);
    send_record(attacker, to, ENVELOPE_CLAIM, &body);
}

struct ledger_claim sim_malicious_remote_claim(const struct sim_node *attacker, const struct sim_node *to,
                                               const struct ledger_occurrence *of, uint64_t number)
{
    const struct job *job = jobs_find(&attacker->core->jobs, of->job);
    const struct occurrence_id id = occurrence_id_of(of);
    return (struct ledger_claim){.occurrence = *of,
                                 .run = run_id_of(&id, &to->identity->id, to->generation, 1),
                                 .executor = to->identity->id,
                                 .executor_generation = to->generation,
                                 .attempt = 1,
                                 .epoch = {number, attacker->identity->id},
                                 .definition = job ? job->spec.definition_id : (struct hash){{1}},
                                 .count = 1,
                                 .at_ms = sim_node_wall_ms(attacker)};
}

void sim_malicious_dispatch(struct sim_node *attacker, const struct sim_node *to,
                            enum message_dispatch_kind word, const struct ledger_claim *claim)
{
    struct buffer body = {0};
    message_dispatch_encode(&(struct message_dispatch){word, true, claim->at_ms, *claim, 0}, &body);
    sim_malicious_send(attacker, to, MESSAGE_DISPATCH, buffer_view(&body));
    buffer_deinit(&body);
}

void sim_malicious_result(struct sim_node *attacker, const struct sim_node *to,
                          const struct ledger_result *result)
{
    static const uint32_t zeroes[LIMIT_CLAIM_COUNT_MAX];
    struct ledger_result made = *result;
    struct buffer body = {0};
    made.attempt = MAX_OF(result->attempt, 1u);
    made.count = MAX_OF(result->count, 1u);
    made.status = result->status ? result->status : LEDGER_OK;
    made.reason = "";
    made.generation = attacker->generation;
    made.run = run_of(attacker, &made.occurrence, made.attempt);
    made.started_ms = made.ended_ms = made.occurrence.due_ms;
    made.late_ms = made.took_ms = made.count > 1 ? zeroes : NULL;
    memset(&made.definition, 1, sizeof made.definition);
    ledger_results_encode(&made, 1, &body);
    send_record(attacker, to, ENVELOPE_RESULT, &body);
}

void sim_malicious_skip(struct sim_node *attacker, const struct sim_node *to, const struct ledger_skip *skip)
{
    struct ledger_skip made = *skip;
    struct buffer body = {0};
    made.count = MAX_OF(skip->count, (uint64_t)1);
    made.last_due_ms = MAX_OF(skip->last_due_ms, made.occurrence.due_ms);
    made.reason = "a lie";
    made.at_ms = sim_node_wall_ms(attacker);
    ledger_skips_encode(&made, 1, &body);
    send_record(attacker, to, ENVELOPE_SKIP, &body);
}

void sim_malicious_cursor(struct sim_node *attacker, const struct sim_node *to,
                          const struct ledger_cursor *cursor)
{
    struct ledger_cursor made = *cursor;
    struct buffer body = {0};
    if (node_id_is_zero(&made.epoch.node))
        made.epoch.node = attacker->identity->id;
    ledger_cursors_encode(&made, 1, &body);
    send_record(attacker, to, ENVELOPE_CURSOR, &body);
}

struct ledger_occurrence sim_malicious_due(const struct sim_node *attacker, const char *name, int64_t due_ms)
{
    struct ledger_occurrence occurrence = {.due_ms = due_ms};
    const struct job *job = jobs_find(&attacker->core->jobs, name);
    snprintf(occurrence.job, sizeof occurrence.job, "%s", name);
    occurrence.incarnation = job ? job->incarnation : 1;
    occurrence.schedule_version = job ? job->spec.schedule_version : 1;
    return occurrence;
}
