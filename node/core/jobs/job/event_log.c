#include "node/core/jobs/job/event_log.h"

#include "crdt/hlc_stamp.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/jobs.h"
#include "node/ledger/attempt_table.h"

#include <stdio.h>
#include <string.h>

static struct effect_write make_write(struct self *self, const char *text)
{
    struct effect_write write = {.kind = EFFECT_WRITE_EVENT_LOG, .class = EFFECT_WRITE_MAY};
    write.log_entry.stamp = stamp_next(&self->stamps, self->wall_ms);
    write.log_entry.node = self->id;
    write.log_entry.what = text;
    return write;
}

void event_log_write(struct self *self, const struct job *job, const struct attempts_key *key,
                     const char *entry)
{
    struct effect_write write = make_write(self, entry);
    if (job)
        snprintf(write.log_entry.job, sizeof write.log_entry.job, "%s", job->name);
    if (job && key)
        write.log_entry.occurrence = jobs_occurrence_id(job, key).hash;
    outbox_write(&self->outbox, &write);
}

void event_log_announce(struct self *self, enum effect_level level, const struct job *job,
                        const struct attempts_key *key, const char *entry)
{
    event_log_write(self, job, key, entry);
    if (job)
        outbox_notice(&self->outbox, level, "job %s: %s", job->name, reason_text(entry).text);
    else
        outbox_notice(&self->outbox, level, "%s", reason_text(entry).text);
}

// Logs a change in another node's membership. That node's id is stored in the occurrence field, so that
// `katydid why` leaves the entry out. Otherwise hundreds of nodes logging the same change would crowd out the
// entries about the run.
void event_log_add_member(struct self *self, enum reason_code code, const struct node_id *node,
                          const char *name)
{
    const struct reason entry = reason_make(code, name);
    struct effect_write write = make_write(self, entry.packed);
    memcpy(write.log_entry.occurrence.b, node->b, sizeof node->b);
    outbox_write(&self->outbox, &write);
}

enum control_event_log_kind event_log_kind(const char *entry)
{
    static const uint8_t KINDS[REASON_CODE_COUNT] = {[REASON_LOG_TOOK_OVER] = CONTROL_EVENT_LOG_TAKEOVER,
                                                     [REASON_LOG_AGENT_STARTED] = CONTROL_EVENT_LOG_STARTED,
                                                     [REASON_LOG_NODE_LOST] = CONTROL_EVENT_LOG_LOST,
                                                     [REASON_LOG_NODE_LEFT] = CONTROL_EVENT_LOG_LEFT,
                                                     [REASON_LOG_NODE_BACK] = CONTROL_EVENT_LOG_BACK};
    return (enum control_event_log_kind)KINDS[reason_code(entry)];
}

struct node_id event_log_about(const struct event_log_entry *entry)
{
    struct node_id node = {{0}};
    if (!entry->job[0])
        memcpy(node.b, entry->occurrence.b, sizeof node.b);
    return node;
}
