// support_force.h - lets a test set up state that only its module may write (proto/base/member_access.h).
#ifndef TESTS_UNIT_SUPPORT_SUPPORT_FORCE_H
#define TESTS_UNIT_SUPPORT_SUPPORT_FORCE_H

#include <stdint.h>

// Gives `member` without its const, which the comma operator drops from the type.
#define FORCE(member) (*(typeof_unqual(member) *)(uintptr_t)(&(member)))

#endif
