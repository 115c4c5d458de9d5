// test_runner.c - tests the real runner process: running commands to completion, and surviving the death of
// either process.
#include "node/runner/loop/runner.h"

#include <fcntl.h>
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/os/clock.h"
#include "node/runner/disk/agent_dir.h"
#include "node/runner/exec/children.h"
#include "node/runner/sandbox/network_child_supervisor.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/runner/support_runner.h"

#define BIT(kind) (1u << (kind))

// Defines job main/NAME with the shell command `text` and starts its current due time.
static struct run_id run_shell(struct support_runner *runner, const char *name, const char *text)
{
    struct definition definition = support_runner_definition(runner, name, text);
    struct hash id = support_runner_define(runner, &runner->alice, &definition);
    struct frame_start start = support_runner_due_start(runner, &id);
    return support_runner_run(runner, &start);
}

// Starts a long-running command and waits for its first output, because STARTED may be sent before the
// process exists. The command ignores SIGTERM if `ignores_term` is set. Returns its pid.
static pid_t run_until_ready(struct support_runner *runner, const char *name, bool ignores_term,
                             struct run_id *ret_run)
{
    char text[100];
    snprintf(text, sizeof text, "%secho $$; exec sleep 1000 >&-", ignores_term ? "trap '' TERM; " : "");
    *ret_run = run_shell(runner, name, text);
    struct buffer output = support_runner_output(runner);
    pid_t pid = (pid_t)atol((const char *)output.data);
    buffer_deinit(&output);
    assert_true(pid > 1 && (!runner->got.frame.pid || runner->got.frame.pid == pid));
    return pid;
}

static const struct frame *run_to_end(struct support_runner *runner, const struct definition *definition)
{
    struct hash id = support_runner_define(runner, &runner->alice, definition);
    struct frame_start start = support_runner_due_start(runner, &id);
    const struct frame *frame = support_runner_try(runner, &start);
    if (frame->kind == FRAME_STARTED)
        frame = support_runner_wait(runner, BIT(FRAME_ENDED));
    assert_int_equal(frame->kind, FRAME_ENDED);
    support_runner_acknowledge(runner, &frame->run); // otherwise the runner reports the end again
    return frame;
}

static void write_file(const char *path, const char *text)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    assert_int_equal(write(fd, text, strlen(text)), strlen(text));
    close(fd);
}

static void runner_sends_hello_then_accepts_starts(void **state)
{
    struct support_runner *runner = *state;
    const struct frame *frame = support_runner_wait(runner, BIT(FRAME_HELLO));
    assert_string_equal(frame->build, "test");
    assert_int_equal(frame->hello.is_root, geteuid() == 0);
    assert_in_range(frame->hello.slots, 1, LIMIT_RUNNING_COUNT_MAX);
    frame = support_runner_wait(runner, BIT(FRAME_HEARTBEAT));
    assert_true(frame->heartbeat.accepts_starts);
}

static void a_due_job_runs_and_its_output_and_end_come_back(void **state)
{
    struct support_runner *runner = *state;
    struct run_id run = run_shell(runner, "hello", "echo hello; echo oops >&2; exit 3");
    struct buffer output = support_runner_output(runner);
    assert_string_equal((const char *)output.data, "hello\n");
    const struct frame *ended = support_runner_wait(runner, BIT(FRAME_ENDED));
    assert_memory_equal(&ended->run, &run, sizeof run);
    assert_int_equal(ended->result.status, LEDGER_FAILED);
    assert_int_equal(ended->result.exit_code, 3);
    assert_int_equal(ended->result.signal, 0);
    assert_string_equal(reason_text(ended->reason).text, "exit 3");
    assert_true(ended->result.ended_ms >= ended->started_ms && ended->started_ms > 0);
    buffer_deinit(&output);
}

