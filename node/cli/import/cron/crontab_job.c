#include "node/cli/import/cron/crontab_job.h"

#include <glob.h>
#include <shadow.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/calendar/cron.h"
#include "node/cli/jobfile/job_value.h"
#include "node/cli/jobfile/job_yaml_export.h"
#include "node/cli/jobfile/zone_file.h"
#include "node/cli/output/arena_text.h"
#include "node/os/clock.h"

enum {
    DELAY_MINUTES_MAX = 24 * 60,
    DAY_S = 24 * 3600,
};

// ---- the environment ----

static const struct crontab_setting *set(struct arena *arena, const struct crontab_setting *before,
                                         const char *name, const char *value)
{
    struct crontab_setting *setting = arena_alloc(arena, 1, sizeof *setting);
    *setting = (struct crontab_setting){name, value, before};
    return setting;
}

// Adds the variables of a pam_env(8) file to `settings`. Skips HOME and SHELL, which the cron daemon
// overrides.
static const struct crontab_setting *read_variables(const char *path, struct arena *arena,
                                                    const struct crontab_setting *settings)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    for (char *rest = arena_text_load(path, &text), *line; (line = strsep(&rest, "\n"));) {
        line += strspn(line, " \t");
        line += name_glob("export *", line) ? strlen("export ") : 0;
        line[strcspn(line, "#")] = '\0';
        char *value = line, *name = strsep(&value, "=");
        if (!value || !job_value_is_variable(name) || !name_is_text(bytes_of_text(value), SIZE_MAX) ||
            strcmp(name, "HOME") == 0 || strcmp(name, "SHELL") == 0)
            continue;
        size_t size = strlen(value), quotes = size >= 2 && strchr("\"'", *value) && value[size - 1] == *value;
        settings = set(arena, settings, arena_text(arena, bytes_of_text(name)),
                       arena_text(arena, bytes_of(value + quotes, size - 2 * quotes)));
    }
    return settings;
}

static bool has_pam(const struct crontab_dialect *dialect)
{
    return dialect->kind == CRONTAB_DIALECT_DEBIAN ||
           (dialect->kind == CRONTAB_DIALECT_CRONIE && access("/etc/pam.d/crond", F_OK) == 0);
}

// Returns true if the user's account has expired. Only root can read this. Source: pam_unix(8), shadow(5).
static bool has_expired(const char *user)
{
    const struct spwd *entry = getspnam(user);
    return entry && entry->sp_expire >= 0 && entry->sp_expire <= clock_wall_ms() / 1000 / DAY_S;
}

// Returns true if cron is started with -P, as on Ubuntu. Commands then inherit the session's PATH.
static bool inherits_path(void)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    return strstr(arena_text_load("/lib/systemd/system/cron.service", &text), "/cron -f -P") != NULL;
}

const struct crontab_setting *crontab_job_read_session(const struct crontab_dialect *dialect, bool is_local,
                                                       struct arena *arena)
{
    bool is_debian = dialect->kind == CRONTAB_DIALECT_DEBIAN;
    arena->ceiling = SIZE_MAX;
    // Debian's cron leaves LANG unset, which is equivalent to LANG=C.
    const struct crontab_setting *settings = is_debian ? set(arena, NULL, "LANG", "C") : NULL;
    if (is_local && has_pam(dialect))
        settings = read_variables("/etc/environment", arena, settings);
    if (is_local && is_debian)
        settings = read_variables("/etc/default/locale", arena, settings);
    return !dialect->path || (is_local && is_debian && inherits_path())
               ? settings
               : set(arena, settings, "PATH", dialect->path);
}

static bool has_settings(const char *path)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    for (char *rest = arena_text_load(path, &text), *line; (line = strsep(&rest, "\n"));)
        if (strcspn(line, "#") > strspn(line, " \t"))
            return true;
    return false;
}

bool crontab_job_loses_limits(const struct crontab_dialect *dialect)
{
    glob_t found;
    if (!has_pam(dialect))
        return false;
    bool result = has_settings("/etc/security/limits.conf");
    if (glob("/etc/security/limits.d/*.conf", 0, NULL, &found) != 0)
        return result;
    for (size_t i = 0; i < found.gl_pathc; i++)
        result |= has_settings(found.gl_pathv[i]);
    globfree(&found);
    return result;
}

