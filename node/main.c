// main.c - the program: argv goes to the command table, which knows the rest.
#include "node/cli/command.h"
#include "proto/reason.h"

#include <stdlib.h>

int main(int argc, char **argv)
{
#ifdef KATYDID_TESTING
    reason_scramble(getenv("KATYDID_SCRAMBLE") != NULL);
#endif
    return command_main(argc, argv);
}
