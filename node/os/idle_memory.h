// idle_memory.h - minimizes the resident memory of an idle agent process.
//
// By default malloc caches freed memory and keeps one heap per thread. The agent is nearly always idle and
// may share a small device, so it uses a single heap and trims freed memory. Large blocks, such as I/O
// buffers, are separate mappings whose pages cost nothing until touched.
//
// Most code runs once or rarely, but its pages and their neighbours stay mapped. Code pages are therefore
// released periodically. They remain in the page cache, where the kernel reclaims them first, and fault back
// in when used.
#ifndef NODE_OS_IDLE_MEMORY_H
#define NODE_OS_IDLE_MEMORY_H

#include <stdint.h>

void memory_prepare(void); // tunes malloc; call at startup, before creating threads
// Keeps freed buffers for some seconds, because faulting them in again is a large part of the cost of a
// transfer. Call from the thread that calls memory_tick().
void memory_expect_bulk(void);
// Returns free heap memory to the kernel. Thread-safe. Call it after a burst of work.
void memory_trim(void);
// Releases unused heap pages every 5 s, and code and stack pages once a minute, so that a process that is
// never idle does not stay at its peak size. Call on each heartbeat, on the main thread.
void memory_tick(uint64_t now_ms);

#endif
