// the `agent` command. This process becomes the runner, which starts the network process by executing the
// same program with CHILD_ARGUMENT as its first argument.
#include "node/cli/commands/fleet/agent.h"

#include <grp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/client/directory_location.h"
#include "node/cli/commands.h"
#include "node/cli/commands/fleet/enrolment.h"
#include "node/cli/commands/fleet/upgrade_step.h"
#include "node/cli/options/option.h"
#include "node/cli/output/print.h"
#include "node/core/jobs/queue/discipline_setting.h"
#include "node/io/http/http_auth.h"
#include "node/io/store/schema.h"
#include "node/os/capacity.h"
#include "node/os/disk_budget.h"
#include "node/os/file.h"
#include "node/os/socket_address.h"
#include "node/runner/disk/agent_dir.h"
#include "node/runner/exec/gpu_assignment.h"
#include "node/runner/loop/runner.h"
#include "proto/base/text.h"

enum { NUMBER_SIZE = 24, KEEP_RUNS_MAX = 100000, KEEP_MS_MIN = 3600 * 1000 };

struct args {
    // Command line for the network process: each option is followed by its value.
    const char *items[2 * (LIMIT_ADDRESS_COUNT_MAX + RESOURCES_COUNT_MAX + AUTH_NAME_COUNT_MAX + 9)];
    size_t count;
    char resources[RESOURCES_COUNT_MAX][RESOURCES_NAME_SIZE + RESOURCES_TEXT_SIZE];
    char store_bytes[NUMBER_SIZE], files_bytes[NUMBER_SIZE], keep_ms[NUMBER_SIZE], keep_runs[NUMBER_SIZE];
    uint64_t gpu_count_max;
};

static void add_option(struct args *args, const char *option, const char *value)
{
    args->items[args->count++] = option;
    args->items[args->count++] = value;
}

static int add_listen(const struct command_line *line, struct args *args)
{
    const char *text;
    for (size_t i = 0; (text = command_line_find_nth(line, "listen", i)); i++) {
        struct address address;
        if (i == LIMIT_ADDRESS_COUNT_MAX)
            return print_usage("--listen accepts at most %d addresses", LIMIT_ADDRESS_COUNT_MAX);
        if (!address_parse(text, SOCKET_PORT_DEFAULT, &address))
            return print_usage("--listen %s: expected a numeric address and port, like 0.0.0.0:%d or [::]:%d",
                               text, SOCKET_PORT_DEFAULT, SOCKET_PORT_DEFAULT);
        add_option(args, "--listen", text);
    }
    return COMMAND_DONE;
}

static int add_http(const struct command_line *line, struct args *args)
{
    struct address address;
    const char *text = command_line_find(line, "http");
    if (!text)
        return command_line_has(line, "http-name") ? print_usage("--http-name needs --http") : COMMAND_DONE;
    if (!auth_parse_address(text, &address))
        return print_usage(
            "--http %.60s: expected a port, like %d, or a numeric address and port, like 0.0.0.0:%d", text,
            AUTH_PORT_DEFAULT, AUTH_PORT_DEFAULT);
    add_option(args, "--http", text);
    for (size_t i = 0; (text = command_line_find_nth(line, "http-name", i)); i++) {
        if (i == AUTH_NAME_COUNT_MAX)
            return print_usage("--http-name accepts at most %d names", AUTH_NAME_COUNT_MAX);
        if (!text[0] || strpbrk(text, ":/ "))
            return print_usage("--http-name %.60s: expected only a host name, like nas.lan", text);
        add_option(args, "--http-name", text);
    }
    return COMMAND_DONE;
}

static int read_capacity(const struct command_line *line, struct resources_item *items, size_t *count)
{
    const char *text = command_line_find(line, "slots");
    const char *why = text ? resources_parse(RESOURCES_SLOTS, text, &items[(*count)++]) : NULL;
    if (why)
        return print_usage("--slots %.40s: %s", text, why);
    for (size_t i = 0; *count <= RESOURCES_COUNT_MAX && (text = command_line_find_nth(line, "resource", i));
         i++) {
        why = resources_parse_pair(text, &items[*count]);
        if (!why && resources_amount(&(struct resources){items, *count}, items[*count].name))
            why = "this resource is given twice";
        if (why)
            return print_usage("--resource %.60s: %s", text, why);
        ++*count;
    }
    capacity_fill(items, count);
    return *count <= RESOURCES_COUNT_MAX
               ? COMMAND_DONE
               : print_usage("--resource accepts at most %d resources besides slots, cpu and memory",
                             RESOURCES_COUNT_MAX - 3);
}