static void exit_zero_is_ok_and_a_signal_is_named(void **state)
{
    struct support_runner *runner = *state;
    run_shell(runner, "good", "exit 0");
    const struct frame *ended = support_runner_wait(runner, BIT(FRAME_ENDED));
    assert_int_equal(ended->result.status, LEDGER_OK);
    assert_int_equal(ended->result.exit_code, 0);
    assert_string_equal(reason_text(ended->reason).text, "");
    run_shell(runner, "crashes", "kill -SEGV $$");
    ended = support_runner_wait(runner, BIT(FRAME_ENDED));
    assert_int_equal(ended->result.status, LEDGER_FAILED);
    assert_int_equal(ended->result.signal, SIGSEGV);
    assert_int_equal(ended->result.exit_code, -1);
}

static void command_gets_its_run_environment(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(
        runner, "env", "echo $KATYDID_JOB $KATYDID_RUN $KATYDID_ATTEMPT $KATYDID_NODE $PWD; cat");
    struct definition_pair own = {"GREETING", "hi"};
    char expected[200], run_text[2 * RUN_ID_SIZE + 1];
    definition.environment = &own;
    definition.environment_count = 1;
    definition.directory = "/usr";
    definition.standard_input = "typed\n";
    struct hash id = support_runner_define(runner, &runner->alice, &definition);
    struct frame_start start = support_runner_due_start(runner, &id);
    struct run_id run = support_runner_run(runner, &start);
    struct buffer output = support_runner_output(runner);
    hex_encode(run.b, sizeof run.b, run_text);
    snprintf(expected, sizeof expected, "main/env %s 1 node-%d /usr\ntyped\n", run_text, SUPPORT_RUNNER_NODE);
    assert_string_equal((const char *)output.data, expected);
    buffer_deinit(&output);
}

static void a_command_that_cannot_be_executed_ends_failed_with_the_reason(void **state)
{
    struct support_runner *runner = *state;
    static const char *const missing[] = {"/no/such/command"};
    struct definition definition = support_runner_definition(runner, "missing", NULL);
    definition.argv = missing;
    definition.argument_count = 1;
    const struct frame *ended = run_to_end(runner, &definition);
    assert_int_equal(ended->result.status, LEDGER_FAILED);
    assert_string_equal(reason_text(ended->reason).text, "exec: not found: /no/such/command");
    if (geteuid() != 0)
        return;
    definition = support_runner_definition(runner, "nobody-knows", "true");
    strcpy(definition.user, "no-such-user");
    ended = run_to_end(runner, &definition);
    assert_string_equal(reason_text(ended->reason).text, "unknown user no-such-user");
}

static void timeout_sends_sigterm_then_sigkill(void **state)
{
    struct support_runner *runner = *state;
    const struct frame *ended = NULL;
    struct definition definition;
    // On a slow machine the timeout may fire before the trap is set, so retry with longer timeouts.
    for (unsigned limit_ms = 300; limit_ms < 5000 && (!ended || ended->result.signal != SIGKILL);
         limit_ms *= 2) {
        char name[32];
        snprintf(name, sizeof name, "stubborn%u", limit_ms);
        definition = support_runner_definition(runner, name, "trap '' TERM; exec sleep 1000");
        definition.time_limit_ms = limit_ms;
        definition.grace_ms = 300;
        ended = run_to_end(runner, &definition);
        assert_int_equal(ended->result.status, LEDGER_TIMEOUT);
    }
    assert_int_equal(ended->result.signal, SIGKILL);
    assert_true(ended->result.ended_ms - ended->started_ms >= (int64_t)definition.time_limit_ms + 250);

    definition = support_runner_definition(runner, "obedient", "exec sleep 1000");
    definition.time_limit_ms = 300;
    ended = run_to_end(runner, &definition);
    assert_int_equal(ended->result.status, LEDGER_TIMEOUT);
    assert_int_equal(ended->result.signal, SIGTERM);
}

