#include "tests/unit/support/support_world.h"

#include "node/cli/client/sign.h"
#include "node/cli/command.h"
#include "node/os/clock.h"
#include "node/runner/trust/fleet_pin.h"
#include "proto/local/control_protocol.h"

#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

// ---- records ----

static void sign_as(const struct keystore_key *key, enum envelope_kind kind, struct buffer *body,
                    struct buffer *out, struct record_id *ret_id)
{
    struct envelope_signer signer = keystore_signer(key);
    *ret_id = envelope_sign(&signer, kind, buffer_view(body), out);
    buffer_deinit(body);
}

void support_world_genesis(struct support_world *world, struct buffer *out)
{
    struct genesis genesis = {
        .root_keys = &world->root.public_key, .root_key_count = 1, .threshold = 1, .name = "home"};
    struct buffer body = {0};
    struct record_id id;
    clock_entropy(genesis.random, sizeof genesis.random);
    genesis_encode(&genesis, &body);
    sign_as(&world->root, ENVELOPE_GENESIS, &body, out, &id);
    world->fleet.hash = id.hash;
    world->root.fleet = world->operator_.fleet = world->stranger.fleet = world->fleet;
}

void support_world_operator(struct support_world *world, const struct keystore_key *key,
                            const char *namespace_name, struct buffer *out)
{
    static const char *const ALL[] = {"*"};
    struct authority_entry entry = {
        .number = 1,
        .previous = world->fleet.hash,
        .change = AUTHORITY_OPERATOR,
        .operator_ = {.key = key->public_key,
                      .name = "anna",
                      .scope = {.namespaces = &namespace_name,
                                .namespace_count = 1,
                                .actions = ALL,
                                .action_count = 1,
                                .users = ALL,
                                .user_count = 1}},
    };
    struct buffer body = {0};
    authority_entry_encode(&entry, &body);
    sign_as(&world->root, ENVELOPE_AUTHORITY, &body, out, &world->entry);
}

void support_world_definition(const struct keystore_key *key, const char *name, struct buffer *out)
{
    static const char *const ARGV[] = {"true"};
    static const struct definition_trigger TRIGGER = {
        .kind = DEFINITION_EVERY, .period_ms = 60000, .anchor_ms = 1000};
    uint64_t stamp = stamp_of_wall_ms(clock_wall_ms());
    struct definition definition = {
        .namespace_name = "main",
        .incarnation = 1,
        .version = 1,
        .stamp = stamp,
        .schedule_version = 1,
        .since = stamp,
        .authority_number = 1,
        .triggers = &TRIGGER,
        .trigger_count = 1,
        .zone = "UTC",
        .argv = ARGV,
        .argument_count = 1,
        .user = "ops",
    };
    struct buffer body = {0};
    struct record_id id;
    snprintf(definition.name, sizeof definition.name, "%s", name);
    definition_encode(&definition, &body);
    buffer_clear(out);
    sign_as(key, ENVELOPE_DEFINITION, &body, out, &id);
}

struct hash support_world_pause(const struct keystore_key *key, const char *name, struct buffer *out)
{
    struct pause pause = {.namespace_name = "main",
                          .incarnation = 1,
                          .stamp = stamp_of_wall_ms(clock_wall_ms()),
                          .authority_number = 1};
    struct buffer body = {0};
    struct record_id id;
    snprintf(pause.name, sizeof pause.name, "%s", name);
    pause_encode(&pause, &body);
    buffer_clear(out);
    sign_as(key, ENVELOPE_PAUSE, &body, out, &id);
    return id.hash;
}

// ---- the scripted agent ----

static void reply(int socket, const struct control_reply *reply)
{
    struct buffer message = {0}, frame = {0};
    control_reply_encode(reply, &message);
    buffer_add_u32(&frame, (uint32_t)message.size);
    buffer_add(&frame, message.data, message.size);
    if (send(socket, frame.data, frame.size, MSG_NOSIGNAL) != (ssize_t)frame.size)
        _exit(1);
    buffer_deinit(&message);
    buffer_deinit(&frame);
}

