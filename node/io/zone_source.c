#include "node/io/zone_source.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "node/core/calendar/zone_link.h"
#include "node/io/file.h"
#include "proto/limits.h"

static int open_file(const char *folder, const char *name)
{
    char path[PATH_MAX];
    int length = snprintf(path, sizeof path, "%s/%s", folder, name);
    if (length < 0 || (size_t)length >= sizeof path)
        return -ENAMETOOLONG;
    int file = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
    return file < 0 ? -errno : file;
}

int zone_source_open(const char *folder, const char *name)
{
    int file = open_file(folder, name);
    const char *other;
    for (size_t i = 0; file == -ENOENT && (other = zone_link_other(name, i)); i++)
        file = open_file(folder, other);
    return file;
}

int zone_source_read(int file, struct buffer *out)
{
    int error = file_read(file, LIMIT_ZONE_FILE_SIZE_MAX, out);
    if (out->size > LIMIT_ZONE_FILE_SIZE_MAX)
        error = -EFBIG;
    if (error)
        buffer_clear(out);
    return error;
}

const char *zone_source_load_rule(const char *path, struct buffer *text)
{
    int file = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
    if (file >= 0) {
        (void)zone_source_read(file, text);
        close(file);
    }
    buffer_add_u8(text, 0);
    char *line = (char *)text->data;
    line[strcspn(line, "\n")] = '\0';
    return line;
}
