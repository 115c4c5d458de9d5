#include "node/cli/jobfile/zone_file.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/calendar/zone_link.h"
#include "node/cli/output/arena_text.h"
#include "node/os/file.h"
#include "node/os/zone_source.h"
#include "proto/base/limits.h"
#include "proto/base/typo_suggestion.h"
#include "proto/record/definition.h"

struct path {
    char text[PATH_MAX];
};

static struct path in_zone_folder(const char *name)
{
    struct path path;
    snprintf(path.text, sizeof path.text, "%s/%s", zone_source_folder(), name);
    return path;
}

// Suggests a zone for a misspelled name, comparing it with the full names or the cities in zone.tab.
static struct typo_hint suggest_zone(const char *name)
{
    struct typo full = {.typed = name}, city = {.typed = name};
    char line[512], zone[TYPO_WORD_SIZE_MAX + 1];
    FILE *table = fopen(in_zone_folder("zone.tab").text, "re");
    while (table && fgets(line, sizeof line, table)) {
        if (line[0] == '#' || sscanf(line, "%*s %*s %40s", zone) != 1 || !strchr(zone, '/'))
            continue;
        const struct typo before = city;
        typo_offer(strchr(name, '/') ? &full : &city, strchr(name, '/') ? zone : strrchr(zone, '/') + 1);
        if (strcmp(before.meant, city.meant) != 0)
            memcpy(full.meant, zone, sizeof zone);
    }
    if (table)
        fclose(table);
    snprintf(line, sizeof line, "see %.60s or write UTC", zone_source_folder());
    return typo_hint(&full, line);
}

static bool refuse(const char *name, int error, int outcome, char ret_why[ZONE_FILE_WHY_SIZE])
{
    if (definition_zone_rule(name))
        snprintf(ret_why, ZONE_FILE_WHY_SIZE, "not a POSIX rule like TZ=CET-1CEST,M3.5.0,M10.5.0/3");
    else if (error == -EINVAL)
        snprintf(ret_why, ZONE_FILE_WHY_SIZE,
                 "not the name of a time zone; use one like Europe/Berlin or UTC");
    else if (error != -ENOENT && error != -ENOTDIR && error != -EISDIR)
        snprintf(ret_why, ZONE_FILE_WHY_SIZE, "%s/%s: %s", zone_source_folder(), name,
                 error ? strerror(-error) : zone_outcome_text(outcome));
    else if (access(in_zone_folder("Europe/Berlin").text, F_OK) == 0)
        snprintf(ret_why, ZONE_FILE_WHY_SIZE, "unknown time zone here; %s", suggest_zone(name).text);
    else
        snprintf(ret_why, ZONE_FILE_WHY_SIZE,
                 "this machine has no time zone data; install tzdata, or use UTC");
    return false;
}

struct cached {
    struct cached *next;
    struct zone_file file;
};
static struct cached *cached_zones; // loaded zones, kept until the process exits

static const struct cached *find(const char *name)
{
    const struct cached *cached = cached_zones;
    while (cached && strcmp(cached->file.name, name) != 0)
        cached = cached->next;
    return cached;
}

static struct zone_file cache_zone(const char *name, const struct zone *zone)
{
    struct cached *cached = base_alloc(1, sizeof *cached);
    snprintf(cached->file.name, sizeof cached->file.name, "%s", name);
    cached->file.zone = zone;
    cached->next = cached_zones;
    cached_zones = cached;
    return cached->file;
}

bool zone_file_open(const char *name, struct zone_file *ret_zone, char ret_why[ZONE_FILE_WHY_SIZE])
{
    CLEANUP(buffer_deinit) struct buffer bytes = {0};
    struct zone *zone = NULL;
    const struct cached *cached = find(name);
    if (cached || strcmp(name, "UTC") == 0) {
        *ret_zone = cached ? cached->file : (struct zone_file){"UTC", zone_utc()};
        return true;
    }
    int error =
        strlen(name) < ZONE_FILE_NAME_SIZE ? zone_source_load(zone_source_folder(), name, &bytes) : -EINVAL;
    bool is_builtin = zone_link_is_utc(name) && bytes_equal(buffer_view(&bytes), zone_utc_file());
    int outcome = error || is_builtin ? 0 : zone_decode(buffer_view(&bytes), &zone);
    if (error || outcome)
        return refuse(name, error, outcome, ret_why);
    *ret_zone = is_builtin ? (struct zone_file){"UTC", zone_utc()} : cache_zone(name, zone);
    return true;
}

// ---- the local zone ----

static bool is_original(const char *name, struct bytes copy)
{
    const struct path path = in_zone_folder(name);
    CLEANUP(buffer_deinit) struct buffer bytes = {0};
    struct stat status;
    return zone_source_is_name(name) && stat(path.text, &status) == 0 &&
           (size_t)status.st_size == copy.size && zone_source_read(path.text, &bytes) == 0 &&
           bytes_equal(buffer_view(&bytes), copy);
}

