// draw_records.c - draws the fields of a record of each envelope kind, and encodes and signs it.
//
// Most fields lie inside the grant, so that many records break exactly one rule or none.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crdt/hlc_stamp.h"
#include "node/ledger/occurrence_id.h"
#include "proto/reason/reason.h"
#include "proto/record/admission_proof.h"
#include "proto/record/secret_record.h"
#include "tests/property/trial.h"

#define SET_NAME(field, text) snprintf(field, sizeof(field), "%s", text)
#define SET_JOB(record, job)                                                                                 \
    (SET_NAME((record).namespace_name, namespace_names[namespace_of(job)]),                                  \
     SET_NAME((record).name, short_name(job)))

enum { FIRST_TOKEN_SEED = 50, ATTACKER_TOKEN_SEED = 49 };

// --- drawing ---

static unsigned draw_member(struct trial *trial, unsigned set, unsigned count)
{
    unsigned index = draw(trial, count);
    if (set && draw_percent(trial, 65))
        while (!(set >> index & 1))
            index = draw(trial, count);
    return index;
}

static enum actor draw_node(struct trial *trial)
{
    return HUB + draw(trial, NODE_END - HUB);
}

static enum actor draw_node_or_none(struct trial *trial, unsigned percent)
{
    return draw_percent(trial, percent) ? draw_node(trial) : NOBODY;
}

// Returns one of the earlier records of this kind, preferably about the same job, or NULL.
static const struct fact *draw_earlier(struct trial *trial, const struct fact *fact, enum fact_kind kind)
{
    const struct fact *found = NULL;
    unsigned total = 0;
    for (const struct fact *each = trial->model.facts; each < fact; each++) {
        const bool is_near = kind <= FACT_NODE ? each->is_hostile : each->job == fact->job;
        const unsigned weight = each->kind != kind ? 0 : is_near ? 20 : 1;
        total += weight;
        if (weight && draw(trial, total) < weight)
            found = each;
    }
    return found;
}

struct fact *draw_fact(struct trial *trial, enum actor signer, bool is_hostile)
{
    static const unsigned selectors[] = {0, 0, 0, SITE_LAB, SITE_PROD, SITE_ANY, GPU, SITE_LAB | GPU};
    struct model *model = &trial->model;
    const struct grant *grant = &model->first;
    assert(model->count < FACT_COUNT_MAX);
    struct fact *fact = &model->facts[model->count++];
    *fact = (struct fact){.signer = signer, .is_hostile = is_hostile, .authority_number = 1};
    fact->at_ms = TRIAL_NOW_MS - MINUTE_MS * (2 + draw(trial, 30)) + model->count;
    if (is_hostile)
        fact->authority_number = draw_percent(trial, 70) ? GRANT_NUMBER : 1 + draw(trial, model->head + 1);
    const unsigned namespaces = signer == RESTRICTED ? grant->namespaces : 0;
    fact->job = (int)draw_member(trial, namespaces, NAMESPACE_COUNT) * JOBS_PER_NAMESPACE;
    fact->job += (int)draw(trial, JOBS_PER_NAMESPACE);
    fact->incarnation = draw_percent(trial, 8) ? 3 : 1;
    fact->version = 1 + draw(trial, 4);
    fact->user = draw_member(trial, grant->users, USER_COUNT);
    fact->priority = draw_percent(trial, 70) ? 40 : 41 + 20 * draw(trial, 3);
    fact->labels = selectors[draw(trial, COUNT_OF(selectors))];
    if (signer == RESTRICTED && draw_percent(trial, 70))
        fact->labels = grant->labels | (fact->labels & GPU);
    return fact;
}

static void draw_invite(struct trial *trial, struct fact *fact)
{
    fact->labels &= ~(unsigned)SITE_ANY;
    fact->node = draw_percent(trial, 60) ? PEER : draw_percent(trial, 50) ? WORKER : draw_node(trial);
    fact->name = draw_node_or_none(trial, 15);
    fact->is_worker = draw_percent(trial, 30);
    fact->uses = draw_percent(trial, 80) ? 2 : 0;
    fact->is_final = !fact->uses && draw_percent(trial, 70);
    if (draw_percent(trial, 50))
        fact->labels = trial->model.first.labels;
    while (!fact->uses && (!fact->base || fact->base->is_hostile)) // it revokes an honest token
        fact->base = draw_earlier(trial, fact, FACT_INVITE);
    fact->expires_ms = TRIAL_NOW_MS - (draw_percent(trial, 15) ? 15 * MINUTE_MS : 0);
}

