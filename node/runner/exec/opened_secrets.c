#include "node/runner/exec/opened_secrets.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

void opened_secrets_add(struct opened_secrets *secrets, const char *variable, struct bytes value,
                        bool is_file)
{
    assert(secrets->count < COUNT_OF(secrets->items));
    char *copy = base_alloc(value.size + 1, 1);
    if (value.size)
        memcpy(copy, value.data, value.size);
    secrets->items[secrets->count++] =
        (struct opened_secret){base_copy_text(variable), copy, value.size, is_file};
}

struct masker *opened_secrets_new_masker(const struct opened_secrets *secrets)
{
    struct bytes values[COUNT_OF(secrets->items)] = {0};
    for (size_t i = 0; i < secrets->count; i++)
        values[i] = bytes_of(secrets->items[i].value, secrets->items[i].size);
    return secrets->count ? masker_new(values, secrets->count) : NULL;
}

void opened_secrets_deinit(struct opened_secrets *secrets)
{
    for (size_t i = 0; i < secrets->count; i++) {
        sodium_memzero(secrets->items[i].value, secrets->items[i].size);
        free(secrets->items[i].value);
        free(secrets->items[i].variable);
    }
    secrets->count = 0;
}
