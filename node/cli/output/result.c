#include "node/cli/output/result.h"

static void print(json_t *value, size_t flags)
{
    json_dumpf(value, stdout, flags | JSON_ENCODE_ANY | JSON_REAL_PRECISION(15));
    putchar('\n');
    json_decref(value);
}

void document_print(json_t *document)
{
    print(document, JSON_INDENT(2));
}

void document_print_line(json_t *item)
{
    print(item, JSON_COMPACT);
    fflush(stdout);
}
