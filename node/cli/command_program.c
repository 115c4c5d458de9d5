// The table of commands: those about the program itself.
#include "node/cli/command_group.h"
#include "node/cli/commands.h"

static const struct command COMMANDS[] = {
    {
        .name = "version",
        .arguments = {"", 0, 0},
        .help = "what this program is",
        .example = "version",
        .run = commands_version,
    },
    {
        .name = "help",
        .arguments = {"[COMMAND]", 0, 1},
        .help = "all commands, or one with its options",
        .example = "help add",
        .run = commands_help,
    },
    {
        .name = "completion",
        .arguments = {"bash|zsh|fish [-- WORD...]", 1, 1},
        .takes_rest = true,
        .help = "a script that lets the shell complete katydid commands",
        .example = "completion bash > ~/.local/share/bash-completion/completions/katydid",
        .run = commands_completion,
        .details = "The script asks this command again at each press of the tab key: with the words\n"
                   "of a line behind --, it prints what the last of them may become.\n",
    },
};

const struct command_group command_program = {"This program", COMMANDS, COUNT_OF(COMMANDS)};
