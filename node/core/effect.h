// effect.h - all that a node can do to the world.
//
// core_next_effect hands them out in order, one at a time; what an effect points to belongs to the
// core and is valid until the next call of core_next_effect or core_step. Performing never calls
// back into the core: what comes of it arrives as an event.
#ifndef NODE_CORE_EFFECT_H
#define NODE_CORE_EFFECT_H

#include "node/core/event.h"

enum effect_kind {
    EFFECT_STORE,    // write; EVENT_STORED tells when it is durable. Writes are performed in order
    EFFECT_QUERY,    // read; EVENT_ROW... EVENT_ROWS_DONE
    EFFECT_FRAME,    // say something to the runner
    EFFECT_REPLY,    // answer a control client
    EFFECT_DATAGRAM, // to one address; ip_size 0: to all machines on the links of this one, at that port
    EFFECT_STREAM_OPEN,
    EFFECT_STREAM_SEND,
    EFFECT_STREAM_CLOSE, // after what was sent has gone out
    EFFECT_NOTICE,       // one line for the log of the machine
    EFFECT_EXIT,         // stop this node: it has left
    EFFECT_AGAIN,        // end this process once all is written; its successor reads what is left
};

enum effect_write_kind {
    EFFECT_WRITE_RECORD,      // envelope (kinds 01-23), by its id
    EFFECT_WRITE_RECORD_DROP, // by id
    EFFECT_WRITE_LEDGER,      // envelope (kinds 40-44), by its id
    EFFECT_WRITE_SEGMENT,     // envelope (kind 45)
    EFFECT_WRITE_STORY,
    EFFECT_WRITE_META,   // empty value: forget the key
    EFFECT_WRITE_RETAIN, // drop ended history of a job: older than before_ms or beyond keep_runs
    // Of a job ("": all), due times and cursors later than after_ms never were. Of the next two minutes only
    // the verdicts go that a false clock wrote.
    EFFECT_WRITE_UNDO,
    EFFECT_WRITE_PURGE, // drop all that `signer` wrote into the ledger
};

// When the disk is full a MAY write is refused at once; a MUST write takes the ballast's room, or waits.
enum effect_write_class { EFFECT_WRITE_MAY, EFFECT_WRITE_MUST };

struct effect_write {
    uint64_t ticket; // rising; one that can wait has that of the write before it, so nobody waits for it
    enum effect_write_kind kind;
    enum effect_write_class class;
    struct hash record;
    uint64_t stamp; // RECORD, RECORD_DROP: of a record of the table, which is found by both; 0: by its id
    uint8_t record_kind; // enum envelope_kind
    struct node_id signer;
    struct bytes envelope;
    bool is_foreign; // LEDGER: another node says it, and may say too much
    bool is_sequel;  // of the write before it: the disk keeps both or neither
    bool can_wait;   // peers have it too: it may be gathered with others for seconds
    struct event_story story;
    const char *key; // META
    struct bytes value;
    const char *job; // RETAIN, UNDO
    int64_t before_ms, after_ms;
    bool is_disputable; // UNDO: others may keep it, so a record that loses a part is missing until it comes
                        // again
    uint32_t keep_runs;
};

enum effect_query_kind {
    EFFECT_QUERY_RUNS,     // claims, results and verdicts of the newest `limit` due times that match
    EFFECT_QUERY_RUN,      // the same, of the run whose id begins with run_prefix
    EFFECT_QUERY_DUE,      // the same, of the due times of `job` in [since_ms, until_ms]
    EFFECT_QUERY_SEGMENTS, // of `run`, from index `from` on, at most `limit`
    EFFECT_QUERY_STORY,    // of `job` (and of no job) in [since_ms, until_ms], oldest first
    EFFECT_QUERY_CAUSE,    // claims, results and verdicts whose occurrence names `cause`
    EFFECT_QUERY_JOBS,     // the next `limit` names after `job` that the ledger speaks of, in one row
    EFFECT_QUERY_IDS,      // of the newest ledger records about `job`, log segments too, in one row
    EFFECT_QUERY_DIGESTS,  // of the same, a struct message_windows in one row
    EFFECT_QUERY_RECORDS,  // those of the ledger records `ids` that are here, as they are named: one row each
    EFFECT_QUERY_MISSING,  // the ids of those that are not, in one row
    EFFECT_QUERY_ENDS,     // of `job` for any node or `target`, up to until_ms: the newest that was ok, and
                           // `limit` that went wrong
    EFFECT_QUERY_SPACE, // one row of three u64: the size of the database, its bound, what is free on its disk
};

struct effect_query {
    uint64_t query; // > 0, the caller's number
    enum effect_query_kind kind;
    const char *job;                      // "" any
    char run_prefix[2 * RUN_ID_SIZE + 1]; // lower-case hex
    struct run_id run;
    struct hash cause;
    struct node_id target;
    struct bytes ids; // RECORDS, MISSING: of HASH_SIZE bytes each
    uint32_t from;
    int64_t since_ms, until_ms; // 0: no bound; until_ms of IDS, DIGESTS: windows are counted back from it
    uint32_t limit;     // due times, segments, lines or names; IDS: items, and the whole of the last due time
    uint32_t keep_runs; // IDS, DIGESTS: the newest due times; 0: no such bound
    uint8_t windows;    // IDS: of so many of the newest (proto/message.h)
    bool failed;        // only due times whose highest status is below `ok`, open ones excluded
};

enum effect_level { EFFECT_ERROR = 3, EFFECT_WARNING = 4, EFFECT_INFO = 6 }; // as in syslog

struct effect {
    enum effect_kind kind;
    union {
        struct effect_write write;
        struct effect_query query;
        struct frame frame; // sent_boottime_ns of a START is filled in by the core
        struct {
            uint64_t client;
            struct bytes message; // an encoded control_reply, without its length
            bool last;            // it ends the request
        } reply;
        struct {
            struct address to;
            struct bytes data;
        } datagram;
        struct {
            uint64_t stream; // OPEN: odd numbers, chosen by the core; accepted ones are even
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
