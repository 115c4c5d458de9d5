// stream_trigger.h - stores the lines that the runner has read from streams (runner/watch/line_window.h) as
// deliveries, and keeps its reports on their commands.
#ifndef NODE_CORE_SCHEDULING_TRIGGERS_STREAM_TRIGGER_H
#define NODE_CORE_SCHEDULING_TRIGGERS_STREAM_TRIGGER_H

#include "proto/local/runner_frame.h"

struct schedule;
struct self;

// Sends the time by which the runner dates lines if its own clock is behind.
void stream_trigger_send_time(struct self *self);
void stream_trigger_on_line(struct schedule *schedule,
                            const struct frame *frame); // FRAME_LINE and FRAME_LINE_PART
void stream_trigger_on_report(struct schedule *schedule, const struct frame *frame); // FRAME_STREAM

#endif
