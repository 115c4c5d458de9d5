// definition.h - the job definition, a record signed by an operator (kind 0x20).
//
// Decoding follows the conventions of proto/record/authority_records.h. Durations and instants are in
// milliseconds. A zero duration or count selects the default (DEFINITION_..._DEFAULT below), so a record
// holds only what its author specified. The encoder omits empty text, so NULL and "" are equivalent.
#ifndef PROTO_RECORD_DEFINITION_H
#define PROTO_RECORD_DEFINITION_H

#include "proto/record/authority_records.h"
#include "proto/record/conditions_format.h"
#include "proto/record/content_ref.h"
#include "proto/record/definition_options.h"
#include "proto/record/resources.h"
#include "proto/record/spread_settings.h"
#include "proto/record/task_list.h"
#include "proto/record/trigger_id.h"

enum definition_trigger_kind {
    DEFINITION_NONE, // only from trigger_by_number()
    DEFINITION_CRON,
    DEFINITION_EVERY,
    DEFINITION_AT,
    DEFINITION_EVENT,
    DEFINITION_AFTER,
    DEFINITION_BOOT,
    DEFINITION_MEMBER,
    DEFINITION_FILE,
    DEFINITION_ALERT,
    DEFINITION_STREAM,
    DEFINITION_ENSURE, // once per version on each node; the job's only trigger
};
enum definition_from { DEFINITION_FROM_OPERATORS, DEFINITION_FROM_NODES, DEFINITION_FROM_ANY };
enum definition_outcome { DEFINITION_OUTCOME_OK, DEFINITION_OUTCOME_NOT_OK, DEFINITION_OUTCOME_ANY };
// Bits of definition_trigger.changes.
enum definition_file_change {
    DEFINITION_FILE_CREATE = 1,
    DEFINITION_FILE_CHANGE = 2,
    DEFINITION_FILE_REMOVE = 4,
    DEFINITION_FILE_MOVE = 8,
    DEFINITION_FILE_WRITE = 16, // a change, without waiting for the writer to close the file
    DEFINITION_FILE_ALL = 31,
    DEFINITION_FILE_DEFAULT = DEFINITION_FILE_CREATE | DEFINITION_FILE_CHANGE | DEFINITION_FILE_MOVE,
};
enum definition_member_change {
    DEFINITION_MEMBER_JOIN = 1,
    DEFINITION_MEMBER_LEAVE = 2,
    DEFINITION_MEMBER_DEAD = 4,
    DEFINITION_MEMBER_ALL = 7,
};
enum definition_subject { DEFINITION_OF_JOBS = 1, DEFINITION_OF_MACHINES = 2, DEFINITION_OF_ALL = 3 };
enum definition_catch_up { DEFINITION_CATCH_UP_LAST, DEFINITION_CATCH_UP_NONE, DEFINITION_CATCH_UP_ALL };
enum definition_guarantee { DEFINITION_AT_LEAST_ONCE, DEFINITION_AT_MOST_ONCE };

// Sizes of the name tables below, which are indexed by enum value or bit number.
enum {
    DEFINITION_FROM_COUNT = 3,
    DEFINITION_OUTCOME_COUNT = 3,
    DEFINITION_FILE_CHANGE_COUNT = 5,
    DEFINITION_MEMBER_CHANGE_COUNT = 3,
    DEFINITION_SUBJECT_COUNT = 2,
};
extern const char *const definition_from_names[DEFINITION_FROM_COUNT];
extern const char *const definition_outcomes[DEFINITION_OUTCOME_COUNT];
extern const char *const definition_file_changes[DEFINITION_FILE_CHANGE_COUNT];
extern const char *const definition_member_changes[DEFINITION_MEMBER_CHANGE_COUNT];
extern const char *const definition_subjects[DEFINITION_SUBJECT_COUNT];
// Returns the name of a single file change bit.
const char *definition_file_change_text(enum definition_file_change change);

#define DEFINITION_CHANNELS "notify" // namespace of the alert channel jobs that `katydid notify` creates

