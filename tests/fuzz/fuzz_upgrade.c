// fuzz_upgrade.c - checks that any upgrade state is either rejected, or passed on unchanged by the next
// upgrade.
//
// The state names processes, descriptors and cgroups. The runner's own cleanup would kill, close and remove
// them, so this target only frees the memory.
#include <stdlib.h>

#include "node/runner/upgrade/upgrade_state.h"
#include "tests/fuzz/fuzz.h"

struct world {
    struct agent_dir dir;
    int control, requester;
    struct processes processes;
    struct streams streams;
    struct children children;
};

void __wrap_file_close_fd(int *fd);
void __wrap_file_close_fd(int *fd)
{
    *fd = -1;
}

static void free_world(struct world *world)
{
    for (size_t i = 0; i < world->processes.count; i++) {
        masker_free(world->processes.items[i]->masker);
        buffer_deinit(&world->processes.items[i]->values);
        files_task_deinit(&world->processes.items[i]->files.task);
        free(world->processes.items[i]);
    }
    for (size_t i = 0; i < world->streams.count; i++) {
        struct streams_item *item = world->streams.items[i];
        item->command.child = NULL;
        stream_command_deinit(&item->command);
        line_window_deinit(&item->window);
        buffer_deinit(&item->inherited);
        masker_free(item->masker);
        free(item);
    }
    children_deinit(&world->children);
    free(world->streams.items);
    free(world->processes.items);
    free(world->processes.shared.tree.dying);
    free(world);
}

static bool pass_on(struct bytes input, struct buffer *out)
{
    struct world *world = base_alloc(1, sizeof *world);
    const struct upgrade_state state = {
        &world->dir, &world->control, &world->requester, &world->processes, &world->streams, &world->children,
        {0},         (int[]){-1, -1}};
    CLEANUP(legacy_output_deinit) struct legacy_output legacy = {0};
    const bool is_valid = upgrade_state_decode(input, &state, &legacy);
    if (is_valid)
        upgrade_state_encode(&state, out);
    free_world(world);
    return is_valid;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    CLEANUP(buffer_deinit) struct buffer first = {0}, second = {0};
    if (!pass_on(bytes_of(data, size), &first))
        return 0;
    const bool is_valid = pass_on(buffer_view(&first), &second);
    assert(is_valid && bytes_equal(buffer_view(&first), buffer_view(&second)));
    return 0;
}
