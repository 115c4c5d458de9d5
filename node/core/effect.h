// effect.h - effects: the outputs of the core state machine.
//
// core_next_effect returns them in order, one at a time. Memory that an effect points to belongs to the core
// and is valid until the next call of core_next_effect or core_step. Performing an effect never calls back
// into the core; any result arrives as an event.
#ifndef NODE_CORE_EFFECT_H
#define NODE_CORE_EFFECT_H

#include "node/core/event.h"
#include "proto/peer/run_filter.h"
#include "proto/record/content_ref.h"

enum effect_kind {
    EFFECT_STORE,    // write to disk, in order; EVENT_STORED reports durability
    EFFECT_QUERY,    // read from disk; answered by EVENT_ROW, then EVENT_ROWS_DONE
    EFFECT_FRAME,    // send a frame to the runner
    EFFECT_REPLY,    // send a reply to a control client
    EFFECT_DATAGRAM, // send a datagram; ip_size 0 broadcasts to that port on all local networks
    EFFECT_STREAM_OPEN,
    EFFECT_STREAM_SEND,
    EFFECT_STREAM_CLOSE, // close after pending data is sent
    EFFECT_STREAM_PAUSE, // stop reading, so that the sender has to wait; bytes may still arrive
    EFFECT_STREAM_RESUME,
    EFFECT_NOTICE,  // write one line to the process log
    EFFECT_EXIT,    // stop the agent because the node has left the fleet
    EFFECT_RESTART, // restart this process once all writes are done, reloading from disk
};

// Setting this metadata key makes the store overwrite what its files still hold of deleted records. The store
// deletes the key when it is done.
#define EFFECT_ERASE_META "erase"

enum effect_write_kind {
    EFFECT_WRITE_RECORD,      // store a signed record about the fleet or a job (kinds 0x01-0x23) under its id
    EFFECT_WRITE_RECORD_DROP, // delete a record by id
    EFFECT_WRITE_LEDGER,      // store a signed record of the run history (kinds 0x40-0x44) under its id
    EFFECT_WRITE_SEGMENT,     // store a chunk of a run's output (record kind 0x45)
    EFFECT_WRITE_EVENT_LOG,
    EFFECT_WRITE_META, // set a metadata key; an empty value deletes it
    // Deletes a job's finished history older than before_ms or beyond keep_runs. Unless after_ms is 0, no
    // limit deletes the failed or triggered runs from then on, because waiting work depends on them.
    // The same holds for the runs in the records whose ids are in `value`.
    EFFECT_WRITE_RETAIN,
    // Cleans up after a clock that ran ahead: deletes the run history and scheduling progress dated after
    // after_ms, for one job or for all (""). Within the first two minutes after after_ms, it deletes only the
    // records of runs that were skipped because of the wrong clock.
    EFFECT_WRITE_UNDO,
    EFFECT_WRITE_PURGE, // delete all ledger records signed by `signer`
    // Notes that a peer will not send the history of `job` up to and including before_ms, unless this node
    // has that due time or has pruned it
    EFFECT_WRITE_OMITTED,
    EFFECT_WRITE_FORGET, // delete all history and output of `job`, finished or not
    // These three take a row of the backlog in `value` (ledger/backlog_row.h). Storing an outcome deletes its
    // row too.
    EFFECT_WRITE_BACKLOG, // store the row, unless its run has a result
    EFFECT_WRITE_BACKLOG_DROP,
    EFFECT_WRITE_BACKLOG_DROP_LANE,
    EFFECT_WRITE_TOMBSTONE,  // store the tombstone in `value` (ledger/join_tombstone.h)
    EFFECT_WRITE_DELIVERIES, // gives the span in `value` its new state (ledger/delivery_row.h)
    // Stores `value`, whose hash is `record`, as a part of `content` of `job`. With `is_file`, that needs a
    // reservation.
    EFFECT_WRITE_CHUNK,
    // The rest are about files (io/store/content_table.h). They take `content`, `job`, the Unix time in
    // `after_ms`, and in `signer` the key that has attached the content, or zero.
    //
    // Reserves `size_bytes` in the share of `account`, or for `guest`, if they fit. `value` has the hashes of
    // the content that is in use, of which the last `guests_use_size` bytes only by guests. Unless `record`
    // is zero, this takes over the unfinished upload of that hash.
    EFFECT_WRITE_CONTENT,
    EFFECT_WRITE_CONTENT_COMPLETE, // notes that all chunks are stored
    // Keeps the content, which may be zero, in place of the job's attachments other than `record`. Those are
    // cached, unless `after_ms` is 0.
    EFFECT_WRITE_CONTENT_PIN,
    // Adds `envelope` to the audit log (ledger/audit_entry.h), as having arrived at `stamp`, or if that is 0
    // when it was signed. With `is_foreign`, that time holds only until this node gets the record itself.
    EFFECT_WRITE_AUDIT,
    EFFECT_WRITE_AUDIT_EXPIRE, // deletes its entries that were obsolete by `before_ms`
    // Notes that a full disk has kept an entry of `signer` from the audit log
    EFFECT_WRITE_AUDIT_GAP,
};