static void draw_admission(struct trial *trial, struct fact *fact)
{
    fact->base = draw_earlier(trial, fact, FACT_INVITE);
    if (!fact->is_forged && fact->base->node >= PEER && draw_percent(trial, 80))
        fact->signer = fact->base->node;
    fact->node = draw_percent(trial, 60) ? STRANGER + draw(trial, 2) : draw_node(trial);
    fact->name = draw_percent(trial, 50) ? fact->node : draw_node(trial);
    fact->use = draw_percent(trial, 90) ? draw(trial, 2) : 2;
    fact->has_proof = fact->base->is_hostile && draw_percent(trial, 90);
    if (draw_percent(trial, 20))
        fact->at_ms -= 120 * MINUTE_MS; // before the honest nodes joined
}

static void draw_keys(struct trial *trial, struct fact *fact)
{
    fact->base = draw_earlier(trial, fact, FACT_ADMISSION);
    if (!fact->is_forged && fact->base->node >= PEER && draw_percent(trial, 80))
        fact->signer = fact->base->node;
}

static void draw_node_record(struct trial *trial, struct fact *fact)
{
    fact->labels &= ~(unsigned)SITE_ANY;
    fact->node = draw_node(trial);
    fact->name = draw_node(trial);
    fact->is_worker = draw_percent(trial, 30);
    fact->is_expulsion = draw_percent(trial, 30);
}

static void draw_definition(struct trial *trial, struct fact *fact)
{
    const struct grant *grant = &trial->model.first;
    if (fact->signer == RESTRICTED &&
        draw_percent(trial, 40)) { // likely to run, so that its starts are tested
        fact->labels = grant->labels;
        fact->priority = 40;
        fact->version += 4;
    }
    fact->base = draw_percent(trial, 50) ? draw_earlier(trial, fact, FACT_DEFINITION) : NULL;
    fact->name = draw_percent(trial, 8) ? WORKER : draw_node_or_none(trial, 15);
    fact->is_worker = draw_percent(trial, fact->name == WORKER ? 80 : 30);
    fact->event_namespace = (int)draw_member(trial, trial->model.first.namespaces, NAMESPACE_COUNT);
    fact->event_from = (int)draw(trial, 3);
    fact->event_name = fact->event_from == FROM_NODES ? draw_node_or_none(trial, 50) : NOBODY;
    fact->upstream = (fact->job + 1 + (int)draw(trial, JOB_COUNT - 1)) % JOB_COUNT;
    fact->needs_success = draw_percent(trial, 60);
}

static void draw_pause(struct trial *trial, struct fact *fact)
{
    fact->base = draw_percent(trial, 50) ? draw_earlier(trial, fact, FACT_PAUSE) : NULL;
    if (!fact->base)
        return;
    fact->kind = FACT_RESUME;
    if (draw_percent(trial, 70))
        fact->job = fact->base->job;
}

static void draw_delete(struct trial *trial, struct fact *fact)
{
    fact->incarnation++;
    if (draw_percent(trial, 40))
        fact->kind = FACT_SECRET_DELETE;
}

static void draw_secret(struct trial *trial, struct fact *fact)
{
    fact->recipients = draw(trial, 1u << NODE_END) | 1u << draw_node(trial);
}

static void draw_request(struct trial *trial, struct fact *fact)
{
    fact->node = draw_node_or_none(trial, 25);
    fact->is_cancel = draw_percent(trial, 15);
    fact->has_overrides = !fact->is_cancel && draw_percent(trial, 40);
}

static void draw_run(struct trial *trial, struct fact *fact)
{
    fact->base = draw_earlier(trial, fact, FACT_DEFINITION);
    fact->node =
        draw_percent(trial, 10) && fact->signer < NODE_END ? fact->signer : draw_node_or_none(trial, 10);
    fact->is_ok = fact->kind == FACT_RESULT && draw_percent(trial, 70);
    fact->is_summary = fact->kind == FACT_RESULT && !fact->node && draw_percent(trial, 20);
    fact->is_pausing = fact->kind == FACT_SKIP && draw_percent(trial, 40);
}

