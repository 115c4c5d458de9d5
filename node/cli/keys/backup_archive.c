#include "node/cli/keys/backup_archive.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/cli/files/safe_path.h"
#include "node/cli/keys/passphrase.h"
#include "node/cli/output/print.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "proto/base/limits.h"

#define MAGIC_PREFIX "katydid-backup-"
#define MAGIC        MAGIC_PREFIX "1\n"

enum {
    KEY_SIZE = crypto_secretstream_xchacha20poly1305_KEYBYTES,
    HEADER_SIZE = crypto_secretstream_xchacha20poly1305_HEADERBYTES,
    SEAL_SIZE = crypto_secretstream_xchacha20poly1305_ABYTES,
    LAST = crypto_secretstream_xchacha20poly1305_TAG_FINAL,
    ITEM_SIZE_MAX = 1 + LIMIT_CONTROL_FRAME_SIZE_MAX,
};

static void wipe(struct buffer *buffer)
{
    if (buffer->data)
        sodium_memzero(buffer->data, buffer->size);
    buffer_deinit(buffer);
}

static int load_passphrase(const char *path, char **ret_passphrase)
{
    CLEANUP(wipe) struct buffer text = {0};
    int error = safe_path_load(path, PASSPHRASE_SIZE_MAX, &text);
    buffer_add_u8(&text, 0);
    text.data[strcspn((const char *)text.data, "\r\n")] = 0;
    if (!error)
        *ret_passphrase = base_copy_text((const char *)text.data);
    return error ? print_failure("--passphrase-file %s: %s", path, strerror(-error)) : COMMAND_DONE;
}

int archive_ask_passphrase(const struct command_line *line, bool is_new, char **ret_passphrase)
{
    const char *path = command_line_find(line, "passphrase-file");
    return path ? load_passphrase(path, ret_passphrase)
                : passphrase_ask("the backup", is_new, ret_passphrase);
}

// ---- writing ----

int archive_begin(struct archive_writer *writer, FILE *file, const char *passphrase)
{
    uint8_t key[KEY_SIZE], sealed[PASSPHRASE_SEALED_SIZE], header[HEADER_SIZE];
    if (!passphrase[0])
        return print_failure("the backup passphrase must not be empty");
    clock_entropy(key, sizeof key);
    int status = passphrase_seal(passphrase, PASSPHRASE_PORTABLE, key, sealed);
    crypto_secretstream_xchacha20poly1305_init_push(&writer->stream, header, key);
    sodium_memzero(key, sizeof key);
    RETURN_IF_ERROR(status);
    writer->file = file;
    fputs(MAGIC, file);
    fwrite(sealed, 1, sizeof sealed, file);
    fwrite(header, 1, sizeof header, file);
    return COMMAND_DONE;
}

static void write_item(struct archive_writer *writer, struct bytes plain, uint8_t tag)
{
    size_t size = plain.size + SEAL_SIZE;
    AUTO_FREE uint8_t *sealed = base_alloc(4 + size, 1);
    bytes_store(size, sealed, 4);
    crypto_secretstream_xchacha20poly1305_push(&writer->stream, sealed + 4, NULL, plain.data, plain.size,
                                               NULL, 0, tag);
    fwrite(sealed, 1, 4 + size, writer->file);
}

void archive_add(struct archive_writer *writer, enum archive_kind kind, struct bytes item)
{
    CLEANUP(wipe) struct buffer plain = {0};
    buffer_add_u8(&plain, (uint8_t)kind);
    buffer_add(&plain, item.data, item.size);
    write_item(writer, buffer_view(&plain), 0);
}

void archive_end(struct archive_writer *writer)
{
    write_item(writer, bytes_of("", 1), LAST);
    sodium_memzero(&writer->stream, sizeof writer->stream);
}

// ---- reading ----

static bool begins_with(const struct buffer *file, const char *prefix)
{
    return file->size >= strlen(prefix) && memcmp(file->data, prefix, strlen(prefix)) == 0;
}

