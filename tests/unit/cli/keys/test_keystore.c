// test_keystore.c - tests key files: permissions, passphrases, corruption, and the saved head of the
// authority log.
#include "node/cli/keys/keystore.h"
#include "node/cli/keys/passphrase.h"

#include <errno.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

struct fixture {
    char directory[64];
    char key_path[96];
    pid_t ssh_agent; // or 0
};

static int set_up(void **state)
{
    struct fixture *fixture = calloc(1, sizeof *fixture);
    char start[] = "/tmp/keystore.XXXXXX";
    if (!fixture || !mkdtemp(start))
        return -1;
    snprintf(fixture->directory, sizeof fixture->directory, "%s", start);
    snprintf(fixture->key_path, sizeof fixture->key_path, "%s/%s", start, KEYSTORE_OPERATOR_FILE);
    unsetenv("KATYDID_PASSPHRASE");
    *state = fixture;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;
    if (fixture->ssh_agent)
        kill(fixture->ssh_agent, SIGKILL);
    char command[128];
    snprintf(command, sizeof command, "rm -r %s", fixture->directory);
    int status = system(command);
    free(fixture);
    return status;
}

static struct keystore_key new_key(void)
{
    struct keystore_key key;
    keystore_generate(KEYSTORE_OPERATOR, "anna", &key);
    key.fleet.hash.b[0] = 0xf1;
    return key;
}

static void rewrite(const char *path, const char *from, const char *to)
{
    char text[4096];
    FILE *file = fopen(path, "r+");
    assert_non_null(file);
    size_t size = fread(text, 1, sizeof text - 1, file);
    text[size] = '\0';
    char *found = strstr(text, from);
    assert_non_null(found);
    assert_int_equal(strlen(from), strlen(to));
    memcpy(found, to, strlen(to));
    rewind(file);
    assert_int_equal(fwrite(text, 1, size, file), size);
    fclose(file);
}

static void key_round_trips(void **state)
{
    struct fixture *fixture = *state;
    struct keystore_key key = new_key(), back;
    struct stat status;
    assert_int_equal(keystore_save(fixture->key_path, &key, NULL), COMMAND_DONE);
    assert_int_equal(stat(fixture->key_path, &status), 0);
    assert_int_equal(status.st_mode & 0777, 0600);
    assert_int_equal(keystore_load(fixture->key_path, &back), COMMAND_DONE);
    assert_memory_equal(back.seed, key.seed, sizeof key.seed);
    assert_memory_equal(&back.public_key, &key.public_key, sizeof key.public_key);
    assert_memory_equal(&back.fleet, &key.fleet, sizeof key.fleet);
    assert_string_equal(back.name, "anna");
    assert_int_equal(back.role, KEYSTORE_OPERATOR);
}

static void a_key_is_never_overwritten(void **state)
{
    struct fixture *fixture = *state;
    struct keystore_key key = new_key(), other = new_key(), back;
    assert_int_equal(keystore_save(fixture->key_path, &key, NULL), COMMAND_DONE);
    assert_int_equal(keystore_save(fixture->key_path, &other, NULL), COMMAND_FAILED);
    assert_int_equal(keystore_load(fixture->key_path, &back), COMMAND_DONE);
    assert_memory_equal(back.seed, key.seed, sizeof key.seed);
    assert_int_equal(keystore_create(fixture->directory), COMMAND_FAILED);
}

static void key_is_not_saved_on_a_full_disk(void **state)
{
    struct fixture *fixture = *state;
    struct keystore_key key = new_key();
    pid_t pid = fork();
    int status;
    if (pid == 0) {
        signal(SIGXFSZ, SIG_IGN);
        setrlimit(RLIMIT_FSIZE, &(struct rlimit){10, 10});
        errno = 0;
        _exit(keystore_save(fixture->key_path, &key, NULL));
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == COMMAND_FAILED);
    assert_int_not_equal(access(fixture->key_path, F_OK), 0);
}