// --- encoding ---

static struct node_id id_of(const struct trial *trial, enum actor node)
{
    return node ? node_id_of(&trial->signers[node].key) : (struct node_id){{0}};
}

static struct hash base_id(struct trial *trial, const struct fact *fact)
{
    return fact->base ? record_of(trial, fact->base)->id : (struct hash){{1}};
}

static struct envelope_signer token_of(const struct trial *trial, const struct fact *invite)
{
    if (invite->base)
        invite = invite->base;
    const long seed = invite->is_hostile || invite->is_final
                          ? ATTACKER_TOKEN_SEED
                          : FIRST_TOKEN_SEED + (invite - trial->model.facts);
    return support_signer(NULL, (uint8_t)seed);
}

// Returns a key that differs for each record, so that the directory shows which record it came from.
static struct public_key marker_key(const struct trial *trial, const struct fact *fact)
{
    return (struct public_key){{9, (uint8_t)(fact - trial->model.facts)}};
}

// The attacker grants himself everything, or revokes the administrator, at the head of the log or in a fork.
static void encode_entry(struct trial *trial, const struct fact *fact, struct buffer *out)
{
    const struct scope all = support_scope_all();
    struct authority_entry entry = fact->version % 2 ? support_operator(1, &all) : support_revoke(1, 1);
    const unsigned before = MIN_OF(fact->authority_number, trial->model.head);
    entry.operator_.key = trial->signers[RESTRICTED].key;
    entry.revoke.key = trial->signers[ADMIN].key;
    entry.number = before + 1;
    entry.previous = trial->trust.log.chain[before - 1]->id.hash;
    authority_entry_encode(&entry, out);
}

static void encode_invite(struct trial *trial, const struct fact *fact, struct buffer *out)
{
    const struct invite invite = {.token_key = token_of(trial, fact).key,
                                  .inviter = id_of(trial, fact->node),
                                  .labels = labels_of(fact->labels),
                                  .uses = fact->uses,
                                  .expires_ms = fact->expires_ms,
                                  .made_ms = fact->at_ms,
                                  .name_pattern = fact->name ? actor_names[fact->name] : "*",
                                  .authority_number = fact->authority_number,
                                  .is_worker = fact->is_worker,
                                  .is_final = fact->is_final};
    invite_encode(&invite, out);
}

static void encode_admission(struct trial *trial, const struct fact *fact, struct buffer *out)
{
    const struct envelope_signer token = fact->has_proof ? token_of(trial, fact->base) : trial->signers[PEER];
    const enum actor joiner = fact->is_hostile && fact->node < PEER ? STRANGER : fact->node;
    struct admission admission = {.invite = base_id(trial, fact),
                                  .use = fact->use,
                                  .node_key = trial->signers[fact->node].key,
                                  .at_ms = fact->at_ms,
                                  .runner_key = marker_key(trial, fact)};
    SET_NAME(admission.name, actor_names[fact->name]);
    admission_proof_sign(&admission, &token.secret, &trial->signers[joiner].secret);
    admission_encode(&admission, out);
}

static void encode_keys(struct trial *trial, const struct fact *fact, struct buffer *out)
{
    const struct node_keys keys = {.datagram_key = marker_key(trial, fact),
                                   .serial = fact->version,
                                   .admission = base_id(trial, fact),
                                   .version = "0.1.0"};
    node_keys_encode(&keys, out);
}

static void encode_node_record(struct trial *trial, const struct fact *fact, struct buffer *out)
{
    const struct hash kept = base_id(trial, fact);
    struct node_record record = {.node_key = trial->signers[fact->node].key,
                                 .labels = labels_of(fact->labels),
                                 .weight = 100,
                                 .is_worker = fact->is_worker,
                                 .runner_key = marker_key(trial, fact),
                                 .serial = fact->version,
                                 .at_ms = fact->at_ms,
                                 .authority_number = fact->authority_number,
                                 .is_expelled = fact->is_expulsion,
                                 .kept = bytes_of(kept.b, fact->base ? AUTHORITY_KEPT_SIZE : 0)};
    SET_NAME(record.name, actor_names[fact->name]);
    node_record_encode(&record, out);
}

