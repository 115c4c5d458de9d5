#include "node/cli/client/changes.h"

#include <poll.h>

#include "node/cli/command.h"
#include "node/os/clock.h"

enum {
    GATHER_MS_MIN = 2,
    GATHER_MS_MAX = 250,
    BLIND_MS_MIN = 50, // the pause if the agent reports no changes
    BLIND_MS_MAX = 1000,
    LIMIT_MS_MIN = 1000,
};

static uint64_t clamp_ms(uint64_t ms, uint64_t min_ms, uint64_t max_ms)
{
    return MIN_OF(MAX_OF(ms, min_ms), max_ms);
}

void changes_follow(struct client *client, struct control_request request)
{
    request.follow = !client->remote;
    client_send(client, &request);
}

bool changes_wait(struct client *client, uint64_t since_ms, uint32_t limit_ms)
{
    const struct control_request request = {.kind = CONTROL_WAIT, .follow = true, .limit = limit_ms};
    client->patience_ms = limit_ms;
    const int status = client->remote ? COMMAND_FAILED : client_execute(client, &request);
    client->patience_ms = 0;
    if (status == COMMAND_NOT_FOUND)
        return false;
    const uint64_t waited_ms = clock_now_ms() - since_ms;
    (void)poll(NULL, 0,
               (int)(status == COMMAND_DONE ? clamp_ms(waited_ms / 16, GATHER_MS_MIN, GATHER_MS_MAX)
                                            : clamp_ms(waited_ms / 4, BLIND_MS_MIN, BLIND_MS_MAX)));
    return true;
}

void changes_await(struct client *client, uint64_t since_ms)
{
    (void)changes_wait(client, since_ms,
                       (uint32_t)clamp_ms((clock_now_ms() - since_ms) / 2, LIMIT_MS_MIN, CLIENT_TIMEOUT_MS));
}
