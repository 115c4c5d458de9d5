// trial.h - one seed of the property test: a fleet, a grant, the signed records and their delivery.
#ifndef TESTS_PROPERTY_TRIAL_H
#define TESTS_PROPERTY_TRIAL_H

#include "proto/base/time_units.h"
#include "tests/property/oracle.h"
#include "tests/unit/support/support_trust.h"

#define TRIAL_NOW_MS (SUPPORT_WALL_MS / MINUTE_MS * MINUTE_MS)

enum { TRIGGER_INTERVAL, TRIGGER_EVENT, TRIGGER_UPSTREAM, DELIVERY_COUNT_MAX = 16 * FACT_COUNT_MAX };

struct signed_record {
    struct buffer envelope;
    struct hash id;
};

// How often the product allowed and refused something, summed over seeds. A count of zero fails the test,
// which therefore cannot pass because all records were refused or none was hostile.
struct tally {
    unsigned long stored[FACT_KIND_COUNT][2]; // hostile records that [0] do not count, [1] count
    // Hostile starts by their cause. FACT_DEFINITION stands for a due time, FACT_SECRET for a secret's
    // lookup.
    unsigned long started[FACT_KIND_COUNT][2];
    unsigned long honest_starts;
};

struct trial {
    uint64_t random;
    struct model model;
    struct signed_record records[FACT_COUNT_MAX]; // in the order of model.facts
    struct support_trust trust;
    struct envelope_signer signers[ACTOR_COUNT];
    struct tally *tally;
    char failure[256]; // the first violation, or ""
};

struct arrival_order { // indexes of records; each is offered again until nothing changes
    int items[DELIVERY_COUNT_MAX];
    int count;
};

extern const char *const actor_names[ACTOR_COUNT], *const fact_kind_names[FACT_KIND_COUNT];
extern const char *const namespace_names[NAMESPACE_COUNT], *const user_names[USER_COUNT];
extern const char *const job_names[JOB_COUNT]; // "namespace/name"

// --- draw_fleet.c ---

// Draws the grant, the honest fleet and the attacker's records.
void trial_draw(struct trial *trial, uint64_t seed);
void trial_deinit(struct trial *trial);
unsigned draw(struct trial *trial, unsigned count); // 0 to count - 1
bool draw_percent(struct trial *trial, unsigned percent);
struct signed_record *record_of(struct trial *trial, const struct fact *fact);
struct labels labels_of(unsigned set);
const char *short_name(int job); // without the namespace
// Keeps the first violation of a trial. `fact` is the record concerned, or NULL.
void trial_fail(struct trial *trial, const struct fact *fact, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

// --- draw_records.c ---

// Appends a fact whose common fields are random.
struct fact *draw_fact(struct trial *trial, enum actor signer, bool is_hostile);
// Draws the remaining fields for a record of this envelope kind, and signs it.
void draw_record(struct trial *trial, struct fact *fact, enum envelope_kind kind);
void sign_fact(struct trial *trial, const struct fact *fact); // for a fact whose fields are all set
enum envelope_kind draw_kind(struct trial *trial);
bool has_generator(unsigned kind);

// --- replica_check.c and runner_check.c ---

// Delivers the records to one node for each order, which it draws, and compares the nodes with the oracle,
// with each other, and with a node that received only the honest records.
void replicas_check(struct trial *trial, struct arrival_order *orders, size_t count);
// Feeds the records to the runner of `node`, and asks it for starts halfway and at the end.
void runner_check(struct trial *trial, const struct arrival_order *order, enum actor node);

#endif