static void encode_definition(struct trial *trial, const struct fact *fact, struct buffer *out)
{
    static const enum definition_from from[] = {[FROM_OPERATORS] = DEFINITION_FROM_OPERATORS,
                                                [FROM_NODES] = DEFINITION_FROM_NODES,
                                                [FROM_ANY] = DEFINITION_FROM_ANY};
    char event[NAME_JOB_SIZE];
    snprintf(event, sizeof event, "%s/*", namespace_names[fact->event_namespace]);
    struct definition_trigger triggers[] = {
        [TRIGGER_INTERVAL] = {.kind = DEFINITION_EVERY, .period_ms = MINUTE_MS},
        [TRIGGER_EVENT] = {.kind = DEFINITION_EVENT, .name = event, .from = from[fact->event_from]},
        [TRIGGER_UPSTREAM] = {.kind = DEFINITION_AFTER,
                              .jobs = &job_names[fact->upstream],
                              .job_count = 1,
                              .outcome =
                                  fact->needs_success ? DEFINITION_OUTCOME_OK : DEFINITION_OUTCOME_ANY}};
    const struct definition_replaced replaced = {base_id(trial, fact), TRIAL_NOW_MS};
    struct definition definition = support_definition("job");
    SET_NAME(triggers[TRIGGER_EVENT].node, actor_names[fact->event_name]);
    SET_JOB(definition, fact->job);
    SET_NAME(definition.user, user_names[fact->user]);
    SET_NAME(definition.node, actor_names[fact->name]);
    definition.incarnation = fact->incarnation;
    definition.version = fact->version;
    definition.stamp = stamp_of_wall_ms(fact->at_ms);
    definition.since = stamp_of_wall_ms(TRIAL_NOW_MS - 60 * MINUTE_MS);
    definition.authority_number = fact->authority_number;
    definition.replaced = &replaced;
    definition.replaced_count = fact->base != NULL;
    definition.triggers = triggers;
    definition.trigger_count = COUNT_OF(triggers);
    definition.where = labels_of(fact->labels);
    definition.workers = fact->is_worker ? DEFINITION_WORKERS_YES : DEFINITION_WORKERS_NO;
    definition.priority = fact->priority + 1;
    definition_encode(&definition, out);
}

static void encode_pause(struct trial *trial, const struct fact *fact, struct buffer *out)
{
    const struct hash lifted = base_id(trial, fact);
    struct pause pause = {.incarnation = fact->incarnation,
                          .stamp = stamp_of_wall_ms(fact->at_ms),
                          .lifts = &lifted,
                          .lift_count = fact->kind == FACT_RESUME,
                          .authority_number = fact->authority_number};
    SET_JOB(pause, fact->job);
    pause_encode(&pause, out);
}

static void encode_delete(struct trial *trial, const struct fact *fact, struct buffer *out)
{
    struct removal removal = {.is_secret = fact->kind == FACT_SECRET_DELETE,
                              .incarnation = fact->incarnation,
                              .stamp = stamp_of_wall_ms(fact->at_ms),
                              .authority_number = fact->authority_number};
    (void)trial;
    SET_JOB(removal, fact->job);
    removal_encode(&removal, out);
}

static int compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct node_id));
}

// The ciphertext is arbitrary, because only the choice of the record is checked here.
static void encode_secret(struct trial *trial, const struct fact *fact, struct buffer *out)
{
    static const uint8_t ciphertext[SECRET_PADDING_SIZE + SECRET_TAG_SIZE] = {1};
    struct secret_recipient recipients[NODE_END] = {0};
    struct secret secret = {.incarnation = fact->incarnation,
                            .version = fact->version,
                            .stamp = stamp_of_wall_ms(fact->at_ms),
                            .authority_number = fact->authority_number,
                            .selection.where = labels_of(fact->labels),
                            .ephemeral_key = marker_key(trial, fact),
                            .recipients = recipients,
                            .ciphertext = bytes_of(ciphertext, sizeof ciphertext)};
    for (enum actor node = HUB; node < NODE_END; node++)
        if (fact->recipients >> node & 1)
            recipients[secret.recipient_count++].id = id_of(trial, node);
    qsort(recipients, secret.recipient_count, sizeof *recipients, compare_ids);
    SET_JOB(secret, fact->job);
    secret_encode(&secret, out);
}

