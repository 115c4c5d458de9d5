// fake_machine.h - clocks and processes for a real runner that must not touch the machine.
//
// The linker replaces every call that creates or signals a process (CMakeLists.txt). A spawned command only
// gets a process id and prints one line. A signal is never delivered, and aborts unless it is for such an id.
#ifndef TESTS_FUZZ_FAKE_MACHINE_H
#define TESTS_FUZZ_FAKE_MACHINE_H

#include "proto/base/base.h"

enum { FAKE_MACHINE_NETWORK_PID = 1 << 23 }; // above the kernel's highest id; those of supervisors follow

void fake_machine_reset(void);
void fake_machine_advance(uint64_t by_ms);
// Lets the supervisors answer the runner. Each command lasts `command_ms`.
void fake_machine_supervise(uint64_t command_ms);

#endif
