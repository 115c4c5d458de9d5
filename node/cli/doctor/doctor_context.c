#include "node/cli/doctor/doctor_context.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/output/arena_text.h"
#include "node/cli/output/local_time.h"
#include "node/os/clock.h"

static bool wait_for_agent(void *context, int socket)
{
    struct doctor_context *doctor = context;
    struct pollfd waiting = {.fd = socket, .events = POLLIN};
    int ready = 0;
    while (!doctor->timed_out && (ready = poll(&waiting, 1, DOCTOR_TIMEOUT_MS + doctor->extra_wait_ms)) < 0 &&
           errno == EINTR)
        ;
    doctor->timed_out = ready <= 0;
    return !doctor->timed_out;
}

bool doctor_open(struct doctor_context *doctor, const char *directory)
{
    doctor->arena.ceiling = doctor->report.arena.ceiling = SIZE_MAX;
    doctor->until_ms = clock_now_ms() + DOCTOR_BUDGET_MS;
    bool is_open = client_open_quietly(directory, &doctor->client);
    doctor->client.wait = wait_for_agent;
    doctor->client.wait_context = doctor;
    return is_open;
}

void doctor_close(struct doctor_context *doctor)
{
    client_close(&doctor->client);
    report_deinit(&doctor->report);
    arena_deinit(&doctor->arena);
    free(doctor->members);
    free(doctor->unreachable);
}

const char *doctor_copy(struct doctor_context *doctor, const char *text)
{
    return arena_text(&doctor->arena, bytes_of_text(text));
}

struct reason_text doctor_text(const struct doctor_context *doctor, const char *reason)
{
    return local_time_reason(doctor->zone.zone, reason, doctor->now_ms);
}

struct reason_text doctor_problem_text(const struct doctor_context *doctor, const char *reason,
                                       const char *job)
{
    const struct reason_command command = reason_command(reason, job);
    const struct reason_text full = doctor_text(doctor, reason);
    if (command.is_remote || arena_text_ends_with(full.text, print_format("`%s`", command.text).text))
        return local_time_reason_brief(doctor->zone.zone, reason, doctor->now_ms);
    return full;
}

struct print_text doctor_time(const struct doctor_context *doctor, int64_t at_ms)
{
    return local_time_short(doctor->zone.zone, at_ms / 1000 * 1000, doctor->now_ms);
}

// ---- queries ----

void doctor_send(struct doctor_context *doctor, const struct control_request *request)
{
    if (!doctor->timed_out)
        client_send(&doctor->client, request);
}

static void record_unreachable(struct doctor_context *doctor, const char *node)
{
    for (size_t i = 0; i < doctor->unreachable_count; i++)
        if (strcmp(doctor->unreachable[i], node) == 0)
            return;
    *APPEND(doctor->unreachable, doctor->unreachable_count, doctor->unreachable_capacity) =
        doctor_copy(doctor, node);
}

// Reports the first query that fails, because the checks would take its missing rows for good news.
static void check_answer(struct doctor_context *doctor)
{
    const struct control_reply *end = &doctor->client.end;
    if (doctor->timed_out || client_has_answer(&doctor->client) || end->exit_status == COMMAND_NOT_FOUND ||
        report_has_kind(&doctor->report, "agent"))
        return;
    report_add(&doctor->report, &(struct report_finding){.kind = "agent", .needs_action = true},
               "the agent could not answer a query, so this report may miss problems: %s", end->text);
}

bool doctor_next(struct doctor_context *doctor, enum control_reply_kind kind, struct control_reply *ret_reply)
{
    if (!doctor->timed_out && client_next(&doctor->client, kind, ret_reply))
        return true;
    for (size_t i = 0; i < doctor->client.end.unreachable_count; i++)
        record_unreachable(doctor, doctor->client.end.unreachable[i]);
    check_answer(doctor);
    return false;
}

bool doctor_has_time(const struct doctor_context *doctor)
{
    return !doctor->timed_out && clock_now_ms() < doctor->until_ms;
}

// ---- nodes ----

void doctor_fetch_members(struct doctor_context *doctor)
{
    struct control_reply reply;
    doctor_send(doctor, &(struct control_request){.kind = CONTROL_MEMBERS});
    while (doctor_next(doctor, CONTROL_REPLY_MEMBER, &reply)) {
        struct control_member member = reply.is.member;
        member.name = doctor_copy(doctor, member.name);
        member.address = doctor_copy(doctor, member.address);
        member.via = doctor_copy(doctor, member.via);
        member.version = doctor_copy(doctor, member.version);
        if (member.state != CONTROL_LEFT)
            *APPEND(doctor->members, doctor->member_count, doctor->member_capacity) = member;
    }
}

bool doctor_is_offline(const struct doctor_context *doctor, const char *node)
{
    for (size_t i = 0; i < doctor->member_count; i++)
        if (strcmp(doctor->members[i].name, node) == 0 && doctor->members[i].state != CONTROL_DEAD)
            return false;
    return true;
}

void doctor_add_unreachable(struct doctor_context *doctor)
{
    const size_t count = doctor->unreachable_count;
    CLEANUP(buffer_deinit) struct buffer names = {0};
    for (size_t i = 0; i < MIN_OF(count, (size_t)DOCTOR_NAMED_MAX); i++)
        buffer_add_format(&names, "%s%s", i ? ", " : "", doctor->unreachable[i]);
    if (count > DOCTOR_NAMED_MAX)
        buffer_add_format(&names, " and %zu more", count - DOCTOR_NAMED_MAX);
    buffer_add_u8(&names, 0);
    if (count)
        report_skipped(&doctor->report, "runs and logs on %s (unreachable)", (const char *)names.data);
}
