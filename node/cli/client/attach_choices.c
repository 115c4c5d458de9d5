#include "node/cli/client/attach_choices.h"

#include <string.h>

#include "node/cli/client/seen_versions.h"
#include "node/cli/client/sign_gate.h"
#include "node/cli/output/print.h"
#include "proto/record/transient_job.h"

static struct hash key_of_job(enum seen_kind kind, const struct definition *job)
{
    return seen_key(kind, job->namespace_name, job->name);
}

// `kind` is SEEN_PATHS or SEEN_EXCLUDES.
static struct hash key_of_choice(enum seen_kind kind, const struct definition *job)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    const struct definition_files *files = &job->files;
    const char *const *items = kind == SEEN_PATHS ? files->sources : files->excludes;
    buffer_add_format(&text, "%s %d", job->name, kind == SEEN_EXCLUDES && files->keeps_ignored);
    for (size_t i = 0; i < (kind == SEEN_PATHS ? files->source_count : files->exclude_count); i++)
        buffer_add_format(&text, "\n%zu %s", strlen(items[i]), items[i]);
    buffer_add_u8(&text, 0);
    return seen_key(kind, job->namespace_name, (const char *)text.data);
}

// Returns true if the job has the choice of the user's last upload for it. Before the first, that is no
// excludes.
static bool is_own(const struct seen_versions *seen, enum seen_kind kind, const struct definition *job)
{
    const uint64_t count = seen_get(seen, key_of_job(kind, job));
    return count ? seen_get(seen, key_of_choice(kind, job)) == count
                 : kind == SEEN_EXCLUDES && !job->files.exclude_count && !job->files.keeps_ignored;
}

static void remember(struct seen_versions *seen, enum seen_kind kind, const struct definition *job)
{
    if (is_own(seen, kind, job))
        return;
    const uint64_t count = seen_get(seen, key_of_job(kind, job)) + 1;
    seen_raise(seen, key_of_job(kind, job), count);
    seen_raise(seen, key_of_choice(kind, job), count);
}

void attach_choices_note_upload(struct seen_versions *seen, const struct definition *job)
{
    if (transient_is_job(job->name))
        return;
    remember(seen, SEEN_PATHS, job);
    remember(seen, SEEN_EXCLUDES, job);
}

static bool are_own(const struct seen_versions *seen, const struct definition *job)
{
    return is_own(seen, SEEN_EXCLUDES, job) && (!job->files.source_count || is_own(seen, SEEN_PATHS, job));
}

void attach_choices_note_export(struct seen_versions *seen, const struct definition *job)
{
    const struct hash doubts = key_of_job(SEEN_FOREIGN_PATHS, job);
    if (!are_own(seen, job))
        seen_raise(seen, doubts, seen_get(seen, doubts) | 1);
}

int attach_choices_check_options(const struct signer *signer, const struct definition *job,
                                 const struct definition *base)
{
    const struct command_line *line = signer->line;
    if (is_own(signer->trust->seen, SEEN_EXCLUDES, base))
        return COMMAND_DONE;
    bool has_excludes = command_line_has(line, "exclude");
    const char *unset;
    for (size_t i = 0; (unset = command_line_find_nth(line, "unset", i)); i++)
        has_excludes |= strcmp(unset, "exclude") == 0;
    if (has_excludes && (!job->files.keeps_ignored || command_line_has(line, "attach-ignored")))
        return COMMAND_DONE;
    AUTO_FREE char *excludes = print_commas(base->files.excludes, base->files.exclude_count);
    return print_failure("the job's excludes (%s) are not those of your last upload from this machine; give "
                         "each --exclude, or --unset exclude%s",
                         excludes[0] ? excludes : "none",
                         base->files.keeps_ignored ? ", and also --attach-ignored or --unset attach-ignored"
                                                   : "");
}

static bool confirm(const struct signer *signer, const struct definition *job)
{
    const struct definition_files *files = &job->files;
    const struct hash choices[] = {key_of_choice(SEEN_PATHS, job), key_of_choice(SEEN_EXCLUDES, job)};
    const struct gate_origin origin = {
        .id = {hash_tagged("katydid-attach-choices", bytes_of(choices, sizeof choices))}};
    print_notice("warning: what %s attaches may be another key's choice, and is not that of your last "
                 "upload from this machine:",
                 job->name);
    for (size_t i = 0; i < files->source_count; i++)
        print_notice("  sends %s", files->sources[i]);
    for (size_t i = 0; i < files->exclude_count; i++)
        print_notice("  excludes %s", files->excludes[i]);
    if (!files->exclude_count)
        print_notice("  excludes nothing");
    if (files->keeps_ignored)
        print_notice("  also sends what git ignores");
    if (gate_is_accepted(signer->line, &origin) || gate_ask("send these files?"))
        return true;
    (void)print_failure(
        "no file was sent; if these are the files that you mean, pass --accept %s on the command line",
        print_hex(&origin.id, GATE_DIGIT_COUNT_MIN / 2).text);
    return false;
}

int attach_choices_check_file(const struct signer *signer, const struct definition *job,
                              const struct definition *base)
{
    struct seen_versions *seen = signer->trust->seen;
    const struct hash doubts = key_of_job(SEEN_FOREIGN_PATHS, job);
    const bool may_be_copied = base ? !are_own(seen, base) : seen_get(seen, doubts) % 2;
    if (!may_be_copied || are_own(seen, job) || command_line_has(signer->line, "dry-run"))
        return COMMAND_DONE;
    if (!confirm(signer, job))
        return COMMAND_FAILED;
    seen_raise(seen, doubts, (seen_get(seen, doubts) | 1) + 1);
    return COMMAND_DONE;
}
