#include "tests/program/program.h"

#include <stdio.h>
#include <string.h>

static struct program_file *files;

void program_add(struct program_file *file)
{
    file->next = files;
    files = file;
}

int main(int argc, char **argv)
{
    for (const struct program_file *file = files; file && argc == 2; file = file->next) {
        const char *match = strstr(file->path, argv[1]);
        if (match && strcmp(match, argv[1]) == 0)
            return file->run();
    }
    fprintf(stderr, "usage: %s FILE, which is the end of one of these paths:\n", argv[0]);
    for (const struct program_file *file = files; file; file = file->next)
        fprintf(stderr, "  %s\n", file->path);
    return 2;
}
