#include "node/core/jobs/content/data_problems.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/jobs.h"

enum { REPEAT_MS = 600 * 1000 }; // a series of expired events of one name is logged this often

struct data_problems {
    struct {
        char job[NAME_JOB_SIZE];
        uint64_t until_ms;
    } kinds[DATA_PROBLEM_COUNT];
    struct node_id holder; // of the last damaged copy
    uint64_t notice_ms;    // earliest monotonic time of the next line about damage in the log
    struct timeout timer;
};

static void announce(void *context, struct timeout *timer)
{
    struct contents *contents = context;
    struct self *self = contents->self;
    for (unsigned kind = 0; kind < DATA_PROBLEM_COUNT; kind++) {
        const uint64_t until_ms = contents->problems->kinds[kind].until_ms;
        if (features_set_tag(&self->features, features_problem_tag(kind), self->now_ms < until_ms))
            fleet_renew_later(contents->jobs->fleet);
        if (self->now_ms < until_ms)
            timer_start_lazy(&self->timers, timer, until_ms, announce, contents);
    }
}

void data_problems_set(struct contents *contents, enum data_problem kind, const char *job, uint64_t until_ms)
{
    snprintf(ON_DEMAND(contents->problems)->kinds[kind].job, NAME_JOB_SIZE, "%s", job);
    contents->problems->kinds[kind].until_ms = until_ms;
    announce(contents, &contents->problems->timer);
}

void data_problems_note_unreadable(struct contents *contents)
{
    struct self *self = contents->self;
    if (!features_has_tag(&self->features, features_problem_tag(DATA_PROBLEM_UNREADABLE)))
        event_log_announce(
            self, EFFECT_ERROR, NULL, NULL,
            reason_make(REASON_FINDING_READ_FAILED, fleet_node_name(contents->jobs->fleet, &self->id))
                .packed);
    data_problems_set(contents, DATA_PROBLEM_UNREADABLE, "", self->now_ms + DATA_PROBLEM_LOSS_MS);
}

void data_problems_note_damage(struct contents *contents, const char *job, const struct node_id *holder)
{
    struct self *self = contents->self;
    data_problems_set(contents, DATA_PROBLEM_DAMAGED, job, self->now_ms + DATA_PROBLEM_LOSS_MS);
    contents->problems->holder = *holder;
    if (self->now_ms < contents->problems->notice_ms)
        return;
    contents->problems->notice_ms = self->now_ms + 60000;
    outbox_notice(&self->outbox, EFFECT_WARNING,
                  "stored data of job %s is damaged on %s, so another node's copy is needed; check that disk",
                  job, fleet_node_name(contents->jobs->fleet, holder));
}

void data_problems_note_expiry(struct contents *contents, const char *name)
{
    CLEANUP(buffer_deinit) struct buffer value = {0};
    struct self *self = contents->self;
    const struct data_problems *known = contents->problems;
    const uint64_t until_ms = self->now_ms + DATA_PROBLEM_LOSS_MS;
    if (known && strcmp(known->kinds[DATA_PROBLEM_EXPIRED].job, name) == 0 &&
        until_ms < known->kinds[DATA_PROBLEM_EXPIRED].until_ms + REPEAT_MS)
        return;
    const struct reason finding = reason_make(
        REASON_FINDING_WORK_EXPIRED, fleet_node_name(contents->jobs->fleet, &self->id), name_short_job(name));
    event_log_announce(self, EFFECT_WARNING, NULL, NULL, finding.packed);
    data_problems_set(contents, DATA_PROBLEM_EXPIRED, name, until_ms);
    buffer_add_u64(&value, (uint64_t)self->wall_ms + DATA_PROBLEM_LOSS_MS);
    buffer_add(&value, name, strlen(name));
    outbox_write_meta(&self->outbox, DATA_PROBLEM_EXPIRY_META, buffer_view(&value));
}

void data_problems_load_expiry(struct contents *contents, struct bytes value)
{
    char name[NAME_JOB_SIZE] = "";
    struct reader reader = reader_of(value);
    const uint64_t left_ms =
        reader_u64(&reader) - (uint64_t)contents->self->wall_ms; // huge once it has passed
    reader_copy(&reader, name, MIN_OF(reader.rest.size, sizeof name - 1));
    if (left_ms <= 2 * DATA_PROBLEM_LOSS_MS) // the clock may be behind after a boot
        data_problems_set(contents, DATA_PROBLEM_EXPIRED, name, contents->self->now_ms + left_ms);
}

struct reason data_problems_find(const struct contents *contents, const struct node_id *node,
                                 enum data_problem kind)
{
    static const enum reason_code CODES[] = {[DATA_PROBLEM_NO_SPACE] = REASON_FINDING_FILES_NO_SPACE,
                                             [DATA_PROBLEM_UNAVAILABLE] = REASON_FINDING_FILES_UNAVAILABLE,
                                             [DATA_PROBLEM_DROPPED] = REASON_FINDING_FILES_DROPPED,
                                             [DATA_PROBLEM_EXPIRED] = REASON_FINDING_WORK_EXPIRED};
    const struct fleet *fleet = contents->jobs->fleet;
    const struct features *features = fleet_features(fleet, node);
    if (!features || !features_has_tag(features, features_problem_tag(kind)))
        return (struct reason){0};
    const struct data_problems *own = node_id_equal(node, &contents->self->id) ? contents->problems : NULL;
    const char *name = fleet_node_name(fleet, node), *job = own ? name_short_job(own->kinds[kind].job) : "";
    if (kind == DATA_PROBLEM_UNREADABLE)
        return reason_make(REASON_FINDING_READ_FAILED, name);
    if (kind != DATA_PROBLEM_DAMAGED)
        return reason_make(CODES[kind], name, job);
    return reason_make(REASON_FINDING_FILES_DAMAGED, name, job,
                       own ? fleet_node_name(fleet, &own->holder) : "");
}

void data_problems_deinit(struct contents *contents)
{
    if (contents->problems)
        timer_stop(&contents->self->timers, &contents->problems->timer);
    free(contents->problems);
}
