// event.h - events: the inputs of the core state machine.
//
// Together with effect.h this defines the architecture: the core consumes events and produces effects. It is
// driven either by the real I/O layer (node/io/daemon.c) or by the simulator (tests/sim). Every event carries
// the current time, so the core reads no clock. Pointers and views are valid only during the call of
// core_step.
#ifndef NODE_CORE_EVENT_H
#define NODE_CORE_EVENT_H

#include "proto/local/control_protocol.h"
#include "proto/local/runner_frame.h"
#include "proto/record/features.h"
#include "proto/record/ledger_records.h"
#include "proto/record/member_records.h"

enum event_kind {
    EVENT_BOOT,           // the first event; gives the node its identity
    EVENT_ROW,            // a stored row, from the initial load (query 0) or an EFFECT_QUERY
    EVENT_ROWS_DONE,      // the query has no more rows; for query 0, loading is complete
    EVENT_DEADLINE,       // the time requested by core_deadline has come; may be spurious
    EVENT_STORED,         // all disk writes up to the given sequence number (ticket) are complete
    EVENT_STORAGE,        // the state of the disk changed
    EVENT_STORE_SPACE,    // the size limit of the store changed, or history was deleted to keep it
    EVENT_FRAME,          // a frame from the runner
    EVENT_OUTPUT,         // output from a run
    EVENT_CLOCK,          // periodic report of the kernel's clock synchronization status
    EVENT_CONTROL,        // a request on the control socket
    EVENT_CONTROL_CLOSED, // a control client disconnected
    // A local client has read all replies sent to it so far, so a long listing can continue
    EVENT_CONTROL_DRAINED,
    EVENT_WEBHOOK,       // a report from the webhook listener
    EVENT_DATAGRAM,      // an encrypted datagram from another node
    EVENT_ADDRESSES,     // this node's own addresses have changed
    EVENT_SEEDS,         // `addresses` are what the names of --seed resolve to now
    EVENT_LISTENERS,     // an address that this node should listen on has become unusable, or usable
    EVENT_UNSENT,        // a datagram to this address could not be sent
    EVENT_STREAM_OPENED, // a connection was accepted, or EFFECT_STREAM_OPEN succeeded
    EVENT_STREAM_BYTES,
    EVENT_STREAM_DRAINED, // the send buffer is empty after at least LIMIT_STREAM_BURST_SIZE bytes were sent
    EVENT_STREAM_CLOSED,
    EVENT_STOPPING, // the last event; pending data must be written now
};

// Kinds of stored rows. `envelope` holds the complete signed record.
enum event_row_kind {
    EVENT_ROW_RECORD, // a signed record about the fleet or a job (kinds 0x01-0x23)
    EVENT_ROW_CLAIM,
    EVENT_ROW_RESULT,
    EVENT_ROW_SKIP,
    EVENT_ROW_CURSOR,
    EVENT_ROW_SEGMENT,
    EVENT_ROW_LOG_ENTRY,
    EVENT_ROW_META,
    EVENT_ROW_LIST, // names or ids, see EFFECT_QUERY_JOBS and EFFECT_QUERY_IDS
};

struct event_log_entry {
    char job[NAME_JOB_SIZE]; // job name, or "" if the entry concerns the node
    struct hash occurrence;  // id of the job firing that the log entry is about, or zero if there is none
    uint64_t stamp;
    struct node_id node;
    const char *what; // a packed reason
};

struct event_row {
    enum event_row_kind kind;
    struct bytes envelope; // the complete signed record; not set for log entries, metadata and lists
    struct hash record;    // id of the envelope
    uint32_t index;        // position of this entry within the signed record, which may hold several
    bool is_shared;        // the record does hold several
    struct node_id signer;
    union {
        struct ledger_claim claim;
        struct ledger_result result;
        struct ledger_skip skip;
        struct ledger_cursor cursor;
        struct ledger_segment segment;
        struct event_log_entry log_entry;
        struct {
            const char *key;
            struct bytes value;
        } meta;
        // NUL-terminated job names, or record ids of HASH_SIZE bytes each. Ids are in a fixed order. The
        // record that assigns a run to a node comes after the record of that run's outcome. A record of how
        // far a trigger has been processed (a cursor) comes after the records of all due times that it
        // covers.
        struct bytes list;
    } is;
};

enum event_storage { EVENT_STORAGE_OK, EVENT_STORAGE_FULL, EVENT_STORAGE_FAILED };

enum { EVENT_FULL_KEY_COUNT_MAX = 8 }; // their entries alone would be twice the size limit

struct event_flood { // the latest record that was not stored because of its signer's quota
    int64_t wall_ms; // or 0; it advances in steps of a minute
    struct node_id signer;
    char job[NAME_JOB_SIZE];
};

