#include "node/io/http/assets.h"

#include <string.h>

// Returns true if Accept-Encoding allows gzip. An absent header allows any encoding (RFC 9110, 12.5.3).
static bool accepts_gzip(const char *accepted)
{
    return !accepted[0] || strstr(accepted, "gzip") || strchr(accepted, '*');
}

bool assets_serve(struct http_client *client, const struct http_request *request)
{
    const struct asset *asset = assets_all;
    while (asset->path && strcmp(asset->path, request->path) != 0)
        asset++;
    if (!asset->path && strcmp(request->path, "/") != 0)
        return false;
    if (!asset->path)
        http_refuse(client, 404,
                    "this katydid was built without the web page; install a package, or rebuild with "
                    "python3 and network access. The API is described at /openapi.json");
    else if (asset->is_gzipped && !accepts_gzip(request->accept_encoding))
        http_refuse(client, 406, "this file is only available gzip-compressed; send Accept-Encoding: gzip");
    else
        http_respond(
            client,
            &(struct http_head){200, asset->type, asset->is_gzipped ? "Content-Encoding: gzip\r\n" : NULL},
            asset->content);
    return true;
}
