#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/io/daemon_options.h"
#include "node/os/socket_address.h"
#include "tests/unit/support/runner/support_feed.h"

static struct support_feed feed;
static struct udp udp[2];
static struct tcp tcp[2];

static int set_up(void **state)
{
    (void)state;
    support_feed_init(&feed);
    for (size_t i = 0; i < 2; i++) {
        udp_open(&udp[i], &feed.loop, &feed.feed);
        tcp_open(&tcp[i], &feed.loop, &feed.feed);
    }
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    for (size_t i = 0; i < 2; i++) {
        udp_close(&udp[i]);
        tcp_close(&tcp[i]);
    }
    support_feed_deinit(&feed);
    return 0;
}

static struct listen_config config_for(const char *address)
{
    struct listen_config config = {.listen_count = 1};
    assert_true(address_parse(address, SOCKET_PORT_DEFAULT, &config.listen[0]));
    return config;
}

static void dynamic_port_is_shared_by_udp_and_tcp(void **state)
{
    (void)state;
    struct listen_result result;
    struct listen_config config = config_for("127.0.0.1:0");
    assert_true(listen_bind(&config, &tcp[0], &udp[0], &result));
    assert_int_equal(result.bound_count, 1);
    assert_int_not_equal(result.bound[0].port, 0);
    assert_int_equal(udp[0].sockets[0].address.port, result.bound[0].port);
    assert_int_equal(result.advertised_count, 1);
    assert_true(address_equal(&result.advertised[0], &result.bound[0]));
}

static void dynamic_port_reuses_previous_port(void **state)
{
    (void)state;
    struct listen_result first, second;
    struct listen_config config = config_for("127.0.0.1:0");
    assert_true(listen_bind(&config, &tcp[0], &udp[0], &first));
    udp_close(&udp[0]);
    tcp_close(&tcp[0]);
    support_feed_poll(&feed);
    tcp_open(&tcp[0], &feed.loop, &feed.feed);
    udp_open(&udp[0], &feed.loop, &feed.feed);
    config.previous[config.previous_count++] = first.bound[0];
    assert_true(listen_bind(&config, &tcp[1], &udp[1], &second));
    assert_int_equal(second.bound_count, 1);
    assert_true(address_equal(&second.bound[0], &first.bound[0]));
}

static void busy_previous_port_falls_back_to_a_new_one(void **state)
{
    (void)state;
    struct listen_result first, second;
    struct listen_config config = config_for("127.0.0.1:0");
    assert_true(listen_bind(&config, &tcp[0], &udp[0], &first));
    config.previous[config.previous_count++] = first.bound[0];
    assert_true(listen_bind(&config, &tcp[1], &udp[1], &second));
    assert_int_not_equal(second.bound[0].port, first.bound[0].port);
    assert_int_equal(udp_start(&udp[1]), 0);
}

static void ports_file_is_loaded_unless_invalid(void **state)
{
    (void)state;
    char directory[] = "/tmp/katydid-ports-XXXXXX";
    assert_non_null(mkdtemp(directory));
    int folder = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct listen_config config = config_for("127.0.0.1:0");
    struct listen_result result = {.bound_count = 1};
    assert_true(address_parse("127.0.0.1:4711", 0, &result.bound[0]));
    listen_load_ports(folder, &config);
    assert_int_equal(config.previous_count, 0);
    listen_save_ports(folder, &config, &result);
    listen_load_ports(folder, &config);
    assert_int_equal(config.previous_count, 1);
    assert_true(address_equal(&config.previous[0], &result.bound[0]));
    int file = openat(folder, "ports", O_WRONLY | O_TRUNC | O_CLOEXEC);
    assert_int_equal(write(file, "what\n", 5), 5);
    close(file);
    listen_load_ports(folder, &config);
    assert_int_equal(config.previous_count, 0);
    assert_int_equal(unlinkat(folder, "ports", 0), 0);
    close(folder);
    assert_int_equal(rmdir(directory), 0);
}

static void port_in_use_gives_clear_error(void **state)
{
    (void)state;
    struct listen_result first, second;
    char text[ADDRESS_TEXT_SIZE], expected[256];
    struct listen_config config = config_for("127.0.0.1:0");
    assert_true(listen_bind(&config, &tcp[0], &udp[0], &first));
    config.listen[0] = first.bound[0];
    assert_false(listen_bind(&config, &tcp[1], &udp[1], &second));
    address_print(&first.bound[0], text);
    snprintf(expected, sizeof expected,
             "cannot listen on %s: address already in use; stop the other program, or choose another address "
             "with --listen",
             text);
    assert_string_equal(second.why, expected);
}

