// the `clock` command, which shows how accurate this node's clock is, and `clock trust`, with which a user
// declares it correct.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/client/client.h"
#include "node/cli/commands.h"
#include "node/cli/jobfile/zone_file.h"
#include "node/cli/output/local_time.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"

static json_t *clock_document(const struct control_status *status)
{
    bool has_bound = status->clock_error_ms && status->clock_error_ms < UINT32_MAX;
    return json_pack("{s:o, s:o, s:b, s:s, s:o, s:I, s:I}", "node", document_text(status->node_name), "time",
                     document_time(status->wall_ms), "trusted", status->clock_trusted, "reason",
                     reason_text(status->clock_reason).text, "error_ms",
                     has_bound ? json_integer(status->clock_error_ms) : json_null(), "offset_ms",
                     (json_int_t)status->clock_offset_ms, "peers", (json_int_t)status->clock_peers);
}

// Prints the clock's error bound. The agent rounds the bound up to fixed steps; UINT32_MAX means over a
// minute and 0 means unknown.
static void print_error(uint32_t error_ms)
{
    if (!error_ms)
        print_line(
            "error     unknown: this clock is not synchronized, and there is no other clock to compare with");
    else if (error_ms == UINT32_MAX)
        print_line("error     more than a minute");
    else
        print_line("error     at most %s", print_duration(error_ms).text);
}

// Prints this clock's offset from the median of all clocks, including this one.
static void print_others(uint32_t count, int64_t offset_ms)
{
    const char *plural = count == 1 ? "" : "s";
    if (!count)
        print_line("others    none could be compared");
    else if (!offset_ms)
        print_line("others    %u other node%s; this clock is the median", count, plural);
    else
        print_line("others    %u other node%s; this clock is %s %s the median", count, plural,
                   print_duration(llabs(offset_ms)).text, offset_ms < 0 ? "behind" : "ahead of");
}

static void print_clock(const struct control_status *status)
{
    print_line("node      %s", status->node_name);
    print_line("clock     %s", local_time_long(zone_file_local().zone, status->wall_ms).text);
    print_line("trusted   %s%s%s", status->clock_trusted ? "yes" : "no", status->clock_reason[0] ? ": " : "",
               reason_text(status->clock_reason).text);
    print_error(status->clock_error_ms);
    print_others(status->clock_peers, status->clock_offset_ms);
}

static int show_clock(struct client *client)
{
    struct control_reply reply;
    RETURN_IF_ERROR(client_query_self(client, &reply));
    RESULT_SHOW(clock_document(&reply.is.status), print_clock(&reply.is.status));
    return COMMAND_DONE; // the command succeeds even if it reports that the clock is not trusted
}

static int trust(const struct command_line *line, struct client *client)
{
    struct control_request request = {.kind = CONTROL_CLOCK_TRUST, .undo = command_line_has(line, "undo")};
    struct control_reply reply;
    char node[NAME_SIZE] = "";
    if (client_query_self(client, &reply) == COMMAND_DONE)
        snprintf(node, sizeof node, "%s", reply.is.status.node_name);
    if (client_execute(client, &request) != COMMAND_DONE)
        return client_end(client);
    RESULT_SHOW(json_pack("{s:o, s:b, s:s}", "node", document_text(node), "vouched", !request.undo, "text",
                          client->end.text),
                print_line("%s", client->end.text));
    return COMMAND_DONE;
}

int commands_clock(const struct command_line *line)
{
    CLEANUP(client_close) struct client client = {0};
    const char *action = command_line_argument(line, 0);
    if (action && strcmp(action, "trust") != 0)
        return print_usage("clock %s: expected `katydid clock` or `katydid clock trust`", action);
    if (!action && command_line_has(line, "undo"))
        return print_usage("--undo applies only to `clock trust`");
    RETURN_IF_ERROR(client_open(line, &client));
    return action ? trust(line, &client) : show_clock(&client);
}
