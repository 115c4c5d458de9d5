#include "node/io/daemon_options.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/os/process_log.h"
#include "node/os/socket_address.h"

struct list {
    const char *option;
    struct address *addresses;
    size_t *count;
    uint16_t default_port;
};

static bool add(const struct list *list, const char *text, struct daemon_options *options)
{
    if (*list->count == LIMIT_ADDRESS_COUNT_MAX) {
        snprintf(options->why, sizeof options->why, "%s is given more than %d times", list->option,
                 LIMIT_ADDRESS_COUNT_MAX);
        return false;
    }
    if (!address_parse(text, list->default_port, &list->addresses[*list->count])) {
        snprintf(options->why, sizeof options->why,
                 "%s %.100s: expected a numeric address such as 192.0.2.1:5289 or [::1]:5289", list->option,
                 text);
        return false;
    }
    ++*list->count;
    return true;
}

// Parses an option that is not a list of addresses. Returns false if it is unknown or invalid, which should
// not happen because `katydid agent` has already validated the user's input.
static bool read_other(const char *option, const char *text, struct daemon_options *options)
{
    if (strcmp(option, "--beacon") == 0)
        options->has_no_beacon = strcmp(text, "no") == 0;
    else if (strcmp(option, "--profile") == 0)
        return profile_parse(text, &options->profile);
    else if (strcmp(option, "--guests") == 0)
        options->has_guests = strcmp(text, "yes") == 0;
    else if (strcmp(option, "--store-bytes") == 0)
        options->store_size_bytes = strtoull(text, NULL, 10);
    else if (strcmp(option, "--files-bytes") == 0)
        options->files_bytes = strtoull(text, NULL, 10);
    else if (strcmp(option, "--keep-ms") == 0)
        options->retention.keep_ms = strtoull(text, NULL, 10);
    else if (strcmp(option, "--keep-runs") == 0)
        options->retention.keep_runs = (uint32_t)strtoul(text, NULL, 10);
    else if (strcmp(option, "--http") == 0)
        return auth_parse_address(text, &options->http);
    else if (strcmp(option, "--http-name") == 0 && options->auth.name_count < AUTH_NAME_COUNT_MAX)
        options->auth.names[options->auth.name_count++] = text;
    else if (strcmp(option, "--queue") == 0)
        options->discipline = text;
    else if (strcmp(option, "--resource") == 0 && options->resource_count < RESOURCES_COUNT_MAX)
        return !resources_parse_pair(text, &options->resources[options->resource_count++]);
    else
        return false;
    return true;
}

bool daemon_options_parse(const char *const *words, size_t count, struct daemon_options *options)
{
    *options = (struct daemon_options){0};
    const struct list lists[] = {
        {"--listen", options->listen.listen, &options->listen.listen_count, SOCKET_PORT_DEFAULT},
        {"--advertise", options->listen.advertise, &options->listen.advertise_count, 0},
        {"--seed", options->seeds, &options->seed_count, SOCKET_PORT_DEFAULT},
    };
    for (size_t i = 0; i < count; i += 2) {
        const struct list *list = NULL;
        for (size_t k = 0; k < COUNT_OF(lists); k++)
            if (strcmp(words[i], lists[k].option) == 0)
                list = &lists[k];
        if (i + 1 < count && read_other(words[i], words[i + 1], options))
            continue;
        if (!list || i + 1 == count) {
            snprintf(options->why, sizeof options->why, "unknown option %.100s for the network process",
                     words[i]);
            return false;
        }
        if (!add(list, words[i + 1], options))
            return false;
    }
    return true;
}

void daemon_options_replace_addresses(struct daemon_options *options, struct bytes words)
{
    const char *list[4 * LIMIT_ADDRESS_COUNT_MAX] = {0};
    size_t count = 0;
    for (size_t begin = 0, end = 0; end < words.size && count < COUNT_OF(list); end++)
        if (!words.data[end]) {
            list[count++] = (const char *)words.data + begin;
            begin = end + 1;
        }
    struct daemon_options parsed;
    if (!daemon_options_parse(list, count, &parsed)) {
        process_log(EFFECT_WARNING, "keeping the previous addresses of --advertise and --seed: %s",
                    parsed.why);
        return;
    }
    memcpy(options->listen.advertise, parsed.listen.advertise, sizeof parsed.listen.advertise);
    options->listen.advertise_count = parsed.listen.advertise_count;
    memcpy(options->seeds, parsed.seeds, sizeof parsed.seeds);
    options->seed_count = parsed.seed_count;
}
