#include "node/core/content/file_problems.h"

#include <stdio.h>
#include <stdlib.h>

#include "node/core/job/jobs.h"
#include "node/core/membership/fleet_membership.h"
#include "node/core/state/self.h"

struct file_problems {
    struct {
        char job[NAME_JOB_SIZE];
        uint64_t until_ms;
    } kinds[FILE_PROBLEM_COUNT];
    struct node_id holder; // of the last damaged copy
    uint64_t notice_ms;    // earliest monotonic time of the next line about damage in the log
    struct timeout timer;
};

static void announce(void *context, struct timeout *timer)
{
    struct contents *contents = context;
    struct self *self = contents->self;
    for (unsigned kind = 0; kind < FILE_PROBLEM_COUNT; kind++) {
        const uint64_t until_ms = contents->problems->kinds[kind].until_ms;
        if (features_set_tag(&self->features, features_problem_tag(kind), self->now_ms < until_ms))
            fleet_renew_later(contents->jobs->fleet);
        if (self->now_ms < until_ms)
            timer_start_lazy(&self->timers, timer, until_ms, announce, contents);
    }
}

void file_problems_set(struct contents *contents, enum file_problem kind, const char *job, uint64_t until_ms)
{
    if (!contents->problems)
        contents->problems = base_alloc(1, sizeof *contents->problems);
    snprintf(contents->problems->kinds[kind].job, NAME_JOB_SIZE, "%s", job);
    contents->problems->kinds[kind].until_ms = until_ms;
    announce(contents, &contents->problems->timer);
}

void file_problems_note_damage(struct contents *contents, const char *job, const struct node_id *holder)
{
    struct self *self = contents->self;
    file_problems_set(contents, FILE_PROBLEM_DAMAGED, job, self->now_ms + FILE_PROBLEM_LOSS_MS);
    contents->problems->holder = *holder;
    if (self->now_ms < contents->problems->notice_ms)
        return;
    contents->problems->notice_ms = self->now_ms + 60000;
    outbox_notice(&self->outbox, EFFECT_WARNING,
                  "stored data of job %s is damaged on %s, so another node's copy is needed; check that disk",
                  job, fleet_node_name(contents->jobs->fleet, holder));
}

struct reason file_problems_find(const struct contents *contents, const struct node_id *node,
                                 enum file_problem kind)
{
    static const enum reason_code CODES[] = {[FILE_PROBLEM_NO_SPACE] = REASON_FINDING_FILES_NO_SPACE,
                                             [FILE_PROBLEM_UNAVAILABLE] = REASON_FINDING_FILES_UNAVAILABLE,
                                             [FILE_PROBLEM_DROPPED] = REASON_FINDING_FILES_DROPPED,
                                             [FILE_PROBLEM_EXPIRED] = REASON_FINDING_WORK_EXPIRED};
    const struct fleet *fleet = contents->jobs->fleet;
    const struct features *features = fleet_features(fleet, node);
    if (!features || !features_has_tag(features, features_problem_tag(kind)))
        return (struct reason){0};
    const struct file_problems *own = node_id_equal(node, &contents->self->id) ? contents->problems : NULL;
    const char *name = fleet_node_name(fleet, node), *job = own ? name_short_job(own->kinds[kind].job) : "";
    if (kind == FILE_PROBLEM_UNREADABLE)
        return reason_make(REASON_FINDING_READ_FAILED, name);
    if (kind != FILE_PROBLEM_DAMAGED)
        return reason_make(CODES[kind], name, job);
    return reason_make(REASON_FINDING_FILES_DAMAGED, name, job,
                       own ? fleet_node_name(fleet, &own->holder) : "");
}

void file_problems_deinit(struct contents *contents)
{
    if (contents->problems)
        timer_stop(&contents->self->timers, &contents->problems->timer);
    free(contents->problems);
}
