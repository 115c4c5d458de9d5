// webhooks.h - the webhooks for which this node is a gateway: which requests become events, and what was
// refused.
//
// The listener (node/io/http/webhook_thread.h) copies the endpoints and sends reports. An accepted request
// becomes an event that this node signs. It goes to the job's inbox (deliveries/inbox.h) or, while the job
// has nodes of 1.0, to the event set.
//
// Refusals are added up and written to the event log at doubling intervals, so that a flood cannot fill the
// log. Those of requests with the right token also make the job unhealthy for an hour.
#ifndef NODE_CORE_JOBS_CAUSES_WEBHOOKS_H
#define NODE_CORE_JOBS_CAUSES_WEBHOOKS_H

#include "crdt/fair_share.h"
#include "node/core/fleet/state/timer_queue.h"
#include "proto/reason/reason.h"
#include "proto/record/change_records.h"

struct frame;
struct job;
struct trigger_sources;

enum webhook_outcome {
    WEBHOOK_ACCEPTED,
    WEBHOOK_DUPLICATE,
    WEBHOOK_WRONG_TOKEN,
    WEBHOOK_WRONG_METHOD,
    WEBHOOK_PAUSED,
    WEBHOOK_FILTERED,
    // The following outcomes make the job unhealthy.
    WEBHOOK_BODY_TOO_LARGE,
    WEBHOOK_DATA_TOO_LARGE,
    WEBHOOK_WRONG_SIGNATURE,
    WEBHOOK_STALE_SIGNATURE,
    WEBHOOK_NO_SECRET,
    WEBHOOK_NOT_JSON,
    WEBHOOK_AMBIGUOUS_ID,
    WEBHOOK_JOB_DENIED,
    WEBHOOK_OLD_NODES,
    WEBHOOK_TOO_MANY_EVENTS,
    WEBHOOK_BUSY,
    WEBHOOK_DISK_FULL,
    WEBHOOK_UNAVAILABLE,
    WEBHOOK_TOO_COMPLEX,
    WEBHOOK_KEY_BUSY,
    WEBHOOK_BAD_PARAMETER,
    WEBHOOK_UNSIGNED_PARAMETER,
    WEBHOOK_PARAMETERS_UNSUPPORTED,
    WEBHOOK_OUTCOME_COUNT,
};

enum { WEBHOOK_PORT_COUNT_MAX = 4 * SHARE_PORT_COUNT }; // the pools of restricted and unrestricted keys
enum { WEBHOOK_EXIT_BASE = 16 }; // the reply to a refused delivery has this exit status plus the outcome

struct webhook_response {
    unsigned status; // of HTTP
    const char *code, *text;
};
extern const struct webhook_response webhook_responses[WEBHOOK_OUTCOME_COUNT];

enum { WEBHOOK_SECRET_SIZE_MAX = 512 };

struct webhook_secret {
    size_t size; // 0 if the runner has not given it
    uint8_t data[WEBHOOK_SECRET_SIZE_MAX];
};

struct webhook_endpoint {    // a copy of struct definition_webhook without pointers
    char job[NAME_JOB_SIZE]; // must be the first member
    struct hash definition, token;
    struct share_owner owner; // the key of the job
    uint16_t port;            // 0 if this node is named as a gateway but may not be one
    bool is_loopback, drops_body, allows_get, needs_signature;
    char fields[LIMIT_TEXT_SIZE_MAX + 1], id[LIMIT_TEXT_SIZE_MAX + 1], filters[LIMIT_TEXT_SIZE_MAX + 1];
    char parameters[LIMIT_PARAMETER_COUNT_MAX * NAME_SIZE + 1]; // the job's, each name followed by a comma
    struct webhook_secret secret;
};