bool archive_may_replace(const char *path)
{
    CLEANUP(buffer_deinit) struct buffer head = {0};
    return safe_path_load(path, strlen(MAGIC_PREFIX), &head) == 0 &&
           (!head.size || begins_with(&head, MAGIC_PREFIX));
}

// Reads a backup file into `out`. There is no size limit, so the magic string is checked before the rest is
// read.
static int load(const char *path, struct buffer *out)
{
    int file = strcmp(path, "-") == 0 ? dup(STDIN_FILENO) : safe_path_open_file(path);
    int error = file < 0 ? -errno : file_read(file, strlen(MAGIC), out);
    if (!error && begins_with(out, MAGIC))
        error = file_read(file, SIZE_MAX - 1, out);
    if (file >= 0)
        close(file);
    if (error)
        return print_failure("%s: %s", path, strerror(-error));
    if (out->size < strlen(MAGIC) || !begins_with(out, MAGIC_PREFIX))
        return print_failure("%s is not a katydid backup; to load a job file, use `katydid apply`", path);
    if (!begins_with(out, MAGIC))
        return print_failure("%s was created by a later version of katydid; upgrade to read it", path);
    return COMMAND_DONE;
}

// Decrypts every item in place. Returns false if the stream is corrupt or truncated.
static bool decrypt_items(struct archive *archive, struct reader *reader, const uint8_t key[KEY_SIZE])
{
    crypto_secretstream_xchacha20poly1305_state stream;
    uint8_t header[HEADER_SIZE], tag = 0, *plain = base_alloc(ITEM_SIZE_MAX, 1);
    reader_copy(reader, header, sizeof header);
    bool is_good = crypto_secretstream_xchacha20poly1305_init_pull(&stream, header, key) == 0;
    while (is_good && tag != LAST) {
        struct bytes sealed = reader_bytes(reader, reader_u32(reader));
        is_good = sealed.size > SEAL_SIZE && sealed.size <= ITEM_SIZE_MAX + SEAL_SIZE &&
                  crypto_secretstream_xchacha20poly1305_pull(&stream, plain, NULL, &tag, sealed.data,
                                                             sealed.size, NULL, 0) == 0;
        if (!is_good)
            break;
        uint8_t *place = archive->memory.data + (sealed.data - archive->memory.data);
        memcpy(place, plain, sealed.size - SEAL_SIZE);
        *APPEND(archive->items, archive->count, archive->capacity) =
            (struct archive_item){place[0], bytes_of(place + 1, sealed.size - SEAL_SIZE - 1)};
    }
    sodium_memzero(plain, ITEM_SIZE_MAX);
    sodium_memzero(&stream, sizeof stream);
    free(plain);
    return is_good && reader_is_done(reader);
}

static int unseal(struct archive *archive, const char *path, const char *passphrase)
{
    uint8_t sealed[PASSPHRASE_SEALED_SIZE], key[KEY_SIZE];
    struct reader reader = reader_of(buffer_view(&archive->memory));
    (void)reader_bytes(&reader, strlen(MAGIC));
    reader_copy(&reader, sealed, sizeof sealed);
    if (!reader.failed)
        RETURN_IF_ERROR(passphrase_open(path, passphrase, sealed, key));
    bool is_intact = !reader.failed && decrypt_items(archive, &reader, key);
    sodium_memzero(key, sizeof key);
    return is_intact ? COMMAND_DONE : print_failure("%s is truncated or damaged; use another backup", path);
}

int archive_open(const struct command_line *line, const char *path, struct archive *ret_archive)
{
    char *passphrase = NULL;
    *ret_archive = (struct archive){0};
    int status = load(path, &ret_archive->memory);
    if (status == COMMAND_DONE)
        status = archive_ask_passphrase(line, false, &passphrase);
    if (status == COMMAND_DONE)
        status = unseal(ret_archive, path, passphrase);
    passphrase_wipe(passphrase);
    return status;
}

void archive_close(struct archive *archive)
{
    wipe(&archive->memory);
    free(archive->items);
    *archive = (struct archive){0};
}