// Returns true if the cron daemon overrides the variable with the name of the job's user.
static bool is_user_variable(const struct crontab_dialect *dialect, const char *name)
{
    bool sets_user = dialect->kind == CRONTAB_DIALECT_CRONIE || dialect->kind == CRONTAB_DIALECT_BSD;
    return (strcmp(name, "LOGNAME") == 0 && dialect->path) || (strcmp(name, "USER") == 0 && sets_user);
}

const char *crontab_job_check_setting(const struct crontab_dialect *dialect,
                                      const struct crontab_setting *setting)
{
    if (is_user_variable(dialect, setting->name))
        return "both cron and katydid set this variable to the job's user";
    if (!job_value_is_variable(setting->name))
        return "a variable name may contain letters, digits, `_` and `.`, and cannot start with a digit";
    return name_glob("KATYDID_*", setting->name) ? "this variable name is reserved for katydid" : NULL;
}

struct variables {
    struct definition_pair *pairs;
    size_t count;
};

// Adds the settings that are not yet in `variables`. Returns false if there are too many.
static bool add_variables(struct variables *variables, const struct crontab_dialect *dialect,
                          const struct crontab_setting *setting)
{
    for (; setting; setting = setting->previous) {
        size_t at = 0;
        while (at < variables->count && strcmp(variables->pairs[at].key, setting->name) != 0)
            at++;
        bool is_for_daemon = dialect->kind == CRONTAB_DIALECT_BUSYBOX && strcmp(setting->name, "MAILTO") == 0;
        if (at < variables->count || is_for_daemon || crontab_job_check_setting(dialect, setting))
            continue;
        if (variables->count == LIMIT_ENVIRONMENT_COUNT_MAX)
            return false;
        variables->pairs[variables->count++] = (struct definition_pair){setting->name, setting->value};
    }
    return true;
}

static int compare_keys(const void *a, const void *b)
{
    return strcmp(((const struct definition_pair *)a)->key, ((const struct definition_pair *)b)->key);
}

static bool set_environment(const struct crontab_job_source *source, const struct crontab_item *item,
                            struct arena *arena, struct definition *definition)
{
    const struct crontab_dialect *dialect = source->dialect;
    struct variables variables = {arena_alloc(arena, LIMIT_ENVIRONMENT_COUNT_MAX, sizeof *variables.pairs),
                                  0};
    if (!add_variables(&variables, dialect, item->settings) ||
        !add_variables(&variables, dialect, source->session))
        return false;
    qsort(variables.pairs, variables.count, sizeof *variables.pairs, compare_keys);
    definition->environment = variables.pairs;
    definition->environment_count = variables.count;
    return true;
}

// ---- schedule and command ----

// Returns true if the cron daemon runs this expression whenever the wall clock matches, so that a daylight
// saving time change skips or repeats a run, while katydid by default would run it exactly once.
static bool follows_clock(const struct crontab_dialect *dialect, const char *expression)
{
    struct cron cron;
    struct trigger_error error;
    bool result = dialect->kind == CRONTAB_DIALECT_BUSYBOX || (dialect->path && *expression == '*');
    return result && cron_parse(expression, "", &cron, &error) && !cron.is_real_time;
}

// Returns true if two start times of the job coincide when daylight saving time begins. In that case a year
// has fewer due times in the job's time zone than in UTC, so the function compares the two counts.
bool crontab_job_merges_starts(const struct crontab_dialect *dialect, const struct definition *definition,
                               int64_t now_ms)
{
    const char *expression = definition->triggers[0].expression;
    const struct trigger_rules rules = {0};
    struct cron cron;
    struct trigger_error error;
    struct zone_file zone;
    char why[ZONE_FILE_WHY_SIZE];
    if (!dialect->path || !expression || definition->gap || !cron_parse(expression, "", &cron, &error) ||
        cron.is_real_time || !zone_file_open(definition->zone, &zone, why))
        return false;
    // Count from noon to noon, because daylight saving time never changes at noon
    int64_t from_s = now_ms / 1000 / DAY_S * DAY_S + DAY_S / 2, until_s = from_s + 366 * DAY_S;
    return cron_count(&cron, zone.zone, rules, 1000 * zone_local_at(zone.zone, from_s).first_s,
                      1000 * zone_local_at(zone.zone, until_s).first_s) <
           cron_count(&cron, zone_utc(), rules, 1000 * from_s, 1000 * until_s);
}