static int add_capacity(const struct command_line *line, struct args *args)
{
    struct resources_item items[RESOURCES_COUNT_MAX + 4];
    size_t count = 0;
    RETURN_IF_ERROR(read_capacity(line, items, &count));
    for (size_t i = 0; i < count; i++) {
        char amount[RESOURCES_TEXT_SIZE];
        if (strcmp(items[i].name, GPU_RESOURCE) == 0 && items[i].amount > args->gpu_count_max) {
            items[i].amount = args->gpu_count_max;
            print_notice("--resource gpu: offering only the %llu in the agent's CUDA_VISIBLE_DEVICES; change "
                         "that variable to offer more",
                         (unsigned long long)items[i].amount);
        }
        if (!items[i].amount)
            continue;
        resources_print(&items[i], false, amount);
        snprintf(args->resources[i], sizeof args->resources[i], "%.15s=%s", items[i].name, amount);
        add_option(args, "--resource", args->resources[i]);
    }
    return COMMAND_DONE;
}

static int add_discipline(const struct command_line *line, struct args *args)
{
    struct discipline_choice choice;
    const char *text = command_line_find(line, "queue"), *why = text ? discipline_parse(text, &choice) : NULL;
    if (why)
        return print_usage("--queue %.60s: %s", text, why);
    if (text)
        add_option(args, "--queue", text);
    return COMMAND_DONE;
}

int agent_check_profile(const char *name)
{
    enum profile profile;
    return !name || profile_parse(name, &profile)
               ? COMMAND_DONE
               : print_usage("--profile %.60s: expected lan, wan or metered", name);
}

static int add_profile(const struct command_line *line, struct args *args)
{
    const char *text = command_line_find(line, "profile");
    RETURN_IF_ERROR(agent_check_profile(text));
    if (text)
        add_option(args, "--profile", text);
    return COMMAND_DONE;
}

// Adds the option unless `number` is 0. `text` holds its value.
static void add_number(struct args *args, const char *option, uint64_t number, char text[NUMBER_SIZE])
{
    snprintf(text, NUMBER_SIZE, "%llu", (unsigned long long)number);
    if (number)
        add_option(args, option, text);
}

static int add_storage(const struct command_line *line, struct args *args)
{
    const char *size = command_line_find(line, "store-size"), *age = command_line_find(line, "keep-for");
    const uint64_t size_bytes = size ? resources_parse_size(size, 1024, UINT64_C(64) << 30) : 0;
    const char *files = command_line_find(line, "files-size");
    const uint64_t files_bytes = files ? resources_parse_size(files, 1024, UINT64_C(1) << 50) : 0;
    uint64_t keep_ms = 0;
    uint32_t keep_runs = 0;
    if (size && size_bytes < DISK_BUDGET_DATABASE_MIN_BYTES)
        return print_usage("--store-size %.40s: expected a size from 256K to 64G, like 20M", size);
    if (files && !files_bytes)
        return print_usage("--files-size %.40s: expected a size, like 500M or 20G", files);
    RETURN_IF_ERROR(option_duration(line, "keep-for", &keep_ms));
    if (age && keep_ms < KEEP_MS_MIN)
        return print_usage(
            "--keep-for %.40s: must be at least 1h, because a failover needs the recent history", age);
    RETURN_IF_ERROR(option_count(line, "keep-runs", KEEP_RUNS_MAX, &keep_runs));
    add_number(args, "--store-bytes", size_bytes, args->store_bytes);
    add_number(args, "--files-bytes", files_bytes, args->files_bytes);
    add_number(args, "--keep-ms", keep_ms, args->keep_ms);
    add_number(args, "--keep-runs", keep_runs, args->keep_runs);
    return COMMAND_DONE;
}

static int read_addresses(const struct command_line *line, const char *option,
                          const char *hosts[LIMIT_ADDRESS_COUNT_MAX], size_t *ret_count)
{
    const char *text;
    for (size_t i = 0; (text = command_line_find_nth(line, option, i)); i++) {
        char where[32];
        snprintf(where, sizeof where, "--%s", option);
        if (i == LIMIT_ADDRESS_COUNT_MAX)
            return print_usage("%s accepts at most %d addresses", where, LIMIT_ADDRESS_COUNT_MAX);
        RETURN_IF_ERROR(option_check_host(where, text));
        hosts[i] = text;
        *ret_count = i + 1;
    }
    return COMMAND_DONE;
}

