// password_hint.h - notices a password that was written into a job definition, which every node can read.
#ifndef NODE_CLI_OUTPUT_PASSWORD_HINT_H
#define NODE_CLI_OUTPUT_PASSWORD_HINT_H

#include "proto/record/definition.h"

enum { PASSWORD_HINT_SIZE = 400 };

// Returns true, with advice that names `secret set`, if a variable or an option in the command has a name
// like DB_PASSWORD or --token and a literal value. Names like PASSWORD_FILE do not count. The advice never
// quotes the value.
bool password_hint_find(const struct definition *definition, char ret_hint[PASSWORD_HINT_SIZE]);

#endif
