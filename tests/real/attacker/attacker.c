#include "tests/real/attacker/attacker.h"

#include <sodium.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/client/client.h"
#include "node/cli/client/sign.h"
#include "node/cli/keys/backup_archive.h"

void attacker_fail(const char *text, ...)
{
    va_list arguments;
    va_start(arguments, text);
    fputs("attacker: ", stderr);
    vfprintf(stderr, text, arguments);
    fputc('\n', stderr);
    va_end(arguments);
    exit(9);
}

void attacker_read(const char *path, struct buffer *out)
{
    uint8_t chunk[4096];
    size_t size;
    FILE *file = fopen(path, "rb");
    if (!file)
        attacker_fail("cannot read %s", path);
    while ((size = fread(chunk, 1, sizeof chunk, file)))
        buffer_add(out, chunk, size);
    fclose(file);
}

int attacker_put(int argc, char **argv)
{
    char program[] = "katydid", option[] = "--dir", command[] = "jobs";
    char *words[] = {program, option, argv[0], command, NULL};
    struct command_line line;
    struct client client = {.socket = -1};
    int status = command_line_parse(&command_table, 4, words, &line);
    if (status == COMMAND_DONE)
        status = client_open(&line, &client);
    for (int i = 1; i < argc && status != COMMAND_NO_AGENT; i++) {
        struct buffer envelope = {0};
        attacker_read(argv[i], &envelope);
        struct bytes record = buffer_view(&envelope);
        CLEANUP(trust_close) struct trust trust = {.seen = seen_open("/nonexistent")};
        int outcome = sign_put(&client, &trust, &record, 1);
        status = outcome ? outcome : status;
        buffer_deinit(&envelope);
    }
    client_close(&client);
    command_line_deinit(&line);
    return status;
}

// open-backup FILE: decrypts a backup with $KATYDID_PASSPHRASE and writes its items to stdout.
static int open_backup(int argc, char **argv)
{
    struct archive archive = {0};
    (void)argc;
    const int status = archive_open(&(struct command_line){0}, argv[0], &archive);
    for (size_t i = 0; status == COMMAND_DONE && i < archive.count; i++)
        fwrite(archive.items[i].bytes.data, 1, archive.items[i].bytes.size, stdout);
    archive_close(&archive);
    return status;
}

static const struct {
    const char *name;
    int argument_count_min;
    int (*run)(int argc, char **argv);
} COMMANDS[] = {
    {"sign", 7, attacker_sign},
    {"put", 2, attacker_put},
    {"open-backup", 1, open_backup},
    {"push", 3, attacker_push},
    {"runner", 2, attacker_runner},
    {"pester", 4, attacker_pester},
    {"sign-needs", 7, attacker_sign_needs},
    {"sign-part", 5, attacker_sign_part},
    {"sign-node", 6, attacker_sign_node},
    {"sign-admission", 5, attacker_sign_admission},
    {"sign-run", 5, attacker_sign_run},
    {"sign-secret", 5, attacker_sign_secret},
    {"snoop", 3, attacker_snoop},
};

int main(int argc, char **argv)
{
    if (attacker_is_network_process(argc, argv))
        return 0;
    if (sodium_init() < 0)
        attacker_fail("cannot initialize libsodium");
    for (size_t i = 0; argc > 1 && i < COUNT_OF(COMMANDS); i++)
        if (strcmp(argv[1], COMMANDS[i].name) == 0 && argc - 2 >= COMMANDS[i].argument_count_min)
            return COMMANDS[i].run(argc - 2, argv + 2);
    attacker_fail("invalid arguments; see tests/real/attacker/attacker.h");
}
