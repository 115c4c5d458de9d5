// `pause`, `resume`, `rm`: what stops a job, and what lets it go on.
#include <string.h>

#include "crdt/scope.h"
#include "node/cli/agent/job_view.h"
#include "node/cli/agent/option.h"
#include "node/cli/agent/session.h"
#include "node/cli/commands.h"
#include "node/cli/job/zone_file.h"
#include "node/cli/output/print.h"
#include "node/core/calendar/duration.h"
#include "node/core/calendar/trigger_error.h"
#include "node/io/clock.h"

static void print_done(const struct command_line *line, const struct session *session, const char *what,
                       const struct record_id *record)
{
    if (command_line_has(line, "json"))
        document_print(json_pack("{s:s, s:s, s:o}", "name", job_view_short(session->view.job), "done", what,
                                 "record", document_hex(record, sizeof *record)));
    else
        print_line("%s %s", what, job_view_short(session->view.job));
}

// --until TIME or --for DUR; 0: until resumed.
static int read_end(const struct command_line *line, int64_t *ret_until_ms)
{
    const char *until = command_line_find(line, "until"), *length = command_line_find(line, "for");
    struct zone_file zone;
    struct typed_time time = {0};
    struct trigger_error error;
    uint64_t length_ms = 0;
    int64_t now_ms = clock_wall_ms();
    *ret_until_ms = 0;
    if (until && length)
        return print_usage("--until and --for together; choose one");
    if (length && (!duration_parse(length, &length_ms, &error) || length_ms == 0))
        return print_usage("--for %s: %s", length,
                           length_ms ? error.text : "no time at all; write a duration like 90s or 5m");
    if (length)
        *ret_until_ms = now_ms + (int64_t)length_ms;
    if (!until)
        return COMMAND_DONE;
    zone_file_open_local(&zone);
    struct typed_time_context context = {zone.zone, now_ms, TYPED_TIME_FUTURE};
    int status = option_time(line, "until", &context, &time);
    if (status != COMMAND_DONE)
        return status;
    if (time.ms <= now_ms)
        return print_usage("--until %s: that time has passed", until);
    *ret_until_ms = time.ms;
    return COMMAND_DONE;
}

int commands_pause(const struct command_line *line)
{
    struct session session;
    struct buffer record = {0};
    int64_t until_ms;
    int status = read_end(line, &until_ms);
    if (status != COMMAND_DONE)
        return status;
    status = session_open_job(line, SCOPE_PAUSE, &session);
    if (status == COMMAND_DONE) {
        const struct definition *definition = &session.view.signed_.definition;
        struct pause pause = {
            .life = definition->life,
            .stamp = sign_stamp(&session.signer),
            .until_ms = until_ms,
            .note = command_line_find(line, "note"),
        };
        memcpy(pause.namespace_name, definition->namespace_name, NAME_ROOM);
        memcpy(pause.name, definition->name, NAME_ROOM);
        struct record_id id = sign_pause(&session.signer, &pause, &record);
        status = session_put(&session, &record);
        if (status == COMMAND_DONE)
            print_done(line, &session, "paused", &id);
    }
    session_close(&session);
    return status;
}

// The ids of the pauses seen: only these are lifted, so a pause made meanwhile elsewhere stays.
static int collect_pauses(const struct session *session, struct hash ids[LIMIT_LIFTED_PAUSE_COUNT_MAX],
                          size_t *ret_count)
{
    const struct control_job *row = session->view.row;
    *ret_count = 0;
    for (size_t i = 0; i < row->pause_count && i < LIMIT_LIFTED_PAUSE_COUNT_MAX; i++) {
        struct trust_pause pause;
        int status = trust_open_pause(&session->trust, session->view.job, row->pauses[i], &pause);
        if (status != COMMAND_DONE)
            return status;
        ids[(*ret_count)++] = pause.id.hash;
        trust_close_pause(&pause);
    }
    return COMMAND_DONE;
}

int commands_resume(const struct command_line *line)
{
    struct session session;
    struct buffer record = {0};
    struct hash ids[LIMIT_LIFTED_PAUSE_COUNT_MAX];
    size_t count = 0;
    int status = session_open_job(line, SCOPE_PAUSE, &session);
    if (status == COMMAND_DONE)
        status = collect_pauses(&session, ids, &count);
    if (status == COMMAND_DONE && count == 0) {
        print_notice("%s is not paused; nothing was done", job_view_short(session.view.job));
    } else if (status == COMMAND_DONE) {
        const struct definition *definition = &session.view.signed_.definition;
        struct pause resume = {
            .life = definition->life,
            .stamp = sign_stamp(&session.signer),
            .lifts = ids,
            .lift_count = count,
        };
        memcpy(resume.namespace_name, definition->namespace_name, NAME_ROOM);
        memcpy(resume.name, definition->name, NAME_ROOM);
        struct record_id id = sign_pause(&session.signer, &resume, &record);
        status = session_put(&session, &record);
        if (status == COMMAND_DONE)
            print_done(line, &session, "resumed", &id);
    }
    session_close(&session);
    return status;
}

int commands_rm(const struct command_line *line)
{
    struct session session;
    struct buffer record = {0};
    int status = session_open_job(line, SCOPE_DEFINE, &session);
    if (status == COMMAND_DONE) {
        const struct definition *definition = &session.view.signed_.definition;
        struct removal removal = {.life = definition->life + 1, .stamp = sign_stamp(&session.signer)};
        memcpy(removal.namespace_name, definition->namespace_name, NAME_ROOM);
        memcpy(removal.name, definition->name, NAME_ROOM);
        struct record_id id = sign_removal(&session.signer, &removal, &record);
        status = session_put(&session, &record);
        if (status == COMMAND_DONE)
            print_done(line, &session, "removed", &id);
    }
    session_close(&session);
    return status;
}