#define DEFINITION_TIME_LIMIT_MS_DEFAULT (24LL * 3600 * 1000)
// Value that stands for `time_limit: none`; it is ten years
#define DEFINITION_TIME_LIMIT_MS_NONE  LIMIT_PERIOD_MS_MAX
#define DEFINITION_EXPECT_MS_NONE      LIMIT_PERIOD_MS_MAX // stands for `expect_within: none`
#define DEFINITION_GRACE_MS_DEFAULT    10000LL
#define DEFINITION_CHECK_MS_DEFAULT    30000LL
#define DEFINITION_FINALLY_MS_DEFAULT  60000LL
#define DEFINITION_KEEP_MS_DEFAULT     (30LL * 24 * 3600 * 1000)
#define DEFINITION_KEEP_RUNS_DEFAULT   10000 // a week of a job that runs every minute
#define DEFINITION_CATCH_UP_MS_DEFAULT (3600LL * 1000)
// Catch-up window of `catch_up: all` without a duration: as far back as history is kept by default
#define DEFINITION_CATCH_UP_ALL_MS_DEFAULT DEFINITION_KEEP_MS_DEFAULT
#define DEFINITION_CATCH_UP_COUNT_MAX      256 // number of missed due times that `catch_up: all` runs
#define DEFINITION_RATE_DEFAULT            60
#define DEFINITION_RATE_NONE               UINT32_MAX // stands for `rate: none`
#define DEFINITION_PRIORITY_DEFAULT        50
// Maximum time that a due run may be configured to wait. It is below one day, because the runner refuses to
// start a run that has waited a day.
#define DEFINITION_WAIT_LIMIT_MS_MAX (23LL * 3600 * 1000)

struct definition_trigger { // a new member needs a row in trigger_options.c
    enum definition_trigger_kind kind;
    const char *expression; // the expression of a cron trigger; NULL for other triggers
    uint64_t period_ms;     // every: the interval
    int64_t anchor_ms;
    // For `every` triggers: measure the interval from the end of the previous run instead of from anchor_ms
    bool from_end;
    bool restarts;              // with `from_end`: the job is a service, and this is its only trigger
    const char *command;        // for stream triggers: the shell command whose lines start runs
    const int64_t *instants_ms; // for `at` triggers: the times at which to run, strictly ascending
    size_t instant_count;
    uint64_t expires_ms;
    // For event triggers, "namespace/pattern"; for file triggers, a file name pattern, or NULL to watch
    // `path` itself
    const char *name;
    // For event triggers: who may emit the event; an emitting node must also match `where` and `node`
    enum definition_from from;
    struct labels where; // for event and membership triggers: react only to nodes with these labels
    // For event and membership triggers: react only to the node with this name, or "" for any
    char node[NAME_SIZE];
    // For event and file triggers: fire only after this long without further events (debouncing)
    uint64_t quiet_ms;
    uint64_t throttle_ms; // for event, stream and file triggers: minimum interval between runs
    const char *path;     // for file triggers: absolute path to watch
    // For file, membership and alert triggers: bit set of the kinds of change to react to; never empty
    uint32_t changes;
    // For `after` and alert triggers: the jobs to react to, as distinct "namespace/name" patterns
    const char *const *jobs;
    size_t job_count;
    // For `after` triggers: fire once all upstream jobs have ended, instead of when each one ends. Their runs
    // are paired by root, unless `expression`, `period_ms` or `instants_ms` gives a window
    // (node/calendar/join_window.h). `name` is then the job whose hash chooses each H in `expression`, or
    // NULL.
    bool all;
    enum definition_outcome outcome; // for `after` triggers: the outcome that the upstream job must have
    // For boot triggers, the delay after boot; for alert triggers, how long a problem must last before
    // alerting
    uint64_t delay_ms;
};

struct definition_pair {
    const char *key;
    const char *value;
};

struct definition_input { // passes a value of an upstream job (step_values.h) to the command
    const char *variable;
    const char *job; // "namespace/name"
    const char *key;
    bool is_raw; // accept a value that fails values_is_plain()
};

// Gives a run one shard for each item of an upstream job's list (step_values.h). The job's `fanout.count`
// then says only how many of them are open at a time.
struct definition_each {
    const char *job; // "namespace/name", or NULL if the job has no `each`
    const char *key;
    bool is_raw;        // as for an input
    uint32_t count_max; // a longer list fails the run; 0 for LIMIT_ITEM_COUNT_MAX
};

struct definition_secret { // passes a secret to the command
    const char *variable;
    const char *name; // of a secret in the job's namespace
    bool is_file;     // the variable holds the path of a file with the value, instead of the value
};

struct definition_blackout {
    // Cron expression, in the job's time zone, for when the blackout starts; NULL if it starts at from_ms
    const char *expression;
    int64_t from_ms;
    uint64_t length_ms;
};

