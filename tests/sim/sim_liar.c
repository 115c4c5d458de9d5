#include "tests/sim/sim_liar.h"

#include "node/core/event.h"
#include "node/core/job/jobs.h"
#include "node/core/ledger/occurrence.h"
#include "node/core/state.h"
#include "node/core/transport/links.h"
#include "proto/bytes.h"
#include "proto/envelope.h"
#include "proto/ids.h"
#include "proto/ledger.h"
#include "proto/limits.h"
#include "proto/message.h"
#include "tests/sim/sim_check.h"

#include <stdio.h>
#include <string.h>

void sim_liar_say(struct sim_node *liar, const struct sim_node *to, enum message_type type, struct bytes body)
{
    struct event event = {.kind = EVENT_STORED}; // nothing new, but what the core wants is done after a step
    if (!sim_node_is_up(liar) || !liar->core->self.is_loaded || liar == to)
        return;
    liar->lies = true;
    links_send(&liar->core->net, &to->identity->id, type, body);
    sim_node_step(liar, &event);
}

void sim_liar_take(struct sim_node *liar, const struct sim_node *to, const char *job, uint64_t life,
                   uint64_t number)
{
    struct message_take_job asked = {.life = life, .epoch_number = number};
    struct buffer body = {0};
    snprintf(asked.job, sizeof asked.job, "%s", job);
    message_take_encode(&asked, 1, &body);
    sim_liar_say(liar, to, MESSAGE_TAKE, buffer_view(&body));
    buffer_deinit(&body);
}

// Others bring its records back to it. It knows a lie of its own from what it wrote, so that its agent goes
// on as any other does: the row holds a place, and what comes with the same id is not taken in.
static void know_own_lie(struct database *database, const struct hash *record, struct bytes envelope)
{
    const int outcome = database_run(
        database, "INSERT OR IGNORE INTO ledger (id, kind, size, envelope) VALUES (?1, 0, 0, ?2)",
        SQL_VALUES(SQL_HASH(*record), SQL_BYTES(envelope)));
    assert(outcome == 0);
}

static void keep(struct sim_node *liar, const struct sim_node *to, enum envelope_kind kind,
                 struct buffer *body)
{
    struct buffer envelope = {0}, message = {0};
    const struct record_id id = envelope_sign(&liar->identity->signer, kind, buffer_view(body), &envelope);
    know_own_lie(&liar->disk.database, &id.hash, buffer_view(&envelope));
    if (liar->disk.has_image) // also when its disk is put back
        know_own_lie(&liar->disk.image, &id.hash, buffer_view(&envelope));
    struct bytes item = buffer_view(&envelope);
    message_list_encode(&item, 1, &message);
    sim_liar_say(liar, to, MESSAGE_KEEP, buffer_view(&message));
    buffer_deinit(&message);
    buffer_deinit(&envelope);
    buffer_deinit(body);
}

static struct run_id run_of(const struct sim_node *liar, const struct ledger_occurrence *of, uint32_t attempt)
{
    const struct occurrence_id id = occurrence_id_of(of);
    return run_id_of(&id, &liar->identity->id, liar->generation, attempt);
}

void sim_liar_claim(struct sim_node *liar, const struct sim_node *to, const struct ledger_claim *claim)
{
    struct ledger_claim made = *claim;
    struct buffer body = {0};
    made.attempt = MAX_OF(claim->attempt, 1u);
    made.count = MAX_OF(claim->count, 1u);
    if (node_id_is_zero(&made.executor)) {
        made.executor = liar->identity->id;
        made.executor_generation = liar->generation;
        made.run = run_of(liar, &made.occurrence, made.attempt);
    }
    made.at_ms = claim->at_ms ? claim->at_ms : sim_node_wall_ms(liar);
    if (node_id_is_zero(&made.epoch.node))
        made.epoch.node = liar->identity->id;
    memset(&made.definition, 1, sizeof made.definition);
    struct sim_check *check = liar->sim->check;
    *APPEND(check->lies, check->lie_count, check->lie_capacity) =
        (struct sim_lie){made.occurrence, liar->index, liar->sim->now_ms};
    ledger_claims_encode(&made, 1, &body);
    keep(liar, to, ENVELOPE_CLAIM, &body);
}

