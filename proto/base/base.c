#include "proto/base/base.h"

#include <stdlib.h>
#include <string.h>

// Allocates zeroed memory. Small sizes use malloc and memset, because calloc in glibc before 2.41 bypasses
// the thread cache and takes a lock. `volatile` stops the compiler from turning them back into calloc.
void *base_alloc(size_t count, size_t size)
{
    const size_t cached_size = 1024;
    bool is_small = count <= cached_size && size <= cached_size && count * size <= cached_size;
    void *volatile memory =
        is_small ? malloc(MAX_OF(count * size, 1)) : calloc(MAX_OF(count, 1), MAX_OF(size, 1));
    if (!memory)
        abort();
    return is_small ? memset(memory, 0, count * size) : memory;
}

void *base_resize(void *memory, size_t count, size_t size)
{
    if (size && count > SIZE_MAX / size)
        abort();
    void *moved = realloc(memory, MAX_OF(count * size, 1));
    if (!moved)
        abort();
    return moved;
}

void *base_copy(const void *data, size_t size)
{
    void *copy = base_resize(NULL, 1, size);
    if (size)
        memcpy(copy, data, size);
    return copy;
}

char *base_copy_text(const char *text)
{
    return base_copy(text, strlen(text) + 1);
}

// Returns the initial capacity of a dynamic array whose elements have `size` bytes. It is 1 for large
// elements, because many per-job arrays never hold more than one.
static size_t first_capacity(size_t size)
{
    const size_t first_bytes = 128, count_max = size == 1 ? first_bytes : 8;
    return size >= first_bytes ? 1 : MIN_OF(first_bytes / MAX_OF(size, 1), count_max);
}

void *base_grow(void *array, size_t *capacity, size_t wanted, size_t size)
{
    if (wanted <= *capacity)
        return array;
    size_t next = *capacity ? *capacity : first_capacity(size);
    // Large arrays of structs grow by an eighth, like Python's lists, because many of them live for days.
    // Byte buffers are short-lived.
    const size_t doubled_bytes = 4096;
    while (next < wanted)
        next += size == 1 || next * size < doubled_bytes ? next : next / 8 + 1;
    *capacity = next;
    return base_resize(array, next, size);
}

void base_free_at(void *address_of_pointer)
{
    free(*(void **)address_of_pointer);
}

void *base_find(const struct base_column *column, size_t count, const void *key, size_t key_size)
{
    for (size_t offset = 0; offset < count * column->stride; offset += column->stride)
        if (memcmp((const char *)column->first + offset, key, key_size) == 0)
            return (void *)((uintptr_t)column->array + offset);
    return NULL;
}
