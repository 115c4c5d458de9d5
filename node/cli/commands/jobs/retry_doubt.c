// retry_doubt.c - asks before `retry` signs what only the agent says.
#include "node/cli/commands/jobs/retry.h"

#include "crdt/hlc_stamp.h"
#include "node/calendar/due_times.h"
#include "node/cli/client/seen_versions.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/jobfile/due_time_preview.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/output/print.h"
#include "node/os/clock.h"

#include <stdarg.h>
#include <stdio.h>

enum { RECENT_MS = 24 * 3600 * 1000 }; // the agent can hide the runs that events have caused since

void retry_doubt(struct repeat *repeat, const char *format, ...)
{
    char text[3 * NAME_JOB_SIZE];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    repeat->doubt = arena_text_format(&repeat->arena, "%s%s%s", repeat->doubt ? repeat->doubt : "",
                                      repeat->doubt ? ", and that " : "", text);
}

bool retry_is_due_between(const struct definition *job, int64_t after_ms, int64_t until_ms)
{
    struct preview preview;
    int64_t due_ms;
    if (preview_open_definition(job, NULL, &preview, &(struct preview_error){0}))
        return false;
    const bool is_due = preview_next(&preview, after_ms, &due_ms) && due_ms <= until_ms;
    preview_close(&preview);
    return is_due;
}

static bool was_due_since(const struct definition *job, int64_t since_ms)
{
    return retry_is_due_between(job, since_ms, clock_wall_ms());
}

void retry_doubt_overrides(const struct repeat *repeat, struct hash first_job, uint64_t stamp,
                           struct gate_origin *origin)
{
    const struct session *session = &repeat->session;
    const struct definition *job = &session->view.signed_.definition;
    origin->is_outdated |= stamp < seen_get(session->trust.seen, first_job);
    origin->is_unproven |=
        session->client.is_elsewhere || !node_id_equal(&origin->key, &session->signer.operator_->id) ||
        clock_wall_ms() - stamp_wall_ms(stamp) > RECENT_MS || was_due_since(job, stamp_wall_ms(stamp)) ||
        (repeat->old.stamp && repeat->old.incarnation != job->incarnation);
}

bool retry_may_be_widened(const struct repeat *repeat)
{
    const struct definition *job = &repeat->session.view.signed_.definition;
    const struct seen_versions *seen = repeat->session.trust.seen;
    const uint64_t pinned = seen_get(seen, seen_key(SEEN_PINNED_RUN, job->namespace_name, job->name));
    const uint64_t manual = seen_get(seen, seen_key(SEEN_MANUAL_RUN, job->namespace_name, job->name));
    if (repeat->is_calendar && !due_count_calendars(job) && !due_count_kind(job, DEFINITION_EVERY))
        return true;
    return pinned && pinned == manual && pinned > MAX_OF(repeat->old.stamp, repeat->event_stamp) &&
           !(repeat->is_calendar && was_due_since(job, stamp_wall_ms(pinned)));
}

static void describe_content(const char *kind, struct content_ref content, struct buffer *out)
{
    if (content.size_bytes)
        buffer_add_format(out, "  %-9s %s\n", kind, print_hex(&content.hash, HASH_SIZE).text);
}

void retry_describe(const struct run_request *request, struct buffer *out)
{
    if (request->has_arguments && !request->argument_count)
        buffer_add_text(out, RETRY_NO_ARGUMENTS "\n");
    for (size_t i = 0; i < request->argument_count; i++)
        buffer_add_format(out, "  argument  %s\n", request->arguments[i]);
    for (size_t i = 0; i < request->variable_count; i++)
        buffer_add_format(out, "  variable  %s\n", request->variables[i]);
    if (request->data.size)
        buffer_add_text(out, "  data      see `katydid why --data`\n");
    for (struct reader files = reader_of(request->upstream_files); reader_has_more(&files);)
        describe_content("files", content_manifest_next(&files), out);
    describe_content("files", request->kept_files, out);
    describe_content("list", request->list.content, out);
}

int retry_confirm(struct repeat *repeat)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    const struct run_request *request = &repeat->request;
    struct gate_origin origin = {.claim = repeat->doubt};
    snprintf(origin.subject, sizeof origin.subject, "that run of %s", repeat->job);
    buffer_add_format(&text, "  job       %s\n", repeat->job);
    RETURN_IF_ERROR(nodes_load(&repeat->session));
    for (size_t i = 0; i < request->target_count; i++) {
        const struct directory_node *node = directory_find(&repeat->session.directory, &request->targets[i]);
        buffer_add_format(&text, "  node      %s (%s)\n", node ? node->name : "unknown",
                          print_hex(&request->targets[i], sizeof *request->targets).text);
    }
    if (!request->target_count)
        buffer_add_format(&text, "  node      any that %s selects\n", repeat->job);
    for (size_t i = 0; i < request->context_count; i++)
        buffer_add_format(&text, "  variable  %s\n", request->context[i]);
    retry_describe(request, &text);
    struct hasher hasher;
    hasher_start(&hasher, "katydid-retry");
    hasher_add_text(&hasher, repeat->doubt);
    hasher_add(&hasher, text.data, text.size);
    origin.id.hash = hasher_finish(&hasher);
    return gate_pass(&repeat->session.signer, &origin, buffer_view(&text));
}
