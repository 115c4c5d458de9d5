// block_checksum.h - the checksum in the last 8 bytes of each database page and redo log sector.
//
// It is the Fibonacci-weighted sum of SQLite's WAL ("Database File Format", 4.2), which costs far less than
// the read. It detects every change within one 32-bit word. It starts from the block's position, so a block
// of zeroes and one that was written to the wrong place fail too. It is no defence against an attacker.
#ifndef NODE_IO_STORE_BLOCK_CHECKSUM_H
#define NODE_IO_STORE_BLOCK_CHECKSUM_H

#include "proto/base/base.h"

enum { BLOCK_CHECKSUM_SIZE = 8 };

// `size` is a multiple of 8, and `index` counts the blocks of a file from 0.
uint64_t block_checksum_of(const uint8_t *data, size_t size, uint64_t index);
// These two write and verify the end of a block, whose `size` includes the checksum.
void block_checksum_set(uint8_t *block, size_t size, uint64_t index);
bool block_checksum_is_valid(const uint8_t *block, size_t size, uint64_t index);

#endif
