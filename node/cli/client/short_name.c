#include "node/cli/client/short_name.h"

#include <string.h>

#include "node/cli/client/client.h"
#include "node/cli/client/directory_location.h"
#include "node/cli/output/arena_text.h"
#include "proto/base/time_units.h"
#include "proto/record/transient_job.h"

enum { SKEW_HOURS = 48 }; // how far the agent's clock may differ from this one
enum { HOUR_COUNT = TRANSIENT_LIFE_MS_MAX / HOUR_MS + 2 * SKEW_HOURS };
static_assert(HOUR_COUNT + 1 <= (int)CONTROL_NAME_COUNT_MAX, "one request names every possible expiry");

// Asks for the job under every expiry that it can have, which an agent of any version answers.
static const char *expand(const struct command_line *line, const char *typed, struct arena *arena)
{
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
    const char *names[HOUR_COUNT + 1], *found = typed;
    if (!name_split_job(typed, namespace_name, name) ||
        strlen(name) > TRANSIENT_PREFIX_SIZE_MAX + 1 + TRANSIENT_RANDOM_SIZE ||
        !transient_is_job(arena_text_format(arena, "%s.tmp000001", name)))
        return typed;
    const int64_t first_hour = MAX_OF(line->typed_ms / HOUR_MS - SKEW_HOURS, 0);
    names[HOUR_COUNT] = arena_text_format(arena, "%s/%s", namespace_name, name);
    for (int i = 0; i < HOUR_COUNT; i++)
        names[i] =
            arena_text_format(arena, "%s.tmp%06d", names[HOUR_COUNT], (int)((first_hour + i) % 1000000));
    AUTO_FREE char *directory = location_agent(line);
    CLEANUP(client_close) struct client client = {0};
    if (!client_open_quietly(directory, &client))
        return typed;
    size_t count = 0;
    client_send(&client, &(struct control_request){
                             .kind = CONTROL_JOBS, .names = names, .name_count = COUNT_OF(names)});
    for (struct control_reply reply; client_next(&client, CONTROL_REPLY_JOB, &reply); count++)
        for (int i = 0; i < HOUR_COUNT; i++) // the agent must not choose another job
            found = strcmp(names[i], reply.is.job.job) == 0 ? name_short_job(names[i]) : found;
    return count == 1 ? found : typed;
}

void short_name_expand(struct command_line *line, struct arena *arena)
{
    const struct command *command = line->command;
    const size_t count = command->arguments.count_max == SIZE_MAX ? SIZE_MAX : 1;
    for (size_t i = 0; strstr(command->arguments.usage, "JOB") && i < MIN_OF(line->argument_count, count);
         i++)
        line->arguments[i] = expand(line, line->arguments[i], arena);
}
