// samples.h - encodes fixed values in the formats that nodes exchange, and decodes those of earlier versions.
//
// The values are part of the golden files: add samples, but do not change them.
#ifndef TESTS_GOLDEN_SAMPLES_H
#define TESTS_GOLDEN_SAMPLES_H

#include "proto/peer/message.h"

// Appends a sample body to `out`, or nothing if the type has no sample.
void sample_message_encode(enum message_type type, struct buffer *out);
// Returns 0 if the decoder of this type accepts the body.
int sample_message_decode(enum message_type type, struct bytes body);

#endif
