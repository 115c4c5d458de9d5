// answer.h - people who asked this node something and have not heard all yet.
//
// What memory cannot answer at once (api/api.h) stays here until its rows are in, its client is gone, or what
// it waits for has happened. The rooms below api/ say so when a run ends, its log grows or a cause is
// settled. In the same way this node asks itself about schedules that are over (intake/past.h).
#ifndef NODE_CORE_CLIENT_ANSWER_H
#define NODE_CORE_CLIENT_ANSWER_H

#include "node/core/client/watch.h"
#include "node/core/ledger/history.h"
#include "proto/base.h"
#include "proto/bytes.h"
#include "proto/control.h"
#include "proto/heap.h"
#include "proto/ids.h"
#include "proto/name.h"

struct event_row;
struct history_page;

enum answer_stage {
    ANSWER_GATHERING,    // rows come in
    ANSWER_SEGMENTS,     // a page of a log comes in
    ANSWER_SENDING,      // a page of a log goes to the client, which reads slowly
    ANSWER_FOLLOWING,    // the log's run lives: what it says is passed on
    ANSWER_WAITING,      // for the run an order asked for; asked again now and then
    ANSWER_POLLING,      // a log is followed whose run lives on another node; asked again each second
    ANSWER_LISTING,      // jobs are told, some in each step
    ANSWER_PAGING,       // a page of runs is sorted and told, some in each step
    ANSWER_STORING,      // for records to be durable
    ANSWER_DRAINING,     // until nothing is owned and nothing runs here
    ANSWER_REJOINING,    // until somebody answers where a person said
    ANSWER_MEETING,      // somebody who can be told that this node leaves
    ANSWER_HANDING_OVER, // until others have what it keeps
    ANSWER_LEAVING,      // until the word of it has spread
    ANSWER_METERING,     // nodes are asked for their metrics, some in each step
    ANSWER_METERED,      // what they told is listed, likewise
    ANSWER_STAGE_COUNT,
};

struct answer_list {            // which jobs are wanted, and how far the search has come (api/api_list.c)
    char search[NAME_JOB_ROOM]; // in capitals
    char after[NAME_JOB_ROOM];
    char last[NAME_JOB_ROOM]; // that was looked at
    bool failed, conflicts, paused;
    struct node_id *owners; // owned; none: whoever owns it
    size_t owner_count;
    struct heap soonest; // with at_ms: the indexes of the jobs that match and were not told yet
    struct control_tally tally;
    uint32_t told_count;
};

struct answer_source { // of metrics
    struct node_id node;
    uint64_t ask_ms;           // monotonic; UINT64_MAX: it is not to be asked
    char after[NAME_JOB_ROOM]; // it has told of the jobs up to this one
    bool has_answered;         // to the end
};

struct answer_standing { // what they have told of a job
    int64_t good_ms, bad_ms;
    uint32_t tag; // of its name; 0: nothing
    uint16_t failing_count;
    uint8_t status; // enum ledger_status, of what went wrong last
};

struct answer_metering {
    struct answer_source *sources; // owned
    size_t source_count, source_capacity;
    size_t turn;                       // the source that is asked next
    struct answer_standing *standings; // owned, by the index of the job
    size_t standing_count;
    uint64_t end_ms; // monotonic: nobody is asked or waited for any longer
    bool has_jobs;
};

struct answer {
    uint64_t client;
    uint64_t query; // 0: none under way
    enum control_request_kind kind;
    enum answer_stage stage;
    char job[NAME_JOB_ROOM];
    char run_prefix[2 * RUN_ID_SIZE + 1];
    struct run_id run;
    struct hash cause; // WAIT: the order; WHY: the occurrence; BACKUP: the record told last
    int64_t at_ms;
    uint32_t limit, next_segment;
    bool failed, duplicates, follow, local, keepers;
    bool run_is_known;              // LOGS: which run it is
    uint64_t output_bytes;          // LOGS: what the run said, where its end is known
    size_t unread_bytes;            // of a log: said since the client had last read all
    bool is_behind;                 // FOLLOWING: there is more on the disk than was said
    size_t waiting;                 // sources that have not said all yet: this disk, other nodes
    uint64_t deadline_ms;           // monotonic: who has not answered by then is named
    uint64_t poll_ms;               // monotonic: ask again then; 0: no
    char (*unreachable)[NAME_ROOM]; // owned
    size_t unreachable_count;
    struct answer_live_run *live; // owned: runs that live on other nodes
    size_t live_count;
    struct answer_segment *segments; // owned: of this page, from all sources
    size_t segment_count, segment_capacity;
    struct history gather;
    struct history_page *page; // owned: of a window, in the place of `gather`; its floor is at_ms
    int64_t next_ms;           // where the next page is; 0: there is none
    bool is_cut;               // one millisecond held more than a page can
    struct answer_line *lines; // owned: story lines of `why`
    size_t line_count, line_capacity;
    uint64_t ticket;          // STORING: the last write it waits for
    struct control_put *puts; // owned; texts are owned copies
    size_t put_count;
    struct answer_metering metering;
    struct answer_list *list; // owned; of JOBS, and of OWNER without a job
};

