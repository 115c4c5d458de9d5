#include "proto/record/shebang.h"

#include <string.h>

const char *shebang_parse(const char *script, struct shebang *ret_shebang)
{
    char line[SHEBANG_SIZE] = "";
    size_t size = strcspn(script, "\n");
    if (strncmp(script, "#!", 2) != 0)
        return "the script has no #! line; begin it with one like #!/bin/sh";
    if (size >= sizeof line)
        return "the #! line is longer than 255 bytes";
    if (script[size - 1] == '\r')
        return "the script has Windows line endings; convert it with dos2unix";
    while (strchr(" \t", script[size - 1]))
        size--;
    memcpy(line, script, size);
    const char *path = line + 2 + strspn(line + 2, " \t");
    if (path[0] != '/')
        return "the #! line needs an absolute path, like #!/bin/sh or #!/usr/bin/env python3";
    const size_t path_size = strcspn(path, " \t");
    const char *argument = path + path_size + strspn(path + path_size, " \t");
    *ret_shebang = (struct shebang){0};
    memcpy(ret_shebang->interpreter, path, path_size);
    memcpy(ret_shebang->argument, argument, strlen(argument) + 1);
    return NULL;
}