static void files_that_others_may_read_are_refused(void **state)
{
    struct fixture *fixture = *state;
    struct keystore_key key = new_key(), back;
    assert_int_equal(keystore_save(fixture->key_path, &key, NULL), COMMAND_DONE);
    chmod(fixture->key_path, 0640);
    assert_int_equal(keystore_load(fixture->key_path, &back), COMMAND_FAILED);
    chmod(fixture->key_path, 0604);
    assert_int_equal(keystore_load(fixture->key_path, &back), COMMAND_FAILED);
    chmod(fixture->key_path, 0600);
    assert_int_equal(keystore_load(fixture->key_path, &back), COMMAND_DONE);
}

static void a_directory_that_others_may_enter_is_refused(void **state)
{
    struct fixture *fixture = *state;
    chmod(fixture->directory, 0750);
    assert_int_equal(keystore_create(fixture->directory), COMMAND_FAILED);
    chmod(fixture->directory, 0700);
    assert_int_equal(keystore_create(fixture->directory), COMMAND_DONE);
}

static void directories_are_created_with_mode_0700(void **state)
{
    struct fixture *fixture = *state;
    struct stat status;
    char *path = keystore_path(fixture->directory, "a/b");
    assert_false(keystore_exists(path));
    assert_int_equal(keystore_create(path), COMMAND_DONE);
    assert_true(keystore_exists(path));
    assert_int_equal(stat(path, &status), 0);
    assert_int_equal(status.st_mode & 0777, 0700);
    free(path);
}

static void only_the_right_passphrase_decrypts_the_key(void **state)
{
    struct fixture *fixture = *state;
    struct keystore_key key = new_key(), back;
    char text[4096], seed[65];
    assert_int_equal(keystore_save(fixture->key_path, &key, "correct horse"), COMMAND_DONE);
    FILE *file = fopen(fixture->key_path, "r");
    text[fread(text, 1, sizeof text - 1, file)] = '\0';
    fclose(file);
    hex_encode(key.seed, sizeof key.seed, seed);
    assert_null(strstr(text, seed));
    setenv("KATYDID_PASSPHRASE", "correct horse", 1);
    assert_int_equal(keystore_load(fixture->key_path, &back), COMMAND_DONE);
    assert_memory_equal(back.seed, key.seed, sizeof key.seed);
    setenv("KATYDID_PASSPHRASE", "battery staple", 1);
    assert_int_equal(keystore_load(fixture->key_path, &back), COMMAND_FAILED);
}

static void ssh_agent_signs_the_largest_record(void **state)
{
    struct fixture *fixture = *state;
    if (system("command -v ssh-agent >/dev/null") != 0) {
        print_message("needs the program ssh-agent\n");
        skip();
    }
    char command[512], pid[32];
    AUTO_FREE char *agent = keystore_path(fixture->directory, "agent");
    AUTO_FREE char *public_file = keystore_path(fixture->directory, "id.pub");
    snprintf(command, sizeof command,
             "cd %s && ssh-keygen -q -t ed25519 -N '' -f id && eval $(ssh-agent -sa %s) >/dev/null && "
             "ssh-add -q id && echo $SSH_AGENT_PID",
             fixture->directory, agent);
    FILE *output = popen(command, "r");
    assert_non_null(fgets(pid, sizeof pid, output));
    pclose(output);
    fixture->ssh_agent = (pid_t)strtol(pid, NULL, 10);
    setenv("SSH_AUTH_SOCK", agent, 1);

    static const uint8_t body[LIMIT_SECRET_RECORD_SIZE_MAX];
    CLEANUP(buffer_deinit) struct buffer record = {0};
    struct envelope envelope;
    struct keystore_key key = new_key();
    assert_int_equal(keystore_use_agent(&key, public_file), COMMAND_DONE);
    struct envelope_signer signer = keystore_signer(&key);
    envelope_sign(&signer, ENVELOPE_SECRET, bytes_of(body, sizeof body), &record);
    assert_int_equal(envelope_parse(buffer_view(&record), &envelope), 0);
    assert_int_equal(envelope_verify(&envelope, &key.fleet, &key.public_key, NULL), 0);

    const struct dh_secret with_agent = keystore_decryption_key(&signer);
    signer.sign = NULL;
    const struct dh_secret from_file = keystore_decryption_key(&signer);
    assert_memory_not_equal(&with_agent, &from_file, sizeof from_file);
}

