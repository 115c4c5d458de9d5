// the `revert` command: applies an earlier version of a job as its next one.
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "node/cli/commands.h"
#include "node/cli/commands/audit/change_list.h"
#include "node/cli/jobfile/job_yaml_export.h"
#include "node/cli/output/print.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "proto/base/text.h"

enum { RECORD_DIGIT_COUNT_MIN = 8 };

// `wanted` is a version or the start of a record's id. Without it, the last edit or the deletion is undone.
static bool is_meant(const struct job_view *present, const struct change *change, const char *wanted)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    const struct definition *now = &present->signed_.definition;
    struct definition job;
    if (change->entry.role != AUDIT_VERSION || change->entry.envelope.kind != ENVELOPE_DEFINITION ||
        definition_decode(change->entry.envelope.body, &arena, &job))
        return false;
    if (wanted && strlen(wanted) >= RECORD_DIGIT_COUNT_MIN)
        return text_starts_with(print_hex(&change->id, HASH_SIZE).text, wanted);
    if (wanted)
        return strcmp(print_format("%llu", (unsigned long long)job.version).text, wanted) == 0;
    return !present->row || hash_equal(&change->id.hash, &now->edited_from);
}

// Returns true if `change` prevailed over the later `other`, as after edits on both sides of a partition.
static bool outranks(const struct change *change, const struct change *other)
{
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    struct definition a, b;
    if (definition_decode(change->entry.envelope.body, &arena, &a) ||
        definition_decode(other->entry.envelope.body, &arena, &b))
        return false;
    return a.incarnation == b.incarnation && a.version > b.version;
}

// Prints the version as a job file. If its signer may no longer define it, the user must have named its
// record, and is still warned, because the page names records for them.
static int print_version(const struct session *session, const struct change *change, bool is_named,
                         struct buffer *out)
{
    CLEANUP(job_view_close) struct job_view old = {0};
    struct definition *job = &old.signed_.definition;
    const struct node_id *signer = &change->entry.envelope.signer;
    const char *name = name_short_job(change->entry.subject),
               *by = change_signer_name(&session->trust, signer);
    memcpy(old.job, change->entry.subject, sizeof old.job);
    (void)!definition_decode(change->entry.envelope.body, &old.signed_.arena, job); // as in is_meant()
    RETURN_IF_ERROR(job_view_check_supported(&old));
    struct permission_request request = permission_for_definition(job);
    request.record = &change->id.hash;
    const bool is_permitted =
        permission_check_at(&session->trust.log, signer, &request, clock_wall_ms()) == PERMISSION_GRANTED;
    if (!is_permitted && !is_named)
        return print_failure("%s: version %llu is by %s, who may no longer define it; check it with `katydid "
                             "history %s --diff`, then run `katydid revert %s %s`",
                             name, (unsigned long long)job->version, by, name, name,
                             print_hex(&change->id, 8).text);
    print_notice("%s: taking version %llu, by %s", name, (unsigned long long)job->version, by);
    if (!is_permitted)
        print_notice("%s: warning: %s may no longer define this version; a revert signs it with your key",
                     name, by);
    if (job->webhook.gateways && !session->view.signed_.definition.webhook.gateways)
        print_notice("%s: its webhook stays off; `katydid hook add` makes a new URL", name);
    buffer_add_format(out, "katydid: 1\njobs:\n");
    job_yaml_print(job, name, out);
    return COMMAND_DONE;
}

int commands_revert(const struct command_line *line)
{
    CLEANUP(session_close) struct session session = {0};
    CLEANUP(buffer_deinit) struct buffer text = {0};
    char job[NAME_JOB_SIZE];
    CLEANUP(change_list_deinit) struct change_list list = {&session, .subject = job};
    const char *wanted = command_line_argument(line, 1);
    if (wanted && wanted[0] == 'v') // as `history` prints it
        wanted++;
    const struct change *change;
    if (command_line_has(line, "print"))
        RETURN_IF_ERROR(result_refuse_json("--print prints a job file, and cannot be combined with --json"));
    RETURN_IF_ERROR(job_view_name(line->arguments[0], job));
    RETURN_IF_ERROR(session_open(line, &session));
    RETURN_IF_ERROR(change_list_refresh(&list));
    // Later requests free the view's memory, so the job is fetched after the list.
    RETURN_IF_ERROR(change_list_get(&list, SIZE_MAX, &change));
    RETURN_IF_ERROR(session_find_job(&session, job));
    for (size_t i = 0; i < list.count; i++)
        if (strcmp(list.items[i]->entry.subject, job) == 0 &&
            is_meant(&session.view, list.items[i], wanted) && (!change || outranks(list.items[i], change)))
            change = list.items[i];
    if (!change)
        return print_status(COMMAND_NOT_FOUND, "%s has no %s%s; `katydid history %s` lists its versions",
                            name_short_job(job), wanted ? "version " : "earlier version",
                            wanted ? wanted : "", name_short_job(job));
    RETURN_IF_ERROR(
        print_version(&session, change, wanted && strlen(wanted) >= RECORD_DIGIT_COUNT_MIN, &text));
    if (command_line_has(line, "print")) {
        print_lines(buffer_view(&text));
        return COMMAND_DONE;
    }
    // `apply` checks and signs it like any other job file.
    const int file = file_open_memfd(buffer_view(&text), false);
    if (file < 0 || dup2(file, STDIN_FILENO) < 0)
        return print_failure("cannot create a temporary file: %s", strerror(errno));
    struct command_line apply = *line;
    apply.arguments = (const char *[]){"-"};
    apply.argument_count = 1;
    return commands_apply(&apply);
}
