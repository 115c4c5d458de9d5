// page_pool.h - keeps SQLite's cached pages out of the heap.
//
// The store frees and reloads hundreds of pages between two commits. On the heap they would fill every gap
// that a burst of work has left, and push long-lived objects apart, so that a busy process would stay at its
// peak size. SQLite's own pool (SQLITE_CONFIG_PAGECACHE) cannot give memory back. Both functions are
// thread-safe.
#ifndef NODE_IO_STORE_PAGE_POOL_H
#define NODE_IO_STORE_PAGE_POOL_H

// Makes all connections of this process use the pool, and the heap when the pool is full. Has no effect once
// SQLite is in use.
void page_pool_install(void);
// Returns the unused parts of the pool to the kernel.
void page_pool_trim(void);

#endif
