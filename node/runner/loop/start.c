// start.c - runner rule 8: records an authorized START in the journal, then spawns its command.
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "node/ledger/service_digest.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/os/process_log.h"
#include "node/runner/exec/gpu_assignment.h"
#include "node/runner/exec/script_file.h"
#include "node/runner/exec/spawn.h"
#include "node/runner/loop/runner_state.h"
#include "proto/reason/reason.h"
#include "proto/record/shebang.h"

static struct bytes input_of(const struct check *check)
{
    if (check->definition.binary_input.size)
        return check->definition.binary_input;
    if (check->definition.standard_input)
        return bytes_of_text(check->definition.standard_input);
    return check->definition.event_input ? check_event_data(check) : (struct bytes){0};
}

// Sets KATYDID_PROGRAM and KATYDID_DIR for an upgrade or an alert channel, because such a job runs katydid to
// query this agent. KATYDID_PROGRAM refers to the executable by an open descriptor, because another user may
// have replaced the file at its usual path.
static void set_agent_variables(const struct runner *runner, struct environment *environment)
{
    char path[32], directory[PATH_MAX] = "";
    environment_set(environment, "KATYDID_PROGRAM", SPAWN_OWN_PROGRAM);
    snprintf(path, sizeof path, "/proc/self/fd/%d", runner->dir.directory);
    (void)!readlink(path, directory, sizeof directory - 1);
    environment_set(environment, "KATYDID_DIR", directory);
}

// Returns the NULL-terminated command line, which may point into `shebang`. The caller frees the array.
static const char **new_arguments(const struct definition *definition, const char *script_path,
                                  struct shebang *shebang)
{
    const char **argv = base_alloc(definition->argument_count + 4, sizeof *argv), **next = argv;
    if (definition->shell) {
        *next++ = "/bin/sh";
        *next++ = "-c";
        *next++ = definition->shell;
    } else if (definition->script && !shebang_parse(definition->script, shebang)) {
        *next++ = shebang->interpreter;
        if (shebang->argument[0])
            *next++ = shebang->argument;
        *next++ = script_path ? script_path : SPAWN_SCRIPT_PATH;
    }
    for (size_t i = 0; i < definition->argument_count; i++)
        *next++ = definition->argv[i];
    return argv;
}

static bool reads_sealed(const struct check *check) // see struct files_sealed
{
    return check->files_key[0] && check->definition.files.attached.size_bytes;
}

static struct bytes sealed_input_of(const struct check *check, struct arena *arena)
{
    struct files_sealed *sealed = arena_alloc(arena, 1, sizeof *sealed);
    snprintf(sealed->job, sizeof sealed->job, "%s", check->occurrence.job);
    sealed->content = check->definition.files.attached;
    (void)!hex_decode(check->files_key, &sealed->key, sizeof sealed->key);
    return bytes_of(sealed, sizeof *sealed);
}

static struct spawn_check plan_check(const struct definition *definition, const struct processes_run *run)
{
    struct spawn_check plan = {.line = definition_check_line(definition),
                               .limit_ms = (uint64_t)definition_check_limit_ms(definition),
                               .is_beside = run->kind == PROCESSES_SERVICE,
                               .after_codes = run->success_codes,
                               .grace_ms = run->grace_ms};
    if (plan.is_beside) {
        plan.trial_ms = DEFINITION_TRIAL_MS;
        plan.watch_ms = plan.trial_ms + definition->stages.wait_ms;
    }
    if (definition->success_pattern || !run->has_success_codes) // a pattern overrides any exit code
        number_list_parse(definition->success_pattern ? "0-255" : "0", UINT8_MAX, &plan.after_codes);
    return plan;
}

static uint32_t sync_limit_ms(void)
{
#ifdef KATYDID_TESTING
    if (getenv("KATYDID_SHORT_SYNC"))
        return 1000;
#endif
    return SUPERVISOR_SYNC_MS;
}

