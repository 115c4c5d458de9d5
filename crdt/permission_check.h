// permission_check.h - authorization of signed records, shared by the job table, the directory, the
// runner and the command line. What a record of the job table needs is stated only in permission_for_*().
//
// Each record carries the authority log position at which it was signed (`authority_number`). Whether the
// record is accepted depends on the signer's scope at that position, and so not on arrival order. If the
// local log is shorter, it must be fetched first. Whether the record may still start runs depends on the
// current head. A grant that narrows a key lists the records that stay in the table although they are outside
// the new scope, and a revocation lists those of the revoked key. Listed records run nothing, and the others
// are invalid, so the key gains nothing by naming an old position. Stamps are compared only with other
// stamps, never with a clock. A signer whose key expired can backdate records; the remedy is revocation.
#ifndef CRDT_PERMISSION_CHECK_H
#define CRDT_PERMISSION_CHECK_H

#include "crdt/authority_log.h"

enum permission {
    PERMISSION_GRANTED = 0,
    // With the next four values, the record is stored but may not start runs.
    PERMISSION_REVOKED,  // the signer was revoked after signing
    PERMISSION_EXPIRED,  // the signer's key has expired; only permission_check_at() returns this
    PERMISSION_NARROWED, // the signer's permissions were reduced and no longer allow this record
    PERMISSION_FOREIGN,  // the job would bring another namespace's events or results to workers

    // With the remaining values, the record is rejected.
    // The signer's key is revoked, and the revocation does not list this record as still valid
    PERMISSION_VOID,
    PERMISSION_OUT_OF_SCOPE, // the signer lacked permission when signing, or lost it and the record is not
                             // listed
    PERMISSION_UNKNOWN,      // the signer is not a known operator; the sender may have a newer log
    PERMISSION_BEHIND,       // signed under a newer authority log than the local one
};

struct permission_request {
    const struct hash *record; // record id, or NULL if the record is not signed yet
    const char *action;
    const char *other_action;     // second required action, or NULL
    const char *namespace_name;   // namespace to check, or NULL to skip the check
    const char *user;             // Unix user to check, or NULL to skip the check
    const struct labels *labels;  // labels of the node concerned, or a job's label selector; may be NULL
    const struct definition *job; // the job being defined, or NULL
    uint32_t priority;            // priority of the job being defined, otherwise 0
    bool needs_unrestricted;      // only a key without any restriction will do
    uint64_t stamp;               // the record's stamp, or 0 to skip the expiry check
    uint64_t incarnation;         // of a definition, secret or deletion, otherwise 0
    uint64_t authority_number;
};

// No name reaches a higher incarnation by being removed and added.
#define PERMISSION_COUNTED_INCARNATION_MAX UINT32_MAX

struct definition;
struct pause;
struct removal;
struct run_request;
struct secret;

// Returns the permissions needed to sign a definition; the result points into it. The job's own selector must
// include the signer's labels, so that the job stays on those nodes when another operator signs it again.
struct permission_request permission_for_definition(const struct definition *definition);
// Returns the permissions needed to name `fallback` in `current`, as that or as replaced, which can start
// that version as its own user. The result points into both.
struct permission_request permission_for_fallback(const struct definition *current,
                                                  const struct definition *fallback);
// Returns the permissions needed to sign a secret: `define` in its namespace. The result points into it.
struct permission_request permission_for_secret(const struct secret *secret);
// The same for a pause or resume, which needs `pause`, and for a deletion, which needs `define`.
struct permission_request permission_for_pause(const struct pause *pause);
struct permission_request permission_for_removal(const struct removal *removal);
// Returns the permissions needed to sign a run request. A request that overrides the command (`user` is not
// empty) can run anything, so it also needs permission to define jobs as that user.
struct permission_request permission_for_run_request(const char *namespace_name, const char *user,
                                                     uint64_t stamp, uint64_t authority_number);
// The same for a whole request. Naming content needs permission to define jobs, with which the signer could
// as well replace the job that produces it.
struct permission_request permission_for_request(const struct run_request *request);

enum permission permission_check(const struct authority_log *log, const struct node_id *signer,
                                 const struct permission_request *request);
// Returns true if the signer's grant at `authority_number` allowed the request, whatever has happened since.
bool permission_was_granted(const struct authority_log *log, const struct node_id *signer,
                            const struct permission_request *request);

// Returns the signer's latest scope, even if the key is revoked, or NULL if the signer is not an operator.
const struct scope *permission_find_scope(const struct authority_log *log, const struct node_id *signer);
// Returns true if the scope allows the request, apart from its priority.
bool permission_is_in_scope(const struct scope *scope, const struct permission_request *request);
// Returns an event or upstream job outside the namespaces of `scope` that starts the job, or NULL. Such a job
// may not run on workers: those records hold parameters, and whoever defines a worker's jobs may control its
// disk.
const char *permission_find_foreign_source(const struct scope *scope, const struct definition *job);
// Returns false if the job is transient, and the operator could not have defined and started it.
bool permission_may_repeat(const struct authority_log *log, const struct node_id *signer,
                           const struct definition *definition);

// Returns true if the key of the signer (an operator or a node) is revoked and the revocation does not list
// `record` as still valid.
bool permission_is_void(const struct authority_log *log, const struct node_id *signer,
                        const struct hash *record);
// Returns true if the signer is revoked, and `incarnation` was crafted (crdt/table_record.h) at that time.
// Such a record is void even if it is listed, because the list comes from an agent and the name would be lost
// for good.
bool permission_voids_incarnation(const struct authority_log *log, const struct node_id *signer,
                                  uint64_t incarnation);
// Returns PERMISSION_VOID or PERMISSION_REVOKED for a record that was within the scope of its revoked signer.
enum permission permission_of_revoked(const struct authority_log *log, const struct node_id *signer,
                                      const struct hash *record, uint64_t incarnation);
// Returns true if the signer's key has expired at `wall_ms`. Expiry is checked, for example, when a client
// submits a record and before the runner starts a job. Merging records from fleet members never checks it.
bool permission_has_expired(const struct authority_log *log, const struct node_id *signer, int64_t wall_ms);
// Returns true if the validity period of a key or token starts further after `wall_ms` than the period is
// long, and by more than the allowed clock skew. Such a period is invalid. Call only if the local clock is
// known to be correct.
bool permission_term_is_postdated(int64_t begin_ms, int64_t end_ms, int64_t wall_ms);
bool permission_is_postdated(const struct authority_log *log, const struct node_id *signer, int64_t wall_ms);
// Like permission_check(), but also checks that the signer's key has not expired at `wall_ms`.
enum permission permission_check_at(const struct authority_log *log, const struct node_id *signer,
                                    const struct permission_request *request, int64_t wall_ms);
// The permissions (scopes) that limit on which nodes an operator's jobs may run: those that the operator had
// when signing, and the current ones. A job runs on a node only if both allow it. The pointers are borrowed
// from the authority log.
struct permission_reach {
    // The operator's permissions when signing and now; NULL if the jobs may not run on any node
    const struct scope *then, *now;
};
struct permission_reach permission_reach_of(const struct authority_log *log, const struct node_id *signer,
                                            uint64_t authority_number);
bool permission_reaches(const struct permission_reach *reach, const struct labels *labels);

// Returns true for PERMISSION_GRANTED, _REVOKED, _EXPIRED, _NARROWED and _FOREIGN.
bool permission_is_accepted(enum permission permission);
// Returns a short reason for error messages, such as "signer revoked".
const char *permission_text(enum permission permission);

#endif