// Creates a program that hangs in exec without needing privileges: executing a file blocks while another
// process holds a write lease on it. Returns the descriptor that holds the lease.
static int make_held_program(const struct support_runner *runner, char path[SUPPORT_DIR_SIZE + 16])
{
    snprintf(path, SUPPORT_DIR_SIZE + 16, "%s/held", runner->top);
    write_file(path, "#!/bin/sh\necho at last\n");
    assert_int_equal(chmod(path, 0755), 0);
    signal(SIGIO, SIG_IGN); // SIGIO tells the lease holder that a process is waiting
    int held = open(path, O_RDONLY | O_CLOEXEC);
    assert_int_equal(fcntl(held, F_SETLEASE, F_WRLCK), 0);
    return held;
}

static struct run_id start_program(struct support_runner *runner, const char *name, const char *path,
                                   uint64_t limit_ms)
{
    struct definition definition = support_runner_definition(runner, name, NULL);
    definition.argv = &path;
    definition.argument_count = 1;
    definition.time_limit_ms = limit_ms;
    definition.grace_ms = 100;
    struct hash id = support_runner_define(runner, &runner->alice, &definition);
    struct frame_start start = support_runner_due_start(runner, &id);
    return support_runner_run(runner, &start);
}

static void hanging_exec_blocks_only_its_own_job(void **state)
{
    struct support_runner *runner = *state;
    char path[SUPPORT_DIR_SIZE + 16], name[NAME_SIZE];
    int held = make_held_program(runner, path);
    struct run_id waits = start_program(runner, "waits", path, 0);
    for (int i = 0; i < 2 * CHILDREN_STARTING_COUNT; i++) { // more runs than may start at once
        snprintf(name, sizeof name, "waits%d", i);
        start_program(runner, name, path, 0);
    }
    run_shell(runner, "other", "exit 0");
    assert_int_equal(support_runner_wait(runner, BIT(FRAME_ENDED))->result.status, LEDGER_OK);
    struct run_id limited = start_program(runner, "limited", path, 300);
    const struct frame *ended = support_runner_wait(runner, BIT(FRAME_ENDED));
    assert_memory_equal(&ended->run, &limited, sizeof limited);
    assert_int_equal(ended->result.status, LEDGER_TIMEOUT);
    char expected[SUPPORT_DIR_SIZE + 64];
    snprintf(expected, sizeof expected, "timed out accessing the command: %s", path);
    assert_string_equal(reason_text(ended->reason).text, expected);

    support_runner_disconnect(runner); // the next network process is notified of the blocked runs
    support_runner_connect(runner);
    while (!run_id_equal(&support_runner_wait(runner, BIT(FRAME_RUNNING))->run, &waits))
        continue;
    assert_int_equal(runner->got.descriptor_count, 2);
    assert_int_equal(fcntl(held, F_SETLEASE, F_UNLCK), 0);
    close(held);
    struct buffer output = support_runner_output(runner);
    assert_string_equal((const char *)output.data, "at last\n");
    buffer_deinit(&output);
}

static void sighup_is_ignored(void **state)
{
    struct support_runner *runner = *state;
    kill(runner->pid, SIGHUP);
    run_shell(runner, "goes-on", "exit 0");
    assert_int_equal(support_runner_wait(runner, BIT(FRAME_ENDED))->result.status, LEDGER_OK);
}

static void a_run_is_stopped_continued_and_cancelled(void **state)
{
    struct support_runner *runner = *state;
    struct run_id run;
    run_until_ready(runner, "long", false, &run);
    struct frame frame = {.kind = FRAME_SIGNAL, .run = run, .signal.action = FRAME_STOP};
    support_runner_send(runner, &frame);
    frame.signal.action =
        FRAME_TERM; // the runner must continue a stopped command so that it can handle SIGTERM
    support_runner_send(runner, &frame);
    const struct frame *ended = support_runner_wait(runner, BIT(FRAME_ENDED));
    assert_int_equal(ended->result.status, LEDGER_CANCELLED);
    assert_int_equal(ended->result.signal, SIGTERM);
    run_until_ready(runner, "killed", true, &run);
    frame = (struct frame){.kind = FRAME_SIGNAL, .run = run, .signal.action = FRAME_KILL};
    support_runner_send(runner, &frame);
    ended = support_runner_wait(runner, BIT(FRAME_ENDED));
    assert_int_equal(ended->result.status, LEDGER_CANCELLED);
    assert_int_equal(ended->result.signal, SIGKILL);
}

