// sanitizer_options.c - linked into every program that is built with KATYDID_TRAP.
const char *__asan_default_options(void);

// Undefined behaviour executes a trap instruction. AddressSanitizer reports that with a stack trace, and the
// value 2 keeps cmocka from replacing the handler. The check of the one-definition rule is for C++, and slows
// each start. The stack that detects use after return is as small as allowed: by default, each process cycles
// through 11 MiB of it.
const char *__asan_default_options(void)
{
    return "handle_sigill=2:handle_sigtrap=2:detect_odr_violation=0:max_uar_stack_size_log=16";
}