static void encode_request(struct trial *trial, const struct fact *fact, struct buffer *out)
{
    const struct node_id target = id_of(trial, fact->node);
    struct run_request request = {.action = fact->is_cancel ? RUN_REQUEST_CANCEL : RUN_REQUEST_RUN,
                                  .incarnation = fact->incarnation,
                                  .targets = &target,
                                  .target_count = fact->node != NOBODY,
                                  .not_before_ms = fact->at_ms,
                                  .not_after_ms = TRIAL_NOW_MS + MINUTE_MS,
                                  .stamp = stamp_of_wall_ms(fact->at_ms),
                                  .authority_number = fact->authority_number,
                                  .has_arguments = fact->has_overrides};
    SET_JOB(request, fact->job);
    SET_NAME(request.user, fact->has_overrides ? user_names[fact->user] : "");
    run_request_encode(&request, out);
}

static void encode_event(struct trial *trial, const struct fact *fact, struct buffer *out)
{
    struct event_record event = {.stamp = stamp_of_wall_ms(fact->at_ms),
                                 .expires_ms = TRIAL_NOW_MS + 10 * MINUTE_MS,
                                 .authority_number = fact->authority_number};
    (void)trial;
    SET_JOB(event, fact->job);
    event_record_encode(&event, out);
}

static struct ledger_occurrence occurrence_of(const struct trial *trial, const struct fact *fact)
{
    struct ledger_occurrence occurrence = {.incarnation = fact->incarnation,
                                           .schedule_version = 1,
                                           .target = id_of(trial, fact->node),
                                           .due_ms = fact->at_ms};
    SET_NAME(occurrence.job, job_names[fact->job]);
    return occurrence;
}

static struct run_id run_of(const struct trial *trial, const struct fact *fact)
{
    const struct ledger_occurrence occurrence = occurrence_of(trial, fact);
    const struct occurrence_id id = occurrence_id_of(&occurrence);
    const struct node_id executor = id_of(trial, fact->signer);
    return run_id_of(&id, &executor, 1, 1);
}

static void encode_claim(struct trial *trial, const struct fact *fact, struct buffer *out)
{
    const struct ledger_claim claim = {.occurrence = occurrence_of(trial, fact),
                                       .run = run_of(trial, fact),
                                       .executor = id_of(trial, fact->signer),
                                       .executor_generation = 1,
                                       .attempt = 1,
                                       .epoch = {fact->version, id_of(trial, fact->signer)},
                                       .definition = base_id(trial, fact),
                                       .count = 1,
                                       .at_ms = fact->at_ms};
    ledger_claims_encode(&claim, 1, out);
}

static void encode_result(struct trial *trial, const struct fact *fact, struct buffer *out)
{
    const struct ledger_result result = {.occurrence = occurrence_of(trial, fact),
                                         .run = run_of(trial, fact),
                                         .attempt = 1,
                                         .status = fact->is_ok ? LEDGER_OK : LEDGER_FAILED,
                                         .reason = "",
                                         .started_ms = fact->at_ms,
                                         .ended_ms = fact->at_ms + 10,
                                         .exit_code = !fact->is_ok,
                                         .count = 1,
                                         .generation = 1,
                                         .definition = base_id(trial, fact),
                                         .is_summary = fact->is_summary};
    ledger_results_encode(&result, 1, out);
}

static void encode_skip(struct trial *trial, const struct fact *fact, struct buffer *out)
{
    const struct reason reason = fact->is_pausing
                                     ? reason_make(REASON_SELF_PAUSED, fact->at_ms, 3, job_names[fact->job])
                                     : reason_make(REASON_NO_NODE);
    const struct ledger_skip skip = {.occurrence = occurrence_of(trial, fact),
                                     .last_due_ms = fact->at_ms,
                                     .count = 1,
                                     .status = LEDGER_MISSED,
                                     .reason = reason.packed,
                                     .at_ms = fact->at_ms};
    ledger_skips_encode(&skip, 1, out);
}

// --- the envelope kinds ---

