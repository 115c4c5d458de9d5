// assets.h - static files of the web page, embedded in the binary.
//
// The build generates them from node/page (tools/cmake/page.cmake). In a build without the page, "/" returns
// an explanation. Large files are stored only gzip-compressed, which every browser accepts.
#ifndef NODE_IO_HTTP_ASSETS_H
#define NODE_IO_HTTP_ASSETS_H

#include "node/io/http/http_server.h"

struct asset {
    const char *path, *type;
    bool is_gzipped;
    struct bytes content;
};

extern const struct asset assets_all[]; // terminated by an entry with a NULL path

// Serves the requested file. Returns false, without responding, if there is no such file.
bool assets_serve(struct http_client *client, const struct http_request *request) WARN_UNUSED;

#endif
