// Shell tab completion. Each shell's script passes the words of the command line to `katydid completion` and
// shows the result, so all shells behave alike and a saved script never goes out of date. If there are no
// candidates, the shell completes file names.
#include <ctype.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "node/cli/client/client.h"
#include "node/cli/client/directory_location.h"
#include "node/cli/commands.h"
#include "node/cli/help_topics.h"
#include "node/cli/output/print.h"
#include "proto/base/base.h"
#include "proto/base/name_validation.h"

enum { TIMEOUT_MS = 2000 }; // short, because the user is waiting after pressing Tab

static const struct shell {
    const char *name;
    // Character between a completion and its description, or 0 if the shell shows no descriptions
    char separator;
    const char *script;
} SHELLS[] = {
    {"bash", 0,
     "_katydid() {\n"
     "    mapfile -t COMPREPLY < <(\"${1/#\\~/$HOME}\" completion bash -- \\\n"
     "        \"${COMP_WORDS[@]:1:COMP_CWORD-1}\" \"$2\" 2>/dev/null)\n"
     "}\n"
     "complete -o default -F _katydid katydid\n"},
    {"zsh", ':',
     "#compdef katydid\n"
     "_katydid() {\n"
     "    local -a offers\n"
     "    offers=(${(f)\"$(${~words[1]} completion zsh -- \\\n"
     "        \"${(@Q)words[2,CURRENT-1]}\" \"$PREFIX\" 2>/dev/null)\"})\n"
     "    if (($#offers)); then _describe katydid offers; else compset -P '--*='; _files; fi\n"
     "}\n"
     "# From a folder of $fpath this file is itself the first completion.\n"
     "if [[ $funcstack[1] == _katydid ]]; then _katydid \"$@\"; else compdef _katydid katydid; fi\n"},
    {"fish", '\t',
     "function __katydid_offers\n"
     "    set -l words (commandline -opc)\n"
     "    set -l word (commandline -ct)\n"
     "    set -g __katydid_offers ($words[1] completion fish -- $words[2..-1] \"$word\" 2>/dev/null)\n"
     "    set -q __katydid_offers[1]\n"
     "end\n"
     "complete -c katydid -n __katydid_offers -f -a '$__katydid_offers'\n"},
};

struct completion {
    const struct command_table *table;
    const struct shell *shell;
    const struct command *command;       // the command, or NULL if not typed yet
    const struct command_option *option; // the option whose value comes next, or NULL
    size_t argument_count;
    const char *directory; // the value of --dir, or NULL
    const char *word;      // the partial word to complete
    int head_size;         // length of the `--option=` prefix of `word`, or 0
};

// ---- parsing a command line that may be incomplete ----

static void read_value(struct completion *completion, const char *value)
{
    if (completion->option && strcmp(completion->option->name, "dir") == 0)
        completion->directory = value;
    completion->option = NULL;
}

static void read_option(struct completion *completion, const char *word)
{
    const struct command_option *option = command_find_option(completion->command, word);
    completion->option = option && option->argument ? option : NULL;
    if (strchr(word, '='))
        read_value(completion, strchr(word, '=') + 1);
}

// Parses the words before the cursor. Returns false if nothing can be completed: after `--` or an unknown
// command.
static bool read_words(struct completion *completion, const char *const *words, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(words[i], "=") == 0 || strcmp(words[i], ":") == 0) // bash splits words at = and :
            i += !completion->option;
        else if (completion->option)
            read_value(completion, words[i]);
        else if (strcmp(words[i], "--") == 0)
            return false;
        else if (strncmp(words[i], "--", 2) == 0)
            read_option(completion, words[i]);
        else if (completion->command)
            completion->argument_count++;
        else if (!(completion->command = command_find(completion->table, words[i])))
            return false;
    }
    return true;
}

// ---- printing candidates ----

static void offer(const struct completion *completion, const char *word, const char *help)
{
    const char *typed = completion->word + completion->head_size;
    if (strncmp(word, typed, strlen(typed)) != 0)
        return;
    printf("%.*s%s", completion->head_size, completion->word, word);
    if (help && completion->shell->separator)
        printf("%c%s", completion->shell->separator, help);
    putchar('\n');
}