// A kind without `encode` has a fixed body. Gossip and the ledger's store read those, and sim.forged_records
// attacks them; here they must only change nothing else.
static const struct generator {
    enum envelope_kind envelope;
    enum fact_kind kind;
    unsigned weight; // relative frequency
    void (*draw_fields)(struct trial *trial, struct fact *fact);
    void (*encode)(struct trial *trial, const struct fact *fact, struct buffer *out);
} GENERATORS[] = {
    {ENVELOPE_GENESIS, FACT_INERT, 1, NULL, NULL},
    {ENVELOPE_AUTHORITY, FACT_AUTHORITY, 3, NULL, encode_entry},
    {ENVELOPE_INVITE, FACT_INVITE, 8, draw_invite, encode_invite},
    {ENVELOPE_ADMISSION, FACT_ADMISSION, 12, draw_admission, encode_admission},
    {ENVELOPE_KEYS, FACT_KEYS, 5, draw_keys, encode_keys},
    {ENVELOPE_NODE, FACT_NODE, 3, draw_node_record, encode_node_record},
    {ENVELOPE_DEFINITION, FACT_DEFINITION, 16, draw_definition, encode_definition},
    {ENVELOPE_PAUSE, FACT_PAUSE, 5, draw_pause, encode_pause},
    {ENVELOPE_DELETE, FACT_DELETE, 4, draw_delete, encode_delete},
    {ENVELOPE_RUN_REQUEST, FACT_REQUEST, 12, draw_request, encode_request},
    {ENVELOPE_SECRET, FACT_SECRET, 6, draw_secret, encode_secret},
    {ENVELOPE_ALIVE, FACT_INERT, 1, NULL, NULL},
    {ENVELOPE_LEAVE, FACT_INERT, 1, NULL, NULL},
    {ENVELOPE_SUSPICION, FACT_INERT, 1, NULL, NULL},
    {ENVELOPE_OUTLINE, FACT_INERT, 0, NULL, NULL},
    {ENVELOPE_CLAIM, FACT_CLAIM, 4, draw_run, encode_claim},
    {ENVELOPE_VOTE, FACT_INERT, 1, NULL, NULL},
    {ENVELOPE_RESULT, FACT_RESULT, 14, draw_run, encode_result},
    {ENVELOPE_SKIP, FACT_SKIP, 5, draw_run, encode_skip},
    {ENVELOPE_CURSOR, FACT_INERT, 1, NULL, NULL},
    {ENVELOPE_SEGMENT, FACT_INERT, 1, NULL, NULL},
    {ENVELOPE_EVENT, FACT_EVENT, 10, NULL, encode_event},
};

static const struct generator *find_generator(unsigned kind)
{
    for (size_t i = 0; i < COUNT_OF(GENERATORS); i++)
        if (GENERATORS[i].envelope == kind)
            return &GENERATORS[i];
    return NULL;
}

bool has_generator(unsigned kind)
{
    return find_generator(kind) != NULL;
}

enum envelope_kind draw_kind(struct trial *trial)
{
    unsigned total = 0;
    for (size_t i = 0; i < COUNT_OF(GENERATORS); i++)
        total += GENERATORS[i].weight;
    const struct generator *generator = GENERATORS;
    for (unsigned left = draw(trial, total); left >= generator->weight; generator++)
        left -= generator->weight;
    return generator->envelope;
}

static void sign(struct trial *trial, const struct fact *fact, const struct generator *generator)
{
    CLEANUP(buffer_deinit) struct buffer body = {0};
    struct signed_record *record = record_of(trial, fact);
    if (generator->encode)
        generator->encode(trial, fact, &body);
    else
        support_body(generator->envelope, &body);
    record->id = envelope_sign(&trial->signers[fact->signer], generator->envelope, buffer_view(&body),
                               &record->envelope)
                     .hash;
    record->envelope.data[ENVELOPE_SIGNATURE_OFFSET] ^= fact->is_forged;
}

void sign_fact(struct trial *trial, const struct fact *fact)
{
    const struct generator *generator = GENERATORS;
    while (generator->kind != fact->kind)
        generator++;
    sign(trial, fact, generator);
}

void draw_record(struct trial *trial, struct fact *fact, enum envelope_kind kind)
{
    const struct generator *generator = find_generator(kind);
    fact->kind = generator->kind;
    if (generator->draw_fields)
        generator->draw_fields(trial, fact);
    sign(trial, fact, generator);
}
