#include "proto/base/arena.h"

#include <stdlib.h>
#include <string.h>

enum {
    ARENA_BLOCK_SIZE_MIN = 512, // kept small because most records are small
    ARENA_BLOCK_SIZE_MAX = 16 * 1024,
};

struct arena_block {
    struct arena_block *next;
    size_t size;
    size_t used;
    alignas(max_align_t) uint8_t memory[];
};

void arena_allow(struct arena *arena, size_t input_size)
{
    arena->ceiling += MIN_OF(8 * input_size + LIMIT_ARENA_BASE_SIZE, SIZE_MAX - arena->ceiling);
}

void arena_deinit(struct arena *arena)
{
    while (arena->blocks) {
        struct arena_block *block = arena->blocks;
        arena->blocks = block->next;
        free(block);
    }
    *arena = (struct arena){0};
}

// Adds a block of at least `size` bytes. Block sizes grow with the amount allocated, which keeps both block
// count and waste low.
static struct arena_block *arena_add_block(struct arena *arena, size_t size)
{
    size_t usual = MIN_OF(MAX_OF(arena->used, ARENA_BLOCK_SIZE_MIN), ARENA_BLOCK_SIZE_MAX);
    struct arena_block *block = base_alloc(1, sizeof *block + MAX_OF(size, usual));
    block->size = MAX_OF(size, usual);
    block->next = arena->blocks;
    arena->blocks = block;
    return block;
}

static void *arena_bump(struct arena *arena, size_t size, size_t alignment)
{
    struct arena_block *block = arena->blocks;
    size_t padding = block ? (alignment - block->used % alignment) % alignment : 0;
    if (block && (padding > block->size - block->used || size > block->size - block->used - padding)) {
        block = NULL;
        padding = 0;
    }
    if (size > arena->ceiling - arena->used || padding > arena->ceiling - arena->used - size)
        return NULL;
    if (!block)
        block = arena_add_block(arena, size);
    void *memory = block->memory + block->used + padding;
    block->used += padding + size;
    arena->used += padding + size;
    return memory;
}

void *arena_alloc(struct arena *arena, size_t count, size_t size)
{
    if (size && count > SIZE_MAX / size)
        return NULL;
    return arena_bump(arena, MAX_OF(count * size, 1), alignof(max_align_t));
}

void *arena_keep(struct arena *arena, const void *data, size_t size)
{
    if (!size)
        return NULL;
    arena->ceiling += MIN_OF(size + alignof(max_align_t), SIZE_MAX - arena->ceiling);
    void *copy = arena_alloc(arena, 1, size);
    assert(copy);
    return memcpy(copy, data, size);
}

const char *arena_text(struct arena *arena, struct bytes text)
{
    char *copy = text.size < SIZE_MAX ? arena_bump(arena, text.size + 1, 1) : NULL;
    if (copy && text.size)
        memcpy(copy, text.data, text.size);
    return copy; // blocks are zeroed, so the copy is already terminated
}
