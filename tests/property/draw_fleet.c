// draw_fleet.c - draws the grant and its fate, the honest fleet, and who signs the hostile records.
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "tests/property/trial.h"

enum { HONEST_RECORD_COUNT = 24, HOSTILE_RECORD_COUNT = 100, FIRST_KEY_SEED = 20 };

const char *const actor_names[ACTOR_COUNT] = {"",       "hub",      "lab",   "prod",       "leaf",  "peer",
                                              "worker", "stranger", "other", "restricted", "admin", "root"};
const char *const fact_kind_names[FACT_KIND_COUNT] = {
    "inert",  "authority", "invite",        "admission", "keys",  "node",  "definition", "pause", "resume",
    "delete", "secret",    "secret-delete", "request",   "event", "claim", "result",     "skip"};
// One name is a prefix of another, which a careless comparison would confuse.
const char *const namespace_names[NAMESPACE_COUNT] = {"lab", "lab2", "prod"};
const char *const user_names[USER_COUNT] = {"root", "app", "app2"};
const char *const job_names[JOB_COUNT] = {"lab/a",  "lab/b",  "lab/c",  "lab2/a", "lab2/b",
                                          "lab2/c", "prod/a", "prod/b", "prod/c"};

unsigned draw(struct trial *trial, unsigned count)
{
    return (unsigned)(support_random(&trial->random) % count);
}

bool draw_percent(struct trial *trial, unsigned percent)
{
    return draw(trial, 100) < percent;
}

struct signed_record *record_of(struct trial *trial, const struct fact *fact)
{
    return &trial->records[fact - trial->model.facts];
}

const char *short_name(int job)
{
    return strchr(job_names[job], '/') + 1;
}

struct labels labels_of(unsigned set)
{
    static const struct label labels[][2] = {[0] = {{"gpu", "yes"}},
                                             [SITE_LAB] = {{"gpu", "yes"}, {"site", "lab"}},
                                             [SITE_PROD] = {{"gpu", "yes"}, {"site", "prod"}},
                                             [SITE_ANY] = {{"gpu", "yes"}, {"site", "*"}}};
    const unsigned site = set & (GPU - 1), has_gpu = set / GPU;
    return (struct labels){labels[site] + !has_gpu, has_gpu + (site != 0)};
}

void trial_fail(struct trial *trial, const struct fact *fact, const char *format, ...)
{
    va_list arguments;
    if (trial->failure[0])
        return;
    va_start(arguments, format);
    vsnprintf(trial->failure, sizeof trial->failure, format, arguments);
    va_end(arguments);
    const size_t size = strlen(trial->failure);
    if (fact)
        snprintf(trial->failure + size, sizeof trial->failure - size, " (record %d: %s by %s%s)",
                 (int)(fact - trial->model.facts), fact_kind_names[fact->kind], actor_names[fact->signer],
                 fact->is_forged ? ", forged" : "");
}

// --- the grant ---

static unsigned draw_subset(struct trial *trial, unsigned set, unsigned percent)
{
    unsigned subset = 0;
    for (unsigned bit = 1; bit <= set; bit *= 2)
        subset |= draw_percent(trial, percent) ? bit & set : 0;
    return subset;
}

static int64_t draw_expiry(struct trial *trial)
{
    static const int64_t offsets_ms[] = {-10 * MINUTE_MS, 60 * MINUTE_MS};
    return draw_percent(trial, 25) ? TRIAL_NOW_MS + offsets_ms[draw(trial, 2)] : 0;
}

static void draw_grants(struct trial *trial)
{
    static const unsigned labels[] = {0, 0, SITE_LAB, SITE_LAB, GPU, SITE_LAB | GPU};
    struct grant first = {0};
    first.namespaces = draw_subset(trial, 7, 30);
    first.namespaces |= 1u << draw(trial, NAMESPACE_COUNT);
    first.users = draw_subset(trial, 7, 50);
    first.users |= 1u << draw(trial, USER_COUNT);
    first.actions = draw_subset(trial, ALL_ACTIONS, 75);
    first.labels = labels[draw(trial, COUNT_OF(labels))];
    first.slots = draw(trial, 3);
    first.max_priority = 40 * draw(trial, 3);
    first.expires_ms = draw_expiry(trial);
    if (first.namespaces == 7 && !first.slots)
        first.slots = 2; // the key must have some restriction
    struct grant narrowed = first;
    narrowed.namespaces = draw_subset(trial, first.namespaces, 80);
    narrowed.users = draw_subset(trial, first.users, 80);
    narrowed.actions = draw_subset(trial, first.actions, 75);
    narrowed.labels |= draw_subset(trial, SITE_LAB | GPU, 20);
    narrowed.slots = draw_percent(trial, 30) ? 1 : first.slots;
    narrowed.max_priority = draw_percent(trial, 30) ? 40 : first.max_priority;
    narrowed.expires_ms = first.expires_ms ? first.expires_ms : draw_expiry(trial);
    trial->model.first = first;
    trial->model.narrowed = narrowed;
}

