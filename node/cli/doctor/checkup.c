#include "node/cli/doctor/checkup.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/output/local_time.h"
#include "node/io/clock.h"

static bool wait_for_agent(void *context, int socket)
{
    struct checkup *checkup = context;
    struct pollfd waiting = {.fd = socket, .events = POLLIN};
    int ready = 0;
    while (!checkup->is_mute && (ready = poll(&waiting, 1, CHECKUP_SILENCE_MS)) < 0 && errno == EINTR)
        ;
    checkup->is_mute = ready <= 0;
    return !checkup->is_mute;
}

bool checkup_open(struct checkup *checkup, const char *directory)
{
    checkup->arena.ceiling = checkup->report.arena.ceiling = SIZE_MAX;
    checkup->until_ms = clock_now_ms() + CHECKUP_PATIENCE_MS;
    bool is_open = client_open_quietly(directory, &checkup->client);
    checkup->client.wait = wait_for_agent;
    checkup->client.wait_context = checkup;
    return is_open;
}

void checkup_close(struct checkup *checkup)
{
    client_close(&checkup->client);
    report_deinit(&checkup->report);
    arena_deinit(&checkup->arena);
    free(checkup->members);
    free(checkup->unreachable);
}

const char *checkup_keep(struct checkup *checkup, const char *text)
{
    return arena_text(&checkup->arena, bytes_of_text(text));
}

struct reason_text checkup_text(const struct checkup *checkup, const char *reason)
{
    return local_time_reason(checkup->zone.zone, reason, checkup->now_ms);
}

struct print_text checkup_time(const struct checkup *checkup, int64_t at_ms)
{
    return local_time_short(checkup->zone.zone, at_ms / 1000 * 1000, checkup->now_ms);
}

// ---- questions ----

void checkup_send(struct checkup *checkup, const struct control_request *request)
{
    if (!checkup->is_mute)
        client_send(&checkup->client, request);
}

static void note_unreachable(struct checkup *checkup, const char *node)
{
    for (size_t i = 0; i < checkup->unreachable_count; i++)
        if (strcmp(checkup->unreachable[i], node) == 0)
            return;
    *APPEND(checkup->unreachable, checkup->unreachable_count, checkup->unreachable_capacity) =
        checkup_keep(checkup, node);
}

bool checkup_next(struct checkup *checkup, enum control_reply_kind kind, struct control_reply *ret_reply)
{
    if (!checkup->is_mute && client_next(&checkup->client, kind, ret_reply))
        return true;
    for (size_t i = 0; i < checkup->client.end.unreachable_count; i++)
        note_unreachable(checkup, checkup->client.end.unreachable[i]);
    return false;
}

bool checkup_has_time(const struct checkup *checkup)
{
    return !checkup->is_mute && clock_now_ms() < checkup->until_ms;
}

// ---- nodes ----

void checkup_ask_members(struct checkup *checkup)
{
    struct control_reply reply;
    checkup_send(checkup, &(struct control_request){.kind = CONTROL_MEMBERS});
    while (checkup_next(checkup, CONTROL_REPLY_MEMBER, &reply)) {
        struct control_member member = reply.is.member;
        member.name = checkup_keep(checkup, member.name);
        member.address = checkup_keep(checkup, member.address);
        member.version = checkup_keep(checkup, member.version);
        if (member.state != CONTROL_LEFT)
            *APPEND(checkup->members, checkup->member_count, checkup->member_capacity) = member;
    }
}

bool checkup_is_away(const struct checkup *checkup, const char *node)
{
    for (size_t i = 0; i < checkup->member_count; i++)
        if (strcmp(checkup->members[i].name, node) == 0 && checkup->members[i].state != CONTROL_DEAD)
            return false;
    return true;
}

void checkup_tell_unreachable(struct checkup *checkup)
{
    const size_t count = checkup->unreachable_count;
    CLEANUP(buffer_deinit) struct buffer names = {0};
    for (size_t i = 0; i < MIN_OF(count, (size_t)CHECKUP_NAMED_MAX); i++)
        buffer_add_format(&names, "%s%s", i ? ", " : "", checkup->unreachable[i]);
    if (count > CHECKUP_NAMED_MAX)
        buffer_add_format(&names, " and %zu more", count - CHECKUP_NAMED_MAX);
    buffer_add_u8(&names, 0);
    if (count)
        report_unseen(&checkup->report, "runs and logs on %s (unreachable)", (const char *)names.data);
}