static void corruption_is_detected(void **state)
{
    struct fixture *fixture = *state;
    struct keystore_key key = new_key(), back;
    char seed[65], other[65];
    assert_int_equal(keystore_save(fixture->key_path, &key, NULL), COMMAND_DONE);
    hex_encode(key.seed, sizeof key.seed, seed);
    memcpy(other, seed, sizeof seed);
    other[7] = other[7] == '0' ? '1' : '0';
    rewrite(fixture->key_path, seed, other);
    assert_int_equal(keystore_load(fixture->key_path, &back), COMMAND_FAILED);
    rewrite(fixture->key_path, other, seed);
    assert_int_equal(keystore_load(fixture->key_path, &back), COMMAND_DONE);
    rewrite(fixture->key_path, "katydid-key 1", "katydid-key 2");
    assert_int_equal(keystore_load(fixture->key_path, &back), COMMAND_FAILED);
    assert_int_equal(keystore_load("/dev/null", &back), COMMAND_FAILED);
    assert_int_equal(keystore_load("/nonexistent", &back), COMMAND_FAILED);
}

static void encrypted_seed_with_invalid_costs_is_rejected(void **state)
{
    (void)state;
    uint8_t sealed[PASSPHRASE_SEALED_SIZE] = {0}, seed[32];
    memset(sealed, 0xff, 8);
    assert_int_equal(passphrase_open("file", "x", sealed, seed), COMMAND_FAILED);
    memset(sealed, 0, 8);
    assert_int_equal(passphrase_open("file", "x", sealed, seed), COMMAND_FAILED);
}

static void last_seen_log_head_is_persisted(void **state)
{
    struct fixture *fixture = *state;
    struct keystore_seen seen = {.number = 7, .fleet = {{{1}}}, .id = {{2}}}, back;
    assert_int_equal(keystore_load_seen(fixture->directory, &back), COMMAND_DONE);
    assert_true(hash_is_zero(&back.fleet.hash));
    assert_int_equal(keystore_save_seen(fixture->directory, &seen), COMMAND_DONE);
    seen.number = 8;
    assert_int_equal(keystore_save_seen(fixture->directory, &seen), COMMAND_DONE);
    assert_int_equal(keystore_load_seen(fixture->directory, &back), COMMAND_DONE);
    assert_int_equal(back.number, 8);
    assert_memory_equal(&back.fleet, &seen.fleet, sizeof seen.fleet);
    assert_memory_equal(&back.id, &seen.id, sizeof seen.id);
    char *path = keystore_path(fixture->directory, "seen");
    rewrite(path, "fleet", "fleat");
    assert_int_equal(keystore_load_seen(fixture->directory, &back), COMMAND_FAILED);
    free(path);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(key_round_trips, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_key_is_never_overwritten, set_up, tear_down),
        cmocka_unit_test_setup_teardown(key_is_not_saved_on_a_full_disk, set_up, tear_down),
        cmocka_unit_test_setup_teardown(files_that_others_may_read_are_refused, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_directory_that_others_may_enter_is_refused, set_up, tear_down),
        cmocka_unit_test_setup_teardown(directories_are_created_with_mode_0700, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_the_right_passphrase_decrypts_the_key, set_up, tear_down),
        cmocka_unit_test_setup_teardown(ssh_agent_signs_the_largest_record, set_up, tear_down),
        cmocka_unit_test_setup_teardown(corruption_is_detected, set_up, tear_down),
        cmocka_unit_test(encrypted_seed_with_invalid_costs_is_rejected),
        cmocka_unit_test_setup_teardown(last_seen_log_head_is_persisted, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