struct definition_webhook { // lets HTTP requests fire definition_webhook_trigger(); zeroed if there is none
    struct hash token;      // definition_hash_token() of the secret part of the URL
    const char *gateways;   // comma-separated names of the nodes that accept requests
    // Comma-separated NAME@MS, or NULL: the deliveries that the node has signed before that Unix time stay
    // valid
    const char *former_gateways;
    uint32_t port;
    bool is_loopback;   // the gateways listen on 127.0.0.1 only
    const char *fields; // comma-separated parts of a request that become the data, or NULL for the whole body
    bool drops_body;    // the event has no data
    bool allows_get;    // a GET counts as a POST of its query
    bool reads_query; // a part in `fields`, `id` or `filters` is query:NAME, which 1.1 would look for in the
                      // body
    char secret[NAME_SIZE]; // name of the secret with which requests must be signed, or ""
    const char
        *id; // comma-separated parts of a request that form its delivery id, or NULL for the usual ones
    const char *filters; // lines of PART=GLOB or PART!=GLOB that a request must match, or NULL
};

struct definition_group { // a concurrency limit shared by jobs of one namespace
                          // (node/core/jobs/groups/concurrency_groups.h)
    char name[NAME_SIZE]; // "" if the job is in no group; the other fields are then unset
    uint32_t limit;       // concurrent runs, 1 to LIMIT_GROUP_COUNT_MAX
    // Key of a node label, such as "rack": the limit then applies separately to each set of nodes with the
    // same value. If "", the limit applies to the whole fleet.
    char per[NAME_SIZE];
};

#define DEFINITION_SPAN_MEMBER(member)               uint64_t member;
#define DEFINITION_SIZE_MEMBER(member)               uint64_t member;
#define DEFINITION_COUNT_MEMBER(member)              uint32_t member;
#define DEFINITION_LEVEL_MEMBER(member)              uint32_t member;
#define DEFINITION_MILLI_MEMBER(member)              uint32_t member;
#define DEFINITION_LIST_MEMBER(member)               const char *member;
#define DEFINITION_NAME_MEMBER(member)               char member[NAME_SIZE];
#define DEFINITION_USER_MEMBER(member)               char member[NAME_SIZE];
#define DEFINITION_TEXT_MEMBER(member)               const char *member;
#define DEFINITION_PATH_MEMBER(member)               const char *member;
#define DEFINITION_WORD_MEMBER(member)               enum definition_##member member;
#define DEFINITION_MEMBER(number, kind, member, max) DEFINITION_##kind##_MEMBER(member)

struct definition_replaced { // an earlier version of a job
    struct hash id;
    int64_t until_ms; // wall time of the edit that replaced it
};

struct definition_selection { // an earlier choice of a job's nodes; the members are those of a definition
    uint64_t since;           // its `nodes_since`
    struct labels where;
    char node[NAME_SIZE];
    const char *const *not_nodes;
    size_t not_node_count;
    enum definition_workers workers;
};

enum { DEFINITION_PATH_COUNT_MAX = 64 };

struct definition_files {        // a job with any of these needs FEATURES_FILES, which the encoder lists
    struct content_ref attached; // an archive, which is unpacked in $KATYDID_FILES
    const char *const *sources;  // the paths that it was made of, for people and job files
    size_t source_count;
    const char *const *excludes; // gitignore(5) patterns for the sources, and for what a sealed job collects
    size_t exclude_count;
    bool keeps_ignored; // the sources are read with what git ignores
    bool needs_trees;   // the archive or a pattern needs FEATURES_TREES
    const char
        *changes; // NULL, or the signer's note of the files that this edit changes; part of the version
    const char *const *collect; // glob patterns of the files to keep after each run
    size_t collect_count;
    bool takes_upstream;        // the files collected by the upstream runs are unpacked too
    struct public_key seal_key; // unless zero, attached and collected files are encrypted (sealed_files.h)
};