static void missing_address_is_bound_and_reported(void **state)
{
    (void)state;
    struct listen_result result;
    struct listen_config config = config_for("192.0.2.77:0");
    assert_true(listen_bind(&config, &tcp[0], &udp[0], &result));
    assert_int_equal(reason_code(listen_find_missing(&result).packed), REASON_FINDING_NOT_LISTENING);
}

static void wildcard_advertises_interface_addresses(void **state)
{
    (void)state;
    struct listen_result result;
    struct listen_config config = config_for("0.0.0.0:0");
    assert_true(listen_bind(&config, &tcp[0], &udp[0], &result));
    assert_true(result.advertised_count > 0);
    for (size_t i = 0; i < result.advertised_count; i++) {
        assert_false(socket_is_wildcard(&result.advertised[i]));
        assert_int_equal(result.advertised[i].port, result.bound[0].port);
    }
}

static void advertise_option_replaces_bound_addresses(void **state)
{
    (void)state;
    struct listen_result result;
    struct listen_config config = config_for("127.0.0.1:0");
    config.advertise_count = 1;
    assert_true(address_parse("198.51.100.4", 0, &config.advertise[0]));
    assert_true(listen_bind(&config, &tcp[0], &udp[0], &result));
    assert_int_equal(result.advertised_count, 1);
    assert_int_equal(result.advertised[0].port, result.bound[0].port);
    assert_int_equal(result.advertised[0].ip[0], 198);
}

static void a_machine_that_lost_its_network_keeps_its_addresses(void **state)
{
    (void)state;
    struct listen_result result;
    struct listen_config config = config_for("127.0.0.1:0");
    assert_true(listen_bind(&config, &tcp[0], &udp[0], &result));
    assert_false(listen_refresh(&config, &result)); // nothing has changed
    assert_true(address_parse("198.51.100.4:1", 0, &result.advertised[0]));
    assert_false(listen_refresh(&config, &result));
    assert_int_equal(result.advertised[0].ip[0], 198);
    config.advertise_count = 1;
    assert_true(address_parse("198.51.100.5:1", 0, &config.advertise[0]));
    assert_true(listen_refresh(&config, &result));
    assert_int_equal(result.advertised[0].ip[3], 5);
}

static void address_options_are_parsed(void **state)
{
    (void)state;
    struct daemon_options options;
    const char *const words[] = {"--listen",    "127.0.0.1:1", "--listen", "[::1]",
                                 "--advertise", "192.0.2.1",   "--seed",   "192.0.2.2"};
    assert_true(daemon_options_parse(words, COUNT_OF(words), &options));
    assert_int_equal(options.listen.listen_count, 2);
    assert_int_equal(options.listen.listen[1].port, SOCKET_PORT_DEFAULT);
    assert_int_equal(options.listen.advertise[0].port, 0);
    assert_int_equal(options.seeds[0].port, SOCKET_PORT_DEFAULT);
}

static void invalid_options_are_named_in_the_error(void **state)
{
    (void)state;
    struct daemon_options options;
    const char *const unknown[] = {"--frob", "1"};
    const char *const named[] = {"--listen", "localhost:1"};
    assert_false(daemon_options_parse(unknown, 2, &options));
    assert_non_null(strstr(options.why, "--frob"));
    assert_false(daemon_options_parse(named, 1, &options));
    assert_false(daemon_options_parse(named, 2, &options));
    assert_non_null(strstr(options.why, "localhost:1"));
    const char *many[2 * (LIMIT_ADDRESS_COUNT_MAX + 1)];
    for (size_t i = 0; i < COUNT_OF(many); i += 2) {
        many[i] = "--seed";
        many[i + 1] = "127.0.0.1:1";
    }
    assert_false(daemon_options_parse(many, COUNT_OF(many), &options));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(dynamic_port_is_shared_by_udp_and_tcp),
        TEST(dynamic_port_reuses_previous_port),
        TEST(busy_previous_port_falls_back_to_a_new_one),
        TEST(ports_file_is_loaded_unless_invalid),
        TEST(port_in_use_gives_clear_error),
        TEST(missing_address_is_bound_and_reported),
        TEST(wildcard_advertises_interface_addresses),
        TEST(advertise_option_replaces_bound_addresses),
        TEST(a_machine_that_lost_its_network_keeps_its_addresses),
        TEST(address_options_are_parsed),
        TEST(invalid_options_are_named_in_the_error),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