struct webhook_report {
    enum { WEBHOOK_DELIVERY, WEBHOOK_REFUSALS, WEBHOOK_LISTENER } kind;
    char job[NAME_JOB_SIZE];
    // WEBHOOK_DELIVERY: a request with the right token
    uint64_t client;
    struct hash token, id;   // hashes of the token and of the delivery id; `id` is zero if there is none
    struct hash signed_hash; // of the bytes that the signature covers; zero without a secret
    struct buffer data;      // at most LIMIT_PAYLOAD_SIZE_MAX
    struct buffer values;    // "NAME=VALUE" and a zero byte for each parameter; not validated
    // WEBHOOK_REFUSALS: requests that the listener has answered itself
    enum webhook_outcome outcome;
    uint64_t count;
    // WEBHOOK_LISTENER: the state of the port for one version of the job
    struct hash definition;
    char error[NAME_SIZE]; // "" if the port is open
};

struct webhook {
    struct webhook_endpoint endpoint; // must be the first member
    uint64_t version;                 // of the job
    struct reason state;       // REASON_WEBHOOK_LISTENING or the obstacle; empty until the listener reports
    int64_t state_ms;          // wall time of the last change of `state`
    struct hash secret_page;   // id of the record that holds the secret for this node, or zero
    uint64_t trust_generation; // see note_secret()
    bool is_secret_stale;      // the runner has yet to be asked about that record
    struct reason secret_problem; // why the runner has not given it; or empty
    struct webhook_refusals {
        uint64_t unlogged_count, log_ms,
            interval_ms;           // log_ms is the earliest monotonic time for the next entry
        uint64_t count;            // since first_ms
        int64_t first_ms, last_ms; // wall times of a series without an hour's gap
    } refusals[WEBHOOK_OUTCOME_COUNT];
};

struct webhooks {
    struct webhook *items; // owned; sorted by job
    size_t count, capacity;
    uint64_t generation;         // incremented when the endpoints may have changed
    uint64_t trust_generation;   // of the directory, secrets and authority log when `items` was built
    struct timeout log_timer;    // runs while refusals wait to be logged
    size_t awaited_count;        // requests for secrets that the runner has yet to answer
    struct timeout secret_timer; // runs between two rounds of such requests
    bool has_stale_secrets;
    bool is_ready; // the listener may use the endpoints: no such round is open, and the node has started
    bool is_stale;
    bool is_used;           // some job has a webhook, on any node
    struct webhook_policy { // from the runner's heartbeats
        bool is_known;
        bool denies[2]; // by `is_loopback`
    } policy;
};

void webhooks_deinit(struct webhooks *webhooks);
// Call before and after the job's definition changes, and when its signer expires or is renewed.
void webhooks_on_job(struct webhooks *webhooks, const struct job *job);
// Applies the local policy. While that is invalid, denied ports stay closed.
void webhooks_on_heartbeat(struct webhooks *webhooks, const struct frame *frame);
// Rebuilds the endpoints if a job or a permission has changed. Call after every event.
void webhooks_refresh(struct trigger_sources *sources);

// Decides on a delivery. For WEBHOOK_ACCEPTED, the caller stamps and signs `ret_event`, which borrows the
// report's data.
enum webhook_outcome webhooks_admit(const struct trigger_sources *sources,
                                    const struct webhook_report *report, struct event_record *ret_event);
// Checks the values of an admitted request, and appends them to `out` as a signed parameter set if it has
// any.
enum webhook_outcome webhooks_sign_parameters(const struct trigger_sources *sources,
                                              const struct webhook_report *report, struct buffer *out);
// Records that `count` requests were refused. Does nothing if this node is no gateway of the job.
void webhooks_count(struct trigger_sources *sources, const char *job, enum webhook_outcome outcome,
                    uint64_t count);
void webhooks_on_listener(struct trigger_sources *sources, const struct webhook_report *report);
void webhooks_on_secret(struct trigger_sources *sources, const struct frame *frame);
// Returns the wall time since which the job's webhook has had the problem `ret_problem` on this node, or 0 if
// it has none.
int64_t webhooks_find_problem(const struct trigger_sources *sources, const char *job,
                              struct reason *ret_problem);
// Finds a gateway of the job that has left, was expelled or became a worker, and so cannot report that
// itself.
bool webhooks_find_missing_gateway(const struct trigger_sources *sources, const struct job *job,
                                   struct reason *ret_problem);

#endif
