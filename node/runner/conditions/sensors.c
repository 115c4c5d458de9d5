#include "node/runner/conditions/sensors.h"

#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <net/route.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/os/file.h"

enum {
    TEXT_SIZE = 256,
    // Lowest plausible temperature, in thousandths of a degree; disconnected sensors report values out of
    // range
    COLDEST_MILLI = -100000,
    HOTTEST_MILLI = 200000,
};

// --- files -------------------------------------------------------------------

static int open_folder(int parent, const char *name)
{
    return openat(parent, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

// Reads the start of a file without its trailing newline. Returns "" if the file cannot be read.
static const char *read_text(int folder, const char *name, char out[TEXT_SIZE])
{
    size_t size = strlen(file_read_text(folder, name, 0, out, TEXT_SIZE));
    out[size - (size && out[size - 1] == '\n')] = '\0';
    return out;
}

static bool file_equals(int folder, const char *name, const char *word)
{
    char text[TEXT_SIZE];
    return strcmp(read_text(folder, name, text), word) == 0;
}

static int64_t read_number(int folder, const char *name, int64_t fallback)
{
    char text[TEXT_SIZE], *end;
    long long number = strtoll(read_text(folder, name, text), &end, 10);
    return end == text || *end || number < INT32_MIN || number > INT32_MAX ? fallback : number;
}

typedef void visitor(int folder, const char *name, void *context);

static void visit_entries(int parent, const char *path, const char *pattern, visitor *visit, void *context)
{
    int folder = open_folder(parent, path);
    DIR *entries = folder < 0 ? NULL : fdopendir(folder);
    for (const struct dirent *entry; entries && (entry = readdir(entries));)
        if (fnmatch(pattern, entry->d_name, FNM_PERIOD) == 0)
            visit(folder, entry->d_name, context);
    if (entries)
        closedir(entries);
    else if (folder >= 0)
        close(folder);
}

// --- power -------------------------------------------------------------------

struct power {
    size_t line_count, battery_count;
    bool has_power; // a power supply is online, or a battery is charging
    bool is_discharging;
    size_t idle_count; // batteries that are neither charging nor discharging
    // Number of batteries that report a charge, and the sum of their percentages
    int64_t level_count, level_sum;
    // Number and total capacity of the batteries that report both a charge and a capacity
    int64_t sized_count, energy_sum;
    int64_t weighted_sum;
};

// Returns a battery's charge in percent, or a negative number if it is unknown.
static int64_t battery_percent(int supply)
{
    static const char *const PAIRS[][2] = {{"energy_now", "energy_full"}, {"charge_now", "charge_full"}};
    int64_t percent = read_number(supply, "capacity", -1);
    for (size_t i = 0; percent < 0 && i < COUNT_OF(PAIRS); i++) {
        int64_t now = read_number(supply, PAIRS[i][0], -1), full = read_number(supply, PAIRS[i][1], 0);
        percent = now >= 0 && full > 0 ? now * 100 / full : -1;
    }
    return MIN_OF(percent, 100);
}

static void add_battery(struct power *power, int supply)
{
    char status[TEXT_SIZE];
    read_text(supply, "status", status);
    power->battery_count++;
    power->has_power |= strcmp(status, "Charging") == 0;
    power->is_discharging |= strcmp(status, "Discharging") == 0;
    power->idle_count += strcmp(status, "Full") == 0 || strcmp(status, "Not charging") == 0;
    int64_t percent = battery_percent(supply), energy = read_number(supply, "energy_full", 0);
    if (percent < 0)
        return;
    power->level_count++;
    power->level_sum += percent;
    if (energy <= 0)
        return;
    power->sized_count++;
    power->energy_sum += energy;
    power->weighted_sum += percent * energy;
}

static void add_supply(int folder, const char *name, void *context)
{
    struct power *power = context;
    int supply = open_folder(folder, name);
    if (supply < 0)
        return;
    bool counts = !file_equals(supply, "scope", "Device") && !file_equals(supply, "present", "0");
    if (counts && (file_equals(supply, "type", "Battery") || file_equals(supply, "type", "UPS"))) {
        add_battery(power, supply);
    } else if (counts) {
        power->line_count++;
        // `online` is 1, or 2 for a USB supply with programmable voltage.
        power->has_power |= read_number(supply, "online", 0) > 0;
    }
    close(supply);
}

static void read_power(int root, enum conditions_kind kind, struct sensors_reading *reading)
{
    struct power power = {0};
    visit_entries(root, "sys/class/power_supply", "*", add_supply, &power);
    bool is_idle = !power.line_count && power.idle_count && !power.is_discharging;
    reading->is_met = power.has_power || !power.battery_count || is_idle;
    reading->why = reason_make(REASON_ON_BATTERY);
    if (faccessat(root, "sys/class", F_OK, 0) != 0)
        reading->missing = "/sys";
    else if (power.level_count && power.sized_count == power.level_count)
        reading->centi = power.weighted_sum / power.energy_sum * 100;
    else if (power.level_count)
        reading->centi = power.level_sum / power.level_count * 100;
    else if (kind == CONDITIONS_BATTERY && !reading->is_met)
        reading->missing = "battery that reports its charge";
}

// --- temperature, load, pressure ---

static void add_temperature(int folder, const char *name, void *context)
{
    int64_t *hottest_milli = context, milli = read_number(folder, name, COLDEST_MILLI);
    if (milli < HOTTEST_MILLI)
        *hottest_milli = MAX_OF(*hottest_milli, milli);
}

static void add_zone(int folder, const char *name, void *context)
{
    visit_entries(folder, name, "temp", add_temperature, context);
}

static void add_chip(int folder, const char *name, void *context)
{
    char path[NAME_MAX + sizeof "/name"];
    snprintf(path, sizeof path, "%s/name", name);
    // Skip disk sensors, because reading their temperature keeps some disks awake
    if (!file_equals(folder, path, "drivetemp"))
        visit_entries(folder, name, "temp*_input", add_temperature, context);
}

static void read_temperature(int root, struct sensors_reading *reading)
{
    int64_t hottest_milli = COLDEST_MILLI;
    visit_entries(root, "sys/class/thermal", "thermal_zone*", add_zone, &hottest_milli);
    visit_entries(root, "sys/class/hwmon", "hwmon*", add_chip, &hottest_milli);
    reading->centi = hottest_milli / 10;
    if (hottest_milli == COLDEST_MILLI)
        reading->missing = "temperature sensor";
}

// Reads the number that follows the prefix `prefix` at the start of a file.
static void read_average(int root, const char *path, const char *prefix, struct sensors_reading *reading)
{
    char text[TEXT_SIZE];
    if (strncmp(read_text(root, path + 1, text), prefix, strlen(prefix)) != 0 ||
        !conditions_parse_centi(text + strlen(prefix), &reading->centi))
        reading->missing = path;
}

// --- links -------------------------------------------------------------------

static int open_link(int root, const char *name)
{
    char path[sizeof "sys/class/net/" + CONDITIONS_LINK_SIZE];
    snprintf(path, sizeof path, "sys/class/net/%.15s", name);
    return open_folder(root, path);
}

static bool is_up(int root, const char *name, struct reason *ret_why)
{
    int link = open_link(root, name);
    if (link < 0) {
        *ret_why = reason_make(REASON_LINK_MISSING, name);
        return false;
    }
    bool is_link_up = file_equals(link, "operstate", "up") ||
                      (file_equals(link, "operstate", "unknown") && file_equals(link, "carrier", "1"));
    close(link);
    if (!is_link_up)
        *ret_why = reason_make(REASON_LINK_DOWN, name);
    return is_link_up;
}

static bool is_metered(int root, const struct sensors_machine *machine, const char *name)
{
    char text[TEXT_SIZE];
    for (size_t i = 0; i < machine->metered_count; i++)
        if (strcmp(machine->metered[i], name) == 0)
            return true;
    int link = open_link(root, name);
    if (link < 0)
        return false;
    read_text(link, "uevent", text);
    close(link);
    return strstr(text, "DEVTYPE=wwan") != NULL;
}

struct route {
    char link[CONDITIONS_LINK_SIZE]; // interface name, or "" if there is no route
    unsigned flags, metric;
};

static bool parse_default_4(const char *line, struct route *route)
{
    unsigned to, mask;
    return sscanf(line, "%15s %x %*x %x %*d %*d %u %x", route->link, &to, &route->flags, &route->metric,
                  &mask) == 5 &&
           !to && !mask;
}

static bool parse_default_6(const char *line, struct route *route)
{
    unsigned length;
    return sscanf(line, "%*s %x %*s %*x %*s %x %*x %*x %x %15s", &length, &route->metric, &route->flags,
                  route->link) == 4 &&
           !length;
}

static const struct family {
    const char *path;
    bool (*parse)(const char *line, struct route *route);
} FAMILIES[] = {{"proc/net/route", parse_default_4}, {"proc/net/ipv6_route", parse_default_6}};

// Returns the default route with the lowest metric.
static struct route best_route(int root, const struct family *family)
{
    struct route best = {0}, route;
    char line[TEXT_SIZE];
    int file = openat(root, family->path, O_RDONLY | O_CLOEXEC);
    FILE *lines = file < 0 ? NULL : fdopen(file, "r");
    while (lines && fgets(line, sizeof line, lines)) {
        bool is_usable = family->parse(line, &route) && (route.flags & (RTF_UP | RTF_REJECT)) == RTF_UP &&
                         strcmp(route.link, "*") != 0;
        if (is_usable && (!best.link[0] || route.metric < best.metric))
            best = route;
    }
    if (lines)
        fclose(lines);
    else if (file >= 0)
        close(file);
    return best;
}

// Checks that a default route exists and is up. If `metering` is not NULL, the route must also be unmetered.
static void read_default_route(int root, const struct sensors_machine *metering,
                               struct sensors_reading *reading)
{
    reading->why = reason_make(REASON_NO_DEFAULT_ROUTE);
    if (faccessat(root, FAMILIES[0].path, R_OK, 0) != 0)
        reading->missing = "/proc/net/route";
    for (size_t i = 0; i < COUNT_OF(FAMILIES); i++) {
        const struct route route = best_route(root, &FAMILIES[i]);
        if (!route.link[0])
            continue;
        if (metering && is_metered(root, metering, route.link)) {
            reading->why = reason_make(REASON_LINK_METERED, route.link);
            reading->is_met = false;
            return;
        }
        reading->is_met |= is_up(root, route.link, &reading->why);
    }
}

static void read_link(int root, const struct sensors_machine *metering, const char *name,
                      struct sensors_reading *reading)
{
    if (faccessat(root, "sys/class/net", F_OK, 0) != 0)
        reading->missing = "/sys/class/net";
    else if (strcmp(name, CONDITIONS_ANY_LINK) == 0)
        read_default_route(root, metering, reading);
    else
        reading->is_met = is_up(root, name, &reading->why);
}

// --- reading and evaluating ---

struct sensors_reading sensors_read(const struct sensors_machine *machine, enum conditions_kind kind,
                                    const char *link)
{
    struct sensors_reading reading = {0};
    int root = open_folder(AT_FDCWD, machine->root ? machine->root : "/");
    assert(kind != CONDITIONS_COMMAND);
    if (kind == CONDITIONS_MAINS || kind == CONDITIONS_BATTERY)
        read_power(root, kind, &reading);
    else if (kind == CONDITIONS_LOAD)
        read_average(root, "/proc/loadavg", "", &reading);
    else if (kind == CONDITIONS_TEMPERATURE)
        read_temperature(root, &reading);
    else if (kind == CONDITIONS_MEMORY_PRESSURE)
        read_average(root, "/proc/pressure/memory", "some avg10=", &reading);
    else if (kind == CONDITIONS_IO_PRESSURE)
        read_average(root, "/proc/pressure/io", "some avg10=", &reading);
    else if (kind == CONDITIONS_LINK)
        read_link(root, NULL, link, &reading);
    else
        read_link(root, machine, CONDITIONS_ANY_LINK, &reading);
    file_close_fd(&root);
    return reading;
}

static int check_limit(const struct conditions_item *item, int64_t centi, struct reason *ret_reason)
{
    static const struct {
        const char *name, *unit;
    } LABELS[] = {[CONDITIONS_BATTERY] = {"battery", " %"},
                  [CONDITIONS_LOAD] = {"load", ""},
                  [CONDITIONS_TEMPERATURE] = {"temperature", " C"},
                  [CONDITIONS_MEMORY_PRESSURE] = {"memory pressure", " %"},
                  [CONDITIONS_IO_PRESSURE] = {"I/O pressure", " %"}};
    char actual[CONDITIONS_NUMBER_SIZE], limit[CONDITIONS_NUMBER_SIZE];
    bool is_maximum = item->kind != CONDITIONS_BATTERY;
    if ((centi < item->limit_centi) == is_maximum)
        return 0;
    const char *unit = LABELS[item->kind].unit;
    conditions_print_centi(centi, actual);
    conditions_print_centi(item->limit_centi, limit);
    *ret_reason = reason_make(is_maximum ? REASON_SENSOR_TOO_HIGH : REASON_SENSOR_TOO_LOW,
                              LABELS[item->kind].name, actual, unit, limit);
    return SENSORS_NOT_NOW;
}

int sensors_evaluate(const struct conditions_item *item, const struct sensors_reading *reading,
                     struct reason *ret_reason)
{
    if (reading->missing) {
        *ret_reason = reason_make(REASON_SENSOR_MISSING, conditions_keys[item->kind - 1], reading->missing);
        return SENSORS_MISSING;
    }
    if (reading->is_met)
        return 0;
    if (item->limit_centi)
        return check_limit(item, reading->centi, ret_reason);
    *ret_reason = reading->why;
    return SENSORS_NOT_NOW;
}
