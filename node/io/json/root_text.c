#include "node/io/json/root_text.h"

#include "proto/base/bytes.h"
#include "proto/base/limits.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct root_text root_text_of(const struct ledger_root *root)
{
    struct root_text out = {""};
    char cause[2 * sizeof root->cause + 1] = "";
    if (!hash_is_zero(&root->cause))
        hex_encode(&root->cause, sizeof root->cause, cause);
    if (!ledger_root_is_zero(root))
        snprintf(out.text, sizeof out.text, "%" PRId64 "%s%s", root->time_ms, cause[0] ? "-" : "", cause);
    return out;
}

bool root_text_parse(const char *text, struct ledger_root *ret_root)
{
    char *end;
    struct ledger_root root = {.time_ms = strtoll(text, &end, 10)};
    if (end == text || root.time_ms < 0 || root.time_ms > LIMIT_WALL_MS_MAX)
        return false;
    if (*end && (*end != '-' || !hex_decode(end + 1, &root.cause, sizeof root.cause)))
        return false;
    *ret_root = root;
    return true;
}
