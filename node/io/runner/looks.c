#include "node/io/runner/looks.h"

#include <stdio.h>
#include <string.h>

#include "node/io/clock.h"
#include "proto/reason.h"

static void answer(struct looks *looks, const struct frame_preflight *question, const struct reason *found)
{
    struct frame frame = {.kind = FRAME_LOOK, .preflight = *question};
    reason_copy(frame.reason, sizeof frame.reason, found->packed);
    child_send(looks->child, &frame);
}

static struct looks_item *find_place(struct looks *looks)
{
    for (size_t i = 0; looks->begun_count < LOOKS_PER_BEAT_MAX && i < LOOKS_COUNT_MAX; i++)
        if (!looks->items[i].starting)
            return &looks->items[i];
    return NULL;
}

// False: there is no room for one.
static bool rehearse(struct looks *looks, const struct check *check, const struct frame_preflight *question)
{
    struct looks_item *item = find_place(looks);
    char *const nothing[] = {NULL};
    struct spawn_request request = {.argv = nothing,
                                    .environment = nothing,
                                    .path = flaw_search_path(&check->definition),
                                    .account = &check->user,
                                    .directory = check->definition.directory,
                                    .subject = flaw_subject_of(&check->definition, check->self->name),
                                    .is_rehearsal = true};
    struct spawn_pipes pipes;
    if (!item || !spawn_open_silence(&pipes))
        return false;
    request.subject.is_as_user = true;
    *item = (struct looks_item){.question = *question, .until_ms = clock_now_ms() + LOOKS_LIMIT_MS};
    memcpy(item->node, request.subject.node, sizeof item->node);
    clock_entropy(item->id.b, sizeof item->id.b);
    item->starting = starters_add(looks->starters, &item->id, &request, &pipes);
    looks->begun_count++;
    return true;
}

void looks_ask(struct looks *looks, const struct check_world *world, const struct frame_preflight *question,
               bool is_stopping)
{
    struct check check;
    struct reason found = {0};
    const struct frame_start start = {
        .definition = question->definition, .cause = FRAME_ORDERED, .attempt = 1};
    int outcome = check_standing(&check, world, &start);
    if (outcome == CHECK_DENIED && check.self)
        found = reason_make(REASON_PREFLIGHT_DENIED, check.self->name, check.reason.packed);
    else if (outcome == 0 && check.user_trouble == REASON_USER_UNKNOWN)
        found = reason_make(REASON_PREFLIGHT_USER_UNKNOWN, check.user.name, check.self->name);
    if (outcome != 0 || check.user_trouble || is_stopping || !rehearse(looks, &check, question))
        answer(looks, question, &found);
    check_deinit(&check);
}

bool looks_settle(struct looks *looks, const struct starters_done *done)
{
    for (struct looks_item *item = looks->items; item < looks->items + LOOKS_COUNT_MAX; item++) {
        if (!item->starting || !run_id_equal(&item->id, &done->run))
            continue;
        struct reason found = done->flaw;
        if (done->reason.packed[0])
            found = reason_make(REASON_PREFLIGHT_FAILED, item->node, done->reason.packed);
        item->starting = NULL;
        answer(looks, &item->question, &found);
        return true;
    }
    return false;
}

void looks_tick(struct looks *looks, uint64_t now_ms)
{
    looks->begun_count = 0;
    for (size_t i = 0; i < LOOKS_COUNT_MAX; i++)
        if (looks->items[i].starting && now_ms >= looks->items[i].until_ms)
            starters_give_up(looks->items[i].starting);
}
