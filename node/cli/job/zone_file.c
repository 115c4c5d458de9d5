#include "node/cli/job/zone_file.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/core/calendar/zone_link.h"
#include "node/io/zone_source.h"

#define ZONE_DIRECTORY "/usr/share/zoneinfo"

// A relative path that cannot lead out of the zone directory.
static bool is_zone_name(const char *name)
{
    size_t size = strlen(name);
    if (size == 0 || size >= ZONE_FILE_NAME_ROOM || name[0] == '/' || strstr(name, ".."))
        return false;
    return strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789/_+-.") == size;
}

static int read_all(const char *name, struct buffer *out)
{
    int file = zone_source_open(ZONE_DIRECTORY, name);
    if (file < 0)
        return file;
    int error = zone_source_read(file, out);
    close(file);
    return error;
}

static bool refuse(const char *name, int error, int outcome, char ret_why[ZONE_FILE_WHY_ROOM])
{
    if (error != -ENOENT && error != -ENOTDIR && error != -EISDIR)
        snprintf(ret_why, ZONE_FILE_WHY_ROOM, "%s/%s: %s", ZONE_DIRECTORY, name,
                 error ? strerror(-error) : zone_outcome_text(outcome));
    else if (access(ZONE_DIRECTORY "/Europe/Berlin", F_OK) == 0)
        snprintf(ret_why, ZONE_FILE_WHY_ROOM, "unknown time zone here; see " ZONE_DIRECTORY " or write UTC");
    else
        snprintf(ret_why, ZONE_FILE_WHY_ROOM,
                 "this machine knows no time zones; install tzdata, or write UTC");
    return false;
}

struct known {
    struct known *next;
    struct zone_file file;
};
static struct known *known_zones; // until the command ends

static const struct known *find(const char *name)
{
    const struct known *known = known_zones;
    while (known && strcmp(known->file.name, name) != 0)
        known = known->next;
    return known;
}

static struct zone_file keep(const char *name, const struct zone *zone)
{
    struct known *known = base_alloc(1, sizeof *known);
    snprintf(known->file.name, sizeof known->file.name, "%s", name);
    known->file.zone = zone;
    known->next = known_zones;
    known_zones = known;
    return known->file;
}

bool zone_file_open(const char *name, struct zone_file *ret_zone, char ret_why[ZONE_FILE_WHY_ROOM])
{
    struct buffer bytes = {0};
    struct zone *zone = NULL;
    const struct known *known = find(name);
    if (known || strcmp(name, "UTC") == 0) {
        *ret_zone = known ? known->file : (struct zone_file){"UTC", zone_utc()};
        return true;
    }
    if (!is_zone_name(name)) {
        snprintf(ret_why, ZONE_FILE_WHY_ROOM,
                 "not the name of a time zone; write one like Europe/Berlin or UTC");
        return false;
    }
    int error = read_all(name, &bytes);
    int outcome = error ? 0 : zone_decode(buffer_view(&bytes), &zone);
    buffer_deinit(&bytes);
    if (error == -ENOENT && zone_link_is_utc(name))
        *ret_zone = (struct zone_file){"UTC", zone_utc()};
    else if (error || outcome)
        return refuse(name, error, outcome, ret_why);
    else
        *ret_zone = keep(name, zone);
    return true;
}

// /etc/localtime is a link into the zone directory; the rest of the path is the name.
static bool linked_name(char out[ZONE_FILE_NAME_ROOM])
{
    char path[256];
    ssize_t size = readlink("/etc/localtime", path, sizeof path - 1);
    if (size < 0)
        return false;
    path[size] = '\0';
    const char *start = strstr(path, "zoneinfo/");
    if (!start)
        return false;
    int length = snprintf(out, ZONE_FILE_NAME_ROOM, "%s", start + strlen("zoneinfo/"));
    return length > 0 && length < ZONE_FILE_NAME_ROOM;
}

struct zone_file zone_file_local(void)
{
    struct zone_file zone;
    char name[ZONE_FILE_NAME_ROOM], why[ZONE_FILE_WHY_ROOM];
    const char *chosen = getenv("TZ");
    if (chosen && *chosen)
        chosen += *chosen == ':';
    else
        chosen = linked_name(name) ? name : "UTC";
    if (zone_link_is_utc(chosen) || !zone_file_open(chosen, &zone, why))
        return (struct zone_file){"UTC", zone_utc()};
    return zone;
}

bool zone_file_open_typed(const char *name, struct zone_file *ret_zone, char ret_why[ZONE_FILE_WHY_ROOM])
{
    if (name && strcmp(name, "local") != 0)
        return zone_file_open(name, ret_zone, ret_why);
    *ret_zone = zone_file_local();
    return true;
}

const char *zone_file_city(const struct zone_file *zone)
{
    const char *slash = strrchr(zone->name, '/');
    return slash ? slash + 1 : zone->name;
}
