#include "node/core/job/story.h"

#include "crdt/stamp.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/core/job/jobs.h"
#include "node/core/ledger/known.h"
#include "node/core/self/outbox.h"
#include "node/core/self/self.h"
#include "proto/limits.h"

#include <stdio.h>
#include <string.h>

static const char *const BEGINNINGS[] = {
    [CONTROL_STORY_TAKEOVER] = STORY_TOOK "over",     [CONTROL_STORY_STARTED] = STORY_STARTED,
    [CONTROL_STORY_LOST] = "lost sight of ",          [CONTROL_STORY_LEFT] = "saw the leave of ",
    [CONTROL_STORY_BACK] = "is in touch again with ",
};

static struct effect_write line_of(struct self *self, const char *text)
{
    struct effect_write write = {.kind = EFFECT_WRITE_STORY, .class = EFFECT_WRITE_MAY};
    write.story.stamp = stamp_next(&self->stamps, self->wall_ms);
    write.story.node = self->id;
    write.story.what = text;
    return write;
}

void story_add(struct self *self, const struct job *job, const struct known_key *key, const char *format, ...)
{
    char text[LIMIT_TEXT_SIZE_MAX];
    FORMAT_TEXT(text, format);
    name_trim(text);
    struct effect_write write = line_of(self, text);
    if (job)
        snprintf(write.story.job, sizeof write.story.job, "%s", job->name);
    if (job && key)
        write.story.occurrence = jobs_occurrence_id(job, key).hash;
    outbox_write(&self->outbox, &write);
}

// The node stands in the place of the due time, so `why` passes it over, in every version: hundreds of nodes
// write this at once, and would crowd out what was asked for.
void story_add_sight(struct self *self, enum control_story_kind kind, const struct node_id *node,
                     const char *name)
{
    char text[LIMIT_TEXT_SIZE_MAX];
    snprintf(text, sizeof text, "%s%s", BEGINNINGS[kind], name);
    struct effect_write write = line_of(self, text);
    memcpy(write.story.occurrence.b, node->b, sizeof node->b);
    outbox_write(&self->outbox, &write);
}

static bool begins_with(const char *text, const char *beginning)
{
    return strncmp(text, beginning, strlen(beginning)) == 0;
}

enum control_story_kind story_kind(const char *what)
{
    if (begins_with(what, STORY_TOOK "over, epoch 1,")) // from nobody
        return CONTROL_STORY_OTHER;
    for (size_t kind = CONTROL_STORY_TAKEOVER; kind < COUNT_OF(BEGINNINGS); kind++)
        if (begins_with(what, BEGINNINGS[kind]))
            return (enum control_story_kind)kind;
    return CONTROL_STORY_OTHER;
}

struct node_id story_about(const struct event_story *story)
{
    struct node_id node = {{0}};
    if (!story->job[0])
        memcpy(node.b, story->occurrence.b, sizeof node.b);
    return node;
}
