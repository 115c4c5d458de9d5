// fuzz_policy.c - checks that a further `deny` line never allows more, that an invalid line denies
// everything, and that no command leaves an allowed directory.
//
// Input: a shell command, a variable's name and a policy, separated by form feeds.
#include <string.h>

#include "node/runner/authorize/local_policy.h"
#include "proto/base/text.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/scratch.h"

static bool allows(const struct definition *definition, struct bytes lines, const char *last_line)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    CLEANUP(policy_deinit) struct policy policy = {0};
    struct reason reason = {0};
    buffer_add(&text, lines.data, lines.size);
    buffer_add_format(&text, "\n%s", last_line);
    policy_init(&policy, scratch_write("policy", buffer_view(&text)), false);
    const bool is_allowed = policy_allows(&policy, definition, &reason);
    AUTO_FREE struct env_file_rule *rules = base_alloc(policy.line_count + 1, sizeof *rules);
    (void)policy_list_variable_rules(&policy, definition, rules);
    assert(is_allowed == !reason.packed[0]);
    return is_allowed;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct reader reader = reader_of(bytes_of(data, size));
    scratch_reset();
    const char *shell = scratch_text(scratch_split(&reader, '\f'));
    const struct definition_pair variable = {scratch_text(scratch_split(&reader, '\f')), ""};
    const struct definition job = {.namespace_name = "main",
                                   .user = "ops",
                                   .shell = shell,
                                   .environment = &variable,
                                   .environment_count = variable.key[0] != '\0'};
    assert(allows(&job, reader.rest, "") || !allows(&job, reader.rest, "deny command *"));
    assert(!allows(&job, reader.rest, "allow"));
    if (allows(&job, bytes_of_text("allow command /bin/sh -c /opt/*"), "deny command *"))
        assert(text_starts_with(shell, "/opt/") && !strstr(shell, "..") && !strpbrk(shell, "\n;&|<>$`") &&
               !job.environment_count);
    return 0;
}
