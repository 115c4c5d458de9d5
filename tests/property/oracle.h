// oracle.h - a model of who may do what, written from docs/design/security.md and docs/guides/security.md.
//
// The model includes no header of the product. It reads plain descriptions of the signed records, never their
// bytes, and treats them as a set, so its answers cannot depend on arrival order. When a documented rule
// changes, change the model from the documentation, not from the code.
#ifndef TESTS_PROPERTY_ORACLE_H
#define TESTS_PROPERTY_ORACLE_H

#include <stdint.h>

enum actor {
    NOBODY,
    HUB,    // the first node
    LAB,    // invited at HUB
    PROD,   // invited at HUB
    LEAF,   // invited at PEER, before that was stolen
    PEER,   // a peer whose key the attacker holds
    WORKER, // a worker whose key the attacker holds
    STRANGER,
    OTHER_STRANGER, // two node keys that the attacker made
    RESTRICTED,     // the restricted operator key, which the attacker holds
    ADMIN,          // an operator key without restrictions
    ROOT,
    ACTOR_COUNT,
    NODE_END = RESTRICTED, // the nodes are HUB to NODE_END - 1; each also stands for its original name
};

enum { NAMESPACE_COUNT = 3, USER_COUNT = 3, JOBS_PER_NAMESPACE = 3, JOB_COUNT = 9, FACT_COUNT_MAX = 256 };
enum { DEFINE = 1, PAUSE = 2, TRIGGER = 4, INVITE = 8, ALL_ACTIONS = 15 };
enum { SITE_LAB = 1, SITE_PROD = 2, SITE_ANY = 4, GPU = 8 }; // labels; SITE_ANY is the selector site=*
enum { FROM_OPERATORS, FROM_NODES, FROM_ANY };
// Positions in the authority log. Entry 1 adds ADMIN, and entry 3 lists the records that a narrowing keeps.
enum { GRANT_NUMBER = 2, NARROWING_NUMBER = 4 };

struct grant {
    unsigned namespaces, users, actions, labels; // bit sets
    unsigned slots, max_priority;                // 0 for no limit
    int64_t expires_ms;                          // 0 for never
};

enum fact_kind {
    FACT_INERT, // a record that must change neither nodes, jobs, events nor the authority log
    FACT_AUTHORITY,
    FACT_INVITE,
    FACT_ADMISSION,
    FACT_KEYS,
    FACT_NODE,
    FACT_DEFINITION,
    FACT_PAUSE,
    FACT_RESUME,
    FACT_DELETE,
    FACT_SECRET,
    FACT_SECRET_DELETE,
    FACT_REQUEST,
    FACT_EVENT,
    FACT_CLAIM,
    FACT_RESULT,
    FACT_SKIP,
    FACT_KIND_COUNT,
};

struct fact { // what one signed record says
    enum fact_kind kind;
    enum actor signer;
    bool is_hostile; // the attacker made it
    bool is_forged;  // names a signer whose key the attacker lacks, so the signature is wrong
    bool is_kept_by_narrowing, is_kept_by_revocation; // the grant or revocation lists it
    unsigned authority_number;
    int64_t at_ms; // distinct for all records
    // The invite of an admission, the admission of a keys record, the pause that a resume ends, the version
    // that a definition replaces or that a result names. NULL if there is none.
    const struct fact *base;
    int job; // an event or secret has the namespace and name of this job
    unsigned incarnation, version, user, priority;
    unsigned labels; // of the node, or the job's selector
    // The subject of an admission or node record, the inviter of an invite, the target of a request or task
    enum actor node;
    enum actor name; // the node's name, the only name that an invite allows, or the job's --node
    bool is_worker;  // the node's role, or the job has `workers: yes`
    bool is_expulsion;
    bool is_final; // the invite revokes its token for good, and keeps no admission
    unsigned uses, use;
    unsigned recipients; // set of the nodes to which a secret is sealed
    int64_t expires_ms;
    bool has_proof;     // the admission is signed with its invite's token
    bool has_overrides; // the request changes the command, and names `user`
    bool is_cancel;
    bool is_ok;      // the result is a success
    bool is_summary; // the result sums up the tasks of a run
    bool is_pausing; // the skip record says that the job paused itself
    // Every job has three triggers: an interval, an event and an upstream job.
    int event_namespace, event_from, upstream;
    enum actor event_name; // the only node whose events count, or NOBODY
    bool needs_success;
};

struct model {
    int64_t now_ms;
    struct grant first, narrowed;
    bool is_narrowed;
    unsigned revocation_number; // 0 if the key is not revoked
    unsigned head;              // length of the authority log, as far as the judged node knows it
    bool is_partial; // records were withheld, so the node may not know of edits, pauses and expulsions
    struct fact facts[FACT_COUNT_MAX];
    int count;
};

// The documented limits leave some cases open, so an answer has three values.
enum expectation { MUST_NOT, MAY, MUST };

struct job_state {
    unsigned incarnation;
    const struct fact *definition; // NULL if the job does not exist
    bool is_paused, is_authorized;
};

struct start { // a start that a network process asks of its runner
    enum actor node;
    const struct fact *definition;
    const struct fact *cause; // a request, event, result or skip record; NULL for a due time
    unsigned running_count;   // runs of the restricted key's jobs on that node
};

int namespace_of(int job);
// Returns true if a record of the directory, the job table or the event set counts.
bool oracle_is_valid(const struct model *model, const struct fact *fact);
// Returns true if the record is valid and its signer still has the permission, leaving the clock aside.
bool oracle_is_authorized(const struct model *model, const struct fact *fact);
bool oracle_is_member(const struct model *model, enum actor node); // also true for an expelled node
bool oracle_is_expelled(const struct model *model, enum actor node);
// Returns true if `fact` may give `node` its name and labels.
bool oracle_describes(const struct model *model, const struct fact *fact, enum actor node);
const struct fact *oracle_labels_of(const struct fact *identity); // the invite or node record with the labels
bool oracle_is_worker(const struct model *model, enum actor node);
struct job_state oracle_job(const struct model *model, int job);
struct job_state oracle_secret(const struct model *model, int job); // `definition` is the secret record
// Returns the record whose value the runner of `node` gives to a job that lists the secret, or NULL.
const struct fact *oracle_readable_secret(const struct model *model, int job, enum actor node);
// Says whether a claim, result or skip record counts. The run that it describes is too old to start.
enum expectation oracle_has_say(const struct model *model, const struct fact *fact);
enum expectation oracle_may_start(const struct model *model, const struct start *start);

#endif