struct definition {
    char namespace_name[NAME_SIZE];
    char name[NAME_SIZE];
    uint64_t incarnation; // distinguishes the job from earlier, deleted jobs of the same name; always odd
    uint64_t version;
    uint64_t stamp;
    struct hash edited_from;    // record id of the previous version, or zero for the first
    const struct hash *settles; // record ids of conflicting versions that this one deliberately overrides
    size_t settle_count;
    // The earlier versions under which runs that were already due may finish, newest first
    const struct definition_replaced *replaced;
    size_t replaced_count;
    // Of a `spread: all` job: the selections before `nodes_since`, newest first (node_selection.h)
    const struct definition_selection *selections;
    size_t selection_count;
    uint64_t nodes_since;      // timestamp of the last edit that changed which nodes are selected, or 0
    uint64_t schedule_version; // version of the schedule: 1 for a new job, increased by each schedule change
    uint64_t since;            // timestamp from which this version of the schedule applies
    uint64_t retry_since;      // attempts that ended before this timestamp are not retried
    // Of a service or a job with `ensure`: timestamp of the last edit that has to be rolled out; otherwise 0
    uint64_t release;
    struct hash
        fallback; // record id of the last good version, which runs until then and after a failure; or zero
    const char *source; // the folder or --source of the `apply` that may prune the job, or NULL
    uint64_t authority_number;
    const char *const *needs;
    size_t need_count;

    const struct definition_trigger *triggers;
    size_t trigger_count;
    const struct trigger_id *trigger_ids; // read them through trigger_id.h
    size_t trigger_id_count;
    uint64_t
        relaxed_since; // stamp of the last edit that eased a kept trigger's blackouts, dates or pacing, or 0
    uint32_t webhook_position; // of the webhook's trigger if edits have put another event trigger first, or 0
    // time zone, such as "UTC", "Europe/Berlin", "local" or "TZ=JST-9"; never empty, and never a path that
    // leaves the zone directory
    const char *zone;
    enum definition_catch_up catch_up;
    uint64_t catch_up_within_ms;
    // Maximum delay of a run that catches up on a missed due time. The actual delay comes from a hash of the
    // job and node, so that such runs do not all start together.
    uint64_t catch_up_spread_ms;
    int64_t not_before_ms; // earliest due time, or 0 for no limit
    int64_t not_after_ms;  // latest due time, or 0 for no limit
    uint64_t due_count;    // maximum number of due times per calendar trigger, or 0 for no limit
    const struct definition_blackout *blackouts;
    size_t blackout_count;
    struct definition_webhook webhook;

    const char *script; // text with a valid #! line (shebang.h), or NULL
    // The script's arguments. Without a script, exactly one of `argv` and `shell` is set.
    const char *const *argv;
    size_t argument_count;
    const char *shell; // shell command, or NULL if `argv` is used
    // Environment variables. Keys are distinct, contain no '=' and do not start with KATYDID_.
    const struct definition_pair *environment;
    size_t environment_count;
    // See parameters.h. Their names are distinct from each other and from all other variables.
    const struct parameter *parameters;
    size_t parameter_count;
    const struct parameter_drop *drops; // those that earlier versions declared, newest first
    size_t drop_count;
    // An entry in `environment` with the name of an input is the default for a missing value
    const struct definition_input *inputs;
    size_t input_count;
    // The variables of secrets are distinct from each other and from those of `environment` and `inputs`
    const struct definition_secret *secrets;
    size_t secret_count;
    const char *standard_input; // text for stdin, or NULL for /dev/null
    bool event_input; // pass the triggering event's data on stdin; cannot be combined with standard_input
    // Data for stdin that is not text, instead of the two above. Only a transient job can have it, since job
    // files cannot express it. `needs` then lists FEATURES_BINARY_STDIN.
    struct bytes binary_input;
    struct definition_files files;
    bool is_serial_chain; // the job counts as busy until the chain run that it has begun has ended
    // The command is the step of `katydid upgrade`. Its attachment is no archive, and is neither staged nor
    // prefetched.
    bool is_upgrade;

    struct conditions when;
    struct labels where;
    const char *const *not_nodes; // names of excluded nodes
    size_t not_node_count;
    // Further conditions of an `exec` on more nodes than its run request can name (authority_records.h).
    // `needs` then lists FEATURES_LARGE_ROLLOUTS.
    const char *const *selectors;
    size_t selector_count;
    struct resources demand;
    struct definition_group group;
    enum definition_spread spread;
    struct spread fanout; // how a run is split into tasks; if set, `spread` is DEFINITION_SPREAD_ONE
    // The pace at which a release reaches the nodes of a service or of a job with `ensure`; zero or
    // SPREAD_ROLLING
    struct spread stages;
    bool rolls_back;        // with `ensure`: after a failure, the fallback runs again
    struct task_list batch; // set if fanout.kind is SPREAD_TASKS
    struct definition_each each;
    enum definition_guarantee guarantee;
    uint32_t retry_times; // <= LIMIT_RETRY_COUNT_MAX
    uint64_t retry_delay_ms;
    uint32_t retry_growth_milli;
    // Linear backoff: wait k * retry_delay_ms after attempt k; cannot be combined with retry_growth_milli
    bool retry_is_linear;
    uint64_t retry_jitter_ms; // maximum jitter added to each retry delay
    uint64_t keep_ms;
    uint32_t keep_runs;

