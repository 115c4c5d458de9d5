#include "node/os/zone_source.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/calendar/time_zone_tzif.h"
#include "node/calendar/zone_link.h"
#include "node/os/file.h"
#include "proto/base/limits.h"
#include "proto/record/definition.h"

const char *zone_source_chosen_folder(void)
{
    const char *folder = getenv("TZDIR");
    return folder && folder[0] == '/' ? folder : NULL;
}

const char *zone_source_folder(void)
{
    const char *folder = zone_source_chosen_folder();
    return folder ? folder : ZONE_SOURCE_DEFAULT_FOLDER;
}

bool zone_source_is_name(const char *name)
{
    size_t size = strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789/_+-");
    return size && !name[size] && name[0] != '/' && name[size - 1] != '/' && !strstr(name, "//");
}

int zone_source_read(const char *path, struct buffer *out)
{
    struct stat status;
    int file = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
    if (file < 0)
        return -errno;
    bool is_regular = fstat(file, &status) == 0 && S_ISREG(status.st_mode);
    int error = is_regular ? file_read(file, LIMIT_ZONE_FILE_SIZE_MAX, out) : -EISDIR;
    close(file);
    if (out->size > LIMIT_ZONE_FILE_SIZE_MAX)
        error = -EFBIG;
    if (error)
        buffer_clear(out);
    return error;
}

static int read_named(const char *folder, const char *name, struct buffer *out)
{
    char path[PATH_MAX];
    int length = snprintf(path, sizeof path, "%s/%s", folder, name);
    return length < 0 || (size_t)length >= sizeof path ? -ENAMETOOLONG : zone_source_read(path, out);
}

int zone_source_load(const char *folder, const char *name, struct buffer *out)
{
    const char *alias, *rule = definition_zone_rule(name);
    if (rule)
        return zone_add_rule_file(rule, out) ? 0 : -EINVAL;
    if (!zone_source_is_name(name))
        return -EINVAL;
    int error = read_named(folder, name, out);
    for (size_t i = 0; error == -ENOENT && (alias = zone_link_other(name, i)); i++)
        error = read_named(folder, alias, out);
    if (!error || !zone_link_is_utc(name))
        return error;
    buffer_add(out, zone_utc_file().data, zone_utc_file().size);
    return 0;
}

int zone_source_read_link(const char *path, char *out, size_t size)
{
    char target[PATH_MAX] = "";
    if (readlink(path, target, sizeof target - 1) < 0)
        return -errno;
    const char *folder = zone_source_folder(), *start = strstr(target, "zoneinfo/");
    if (start)
        start += strlen("zoneinfo/");
    else if (strncmp(target, folder, strlen(folder)) == 0 && target[strlen(folder)] == '/')
        start = target + strlen(folder) + 1;
    int length = start ? snprintf(out, size, "%s", start) : 0;
    return length > 0 && (size_t)length < size ? 0 : -EINVAL;
}

const char *zone_source_load_rule(const char *path, struct buffer *text)
{
    (void)zone_source_read(path, text);
    buffer_add_u8(text, 0);
    char *line = (char *)text->data;
    line[strcspn(line, "\n")] = '\0';
    return line;
}
