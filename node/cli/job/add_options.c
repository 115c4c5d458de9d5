#include "node/cli/job/add_options.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/job/job_plain.h"
#include "node/cli/job/zone_file.h"
#include "node/cli/output/print.h"
#include "node/cli/output/typed_time.h"
#include "node/core/calendar/instant.h"
#include "node/core/calendar/trigger_error.h"
#include "node/io/clock.h"

// Options and their keys in a job file; beside those of job_plain.h.
struct named {
    const char *option;
    const char *key;
};

// One value each.
static const struct named PLAIN[] = {
    {"expires", "expires"},       {"zone", "zone"},           {"boot", "boot"},
    {"not-before", "not_before"}, {"not-after", "not_after"}, {"count", "count"},
    {"shell", "shell"},           {"stdin", "stdin"},         {"spread", "spread"},
};

// Lists and maps: repeated options, or several under one key.
static const struct named JOINED[] = {
    {"cron", "cron"},     {"daily", "daily"},       {"weekly", "weekly"}, {"when", "when"},
    {"at", "at"},         {"where", "where"},       {"env", "env"},       {"blackout", "blackout"},
    {"member", "member"}, {"catch-up", "catch_up"}, {"demand", "demand"}, {"not-node", "not_node"}};

// Options that are keys of one map, under the key of the first.
struct group {
    const char *key;       // of the job
    struct named parts[4]; // with their keys in the map
};
static const struct group GROUPS[] = {
    {"event",
     {{"event", "name"}, {"event-from", "from"}, {"quiet-for", "quiet_for"}, {"throttle", "throttle"}}},
    {"file",
     {{"file", "path"}, {"file-match", "match"}, {"quiet-for", "quiet_for"}, {"throttle", "throttle"}}},
    {"after", {{"after", "jobs"}, {"outcome", "outcome"}, {"wait", "wait"}, {"match", "match"}}},
    {"rolling",
     {{"rolling", "batch"},
      {"canary", "canary"},
      {"rolling-wait", "wait"},
      {"max-failures", "max_failures"}}},
    {"every", {{"every", "period"}, {"every-from", "from"}}},
    {"group", {{"group", "name"}, {"group-limit", "limit"}, {"group-per", "per"}}},
    {"retry",
     {{"retry", "times"}, {"retry-delay", "delay"}, {"retry-growth", "growth"}, {"retry-jitter", "jitter"}}},
};

struct time_of_option {
    const struct command_line *line;
    const char *option;
    struct arena *arena;
};

// What people say ("tomorrow 02:30", "in 1h") as the instant it means, the next one after now_ms. What is no
// time stays as it is: the schema says why.
static const char *settle(const struct time_of_option *of, const char *text, int64_t now_ms, int64_t *ret_ms)
{
    struct zone_file zone;
    struct typed_time time;
    struct trigger_error error;
    char why[ZONE_FILE_WHY_ROOM], note[TYPED_TIME_NOTE_ROOM], written[INSTANT_TEXT_SIZE];
    *ret_ms = 0;
    if (!zone_file_open_typed(command_line_find(of->line, "zone"), &zone, why))
        return text; // that is said when the zone itself is read
    struct typed_time_context context = {zone.zone, now_ms, TYPED_TIME_FUTURE};
    if (!typed_time_parse(text, &context, &time, &error))
        return text;
    typed_time_note(&time, zone.zone, note);
    if (note[0])
        print_notice("--%s %s: %s", of->option, text, note);
    *ret_ms = time.ms;
    instant_print(time.ms, written);
    return arena_text(of->arena, bytes_of_text(written));
}

static const char *settle_instant(const struct command_line *line, const char *option, const char *text,
                                  struct arena *arena)
{
    int64_t ms;
    return settle(&(struct time_of_option){line, option, arena}, text, clock_wall_ms(), &ms);
}

