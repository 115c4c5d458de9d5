#include "node/cli/import/systemd/unit_condition.h"

#include <string.h>

#include "node/cli/import/systemd/unit_value.h"
#include "node/cli/output/arena_text.h"
#include "proto/base/text.h"

// Quotes a glob pattern for the shell, leaving only its wildcard characters unquoted.
static const char *quote_pattern(struct arena *arena, const char *pattern)
{
    const char *quoted = "";
    while (*pattern) {
        int plain = (int)strcspn(pattern, "*?[]!"), wild = (int)strspn(pattern + plain, "*?[]!");
        const char *part =
            plain ? arena_text_quote(arena, arena_text_format(arena, "%.*s", plain, pattern)) : "";
        quoted = arena_text_format(arena, "%s%s%.*s", quoted, part, wild, pattern + plain);
        pattern += plain + wild;
    }
    return quoted;
}

static const char *test_of(struct arena *arena, const char *what, const char *value)
{
    static const char *const FLAGS[][2] = {
        {"PathExists", "-e"}, {"PathIsDirectory", "-d"}, {"PathIsSymbolicLink", "-h"}};
    const char *path = arena_text_quote(arena, value);
    for (size_t i = 0; i < COUNT_OF(FLAGS); i++)
        if (strcmp(what, FLAGS[i][0]) == 0)
            return arena_text_format(arena, "test %s %s", FLAGS[i][1], path);
    if (arena_text_is_among(what, "FileNotEmpty FileIsExecutable"))
        return arena_text_format(arena, "test -f %s -a -%c %s", path,
                                 arena_text_ends_with(what, "Empty") ? 's' : 'x', path);
    if (strcmp(what, "DirectoryNotEmpty") == 0)
        return arena_text_format(arena, "test -n \"$(ls %s/ 2>/dev/null)\"",
                                 path); // no `ls -a`, because hidden files do not count for this condition
    if (strcmp(what, "PathExistsGlob") == 0)
        return arena_text_format(arena, "(set +f; ls -d %s) >/dev/null 2>&1", quote_pattern(arena, value));
    return arena_text_format(
        arena, "systemd-analyze condition %s >/dev/null 2>&1",
        arena_text_quote(arena, arena_text_format(arena, "Condition%s=%s", what, value)));
}

static const char *join(struct arena *arena, const char *left, const char *joint, const char *right)
{
    return left && right ? arena_text_format(arena, "%s %s %s", left, joint, right) : left ? left : right;
}

const char *unit_condition_line(struct unit_file *unit, const char *kind)
{
    struct arena *arena = unit->manager->arena;
    const char *all = NULL, *any = NULL;
    for (struct unit_file_setting *setting = unit->settings; setting; setting = setting->next) {
        const char *value = unit_file_expand(unit, setting->value);
        if (!text_starts_with(setting->key, kind) || setting->is_used || !value)
            continue;
        bool is_any = *value == '|', is_negated = value[is_any] == '!';
        const char *test = test_of(arena, setting->key + strlen(kind), value + is_any + is_negated);
        test = arena_text_format(arena, "%s%s", is_negated ? "! " : "", test);
        if (is_any)
            any = join(arena, any, "||", test);
        else
            all = join(arena, all, "&&", test);
        setting->is_used = true;
    }
    return join(arena, all, "&&", any && all ? arena_text_format(arena, "{ %s; }", any) : any);
}

void unit_condition_add(struct import_result_job *job, struct unit_file *unit)
{
    struct arena *arena = unit->manager->arena;
    for (struct unit_file_setting *setting = unit->settings; setting; setting = setting->next) {
        if (strcmp(setting->key, "ConditionACPower") == 0 && unit_value_is_on(setting->value)) {
            setting->is_used = true;
            import_result_set_condition(job, CONDITIONS_MAINS, NULL);
        }
    }
    const char *before = conditions_command(&job->definition.when),
               *line = unit_condition_line(unit, "Condition");
    if (line && before && strcmp(before, line) != 0)
        line = arena_text_format(arena, "{ %s; } && { %s; }", before, line);
    if (line)
        import_result_set_condition(job, CONDITIONS_COMMAND, line);
}