static void end(int socket, uint32_t exit_status, const char *text)
{
    reply(socket, &(struct control_reply){.kind = CONTROL_REPLY_END,
                                          .last = true,
                                          .exit_status = exit_status,
                                          .text = text,
                                          .complete = true});
}

static void answer_job(const struct support_world *world, int socket, const struct control_request *request)
{
    const struct support_world_agent *agent = &world->agent;
    struct bytes conflict = buffer_view(&agent->conflict), pause = buffer_view(&agent->pause);
    if (agent->definition.size)
        reply(socket, &(struct control_reply){.kind = CONTROL_REPLY_JOB,
                                              .is.job = {.job = agent->job,
                                                         .incarnation = 1,
                                                         .version = 1,
                                                         .definition = buffer_view(&agent->definition),
                                                         .conflicts = &conflict,
                                                         .conflict_count = conflict.size != 0,
                                                         .pauses = &pause,
                                                         .pause_count = pause.size != 0,
                                                         .paused = pause.size != 0}});
    bool is_absent = request->kind == CONTROL_JOB && !agent->definition.size;
    end(socket, is_absent ? 4 : 0, is_absent ? "there is no such job" : "");
}

// Handles a PUT request by appending its records to a file that the test can inspect.
static void answer_put(const struct support_world *world, int socket, const struct control_request *request)
{
    for (size_t i = 0; i < request->record_count; i++) {
        FILE *file = fopen(world->pipe, "ab");
        fwrite(request->records[i].data, 1, request->records[i].size, file);
        fclose(file);
        reply(socket,
              &(struct control_reply){.kind = CONTROL_REPLY_PUT, .is.put = {.outcome = CONTROL_PUT_ADDED}});
    }
    end(socket, 0, "");
}

static void answer(const struct support_world *world, int socket, const struct control_request *request)
{
    const struct support_world_agent *agent = &world->agent;
    int64_t wall_ms = clock_wall_ms() + agent->clock_offset_ms;
    switch (request->kind) {
    case CONTROL_AUTHORITY:
        for (size_t i = 0; i < agent->authority_count; i++)
            reply(socket, &(struct control_reply){.kind = CONTROL_REPLY_RECORD,
                                                  .is.record = buffer_view(&agent->authority[i])});
        end(socket, 0, "");
        break;
    case CONTROL_STATUS:
        reply(socket,
              &(struct control_reply){
                  .kind = CONTROL_REPLY_STATUS,
                  .is.status = {.node_name = "nas", .wall_ms = wall_ms, .stamp = stamp_of_wall_ms(wall_ms)}});
        end(socket, 0, "");
        break;
    case CONTROL_JOB:
    case CONTROL_JOBS:
        answer_job(world, socket, request);
        break;
    case CONTROL_PUT:
        answer_put(world, socket, request);
        break;
    case CONTROL_MEMBERS:
    case CONTROL_PREFLIGHT:
        end(socket, 0, "");
        break;
    default:
        end(socket, 1, "not in this script");
    }
}

static void serve_client(const struct support_world *world, int socket)
{
    uint32_t size;
    while (recv(socket, &size, sizeof size, MSG_WAITALL) == (ssize_t)sizeof size) {
        uint8_t *message = malloc(size ? size : 1);
        struct arena arena = {0};
        struct control_request request;
        if (!message || recv(socket, message, size, MSG_WAITALL) != (ssize_t)size ||
            control_request_decode(bytes_of(message, size), &arena, &request) || world->agent.is_silent)
            _exit(1);
        bool is_dropped = ++*world->agent.request_count == world->agent.drop_at;
        if (!is_dropped)
            answer(world, socket, &request);
        arena_deinit(&arena);
        free(message);
        if (is_dropped)
            return;
    }
}

static void start_agent(struct support_world *world)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    snprintf(address.sun_path, sizeof address.sun_path, "%s/control", world->directory);
    unlink(address.sun_path);
    int listening = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(listening, (const struct sockaddr *)&address, sizeof address), 0);
    assert_int_equal(listen(listening, 8), 0);
    world->agent.process = fork();
    if (world->agent.process == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        signal(SIGCHLD, SIG_IGN);
        for (;;) {
            int socket = accept(listening, NULL, NULL);
            if (fork() == 0) { // one process per client, because a command may open two connections
                prctl(PR_SET_PDEATHSIG, SIGKILL);
                serve_client(world, socket);
                _exit(0);
            }
            close(socket);
        }
    }
    close(listening);
}

