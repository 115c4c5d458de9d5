// The command table: version, help and shell completion.
#include "node/cli/command_group.h"
#include "node/cli/commands.h"

static const struct command COMMANDS[] = {
    {
        .name = "version",
        .arguments = {"", 0, 0},
        .help = "print the version",
        .example = "version",
        .run = commands_version,
    },
    {
        .name = "help",
        .arguments = {"[COMMAND|TOPIC]", 0, 1},
        .help = "show help for a command or a topic",
        .example = "help add",
        .run = commands_help,
    },
    {
        .name = "completion",
        .arguments = {"bash|zsh|fish [-- WORD...]", 1, 1},
        .takes_rest = true,
        .help = "print a tab-completion script for a shell",
        .example = "completion bash > ~/.local/share/bash-completion/completions/katydid",
        .run = commands_completion,
        .details = "The script calls this command each time you press Tab. Given the words of a command line "
                   "after `--`, it prints the completions of the last word.",
    },
};

const struct command_group command_program = {"Other commands", COMMANDS, COUNT_OF(COMMANDS)};
