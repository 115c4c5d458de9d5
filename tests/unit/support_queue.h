// support_queue.h - a queue that is told things in few words. Resources are written "slots=2 memory=1G
// gpu=1".
#ifndef TESTS_UNIT_SUPPORT_QUEUE_H
#define TESTS_UNIT_SUPPORT_QUEUE_H

#include "node/core/queue/queue.h"

void support_queue_init(struct queue *queue, const char *capacity, const char *discipline);
void support_queue_choose(struct queue *queue, const char *discipline, uint64_t now_ms);
// It is due now, and has priority 50 unless the wish names one.
struct queue_entry *support_queue_add(struct queue *queue, const char *demand, struct queue_wish wish,
                                      uint64_t now_ms);
// Makes all moves there are and says how many; fails the test if they have no end.
size_t support_queue_settle(struct queue *queue, uint64_t now_ms);

#endif