static void stop_agent(struct support_world *world)
{
    kill(world->agent.process, SIGKILL);
    waitpid(world->agent.process, NULL, 0);
}

// ---- commands ----

int support_world_run(struct support_world *world, const char *text)
{
    char copy[512], *words[32], *rest;
    int count = 0, out = dup(STDOUT_FILENO), err = dup(STDERR_FILENO);
    snprintf(copy, sizeof copy, "katydid --dir %s --keys %s %s", world->directory, world->keys, text);
    for (char *word = strtok_r(copy, " ", &rest); word; word = strtok_r(NULL, " ", &rest))
        words[count++] = word;
    start_agent(world);
    fflush(stdout);
    int null_fd = open("/dev/null", O_WRONLY | O_CLOEXEC);
    dup2(null_fd, STDOUT_FILENO);
    if (!getenv("SHOW_ERRORS"))
        dup2(null_fd, STDERR_FILENO);
    int status = command_main(count, words);
    fflush(stdout);
    dup2(out, STDOUT_FILENO);
    dup2(err, STDERR_FILENO);
    close(null_fd);
    close(out);
    close(err);
    stop_agent(world);
    return status;
}

struct buffer support_world_take_put(const struct support_world *world)
{
    struct buffer record = {0};
    uint8_t part[4096];
    FILE *file = fopen(world->pipe, "rb");
    size_t size = file ? fread(part, 1, sizeof part, file) : 0;
    if (file)
        fclose(file);
    unlink(world->pipe);
    buffer_add(&record, part, size);
    return record;
}

int support_world_set_up(void **state)
{
    struct support_world *world = calloc(1, sizeof *world);
    struct pin pin = {.node_name = "nas"};
    char path[128];
    strcpy(world->directory, "/tmp/trust.XXXXXX");
    if (!mkdtemp(world->directory))
        return -1;
    snprintf(world->keys, sizeof world->keys, "%s/keys", world->directory);
    snprintf(world->pipe, sizeof world->pipe, "%s/put", world->directory);
    snprintf(world->file, sizeof world->file, "%s/jobs.yaml", world->directory);
    snprintf(path, sizeof path, "%s/runner", world->directory);
    mkdir(path, 0700);
    keystore_generate(KEYSTORE_ROOT, "root", &world->root);
    keystore_generate(KEYSTORE_OPERATOR, "anna", &world->operator_);
    keystore_generate(KEYSTORE_OPERATOR, "stranger", &world->stranger);
    world->agent.request_count = mmap(NULL, sizeof *world->agent.request_count, PROT_READ | PROT_WRITE,
                                      MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    support_world_genesis(world, &world->agent.authority[0]);
    support_world_operator(world, &world->operator_, "*", &world->agent.authority[1]);
    world->agent.authority_count = 2;
    world->agent.job = "main/tick";
    support_world_definition(&world->operator_, "tick", &world->agent.definition);
    pin.fleet = world->fleet;
    int runner = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (pin_save(runner, &pin) || keystore_create(world->keys))
        return -1;
    close(runner);
    snprintf(path, sizeof path, "%s/%s", world->keys, KEYSTORE_OPERATOR_FILE);
    *state = world;
    return keystore_save(path, &world->operator_, NULL);
}

int support_world_tear_down(void **state)
{
    struct support_world *world = *state;
    char command[128];
    snprintf(command, sizeof command, "rm -r %s", world->directory);
    int status = system(command);
    for (size_t i = 0; i < SUPPORT_WORLD_RECORD_COUNT_MAX; i++)
        buffer_deinit(&world->agent.authority[i]);
    buffer_deinit(&world->agent.definition);
    buffer_deinit(&world->agent.conflict);
    buffer_deinit(&world->agent.pause);
    munmap(world->agent.request_count, sizeof *world->agent.request_count);
    free(world);
    return status;
}
