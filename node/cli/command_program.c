// The part of the command table with the commands for the version, help and shell completion.
#include "node/cli/command_group.h"
#include "node/cli/commands.h"

static const struct command_option HELP[] = {
    {"all", NULL, .help = "list every command or option, not only the common ones"},
};

static const struct command COMMANDS[] = {
    COMMAND("version", commands_version, "", 0, 0, "print the version", .reach = COMMAND_SSH_OR_HTTP,
            .example = "version"),
    COMMAND("help", commands_help, "[COMMAND|TOPIC]", 0, 1, "show help for a command or a topic",
            .reach = COMMAND_SSH_OR_HTTP, .example = "help add", .refuses_json = true, COMMAND_OPTIONS(HELP)),
    COMMAND("completion", commands_completion, "bash|zsh|fish [-- WORD...]", 1, 1,
            "print a tab-completion script for a shell", .reach = COMMAND_SSH_OR_HTTP,
            .example = "completion bash > ~/.local/share/bash-completion/completions/katydid",
            .takes_rest = true, .refuses_json = true,
            .details =
                "The script calls this command each time you press Tab. Given the words of a command line "
                "after `--`, it prints the completions of the last word."),
};

const struct command_group command_program = {"Other commands", COMMANDS, COUNT_OF(COMMANDS)};