struct event_store_space {
    uint64_t size_max_bytes; // size limit of the database
    uint64_t needed_bytes;   // free space at which a full disk counts as usable again
    uint64_t dropped_count;  // history items and output segments ever deleted for lack of space
    uint64_t stuck_bytes;    // the size of the history if pruning has left over 7/8 of the limit, or 0
    int64_t dropped_ms;      // wall time at which that last happened, or 0
    int64_t repaired_ms;     // wall time of the last repair of damage, or 0
    int64_t lost_ms;         // and of the last repair or undone upgrade that may have lost history
    bool may_lack_jobs;      // that repair may also have lost jobs or changes to them
    char lost_jobs[160];     // the names that are known, as text for people
    bool is_unprotected;     // checksums or the mirror are missing for lack of space
    bool has_audit_gaps;     // the audit log has dropped entries for lack of space
    struct event_flood flood;
    struct event_full_key { // has used up its share of the audit log
        struct node_id key;
        bool is_of_events;                 // those have a share of their own
        uint8_t urgency_min;               // the lowest enum audit_urgency that still has space
    } full_keys[EVENT_FULL_KEY_COUNT_MAX]; // followed by zeros
};

// The most history that this node keeps of any job, whatever the job asks for. 0 means no limit.
struct event_retention {
    uint64_t keep_ms;
    uint32_t keep_runs;
};

struct event_clock {
    bool is_synchronised; // the clock is synchronized to a time source
    uint32_t error_ms;    // the kernel's estimate of the maximum error, if synchronized
};

struct event_output {
    struct run_id run;
    uint8_t stream;    // 1 stdout, 2 stderr
    uint64_t position; // offset of the first byte within this output stream
    struct bytes data;
    bool end; // the run's stdout and stderr are both closed, and no more output follows
};

struct event_boot {
    struct public_key node_key;
    struct secret_key node_secret;
    uint8_t datagram_secret[32]; // X25519
    struct fleet_id fleet;
    uint8_t seed[32];                // system entropy that seeds all randomness in the core
    uint8_t instance[16];            // random id of this process
    uint64_t generation;             // boot counter, already incremented and stored
    const struct address *addresses; // addresses at which peers reach this node
    size_t address_count;
    enum member_confined confined;
    const char *confined_text; // sandboxing features that the kernel lacks, or ""
    const char *version;
    enum features_platform platform;
    const char *only_user;       // the agent's user if it cannot run commands as others, otherwise NULL
    int64_t built_ms;            // wall time at which this program was built, or 0 if unknown
    const struct address *seeds; // last known addresses of peers
    size_t seed_count;
    struct resources capacity;
    // The order in which this node starts queued runs, as text for discipline_parse(), or NULL for the fleet
    // default
    const char *discipline;
    enum profile profile;
    struct event_retention retention;
    size_t stream_count_max; // sockets for connections with other nodes, or 0 for LIMIT_STREAM_COUNT_MIN
};

enum event_stream_end {
    EVENT_END_BROKEN,  // by a timeout, a reset or any other error
    EVENT_END_REFUSED, // the SYN was answered with a TCP reset
    EVENT_END_HUNG_UP, // the other end closed its socket (FIN)
};

struct event {
    enum event_kind kind;
    uint64_t now_ms;      // monotonic time
    int64_t wall_ms;      // Unix time; may jump
    uint64_t boottime_ns; // monotonic time, including time spent suspended
    uint64_t gap_ms;      // how long the event loop overslept because it was stopped or suspended
    uint64_t busy_us;     // how long the previous event took, with its effects
    union {
        struct event_boot boot;
        struct {
            uint64_t query;
            struct event_row row;
        } row;
        struct {
            uint64_t query;
            bool failed;
            bool more; // the result was truncated by the limit
        } rows_done;
        struct {
            uint64_t ticket;
            // True if this optional write (EFFECT_WRITE_MAY) was dropped because the disk is full
            bool refused;
        } stored;
        enum event_storage storage;
        struct event_store_space store_space;
        struct event_clock clock;
        struct frame frame;
        struct event_output output;
        struct {
            uint64_t client;
            struct control_request request;
            uint32_t
                dropped_guest; // for EVENT_CONTROL_CLOSED: the user id, if it had too many unread replies
        } control;
        const struct webhook_report *webhook; // see causes/webhooks.h
        struct {
            struct address from;
            struct bytes data;
        } datagram;
        struct {
            const struct address *items;
            size_t count;
        } addresses;
        const char *listeners; // packed reason with a clause for each unusable address, or ""
        struct address unsent;
        struct {
            uint64_t stream;
            struct address peer;
            bool accepted;             // true for an incoming connection
            enum event_stream_end end; // for EVENT_STREAM_CLOSED
            struct bytes data;
        } stream;
    } is;
};

#endif
