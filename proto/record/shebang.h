// shebang.h - parses the #! line of a job's script, by the rules of Linux's execve(2).
#ifndef PROTO_RECORD_SHEBANG_H
#define PROTO_RECORD_SHEBANG_H

enum { SHEBANG_SIZE = 256 };

struct shebang {
    char interpreter[SHEBANG_SIZE]; // an absolute path
    char argument[SHEBANG_SIZE];    // the rest of the line, which is not split into words; or ""
};

// Returns NULL, or a static message that says what is wrong with the first line of `script`.
const char *shebang_parse(const char *script, struct shebang *ret_shebang);

#endif