static void queue_spawn(struct runner *runner, const struct check *check, const struct spawn_pipes *pipes,
                        struct processes_run *run)
{
    const struct definition *definition = &check->definition;
    struct environment environment;
    start_cause_describe(check, &environment);
    start_files_describe(runner, check, &environment);
    run->files = start_files_plan(runner, check, &environment);
    run->gpus = gpu_assign(&runner->processes, &definition->demand, &environment);
    if (definition->guarantee == DEFINITION_AT_MOST_ONCE) {
        char fence[24];
        snprintf(fence, sizeof fence, "%lld", (long long)ballot_fence(&check->ballot.value));
        environment_set(&environment, "KATYDID_FENCE", fence);
    }
    bool is_channel = strcmp(definition->namespace_name, DEFINITION_CHANNELS) == 0;
    if (is_channel || definition->is_upgrade)
        set_agent_variables(runner, &environment);
    struct shebang shebang = {0};
    AUTO_FREE char *script_path =
        definition->script
            ? script_file_create(runner->dir.directory, &run->id, definition->script, check->user.user)
            : NULL;
    AUTO_FREE const char **argv = new_arguments(definition, script_path, &shebang);
    const bool is_built_in = strcmp(argv[0], SPAWN_OWN_PROGRAM) == 0;
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    for (size_t i = definition->shell ? 3 : 0; argv[i]; i++)
        if (environment_is_in_files(definition, argv[i]))
            argv[i] = environment_expand(&environment, argv[i], false, &arena, &(bool){false});
    // The cast is safe, because exec does not modify the strings.
    struct spawn_request request = {
        .argv = (char *const *)(uintptr_t)argv,
        .environment = environment.entries,
        .path = environment_find(&environment, "PATH"),
        .account = &check->user,
        .directory = start_files_directory(check, &environment),
        .standard_input = reads_sealed(check) ? sealed_input_of(check, &arena) : input_of(check),
        .script = definition->script,
        .script_index = shebang.argument[0] ? 2 : 1,
        .env_file = check->env_file,
        .secrets = check->secrets,
        .event_data = check_event_data(check),
        .has_event_file = check_has_event_data(check),
        .forwarding.keeps_background = run->keeps_background && run->kind != PROCESSES_SERVICE,
        .kill_mode = definition->kill_mode,
        .kill_signal = definition->kill_signal,
        .has_output_file = !reads_sealed(check),
        .sync_limit_ms =
            definition_is_ensured(definition) ? sync_limit_ms() : 0, // its success is never repeated
        .gets_own_program = is_channel || is_built_in,
        .reports_set_id = true};
    if (definition->shell)
        request.subject = exec_check_subject_of(definition, check->self->name);
    if (run->has_check || request.sync_limit_ms)
        request.check = plan_check(definition, run);
    run_limits_init(&run->limits, &runner->processes.shared, definition, check->user.user, &request.limits);
    run->child = children_prepare(&runner->children, &run->id, &request, pipes,
                                  (struct children_owner){start_on_change, runner});
    const int r = final_command_plan(runner, check, &environment, run, pipes->errors[1]);
    if (r != 0) {
        frame_add_reason(&run->frame, reason_make(REASON_JOURNAL_ERROR, strerror(-r)).packed);
        processes_signal(&runner->processes, run, FRAME_KILL, PROCESSES_NOT_STOPPED, clock_now_ms());
    }
    durable_start_add(runner, check, run);
    environment_deinit(&environment);
}

static struct run_authority authority_of(const struct check *check)
{
    const struct proofs_request *request = check->request;
    struct run_authority authority = {
        .definer = check->entry->signer, .requester = check->overrider, .command = check->command_hash};
    memcpy(authority.job, check->occurrence.job, sizeof authority.job);
    // Adopting a job also adopts its signer's own manual runs, unless they override the command.
    if (request && (!node_id_equal(&request->signer, &authority.definer) ||
                    run_request_changes_command(&request->request)))
        authority.requester = request->signer;
    children_note_grant(&authority, &check->context->verified->authority, &authority.definer);
    children_note_grant(&authority, &check->context->verified->authority, &authority.requester);
    return authority;
}

static struct processes_run new_run(const struct check *check, int64_t wall_ms, uint64_t now_ms)
{
    const struct definition *definition = &check->definition;
    uint64_t limit_ms = (uint64_t)definition_time_limit_ms(definition);
    struct processes_run run = {
        .id = check->run,
        .job = check->job_hash,
        .authority = authority_of(check),
        .reported_ms = now_ms,
        .output = -1,
        .errors = -1,
        .receipt = check->receipt,
        .has_output_patterns = definition->success_pattern || definition->failure_pattern,
        .keeps_background = definition->background == DEFINITION_BACKGROUND_KEEP,
        .kind = definition_is_service(definition) ? PROCESSES_SERVICE : PROCESSES_FINITE,
        .deadline_ms = now_ms + limit_ms,
        .grace_ms = definition->grace_ms ? definition->grace_ms : (uint64_t)DEFINITION_GRACE_MS_DEFAULT};
    run.frame = (struct frame){.kind = FRAME_STARTED,
                               .run = check->run,
                               .start = *check->start,
                               .started_ms = wall_ms,
                               .result.exit_code = -1,
                               .result.list_tag = check->list_tag};
    if (run.kind == PROCESSES_SERVICE)
        run.frame.record = service_digest(definition);
    run.has_check =
        definition_check_line(definition) && (run.kind != PROCESSES_SERVICE || check->start->is_trial);
    run.has_success_codes = definition->success_codes &&
                            number_list_parse(definition->success_codes, UINT8_MAX, &run.success_codes);
    return run;
}

