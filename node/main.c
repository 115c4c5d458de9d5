// main.c - the entry point of the katydid binary; passes argv to command_main().
#include "node/cli/command.h"
#include "proto/reason/reason.h"

#include <stdlib.h>

int main(int argc, char **argv)
{
#ifdef KATYDID_TESTING
    reason_scramble(getenv("KATYDID_SCRAMBLE") != NULL);
#endif
    return command_main(argc, argv);
}
