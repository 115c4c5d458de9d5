// scratch.h - files for the fuzz and property tests whose code reads from the disk.
#ifndef TESTS_FUZZ_SCRATCH_H
#define TESTS_FUZZ_SCRATCH_H

#include "proto/base/bytes.h"

// Empties the temporary directory of this process, and returns a descriptor of it. The descriptor and all
// paths are valid until the next call.
int scratch_reset(void);
const char *scratch_path(const char *name); // absolute
// Creates an executable file in the directory, and returns its path.
const char *scratch_write(const char *name, struct bytes content);
// Returns a NUL-terminated copy that lives as long as the paths.
char *scratch_text(struct bytes text);

// Consumes the input up to and including the next `separator`, or all of it. Returns the part before.
struct bytes scratch_split(struct reader *reader, char separator);

#endif
