#include "node/io/store/block_checksum.h"

#include <endian.h>
#include <string.h>

#include "proto/base/bytes.h"

uint64_t block_checksum_of(const uint8_t *data, size_t size, uint64_t index)
{
    uint32_t low = (uint32_t)index, high = 1;
    for (size_t at = 0; at < size; at += 8) {
        uint64_t words;
        memcpy(&words, data + at, sizeof words);
        words = le64toh(words);
        low += (uint32_t)words + high;
        high += (uint32_t)(words >> 32) + low;
    }
    return (uint64_t)high << 32 | low;
}

void block_checksum_set(uint8_t *block, size_t size, uint64_t index)
{
    size -= BLOCK_CHECKSUM_SIZE;
    bytes_store(block_checksum_of(block, size, index), block + size, BLOCK_CHECKSUM_SIZE);
}

bool block_checksum_is_valid(const uint8_t *block, size_t size, uint64_t index)
{
    size -= BLOCK_CHECKSUM_SIZE;
    return block_checksum_of(block, size, index) == bytes_load(block + size, BLOCK_CHECKSUM_SIZE);
}