    // Declares a member for each job option that has a single value (definition_options.h). A value of 0,
    // NULL or "" selects the default.
    DEFINITION_OPTIONS(DEFINITION_MEMBER)
};

enum {
    DEFINITION_MALFORMED = 1,
};

extern const struct ProtobufCMessageDescriptor *const definition_descriptor; // for hidden_fields.h

int definition_decode(struct bytes body, struct arena *arena, struct definition *ret) WARN_UNUSED;
void definition_encode(const struct definition *definition, struct buffer *out);
uint32_t definition_priority(const struct definition *definition); // 0 to 100, with the default applied

// Returns a feature that the definition lists in `needs` and that this version of katydid lacks, or NULL.
// See features.h.
const char *definition_find_unmet_need(const struct definition *definition);
// Returns true if the job has a setting that came with FEATURES_DELIVERIES. The encoder lists that feature in
// `needs` exactly then.
bool definition_needs_deliveries(const struct definition *definition);
bool definition_has_files(const struct definition *definition);   // the same for FEATURES_FILES
bool definition_seals_files(const struct definition *definition); // and for FEATURES_SEALED_FILES
bool definition_needs_parameters(const struct definition *definition);
bool definition_needs_trees(const struct definition *definition);
#define DEFINITION_UPGRADE_CHECK "UPGRADE_CHECK" // the variable that holds the check of an upgrade
// Returns true if a node gets all attached files before the command starts. Otherwise the command downloads
// the part that it needs, as an upgrade does with this node's binary.
bool definition_stages_files(const struct definition *definition);
bool definition_has_each(const struct definition *definition);           // and for FEATURES_EACH
uint32_t definition_item_count_max(const struct definition *definition); // of a job with `each`
// And for FEATURES_KILL_SETTINGS. `control-group` does not need it, because that is what 1.1.0 does.
bool definition_needs_kill_settings(const struct definition *definition);
// Returns true if the job has `restart: always` (node/core/jobs/job/services.h).
bool definition_is_service(const struct definition *definition);
// Returns true if the job has `ensure` (node/core/jobs/causes/ensured_versions.h).
bool definition_is_ensured(const struct definition *definition);
bool definition_has_releases(
    const struct definition *definition); // a service or `ensure`; its edits are rolled out
bool definition_needs_rollouts(const struct definition *definition);     // see FEATURES_ROLLOUTS
bool definition_needs_rollouts_tag(const struct definition *definition); // also for `finally`
// Returns true if `fallback` can start for the runs of `current`: both are services or have `ensure`, with
// one trigger.
bool definition_may_fall_back(const struct definition *current, const struct definition *fallback);
const char *definition_check_line(const struct definition *definition); // NULL if its runs are not checked
// Returns the time within which the job's `check` must succeed, with the default applied.
int64_t definition_check_limit_ms(const struct definition *definition);
uint64_t definition_finally_limit_ms(const struct definition *definition); // 0 without a final command
enum { DEFINITION_TRIAL_MS = 10 * 1000 }; // for which a new version of a service must work on a node
// Returns the job's stream trigger, of which it has at most one, or NULL.
const struct definition_trigger *definition_find_stream(const struct definition *definition);
// Returns the time limit of one attempt, with the default applied.
int64_t definition_time_limit_ms(const struct definition *definition);
// Returns the maximum number of concurrent runs of the job on one node.
uint32_t definition_parallel_count(const struct definition *definition);
// Returns the catch-up window: how late a due time may still run, or 0 if the job never catches up.
// `period_ms` is the interval of the schedule, or INT64_MAX for a trigger that has none.
int64_t definition_catch_up_ms(const struct definition *definition, int64_t period_ms);
// Returns for how long after its end an upstream run can start the job: the catch-up window if the job sets
// one, and otherwise as long as history is kept by default.
int64_t definition_upstream_window_ms(const struct definition *definition);
// Returns how many runs an event, stream, membership or dependency trigger may start in an hour, or
// DEFINITION_RATE_NONE. For a dependency on any of several jobs, the number applies to each of them. By
// default, only causes that any node can invent are limited: member changes and the events of nodes.
uint32_t definition_rate(const struct definition *definition, const struct definition_trigger *trigger);
// Returns the rate of a trigger that needs a limit although its job sets none.
uint32_t definition_default_rate(const struct definition_trigger *trigger);
// Returns into how many equal parts both the hour and the job's `rate` are divided, so that nobody has to
// remember more than LIMIT_RATE_MAX starts of the job.
uint32_t definition_rate_parts(const struct definition *definition);

