// request_copy.h - deep copies of writes and queries, queued for the store thread.
#ifndef NODE_IO_STORE_REQUEST_COPY_H
#define NODE_IO_STORE_REQUEST_COPY_H

#include "node/core/effect.h"

struct request {
    struct request *next;
    bool is_query;
    bool is_refused; // the write was refused and its content freed; the refusal has yet to be reported
    union {
        struct effect_write write;
        struct effect_query query;
    };
    size_t size_bytes;    // memory used by a write
    struct buffer memory; // data that `write` or `query` points to
};

struct request_list {
    struct request *first, *last; // owned
};

struct request *request_new_write(const struct effect_write *write) WARN_UNUSED;
struct request *request_new_query(const struct effect_query *query) WARN_UNUSED;
void request_free(struct request *request);

void request_add(struct request_list *list, struct request *request);
struct request *request_pop(struct request_list *list); // pops the first request, or returns NULL
// Moves all requests to the end of `to`.
void request_move(struct request_list *from, struct request_list *to);
void request_drop_all(struct request_list *list);

#endif
