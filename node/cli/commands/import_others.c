#include "node/cli/commands/import_others.h"

#include <stdio.h>
#include <string.h>

#include "node/cli/agent/place.h"
#include "node/cli/job/anacrontab.h"
#include "node/cli/job/cronjob.h"
#include "node/cli/job/job_defaults.h"
#include "node/cli/job/unit_import.h"
#include "node/cli/job/wording.h"
#include "node/cli/output/print.h"

static int said(const char *why)
{
    return why ? print_failure("%s", why) : COMMAND_DONE;
}

static int take_systemd(const struct command_line *line, struct carried *carried)
{
    const struct unit_import import = {.user = command_line_find(line, "user"),
                                       .is_direct = command_line_has(line, "direct")};
    return said(unit_import_timers(carried, &import, command_line_argument(line, 1)));
}

static int take_anacron(const struct command_line *line, struct carried *carried)
{
    const char *path = command_line_argument(line, 1), *user = command_line_find(line, "user");
    if (!user)
        user = path && strcmp(path, ANACRONTAB_PATH) != 0 ? place_user() : "root";
    if (!user)
        return print_usage("as root, say whose anacrontab this is: --user NAME");
    return said(anacrontab_import(carried, path ? path : ANACRONTAB_PATH, user));
}

static int take_kubernetes(const struct command_line *line, struct carried *carried)
{
    const char *path = command_line_argument(line, 1),
               *user = command_line_has(line, "user") ? command_line_find(line, "user") : place_user();
    if (!path)
        return print_usage("which CronJobs? write a FILE, or `kubectl get cronjobs -A -o yaml | katydid "
                           "import kubernetes -`");
    if (!user)
        return print_usage(
            "commands from containers would run as root on this machine; say with whose rights: --user NAME");
    return said(cronjob_import(carried, path, user));
}

static const struct {
    const char *name, *things;
    int (*take)(const struct command_line *line, struct carried *carried);
} KINDS[] = {{"systemd", "enabled timer", take_systemd},
             {"anacron", "line with a command", take_anacron},
             {"kubernetes", "CronJob", take_kubernetes}};

static int check_options(const struct command_line *line, const char *kind)
{
    static const char *const OF_CRONTABS[] = {"system", "user-field", "dialect", "disable-old", "enable-old"};
    for (size_t i = 0; i < COUNT_OF(OF_CRONTABS); i++)
        if (command_line_has(line, OF_CRONTABS[i]))
            return print_usage(
                "--%s goes with `import crontab`; leave it out, and the import says what to do",
                OF_CRONTABS[i]);
    if (command_line_has(line, "direct") && strcmp(kind, "systemd") != 0)
        return print_usage("--direct goes with `import systemd`");
    return COMMAND_DONE;
}

static int print_result(const struct command_line *line, struct carried *carried)
{
    struct buffer file = {0};
    size_t lost_count = carried->left_count + carried->lost_count;
    if (command_line_has(line, "diff")) {
        print_lines(buffer_view(&carried->map));
    } else {
        job_defaults_print_file(buffer_view(&carried->yaml), &file);
        fwrite(file.data, 1, file.size, stdout);
        buffer_deinit(&file);
    }
    fflush(stdout);
    print_notice("%zu job%s, %zu not carried over%s", carried->job_count, carried->job_count == 1 ? "" : "s",
                 lost_count, lost_count ? "; --diff shows each with its reason" : "");
    for (const char *advice = wording_of(&carried->arena, &carried->advice); *advice;)
        print_notice("%s", wording_take_line(&carried->arena, &advice));
    return lost_count ? COMMAND_PARTIAL : COMMAND_DONE;
}

int import_others(const struct command_line *line, struct carried_machine machine)
{
    struct carried carried;
    const char *kind = command_line_argument(line, 0);
    size_t index = 0;
    while (index < COUNT_OF(KINDS) && strcmp(KINDS[index].name, kind) != 0)
        index++;
    if (index == COUNT_OF(KINDS))
        return print_usage("import %s: what can be imported is crontab, systemd, anacron or kubernetes",
                           kind);
    carried_init(&carried, machine);
    int status = check_options(line, kind);
    if (status == COMMAND_DONE)
        status = KINDS[index].take(line, &carried);
    if (status == COMMAND_DONE && !carried.job_count && !carried.left_count)
        status = print_status(COMMAND_NOT_FOUND, "nothing to import: there is no %s", KINDS[index].things);
    if (status == COMMAND_DONE)
        status = print_result(line, &carried);
    carried_deinit(&carried);
    return status;
}