// "tomorrow 22:00 until 06:00", "in 5m for 1h": from an instant until another. "EXPR for DUR" stays as it is.
static const char *settle_blackout(const struct command_line *line, const char *text, struct arena *arena)
{
    const struct time_of_option of = {line, "blackout", arena};
    const char *until = strstr(text, " until "), *span = strstr(text, " for ");
    const char *word = until ? until : span, *from, *to = NULL;
    int64_t now_ms = clock_wall_ms(), from_ms, to_ms;
    uint64_t length_ms;
    struct trigger_error error;
    if (!word)
        return text;
    from = arena_text(arena, bytes_of(text, (size_t)(word - text)));
    from = settle(&of, from, now_ms, &from_ms);
    if (until)
        to = settle(&of, until + strlen(" until "), now_ms, &to_ms);
    if (until && from_ms && to_ms && to_ms <= from_ms) // 22:00 until 06:00
        to = settle(&of, until + strlen(" until "), from_ms, &to_ms);
    char written[INSTANT_TEXT_SIZE];
    if (!until && from_ms && typed_time_parse_duration(span + strlen(" for "), &length_ms, &error)) {
        instant_print(from_ms + (int64_t)length_ms, written);
        to = written;
    }
    if (!from_ms || !to)
        return text;
    char *both = print_new("%s until %s", from, to);
    text = arena_text(arena, bytes_of_text(both));
    free(both);
    return text;
}

// Every value of a repeatable option.
static struct job_file_node *list_of(const struct command_line *line, const char *option, struct arena *arena)
{
    struct job_file_node *list = job_file_list(arena);
    const char *text;
    for (size_t i = 0; (text = command_line_find_nth(line, option, i)); i++) {
        if (strcmp(option, "at") == 0)
            text = settle_instant(line, option, text, arena);
        if (strcmp(option, "blackout") == 0)
            text = settle_blackout(line, text, arena);
        job_file_append(arena, list, job_file_scalar(arena, text));
    }
    return list;
}

int add_options_pairs(const struct command_line *line, const char *option, struct arena *arena,
                      struct job_file_node *map)
{
    struct job_file_node *pairs = job_file_map(arena);
    const char *text;
    for (size_t i = 0; (text = command_line_find_nth(line, option, i)); i++) {
        const char *equals = strchr(text, '=');
        if (!equals || equals == text)
            return print_usage("--%s %s: write --%s NAME=VALUE", option, text, option);
        const char *key = arena_text(arena, bytes_of(text, (size_t)(equals - text)));
        job_file_set(arena, pairs, key, job_file_scalar(arena, equals + 1));
    }
    if (pairs->count)
        job_file_set(arena, map, option, pairs);
    return COMMAND_DONE;
}

// Is its first option given, or does the job that is changed have it?
static bool has_lead(const struct command_line *line, const struct job_file_node *before, const char *option)
{
    return command_line_has(line, option) || job_file_find(before, option);
}

static void add_group(const struct command_line *line, const struct group *group, struct arena *arena,
                      struct job_file_node *map)
{
    struct job_file_node *keys = job_file_map(arena);
    for (size_t i = 0; i < COUNT_OF(group->parts) && group->parts[i].option; i++) {
        struct job_file_node *list = list_of(line, group->parts[i].option, arena);
        if (list->count)
            job_file_set(arena, keys, group->parts[i].key, list->count == 1 ? list->items[0] : list);
    }
    if (keys->count)
        job_file_set(arena, map, group->key, keys);
}

// An option that only makes sense beside another one.
static int check_groups(const struct command_line *line, const struct job_file_node *before)
{
    for (size_t i = 0; i < COUNT_OF(GROUPS); i++) {
        for (size_t k = 1; k < COUNT_OF(GROUPS[i].parts) && GROUPS[i].parts[k].option; k++) {
            const char *option = GROUPS[i].parts[k].option, *lead = GROUPS[i].parts[0].option;
            bool is_shared = strcmp(option, "quiet-for") == 0 || strcmp(option, "throttle") == 0;
            if (is_shared && (has_lead(line, before, "event") || has_lead(line, before, "file")))
                continue;
            if (command_line_has(line, option) && !has_lead(line, before, lead))
                return print_usage("--%s goes with --%s%s, which is missing", option, lead,
                                   is_shared ? " or --file" : "");
        }
    }
    return COMMAND_DONE;
}