static uint64_t delay_ms_of(const struct crontab_dialect *dialect, const struct crontab_item *item)
{
    const char *text = crontab_setting(item, "RANDOM_DELAY");
    long minutes = text && dialect->kind == CRONTAB_DIALECT_CRONIE ? strtol(text, NULL, 10) : 0;
    return minutes > 0 && minutes <= DELAY_MINUTES_MAX
               ? MIN_OF((uint64_t)minutes * 60000, (uint64_t)LIMIT_JITTER_MS_MAX)
               : 0;
}

static void set_trigger(const struct crontab_job_source *source, const struct crontab_item *item,
                        struct arena *arena, struct definition *definition)
{
    struct definition_trigger *trigger = arena_alloc(arena, 1, sizeof *trigger);
    definition->triggers = trigger;
    definition->trigger_count = 1;
    if (item->pause_ms) {
        *trigger = (struct definition_trigger){
            .kind = DEFINITION_EVERY, .period_ms = item->pause_ms, .from_end = true};
    } else if (strcmp(item->expression, "@reboot") == 0) {
        trigger->kind = DEFINITION_BOOT;
        definition->spread = source->machine->node ? DEFINITION_SPREAD_ONE : DEFINITION_SPREAD_ALL;
    } else {
        *trigger = (struct definition_trigger){.kind = DEFINITION_CRON, .expression = item->expression};
        definition->jitter_ms = delay_ms_of(source->dialect, item);
    }
    if (trigger->expression && strcmp(definition->zone, "UTC") != 0 &&
        follows_clock(source->dialect, trigger->expression)) {
        definition->gap = DEFINITION_GAP_SKIP;
        definition->overlap = DEFINITION_OVERLAP_TWICE;
    }
}

const char *crontab_job_make(const struct crontab_job_source *source, const struct crontab_item *item,
                             struct import_result_job *job)
{
    const char *zone_name = source->dialect->has_zone ? crontab_setting(item, "CRON_TZ") : NULL;
    const char *home = source->dialect->path ? crontab_setting(item, "HOME") : NULL;
    const char *shell = crontab_setting(item, "SHELL");
    const char *problem = import_result_set_user(job, item->user ? item->user : source->user);
    struct definition *definition = &job->definition;
    struct zone_file zone;
    char why[ZONE_FILE_WHY_SIZE];
    if (problem)
        return problem;
    if (source->machine->is_local && has_pam(source->dialect) && has_expired(definition->user))
        return arena_text_format(job->arena, "the account of %s has expired, so cron does not run its jobs",
                                 definition->user);
    if (zone_name && *zone_name && !zone_file_open(zone_name, &zone, why))
        return arena_text_format(job->arena, "CRON_TZ=%.60s: %s", zone_name, why);
    for (const struct crontab_setting *setting = item->settings; setting; setting = setting->previous)
        if (crontab_job_check_setting(source->dialect, setting) &&
            !is_user_variable(source->dialect, setting->name))
            return import_result_explain_variable(job, setting->name);
    definition->name[0] = 'x'; // placeholder, because the size check below needs a valid job name
    definition->zone = zone_name && *zone_name ? zone_name : definition->zone;
    definition->directory = home && *home == '/' ? home : NULL;
    definition->catch_up = DEFINITION_CATCH_UP_NONE;
    definition->busy =
        source->dialect->overlaps && !item->is_single ? DEFINITION_BUSY_ALLOW : DEFINITION_BUSY_SKIP;
    definition->background = DEFINITION_BACKGROUND_KEEP;
    set_trigger(source, item, job->arena, definition);
    definition->standard_input = item->input;
    import_result_set_shell(job, shell ? shell : "/bin/sh", item->command);
    if (!set_environment(source, item, job->arena, definition))
        return "too many environment variables for one job";
    return job_yaml_can_print(definition) ? NULL : "not a valid job: it is too long, or its shell is missing";
}
