// features.h - the optional features that a version of katydid supports.
//
// Decoders skip unknown fields, so a later version lists a feature in a definition's `needs` if ignoring it
// would run the job incorrectly. Each node announces its features in its alive record, and a node that lacks
// one is not eligible to own or run the job. KATYDID_TESTING builds also support `test-feature`.
#ifndef PROTO_RECORD_FEATURES_H
#define PROTO_RECORD_FEATURES_H

#include <stdint.h>

struct definition;

#define FEATURES_BINARY_STDIN   "binary-stdin" // since 1.0.1: definition.binary_input
#define FEATURES_LIVE_RUNS      "live-runs"    // since 1.1: MESSAGE_LIVE_RUN
#define FEATURES_HELD_PORT      "held-port"    // since 1.1: the port is open while the runner lives
#define FEATURES_FAIR_SHARES    "fair-shares"  // since 1.1: each webhook has its own share of the event set
#define FEATURES_BACKLOG        "backlog"      // since 1.1: the runner has no default rate for dependent jobs
#define FEATURES_OUTPUT_WINDOW  "output-window"  // since 1.1: the store applies ledger_segment.cut
#define FEATURES_VIEWS          "views"          // since 1.1: a peer can be the home of attached workers
#define FEATURES_TASK_CHANGES   "task-changes"   // since 1.1: struct task_change
#define FEATURES_SECRET_PAGES   "secret-pages"   // since 1.1: struct secret_page
#define FEATURES_LARGE_ROLLOUTS "large-rollouts" // since 1.1: run_request.done_nodes, definition.selectors
#define FEATURES_DELIVERIES                                                                                  \
    "deliveries" // since 1.1: MESSAGE_INBOX, payloads, and the new settings of webhooks

#define FEATURES_KILL_SETTINGS "kill-settings" // since 1.1.1: definition.kill_mode and kill_signal

#define FEATURES_AUDIT  "audit"  // since 1.1: MESSAGE_AUDIT
#define FEATURES_ENSURE "ensure" // since 1.1: definition_trigger.ensures
#define FEATURES_FILES  "files"  // since 1.1: struct definition_files, MESSAGE_CHUNK_MAP

#define FEATURES_SEALED_FILES  "sealed-files" // since 1.1.1: definition_files.seal_key
#define FEATURES_STARTS        "starts" // since 1.1.1: MESSAGE_DISPATCH_STARTED, and attempts that do not count
#define FEATURES_CHUNK_TALLIES "chunk-tallies" // since 1.2: control_tally.chunks
#define FEATURES_TOPICS        "topics"        // since 1.2: message_query.subscribes

#define FEATURES_ROLLOUTS    "rollouts"    // since 1.2: MESSAGE_ROLLOUT, checks, stages and `finally`
#define FEATURES_TREES       "trees"       // since 1.2: holes and any links in archives, uploads in one pass
#define FEATURES_CHAINS      "chains"      // since 1.2: struct ledger_pass, steps that were not reached
#define FEATURES_TRIGGER_IDS "trigger-ids" // since 1.2: definition.trigger_ids
#define FEATURES_ROUNDS      "rounds"      // since 1.2: struct ledger_round
#define FEATURES_PARAMETERS  "parameters"  // since 1.2: parameters.h
#define FEATURES_PROBES      FEATURES_ROLLOUTS // MESSAGE_DISPATCH_PROBE; the same release needs no further tag
#define FEATURES_EACH        "each"            // since 1.2: struct definition_each

enum {
    FEATURES_COUNT_MAX = 32,
    FEATURES_DRAINED_TAG = 12, // announces that the node is drained
};

struct features {
    // A 32-bit hash of each name, followed by zeroes. Names would not fit into a datagram.
    uint32_t tags[FEATURES_COUNT_MAX];
};

struct features features_of_build(void);
bool features_has(const struct features *features, const char *name);
// Returns true if a feature of version 1.2.0 is missing.
bool features_predate_1_2(const struct features *features);
// Returns the first feature that the definition needs and `features` lacks, or NULL. The result points into
// the definition.
const char *features_find_missing(const struct features *features, const struct definition *definition);

// An agent without root announces its one user like two features, which nodes of any version pass on. Their
// tags are even, unlike those of quarantined jobs (node/core/jobs/job/jobs.h).
uint32_t features_user_tag(const char *user);
void features_limit_user(struct features *features, const char *user); // call on features_of_build()
uint32_t features_missing_user_tag(uint32_t user_tag); // announces that the machine lacks this account
bool features_allow_user(const struct features *features, uint32_t user_tag);
bool features_has_tag(const struct features *features, uint32_t tag);
// Adds or removes a tag. Returns false if nothing has changed, as when the list is full.
bool features_set_tag(struct features *features, uint32_t tag, bool is_set);
uint32_t features_problem_tag(unsigned kind); // see node/core/jobs/content/data_problems.h

// The binary of `katydid upgrade` that a node takes. It is announced as one more even tag.
enum features_platform {
    FEATURES_OTHER_PLATFORM,
    FEATURES_PACKAGED, // none, because a package manager has installed the program
    FEATURES_AMD64,
    FEATURES_ARM64,
    FEATURES_ARMHF,
    FEATURES_RISCV64,
    FEATURES_PLATFORM_COUNT,
};

void features_add_platform(struct features *features, enum features_platform platform);
enum features_platform features_get_platform(const struct features *features);

#endif
