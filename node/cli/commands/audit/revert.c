// the `revert` command: applies an earlier version of a job as its next one.
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "node/cli/client/change_list.h"
#include "node/cli/client/directory_location.h"
#include "node/cli/client/exported_jobs.h"
#include "node/cli/client/sign.h"
#include "node/cli/commands.h"
#include "node/cli/commands/jobs/apply.h"
#include "node/cli/jobfile/job_yaml_export.h"
#include "node/cli/output/print.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "proto/base/text.h"

enum { RECORD_DIGIT_COUNT_MIN = 8 };

// `wanted` is a version, with or without the `v` that `history` prints, or the start of a record's id.
// Without it, the last edit or the deletion is undone, or all edits since the last good version if the last
// began a release, or that was rejected.
static bool is_meant(const struct job_view *present, const struct change *change, const char *wanted)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    const struct definition *now = &present->signed_.definition;
    struct definition job;
    if (change->entry.role != AUDIT_VERSION || change->entry.envelope.kind != ENVELOPE_DEFINITION ||
        !change->is_verified || audit_entry_is_redacted(&change->entry) ||
        definition_decode(change->entry.envelope.body, &arena, &job))
        return false;
    if (wanted)
        return strcmp(print_format("%llu", (unsigned long long)job.version).text,
                      wanted + (wanted[0] == 'v')) == 0 ||
               (strlen(wanted) >= RECORD_DIGIT_COUNT_MIN &&
                text_starts_with(print_hex(&change->id, HASH_SIZE).text, wanted));
    if (!present->row)
        return true;
    const bool went_back =
        (present->row->rollout.state == CONTROL_ROLLOUT_REJECTED || now->release == now->stamp) &&
        !hash_is_zero(&now->fallback);
    return hash_equal(&change->id.hash, went_back ? &now->fallback : &now->edited_from);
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

static const struct change *find_change(const struct change_list *list, const char *wanted)
{
    const struct change *change = NULL;
    for (size_t i = 0; i < list->count; i++)
        if (strcmp(list->items[i]->entry.subject, list->subject) == 0 &&
            is_meant(&list->session->view, list->items[i], wanted) &&
            (!change || outranks(list->items[i], change)))
            change = list->items[i];
    return change;
}

// Returns true if `wanted` also fits another record, as after a key has removed and added the job. With
// `is_foreign`, only one of another key than that of `change` counts.
static bool is_ambiguous(const struct change_list *list, const struct change *change, const char *wanted,
                         bool is_foreign)
{
    for (size_t i = 0; wanted && i < list->count; i++) {
        const struct change *other = list->items[i];
        const bool differs =
            is_foreign ? !node_id_equal(&other->entry.envelope.signer, &change->entry.envelope.signer)
                       : !hash_equal(&other->id.hash, &change->id.hash);
        if (differs && is_meant(&list->session->view, other, wanted))
            return true;
    }
    return false;
}

// A signer can make two records whose ids begin alike.
static bool fits_another_id(const struct change_list *list, const struct change *change, const char *wanted)
{
    for (size_t i = 0; wanted && strlen(wanted) >= RECORD_DIGIT_COUNT_MIN && i < list->count; i++)
        if (!hash_equal(&list->items[i]->id.hash, &change->id.hash) &&
            text_starts_with(print_hex(&list->items[i]->id, HASH_SIZE).text, wanted))
            return true;
    return false;
}

// Returns true if going back to `change` passes over a version of another key than its own, apart from the
// present one. A signer chooses the number of its version, so a gap in the numbers does not show that. Sets
// `*ret_passes_any` if it passes over any.
static bool passes_over_others(const struct change_list *list, const struct change *change,
                               const struct definition *job, bool *ret_passes_any)
{
    bool has_other = false;
    for (size_t i = 0; i < list->count; i++) {
        CLEANUP(arena_deinit) struct arena arena = {0};
        const struct change *other = list->items[i];
        struct definition version;
        if (hash_equal(&other->id.hash, &change->id.hash) ||
            hash_equal(&other->id.hash, &list->session->view.signed_.id.hash) ||
            other->entry.envelope.kind != ENVELOPE_DEFINITION ||
            strcmp(other->entry.subject, list->subject) != 0 ||
            definition_decode(other->entry.envelope.body, &arena, &version))
            continue;
        if (version.incarnation != job->incarnation || version.version < job->version)
            continue;
        *ret_passes_any = true;
        has_other |= !node_id_equal(&other->entry.envelope.signer, &change->entry.envelope.signer);
    }
    return has_other;
}

// Returns the job's last incarnation, or 0 if the agent may be hiding a later version. A deletion names no
// version, so only the user's own one proves which was the last.
static uint64_t proven_incarnation(const struct change_list *list)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    const struct trust *trust = &list->session->trust;
    const struct job_view *present = &list->session->view;
    struct definition last;
    if (present->row)
        return gate_origin_of_base(trust, &present->signed_).is_outdated
                   ? 0
                   : present->signed_.definition.incarnation;
    const struct change *change = find_change(list, NULL);
    if (definition_decode(change->entry.envelope.body, &arena, &last))
        return 0;
    const bool is_last =
        last.stamp >= seen_get(trust->seen, seen_key(SEEN_DEFINITION, last.namespace_name, last.name)) &&
        last.stamp < seen_get(trust->seen, seen_key(SEEN_DELETION, last.namespace_name, last.name)) &&
        seen_get(trust->seen, seen_key_of_removed(&change->id));
    return is_last ? last.incarnation : 0;
}

