// test_sensors.c - tests sensor conditions against fake /sys and /proc trees.
#include "node/runner/conditions/sensors.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/runner/conditions/sensor_cache.h"
#include "proto/reason/reason.h"
#include "tests/unit/support/support_dir.h"

#define SUPPLY "sys/class/power_supply/"
#define NET    "sys/class/net/"
#define ROUTES "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n"
#define ZEROES "00000000000000000000000000000000"
#define ANY_6  ZEROES " 00 " ZEROES " 00 " ZEROES

static char top[SUPPORT_DIR_SIZE];
static struct sensors_machine machine;

static int set_up(void **state)
{
    (void)state;
    support_dir_make(top);
    machine = (struct sensors_machine){.root = top};
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    support_dir_remove(top);
    return 0;
}

static const char *path_of(const char *name)
{
    static char path[2 * SUPPORT_DIR_SIZE];
    snprintf(path, sizeof path, "%s/%s", top, name);
    assert_int_equal(file_make_parents(path, 0755), 0);
    return path;
}

static void put(const char *name, const char *text)
{
    FILE *file = fopen(path_of(name), "w");
    fprintf(file, "%s\n", text);
    fclose(file);
}

// Writes one file in `folder` for each key=value pair, as in "type=Battery,capacity=12".
static void put_all(const char *folder, const char *pairs)
{
    char key[32], value[32], name[128];
    for (int size; sscanf(pairs, "%31[^=]=%31[^,]%n", key, value, &size) == 2;
         pairs += size + !!pairs[size]) {
        snprintf(name, sizeof name, "%s/%s", folder, key);
        put(name, value);
    }
}

static struct conditions_item item_of(enum conditions_kind kind, const char *value)
{
    struct conditions_item item;
    assert_null(conditions_parse(kind, value, &item));
    return item;
}

// Evaluates a condition. Returns "yes" if it holds, "missing" if there is no sensor, or else the reason why
// it fails.
static const char *evaluate(enum conditions_kind kind, const char *value)
{
    static struct reason_text text;
    struct reason reason = {0};
    const struct conditions_item item = item_of(kind, value);
    const struct sensors_reading reading = sensors_read(&machine, kind, item.text);
    int outcome = sensors_evaluate(&item, &reading, &reason);
    text = reason_text(reason.packed);
    return outcome == SENSORS_MISSING ? "missing" : outcome ? text.text : "yes";
}

#define EXPECT(kind, value, text) assert_string_equal(evaluate(CONDITIONS_##kind, value), text)

static void machine_without_system_battery_is_on_mains(void **state)
{
    (void)state;
    put(NET "lo/operstate", "unknown");
    EXPECT(MAINS, "yes", "yes");
    put_all(SUPPLY "hidpp_battery_0", "type=Battery,scope=Device,status=Discharging,capacity=5");
    put_all(SUPPLY "ucsi-source-psy-1", "type=USB,online=0");
    put_all(SUPPLY "BAT0", "type=Battery,present=0");
    EXPECT(MAINS, "yes", "yes");
    EXPECT(BATTERY, "30", "yes");
}

static void laptop_needs_mains_or_enough_charge(void **state)
{
    (void)state;
    put_all(SUPPLY "AC", "type=Mains,online=0");
    put_all(SUPPLY "BAT0", "type=Battery,present=1,status=Full,capacity=12");
    EXPECT(MAINS, "yes", "on battery, but the job needs mains power");
    EXPECT(BATTERY, "30%", "battery at 12 %, needs 30 %");
    EXPECT(BATTERY, "12", "yes");
    put_all(SUPPLY "usb", "type=USB,online=2");
    EXPECT(MAINS, "yes", "yes");
    EXPECT(BATTERY, "30", "yes");
}

static void batteries_are_weighted_by_capacity(void **state)
{
    (void)state;
    put_all(SUPPLY "BAT0", "type=Battery,status=Not charging,capacity=100,energy_full=20000000");
    put_all(SUPPLY "BAT1", "type=Battery,status=Discharging,energy_now=6000000,energy_full=60000000");
    EXPECT(BATTERY, "50", "battery at 32 %, needs 50 %");
    put_all(SUPPLY "BAT2", "type=Battery,status=Unknown,charge_now=100,charge_full=1000");
    EXPECT(BATTERY, "50", "battery at 40 %, needs 50 %");
}

static void battery_status_decides_if_no_mains_supply_is_listed(void **state)
{
    (void)state;
    put_all(SUPPLY "battery", "type=Battery,status=Discharging");
    EXPECT(MAINS, "yes", "on battery, but the job needs mains power");
    EXPECT(BATTERY, "30", "missing");
    put(SUPPLY "battery/status", "Charging");
    EXPECT(MAINS, "yes", "yes");
    put(SUPPLY "battery/status", "Full");
    EXPECT(MAINS, "yes", "yes");
}

static void hottest_plausible_temperature_is_used(void **state)
{
    (void)state;
    put("sys/class/thermal/thermal_zone0/temp", "-273200");
    put_all("sys/class/hwmon/hwmon0", "name=nct6775,temp1_input=255000,temp2_crit=100000");
    put_all("sys/class/hwmon/hwmon1", "name=drivetemp,temp1_input=90000");
    EXPECT(TEMPERATURE, "70", "missing");
    put("sys/class/thermal/thermal_zone1/temp", "-5000");
    EXPECT(TEMPERATURE, "70", "yes");
    put("sys/class/hwmon/hwmon0/temp12_input", "71500");
    EXPECT(TEMPERATURE, "70 C", "temperature at 71.5 C, but must be below 70 C");
}

