// the `upgrade` command: a rolling `exec` of upgrade_step.h, with the binaries attached, and then
// upgrade_wanted.h.
#include <errno.h>
#include <sodium.h>
#include <string.h>
#include <unistd.h>

#include "node/cli/commands.h"
#include "node/cli/commands/exec/exec.h"
#include "node/cli/commands/fleet/upgrade_step.h"
#include "node/cli/commands/fleet/upgrade_wanted.h"
#include "node/cli/commands/jobs/transient_run.h"
#include "node/cli/files/safe_path.h"
#include "node/cli/jobfile/job_file_yaml_tree.h"
#include "node/cli/jobfile/job_set_loader.h"
#include "node/cli/options/option.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/output/print.h"
#include "node/cli/validate/node_selection.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/runner/exec/spawn.h"
#include "node/runner/upgrade/hot_upgrade.h"
#include "proto/base/text.h"
#include "proto/base/time_text.h"

enum { HEAD_COUNT = 4, CHECK_MS_MAX = HOT_UPGRADE_TRIAL_MS / 2 };

#define OWN_OPTIONS "check,check-within,rollback" // `exec` would take these for those of a job

static const char CANNOT_GO_BACK[] =
    "it could not go back to a version before 1.2; upgrade it without --rollback";

struct release {
    const char *folder;
    const char *check;    // or NULL
    const char *sum_list; // for UPGRADE_STEP_SUMS
    bool rolls_back, must_undo, becomes_wanted;
    char job[NAME_JOB_SIZE]; // of the upgrade that is undone
    char time[INSTANT_TEXT_SIZE];
    struct arena arena;
    struct buffer sums, content;
    bool has_binary[FEATURES_PLATFORM_COUNT];
    const char *words[HEAD_COUNT + 3 * FEATURES_PLATFORM_COUNT + 1]; // the step's command
    size_t word_count;
};

static void release_deinit(struct release *release)
{
    arena_deinit(&release->arena);
    buffer_deinit(&release->sums);
    buffer_deinit(&release->content);
}

// Appends a file of the release to `out`. The file may be absent.
static int load(struct release *release, const char *name, struct buffer *out)
{
    const char *path = arena_text_format(&release->arena, "%s/%s", release->folder, name);
    const size_t before = out->size;
    RETURN_IF_ERROR(
        safe_path_check_found(release->folder, path, "check the release, and copy it to a new folder"));
    int error = safe_path_load(path, UPGRADE_STEP_SIZE_MAX, out);
    if (!error)
        error = out->size > UPGRADE_STEP_SIZE_MAX ? -EFBIG : out->size == before ? -ENODATA : 0;
    return error && error != -ENOENT && error != -ENOTDIR ? print_failure("%s: %s", path, strerror(-error))
                                                          : COMMAND_DONE;
}

static int add_binary(struct release *release, enum features_platform platform)
{
    const char *name = upgrade_step_binary(platform);
    struct buffer *content = &release->content;
    const size_t offset = content->size;
    uint8_t sum[crypto_hash_sha256_BYTES];
    RETURN_IF_ERROR(load(release, name, content));
    const size_t size = content->size - offset;
    if (!size)
        return COMMAND_DONE;
    crypto_hash_sha256(sum, content->data + offset, size);
    if (release->sums.size &&
        !memmem(release->sums.data, release->sums.size, print_hex(sum, sizeof sum).text, 2 * sizeof sum))
        return print_failure("%s/%s does not match SHA256SUMS; download it again", release->folder, name);
    RETURN_IF_ERROR(upgrade_step_check_binary(name, bytes_of(content->data + offset, size)));
    if (release->check &&
        !memmem(content->data + offset, size, UPGRADE_STEP_CHECK, strlen(UPGRADE_STEP_CHECK)))
        return print_failure("%s is too old to run a check; leave out --check", name);
    if (release->rolls_back &&
        !memmem(content->data + offset, size, UPGRADE_STEP_UNDO, strlen(UPGRADE_STEP_UNDO)))
        return print_failure("%s is too old to go back on request; leave out --rollback", name);
    release->sum_list =
        arena_text_format(&release->arena, "%s%s,", release->sum_list, print_hex(sum, sizeof sum).text);
    release->has_binary[platform] = true;
    release->words[release->word_count++] = name;
    release->words[release->word_count++] = arena_text_format(&release->arena, "%zu", offset);
    release->words[release->word_count++] = arena_text_format(&release->arena, "%zu", size);
    // Nodes download whole pieces. These zeroes, which compress to nothing, keep the next binary out of them.
    for (size_t i = 0; i < CONTENT_PIECE_SIZE_MAX; i++)
        buffer_add_u8(content, 0);
    return COMMAND_DONE;
}