static void offer_commands(const struct completion *completion)
{
    for (size_t i = 0; i < command_count(completion->table); i++)
        offer(completion, command_get(completion->table, i)->name, command_get(completion->table, i)->help);
}

static void offer_options(const struct completion *completion, const struct command *command)
{
    const struct command_option *option;
    for (size_t i = 0; (option = command_option_at(command, i)); i++)
        offer(completion, print_format("--%s", option->name).text, option->help);
    if (command != &command_global)
        offer_options(completion, &command_global);
}

static bool wait_briefly(void *context, int socket)
{
    (void)context;
    return poll(&(struct pollfd){.fd = socket, .events = POLLIN}, 1, TIMEOUT_MS) > 0;
}

// Offers `text` as a completion only if it is a valid name. Valid names contain no special characters, so a
// malicious agent cannot inject text into the shell's command line.
static void offer_name(const struct completion *completion, const char *text)
{
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
    if (name_split_job(text, namespace_name, name))
        offer(completion, text, NULL);
}

static void offer_names(const struct completion *completion, enum control_request_kind kind)
{
    AUTO_FREE char *usual = location_dir(&(struct command_line){0});
    CLEANUP(client_close) struct client client = {0};
    if (client_open_quietly(completion->directory ? completion->directory : usual, &client)) {
        client.wait = wait_briefly;
        client_send(&client, &(struct control_request){.kind = kind});
        for (struct control_reply reply; client_next(&client, CONTROL_REPLY_END, &reply);) {
            if (reply.kind == CONTROL_REPLY_JOB)
                offer_name(completion, name_short_job(reply.is.job.job));
            else if (reply.kind == CONTROL_REPLY_MEMBER && reply.is.member.state != CONTROL_LEFT)
                offer_name(completion, reply.is.member.name);
        }
    }
}

// Prints completions taken from a usage string: the first word of each alternative in `[add NAME|rm NAME]` or
// `RUN|JOB`.
static void offer_usage(const struct completion *completion, const char *usage)
{
    for (const char *at = usage; at; at = strchr(at, '|')) {
        at += strspn(at, "|[");
        const struct print_text word = print_format("%.*s", (int)strcspn(at, "|[] ."), at);
        if (islower((unsigned char)word.text[0]))
            offer(completion, word.text, NULL);
        else if (strcmp(word.text, "JOB") == 0)
            offer_names(completion, CONTROL_JOBS);
        else if (strcmp(word.text, "NODE") == 0)
            offer_names(completion, CONTROL_MEMBERS);
        else if (strcmp(word.text, "COMMAND") == 0)
            offer_commands(completion);
        for (size_t i = 0; strcmp(word.text, "TOPIC") == 0 && help_topics[i].name; i++)
            offer(completion, help_topics[i].name, help_topics[i].summary);
    }
}

static void offer_next(struct completion *completion)
{
    const char *word = completion->word, *equals = strchr(word, '=');
    if (!completion->option && equals && strncmp(word, "--", 2) == 0) {
        completion->option = command_find_option(completion->command, word);
        completion->head_size = (int)(equals + 1 - word);
    }
    const struct command_option *option = completion->option;
    const struct command *command = completion->command;
    if (option && option->argument)
        offer_usage(completion, strcmp(option->name, "node") == 0 ? "NODE" : option->argument);
    else if (word[0] == '-' || (command && completion->argument_count >= command->arguments.count_max))
        offer_options(completion, command);
    else if (!command)
        offer_commands(completion);
    else if (completion->argument_count == 0)
        offer_usage(completion, command->arguments.usage);
}

int commands_completion(const struct command_line *line)
{
    const char *name = command_line_argument(line, 0);
    struct completion completion = {.table = line->table,
                                    .word = line->rest_count ? line->rest[line->rest_count - 1] : NULL};
    for (size_t i = 0; i < COUNT_OF(SHELLS); i++) {
        if (strcmp(name, SHELLS[i].name) == 0)
            completion.shell = &SHELLS[i];
    }
    if (!completion.shell)
        return print_usage("no completion for `%s`; use bash, zsh or fish", name);
    if (!completion.word)
        fputs(completion.shell->script, stdout);
    else if (read_words(&completion, line->rest, line->rest_count - 1))
        offer_next(&completion);
    return COMMAND_DONE;
}
