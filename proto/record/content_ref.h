// content_ref.h - names data that is too large for the record that refers to it.
#ifndef PROTO_RECORD_CONTENT_REF_H
#define PROTO_RECORD_CONTENT_REF_H

#include "proto/base/ids.h"

struct content_ref {
    struct hash hash;
    uint64_t size_bytes; // 0 if there is no content
};

#endif