// Keeps the nodes that would do nothing from being the canary. For one that has not been seen, the step
// decides.
static const char *excuse(const void *context, const struct control_member *member)
{
    const struct release *release = context;
    const enum features_platform platform = features_get_platform(&member->features);
    if (release->rolls_back && !member->has_unknown_features &&
        !features_has(&member->features, FEATURES_ROLLOUTS))
        return CANNOT_GO_BACK;
    if (member->has_unknown_features || release->has_binary[platform])
        return NULL;
    return features_has(&member->features, FEATURES_FILES)
               ? upgrade_step_excuse(platform)
               : "its version is too old; run `katydid service install` there with the new binary";
}

static void add_variable(struct command_line *exec, const char *name, const char *value, struct arena *arena)
{
    exec_add_option(exec, "--env", arena_text_format(arena, "%s=%s", name, value), arena);
}

// Returns the line without the options in the comma-separated list, and with the defaults of those that it
// lacks.
static struct command_line line_for_exec(const struct command_line *line, const char *omitted,
                                         struct release *release)
{
    // The runner replaces the user with the agent's own.
    static const char *const DEFAULTS[][2] = {
        {"--canary", "1"}, {"--rolling", "25%"}, {"--user", "root"}, {"--workers", ""}, {"--no-stdin", ""}};
    struct command_line exec = *line;
    exec.values = NULL;
    exec.value_count = 0;
    exec.rest = release->words;
    exec.rest_count = release->word_count;
    for (const struct command_value *value = line->values; value < line->values + line->value_count; value++)
        if (!name_is_listed(value->option->name, omitted))
            exec.values =
                job_file_extend(&release->arena, exec.values, &exec.value_count, value, sizeof *value);
    for (size_t i = 0; i < COUNT_OF(DEFAULTS); i++)
        if (!command_line_has(line, DEFAULTS[i][0] + 2) && !name_is_listed(DEFAULTS[i][0] + 2, omitted))
            exec_add_option(&exec, DEFAULTS[i][0], DEFAULTS[i][1], &release->arena);
    // Where no wanted version will follow, the run itself waits for offline nodes.
    if (!command_line_has(line, "within") && (release->must_undo || !release->becomes_wanted))
        exec_add_option(&exec, "--within", "7d", &release->arena);
    instant_print(clock_wall_ms(), release->time);
    add_variable(&exec, UPGRADE_STEP_SUMS, release->sum_list, &release->arena);
    add_variable(&exec, UPGRADE_STEP_TIME, release->time, &release->arena);
    return exec;
}

// Gives the step its variables. They replace the options of the check, which would make it the job's own.
static int add_variables(const struct command_line *line, struct command_line *exec, struct release *release)
{
    struct arena *arena = &release->arena;
    uint64_t check_ms = DEFINITION_CHECK_MS_DEFAULT;
    RETURN_IF_ERROR(option_duration(line, "check-within", &check_ms));
    if (command_line_has(line, "check-within") &&
        (!release->check || check_ms < 1000 || check_ms > CHECK_MS_MAX))
        return print_usage("--check-within needs --check, and must be between 1s and 5m");
    if (release->check) {
        add_variable(exec, UPGRADE_STEP_CHECK, release->check, arena);
        add_variable(exec, UPGRADE_STEP_CHECK_MS, print_format("%u", (unsigned)check_ms).text, arena);
    }
    return COMMAND_DONE;
}