// Waits up to 10 s for a command to write a pid to `path`, and returns the pid.
static pid_t read_pid(const char *path)
{
    char text[32] = "";
    for (int i = 0; i < 2000 && !strchr(text, '\n'); i++) {
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        if (fd >= 0 && read(fd, text, sizeof text - 1) < 0)
            text[0] = '\0';
        if (fd >= 0)
            close(fd);
        usleep(5000);
    }
    return (pid_t)atol(text);
}

static void wait_until_gone(pid_t pid)
{
    assert_true(pid > 1);
    for (int i = 0; i < 4000 && kill(pid, 0) == 0; i++)
        usleep(5000);
    assert_int_equal(kill(pid, 0), -1);
}

static void leftover_processes_are_killed_even_in_other_sessions(void **state)
{
    struct support_runner *runner = *state;
    char text[1024], first[SUPPORT_DIR_SIZE + 16], second[SUPPORT_DIR_SIZE + 16];
    snprintf(first, sizeof first, "%s/first", runner->top);
    snprintf(second, sizeof second, "%s/second", runner->top);
    // One child stays in the process group. The other is reparented, starts a new session and clears its
    // environment.
    snprintf(text, sizeof text,
             "sleep 1000 & echo $! >%s; (env -i setsid sh -c 'echo $$ >%s; exec sleep 1000' &) ; "
             "while [ ! -s %s ]; do sleep 0.02; done; exit 0",
             first, second, second);
    run_shell(runner, "daemon", text);
    const struct frame *ended = support_runner_wait(runner, BIT(FRAME_ENDED));
    assert_int_equal(ended->result.status, LEDGER_OK);
    wait_until_gone(read_pid(first));
    wait_until_gone(read_pid(second));
}

static void new_network_process_learns_of_active_and_ended_runs(void **state)
{
    struct support_runner *runner = *state;
    char gate[SUPPORT_DIR_SIZE + 16], text[SUPPORT_DIR_SIZE + 100];
    snprintf(gate, sizeof gate, "%s/gate", runner->top);
    snprintf(text, sizeof text, "echo one; while [ ! -e %s ]; do sleep 0.02; done; echo two", gate);
    struct run_id live = run_shell(runner, "live", text);
    struct run_id ended = run_shell(runner, "ended", "echo over");
    support_runner_wait(runner, BIT(FRAME_ENDED));
    support_runner_disconnect(runner);
    support_runner_connect(runner);
    bool live_seen = false, ended_seen = false;
    for (int i = 0; i < 2; i++) {
        const struct frame *frame = support_runner_wait(runner, BIT(FRAME_RUNNING));
        bool is_live = run_id_equal(&frame->run, &live);
        live_seen |= is_live;
        ended_seen |= run_id_equal(&frame->run, &ended);
        if (is_live) {
            write_file(gate, "");
            struct buffer output = support_runner_output(runner);
            assert_string_equal((const char *)output.data, "one\ntwo\n");
            buffer_deinit(&output);
        }
    }
    assert_true(live_seen && ended_seen);
    const struct frame *frame = support_runner_wait(runner, BIT(FRAME_ENDED));
    struct run_id reported = frame->run;
    support_runner_acknowledge(runner, &reported);
    frame = support_runner_wait(runner, BIT(FRAME_ENDED));
    assert_false(run_id_equal(&frame->run, &reported));
    support_runner_acknowledge(runner, &frame->run);
    support_runner_disconnect(runner);
    support_runner_connect(runner);
    assert_false(support_runner_saw(runner, BIT(FRAME_RUNNING) | BIT(FRAME_ENDED)));
}

