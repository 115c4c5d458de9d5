// memory.h - how a process of the agent holds memory: as little as it can while it has nothing to do.
//
// The C library keeps freed memory for later and a heap for each thread, and clears what it hands out. An
// agent is idle nearly always, and a small device runs it beside other things: so there is one heap, large
// blocks (buffers of the loop) are mappings of their own, whose pages cost nothing until they are used,
// and what was freed is given back.
//
// Most of the program is needed once, or seldom, yet each page of it that was ever near a used one stays
// mapped. So all are let go now and then: they remain in the kernel's cache, as the first that it takes when
// memory is short, and those in use are mapped again. In the packages these lie together (tools/check-idle).
#ifndef NODE_IO_MEMORY_H
#define NODE_IO_MEMORY_H

void memory_prepare(void); // first thing in a process, before there are threads
// Gives back what is free; from any thread. Worth it once after a busy time, not each second.
void memory_give_back(void);
void memory_beat(void); // each second, by the main thread

#endif