int start_journal_result(struct runner *runner, const struct processes_run *run, struct frame result)
{
    if (run->output >= 0 && !reason_find(result.reason, REASON_OUTPUT_INCOMPLETE))
        frame_add_reason(&result, REASON_CONST(OUTPUT_INCOMPLETE));
    return journal_end(&runner->journal, &result);
}

void start_ended(struct runner *runner, struct processes_run *run)
{
    if (ledger_status_is(run->frame.result.status, LEDGER_IS_COMMAND_FAILURE) ||
        (run->frame.result.status == LEDGER_OK && run->has_output_patterns))
        run->frame.result.receipt = run->receipt;
    script_file_remove(runner->dir.directory, &run->id);
    int r = start_journal_result(runner, run, run->frame);
    if (r != 0)
        process_log(EFFECT_ERROR, "cannot write a run's result to the journal: %s", strerror(-r));
    if (run->frame.result.status != LEDGER_LOST)
        watchers_set_progress(&runner->watchers, &run->frame.start.cause_record, FRAME_BATCH_ENDED);
    durable_start_sync_soon(runner);
    runner_report_result(runner, run);
}

static void fail_run(struct runner *runner, struct processes_run *run, const char *reason)
{
    run->frame.kind = FRAME_ENDED;
    run->frame.result.ended_ms = clock_wall_ms();
    run->frame.result.status = LEDGER_FAILED;
    reason_copy(run->frame.reason, sizeof run->frame.reason, reason);
    run->state = PROCESSES_ENDED;
    start_ended(runner, processes_add(&runner->processes, run));
}

// Creates the memfd into which the supervisor copies $KATYDID_OUTPUT, so that the runner never
// opens a path that the job's user controls. Returns false and sets errno on failure.
static bool open_values_file(struct processes_run *run)
{
    const int file = file_open_memfd((struct bytes){0}, false);
    run->values_file = MAX_OF(file, 0);
    return file >= 0;
}

static bool connect_to_store(struct runner *runner, const struct check *check, struct processes_run *run)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0)
        return false;
    (void)shutdown(ends[0], SHUT_RD);
    run->supply = (struct files_supply){
        .socket = ends[0], .grant = frame_grant(check->occurrence.job, &check->definition.files.attached)};
    run->values_file = ends[1];
    files_supply_tick(&run->supply, &runner->child);
    return true;
}

static void spawn_run(struct runner *runner, const struct check *check, struct processes_run *run)
{
    struct spawn_pipes pipes;
    if (check->user_error) {
        fail_run(runner, run, reason_make(check->user_error, check->user.name).packed);
    } else if (check->files_failure.packed[0]) {
        fail_run(runner, run, check->files_failure.packed);
    } else if (!(reads_sealed(check) ? connect_to_store(runner, check, run) : open_values_file(run)) ||
               !spawn_open_pipes(&pipes)) {
        fail_run(runner, run, reason_make(REASON_START_ERROR, strerror(errno)).packed);
    } else {
        pipes.values = run->values_file;
        run->output = pipes.output[0];
        run->errors = pipes.errors[0];
        run->masker = opened_secrets_new_masker(&check->secrets);
        queue_spawn(runner, check, &pipes, processes_add(&runner->processes, run));
    }
}

void start_on_change(void *context, const struct children_entry *child)
{
    struct runner *runner = context;
    struct processes_run *run = processes_find(&runner->processes, &child->run);
    if (run->is_final) {
        final_command_on_change(runner, run);
        return;
    }
    const bool is_over = processes_update(&runner->processes, run, clock_now_ms());
    // Report the start first, because that message carries the output pipes.
    if (is_over && (child->report.pid || (run->final_log && !run->is_held)) &&
        (run->files.task.words.size || !processes_close_silent(run)))
        runner_report_started(runner, run);
    if (is_over)
        processes_end(&runner->processes, run, clock_wall_ms(), clock_now_ms());
    if (run->has_check)
        runner_report_checked(runner, run);
    processes_end_output(run);
    if (is_over)
        final_command_begin(runner, run);
    else
        runner_report_result(runner, run);
}

int start_run(void *context, struct check *check)
{
    struct runner *runner = context;
    struct processes_run run = new_run(check, clock_wall_ms(), clock_now_ms());
    if (!runner->aside.packed[0])
        run.replay_key = check->key;
    struct journal_leftover entry = {.frame = run.frame};
    memcpy(entry.boot, runner->boot, sizeof entry.boot);
    int r = journal_start(&runner->journal, &entry, &check->key);
    durable_start_sync_soon(runner);
    if (r != 0) {
        runner_journal_failed(runner, r);
        check->rule = 8;
        return check_deny(check, REASON_JOURNAL_ERROR, strerror(-r));
    }
    check_charge(check, &runner->rate_limit);
    watchers_set_progress(&runner->watchers, &check->start->cause_record, FRAME_BATCH_STARTED);
    spawn_run(runner, check, &run);
    return 0;
}