// What happens to a write when the disk is full: EFFECT_WRITE_MAY is refused immediately, while
// EFFECT_WRITE_MUST uses the reserved space or waits.
enum effect_write_class { EFFECT_WRITE_MAY, EFFECT_WRITE_MUST };

struct effect_write {
    // Increasing sequence number, which EVENT_STORED reports once the write is on disk. A write with
    // `can_wait` set repeats the previous number, so that nothing waits for it.
    uint64_t ticket;
    enum effect_write_kind kind;
    enum effect_write_class class;
    struct hash record;
    // The timestamp of the job table record to store or delete, which is part of its database key; 0 for
    // other writes
    uint64_t stamp;
    uint8_t record_kind; // enum envelope_kind
    struct node_id signer;
    struct bytes envelope;
    bool is_foreign;     // true if the record comes from another node and so is subject to a storage quota
    bool is_restricted;  // the record's signer is a restricted key, which must not escape the audit log
    bool joins_previous; // the write is atomic with the previous one, if the disk has space for both
    bool can_wait;       // peers also have the record, so the write may be batched for seconds
    struct event_log_entry log_entry;
    struct hash content;
    uint64_t size_bytes;
    struct node_id account;
    uint32_t guest; // a user id, or 0
    uint32_t guests_use_size;
    bool is_upload; // a client supplies the content, instead of asking for it
    bool is_file;
    struct effect_extent { // set by the store, in place of `value`, once a chunk is in a file
        uint32_t pack, offset, size;
    } extent;
    const char *key; // used by META
    struct bytes value;
    const char *job; // job name, for RETAIN, UNDO, OMITTED and FORGET
    int64_t before_ms, after_ms;
    // For EFFECT_WRITE_UNDO: true if peers may still have the deleted history. One record can hold several
    // entries. If only some of them are deleted, the record is then treated as missing, so that it can be
    // fetched again.
    bool is_disputable;
    // For EFFECT_WRITE_RETAIN: claims from before this Unix time that are older than the history are deleted
    // even without an outcome
    int64_t claimed_before_ms;
    bool holds_all; // for EFFECT_WRITE_RETAIN: the hold from `after_ms` on also covers successful due times
    uint32_t keep_runs;
    int64_t wall_ms; // due times after this Unix time do not count towards `keep_runs`; 0 if all do
};

