#include "node/cli/doctor/doctor_context.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/output/local_time.h"
#include "node/os/clock.h"

static bool wait_for_agent(void *context, int socket)
{
    struct checkup *checkup = context;
    struct pollfd waiting = {.fd = socket, .events = POLLIN};
    int ready = 0;
    while (!checkup->timed_out && (ready = poll(&waiting, 1, CHECKUP_TIMEOUT_MS)) < 0 && errno == EINTR)
        ;
    checkup->timed_out = ready <= 0;
    return !checkup->timed_out;
}

bool checkup_open(struct checkup *checkup, const char *directory)
{
    checkup->arena.ceiling = checkup->report.arena.ceiling = SIZE_MAX;
    checkup->until_ms = clock_now_ms() + CHECKUP_BUDGET_MS;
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

const char *checkup_copy(struct checkup *checkup, const char *text)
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

// ---- queries ----

void checkup_send(struct checkup *checkup, const struct control_request *request)
{
    if (!checkup->timed_out)
        client_send(&checkup->client, request);
}

static void record_unreachable(struct checkup *checkup, const char *node)
{
    for (size_t i = 0; i < checkup->unreachable_count; i++)
        if (strcmp(checkup->unreachable[i], node) == 0)
            return;
    *APPEND(checkup->unreachable, checkup->unreachable_count, checkup->unreachable_capacity) =
        checkup_copy(checkup, node);
}

bool checkup_next(struct checkup *checkup, enum control_reply_kind kind, struct control_reply *ret_reply)
{
    if (!checkup->timed_out && client_next(&checkup->client, kind, ret_reply))
        return true;
    for (size_t i = 0; i < checkup->client.end.unreachable_count; i++)
        record_unreachable(checkup, checkup->client.end.unreachable[i]);
    return false;
}

bool checkup_has_time(const struct checkup *checkup)
{
    return !checkup->timed_out && clock_now_ms() < checkup->until_ms;
}

// ---- nodes ----

void checkup_fetch_members(struct checkup *checkup)
{
    struct control_reply reply;
    checkup_send(checkup, &(struct control_request){.kind = CONTROL_MEMBERS});
    while (checkup_next(checkup, CONTROL_REPLY_MEMBER, &reply)) {
        struct control_member member = reply.is.member;
        member.name = checkup_copy(checkup, member.name);
        member.address = checkup_copy(checkup, member.address);
        member.version = checkup_copy(checkup, member.version);
        if (member.state != CONTROL_LEFT)
            *APPEND(checkup->members, checkup->member_count, checkup->member_capacity) = member;
    }
}

bool checkup_is_offline(const struct checkup *checkup, const char *node)
{
    for (size_t i = 0; i < checkup->member_count; i++)
        if (strcmp(checkup->members[i].name, node) == 0 && checkup->members[i].state != CONTROL_DEAD)
            return false;
    return true;
}

void checkup_add_unreachable(struct checkup *checkup)
{
    const size_t count = checkup->unreachable_count;
    CLEANUP(buffer_deinit) struct buffer names = {0};
    for (size_t i = 0; i < MIN_OF(count, (size_t)CHECKUP_NAMED_MAX); i++)
        buffer_add_format(&names, "%s%s", i ? ", " : "", checkup->unreachable[i]);
    if (count > CHECKUP_NAMED_MAX)
        buffer_add_format(&names, " and %zu more", count - CHECKUP_NAMED_MAX);
    buffer_add_u8(&names, 0);
    if (count)
        report_skipped(&checkup->report, "runs and logs on %s (unreachable)", (const char *)names.data);
}