// Returns true if the user knows of a version between `target` and the present one, and has not signed the
// latter. Any key can give an edit of an old version a new stamp, and the agent can hide what came between.
static bool passes_over_seen(const struct session *session, const struct definition *target)
{
    const struct definition *present = &session->view.signed_.definition;
    const uint64_t own = sign_last_own_stamp(&session->trust, present),
                   seen = seen_get(session->trust.seen,
                                   seen_key(SEEN_DEFINITION, present->namespace_name, present->name));
    return own != present->stamp && target->stamp < MAX_OF(own, seen < present->stamp ? seen : 0);
}

// Prints the version as a job file, and finds the doubts about it.
static int print_version(const struct change_list *list, const struct change *change, const char *wanted,
                         struct buffer *out, struct apply_revert *revert)
{
    struct gate_origin *origin = &revert->origin;
    const struct session *session = list->session;
    CLEANUP(job_view_close)
    struct job_view old = {.signed_ = {.id = change->id, .signer_id = change->entry.envelope.signer}};
    struct definition *job = &old.signed_.definition;
    const char *name = name_short_job(change->entry.subject);
    old.row = &old.reply.is.job;
    memcpy(old.job, change->entry.subject, sizeof old.job);
    (void)!definition_decode(change->entry.envelope.body, &old.signed_.arena, job); // as in is_meant()
    RETURN_IF_ERROR(job_view_check_supported(&old));
    struct permission_request request = permission_for_definition(job);
    request.record = &change->id.hash;
    old.signed_.permission =
        permission_check_at(&session->trust.log, &old.signed_.signer_id, &request, clock_wall_ms());
    *origin = gate_origin_of_job(&session->trust, &old.signed_);
    origin->is_outdated = false; // the user has asked for an earlier version
    origin->is_named = wanted && strlen(wanted) >= GATE_DIGIT_COUNT_MIN; // longer than any version
    const bool is_chosen = !wanted && session->view.row; // by the signer of the present version
    revert->skips = is_chosen && job->version + 1 != session->view.signed_.definition.version;
    const bool skips_others = is_chosen && (passes_over_others(list, change, job, &revert->skips) ||
                                            passes_over_seen(session, job));
    origin->is_unproven = !origin->is_named && (skips_others || is_ambiguous(list, change, wanted, true) ||
                                                job->incarnation != proven_incarnation(list));
    origin->has_namesake = !origin->is_named && is_ambiguous(list, change, wanted, false);
    print_notice("%s: taking version %llu, by %s", name, (unsigned long long)job->version, origin->author);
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
    const struct change *change;
    if (command_line_has(line, "print"))
        RETURN_IF_ERROR(result_refuse_json("--print prints a job file, and cannot be combined with --json"));
    RETURN_IF_ERROR(job_view_name(line->arguments[0], job));
    RETURN_IF_ERROR(session_open(line, &session));
    RETURN_IF_ERROR(change_list_refresh(&list));
    // Later requests free the view's memory, so the job is fetched after the list.
    RETURN_IF_ERROR(change_list_get(&list, SIZE_MAX, &change));
    RETURN_IF_ERROR(session_find_job(&session, job));
    change = find_change(&list, wanted);
    if (!change)
        return print_status(COMMAND_NOT_FOUND, "%s has no %s%s; `katydid history %s` lists its versions",
                            name_short_job(job), wanted ? "version " : "earlier version",
                            wanted ? wanted : "", name_short_job(job));
    if (fits_another_id(&list, change, wanted))
        return print_failure(
            "%s fits several versions of %s; give more digits, which `katydid history %s --json` has", wanted,
            name_short_job(job), name_short_job(job));
    struct apply_revert revert = {.present = session.view.signed_.id.hash};
    RETURN_IF_ERROR(print_version(&list, change, wanted, &text, &revert));
    // Each edit has named its fallback by what the host said of the release before.
    revert.origin.is_unproven |= revert.skips && location_url(line);
    if (command_line_has(line, "print")) { // the page shows the text and the warnings, and signs on a click
        revert.origin.is_unproven |= revert.skips;
        if (revert.origin.is_denied)
            RETURN_IF_ERROR(gate_pass(&(struct signer){.line = line}, &revert.origin, buffer_view(&text)));
        else
            gate_warn(&revert.origin);
        struct definition printed;
        if (definition_decode(change->entry.envelope.body, &list.arena, &printed) == 0)
            exported_remember(&session.trust, &printed, &revert.origin.key);
        revert.origin.is_unproven = false; // the warning is enough: the user has asked for an old version
        exported_print_author(&session.trust, &revert.origin, &text);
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
    return apply_run(&apply, &revert);
}
