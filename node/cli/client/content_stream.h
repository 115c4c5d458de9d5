// content_stream.h - moves a stream of bytes into and out of the agent's content store, in constant memory.
//
// The agent is not trusted: a download passes on only bytes that are verified against the reference.
// Functions print nothing, and return an enum control_content_status or one of the outcomes below. After the
// former, `client->end` has the agent's message, and names a replica that has failed in `unreachable`.
#ifndef NODE_CLI_CLIENT_CONTENT_STREAM_H
#define NODE_CLI_CLIENT_CONTENT_STREAM_H

#include "node/cli/client/client.h"

enum {
    CONTENT_STREAM_STOPPED = 100, // the producer or consumer has returned false
    CONTENT_STREAM_CHANGED,       // the producer's bytes are not those of `ref`
    CONTENT_STREAM_CORRUPT,       // nor are the agent's
    CONTENT_STREAM_TOO_LARGE,     // above CONTENT_SIZE_MAX
    CONTENT_STREAM_UNREADABLE,    // not sealed to the given key
};

// Takes the next bytes of a stream. Returns false to stop it.
typedef bool content_stream_consumer(void *context, struct bytes data);
// Passes a whole stream, which is not empty, to `consume`. Returns false if it or `consume` has failed.
typedef bool content_stream_producer(void *context, content_stream_consumer *consume, void *sink);

struct content_seal {             // see proto/record/sealed_files.h; zeroed, the content is not encrypted
    const struct hash *pair_keys; // borrowed; a download uses the first
    size_t count;
    struct hash content_key; // for hashing and uploading
    bool is_movable;         // an operator will sign the hash
};

struct content_stream {
    struct client *client;
    const char *job; // namespace/name
    struct content_ref ref;
    struct content_seal seal; // producers and consumers see the plaintext
    const char *node;         // name of the node to ask first, or NULL
    void (*on_progress)(void *context, uint64_t done_bytes, uint64_t size_bytes); // may be NULL
    void *progress_context;
    struct bytes preloaded; // from content_stream_preload(), or empty
    bool has_draft;         // content_stream_draft() has uploaded the stream on this connection
};

int content_stream_hash(const struct content_seal *seal, content_stream_producer *produce, void *context,
                        struct content_ref *ret_ref) WARN_UNUSED;
// Stores the stream durably on this node. The job need not exist yet. If the agent restarts, the producer is
// run again.
int content_stream_upload(const struct content_stream *stream, content_stream_producer *produce,
                          void *context) WARN_UNUSED;
// Sets `ref`, and uploads the stream in the same pass, for a content_stream_upload() to any job. If the agent
// is too old or short of space, it only hashes.
int content_stream_draft(struct content_stream *stream, content_stream_producer *produce,
                         void *context) WARN_UNUSED;
// Reads streams of one client, each of at most CONTENT_PIECE_SIZE_MAX bytes, without a round trip for each.
// Sets `preloaded`, in `arena`, up to the first that fails.
void content_stream_preload(struct content_stream *streams, size_t count, struct arena *arena);
// Does CONTROL_CONTENT_FETCH or _REPLICATE.
int content_stream_await(const struct content_stream *stream, enum control_content_action action) WARN_UNUSED;
// Reads the stream. What this node lacks comes from other nodes without being stored, which is slower than a
// fetch.
int content_stream_download(const struct content_stream *stream, content_stream_consumer *consume,
                            void *context) WARN_UNUSED;
// Reads the bytes [from, to), and only the pieces that contain them. Does not decrypt.
int content_stream_download_range(const struct content_stream *stream, uint64_t from, uint64_t to,
                                  content_stream_consumer *consume, void *context) WARN_UNUSED;

// Returns the cause of a failure, for people.
const char *content_stream_explain(const struct client *client, int outcome);

#endif
