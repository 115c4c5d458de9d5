#include "node/cli/client/stream_pipeline.h"

#include <stdint.h>
#include <uv.h>

#include "proto/base/bytes.h"

enum { SLOT_COUNT = 4, SLOT_BYTES = 128 * 1024, DIRECT_BYTES = 1024 * 1024 };

struct pipeline { // a ring buffer; an empty slot ends the stream
    content_stream_consumer *consume;
    void *sink;
    uint64_t direct_bytes; // consumed without the thread
    bool has_thread;
    _Atomic bool has_failed;
    uv_thread_t thread;
    uv_sem_t filled, vacant;
    struct buffer slots[SLOT_COUNT];
    size_t at; // the producer's slot
};

static void drain(void *context)
{
    struct pipeline *pipeline = context;
    for (size_t at = 0;; at = (at + 1) % SLOT_COUNT) {
        struct buffer *slot = &pipeline->slots[at];
        uv_sem_wait(&pipeline->filled);
        if (!slot->size)
            return;
        if (!pipeline->has_failed)
            pipeline->has_failed = !pipeline->consume(pipeline->sink, buffer_view(slot));
        slot->size = 0;
        uv_sem_post(&pipeline->vacant);
    }
}

static void hand_over(struct pipeline *pipeline)
{
    uv_sem_post(&pipeline->filled);
    uv_sem_wait(&pipeline->vacant);
    pipeline->at = (pipeline->at + 1) % SLOT_COUNT;
}

static bool add(void *context, struct bytes data)
{
    struct pipeline *pipeline = context;
    if (!pipeline->has_thread && pipeline->direct_bytes >= DIRECT_BYTES) {
        pipeline->direct_bytes = 0;
        pipeline->has_thread = uv_thread_create(&pipeline->thread, drain, pipeline) == 0;
    }
    if (!pipeline->has_thread) {
        pipeline->direct_bytes += data.size;
        return pipeline->consume(pipeline->sink, data);
    }
    buffer_add(&pipeline->slots[pipeline->at], data.data, data.size);
    if (pipeline->slots[pipeline->at].size >= SLOT_BYTES)
        hand_over(pipeline);
    return !pipeline->has_failed;
}

bool stream_pipeline_run(content_stream_producer *produce, void *context, content_stream_consumer *consume,
                         void *sink)
{
    struct pipeline pipeline = {.consume = consume, .sink = sink};
    if (uv_sem_init(&pipeline.filled, 0) || uv_sem_init(&pipeline.vacant, SLOT_COUNT - 1))
        return produce(context, consume, sink);
    const bool is_produced = produce(context, add, &pipeline);
    if (pipeline.has_thread) {
        if (pipeline.slots[pipeline.at].size)
            hand_over(&pipeline);
        uv_sem_post(&pipeline.filled);
        uv_thread_join(&pipeline.thread);
    }
    for (size_t i = 0; i < SLOT_COUNT; i++)
        buffer_deinit(&pipeline.slots[i]);
    uv_sem_destroy(&pipeline.filled);
    uv_sem_destroy(&pipeline.vacant);
    return is_produced && !pipeline.has_failed;
}
