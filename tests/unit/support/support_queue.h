// support_queue.h - helpers for run queue tests. Resources are given as text, such as "slots=2 memory=1G
// gpu=1".
#ifndef TESTS_UNIT_SUPPORT_SUPPORT_QUEUE_H
#define TESTS_UNIT_SUPPORT_SUPPORT_QUEUE_H

#include "node/core/jobs/queue/run_queue.h"

void support_queue_init(struct queue *queue, const char *capacity, const char *discipline);
void support_queue_choose(struct queue *queue, const char *discipline, uint64_t now_ms);
// Adds a run that is due now. Its priority defaults to 50.
struct queue_entry *support_queue_add(struct queue *queue, const char *demand, struct queue_params params,
                                      uint64_t now_ms);
// Makes all pending moves and returns their number. Fails the test if they do not terminate.
size_t support_queue_settle(struct queue *queue, uint64_t now_ms);

#endif