static void run_without_output_is_reported_only_as_ended(void **state)
{
    struct support_runner *runner = *state;
    struct run_id silent = run_shell(runner, "silent", "exit 0");
    support_runner_wait(runner, BIT(FRAME_ENDED));
    support_runner_disconnect(runner);
    support_runner_connect(runner);
    const struct frame *frame = support_runner_wait(runner, BIT(FRAME_RUNNING) | BIT(FRAME_ENDED));
    assert_int_equal(frame->kind, FRAME_ENDED);
    assert_true(run_id_equal(&frame->run, &silent));
    run_shell(runner, "goes-on", "exec sleep 1000"); // a live run is reported even without output
    assert_int_equal(runner->got.descriptor_count, 2);
}

static void unacknowledged_output_stays_in_the_pipes(void **state)
{
    struct support_runner *runner = *state;
    char gate[SUPPORT_DIR_SIZE + 16], text[SUPPORT_DIR_SIZE + 100];
    snprintf(gate, sizeof gate, "%s/gate", runner->top);
    snprintf(text, sizeof text, "echo begin; while [ ! -e %s ]; do sleep 0.02; done; echo end", gate);
    struct frame kept = {.kind = FRAME_SAVED, .consumed = {4, 1000}};
    kept.run = run_shell(runner, "slow", text);
    struct pollfd pipe = {.fd = runner->got.descriptors[0], .events = POLLIN};
    assert_int_equal(poll(&pipe, 1, 20000), 1);
    support_runner_send(runner, &kept);
    const struct frame *frame = support_runner_wait(runner, BIT(FRAME_DRAINED));
    // The runner cannot release more bytes than were written
    assert_true(frame->consumed[0] == 4 && frame->consumed[1] == 0);
    support_runner_send(runner, &kept);
    frame = support_runner_wait(runner, BIT(FRAME_DRAINED));
    assert_true(frame->consumed[0] == 4 && frame->consumed[1] == 0);
    support_runner_disconnect(runner);
    support_runner_connect(runner);
    frame = support_runner_wait(runner, BIT(FRAME_RUNNING));
    assert_true(frame->consumed[0] == 4 && frame->consumed[1] == 0);
    write_file(gate, "");
    struct buffer output = support_runner_output(runner);
    assert_string_equal((const char *)output.data, "n\nend\n");
    buffer_deinit(&output);
    kept.run.b[0] ^= 1; // an unknown run id is ignored
    support_runner_send(runner, &kept);
    assert_false(support_runner_saw(runner, BIT(FRAME_DRAINED)));
}

static void restarted_runner_reports_open_runs_as_lost(void **state)
{
    struct support_runner *runner = *state;
    char path[SUPPORT_DIR_SIZE + 16], text[5 * SUPPORT_DIR_SIZE];
    snprintf(path, sizeof path, "%s/orphan", runner->top);
    // The group leader dies with its supervisor, but its child in another session survives.
    snprintf(text, sizeof text,
             "echo $PPID >%s.parent; setsid sh -c 'echo $$ >%s; exec sleep 1000' & while [ ! -s %s ]; do "
             "sleep 0.02; done;"
             "sleep 1000",
             path, path, path);
    struct definition definition = support_runner_definition(runner, "long", text);
    struct hash id = support_runner_define(runner, &runner->alice, &definition);
    struct frame_start start = support_runner_due_start(runner, &id);
    struct run_id run = support_runner_run(runner, &start);
    struct run_id done = run_shell(runner, "done", "exit 5");
    support_runner_wait(runner, BIT(FRAME_ENDED));
    pid_t orphan = read_pid(path);
    kill(runner->pid, SIGSTOP); // so that both die at the same time
    assert_int_equal(waitpid(runner->pid, NULL, WUNTRACED), runner->pid);
    const pid_t supervisor = read_pid(strcat(path, ".parent"));
    assert_true(supervisor > 1);
    kill(supervisor, SIGKILL);
    support_runner_stop(runner, SIGKILL);
    assert_int_equal(kill(orphan, 0), 0);
    support_runner_start(runner);
    wait_until_gone(orphan);
    for (int i = 0; i < 2; i++) {
        const struct frame *frame = support_runner_wait(runner, BIT(FRAME_ENDED));
        if (run_id_equal(&frame->run, &done)) {
            assert_int_equal(frame->result.status, LEDGER_FAILED);
            assert_int_equal(frame->result.exit_code, 5);
        } else {
            assert_true(run_id_equal(&frame->run, &run));
            assert_int_equal(frame->result.status, LEDGER_LOST);
            assert_string_equal(reason_text(frame->reason).text, "the agent died during the run");
            assert_true(frame->start.due_ms == start.due_ms);
        }
    }
    // A run that started before the crash must not start again, even in a new generation.
    struct frame_start again = start;
    again.generation = 2;
    support_runner_define(runner, &runner->alice, &definition);
    const struct frame *frame = support_runner_try(runner, &again);
    assert_int_equal(frame->kind, FRAME_DENIED);
    assert_int_equal(frame->denied.rule, 5);
}

