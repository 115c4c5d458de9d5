// gpu_assignment.h - tells a run that demands the resource `gpu` which of the node's GPUs are its own.
//
// The run queue only counts GPUs. The runner picks the lowest indices that no live run holds, frozen or not,
// so the network process has no say in the choice and need not remember it.
#ifndef NODE_RUNNER_EXEC_GPU_ASSIGNMENT_H
#define NODE_RUNNER_EXEC_GPU_ASSIGNMENT_H

#include <stdint.h>

struct environment;
struct processes;
struct resources;

#define GPU_RESOURCE "gpu"

// Returns how many devices the agent's CUDA_VISIBLE_DEVICES lists, or UINT64_MAX if it is not set.
uint64_t gpu_count_visible(void);
// Returns the run's GPUs as a bit set, and lists them in KATYDID_GPUS and, unless the job sets it, in
// CUDA_VISIBLE_DEVICES. If the agent itself has that variable, its entries replace the indices. If more than
// 64 GPUs would be in use, assigns none and logs a warning.
uint64_t gpu_assign(const struct processes *processes, const struct resources *demand,
                    struct environment *environment);

#endif
