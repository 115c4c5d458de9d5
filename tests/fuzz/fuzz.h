// fuzz.h - the entry point of every fuzz target, which must handle any input without crashing.
//
// With the fuzz preset, libFuzzer calls it. With the other presets, tests/fuzz/replay.c calls it as an
// ordinary test, with each file in tests/fuzz/corpus/<target>/ and deterministic mutations of those files.
#ifndef TESTS_FUZZ_FUZZ_H
#define TESTS_FUZZ_FUZZ_H

#include <stddef.h>
#include <stdint.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
// Optional. Changes an input in place of the mutations of bytes, and returns its new size.
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t size_max, unsigned seed);

#endif
