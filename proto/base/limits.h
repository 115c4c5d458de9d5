// limits.h - all limits on input from peers and users, in one place.
//
// Limits are checked before memory is allocated. Sizes in bytes end in _SIZE_MAX, counts in _COUNT_MAX, and
// durations contain _MS.
#ifndef PROTO_BASE_LIMITS_H
#define PROTO_BASE_LIMITS_H

enum {
    // Names of jobs, namespaces, nodes, labels and events match [A-Za-z0-9][A-Za-z0-9._-]{0,62}.
    LIMIT_NAME_SIZE_MAX = 63,
    LIMIT_LABEL_VALUE_SIZE_MAX = 63,
    LIMIT_TEXT_SIZE_MAX = 1024, // maximum size of a reason, note or address

    // Largest difference between two nodes' rules for one time zone that is still matched up by local time
    LIMIT_ZONE_SHIFT_MS_MAX = 3 * 3600 * 1000,

    // Signed records.
    LIMIT_RECORD_SIZE_MAX = 64 * 1024, // a complete envelope
    LIMIT_DEFINITION_SIZE_MAX = 32 * 1024,
    LIMIT_AUTHORITY_SIZE_MAX = 8 * 1024,
    LIMIT_NODE_RECORD_SIZE_MAX = 46 * 1024,   // holds LIMIT_KEPT_COUNT_MAX id prefixes and all labels
    LIMIT_SECRET_RECORD_SIZE_MAX = 48 * 1024, // holds the largest value, selection and list of recipients
    LIMIT_EVENT_SIZE_MAX = 5 * 1024,
    LIMIT_PAUSE_SIZE_MAX = 4 * 1024,
    LIMIT_DELETE_SIZE_MAX = 512,
    LIMIT_RUN_REQUEST_SIZE_MAX = 40 * 1024, // holds all targets, overrides and the context of a retry
    LIMIT_AUTHORITY_COUNT_MAX = 4096,
    // A full authority log still accepts revocations, up to this many entries in all
    LIMIT_AUTHORITY_REVOKE_COUNT_MAX = 4 * LIMIT_AUTHORITY_COUNT_MAX,
    LIMIT_AUTHORITY_TERM_SPAN = 100000,    // entry numbers from one checkpoint to the next
    LIMIT_AUTHORITY_VOID_COUNT_MAX = 64,   // void entries of one term that are accepted as evidence
    LIMIT_AUTHORITY_VOIDED_COUNT_MAX = 32, // void entries that one checkpoint can name
    LIMIT_KEEP_COUNT_MAX = 400, // maximum records of a revoked key that one revocation can keep valid
    // Largest record sent in gossip; larger ones are announced, then fetched over a stream
    LIMIT_RUMOR_RECORD_SIZE_MAX = 900,
    LIMIT_ARENA_BASE_SIZE = 64 * 1024, // extra memory that decoding may use, besides 8 bytes per input byte

    // Lists inside records.
    LIMIT_ROOT_COUNT_MAX = 8,
    LIMIT_SCOPE_COUNT_MAX = 64,
    // Maximum number of nodes that may stay in the fleet when the node that admitted them is expelled
    LIMIT_KEPT_COUNT_MAX = 2500,
    LIMIT_LABEL_COUNT_MAX = 32,
    LIMIT_ADDRESS_COUNT_MAX = 16,
    LIMIT_TRIGGER_COUNT_MAX = 16,
    LIMIT_INSTANT_COUNT_MAX = 64,
    LIMIT_UPSTREAM_COUNT_MAX = 16, // maximum number of jobs that one job can depend on
    LIMIT_BLACKOUT_COUNT_MAX = 16,
    LIMIT_NOT_NODE_COUNT_MAX = 32,
    LIMIT_ARGUMENT_COUNT_MAX = 256,
    LIMIT_ENVIRONMENT_COUNT_MAX = 128,
    LIMIT_JOB_SECRET_COUNT_MAX = 16, // secrets that one job uses
    LIMIT_NEED_COUNT_MAX = 16,
    LIMIT_SETTLED_COUNT_MAX = 16,
    LIMIT_SELECTION_COUNT_MAX = 8, // earlier node selections that a job lists
    LIMIT_REPLACED_COUNT_MAX = 8,  // earlier versions of a job whose runs may still finish
    LIMIT_LIFTED_PAUSE_COUNT_MAX = 64,
    LIMIT_OPEN_PAUSE_COUNT_MAX = 16,
    LIMIT_TARGET_COUNT_MAX = 256,
    LIMIT_SELECTOR_COUNT_MAX = 1024,
    LIMIT_SELECTOR_SIZE_MAX = 128,
    LIMIT_VOTER_COUNT_MAX = 7,
    LIMIT_CRON_SIZE_MAX = 1024,    // maximum size of a cron expression; most are under 100 bytes
    LIMIT_TIME_TEXT_SIZE_MAX = 64, // maximum size of a duration or time typed by a user
    LIMIT_LEDGER_ITEM_COUNT_MAX = 64,
    LIMIT_CLAIM_COUNT_MAX = 60, // due times in one claim
    LIMIT_COMPARED_JOB_COUNT_MAX = 64,
    LIMIT_EVENT_DATA_SIZE_MAX = 4096,
    LIMIT_PAYLOAD_SIZE_MAX = 1024 * 1024,          // the data of a delivery
    LIMIT_CAUSE_RECORD_SIZE_MAX = 28 * 1024,       // an event or run request within a result
    LIMIT_VALUES_SIZE_MAX = 4096,                  // what one run writes to $KATYDID_OUTPUT
    LIMIT_ITEM_VALUES_SIZE_MAX = 1024,             // the same for the task of an item
    LIMIT_LISTS_SIZE_MAX = LIMIT_PAYLOAD_SIZE_MAX, // all of $KATYDID_OUTPUT, including lists
    LIMIT_ITEM_SIZE_MAX = 4096,
    LIMIT_ITEM_COUNT_MAX = 10000, // tasks of one run of a job with `each`
    LIMIT_INPUT_COUNT_MAX = 32,
    LIMIT_PARAMETER_COUNT_MAX = 32,
    LIMIT_PARAMETER_SET_SIZE_MAX = 9 * 1024,  // a complete envelope
    LIMIT_EVENT_COUNT_MAX = 8192,             // unexpired events of one class of signers
    LIMIT_WATCHED_FILE_COUNT_MAX = 100000,    // matching files in a watched directory
    LIMIT_CHANGED_PATH_COUNT_MAX = 1000,      // file paths in KATYDID_FILE
    LIMIT_CHANGED_PATHS_SIZE_MAX = 64 * 1024, // total size of the file paths in KATYDID_FILE

