// member_access.h - struct members that only one module can write, or read.
//
// An opaque struct costs an allocation, and a function for each field that others read. These macros have the
// compiler guard a member in place, at no cost in memory:
//
//   struct job { WRITTEN_BY(local_runs, uint32_t, run_count); };
//
//   #define MODULE local_runs     in local_runs.c
//   OWN(job, run_count)++;        compiles only there
//   job->run_count                is const everywhere
#ifndef PROTO_BASE_MEMBER_ACCESS_H
#define PROTO_BASE_MEMBER_ACCESS_H

// NOLINTBEGIN(bugprone-macro-parentheses): the arguments are types and names

// Declares a member that other modules can neither read nor write.
#define PRIVATE_TO(module, type, name) type name##_of_##module
// Declares a member that other modules can only read. If it is a pointer, they can still write to its target.
#define WRITTEN_BY(module, type, name)                                                                       \
    union {                                                                                                  \
        type const name;                                                                                     \
        PRIVATE_TO(module, type, name);                                                                      \
    }
// Declares a pointer to `type`. Other modules can change neither the pointer nor its target.
#define TARGET_WRITTEN_BY(module, type, name)                                                                \
    union {                                                                                                  \
        const type *const name;                                                                              \
        PRIVATE_TO(module, type *, name);                                                                    \
    }

// Gives the writable form of `object->name`, if the member belongs to the file's MODULE.
#define OWN(object, name)                OWN_AS(MODULE, object, name)
#define OWN_AS(module, object, name)     OWN_JOINED(module, object, name) // expands MODULE
#define OWN_JOINED(module, object, name) ((object)->name##_of_##module)

#ifdef __clang_analyzer__ // it takes the members of a union for different variables
#undef PRIVATE_TO
#undef WRITTEN_BY
#undef TARGET_WRITTEN_BY
#undef OWN_JOINED
#define PRIVATE_TO(module, type, name)        type name
#define WRITTEN_BY(module, type, name)        type name
#define TARGET_WRITTEN_BY(module, type, name) type *name
#define OWN_JOINED(module, object, name)      ((object)->name)
#endif

// NOLINTEND(bugprone-macro-parentheses)

#endif
