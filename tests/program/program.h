// program.h - a program of many test files, which runs one of them: `unit_calendar test_cron.c`.
#ifndef TESTS_PROGRAM_PROGRAM_H
#define TESTS_PROGRAM_PROGRAM_H

struct program_file {
    const char *path; // the program's argument is matched against its end
    int (*run)(void); // returns the exit status
    struct program_file *next;
};

void program_add(struct program_file *file); // before main(); keeps the pointer

#endif