enum effect_query_kind {
    EFFECT_QUERY_RUNS,      // returns the run history of the newest `limit` due times that match the query
    EFFECT_QUERY_RUN,       // like EFFECT_QUERY_RUNS, but for the run whose id starts with run_prefix
    EFFECT_QUERY_DUE,       // the history of all due times of `job` in [since_ms, until_ms]; ignores `limit`
    EFFECT_QUERY_SEGMENTS,  // up to `limit` output segments of `run`, starting at index `from`
    EFFECT_QUERY_EVENT_LOG, // event-log entries of `job` and the node in [since_ms, until_ms], oldest first
    // Returns the history of the runs that were triggered by `cause`, such as a manual run request. Its first
    // 8 bytes suffice if the others are zero. With the whole cause and a `job`, other jobs are left out.
    EFFECT_QUERY_CAUSE,
    // Returns one row with the next `limit` names after `job` of jobs that have run history. If `since_ms` is
    // set, deleted history counts too, and a cursor does not.
    EFFECT_QUERY_JOBS,
    EFFECT_QUERY_IDS, // returns one row with the ids of the newest history records and output chunks of `job`
    // Returns one row with a hash of `job`'s record ids for each time window, for comparison with a peer
    // (struct message_windows)
    EFFECT_QUERY_DIGESTS,
    // Returns one row for each history record in `ids` that is stored, in the given order
    EFFECT_QUERY_RECORDS,
    EFFECT_QUERY_MISSING, // returns one row that lists the ids in `ids` for which no record is stored
    // Returns the newest success and the newest `limit` failures of `job` up to until_ms, of whole runs if
    // `target` is zero, otherwise of that node's tasks
    EFFECT_QUERY_LATEST,
    // Returns the claims of `job` that may lack an outcome, in the history that EFFECT_QUERY_IDS would list.
    // The results of their due times come before them, and the skip records after them.
    EFFECT_QUERY_OPEN,
    EFFECT_QUERY_SPACE, // returns one row of three u64: database size, size limit and free disk space
    // Returns the next `from` rows of the backlog that follow the one in `ids` in its lane, as lists. A last
    // list holds the number of further rows, as a u64.
    EFFECT_QUERY_BACKLOG,
    // Returns lists about the items that no pruning deletes, by job and by the signer of their run's request:
    // the estimated bytes that are caused, that are held, and that each awaited result keeps
    // (jobs/causes/pinned_share.h), each as u64, then that signer or a zero id, then the job's name
    EFFECT_QUERY_PINNED,
    // Like EFFECT_QUERY_CAUSE, and also returns the entries of EFFECT_WRITE_META whose key starts with `ids`,
    // and a list with struct tombstone_answer for `job` in the incarnation `from`, and the root time
    // `since_ms`
    EFFECT_QUERY_JOIN,
    // Returns about `limit` outcomes of whole runs of `job` that were written in [since_ms, until_ms], oldest
    // first. A seek row (ledger/history_seek.h) has the `since_ms` of the next page as `next_ms`, or 0.
    EFFECT_QUERY_ENDED,
    // Returns rows of the backlog as lists: the delivery `cause`, or if that is zero, about `limit` bytes of
    // those in the span `ids`
    EFFECT_QUERY_DELIVERIES,
    // Returns a list of one byte: the enum delivery_precedent for the delivery `cause`, which has the
    // hashes `ids` (`delivery`, then `signed_hash`) and the Unix time `until_ms`. It goes by the runs of
    // `target`, or with `failed` by the worst task.
    EFFECT_QUERY_DELIVERY_ID,
    // Returns one list: the packed chunk of `job` whose hash is `cause`, not verified. It is empty only if no
    // such chunk was stored.  The chunks that the key `target` has attached
    // to other jobs count too.
    EFFECT_QUERY_CHUNK,
    // Returns one list: the enum effect_content_state of the content `cause` of `job` as a byte, and for each
    // piece in `ids`, which is like a manifest, a byte that says whether it is stored.
    EFFECT_QUERY_CONTENT,
    // Returns a struct effect_files as a list. It has the collected files of `job` that are missing, or for
    // "" the complete files that any job needs, after the row `since_ms`.
    EFFECT_QUERY_FILES,
    // These return lists from the audit log (ledger/audit_entry.h).
    EFFECT_QUERY_AUDIT,         // a page of the entries about `job` before the key `ids`, newest first
    EFFECT_QUERY_AUDIT_ARRIVED, // the same by arrival, before (`until_ms`, `ids`), as time u64 | entry
    EFFECT_QUERY_AUDIT_TIMES, // the arrival of each entry of the authority log in `ids`, as u64; 0 if unknown
    EFFECT_QUERY_AUDIT_GAPS,  // each struct audit_gap
    EFFECT_QUERY_AUDIT_KEYS,  // the MESSAGE_AUDIT_WANT that follows the key `ids`
    EFFECT_QUERY_AUDIT_MISSING, // the answer to the MESSAGE_AUDIT_WANT in `ids`
};

