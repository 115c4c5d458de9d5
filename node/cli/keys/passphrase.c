#include "node/cli/keys/passphrase.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "node/cli/output/print.h"
#include "node/os/capacity.h"
#include "node/os/clock.h"
#include "proto/base/bytes.h"

// Argon2id costs. Many passes make up for the small memory of a router (RFC 9106, section 4).
enum {
    OPERATIONS = 16,
    MEMORY_KIB = 8 * 1024,
    STRONG_OPERATIONS = 8,
    STRONG_MEMORY_KIB = 64 * 1024,
    STRONG_AVAILABLE_KIB = 512 * 1024, // the key must still open when the machine is busy
    SPARE_KIB = 1024,                  // memory that must remain available besides
    OPERATIONS_MAX = 64,
    MEMORY_KIB_MAX = 1024 * 1024,
};

static const int SIGNALS[] = {SIGINT, SIGTERM};
static struct { // state to restore after terminal echo was disabled
    int terminal;
    struct termios before;
    struct sigaction actions[COUNT_OF(SIGNALS)];
} saved;

static void restore_echo(void)
{
    tcsetattr(saved.terminal, TCSAFLUSH, &saved.before);
    for (size_t i = 0; i < COUNT_OF(SIGNALS); i++)
        sigaction(SIGNALS[i], &saved.actions[i], NULL);
}

// Restores terminal echo before a signal ends the process. We cannot rely on a shell to do so, because this
// command may have been started by `katydid web`.
static void on_signal(int number)
{
    restore_echo();
    raise(number);
}

static bool disable_echo(int terminal)
{
    saved.terminal = terminal;
    if (tcgetattr(terminal, &saved.before))
        return false;
    struct termios quiet = saved.before;
    quiet.c_lflag &= (tcflag_t)~ECHO;
    for (size_t i = 0; i < COUNT_OF(SIGNALS); i++)
        sigaction(SIGNALS[i], &(struct sigaction){.sa_handler = on_signal}, &saved.actions[i]);
    tcsetattr(terminal, TCSAFLUSH, &quiet);
    return true;
}

bool passphrase_prompt(const char *question, char **ret_answer)
{
    int terminal = open("/dev/tty", O_RDWR | O_CLOEXEC);
    if (terminal < 0 || !disable_echo(terminal)) {
        if (terminal >= 0)
            close(terminal);
        return false;
    }
    char answer[PASSPHRASE_SIZE_MAX + 1];
    bool is_prompted = dprintf(terminal, "%s", question) > 0;
    // One read() is enough, because a terminal returns a whole line
    ssize_t size = is_prompted ? read(terminal, answer, sizeof answer - 1) : -1;
    restore_echo();
    dprintf(terminal, "\n");
    close(terminal);
    answer[MAX_OF(size, (ssize_t)0)] = '\0';
    answer[strcspn(answer, "\n")] = '\0';
    if (size > 0)
        *ret_answer = base_copy_text(answer);
    sodium_memzero(answer, sizeof answer);
    return size > 0;
}

static int ask(const char *variable, const char *what, bool is_new, char **ret_passphrase)
{
    const char *given = getenv(variable);
    if (given && strlen(given) <= PASSPHRASE_SIZE_MAX) {
        *ret_passphrase = base_copy_text(given);
        return COMMAND_DONE;
    }
    if (!passphrase_prompt(print_format("passphrase for %s: ", what).text, ret_passphrase))
        return print_failure("%s needs a passphrase, but there is no terminal to prompt on; set %s", what,
                             variable);
    char *again = NULL;
    bool is_confirmed =
        !is_new || (passphrase_prompt("again: ", &again) && strcmp(again, *ret_passphrase) == 0);
    passphrase_wipe(again);
    if (is_confirmed)
        return COMMAND_DONE;
    passphrase_wipe(*ret_passphrase);
    *ret_passphrase = NULL;
    return print_failure("the passphrases do not match; nothing was changed");
}

