// handover.h - the owner has another node carry out an attempt (rule 8); ownership/executor.h is the other
// side.
//
//   it waits here, and a ping said      OFFER         WELCOME
//   that another node has room  ------> OFFERED ------------+     NO_ROOM, silence: DECLINED, for a while
//                                                           v
//   it belongs elsewhere (job/placement.h) ------------> CLAIMED ---------------------> TOLD ------> its
//   result
//                                                          every keeper has the claim     START, again and
//                                                          again
//
// The claim names executor, generation and epoch, and the owner's own claim for that attempt is given up with
// it. Nobody is told before the keepers know, so whoever takes the job later finds the claim and asks the
// executor, who then says that it runs or gives it up for ever. The owner gets an attempt back in no other
// way: when it is refused, or the executor starts anew, it takes the job again. An executor that dies may
// have run it, so what follows is another attempt.
#ifndef NODE_CORE_SCHEDULE_HANDOVER_H
#define NODE_CORE_SCHEDULE_HANDOVER_H

#include "proto/message.h"

struct job;
struct jobs_pending;
struct schedule;

enum {
    HANDOVER_WAITED_MS = 500,     // what has waited for its turn so long may go elsewhere
    HANDOVER_OFFER_COUNT = 64,    // looked at each second, from the head of the line
    HANDOVER_DECLINED_MS = 10000, // who said no, or nothing, is not asked about that job for so long
    HANDOVER_AGAIN_MS = 1000,     // doubled each time
    HANDOVER_AGAIN_MS_MAX = 16000,
    HANDOVER_PATIENCE_TRIES = 3,
};

enum handover_state { HANDOVER_OFFERED, HANDOVER_DECLINED, HANDOVER_CLAIMED, HANDOVER_TOLD };

struct handover_item {
    enum handover_state state;
    struct ledger_claim claim;
    int64_t since_ms;                   // wall: it could have started since then
    uint64_t first_ticket, last_ticket; // among these writes is the claim; 0: the step has not ended
    uint64_t next_ms;                   // monotonic: it is looked at again
    uint32_t tries;
};

struct handover {
    struct handover_item *items; // owned
    size_t count, capacity;
};

void handover_deinit(struct handover *handover);

// An attempt is ready to start, whether this node has claimed it or not. True: it is another node's now, or
// has its outcome because no node will do. False: it is to run here.
bool handover_place(struct schedule *schedule, struct job *job, const struct jobs_pending *pending);
void handover_offer(struct schedule *schedule); // each second
void handover_tell(struct schedule *schedule);  // at the end of each step, when its claims are written
// What goes on elsewhere or in parts is to end: all of it, or the due time with this run.
void handover_cancel(struct schedule *schedule, struct job *job, const struct run_id *run);
// The executor of the claim has answered. True: it refused, and the job has to be taken anew.
bool handover_answered(struct schedule *schedule, struct job *job, const struct message_tell *tell);

#endif