// Returns the trigger that the job's webhook fires, or NULL if the job has no webhook or no event trigger.
// That is the first event trigger, and then the same one for as long as edits keep it.
const struct definition_trigger *definition_webhook_trigger(const struct definition *definition);
struct hash definition_hash_token(const char *token); // the form in which a webhook's token is stored

// Returns true if one of the job's `environment`, `inputs` or `secrets` sets this variable.
bool definition_sets_variable(const struct definition *definition, const char *variable);

// Returns true if the job's `node` and `not_nodes` settings allow the node with this name.
bool definition_allows_name(const struct definition *definition, const char *node);
// Returns true if the job may run on workers. An alert channel never may, whatever its `workers` setting.
bool definition_allows_workers(const struct definition *definition);
// Returns true if the job may run on a node with this name, these labels and this role. Placement, the runner
// and the rule on who may sign a job's records all decide by this function.
bool definition_selects(const struct definition *definition, const char *name, const struct labels *labels,
                        bool is_worker);
// Returns true if any peer may own the job, even one that it does not select. Such a job may run on workers,
// which own only the jobs that are pinned to them and their own tasks of `spread: all`.
bool definition_lets_any_peer_own(const struct definition *definition);
// Returns true if the job restricts, widens or prefers nodes by name, label or role.
bool definition_chooses_nodes(const struct definition *definition);

// Prefix that marks a time zone as a POSIX TZ rule, which needs no zone file. The prefix is required because
// a user who writes `UTC+2` means two hours ahead of UTC, whereas as a POSIX rule it means two hours behind.
#define DEFINITION_ZONE_RULE "TZ="
const char *definition_zone_rule(const char *zone); // returns the rule within `zone`, or NULL for a zone name

// Returns the channel name of an alert channel job ("phone" for "notify/phone"), or NULL for any other job.
const char *definition_channel_name(const char *job);

struct definition_due { // what is known about the time at which a run became due
    int64_t at_ms;      // wall time; 0 if the cause has no time that a runner could check
    bool is_signed;     // an operator's signature proves the time
};

// Returns true if a run may start under the earlier version `id`, although `current` has replaced that
// version. The run must have been due by the edit. Unless an operator's signature proves that, the edit must
// also be at most LIMIT_REPLACED_UNSIGNED_MS old. An edit dated far after `wall_ms` was signed with a wrong
// clock and allows nothing. A release allows only its fallback, at any time.
bool definition_lets_finish(const struct definition *current, const struct hash *id,
                            struct definition_due due, int64_t wall_ms);
// Fills `out` with the versions that an edit of `before`, whose record id is `id`, replaces at `until_ms`.
// Returns their number.
size_t definition_list_replaced(const struct definition *before, const struct hash *id, int64_t until_ms,
                                struct definition_replaced out[LIMIT_REPLACED_COUNT_MAX]);

// Copies the version metadata (incarnation, versions, stamps, edit history) from `of`, leaving the job's
// settings unchanged.
void definition_set_version(struct definition *definition, const struct definition *of);
// Returns a hash of the job's settings, without the version metadata. `katydid apply` skips a job whose hash
// is unchanged.
struct hash definition_content(const struct definition *definition);
// Returns a hash of the settings that determine due times: triggers, gateways, zone, modifiers and spread.
// When this hash changes, the job's schedule_version increases. Jitter is excluded, because it delays starts
// without changing due times.
struct hash definition_schedule(const struct definition *definition);
// Returns a hash of the settings that determine what a run is given: triggers without due times, inputs,
// upstream files and the pinned node. Run requests hold it, so its value must not change between releases.
struct hash definition_interface(const struct definition *definition);
struct hash definition_pin(const struct definition *definition); // the same for the pinned node alone

#endif