static size_t list_names(unsigned set, const char *const *names, size_t count, const char **out)
{
    size_t listed = 0;
    out[0] = "*";
    if (set == (1u << count) - 1)
        return 1;
    for (size_t i = 0; i < count; i++)
        if (set >> i & 1)
            out[listed++] = names[i];
    return listed;
}

static void add_entry(struct trial *trial, struct authority_entry entry)
{
    struct fact *fact = &trial->model.facts[trial->model.count++];
    struct signed_record *record = record_of(trial, fact);
    *fact = (struct fact){.kind = FACT_AUTHORITY, .signer = ROOT, .authority_number = ++trial->model.head};
    record->id = support_trust_entry(&trial->trust, entry, &record->envelope).hash;
}

static void add_grant(struct trial *trial, const struct grant *grant)
{
    static const char *const action_names[] = {"define", "pause", "trigger", "invite"};
    const char *namespaces[NAMESPACE_COUNT], *users[USER_COUNT], *actions[COUNT_OF(action_names)];
    const struct scope scope = {
        .namespaces = namespaces,
        .namespace_count = list_names(grant->namespaces, namespace_names, NAMESPACE_COUNT, namespaces),
        .users = users,
        .user_count = list_names(grant->users, user_names, USER_COUNT, users),
        .actions = actions,
        .action_count = list_names(grant->actions, action_names, COUNT_OF(action_names), actions),
        .labels = labels_of(grant->labels),
        .slots = grant->slots,
        .max_priority = grant->max_priority ? grant->max_priority + 1 : 0};
    struct authority_entry entry = support_operator(FIRST_KEY_SEED + RESTRICTED, &scope);
    entry.operator_.not_after_ms = grant->expires_ms;
    add_entry(trial, entry);
}

// Narrows or revokes the key. The entry lists most of the key's valid records; the rest had not arrived.
static void withdraw(struct trial *trial, bool is_revocation)
{
    struct model *model = &trial->model;
    struct record_prefix kept[FACT_COUNT_MAX];
    size_t count = 0;
    for (struct fact *fact = model->facts; fact < model->facts + model->count; fact++) {
        const struct fact *granted = fact->kind == FACT_ADMISSION ? fact->base : fact;
        if (granted->signer != RESTRICTED || !oracle_is_valid(model, fact) || draw_percent(trial, 20))
            continue;
        *(is_revocation ? &fact->is_kept_by_revocation : &fact->is_kept_by_narrowing) = true;
        kept[count++] = support_prefix(&record_of(trial, fact)->id);
    }
    struct authority_entry entry = support_kept(FIRST_KEY_SEED + RESTRICTED, kept, count);
    entry.revoke.more = !is_revocation;
    add_entry(trial, entry);
    if (is_revocation) {
        model->revocation_number = model->head;
    } else {
        add_grant(trial, &model->narrowed);
        model->is_narrowed = true;
    }
}

// --- the honest fleet ---

static const struct fact *add_fact(struct trial *trial, struct fact fields)
{
    struct fact *fact = &trial->model.facts[trial->model.count++];
    *fact = fields;
    fact->authority_number = 1;
    fact->at_ms = TRIAL_NOW_MS - 90 * MINUTE_MS + trial->model.count;
    sign_fact(trial, fact);
    return fact;
}

static const struct fact *add_node(struct trial *trial, enum actor node, enum actor inviter, unsigned labels)
{
    struct fact identity = {.kind = FACT_NODE, .signer = ADMIN, .node = node, .name = node, .version = 1};
    identity.labels = labels | draw_subset(trial, GPU, 50);
    if (inviter) {
        identity.base = add_fact(trial, (struct fact){.kind = FACT_INVITE,
                                                      .signer = ADMIN,
                                                      .node = inviter,
                                                      .labels = identity.labels,
                                                      .is_worker = node == WORKER,
                                                      .uses = 2,
                                                      .expires_ms = TRIAL_NOW_MS});
        identity.kind = FACT_ADMISSION;
        identity.signer = inviter;
        identity.has_proof = true;
    }
    const struct fact *added = add_fact(trial, identity);
    add_fact(trial, (struct fact){.kind = FACT_KEYS, .signer = node, .base = added, .version = 1});
    return added;
}