int passphrase_ask(const char *what, bool is_new, char **ret_passphrase)
{
    return ask("KATYDID_PASSPHRASE", what, is_new, ret_passphrase);
}

int passphrase_ask_next(char **ret_passphrase)
{
    return ask("KATYDID_NEW_PASSPHRASE", "the new key file", true, ret_passphrase);
}

void passphrase_wipe(char *passphrase)
{
    if (passphrase)
        sodium_memzero(passphrase, strlen(passphrase));
    free(passphrase);
}

// Checks the available memory first, because the kernel would grant the allocation and then kill a process.
static int derive(const char *passphrase, const uint8_t *salt, uint32_t operations, uint32_t memory_kib,
                  uint8_t ret_key[32])
{
    const uint64_t needed_bytes = ((uint64_t)memory_kib + SPARE_KIB) * 1024;
    if (capacity_available_memory_bytes() >= needed_bytes &&
        crypto_pwhash(ret_key, 32, passphrase, strlen(passphrase), salt, operations,
                      (size_t)memory_kib * 1024, crypto_pwhash_ALG_ARGON2ID13) == 0)
        return COMMAND_DONE;
    return print_failure(
        "not enough memory: using a passphrase needs %s; stop other programs, or use another node",
        print_size(needed_bytes).text);
}

int passphrase_seal(const char *passphrase, enum passphrase_cost cost, const uint8_t seed[32],
                    uint8_t ret_sealed[PASSPHRASE_SEALED_SIZE])
{
    uint8_t random[16 + 24], key[32];
    CLEANUP(buffer_deinit) struct buffer sealed = {0};
    clock_entropy(random, sizeof random);
    const uint64_t available_kib = capacity_available_memory_bytes() / 1024;
    uint32_t operations = OPERATIONS, memory_kib = MEMORY_KIB;
    if (cost == PASSPHRASE_STRONG && available_kib >= STRONG_AVAILABLE_KIB) {
        operations = STRONG_OPERATIONS;
        memory_kib = STRONG_MEMORY_KIB;
    } else if (available_kib < MEMORY_KIB + 2 * SPARE_KIB) {
        // Half the memory with four times the passes costs an attacker the same product of memory and time.
        operations *= 4;
        memory_kib /= 2;
    }
    RETURN_IF_ERROR(derive(passphrase, random, operations, memory_kib, key));
    buffer_add_u32(&sealed, operations);
    buffer_add_u32(&sealed, memory_kib);
    buffer_add(&sealed, random, sizeof random);
    memcpy(ret_sealed, sealed.data, sealed.size);
    crypto_aead_xchacha20poly1305_ietf_encrypt(ret_sealed + sealed.size, NULL, seed, 32, ret_sealed,
                                               sealed.size, NULL, random + 16, key);
    sodium_memzero(key, sizeof key);
    return COMMAND_DONE;
}

int passphrase_open(const char *path, const char *passphrase, const uint8_t sealed[PASSPHRASE_SEALED_SIZE],
                    uint8_t ret_seed[32])
{
    enum { HEAD = 4 + 4 + 16 + 24 };
    uint8_t key[32];
    struct reader reader = reader_of(bytes_of(sealed, PASSPHRASE_SEALED_SIZE));
    uint32_t operations = reader_u32(&reader), memory_kib = reader_u32(&reader);
    if (operations == 0 || operations > OPERATIONS_MAX || memory_kib < 8 || memory_kib > MEMORY_KIB_MAX)
        return print_failure("%s is damaged; use another copy", path);
    RETURN_IF_ERROR(derive(passphrase, sealed + 8, operations, memory_kib, key));
    bool is_open = crypto_aead_xchacha20poly1305_ietf_decrypt(ret_seed, NULL, NULL, sealed + HEAD, 32 + 16,
                                                              sealed, HEAD, sealed + 8 + 16, key) == 0;
    sodium_memzero(key, sizeof key);
    return is_open ? COMMAND_DONE : print_failure("%s: wrong passphrase", path);
}