static void malformed_frame_restarts_network_process_but_keeps_runs(void **state)
{
    struct support_runner *runner = *state;
    struct run_id run;
    pid_t pid = run_until_ready(runner, "long", false, &run);
    assert_int_equal(send(runner->link.fd, "\x0a short", 7, 0), 7);
    support_runner_disconnect(runner);
    support_runner_connect(runner);
    const struct frame *frame = support_runner_wait(runner, BIT(FRAME_RUNNING));
    assert_true(run_id_equal(&frame->run, &run));
    assert_int_equal(kill(pid, 0), 0);
    // Runner-only frames and descriptors sent by the network process are rejected in the same way.
    int fds[2] = {STDIN_FILENO, STDOUT_FILENO};
    struct frame wrong = {.kind = FRAME_STARTED, .start = {.cause = FRAME_SCHEDULED, .attempt = 1}};
    assert_int_equal(link_send(&runner->link, &wrong, fds, 2), 0);
    support_runner_disconnect(runner);
    support_runner_connect(runner);
    support_runner_wait(runner, BIT(FRAME_RUNNING));
}

static void a_silent_network_process_is_replaced(void **state)
{
    struct support_runner *runner = *state;
    support_runner_wait(runner, BIT(FRAME_HEARTBEAT));
    struct link silent = runner->link;
    runner->link = (struct link){.fd = -1};
    int relay = runner->relay;
    support_runner_connect(runner); // the old network process stays silent meanwhile
    support_runner_wait(runner, BIT(FRAME_HELLO));
    link_deinit(&silent);
    close(relay);
}

static void after_a_gap_nothing_starts_until_resume(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(runner, "job", "true");
    struct hash id = support_runner_define(runner, &runner->alice, &definition);
    struct frame_start start = support_runner_due_start(runner, &id);
    uint64_t before_ns = clock_boottime_ns();
    kill(runner->pid, SIGSTOP);
    usleep(2500 * 1000);
    kill(runner->pid, SIGCONT);
    const struct frame *frame = support_runner_try(runner, &start);
    assert_int_equal(frame->kind, FRAME_DENIED);
    assert_int_equal(frame->denied.rule, 0);
    struct frame resume = {.kind = FRAME_RESUME, .resume.boottime_ns = before_ns};
    support_runner_send(runner, &resume); // ignored, because this RESUME predates the end of the gap
    frame = support_runner_try(runner, &start);
    assert_int_equal(frame->kind, FRAME_DENIED);
    resume.resume.boottime_ns = clock_boottime_ns();
    support_runner_send(runner, &resume);
    support_runner_run(runner, &start);
}

