// stream_pipeline.h - lets the producer and the consumer of a long stream work on two cores.
#ifndef NODE_CLI_CLIENT_STREAM_PIPELINE_H
#define NODE_CLI_CLIENT_STREAM_PIPELINE_H

#include "node/cli/client/content_stream.h"

// Does what produce(context, consume, sink) does, but after the first MiB `consume` runs on a second thread,
// if one can be started. The two must share no state. The thread inherits the caller's Landlock rules, and
// has ended on return. The producer learns of a consumer's failure up to 1 MiB late.
bool stream_pipeline_run(content_stream_producer *produce, void *context, content_stream_consumer *consume,
                         void *sink);

#endif
