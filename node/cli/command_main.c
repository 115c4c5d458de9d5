// command_main.c - the entry point: runs a command, or one of the agent's child processes.
#include <sodium.h>
#include <string.h>

#include "node/cli/client/client.h"
#include "node/cli/client/directory_location.h"
#include "node/cli/client/short_name.h"
#include "node/cli/client/ssh_tunnel.h"
#include "node/cli/client/trust_verification.h"
#include "node/cli/command_group.h"
#include "node/cli/commands.h"
#include "node/cli/commands/fleet/upgrade_step.h"
#include "node/cli/files/copy_step.h"
#include "node/cli/files/files_process.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/io/daemon.h"
#include "node/os/agent_program.h"
#include "node/runner/exec/supervisor.h"
#include "node/runner/sandbox/network_child_supervisor.h"
#include "node/runner/upgrade/hot_upgrade.h"
#include "node/runner/watch/watch_process.h"

static const struct command_group *const GROUPS[] = {&command_fleet, &command_jobs, &command_batches,
                                                     &command_history, &command_program};
const struct command_table command_table = {GROUPS, COUNT_OF(GROUPS)};

// Flushes stdout and turns a write error, such as a full disk or a closed pipe, into a failure status.
static int flush_output(int status)
{
    if (fflush(stdout) == 0 && !ferror(stdout))
        return status;
    return status ? status : print_failure("the output could not be written: is the disk full?");
}

// Lets the program of `katydid upgrade` run the command. This version may be unable to parse it, so only
// --dir is read.
static void defer_to_upgrade(int argc, char **argv)
{
    const char *given = command_line_peek(&command_table, argc, argv, "dir");
    AUTO_FREE char *directory =
        given ? base_copy_text(given) : location_local_agent(&(struct command_line){0});
    const int error = hot_upgrade_is_resuming() ? 0 : program_defer(directory, argv);
    if (error)
        print_notice("cannot execute the upgraded program in %s/" PROGRAM_FOLDER
                     ", so version " KATYDID_VERSION " runs: %s",
                     directory, strerror(-error));
}

// Serves `--url ssh://` for another machine. `given` is the node's directory, or NULL.
static int serve_tunnel(const char *given)
{
    CLEANUP(client_close) struct client client = {0};
    AUTO_FREE char *directory =
        given ? base_copy_text(given) : location_local_agent(&(struct command_line){0});
    struct tunnel_host host;
    struct pin pin;
    RETURN_IF_ERROR(client_open_at(directory, &client));
    client_close(&client);
    RETURN_IF_ERROR(trust_load_pin(directory, &pin));
    snprintf(host.owner, sizeof host.owner, "%s", location_owner(directory));
    snprintf(host.user, sizeof host.user, "%s", location_user() ? location_user() : "-");
    tunnel_serve(&pin, &host, client_connect_raw, directory);
    return COMMAND_DONE;
}

static int run(struct command_line *line)
{
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    RETURN_IF_ERROR(location_check(line));
    if (command_line_has(line, "json")) {
        if (line->command->refuses_json)
            return print_usage("`katydid %s` has no JSON output; leave out --json", line->command->name);
        result_select_json();
    }
    short_name_expand(line, &arena);
    const int status = line->command->run(line);
    if (status != COMMAND_DONE)
        client_notice_changes();
    return status;
}

int command_main(int argc, char **argv)
{
    struct command_line line;
    if (argc > 1 && strcmp(argv[1], CHILD_ARGUMENT) == 0)
        return daemon_main(argc, argv);
    if (argc == 2 + WATCH_ARGUMENT_COUNT && strcmp(argv[1], WATCH_ARGUMENT) == 0)
        return watch_main((const char *const *)&argv[2]);
    if (argc == 2 && strcmp(argv[1], SUPERVISOR_ARGUMENT) == 0)
        supervisor_main();
    if (sodium_init() < 0)
        return print_failure("cannot initialize libsodium: is a source of entropy available?");
    if (argc == 2 && strcmp(argv[1], FILES_HELPER_ARGUMENT) == 0)
        files_process_main();
    if (argc > 1 && strcmp(argv[1], COPY_STEP_ARGUMENT) == 0)
        return copy_step_main(argc - 2, argv + 2);
    if (argc > 1 && strcmp(argv[1], HOT_UPGRADE_STEP) == 0)
        return flush_output(upgrade_step_main(argc - 2, argv + 2));
    defer_to_upgrade(argc, argv);
    if (argc > 1 && strcmp(argv[1], TUNNEL_ARGUMENT) == 0)
        return serve_tunnel(argc > 3 ? argv[3] : NULL);
    int status = command_line_parse(&command_table, argc, argv, &line);
    if (status == 0)
        status = line.wants_help ? commands_help(&line) : run(&line);
    command_line_deinit(&line);
    return flush_output(status);
}
