#include "node/cli/agent/prospect.h"

#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "node/cli/output/print.h"
#include "node/io/clock.h"
#include "node/io/runner/exec/flaw.h"
#include "proto/reason.h"

struct looking {
    struct prospect *prospect;
    const struct definition *definition;
    const char *node; // this machine
};

void prospect_deinit(struct prospect *prospect)
{
    demand_nodes_deinit(&prospect->nodes);
}

PRINTF_LIKE(2, 3)
static void say(const struct looking *looking, const char *format, ...)
{
    char text[1024], job[NAME_JOB_ROOM];
    FORMAT_TEXT(text, format);
    name_join_job(looking->definition->namespace_name, looking->definition->name, job);
    if (++looking->prospect->notice_count <= PROSPECT_NOTICE_COUNT_MAX)
        print_notice("%s: %s", name_short_job(job), text);
    else if (looking->prospect->notice_count == PROSPECT_NOTICE_COUNT_MAX + 1)
        print_notice("more jobs are like these; the rest was not looked at");
}

static void look_at_program(const struct looking *looking)
{
    const struct flaw_subject subject = flaw_subject_of(looking->definition, looking->node);
    struct flaw flaw;
    flaw_find(&subject, flaw_search_path(looking->definition), &flaw);
    if (flaw_is_fatal(&subject, &flaw))
        say(looking, "%s", reason_text(flaw_explain(&subject, &flaw).packed).text);
}

// What may not be looked at may be there.
static void look_at_directory(const struct looking *looking, const char *path)
{
    if (path && path[0] == '/' && access(path, F_OK) != 0 && (errno == ENOENT || errno == ENOTDIR))
        say(looking, "there is no directory %s on %s", path, looking->node);
}

static void look_at_user(const struct looking *looking)
{
    const char *user = looking->definition->user;
    char *known = looking->prospect->known_user;
    if (strcmp(user, known) == 0 || getpwnam(user))
        memcpy(known, user, NAME_ROOM);
    else
        say(looking, "there is no user %s on %s", user, looking->node);
}

// "rsync -a /a /b" in quotes, where a path with a blank in it is not.
static bool is_line(const struct definition *definition)
{
    const char *first = definition->argument_count == 1 ? definition->argv[0] : "";
    return strchr(first, ' ') && access(first, F_OK) != 0;
}

static void look(const struct looking *looking)
{
    const struct definition *definition = looking->definition;
    if (is_line(definition))
        say(looking, "there is no command \"%.200s\"; for a line of the shell write --shell \"%.200s\"",
            definition->argv[0], definition->argv[0]);
    else if (looking->node)
        look_at_program(looking);
    if (!looking->node)
        return;
    look_at_user(looking);
    look_at_directory(looking, definition->directory);
}

size_t prospect_tell(struct prospect *prospect, struct session *session, const struct definition *definition)
{
    struct looking looking = {.prospect = prospect, .definition = definition};
    const struct demand_nodes *nodes = &prospect->nodes;
    size_t count = 0;
    if (demand_nodes_ask(&session->client, &prospect->nodes) != COMMAND_DONE)
        return 0;
    for (const struct control_member *member = nodes->members;
         nodes->count && member < nodes->members + nodes->count; member++) {
        if (!demand_may_run(&session->signer, definition, member))
            continue;
        count++;
        looking.node = member->self ? member->name : looking.node;
    }
    if (prospect->notice_count <= PROSPECT_NOTICE_COUNT_MAX)
        look(&looking);
    return count;
}

static bool is_meant_for_some(const struct definition *definition)
{
    return definition->node[0] || definition->prefer[0] || definition->where.count ||
           definition->spread == DEFINITION_SPREAD_ALL || definition->parts.kind == PARTS_ROLLING;
}

void prospect_tell_others(struct prospect *prospect, struct session *session,
                          const struct definition *definition)
{
    const struct looking looking = {.prospect = prospect, .definition = definition};
    const uint64_t begun_ms = clock_now_ms();
    struct control_reply reply;
    char job[NAME_JOB_ROOM];
    if (!is_meant_for_some(definition) || is_line(definition) || prospect->waited_ms >= PROSPECT_WAIT_MS ||
        prospect->notice_count > PROSPECT_NOTICE_COUNT_MAX)
        return;
    name_join_job(definition->namespace_name, definition->name, job);
    client_send(&session->client, &(struct control_request){.kind = CONTROL_LOOK, .job = job});
    while (client_next(&session->client, CONTROL_REPLY_STORY, &reply))
        say(&looking, "%s", reason_text(reply.is.story.what).text);
    prospect->waited_ms += session->client.end.exit_status ? PROSPECT_WAIT_MS : clock_now_ms() - begun_ms;
}