// Searches the zone names in the file `list` for a zone whose data equals `copy`. Returns true and writes its
// name to `out` if found.
static bool find_original(const char *list, struct bytes copy, char out[ZONE_FILE_NAME_SIZE])
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    bool is_found = false;
    for (char *rest = arena_text_load(list, &text), *word; !is_found && (word = strsep(&rest, " \t\n"));)
        if ((is_found = strchr(word, '/') && is_original(word, copy)))
            snprintf(out, ZONE_FILE_NAME_SIZE, "%s", word);
    return is_found;
}

// Returns true if the POSIX rule at the end of the zone file is UTC or GMT.
static bool is_always_utc(struct bytes file)
{
    static const char *const ENDS[] = {"\nUTC0\n", "\nGMT0\n"};
    for (size_t i = 0; i < COUNT_OF(ENDS); i++)
        if (file.size >= strlen(ENDS[i]) &&
            memcmp(file.data + file.size - strlen(ENDS[i]), ENDS[i], strlen(ENDS[i])) == 0)
            return true;
    return false;
}

static bool open_copy(struct bytes copy, struct zone_file *ret_zone, char ret_why[ZONE_FILE_WHY_SIZE])
{
    char name[ZONE_FILE_NAME_SIZE] = "UTC";
    struct zone *zone = NULL;
    if (is_always_utc(copy) || find_original("/etc/timezone", copy, name) ||
        find_original(in_zone_folder("zone.tab").text, copy, name))
        return zone_file_open(name, ret_zone, ret_why);
    int outcome = zone_decode(copy, &zone);
    if (outcome)
        snprintf(ret_why, ZONE_FILE_WHY_SIZE, ZONE_SOURCE_LOCAL_FILE ": %s", zone_outcome_text(outcome));
    else
        *ret_zone = cache_zone("local", zone);
    return !outcome;
}

// Opens `text` as a zone name or else as a POSIX rule, the way the C library interprets $TZ.
static bool open_chosen(const char *text, struct zone_file *ret_zone, char ret_why[ZONE_FILE_WHY_SIZE])
{
    bool is_utc = !*text || zone_link_is_utc(text) || strcmp(text, "UTC0") == 0;
    char rule[2 * ZONE_FILE_NAME_SIZE];
    snprintf(rule, sizeof rule, DEFINITION_ZONE_RULE "%s", text);
    if (zone_file_open(is_utc ? "UTC" : text, ret_zone, ret_why) || zone_file_open(rule, ret_zone, ret_why))
        return true;
    snprintf(ret_why, ZONE_FILE_WHY_SIZE, "the time zone of this machine, %.50s, is not in %.50s", text,
             zone_source_folder());
    return false;
}

bool zone_file_find_own(const char *variable, struct zone_file *ret_zone, char ret_why[ZONE_FILE_WHY_SIZE])
{
    char name[ZONE_FILE_NAME_SIZE];
    CLEANUP(buffer_deinit) struct buffer bytes = {0};
    variable = variable ? variable + (*variable == ':') : "";
    if (*variable && strcmp(variable, ZONE_SOURCE_LOCAL_FILE) != 0)
        return open_chosen(variable, ret_zone, ret_why);
    if (find("local"))
        return zone_file_open("local", ret_zone, ret_why);
    if (zone_source_read_link(ZONE_SOURCE_LOCAL_FILE, name, sizeof name) == 0 &&
        open_chosen(name, ret_zone, ret_why))
        return true;
    if (file_load(ZONE_SOURCE_LOCAL_FILE, LIMIT_ZONE_FILE_SIZE_MAX, &bytes) == 0 && bytes.size)
        return open_copy(buffer_view(&bytes), ret_zone, ret_why);
    return open_chosen(zone_source_load_rule(ZONE_SOURCE_RULE_FILE, &bytes), ret_zone, ret_why);
}

struct zone_file zone_file_local(void)
{
    struct zone_file zone;
    char why[ZONE_FILE_WHY_SIZE];
    return zone_file_find_own(getenv("TZ"), &zone, why) ? zone : (struct zone_file){"UTC", zone_utc()};
}

bool zone_file_open_typed(const char *name, struct zone_file *ret_zone, char ret_why[ZONE_FILE_WHY_SIZE])
{
    if (name && strcmp(name, "local") != 0)
        return zone_file_open(name, ret_zone, ret_why);
    *ret_zone = zone_file_local();
    return true;
}

const char *zone_file_city(const struct zone_file *zone)
{
    const char *slash = strrchr(zone->name, '/');
    return slash && !definition_zone_rule(zone->name) ? slash + 1 : zone->name;
}