static void a_start_that_waited_in_the_socket_is_stale(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(runner, "job", "true");
    struct hash id = support_runner_define(runner, &runner->alice, &definition);
    struct frame_start start = support_runner_due_start(runner, &id);
    start.sent_boottime_ns = clock_boottime_ns() - 2100000000u;
    const struct frame *frame = support_runner_try(runner, &start);
    assert_int_equal(frame->kind, FRAME_DENIED);
    assert_int_equal(frame->denied.rule, 0);
    start.sent_boottime_ns = clock_boottime_ns() + 1000000000u;
    frame = support_runner_try(runner, &start);
    assert_int_equal(frame->kind, FRAME_DENIED);
    assert_int_equal(frame->denied.rule, 0);
    start.sent_boottime_ns = 0;
    support_runner_run(runner, &start);
}

static void an_unknown_definition_is_asked_for_and_then_started(void **state)
{
    struct support_runner *runner = *state;
    struct definition definition = support_runner_definition(runner, "late", "true");
    struct buffer envelope = {0};
    struct record_id id = support_sign_definition(&runner->alice, &definition, &envelope);
    struct frame_start start = support_runner_due_start(runner, &id.hash);
    const struct frame *frame = support_runner_try(runner, &start);
    assert_int_equal(frame->kind, FRAME_NEED);
    assert_memory_equal(&frame->record, &id.hash, sizeof frame->record);
    const struct frame record = {.kind = FRAME_RECORD, .data = buffer_view(&envelope)};
    support_runner_send(runner, &record);
    support_runner_wait(runner, BIT(FRAME_ENDED));
    buffer_deinit(&envelope);
}

static void zones_are_read_for_the_network_process(void **state)
{
    struct support_runner *runner = *state;
    struct frame want = {.kind = FRAME_ZONE_REQUEST, .zone = "Europe/Berlin"};
    support_runner_send(runner, &want);
    const struct frame *frame = support_runner_wait(runner, BIT(FRAME_ZONE));
    assert_string_equal(frame->zone, "Europe/Berlin");
    assert_true(frame->data.size > 100);
    assert_memory_equal(frame->data.data, "TZif", 4);
    static const char *const bad[] = {"../../etc/passwd", "/etc/passwd", "No/Such", "",
                                      "Europe",           "a//b",        "./UTC"};
    for (size_t i = 0; i < COUNT_OF(bad); i++) {
        snprintf(want.zone, sizeof want.zone, "%s", bad[i]);
        support_runner_send(runner, &want);
        frame = support_runner_wait(runner, BIT(FRAME_ZONE));
        assert_string_equal(frame->zone, bad[i]);
        assert_int_equal(frame->data.size, 0);
    }
}

static void a_signal_ends_the_commands_and_the_agent(void **state)
{
    struct support_runner *runner = *state;
    struct run_id run;
    pid_t pid = run_until_ready(runner, "long", false, &run);
    kill(runner->pid, SIGTERM);
    const struct frame *ended = support_runner_wait(runner, BIT(FRAME_ENDED));
    assert_int_equal(ended->result.status, LEDGER_LOST);
    assert_string_equal(reason_text(ended->reason).text, "the agent was stopped");
    support_runner_disconnect(runner);
    int status = support_runner_stop(runner, 0);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), 0);
    assert_int_equal(kill(pid, 0), -1);
    support_runner_start(runner);
    ended = support_runner_wait(runner, BIT(FRAME_ENDED)); // reported again because it was never acknowledged
    assert_true(run_id_equal(&ended->run, &run));
    assert_int_equal(ended->result.status, LEDGER_LOST);
}

static void second_signal_stops_the_agent_at_once(void **state)
{
    struct support_runner *runner = *state;
    struct run_id run;
    pid_t pid = run_until_ready(runner, "stubborn", true, &run);
    uint64_t before_ms = clock_now_ms();
    kill(runner->pid, SIGINT);
    while (support_runner_wait(runner, BIT(FRAME_HEARTBEAT))->heartbeat.accepts_starts)
        continue;
    int status = support_runner_stop(runner, SIGINT);
    assert_true(WIFEXITED(status));
    assert_true(clock_now_ms() - before_ms < 8000);
    assert_int_equal(kill(pid, 0), -1);
}

