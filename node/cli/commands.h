// commands.h - the command handlers, each defined in a file named after its command or a related one.
//
// Each returns the exit status (enum command_status). On failure it first prints a one-line error to stderr.
#ifndef NODE_CLI_COMMANDS_H
#define NODE_CLI_COMMANDS_H

#include "node/cli/command_line_parser.h"

int commands_add(const struct command_line *line);
int commands_agent(const struct command_line *line);
int commands_apply(const struct command_line *line);
int commands_backup(const struct command_line *line);
int commands_submit(const struct command_line *line);
int commands_wait(const struct command_line *line);
int commands_batches(const struct command_line *line);
int commands_retry(const struct command_line *line);
int commands_graph(const struct command_line *line);
int commands_cancel(const struct command_line *line);
int commands_check(const struct command_line *line);
int commands_clock(const struct command_line *line);
int commands_completion(const struct command_line *line);
int commands_doctor(const struct command_line *line);
int commands_drain(const struct command_line *line);
int commands_edit(const struct command_line *line);
int commands_history(const struct command_line *line);
int commands_revert(const struct command_line *line);
int commands_exec(const struct command_line *line);
int commands_cp(const struct command_line *line);
int commands_fetch(const struct command_line *line);
int commands_upgrade(const struct command_line *line);
int commands_emit(const struct command_line *line);
int commands_expel(const struct command_line *line);
int commands_export(const struct command_line *line);
int commands_help(const struct command_line *line);
int commands_import(const struct command_line *line);
int commands_init(const struct command_line *line);
int commands_invite(const struct command_line *line);
int commands_jobs(const struct command_line *line);
int commands_join(const struct command_line *line);
int commands_key(const struct command_line *line);
int commands_label(const struct command_line *line);
int commands_role(const struct command_line *line);
int commands_leave(const struct command_line *line);
int commands_logs(const struct command_line *line);
int commands_members(const struct command_line *line);
int commands_next(const struct command_line *line);
int commands_owner(const struct command_line *line);
int commands_pause(const struct command_line *line);
int commands_queue(const struct command_line *line);
int commands_rejoin(const struct command_line *line);
int commands_restart(const struct command_line *line);
int commands_resume(const struct command_line *line);
int commands_rm(const struct command_line *line);
int commands_run(const struct command_line *line);
int commands_runs(const struct command_line *line);
int commands_secret(const struct command_line *line);
int commands_service(const struct command_line *line);
int commands_set(const struct command_line *line);
int commands_show(const struct command_line *line);
int commands_status(const struct command_line *line);
int commands_timeline(const struct command_line *line);
int commands_top(const struct command_line *line);
int commands_min_version(const struct command_line *line);
int commands_default_user(const struct command_line *line);
int commands_voters(const struct command_line *line);
int commands_web(const struct command_line *line);
int commands_version(const struct command_line *line);
int commands_hook(const struct command_line *line);
int commands_schema(const struct command_line *line);
int commands_notify(const struct command_line *line);
int commands_why(const struct command_line *line);

#endif
