// ask.h - questions about history that other nodes may answer better than this disk.
//
// A person's question goes to the own disk and to every node that may know more; rows come back as the
// signed records they stand in, so they are as good as one's own. Who does not answer in time is named.
// What comes back is taken in by api/told.h; here others are asked, and answered.
#ifndef NODE_CORE_INTAKE_ASK_H
#define NODE_CORE_INTAKE_ASK_H

#include "proto/bytes.h"
#include "proto/ids.h"
#include "proto/message.h"
#include "proto/name.h"

struct answer;
struct effect_query;
struct event_row;
struct frame;
struct intake;
struct job;

enum {
    ASK_LATEST_COUNT = 256,    // jobs in one message
    ASK_HELD_SIZE = 48 * 1024, // of records gathered for one message
    ASK_OF_NODE_MAX = 2,       // questions of one node that are being answered; its others wait
};

struct ask_question { // somebody else's, being answered from this disk
    struct node_id from;
    uint64_t number; // the asker's
    uint64_t query;
    char job[NAME_JOB_ROOM];
    struct bytes *held; // owned, and what they point to: records gathered for one message
    size_t held_count, held_capacity;
    struct message_story *stories; // owned, and what they say; the same
    size_t story_count, story_capacity;
    size_t held_size; // of both
    struct hash last; // record gathered; several rows may stand in one
};

void ask_deinit(struct intake *intake);

// Numbers the query and asks this disk, and all other nodes unless the asker wanted this one alone.
void ask_fleet(struct intake *intake, struct answer *answer, struct effect_query *query);
// Asks the nodes that see to jobs how these went last: to answer->job, or to any; with answer->failed, only
// of those that went wrong. Returns how many will answer.
size_t ask_latest(struct intake *intake, struct answer *answer);
// Asks for their queues: `nodes`, or all others where there are none. Returns how many will answer.
size_t ask_queues(struct intake *intake, struct answer *answer, const struct node_id *nodes, size_t count);
// Shows them the job's definition, and asks what would keep it from starting there. The same result.
size_t ask_look(struct intake *intake, struct answer *answer, const struct job *job,
                const struct node_id *nodes, size_t count);

// Asks one node for a page, as readout_page gives it. False: it cannot be asked.
bool ask_readout(struct intake *intake, const struct answer *answer, const struct node_id *node,
                 const char *after);

// Handles a query (`type` is MESSAGE_QUERY_*) from another node. Returns false if it is malformed.
bool ask_received(struct intake *intake, const struct node_id *from, enum message_type type,
                  struct bytes body);
bool ask_is_busy(const struct intake *intake, const struct node_id *from); // with questions of that node
void ask_looked(struct intake *intake, const struct frame *frame); // what the runner says to one: FRAME_LOOK
// What this disk says to it. False: the query is somebody else's.
bool ask_row(struct intake *intake, uint64_t query, const struct event_row *row);
bool ask_rows_done(struct intake *intake, uint64_t query, bool failed);

#endif