enum effect_content_state {
    EFFECT_CONTENT_ABSENT,
    EFFECT_CONTENT_RESERVED,
    EFFECT_CONTENT_COMPLETE,
    EFFECT_CONTENT_DEFERRED, // absent, but space is being freed: reserve again
};

#define EFFECT_FILES_META                                                                                    \
    "files" // at startup, an entry with this key names each job that has files in the store

struct effect_files {
    bool is_complete[2];            // the contents whose hashes are in `ids`
    uint32_t run_count, task_count; // the whole runs and the tasks of `cause` that have an outcome
    int64_t dropped_ms; // Unix time at which any job last lost collected files for lack of space, or 0
    char dropped_job[NAME_JOB_SIZE];
    size_t count;
    struct effect_file {
        int64_t row;
        char job[NAME_JOB_SIZE];
        struct content_ref ref;
        struct node_id executor; // zero for an attachment
    } items[BOUND(8, 2)];
};

struct effect_query {
    uint64_t query; // nonzero query id chosen by the caller
    enum effect_query_kind kind;
    const char *job;                      // job name, or "" for all jobs
    char run_prefix[2 * RUN_ID_SIZE + 1]; // lower-case hex
    struct run_id run; // if set for EFFECT_QUERY_RUN, a task is returned without the other tasks of its run
    struct hash cause;
    struct node_id
        target; // if set for EFFECT_QUERY_DUE or EFFECT_QUERY_CAUSE, only this node's tasks of `job`
    // For RUNS and CAUSE: the sum of row_digest() over the rows that the requester has, or 0. If the
    // result has the same, it is replaced by HISTORY_SAME (ledger/history_seek.h), as with an ETag in HTTP.
    uint64_t known_digest;
    struct chain_filter chain; // takes the place of `cause` in EFFECT_QUERY_CAUSE; JOIN takes its tag
    struct run_filter filter;  // turns EFFECT_QUERY_RUNS into a seek, which needs until_ms
    struct bytes ids; // record ids of HASH_SIZE bytes each, for EFFECT_QUERY_RECORDS and EFFECT_QUERY_MISSING
    uint32_t from;
    uint64_t size_bytes; // if set for EFFECT_QUERY_CONTENT, a copy of another size counts as absent
    // Time range of the query, where 0 means unbounded. EFFECT_QUERY_IDS and EFFECT_QUERY_DIGESTS count their
    // time windows back from until_ms.
    int64_t since_ms, until_ms;
    // Maximum number of results: due times, output chunks, log entries or names, depending on the query.
    // EFFECT_QUERY_IDS counts history entries, and may exceed the limit so that the entries of the last due
    // time are complete.
    uint32_t limit;
    // Limits EFFECT_QUERY_IDS and EFFECT_QUERY_DIGESTS to this many of the newest due times; 0 for no limit
    uint32_t keep_runs;
    // If not 0, limits them further to the due times from `recent_ms` on, but at least the newest
    // `recent_runs`
    int64_t recent_ms;
    uint32_t recent_runs;
    uint8_t windows; // how many of the newest time windows EFFECT_QUERY_IDS covers (proto/peer/message.h)
    bool failed;     // return only finished due times that never succeeded
    // First return a list row that says where the history ends (ledger/history_end.h), if any was pruned
    bool wants_end;
    // For EFFECT_QUERY_CHUNK: of the job's files, only those whose hashes are in `ids`, and with the next two
    // what its runs have collected, or their lists
    bool is_for_worker, takes_collected, takes_lists;
    struct node_id worker; // if `is_for_worker`
    bool is_any_job;       // for EFFECT_QUERY_CHUNK
    bool omits_payloads;   // for EFFECT_QUERY_CHUNK
    bool
        skips_digests; // for EFFECT_QUERY_DIGESTS: find only the start of the history, and report it as empty
};

enum effect_level { EFFECT_ERROR = 3, EFFECT_WARNING = 4, EFFECT_INFO = 6 }; // syslog levels

struct effect {
    enum effect_kind kind;
    union {
        struct effect_write write;
        struct effect_query query;
        // Message for the runner; when it starts a run, the core fills in sent_boottime_ns
        struct frame frame;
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
