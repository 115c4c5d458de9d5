#include "node/cli/doctor/doctor_context.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/output/local_time.h"
#include "node/os/clock.h"

static bool wait_for_agent(void *context, int socket)
{
    struct doctor_context *checkup = context;
    struct pollfd waiting = {.fd = socket, .events = POLLIN};
    int ready = 0;
    while (!checkup->timed_out && (ready = poll(&waiting, 1, DOCTOR_TIMEOUT_MS)) < 0 && errno == EINTR)
        ;
    checkup->timed_out = ready <= 0;
    return !checkup->timed_out;
}

bool doctor_open(struct doctor_context *checkup, const char *directory)
{
    checkup->arena.ceiling = checkup->report.arena.ceiling = SIZE_MAX;
    checkup->until_ms = clock_now_ms() + DOCTOR_BUDGET_MS;
    bool is_open = client_open_quietly(directory, &checkup->client);
    checkup->client.wait = wait_for_agent;
    checkup->client.wait_context = checkup;
    return is_open;
}

void doctor_close(struct doctor_context *checkup)
{
    client_close(&checkup->client);
    report_deinit(&checkup->report);
    arena_deinit(&checkup->arena);
    free(checkup->members);
    free(checkup->unreachable);
}

const char *doctor_copy(struct doctor_context *checkup, const char *text)
{
    return arena_text(&checkup->arena, bytes_of_text(text));
}

struct reason_text doctor_text(const struct doctor_context *checkup, const char *reason)
{
    return local_time_reason(checkup->zone.zone, reason, checkup->now_ms);
}

struct print_text doctor_time(const struct doctor_context *checkup, int64_t at_ms)
{
    return local_time_short(checkup->zone.zone, at_ms / 1000 * 1000, checkup->now_ms);
}

// ---- queries ----

void doctor_send(struct doctor_context *checkup, const struct control_request *request)
{
    if (!checkup->timed_out)
        client_send(&checkup->client, request);
}

static void record_unreachable(struct doctor_context *checkup, const char *node)
{
    for (size_t i = 0; i < checkup->unreachable_count; i++)
        if (strcmp(checkup->unreachable[i], node) == 0)
            return;
    *APPEND(checkup->unreachable, checkup->unreachable_count, checkup->unreachable_capacity) =
        doctor_copy(checkup, node);
}

bool doctor_next(struct doctor_context *checkup, enum control_reply_kind kind,
                 struct control_reply *ret_reply)
{
    if (!checkup->timed_out && client_next(&checkup->client, kind, ret_reply))
        return true;
    for (size_t i = 0; i < checkup->client.end.unreachable_count; i++)
        record_unreachable(checkup, checkup->client.end.unreachable[i]);
    return false;
}

bool doctor_has_time(const struct doctor_context *checkup)
{
    return !checkup->timed_out && clock_now_ms() < checkup->until_ms;
}

// ---- nodes ----

void doctor_fetch_members(struct doctor_context *checkup)
{
    struct control_reply reply;
    doctor_send(checkup, &(struct control_request){.kind = CONTROL_MEMBERS});
    while (doctor_next(checkup, CONTROL_REPLY_MEMBER, &reply)) {
        struct control_member member = reply.is.member;
        member.name = doctor_copy(checkup, member.name);
        member.address = doctor_copy(checkup, member.address);
        member.version = doctor_copy(checkup, member.version);
        if (member.state != CONTROL_LEFT)
            *APPEND(checkup->members, checkup->member_count, checkup->member_capacity) = member;
    }
}

bool doctor_is_offline(const struct doctor_context *checkup, const char *node)
{
    for (size_t i = 0; i < checkup->member_count; i++)
        if (strcmp(checkup->members[i].name, node) == 0 && checkup->members[i].state != CONTROL_DEAD)
            return false;
    return true;
}

void doctor_add_unreachable(struct doctor_context *checkup)
{
    const size_t count = checkup->unreachable_count;
    CLEANUP(buffer_deinit) struct buffer names = {0};
    for (size_t i = 0; i < MIN_OF(count, (size_t)DOCTOR_NAMED_MAX); i++)
        buffer_add_format(&names, "%s%s", i ? ", " : "", checkup->unreachable[i]);
    if (count > DOCTOR_NAMED_MAX)
        buffer_add_format(&names, " and %zu more", count - DOCTOR_NAMED_MAX);
    buffer_add_u8(&names, 0);
    if (count)
        report_skipped(&checkup->report, "runs and logs on %s (unreachable)", (const char *)names.data);
}