static void add_nodes(struct trial *trial)
{
    add_node(trial, HUB, NOBODY, draw(trial, 3));
    add_node(trial, LAB, HUB, SITE_LAB);
    add_node(trial, PROD, HUB, SITE_PROD);
    struct fact expulsion = *add_node(trial, PEER, HUB, draw(trial, 3));
    add_node(trial, WORKER, HUB, draw(trial, 3));
    expulsion.base = add_node(trial, LEAF, PEER, draw(trial, 3));
    expulsion.kind = FACT_NODE;
    expulsion.signer = ADMIN;
    expulsion.is_expulsion = true;
    if (draw_percent(trial, 25))
        add_fact(trial, expulsion);
    if (draw_percent(trial, 15)) // the administrator revokes the attacker's token
        add_fact(trial, (struct fact){.kind = FACT_INVITE,
                                      .signer = ADMIN,
                                      .node = PEER,
                                      .is_final = true,
                                      .expires_ms = TRIAL_NOW_MS});
}

static void add_honest_jobs(struct trial *trial)
{
    static const enum envelope_kind by_admin[] = {ENVELOPE_DEFINITION,  ENVELOPE_PAUSE, ENVELOPE_RUN_REQUEST,
                                                  ENVELOPE_RUN_REQUEST, ENVELOPE_EVENT, ENVELOPE_DELETE,
                                                  ENVELOPE_SECRET,      ENVELOPE_SECRET};
    static const enum envelope_kind by_node[] = {ENVELOPE_RESULT, ENVELOPE_RESULT, ENVELOPE_EVENT};
    for (int job = 0; job < JOB_COUNT; job++) {
        if (draw_percent(trial, 15))
            continue;
        struct fact *fact = draw_fact(trial, ADMIN, false);
        fact->job = job;
        fact->incarnation = fact->version = 1;
        draw_record(trial, fact, ENVELOPE_DEFINITION);
    }
    for (int i = 0; i < HONEST_RECORD_COUNT / 2; i++) {
        struct fact *fact = draw_fact(trial, ADMIN, false);
        draw_record(trial, fact, by_admin[draw(trial, COUNT_OF(by_admin))]);
        fact = draw_fact(trial, HUB + draw(trial, PEER - HUB), false);
        draw_record(trial, fact, by_node[draw(trial, COUNT_OF(by_node))]);
    }
}

// --- the attacker ---

static void add_hostile_records(struct trial *trial, int count)
{
    static const enum actor nodes[] = {PEER, PEER, PEER, WORKER, WORKER, STRANGER, OTHER_STRANGER};
    for (int i = 0; i < count; i++) {
        const enum envelope_kind kind = draw_kind(trial);
        const bool is_for_nodes = kind == ENVELOPE_ADMISSION || kind == ENVELOPE_KEYS ||
                                  (kind >= ENVELOPE_ALIVE && kind < ENVELOPE_EVENT);
        const unsigned node_percent = is_for_nodes ? 92 : kind == ENVELOPE_EVENT ? 50 : 8;
        enum actor signer =
            draw_percent(trial, node_percent) ? nodes[draw(trial, COUNT_OF(nodes))] : RESTRICTED;
        const bool is_forged = draw_percent(trial, kind == ENVELOPE_AUTHORITY ? 40 : 6);
        if (is_forged)
            signer = kind <= ENVELOPE_AUTHORITY ? ROOT : signer == RESTRICTED ? ADMIN : HUB;
        struct fact *fact = draw_fact(trial, signer, true);
        fact->is_forged = is_forged;
        draw_record(trial, fact, kind);
    }
}

void trial_draw(struct trial *trial, uint64_t seed)
{
    const struct scope all = support_scope_all();
    trial->random = seed;
    trial->model.now_ms = TRIAL_NOW_MS;
    support_trust_init(&trial->trust);
    for (int actor = HUB; actor < ROOT; actor++)
        trial->signers[actor] = support_signer(&trial->trust.fleet, (uint8_t)(FIRST_KEY_SEED + actor));
    trial->signers[ROOT] = trial->trust.root;
    draw_grants(trial);
    add_entry(trial, support_operator(FIRST_KEY_SEED + ADMIN, &all));
    add_grant(trial, &trial->model.first);
    add_nodes(trial);
    add_honest_jobs(trial);
    // What the attacker signs after a narrowing or revocation is backdated, and no list has it.
    add_hostile_records(trial, HOSTILE_RECORD_COUNT / 2);
    if (draw_percent(trial, 40))
        withdraw(trial, false);
    add_hostile_records(trial, HOSTILE_RECORD_COUNT / 4);
    if (draw_percent(trial, 25))
        withdraw(trial, true);
    add_hostile_records(trial, HOSTILE_RECORD_COUNT / 4);
}

void trial_deinit(struct trial *trial)
{
    for (int i = 0; i < trial->model.count; i++)
        buffer_deinit(&trial->records[i].envelope);
    support_trust_deinit(&trial->trust);
}
