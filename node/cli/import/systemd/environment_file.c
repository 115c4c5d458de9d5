#include "node/cli/import/systemd/environment_file.h"

#include <ctype.h>
#include <string.h>

#include "node/cli/output/arena_text.h"

// Defines `read_variables FILE`. The awk program prints a single-quoted `export` for each assignment. Its
// `state` is "" before the equals sign, "start" before a value or after a closing quote, "plain" in unquoted
// text, or the quote that is open. `blanks` holds the blanks that are dropped if the line ends.
static const char READER[] =
    "read_variables() { # parses a file by the rules of EnvironmentFile=\n"
    "  katydid_exports=$(command -p awk -v q=\\' '{ text = text $0 \"\\n\" } END {\n"
    "    for (i = 1; i <= length(text) + 1; i++) {\n"
    "      c = substr(text, i, 1); quoted = state == q || state == \"\\\"\"\n"
    "      if (c == \"\" || (!quoted && c ~ /[\\r\\n]/)) {\n"
    "        gsub(/^[ \\t]+|[ \\t]+$/, \"\", name)\n"
    "        if (state && name ~ /^[A-Za-z_][A-Za-z0-9_]*$/) print \"export \" name \"=\" q value q\n"
    "        state = name = value = blanks = \"\"; continue\n"
    "      }\n"
    "      if (!state) { if (c == \"=\" && name ~ /^[ \\t]*[^#; \\t]/) state = \"start\"; else name = name "
    "c; continue }\n"
    "      if (c == state) { state = \"start\"; continue }\n"
    "      if (state == \"start\" && (c == q || c == \"\\\"\")) { state = c; continue }\n"
    "      if (!quoted && c ~ /[ \\t]/) { if (state == \"plain\") blanks = blanks c; continue }\n"
    "      if (c == \"\\\\\" && state != q) {\n"
    "        c = substr(text, ++i, 1)\n"
    "        if (c == \"\\n\" || (!quoted && c == \"\\r\")) c = \"\"\n"
    "        else if (quoted && !index(\"\\\"\\\\`$\", c)) value = value \"\\\\\"\n"
    "      }\n"
    "      value = value blanks (c == q ? q \"\\\\\" q q : c); blanks = \"\"\n"
    "      if (!quoted) state = \"plain\"\n"
    "    } }' \"$1\")\n"
    "  eval \"$katydid_exports\"\n"
    "}\n";

// Quotes a path for the shell, except for its wildcards.
static void add_pattern(const char *path, struct buffer *out)
{
    for (; *path; path++) {
        if (isascii(*path) && !isalnum(*path) && !strchr("/._-*?[]!", *path))
            buffer_add_u8(out, '\\');
        buffer_add_u8(out, (uint8_t)*path);
    }
}

static void add_reader(struct arena *arena, const char *path, bool is_optional, struct buffer *out)
{
    bool is_pattern = strpbrk(path, "*?[") != NULL;
    const char *file = is_pattern ? "\"$katydid_file\"" : arena_text_quote(arena, path);
    if (is_pattern) {
        buffer_add_text(out, "set +f; for katydid_file in ");
        add_pattern(path, out);
        buffer_add_text(out, "; do ");
    }
    if (is_optional)
        buffer_add_format(out, "[ ! -e %s ] || ", file);
    buffer_add_format(out, "read_variables %s%s\n", file, is_pattern ? "; done; set -f" : "");
}

const char *environment_file_add_readers(struct import_result_job *job, struct unit_file *service,
                                         struct buffer *out)
{
    if (unit_file_find(service, "EnvironmentFile"))
        buffer_add_text(out, READER);
    for (struct unit_file_setting *file = NULL; (file = unit_file_next(service, "EnvironmentFile", file));) {
        const char *path = unit_file_expand(service, file->value + (*file->value == '-'));
        if (!path)
            return arena_text_format(
                job->arena, "EnvironmentFile=%s has a specifier that only systemd can expand", file->value);
        if (*path != '/') {
            import_result_note(job, "systemd ignores EnvironmentFile=%s, which is not an absolute path",
                               file->value);
            continue;
        }
        if (!service->manager->user && strcmp(job->definition.user, "root") != 0)
            import_result_note_dropped(job, "EnvironmentFile=%s is read as user %s, not as root", file->value,
                                       job->definition.user);
        add_reader(job->arena, path, *file->value == '-', out);
    }
    return NULL;
}