static void load_and_pressure_must_be_below_the_limit(void **state)
{
    (void)state;
    put("proc/loadavg", "2.05 0.10 0.00 3/412 9981");
    put("proc/pressure/io", "some avg10=31.40 avg60=1.00 avg300=0.00 total=7\nfull avg10=1.00");
    put("proc/pressure/memory", "some avg10=0.25 avg60=99.00 avg300=0.00 total=7");
    EXPECT(LOAD, "2.05", "load at 2.05, but must be below 2.05");
    EXPECT(LOAD, "2.06", "yes");
    EXPECT(IO_PRESSURE, "10", "I/O pressure at 31.4 %, but must be below 10 %");
    EXPECT(MEMORY_PRESSURE, "10", "yes");
    EXPECT(MEMORY_PRESSURE, "0.2", "memory pressure at 0.25 %, but must be below 0.2 %");
}

static void tunnel_state_follows_its_carrier(void **state)
{
    (void)state;
    put_all(NET "wlan0", "operstate=dormant,carrier=1");
    put_all(NET "wg0", "operstate=unknown,carrier=1");
    put_all(NET "tun0", "operstate=unknown,carrier=0");
    EXPECT(LINK, "wlan0", "link wlan0 is down");
    EXPECT(LINK, "wg0", "yes");
    EXPECT(LINK, "tun0", "link tun0 is down");
    EXPECT(LINK, "ppp0", "there is no network interface ppp0");
}

static void best_default_route_of_each_family_must_be_unmetered(void **state)
{
    (void)state;
    put_all(NET "wlan0", "operstate=up,uevent=DEVTYPE=wlan");
    put_all(NET "wwan0", "operstate=up,uevent=DEVTYPE=wwan");
    put("proc/net/route", ROUTES "wlan0\t0002A8C0\t00000000\t0001\t0\t0\t0\t00FFFFFF\t0\t0\t0");
    put("proc/net/ipv6_route", ANY_6 " ffffffff 00000001 00000000 00200200       lo");
    EXPECT(LINK, "any", "there is no default route");
    EXPECT(UNMETERED, "yes", "there is no default route");
    put("proc/net/route", ROUTES "wwan0\t00000000\t0100000A\t0003\t0\t0\t700\t00000000\t0\t0\t0\n"
                                 "wlan0\t00000000\t0102A8C0\t0003\t0\t0\t600\t00000000\t0\t0\t0");
    EXPECT(UNMETERED, "yes", "yes");
    put("proc/net/ipv6_route", ANY_6 " 00000400 00000001 00000000 00000003    wwan0");
    EXPECT(UNMETERED, "yes", "link wwan0 is metered");
    machine.metered[machine.metered_count++] = "wlan0";
    EXPECT(UNMETERED, "yes", "link wlan0 is metered");
    EXPECT(LINK, "any", "yes");
}

static void empty_tree_reports_every_sensor_missing(void **state)
{
    (void)state;
    for (enum conditions_kind kind = CONDITIONS_MAINS; kind < CONDITIONS_COMMAND; kind++)
        assert_string_equal(
            evaluate(kind, kind == CONDITIONS_MAINS || kind == CONDITIONS_UNMETERED ? "yes" : "1"),
            "missing");
}

static int settled(struct sensor_cache *readings, const struct conditions *when, uint64_t now_ms)
{
    struct reason reason;
    int outcome;
    while ((outcome = sensor_cache_evaluate(readings, when, now_ms, &reason)) == SENSOR_CACHE_PENDING)
        usleep(1000);
    return outcome;
}

// The sensor file is a named pipe, so reading it blocks until the test writes to it.
static void hanging_sensor_does_not_block_and_readings_are_cached(void **state)
{
    (void)state;
    const struct conditions_item items[] = {item_of(CONDITIONS_LOAD, "1"),
                                            item_of(CONDITIONS_TEMPERATURE, "1")};
    const struct conditions load = {items, 1}, both = {items, 2};
    struct sensor_cache *readings = sensor_cache_new(&machine);
    struct reason reason;
    uint64_t now_ms = clock_now_ms();
    assert_int_equal(mkfifo(path_of("proc/loadavg"), 0600), 0);
    assert_int_equal(sensor_cache_evaluate(readings, &load, now_ms, &reason), SENSOR_CACHE_PENDING);
    assert_int_equal(settled(readings, &both, now_ms), SENSORS_MISSING);
    assert_int_equal(sensor_cache_evaluate(readings, &load, now_ms + SENSOR_CACHE_TIMEOUT_MS, &reason),
                     SENSORS_NOT_NOW);
    assert_string_equal(reason_text(reason.packed).text, "the sensor for load_below is not responding");
    put("proc/loadavg", "0.50");
    assert_int_equal(settled(readings, &load, now_ms), 0);
    unlink(path_of("proc/loadavg"));
    put("proc/loadavg", "7.00");
    assert_int_equal(settled(readings, &load, now_ms + SENSOR_CACHE_FRESH_MS - 1), 0);
    assert_int_not_equal(
        sensor_cache_evaluate(readings, &load, clock_now_ms() + SENSOR_CACHE_FRESH_MS, &reason), 0);
    assert_int_equal(settled(readings, &load, now_ms), SENSORS_NOT_NOW);
    sensor_cache_free(readings);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(machine_without_system_battery_is_on_mains),
        TEST(laptop_needs_mains_or_enough_charge),
        TEST(batteries_are_weighted_by_capacity),
        TEST(battery_status_decides_if_no_mains_supply_is_listed),
        TEST(hottest_plausible_temperature_is_used),
        TEST(load_and_pressure_must_be_below_the_limit),
        TEST(tunnel_state_follows_its_carrier),
        TEST(best_default_route_of_each_family_must_be_unmetered),
        TEST(empty_tree_reports_every_sensor_missing),
        TEST(hanging_sensor_does_not_block_and_readings_are_cached),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
