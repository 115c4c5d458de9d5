// effect.h - effects: the outputs of the core state machine.
//
// core_next_effect returns them in order, one at a time. Memory that an effect points to belongs to the core
// and is valid until the next call of core_next_effect or core_step. Performing an effect never calls back
// into the core; any result arrives as an event.
#ifndef NODE_CORE_EFFECT_H
#define NODE_CORE_EFFECT_H

#include "node/core/event.h"

enum effect_kind {
    EFFECT_STORE,    // write to disk, in order; EVENT_STORED reports durability
    EFFECT_QUERY,    // read from disk; answered by EVENT_ROW, then EVENT_ROWS_DONE
    EFFECT_FRAME,    // send a frame to the runner
    EFFECT_REPLY,    // send a reply to a control client
    EFFECT_DATAGRAM, // send a datagram; ip_size 0 broadcasts to that port on all local networks
    EFFECT_STREAM_OPEN,
    EFFECT_STREAM_SEND,
    EFFECT_STREAM_CLOSE, // close after pending data is sent
    EFFECT_NOTICE,       // write one line to the process log
    EFFECT_EXIT,         // stop the agent because the node has left the fleet
    EFFECT_RESTART,      // restart this process once all writes are done, reloading from disk
};

enum effect_write_kind {
    EFFECT_WRITE_RECORD,      // store a signed record about the fleet or a job (kinds 0x01-0x23) under its id
    EFFECT_WRITE_RECORD_DROP, // delete a record by id
    EFFECT_WRITE_LEDGER,      // store a signed record of the run history (kinds 0x40-0x44) under its id
    EFFECT_WRITE_SEGMENT,     // store an output segment (envelope kind 0x45)
    EFFECT_WRITE_EVENT_LOG,
    EFFECT_WRITE_META,   // set a metadata key; an empty value deletes it
    EFFECT_WRITE_RETAIN, // delete a job's finished history older than before_ms or beyond keep_runs
    // Undoes a clock jump: deletes the history and trigger positions dated after after_ms, for one job or for
    // all (""). In the first two minutes after after_ms, only the skip records caused by the wrong clock are
    // deleted.
    EFFECT_WRITE_UNDO,
    EFFECT_WRITE_PURGE, // delete all ledger records signed by `signer`
};

// On a full disk a MAY write is refused immediately; a MUST write uses the reserved space, or waits.
enum effect_write_class { EFFECT_WRITE_MAY, EFFECT_WRITE_MUST };

struct effect_write {
    // Increasing sequence number, which EVENT_STORED reports once the write is on disk. A write with
    // `can_wait` set repeats the previous number, so that nothing waits for it.
    uint64_t ticket;
    enum effect_write_kind kind;
    enum effect_write_class class;
    struct hash record;
    // When storing or deleting a job table record, its timestamp, which is part of its key; otherwise 0
    uint64_t stamp;
    uint8_t record_kind; // enum envelope_kind
    struct node_id signer;
    struct bytes envelope;
    bool is_foreign; // true if a history record comes from another node and so is subject to a storage quota
    bool joins_previous; // the write is atomic with the previous one
    bool can_wait;       // peers also have the record, so the write may be batched for seconds
    struct event_log_entry log_entry;
    const char *key; // used by META
    struct bytes value;
    const char *job; // job name, for EFFECT_WRITE_RETAIN and EFFECT_WRITE_UNDO
    int64_t before_ms, after_ms;
    // For EFFECT_WRITE_UNDO: true if peers may still have the deleted data. A record that is only partly
    // deleted then counts as missing until it is received again.
    bool is_disputable;
    uint32_t keep_runs;
};

enum effect_query_kind {
    EFFECT_QUERY_RUNS,      // claims, results and skip records of the newest `limit` matching due times
    EFFECT_QUERY_RUN,       // like EFFECT_QUERY_RUNS, but for the run whose id starts with run_prefix
    EFFECT_QUERY_DUE,       // like EFFECT_QUERY_RUNS, but for the due times of `job` in [since_ms, until_ms]
    EFFECT_QUERY_SEGMENTS,  // up to `limit` output segments of `run`, starting at index `from`
    EFFECT_QUERY_EVENT_LOG, // event-log entries of `job` and the node in [since_ms, until_ms], oldest first
    EFFECT_QUERY_CAUSE,     // claims, results and skip records of occurrences with this `cause`
    EFFECT_QUERY_JOBS,      // one row with the next `limit` job names in the ledger after `job`
    EFFECT_QUERY_IDS,       // one row with the ids of the newest ledger records and output segments of `job`
    // One row with hashes of the ids of `job`'s records, per time window (struct message_windows)
    EFFECT_QUERY_DIGESTS,
    EFFECT_QUERY_RECORDS, // one row for each stored ledger record in `ids`, in the given order
    EFFECT_QUERY_MISSING, // one row with those of `ids` that are not stored
    // The newest success and `limit` failures of `job` up to until_ms, for any node or `target`
    EFFECT_QUERY_LATEST,
    EFFECT_QUERY_SPACE, // one row of three u64: database size, size limit and free disk space
};

struct effect_query {
    uint64_t query; // nonzero query id chosen by the caller
    enum effect_query_kind kind;
    const char *job;                      // job name, or "" for all jobs
    char run_prefix[2 * RUN_ID_SIZE + 1]; // lower-case hex
    struct run_id run;
    struct hash cause;
    struct node_id target;
    struct bytes ids; // record ids of HASH_SIZE bytes each, for EFFECT_QUERY_RECORDS and EFFECT_QUERY_MISSING
    uint32_t from;
    // Time range of the query, where 0 means unbounded. EFFECT_QUERY_IDS and EFFECT_QUERY_DIGESTS count their
    // time windows back from until_ms.
    int64_t since_ms, until_ms;
    // Maximum number of results: due times, output segments, log entries or names. EFFECT_QUERY_IDS counts
    // history items, and may exceed the limit to return all items of the last due time.
    uint32_t limit;
    // Limits a query for ids or digests to this many of the newest due times; 0 for no limit
    uint32_t keep_runs;
    uint8_t windows; // how many of the newest time windows EFFECT_QUERY_IDS covers (proto/peer/message.h)
    bool failed;     // return only finished due times that never succeeded
};

enum effect_level { EFFECT_ERROR = 3, EFFECT_WARNING = 4, EFFECT_INFO = 6 }; // syslog levels

struct effect {
    enum effect_kind kind;
    union {
        struct effect_write write;
        struct effect_query query;
        struct frame frame; // message for the runner; in a START frame, the core fills in sent_boottime_ns
        struct {
            uint64_t client;
            struct bytes message; // an encoded control_reply, without its length
            bool last;            // true for the final reply to a request
        } reply;
        struct {
            struct address to;
            struct bytes data;
        } datagram;
        struct {
            uint64_t stream; // connection id: an odd number if outgoing, an even number if incoming
            struct address to;
            struct bytes data;
        } stream;
        struct {
            enum effect_level level;
            const char *text;
        } notice;
    } is;
};

#endif
