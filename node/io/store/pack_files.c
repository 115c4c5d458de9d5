#include "node/io/store/pack_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/io/store/store.h"
#include "node/os/file.h"

#define PREFIX "content-"

struct name {
    char text[32];
};

static struct name name_of(uint32_t number)
{
    struct name name;
    snprintf(name.text, sizeof name.text, PREFIX "%" PRIu32, number);
    return name;
}

static int outcome_of(int error)
{
    return error == ENOSPC || error == EDQUOT ? STORE_FULL : STORE_FAILED;
}

uint32_t *pack_list(const struct pack_files *packs, size_t *ret_count)
{
    uint32_t *files = NULL;
    size_t count = 0, capacity = 0;

    const int folder = openat(packs->directory, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *list = folder < 0 ? NULL : fdopendir(folder);
    for (const struct dirent *entry; list && (entry = readdir(list));) {
        if (strncmp(entry->d_name, PREFIX, strlen(PREFIX)) == 0)
            *APPEND(files, count, capacity) = (uint32_t)strtoul(entry->d_name + strlen(PREFIX), NULL, 10);
    }
    if (list)
        closedir(list);
    *ret_count = count;
    return files;
}

void pack_files_open(struct pack_files *packs, int directory, uint64_t size_max_bytes)
{
    size_t count;
    *packs = (struct pack_files){.directory = directory, .size_max_bytes = size_max_bytes, .fd = -1};
    AUTO_FREE uint32_t *files = pack_list(packs, &count);
    for (size_t i = 0; i < count; i++)
        packs->newest = MAX_OF(packs->newest, files[i]);
}

void pack_files_close(struct pack_files *packs)
{
    file_close_fd(&packs->fd);
    packs->end_bytes = packs->batch_start_bytes = 0;
}

int pack_append(struct pack_files *packs, struct bytes chunk, struct effect_extent *ret_extent)
{
    if (packs->fd < 0)
        packs->fd = openat(packs->directory, name_of(++packs->newest).text,
                           O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    const int error =
        packs->fd < 0 ? -errno : file_write_at(packs->fd, chunk.data, chunk.size, packs->end_bytes);
    if (error)
        return outcome_of(-error);
    *ret_extent = (struct effect_extent){packs->newest, packs->end_bytes, (uint32_t)chunk.size};
    packs->end_bytes += (uint32_t)chunk.size;
    return 0;
}

int pack_sync(struct pack_files *packs)
{
    if (packs->end_bytes == packs->batch_start_bytes)
        return 0;
    const bool is_new = !packs->batch_start_bytes;
    return fdatasync(packs->fd) || (is_new && fsync(packs->directory)) ? outcome_of(errno) : 0;
}

int pack_end_batch(struct pack_files *packs, int outcome)
{
    if (outcome == STORE_FULL && packs->fd >= 0) {
        packs->end_bytes = packs->batch_start_bytes;
        (void)!ftruncate(packs->fd, packs->end_bytes);
    }
    packs->batch_start_bytes = packs->end_bytes;
    if (packs->end_bytes > packs->size_max_bytes)
        pack_files_close(packs);
    return outcome;
}

int pack_read(const struct pack_files *packs, const struct effect_extent *extent, struct buffer *out)
{
    CLEANUP(file_close_fd)
    int fd = openat(packs->directory, name_of(extent->pack).text, O_RDONLY | O_CLOEXEC);
    if (fd < 0 && (errno == EMFILE || errno == ENFILE || errno == ENOMEM))
        return STORE_FAILED;
    buffer_deinit(out);
    *out = (struct buffer){base_resize(NULL, extent->size, 1), extent->size, extent->size};
    const ssize_t result = fd < 0 ? 0 : pread(fd, out->data, out->size, extent->offset);
    const size_t size = result < 0 ? 0 : (size_t)result;
    memset(out->data + size, 0, out->size - size);
    return 0;
}

uint64_t pack_size_bytes(const struct pack_files *packs, uint32_t number)
{
    struct stat status;
    return fstatat(packs->directory, name_of(number).text, &status, 0) ? 0 : (uint64_t)status.st_size;
}

void pack_remove(struct pack_files *packs, uint32_t number)
{
    assert(number != packs->newest || packs->fd < 0);
    unlinkat(packs->directory, name_of(number).text, 0);
}
