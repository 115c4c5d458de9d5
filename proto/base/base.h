// base.h - basics used everywhere: aborting allocators, always-on assertions and small macros.
//
// Allocation failures abort. Every size that a peer controls is first checked against proto/base/limits.h, so
// a peer cannot cause one. Error convention: a function that can fail returns int. 0 is success, a negative
// value is a fatal -errno that is passed up unchanged, and a positive value is an outcome listed in its
// header, which the caller handles.
#ifndef PROTO_BASE_BASE_H
#define PROTO_BASE_BASE_H

#include <assert.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#ifdef NDEBUG
#error "assertions must stay enabled in every build: compile without -DNDEBUG"
#endif

#define WARN_UNUSED              __attribute__((warn_unused_result))
#define PRINTF_LIKE(text, first) __attribute__((format(printf, text, first)))
// An internal bound: the size of a cache, list, page or batch, or the depth of a search. Never part of a
// format. `tools/sim --tiny` builds with the second value, so that small scenarios reach what happens at the
// bound.
#ifdef KATYDID_TINY
#define BOUND(normal, tiny) (tiny)
#else
#define BOUND(normal, tiny) (normal)
#endif

#define COUNT_OF(array)                     (sizeof(array) / sizeof((array)[0]))
#define MIN_OF(a, b)                        ((a) < (b) ? (a) : (b))
#define MAX_OF(a, b)                        ((a) > (b) ? (a) : (b))
#define ORDER_OF(a, b)                      (((a) > (b)) - ((a) < (b))) // -1, 0 or 1, for comparators
#define CONTAINER_OF(pointer, type, member) ((type *)(void *)((char *)(pointer)-offsetof(type, member)))

// Looks up texts[index], or gives `other` if the index is out of range or the entry is NULL.
#define TEXT_AT(texts, index, other)                                                                         \
    ((size_t)(index) < COUNT_OF(texts) && (texts)[index] ? (texts)[index] : (other))

// Formats the enclosing function's printf-style arguments into the array `text`.
#define FORMAT_TEXT(text, format)                                                                            \
    do {                                                                                                     \
        va_list arguments_;                                                                                  \
        va_start(arguments_, format);                                                                        \
        vsnprintf((text), sizeof(text), (format), arguments_);                                               \
        va_end(arguments_);                                                                                  \
    } while (0)

// Memory allocators that abort if memory runs out. base_alloc returns zeroed memory. Release the result with
// free().
void *base_alloc(size_t count, size_t size) WARN_UNUSED;
void *base_resize(void *memory, size_t count, size_t size) WARN_UNUSED;
char *base_copy_text(const char *text) WARN_UNUSED;
void *base_copy(const void *data, size_t size) WARN_UNUSED;

void *base_grow(void *array, size_t *capacity, size_t wanted, size_t size) WARN_UNUSED;

// CLEANUP(f) before the declaration of a local variable calls f(&variable) when the variable goes out of
// scope, after any return value has been computed. AUTO_FREE does the same with free(pointer). The variable
// must have an initializer.
#define CLEANUP(function) __attribute__((cleanup(function)))
#define AUTO_FREE         CLEANUP(base_free_at)
void base_free_at(void *address_of_pointer);

// Linear search: the first element of `array` whose `member` equals `*key` byte for byte, or NULL. The member
// must have no padding. The pointer comparison is not evaluated; it makes the compiler check the key's type.
#define FIND_BY(array, count, member, key)                                                                   \
    ((void)sizeof(&(array)->member == (key)),                                                                \
     (count) ? base_find(&(struct base_column){array, &(array)->member, sizeof *(array)}, count, key,        \
                         sizeof *(key))                                                                      \
             : NULL)
struct base_column {
    const void *array;
    const void *first; // address of the searched member in the array's first element
    size_t stride;     // size of one element, in bytes
};
void *base_find(const struct base_column *column, size_t count, const void *key, size_t key_size);

// Grows a dynamic array to hold `wanted` elements in amortized constant time. The array may move.
#define GROW(array, wanted, capacity) ((array) = base_grow((array), &(capacity), (wanted), sizeof *(array)))
// Appends an uninitialized element to a dynamic array and returns a pointer to it.
#define APPEND(array, count, capacity) (GROW(array, (count) + 1, capacity), &(array)[(count)++])
// Returns `pointer`, after setting it to a new zeroed object if it was NULL.
#define ON_DEMAND(pointer) ((pointer) ? (pointer) : ((pointer) = base_alloc(1, sizeof *(pointer))))

#endif