// --catch-up last:12h, and --catch-up-spread 10m beside it.
static void add_catch_up(const struct command_line *line, struct arena *arena, struct job_file_node *map)
{
    const char *text = command_line_find(line, "catch-up"),
               *spread = command_line_find(line, "catch-up-spread");
    if (text && !spread)
        job_file_set(arena, map, "catch_up", job_file_scalar(arena, text));
    if (!spread)
        return;
    struct job_file_node *keys = job_file_map(arena);
    size_t word = text ? strcspn(text, ":") : 0;
    if (text)
        job_file_set(arena, keys, "run", job_file_scalar(arena, arena_text(arena, bytes_of(text, word))));
    if (text && text[word])
        job_file_set(arena, keys, "within", job_file_scalar(arena, text + word + 1));
    job_file_set(arena, keys, "spread", job_file_scalar(arena, spread));
    job_file_set(arena, map, "catch_up", keys);
}

static int add_shards(const struct command_line *line, struct arena *arena, struct job_file_node *map)
{
    const char *count = command_line_find(line, "shards");
    if (!count)
        return COMMAND_DONE;
    if (command_line_has(line, "spread") || command_line_has(line, "rolling"))
        return print_usage("--shards and --%s together; choose one",
                           command_line_has(line, "spread") ? "spread" : "rolling");
    const char *text = arena_text(arena, bytes_of_text(print_format("shards %s", count).text));
    job_file_set(arena, map, "spread", job_file_scalar(arena, text));
    return COMMAND_DONE;
}

static int add_command(const struct command_line *line, bool is_needed, struct arena *arena,
                       struct job_file_node *map)
{
    bool has_shell = command_line_has(line, "shell");
    if (has_shell && line->has_rest)
        return print_usage("--shell and a command behind `--` together; choose one");
    if (!has_shell && !line->rest_count && (is_needed || line->has_rest))
        return print_usage("no command: write it behind `--`, or a line for the shell with --shell \"...\"");
    if (!line->rest_count)
        return COMMAND_DONE;
    struct job_file_node *run = job_file_list(arena);
    for (size_t i = 0; i < line->rest_count; i++)
        job_file_append(arena, run, job_file_scalar(arena, line->rest[i]));
    job_file_set(arena, map, "run", run);
    return COMMAND_DONE;
}

int add_options_read(const struct command_line *line, const struct job_file_node *before, struct arena *arena,
                     struct job_file_node *map)
{
    static const char *const LISTS[] = {"cron", "daily", "weekly", "at", "blackout", "member", "not-node"};
    arena->ceiling = SIZE_MAX; // the size of argv bounds it
    for (size_t i = 0; i < COUNT_OF(PLAIN); i++) {
        bool is_flag = strcmp(PLAIN[i].option, "boot") == 0;
        const char *text =
            is_flag && command_line_has(line, "boot") ? "true" : command_line_find(line, PLAIN[i].option);
        bool is_time = strncmp(PLAIN[i].option, "not-", strlen("not-")) == 0;
        if (text && is_time)
            text = settle_instant(line, PLAIN[i].option, text, arena);
        if (text)
            job_file_set(arena, map, PLAIN[i].key, job_file_scalar(arena, text));
    }
    for (size_t i = 0; i < job_plain_count(); i++) {
        const char *text = command_line_find(line, job_plain_get(i)->option);
        if (text)
            job_file_set(arena, map, job_plain_get(i)->key, job_file_scalar(arena, text));
    }
    for (size_t i = 0; i < COUNT_OF(LISTS); i++)
        if (command_line_has(line, LISTS[i]))
            job_file_set(arena, map, add_options_key_of(LISTS[i]).key, list_of(line, LISTS[i], arena));
    for (size_t i = 0; i < COUNT_OF(GROUPS); i++)
        if (has_lead(line, before, GROUPS[i].key))
            add_group(line, &GROUPS[i], arena, map);
    add_catch_up(line, arena, map);
    int status = check_groups(line, before);
    if (status == COMMAND_DONE)
        status = add_shards(line, arena, map);
    if (status == COMMAND_DONE)
        status = add_options_pairs(line, "where", arena, map);
    if (status == COMMAND_DONE)
        status = add_options_pairs(line, "when", arena, map);
    if (status == COMMAND_DONE)
        status = add_options_pairs(line, "env", arena, map);
    if (status == COMMAND_DONE)
        status = add_options_pairs(line, "demand", arena, map);
    return status == COMMAND_DONE ? add_command(line, !before, arena, map) : status;
}

