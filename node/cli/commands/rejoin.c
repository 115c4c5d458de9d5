// `rejoin`: tells the agent where a node of its fleet is now, after all it knew of have moved.
#include "node/cli/agent/client.h"
#include "node/cli/agent/host.h"
#include "node/cli/commands.h"
#include "node/cli/output/document.h"
#include "node/cli/output/print.h"

static int rejoin(const struct command_line *line, struct client *client, const struct lookup *host)
{
    char texts[LIMIT_ADDRESS_COUNT_MAX][ADDRESS_TEXT_ROOM];
    const char *names[LIMIT_ADDRESS_COUNT_MAX];
    for (size_t i = 0; i < host->count; i++) {
        address_print(&host->addresses[i], texts[i]);
        names[i] = texts[i];
    }
    const struct control_request request = {
        .kind = CONTROL_REJOIN, .names = names, .name_count = host->count};
    client->awaited = "a node to answer there";
    if (client_tell(client, &request) != COMMAND_DONE)
        return client_end(client);
    if (command_line_has(line, "json"))
        document_print(json_pack("{s:s}", "text", client->end.text));
    else
        print_line("%s", client->end.text);
    return COMMAND_DONE;
}

int commands_rejoin(const struct command_line *line)
{
    struct client client = {.socket = -1};
    struct lookup host;
    int status = host_find("rejoin", command_line_argument(line, 0), HOST_PORT_DEFAULT, &host);
    if (status == COMMAND_DONE)
        status = client_open(line, &client);
    if (status == COMMAND_DONE)
        status = rejoin(line, &client, &host);
    client_close(&client);
    return status;
}