static int on_ended(const struct exec_upgrade *upgrade, struct session *session, const struct definition *run,
                    const struct exec_nodes *nodes)
{
    struct release *release = upgrade->context;
    release->must_undo = release->rolls_back && upgrade_wanted_judge(run, nodes) == PLAN_STOP &&
                         exec_nodes_count(nodes, EXEC_OK) + exec_nodes_count(nodes, EXEC_OFFLINE) > 0;
    if (release->must_undo) {
        memcpy(release->job, nodes->job, sizeof release->job);
        return COMMAND_DONE;
    }
    for (size_t i = 0; release->becomes_wanted && i < nodes->count; i++)
        if (nodes->items[i].excuse == CANNOT_GO_BACK) // a wanted version would reach those all at once
            return print_status(COMMAND_PARTIAL,
                                "nodes before 1.2, like %s, and those that return or join keep their "
                                "version until you repeat this without --rollback",
                                nodes->items[i].name);
    return upgrade_wanted_update(upgrade, session, run, nodes);
}

// `status` reports the stopped upgrade until it is cancelled, so that waits until all nodes are back.
static int on_undone(const struct exec_upgrade *upgrade, struct session *session,
                     const struct definition *run, const struct exec_nodes *nodes)
{
    (void)run;
    const struct release *release = upgrade->context;
    if (exec_nodes_count(nodes, EXEC_OK) + exec_nodes_count(nodes, EXEC_LEFT_ALONE) < nodes->count)
        return print_failure("not all nodes have gone back; see `katydid members`, then `katydid cancel %s`",
                             name_short_job(release->job));
    transient_run_cancel(session, release->job);
    return session_put(session);
}

// Has the nodes that have passed go back in stages. The upgrade has failed, so this report goes to standard
// error.
static int undo(const struct command_line *line, struct release *release)
{
    const struct print_text time = print_format("%s", release->time);
    release->word_count = HEAD_COUNT; // without binaries, a step of 1.1 leaves its node alone
    struct command_line exec = line_for_exec(line, OWN_OPTIONS ",canary,max-failures,rolling-wait", release);
    exec_add_option(&exec, "--max-failures", "100%", &release->arena);
    add_variable(&exec, UPGRADE_STEP_UNDO, time.text, &release->arena);
    fflush(stdout);
    dup2(STDERR_FILENO, STDOUT_FILENO);
    print_notice("the upgrade has failed; the nodes that have passed go back");
    (void)exec_run(&exec, &(struct exec_upgrade){.excuse = excuse, .on_ended = on_undone, .context = release},
                   NULL);
    return COMMAND_FAILED;
}

int commands_upgrade(const struct command_line *line)
{
    CLEANUP(release_deinit)
    struct release release = {.folder = command_line_argument(line, 0),
                              .check = command_line_find(line, "check"),
                              .sum_list = "",
                              .rolls_back = command_line_has(line, "rollback"),
                              .arena.ceiling = SIZE_MAX,
                              .words = {SPAWN_OWN_PROGRAM, HOT_UPGRADE_STEP},
                              .word_count = HEAD_COUNT};
    if (job_set_is_folder(release.folder)) {
        RETURN_IF_ERROR(load(&release, "SHA256SUMS", &release.sums));
        for (enum features_platform platform = FEATURES_AMD64; platform < FEATURES_PLATFORM_COUNT; platform++)
            RETURN_IF_ERROR(add_binary(&release, platform));
    }
    if (!release.content.size)
        return print_failure("%s is not a folder with binaries named like katydid-amd64 or katydid-arm64",
                             release.folder);
    const struct bytes content = buffer_view(&release.content);
    // Only a transient job can have patterns, and a try on one node must not replace the fleet's version.
    release.becomes_wanted = !command_line_has(line, "node") &&
                             node_selection_strip(line, &release.arena).value_count == line->value_count;
    const struct exec_upgrade upgrade = {
        content, content_ref_of(content), excuse, release.becomes_wanted, on_ended, &release};
    const struct print_text hash = print_hex(&upgrade.ref.hash, HASH_SIZE),
                            size = print_format("%zu", content.size);
    release.words[2] = hash.text;
    release.words[3] = size.text;
    if (command_line_has(line, "allow-downgrade"))
        release.words[release.word_count++] = UPGRADE_STEP_DOWNGRADE;

    struct command_line exec = line_for_exec(line, OWN_OPTIONS, &release);
    RETURN_IF_ERROR(add_variables(line, &exec, &release));
    const int status = exec_run(&exec, &upgrade, NULL);
    return release.must_undo ? undo(line, &release) : status;
}