static int run_main(const char *directory)
{
    int status = 0;
    pid_t pid = fork();
    if (pid == 0) {
        const struct runner_options options = {.directory = directory, .build = "test"};
        int null = open("/dev/null", O_WRONLY | O_CLOEXEC);
        dup2(null, STDERR_FILENO);
        _exit(runner_main(&options));
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

static void state_directory_must_be_valid_and_not_in_use(void **state)
{
    struct support_runner *runner = *state;
    char path[SUPPORT_DIR_SIZE + 48];
    assert_int_equal(run_main(runner->directory), 1);
    snprintf(path, sizeof path, "%s/none", runner->top);
    assert_int_equal(run_main(path), RUNNER_NO_AGENT);
    support_runner_stop(runner, SIGKILL);
    snprintf(path, sizeof path, "%s/runner", runner->directory);
    assert_int_equal(chmod(path, 0755), 0);
    assert_int_equal(run_main(runner->directory), 1);
    assert_int_equal(chmod(path, 0700), 0);
    snprintf(path, sizeof path, "%s/runner/pin", runner->directory);
    assert_int_equal(truncate(path, 20), 0);
    snprintf(path, sizeof path, "%s/runner/pin.spare", runner->directory);
    assert_int_equal(truncate(path, 20), 0);
    assert_int_equal(run_main(runner->directory), 1);
}

static void the_control_socket_is_private_and_outlives_a_network_process(void **state)
{
    struct support_runner *runner = *state;
    char path[SUPPORT_DIR_SIZE + 32];
    struct stat before, after;
    snprintf(path, sizeof path, "%s/control", runner->directory);
    assert_int_equal(stat(path, &before), 0);
    assert_true(S_ISSOCK(before.st_mode));
    assert_int_equal(before.st_mode & 0777, 0600);
    support_runner_disconnect(runner);
    support_runner_connect(runner);
    assert_int_equal(stat(path, &after), 0);
    assert_int_equal(before.st_ino, after.st_ino);
}

int main(int argc, char **argv)
{
    if (support_runner_relay(argc, argv))
        return 0;
#define TEST(name) cmocka_unit_test_setup_teardown(name, support_runner_set_up, support_runner_tear_down)
    const struct CMUnitTest tests[] = {
        TEST(runner_sends_hello_then_accepts_starts),
        TEST(a_due_job_runs_and_its_output_and_end_come_back),
        TEST(exit_zero_is_ok_and_a_signal_is_named),
        TEST(command_gets_its_run_environment),
        TEST(a_command_that_cannot_be_executed_ends_failed_with_the_reason),
        TEST(timeout_sends_sigterm_then_sigkill),
        TEST(hanging_exec_blocks_only_its_own_job),
        TEST(sighup_is_ignored),
        TEST(a_run_is_stopped_continued_and_cancelled),
        TEST(leftover_processes_are_killed_even_in_other_sessions),
        TEST(new_network_process_learns_of_active_and_ended_runs),
        TEST(run_without_output_is_reported_only_as_ended),
        TEST(unacknowledged_output_stays_in_the_pipes),
        TEST(restarted_runner_reports_open_runs_as_lost),
        TEST(malformed_frame_restarts_network_process_but_keeps_runs),
        TEST(a_silent_network_process_is_replaced),
        TEST(after_a_gap_nothing_starts_until_resume),
        TEST(a_start_that_waited_in_the_socket_is_stale),
        TEST(an_unknown_definition_is_asked_for_and_then_started),
        TEST(zones_are_read_for_the_network_process),
        TEST(a_signal_ends_the_commands_and_the_agent),
        TEST(second_signal_stops_the_agent_at_once),
        TEST(state_directory_must_be_valid_and_not_in_use),
        TEST(the_control_socket_is_private_and_outlives_a_network_process),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