static const char *find_key(const struct named *names, size_t count, const char *option)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(names[i].option, option) == 0)
            return names[i].key;
    return NULL;
}

struct add_options_key add_options_key_of(const char *option)
{
    static const struct named OTHERS[] = {{"shards", "spread"}};
    for (size_t i = 0; i < COUNT_OF(GROUPS); i++)
        for (size_t k = 0; k < COUNT_OF(GROUPS[i].parts) && GROUPS[i].parts[k].option; k++)
            if (strcmp(GROUPS[i].parts[k].option, option) == 0)
                return (struct add_options_key){GROUPS[i].key, k ? GROUPS[i].parts[k].key : NULL};
    for (size_t i = 0; i < job_plain_count(); i++)
        if (strcmp(job_plain_get(i)->option, option) == 0)
            return (struct add_options_key){job_plain_get(i)->key, NULL};
    if (strcmp(option, "catch-up-spread") == 0)
        return (struct add_options_key){"catch_up", "spread"};
    const char *key = find_key(PLAIN, COUNT_OF(PLAIN), option);
    key = key ? key : find_key(JOINED, COUNT_OF(JOINED), option);
    return (struct add_options_key){key ? key : find_key(OTHERS, COUNT_OF(OTHERS), option), NULL};
}

// The option for a key of a job file; NULL: none.
static const char *option_of(const char *key, size_t size)
{
    for (size_t i = 0; i < COUNT_OF(PLAIN); i++)
        if (strlen(PLAIN[i].key) == size && strncmp(PLAIN[i].key, key, size) == 0)
            return PLAIN[i].option;
    for (size_t i = 0; i < job_plain_count(); i++)
        if (strlen(job_plain_get(i)->key) == size && strncmp(job_plain_get(i)->key, key, size) == 0)
            return job_plain_get(i)->option;
    for (size_t i = 0; i < COUNT_OF(GROUPS); i++)
        if (strlen(GROUPS[i].key) == size && strncmp(GROUPS[i].key, key, size) == 0)
            return GROUPS[i].parts[0].option;
    for (size_t i = 0; i < COUNT_OF(JOINED); i++)
        if (strlen(JOINED[i].key) == size && strncmp(JOINED[i].key, key, size) == 0)
            return JOINED[i].option;
    return NULL;
}

// What stands between backticks at the beginning is mostly what the person typed, so it stays.
void add_options_name(const char *text, char ret_text[ADD_OPTIONS_TEXT_ROOM])
{
    size_t used = 0;
    for (const char *at = text; *at && used + 1 < ADD_OPTIONS_TEXT_ROOM;) {
        size_t size = strspn(at + 1, "abcdefghijklmnopqrstuvwxyz_");
        bool has_value = at[1 + size] == ':' && at[2 + size] == ' ';
        const char *option = NULL;
        if (*at == '`' && (has_value || (at[1 + size] == '`' && at > text)))
            option = option_of(at + 1, size);
        if (!option) {
            ret_text[used++] = *at++;
            continue;
        }
        int added =
            snprintf(ret_text + used, ADD_OPTIONS_TEXT_ROOM - used, "`--%s%s", option, has_value ? " " : "");
        used = MIN_OF(used + (size_t)added, (size_t)ADD_OPTIONS_TEXT_ROOM - 1);
        at += 1 + size + (has_value ? 2 : 0);
    }
    ret_text[used] = '\0';
}

int add_options_refuse(const struct job_file_error *error)
{
    const char *option = error->key ? option_of(error->key, strlen(error->key)) : NULL;
    char text[ADD_OPTIONS_TEXT_ROOM];
    add_options_name(error->text, text);
    if (option)
        return print_usage("--%s: %s", option, text);
    return print_usage("%s", text);
}
