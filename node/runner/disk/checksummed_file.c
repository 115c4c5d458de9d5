#include "node/runner/disk/checksummed_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/os/atomic_file_update.h"

enum { CHECK_SIZE = 16 };

static void encode(const struct checksummed_file *file, struct bytes payload, struct buffer *out)
{
    char tag[CHECKSUMMED_FILE_TAG_SIZE] = {0};
    uint8_t check[CHECK_SIZE];
    assert(strlen(file->tag) < sizeof tag);
    memcpy(tag, file->tag, strlen(file->tag));
    buffer_add(out, tag, sizeof tag);
    buffer_add(out, payload.data, payload.size);
    crypto_generichash(check, sizeof check, out->data, out->size, NULL, 0);
    buffer_add(out, check, sizeof check);
}

int checksummed_file_write(const struct checksummed_file *file, struct bytes payload)
{
    CLEANUP(buffer_deinit) struct buffer content = {0};
    assert(payload.size <= CHECKSUMMED_FILE_SIZE_MAX);
    encode(file, payload, &content);
    struct file_update update = {.directory = file->directory, .path = file->name, .is_sole_writer = true};
    int r = file_update_write(&update, buffer_view(&content), 0600, file->user, file->group);
    sodium_memzero(content.data, content.size); // Erase the buffer, because the payload may be a secret key.
    return r;
}

static int check_content(const struct checksummed_file *file, struct bytes content,
                         struct buffer *ret_payload)
{
    CLEANUP(buffer_deinit) struct buffer expected = {0};
    if (content.size < CHECKSUMMED_FILE_TAG_SIZE + CHECK_SIZE)
        return -EBADMSG;
    struct bytes payload = bytes_of(content.data + CHECKSUMMED_FILE_TAG_SIZE,
                                    content.size - CHECKSUMMED_FILE_TAG_SIZE - CHECK_SIZE);
    encode(file, payload, &expected);
    bool is_valid = bytes_equal(buffer_view(&expected), content);
    if (is_valid)
        buffer_add(ret_payload, payload.data, payload.size);
    sodium_memzero(expected.data, expected.size);
    return is_valid ? 0 : -EBADMSG;
}

static int read_copy(const struct checksummed_file *file, struct buffer *ret_payload)
{
    uint8_t content[CHECKSUMMED_FILE_TAG_SIZE + CHECKSUMMED_FILE_SIZE_MAX + CHECK_SIZE + 1];
    struct stat status;
    int fd = openat(file->directory, file->name, O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return -errno;
    // Accept only regular files, because reading a FIFO could block.
    if (fstat(fd, &status) != 0 || !S_ISREG(status.st_mode)) {
        close(fd);
        return -EBADMSG;
    }
    ssize_t size = read(fd, content, sizeof content);
    int r = size < 0 ? -errno : 0;
    close(fd);
    if (r == 0 && (size_t)size == sizeof content)
        r = -EBADMSG;
    if (r == 0)
        r = check_content(file, bytes_of(content, (size_t)size), ret_payload);
    sodium_memzero(content, sizeof content);
    return r;
}

static struct checksummed_file spare_of(const struct checksummed_file *file, char ret_name[NAME_MAX])
{
    struct checksummed_file spare = *file;
    snprintf(ret_name, NAME_MAX, "%s.spare", file->name);
    spare.name = ret_name;
    return spare;
}

static bool is_damage(int error)
{
    return error == -EBADMSG || error == -EIO;
}

static void wipe(struct buffer *payload)
{
    if (payload->size)
        sodium_memzero(payload->data, payload->size);
    buffer_deinit(payload);
}

int checksummed_file_read(const struct checksummed_file *file, struct buffer *ret_payload)
{
    char name[NAME_MAX];
    const struct checksummed_file spare = spare_of(file, name);
    const int r = read_copy(file, ret_payload);
    return is_damage(r) && read_copy(&spare, ret_payload) == 0 ? 0 : r;
}

bool checksummed_file_repair(const struct checksummed_file *file)
{
    char name[NAME_MAX];
    const struct checksummed_file spare = spare_of(file, name);
    CLEANUP(wipe) struct buffer payload = {0};
    CLEANUP(wipe) struct buffer spare_payload = {0};
    const int error = read_copy(file, &payload), spare_error = read_copy(&spare, &spare_payload);
    if (is_damage(error) && !spare_error) {
        (void)!checksummed_file_write(file, buffer_view(&spare_payload));
        return true;
    }
    if (!error && !bytes_equal(buffer_view(&payload), buffer_view(&spare_payload)))
        (void)!checksummed_file_write(&spare, buffer_view(&payload));
    return !error && is_damage(spare_error);
}

int checksummed_file_read_secret(const struct checksummed_file *file, void *ret_secret, size_t size)
{
    CLEANUP(wipe) struct buffer payload = {0};
    int r = checksummed_file_read(file, &payload);
    if (r == 0 && payload.size != size)
        r = -EBADMSG;
    if (r == 0)
        memcpy(ret_secret, payload.data, size);
    return r;
}