struct answer_live_run {
    struct run_id run;
    int64_t started_ms;
};

struct answer_segment {
    uint32_t index;
    uint64_t offset;
    int64_t at_ms;
    uint8_t stream;
    struct buffer data; // owned
};

struct answer_line {
    int64_t at_ms;
    uint64_t stamp;
    struct node_id node;
    bool is_node_wide;    // about the node, not the job
    char *what;           // owned
    char *job;            // owned; NULL: that of the answer
    struct node_id about; // zero: no other node
};

enum {
    ANSWER_LOGS_PAGE = 64,               // segments a query
    ANSWER_LOGS_UNREAD_MAX = 256 * 1024, // the next piece waits until the client has read this much
    ASK_PATIENCE_MS = 2000,              // who has not answered by then is named (intake/ask.h)
};

struct ask_peer {   // a node that was asked and has not said all yet
    uint64_t query; // of the answer that waits
    struct node_id node;
    uint8_t type; // enum message_type of the query that was sent
};

struct answers {
    struct self *self;
    struct answer **items; // owned
    size_t count, capacity;
    struct ask_peer *peers; // owned
    size_t peer_count, peer_capacity;
    struct watch watch;
};

void answers_deinit(struct answers *answers);
struct answer *answer_new(struct answers *answers, uint64_t client, const struct control_request *request);
struct answer *answer_find(const struct answers *answers,
                           uint64_t query);                      // NULL: nobody waits for it any more
void answer_end(struct answers *answers, struct answer *answer); // forgets it
// Its answers end, but for a leave that the others were told of: that is seen through.
void answer_client_gone(struct answers *answers, uint64_t client);
// Somebody has asked this node to leave: whatever it took on now might go with it.
bool answer_is_leaving(const struct answers *answers);
bool answer_is_live(const struct answer *answer, const struct run_id *run); // some node told that it runs

void answer_unreachable(struct answer *answer, const char *name); // it could not be asked, or did not answer
// Has it waited as long as it may? So has one that is over.
bool answer_is_late(const struct answers *answers, uint64_t query);

// One reply of several.
void answer_reply(struct answers *answers, uint64_t client, struct control_reply *reply);
// The last reply to a client, in words ("": none).
void answer_last(struct answers *answers, uint64_t client, uint32_t exit_status, const char *format, ...)
    PRINTF_LIKE(4, 5);
// The same to the client of an answer, which ends with it.
void answer_close(struct answers *answers, struct answer *answer, uint32_t exit_status, const char *format,
                  ...) PRINTF_LIKE(4, 5);
// Or without words: names who could not be asked; exit status 5 then instead of 0.
void answer_finish(struct answers *answers, struct answer *answer, uint32_t exit_status);
// Names them too, for whoever has more to ask, but the answer is good without them: exit status 0.
void answer_finish_anyway(struct answers *answers, struct answer *answer);

// What happens meanwhile, for those who follow or wait.
void answer_run_ended(struct answers *answers, const struct run_id *run);
void answer_cause_settled(struct answers *answers, const struct hash *cause); // zero: nobody waits for that
void answer_log_grew(struct answers *answers, const struct ledger_segment *segments, size_t count);

// Keeps a segment of the page of a log that is coming in, from whatever node.
void answer_logs_row(struct answer *answer, const struct event_row *row);
// Says what has come of the page, in order.
void answer_reply_page(struct answers *answers, struct answer *answer);

#endif