    // Wire.
    LIMIT_DATAGRAM_SIZE_MAX = 1200,
    LIMIT_STREAM_FRAME_SIZE_MAX = 64 * 1024,
    LIMIT_CONTROL_FRAME_SIZE_MAX = 256 * 1024,
    LIMIT_RUNNER_FRAME_SIZE_MAX = 80 * 1024,
    LIMIT_CONTROL_CLIENT_COUNT_MAX = 64,
    // Connections with other nodes. Between these bounds, the number follows the descriptor limit.
    LIMIT_STREAM_COUNT_MIN = 512,
    LIMIT_STREAM_COUNT_MAX = 128 * 1024,
    LIMIT_DIALED_STREAM_COUNT = 48, // of those, this many are reserved for outgoing ones
    // Once this many bytes are queued on a stream, further replies wait until the peer has read them
    LIMIT_STREAM_BURST_SIZE = 256 * 1024,
    LIMIT_WEBHOOK_PORT_MIN = 1024, // lower ports are reserved for root
    LIMIT_HANDSHAKE_MS = 5000,

    // Files.
    LIMIT_JOB_FILE_SIZE_MAX = 1024 * 1024,
    LIMIT_JOB_FILE_DEPTH_MAX = 32,
    LIMIT_ZONE_FILE_SIZE_MAX = 64 * 1024,

    // Running.
    LIMIT_OUTPUT_HEAD_SIZE = 64 * 1024,
    LIMIT_OUTPUT_SIZE_DEFAULT = 1024 * 1024,
    LIMIT_LOG_SEGMENT_SIZE_MAX = 16 * 1024,
    LIMIT_RUNNING_COUNT_MAX = 1024,
    // Maximum number of active runs plus ended runs whose results are not yet on disk
    LIMIT_OPEN_COUNT_MAX = 8 * LIMIT_RUNNING_COUNT_MAX,
    LIMIT_PARALLEL_COUNT_MAX = 64, // maximum concurrent runs of one job on one node
    LIMIT_GROUP_COUNT_MAX = 10000, // largest concurrency limit of a group
    LIMIT_PERMIT_COUNT_MAX = 256,  // maximum permits of a concurrency group that one node holds or requests
    LIMIT_RATE_MAX = 4000, // the starts that are counted at once for a `rate`, and the highest one of 1.0
    LIMIT_ATTEMPT_MAX = 64,
    // Maximum retries of one due time. Three attempts are reserved: the first one, and two reruns of a lost
    // run.
    LIMIT_RETRY_COUNT_MAX = LIMIT_ATTEMPT_MAX - 3,

    // The fleet.
    LIMIT_MEMBER_COUNT_MAX = 16384,
    // Largest weight of a node when job owners are chosen; 100 is typical, and a node with 0 owns no jobs
    LIMIT_WEIGHT_MAX = 10000,
    LIMIT_JOB_COUNT_MAX = 200000,
};

#define LIMIT_PERIOD_MS_MIN      1000LL                          // shortest `every` interval
#define LIMIT_PERIOD_MS_MAX      (10LL * 366 * 24 * 3600 * 1000) // longest interval, time limit or window
#define LIMIT_JITTER_MS_MAX      (24LL * 3600 * 1000)
#define LIMIT_WALL_MS_MAX        4102444800000LL * 4       // latest valid time, in the year 2490
#define LIMIT_RUN_REQUEST_MS_MAX (7LL * 24 * 3600 * 1000)  // longest validity of a run request
#define LIMIT_ROLLOUT_MS_MAX     (30LL * 24 * 3600 * 1000) // longest wait of a rollout for an offline node
#define LIMIT_EVENT_MS_MAX       (30LL * 24 * 3600 * 1000) // longest lifetime of an event
// How long after an edit the replaced version may start runs whose cause no operator has signed
#define LIMIT_REPLACED_UNSIGNED_MS (24 * 3600 * 1000LL)
#define LIMIT_STAMP_AHEAD_MS       60000LL // how far the timestamp of a new record may be ahead of our clock
// A clock that goes back by less stays trusted, so a run may lie this far ahead of its own record
#define LIMIT_CLOCK_BACK_MS (1800 * 1000)

#endif
