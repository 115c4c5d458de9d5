// assets.h - the files of the page, which are part of the program.
//
// The build makes them of node/page (tools/cmake/page.cmake), or leaves all of them out; "/" says so then.
// The large ones are kept as gzip alone, which every browser takes.
#ifndef NODE_IO_HTTP_ASSETS_H
#define NODE_IO_HTTP_ASSETS_H

#include "node/io/http/http.h"

struct asset {
    const char *path, *type;
    bool is_packed;
    struct bytes content;
};

extern const struct asset assets_all[]; // up to one without a path

// False: there is no such file, and nothing was answered.
bool assets_serve(struct http_client *client, const struct http_request *request) WARN_UNUSED;

#endif