struct ledger_claim sim_liar_hand_over(const struct sim_node *liar, const struct sim_node *to,
                                       const struct ledger_occurrence *of, uint64_t number)
{
    const struct job *job = jobs_find(&liar->core->jobs, of->job);
    const struct occurrence_id id = occurrence_id_of(of);
    return (struct ledger_claim){.occurrence = *of,
                                 .run = run_id_of(&id, &to->identity->id, to->generation, 1),
                                 .executor = to->identity->id,
                                 .executor_generation = to->generation,
                                 .attempt = 1,
                                 .epoch = {number, liar->identity->id},
                                 .definition = job ? job->spec.definition_id : (struct hash){{1}},
                                 .count = 1,
                                 .at_ms = sim_node_wall_ms(liar)};
}

void sim_liar_tell(struct sim_node *liar, const struct sim_node *to, enum message_tell_word word,
                   const struct ledger_claim *claim)
{
    struct buffer body = {0};
    message_tell_encode(&(struct message_tell){word, true, claim->at_ms, *claim}, &body);
    sim_liar_say(liar, to, MESSAGE_TELL, buffer_view(&body));
    buffer_deinit(&body);
}

void sim_liar_result(struct sim_node *liar, const struct sim_node *to, const struct ledger_result *result)
{
    static const uint32_t zeroes[LIMIT_CLAIM_COUNT_MAX];
    struct ledger_result made = *result;
    struct buffer body = {0};
    made.attempt = MAX_OF(result->attempt, 1u);
    made.count = MAX_OF(result->count, 1u);
    made.status = result->status ? result->status : LEDGER_OK;
    made.reason = "";
    made.generation = liar->generation;
    made.run = run_of(liar, &made.occurrence, made.attempt);
    made.started_ms = made.ended_ms = made.occurrence.due_ms;
    made.late_ms = made.took_ms = made.count > 1 ? zeroes : NULL;
    memset(&made.definition, 1, sizeof made.definition);
    ledger_results_encode(&made, 1, &body);
    keep(liar, to, ENVELOPE_RESULT, &body);
}

void sim_liar_verdict(struct sim_node *liar, const struct sim_node *to, const struct ledger_verdict *verdict)
{
    struct ledger_verdict made = *verdict;
    struct buffer body = {0};
    made.count = MAX_OF(verdict->count, (uint64_t)1);
    made.last_due_ms = MAX_OF(verdict->last_due_ms, made.occurrence.due_ms);
    made.reason = "a lie";
    made.at_ms = sim_node_wall_ms(liar);
    ledger_verdicts_encode(&made, 1, &body);
    keep(liar, to, ENVELOPE_VERDICT, &body);
}

void sim_liar_cursor(struct sim_node *liar, const struct sim_node *to, const struct ledger_cursor *cursor)
{
    struct ledger_cursor made = *cursor;
    struct buffer body = {0};
    if (node_id_is_zero(&made.epoch.node))
        made.epoch.node = liar->identity->id;
    ledger_cursors_encode(&made, 1, &body);
    keep(liar, to, ENVELOPE_CURSOR, &body);
}

struct ledger_occurrence sim_liar_due(const struct sim_node *liar, const char *name, int64_t due_ms)
{
    struct ledger_occurrence occurrence = {.due_ms = due_ms};
    const struct job *job = jobs_find(&liar->core->jobs, name);
    snprintf(occurrence.job, sizeof occurrence.job, "%s", name);
    occurrence.life = job ? job->life : 1;
    occurrence.schedule_version = job ? job->spec.schedule_version : 1;
    return occurrence;
}