static int read_metered(const struct command_line *line, struct sensors_machine *machine)
{
    for (const char *name; (name = command_line_find_nth(line, "metered", machine->metered_count));) {
        if (machine->metered_count == SENSORS_METERED_COUNT_MAX)
            return print_usage("--metered accepts at most %d interfaces", SENSORS_METERED_COUNT_MAX);
        if (!conditions_is_link(name) || strcmp(name, "yes") == 0 || strcmp(name, "true") == 0)
            return print_usage("--metered %s: expected one interface name, like wlan0; to reduce traffic, "
                               "use --profile metered",
                               name);
        machine->metered[machine->metered_count++] = name;
    }
    return COMMAND_DONE;
}

static int read_conditions(const struct command_line *line, struct runner_options *options)
{
    for (const char *text; (text = command_line_find_nth(line, "when", options->when_count));) {
        enum conditions_kind kind = CONDITIONS_MAINS;
        while (kind <= CONDITIONS_COMMAND &&
               !text_starts_with(text, print_format("%s=", conditions_keys[kind - 1]).text))
            kind++;
        if (kind > CONDITIONS_COMMAND || FIND_BY(options->when, options->when_count, kind, &kind))
            return print_usage("--when %.80s: expected each condition once, like mains=yes or command=LINE; "
                               "`katydid help add` lists them",
                               text);
        const char *problem =
            conditions_parse(kind, strchr(text, '=') + 1, &options->when[options->when_count++]);
        if (problem)
            return print_usage("--when %.80s: %s", text, problem);
    }
    return COMMAND_DONE;
}

static int read_group(const struct command_line *line, struct runner_options *options)
{
    const char *name = command_line_find(line, "group");
    const struct group *group = name ? getgrnam(name) : NULL;
    if (!name)
        return COMMAND_DONE;
    if (!group)
        return print_usage("--group %.60s: no such group on this machine; create it with `groupadd %.60s`",
                           name, name);
    options->has_group = true;
    options->group = group->gr_gid;
    return COMMAND_DONE;
}

static int check_join(const struct command_line *line)
{
    const char *file = command_line_find(line, "join");
    if (!file && (command_line_has(line, "name") || command_line_has(line, "at")))
        return print_usage("--name and --at need --join");
    if (file && strcmp(file, "-") == 0)
        return print_usage("--join -: expected a file, because each attempt reads the token again");
    return enrolment_check_options(line);
}

static int read_options(const struct command_line *line, struct args *args, struct runner_options *options)
{
    struct resolver_config *addresses = &options->addresses;
    RETURN_IF_ERROR(check_join(line));
    RETURN_IF_ERROR(add_listen(line, args));
    RETURN_IF_ERROR(add_profile(line, args));
    RETURN_IF_ERROR(add_http(line, args));
    RETURN_IF_ERROR(add_storage(line, args));
    RETURN_IF_ERROR(add_capacity(line, args));
    RETURN_IF_ERROR(add_discipline(line, args));
    RETURN_IF_ERROR(read_addresses(line, "advertise", addresses->advertise, &addresses->advertise_count));
    RETURN_IF_ERROR(read_addresses(line, "seed", addresses->seeds, &addresses->seed_count));
    RETURN_IF_ERROR(read_metered(line, &options->machine));
    RETURN_IF_ERROR(read_conditions(line, options));
    RETURN_IF_ERROR(read_group(line, options));
    if (options->has_group || options->guest)
        add_option(args, "--guests", "yes");
    if (command_line_has(line, "no-beacon"))
        add_option(args, "--beacon", "no");
    options->arguments = args->items;
    options->argument_count = args->count;
    return COMMAND_DONE;
}

int agent_check_options(const struct command_line *line)
{
    return read_options(line, &(struct args){.gpu_count_max = UINT64_MAX}, &(struct runner_options){0});
}

static uid_t read_guest(const char *directory)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    AUTO_FREE char *path = print_new("%s/" AGENT_DIR_GUEST, directory);
    (void)file_load_own(path, NUMBER_SIZE, &text);
    buffer_add_u8(&text, 0);
    return (uid_t)strtoul((const char *)text.data, NULL, 10);
}

int commands_agent(const struct command_line *line)
{
    struct args args = {.gpu_count_max = gpu_count_visible()};
    AUTO_FREE char *directory = location_dir(line);
    struct runner_options options = {.directory = directory,
                                     .guest = read_guest(directory),
                                     .policy_file = command_line_find(line, "policy"),
                                     .build = KATYDID_VERSION,
                                     .store_version = schema_version()};
    RETURN_IF_ERROR(read_options(line, &args, &options));
    if (upgrade_step_answer_rehearsal())
        return COMMAND_DONE;
    enrolment_complete(line, directory);
    return runner_main(&options);
}
