#include "tests/program/program.h"

#include <stdio.h>
#include <string.h>

static struct program_file *files;

void program_add(struct program_file *file)
{
    file->next = files;
    files = file;
}

__attribute__((weak)) void cmocka_set_test_filter(const char *pattern); // not every program uses cmocka

int main(int argc, char **argv)
{
    if (argc == 3 && cmocka_set_test_filter)
        cmocka_set_test_filter(argv[2]);
    for (const struct program_file *file = files; file && argc >= 2; file = file->next) {
        const char *match = strstr(file->path, argv[1]);
        if (match && strcmp(match, argv[1]) == 0)
            return file->run();
    }
    fprintf(stderr, "usage: %s FILE [CASES], where FILE is the end of one of these paths:\n", argv[0]);
    for (const struct program_file *file = files; file; file = file->next)
        fprintf(stderr, "  %s\n", file->path);
    return 2;
}
