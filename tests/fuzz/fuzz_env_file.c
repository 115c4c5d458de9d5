// fuzz_env_file.c - checks that an env file sets no reserved, denied or fixed variable, and that its
// variables are read back unchanged when they are quoted.
#include <string.h>

#include "node/runner/exec/env_file.h"
#include "proto/base/text.h"
#include "tests/fuzz/fuzz.h"

static bool apply(struct bytes text, struct environment *environment)
{
    static const char *const FIXED[] = {"PATH"};
    static const struct env_file_rule RULES[] = {{"policy", "LD_*", false}};
    static const struct env_file ENV_FILE = {"env", RULES, COUNT_OF(RULES), FIXED, COUNT_OF(FIXED)};
    struct reason reason;
    environment_init_copy(environment, (char *[]){NULL});
    return env_file_apply(&ENV_FILE, text, environment, &reason);
}

static void add_quoted(const char *entry, struct buffer *out)
{
    const char *value = entry + strcspn(entry, "=") + 1;
    buffer_add_format(out, "%.*s\"", (int)(value - entry), entry);
    for (; *value; value++) {
        if (*value == '"' || *value == '\\')
            buffer_add_u8(out, '\\');
        buffer_add(out, value, 1);
    }
    buffer_add_text(out, "\"\n");
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    CLEANUP(environment_deinit) struct environment first = {0}, second = {0};
    CLEANUP(buffer_deinit) struct buffer quoted = {0};
    (void)apply(bytes_of(data, size), &first);
    for (size_t i = 0; i < first.count; i++) {
        const char *entry = first.entries[i];
        assert(!text_starts_with(entry, ENVIRONMENT_PREFIX) && !text_starts_with(entry, "LD_") &&
               !text_starts_with(entry, "PATH="));
        add_quoted(entry, &quoted);
    }
    const bool is_read = apply(buffer_view(&quoted), &second);
    assert(is_read && second.count == first.count);
    for (size_t i = 0; i < first.count; i++)
        assert(strcmp(first.entries[i], second.entries[i]) == 0);
    return 0;
}
