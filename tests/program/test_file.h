// test_file.h - lets many test files, each with its own `int main(void)`, share one program.
//
// The build includes this header before each such file (test_program() in tools/cmake/testing.cmake).
#ifndef TESTS_PROGRAM_TEST_FILE_H
#define TESTS_PROGRAM_TEST_FILE_H

#include "tests/program/program.h"

__attribute__((unused)) static int test_file_main(void);

// Expands within `int main(void)`. Only there is __BASE_FILE__ the test file, since this header is
// precompiled.
#define main                                                                                                 \
    test_file_main(void);                                                                                    \
    __attribute__((constructor)) static void test_file_register(void)                                        \
    {                                                                                                        \
        static struct program_file test_file_entry = {.path = __BASE_FILE__, .run = test_file_main};         \
        program_add(&test_file_entry);                                                                       \
    }                                                                                                        \
    static int test_file_main

#endif
