// untraced.c - stops libFuzzer from recording the operands of comparisons. That would take much of the time
// of a script, and script_mutator.c has no use for them.
#define IGNORE(name)                                                                                         \
    void __wrap___sanitizer_cov_trace_##name(void);                                                          \
    void __wrap___sanitizer_cov_trace_##name(void)                                                           \
    {                                                                                                        \
    }
IGNORE(cmp1)
IGNORE(cmp4)
IGNORE(cmp8)
IGNORE(const_cmp1)
IGNORE(const_cmp4)
IGNORE(const_cmp8)
IGNORE(switch)
