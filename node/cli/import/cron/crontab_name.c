#include "node/cli/import/cron/crontab_name.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "node/cli/output/print.h"
#include "proto/base/name_validation.h"

enum { WORD_SIZE = 64 };

static const char GAPS[] = " \t\"'", ENDS[] = ";&|(){}`\n";

// Space-separated name patterns for finding the main program in a command line. A setup command (such as cd)
// is skipped together with its arguments. After a wrapper (such as nice), the search continues with the
// command that it wraps.
static const char SETUP_COMMANDS[] =
    "cd test [ [[ command which type hash sleep . source export set umask for "
    "case fi done exit true : pgrep pidof";
static const char WRAPPERS[] =
    "if then else elif while until do ! exec env nice ionice chrt sudo doas time timeout "
    "nohup setsid chronic cronic run-one flock busybox systemd-cat";
static const char INTERPRETERS[] =
    "sh bash dash ash zsh ksh php php?.? php? python python? python?.* perl ruby node";
static const char WITH_VALUE[] = "-u -g -d -t"; // options of sudo, php, systemd-cat that take a value

static bool is_among(const char *word, const char *patterns)
{
    char pattern[WORD_SIZE];
    for (size_t size; *patterns; patterns += size + (patterns[size] == ' ')) {
        size = strcspn(patterns, " ");
        snprintf(pattern, sizeof pattern, "%.*s", (int)size, patterns);
        if (name_glob(pattern, word))
            return true;
    }
    return false;
}

// Reads the next word of a simple command, without any directory prefix. Returns false at the end of the
// command.
static bool next_word(const char **at, char ret_word[WORD_SIZE], bool *ret_is_operand)
{
    const char *start = *at + strspn(*at, GAPS), *end = start, *base = start;
    for (; *end && !strchr(GAPS, *end) && !strchr(ENDS, *end); end++)
        if (*end == '/' && end[1] && !strchr(GAPS, end[1]))
            base = end + 1;
    size_t size = (size_t)(end - start);
    *ret_is_operand = *start != '-' && !memchr(start, '=', size) && !memchr(start, '>', size) &&
                      strspn(start, "0123456789.") + (size > 1) < size;
    snprintf(ret_word, WORD_SIZE, "%.*s", (int)MIN_OF(end - base, WORD_SIZE - 1), base);
    *at = end;
    return size > 0;
}

// Finds the program that one simple shell command runs. Returns false if there is only setup (cd, test), a
// wrapper or inline code; `ret_word` is then a fallback name, or empty.
static bool find_program(const char **at, char ret_word[WORD_SIZE])
{
    char word[WORD_SIZE];
    bool is_operand, skips = false;
    ret_word[0] = '\0';
    while (next_word(at, word, &is_operand)) {
        if (is_among(word, "-e -r -c") && is_among(ret_word, "perl ruby node php* python*"))
            return false; // an interpreter with inline code, like `perl -e`, has no script name
        bool is_program = strcmp(word, ".") == 0 || (is_operand && !skips);
        skips =
            is_among(word, WITH_VALUE) || (is_program ? strcmp(word, "flock") == 0 : skips && !is_operand);
        if (!is_program)
            continue;
        memcpy(ret_word, word, WORD_SIZE);
        if (is_among(word, ". source"))
            (void)next_word(at, ret_word, &is_operand);
        if (!is_among(word, WRAPPERS) && !is_among(word, INTERPRETERS))
            return !is_among(word, SETUP_COMMANDS);
    }
    return false;
}

// Finds the main program, and returns the text after it.
static const char *find_word(const char *command, char ret_word[WORD_SIZE])
{
    char word[WORD_SIZE];
    ret_word[0] = '\0';
    while (*(command += strspn(command, " \t;&|(){}`\n"))) {
        bool is_found = find_program(&command, word);
        if (is_found || (word[0] && !is_among(word, "fi done exit")))
            memcpy(ret_word, word, WORD_SIZE);
        if (is_found)
            break;
        command += strcspn(command, ";&|\n");
    }
    return command;
}

void crontab_name(const char *command, char *ret_name, size_t size)
{
    char word[WORD_SIZE];
    size_t length = 0;
    find_word(command, word);
    for (const char *c = word; *c && length + 1 < size; c++)
        if ((unsigned char)*c < 0x80 && (isalnum((unsigned char)*c) || (length && strchr("._-", *c))))
            ret_name[length++] = *c;
    ret_name[length] = '\0';
    if (!length)
        snprintf(ret_name, size, "job");
}

// Reads the next argument that can name a task. Names appear in alerts, so this skips what may be a
// credential: the value of an option, a URL, and a word with capitals or inner digits.
static bool next_task(const char **at, char ret_word[WORD_SIZE])
{
    bool is_operand, is_value = false;
    for (const char *start = *at; next_word(at, ret_word, &is_operand); start = *at) {
        const size_t size = (size_t)(*at - start);
        const char *digits = ret_word + strspn(ret_word, "abcdefghijklmnopqrstuvwxyz._-:");
        if (memchr(start, '>', size) || memchr(start, '<', size) || ret_word[0] == '#')
            return false;
        if (is_operand && !is_value && !memmem(start, size, "://", 3) &&
            islower((unsigned char)ret_word[0]) && strlen(digits) <= 2 &&
            !digits[strspn(digits, "0123456789")])
            return true;
        is_value = ret_word[0] == '-' && !strchr(ret_word, '=');
    }
    return false;
}

static json_int_t count_of(const json_t *counts, const char *program, const char *word)
{
    return json_integer_value(json_object_get(counts, print_format("%s %s", program, word).text));
}

void crontab_name_count(const char *command, json_t *counts)
{
    char program[WORD_SIZE], word[WORD_SIZE] = ""; // "" counts the program's lines
    command = find_word(command, program);
    do
        json_object_set_new(counts, print_format("%s %s", program, word).text,
                            json_integer(count_of(counts, program, word) + 1));
    while (next_task(&command, word));
}

void crontab_name_task(const char *command, const json_t *counts, char *ret_task, size_t size)
{
    char program[WORD_SIZE], word[WORD_SIZE], rarest[WORD_SIZE] = "";
    for (command = find_word(command, program); next_task(&command, word);)
        if (count_of(counts, program, word) < count_of(counts, program, rarest))
            memcpy(rarest, word, WORD_SIZE);
    snprintf(ret_task, size, "%s", rarest);
}
